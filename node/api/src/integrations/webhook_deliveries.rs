//! The route that lists a webhook's recent deliveries.

use crate::integrations::webhooks::{WebhookPath, find};
use actix_web::web::{Data, Json, Path};
use node_base::peer_request::PeerRequest;
use node_helpdesk::tenant::Tenant;
use node_services::app::App;
use node_services::auth::access::{Access, Scope};
use node_services::http::extractors::Answer;
use node_services::http::route::Route;
use node_services::webhooks::delivery_log::{Delivery, newest};
use node_sockets::calls::ask::ask_all;
use proto::ids::WebhookId;
use proto::log::command::{AgentRole, Role};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

pub(crate) fn routes() -> Vec<Route<Access>> {
    let read = Access::new(AgentRole::Admin, Scope::ReadWebhooks);
    vec![Route::get(
        "/v1/webhooks/{name}/deliveries",
        read,
        "webhooks deliveries",
        "List recent deliveries and their responses",
        list,
    )]
}

pub fn operator_routes() -> Vec<Route> {
    vec![Route::get(
        "/admin/v1/sites/{site}/webhooks/{name}/deliveries",
        Role::Viewer,
        "webhooks deliveries",
        "List recent deliveries and their responses",
        list,
    )]
}

#[derive(Debug, Serialize, ToSchema)]
pub struct Deliveries {
    /// Up to 50 deliveries, newest first. Each node's list is cleared when it restarts.
    pub deliveries: Vec<Delivery>,
}

/// Lists a webhook's recent deliveries from all nodes. Nodes that do not respond are skipped.
/// # Errors
/// 404: there is no such webhook.
async fn list(app: Data<App>, Tenant(site): Tenant, path: Path<WebhookPath>) -> Answer<Deliveries> {
    let webhook = find(&app, site, &path.name)?.webhook;
    let found: Vec<(_, Vec<Delivery>)> = ask_all(&app, &DeliveriesRequest { webhook }).await;
    Ok(Json(Deliveries { deliveries: newest(found.into_iter().flat_map(|(_, found)| found).collect()) }))
}

/// Requests a webhook's recent deliveries from a node.
#[derive(Debug, Serialize, Deserialize)]
pub struct DeliveriesRequest {
    pub webhook: WebhookId,
}

impl PeerRequest for DeliveriesRequest {
    const NAME: &str = "deliveries";
    type Response = Vec<Delivery>;
}
