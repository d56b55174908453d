//! Queues the sign-outs, blocks and amendments (recalls, edits and merges) that a restore must know about, until the
//! meta group has recorded them. The node adds them to its erasure lists, and proposes them.
//! Invariant: they are proposed in their order, and the queue is bounded.

use parking_lot::Mutex;
use proto::ids::SessionId;
use proto::model::restore_record::{Amendment, RestoreRecord};
use serde::{Deserialize, Serialize};
use std::collections::VecDeque;
use tokio::sync::Notify;

/// The maximum number of waiting changes.
pub const UNRECORDED_MAX: usize = 20_000;

static QUEUE: Mutex<VecDeque<VisitorChange>> = Mutex::new(VecDeque::new());
static PUSHED: Notify = Notify::const_new();

/// A sign-out, block or amendment in one session. Times are in milliseconds since 1970.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct VisitorChange {
    pub at_ms: u64,
    pub session: SessionId,
    /// `None` for a sign-out, and 0 for the removal of a block.
    pub blocked_until_ms: Option<u64>,
    /// If this is set, the change is neither a sign-out nor a block.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub amendment: Option<Amendment>,
}

impl VisitorChange {
    pub fn record(self) -> RestoreRecord {
        match (self.amendment, self.blocked_until_ms) {
            (Some(amendment), _) => RestoreRecord::Amended { session: self.session, amendment },
            (None, Some(until_ms)) => RestoreRecord::Blocked { session: self.session, until_ms },
            (None, None) => RestoreRecord::SignedOut { session: self.session },
        }
    }
}

/// Returns false if the queue is full.
#[must_use]
pub fn push(change: VisitorChange) -> bool {
    let mut queue = QUEUE.lock();
    // Amendments are frequent, so they leave room for sign-outs and blocks.
    let has_room = queue.len() < if change.amendment.is_some() { UNRECORDED_MAX / 2 } else { UNRECORDED_MAX };
    if has_room {
        queue.push_back(change);
        PUSHED.notify_one();
    }
    has_room
}

/// Waits for a push since the last call.
pub async fn pushed() {
    PUSHED.notified().await;
}

pub fn all() -> Vec<VisitorChange> {
    QUEUE.lock().iter().copied().collect()
}

/// Removes a change that the meta group has recorded.
pub fn remove(change: VisitorChange) {
    QUEUE.lock().retain(|waiting| *waiting != change);
}
