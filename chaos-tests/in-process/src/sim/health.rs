//! Asks the nodes for the cluster's health, and compares the answers with what the replicas really have.
//! Invariant: when a cluster of three or more is reported healthy, every group keeps a quorum of current voters without
//! any one machine.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use anyhow::bail;
use node::testing::sim::is_healthy;
use parking_lot::Mutex;

use super::node::Machine;

/// A failure may take this long to show in the health. See docs/OPERATIONS.md.
const DETECTION_DELAY: Duration = Duration::from_secs(5);
const POLL_INTERVAL: Duration = Duration::from_millis(400);

/// The last observed state of a running replica.
struct Replica {
    machine: u64,
    at: Duration,
    last_index: u64,
}

#[derive(Default)]
struct Group {
    /// The highest applied index over time. The first entry is older than the detection delay.
    applied: VecDeque<(Duration, u64)>,
    /// The voters at the highest applied index.
    voter_sets: Vec<BTreeSet<u64>>,
}

#[derive(Default)]
pub(super) struct HealthChecker {
    replicas: BTreeMap<u64, Replica>,
    groups: BTreeMap<u32, Group>,
    polls: u32,
    /// The machines that have answered "healthy" since the last check.
    healthy_reports: Arc<Mutex<Vec<u64>>>,
    /// When the last such report arrived.
    pub healthy_at: Duration,
}

impl HealthChecker {
    /// Records the replicas' progress, checks the reports that have arrived, and polls the next machine.
    pub fn check(&mut self, machines: &[Arc<Machine>], now: Duration) -> anyhow::Result<()> {
        self.record(machines, now);
        for machine in std::mem::take(&mut *self.healthy_reports.lock()) {
            self.healthy_at = now;
            if let Some((shard, needed)) = self.required_machine(machines, now) {
                bail!("at {now:?}, n{machine} reported HEALTHY, but g{shard} would stop without machine {needed}");
            }
        }
        if now < POLL_INTERVAL * self.polls {
            return Ok(());
        }
        self.polls += 1;
        let machine = &machines[self.polls as usize % machines.len()];
        let Some((node, runtime)) = machine.node().zip(machine.runtime()) else { return Ok(()) };
        if node.with_meta(|state| state.members().count()) >= Some(3) {
            let _entered = runtime.enter();
            let (polled, healthy_reports, number) = (node.clone(), self.healthy_reports.clone(), machine.number);
            node.spawn(async move {
                if is_healthy(&polled).await {
                    healthy_reports.lock().push(number);
                }
            });
        }
        Ok(())
    }

    fn record(&mut self, machines: &[Arc<Machine>], now: Duration) {
        for machine in machines {
            for running in machine.node().map(|node| node.running()).unwrap_or_default() {
                let last_index = running.group.log.state().last.map_or(0, |(index, _)| index);
                let replica = Replica { machine: machine.number, at: now, last_index };
                self.replicas.insert(u64::from(running.group.replica.0), replica);
                let group = self.groups.entry(running.group.shard.0).or_default();
                let applied = running.group.core.applied_index();
                let highest = group.applied.back().map_or(0, |(_, index)| *index);
                if applied >= highest {
                    group.voter_sets = running.group.voter_sets();
                    group.applied.push_back((now, applied));
                }
                while group.applied.get(1).is_some_and(|(at, _)| *at + DETECTION_DELAY <= now) {
                    group.applied.pop_front();
                }
            }
        }
    }

    /// Finds a group that has depended on one machine for its quorum for longer than the detection delay.
    fn required_machine(&self, machines: &[Arc<Machine>], now: Duration) -> Option<(u32, u64)> {
        self.groups.iter().find_map(|(shard, group)| {
            let due =
                group.applied.front().filter(|(at, _)| *at + DETECTION_DELAY <= now).map_or(0, |(_, index)| *index);
            let is_current = |replica: &&Replica| replica.at + DETECTION_DELAY >= now && replica.last_index >= due;
            let is_required = |machine: &u64| {
                group.voter_sets.iter().any(|voters| {
                    let current = voters.iter().filter_map(|id| self.replicas.get(id)).filter(is_current);
                    2 * current.filter(|replica| replica.machine != *machine).count() <= voters.len()
                })
            };
            machines.iter().map(|machine| machine.number).find(is_required).map(|machine| (*shard, machine))
        })
    }
}
