//! Checks a restored or recovered cluster: it may lack only the newest events of each session, and its conversations
//! must be able to continue.
//! Invariant: every remaining event equals the old cluster's event at the same seq.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use anyhow::{Context, ensure};
use everdesk_client::{ChatClient, Config, Item, http};
use proto::client::Party;
use proto::ids::{AgentId, SessionId};

use crate::checkers::verdict::Outcome;
use crate::cluster::{Cluster, SITE};
use crate::history::{Actor, Body, Event, EventKind, NodeId, Record, Reply};
use crate::oracle::{Histories, judge};
use crate::recorded_workload::recording::name;
use crate::wait;
use crate::workload::{Acked, Visitor};

const ANSWER_TIMEOUT: Duration = Duration::from_secs(30);

/// Makes a restored copy live.
/// # Errors
/// The cluster does not accept the promotion in time.
pub async fn promote(cluster: &Cluster) -> anyhow::Result<()> {
    let promoted = async || cluster.command(&["backup", "promote", "--yes"], "").await.ok();
    wait::until("the copy is promoted", ANSWER_TIMEOUT, promoted).await.map(drop)
}

/// Checks that a restored cluster has the old cluster's events up to the head (the last seq) of each session.
/// Returns the acked messages beyond those heads.
/// `records` is the recorded history of the old cluster's clients.
/// # Errors
/// A message is lost, duplicated or reordered, or an event exists that never happened.
pub fn check_history<'a>(found: &Histories, records: &[Record], acked: &'a [Acked]) -> anyhow::Result<Vec<&'a Acked>> {
    let verdict = judge(trim_to_heads(found, records), &[(NodeId(1), found.clone())]);
    ensure!(verdict.outcome() == Outcome::Passed, "{verdict}");
    let head = |session| found.get(&session).map_or(0, |events| events.len() as u64);
    Ok(acked.iter().filter(|message| message.seq > head(message.session)).collect())
}

/// Trims the records as if the cluster had ended with these histories.
/// Later events are dropped, and every result except an ack up to the head becomes unknown. Refusals and deliveries to
/// agents are not kept either, because later events may have caused them.
fn trim_to_heads(found: &Histories, records: &[Record]) -> Vec<Record> {
    let heads: BTreeMap<_, _> = found.iter().map(|(session, events)| (name(*session), events.len() as u64)).collect();
    let (mut visitors, mut ops) = (BTreeSet::new(), BTreeMap::new());
    let mut kept = Vec::new();
    for record in records {
        let mut record = record.clone();
        let is_kept = match &record.body {
            Body::Client { client, who: Actor::Visitor(session) } => {
                heads.contains_key(session) && visitors.insert(*client)
            }
            Body::Client { .. } | Body::Broken { .. } => true,
            Body::Invoke { op, what, .. } => {
                let head = heads.get(what.session());
                ops.extend(head.map(|head| (*op, *head)));
                head.is_some()
            }
            Body::Ok { op, result: Some(Reply::Sent { seq, .. }) } if ops.get(op) >= Some(&seq.0) => true,
            Body::Ok { op, .. } | Body::Fail { op, .. } | Body::Unknown { op, .. } => {
                let op = *op;
                record.body = Body::Unknown { op, why: "the cluster was restored".to_owned() };
                ops.contains_key(&op)
            }
            Body::Event { client, event, .. } => {
                visitors.contains(client) && heads.get(&event.session) >= Some(&event.seq.0)
            }
            // Connections are dropped from the history, because clients never receive the remaining events.
            _ => false,
        };
        if is_kept {
            kept.push(record);
        }
    }
    kept
}

/// Returns the agent who holds the open conversation, according to the history.
fn agent_of(events: &[Event]) -> Option<AgentId> {
    let last = events.iter().rev().find_map(|event| match &event.kind {
        EventKind::Assigned { agent } => Some(agent.0.parse().ok()),
        EventKind::Closed { .. } | EventKind::Queued { .. } => Some(None),
        _ => None,
    });
    last.flatten()
}

/// Checks that an agent can log in with the old password, receive a message from a visitor with an old token, reply,
/// and close the conversation.
/// # Errors
/// One of these steps fails.
pub async fn check_conversations_continue(
    cluster: &Cluster,
    found: &Histories,
    visitors: &[Visitor],
    agents: &[AgentId],
    password: &str,
) -> anyhow::Result<()> {
    let assigned: BTreeMap<SessionId, AgentId> =
        found.iter().filter_map(|(session, events)| Some((*session, agent_of(events)?))).collect();
    ensure!(!assigned.is_empty(), "no conversation is assigned to an agent, so the check proves nothing");
    let nodes = cluster.clients_from(0);
    let mut agent_clients = BTreeMap::new();
    for (number, agent) in agents.iter().enumerate() {
        let login = http::login(&nodes[0], SITE, &format!("agent-{number}"), password).await.context("login")?;
        ensure!(login.agent == *agent, "agent-{number} changed its ID from {agent} to {}", login.agent);
        agent_clients.insert(*agent, ChatClient::start(Config::new(nodes.clone(), login.token, Party::Agent(*agent))));
    }
    for visitor in visitors.iter().filter(|visitor| assigned.contains_key(&visitor.session)).take(4) {
        let session = visitor.session;
        let (agent_client, items) =
            agent_clients.get_mut(&assigned[&session]).context("the conversation belongs to an unknown agent")?;
        let (client, visitor_items) =
            ChatClient::start(Config::new(nodes.clone(), visitor.token.clone(), visitor.party));
        drop(visitor_items);
        let text = format!("still there, {session}?");
        let head = found[&session].len() as u64;
        let exchange = async {
            let ack = client.send(session, text.clone()).await?;
            ensure!(ack.seq == head + 1, "{session}: the next seq is {}, the head was {head}", ack.seq);
            loop {
                let item = items.recv().await.context("the agent's client stopped")?;
                if let Item::Event(event) = item
                    && event.session == session
                    && matches!(&event.kind, proto::client::EventKind::Message { text: got, .. } if *got == text)
                {
                    break;
                }
            }
            agent_client.send(session, format!("yes, {session}")).await.context("the agent's answer")?;
            agent_client.close(session).await.context("the agent's close")
        };
        tokio::time::timeout(ANSWER_TIMEOUT, exchange)
            .await
            .with_context(|| format!("timed out continuing {session}"))??;
    }
    Ok(())
}

/// Waits until every group of a restored cluster has a leader and the number of voters that its size requires.
/// # Errors
/// The wait times out.
pub async fn wait_for_voters(cluster: &Cluster, within: Duration) -> anyhow::Result<()> {
    let mut last = String::new();
    let waiting = wait::until("every group has its voters", within, async || {
        let status = match cluster.overview().await {
            Ok(status) => status,
            Err(error) => {
                last = format!("{error:#}");
                return None;
            }
        };
        last = status.raw.to_string();
        status.has_voters(cluster.members().count()).then_some(())
    });
    waiting.await.with_context(|| last)
}
