//! Calls the leader of a shard, and reads a shard that this node leads.

use super::client::ClusterClient;
use super::meta::unexpected;
use actix_web::http::StatusCode;
use cluster::node::ClusterNode;
use cluster::shard::Shard;
use node_base::http::problem::Problem;
use proto::client::limits::HISTORY_LIMIT_MAX;
use proto::ids::{AgentId, SessionId, ShardId, SiteId};
use proto::log::command::{Event, Target};
use proto::model::resources::ItemKind;
use proto::peer::{Page, Refused, ShardCall, ShardReply};
use std::sync::Arc;

/// Sends a call to the leader of a shard, wherever that is.
pub async fn call_shard(client: &ClusterClient, shard: ShardId, call: ShardCall) -> ShardReply {
    // The router accepts calls from any thread, so this needs no task on the cluster's runtime.
    client.cluster.router.call(shard, call).await
}

/// The call that reads a site's shared resources of one kind and those of `agent`. The reply can also have other
/// agents' resources.
pub fn resources_call(site: SiteId, kind: ItemKind, agent: Option<AgentId>) -> ShardCall {
    if kind.personal().is_some() {
        ShardCall::ResourcesFor { site, kind, agent }
    } else {
        ShardCall::Resources { site, kind }
    }
}

/// The shard of a session, agent or desk, if this node leads it. `kind` names it in the refusal.
/// # Errors
/// This node does not lead it.
pub fn local_shard(node: &ClusterNode, target: Target, kind: &str) -> Result<Arc<Shard>, Problem> {
    let shard = node.router.local(node.router.shard_of(target));
    shard.ok_or_else(|| Problem::unavailable(format!("that node no longer leads the shard of this {kind}: try again")))
}

/// Reads a shard's state, including every write that was acknowledged before the call.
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
    read.map_err(|error| unreadable(shard, &error))
}

/// The problem for rows of a shard that cannot be read.
pub(crate) fn unreadable(shard: &Shard, error: &chat::ApplyError) -> Problem {
    Problem::fault(format!("{}: {error}", shard.id))
}

/// Sends a call to the leader of a session. A refusal becomes a problem.
pub async fn call_session(client: &ClusterClient, session: SessionId, call: ShardCall) -> Result<ShardReply, Problem> {
    let shard = client.cluster.router.shard_of(Target::Session(session));
    done(call_shard(client, shard, call).await)
}

/// Reads the largest page of a session's events, including those that only agents see.
/// # Errors
/// The site has no such session, or its shard has no leader.
pub async fn read_history(
    client: &ClusterClient,
    site: SiteId,
    session: SessionId,
    page: Page,
) -> Result<Vec<Event>, Problem> {
    let call = ShardCall::History { session, page, limit: HISTORY_LIMIT_MAX as u32, site: Some(site) };
    match call_session(client, session, call).await? {
        ShardReply::History { events, .. } => Ok(events),
        _ => Err(unexpected()),
    }
}

/// Turns a refusal into a problem for HTTP.
/// # Errors
/// The reply is a refusal.
pub fn done(reply: ShardReply) -> Result<ShardReply, Problem> {
    match reply {
        ShardReply::Refused(refused) => Err(refusal(&refused)),
        ShardReply::NotLeader { .. } | ShardReply::Overloaded { .. } | ShardReply::Unknown => {
            Err(Problem::unavailable("the shard with this data has no leader right now: try again in a moment"))
        }
        other => Ok(other),
    }
}

/// Converts a shard's refusal to a problem for an HTTP client.
pub fn refusal(refused: &Refused) -> Problem {
    let (_, status, text) = refused.error_parts();
    Problem::new(StatusCode::from_u16(status).unwrap_or(StatusCode::UNPROCESSABLE_ENTITY), text)
}
