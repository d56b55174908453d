//! The events that commands produce.
//! Invariant: enums grow only at their end, structs never change.

use crate::ids::{AgentId, BotId};
use crate::log::command::Party;
use crate::model::action::{Act, PrivateAct};
use crate::model::attachment::Attachment;
use crate::model::bot::BotRecord;
use crate::model::channel::Delivery;
use crate::model::dialog::BotTurn;
use crate::model::end_to_end::EncryptedEvent;
use crate::model::thread::HeadersEvent;
use crate::text::Text;
use bincode::{Decode, Encode};

/// A numbered event of a session, as stored and as sent between nodes.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct Event {
    /// Gapless from 1 within the session.
    pub seq: u64,
    /// The leader's clock in milliseconds since 1970; never less than that of the previous event.
    pub ts_ms: u64,
    pub body: EventBody,
}

/// The content of an event.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub enum EventBody {
    Message {
        from: Party,
        device: Text,
        n: u64,
        cid: Text,
        /// Both the text and the attachments are empty when the message was recalled.
        text: Text,
        reply_to: Option<u64>,
        attachments: Vec<Attachment>,
    },
    Assigned {
        agent: AgentId,
        conversation: u64,
    },
    Closed {
        by: Party,
        conversation: u64,
        /// Why it was closed, for agents only; may be empty.
        reason: String,
    },
    /// The conversation went back to the queue.
    Queued {
        by: Party,
        conversation: u64,
    },
    /// Something other than a message, such as a note or a reaction.
    Act {
        from: Party,
        device: Text,
        n: u64,
        cid: Text,
        act: Act,
    },
    /// The content of this event was erased.
    Gone,
    /// Everything up to `upto` was erased.
    Erased {
        upto: u64,
    },
    /// Explains a bot's answer or handoff to agents. Version 4.
    BotRecord {
        bot: BotId,
        name: Text,
        record: Box<BotRecord>,
    },
    /// A note with files, or the edit or deletion of a note. Version 4.
    Private(Box<PrivateAct>),
    /// The state of a message on its way to a messaging platform. Version 4.
    Delivery(Box<Delivery>),
    /// An end-to-end encrypted message or note. Version 4.
    Encrypted(Box<EncryptedEvent>),
    /// Like `BotRecord`, with the state of the dialog. It is never a handoff. Version 5.
    BotTurn(Box<BotTurn>),
    /// The headers of the email whose messages precede it. Version 5.
    Headers(Box<HeadersEvent>),
}

impl EventBody {
    /// Whether only agents may see this. Visitors learn that an event has this seq, but not its content.
    pub fn is_internal(&self) -> bool {
        match self {
            EventBody::Act { act, .. } => act.is_internal(),
            EventBody::Encrypted(encrypted) => encrypted.envelope.note,
            EventBody::BotRecord { .. } | EventBody::BotTurn(_) | EventBody::Headers(_) => true,
            body => matches!(body, EventBody::Private(_) | EventBody::Delivery(_)),
        }
    }

    /// The bot, its name and its record, if this explains an answer or a handoff.
    pub fn bot_record(&self) -> Option<(BotId, &str, &BotRecord)> {
        match self {
            EventBody::BotRecord { bot, name, record } => Some((*bot, name.as_str(), &**record)),
            EventBody::BotTurn(turn) => Some((turn.bot, turn.name.as_str(), &turn.record)),
            _ => None,
        }
    }

    /// The author and the act, whether visitors may see it or not.
    pub fn act(&self) -> Option<(Party, &Act)> {
        match self {
            EventBody::Act { from, act, .. } => Some((*from, act)),
            EventBody::Private(private) => Some((private.from, &private.act)),
            _ => None,
        }
    }

    /// The author, if this is a plain or an encrypted message.
    pub fn message_author(&self) -> Option<Party> {
        match self {
            EventBody::Message { from, .. } => Some(*from),
            EventBody::Encrypted(encrypted) if !encrypted.envelope.note => Some(encrypted.from),
            _ => None,
        }
    }

    pub fn is_visitors_edit(&self) -> bool {
        matches!(self.act(), Some((Party::Visitor, Act::Edit { .. })))
    }

    /// The author, text and mentions, if this is a note. An encrypted one has a placeholder as its text.
    pub fn note(&self) -> Option<(Party, &str, &[AgentId])> {
        match (self, self.act()) {
            (_, Some((from, Act::Note { text, mentions }))) => Some((from, text, mentions)),
            (EventBody::Encrypted(note), _) if note.envelope.note => {
                Some((note.from, note.envelope.placeholder(), &note.envelope.mentions))
            }
            _ => None,
        }
    }

    /// The files of a message, a note or an email's headers.
    pub fn attachments(&self) -> &[Attachment] {
        match self {
            EventBody::Message { attachments, .. } => attachments,
            EventBody::Private(private) => &private.attachments,
            EventBody::Encrypted(encrypted) => &encrypted.attachments,
            EventBody::Headers(headers) => &headers.files,
            _ => &[],
        }
    }

    /// Author, device and cid of an event that a client sent.
    pub fn sent_by(&self) -> Option<(Party, &str, &str)> {
        match self {
            EventBody::Message { from, device, cid, .. } | EventBody::Act { from, device, cid, .. } => {
                Some((*from, device, cid))
            }
            EventBody::Private(private) => Some((private.from, &private.device, &private.cid)),
            EventBody::Encrypted(encrypted) => Some((encrypted.from, &encrypted.device, &encrypted.cid)),
            EventBody::Assigned { .. }
            | EventBody::Closed { .. }
            | EventBody::Queued { .. }
            | EventBody::Gone
            | EventBody::Erased { .. }
            | EventBody::Delivery(_)
            | EventBody::BotTurn(_)
            | EventBody::Headers(_)
            | EventBody::BotRecord { .. } => None,
        }
    }
}
