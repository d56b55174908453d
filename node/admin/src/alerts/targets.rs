//! The admin routes for alert targets, which the meta group stores as connectors.
//! Invariant: a target's URL and secret are in the connector's secret, so no response or backup contains them.

use super::delivery::{self, NO_SITE};
use super::{Alert, Topic};
use actix_web::HttpResponse;
use actix_web::web::{Data, Json, Path};
use cluster::meta::MetaState;
use node_base::http::problem::Problem;
use node_base::telemetry::warnings::Warning;
use node_services::app::App;
use node_services::http::extractors::Answer;
use node_services::http::patch::Patch;
use node_services::http::route::Route;
use node_services::http::updates::{ConnectorSnapshot, retry_on_conflict};
use node_sockets::calls::meta::{catch_up, propose, read_meta};
use proto::log::command::Role::{Admin, Monitor, Operator};
use proto::log::command::{MetaCommand, SecretBytes};
use proto::model::audit::OPERATORS;
use proto::model::connector::{ConnectorKey, ConnectorKind};
use serde::{Deserialize, Serialize};
use serde_json::json;
use url::Url;
use utoipa::ToSchema;

const URL_BYTES_MAX: usize = 2_048;
const SECRET_BYTES_MAX: usize = 256;

/// The kind of receiver: a WeCom group bot, a Feishu group bot, or a webhook.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "lowercase")]
pub(super) enum AlertFormat {
    Wecom,
    Feishu,
    Webhook,
}

/// The content of the connector's secret.
#[derive(PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(super) struct Target {
    pub name: String,
    pub format: AlertFormat,
    pub url: String,
    pub secret: Option<String>,
}

/// The connector's settings.
#[derive(Serialize, Deserialize)]
struct Summary {
    format: AlertFormat,
    host: String,
}

#[derive(Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
struct AlertTargetBody {
    format: AlertFormat,
    /// The URL that receives the alerts. It is never returned.
    #[schema(max_length = 2048)]
    url: String,
    /// Signs the alerts: a Feishu bot's signature secret, or a `whsec_` secret for a webhook. An empty text removes it.
    #[schema(max_length = 256, format = "password", write_only, nullable = false)]
    secret: Option<String>,
}

#[derive(Serialize, ToSchema)]
struct AlertTarget {
    name: String,
    format: AlertFormat,
    /// The host of the URL.
    host: String,
    /// False after a restore from a backup, until the target is set again.
    has_url: bool,
}

#[derive(Serialize, ToSchema)]
struct AlertTargets {
    targets: Vec<AlertTarget>,
}

pub(crate) fn routes() -> Vec<Route> {
    let (target_path, test_path) = ("/admin/v1/alerts/{name}", "/admin/v1/alerts/{name}/test");
    vec![
        Route::get("/admin/v1/alerts", Monitor, "alerts list", "List alert targets", list),
        Route::put(target_path, Admin, "alerts set", "Create or update an alert target", set).audited(),
        Route::delete(target_path, Admin, "alerts remove", "Remove an alert target", remove).audited(),
        Route::post(test_path, Operator, "alerts test", "Send a test alert", test).audited(),
    ]
}

/// The targets that have a URL.
pub(super) fn usable(state: &MetaState) -> Vec<Target> {
    let all = state.connectors_of(OPERATORS, ConnectorKind::Alert);
    all.filter_map(|(key, _)| serde_json::from_slice(&state.connector_secrets.get(key)?.secret.0).ok()).collect()
}

/// Returns a warning that lists the targets whose URL was lost in a restore.
pub(crate) fn missing_url_warning(state: &MetaState) -> Option<Warning> {
    let keys = state.connectors_of(OPERATORS, ConnectorKind::Alert).map(|(key, _)| key);
    let names: Vec<String> =
        keys.filter(|key| !state.connector_secrets.contains_key(key)).map(|key| key.name.clone()).collect();
    (!names.is_empty()).then_some(Warning::AlertTargets { names })
}

