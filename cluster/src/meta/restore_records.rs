//! Records the backup locations, erased sites, and visitors who were signed out or blocked. Nodes write these records
//! next to the backups, so that a restore can repeat them.
//! Invariant: locations and visitors are bounded. Above the limit, the oldest ones are removed.

use super::kinds::Kind;
use super::rows::{BackupLocationsRow, ErasureRow, VisitorAccessRow};
use super::state::{MetaState, refused};
use proto::ids::{NodeId, SessionId, SiteId};
use proto::log::command::{MetaCommand, SiteChange};
use proto::model::email::EmailRules;
use proto::model::restore_record::RestoreRecord;
use proto::peer::MetaReply;

/// Maximum number of remembered backup locations.
pub const BACKUP_LOCATIONS_MAX: usize = 16;
/// Maximum number of visitors whose sign-out or block is recorded.
const VISITORS_MAX: usize = 20_000;

impl MetaState {
    /// The backup locations, each with the node that last made a backup there. The newest is last.
    pub fn backup_locations(&self) -> &[(String, NodeId)] {
        self.backup_locations.as_ref().map_or(&[][..], |row| row.locations.as_slice())
    }

    /// Sign-outs and blocks up to this time, in milliseconds since 1970, may have been removed to make room.
    pub fn visitors_dropped_until_ms(&self) -> u64 {
        match self.visitor_access.len() >= VISITORS_MAX {
            true => self.visitor_access.values().map(|row| row.at_ms).min().unwrap_or(0),
            false => 0,
        }
    }

    /// The commands that remove an erased site's integrations and their secrets.
    pub fn integration_removals(&self, site: SiteId) -> Vec<MetaCommand> {
        let webhooks = self.webhooks.iter().filter(|(_, row)| row.site == site);
        let connectors = self.connectors.keys().filter(|key| key.site == site);
        let api_keys = self.api_keys.values().filter(|row| row.site == site);
        let identity_keys = self.identity_keys.get(&site).into_iter().flat_map(|row| &row.keys);
        let change = |change: SiteChange| MetaCommand::ConfigureSite { site, change };
        webhooks
            .map(|(webhook, _)| MetaCommand::RemoveWebhook { webhook: *webhook })
            .chain(connectors.map(|key| MetaCommand::RemoveConnector { key: key.clone() }))
            .chain(api_keys.map(|row| MetaCommand::RevokeApiKey { site, name: row.name.clone() }))
            .chain(identity_keys.map(|(name, _)| change(SiteChange::IdentityKey { name: name.clone(), secret: None })))
            .chain([change(SiteChange::Email { rules: EmailRules::default() })])
            .collect()
    }

    pub(super) fn record_for_restore(&mut self, now_ms: u64, record: RestoreRecord) -> MetaReply {
        match record {
            RestoreRecord::Location { location, node } => self.put_location(location, Some(node)),
            RestoreRecord::ForgetLocation { location } => self.put_location(location, None),
            RestoreRecord::SiteErased { site } if !self.sites.contains_key(&site) => return refused("no such site"),
            RestoreRecord::SiteErased { site } => {
                self.erased_sites.insert(site, ErasureRow { at_ms: now_ms });
                self.changed(Kind::ErasedSite, &site.0.to_be_bytes());
                self.forget_removed_agents(site);
            }
            RestoreRecord::SignedOut { session } => {
                self.change_visitor_access(now_ms, session, |row| row.signed_out_ms = now_ms);
            }
            RestoreRecord::Blocked { session, until_ms } => {
                self.change_visitor_access(now_ms, session, |row| row.blocked_until_ms = until_ms);
            }
        }
        MetaReply::Done
    }

    fn put_location(&mut self, location: String, node: Option<NodeId>) {
        let mut locations = self.backup_locations().to_vec();
        locations.retain(|(known, _)| *known != location);
        locations.extend(node.map(|node| (location, node)));
        let surplus = locations.len().saturating_sub(BACKUP_LOCATIONS_MAX);
        locations.drain(..surplus);
        self.backup_locations = Some(BackupLocationsRow { locations });
        self.changed(Kind::BackupLocations, &[]);
    }

    fn change_visitor_access(&mut self, now_ms: u64, session: SessionId, change: impl FnOnce(&mut VisitorAccessRow)) {
        let row = self.visitor_access.entry(session).or_default();
        row.at_ms = now_ms;
        change(row);
        self.changed(Kind::VisitorAccess, &session.0.to_be_bytes());
        if self.visitor_access.len() > VISITORS_MAX
            && let Some(oldest) = self.visitor_access.iter().min_by_key(|(_, row)| row.at_ms).map(|(id, _)| *id)
        {
            self.visitor_access.remove(&oldest);
            self.changed(Kind::VisitorAccess, &oldest.0.to_be_bytes());
        }
    }
}

#[cfg(test)]
mod tests {
    use super::super::NewClusterParams;
    use super::super::state::tests::cluster;
    use super::*;

    fn record(state: &mut MetaState, now_ms: u64, record: RestoreRecord) {
        assert_eq!(state.apply(now_ms, MetaCommand::RecordForRestore { record }), MetaReply::Done);
    }

    #[test]
    fn restore_records_are_bounded_and_stored() {
        let mut state = cluster();
        for n in 0..=BACKUP_LOCATIONS_MAX {
            record(&mut state, 1, RestoreRecord::Location { location: format!("/b{n}"), node: NodeId(1) });
        }
        record(&mut state, 1, RestoreRecord::ForgetLocation { location: "/b1".into() });
        assert_eq!(state.backup_locations().len(), BACKUP_LOCATIONS_MAX - 1);
        assert_eq!(state.backup_locations()[0].0, "/b2");
        record(&mut state, 1, RestoreRecord::SiteErased { site: SiteId(1) });
        assert_eq!(state.visitors_dropped_until_ms(), 0);
        for n in 0..=VISITORS_MAX as u64 {
            record(&mut state, 10 + n, RestoreRecord::SignedOut { session: SessionId(n.into()) });
        }
        assert_eq!((state.visitor_access.len(), state.visitors_dropped_until_ms()), (VISITORS_MAX, 11));
        let mut reloaded = MetaState::default();
        for (key, row) in state.rows() {
            reloaded.load(&key, &row.unwrap()).unwrap();
        }
        assert_eq!(reloaded.backup_locations(), state.backup_locations());
        assert_eq!((reloaded.erased_sites, reloaded.visitor_access), (state.erased_sites, state.visitor_access));
    }

    #[test]
    fn recovery_keeps_the_backup_locations_but_a_restore_does_not() {
        for restored in [false, true] {
            let mut state = cluster();
            record(&mut state, 1, RestoreRecord::Location { location: "/b".into(), node: NodeId(1) });
            let params = NewClusterParams { restored, ..super::super::restore::tests::params(8) };
            let (node, _) = state.reset_for_restore(&params).unwrap();
            let kept = if restored { Vec::new() } else { vec![("/b".to_owned(), node)] };
            assert_eq!(state.backup_locations(), kept);
        }
    }
}
