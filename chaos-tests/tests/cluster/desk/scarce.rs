//! Tests a desk with more visitors than capacity, while conversations keep ending and leaders are killed.
//! Invariant: the desk gives no agent more than their capacity, no visitor has two agents, and no visitor waits while
//! an agent has capacity.

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use super::race::{kill_leaders, race_count};
use super::*;
use proto::client::{EventKind, HistoryFrom, TransferTo};
use proto::ids::SessionId;
use std::collections::BTreeMap;

/// The number of conversations that an agent can have at once.
const CAPACITY: u32 = 2;
const VISITORS: usize = 12;
/// The longest that a visitor may wait, including failovers.
const WAIT_MAX: Duration = Duration::from_secs(120);

/// How long an agent keeps a conversation.
const HOLD_TIME: Duration = Duration::from_millis(100);

type Agents = [(AgentId, Person)];

/// The period during which a conversation was assigned to an agent, in milliseconds.
#[derive(Debug)]
struct Assignment {
    agent: AgentId,
    from_ms: u64,
    /// `None` while the conversation is still assigned.
    to_ms: Option<u64>,
}

/// Returns the peak number of concurrent conversations of each agent. All nodes on the test host share a clock, and
/// capacity is reused only after a conversation has ended. Within one millisecond, an end therefore sorts before a
/// start.
fn peak_concurrency(all: &[Assignment]) -> BTreeMap<AgentId, i64> {
    let begins = all.iter().map(|assignment| (assignment.agent, assignment.from_ms, 1));
    let ends = all.iter().filter_map(|assignment| Some((assignment.agent, assignment.to_ms?, -1)));
    let mut steps: Vec<(AgentId, u64, i64)> = begins.chain(ends).collect();
    steps.sort_unstable();
    let (mut current_counts, mut peaks) = (BTreeMap::new(), BTreeMap::new());
    for (agent, _, step) in steps {
        let count = current_counts.entry(agent).or_insert(0);
        *count += step;
        let highest = peaks.entry(agent).or_insert(0);
        *highest = (*highest).max(*count);
    }
    peaks
}

#[test]
fn peak_concurrency_counts_overlapping_assignments() {
    let assignment = |agent, from_ms, to_ms| Assignment { agent: AgentId(agent), from_ms, to_ms };
    let one_after_another = [assignment(1, 10, Some(20)), assignment(1, 20, Some(30)), assignment(2, 5, None)];
    assert_eq!(peak_concurrency(&one_after_another), [(AgentId(1), 1), (AgentId(2), 1)].into());
    let overlapping = [assignment(1, 10, Some(21)), assignment(1, 20, None), assignment(1, 15, Some(40))];
    assert_eq!(peak_concurrency(&overlapping), [(AgentId(1), 3)].into());
}

/// Returns all assignments in a session's history. Fails if the session was assigned while it already had an agent.
async fn assignments_of(visitor: &Person, session: SessionId) -> anyhow::Result<Vec<Assignment>> {
    let (mut all, mut after, mut is_open) = (Vec::<Assignment>::new(), 0, false);
    loop {
        let page = visitor.client.history(session, HistoryFrom::After(after), Some(200)).await?;
        for event in &page.events {
            let current = all.last_mut().filter(|assignment| assignment.to_ms.is_none());
            match &event.kind {
                EventKind::Message { .. } => is_open = true,
                EventKind::Assigned { agent, .. } => {
                    ensure!(
                        is_open && current.is_none(),
                        "{session}: assigned to {agent} at {}: {current:?}",
                        event.seq
                    );
                    all.push(Assignment { agent: *agent, from_ms: event.ts, to_ms: None });
                }
                EventKind::Queued { .. } => current.context("requeued while unassigned")?.to_ms = Some(event.ts),
                EventKind::Closed { .. } => {
                    ensure!(is_open, "{session}: closed twice at {}", event.seq);
                    is_open = false;
                    if let Some(current) = current {
                        current.to_ms = Some(event.ts);
                    }
                }
                other => anyhow::bail!("{session}: {other:?} at {}", event.seq),
            }
        }
        after = page.events.last().map_or(after, |event| event.seq);
        if after >= page.head {
            return Ok(all);
        }
    }
}

/// Runs a visitor who keeps returning. Some conversations end at once, some are served, and some return to the queue
/// and are served again.
async fn run_visitor(
    (session, visitor): &(SessionId, Person),
    agents: &Agents,
    number: usize,
    done: &AtomicU64,
    max: u64,
) -> anyhow::Result<()> {
    for conversation in number.. {
        if done.fetch_add(1, Ordering::Relaxed) >= max {
            break;
        }
        let before = visitor.received.lock().events.len();
        visitor.client.send(*session, format!("visit {conversation}")).await?;
        let wait_until_served = async || {
            let assignee =
                visitor.wait_for("an agent is assigned", WAIT_MAX, |received| received.assignee(*session)).await?;
            let agent = agents.iter().find(|(id, _)| *id == assignee).context("an unknown agent")?;
            let is_assigned =
                |received: &harness::person::Received| (received.assignee(*session) == Some(assignee)).then_some(());
            agent.1.wait_for("the agent receives the assignment", WAIT_MAX, is_assigned).await?;
            // Wait long enough that seats are full and other visitors queue.
            wait::pause(HOLD_TIME).await;
            anyhow::Ok(agent)
        };
        match conversation % 4 {
            0 => visitor.client.close(*session).await?,
            1 => drop(wait_until_served().await?.1.client.close(*session).await?),
            2 => {
                wait_until_served().await?;
                visitor.client.close(*session).await?;
            }
            _ => {
                wait_until_served().await?.1.client.transfer(*session, TransferTo::Queue).await?;
                let is_queued = |received: &harness::person::Received| {
                    received.events[before..]
                        .iter()
                        .any(|event| matches!(event.kind, EventKind::Queued { .. }))
                        .then_some(())
                };
                visitor.wait("the conversation is queued again", is_queued).await?;
                wait_until_served().await?;
                visitor.client.close(*session).await?;
            }
        }
        let is_over = |received: &harness::person::Received| {
            received.events[before..].iter().any(|event| matches!(event.kind, EventKind::Closed { .. })).then_some(())
        };
        visitor.wait_for("the conversation is closed", WAIT_MAX, is_over).await?;
    }
    Ok(())
}

