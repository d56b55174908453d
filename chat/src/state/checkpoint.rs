//! Turns changed objects into rows, and drops unused objects from memory. The caller writes the rows and the applied
//! index in one batch.
//! Invariant: the timing of a checkpoint or an eviction never affects an outcome.

use crate::apply::Shard;
use crate::inbox::open_rows::OpenRows;
use crate::inbox::summaries::Summaries;
use crate::state::checkpointed::{Checkpoint, Checkpointed, Size};
use crate::state::keys;
use crate::state::rows::{self, Changes, HeaderRow, VersionRow};
use proto::version::VERSION_MIN;

impl Shard {
    /// Returns the rows that have changed since the last checkpoint, including the header. `None` deletes a row. The
    /// state stays usable in the meantime, but only one checkpoint may be in progress. If a version was activated, pass
    /// the result through [`Shard::index_backfill`].
    /// # Panics
    /// If the last checkpoint was not ended with `end_checkpoint`.
    pub fn begin_checkpoint(&mut self) -> Changes {
        assert!(!self.writing, "one checkpoint at a time");
        self.writing = true;
        self.read_cache.open_rows = self.read_cache.open_rows.renewed(std::iter::empty());
        let mut checkpoint =
            Checkpoint { version: self.work.version, clock_ms: self.work.clock_ms, ..Checkpoint::default() };
        self.save(&mut checkpoint);
        let mut out = checkpoint.changes;
        self.read_cache.summaries.begin_checkpoint(&out);
        let header = HeaderRow {
            clock_ms: self.work.clock_ms,
            state_hash: self.work.journal.hash,
            outbox: self.work.outbox.rows(),
            inbox: self.inbox.iter().map(|(from, seen)| (*from, *seen)).collect(),
            feed: self.work.feed.head(),
        };
        rows::save(&mut out, keys::HEADER.to_vec(), &header);
        if self.work.version > VERSION_MIN {
            rows::save(&mut out, keys::VERSION.to_vec(), &VersionRow { version: self.work.version });
        }
        out
    }

    /// The key prefixes under which the current checkpoint erases content. Urgent erasures are those that someone
    /// requested. The others are expired, recalled and edited content.
    pub fn erased_prefixes(&self, is_urgent: bool) -> Vec<Vec<u8>> {
        self.work.erased.prefixes(is_urgent)
    }

    /// Ends a checkpoint. `written` is true if its rows can be read. Otherwise it failed, and the next checkpoint
    /// includes its changes again.
    /// # Panics
    /// If no checkpoint is in progress.
    pub fn end_checkpoint(&mut self, written: bool) {
        assert!(self.writing, "begin_checkpoint comes first");
        self.writing = false;
        let sessions = self.sessions.unwritten().map(|(id, session)| (session.site, *id));
        self.read_cache.open_rows = self.read_cache.open_rows.renewed(sessions);
        self.read_cache.summaries.end_checkpoint();
        for (id, session) in self.sessions.unwritten() {
            self.read_cache.search_facets.update(*id, session);
            self.read_cache.times.remove(*id);
        }
        self.read_cache.sessions.clear();
        // A backfill adds rows that are not among the checkpoint's changes.
        if self.inbox_index.is_writing() || self.contact_index.is_writing() {
            self.read_cache.open_rows = OpenRows::default();
            self.read_cache.summaries = Summaries::default();
        }
        self.saved(written);
    }

    /// Evicts the least recently used objects until the cache is an eighth below `bytes_max`, so that this expensive
    /// scan is rarely needed. Changed objects are kept, so take a checkpoint first.
    pub fn evict(&mut self, bytes_max: usize) {
        if self.cached_bytes() <= bytes_max {
            return;
        }
        let mut uses = Vec::new();
        self.evictable(&mut uses);
        uses.sort_unstable();
        let excess = self.cached_bytes() - (bytes_max - bytes_max / 8);
        let mut freed = 0;
        let mut newest = None;
        for (last_used, bytes) in uses {
            if freed >= excess && newest != Some(last_used) {
                break;
            }
            freed += bytes;
            newest = Some(last_used);
        }
        if let Some(last_used) = newest {
            self.evict_unused(last_used);
        }
    }

    /// A counter that increases with every command and serves as the cache's clock. See [`Shard::evict_unused`].
    pub fn tick(&self) -> u64 {
        self.work.tick
    }

    /// Evicts all objects that no command has used since the tick `last_used`. Changed objects are kept.
    pub fn evict_unused(&mut self, last_used: u64) {
        self.read_cache.sessions.clear();
        self.read_cache.lists.evict_names();
        self.read_cache.open_rows = self.read_cache.open_rows.without_unused();
        // A lane must know which of its conversations are no longer in memory.
        let desks = &mut self.desks;
        self.queue.drop_unused(last_used, |(site, lane, ticket)| {
            if let Some(lane) = desks.peek_mut(&site).and_then(|desk| desk.lanes.get_mut(&lane)) {
                lane.waiting.gap.widen(ticket);
            }
        });
        self.evict_until(last_used);
    }

    /// The approximate size of the next checkpoint, in bytes.
    pub fn dirty_bytes(&self) -> usize {
        self.size(Size::Dirty)
    }

    /// The approximate size of all cached objects in memory, in bytes.
    pub fn cached_bytes(&self) -> usize {
        self.size(Size::Cached)
    }

    /// Counts `cached_bytes` again from scratch, to check the running count.
    #[cfg(test)]
    pub(crate) fn recount_bytes(&self) -> usize {
        self.size(Size::Recounted)
    }
}
