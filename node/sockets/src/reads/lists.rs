//! Answers questions about a site's cached lists at the leader of its desk, without sending the whole list.
//! Invariant: a response reflects every write that was acknowledged before. Without one, callers read the list.

use crate::calls::shards::{local_shard, read_as_leader};
use cluster::node::ClusterNode;
use node_base::http::problem::Problem;
use node_base::peer_request::PeerRequest;
use proto::ids::SiteId;
use proto::log::command::Target;
use proto::model::resources::ItemKind;
use serde::{Deserialize, Serialize};
use std::time::Duration;

/// How long callers wait for a response before they read the list.
pub const RESPONSE_TIMEOUT: Duration = Duration::from_secs(1);

/// A list that every node caches.
#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum ListKind {
    Blocklist,
    Labels,
    /// Only from `Feature::TypingPreview` on.
    Appearance,
}

impl ListKind {
    pub fn item_kind(self) -> ItemKind {
        match self {
            ListKind::Blocklist => ItemKind::Blocked,
            ListKind::Labels => ItemKind::Label,
            ListKind::Appearance => ItemKind::Appearance,
        }
    }
}

/// Requests the [`chat::list_digest`] of a list.
#[derive(Debug, Serialize, Deserialize)]
pub struct ListDigestRequest {
    pub site: SiteId,
    pub list: ListKind,
}

impl PeerRequest for ListDigestRequest {
    const NAME: &str = "list_digest";
    type Response = u64;
}

/// # Errors
/// This node does not lead the shard of the site's desk.
pub async fn digest(node: &ClusterNode, request: ListDigestRequest) -> Result<u64, Problem> {
    let shard = local_shard(node, Target::Desk(request.site), "site")?;
    read_as_leader(&shard, "site", |state, rows| state.list_digest(rows, request.site, request.list.item_kind())).await
}

/// Requests the stored name of a blocklist entry, ignoring case.
#[derive(Debug, Serialize, Deserialize)]
pub struct BlockedNameRequest {
    pub site: SiteId,
    pub name: String,
}

impl PeerRequest for BlockedNameRequest {
    const NAME: &str = "blocked_name";
    type Response = Option<String>;
}

/// # Errors
/// This node does not lead the shard of the site's desk.
pub async fn blocked_name(node: &ClusterNode, request: BlockedNameRequest) -> Result<Option<String>, Problem> {
    let shard = local_shard(node, Target::Desk(request.site), "site")?;
    read_as_leader(&shard, "site", |state, rows| state.blocked_name(rows, request.site, &request.name)).await
}
