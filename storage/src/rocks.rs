//! Opens and configures a node's one RocksDB.
//! Invariant: there are three column families, whatever the number of shards, and all Raft writes reach the write-ahead log through the log writer's thread.
//!
//! Settings that are easy to break by mistake:
//! - No FIFO compaction: it deletes the oldest file, which may hold rows of an idle shard that are still needed.
//! - Point-in-time recovery: RocksDB stops at the first damaged record of its write-ahead log and opens what was before it. It accepts an emptied or shortened
//!   log as complete, which is why the watermarks exist.
//! - No prefix bloom filter: all keys of a replica begin with the same eight bytes, so it would always match. `get` uses the whole-key filter. Each scan gives
//!   RocksDB both of its ends, so that it does not step through the tombstones of neighbouring rows.

use std::ops::ControlFlow;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use rocksdb::properties::{CUR_SIZE_ALL_MEM_TABLES, ESTIMATE_PENDING_COMPACTION_BYTES};
use rocksdb::{
    BlockBasedOptions, Cache, ColumnFamily, ColumnFamilyDescriptor, DB, DBCompressionType, DBRawIterator,
    DBRecoveryMode, Env, ErrorKind, FlushOptions, Options, ReadOptions, ReadTier, WriteBatch, WriteOptions,
};

use crate::batch::{Batch, Op};
use crate::compression::{Compression, WriteLoad};
use crate::engine::{Durability, Engine, Family, NotCached, View, Visit};
use crate::error::StorageError;
use crate::mem::check_families;
use crate::rocks_view::RocksView;

const MIB: usize = 1 << 20;

/// So many flushed files start a compaction, in place of RocksDB's 4. Each compaction rewrites the level below them, so it should have much to add.
/// Together with uncompressed flushes, this gave a fifth more throughput over 30 s at 4,096 messages in flight (one run each).
const L0_COMPACTION_TRIGGER: i32 = 8;
/// With so many flushed files RocksDB slows down all writes, the Raft log's too, in place of its 20. Up to there a burst leaves compactions for later.
const L0_SLOWDOWN_TRIGGER: i32 = 32;
/// With so many, writes wait for a compaction.
const L0_STOP_TRIGGER: i32 = 48;

/// Fewer buffered bytes are not worth a file: each brings the next compaction nearer.
const RELEASED_BYTES_MIN: u64 = 512 << 10;

/// Memory and file limits of a node's database. The defaults fit a node with 2 GiB of memory: buffers and cache use at most about 400 MiB.
#[derive(Debug, Clone)]
pub struct RocksOptions {
    /// Block cache shared by all families, in bytes. Default 64 MiB.
    pub block_cache_bytes: usize,
    /// Log rows that are buffered in memory before they are written to a file, in bytes. Up to three such buffers exist. Default 64 MiB.
    pub log_buffer_bytes: usize,
    /// State rows that are buffered in memory before they are written to a file, in bytes. Up to three such buffers exist. Default 32 MiB.
    pub state_buffer_bytes: usize,
    /// Total size of the write-ahead log files, in bytes. Above it, the families that need the oldest file are flushed. Default 256 MiB.
    pub wal_bytes_max: u64,
    /// Most table files that are kept open. Default 512.
    pub open_files_max: i32,
    /// Threads for flushes and compactions. Default 2.
    pub background_jobs_max: i32,
}

impl Default for RocksOptions {
    fn default() -> RocksOptions {
        RocksOptions {
            block_cache_bytes: 64 * MIB,
            log_buffer_bytes: 64 * MIB,
            state_buffer_bytes: 32 * MIB,
            wal_bytes_max: 256 * MIB as u64,
            open_files_max: 512,
            background_jobs_max: 2,
        }
    }
}

/// The RocksDB of a node.
pub struct RocksEngine {
    db: Arc<DB>,
    synced: WriteOptions,
    logged: WriteOptions,
    buffered: WriteOptions,
    cached: ReadOptions,
    load: WriteLoad,
}

