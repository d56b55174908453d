//! Limits how much of a node's time its search indexes take.
//! Invariant: indexing keeps up unless the node is overloaded. Then delivering messages takes priority.
//! A back-off depends on the current load and is capped, because on a busy machine a turn may wait seconds for the CPU
//! or the disk.

use parking_lot::Mutex;
use std::time::Duration;

/// The longest back-off after a turn. The cap lets indexes open, commit and purge even on a saturated node.
const BACKOFF_MAX: Duration = Duration::from_secs(5);
/// The interval between checks for new events while no index is behind.
pub const CHECK_INTERVAL: Duration = Duration::from_millis(250);
/// A saturated node backs off this many times as long as it worked.
const SATURATED_BACKOFF: u32 = 49;
/// While a leader's index is behind, the followers' indexes get a turn in one of this many rounds.
const FOLLOWER_ROUNDS: u32 = 20;

/// The load of the node.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Load {
    #[default]
    Quiet,
    Busy,
    /// The load shedding level is above 0.
    Shedding,
    /// A flood of messages uses up the CPU.
    Saturated,
}

/// The throttling state that all indexes of a node share.
#[derive(Default)]
pub struct Throttle {
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    load: Load,
    /// How long the indexes have had no turn because the node is saturated.
    paused_for: Duration,
}

impl Throttle {
    /// Records the load that was measured over a period of length `during`.
    pub fn record_load(&self, load: Load, during: Duration) {
        let mut state = self.state.lock();
        state.load = load;
        state.paused_for += during;
        if load != Load::Saturated || state.paused_for >= BACKOFF_MAX {
            state.paused_for = Duration::ZERO;
        }
    }

    pub fn load(&self) -> Load {
        self.state.lock().load
    }

    /// Whether the indexes skip their turns.
    pub fn is_paused(&self) -> bool {
        !self.state.lock().paused_for.is_zero()
    }

    /// How long one index is updated before the next one has its turn, and how many events it reads at a time.
    /// A large read decodes each session's block once for many events, but messages wait for its lock on the state.
    pub fn turn(&self) -> (Duration, usize) {
        match self.load() {
            Load::Quiet => (Duration::from_millis(50), 1_024),
            Load::Busy | Load::Shedding => (Duration::from_millis(50), 64),
            Load::Saturated => (Duration::from_millis(1), 8),
        }
    }

    /// How long to back off after an index's turn. `took` is the duration of the turn. `is_behind` is true if the index
    /// has more to do.
    pub fn backoff(&self, took: Duration, is_behind: bool) -> Duration {
        let backoff = match self.load() {
            Load::Saturated => took * SATURATED_BACKOFF,
            Load::Shedding if is_behind => took,
            Load::Quiet | Load::Busy | Load::Shedding => Duration::ZERO,
        };
        backoff.min(BACKOFF_MAX)
    }

    /// The shortest interval between the commits of one index, and thus the delay until a message is searchable.
    pub fn commit_interval(&self) -> Duration {
        Duration::from_secs(match self.load() {
            Load::Quiet | Load::Busy => 1,
            Load::Shedding => 2,
            Load::Saturated => 20,
        })
    }
}

/// Lets the indexes of leaders catch up first, because only they answer searches.
#[derive(Default)]
pub struct LeadersFirst {
    /// Set this during a round in which a leader's index has more to do.
    pub is_leader_behind: bool,
    rounds_behind: u32,
}

impl LeadersFirst {
    /// Returns whether the followers' indexes skip this round.
    pub fn begin_round(&mut self) -> bool {
        let is_behind = std::mem::take(&mut self.is_leader_behind);
        self.rounds_behind = if is_behind { (self.rounds_behind + 1) % FOLLOWER_ROUNDS } else { 0 };
        self.rounds_behind > 0
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SECOND: Duration = Duration::from_secs(1);
    const WORK: Duration = Duration::from_millis(40);

    #[test]
    fn indexing_backs_off_only_on_an_overloaded_node() {
        let pace = Throttle::default();
        let backoffs = [Load::Quiet, Load::Busy, Load::Shedding, Load::Saturated].map(|load| {
            pace.record_load(load, SECOND);
            pace.backoff(WORK, true)
        });
        assert_eq!(backoffs, [Duration::ZERO, Duration::ZERO, WORK, WORK * 49]);
        assert_eq!(pace.backoff(3 * SECOND, false), BACKOFF_MAX);
    }

    #[test]
    fn followers_wait_while_a_leader_is_behind_but_do_not_starve() {
        let mut order = LeadersFirst::default();
        let mut followers_wait = |is_leader_behind| {
            order.is_leader_behind = is_leader_behind;
            order.begin_round()
        };
        assert_eq!([false, true, false].map(&mut followers_wait), [false, true, false]);
        assert_eq!((0..100).filter(|_| !followers_wait(true)).count(), 5);
    }

    #[test]
    fn indexes_of_a_saturated_node_get_a_turn_every_five_seconds() {
        let pace = Throttle::default();
        let is_paused_after = |load| {
            pace.record_load(load, SECOND);
            pace.is_paused()
        };
        assert_eq!([Load::Saturated; 6].map(is_paused_after), [true, true, true, true, false, true]);
        assert!(!is_paused_after(Load::Shedding));
    }
}
