//! The routes that list a webhook's recent deliveries, and send a test delivery.

use crate::integrations::webhooks::{WebhookPath, find};
use crate::quota::Quota;
use crate::too_many;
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
use proto::ids::{SiteId, WebhookId};
use proto::log::command::{AgentRole, Role};
use serde::{Deserialize, Serialize};
use std::sync::LazyLock;
use std::time::{Duration, Instant};
use utoipa::ToSchema;

/// Maximum test deliveries per site and minute on one node. They bypass the circuit breaker and the concurrency limit.
const TESTS_PER_MINUTE_MAX: u32 = 30;

static TESTS_PER_SITE: LazyLock<Quota<SiteId>> =
    LazyLock::new(|| Quota::new(TESTS_PER_MINUTE_MAX, Duration::from_secs(60)));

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
            .audited()
            .also(&[429]),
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
        .audited()
        .also(&[429]),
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
/// 404: there is no such webhook. 422: it has no secret. 429: the site has sent too many tests.
async fn test(app: Data<App>, Tenant(site): Tenant, path: Path<WebhookPath>) -> Answer<WebhookTest> {
    // Another node may just have changed the URL or the secret.
    catch_up(&app).await;
    let webhook = find(&app, site, &path.name)?.webhook;
    TESTS_PER_SITE.take(site, Instant::now()).map_err(|wait| too_many("too many test deliveries", wait))?;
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
