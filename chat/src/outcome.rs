//! The results of `apply`: replies, rejections, effects and errors.
//! Invariant: a rejection is a reply, while an error means that this replica must stop.

use crate::state::rows::RowsError;
use proto::ids::{AgentId, SessionId, ShardId, SiteId};
use proto::log::command::{Event, Party, TokenHash};
use proto::model::archive::ArchivedObject;
use proto::peer::Refused;
use proto::version::Versions;
use std::sync::Arc;

/// The result of one command.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Outcome {
    /// The reply to the proposer.
    pub reply: Reply,
    /// The work that the leader must do after applying the command. Followers discard it.
    pub effects: Vec<Effect>,
}

/// The reply to the proposer.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Reply {
    /// The seq and time of the message. `dup` is true if the request was a retry, in which case these are the values of
    /// the original.
    Sent {
        seq: u64,
        ts_ms: u64,
        dup: bool,
    },
    Opened {
        session: SessionId,
    },
    /// The party's current cursor.
    Cursor {
        received: u64,
        read: u64,
    },
    /// `seq` is `None` if no conversation was open.
    Closed {
        seq: Option<u64>,
    },
    LoggedIn,
    /// The seq of the action's entry in its audit chain.
    Audited {
        seq: u64,
    },
    Done,
    Rejected(Rejection),
}

