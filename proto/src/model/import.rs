//! Customers and conversations that are imported from another system. All of this is format version 5.
//! Invariant: enums grow only at their end, structs never change.

use crate::ids::{AgentId, AttachmentId, SessionId, VisitorId};
use crate::log::command::Party;
use crate::model::desk::About;
use crate::model::thread::EmailHeaders;
use bincode::{Decode, Encode};

/// The conversation attribute that names the source of an imported conversation.
pub const IMPORTED: &str = "$imported";
/// The name and value of the fact of an imported customer who has no verified identifier.
pub const UNVERIFIED_FACT: (&str, &str) = ("imported", "unverified");
/// The maximum number of messages in one command.
pub const IMPORT_MESSAGES_MAX: usize = 500;
/// The highest conversation number that an import can keep.
pub const IMPORT_NUMBER_MAX: u64 = 999_999_999_999;

/// The content of `Command::Import`. Each creates its session if necessary.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub enum ImportChange {
    /// `details` become attributes. Without `is_verified`, they match no other customer.
    Customer {
        visitor: VisitorId,
        details: Vec<(String, String)>,
        is_verified: bool,
    },
    Part(Box<ImportPart>),
}

/// Consecutive messages of a conversation.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct ImportPart {
    pub visitor: VisitorId,
    pub about: About,
    /// Who uploaded the files.
    pub uploader: Party,
    /// Oldest first.
    pub messages: Vec<ImportMessage>,
    pub mailbox: Option<ImportMailbox>,
    /// Set in the last part.
    pub end: Option<ImportEnd>,
}

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct ImportMessage {
    /// Unique within the conversation. It must not start with `#`.
    pub cid: String,
    pub at_ms: u64,
    pub from: Party,
    pub is_note: bool,
    pub text: String,
    pub attachments: Vec<AttachmentId>,
    pub headers: Option<EmailHeaders>,
}

/// Makes the conversation an email thread, which replies continue.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct ImportMailbox {
    /// The name of the channel account, and its address.
    pub account: String,
    pub address: String,
    pub contact: String,
    pub parent: Option<SessionId>,
    /// The subject, and a line for each Message-ID that the next reply refers to.
    pub thread: String,
    pub pins: Vec<u128>,
    /// The contact's other addresses, in lower case.
    pub aliases: Vec<String>,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Encode, Decode)]
pub struct ImportEnd {
    pub source: String,
    pub labels: Vec<String>,
    pub attributes: Vec<(String, String)>,
    pub agent: Option<AgentId>,
    /// The score and the comment.
    pub rating: Option<(u8, String)>,
    /// Whether an email thread is queued instead of closed.
    pub reopen: bool,
}

/// Links an imported conversation to its customer, and numbers it.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct ImportLink {
    pub thread: SessionId,
    pub parent: Option<SessionId>,
    /// The hashes of its emails, of their Message-IDs, and of the session that it was exported from.
    pub pins: Vec<u128>,
    /// Kept if it is free.
    pub number: Option<u64>,
    /// The highest number of the import. New conversations get higher ones.
    pub number_max: u64,
}
