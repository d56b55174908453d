//! Moves an email thread to the new address of its user or sender, who remains its customer.
//! Invariant: a reply goes to a former address only if its author names it, and never to a removed one.

use crate::apply::{Shard, Work};
use crate::earlier::closed_threads;
use crate::outcome::ApplyError;
use crate::session::channels::replies::OWN_HEADERS_SCAN_MAX;
use crate::session::channels::resend::readdress;
use crate::session::channels::thread::contact_details;
use crate::session::identity::visitor_facts::is_well_formed;
use crate::session::tickets::ticket_state::push_newest;
use crate::session::{self, Session};
use crate::state::rows::Rows;
use proto::ids::{SessionId, SiteId};
use proto::log::command::{EventBody, Party};
use proto::model::action::Act;
use proto::model::thread::{EMAIL_ADDRESSES_MAX, EmailAddress, EmailHeaders, Verification};
use proto::model::ticket_move::AddressChange;
use proto::version::Feature;
use std::collections::BTreeMap;

/// How many of a customer's former addresses a thread remembers.
const FORMER_ADDRESSES_MAX: usize = 8;

impl Shard {
    /// The addresses that a thread's customer had before their current one.
    /// # Errors
    /// `ApplyError` when rows cannot be read.
    pub fn former_addresses(&self, rows: &dyn Rows, id: SessionId) -> Result<Vec<String>, ApplyError> {
        Ok(self.with_session(rows, id, |session| session.former_addresses().to_vec())?.unwrap_or_default())
    }

    /// Follows the address of `user`, unless the thread has another address or parent, or has begun to expire. An
    /// empty `after` removes the address, and the thread then takes the user's next one.
    pub(in crate::session) fn change_address(
        &mut self,
        rows: &dyn Rows,
        id: SessionId,
        site: SiteId,
        user: SessionId,
        change: &AddressChange,
    ) -> Result<(), ApplyError> {
        let work = &mut self.work;
        let Some(mut guard) = session::hold(&mut self.sessions, rows, id, work.tick)? else { return Ok(()) };
        let is_users = guard.site == site && guard.link.thread().is_some_and(|thread| thread.parent == Some(user));
        let before = guard.link.get().map(|link| link.to.address.clone()).unwrap_or_default();
        let has_expired = guard.open.is_none() && guard.erased > 0;
        let follows = before == change.before || guard.is_address_removed();
        if !is_users || !follows || has_expired {
            return Ok(());
        }
        let is_removed = change.after.is_empty();
        if is_removed || change.after == before && work.has(Feature::OpenThreads) {
            guard.change().set_address_removed(work, is_removed);
            return Ok(());
        }
        let name = guard.detail("name").unwrap_or_default();
        let about = contact_details(&EmailAddress { address: change.after.clone(), name });
        if is_well_formed(&about) {
            let change = AddressChange { before, after: change.after.clone() };
            let session = guard.change();
            session.about.facts = about.facts;
            session.set_address_removed(work, false);
            session.remember_replaced(rows, work)?;
            session.readdress_unsent(rows, work, &change)?;
            session.replace_address(work, &change);
        }
        Ok(())
    }
}

impl Session {
    pub(in crate::session) fn former_addresses(&self) -> &[String] {
        self.link.ticket().map_or(&[], |ticket| &ticket.former_addresses)
    }

    pub(in crate::session) fn is_address_removed(&self) -> bool {
        self.link.open_thread().is_some_and(|open| open.is_address_removed)
    }

    pub(super) fn set_address_removed(&mut self, work: &Work, is_removed: bool) {
        if self.is_address_removed() != is_removed
            && let Some(open) = self.change_open_thread(work)
        {
            open.is_address_removed = is_removed;
        }
    }

    /// Changes the headers of the replies that have failed, or that no mail server has seen yet.
    fn readdress_unsent(&mut self, rows: &dyn Rows, work: &Work, change: &AddressChange) -> Result<(), ApplyError> {
        let Some(link) = self.link.get() else { return Ok(()) };
        let waiting = link.queue.iter().filter(|queued| !self.has_started(queued)).map(|queued| queued.seq);
        let failed = link.failures.iter().filter(|failed| !failed.is_resent).map(|failed| failed.seq);
        let seqs: Vec<u64> = waiting.chain(failed).collect();
        self.amend_headers(rows, seqs, |headers| {
            if work.has(Feature::OpenThreads) {
                readdress(headers, std::slice::from_ref(&change.before), &change.after);
            } else {
                closed_threads::readdress(headers, change);
            }
        })
    }

    /// Edits the headers that the authors of these replies have chosen.
    pub(super) fn amend_headers(
        &mut self,
        rows: &dyn Rows,
        seqs: impl IntoIterator<Item = u64>,
        edit: impl Fn(&mut EmailHeaders),
    ) -> Result<(), ApplyError> {
        let mut changes = BTreeMap::new();
        for seq in seqs {
            for next in seq + 1..=self.log.head().min(seq + OWN_HEADERS_SCAN_MAX) {
                if let Some(event) = self.log.find_unarchived(rows, self.id, next)?
                    && let EventBody::Headers(email) = &event.body
                    && email.of == seq
                {
                    let mut email = email.clone();
                    edit(&mut email.headers);
                    changes.insert(next, EventBody::Headers(email));
                }
            }
        }
        self.log.amend(rows, self.id, changes)
    }

    /// The earlier address stays a participant, so that an answer from it still joins the thread.
    fn replace_address(&mut self, work: &mut Work, change: &AddressChange) {
        let AddressChange { before, after } = change;
        let text = format!("The customer's address was changed from {before} to {after}.");
        self.log_act(self.id, work, Party::System, Act::Note { text, mentions: Vec::new() });
        let link = self.link.change_or_create();
        link.to.address.clone_from(after);
        link.to.is_verified = false;
        if let Some(thread) = &mut self.link.change_email().thread {
            thread.participants.retain(|known| known != after);
            thread.participants.insert(0, after.clone());
            thread.participants.truncate(EMAIL_ADDRESSES_MAX);
            thread.cc.retain(|known| known != after);
        }
        if let Some(ticket) = self.change_ticket(work) {
            let former = &mut ticket.former_addresses;
            former.retain(|known| known != after);
            push_newest(former, before.clone(), FORMER_ADDRESSES_MAX);
            for (_, audience) in &mut ticket.audiences {
                audience.readdress(former, after);
            }
            ticket.third_parties.retain(|known| known != after);
            ticket.is_bouncing = false;
            ticket.sender = Verification::Unknown;
        }
        self.set_distinct_askers(work, self.askers());
    }
}
