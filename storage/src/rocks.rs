//! Opens, reads and writes the node's RocksDB.
//! Invariant: there are three column families, whatever the number of shards, and all Raft writes reach the write-ahead
//! log through the log writer's thread.

mod scrub;
mod subcompactions;

use std::ops::ControlFlow;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use parking_lot::Mutex;
use rocksdb::properties::{CUR_SIZE_ALL_MEM_TABLES, ESTIMATE_PENDING_COMPACTION_BYTES, LIVE_SST_FILES_SIZE};
use rocksdb::{
    CStrLike, Cache, ColumnFamily, ColumnFamilyDescriptor, CompactOptions, DB, DBRawIterator, Env, ErrorKind,
    FlushOptions, ReadOptions, ReadTier, WriteBatch, WriteOptions,
};

use crate::batch::{Batch, Op};
use crate::blobs::{BlobFiles, BlobPolicy};
use crate::compression::WriteLoad;
use crate::engine::{BeforeStep, Durability, Engine, Family, NotCached, View, Visit};
use crate::error::StorageError;
use crate::mem::check_families;
use crate::rocks_options::{RocksOptions, db_options, family_options, log_buffers, pressure};
use crate::rocks_view::RocksView;

/// Smaller buffers are not flushed, because each new file brings the next compaction closer.
const RELEASED_BYTES_MIN: u64 = 512 << 10;

/// A deleted range that takes this much disk space gets a compaction of its own.
const RECLAIMED_BYTES_MIN: u64 = 512 << 20;
/// Maximum number of deleted ranges that wait for [`Engine::reclaim_space`]. Regular compactions handle the rest.
const DELETED_RANGES_MAX: usize = 1_024;

/// The RocksDB of a node.
pub struct RocksEngine {
    db: Arc<DB>,
    synced: WriteOptions,
    logged: WriteOptions,
    buffered: WriteOptions,
    cached: ReadOptions,
    options: RocksOptions,
    load: WriteLoad,
    /// See [`Engine::hurry_compactions`].
    is_hurried: Mutex<bool>,
    /// The current policy of each family.
    blobs: Mutex<[BlobPolicy; 3]>,
    /// The number of scrubs that are emptying the blob files.
    blob_collectors: AtomicUsize,
    deleted: Mutex<Vec<DeletedRange>>,
}

type DeletedRange = (Family, Vec<u8>, Vec<u8>);

impl RocksEngine {
    /// Opens the database in `dir`, or creates it. Only one process can use it at a time, because RocksDB locks the
    /// directory. Its files are encrypted if `dir` is in a directory that [`at_rest::Keyring`] has unlocked.
    /// # Errors
    /// `Io` when the directory cannot be used or another process uses it. `Corrupt` when RocksDB refuses its files: the
    /// replicas of this node must then be rebuilt from their peers.
    pub fn open(dir: &Path, options: RocksOptions) -> Result<Arc<dyn Engine>, StorageError> {
        let cache = Cache::new_lru_cache(options.block_cache_bytes);
        let families = Family::ALL
            .map(|family| ColumnFamilyDescriptor::new(name(family), family_options(family, &options, &cache)));
        start_compaction_threads(&options)?;
        crate::record_types::repair(dir)?;
        let db = DB::open_cf_descriptors(&db_options(dir, &options), dir, families)
            .map_err(|error| from_rocks("open", &error))?;
        Ok(Arc::new(RocksEngine::new(db, options)))
    }

    /// Opens the database of a stopped node for reading. No file in `dir` is changed.
    /// # Errors
    /// The errors of [`RocksEngine::open`], and `Io` when there is no database.
    pub fn open_read_only(dir: &Path) -> Result<Arc<dyn View>, StorageError> {
        crate::record_types::check(dir)?;
        let options = RocksOptions::default();
        let cache = Cache::new_lru_cache(options.block_cache_bytes);
        let families = Family::ALL
            .map(|family| ColumnFamilyDescriptor::new(name(family), family_options(family, &options, &cache)));
        let mut settings = db_options(dir, &options);
        settings.create_if_missing(false);
        settings.create_missing_column_families(false);
        let db = DB::open_cf_descriptors_read_only(&settings, dir, families, false)
            .map_err(|error| from_rocks("open", &error))?;
        Ok(Arc::new(RocksEngine::new(db, options)))
    }

