//! The routes for a site's desk: its teams, its seats and its queue. The rules are stored by the desk itself, in its shard.
//! Invariant: a refusal says which part of the request is wrong.

use super::rules::Rules;
use crate::app::App;
use crate::calls::ask::{Ask, ask, leader_of};
use crate::calls::meta::read_meta;
use crate::calls::shards::{call_shard, led, read_as_leader};
use crate::http::extractors::Answer;
use crate::http::names::{Named, agent_of, team_of};
use crate::http::problem::Problem;
use crate::http::tenant::Tenant;
use actix_web::HttpResponse;
use actix_web::web::{Data, Json, Path, Query};
use chat::{invalid_seat_field, invalid_team_field};
use cluster::node::ClusterNode;
use proto::client::limits::QUEUE_LIMIT_MAX;
use proto::ids::{AgentId, SessionId, SiteId, TeamId};
use proto::log::command::{Command, Target};
use proto::model::desk::{Channel, SeatRules, SeatState, TeamRules};
use proto::peer::{Refused, ShardCall, ShardReply};
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

/// A team's settings.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct Team {
    #[schema(min_length = 1, max_length = 256, example = "sales")]
    pub name: String,
    /// How many seconds an agent has to accept an offered conversation. 0 assigns conversations without an offer.
    #[serde(default)]
    #[schema(maximum = 3600)]
    pub accept_s: u32,
    /// Whether the team takes overflow from teams that have no available agent.
    #[serde(default)]
    pub helps: bool,
    /// Whether the team gets a share of the conversations that no routing rule sends to a team.
    #[serde(default)]
    pub shares: bool,
}

#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct TeamView {
    #[schema(value_type = String, example = "t2")]
    pub team: TeamId,
    #[serde(flatten)]
    pub rules: Team,
}

/// An agent's capacity, teams and skills.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct Seat {
    /// The maximum number of concurrent conversations.
    #[schema(maximum = 10000)]
    pub capacity: u32,
    /// The maximum number of concurrent conversations per channel. Unlisted channels are limited only by `capacity`.
    #[serde(default)]
    pub channels: Vec<ChannelLimit>,
    /// The IDs of the agent's teams, e.g. t2.
    #[serde(default)]
    #[schema(value_type = Vec<String>, max_items = 64)]
    pub teams: Vec<TeamId>,
    #[serde(default)]
    #[schema(max_items = 32)]
    pub skills: Vec<String>,
}

#[derive(Debug, Clone, Copy, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct ChannelLimit {
    pub channel: ChannelName,
    pub capacity: u32,
}

/// The channel that a visitor uses.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "lowercase")]
pub enum ChannelName {
    /// A web page.
    Web,
    /// A mobile app.
    App,
    Api,
    Email,
    Wechat,
    Wecom,
    Feishu,
    Telegram,
    Whatsapp,
}

impl ChannelName {
    /// In the order of [`Channel::NAMES`].
    const ALL: [ChannelName; Channel::NAMES.len()] = [
        ChannelName::Web,
        ChannelName::App,
        ChannelName::Api,
        ChannelName::Email,
        ChannelName::Wechat,
        ChannelName::Wecom,
        ChannelName::Feishu,
        ChannelName::Telegram,
        ChannelName::Whatsapp,
    ];

    pub fn of(channel: Channel) -> ChannelName {
        ChannelName::ALL.get(usize::from(channel.0)).copied().unwrap_or(ChannelName::Web)
    }

    pub fn channel(self) -> Channel {
        Channel(self as u8)
    }
}

#[derive(Debug, Clone, Copy, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "lowercase")]
#[schema(as = SeatState)]
pub enum State {
    Offline,
    Online,
    Busy,
    Away,
}

impl From<SeatState> for State {
    fn from(state: SeatState) -> State {
        match state {
            SeatState::Offline => State::Offline,
            SeatState::Online | SeatState::Unreachable => State::Online,
            SeatState::Busy => State::Busy,
            SeatState::Away => State::Away,
        }
    }
}

#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct SeatView {
    #[schema(value_type = String, example = "a17")]
    pub agent: AgentId,
    pub state: State,
    /// False if the agent has just lost their connection or their node. They get no conversations until they reconnect.
    #[serde(default = "is_reachable")]
    pub reachable: bool,
    /// The number of conversations assigned or offered to the agent.
    pub open: u32,
    /// How many of those are pending offers.
    pub offered: usize,
    #[serde(flatten)]
    pub rules: Seat,
}

/// The default for the answers of older nodes.
fn is_reachable() -> bool {
    true
}

