//! Calls the leader of a shard, and reads a shard that this node leads.

use crate::app::App;
use crate::http::problem::Problem;
use cluster::node::ClusterNode;
use cluster::shard::Shard;
use proto::ids::ShardId;
use proto::log::command::Target;
use proto::peer::{ShardCall, ShardReply};
use std::sync::Arc;

/// Sends a call to the leader of a shard, wherever that is.
pub async fn call_shard(app: &App, shard: ShardId, call: ShardCall) -> ShardReply {
    let router = app.cluster.router.clone();
    app.on_raft(async move { router.call(shard, call).await }).await.unwrap_or(ShardReply::Unknown)
}

/// The shard of a session, agent or desk, if this node leads it. `kind` names it in the refusal.
/// # Errors
/// This node does not lead it.
pub fn led(node: &ClusterNode, target: Target, kind: &str) -> Result<Arc<Shard>, Problem> {
    let shard = node.router.local(node.router.shard_of(target));
    shard.ok_or_else(|| Problem::unavailable(format!("that node no longer leads the shard of this {kind}: try again")))
}

/// Reads a shard's state with everything that was acknowledged before.
/// # Errors
/// This node no longer leads the shard, or the rows cannot be read.
pub async fn read_as_leader<T>(
    shard: &Shard,
    kind: &str,
    read: impl FnOnce(&mut chat::Shard, &dyn chat::Rows) -> Result<T, chat::ApplyError>,
) -> Result<T, Problem> {
    let read = shard.read(read).await;
    let read = read
        .map_err(|_| Problem::unavailable(format!("that node no longer leads the shard of this {kind}: try again")))?;
    read.map_err(|error| Problem::fault(format!("{}: {error}", shard.id)))
}
