//! The reasons for refusing a request, with their error codes and messages. Sockets and HTTP share this table.
//! Invariant: the enum grows only at its end.

use crate::client::ErrorCode;
use bincode::{Decode, Encode};

/// Why the rules refuse a request.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
pub enum Refused {
    UnknownSession,
    UnknownAgent,
    BadToken,
    NotYours,
    ConversationClosed,
    CidGap {
        expected: u64,
    },
    TextTooLarge,
    TextEmpty,
    CidInvalid,
    DeviceInvalid,
    InboxGap {
        expected: u64,
    },
    LimitReached,
    Changed,
    /// The conversation is no longer offered to this agent, or never was.
    OfferGone,
    RulesInvalid,
    /// The agent has reached their maximum number of concurrent conversations.
    SeatFull,
    /// The agent is not online.
    AgentNotOnline,
    /// There is no such message, or it does not support this action.
    TargetInvalid,
    /// The time limit for this action has passed.
    TooLate,
    ActInvalid,
    /// The visitor is blocked, or the message contains blocked content.
    Blocked,
    /// There is no such attachment, it is not finished, or this sender may not use it in this message.
    AttachmentInvalid,
    /// The session has reached its limit of uploads for a day.
    DailyUploadLimit,
    /// The site has reached its limit of attachments.
    SiteStorageFull,
    /// Somebody is already talking with the visitor, or is about to.
    AlreadyInConversation,
    /// An invitation to the visitor is open.
    AlreadyInvited,
    /// The visitor got too many prompts or invitations, or the visitor has just declined an invitation.
    TooOften,
    /// The data is in the archive, which cannot be reached now.
    ArchiveUnavailable,
    /// The text or file must be end-to-end encrypted.
    PlainText,
    /// The conversation is not encrypted, and this message cannot start an encrypted conversation.
    NotEncrypted,
    /// A message filter failed. Nothing was logged, so a retry may succeed. Version 5.
    FilterFailed,
    /// The site has no such team. The node that got the request decides this, so it is not sent between nodes.
    UnknownTeam,
}

impl Refused {
    /// The code for sockets, the status for HTTP, and the error message.
    pub fn error_parts(&self) -> (ErrorCode, u16, &'static str) {
        use ErrorCode as C;
        match self {
            Refused::UnknownSession => (C::NotFound, 404, "no such session"),
            Refused::UnknownAgent => (C::Unauthorized, 404, "no such agent"),
            Refused::UnknownTeam => (C::NotFound, 404, "no such team"),
            Refused::BadToken => (C::Unauthorized, 403, "the token is not valid"),
            Refused::NotYours => (C::Forbidden, 403, "this session is not yours"),
            Refused::ConversationClosed => (C::Closed, 422, "no conversation is open"),
            Refused::CidGap { .. } => (C::CidGap, 422, "an earlier message is missing: send it first"),
            Refused::TextTooLarge => (C::TooLarge, 422, "the text must be at most 16384 bytes"),
            Refused::TextEmpty => (C::BadRequest, 422, "the text is empty"),
            Refused::CidInvalid => (C::BadCid, 422, "send.cid: must have 1 to 64 bytes and no control characters"),
            Refused::DeviceInvalid => {
                (C::BadRequest, 422, "hello.device: must have 1 to 64 bytes and no control characters")
            }
            Refused::InboxGap { .. } => (C::Internal, 422, "a message between shards is missing"),
            Refused::LimitReached => (C::RateLimited, 422, "the limit has been reached: remove an existing item first"),
            Refused::Changed => (C::Closed, 409, "the conversation has changed: reload it and try again"),
            Refused::OfferGone => (C::Closed, 409, "this conversation is no longer offered to you"),
            Refused::RulesInvalid => (C::BadRequest, 422, "the request contains an invalid setting or value"),
            Refused::SeatFull => (C::Closed, 422, "the agent is at capacity"),
            Refused::AgentNotOnline => (C::Closed, 422, "the agent is not online for this site"),
            Refused::TargetInvalid => {
                (C::BadRequest, 422, "the message does not exist or does not support this action")
            }
            Refused::TooLate => (C::Closed, 422, "the time limit for this action has passed"),
            Refused::ActInvalid => (C::BadRequest, 422, "a field is empty, too long, or out of range"),
            Refused::Blocked => (C::Forbidden, 422, "this visitor is blocked, or the message contains blocked content"),
            Refused::AttachmentInvalid => (
                C::BadRequest,
                422,
                "the attachment does not exist, is not fully uploaded, or cannot be used in this message",
            ),
            Refused::DailyUploadLimit => (
                C::RateLimited,
                422,
                "this session has reached its daily upload limit of 100 files or 200 MiB: try again tomorrow",
            ),
            Refused::SiteStorageFull => {
                (C::RateLimited, 422, "the site has reached its file storage limit: remove some files first")
            }
            Refused::AlreadyInConversation => {
                (C::Closed, 409, "the visitor is already in a conversation, or one is about to start")
            }
            Refused::AlreadyInvited => (C::Closed, 409, "the visitor already has a pending invitation"),
            Refused::TooOften => {
                (C::Closed, 422, "the visitor has declined, or was invited too often today: try again later")
            }
            Refused::PlainText => (C::Forbidden, 422, "this conversation accepts only end-to-end encrypted content"),
            Refused::NotEncrypted => (C::Closed, 409, "the conversation is not encrypted, or the site key has changed"),
            Refused::FilterFailed => (C::Unavailable, 503, "a message filter has failed: try again later"),
            Refused::ArchiveUnavailable => (
                C::Unavailable,
                503,
                "this data is in the archive, which is temporarily unavailable: try again shortly",
            ),
        }
    }
}
