//! Detects replicas that lost acknowledged rows. A separate file stores a watermark ("mark") for each replica: its last
//! synced log entry and the number of its saved votes.
//! Invariant: a mark on the disk never claims more than the database has on the disk, after any sequence of crashes.
//!
//! RocksDB opens an emptied or shortened write-ahead log without an error. A replica that continues after it forgot
//! entries or a vote can help to elect a leader without them. The cluster then loses acknowledged messages or has two
//! leaders. The file `watermarks`, which RocksDB does not use, records what each replica once had.
//! [`crate::RaftLog::open`] compares the two.
//!
//! The following cases show which losses are detected, and why no sequence of writes and crashes causes a false alarm:
//! - **Append.** The mark rises to the last entry after the database sync. After a crash in between, the mark is too
//!   low: no alarm. Marks are written at most once per [`crate::WriterOptions::watermark_interval`]. So a loss of only
//!   the entries since the last such write is not detected; a larger loss is.
//! - **Truncate after k.** Once the rows are deleted, a mark above k would be a false alarm. So the mark is lowered to
//!   k, on the disk, *before* the database sync. The lower mark is true whether or not the rows are deleted, because
//!   entry k was durable. A mark at or below k stays: the entries up to k do not change.
//! - **Truncate, then append a shorter log.** The mark is at or below k when the new entries are synced, and then
//!   follows them. The old, higher mark is only in the other slot, with a lower sequence. It is used only if the newer
//!   slot is damaged later, and then causes an alarm, which is safe.
//! - **Append, truncate and append of one replica in one batch.** The batch is one atomic write. All marks that it
//!   lowers are lowered before it. Afterwards the marks change in order in memory under one lock, so nobody sees a
//!   state in between.
//! - **Purge up to p.** The purge point is stored with the running hash at p, in the same batch as the deletion. A mark
//!   below p causes no alarm, because the purge point proves that the log once reached p. A mark at p must have the
//!   purge point's hash; above p the rows exist. After the sync a lower mark rises to p, so the loss of the purge
//!   (together with a snapshot that was installed before it) is detected.
//! - **Vote.** Every vote row has a counter. A vote completes only after the mark with that counter
//!   is synced, so the loss of an answered vote is always detected. After a crash in between, the
//!   mark has a lower counter: no alarm.
//! - **Creation.** A replica's incarnation row is synced before its first mark. That row alone, without mark, vote or
//!   entries, means a crash in between, and the creation is completed. Anything else without a mark causes an alarm. So
//!   does a mark whose incarnation row is missing or different, because files of two replicas or backups were mixed.
//! - **Watermark file deleted, or damaged in both slots.** Every replica with rows causes an alarm. One without rows
//!   looks new here, so the node checks its identity first, and does not start.
//! - **Whole data directory deleted.** This cannot be detected here, but the node has then lost its identity too.

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::{Condvar, Mutex};
use proto::ids::ReplicaId;
use proto::testing::failpoints::FailPoint;

use crate::error::StorageError;
use crate::mem::MemEngine;
use crate::row_format::Point;
pub(crate) use crate::watermark_file::Record;
use crate::watermark_file::{REPLICAS_MAX, Records, SlotFile};

/// How a write that was just synced changes its replica's mark.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Mark {
    /// The log now ends here.
    Last(Point),
    /// The log was truncated; nothing above the point is left. `None`: nothing at all is left.
    Truncated(Option<Point>),
    /// The log reaches at least to this purge point.
    AtLeast(Point),
    /// This many votes have been saved.
    Votes(u64),
}

/// The marks of all replicas of a node, in memory and in the file `watermarks`. A clone is another handle to the same
/// marks.
#[derive(Clone)]
pub struct Watermarks {
    shared: Arc<Shared>,
}

struct Shared {
    /// Locked before `table` and kept during a write, so that slots alternate and never go back in time.
    file: Mutex<File>,
    table: Mutex<Table>,
    dirty: Condvar,
    /// Separate from `dirty`, so that changes do not wake a paused thread.
    stopped: Condvar,
}

struct File {
    slots: SlotFile,
    version: u64,
}

struct Table {
    records: Records,
    /// Counts changes. The file is outdated while its version is lower.
    version: u64,
    written: u64,
    stopped: bool,
}

impl Watermarks {
    /// Opens `dir/watermarks`, or creates it. The file has 32 KiB and never grows.
    /// # Errors
    /// `Io` or `NoSpace` when the file cannot be read or created.
    pub fn open(dir: &Path) -> Result<Watermarks, StorageError> {
        Ok(Watermarks::with(SlotFile::open(dir)?))
    }

    /// Keeps the marks on the simulated disk of `engine`, which loses power and fails together with the database.
    #[must_use]
    pub fn in_memory(engine: &MemEngine) -> Watermarks {
        Watermarks::with(SlotFile::in_memory(engine.file()))
    }

