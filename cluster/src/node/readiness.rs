//! Decides whether this node is ready for clients.
//! Invariant: a node that has started is not ready before its replicas have caught up, so a rolling update waits for
//! it. After that, a shard without a quorum does not make it unready while another shard works.

use super::ClusterNode;
use crate::meta::{missing_replicas, replicas_on};
use crate::raft::LAG_MAX;
use proto::ids::{META_SHARD, ReplicaId, ShardId, SiteId};
use proto::log::command::MetaCommand;
use proto::log::command::Target;
use std::sync::atomic::Ordering;
use std::time::Duration;
use tokio::time::Instant;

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
            state.nodes.contains_key(&self.me).then(|| assigned.chain(planned).collect::<Vec<_>>())
        });
        // Without a meta leader, a replica that is not here yet cannot be created.
        let lost = self.lost_replicas();
        let is_here = |id: ReplicaId| self.writer.watermarks().contains(id) && lost.iter().all(|(lost, _)| *lost != id);
        let can_wait = |replica: Option<ReplicaId>| replica.is_some_and(is_here) || meta.core.catch_up.was_current();
        let is_done =
            |(replica, shard): &(_, _)| !can_wait(*replica) || self.is_done(*replica, *shard, has_stable_connection);
        let has_caught_up = own.flatten().is_some_and(|own| own.iter().all(is_done));
        self.caught_up.fetch_or(has_caught_up, Ordering::AcqRel) || has_caught_up
    }

    /// How long this node has been able to reach the leader of some shard without interruption.
    fn connected_for(&self) -> Duration {
        let can_reach_any_shard = self.can_reach_any_shard();
        let mut since = self.connected_since.lock();
        *since = can_reach_any_shard.then(|| since.unwrap_or_else(Instant::now));
        since.map_or(Duration::ZERO, |since| since.elapsed())
    }

    /// Whether a replica has caught up, or cannot because its group has had no leader for a while. The second case
    /// counts only with `has_stable_connection`: this node has reached some shard for longer than `LAG_MAX`.
    fn is_done(&self, replica: Option<ReplicaId>, shard: ShardId, has_stable_connection: bool) -> bool {
        let group = replica.and_then(|id| self.group_of(id));
        let progress = group.as_ref().map(|group| &group.core.catch_up);
        let is_silent = progress.is_none_or(|progress| progress.silent_for() > LAG_MAX);
        // The meta leader makes no announcements, so a silent replica cannot confirm it, and must wait for it.
        let is_reachable = |leader| shard == META_SHARD && self.can_reach_leader(shard, leader);
        let has_leader = || self.is_available(shard) || self.leader_of(shard).is_some_and(is_reachable);
        progress.is_some_and(|progress| progress.was_current()) || has_stable_connection && is_silent && !has_leader()
    }
}
