//! Removes erased texts from an index that is too far behind to learn about them from the feed.
//! Invariant: an erased text leaves the files within five purge delays, even if no event is indexed in that time.

use super::OpenIndex;
use crate::changes::unreadable;
use crate::index::{Change, IndexError, Progress};
use cluster::shard::Shard;
use std::time::{Duration, Instant};

/// The number of sessions that are read while the state is locked.
const SESSIONS_PER_READ: usize = 64;
/// The time between two checks, as a multiple of the purge delay (`purge_after`).
const DELAYS_PER_CHECK: u32 = 2;

impl OpenIndex {
    pub(super) fn is_erasure_check_due(&self, now: Instant, purge_after: Duration) -> bool {
        now.duration_since(self.checked.0) >= purge_after * DELAYS_PER_CHECK
    }

    /// Removes erased texts if the index still lacks events that the shard had at the previous check.
    pub(super) fn check_erasures(
        &mut self,
        shard: &Shard,
        now: Instant,
        purge_after: Duration,
    ) -> Result<(), IndexError> {
        if !self.is_erasure_check_due(now, purge_after) {
            return Ok(());
        }
        let (_, head) = std::mem::replace(&mut self.checked, (now, shard.feed_head()));
        if !matches!(self.found, Progress::Feed { after, .. } if after >= head) {
            self.remove_erased(shard, now)?;
        }
        Ok(())
    }

    /// Compares each session with its documents. This reads no event, so it does not need the archive.
    fn remove_erased(&mut self, shard: &Shard, now: Instant) -> Result<(), IndexError> {
        // The comparison sees only committed documents.
        self.commit_changes(now)?;
        let mut after = None;
        loop {
            let page = shard.peek(|state, rows| state.find_sessions(rows, after, SESSIONS_PER_READ, |_| true));
            let page = page.map_err(unreadable)?;
            for summary in page.sessions.iter().filter(|summary| summary.erased > 0) {
                let session = summary.session;
                for seq in self.index.seqs(session)?.into_iter().filter(|seq| *seq <= summary.erased) {
                    self.changes.push(Change::Remove { session, seq });
                    self.is_changed = true;
                }
            }
            self.write()?;
            after = page.next;
            if after.is_none() {
                break;
            }
        }
        self.commit_changes(now)?;
        self.purge(now, Duration::ZERO)
    }
}
