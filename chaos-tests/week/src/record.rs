//! The record of a week. Tickets and agents are numbers, people are addresses, and each answer has a unique marker.

use serde::Serialize;
use std::collections::BTreeSet;

#[derive(Debug, Clone, Serialize)]
pub enum Entry {
    Agent(u64, Presence),
    Ticket(usize, TicketEvent),
    /// Everything has settled. These tickets are in an agent's list or, without an agent, in the queue.
    Lists(Vec<(usize, Option<u64>)>),
    /// The upgrade was finalized midweek. From now on, agents keep their tickets.
    Upgraded,
    RetentionRan,
    /// These details are stored somewhere.
    Stored(Vec<String>),
    /// The agents have emptied their lists.
    End,
}

#[derive(Debug, Clone, Serialize)]
pub enum TicketEvent {
    Opened {
        customer: String,
        medium: Medium,
    },
    /// The customer wrote, someone whom they put in Cc, or a stranger.
    Asked {
        by: String,
    },
    ThirdPartyWrote,
    /// An agent or the bot wrote something that is meant for these people.
    Answered {
        marker: String,
        to: Vec<String>,
    },
    Undone {
        marker: String,
    },
    /// A mail server or a platform refused the answer.
    Lost {
        marker: String,
    },
    Received {
        marker: String,
        by: String,
    },
    ReceivedAutomatic {
        text: Automatic,
        by: String,
    },
    /// An agent resolved the ticket, or chose to wait for the customer.
    Dismissed,
    MarkedAsSpam,
    /// An agent started or took the ticket, or gave it to this teammate.
    GivenTo(u64),
    Rated(u8),
    Shown(Row),
    /// This is a side conversation of that ticket.
    ForwardOf(usize),
    DetailSaved(String),
    /// An agent saw this detail in the customer panel.
    PanelShowed(Option<String>),
    Readdressed {
        customer: String,
    },
    /// That ticket was merged into this one.
    Absorbed(usize),
    /// What agents see right after a sign-in, a change of address or a merge.
    Continued(Row),
}

/// What agents see of a ticket.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub struct Row {
    pub number: Option<u64>,
    pub conversation: u64,
    pub state: State,
    pub owner: Option<u64>,
    pub needs_us: bool,
    pub due_ms: Option<u64>,
    pub is_undelivered: bool,
    pub score: Option<u8>,
    pub is_urgent: bool,
    pub labels: BTreeSet<String>,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize)]
pub enum State {
    Bot,
    Queued,
    Assigned,
    Snoozed,
    #[default]
    Closed,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize)]
pub enum Medium {
    #[default]
    Chat,
    Whatsapp,
    VerifiedEmail,
    UnverifiedEmail,
    Forward,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
pub enum Presence {
    Working,
    Away,
    Offline,
    OutOfOffice,
    Removed,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
pub enum Automatic {
    Reminder,
    RatingRequest,
    Other,
}
