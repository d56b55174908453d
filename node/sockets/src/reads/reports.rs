//! Reads a shard's report statistics at its leader. The caller sums the results of several shards.
//! Invariant: a response has a size limit, comes from the leader, and reflects every write that was acknowledged
//! before.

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

/// The maximum number of rollups per response. Reading them takes a few milliseconds.
const ROLLUPS_MAX: usize = 2_000;
/// The maximum number of periods that one call may request.
pub const TIME_RANGES_MAX: usize = 1_000;

/// With `by_quarters`, the request counts time in quarter hours instead of hours.
pub async fn report(shard: &Arc<Shard>, request: &ReportRequest, by_quarters: bool) -> ShardReply {
    if request.starts.len() > TIME_RANGES_MAX || !request.starts.is_sorted() {
        return ShardReply::Unknown;
    }
    let read = shard.read_detached(
        |state| state.report_reader(request),
        |reader, rows| match by_quarters {
            true => reader.by_quarter_hour(rows, ROLLUPS_MAX),
            false => reader.by_hour(rows, ROLLUPS_MAX),
        },
    );
    match read.await {
        Ok(Ok(page)) => ShardReply::Report(page),
        Ok(Err(error)) => shard.halt(&error.to_string()),
        Err(not_leader) => not_leader,
    }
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
