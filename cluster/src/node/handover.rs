//! Transfers the leadership of groups to other nodes, when this node stops or an operator requests it.
//! Invariant: leadership moves only to a voter that is connected and has caught up. Otherwise it stays here, and the
//! others elect a leader after this node stops.

use super::ClusterNode;
use crate::meta::NodeRow;
use crate::node::reconciler::lags;
use crate::raft::Group;
use proto::ids::{META_SHARD, NodeId, ShardId};
use proto::testing::failpoints::FailPoint;
use std::sync::Arc;
use std::time::Duration;

/// A replica may take over the leadership if it is at most this many entries behind.
const LAG_MAX: u64 = 50;
/// If a replica has not become leader after this time, the next one is tried.
const TAKEOVER_TIMEOUT: Duration = Duration::from_millis(500);
/// Pause before all replicas are tried again. On a busy shard all of them may briefly lag too far behind.
const RETRY_AFTER: Duration = Duration::from_millis(20);

/// An operator's transfer that takes longer than this is reported as failed.
const TRANSFER_TIMEOUT: Duration = Duration::from_secs(3);

/// Why a leadership was not transferred.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum TransferError {
    /// Send the request to the current leader.
    #[error("this node does not lead the shard")]
    NotLeader,
    #[error("that node has no voting replica of this shard")]
    NoVoter,
    #[error("that replica is not connected or has not caught up")]
    Behind,
    /// Check which node leads, and try again.
    #[error("timed out waiting for that replica to become leader")]
    NotTakenOver,
}

/// The outcome of handing over the groups that a node led.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct HandoverSummary {
    pub moved: usize,
    /// Groups that no other replica could take over in time.
    pub kept: usize,
}

impl ClusterNode {
    /// Transfers every group that this node leads to another voter, concurrently, and waits at most `within` for the
    /// transfers to complete. Routers resend unanswered calls to the new leaders.
    /// With `allow_any_voter`, the last resort is a voter on a node that should not get leaders, such as a draining
    /// one.
    pub async fn hand_over(&self, within: Duration, allow_any_voter: bool) -> HandoverSummary {
        let led = self.running().into_iter().map(|running| running.group).filter(|group| group.leadership().serving);
        let moves = led.map(|group| async move {
            let until_moved = async {
                while !self.hand_over_group(&group, allow_any_voter).await {
                    if group.leadership().leader.is_some_and(|(leader, _)| leader != u64::from(group.replica.0)) {
                        return true;
                    }
                    if self.successors(&group, allow_any_voter).is_empty() {
                        return false;
                    }
                    tokio::time::sleep(RETRY_AFTER).await;
                }
                true
            };
            tokio::time::timeout(within, until_moved).await.unwrap_or(false)
        });
        let moved = futures_util::future::join_all(moves).await;
        let count = |wanted| moved.iter().filter(|moved| **moved == wanted).count();
        HandoverSummary { moved: count(true), kept: count(false) }
    }

    /// Tries to transfer the group to each eligible voter in turn. Returns whether one took over.
    pub(super) async fn hand_over_group(&self, group: &Arc<Group>, allow_any_voter: bool) -> bool {
        let mut successors = self.successors(group, allow_any_voter);
        let best = self.best_leader(group, successors.clone()).await;
        successors.sort_by_key(|replica| Some(*replica) != best);
        for target in successors {
            if self.can_lead(group, target) && transfer_to(group, target, TAKEOVER_TIMEOUT).await.is_ok() {
                return true;
            }
        }
        false
    }

    /// Returns the first candidate whose search index is not being rebuilt, or else the first candidate. A remote
    /// candidate that sends no report is skipped too, unless it is the first.
    pub(super) async fn best_leader(&self, group: &Group, candidates: Vec<u64>) -> Option<u64> {
        let (_, members) = group.members();
        for replica in candidates.iter().filter(|_| group.shard != META_SHARD) {
            let should_skip = match members.get(replica) {
                Some(node) if *node != self.me => {
                    // An older build sends no report, and would hand leadership back to the first candidate.
                    let report = self.hooks.replica_report(*node, group.shard).await;
                    report.map_or(*replica != candidates[0], |report| report.is_index_rebuilding)
                }
                _ => self.is_index_rebuilding(group.shard),
            };
            if !should_skip {
                return Some(*replica);
            }
        }
        candidates.first().copied()
    }

    /// The other reachable voters, in the order in which they are tried. The first one differs by shard, to spread the
    /// leaders.
    fn successors(&self, group: &Group, allow_any_voter: bool) -> Vec<u64> {
        let (voters, members) = group.members();
        let is_connected = |replica: &u64| members.get(replica).is_some_and(|node| self.is_reachable(*node));
        let others =
            voters.into_iter().filter(|replica| *replica != u64::from(group.replica.0) && is_connected(replica));
        // Otherwise two draining nodes would pass their leaders back and forth forever.
        let may_lead = |replica: &u64| {
            let node = members.get(replica);
            self.with_meta(|state| node.and_then(|node| state.nodes.get(node)).is_some_and(NodeRow::is_placeable))
                .unwrap_or(false)
        };
        let (mut successors, rest): (Vec<u64>, Vec<u64>) = others.partition(may_lead);
        let count = successors.len().max(1);
        successors.rotate_left(group.shard.0 as usize % count);
        if allow_any_voter {
            successors.extend(rest);
        }
        successors
    }

    /// Transfers a group that this node leads to the replica on `to`, and waits until that replica leads.
    /// # Errors
    /// Why the transfer failed, for the operator.
    pub async fn transfer(&self, shard: ShardId, to: NodeId) -> Result<(), TransferError> {
        let Some(group) =
            self.running_of(shard).map(|running| running.group).filter(|group| group.leadership().serving)
        else {
            return Err(TransferError::NotLeader);
        };
        if to == self.me {
            return Ok(());
        }
        let (voters, members) = group.members();
        let target = voters.into_iter().find(|id| members.get(id) == Some(&to)).ok_or(TransferError::NoVoter)?;
        if !self.can_lead(&group, target) {
            return Err(TransferError::Behind);
        }
        transfer_to(&group, target, TRANSFER_TIMEOUT).await
    }

    /// Whether a replica can take over a group that this node leads. A transfer to a dead or slow replica would block
    /// the group.
    pub(super) fn can_lead(&self, group: &Group, replica: u64) -> bool {
        let (voters, members) = group.members();
        let peer = members.get(&replica).and_then(|node| self.transport.peer(*node));
        voters.contains(&replica)
            && peer.is_some_and(|peer| peer.is_up())
            && lags(group).get(&replica).is_some_and(|lag| *lag <= LAG_MAX)
    }
}

/// Starts the transfer of a group that this node leads, and waits until the other replica leads.
async fn transfer_to(group: &Group, target: u64, within: Duration) -> Result<(), TransferError> {
    FailPoint::BeforeTransfer.pass();
    group.raft.trigger().transfer_leader(target).await.map_err(|_| TransferError::NotLeader)?;
    FailPoint::AfterTransfer.pass();
    let mut leadership = group.watch_leadership();
    let moved = leadership.wait_for(|now| now.leader.is_some_and(|(replica, _)| replica == target));
    match tokio::time::timeout(within, moved).await {
        Ok(Ok(_)) => Ok(()),
        _ => Err(TransferError::NotTakenOver),
    }
}
