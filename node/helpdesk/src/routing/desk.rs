//! The routes for a site's desk: its teams, its queue, and its seats (each agent's status, capacity and skills). The
//! desk stores the rules in its shard.
//! Invariant: an error names the invalid part of the request.

use crate::names::{Named, agent_of, team_of};
use crate::site_cache::{SiteCache, max_age};
use crate::tenant::{AsReader, Tenant};
use actix_web::HttpResponse;
use actix_web::web::{Data, Json, Path, Query, ReqData};
use chat::limits::CAPACITY_DEFAULT;
use chat::{invalid_seat_field, invalid_team_field};
use node_base::http::problem::Problem;
use node_services::app::App;
use node_services::auth::access::{Access, Caller, Scope, Who};
use node_services::http::changes;
use node_services::http::extractors::Answer;
use node_services::http::patch::Patch;
use node_services::http::route::Route;
use node_services::http::updates::{conflict, retry_on_conflict};
use node_services::resources;
use node_sockets::calls::ask::{ask, leader_of};
use node_sockets::calls::meta::read_meta;
use node_sockets::calls::shards::{call_shard, read_shard};
use node_sockets::site::desk::{DeskRequest, DeskView, Seat, Team, TeamView};
use proto::client::limits::QUEUE_LIMIT_MAX;
use proto::ids::{AgentId, SessionId, SiteId, TeamId};
use proto::log::command::{AgentRole, Command, Role, Target};
use proto::model::ownership::OwnershipChange;
use proto::model::resources::ItemKind;
use proto::peer::{ConversationRead, Refused, ShardCall, ShardReply};
use proto::version::Feature;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use utoipa::{IntoParams, ToSchema};

pub fn routes() -> Vec<Route<Access>> {
    let read = Access::new(AgentRole::Viewer, Scope::ReadDesk);
    let write = Access::new(AgentRole::Admin, Scope::WriteDesk);
    let supervise = Access::new(AgentRole::Supervisor, Scope::WriteDesk);
    vec![
        Route::get("/v1/desk", read, "desk show", "Get teams, seats, routing rules and queue length", poll),
        Route::get("/v1/queue", read, "desk queue", "List queued conversations", queue),
        Route::delete("/v1/teams/{team}", write, "teams remove", "Remove a team", remove_team).audited(),
        Route::put("/v1/teams/{team}", write, "teams set", "Create or update a team", set_team).audited(),
        Route::put("/v1/seats/{agent}", write, "seats set", "Update an agent's capacity, teams and skills", set_seat)
            .audited(),
        Route::put(
            "/v1/seats/{agent}/out-of-office",
            supervise,
            "seats start-out-of-office",
            "Set an agent out of office, which requeues their open tickets",
            start_out_of_office,
        )
        .audited(),
        Route::delete(
            "/v1/seats/{agent}/out-of-office",
            supervise,
            "seats end-out-of-office",
            "End an agent's time out of office",
            end_out_of_office,
        )
        .audited(),
    ]
}

pub fn operator_routes() -> Vec<Route> {
    vec![
        Route::get(
            "/admin/v1/sites/{site}/desk",
            Role::Viewer,
            "desks show",
            "Get a site's teams, seats, routing rules and queue length",
            show,
        ),
        Route::get(
            "/admin/v1/sites/{site}/queue",
            Role::Viewer,
            "desks queue",
            "List the visitors in a site's queue",
            queue,
        ),
        Route::put(
            "/admin/v1/sites/{site}/teams/{team}",
            Role::Operator,
            "teams set",
            "Create or update a team",
            set_team,
        )
        .audited(),
        Route::delete(
            "/admin/v1/sites/{site}/teams/{team}",
            Role::Operator,
            "teams remove",
            "Remove a team. Its queued visitors can then be assigned to any agent",
            remove_team,
        )
        .audited(),
        Route::put(
            "/admin/v1/sites/{site}/seats/{agent}",
            Role::Operator,
            "seats set",
            "Update an agent's capacity, teams and skills",
            set_seat,
        )
        .audited(),
    ]
}

static DESKS: SiteCache<DeskView> = SiteCache::new();

