//! The routes for bots' HTTP actions.
//! Invariant: a header's value is never returned, and is sent only to the origin that it was entered for.

use super::{NamePath, change_connector};
use crate::tenant::Tenant;
use actix_web::HttpResponse;
use actix_web::http::StatusCode;
use actix_web::web::{Data, Json, Path};
use bots::{ActionOutcome, ActionResult, HttpAction, KnowledgeBase, Method};
use knowledge::Entry;
use node_base::http::problem::Problem;
use node_base::util::secrets::mint_plain_token;
use node_bots::Bots;
use node_bots::actions::{StoredAction, check_headers};
use node_services::app::App;
use node_services::auth::access::{Access, Scope, Who};
use node_services::http::changes;
use node_services::http::extractors::Answer;
use node_services::http::patch::Patch;
use node_services::http::route::Route;
use node_services::http::updates::{ConnectorSnapshot, retry_on_conflict};
use node_services::resources::checked_name;
use node_sockets::calls::meta::catch_up;
use proto::ids::SiteId;
use proto::log::command::{AgentRole, MetaCommand, SecretBytes};
use proto::model::connector::{ConnectorKey, ConnectorKind};
use serde::{Deserialize, Serialize};
use serde_json::Value;
use std::collections::BTreeMap;
use url::Url;
use utoipa::ToSchema;

/// Maximum length of a test's value, in bytes. A flow's values have the same limit.
const VALUE_BYTES_MAX: usize = 200;
/// A test returns this much of the response.
const SHOWN_BODY_BYTES_MAX: usize = 4 << 10;

pub fn routes() -> Vec<Route<Access>> {
    let read = read_access();
    let write = write_access();
    vec![
        Route::get("/v1/bot-actions", read, "actions list", "List bot actions", list),
        Route::put("/v1/bot-actions/{name}", write, "actions set", "Create or update a bot action", set).audited(),
        Route::delete("/v1/bot-actions/{name}", write, "actions remove", "Delete a bot action", remove).audited(),
        Route::post(
            "/v1/bot-actions/{name}/test",
            write,
            "actions test",
            "Send a bot action's request as a test",
            test,
        )
        .audited(),
    ]
}

/// Describes the request body. The handler reads it field by field.
#[derive(Serialize, ToSchema)]
pub struct BotActionBody {
    #[serde(flatten)]
    pub settings: HttpAction,
    #[serde(default)]
    #[schema(schema_with = headers_schema)]
    pub headers: Option<BTreeMap<String, String>>,
}

/// The values are passwords, so the audit log keeps no hash of the body.
fn headers_schema() -> utoipa::openapi::Object {
    use utoipa::openapi::{KnownFormat, ObjectBuilder, SchemaFormat, Type};
    let value =
        ObjectBuilder::new().schema_type(Type::String).format(Some(SchemaFormat::KnownFormat(KnownFormat::Password)));
    let about =
        "Up to 8 secret headers, by name. Omitted ones stay. Null deletes one, and an empty object deletes all.";
    ObjectBuilder::new().description(Some(about)).additional_properties(Some(value)).build()
}

#[derive(Debug, Serialize, ToSchema)]
pub struct BotActionView {
    pub name: String,
    #[serde(flatten)]
    pub settings: HttpAction,
    pub header_names: Vec<String>,
}

#[derive(Debug, Serialize, ToSchema)]
pub struct BotActionList {
    /// The actions, sorted by name.
    pub actions: Vec<BotActionView>,
}

#[derive(Debug, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct BotActionTestBody {
    /// A value of up to 200 bytes for each variable of the request, such as `identity.user`.
    pub variables: BTreeMap<String, String>,
}

#[derive(Debug, Default, Serialize, ToSchema)]
pub struct BotActionTest {
    /// The status of the response, or null if there was none.
    pub status: Option<u16>,
    /// Why there was no response.
    pub error: Option<String>,
    /// The action's results. Empty unless the status is 2xx.
    pub results: Vec<BotActionTestResult>,
    /// The first 4 KiB of the response.
    pub body: String,
}

#[derive(Debug, Serialize, ToSchema)]
pub struct BotActionTestResult {
    pub name: String,
    /// Null if the response has no usable value at the result's pointer.
    pub value: Option<String>,
}

pub(super) fn read_access() -> Access {
    Access::new(AgentRole::Supervisor, Scope::ReadActions)
}

fn write_access() -> Access {
    Access::new(AgentRole::Admin, Scope::WriteActions)
}

/// An entry decides what an action receives and shows, so changing that needs the right to change actions.
pub(super) fn check_call(who: &Who, base: &KnowledgeBase, name: &str, entry: &Entry) -> Result<(), Problem> {
    if entry.changes_call(base.entries.get(name)) && !write_access().allows(who) {
        let text = format!("{name}: to set or change an entry that calls an action, a key needs actions:write");
        return Err(Problem::new(StatusCode::FORBIDDEN, text));
    }
    Ok(())
}

fn view(StoredAction { name, settings, headers }: StoredAction) -> BotActionView {
    BotActionView { name, settings, header_names: headers.into_keys().collect() }
}

async fn list(app: Data<App>, bots: Data<Bots>, Tenant(site): Tenant) -> Answer<BotActionList> {
    catch_up(&app).await;
    Ok(Json(BotActionList { actions: bots.actions(site).into_iter().map(view).collect() }))
}

