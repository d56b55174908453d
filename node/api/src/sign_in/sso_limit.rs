//! Limits failed single sign-ons on this node, because each one costs a request to the site's provider.
//! Invariant: the failures of one address never block another, and a sign-in in progress is not a failure.

use crate::too_many;
use lru::LruCache;
use node_base::http::problem::Problem;
use node_base::util::client_address::network_of;
use node_base::util::window_count::WindowCount;
use parking_lot::Mutex;
use proto::ids::SiteId;
use std::net::IpAddr;
use std::num::NonZeroUsize;
use std::sync::Arc;
use std::time::{Duration, Instant};

/// The maximum failures in a row of one address at one site per window.
const FAILURES_MAX: u32 = 10;
/// A window starts with the first failure.
const WINDOW: Duration = Duration::from_secs(60);
/// The maximum sign-ins of one address at one site that wait for the provider.
const IN_PROGRESS_MAX: usize = 256;
/// The maximum number of counters. A new one replaces the least recently used.
const COUNTERS_MAX: NonZeroUsize = NonZeroUsize::new(16_384).expect("not zero");

/// The failures in a row. Each sign-in in progress holds one reference.
type Counter = Arc<Mutex<WindowCount>>;
type Counters = LruCache<(SiteId, Option<IpAddr>), Counter>;

pub struct SsoLimit(Mutex<Counters>);

/// A sign-in in progress. It counts as a failure when it is dropped without [`SsoAttempt::pass`].
pub struct SsoAttempt {
    counter: Counter,
    started: Instant,
    has_passed: bool,
}

impl Default for SsoLimit {
    fn default() -> SsoLimit {
        SsoLimit(Mutex::new(LruCache::new(COUNTERS_MAX)))
    }
}

impl SsoLimit {
    /// # Errors
    /// The address has too many failures, or too many sign-ins in progress.
    pub fn admit(&self, site: SiteId, address: Option<IpAddr>, now: Instant) -> Result<SsoAttempt, Problem> {
        let counter = self.0.lock().get_or_insert((site, address.map(network_of)), Arc::default).clone();
        if let Some(wait) = counter.lock().wait(FAILURES_MAX, now) {
            return Err(too_many("too many failed sign-ins", wait));
        }
        // The cache holds a reference, too.
        if Arc::strong_count(&counter) > IN_PROGRESS_MAX + 1 {
            return Err(too_many("too many sign-ins are in progress", Duration::from_secs(1)));
        }
        Ok(SsoAttempt { counter, started: now, has_passed: false })
    }
}

impl SsoAttempt {
    pub fn pass(&mut self) {
        self.has_passed = true;
    }
}

impl Drop for SsoAttempt {
    fn drop(&mut self) {
        let mut failures = self.counter.lock();
        if self.has_passed {
            *failures = WindowCount::default();
        } else {
            failures.add(WINDOW, self.started);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_failures_count_and_only_for_their_address() {
        let (limit, now) = (SsoLimit::default(), Instant::now());
        let admit = |site, address: &str, at| limit.admit(SiteId(site), address.parse().ok(), at).ok();
        let mut at_once: Vec<SsoAttempt> = (0..1_000).filter_map(|_| admit(1, "192.0.2.1", now)).collect();
        assert_eq!(at_once.len(), IN_PROGRESS_MAX);
        at_once.iter_mut().for_each(SsoAttempt::pass);
        drop(at_once);
        for network in 0..20 {
            let failed = (0..50).filter(|host| admit(1, &format!("2001:db8:0:{network}::{host}"), now).is_some());
            assert_eq!(failed.count(), FAILURES_MAX as usize);
        }
        assert!(admit(1, "192.0.2.1", now).is_some() && admit(1, "192.0.2.2", now).is_some());
        assert!(admit(1, "2001:db8::1", now).is_none() && admit(2, "2001:db8::1", now).is_some());
        assert!(admit(1, "2001:db8::1", now + WINDOW).is_some());
    }
}
