//! Chooses the recipients of a failed email that is sent again.
//! Invariant: the thread's current customer takes the place of a former one, who never gets the email.

use crate::apply::Work;
use crate::outcome::ApplyError;
use crate::session::Session;
use crate::session::tickets::ticket_state::push_newest;
use crate::state::rows::Rows;
use proto::model::channel::Delivery;
use proto::model::open_thread::ReplacedAddress;
use proto::model::thread::{EmailAddress, EmailHeaders};
use proto::version::Feature;
use std::collections::BTreeSet;

/// How many replaced addresses a thread remembers.
const REPLACED_MAX: usize = 16;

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
        let replaced = self.link.open_thread().into_iter().flat_map(|open| &open.replaced);
        let mut former: Vec<String> = replaced.filter(|one| one.upto >= seq).map(|one| one.address.clone()).collect();
        former.extend_from_slice(self.former_addresses());
        former.retain(|address| *address != current);
        // Only those who missed the email get it again.
        let partial = self.partial_failure(rows, (seq, failed.attempt))?;
        if let Some((missed, _)) = partial.as_ref().and_then(Delivery::missed) {
            former.retain(|address| missed.contains(&address.as_str()));
        }
        if self.link.open_thread().is_some() {
            for one in &mut self.link.change_open_thread().replaced {
                one.failed.retain(|known| *known != seq);
            }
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

    /// Call this before the thread gets another address or customer.
    pub(in crate::session) fn remember_replaced(&mut self, rows: &dyn Rows, work: &Work) -> Result<(), ApplyError> {
        let Some(link) = self.link.get().filter(|_| work.has(Feature::OpenThreads)) else { return Ok(()) };
        let address = link.to.address.clone();
        let mut failed = Vec::new();
        for failure in link.failures.iter().filter(|failure| !failure.is_resent) {
            let headers = self.reply_headers(rows, self.id, failure.seq, None)?;
            if headers.to.iter().chain(&headers.cc).chain(&headers.bcc).any(|one| *one == address) {
                failed.push(failure.seq);
            }
        }
        let upto = self.log.head();
        if let Some(open) = self.change_open_thread(work) {
            push_newest(&mut open.replaced, ReplacedAddress { address, upto, failed }, REPLACED_MAX);
        }
        Ok(())
    }
}

/// Someone who is then named twice keeps only their first place.
pub(super) fn readdress(headers: &mut EmailHeaders, former: &[String], current: &str) {
    let mut seen = BTreeSet::new();
    for list in [&mut headers.to, &mut headers.cc, &mut headers.bcc] {
        for one in list.iter_mut().filter(|one| former.contains(&one.address)) {
            *one = EmailAddress { address: current.to_owned(), name: String::new() };
        }
        list.retain(|one| seen.insert(one.address.clone()));
    }
}
