//! The routes for LLM connectors.
//! Invariant: an API key is never returned, and is sent only to the host that it was entered for.

use super::{NamePath, change_connector, current_base, run};
use crate::tenant::Tenant;
use actix_web::HttpResponse;
use actix_web::web::{Data, Json, Path};
use chat::text::is_same;
use llm::{Call, Endpoint, Question, Source, Turn};
use node_base::http::problem::Problem;
use node_bots::Bots;
use node_bots::llm_calls::{LastError, Llm, Purpose};
use node_bots::settings::LlmSettings;
use node_services::app::App;
use node_services::auth::access::{Access, Scope};
use node_services::http::changes;
use node_services::http::extractors::Answer;
use node_services::http::patch::Patch;
use node_services::http::route::Route;
use node_services::http::updates::{ConnectorSnapshot, retry_on_conflict};
use node_services::resources::{checked_name, write_many};
use node_sockets::calls::meta::catch_up;
use proto::ids::SiteId;
use proto::log::command::{AgentRole, MetaCommand, SecretBytes};
use proto::model::connector::{ConnectorKey, ConnectorKind};
use proto::model::resources::{Item, ItemKind};
use proto::version::Feature;
use serde::Serialize;
use serde_json::Value;
use std::time::Instant;
use url::Url;
use utoipa::ToSchema;

pub fn routes() -> Vec<Route<Access>> {
    let read = Access::new(AgentRole::Supervisor, Scope::ReadLlms);
    // Like a webhook, a connector sends conversations to a URL that its creator chooses.
    let write = Access::new(AgentRole::Admin, Scope::WriteLlms);
    vec![
        Route::get("/v1/connectors", read, "connectors list", "List LLM connectors", list),
        Route::put("/v1/connectors/{name}", write, "connectors set", "Create or update an LLM connector", set)
            .audited(),
        Route::delete("/v1/connectors/{name}", write, "connectors remove", "Delete an LLM connector", remove).audited(),
        Route::post("/v1/connectors/{name}/test", write, "connectors test", "Test the connection to an LLM", test)
            .audited()
            .once(),
    ]
}

/// Describes the request body. The handler reads it field by field.
#[derive(Serialize, ToSchema)]
pub struct ConnectorBody {
    #[serde(flatten)]
    pub settings: LlmSettings,
    /// The service's API key. If omitted, the stored key stays. An empty text removes it.
    #[schema(format = Password, max_length = 4096, nullable = false)]
    pub key: Option<String>,
}

#[derive(Debug, Serialize, ToSchema)]
pub struct ConnectorView {
    pub name: String,
    /// Always `llm`.
    pub kind: &'static str,
    #[serde(flatten)]
    pub settings: LlmSettings,
    pub has_key: bool,
    /// The tokens used since midnight (UTC).
    pub tokens_today: u64,
    /// The most recent failed call since the settings were saved.
    pub last_error: Option<LastError>,
}

#[derive(Debug, Serialize, ToSchema)]
pub struct ConnectorList {
    /// The connectors, sorted by name.
    pub connectors: Vec<ConnectorView>,
}

#[derive(Debug, Serialize, ToSchema)]
pub struct ConnectorTest {
    pub ok: bool,
    /// How long the request took, in milliseconds.
    pub ms: u64,
    pub error: Option<String>,
}

fn view(bots: &Bots, site: SiteId, Llm { name, settings, key }: Llm, errors: &[Item]) -> ConnectorView {
    let stored = errors.iter().find(|item| item.name == LastError::name(&name));
    let last_error = stored.and_then(|item| serde_json::from_str(&item.text).ok());
    let tokens_today = bots.site(site).tokens_today(&name);
    ConnectorView { name, kind: "llm", settings, has_key: !key.is_empty(), tokens_today, last_error }
}

async fn clear_last_error(app: &App, site: SiteId, name: &str) -> Result<(), Problem> {
    write_many(app, site, LastError::KIND, vec![(LastError::name(name), None)]).await
}

/// A question as a bot asks it, so that the test fails where the bot would. It has no data of the site.
fn test_question() -> Question {
    let text = "I bought shoes three weeks ago and wore them once. Can I still return them?";
    let answer = "You can return unused items within 30 days. For used items, we offer store credit.";
    Question {
        history: vec![Turn { from_visitor: true, text: text.into() }],
        sources: vec![Source::new("Returns", answer)],
        allow_unsourced: true,
        ..Question::default()
    }
}

async fn find(app: &App, bots: &Bots, site: SiteId, name: &str) -> Option<Llm> {
    catch_up(app).await;
    bots.llms(site).into_iter().find(|llm| is_same(&llm.name, name))
}

async fn list(app: Data<App>, bots: Data<Bots>, Tenant(site): Tenant) -> Answer<ConnectorList> {
    catch_up(&app).await;
    current_base(&app, &bots, site).await?;
    let errors =
        run(&app, &bots, site, |bots, site| async move { bots.resources(site.id, LastError::KIND).await }).await?;
    let connectors = bots.llms(site).into_iter().map(|llm| view(&bots, site, llm, &errors)).collect();
    Ok(Json(ConnectorList { connectors }))
}

