//! Runs the loop that brings this node to the state that the meta group specifies: its replicas, and the members and
//! leaders of the groups that it leads. `meta::plan` makes the decisions.
//! Invariant: every step is idempotent and checked, so that two reconcilers at once do no harm.

use super::ClusterNode;
use super::liveness::Outages;
use crate::meta::{GroupPlan, next_placements, preferred_leaders, replicas_on};
use crate::raft::Group;
use crate::tls::{PEER_CIPHER, PeerCipher};
use openraft::ChangeMembers;
use openraft::async_runtime::watch::WatchReceiver;
use proto::ids::{Epoch, META_SHARD, NodeId, ReplicaId};
use proto::log::command::{MetaCommand, NodeAddress, NodeState};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::{Duration, Instant};

/// Pause between rounds. A change of the meta state starts a round at once.
const ROUND_INTERVAL: Duration = Duration::from_millis(250);
/// A learner becomes a voter when it is at most this many entries behind.
const LAG_MAX: u64 = 500;
/// Longest wait for a change of a group's members.
const MEMBERSHIP_CHANGE_TIMEOUT: Duration = Duration::from_secs(5);
/// Longest wait in one round for this node's meta state to catch up before it creates replicas.
const CATCH_UP_TIMEOUT: Duration = Duration::from_secs(1);
/// The epoch of a shard's first leader.
const FIRST_EPOCH: Epoch = Epoch(1);
/// A shard keeps its leader for at least this long before it moves to the preferred one.
const LEADER_TENURE_MIN: Duration = Duration::from_secs(5);

impl ClusterNode {
    pub(crate) async fn supervise(self: Arc<Self>, address: NodeAddress, zone: String) {
        let mut led_since: BTreeMap<ReplicaId, Instant> = BTreeMap::new();
        let mut outages = Outages::default();
        let mut last_transfer = Instant::now();
        loop {
            if !self.follow_own_state().await {
                return;
            }
            self.with_meta(|state| self.tls.prefer(PeerCipher::from_setting(state.setting(PEER_CIPHER))));
            self.sync_peers().await;
            self.sync_replicas().await;
            self.finish_joining().await;
            self.has_caught_up();
            self.adopt_copy().await;
            self.report_log_loss().await;
            self.report_address_and_zone(&address, &zone).await;
            let leads_meta = self.meta_group().is_some_and(|group| group.leadership().serving);
            self.reconcile_certificates(leads_meta).await;
            self.reconcile_version().await;
            if leads_meta {
                self.finalize_when_due().await;
                self.update_node_liveness(&mut outages).await;
                self.allocate_replicas().await;
            } else {
                outages = Outages::default();
            }
            for running in self.running() {
                let group = running.group;
                if !group.leadership().serving {
                    led_since.remove(&group.replica);
                    continue;
                }
                led_since.entry(group.replica).or_insert_with(Instant::now);
                let Some(plan) = self.with_meta(|state| GroupPlan::of(state, group.shard)) else { continue };
                self.reconcile_members(&group, &plan).await;
                // In a new cluster, the founder leads everything. Leadership cannot bounce back and forth yet, so a
                // shard's first move is not delayed.
                let is_first = group.leadership().epoch == FIRST_EPOCH;
                let is_settled = led_since.get(&group.replica).is_some_and(|since| since.elapsed() > LEADER_TENURE_MIN);
                let may_move = is_first || is_settled && last_transfer.elapsed() > LEADER_TENURE_MIN / 5;
                if may_move && self.transfer_to_preferred(&group, &plan).await {
                    last_transfer = Instant::now();
                }
            }
            let changed = async {
                match self.watch_meta() {
                    Some(mut watch) => drop(watch.changed().await),
                    None => std::future::pending().await,
                }
            };
            tokio::select! {
                () = tokio::time::sleep(ROUND_INTERVAL) => {}
                () = changed => {}
                () = self.stop.cancelled() => return,
            }
        }
    }

    /// Connects to every member of the cluster, and saves their addresses for a restart without the meta group.
    async fn sync_peers(self: &Arc<Self>) {
        let known = self.with_meta(|state| {
            let nodes: Vec<_> = state.members().map(|(id, row)| (id, row.address.clone())).collect();
            let removed = state.nodes.iter().filter(|(_, row)| row.state == NodeState::Removed);
            let removed: BTreeMap<_, _> =
                removed.map(|(id, _)| (*id, self.is_awaiting_removal_notice(state, *id))).collect();
            (nodes, removed)
        });
        let Some((nodes, removed)) = known else { return };
        for (node, is_awaiting_removal_notice) in &removed {
            if !is_awaiting_removal_notice {
                self.transport.forget_peer(*node);
            }
        }
        let peers: Vec<(NodeId, NodeAddress)> = nodes.into_iter().filter(|(id, _)| *id != self.me).collect();
        for (id, address) in &peers {
            self.transport.add_peer(*id, &address.peer);
        }
        let identity = {
            let mut identity = self.identity.lock();
            // A new replica of the meta group does not know all nodes yet, so only removed nodes are deleted from the
            // list.
            let mut all: BTreeMap<NodeId, NodeAddress> = identity.peers.iter().cloned().collect();
            all.retain(|id, _| !removed.contains_key(id));
            all.extend(peers);
            let all: Vec<(NodeId, NodeAddress)> = all.into_iter().collect();
            if identity.peers == all {
                return;
            }
            identity.peers = all;
            identity.clone()
        };
        if let Err(error) = self.save_identity(identity).await {
            tracing::error!(%error, "failed to save peer addresses");
        }
    }

