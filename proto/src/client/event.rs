//! The numbered events of a session, as clients see them.
//! Invariant: JSON fields keep their order, so that equal events encode to equal bytes.

use serde::ser::SerializeMap;
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use std::borrow::Cow;

use super::acts::{self, AnyAct};
use super::attachment::Attachment;
use super::party::{Party, Text, text_id};
use crate::ids::{AgentId, BotId, SessionId};
use crate::model::action::{Act, Whose};
use crate::model::bot::BotRecord;
use crate::model::channel::Delivery;
use crate::model::end_to_end::Envelope;

/// One numbered event. On the wire `{"session","seq","kind",...,"ts"}`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Event<'a> {
    /// The session.
    pub session: SessionId,
    /// Gapless from 1 within the session.
    pub seq: u64,
    /// The clock of the shard's leader in milliseconds since 1970; never less than that of the previous event.
    pub ts: u64,
    /// The content of the event.
    pub kind: EventKind<'a>,
    /// Set if a bot is the author. `from` is then the system.
    pub bot: Option<Box<Bot>>,
}

/// The bot that wrote an event or is typing.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Bot {
    /// The bot's id, e.g. `b17`.
    pub id: BotId,
    /// The name that visitors see.
    pub name: String,
    /// Set in the note that explains an answer or a handoff to agents.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub record: Option<BotRecord>,
}

/// The content of an event. Later releases add kinds and fields, so match with `_` and `..`.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub enum EventKind<'a> {
    /// A message.
    Message {
        /// The author.
        from: Party,
        /// The text. If it and the attachments are both empty, the message was recalled.
        text: Cow<'a, str>,
        /// The attached files.
        attachments: Vec<Attachment<'a>>,
        /// The seq of the message that this one replies to.
        reply_to: Option<u64>,
        /// The author's own id of the message, by which the author's other tabs recognise it.
        cid: Option<Cow<'a, str>>,
        /// The ciphertext, if the message is end-to-end encrypted. The text is then a placeholder, and the kind in JSON
        /// is `encrypted`.
        encrypted: Option<Box<Envelope>>,
    },
    /// The open conversation now belongs to this agent.
    Assigned {
        /// The agent.
        agent: AgentId,
        /// The name that visitors see, if one was set.
        name: Option<Cow<'a, str>>,
    },
    /// The open conversation was closed.
    Closed {
        /// Who closed it.
        by: Party,
        /// The reason. Visitors get only that of a merge.
        reason: Option<Cow<'a, str>>,
    },
    /// The open conversation went back to the queue.
    Queued {
        /// Who returned it.
        by: Party,
    },
    /// An action other than a message.
    Act {
        /// The author.
        from: Party,
        /// The action.
        act: Act,
        /// The author's own id of the act.
        cid: Option<Cow<'a, str>>,
        /// The files of a note.
        attachments: Vec<Attachment<'a>>,
        /// The ciphertext of an end-to-end encrypted note, as in a message.
        encrypted: Option<Box<Envelope>>,
    },
    /// For agents: the state of a message on its way to a messaging platform or a mailbox.
    /// On the wire, it is a `hidden` event with the field `delivery`.
    Delivery(Box<Delivery>),
    /// The content of this event was erased.
    Gone,
    /// All events up to a seq were erased.
    Erased {
        /// The last erased seq.
        upto: u64,
    },
    /// Only agents may see this event. Visitors learn its seq and nothing else.
    Hidden,
}

/// The names of all kinds of events, as in `kind`.
pub const EVENT_KINDS: [&str; 19] = [
    "message",
    "assigned",
    "closed",
    "queued",
    "hidden",
    "note",
    "edited",
    "recalled",
    "reaction",
    "label",
    "snoozed",
    "reopened",
    "rated",
    "attribute",
    "prompt",
    "invited",
    "declined",
    "gone",
    "erased",
];

impl<'a> EventKind<'a> {
    /// An action without files or ciphertext.
    pub fn act(from: Party, act: Act, cid: Option<Cow<'a, str>>) -> EventKind<'a> {
        EventKind::Act { from, act, cid, attachments: Vec::new(), encrypted: None }
    }

    /// An encrypted message or note.
    pub fn of_envelope(
        from: Party,
        cid: Option<Cow<'a, str>>,
        envelope: Box<Envelope>,
        attachments: Vec<Attachment<'a>>,
    ) -> EventKind<'a> {
        let text = envelope.placeholder();
        if envelope.note {
            let act = Act::Note { text: text.into(), mentions: envelope.mentions.clone() };
            EventKind::Act { from, act, cid, attachments, encrypted: Some(envelope) }
        } else {
            EventKind::Message { from, text: text.into(), attachments, reply_to: None, cid, encrypted: Some(envelope) }
        }
    }

