//! Decides when large values go to blob files, which compactions do not rewrite, and when those files are collected
//! (ADR 0049).
//! Invariant: RocksDB can read blob files regardless of its options, so any release can open them.

/// Smaller values stay in the tables. With 1 KiB, compactions read seven times as much during a peak.
pub(crate) const BLOB_BYTES_MIN: u64 = 256;
/// This LZ4 level takes less than half the CPU of the default.
const BLOB_COMPRESSION: &str = "{level=-8}";
/// Blob files with this share of deleted values are collected without waiting for a regular compaction.
pub(crate) const GARBAGE_SHARE_MAX: f64 = 0.5;
/// A compaction collects at most this many of the oldest files, so that it stays short after a long peak.
const COLLECTED_FILES_MAX: u64 = 8;

/// The blob files of a column family.
#[derive(Debug, Clone, Copy)]
pub(crate) struct BlobFiles {
    pub count: u64,
    pub bytes: u64,
    pub garbage_bytes: u64,
}

/// The default matches the options with which a database is opened.
#[derive(Debug, Clone, Copy, Default, PartialEq)]
pub(crate) struct BlobPolicy {
    writes_blobs: bool,
    /// The share of the files, oldest first, whose values a compaction moves.
    gc_age_cutoff: f64,
    /// Whether files are collected even if few of their values are deleted.
    is_forced: bool,
}

impl BlobPolicy {
    /// Compactions move every value that they find back into tables. When no other compaction is due, RocksDB rewrites
    /// the tables that refer to blob files, one at a time and within their levels.
    pub(crate) const COLLECT_ALL: BlobPolicy = BlobPolicy { writes_blobs: false, gc_age_cutoff: 1.0, is_forced: true };

    pub(crate) fn choose(is_peak: bool, files: BlobFiles) -> BlobPolicy {
        let is_wasteful = files.garbage_bytes as f64 > files.bytes as f64 * GARBAGE_SHARE_MAX;
        let collects = files.count > 0 && (is_wasteful || !is_peak);
        // Round to a power of two so that the policy rarely changes, because each change writes a file.
        let parts = files.count.div_ceil(COLLECTED_FILES_MAX).next_power_of_two();
        let gc_age_cutoff = if collects { 1.0 / parts as f64 } else { 0.0 };
        BlobPolicy { writes_blobs: is_peak, gc_age_cutoff, is_forced: false }
    }

    pub(crate) fn as_options(self) -> [(&'static str, String); 5] {
        let garbage_share_max = if self.is_forced { 0.0 } else { GARBAGE_SHARE_MAX };
        [
            ("enable_blob_files", self.writes_blobs.to_string()),
            ("blob_compression_opts", BLOB_COMPRESSION.to_owned()),
            ("enable_blob_garbage_collection", (self.gc_age_cutoff > 0.0).to_string()),
            ("blob_garbage_collection_age_cutoff", self.gc_age_cutoff.to_string()),
            ("blob_garbage_collection_force_threshold", garbage_share_max.to_string()),
        ]
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn collected(is_peak: bool, count: u64, garbage_bytes: u64) -> u64 {
        let policy = BlobPolicy::choose(is_peak, BlobFiles { count, bytes: 100, garbage_bytes });
        (policy.gc_age_cutoff * count as f64) as u64
    }

    #[test]
    fn compaction_collects_a_bounded_number_of_files() {
        for count in 1..5_000 {
            assert!((1..=COLLECTED_FILES_MAX).contains(&collected(false, count, 0)), "{count}");
        }
    }

    #[test]
    fn peak_collects_only_files_that_are_mostly_garbage() {
        assert_eq!([collected(true, 8, 50), collected(true, 8, 51)], [0, 8]);
    }
}
