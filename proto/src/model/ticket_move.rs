//! The messages with which a ticket moves to another session or customer. All of this is format version 6.
//! Invariant: enums grow only at their end, structs never change.

use crate::ids::{AgentId, SessionId};
use crate::log::command::{MergedData, SecretBytes};
use crate::model::desk::RoutingRequest;
use crate::model::thread::EmailAddress;
use bincode::{Decode, Encode};

/// The content of `Mail::Ticket`. Each `ticket` is a row of the `chat` crate, with the state of the conversation.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub enum TicketMessage {
    /// Like `Mail::Merged`, with the conversation that continues here.
    Continue { upto: u64, visitor: MergedData, ticket: SecretBytes },
    /// The desk has moved this conversation, so no later request for it counts.
    Continued { conversation: u64 },
    /// Source to target: add this thread's participants, labels, wait and priority.
    Merge { ticket: SecretBytes },
    /// Target to source: the merge was refused, or the target is being erased.
    MergeEnded { needs_answer: bool },
    /// Source to target: forget its participants, and erase their emails.
    SourceErased,
    /// List the sender as a linked conversation.
    Link,
    /// Directory to thread: it has another parent. A side conversation keeps its contact.
    Customer { parent: SessionId, contact: Option<EmailAddress> },
    /// Target to source: `earlier`, which listed the source, was merged into the sender.
    NewTarget { earlier: SessionId },
    /// Directory to thread: its parent, a user, has another email address.
    Address(AddressChange),
    /// To a merged session: its visitor has read it up to this seq.
    Read { upto: u64 },
    /// From a merged session: an unread reply could not be emailed. Without a reason, that was already noted there.
    Unemailed { address: String, reason: Option<String> },
    /// Between a merged session and its target: the owner of this address has unsubscribed.
    Unsubscribed { address: String },
    /// To a merged session: its target's confirmed address. `before` is empty if there was none, or if it is unchanged.
    Confirmed { change: AddressChange, is_by_agent: bool },
    /// From a merged session: the email that had failed is queued again.
    Retried,
    /// From a session that a supervisor merged: it has an unread reply, and no confirmed address.
    NoAddress,
    /// To a merged session: the conversation that it opened at this time is spam, or has joined another one. Added in
    /// version 7.
    Uncount { opened_ms: u64 },
}

/// A user's earlier and new email address, in lower case.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct AddressChange {
    pub before: String,
    pub after: String,
}

/// The content of `Mail::Continued`.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct Continuation {
    pub from: SessionId,
    pub from_conversation: u64,
    pub session: SessionId,
    pub conversation: u64,
    pub part: u64,
    pub agent: Option<AgentId>,
    pub request: RoutingRequest,
    /// A bot has the conversation, so the desk only moves its number, if it has one.
    pub has_bot: bool,
}

/// Gives a thread and its side conversations to another customer.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct NewCustomer {
    pub thread: SessionId,
    pub sides: Vec<SessionId>,
    /// The session of the new contact at the mailbox.
    pub parent: SessionId,
    pub contact: EmailAddress,
}
