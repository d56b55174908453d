//! The lists of conversations that agents see: the same over the API and the socket.

use super::SlaClock;
use crate::ids::{AgentId, SessionId, TeamId, VisitorId};
use crate::peer::search::{SaidBy, Standing};
use serde::{Deserialize, Serialize};

/// See [`Verb::Inbox`](super::Verb::Inbox).
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
pub struct InboxWatch {
    /// False stops the updates. The default on the wire is true.
    pub on: bool,
}

/// See [`Reply::Inbox`](super::Reply::Inbox).
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Inbox {
    /// Conversations of the site that have changed, in their new state.
    pub lines: Vec<InboxLine>,
    /// Sessions that were removed from all lists, because they were erased or merged into another one.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub gone: Vec<SessionId>,
}

/// A conversation in a list.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct InboxLine {
    #[cfg_attr(feature = "openapi", schema(value_type = String))]
    pub session: SessionId,
    #[cfg_attr(feature = "openapi", schema(value_type = String))]
    pub visitor: VisitorId,
    #[cfg_attr(feature = "openapi", schema(inline))]
    pub state: Standing,
    /// The number of the conversation within the session, counted from 1.
    pub conversation: u64,
    /// The agent that the conversation is assigned to, or was last assigned to.
    #[cfg_attr(feature = "openapi", schema(value_type = Option<String>, example = "a17"))]
    pub agent: Option<AgentId>,
    /// The team that the conversation is queued for or was assigned through. Null means any team.
    #[cfg_attr(feature = "openapi", schema(value_type = Option<String>, example = "t2"))]
    pub team: Option<TeamId>,
    pub labels: Vec<String>,
    /// The visitor's channel: `web`, `app`, `api`, `email`, `wechat`, `wecom` or `feishu`.
    pub channel: String,
    /// The visitor's name, if it is known.
    pub name: Option<String>,
    pub email: Option<String>,
    /// Whether the visitor's identity is verified.
    pub identified: bool,
    /// The beginning of the last message, or the name of its first file. Plain text. Empty if the message was unsent or archived.
    pub text: String,
    /// The sender of the last message. Null if the message is archived.
    #[cfg_attr(feature = "openapi", schema(inline))]
    pub by: Option<SaidBy>,
    /// The agent who wrote the last message.
    #[cfg_attr(feature = "openapi", schema(value_type = Option<String>))]
    pub author: Option<AgentId>,
    /// When the conversation last changed, in milliseconds since the Unix epoch.
    pub at_ms: u64,
    /// When the visitor started waiting for an agent or a reply, in milliseconds since the Unix epoch.
    pub waits_since_ms: Option<u64>,
    /// The number of the visitor's messages that no agent has read, up to 100.
    pub unread: u64,
    /// The visitor's last rating, 1 to 5.
    pub score: Option<u8>,
    /// The comment on that rating. Null if there is none or it is too old.
    pub comment: Option<String>,
    /// When the snooze ends, in milliseconds since the Unix epoch.
    pub snoozed_until_ms: Option<u64>,
    /// The SLA deadlines for the next reply. Omitted if no reply is pending or no target applies.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "openapi", schema(nullable = false))]
    pub sla: Option<SlaClock>,
    /// When the visitor was found to have left while waiting in the queue, in milliseconds since the Unix epoch. Omitted otherwise.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "openapi", schema(nullable = false))]
    pub left_ms: Option<u64>,
    /// When the last message was stored, in milliseconds since the Unix epoch. Omitted if the message is archived.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "openapi", schema(nullable = false))]
    pub message_ms: Option<u64>,
}
