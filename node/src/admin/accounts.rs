//! The routes for sites and agents' accounts. Invariant: a list is given page by page, in the order of ids.

use super::{Answer, catch_up, propose, read_meta, unexpected};
use crate::api::{MadeLink, ProfileView, SuspendBody, change_account, new_link, remove_agent, revoke_link_before};
use crate::auth::credentials::Permit;
use crate::gateway::Queue;
use crate::http::names::agent_of;
use crate::http::problem::Problem;
use crate::http::tenant::Tenant;
use crate::passwords;
use crate::startup::App;
use actix_web::HttpResponse;
use actix_web::web::{Data, Json, Path, Query, ReqData};
use cluster::meta::MetaState;
use proto::ids::{AgentId, SiteId};
use proto::log::command::{AccountChange, AgentRole, ChangedBy, MetaCommand, SiteChange};
use proto::peer::MetaReply;
use serde::{Deserialize, Serialize};
use std::ops::Bound;
use utoipa::{IntoParams, ToSchema};

/// Entries of a page unless the caller asks for another number.
const LIMIT_DEFAULT: usize = 100;
/// Most entries of one page.
pub const LIMIT_MAX: usize = 1_000;

/// Checks how many entries the caller wants on a page.
/// # Errors
/// 400: the number is out of range.
pub fn limit(asked: Option<u32>) -> Result<usize, Problem> {
    match asked.map(|limit| limit as usize) {
        None => Ok(LIMIT_DEFAULT),
        Some(limit) if (1..=LIMIT_MAX).contains(&limit) => Ok(limit),
        Some(_) => Err(Problem::bad_request("limit must be 1 to 1000")),
    }
}

/// Reads the id after which a page begins.
/// # Errors
/// 400: it is not an id of this kind.
pub fn id_of<T: std::str::FromStr>(name: &str, asked: Option<&str>) -> Result<Option<T>, Problem> {
    asked.map(|text| text.parse().map_err(|_| Problem::bad_request(format!("{name} is not a valid id")))).transpose()
}

#[derive(Debug, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
pub struct SitesQuery {
    /// Return the sites after this one: the `next` of the page before.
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
    /// Send this as `after` to get the next page; null when there are no more sites.
    #[schema(value_type = Option<String>)]
    pub next: Option<SiteId>,
}

pub async fn sites(app: Data<App>, query: Query<SitesQuery>) -> Answer<Sites> {
    let limit = limit(query.limit)?;
    let after = id_of::<SiteId>("after", query.after.as_deref())?;
    let mut sites: Vec<SiteView> = read_meta(&app, |state| {
        let from = after.map_or(Bound::Unbounded, Bound::Excluded);
        let page = state.sites.range((from, Bound::Unbounded)).take(limit + 1);
        page.map(|(site, row)| SiteView { site: *site, name: row.name.clone(), closed: state.is_closed(*site) })
            .collect()
    })?;
    let next = cut(&mut sites, limit).then(|| sites.last().map(|site| site.site)).flatten();
    Ok(Json(Sites { sites, next }))
}

/// Removes the extra entry that was read to see whether there are more; true if there are.
fn cut<T>(page: &mut Vec<T>, limit: usize) -> bool {
    let more = page.len() > limit;
    page.truncate(limit);
    more
}

#[derive(Debug, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct NewSite {
    /// 1 to 64 characters: letters, digits or -_.@
    #[schema(min_length = 1, max_length = 64, example = "shop")]
    pub name: String,
}

#[derive(Debug, Serialize, ToSchema)]
pub struct MadeSite {
    #[schema(value_type = String, example = "site2")]
    pub site: SiteId,
}

pub async fn add_site(app: Data<App>, body: Json<NewSite>) -> Answer<MadeSite> {
    let name = body.into_inner().name;
    catch_up(&app).await;
    match read_meta(&app, |state| state.site_by_name(&name).map(|(site, row)| (site, row.name.clone())))? {
        Some((site, known)) if known == name => return Ok(Json(MadeSite { site })),
        Some((_, known)) => {
            return Err(Problem::conflict(format!(
                "there is a site {known} already, and letter case does not tell sites apart: choose another name"
            )));
        }
        None => {}
    }
    match propose(&app, MetaCommand::AddSite { name }).await? {
        MetaReply::Site { site } => Ok(Json(MadeSite { site })),
        _ => Err(unexpected()),
    }
}