    fn new(db: DB, options: RocksOptions) -> RocksEngine {
        let mut synced = WriteOptions::default();
        synced.set_sync(true);
        let mut buffered = WriteOptions::default();
        buffered.disable_wal(true);
        let mut cached = ReadOptions::default();
        cached.set_read_tier(ReadTier::BlockCache);
        RocksEngine {
            db: Arc::new(db),
            synced,
            logged: WriteOptions::default(),
            buffered,
            cached,
            options,
            load: WriteLoad::new(),
            is_hurried: Mutex::new(false),
            blobs: Mutex::default(),
            blob_collectors: AtomicUsize::new(0),
            deleted: Mutex::default(),
        }
    }

    fn handle(&self, family: Family) -> &ColumnFamily {
        Families::of(&self.db).handle(family)
    }

    /// A numeric property, or 0 if RocksDB cannot report it.
    fn property(&self, family: Family, name: impl CStrLike) -> u64 {
        self.db.property_int_value_cf(self.handle(family), name).ok().flatten().unwrap_or(0)
    }

    fn blob_files(&self, family: Family) -> BlobFiles {
        BlobFiles {
            count: self.property(family, "rocksdb.num-blob-files"),
            bytes: self.property(family, "rocksdb.live-blob-file-size"),
            garbage_bytes: self.property(family, "rocksdb.live-blob-file-garbage-size"),
        }
    }

    fn set_options(&self, family: Family, options: &[(&str, String)]) -> Result<(), StorageError> {
        let options: Vec<_> = options.iter().map(|(name, value)| (*name, value.as_str())).collect();
        self.db.set_options_cf(self.handle(family), &options).map_err(|error| from_rocks("change options", &error))
    }

    fn update_blob_policies(&self) -> Result<(), StorageError> {
        let mut current = self.blobs.lock();
        for family in [Family::Log, Family::State] {
            let policy = match self.blob_collectors.load(Ordering::Relaxed) > 0 {
                true => BlobPolicy::COLLECT_ALL,
                false => BlobPolicy::choose(self.load.is_peak(), self.blob_files(family)),
            };
            if policy != current[family as usize] {
                self.set_options(family, &policy.as_options())?;
                current[family as usize] = policy;
            }
        }
        Ok(())
    }

    /// The bytes of a range in tables, and in blob files.
    fn sizes_of(&self, family: Family, from: &[u8], to: &[u8]) -> (u64, u64) {
        let sizes = self.db.get_approximate_sizes_cf(self.handle(family), &[rocksdb::Range::new(from, to)]);
        let in_tables: u64 = sizes.into_iter().sum();
        // Blob files have no key ranges, so the range gets the same share of them as of the tables.
        let share = in_tables as f64 / self.property(family, LIVE_SST_FILES_SIZE).max(1) as f64;
        (in_tables, (self.blob_files(family).bytes as f64 * share.min(1.0)) as u64)
    }

    /// Compacts the deleted ranges that still take at least `bytes_min` on the disk.
    fn compact_deleted(&self, bytes_min: u64) {
        let deleted = std::mem::take(&mut *self.deleted.lock());
        for (family, from, to) in deleted {
            if self.bytes_of(family, &from, &to) >= bytes_min {
                let mut options = CompactOptions::default();
                options.set_exclusive_manual_compaction(false);
                self.db.compact_range_cf_opt(self.handle(family), Some(from), Some(to), &options);
            }
        }
    }

    /// Writes the memtables of `families` to files, and waits for it.
    fn flush(&self, families: &[&ColumnFamily]) -> Result<(), StorageError> {
        let mut options = FlushOptions::default();
        options.set_wait(true);
        self.db.flush_cfs_opt(families, &options).map_err(|error| from_rocks("flush", &error))
    }
}

impl View for RocksEngine {
    fn get(&self, family: Family, key: &[u8]) -> Result<Option<Vec<u8>>, StorageError> {
        self.db.get_cf(self.handle(family), key).map_err(|error| from_rocks("read", &error))
    }

