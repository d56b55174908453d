//! Repeats the revocations, site erasures and audit pruning from after a backup in the cluster that is being restored.
//! Invariant: the operator learns what was repeated, what could not be, and how old the erasure list is.

use super::BackupError;
use super::erasures::{BackupPoint, ChangesSinceBackup};
use super::grants::{self, Grants};
use cluster::meta::{MetaState, NewClusterParams};
use cluster::offline::ShardBuilder;
use node_base::util::secrets;
use node_base::util::time::format_time;
use proto::ids::{AgentId, SessionId, SiteId};
use proto::log::command::Target;
use proto::model::audit::OPERATORS;
use proto::model::resources::{Item, ItemKind};
use proto::model::sign_in::SignInOwner;
use std::collections::{BTreeMap, BTreeSet};

/// The changes that are still to be repeated in the data shards, and the report so far.
#[derive(Default)]
pub struct Revocations {
    erased_sites: BTreeSet<SiteId>,
    sites: Vec<SiteId>,
    pruned_audits: BTreeSet<SiteId>,
    /// The time of each visitor's last erasure, in milliseconds since 1970.
    erased_visitors: BTreeMap<SessionId, u64>,
    signed_out: BTreeSet<SessionId>,
    /// The end of each block, in milliseconds since 1970.
    blocked: BTreeMap<SessionId, u64>,
    /// The agents whose sign-in may have been reset, with their names. An earlier holder of the account could request
    /// a password link to an address that they saved.
    reset_agents: BTreeMap<(SiteId, AgentId), String>,
    removed_addresses: Vec<String>,
    signed_out_count: u64,
    blocked_count: u64,
    pruned_count: u64,
    lines: Vec<String>,
}

impl Revocations {
    /// Repeats the changes that belong in the meta group.
    /// # Errors
    /// `Invalid`: the system provides no random bytes.
    pub fn apply_to_meta(
        state: &mut MetaState,
        since: &ChangesSinceBackup,
        backup: &BackupPoint,
        fresh: &NewClusterParams,
    ) -> Result<Revocations, BackupError> {
        let mut found = Revocations::find(state, since, backup, fresh.at_ms);
        if state.predates_restore_records() {
            found.lines.push(BEFORE_UPGRADE.to_owned());
        }
        for site in &found.erased_sites {
            remove_accounts(state, *site, fresh.at_ms);
            state.erase_queued_audit_values(*site);
            found.lines.extend(state.sites.get(site).map(|row| format!("Reapplied (site erased): {}", row.name)));
        }
        let later: Vec<&Grants> = since.snapshots.iter().map(|snapshot| &snapshot.access.grants).collect();
        for (site, agent) in grants::agents_with_changed_sign_in(state, &later) {
            if let (Some(site_row), Some(row)) = (state.sites.get(&site), state.agents.get(&agent)) {
                found.reset_agents.insert((site, agent), format!("{}/{}", site_row.name, row.name));
            }
        }
        if !later.is_empty() {
            let password = secrets::mint_password().map_err(|error| BackupError::Invalid(error.to_string()))?;
            let hash = secrets::hash_password(password.expose());
            let hash = hash.map_err(|error| BackupError::Invalid(error.to_string()))?;
            found.lines.extend(grants::revoke_missing(state, &later, !fresh.revokes_credentials, &hash, fresh.at_ms));
        }
        Ok(found)
    }