#[derive(Debug, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct CloseBody {
    /// True closes the site: visitors, agents and keys are refused, and conversations are kept. False opens it again.
    pub closed: bool,
}

pub async fn close_site(app: Data<App>, Tenant(site): Tenant, body: Json<CloseBody>) -> Answer<CloseBody> {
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
    /// Return the agents after this one: the `next` of the page before.
    #[param(pattern = "^a(0|[1-9][0-9]{0,18})$", nullable = false)]
    after: Option<String>,
    #[param(minimum = 1, maximum = 1000, nullable = false)]
    limit: Option<u32>,
}

#[derive(Debug, Serialize, ToSchema)]
pub struct AgentView {
    #[schema(value_type = String, example = "a1")]
    pub agent: AgentId,
    #[schema(value_type = String, example = "site1")]
    pub site: SiteId,
    /// Name of the login.
    pub name: String,
    /// The name that visitors see; null when they see none.
    #[schema(example = "Fern")]
    pub display_name: Option<String>,
    /// Address of the picture, which everybody can read; null when there is none.
    #[schema(example = "/v1/pictures/a17/9f86d081884c7d65")]
    pub picture: Option<String>,
    pub role: Role,
    /// True when the agent was suspended: they cannot log in and get no conversations.
    pub suspended: bool,
}

/// What an agent may do at a site. Each role may also do what the ones before it may.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "lowercase")]
#[schema(as = AgentRole)]
pub enum Role {
    /// Reads the site's conversations, and gets none.
    Viewer,
    /// Gets conversations and answers them.
    Agent,
    /// Also follows and takes over the conversations of others.
    Supervisor,
    /// Also sets the rules of the site.
    Admin,
    /// Also appoints admins and owners.
    Owner,
}

impl From<AgentRole> for Role {
    fn from(role: AgentRole) -> Role {
        match role {
            AgentRole::Viewer => Role::Viewer,
            AgentRole::Agent => Role::Agent,
            AgentRole::Supervisor => Role::Supervisor,
            AgentRole::Admin => Role::Admin,
            AgentRole::Owner => Role::Owner,
        }
    }
}

impl From<Role> for AgentRole {
    fn from(role: Role) -> AgentRole {
        match role {
            Role::Viewer => AgentRole::Viewer,
            Role::Agent => AgentRole::Agent,
            Role::Supervisor => AgentRole::Supervisor,
            Role::Admin => AgentRole::Admin,
            Role::Owner => AgentRole::Owner,
        }
    }
}

#[derive(Debug, Serialize, ToSchema)]
pub struct Agents {
    pub agents: Vec<AgentView>,
    /// Send this as `after` to get the next page; null when there are no more agents.
    #[schema(value_type = Option<String>)]
    pub next: Option<AgentId>,
}

impl AgentView {
    /// `None` when there is no such agent, or when they were removed.
    pub fn of(state: &MetaState, agent: AgentId) -> Option<AgentView> {
        let row = state.agents.get(&agent)?;
        let account = state.accounts.get(&agent).copied().unwrap_or_default();
        let ProfileView { name: display_name, picture, .. } = ProfileView::of(agent, state.profile(agent));
        let (site, name, role) = (row.site, row.name.clone(), row.role.into());
        let suspended = account.suspended;
        (!account.removed).then_some(AgentView { agent, site, name, display_name, picture, role, suspended })
    }
}

pub async fn agents(app: Data<App>, query: Query<AgentsQuery>) -> Answer<Agents> {
    let site = match &query.site {
        None => None,
        Some(name) => Some(crate::api::desk::site_of(&app, name)?),
    };
    agents_of(&app, site, query.after.as_deref(), query.limit)
}