async fn list(app: Data<App>) -> Answer<AlertTargets> {
    read_meta(&app, |state| {
        let view = |(key, settings): (&ConnectorKey, &str)| {
            let Summary { format, host } = serde_json::from_str(settings).ok()?;
            Some(AlertTarget {
                name: key.name.clone(),
                format,
                host,
                has_url: state.connector_secrets.contains_key(key),
            })
        };
        Json(AlertTargets { targets: state.connectors_of(OPERATORS, ConnectorKind::Alert).filter_map(view).collect() })
    })
}

async fn set(app: Data<App>, name: Path<String>, patch: Json<Patch<AlertTargetBody>>) -> Answer<AlertTarget> {
    retry_on_conflict(|| try_set(&app, name.to_string(), &patch)).await
}

async fn try_set(app: &App, name: String, patch: &Patch<AlertTargetBody>) -> Answer<AlertTarget> {
    let snapshot = ConnectorSnapshot::read(app, OPERATORS, ConnectorKind::Alert).await?;
    let stored = read_meta(app, usable)?.into_iter().find(|target| target.name == name);
    let stored = stored.map(|Target { format, url, secret, .. }| AlertTargetBody { format, url, secret });
    let AlertTargetBody { format, url, secret } = patch.apply(stored.as_ref())?;
    let secret = secret.filter(|secret| !secret.is_empty());
    let url = Some(url).filter(|url| url.len() <= URL_BYTES_MAX).and_then(|url| Url::parse(&url).ok());
    let url = url.ok_or_else(|| Problem::refused("url must be a URL of at most 2048 bytes"))?;
    app.outbound.allowed_for(NO_SITE).check(&url).map_err(Problem::refused)?;
    secret.iter().try_for_each(|secret| check_secret(format, secret)).map_err(Problem::refused)?;
    let host = url.host_str().unwrap_or_default().to_owned();
    let settings = json!(Summary { format, host: host.clone() }).to_string();
    let target = Target { name: name.clone(), format, url: url.into(), secret };
    let secret = Some(SecretBytes(json!(target).to_string().into_bytes()));
    snapshot.put(app, key(&name), settings, secret).await?;
    Ok(Json(AlertTarget { name, format, host, has_url: true }))
}

async fn remove(app: Data<App>, name: Path<String>) -> Result<HttpResponse, Problem> {
    catch_up(&app).await;
    if !read_meta(&app, |state| state.connectors.contains_key(&key(&name)))? {
        return Err(Problem::not_found("no such alert target"));
    }
    propose(&app, MetaCommand::RemoveConnector { key: key(&name) }).await?;
    catch_up(&app).await;
    Ok(HttpResponse::NoContent().finish())
}

async fn test(app: Data<App>, name: Path<String>) -> Result<HttpResponse, Problem> {
    catch_up(&app).await;
    let target = read_meta(&app, usable)?.into_iter().find(|target| target.name == *name);
    let target = target.ok_or_else(|| Problem::not_found("no such alert target, or it has no URL"))?;
    let sent = delivery::send(&app, &target, &Alert { topic: Topic::Test, problems: Vec::new() }).await;
    sent.map_err(|why| Problem::refused(format!("the alert was not delivered: {why}")))?;
    Ok(HttpResponse::NoContent().finish())
}

fn check_secret(format: AlertFormat, secret: &str) -> Result<(), &'static str> {
    match format {
        _ if !(1..=SECRET_BYTES_MAX).contains(&secret.len()) => Err("secret must be 1 to 256 bytes"),
        AlertFormat::Wecom => Err("a WeCom bot has no secret: its key is part of the URL"),
        AlertFormat::Webhook if delivery::webhook_key(secret).is_none() => {
            Err("secret must be whsec_ followed by 24 to 64 bytes in Base64")
        }
        AlertFormat::Feishu | AlertFormat::Webhook => Ok(()),
    }
}

fn key(name: &str) -> ConnectorKey {
    ConnectorKey { site: OPERATORS, kind: ConnectorKind::Alert, name: name.to_owned() }
}