async fn set(
    app: Data<App>,
    bots: Data<Bots>,
    Tenant(site): Tenant,
    path: Path<NamePath>,
    Json(patch): Json<Patch<BotActionBody>>,
) -> Answer<BotActionView> {
    retry_on_conflict(|| try_set(&app, &bots, site, &path, patch.clone())).await
}

async fn try_set(
    app: &Data<App>,
    bots: &Data<Bots>,
    site: SiteId,
    path: &NamePath,
    mut patch: Patch<BotActionBody>,
) -> Answer<BotActionView> {
    let snapshot = ConnectorSnapshot::read(app, site, ConnectorKind::Action).await?;
    let existing = bots.action(site, checked_name(&path.name)?);
    let old = existing.unwrap_or_else(|| StoredAction { name: path.name.clone(), ..StoredAction::default() });
    let changes: Option<BTreeMap<String, Option<String>>> =
        serde_json::from_value(patch.take("headers").unwrap_or_default())
            .map_err(|_| Problem::bad_request("headers must be an object of strings"))?;
    let settings: HttpAction = patch.ignoring(&["name", "header_names"]).apply(Some(&old.settings))?;
    settings.validate().map_err(Problem::refused)?;
    let sample = settings.request(&|_| Some("x".to_owned())).map_err(Problem::refused)?;
    let url = Url::parse(&sample.url).ok().filter(|_| !sample.url.contains(char::is_whitespace));
    let url = url.ok_or_else(|| Problem::refused("url must be a complete URL, without spaces"))?;
    app.outbound
        .allowed_for(&bots.site_name(site))
        .check(&url)
        .map_err(|reason| Problem::refused(format!("url: {reason}")))?;
    let is_same_origin = Url::parse(&old.settings.url).is_ok_and(|old| old.origin() == url.origin());
    let mut headers = old.headers;
    if let Some(changes) = &changes {
        headers.retain(|name, _| !changes.is_empty() && !changes.keys().any(|given| given.eq_ignore_ascii_case(name)));
    }
    if !headers.is_empty() && !is_same_origin {
        return Err(Problem::refused("headers: enter the headers again when you change the URL's host"));
    }
    headers.extend(changes.into_iter().flatten().filter_map(|(name, value)| Some((name, value?))));
    let action = StoredAction { name: old.name, settings, headers };
    check_headers(&action.headers).map_err(Problem::refused)?;
    let key = ConnectorKey { site, kind: ConnectorKind::Action, name: action.name.clone() };
    let settings = serde_json::to_string(&action.settings).expect("settings are plain data");
    // The headers are always written with their URL, so that a concurrent change cannot pair them with another.
    let secret =
        if action.headers.is_empty() { Vec::new() } else { serde_json::to_vec(&action.headers).expect("plain data") };
    snapshot.put(app, key, settings, Some(SecretBytes(secret))).await?;
    Ok(Json(view(action)))
}

/// Sends the real request, because only the receiver can show whether the settings work.
async fn test(
    app: Data<App>,
    bots: Data<Bots>,
    Tenant(site): Tenant,
    path: Path<NamePath>,
    Json(BotActionTestBody { variables }): Json<BotActionTestBody>,
) -> Answer<BotActionTest> {
    catch_up(&app).await;
    let action = bots.action(site, checked_name(&path.name)?).ok_or_else(|| Problem::not_found("no such action"))?;
    let used = action.settings.variables().map_err(Problem::refused)?;
    if variables.iter().any(|(name, value)| !used.contains(name) || value.len() > VALUE_BYTES_MAX) {
        return Err(Problem::refused("variables: use only the action's variables, each with up to 200 bytes"));
    }
    let request = action.settings.request(&|name| variables.get(name).cloned()).map_err(Problem::refused)?;
    let key = mint_plain_token("test").map_err(|_| Problem::fault("failed to generate random bytes"))?;
    let key = (request.method != Method::Get).then(|| key.expose().to_owned());
    let (status, body) = match Box::pin(bots.send_action(site, &action, request, key)).await {
        ActionOutcome::Response { status, body } => (status, body),
        ActionOutcome::Failed(error) => return Ok(Json(BotActionTest { error: Some(error), ..Default::default() })),
    };
    let json: Value = serde_json::from_slice(&body).unwrap_or_default();
    let read = |ActionResult { name, .. }: &ActionResult| BotActionTestResult {
        name: name.clone(),
        value: action.settings.result(&json, name),
    };
    let results = action.settings.results.iter().filter(|_| (200..300).contains(&status)).map(read).collect();
    let body = String::from_utf8_lossy(&body[..body.len().min(SHOWN_BODY_BYTES_MAX)]).into_owned();
    Ok(Json(BotActionTest { status: Some(status), error: None, results, body }))
}

/// Succeeds even if there is no such action. Entries that call it hand off.
async fn remove(
    app: Data<App>,
    bots: Data<Bots>,
    Tenant(site): Tenant,
    path: Path<NamePath>,
) -> Result<HttpResponse, Problem> {
    catch_up(&app).await;
    if let Some(StoredAction { name, settings, .. }) = bots.action(site, checked_name(&path.name)?) {
        changes::record_removal(&settings);
        let key = ConnectorKey { site, kind: ConnectorKind::Action, name };
        change_connector(&app, MetaCommand::RemoveConnector { key }).await?;
    }
    Ok(HttpResponse::NoContent().finish())
}
