//! Limits how many emails a node sends for each site in an hour.

use cluster::shard::now_ms;
use parking_lot::Mutex;
use proto::ids::SiteId;
use std::collections::BTreeMap;

const HOUR_MS: u64 = 3_600_000;

pub struct HourlyLimit {
    per_hour: u32,
    /// For each site the current hour, and how many emails were sent in it.
    sent: Mutex<BTreeMap<SiteId, (u64, u32)>>,
}

impl HourlyLimit {
    pub fn new(per_hour: u32) -> HourlyLimit {
        HourlyLimit { per_hour, sent: Mutex::default() }
    }

    /// Counts one more email for the site in this hour. Returns false if the limit is reached.
    pub fn has_room(&self, site: SiteId) -> bool {
        let hour = now_ms() / HOUR_MS;
        let mut sent = self.sent.lock();
        sent.retain(|_, (counted_hour, _)| *counted_hour == hour);
        let (_, count) = sent.entry(site).or_insert((hour, 0));
        let has_room = *count < self.per_hour;
        *count += u32::from(has_room);
        has_room
    }
}
