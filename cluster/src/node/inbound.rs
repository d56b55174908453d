//! Passes received messages to the replica, call or subscriber they are for.
//! Invariant: messages of one group and kind are passed on in the order in which they arrived.

use super::ClusterNode;
use super::identity::REMOVED_TEXT;
use crate::raft::Group;
use crate::raft::inbound::{AppendQueue, election, refuse, take_replica, wait_link_down};
use crate::raft::snapshot_receiver::SnapshotQueue;
use crate::transport::{Caller, Inbound, Incarnation, Lane, Message, MessageKind, NOT_MEMBER_TEXT, Peer};
use futures_util::future::BoxFuture;
use proto::codec;
use proto::ids::{Epoch, META_SHARD, NodeId, ReplicaId, ShardId};
use proto::log::command::NodeState;
use proto::peer::backup::{BackupCall, BackupReply};
use proto::peer::{Hello, HelloReply, MetaCall, MetaReply, Pushes};
use proto::version::{SERVED_MIN, version_text};
use std::sync::atomic::Ordering;
use std::sync::{Arc, Weak};

/// Implements the functions that the transport calls in this node.
pub struct NodeInbound {
    node: Weak<ClusterNode>,
}

/// The queues from one link to one replica.
pub(super) struct InboundQueues {
    appends: AppendQueue,
    snapshots: SnapshotQueue,
}

impl NodeInbound {
    pub fn new(node: Weak<ClusterNode>) -> Self {
        NodeInbound { node }
    }

    fn raft_message(node: &Arc<ClusterNode>, caller: &Caller, mut message: Message) {
        let Some(replica) = take_replica(&mut message).map(ReplicaId) else { return };
        let Some(group) = node.group_of(replica) else {
            refuse(caller, &message);
            if message.group == META_SHARD.0 && message.kind == MessageKind::Append {
                node.clone().adopt_meta_replica(replica);
            }
            return;
        };
        match message.kind {
            MessageKind::Append | MessageKind::Snapshot => {
                let mut feeds = node.feeds.lock();
                let feed = feeds.entry((caller.link(), replica)).or_insert_with(|| InboundQueues {
                    appends: AppendQueue::start(group.clone(), &node.tasks),
                    snapshots: SnapshotQueue::start(group.clone(), node.hooks.clone(), &node.tasks),
                });
                if message.kind == MessageKind::Append {
                    feed.appends.push(caller, message);
                } else {
                    feed.snapshots.push(caller, message);
                }
            }
            _ => {
                let (node, caller) = (node.clone(), caller.clone());
                node.clone().tasks.spawn(async move {
                    let lost = message.kind == MessageKind::Lost && node.leader_link_down(&group).await;
                    election(group, caller, message, lost).await;
                });
            }
        }
    }

    fn meta_call(node: &Arc<ClusterNode>, caller: &Caller, message: Message) {
        let (me, body) = (node.clone(), message.body.clone());
        answer(node, caller, &message, Lane::App, async move {
            let reply = match codec::decode::<MetaCall>(&body) {
                Ok(call) => me.serve_meta(call).await,
                Err(error) => MetaReply::Refused { reason: error.to_string() },
            };
            codec::encode(&reply)
        });
    }

    fn backup_call(node: &Arc<ClusterNode>, caller: &Caller, message: Message) {
        let (me, body) = (node.clone(), message.body.clone());
        answer(node, caller, &message, Lane::Snapshot, async move {
            let reply = match codec::decode::<BackupCall>(&body) {
                Ok(call) => me.serve_backup_call(call).await,
                Err(error) => BackupReply::Failed { reason: error.to_string() },
            };
            codec::encode(&reply)
        });
    }

    fn node_call(node: &Arc<ClusterNode>, caller: &Caller, message: Message) {
        answer(node, caller, &message, Lane::App, node.hooks.handle_node_call(message.body.clone()));
    }
}

/// Sends an answer once its bytes are ready.
fn answer(
    node: &ClusterNode,
    caller: &Caller,
    message: &Message,
    lane: Lane,
    bytes: impl Future<Output = Vec<u8>> + Send + 'static,
) {
    let (caller, group, call) = (caller.clone(), message.group, message.call);
    node.tasks.spawn(async move {
        let bytes = bytes.await;
        // If the link has broken, the caller retries or reports that this node is not responding.
        caller.answer(lane, MessageKind::Answer, group, call, |out| out.extend_from_slice(&bytes));
    });
}

impl Inbound for NodeInbound {
    fn messages(&self, caller: &Caller, messages: Vec<Message>) {
        let Some(node) = self.node.upgrade() else { return };
        let peer = &caller.peer;
        for message in messages {
            match message.kind {
                MessageKind::Append
                | MessageKind::Snapshot
                | MessageKind::Vote
                | MessageKind::PreVote
                | MessageKind::Transfer
                | MessageKind::Lost => Self::raft_message(&node, caller, message),
                MessageKind::ShardCall => node.router.handle_call(caller, message),
                MessageKind::ShardReply => node.router.handle_reply(peer.node, &message),
                MessageKind::MetaCall => Self::meta_call(&node, caller, message),
                MessageKind::Pushes => match codec::decode::<Pushes>(&message.body) {
                    Ok(pushes) => node.hooks.pushes(peer.node, pushes),
                    Err(error) => tracing::error!(peer = %peer.node, %error, "failed to decode pushes"),
                },
                MessageKind::LeaderAnnouncement => {
                    node.announcement_links.lock().insert((ShardId(message.group), peer.node), caller.link());
                    node.router.leader_announced(ShardId(message.group), peer.node, Epoch(message.call));
                }
                MessageKind::BackupCall => Self::backup_call(&node, caller, message),
                MessageKind::NodeCall => Self::node_call(&node, caller, message),
                MessageKind::Incarnation => node.record_incarnation(peer.node, Incarnation(message.call)),
                MessageKind::Answer => {}
                #[cfg(feature = "next")]
                MessageKind::Tallied => metrics::counter!("chat_next_tallied_total").increment(message.call),
            }
        }
    }

