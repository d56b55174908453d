//! The frames that a client sends. `parse` checks them.
//! Invariant: a frame has one id and one verb.

use serde::ser::{SerializeMap, SerializeStruct};
use serde::{Serialize, Serializer};
use std::borrow::Cow;
use std::collections::BTreeMap;

use super::acts::Content;
use super::inbox::InboxWatch;
use super::party::{SessionSeq, text_id, text_id_option};
use crate::ids::{AgentId, SessionId, TeamId};
use crate::model::desk::{Channel, SeatState};

/// One frame from a client.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ClientFrame<'a> {
    /// The client's number for this request, usually a counter. The answer has the same id.
    pub id: u64,
    /// The request itself.
    pub verb: Verb<'a>,
}

/// The verbs of protocol v1.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Verb<'a> {
    /// Authenticates the socket. It must be the first frame, and can be sent only once.
    Hello(Hello<'a>),
    /// Sends a message, or another act that is stored in the session's history; answered by `ack`.
    Send(Send<'a>),
    /// Reads a page of events; answered by `history`.
    History(History),
    /// Sets how far the client has received and read a session; answered by `cursor`.
    Cursor(Cursor),
    /// Reports that the person started or stopped typing; answered by `ok`.
    Typing(Typing<'a>),
    /// Closes the open conversation; answered by `ok`.
    Close(Close<'a>),
    /// Keeps the socket alive, and compares the newest seqs; answered by `pong`.
    Ping(Ping),
    /// An agent accepts an offer; answered by `ok`.
    Accept(Offer),
    /// An agent declines an offer; answered by `ok`.
    Decline(Offer),
    /// An agent takes a conversation from the queue; answered by `ok`.
    Take(Take),
    /// An agent sets whether they take conversations; answered by `ok`.
    Seat(SetSeatState),
    /// An agent lists the queued conversations; answered by `queue`.
    Queue(QueueQuery),
    /// The agent who has a conversation transfers it to an agent, a team or the queue; answered by `ok`.
    Transfer(Transfer),
    /// A visitor's page reports what it knows of the visitor, or their form answers; answered by `ok`.
    About(About<'a>),
    /// An agent dismisses a note that mentions them; answered by `ok`.
    Dismiss(Dismiss),
    /// A supervisor starts or stops watching another agent's session; answered by `ok`.
    Watch(Watch),
    /// An agent starts or stops following the site's lists of conversations; answered by `ok`.
    Inbox(InboxWatch),
    /// A visitor's page reports the pages of the visit; answered by `ok`.
    Visit(Visit<'a>),
    /// The conditions of a trigger now hold on the visitor's page; answered by `ok`.
    Trigger(Trigger<'a>),
    /// A visitor who is talking to a bot asks for a person; answered by `ok`.
    Handoff(Handoff),
}

/// The verbs' names on the wire, in the order of [`Verb`].
pub const VERBS: [&str; 20] = [
    "hello", "send", "history", "cursor", "typing", "close", "ping", "accept", "decline", "take", "seat", "queue",
    "transfer", "about", "dismiss", "watch", "inbox", "visit", "trigger", "handoff",
];

/// See [`Verb::Hello`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Hello<'a> {
    /// From `POST /v1/sites/{site}/visitors` or `POST /v1/agents/login`.
    pub token: Cow<'a, str>,
    /// Identifies the client's local queue of unsent messages.
    /// Together with a send's number or `cid` it identifies the send.
    pub device: Cow<'a, str>,
    /// The sessions for which the client already has events.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub resume: Vec<SessionSeq>,
}

/// See [`Verb::Send`].
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Send<'a> {
    /// The session to write into.
    pub session: SessionId,
    /// The client's own id of this send: 1 to 64 bytes, no control characters.
    pub cid: Cow<'a, str>,
    /// On the wire, the field name identifies the kind: `text`, or the name of an act.
    pub content: Content<'a>,
    /// The number of this send among the device's sends in this session, starting at 1.
    pub n: Option<u64>,
}

impl Serialize for Send<'_> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let mut out = serializer.serialize_struct("Send", 5)?;
        out.serialize_field("session", &format_args!("{}", self.session))?;
        out.serialize_field("cid", &self.cid)?;
        self.content.write(&mut out)?;
        self.n.map_or(Ok(()), |n| out.serialize_field("n", &n))?;
        out.end()
    }
}

/// See [`Verb::History`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct History {
    /// The session to read.
    pub session: SessionId,
    /// Which part of the history to read.
    pub from: HistoryFrom,
    /// The number of events, 1 to 200; `None` means 50.
    pub limit: Option<u64>,
}

/// Selects a page of the history. Events are oldest first in every case.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum HistoryFrom {
    /// The first `limit` events with a higher seq.
    After(u64),
    /// The last `limit` events with a lower seq.
    Before(u64),
    /// The last `limit` events.
    Latest,
}

