//! Records the IDs of erased sessions. Nodes store them next to their backups, so that restoring a backup does not
//! bring back erased data.
//! Invariant: the list is bounded. Above the limit, the oldest IDs are removed; by then they are stored with the
//! backups.

use super::kinds::Kind;
use super::rows::ErasureRow;
use super::state::MetaState;
use proto::ids::SessionId;
use proto::log::command::{AccountChange, MetaCommand, SiteChange};
use proto::model::directory::DIRECTORY_SINCE;
use proto::model::restore_record::RestoreRecord;
use proto::model::sign_in::SignInOwner;
use proto::peer::MetaReply;

/// Maximum number of recorded erasures. Each email thread counts as one.
const ERASURES_MAX: usize = 100_000;
/// The maximum before the version with email threads.
const LEGACY_ERASURES_MAX: usize = 20_000;

impl MetaState {
    /// Whether an earlier erasure may be missing from the list: it may have been full, or the cluster was restored or recovered.
    pub fn erasures_may_be_incomplete(&self) -> bool {
        self.erasures.len() >= LEGACY_ERASURES_MAX || self.lineage.is_some()
    }

    fn erasures_max(&self) -> usize {
        let has_threads = self.cluster.as_ref().is_some_and(|cluster| cluster.version >= DIRECTORY_SINCE);
        if has_threads { ERASURES_MAX } else { LEGACY_ERASURES_MAX }
    }

    /// Adds the erasures that a restore repeats, so that platforms and mailboxes cannot deliver their messages again.
    pub fn import_erasures(&mut self, erased: impl Iterator<Item = (SessionId, u64)>) {
        for (session, at_ms) in erased {
            let row = self.erasures.entry(session).or_insert(ErasureRow { at_ms });
            row.at_ms = row.at_ms.max(at_ms);
        }
        let mut by_age: Vec<_> = self.erasures.iter().map(|(session, row)| (row.at_ms, *session)).collect();
        by_age.sort_unstable();
        for (_, session) in &by_age[..by_age.len().saturating_sub(self.erasures_max())] {
            self.erasures.remove(session);
        }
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
        while self.erasures.len() > self.erasures_max() {
            let oldest = self.erasures.iter().min_by_key(|(id, row)| (row.at_ms, **id)).map(|(id, _)| *id);
            let Some(oldest) = oldest else { break };
            self.erasures.remove(&oldest);
            self.changed(Kind::Erasure, &oldest.0.to_be_bytes());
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