// Unknown parameters are ignored, because released versions accept any query.
#[derive(Debug, Deserialize, IntoParams)]
pub struct DeskQuery {
    /// The seats to return: `all` (default), or `mine` for only the caller's. An API key has no seat.
    #[param(inline, nullable = false)]
    seats: Option<SeatFilter>,
    /// Accept an answer that is up to this many milliseconds old. Default: 0.
    #[param(minimum = 0, maximum = 1000, nullable = false)]
    max_age_ms: Option<u64>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize, ToSchema)]
#[serde(rename_all = "lowercase")]
pub enum SeatFilter {
    All,
    Mine,
}

#[derive(Debug, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
pub struct QueueQuery {
    #[param(minimum = 1, maximum = 200, nullable = false)]
    limit: Option<u32>,
}

#[derive(Debug, Serialize, ToSchema)]
pub struct QueueView {
    /// The conversations at the front of the queue, in assignment order.
    pub waiting: Vec<WaitingView>,
    /// The total length of the queue.
    pub total: u64,
}

#[derive(Debug, Serialize, ToSchema)]
pub struct WaitingView {
    #[schema(value_type = String)]
    pub session: SessionId,
    /// Number of the conversation within its session.
    pub conversation: u64,
    /// The team that the conversation is waiting for, or null if any agent can take it.
    #[schema(value_type = Option<String>)]
    pub team: Option<TeamId>,
    pub priority: u8,
    /// When it joined the queue, in milliseconds since 1970.
    pub since_ms: u64,
}

pub fn site_id_by_name(app: &App, name: &str) -> Result<SiteId, Problem> {
    let site = read_meta(app, |state| state.site_by_name(name).map(|(site, _)| site))?;
    site.ok_or_else(|| Problem::not_found("no such site"))
}

/// Reads a site's desk from its leader.
/// # Errors
/// Its shard currently has no leader.
pub async fn desk_of(app: &App, site: SiteId) -> Result<DeskView, Problem> {
    read_desk(app, site, None).await
}

pub(crate) async fn read_desk(app: &App, site: SiteId, only_seat: Option<AgentId>) -> Result<DeskView, Problem> {
    let leader = leader_of(app, app.cluster.router.shard_of(Target::Desk(site)))?;
    let mut desk = ask(app, leader, &DeskRequest { site, only_seat }).await?;
    desk.rules = desk.rules.for_api();
    // The shard keeps the seat of a removed agent.
    read_meta(app, |state| desk.seats.retain(|seat| !state.is_removed(seat.agent)))?;
    Ok(desk)
}

/// Reads one seat, without fetching all seats from the desk's leader.
async fn seat_of(app: &App, site: SiteId, agent: AgentId) -> Result<Option<Seat>, Problem> {
    let desk = read_desk(app, site, Some(agent)).await?;
    Ok(desk.seats.into_iter().find(|view| view.agent == agent).map(|view| view.rules))
}

pub async fn show(app: Data<App>, Tenant(site): Tenant) -> Answer<DeskView> {
    Ok(Json(desk_of(&app, site).await?))
}

/// Like [`show`], with the options that make frequent requests cheap.
async fn poll(app: Data<App>, caller: ReqData<Caller>, query: Query<DeskQuery>) -> Answer<DeskView> {
    let (site, age) = (caller.site, max_age(query.max_age_ms)?);
    let is_filtered = query.seats == Some(SeatFilter::Mine);
    let me = match caller.who {
        Who::Agent { agent, .. } => Some(agent),
        Who::Key { .. } => None,
    };
    // A shared answer needs every seat.
    let only_seat = me.filter(|_| is_filtered && age.is_none());
    let desk = DESKS.get(site, age, Box::pin(read_desk(&app, site, only_seat))).await?;
    Ok(Json(with_seats(&desk, |agent| !is_filtered || Some(agent) == me)))
}

/// Copies a desk with only some of its seats.
pub(crate) fn with_seats(desk: &DeskView, is_wanted: impl Fn(AgentId) -> bool) -> DeskView {
    let seats = desk.seats.iter().filter(|seat| is_wanted(seat.agent)).cloned().collect();
    DeskView { teams: desk.teams.clone(), seats, rules: desk.rules.clone(), ..*desk }
}

