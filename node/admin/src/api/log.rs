//! The routes for a node's log filter.
//! Invariant: a filter applies until it is set again, the `log_filter` setting changes, or the node stops.

use super::nodes::parse_node_id;
use actix_web::web::{Data, Json, Path};
use node_base::peer_request::PeerRequest;
use node_base::telemetry::FILTER_BYTES_MAX;
use node_services::app::App;
use node_services::http::extractors::Answer;
use node_services::http::route::Route;
use node_sockets::calls::ask::ask;
use proto::ids::NodeId;
use proto::log::command::Role;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

pub(crate) fn routes() -> Vec<Route> {
    vec![
        Route::get("/admin/v1/nodes/{node}/log", Role::Viewer, "nodes log", "Get a node's log filter", get),
        Route::put(
            "/admin/v1/nodes/{node}/log",
            Role::Operator,
            "nodes set-log",
            "Set a node's log filter until it restarts",
            set,
        )
        .audited()
        .works_without_quorum(),
    ]
}

#[derive(Debug, Serialize, ToSchema)]
pub struct LogView {
    #[schema(value_type = String, example = "n1")]
    pub node: NodeId,
    /// The node's log filter: `level` or `target=level`, separated by commas.
    pub filter: String,
}

#[derive(Debug, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct LogBody {
    /// The log filter, in the same format as `everdesk start --log`. Null or an empty text restores the filter that the node started with.
    #[serde(deserialize_with = "Option::deserialize")]
    #[schema(required = true, max_length = 256, example = "debug,openraft=error")]
    pub filter: Option<String>,
}

async fn get(app: Data<App>, node: Path<String>) -> Answer<LogView> {
    let node = parse_node_id(&app, &node)?;
    Ok(Json(LogView { node, filter: ask(&app, node, &LogFilterRequest).await? }))
}

async fn set(app: Data<App>, node: Path<String>, body: Json<LogBody>) -> Answer<LogView> {
    let node = parse_node_id(&app, &node)?;
    let filter = body.into_inner().filter.filter(|filter| !filter.is_empty());
    if filter.as_ref().is_some_and(|filter| filter.len() > FILTER_BYTES_MAX) {
        return Err(node_base::http::problem::Problem::refused("a log filter must be at most 256 bytes"));
    }
    Ok(Json(LogView { node, filter: ask(&app, node, &SetLogFilterRequest { filter }).await? }))
}

/// Requests a node's log filter.
#[derive(Debug, Serialize, Deserialize)]
pub struct LogFilterRequest;

impl PeerRequest for LogFilterRequest {
    const NAME: &str = "log_filter";
    type Response = String;
}

/// Requests a new log filter. `None` restores the filter that the node started with.
#[derive(Debug, Serialize, Deserialize)]
pub struct SetLogFilterRequest {
    pub filter: Option<String>,
}

impl PeerRequest for SetLogFilterRequest {
    const NAME: &str = "set_log_filter";
    type Response = String;
}
