//! Collects the state of every replica from the nodes that hold it and from the leaders.
//! Invariant: a replica counts as caught up only if both its leader and its own node have just reported that.

use super::nodes::NodeView;
use super::shards::{ReplicaView, ShardView};
use cluster::node::{ClusterNode, NodeStatus, ReplicaStatus, ShardStatus};
use cluster::raft::CopyProgress;
use node_base::peer_request::PeerRequest;
use node_base::telemetry::copy_progress::CopyView;
use node_sockets::calls::ask::ask_reachable;
use proto::ids::{NodeId, ReplicaId, ShardId};
use proto::testing::mutants::Mutant;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::time::Duration;

/// The timeout for another node's replica status, so that a hung node does not delay the results of the others.
const REPLICA_STATUS_TIMEOUT: Duration = Duration::from_millis(600);

/// A node's report about one of its replicas.
#[derive(Debug, Serialize, Deserialize)]
pub struct ReplicaState {
    shard: ShardId,
    leader: Option<NodeId>,
    epoch: u64,
    applied: Option<u64>,
    state_hash: Option<u64>,
    serving: bool,
    is_led: bool,
    bytes: (u64, u64),
    lags: Vec<(ReplicaId, Option<u64>, Option<bool>)>,
    progress: Progress,
}

#[derive(Debug, Serialize, Deserialize)]
struct Progress {
    replica: Option<ReplicaId>,
    is_current: bool,
    /// Whether the node serves no clients yet, because not all of its replicas have caught up since its start.
    is_starting: bool,
    voter_sets: Vec<BTreeSet<u64>>,
    /// In the order of `ReplicaState::lags`.
    members: Vec<Member>,
}

#[derive(Debug, Serialize, Deserialize)]
struct Member {
    node: NodeId,
    is_in_sync: bool,
    copy: Option<CopyView>,
}

impl ReplicaState {
    /// The state of each replica on this node.
    pub fn all(node: &ClusterNode) -> Vec<ReplicaState> {
        let is_starting = !node.has_caught_up();
        node.own_shards().into_iter().map(|shard| ReplicaState::of(shard, is_starting)).collect()
    }

    fn of((status, bytes): (ShardStatus, (u64, u64)), is_starting: bool) -> ReplicaState {
        let ShardStatus {
            shard,
            leader,
            epoch,
            replica,
            applied,
            state_hash,
            serving,
            is_led,
            is_current,
            voter_sets,
            replicas,
        } = status;
        let lags = replicas.iter().map(|replica| (replica.replica, replica.lag, replica.voter)).collect();
        let member =
            |of: ReplicaStatus| Member { node: of.node, is_in_sync: of.is_in_sync, copy: of.copy.map(copy_view) };
        let progress = Progress {
            replica,
            is_current,
            is_starting,
            voter_sets,
            members: replicas.into_iter().map(member).collect(),
        };
        ReplicaState { shard, leader, epoch, applied, state_hash, serving, is_led, bytes, lags, progress }
    }
}

fn copy_view(CopyProgress { sent_bytes, total_bytes, remaining, blocked }: CopyProgress) -> CopyView {
    CopyView { sent_bytes, total_bytes, remaining_s: remaining.map(|time| time.as_secs() + 1), blocked }
}

fn hash_text(hash: u64) -> String {
    format!("{hash:016x}")
}

impl ReplicaView {
    /// A replica whose progress is not known.
    pub(super) fn new(replica: ReplicaId, node: NodeId, voter: Option<bool>) -> ReplicaView {
        let (lag, applied, state_hash, state_bytes, log_bytes) = Default::default();
        ReplicaView {
            replica,
            node,
            voter,
            lag,
            applied,
            state_hash,
            state_bytes,
            log_bytes,
            caught_up: false,
            copy: None,
            is_missing: false,
        }
    }
}

/// A shard as seen by this node alone.
fn view_of(status: ShardStatus) -> ShardView {
    let ShardStatus { shard, leader, epoch, applied, state_hash, serving, is_led, voter_sets, replicas, .. } = status;
    let (leader, serving) = (leader.filter(|_| is_led), serving && is_led);
    let replicas = replicas.into_iter().map(|of| ReplicaView::new(of.replica, of.node, of.voter)).collect();
    ShardView { shard, leader, epoch, applied, state_hash: state_hash.map(hash_text), serving, replicas, voter_sets }
}

/// Takes the members and their progress from the shard's leader. This node's own list is out of date while its replica
/// is behind.
fn apply_leader(shard: &mut ShardView, leader: &ReplicaState) {
    // This node may have been partitioned. If so, it learns here that another node leads the shard.
    shard.serving &= leader.epoch == shard.epoch;
    (shard.leader, shard.epoch) = (leader.leader, leader.epoch);
    let view = |(&(replica, lag, voter), member): (_, &Member)| ReplicaView {
        lag,
        caught_up: member.is_in_sync,
        copy: member.copy.clone(),
        ..ReplicaView::new(replica, member.node, voter)
    };
    shard.replicas = leader.lags.iter().zip(&leader.progress.members).map(view).collect();
    shard.voter_sets.clone_from(&leader.progress.voter_sets);
}

