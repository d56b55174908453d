//! The routes for a site's agents and for the caller's own account.
//! Invariant: nobody can grant a role higher than their own.

use super::accounts;
use super::agents::{AgentView, Agents, CreatedAgent, RoleBody, agents_of, with_removed};
use crate::gateway::cluster_page;
use crate::integrations::keys;
use actix_web::http::StatusCode;
use actix_web::web::{Data, Json, Path, Query, ReqData};
use cluster::shard::now_ms;
use node_base::http::problem::Problem;
use node_base::roles::Role;
use node_helpdesk::names::agent_of;
use node_helpdesk::tenant::Tenant;
use node_services::app::App;
use node_services::auth::access::{Access, Caller, Scope, Who};
use node_services::http::extractors::Answer;
use node_services::http::route::Route;
use node_sockets::calls::meta::{catch_up, read_meta};
use proto::ids::AgentId;
use proto::log::command::{AccountChange, AgentRole};
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

pub(crate) fn routes() -> Vec<Route<Access>> {
    vec![
        Route::get(
            "/v1/me",
            Access::new(AgentRole::Viewer, Scope::ReadConversations),
            "me show",
            "Get the authenticated agent or API key",
            me,
        ),
        Route::get(
            "/v1/agents",
            Access::new(AgentRole::Viewer, Scope::ReadPeople),
            "agents list",
            "List agents",
            agents,
        ),
        Route::post(
            "/v1/agents",
            Access::new(AgentRole::Admin, Scope::WritePeople),
            "agents add",
            "Add an agent",
            add_agent,
        )
        .audited(),
        Route::put(
            "/v1/agents/{agent}/role",
            Access::new(AgentRole::Admin, Scope::Nothing),
            "agents set-role",
            "Change an agent's role",
            set_role,
        )
        .audited(),
    ]
}

/// The authenticated caller.
#[derive(Debug, Serialize, ToSchema)]
pub struct Me {
    /// Name of the site.
    #[schema(example = "demo")]
    pub site: String,
    /// The agent, or null if the caller uses a key.
    pub agent: Option<AgentView>,
    /// The key, or null if the caller is an agent.
    pub key: Option<CurrentKey>,
    /// The URL of the cluster admin pages on the responding node. Returned only to owners. It may be reachable only
    /// from that machine.
    #[schema(example = "http://127.0.0.1:9080/cluster/")]
    pub cluster_page: Option<String>,
    /// When the pending password link for your account expires, in milliseconds since 1970. Set only while such a link
    /// exists. `DELETE /v1/me/logins` revokes it.
    pub password_link_expires_ms: Option<u64>,
}

#[derive(Debug, Serialize, ToSchema)]
#[schema(as = KeyOfMine)]
pub struct CurrentKey {
    pub name: String,
    pub scopes: Vec<String>,
}

async fn me(app: Data<App>, caller: ReqData<Caller>) -> Answer<Me> {
    let Caller { site, who, .. } = caller.into_inner();
    let name = read_meta(&app, |state| state.sites.get(&site).map(|row| row.name.clone()))?.unwrap_or_default();
    let of = |agent: AgentId| read_meta(&app, |state| AgentView::of(state, agent));
    Ok(Json(match who {
        Who::Agent { agent, role } => {
            let cluster_page = if role == AgentRole::Owner { local_cluster_page(&app)? } else { None };
            let password_link_expires_ms = read_meta(&app, |state| state.link_expires_ms(now_ms(), agent))?;
            Me { site: name, agent: of(agent)?, key: None, cluster_page, password_link_expires_ms }
        }
        Who::Key { name: key, scopes } => {
            let key = Some(CurrentKey { name: key, scopes: keys::display_scopes(&scopes) });
            Me { site: name, agent: None, key, cluster_page: None, password_link_expires_ms: None }
        }
    }))
}

fn local_cluster_page(app: &App) -> Result<Option<String>, Problem> {
    let me = app.cluster.me;
    let admin = read_meta(app, |state| state.nodes.get(&me).map(|row| row.address.admin.clone()))?;
    Ok(admin.and_then(|admin| cluster_page(&admin)))
}

