//! Decides how long a busy shard gathers commands for its next log entry. Each entry costs every replica a sync and a
//! fixed amount of work regardless of its size, so fewer and larger entries raise throughput and lower latency.
//! Invariant: on a quiet node, an isolated command never waits.

use super::round::{InFlightEntry, Round};
use crate::raft::timers::next_multiple;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

/// The shortest gathering time. All others are multiples of it.
/// Gathering for 2 to 8 ms gave 15% more throughput at 64 messages in flight, and a third more at 4,096.
const STEP: Duration = Duration::from_millis(2);
/// A burst ends after this long without an entry.
const BURST_TIMEOUT: Duration = Duration::from_millis(50);
/// During a burst, receipts wait this long for an entry that they can share.
const RECEIPT_WAIT_MAX: Duration = Duration::from_millis(25);
/// Longest wait for the entries of other shards. One of them may have lost its quorum.
const ROUND_WAIT_MAX: Duration = Duration::from_millis(8);
/// Entries with this many commands take part in rounds. Larger ones gain nothing from sharing a frame and a sync.
/// Rounds gave 20% more throughput at 64 messages in flight and 11% at 512, but 4 to 6% less at 8 and 4,096.
const ROUND_COMMANDS: std::ops::Range<usize> = 2..256;

/// Remembers a shard's last entry.
#[derive(Debug)]
pub struct BatchPacer {
    round: Arc<Round>,
    last: Option<(usize, Instant)>,
}

impl BatchPacer {
    pub fn new(round: Arc<Round>) -> BatchPacer {
        BatchPacer { round, last: None }
    }

    /// Records that an entry with this many commands is being proposed. Keep the result until the entry is done.
    #[must_use]
    pub fn proposed(&mut self, commands: usize) -> Option<InFlightEntry> {
        self.last = Some((commands, Instant::now()));
        ROUND_COMMANDS.contains(&commands).then(|| self.round.enter(commands))
    }

    /// True while entries with several commands follow each other.
    pub fn is_busy(&self) -> bool {
        self.last.is_some_and(|(commands, at)| !pause(commands, at.elapsed()).is_zero())
    }

    /// During a burst, waits briefly until an urgent command is queued.
    pub async fn wait_for_urgent(&self, queued: impl Future<Output = ()>) {
        if self.last.is_some_and(|(commands, at)| commands > 0 && at.elapsed() <= BURST_TIMEOUT) {
            let limit = self.round.delay_max.lock().map_or(RECEIPT_WAIT_MAX, |limit| limit.min(RECEIPT_WAIT_MAX));
            // An error only means that the timeout has elapsed.
            let _ = tokio::time::timeout(limit, queued).await;
        }
    }

    /// Waits until the next entry is due. All shards of a node propose at the same moments.
    pub async fn next_entry(&self) {
        if let Some(wait) = self.round.interval_wait() {
            if !wait.is_zero() {
                tokio::time::sleep(wait).await;
            }
            return;
        }
        let Some((commands, at)) = self.last else { return };
        let pause = pause(commands, at.elapsed());
        if pause.is_zero() {
            return;
        }
        let delay_max = *self.round.delay_max.lock();
        match delay_max {
            Some(Duration::ZERO) => {}
            // A limit that cannot be reached needs no timer.
            Some(limit) if limit < ROUND_WAIT_MAX + pause * 2 => {
                let _ = tokio::time::timeout(limit, self.gather(commands, pause)).await;
            }
            _ => self.gather(commands, pause).await,
        }
    }

    async fn gather(&self, commands: usize, pause: Duration) {
        if ROUND_COMMANDS.contains(&commands) {
            // An error only means that the timeout has elapsed.
            let _ = tokio::time::timeout(ROUND_WAIT_MAX, self.round.done()).await;
            // Wait one extra pause, because the next multiple of the pause may be too soon for any sender to send
            // again.
            let _ = tokio::time::timeout_at(next_multiple(pause) + pause, self.round.refilled()).await;
        } else {
            tokio::time::sleep_until(next_multiple(pause)).await;
        }
    }
}

