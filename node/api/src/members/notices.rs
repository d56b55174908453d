//! Lets agents receive Web Push notifications in a browser that has no console page open.
//! Invariant: a subscription belongs to the login that created it, and gets no notifications after that login ends.

use actix_web::HttpResponse;
use actix_web::http::StatusCode;
use actix_web::web::{Data, Json, ReqData};
use cluster::shard::now_ms;
use node_base::http::problem::Problem;
use node_base::peer_request::PeerRequest;
use node_base::sign_in::Login;
use node_services::app::App;
use node_services::auth::access::{Access, Caller, Scope};
use node_services::auth::credentials::Credential;
use node_services::http::extractors::Answer;
use node_services::http::route::Route;
use node_sockets::calls::ask::ask_responsive;
use node_sockets::calls::meta::read_meta;
use node_sockets::calls::shards::done;
use node_sockets::notices::{self, Browser, BrowserKeys};
use proto::ids::{AgentId, NodeId};
use proto::log::command::AgentRole;
use proto::peer::ShardReply;
use reqwest::Url;
use serde::{Deserialize, Serialize};
use std::time::Duration;
use utoipa::ToSchema;

/// Maximum length of a push endpoint URL, in bytes.
const ENDPOINT_BYTES_MAX: usize = 2_048;
/// How long to wait for other nodes to learn that an agent enabled notifications. Nodes that do not respond learn it
/// later.
const PROPAGATION_TIMEOUT: Duration = Duration::from_secs(1);

pub(crate) fn routes() -> Vec<Route<Access>> {
    let own = Access::new(AgentRole::Agent, Scope::Nothing);
    vec![
        Route::get("/v1/me/push", own, "me push", "Get the public key for push notifications", show),
        Route::put("/v1/me/push", own, "me set-push", "Enable push notifications for this login", set).unaudited(),
        Route::delete("/v1/me/push", own, "me remove-push", "Disable push notifications for this login", remove)
            .unaudited(),
    ]
}

/// The push notification settings of a login.
#[derive(Debug, Serialize, ToSchema)]
pub struct PushView {
    /// The site's public key. Pass it as `applicationServerKey` to the browser's `PushManager.subscribe`.
    pub key: String,
    /// Whether push notifications are enabled for this login's browser.
    pub on: bool,
}

/// A `PushSubscription`, as returned by the browser.
#[derive(Debug, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct PushBody {
    /// The browser's endpoint URL at its push service.
    #[schema(max_length = 2048, format = "uri")]
    endpoint: String,
    /// Ignored. It is accepted because the browser's `toJSON()` includes it.
    #[serde(rename = "expirationTime", default)]
    _expiration_time: Option<f64>,
    #[schema(inline)]
    keys: PushKeys,
}

#[derive(Debug, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct PushKeys {
    /// The browser's public key, in URL-safe base64.
    #[schema(pattern = "^[A-Za-z0-9_-]{87}=?$")]
    p256dh: String,
    /// The secret that the browser shares with this site, in URL-safe base64.
    #[schema(pattern = "^[A-Za-z0-9_-]{22}={0,2}$")]
    auth: String,
}

/// The caller's login, and its name.
fn login_of(caller: &Caller) -> Result<(Login, String), Problem> {
    match caller.credential {
        Credential::Login(login) => Ok((login, notices::login_text(&login.token))),
        _ => Err(Problem::new(StatusCode::FORBIDDEN, "API keys cannot receive push notifications")),
    }
}

fn no_leader() -> Problem {
    Problem::unavailable("the site's routing shard has no leader right now: try again in a moment")
}

async fn show(app: Data<App>, caller: ReqData<Caller>) -> Answer<PushView> {
    let ((Login { agent, .. }, login), site, node) = (login_of(&caller)?, caller.site, app.cluster.clone());
    let found = app.on_cluster_runtime(async move {
        let key = notices::site_key(&node, site).await?.public();
        Some(PushView { key, on: notices::has(&node, site, agent, &login).await? })
    });
    found.await.flatten().map(Json).ok_or_else(no_leader)
}

/// Stores the browser's subscription, and notifies every node that the agent has enabled notifications.
async fn set(app: Data<App>, caller: ReqData<Caller>, body: Json<PushBody>) -> Answer<PushView> {
    let (Login { agent, generation, proof, .. }, login) = login_of(&caller)?;
    let (site, node) = (caller.site, app.cluster.clone());
    let PushBody { endpoint, keys: PushKeys { p256dh, auth }, .. } = body.into_inner();
    let url = endpoint.parse::<Url>().ok().filter(|_| endpoint.len() <= ENDPOINT_BYTES_MAX);
    let url = url.ok_or_else(|| Problem::refused("endpoint: must be the URL provided by the browser"))?;
    let name = read_meta(&app, |state| state.sites.get(&site).map(|row| row.name.clone()))?.unwrap_or_default();
    app.outbound
        .allowed_for(&name)
        .check_secure(&url)
        .map_err(|reason| Problem::refused(format!("endpoint: {reason}")))?;
    if BrowserKeys::parse(&p256dh, &auth).is_none() {
        return Err(Problem::refused("keys: must be the keys provided by the browser, in URL-safe base64"));
    }
    let proof = proof.map(|proof| proof.name().to_owned());
    let browser = Browser { agent, login, generation, proof, since_ms: now_ms(), endpoint, p256dh, auth };
    let stored = app.on_cluster_runtime(async move {
        let key = notices::site_key(&node, site).await?.public();
        Some((key, notices::allow(&node, site, &browser).await))
    });
    let (key, reply) = stored.await.flatten().ok_or_else(no_leader)?;
    done(reply)?;
    let _notified: Vec<(NodeId, ())> = ask_responsive(&app, &EnableNoticesRequest { agent }, PROPAGATION_TIMEOUT).await;
    Ok(Json(PushView { key, on: true }))
}

async fn remove(app: Data<App>, caller: ReqData<Caller>) -> Result<HttpResponse, Problem> {
    let ((Login { agent, .. }, login), site, node) = (login_of(&caller)?, caller.site, app.cluster.clone());
    let removed = app.on_cluster_runtime(async move { notices::forbid(&node, site, agent, &login).await });
    done(removed.await.unwrap_or(ShardReply::Unknown))?;
    Ok(HttpResponse::NoContent().finish())
}

/// Asks a node to start sending notifications to an agent.
#[derive(Debug, Serialize, Deserialize)]
pub struct EnableNoticesRequest {
    pub agent: AgentId,
}

impl PeerRequest for EnableNoticesRequest {
    const NAME: &str = "want_notices";
    type Response = ();
}
