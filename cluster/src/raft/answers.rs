//! Remembers for each replica when the newest call that it answered was sent. A leader proves by it that a majority still follows.
//! openraft (0.10.0-alpha.37) has such times, too, but counts one answer for all calls that end at the same log entry, even for those that were sent
//! later and are not answered yet. After a broken network had healed, late answers let an old leader pass for the current one.
//! Invariant: a time is never later than the sending of a call that the replica answered.

use parking_lot::Mutex;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;
use tokio::time::Instant;

#[derive(Debug, Default)]
pub struct Answers {
    sent_at: Mutex<BTreeMap<u64, Instant>>,
}

impl Answers {
    /// The replica accepted this leader in its answer to a call that was sent at `sent_at`.
    pub fn note(&self, replica: u64, sent_at: Instant) {
        let mut all = self.sent_at.lock();
        let newest = all.entry(replica).or_insert(sent_at);
        *newest = sent_at.max(*newest);
    }

    /// Whether the replica has answered a call that was sent within this time.
    pub fn has_answered(&self, replica: u64, within: Duration) -> bool {
        self.sent_at.lock().get(&replica).is_some_and(|sent_at| sent_at.elapsed() <= within)
    }

    /// Whether a majority of each set of voters accepted this leader in answers to calls that were sent at `since` or later. `me` always does.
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
    fn only_answers_to_calls_since_then_make_a_quorum() {
        let answers = Answers::default();
        let (earlier, since) = (Instant::now(), Instant::now() + Duration::from_secs(1));
        let later = since + Duration::from_millis(1);
        let three = [BTreeSet::from([1, 2, 3])];
        answers.note(2, earlier);
        answers.note(3, earlier);
        assert!(answers.has_quorum_since(earlier, 1, &three) && !answers.has_quorum_since(since, 1, &three));
        answers.note(2, later);
        answers.note(2, earlier);
        assert!(answers.has_quorum_since(since, 1, &three), "a late answer to an earlier call takes nothing back");
        let changing = [BTreeSet::from([1, 2, 3]), BTreeSet::from([1, 3, 4])];
        assert!(!answers.has_quorum_since(since, 1, &changing));
        answers.note(4, later);
        assert!(answers.has_quorum_since(since, 1, &changing));
        assert!(answers.has_quorum_since(since, 1, &[BTreeSet::from([1])]));
    }
}
