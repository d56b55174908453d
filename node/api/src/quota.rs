//! Counts requests in memory, to limit those that make a node send something.

use lru::LruCache;
use node_base::util::window_count::WindowCount;
use parking_lot::Mutex;
use std::hash::Hash;
use std::num::NonZeroUsize;
use std::time::{Duration, Instant};

const COUNTERS_MAX: NonZeroUsize = NonZeroUsize::new(20_000).expect("not zero");

/// Allows each key a number of uses in a time window, which starts with its first use.
pub(crate) struct Quota<K> {
    uses_max: u32,
    window: Duration,
    counters: Mutex<LruCache<K, WindowCount>>,
}

impl<K: Hash + Eq> Quota<K> {
    pub(crate) fn new(uses_max: u32, window: Duration) -> Quota<K> {
        Quota { uses_max, window, counters: Mutex::new(LruCache::sparse(COUNTERS_MAX)) }
    }

    /// # Errors
    /// The quota is used up. The error is the time until the window ends.
    pub(crate) fn take(&self, key: K, now: Instant) -> Result<(), Duration> {
        let mut counters = self.counters.lock();
        let uses = counters.get_or_insert_mut(key, WindowCount::default);
        if let Some(wait) = uses.wait(self.uses_max, now) {
            return Err(wait);
        }
        uses.add(self.window, now);
        Ok(())
    }

    /// Gives back a use that had no effect.
    pub(crate) fn undo(&self, key: &K) {
        if let Some(uses) = self.counters.lock().get_mut(key) {
            uses.undo();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn quota_counts_each_key_and_resets_after_its_window() {
        let (quota, start) = (Quota::new(2, Duration::from_secs(60)), Instant::now());
        let take = |key: u8, after_s| quota.take(key, start + Duration::from_secs(after_s));
        assert_eq!([take(1, 0), take(1, 10), take(1, 20)], [Ok(()), Ok(()), Err(Duration::from_secs(40))]);
        quota.undo(&1);
        assert_eq!(take(1, 20), Ok(()));
        assert_eq!([take(2, 20), take(1, 60)], [Ok(()), Ok(())]);
    }
}