/// Returns the number of open conversations of each seat, and the length of the queue.
fn desk_counts(view: &Value) -> Option<(Vec<u64>, u64)> {
    let open = view["seats"].as_array()?.iter().map(|seat| seat["open"].as_u64()).collect::<Option<_>>()?;
    Some((open, view["queued"].as_u64()?))
}

/// Keeps checking that none of the desk's own counts exceeds the capacity.
async fn watch_capacity(cluster: &tokio::sync::RwLock<Cluster>, is_over: &AtomicBool) -> anyhow::Result<()> {
    while !is_over.load(Ordering::Relaxed) {
        // There is no response while the queried node is down.
        if let Ok(view) = desk(&*cluster.read().await).await {
            let (open, _) = desk_counts(&view).context("no seats")?;
            ensure!(open.iter().all(|open| *open <= u64::from(CAPACITY)), "{view}");
        }
        wait::pause(Duration::from_millis(500)).await;
    }
    Ok(())
}

/// Waits until as many of the `active` visitors are assigned as the capacity allows, and the others are queued.
async fn wait_until_settled(cluster: &Cluster, active: usize) -> anyhow::Result<()> {
    let capacity = 3 * u64::from(CAPACITY);
    let (assigned, waiting) = ((active as u64).min(capacity), (active as u64).saturating_sub(capacity));
    let settled = wait::until("all free capacity is used", WAIT_MAX, async || {
        let (open, queued) = desk_counts(&desk(cluster).await.ok()?)?;
        (open.iter().sum::<u64>() == assigned && queued == waiting).then_some(())
    });
    let done = settled.await;
    ensure!(done.is_ok(), "{active} active visitors: {}", desk(cluster).await?);
    Ok(())
}

/// Sends a message from every visitor, and checks that they are served one after another.
async fn serve_all(cluster: &Cluster, visitors: &[(SessionId, Person)]) -> anyhow::Result<()> {
    for (session, visitor) in visitors {
        visitor.client.send(*session, "once more").await?;
    }
    for active in (1..=visitors.len()).rev() {
        wait_until_settled(cluster, active).await?;
        let assigned_visitor = wait::until("a visitor is assigned", WAIT_MAX, async || {
            visitors.iter().find(|(session, visitor)| visitor.received.lock().assignee(*session).is_some())
        });
        let (session, visitor) = assigned_visitor.await?;
        visitor.client.close(*session).await?;
        visitor
            .wait("the conversation is closed", |received| received.assignee(*session).is_none().then_some(()))
            .await?;
    }
    wait_until_idle(cluster).await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn agents_stay_within_capacity_and_the_queue_drains_during_failovers() -> anyhow::Result<()> {
    let max = race_count()?;
    let cluster = Cluster::start(3).await?;
    let agents = connect_agents(&cluster, ["ann", "bob", "cyd"]).await?;
    for (agent, _) in &agents {
        set_seat(&cluster, *agent, CAPACITY, &[]).await?;
    }
    let mut visitors = Vec::new();
    for at in 0..VISITORS {
        let (new, visitor) = Person::visitor(&cluster, at).await?;
        visitors.push((new.session, visitor));
    }
    let victims = [DESK, Target::Session(visitors[0].0), Target::Agent(agents[0].0), DESK, Target::Agent(agents[1].0)];
    let (cluster, done, is_over) = (tokio::sync::RwLock::new(cluster), AtomicU64::new(0), AtomicBool::new(false));
    let work = async {
        let runs = visitors.iter().enumerate().map(|(number, one)| run_visitor(one, &agents, number, &done, max));
        let runs = futures_util::future::try_join_all(runs);
        let outcome = tokio::try_join!(runs, kill_leaders(&cluster, &victims, &done, max));
        is_over.store(true, Ordering::Relaxed);
        outcome
    };
    let ((_, kills), ()) = tokio::try_join!(work, watch_capacity(&cluster, &is_over))?;

    let cluster = cluster.into_inner();
    wait_until_idle(&cluster).await?;
    serve_all(&cluster, &visitors).await?;
    let mut all = Vec::new();
    for (session, visitor) in &visitors {
        all.extend(assignments_of(visitor, *session).await?);
        visitor.check()?;
    }
    ensure!(
        all.iter().all(|assignment| assignment.to_ms.is_some()),
        "an assignment is still open although the desk is idle: {all:?}"
    );
    let peaks = peak_concurrency(&all);
    // Each seat was full at some time, and none was above its capacity.
    let full: BTreeMap<AgentId, i64> = agents.iter().map(|(agent, _)| (*agent, i64::from(CAPACITY))).collect();
    ensure!(peaks == full, "peak conversations per agent: {peaks:?}");
    println!("{max} conversations, {} assignments, {kills} leaders killed", all.len());
    agents.iter().try_for_each(|(_, agent)| agent.check())
}