    fn scan(&self, family: Family, from: &[u8], to: &[u8], visit: Visit<'_>) -> Result<(), StorageError> {
        if from >= to {
            return Ok(());
        }
        scan(self.db.raw_iterator_cf_opt(self.handle(family), read_options(from, to)), from, visit)
    }

    fn scan_back(&self, family: Family, from: &[u8], to: &[u8], visit: Visit<'_>) -> Result<(), StorageError> {
        if from >= to {
            return Ok(());
        }
        scan_back(self.db.raw_iterator_cf_opt(self.handle(family), read_options(from, to)), visit)
    }
}

impl Engine for RocksEngine {
    fn get_cached(&self, family: Family, key: &[u8]) -> Result<Option<Vec<u8>>, NotCached> {
        match self.db.get_cf_opt(self.handle(family), key, &self.cached) {
            // Some versions of RocksDB return an empty value on a cache miss.
            Ok(found) if found.as_ref().is_none_or(|value| !value.is_empty()) => Ok(found),
            _ => Err(NotCached),
        }
    }

    fn write_ref(&self, batch: &Batch, durability: Durability) -> Result<(), StorageError> {
        check_families(batch, durability)?;
        // Checkpoints and snapshots write state in this way.
        if durability == Durability::Buffered {
            self.load.count(batch.bytes());
        }
        // Look up the three families once per batch instead of once per row.
        let handles = Family::ALL.map(|family| self.handle(family));
        // Each record has a tag, a family number and two lengths before its bytes.
        let mut rows = WriteBatch::with_capacity_bytes(64 + batch.bytes() + 12 * batch.len());
        let mut deleted = Vec::new();
        for op in batch.ops() {
            match op {
                Op::Put { family, key, value } => rows.put_cf(handles[family as usize], key, value),
                Op::Delete { family, key } => rows.delete_cf(handles[family as usize], key),
                Op::DeleteRange { family, from, to } => {
                    rows.delete_range_cf(handles[family as usize], from, to);
                    deleted.push((family, from.to_vec(), to.to_vec()));
                }
            }
        }
        let options = match durability {
            Durability::Buffered => &self.buffered,
            Durability::Logged => &self.logged,
            Durability::Synced => &self.synced,
        };
        self.db.write_opt(rows, options).map_err(|error| from_rocks("write", &error))?;
        if !deleted.is_empty() {
            let mut all = self.deleted.lock();
            all.extend(deleted);
            all.truncate(DELETED_RANGES_MAX);
        }
        Ok(())
    }

    fn flush_state(&self) -> Result<(), StorageError> {
        self.flush(&[self.handle(Family::State)])
    }

    fn flush_all(&self) -> Result<(), StorageError> {
        self.flush(&Family::ALL.map(|family| self.handle(family)))
    }

    fn compaction_debt_bytes(&self) -> u64 {
        Family::ALL.into_iter().map(|family| self.property(family, ESTIMATE_PENDING_COMPACTION_BYTES)).sum()
    }

    fn write_pressure(&self) -> f64 {
        let of = |family| {
            let files = self.property(family, "rocksdb.num-files-at-level0");
            pressure(family, files, self.property(family, ESTIMATE_PENDING_COMPACTION_BYTES))
        };
        Family::ALL.into_iter().map(of).fold(0.0, f64::max)
    }

    fn release_memory(&self) -> Result<(), StorageError> {
        let handles = Family::ALL.map(|family| self.handle(family));
        let mut buffered = 0;
        for handle in handles {
            let bytes = self.db.property_int_value_cf(handle, CUR_SIZE_ALL_MEM_TABLES);
            buffered += bytes.map_err(|error| from_rocks("read", &error))?.unwrap_or(0);
        }
        if buffered >= RELEASED_BYTES_MIN {
            // Flush all families together, so that the write-ahead log is deleted too and the next start does not read
            // it.
            self.flush_all()?;
        }
        trim_c_heap();
        Ok(())
    }

    fn extend_wal(&self) -> Result<(), StorageError> {
        crate::wal_length::extend(self.db.path())
    }

