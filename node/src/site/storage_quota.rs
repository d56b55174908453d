//! Refuses new visitors and uploads when a site has used up its storage quota, or when this node's disk is almost full.
//! Each leader measures its shards in the background, and each node adds up the results.
//! Invariant: messages in open conversations are never refused here, and nothing is measured while no site has a quota.

use crate::app::App;
use crate::calls::ask::{Ask, ask_every_node};
use crate::calls::meta::{catch_up, propose};
use crate::http::extractors::Answer;
use crate::http::problem::Problem;
use crate::http::tenant::Tenant;
use crate::push::Hub;
use actix_web::http::StatusCode;
use actix_web::web::{Data, Json};
use cluster::node::ClusterNode;
use cluster::shard::Shard;
use parking_lot::Mutex;
use proto::ids::{ShardId, SiteId};
use proto::log::command::MetaCommand;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};
use utoipa::ToSchema;

/// A quota is a setting whose name is this prefix and the site's id.
const SETTING_PREFIX: &str = "storage_quota_mib.";
/// Time between two measurements.
const MEASURE_EVERY: Duration = Duration::from_secs(3);
/// A measurement pauses this many times as long as it works, so that it takes at most 2 % of a core.
const PAUSE_FACTOR: u32 = 50;
/// How long a client should wait after a refusal.
pub const RETRY_AFTER: Duration = Duration::from_secs(60);

/// The bytes of each site with a quota, for each shard.
pub type Usage = Vec<(ShardId, Vec<(SiteId, u64)>)>;

#[derive(Default)]
pub struct StorageQuotas {
    /// The shards that this node leads.
    measured: Mutex<Usage>,
    /// The last result for every shard, from whichever node led it.
    shards: Mutex<BTreeMap<ShardId, BTreeMap<SiteId, u64>>>,
}

impl StorageQuotas {
    pub fn measured(&self) -> Usage {
        self.measured.lock().clone()
    }

    /// `None`: the site has not been measured yet.
    fn used_bytes(&self, site: SiteId) -> Option<u64> {
        self.shards.lock().values().filter_map(|sites| sites.get(&site).copied()).reduce(|sum, bytes| sum + bytes)
    }
}

/// Checks that there is room for a new visitor or an upload.
/// # Errors
/// 507 with the reason.
pub fn check_room(app: &App, site: SiteId) -> Result<(), Problem> {
    let full = |detail| Problem::new(StatusCode::INSUFFICIENT_STORAGE, detail).of_kind("storage-full");
    if crate::health::disk_watch::is_almost_full() {
        let counted = app.hub.rate_limits.exceeded(crate::health::disk_watch::FREE_PERCENT_MIN, RETRY_AFTER);
        counted.map_err(|_| full("the server's disk is almost full: try again later"))?;
    }
    if is_full(app, site) {
        return Err(full(
            "the site has used up its storage quota: erase conversations, or ask the operator to raise it",
        ));
    }
    Ok(())
}

fn is_full(app: &App, site: SiteId) -> bool {
    quota_bytes(&app.cluster, site).is_some_and(|quota| app.hub.storage_quotas.used_bytes(site) >= Some(quota))
}

/// Returns a warning for `everdesk status` about each site that has used up its quota.
pub fn warnings(app: &App) -> Vec<String> {
    let full = sites_with_quota(&app.cluster).into_iter().filter(|site| is_full(app, *site));
    let names = full.filter_map(|site| app.cluster.with_meta(|state| Some(state.sites.get(&site)?.name.clone()))?);
    let warning = |name| {
        format!(
            "the site {name} has used up its storage quota and refuses new visitors: raise it with `everdesk admin sites set-quota`"
        )
    };
    names.map(warning).collect()
}

fn sites_with_quota(node: &ClusterNode) -> Vec<SiteId> {
    let sites = node.with_meta(|state| {
        state.settings.keys().filter_map(|name| name.strip_prefix(SETTING_PREFIX)?.parse().ok()).collect()
    });
    sites.unwrap_or_default()
}

fn setting(site: SiteId) -> String {
    format!("{SETTING_PREFIX}{site}")
}

fn quota_bytes(node: &ClusterNode, site: SiteId) -> Option<u64> {
    let mib = node.with_meta(|state| state.setting(&setting(site))?.parse::<u32>().ok())??;
    Some(u64::from(mib) << 20)
}

/// Measures and collects the usage, until the node is gone.
pub async fn watch(hub: Weak<Hub>) {
    loop {
        tokio::time::sleep(MEASURE_EVERY).await;
        let Some((hub, node)) = hub.upgrade().and_then(|hub| hub.node().map(|node| (hub, node))) else { return };
        let sites = sites_with_quota(&node);
        if sites.is_empty() {
            continue;
        }
        let mut measured = Usage::new();
        for shard in node.router.locals() {
            measured.extend(measure(&shard, &sites).await.map(|sums| (shard.id, sums)));
        }
        *hub.storage_quotas.measured.lock() = measured;
        let all = ask_every_node::<Usage>(&node, &Ask::StorageUsage).await.into_iter().flatten();
        hub.storage_quotas.shards.lock().extend(all.map(|(shard, sums)| (shard, sums.into_iter().collect())));
    }
}

/// The bytes of these sites in a shard. `None`: this node does not lead it, or cannot read it.
async fn measure(shard: &Arc<Shard>, sites: &[SiteId]) -> Option<Vec<(SiteId, u64)>> {
    let (mut sums, mut from) = (BTreeMap::new(), None);
    loop {
        shard.serving()?;
        let (shard, started) = (shard.clone(), Instant::now());
        let slice = cluster::blocking(move || {
            let next = shard.peek(|_, rows| chat::Shard::measure_events(rows, from.as_deref(), &mut sums));
            next.map(|next| (sums, next))
        });
        (sums, from) = slice.await.ok()?.ok()?;
        tokio::time::sleep(started.elapsed() * PAUSE_FACTOR).await;
        if from.is_none() {
            break;
        }
    }
    let with_files = |site: &SiteId| {
        let files = shard.peek(|state, rows| state.file_bytes(rows, *site)).ok()?;
        Some((*site, files + sums.get(site).unwrap_or(&0)))
    };
    sites.iter().map(with_files).collect()
}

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
