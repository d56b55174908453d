//! What the site must know about a customer, and when it must have forgotten it.

use crate::{HOUR_MS, RETENTION_MS};

/// Retention runs twice a day, and erases details in the round after their events.
const FORGETTING_MS: u64 = 36 * HOUR_MS;

#[derive(Default)]
pub(crate) struct Person {
    /// The detail that was saved about them, and the ticket in which that happened.
    pub detail: Option<(String, usize)>,
    /// Whether they were inactive for the whole retention period once.
    pub may_be_forgotten: bool,
    /// When one of their tickets last went to another customer.
    pub replaced_ms: u64,
    pub was_answered: bool,
}

impl Person {
    /// Whether the site must know their detail.
    pub fn is_known(&self) -> bool {
        self.detail.is_some() && !self.may_be_forgotten
    }

    /// Whether agents may see this as their detail.
    pub fn may_show(&self, shown: Option<&str>) -> bool {
        shown == self.detail.as_ref().map(|(detail, _)| detail.as_str()) || shown.is_none() && self.may_be_forgotten
    }

    /// `open_ms` is the last time at which a conversation with or about them was open.
    pub fn must_be_forgotten(&self, open_ms: u64, now_ms: u64) -> bool {
        now_ms - open_ms.max(self.replaced_ms) > RETENTION_MS + FORGETTING_MS
    }
}
