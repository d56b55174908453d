//! Decides which thread an email joins, and what the erasure of a customer removes.

use super::{Address, Certainty, Customer, Id, Model};
use crate::check::{Check, Checked, Violation};
use std::collections::BTreeSet;

/// The product's name for a thread.
pub type Thread = u128;

/// An email to the mailbox.
#[derive(Debug, Clone)]
pub struct Received {
    pub thread: Thread,
    pub author: Address,
    pub has_failed_dmarc: bool,
    pub message_id: String,
    pub marker: String,
    pub is_erased: Certainty,
}

/// The threads that the product lists for an erasure.
#[derive(Debug)]
pub struct Coverage {
    pub threads: BTreeSet<Thread>,
    /// Other customers' threads in which the customer wrote.
    pub participant_in: BTreeSet<Thread>,
}

impl Model {
    /// The emails that certainly exist, oldest first.
    pub fn kept_emails(&self) -> Vec<Received> {
        self.received.iter().filter(|email| email.is_erased == Certainty::No).cloned().collect()
    }

    /// The addresses that an agent has entered for the thread's sender. The thread may have followed them.
    pub fn entered_for(&self, thread: Thread) -> &BTreeSet<Address> {
        &self.records[&Id::Sender(self.threads[&thread])].entered
    }

    /// `cited` is the email's nearest ancestor. `is_own`: the email begins a thread, or comes from its present address.
    pub fn receive(&mut self, email: Received, cited: Option<&Received>, is_own: bool) -> Checked {
        let is_right = match cited {
            Some(cited) => email.thread == cited.thread,
            None => !self.threads.contains_key(&email.thread),
        };
        Check::Threaded.require(is_right, "an email is in the wrong thread", (&email, cited))?;
        let author = email.author;
        self.threads.entry(email.thread).or_insert(author);
        let links = match (email.has_failed_dmarc, is_own) {
            (true, _) => Certainty::No,
            // Joining another customer's thread grants nothing.
            (false, false) => Certainty::Maybe,
            (false, true) => Certainty::Yes,
        };
        if is_own || self.records.contains_key(&Id::Sender(author)) {
            self.update(Id::Sender(author), |record, at| record.receive_email(author, links, at));
        }
        self.received.push(email);
        Ok(())
    }

    /// Checks the coverage, and removes the customer. Returns the markers that must no longer be stored.
    pub fn erase(&mut self, customer: &Customer, covered: &Coverage) -> Result<Vec<String>, Violation> {
        let check = Check::Erased;
        let owned = self.threads.iter().filter(|(_, author)| customer.contains(&Id::Sender(author)));
        let threads: BTreeSet<Thread> = owned.map(|(thread, _)| *thread).collect();
        check.require(covered.threads == threads, "an erasure covers the wrong tickets", (customer, covered))?;
        let mut markers = Vec::new();
        let mut participant_in = BTreeSet::new();
        for mut email in std::mem::take(&mut self.received) {
            let is_owned = threads.contains(&email.thread);
            let is_theirs = if is_owned { Certainty::Yes } else { self.is_participant_email_of(customer, &email) };
            if !is_owned && is_theirs > Certainty::No {
                participant_in.insert(email.thread);
                let is_required = is_theirs == Certainty::Yes && email.is_erased == Certainty::No;
                let holds = !is_required || covered.participant_in.contains(&email.thread);
                check.require(holds, "an erasure misses an email in another customer's ticket", (customer, &email))?;
            }
            email.is_erased = email.is_erased.max(is_theirs);
            if email.is_erased == Certainty::Yes {
                markers.push(email.marker);
            } else {
                self.received.push(email);
            }
        }
        let is_limited = covered.participant_in.is_subset(&participant_in);
        check.require(is_limited, "an erasure covers a ticket without the customer", (customer, covered))?;
        self.threads.retain(|thread, _| !threads.contains(thread));
        self.forget_links(customer);
        for id in customer {
            let record = self.records.remove(id).unwrap();
            markers.extend(record.markers.into_iter().chain(record.messages));
        }
        Ok(markers)
    }

    /// Whether an email counts as theirs is a choice if it failed DMARC, or the thread may have had its address.
    fn is_participant_email_of(&self, customer: &Customer, email: &Received) -> Certainty {
        let limit = match () {
            () if self.threads[&email.thread] == email.author => Certainty::No,
            () if email.has_failed_dmarc || self.entered_for(email.thread).contains(&email.author) => Certainty::Maybe,
            () => Certainty::Yes,
        };
        customer.iter().map(|id| self.records[id].links_by(email.author)).max().unwrap().min(limit)
    }
}
