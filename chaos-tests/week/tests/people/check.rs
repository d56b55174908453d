//! The promises that scenarios check, and the description of a broken one.

use std::fmt::Debug;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Check {
    /// Who is one customer.
    OneCustomer,
    /// A session has the details that it was given. A link copies none.
    OwnDetails,
    /// Every email's recipient is permitted.
    Permitted,
    /// Every unread reply that has a recipient is emailed, or shows why it was not.
    Emailed,
    /// A rejection or a bounce shows on its replies, and returns the chat to agents.
    FailureShown,
    /// A confirmation or a bounce changes no other session.
    Isolated,
    /// An email joins the thread that it cites.
    Threaded,
    /// An erasure covers everything of the customer, and nothing of others.
    Erased,
    /// Nothing panics.
    Completes,
}

#[derive(Debug)]
pub struct Violation {
    pub check: Check,
    /// Failures are grouped and shrunk by this text.
    pub what: &'static str,
    pub detail: String,
}

pub type Checked = Result<(), Violation>;

impl Check {
    /// `what` describes the failure.
    pub fn require(self, holds: bool, what: &'static str, detail: impl Debug) -> Checked {
        if holds { Ok(()) } else { Err(Violation { check: self, what, detail: format!("{detail:?}") }) }
    }
}
