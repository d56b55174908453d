//! Follows the state of nodes: the meta leader detects dead nodes and removes leaving ones, and each node learns its own wanted state. `meta::plan` places the
//! replicas.
//! Invariant: a node is removed only when no data shard has a replica on it and it has no vote in the meta group.

use super::identity::{REMOVED_TEXT, mark_removed};
use super::{ClusterNode, HandedOver};
use crate::meta::MetaState;
use proto::ids::NodeId;
use proto::log::command::{MetaCommand, NodeState};
use proto::peer::MetaReply;
use std::collections::BTreeMap;
use std::time::{Duration, Instant};
use tokio::sync::watch;

/// The setting after how many seconds an unreachable node counts as dead.
pub const DEAD_AFTER: &str = "dead_after_s";
/// Time limit of one command to the meta group.
const META_COMMAND_TIMEOUT: Duration = Duration::from_secs(2);
/// Longest text of a command in this node's log file, in characters.
const COMMAND_CHARS_MAX: usize = 200;
/// A removed node's links are cut after this time, whether it has stopped by itself or not.
const REMOVAL_NOTICE_TIMEOUT: Duration = Duration::from_secs(30);
/// A node that lacked a link to a peer for this long asks whether it is still a member.
const UNLINKED_MAX: Duration = Duration::from_secs(3);
const ASK_EVERY: Duration = Duration::from_secs(2);
/// Longest time that a draining node waits per round for its leaders to move.
const HAND_OVER_WITHIN: Duration = Duration::from_secs(1);

impl ClusterNode {
    /// Follows the wanted state of this node.
    pub fn watch_wanted(&self) -> watch::Receiver<NodeState> {
        self.wanted.subscribe()
    }

    /// The wanted state of a node; `None` while this node does not know it.
    pub fn wanted_of(&self, node: NodeId) -> Option<NodeState> {
        self.with_meta(|state| state.nodes.get(&node).map(|row| row.state)).flatten()
    }

    /// Reads the wanted state of this node, and hands over its leaders when it drains or leaves. Returns false when the node was removed.
    pub(super) async fn follow_own_state(&self) -> bool {
        let Some(wanted) = self.wanted_of(self.me) else { return true };
        if wanted == NodeState::Removed
            && let Err(error) = mark_removed(&self.data_dir)
        {
            tracing::error!(%error, "failed to mark the data directory as removed; the other nodes will reject it");
        }
        self.wanted.send_if_modified(|known| std::mem::replace(known, wanted) != wanted);
        match wanted {
            NodeState::Active => true,
            NodeState::Draining | NodeState::Leaving => {
                let led = self.running().iter().any(|running| running.group.leadership().serving);
                if led {
                    let HandedOver { moved, kept } = self.hand_over(HAND_OVER_WITHIN, false).await;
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

    /// A peer reports that this node was removed while it was down or cut off. A removal is never undone.
    pub(super) fn on_removal_reported(&self) {
        // This node already learnt of its removal from the meta group, and is shutting down in order.
        if *self.wanted.borrow() == NodeState::Removed {
            return;
        }
        if let Err(error) = mark_removed(&self.data_dir) {
            tracing::error!(%error, "failed to mark the data directory as removed; the other nodes will reject it again");
        }
        self.end(REMOVED_TEXT);
    }

    /// While a link to any peer is down, asks other nodes regularly whether this node is still a member.
    ///
    /// One working link proves nothing: a peer can dial a removed node just before it learns of the removal, and then keeps that link.
    pub(super) async fn ask_while_unlinked(self: std::sync::Arc<Self>) {
        let mut linked_at = Instant::now();
        loop {
            tokio::select! {
                () = tokio::time::sleep(ASK_EVERY) => {}
                () = self.stop.cancelled() => return,
            }
            let is_up = |node: NodeId| self.transport.peer(node).is_some_and(|peer| peer.is_up());
            let peers = self.identity.lock().peers.clone();
            if peers.iter().all(|(node, _)| is_up(*node)) {
                linked_at = Instant::now();
            }
            if linked_at.elapsed() < UNLINKED_MAX {
                continue;
            }
            self.ask_membership().await;
        }
    }

    /// Asks the nodes with lower ids whether this node is still a member. If one answers that it was removed, this node stops.
    pub(super) async fn ask_membership(&self) {
        let peers = self.identity.lock().peers.clone();
        for (node, address) in peers.into_iter().filter(|(node, _)| *node < self.me) {
            // A node that does not answer now may answer in a later round.
            let _ = self.transport.ask_membership(node, &address.peer).await;
        }
    }

    /// One round of the meta leader: marks nodes as dead or alive, and removes leaving ones. `unreached`: since when each node could not be reached from here.
    pub(super) async fn update_node_liveness(&self, unreached: &mut BTreeMap<NodeId, Instant>) {
        let members = self.with_meta(|state| {
            let member = |(id, row): (NodeId, &crate::meta::NodeRow)| (id, row.state, row.dead, state.holds_data(id));
            state.members().map(member).collect::<Vec<_>>()
        });
        let dead_after = self.dead_after();
        for (node, state, dead, holds_data) in members.unwrap_or_default() {
            let is_up = node == self.me || self.transport.peer(node).is_some_and(|peer| peer.is_up());
            if is_up {
                unreached.remove(&node);
            } else {
                unreached.entry(node).or_insert_with(Instant::now);
            }
            let is_dead = unreached.get(&node).is_some_and(|since| since.elapsed() >= dead_after);
            if dead && is_up || is_dead && !dead {
                self.submit_to_meta(MetaCommand::SetNodeDead { node, dead: is_dead }).await;
            }
            if state == NodeState::Leaving && !holds_data && !self.votes_in_meta(node) {
                self.submit_to_meta(MetaCommand::SetNodeState { node, state: NodeState::Removed }).await;
            }
        }
    }

    /// The cluster's setting, or otherwise the value with which this node was started.
    pub fn dead_after(&self) -> Duration {
        let set = self.with_meta(|state| state.setting(DEAD_AFTER)?.parse().ok()).flatten();
        set.map_or(self.dead_after, Duration::from_secs)
    }

    fn votes_in_meta(&self, node: NodeId) -> bool {
        let Some(group) = self.meta_group() else { return true };
        let (voters, members) = group.members();
        voters.iter().any(|replica| members.get(replica) == Some(&node))
    }

    /// Sends a command to the meta group. If it is refused or its outcome is open, a later round tries again.
    pub(super) async fn submit_to_meta(&self, command: MetaCommand) -> MetaReply {
        let reply = self.meta_propose(command.clone(), META_COMMAND_TIMEOUT).await;
        let command = format!("{command:?}");
        // Certificates are lists of numbers: long, and of no use in a log file.
        let command: String = command.chars().take_while(|c| *c != '[').take(COMMAND_CHARS_MAX).collect();
        tracing::info!(command, ?reply, "proposed a cluster change to the meta group");
        reply
    }

    /// Whether a node was removed but is still linked. It must learn of its removal before its link is cut.
    pub(super) fn is_awaiting_removal_notice(&self, state: &MetaState, node: NodeId) -> bool {
        let removed = state.nodes.get(&node).is_some_and(|row| row.state == NodeState::Removed);
        let since = || *self.removals.lock().entry(node).or_insert_with(Instant::now);
        removed
            && since().elapsed() < REMOVAL_NOTICE_TIMEOUT
            && self.transport.peer(node).is_some_and(|peer| peer.is_up())
    }
}
