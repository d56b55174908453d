//! What routing works with: what a conversation asks for, and the rules of teams, seats and sites.
//! Invariant: lists of names ascend without duplicates; structs never change, enums grow at their end.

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
    /// New names are only added at the end, because the indexes are stored.
    pub const NAMES: [&str; 9] = ["web", "app", "api", "email", "wechat", "wecom", "feishu", "telegram", "whatsapp"];

    /// The channel's name; an unknown number counts as the web.
    pub fn name(self) -> &'static str {
        Channel::NAMES.get(usize::from(self.0)).unwrap_or(&Channel::NAMES[0])
    }

    /// The format version that introduced the channel.
    pub fn version(self) -> u16 {
        if self.0 > 6 { 4 } else { 1 }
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

/// What is known of a visitor when a conversation begins.
#[derive(Debug, Clone, Default, PartialEq, Eq, Encode, Decode)]
pub struct About {
    /// The team that the visitor chose.
    pub team: Option<TeamId>,
    /// Name and value, ascending by name, no name twice.
    pub facts: Vec<(String, String)>,
    pub channel: Channel,
}

/// What a conversation needs from the agent who gets it.
#[derive(Debug, Clone, Default, PartialEq, Eq, Encode, Decode)]
pub struct Ask {
    /// The team that was chosen; without one the site's routes decide.
    pub team: Option<TeamId>,
    /// Names and values that routes look at: page, language, attributes.
    pub facts: Vec<(String, String)>,
    /// The agent needs all of these and those of the route. Ascending.
    pub skills: Vec<String>,
    pub channel: Channel,
    /// Higher is served first. The route's priority counts if it is higher.
    pub priority: u8,
    /// The agent of the last conversation, and when that ended, in milliseconds since 1970.
    pub last: Option<(AgentId, u64)>,
    /// The agent who has just returned the conversation: it goes to anybody else first.
    pub but: Option<AgentId>,
    /// The agent who snoozed or reopened the conversation: they come first, even if the site's rules are not sticky.
    pub back: Option<AgentId>,
}

impl Ask {
    /// What a conversation needs whose visitor is known as `about`.
    pub fn of(about: &About, last: Option<(AgentId, u64)>) -> Ask {
        Ask { team: about.team, facts: about.facts.clone(), channel: about.channel, last, ..Ask::default() }
    }
}

/// The rules of a team.
#[derive(Debug, Clone, Default, PartialEq, Eq, Encode, Decode)]
pub struct TeamRules {
    pub name: String,
    /// An agent must accept an offer within this time, in milliseconds; 0: conversations are assigned without an offer.
    pub accept_ms: u32,
    /// The team's agents also take conversations of other teams that have nobody free.
    pub helps: bool,
    /// Conversations that no route sends to a team are spread over the teams with this flag.
    pub hashed: bool,
}

/// The rules of a seat.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct SeatRules {
    /// The most conversations that the agent has at once, over all channels.
    pub capacity: u32,
    /// The most conversations at once of these channels; other channels are limited by `capacity` alone. Ascending.
    pub channels: Vec<(Channel, u32)>,
    /// Ascending.
    pub teams: Vec<TeamId>,
    /// Ascending.
    pub skills: Vec<String>,
}

/// The rules of a site.
#[derive(Debug, Clone, Default, PartialEq, Eq, Encode, Decode)]
pub struct SiteRules {
    /// The first route whose conditions all hold applies.
    pub routes: Vec<Route>,
    /// For this time after a conversation, in milliseconds, its agent comes first for the visitor's next one; 0: never.
    pub sticky_ms: u64,
    /// When an agent has had no socket for this time, in milliseconds, their open conversations return to the queue; 0: never.
    pub requeue_ms: u64,
    /// When the site gives conversations to agents; `None`: always.
    pub hours: Option<Hours>,
}

/// When a site is open, by the local time of a zone.
#[derive(Debug, Clone, Default, PartialEq, Eq, Encode, Decode)]
pub struct Hours {
    /// A name of the IANA time zone database, e.g. `Asia/Shanghai`.
    pub zone: String,
    /// The opening hours of a usual week, ascending, none touching another. Hours over midnight are split in two.
    pub week: Vec<(Weekday, Stretch)>,
    /// Days with opening hours of their own, ascending. A holiday has none.
    pub days: Vec<Day>,
}

/// 0: Monday; 6: Sunday.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Encode, Decode)]
pub struct Weekday(pub u8);

/// Minutes of a day: from `from` up to, but without, `to`; `from < to <= 1440`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Encode, Decode)]
pub struct Stretch {
    pub from: u16,
    pub to: u16,
}

/// A day of the calendar.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct Day {
    /// `YYYYMMDD` as a number, e.g. 20261225.
    pub date: u32,
    /// Ascending, none touching another.
    pub open: Vec<Stretch>,
}

/// Where conversations go that meet some conditions.
#[derive(Debug, Clone, Default, PartialEq, Eq, Encode, Decode)]
pub struct Route {
    pub when: Vec<Condition>,
    /// The team, unless the visitor chose one; `None`: one of the teams with `hashed`. A route to a team that was removed is skipped.
    pub team: Option<TeamId>,
    /// Ascending.
    pub skills: Vec<String>,
    pub priority: u8,
}

/// What the value of a fact must be.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct Condition {
    pub fact: String,
    pub test: Test,
}

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub enum Test {
    /// One of these. Ascending.
    Is(Vec<String>),
    StartsWith(String),
    Contains(String),
}

/// Whether an agent gets new conversations. Clients know the states by the same words, in lower case.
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
    /// The agent's last socket closed a moment ago. The agent keeps open conversations and offers, but gets no new ones. Since version 2.
    Unreachable,
}
