//! Rewrites the files that hold old versions of erased rows.
//! Invariant: the work depends on the files that are affected, not on the number of erasures in them.

use std::collections::BTreeSet;
use std::sync::atomic::Ordering;

use rocksdb::properties::LIVE_SST_FILES_SIZE;
use rocksdb::{BottommostLevelCompaction, CompactOptions, LiveFile};

use super::{RocksEngine, from_rocks, name};
use crate::engine::{Engine, Family};
use crate::error::StorageError;
use crate::keys::prefix_end;

/// A family up to this size is compacted as a whole. Flushed files are merged directly into its last level, so each
/// range that is being written to would rewrite all of it.
pub(super) const WHOLE_BYTES_MAX: u64 = 512 << 20;

impl RocksEngine {
    /// See [`Engine::scrub`].
    pub(super) fn scrub_files(&self, prefixes: &[Vec<u8>], whole_bytes_max: u64) -> Result<(), StorageError> {
        let errors = || self.db.property_int_value("rocksdb.background-errors").ok().flatten();
        let errors_before = errors();
        // This also deletes the write-ahead logs.
        self.flush_all()?;
        for family in [Family::Log, Family::State] {
            let had_blobs = self.blob_files(family).count > 0;
            let is_large = family == Family::State && self.property(family, LIVE_SST_FILES_SIZE) > whole_bytes_max;
            match (had_blobs, is_large) {
                (true, _) => {}
                (false, true) => self.compact_prefixes(prefixes)?,
                (false, false) => self.compact(family, None, BottommostLevelCompaction::ForceOptimized),
            }
            // A peak may have begun in the meantime.
            if had_blobs || self.blob_files(family).count > 0 {
                self.collect_blobs(family)?;
            }
        }
        // The C API drops the result of a manual compaction.
        if errors() != errors_before {
            return Err(StorageError::Io { what: "compaction", cause: "see the file LOG of the database".to_owned() });
        }
        Ok(())
    }

    fn compact_prefixes(&self, prefixes: &[Vec<u8>]) -> Result<(), StorageError> {
        let old: BTreeSet<String> = self.state_files()?.into_iter().map(|file| file.name).collect();
        let ranges: Vec<(Vec<u8>, Vec<u8>)> = prefixes.iter().map(|from| (from.clone(), prefix_end(from))).collect();
        // This moves the deletions to the last level. It does nothing for a range whose files an earlier range has
        // already moved.
        for range in &ranges {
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
                    self.compact(Family::State, Some(range), BottommostLevelCompaction::ForceOptimized);
                }
            }
        }
        Ok(())
    }

    /// A blob file is deleted only when no table refers to it, so this moves all values back into tables.
    fn collect_blobs(&self, family: Family) -> Result<(), StorageError> {
        self.collects_all_blobs.store(true, Ordering::Relaxed);
        let is_set = self.update_blob_policies();
        if is_set.is_ok() {
            self.compact(family, None, BottommostLevelCompaction::Force);
        }
        self.collects_all_blobs.store(false, Ordering::Relaxed);
        is_set.and(self.update_blob_policies())
    }

    fn compact(&self, family: Family, range: Option<&(Vec<u8>, Vec<u8>)>, last_level: BottommostLevelCompaction) {
        let mut options = CompactOptions::default();
        options.set_exclusive_manual_compaction(false);
        options.set_bottommost_level_compaction(last_level);
        let (from, to) = (range.map(|range| &range.0), range.map(|range| &range.1));
        self.db.compact_range_cf_opt(self.handle(family), from, to, &options);
    }

    fn state_files(&self) -> Result<Vec<LiveFile>, StorageError> {
        let mut files = self.db.live_files().map_err(|error| from_rocks("read", &error))?;
        files.retain(|file| file.column_family_name == name(Family::State));
        Ok(files)
    }
}

#[cfg(test)]
#[path = "scrub_tests.rs"]
mod tests;
