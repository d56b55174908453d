//! Sets the gauges for the cluster, replication lag and desks when the metrics are scraped.
//! Invariant: a scrape never waits for another node. Only a shard's leader reports its values, so sums over all nodes
//! are correct.

use super::memory::AllocatorStats;
use crate::app::App;
use cluster::node::{ClusterNode, ClusterStatus};
use proto::ids::SiteId;
use proto::log::command::Target;
use proto::model::desk::SeatState;
use std::time::{Duration, Instant};

/// The sums over all sites whose desks this node leads.
#[derive(Debug, Default, PartialEq, Eq)]
struct Desks {
    waiting: u64,
    assigned: u64,
    agents_online: u64,
}

/// How long the gauges stay fresh. A refresh reads the desks of all sites, on the threads that run the replicas.
const CACHE_TTL: Duration = Duration::from_secs(1);

/// When the gauges were last refreshed. Callers that arrive during a refresh wait for it.
#[derive(Debug, Default)]
pub struct GaugeCache(tokio::sync::Mutex<Option<Instant>>);

impl GaugeCache {
    /// Refreshes the gauges unless they are fresh.
    async fn refresh(&self, read: impl Future<Output = ()>) {
        let mut last = self.0.lock().await;
        if last.is_none_or(|at| at.elapsed() >= CACHE_TTL) {
            read.await;
            *last = Some(Instant::now());
        }
    }
}

/// Sets the gauges if they are older than a second. A node that is stopping keeps its last values.
pub async fn refresh(app: &App) {
    app.gauges.refresh(read(app)).await;
}

async fn read(app: &App) {
    let node = app.cluster.clone();
    // The state of a shard may be on disk, so an HTTP thread must not read it.
    let Some((status, desks)) = app.on_cluster_runtime(async move { (node.status(), desks(&node)) }).await else {
        return;
    };
    set_cluster_gauges(&status);
    metrics::gauge!("chat_desk_waiting").set(desks.waiting as f64);
    metrics::gauge!("chat_desk_assigned").set(desks.assigned as f64);
    metrics::gauge!("chat_desk_agents_online").set(desks.agents_online as f64);
    metrics::gauge!("chat_runtime_tasks").set(app.runtime.metrics().num_alive_tasks() as f64);
    let node = app.cluster.clone();
    // After a panic, these gauges keep their last values.
    let _ = actix_web::web::block(move || set_resource_gauges(&node)).await;
}

fn set_resource_gauges(node: &ClusterNode) {
    metrics::gauge!("chat_storage_compaction_debt_bytes").set(node.compaction_debt_bytes() as f64);
    metrics::gauge!("chat_storage_write_pressure_ratio").set(node.write_pressure());
    let allocator = AllocatorStats::read().unwrap_or_default();
    metrics::gauge!("chat_allocator_allocated_bytes").set(allocator.allocated_bytes as f64);
    metrics::gauge!("chat_allocator_active_bytes").set(allocator.active_bytes as f64);
    metrics::gauge!("chat_allocator_resident_bytes").set(allocator.resident_bytes as f64);
    metrics::gauge!("chat_allocator_fragmentation_ratio").set(allocator.fragmentation);
}

fn set_cluster_gauges(status: &ClusterStatus) {
    let count = |count: usize| count as f64;
    let led = status.shards.iter().filter(|shard| shard.serving);
    let lag = led.clone().flat_map(|shard| &shard.replicas).filter_map(|replica| replica.lag).max();
    let (up, down): (Vec<_>, Vec<_>) = status.nodes.iter().partition(|node| node.up);
    metrics::gauge!("chat_cluster_shards").set(count(status.shards.len()));
    metrics::gauge!("chat_cluster_shards_led").set(count(led.count()));
    metrics::gauge!("chat_cluster_shards_leaderless")
        .set(count(status.shards.iter().filter(|shard| !shard.is_led).count()));
    metrics::gauge!("chat_cluster_lag_max").set(lag.unwrap_or(0) as f64);
    metrics::gauge!("chat_cluster_nodes_up").set(count(up.len()));
    metrics::gauge!("chat_cluster_nodes_down").set(count(down.len()));
    metrics::gauge!("chat_cluster_nodes_dead").set(count(status.nodes.iter().filter(|node| node.dead).count()));
}

fn desks(node: &ClusterNode) -> Desks {
    let sites: Vec<SiteId> = node.with_meta(|state| state.sites.keys().copied().collect()).unwrap_or_default();
    let mut sum = Desks::default();
    for shard in node.router.led() {
        let local_sites = sites.iter().filter(|site| Target::Desk(**site).shard(node.shards) == shard.id);
        for site in local_sites {
            // Reads one site at a time, so that the shard can do its own work in between.
            match shard.peek(|state, rows| state.desk(rows, *site)) {
                Ok(desk) => {
                    sum.waiting += desk.queue_len;
                    let is_online = |seat: &&chat::SeatView| seat.state != SeatState::Offline;
                    sum.agents_online += desk.seats.iter().filter(is_online).count() as u64;
                    sum.assigned += desk.seats.iter().map(|seat| u64::from(seat.open)).sum::<u64>();
                }
                Err(error) => drop(shard.halt(&error.to_string())),
            }
        }
    }
    sum
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::sync::atomic::{AtomicUsize, Ordering};

    #[tokio::test]
    async fn concurrent_scrapes_share_one_refresh() {
        let (cache, reads) = (GaugeCache::default(), AtomicUsize::new(0));
        let read = || async {
            tokio::task::yield_now().await;
            reads.fetch_add(1, Ordering::Relaxed);
        };
        futures_util::future::join_all((0..100).map(|_| cache.refresh(read()))).await;
        assert_eq!(reads.load(Ordering::Relaxed), 1);
        *cache.0.lock().await = Instant::now().checked_sub(CACHE_TTL);
        cache.refresh(read()).await;
        assert_eq!(reads.load(Ordering::Relaxed), 2, "a second later they are read again");
    }
}
