//! Keeps the people of a thread, which anyone can join by citing one of its emails.
//! Invariant: joining grants nothing. Only the customer and our own replies choose who gets a reply by default.

use crate::apply::{Shard, Work};
use crate::outcome::{ApplyError, Reply};
use crate::session::channels::thread::EmailLink;
use crate::session::tickets::ticket_state::{TicketState, push_newest};
use crate::session::{self, Session};
use crate::state::rows::Rows;
use bincode::{Decode, Encode};
use proto::ids::SessionId;
use proto::model::channel::ChannelLink;
use proto::model::open_thread::{OpenThread, PeopleChange};
use proto::model::thread::{EMAIL_ADDRESSES_MAX, EmailHeaders, Verification};
use proto::model::ticket::SPAM;
use proto::version::Feature;

/// How many newcomers a thread remembers. It can have more than it has participants.
const NEWCOMERS_MAX: usize = 2 * EMAIL_ADDRESSES_MAX;

/// Replaces `TicketRow` in a session with an [`OpenThread`]. Added in version 7.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub(crate) struct OpenThreadRow {
    pub link: ChannelLink,
    pub email: Option<EmailLink>,
    pub ticket: TicketState,
    pub open: OpenThread,
}

proto::frozen!(OpenThreadRow = 188,);

/// The size in memory.
pub(in crate::session) fn bytes(open: &OpenThread) -> usize {
    let addresses = open.newcomers.len() + open.linked.len() + open.teammates.len() + open.replaced.len();
    let failed: usize = open.replaced.iter().map(|one| size_of_val(&*one.failed)).sum();
    size_of::<OpenThread>() + 64 * addresses + size_of_val(&*open.moved) + failed
}

impl Shard {
    /// Applies `ThreadChange::People`.
    pub(in crate::session) fn change_people(
        &mut self,
        rows: &dyn Rows,
        id: SessionId,
        change: PeopleChange,
    ) -> Result<Reply, ApplyError> {
        let work = &self.work;
        let Some(mut guard) = session::hold(&mut self.sessions, rows, id, work.tick)? else { return Ok(Reply::Done) };
        let session = guard.change();
        let is_empty = session.log.head() == 0;
        let Some(open) = session.change_open_thread(work) else { return Ok(Reply::Done) };
        match change {
            PeopleChange::Linked(mut addresses) => {
                addresses.truncate(EMAIL_ADDRESSES_MAX);
                open.linked = addresses;
                session.join_linked_waits(work);
            }
            PeopleChange::Teammate { address, is_teammate } => {
                open.teammates.retain(|known| *known != address);
                if is_teammate {
                    push_newest(&mut open.teammates, address, EMAIL_ADDRESSES_MAX);
                }
            }
            PeopleChange::OfferCustomer(address) if is_empty => open.offered_customer = Some(address),
            PeopleChange::OfferCustomer(_) => {}
        }
        Ok(Reply::Done)
    }
}

impl Session {
    /// `None` outside a thread, and before version 7.
    pub(in crate::session) fn change_open_thread(&mut self, work: &Work) -> Option<&mut OpenThread> {
        self.link.thread().filter(|_| work.has(Feature::OpenThreads))?;
        self.change_ticket(work)?;
        Some(self.link.change_open_thread())
    }

    pub(in crate::session) fn linked_addresses(&self) -> &[String] {
        self.link.open_thread().map_or(&[], |open| &open.linked)
    }

    /// Whether the email that this author sends now is from our side.
    pub(in crate::session) fn is_teammate(&self, author: &str) -> bool {
        self.link.open_thread().is_some_and(|open| open.teammates.iter().any(|known| known == author))
    }

    /// Whether this author's email is only stored. It neither opens nor wakes the ticket, and starts no wait.
    pub(in crate::session) fn is_only_stored(&self, work: &Work, author: &str) -> bool {
        self.is_teammate(author) || work.has(Feature::OpenThreads) && self.has_status(SPAM)
    }

    /// Whether the customer is a teammate who has forwarded someone else's email.
    pub(in crate::session) fn is_forward(&self) -> bool {
        self.link.open_thread().is_some_and(|open| open.offered_customer.is_some())
    }

    /// Adds the people of the received email at `seq`. The first email and the customer's also set the Cc of later
    /// replies.
    pub(in crate::session) fn follow_audience(
        &mut self,
        work: &Work,
        email: &EmailHeaders,
        recipients: &[String],
        seq: u64,
    ) {
        if !work.has(Feature::OpenThreads) {
            return self.follow_closed_audience(work, email, recipients, seq == 1);
        }
        let is_third_party = self.is_teammate(&email.author)
            || self.link.ticket().is_some_and(|ticket| ticket.third_parties.contains(&email.author));
        for address in [&email.author].into_iter().chain(recipients) {
            let is_known = self.link.thread().is_some_and(|thread| thread.participants.contains(address));
            if !is_known
                && seq > 1
                && !self.is_teammate(address)
                && !self.people([address]).has_customer
                && let Some(open) = self.change_open_thread(work)
            {
                push_newest(&mut open.newcomers, (address.clone(), seq), NEWCOMERS_MAX);
            }
            self.add_participant(work, address, is_third_party);
        }
        // Someone who writes from the address expects an answer there.
        if self.is_from_customer(email) && self.link.get().is_some_and(|link| link.to.address == email.author) {
            self.set_address_removed(work, false);
        }
        if self.is_from_customer(email) || seq == 1 && self.is_teammate(&email.author) {
            self.set_default_cc(self.people(recipients).others);
        }
    }

    pub(in crate::session) fn is_from_customer(&self, email: &EmailHeaders) -> bool {
        self.people([&email.author]).has_customer && email.verification != Verification::Failed
    }

    /// Makes the participants among `addresses` the Cc of later replies.
    pub(in crate::session) fn set_default_cc(&mut self, addresses: Vec<String>) {
        let Some(thread) = &mut self.link.change_email().thread else { return };
        thread.cc.clear();
        for address in addresses {
            if thread.participants.contains(&address) && !thread.cc.contains(&address) {
                thread.cc.push(address);
            }
        }
    }

    /// Forgets what was true only for the earlier customer.
    pub(in crate::session) fn forget_customer_roles(&mut self, work: &Work) {
        if self.link.open_thread().is_some()
            && let Some(open) = self.change_open_thread(work)
        {
            open.linked.clear();
            open.teammates.clear();
            open.offered_customer = None;
            open.is_address_removed = false;
        }
    }

    /// Removes addresses that have left the thread.
    pub(in crate::session) fn forget_in_open_thread(&mut self, work: &Work, addresses: &[String]) {
        if self.link.open_thread().is_some()
            && let Some(open) = self.change_open_thread(work)
        {
            open.newcomers.retain(|(address, _)| !addresses.contains(address));
            open.linked.retain(|address| !addresses.contains(address));
            open.teammates.retain(|address| !addresses.contains(address));
            open.replaced.retain(|one| !addresses.contains(&one.address));
            open.offered_customer.take_if(|address| addresses.contains(address));
        }
    }

    /// Makes the waits of the customer's linked addresses their own, so that one answer ends them all.
    fn join_linked_waits(&mut self, work: &Work) {
        self.set_distinct_askers(work, self.askers());
        let linked = self.linked_addresses().to_vec();
        let Some(wait) = self.change_ticket(work).and_then(|ticket| ticket.last_wait.as_mut()) else { return };
        for asker in wait.askers.iter_mut().filter(|asker| asker.is_among(&linked)) {
            asker.address = None;
        }
    }
}
