//! Tracks the state of nodes: the meta leader detects dead nodes and removes leaving ones, and each node follows its
//! own desired state. `meta::plan` places the replicas.
//! Invariant: a node is removed only when no data shard has a replica on it and it has no vote in the meta group.

use super::identity::{REMOVED_TEXT, mark_removed};
use super::liveness::Outages;
use super::{ClusterNode, HandoverSummary};
use crate::meta::MetaState;
use crate::transport::DUPLICATE_TEXT;
use proto::ids::NodeId;
use proto::log::command::{MetaCommand, NodeAddress, NodeState};
use proto::peer::MetaReply;
use std::time::{Duration, Instant};
use tokio::sync::watch;

/// The name of the setting for the number of seconds after which an unreachable node counts as dead.
pub const DEAD_AFTER: &str = "dead_after_s";
/// Timeout for one command to the meta group.
const META_COMMAND_TIMEOUT: Duration = Duration::from_secs(2);
/// Commands are truncated to this many characters in log messages.
const COMMAND_CHARS_MAX: usize = 200;
/// A removed node's links are closed after this time, whether or not it has stopped by itself.
const REMOVAL_NOTICE_TIMEOUT: Duration = Duration::from_secs(30);
/// A node that has had no link to a peer for this long checks whether it is still a member.
const DISCONNECTED_MAX: Duration = Duration::from_secs(3);
const MEMBERSHIP_CHECK_INTERVAL: Duration = Duration::from_secs(2);
/// A restarted pod keeps its host name, but for about this long the other nodes may resolve it to its old IP address.
const DNS_CACHE_TIME: Duration = Duration::from_secs(60);
/// Longest time that a draining node waits per round for its leaders to move.
const HANDOVER_TIMEOUT: Duration = Duration::from_secs(1);

impl ClusterNode {
    /// Watches the desired state of this node.
    pub fn watch_desired_state(&self) -> watch::Receiver<NodeState> {
        self.desired_state.subscribe()
    }

    /// The desired state of a node, or `None` while this node does not know it.
    pub fn desired_state_of(&self, node: NodeId) -> Option<NodeState> {
        self.with_meta(|state| state.nodes.get(&node).map(|row| row.state)).flatten()
    }

    /// Reads the desired state of this node, and hands over its leaders when it drains or leaves. Returns false when
    /// the node was removed.
    pub(super) async fn follow_own_state(&self) -> bool {
        let Some(desired_state) = self.desired_state_of(self.me) else { return true };
        if desired_state == NodeState::Removed
            && let Err(error) = mark_removed(&self.data_dir)
        {
            tracing::error!(%error, "failed to mark the data directory as removed; the other nodes will reject it");
        }
        self.desired_state.send_if_modified(|known| std::mem::replace(known, desired_state) != desired_state);
        match desired_state {
            NodeState::Active => true,
            NodeState::Draining | NodeState::Leaving => {
                let leads_any = self.running().iter().any(|running| running.group.leadership().serving);
                if leads_any {
                    let HandoverSummary { moved, kept } = self.hand_over(HANDOVER_TIMEOUT, false).await;
                    // Groups that could not be moved are tried again in every round, so they are not logged.
                    if moved > 0 {
                        tracing::info!(moved, kept, "transferred leadership away from this drained node");
                    }
                }
                true
            }
            NodeState::Removed => false,
        }
    }

    /// Stops this node if a peer's reason for refusing a link means that it must not run.
    pub(super) fn on_refusal(&self, reason: &str) {
        match reason {
            REMOVED_TEXT => self.on_removal_reported(),
            DUPLICATE_TEXT => self.stop_as_duplicate(),
            _ => {}
        }
    }

    /// Handles a peer's report that this node was removed while it was down or partitioned. A removal is never undone.
    fn on_removal_reported(&self) {
        // This node has already learned of its removal from the meta group, and is shutting down gracefully.
        if *self.desired_state.borrow() == NodeState::Removed {
            return;
        }
        if let Err(error) = mark_removed(&self.data_dir) {
            tracing::error!(%error, "failed to mark the data directory as removed; the other nodes will reject it again");
        }
        self.request_shutdown(REMOVED_TEXT);
    }

    /// While a link to any peer is down, asks other nodes regularly whether this node is still a member, and dials
    /// those that do not know its `address` yet.
    ///
    /// A single working link does not prove membership: a peer can dial a removed node just before it learns of the
    /// removal, and then keeps that link.
    pub(super) async fn check_membership_while_unlinked(self: std::sync::Arc<Self>, address: String) {
        let (mut linked_at, mut has_moved) = (Instant::now(), false);
        let has_host_name = address.parse::<std::net::SocketAddr>().is_err();
        let started = Instant::now();
        loop {
            tokio::select! {
                () = tokio::time::sleep(MEMBERSHIP_CHECK_INTERVAL) => {}
                () = self.stop.cancelled() => return,
            }
            let is_up = |node: NodeId| self.transport.peer(node).is_some_and(|peer| peer.is_up());
            let peers = self.identity.lock().peers.clone();
            if peers.iter().all(|(node, _)| is_up(*node)) {
                linked_at = Instant::now();
            }
            if linked_at.elapsed() >= DISCONNECTED_MAX {
                self.verify_membership().await;
                let known = self.with_meta(|state| state.nodes.get(&self.me).map(|row| row.address.peer.clone()));
                // A node that has lost its database may have moved too. The flag is never cleared, because a peer that
                // was down during the move still dials the old address.
                has_moved |= known.flatten().as_ref() != Some(&address);
            }
            let may_resolve_to_old_ip = has_host_name && started.elapsed() < DNS_CACHE_TIME;
            let is_due = may_resolve_to_old_ip || (has_moved && linked_at.elapsed() >= DISCONNECTED_MAX);
            if is_due && self.shutdown_reason.borrow().is_none() {
                self.dial_lower_nodes(&peers, has_moved).await;
            }
        }
    }

