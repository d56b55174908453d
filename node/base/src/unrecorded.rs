//! Holds the sign-outs and blocks that took effect while the meta group could not record them. The node adds them to
//! its erasure lists, and proposes them again.
//! Invariant: they are proposed in their order, and the queue is bounded.

use parking_lot::Mutex;
use proto::ids::SessionId;
use proto::model::restore_record::RestoreRecord;
use serde::{Deserialize, Serialize};
use std::collections::VecDeque;

/// The maximum number of waiting changes.
pub const UNRECORDED_MAX: usize = 20_000;

static QUEUE: Mutex<VecDeque<VisitorChange>> = Mutex::new(VecDeque::new());

/// Times are in milliseconds since 1970.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct VisitorChange {
    pub at_ms: u64,
    pub session: SessionId,
    /// `None` for a sign-out, and 0 for the removal of a block.
    pub blocked_until_ms: Option<u64>,
}

impl VisitorChange {
    pub fn record(self) -> RestoreRecord {
        match self.blocked_until_ms {
            Some(until_ms) => RestoreRecord::Blocked { session: self.session, until_ms },
            None => RestoreRecord::SignedOut { session: self.session },
        }
    }
}

/// Returns false if the queue is full.
#[must_use]
pub fn push(change: VisitorChange) -> bool {
    let mut queue = QUEUE.lock();
    let has_room = queue.len() < UNRECORDED_MAX;
    if has_room {
        queue.push_back(change);
    }
    has_room
}

pub fn all() -> Vec<VisitorChange> {
    QUEUE.lock().iter().copied().collect()
}

/// Removes a change that the meta group has recorded.
pub fn remove(change: VisitorChange) {
    QUEUE.lock().retain(|waiting| *waiting != change);
}
