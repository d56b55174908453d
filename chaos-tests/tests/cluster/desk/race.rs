//! Tests the race for a conversation: two agents on two nodes take it at the same instant, while leaders are killed.
//! Invariant: exactly one of them succeeds, and the visitor sees the same agent.

use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use super::*;
use everdesk_client::ClientError;
use harness::person::{DEFAULT_TIMEOUT, Person};
use proto::client::{ErrorCode, EventKind, HistoryFrom, SeatState};
use proto::ids::SessionId;

/// The number of concurrent visitors.
const VISITORS: u64 = 8;
/// The default number of races. `EVERDESK_RACES` overrides it.
const RACES: u64 = 240;
/// The number of races per killed leader.
const RACES_PER_KILL: u64 = 60;

/// Returns the number of races to run.
pub(super) fn race_count() -> anyhow::Result<u64> {
    Ok(std::env::var("EVERDESK_RACES").map_or(Ok(RACES), |text| text.parse())?)
}

/// Kills and restarts the leaders of `victims` in turn, about once every `RACES_PER_KILL` races.
/// `done` counts the races so far, and `max` is their total.
/// Returns the number of kills.
pub(super) async fn kill_leaders(
    cluster: &tokio::sync::RwLock<Cluster>,
    victims: &[Target],
    done: &AtomicU64,
    max: u64,
) -> anyhow::Result<u64> {
    let kills = (max / RACES_PER_KILL).max(1);
    for (kill, target) in (1..=kills).zip(victims.iter().cycle()) {
        let kill_after_races = kill * max / (kills + 1);
        wait::until("more races finish", Duration::from_secs(600), async || {
            (done.load(Ordering::Relaxed) >= kill_after_races).then_some(())
        })
        .await?;
        let mut cluster = cluster.write().await;
        let victim = leader(&cluster, *target).await?;
        cluster.kill(victim);
        cluster.restart(&[victim]).await?;
    }
    Ok(kills)
}

pub(super) fn has_won(result: Result<(), ClientError>) -> anyhow::Result<bool> {
    match result {
        Ok(()) => Ok(true),
        Err(ClientError::Refused(error)) if error.code == ErrorCode::Closed => Ok(false),
        Err(error) => Err(error.into()),
    }
}

/// Runs a visitor who keeps returning, while both agents take each conversation at once. Returns how many each agent
/// won.
async fn run_visitor(
    cluster: &tokio::sync::RwLock<Cluster>,
    agents: &[(AgentId, Person); 2],
    races: &AtomicU64,
    max: u64,
    number: u64,
) -> anyhow::Result<[u64; 2]> {
    let (new, visitor) = Person::visitor(&*cluster.read().await, number as usize % 3).await?;
    let mut won = [0, 0];
    for conversation in 1.. {
        if races.fetch_add(1, Ordering::Relaxed) >= max {
            break;
        }
        visitor.client.send(new.session, format!("race {conversation}")).await?;
        wait::until("the conversation is queued", DEFAULT_TIMEOUT, async || {
            let queue = agents[0].1.client.queue(Some(200)).await.ok()?;
            queue.waiting.iter().any(|one| one.session == new.session && one.conversation == conversation).then_some(())
        })
        .await?;
        let taken = agents.each_ref().map(|agent| agent.1.client.take(new.session, conversation));
        let [one, two] = taken;
        let (one, two) = tokio::join!(one, two);
        let wins = [has_won(one)?, has_won(two)?];
        ensure!(wins[0] != wins[1], "{} {conversation}: expected exactly one winner, got {wins:?}", new.session);
        let winner = usize::from(wins[1]);
        won[winner] += 1;
        let assignee =
            visitor.wait("the visitor receives the assignment", |received| received.assignee(new.session)).await?;
        ensure!(assignee == agents[winner].0, "{} won, but the visitor sees {assignee}", agents[winner].0);
        visitor.client.close(new.session).await?;
        visitor
            .wait("the conversation is closed", |received| received.assignee(new.session).is_none().then_some(()))
            .await?;
    }
    let ids = agents.each_ref().map(|(id, _)| *id);
    check_assigned_once(&visitor, new.session, &ids).await?;
    Ok(won)
}

/// Checks in the history that each conversation was assigned once.
pub(super) async fn check_assigned_once(
    visitor: &Person,
    session: SessionId,
    agents: &[AgentId],
) -> anyhow::Result<()> {
    let (mut after, mut is_open, mut assignee) = (0, false, None);
    loop {
        let page = visitor.client.history(session, HistoryFrom::After(after), Some(200)).await?;
        for event in &page.events {
            match &event.kind {
                EventKind::Message { .. } => is_open = true,
                EventKind::Assigned { agent, .. } => {
                    let known = agents.contains(agent);
                    ensure!(is_open && known && assignee.replace(*agent).is_none(), "assigned twice at {}", event.seq);
                }
                EventKind::Queued { .. } => anyhow::bail!("requeued at {}", event.seq),
                EventKind::Closed { .. } => {
                    ensure!(assignee.take().is_some(), "closed while unassigned, at {}", event.seq);
                    is_open = false;
                }
                _ => anyhow::bail!("unexpected event at {}", event.seq),
            }
        }
        after = page.events.last().map_or(after, |event| event.seq);
        if after >= page.head {
            return Ok(());
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn two_agents_racing_for_a_visitor_never_both_win() -> anyhow::Result<()> {
    let max = race_count()?;
    let cluster = Cluster::start(3).await?;
    for name in ["ann", "bob"] {
        cluster.add_agent(name, PASSWORD).await?;
    }
    let agents =
        [Person::agent(&cluster, "ann", PASSWORD, 0).await?, Person::agent(&cluster, "bob", PASSWORD, 1).await?];
    for (agent, person) in &agents {
        // Each agent has room for all visitors. Otherwise a full seat would decide the race.
        set_seat(&cluster, *agent, VISITORS as u32, &[]).await?;
        person.client.seat(SeatState::Busy).await?;
    }
    wait::until("both are busy", DEFAULT_TIMEOUT, async || {
        let view = desk(&cluster).await.ok()?;
        view["seats"].as_array()?.iter().all(|seat| seat["state"] == "busy").then_some(())
    })
    .await?;

    let cluster = tokio::sync::RwLock::new(cluster);
    let races = AtomicU64::new(0);
    let runs = futures_util::future::try_join_all(
        (0..VISITORS).map(|number| run_visitor(&cluster, &agents, &races, max, number)),
    );
    let kills = kill_leaders(&cluster, &[DESK], &races, max);
    let (won, kills) = tokio::try_join!(runs, kills)?;
    let won = won.into_iter().fold([0, 0], |sum, run| [sum[0] + run[0], sum[1] + run[1]]);
    agents.iter().try_for_each(|(_, person)| person.check())?;
    wait_until_idle(&*cluster.read().await).await?;
    println!("{} races, won by {won:?}, {kills} leaders killed", won[0] + won[1]);
    ensure!(won[0] + won[1] == max, "the wins {won:?} do not add up to {max} races");
    Ok(())
}
