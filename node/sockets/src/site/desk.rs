//! A site's teams and seats (each agent's status, capacity and skills), as the API and other nodes see them.

use crate::calls::shards::{local_shard, read_as_leader};
use crate::site::routing::Rules;
use cluster::node::ClusterNode;
use node_base::http::problem::Problem;
use node_base::peer_request::PeerRequest;
use proto::ids::{AgentId, SiteId, TeamId};
use proto::log::command::Target;
use proto::model::desk::{Channel, SeatRules, SeatState, TeamRules};
use proto::version::Feature;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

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
    /// The maximum number of concurrent chats.
    #[schema(maximum = 10000)]
    pub capacity: u32,
    /// The maximum number of concurrent conversations per channel. Unlisted channels are limited only by `capacity`.
    #[serde(default)]
    pub channels: Vec<ChannelLimit>,
    /// The agent's teams, by ID such as t2. A request can also use their names.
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
    pub reachable: bool,
    /// The number of conversations assigned or offered to the agent.
    pub open: u32,
    /// How many of those are pending offers.
    pub offered: usize,
    /// How many of those are tickets that use no chat slot.
    #[serde(default)]
    pub tickets: u32,
    #[serde(default)]
    pub out_of_office: bool,
    #[serde(flatten)]
    pub rules: Seat,
}

#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct DeskView {
    #[schema(value_type = String, example = "site1")]
    pub site: SiteId,
    pub teams: Vec<TeamView>,
    pub seats: Vec<SeatView>,
    /// The capacity of an agent for whom none is set.
    #[serde(default = "default_capacity")]
    pub default_capacity: u32,
    pub rules: Rules,
    /// The number of conversations waiting for an agent.
    pub queued: u64,
    /// How many of those were just declined by every eligible agent. They are offered again shortly.
    pub aside: u64,
    /// When the site's business hours next begin, in milliseconds since 1970. 0 if unknown, null while the site is
    /// open.
    pub closed_until_ms: Option<u64>,
}

impl DeskView {
    /// Whether the agent is away or offline, so that any teammate can take over their chats.
    pub fn is_absent(&self, agent: AgentId) -> bool {
        let seat = self.seats.iter().find(|seat| seat.agent == agent);
        seat.is_some_and(|seat| {
            matches!(seat.state, State::Offline | State::Away) || !seat.reachable || seat.out_of_office
        })
    }
}

fn default_capacity() -> u32 {
    chat::limits::CAPACITY_DEFAULT
}

impl Team {
    pub fn of(rules: TeamRules) -> Team {
        let TeamRules { name, accept_ms, helps, hashed } = rules;
        Team { name, accept_s: accept_ms / 1_000, helps, shares: hashed }
    }

    pub fn rules(self) -> TeamRules {
        let Team { name, accept_s, helps, shares } = self;
        TeamRules { name, accept_ms: accept_s.saturating_mul(1_000), helps, hashed: shares }
    }
}

impl Seat {
    pub fn of(rules: SeatRules) -> Seat {
        let SeatRules { capacity, channels, teams, skills } = rules;
        let channels = channels
            .into_iter()
            .map(|(of, capacity)| ChannelLimit { channel: ChannelName::of(of), capacity })
            .collect();
        Seat { capacity, channels, teams, skills }
    }

    pub fn rules(self) -> SeatRules {
        let Seat { capacity, channels, teams, skills } = self;
        let mut channels: Vec<(Channel, u32)> =
            channels.into_iter().map(|limit| (limit.channel.channel(), limit.capacity)).collect();
        channels.sort_unstable();
        SeatRules { capacity, channels, teams: sorted(teams), skills: sorted(skills) }
    }
}

pub fn sorted<T: Ord>(mut list: Vec<T>) -> Vec<T> {
    list.sort_unstable();
    list.dedup();
    list
}

/// Reads a desk at the leader of its shard.
/// # Errors
/// This node does not lead that shard.
pub async fn inspect(node: &ClusterNode, site: SiteId, only_seat: Option<AgentId>) -> Result<DeskView, Problem> {
    let shard = local_shard(node, Target::Desk(site), "site")?;
    let view = read_as_leader(&shard, "site", |state, rows| state.desk_with_seat(rows, site, only_seat)).await?;
    let mut ownership = view.ownership;
    // The shard follows the cluster's version a moment later.
    ownership.is_on |= node.has(Feature::DeskDefaults);
    let seat = |seat: chat::SeatView| SeatView {
        agent: seat.agent,
        state: seat.state.into(),
        reachable: seat.state != SeatState::Unreachable,
        open: seat.open,
        offered: seat.offered,
        tickets: seat.tickets,
        out_of_office: seat.is_out_of_office,
        rules: Seat::of(seat.rules),
    };
    Ok(DeskView {
        site,
        teams: view.teams.into_iter().map(|(team, rules)| TeamView { team, rules: Team::of(rules) }).collect(),
        seats: view.seats.into_iter().map(seat).collect(),
        default_capacity: default_capacity(),
        rules: Rules::of(view.rules).with_ownership(Some(ownership)),
        queued: view.queue_len,
        aside: view.aside,
        closed_until_ms: view.closed,
    })
}

/// Requests a site's teams, seats and routing rules.
#[derive(Debug, Serialize, Deserialize)]
pub struct DeskRequest {
    pub site: SiteId,
    /// Leaves out the other seats.
    pub only_seat: Option<AgentId>,
}

impl PeerRequest for DeskRequest {
    const NAME: &str = "desk";
    type Response = DeskView;
}

/// Requests the agents to whom a reopened ticket would return. The response is `None` while ticket ownership is off.
#[derive(Debug, Serialize, Deserialize)]
pub struct TicketOwnersRequest {
    pub site: SiteId,
}

impl PeerRequest for TicketOwnersRequest {
    const NAME: &str = "ticket_owners";
    type Response = Option<Vec<AgentId>>;
}

/// Answers the request.
/// # Errors
/// This node does not lead the desk's shard.
pub async fn ticket_owners(node: &ClusterNode, site: SiteId) -> Result<Option<Vec<AgentId>>, Problem> {
    let shard = local_shard(node, Target::Desk(site), "site")?;
    read_as_leader(&shard, "site", |state, rows| state.ticket_owners(rows, site)).await
}

#[cfg(test)]
mod tests {
    use super::*;
    use proto::log::command::Command;
    use proto::peer::{ShardCall, ShardReply};

    #[tokio::test(flavor = "multi_thread", worker_threads = 2)]
    async fn reading_one_seat_leaves_out_the_others() {
        let data = tempfile::tempdir().unwrap();
        let cluster = node_base::bare_node::start_without_actors(data.path(), ()).await;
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
    fn request_from_an_older_node_asks_for_all_seats() {
        let question = serde_json::json!({"site": SiteId(1)});
        assert!(matches!(serde_json::from_value(question), Ok(DeskRequest { only_seat: None, .. })));
    }

    #[test]
    fn channel_names_match_the_routing_rule_names() {
        for (number, name) in (0..).zip(Channel::NAMES) {
            let converted = ChannelName::of(Channel(number));
            assert_eq!(serde_json::to_value(converted).unwrap(), name);
            assert_eq!(converted.channel(), Channel(number));
        }
    }
}
