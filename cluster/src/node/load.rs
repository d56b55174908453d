//! Reports how loaded this node is, and takes the operator's limit on batching.

use super::ClusterNode;
use std::time::Duration;

impl ClusterNode {
    /// The number of commands that this node has committed as a leader since the last call, and their p90 from queue to reply.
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

    /// Limits the time that a busy shard gathers commands for one log entry.
    pub fn set_batch_delay_max(&self, delay: Duration) {
        *self.round.delay_max.lock() = Some(delay);
    }
}
