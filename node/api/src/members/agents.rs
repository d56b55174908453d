//! Lists and creates agents' accounts, for both the site API and the admin API.

use super::change_notice::ChangeNotice;
use actix_web::web::Json;
use cluster::meta::MetaState;
use node_base::http::paging::{id_of, limit, truncate_page};
use node_base::roles::Role;
use node_channels::mailer::Changed;
use node_services::app::App;
use node_services::appearance::widget_view::ProfileView;
use node_services::auth::login_limit::Queue;
use node_services::http::extractors::Answer;
use node_services::passwords;
use node_sockets::calls::meta::{catch_up, propose, read_meta, unexpected};
use proto::ids::{AgentId, SiteId};
use proto::log::command::{AccountChange, ChangedBy, MetaCommand};
use proto::peer::MetaReply;
use serde::{Deserialize, Serialize};
use std::ops::Bound;
use utoipa::ToSchema;

#[derive(Debug, Serialize, ToSchema)]
pub struct AgentView {
    #[schema(value_type = String, example = "a1")]
    pub agent: AgentId,
    #[schema(value_type = String, example = "site1")]
    pub site: SiteId,
    /// The username.
    pub name: String,
    /// The display name shown to visitors, or null if none is set.
    #[schema(example = "Fern")]
    pub display_name: Option<String>,
    /// The public URL of the profile picture, or null if none is set.
    #[schema(example = "/v1/pictures/a17/9f86d081884c7d65")]
    pub picture: Option<String>,
    pub role: Role,
    /// Whether the agent is suspended. Suspended agents cannot sign in and are not assigned conversations.
    pub suspended: bool,
    /// Whether the agent has not yet set a password or linked single sign-on. The widget does not show such agents.
    pub invited: bool,
    /// True for a removed agent, who is listed only with `include_removed`. Omitted for other agents.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub removed: bool,
}

#[derive(Debug, Serialize, ToSchema)]
pub struct Agents {
    pub agents: Vec<AgentView>,
    /// Pass this as `after` to get the next page. Null on the last page.
    #[schema(value_type = Option<String>)]
    pub next: Option<AgentId>,
}

impl AgentView {
    /// `None` when there is no such agent, or when they were removed.
    pub fn of(state: &MetaState, agent: AgentId) -> Option<AgentView> {
        AgentView::even_if_removed(state, agent).filter(|view| !view.removed)
    }

    fn even_if_removed(state: &MetaState, agent: AgentId) -> Option<AgentView> {
        let row = state.agents.get(&agent)?;
        let account = state.accounts.get(&agent).copied().unwrap_or_default();
        let ProfileView { name: display_name, picture, .. } = ProfileView::of(agent, state.profile(agent));
        let (site, name, role) = (row.site, row.name.clone(), row.role.into());
        let (suspended, invited, removed) = (account.suspended, state.is_invited(agent), account.removed);
        Some(AgentView { agent, site, name, display_name, picture, role, suspended, invited, removed })
    }
}

/// A page of the agents of one site, or of all sites.
/// # Errors
/// `after` or the number of entries is malformed, or this node has no replica of the meta group.
pub fn agents_of(app: &App, site: Option<SiteId>, after: Option<&str>, page_size: Option<u32>) -> Answer<Agents> {
    page_of(app, site, after, page_size, AgentView::of)
}

/// Like [`agents_of`], with the removed agents, whom past conversations still name.
pub(super) fn with_removed(app: &App, site: SiteId, after: Option<&str>, page_size: Option<u32>) -> Answer<Agents> {
    page_of(app, Some(site), after, page_size, AgentView::even_if_removed)
}

fn page_of(
    app: &App,
    site: Option<SiteId>,
    after: Option<&str>,
    page_size: Option<u32>,
    view: fn(&MetaState, AgentId) -> Option<AgentView>,
) -> Answer<Agents> {
    let limit = limit(page_size)?;
    let after = id_of::<AgentId>("after", after)?;
    let mut agents: Vec<AgentView> = read_meta(app, |state| {
        let from = after.map_or(Bound::Unbounded, Bound::Excluded);
        let rows = state.agents.range((from, Bound::Unbounded));
        let rows = rows.filter(|(_, row)| site.is_none_or(|site| row.site == site));
        rows.filter_map(|(agent, _)| view(state, *agent)).take(limit + 1).collect()
    })?;
    let next = truncate_page(&mut agents, limit).then(|| agents.last().map(|agent| agent.agent)).flatten();
    Ok(Json(Agents { agents, next }))
}

#[derive(Debug, Serialize, ToSchema)]
#[schema(as = MadeAgent)]
pub struct CreatedAgent {
    #[schema(value_type = String, example = "a1")]
    pub agent: AgentId,
}

/// Adds an agent. If the agent already exists, sets their password.
/// # Errors
/// The name or the password is not allowed.
pub async fn create_agent(app: &App, site: String, name: String, password: String) -> Answer<CreatedAgent> {
    let password = passwords::hash_for_site(app, Queue::Operators, (&site, &name), password).await?;
    catch_up(app).await;
    // `Ann` refers to an existing agent `ann`, but the command `AddAgent` matches only exact names.
    let known = read_meta(app, |state| {
        let (id, row) = state.site_by_name(&site)?;
        Some((row.name.clone(), state.agent_by_name(id, &name).map(|(agent, _)| agent)))
    })?;
    let notice = match &known {
        Some((_, Some(agent))) => Some(ChangeNotice::prepare(app, *agent).await),
        _ => None,
    };
    let command = match known.unwrap_or((site, None)) {
        // Unlike `AddAgent`, this also revokes the agent's password link.
        (_, Some(agent)) => {
            MetaCommand::ChangeAccount { agent, by: ChangedBy::Operator, change: AccountChange::Password(password) }
        }
        (site, None) => MetaCommand::AddAgent { site, name, password },
    };
    let MetaReply::Agent { agent } = propose(app, command).await? else { return Err(unexpected()) };
    if let Some(notice) = notice {
        notice.send(app, Changed::Password);
    }
    Ok(Json(CreatedAgent { agent }))
}

#[derive(Debug, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct RoleBody {
    pub role: Role,
}
