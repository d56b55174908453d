//! The limits that all snapshots of a node share: the sending rate, the free disk space, and one incoming snapshot at a
//! time.

use parking_lot::Mutex;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::time::Instant;

/// The disk that holds the data directory.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Disk {
    pub bytes: u64,
    pub free_bytes: u64,
    /// With less free space, the disk counts as almost full.
    pub reserved_bytes: u64,
}

impl Disk {
    /// The free space that must remain after a snapshot of this size. A small one may use the reserve, so that an
    /// almost full node can still repair its replicas.
    pub fn margin(self, snapshot_bytes: u64) -> u64 {
        self.reserved_bytes.min(snapshot_bytes)
    }
}

pub struct SnapshotLimits {
    /// `None` until it is measured.
    pub disk: Mutex<Option<Disk>>,
    receiving: Arc<Semaphore>,
    rate: Mutex<Rate>,
}

struct Rate {
    bytes_per_s: f64,
    /// The bytes that were sent in excess of the allowed rate, measured at the time `at`.
    ahead_bytes: f64,
    at: Instant,
}

impl Default for SnapshotLimits {
    fn default() -> SnapshotLimits {
        let rate = Rate { bytes_per_s: f64::from(u32::MAX), ahead_bytes: 0.0, at: Instant::now() };
        SnapshotLimits { disk: Mutex::new(None), receiving: Arc::new(Semaphore::new(1)), rate: Mutex::new(rate) }
    }
}

impl SnapshotLimits {
    pub fn set_rate(&self, bytes_per_s: u64) {
        self.rate.lock().bytes_per_s = bytes_per_s.max(1) as f64;
    }

    /// Counts sent bytes, and returns how long all senders must wait.
    pub(super) fn charge(&self, bytes: usize) -> Duration {
        let (mut rate, now) = (self.rate.lock(), Instant::now());
        let allowed = (now - rate.at).as_secs_f64() * rate.bytes_per_s;
        (rate.ahead_bytes, rate.at) = ((rate.ahead_bytes - allowed).max(0.0) + bytes as f64, now);
        Duration::from_secs_f64(rate.ahead_bytes / rate.bytes_per_s)
    }

    /// Returns the permit to receive a snapshot, or `None` while another one is being received.
    pub(super) fn try_receive(&self) -> Option<OwnedSemaphorePermit> {
        self.receiving.clone().try_acquire_owned().ok()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn senders_share_the_rate_and_build_no_credit_while_idle() {
        let limits = SnapshotLimits::default();
        limits.set_rate(1_000);
        assert_eq!([500, 500].map(|bytes| limits.charge(bytes).as_millis()), [500, 1_000]);
        tokio::time::advance(Duration::from_secs(60)).await;
        assert_eq!([0, 250].map(|bytes| limits.charge(bytes).as_millis()), [0, 250]);
    }
}
