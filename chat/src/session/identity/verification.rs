//! Remembers whether the contact of a mailbox's session is who they claim to be.
//! Invariant: another participant's email never clears the contact's failure.

use crate::apply::Work;
use crate::session::Session;
use proto::model::thread::{EmailHeaders, Verification};

impl Session {
    /// The verification of the contact's newest email. A pass lasts only until someone else writes.
    pub(crate) fn sender_verification(&self) -> Verification {
        let Some(link) = self.link.get() else { return Verification::Unknown };
        match self.link.ticket().map(|ticket| ticket.sender).unwrap_or_default() {
            _ if link.to.is_verified => Verification::Passed,
            Verification::Failed => Verification::Failed,
            Verification::Unrecorded if link.inbound_ms > 0 => Verification::Unrecorded,
            _ => Verification::Unknown,
        }
    }

    pub(in crate::session) fn record_verification(&mut self, work: &Work, email: &EmailHeaders) {
        if self.link.get().is_some_and(|link| link.to.address == email.author)
            && let Some(ticket) = self.change_ticket(work)
        {
            ticket.sender = email.verification;
        }
    }
}
