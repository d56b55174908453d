//! The admin API of a node: one table of routes, and what each of them does.
//! Invariant: nothing about the cluster's data is told without a token, and a route runs only if the token's role allows it.

mod agent_routes;
mod cluster_routes;
mod guard;
mod routes;

pub(crate) mod accounts;
mod backups;
mod credentials;
pub(crate) mod drills;
mod erase_site;
mod figures;
pub(crate) mod fuzzing;
mod history;
mod log;
pub(crate) mod message_trace;
pub(crate) mod move_session;
mod nodes;
mod profile;
pub(crate) mod sessions;
pub mod settings;
mod setup_links;
pub(crate) mod shards;
pub(crate) mod sockets;
pub(crate) mod tokens;
mod upgrade;
mod verdict;

pub use routes::table;
pub use verdict::no_majority;

use crate::http::problem::Problem;
use crate::http::registry::{authenticated, register, register_authenticated, register_public};
use crate::http::route::Route;
use crate::startup::App;
use crate::util::egress::Allowed;
use actix_web::http::{StatusCode, header};
use actix_web::web::{self, Json, JsonConfig, PathConfig, PayloadConfig, QueryConfig, ServiceConfig};
use actix_web::{HttpResponse, ResponseError};
use proto::ids::META_SHARD;
use proto::log::command::{MetaCommand, Role};
use proto::peer::MetaReply;
use std::sync::LazyLock;
use std::time::Duration;

/// Longest wait for the meta group.
const META_WITHIN: Duration = Duration::from_secs(10);
/// Largest body, in bytes: the rules of a site with all its routes.
pub const BODY_BYTES_MAX: usize = 256 << 10;

/// What the routes of one node share.
pub struct Shared {
    allow_drills: bool,
    profiling: tokio::sync::Mutex<()>,
    drills: drills::Drills,
    pub(crate) watchers: std::sync::Arc<tokio::sync::Semaphore>,
    /// Counts the event streams that sites have open.
    pub(crate) site_streams: std::sync::Arc<crate::api::stream_places::StreamPlaces>,
    /// The networks that webhooks may call.
    allowed: std::sync::Arc<Allowed>,
}

impl Shared {
    pub fn new(allow_drills: bool, allowed: std::sync::Arc<Allowed>) -> Shared {
        Shared {
            allow_drills,
            profiling: tokio::sync::Mutex::default(),
            drills: drills::Drills::default(),
            watchers: std::sync::Arc::new(tokio::sync::Semaphore::new(settings::WATCHERS_MAX)),
            site_streams: std::sync::Arc::default(),
            allowed,
        }
    }

    /// What a site's webhooks and notices may call.
    pub fn allowed_for(&self, site: &str) -> std::sync::Arc<Allowed> {
        self.allowed.of_site(site).unwrap_or_else(|| self.allowed.clone())
    }
}

/// The result of a handler.
pub(crate) type Answer<T> = Result<Json<T>, Problem>;

/// Registers the routes of the table, the OpenAPI document and the page that shows it.
pub fn configure(config: &mut ServiceConfig) {
    let (json, payload, query, path) = limits();
    config.app_data(json).app_data(payload).app_data(query).app_data(path);
    static TABLE: LazyLock<Vec<Route>> = LazyLock::new(table);
    register(config, &TABLE, |resource| resource);
    // The metrics are here, too, for any token, so that they need not be open at the clients' listener.
    register_authenticated::<Role>(config, "/metrics", web::get().to(crate::health::figures));
    // Health checks are here, too, because a full node accepts no more connections for clients and is still alive.
    register_public(config, web::resource("/health/live").get(crate::health::live));
    register_public(config, web::resource("/health/ready").get(crate::health::ready));
    // Pages and documentation contain no data of the cluster. A page asks for a token after it has loaded.
    crate::gateway::configure_for_operators(config);
    register_public(config, web::resource("/docs").get(|| async { to_docs() }));
    let docs = utoipa_swagger_ui::SwaggerUi::new("/docs/{_:.*}");
    register_public(config, docs.url("/openapi.json", crate::http::openapi::document()));
    let not_found = web::to(|| async { Problem::not_found("no such path").error_response() });
    config.default_service(authenticated::<Role>(not_found));
}

/// How bodies, queries and paths are read, and which refusal malformed ones get.
pub(crate) fn limits() -> (JsonConfig, PayloadConfig, QueryConfig, PathConfig) {
    (
        JsonConfig::default()
            .limit(BODY_BYTES_MAX)
            .error_handler(|error, _| crate::http::problem::of_body(&error).into()),
        PayloadConfig::new(BODY_BYTES_MAX),
        QueryConfig::default().error_handler(|error, request| crate::http::query::refusal(&error, request).into()),
        PathConfig::default().error_handler(|_, _| Problem::not_found("no such path").into()),
    )
}

fn to_docs() -> HttpResponse {
    HttpResponse::TemporaryRedirect().insert_header((header::LOCATION, "/docs/")).finish()
}

/// Lets the meta group carry out a command.
pub(crate) async fn propose(app: &App, command: MetaCommand) -> Result<MetaReply, Problem> {
    if let Some(why) = no_majority(&app.cluster, META_SHARD).await {
        return Err(Problem::unavailable(why));
    }
    let node = app.cluster.clone();
    match app.on_raft(async move { node.meta_propose(command, META_WITHIN).await }).await {
        Some(MetaReply::Refused { reason }) => Err(Problem::refused(reason)),
        Some(MetaReply::Unknown | MetaReply::NotLeader { .. }) | None => {
            Err(Problem::unavailable("the meta group has no leader just now: try again in a moment"))
        }
        Some(reply) => Ok(reply),
    }
}

/// Waits until this node's replica of the meta group has what was acknowledged elsewhere. Call it before decisions that depend on that.
pub(crate) async fn catch_up(app: &App) {
    let node = app.cluster.clone();
    // If this fails, the meta group has no leader, and the decision will fail, too.
    let _ = app.on_raft(async move { node.meta_catch_up(META_WITHIN).await }).await;
}

/// Reads this node's replica of the meta group.
pub(crate) fn read_meta<T>(app: &App, read: impl FnOnce(&cluster::meta::MetaState) -> T) -> Result<T, Problem> {
    app.cluster
        .with_meta(read)
        .ok_or_else(|| Problem::unavailable("this node is still joining the cluster: try again in a moment"))
}

pub(crate) fn unexpected() -> Problem {
    Problem::new(StatusCode::INTERNAL_SERVER_ERROR, "the meta group gave an unexpected answer")
}
