//! Cleans up after merges from before format version 5, which copied a visitor's details without recording them. It
//! removes the copies that `inherited` cannot find by comparing values. It runs in the migration, for
//! visitors who were already erased, and again after each later erasure.
//! Invariant: only a value that a merge has copied is removed, and only if no other merged session has it. A session
//! that keeps values of unknown origin is reported in the audit log.

use crate::apply::Shard;
use crate::earlier::OldFeature;
use crate::limits::MERGED_MAX;
use crate::outcome::ApplyError;
use crate::session::Session;
use crate::state::rows::Rows;
use proto::ids::{SessionId, SiteId};
use proto::log::command::{CopiedDetails, DetailName, ErasedDetails, Mail};

/// The number of sessions that one command reads.
pub(crate) const SESSIONS_PER_SCAN: usize = 128;

impl Shard {
    /// Starts the scan if the shard is about to reach version 5.
    pub(super) fn begin_merge_scan(&mut self, rows: &dyn Rows, version: u16) -> Result<(), ApplyError> {
        if !self.work.has(OldFeature::InheritedDetails) && OldFeature::InheritedDetails.is_in(version) {
            self.scan_merges(rows, None)?;
        }
        Ok(())
    }

    /// Applies `Mail::ScanMerges`: starts a check for each of the next sessions that has copied details.
    pub(crate) fn scan_merges(&mut self, rows: &dyn Rows, after: Option<SessionId>) -> Result<(), ApplyError> {
        let ids = self.next_sessions(rows, after)?;
        for &id in &ids {
            let copied = self.with_session(rows, id, |session| session.unrecorded_copies(rows, id))?;
            if let Some(copied) = copied.transpose()?.filter(|copied| !copied.sources.is_empty()) {
                // A full list has dropped its oldest sessions, which may be erased.
                if copied.has_unknown && copied.sources.len() >= MERGED_MAX {
                    self.work.mail(Mail::ReviewMerge { site: copied.site, session: id });
                }
                self.continue_merge_check(id, copied);
            }
        }
        if let Some(&after) = ids.get(SESSIONS_PER_SCAN - 1) {
            self.work.mail(Mail::ScanMerges { after });
        }
        Ok(())
    }

    /// Checks what the comparison with the erased session `from` has left, because its values may have changed or expired
    /// since the merge.
    pub(crate) fn check_remaining_copies(
        &mut self,
        rows: &dyn Rows,
        id: SessionId,
        from: SessionId,
    ) -> Result<(), ApplyError> {
        let copied = self.with_session(rows, id, |session| session.unrecorded_copies(rows, id))?;
        let Some(mut copied) = copied.transpose()? else { return Ok(()) };
        // These facts differ from the erased session's, so the visitor has probably reported them here.
        let count = copied.hashes.len();
        copied.hashes.retain(|(name, _)| matches!(name, DetailName::Attribute(_)));
        copied.has_unknown |= copied.hashes.len() < count;
        if copied.sources.contains(&from) {
            copied.sources.retain(|source| *source != from);
            copied.erased = Some(from);
        } else if copied.sources.len() < MERGED_MAX {
            return Ok(());
        } else if copied.has_unknown {
            self.work.mail(Mail::ReviewMerge { site: copied.site, session: id });
        }
        self.continue_merge_check(id, copied);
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
            let is_merged = session.merged_into == Some(into);
            if !is_merged && (session.erased > 0 || session.is_forgotten()) {
                copied.erased = Some(id);
            } else {
                copied.hashes.retain(|(name, hash)| session.hash_of(name) != *hash);
            }
            is_merged && session.was_never_erased()
        };
        // A source that is missing or has lost its link may have been erased.
        let is_intact = self.with_session(rows, id, check)? == Some(true);
        if !is_intact && std::mem::take(&mut copied.has_unknown) {
            self.work.mail(Mail::ReviewMerge { site: copied.site, session: into });
        }
        self.continue_merge_check(into, copied);
        Ok(())
    }

    /// Sends the details to their next possible source. After the last one, the rest came from an erased session.
    fn continue_merge_check(&mut self, into: SessionId, mut copied: CopiedDetails) {
        if copied.hashes.is_empty() && !copied.has_unknown {
            return;
        }
        if let Some(session) = copied.sources.pop() {
            return self.work.mail(Mail::CheckMerge { session, into, copied: Box::new(copied) });
        }
        // Without an erased source, the rest came from a session that has changed, is missing or was merged again.
        let needs_review = if copied.erased.is_some() { copied.has_unknown } else { !copied.hashes.is_empty() };
        if needs_review {
            self.work.mail(Mail::ReviewMerge { site: copied.site, session: into });
        }
        if let Some(from) = copied.erased.filter(|_| !copied.hashes.is_empty()) {
            let erased = Box::new(ErasedDetails { is_complete: false, hashes: copied.hashes });
            self.work.mail(Mail::MergeErased { session: into, from, erased });
        }
    }

    /// Applies `Mail::ReviewMerge`.
    pub(crate) fn log_merge_review(&mut self, rows: &dyn Rows, site: SiteId, id: SessionId) -> Result<(), ApplyError> {
        self.log_review(rows, site, id.0, format!("review customer {id}, who may have details of an erased visitor"))
    }

    /// Fills the slice from several pages, because the end of a page depends on the deleted sessions in the cache.
    pub(crate) fn next_sessions(
        &self,
        rows: &dyn Rows,
        mut after: Option<SessionId>,
    ) -> Result<Vec<SessionId>, ApplyError> {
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