    /// The name of the kind on the wire.
    pub fn name(&self) -> &'static str {
        match self {
            EventKind::Message { .. } => "message",
            EventKind::Assigned { .. } => "assigned",
            EventKind::Closed { .. } => "closed",
            EventKind::Queued { .. } => "queued",
            EventKind::Act { act, .. } => acts::kind(act),
            EventKind::Gone => "gone",
            EventKind::Erased { .. } => "erased",
            EventKind::Delivery(_) | EventKind::Hidden => "hidden",
        }
    }
}

impl Event<'_> {
    /// The files of a message or a note.
    pub fn attachments(&self) -> &[Attachment<'_>] {
        match &self.kind {
            EventKind::Message { attachments, .. } | EventKind::Act { attachments, .. } => attachments,
            _ => &[],
        }
    }

    /// The ciphertext of an end-to-end encrypted message or note.
    pub fn encrypted(&self) -> Option<&Envelope> {
        match &self.kind {
            EventKind::Message { encrypted, .. } | EventKind::Act { encrypted, .. } => encrypted.as_deref(),
            _ => None,
        }
    }

    /// A copy that no longer borrows from the frame.
    pub fn into_owned(self) -> Event<'static> {
        let kind = match self.kind {
            EventKind::Message { from, text, attachments, reply_to, cid, encrypted } => EventKind::Message {
                from,
                text: owned(text),
                attachments: attachments.into_iter().map(Attachment::into_owned).collect(),
                reply_to,
                cid: cid.map(owned),
                encrypted,
            },
            EventKind::Assigned { agent, name } => EventKind::Assigned { agent, name: name.map(owned) },
            EventKind::Closed { by, reason } => EventKind::Closed { by, reason: reason.map(owned) },
            EventKind::Queued { by } => EventKind::Queued { by },
            EventKind::Act { from, act, cid, attachments, encrypted } => EventKind::Act {
                from,
                act,
                cid: cid.map(owned),
                attachments: attachments.into_iter().map(Attachment::into_owned).collect(),
                encrypted,
            },
            EventKind::Delivery(delivery) => EventKind::Delivery(delivery),
            EventKind::Gone => EventKind::Gone,
            EventKind::Erased { upto } => EventKind::Erased { upto },
            EventKind::Hidden => EventKind::Hidden,
        };
        Event { session: self.session, seq: self.seq, ts: self.ts, kind, bot: self.bot }
    }
}

fn owned(text: Cow<'_, str>) -> Cow<'static, str> {
    Cow::Owned(text.into_owned())
}

impl Serialize for Event<'_> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let mut map = serializer.serialize_map(None)?;
        map.serialize_entry("session", &format_args!("{}", self.session))?;
        map.serialize_entry("seq", &self.seq)?;
        map.serialize_entry("kind", if self.encrypted().is_some() { "encrypted" } else { self.kind.name() })?;
        match &self.kind {
            EventKind::Message { from, text, attachments, reply_to, cid, encrypted: _ } => {
                map.serialize_entry("from", from)?;
                map.serialize_entry("text", text)?;
                if !attachments.is_empty() {
                    map.serialize_entry("attachments", attachments)?;
                }
                if let Some(seq) = reply_to {
                    map.serialize_entry("reply_to", seq)?;
                }
                if let Some(cid) = cid {
                    map.serialize_entry("cid", cid)?;
                }
            }
            EventKind::Assigned { agent, name } => {
                map.serialize_entry("agent", &format_args!("{agent}"))?;
                if let Some(name) = name {
                    map.serialize_entry("name", name)?;
                }
            }
            EventKind::Closed { by, reason } => {
                map.serialize_entry("by", by)?;
                if let Some(reason) = reason {
                    map.serialize_entry("reason", reason)?;
                }
            }
            EventKind::Queued { by } => map.serialize_entry("by", by)?,
            EventKind::Act { from, act, cid, attachments, encrypted: _ } => {
                map.serialize_entry("from", from)?;
                acts::fields(act, &mut map)?;
                if !attachments.is_empty() {
                    map.serialize_entry("attachments", attachments)?;
                }
                if let Some(cid) = cid {
                    map.serialize_entry("cid", cid)?;
                }
            }
            EventKind::Erased { upto } => map.serialize_entry("upto", upto)?,
            EventKind::Delivery(_) | EventKind::Gone | EventKind::Hidden => {}
        }
        if let Some(bot) = &self.bot {
            map.serialize_entry("bot", bot)?;
        }
        if let EventKind::Delivery(delivery) = &self.kind {
            map.serialize_entry("delivery", delivery)?;
        }
        if let Some(envelope) = self.encrypted() {
            map.serialize_entry("encrypted", envelope)?;
        }
        map.serialize_entry("ts", &self.ts)?;
        map.end()
    }
}