    fn adapt_to_load(&self, elapsed: Duration) -> Result<(), StorageError> {
        if self.load.choose(elapsed, self.write_pressure() > 0.0).is_some() {
            self.update_compression()?;
            self.set_options(Family::Log, &log_buffers(&self.options, self.load.is_peak()))?;
        }
        self.update_blob_policies()
    }

    fn view(&self) -> Arc<dyn View> {
        Arc::new(RocksView::new(self.db.clone()))
    }

    fn bytes_of(&self, family: Family, from: &[u8], to: &[u8]) -> u64 {
        let (in_tables, in_blobs) = self.sizes_of(family, from, to);
        in_tables + in_blobs
    }

    fn raw_bytes_of(&self, family: Family, from: &[u8], to: &[u8]) -> u64 {
        let properties = self.db.property_value_cf(self.handle(family), "rocksdb.aggregated-table-properties");
        let properties = properties.ok().flatten().unwrap_or_default();
        let number = |name: &str| {
            let value = properties.split("; ").find_map(|pair| pair.strip_prefix(name)?.strip_prefix('='));
            value.and_then(|value| value.parse::<f64>().ok()).unwrap_or(0.0)
        };
        let ratio = (number("raw key size") + number("raw value size")) / number("data block size").max(1.0);
        let (in_tables, in_blobs) = self.sizes_of(family, from, to);
        (in_tables as f64 * ratio.max(1.0)) as u64 + in_blobs
    }

    fn reclaim_space(&self) {
        self.compact_deleted(RECLAIMED_BYTES_MIN);
    }

    fn sequence(&self) -> u64 {
        self.db.latest_sequence_number()
    }

    fn has_view_before(&self, sequence: u64) -> bool {
        // The property is 0 if there is no view.
        (1..sequence).contains(&self.property(Family::State, "rocksdb.oldest-snapshot-sequence"))
    }

    fn scrub(&self, state_prefixes: &[Vec<u8>], before_step: BeforeStep<'_>) -> Result<(), StorageError> {
        self.scrub_files(state_prefixes, scrub::WHOLE_BYTES_MAX, before_step)
    }

    fn scrub_bytes(&self, state_prefixes: &[Vec<u8>]) -> Result<u64, StorageError> {
        self.affected_bytes(state_prefixes, scrub::WHOLE_BYTES_MAX)
    }

    fn hurry_compactions(&self, is_on: bool) -> Result<(), StorageError> {
        *self.is_hurried.lock() = is_on;
        subcompactions::enable(&self.db, is_on).and(self.update_compression())
    }
}

/// Finds column families of an open database.
pub(crate) struct Families<'a>(&'a DB);

impl<'a> Families<'a> {
    pub(crate) fn of(db: &'a DB) -> Families<'a> {
        Families(db)
    }

    pub(crate) fn handle(&self, family: Family) -> &'a ColumnFamily {
        self.0.cf_handle(name(family)).expect("open() created every family of Family::ALL and nothing drops one")
    }
}

/// Options for reads that stay within `from <= key < to`.
pub(crate) fn read_options(from: &[u8], to: &[u8]) -> ReadOptions {
    let mut options = ReadOptions::default();
    options.set_iterate_lower_bound(from);
    options.set_iterate_upper_bound(to);
    options
}

pub(crate) fn scan(mut rows: DBRawIterator<'_>, from: &[u8], visit: Visit<'_>) -> Result<(), StorageError> {
    rows.seek(from);
    while let Some((key, value)) = rows.item() {
        if visit(key, value) == ControlFlow::Break(()) {
            return Ok(());
        }
        rows.next();
    }
    rows.status().map_err(|error| from_rocks("scan", &error))
}

pub(crate) fn scan_back(mut rows: DBRawIterator<'_>, visit: Visit<'_>) -> Result<(), StorageError> {
    rows.seek_to_last();
    while let Some((key, value)) = rows.item() {
        if visit(key, value) == ControlFlow::Break(()) {
            return Ok(());
        }
        rows.prev();
    }
    rows.status().map_err(|error| from_rocks("scan", &error))
}

