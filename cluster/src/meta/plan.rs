//! Computes which replicas each group should have, and where. Pure functions.
//! Invariant: with three or more nodes, a group has an odd number of voters, all on different nodes.

use super::earlier::OldFeature;
use super::rows::NodeRow;
use super::state::MetaState;
use proto::ids::{META_SHARD, NodeId, ReplicaId, ShardId};
use proto::log::command::{MetaCommand, NodeState};
use std::collections::{BTreeMap, BTreeSet};

/// The number of replicas of a data shard.
pub const REPLICATION: usize = 3;
/// The name of the setting with the zone whose nodes should lead the data shards.
pub const LEADER_ZONE: &str = "leader_zone";

/// The members and voters that a group should have. Its leader works towards this.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct GroupPlan {
    /// Every live replica and its node.
    pub members: BTreeMap<u64, NodeId>,
    /// `None` if too few replicas are alive for the plan. The voters then stay unchanged, so that acknowledged entries
    /// are never on fewer disks than before.
    pub voters: Option<BTreeSet<u64>>,
    /// The voters that may lead.
    pub leaders: Vec<u64>,
    /// Replicas to retire once the voters are as planned: enough other replicas are on healthy nodes.
    pub excess: Vec<ReplicaId>,
}

/// Replicas with a lower rank become voters first. In the meta group, a leaving node comes last, because it must give
/// up its vote before it can leave.
fn rank(row: Option<&NodeRow>, is_leaving: bool, is_meta: bool) -> u8 {
    let Some(row) = row.filter(|row| row.state != NodeState::Removed) else { return 4 };
    let leaves = is_leaving || row.state == NodeState::Leaving;
    match (row.dead, leaves) {
        (false, false) => u8::from(!row.is_placeable()),
        // A dead node may come back. A leaving node will not, but its replica is still alive.
        (true, false) if is_meta => 2,
        (false, true) if !is_meta => 2,
        _ => 3,
    }
}

impl GroupPlan {
    /// The plan for one group.
    pub fn of(state: &MetaState, shard: ShardId) -> Self {
        let members: BTreeMap<u64, NodeId> = state.live(shard).map(|(id, row)| (u64::from(id.0), row.node)).collect();
        let staying = state.members().filter(|(_, row)| row.state != NodeState::Leaving).count();
        // Replaced nodes stay members until they are removed, and five voters would then include some of them.
        let healthy = state.members().filter(|(_, row)| row.can_keep_replicas()).count();
        let voters_max = match staying {
            _ if shard == META_SHARD && healthy >= 5 => 5,
            3.. => REPLICATION,
            // Two voters tolerate no more failures than one, because they stop when either fails. The second node is
            // therefore only a learner.
            _ => 1,
        };
        let row_of = |replica: &u64| members.get(replica).and_then(|node| state.nodes.get(node));
        let is_leaving = |replica: &u64| state.replicas.get(&ReplicaId(*replica as u32)).is_some_and(|row| row.leaving);
        let mut best: Vec<u64> = members.keys().copied().collect();
        let rank_of = |replica: &u64| match rank(row_of(replica), is_leaving(replica), shard == META_SHARD) {
            // A single voter stays where it is: moving it would move the whole quorum.
            1 if voters_max == 1 => 0,
            rank => rank,
        };
        best.sort_by_key(rank_of);
        let zone_of = |replica: &u64| row_of(replica).map_or("", |row| row.zone.as_str());
        // A node reports its zone before its versions. Until then, it may be in any zone.
        let has_zones = members.keys().any(|replica| !zone_of(replica).is_empty());
        let is_zone_unreported = |replica: &u64| {
            let has_reported = members.get(replica).is_some_and(|node| state.versions.contains_key(node));
            has_zones && zone_of(replica).is_empty() && !has_reported
        };
        let voters: Option<BTreeSet<u64>> = (best.len() >= voters_max).then(|| match shard {
            META_SHARD => spread_over_zones(best, voters_max, rank_of, zone_of, is_zone_unreported),
            _ => best.into_iter().take(voters_max).collect(),
        });
        let leaders =
            voters.iter().flatten().copied().filter(|id| row_of(id).is_some_and(NodeRow::is_placeable)).collect();
        let is_fully_replicated = voters.as_ref().is_some_and(|voters| {
            let stays = |id: &u64| row_of(id).is_some_and(NodeRow::can_keep_replicas) && !is_leaving(id);
            voters.len() == REPLICATION && voters.iter().all(stays)
        });
        let excess = match &voters {
            Some(voters) if is_fully_replicated && shard != META_SHARD => {
                members.keys().filter(|id| !voters.contains(id)).map(|id| ReplicaId(*id as u32)).collect()
            }
            _ => Vec::new(),
        };
        GroupPlan { members, voters, leaders, excess }
    }
}

