//! Chooses the compression of the state's bottommost level: strong by default, and fast while the write rate is so high
//! that compactions would fall behind.
//! Invariant: each file records its compression, so both kinds can coexist and any release can read them.

use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use parking_lot::Mutex;
use rocksdb::{DBCompressionType, Options};

/// This value selects zstd's default window.
const ZSTD_WINDOW_DEFAULT: i32 = -14;

/// A dictionary is trained on this many times its size. A larger sample takes longer to train on, and training is
/// repeated for every file.
const SAMPLE_FACTOR: i32 = 16;

/// Above this write rate, in bytes of state per second, compactions use fast compression. It corresponds to about
/// 30,000 messages per second.
const FAST_ABOVE_BYTES_PER_S: u64 = 8 << 20;
/// Below this rate they use strong compression again. The gap avoids frequent switches, each of which writes a file.
const STRONG_BELOW_BYTES_PER_S: u64 = FAST_ABOVE_BYTES_PER_S / 2;

/// Settings of zstd. See docs/MEASUREMENTS.md.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Compression {
    level: i32,
    /// Size of the dictionary that each file contains, in bytes.
    dictionary_bytes: i32,
}

impl Compression {
    pub(crate) const STRONG: Compression = Compression { level: 3, dictionary_bytes: 16 << 10 };
    /// This setting needs less than half the CPU time of strong compression. Its files are 17 to 28 % larger, until a
    /// later compaction rewrites them.
    /// Over a minute of full load it gave 15% more throughput and a p99 of 96 ms instead of 249 (one run each). LZ4 was
    /// no faster.
    pub(crate) const FAST: Compression = Compression { level: 1, dictionary_bytes: 0 };

    /// Size of the rows on which the dictionary is trained, in bytes.
    fn sample_bytes(self) -> i32 {
        SAMPLE_FACTOR * self.dictionary_bytes
    }

    pub(crate) fn set_in(self, options: &mut Options) {
        options.set_bottommost_compression_type(DBCompressionType::Zstd);
        options.set_bottommost_compression_options(ZSTD_WINDOW_DEFAULT, self.level, 0, self.dictionary_bytes, true);
        options.set_bottommost_zstd_max_train_bytes(self.sample_bytes(), true);
    }

    /// Returns the name and value of the RocksDB option that applies these settings to an open database.
    pub(crate) fn as_option(self) -> (&'static str, String) {
        let (level, dictionary, sample) = (self.level, self.dictionary_bytes, self.sample_bytes());
        let value = format!("{{level={level};max_dict_bytes={dictionary};zstd_max_train_bytes={sample};enabled=true}}");
        ("bottommost_compression_opts", value)
    }
}

/// Measures the write rate of the state and chooses the compression accordingly.
pub(crate) struct WriteLoad {
    /// Bytes since the last choice.
    written: AtomicU64,
    chosen: Mutex<Compression>,
}

impl WriteLoad {
    pub(crate) fn new() -> WriteLoad {
        WriteLoad { written: AtomicU64::new(0), chosen: Mutex::new(Compression::STRONG) }
    }

    pub(crate) fn count(&self, bytes: usize) {
        self.written.fetch_add(bytes as u64, Ordering::Relaxed);
    }

    pub(crate) fn is_peak(&self) -> bool {
        *self.chosen.lock() == Compression::FAST
    }

    /// Returns the compression to switch to, if any. `elapsed` is the time since the last call. `is_behind` means that
    /// senders are being throttled, so a low rate does not mean that the peak is over.
    pub(crate) fn choose(&self, elapsed: Duration, is_behind: bool) -> Option<Compression> {
        let per_second = self.written.swap(0, Ordering::Relaxed) as f64 / elapsed.as_secs_f64().max(0.001);
        let wanted = match per_second as u64 {
            _ if is_behind => Compression::FAST,
            FAST_ABOVE_BYTES_PER_S.. => Compression::FAST,
            ..STRONG_BELOW_BYTES_PER_S => Compression::STRONG,
            _ => return None,
        };
        (std::mem::replace(&mut *self.chosen.lock(), wanted) != wanted).then_some(wanted)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn compression_does_not_flap_near_the_load_threshold() {
        let load = WriteLoad::new();
        let choices = [1, 7, 9, 7, 9, 5, 3, 5, 3].map(|mib_per_second: usize| {
            load.count((2 * mib_per_second) << 20);
            load.choose(Duration::from_secs(2), false)
        });
        let (fast, strong) = (Some(Compression::FAST), Some(Compression::STRONG));
        assert_eq!(choices, [None, None, fast, None, None, None, strong, None, None]);
        assert_eq!(load.choose(Duration::from_secs(2), true), fast);
    }
}
