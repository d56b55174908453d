//! Tests the race for an offer: an agent's two devices on two nodes and a colleague respond at the same instant, while
//! leaders are killed.
//! Invariant: an offered conversation is either assigned once to the agent who got the offer, or offered to the next
//! agent.

use std::sync::atomic::{AtomicU64, Ordering};

use super::race::{check_assigned_once, has_won, kill_leaders, race_count};
use super::*;
use harness::person::{DEFAULT_TIMEOUT, Received};
use proto::client::{EventKind, Offered};
use proto::ids::SessionId;

/// The number of concurrent visitors.
const VISITORS: usize = 4;

/// An agent with two devices on different nodes.
struct TwoDeviceAgent {
    agent: AgentId,
    devices: [Person; 2],
}

/// Waits for an offer with an ID above `last_offer_id`. Returns the index of the agent who got it, and the offer.
async fn wait_for_offer(
    agents: &[TwoDeviceAgent; 2],
    session: SessionId,
    last_offer_id: u64,
) -> anyhow::Result<(usize, Offered)> {
    wait::until("an agent gets an offer", DEFAULT_TIMEOUT * 2, async || {
        let newer = |received: &Received| received.offer(session).filter(|offer| offer.offer > last_offer_id);
        (0..2).find_map(|agent_index| {
            agents[agent_index].devices.iter().find_map(|device| Some((agent_index, newer(&device.received.lock())?)))
        })
    })
    .await
}

/// One device accepts while the other declines, and either may be first. An agent who gets the next offer accepts it.
/// Returns the index of the assigned agent and the ID of the accepted offer.
async fn accept_and_decline(
    agents: &[TwoDeviceAgent; 2],
    (agent_index, offer): (usize, Offered),
) -> anyhow::Result<(usize, u64)> {
    let [one, other] = &agents[agent_index].devices;
    let (accepted, declined) = tokio::join!(one.client.accept(offer), other.client.decline(offer));
    declined?;
    if has_won(accepted)? {
        return Ok((agent_index, offer.offer));
    }
    // Either agent can be next: after a failover, the colleague gets no offers until their sockets subscribe again.
    let (next, later) = wait_for_offer(agents, offer.session, offer.offer).await?;
    ensure!(has_won(agents[next].devices[0].client.accept(later).await)?);
    Ok((next, later.offer))
}

/// Both devices accept, and so does the colleague, who did not get the offer.
async fn accept_three_times(
    agents: &[TwoDeviceAgent; 2],
    (agent_index, offer): (usize, Offered),
) -> anyhow::Result<(usize, u64)> {
    let [one, other] = &agents[agent_index].devices;
    let colleague = &agents[1 - agent_index].devices[0];
    let (one, other, by_colleague) =
        tokio::join!(one.client.accept(offer), other.client.accept(offer), colleague.client.accept(offer));
    let won = [has_won(one)?, has_won(other)?, has_won(by_colleague)?];
    ensure!(won == [true, true, false], "offered to {}, results: {won:?}", agents[agent_index].agent);
    Ok((agent_index, offer.offer))
}

async fn run_visitor(
    (session, visitor): &(SessionId, Person),
    agents: &[TwoDeviceAgent; 2],
    number: usize,
    done: &AtomicU64,
    max: u64,
) -> anyhow::Result<()> {
    let mut last_offer_id = 0;
    for race in number.. {
        if done.fetch_add(1, Ordering::Relaxed) >= max {
            break;
        }
        let before = visitor.received.lock().events.len();
        visitor.client.send(*session, format!("race {race}")).await?;
        let first = wait_for_offer(agents, *session, last_offer_id).await?;
        let answered = if race % 3 == 0 {
            accept_and_decline(agents, first).await
        } else {
            accept_three_times(agents, first).await
        };
        let (assignee, offer) = answered.with_context(|| format!("{session}, race {race}"))?;
        last_offer_id = offer;
        let assignee = &agents[assignee];
        let assignment = |received: &Received| {
            received.events[before..].iter().find_map(|event| match event.kind {
                EventKind::Assigned { agent, .. } => Some((event.seq, agent)),
                _ => None,
            })
        };
        let (seq, shown_agent) = visitor.wait("the visitor receives the assignment", assignment).await?;
        ensure!(shown_agent == assignee.agent, "{} is assigned, but the visitor sees {shown_agent}", assignee.agent);
        for device in &assignee.devices {
            let has_assignment = |received: &Received| {
                let is_match = |event: &proto::client::Event<'_>| event.session == *session && event.seq == seq;
                received.events.iter().any(is_match).then_some(())
            };
            device.wait("both devices receive the assignment", has_assignment).await?;
        }
        visitor.client.close(*session).await?;
        visitor
            .wait("the conversation is closed", |received| received.assignee(*session).is_none().then_some(()))
            .await?;
    }
    let ids = agents.each_ref().map(|one| one.agent);
    check_assigned_once(visitor, *session, &ids).await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn offer_accepted_concurrently_is_assigned_once_to_its_agent() -> anyhow::Result<()> {
    let max = race_count()? / 2;
    let cluster = Cluster::start(3).await?;
    set_team(&cluster, "t1", &["--accept-s", "600"]).await?;
    let mut agents = Vec::new();
    for (agent_index, name) in ["ann", "bob"].into_iter().enumerate() {
        cluster.add_agent(name, PASSWORD).await?;
        let (agent, one) = Person::agent(&cluster, name, PASSWORD, agent_index).await?;
        let (_, other) = Person::agent(&cluster, name, PASSWORD, agent_index + 1).await?;
        // Each agent has room for all visitors, so that a declined offer always finds a colleague with room.
        set_seat(&cluster, agent, VISITORS as u32, &["--teams", "t1"]).await?;
        agents.push(TwoDeviceAgent { agent, devices: [one, other] });
    }
    let Ok(agents) = <[TwoDeviceAgent; 2]>::try_from(agents) else { anyhow::bail!("expected two agents") };
    let mut visitors = Vec::new();
    for node_index in 0..VISITORS {
        let (new, visitor) = Person::visitor(&cluster, node_index).await?;
        let about = proto::client::About {
            session: new.session,
            team: Some(proto::ids::TeamId(1)),
            facts: std::collections::BTreeMap::new(),
            channel: proto::model::desk::Channel::WEB,
            form: false,
        };
        visitor.client.about(about).await?;
        visitors.push((new.session, visitor));
    }
    let victims = [DESK, Target::Agent(agents[0].agent), Target::Session(visitors[0].0)];
    let (cluster, done) = (tokio::sync::RwLock::new(cluster), AtomicU64::new(0));
    let runs = visitors.iter().enumerate().map(|(number, one)| run_visitor(one, &agents, number, &done, max));
    let runs = futures_util::future::try_join_all(runs);
    let (_, kills) = tokio::try_join!(runs, kill_leaders(&cluster, &victims, &done, max))?;
    println!("{max} offers, {kills} leaders killed");
    wait_until_idle(&*cluster.read().await).await?;
    agents.iter().flat_map(|one| &one.devices).try_for_each(Person::check)
}