/// The fields of all kinds together. Serde's tagged enums would first copy the text into a buffer.
#[derive(Deserialize)]
struct AnyEvent<'a> {
    #[serde(with = "text_id")]
    session: SessionId,
    seq: u64,
    ts: u64,
    #[serde(borrow)]
    kind: Cow<'a, str>,
    from: Option<Party>,
    #[serde(borrow, default, deserialize_with = "borrowed")]
    text: Option<Cow<'a, str>>,
    #[serde(borrow, default, deserialize_with = "borrowed")]
    cid: Option<Cow<'a, str>>,
    #[serde(borrow, default, deserialize_with = "borrowed")]
    agent: Option<Cow<'a, str>>,
    by: Option<Party>,
    #[serde(borrow, default, deserialize_with = "borrowed")]
    reason: Option<Cow<'a, str>>,
    #[serde(borrow, default)]
    attachments: Vec<Attachment<'a>>,
    reply_to: Option<u64>,
    of: Option<u64>,
    mentions: Option<Vec<AgentId>>,
    #[serde(borrow, default, deserialize_with = "borrowed")]
    emoji: Option<Cow<'a, str>>,
    #[serde(borrow, default, deserialize_with = "borrowed")]
    label: Option<Cow<'a, str>>,
    on: Option<bool>,
    conversation: Option<u64>,
    until: Option<u64>,
    upto: Option<u64>,
    score: Option<u8>,
    #[serde(borrow, default, deserialize_with = "borrowed")]
    comment: Option<Cow<'a, str>>,
    whose: Option<Whose>,
    #[serde(borrow, default, deserialize_with = "borrowed")]
    name: Option<Cow<'a, str>>,
    #[serde(borrow, default, deserialize_with = "borrowed")]
    value: Option<Cow<'a, str>>,
    #[serde(borrow, default, deserialize_with = "borrowed")]
    earlier: Option<Cow<'a, str>>,
    trigger: Option<Cow<'a, str>>,
    choices: Option<Vec<String>>,
    bot: Option<Box<Bot>>,
    delivery: Option<Box<Delivery>>,
    encrypted: Option<Box<Envelope>>,
}

impl<'de: 'a, 'a> Deserialize<'de> for Event<'a> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        use serde::de::Error;
        let mut any = AnyEvent::deserialize(deserializer)?;
        if let Some(envelope) = &any.encrypted {
            any.kind = Cow::Borrowed(if envelope.note { "note" } else { "message" });
        }
        let kind = match &*any.kind {
            "message" if any.choices.is_some() => EventKind::Act {
                from: any.from.ok_or_else(|| Error::missing_field("from"))?,
                act: Act::Ask {
                    text: any.text.ok_or_else(|| Error::missing_field("text"))?.into_owned(),
                    choices: any.choices.unwrap_or_default(),
                },
                cid: any.cid,
                attachments: any.attachments,
                encrypted: any.encrypted,
            },
            "message" => EventKind::Message {
                from: any.from.ok_or_else(|| Error::missing_field("from"))?,
                text: any.text.ok_or_else(|| Error::missing_field("text"))?,
                attachments: any.attachments,
                reply_to: any.reply_to,
                cid: any.cid,
                encrypted: any.encrypted,
            },
            "assigned" => {
                let agent = any.agent.ok_or_else(|| Error::missing_field("agent"))?;
                EventKind::Assigned { agent: agent.parse().map_err(Error::custom)?, name: any.name }
            }
            "closed" => EventKind::Closed { by: any.by.ok_or_else(|| Error::missing_field("by"))?, reason: any.reason },
            "queued" => EventKind::Queued { by: any.by.ok_or_else(|| Error::missing_field("by"))? },
            "hidden" => any.delivery.map_or(EventKind::Hidden, EventKind::Delivery),
            "gone" => EventKind::Gone,
            "erased" => EventKind::Erased { upto: any.upto.ok_or_else(|| Error::missing_field("upto"))? },
            other => {
                let AnyEvent { of, text, mentions, emoji, label, on, conversation, until, .. } = any;
                let AnyEvent { score, comment, whose, name, value, trigger, earlier, upto, .. } = any;
                let sent = AnyAct { of, text, mentions, emoji, label, on, conversation, until, ..AnyAct::default() };
                let sent = AnyAct { earlier, upto, ..sent };
                let act = AnyAct { score, comment, whose, name, value, trigger, ..sent }.of_event(other);
                let act = act.ok_or_else(|| Error::custom("not an event of protocol v1, or a field is missing"))?;
                let from = any.from.ok_or_else(|| Error::missing_field("from"))?;
                EventKind::Act { from, act, cid: any.cid, attachments: any.attachments, encrypted: any.encrypted }
            }
        };
        Ok(Event { session: any.session, seq: any.seq, ts: any.ts, kind, bot: any.bot })
    }
}

/// Borrows the text. A derived `Option<Cow<str>>` would always copy it.
fn borrowed<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Option<Cow<'de, str>>, D::Error> {
    Text::deserialize(deserializer).map(|text| Some(text.0))
}