pub async fn queue(app: Data<App>, AsReader(reader): AsReader, query: Query<QueueQuery>) -> Answer<QueueView> {
    let site = reader.site();
    let limit = query.limit.unwrap_or(50);
    if !(1..=QUEUE_LIMIT_MAX as u32).contains(&limit) {
        return Err(Problem::bad_request("limit must be 1 to 200"));
    }
    let shard = app.cluster.router.shard_of(Target::Desk(site));
    match read_shard(&app.cluster, shard, reader, ConversationRead::Queue { limit }).await {
        ShardReply::Queue { waiting, total } => {
            let view = |one: proto::peer::Waiting| WaitingView {
                session: one.session,
                conversation: one.conversation,
                team: (one.team != TeamId(0)).then_some(one.team),
                priority: one.priority,
                since_ms: one.since_ms,
            };
            Ok(Json(QueueView { waiting: waiting.into_iter().map(view).collect(), total }))
        }
        _ => Err(Problem::unavailable(format!("{shard} has no leader right now: try again in a moment"))),
    }
}

/// Stores a change to a desk. `fault` names the invalid field, if there is one.
pub async fn set(app: &App, site: SiteId, command: Command, fault: Option<&'static str>) -> Result<(), Problem> {
    if let Some(what) = fault {
        return Err(Problem::refused(format!("{what} is empty, too long, out of range, or has too many entries")));
    }
    let shard = app.cluster.router.shard_of(Target::Desk(site));
    match call_shard(app, shard, ShardCall::Propose(command)).await {
        ShardReply::Done => Ok(()),
        ShardReply::Refused(Refused::LimitReached) => {
            Err(Problem::refused("the site has reached the limit: remove one first"))
        }
        ShardReply::Refused(Refused::Changed) => Err(conflict()),
        ShardReply::Refused(_) => Err(Problem::refused("this change is not allowed")),
        _ => Err(Problem::unavailable(format!("{shard} has no leader right now: try again in a moment"))),
    }
}

/// The path parameter that identifies a team.
#[derive(Debug, Deserialize)]
pub struct TeamPath {
    team: String,
}

/// Finds the team to update by ID or name. A new team needs an ID.
/// # Errors
/// The same as for [`team_of`].
async fn resolve_team(app: &App, site: SiteId, path: &TeamPath) -> Result<TeamId, Problem> {
    let add_hint = |problem: Problem| match problem.status {
        404 => Problem::not_found(format!("{}: to create a team, use an ID such as t3", problem.detail)),
        _ => problem,
    };
    team_of(app, site, &path.team).await.map_err(add_hint)
}

async fn set_team(
    app: Data<App>,
    Tenant(site): Tenant,
    path: Path<TeamPath>,
    patch: Json<Patch<Team>>,
) -> Answer<TeamView> {
    retry_on_conflict(|| try_set_team(&app, site, &path, &patch)).await
}

async fn try_set_team(app: &App, site: SiteId, path: &TeamPath, patch: &Patch<Team>) -> Answer<TeamView> {
    let team = resolve_team(app, site, path).await?;
    let (own, others): (Vec<_>, Vec<_>) =
        desk_of(app, site).await?.teams.into_iter().partition(|view| view.team == team);
    let stored = own.into_iter().next().map(|view| view.rules);
    if stored.is_none() && patch.get("name").is_none() {
        return Err(Problem::refused("name is required for a new team"));
    }
    let rules = patch.apply(stored.as_ref())?.rules();
    let is_renamed = stored.as_ref().is_none_or(|stored| stored.name != rules.name);
    if is_renamed && others.iter().any(|other| chat::text::is_same(other.rules.name.trim(), rules.name.trim())) {
        return Err(Problem::refused("another team has this name: choose a different one"));
    }
    let fault = invalid_team_field(team, Some(&rules));
    let command = if app.cluster.has(Feature::ConditionalUpdates) {
        let before = stored.map(|stored| Box::new(stored.rules()));
        Command::PutTeamIfUnchanged { site, team, rules: Box::new(rules.clone()), before }
    } else {
        Command::PutTeam { site, team, rules: Some(rules.clone()) }
    };
    set(app, site, command, fault).await?;
    Ok(Json(TeamView { team, rules: Team::of(rules) }))
}

/// Succeeds even if there is no such team.
async fn remove_team(app: Data<App>, Tenant(site): Tenant, path: Path<TeamPath>) -> Result<HttpResponse, Problem> {
    let team = team_of(&app, site, &path.team).await?;
    if let Some(view) = desk_of(&app, site).await?.teams.into_iter().find(|view| view.team == team) {
        changes::record_removal(&view.rules);
        Box::pin(keep_name(&app, site, team, &view.rules.name)).await?;
    }
    set(&app, site, Command::PutTeam { site, team, rules: None }, invalid_team_field(team, None)).await?;
    Ok(HttpResponse::NoContent().finish())
}

