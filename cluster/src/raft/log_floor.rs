//! Restricts a replica that may have been started from a disk snapshot, so that its missing data cannot cause a loss.
//!
//! A recent snapshot looks like a crash, but can lack entries and votes that the replica had confirmed. The floor is a
//! log position at or above all of those. It is zero and known at startup, unless the node has `--from-snapshot` or has
//! recognized its data directory as a copy.
//! Invariant: a replica accepts no candidate or leader until it knows its floor. Afterward, it accepts only those whose
//! log reaches the floor.

use super::Group;
use super::types::{LogId, Position, Vote, point, position};
use crate::shard::election::poll_voter;
use crate::transport::Transport;
use parking_lot::Mutex;
use proto::ids::NodeId;
use proto::peer::{LeaderLostCall, LogPoint};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

const POLL_TIMEOUT: Duration = Duration::from_secs(2);
const POLL_INTERVAL: Duration = Duration::from_millis(200);

#[derive(Default)]
pub(super) struct LogFloor {
    floor: OnceLock<Position>,
    /// The latest leader, and what it had committed when this replica first heard from it.
    first_commit: Mutex<Option<(u64, Position)>>,
    /// The replica and the node of the leader whose append was refused last.
    pub refused_leader: Mutex<Option<(u64, NodeId)>>,
}

impl LogFloor {
    pub fn new(from_snapshot: bool) -> LogFloor {
        LogFloor { floor: if from_snapshot { OnceLock::new() } else { OnceLock::from((0, 0)) }, ..LogFloor::default() }
    }

    /// Whether a candidate whose log ends at `last` may get this replica's vote. The candidate can be this replica
    /// itself.
    pub fn admits_candidate(&self, last: Option<LogPoint>) -> bool {
        self.floor.get().is_some_and(|floor| position(last) >= *floor)
    }

    /// Whether this replica may answer a leader's append. A leader that commits entries without this replica has a
    /// quorum of the others, so its log provides the floor even if a voter never answers.
    pub fn admits_leader(&self, vote: &Vote, committed: Option<&LogId>) -> bool {
        let term = vote.leader_id().term;
        if let Some((floor_term, _)) = self.floor.get() {
            return term >= *floor_term;
        }
        // A probe carries no commit position. It would give a floor of zero, or make the next heartbeat look like
        // progress.
        if committed.is_none() {
            return false;
        }
        let committed = position(committed.map(point));
        let mut first = self.first_commit.lock();
        let has_advanced = match *first {
            Some((first_term, first_commit)) if first_term == term => committed > first_commit,
            _ => {
                *first = Some((term, committed));
                false
            }
        };
        has_advanced && self.floor.set(committed).is_ok()
    }
}

impl Group {
    /// Whether this replica knows its floor and has stored its log up to there, so that it has forgotten nothing.
    pub(crate) fn has_reached_floor(&self) -> bool {
        self.floor.admits_candidate(self.log.durable_last().map(|(index, term)| LogPoint { term, index }))
    }
}

