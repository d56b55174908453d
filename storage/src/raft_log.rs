//! Stores the log, the vote and the committed position of one replica.
//! Invariant: the log has no gap between its purge point and its last entry. Readers see the log as it will be on the
//! disk once the queue is written, because memory and queue change under one lock.

use std::ops::{ControlFlow, Range};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use bytes::Bytes;
use parking_lot::Mutex;
use proto::ids::ReplicaId;

use crate::batch::Batch;
use crate::engine::{Durability, Engine, Family};
use crate::error::StorageError;
use crate::keys::{Tag, log_end, log_index, log_key, meta_key};
use crate::row_format::{HASH_SEED, Point, chain_hash, decode_log_row, snapshot_hash};
use crate::tail::{Budget, LogEntry, Tail};
use crate::writer::{Change, Done, Job, LogWriter};

/// Largest body of an entry, in bytes.
pub const BODY_BYTES_MAX: usize = 64 << 20;

/// Settings of one replica's log.
#[derive(Debug, Clone)]
pub struct LogOptions {
    /// Memory for the newest entries, in bytes. Entries that are not on the disk yet are kept even above this limit.
    /// Default 4 MiB.
    pub tail_bytes_max: usize,
}

impl Default for LogOptions {
    fn default() -> LogOptions {
        LogOptions { tail_bytes_max: 4 << 20 }
    }
}

/// The result of [`RaftLog::open`].
pub enum Opened {
    /// All acknowledged data is present.
    Intact(Arc<RaftLog>),
    /// The replica lost data that it had acknowledged. It must not vote: replace it with a learner that has a new
    /// replica ID.
    Amnesia { reason: String },
}

/// Both ends of a log, as `(index, term)`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct LogState {
    /// The last purged entry.
    pub purged: Option<(u64, u64)>,
    /// The last entry; the last purged one when no entry is left.
    pub last: Option<(u64, u64)>,
}

/// The log of one replica. Calls are cheap and do not use the disk, except where their documentation says so.
pub struct RaftLog {
    engine: Arc<dyn Engine>,
    writer: Arc<LogWriter>,
    replica: ReplicaId,
    options: LogOptions,
    /// The number of the last write that is in the database.
    written: Arc<AtomicU64>,
    inner: Mutex<Inner>,
}

/// The log as it will be once all queued writes are done.
#[derive(Debug, Default)]
pub(crate) struct Inner {
    pub purged: Option<Point>,
    /// The lowest index that has a row; higher than `last` when there are no rows.
    pub first: u64,
    /// The last entry, or `purged` when there are no rows.
    pub last: Option<Point>,
    pub tail: Tail,
    pub vote: Option<Bytes>,
    pub vote_counter: u64,
    pub committed: Option<Bytes>,
    /// A newer committed position that will be written with the next append.
    pub committed_unsent: Option<Bytes>,
    /// Number of writes sent so far.
    pub jobs: u64,
    /// Number of truncations and purges so far. A disk read that overlaps with one of them is restarted.
    pub truncations: u64,
}

impl RaftLog {
    /// Opens the log of `replica`, or creates it if neither the database nor the watermarks contain the replica. Reads
    /// all rows (about 1 s per GiB) and checks for gaps, the running hash and the watermark.
    /// # Errors
    /// `Io` or `NoSpace` when the disk fails. Lost or damaged rows are not an error: see [`Opened::Amnesia`].
    pub fn open(
        engine: Arc<dyn Engine>,
        writer: Arc<LogWriter>,
        replica: ReplicaId,
        options: LogOptions,
    ) -> Result<Opened, StorageError> {
        let found = crate::raft_log_open::load(&*engine, writer.watermarks(), replica, options.tail_bytes_max)?;
        Ok(match found {
            Err(reason) => {
                tracing::error!(%replica, reason, "replica has lost acknowledged rows and must be replaced");
                Opened::Amnesia { reason }
            }
            Ok(inner) => {
                let written = Arc::new(AtomicU64::new(inner.jobs));
                Opened::Intact(Arc::new(RaftLog {
                    engine,
                    writer,
                    replica,
                    options,
                    written,
                    inner: Mutex::new(inner),
                }))
            }
        })
    }

