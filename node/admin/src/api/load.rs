//! Reports each node's load and diagnostics, for `GET /admin/v1/load`.

use actix_web::web::{Data, Json};
use cluster::node::ClusterNode;
use node_base::peer_request::PeerRequest;
use node_base::shedding;
use node_base::telemetry::cpu_time::{self, CpuUsage};
use node_services::app::App;
use node_services::health::memory::AllocatorStats;
use node_services::http::route::Route;
use node_sockets::calls::ask::ask_responsive;
use proto::ids::NodeId;
use proto::log::command::Role;
use serde::{Deserialize, Serialize};
use std::time::Duration;
use utoipa::ToSchema;

const RESPONSE_TIMEOUT: Duration = Duration::from_secs(2);

#[derive(Debug, Serialize, ToSchema)]
pub struct ClusterLoad {
    /// Nodes that do not respond are left out.
    pub nodes: Vec<NodeLoad>,
}

#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct NodeLoad {
    #[schema(value_type = String, example = "n1")]
    pub node: NodeId,
    /// The load shedding level, from 0 to 3.
    pub level: u8,
    /// The last second's wait for an HTTP worker, plus its p90 from queue to commit without network round trips. That
    /// p90 counts as 0 below 100 commands per second.
    pub latency_ms: u64,
    /// Memory in use, in percent of the node's limit.
    pub memory_percent: u64,
    pub allocator: AllocatorStats,
    /// Bytes that compactions still have to rewrite.
    pub compaction_debt_bytes: u64,
    /// Events that the most lagging search index has not indexed yet.
    pub search_lag: u64,
    /// The 20 sites and 20 agents that recently used the most CPU time, busiest first.
    pub cpu: Vec<CpuUsage>,
}

/// Returns this node's load. May block on the storage engine.
pub fn local(node: &ClusterNode) -> NodeLoad {
    let sample = node_services::health::load_watch::last_sample();
    NodeLoad {
        node: node.me,
        level: shedding::level(),
        latency_ms: sample.latency_ms,
        memory_percent: sample.memory_percent,
        allocator: AllocatorStats::read().unwrap_or_default(),
        compaction_debt_bytes: node.compaction_debt_bytes(),
        search_lag: node_search::lag(),
        cpu: cpu_time::busiest(),
    }
}

pub fn route() -> Route {
    let about = "Get each node's load shedding level and diagnostics";
    Route::get("/admin/v1/load", Role::Monitor, "cluster load", about, show)
}

async fn show(app: Data<App>) -> Json<ClusterLoad> {
    let nodes = ask_responsive(&app, &LoadRequest, RESPONSE_TIMEOUT).await;
    Json(ClusterLoad { nodes: nodes.into_iter().map(|(_, load)| load).collect() })
}

/// Requests a node's load and diagnostics.
#[derive(Debug, Serialize, Deserialize)]
pub struct LoadRequest;

impl PeerRequest for LoadRequest {
    const NAME: &str = "load";
    type Response = NodeLoad;
}