    fn link(&self, peer: &Arc<Peer>, link: u64, up: bool) {
        let Some(node) = self.node.upgrade() else { return };
        if !up {
            node.feeds.lock().retain(|(feed_link, _), _| *feed_link != link);
            node.announcement_links.lock().retain(|(_, leader), known| (*leader, *known) != (peer.node, link));
            node.on_leader_links_down(peer.node);
        }
        node.router.peer_changed(peer.node, up);
        if up {
            node.record_incarnation(peer.node, Incarnation(peer.incarnation.load(Ordering::SeqCst)));
            node.link_opened.notify_one();
            for local in node.router.locals() {
                // Send the announcement that the other peers already got, even if the shard is not ready for calls yet.
                let now = local.group.leadership();
                if now.serving {
                    announce(peer, local.id, now.epoch);
                }
            }
        }
    }

    fn join(&self, hello: Hello) -> BoxFuture<'static, HelloReply> {
        let node = self.node.upgrade();
        Box::pin(async move {
            match node {
                Some(node) => node.handle_join(hello).await,
                None => HelloReply::Refused { reason: "this node is stopping".into() },
            }
        })
    }

    fn is_older_copy(&self, peer: NodeId, incarnation: u64) -> bool {
        self.node.upgrade().is_some_and(|node| node.is_older_copy(peer, Incarnation(incarnation)))
    }

    fn version(&self) -> u16 {
        self.node.upgrade().map_or(SERVED_MIN, |node| node.version())
    }

    fn outdated(&self, version: u16) {
        if let Some(node) = self.node.upgrade() {
            node.request_shutdown(&version_text(version));
        }
    }

    fn refused(&self, reason: &str) {
        if let Some(node) = self.node.upgrade() {
            node.on_refusal(reason);
        }
    }

    fn refusal(&self, id: NodeId) -> Option<&'static str> {
        let Some(node) = self.node.upgrade() else { return Some("this node is stopping") };
        match node.desired_state_of(id) {
            Some(NodeState::Removed) => Some(REMOVED_TEXT),
            Some(_) => None,
            None if node.identity.lock().peers.iter().any(|(peer, _)| *peer == id) => None,
            None => Some(NOT_MEMBER_TEXT),
        }
    }
}

/// Announces to a peer that this node leads a shard. Peers without a replica of the shard have no other way to find
/// out.
fn announce(peer: &Peer, shard: ShardId, epoch: Epoch) {
    // If the link is down, the announcement is repeated when it comes back up.
    let _ = peer.send(Lane::Control, MessageKind::LeaderAnnouncement, shard.0, epoch.0, |_| {});
}

impl ClusterNode {
    /// Announces to every peer that this node leads a shard.
    pub(super) fn announce_to_all(&self, shard: ShardId, epoch: Epoch) {
        for peer in self.transport.peers() {
            announce(&peer, shard, epoch);
        }
    }

    pub(crate) fn group_of(&self, replica: ReplicaId) -> Option<Arc<Group>> {
        self.running.read().get(&replica).map(|running| running.group.clone())
    }

    /// Whether this node's own link to the group's leader is down or silent, or goes down within a short wait.
    async fn leader_link_down(&self, group: &Group) -> bool {
        match group.leadership().leader {
            Some((_, node)) if node != self.me => {
                let peer = self.transport.peer(node);
                // The caller noticed the silence first, and this node would notice it very soon.
                let silent = self.timings.election_max.saturating_sub(self.timings.heartbeat * 2);
                peer.as_ref().is_some_and(|peer| peer.silent_for() >= silent) || wait_link_down(peer).await
            }
            _ => false,
        }
    }

    /// Treats a peer that was silent for an election timeout as if its links had broken: a suspended process keeps them
    /// open. The link stays, in case the process resumes.
    pub(crate) fn suspect_silent_peers(self: &Arc<Self>) {
        for peer in self.transport.peers() {
            let silent = peer.is_up() && peer.silent_for() >= self.timings.election_max;
            let is_new = {
                let mut suspects = self.suspects.lock();
                if !silent {
                    suspects.remove(&peer.node);
                }
                silent && suspects.insert(peer.node)
            };
            if is_new {
                tracing::warn!(peer = %peer.node, "peer is not responding");
                self.on_leader_links_down(peer.node);
            }
        }
    }

    /// The link to `dead` broke. Every group here that it led may need a new leader.
    fn on_leader_links_down(self: &Arc<Self>, dead: NodeId) {
        for running in self.running() {
            if running.group.leadership().leader.is_some_and(|(_, node)| node == dead) {
                let transport = self.transport.clone();
                self.tasks.spawn(crate::shard::fast_election(running.group, transport, self.me, dead));
            }
        }
    }

    /// Starts a replica of the meta group that was assigned after this node joined. The meta leader already replicates
    /// to it.
    fn adopt_meta_replica(self: Arc<Self>, replica: ReplicaId) {
        if self.meta.read().is_some() {
            return;
        }
        let lost = self.replicas_with_lost_log.lock().iter().any(|(lost, _, _)| *lost == replica);
        if lost {
            return;
        }
        let node = self.clone();
        self.tasks.spawn(async move {
            if let Err(error) = node.start_meta_replica(replica, false).await {
                node.fail_replica_start(replica, META_SHARD, &error);
            }
        });
    }
}
