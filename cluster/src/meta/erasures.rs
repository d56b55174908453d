//! Records the IDs of erased sessions. Nodes store them next to their backups, so that restoring a backup does not
//! bring back erased data.
//! Invariant: the list is bounded. Above the limit, the oldest IDs are removed; by then they are stored with the
//! backups.

use super::earlier::OldFeature;
use super::kinds::Kind;
use super::rows::ErasureRow;
use super::state::MetaState;
use proto::ids::SessionId;
use proto::log::command::{AccountChange, MetaCommand, SiteChange};
use proto::model::restore_record::RestoreRecord;
use proto::model::sign_in::SignInOwner;
use proto::peer::MetaReply;

/// Maximum number of recorded erasures. An email thread with several participants takes about two for each email.
const ERASURES_MAX: usize = 100_000;
/// The maximum before the version with email threads.
const LEGACY_ERASURES_MAX: usize = 20_000;
/// No session has this ID. Its entry has the time of the newest erasure that was removed from the list.
const DROPPED: SessionId = SessionId(u128::MAX);

impl MetaState {
    /// Whether an earlier erasure may be missing from the list: it may have been full, or the cluster was restored or recovered.
    pub fn erasures_may_be_incomplete(&self) -> bool {
        self.erasures.len() >= LEGACY_ERASURES_MAX || self.lineage.is_some()
    }

    /// The time of the newest erasure that was removed from the full list, in milliseconds since 1970, or 0.
    pub fn erasures_dropped_ms(&self) -> u64 {
        self.erasures.get(&DROPPED).map_or(0, |row| row.at_ms)
    }

    fn erasures_max(&self) -> usize {
        let has_threads = self.cluster.as_ref().is_some_and(|cluster| OldFeature::Directory.is_in(cluster.version));
        if has_threads { ERASURES_MAX } else { LEGACY_ERASURES_MAX }
    }

    /// Adds the erasures that a restore repeats, so that platforms and mailboxes cannot deliver their messages again.
    pub fn import_erasures(&mut self, erased: impl Iterator<Item = (SessionId, u64)>) {
        for (session, at_ms) in erased {
            let row = self.erasures.entry(session).or_insert(ErasureRow { at_ms });
            row.at_ms = row.at_ms.max(at_ms);
        }
        self.drop_oldest_erasures(true);
    }

    /// Returns the IDs of the changed entries.
    fn drop_oldest_erasures(&mut self, records_time: bool) -> Vec<SessionId> {
        let count = self.erasures.len() - usize::from(self.erasures.contains_key(&DROPPED));
        let Some(last) = count.checked_sub(self.erasures_max() + 1) else { return Vec::new() };
        let entries = self.erasures.iter().filter(|(id, _)| **id != DROPPED);
        let mut by_age: Vec<(u64, SessionId)> = entries.map(|(id, row)| (row.at_ms, *id)).collect();
        by_age.select_nth_unstable(last);
        let at_ms = by_age[last].0.max(self.erasures_dropped_ms());
        let mut ids: Vec<SessionId> = by_age[..=last].iter().map(|(_, id)| *id).collect();
        for id in &ids {
            self.erasures.remove(id);
        }
        if records_time {
            self.erasures.insert(DROPPED, ErasureRow { at_ms });
            ids.push(DROPPED);
        }
        ids
    }

    /// Whether the command removes an account, an integration or the settings of a closed site. Their old rows must
    /// then be removed from the disk.
    pub(super) fn is_erasure(&self, command: &MetaCommand) -> bool {
        match command {
            MetaCommand::ChangeAccount { change: AccountChange::Removed, .. }
            | MetaCommand::RemoveWebhook { .. }
            | MetaCommand::RemoveConnector { .. }
            | MetaCommand::RevokeApiKey { .. }
            | MetaCommand::RecordForRestore { record: RestoreRecord::SiteErased { .. } }
            | MetaCommand::ConfigureSite { change: SiteChange::Closed { closed: true }, .. } => true,
            MetaCommand::ConfigureSite { site, .. } | MetaCommand::PutSignIn { owner: SignInOwner::Site(site), .. } => {
                self.is_closed(*site)
            }
            _ => false,
        }
    }

