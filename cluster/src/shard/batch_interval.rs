//! Lets shards propose at common moments while many senders each write a little. Most entries would then hold one
//! command, and cost each replica a frame, a sync and several wake-ups of its own.
//! Invariant: a quiet node has no interval, and neither has one whose only sender waits for each acknowledgment.

use parking_lot::Mutex;
use std::time::{Duration, SystemTime, UNIX_EPOCH};
use tokio::time::Instant;

/// The time over which the traffic is measured.
const WINDOW: Duration = Duration::from_millis(250);
/// The possible times between two proposals. Each divides the one before, so nodes with different ones still meet.
const INTERVALS: [Duration; 3] = [Duration::from_millis(8), Duration::from_millis(4), Duration::from_millis(2)];
/// An interval is at most this many times as long as a commit, so a fast cluster waits less.
const COMMITS_PER_INTERVAL_MAX: u32 = 3;
/// Entries with this many commands on average are large enough. Their shards propose in rounds instead.
const COMMANDS_PER_ENTRY_MAX: u32 = 6;

/// Shared by the shards of a node. It counts only urgent commands.
#[derive(Debug, Default)]
pub struct BatchInterval(Mutex<State>);

#[derive(Debug, Default)]
struct State {
    window: Window,
    /// The interval that the last window chose, and when that window ended.
    chosen: Option<(Option<Duration>, Instant)>,
    last_done: Option<Instant>,
}

#[derive(Debug, Default)]
struct Window {
    entries: u32,
    commands: u32,
    /// The commands that were queued while another one of this node was unanswered.
    overlapping: u32,
    commit_time: Duration,
}

impl BatchInterval {
    /// Records an entry that is done. Its first command was queued `waited` ago, and it was proposed `took` ago.
    pub fn record(&self, commands: u32, waited: Duration, took: Duration) {
        let now = Instant::now();
        let mut state = self.0.lock();
        let overlaps = state.last_done.replace(now).is_some_and(|done| now - done < waited);
        state.window.entries += 1;
        state.window.commands += commands;
        state.window.overlapping += commands.saturating_sub(u32::from(!overlaps));
        state.window.commit_time += took;
        let length = now - state.chosen.get_or_insert((None, now)).1;
        if length >= WINDOW {
            state.chosen = Some((std::mem::take(&mut state.window).interval(length), now));
        }
    }

    /// How long a shard waits before it proposes. `None` if the node has no interval.
    pub fn wait(&self) -> Option<Duration> {
        let (interval, _) = self.0.lock().chosen.filter(|(_, at)| at.elapsed() < WINDOW * 2)?;
        // Nodes whose clocks agree propose together, so that a follower syncs the entries of all leaders at once.
        Some(time_to_multiple(SystemTime::now().duration_since(UNIX_EPOCH).ok()?, interval?))
    }
}

impl Window {
    /// The longest allowed interval, if at least every second one would bring commands together.
    fn interval(&self, length: Duration) -> Option<Duration> {
        let interval_max = self.commit_time * COMMITS_PER_INTERVAL_MAX / self.entries;
        let interval = INTERVALS.into_iter().find(|interval| *interval <= interval_max)?;
        let is_useful = interval * self.overlapping * 2 >= length;
        (is_useful && self.commands < self.entries * COMMANDS_PER_ENTRY_MAX).then_some(interval)
    }
}

fn time_to_multiple(time: Duration, interval: Duration) -> Duration {
    Duration::from_nanos((interval.as_nanos() - time.as_nanos() % interval.as_nanos()) as u64)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn ms(ms: u64) -> Duration {
        Duration::from_millis(ms)
    }

    /// Completes an entry every `every_ms` for a second. Each took `took_ms` from the queue to its answers.
    async fn after_traffic(commands: u32, every_ms: u64, took_ms: u64) -> BatchInterval {
        let batching = BatchInterval::default();
        for _ in 0..1_000 / every_ms {
            tokio::time::sleep(ms(every_ms)).await;
            batching.record(commands, ms(took_ms), ms(took_ms));
        }
        batching
    }

    #[tokio::test(start_paused = true)]
    async fn only_many_small_overlapping_entries_get_an_interval() {
        for (case, commands, every_ms, took_ms, interval_ms) in [
            ("a crowd", 1, 2, 3, Some(8)),
            ("a crowd on faster nodes", 1, 1, 2, Some(4)),
            ("one sender who waits for each answer", 1, 3, 3, None),
            ("a few senders on distant nodes", 1, 20, 80, None),
            ("large entries", 10, 2, 3, None),
        ] {
            let (interval, _) = after_traffic(commands, every_ms, took_ms).await.0.lock().chosen.unwrap();
            assert_eq!(interval, interval_ms.map(ms), "{case}");
        }
    }

    #[tokio::test(start_paused = true)]
    async fn interval_ends_when_the_node_becomes_quiet() {
        let batching = after_traffic(1, 2, 3).await;
        assert!(batching.wait().is_some_and(|wait| wait <= ms(8)));
        tokio::time::sleep(WINDOW * 2).await;
        assert_eq!(batching.wait(), None);
    }

    #[test]
    fn wait_ends_at_the_next_multiple() {
        assert_eq!([1_601, 1_607, 1_608].map(|at| time_to_multiple(ms(at), ms(8))), [7, 1, 8].map(ms));
    }
}
