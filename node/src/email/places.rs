//! Limits how many inbound emails a node holds in memory, and gives each site a share.
//! Invariant: a site gets another place only while it holds fewer than are free, so one site never holds more than half.

use parking_lot::Mutex;
use proto::ids::SiteId;

/// Emails that a node receives at the same time.
const PLACES_MAX: usize = 8;

/// The site of each email that is being received.
pub struct Places(Mutex<Vec<SiteId>>);

/// Frees its place when it is dropped.
pub struct Place<'a>(&'a Places, SiteId);

impl Places {
    pub const fn new() -> Places {
        Places(Mutex::new(Vec::new()))
    }

    /// Returns `None` if the site has used up its share.
    pub fn take(&self, site: SiteId) -> Option<Place<'_>> {
        let mut taken = self.0.lock();
        let own = taken.iter().filter(|other| **other == site).count();
        (own < PLACES_MAX - taken.len()).then(|| {
            taken.push(site);
            Place(self, site)
        })
    }
}

impl Drop for Place<'_> {
    fn drop(&mut self) {
        let mut taken = self.0.0.lock();
        if let Some(at) = taken.iter().position(|site| *site == self.1) {
            taken.swap_remove(at);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn slow_emails_of_one_site_leave_places_for_others() {
        let places = Places::new();
        let all_of = |site| std::iter::from_fn(|| places.take(SiteId(site))).collect::<Vec<_>>();
        let held = [1, 2, 3, 4, 5].map(all_of);
        assert_eq!(held.each_ref().map(Vec::len), [4, 2, 1, 1, 0]);
        drop(held);
        assert_eq!(all_of(5).len(), 4);
    }
}
