//! The pages of a shard's event feed, which the leader returns to the feed's readers.
//! Invariant: structs never change.

use crate::ids::{SessionId, VisitorId};
use crate::log::command::Event;
use bincode::{Decode, Encode};

/// A page of a site's events from one shard, oldest first.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct FeedPage {
    pub items: Vec<FeedItem>,
    /// Continue after this number. A page may be short or even empty although more follow.
    pub next: u64,
    /// The number of the feed's newest event.
    pub head: u64,
    /// The lowest number that is still stored.
    pub first: u64,
}

/// An event, and its number in the shard's feed.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct FeedItem {
    pub number: u64,
    pub session: SessionId,
    pub visitor: VisitorId,
    pub event: Event,
}