/// See [`Verb::Cursor`]. An omitted field does not change, and cursors never move backward.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
pub struct Cursor {
    /// The session.
    #[serde(with = "text_id")]
    pub session: SessionId,
    /// Every event up to here has reached the device.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub received: Option<u64>,
    /// The person has read every event up to this one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub read: Option<u64>,
}

/// See [`Verb::Typing`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Typing<'a> {
    /// The session.
    #[serde(with = "text_id")]
    pub session: SessionId,
    /// False when the person stopped. The default on the wire is true.
    pub on: bool,
    /// The visitor's text so far, for agents: up to 1,024 bytes.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub draft: Option<Cow<'a, str>>,
}

/// See [`Verb::Close`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Close<'a> {
    /// The session whose open conversation is closed.
    #[serde(with = "text_id")]
    pub session: SessionId,
    /// The last event that the client has. A conversation that began later stays open, even if this request is late or
    /// repeated. The default is the last event that this socket was sent.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub seen: Option<u64>,
    /// The reason, for agents: up to 256 bytes, no control characters.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub reason: Option<Cow<'a, str>>,
}

/// See [`Verb::Handoff`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
pub struct Handoff {
    /// The session.
    #[serde(with = "text_id")]
    pub session: SessionId,
}

/// See [`Verb::Dismiss`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
pub struct Dismiss {
    /// The session.
    #[serde(with = "text_id")]
    pub session: SessionId,
    /// The seq of the note.
    pub seq: u64,
}

/// See [`Verb::Watch`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
pub struct Watch {
    /// The session.
    #[serde(with = "text_id")]
    pub session: SessionId,
    /// False stops watching. The default on the wire is true.
    pub on: bool,
    /// The client has every event up to this one.
    /// Without it, the client gets the open conversation from its first event.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub seq: Option<u64>,
}

/// See [`Verb::Ping`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Ping {
    /// The last seq that the client has of each session.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub heads: Vec<SessionSeq>,
}

/// See [`Verb::Accept`] and [`Verb::Decline`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
pub struct Offer {
    /// The offered session.
    #[serde(with = "text_id")]
    pub session: SessionId,
    /// The number of the offer, from the push `seat`.
    /// It keeps a delayed request from affecting a newer offer.
    pub offer: u64,
}

/// See [`Verb::Take`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
pub struct Take {
    /// The session that waits in the queue.
    #[serde(with = "text_id")]
    pub session: SessionId,
    /// The number of the conversation, counted from 1. It keeps a delayed request from taking a newer conversation.
    pub conversation: u64,
}

/// See [`Verb::Seat`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
pub struct SetSeatState {
    /// `Online`, `Busy` or `Away`; the node sets the other states itself.
    pub state: SeatState,
}

/// See [`Verb::Queue`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
pub struct QueueQuery {
    /// The number of conversations, 1 to 200; `None` means 50.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub limit: Option<u64>,
}

/// See [`Verb::Transfer`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Transfer {
    /// The session whose open conversation is transferred.
    pub session: SessionId,
    /// The new owner.
    pub to: TransferTo,
    /// The last event that the client has. If the conversation was reassigned after it, the transfer is refused.
    /// The default is the last event that this socket was sent.
    pub seen: Option<u64>,
}

/// The target of a transfer.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum TransferTo {
    /// To this agent, who must be online unless the conversation is a ticket.
    Agent(AgentId),
    /// To any agent of the team who has free capacity.
    Team(TeamId),
    /// To any agent who has free capacity, as when the conversation began.
    Queue,
}

impl Serialize for Transfer {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let mut map = serializer.serialize_map(None)?;
        map.serialize_entry("session", &format_args!("{}", self.session))?;
        match self.to {
            TransferTo::Agent(agent) => map.serialize_entry("agent", &format_args!("{agent}"))?,
            TransferTo::Team(team) => map.serialize_entry("team", &format_args!("{team}"))?,
            TransferTo::Queue => {}
        }
        if let Some(seen) = self.seen {
            map.serialize_entry("seen", &seen)?;
        }
        map.end()
    }
}

