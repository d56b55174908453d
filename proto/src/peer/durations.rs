//! A distribution of durations, from which reports take their percentiles.
//! Invariant: a distribution has a limited size, and adding durations in any order gives the same one.

use bincode::de::Decoder;
use bincode::enc::Encoder;
use bincode::error::{DecodeError, EncodeError};
use bincode::{Decode, Encode};

/// Percentiles are exact for up to this many durations.
pub const EXACT_COUNT_MAX: u64 = 1_000;
/// With more distinct durations than this, all are rounded. The margin leaves room for those that are subtracted again.
const EXACT_VALUES_MAX: usize = 1_024;
/// A rounded duration keeps this many leading bits. That makes 32 ranges per doubling, whose middle is within 1.6%.
const ROUNDED_BITS: u32 = 6;

/// The width of the smallest coarse bucket, in milliseconds.
const BUCKET_UNIT_MS: u64 = 250;
/// The last coarse bucket: everything that took longer than 17 years.
const BUCKET_MAX: u8 = 127;
/// These follow the buckets' numbers, and mark an encoded entry as a duration. Added in version 7.
const EXACT_ENTRY: u8 = 128;
const ROUNDED_ENTRY: u8 = 129;

/// No real count gets this high: counting every nanosecond would take 36 years.
pub(super) const COUNT_MAX: u64 = 1 << 60;

/// A distribution of durations, such as response times. Its lists are sorted, and have no empty entries.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct DurationStats {
    pub count: u64,
    pub sum_ms: u64,
    pub max_ms: u64,
    /// The durations from before version 7: buckets of a logarithmic scale, four per doubling, with their counts.
    pub histogram: Vec<(u8, u64)>,
    /// The durations since version 7, in milliseconds, with their counts.
    pub values: Vec<(u64, u64)>,
    /// Whether `values` were rounded to limit their number.
    pub is_rounded: bool,
}

impl DurationStats {
    /// Adds one duration. Requires version 7.
    pub fn add(&mut self, ms: u64) {
        self.add_sum(1, ms, ms);
        self.add_value(ms, 1);
    }

    /// Adds one duration as versions before 7 do, to within 12.5% or 125 ms.
    pub fn add_coarse(&mut self, ms: u64) {
        self.add_sum(1, ms, ms);
        increase(&mut self.histogram, bucket_of(ms), 1);
    }

    /// Adds several durations of which only the sum and the longest are known.
    pub fn add_sum(&mut self, count: u64, sum_ms: u64, max_ms: u64) {
        self.count += count;
        self.sum_ms = self.sum_ms.saturating_add(sum_ms);
        self.max_ms = self.max_ms.max(max_ms);
    }

    pub fn merge(&mut self, other: &DurationStats) {
        self.add_sum(other.count, other.sum_ms, other.max_ms);
        other.histogram.iter().for_each(|(bucket, count)| increase(&mut self.histogram, *bucket, *count));
        if other.is_rounded && !self.is_rounded {
            self.round();
        }
        other.values.iter().for_each(|(ms, count)| self.add_value(*ms, *count));
    }

    /// Removes durations that were added. If the longest is among them and the rest is not exact, the new maximum is an
    /// upper bound.
    pub(super) fn subtract(&mut self, other: &DurationStats) {
        self.count = self.count.saturating_sub(other.count);
        self.sum_ms = self.sum_ms.saturating_sub(other.sum_ms);
        for (bucket, count) in &other.histogram {
            decrease(&mut self.histogram, *bucket, *count);
        }
        for (ms, count) in &other.values {
            let stored_ms = self.stored_ms(*ms);
            if !decrease(&mut self.values, stored_ms, *count) {
                // It was added before the upgrade.
                decrease(&mut self.histogram, bucket_of(*ms), *count);
            }
        }
        self.is_rounded &= !self.values.is_empty();
        let bound_ms = self.ranges().map(|(range, _)| range.1).max().unwrap_or(u64::MAX);
        self.max_ms = self.max_ms.min(self.sum_ms).min(bound_ms);
    }

    pub fn mean_ms(&self) -> Option<u64> {
        (self.count > 0).then(|| self.sum_ms / self.count)
    }

    /// The middle duration, or the mean of the two middle ones.
    /// `None`: nothing was counted, or some durations are only known as a sum.
    pub fn median_ms(&self) -> Option<u64> {
        Some(self.ranked_ms(self.count.div_ceil(2))?.midpoint(self.ranked_ms(self.count / 2 + 1)?))
    }

