//! The calls that search a shard's messages, and their answers. The index itself is in `node`.
//! Invariant: enums grow only at their end, structs never change.

use crate::ids::{AgentId, SessionId, SiteId, TeamId, VisitorId};
use crate::log::command::Party;
use crate::model::desk::Channel;
use bincode::{Decode, Encode};
use serde::{Deserialize, Serialize};

/// A search at one site. A filter that is `None` matches everything.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct SearchRequest {
    pub site: SiteId,
    /// Words and quoted phrases that a message must all contain. If it is empty, every message matches.
    pub text: String,
    pub by: Option<SaidBy>,
    /// Written at this time or later, in milliseconds since 1970.
    pub from_ms: Option<u64>,
    /// Written before this time, in milliseconds since 1970.
    pub to_ms: Option<u64>,
    /// The agent of the session's open conversation, or of the last one.
    pub agent: Option<AgentId>,
    pub team: Option<TeamId>,
    pub label: Option<String>,
    pub standing: Option<Standing>,
    /// The range of the visitor's last rating, as the lowest and the highest score.
    pub rating: Option<(u8, u8)>,
    /// The channel through which the session's visitor writes.
    pub channel: Option<Channel>,
    /// Only results after this position; results go from the newest to the oldest.
    pub after: Option<SearchPosition>,
    pub limit: u32,
}

impl SearchRequest {
    /// Whether it filters by properties of the conversation, which the index does not have.
    pub fn has_conversation_filters(&self) -> bool {
        self.agent.is_some()
            || self.team.is_some()
            || self.label.is_some()
            || self.standing.is_some()
            || self.rating.is_some()
            || self.channel.is_some()
    }
}

/// The sender of a message.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Encode, Decode, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub enum SaidBy {
    Visitor,
    Agent,
    System,
    /// An agent, in a private note.
    Note,
}

/// The state of a session's last conversation.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub enum Standing {
    /// Open and assigned to an agent.
    Open,
    /// Open and waiting for an agent.
    Waiting,
    Closed,
    /// Open but snoozed.
    Snoozed,
    /// Open and handled by a bot.
    Bot,
}

/// The position of a message in the results: by time, and the same on every replica.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Encode, Decode)]
pub struct SearchPosition {
    pub ts_ms: u64,
    pub session: SessionId,
    pub seq: u64,
}

/// A message that was found.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct SearchHit {
    pub place: SearchPosition,
    pub visitor: VisitorId,
    pub from: Party,
    pub by: SaidBy,
    pub standing: Standing,
    /// The agent of the session's open conversation, or of the last one.
    pub agent: Option<AgentId>,
    pub labels: Vec<String>,
    /// An excerpt around the match, in parts; true marks the parts that match.
    pub snippet: Vec<(String, bool)>,
}

/// A page of results from one shard, from the newest to the oldest.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct SearchPage {
    pub hits: Vec<SearchHit>,
    /// More results follow after this position. A page may be short or even empty although more follow.
    pub next: Option<SearchPosition>,
    /// Events of the shard that are not indexed yet.
    pub behind: u64,
}
