//! Tests that cover common complaints about chat systems.

use std::time::Duration;

use super::*;
use harness::person::DEFAULT_TIMEOUT;
use harness::socket::Socket;
use proto::client::limits::PRESENCE_GRACE;
use proto::client::{About, EventKind, SeatState, TransferTo};
use proto::ids::TeamId;
use proto::model::desk::Channel;
use serde_json::json;

/// An offer is pushed to the agent's sockets and expires on its own, even if the leader that made it is killed.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn unanswered_offer_moves_on_after_a_failover() -> anyhow::Result<()> {
    let mut cluster = Cluster::start(3).await?;
    let agents = connect_agents(&cluster, ["ann", "bob"]).await?;
    set_team(&cluster, "t1", &["--accept-s", "4"]).await?;
    for (agent, _) in &agents {
        set_seat(&cluster, *agent, 3, &["--teams", "t1"]).await?;
    }
    let (new, visitor) = Person::visitor(&cluster, 2).await?;
    let session = new.session;
    let facts = [("page".into(), "https://shop.example/".into())].into_iter().collect();
    visitor.client.about(About { session, team: Some(TeamId(1)), facts, channel: Channel::WEB, form: false }).await?;
    visitor.client.send(session, "is anybody there?").await?;
    let wait_for_offer = async |except: Option<usize>| {
        wait::until("an agent gets an offer", DEFAULT_TIMEOUT, async || {
            let has_offer = |at: &usize| Some(*at) != except && agents[*at].1.received.lock().offer(session).is_some();
            (0..2).find(has_offer)
        })
        .await
    };
    let first = wait_for_offer(None).await?;
    visitor
        .wait("the visitor sees that an offer is pending", |received| {
            received.places.iter().any(|place| place.position == 0).then_some(())
        })
        .await?;
    let victim = leader(&cluster, DESK).await?;
    cluster.kill(victim);
    let second = wait_for_offer(Some(first)).await?;
    let missed = |received: &harness::person::Received| {
        received.seat.as_ref().filter(|seat| seat.state == SeatState::Away && seat.offers.is_empty()).map(drop)
    };
    agents[first].1.wait("the agent who missed the offer is set to away", missed).await?;
    let offer = agents[second].1.received.lock().offer(session).context("no offer")?;
    match agents[first].1.client.accept(offer).await {
        Err(ClientError::Refused(error)) if error.code == ErrorCode::Closed => {}
        other => anyhow::bail!("another agent's offer was accepted: {other:?}"),
    }
    agents[second].1.client.accept(offer).await?;
    agents[second].1.client.accept(offer).await.context("accepting twice")?;
    let assignee = visitor.wait("the visitor receives the assignment", |received| received.assignee(session)).await?;
    ensure!(assignee == agents[second].0, "assigned to {assignee}");
    agents[second].1.client.send(session, "yes").await?;
    cluster.restart(&[victim]).await?;
    visitor.client.close(session).await?;
    wait_until_idle(&cluster).await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn waiting_visitors_see_their_position_and_are_served_in_order() -> anyhow::Result<()> {
    let cluster = Cluster::start(3).await?;
    let agents = connect_agents(&cluster, ["ann"]).await?;
    let (agent, ann) = &agents[0];
    set_seat(&cluster, *agent, 1, &[]).await?;
    let mut visitors = Vec::new();
    for at in 0..4 {
        let (new, visitor) = Person::visitor(&cluster, at).await?;
        visitor.client.send(new.session, "hello").await?;
        if at == 0 {
            visitor.wait("the first visitor is assigned", |received| received.assignee(new.session)).await?;
        } else {
            let position = at as u64;
            let is_at_position = move |received: &harness::person::Received| {
                received.places.last().filter(|place| place.position == position).map(drop)
            };
            visitor.wait(&format!("position {position}"), is_at_position).await?;
        }
        visitors.push((new.session, visitor));
    }
    let listed = ann.client.queue(None).await?;
    let sessions: Vec<_> = listed.waiting.iter().map(|one| one.session).collect();
    ensure!(sessions == visitors[1..].iter().map(|(session, _)| *session).collect::<Vec<_>>(), "{listed:?}");
    ensure!(listed.total == 3 && listed.waiting.iter().all(|one| one.team.is_none() && one.since > 0), "{listed:?}");
    let shown = admin(&cluster, &["desks", "queue", SITE, "--limit", "2"]).await?;
    ensure!(shown["total"] == 3 && shown["waiting"].as_array().is_some_and(|all| all.len() == 2), "{shown}");
    // One visitor gives up, and the others move up.
    visitors[1].1.client.close(visitors[1].0).await?;
    ann.client.close(visitors[0].0).await?;
    visitors[2].1.wait("the next visitor is assigned", |received| received.assignee(visitors[2].0)).await?;
    let last =
        |received: &harness::person::Received| received.places.last().filter(|place| place.position == 1).map(drop);
    visitors[3].1.wait("the last visitor is first in the queue", last).await?;
    // The capacity limits only automatic assignment.
    ann.client.take(visitors[3].0, 1).await?;
    visitors[3].1.wait("the last visitor is assigned", |received| received.assignee(visitors[3].0)).await?;
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_returning_visitor_is_not_sent_to_an_agent_who_is_offline() -> anyhow::Result<()> {
    let cluster = Cluster::start(3).await?;
    let mut agents = connect_agents(&cluster, ["ann", "bob"]).await?;
    let rules = r#"[{"when":[{"fact":"page","starts_with":"/shop"}],"skills":["shoes"],"priority":2}]"#;
    admin(&cluster, &["desks", "set-rules", SITE, "--sticky-s", "3600", "--routes", rules]).await?;
    set_seat(&cluster, agents[0].0, 2, &["--skills", "shoes"]).await?;
    agents[1].1.client.seat(SeatState::Busy).await?;
    let (new, visitor) = Person::visitor(&cluster, 1).await?;
    let session = new.session;
    let facts = [("page".into(), "/shop/shoes".into())].into_iter().collect();
    visitor.client.about(About { session, team: None, facts, channel: Channel::WEB, form: false }).await?;
    let visit = async |to: AgentId| {
        visitor.client.send(session, "hello").await?;
        let assignee = visitor.wait("an agent is assigned", |received| received.assignee(session)).await?;
        ensure!(assignee == to, "assigned to {assignee}");
        visitor.client.close(session).await?;
        visitor.wait("the conversation is closed", |received| received.assignee(session).is_none().then_some(())).await
    };
    visit(agents[0].0).await?;
    set_seat(&cluster, agents[1].0, 2, &["--skills", "shoes"]).await?;
    agents[1].1.client.seat(SeatState::Online).await?;
    visit(agents[0].0).await.context("expected the previous agent")?;
    // An agent whose machine crashed goes offline after a grace period, whatever state they had set.
    drop(agents.remove(0));
    wait::until("the agent is offline", PRESENCE_GRACE + DEFAULT_TIMEOUT, async || {
        let view = desk(&cluster).await.ok()?;
        view["seats"].as_array()?.iter().any(|seat| seat["state"] == "offline").then_some(())
    })
    .await?;
    visit(agents[0].0).await.context("expected the other agent")
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn reconnected_agent_cannot_reply_in_a_reassigned_conversation() -> anyhow::Result<()> {
    let cluster = Cluster::start(3).await?;
    let agents = connect_agents(&cluster, ["ann", "bob"]).await?;
    agents[1].1.client.seat(SeatState::Busy).await?;
    let (new, visitor) = Person::visitor(&cluster, 2).await?;
    let session = new.session;
    visitor.client.send(session, "hello").await?;
    agents[0].1.wait("ann is assigned", |received| received.assignee(session)).await?;
    let (one, other) = (agents[0].0, agents[1].0);
    // Ann's socket reconnects while Bob takes over.
    let (name, to) = (session.to_string(), other.to_string());
    let move_args = ["sessions", "move", &name, "--agent", &to];
    let (moved, hopped) = tokio::join!(admin(&cluster, &move_args), agents[0].1.client.hop());
    moved?;
    hopped?;
    let refused = agents[0].1.client.send(session, "as I said").await;
    ensure!(matches!(&refused, Err(ClientError::Refused(error)) if error.code == ErrorCode::Forbidden), "{refused:?}");
    agents[0].1.wait("ann sees the move", |received| (received.assignee(session) == Some(other)).then_some(())).await?;
    agents[1].1.client.send(session, "hello, I am Bob").await?;
    let received = visitor.received.lock();
    ensure!(received.assignee(session) == Some(other) && one != other, "{received:?}");
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn two_tabs_that_write_at_once_open_one_conversation() -> anyhow::Result<()> {
    let cluster = Cluster::start(3).await?;
    let (new, first) = Person::visitor(&cluster, 0).await?;
    let config = everdesk_client::Config::new(
        cluster.clients_from(1),
        new.token.clone(),
        proto::client::Party::Visitor(new.visitor),
    );
    let second = Person::start(config);
    let (one, two) =
        tokio::join!(first.client.send(new.session, "from here"), second.client.send(new.session, "from there"));
    ensure!(one?.seq + two?.seq == 3, "the two messages must have seqs 1 and 2");
    let agents = connect_agents(&cluster, ["ann"]).await?;
    agents[0].1.wait("it is assigned", |received| received.assignee(new.session)).await?;
    let view = desk(&cluster).await?;
    ensure!(view["queued"] == 0 && view["seats"][0]["open"] == 1, "{view}");
    let wait_for_both_tabs = async || {
        wait::until("both tabs show both messages without a refresh", Duration::from_secs(5), async || {
            [&first, &second].into_iter().all(|tab| tab.received.lock().events.len() == 3).then_some(())
        })
        .await
    };
    wait_for_both_tabs().await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn chat_is_transferred_and_requeued_when_its_agent_crashes() -> anyhow::Result<()> {
    let cluster = Cluster::start(3).await?;
    let mut agents = connect_agents(&cluster, ["ann", "bob", "cyd"]).await?;
    set_team(&cluster, "t1", &[]).await?;
    set_seat(&cluster, agents[2].0, 1, &["--teams", "t1"]).await?;
    set_seat(&cluster, agents[1].0, 1, &[]).await?;
    admin(&cluster, &["desks", "set-rules", SITE, "--requeue-s", "2"]).await?;
    agents[1].1.client.seat(SeatState::Busy).await?;
    agents[2].1.client.seat(SeatState::Busy).await?;
    let (new, visitor) = Person::visitor(&cluster, 2).await?;
    let session = new.session;
    visitor.client.send(session, "hello").await?;
    let wait_for_assignee = async |agent: AgentId| {
        let is_assigned =
            |received: &harness::person::Received| (received.assignee(session) == Some(agent)).then_some(());
        visitor.wait("the visitor receives the assignment", is_assigned).await
    };
    wait_for_assignee(agents[0].0).await?;
    agents[0].1.wait("ann receives the assignment", |received| received.assignee(session)).await?;

    // Transfer to a colleague. The target must be online.
    let unknown = agents[0].1.client.transfer(session, TransferTo::Agent(AgentId(999))).await;
    ensure!(matches!(&unknown, Err(ClientError::Refused(error)) if error.code == ErrorCode::Closed), "{unknown:?}");
    agents[0].1.client.transfer(session, TransferTo::Agent(agents[1].0)).await?;
    wait_for_assignee(agents[1].0).await?;
    let late = agents[0].1.client.send(session, "one more thing").await;
    ensure!(matches!(&late, Err(ClientError::Refused(error)) if error.code == ErrorCode::Forbidden), "{late:?}");
    agents[1].1.wait("bob receives the assignment", |received| received.assignee(session)).await?;
    agents[1].1.client.send(session, "bob here").await?;

    // Transfer to a team. The conversation waits for one of its agents.
    ensure!(refused(agents[1].1.client.transfer(session, TransferTo::Team(TeamId(9))).await)? == ErrorCode::NotFound);
    agents[1].1.client.transfer(session, TransferTo::Team(TeamId(1))).await?;
    let is_queued = |received: &harness::person::Received| {
        received.events.last().filter(|event| matches!(event.kind, EventKind::Queued { .. })).map(drop)
    };
    visitor.wait("the visitor sees that the conversation is queued", is_queued).await?;
    visitor.client.send(session, "still here").await?;
    agents[2].1.client.seat(SeatState::Online).await?;
    wait_for_assignee(agents[2].0).await?;
    agents[2]
        .1
        .wait("cyd receives the message that was sent while queued", |received| {
            received.events.iter().any(has_text("still here")).then_some(())
        })
        .await?;
    agents[2].1.client.send(session, "cyd here").await?;

    // Cyd's machine crashes and does not come back.
    set_seat(&cluster, agents[1].0, 1, &["--teams", "t1"]).await?;
    agents[1].1.client.seat(SeatState::Online).await?;
    drop(agents.remove(2));
    let found = |received: &harness::person::Received| (received.assignee(session) == Some(agents[1].0)).then_some(());
    visitor.wait_for("another agent is assigned", PRESENCE_GRACE + DEFAULT_TIMEOUT, found).await?;
    agents[1].1.client.send(session, "bob again").await?;
    visitor.client.close(session).await?;
    wait_until_idle(&cluster).await
}

/// The response to a transfer may be lost in a failover. The client then repeats the request.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn repeated_transfer_to_the_queue_succeeds_once() -> anyhow::Result<()> {
    let cluster = Cluster::start(1).await?;
    let agents = connect_agents(&cluster, ["ann"]).await?;
    let (new, visitor) = Person::visitor(&cluster, 0).await?;
    let session = new.session;
    visitor.client.send(session, "hello").await?;
    let newest = |received: &harness::person::Received| {
        received.assignee(session).and_then(|_| Some(received.events.last()?.seq))
    };
    let seen = agents[0].1.wait("ann receives the assignment", newest).await?;
    // Ann is busy so that the desk does not assign the conversation to her again.
    agents[0].1.client.seat(SeatState::Busy).await?;
    let addr = &cluster.node(1).client;
    let login = everdesk_client::http::login(addr, SITE, "ann", PASSWORD).await?;
    for _ in 0..2 {
        // Each attempt uses a new socket, as after a broken connection.
        let mut socket = Socket::hello(addr, &login.token, None).await?;
        let request = json!({ "id": 2, "transfer": { "session": session.to_string(), "seen": seen } });
        let response = socket.ask(&request, DEFAULT_TIMEOUT, &mut Vec::new()).await?;
        ensure!(response["error"].is_null(), "{response}");
    }
    let queued = |received: &harness::person::Received| {
        received.events.iter().filter(|event| matches!(event.kind, EventKind::Queued { .. })).count()
    };
    ensure!(
        visitor
            .wait("the conversation is queued", |received| Some(queued(received)).filter(|count| *count > 0))
            .await?
            == 1
    );
    Ok(())
}

fn has_text(expected: &str) -> impl Fn(&proto::client::Event<'static>) -> bool {
    move |event| matches!(&event.kind, EventKind::Message { text, .. } if text == expected)
}

/// Waits until the desk shows this state of an agent.
async fn wait_for_state(cluster: &Cluster, agent: AgentId, state: &str, within: Duration) -> anyhow::Result<()> {
    let name = agent.to_string();
    let seen = wait::until("the desk shows the state", within, async || {
        let view = desk(cluster).await.ok()?;
        let is_match = |seat: &Value| seat["agent"] == name.as_str() && seat["state"] == state;
        view["seats"].as_array()?.iter().any(is_match).then_some(())
    });
    let done = seen.await;
    ensure!(done.is_ok(), "{agent} is not {state}: {}", desk(cluster).await?);
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn presence_stays_correct_across_failovers_and_crashes() -> anyhow::Result<()> {
    let mut cluster = Cluster::start(3).await?;
    let mut agents = connect_agents(&cluster, ["ann", "bob"]).await?;
    let (ann, bob) = (agents[0].0, agents[1].0);
    agents[1].1.client.seat(SeatState::Away).await?;
    wait_for_state(&cluster, ann, "online", DEFAULT_TIMEOUT).await?;
    wait_for_state(&cluster, bob, "away", DEFAULT_TIMEOUT).await?;

    // The leader of Ann's shard is killed. She stays online, and Bob keeps the state that he set.
    let victim = leader(&cluster, Target::Agent(ann)).await?;
    cluster.kill(victim);
    let (new, visitor) = Person::visitor(&cluster, victim as usize % 3).await?;
    visitor.client.send(new.session, "hello").await?;
    let assignee = visitor.wait("an agent is assigned", |received| received.assignee(new.session)).await?;
    ensure!(assignee == ann, "assigned to {assignee}");
    cluster.restart(&[victim]).await?;
    wait_for_state(&cluster, ann, "online", DEFAULT_TIMEOUT).await?;
    wait_for_state(&cluster, bob, "away", DEFAULT_TIMEOUT).await?;

    // Bob's machine crashes together with the leader of his shard. After a grace period he is offline, but Ann is not.
    let victim = leader(&cluster, Target::Agent(bob)).await?;
    drop(agents.pop());
    cluster.kill(victim);
    cluster.restart(&[victim]).await?;
    wait_for_state(&cluster, bob, "offline", PRESENCE_GRACE + DEFAULT_TIMEOUT).await.context("his machine crashed")?;
    wait_for_state(&cluster, ann, "online", DEFAULT_TIMEOUT).await?;

    // Bob reconnects to another node. He keeps his previous state until he sets another one.
    let (_, reconnected) = Person::agent(&cluster, "bob", PASSWORD, victim as usize % 3).await?;
    wait_for_state(&cluster, bob, "away", DEFAULT_TIMEOUT).await?;
    reconnected.client.seat(SeatState::Online).await?;
    wait_for_state(&cluster, bob, "online", DEFAULT_TIMEOUT).await
}
