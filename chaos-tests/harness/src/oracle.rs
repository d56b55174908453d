//! Checks the cluster after a workload has stopped: reads every conversation from every node, and runs the checkers on
//! the recorded history.
//! Invariant: each request has a deadline, and a missing response is a failure.

use std::collections::BTreeMap;
use std::time::Duration;

use anyhow::{Context, ensure};
use everdesk_client::ChatClient;
use proto::ids::SessionId;
use tokio::task::JoinSet;

use crate::checkers::check_all;
use crate::checkers::verdict::{Outcome, Verdict};
use crate::cluster::Cluster;
use crate::history::{Body, Event, EventKind, NodeId, Record, RunKind};
use crate::recorded_workload::read_session;
use crate::recorded_workload::recording::name;
use crate::replicas;
use crate::wait;
use crate::workload::{Visitor, Workload};

const DELIVERY_TIMEOUT: Duration = Duration::from_secs(30);
/// How many sessions are read at once.
const READERS: usize = 16;

/// All events per session, oldest first.
pub type Histories = BTreeMap<SessionId, Vec<Event>>;

/// The totals of a run, which tests print.
#[derive(Debug, Default, Clone, Copy)]
pub struct Tally {
    pub acked: u64,
    pub events: usize,
    pub assignments: usize,
    pub reconnects: u64,
}

/// Checks all properties on every node after the workload has stopped.
/// # Errors
/// A property is violated. The error includes the history lines that show the violation.
pub async fn check(cluster: &Cluster, load: &Workload) -> anyhow::Result<Tally> {
    let mut finals = Vec::new();
    for node in cluster.members() {
        finals.push((NodeId(node.number), histories(cluster, node.number, &load.visitors).await?));
    }
    let mut verdict = None;
    let delivered = wait::until("every client has received all events", DELIVERY_TIMEOUT, async || {
        let latest = verdict.insert(judge(load.recorder.lines(), &finals));
        (latest.broken() != ["caught-up"]).then_some(())
    });
    let delivered = delivered.await;
    let verdict = verdict.context("the checkers never ran")?;
    ensure!(delivered.is_ok() && verdict.outcome() == Outcome::Passed, "{verdict}");
    replicas::check_same_state(cluster).await?;
    let (_, first) = finals.first().context("the cluster has no members")?;
    let tally = Tally {
        acked: load.acks(),
        events: first.values().flatten().count(),
        assignments: assignments(first),
        reconnects: load.count(|stats| &stats.reconnects),
    };
    ensure!(tally.acked > 0, "no message was acked, so the run proves nothing");
    let reloads = load.count(|stats| &stats.reloads_needed);
    ensure!(reloads == 0, "{reloads} resumed sessions needed a reload");
    Ok(tally)
}

/// Counts the assignments of conversations to agents.
pub fn assignments(histories: &Histories) -> usize {
    histories.values().flatten().filter(|event| matches!(event.kind, EventKind::Assigned { .. })).count()
}

/// Runs the checkers on a workload's records and the nodes' final histories.
pub fn judge(records: Vec<Record>, finals: &[(NodeId, Histories)]) -> Verdict {
    let sessions = finals.first().map_or(0, |(_, found)| found.len() as u64);
    let nodes = finals.iter().map(|(node, _)| *node).collect();
    let run = Body::Run { seed: 0, nodes, shards: 0, sessions, kind: RunKind::Chaos };
    let end = records.last().map_or(0, |last| last.t);
    let mut lines = vec![Record { t: 0, body: run }];
    lines.extend(records);
    for (node, found) in finals {
        lines.extend(found.iter().map(|(session, events)| {
            let events = events.clone();
            Record { t: end, body: Body::Final { node: *node, session: name(*session), events } }
        }));
    }
    check_all(&lines)
}

/// Reads the complete history of every visitor's session from one node.
/// # Errors
/// The node does not answer in time.
pub async fn histories(cluster: &Cluster, number: u64, visitors: &[Visitor]) -> anyhow::Result<Histories> {
    let addr = &cluster.node(number).client;
    let mut found = Histories::new();
    let mut readers = JoinSet::new();
    let mut unread_visitors = visitors.iter();
    loop {
        while readers.len() < READERS
            && let Some(visitor) = unread_visitors.next()
        {
            let (addr, session, token) = (addr.clone(), visitor.session, visitor.token.clone());
            readers.spawn(async move { (session, read_session(ChatClient::start, &addr, session, token).await) });
        }
        let Some(read) = readers.join_next().await else { return Ok(found) };
        let (session, events) = read?;
        found.insert(session, events.with_context(|| format!("history of {session} at node {number}"))?);
    }
}
