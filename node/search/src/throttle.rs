//! Limits how much of a node's time its search indexes take.
//! Invariant: the more events the shards receive, the less time the indexes take. Delivering messages takes priority
//! over indexing them.
//! A back-off depends on the current load and is capped, because on a busy machine a turn may wait seconds for the CPU
//! or the disk.

use parking_lot::Mutex;
use proto::ids::ReplicaId;
use std::collections::BTreeMap;
use std::time::{Duration, Instant};

/// A node is loaded when its shards together receive more events per second than this.
const LOADED_PER_S: f64 = 100.0;
/// Above this many events per second, the indexes cannot keep up within their share of the time, so they pause until
/// the peak ends.
const PEAK_PER_S: f64 = 400.0;
/// From this many cores, indexing need not compete with messages, and both rates above are `SPARE_CORE_FACTOR` times as
/// high.
const SPARE_CORE_FROM: usize = 4;
const SPARE_CORE_FACTOR: u64 = 25;
/// The longest back-off after a turn. So even during a peak the indexes open, commit and purge.
const BACKOFF_MAX: Duration = Duration::from_secs(5);
/// The interval between checks for new events while no index is behind.
pub const CHECK_INTERVAL: Duration = Duration::from_millis(250);
/// How long one index is updated before the next one has its turn, and how many events are read at a time while the
/// state is locked.
const TURN: (Duration, usize) = (Duration::from_millis(50), 64);
/// The same on a loaded node, where messages wait for that lock and for the processor.
const LOADED_TURN: (Duration, usize) = (Duration::from_millis(1), 8);
/// A loaded node backs off this many times as long as it worked. That leaves the indexes 2 % of a core.
const LOADED_BACKOFF: u32 = 49;
/// On a loaded node, the next commit of any index waits this many times as long as the last one took, because even a
/// small commit has to write files next to the log. Measured: 5 to 10 ms per commit. The second value is the longest
/// wait.
const LOADED_COMMIT_BACKOFF: (u32, Duration) = (400, Duration::from_secs(20));
/// The same for a node that is not loaded.
const COMMIT_BACKOFF: (u32, Duration) = (10, Duration::from_secs(1));

/// The number of the newest event of each shard that has any.
pub type Heads = BTreeMap<ReplicaId, u64>;

/// Measures how many events the shards get.
pub struct LoadMeter {
    heads: Heads,
    read_at: Instant,
    /// Event counts are divided by this, which raises the thresholds on a node with spare cores.
    divisor: u64,
}

impl LoadMeter {
    pub fn new(now: Instant, cores: usize) -> LoadMeter {
        let divisor = if cores >= SPARE_CORE_FROM { SPARE_CORE_FACTOR } else { 1 };
        LoadMeter { heads: Heads::new(), read_at: now, divisor }
    }

    /// Reports the load since the last update to `pace`. It measures over at least `CHECK_INTERVAL`, because a single
    /// event in a short time would look like a peak.
    pub fn update(&mut self, pace: &Throttle, read_heads: impl FnOnce() -> Heads, now: Instant) {
        let during = now - self.read_at;
        if during >= CHECK_INTERVAL {
            let heads = read_heads();
            pace.record_load(events_between(&self.heads, &heads) / self.divisor, during);
            (self.heads, self.read_at) = (heads, now);
        }
    }
}

/// The number of events that the shards received between two samples. A shard that is not in the first sample does not
/// count, because its events may be old.
fn events_between(before: &Heads, now: &Heads) -> u64 {
    now.iter().filter_map(|(replica, head)| Some(head.saturating_sub(*before.get(replica)?))).sum()
}

/// The throttling state that all indexes of a node share.
#[derive(Default)]
pub struct Throttle {
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    is_loaded: bool,
    /// How long the indexes have had no turn because of a peak.
    paused_for: Duration,
    /// When the last commit of any index ended, and how long it took.
    last_commit: Option<(Instant, Duration)>,
}

impl Throttle {
    /// Records that the shards received `events` within `during`.
    fn record_load(&self, events: u64, during: Duration) {
        let is_above = |per_s: f64| events as f64 > per_s * during.as_secs_f64();
        let mut state = self.state.lock();
        state.is_loaded = is_above(LOADED_PER_S);
        state.paused_for += during;
        if !is_above(PEAK_PER_S) || state.paused_for >= BACKOFF_MAX {
            state.paused_for = Duration::ZERO;
        }
    }

    /// Whether the indexes skip their turns, because of a peak.
    pub fn is_paused(&self) -> bool {
        !self.state.lock().paused_for.is_zero()
    }

    /// The length of an index's turn, and the events that it reads at a time.
    pub fn turn(&self) -> (Duration, usize) {
        if self.state.lock().is_loaded { LOADED_TURN } else { TURN }
    }