/// RocksDB reports a full disk only in the text of its error.
pub(crate) fn from_rocks(what: &'static str, error: &rocksdb::Error) -> StorageError {
    let cause = error.to_string();
    if cause.contains("No space left") || cause.contains("Space limit") {
        return StorageError::NoSpace { cause };
    }
    match error.kind() {
        ErrorKind::Corruption => StorageError::Corrupt { what: cause },
        _ => StorageError::Io { what, cause },
    }
}

/// Starts the compaction threads with a lower priority, because a compaction keeps a core busy for seconds and no
/// message waits for it. RocksDB's own setting supports only the lowest priority, so the threads inherit their priority
/// from one of ours. Flushes run on other threads.
fn start_compaction_threads(options: &RocksOptions) -> Result<(), StorageError> {
    let mut env = Env::new().map_err(|error| from_rocks("open", &error))?;
    std::thread::scope(|scope| {
        scope.spawn(|| {
            crate::lower_thread_priority();
            env.set_background_threads(options.compaction_threads());
        });
    });
    Ok(())
}

/// Returns free pages of the C library's heap to the system. RocksDB allocates there, and glibc by itself returns only
/// the heap's end.
fn trim_c_heap() {
    #[cfg(all(target_os = "linux", target_env = "gnu"))]
    {
        // SAFETY: this is the signature in glibc's `malloc.h`. The function takes no pointer and locks each arena
        // itself.
        #[allow(unsafe_code)]
        unsafe extern "C" {
            safe fn malloc_trim(pad: usize) -> std::ffi::c_int;
        }
        malloc_trim(0);
    }
}

fn name(family: Family) -> &'static str {
    match family {
        Family::Log => "log",
        Family::State => "state",
        Family::Meta => "meta",
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pressure_rises_with_the_files_that_wait_for_compaction() {
        let dir = tempfile::tempdir().unwrap();
        let options = db_options(dir.path(), &RocksOptions::default());
        let engine = RocksEngine::new(
            DB::open_cf(&options, dir.path(), Family::ALL.map(name)).unwrap(),
            RocksOptions::default(),
        );
        engine.set_options(Family::State, &[("disable_auto_compactions", "true".into())]).unwrap();
        let percent = [(); 5].map(|()| {
            for _ in 0..8 {
                engine.db.put_cf(engine.handle(Family::State), "key", "value").unwrap();
                engine.flush_state().unwrap();
            }
            (engine.write_pressure() * 100.0) as u32
        });
        assert_eq!(percent, [0, 0, 50, 100, 100]);
    }

    /// An engine with 8 MB of compressible state rows in files.
    fn filled(dir: &Path) -> RocksEngine {
        let db = DB::open_cf(&db_options(dir, &RocksOptions::default()), dir, Family::ALL.map(name)).unwrap();
        let engine = RocksEngine::new(db, RocksOptions::default());
        engine.set_options(Family::State, &[("compression", "kLZ4Compression".into())]).unwrap();
        for row in 0..8_000 {
            engine.db.put_cf(engine.handle(Family::State), format!("k{row:05}"), [b'x'; 1_000]).unwrap();
        }
        engine.flush_state().unwrap();
        engine
    }

    #[test]
    fn raw_size_is_the_size_before_compression() {
        let dir = tempfile::tempdir().unwrap();
        let engine = filled(dir.path());
        assert!(engine.bytes_of(Family::State, b"k", b"l") < 1_000_000);
        assert!((7_000_000..11_000_000).contains(&engine.raw_bytes_of(Family::State, b"k", b"l")));
    }

    #[test]
    fn a_deleted_range_frees_its_space_without_further_writes() {
        let dir = tempfile::tempdir().unwrap();
        let engine = filled(dir.path());
        let mut batch = Batch::new();
        batch.delete_range(Family::State, b"k", b"l");
        engine.write(batch, Durability::Buffered).unwrap();
        assert!(engine.property(Family::State, LIVE_SST_FILES_SIZE) > 50_000);
        engine.compact_deleted(50_000);
        assert!(engine.property(Family::State, LIVE_SST_FILES_SIZE) < 5_000);
    }

    #[test]
    fn pressure_rises_with_compaction_debt() {
        assert_eq!([8, 20, 64].map(|gib| (pressure(Family::State, 0, gib << 30) * 100.0) as u32), [0, 50, 100]);
    }
}
