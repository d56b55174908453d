//! A site's directory, which joins sessions into customers and remembers the thread of each email. It is in the desk's
//! shard.
//! Invariant: enums grow only at their end, structs never change.

use crate::ids::SessionId;
use crate::model::email::AutomaticEmail;
use crate::model::import::ImportLink;
use crate::model::ticket_move::NewCustomer;
use bincode::{Decode, Encode};

/// A change of a site's directory. Repeating one leaves the directory as it is.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub enum DirectoryChange {
    Pin(Pin),
    /// Joins the customers of two sessions. The root with the better [`Source`] stays a root, or else that of `parent`.
    /// From version 7, `parent` yields only to a user, unless it is anonymous and has no trusted address.
    Link {
        session: SessionId,
        parent: SessionId,
    },
    /// Makes the session a root, and prevents new matches with the rest of its customer.
    Unlink {
        session: SessionId,
    },
    /// Blocks the session's customer until `until_ms`, in milliseconds since 1970. `None` unblocks them.
    Block {
        session: SessionId,
        until_ms: Option<u64>,
    },
    /// Begins to erase the customer with this root session, and seals them: until `Erased`, their links cannot change
    /// and no new emails are pinned to their threads.
    /// It replaces an earlier seal, so that every member is erased after this command.
    Seal {
        root: SessionId,
    },
    /// These threads of a sealed customer are erased. Without threads, the whole customer is. Ignored unless
    /// `sealed_ms` is that of the current seal.
    Erased {
        root: SessionId,
        sealed_ms: u64,
        threads: Vec<SessionId>,
    },
    Import(ImportLink),
    /// These sessions of one customer are about to be erased without a seal. As with `Seal`, the audit log lists the
    /// others who share an identifier with them.
    Review {
        sessions: Vec<SessionId>,
    },
    /// Refused while either customer is sealed. Version 6.
    NewCustomer(NewCustomer),
    /// Counts an email against the limits of its recipient, or refuses it with `LimitReached`. Version 6.
    CountEmail(AutomaticEmail),
    /// Numbers a conversation that has not reached the queue, unless the session has a number for it or for a later one.
    /// Version 6.
    IssueNumber {
        session: SessionId,
        conversation: u64,
    },
}

/// Records the thread of an email. If `email` is already pinned, nothing changes.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct Pin {
    /// The hash that identifies the email.
    pub email: u128,
    /// The hash of its Message-ID. An earlier pin of the same ID is kept. `None` for a filtered email.
    pub message_id: Option<u128>,
    pub thread: SessionId,
    /// The session to link a new thread to. A thread keeps its first parent.
    pub parent: Option<SessionId>,
    pub quota: Option<SenderQuota>,
}

/// Counts an email against the limits of its sender.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
pub struct SenderQuota {
    pub sender: SessionId,
    pub bytes: u64,
    pub emails_per_hour_max: u32,
    pub bytes_per_day_max: u64,
}

impl Identifiers {
    /// The hash of the session's main email address, which a report lists before its other ones.
    pub fn main_address(&self) -> Option<u128> {
        self.list.iter().find(|one| one.kind == IdentifierKind::Email).map(|one| one.hash)
    }
}

/// How a session was created. The variants are in order of precedence for becoming a customer's root session.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Encode, Decode)]
pub enum Source {
    /// It has a user ID.
    User,
    /// An agent or an import added it.
    Added,
    /// It belongs to a messaging platform or a mailbox.
    Channel,
    #[default]
    Anonymous,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode, serde::Serialize, serde::Deserialize)]
pub enum IdentifierKind {
    User,
    Email,
    Phone,
}

/// A user ID, email address or phone number.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
pub struct Identifier {
    pub kind: IdentifierKind,
    /// See `chat::identifier_hash`.
    pub hash: u128,
    /// False if the visitor typed it. It then only leads to suggestions.
    pub is_trusted: bool,
}

/// What a session reports to the directory.
#[derive(Debug, Clone, Default, PartialEq, Eq, Encode, Decode)]
pub struct Identifiers {
    pub source: Source,
    pub list: Vec<Identifier>,
    pub merged_into: Option<SessionId>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
pub enum LinkKind {
    /// An email thread of its parent.
    Thread,
    /// The sessions share an identifier.
    Match,
    /// An agent linked the sessions, or a visitor signed in.
    Staff,
}

/// A read of a site's directory. It includes everything that was acknowledged before the call.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub enum DirectoryQuery {
    /// The threads with these pins.
    Pins(Vec<u128>),
    /// The customers of these sessions.
    Trees(Vec<SessionId>),
    /// A page of the threads of `parent`, in ascending order.
    Threads { parent: SessionId, after: Option<SessionId> },
    /// The sessions with these identifier hashes.
    Holders { hashes: Vec<u128>, is_trusted_only: bool },
    /// The roots of other customers who share an identifier with the session's customer.
    Suggestions(SessionId),
    /// A page of the threads that have reported these keys, in ascending order of key and thread. A key is the hash of
    /// an address that wrote in another customer's thread, or the session from which a thread arose. Version 7.
    Related { keys: Vec<u128>, after: Option<(u128, SessionId)> },
    /// Whether the addresses with these hashes have unsubscribed. Version 7.
    Unsubscribed(Vec<u128>),
}

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub enum DirectoryAnswer {
    /// In the order of the query.
    Pins(Vec<Option<SessionId>>),
    /// In the order of the query.
    Trees(Vec<Tree>),
    Sessions(Vec<SessionId>),
    /// Keys, each with a thread. Version 7.
    Related(Vec<(u128, SessionId)>),
    /// In the order of the query. `None` if the directory has no entry. Version 7.
    Unsubscribed(Vec<Option<bool>>),
}

/// A customer's sessions, without their threads.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct Tree {
    /// Never empty. The root is first, and each parent precedes its children.
    pub members: Vec<Member>,
    /// The parent of the session in the query, if it is a thread.
    pub thread_of: Option<SessionId>,
    /// When the customer's block ends, in milliseconds since 1970.
    pub blocked_until_ms: Option<u64>,
    /// If the customer is being erased: the time of the seal, in milliseconds since 1970. It identifies the seal, because
    /// each seal of a site has a later time than the one before.
    pub sealed_ms: Option<u64>,
}

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct Member {
    pub session: SessionId,
    pub parent: Option<(SessionId, LinkKind)>,
    pub identifiers: Identifiers,
    /// The thread of the member's latest email.
    pub last_thread: Option<SessionId>,
    /// The number of its threads.
    pub threads: u64,
}

impl Tree {
    pub fn root(&self) -> SessionId {
        self.members[0].session
    }
}