/// See [`Verb::About`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct About<'a> {
    /// The session.
    #[serde(with = "text_id")]
    pub session: SessionId,
    /// The team that the visitor chose.
    #[serde(skip_serializing_if = "Option::is_none", with = "text_id_option")]
    pub team: Option<TeamId>,
    /// Names and values, each name once: `page`, `language`, and anything else that the site knows.
    pub facts: BTreeMap<Cow<'a, str>, Cow<'a, str>>,
    /// The channel through which the visitor writes: the web, or an app.
    #[serde(skip_serializing_if = "is_web")]
    pub channel: Channel,
    /// Whether the visitor typed the facts into a form. Page data then never replaces them.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub form: bool,
}

#[allow(clippy::trivially_copy_pass_by_ref)] // serde requires this signature
fn is_web(channel: &Channel) -> bool {
    *channel == Channel::WEB
}

/// See [`Verb::Visit`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Visit<'a> {
    /// The session.
    #[serde(with = "text_id")]
    pub session: SessionId,
    /// The pages of this visit, oldest first; the last is the current one.
    /// If there are too many, the oldest are left out.
    pub trail: Vec<PageSeen<'a>>,
    /// The page from which the visitor came to the site.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub referrer: Option<Cow<'a, str>>,
    /// The number of this visit in this browser, counted from 1.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub visits: Option<u64>,
}

/// See [`Verb::Trigger`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Trigger<'a> {
    /// The session.
    #[serde(with = "text_id")]
    pub session: SessionId,
    /// The trigger's name, from the push `triggers`.
    pub trigger: Cow<'a, str>,
}

/// A page that a visitor saw.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct PageSeen<'a> {
    /// The page's URL.
    pub url: Cow<'a, str>,
    /// The page's title; may be empty.
    pub title: Cow<'a, str>,
    /// When the visitor opened it, in milliseconds since 1970 by the visitor's clock.
    pub at: u64,
}

impl ClientFrame<'_> {
    /// Appends the frame as JSON.
    pub fn encode_into(&self, out: &mut Vec<u8>) {
        serde_json::to_writer(out, self).expect("a Vec takes every byte and no field can fail to serialize");
    }

    /// The frame as JSON text.
    pub fn to_json(&self) -> String {
        serde_json::to_string(self).expect("no field of a client frame can fail to serialize")
    }
}

impl Serialize for ClientFrame<'_> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let mut map = serializer.serialize_map(Some(2))?;
        map.serialize_entry("id", &self.id)?;
        match &self.verb {
            Verb::Hello(body) => map.serialize_entry("hello", body)?,
            Verb::Send(body) => map.serialize_entry("send", body)?,
            Verb::History(body) => map.serialize_entry("history", body)?,
            Verb::Cursor(body) => map.serialize_entry("cursor", body)?,
            Verb::Typing(body) => map.serialize_entry("typing", body)?,
            Verb::Close(body) => map.serialize_entry("close", body)?,
            Verb::Ping(body) => map.serialize_entry("ping", body)?,
            Verb::Accept(body) => map.serialize_entry("accept", body)?,
            Verb::Decline(body) => map.serialize_entry("decline", body)?,
            Verb::Take(body) => map.serialize_entry("take", body)?,
            Verb::Seat(body) => map.serialize_entry("seat", body)?,
            Verb::Queue(body) => map.serialize_entry("queue", body)?,
            Verb::Transfer(body) => map.serialize_entry("transfer", body)?,
            Verb::About(body) => map.serialize_entry("about", body)?,
            Verb::Handoff(body) => map.serialize_entry("handoff", body)?,
            Verb::Dismiss(body) => map.serialize_entry("dismiss", body)?,
            Verb::Watch(body) => map.serialize_entry("watch", body)?,
            Verb::Inbox(body) => map.serialize_entry("inbox", body)?,
            Verb::Visit(body) => map.serialize_entry("visit", body)?,
            Verb::Trigger(body) => map.serialize_entry("trigger", body)?,
        }
        map.end()
    }
}

impl Serialize for History {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let mut map = serializer.serialize_map(None)?;
        map.serialize_entry("session", &format_args!("{}", self.session))?;
        match self.from {
            HistoryFrom::After(seq) => map.serialize_entry("after", &seq)?,
            HistoryFrom::Before(seq) => map.serialize_entry("before", &seq)?,
            HistoryFrom::Latest => {}
        }
        if let Some(limit) = self.limit {
            map.serialize_entry("limit", &limit)?;
        }
        map.end()
    }
}