    /// How long to back off after an index's turn that `took` this long. `is_behind` is true if the index has more to
    /// do.
    pub fn backoff(&self, took: Duration, is_behind: bool) -> Duration {
        let backoff = match self.state.lock().is_loaded {
            true => took * LOADED_BACKOFF,
            false if is_behind => took / 2,
            false => Duration::ZERO,
        };
        backoff.min(BACKOFF_MAX)
    }

    /// Whether an index may be committed now.
    pub fn may_commit(&self, now: Instant) -> bool {
        let state = self.state.lock();
        let (times, backoff_max) = if state.is_loaded { LOADED_COMMIT_BACKOFF } else { COMMIT_BACKOFF };
        state.last_commit.is_none_or(|(ended, took)| ended + (took * times).min(backoff_max) <= now)
    }

    /// Records a commit that `took` this long.
    pub fn committed(&self, now: Instant, took: Duration) {
        self.state.lock().last_commit = Some((now, took));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SECOND: Duration = Duration::from_secs(1);
    const WORK: Duration = Duration::from_millis(40);

    #[test]
    fn loaded_node_indexes_a_fiftieth_of_the_time() {
        let pace = Throttle::default();
        assert_eq!((pace.backoff(WORK, true), pace.backoff(WORK, false)), (WORK / 2, Duration::ZERO));
        assert_eq!(pace.turn(), TURN);
        pace.record_load(101, SECOND);
        assert_eq!((pace.backoff(WORK, true), pace.backoff(WORK, false)), (WORK * 49, WORK * 49));
        assert_eq!(pace.turn(), LOADED_TURN);
        pace.record_load(101, 2 * SECOND);
        assert_eq!(pace.backoff(WORK, true), WORK / 2);
    }

    #[test]
    fn indexes_get_a_turn_every_five_seconds_during_a_peak() {
        let pace = Throttle::default();
        let paused = [401, 401, 401, 401, 401, 401, 400].map(|events| {
            pace.record_load(events, SECOND);
            pace.is_paused()
        });
        assert_eq!(paused, [true, true, true, true, false, true, false]);
    }

    #[test]
    fn existing_history_does_not_count_as_load_at_startup() {
        let heads = |all: &[(u32, u64)]| all.iter().map(|(replica, head)| (ReplicaId(*replica), *head)).collect();
        let (none, first): (Heads, Heads) = (Heads::new(), heads(&[(1, 565), (2, 7)]));
        assert_eq!(events_between(&none, &first), 0);
        assert_eq!(events_between(&first, &heads(&[(1, 570), (2, 7), (3, 9_000)])), 5);
    }

    #[test]
    fn commit_interval_scales_with_the_last_commit_duration() {
        let (pace, now) = (Throttle::default(), Instant::now());
        assert!(pace.may_commit(now));
        pace.committed(now, WORK);
        assert!(!pace.may_commit(now + WORK * 9));
        assert!(pace.may_commit(now + WORK * 10));
        pace.record_load(1_000, SECOND);
        pace.committed(now, WORK);
        assert!(!pace.may_commit(now + WORK * 399));
        assert!(pace.may_commit(now + WORK * 400));
    }

    #[test]
    fn slow_work_under_load_delays_no_index_for_minutes() {
        let (pace, now, slow) = (Throttle::default(), Instant::now(), 3 * SECOND);
        pace.record_load(200, SECOND);
        pace.committed(now, slow);
        assert_eq!(pace.backoff(slow, false), BACKOFF_MAX);
        assert!(!pace.may_commit(now + 19 * SECOND));
        assert!(pace.may_commit(now + 20 * SECOND));
        pace.record_load(0, SECOND);
        assert_eq!(pace.backoff(slow, false), Duration::ZERO);
        assert!(pace.may_commit(now + SECOND), "the load is over");
    }

    #[test]
    fn a_node_with_spare_cores_keeps_indexing_under_more_load() {
        let turn = |cores, per_s: u64| {
            let (pace, start) = (Throttle::default(), Instant::now());
            let mut meter = LoadMeter::new(start, cores);
            meter.update(&pace, || Heads::from([(ReplicaId(1), per_s)]), start + SECOND);
            meter.update(&pace, || Heads::from([(ReplicaId(1), 2 * per_s)]), start + 2 * SECOND);
            pace.turn()
        };
        assert_eq!([turn(2, 2_000), turn(4, 2_000), turn(4, 3_000)], [LOADED_TURN, TURN, LOADED_TURN]);
    }

    #[test]
    fn short_burst_does_not_count_as_load() {
        let (pace, start) = (Throttle::default(), Instant::now());
        let mut meter = LoadMeter::new(start, 2);
        let mut turn_at = |head: u64, after: Duration| {
            meter.update(&pace, || Heads::from([(ReplicaId(1), head)]), start + after);
            pace.turn()
        };
        assert_eq!(turn_at(10, SECOND), TURN);
        assert_eq!(turn_at(20, SECOND + WORK), TURN);
        assert_eq!(turn_at(120, 2 * SECOND), LOADED_TURN);
    }
}