async fn set(
    app: Data<App>,
    bots: Data<Bots>,
    Tenant(site): Tenant,
    path: Path<NamePath>,
    Json(patch): Json<Patch<ConnectorBody>>,
) -> Answer<ConnectorView> {
    retry_on_conflict(|| try_set(&app, &bots, site, &path, patch.clone())).await
}

async fn try_set(
    app: &Data<App>,
    bots: &Data<Bots>,
    site: SiteId,
    path: &NamePath,
    mut patch: Patch<ConnectorBody>,
) -> Answer<ConnectorView> {
    let snapshot = ConnectorSnapshot::read(app, site, ConnectorKind::Llm).await?;
    let existing = find(app, bots, site, checked_name(&path.name)?).await;
    let mut old = existing.unwrap_or_else(|| Llm {
        name: path.name.clone(),
        settings: LlmSettings::default(),
        key: String::new(),
    });
    let new_key = match patch.take("key") {
        None | Some(Value::Null) => None,
        Some(Value::String(key)) => Some(key.trim().to_owned()),
        Some(_) => return Err(Problem::bad_request("key must be a string")),
    };
    // `extra` is one value, because a null in it removes a field from the requests to the LLM.
    match patch.take("extra") {
        None => {}
        Some(Value::Null) => old.settings.extra.clear(),
        Some(Value::Object(extra)) => old.settings.extra = extra,
        Some(_) => return Err(Problem::bad_request("extra must be an object")),
    }
    let read_only = ["name", "kind", "has_key", "tokens_today", "last_error"];
    let mut settings: LlmSettings = patch.ignoring(&read_only).apply(Some(&old.settings))?;
    if !settings.mask {
        app.cluster.require(Feature::LlmMask).map_err(Problem::refused)?;
    }
    (settings.url, settings.model) = (settings.url.trim().to_owned(), settings.model.trim().to_owned());
    let url = Url::parse(&settings.url)
        .map_err(|_| Problem::refused("url must be a complete URL, such as https://llm.example.com/v1"))?;
    app.outbound
        .allowed_for(&bots.site_name(site))
        .check(&url)
        .map_err(|reason| Problem::refused(format!("url: {reason}")))?;
    if new_key.is_none()
        && !old.key.is_empty()
        && Url::parse(&old.settings.url).is_ok_and(|old| old.origin() != url.origin())
    {
        return Err(Problem::refused("key: enter the key again when you change the URL's host"));
    }
    let llm = Llm { name: old.name, settings, key: new_key.clone().unwrap_or(old.key) };
    let LlmSettings { format, url, model, extra, .. } = llm.settings.clone();
    let endpoint = Endpoint { format, url, model, key: llm.key.clone(), extra, ..Endpoint::default() };
    Call::ping(&endpoint).map_err(|error| Problem::refused(error.to_string()))?;
    let key = ConnectorKey { site, kind: ConnectorKind::Llm, name: llm.name.clone() };
    let settings = llm.settings.to_stored();
    let secret = new_key.map(|key| SecretBytes(key.into_bytes()));
    snapshot.put(app, key, settings, secret).await?;
    // The settings are saved, so a desk without a leader only leaves an old error on display.
    drop(clear_last_error(app, site, &llm.name).await);
    Ok(Json(view(bots, site, llm, &[])))
}

/// Succeeds even if there is no such connector. Bots that use it skip their LLM step.
async fn remove(
    app: Data<App>,
    bots: Data<Bots>,
    Tenant(site): Tenant,
    path: Path<NamePath>,
) -> Result<HttpResponse, Problem> {
    if let Some(Llm { name, settings, .. }) = find(&app, &bots, site, checked_name(&path.name)?).await {
        changes::record_removal(&settings);
        write_many(&app, site, ItemKind::TokenCount, vec![(name.clone(), None)]).await?;
        clear_last_error(&app, site, &name).await?;
        change_connector(
            &app,
            MetaCommand::RemoveConnector { key: ConnectorKey { site, kind: ConnectorKind::Llm, name } },
        )
        .await?;
    }
    Ok(HttpResponse::NoContent().finish())
}

async fn test(app: Data<App>, bots: Data<Bots>, Tenant(site): Tenant, path: Path<NamePath>) -> Answer<ConnectorTest> {
    let llm = find(&app, &bots, site, &path.name).await.ok_or_else(|| Problem::not_found("no such connector"))?;
    let started = Instant::now();
    let ask = |bots: std::sync::Arc<Bots>, site: std::sync::Arc<node_bots::Site>| async move {
        let question = test_question();
        let call = bots.call_llm(&site, &llm, Purpose::Test, |endpoint| Call::answer(endpoint, &question), |_| {});
        Some(Box::pin(call).await)
    };
    let error = run(&app, &bots, site, ask).await?.err().map(|error| error.to_string());
    Ok(Json(ConnectorTest { ok: error.is_none(), ms: started.elapsed().as_millis() as u64, error }))
}
