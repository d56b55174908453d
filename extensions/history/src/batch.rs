//! The bodies of `POST /v1/imports`. They are the private protocol of `everdesk import`; programs write the file instead.

use crate::format::{Agent, Conversation, Customer, File, Headers};
use crate::is_default;
use serde::{Deserialize, Serialize};

/// The maximum size of a batch's items, which leaves room for the rest in a request of 256 KiB.
pub const ITEMS_BYTES_MAX: usize = 240 << 10;
pub const ITEMS_MAX: usize = 500;
/// How many rejected lines a site keeps per import, and the maximum length of each cause.
pub const REJECTED_KEPT_MAX: usize = 30;
pub const CAUSE_BYTES_MAX: usize = 200;

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Batch {
    pub source: String,
    /// The channel account that continues email conversations.
    #[serde(default, skip_serializing_if = "is_default")]
    pub mailbox: Option<String>,
    /// Whether unresolved email conversations are queued, or closed. Without a choice, unresolved ones are rejected.
    #[serde(default, skip_serializing_if = "is_default")]
    pub reopen: Option<bool>,
    /// Whether a conversation with a rejected message waits. A later run cannot insert that message before others.
    #[serde(default, skip_serializing_if = "is_default")]
    pub avoids_gaps: bool,
    /// Asks for a warning about each of these agents who would not get this many reopened conversations back.
    #[serde(default, skip_serializing_if = "is_default")]
    pub owners: Vec<(Agent, u64)>,
    /// Asks for a warning about each of these addresses, with its number of conversations, that no mailbox has.
    #[serde(default, skip_serializing_if = "is_default")]
    pub addresses: Vec<(String, u64)>,
    #[serde(default, skip_serializing_if = "is_default")]
    pub number_max: u64,
    #[serde(default, skip_serializing_if = "is_default")]
    pub items: Vec<Item>,
    #[serde(default, skip_serializing_if = "is_default")]
    pub progress: Option<Progress>,
}

/// A customer, or consecutive messages of a conversation. A batch has at most one item per conversation.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Item {
    pub line: u64,
    #[serde(default, skip_serializing_if = "is_default")]
    pub customer: Option<Customer>,
    /// The line of a conversation's customer.
    #[serde(default, skip_serializing_if = "is_default")]
    pub customer_line: Option<u64>,
    #[serde(default, skip_serializing_if = "is_default")]
    pub conversation: Option<Conversation>,
    #[serde(default, skip_serializing_if = "is_default")]
    pub agent: Option<Agent>,
    #[serde(default, skip_serializing_if = "is_default")]
    pub messages: Vec<Piece>,
    #[serde(default, skip_serializing_if = "is_default")]
    pub is_last: bool,
}

/// A message, or a part of one that is long or has many files.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Piece {
    pub line: u64,
    pub cid: String,
    pub at_ms: u64,
    /// Without this and `agent`, the system wrote it.
    #[serde(default, skip_serializing_if = "is_default")]
    pub is_customer: bool,
    #[serde(default, skip_serializing_if = "is_default")]
    pub agent: Option<Agent>,
    #[serde(default, skip_serializing_if = "is_default")]
    pub is_note: bool,
    #[serde(default, skip_serializing_if = "is_default")]
    pub text: String,
    #[serde(default, skip_serializing_if = "is_default")]
    pub attachments: Vec<String>,
    #[serde(default, skip_serializing_if = "is_default")]
    pub headers: Option<Box<Headers>>,
    /// The files that the command must still upload.
    #[serde(skip)]
    pub files: Vec<File>,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Progress {
    pub messages: u64,
    pub messages_done: u64,
    pub rejected_count: u64,
    /// The first rejected lines.
    pub rejected: Vec<Rejected>,
    pub finished: bool,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Rejected {
    pub line: u64,
    pub cause: String,
}

#[derive(Debug, Default, Serialize, Deserialize)]
pub struct Stored {
    /// The session of each item, or `None` if the whole item was rejected.
    pub sessions: Vec<Option<String>>,
    pub rejected: Vec<Rejected>,
    #[serde(default)]
    pub warnings: Vec<String>,
}

impl Rejected {
    /// The conversation in `line` is not imported, because the message in `message_line` was rejected.
    pub fn waiting(line: u64, message_line: u64) -> Rejected {
        let cause = format!("the conversation waits: correct line {message_line}, or leave it out with --allow-gaps");
        Rejected { line, cause }
    }
}
