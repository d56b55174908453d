//! Rewrites the files that hold old versions of erased rows.
//! Invariant: the work depends on the files that are affected, not on the size of the database or the number of
//! erasures. It is done in steps, because a small node's only compaction thread must also keep up with new writes.

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use proto::ids::ReplicaId;
use rocksdb::properties::LIVE_SST_FILES_SIZE;
use rocksdb::{BottommostLevelCompaction, CompactOptions, LiveFile};

use super::{RocksEngine, from_rocks, name};
use crate::compression::Compression;
use crate::engine::{BeforeStep, Engine, Family};
use crate::error::StorageError;
use crate::keys::prefix_end;

/// A family up to this size is compacted as a whole. Flushed files are merged directly into its last level, so each
/// range that is being written to would rewrite all of it. Larger ranges are compacted in slices of this size.
pub(super) const WHOLE_BYTES_MAX: u64 = 512 << 20;
/// The free space that one step needs. RocksDB limits the input of a compaction to 1,600 MiB.
const STEP_BYTES_MAX: u64 = 2 << 30;
/// How long one step empties blob files.
const BLOB_STEP: Duration = Duration::from_secs(5);
const POLL_INTERVAL: Duration = Duration::from_millis(20);
/// The families that can hold erased content.
const FAMILIES: [Family; 2] = [Family::Log, Family::State];

type Range = (Vec<u8>, Vec<u8>);

impl RocksEngine {
    /// See [`Engine::scrub`].
    pub(super) fn scrub_files(
        &self,
        prefixes: &[Vec<u8>],
        whole_bytes_max: u64,
        before_step: BeforeStep<'_>,
    ) -> Result<(), StorageError> {
        let errors = || self.db.property_int_value("rocksdb.background-errors").ok().flatten();
        let errors_before = errors();
        // The C API drops the result of a manual compaction.
        let check = || match errors() == errors_before {
            true => Ok(()),
            false => Err(StorageError::Io { what: "compaction", cause: "see the file LOG of the database".to_owned() }),
        };
        // This also deletes the write-ahead logs.
        self.flush_all()?;
        let replicas = replicas_of(prefixes);
        for (family, prefixes) in [(Family::Log, &replicas[..]), (Family::State, prefixes)] {
            let step = || before_step(self.family_bytes(family).min(STEP_BYTES_MAX));
            if self.family_bytes(family) > whole_bytes_max {
                self.compact_ranges(family, &self.slices(family, prefixes, whole_bytes_max)?, &step)?;
            } else {
                step()?;
                self.compact(family, None, BottommostLevelCompaction::ForceOptimized);
            }
        }
        self.empty_blob_files(&|bytes| check().and_then(|()| before_step(bytes)))?;
        check()
    }

    /// See [`Engine::scrub_bytes`].
    pub(super) fn affected_bytes(&self, prefixes: &[Vec<u8>], whole_bytes_max: u64) -> Result<u64, StorageError> {
        let (replicas, mut bytes) = (replicas_of(prefixes), 0);
        for (family, prefixes) in [(Family::Log, &replicas[..]), (Family::State, prefixes)] {
            bytes += match self.family_bytes(family) {
                whole if whole <= whole_bytes_max => whole,
                _ => table_bytes(&self.files(family)?, prefixes) + self.blob_files(family).bytes,
            };
        }
        Ok(bytes)
    }

    /// Uses fast compression during a peak and while a scrub is late, and otherwise strong compression.
    pub(super) fn update_compression(&self) -> Result<(), StorageError> {
        // The lock is held until the option is set, so that an older choice cannot replace a newer one.
        let is_hurried = self.is_hurried.lock();
        let compression = if *is_hurried || self.load.is_peak() { Compression::FAST } else { Compression::STRONG };
        self.set_options(Family::State, &[compression.as_option()])
    }

    fn family_bytes(&self, family: Family) -> u64 {
        self.property(family, LIVE_SST_FILES_SIZE) + self.blob_files(family).bytes
    }

    /// The ranges of these prefixes, split into slices of about `bytes_max`.
    fn slices(&self, family: Family, prefixes: &[Vec<u8>], bytes_max: u64) -> Result<Vec<Range>, StorageError> {
        // Weight each table to account for its share of the blob files.
        let weight = self.family_bytes(family) as f64 / self.property(family, LIVE_SST_FILES_SIZE).max(1) as f64;
        let mut files = self.files(family)?;
        files.sort_by(|one, other| one.start_key.cmp(&other.start_key));
        let mut slices = Vec::new();
        for prefix in prefixes {
            let (mut from, to, mut bytes) = (prefix.clone(), prefix_end(prefix), 0);
            for file in &files {
                let Some(first) = file.start_key.as_ref().filter(|first| **first >= from && **first < to) else {
                    continue;
                };
                if bytes > bytes_max && *first > from {
                    slices.push((std::mem::replace(&mut from, first.clone()), first.clone()));
                    bytes = 0;
                }
                bytes += (file.size as f64 * weight) as u64;
            }
            slices.push((from, to));
        }
        Ok(slices)
    }

