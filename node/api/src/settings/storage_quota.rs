//! The routes for a site's storage quota.

use crate::tenant::Tenant;
use actix_web::web::{Data, Json};
use node_services::app::App;
use node_services::http::extractors::Answer;
use node_sockets::calls::meta::{catch_up, propose};
use node_sockets::site::storage_quota::{quota_bytes, setting};
use proto::log::command::MetaCommand;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

#[derive(Debug, Serialize, ToSchema)]
pub struct StorageView {
    /// The size of the site's messages and files in bytes, as last measured. Null if the site has no quota or has not been measured yet.
    pub used_bytes: Option<u64>,
    /// Null when the site has no quota.
    pub quota_bytes: Option<u64>,
}

#[derive(Debug, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct QuotaBody {
    /// The quota in MiB. Set to 0 to remove the quota.
    pub mib: u32,
}

pub async fn show(app: Data<App>, Tenant(site): Tenant) -> Answer<StorageView> {
    let quota_bytes = quota_bytes(&app.cluster, site);
    Ok(Json(StorageView { used_bytes: quota_bytes.and_then(|_| app.hub.storage_quotas.used_bytes(site)), quota_bytes }))
}

pub async fn set(app: Data<App>, tenant: Tenant, body: Json<QuotaBody>) -> Answer<StorageView> {
    let value = (body.mib > 0).then(|| body.mib.to_string());
    propose(&app, MetaCommand::SetSetting { name: setting(tenant.0), value }).await?;
    catch_up(&app).await;
    show(app, tenant).await
}
