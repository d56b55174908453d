//! The inputs of routing: a conversation's requirements, and the rules of teams, agents (seats) and sites.
//! Invariant: lists of names are sorted and have no duplicates; structs never change, enums grow at their end.

use crate::ids::{AgentId, TeamId};
use bincode::{Decode, Encode};
use serde::{Deserialize, Serialize, Serializer};
use std::str::FromStr;

/// The channel through which a visitor writes: an index into [`Channel::NAMES`].
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Encode, Decode)]
pub struct Channel(pub u8);

impl Channel {
    /// A web page.
    pub const WEB: Channel = Channel(0);
    /// An app on a phone.
    pub const APP: Channel = Channel(1);
    /// A mailbox.
    pub const EMAIL: Channel = Channel(3);
    /// New names are only added at the end, because the indexes are stored.
    pub const NAMES: [&str; 9] = ["web", "app", "api", "email", "wechat", "wecom", "feishu", "telegram", "whatsapp"];

    /// The channel's name; an unknown number counts as the web.
    pub fn name(self) -> &'static str {
        Channel::NAMES.get(usize::from(self.0)).unwrap_or(&Channel::NAMES[0])
    }

    /// Whether its conversations are tickets, whose customers get replies without keeping a page open.
    pub fn has_tickets(self) -> bool {
        !self.is_visitor_selectable()
    }

    /// True for the channels that visitors may claim themselves. Only integrations may set the others.
    pub fn is_visitor_selectable(self) -> bool {
        self == Channel::WEB || self == Channel::APP
    }
}

impl FromStr for Channel {
    type Err = ();

    fn from_str(name: &str) -> Result<Channel, ()> {
        let at = Channel::NAMES.iter().position(|known| *known == name).ok_or(())?;
        u8::try_from(at).map(Channel).map_err(drop)
    }
}

impl Serialize for Channel {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(self.name())
    }
}

/// The information about a visitor when a conversation begins.
#[derive(Debug, Clone, Default, PartialEq, Eq, Encode, Decode)]
pub struct About {
    /// The team that the visitor chose.
    pub team: Option<TeamId>,
    /// Names and values, sorted by name. Names are unique.
    pub facts: Vec<(String, String)>,
    pub channel: Channel,
}

/// A conversation's requirements for its agent.
#[derive(Debug, Clone, Default, PartialEq, Eq, Encode, Decode)]
pub struct RoutingRequest {
    /// The team that was chosen; without one the site's routes decide.
    pub team: Option<TeamId>,
    /// Names and values that routes look at: page, language, attributes.
    pub facts: Vec<(String, String)>,
    /// The agent needs all of these skills, and those of the route. Sorted in ascending order.
    pub skills: Vec<String>,
    pub channel: Channel,
    /// Higher is served first. The route's priority is used if it is higher.
    pub priority: u8,
    /// The agent of the last conversation, and when that ended, in milliseconds since 1970.
    pub last: Option<(AgentId, u64)>,
    /// The agent who has just returned the conversation: other agents are preferred.
    pub avoid_agent: Option<AgentId>,
    /// The agent who snoozed or reopened the conversation: they are preferred even if sticky routing is off.
    pub preferred_agent: Option<AgentId>,
}

impl RoutingRequest {
    /// Builds the requirements from the information about the visitor.
    pub fn of(about: &About, last: Option<(AgentId, u64)>) -> RoutingRequest {
        RoutingRequest {
            team: about.team,
            facts: about.facts.clone(),
            channel: about.channel,
            last,
            ..RoutingRequest::default()
        }
    }
}

/// The rules of a team.
#[derive(Debug, Clone, Default, PartialEq, Eq, Encode, Decode)]
pub struct TeamRules {
    pub name: String,
    /// An agent must accept an offer within this time, in milliseconds.
    /// With 0, conversations are assigned without an offer.
    pub accept_ms: u32,
    /// The team's agents also take conversations of other teams that have nobody free.
    pub helps: bool,
    /// Conversations that no route sends to a team are spread over the teams with this flag.
    pub hashed: bool,
}

/// An agent's routing settings. A seat is an agent's entry at the desk, which assigns conversations.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct SeatRules {
    /// The maximum number of concurrent conversations across all channels.
    pub capacity: u32,
    /// The maximum number of concurrent conversations for each of these channels.
    /// Other channels are limited by `capacity` alone. Ascending.
    pub channels: Vec<(Channel, u32)>,
    /// Sorted in ascending order.
    pub teams: Vec<TeamId>,
    /// Sorted in ascending order.
    pub skills: Vec<String>,
}

