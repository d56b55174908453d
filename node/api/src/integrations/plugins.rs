//! The routes for plug-ins. Invariant: a secret is never returned, and never sent to a host that was added after the
//! secret was set.

use super::webhooks::{self, DeadLetterPath, DeadLetters, ReplayBody};
use actix_web::web::{Data, Json, Path, Payload};
use actix_web::{HttpRequest, HttpResponse};
use cluster::meta::{MODULE_CHUNK_BYTES, PluginRow, is_valid_name};
use node_base::http::problem::Problem;
use node_base::peer_request::PeerRequest;
use node_bots::Bots;
use node_helpdesk::bots::{NamePath, batch_work, change_connector, read_file};
use node_helpdesk::tenant::Tenant;
use node_services::app::App;
use node_services::auth::access::{Access, Scope};
use node_services::http::changes;
use node_services::http::extractors::Answer;
use node_services::http::json_errors;
use node_services::http::patch::Patch;
use node_services::http::route::Route;
use node_services::http::updates::{ConnectorSnapshot, retry_on_conflict};
use node_services::plugins::{Activity, Plugin, PluginError};
use node_services::resources::checked_name;
use node_sockets::calls::ask::{ask_responsive, members};
use node_sockets::calls::meta::catch_up;
use plugins::{MODULE_BYTES_MAX, Module, Settings};
use proto::ids::{NodeId, SiteId};
use proto::log::command::{AgentRole, MetaCommand, SecretBytes};
use proto::model::connector::ConnectorKind;
use proto::model::webhook::WebhookChange;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use sha2::{Digest, Sha256};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use utoipa::ToSchema;

const SECRETS_MAX: usize = 16;
const NODES_TIMEOUT: Duration = Duration::from_secs(3);

pub(crate) fn routes() -> Vec<Route<Access>> {
    let read = Access::new(AgentRole::Admin, Scope::ReadPlugins);
    let write = Access::new(AgentRole::Admin, Scope::WritePlugins);
    vec![
        Route::get("/v1/plugins", read, "plugins list", "List plug-ins", list),
        Route::put(
            "/v1/plugins/{name}/module",
            write,
            "plugins upload",
            "Upload a plug-in's module (send the file as the body)",
            set_module,
        )
        .audited()
        .takes_file()
        .once(),
        Route::get("/v1/plugins/{name}", read, "plugins show", "Get a plug-in with its state and errors", show),
        Route::put("/v1/plugins/{name}", write, "plugins set", "Update a plug-in's settings", set).audited(),
        Route::delete("/v1/plugins/{name}", write, "plugins remove", "Delete a plug-in", remove).audited(),
        Route::get("/v1/plugins/{name}/dead", read, "plugins dead", "List a plug-in's dead letters", dead),
        Route::post("/v1/plugins/{name}/replay", write, "plugins replay", "Replay a plug-in's dead letters", replay)
            .audited(),
        Route::delete("/v1/plugins/{name}/dead/{letter}", write, "plugins forget", "Discard a dead letter", forget)
            .audited(),
    ]
}

/// Describes the request body. The handler reads it field by field.
#[derive(Serialize, ToSchema)]
pub struct PluginBody {
    #[serde(flatten)]
    settings: Settings,
    /// Secrets to set, by name. Null deletes a secret, and omitted ones stay.
    #[schema(nullable = false)]
    secrets: Option<BTreeMap<String, PluginSecret>>,
}

#[derive(Serialize, ToSchema)]
#[schema(value_type = Option<String>, format = Password)]
struct PluginSecret(Option<String>);

#[derive(Debug, Serialize, ToSchema)]
pub struct PluginView {
    name: String,
    #[serde(flatten)]
    settings: Settings,
    /// The names of the stored secrets.
    secrets: Vec<String>,
    module: PluginModule,
}

#[derive(Debug, Serialize, ToSchema)]
struct PluginModule {
    sha256: String,
    bytes: u32,
    /// A Unix timestamp in milliseconds.
    uploaded_ms: u64,
}

#[derive(Debug, Serialize, ToSchema)]
pub struct PluginList {
    /// The plug-ins, sorted by name.
    plugins: Vec<PluginView>,
}

#[derive(Debug, Serialize, ToSchema)]
#[serde(rename_all = "lowercase")]
enum PluginState {
    Running,
    Off,
    /// The plug-in failed repeatedly, and is tried again at growing intervals.
    Paused,
}

