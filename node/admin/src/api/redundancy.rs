//! Finds the problems that would keep a cluster from surviving the loss of a node or a zone: replicas that are behind,
//! too few voters, or voters in one zone.

use super::nodes::NodeView;
use super::shards::{ReplicaView, ShardView};
use cluster::meta::{REPLICATION, majority_zone};
use node_base::telemetry::warnings::Warning;
use proto::ids::{NodeId, ShardId};
use std::collections::{BTreeMap, BTreeSet};

/// Returns the running nodes that must not stop, because a shard would lose its quorum or no node would serve clients.
/// Empty for a cluster of fewer than three nodes, which cannot survive any failure.
pub fn required_nodes(nodes: &[NodeView], shards: &[ShardView]) -> Vec<NodeId> {
    if nodes.len() < REPLICATION {
        return Vec::new();
    }
    let is_needed_by = |node: NodeId, shard: &ShardView| {
        let is_remaining_voter = |id: &&u64| {
            shard.replicas.iter().any(|view| u64::from(view.replica.0) == **id && view.caught_up && view.node != node)
        };
        let is_voter =
            shard.replicas.iter().any(|view| view.node == node && view.voter != Some(false) && view.caught_up);
        is_voter
            && shard
                .voter_sets
                .iter()
                .any(|voters| 2 * voters.iter().filter(is_remaining_voter).count() <= voters.len())
    };
    let serving = serving_nodes(nodes);
    let up = nodes.iter().filter(|view| view.up).map(|view| view.node);
    up.filter(|node| serving == [*node] || shards.iter().any(|shard| is_needed_by(*node, shard))).collect()
}

/// The nodes that accept clients.
pub fn serving_nodes(nodes: &[NodeView]) -> Vec<NodeId> {
    nodes.iter().filter(|view| view.is_serving()).map(|view| view.node).collect()
}

/// The replicas on running nodes that are being copied or have not caught up, by node. Shards without a leader are
/// reported elsewhere.
pub fn lagging(nodes: &[NodeView], shards: &[ShardView]) -> Vec<(NodeId, Warning)> {
    let mut warnings = Vec::new();
    let mut behind: BTreeMap<NodeId, BTreeSet<ShardId>> = BTreeMap::new();
    let is_up = |replica: &&ReplicaView| nodes.iter().any(|view| view.node == replica.node && view.up);
    for shard in shards.iter().filter(|shard| shard.leader.is_some()) {
        for replica in shard.replicas.iter().filter(is_up).filter(|replica| !replica.caught_up) {
            match replica.copy.clone() {
                Some(copy) => warnings.push((replica.node, Warning::ReplicaCopy { shard: shard.shard, copy })),
                // A node has two replicas of a shard while it replaces one that it has lost.
                None => _ = behind.entry(replica.node).or_default().insert(shard.shard),
            }
        }
    }
    warnings.extend(
        behind.into_iter().map(|(node, shards)| (node, Warning::ReplicasBehind { shards: Vec::from_iter(shards) })),
    );
    warnings
}

/// The number of zones in use. Nodes without a zone count as one.
pub fn zone_count(nodes: &[NodeView]) -> usize {
    nodes.iter().map(|node| &node.zone).collect::<BTreeSet<_>>().len()
}

/// The zones that hold a majority of some group's voters, if the cluster has several zones.
pub fn crowded_zones(nodes: &[NodeView], shards: &[ShardView]) -> Vec<Warning> {
    let zone_of =
        |replica: &ReplicaView| nodes.iter().find(|view| view.node == replica.node).map(|view| view.zone.as_str());
    let mut crowded: BTreeMap<&str, Vec<ShardId>> = BTreeMap::new();
    for shard in shards.iter().filter(|_| zone_count(nodes) > 1) {
        let voters = shard.replicas.iter().filter(|replica| replica.voter == Some(true));
        if let Some(zone) = majority_zone(voters.filter_map(zone_of)) {
            crowded.entry(zone).or_default().push(shard.shard);
        }
    }
    crowded.into_iter().map(|(zone, shards)| Warning::ZoneMajority { zone: zone.to_owned(), shards }).collect()
}