#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct DeskView {
    #[schema(value_type = String, example = "site1")]
    pub site: SiteId,
    pub teams: Vec<TeamView>,
    pub seats: Vec<SeatView>,
    pub rules: Rules,
    /// The number of conversations waiting for an agent.
    pub queued: u64,
    /// How many of those were just declined by every eligible agent. They are offered again shortly.
    pub aside: u64,
    /// When the site's business hours next begin, in milliseconds since 1970. 0 if unknown, null while the site is
    /// open.
    pub closed_until_ms: Option<u64>,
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

impl Team {
    fn of(rules: TeamRules) -> Team {
        let TeamRules { name, accept_ms, helps, hashed } = rules;
        Team { name, accept_s: accept_ms / 1_000, helps, shares: hashed }
    }

    fn rules(self) -> TeamRules {
        let Team { name, accept_s, helps, shares } = self;
        TeamRules { name, accept_ms: accept_s.saturating_mul(1_000), helps, hashed: shares }
    }
}

impl Seat {
    fn of(rules: SeatRules) -> Seat {
        let SeatRules { capacity, channels, teams, skills } = rules;
        let channels = channels
            .into_iter()
            .map(|(of, capacity)| ChannelLimit { channel: ChannelName::of(of), capacity })
            .collect();
        Seat { capacity, channels, teams, skills }
    }

    fn rules(self) -> SeatRules {
        let Seat { capacity, channels, teams, skills } = self;
        let mut channels: Vec<(Channel, u32)> =
            channels.into_iter().map(|limit| (limit.channel.channel(), limit.capacity)).collect();
        channels.sort_unstable();
        SeatRules { capacity, channels, teams: sorted(teams), skills: sorted(skills) }
    }
}

pub(super) fn sorted<T: Ord>(mut list: Vec<T>) -> Vec<T> {
    list.sort_unstable();
    list.dedup();
    list
}

pub fn site_of(app: &App, name: &str) -> Result<SiteId, Problem> {
    let site = read_meta(app, |state| state.site_by_name(name).map(|(site, _)| site))?;
    site.ok_or_else(|| Problem::not_found("no such site"))
}

/// Reads a desk at the leader of its shard.
/// # Errors
/// This node does not lead that shard.
pub async fn inspect(node: &ClusterNode, site: SiteId, only_seat: Option<AgentId>) -> Result<DeskView, Problem> {
    let shard = led(node, Target::Desk(site), "site")?;
    let view = read_as_leader(&shard, "site", |state, rows| state.desk(rows, site)).await?;
    let seat = |seat: chat::SeatView| SeatView {
        agent: seat.agent,
        state: seat.state.into(),
        reachable: seat.state != SeatState::Unreachable,
        open: seat.open,
        offered: seat.offered,
        rules: Seat::of(seat.rules),
    };
    Ok(DeskView {
        site,
        teams: view.teams.into_iter().map(|(team, rules)| TeamView { team, rules: Team::of(rules) }).collect(),
        seats: view
            .seats
            .into_iter()
            .filter(|one| only_seat.is_none_or(|agent| agent == one.agent))
            .map(seat)
            .collect(),
        rules: Rules::of(view.rules),
        queued: view.queue_len,
        aside: view.aside,
        closed_until_ms: view.closed,
    })
}

/// Reads a site's desk, wherever its leader is.
/// # Errors
/// Its shard has no leader just now.
pub async fn desk_of(app: &App, site: SiteId) -> Result<DeskView, Problem> {
    let leader = leader_of(app, app.cluster.router.shard_of(Target::Desk(site)))?;
    ask(app, leader, &Ask::Desk { site, only_seat: None }).await
}

/// Reads one seat, without sending the others between nodes.
pub(super) async fn seat_of(app: &App, site: SiteId, agent: AgentId) -> Result<Option<Seat>, Problem> {
    let leader = leader_of(app, app.cluster.router.shard_of(Target::Desk(site)))?;
    let desk: DeskView = ask(app, leader, &Ask::Desk { site, only_seat: Some(agent) }).await?;
    Ok(desk.seats.into_iter().find(|view| view.agent == agent).map(|view| view.rules))
}

pub async fn show(app: Data<App>, Tenant(site): Tenant) -> Answer<DeskView> {
    Ok(Json(desk_of(&app, site).await?))
}

pub async fn queue(app: Data<App>, Tenant(site): Tenant, query: Query<QueueQuery>) -> Answer<QueueView> {
    let limit = query.limit.unwrap_or(50);
    if !(1..=QUEUE_LIMIT_MAX as u32).contains(&limit) {
        return Err(Problem::bad_request("limit must be 1 to 200"));
    }
    let shard = app.cluster.router.shard_of(Target::Desk(site));
    match call_shard(&app, shard, ShardCall::Queue { site, limit }).await {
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

/// Stores a change of a desk. `fault` names what is wrong with it, if anything is.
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
        ShardReply::Refused(_) => Err(Problem::refused("this change is not allowed")),
        _ => Err(Problem::unavailable(format!("{shard} has no leader right now: try again in a moment"))),
    }
}

