//! Refuses new visitors and uploads when a site has used up its storage quota, or when this node's disk is almost full.
//! Each leader measures its shards in the background, and each node adds up the results.
//! Invariant: messages in open conversations are never refused here, and nothing is measured while no site has a quota.

use crate::calls::ask::ask_every_node;
use crate::push::Hub;
use actix_web::http::StatusCode;
use cluster::meta::QUOTA_SETTING_PREFIX;
use cluster::node::ClusterNode;
use cluster::shard::Shard;
use node_base::http::problem::Problem;
use node_base::peer_request::PeerRequest;
use node_base::settings::FREE_PERCENT_MIN;
use node_base::telemetry::warnings::is_disk_almost_full;
use parking_lot::Mutex;
use proto::ids::{NodeId, ShardId, SiteId};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};

/// Time between two measurements.
const MEASURE_INTERVAL: Duration = Duration::from_secs(3);
/// A measurement pauses this many times as long as it works, so that it takes at most 2 % of a core.
const PAUSE_FACTOR: u32 = 50;
/// How long a client should wait after a refusal.
pub const RETRY_AFTER: Duration = Duration::from_secs(60);

/// The bytes of each site with a quota, for each shard.
pub type Usage = Vec<(ShardId, Vec<(SiteId, u64)>)>;

#[derive(Default)]
pub struct StorageQuotas {
    /// The usage in the shards that this node leads.
    measured: Mutex<Usage>,
    /// The last result for every shard, from whichever node led it.
    shards: Mutex<BTreeMap<ShardId, BTreeMap<SiteId, u64>>>,
    /// The other nodes whose disks are almost full.
    pub(super) full_peers: Mutex<Vec<NodeId>>,
}

impl StorageQuotas {
    pub fn measured(&self) -> Usage {
        self.measured.lock().clone()
    }

    /// Returns `None` if the site has not been measured yet.
    pub fn used_bytes(&self, site: SiteId) -> Option<u64> {
        self.shards.lock().values().filter_map(|sites| sites.get(&site).copied()).reduce(|sum, bytes| sum + bytes)
    }
}

/// Checks that there is room for a new visitor.
/// # Errors
/// 507 with the reason.
pub fn check_room(hub: &Hub, node: &ClusterNode, site: SiteId) -> Result<(), Problem> {
    check_disk(hub)?;
    check_quota(hub, node, site)
}

/// # Errors
/// 507: this node's disk is almost full.
fn check_disk(hub: &Hub) -> Result<(), Problem> {
    if is_disk_almost_full() {
        let counted = hub.rate_limits.exceeded(FREE_PERCENT_MIN, RETRY_AFTER);
        counted.map_err(|_| disk_full())?;
    }
    Ok(())
}

/// # Errors
/// 507: the site has used up its quota.
pub fn check_quota(hub: &Hub, node: &ClusterNode, site: SiteId) -> Result<(), Problem> {
    if is_full(hub, node, site) {
        return Err(full(
            "the site has used up its storage quota: erase conversations, or ask the operator to raise it",
        ));
    }
    Ok(())
}

pub(super) fn disk_full() -> Problem {
    full("the server's disk is almost full: try again later")
}

fn full(detail: &str) -> Problem {
    Problem::new(StatusCode::INSUFFICIENT_STORAGE, detail).of_kind("storage-full")
}

fn is_full(hub: &Hub, node: &ClusterNode, site: SiteId) -> bool {
    quota_bytes(node, site).is_some_and(|quota| hub.storage_quotas.used_bytes(site) >= Some(quota))
}

/// Returns a warning for `everdesk status` about each site that has used up its quota.
pub fn warnings(hub: &Hub, node: &ClusterNode) -> Vec<String> {
    let full = sites_with_quota(node).into_iter().filter(|site| is_full(hub, node, *site));
    let names = full.filter_map(|site| node.with_meta(|state| Some(state.sites.get(&site)?.name.clone()))?);
    let warning = |name| {
        format!(
            "the site {name} has used up its storage quota and refuses new visitors: raise it with `everdesk admin sites set-quota`"
        )
    };
    names.map(warning).collect()
}

fn sites_with_quota(node: &ClusterNode) -> Vec<SiteId> {
    let sites = node.with_meta(|state| {
        state.settings.keys().filter_map(|name| name.strip_prefix(QUOTA_SETTING_PREFIX)?.parse().ok()).collect()
    });
    sites.unwrap_or_default()
}

/// The name of the setting that stores the quota.
pub fn setting(site: SiteId) -> String {
    format!("{QUOTA_SETTING_PREFIX}{site}")
}

pub fn quota_bytes(node: &ClusterNode, site: SiteId) -> Option<u64> {
    let mib = node.with_meta(|state| state.setting(&setting(site))?.parse::<u32>().ok())??;
    Some(u64::from(mib) << 20)
}

/// Measures and collects the usage, until the node stops.
pub async fn watch(hub: Weak<Hub>) {
    loop {
        tokio::time::sleep(MEASURE_INTERVAL).await;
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
        let all = ask_every_node(&node, &UsageRequest).await.into_iter().flatten();
        hub.storage_quotas.shards.lock().extend(all.map(|(shard, sums)| (shard, sums.into_iter().collect())));
    }
}

/// Measures the bytes of these sites in a shard. Returns `None` if this node does not lead it or cannot read it.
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

/// Requests the storage that sites with a quota use in the shards that a node leads.
#[derive(Debug, Serialize, Deserialize)]
pub struct UsageRequest;

impl PeerRequest for UsageRequest {
    const NAME: &str = "storage_usage";
    type Response = Usage;
}

/// Requests the size of a site's files in each shard that a node leads.
#[derive(Debug, Serialize, Deserialize)]
pub struct FileBytesRequest {
    pub site: SiteId,
}

impl PeerRequest for FileBytesRequest {
    const NAME: &str = "file_bytes";
    type Response = Vec<(ShardId, u64)>;
}

/// Answers a [`FileBytesRequest`]. A shard that cannot be read is left out.
pub fn local_file_bytes(node: &ClusterNode, site: SiteId) -> Vec<(ShardId, u64)> {
    let read = |shard: Arc<Shard>| Some((shard.id, shard.peek(|state, rows| state.file_bytes(rows, site)).ok()?));
    node.router.led().filter_map(read).collect()
}
