//! The routes for saved views, which are named search filters.
//! Invariant: nobody else can see or change an agent's personal views.

use super::search::Filters;
use crate::names::Named;
use actix_web::HttpResponse;
use actix_web::http::StatusCode;
use actix_web::web::{Data, Json, Path, Query, ReqData};
use node_base::http::problem::Problem;
use node_services::app::App;
use node_services::auth::access::{Access, Caller, Scope, Who};
use node_services::http::extractors::Answer;
use node_services::http::patch::Patch;
use node_services::http::route::Route;
use node_services::resources;
use proto::ids::AgentId;
use proto::log::command::AgentRole;
use proto::model::resources::ItemKind;
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

pub fn routes() -> Vec<Route<Access>> {
    let read = Access::new(AgentRole::Viewer, Scope::ReadConversations);
    let write = Access::new(AgentRole::Agent, Scope::WriteDesk);
    vec![
        Route::get("/v1/views", read, "views list", "List personal and shared views", list),
        Route::put(
            "/v1/views/{name}",
            write,
            "views set",
            "Create or update a saved view (shared views require the supervisor role)",
            set,
        )
        .audited(),
        Route::delete("/v1/views/{name}", write, "views remove", "Remove a saved view", remove).audited(),
    ]
}

/// The stored form.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
struct StoredView {
    filters: Filters,
    agent: Option<AgentId>,
}

#[derive(Debug, Serialize, ToSchema)]
#[schema(as = ViewView)]
pub struct SavedView {
    pub name: String,
    pub filters: Filters,
    /// Whether this is a personal view that only you can see and use.
    pub mine: bool,
}

#[derive(Debug, Serialize, ToSchema)]
pub struct Views {
    /// The views, sorted by name, with personal views first.
    pub views: Vec<SavedView>,
}

#[derive(Debug, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct ViewBody {
    /// The filters of the view, as for `GET /v1/search`.
    pub filters: Filters,
    /// Whether the view is personal. Default: true if you have a personal view with this name.
    #[serde(default)]
    pub mine: bool,
}

#[derive(Debug, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
pub struct OwnerQuery {
    /// Set to true to remove your personal view.
    #[param(nullable = false)]
    mine: Option<bool>,
}

/// The path parameter that identifies a view.
#[derive(Debug, Deserialize)]
pub struct ViewPath {
    name: String,
}

fn agent_of(caller: &Caller) -> Option<AgentId> {
    match caller.who {
        Who::Agent { agent, .. } => Some(agent),
        Who::Key { .. } => None,
    }
}

/// The name under which a view is stored, if the caller may change it.
fn name_for(caller: &Caller, name: &str, mine: bool) -> Result<String, Problem> {
    let name = resources::checked_title(name)?;
    match (mine, agent_of(caller)) {
        (true, None) => Err(Problem::refused("API keys cannot have personal views")),
        (true, Some(agent)) => Ok(format!("{agent}/{name}")),
        (false, _) if caller.role() < AgentRole::Supervisor => {
            let detail = "only supervisors can change shared views: set mine to true for a personal one";
            Err(Problem::new(StatusCode::FORBIDDEN, detail))
        }
        (false, _) => Ok(format!("/{name}")),
    }
}

async fn list(app: Data<App>, caller: ReqData<Caller>) -> Answer<Views> {
    let me = agent_of(&caller);
    let all: Vec<(String, StoredView)> = resources::all_for(&app, caller.site, ItemKind::View, me).await?;
    let is_visible = |(_, stored_view): &(String, StoredView)| stored_view.agent.is_none() || stored_view.agent == me;
    let view = |(name, StoredView { filters, agent }): (String, StoredView)| SavedView {
        name: resources::unprefixed_name(&name),
        filters,
        mine: agent.is_some(),
    };
    let mut views: Vec<SavedView> = all.into_iter().filter(is_visible).map(view).collect();
    views.sort_by(|one, other| (!one.mine, &one.name).cmp(&(!other.mine, &other.name)));
    Ok(Json(Views { views }))
}

async fn set(
    app: Data<App>,
    caller: ReqData<Caller>,
    path: Path<ViewPath>,
    Named(patch): Named<Patch<ViewBody>>,
) -> Answer<SavedView> {
    let mine = match patch.get("mine").and_then(serde_json::Value::as_bool) {
        Some(mine) => mine,
        None => resources::is_personal(&app, caller.site, ItemKind::View, agent_of(&caller), path.name.trim()).await?,
    };
    let name = name_for(&caller, &path.name, mine)?;
    let change = async |stored: Option<StoredView>| -> Result<StoredView, Problem> {
        let ViewBody { filters, .. } =
            patch.apply(stored.map(|view| ViewBody { filters: view.filters, mine }).as_ref())?;
        // Reject filters that a search would reject.
        let checked = filters.to_request(&app, caller.site).await;
        checked.map_err(|problem| if problem.status == 400 { Problem::refused(problem.detail) } else { problem })?;
        Ok(StoredView { filters, agent: agent_of(&caller).filter(|_| mine) })
    };
    let (stored, stored_view) = Box::pin(resources::update(&app, caller.site, ItemKind::View, &name, change)).await?;
    Ok(Json(SavedView { name: resources::unprefixed_name(&stored), filters: stored_view.filters, mine }))
}

/// Succeeds even if there is no such view.
async fn remove(
    app: Data<App>,
    caller: ReqData<Caller>,
    path: Path<ViewPath>,
    query: Query<OwnerQuery>,
) -> Result<HttpResponse, Problem> {
    let name = name_for(&caller, &path.name, query.mine.unwrap_or(false))?;
    resources::put::<StoredView>(&app, caller.site, ItemKind::View, name, None).await?;
    Ok(HttpResponse::NoContent().finish())
}
