//! Reports this node's load and applies the operator's limits.

use super::ClusterNode;
use crate::raft::Disk;
use std::time::Duration;

impl ClusterNode {
    /// The number of commands that this node has committed as a leader since the last call, and their p90 latency from
    /// enqueueing to reply.
    pub fn take_commit_latency(&self) -> (usize, Duration) {
        self.round.latencies.take()
    }

    /// The bytes that compactions still have to rewrite. May wait for the storage engine.
    pub fn compaction_debt_bytes(&self) -> u64 {
        self.engine.compaction_debt_bytes()
    }

    /// How much this node slows its senders so that compactions can catch up, from 0 to 1.
    pub fn write_pressure(&self) -> f64 {
        self.round.backpressure.pressure()
    }

    /// Limits the bytes per second that this node sends in snapshots.
    pub fn set_copy_rate(&self, bytes_per_s: u64) {
        self.snapshot_limits.set_rate(bytes_per_s);
    }

    /// Records a measurement of the disk, which limits retained logs and incoming snapshots.
    pub fn set_disk(&self, disk: Disk) {
        *self.snapshot_limits.disk.lock() = Some(disk);
    }

    /// Limits the time that a busy shard gathers commands for one log entry.
    pub fn set_batch_delay_max(&self, delay: Duration) {
        *self.round.delay_max.lock() = Some(delay);
    }
}
