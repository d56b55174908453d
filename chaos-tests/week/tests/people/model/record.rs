//! The addresses and details of one record, and where they came from.

use super::replies::Reply;
use super::{Address, Certainty, Id, Model};
use crate::check::{Check, Checked};
use std::collections::BTreeSet;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Origin {
    Confirmed,
    Agent,
    Token,
    Sender,
}

/// An address that receives email.
#[derive(Debug, Clone, Copy)]
pub struct Claim {
    pub address: Address,
    pub origin: Origin,
    pub links: Certainty,
    pub at: u64,
}

/// Page data, or a form's answers.
#[derive(Debug, Default)]
pub struct Facts {
    pub email: Option<Address>,
    pub name: Option<String>,
    pub phone: Option<String>,
}

#[derive(Debug, Default)]
pub struct Record {
    /// The address that was last entered, signed or confirmed.
    stored: Option<Claim>,
    /// The sender's address.
    vouched: Option<Claim>,
    /// The linking addresses that a token has replaced.
    pub earlier: BTreeSet<Address>,
    /// Every address that an agent has entered.
    pub entered: BTreeSet<Address>,
    answers: Facts,
    page: Facts,
    plan: Option<String>,
    /// When the typed address last changed.
    pub typed_at: u64,
    /// The user who has signed in from this chat.
    pub user: Option<Id>,
    /// Whether two user IDs or an unlink have ever competed for its addresses. Its matches are then a choice.
    pub is_contested: bool,
    pub replies: Vec<Reply>,
    /// The markers of its messages.
    pub messages: Vec<String>,
    /// The markers of all details that it has ever had.
    pub markers: Vec<String>,
}

/// What the product shows for a record.
#[derive(Debug)]
pub struct Details {
    /// The addresses and numbers that the session claims as its own.
    pub addresses: BTreeSet<String>,
    pub phone: Option<String>,
    /// A user's name and plan may be combined from their chats.
    pub name: Option<String>,
    pub plan: Option<String>,
}

impl Record {
    pub fn claims(&self) -> impl Iterator<Item = Claim> {
        self.stored.into_iter().chain(self.vouched)
    }

    /// The record's own address that receives email.
    pub fn own(&self) -> Option<Address> {
        self.stored.or(self.vouched).map(|claim| claim.address)
    }

    pub fn typed(&self) -> Option<Address> {
        self.answers.email.or(self.page.email)
    }

    /// Whether this address makes the record one customer with others who have it.
    pub fn links_by(&self, address: Address) -> Certainty {
        let links = self.claims().filter(|claim| claim.address == address).map(|claim| claim.links).max();
        // After a sign-in, the chat's address may be that of the computer's previous user.
        let limit = if self.user.is_some() { Certainty::Maybe } else { Certainty::Yes };
        if self.earlier.contains(&address) { limit } else { links.unwrap_or(Certainty::No).min(limit) }
    }

    pub fn load_page(&mut self, page: Facts) {
        self.markers.extend(page.name.clone());
        self.page = page;
    }

    /// The answer corrects a typed or confirmed address.
    pub fn submit_form(&mut self, answers: Facts) {
        self.stored.take_if(|claim| claim.origin == Origin::Confirmed && Some(claim.address) != answers.email);
        self.markers.extend(answers.name.iter().chain(&answers.phone).cloned());
        self.answers = answers;
    }

    /// A confirmed address links once its owner has continued the chat by email.
    pub fn answer_from(&mut self, address: Address) {
        let is_confirmed = |claim: &&mut Claim| claim.origin == Origin::Confirmed && claim.address == address;
        if let Some(claim) = self.stored.as_mut().filter(is_confirmed) {
            claim.links = Certainty::Yes;
        }
    }

    pub fn enter(&mut self, address: Address, plan: String, at: u64) {
        self.stored = Some(Claim { address, origin: Origin::Agent, links: Certainty::Yes, at });
        self.entered.insert(address);
        self.markers.push(plan.clone());
        self.plan = Some(plan);
    }

    pub fn present_token(&mut self, email: Option<Address>, is_verified: bool, at: u64) {
        let Some(address) = email else { return };
        if self.stored.is_some_and(|claim| claim.address == address && claim.origin == Origin::Agent) {
            return;
        }
        let replaced = self.stored.filter(|claim| claim.address != address && claim.links == Certainty::Yes);
        self.earlier.extend(replaced.map(|claim| claim.address));
        let links = if is_verified { Certainty::Yes } else { Certainty::No };
        self.stored = Some(Claim { address, origin: Origin::Token, links, at });
    }

    pub(super) fn receive_email(&mut self, address: Address, links: Certainty, at: u64) {
        let links = self.vouched.map_or(links, |claim| claim.links.max(links));
        self.vouched = Some(Claim { address, origin: Origin::Sender, links, at });
    }

    fn name(&self) -> Option<&String> {
        self.answers.name.as_ref().or(self.page.name.as_ref())
    }
}

impl Model {
    /// The product has accepted a confirmation link.
    pub fn confirm(&mut self, id: Id, address: Address) -> Checked {
        let record = &self.records[&id];
        let is_current = record.own().or(record.typed()) == Some(address);
        Check::Permitted.require(is_current, "a confirmation link works for a former address", (id, address))?;
        self.update(id, |record, at| {
            record.stored.get_or_insert(Claim { address, origin: Origin::Confirmed, links: Certainty::No, at });
        });
        Ok(())
    }

    pub fn check_details(&self, id: Id, shown: &Details) -> Checked {
        let record = &self.records[&id];
        let typed = record.typed().filter(|_| record.stored.is_none());
        let claimed = record.claims().map(|claim| claim.address).chain(record.earlier.iter().copied());
        let addresses: BTreeSet<String> = claimed.chain(typed).map(str::to_owned).collect();
        let is_own = shown.addresses == addresses && shown.phone == record.answers.phone;
        Check::OwnDetails.require(is_own, "a session has other identifiers than it was given", (id, shown, record))?;
        let chats: Vec<&Record> = self.chats_of(id).iter().map(|chat| &self.records[chat]).collect();
        let is_right = |shown: &Option<String>, value: fn(&Record) -> Option<&String>| {
            let is_linked = || chats.iter().any(|chat| value(chat) == shown.as_ref());
            shown.as_ref() == value(record) || (value(record).is_none() && is_linked())
        };
        let holds = is_right(&shown.name, Record::name) && is_right(&shown.plan, |record| record.plan.as_ref());
        Check::OwnDetails.require(holds, "a session shows a wrong name or attribute", (id, shown, record))
    }
}
