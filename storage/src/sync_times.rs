//! Measures how long the log waits for the disk.
//! Invariant: a sync in progress counts too, because it may never finish on a broken disk.

use parking_lot::Mutex;
use std::time::{Duration, Instant};

#[derive(Default)]
struct Times {
    began: Option<Instant>,
    slowest: Duration,
}

#[derive(Default)]
pub(crate) struct SyncTimes(Mutex<Times>);

impl SyncTimes {
    pub(crate) fn begin(&self, at: Instant) {
        self.0.lock().began = Some(at);
    }

    pub(crate) fn end(&self, took: Duration) {
        let mut times = self.0.lock();
        times.began = None;
        times.slowest = times.slowest.max(took);
    }

    /// Returns the duration of the slowest sync since the last call, including one that is still in progress.
    pub(crate) fn take_slowest(&self) -> Duration {
        let mut times = self.0.lock();
        let current = times.began.map_or(Duration::ZERO, |began| began.elapsed());
        std::mem::take(&mut times.slowest).max(current)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn slowest_sync_is_reported_once_unless_still_running() {
        let times = SyncTimes::default();
        for ms in [3, 200, 5] {
            times.begin(Instant::now());
            times.end(Duration::from_millis(ms));
        }
        assert_eq!(times.take_slowest(), Duration::from_millis(200));
        assert_eq!(times.take_slowest(), Duration::ZERO);
        times.begin(Instant::now().checked_sub(Duration::from_secs(2)).unwrap());
        assert!(times.take_slowest() >= Duration::from_secs(2));
        assert!(times.take_slowest() >= Duration::from_secs(2), "the sync is still running");
    }
}
