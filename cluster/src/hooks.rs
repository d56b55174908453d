//! What the cluster calls in the `node` crate.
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
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ReplicaReport {
    /// The index after which some member still needs the log; `None` unless the replica leads.
    pub log_needed_after: Option<u64>,
    /// The approximate size of the rows on the disk.
    pub state_bytes: u64,
    /// See [`Hooks::is_index_rebuilding`].
    pub is_index_rebuilding: bool,
}

/// Implemented by `node`.
pub trait Hooks: Send + Sync + 'static {
    /// A call for a shard that this node leads.
    fn call(&self, shard: &Arc<Shard>, caller: NodeId, call: Arc<ShardCall>, reply: ReplyTo);
    /// Effects of applied commands on the serving leader, in order. Each comes with the node whose call caused it, if there is one: that node learns of the
    /// effect from its answer and needs no push.
    /// `index`: the log entry, when it was proposed here.
    fn effects(&self, shard: &Arc<Shard>, epoch: Epoch, index: Option<u64>, effects: Vec<(Option<NodeId>, Effect)>);
    /// This node began to serve the shard as leader (`Some`), or stopped (`None`).
    fn serving(&self, shard: &Arc<Shard>, epoch: Option<Epoch>);
    /// A shard's leader sent pushes to this node's subscribers. Also called for pushes from this node itself.
    fn pushes(&self, from: NodeId, pushes: Pushes);
    /// The shard has a new leader, or the link to it is new: subscribe again.
    fn leader_changed(&self, shard: ShardId, leader: NodeId);
    /// The link to a peer came up or broke. When it breaks, the peer's subscriptions are dropped.
    fn peer_changed(&self, peer: NodeId, up: bool);
    /// Answers an administrator's question that another node forwarded. The future runs on a task of its own.
    fn asked(&self, question: Bytes) -> BoxFuture<'static, Vec<u8>>;
    /// Asks a node, possibly this one, about its replica. `None`: it has none, runs an older build, or did not answer within half a second.
    fn replica_report(&self, node: NodeId, shard: ShardId) -> BoxFuture<'static, Option<ReplicaReport>>;
    /// Whether searches would miss many messages if this node led the shard.
    fn is_index_rebuilding(&self, shard: &Shard) -> bool;
    /// Fetches an object of the archive. `None`: it is not available now. The future ends in bounded time.
    fn archived(&self, object: ArchivedObject) -> BoxFuture<'static, Option<Archived>>;
    /// The archive does not have this object, although rows of a shard still name it.
    fn lost(&self, object: &str);
}
