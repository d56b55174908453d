//! The routes for sites and agent accounts.
//! Invariant: lists are paginated and ordered by ID.

use actix_web::HttpResponse;
use actix_web::web::{Data, Json, Path, Query, ReqData};
use node_api::members::agents::{Agents, CreatedAgent, RoleBody, agents_of, create_agent};
use node_api::{CreatedPasswordLink, SuspendBody, change_account, new_link, remove_agent, revoke_link_before};
use node_base::http::paging::{id_of, limit, truncate_page};
use node_base::http::problem::Problem;
use node_helpdesk::names::known_agent;
use node_helpdesk::tenant::Tenant;
use node_services::app::App;
use node_services::auth::credentials::Permit;
use node_services::http::changes;
use node_services::http::extractors::Answer;
use node_services::http::route::Route;
use node_sockets::calls::meta::{catch_up, propose, read_meta};
use proto::ids::SiteId;
use proto::log::command::{AccountChange, ChangedBy, MetaCommand, Role, SiteChange};
use serde::{Deserialize, Serialize};
use std::ops::Bound;
use utoipa::{IntoParams, ToSchema};

pub(crate) fn routes() -> Vec<Route> {
    vec![
        Route::get("/admin/v1/agents", Role::Viewer, "agents list", "List agents", agents).also(&[404]),
        Route::post("/admin/v1/agents", Role::Admin, "agents add", "Add an agent or reset their password", add_agent)
            .audited(),
        Route::put(
            "/admin/v1/agents/{agent}/suspended",
            Role::Admin,
            "agents suspend",
            "Suspend or reactivate an agent",
            suspend,
        )
        .audited(),
        Route::delete(
            "/admin/v1/agents/{agent}",
            Role::Admin,
            "agents remove",
            "Remove an agent. Their name stays in past conversations",
            remove,
        )
        .audited(),
        Route::delete(
            "/admin/v1/agents/{agent}/logins",
            Role::Admin,
            "agents log-out",
            "Sign an agent out everywhere",
            end_logins,
        )
        .audited(),
        Route::post(
            "/admin/v1/agents/{agent}/link",
            Role::Admin,
            "agents link",
            "Create a password reset link for an agent",
            create_password_link,
        )
        .audited()
        .secret(),
        Route::put("/admin/v1/agents/{agent}/role", Role::Admin, "agents set-role", "Set an agent's role", set_role)
            .audited(),
        Route::get("/admin/v1/sites", Role::Monitor, "sites list", "List sites", sites),
        Route::post("/admin/v1/sites", Role::Admin, "sites add", "Add a site if it does not exist", add_site).audited(),
        Route::put("/admin/v1/sites/{site}/closed", Role::Admin, "sites close", "Close or reopen a site", close_site)
            .audited(),
    ]
}

#[derive(Debug, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
pub struct SitesQuery {
    /// Return the sites after this one. Use `next` from the previous page.
    #[param(pattern = "^site(0|[1-9][0-9]{0,9})$", nullable = false)]
    after: Option<String>,
    #[param(minimum = 1, maximum = 1000, nullable = false)]
    limit: Option<u32>,
}

#[derive(Debug, Serialize, ToSchema)]
pub struct SiteView {
    #[schema(value_type = String, example = "site1")]
    pub site: SiteId,
    pub name: String,
    pub closed: bool,
}

#[derive(Debug, Serialize, ToSchema)]
pub struct Sites {
    pub sites: Vec<SiteView>,
    /// Pass this as `after` to get the next page. Null on the last page.
    #[schema(value_type = Option<String>)]
    pub next: Option<SiteId>,
}

async fn sites(app: Data<App>, query: Query<SitesQuery>) -> Answer<Sites> {
    let limit = limit(query.limit)?;
    let after = id_of::<SiteId>("after", query.after.as_deref())?;
    let mut sites: Vec<SiteView> = read_meta(&app, |state| {
        let from = after.map_or(Bound::Unbounded, Bound::Excluded);
        let page = state.sites.range((from, Bound::Unbounded)).take(limit + 1);
        page.map(|(site, row)| SiteView { site: *site, name: row.name.clone(), closed: state.is_closed(*site) })
            .collect()
    })?;
    let next = truncate_page(&mut sites, limit).then(|| sites.last().map(|site| site.site)).flatten();
    Ok(Json(Sites { sites, next }))
}

#[derive(Debug, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct NewSite {
    /// 1 to 64 characters: letters, digits or -_.@
    #[schema(min_length = 1, max_length = 64, example = "shop")]
    pub name: String,
}

