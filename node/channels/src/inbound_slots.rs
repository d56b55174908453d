//! Limits how many inbound emails a node holds in memory, and gives each site a share.
//! Invariant: a site gets another slot only while it holds fewer slots than remain free. So one site never holds more
//! than half of them.

use parking_lot::Mutex;
use proto::ids::SiteId;

/// The maximum number of emails that a node receives at the same time.
const SLOTS_MAX: usize = 8;

/// The maximum size of an email, in bytes. Gmail sends up to 25 MiB of files, and encoding adds more than a third.
pub const INBOUND_BYTES_MAX: usize = 36 << 20;

pub static INBOUND_SLOTS: InboundSlots = InboundSlots::new();

/// The site of each email that is being received.
pub struct InboundSlots(Mutex<Vec<SiteId>>);

/// Frees its slot on drop.
pub struct InboundSlot<'a>(&'a InboundSlots, SiteId);

impl InboundSlots {
    const fn new() -> InboundSlots {
        InboundSlots(Mutex::new(Vec::new()))
    }

    /// Returns `None` if the site has used up its share.
    pub fn take(&self, site: SiteId) -> Option<InboundSlot<'_>> {
        let mut taken = self.0.lock();
        let held_by_site = taken.iter().filter(|other| **other == site).count();
        (held_by_site < SLOTS_MAX - taken.len()).then(|| {
            taken.push(site);
            InboundSlot(self, site)
        })
    }
}

impl Drop for InboundSlot<'_> {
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
    fn slow_emails_of_one_site_leave_slots_for_others() {
        let slots = InboundSlots::new();
        let take_all = |site| std::iter::from_fn(|| slots.take(SiteId(site))).collect::<Vec<_>>();
        let held = [1, 2, 3, 4, 5].map(take_all);
        assert_eq!(held.each_ref().map(Vec::len), [4, 2, 1, 1, 0]);
        drop(held);
        assert_eq!(take_all(5).len(), 4);
    }
}
