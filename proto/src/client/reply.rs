//! The frames that a node sends to a client.
//! Invariant: an answer has the request's id, a push has none.

use serde::de::{self, MapAccess, Visitor};
use serde::ser::SerializeMap;
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use std::borrow::Cow;
use std::fmt;
use std::time::Duration;

use super::code::ErrorCode;
use super::event::Event;
use super::inbox::Inbox;
use super::party::{Party, SessionHead, Text, text_id, text_id_option};
use crate::ids::{SessionId, TeamId};
use crate::model::desk::SeatState;

/// One frame from a node.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ServerFrame<'a> {
    /// The id of the request that this answers; a push has none.
    pub id: Option<u64>,
    /// The content of the frame.
    pub body: Reply<'a>,
}

/// The content of a node's frame.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Reply<'a> {
    /// Answers `hello`.
    Welcome(Welcome<'a>),
    /// Answers `send`: the message is on the disks of a quorum, and applied.
    Ack(Ack<'a>),
    /// Answers `history`.
    History(HistoryPage<'a>),
    /// Answers `cursor` with the client's own cursors. Without an id it is a push with the cursors of another party.
    Cursor(CursorState),
    /// Answers every verb that has no answer of its own. On the wire `{}`.
    Ok,
    /// Answers `ping`.
    Pong(Pong),
    /// Answers any frame that was refused.
    Error(ErrorInfo<'a>),
    /// Push of a numbered event.
    Event(Event<'a>),
    /// Push when somebody types; not numbered, may be lost.
    Typing(TypingNotice),
    /// Push when somebody comes online or goes offline; not numbered, may be lost.
    Presence(Presence),
    /// Push before this node shuts down: reconnect to another one.
    Drain(Drain),
    /// Push to an agent after the welcome and on every change. It always has the complete state.
    Seat(Seat),
    /// Answers `queue`.
    Queue(Queue),
    /// Push to a waiting visitor when their position changes; not numbered, may be lost.
    Place(Place),
    /// Push to a visitor after `visit`: the triggers of this page and their conditions; not numbered, may be lost.
    Triggers(Triggers),
    /// Push to an agent who follows the site's lists, when a conversation changes; not numbered, may be lost.
    Inbox(Inbox),
}

/// The names of the replies on the wire, in the order of [`Reply`].
pub const REPLIES: [&str; 16] = [
    "welcome", "ack", "history", "cursor", "ok", "pong", "error", "event", "typing", "presence", "drain", "seat",
    "queue", "place", "triggers", "inbox",
];

/// See [`Reply::Welcome`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Welcome<'a> {
    /// The node's id, e.g. `n1`.
    #[serde(borrow)]
    pub node: Cow<'a, str>,
    /// Send a ping this often, in seconds.
    pub ping_s: u64,
    /// The sessions to which this socket is subscribed.
    pub sessions: Vec<SessionHead>,
}

/// See [`Reply::Ack`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Ack<'a> {
    /// The session.
    #[serde(with = "text_id")]
    pub session: SessionId,
    /// The `cid` of the send.
    #[serde(borrow)]
    pub cid: Cow<'a, str>,
    /// The seq of the message in the session.
    pub seq: u64,
    /// Milliseconds since 1970, as in the event.
    pub ts: u64,
    /// True when this send repeats one that was already stored. On the wire only when true.
    #[serde(default, skip_serializing_if = "is_false")]
    pub dup: bool,
    /// The text that was stored, if a message filter changed it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub text: Option<String>,
}

/// See [`Reply::History`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct HistoryPage<'a> {
    /// The session.
    #[serde(with = "text_id")]
    pub session: SessionId,
    /// Oldest first, without gaps.
    #[serde(borrow)]
    pub events: Vec<Event<'a>>,
    /// The session's newest seq when the page was read.
    pub head: u64,
}

/// See [`Reply::Cursor`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct CursorState {
    /// The session.
    #[serde(with = "text_id")]
    pub session: SessionId,
    /// The party that has these cursors.
    pub from: Party,
    /// Every event up to here has reached one of the party's devices.
    pub received: u64,
    /// The party has read every event up to this one.
    pub read: u64,
}

/// See [`Reply::Pong`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Pong {
    /// The newest seqs of the sessions to which this socket is subscribed.
    pub heads: Vec<SessionHead>,
}

