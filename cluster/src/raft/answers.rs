//! Records, for each replica, the send time of the newest call that it answered. A leader uses this to prove that a
//! majority still follows it.
//! openraft (0.10.0-alpha.37) tracks such times too, but it counts one answer for all calls that end at the same log
//! entry, including later calls that are still unanswered. After a partition heals, late answers would let an old
//! leader appear current.
//! Invariant: a recorded time is never later than the send time of a call that the replica answered.

use parking_lot::Mutex;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;
use tokio::time::Instant;

#[derive(Debug, Default)]
pub struct ResponseTimes {
    sent_at: Mutex<BTreeMap<u64, Instant>>,
}

impl ResponseTimes {
    /// Records that the replica accepted this leader in its answer to a call that was sent at `sent_at`.
    pub fn record(&self, replica: u64, sent_at: Instant) {
        let mut all = self.sent_at.lock();
        let newest = all.entry(replica).or_insert(sent_at);
        *newest = sent_at.max(*newest);
    }

    /// Whether the replica has answered a call that was sent within this time.
    pub fn has_answered(&self, replica: u64, within: Duration) -> bool {
        self.sent_at.lock().get(&replica).is_some_and(|sent_at| sent_at.elapsed() <= within)
    }

    /// Whether a majority of each set of voters accepted this leader in answers to calls that were sent at `since` or
    /// later. `me` always counts as accepting.
    pub fn has_quorum_since(&self, since: Instant, me: u64, voter_sets: &[BTreeSet<u64>]) -> bool {
        let all = self.sent_at.lock();
        let accepts = |replica: &&u64| **replica == me || all.get(replica).is_some_and(|sent_at| *sent_at >= since);
        voter_sets.iter().all(|voters| voters.iter().filter(accepts).count() > voters.len() / 2)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn quorum_counts_only_answers_to_recent_calls() {
        let answers = ResponseTimes::default();
        let (earlier, since) = (Instant::now(), Instant::now() + Duration::from_secs(1));
        let later = since + Duration::from_millis(1);
        let three = [BTreeSet::from([1, 2, 3])];
        answers.record(2, earlier);
        answers.record(3, earlier);
        assert!(answers.has_quorum_since(earlier, 1, &three) && !answers.has_quorum_since(since, 1, &three));
        answers.record(2, later);
        answers.record(2, earlier);
        assert!(answers.has_quorum_since(since, 1, &three), "a late answer to an earlier call is ignored");
        let changing = [BTreeSet::from([1, 2, 3]), BTreeSet::from([1, 3, 4])];
        assert!(!answers.has_quorum_since(since, 1, &changing));
        answers.record(4, later);
        assert!(answers.has_quorum_since(since, 1, &changing));
        assert!(answers.has_quorum_since(since, 1, &[BTreeSet::from([1])]));
    }
}
