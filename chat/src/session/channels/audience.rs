//! Decides who gets a reply in an email thread.
//! Invariant: a reply to an email goes only to people who were on that email.

use crate::apply::Work;
use crate::earlier::{OldFeature, closed_threads};
use crate::limits::CHANNEL_QUEUE_MAX;
use crate::outcome::ApplyError;
use crate::session::Session;
use crate::session::tickets::new_customer;
use crate::session::tickets::ticket_state::push_newest;
use crate::state::rows::Rows;
use bincode::{Decode, Encode};
use proto::log::command::{Event, EventBody, Party};
use proto::model::thread::{EMAIL_ADDRESSES_MAX, EmailAddress, EmailHeaders, EmailThread, HeadersEvent};
use proto::testing::mutants::Mutant;
use std::collections::BTreeSet;

/// The recipients of a reply to all.
#[derive(Debug, Clone, Default, PartialEq, Eq, Encode, Decode)]
pub struct Audience {
    pub to: Vec<String>,
    pub cc: Vec<String>,
    /// Further addresses on the email, which only an agent can add.
    pub offered: Vec<String>,
}

/// The author or the recipients of a message.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct People {
    pub has_customer: bool,
    pub others: Vec<String>,
}

impl Audience {
    /// The customer's current address takes the place of their `former` ones.
    pub fn of(email: &HeadersEvent, thread: &EmailThread, former: &[String]) -> Audience {
        let mut audience = Audience::on(email, thread);
        if let Some(current) = thread.participants.first().filter(|_| !former.is_empty()) {
            audience.readdress(former, current);
        }
        audience
    }

    pub(in crate::session) fn readdress(&mut self, former: &[String], current: &str) {
        let mut seen = BTreeSet::new();
        for list in [&mut self.to, &mut self.cc] {
            for address in list.iter_mut().filter(|address| former.contains(address)) {
                current.clone_into(address);
            }
            list.retain(|address| seen.insert(address.clone()));
        }
    }

    fn on(email: &HeadersEvent, thread: &EmailThread) -> Audience {
        let EmailHeaders { author, to, cc, .. } = &email.headers;
        if email.from != Party::Visitor {
            return Audience {
                to: addresses(to).cloned().collect(),
                cc: addresses(cc).cloned().collect(),
                offered: Vec::new(),
            };
        }
        // An imported email may name no author.
        let author = Some(author).filter(|author| !author.is_empty()).or(thread.participants.first());
        let mut audience = Audience { to: Vec::from_iter(author.cloned()), ..Audience::default() };
        // If the email does not name the mailbox, its only To is an alias or a group. Among several, an agent decides.
        let is_alias = to.len() == 1 && addresses(to).chain(addresses(cc)).all(|address| *address != thread.mailbox);
        let mut seen: BTreeSet<&String> = author.into_iter().chain([&thread.mailbox]).collect();
        let customer = thread.participants.first().filter(|_| Mutant::ReplyAddsCustomer.is_on());
        for address in addresses(to).chain(addresses(cc)).chain(customer).filter(|address| seen.insert(address)) {
            if thread.participants.contains(address) {
                audience.cc.push(address.clone());
            } else if !is_alias || addresses(cc).any(|known| known == address) {
                audience.offered.push(address.clone());
            }
        }
        audience
    }
}

impl People {
    pub(crate) const CUSTOMER: People = People { has_customer: true, others: Vec::new() };
    pub(crate) const NOBODY: People = People { has_customer: false, others: Vec::new() };

    /// `None` is the customer.
    pub(in crate::session) fn includes(&self, address: Option<&str>) -> bool {
        address.map_or(self.has_customer, |address| self.others.iter().any(|other| other == address))
    }
}

/// The seq of the newest change of customer among `events`, or 0.
pub fn customer_since(events: &[Event]) -> u64 {
    let is_change = |event: &&Event| match &event.body {
        EventBody::Act { from: Party::System, device, .. } => *device == new_customer::DEVICE,
        _ => false,
    };
    events.iter().rfind(is_change).map_or(0, |event| event.seq)
}

/// Whether this address wrote or received the email.
pub fn is_on(email: &EmailHeaders, address: &str) -> bool {
    email.author == address || email.addresses().any(|one| one.address == address)
}

pub(in crate::session) fn addresses(list: &[EmailAddress]) -> impl Iterator<Item = &String> {
    list.iter().map(|one| &one.address)
}

impl Session {
    pub(in crate::session) fn people<T: AsRef<str>>(&self, addresses: impl IntoIterator<Item = T>) -> People {
        let customer = self.link.get().map_or("", |link| &link.to.address);
        let mut others: Vec<String> = addresses.into_iter().map(|one| one.as_ref().to_ascii_lowercase()).collect();
        let count = others.len();
        let is_own = |address: &String| {
            address == customer
                || self.former_addresses().contains(address)
                || self.linked_addresses().contains(address)
        };
        others.retain(|address| !is_own(address));
        People { has_customer: others.len() < count, others }
    }

