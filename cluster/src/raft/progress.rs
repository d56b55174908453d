//! Determines whether a replica keeps up with its group. Lag is measured in time, because entries differ in size and
//! rate.
//! Invariant: a replica counts as caught up only if it has what was committed [`LAG_MAX`] ago.

use parking_lot::Mutex;
use std::collections::VecDeque;
use std::time::Duration;
use tokio::time::Instant;

/// A replica that takes longer than this to get a committed entry is behind.
pub const LAG_MAX: Duration = Duration::from_secs(3);
/// A follower tracks one commit index at a time as its goal, and must apply it within this time. Its lag can reach
/// twice this value before it misses a deadline.
const APPLY_DEADLINE: Duration = Duration::from_secs(2);
/// The resolution of the history of applied indexes.
const STEP: Duration = Duration::from_millis(250);

/// The recent applied indexes of a replica. A leader compares its followers with them.
pub struct ApplyHistory(Mutex<History>);

struct History {
    /// The index before the first step.
    oldest: u64,
    /// When each step began, and the last index that was applied in it.
    steps: VecDeque<(Instant, u64)>,
}

impl ApplyHistory {
    pub fn new(applied: u64) -> ApplyHistory {
        ApplyHistory(Mutex::new(History { oldest: applied, steps: VecDeque::new() }))
    }

    pub fn record(&self, applied: u64) {
        let (mut history, now) = (self.0.lock(), Instant::now());
        match history.steps.back_mut() {
            Some((began, index)) if now - *began < STEP => *index = applied,
            _ => history.steps.push_back((now, applied)),
        }
        while let Some((_, index)) = history.steps.pop_front_if(|(began, _)| now - *began >= LAG_MAX + STEP) {
            history.oldest = index;
        }
    }

    /// The last index that was applied at least `age` ago. `age` is at most [`LAG_MAX`].
    pub fn applied_before(&self, age: Duration) -> u64 {
        let history = self.0.lock();
        let step = history.steps.iter().rev().find(|(began, _)| began.elapsed() >= age + STEP);
        step.map_or(history.oldest, |(_, index)| *index)
    }
}

/// What a follower knows about its own progress, from the commit indexes that its leader sends.
pub struct CatchUp(Mutex<State>);

struct State {
    last_append_at: Instant,
    /// A commit index, and when it arrived.
    goal: Option<(u64, Instant)>,
    is_current: bool,
    was_current: bool,
}

impl Default for CatchUp {
    fn default() -> CatchUp {
        CatchUp(Mutex::new(State { last_append_at: Instant::now(), goal: None, is_current: false, was_current: false }))
    }
}

impl CatchUp {
    /// Records the commit index of an append that this replica accepted. A leader passes its own applied index.
    pub fn record(&self, committed: u64, applied: u64) {
        let (mut state, now) = (self.0.lock(), Instant::now());
        state.last_append_at = now;
        let goal = if applied >= committed { Some((committed, now)) } else { state.goal };
        match goal.map(|(index, at)| (applied >= index, now - at <= APPLY_DEADLINE)) {
            Some((false, true)) => return,
            Some((true, true)) => (state.is_current, state.was_current) = (true, true),
            Some((false, false)) => state.is_current = false,
            Some((true, false)) | None => {}
        }
        state.goal = Some((committed, now));
    }

    /// Resets the progress, because a snapshot is about to replace the state.
    pub fn reset(&self) {
        let mut state = self.0.lock();
        (state.goal, state.is_current, state.was_current) = (None, false, false);
    }

    /// Whether the replica was applying entries in time when the last append from a leader arrived.
    pub fn is_current(&self) -> bool {
        self.0.lock().is_current
    }

    /// Whether the replica has been current at some time since its start and its last snapshot.
    pub fn was_current(&self) -> bool {
        self.0.lock().was_current
    }

    /// The time since the last append of a leader, or since the start.
    pub fn silent_for(&self) -> Duration {
        self.0.lock().last_append_at.elapsed()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::time::advance;

    const SECOND: Duration = Duration::from_secs(1);

    #[tokio::test(start_paused = true)]
    async fn history_returns_the_index_of_three_seconds_ago() {
        let history = ApplyHistory::new(5);
        assert_eq!(history.applied_before(LAG_MAX), 5);
        for index in 10..20 {
            history.record(index);
            advance(SECOND).await;
        }
        assert_eq!([history.applied_before(LAG_MAX), history.applied_before(SECOND)], [16, 18]);
        advance(LAG_MAX).await;
        assert_eq!(history.applied_before(LAG_MAX), 19);
    }

    #[tokio::test(start_paused = true)]
    async fn a_follower_is_current_only_while_it_applies_in_time() {
        let follower = CatchUp::default();
        let mut states = Vec::new();
        let rounds = [(1_000, 0), (1_100, 300), (1_200, 900), (1_300, 1_290), (1_400, 1_290), (1_500, 1_290)];
        for (committed, applied) in rounds {
            follower.record(committed, applied);
            states.push(follower.is_current());
            advance(2 * SECOND).await;
        }
        assert_eq!(states, [false, false, false, true, true, false]);
        assert!(follower.was_current());
        follower.reset();
        assert!(!follower.was_current());
    }
}
