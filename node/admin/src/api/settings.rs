//! The routes for the cluster's settings, and the stream that reports changes.
//! Invariant: values are checked before they are stored.

use actix_web::web::{Bytes, Data, Json, Path};
use actix_web::{HttpMessage, HttpRequest, HttpResponse};
use node_base::http::problem::Problem;
use node_base::settings::{Kind, LOG_FILTER, Setting, all_settings, find_setting};
use node_services::app::App;
use node_services::auth::credentials::Permit;
use node_services::http::changes;
use node_services::http::extractors::Answer;
use node_services::http::route::Route;
use node_sockets::calls::meta::{propose, read_meta};
use proto::log::command::{MetaCommand, Role};
use serde::{Deserialize, Serialize};
use std::time::Duration;
use utoipa::ToSchema;

/// How often an idle stream sends a keepalive, so that a dead client is detected.
const KEEPALIVE_INTERVAL: Duration = Duration::from_secs(15);

pub(crate) fn routes() -> Vec<Route> {
    vec![
        Route::get("/admin/v1/settings", Role::Monitor, "settings list", "List cluster settings", list),
        Route::get(
            "/admin/v1/settings/watch",
            Role::Monitor,
            "settings watch",
            "Stream the current settings and every change",
            watch,
        )
        .sends(&["text/event-stream"]),
        Route::get("/admin/v1/settings/{name}", Role::Monitor, "settings show", "Get a setting", get_setting),
        Route::put("/admin/v1/settings/{name}", Role::Operator, "settings set", "Update a setting on all nodes", set)
            .audited(),
        Route::delete(
            "/admin/v1/settings/{name}",
            Role::Operator,
            "settings unset",
            "Reset a setting to its default",
            unset,
        )
        .audited(),
    ]
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, ToSchema)]
#[serde(rename_all = "lowercase")]
pub enum SettingType {
    Number,
    /// A log filter.
    Filter,
    /// One of the values listed in `about`.
    Choice,
}

/// A cluster setting.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, ToSchema)]
pub struct SettingView {
    #[schema(example = "drain_over_s")]
    pub name: String,
    /// The configured value. Null if the setting is unset.
    pub value: Option<String>,
    /// The default value. Null if each node uses its own flag.
    pub default: Option<String>,
    #[serde(rename = "type")]
    pub kind: SettingType,
    pub least: Option<u64>,
    pub most: Option<u64>,
    pub about: String,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, ToSchema)]
pub struct Settings {
    pub settings: Vec<SettingView>,
}

fn view(setting: &Setting, value: Option<String>) -> SettingView {
    let (kind, least, most) = match setting.kind {
        Kind::Number { least, most } => (SettingType::Number, Some(least), Some(most)),
        Kind::Filter => (SettingType::Filter, None, None),
        Kind::Choice(_) | Kind::Zone => (SettingType::Choice, None, None),
    };
    let default = setting.default.map(str::to_owned);
    SettingView { name: setting.name.into(), value, default, kind, least, most, about: setting.about.into() }
}

fn all(app: &App) -> Result<Settings, Problem> {
    read_meta(app, |state| {
        let value = |setting: &Setting| state.setting(setting.name).map(str::to_owned);
        Settings { settings: all_settings().map(|setting| view(setting, value(setting))).collect() }
    })
}

async fn list(app: Data<App>) -> Answer<Settings> {
    all(&app).map(Json)
}

async fn get_setting(app: Data<App>, name: Path<String>) -> Answer<SettingView> {
    let setting = find_setting(&name)?;
    let value = read_meta(&app, |state| state.setting(setting.name).map(str::to_owned))?;
    Ok(Json(view(setting, value)))
}

#[derive(Debug, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct SettingBody {
    /// The new value. In JSON, it is always a string.
    #[schema(max_length = 256, example = "9")]
    pub value: String,
}

async fn set(app: Data<App>, name: Path<String>, body: Json<SettingBody>) -> Answer<SettingView> {
    let setting = find_setting(&name)?;
    let value = body.into_inner().value;
    setting.check(&value)?;
    record_change(&app, setting, Some(&value))?;
    propose(&app, MetaCommand::SetSetting { name: setting.name.into(), value: Some(value.clone()) }).await?;
    Ok(Json(view(setting, Some(value))))
}

async fn unset(app: Data<App>, name: Path<String>) -> Result<HttpResponse, Problem> {
    let setting = find_setting(&name)?;
    record_change(&app, setting, None)?;
    propose(&app, MetaCommand::SetSetting { name: setting.name.into(), value: None }).await?;
    Ok(HttpResponse::NoContent().finish())
}

fn record_change(app: &App, setting: &Setting, value: Option<&str>) -> Result<(), Problem> {
    let before = read_meta(app, |state| serde_json::json!({ "setting": state.setting(setting.name) }))?;
    changes::record(&before, &serde_json::json!({ "setting": value }));
    Ok(())
}

/// Sends all settings at once, and again after each change, as server-sent events.
async fn watch(app: Data<App>, request: HttpRequest) -> Result<HttpResponse, Problem> {
    let permit = request.extensions().get::<Permit>().copied().ok_or_else(node_sockets::calls::meta::unexpected)?;
    let slot = app.streams.operators.clone().try_acquire_owned();
    let slot = slot.map_err(|_| {
        Problem::unavailable("too many clients are watching the settings: close a stream, or try again later")
    })?;
    let changes = app.cluster.watch_meta();
    let changes =
        changes.ok_or_else(|| Problem::unavailable("this node is still joining the cluster: try again in a moment"))?;
    let first = (app, changes, None::<Settings>, slot);
    let events =
        futures_util::stream::unfold((first, permit), |((app, mut changes, last_sent, slot), mut permit)| async move {
            loop {
                changes.mark_unchanged();
                if !permit.is_still_valid(&app).await {
                    return None;
                }
                let current = all(&app).ok()?;
                if last_sent.as_ref() != Some(&current) {
                    let data = serde_json::to_string(&current).ok()?;
                    let event = Bytes::from(format!("event: settings\ndata: {data}\n\n"));
                    return Some((
                        Ok::<_, std::convert::Infallible>(event),
                        ((app, changes, Some(current), slot), permit),
                    ));
                }
                match tokio::time::timeout(KEEPALIVE_INTERVAL, changes.changed()).await {
                    Ok(Ok(())) => {}
                    Ok(Err(_)) => return None,
                    Err(_) => {
                        let keepalive = Bytes::from_static(b": still there\n\n");
                        return Some((Ok(keepalive), ((app, changes, last_sent, slot), permit)));
                    }
                }
            }
        });
    Ok(HttpResponse::Ok()
        .content_type("text/event-stream")
        .insert_header(("cache-control", "no-store"))
        .streaming(events))
}

/// Applies the setting `log_filter` to this node, now and after each change.
pub async fn watch_log_filter(app: Data<App>) {
    let mut applied = None;
    loop {
        // A node that has just joined has no replica of the meta group yet.
        let Some(mut changes) = app.cluster.watch_meta() else {
            tokio::time::sleep(Duration::from_millis(500)).await;
            continue;
        };
        loop {
            changes.mark_unchanged();
            let set = app.cluster.with_meta(|state| state.setting(LOG_FILTER).map(str::to_owned)).flatten();
            if set != applied {
                if let Err(error) = node_base::telemetry::set_filter(set.as_deref()) {
                    tracing::warn!(error, "invalid log_filter setting; keeping the current filter");
                }
                applied = set;
            }
            if changes.changed().await.is_err() {
                break;
            }
        }
    }
}
