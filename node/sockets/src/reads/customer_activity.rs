//! Finds out whether a customer is active in another of their sessions, before retention erases their details.
//! Invariant: a customer is idle only if all their sessions and email threads were read.

use crate::calls::ask::ask_leader;
use crate::calls::shards::{local_shard, read_as_leader};
use chat::limits::DIRECTORY_PAGE_MAX;
use cluster::node::ClusterNode;
use cluster::shard::now_ms;
use node_base::http::problem::Problem;
use node_base::peer_request::PeerRequest;
use proto::ids::{SessionId, SiteId};
use proto::log::command::Target;
use proto::model::directory::{DirectoryAnswer, DirectoryQuery};
use proto::peer::{ShardCall, ShardReply};
use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// Requests the time of a session's last activity from the leader of its shard.
#[derive(Debug, Serialize, Deserialize)]
pub struct LastActivityRequest {
    pub session: SessionId,
}

impl PeerRequest for LastActivityRequest {
    const NAME: &str = "last_activity";
    type Response = u64;
}

/// # Errors
/// This node does not lead the session's shard.
pub async fn inspect(node: &ClusterNode, session: SessionId) -> Result<u64, Problem> {
    let shard = local_shard(node, Target::Session(session), "session")?;
    read_as_leader(&shard, "session", |state, rows| state.last_activity_ms(rows, session, now_ms())).await
}

/// A time from `since_ms` on at which the session's customer was active elsewhere, or 0 if there is none. An email
/// thread expires by itself, so it always gets 0. `None`: a shard has no leader, or its leader is of an older release.
pub async fn find(node: Arc<ClusterNode>, site: SiteId, session: SessionId, since_ms: u64) -> Option<u64> {
    let DirectoryAnswer::Trees(mut trees) = query(&node, site, DirectoryQuery::Trees(vec![session])).await? else {
        return None;
    };
    let tree = trees.pop()?;
    if tree.thread_of.is_some() {
        return Some(0);
    }
    let latest = tree.members.iter().flat_map(|member| member.last_thread.into_iter().chain([member.session]));
    let latest = latest.filter(|other| *other != session).collect();
    let mut found_ms = first_active(&node, latest, since_ms).await?;
    for member in &tree.members {
        let mut after = None;
        while found_ms == 0 {
            let page = DirectoryQuery::Threads { parent: member.session, after };
            let DirectoryAnswer::Sessions(threads) = query(&node, site, page).await? else { return None };
            after = threads.get(DIRECTORY_PAGE_MAX - 1).copied();
            found_ms = first_active(&node, threads, since_ms).await?;
            if after.is_none() {
                break;
            }
        }
    }
    Some(found_ms)
}

async fn first_active(node: &ClusterNode, sessions: Vec<SessionId>, since_ms: u64) -> Option<u64> {
    for session in sessions {
        let shard = node.router.shard_of(Target::Session(session));
        let active_ms = ask_leader(node, shard, &LastActivityRequest { session }).await?;
        if active_ms >= since_ms {
            return Some(active_ms);
        }
    }
    Some(0)
}

async fn query(node: &ClusterNode, site: SiteId, query: DirectoryQuery) -> Option<DirectoryAnswer> {
    match node.router.call(node.router.shard_of(Target::Desk(site)), ShardCall::Directory { site, query }).await {
        ShardReply::Directory(answer) => Some(answer),
        _ => None,
    }
}