    /// The approximate size of the entries on the disk, in bytes.
    pub fn bytes(&self) -> u64 {
        self.engine.bytes_of(Family::Log, &log_key(self.replica, 0), &log_end(self.replica))
    }

    /// Like [`RaftLog::bytes`], for a range of indexes.
    pub fn bytes_in(&self, range: Range<u64>) -> u64 {
        self.engine.bytes_of(Family::Log, &log_key(self.replica, range.start), &log_key(self.replica, range.end))
    }

    /// Deletes all rows of a replica, except one that marks it as removed. The change is on the disk when the call
    /// returns. Then call [`crate::Watermarks::retire`]. No [`RaftLog`] of the replica may be in use. The marker
    /// prevents it from being opened again: its votes and entries are gone, but a node that starts with outdated state
    /// may still try to run it here.
    /// # Errors
    /// `Io`, `NoSpace`: the process must stop.
    pub fn destroy(engine: &dyn Engine, replica: ReplicaId) -> Result<(), StorageError> {
        let mut batch = Batch::new();
        batch.delete_range(Family::Log, &log_key(replica, 0), &log_end(replica));
        for tag in [Tag::Incarnation, Tag::Vote, Tag::Committed, Tag::PurgePoint] {
            batch.delete(Family::Meta, &meta_key(replica, tag));
        }
        batch.put(Family::Meta, &meta_key(replica, Tag::Retired), &[]);
        engine.write(batch, Durability::Synced)
    }

    /// Adds entries after the last one. They can be read when the call returns; `done` is called when they are durable.
    /// Blocks while the writer's queue is full. `done` gets `Invalid` when the entries would leave a gap.
    pub fn append(&self, entries: Vec<LogEntry>, done: Done) {
        self.submit(done, |inner| {
            inner.check_append(&entries)?;
            let mut hash = inner.last.map_or(HASH_SEED, |last| last.hash);
            let mut rows = Vec::with_capacity(entries.len());
            for entry in entries {
                hash = chain_hash(hash, entry.index, entry.term, &entry.body);
                if inner.last.is_none() {
                    inner.first = entry.index;
                }
                inner.last = Some(Point { index: entry.index, term: entry.term, hash });
                inner.tail.push(entry.clone(), hash, inner.jobs + 1);
                rows.push((entry, hash));
            }
            inner.tail.evict(self.options.tail_bytes_max, self.written.load(Ordering::Acquire));
            Ok(Change::Append { entries: rows, committed: inner.committed_unsent.take() })
        });
    }

    /// Reads the existing entries of `range` in ascending order, until their bodies exceed `bytes_max`, but at least
    /// one. Entries that are not cached in memory are read from the disk: on an async thread, check
    /// [`RaftLog::is_in_tail`] first.
    /// # Errors
    /// `Io`; `Corrupt` when a row on the disk is missing or breaks the running hash.
    pub fn read(&self, range: Range<u64>, bytes_max: usize) -> Result<Vec<LogEntry>, StorageError> {
        let mut found = Vec::new();
        let mut budget = Budget::new(bytes_max);
        let (mut next, mut truncations) = (range.start, None);
        loop {
            let (rows, verify_from) = {
                let inner = self.inner.lock();
                if truncations.is_some_and(|truncations| truncations != inner.truncations) {
                    // Rows were deleted during the read, so the entries found so far may be from different versions of
                    // the log.
                    (found, budget, next) = (Vec::new(), Budget::new(bytes_max), range.start);
                }
                truncations = Some(inner.truncations);
                let wanted = inner.clamp(next..range.end);
                let tail_first = inner.tail.first().unwrap_or(wanted.end);
                if wanted.is_empty() || wanted.start >= tail_first {
                    inner.tail.read(wanted, &mut found, &mut budget);
                    return Ok(found);
                }
                let base = (wanted.start == inner.first).then(|| inner.base_hash());
                (wanted.start..wanted.end.min(tail_first), base)
            };
            match self.read_disk(rows.clone(), verify_from, &mut found, &mut budget) {
                Ok(true) => next = rows.end,
                // The rows no longer match. That is an error only if no truncation happened during the read.
                Ok(false) | Err(_) if truncations != Some(self.inner.lock().truncations) => {}
                Ok(false) => return Ok(found),
                Err(error) => return Err(error),
            }
        }
    }

