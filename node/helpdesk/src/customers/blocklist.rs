//! The routes for the networks and words that a site blocks. Every node enforces them with
//! `node_sockets::site::blocklist`.

use crate::tenant::Tenant;
use actix_web::HttpResponse;
use actix_web::web::{Data, Json, Path};
use node_base::http::problem::Problem;
use node_services::app::App;
use node_services::auth::access::{Access, Scope};
use node_services::http::extractors::Answer;
use node_services::http::route::Route;
use node_services::resources;
use node_sockets::site::blocklist::Blocked;
use proto::log::command::AgentRole;
use proto::model::resources::ItemKind;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

pub fn routes() -> Vec<Route<Access>> {
    vec![
        Route::get(
            "/v1/blocklist",
            Access::new(AgentRole::Supervisor, Scope::ReadDesk),
            "blocklist list",
            "List blocked networks and words",
            list,
        ),
        Route::put(
            "/v1/blocklist/{name}",
            Access::new(AgentRole::Supervisor, Scope::WriteDesk),
            "blocklist set",
            "Add a blocklist entry",
            set,
        )
        .audited(),
        Route::delete(
            "/v1/blocklist/{name}",
            Access::new(AgentRole::Supervisor, Scope::WriteDesk),
            "blocklist remove",
            "Remove a blocklist entry",
            remove,
        )
        .audited(),
    ]
}

#[derive(Debug, Serialize, ToSchema)]
pub struct BlockedView {
    pub name: String,
    /// The blocked network. An entry has either this or `word`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub network: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub word: Option<String>,
}

impl BlockedView {
    fn new(name: String, blocked: Blocked) -> BlockedView {
        match blocked {
            Blocked::Network(network) => BlockedView { name, network: Some(network.to_string()), word: None },
            Blocked::Word(word) => BlockedView { name, network: None, word: Some(word) },
        }
    }
}

#[derive(Debug, Serialize, ToSchema)]
pub struct BlocklistView {
    pub blocked: Vec<BlockedView>,
}

/// The path parameter that identifies an entry.
#[derive(Debug, Deserialize)]
pub struct BlocklistPath {
    name: String,
}

async fn list(app: Data<App>, Tenant(site): Tenant) -> Answer<BlocklistView> {
    let all: Vec<(String, Blocked)> = resources::all(&app, site, ItemKind::Blocked).await?;
    let blocked = all.into_iter().map(|(name, blocked)| BlockedView::new(name, blocked)).collect();
    Ok(Json(BlocklistView { blocked }))
}

async fn set(
    app: Data<App>,
    Tenant(site): Tenant,
    path: Path<BlocklistPath>,
    body: Json<Blocked>,
) -> Answer<BlockedView> {
    let (name, blocked) = (resources::checked_title(&path.name)?.to_owned(), body.into_inner());
    if let Some(fault) = blocked.fault() {
        return Err(Problem::refused(fault));
    }
    let name = resources::put(&app, site, ItemKind::Blocked, name, Some(&blocked)).await?;
    Ok(Json(BlockedView::new(name, blocked)))
}

/// Succeeds even if there is no such entry.
async fn remove(app: Data<App>, Tenant(site): Tenant, path: Path<BlocklistPath>) -> Result<HttpResponse, Problem> {
    let name = resources::checked_title(&path.name)?.to_owned();
    resources::put::<Blocked>(&app, site, ItemKind::Blocked, name, None).await?;
    Ok(HttpResponse::NoContent().finish())
}