/// Chooses the meta group's voters by rank, then by the fewest voters in the zone, then by ID.
/// Chooses only three if that is the only way to keep every zone below a majority.
/// A node that has not reported its zone comes last in its rank, and is never the fourth or fifth voter.
fn spread_over_zones<'a>(
    mut candidates: Vec<u64>,
    count: usize,
    rank_of: impl Fn(&u64) -> u8,
    zone_of: impl Fn(&u64) -> &'a str,
    is_zone_unreported: impl Fn(&u64) -> bool,
) -> BTreeSet<u64> {
    let mut chosen: Vec<u64> = Vec::new();
    while chosen.len() < count {
        let in_zone = |id: &u64| chosen.iter().filter(|other| zone_of(other) == zone_of(id)).count();
        let order = |id: &u64| (rank_of(id), is_zone_unreported(id), in_zone(id), *id);
        let Some(next) = candidates.iter().copied().min_by_key(order) else { break };
        candidates.retain(|id| *id != next);
        chosen.push(next);
    }
    let is_crowded = |voters: &[u64]| majority_zone(voters.iter().map(&zone_of)).is_some();
    if chosen.len() > REPLICATION
        && (chosen[REPLICATION..].iter().any(&is_zone_unreported)
            || is_crowded(&chosen) && !is_crowded(&chosen[..REPLICATION]))
    {
        chosen.truncate(REPLICATION);
    }
    chosen.into_iter().collect()
}

/// The zone that holds a majority, given the zone of each voter.
pub fn majority_zone<'a>(zones: impl Iterator<Item = &'a str>) -> Option<&'a str> {
    let zones: Vec<&str> = zones.collect();
    zones.iter().copied().find(|zone| 2 * zones.iter().filter(|other| *other == zone).count() > zones.len())
}

/// The replica that should lead each data shard: one in the [`LEADER_ZONE`] if possible, and spread evenly over nodes.
pub fn preferred_leaders(state: &MetaState) -> BTreeMap<ShardId, u64> {
    let zone =
        state.setting(LEADER_ZONE).filter(|zone| !zone.is_empty() && OldFeature::LeaderZone.is_in(state.version()));
    let is_elsewhere =
        |node: &NodeId| zone.is_some_and(|zone| state.nodes.get(node).is_none_or(|row| row.zone != zone));
    let mut leader_counts: BTreeMap<NodeId, usize> = BTreeMap::new();
    let mut preferred = BTreeMap::new();
    for shard in state.data_shards() {
        let plan = GroupPlan::of(state, shard);
        let load = |id: &u64| plan.members.get(id).and_then(|node| leader_counts.get(node)).copied().unwrap_or(0);
        let order = |id: &u64| (plan.members.get(id).is_some_and(is_elsewhere), load(id), *id);
        let Some(best) = plan.leaders.iter().copied().min_by_key(order) else { continue };
        if let Some(node) = plan.members.get(&best) {
            *leader_counts.entry(*node).or_default() += 1;
        }
        preferred.insert(shard, best);
    }
    preferred
}

/// Returns the commands that add missing replicas or, if none is missing, the next move. `all_nodes_up` is false as
/// soon as any node is unreachable.
pub fn next_placements(state: &MetaState, all_nodes_up: bool) -> Vec<MetaCommand> {
    let missing = missing_replicas(state);
    // A node reports its zone before its versions. A move before that could put two replicas into one zone.
    let all_zones_reported = state.members().all(|(node, _)| state.versions.contains_key(&node));
    // While a node is down, a move could delete a live replica and keep the one on that node.
    if missing.is_empty() && all_zones_reported && all_nodes_up {
        next_move(state).into_iter().collect()
    } else {
        missing
    }
}

