//! Records the backup locations, erased sites, pruned audit chains, sign-outs, blocks, recalls, edits and merges.
//! Nodes write these records next to the backups, so that a restore can repeat them.
//! Invariant: locations, visitors and amendments are bounded. Above the limit, the oldest ones are removed.

use super::earlier::OldFeature;
use super::kinds::Kind;
use super::rows::{BackupLocationsRow, ErasureRow, VisitorAccessRow};
use super::state::{MetaState, refused};
use proto::ids::{NodeId, SessionId, SiteId};
use proto::log::command::{MetaCommand, SiteChange};
use proto::model::email::EmailRules;
use proto::model::restore_record::{Amendment, RestoreRecord};
use proto::peer::MetaReply;

/// Maximum number of remembered backup locations.
pub const BACKUP_LOCATIONS_MAX: usize = 16;
/// Maximum number of visitors whose sign-out or block is recorded.
const VISITORS_MAX: usize = 20_000;
/// Maximum number of recorded recalls, edits and merges.
const AMENDMENTS_MAX: usize = 20_000;

impl MetaState {
    /// Whether this state, which comes from a backup, is from a version that kept no such records.
    pub fn predates_restore_records(&self) -> bool {
        !OldFeature::RestoreRecords.is_in(self.version())
    }

    /// Whether a backup may exist that lacks a change to a visitor.
    pub fn needs_restore_records(&self) -> bool {
        OldFeature::RestoreRecords.is_in(self.version())
            && (!self.backup_locations().is_empty() || self.lineage.is_some())
    }

    /// The backup locations, each with the node that last made a backup there. The newest is last.
    pub fn backup_locations(&self) -> &[(String, NodeId)] {
        self.backup_locations.as_ref().map_or(&[][..], |row| row.locations.as_slice())
    }

    /// Sign-outs, blocks and amendments up to this time, in milliseconds since 1970, may have been removed to make room.
    pub fn visitors_dropped_until_ms(&self) -> u64 {
        let (visitors, amendments) = (&self.visitor_access, &self.amendments);
        let visitors = (visitors.len() >= VISITORS_MAX).then(|| visitors.values().map(|row| row.at_ms).min());
        let amendments = (amendments.len() >= AMENDMENTS_MAX).then(|| amendments.values().map(|row| row.at_ms).min());
        visitors.max(amendments).flatten().unwrap_or(0)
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
            .chain(self.wechat_files.get(&site).map(|_| change(SiteChange::WechatFiles { files: Vec::new() })))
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
            RestoreRecord::AuditPruned { site } => {
                self.pruned_audits.insert(site, ErasureRow { at_ms: now_ms });
                self.changed(Kind::PrunedAudit, &site.0.to_be_bytes());
            }
            RestoreRecord::SignedOut { session } => {
                self.change_visitor_access(now_ms, session, |row| row.signed_out_ms = now_ms);
            }
            RestoreRecord::Blocked { session, until_ms } => {
                self.change_visitor_access(now_ms, session, |row| row.blocked_until_ms = until_ms);
            }
            RestoreRecord::Amended { session, amendment } => self.put_amendment(now_ms, (session, amendment)),
            RestoreRecord::Erased { mut sessions, sealed_ms } => {
                // A later time would make a restore erase what the visitor wrote after the erasure.
                sessions.retain(|session| self.erasures.get(session).is_none_or(|row| row.at_ms < sealed_ms));
                return self.record_erasures(now_ms.max(sealed_ms), sessions);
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

    fn put_amendment(&mut self, now_ms: u64, id: (SessionId, Amendment)) {
        self.amendments.insert(id, ErasureRow { at_ms: now_ms });
        self.changed(Kind::Amendment, &amendment_id(id));
        if self.amendments.len() > AMENDMENTS_MAX
            && let Some(oldest) = self.amendments.iter().min_by_key(|(_, row)| row.at_ms).map(|(id, _)| *id)
        {
            self.amendments.remove(&oldest);
            self.changed(Kind::Amendment, &amendment_id(oldest));
        }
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

pub(super) fn amendment_id((session, amendment): (SessionId, Amendment)) -> Vec<u8> {
    let pair = |seq: u64, sent_ms: u64| (u128::from(seq) << 64) | u128::from(sent_ms);
    let (tag, target): (u8, u128) = match amendment {
        Amendment::Recalled { seq, sent_ms } => (0, pair(seq, sent_ms)),
        Amendment::Edited { seq, sent_ms } => (1, pair(seq, sent_ms)),
        Amendment::Merged { into } => (2, into.0),
        Amendment::Unmerged { from } => (3, from.0),
    };
    [&session.0.to_be_bytes()[..], &[tag], &target.to_be_bytes()].concat()
}

pub(super) fn amendment_key(id: &[u8]) -> Option<(SessionId, Amendment)> {
    let (session, rest) = id.split_first_chunk::<16>()?;
    let (tag, target) = rest.split_first()?;
    let target = u128::from_be_bytes(target.try_into().ok()?);
    let (seq, sent_ms) = ((target >> 64) as u64, target as u64);
    let amendment = match tag {
        0 => Amendment::Recalled { seq, sent_ms },
        1 => Amendment::Edited { seq, sent_ms },
        2 => Amendment::Merged { into: SessionId(target) },
        3 => Amendment::Unmerged { from: SessionId(target) },
        _ => return None,
    };
    Some((SessionId(u128::from_be_bytes(*session)), amendment))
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
        record(&mut state, 2, RestoreRecord::AuditPruned { site: SiteId(0) });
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
        assert_eq!(reloaded.pruned_audits.get(&SiteId(0)), Some(&ErasureRow { at_ms: 2 }));
        assert_eq!((reloaded.erased_sites, reloaded.visitor_access), (state.erased_sites, state.visitor_access));
    }

    #[test]
    fn amendments_are_stored_and_never_displace_a_sign_out() {
        let (mut state, session) = (cluster(), SessionId(1));
        record(&mut state, 1, RestoreRecord::SignedOut { session });
        for seq in 0..=AMENDMENTS_MAX as u64 {
            let amendment = match seq % 3 {
                0 => Amendment::Recalled { seq, sent_ms: u64::MAX },
                1 => Amendment::Edited { seq, sent_ms: 5 },
                _ => Amendment::Merged { into: SessionId(u128::MAX - u128::from(seq)) },
            };
            record(&mut state, 10 + seq, RestoreRecord::Amended { session, amendment });
        }
        assert_eq!((state.amendments.len(), state.visitors_dropped_until_ms()), (AMENDMENTS_MAX, 11));
        let mut reloaded = MetaState::default();
        for (key, row) in state.rows() {
            reloaded.load(&key, &row.unwrap()).unwrap();
        }
        assert_eq!((reloaded.amendments, reloaded.visitor_access.len()), (state.amendments, 1));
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
