//! Acts: what people do in a session besides writing messages. The rules in `chat` decide who may do what.
//! Invariant: an act is numbered and acknowledged like a message, so that a repeated one is done only once.

use crate::ids::{AgentId, SessionId, TeamId};
use crate::log::command::Party;
use crate::model::attachment::Attachment;
use crate::text::Text;
use bincode::{Decode, Encode};
use serde::{Deserialize, Serialize};

/// An action in a session other than a message.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub enum Act {
    /// An agent writes a note for other agents. Mentioned agents are notified.
    Note { text: String, mentions: Vec<AgentId> },
    /// The author changes the text of the message at `seq`.
    Edit { seq: u64, text: String },
    /// The author recalls the message at `seq`: its text is deleted.
    Recall { seq: u64 },
    /// Adds an emoji to the message at `seq`, or removes it.
    React { seq: u64, emoji: String, on: bool },
    /// Adds a label to the session's conversation, or removes it.
    Label { label: String, on: bool },
    /// The agent snoozes the open conversation until `until_ms`, in milliseconds since 1970, or until the visitor
    /// writes.
    Snooze { conversation: u64, until_ms: u64 },
    /// An agent reopens the last conversation.
    /// Since version 3, conversation number 0 opens the first conversation of a visitor who never had one.
    Reopen { conversation: u64 },
    /// The visitor rates the last conversation from 1 to 5, 5 being best. The comment may be empty.
    Rate { conversation: u64, score: u8, comment: String },
    /// Sets an attribute; `None` removes it.
    Attribute { whose: Whose, name: String, value: Option<String> },
    /// Another session of the same visitor was merged into this one after their identity was verified.
    /// `upto`: its last seq.
    Merge { session: SessionId, upto: u64 },
    /// A trigger of the site writes to the visitor, under `name` if it has one. No client sends this: see [`Prompt`].
    Prompt { trigger: String, name: Option<String>, text: String },
    /// An agent of the site writes first.
    /// The visitor may answer until `until_ms`, in milliseconds since 1970, and is then assigned to that agent.
    Invite { text: String, until_ms: u64 },
    /// The visitor declines the invitation at `seq`.
    Decline { seq: u64 },
    /// The site's system asks a question with choices. The visitor's choice comes as a message of its own. Version 2.
    Ask { text: String, choices: Vec<String> },
}

/// An act that only agents may see, whatever its kind.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct PrivateAct {
    pub from: Party,
    pub device: Text,
    pub n: u64,
    pub cid: Text,
    pub act: Act,
    pub attachments: Vec<Attachment>,
}

/// A trigger's message to a visitor, and how often it may be sent.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct Prompt {
    /// The trigger's name within the site.
    pub trigger: String,
    /// The name that the visitor sees as the author.
    pub name: Option<String>,
    pub text: String,
    pub again: RepeatPolicy,
    /// The number of the visit, as counted by the visitor's browser, or 0 if the browser does not count visits.
    pub visit: u64,
    /// The team that gets the conversation when the visitor answers, unless the visitor chose one.
    pub team: Option<TeamId>,
}

/// When a trigger may write to the same visitor again.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
pub enum RepeatPolicy {
    Never,
    NextVisit,
    /// After this time, in milliseconds.
    After {
        ms: u64,
    },
}

/// What an attribute belongs to.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Encode, Decode, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Whose {
    /// Kept for as long as the site knows the visitor.
    Visitor,
    /// Belongs to the open conversation, or to the last one. The next conversation begins without it.
    Conversation,
}

impl Act {
    /// Whether only agents may see this. Visitors learn that an event has this seq, but not its content.
    pub fn is_internal(&self) -> bool {
        match self {
            Act::Note { .. } | Act::Label { .. } | Act::Snooze { .. } | Act::Attribute { .. } => true,
            Act::Edit { .. }
            | Act::Recall { .. }
            | Act::React { .. }
            | Act::Reopen { .. }
            | Act::Rate { .. }
            | Act::Merge { .. } => false,
            Act::Prompt { .. } | Act::Invite { .. } | Act::Decline { .. } | Act::Ask { .. } => false,
        }
    }

    /// Whether this adds free text to a conversation. Prompts and invitations precede the conversation.
    pub fn has_conversation_text(&self) -> bool {
        match self {
            Act::Rate { comment, .. } => !comment.is_empty(),
            act => matches!(act, Act::Note { .. } | Act::Edit { .. } | Act::Ask { .. }),
        }
    }

    /// The size of all texts of the act, in bytes.
    pub fn text_bytes(&self) -> usize {
        match self {
            Act::Note { text, mentions } => text.len() + mentions.len() * size_of::<AgentId>(),
            Act::Edit { text, .. } => text.len(),
            Act::React { emoji, .. } => emoji.len(),
            Act::Label { label, .. } => label.len(),
            Act::Rate { comment, .. } => comment.len(),
            Act::Attribute { name, value, .. } => name.len() + value.as_ref().map_or(0, String::len),
            Act::Prompt { trigger, name, text } => trigger.len() + name.as_ref().map_or(0, String::len) + text.len(),
            Act::Invite { text, .. } => text.len(),
            Act::Ask { text, choices } => text.len() + choices.iter().map(String::len).sum::<usize>(),
            Act::Recall { .. } | Act::Snooze { .. } | Act::Reopen { .. } | Act::Decline { .. } | Act::Merge { .. } => 0,
        }
    }
}
