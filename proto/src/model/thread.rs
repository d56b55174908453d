//! Email threads, the headers of emails, and the emails that were filtered out. All of this is format version 5.
//! Invariant: enums grow only at their end, structs never change.

use crate::ids::{AgentId, AttachmentId, SessionId, SiteId, VisitorId};
use crate::log::command::Party;
use crate::model::attachment::Attachment;
use crate::model::experiment::Opening;
use crate::model::open_thread::{OpenThread, PeopleChange};
use bincode::{Decode, Encode};
use serde::{Deserialize, Serialize};

/// The maximum number of addresses in the headers of an email, and of participants in a thread.
pub const EMAIL_ADDRESSES_MAX: usize = 50;
/// How long a reply waits before it is sent, in milliseconds. Meanwhile, messages can join it and it can be undone.
pub const EMAIL_WAIT_MS: u64 = 30_000;
/// Precedes the time in `EmailHeaders::signature`. No Markdown begins with it. It is stored, so it must never change.
const RECEIVED_PREFIX: &str = "\u{1}received ";

#[derive(Debug, Clone, Default, PartialEq, Eq, Encode, Decode)]
pub struct EmailAddress {
    /// In lower case.
    pub address: String,
    /// May be empty.
    pub name: String,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Encode, Decode)]
pub struct EmailHeaders {
    pub from: Option<EmailAddress>,
    pub reply_to: Vec<EmailAddress>,
    pub to: Vec<EmailAddress>,
    pub cc: Vec<EmailAddress>,
    pub bcc: Vec<EmailAddress>,
    /// The address of the person who wrote it. It differs from `from` if a group or a form sent the email.
    pub author: String,
    pub subject: String,
    /// Without brackets. May be empty.
    pub message_id: String,
    /// The Message-IDs of earlier emails, oldest first.
    pub references: Vec<String>,
    pub verification: Verification,
    /// The Markdown below the text of an email that we send. An email from a mailbox has none, and keeps the time at
    /// which it was received here, behind `RECEIVED_PREFIX`. So never show or send this field: read it with
    /// [`EmailHeaders::own_signature`] or [`EmailHeaders::date_ms`]. Release 0.5.0 shows only whether it is empty.
    pub signature: String,
}

/// Whether DMARC confirms an email's author. Version 5 stored a `bool`, which has the bytes of the first two variants.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Encode, Decode, Serialize, Deserialize)]
pub enum Verification {
    /// Failed or unknown. Version 5 and imports do not record which.
    #[default]
    Unrecorded,
    Passed,
    /// Version 6.
    Failed,
    /// Version 6.
    Unknown,
}

impl Verification {
    /// Replaces `Unrecorded`, which keeps its warning at a mailbox that could have verified the email.
    pub fn resolved(self, has_trusted_server: bool) -> Verification {
        match self {
            Verification::Unrecorded if has_trusted_server => Verification::Failed,
            Verification::Unrecorded => Verification::Unknown,
            recorded => recorded,
        }
    }
}

impl EmailHeaders {
    /// Whether a recall or an erasure has cleared them.
    pub fn is_cleared(&self) -> bool {
        *self == EmailHeaders::default()
    }

    /// The Markdown below the text of an email that we send. May be empty.
    pub fn own_signature(&self) -> &str {
        if self.signature.starts_with(RECEIVED_PREFIX) { "" } else { &self.signature }
    }

    /// Records when the mailbox received the email, in milliseconds since 1970. 0: unknown.
    pub fn set_received_ms(&mut self, received_ms: u64) {
        if received_ms > 0 {
            self.signature = format!("{RECEIVED_PREFIX}{received_ms}");
        }
    }

    /// When the mailbox received the email, in milliseconds since 1970. It is `stored_ms` if that is unknown or later.
    pub fn date_ms(&self, stored_ms: u64) -> u64 {
        let received_ms: Option<u64> = self.signature.strip_prefix(RECEIVED_PREFIX).and_then(|ms| ms.parse().ok());
        received_ms.map_or(stored_ms, |received_ms| received_ms.min(stored_ms))
    }

    pub fn is_verified(&self) -> bool {
        self.verification == Verification::Passed
    }

    pub fn addresses(&self) -> impl Iterator<Item = &EmailAddress> {
        self.from.iter().chain(&self.reply_to).chain(&self.to).chain(&self.cc).chain(&self.bcc)
    }

    /// The subject and the addresses, as the search index has them.
    pub fn search_text(&self) -> String {
        let mut text = self.subject.clone();
        for one in self.addresses() {
            text.extend(["\n", one.name.as_str(), " ", one.address.as_str()]);
        }
        if self.addresses().all(|one| one.address != self.author) {
            text.extend(["\n", self.author.as_str()]);
        }
        text
    }
}

/// An event with the headers of an email. Only agents see it.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct HeadersEvent {
    /// Who wrote the email.
    pub from: Party,
    /// The seq of the email's first message, or 0 if the email was filtered out.
    pub of: u64,
    /// The seq of its last message, or 0.
    pub last: u64,
    pub headers: EmailHeaders,
    /// The email's HTML. For a filtered email, the consecutive parts of its original.
    pub files: Vec<Attachment>,
    /// The start of a filtered email's text.
    pub preview: String,
}

/// One of the messages that an email becomes.
#[derive(Debug, Clone, Default, PartialEq, Eq, Encode, Decode)]
pub struct EmailPart {
    pub cid: String,
    pub text: String,
    pub attachments: Vec<AttachmentId>,
}

