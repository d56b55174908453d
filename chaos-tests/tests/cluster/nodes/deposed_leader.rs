//! Pauses a leader until another node takes over, and checks that it sends no stale data after it resumes.

use std::collections::BTreeMap;
use std::time::Duration;

use anyhow::{Context, ensure};
use harness::cluster::Cluster;
use harness::history::EventKind;
use harness::oracle::{self, Histories};
use harness::socket::{Incoming, Socket};
use harness::workload::{Shape, Visitor, Workload};
use proto::ids::SessionId;
use serde_json::{Value, json};

const LOAD_TIMEOUT: Duration = Duration::from_secs(60);
const ANSWER_TIMEOUT: Duration = Duration::from_secs(20);
const WATCHERS: usize = 24;

/// A socket that is connected to the node before the node is paused.
struct Watcher {
    socket: Socket,
    visitor: Visitor,
    pushes: Vec<Value>,
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn paused_leader_serves_and_pushes_no_stale_data() -> anyhow::Result<()> {
    let mut cluster = Cluster::start(3).await?;
    let mut load = Workload::start(&cluster, &Shape::default()).await?;
    load.wait_for_acks(600, LOAD_TIMEOUT).await?;
    let (victim, shards) = cluster.busiest_leader().await?;
    let mut watchers = Vec::new();
    for visitor in load.visitors.iter().take(WATCHERS) {
        let socket = Socket::hello(&cluster.node(victim).client, &visitor.token, Some((visitor.session, 0))).await?;
        watchers.push(Watcher { socket, visitor: visitor.clone(), pushes: Vec::new() });
    }
    let acks_before = load.acks();
    cluster.freeze(victim, Duration::from_secs(10)).await?;
    let acks_during_pause = load.acks() - acks_before;
    ensure!(
        acks_during_pause > 1_000,
        "only {acks_during_pause} acks while n{victim} was paused: the others did not take over"
    );

    // The old leader resumes and gets requests at once. It must not answer from its old state.
    let mut fresh_reads = 0;
    for _ in 0..3 {
        for watcher in &mut watchers {
            fresh_reads += usize::from(history_is_fresh(watcher, &load).await?);
        }
    }
    ensure!(fresh_reads > 0, "no history request succeeded, so stale reads were not tested");
    load.wait_for_acks(600, LOAD_TIMEOUT).await?;
    load.stop().await?;
    let tally = oracle::check(&cluster, &load).await?;
    println!(
        "paused n{victim}, leader of {shards:?}; {acks_during_pause} acks meanwhile, {fresh_reads} history reads; {tally:?}"
    );

    let histories = oracle::histories(&cluster, victim, &load.visitors).await?;
    for watcher in &mut watchers {
        while let Incoming::Frame(push) = watcher.socket.next(Duration::from_millis(100)).await? {
            watcher.pushes.push(push);
        }
        check_pushes(watcher, &histories)?;
    }
    Ok(())
}

/// Requests the newest event and checks that the response is not stale. Returns false if the node returned a
/// retryable error or closed the socket, which is also correct.
async fn history_is_fresh(watcher: &mut Watcher, load: &Workload) -> anyhow::Result<bool> {
    let session = watcher.visitor.session;
    let acked = acked_seqs(load).get(&session).copied().unwrap_or(0);
    let request = json!({"id": 1_000_000 + acked, "history": {"session": session.to_string(), "limit": 1}});
    let response = match watcher.socket.ask(&request, ANSWER_TIMEOUT, &mut watcher.pushes).await {
        Ok(response) => response,
        Err(_) => return Ok(false),
    };
    let Some(head) = response["history"]["head"].as_u64() else {
        ensure!(
            !response["error"]["retry_after_ms"].is_null() || response["error"]["code"] == "unavailable",
            "{response}"
        );
        return Ok(false);
    };
    ensure!(head >= acked, "{session}: stale history: head {head}, but seq {acked} was acked before the request");
    Ok(true)
}

fn acked_seqs(load: &Workload) -> BTreeMap<SessionId, u64> {
    let mut seqs = BTreeMap::new();
    for acked in load.acked() {
        let seq = seqs.entry(acked.session).or_insert(0);
        *seq = acked.seq.max(*seq);
    }
    seqs
}

/// Checks that the pushed events are the stored ones, in order and without a gap.
fn check_pushes(watcher: &Watcher, histories: &Histories) -> anyhow::Result<()> {
    let session = watcher.visitor.session;
    let history = histories.get(&session).context("no history")?;
    let mut previous_seq = 0;
    for event in watcher.pushes.iter().map(|push| &push["event"]).filter(|event| !event.is_null()) {
        let seq = event["seq"].as_u64().context("no seq")?;
        ensure!(seq == previous_seq + 1, "{session}: seq {seq} was pushed after {previous_seq}");
        previous_seq = seq;
        let stored = history.get(seq as usize - 1).context("an event was pushed but is not stored")?;
        let text = if let EventKind::Message { text, .. } = &stored.kind { Some(&**text) } else { None };
        ensure!(event["text"].as_str() == text, "{event} was pushed, {stored:?} is stored");
    }
    ensure!(previous_seq > 0, "{session}: the watcher received no events to check");
    Ok(())
}
