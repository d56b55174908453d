//! Decides whether this node is ready for clients.
//! Invariant: a node that has started is not ready before its replicas have caught up and vote, so a rolling update
//! waits for it. A new node also waits until the members that are down have been replaced. After that, a shard without
//! a quorum does not make it unready while another shard works.

use super::{ClusterNode, on_disk};
use crate::atomic_file;
use crate::meta::{GroupPlan, MetaState, REPLICATION, missing_replicas, replicas_on};
use crate::raft::{Group, LAG_MAX};
use proto::ids::{META_SHARD, ReplicaId, ShardId, SiteId};
use proto::log::command::MetaCommand;
use proto::log::command::Target;
use std::sync::atomic::Ordering;
use std::time::Duration;
use tokio::time::Instant;

/// This file exists from a node's join until it is ready for the first time.
pub(super) const JOINING_FILE: &str = "joining";

impl ClusterNode {
    /// Whether this node can reach the leaders of the meta group and of every data shard, and each has a quorum.
    pub fn is_ready(&self) -> bool {
        (0..=self.shards).all(|shard| self.is_available(ShardId(shard)))
    }

    /// Whether this node can reach the leader of at least one data shard that has a quorum.
    pub fn can_reach_any_shard(&self) -> bool {
        (1..=self.shards).any(|shard| self.is_available(ShardId(shard)))
    }

    /// Whether this node can reach the leader of a group, and a majority of its voters.
    pub fn is_available(&self, shard: ShardId) -> bool {
        self.leader_of(shard).is_some_and(|leader| self.is_served_by(shard, leader))
    }

    /// Whether the shard of a site's desk has lost its quorum.
    pub fn is_desk_down(&self, site: SiteId) -> bool {
        !self.nodes_missing_for_quorum(self.router.shard_of(Target::Desk(site))).is_empty()
    }

    /// Whether this node has loaded the meta state, and all its replicas have caught up at some time since its start.
    pub fn has_caught_up(&self) -> bool {
        if self.caught_up.load(Ordering::Acquire) {
            return true;
        }
        let has_caught_up = !self.is_joining() && self.are_replicas_done();
        self.caught_up.fetch_or(has_caught_up, Ordering::AcqRel) || has_caught_up
    }

    /// Whether this node has never been ready since it joined the cluster, even before a restart.
    pub fn is_joining(&self) -> bool {
        self.is_joining.load(Ordering::Acquire)
    }

    /// Makes a new node ready once the cluster can lose another one.
    pub(super) async fn finish_joining(&self) {
        // The plan for this node is provisional until it has reported its zone, and then its versions.
        let has_reported = || self.with_meta(|state| state.versions.contains_key(&self.me)) == Some(true);
        if !(self.is_joining() && has_reported() && self.are_replicas_done() && self.are_down_members_replaced()) {
            return;
        }
        let dir = self.data_dir.clone();
        if let Err(error) = on_disk(move || atomic_file::remove(&dir, JOINING_FILE)).await {
            tracing::error!(%error, "failed to record that this node has joined");
        }
        self.caught_up.store(true, Ordering::Release);
        self.is_joining.store(false, Ordering::Release);
    }

    /// Whether no group relies on an unreachable member, or too few nodes are left to replace it. This covers every
    /// group, because a lost replica may be recreated on another node than this one.
    fn are_down_members_replaced(&self) -> bool {
        let down = self.unreachable_nodes();
        let has_left_meta = !down.iter().any(|node| self.votes_in_meta(*node))
            && self.meta_group().is_some_and(|meta| meta.is_membership_settled());
        let is_replaced = |state: &MetaState| {
            let healthy = state.members().filter(|(_, row)| row.can_keep_replicas()).count();
            healthy < REPLICATION || has_left_meta && !down.iter().any(|node| state.holds_data(*node))
        };
        self.with_meta(is_replaced) == Some(true)
    }

    fn are_replicas_done(&self) -> bool {
        // An isolated node sees every group without a leader, and must not conclude that it has nothing to wait for.
        let has_stable_connection = self.connected_for() > LAG_MAX;
        // Wait for the meta replica first, because a stale meta state may list the wrong replicas.
        let Some(meta) =
            self.meta_group().filter(|meta| self.is_done(Some(meta.replica), META_SHARD, has_stable_connection))
        else {
            return false;
        };
        let own = self.with_meta(|state| {
            let assigned = replicas_on(state, self.me).into_iter().map(|(replica, shard, _)| (Some(replica), shard));
            let planned = missing_replicas(state).into_iter().filter_map(|command| match command {
                MetaCommand::AddReplica { shard, node } if node == self.me => Some((None, shard)),
                _ => None,
            });
            // A new node does not wait for rebalancing, because a replica that moves here still votes on its old node.
            let is_rebalancing = |shard: ShardId| self.is_joining() && state.live(shard).any(|(_, row)| row.leaving);
            let needed = assigned.chain(planned).filter(|(_, shard)| !is_rebalancing(*shard));
            state.nodes.contains_key(&self.me).then(|| needed.collect::<Vec<_>>())
        });
        // Without a meta leader, a replica that is not here yet cannot be created.
        let lost = self.lost_replicas();
        let is_here = |id: ReplicaId| self.writer.watermarks().contains(id) && lost.iter().all(|(lost, _)| *lost != id);
        let can_wait = |replica: Option<ReplicaId>| replica.is_some_and(is_here) || meta.core.catch_up.was_current();
        let is_done =
            |(replica, shard): &(_, _)| !can_wait(*replica) || self.is_done(*replica, *shard, has_stable_connection);
        own.flatten().is_some_and(|own| own.iter().all(is_done))
    }

    /// How long this node has been able to reach the leader of some shard without interruption.
    fn connected_for(&self) -> Duration {
        let can_reach_any_shard = self.can_reach_any_shard();
        let mut since = self.connected_since.lock();
        *since = can_reach_any_shard.then(|| since.unwrap_or_else(Instant::now));
        since.map_or(Duration::ZERO, |since| since.elapsed())
    }

    /// Whether a replica has caught up and has its vote, or cannot because its group has had no leader for a while. The
    /// second case counts only with `has_stable_connection`: this node has reached some shard for longer than `LAG_MAX`.
    fn is_done(&self, replica: Option<ReplicaId>, shard: ShardId, has_stable_connection: bool) -> bool {
        let group = replica.and_then(|id| self.group_of(id));
        let progress = group.as_ref().map(|group| &group.core.catch_up);
        let is_silent = progress.is_none_or(|progress| progress.silent_for() > LAG_MAX);
        // The meta leader makes no announcements, so a silent replica cannot confirm it, and must wait for it.
        let is_reachable = |leader| shard == META_SHARD && self.can_reach_leader(shard, leader);
        let has_leader = || self.is_available(shard) || self.leader_of(shard).is_some_and(is_reachable);
        group.as_ref().is_some_and(|group| group.core.catch_up.was_current() && !self.awaits_vote(group))
            || has_stable_connection && is_silent && !has_leader()
    }

    /// Whether a replica is about to become a voter. It cannot while another future voter is down.
    fn awaits_vote(&self, group: &Group) -> bool {
        let plan = self.with_meta(|state| GroupPlan::of(state, group.shard)).unwrap_or_default();
        let planned = plan.voters.unwrap_or_default();
        let (voters, _) = group.members();
        let me = u64::from(group.replica.0);
        let has_vote = voters.contains(&me) && group.is_membership_settled();
        !has_vote && planned.contains(&me) && planned.difference(&voters).all(|id| self.is_reachable(plan.members[id]))
    }
}
