//! Tests conversation actions (`Act`): notes, labels, edits, reactions, recalls, snoozes and reopening.
//! The tests check who can see each action, and that it survives a failover.

use super::*;
use harness::person::{DEFAULT_TIMEOUT, Received};
use proto::client::{Act, Event, EventKind, HistoryFrom, SeatState};
use proto::ids::SessionId;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

/// Starts a conversation that is assigned to Ann. Bob is busy.
async fn start_conversation(cluster: &Cluster) -> anyhow::Result<(Vec<(AgentId, Person)>, SessionId, Person)> {
    let agents = connect_agents(cluster, ["ann", "bob"]).await?;
    agents[1].1.client.seat(SeatState::Busy).await?;
    let (created, visitor) = Person::visitor(cluster, 2).await?;
    visitor.client.send(created.session, "hello").await?;
    agents[0].1.wait("ann is assigned", |received| received.assignee(created.session)).await?;
    Ok((agents, created.session, visitor))
}

fn kinds(events: &[Event<'_>]) -> Vec<&'static str> {
    let kind = |event: &Event<'_>| match &event.kind {
        EventKind::Closed { reason: Some(_), .. } => "closed because",
        kind => kind.name(),
    };
    events.iter().map(kind).collect()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn internal_events_never_reach_a_visitor() -> anyhow::Result<()> {
    let cluster = Cluster::start(3).await?;
    let (agents, session, visitor) = start_conversation(&cluster).await?;
    let (ann, bob) = (&agents[0].1, &agents[1]);
    let note = Act::Note { text: "a difficult one".into(), mentions: vec![bob.0] };
    let note_ack = ann.client.act(session, note).await?;
    ann.client.act(session, Act::Label { label: "angry".into(), on: true }).await?;
    let mention =
        bob.1.wait("bob receives the mention", |received| received.seat.as_ref()?.mentions.first().copied()).await?;
    ensure!((mention.session, mention.seq) == (session, note_ack.seq), "{mention:?}");
    bob.1.client.act(session, Act::Note { text: "I know her".into(), mentions: Vec::new() }).await?;
    bob.1.client.dismiss(mention).await?;
    bob.1
        .wait("the mention is dismissed", |received| {
            received.seat.as_ref().filter(|seat| seat.mentions.is_empty()).map(drop)
        })
        .await?;
    ann.client.close_because(session, "sold").await?;
    let expected_kinds = ["message", "assigned", "hidden", "hidden", "hidden", "closed"];
    let pushed_kinds = visitor
        .wait("the conversation is closed", |received| {
            (received.events.len() == expected_kinds.len()).then(|| kinds(&received.events))
        })
        .await?;
    ensure!(pushed_kinds == expected_kinds, "{pushed_kinds:?}");
    let page = visitor.client.history(session, HistoryFrom::After(0), None).await?;
    ensure!(kinds(&page.events) == expected_kinds, "{page:?}");
    let agent_page = ann.client.history(session, HistoryFrom::After(0), None).await?;
    ensure!(
        kinds(&agent_page.events) == ["message", "assigned", "note", "label", "note", "closed because"],
        "{agent_page:?}"
    );
    for act in [
        Act::Note { text: "me too".into(), mentions: Vec::new() },
        Act::Label { label: "vip".into(), on: true },
        Act::Reopen { conversation: 1 },
    ] {
        ensure!(refused(visitor.client.act(session, act).await)? == ErrorCode::Forbidden);
    }
    ensure!(refused(visitor.client.watch(session, true).await)? == ErrorCode::Forbidden);
    ensure!(refused(visitor.client.dismiss(mention).await)? == ErrorCode::Forbidden);
    wait_until_idle(&cluster).await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn edits_reactions_and_replies_are_delivered_and_recall_removes_text() -> anyhow::Result<()> {
    let mut cluster = Cluster::start(3).await?;
    let (agents, session, visitor) = start_conversation(&cluster).await?;
    let ann = &agents[0].1;
    let card_message = visitor.client.send(session, "my card is 4111").await?;
    visitor.client.act(session, Act::Edit { seq: card_message.seq, text: "my card is 4222".into() }).await?;
    ann.client.act(session, Act::React { seq: card_message.seq, emoji: "👀".into(), on: true }).await?;
    ann.client.reply(session, card_message.seq, "please take that back").await?;
    let victim = leader(&cluster, Target::Session(session)).await?;
    let recall = visitor.client.act(session, Act::Recall { seq: card_message.seq });
    let killed = async {
        tokio::time::sleep(Duration::from_millis(1)).await;
        cluster.kill(victim);
    };
    let (recalled, ()) = tokio::join!(recall, killed);
    recalled.context("the recall failed")?;
    let is_recalled = |received: &Received| kinds(&received.events).ends_with(&["recalled"]).then_some(());
    ann.wait("ann receives the recall", is_recalled).await?;
    for reader in [&ann.client, &visitor.client] {
        let page = reader.history(session, HistoryFrom::After(0), None).await?;
        let expected_kinds = ["message", "assigned", "message", "edited", "reaction", "message", "recalled"];
        ensure!(kinds(&page.events) == expected_kinds, "{page:?}");
        let text = format!("{page:?}");
        ensure!(!text.contains("4111") && !text.contains("4222") && text.contains("take that back"), "{text}");
    }
    cluster.restart(&[victim]).await?;
    visitor.client.close(session).await?;
    wait_until_idle(&cluster).await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn snoozed_conversation_returns_after_a_failover() -> anyhow::Result<()> {
    let mut cluster = Cluster::start(3).await?;
    let (agents, session, visitor) = start_conversation(&cluster).await?;
    let ann = &agents[0].1;
    let now_ms = SystemTime::now().duration_since(UNIX_EPOCH)?.as_millis() as u64;
    ann.client.act(session, Act::Snooze { conversation: 1, until_ms: now_ms + 4_000 }).await?;
    wait_until_idle(&cluster).await.context("a snoozed conversation must leave the desk")?;
    ensure!(refused(ann.client.send(session, "not now").await)? == ErrorCode::Forbidden);
    let victim = leader(&cluster, Target::Session(session)).await?;
    cluster.kill(victim);
    let is_reassigned = |received: &Received| {
        let kinds = kinds(&received.events);
        kinds.ends_with(&["queued", "assigned"]).then_some(())
    };
    visitor
        .wait_for("the conversation is assigned again", DEFAULT_TIMEOUT + Duration::from_secs(5), is_reassigned)
        .await?;
    ensure!(visitor.received.lock().assignee(session) == Some(agents[0].0));
    wait::until("ann can reply again", DEFAULT_TIMEOUT, async || {
        ann.client.send(session, "here I am again").await.ok().map(drop)
    })
    .await?;
    cluster.restart(&[victim]).await?;

    // The visitor closes the conversation too early. Ann reopens it, and it is assigned to her again.
    visitor.client.close(session).await?;
    visitor.wait("the conversation is closed", |received| received.assignee(session).is_none().then_some(())).await?;
    ann.client.act(session, Act::Reopen { conversation: 1 }).await?;
    let assignee = visitor.wait("an agent is assigned", |received| received.assignee(session)).await?;
    ensure!(assignee == agents[0].0, "assigned to {assignee}");
    let has_third_assignment = |received: &Received| {
        (kinds(&received.events).iter().filter(|kind| **kind == "assigned").count() == 3).then_some(())
    };
    ann.wait("ann receives the assignment", has_third_assignment).await?;
    ann.client.close(session).await?;
    wait_until_idle(&cluster).await
}
