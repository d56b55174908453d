//! The routes that list a webhook's recent deliveries, and send a test delivery.

use crate::integrations::webhooks::{WebhookPath, find};
use actix_web::web::{Data, Json, Path};
use node_base::peer_request::PeerRequest;
use node_helpdesk::tenant::Tenant;
use node_services::app::App;
use node_services::auth::access::{Access, Scope};
use node_services::http::extractors::Answer;
use node_services::http::route::Route;
use node_services::webhooks::delivery_log::{Delivery, newest};
use node_services::webhooks::{WebhookTest, send_test};
use node_sockets::calls::ask::ask_all;
use node_sockets::calls::meta::catch_up;
use proto::ids::WebhookId;
use proto::log::command::{AgentRole, Role};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

pub(crate) fn routes() -> Vec<Route<Access>> {
    let read = Access::new(AgentRole::Admin, Scope::ReadWebhooks);
    let write = Access::new(AgentRole::Admin, Scope::WriteWebhooks);
    vec![
        Route::get(
            "/v1/webhooks/{name}/deliveries",
            read,
            "webhooks deliveries",
            "List recent deliveries and their responses",
            list,
        ),
        Route::post("/v1/webhooks/{name}/test", write, "webhooks test", "Send a test event to a webhook", test)
            .audited(),
    ]
}

pub fn operator_routes() -> Vec<Route> {
    vec![
        Route::get(
            "/admin/v1/sites/{site}/webhooks/{name}/deliveries",
            Role::Viewer,
            "webhooks deliveries",
            "List recent deliveries and their responses",
            list,
        ),
        Route::post(
            "/admin/v1/sites/{site}/webhooks/{name}/test",
            Role::Operator,
            "webhooks test",
            "Send a test event to a webhook",
            test,
        )
        .audited(),
    ]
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

/// The status is 200 however the endpoint responds.
/// # Errors
/// 404: there is no such webhook. 422: it has no secret.
async fn test(app: Data<App>, Tenant(site): Tenant, path: Path<WebhookPath>) -> Answer<WebhookTest> {
    // Another node may just have changed the URL or the secret.
    catch_up(&app).await;
    let webhook = find(&app, site, &path.name)?.webhook;
    Ok(Json(send_test(&app, webhook).await?))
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
