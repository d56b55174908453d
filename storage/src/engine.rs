//! The interface between this crate and its database.
//! Invariant: a batch is stored completely or not at all, before and after a crash.

use std::ops::ControlFlow;
use std::sync::Arc;
use std::time::Duration;

use crate::batch::Batch;
use crate::error::StorageError;

/// A key space in the node's database. All replicas share it, so there is no family per shard.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Family {
    /// Raft log rows.
    Log,
    /// Rows of the state machines.
    State,
    /// Votes, purge points, incarnation rows and state pointers. These rows are few and small.
    Meta,
}

impl Family {
    pub(crate) const ALL: [Family; 3] = [Family::Log, Family::State, Family::Meta];
}

/// Whether a batch survives a crash.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Durability {
    /// Not in the write-ahead log: lost in a crash unless [`Engine::flush_state`] ran after it. Only for batches of the
    /// state family, whose rows can be rebuilt from the Raft log.
    Buffered,
    /// In the write-ahead log, but not synced: lost in a power cut unless a later batch was synced.
    Logged,
    /// On the disk when the call returns, together with every `Logged` batch before it.
    Synced,
}

/// Called for each row of a scan with its key and value; `Break` ends the scan.
pub type Visit<'a> = &'a mut dyn FnMut(&[u8], &[u8]) -> ControlFlow<()>;

/// The row cannot be looked up without reading from the disk.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct NotCached;

/// A source of rows: the live database or a point-in-time snapshot of it.
pub trait View: Send + Sync {
    /// The value under `key`.
    /// # Errors
    /// `Io` or `Corrupt` when the database cannot be read.
    fn get(&self, family: Family, key: &[u8]) -> Result<Option<Vec<u8>>, StorageError>;

    /// Visits the rows with `from <= key < to` in ascending order.
    /// # Errors
    /// `Io` or `Corrupt` when the database cannot be read.
    fn scan(&self, family: Family, from: &[u8], to: &[u8], visit: Visit<'_>) -> Result<(), StorageError>;

    /// Like [`View::scan`], for rows that are read often and should stay in the cache.
    /// # Errors
    /// `Io` or `Corrupt` when the database cannot be read.
    fn scan_and_cache(&self, family: Family, from: &[u8], to: &[u8], visit: Visit<'_>) -> Result<(), StorageError> {
        self.scan(family, from, to, visit)
    }

    /// Visits the rows with `from <= key < to` in descending order.
    /// # Errors
    /// `Io` or `Corrupt` when the database cannot be read.
    fn scan_back(&self, family: Family, from: &[u8], to: &[u8], visit: Visit<'_>) -> Result<(), StorageError>;
}

/// The database of a node. It is implemented by RocksDB and, for tests, by an in-memory map that can lose data, fail
/// and fill up.
pub trait Engine: View + 'static {
    /// The same as [`View::get`], but it never waits for the disk.
    /// # Errors
    /// `NotCached`: call [`View::get`] instead, which also reports any other error.
    fn get_cached(&self, family: Family, key: &[u8]) -> Result<Option<Vec<u8>>, NotCached>;

    /// Writes the batch. See [`Durability`] for what a crash may remove.
    /// # Errors
    /// `NoSpace`, `Io`, `Corrupt`: an unknown part of the batch reached the disk. `Invalid` for a `Buffered` batch
    /// outside the state family.
    fn write_ref(&self, batch: &Batch, durability: Durability) -> Result<(), StorageError>;

    /// The same as [`Engine::write_ref`], for a batch that is not needed afterwards.
    /// # Errors
    /// The errors of [`Engine::write_ref`].
    fn write(&self, batch: Batch, durability: Durability) -> Result<(), StorageError> {
        self.write_ref(&batch, durability)
    }

    /// Makes all `Buffered` batches so far survive a crash. Takes as long as writing the buffered bytes (up to a
    /// second).
    /// # Errors
    /// `NoSpace`, `Io`.
    fn flush_state(&self) -> Result<(), StorageError>;

    /// Flushes all buffered rows to files, so that the current write-ahead logs are deleted.
    /// # Errors
    /// `NoSpace`, `Io`.
    fn flush_all(&self) -> Result<(), StorageError> {
        self.flush_state()
    }

    /// An estimate of the bytes that compactions must rewrite to catch up.
    fn compaction_debt_bytes(&self) -> u64 {
        0
    }

    /// How close the engine is to stalling writes: 0 while compactions keep up, and 1 when it begins to stall.
    fn write_pressure(&self) -> f64 {
        0.0
    }

    /// Flushes the buffered rows to files, unless there are only a few, and returns their memory to the system. Takes
    /// up to a few seconds.
    /// # Errors
    /// `NoSpace`, `Io`.
    fn release_memory(&self) -> Result<(), StorageError>;

    /// Makes small `Synced` writes faster, by preallocating the current write-ahead log file. Call it every few
    /// seconds.
    /// # Errors
    /// `NoSpace`, `Io`.
    fn extend_wal(&self) -> Result<(), StorageError>;

    /// Reduces the work of compactions during a peak of writes. Call it every few seconds; `elapsed` is the time since
    /// the last call.
    /// # Errors
    /// `NoSpace`, `Io`.
    fn adapt_to_load(&self, elapsed: Duration) -> Result<(), StorageError>;

    /// Returns a view that later writes do not change. It keeps deleted rows on the disk until it is dropped.
    fn view(&self) -> Arc<dyn View>;

    /// The approximate size on the disk of the rows with `from <= key < to`, in bytes. Rows that are still in memory
    /// may be left out.
    fn bytes_of(&self, family: Family, from: &[u8], to: &[u8]) -> u64;

    /// Like [`Engine::bytes_of`], before compression. May read the index of every file.
    fn raw_bytes_of(&self, family: Family, from: &[u8], to: &[u8]) -> u64 {
        self.bytes_of(family, from, to)
    }

    /// Frees the disk space of the large ranges that were deleted since the last call. May take minutes.
    /// Regular compactions would do that only after enough new writes.
    fn reclaim_space(&self) {}

    /// A number that increases with every write.
    fn sequence(&self) -> u64 {
        0
    }

    /// Whether a view is open that was created before this [`Engine::sequence`].
    fn has_view_before(&self, _sequence: u64) -> bool {
        false
    }

    /// Removes deleted and overwritten rows from all files: the state rows with these prefixes, and the log rows of
    /// their replicas. Rows that an open view can read are kept. May take hours. Several calls may run at a time.
    /// # Errors
    /// `NoSpace`, `Io`, and those of `before_step`.
    fn scrub(&self, _state_prefixes: &[Vec<u8>], _before_step: BeforeStep<'_>) -> Result<(), StorageError> {
        Ok(())
    }

    /// An estimate of the bytes on the disk that [`Engine::scrub`] would rewrite. The prefixes are sorted, and none
    /// begins with another.
    /// # Errors
    /// `Io`.
    fn scrub_bytes(&self, _state_prefixes: &[Vec<u8>]) -> Result<u64, StorageError> {
        Ok(0)
    }

    /// While this is on, compactions use all cores, compete with messages for them, and write larger files.
    /// # Errors
    /// `NoSpace`, `Io`.
    fn hurry_compactions(&self, _is_on: bool) -> Result<(), StorageError> {
        Ok(())
    }
}

/// A callback that runs before each compaction of a scrub, with the free bytes that it needs on the disk. It may block
/// to pause the scrub, or return an error to end it.
pub type BeforeStep<'a> = &'a dyn Fn(u64) -> Result<(), StorageError>;