/// The content of `Command::SendEmail`.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct EmailSend {
    pub from: Party,
    pub device: String,
    /// Never empty. The cid of the first part identifies a retry. An email that we send has one part.
    pub parts: Vec<EmailPart>,
    pub headers: EmailHeaders,
    /// In an email that we send, the seq of the message that it quotes.
    pub reply_to: Option<u64>,
    pub html: Option<AttachmentId>,
    /// The addresses that a reply to all would reach, without our own.
    pub recipients: Vec<String>,
    /// The hashes under which the directory has pinned the email.
    pub pins: Vec<u128>,
    /// Before version 6, the attributes of a verified contact's customer. They route the conversation, and are not stored.
    pub customer_attributes: Vec<(String, String)>,
    /// Whether an agent released it from the Filtered list. It then passes the session's block.
    pub is_released: bool,
    /// The shard's leader fills this in.
    pub opening: Opening,
}

impl EmailSend {
    /// Whether staff sent the email from a mail program, so that it is only recorded. It may have several parts, and
    /// `recipients` are those whom it answers. Version 6.
    pub fn is_echo(&self) -> bool {
        self.from == Party::System && self.device == crate::model::channel::DEVICE
    }
}

/// A change of a thread or a sender's session. Each is idempotent.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub enum ThreadChange {
    /// Creates the thread, or moves it to this account. An erased thread refuses.
    Open(NewThread),
    /// Stores an email in a thread without messages, and lists the thread as filtered.
    Filter(Box<FilteredEmail>),
    /// Deletes the original of a filtered email.
    DropOriginal,
    /// Erases a filtered email.
    Discard,
    /// Sets whether the automatic emails of this sender open conversations.
    AlwaysAllow { on: bool },
    /// Links a thread without messages to the conversation from which it arose. Version 6.
    Link(ThreadOrigin),
    /// Version 7.
    People(PeopleChange),
    /// Hides the received email that begins at the seq `of`, after it was copied to the thread `to`. Version 7.
    MoveOut { of: u64, to: SessionId },
}

impl ThreadChange {
    /// Whether it needs `Feature::OpenThreads`.
    pub fn needs_open_threads(&self) -> bool {
        matches!(self, ThreadChange::People(_) | ThreadChange::MoveOut { .. })
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
pub struct ThreadOrigin {
    pub original: SessionId,
    /// Whether the thread is a side conversation, which is outside rules, SLA and reports.
    pub is_side: bool,
    /// The agent who should get the thread.
    pub owner: Option<AgentId>,
}

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct NewThread {
    pub visitor: VisitorId,
    /// The name of the channel account.
    pub account: String,
    /// The account's address, in lower case.
    pub mailbox: String,
    pub parent: Option<SessionId>,
    /// The hash under which the directory has pinned the thread.
    pub pin: u128,
    /// The address may be empty for a filtered email.
    pub contact: EmailAddress,
    pub subject: String,
}

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct FilteredEmail {
    pub code: String,
    pub reason: String,
    pub headers: EmailHeaders,
    pub preview: String,
    pub original: Vec<AttachmentId>,
    /// False if the original holds a credential.
    pub allows_download: bool,
}

/// A session that is one email thread. Its link has the contact, the subject and the references.
#[derive(Debug, Clone, Default, PartialEq, Eq, Encode, Decode, Serialize, Deserialize)]
pub struct EmailThread {
    pub mailbox: String,
    /// The session of the contact at this mailbox.
    pub parent: Option<SessionId>,
    /// The people who were on one of its emails. The contact is first.
    pub participants: Vec<String>,
    /// The participants who get replies in addition to the contact.
    pub cc: Vec<String>,
    /// The pins of the newest emails, from which a restore rebuilds the directory.
    #[serde(skip)]
    pub pins: Vec<u128>,
    pub filtered: Option<Filtered>,
}

/// Why and when an email was filtered out. It holds nothing that the sender wrote.
#[derive(Debug, Clone, Default, PartialEq, Eq, Encode, Decode, Serialize, Deserialize)]
pub struct Filtered {
    /// Milliseconds since 1970.
    pub at_ms: u64,
    pub code: String,
    pub reason: String,
    /// The seq of its `HeadersEvent`.
    pub seq: u64,
    /// The parts of the original. Empty if there is none.
    pub original: Vec<AttachmentId>,
    pub original_bytes: u64,
    /// Whether the original was deleted to make room.
    pub was_dropped: bool,
    pub allows_download: bool,
}

/// What intake and the API read of a session that is linked to a mailbox.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct EmailState {
    pub site: SiteId,
    pub visitor: VisitorId,
    pub account: String,
    pub contact: String,
    pub subject: String,
    /// `None` in a sender's session.
    pub thread: Option<EmailThread>,
    pub is_always_allowed: bool,
    /// That of the contact's newest email.
    #[serde(default)]
    pub verification: Verification,
    #[serde(default)]
    pub is_side: bool,
    /// The agent who has the conversation, or had it last.
    #[serde(default)]
    pub owner: Option<AgentId>,
    /// The thread that this one was merged into.
    #[serde(default)]
    pub merge_target: Option<SessionId>,
    /// Whether the contact has not answered a rating request yet.
    #[serde(default)]
    pub awaits_score: bool,
    /// The addresses that the contact had before, oldest first.
    #[serde(default)]
    pub former_addresses: Vec<String>,
    #[serde(default)]
    pub open: OpenThread,
}

/// An entry of a site's Filtered list.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct FilteredLine {
    pub session: SessionId,
    pub email: EmailState,
    pub filtered: Filtered,
    /// Empty once the event is archived or erased.
    pub preview: String,
}