impl RocksEngine {
    /// Opens the database in `dir`, or creates it. Only one process can use it at a time, because RocksDB locks the directory.
    /// Its files are encrypted if `dir` is in a directory that [`at_rest::Keyring`] has unlocked.
    /// # Errors
    /// `Io` when the directory cannot be used or another process uses it. `Corrupt` when RocksDB refuses its files: the replicas of this node must then be
    /// rebuilt from their peers.
    pub fn open(dir: &Path, options: RocksOptions) -> Result<Arc<dyn Engine>, StorageError> {
        let cache = Cache::new_lru_cache(options.block_cache_bytes);
        let families = Family::ALL
            .map(|family| ColumnFamilyDescriptor::new(name(family), family_options(family, &options, &cache)));
        start_compaction_thread()?;
        crate::record_types::repair(dir)?;
        let db = DB::open_cf_descriptors(&db_options(dir, &options), dir, families)
            .map_err(|error| from_rocks("open", &error))?;
        Ok(Arc::new(RocksEngine::new(db)))
    }

    /// Opens the database of a stopped node for reading. No file in `dir` is changed.
    /// # Errors
    /// Those of [`RocksEngine::open`], and `Io` when there is no database.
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
        Ok(Arc::new(RocksEngine::new(db)))
    }

    fn new(db: DB) -> RocksEngine {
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
            load: WriteLoad::new(),
        }
    }

    fn handle(&self, family: Family) -> &ColumnFamily {
        Families::of(&self.db).handle(family)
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
            // Some versions of RocksDB answered a miss of their cache with an empty value.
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
        for op in batch.ops() {
            match op {
                Op::Put { family, key, value } => rows.put_cf(handles[family as usize], key, value),
                Op::Delete { family, key } => rows.delete_cf(handles[family as usize], key),
                Op::DeleteRange { family, from, to } => rows.delete_range_cf(handles[family as usize], from, to),
            }
        }
        let options = match durability {
            Durability::Buffered => &self.buffered,
            Durability::Logged => &self.logged,
            Durability::Synced => &self.synced,
        };
        self.db.write_opt(rows, options).map_err(|error| from_rocks("write", &error))
    }

    fn flush_state(&self) -> Result<(), StorageError> {
        self.flush(&[self.handle(Family::State)])
    }

    fn flush_all(&self) -> Result<(), StorageError> {
        self.flush(&Family::ALL.map(|family| self.handle(family)))
    }

    fn compaction_debt_bytes(&self) -> u64 {
        let debt =
            |family| self.db.property_int_value_cf(self.handle(family), ESTIMATE_PENDING_COMPACTION_BYTES).ok()?;
        Family::ALL.into_iter().filter_map(debt).sum()
    }

    fn release_memory(&self) -> Result<(), StorageError> {
        let handles = Family::ALL.map(|family| self.handle(family));
        let mut buffered = 0;
        for handle in handles {
            let bytes = self.db.property_int_value_cf(handle, CUR_SIZE_ALL_MEM_TABLES);
            buffered += bytes.map_err(|error| from_rocks("read", &error))?.unwrap_or(0);
        }
        if buffered >= RELEASED_BYTES_MIN {
            // All families together, so that the write-ahead log is deleted, too, and the next start does not read it.
            self.flush_all()?;
        }
        trim_c_heap();
        Ok(())
    }

    fn extend_wal(&self) -> Result<(), StorageError> {
        crate::wal_length::extend(self.db.path())
    }

    fn adapt_compression(&self, elapsed: Duration) -> Result<(), StorageError> {
        let Some((name, value)) = self.load.choose(elapsed).map(Compression::as_option) else { return Ok(()) };
        let changed = self.db.set_options_cf(self.handle(Family::State), &[(name, &value)]);
        changed.map_err(|error| from_rocks("change the compression", &error))
    }

    fn view(&self) -> Arc<dyn View> {
        Arc::new(RocksView::new(self.db.clone()))
    }

    fn bytes_of(&self, family: Family, from: &[u8], to: &[u8]) -> u64 {
        self.db.get_approximate_sizes_cf(self.handle(family), &[rocksdb::Range::new(from, to)]).into_iter().sum()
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

/// Starts the process's thread for compactions with a lower priority: a compaction keeps a core busy for seconds, and no message waits for it.
/// RocksDB's own setting knows only the lowest priority, so the thread inherits it from one of ours. Flushes have another thread.
fn start_compaction_thread() -> Result<(), StorageError> {
    let mut env = Env::new().map_err(|error| from_rocks("open", &error))?;
    std::thread::scope(|scope| {
        scope.spawn(|| {
            crate::lower_thread_priority();
            env.set_background_threads(1);
        });
    });
    Ok(())
}

/// Returns free pages of the C library's heap to the system. RocksDB allocates there, and glibc by itself returns only the heap's end.
fn trim_c_heap() {
    #[cfg(all(target_os = "linux", target_env = "gnu"))]
    {
        // SAFETY: this is the signature in glibc's `malloc.h`. The function takes no pointer and locks each arena itself.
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

fn db_options(dir: &Path, options: &RocksOptions) -> Options {
    let mut db = Options::default();
    if at_rest::Keyring::of(dir).is_some() {
        db.set_env(&crate::encrypted::env());
    }
    db.create_if_missing(true);
    db.create_missing_column_families(true);
    db.set_max_total_wal_size(options.wal_bytes_max);
    db.set_wal_recovery_mode(DBRecoveryMode::PointInTime);
    db.set_max_open_files(options.open_files_max);
    db.set_max_background_jobs(options.background_jobs_max);
    // Large background files are written to the disk one megabyte at a time. Otherwise their final sync would delay the log writer's.
    db.set_bytes_per_sync(MIB as u64);
    db.set_keep_log_file_num(3);
    db.set_max_log_file_size(4 * MIB);
    db.set_stats_dump_period_sec(0);
    db
}

fn family_options(family: Family, options: &RocksOptions, cache: &Cache) -> Options {
    let mut table = BlockBasedOptions::default();
    table.set_block_cache(cache);
    table.set_format_version(5);
    // Index and filter blocks are part of the cache. Otherwise memory would grow with the data.
    table.set_cache_index_and_filter_blocks(true);
    table.set_pin_l0_filter_and_index_blocks_in_cache(true);
    let mut family_options = Options::default();
    family_options.set_level_compaction_dynamic_level_bytes(true);
    family_options.set_max_write_buffer_number(3);
    family_options.set_level_zero_file_num_compaction_trigger(L0_COMPACTION_TRIGGER);
    family_options.set_level_zero_slowdown_writes_trigger(L0_SLOWDOWN_TRIGGER);
    family_options.set_level_zero_stop_writes_trigger(L0_STOP_TRIGGER);
    match family {
        Family::Log => {
            // Log rows are written once and mostly purged before a compaction. Their bodies may already be compressed. Rows are only scanned, never read with
            // `get`.
            table.set_block_size(32 << 10);
            family_options.set_write_buffer_size(options.log_buffer_bytes);
            // Flushed files also start a compaction when they are larger than this together.
            family_options.set_max_bytes_for_level_base(options.log_buffer_bytes as u64 * L0_COMPACTION_TRIGGER as u64);
            family_options.set_compression_type(DBCompressionType::None);
        }
        Family::State => {
            table.set_block_size(8 << 10);
            table.set_bloom_filter(10.0, false);
            table.set_whole_key_filtering(true);
            family_options.set_write_buffer_size(options.state_buffer_bytes);
            // Flushes do not compress: writes wait for them, and the next compaction reads their files again.
            family_options.set_compression_per_level(&[DBCompressionType::None, DBCompressionType::Lz4]);
            Compression::STRONG.set_in(&mut family_options);
        }
        Family::Meta => family_options.set_write_buffer_size(2 * MIB),
    }
    family_options.set_block_based_table_factory(&table);
    family_options
}
