//! Measures the load that indexing must yield to.
//! The load shedding level follows latency, so it misses senders that wait for their acks: they can use up the CPU at a
//! latency of a few milliseconds. The CPU's idle time shows that.

use crate::throttle::{Load, Throttle};
use proto::ids::ReplicaId;
use std::collections::BTreeMap;
use std::time::{Duration, Instant};

/// The minimum time between two samples. With a shorter interval, a brief burst would look like sustained load.
const SAMPLE_INTERVAL: Duration = Duration::from_millis(500);
/// Below this many events per second, indexing rarely delays a message.
const BUSY_EVENTS_MIN: f64 = 100.0;
/// Below this many events per second per core, messages are not the main CPU load, so pausing indexing would gain
/// little.
const FLOOD_EVENTS_MIN: f64 = 2_500.0;
/// The node counts as saturated once the CPU's idle share falls below the first value, until it reaches the second. The
/// gap is wide, because pausing the indexes itself frees the CPU.
const IDLE_SHARE: (f64, f64) = (0.25, 0.5);

impl Load {
    /// Returns the next load state. `idle` is the idle share of the CPU, if it is known.
    fn next(self, shedding_level: u8, events_per_s: f64, cores: usize, idle: Option<f64>) -> Load {
        let idle_min = if self == Load::Saturated { IDLE_SHARE.1 } else { IDLE_SHARE.0 };
        if events_per_s >= FLOOD_EVENTS_MIN * cores as f64 && idle.is_none_or(|idle| idle < idle_min) {
            Load::Saturated
        } else if shedding_level > 0 {
            Load::Shedding
        } else if events_per_s >= BUSY_EVENTS_MIN {
            Load::Busy
        } else {
            Load::Quiet
        }
    }
}

/// The number of the newest event of each shard that has any.
pub type Heads = BTreeMap<ReplicaId, u64>;

/// Samples the shards' events, the CPU and the load shedding level.
pub struct LoadMeter {
    heads: Heads,
    cpu: Option<CpuTicks>,
    read_at: Instant,
    cores: usize,
}

impl LoadMeter {
    pub fn new(now: Instant, cores: usize) -> LoadMeter {
        LoadMeter { heads: Heads::new(), cpu: None, read_at: now, cores }
    }

    /// Reports the load since the last sample to `pace`, if the next sample is due.
    pub fn update(&mut self, pace: &Throttle, read_heads: impl FnOnce() -> Heads, now: Instant) {
        let during = now - self.read_at;
        if during < SAMPLE_INTERVAL {
            return;
        }
        // The kernel answers this from memory, so it does not block.
        let cpu = std::fs::read_to_string("/proc/stat").ok().and_then(|stat| CpuTicks::parse(&stat, self.cores));
        let idle = self.cpu.zip(cpu).and_then(|(before, after)| after.idle_share_since(before));
        let heads = read_heads();
        let events_per_s = events_between(&self.heads, &heads) as f64 / during.as_secs_f64();
        pace.record_load(pace.load().next(node_base::shedding::level(), events_per_s, self.cores, idle), during);
        (self.heads, self.cpu, self.read_at) = (heads, cpu, now);
    }
}

/// The number of events that the shards received between two samples. A shard that is not in the first sample does not
/// count, because its events may be old.
fn events_between(before: &Heads, now: &Heads) -> u64 {
    now.iter().filter_map(|(replica, head)| Some(head.saturating_sub(*before.get(replica)?))).sum()
}

/// The time of all cores since the machine started.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct CpuTicks {
    idle: u64,
    total: u64,
}

impl CpuTicks {
    /// Reads `/proc/stat`. Returns `None` if the node may use only some of the cores, because the others' idle time is
    /// of no use to it.
    fn parse(stat: &str, cores: usize) -> Option<CpuTicks> {
        let mut lines = stat.lines().take_while(|line| line.starts_with("cpu"));
        // The columns are user, nice, system, idle, iowait, irq, softirq and steal.
        let columns = lines.next()?.split_whitespace().skip(1).take(8);
        let ticks: Vec<u64> = columns.map(|column| column.parse().ok()).collect::<Option<_>>()?;
        let idle = ticks.get(3..5)?.iter().sum();
        (lines.count() <= cores).then_some(CpuTicks { idle, total: ticks.iter().sum() })
    }

    fn idle_share_since(self, before: CpuTicks) -> Option<f64> {
        let total = self.total.saturating_sub(before.total);
        (total > 0).then(|| self.idle.saturating_sub(before.idle) as f64 / total as f64)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ordinary_load_follows_the_shedding_level_even_without_idle_time() {
        let load = |level, events_per_s| Load::Quiet.next(level, events_per_s, 2, Some(0.0));
        assert_eq!([load(0, 10.0), load(0, 3_200.0), load(1, 3_200.0)], [Load::Quiet, Load::Busy, Load::Shedding]);
    }

    #[test]
    fn flood_saturates_a_node_at_level_0_unless_the_cpu_is_idle() {
        let after = |load: Load, idle| load.next(0, 20_000.0, 2, idle);
        assert_eq!(after(Load::Busy, Some(0.1)), Load::Saturated);
        assert_eq!(after(Load::Busy, None), Load::Saturated);
        assert_eq!(after(Load::Busy, Some(0.4)), Load::Busy);
        assert_eq!(after(Load::Saturated, Some(0.4)), Load::Saturated);
        assert_eq!(after(Load::Saturated, Some(0.6)), Load::Busy);
        assert_eq!(Load::Saturated.next(0, 1_600.0, 2, Some(0.0)), Load::Busy);
    }

    #[test]
    fn idle_time_counts_only_if_the_node_may_use_all_cores() {
        let stat = "cpu  100 20 30 40 10 0 0 0 7 7\ncpu0 1\ncpu1 1\nintr 5\n";
        let ticks = CpuTicks::parse(stat, 2).unwrap();
        assert_eq!(ticks.idle_share_since(CpuTicks { idle: 25, total: 100 }), Some(0.25));
        assert_eq!(ticks.idle_share_since(ticks), None);
        assert_eq!((CpuTicks::parse(stat, 1), CpuTicks::parse("cpu 1 2", 2)), (None, None));
    }

    #[test]
    fn existing_history_does_not_count_as_load_at_startup() {
        let heads = |all: &[(u32, u64)]| all.iter().map(|(replica, head)| (ReplicaId(*replica), *head)).collect();
        let (none, first): (Heads, Heads) = (Heads::new(), heads(&[(1, 565), (2, 7)]));
        assert_eq!(events_between(&none, &first), 0);
        assert_eq!(events_between(&first, &heads(&[(1, 570), (2, 7), (3, 9_000)])), 5);
    }
}
