//! A site's rules for e-mails, and a shard's pending e-mails. A "mail" is something else here: see the glossary.
//! Invariant: enums grow only at their end, structs never change.

use crate::ids::{SessionId, SiteId};
use crate::log::command::SecretBytes;
use bincode::{Decode, Encode};

/// Whether and how a site sends e-mails.
#[derive(Debug, Clone, Default, PartialEq, Eq, Encode, Decode)]
pub struct EmailRules {
    pub on: bool,
    /// Only messages after this time are e-mailed, in milliseconds since 1970.
    pub since_ms: u64,
    /// A message that the visitor has not read for this long, in seconds, is e-mailed to them. 0 means never.
    pub missed_after_s: u32,
    /// The address that gets the messages that visitors leave while the site is closed.
    /// If it is empty, they are not e-mailed.
    pub forms_to: String,
    /// Such messages are collected for this long, in seconds.
    pub form_after_s: u32,
    /// The sender's name in e-mails. If it is empty, the site's name is used.
    pub sender: String,
    /// The public URL of the clients' listener, e.g. `https://chat.example.com`.
    pub base_url: String,
    pub language: EmailLanguage,
}

/// The language of the fixed texts in e-mails.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Encode, Decode)]
pub enum EmailLanguage {
    #[default]
    English,
    Chinese,
}

/// What an e-mail is about.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Encode, Decode)]
pub enum EmailKind {
    /// To a visitor: messages of agents that they have not read.
    Missed,
    /// To the site: messages that a visitor left while it was closed.
    Form,
    /// To the address that somebody gave: a transcript.
    Transcript,
    /// To a visitor: the request to confirm their address. Version 7, and never stored.
    Confirmation,
    /// A ticket's reply. Version 7, and never stored.
    Reply,
}

/// The state of an e-mail.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
pub enum EmailStage {
    /// More messages may be added to it.
    Collecting,
    /// Its content is fixed, and it is being delivered.
    Sealed,
    /// It could not be delivered.
    Dead,
}

/// A pending e-mail in the shard of its session. From version 7 on, it only describes an `Outgoing`.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct Email {
    pub site: SiteId,
    pub session: SessionId,
    pub kind: EmailKind,
    /// Counts the e-mails of the shard. It is part of the Message-ID.
    pub number: u64,
    /// The range of events that it is about.
    pub first: u64,
    pub upto: u64,
    /// The recipient. If it is empty, the address is looked up when the e-mail is sent.
    pub to: String,
    /// When the next step is due, in milliseconds since 1970. A dead e-mail is deleted then.
    pub due_ms: u64,
    /// When a delivery first failed, in milliseconds since 1970, or 0 if none failed.
    pub since_ms: u64,
    /// Failed deliveries.
    pub tries: u32,
    /// Why the last delivery failed.
    pub reason: String,
    pub stage: EmailStage,
}

/// An event that will be e-mailed, unless that becomes unnecessary before it is due.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct EmailCandidate {
    pub site: SiteId,
    pub session: SessionId,
    pub kind: EmailKind,
    pub seq: u64,
    pub due_ms: u64,
}

/// What the leader of a shard found in a part of the feed.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct EmailStep {
    /// The number of the previous step, as the leader read it before this one.
    pub version: u64,
    /// The feed was read up to this position.
    pub after: u64,
    /// Entries of the feed that were deleted before they could be read.
    pub missed: u64,
    pub found: Vec<EmailCandidate>,
}

/// The result of an attempt to deliver an e-mail.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct EmailResult {
    pub session: SessionId,
    pub kind: EmailKind,
    pub number: u64,
    /// The number of failed deliveries when the attempt began. If the e-mail's count has changed since, the result is
    /// ignored.
    pub tries: u32,
    pub delivery_outcome: EmailOutcome,
}

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub enum EmailOutcome {
    /// The content is fixed. `secret`: proves that a click on a link came from this e-mail.
    /// It is ignored if the session has one already.
    Sealed {
        secret: SecretBytes,
    },
    /// The server accepted the e-mail, or nobody needs it any more: it is deleted.
    Finished,
    /// The e-mail is postponed, which does not count as a failure.
    Postponed {
        due_ms: u64,
    },
    Failed {
        reason: String,
        due_ms: u64,
    },
    /// The delivery is abandoned. The e-mail is kept until `due_ms`, so that it can be resent.
    Dead {
        reason: String,
        due_ms: u64,
    },
    /// The recipient was first asked to confirm the address. The e-mail waits until they do, or until `due_ms`.
    ConfirmationRequested {
        due_ms: u64,
    },
}

/// The reason shown for an e-mail that waits because its recipient has not confirmed the address.
pub const AWAITING_CONFIRMATION_TEXT: &str = "the receiver has not confirmed the address yet";

/// A change of the e-mails of a shard.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub enum EmailChange {
    Step(Box<EmailStep>),
    Results(Vec<EmailResult>),
    /// Requests a transcript of the session; with an empty `to` it goes to the visitor's address. Idempotent by `id`.
    /// `limited`: a rate limit applies.
    RequestTranscript {
        session: SessionId,
        id: u128,
        to: String,
        limited: bool,
    },
    /// The visitor unsubscribes from e-mails about missed messages. `secret` is the one from such an e-mail.
    /// Idempotent.
    Unsubscribe {
        session: SessionId,
        secret: SecretBytes,
    },
    /// Sends a dead e-mail again. Idempotent.
    Retry {
        session: SessionId,
        number: u64,
    },
    /// Deletes a dead e-mail. Idempotent.
    Discard {
        session: SessionId,
        number: u64,
    },
    /// Like `RequestTranscript`, for the events from `first` to `upto`: a single conversation.
    RequestPartialTranscript {
        session: SessionId,
        id: u128,
        to: String,
        limited: bool,
        first: u64,
        upto: u64,
    },
    /// The recipient confirms the address with the proof from the e-mail, which releases the e-mails to that address.
    /// Idempotent.
    Confirm {
        session: SessionId,
        address: String,
        proof: SecretBytes,
    },
    /// Idempotent. Version 6.
    Bounced(Box<BouncedEmail>),
}

/// An e-mail about missed messages that a mail server has returned.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct BouncedEmail {
    pub session: SessionId,
    pub site: SiteId,
    /// The seq of its first message.
    pub first: u64,
    /// Its recipient. Empty if the bounce does not quote it.
    pub to: String,
    /// Whether it only asked to confirm the address.
    pub is_confirmation: bool,
    pub reason: String,
}

impl EmailChange {
    /// The session whose shard must apply this, or `None` if the change does not name one.
    pub fn session(&self) -> Option<SessionId> {
        match self {
            EmailChange::Step(_) | EmailChange::Results(_) => None,
            EmailChange::Bounced(bounced) => Some(bounced.session),
            EmailChange::RequestTranscript { session, .. }
            | EmailChange::RequestPartialTranscript { session, .. }
            | EmailChange::Confirm { session, .. }
            | EmailChange::Unsubscribe { session, .. }
            | EmailChange::Retry { session, .. }
            | EmailChange::Discard { session, .. } => Some(*session),
        }
    }
}

/// An automatic email that is about to be sent. Version 6.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
pub struct AutomaticEmail {
    /// The hash of the recipient's address, which includes the site.
    pub address: u128,
    pub session: SessionId,
    /// Identifies the email within its session, so that it counts once.
    pub number: u64,
    /// Whether the address is neither verified nor answered.
    pub is_unverified: bool,
}
