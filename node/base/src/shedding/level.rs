//! Derives the load shedding level from one load sample per second.
//! Invariant: the level rises if 3 of the last 5 samples call for a higher level, and falls only after 30 lower samples
//! in a row.

use std::collections::VecDeque;
use std::time::Duration;

/// Below this many commands per second, latency is ignored: load is not its cause, so shedding would not help.
const BUSY_COMMANDS_MIN: usize = 100;
/// The high samples need not be consecutive, because a stalling disk can go a whole second without a commit.
const RISE_SAMPLES: usize = 3;
const RISE_WINDOW: usize = 5;
const FALL_WINDOW: usize = 30;

/// The load of one second.
#[derive(Debug, Clone, Copy)]
pub struct Sample {
    /// The wait for an HTTP worker, plus the p90 from queue to commit without network round trips. That p90 counts as 0
    /// on a node with little load.
    pub latency_ms: u64,
    pub memory_percent: u64,
}

/// The values above which levels 1, 2 and 3 begin.
pub struct Thresholds {
    pub latency_ms: [u64; 3],
    pub memory_percent: [u64; 3],
}

/// The measured level, and the level that each recent sample called for, newest first.
#[derive(Default)]
pub struct Level {
    current: u8,
    recent: VecDeque<u8>,
}

impl Sample {
    pub fn new((commands, p90): (usize, Duration), round_trip: Duration, memory_percent: u64) -> Sample {
        // A command waits one round trip for the entry before it, and one for its own.
        let latency = if commands < BUSY_COMMANDS_MIN { Duration::ZERO } else { p90.saturating_sub(2 * round_trip) };
        Sample { latency_ms: latency.as_millis() as u64, memory_percent }
    }

    /// Adds the time that a message waits for an HTTP worker.
    #[must_use]
    pub fn with_worker_wait(self, wait: Duration) -> Sample {
        Sample { latency_ms: self.latency_ms + wait.as_millis() as u64, ..self }
    }

    fn level(self, limits: &Thresholds) -> u8 {
        let is_above = |index: usize| {
            self.latency_ms > limits.latency_ms[index] || self.memory_percent > limits.memory_percent[index]
        };
        (0..3).rposition(is_above).map_or(0, |index| index as u8 + 1)
    }
}

impl Level {
    pub fn current(&self) -> u8 {
        self.current
    }

    pub fn add(&mut self, sample: Sample, thresholds: &Thresholds) {
        self.recent.push_front(sample.level(thresholds));
        self.recent.truncate(FALL_WINDOW);
        let is_confirmed =
            |level: &u8| self.recent.iter().take(RISE_WINDOW).filter(|seen| *seen >= level).count() >= RISE_SAMPLES;
        let at_least = (1..=3).rfind(is_confirmed).unwrap_or(0);
        let at_most = self.recent.iter().copied().max().unwrap_or(0);
        self.current = self.current.clamp(at_least, at_most);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const THRESHOLDS: Thresholds = Thresholds { latency_ms: [100, 250, 500], memory_percent: [80, 90, 95] };

    fn sample(commands: usize, p90_ms: u64, round_trip_ms: u64) -> Sample {
        Sample::new((commands, Duration::from_millis(p90_ms)), Duration::from_millis(round_trip_ms), 10)
    }

    fn busy(p90_ms: u64) -> Sample {
        sample(5_000, p90_ms, 0)
    }

    fn levels(samples: &[Sample]) -> Vec<u8> {
        let mut level = Level::default();
        let add = |sample: &Sample| {
            level.add(*sample, &THRESHOLDS);
            level.current()
        };
        samples.iter().map(add).collect()
    }

    #[test]
    fn level_rises_after_3_seconds_above_either_threshold() {
        assert_eq!(levels(&[150, 300, 600, 600, 600].map(busy)), [0, 0, 1, 2, 3]);
        assert_eq!(levels(&[Sample { latency_ms: 0, memory_percent: 91 }; 3]), [0, 0, 2]);
        let (stalled, late) = (sample(0, 0, 0), busy(1_900));
        assert_eq!(levels(&[late, stalled, late, stalled, late]), [0, 0, 0, 0, 3]);
    }

    #[test]
    fn level_falls_after_30_quiet_seconds() {
        let samples = [vec![busy(600); 3], vec![busy(150); 10], vec![busy(5); 30]].concat();
        assert_eq!(levels(&samples)[3..], [vec![3; 29], vec![1; 10], vec![0]].concat());
    }

    #[test]
    fn one_slow_sync_or_election_sheds_nothing() {
        let stalled = sample(0, 0, 0);
        assert_eq!(levels(&[busy(5), stalled, stalled, busy(2_500), busy(700), busy(5), busy(5)]), [0; 7]);
    }

    #[test]
    fn idle_node_with_a_slow_disk_sheds_nothing() {
        assert_eq!(levels(&[sample(20, 900, 0); 10]), [0; 10]);
    }

    #[test]
    fn overloaded_workers_shed_also_on_a_node_that_leads_nothing() {
        assert_eq!(levels(&[busy(70).with_worker_wait(Duration::from_millis(40)); 3]), [0, 0, 1]);
        assert_eq!(levels(&[sample(0, 0, 0).with_worker_wait(Duration::from_millis(300)); 3]), [0, 0, 2]);
    }

    #[test]
    fn distant_nodes_shed_only_above_their_round_trips() {
        assert_eq!(levels(&[sample(5_000, 430, 200); 3]), [0; 3]);
        assert_eq!(levels(&[sample(5_000, 700, 200); 3]), [0, 0, 2]);
    }
}