/// See [`Reply::Error`]. HTTP bodies carry the same object.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ErrorInfo<'a> {
    /// The error code.
    pub code: ErrorCode,
    /// A message for the developer of the client. Do not show it to people, and do not parse it.
    #[serde(borrow)]
    pub message: Cow<'a, str>,
    /// When to try again, in milliseconds.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub retry_after_ms: Option<u64>,
    /// With `cid_gap`: the number that must come next.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub expected_n: Option<u64>,
}

impl<'a> ErrorInfo<'a> {
    /// An error without a retry delay.
    pub fn new(code: ErrorCode, message: impl Into<Cow<'a, str>>) -> Self {
        ErrorInfo { code, message: message.into(), retry_after_ms: None, expected_n: None }
    }
    /// An error that asks the client to try again after this time.
    pub fn retry(code: ErrorCode, message: impl Into<Cow<'a, str>>, after: Duration) -> Self {
        let retry_after_ms = Some(u64::try_from(after.as_millis()).unwrap_or(u64::MAX));
        ErrorInfo { code, message: message.into(), retry_after_ms, expected_n: None }
    }
    /// Refuses a send whose number is higher than `expected`.
    pub fn cid_gap(expected: u64) -> Self {
        let message = Cow::Owned(format!("send.n: expected {expected}"));
        ErrorInfo { code: ErrorCode::CidGap, message, retry_after_ms: None, expected_n: Some(expected) }
    }
    /// A copy that no longer borrows from the frame.
    pub fn into_owned(self) -> ErrorInfo<'static> {
        let message = Cow::Owned(self.message.into_owned());
        ErrorInfo { code: self.code, message, retry_after_ms: self.retry_after_ms, expected_n: self.expected_n }
    }
}

/// See [`Reply::Typing`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct TypingNotice {
    /// The session.
    #[serde(with = "text_id")]
    pub session: SessionId,
    /// Who is typing.
    pub from: Party,
    /// False when they stopped.
    pub on: bool,
    /// The visitor's text so far, which only agents get, or the next part of a bot's answer.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub draft: Option<String>,
    /// Where `draft` begins in a bot's answer, in bytes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub offset: Option<u32>,
    /// Set if a bot is typing. `from` is then the system.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub bot: Option<Box<super::Bot>>,
}

/// See [`Reply::Presence`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Presence {
    /// The session in which this person participates.
    #[serde(with = "text_id")]
    pub session: SessionId,
    /// Who came online or went offline.
    pub who: Party,
    /// True while at least one of their sockets is open.
    pub online: bool,
}

/// See [`Reply::Drain`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Drain {
    /// How long to wait before connecting to another node, in milliseconds.
    pub retry_ms: u64,
}

/// See [`Reply::Seat`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Seat {
    /// The state that the agent chose, or `away` after an offer that they did not answer.
    pub state: SeatState,
    /// Conversations that the agent can accept or decline.
    pub offers: Vec<Offered>,
    /// Notes that mention the agent and were not dismissed yet: the newest 100, oldest first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub mentions: Vec<Mention>,
}

/// A note that mentions an agent.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Mention {
    /// The session.
    #[serde(with = "text_id")]
    pub session: SessionId,
    /// The seq of the note.
    pub seq: u64,
}

/// A conversation that is offered to an agent.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Offered {
    /// The session.
    #[serde(with = "text_id")]
    pub session: SessionId,
    /// The number of the offer. A later offer of the same conversation has a higher one.
    pub offer: u64,
    /// When the offer ends, in milliseconds since 1970 by the clock of the shard's leader.
    pub until: u64,
}

/// See [`Reply::Queue`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Queue {
    /// The first conversations, in the order in which they are served.
    pub waiting: Vec<Waiting>,
    /// The length of the whole queue.
    pub total: u64,
}

/// A conversation that waits for an agent.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Waiting {
    /// The session.
    #[serde(with = "text_id")]
    pub session: SessionId,
    /// The number of the conversation within the session, counted from 1.
    pub conversation: u64,
    /// The team that it waits for. Omitted if any team can take it.
    #[serde(default, skip_serializing_if = "Option::is_none", with = "text_id_option")]
    pub team: Option<TeamId>,
    /// Higher is served first.
    pub priority: u8,
    /// When it joined the queue, in milliseconds since 1970.
    pub since: u64,
}

/// See [`Reply::Place`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Place {
    /// The session that waits.
    #[serde(with = "text_id")]
    pub session: SessionId,
    /// The position in the team's queue, from 1. 0 means that the conversation is offered to an agent.
    pub position: u64,
    /// The expected wait, in milliseconds. Omitted if unknown.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub wait_ms: Option<u64>,
    /// When the site opens, in milliseconds since 1970, or 0 if unknown. Omitted while it is open.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub opens: Option<u64>,
}

