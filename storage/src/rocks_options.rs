//! The options of a node's RocksDB, and the limits at which writes are slowed.
//! Invariant: write pressure reaches its maximum before RocksDB slows writes because compactions are behind.
//!
//! Settings that are easy to break by mistake:
//! - No FIFO compaction: it deletes the oldest file, which may hold rows of an idle shard that are still needed.
//! - Point-in-time recovery: RocksDB stops at the first damaged record of its write-ahead log and keeps the records
//!   before it. It accepts an emptied or truncated log as complete, which is why the watermarks exist.
//! - No prefix bloom filter: all keys of a replica begin with the same eight bytes, so it would always match. `get`
//!   uses the whole-key filter. Each scan sets both bounds, so that RocksDB does not step through the tombstones of
//!   neighbouring rows.

use std::path::Path;

use rocksdb::{BlockBasedIndexType, BlockBasedOptions, Cache, DBCompressionType, DBRecoveryMode, Options};

use crate::blobs::{BLOB_BYTES_MIN, GARBAGE_SHARE_MAX};
use crate::compression::Compression;
use crate::engine::Family;

const MIB: usize = 1 << 20;

/// The smallest block cache, in MiB.
pub const CACHE_MIB_MIN: usize = 16;
/// By default, a node's memory is this many times its block cache.
const CACHE_SHARE: u64 = 8;
/// The most threads for flushes and compactions.
const BACKGROUND_JOBS_MAX: usize = 8;

/// The number of flushed files that starts a compaction (RocksDB's default is 4). Each compaction rewrites the level
/// below, so it should merge a lot of new data. Together with uncompressed flushes, this gave a fifth more throughput
/// over 30 s at 4,096 messages in flight (one run each).
const L0_COMPACTION_TRIGGER: i32 = 8;
/// Write pressure begins above this many flushed files, and reaches its maximum at `L0_SLOWDOWN_TRIGGER`.
const L0_PRESSURE_TRIGGER: i32 = 16;
/// The number of flushed files at which RocksDB throttles all writes, including the Raft log's (its default is 20).
/// Below it, a burst of writes can defer compactions.
const L0_SLOWDOWN_TRIGGER: i32 = 32;
/// The number of flushed files at which writes block until a compaction finishes.
const L0_STOP_TRIGGER: i32 = 48;
/// The compaction debt of a family at which write pressure begins, and at which it is full. RocksDB slows down writes
/// at 64 GiB.
const DEBT_PRESSURE_BYTES: (u64, u64) = (8 << 30, 32 << 30);
/// Write buffers per family.
const BUFFERS: i32 = 3;
/// The share of a state buffer that its filter takes. New sessions and customers look up many rows that do not exist.
const BUFFER_FILTER_SHARE: f64 = 0.01;
/// During a peak, each log buffer is split into this many, because syncs wait behind a large flush.
const PEAK_LOG_PARTS: i32 = 4;
/// RocksDB spreads flushes and compactions over time. It raises their rate while they wait for it, from a twentieth of
/// this value.
const BACKGROUND_BYTES_PER_S_MAX: i64 = 2_000 << 20;
/// At the lowest rate, this allows bursts of half a megabyte.
const BACKGROUND_REFILL_MICROS: i64 = 5_000;
/// A compaction goes before a waiting flush once in this many turns. This is RocksDB's default.
const BACKGROUND_FAIRNESS: i32 = 10;

/// Memory and file limits of a node's database. The defaults fit a node with 2 GiB of memory: buffers and cache use at
/// most about 400 MiB.
#[derive(Debug, Clone)]
pub struct RocksOptions {
    /// Block cache shared by all families, in bytes. Default 64 MiB.
    pub block_cache_bytes: usize,
    /// Log rows that are buffered in memory before they are written to a file, in bytes. Up to three such buffers
    /// exist. Default 64 MiB.
    pub log_buffer_bytes: usize,
    /// State rows that are buffered in memory before they are written to a file, in bytes. Up to three such buffers
    /// exist. Default 32 MiB.
    pub state_buffer_bytes: usize,
    /// Total size of the write-ahead log files, in bytes. Above it, the families that need the oldest file are flushed.
    /// Default 256 MiB.
    pub wal_bytes_max: u64,
    /// Maximum number of open table files. Default 512.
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

impl RocksOptions {
    /// The options for a node with this many cores, and this much memory if that is known.
    pub fn for_machine(cores: usize, memory_bytes: Option<u64>) -> RocksOptions {
        let defaults = RocksOptions::default();
        let share = memory_bytes.and_then(|bytes| usize::try_from(bytes / CACHE_SHARE).ok());
        RocksOptions {
            block_cache_bytes: share.map_or(defaults.block_cache_bytes, |bytes| bytes.max(CACHE_MIB_MIN * MIB)),
            background_jobs_max: (cores / 2).clamp(2, BACKGROUND_JOBS_MAX) as i32,
            ..defaults
        }
    }