/// Stores the name of a team that is about to be removed, for reports.
async fn keep_name(app: &App, site: SiteId, team: TeamId, name: &str) -> Result<(), Problem> {
    if !app.cluster.has(Feature::RemovedTeamNames) {
        return Ok(());
    }
    match resources::put(app, site, ItemKind::RemovedTeam, team.to_string(), Some(&name)).await {
        Err(problem) if problem.status >= 500 => Err(problem),
        // A site that can store no more names can still remove a team.
        _ => Ok(()),
    }
}

/// The last names of a site's removed teams. A team whose ID is in use again is not among them.
/// # Errors
/// The site's desk has no leader.
pub async fn removed_team_names(app: &App, site: SiteId) -> Result<BTreeMap<TeamId, String>, Problem> {
    if !app.cluster.has(Feature::RemovedTeamNames) {
        return Ok(BTreeMap::new());
    }
    let stored: Vec<(String, String)> = resources::all(app, site, ItemKind::RemovedTeam).await?;
    let mut names: BTreeMap<TeamId, String> =
        stored.into_iter().filter_map(|(team, name)| Some((team.parse::<TeamId>().ok()?, name))).collect();
    if !names.is_empty() {
        for view in desk_of(app, site).await?.teams {
            names.remove(&view.team);
        }
    }
    Ok(names)
}

/// The path parameter that identifies an agent.
#[derive(Debug, Deserialize)]
pub struct AgentPath {
    agent: String,
}

/// Finds the agent whose seat is to be set.
/// # Errors
/// The site has no such agent.
fn resolve_agent(app: &App, site: SiteId, path: &AgentPath) -> Result<AgentId, Problem> {
    let agent = agent_of(app, Some(site), &path.agent)?;
    if read_meta(app, |state| state.agents.get(&agent).filter(|_| !state.is_removed(agent)).map(|row| row.site))?
        != Some(site)
    {
        return Err(Problem::not_found("no such agent"));
    }
    Ok(agent)
}

async fn set_seat(
    app: Data<App>,
    Tenant(site): Tenant,
    path: Path<AgentPath>,
    Named(patch): Named<Patch<Seat>>,
) -> Answer<Seat> {
    retry_on_conflict(|| try_set_seat(&app, site, &path, &patch)).await
}

async fn try_set_seat(app: &App, site: SiteId, path: &AgentPath, patch: &Patch<Seat>) -> Answer<Seat> {
    let agent = resolve_agent(app, site, path)?;
    let unset = || Seat { capacity: CAPACITY_DEFAULT, channels: Vec::new(), teams: Vec::new(), skills: Vec::new() };
    let stored = seat_of(app, site, agent).await?;
    let before = stored.clone().map(|stored| Box::new(stored.rules()));
    let rules = patch.apply(Some(&stored.unwrap_or_else(unset)))?.rules();
    let fault = invalid_seat_field(&rules);
    let command = if app.cluster.has(Feature::ConditionalUpdates) {
        Command::PutSeatIfUnchanged { site, agent, rules: Box::new(rules.clone()), before }
    } else {
        Command::PutSeat { site, agent, rules: rules.clone() }
    };
    set(app, site, command, fault).await?;
    Ok(Json(Seat::of(rules)))
}

async fn start_out_of_office(
    app: Data<App>,
    Tenant(site): Tenant,
    path: Path<AgentPath>,
) -> Result<HttpResponse, Problem> {
    set_out_of_office(&app, site, &path, true).await
}

async fn end_out_of_office(
    app: Data<App>,
    Tenant(site): Tenant,
    path: Path<AgentPath>,
) -> Result<HttpResponse, Problem> {
    set_out_of_office(&app, site, &path, false).await
}

async fn set_out_of_office(app: &App, site: SiteId, path: &AgentPath, on: bool) -> Result<HttpResponse, Problem> {
    let agent = resolve_agent(app, site, path)?;
    set(app, site, Command::Ownership { site, change: OwnershipChange::OutOfOffice { agent, on } }, None).await?;
    Ok(HttpResponse::NoContent().finish())
}