/// A page of the agents of one site, or of all sites.
/// # Errors
/// `after` or the number of entries is malformed, or this node has no replica of the meta group.
pub fn agents_of(app: &App, site: Option<SiteId>, after: Option<&str>, asked: Option<u32>) -> Answer<Agents> {
    let limit = limit(asked)?;
    let after = id_of::<AgentId>("after", after)?;
    let mut agents: Vec<AgentView> = read_meta(app, |state| {
        let from = after.map_or(Bound::Unbounded, Bound::Excluded);
        let rows = state.agents.range((from, Bound::Unbounded));
        let rows = rows.filter(|(_, row)| site.is_none_or(|site| row.site == site));
        rows.filter_map(|(agent, _)| AgentView::of(state, *agent)).take(limit + 1).collect()
    })?;
    let next = cut(&mut agents, limit).then(|| agents.last().map(|agent| agent.agent)).flatten();
    Ok(Json(Agents { agents, next }))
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
    /// The password: at least 8 characters, and not a common one. If the agent exists, this replaces the old one.
    #[schema(max_length = 1024, format = "password", write_only)]
    pub password: String,
}

#[derive(Debug, Serialize, ToSchema)]
pub struct MadeAgent {
    #[schema(value_type = String, example = "a1")]
    pub agent: AgentId,
}

pub async fn add_agent(app: Data<App>, body: Json<NewAgent>) -> Answer<MadeAgent> {
    let NewAgent { site, name, password } = body.into_inner();
    make_agent(&app, Queue::Operators, site, name, password).await
}

/// Adds an agent. An agent who exists gets the new password.
/// # Errors
/// The name or the password is not allowed.
pub async fn make_agent(app: &App, queue: Queue, site: String, name: String, password: String) -> Answer<MadeAgent> {
    let password = passwords::hash_new(app, queue, password).await?;
    catch_up(app).await;
    // `Ann` means the agent who exists as `ann`. The command `AddAgent` knows exact names only.
    let known = read_meta(app, |state| {
        let (id, row) = state.site_by_name(&site)?;
        Some((row.name.clone(), state.agent_by_name(id, &name).map(|(agent, row)| (agent, row.name.clone()))))
    })?;
    let command = match known.unwrap_or((site, None)) {
        // Unlike `AddAgent`, this also ends the agent's password link.
        (_, Some((agent, _))) if app.cluster.version() >= 2 => {
            MetaCommand::ChangeAccount { agent, by: ChangedBy::Operator, change: AccountChange::Password(password) }
        }
        (site, agent) => MetaCommand::AddAgent { site, name: agent.map_or(name, |(_, name)| name), password },
    };
    match propose(app, command).await? {
        MetaReply::Agent { agent } => Ok(Json(MadeAgent { agent })),
        _ => Err(unexpected()),
    }
}

/// The agent that a path names.
fn known_agent(app: &App, agent: &str) -> Result<AgentId, Problem> {
    let agent = agent_of(app, None, agent)?;
    let is_known = read_meta(app, |state| state.agents.contains_key(&agent))?;
    is_known.then_some(agent).ok_or_else(|| Problem::not_found("no such agent"))
}

pub async fn suspend(app: Data<App>, agent: Path<String>, body: Json<SuspendBody>) -> Answer<SuspendBody> {
    let agent = known_agent(&app, &agent)?;
    change_account(&app, agent, ChangedBy::Operator, AccountChange::Suspended(body.suspended)).await?;
    Ok(body)
}

pub async fn remove(app: Data<App>, agent: Path<String>) -> Result<HttpResponse, Problem> {
    let agent = known_agent(&app, &agent)?;
    remove_agent(&app, agent, ChangedBy::Operator).await?;
    Ok(HttpResponse::NoContent().finish())
}

pub async fn end_logins(app: Data<App>, agent: Path<String>) -> Result<HttpResponse, Problem> {
    let agent = known_agent(&app, &agent)?;
    change_account(&app, agent, ChangedBy::Operator, AccountChange::EndLogins).await?;
    Ok(HttpResponse::NoContent().finish())
}

pub async fn make_link(app: Data<App>, permit: ReqData<Permit>, agent: Path<String>) -> Answer<MadeLink> {
    let agent = known_agent(&app, &agent)?;
    Ok(Json(new_link(&app, agent, permit.credential()).await?))
}

#[derive(Debug, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct RoleBody {
    pub role: Role,
}

pub async fn set_role(app: Data<App>, agent: Path<String>, body: Json<RoleBody>) -> Answer<RoleBody> {
    let agent = known_agent(&app, &agent)?;
    let role = body.role;
    revoke_link_before(&app, agent, &AccountChange::Role(role.into())).await?;
    propose(&app, MetaCommand::SetAgentRole { agent, role: role.into() }).await?;
    Ok(Json(RoleBody { role }))
}