    /// Runs the replicas that the meta group assigned to this node, and stops those that it retired.
    pub(super) async fn sync_replicas(self: &Arc<Self>) {
        self.reopen_retired_replicas().await;
        let retired: Vec<ReplicaId> = {
            let running = self.running.read();
            self.with_meta(|state| {
                let is_retired = |id: &ReplicaId| state.replicas.get(id).is_some_and(|row| row.retired);
                running.keys().filter(|id| is_retired(id)).copied().collect()
            })
            .unwrap_or_default()
        };
        for replica in retired {
            self.stop_replica(replica).await;
        }
        // A stale meta state can list a replica that this node has deleted. If the database has been lost since then,
        // nothing records the deletion, and a founder's replica would start as a second, empty group. Only a current
        // meta state may therefore create replicas.
        if self.start_assigned_replicas(false).await && self.meta_catch_up(CATCH_UP_TIMEOUT).await {
            self.start_assigned_replicas(true).await;
        }
    }

    /// Starts the retired replicas that were not deleted before the node stopped, so that they are checked and deleted
    /// like any other. Erasures would never reach their rows.
    async fn reopen_retired_replicas(self: &Arc<Self>) {
        let retired = self.with_meta(|state| {
            let own = state.replicas.iter().filter(|(_, row)| row.retired && row.node == self.me);
            own.map(|(id, row)| (*id, row.shard)).collect::<Vec<_>>()
        });
        let mut retired = retired.unwrap_or_default();
        // The router has one replica for each shard, so a retired one must start before its successor.
        retired.retain(|&(replica, shard)| {
            shard != META_SHARD && self.writer.watermarks().contains(replica) && self.running_of(shard).is_none()
        });
        for (replica, shard) in retired {
            if let Err(error) = self.start_replica(replica, shard, false).await
                && !self.stop.is_cancelled()
            {
                tracing::warn!(%shard, %replica, %error, "deleting a retired replica that cannot be opened");
                self.destroy_rows(replica).await;
            }
        }
    }

    /// Starts this node's replicas. Without `may_create`, it skips those that are not on the disk. Returns whether it
    /// skipped any.
    async fn start_assigned_replicas(self: &Arc<Self>, may_create: bool) -> bool {
        let mut has_skipped = false;
        for (replica, shard, founder) in self.with_meta(|state| replicas_on(state, self.me)).unwrap_or_default() {
            let started = if shard == META_SHARD && !founder {
                self.start_meta_replica(replica, false).await
            } else if may_create || self.writer.watermarks().contains(replica) {
                self.start_replica(replica, shard, founder).await
            } else {
                has_skipped = true;
                continue;
            };
            if let Err(error) = started {
                self.fail_replica_start(replica, shard, &error);
            }
        }
        has_skipped
    }

    /// Reports replicas that lost their log to the meta group, which replaces them.
    async fn report_log_loss(&self) {
        let lost = self.replicas_with_lost_log.lock().clone();
        for (replica, shard, _) in lost {
            let known = self.with_meta(|state| state.replicas.get(&replica).is_some_and(|row| row.retired));
            if known == Some(true) {
                self.destroy_rows(replica).await;
                self.replicas_with_lost_log.lock().retain(|(id, _, _)| *id != replica);
                continue;
            }
            tracing::warn!(%replica, %shard, "asking the meta group to replace a replica that lost its log");
            self.submit_to_meta(MetaCommand::RetireReplica { replica }).await;
        }
    }

    /// Reports this node's addresses and zone to the meta group.
    async fn report_address_and_zone(&self, address: &NodeAddress, zone: &str) {
        let known =
            self.with_meta(|state| state.nodes.get(&self.me).map(|row| (row.address.clone(), row.zone.clone())));
        let Some((known_address, known_zone)) = known.flatten() else { return };
        let node = self.me;
        if known_address != *address {
            self.submit_to_meta(MetaCommand::MoveNode { node, address: address.clone() }).await;
        }
        if known_zone != zone {
            self.submit_to_meta(MetaCommand::SetNodeZone { node, zone: zone.to_owned() }).await;
        }
    }

    async fn allocate_replicas(&self) {
        let all_nodes_up = self.unreachable_nodes().is_empty();
        let wanted = self.with_meta(|state| next_placements(state, all_nodes_up));
        for command in wanted.unwrap_or_default() {
            self.submit_to_meta(command).await;
        }
    }

