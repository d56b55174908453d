//! Limits how many refused requests a node writes into the audit log.
//! Invariant: however many requests are refused, the log grows by a limited number of entries per hour, so unauthorized
//! callers cannot push out older entries.

use parking_lot::Mutex;
use proto::ids::SiteId;
use std::collections::HashMap;
use std::time::{Duration, Instant};

/// The maximum number of refusals that may be logged in a burst.
const BURST: u32 = 60;
/// One more refusal may be logged after each interval. At this rate, one node needs more than a year to fill an audit
/// log.
const REFILL_INTERVAL: Duration = Duration::from_secs(60);

/// Has separate token buckets for operators, for each site's agents and keys, and for anonymous callers, so that none
/// can use up the tokens of the others.
pub struct Refusals {
    started: Instant,
    /// One bucket for each audit chain. The key `None` is for anonymous callers.
    buckets: Mutex<HashMap<Option<SiteId>, Bucket>>,
}

struct Bucket {
    tokens: u32,
    since: Instant,
}

impl Bucket {
    fn take(&mut self, now: Instant) -> bool {
        let refills = now.saturating_duration_since(self.since).as_secs() / REFILL_INTERVAL.as_secs();
        if refills > 0 {
            self.tokens = BURST.min(self.tokens.saturating_add(u32::try_from(refills).unwrap_or(BURST)));
            self.since += REFILL_INTERVAL * u32::try_from(refills).unwrap_or(0);
        }
        let has_token = self.tokens > 0;
        self.tokens -= u32::from(has_token);
        has_token
    }
}

impl Refusals {
    pub fn new(now: Instant) -> Refusals {
        Refusals { started: now, buckets: Mutex::default() }
    }

    /// Whether one more refusal may be logged in the chain. `is_known` is true if the caller had a credential.
    pub fn admit(&self, chain: SiteId, is_known: bool, now: Instant) -> bool {
        let full = Bucket { tokens: BURST, since: self.started };
        self.buckets.lock().entry(is_known.then_some(chain)).or_insert(full).take(now)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proto::model::audit::OPERATORS;

    #[test]
    fn day_of_refusals_logs_a_bounded_number_of_entries_per_bucket() {
        let start = Instant::now();
        let refusals = Refusals::new(start);
        let mut logged = 0;
        for second in 0..86_400 {
            for _ in 0..10 {
                logged += u32::from(refusals.admit(SiteId(3), true, start + Duration::from_secs(second)));
            }
        }
        assert_eq!(logged, BURST + 1_439);
        let later = start + Duration::from_secs(86_400);
        while refusals.admit(SiteId(3), true, later) {}
        assert!(refusals.admit(SiteId(4), true, later), "a site used only its own bucket");
        while refusals.admit(OPERATORS, false, later) {}
        assert!(refusals.admit(OPERATORS, true, later), "anonymous callers used only their own bucket");
        // After a long quiet time, no more than one burst is allowed.
        let quiet = later + Duration::from_secs(1_000_000);
        assert_eq!((0..1_000).filter(|_| refusals.admit(OPERATORS, true, quiet)).count(), BURST as usize);
    }
}
