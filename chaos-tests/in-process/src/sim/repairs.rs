//! Tracks the recovery of a machine that has lost data, until the cluster is fully replicated again.
//! Clients keep writing meanwhile, so a replica that never catches up fails the run.

use proto::ids::NodeId;

use super::run::World;

/// A slow copy of a shard takes about this many seconds, so it spans several log flushes (one every two seconds).
const SLOW_COPY_S: u64 = 7;
/// If any of these parts is missing, a node cannot determine what it has lost, and must refuse to start.
const REQUIRED_PARTS: [&str; 2] = ["watermarks", "identity"];

pub(super) enum Repair {
    /// Snapshots are sent at this rate until the lost replicas are replaced. The rate follows the size of the
    /// shards, which can grow tenfold while other faults interrupt the copy.
    SlowCopy { bytes_per_s: u64, measured_s: u64 },
    /// Parts of a data directory are missing. Its node either starts, or refuses and is replaced.
    Start { machine: u64, id: NodeId, lost: Vec<&'static str> },
}

impl Repair {
    pub fn slow_copy(world: &World) -> Repair {
        Repair::SlowCopy { bytes_per_s: slow_copy_rate(world), measured_s: world.sim.elapsed().as_secs() }
    }

    /// Whether a machine's node refused to start and requires an empty data directory.
    pub fn is_refused(world: &World, machine: u64) -> bool {
        world.machines[machine as usize - 1].ended.lock().as_ref().is_some_and(|why| why.contains("empty directory"))
    }

    /// Returns true when the repair is over.
    pub fn advance(&mut self, world: &World) -> bool {
        match self {
            Repair::Start { machine, lost, .. } => {
                let has_started = world.machines[*machine as usize - 1].node().is_some();
                let must_refuse = lost.iter().any(|part| REQUIRED_PARTS.contains(part));
                assert!(!(has_started && must_refuse), "machine {machine} started without {lost:?}");
                has_started
            }
            Repair::SlowCopy { bytes_per_s, measured_s } => {
                let now_s = world.sim.elapsed().as_secs();
                if now_s >= *measured_s + SLOW_COPY_S {
                    (*bytes_per_s, *measured_s) = (slow_copy_rate(world).max(*bytes_per_s), now_s);
                }
                let is_over = world.is_settled(world.machines.len() as u64);
                // Set the rate on every call, because a restart resets it.
                for node in world.machines.iter().filter_map(|machine| machine.node()) {
                    node.set_copy_rate(if is_over { u64::from(u32::MAX) } else { *bytes_per_s });
                }
                is_over
            }
        }
    }
}

fn slow_copy_rate(world: &World) -> u64 {
    let replicas = world.machines.iter().filter_map(|machine| machine.node()).flat_map(|node| node.running());
    replicas.map(|running| running.group.core.table.bytes()).max().unwrap_or(0) / SLOW_COPY_S
}