/// The team's part of a path.
#[derive(Debug, Deserialize)]
pub struct TeamPath {
    team: String,
}

/// Finds the team to set by its id or name. A new team needs an id.
/// # Errors
/// As `team_of`.
pub async fn team_to_set(app: &App, site: SiteId, of: &TeamPath) -> Result<TeamId, Problem> {
    let new = |problem: Problem| match problem.status {
        404 => Problem::not_found(format!("{}: to create a team, use an ID such as t3", problem.detail)),
        _ => problem,
    };
    team_of(app, site, &of.team).await.map_err(new)
}

/// # Errors
/// A rule is out of range, or the site has too many teams.
pub async fn put_team(app: &App, site: SiteId, team: TeamId, rules: Team) -> Answer<TeamView> {
    let rules = rules.rules();
    let fault = invalid_team_field(team, Some(&rules));
    set(app, site, Command::PutTeam { site, team, rules: Some(rules.clone()) }, fault).await?;
    Ok(Json(TeamView { team, rules: Team::of(rules) }))
}

pub async fn set_team(app: Data<App>, Tenant(site): Tenant, of: Path<TeamPath>, body: Json<Team>) -> Answer<TeamView> {
    let team = team_to_set(&app, site, &of).await?;
    put_team(&app, site, team, body.into_inner()).await
}

/// Succeeds also when there is no such team.
pub async fn remove_team(app: Data<App>, Tenant(site): Tenant, of: Path<TeamPath>) -> Result<HttpResponse, Problem> {
    let team = team_of(&app, site, &of.team).await?;
    set(&app, site, Command::PutTeam { site, team, rules: None }, invalid_team_field(team, None)).await?;
    Ok(HttpResponse::NoContent().finish())
}

/// The agent's part of a path.
#[derive(Debug, Deserialize)]
pub struct OfAgent {
    agent: String,
}

/// Finds the agent whose seat is to be set.
/// # Errors
/// The site has no such agent.
pub fn agent_to_set(app: &App, site: SiteId, of: &OfAgent) -> Result<AgentId, Problem> {
    let agent = agent_of(app, Some(site), &of.agent)?;
    if read_meta(app, |state| state.agents.get(&agent).map(|row| row.site))? != Some(site) {
        return Err(Problem::not_found("no such agent"));
    }
    Ok(agent)
}

/// # Errors
/// A rule is out of range.
pub async fn put_seat(app: &App, site: SiteId, agent: AgentId, rules: Seat) -> Answer<Seat> {
    let rules = rules.rules();
    let fault = invalid_seat_field(&rules);
    set(app, site, Command::PutSeat { site, agent, rules: rules.clone() }, fault).await?;
    Ok(Json(Seat::of(rules)))
}

pub async fn set_seat(
    app: Data<App>,
    Tenant(site): Tenant,
    of: Path<OfAgent>,
    Named(body): Named<Seat>,
) -> Answer<Seat> {
    let agent = agent_to_set(&app, site, &of)?;
    put_seat(&app, site, agent, body).await
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(flavor = "multi_thread", worker_threads = 2)]
    async fn reading_one_seat_leaves_out_the_others() {
        let (cluster, _data) = crate::testing::test_node::alone().await;
        let site = SiteId(1);
        for agent in [1, 2, 3].map(AgentId) {
            let rules = SeatRules { capacity: 4, channels: Vec::new(), teams: Vec::new(), skills: Vec::new() };
            let put = ShardCall::Propose(Command::PutSeat { site, agent, rules });
            assert_eq!(cluster.router.call(cluster.router.shard_of(Target::Desk(site)), put).await, ShardReply::Done);
        }
        for (only_seat, expected) in [(Some(2), vec![2]), (Some(9), vec![]), (None, vec![1, 2, 3])] {
            let desk = inspect(&cluster, site, only_seat.map(AgentId)).await.unwrap();
            assert_eq!(desk.seats.iter().map(|seat| seat.agent.0).collect::<Vec<_>>(), expected);
        }
    }

    #[test]
    fn a_node_of_an_earlier_version_asks_for_all_seats() {
        let question = serde_json::json!({"desk": {"site": SiteId(1)}});
        assert!(matches!(serde_json::from_value(question), Ok(Ask::Desk { only_seat: None, .. })));
    }

    #[test]
    fn every_channel_has_the_name_that_the_rules_know_it_by() {
        for (number, name) in (0..).zip(Channel::NAMES) {
            let told = ChannelName::of(Channel(number));
            assert_eq!(serde_json::to_value(told).unwrap(), name);
            assert_eq!(told.channel(), Channel(number));
        }
    }
}
