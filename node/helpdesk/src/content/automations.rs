//! The routes for automation rules. `node_services::automation` runs them.
//! Invariant: a preview changes nothing, and returns no content of a conversation.

use crate::conversations::inbox::{ask_leaders, is_partial};
use crate::names::Named;
use crate::tenant::{AsReader, Tenant};
use actix_web::HttpResponse;
use actix_web::web::{Data, Json, Path};
use chat::limits::RULES_MAX;
use chat::text::is_same;
use cluster::shard::now_ms;
use node_base::http::problem::Problem;
use node_services::app::App;
use node_services::auth::access::{Access, Scope};
use node_services::automation::preview::{PartialPreview, RulePreviewRequest};
use node_services::automation::settings::{AutomationAction, AutomationSettings, StoredAutomation};
use node_services::http::changes;
use node_services::http::extractors::Answer;
use node_services::http::patch::Patch;
use node_services::http::route::Route;
use node_services::resources;
use proto::ids::{SessionId, SiteId};
use proto::log::command::AgentRole::Supervisor;
use proto::model::resources::ItemKind;
use proto::variables;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// How many matches a preview lists.
const LISTED_MAX: usize = 20;

pub fn routes() -> Vec<Route<Access>> {
    let (read, write) = (Access::new(Supervisor, Scope::ReadDesk), Access::new(Supervisor, Scope::WriteAutomations));
    let path = "/v1/automations/{name}";
    vec![
        Route::get("/v1/automations", read, "automations list", "List automation rules", list),
        Route::put(path, write, "automations set", "Create or update an automation rule", set).audited(),
        Route::delete(path, write, "automations remove", "Remove an automation rule", remove).audited(),
        Route::post(
            "/v1/automation-preview",
            Access::new(Supervisor, Scope::ReadConversations),
            "automations preview",
            "List the conversations that a rule matches",
            preview,
        )
        .unaudited(),
    ]
}

#[derive(Debug, Serialize, ToSchema)]
pub struct AutomationView {
    pub name: String,
    #[serde(flatten)]
    pub settings: AutomationSettings,
}

#[derive(Debug, Serialize, ToSchema)]
pub struct Automations {
    /// In the order in which they run.
    pub automations: Vec<AutomationView>,
}

#[derive(Debug, Serialize, ToSchema)]
pub struct AutomationPreview {
    /// How many conversations were checked: open ones for elapsed time, and recent ones for events.
    pub checked: usize,
    pub matched: usize,
    /// The 20 most recent matches.
    #[schema(value_type = Vec<String>)]
    pub sessions: Vec<SessionId>,
    /// Whether some conversations are missing because a shard currently has no leader.
    pub partial: bool,
}

/// The path parameter that identifies a rule.
#[derive(Debug, Deserialize)]
pub struct AutomationPath {
    name: String,
}

async fn stored(app: &App, site: SiteId) -> Result<Vec<(String, StoredAutomation)>, Problem> {
    resources::all(app, site, ItemKind::Rule).await
}

async fn list(app: Data<App>, Tenant(site): Tenant) -> Answer<Automations> {
    let mut all = stored(&app, site).await?;
    all.sort_by_key(|(_, rule)| rule.settings.order);
    let automations = all.into_iter().map(|(name, rule)| AutomationView { name, settings: rule.settings }).collect();
    Ok(Json(Automations { automations }))
}

async fn set(
    app: Data<App>,
    Tenant(site): Tenant,
    path: Path<AutomationPath>,
    Named(patch): Named<Patch<AutomationSettings>>,
) -> Answer<AutomationView> {
    let name = resources::checked_title(&path.name)?.to_owned();
    if stored(&app, site).await?.iter().filter(|(known, _)| !is_same(known, &name)).count() >= RULES_MAX {
        return Err(Problem::refused("a site can have at most 100 automation rules"));
    }
    let change = async |before: Option<StoredAutomation>| {
        let settings = patch.apply(before.as_ref().map(|rule| &rule.settings))?;
        let stored_texts = before.as_ref().map(|rule| texts(&rule.settings)).unwrap_or_default();
        variables::check(&texts(&settings), &stored_texts).map_err(Problem::refused)?;
        let stored_when = before.as_ref().map(|rule| rule.settings.when.as_slice()).unwrap_or_default();
        let valid = settings.validate(stored_when, app.cluster.version());
        valid.map(|()| StoredAutomation::replacing(before.as_ref(), settings, now_ms()))
    };
    let (name, rule) = resources::update(&app, site, ItemKind::Rule, &name, change).await?;
    Ok(Json(AutomationView { name, settings: rule.settings }))
}

fn texts(settings: &AutomationSettings) -> Vec<&str> {
    let texts = settings.actions.iter().filter_map(|action| match action {
        AutomationAction::Say(text) | AutomationAction::Note(text) => Some(text.as_str()),
        _ => None,
    });
    texts.collect()
}

/// Succeeds even if there is no such rule.
async fn remove(app: Data<App>, Tenant(site): Tenant, path: Path<AutomationPath>) -> Result<HttpResponse, Problem> {
    let name = resources::checked_title(&path.name)?.to_owned();
    if let Some((_, rule)) = stored(&app, site).await?.into_iter().find(|(known, _)| is_same(known, &name)) {
        changes::record_removal(&rule.settings);
    }
    resources::put::<StoredAutomation>(&app, site, ItemKind::Rule, name, None).await?;
    Ok(HttpResponse::NoContent().finish())
}

async fn preview(
    app: Data<App>,
    AsReader(reader): AsReader,
    Named(settings): Named<AutomationSettings>,
) -> Answer<AutomationPreview> {
    settings.validate(&[], app.cluster.version())?;
    let request = RulePreviewRequest { reader, settings };
    let parts: Vec<PartialPreview> = ask_leaders(&app, &request).await?;
    let mut matches: Vec<(u64, SessionId)> = parts.iter().flat_map(|part| part.matches.iter().copied()).collect();
    matches.sort_unstable();
    matches.dedup();
    Ok(Json(AutomationPreview {
        checked: parts.iter().map(|part| part.checked).sum(),
        matched: matches.len(),
        sessions: matches.iter().rev().take(LISTED_MAX).map(|(_, session)| *session).collect(),
        partial: is_partial(&app, parts.iter().flat_map(|part| &part.shards)),
    }))
}
