//! The routes for triggers, with counts of how often each fired and got a reply. `node_sockets::triggers` evaluates the
//! conditions.
//! Invariant: a trigger that nodes could not parse is never stored.

use crate::names::Named;
use crate::tenant::Tenant;
use actix_web::HttpResponse;
use actix_web::web::{Data, Json, Path};
use chat::limits::TRIGGERS_MAX;
use chat::text::is_same;
use node_base::http::problem::Problem;
use node_services::app::App;
use node_services::auth::access::{Access, Scope};
use node_services::http::extractors::Answer;
use node_services::http::patch::Patch;
use node_services::http::route::Route;
use node_services::resources;
use node_sockets::conditions::check;
use node_sockets::conditions::facts::FactUse;
use node_sockets::triggers::{Rule, replacement};
use proto::client::limits::TRIGGER_BYTES_MAX;
use proto::log::command::AgentRole;
use proto::model::resources::ItemKind;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use std::collections::BTreeMap;
use utoipa::ToSchema;

pub fn routes() -> Vec<Route<Access>> {
    vec![
        Route::get(
            "/v1/triggers",
            Access::new(AgentRole::Agent, Scope::ReadDesk),
            "triggers list",
            "List triggers and their statistics",
            list,
        ),
        Route::put(
            "/v1/triggers/{name}",
            Access::new(AgentRole::Supervisor, Scope::WriteDesk),
            "triggers set",
            "Create or update a trigger",
            set,
        )
        .audited(),
        Route::delete(
            "/v1/triggers/{name}",
            Access::new(AgentRole::Supervisor, Scope::WriteDesk),
            "triggers remove",
            "Remove a trigger and its statistics",
            remove,
        )
        .audited(),
    ]
}

#[derive(Debug, Serialize, ToSchema)]
pub struct TriggerView {
    pub name: String,
    #[serde(flatten)]
    pub rule: Rule,
}

/// A trigger with its statistics.
#[derive(Debug, Serialize, ToSchema)]
#[schema(as = CountedTrigger)]
pub struct TriggerWithStats {
    #[serde(flatten)]
    pub trigger: TriggerView,
    /// How many times the trigger has sent its message.
    pub spoken: u64,
    /// How many times the visitor replied within a day, before any other message was sent.
    pub answered: u64,
}

#[derive(Debug, Serialize, ToSchema)]
pub struct TriggersView {
    /// The triggers, sorted by name.
    pub triggers: Vec<TriggerWithStats>,
}

/// The path parameter that identifies a trigger.
#[derive(Debug, Deserialize)]
pub struct TriggerPath {
    name: String,
}

async fn list(app: Data<App>, Tenant(site): Tenant) -> Answer<TriggersView> {
    let all: Vec<(String, Rule)> = resources::all(&app, site, ItemKind::Trigger).await?;
    let counts: Vec<(String, (u64, u64))> = resources::all(&app, site, ItemKind::TriggerCount).await?;
    let counts: BTreeMap<String, (u64, u64)> = counts.into_iter().collect();
    let view = |(name, rule): (String, Rule)| {
        let (spoken, answered) = counts.get(&name).copied().unwrap_or_default();
        TriggerWithStats { trigger: TriggerView { name, rule }, spoken, answered }
    };
    Ok(Json(TriggersView { triggers: all.into_iter().map(view).collect() }))
}

async fn set(
    app: Data<App>,
    Tenant(site): Tenant,
    path: Path<TriggerPath>,
    Named(patch): Named<Patch<Rule>>,
) -> Answer<TriggerView> {
    let name = resources::checked_title(&path.name)?.to_owned();
    // A page sends the name of the trigger that fired, and that request rejects longer names.
    if name.len() > TRIGGER_BYTES_MAX {
        return Err(Problem::refused("a trigger name must be at most 64 bytes"));
    }
    if let Some(when) = patch.get("when").filter(|when| when.is_object()) {
        let advice = replacement(when).map(|list| format!(": send {list}")).unwrap_or_default();
        return Err(Problem::bad_request(format!("when: must be a list of conditions{advice}")));
    }
    // Concurrent requests can exceed the limit by one, which is harmless.
    let all: Vec<(String, Rule)> = resources::all(&app, site, ItemKind::Trigger).await?;
    if all.iter().filter(|(known, _)| !is_same(known, &name)).count() >= TRIGGERS_MAX {
        return Err(Problem::refused("a site can have at most 100 triggers"));
    }
    let version = app.cluster.version();
    let change = async |stored: Option<Value>| {
        let stored: Option<Rule> = stored.and_then(|stored| serde_json::from_value(stored).ok());
        let rule = patch.apply(stored.as_ref())?;
        let stored_text = stored.as_ref().map_or("", |before| before.text.as_str());
        proto::variables::check(&[&rule.text], &[stored_text]).map_err(Problem::refused)?;
        let stored_when = stored.as_ref().map(|before| before.when.as_slice()).unwrap_or_default();
        check("when", &rule.when, stored_when, FactUse::Triggers, version)?;
        rule.fault().map_or_else(|| rule.to_stored(version), |fault| Err(Problem::refused(fault)))
    };
    let (name, stored) = resources::update(&app, site, ItemKind::Trigger, &name, change).await?;
    let rule = serde_json::from_value(stored).map_err(|_| Problem::fault("the trigger could not be read back"))?;
    Ok(Json(TriggerView { name, rule }))
}

/// Also removes the trigger's counts. Succeeds even if there is no such trigger.
async fn remove(app: Data<App>, Tenant(site): Tenant, path: Path<TriggerPath>) -> Result<HttpResponse, Problem> {
    let name = resources::checked_title(&path.name)?.to_owned();
    let name = resources::put::<Rule>(&app, site, ItemKind::Trigger, name, None).await?;
    resources::put::<(u64, u64)>(&app, site, ItemKind::TriggerCount, name, None).await?;
    Ok(HttpResponse::NoContent().finish())
}