    /// The shortest duration that `percent` of all durations do not exceed. `None` as for the median.
    pub fn percentile_ms(&self, percent: u64) -> Option<u64> {
        self.ranked_ms(self.count.saturating_mul(percent).div_ceil(100))
    }

    /// Whether percentiles can be less than exact for up to [`EXACT_COUNT_MAX`] durations, or more than 2% off for more.
    pub fn is_approximate(&self) -> bool {
        !self.histogram.is_empty() || (self.is_rounded && self.count <= EXACT_COUNT_MAX)
    }

    /// The bounds of the duration of this rank, counted from 1 for the shortest. They are equal if it is exact.
    pub fn bounds_ms(&self, rank: u64) -> Option<(u64, u64)> {
        let mut ranges: Vec<_> = self.ranges().collect();
        if ranges.iter().fold(0_u64, |known, (_, count)| known.saturating_add(*count)) < self.count {
            return None;
        }
        ranges.sort_by_key(|((from, to), _)| from.midpoint(*to));
        let mut below = 0;
        let found = ranges.into_iter().find(|(_, count)| {
            below += count;
            below >= rank
        });
        found.map(|(range, _)| range)
    }

    /// The approximate size of its lists in memory.
    pub fn heap_bytes(&self) -> usize {
        size_of_val(self.histogram.as_slice()) + size_of_val(self.values.as_slice())
    }

    pub(super) fn is_well_formed(&self) -> bool {
        self.count <= COUNT_MAX
            && self.histogram.iter().all(|(bucket, count)| *bucket <= BUCKET_MAX && *count <= COUNT_MAX)
            && self.histogram.is_sorted_by(|one, other| one.0 < other.0)
            && self.values.iter().all(|(ms, count)| *ms == self.stored_ms(*ms) && *count <= COUNT_MAX)
            && self.values.is_sorted_by(|one, other| one.0 < other.0)
    }

    fn ranked_ms(&self, rank: u64) -> Option<u64> {
        let (from, to) = self.bounds_ms(rank).filter(|_| self.count > 0)?;
        Some(from.midpoint(to).min(self.max_ms))
    }

    /// The bounds of each entry, with its count.
    fn ranges(&self) -> impl Iterator<Item = ((u64, u64), u64)> {
        let bucket_range = |bucket: u8| (bucket_start_ms(bucket), bucket_start_ms(bucket + 1));
        let value_range = |ms: u64| if self.is_rounded { rounded_range(ms) } else { (ms, ms) };
        let coarse = self.histogram.iter().map(move |(bucket, count)| (bucket_range(*bucket), *count));
        coarse.chain(self.values.iter().map(move |(ms, count)| (value_range(*ms), *count)))
    }

    fn stored_ms(&self, ms: u64) -> u64 {
        if self.is_rounded { rounded_range(ms).0 } else { ms }
    }

    fn add_value(&mut self, ms: u64, count: u64) {
        let stored_ms = self.stored_ms(ms);
        increase(&mut self.values, stored_ms, count);
        if !self.is_rounded && self.values.len() > EXACT_VALUES_MAX {
            self.round();
        }
    }

    fn round(&mut self) {
        self.is_rounded = true;
        for (ms, count) in std::mem::take(&mut self.values) {
            self.add_value(ms, count);
        }
    }
}

/// The counters are followed by one list. An entry is a bucket and its count, or a mark, a duration and its count.
/// Without `values`, that is the layout of earlier versions.
impl Encode for DurationStats {
    fn encode<E: Encoder>(&self, encoder: &mut E) -> Result<(), EncodeError> {
        let entries = (self.histogram.len() + self.values.len()) as u64;
        (self.count, self.sum_ms, self.max_ms, entries).encode(encoder)?;
        self.histogram.iter().try_for_each(|entry| entry.encode(encoder))?;
        let mark = if self.is_rounded { ROUNDED_ENTRY } else { EXACT_ENTRY };
        self.values.iter().try_for_each(|entry| (mark, *entry).encode(encoder))
    }
}