#[derive(Debug, Serialize, ToSchema)]
#[schema(as = MadeSite)]
pub struct CreatedSite {
    #[schema(value_type = String, example = "site2")]
    pub site: SiteId,
}

async fn add_site(app: Data<App>, body: Json<NewSite>) -> Answer<CreatedSite> {
    let name = body.into_inner().name;
    catch_up(&app).await;
    match read_meta(&app, |state| state.site_by_name(&name).map(|(site, row)| (site, row.name.clone())))? {
        Some((site, known)) if known == name => return Ok(Json(CreatedSite { site })),
        Some((_, known)) => {
            return Err(Problem::conflict(format!(
                "the site {known} already exists, and site names are case-insensitive: choose another name"
            )));
        }
        None => {}
    }
    Ok(Json(CreatedSite { site: node_api::settings::site::create(&app, name).await? }))
}

#[derive(Debug, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct CloseBody {
    /// True closes the site: requests from visitors, agents and API keys are rejected, and conversations are kept. False reopens it.
    pub closed: bool,
}

async fn close_site(app: Data<App>, Tenant(site): Tenant, body: Json<CloseBody>) -> Answer<CloseBody> {
    let change = SiteChange::Closed { closed: body.closed };
    propose(&app, MetaCommand::ConfigureSite { site, change }).await?;
    Ok(body)
}

#[derive(Debug, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
pub struct AgentsQuery {
    /// Return only the agents of the site with this name.
    #[param(min_length = 1, max_length = 64, pattern = "^[A-Za-z0-9_.@-]+$", nullable = false)]
    site: Option<String>,
    /// Return the agents after this one. Use `next` from the previous page.
    #[param(pattern = "^a(0|[1-9][0-9]{0,18})$", nullable = false)]
    after: Option<String>,
    #[param(minimum = 1, maximum = 1000, nullable = false)]
    limit: Option<u32>,
}

async fn agents(app: Data<App>, query: Query<AgentsQuery>) -> Answer<Agents> {
    let site = match &query.site {
        None => None,
        Some(name) => Some(node_helpdesk::routing::desk::site_id_by_name(&app, name)?),
    };
    agents_of(&app, site, query.after.as_deref(), query.limit)
}

#[derive(Debug, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct NewAgent {
    /// Name of the site.
    #[schema(min_length = 1, max_length = 64, example = "demo")]
    pub site: String,
    /// 1 to 64 characters: letters, digits or -_.@
    #[schema(min_length = 1, max_length = 64, example = "ann")]
    pub name: String,
    /// The password. It must have at least 8 characters and must not be a common password. If the agent exists, it replaces the current one.
    #[schema(max_length = 1024, format = "password", write_only)]
    pub password: String,
}

async fn add_agent(app: Data<App>, body: Json<NewAgent>) -> Answer<CreatedAgent> {
    let NewAgent { site, name, password } = body.into_inner();
    create_agent(&app, site, name, password).await
}

async fn suspend(app: Data<App>, agent: Path<String>, body: Json<SuspendBody>) -> Answer<SuspendBody> {
    let agent = known_agent(&app, &agent)?;
    change_account(&app, agent, ChangedBy::Operator, AccountChange::Suspended(body.suspended)).await?;
    Ok(body)
}

async fn remove(app: Data<App>, agent: Path<String>) -> Result<HttpResponse, Problem> {
    let agent = known_agent(&app, &agent)?;
    remove_agent(&app, agent, ChangedBy::Operator).await?;
    Ok(HttpResponse::NoContent().finish())
}

async fn end_logins(app: Data<App>, agent: Path<String>) -> Result<HttpResponse, Problem> {
    let agent = known_agent(&app, &agent)?;
    change_account(&app, agent, ChangedBy::Operator, AccountChange::EndLogins).await?;
    Ok(HttpResponse::NoContent().finish())
}

async fn create_password_link(
    app: Data<App>,
    permit: ReqData<Permit>,
    agent: Path<String>,
) -> Answer<CreatedPasswordLink> {
    let agent = known_agent(&app, &agent)?;
    Ok(Json(new_link(&app, agent, permit.credential()).await?))
}

async fn set_role(app: Data<App>, agent: Path<String>, body: Json<RoleBody>) -> Answer<RoleBody> {
    let agent = known_agent(&app, &agent)?;
    let role = body.role;
    revoke_link_before(&app, agent, &AccountChange::Role(role.into())).await?;
    let before = read_meta(&app, |state| state.agents.get(&agent).map(|row| RoleBody { role: row.role.into() }))?;
    propose(&app, MetaCommand::SetAgentRole { agent, role: role.into() }).await?;
    changes::record(&before, &RoleBody { role });
    Ok(Json(RoleBody { role }))
}
