//! Counts the changes of settings, so that a client can write only if nothing has changed since it read.
//! Invariant: from version 4 on, every change raises the revision, whichever API made it.

use super::earlier::OldFeature;
use super::kinds::Kind;
use super::state::{MetaState, refused};
use proto::ids::SiteId;
use proto::log::command::ConfigChange;
use proto::peer::MetaReply;

/// No site has this number. The revision of the cluster's own settings is stored under it.
pub const CLUSTER_SETTINGS: SiteId = SiteId(0);
pub const STALE_REVISION: &str = "the configuration has changed: get it again, then retry";
/// Number of recent requests that are remembered, so that a retry after a leader change is not refused as stale.
const REQUESTS_MAX: usize = 16;

impl MetaState {
    pub fn config_revision(&self, site: SiteId) -> u64 {
        self.revisions.get(&site).map_or(0, |row| row.revision)
    }

    /// Runs a change, and raises the revision if it succeeds.
    pub(super) fn with_new_revision(
        &mut self,
        site: SiteId,
        change: impl FnOnce(&mut MetaState) -> MetaReply,
    ) -> MetaReply {
        let reply = change(self);
        if reply == MetaReply::Done && OldFeature::Revisions.is_in(self.version()) {
            let row = self.revisions.entry(site).or_default();
            row.revision = row.revision.saturating_add(1);
            self.changed(Kind::Revision, &site.0.to_be_bytes());
        }
        reply
    }

    pub(super) fn put_config(&mut self, now_ms: u64, expected: u64, request: u128, change: ConfigChange) -> MetaReply {
        let site = if let ConfigChange::Site(site, _) = change { site } else { CLUSTER_SETTINGS };
        if self.revisions.get(&site).is_some_and(|row| row.requests.contains(&request)) {
            return MetaReply::Done;
        }
        if self.config_revision(site) != expected {
            return refused(STALE_REVISION);
        }
        // Do a dry run on a copy of the relevant state, so that a refusal changes nothing.
        let sites = self.sites.get(&site).map(|row| (site, row.clone())).into_iter().collect();
        let mut copy = MetaState { sites, settings: self.settings.clone(), ..MetaState::default() };
        if let refusal @ MetaReply::Refused { .. } = copy.change_config(now_ms, change.clone()) {
            return refusal;
        }
        let reply = self.with_new_revision(site, |state| state.change_config(now_ms, change));
        if let (MetaReply::Done, Some(row)) = (&reply, self.revisions.get_mut(&site)) {
            row.requests.drain(..row.requests.len().saturating_sub(REQUESTS_MAX - 1));
            row.requests.push(request);
        }
        reply
    }

    fn change_config(&mut self, now_ms: u64, change: ConfigChange) -> MetaReply {
        let is_refusal = |reply: &MetaReply| *reply != MetaReply::Done;
        let refusal = match change {
            ConfigChange::Cluster(all) => {
                all.into_iter().map(|(name, value)| self.set_setting(name, value)).find(is_refusal)
            }
            ConfigChange::Site(site, all) => {
                all.into_iter().map(|change| self.configure_site(now_ms, site, change)).find(is_refusal)
            }
        };
        refusal.unwrap_or(MetaReply::Done)
    }
}

#[cfg(test)]
mod tests {
    use super::super::state::tests::cluster;
    use super::*;

    #[test]
    fn retried_put_succeeds_without_undoing_a_later_one() {
        let mut state = cluster();
        state.cluster.as_mut().unwrap().version = 4;
        let mut put = |expected, request: u128| {
            let change = ConfigChange::Cluster(vec![("name".into(), Some(request.to_string()))]);
            state.put_config(1, expected, request, change) == MetaReply::Done
        };
        assert_eq!([put(0, 1), put(1, 2), put(0, 1), put(1, 3)], [true, true, true, false]);
        assert_eq!((state.setting("name"), state.config_revision(CLUSTER_SETTINGS)), (Some("2"), 2));
    }
}
