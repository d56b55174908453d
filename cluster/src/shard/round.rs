//! Lets the busy shards of a node propose together, so that their entries share frames and syncs.
//! A round ends when its entries are done. The next one begins when as many commands have arrived as were answered,
//! because by then each sender that was waiting for an ack has probably sent its next command.
//! Invariant: this only decides when to propose. Every caller that waits here sets a timeout.

use super::backpressure::Backpressure;
use super::batch_interval::BatchInterval;
use super::latency::Latencies;
use parking_lot::Mutex;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;
use tokio::sync::{Notify, watch};

/// Shared by the shards of a node.
#[derive(Debug, Default)]
pub struct Round {
    /// Has a receiver for each entry in flight.
    entries: watch::Sender<()>,
    /// The number of commands that were answered in this round, minus those that have arrived since.
    expected: AtomicUsize,
    refilled: Notify,
    /// The operator's limit on the time that a shard gathers commands.
    pub(crate) delay_max: Mutex<Option<Duration>>,
    pub(crate) batch_interval: BatchInterval,
    pub(crate) latencies: Latencies,
    pub(crate) backpressure: Backpressure,
}

/// An entry in flight. Drop it before its commands are answered.
pub struct InFlightEntry {
    round: Arc<Round>,
    commands: usize,
    _entry: watch::Receiver<()>,
}

impl Round {
    /// Records that an entry with this many commands is being proposed. Shards that wait for more commands propose
    /// along with it.
    pub fn enter(self: &Arc<Self>, commands: usize) -> InFlightEntry {
        if self.expected.swap(0, Ordering::Relaxed) > 0 {
            self.refilled.notify_waiters();
        }
        InFlightEntry { round: self.clone(), commands, _entry: self.entries.subscribe() }
    }

    /// The time until the batch interval ends, within the operator's limit. `None` if the node has no interval.
    pub(super) fn interval_wait(&self) -> Option<Duration> {
        let wait = self.batch_interval.wait()?;
        Some(self.delay_max.lock().map_or(wait, |limit| limit.min(wait)))
    }

    /// Records that a shard has queued a command.
    pub fn command_queued(&self) {
        if self.expected.fetch_update(Ordering::Relaxed, Ordering::Relaxed, |count| count.checked_sub(1)) == Ok(1) {
            self.refilled.notify_waiters();
        }
    }

    /// Waits until no entry is in flight.
    pub async fn done(&self) {
        self.entries.closed().await;
    }

    /// Waits until as many commands have arrived as were answered. In benchmarks, waiting for only 80% of them, or
    /// using a shorter or longer timeout, was 2 to 12% slower.
    pub async fn refilled(&self) {
        let refilled = self.refilled.notified();
        if self.expected.load(Ordering::Relaxed) > 0 {
            refilled.await;
        }
    }
}

impl Drop for InFlightEntry {
    fn drop(&mut self) {
        self.round.expected.fetch_add(self.commands, Ordering::Relaxed);
    }
}
