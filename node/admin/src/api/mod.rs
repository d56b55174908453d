//! The admin API of a node: the route table and its handlers.
//! Invariant: cluster data is never returned without a token, and a route runs only if the token's role allows it.

mod guard;
mod routes;

pub(crate) mod accounts;
pub mod backup_schedule;
pub mod backups;
mod credentials;
pub mod drills;
mod encryption;
mod erase_site;
pub mod figures;
pub mod fuzzing;
pub mod history;
mod layout_advice;
pub mod load;
pub mod log;
pub mod message_trace;
pub(crate) mod move_session;
pub mod node_requests;
pub mod nodes;
mod profile;
pub mod promotion;
mod redundancy;
pub mod replicas;
pub(crate) mod sessions;
pub mod settings;
mod setup_links;
pub mod shards;
pub mod sockets;
pub(crate) mod tokens;
mod upgrade;
pub mod verdict;

pub(crate) use guard::OperatorGuard;
pub use routes::table;

use actix_web::ResponseError;
use actix_web::web::{self, Json, ServiceConfig};
use node_base::http::problem::Problem;
use node_services::http::extractors::limits;
use node_services::http::openapi::build_document;
use node_services::http::portable_openapi::portable;
use node_services::http::registry::{authenticated, register, register_authenticated, register_public};
use node_services::http::route::{Route, role_name};
use std::sync::LazyLock;
use utoipa::openapi::OpenApi;

/// The state that the admin routes of one node share.
pub struct Shared {
    allow_drills: bool,
    profiling: tokio::sync::Mutex<()>,
    drills: drills::Drills,
}

impl Shared {
    pub fn new(allow_drills: bool) -> Shared {
        Shared { allow_drills, profiling: tokio::sync::Mutex::default(), drills: drills::Drills::default() }
    }
}

/// Registers the routes of the table, the OpenAPI document and the page that shows it.
pub fn configure(config: &mut ServiceConfig) {
    let (json, payload, query, path) = limits();
    config.app_data(json).app_data(payload).app_data(query).app_data(path);
    static TABLE: LazyLock<Vec<Route>> = LazyLock::new(table);
    static DOCUMENT: LazyLock<serde_json::Value> = LazyLock::new(|| portable(&document()));
    register::<OperatorGuard, _>(config, &TABLE, |resource| resource);
    // Metrics are also served here, for any token, so that they need not be public on the client listener.
    register_authenticated::<OperatorGuard>(config, "/metrics", web::get().to(node_services::health::render_metrics));
    // Health checks are also served here, because a node at its client connection limit is still alive.
    register_public(config, web::resource("/health/live").get(node_services::health::live));
    register_public(config, web::resource("/health/ready").get(node_services::health::ready));
    // Pages and documentation contain no cluster data. A page asks for a token after it has loaded.
    node_api::gateway::configure_for_operators(config);
    register_public(config, web::resource("/openapi.json").get(|| async { Json(&*DOCUMENT) }));
    let not_found = web::to(|| async { Problem::not_found("no such path").error_response() });
    config.default_service(authenticated::<OperatorGuard>(not_found));
}

/// The OpenAPI document of the admin API.
pub fn document() -> OpenApi {
    let about = "Each route lists the minimum role that its token must have. See the manual at /manual/ADMIN.html.";
    build_document("Everdesk admin API", about, &table(), |route| format!("Minimum role: {}.", role_name(route.access)))
}