    /// True when [`RaftLog::read`] does not need the disk for this range.
    #[must_use]
    pub fn is_in_tail(&self, range: &Range<u64>) -> bool {
        let inner = self.inner.lock();
        let wanted = inner.clamp(range.clone());
        wanted.is_empty() || inner.tail.first().is_some_and(|first| wanted.start >= first)
    }

    /// Drops the cached entries that are on the disk, except the newest `bytes_kept`. The cache fills again with later
    /// appends.
    pub fn shrink_tail(&self, bytes_kept: usize) {
        let mut inner = self.inner.lock();
        inner.tail.evict(bytes_kept, self.written.load(Ordering::Acquire));
        inner.tail.shrink_to_fit();
    }

    /// Stores the vote. `done` is called once the vote and its watermark are on the disk, so that a later loss of the
    /// vote is always detected.
    pub fn save_vote(&self, vote: Bytes, done: Done) {
        self.submit(done, |inner| {
            inner.vote = Some(vote.clone());
            inner.vote_counter += 1;
            Ok(Change::Vote { counter: inner.vote_counter, vote })
        });
    }

    /// The last vote given to [`RaftLog::save_vote`], durable or not.
    #[must_use]
    pub fn vote(&self) -> Option<Bytes> {
        self.inner.lock().vote.clone()
    }

    /// Stores the committed position. It is written to the disk with the next append, so it may be older after a crash.
    pub fn save_committed(&self, committed: Bytes) {
        let mut inner = self.inner.lock();
        inner.committed = Some(committed.clone());
        inner.committed_unsent = Some(committed);
    }

    /// The last position passed to [`RaftLog::save_committed`], or after a restart the one on the disk.
    #[must_use]
    pub fn committed(&self) -> Option<Bytes> {
        self.inner.lock().committed.clone()
    }

    /// Removes all entries after `last_kept`, or all entries if it is `None`. Does nothing when there are none. `done`
    /// gets `Invalid` when `last_kept` is before the purge point. Reads one row from the disk when `last_kept` is not
    /// cached in memory.
    pub fn truncate_after(&self, last_kept: Option<u64>, done: Done) {
        self.submit(done, |inner| {
            if let Some(purged) = inner.purged
                && last_kept.is_none_or(|kept| kept < purged.index)
            {
                return Err(StorageError::invalid(format!("truncation below the purge point {}", purged.index)));
            }
            let nothing = Change::Append { entries: Vec::new(), committed: None };
            let Some(last) = inner.last.filter(|last| last_kept.is_none_or(|kept| kept < last.index)) else {
                return Ok(nothing);
            };
            let kept = match last_kept {
                Some(kept) if kept >= inner.first => Some(self.point(inner, kept)?),
                // All rows are removed, and only the purge point is left, if there is one.
                _ => inner.purged,
            };
            let start = kept.map_or(inner.first, |kept| kept.index + 1).max(inner.first);
            inner.tail.truncate_after_index(kept.map(|kept| kept.index));
            inner.last = kept;
            inner.truncations += 1;
            Ok(Change::Truncate { rows: start..last.index + 1, kept })
        });
    }

