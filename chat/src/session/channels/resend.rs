//! Chooses the recipients of a failed email that is sent again.
//! Invariant: the thread's current customer takes the place of a former one, who never gets the email.

use crate::apply::Work;
use crate::outcome::ApplyError;
use crate::session::Session;
use crate::session::tickets::new_customer;
use crate::state::rows::Rows;
use proto::log::command::{EventBody, Party};
use proto::model::action::Act;
use proto::model::channel::Delivery;
use proto::model::thread::{EmailAddress, EmailHeaders};
use proto::version::Feature;
use std::collections::BTreeSet;

/// How many of the newest events are searched for changes of the customer.
const CHANGES_SCAN_MAX: u64 = 4_096;

impl Session {
    /// Call this before the failed message at `seq` is queued again.
    pub(in crate::session) fn readdress_failed(
        &mut self,
        rows: &dyn Rows,
        work: &Work,
        seq: u64,
    ) -> Result<(), ApplyError> {
        let is_thread = work.has(Feature::EmailDetails) && self.link.thread().is_some();
        let Some(link) = self.link.get().filter(|_| is_thread) else { return Ok(()) };
        let Some(failed) = link.failures.iter().find(|failed| failed.seq == seq) else { return Ok(()) };
        let current = link.to.address.clone();
        let mut former = self.customers_replaced_after(rows, seq)?;
        former.extend_from_slice(self.former_addresses());
        former.retain(|address| *address != current);
        // Only those who missed the email get it again.
        let partial = self.partial_failure(rows, (seq, failed.attempt))?;
        if let Some((missed, _)) = partial.as_ref().and_then(Delivery::missed) {
            former.retain(|address| missed.contains(&address.as_str()));
        }
        if former.is_empty() {
            return Ok(());
        }
        if let Some(ticket) = self.change_ticket(work) {
            for (_, audience) in ticket.audiences.iter_mut().filter(|(known, _)| *known == seq) {
                audience.readdress(&former, &current);
            }
        }
        self.amend_headers(rows, [seq], |headers| readdress(headers, &former, &current))
    }

    /// The addresses of those who have stopped being the customer since the event at `seq`.
    fn customers_replaced_after(&self, rows: &dyn Rows, seq: u64) -> Result<Vec<String>, ApplyError> {
        let head = self.log.head();
        let mut former = Vec::new();
        for at in seq.max(head.saturating_sub(CHANGES_SCAN_MAX)) + 1..=head {
            if let Some(event) = self.log.find_unarchived(rows, self.id, at)?
                && let EventBody::Act { from: Party::System, device, act: Act::Note { text, .. }, .. } = &event.body
                && *device == new_customer::DEVICE
            {
                // The note is the only record of the change, and names the former address first.
                former.extend(text.split(' ').find(|word| word.contains('@')).map(str::to_owned));
            }
        }
        Ok(former)
    }
}

/// Someone who is then named twice keeps only their first place.
fn readdress(headers: &mut EmailHeaders, former: &[String], current: &str) {
    let mut seen = BTreeSet::new();
    for list in [&mut headers.to, &mut headers.cc, &mut headers.bcc] {
        for one in list.iter_mut().filter(|one| former.contains(&one.address)) {
            *one = EmailAddress { address: current.to_owned(), name: String::new() };
        }
        list.retain(|one| seen.insert(one.address.clone()));
    }
}