/// The rules of a site.
#[derive(Debug, Clone, Default, PartialEq, Eq, Encode, Decode)]
pub struct SiteRules {
    /// The first route whose conditions all hold applies.
    pub routes: Vec<Route>,
    /// For this long after a conversation, in milliseconds, the visitor's next one goes to the same agent if possible.
    /// 0 means never.
    pub sticky_ms: u64,
    /// When an agent has had no socket for this long, in milliseconds, their open conversations return to the queue. 0
    /// means never.
    pub requeue_ms: u64,
    /// When the site assigns conversations to agents. `None` means always.
    pub hours: Option<Hours>,
}

/// When a site is open, by the local time of a zone.
#[derive(Debug, Clone, Default, PartialEq, Eq, Encode, Decode)]
pub struct Hours {
    /// A name of the IANA time zone database, e.g. `Asia/Shanghai`.
    pub zone: String,
    /// The opening hours of a regular week. They are sorted, and never overlap or adjoin.
    /// Hours that span midnight are split in two.
    pub week: Vec<(Weekday, TimeRange)>,
    /// Days with opening hours of their own, ascending. A holiday has none.
    pub days: Vec<Day>,
}

/// 0: Monday; 6: Sunday.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Encode, Decode)]
pub struct Weekday(pub u8);

/// The minutes `from..to` of a day, where `from < to <= 1440`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Encode, Decode)]
pub struct TimeRange {
    pub from: u16,
    pub to: u16,
}

/// A day of the calendar.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct Day {
    /// `YYYYMMDD` as a number, e.g. 20261225.
    pub date: u32,
    /// The periods are sorted, and never overlap or adjoin.
    pub open: Vec<TimeRange>,
}

/// The destination of conversations that meet some conditions.
#[derive(Debug, Clone, Default, PartialEq, Eq, Encode, Decode)]
pub struct Route {
    pub when: Vec<Condition>,
    /// The team, unless the visitor chose one. `None` selects one of the teams with `hashed`.
    /// A route to a team that was removed is skipped.
    pub team: Option<TeamId>,
    /// Sorted in ascending order.
    pub skills: Vec<String>,
    pub priority: u8,
}

/// A condition on the value of a fact. `chat::conditions` evaluates a list of them.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct Condition {
    pub fact: String,
    pub test: Predicate,
}

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub enum Predicate {
    /// The value must be one of these. Sorted in ascending order.
    Is(Vec<String>),
    StartsWith(String),
    Contains(String),
    /// This variant and the following ones are in commands from format version 7.
    IsNot(Vec<String>),
    ContainsAny(Vec<String>),
    ContainsNone(Vec<String>),
    /// The value must match one of these patterns, in which `*` stands for any text.
    Matches(Vec<String>),
    /// A decimal number.
    AtLeast(String),
    /// A decimal number.
    AtMost(String),
    IsSet(bool),
    /// Whether the site must be within its business hours.
    Open(bool),
    /// Starts a group, and has no fact: one of this many following conditions must hold. The list stays flat, so that
    /// decoding never recurses.
    Any(u8),
}

impl Predicate {
    /// Whether a fact without a value meets it.
    pub fn is_negated(&self) -> bool {
        matches!(self, Predicate::IsNot(_) | Predicate::ContainsNone(_) | Predicate::IsSet(false))
    }
}

/// Splits a list of conditions into its clauses. A clause is one condition, or the alternatives of a group.
pub fn clauses(mut when: &[Condition]) -> impl Iterator<Item = &[Condition]> {
    std::iter::from_fn(move || {
        let (first, rest) = when.split_first()?;
        let (clause, later) = match first.test {
            Predicate::Any(count) => rest.split_at(rest.len().min(usize::from(count))),
            _ => when.split_at(1),
        };
        when = later;
        Some(clause)
    })
}

/// Whether a command with these conditions needs `Feature::Conditions`.
pub fn needs_conditions(when: &[Condition]) -> bool {
    when.iter().any(|one| !matches!(one.test, Predicate::Is(_) | Predicate::StartsWith(_) | Predicate::Contains(_)))
}

impl SiteRules {
    pub fn needs_conditions(&self) -> bool {
        self.routes.iter().any(|route| needs_conditions(&route.when))
    }
}

/// Whether an agent gets new conversations. Clients use the same names, in lower case.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Encode, Decode, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum SeatState {
    /// The agent has no socket.
    #[default]
    Offline,
    Online,
    /// The agent is here, but takes no new conversations for now.
    Busy,
    /// The agent left the desk, or missed an offer.
    Away,
    /// The agent's last socket closed a moment ago.
    /// The agent keeps open conversations and offers, but gets no new ones. Since version 2.
    Unreachable,
}
