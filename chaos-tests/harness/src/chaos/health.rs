//! Compares the health that nodes report with the injected outages and with each replica's applied index.
//! Invariant: if a cluster of three or more nodes is reported healthy, every group keeps a majority of current voters
//! after losing any one node.

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

use serde_json::Value;

use crate::cluster::{ShardStatus, Status};

/// The maximum time until a failure shows in the reported health.
const DETECTION_DELAY: Duration = Duration::from_secs(5);
/// A warning that the checker ignores. Runs never rotate their token, so it persists once the first node is replaced.
/// Without this exception, no later report would count as healthy, and none would be checked.
const FOUNDER_TOKEN: &str = "founder_token";
/// The warnings that a busy or full test machine causes.
const ENVIRONMENT: [&str; 5] = ["slow_disk", "disk_space", "slow_link", "lossy_link", "silent_clients"];

/// The parts of a status response that the checker needs.
#[derive(Debug, Clone)]
pub struct Report {
    node: u64,
    requested_at: Instant,
    answered_at: Instant,
    is_healthy: bool,
    shards: Vec<ShardStatus>,
}

/// The outages that are in effect now, by node ID, each with the time when it began.
#[derive(Default)]
pub struct Outages {
    pub down: BTreeMap<u64, Instant>,
    /// Links that drop all packets from the first node to the second.
    pub cuts: BTreeMap<(u64, u64), Instant>,
}

#[derive(Default)]
pub struct HealthChecker {
    /// The number of healthy reports that were checked.
    pub checked: u64,
    /// The number of those that were wrong.
    pub failures: u64,
    /// The index that each replica's own node reported last.
    applied: BTreeMap<u64, u64>,
    /// For each group, the times at which its highest applied index rose, and the new values.
    progress: BTreeMap<u64, Vec<(Instant, u64)>>,
}

impl Report {
    /// Call this as soon as the response has arrived.
    pub fn new(status: &Status, requested_at: Instant) -> Report {
        let has_three = status.raw["nodes"].as_array().is_some_and(|nodes| nodes.len() >= 3);
        let is_healthy = has_three && is_healthy_except(status, &[]);
        Report {
            node: status.node,
            requested_at,
            answered_at: Instant::now(),
            is_healthy,
            shards: status.shards.clone(),
        }
    }
}

impl HealthChecker {
    /// Records the replicas' progress, and returns why the report is wrong, if it is. Pass reports in the order of
    /// their arrival.
    pub fn check(&mut self, report: &Report, outages: &Outages) -> Option<String> {
        report.shards.iter().for_each(|shard| self.record(shard, report.answered_at));
        if !report.is_healthy {
            return None;
        }
        self.checked += 1;
        let reason =
            report.shards.iter().find_map(|shard| self.find_unhealthy_reason(shard, report.requested_at, outages))?;
        self.failures += 1;
        Some(format!("n{} reported HEALTHY, but {reason}", report.node))
    }

    fn record(&mut self, shard: &ShardStatus, at: Instant) {
        let progress = self.progress.entry(shard.shard).or_default();
        for (replica, applied) in shard.replicas.iter().filter_map(|one| Some((one.replica, one.applied?))) {
            self.applied.insert(replica, applied);
            if progress.last().is_none_or(|(_, highest)| applied > *highest) {
                progress.push((at, applied));
            }
        }
    }

    /// Explains why a group would not survive the loss of some node.
    /// Only failures that began at least `DETECTION_DELAY` before `requested_at` count.
    fn find_unhealthy_reason(&self, shard: &ShardStatus, requested_at: Instant, outages: &Outages) -> Option<String> {
        let is_old = |since: &Instant| *since + DETECTION_DELAY <= requested_at;
        let due = self.progress[&shard.shard].iter().rfind(|(at, _)| is_old(at)).map_or(0, |(_, index)| *index);
        let voters = shard.replicas.iter().filter(|replica| replica.voter);
        let applied: BTreeMap<u64, u64> =
            voters.map(|voter| (voter.node, self.applied.get(&voter.replica).copied().unwrap_or(0))).collect();
        let down: BTreeSet<_> = outages.down.iter().filter(|(_, since)| is_old(since)).map(|(node, _)| node).collect();
        let cuts: BTreeSet<_> = outages.cuts.iter().filter(|(_, since)| is_old(since)).map(|(link, _)| link).collect();
        let survives_without = |stopped: &u64| {
            let remains = |node: &&u64| *node != stopped && !down.contains(node) && applied[*node] >= due;
            let current = applied.keys().filter(remains);
            current.clone().any(|&leader| {
                let is_linked = |&&node: &&u64| !cuts.contains(&(leader, node)) && !cuts.contains(&(node, leader));
                2 * current.clone().filter(is_linked).count() > applied.len()
            })
        };
        let required = applied.keys().find(|node| !survives_without(node))?;
        Some(format!(
            "g{} has no majority without n{required}: its voters' nodes have applied {applied:?}, \
             the group had applied {due} {DETECTION_DELAY:?} earlier, nodes down: {down:?}, links cut: {cuts:?}",
            shard.shard
        ))
    }
}