    fn with((slots, records): (SlotFile, Records)) -> Watermarks {
        let table = Table { records, version: 0, written: 0, stopped: false };
        let shared = Shared {
            file: Mutex::new(File { slots, version: 0 }),
            table: Mutex::new(table),
            dirty: Condvar::new(),
            stopped: Condvar::new(),
        };
        Watermarks { shared: Arc::new(shared) }
    }

    /// Whether there are no marks: no replica was ever created here, or all were retired.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.shared.table.lock().records.is_empty()
    }

    /// Deletes the mark of a replica that was removed from this node or replaced under a new ID. The old ID must never
    /// be opened here again.
    /// # Errors
    /// `Io`, `NoSpace`: the process must stop.
    pub fn retire(&self, replica: ReplicaId) -> Result<(), StorageError> {
        self.change(|records| records.remove(&replica).is_some());
        self.persist()
    }

    /// Whether the replica was created on this node and has not been retired.
    #[must_use]
    pub fn contains(&self, replica: ReplicaId) -> bool {
        self.record(replica).is_some()
    }

    pub(crate) fn record(&self, replica: ReplicaId) -> Option<Record> {
        self.shared.table.lock().records.get(&replica).copied()
    }

    /// Adds a new replica. The mark is on the disk when the call returns.
    pub(crate) fn admit(&self, replica: ReplicaId, incarnation: u64) -> Result<(), StorageError> {
        let mut full = false;
        self.change(|records| {
            full = records.len() >= REPLICAS_MAX;
            if !full {
                records.insert(replica, Record { incarnation, vote_counter: 0, last: None });
            }
            !full
        });
        if full {
            return Err(StorageError::invalid(format!("a node can have at most {REPLICAS_MAX} replicas")));
        }
        self.persist()
    }

    /// Lowers the marks of replicas whose logs are about to be truncated. They are on the disk when the call returns.
    pub(crate) fn lower(&self, truncations: &[(ReplicaId, Option<Point>)]) -> Result<(), StorageError> {
        let lowered = self.change(|records| {
            let mut lowered = false;
            for (replica, point) in truncations {
                if let Some(record) = records.get_mut(replica) {
                    lowered |= lower_mark(record, *point);
                }
            }
            lowered
        });
        // Write it even if the file never had the higher mark: a regular write of that mark may be in progress.
        if lowered { self.persist() } else { Ok(()) }
    }

    /// Updates the marks after a synced batch, in the order of its writes. The file is updated within
    /// `watermark_interval`.
    pub(crate) fn post(&self, marks: &[(ReplicaId, Mark)]) {
        self.change(|records| {
            for (replica, mark) in marks {
                if let Some(record) = records.get_mut(replica) {
                    apply(record, *mark);
                }
            }
            !marks.is_empty()
        });
    }

    /// Writes and syncs the marks, unless the file is up to date.
    pub(crate) fn persist(&self) -> Result<(), StorageError> {
        let mut file = self.shared.file.lock();
        let (records, version) = {
            let table = self.shared.table.lock();
            if file.version == table.version {
                return Ok(());
            }
            (table.records.clone(), table.version)
        };
        FailPoint::BeforeMarksWritten.pass();
        file.slots.write(&records)?;
        FailPoint::AfterMarksWritten.pass();
        file.version = version;
        self.shared.table.lock().written = version;
        Ok(())
    }

    /// Waits until the marks in memory are newer than the file. Returns false if [`Watermarks::stop`] was called.
    pub(crate) fn wait_dirty(&self) -> bool {
        let mut table = self.shared.table.lock();
        while !table.stopped && table.version == table.written {
            self.shared.dirty.wait(&mut table);
        }
        !table.stopped
    }

    /// Waits for the given time, or until [`Watermarks::stop`] is called.
    pub(crate) fn pause(&self, duration: Duration) {
        let deadline = std::time::Instant::now() + duration;
        let mut table = self.shared.table.lock();
        while !table.stopped && !self.shared.stopped.wait_until(&mut table, deadline).timed_out() {}
    }

    /// Reverts an earlier [`Watermarks::stop`], for a new log writer.
    pub(crate) fn arm(&self) {
        self.shared.table.lock().stopped = false;
    }

    /// Makes current and future calls of [`Watermarks::wait_dirty`] and [`Watermarks::pause`] return.
    pub(crate) fn stop(&self) {
        self.shared.table.lock().stopped = true;
        self.shared.dirty.notify_all();
        self.shared.stopped.notify_all();
    }

    fn change(&self, change: impl FnOnce(&mut Records) -> bool) -> bool {
        let mut table = self.shared.table.lock();
        let changed = change(&mut table.records);
        if changed {
            // Only the first change needs to wake the thread that writes the file: during the others it is already
            // working or pausing.
            if table.version == table.written {
                self.shared.dirty.notify_all();
            }
            table.version += 1;
        }
        changed
    }
}