/// See [`Reply::Triggers`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Triggers {
    /// The session.
    #[serde(with = "text_id")]
    pub session: SessionId,
    /// The page reports the first trigger whose conditions all hold. The list replaces that of the previous page.
    pub triggers: Vec<TriggerWaits>,
}

/// The conditions of a trigger that only the page can check. A trigger without any fires immediately.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct TriggerWaits {
    /// The trigger's name.
    pub trigger: String,
    /// The visitor has been on this page for this time, in seconds.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub page_s: Option<u32>,
    /// The visit has lasted for this time, in seconds.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub site_s: Option<u32>,
    /// The visitor has scrolled this far, as a percentage of the page's height.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub scroll: Option<u8>,
}

fn is_false(flag: &bool) -> bool {
    !flag
}

/// `Reply::Ok` on the wire. Fields that a newer node may add are ignored.
#[derive(Serialize, Deserialize)]
struct EmptyBody {}

impl Serialize for ServerFrame<'_> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let mut map = serializer.serialize_map(None)?;
        if let Some(id) = self.id {
            map.serialize_entry("id", &id)?;
        }
        match &self.body {
            Reply::Welcome(body) => map.serialize_entry("welcome", body)?,
            Reply::Ack(body) => map.serialize_entry("ack", body)?,
            Reply::History(body) => map.serialize_entry("history", body)?,
            Reply::Cursor(body) => map.serialize_entry("cursor", body)?,
            Reply::Ok => map.serialize_entry("ok", &EmptyBody {})?,
            Reply::Pong(body) => map.serialize_entry("pong", body)?,
            Reply::Error(body) => map.serialize_entry("error", body)?,
            Reply::Event(body) => map.serialize_entry("event", body)?,
            Reply::Typing(body) => map.serialize_entry("typing", body)?,
            Reply::Presence(body) => map.serialize_entry("presence", body)?,
            Reply::Drain(body) => map.serialize_entry("drain", body)?,
            Reply::Seat(body) => map.serialize_entry("seat", body)?,
            Reply::Queue(body) => map.serialize_entry("queue", body)?,
            Reply::Place(body) => map.serialize_entry("place", body)?,
            Reply::Triggers(body) => map.serialize_entry("triggers", body)?,
            Reply::Inbox(body) => map.serialize_entry("inbox", body)?,
        }
        map.end()
    }
}

impl<'de: 'a, 'a> Deserialize<'de> for ServerFrame<'a> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_map(FrameVisitor)
    }
}

struct FrameVisitor;

impl<'de> Visitor<'de> for FrameVisitor {
    type Value = ServerFrame<'de>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a server frame of everdesk.v1.json")
    }

    fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<Self::Value, A::Error> {
        let (mut id, mut body) = (None, None);
        while let Some(Text(key)) = map.next_key::<Text<'de>>()? {
            let reply = match &*key {
                "id" => {
                    id = Some(map.next_value()?);
                    continue;
                }
                "welcome" => Reply::Welcome(map.next_value()?),
                "ack" => Reply::Ack(map.next_value()?),
                "history" => Reply::History(map.next_value()?),
                "cursor" => Reply::Cursor(map.next_value()?),
                "ok" => map.next_value::<EmptyBody>().map(|_| Reply::Ok)?,
                "pong" => Reply::Pong(map.next_value()?),
                "error" => Reply::Error(map.next_value()?),
                "event" => Reply::Event(map.next_value()?),
                "typing" => Reply::Typing(map.next_value()?),
                "presence" => Reply::Presence(map.next_value()?),
                "drain" => Reply::Drain(map.next_value()?),
                "seat" => Reply::Seat(map.next_value()?),
                "queue" => Reply::Queue(map.next_value()?),
                "place" => Reply::Place(map.next_value()?),
                "triggers" => Reply::Triggers(map.next_value()?),
                "inbox" => Reply::Inbox(map.next_value()?),
                other => return Err(de::Error::unknown_field(other, &REPLIES)),
            };
            if body.replace(reply).is_some() {
                return Err(de::Error::custom("a frame contains two replies"));
            }
        }
        let body = body.ok_or_else(|| de::Error::custom("a frame contains no reply"))?;
        Ok(ServerFrame { id, body })
    }
}
