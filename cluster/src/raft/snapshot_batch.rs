//! Decides how many chunks of a snapshot are sent before the sender waits for their answers.
//! Invariant: a snapshot keeps the link and the receiver busy for at most half of the time, and for about one round
//! trip at once. Live traffic shares the link, and waits behind a batch.

use std::time::Duration;

/// The most chunks in a batch. The receiver's queue has room for them.
pub(super) const CHUNKS_MAX: usize = 32;
/// A batch ends once it has this many bytes, so that it fits in its lane of the link.
pub(super) const BYTES_MAX: usize = 5 << 20;

/// The size of the next batch. It stays at one chunk on a local network.
pub(super) struct BatchSize {
    chunks: usize,
    /// The fastest answer so far.
    round_trip: Duration,
}

impl BatchSize {
    pub fn new(round_trip: Duration) -> BatchSize {
        BatchSize { chunks: 1, round_trip }
    }

    pub fn chunks(&self) -> usize {
        self.chunks
    }

    /// Records that a batch was answered after `took`, and returns the pause before the next one.
    /// The link is idle during the round trip, so that time counts toward the pause.
    pub fn answered(&mut self, took: Duration) -> Duration {
        self.round_trip = self.round_trip.min(took);
        let busy = took - self.round_trip;
        let chunks = if busy < self.round_trip { self.chunks + 1 } else { self.chunks * 3 / 4 };
        self.chunks = chunks.clamp(1, CHUNKS_MAX);
        busy.saturating_sub(self.round_trip)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// What 200 batches achieve on a link.
    struct Run {
        chunks_per_s: f64,
        busy_share: f64,
        largest_batch: usize,
    }

    fn run(round_trip_ms: u64, chunk_ms: u64) -> Run {
        let round_trip = Duration::from_millis(round_trip_ms);
        let per_chunk = Duration::from_millis(chunk_ms);
        let mut size = BatchSize::new(round_trip);
        let mut batches = Vec::new();
        let mut elapsed = Duration::ZERO;
        for _ in 0..200 {
            batches.push(size.chunks());
            let took = round_trip + per_chunk * size.chunks() as u32;
            elapsed += took + size.answered(took);
        }
        let chunks_per_s = batches.iter().sum::<usize>() as f64 / elapsed.as_secs_f64();
        let busy_share = chunks_per_s * per_chunk.as_secs_f64();
        Run { chunks_per_s, busy_share, largest_batch: batches.into_iter().max().unwrap() }
    }

    #[test]
    fn a_distant_link_is_almost_as_fast_as_a_local_one() {
        let local = run(0, 6);
        assert_eq!(local.largest_batch, 1);
        for round_trip_ms in [20, 80, 150] {
            let ratio = run(round_trip_ms, 6).chunks_per_s / local.chunks_per_s;
            assert!(ratio > 0.8, "{round_trip_ms} ms: {ratio}");
        }
    }

    #[test]
    fn half_of_any_link_stays_free() {
        for (round_trip_ms, chunk_ms) in [(0, 6), (80, 6), (80, 1_000), (300, 1)] {
            let share = run(round_trip_ms, chunk_ms).busy_share;
            assert!(share < 0.501, "{round_trip_ms} ms, {chunk_ms} ms per chunk: {share}");
        }
    }

    #[test]
    fn a_slow_link_gets_one_chunk_at_a_time() {
        assert_eq!(run(80, 1_000).largest_batch, 1);
    }

    #[test]
    fn a_stall_during_the_first_measurement_is_corrected() {
        let mut size = BatchSize::new(Duration::from_secs(1));
        size.answered(Duration::from_millis(6));
        assert_eq!(size.answered(Duration::from_millis(30)), Duration::from_millis(18));
        assert_eq!(size.chunks(), 1);
    }
}