fn apply(record: &mut Record, mark: Mark) {
    match mark {
        Mark::Last(point) => record.last = Some(point),
        Mark::Truncated(point) => {
            lower_mark(record, point);
        }
        Mark::AtLeast(point) => {
            if record.last.is_none_or(|last| last.index < point.index) {
                record.last = Some(point);
            }
        }
        Mark::Votes(counter) => record.vote_counter = record.vote_counter.max(counter),
    }
}

fn lower_mark(record: &mut Record, point: Option<Point>) -> bool {
    let above = match (record.last, point) {
        (Some(last), Some(point)) => last.index > point.index,
        (Some(_), None) => true,
        (None, _) => false,
    };
    if above {
        record.last = point;
    }
    above
}

#[cfg(test)]
mod tests {
    use super::*;

    const REPLICA: ReplicaId = ReplicaId(4);

    fn point(index: u64) -> Point {
        Point { index, term: 1, hash: index + 100 }
    }

    fn stored(engine: &MemEngine) -> Option<Record> {
        Watermarks::in_memory(&engine.restart()).record(REPLICA)
    }

    #[test]
    fn watermarks_advance_in_memory_until_persisted() {
        let engine = MemEngine::new();
        let marks = Watermarks::in_memory(&engine);
        marks.admit(REPLICA, 9).unwrap();
        marks.post(&[(REPLICA, Mark::Last(point(5))), (REPLICA, Mark::Votes(2))]);
        assert!(marks.wait_dirty());
        let syncs = engine.syncs();
        marks.persist().unwrap();
        marks.persist().unwrap();
        assert_eq!(engine.syncs(), syncs + 1, "unchanged marks are not written again");
        assert_eq!(stored(&engine), Some(Record { incarnation: 9, vote_counter: 2, last: Some(point(5)) }));
    }

    #[test]
    fn truncation_lowers_a_higher_mark_on_disk_immediately() {
        let engine = MemEngine::new();
        let marks = Watermarks::in_memory(&engine);
        marks.admit(REPLICA, 9).unwrap();
        marks.post(&[(REPLICA, Mark::Last(point(5)))]);
        marks.persist().unwrap();
        let syncs = engine.syncs();
        marks.lower(&[(REPLICA, Some(point(5)))]).unwrap();
        assert_eq!(engine.syncs(), syncs, "the mark was not above the truncation point");
        marks.lower(&[(REPLICA, Some(point(3)))]).unwrap();
        assert_eq!(stored(&engine).unwrap().last, Some(point(3)));
    }

    #[test]
    fn marks_of_one_batch_apply_in_order() {
        let engine = MemEngine::new();
        let marks = Watermarks::in_memory(&engine);
        marks.admit(REPLICA, 9).unwrap();
        marks.post(&[
            (REPLICA, Mark::Last(point(9))),
            (REPLICA, Mark::Truncated(Some(point(6)))),
            (REPLICA, Mark::Last(point(7))),
        ]);
        marks.post(&[(REPLICA, Mark::AtLeast(point(4)))]);
        assert_eq!(marks.record(REPLICA).unwrap().last, Some(point(7)));
        marks.post(&[(REPLICA, Mark::AtLeast(point(20)))]);
        assert_eq!(marks.record(REPLICA).unwrap().last, Some(point(20)));
        marks.post(&[(REPLICA, Mark::Truncated(None))]);
        assert_eq!(marks.record(REPLICA).unwrap().last, None);
    }

    #[test]
    fn a_failed_write_is_never_followed_by_another() {
        let engine = MemEngine::new();
        let marks = Watermarks::in_memory(&engine);
        marks.admit(REPLICA, 9).unwrap();
        marks.post(&[(REPLICA, Mark::Votes(1))]);
        engine.fail_next_sync();
        assert!(matches!(marks.persist(), Err(StorageError::Io { .. })));
        assert!(matches!(marks.persist(), Err(StorageError::Poisoned { .. })));
    }

    #[test]
    fn retiring_a_replica_frees_its_record() {
        let engine = MemEngine::new();
        let marks = Watermarks::in_memory(&engine);
        for number in 0..REPLICAS_MAX {
            marks.admit(ReplicaId(u32::try_from(number).unwrap()), 1).unwrap();
        }
        assert!(matches!(marks.admit(ReplicaId(9999), 1), Err(StorageError::Invalid { .. })));
        marks.retire(REPLICA).unwrap();
        marks.admit(ReplicaId(9999), 1).unwrap();
        assert_eq!(stored(&engine), None);
    }
}