    /// Removes all entries up to and including `upto`, an `(index, term)`. It may be after the last entry, when a
    /// snapshot replaced the entries. The log continues at the next index. Does nothing when these entries were purged
    /// before. `done` gets `Invalid` when the entry at that index has another term. Purge only entries that the flushed
    /// state includes. May read one row from the disk.
    pub fn purge(&self, upto: (u64, u64), done: Done) {
        self.submit(done, |inner| {
            let (index, term) = upto;
            if index == u64::MAX {
                return Err(StorageError::invalid("purge up to the maximum index"));
            }
            if inner.purged.is_some_and(|purged| purged.index >= index) {
                return Ok(Change::Append { entries: Vec::new(), committed: None });
            }
            let last = inner.last.map_or(index, |last| last.index);
            let beyond = inner.last.is_none_or(|last| last.index < index);
            let hash = if beyond {
                snapshot_hash(index, term)
            } else if index >= inner.first {
                let point = self.point(inner, index)?;
                if point.term != term {
                    return Err(StorageError::invalid(format!(
                        "purge of entry {index} with term {term}, but the stored term is {}",
                        point.term
                    )));
                }
                point.hash
            } else if index + 1 == inner.first {
                inner.base_hash()
            } else {
                return Err(StorageError::invalid(format!("purge up to {index} leaves a gap before {}", inner.first)));
            };
            let point = Point { index, term, hash };
            let rows = inner.first..index.min(last) + 1;
            inner.purged = Some(point);
            inner.first = index + 1;
            inner.tail.drop_through(index);
            inner.truncations += 1;
            if beyond {
                inner.last = Some(point);
            }
            Ok(Change::Purge { rows, point })
        });
    }

    /// The `(index, term)` of the last entry that is known to be on the disk.
    #[must_use]
    pub fn durable_last(&self) -> Option<(u64, u64)> {
        let inner = self.inner.lock();
        // After a crash, the watermark stays behind the log until the next append.
        let last = if self.written.load(Ordering::Acquire) >= inner.jobs {
            inner.last
        } else {
            self.writer.watermarks().record(self.replica)?.last
        };
        last.map(|point| (point.index, point.term))
    }

    /// Both ends of the log.
    #[must_use]
    pub fn state(&self) -> LogState {
        let inner = self.inner.lock();
        let pair = |point: Point| (point.index, point.term);
        LogState { purged: inner.purged.map(pair), last: inner.last.map(pair) }
    }

    /// The term of the entry at `index`, or of the last purged one; `None` when it does not exist. May read one row
    /// from the disk.
    /// # Errors
    /// `Io`, `Corrupt`.
    pub fn term_at(&self, index: u64) -> Result<Option<u64>, StorageError> {
        let inner = self.inner.lock();
        if let Some(purged) = inner.purged.filter(|purged| purged.index == index) {
            return Ok(Some(purged.term));
        }
        if inner.clamp(index..index.saturating_add(1)).is_empty() {
            return Ok(None);
        }
        Ok(Some(self.point(&inner, index)?.term))
    }

    /// Changes memory and queues the write under one lock, so that both have the same order.
    fn submit(&self, done: Done, prepare: impl FnOnce(&mut Inner) -> Result<Change, StorageError>) {
        let mut inner = self.inner.lock();
        let refused = match prepare(&mut inner) {
            Err(error) => {
                drop(inner);
                return done(Err(error));
            }
            Ok(change) => {
                inner.jobs += 1;
                self.writer.send(Job::new(self.replica, change, inner.jobs, self.written.clone(), done))
            }
        };
        drop(inner);
        // Dropping the write completes it with `Stopped`. This happens without the lock, because the callback may call
        // this log.
        drop(refused);
    }

    /// The existing entry at `index`, from memory or from its row. Entries that are not in memory were written before.
    fn point(&self, inner: &Inner, index: u64) -> Result<Point, StorageError> {
        if let Some(point) = inner.last.filter(|last| last.index == index).or_else(|| inner.tail.point(index)) {
            return Ok(point);
        }
        let row = self.engine.get(Family::Log, &log_key(self.replica, index))?;
        let row = row.ok_or_else(|| StorageError::corrupt(format!("log row {index} is missing")))?;
        let (term, hash, _) = decode_log_row(&row)?;
        Ok(Point { index, term, hash })
    }

