//! Decides when a scrub must start early and use all cores, so that erased content is gone within an hour.
//! Invariant: small scrubs keep the regular schedule, and early rounds are at least one period apart.

use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;
use tokio::time::Instant;

/// Smaller scrubs fit into the regular schedule, and their time is mostly flushes and waiting.
const LARGE_BYTES_MIN: u64 = 1 << 30;
/// The rate that is assumed until a large scrub was measured. It is that of a busy node with two cores.
const BYTES_PER_S_INITIAL: u64 = 10 << 20;
/// The lowest rate that is assumed. A round that was paused by an overload does not predict the next one.
const BYTES_PER_S_MIN: u64 = 2 << 20;
/// A round is planned to take this many times its estimate. Other compactions share its thread, and an erasure that
/// just misses it waits for two rounds.
const SAFETY_FACTOR: u32 = 2;

/// How fast this node rewrites files without hurrying, in bytes of the estimate per second.
pub(super) struct ScrubRate(AtomicU64);

impl Default for ScrubRate {
    fn default() -> ScrubRate {
        ScrubRate(AtomicU64::new(BYTES_PER_S_INITIAL))
    }
}

impl ScrubRate {
    /// The time until a scrub of `bytes` is late, unless it is small. Its oldest erasure has `waited` so far. The
    /// one-hour deadline equals three periods. The last half period is reserved for the next check and the purge of the
    /// logs.
    pub(super) fn slack(&self, waited: Duration, bytes: u64, period: Duration) -> Option<Duration> {
        let estimate = Duration::from_secs(bytes / self.0.load(Ordering::Relaxed));
        (bytes >= LARGE_BYTES_MIN).then(|| (period * 5 / 2).saturating_sub(waited + estimate * SAFETY_FACTOR))
    }

    /// Records a finished scrub. One that has hurried can only lower the rate.
    pub(super) fn record(&self, bytes: u64, took: Duration, has_hurried: bool) {
        if bytes >= LARGE_BYTES_MIN {
            let highest = if has_hurried { self.0.load(Ordering::Relaxed) } else { u64::MAX };
            self.0.store((bytes / took.as_secs().max(1)).min(highest).max(BYTES_PER_S_MIN), Ordering::Relaxed);
        }
    }
}

/// Keeps rounds apart. Erasures that wait for a member stay overdue for hours, and must not start a round at every
/// check.
pub(super) struct Pacing {
    period: Duration,
    regular_from: Instant,
    early_from: Instant,
}

impl Pacing {
    pub(super) fn new(now: Instant, period: Duration) -> Pacing {
        Pacing { period, regular_from: now, early_from: now }
    }

    pub(super) fn allows_regular(&self, now: Instant) -> bool {
        now >= self.regular_from
    }

    pub(super) fn allows_early(&self, now: Instant) -> bool {
        now >= self.early_from
    }

    pub(super) fn record(&mut self, began: Instant, was_early: bool) {
        self.regular_from = began + self.period;
        if was_early {
            self.early_from = self.regular_from;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MINUTE: Duration = Duration::from_secs(60);
    const PERIOD: Duration = Duration::from_secs(20 * 60);

    /// The first minute after an erasure at which a scrub of this size is late.
    fn late_from(rate: &ScrubRate, mib: u64) -> Option<u32> {
        (0..600).find(|minutes| rate.slack(MINUTE * *minutes, mib << 20, PERIOD) == Some(Duration::ZERO))
    }

    #[test]
    fn larger_scrubs_start_earlier() {
        // At 600 MiB per minute, the last four take 5, 20, 25 and 100 minutes.
        let starts = [500, 3_000, 12_000, 15_000, 60_000].map(|mib| late_from(&ScrubRate::default(), mib));
        assert_eq!(starts, [None, Some(40), Some(10), Some(0), Some(0)]);
        assert_eq!(ScrubRate::default().slack(PERIOD, 3_000 << 20, PERIOD), Some(MINUTE * 20));
    }

    #[test]
    fn the_start_follows_the_rate_of_the_last_large_scrub() {
        let rate = ScrubRate::default();
        rate.record(1 << 20, MINUTE, false);
        assert_eq!(late_from(&rate, 12_000), Some(10), "a small scrub is not measured");
        rate.record(6_000 << 20, MINUTE, false);
        assert_eq!(late_from(&rate, 12_000), Some(46));
        rate.record(60_000 << 20, MINUTE, true);
        assert_eq!(late_from(&rate, 60_000), Some(30), "a hurried scrub does not raise the rate");
        rate.record(6_000 << 20, MINUTE * 10_000, false);
        assert_eq!(late_from(&rate, 1_200), Some(30));
    }

    #[test]
    fn only_one_early_round_interrupts_the_pause_between_rounds() {
        let start = Instant::now();
        let at = |minutes: u32| start + MINUTE * minutes;
        let allowed = |pacing: &Pacing, minutes| (pacing.allows_regular(at(minutes)), pacing.allows_early(at(minutes)));
        let mut pacing = Pacing::new(start, PERIOD);
        pacing.record(at(0), false);
        assert_eq!(allowed(&pacing, 2), (false, true));
        pacing.record(at(2), true);
        assert_eq!([21, 22].map(|minutes| allowed(&pacing, minutes)), [(false, false), (true, true)]);
    }
}
