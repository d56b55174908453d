//! The rules of webhooks, and how far each shard has delivered to them.
//! Invariant: structs never change.

use crate::ids::SessionId;
use bincode::{Decode, Encode};

/// Where a site's events are delivered, and which kinds.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct WebhookRules {
    pub url: String,
    /// The kinds of events to deliver, by their names in the client protocol; ascending.
    /// An empty list means every kind.
    pub kinds: Vec<String>,
    /// An event that could not be delivered for this long, in seconds, becomes a dead letter.
    pub give_up_s: u32,
    pub on: bool,
}

/// A change of a webhook's state in a shard.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub enum WebhookChange {
    /// The webhook gets the shard's events from here on. Idempotent.
    Begin,
    /// Records what was delivered, and what was not.
    Step(Box<WebhookStep>),
    /// Delivers a dead letter again, or all of them if `letter` is `None`. Idempotent.
    Replay { letter: Option<u64> },
    /// Deletes a dead letter. Idempotent.
    Discard { letter: u64 },
    /// The webhook was removed. Idempotent.
    End,
}

/// How far a shard has delivered its events to a webhook.
#[derive(Debug, Clone, Default, PartialEq, Eq, Encode, Decode)]
pub struct WebhookState {
    /// Counts the steps. A step that is based on an older version is ignored.
    pub version: u64,
    /// A position in the feed: every event up to it was delivered, waits in `lags` or is a dead letter.
    pub after: u64,
    /// Ascending by session.
    pub lags: Vec<SessionBacklog>,
    /// Oldest first.
    pub dead: Vec<DeadLetter>,
    /// The number of the last dead letter; they are counted from 1.
    pub letters: u64,
    /// How many dead letters were deleted because there were too many.
    pub dropped: u64,
    /// Entries of the feed that were deleted before they could be delivered.
    pub missed: u64,
}

/// A session whose events wait, because one of them could not be delivered.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct SessionBacklog {
    pub session: SessionId,
    /// The first seq that was not delivered.
    pub next: u64,
    /// The last pending seq.
    pub upto: u64,
    /// How often `next` was tried.
    pub tries: u32,
    /// When `next` first failed, in milliseconds since 1970, or 0 if it has not failed.
    pub since_ms: u64,
    /// Why it last failed.
    pub reason: String,
}

/// An event whose delivery was abandoned.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct DeadLetter {
    pub number: u64,
    pub session: SessionId,
    pub seq: u64,
    /// When it was abandoned, in milliseconds since 1970.
    pub at_ms: u64,
    pub reason: String,
    /// Somebody asked to deliver it again.
    pub again: bool,
}

/// The progress of the webhook delivery.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct WebhookStep {
    /// [`WebhookState::version`] when the step began.
    pub version: u64,
    pub after: u64,
    /// All sessions that now have a backlog, ascending by session.
    pub lags: Vec<SessionBacklog>,
    pub given_up: Vec<AbandonedDelivery>,
    /// Dead letters that were tried again, by number, each with its error, or `None` if it was delivered.
    pub again: Vec<(u64, Option<String>)>,
    pub missed: u64,
}

/// An event that becomes a dead letter.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct AbandonedDelivery {
    pub session: SessionId,
    pub seq: u64,
    pub reason: String,
}
