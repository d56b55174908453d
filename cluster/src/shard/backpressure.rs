//! Slows a node's proposals while compactions fall behind, before RocksDB stalls all writes, including votes (ADR
//! 0049).
//! Invariant: without write pressure, nothing waits here.

use parking_lot::Mutex;
use std::time::Duration;
use tokio::time::Instant;

/// The combined proposal rate of the shards that a node leads, at full pressure. At half the pressure, it is four times
/// as high.
const BYTES_PER_S_MIN: f64 = (1 << 20) as f64;
/// The most that the pressure can fall per sample. A finished compaction removes many files at once, and the rate
/// should not jump with it.
const DROP_MAX: f64 = 0.03;
/// Keeps a queued command well below the time after which its router sends it again.
const PAUSE_MAX: Duration = Duration::from_millis(500);

#[derive(Debug, Default)]
pub(crate) struct Backpressure(Mutex<State>);

#[derive(Debug, Default)]
struct State {
    pressure: f64,
    /// The time until which the entries proposed so far use up the allowed rate.
    busy_until: Option<Instant>,
}

impl Backpressure {
    /// Records a sample of [`storage::Engine::write_pressure`].
    pub(crate) fn record(&self, pressure: f64) {
        let mut state = self.0.lock();
        state.pressure = pressure.max(state.pressure - DROP_MAX);
    }

    pub(crate) fn pressure(&self) -> f64 {
        self.0.lock().pressure
    }

    /// Counts an entry, and returns when its shard may propose the next one. `None` means immediately.
    pub(super) fn charge(&self, bytes: usize) -> Option<Instant> {
        let mut state = self.0.lock();
        if state.pressure == 0.0 {
            return None;
        }
        let cost = Duration::from_secs_f64(bytes as f64 * state.pressure.powi(2) / BYTES_PER_S_MIN);
        let now = Instant::now();
        let from = state.busy_until.map_or(now, |until| until.max(now));
        state.busy_until = Some((from + cost).min(now + PAUSE_MAX));
        state.busy_until
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn with_pressure(pressure: f64) -> Backpressure {
        let backpressure = Backpressure::default();
        backpressure.record(pressure);
        backpressure
    }

    #[tokio::test(start_paused = true)]
    async fn entries_share_a_rate_that_falls_with_the_pressure() {
        let pauses_ms = |pressure| {
            let backpressure = with_pressure(pressure);
            [(); 3].map(|()| backpressure.charge(256 << 10).map(|until| (until - Instant::now()).as_millis()))
        };
        assert_eq!(pauses_ms(0.0), [None; 3]);
        assert_eq!(pauses_ms(0.5), [62, 125, 187].map(Some));
        assert_eq!(pauses_ms(1.0), [250, 500, 500].map(Some));
    }

    #[test]
    fn pressure_falls_gradually_and_ends() {
        let backpressure = with_pressure(1.0);
        backpressure.record(0.0);
        assert!(backpressure.pressure() > 0.9);
        (0..40).for_each(|_| backpressure.record(0.0));
        assert_eq!(backpressure.charge(1), None);
    }
}