#[derive(Debug, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
pub struct AgentsQuery {
    /// The pagination cursor: the `next` value of the previous page.
    #[param(pattern = "^a(0|[1-9][0-9]{0,18})$", nullable = false)]
    after: Option<String>,
    #[param(minimum = 1, maximum = 1000, nullable = false)]
    limit: Option<u32>,
    /// Set to true to also list removed agents, whose IDs stay in past conversations.
    #[param(nullable = false)]
    include_removed: Option<bool>,
}

async fn agents(app: Data<App>, Tenant(site): Tenant, query: Query<AgentsQuery>) -> Answer<Agents> {
    if query.include_removed == Some(true) {
        return with_removed(&app, site, query.after.as_deref(), query.limit);
    }
    agents_of(&app, Some(site), query.after.as_deref(), query.limit)
}

#[derive(Debug, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
#[schema(as = NewPerson)]
pub struct NewAgent {
    /// 1 to 64 characters: letters, digits or -_.@
    #[schema(min_length = 1, max_length = 64, example = "ann")]
    pub name: String,
    /// The password: at least 8 characters, and not a common one. If omitted, the agent sets it using a link: see `POST
    /// /v1/agents/{agent}/link`. API keys must omit it.
    #[serde(default)]
    #[schema(max_length = 1024, format = "password", write_only, nullable = false)]
    pub password: Option<String>,
    /// The agent's role, which cannot be higher than yours. Default: `agent`.
    #[serde(default)]
    #[schema(nullable = false)]
    pub role: Option<Role>,
}

/// Adds an agent. Never changes an existing one.
async fn add_agent(app: Data<App>, caller: ReqData<Caller>, body: Json<NewAgent>) -> Answer<CreatedAgent> {
    let NewAgent { name, password, role } = body.into_inner();
    let role = role.map_or(AgentRole::Agent, AgentRole::from);
    if role > caller.role() {
        return Err(Problem::new(StatusCode::FORBIDDEN, "you cannot grant a role higher than yours"));
    }
    if password.is_some() && matches!(caller.who, Who::Key { .. }) {
        let detail = "API keys cannot set passwords: omit the password and ask an admin to create a password link";
        return Err(Problem::new(StatusCode::FORBIDDEN, detail));
    }
    catch_up(&app).await;
    if read_meta(&app, |state| state.agent_by_name(caller.site, &name).is_some())? {
        return Err(Problem::conflict(format!(
            "the username {name} is already taken: choose another, or create a password link \
                for that agent with POST /v1/agents/{{agent}}/link"
        )));
    }
    read_meta(&app, |state| state.check_site_limit(caller.site))?.map_err(Problem::refused)?;
    accounts::add(&app, &caller, name, password, role).await
}

pub(super) fn higher_role_error() -> Problem {
    Problem::new(StatusCode::FORBIDDEN, "that agent has a higher role than yours")
}

/// The path parameter that identifies an agent.
#[derive(Debug, Deserialize)]
pub struct AgentPath {
    pub agent: String,
}

/// Changes an agent's role. You can assign roles up to your own, and lower only your own role or one below it.
async fn set_role(
    app: Data<App>,
    caller: ReqData<Caller>,
    path: Path<AgentPath>,
    body: Json<RoleBody>,
) -> Answer<RoleBody> {
    let no_agent = || Problem::not_found("no such agent");
    catch_up(&app).await;
    let agent = agent_of(&app, Some(caller.site), &path.agent)?;
    let known = read_meta(&app, |state| state.agents.get(&agent).map(|row| (row.site, row.role)))?;
    let (_, before) = known.filter(|(site, _)| *site == caller.site).ok_or_else(no_agent)?;
    let role: Role = body.role;
    if before.max(AgentRole::from(role)) > caller.role() {
        return Err(higher_role_error());
    }
    let by = accounts::changed_by(&caller);
    accounts::change(&app, agent, by, AccountChange::Role(role.into())).await?;
    Ok(Json(RoleBody { role }))
}