/// Completes this node's view of a shard with the responses of the nodes that hold it.
fn merge(shard: &mut ShardView, answers: &[(NodeId, &ReplicaState)]) {
    let leaders = answers.iter().map(|(_, state)| *state).filter(|state| state.serving && state.is_led);
    if let Some(leader) = leaders.max_by_key(|state| state.epoch).filter(|state| state.epoch >= shard.epoch) {
        apply_leader(shard, leader);
    }
    // Only the leader itself knows that a majority has stopped responding to it, or that a restart has ended its term.
    // Its followers keep naming it until the next election, which a copied data directory can delay indefinitely.
    let is_led = |node: NodeId, own: &ReplicaState| own.is_led && (own.leader == Some(node) || own.epoch > shard.epoch);
    if answers.iter().any(|(node, own)| shard.leader == Some(*node) && !is_led(*node, own)) {
        shard.leader = None;
    }
    for replica in &mut shard.replicas {
        let own = answers.iter().find(|(node, _)| *node == replica.node).map(|(_, state)| *state);
        replica.caught_up &= own.is_some_and(|own| own.progress.is_current);
        if Mutant::HealthIgnoresLag.is_on() {
            (replica.caught_up, replica.copy) = (true, None);
        }
        let Some(own) = own else { continue };
        (replica.applied, replica.state_hash) = (own.applied, own.state_hash.map(hash_text));
        (replica.state_bytes, replica.log_bytes) = (Some(own.bytes.0), Some(own.bytes.1));
    }
}

/// A report without a replica ID matches any replica of its shard.
fn has_replica(replicas: &[ReplicaState], shard: ShardId, replica: ReplicaId) -> bool {
    let mut reports = replicas.iter().filter(|own| own.shard == shard);
    reports.any(|own| own.progress.replica.is_none_or(|id| id == replica))
}

/// Whether the node that reported these replicas is still starting. Every running member has a replica of the meta
/// group.
fn is_starting(replicas: &[ReplicaState]) -> bool {
    replicas.is_empty() || replicas.iter().any(|state| state.progress.is_starting)
}

/// Reads every node and shard, including each node's report on its own replicas. Call it on the cluster's runtime.
pub async fn gather(cluster: &ClusterNode) -> (Vec<NodeView>, Vec<ShardView>) {
    let mut status = cluster.status();
    let mut shards: Vec<ShardView> = status.shards.into_iter().map(view_of).collect();
    let answers = ask_reachable(cluster, &ReplicasRequest, REPLICA_STATUS_TIMEOUT).await;
    // If a hung node delayed the responses, it is known to be unreachable by this point.
    status.nodes.iter_mut().for_each(|one| one.up = cluster.is_reachable(one.node));
    let is_down = |node: NodeId| status.nodes.iter().any(|one| one.node == node && !one.up);
    for shard in &mut shards {
        let reports = answers
            .iter()
            .filter_map(|(node, states)| Some((*node, states.iter().find(|one| one.shard == shard.shard)?)));
        let reports: Vec<(NodeId, &ReplicaState)> = reports.collect();
        merge(shard, &reports);
        for replica in &mut shard.replicas {
            let own = answers.iter().find(|(node, _)| *node == replica.node);
            replica.is_missing = own.is_some_and(|(_, own)| !has_replica(own, shard.shard, replica.replica));
        }
        // A leader still remembers the progress of nodes that have gone down since.
        for replica in shard.replicas.iter_mut().filter(|replica| is_down(replica.node)) {
            (replica.lag, replica.caught_up, replica.copy) = (None, false, None);
        }
    }
    let view = |node: NodeStatus| NodeView {
        is_starting: answers.iter().any(|(id, replicas)| *id == node.node && is_starting(replicas)),
        ..NodeView::from(node)
    };
    (status.nodes.into_iter().map(view).collect(), shards)
}

/// Requests the state of a node's own replicas.
#[derive(Debug, Serialize, Deserialize)]
pub struct ReplicasRequest;

impl PeerRequest for ReplicasRequest {
    const NAME: &str = "held";
    type Response = Vec<ReplicaState>;
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn view(leader: Option<NodeId>, epoch: u64) -> ShardView {
        let replicas = (1..=3).map(|id| ReplicaView::new(ReplicaId(id), NodeId(id), None)).collect();
        let (applied, state_hash, voter_sets) = Default::default();
        ShardView { shard: ShardId(1), leader, epoch, applied, state_hash, serving: false, replicas, voter_sets }
    }

    #[test]
    fn last_known_leader_is_dropped_if_it_reports_not_leading() {
        // This node remembers n1 as the leader of epoch 2. The arguments are what n1 reports.
        let has_leader = |leader: Option<&str>, epoch: u64, is_led: bool| {
            let reported = json!({
                "shard": "g1", "leader": leader, "epoch": epoch, "serving": false, "is_led": is_led,
                "bytes": [0, 0], "lags": [],
                "progress": { "is_current": true, "is_starting": false, "voter_sets": [], "members": [] },
            });
            let own: ReplicaState = serde_json::from_value(reported).unwrap();
            let mut shard = view(Some(NodeId(1)), 2);
            merge(&mut shard, &[(NodeId(1), &own)]);
            shard.leader.is_some()
        };
        assert!(has_leader(Some("n1"), 2, true));
        assert!(has_leader(Some("n3"), 3, true), "it has a reachable successor");
        assert!(!has_leader(Some("n1"), 2, false), "it has lost its majority");
        assert!(!has_leader(None, 2, false), "it has restarted");
        assert!(!has_leader(Some("n3"), 3, false), "its successor is down");
        assert!(!has_leader(Some("n2"), 1, true), "it runs from a copy that is older than its term");
    }
}
