//! The ticket fields that agents set on a conversation: its priority, its status, and whether it is unread.
//! Invariant: these fields are conversation attributes whose names begin with `$`, which no site can define.

use bincode::{Decode, Encode};

pub const PRIORITY: &str = "$priority";
pub const STATUS: &str = "$status";
pub const UNREAD: &str = "$unread";
/// Names the recipient of an agent's message that failed on a channel.
pub const UNDELIVERED: &str = "$undelivered";
/// Set while the visitor of a live chat is gone. Version 6.
pub const LEFT: &str = "$left";
/// The sessions that a live chat is linked to, separated by commas. Version 6.
pub const LINKED: &str = "$linked";
/// The values of [`STATUS`].
pub const WAITING: &str = "waiting";
pub const SPAM: &str = "spam";

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Encode, Decode)]
pub enum Priority {
    #[default]
    Normal,
    High,
    Urgent,
}

impl Priority {
    /// The value of the attribute [`PRIORITY`].
    pub fn attribute(self) -> Option<&'static str> {
        match self {
            Priority::Normal => None,
            Priority::High => Some("high"),
            Priority::Urgent => Some("urgent"),
        }
    }

    pub fn from_attribute(value: Option<&str>) -> Priority {
        [Priority::High, Priority::Urgent].into_iter().find(|one| one.attribute() == value).unwrap_or_default()
    }

    /// The priority in the queue, on the scale that routing rules use.
    pub fn in_queue(self) -> u8 {
        match self {
            Priority::Normal => 0,
            Priority::High => 128,
            Priority::Urgent => 255,
        }
    }
}

/// A change to a session's open or last conversation.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
pub enum TicketChange {
    Priority(Priority),
    /// Snoozes the conversation until the customer writes. Refused if they have written after event `seen`.
    Wait {
        seen: u64,
    },
    /// `true` also closes the conversation. `false` leaves it closed.
    Spam(bool),
    Unread(bool),
}

impl TicketChange {
    /// The name of the attribute that this changes, and its new value.
    pub fn attribute(self) -> (&'static str, Option<&'static str>) {
        match self {
            TicketChange::Priority(priority) => (PRIORITY, priority.attribute()),
            TicketChange::Wait { .. } => (STATUS, Some(WAITING)),
            TicketChange::Spam(on) => (STATUS, on.then_some(SPAM)),
            TicketChange::Unread(on) => (UNREAD, on.then_some("true")),
        }
    }
}
