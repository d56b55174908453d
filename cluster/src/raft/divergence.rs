//! Detects that this replica has applied entries which its group has replaced with others.
//!
//! Raft rules that out unless a voter has forgotten entries, so openraft assumes that applied entries match. The
//! replica would then keep a different state, or lose the only copy of acknowledged writes to a snapshot.
//! Invariant: applied entries are compared only with committed ones, or with those of a leader that is not outdated.

use super::Group;
use super::log_store::{LogStore, stored_vote};
use super::types::{TypeConfig, point, to_log, vote_row};
use bytes::Bytes;
use openraft::raft::AppendEntriesRequest;
use openraft::storage::RaftLogReader;
use storage::LogEntry;

/// The commit position that a replica had at the last check, and whether it was written since then.
#[derive(Default)]
pub(super) struct LastCommit {
    position: Option<Bytes>,
    is_stored: bool,
}

impl Group {
    /// Whether an append shows that its leader lacks entries that this replica has applied.
    pub(super) async fn diverges_from(&self, request: &AppendEntriesRequest<TypeConfig>) -> bool {
        let applied_term = self.core.applied_term();
        let has_conflict = self.conflicts_with(request).await;
        // The vote is read last, so that it is at least that of the leader who committed the compared entries.
        let Ok(Some(own)) = stored_vote(&self.log) else { return false };
        let (own, leader) = (vote_row(&own), vote_row(&request.vote));
        // A voter that has forgotten its vote can elect a second leader in the same term.
        let is_second_leader = leader.term == applied_term && leader.replica != own.replica;
        leader.term >= own.term && (has_conflict || is_second_leader)
    }

    /// Compares the last entry that the append names and this replica has applied.
    async fn conflicts_with(&self, request: &AppendEntriesRequest<TypeConfig>) -> bool {
        let applied = self.core.applied_index();
        let entry = request.entries.iter().take_while(|entry| entry.log_id.index <= applied).last();
        let Some(id) = entry.map(|entry| entry.log_id).or(request.prev_log_id) else { return false };
        let at = point(&id);
        if at.index > applied || entry.is_none() && at.term == self.core.applied_term() {
            return false;
        }
        if self.core.contradicts(&id) {
            return true;
        }
        // Right after a snapshot was installed, the log may still have uncommitted entries from before it.
        if self.log.state().last.is_none_or(|(last, _)| last < applied) {
            return false;
        }
        let Some(own) = self.stored_entry(at.index).await else { return false };
        own.term != at.term || entry.is_some_and(|entry| to_log(entry).body != own.body)
    }

    /// Returns `None` if the entry was purged or cannot be read.
    async fn stored_entry(&self, index: u64) -> Option<LogEntry> {
        let mut store = LogStore::new(self.log.clone());
        store.try_get_log_entries(index..index + 1).await.ok()?.first().map(to_log)
    }

    /// Writes the commit position if it has not changed since the last call. It is otherwise written with the next
    /// entry, so after a crash the last acknowledged entries of an idle group would look uncommitted.
    pub(crate) fn store_commit_when_idle(&self) {
        let (position, mut last) = (self.log.committed(), self.last_commit.lock());
        if position != last.position {
            *last = LastCommit { position, is_stored: false };
        } else if position.is_some() && !std::mem::replace(&mut last.is_stored, true) {
            // The log writer stops the node if the write fails.
            self.log.append(Vec::new(), Box::new(|_| {}));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::node::test_cluster::TestCluster;
    use crate::node::test_node::until;
    use crate::raft::types::{Data, Entry, Vote, log_id};
    use proto::codec;
    use proto::peer::LogPoint;

    #[tokio::test(flavor = "multi_thread")]
    async fn only_a_current_leader_with_other_entries_counts_as_divergence() {
        let mut cluster = TestCluster::start(1).await;
        cluster.write(5).await;
        let group = cluster.group(1).unwrap();
        let LogEntry { index, term, body } = group.stored_entry(group.core.applied_index()).await.unwrap();
        let id = |term| log_id(LogPoint { term, index });
        let diverges = async |leader_term: u64, prev_log_id, body: Option<Bytes>| {
            let entry = |body| Entry { log_id: id(term), payload: openraft::EntryPayload::Normal(Data(body)) };
            let (vote, entries) = (Vote::new_committed(leader_term, 99), body.into_iter().map(entry).collect());
            group.diverges_from(&AppendEntriesRequest { vote, prev_log_id, entries, leader_commit: None }).await
        };
        let other = Some(Bytes::from_static(b"other"));
        assert!(!diverges(term + 1, None, Some(body)).await && !diverges(term + 1, Some(id(term)), None).await);
        assert!(diverges(term + 1, Some(id(term + 1)), None).await, "a later term");
        assert!(diverges(term + 1, Some(id(term - 1)), None).await, "an earlier term");
        assert!(diverges(term + 1, None, other.clone()).await, "the same term with another entry");
        assert!(diverges(term, None, None).await, "a second leader of the term");
        assert!(!diverges(term - 1, None, other).await, "an outdated leader");
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn the_last_entry_of_an_idle_group_is_stored_as_committed() {
        let mut cluster = TestCluster::start(1).await;
        cluster.write(5).await;
        let group = cluster.group(1).unwrap();
        let applied = group.core.applied_index();
        let key = [&group.replica.0.to_be_bytes()[..], &[3]].concat();
        let stored = || {
            let row = storage::View::get(&*cluster.machines[0].engine, storage::Family::Meta, &key).unwrap()?;
            codec::decode::<LogPoint>(&row[1..]).ok().filter(|committed| committed.index >= applied)
        };
        until("the commit position is on the disk", stored).await;
    }
}
