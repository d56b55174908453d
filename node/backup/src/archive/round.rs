//! Paces a scan of all sessions of a shard, for archiving or retention.
//! Invariant: a scan that becomes slow is reported while it is still running.

use proto::ids::{SessionId, ShardId};
use std::time::{Duration, Instant};

/// The number of sessions that are read while the shard is locked.
pub(super) const SLICE: usize = 200;
/// How many times a day each shard is scanned, at most.
pub(super) const ROUNDS_PER_DAY: u32 = 96;
/// The time budget of a shard's turn, which comes once a second. Slices are scanned until it is used up.
pub(super) const TIME_PER_TURN: Duration = Duration::from_millis(50);
/// A scan that takes longer than this is reported. Retention is set in days, so the warning comes long before data is a
/// day overdue.
const SLOW_AFTER: Duration = Duration::from_secs(6 * 3600);

/// The progress of scanning a shard.
#[derive(Default)]
pub(super) struct Round {
    /// The last session that was handled.
    pub after: Option<SessionId>,
    paused_until: Option<Instant>,
    /// When the scan began, or was last reported as slow.
    since: Option<Instant>,
}

impl Round {
    pub fn is_paused(&self, now: Instant) -> bool {
        self.paused_until.is_some_and(|until| now < until)
    }

    /// Records where the next slice begins. Returns whether the scan has advanced and has more slices.
    pub fn advance(&mut self, next: Option<SessionId>, now: Instant, day: Duration) -> bool {
        let has_more = next.is_some() && next != self.after;
        self.after = next;
        self.paused_until = next.is_none().then(|| now + day / ROUNDS_PER_DAY);
        self.since = next.and(self.since.or(Some(now)));
        has_more
    }

    /// Warns once for every `SLOW_AFTER` that a scan takes. Returns whether it did.
    pub fn warn_if_slow(&mut self, task: &'static str, shard: ShardId, now: Instant) -> bool {
        let is_slow = self.since.is_some_and(|since| now.duration_since(since) >= SLOW_AFTER);
        if is_slow {
            self.since = Some(now);
            metrics::counter!("chat_archive_slow_scans_total").increment(1);
            tracing::warn!(%shard, task, "a scan of all sessions takes over 6 hours, so old data is handled late");
        }
        is_slow
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn scan_continues_while_it_advances_and_warns_when_slow() {
        let (mut round, start, day) = (Round::default(), Instant::now(), Duration::from_secs(96));
        let warns = |round: &mut Round, after: Duration| round.warn_if_slow("test", ShardId(1), start + after);
        assert!(round.advance(Some(SessionId(1)), start, day));
        assert!(!round.advance(Some(SessionId(1)), start, day), "a failed slice waits for the next turn");
        assert!(round.advance(Some(SessionId(2)), start + SLOW_AFTER / 2, day));
        assert!(!warns(&mut round, SLOW_AFTER / 2) && warns(&mut round, SLOW_AFTER) && !warns(&mut round, SLOW_AFTER));
        let end = start + SLOW_AFTER;
        assert!(!round.advance(None, end, day));
        assert!(round.is_paused(end) && !round.is_paused(end + Duration::from_secs(1)));
        assert!(!warns(&mut round, SLOW_AFTER * 3));
    }
}
