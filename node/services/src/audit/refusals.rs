//! Limits how many refused requests a node writes into the audit log.
//! Invariant: however many requests are refused, the log grows by a limited number of entries per hour. So callers without rights cannot push
//! out older entries.

use parking_lot::Mutex;
use proto::ids::SiteId;
use proto::model::audit::OPERATORS;
use std::time::{Duration, Instant};

/// Refusals that may be logged at once.
const BURST: u32 = 60;
/// After each such time one more may be logged. At this rate, one node needs more than a year to fill a chain.
const REFILL_INTERVAL: Duration = Duration::from_secs(60);

/// Counts refusals of operators, of sites' agents and keys, and of callers without a credential separately, so that the last cannot use up
/// the places of the others.
pub struct Refusals {
    operators: Mutex<Bucket>,
    sites: Mutex<Bucket>,
    strangers: Mutex<Bucket>,
}

struct Bucket {
    places: u32,
    since: Instant,
}

impl Bucket {
    fn take(&mut self, now: Instant) -> bool {
        let back = now.saturating_duration_since(self.since).as_secs() / REFILL_INTERVAL.as_secs();
        if back > 0 {
            self.places = BURST.min(self.places.saturating_add(u32::try_from(back).unwrap_or(BURST)));
            self.since += REFILL_INTERVAL * u32::try_from(back).unwrap_or(0);
        }
        let is_free = self.places > 0;
        self.places -= u32::from(is_free);
        is_free
    }
}

impl Refusals {
    pub fn new(now: Instant) -> Refusals {
        let full = || Mutex::new(Bucket { places: BURST, since: now });
        Refusals { operators: full(), sites: full(), strangers: full() }
    }

    /// Whether one more refusal may be logged in the chain. `is_known`: the caller had a credential.
    pub fn admit(&self, chain: SiteId, is_known: bool, now: Instant) -> bool {
        let bucket = match is_known {
            false => &self.strangers,
            true if chain == OPERATORS => &self.operators,
            true => &self.sites,
        };
        bucket.lock().take(now)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn who_is_refused_for_a_day_leaves_a_bounded_number_of_entries_and_leaves_others_theirs() {
        let start = Instant::now();
        let refusals = Refusals::new(start);
        let mut told = 0;
        for second in 0..86_400 {
            for _ in 0..10 {
                told += u32::from(refusals.admit(SiteId(3), true, start + Duration::from_secs(second)));
            }
        }
        assert_eq!(told, BURST + 1_439);
        let later = start + Duration::from_secs(86_400);
        while refusals.admit(OPERATORS, false, later) {}
        assert!(refusals.admit(OPERATORS, true, later), "strangers used up their own places only");
        // After a long quiet time, no more than one burst is allowed.
        let quiet = later + Duration::from_secs(1_000_000);
        assert_eq!((0..1_000).filter(|_| refusals.admit(OPERATORS, true, quiet)).count(), BURST as usize);
    }
}