    /// Determines the recipients of the new message at `seq`, whose author named none. It goes to the audience of the
    /// email that it quotes, or else to the customer and their Cc.
    pub(in crate::session) fn address_reply(
        &mut self,
        rows: &dyn Rows,
        work: &Work,
        seq: u64,
        reply_to: Option<u64>,
    ) -> Result<People, ApplyError> {
        let Some(thread) = self.link.thread().filter(|_| work.has(OldFeature::Audiences)) else {
            return Ok(People::CUSTOMER);
        };
        let audience = match reply_to {
            // The email may be a third party's, so the reply has no recipients until the leader has read the archive.
            Some(quoted) if quoted <= self.log.archived.last() && thread.participants.len() > 1 => {
                Some(Audience::default())
            }
            Some(quoted) => match self.email_at(rows, quoted)? {
                Some(email) => {
                    Some(Audience { offered: Vec::new(), ..Audience::of(&email, thread, self.former_addresses()) })
                        .filter(|audience| !audience.to.is_empty())
                }
                None => self.stored_audience(quoted).cloned(),
            },
            None => None,
        };
        let Some(audience) = audience else {
            return Ok(People { has_customer: true, others: thread.cc.clone() });
        };
        let people = self.people(audience.to.iter().chain(&audience.cc));
        if let Some(ticket) = self.change_ticket(work) {
            push_newest(&mut ticket.audiences, (seq, audience), CHANNEL_QUEUE_MAX);
        }
        Ok(people)
    }

    /// Stores the default recipients of the reply at `seq`, before the defaults change.
    pub(in crate::session) fn keep_audience(
        &mut self,
        rows: &dyn Rows,
        work: &Work,
        seq: u64,
    ) -> Result<(), ApplyError> {
        let headers = self.reply_headers(rows, self.id, seq, None)?;
        let has_none = headers.signature.is_none() && self.stored_audience(seq).is_none();
        if let Some(ticket) = self.change_ticket(work).filter(|_| has_none) {
            let audience = Audience { to: headers.to, cc: headers.cc, offered: Vec::new() };
            push_newest(&mut ticket.audiences, (seq, audience), CHANNEL_QUEUE_MAX);
        }
        Ok(())
    }

    /// Applies `ChannelChange::Address`. Only now does the reply end the wait of its recipients.
    pub(in crate::session) fn address_late(
        &mut self,
        rows: &dyn Rows,
        work: &mut Work,
        seq: u64,
        to: Vec<String>,
        cc: Vec<String>,
    ) -> Result<(), ApplyError> {
        let Some(ticket) = self.change_ticket(work) else { return Ok(()) };
        let Some(at) = ticket.audiences.iter().position(|(known, audience)| *known == seq && audience.to.is_empty())
        else {
            return Ok(());
        };
        if to.is_empty() {
            ticket.audiences.remove(at);
        } else {
            ticket.audiences[at].1 = Audience { to, cc, offered: Vec::new() };
        }
        self.on_resent(rows, work, seq)
    }

    pub(in crate::session) fn stored_audience(&self, seq: u64) -> Option<&Audience> {
        self.link.ticket()?.audiences.iter().find(|(known, _)| *known == seq).map(|(_, audience)| audience)
    }

    /// Records that this address was on an email of the thread.
    pub(in crate::session) fn add_participant(&mut self, work: &Work, address: &String, is_third_party: bool) {
        let Some(thread) = &mut self.link.change_email().thread else { return };
        if !thread.participants.contains(address) && thread.participants.len() < EMAIL_ADDRESSES_MAX {
            thread.participants.push(address.clone());
            if let Some(ticket) = self.change_ticket(work).filter(|_| is_third_party) {
                ticket.third_parties.push(address.clone());
            }
        }
    }

    /// Applies the rules of [`closed_threads`] to a received email.
    pub(in crate::session) fn follow_closed_audience(
        &mut self,
        work: &Work,
        email: &EmailHeaders,
        recipients: &[String],
        is_first: bool,
    ) {
        let is_third_party = self.link.ticket().is_some_and(|ticket| ticket.third_parties.contains(&email.author));
        let may_add = closed_threads::may_add(email, is_first);
        for address in [&email.author].into_iter().chain(recipients).filter(|_| may_add) {
            self.add_participant(work, address, is_third_party);
        }
        let Some((link, thread)) = self.link.get().zip(self.link.thread()) else { return };
        let allowed = if may_add || work.has(OldFeature::Audiences) { &thread.participants } else { &thread.cc };
        let cc = closed_threads::default_cc(self.link.ticket(), &link.to.address, email, recipients, allowed);
        if let Some((thread, cc)) = self.link.change_email().thread.as_mut().zip(cc) {
            thread.cc = cc;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn colleagues_beside_an_alias_are_offered() {
        let offered = |to: &[&str]| {
            let to = to.iter().map(|address| EmailAddress { address: (*address).into(), name: String::new() });
            let headers = EmailHeaders { author: "mia@a.org".into(), to: to.collect(), ..EmailHeaders::default() };
            let email = HeadersEvent {
                from: Party::Visitor,
                of: 1,
                last: 1,
                headers,
                files: Vec::new(),
                preview: String::new(),
            };
            Audience::on(&email, &EmailThread { mailbox: "help@shop.org".into(), ..EmailThread::default() }).offered
        };
        assert!(offered(&["info@shop.org"]).is_empty());
        assert_eq!(offered(&["noa@a.org", "info@shop.org"]), ["noa@a.org", "info@shop.org"]);
    }
}