/// The next move of one replica that spreads its shard over more zones, or balances replicas between nodes. `None`
/// unless the cluster is stable: every node is active and alive, no replica is missing, and none is moving.
pub fn next_move(state: &MetaState) -> Option<MetaCommand> {
    let is_stable = state.members().all(|(_, row)| row.is_placeable())
        && state.replicas.values().all(|row| row.retired || !row.leaving)
        && missing_replicas(state).is_empty()
        && state.data_shards().all(|shard| GroupPlan::of(state, shard).excess.is_empty());
    if !is_stable {
        return None;
    }
    let mut load: BTreeMap<NodeId, usize> = state.members().map(|(node, _)| (node, 0)).collect();
    for row in state.replicas.values().filter(|row| !row.retired && row.shard != META_SHARD) {
        *load.entry(row.node).or_default() += 1;
    }
    let zone = |node: NodeId| state.nodes.get(&node).map_or("", |row| row.zone.as_str());
    let mut best: Option<((bool, usize), ReplicaId, NodeId)> = None;
    for shard in state.data_shards() {
        let placements: Vec<(ReplicaId, NodeId)> = state.live(shard).map(|(id, row)| (id, row.node)).collect();
        for (replica, from) in placements.iter().copied() {
            let crowded = |at: NodeId| placements.iter().any(|(id, node)| *id != replica && zone(*node) == zone(at));
            for (to, _) in state.members().filter(|(to, _)| placements.iter().all(|(_, node)| node != to)) {
                let spreads = crowded(from) && !crowded(to);
                let is_worse = !crowded(from) && crowded(to);
                let imbalance = load[&from].saturating_sub(load[&to]);
                let gain = (spreads, imbalance);
                if (spreads || imbalance >= 2 && !is_worse) && best.is_none_or(|(best_gain, ..)| gain > best_gain) {
                    best = Some((gain, replica, to));
                }
            }
        }
    }
    best.map(|(_, replica, to)| MetaCommand::MoveReplica { replica, to })
}

/// The replicas to create next. Every node that is not leaving gets a replica of the meta group. Data shards need three
/// replicas on healthy nodes; zones and nodes with the fewest replicas are preferred.
pub fn missing_replicas(state: &MetaState) -> Vec<MetaCommand> {
    let Some(cluster) = &state.cluster else { return Vec::new() };
    let mut load: BTreeMap<NodeId, usize> = BTreeMap::new();
    for row in state.replicas.values().filter(|row| !row.retired) {
        *load.entry(row.node).or_default() += 1;
    }
    let mut wanted = Vec::new();
    for shard in (0..=cluster.shards).map(ShardId) {
        // A replica that is moving away does not count. Its node may even be chosen again.
        let placements: BTreeMap<NodeId, Option<&NodeRow>> = state
            .live(shard)
            .filter(|(_, row)| !row.leaving)
            .map(|(_, row)| (row.node, state.nodes.get(&row.node)))
            .collect();
        let free = state.members().filter(|(node, _)| !placements.contains_key(node));
        if shard == META_SHARD {
            let all = free.filter(|(_, row)| row.state != NodeState::Leaving);
            wanted.extend(all.map(|(node, _)| MetaCommand::AddReplica { shard, node }));
            continue;
        }
        let mut free: Vec<(NodeId, &NodeRow)> = free.filter(|(_, row)| row.is_placeable()).collect();
        let healthy: Vec<&NodeRow> = placements.into_values().flatten().filter(|row| row.can_keep_replicas()).collect();
        let mut zones: BTreeMap<&str, usize> = BTreeMap::new();
        for row in &healthy {
            *zones.entry(&row.zone).or_default() += 1;
        }
        for _ in healthy.len()..REPLICATION {
            let key = |(node, row): &(NodeId, &NodeRow)| {
                (zones.get(row.zone.as_str()).copied().unwrap_or(0), load.get(node).copied().unwrap_or(0), *node)
            };
            let Some(best) = (0..free.len()).min_by_key(|at| key(&free[*at])) else { break };
            let (node, row) = free.swap_remove(best);
            *zones.entry(&row.zone).or_default() += 1;
            *load.entry(node).or_default() += 1;
            wanted.push(MetaCommand::AddReplica { shard, node });
        }
    }
    wanted
}

/// The replicas that a node must run, each with its shard and whether it is the founder.
pub fn replicas_on(state: &MetaState, node: NodeId) -> Vec<(ReplicaId, ShardId, bool)> {
    state
        .replicas
        .iter()
        .filter(|(_, row)| row.node == node && !row.retired)
        .map(|(id, row)| (*id, row.shard, row.founder))
        .collect()
}

#[cfg(test)]
#[path = "plan_tests.rs"]
mod tests;