    fn find(state: &MetaState, since: &ChangesSinceBackup, backup: &BackupPoint, now_ms: u64) -> Revocations {
        let mut found = Revocations { lines: describe_list(since, backup, now_ms), ..Revocations::default() };
        found.sites.extend(state.sites.keys().copied());
        found.erased_visitors.extend(since.erased.iter().map(|(id, at_ms)| (*id, at_ms.unwrap_or(u64::MAX))));
        // The meta group is read last, so it can have changes that the shards lack.
        let during_backup = state.erased_sites.iter().filter(|(_, row)| row.at_ms >= backup.started_ms);
        found.erased_sites.extend(during_backup.map(|(id, _)| *id));
        found.pruned_audits.extend(state.pruned_audits.keys().copied());
        let mut visitors: BTreeMap<SessionId, (u64, u64)> =
            state.visitor_access.iter().map(|(id, row)| (*id, (row.signed_out_ms, row.blocked_until_ms))).collect();
        for access in since.snapshots.iter().map(|snapshot| &snapshot.access) {
            let pruned = access.pruned_audits.iter().copied();
            found
                .pruned_audits
                .extend(pruned.filter(|site| *site == OPERATORS || access.grants.has_site(state, *site)));
            for (site, at_ms) in &access.erased_sites {
                let known_ms = state.erased_sites.get(site).map_or(0, |row| row.at_ms);
                if *at_ms > known_ms && access.grants.has_site(state, *site) {
                    found.erased_sites.insert(*site);
                }
            }
            for (session, (signed_out_ms, blocked_until_ms)) in &access.visitors {
                let known = visitors.entry(*session).or_default();
                *known = (known.0.max(*signed_out_ms), known.1.max(*blocked_until_ms));
            }
        }
        for change in since.unrecorded.iter().filter(|change| change.amendment.is_none()) {
            let known = visitors.entry(change.session).or_default();
            match change.blocked_until_ms {
                Some(until_ms) => known.1 = known.1.max(until_ms),
                None => known.0 = known.0.max(change.at_ms),
            }
        }
        for (session, (signed_out_ms, blocked_until_ms)) in visitors {
            let known_ms = state.visitor_access.get(&session).map_or(0, |row| row.signed_out_ms);
            if signed_out_ms > known_ms || backup.may_lack_sign_out(signed_out_ms) {
                found.signed_out.insert(session);
            }
            if blocked_until_ms > now_ms {
                found.blocked.insert(session, blocked_until_ms);
            }
        }
        found
    }

    /// Repeats the changes that belong in one of the cluster's `shards`. Call it after the shard's last row.
    /// # Errors
    /// `Offline`.
    pub fn apply_to_shard(&mut self, builder: &mut ShardBuilder, shards: u32, now_ms: u64) -> Result<(), BackupError> {
        let shard = builder.id;
        let is_local = |target: Target| target.shard(shards) == shard;
        for site in &self.erased_sites {
            builder.erase_sessions_of(*site, now_ms)?;
            if is_local(Target::Desk(*site)) {
                builder.erase_audit_values(*site, now_ms)?;
                builder.clear_desk(*site, now_ms)?;
            }
        }
        for site in self.pruned_audits.iter().filter(|site| is_local(Target::Desk(**site))) {
            self.pruned_count += builder.prune_audit(*site, now_ms)?;
        }
        if let Some(&latest_ms) = self.erased_visitors.values().max() {
            for site in self.sites.iter().filter(|site| is_local(Target::Desk(**site))) {
                let is_erased = |item: &Item| is_erased_status(item, &self.erased_visitors, latest_ms);
                builder.remove_items_if((*site, ItemKind::ChannelState), is_erased, now_ms)?;
            }
        }
        for (&(site, agent), name) in self.reset_agents.iter().filter(|((site, _), _)| is_local(Target::Desk(*site))) {
            let is_removed = |item: &Item| item.name == agent.to_string() && is_self_saved(&item.text);
            if builder.remove_items_if((site, ItemKind::AgentEmail), is_removed, now_ms)? {
                self.removed_addresses.push(name.clone());
            }
        }
        for session in self.signed_out.iter().filter(|session| is_local(Target::Session(**session))) {
            self.signed_out_count += u64::from(builder.sign_out(*session, now_ms)?);
        }
        for (session, until_ms) in self.blocked.iter().filter(|(session, _)| is_local(Target::Session(**session))) {
            self.blocked_count += u64::from(builder.block(*session, *until_ms, now_ms)?);
        }
        Ok(())
    }

    /// The lines for the operator.
    pub fn report(mut self) -> Vec<String> {
        for (change, count) in [("signed out", self.signed_out_count), ("blocked", self.blocked_count)] {
            if count > 0 {
                self.lines.push(format!("Reapplied (visitors {change}): {count}"));
            }
        }
        if self.pruned_count > 0 {
            self.lines.push(format!("Reapplied (audit entries pruned): {}", self.pruned_count));
        }
        if !self.removed_addresses.is_empty() {
            let names = self.removed_addresses.join(", ");
            self.lines.push(format!("Removed the self-saved email address, because the sign-in has changed: {names}"));
        }
        self.lines.push(NOT_RECORDED.to_owned());
        self.lines
    }
}

