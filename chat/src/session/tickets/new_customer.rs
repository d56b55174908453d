//! Gives an email thread to another customer, after the directory has moved it.
//! Invariant: nothing that was queued for the earlier customer is sent to the new one, unless someone resends it.

use crate::apply::{Shard, Work};
use crate::outcome::ApplyError;
use crate::session::automatic::AutomaticText;
use crate::session::channels::thread::contact_details;
use crate::session::identity::visitor_facts::is_well_formed;
use crate::session::{self, Session};
use crate::state::rows::Rows;
use crate::state::timers::TimerQueue;
use proto::ids::{SessionId, SiteId};
use proto::log::command::{EventBody, Party};
use proto::model::action::{Act, Whose};
use proto::model::bot::HandoffReason;
use proto::model::channel::{ChannelChange, FailureReason};
use proto::model::thread::{EMAIL_ADDRESSES_MAX, EmailAddress, Verification};
use proto::version::Feature;

/// The device name of the note that records the change.
pub(in crate::session) const DEVICE: &str = "new-customer";
const NOT_SENT: &str = "the customer was changed before this was sent: resending it reaches the new customer";
const NOT_SENT_IN_VERSION_6: &str =
    "the customer was changed before this was sent: resending it keeps its earlier recipients";
const MAY_BE_SENT: &str = "the customer was changed while this was being sent, so it may have reached the earlier one";

impl Shard {
    /// Without a contact, only the parent changes, and the copy of its attributes is dropped.
    pub(in crate::session) fn change_contact(
        &mut self,
        rows: &dyn Rows,
        id: SessionId,
        site: SiteId,
        parent: SessionId,
        contact: Option<EmailAddress>,
    ) -> Result<(), ApplyError> {
        let guard = session::hold(&mut self.sessions, rows, id, self.work.tick)?;
        let Some(mut guard) = guard.filter(|one| one.site == site && one.link.thread().is_some()) else {
            return Ok(());
        };
        let session = guard.change();
        if let Some(thread) = &mut session.link.change_email().thread {
            thread.parent = Some(parent);
        }
        session.forget_customer();
        session.forget_customer_roles(&self.work);
        let is_new = |new: &EmailAddress| session.link.get().is_some_and(|link| link.to.address != new.address);
        let Some(contact) = contact.filter(|new| is_new(new) && is_well_formed(&contact_details(new))) else {
            return Ok(());
        };
        let work = &mut self.work;
        session.hand_off(id, work, &mut self.timers, HandoffReason::TakenOver, None);
        session.hold_queued(rows, work, &mut self.timers)?;
        session.remember_replaced(rows, work)?;
        session.replace_contact(work, contact);
        drop(guard);
        self.report_participants(rows, id)
    }
}

impl Session {
    /// Fails the queued replies, which brings them back to their agent, and drops rating requests.
    fn hold_queued(&mut self, rows: &dyn Rows, work: &mut Work, timers: &mut TimerQueue) -> Result<(), ApplyError> {
        let id = self.id;
        let not_sent = if work.has(Feature::EmailDetails) { NOT_SENT } else { NOT_SENT_IN_VERSION_6 };
        for queued in self.link.get().map(|link| link.queue.clone()).unwrap_or_default() {
            let seq = queued.seq;
            let event = self.log.find_unarchived(rows, id, seq)?;
            if event.is_some_and(|event| AutomaticText::of(&event.body) == Some(AutomaticText::RatingRequest)) {
                self.dequeue(id, work, timers, seq);
                continue;
            }
            let attempt = queued.attempt;
            let reason = FailureReason::Other;
            let detail = if self.has_started(&queued) { MAY_BE_SENT } else { not_sent };
            let change = ChannelChange::Failed { seq, attempt, reason, detail: String::new() };
            let failure = self.failure_in(rows, work, &change)?;
            self.fail_send(id, work, (seq, attempt), reason, detail.to_owned());
            if let Some(failure) = failure {
                self.on_failure(work, timers, &failure, "");
            }
        }
        self.track_pending_work(id, work, timers);
        for failed in self.link.get().map(|link| link.failures.clone()).unwrap_or_default() {
            self.keep_audience(rows, work, failed.seq)?;
        }
        Ok(())
    }

    /// The earlier contact stays in the thread as a third party, and their wait becomes the new customer's.
    fn replace_contact(&mut self, work: &mut Work, contact: EmailAddress) {
        self.about = contact_details(&contact);
        self.attributes.retain(|row| row.whose != Whose::Visitor);
        let address = contact.address;
        let link = self.link.change_or_create();
        let before = std::mem::replace(&mut link.to.address, address.clone());
        link.to.is_verified = false;
        link.choices.clear();
        let email = self.link.change_email();
        email.replies.forget_defaults();
        if let Some(thread) = &mut email.thread {
            thread.participants.retain(|known| *known != address);
            thread.participants.insert(0, address.clone());
            thread.participants.truncate(EMAIL_ADDRESSES_MAX);
            // The earlier customer chose them.
            thread.cc.clear();
        }
        if let Some(ticket) = self.change_ticket(work) {
            ticket.third_parties.retain(|known| *known != address);
            ticket.third_parties.push(before.clone());
            ticket.merge_sources.iter_mut().for_each(|source| source.people.retain(|known| *known != address));
            ticket.former_addresses.clear();
            ticket.answers.clear();
            ticket.is_bouncing = false;
            ticket.sender = Verification::Unknown;
        }
        self.set_distinct_askers(work, self.askers());
        let act =
            Act::Note { text: format!("The customer was changed from {before} to {address}."), mentions: Vec::new() };
        let body =
            EventBody::Act { from: Party::System, device: DEVICE.into(), n: 0, cid: "$new_customer".into(), act };
        let event = self.log.append(work.clock_ms, body);
        work.event(self.site, self.id, event);
    }
}
