//! Starts an election right after the link to a leader broke, without waiting until its lease ends.
//! Invariant: it starts only when a quorum of voters has lost the link, and the voter with the longest log is the first
//! candidate.

use crate::raft::Group;
use crate::raft::types::{point, position};
use crate::transport::{Lane, MessageKind, Transport};
use openraft::raft::TransferLeaderRequest;
use proto::codec;
use proto::ids::NodeId;
use proto::peer::{LeaderLostCall, LeaderLostReply, LogPoint};
use std::sync::Arc;
use std::time::Duration;

/// A voter that does not answer within this time is assumed to be still connected to the leader.
const POLL_TIMEOUT: Duration = Duration::from_millis(120);
/// A replica waits this long for each voter that is a better candidate, before it becomes a candidate itself.
const STAGGER: Duration = Duration::from_millis(60);
/// After this many attempts, the regular election timeout takes over.
const TRIES: u32 = 3;

/// The link to `dead` broke. If that node led `group`, this replica becomes a candidate once a quorum has lost the link
/// too.
pub async fn fast_election(group: Arc<Group>, transport: Arc<Transport>, me: NodeId, dead: NodeId) {
    for _ in 0..TRIES {
        let leadership = group.leadership();
        let Some(vote) = group.leader_vote() else { return };
        if leadership.leader.map(|(_, node)| node) != Some(dead) {
            return;
        }
        let (voters, members) = group.members();
        let my_id = u64::from(group.replica.0);
        if !voters.contains(&my_id) {
            return;
        }
        let others: Vec<(u64, NodeId)> = voters
            .iter()
            .filter_map(|id| members.get(id).map(|node| (*id, *node)))
            .filter(|(_, node)| *node != me && *node != dead)
            .collect();
        let answers = poll_voters(&group, &transport, leadership.epoch.0, &others).await;
        // This replica and every voter in `answers` have lost the leader.
        if (1 + answers.len()) * 2 > voters.len() {
            let own_position = (position(group.last_log().as_ref().map(point)), std::cmp::Reverse(my_id));
            let rank =
                answers.iter().filter(|(id, last)| (position(*last), std::cmp::Reverse(*id)) > own_position).count()
                    as u32;
            tokio::time::sleep(STAGGER * rank).await;
            if group.leader_vote() != Some(vote) {
                return;
            }
            tracing::info!(
                shard = %group.shard, %dead, place = rank,
                "lost the connection to the leader, starting an election"
            );
            let _ = group.raft.handle_transfer_leader(TransferLeaderRequest::new(vote, my_id, None)).await;
        }
        tokio::time::sleep(STAGGER * 2).await;
    }
}

/// Polls the other voters. Returns those that have also lost the leader, with their last log IDs.
async fn poll_voters(
    group: &Arc<Group>,
    transport: &Arc<Transport>,
    term: u64,
    voters: &[(u64, NodeId)],
) -> Vec<(u64, Option<LogPoint>)> {
    let calls = voters.iter().map(|(id, node)| async move {
        let reply = poll_voter(group, transport, term, (*id, *node), POLL_TIMEOUT).await?;
        reply.lost.then_some((*id, reply.last))
    });
    futures_util::future::join_all(calls).await.into_iter().flatten().collect()
}

/// Asks a voter whether it has lost the leader of `term`, and where its log ends.
pub(crate) async fn poll_voter(
    group: &Group,
    transport: &Transport,
    term: u64,
    (id, node): (u64, NodeId),
    within: Duration,
) -> Option<LeaderLostReply> {
    let pending = transport.peer(node)?.start_call(Lane::Control, MessageKind::Lost, group.shard.0, |out| {
        out.extend_from_slice(&(id as u32).to_le_bytes());
        codec::encode_into(&LeaderLostCall { term }, out);
    });
    codec::decode(&pending.wait(within).await.ok()?).ok()
}
