//! The route that lists the pages that embed a site's widget.

use actix_web::web::{Data, Json};
use node_base::peer_request::PeerRequest;
use node_helpdesk::tenant::Tenant;
use node_services::activity::embedding_pages::{EmbeddingPage, newest};
use node_services::app::App;
use node_services::auth::access::{Access, Scope};
use node_services::http::extractors::Answer;
use node_services::http::route::Route;
use node_sockets::calls::ask::ask_all;
use proto::ids::SiteId;
use proto::log::command::AgentRole;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

pub(crate) fn routes() -> Vec<Route<Access>> {
    vec![Route::get(
        "/v1/appearance/pages",
        Access::new(AgentRole::Admin, Scope::ReadDesk),
        "appearance pages",
        "List the pages that recently loaded the widget",
        list,
    )]
}

#[derive(Debug, Serialize, ToSchema)]
pub struct EmbeddingPagesView {
    /// Up to 20 pages, newest first. Each node's list is cleared when it restarts.
    pub pages: Vec<EmbeddingPage>,
}

/// The pages that loaded the site's widget, from any node.
/// # Errors
/// Never fails. Nodes that do not respond are skipped.
async fn list(app: Data<App>, Tenant(site): Tenant) -> Answer<EmbeddingPagesView> {
    let found: Vec<(_, Vec<EmbeddingPage>)> = ask_all(&app, &EmbeddingPagesRequest { site }).await;
    Ok(Json(EmbeddingPagesView { pages: newest(found.into_iter().flat_map(|(_, pages)| pages).collect()) }))
}

/// Requests the pages that loaded a site's widget from a node.
#[derive(Debug, Serialize, Deserialize)]
pub struct EmbeddingPagesRequest {
    pub site: SiteId,
}

impl PeerRequest for EmbeddingPagesRequest {
    const NAME: &str = "embedding_pages";
    type Response = Vec<EmbeddingPage>;
}
