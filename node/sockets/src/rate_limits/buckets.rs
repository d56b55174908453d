//! Counts requests with the generic cell rate algorithm (GCRA): one timestamp for each key.
//! Invariant: a refused request is not counted, and the table never has more than `KEYS_MAX` keys.

use node_base::util::sparse_map::shrink_if_sparse;
use std::collections::HashMap;
use std::hash::Hash;
use std::time::{Duration, Instant};

const KEYS_MAX: usize = 200_000;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Rate {
    /// The time in which one unit is refilled.
    pub interval: Duration,
    pub burst: u32,
}

/// Why a request was not counted.
#[derive(Debug, PartialEq, Eq)]
pub enum Denied {
    /// The request is allowed after this delay.
    Wait(Duration),
    /// The key is new, and the table has no room for it.
    Full,
}

/// For each key, the time at which its bucket is full again.
pub struct Buckets<K>(HashMap<K, Instant>);

impl<K> Default for Buckets<K> {
    fn default() -> Self {
        Buckets(HashMap::new())
    }
}

impl<K: Hash + Eq> Buckets<K> {
    /// Takes `cost` units. A cost above the burst takes the whole burst, so that waiting always helps.
    pub fn take(&mut self, key: K, rate: Rate, cost: u32, now: Instant) -> Result<(), Denied> {
        if self.0.len() >= KEYS_MAX && !self.0.contains_key(&key) {
            return Err(Denied::Full);
        }
        let full_at = self.0.entry(key).or_insert(now);
        let next = now.max(*full_at) + rate.interval * cost.min(rate.burst);
        let wait = (next - now).saturating_sub(rate.interval * rate.burst);
        if !wait.is_zero() {
            return Err(Denied::Wait(wait));
        }
        *full_at = next;
        Ok(())
    }

    /// Removes the buckets that have refilled, because they are equivalent to new ones.
    pub fn evict_refilled(&mut self, now: Instant) {
        self.0.retain(|_, full_at| *full_at > now);
        shrink_if_sparse(&mut self.0);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SECOND: Duration = Duration::from_secs(1);
    const RATE: Rate = Rate { interval: SECOND, burst: 3 };

    #[test]
    fn burst_is_allowed_and_then_one_request_per_interval() {
        let (mut buckets, now) = (Buckets::default(), Instant::now());
        assert!((0..3).all(|_| buckets.take(1, RATE, 1, now).is_ok()));
        assert!((0..9).all(|_| buckets.take(1, RATE, 1, now) == Err(Denied::Wait(SECOND))), "refusals cost nothing");
        assert_eq!(buckets.take(1, RATE, 1, now + SECOND), Ok(()));
        assert_eq!(buckets.take(1, RATE, 99, now + SECOND), Err(Denied::Wait(3 * SECOND)));
        assert_eq!(buckets.take(1, RATE, 99, now + 4 * SECOND), Ok(()));
        assert_eq!(buckets.take(2, RATE, 1, now), Ok(()), "another key");
    }

    #[test]
    fn a_full_table_keeps_its_keys_and_has_room_after_they_refill() {
        let (mut buckets, now) = (Buckets::default(), Instant::now());
        assert!((0..KEYS_MAX).all(|key| buckets.take(key, RATE, 1, now).is_ok()));
        assert_eq!((buckets.take(KEYS_MAX, RATE, 1, now), buckets.take(0, RATE, 1, now)), (Err(Denied::Full), Ok(())));
        buckets.evict_refilled(now + SECOND);
        assert_eq!((buckets.0.len(), buckets.take(KEYS_MAX, RATE, 1, now)), (1, Ok(())));
    }
}
