//! Maps events, and the actions in events and sends, to the schema.

use super::convert::{Convert, Invalid, field, messages, oneof, required};
use super::wire::{self, Empty, action, event, event::Kind, party::Kind as PartyKind};
use crate::client::{Act, Attachment, Bot, Event, EventKind, Party};
use crate::model::bot::BotRecord;
use crate::model::channel::Delivery;
use crate::model::end_to_end::Envelope;

impl Convert<wire::Event> for Event<'_> {
    fn to_wire(&self) -> wire::Event {
        let (kind, author, cid) = match &self.kind {
            EventKind::Message { from, text, reply_to, cid, .. } => {
                (Kind::Message(event::Message { text: text.to_wire(), reply_to: *reply_to }), Some(from), cid.to_wire())
            }
            EventKind::Act { from, act, cid, .. } => (Kind::Action(act.to_wire()), Some(from), cid.to_wire()),
            EventKind::Assigned { agent, name } => {
                (Kind::Assigned(event::Assigned { agent: agent.0, name: name.to_wire() }), None, None)
            }
            EventKind::Closed { by, reason } => {
                (Kind::Closed(event::Closed { reason: reason.to_wire() }), Some(by), None)
            }
            EventKind::Queued { by } => (Kind::Queued(Empty {}), Some(by), None),
            EventKind::Delivery(_) | EventKind::Hidden => (Kind::Hidden(Empty {}), None, None),
            EventKind::Gone => (Kind::Gone(Empty {}), None, None),
            EventKind::Erased { upto } => (Kind::Erased(event::Erased { upto: *upto }), None, None),
        };
        let delivery = match &self.kind {
            EventKind::Delivery(delivery) => Some(Delivery::to_wire(delivery)),
            _ => None,
        };
        wire::Event {
            session: self.session.to_wire(),
            seq: self.seq,
            ts: self.ts,
            author: author.and_then(Party::to_wire),
            cid,
            kind: Some(kind),
            attachments: self.attachments().iter().map(Attachment::to_wire).collect(),
            bot: self.bot.to_wire(),
            delivery,
            encrypted: self.encrypted().map(Envelope::to_wire),
        }
    }

    fn from_wire(wire: wire::Event) -> Result<Self, Invalid> {
        let wire::Event { session, seq, ts, author, cid, kind, attachments, bot, delivery, encrypted } = wire;
        let (author, cid) = (|| field(author, "author"), field(cid, "cid")?);
        let attachments = field(attachments, "attachments")?;
        let encrypted = field(encrypted, "encrypted")?;
        let delivery: Option<Box<Delivery>> = field(delivery, "delivery")?;
        let kind = match required(kind, "kind")? {
            Kind::Message(event::Message { text, reply_to }) => {
                EventKind::Message { from: author()?, text: text.into(), attachments, reply_to, cid, encrypted }
            }
            Kind::Action(action) => {
                EventKind::Act { from: author()?, act: field(action, "action")?, cid, attachments, encrypted }
            }
            Kind::Assigned(to) => {
                EventKind::Assigned { agent: field(to.agent, "agent")?, name: field(to.name, "name")? }
            }
            Kind::Closed(closed) => EventKind::Closed { by: author()?, reason: field(closed.reason, "reason")? },
            Kind::Queued(_) => EventKind::Queued { by: author()? },
            Kind::Hidden(_) => delivery.map_or(EventKind::Hidden, EventKind::Delivery),
            Kind::Gone(_) => EventKind::Gone,
            Kind::Erased(event::Erased { upto }) => EventKind::Erased { upto },
        };
        Ok(Event { session: field(session, "session")?, seq, ts, kind, bot: field(bot, "bot")? })
    }
}

messages! {
    Attachment<'_> => Attachment { id, name, width, height, url, thumbnail; media: media_type, bytes: size }
    Envelope => Envelope { key, wrapped, data, note, mentions }
    Bot => Bot { id, name, record }
    BotRecord => bot::Record { question_seq, step, steps, entries, confidence, handoff }
    Delivery => Delivery { of, state, reason, detail, platform_id }
}

oneof! { Party => PartyKind { Visitor, Agent; System } }

impl Convert<Option<wire::Party>> for Party {
    fn to_wire(&self) -> Option<wire::Party> {
        Some(wire::Party { kind: Some(self.to_wire()) })
    }

    fn from_wire(wire: Option<wire::Party>) -> Result<Self, Invalid> {
        Party::from_wire(required(wire.and_then(|party| party.kind), "kind")?)
    }
}

/// Maps each variant of `Act` to the message of the same name, with the syntax of `messages!`.
macro_rules! actions {
    ($($name:ident { $($same:ident),* $(; $ours:ident: $theirs:ident)? })*) => {
        impl Convert<wire::Action> for Act {
            fn to_wire(&self) -> wire::Action {
                let kind = match self {
                    $(Act::$name { $($same,)* $($ours)? } => {
                        action::Kind::$name(action::$name { $($same: $same.to_wire(),)* $($theirs: $ours.to_wire())? })
                    })*
                };
                wire::Action { kind: Some(kind) }
            }

            fn from_wire(wire: wire::Action) -> Result<Self, Invalid> {
                Ok(match required(wire.kind, "kind")? {
                    $(action::Kind::$name(body) => Act::$name {
                        $($same: field(body.$same, stringify!($same))?,)*
                        $($ours: field(body.$theirs, stringify!($theirs))?)?
                    },)*
                })
            }
        }
    };
}

actions! {
    Note { text, mentions }
    Edit { text; seq: of }
    Recall { ; seq: of }
    React { emoji, on; seq: of }
    Label { label, on }
    Snooze { conversation; until_ms: until }
    Reopen { conversation }
    Rate { conversation, score, comment }
    Decline { ; seq: of }
    Attribute { whose, name, value }
    Merge { upto; session: earlier }
    Prompt { trigger, name, text }
    Invite { text; until_ms: until }
    Ask { text, choices }
}
