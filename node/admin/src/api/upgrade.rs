//! The routes for upgrades and certificates.
//! Invariant: a version is activated only when every node supports it.

use actix_web::HttpResponse;
use actix_web::web::{Data, Json};
use cluster::meta::MetaState;
use node_base::http::problem::Problem;
use node_base::util::time::format_time;
use node_services::app::App;
use node_services::http::extractors::Answer;
use node_services::http::route::Route;
use node_sockets::calls::meta::META_TIMEOUT;
use node_sockets::calls::quorum::listed;
use proto::ids::{NodeId, ShardId};
use proto::log::command::Role;
use proto::peer::MetaReply;
use proto::version::VERSION_MAX;
use serde::Serialize;
use utoipa::ToSchema;

pub(crate) fn routes() -> Vec<Route> {
    vec![
        Route::get(
            "/admin/v1/upgrade",
            Role::Monitor,
            "upgrade status",
            "Get the active format version and the versions that each node supports",
            show,
        ),
        Route::post(
            "/admin/v1/upgrade/finalize",
            Role::Admin,
            "upgrade finalize",
            "Activate the next format version. This cannot be undone",
            finalize,
        )
        .audited(),
        Route::get(
            "/admin/v1/certificates",
            Role::Monitor,
            "certificates status",
            "List the certificate authorities and the issuer of each node's certificate",
            certificates,
        ),
        Route::post(
            "/admin/v1/certificates/renew",
            Role::Admin,
            "certificates renew",
            "Create a new certificate authority and reissue all node certificates",
            renew_certificates,
        )
        .audited()
        .answers::<Authorities>(202),
    ]
}

/// The format versions that a node supports. Null if the node has not reported them yet.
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
    /// The active format version.
    pub version: Option<u16>,
    /// The version that can be activated now, if any.
    pub next: Option<u16>,
    /// When `next` is activated automatically, in milliseconds since 1970. That ends the option to roll back. Null without `next`, or if the setting `finalize_after_s` is 0.
    pub finalize_at_ms: Option<u64>,
    pub nodes: Vec<NodeVersions>,
    pub shards: Vec<ShardVersion>,
}

/// Returns the active version, the versions that each node supports, and the version that can be activated.
async fn show(app: Data<App>) -> Answer<UpgradeView> {
    let node = app.cluster.clone();
    let status = app.on_cluster_runtime(async move { node.upgrade_status() }).await;
    let status = status.ok_or_else(|| Problem::unavailable("this node is shutting down: use another node"))?;
    let nodes = status.nodes.into_iter().map(|(node, versions)| NodeVersions {
        node,
        min: versions.map(|range| range.min),
        max: versions.map(|range| range.max),
    });
    let nodes = nodes.collect();
    let shards = status.shards.into_iter().map(|(shard, version)| ShardVersion { shard, version: version.into() });
    Ok(Json(UpgradeView {
        version: status.version.into(),
        next: status.next,
        finalize_at_ms: status.finalize_at_ms,
        nodes,
        shards: shards.collect(),
    }))
}

/// Returns the remaining steps of an unfinished upgrade. It is no warning, because a rolling upgrade waits for a
/// healthy cluster after each node.
pub(super) fn advice(app: &App) -> Option<String> {
    let read = |state: &MetaState| remaining_steps(state.version(), &state.behind(), state.finalize_at_ms());
    app.cluster.with_meta(|state| state.cluster.as_ref().and_then(|_| read(state))).flatten()
}

/// `behind` has the nodes that do not support the version after the active `version`.
fn remaining_steps(version: u16, behind: &[NodeId], finalize_at_ms: Option<u64>) -> Option<String> {
    if version >= VERSION_MAX {
        return None;
    }
    let steps = match finalize_at_ms {
        _ if !behind.is_empty() => format!("Upgrade or remove {}.", listed(behind)),
        Some(at_ms) => format!(
            "It is finalized automatically on {}, which ends the option to roll back. To finalize it now, run \
             `everdesk admin upgrade finalize`. To hold it, set `finalize_after_s` to 0.",
            format_time(at_ms)
        ),
        None => "Run `everdesk admin upgrade finalize`, which ends the option to roll back.".to_owned(),
    };
    Some(format!(
        "The upgrade is unfinished: the fixes and features of format version {} are off. {steps}",
        version + 1
    ))
}

#[derive(Debug, Serialize, ToSchema)]
#[schema(as = Finalized)]
pub struct FinalizedUpgrade {
    /// The version that is now active.
    pub version: Option<u16>,
}

/// Activates the next version.
async fn finalize(app: Data<App>) -> Answer<FinalizedUpgrade> {
    let node = app.cluster.clone();
    check_reply(app.on_cluster_runtime(async move { node.finalize(META_TIMEOUT).await }).await)?;
    Ok(Json(FinalizedUpgrade { version: app.cluster.version().into() }))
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

/// Creates a new certificate authority. Every node then gets a new certificate automatically.
async fn renew_certificates(app: Data<App>) -> Result<HttpResponse, Problem> {
    let node = app.cluster.clone();
    check_reply(app.on_cluster_runtime(async move { node.renew_certificates(META_TIMEOUT).await }).await)?;
    Ok(HttpResponse::Accepted().json(Authorities { authorities: authorities(&app) }))
}

/// Which authority signed a node's certificate.
#[derive(Debug, Serialize, ToSchema)]
#[schema(as = Certified)]
pub struct NodeCertificate {
    #[schema(value_type = String, example = "n1")]
    pub node: NodeId,
    /// The authority's number. Null if it is not known yet.
    pub authority: Option<u32>,
}

#[derive(Debug, Serialize, ToSchema)]
pub struct Certificates {
    pub authorities: Vec<AuthorityView>,
    pub nodes: Vec<NodeCertificate>,
}

/// Lists the authorities, and the one that signed each node's certificate.
async fn certificates(app: Data<App>) -> Answer<Certificates> {
    let nodes = app.cluster.certificates().into_iter();
    let nodes = nodes.map(|(node, certified)| NodeCertificate { node, authority: certified }).collect();
    Ok(Json(Certificates { authorities: authorities(&app), nodes }))
}

fn authorities(app: &App) -> Vec<AuthorityView> {
    let known = app.cluster.authorities().into_iter();
    known.map(|(authority, pin)| AuthorityView { authority, pin: pin.to_string() }).collect()
}

fn check_reply(reply: Option<MetaReply>) -> Result<(), Problem> {
    match reply {
        Some(MetaReply::Done) => Ok(()),
        Some(MetaReply::Refused { reason }) => Err(Problem::refused(reason)),
        _ => Err(Problem::unavailable("the meta group has no leader right now: try again in a moment")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn upgrade_is_unfinished_until_the_newest_version_is_active() {
        assert_eq!(remaining_steps(VERSION_MAX, &[NodeId(1)], None), None);
        let pending = remaining_steps(VERSION_MAX - 1, &[], None).unwrap();
        assert!(pending.contains(&format!("version {VERSION_MAX} are off. Run `everdesk admin upgrade")), "{pending}");
        let rolling = remaining_steps(VERSION_MAX - 1, &[NodeId(2), NodeId(3)], None).unwrap();
        assert!(rolling.contains("Upgrade or remove n2 and n3."), "{rolling}");
        let due = remaining_steps(VERSION_MAX - 1, &[], Some(86_400_000)).unwrap();
        assert!(due.contains("automatically on 1970-01-02") && due.contains("ends the option to roll back"), "{due}");
    }
}