/// The reason why a command changed nothing. Every replica rejects the command for the same reason.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Rejection {
    /// The session does not exist: open it first.
    UnknownSession,
    /// The agent has no row: log them in first.
    UnknownAgent,
    /// The open conversation is not assigned to this agent.
    NotYours,
    /// Agents can only write in an open conversation.
    ConversationClosed,
    /// A device must number its sends without gaps: send `expected` first.
    CidGap {
        expected: u64,
    },
    TextTooLarge,
    TextEmpty,
    /// The client's message ID (`cid`) is empty, too long, or contains control characters.
    CidInvalid,
    /// The device name is empty, too long, or contains control characters.
    DeviceInvalid,
    /// Mails from a shard must arrive without gaps: send `expected` first.
    InboxGap {
        expected: u64,
    },
    /// The session or agent belongs to another site or visitor.
    SiteMismatch,
    /// A limit was reached. The text names it.
    LimitReached(&'static str),
    /// The conversation was closed or reassigned since the caller last saw it.
    Changed,
    /// The conversation is no longer offered to this agent, or never was.
    OfferGone,
    /// The agent is at capacity.
    SeatFull,
    /// The agent is not online.
    AgentNotOnline,
    /// The message does not exist, or the operation does not apply to it.
    TargetInvalid,
    /// The time limit for this operation has passed.
    TooLate,
    /// A field of the action is empty, too long, or out of range.
    ActInvalid,
    /// The visitor or this message is blocked.
    Blocked,
    /// The visitor's proof of identity was already used.
    ProofUsed,
    /// A field of the rules is empty, too long, unsorted or out of range. The text names it.
    RulesInvalid(&'static str),
    /// There is no such attachment, it is not finished, or this sender may not use it in this message.
    AttachmentInvalid,
    /// The session has reached its daily upload limit.
    DailyUploadLimit,
    /// The site has reached its attachment limit.
    SiteStorageFull,
    /// The visitor already has an open conversation.
    AlreadyInConversation,
    /// The visitor already has an open invitation.
    AlreadyInvited,
    /// The visitor was prompted or invited too often, or has just declined an invitation.
    TooOften,
    /// The text must be end-to-end encrypted.
    PlainText,
    /// The conversation is not encrypted, and this send cannot start encryption.
    NotEncrypted,
}

impl Rejection {
    /// Returns the code and detail for the state hash, and the refusal for the caller. Codes are never reused.
    fn parts(&self) -> (u8, u64, Refused) {
        match self {
            Rejection::UnknownSession => (1, 0, Refused::UnknownSession),
            Rejection::UnknownAgent => (2, 0, Refused::UnknownAgent),
            Rejection::NotYours => (3, 0, Refused::NotYours),
            Rejection::ConversationClosed => (4, 0, Refused::ConversationClosed),
            Rejection::CidGap { expected } => (5, *expected, Refused::CidGap { expected: *expected }),
            Rejection::TextTooLarge => (6, 0, Refused::TextTooLarge),
            Rejection::TextEmpty => (7, 0, Refused::TextEmpty),
            Rejection::CidInvalid => (8, 0, Refused::CidInvalid),
            Rejection::DeviceInvalid => (9, 0, Refused::DeviceInvalid),
            Rejection::InboxGap { expected } => (10, *expected, Refused::InboxGap { expected: *expected }),
            // The caller must not learn anything about other sites.
            Rejection::SiteMismatch => (11, 0, Refused::NotYours),
            Rejection::LimitReached(_) => (12, 0, Refused::LimitReached),
            Rejection::Changed => (13, 0, Refused::Changed),
            Rejection::OfferGone => (14, 0, Refused::OfferGone),
            Rejection::RulesInvalid(_) => (15, 0, Refused::RulesInvalid),
            Rejection::SeatFull => (16, 0, Refused::SeatFull),
            Rejection::AgentNotOnline => (17, 0, Refused::AgentNotOnline),
            Rejection::TargetInvalid => (18, 0, Refused::TargetInvalid),
            Rejection::TooLate => (19, 0, Refused::TooLate),
            Rejection::ActInvalid => (20, 0, Refused::ActInvalid),
            Rejection::Blocked => (21, 0, Refused::Blocked),
            // The caller must not learn whether a stolen proof was valid.
            Rejection::ProofUsed => (22, 0, Refused::BadToken),
            Rejection::AttachmentInvalid => (31, 0, Refused::AttachmentInvalid),
            Rejection::DailyUploadLimit => (32, 0, Refused::DailyUploadLimit),
            Rejection::SiteStorageFull => (33, 0, Refused::SiteStorageFull),
            Rejection::AlreadyInConversation => (51, 0, Refused::AlreadyInConversation),
            Rejection::AlreadyInvited => (52, 0, Refused::AlreadyInvited),
            Rejection::TooOften => (53, 0, Refused::TooOften),
            Rejection::PlainText => (54, 0, Refused::PlainText),
            Rejection::NotEncrypted => (55, 0, Refused::NotEncrypted),
        }
    }

    /// Returns the code and detail for the state hash.
    pub(crate) fn code(&self) -> (u8, u64) {
        let (code, detail, _) = self.parts();
        (code, detail)
    }

    /// Converts this into the refusal that is sent to the caller.
    pub fn to_refused(&self) -> Refused {
        self.parts().2
    }
}

/// A notification that the leader must send after applying a command, never before.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Effect {
    /// A new numbered event: push it to the session's subscribers.
    Event { session: SessionId, event: Arc<Event> },
    /// A cursor moved.
    Cursor { session: SessionId, party: Party, received: u64, read: u64 },
    /// The agent's conversations, offers or state have changed.
    AgentSessions { agent: AgentId, version: u64 },
    /// The agent came online or went offline.
    AgentPresence { agent: AgentId, site: SiteId, online: bool },
    /// These tokens of the visitor were revoked.
    LoggedOut { session: SessionId, gone: Vec<TokenHash> },
    /// These logins of the agent have ended.
    AgentLoggedOut { agent: AgentId, gone: Vec<TokenHash> },
    /// The session's bot has a new question, or has lost the conversation.
    Bot { session: SessionId },
    /// The outbox has new mail for this shard.
    Outbox { to: ShardId },
}

/// The reason why this replica cannot apply a command or read its state. It must stop and be repaired, because skipping
/// a command would make the replicas diverge.
#[derive(Debug, thiserror::Error)]
pub enum ApplyError {
    #[error("state rows cannot be read: {0}")]
    Rows(#[from] RowsError),
    #[error("the {row} row is corrupt: {reason}")]
    Corrupt { row: &'static str, reason: String },
    /// Only reads return this. Load the object and retry the read.
    #[error("the events are archived in {}", .0.name)]
    Archived(Box<ArchivedObject>),
    #[error("the cluster is at version {version}, but this build supports {supports}")]
    Version { version: u16, supports: Versions },
    #[error("a command for shard {target} reached {local_shard}")]
    Misrouted { local_shard: ShardId, target: ShardId },
}
