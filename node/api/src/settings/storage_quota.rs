//! The routes for a site's storage quota.

use actix_web::web::{Data, Json};
use node_helpdesk::tenant::Tenant;
use node_services::app::App;
use node_services::auth::access::{Access, Scope};
use node_services::http::extractors::Answer;
use node_services::http::route::Route;
use node_sockets::calls::ask::ask_responsive;
use node_sockets::calls::meta::{catch_up, propose};
use node_sockets::site::storage_quota::{FileBytesRequest, quota_bytes, setting};
use proto::log::command::{AgentRole, MetaCommand, Role};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::time::Duration;
use utoipa::ToSchema;

const RESPONSE_TIMEOUT: Duration = Duration::from_secs(2);

pub(crate) fn routes() -> Vec<Route<Access>> {
    vec![Route::get(
        "/v1/storage",
        Access::new(AgentRole::Admin, Scope::ReadDesk),
        "storage show",
        "Get storage usage and quota",
        show,
    )]
}

pub fn operator_routes() -> Vec<Route> {
    vec![
        Route::get(
            "/admin/v1/sites/{site}/quota",
            Role::Monitor,
            "sites quota",
            "Get a site's storage use and quota",
            show,
        ),
        Route::put("/admin/v1/sites/{site}/quota", Role::Admin, "sites set-quota", "Set a site's storage quota", set)
            .audited(),
    ]
}

#[derive(Debug, Serialize, ToSchema)]
pub struct StorageView {
    /// The size of the site's messages and files in bytes, as last measured. Null if the site has no quota or has not been measured yet.
    pub used_bytes: Option<u64>,
    /// The size of the site's files in bytes, including archived ones. Null while a shard is unavailable.
    pub file_bytes: Option<u64>,
    /// Null when the site has no quota.
    pub quota_bytes: Option<u64>,
}

#[derive(Debug, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct QuotaBody {
    /// The quota in MiB. Set to 0 to remove the quota.
    pub mib: u32,
}

async fn show(app: Data<App>, Tenant(site): Tenant) -> Answer<StorageView> {
    let quota_bytes = quota_bytes(&app.cluster, site);
    let used_bytes = quota_bytes.and_then(|_| app.hub.storage_quotas.used_bytes(site));
    let responses = ask_responsive(&app, &FileBytesRequest { site }, RESPONSE_TIMEOUT).await;
    let shards: BTreeMap<_, u64> = responses.into_iter().flat_map(|(_, shards)| shards).collect();
    let file_bytes = (shards.len() == app.cluster.shards as usize).then(|| shards.values().sum::<u64>());
    Ok(Json(StorageView { used_bytes, file_bytes, quota_bytes }))
}

async fn set(app: Data<App>, tenant: Tenant, body: Json<QuotaBody>) -> Answer<StorageView> {
    let value = (body.mib > 0).then(|| body.mib.to_string());
    propose(&app, MetaCommand::SetSetting { name: setting(tenant.0), value }).await?;
    catch_up(&app).await;
    show(app, tenant).await
}