    pub(super) fn record_erasures(&mut self, now_ms: u64, sessions: Vec<SessionId>) -> MetaReply {
        for session in sessions {
            self.erasures.insert(session, ErasureRow { at_ms: now_ms });
            self.changed(Kind::Erasure, &session.0.to_be_bytes());
        }
        let records_time = self.erasures_max() == ERASURES_MAX;
        for id in self.drop_oldest_erasures(records_time) {
            self.changed(Kind::Erasure, &id.0.to_be_bytes());
        }
        MetaReply::Done
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn oldest_erasures_are_dropped_and_the_rest_is_stored() {
        let mut state = MetaState::default();
        let note = |from: usize, count: usize| MetaCommand::RecordErasures {
            sessions: (from..from + count).map(|id| SessionId(id as u128)).collect(),
        };
        state.apply(1, note(0, 2));
        state.apply(2, note(2, LEGACY_ERASURES_MAX - 1));
        assert_eq!(state.erasures.len(), LEGACY_ERASURES_MAX);
        assert!(!state.erasures.contains_key(&SessionId(0)) && state.erasures.contains_key(&SessionId(1)));
        let mut reloaded = MetaState::default();
        for (key, row) in state.rows() {
            reloaded.load(&key, &row.unwrap()).unwrap();
        }
        assert_eq!(reloaded.erasures, state.erasures);
    }

    #[test]
    fn full_list_keeps_the_time_of_its_newest_dropped_erasure() {
        let mut state = super::super::restore::tests::founded();
        state.cluster.as_mut().unwrap().version = OldFeature::Directory.since();
        let entry = |at_ms: u64| (SessionId(at_ms.into()), at_ms);
        state.import_erasures((1..=ERASURES_MAX as u64).map(entry));
        assert_eq!(state.erasures_dropped_ms(), 0);
        state.import_erasures([200_000, 200_001].into_iter().map(entry));
        assert_eq!(state.erasures_dropped_ms(), 2);
        state.record_erasures(300_000, vec![SessionId(300_000)]);
        assert_eq!((state.erasures_dropped_ms(), state.erasures.len()), (3, ERASURES_MAX + 1));
        assert_eq!(state.erasures.keys().next(), Some(&SessionId(4)));
    }

    #[test]
    fn repeated_record_of_an_erasure_keeps_the_original_timestamp() {
        let (mut state, session) = (MetaState::default(), SessionId(1));
        // The last seal comes from a clock that is ahead.
        for (now_ms, sealed_ms, at_ms) in
            [(11, 10, 11), (20, 10, 11), (31, 30, 31), (40, 10, 31), (45, 50, 50), (60, 50, 50)]
        {
            state.record_for_restore(now_ms, RestoreRecord::Erased { sessions: vec![session], sealed_ms });
            assert_eq!(state.erasures[&session].at_ms, at_ms);
        }
    }

    #[test]
    fn closing_a_site_empties_its_stored_responses_from_version_5() {
        use proto::ids::SiteId;
        use proto::log::command::{IdempotencyState, IdempotentResponse};
        for (version, site, left) in [(4, 1, "text"), (5, 1, ""), (5, 2, "text")] {
            let mut state = super::super::restore::tests::founded();
            state.cluster.as_mut().unwrap().version = version;
            let mut key = [0; 32];
            key[3] = site;
            let response = |body: &str| IdempotentResponse { status: 200, body: Some(body.to_owned()) };
            let begin = MetaCommand::BeginIdempotent { key, request: [1; 32], holder: 1 };
            state.apply(1, begin.clone());
            state.apply(1, MetaCommand::EndIdempotent { key, holder: 1, answer: Some(response("text")) });
            let close = MetaCommand::ConfigureSite { site: SiteId(1), change: SiteChange::Closed { closed: true } };
            assert!(state.is_erasure(&close) && !state.is_erasure(&begin));
            state.apply(2, close);
            assert_eq!(state.apply(3, begin), MetaReply::Idempotency(IdempotencyState::Completed(response(left))));
        }
    }
}
