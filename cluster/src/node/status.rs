//! Collects the cluster status that operators see on this node.
//! Invariant: a value that this node cannot know is left out, never guessed.

use super::{ClusterNode, Running};
use crate::hooks::ReplicaReport;
use crate::meta::{NodeRow, REPLICATION};
use crate::node::reconciler::lags;
use crate::raft::{CopyProgress, Group, LAG_MAX};
use crate::transport::Peer;
use proto::ids::{NodeId, ReplicaId, ShardId};
use proto::log::command::{NodeAddress, NodeState};
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

/// A node as seen from this one.
#[derive(Debug, Clone)]
pub struct NodeStatus {
    pub node: NodeId,
    pub address: NodeAddress,
    /// See [`ClusterNode::is_reachable`].
    pub up: bool,
    /// The desired state, e.g. draining.
    pub state: NodeState,
    /// The meta leader has not reached this node for a long time.
    pub dead: bool,
    pub zone: String,
}

/// One replica of a group.
#[derive(Debug, Clone)]
pub struct ReplicaStatus {
    pub replica: ReplicaId,
    pub node: NodeId,
    /// `None` if this node has no replica of the group and therefore does not know.
    pub voter: Option<bool>,
    /// Entries behind the leader. Only the leader knows this.
    pub lag: Option<u64>,
    /// Whether it answers the leader and stores entries in time. False unless this node leads.
    pub is_in_sync: bool,
    /// The snapshot that this node is sending to the replica.
    pub copy: Option<CopyProgress>,
}

/// A group, as seen from this node.
#[derive(Debug, Clone)]
pub struct ShardStatus {
    pub shard: ShardId,
    pub leader: Option<NodeId>,
    pub epoch: u64,
    /// This node's replica of the group.
    pub replica: Option<ReplicaId>,
    /// Index of the last entry that this node's replica applied; `None` without a replica.
    pub applied: Option<u64>,
    /// Hash of everything that this node's replica applied. Replicas at the same index have the same hash.
    pub state_hash: Option<u64>,
    /// This node leads the group and serves it.
    pub serving: bool,
    /// Whether the leader is reachable: this node has a link to it, or is the leader and gets responses from a
    /// majority. A leader without a majority cannot serve requests.
    pub is_led: bool,
    /// This node has a replica that applies entries in time.
    pub is_current: bool,
    /// The sets of voters that each need a majority. Empty without a replica.
    pub voter_sets: Vec<BTreeSet<u64>>,
    pub replicas: Vec<ReplicaStatus>,
}

#[derive(Debug, Clone)]
pub struct ClusterStatus {
    pub node: NodeId,
    pub nodes: Vec<NodeStatus>,
    pub shards: Vec<ShardStatus>,
}

impl ClusterNode {
    /// The status of this node's own replicas, each with the approximate size of its rows and its log on the disk, in
    /// bytes.
    pub fn own_shards(&self) -> Vec<(ShardStatus, (u64, u64))> {
        let bytes = |group: &Group| (group.core.table.bytes(), group.log.bytes());
        let replicas = self.running().into_iter();
        replicas.map(|running| (self.with_leader_check(replica_status(&running)), bytes(&running.group))).collect()
    }

    /// Returns the report that other nodes need about this node's replica of a group. May wait for the disk.
    pub fn replica_report(&self, shard: ShardId) -> Option<ReplicaReport> {
        let table = self.running_of(shard)?.group.core.table.clone();
        let (state_bytes, term_starts) = (table.bytes(), table.term_starts().ok()?);
        let (log_needed_after, is_index_rebuilding) = (self.log_needed_after(shard), self.is_index_rebuilding(shard));
        Some(ReplicaReport { log_needed_after, state_bytes, is_index_rebuilding, term_starts })
    }

    pub(super) fn is_index_rebuilding(&self, shard: ShardId) -> bool {
        self.router.local(shard).is_some_and(|shard| self.hooks.is_index_rebuilding(&shard))
    }

    /// Whether a node is this one, or has a link and has sent data recently. A hung node keeps its link for a few
    /// seconds.
    pub fn is_reachable(&self, node: NodeId) -> bool {
        let silence_max = self.timings.election_max + self.timings.heartbeat * 2;
        let is_responsive = |peer: Arc<Peer>| peer.is_up() && peer.silent_for() < silence_max;
        node == self.me || self.transport.peer(node).is_some_and(is_responsive)
    }

    /// The time since data last arrived from another node. `None` if that node is unknown.
    pub fn silent_for(&self, node: NodeId) -> Option<Duration> {
        self.transport.peer(node).map(|peer| peer.silent_for())
    }

    /// The other nodes of the cluster that this node cannot reach.
    pub fn unreachable_nodes(&self) -> Vec<NodeId> {
        let members = self.with_meta(|state| state.members().map(|(id, _)| id).collect::<Vec<_>>());
        members.unwrap_or_default().into_iter().filter(|node| !self.is_reachable(*node)).collect()
    }

    pub fn status(&self) -> ClusterStatus {
        let nodes = self
            .with_meta(|state| state.members().map(|(id, row)| (id, row.clone())).collect::<Vec<_>>())
            .unwrap_or_default();
        let nodes = nodes
            .into_iter()
            .map(|(node, row)| {
                let up = self.is_reachable(node);
                let NodeRow { address, state, dead, zone } = row;
                NodeStatus { node, address, up, state, dead, zone }
            })
            .collect();
        let shards = (0..=self.shards).map(|shard| self.shard_status(ShardId(shard))).collect();
        ClusterStatus { node: self.me, nodes, shards }
    }

