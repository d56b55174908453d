//! Measures how long commands take from the proposer's queue to their reply, for load shedding.
//! Invariant: recording costs one atomic addition per log entry.

use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

/// The buckets of the metrics are too wide to subtract a network round trip, so these are finer.
const BUCKET_MS: u64 = 5;
/// The last bucket holds all latencies of 10 s or more.
const BUCKETS: usize = 2_001;

/// The commands that a node has committed as a leader, by latency.
#[derive(Debug)]
pub struct Latencies(Box<[AtomicUsize]>);

impl Default for Latencies {
    fn default() -> Latencies {
        Latencies((0..BUCKETS).map(|_| AtomicUsize::new(0)).collect())
    }
}

impl Latencies {
    pub(super) fn record(&self, commands: usize, latency: Duration) {
        let bucket = (latency.as_millis() as u64 / BUCKET_MS) as usize;
        self.0[bucket.min(BUCKETS - 1)].fetch_add(commands, Ordering::Relaxed);
    }

    /// The number of commands since the last call, and the 90th percentile of their latency, rounded down.
    pub fn take(&self) -> (usize, Duration) {
        let counts: Vec<usize> = self.0.iter().map(|count| count.swap(0, Ordering::Relaxed)).collect();
        let (commands, mut seen) = (counts.iter().sum::<usize>(), 0);
        let bucket = counts.iter().position(|count| {
            seen += count;
            seen * 10 >= commands * 9
        });
        (commands, Duration::from_millis(bucket.unwrap_or(0) as u64 * BUCKET_MS))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn percentile_counts_commands_since_the_last_call() {
        let latencies = Latencies::default();
        for (commands, ms) in [(80, 1), (10, 212), (10, 60_000)] {
            latencies.record(commands, Duration::from_millis(ms));
        }
        assert_eq!(latencies.take(), (100, Duration::from_millis(210)));
        assert_eq!(latencies.take(), (0, Duration::ZERO));
    }
}