const BEFORE_UPGRADE: &str = "WARNING: this backup is from before format version 5. Until that upgrade was finalized, nodes did not record erased sites, sign-outs, blocks, recalls, edits or merges: repeat those changes from your own records.";
const NOT_RECORDED: &str = "These changes are not recorded, so repeat any from after the backup: deleted or paused automation rules, unpublished articles, deleted knowledge base entries and canned replies, new blocklist entries, customers that an agent merged or separated, unsubscribed addresses, customers' and agents' changed email addresses, and single revoked agent logins.";

fn is_self_saved(address: &str) -> bool {
    serde_json::from_str::<serde_json::Value>(address).is_ok_and(|address| address["entered_by"].is_null())
}

/// Whether a channel's status item lists an erased visitor's message, or is an error that may quote their address.
/// `latest_ms` is the time of the latest erasure.
fn is_erased_status(item: &Item, erased: &BTreeMap<SessionId, u64>, latest_ms: u64) -> bool {
    let status: serde_json::Value = serde_json::from_str(&item.text).unwrap_or_default();
    let session = status["session"].as_str().and_then(|text| text.parse::<SessionId>().ok());
    let erased_ms =
        if item.name.ends_with("/error") { Some(&latest_ms) } else { session.and_then(|id| erased.get(&id)) };
    status["at_ms"].as_u64().zip(erased_ms).is_some_and(|(at_ms, erased_ms)| at_ms <= *erased_ms)
}

/// Removes an erased site's agents, integrations and sign-in settings.
fn remove_accounts(state: &mut MetaState, site: SiteId, now_ms: u64) {
    let agents: BTreeSet<AgentId> = state.agents_of(site).collect();
    state.reapply_suspensions(&agents, &BTreeSet::new());
    state.profiles.retain(|agent, _| !agents.contains(agent));
    state.forget_removed_agents(site);
    state.sign_ins.remove(&SignInOwner::Site(site));
    for command in state.integration_removals(site) {
        state.apply(now_ms, command);
    }
}

/// Says how far the lists can be relied on.
fn describe_list(since: &ChangesSinceBackup, backup: &BackupPoint, now_ms: u64) -> Vec<String> {
    if since.lists == 0 {
        return vec!["WARNING: this location has no erasure list of the cluster in erasures/. Everyone who was erased, removed or signed out after the backup is back. Restore again with that folder, or repeat those changes from your own records.".to_owned()];
    }
    let mut lines = vec![match since.updated_ms {
        0 => "WARNING: the age of the erasure list is unknown. Check it against your own records.".to_owned(),
        at_ms => {
            let age_s = i64::try_from(now_ms.saturating_sub(at_ms) / 1_000).unwrap_or(i64::MAX);
            format!(
                "The erasure list was last updated on {}, {:#} ago. Repeat later erasures, removals and revocations from your own records.",
                format_time(at_ms),
                jiff::SignedDuration::from_secs(age_s)
            )
        }
    }];
    if since.is_from_older_build {
        lines.push("WARNING: an older release wrote the erasure list. It lacks closed sites, sign-outs, revoked keys, changed passwords and encryption settings: repeat those changes from your own records.".to_owned());
    }
    let dropped_ms = since.snapshots.iter().map(|snapshot| snapshot.access.visitors_dropped_until_ms).max();
    if let Some(until_ms) = dropped_ms.filter(|until_ms| *until_ms >= backup.started_ms) {
        lines.push(format!(
            "WARNING: the erasure list was full. Sign-outs, blocks, recalls, edits and merges from before {} may be undone.",
            format_time(until_ms)
        ));
    }
    lines
}

#[cfg(test)]
mod tests {
    use super::super::erasures::Snapshot;
    use super::*;
    use cluster::meta::VisitorAccessRow;
    use node_base::unrecorded::VisitorChange;