impl<Context> Decode<Context> for DurationStats {
    fn decode<D: Decoder<Context = Context>>(decoder: &mut D) -> Result<Self, DecodeError> {
        let (count, sum_ms, max_ms, entries): (u64, u64, u64, u64) = Decode::decode(decoder)?;
        let mut times = DurationStats { count, sum_ms, max_ms, ..DurationStats::default() };
        for _ in 0..entries {
            let mark = u8::decode(decoder)?;
            let is_rounded = mark == ROUNDED_ENTRY;
            if mark <= BUCKET_MAX && times.values.is_empty() {
                times.histogram.push((mark, u64::decode(decoder)?));
            } else if (is_rounded || mark == EXACT_ENTRY) && (times.values.is_empty() || times.is_rounded == is_rounded)
            {
                times.is_rounded = is_rounded;
                times.values.push(Decode::decode(decoder)?);
            } else {
                return Err(DecodeError::Other("an entry of a distribution has a wrong mark"));
            }
        }
        Ok(times)
    }
}

bincode::impl_borrow_decode!(DurationStats);

fn increase<K: Ord + Copy>(counts: &mut Vec<(K, u64)>, key: K, by: u64) {
    match counts.binary_search_by_key(&key, |known| known.0) {
        Ok(at) => counts[at].1 += by,
        Err(at) => counts.insert(at, (key, by)),
    }
}

/// Returns false if the key has no count.
fn decrease<K: Ord + Copy>(counts: &mut Vec<(K, u64)>, key: K, by: u64) -> bool {
    let Ok(at) = counts.binary_search_by_key(&key, |known| known.0) else { return false };
    counts[at].1 = counts[at].1.saturating_sub(by);
    if counts[at].1 == 0 {
        counts.remove(at);
    }
    true
}

/// The first and the last duration that are rounded like this one.
fn rounded_range(ms: u64) -> (u64, u64) {
    let dropped_bits = (u64::BITS - ms.leading_zeros()).saturating_sub(ROUNDED_BITS);
    let dropped = (1 << dropped_bits) - 1;
    (ms & !dropped, ms | dropped)
}

/// The coarse bucket of a duration.
fn bucket_of(ms: u64) -> u8 {
    let units = ms / BUCKET_UNIT_MS;
    if units < 4 {
        return units as u8;
    }
    let doublings = u64::from(units.ilog2());
    let quarter = (units >> (doublings - 2)) & 3;
    u8::try_from(4 * (doublings - 1) + quarter).unwrap_or(BUCKET_MAX).min(BUCKET_MAX)
}

