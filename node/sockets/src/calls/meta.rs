//! Reads and changes the state of the meta group.

use super::client::ClusterClient;
use crate::calls::quorum::no_majority;
use actix_web::http::StatusCode;
use cluster::meta::MetaState;
use cluster::node::ClusterNode;
use node_base::http::problem::Problem;
use proto::client::{ErrorCode, ErrorInfo};
use proto::ids::{META_SHARD, SiteId};
use proto::log::command::MetaCommand;
use proto::peer::MetaReply;
use std::time::Duration;

/// The timeout for calls to the meta group.
pub const META_TIMEOUT: Duration = Duration::from_secs(10);
/// The timeout for catching up with the meta group when this node does not know a site.
const UNKNOWN_SITE_TIMEOUT: Duration = Duration::from_secs(3);

/// Proposes a command to the meta group.
pub async fn propose(client: &ClusterClient, command: MetaCommand) -> Result<MetaReply, Problem> {
    if let Some(why) = no_majority(&client.cluster, META_SHARD).await {
        return Err(Problem::unavailable(why));
    }
    let node = client.cluster.clone();
    match client.on_cluster_runtime(async move { node.meta_propose(command, META_TIMEOUT).await }).await {
        Some(MetaReply::Refused { reason }) => Err(Problem::refused(reason)),
        Some(MetaReply::Unknown | MetaReply::NotLeader { .. }) | None => {
            Err(Problem::unavailable("the meta group has no leader right now: try again in a moment"))
        }
        Some(reply) => Ok(reply),
    }
}

/// Waits until this node's replica of the meta group has every acknowledged change. Call it before decisions that need
/// current state.
pub async fn catch_up(client: &ClusterClient) {
    let node = client.cluster.clone();
    // If this fails, the meta group has no leader, and the decision will fail, too.
    let _ = client.on_cluster_runtime(async move { node.meta_catch_up(META_TIMEOUT).await }).await;
}

/// Reads this node's replica of the meta group.
pub fn read_meta<T>(client: &ClusterClient, read: impl FnOnce(&cluster::meta::MetaState) -> T) -> Result<T, Problem> {
    client
        .cluster
        .with_meta(read)
        .ok_or_else(|| Problem::unavailable("this node is still joining the cluster: try again in a moment"))
}

pub fn unexpected() -> Problem {
    Problem::new(StatusCode::INTERNAL_SERVER_ERROR, "the meta group returned an unexpected response")
}

/// Like [`find_site`], for callers on the HTTP threads.
pub async fn find_site_by_name(client: &ClusterClient, name: String) -> Result<SiteId, ErrorInfo<'static>> {
    let cluster = client.cluster.clone();
    let found = client.on_cluster_runtime(async move { find_site(&cluster, &name).await }).await;
    found.unwrap_or_else(|| Err(ErrorInfo::new(ErrorCode::Unavailable, "the node is stopping")))
}

/// Finds a site by its name, for visitors.
/// # Errors
/// There is none, or it is closed.
pub async fn find_site(cluster: &ClusterNode, name: &str) -> Result<SiteId, ErrorInfo<'static>> {
    let lookup = |state: &MetaState| state.site_by_name(name).map(|(site, _)| (site, state.is_closed(site)));
    let find = || cluster.with_meta(lookup).flatten();
    let mut found = find();
    if found.is_none() {
        // The site may be newer than this node's replica of the meta group.
        cluster.meta_catch_up(UNKNOWN_SITE_TIMEOUT).await;
        found = find();
    }
    match found {
        Some((site, false)) => Ok(site),
        Some((_, true)) => Err(ErrorInfo::new(ErrorCode::Forbidden, "this site is closed")),
        None => Err(ErrorInfo::new(ErrorCode::NotFound, "no such site")),
    }
}
