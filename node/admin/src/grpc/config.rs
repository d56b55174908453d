//! Reads and writes the settings of the cluster or of a site as names and values, with a revision.

use actix_web::HttpResponse;
use actix_web::web::{Data, Json, ReqData};
use cluster::meta::{CLUSTER_SETTINGS, MetaState, STALE_REVISION};
use grpc::Config;
use node_api::settings::site;
use node_base::http::problem::Problem;
use node_base::settings::Setting;
use node_services::app::App;
use node_services::auth::access::Caller;
use node_services::http::changes::record;
use node_services::http::json_errors;
use node_sockets::calls::meta::{self, META_TIMEOUT, propose, read_meta};
use proto::ids::SiteId;
use proto::log::command::{ConfigChange, MetaCommand};
use serde_json::{Value, json};
use std::collections::BTreeMap;

type Values = BTreeMap<String, String>;

/// The only site setting that can have no value.
const NULLABLE: &str = "archive_files_after_hours";

/// Waits until this node has every acknowledged change, so that a client that switches to another node never sees an
/// older revision.
pub async fn catch_up(app: &App) -> Result<(), Problem> {
    let node = app.cluster.clone();
    if app.on_cluster_runtime(async move { node.meta_catch_up(META_TIMEOUT).await }).await != Some(true) {
        return Err(Problem::unavailable("this node cannot reach a majority of the cluster: try another node"));
    }
    Ok(())
}

pub fn read(app: &App, site: SiteId) -> Result<Config, Problem> {
    read_meta(app, |state| Config { revision: revision(state, site), values: values(state, site) })
}

/// The revision includes the cluster's ID. A restore changes that ID, so earlier revisions no longer match.
fn revision(state: &MetaState, site: SiteId) -> String {
    format!("{:032x}-{}", state.cluster.as_ref().map_or(0, |row| row.cluster), state.config_revision(site))
}

fn values(state: &MetaState, site: SiteId) -> Values {
    if site == CLUSTER_SETTINGS {
        let value =
            |definition: &Setting| state.setting(definition.name).or(definition.default).unwrap_or_default().to_owned();
        return node_base::settings::all_settings().map(|setting| (setting.name.to_owned(), value(setting))).collect();
    }
    let text = |value: &Value| match value {
        // Identity keys have routes of their own.
        Value::Array(_) => None,
        Value::Null => Some(String::new()),
        Value::String(text) => Some(text.clone()),
        other => Some(other.to_string()),
    };
    let view = json!(site::view(state, site));
    view.as_object().into_iter().flatten().filter_map(|(name, value)| Some((name.clone(), text(value)?))).collect()
}

/// Applies a `Put`. Only calls for a site have a `caller`.
pub async fn put(
    app: Data<App>,
    caller: Option<ReqData<Caller>>,
    Json((expected_revision, changes)): Json<(String, Values)>,
) -> Result<HttpResponse, Problem> {
    if expected_revision.is_empty() {
        return Err(Problem::bad_request("expected_revision is required: use the revision from Get"));
    }
    catch_up(&app).await?;
    let site = caller.as_ref().map_or(CLUSTER_SETTINGS, |caller| caller.site);
    let (current, expected, known) =
        read_meta(&app, |state| (revision(state, site), state.config_revision(site), values(state, site)))?;
    if expected_revision != current {
        return Err(Problem::conflict(STALE_REVISION));
    }
    if let Some(name) = changes.keys().find(|name| !known.contains_key(*name)) {
        return Err(Problem::bad_request(format!(
            "there is no setting {name:.64} in this scope: use Get to list them"
        )));
    }
    let change = match caller {
        Some(caller) => site_change(&app, &caller, changes)?,
        None => cluster_change(changes)?,
    };
    let request =
        node_services::audit::new_action_id().map_err(|_| Problem::fault("failed to generate random bytes"))?;
    let before = read_meta(&app, |state| audited(state, site))?;
    match propose(&app, MetaCommand::PutConfig { expected, request, change }).await {
        Err(problem) if problem.detail == STALE_REVISION => return Err(Problem::conflict(STALE_REVISION)),
        result => result?,
    };
    meta::catch_up(&app).await;
    record(&before, &read_meta(&app, |state| audited(state, site))?);
    Ok(HttpResponse::NoContent().finish())
}

/// The settings as the audit log compares them.
fn audited(state: &MetaState, site: SiteId) -> Value {
    if site == CLUSTER_SETTINGS { json!({ "setting": values(state, site) }) } else { json!(site::view(state, site)) }
}

fn cluster_change(values: Values) -> Result<ConfigChange, Problem> {
    let check = |(name, value): (String, String)| match value.trim() {
        "" => Ok((name, None)),
        value => node_base::settings::check(&name, value).map(|()| (name, Some(value.to_owned()))),
    };
    values.into_iter().map(check).collect::<Result<_, _>>().map(ConfigChange::Cluster)
}

fn site_change(app: &App, caller: &Caller, values: Values) -> Result<ConfigChange, Problem> {
    let field = |(name, text): (String, String)| match serde_json::from_str(&text) {
        Ok(value @ (Value::Bool(_) | Value::Number(_))) => (name, value),
        _ if text.is_empty() && name == NULLABLE => (name, Value::Null),
        _ => (name, text.into()),
    };
    let body = json_errors::from_value(&values.into_iter().map(field).collect())?;
    Ok(ConfigChange::Site(caller.site, site::changes(app, caller, body)?))
}
