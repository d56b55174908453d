//! Recognizes the inbound messages that an earlier cluster has probably handled. After a restore, mailboxes and
//! platforms deliver everything since the backup again.

/// The times of the last restore and of a session's last erasure. All times are in milliseconds since 1970, and 0 means
/// never.
#[derive(Debug, Clone, Copy, Default)]
pub struct Takeover {
    /// When the cluster was restored, recovered or promoted.
    pub at_ms: u64,
    /// When the session was last erased.
    pub erased_ms: u64,
    /// The time of the newest erasure that the cluster has dropped from its full list.
    pub dropped_ms: u64,
}

impl Takeover {
    /// Whether a bot may have answered a message from this time already. A time of 0 is unknown.
    pub fn follows(self, message_ms: u64) -> bool {
        (1..self.at_ms).contains(&message_ms)
    }

    /// Whether storing a message from this time would undo an erasure.
    pub fn has_erased(self, message_ms: u64) -> bool {
        self.follows(message_ms) && message_ms <= self.erased_ms
    }

    /// Whether a message from this time may have been erased although the list no longer says so.
    pub fn may_lack_erasure(self, message_ms: u64) -> bool {
        self.follows(message_ms) && message_ms <= self.dropped_ms
    }
}
