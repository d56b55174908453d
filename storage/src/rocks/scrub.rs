//! Rewrites the files that hold old versions of erased rows.
//! Invariant: the work depends on the files that are affected, not on the number of erasures in them. It is done
//! in steps, because a small node's only compaction thread must also keep up with new writes.

use std::collections::BTreeSet;
use std::sync::atomic::Ordering;
use std::time::Instant;

use rocksdb::properties::LIVE_SST_FILES_SIZE;
use rocksdb::{BottommostLevelCompaction, CompactOptions, LiveFile};

use super::{RocksEngine, from_rocks, name};
use crate::engine::{BeforeStep, Engine, Family};
use crate::error::StorageError;
use crate::keys::prefix_end;

/// A family up to this size is compacted as a whole. Flushed files are merged directly into its last level, so each
/// range that is being written to would rewrite all of it. Larger ranges are compacted in slices of this size.
pub(super) const WHOLE_BYTES_MAX: u64 = 512 << 20;
/// The free space that one step needs. RocksDB limits the input of a compaction to 1,600 MiB.
const STEP_BYTES_MAX: u64 = 2 << 30;
/// Emptying the blob files rewrites all state, so the next time is at least this many times its duration away.
const BLOB_REST_FACTOR: u32 = 4;

type Range = (Vec<u8>, Vec<u8>);

impl RocksEngine {
    /// See [`Engine::scrub`].
    pub(super) fn scrub_files(
        &self,
        prefixes: &[Vec<u8>],
        whole_bytes_max: u64,
        before_step: BeforeStep<'_>,
    ) -> Result<bool, StorageError> {
        let errors = || self.db.property_int_value("rocksdb.background-errors").ok().flatten();
        let errors_before = errors();
        // This also deletes the write-ahead logs.
        self.flush_all()?;
        let is_resting = self.blob_rest_until.lock().is_some_and(|until| Instant::now() < until);
        if is_resting && self.blob_files(Family::State).count > 0 {
            return Ok(false);
        }
        for family in [Family::Log, Family::State] {
            let began = Instant::now();
            let step = || before_step(self.family_bytes(family).min(STEP_BYTES_MAX));
            let had_blobs = self.blob_files(family).count > 0;
            if had_blobs {
                // Do not begin what cannot be finished.
                before_step(self.bytes_to_collect(family))?;
            }
            let is_large = self.family_bytes(family) > whole_bytes_max;
            if is_large && family == Family::State {
                self.compact_ranges(&self.slices(family, prefixes, whole_bytes_max)?, &step)?;
            } else if is_large || !had_blobs {
                for slice in self.all_slices(family, whole_bytes_max)? {
                    step()?;
                    self.compact(family, slice.as_ref(), BottommostLevelCompaction::ForceOptimized);
                }
            }
            // A peak may have begun in the meantime.
            if self.blob_files(family).count > 0 {
                before_step(self.bytes_to_collect(family))?;
                for slice in self.all_slices(family, whole_bytes_max)? {
                    step()?;
                    self.collect_blobs(family, slice.as_ref())?;
                }
                if family == Family::State {
                    *self.blob_rest_until.lock() = Some(Instant::now() + began.elapsed() * BLOB_REST_FACTOR);
                }
            }
        }
        // The C API drops the result of a manual compaction.
        if errors() != errors_before {
            return Err(StorageError::Io { what: "compaction", cause: "see the file LOG of the database".to_owned() });
        }
        Ok(true)
    }

    fn family_bytes(&self, family: Family) -> u64 {
        self.property(family, LIVE_SST_FILES_SIZE) + self.blob_files(family).bytes
    }

    /// The values of blob files are on the disk twice until the last table that refers to them is rewritten.
    fn bytes_to_collect(&self, family: Family) -> u64 {
        self.property(family, LIVE_SST_FILES_SIZE).min(STEP_BYTES_MAX) + self.blob_files(family).bytes
    }

    /// The ranges of these prefixes, split into slices of about `bytes_max`.
    fn slices(&self, family: Family, prefixes: &[Vec<u8>], bytes_max: u64) -> Result<Vec<Range>, StorageError> {
        // Each table stands for its share of the blob files.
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

    /// The slices of a family. `None` is all of it.
    fn all_slices(&self, family: Family, bytes_max: u64) -> Result<Vec<Option<Range>>, StorageError> {
        if self.family_bytes(family) <= bytes_max {
            return Ok(vec![None]);
        }
        Ok(self.slices(family, &[Vec::new()], bytes_max)?.into_iter().map(Some).collect())
    }

    fn compact_ranges(
        &self,
        ranges: &[Range],
        step: &dyn Fn() -> Result<(), StorageError>,
    ) -> Result<(), StorageError> {
        let old: BTreeSet<String> = self.state_files()?.into_iter().map(|file| file.name).collect();
        // This moves the deletions to the last level. It does nothing for a range whose files an earlier range has
        // already moved.
        for range in ranges {
            step()?;
            self.compact(Family::State, Some(range), BottommostLevelCompaction::Skip);
        }
        // A file that reached the last level while a view was open has both the deletion and the deleted row.
        let files = self.state_files()?;
        let last_level = files.iter().map(|file| file.level).max();
        for file in files.iter().filter(|file| Some(file.level) == last_level && old.contains(&file.name)) {
            let (Some(first), Some(last)) = (&file.start_key, &file.end_key) else { continue };
            let path = self.db.path().join(file.name.trim_start_matches('/'));
            for range in ranges.iter().filter(|(from, to)| from <= last && first < to) {
                if path.exists() {
                    step()?;
                    self.compact(Family::State, Some(range), BottommostLevelCompaction::ForceOptimized);
                }
            }
        }
        Ok(())
    }

    /// A blob file is deleted only when no table refers to it, so this moves the values back into tables.
    fn collect_blobs(&self, family: Family, range: Option<&Range>) -> Result<(), StorageError> {
        self.collects_all_blobs.store(true, Ordering::Relaxed);
        let is_set = self.update_blob_policies();
        if is_set.is_ok() {
            self.compact(family, range, BottommostLevelCompaction::Force);
        }
        self.collects_all_blobs.store(false, Ordering::Relaxed);
        is_set.and(self.update_blob_policies())
    }

    fn compact(&self, family: Family, range: Option<&Range>, last_level: BottommostLevelCompaction) {
        let mut options = CompactOptions::default();
        options.set_exclusive_manual_compaction(false);
        options.set_bottommost_level_compaction(last_level);
        let (from, to) = (range.map(|range| &range.0), range.map(|range| &range.1));
        self.db.compact_range_cf_opt(self.handle(family), from, to, &options);
    }

    fn state_files(&self) -> Result<Vec<LiveFile>, StorageError> {
        self.files(Family::State)
    }

    fn files(&self, family: Family) -> Result<Vec<LiveFile>, StorageError> {
        let mut files = self.db.live_files().map_err(|error| from_rocks("read", &error))?;
        files.retain(|file| file.column_family_name == name(family));
        Ok(files)
    }
}

#[cfg(test)]
#[path = "scrub_tests.rs"]
mod tests;