/// Whether a node reports a healthy cluster, apart from warnings that the test machine causes.
pub fn is_healthy_on_busy_machine(status: &Status) -> bool {
    is_healthy_except(status, &ENVIRONMENT)
}

fn is_healthy_except(status: &Status, ignored: &[&str]) -> bool {
    let health = &status.raw["health"];
    let list = |name: &str| health[name].as_array().map_or(&[][..], Vec::as_slice);
    let is_ignored =
        |cause: &&Value| cause["about"] == FOUNDER_TOKEN || ignored.iter().any(|one| cause["about"] == *one);
    let has_other_warning = list("causes").iter().filter(is_ignored).count() < list("warnings").len();
    health["state"] == "healthy" || health["state"] == "degraded" && list("nodes_down").is_empty() && !has_other_warning
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    /// The status of three nodes with one group, whose voters have applied these indexes.
    fn status(health: Value, applied: &[u64]) -> Status {
        let voter = |(id, applied)| json!({ "replica": id, "node": id, "voter": true, "applied": applied });
        let shard = json!({ "shard": 1, "replicas": (1..).zip(applied).map(voter).collect::<Vec<_>>() });
        Status::read(json!({ "node": 1, "nodes": [{}, {}, {}], "health": health, "shards": [shard] })).unwrap()
    }

    /// Checks one healthy report per second from `start` on, and returns the second of the first wrong one.
    fn first_wrong(start: Instant, applied: impl Fn(u64) -> Vec<u64>, outages: &Outages) -> Option<u64> {
        let mut checker = HealthChecker::default();
        (0..20).find(|&second| {
            let at = start + Duration::from_secs(second);
            let report = Report::new(&status(json!({ "state": "healthy" }), &applied(second)), at);
            checker.check(&Report { answered_at: at, ..report }, outages).is_some()
        })
    }

    #[test]
    fn a_voter_that_is_behind_is_caught_after_the_detection_delay() {
        let (start, none) = (Instant::now(), Outages::default());
        assert_eq!(first_wrong(start, |second| vec![100 + second, 100 + second, 7], &none), Some(5));
        assert_eq!(first_wrong(start, |second| vec![100 + second, 100 + second, 95 + second], &none), None);
    }

    #[test]
    fn an_outage_in_an_idle_group_is_caught_after_the_detection_delay() {
        let start = Instant::now();
        let down = Outages { down: [(3, start)].into(), ..Outages::default() };
        let cut = Outages { cuts: [((2, 3), start)].into(), ..Outages::default() };
        for outages in [down, cut] {
            assert_eq!(first_wrong(start, |_| vec![9; 3], &outages), Some(5));
            assert_eq!(first_wrong(start, |_| vec![9; 5], &outages), None, "five voters have one to spare");
        }
    }

    #[test]
    fn fewer_than_three_voters_are_caught_at_once() {
        for voters in [1, 2] {
            assert_eq!(first_wrong(Instant::now(), |_| vec![9; voters], &Outages::default()), Some(0));
        }
    }

    #[test]
    fn a_slow_disk_warning_is_ignored_but_other_warnings_are_not() {
        let is_healthy = |causes: Value| {
            let health = json!({ "state": "degraded", "warnings": causes, "causes": causes });
            is_healthy_on_busy_machine(&status(health, &[]))
        };
        assert!(is_healthy(json!([{ "about": "slow_disk" }])));
        assert!(!is_healthy(json!([{ "about": "slow_disk" }, { "about": "replicas_behind" }])));
    }
}