    /// The unreachable voters of a shard that has lost its quorum. Empty while it has one, as far as this node knows.
    pub fn nodes_missing_for_quorum(&self, shard: ShardId) -> Vec<NodeId> {
        let known = self.running_of(shard).map(|running| running.group.members());
        let voters: Vec<NodeId> = match known.filter(|(voters, _)| !voters.is_empty()) {
            Some((voters, members)) => voters.iter().filter_map(|id| members.get(id).copied()).collect(),
            // Only the oldest replicas count as voters. Newer ones may be learners that were added after the quorum was
            // lost.
            None => self
                .with_meta(|state| state.live(shard).take(REPLICATION).map(|(_, row)| row.node).collect())
                .unwrap_or_default(),
        };
        let down: Vec<NodeId> = voters.iter().copied().filter(|node| !self.is_reachable(*node)).collect();
        // While there is a majority, a short interruption of one node is no problem.
        if 2 * (voters.len() - down.len()) > voters.len() { Vec::new() } else { down }
    }

    /// Whether the node that this one remembers as a group's leader still leads. It is wrong for at most [`LAG_MAX`].
    pub(super) fn is_served_by(&self, shard: ShardId, leader: NodeId) -> bool {
        if leader != self.me {
            return self.can_reach_leader(shard, leader) && self.is_confirmed(shard, leader);
        }
        self.running_of(shard).is_some_and(|running| running.group.has_recent_quorum(self.silence_max()))
    }

    /// Whether this node can reach a group's leader and a majority. A leader does not announce the loss of its quorum.
    pub(super) fn can_reach_leader(&self, shard: ShardId, leader: NodeId) -> bool {
        self.transport.peer(leader).is_some_and(|peer| peer.is_up() && peer.silent_for() < LAG_MAX)
            && self.nodes_missing_for_quorum(shard).is_empty()
    }

    /// A restart ends a leader's term, but the others remember it until the next election. So it must have announced
    /// itself on a link that is still open, or send appends to this node's replica.
    fn is_confirmed(&self, shard: ShardId, leader: NodeId) -> bool {
        let is_announced = self.announcement_links.lock().contains_key(&(shard, leader));
        is_announced || self.running_of(shard).is_some_and(|own| own.group.core.catch_up.silent_for() <= LAG_MAX)
    }

    /// A leader without responses from a majority for this long counts as not serving. Another replica has had time to
    /// be elected.
    fn silence_max(&self) -> Duration {
        self.timings.election_max * 3
    }

    fn shard_status(&self, shard: ShardId) -> ShardStatus {
        let running = self.running_of(shard);
        self.with_leader_check(
            running.map_or_else(|| self.remote_shard_status(shard), |running| replica_status(&running)),
        )
    }

    /// Sets `is_led`. Raft keeps reporting the last leader until there is a new one, even if it is dead.
    fn with_leader_check(&self, status: ShardStatus) -> ShardStatus {
        let is_led = status.leader.is_some_and(|leader| self.is_served_by(status.shard, leader));
        ShardStatus { is_led, ..status }
    }

    /// The status of a shard without a replica on this node, from the meta state and the leader's announcements.
    fn remote_shard_status(&self, shard: ShardId) -> ShardStatus {
        let replicas = self
            .with_meta(|state| {
                let replica = |(id, row): (ReplicaId, &crate::meta::ReplicaRow)| ReplicaStatus {
                    replica: id,
                    node: row.node,
                    voter: None,
                    lag: None,
                    is_in_sync: false,
                    copy: None,
                };
                state.live(shard).map(replica).collect()
            })
            .unwrap_or_default();
        let (leader, epoch) = match self.router.notified_leader(shard) {
            Some((node, epoch)) => (Some(node), epoch.0),
            None => (self.router.leader(shard), 0),
        };
        ShardStatus {
            shard,
            leader,
            epoch,
            replica: None,
            applied: None,
            state_hash: None,
            serving: false,
            is_led: false,
            is_current: false,
            voter_sets: Vec::new(),
            replicas,
        }
    }
}

/// The status of a group as its replica on this node knows it.
fn replica_status(running: &Running) -> ShardStatus {
    let group = &running.group;
    let leadership = group.leadership();
    let (voters, members) = group.members();
    let (lags, in_sync) = (lags(group), group.in_sync());
    let lag_of = |id: u64| match id == u64::from(group.replica.0) && leadership.serving {
        true => Some(0),
        false => lags.get(&id).copied(),
    };
    let replica = |(id, node): (u64, NodeId)| ReplicaStatus {
        replica: ReplicaId(id as u32),
        node,
        voter: Some(voters.contains(&id)),
        lag: lag_of(id),
        is_in_sync: in_sync.contains(&id),
        copy: group.snapshots.progress(id).filter(|_| leadership.serving),
    };
    let hash = || running.shard.as_ref().map(|shard| shard.peek(|state, _| state.state_hash()));
    let (applied, state_hash) = group.core.with_apply_paused(hash);
    ShardStatus {
        shard: group.shard,
        leader: leadership.leader.map(|(_, node)| node),
        epoch: leadership.epoch.0,
        replica: Some(group.replica),
        applied: Some(applied),
        state_hash,
        serving: leadership.serving,
        is_led: false,
        is_current: group.core.catch_up.is_current(),
        voter_sets: group.voter_sets(),
        replicas: members.into_iter().map(replica).collect(),
    }
}
