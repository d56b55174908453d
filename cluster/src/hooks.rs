//! The callbacks from the cluster into the `node` crate.
//! Invariant: hooks never block and never wait, because they run on the tasks of raft and of the links.

use crate::router::ReplyTo;
use crate::shard::Shard;
use bytes::Bytes;
use chat::{Archived, Effect};
use futures_util::future::BoxFuture;
use proto::ids::{Epoch, NodeId, ShardId};
use proto::model::archive::ArchivedObject;
use proto::peer::{Pushes, ShardCall};
use std::sync::Arc;

/// What a node reports about its replica of a group.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ReplicaReport {
    /// The index after which some member still needs the log; `None` unless the replica leads.
    pub log_needed_after: Option<u64>,
    /// The approximate size of the rows on the disk.
    pub state_bytes: u64,
    /// See [`Hooks::is_index_rebuilding`].
    pub is_index_rebuilding: bool,
    /// See [`storage::StateTable::term_starts`].
    pub term_starts: Vec<(u64, u64)>,
}

/// Implemented by `node`.
pub trait Hooks: Send + Sync + 'static {
    /// A call for a shard that this node leads.
    fn call(&self, shard: &Arc<Shard>, caller: NodeId, call: Arc<ShardCall>, reply: ReplyTo);
    /// Receives the effects of applied commands on the serving leader, in order. Each comes with the node whose call
    /// caused it, if any. That node gets the effect in its reply and needs no push.
    /// `index` is the index of the log entry, if it was proposed on this node.
    fn effects(&self, shard: &Arc<Shard>, epoch: Epoch, index: Option<u64>, effects: Vec<(Option<NodeId>, Effect)>);
    /// This node began to serve the shard as leader (`Some`), or stopped (`None`).
    fn serving(&self, shard: &Arc<Shard>, epoch: Option<Epoch>);
    /// A shard's leader sent pushes to this node's subscribers. Also called for pushes from this node itself.
    fn pushes(&self, from: NodeId, pushes: Pushes);
    /// The shard has a new leader, or the link to it is new: subscribe again.
    fn leader_changed(&self, shard: ShardId, leader: NodeId);
    /// The link to a peer came up or broke. When it breaks, the peer's subscriptions are dropped.
    fn peer_changed(&self, peer: NodeId, up: bool);
    /// Handles an admin request that another node forwarded. The future runs on its own task.
    fn handle_node_call(&self, question: Bytes) -> BoxFuture<'static, Vec<u8>>;
    /// Requests a report about a replica from a node, possibly this one. Returns `None` if the node has no such
    /// replica, runs an older build, or does not respond within half a second.
    fn replica_report(&self, node: NodeId, shard: ShardId) -> BoxFuture<'static, Option<ReplicaReport>>;
    /// Whether searches would miss many messages if this node led the shard.
    fn is_index_rebuilding(&self, shard: &Shard) -> bool;
    /// Fetches an object from the archive. Returns `None` if it is currently unavailable. The future completes in
    /// bounded time.
    fn fetch_archived(&self, object: ArchivedObject) -> BoxFuture<'static, Option<Archived>>;
    /// Reports that an object is missing from the archive although rows of a shard still refer to it.
    fn report_lost_object(&self, object: &str);
}
