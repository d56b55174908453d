//! Counts the changes that background tasks wait for, so that they need not poll each site.
//! Invariant: the counts start at 0 in each replica's memory. They can be compared only within one leader's epoch.

use crate::apply::Shard;
use proto::ids::SiteId;
use std::collections::BTreeMap;

#[derive(Default)]
pub(crate) struct ChangeCounts {
    settings: u64,
    /// The value of `settings` at each site's last change.
    sites: BTreeMap<SiteId, u64>,
    webhook_requests: u64,
}

impl ChangeCounts {
    pub(crate) fn add_settings(&mut self, site: SiteId) {
        self.settings += 1;
        self.sites.insert(site, self.settings);
    }

    pub(crate) fn add_webhook_request(&mut self) {
        self.webhook_requests += 1;
    }
}

impl Shard {
    /// Counts the changes to sites' resources, rules and opening state. Also returns the sites that changed after the
    /// count `after`.
    pub fn changed_sites(&self, after: u64) -> (u64, Vec<SiteId>) {
        let ChangeCounts { settings, sites, .. } = &self.read_cache.changes;
        (*settings, sites.iter().filter(|(_, count)| **count > after).map(|(site, _)| *site).collect())
    }

    /// Counts the requests to deliver a webhook's dead letters again.
    pub fn webhook_requests(&self) -> u64 {
        self.read_cache.changes.webhook_requests
    }
}