/// Where a coarse bucket begins, in milliseconds.
fn bucket_start_ms(bucket: u8) -> u64 {
    let bucket = u64::from(bucket);
    if bucket < 4 {
        return bucket * BUCKET_UNIT_MS;
    }
    let (doublings, quarter) = (bucket / 4 + 1, bucket % 4);
    ((4 + quarter) << (doublings - 2)) * BUCKET_UNIT_MS
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::codec::encode_bare;
    use proptest::collection::vec;
    use proptest::prelude::*;
    use proptest::test_runner::RngSeed;

    fn of(all: &[u64]) -> DurationStats {
        let mut times = DurationStats::default();
        all.iter().for_each(|ms| times.add(*ms));
        times
    }

    fn coarse(all: &[u64]) -> DurationStats {
        let mut times = DurationStats::default();
        all.iter().for_each(|ms| times.add_coarse(*ms));
        times
    }

    /// Durations of every magnitude, up to a year.
    fn durations(count: std::ops::RangeInclusive<usize>) -> impl Strategy<Value = Vec<u64>> {
        vec((0..1_u64 << 35, 0..35_u32).prop_map(|(ms, shift)| ms >> shift), count)
    }

    /// Adds up parts of this size, as a report adds up the stored rows of its hours and shards.
    fn merged(all: &[u64], part_size: usize) -> DurationStats {
        let mut sum = DurationStats::default();
        for part in all.chunks(part_size) {
            let bytes = encode_bare(&of(part));
            let (stored, _): (DurationStats, _) =
                bincode::decode_from_slice(&bytes, bincode::config::standard()).unwrap();
            assert!(stored.is_well_formed());
            sum.merge(&stored);
        }
        sum
    }

    /// The median and some percentiles, each with that of a sorted list.
    fn figures(times: &DurationStats, all: &[u64]) -> Vec<(u64, u64)> {
        let mut sorted = all.to_vec();
        sorted.sort_unstable();
        let count = sorted.len();
        let mut figures = vec![(times.median_ms().unwrap(), (sorted[(count - 1) / 2] + sorted[count / 2]) / 2)];
        for percent in [1, 25, 90, 99, 100] {
            figures.push((times.percentile_ms(percent as u64).unwrap(), sorted[(count * percent).div_ceil(100) - 1]));
        }
        figures
    }

    proptest! {
        #![proptest_config(ProptestConfig {
            cases: 64,
            failure_persistence: None,
            rng_seed: RngSeed::Fixed(7),
            ..ProptestConfig::default()
        })]

        #[test]
        fn percentiles_of_up_to_1000_durations_are_exact(
            all in prop_oneof![durations(1..=12), durations(1..=1_000), durations(1_000..=1_000)],
            undone in durations(0..=24),
            part_size in 1..1_100_usize,
        ) {
            let mut times = merged(&[all.as_slice(), undone.as_slice()].concat(), part_size);
            undone.iter().for_each(|ms| times.subtract(&of(&[*ms])));
            prop_assert_eq!(&times, &of(&all));
            prop_assert!(!times.is_approximate());
            for (found, exact) in figures(&times, &all) {
                prop_assert_eq!(found, exact);
            }
        }

        #[test]
        fn percentiles_of_more_durations_are_within_2_percent_in_any_order(
            all in durations(1_001..=4_000),
            part_size in 1..4_000_usize,
        ) {
            let times = merged(&all, part_size);
            let reversed: Vec<u64> = all.iter().rev().copied().collect();
            prop_assert_eq!(&times, &of(&reversed));
            prop_assert!(!times.is_approximate() && times.values.len() <= EXACT_VALUES_MAX);
            for (found, exact) in figures(&times, &all) {
                prop_assert!(found.abs_diff(exact) * 50 <= exact, "{} instead of {}", found, exact);
            }
        }

        #[test]
        fn percentiles_with_coarse_counts_are_marked_and_within_an_eighth(
            earlier in durations(1..=50),
            later in durations(0..=50),
        ) {
            let mut times = coarse(&earlier);
            times.merge(&of(&later));
            prop_assert!(times.is_approximate());
            for (found, exact) in figures(&times, &[earlier, later].concat()) {
                prop_assert!(found.abs_diff(exact) <= exact / 8 + 126, "{} instead of {}", found, exact);
            }
        }
    }

    #[test]
    fn percentiles_need_every_duration() {
        let mut times = DurationStats::default();
        assert_eq!((times.mean_ms(), times.median_ms(), times.percentile_ms(90)), (None, None, None));
        times.add(1_000);
        times.add_sum(1, 7_000, 7_000);
        assert_eq!((times.mean_ms(), times.median_ms(), times.percentile_ms(90)), (Some(4_000), None, None));
    }

    #[test]
    fn coarse_buckets_are_contiguous_and_within_an_eighth() {
        for bucket in 0..BUCKET_MAX {
            let (from, to) = (bucket_start_ms(bucket), bucket_start_ms(bucket + 1));
            assert!(from < to);
            assert_eq!((bucket_of(from), bucket_of(to - 1)), (bucket, bucket));
            assert!(bucket < 4 || (to - from) * 4 <= from, "{bucket}: {from} to {to}");
        }
        assert_eq!(bucket_of(u64::MAX), BUCKET_MAX);
    }

    #[test]
    fn coarse_duration_is_subtracted_before_and_after_the_upgrade() {
        for longest in [coarse(&[500_000]), of(&[500_000])] {
            let mut times = coarse(&[1_000, 9_000, 500_000]);
            times.subtract(&longest);
            assert_eq!(times, DurationStats { max_ms: 10_000, ..coarse(&[1_000, 9_000]) });
            times.subtract(&coarse(&[1_000, 9_000]));
            assert_eq!(times, DurationStats::default());
        }
    }

    #[test]
    fn rounded_duration_can_be_subtracted() {
        let all: Vec<u64> = (1..=1_100).map(|second| second * 1_000).collect();
        let mut times = of(&all);
        times.subtract(&of(&all[1_050..]));
        assert_eq!((&times.values, times.is_approximate()), (&of(&all[..1_050]).values, false));
        times.subtract(&of(&all[1_000..1_050]));
        assert!(times.is_approximate());
    }

    #[test]
    fn durations_are_encoded_after_the_coarse_buckets() {
        let mut times = coarse(&[0]);
        times.add(70);
        assert_eq!(encode_bare(&times), [2, 70, 70, 2, 0, 1, 128, 70, 1]);
        times.round();
        assert_eq!(encode_bare(&times), [2, 70, 70, 2, 0, 1, 129, 70, 1]);
    }
}
