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
use proto::model::reader::Reader;
use proto::model::resources::ItemKind;
use proto::peer::{ConversationRead, Page, Refused, ShardCall, ShardReply};
use proto::version::Feature;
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

/// Sends a read of conversations to the leader of a shard. It is sent at once, so it keeps its order among other calls.
pub fn read_shard(
    node: &ClusterNode,
    shard: ShardId,
    reader: Reader,
    read: ConversationRead,
) -> impl Future<Output = ShardReply> + Send + use<> {
    let has_readers = node.has(Feature::Readers);
    let call = if has_readers { ShardCall::Read(Box::new((reader, read))) } else { read.into_version_6(reader) };
    let pending = node.router.call(shard, call);
    async move {
        // In version 6, these two calls do not carry the reader's site.
        match pending.await {
            ShardReply::Attached(found) if reader.is_foreign_to(found.site) => ShardReply::Refused(Refused::NotYours),
            ShardReply::Attachment(found) if reader.is_foreign_to(found.site) => {
                ShardReply::Refused(Refused::UnknownSession)
            }
            reply => reply,
        }
    }
}

/// Reads up to `limit` events of a session, including those that only agents see. Also returns its last seq.
/// # Errors
/// The reader sees no such session, or its shard has no leader.
pub async fn read_events(
    client: &ClusterClient,
    reader: Reader,
    session: SessionId,
    page: Page,
    limit: u32,
) -> Result<(Vec<Event>, u64), Problem> {
    let shard = client.cluster.router.shard_of(Target::Session(session));
    let read = ConversationRead::History { session, page, limit };
    match done(read_shard(&client.cluster, shard, reader, read).await)? {
        ShardReply::History { events, head } => Ok((events, head)),
        _ => Err(unexpected()),
    }
}

/// Reads the largest page of a session's events, including those that only agents see.
/// # Errors
/// The reader sees no such session, or its shard has no leader.
pub async fn read_history(
    client: &ClusterClient,
    reader: Reader,
    session: SessionId,
    page: Page,
) -> Result<Vec<Event>, Problem> {
    Ok(read_events(client, reader, session, page, HISTORY_LIMIT_MAX as u32).await?.0)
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