    /// RocksDB uses a quarter of its background jobs for flushes, and the rest for compactions.
    pub(crate) fn compaction_threads(&self) -> i32 {
        (self.background_jobs_max - (self.background_jobs_max / 4).max(1)).max(1)
    }
}

pub(crate) fn db_options(dir: &Path, options: &RocksOptions) -> Options {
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
    // Large background files are written to the disk one megabyte at a time. Otherwise their final sync would delay the
    // log writer's.
    db.set_bytes_per_sync(MIB as u64);
    // A flush at the disk's full speed would make every sync wait, for example once per second during a shard's copy.
    db.set_auto_tuned_ratelimiter(BACKGROUND_BYTES_PER_S_MAX, BACKGROUND_REFILL_MICROS, BACKGROUND_FAIRNESS);
    db.set_keep_log_file_num(3);
    db.set_max_log_file_size(4 * MIB);
    db.set_stats_dump_period_sec(0);
    db
}

pub(crate) fn family_options(family: Family, options: &RocksOptions, cache: &Cache) -> Options {
    let mut table = BlockBasedOptions::default();
    table.set_block_cache(cache);
    table.set_format_version(5);
    // Index and filter blocks are part of the cache. Otherwise memory would grow with the data.
    table.set_cache_index_and_filter_blocks(true);
    table.set_pin_l0_filter_and_index_blocks_in_cache(true);
    let mut family_options = Options::default();
    family_options.set_level_compaction_dynamic_level_bytes(true);
    family_options.set_max_write_buffer_number(BUFFERS);
    family_options.set_level_zero_file_num_compaction_trigger(L0_COMPACTION_TRIGGER);
    family_options.set_level_zero_slowdown_writes_trigger(L0_SLOWDOWN_TRIGGER * file_parts(family));
    family_options.set_level_zero_stop_writes_trigger(L0_STOP_TRIGGER * file_parts(family));
    family_options.set_min_blob_size(BLOB_BYTES_MIN);
    family_options.set_blob_gc_force_threshold(GARBAGE_SHARE_MAX);
    match family {
        Family::Log => {
            // Log rows are written once and mostly purged before a compaction. Their bodies may already be compressed.
            // Rows are only scanned, never read with `get`.
            table.set_block_size(32 << 10);
            family_options.set_write_buffer_size(options.log_buffer_bytes);
            // A compaction also starts when the total size of the flushed files exceeds this.
            family_options.set_max_bytes_for_level_base(options.log_buffer_bytes as u64 * L0_COMPACTION_TRIGGER as u64);
            family_options.set_compression_type(DBCompressionType::None);
        }
        Family::State => {
            table.set_block_size(8 << 10);
            table.set_bloom_filter(10.0, false);
            table.set_whole_key_filtering(true);
            // The whole filter of a file with many small rows exceeds a shard of the cache, so each `get` would read it.
            table.set_index_type(BlockBasedIndexType::TwoLevelIndexSearch);
            table.set_partition_filters(true);
            family_options.set_write_buffer_size(options.state_buffer_bytes);
            family_options.set_memtable_prefix_bloom_ratio(BUFFER_FILTER_SHARE);
            family_options.set_memtable_whole_key_filtering(true);
            // Flushes do not compress: writes wait for them, and the next compaction reads their files again.
            family_options.set_compression_per_level(&[DBCompressionType::None, DBCompressionType::Lz4]);
            family_options.set_blob_cache(cache);
            family_options.set_blob_compression_type(DBCompressionType::Lz4);
            Compression::STRONG.set_in(&mut family_options);
        }
        Family::Meta => family_options.set_write_buffer_size(2 * MIB),
    }
    family_options.set_block_based_table_factory(&table);
    family_options
}

/// The options that resize the log's write buffers in an open database.
pub(crate) fn log_buffers(options: &RocksOptions, is_peak: bool) -> [(&'static str, String); 2] {
    let parts = if is_peak { PEAK_LOG_PARTS } else { 1 };
    [
        ("write_buffer_size", (options.log_buffer_bytes / parts as usize).to_string()),
        ("max_write_buffer_number", (BUFFERS * parts).to_string()),
    ]
}

/// How many flushed files count as one toward the limits.
fn file_parts(family: Family) -> i32 {
    if family == Family::Log { PEAK_LOG_PARTS } else { 1 }
}

/// See [`crate::Engine::write_pressure`].
pub(crate) fn pressure(family: Family, flushed_files: u64, debt_bytes: u64) -> f64 {
    let share = |value: u64, (from, to): (u64, u64)| (value.clamp(from, to) - from) as f64 / (to - from) as f64;
    let files = (L0_PRESSURE_TRIGGER as u64, L0_SLOWDOWN_TRIGGER as u64);
    share(flushed_files / file_parts(family) as u64, files).max(share(debt_bytes, DEBT_PRESSURE_BYTES))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn cache_and_background_jobs_grow_with_the_machine() {
        for (cores, memory_bytes, expected) in [
            (1, None, (64, 2, 1)),
            (2, Some(64 << 20), (16, 2, 1)),
            (4, Some(8 << 30), (1_024, 2, 1)),
            (8, Some(16 << 30), (2_048, 4, 3)),
            (96, Some(1 << 30), (128, 8, 6)),
        ] {
            let options = RocksOptions::for_machine(cores, memory_bytes);
            let sizes = (options.block_cache_bytes / MIB, options.background_jobs_max, options.compaction_threads());
            assert_eq!(sizes, expected);
        }
    }
}