/// Asks the other voters where their logs end, until all have answered or a leader has provided the floor.
pub(super) async fn find_floor(group: Arc<Group>, transport: Arc<Transport>) {
    let (me, floor) = (u64::from(group.replica.0), &group.floor);
    let mut reported = Vec::new();
    // The call fails once Raft has stopped. Before its first answer, the members may not be published yet.
    while floor.floor.get().is_none() && group.raft.is_initialized().await.is_ok() {
        let (voters, members) = group.members();
        let others = members.iter().filter(|(id, _)| **id != me && voters.contains(id));
        let polls = others.map(|(id, node)| async {
            let reply = poll_voter(&group, &transport, 0, (*id, *node), POLL_TIMEOUT).await;
            reply.map(|reply| position(reply.last)).ok_or(*node)
        });
        let answers = futures_util::future::join_all(polls).await;
        let silent: Vec<_> = answers.iter().filter_map(|answer| answer.err()).collect();
        // A learner asks too, because it may have forgotten that it became a voter.
        if silent.is_empty() && !voters.is_empty() {
            floor.floor.get_or_init(|| answers.into_iter().flatten().max().unwrap_or_default());
            return;
        }
        // A silent voter may have been replaced, an empty log names no voters, and an idle leader commits nothing. A
        // quorum that confirms the leader proves as much as a commit, because this replica is not part of it.
        let leader = floor.refused_leader.lock().take();
        if let Some(leader) = leader
            && let Some(reply) =
                poll_voter(&group, &transport, LeaderLostCall::CONFIRM_LEADER, leader, POLL_TIMEOUT).await
            && reply.lost
        {
            floor.floor.get_or_init(|| position(reply.last));
            return;
        }
        if silent != reported {
            tracing::warn!(shard = %group.shard, nodes = ?silent, "the replica may be from a snapshot, and waits for other nodes");
            reported = silent;
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::node::test_cluster::{SHARD, TestCluster};
    use crate::node::test_node::until;
    use crate::raft::types::log_id;
    use proto::ids::META_SHARD;
    use proto::log::command::MetaCommand;

    fn at(term: u64, index: u64) -> Option<LogPoint> {
        Some(LogPoint { term, index })
    }

    #[test]
    fn only_a_leader_that_commits_without_the_replica_provides_the_floor() {
        let floor = LogFloor::new(true);
        let admits =
            |term, index| floor.admits_leader(&Vote::new_committed(term, 1), at(term, index).map(log_id).as_ref());
        assert!(!floor.admits_leader(&Vote::new_committed(3, 1), None), "a probe");
        assert!(!admits(3, 10) && !admits(3, 10), "a leader that was replaced commits nothing");
        assert!(!admits(4, 20) && !floor.admits_candidate(at(9, 99)));
        assert!(admits(4, 21));
        assert!(!admits(3, 10));
        assert!(floor.admits_candidate(at(4, 21)) && !floor.admits_candidate(at(4, 20)));
    }

    #[test]
    fn probe_provides_no_floor_and_is_answered_once_there_is_one() {
        let (floor, leader) = (LogFloor::new(true), Vote::new_committed(3, 1));
        assert!(!floor.admits_leader(&leader, None) && !floor.admits_candidate(at(9, 99)));
        assert!(!floor.admits_leader(&leader, at(3, 9).map(log_id).as_ref()));
        assert!(floor.admits_leader(&leader, at(3, 10).map(log_id).as_ref()));
        assert!(floor.admits_candidate(at(3, 10)) && !floor.admits_candidate(at(3, 9)));
        assert!(floor.admits_leader(&leader, None), "a probe is answered once the floor is known");
    }

    /// Node 3 forgets entries that only it and node 1 had, and keeps its generation, as with a snapshot from its last
    /// seconds. Returns the stopped cluster, and the last of those entries.
    async fn with_node_3_rolled_back() -> (TestCluster, LogPoint) {
        let mut cluster = TestCluster::start(3).await;
        cluster.stop(2).await;
        cluster.stop(3).await;
        let copy = cluster.copy_machine(3);
        cluster.run(3).await.unwrap();
        cluster.write(20).await;
        let core = cluster.group(3).unwrap().core.clone();
        let acknowledged = LogPoint { index: core.applied_index(), term: core.applied_term() };
        cluster.stop(1).await;
        cluster.stop(3).await;
        cluster.machines[2].engine = cluster.machines[copy - 1].engine.clone();
        (cluster, acknowledged)
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn node_from_a_disk_snapshot_votes_for_no_leader_that_lacks_acked_entries() {
        let (mut cluster, acknowledged) = with_node_3_rolled_back().await;
        cluster.from_snapshot = true;
        cluster.run(3).await.unwrap();
        cluster.from_snapshot = false;
        assert_no_leader_until_node_1_returns(&mut cluster, acknowledged).await;
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn a_recent_copy_needs_no_flag_to_keep_acknowledged_entries() {
        let (mut cluster, acknowledged) = with_node_3_rolled_back().await;
        cluster.replace_with_copy(3);
        // The restriction must still apply after a restart.
        cluster.run(3).await.unwrap();
        cluster.stop(3).await;
        cluster.run(3).await.unwrap();
        assert_no_leader_until_node_1_returns(&mut cluster, acknowledged).await;
        until("the copy is adopted", || (!cluster.node(3).is_unverified_copy()).then_some(())).await;
    }

    async fn assert_no_leader_until_node_1_returns(cluster: &mut TestCluster, acknowledged: LogPoint) {
        cluster.run(2).await.unwrap();
        let timeouts = 3 * crate::config::RaftTimings::default().election_max;
        let elected = until("a leader", || cluster.leader(SHARD));
        assert!(tokio::time::timeout(timeouts, elected).await.is_err(), "nodes 2 and 3 elected a leader");

        cluster.run(1).await.unwrap();
        let (_, leader) = until("a leader", || cluster.leader(SHARD)).await;
        assert!(leader.core.applied_index() > acknowledged.index);
        cluster.write(20).await;
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn a_node_stops_if_its_leader_lacks_entries_that_it_has_applied() {
        let (mut cluster, _) = with_node_3_rolled_back().await;
        cluster.run(3).await.unwrap();
        cluster.run(2).await.unwrap();
        for shard in [META_SHARD, SHARD] {
            until("a leader", || cluster.leader(shard)).await;
        }
        cluster.run(1).await.unwrap();
        let reason = until("node 1 stops", || cluster.node(1).watch_shutdown().borrow().clone()).await;
        assert!(reason.contains("--from-snapshot"), "{reason}");
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn neither_a_snapshot_nor_retirement_deletes_a_diverged_replica() {
        let (mut cluster, acknowledged) = with_node_3_rolled_back().await;
        cluster.run(3).await.unwrap();
        cluster.run(2).await.unwrap();
        // Once the log is purged, only a later term reveals the difference.
        loop {
            let (number, leader) = until("a leader", || cluster.leader(SHARD)).await;
            if leader.leadership().epoch.0 > acknowledged.term {
                break;
            }
            cluster.stop(number).await;
            cluster.run(number).await.unwrap();
        }
        cluster.write(acknowledged.index + 50).await;
        for number in [2, 3] {
            let group = cluster.group(number).unwrap();
            let flushed = group.flushed_index();
            group.raft.trigger().purge_log(flushed.unwrap()).await.unwrap();
            until("the log is purged", || (group.purged_index() >= flushed).then_some(())).await;
        }
        cluster.run(1).await.unwrap();
        let reason = until("the replica halts", || cluster.group(1)?.halted()).await;
        assert!(reason.contains("--from-snapshot"), "{reason}");
        let group = cluster.group(1).unwrap();
        assert_eq!((group.core.table.generation(), group.core.applied_term()), (0, acknowledged.term));

        let starts = cluster.node(2).replica_report(SHARD).unwrap().term_starts;
        assert!(starts.iter().any(|&(index, term)| group.core.contradicts(&log_id(LogPoint { term, index }))));
        cluster.node(1).stop_replica(group.replica).await;
        assert!(cluster.group(1).is_some(), "the replica was deleted");
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn an_idle_leader_provides_the_floor_after_a_voter_was_replaced() {
        let mut cluster = TestCluster::start(3).await;
        cluster.add().await;
        until("node 4 has the meta state", || cluster.node(4).has_caught_up().then_some(())).await;
        cluster.stop(3).await;
        let command = MetaCommand::MoveReplica { replica: cluster.group(2).unwrap().replica, to: NodeId(4) };
        cluster.node(1).meta_propose(command, Duration::from_secs(30)).await;
        until("the replica has left node 2", || cluster.group(2).is_none().then_some(())).await;
        let committed = until("a leader", || cluster.leader(SHARD)).await.1.core.applied_index();

        cluster.from_snapshot = true;
        cluster.run(3).await.unwrap();
        let (_, index) = until("node 3 has a floor", || cluster.group(3)?.floor.floor.get().copied()).await;
        assert!(index >= committed);
        cluster.write(20).await;
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn cluster_forms_and_restarts_with_from_snapshot_always_set() {
        let mut cluster = TestCluster::default();
        cluster.from_snapshot = true;
        for _ in 0..3 {
            cluster.add().await;
        }
        until("all are in sync", || cluster.leader(SHARD).filter(|(_, group)| group.in_sync().len() == 3)).await;
        for number in 1..=3 {
            cluster.stop(number).await;
        }
        for number in 1..=3 {
            cluster.run(number).await.unwrap();
        }
        cluster.write(20).await;
    }
}
