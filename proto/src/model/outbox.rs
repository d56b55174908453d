//! The emails that wait in a session, and the changes that its shard's leader logs for them. All of this is format
//! version 7.
//! Invariant: enums grow only at their end, structs never change.

use crate::ids::{SessionId, SiteId};
use crate::log::command::SecretBytes;
use crate::model::channel::FailureReason;
use crate::model::claim::Claim;
use crate::model::email::{Email, EmailKind, EmailStage};
use bincode::{Decode, Encode};

#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
pub enum Purpose {
    /// A ticket's reply. It waits in the session's link, and is an [`Outgoing`] only after it has failed.
    Reply,
    /// The replies that a chat's visitor has not read.
    Missed,
    /// The request to confirm a typed address. Once it is sent, its replies wait as `Missed` again.
    Confirmation,
    Transcript,
    /// The messages that a visitor left outside business hours, for the site's `forms_to`.
    Offline,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
pub enum State {
    /// More messages may be added.
    Waiting,
    AwaitingConfirmation,
    /// Its messages and its recipient are fixed, and it is being delivered.
    Sealed,
    Failed,
}

/// An email in its session's queue. All times are in milliseconds since 1970.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct Outgoing {
    /// Counts the emails of the shard. It is part of the Message-ID.
    pub number: u64,
    pub purpose: Purpose,
    /// The first and the last event that it is about.
    pub seqs: (u64, u64),
    pub state: State,
    /// Empty while it is waiting, and for `Offline` and `Reply`.
    pub to: String,
    pub queued_ms: u64,
    /// When the next step is due, or when a failed or unconfirmed email is deleted. 0 means that the site's delay
    /// applies.
    pub due_ms: u64,
    /// 0 if it is not sealed, or was sealed before version 7.
    pub sealed_ms: u64,
    /// Until then, a node may be handing it to a mail server.
    pub lease_ms: u64,
    /// When an attempt first failed, or 0.
    pub failing_since_ms: u64,
    /// The number of failed attempts.
    pub tries: u32,
    /// Why the last attempt failed.
    pub reason: String,
    /// How often an address has changed since the recipient was chosen.
    pub rechecks: u32,
}

/// A change of a session's emails. Each is idempotent.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub enum OutboxChange {
    Seal(Seal),
    /// Takes the lease for an attempt. Refused if the email has changed, or if another attempt has the lease.
    Start {
        number: u64,
        tries: u32,
        lease_ms: u64,
    },
    /// Ignored if the email's number of failed attempts is no longer `tries`.
    Record {
        number: u64,
        tries: u32,
        outcome: Outcome,
    },
    /// Repeats what the directory has stored for the address with this hash, so that agents see it in the chat.
    Subscription {
        address: u128,
        is_unsubscribed: bool,
    },
}

/// Fixes the messages and the recipient of an email, or checks its recipient again.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct Seal {
    pub number: u64,
    /// The email's `rechecks` before `linked` was read. The change is refused if they differ.
    pub rechecks: u32,
    /// The addresses behind an anonymous chat's sign-in or staff link.
    pub linked: Vec<Claim>,
    /// The key for the session's links, unless it has one.
    pub secret: SecretBytes,
    /// When the site turned on missed replies, or 0 if it only has the default. A reply from before the upgrade to
    /// version 7 is emailed only if they were turned on before it.
    pub since_ms: u64,
}

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub enum Outcome {
    /// The attempt continues.
    Renewed {
        lease_ms: u64,
    },
    /// The mail server has accepted the email.
    Sent,
    /// Nobody needs the email. Ignored if a message after the seq `upto` was added.
    Dropped {
        upto: u64,
    },
    /// The recipient has unsubscribed, or the site cannot send. The replies show that, but need no agent.
    Withheld(FailureReason),
    /// This does not count as a failed attempt.
    Postponed {
        due_ms: u64,
    },
    Retry {
        detail: String,
        due_ms: u64,
    },
    Failed {
        reason: FailureReason,
        detail: String,
    },
    /// The server has refused the sending account. The attempt is counted, but the email does not expire for it.
    AccountRefused {
        detail: String,
        due_ms: u64,
    },
}

impl Outgoing {
    /// A waiting email.
    pub fn new(number: u64, purpose: Purpose, seqs: (u64, u64), queued_ms: u64) -> Outgoing {
        Outgoing {
            number,
            purpose,
            seqs,
            state: State::Waiting,
            to: String::new(),
            queued_ms,
            due_ms: 0,
            sealed_ms: 0,
            lease_ms: 0,
            failing_since_ms: 0,
            tries: 0,
            reason: String::new(),
            rechecks: 0,
        }
    }

    /// Whether it is about a chat's unread replies. The recipient of such an email can unsubscribe.
    pub fn is_about_replies(&self) -> bool {
        matches!(self.purpose, Purpose::Missed | Purpose::Confirmation)
    }

    /// Whether its recipient was only typed.
    pub fn is_unconfirmed(&self) -> bool {
        self.purpose == Purpose::Confirmation || self.state == State::AwaitingConfirmation
    }

    /// The form in which emails of all versions are listed and composed.
    pub fn to_email(&self, site: SiteId, session: SessionId) -> Email {
        let kind = match self.purpose {
            Purpose::Reply => EmailKind::Reply,
            Purpose::Missed => EmailKind::Missed,
            Purpose::Confirmation => EmailKind::Confirmation,
            Purpose::Transcript => EmailKind::Transcript,
            Purpose::Offline => EmailKind::Form,
        };
        let stage = match self.state {
            State::Waiting | State::AwaitingConfirmation => EmailStage::Collecting,
            State::Sealed => EmailStage::Sealed,
            State::Failed => EmailStage::Dead,
        };
        Email {
            site,
            session,
            kind,
            number: self.number,
            first: self.seqs.0,
            upto: self.seqs.1,
            to: self.to.clone(),
            due_ms: self.due_ms,
            since_ms: self.failing_since_ms,
            tries: self.tries,
            reason: self.reason.clone(),
            stage,
        }
    }
}