    /// Reads `rows` and verifies their hashes, starting from `base` or, if it is `None`, from the preceding row.
    /// Returns false if the budget ran out.
    fn read_disk(
        &self,
        rows: Range<u64>,
        base: Option<u64>,
        found: &mut Vec<LogEntry>,
        budget: &mut Budget,
    ) -> Result<bool, StorageError> {
        let mut chain = Chain { next: rows.start - u64::from(base.is_none()), hash: base };
        let (mut failed, mut full) = (None, false);
        let from = log_key(self.replica, chain.next);
        self.engine.scan(Family::Log, &from, &log_key(self.replica, rows.end), &mut |key, row| {
            match chain.check(key, row) {
                Err(error) => failed = Some(error),
                Ok(point) if point.index < rows.start => return ControlFlow::Continue(()),
                Ok(point) => {
                    let body = &row[crate::row_format::LOG_ROW_HEAD_LEN..];
                    if budget.admits(body.len()) {
                        found.push(LogEntry {
                            index: point.index,
                            term: point.term,
                            body: Bytes::copy_from_slice(body),
                        });
                        return ControlFlow::Continue(());
                    }
                    full = true;
                }
            }
            ControlFlow::Break(())
        })?;
        match failed {
            Some(error) => Err(error),
            None if full => Ok(false),
            None if chain.next == rows.end => Ok(true),
            None => Err(StorageError::corrupt(format!("log row {} is missing", chain.next))),
        }
    }
}

impl Inner {
    fn base_hash(&self) -> u64 {
        self.purged.map_or(HASH_SEED, |purged| purged.hash)
    }

    /// The part of the range in which entries exist.
    fn clamp(&self, range: Range<u64>) -> Range<u64> {
        let end = self.last.map_or(0, |last| last.index.saturating_add(1));
        range.start.max(self.first)..range.end.min(end)
    }

    fn check_append(&self, entries: &[LogEntry]) -> Result<(), StorageError> {
        let mut next = self.last.map(|last| last.index + 1);
        for entry in entries {
            if let Some(next) = next.filter(|next| *next != entry.index) {
                return Err(StorageError::invalid(format!(
                    "append of entry {}, but the next index is {next}",
                    entry.index
                )));
            }
            if entry.body.len() > BODY_BYTES_MAX || entry.index == u64::MAX {
                return Err(StorageError::invalid(format!("entry {} is too large", entry.index)));
            }
            next = Some(entry.index + 1);
        }
        Ok(())
    }
}

/// Checks the running hash while rows are read in order.
pub(crate) struct Chain {
    pub next: u64,
    /// The hash before `next`. If it is `None`, the hash of the first row is trusted.
    pub hash: Option<u64>,
}

impl Chain {
    pub(crate) fn check(&mut self, key: &[u8], row: &[u8]) -> Result<Point, StorageError> {
        let index = log_index(key).ok_or_else(|| StorageError::corrupt("log key"))?;
        if index != self.next {
            return Err(StorageError::corrupt(format!("log row {} is missing", self.next)));
        }
        let (term, hash, body) = decode_log_row(row)?;
        if self.hash.is_some_and(|previous| chain_hash(previous, index, term, body) != hash) {
            return Err(StorageError::corrupt(format!("log row {index}: running hash")));
        }
        // No append uses this index, because there is no next one.
        let next = index.checked_add(1).ok_or_else(|| StorageError::corrupt("log row beyond the last index"))?;
        *self = Chain { next, hash: Some(hash) };
        Ok(Point { index, term, hash })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::keys::log_key;
    use crate::row_format::log_row_head;

    /// Found by the fuzz target `raft_log`: computing the next index overflowed.
    #[test]
    fn row_at_the_maximum_index_is_reported_as_corrupt() {
        let row = |index| {
            let hash = chain_hash(HASH_SEED, index, 1, &[]);
            let mut chain = Chain { next: index, hash: Some(HASH_SEED) };
            chain.check(&log_key(ReplicaId(3), index), &log_row_head(1, hash))
        };
        assert!(row(u64::MAX - 1).is_ok());
        assert!(matches!(row(u64::MAX), Err(StorageError::Corrupt { .. })));
    }
}
