//! Removes the details that merges copied from visitors who were erased before version 5. Runs once, at finalization.
//! Invariant: the erased values are unknown, so only a value that a merge has copied is removed, and only if no other
//! merged session has it.

use crate::apply::Shard;
use crate::outcome::ApplyError;
use crate::session::Session;
use crate::session::inherited::INHERITED_SINCE;
use crate::state::rows::Rows;
use proto::ids::SessionId;
use proto::log::command::{CopiedDetails, ErasedDetails, Mail};

/// The number of sessions that one command reads.
pub(crate) const SESSIONS_PER_SCAN: usize = 128;

impl Shard {
    /// Starts the scan if the shard is about to reach version 5.
    pub(crate) fn begin_merge_scan(&mut self, rows: &dyn Rows, version: u16) -> Result<(), ApplyError> {
        if self.work.version < INHERITED_SINCE && version >= INHERITED_SINCE {
            self.scan_merges(rows, None)?;
        }
        Ok(())
    }

    /// Applies `Mail::ScanMerges`: starts a check for each of the next sessions that has copied details.
    pub(crate) fn scan_merges(&mut self, rows: &dyn Rows, after: Option<SessionId>) -> Result<(), ApplyError> {
        let ids = self.next_sessions(rows, after)?;
        for &id in &ids {
            let copied = self.with_session(rows, id, |session| session.unrecorded_copies(rows, id))?;
            if let Some(copied) = copied.transpose()? {
                self.continue_merge_check(id, copied);
            }
        }
        if let Some(&after) = ids.get(SESSIONS_PER_SCAN - 1) {
            self.work.mail(Mail::ScanMerges { after });
        }
        Ok(())
    }

    /// Applies `Mail::CheckMerge` in the session `id`, which was merged into `into`.
    pub(crate) fn check_earlier_merge(
        &mut self,
        rows: &dyn Rows,
        (id, into): (SessionId, SessionId),
        mut copied: CopiedDetails,
    ) -> Result<(), ApplyError> {
        let check = |session: &Session| {
            if session.merged_into != Some(into) && (session.erased > 0 || session.is_forgotten()) {
                copied.erased = Some(id);
            } else {
                copied.hashes.retain(|(name, hash)| session.hash_of(name) != *hash);
            }
        };
        self.with_session(rows, id, check)?;
        self.continue_merge_check(into, copied);
        Ok(())
    }

    /// Sends the details to their next possible source. After the last one, the rest came from an erased session.
    fn continue_merge_check(&mut self, into: SessionId, mut copied: CopiedDetails) {
        if copied.hashes.is_empty() {
            return;
        }
        if let Some(session) = copied.sources.pop() {
            self.work.mail(Mail::CheckMerge { session, into, copied: Box::new(copied) });
        } else if let Some(from) = copied.erased {
            let erased = Box::new(ErasedDetails { is_complete: false, hashes: copied.hashes });
            self.work.mail(Mail::MergeErased { session: into, from, erased });
        }
    }

    /// Fills the slice from several pages, because the end of a page depends on the deleted sessions in the cache.
    fn next_sessions(&self, rows: &dyn Rows, mut after: Option<SessionId>) -> Result<Vec<SessionId>, ApplyError> {
        let mut ids = Vec::new();
        loop {
            let page = self.find_sessions(rows, after, SESSIONS_PER_SCAN - ids.len(), |_| true)?;
            ids.extend(page.sessions.iter().map(|summary| summary.session));
            after = page.next;
            if after.is_none() || ids.len() == SESSIONS_PER_SCAN {
                return Ok(ids);
            }
        }
    }
}
