//! Probes the other nodes' clocks. Warns when the network to them is slow, or when this node's clock differs from
//! theirs, because a leader timestamps messages with its own clock.
//! Invariant: a node reports its clock as wrong only when it differs from most of the cluster. With two nodes, both
//! report the difference.

use cluster::node::ClusterNode;
use cluster::shard::now_ms;
use futures_util::future::join_all;
use node_base::peer_request::PeerRequest;
use node_base::telemetry::warnings::{self, Debounce, Warning};
use node_sockets::calls::ask::request_from_node;
use parking_lot::Mutex;
use proto::ids::NodeId;
use serde::{Deserialize, Serialize};
use std::collections::VecDeque;
use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};
use tokio::time::MissedTickBehavior;

/// Time between two probes.
const PROBE_INTERVAL: Duration = Duration::from_millis(400);
/// A slower response is ignored, because its reading of the other clock is too imprecise.
const PROBE_TIMEOUT: Duration = Duration::from_millis(500);
/// Slower responses are reported, because every message waits for at least one other node. Round trips between regions
/// are shorter than this.
const SLOW: Duration = Duration::from_millis(150);
/// Larger differences, in milliseconds, are reported, because users would see messages out of order.
const CLOCK_SKEW_MAX_MS: i64 = 2_000;

/// Enough probes for about a minute.
const ROUND_TRIPS_MAX: usize = 150;

/// The slowest response of each recent probe, newest first.
static ROUND_TRIPS: Mutex<VecDeque<Duration>> = Mutex::new(VecDeque::new());

/// The round-trip time to the farthest node. It is the minimum of the last minute, so that it reflects distance rather
/// than load.
pub fn round_trip() -> Duration {
    ROUND_TRIPS.lock().iter().copied().min().unwrap_or_default()
}

/// The result of probing another node.
struct ProbeResult {
    from: NodeId,
    took: Duration,
    /// How far this node's clock is ahead of the other's. `None`: there was no response in time.
    ahead_ms: Option<i64>,
}

/// Compares this node with the others until it stops.
pub async fn watch(node: Weak<ClusterNode>) {
    let (mut clock, mut links) = (Debounce::after_one_failure(), Debounce::after_two_failures());
    let mut ticks = tokio::time::interval(PROBE_INTERVAL);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Skip);
    loop {
        ticks.tick().await;
        let Some(node) = node.upgrade() else { return };
        let peers = node.transport.peers().into_iter().filter(|peer| node.is_reachable(peer.node));
        let results: Vec<ProbeResult> = join_all(peers.map(|peer| probe(&node, peer.node))).await;
        record_round_trip(&results);
        let skew = clock.measured(clock_warning(&results), Instant::now());
        warnings::update(
            skew,
            |known| matches!(known, Warning::Clock { .. }),
            "the clock is in sync with the other nodes again",
        );
        // A node that has stopped in the meantime does not count as a slow link.
        let results = results.into_iter().filter(|result| node.is_reachable(result.from)).collect();
        let slow = links.measured(link_warning(node.me, results), Instant::now());
        warnings::update(
            slow,
            |known| matches!(known, Warning::SlowLink { .. }),
            "network latency to the other nodes is back to normal",
        );
    }
}

async fn probe(node: &Arc<ClusterNode>, peer: NodeId) -> ProbeResult {
    let (sent, sent_ms) = (Instant::now(), now_ms());
    let theirs_ms =
        tokio::time::timeout(PROBE_TIMEOUT, request_from_node(node, peer, &ClockRequest)).await.ok().flatten();
    let took = sent.elapsed();
    let midpoint_ms = sent_ms + took.as_millis() as u64 / 2;
    ProbeResult { from: peer, took, ahead_ms: theirs_ms.map(|theirs_ms| difference(midpoint_ms, theirs_ms)) }
}

fn record_round_trip(results: &[ProbeResult]) {
    // A probe that failed immediately does not measure the distance.
    let timed = results.iter().filter(|result| result.ahead_ms.is_some() || result.took >= PROBE_TIMEOUT);
    if let Some(slowest) = timed.map(|result| result.took).max() {
        let mut recent = ROUND_TRIPS.lock();
        recent.push_front(slowest);
        recent.truncate(ROUND_TRIPS_MAX);
    }
}

fn clock_warning(results: &[ProbeResult]) -> Option<Warning> {
    let mut ahead: Vec<i64> = results.iter().filter_map(|result| result.ahead_ms).chain([0]).collect();
    let (ahead_ms, of_two) = (median_offset(&mut ahead), ahead.len() == 2);
    metrics::gauge!("chat_clock_ahead_seconds").set(ahead_ms as f64 / 1e3);
    (ahead_ms.abs() > CLOCK_SKEW_MAX_MS).then_some(Warning::Clock { ahead_ms, of_two })
}

/// Both ends of a link measure the same latency, so only the node with the lower ID reports it.
fn link_warning(me: NodeId, results: Vec<ProbeResult>) -> Option<Warning> {
    let slow: Vec<ProbeResult> = results.into_iter().filter(|result| result.took > SLOW && result.from > me).collect();
    let answer_ms = slow.iter().map(|result| result.took.as_millis() as u64).max()?;
    Some(Warning::SlowLink { to: slow.into_iter().map(|result| result.from).collect(), answer_ms })
}

/// How far this node's clock is ahead of the other's.
fn difference(mine_ms: u64, theirs_ms: u64) -> i64 {
    i64::try_from(i128::from(mine_ms) - i128::from(theirs_ms)).unwrap_or(i64::MAX)
}

/// The median offset of this node's clock from all clocks, including its own. With two nodes, returns the offset
/// between them.
fn median_offset(ahead_ms: &mut [i64]) -> i64 {
    ahead_ms.sort_unstable();
    match ahead_ms {
        [one, other] => *if *one == 0 { other } else { one },
        all => all.get(all.len() / 2).copied().unwrap_or(0),
    }
}

/// Requests a node's time, in milliseconds since 1970.
#[derive(Debug, Serialize, Deserialize)]
pub struct ClockRequest;

impl PeerRequest for ClockRequest {
    const NAME: &str = "clock";
    type Response = u64;
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_skewed_clock_is_reported() {
        let skew = 3 * 3_600_000;
        // Three nodes: as seen by the one with the wrong clock, and by another.
        assert_eq!(median_offset(&mut [0, skew, skew + 3]), skew);
        assert_eq!(median_offset(&mut [0, 2, -skew]), 0);
        assert_eq!(
            (median_offset(&mut [0, skew]), median_offset(&mut [0, -skew]), median_offset(&mut [0])),
            (skew, -skew, 0)
        );
    }

    #[test]
    fn a_slow_link_is_reported_by_one_of_its_ends() {
        let result =
            |node: u32, ms| ProbeResult { from: NodeId(node), took: Duration::from_millis(ms), ahead_ms: None };
        let slow = |me: u32, results| link_warning(NodeId(me), results);
        let expected = Warning::SlowLink { to: vec![NodeId(2), NodeId(3)], answer_ms: 300 };
        assert_eq!(slow(1, vec![result(2, 200), result(3, 300), result(4, 3)]), Some(expected));
        assert_eq!(slow(2, vec![result(1, 200), result(3, 3)]), None);
    }
}
