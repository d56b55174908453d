//! Platform-independent types for the events that messaging platforms deliver.

use crate::Reference;
use crate::welcome::Welcome;
use host::Response;
use proto::ids::SessionId;
use proto::model::channel::{FailureReason, ReplyAddress};
use proto::model::notice::Notice;
use serde::{Deserialize, Serialize};

/// An authentic callback.
#[derive(Debug, Default)]
pub struct Inbound {
    /// The response to send to the platform once the events are stored.
    pub response: Response,
    pub events: Vec<InboundEvent>,
    /// Set if new messages must be fetched: the `hint` for `Platform::poll`.
    pub poll: Option<String>,
    pub welcome: Option<Welcome>,
    /// A problem of the account that the platform reports, such as a failed payment.
    pub error: Option<String>,
}

/// Why a callback is not authentic, for admins.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Rejected(pub &'static str);

/// The result of a poll.
#[derive(Debug, Default)]
pub struct Page {
    pub events: Vec<InboundEvent>,
    pub cursor: String,
    pub has_more: bool,
    pub welcomes: Vec<Welcome>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct InboundEvent {
    /// The platform's id of the message, edit or recall. It must be the same in every delivery.
    pub id: String,
    pub from: Sender,
    /// The platform's time, in milliseconds since 1970. 0: unknown.
    pub at_ms: u64,
    pub content: Content,
    pub context: Context,
}

/// What a message refers to. Held messages store this as JSON, so new fields need a default.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Context {
    /// The platform's id of the message that the visitor quotes or reacts to. Empty if there is none.
    pub quoted: String,
    /// The text of that message, if the platform sends it.
    pub quote: String,
    /// The emoji with which a [`Content::Remark`] reacts to that message. An empty one removes the reaction.
    pub reaction: Option<String>,
    /// Whether that emoji is added or removed, on platforms that keep the visitor's other reactions. `None`: it
    /// replaces them.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub is_reaction_added: Option<bool>,
    /// Everything else, such as the ad that the visitor clicked. Agents see it in a private note.
    pub details: String,
}

impl Context {
    pub(crate) fn is_empty(&self) -> bool {
        *self == Context::default()
    }
}

impl InboundEvent {
    /// A placeholder for any message in a group chat.
    pub fn in_group() -> InboundEvent {
        let content = Content::Skipped("it was sent in a group, and only private chats are supported");
        InboundEvent { id: String::new(), from: Sender::default(), at_ms: 0, content, context: Context::default() }
    }
}

/// The visitor that an event is about.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Sender {
    /// The platform's permanent id of the user. For a reaction it may be empty: see `Platform::user_of_message`.
    pub user: String,
    pub to: ReplyAddress,
    /// Such as `name`, `phone` and `language`. Empty values are skipped.
    pub facts: Vec<(&'static str, String)>,
}

impl Sender {
    /// A user whose id is also the address for replies.
    pub fn new(user: impl Into<String>) -> Sender {
        let user = user.into();
        let to = ReplyAddress { address: user.clone(), thread: String::new(), is_verified: true };
        Sender { user, to, facts: Vec::new() }
    }
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Content {
    /// Each file becomes a message of its own, after the text.
    Message {
        text: String,
        files: Vec<Media>,
    },
    /// The texts of a message type that Everdesk does not support, such as a poll. No bot answers it.
    Described(String),
    /// Content that cannot be shown, such as a `sticker`. Agents see a placeholder, and no bot answers it.
    Unsupported(String),
    /// Something that needs no reply, such as a reaction. It becomes a private note, and opens no conversation.
    Remark(String),
    /// A message in a group chat. The account's page lists this reason, but not the sender.
    Skipped(&'static str),
    /// Changes the message with the id `target`.
    Edit {
        target: String,
        text: String,
    },
    Recall {
        target: String,
    },
    /// A reply that staff sent from the platform's own app.
    Echo(String),
    /// A private note in any session of the account's site, such as the result of an approval. It has no sender.
    Note {
        session: SessionId,
        text: String,
        /// Replaces the text in an end-to-end encrypted conversation.
        notice: Notice,
    },
    /// The sender had this ID until now.
    Successor {
        previous: String,
    },
    Receipt {
        target: Reference,
        is_read: bool,
    },
    /// The platform could not deliver a message that it had accepted.
    Failed {
        target: Reference,
        reason: FailureReason,
        detail: String,
    },
}

impl Content {
    pub fn text(text: impl Into<String>) -> Content {
        Content::Message { text: text.into(), files: Vec::new() }
    }

    /// The note for a reaction whose message is not found. An empty emoji removes the reaction.
    pub fn reaction(emoji: &str) -> Content {
        Content::Remark(match emoji {
            "" => "The visitor removed a reaction.".into(),
            emoji => format!("The visitor reacted to a message with {emoji}"),
        })
    }
}

/// A file at the platform.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Media {
    /// Whatever `Platform::download` needs. It is stored, so it must not contain a secret.
    pub id: String,
    pub name: String,
}