    const BACKUP: BackupPoint =
        BackupPoint { name: proto::ids::ClusterId(7), started_ms: 100, lineage_ms: 0, index: 9 };

    #[test]
    fn channel_status_from_before_an_erasure_is_removed() {
        let erased = BTreeMap::from([(SessionId(1), 50), (SessionId(2), 90)]);
        let entry = |session, at_ms: u64| format!(r#"{{"session":"{}","at_ms":{at_ms}}}"#, SessionId(session));
        for (name, text, is_removed) in [
            ("mail/failed/1", entry(1, 50), true),
            ("mail/left-out/1", entry(1, 60), false),
            ("mail/left-out/3", entry(3, 10), false),
            ("mail/error", r#"{"at_ms":60}"#.to_owned(), true),
            ("mail/error", r#"{"at_ms":91}"#.to_owned(), false),
            ("mail/received", "10".to_owned(), false),
        ] {
            assert_eq!(is_erased_status(&Item { name: name.to_owned(), text }, &erased, 90), is_removed, "{name}");
        }
    }

    #[test]
    fn missing_old_or_full_list_is_reported() {
        let text = |since: &ChangesSinceBackup| describe_list(since, &BACKUP, 7_201_000).join("\n");
        assert!(text(&ChangesSinceBackup::default()).contains("has no erasure list"));
        let mut since = ChangesSinceBackup { lists: 1, updated_ms: 1_000, ..ChangesSinceBackup::default() };
        assert!(text(&since).contains(", 2h ago.") && !text(&since).contains("WARNING"), "{}", text(&since));
        since.snapshots.push(Snapshot::default());
        (since.snapshots[0].access.visitors_dropped_until_ms, since.is_from_older_build) = (100, true);
        assert!(text(&since).contains("was full") && text(&since).contains("an older release"), "{}", text(&since));
    }

    #[test]
    fn pruning_is_repeated_for_the_backups_own_chains() {
        let (mut state, mut snapshot) = (MetaState::default(), Snapshot::default());
        state.pruned_audits.insert(SiteId(1), cluster::meta::ErasureRow { at_ms: 110 });
        // The backup does not have the second site.
        snapshot.access.pruned_audits = [OPERATORS, SiteId(2)].into();
        let since = ChangesSinceBackup { snapshots: vec![snapshot], ..ChangesSinceBackup::default() };
        let found = Revocations::find(&state, &since, &BACKUP, 200);
        assert_eq!(found.pruned_audits, BTreeSet::from([OPERATORS, SiteId(1)]));
    }

    #[test]
    fn only_sign_outs_that_the_shards_may_lack_are_repeated() {
        let (mut state, mut snapshot) = (MetaState::default(), Snapshot::default());
        // The clock of the meta group's leader was behind for session 3. Session 2 was recorded just before the
        // backup began, and its token was revoked only afterwards.
        for (id, in_backup_ms, listed_ms) in [(1, 50, 50), (2, 399_000, 399_000), (3, 50, 60), (4, 0, 400_100)] {
            let row = VisitorAccessRow { at_ms: in_backup_ms, signed_out_ms: in_backup_ms, blocked_until_ms: 0 };
            state.visitor_access.insert(SessionId(id), row);
            snapshot.access.visitors.insert(SessionId(id), (listed_ms, listed_ms + 900));
        }
        let change = |id, blocked_until_ms| VisitorChange {
            at_ms: 400_050,
            session: SessionId(id),
            blocked_until_ms,
            amendment: None,
        };
        let unrecorded = vec![change(5, None), change(6, Some(500_000))];
        let since = ChangesSinceBackup { snapshots: vec![snapshot], unrecorded, ..ChangesSinceBackup::default() };
        let found = Revocations::find(&state, &since, &BackupPoint { started_ms: 400_000, ..BACKUP }, 400_200);
        assert_eq!(found.signed_out, BTreeSet::from([2, 3, 4, 5].map(SessionId)));
        assert_eq!(
            found.blocked,
            BTreeMap::from([(SessionId(4), 401_000), (SessionId(6), 500_000)]),
            "the other blocks have ended"
        );
    }
}
