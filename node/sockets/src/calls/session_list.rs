//! Lists sessions across all shards.
//! Invariant: one call reads a limited number of sessions.

use super::client::ClusterClient;
use super::sessions::SessionState;
use crate::calls::ask::ask_all;
use chat::SessionSummary;
use cluster::node::ClusterNode;
use node_base::http::paging::LIMIT_MAX;
use node_base::http::problem::Problem;
use node_base::peer_request::PeerRequest;
use proto::ids::{AgentId, NodeId, SessionId, ShardId, SiteId, VisitorId};
use proto::model::reader::Reader;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use utoipa::ToSchema;

/// The maximum number of sessions that one call reads from a shard.
const SCAN_MAX: usize = 2_000;

/// The number of sessions that are read in one batch. The shard is blocked during each batch.
const SLICE: usize = 100;

/// A search that is sent to each node.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct SessionsRequest {
    /// The reader's site, for nodes of version 6.
    pub site: Option<SiteId>,
    /// `None` only in a request from a node of version 6.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reader: Option<Reader>,
    pub state: Option<SessionState>,
    pub agent: Option<AgentId>,
    pub visitor: Option<VisitorId>,
    pub after: Option<SessionId>,
    pub limit: usize,
}

/// A session in a list.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct SessionLine {
    #[schema(value_type = String)]
    pub session: SessionId,
    #[schema(value_type = String, example = "g1")]
    pub shard: ShardId,
    #[schema(value_type = String, example = "site1")]
    pub site: SiteId,
    #[schema(value_type = String)]
    pub visitor: VisitorId,
    pub state: SessionState,
    /// The current or last assigned agent.
    #[schema(value_type = Option<String>)]
    pub agent: Option<AgentId>,
    /// The sequence number of the latest event.
    pub head: u64,
}

/// One node's results from the shards that it leads.
#[derive(Debug, Serialize, Deserialize)]
pub struct SessionsResponse {
    shards: Vec<ShardId>,
    lines: Vec<SessionLine>,
    /// The lowest id at which the search of a shard stopped.
    next: Option<SessionId>,
}

#[derive(Debug, Serialize, ToSchema)]
pub struct Sessions {
    pub sessions: Vec<SessionLine>,
    /// Pass this as `after` to get the next page. Null on the last page. A short or empty page is not necessarily the
    /// last.
    #[schema(value_type = Option<String>)]
    pub next: Option<SessionId>,
    /// The shards that currently have no leader. Their sessions are missing.
    #[schema(value_type = Vec<String>)]
    pub missing: Vec<ShardId>,
}

/// Searches all nodes that lead a shard.
pub async fn find_sessions(client: &ClusterClient, request: SessionsRequest) -> Sessions {
    let limit = request.limit;
    let found: Vec<(NodeId, SessionsResponse)> = ask_all(client, &request).await;
    let mut missing: BTreeSet<ShardId> = (1..=client.cluster.shards).map(ShardId).collect();
    let (mut sessions, mut next) = (Vec::new(), None::<SessionId>);
    for (_, found) in found {
        for shard in found.shards {
            missing.remove(&shard);
        }
        sessions.extend(found.lines);
        next = [next, found.next].into_iter().flatten().min();
    }
    // A shard whose search stopped may have more sessions with later ids, so all later ids are left for the next page.
    sessions.retain(|line: &SessionLine| next.is_none_or(|next| line.session <= next));
    sessions.sort_by_key(|line| line.session);
    // During a failover, two nodes can respond for one shard.
    sessions.dedup_by_key(|line| line.session);
    if sessions.len() > limit {
        sessions.truncate(limit);
        next = sessions.last().map(|line| line.session);
    }
    Sessions { sessions, next, missing: missing.into_iter().collect() }
}

/// Searches the shards that this node leads.
/// # Errors
/// Rows of a shard cannot be read.
#[expect(clippy::disallowed_methods, reason = "a node of version 6 names only the site")]
pub fn find(node: &ClusterNode, request: &SessionsRequest) -> Result<SessionsResponse, Problem> {
    let mut found = SessionsResponse { shards: Vec::new(), lines: Vec::new(), next: None };
    let reader = request.reader.unwrap_or_else(|| Reader::system(request.site));
    for shard in node.router.led() {
        let wanted = |summary: &SessionSummary| {
            summary.guard.open(&reader).is_some()
                && request.state.is_none_or(|state| SessionState::from(summary.standing) == state)
                && request.agent.is_none_or(|agent| summary.agent == Some(agent))
                && request.visitor.is_none_or(|visitor| summary.visitor == visitor)
        };
        let limit = share_of(request.limit.min(LIMIT_MAX), node.shards);
        let (mut lines, mut next) = (Vec::<SessionLine>::new(), request.after);
        for _ in 0..SCAN_MAX / SLICE {
            let page = shard.peek(|state, rows| state.find_sessions(rows, next, SLICE, wanted));
            let page = page.map_err(|error| Problem::fault(format!("{}: {error}", shard.id)))?;
            lines.extend(page.sessions.iter().map(|summary| line(shard.id, summary)));
            next = page.next;
            if next.is_none() || lines.len() > limit {
                break;
            }
        }
        if lines.len() > limit {
            lines.truncate(limit);
            next = lines.last().map(|line| line.session);
        }
        found.next = [found.next, next].into_iter().flatten().min();
        found.lines.extend(lines);
        found.shards.push(shard.id);
    }
    Ok(found)
}

/// How many of a page's sessions one shard supplies at most. Sessions are spread evenly, so with this margin a shard
/// almost never has more. If it does, the page is shorter.
fn share_of(limit: usize, shards: u32) -> usize {
    limit.min(limit * 5 / 4 / shards.max(1) as usize + SLICE / 2)
}

fn line(shard: ShardId, summary: &SessionSummary) -> SessionLine {
    let SessionSummary { session, site, visitor, head, agent, .. } = *summary;
    SessionLine { session, shard, site, visitor, state: SessionState::from(summary.standing), agent, head }
}

impl PeerRequest for SessionsRequest {
    const NAME: &str = "sessions";
    type Response = SessionsResponse;
}
