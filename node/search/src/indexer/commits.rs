//! Decides when an index commits its changes and purges its deleted documents.
//! Even a small commit builds a segment, writes its files and reopens all segments, which costs far more than indexing
//! its few messages. So a busy node defers a commit until a search needs it.
//! Invariant: a deferred commit happens in the indexer's first pass after a search requests it.

use super::OpenIndex;
use crate::index::IndexError;
use crate::throttle::Load;
use std::time::{Duration, Instant};

/// The interval between the commits of an index that nobody searches, on a busy node.
const DEFERRED_COMMIT_INTERVAL: Duration = Duration::from_secs(20);

impl OpenIndex {
    /// Commits the changes or defers them, once the commit interval has passed.
    pub(super) fn commit_if_due(
        &mut self,
        now: Instant,
        purge_after: Duration,
        may_defer: bool,
    ) -> Result<(), IndexError> {
        let (pace, age) = (&self.worker.pace, now.duration_since(self.committed_at));
        let is_due = self.is_deferred || self.is_changed && age >= pace.commit_interval();
        // The purge delay starts only when a deletion is committed, so a commit is never deferred for longer than that
        // delay.
        let can_wait = pace.load() != Load::Quiet && age < DEFERRED_COMMIT_INTERVAL.min(purge_after);
        self.is_deferred = is_due && can_wait && may_defer && self.has_caught_up;
        if is_due && !self.is_deferred { self.commit(now) } else { Ok(()) }
    }

    pub(super) fn commit_changes(&mut self, now: Instant) -> Result<(), IndexError> {
        self.write()?;
        if self.is_changed { self.commit(now) } else { Ok(()) }
    }

    pub(super) fn commit(&mut self, now: Instant) -> Result<(), IndexError> {
        let progress = self.progress;
        self.with_writer(move |writer| writer.commit(progress))?;
        self.index.reload()?;
        (self.found, self.events, self.is_changed, self.committed_at) = (progress, 0, false, now);
        self.is_deferred = false;
        if self.has_deletions_since.is_none() && self.index.has_deletions() {
            self.has_deletions_since = Some(now);
        }
        Ok(())
    }

    pub(super) fn is_purge_due(&self, now: Instant, after: Duration) -> bool {
        self.has_deletions_since.is_some_and(|since| now.duration_since(since) >= after)
    }

    /// Removes recalled and erased texts from the files, too.
    pub(super) fn purge(&mut self, now: Instant, after: Duration) -> Result<(), IndexError> {
        if !self.is_purge_due(now, after) {
            return Ok(());
        }
        let segments = self.index.segments_to_purge()?;
        let failed = self.with_writer(move |writer| Ok(writer.purge(&segments).err()))?;
        if let Some(error) = failed {
            // One of the segments is being merged, which also removes the deleted documents.
            tracing::info!(%error, "postponed purging deleted documents from a search index");
        }
        self.index.reload()?;
        self.changed_at = now;
        self.has_deletions_since = (!self.index.segments_to_purge()?.is_empty()).then_some(now);
        Ok(())
    }
}