/// How long to gather after an entry with `commands` commands that was proposed `ago`. Larger entries get longer
/// pauses.
fn pause(commands: usize, ago: Duration) -> Duration {
    if commands < 2 || ago > BURST_TIMEOUT { Duration::ZERO } else { STEP * (commands.ilog2() / 2).max(1) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pause_is_zero_for_one_command_and_grows_with_the_entry() {
        let pauses = |ago| [1, 2, 15, 16, 63, 64, 512].map(|commands| pause(commands, ago).as_millis());
        assert_eq!(pauses(Duration::ZERO), [0, 2, 2, 4, 4, 6, 8]);
        assert_eq!(pauses(BURST_TIMEOUT * 2), [0; 7]);
    }

    fn ms(ms: u64) -> Duration {
        Duration::from_millis(ms)
    }

    /// Measures how long a shard waits after an entry with `commands` commands. Another shard's entry has 5 commands
    /// and takes `other_takes`, after which `arriving` commands are queued.
    async fn measure_wait(commands: usize, other_takes: Duration, arriving: usize) -> Duration {
        let round = Arc::<Round>::default();
        let in_round = BatchPacer::new(round.clone()).proposed(5);
        let mut pace = BatchPacer::new(round.clone());
        drop(pace.proposed(commands));
        let began = Instant::now();
        let other = async {
            tokio::time::sleep(other_takes).await;
            drop(in_round);
            tokio::time::sleep(ms(1)).await;
            (0..arriving).for_each(|_| round.command_queued());
        };
        let own = async {
            pace.next_entry().await;
            began.elapsed()
        };
        tokio::join!(own, other).0
    }

    #[tokio::test(start_paused = true)]
    async fn busy_shard_proposes_once_all_senders_have_sent_again() {
        assert_eq!(measure_wait(100, ms(4), 105).await, ms(5));
    }

    #[tokio::test(start_paused = true)]
    async fn wait_for_missing_senders_is_at_most_two_pauses() {
        let (waited, pause) = (measure_wait(100, ms(4), 104).await, pause(100, Duration::ZERO));
        assert!((ms(4) + pause..=ms(5) + pause * 2).contains(&waited), "{waited:?}");
    }

    #[tokio::test(start_paused = true)]
    async fn a_shard_that_hangs_does_not_stop_the_others() {
        let waited = measure_wait(5, ms(1_000), 0).await;
        assert!((ROUND_WAIT_MAX..ROUND_WAIT_MAX + STEP * 3).contains(&waited), "{waited:?}");
    }

    #[tokio::test(start_paused = true)]
    async fn gathering_ends_at_the_operators_limit() {
        for limit in [ms(0), ms(3)] {
            let mut pace = BatchPacer::new(Arc::default());
            *pace.round.delay_max.lock() = Some(limit);
            let (_in_flight, began) = (pace.proposed(100), Instant::now());
            pace.next_entry().await;
            assert_eq!(began.elapsed(), limit);
        }
    }

    #[tokio::test(start_paused = true)]
    async fn receipts_wait_only_during_a_burst_and_until_an_urgent_command_arrives() {
        for (commands, ago, urgent_after, waited) in [(1, 0, 3, 3), (1, 0, 99, 25), (1, 60, 99, 0), (0, 0, 99, 0)] {
            let mut pace = BatchPacer::new(Arc::default());
            drop(pace.proposed(commands));
            tokio::time::sleep(ms(ago)).await;
            let began = Instant::now();
            pace.wait_for_urgent(tokio::time::sleep(ms(urgent_after))).await;
            assert_eq!(began.elapsed(), ms(waited));
        }
    }

    #[tokio::test(start_paused = true)]
    async fn isolated_command_does_not_wait() {
        assert_eq!(measure_wait(1, ms(1_000), 0).await, Duration::ZERO);
    }
}
