//! Tests of supervisors and of a site's opening hours, on real nodes.

use super::*;
use crate::support::call_any;
use harness::http;
use harness::person::Received;
use proto::client::{Act, EventKind, TransferTo};
use serde_json::json;
use std::time::{SystemTime, UNIX_EPOCH};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn only_a_supervisor_can_watch_whisper_and_take_over() -> anyhow::Result<()> {
    let cluster = Cluster::start(3).await?;
    let agents = connect_agents(&cluster, ["ann", "bob", "sue"]).await?;
    for (agent, _) in &agents[1..] {
        set_seat(&cluster, *agent, 0, &[]).await?;
    }
    let (new, visitor) = Person::visitor(&cluster, 0).await?;
    let session = new.session;
    visitor.client.send(session, "hello").await?;
    let ann = &agents[0].1;
    ann.wait("ann is assigned", |received| received.assignee(session)).await?;
    let sue = &agents[2].1;
    let name = agents[2].0.to_string();
    ensure!(refused(sue.client.watch(session, true).await)? == ErrorCode::Forbidden, "sue is not a supervisor yet");
    admin(&cluster, &["agents", "set-role", &name, "--role", "supervisor"]).await?;
    wait::until("sue is a supervisor", wait_timeout(), async || sue.client.watch(session, true).await.ok()).await?;
    sue.client.watch(session, true).await.context("watching twice")?;
    sue.wait("sue receives the earlier events", |received| received.assignee(session)).await?;
    ann.client.send(session, "how can I help?").await?;
    let has_message = |received: &Received| received.events.iter().any(|event| event.seq == 3).then_some(());
    sue.wait("sue receives new events", has_message).await?;

    // Sue whispers to Ann by adding a note. Ann can read it, but the visitor cannot.
    sue.client.act(session, Act::Note { text: "offer a refund".into(), mentions: Vec::new() }).await?;
    let has_note = |received: &Received| {
        let is_note = |kind: &EventKind<'_>| matches!(kind, EventKind::Act { act: Act::Note { .. }, .. });
        received.events.iter().any(|event| is_note(&event.kind)).then_some(())
    };
    ann.wait("ann receives the note", has_note).await?;
    let hidden =
        |received: &Received| received.events.iter().any(|event| event.kind == EventKind::Hidden).then_some(());
    visitor.wait("the visitor receives a hidden event", hidden).await?;
    ensure!(has_note(&visitor.received.lock()).is_none());
    ensure!(refused(sue.client.send(session, "hello, I am Sue").await)? == ErrorCode::Forbidden, "sue is not assigned");
    ensure!(
        refused(agents[1].1.client.transfer(session, TransferTo::Agent(agents[1].0)).await)? == ErrorCode::Forbidden
    );

    // Sue takes over the conversation, and gives it back to Ann.
    sue.client.transfer(session, TransferTo::Agent(agents[2].0)).await?;
    let is_assigned_to = |agent| move |received: &Received| (received.assignee(session) == Some(agent)).then_some(());
    visitor.wait("sue is assigned", is_assigned_to(agents[2].0)).await?;
    wait::until("sue answers", wait_timeout(), async || sue.client.send(session, "Sue here").await.ok()).await?;
    ensure!(refused(ann.client.send(session, "no, me").await)? == ErrorCode::Forbidden);
    sue.client.transfer(session, TransferTo::Agent(agents[0].0)).await?;
    visitor.wait("ann is assigned", is_assigned_to(agents[0].0)).await?;
    wait::until("ann answers", wait_timeout(), async || ann.client.send(session, "Ann again").await.ok()).await?;
    let has_message = |received: &Received| {
        let last = received.events.last()?;
        matches!(&last.kind, EventKind::Message { text, .. } if text == "Ann again").then_some(())
    };
    sue.wait("sue is still watching", has_message).await?;
    sue.client.watch(session, false).await?;
    let events_before = sue.received.lock().events.len();
    ann.client.send(session, "we are alone").await?;
    let until_ms = SystemTime::now().duration_since(UNIX_EPOCH)?.as_millis() as u64 + 3_600_000;
    ann.client.act(session, Act::Snooze { conversation: 1, until_ms }).await?;
    wait_until_idle(&cluster).await?;
    ensure!(sue.received.lock().events.len() == events_before, "{:?}", sue.received.lock().events);

    // Sue can also take over a snoozed conversation. The first event that she receives is its assignment.
    sue.client.transfer(session, TransferTo::Agent(agents[2].0)).await?;
    let first_new_event = |received: &Received| received.events.get(events_before).map(|event| event.kind.clone());
    let first = sue.wait("sue receives the assignment", first_new_event).await?;
    ensure!(first == EventKind::Assigned { agent: agents[2].0, name: None }, "{first:?}");
    visitor.client.send(session, "are you there?").await?;
    let has_question = |received: &Received| {
        let last = received.events.last()?;
        matches!(&last.kind, EventKind::Message { text, .. } if text == "are you there?").then_some(())
    };
    sue.wait("sue receives the visitor's message", has_question).await?;
    sue.client.close(session).await?;
    wait_until_idle(&cluster).await?;
    [ann, sue, &visitor].into_iter().try_for_each(Person::check)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn any_agent_takes_over_a_chat_from_a_teammate_who_is_away() -> anyhow::Result<()> {
    let cluster = Cluster::start(3).await?;
    let agents = connect_agents(&cluster, ["ann", "bob"]).await?;
    let ann = &agents[0].1;
    let (bob_id, bob) = &agents[1];
    set_seat(&cluster, *bob_id, 0, &[]).await?;
    let (new, visitor) = Person::visitor(&cluster, 0).await?;
    let session = new.session;
    visitor.client.send(session, "hello").await?;
    ann.wait("ann is assigned", |received| received.assignee(session)).await?;
    ann.client.send(session, "one moment").await?;
    let take_over = async || bob.client.transfer(session, TransferTo::Agent(*bob_id)).await;
    ensure!(refused(take_over().await)? == ErrorCode::Forbidden, "ann is online");

    ann.client.seat(proto::model::desk::SeatState::Away).await?;
    wait::until("bob takes over", wait_timeout(), async || take_over().await.ok()).await?;
    visitor.wait("bob is assigned", |received| received.assignee(session).filter(|agent| agent == bob_id)).await?;

    // Ann takes it back by REST.
    let ann_id = agents[0].0;
    let token = everdesk_client::http::login(&cluster.node(1).client, SITE, "ann", PASSWORD).await?.token;
    let path = format!("/v1/conversations/{session}/transfer");
    let take_back = async || call_any(&cluster, &token, "POST", &path, Some(json!({ "agent": ann_id }))).await;
    bob.client.send(session, "I will help you").await?;
    ann.client.seat(proto::model::desk::SeatState::Online).await?;
    let refusal = take_back().await?;
    ensure!(refusal.status == 403, "bob is online: {}", refusal.text());
    bob.client.seat(proto::model::desk::SeatState::Away).await?;
    let is_taken = async || (take_back().await.ok()?.status == 200).then_some(());
    wait::until("ann takes over", wait_timeout(), is_taken).await?;
    visitor.wait("ann is assigned", |received| received.assignee(session).filter(|agent| *agent == ann_id)).await?;
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn closed_site_queues_visitors_and_shows_its_opening_time() -> anyhow::Result<()> {
    let mut cluster = Cluster::start(3).await?;
    let agents = connect_agents(&cluster, ["ann"]).await?;
    let ann = &agents[0].1;
    let address = cluster.clients_from(0)[0].clone();
    let site = async || {
        let response = http::get(&address, &format!("/v1/sites/{SITE}"), &[]).await.ok()?;
        serde_json::from_str::<Value>(&response.text()).ok()
    };
    ensure!(site().await.is_some_and(|site| site["open"] == true));
    // The site is open on one day of 2099 only.
    let hours = r#"{"zone":"Asia/Shanghai","days":[{"date":"2099-01-01","open":[{"from":"09:00","to":"18:00"}]}]}"#;
    let shown = admin(&cluster, &["desks", "set-rules", SITE, "--hours", hours]).await?;
    ensure!(shown["hours"]["zone"] == "Asia/Shanghai", "{shown}");
    wait::until("the site is closed", wait_timeout(), async || site().await.filter(|site| site["open"] == false))
        .await?;
    let victim = leader(&cluster, DESK).await?;
    cluster.kill(victim);
    let (new, visitor) = Person::visitor(&cluster, (victim % 3) as usize).await?;
    visitor.client.send(new.session, "I leave you a message").await?;
    let closed = |received: &Received| received.places.last().filter(|position| position.opens.is_some()).copied();
    let position = visitor.wait("the visitor sees the opening time", closed).await?;
    ensure!(position.position == 1, "{position:?}");
    cluster.restart(&[victim]).await?;
    ensure!(desk(&cluster).await?["queued"] == 1);
    // An agent who is online can still take a conversation.
    let (other, second) = Person::visitor(&cluster, 1).await?;
    second.client.send(other.session, "and I another").await?;
    wait::until("ann takes it", wait_timeout(), async || ann.client.take(other.session, 1).await.ok()).await?;
    ann.wait("ann is assigned", |received| received.assignee(other.session)).await?;
    ensure!(desk(&cluster).await?["closed_until_ms"].is_u64());

    admin(&cluster, &["desks", "set-rules", SITE, "--hours", "null"]).await?;
    visitor.wait("the site opens and ann is assigned", |received| received.assignee(new.session)).await?;
    let bad = cluster.command(&["admin", "desks", "set-rules", SITE, "--hours", r#"{"zone":"Mars"}"#], "").await;
    ensure!(bad.is_err_and(|error| error.to_string().contains("time zone")));
    Ok(())
}