    fn compact_ranges(
        &self,
        family: Family,
        ranges: &[Range],
        step: &dyn Fn() -> Result<(), StorageError>,
    ) -> Result<(), StorageError> {
        let old: BTreeSet<String> = self.files(family)?.into_iter().map(|file| file.name).collect();
        // This moves the deletions to the last level. It does nothing for a range whose files an earlier range has
        // already moved.
        for range in ranges {
            step()?;
            self.compact(family, Some(range), BottommostLevelCompaction::Skip);
        }
        // A file that reached the last level while a view was open has both the deletion and the deleted row.
        let files = self.files(family)?;
        let last_level = files.iter().map(|file| file.level).max();
        for file in files.iter().filter(|file| Some(file.level) == last_level && old.contains(&file.name)) {
            let (Some(first), Some(last)) = (&file.start_key, &file.end_key) else { continue };
            let path = self.db.path().join(file.name.trim_start_matches('/'));
            for range in ranges.iter().filter(|(from, to)| from <= last && first < to) {
                if path.exists() {
                    step()?;
                    self.compact(family, Some(range), BottommostLevelCompaction::ForceOptimized);
                }
            }
        }
        Ok(())
    }

    /// Any blob file may hold erased values, and it is deleted only when no table refers to it. This rewrites those
    /// tables. Blob files that are written in the meantime may remain.
    fn empty_blob_files(&self, before_step: BeforeStep<'_>) -> Result<(), StorageError> {
        let is_unused = || FAMILIES.iter().all(|family| self.blob_files(*family).count == 0);
        if is_unused() {
            return Ok(());
        }
        let old = self.blob_paths()?;
        let is_done = || is_unused() || !old.iter().any(|path| path.exists());
        let step_bytes = || FAMILIES.iter().map(|family| self.family_bytes(*family)).sum::<u64>().min(STEP_BYTES_MAX);
        // Check first that there is enough space to finish: a value is on the disk twice until its blob file is
        // deleted.
        before_step(step_bytes() + FAMILIES.iter().map(|family| self.blob_files(*family).bytes).sum::<u64>())?;
        while !is_done() {
            before_step(step_bytes())?;
            self.blob_collectors.fetch_add(1, Ordering::Relaxed);
            let (is_set, began) = (self.update_blob_policies(), Instant::now());
            while is_set.is_ok() && !is_done() && began.elapsed() < BLOB_STEP && self.write_pressure() <= 0.0 {
                std::thread::park_timeout(POLL_INTERVAL);
            }
            self.blob_collectors.fetch_sub(1, Ordering::Relaxed);
            is_set.and(self.update_blob_policies())?;
        }
        Ok(())
    }

    fn blob_paths(&self) -> Result<Vec<PathBuf>, StorageError> {
        let paths: std::io::Result<Vec<PathBuf>> = std::fs::read_dir(self.db.path())
            .and_then(|entries| entries.map(|entry| entry.map(|entry| entry.path())).collect());
        let mut paths = paths.map_err(|error| StorageError::Io { what: "read", cause: error.to_string() })?;
        paths.retain(|path| path.extension().is_some_and(|extension| extension == "blob"));
        Ok(paths)
    }

    fn compact(&self, family: Family, range: Option<&Range>, last_level: BottommostLevelCompaction) {
        let mut options = CompactOptions::default();
        options.set_exclusive_manual_compaction(false);
        options.set_bottommost_level_compaction(last_level);
        let (from, to) = (range.map(|range| &range.0), range.map(|range| &range.1));
        self.db.compact_range_cf_opt(self.handle(family), from, to, &options);
    }

    fn files(&self, family: Family) -> Result<Vec<LiveFile>, StorageError> {
        let mut files = self.db.live_files().map_err(|error| from_rocks("read", &error))?;
        files.retain(|file| file.column_family_name == name(family));
        Ok(files)
    }
}

fn replicas_of(prefixes: &[Vec<u8>]) -> Vec<Vec<u8>> {
    let replica_of = |prefix: &Vec<u8>| prefix[..prefix.len().min(size_of::<ReplicaId>())].to_vec();
    let mut replicas: Vec<Vec<u8>> = prefixes.iter().map(replica_of).collect();
    replicas.dedup();
    replicas
}

/// The size of the tables that can hold these sorted prefixes, and of the tables one level down that they are merged with.
fn table_bytes(files: &[LiveFile], prefixes: &[Vec<u8>]) -> u64 {
    let ends: Vec<Vec<u8>> = prefixes.iter().map(|prefix| prefix_end(prefix)).collect();
    let levels: BTreeSet<i32> = files.iter().map(|file| file.level).collect();
    let mut above: Vec<(&Vec<u8>, &Vec<u8>)> = Vec::new();
    let mut bytes = 0;
    for level in levels {
        let mut moved = Vec::new();
        for file in files.iter().filter(|file| file.level == level) {
            let (Some(first), Some(last)) = (&file.start_key, &file.end_key) else { continue };
            let has_prefix = prefixes.get(ends.partition_point(|end| end <= first)).is_some_and(|from| from <= last);
            if has_prefix {
                moved.push((first, last));
            }
            if has_prefix || above.iter().any(|&(from, to)| from <= last && first <= to) {
                bytes += file.size as u64;
            }
        }
        above = moved;
    }
    bytes
}

#[cfg(test)]
#[path = "scrub_tests.rs"]
mod tests;
