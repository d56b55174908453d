//! Serves agents' pictures and sites' logos without authentication.
//! Invariant: a URL always returns the same picture, so browsers can cache it.

use crate::{LOGO_OWNER, picture_number};
use actix_web::HttpResponse;
use actix_web::http::header;
use actix_web::web::{Bytes, Data, Path};
use base64ct::{Base64, Encoding};
use cluster::node::ClusterNode;
use node_base::http::problem::Problem;
use node_base::peer_request::PeerRequest;
use node_services::app::App;
use node_sockets::calls::ask::{ask, leader_of};
use node_sockets::calls::meta::read_meta;
use node_sockets::calls::shards::{local_shard, read_as_leader};
use proto::ids::{AgentId, SiteId};
use proto::log::command::Target;
use proto::model::resources::ItemKind;
use serde::{Deserialize, Serialize};

fn unknown() -> Problem {
    Problem::not_found("no such picture")
}

/// `GET /v1/pictures/{agent}/{picture}`
pub async fn picture(app: Data<App>, path: Path<(String, String)>) -> Result<HttpResponse, Problem> {
    let (agent, number) = path.into_inner();
    let agent: AgentId = agent.parse().map_err(|_| unknown())?;
    let number = parse_number(&number)?;
    let (site, is_current) = read_meta(&app, |state| {
        let site = state.agents.get(&agent).filter(|_| !state.is_removed(agent)).map(|row| row.site);
        (site, state.profile(agent).and_then(|row| row.picture) == Some(number))
    })?;
    serve(&app, site.ok_or_else(unknown)?, (agent, number), is_current).await
}

/// `GET /v1/sites/{site}/logo/{picture}`
pub async fn logo(app: Data<App>, path: Path<(String, String)>) -> Result<HttpResponse, Problem> {
    let (name, id) = path.into_inner();
    let site = read_meta(&app, |state| state.site_by_name(&name).map(|(site, _)| site))?.ok_or_else(unknown)?;
    let number = parse_number(&id)?;
    let appearance = app.public_sites.appearance(&app, site).await?;
    let is_current = appearance.logo.as_ref().is_some_and(|url| url.ends_with(&id));
    serve(&app, site, (LOGO_OWNER, number), is_current).await
}

fn parse_number(text: &str) -> Result<u64, Problem> {
    u64::from_str_radix(text, 16).ok().filter(|_| text.len() == 16).ok_or_else(unknown)
}

async fn serve(app: &App, site: SiteId, key: (AgentId, u64), is_current: bool) -> Result<HttpResponse, Problem> {
    // The cache can hold a picture that was deleted or replaced since.
    let bytes = match app.public_sites.picture(key).filter(|_| is_current) {
        Some(bytes) => bytes,
        None => read(app, site, key).await?,
    };
    Ok(HttpResponse::Ok()
        .content_type(if infer::image::is_png(&bytes) { "image/png" } else { "image/jpeg" })
        .insert_header((header::CACHE_CONTROL, "public, max-age=31536000, immutable"))
        .insert_header((header::X_CONTENT_TYPE_OPTIONS, "nosniff"))
        .insert_header((header::CONTENT_SECURITY_POLICY, "sandbox; default-src 'none'"))
        .insert_header(("cross-origin-resource-policy", "cross-origin"))
        .body(bytes))
}

async fn read(app: &App, site: SiteId, (agent, number): (AgentId, u64)) -> Result<Bytes, Problem> {
    let leader = leader_of(app, app.cluster.router.shard_of(Target::Desk(site)))?;
    let text: Option<String> = ask(app, leader, &PictureRequest { site, agent }).await?;
    let bytes = text.and_then(|text| Base64::decode_vec(&text).ok()).ok_or_else(unknown)?;
    // The number differs if a newer picture has replaced the requested one.
    if picture_number(&bytes) != number {
        return Err(unknown());
    }
    let bytes = Bytes::from(bytes);
    app.public_sites.cache_picture((agent, number), bytes.clone());
    Ok(bytes)
}

/// An agent's picture as Base64 text, read at the leader of the site's desk.
/// # Errors
/// This node does not lead the shard of the desk.
pub async fn stored_picture(node: &ClusterNode, site: SiteId, agent: AgentId) -> Result<Option<String>, Problem> {
    let shard = local_shard(node, Target::Desk(site), "site")?;
    let name = agent.to_string();
    let item =
        read_as_leader(&shard, "site", |state, rows| state.item_of(rows, site, ItemKind::Picture, &name)).await?;
    Ok(item.map(|item| item.text))
}

/// Requests an agent's picture, in Base64.
#[derive(Debug, Serialize, Deserialize)]
pub struct PictureRequest {
    pub site: SiteId,
    pub agent: AgentId,
}

impl PeerRequest for PictureRequest {
    const NAME: &str = "picture";
    type Response = Option<String>;
}