#[derive(Debug, Serialize, ToSchema)]
pub struct PluginStatus {
    #[serde(flatten)]
    plugin: PluginView,
    state: PluginState,
    /// The number of runs since the nodes started.
    calls: u64,
    /// The number of failed runs and skipped actions since the nodes started.
    failures: u64,
    /// The number of conversations whose events wait for a retry.
    retrying: usize,
    /// The number of dead letters.
    dead: usize,
    /// The last 50 errors, newest first.
    errors: Vec<PluginError>,
    /// Whether the figures of a node or a shard are missing.
    partial: bool,
}

fn view(plugin: &Plugin) -> PluginView {
    let PluginRow { module, bytes, uploaded_ms, .. } = plugin.row;
    PluginView {
        name: plugin.key.name.clone(),
        settings: plugin.settings.clone(),
        secrets: plugin.secrets.keys().cloned().collect(),
        module: PluginModule { sha256: hex::encode(module), bytes, uploaded_ms },
    }
}

async fn find(app: &App, bots: &Bots, site: SiteId, name: &str) -> Result<Arc<Plugin>, Problem> {
    catch_up(app).await;
    bots.plugins
        .named(&app.cluster, site, name)
        .ok_or_else(|| Problem::not_found("no such plug-in: upload its module first"))
}

async fn activities(app: &App, site: SiteId, name: &str) -> Vec<(NodeId, Activity)> {
    ask_responsive(app, &PluginActivityRequest { site, name: name.to_owned() }, NODES_TIMEOUT).await
}

/// Returns a changed plug-in once all reachable nodes have the change.
async fn published(app: &App, bots: &Bots, site: SiteId, name: &str) -> Answer<PluginView> {
    activities(app, site, name).await;
    Ok(Json(view(&*find(app, bots, site, name).await?)))
}

async fn list(app: Data<App>, bots: Data<Bots>, Tenant(site): Tenant) -> Answer<PluginList> {
    catch_up(&app).await;
    Ok(Json(PluginList {
        plugins: bots.plugins.of_site(&app.cluster, site).iter().map(|plugin| view(plugin)).collect(),
    }))
}

async fn show(app: Data<App>, bots: Data<Bots>, Tenant(site): Tenant, path: Path<NamePath>) -> Answer<PluginStatus> {
    let plugin = find(&app, &bots, site, &path.name).await?;
    let (shards, unreachable) = webhooks::delivery_status(&app, plugin.row.id).await;
    let (per_node, mut all) = (activities(&app, site, &path.name).await, Activity::default());
    let partial = !unreachable.is_empty() || per_node.len() < members(&app.cluster).len();
    per_node.into_iter().for_each(|(_, activity)| all.merge(activity));
    let Activity { calls, failures, is_paused, errors } = all;
    let state = match (plugin.settings.on, is_paused) {
        (false, _) => PluginState::Off,
        (true, true) => PluginState::Paused,
        (true, false) => PluginState::Running,
    };
    let retrying = shards.iter().map(|(_, state, _)| state.lags.len()).sum();
    let dead = shards.iter().map(|(_, state, _)| state.dead.len()).sum();
    Ok(Json(PluginStatus { plugin: view(&plugin), state, calls, failures, retrying, dead, errors, partial }))
}

async fn set_module(
    app: Data<App>,
    bots: Data<Bots>,
    Tenant(site): Tenant,
    path: Path<NamePath>,
    request: HttpRequest,
    body: Payload,
) -> Answer<PluginView> {
    let known = find(&app, &bots, site, checked_name(&path.name)?).await;
    let name = known.map_or_else(|_| path.name.clone(), |plugin| plugin.key.name.clone());
    let file = read_file(&request, body, MODULE_BYTES_MAX).await?;
    let check = move || Module::new(&file).map(|_| (Sha256::digest(&file).into(), file));
    let (module, file): ([u8; 32], _) = batch_work(&bots, site, check).await?.map_err(Problem::refused)?;
    for (number, chunk) in (0..).zip(file.chunks(MODULE_CHUNK_BYTES)) {
        change_connector(&app, MetaCommand::PutModuleChunk { module, number, bytes: SecretBytes(chunk.to_vec()) })
            .await?;
    }
    change_connector(&app, MetaCommand::SetPluginModule { site, name, module, bytes: file.len() as u32 }).await?;
    published(&app, &bots, site, &path.name).await
}