    /// Brings a group that this node leads one step closer to its plan: adds learners, then changes the voters, then
    /// removes old members.
    async fn reconcile_members(&self, group: &Arc<Group>, plan: &GroupPlan) {
        let (voters, members) = group.members();
        let missing = plan.members.iter().find(|(id, _)| !members.contains_key(id));
        if let Some((id, node)) = missing {
            let error = await_membership_change(group.raft.add_learner(*id, *node, false)).await.err();
            tracing::info!(shard = %group.shard, replica = id, %node, ?error, "added a learner");
            return;
        }
        let Some(planned) = &plan.voters else { return };
        // An interrupted change leaves two sets of voters, and then both need a majority.
        if group.voter_sets() != std::slice::from_ref(planned) {
            let (lags, in_sync) = (lags(group), group.in_sync());
            let has_caught_up = |id: &u64| in_sync.contains(id) && lags.get(id).is_some_and(|lag| *lag <= LAG_MAX);
            // A replica still counts as in sync for a moment after its node has stopped.
            let is_up = |id: &u64| self.is_reachable(plan.members[id]);
            let ready = planned.iter().all(|id| voters.contains(id) || has_caught_up(id) && is_up(id));
            if ready {
                let change = group.raft.change_membership(planned.clone(), true);
                let error = await_membership_change(change).await.err();
                tracing::info!(shard = %group.shard, voters = ?planned, ?error, "changed the voters");
            }
            return;
        }
        if !group.is_membership_settled() {
            return;
        }
        let obsolete = self.with_meta(|state| {
            let obsolete = members.iter().filter(|(id, _)| !plan.members.contains_key(id));
            obsolete
                .filter(|(_, node)| !self.is_awaiting_removal_notice(state, **node))
                .map(|(id, _)| *id)
                .collect::<BTreeSet<u64>>()
        });
        let obsolete = obsolete.unwrap_or_default();
        if !obsolete.is_empty() {
            let change = group.raft.change_membership(ChangeMembers::RemoveNodes(obsolete.clone()), false);
            let error = await_membership_change(change).await.err();
            tracing::info!(shard = %group.shard, gone = ?obsolete, ?error, "removed replicas");
            return;
        }
        if plan.excess.contains(&group.replica) {
            // This replica leads as a learner because another one replaced it. It must hand over the leadership before
            // it is stopped.
            self.hand_over_group(group, false).await;
            return;
        }
        for replica in plan.excess.iter().copied() {
            self.submit_to_meta(MetaCommand::RetireExcess { replica }).await;
        }
    }

    /// Transfers a shard to its preferred leader if that replica is alive and has caught up. Returns whether the
    /// transfer was started.
    async fn transfer_to_preferred(&self, group: &Arc<Group>, plan: &GroupPlan) -> bool {
        if Some(&group.members().0) != plan.voters.as_ref() {
            return false;
        }
        let Some(preferred) = self.preferred_leader(group, plan) else { return false };
        // A new leader would restart the snapshot from the beginning.
        let is_copying = |id: &u64| group.snapshots.progress(*id).is_some_and(|copy| copy.blocked.is_none());
        if plan.members.keys().any(is_copying) {
            return false;
        }
        let me = u64::from(group.replica.0);
        let candidates = [preferred, me].into_iter().chain(plan.leaders.iter().copied());
        let candidates = candidates.filter(|id| *id == me || self.can_lead(group, *id)).collect();
        let Some(best) = self.best_leader(group, candidates).await.filter(|best| *best != me) else { return false };
        tracing::info!(shard = %group.shard, to = best, "transferring the shard to its preferred leader");
        group.raft.trigger().transfer_leader(best).await.is_ok()
    }

    /// The meta group has a preferred leader only while a member is dead: the voter on the oldest node. When the member
    /// returns, it cannot follow a leader that joined in its absence.
    fn preferred_leader(&self, group: &Group, plan: &GroupPlan) -> Option<u64> {
        if group.shard != META_SHARD {
            return self.with_meta(|state| preferred_leaders(state).get(&group.shard).copied())?;
        }
        let has_dead_member = self.with_meta(|state| state.members().any(|(_, row)| row.dead))?;
        let reachable = plan.leaders.iter().copied().filter(|id| self.is_reachable(plan.members[id]));
        reachable.min_by_key(|id| plan.members[id]).filter(|_| has_dead_member)
    }
}

/// Waits for a membership change with a timeout. Without a quorum the change never completes, and this loop also serves
/// other groups.
async fn await_membership_change<T, E: std::fmt::Display>(
    change: impl Future<Output = Result<T, E>>,
) -> Result<(), String> {
    match tokio::time::timeout(MEMBERSHIP_CHANGE_TIMEOUT, change).await {
        Ok(changed) => changed.map(drop).map_err(|error| error.to_string()),
        Err(_) => Err("timed out, will retry".into()),
    }
}

/// How many entries each replica is behind, for a group that this node leads.
pub(crate) fn lags(group: &Group) -> BTreeMap<u64, u64> {
    let metrics = group.raft.metrics();
    let metrics = metrics.borrow_watched();
    let last = metrics.last_log_index.unwrap_or(0);
    let replication = metrics.replication.as_ref();
    replication
        .map(|replication| {
            replication
                .iter()
                .filter_map(|(id, matched)| matched.as_ref().map(|log| (*id, last.saturating_sub(log.index))))
                .collect()
        })
        .unwrap_or_default()
}
