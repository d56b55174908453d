//! Returns a node's metrics for the last ten minutes.

use super::nodes::parse_node_id;
use actix_web::web::{Data, Json, Path};
use node_base::peer_request::PeerRequest;
use node_services::activity::recent_metrics::MetricsSample;
use node_services::app::App;
use node_services::http::extractors::Answer;
use node_services::http::route::Route;
use node_sockets::calls::ask::ask;
use proto::ids::NodeId;
use proto::log::command::Role;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

pub(crate) fn routes() -> Vec<Route> {
    vec![Route::get(
        "/admin/v1/nodes/{node}/figures",
        Role::Monitor,
        "nodes figures",
        "Get a node's connection, message, CPU, memory and disk metrics for the last ten minutes",
        show,
    )]
}

#[derive(Debug, Serialize, ToSchema)]
#[schema(as = NodeFigures)]
pub struct NodeMetrics {
    #[schema(value_type = String, example = "n1")]
    pub node: NodeId,
    /// One sample for every 5 seconds of the last ten minutes, oldest first. A restart clears the samples.
    pub figures: Vec<MetricsSample>,
}

async fn show(app: Data<App>, node: Path<String>) -> Answer<NodeMetrics> {
    let node = parse_node_id(&app, &node)?;
    Ok(Json(NodeMetrics { node, figures: ask(&app, node, &MetricsRequest).await? }))
}

/// Requests a node's metrics of the last ten minutes.
#[derive(Debug, Serialize, Deserialize)]
pub struct MetricsRequest;

impl PeerRequest for MetricsRequest {
    const NAME: &str = "figures";
    type Response = Vec<MetricsSample>;
}