async fn set(
    app: Data<App>,
    bots: Data<Bots>,
    Tenant(site): Tenant,
    path: Path<NamePath>,
    Json(patch): Json<Patch<PluginBody>>,
) -> Answer<PluginView> {
    retry_on_conflict(|| try_set(&app, &bots, site, &path, patch.clone())).await
}

async fn try_set(
    app: &Data<App>,
    bots: &Data<Bots>,
    site: SiteId,
    path: &NamePath,
    mut patch: Patch<PluginBody>,
) -> Answer<PluginView> {
    let snapshot = ConnectorSnapshot::read(app, site, ConnectorKind::Plugin).await?;
    let old = find(app, bots, site, &path.name).await?;
    let changes: BTreeMap<String, Option<String>> = match patch.take("secrets") {
        // Responses list the secrets' names in an array. If a client sends that array back, ignore it.
        None | Some(Value::Null | Value::Array(_)) => BTreeMap::new(),
        Some(changes) => json_errors::from_value(&changes)?,
    };
    let settings =
        patch.ignoring(&["name", "module"]).apply(Some(&old.settings))?.validated().map_err(Problem::refused)?;
    let mut secrets = old.secrets.clone();
    secrets.retain(|name, _| !changes.contains_key(name));
    if !secrets.is_empty() && settings.hosts.iter().any(|host| !old.settings.hosts.contains(host)) {
        return Err(Problem::refused("secrets: enter all secrets again when you add a host"));
    }
    secrets.extend(changes.into_iter().filter_map(|(name, value)| Some((name, value?.trim().to_owned()))));
    if secrets.len() > SECRETS_MAX || secrets.iter().any(|(name, value)| !is_valid_name(name) || value.is_empty()) {
        return Err(Problem::refused(
            "a plug-in can have 16 secrets, each with a value and a name of 1 to 64 letters, digits or -_.@",
        ));
    }
    let secret = Some(super::encode_secrets(&secrets));
    let json = serde_json::to_string(&settings).expect("settings are plain data");
    snapshot.put(app, old.key.clone(), json, secret).await?;
    if !settings.events.is_empty() {
        // A shard without a leader starts deliveries on its own once it has one.
        webhooks::apply_to_all_shards(app, old.row.id, &WebhookChange::Begin).await;
    }
    published(app, bots, site, &path.name).await
}

/// Succeeds even if there is no such plug-in. Bots that use it skip it.
async fn remove(
    app: Data<App>,
    bots: Data<Bots>,
    Tenant(site): Tenant,
    path: Path<NamePath>,
) -> Result<HttpResponse, Problem> {
    if let Ok(plugin) = find(&app, &bots, site, &path.name).await {
        changes::record_removal(&plugin.settings);
        change_connector(&app, MetaCommand::RemoveConnector { key: plugin.key.clone() }).await?;
    }
    Ok(HttpResponse::NoContent().finish())
}

async fn dead(app: Data<App>, bots: Data<Bots>, Tenant(site): Tenant, path: Path<NamePath>) -> Answer<DeadLetters> {
    webhooks::dead_letters(&app, find(&app, &bots, site, &path.name).await?.row.id).await
}

async fn replay(
    app: Data<App>,
    bots: Data<Bots>,
    Tenant(site): Tenant,
    path: Path<NamePath>,
    body: Json<ReplayBody>,
) -> Result<HttpResponse, Problem> {
    webhooks::replay_dead_letters(&app, find(&app, &bots, site, &path.name).await?.row.id, &body).await
}

async fn forget(
    app: Data<App>,
    bots: Data<Bots>,
    Tenant(site): Tenant,
    path: Path<DeadLetterPath>,
) -> Result<HttpResponse, Problem> {
    webhooks::delete_dead_letter(&app, find(&app, &bots, site, &path.name).await?.row.id, &path.letter).await
}

/// Requests a plug-in's runs and errors on a node.
#[derive(Debug, Serialize, Deserialize)]
pub struct PluginActivityRequest {
    pub site: SiteId,
    pub name: String,
}

impl PeerRequest for PluginActivityRequest {
    const NAME: &str = "plugin_activity";
    type Response = Activity;
}
