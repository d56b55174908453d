//! Reads a shard's figures for reports at its leader. The caller adds up the figures of several shards.
//! Invariant: an answer has a size limit, comes from a replica that leads, and includes everything acknowledged before.

use cluster::node::ClusterNode;
use cluster::shard::Shard;
use node_base::http::problem::Problem;
use node_base::peer_request::PeerRequest;
use proto::ids::{SessionId, SiteId};
use proto::log::command::Target;
use proto::peer::ShardReply;
use proto::peer::report::{ConversationTimes, ReportRequest};
use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// Roll-ups that one answer reads. This takes a few milliseconds, during which the shard applies nothing.
const ROLLUPS_MAX: usize = 2_000;
/// Periods that one call may ask for.
pub const STRETCHES_MAX: usize = 1_000;

/// `by_quarters`: the call counts time by quarters of an hour, not by hours.
pub async fn report(shard: &Arc<Shard>, ask: &ReportRequest, by_quarters: bool) -> ShardReply {
    if ask.starts.len() > STRETCHES_MAX || !ask.starts.is_sorted() {
        return ShardReply::Unknown;
    }
    let read = |state: &mut chat::Shard, rows: &dyn chat::Rows| match by_quarters {
        true => state.report_by_quarters(rows, ask, ROLLUPS_MAX),
        false => state.report(rows, ask, ROLLUPS_MAX),
    };
    shard.read_or_halt(read, ShardReply::Report).await
}

/// Sessions, and the times of their last conversations if those are known.
pub type SessionTimes = Vec<(SessionId, Option<ConversationTimes>)>;

/// The times of those sessions whose shards this node leads.
/// # Errors
/// Rows cannot be read.
pub fn local_times(node: &ClusterNode, site: SiteId, sessions: &[SessionId]) -> Result<SessionTimes, Problem> {
    let mut found = Vec::new();
    for shard in node.router.led() {
        for session in sessions.iter().filter(|session| node.router.shard_of(Target::Session(**session)) == shard.id) {
            let times = shard.peek(|state, rows| state.conversation_times(rows, site, *session));
            found.push((*session, times.map_err(|error| Problem::fault(format!("{}: {error}", shard.id)))?));
        }
    }
    Ok(found)
}

/// Requests the times of these sessions' last conversations, in the shards that a node leads.
#[derive(Debug, Serialize, Deserialize)]
pub struct ConversationTimesRequest {
    pub site: SiteId,
    pub sessions: Vec<SessionId>,
}

impl PeerRequest for ConversationTimesRequest {
    const NAME: &str = "conversation_times";
    type Response = SessionTimes;
}
