//! Finds out whether a customer is active in another of their sessions, before retention erases their details.

use crate::calls::ask::ask_leader;
use crate::calls::shards::{local_shard, read_as_leader};
use chat::retention::{self, ActivitySource, Candidate, Keeper};
use cluster::node::ClusterNode;
use cluster::shard::now_ms;
use node_base::http::problem::Problem;
use node_base::peer_request::PeerRequest;
use proto::ids::{SessionId, SiteId};
use proto::log::command::{Command, Target};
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

/// Requests a session's [`Keeper`] from the leader of its shard.
#[derive(Debug, Serialize, Deserialize)]
pub struct KeeperRequest {
    pub session: SessionId,
}

#[derive(Debug, Serialize, Deserialize)]
pub struct KeeperResponse {
    is_open: bool,
    kept_with: Option<SessionId>,
}

impl PeerRequest for KeeperRequest {
    const NAME: &str = "keeper";
    type Response = KeeperResponse;
}

/// # Errors
/// This node does not lead the session's shard.
pub async fn keeper(node: &ClusterNode, session: SessionId) -> Result<KeeperResponse, Problem> {
    let shard = local_shard(node, Target::Session(session), "session")?;
    let keeper = read_as_leader(&shard, "session", |state, rows| state.keeper(rows, session)).await?;
    Ok(KeeperResponse { is_open: keeper.is_open, kept_with: keeper.kept_with })
}

/// See [`retention::confirm`].
pub async fn confirm(node: Arc<ClusterNode>, site: SiteId, candidate: Candidate) -> Option<Command> {
    retention::confirm(&Leaders { node, site }, candidate).await
}

/// The leaders of a site's shards.
struct Leaders {
    node: Arc<ClusterNode>,
    site: SiteId,
}

impl ActivitySource for Leaders {
    async fn query(&self, query: DirectoryQuery) -> Option<DirectoryAnswer> {
        let shard = self.node.router.shard_of(Target::Desk(self.site));
        match self.node.router.call(shard, ShardCall::Directory { site: self.site, query }).await {
            ShardReply::Directory(answer) => Some(answer),
            _ => None,
        }
    }

    async fn last_activity_ms(&self, session: SessionId) -> Option<u64> {
        let shard = self.node.router.shard_of(Target::Session(session));
        ask_leader(&self.node, shard, &LastActivityRequest { session }).await
    }

    async fn keeper(&self, session: SessionId) -> Option<Keeper> {
        let shard = self.node.router.shard_of(Target::Session(session));
        let KeeperResponse { is_open, kept_with } = ask_leader(&self.node, shard, &KeeperRequest { session }).await?;
        Some(Keeper { is_open, kept_with })
    }
}