    /// Opens the missing links to nodes with lower IDs, so that this node can report its new address.
    async fn dial_lower_nodes(&self, peers: &[(NodeId, NodeAddress)], has_moved: bool) {
        for (node, address) in peers.iter().filter(|(node, _)| *node < self.me) {
            let Some(peer) = self.transport.peer(*node).filter(|peer| !peer.is_up()) else { continue };
            match self.transport.dial_back(peer, &address.peer).await {
                Err(error) if has_moved => tracing::warn!(peer = %node, %error, "cannot report this node's address"),
                Err(error) => tracing::debug!(peer = %node, %error, "cannot dial back"),
                Ok(()) => {}
            }
        }
    }

    /// Asks the nodes with lower IDs whether this node is still a member. If one answers that it was removed, this node
    /// stops.
    pub(super) async fn verify_membership(&self) {
        let peers = self.identity.lock().peers.clone();
        for (node, address) in peers.into_iter().filter(|(node, _)| *node < self.me) {
            // A node that does not answer now may answer in a later round.
            if let Some(reason) = self.transport.fetch_refusal_reason(node, &address.peer).await {
                self.on_refusal(&reason);
            }
        }
    }

    /// Runs one round on the meta leader: marks nodes as dead or alive, and removes leaving ones.
    pub(super) async fn update_node_liveness(&self, outages: &mut Outages) {
        let dead_after = self.dead_after();
        let is_up = |node: NodeId| node == self.me || self.transport.peer(node).is_some_and(|peer| peer.is_up());
        let marks = self.with_meta(|state| outages.update(state, is_up, dead_after, Instant::now()));
        for command in marks.unwrap_or_default() {
            self.submit_to_meta(command).await;
        }
        let emptied = self.with_meta(|state| {
            let leaving = state.members().filter(|(_, row)| row.state == NodeState::Leaving);
            leaving.map(|(node, _)| node).filter(|node| !state.holds_data(*node)).collect::<Vec<_>>()
        });
        for node in emptied.unwrap_or_default() {
            if !self.votes_in_meta(node) {
                self.submit_to_meta(MetaCommand::SetNodeState { node, state: NodeState::Removed }).await;
            }
        }
    }

    /// The cluster's setting, or otherwise the value with which this node was started.
    pub fn dead_after(&self) -> Duration {
        let configured = self.with_meta(|state| state.setting(DEAD_AFTER)?.parse().ok()).flatten();
        configured.map_or(self.dead_after, Duration::from_secs)
    }

    pub(super) fn votes_in_meta(&self, node: NodeId) -> bool {
        let Some(group) = self.meta_group() else { return true };
        let (voters, members) = group.members();
        voters.iter().any(|replica| members.get(replica) == Some(&node))
    }

    /// Sends a command to the meta group. If it is refused or its outcome is unknown, a later round tries again.
    pub(super) async fn submit_to_meta(&self, command: MetaCommand) -> MetaReply {
        let reply = self.meta_propose(command.clone(), META_COMMAND_TIMEOUT).await;
        let command = format!("{command:?}");
        // Certificates print as long lists of numbers, which are useless in a log file.
        let command: String = command.chars().take_while(|c| *c != '[').take(COMMAND_CHARS_MAX).collect();
        tracing::info!(command, ?reply, "proposed a cluster change to the meta group");
        reply
    }

    /// Whether a node was removed but is still connected. It must learn of its removal before its link is closed.
    pub(super) fn is_awaiting_removal_notice(&self, state: &MetaState, node: NodeId) -> bool {
        let removed = state.nodes.get(&node).is_some_and(|row| row.state == NodeState::Removed);
        let since = || *self.removals.lock().entry(node).or_insert_with(Instant::now);
        removed
            && since().elapsed() < REMOVAL_NOTICE_TIMEOUT
            && self.transport.peer(node).is_some_and(|peer| peer.is_up())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::node::test_cluster::TestCluster;
    use crate::node::test_node::until;

    /// Starts a stopped node at another address, and waits until every node knows that address.
    async fn run_at_new_address(cluster: &mut TestCluster, number: usize) {
        cluster.change_address(number);
        cluster.run(number).await.unwrap();
        let (moved, address) = (cluster.node(number), cluster.address(number));
        let has_address = |state: &MetaState| state.nodes.get(&moved.me).is_some_and(|row| row.address.peer == address);
        let is_back = || {
            let is_known = cluster.nodes().all(|node| node.with_meta(has_address) == Some(true));
            let is_saved = |node: &ClusterNode| node.identity.lock().peers.iter().any(|(_, at)| at.peer == address);
            let has_saved = cluster.nodes().all(|node| node.me == moved.me || is_saved(node));
            (is_known && has_saved && moved.has_caught_up() && moved.unreachable_nodes().is_empty()).then_some(())
        };
        until("the node is back", is_back).await;
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn every_node_can_restart_at_a_new_address() {
        let mut cluster = TestCluster::start(3).await;
        for number in [3, 2, 1] {
            cluster.stop(number).await;
            run_at_new_address(&mut cluster, number).await;
        }
        cluster.write(20).await;
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn a_node_without_its_database_can_restart_at_a_new_address() {
        let mut cluster = TestCluster::start(3).await;
        cluster.stop(3).await;
        cluster.machines[2].engine.wipe_rows();
        run_at_new_address(&mut cluster, 3).await;
        cluster.write(20).await;
    }
}
