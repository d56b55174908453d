//! The routes for upgrades and certificates. Invariant: a version is put in force only when every node speaks it.

use crate::app::App;
use crate::calls::meta::META_WITHIN;
use crate::http::extractors::Answer;
use crate::http::problem::Problem;
use actix_web::HttpResponse;
use actix_web::web::{Data, Json};
use proto::ids::{NodeId, ShardId};
use proto::peer::MetaReply;
use serde::Serialize;
use utoipa::ToSchema;

/// The versions that a node's build speaks; null when the node has not said so yet.
#[derive(Debug, Serialize, ToSchema)]
pub struct NodeVersions {
    #[schema(value_type = String, example = "n1")]
    pub node: NodeId,
    pub min: Option<u16>,
    pub max: Option<u16>,
}

#[derive(Debug, Serialize, ToSchema)]
pub struct ShardVersion {
    #[schema(value_type = String, example = "g1")]
    pub shard: ShardId,
    pub version: Option<u16>,
}

#[derive(Debug, Serialize, ToSchema)]
pub struct UpgradeView {
    /// The version in force.
    pub version: Option<u16>,
    /// The version that can be put in force now, if there is one.
    pub next: Option<u16>,
    pub nodes: Vec<NodeVersions>,
    pub shards: Vec<ShardVersion>,
}

/// Shows the version in force, those that each node speaks, and the one that could be put in force.
pub async fn show(app: Data<App>) -> Answer<UpgradeView> {
    let node = app.cluster.clone();
    let status = app.on_raft(async move { node.upgrade_status() }).await;
    let status = status.ok_or_else(|| Problem::unavailable("this node is stopping: ask another one"))?;
    let nodes = status.nodes.into_iter().map(|(node, versions)| NodeVersions {
        node,
        min: versions.map(|one| one.min),
        max: versions.map(|one| one.max),
    });
    let nodes = nodes.collect();
    let shards = status.shards.into_iter().map(|(shard, version)| ShardVersion { shard, version: version.into() });
    Ok(Json(UpgradeView { version: status.version.into(), next: status.next, nodes, shards: shards.collect() }))
}

#[derive(Debug, Serialize, ToSchema)]
pub struct Finalized {
    /// The version that is now in force.
    pub version: Option<u16>,
}

/// Puts the next version in force.
pub async fn finalize(app: Data<App>) -> Answer<Finalized> {
    let node = app.cluster.clone();
    done(app.on_raft(async move { node.finalize(META_WITHIN).await }).await)?;
    Ok(Json(Finalized { version: app.cluster.version().into() }))
}

/// A certificate authority of the cluster.
#[derive(Debug, Serialize, ToSchema)]
pub struct AuthorityView {
    pub authority: u32,
    /// Hash of its key, as in join tokens.
    pub pin: String,
}

#[derive(Debug, Serialize, ToSchema)]
pub struct Authorities {
    pub authorities: Vec<AuthorityView>,
}

/// Creates a new authority. Every node then gets a new certificate by itself.
pub async fn renew_certificates(app: Data<App>) -> Result<HttpResponse, Problem> {
    let node = app.cluster.clone();
    done(app.on_raft(async move { node.renew_certificates(META_WITHIN).await }).await)?;
    Ok(HttpResponse::Accepted().json(Authorities { authorities: authorities(&app) }))
}

/// Which authority signed a node's certificate.
#[derive(Debug, Serialize, ToSchema)]
pub struct Certified {
    #[schema(value_type = String, example = "n1")]
    pub node: NodeId,
    /// Number of the authority; null when it is not known yet.
    pub authority: Option<u32>,
}

#[derive(Debug, Serialize, ToSchema)]
pub struct Certificates {
    pub authorities: Vec<AuthorityView>,
    pub nodes: Vec<Certified>,
}

/// Lists the authorities, and the one that signed each node's certificate.
pub async fn certificates(app: Data<App>) -> Answer<Certificates> {
    let nodes = app.cluster.certificates().into_iter();
    let nodes = nodes.map(|(node, certified)| Certified { node, authority: certified }).collect();
    Ok(Json(Certificates { authorities: authorities(&app), nodes }))
}

fn authorities(app: &App) -> Vec<AuthorityView> {
    let known = app.cluster.authorities().into_iter();
    known.map(|(authority, pin)| AuthorityView { authority, pin: pin.to_string() }).collect()
}

fn done(reply: Option<MetaReply>) -> Result<(), Problem> {
    match reply {
        Some(MetaReply::Done) => Ok(()),
        Some(MetaReply::Refused { reason }) => Err(Problem::refused(reason)),
        _ => Err(Problem::unavailable("the meta group has no leader just now: try again in a moment")),
    }
}
