//! What a session reports about its sender, and its copy of the customer's attributes. Routes, bot conditions and lists
//! need the copy, because they cannot read other shards.
//! Invariant: only a signed-in visitor or a channel's sender has a copy of more than the name. An erasure removes it.

use crate::apply::{Shard, Work};
use crate::conditions::matches_all;
use crate::earlier::OldFeature;
use crate::known_customer::{ATTRIBUTE_PREFIX, NAME, attribute_fact, names_attribute};
use crate::limits::{ATTRIBUTE_BYTES_MAX, ATTRIBUTE_NAME_BYTES_MAX, ATTRIBUTES_MAX};
use crate::outcome::{ApplyError, Rejection, Reply};
use crate::session::identity::merge::EMAIL;
use crate::session::identity::proofs::SharedWith;
use crate::session::{self, Session};
use crate::state::rows::{OpenRow, Rows};
use crate::state::state_hash::Note;
use proto::ids::{SessionId, SiteId};
use proto::log::command::{DetailName, Mail};
use proto::model::customer::{CopiedAttributes, SenderAddress, SessionDetails, Trust};
use proto::model::desk::{Channel, Condition, RoutingRequest, clauses};
use std::collections::BTreeMap;

impl Shard {
    /// Returns `None` if the site has no such session.
    /// # Errors
    /// `ApplyError` when rows cannot be read.
    pub fn session_details(
        &self,
        rows: &dyn Rows,
        site: SiteId,
        id: SessionId,
    ) -> Result<Option<SessionDetails>, ApplyError> {
        Ok(self.with_session(rows, id, |session| (session.site == site).then(|| session.details()))?.flatten())
    }

    /// The facts that the site's routes test. Call it on the shard of the site's desk.
    /// # Errors
    /// `ApplyError` when rows cannot be read.
    pub fn route_facts(&self, rows: &dyn Rows, site: SiteId) -> Result<Vec<String>, ApplyError> {
        self.read_desk(rows, site, |desk| {
            let all = desk.rules.routes.iter().flat_map(|route| clauses(&route.when)).flatten();
            Ok(all.map(|when| when.fact.clone()).collect())
        })
    }

    /// Applies `CustomerChange::Copy`.
    pub(in crate::session) fn copy_attributes(
        &mut self,
        rows: &dyn Rows,
        id: SessionId,
        site: SiteId,
        copy: CopiedAttributes,
    ) -> Result<Reply, ApplyError> {
        let is_too_long = |(name, value): (&String, &String)| {
            name.len() > ATTRIBUTE_NAME_BYTES_MAX || value.len() > ATTRIBUTE_BYTES_MAX
        };
        if copy.attributes.len() > ATTRIBUTES_MAX || copy.attributes.iter().any(is_too_long) {
            return Ok(Reply::Rejected(Rejection::ActInvalid));
        }
        let work = &mut self.work;
        let held = session::hold(&mut self.sessions, rows, id, work.tick)?;
        let Some(mut guard) = held.filter(|session| session.site == site) else {
            return Ok(Reply::Rejected(Rejection::UnknownSession));
        };
        let is_anonymous = guard.proofs.is_empty() && guard.link.get().is_none();
        // The sender may have been erased since the customer was read.
        if is_anonymous && (guard.is_forgotten() || copy.attributes.keys().any(|name| name != NAME)) {
            return Ok(Reply::Done);
        }
        work.journal.note_bytes(Note::Identity, u64::from(site.0), &proto::codec::encode_bare(&copy));
        let session = guard.change();
        let is_with_bot = session.bot.active().is_some();
        let queued = session.open.filter(|open| open.agent.is_none() && open.snoozed.is_none() && !is_with_bot);
        let before = queued.map(|open| Box::new(session.routing_request(work, &open)));
        session.identity.change(|row| row.copy = copy);
        if let (Some(open), Some(before)) = (queued, before) {
            let after = Box::new(session.routing_request(work, &open));
            if after != before {
                work.mail(Mail::Rematch { site, session: id, conversation: open.number, before, after });
            }
        }
        Ok(Reply::Done)
    }

    /// Applies `CustomerChange::VerifyEmail`.
    pub(in crate::session) fn verify_email(
        &mut self,
        rows: &dyn Rows,
        id: SessionId,
        site: SiteId,
        email: Option<String>,
    ) -> Result<Reply, ApplyError> {
        let work = &mut self.work;
        let held = session::hold(&mut self.sessions, rows, id, work.tick)?;
        let Some(mut guard) = held.filter(|session| session.site == site) else {
            return Ok(Reply::Rejected(Rejection::UnknownSession));
        };
        // Another sign-in or an erasure may have replaced the address.
        let is_verified = email.is_some() && email.as_deref() == guard.identity.signed_email();
        work.journal.note_session(Note::Identity, id, &[u64::from(is_verified)]);
        guard.change().identity.change(|row| row.is_email_verified = is_verified);
        Ok(Reply::Done)
    }
}

impl Session {
    pub(in crate::session) fn details(&self) -> SessionDetails {
        let attributes = self.known_attributes();
        let withheld = attributes.iter().filter(|(name, _)| self.is_withheld(name));
        let owned = |&(name, value): &(&String, &String)| (name.clone(), value.clone());
        SessionDetails {
            trust: self.trust(),
            address: self.sender_address(),
            attributes: attributes.iter().map(owned).collect(),
            withheld: withheld.map(|&(name, _)| name.clone()).collect(),
            facts: self.known_facts().iter().map(owned).collect(),
            is_merged: self.merged_into.is_some(),
            copy: self.identity.copy().cloned().unwrap_or_default(),
            claims: self.claims(),
            is_anonymous: self.is_anonymous(),
            merged: self.merged.clone(),
            merged_into: self.merged_into,
        }
    }

    /// Whether the attribute belongs to the customer of an address that the sender has not verified.
    pub(in crate::session) fn is_withheld(&self, name: &str) -> bool {
        let shared_with = self.identity.shared_with(name);
        shared_with.is_some_and(|with| with == SharedWith::EarlierAddress || self.trust() != Trust::Verified)
    }

    fn trust(&self) -> Trust {
        match self.link.get() {
            Some(_) if self.about.channel == Channel::EMAIL => Trust::from(self.sender_verification()),
            Some(link) if link.to.is_verified => Trust::Verified,
            // An earlier token may have left another address, which still links the visitor to a customer.
            None if self.token_basis().discloses() && self.identity.signed_email() == self.attribute(EMAIL) => {
                Trust::Verified
            }
            None if self.proofs.is_empty() => Trust::Anonymous,
            _ => Trust::Unverified,
        }
    }

    fn sender_address(&self) -> Option<SenderAddress> {
        let Some(link) = self.link.get() else {
            return self.identity.signed_email().map(|email| SenderAddress::User(email.to_owned()));
        };
        let phone = || self.about.facts.iter().find(|(name, _)| name == "phone");
        match self.about.channel.name() {
            "email" => Some(SenderAddress::Email(link.to.address.clone())),
            "whatsapp" => phone().map(|(_, phone)| SenderAddress::Phone(phone.clone())),
            _ => None,
        }
    }

    /// The visitor's attributes as facts, with those of `copy` taking precedence.
    pub(in crate::session) fn attribute_facts(&self, copy: Option<&CopiedAttributes>) -> BTreeMap<String, String> {
        let own = self.known_attributes().into_iter();
        let copied = copy.into_iter().flat_map(|copy| &copy.attributes);
        let mut facts = BTreeMap::new();
        facts.extend(own.chain(copied).map(|(name, value)| attribute_fact(name, value)));
        facts
    }

    /// Whether the conversation meets the conditions of a bot or an experiment. They choose the sender's answers, so
    /// they see the customer's attributes only if the sender is verified.
    pub(crate) fn meets_disclosed(&self, work: &Work, conditions: &[Condition], request: &RoutingRequest) -> bool {
        if !work.has(OldFeature::KnownCustomer) || !conditions.iter().any(|when| names_attribute(&when.fact)) {
            return matches_all(conditions, request, work.version);
        }
        let mut attributes = self.attribute_facts(self.identity.copy().filter(|copy| copy.is_disclosed));
        attributes.retain(|fact, _| !self.is_withheld(&fact[ATTRIBUTE_PREFIX.len()..]));
        let mut disclosed = request.clone();
        disclosed.facts.retain(|(name, _)| !names_attribute(name));
        disclosed.facts.extend(attributes);
        matches_all(conditions, &disclosed, work.version)
    }

    /// Lets a queued conversation that an anonymous visitor began move to the route of their attributes.
    pub(in crate::session) fn rematch_after_sign_in(&self, work: &mut Work, open: OpenRow) {
        let after = Box::new(self.routing_request(work, &open));
        let mut before = after.clone();
        before.facts.retain(|(name, _)| !names_attribute(name));
        work.mail(Mail::Rematch { site: self.site, session: self.id, conversation: open.number, before, after });
    }

    /// Drops the page facts from before version 6 that routes would mistake for attributes.
    pub(crate) fn drop_claimed_attributes(&mut self, work: &Work) {
        if work.has(OldFeature::KnownCustomer) {
            self.about.facts.retain(|(name, _)| !names_attribute(name));
        }
    }

    /// The name under which lists show the conversation, if it is not the one that the sender gave. A side conversation
    /// is linked to the ticket's customer, but is with someone else.
    pub(crate) fn customer_name(&self) -> Option<&String> {
        self.identity.copy()?.attributes.get(NAME).filter(|_| !self.is_side())
    }

    /// Drops the copied attributes that only routes and bot conditions need.
    pub(crate) fn keep_only_customer_name(&mut self) {
        if self.identity.copy().is_some() {
            self.identity.change(|row| {
                row.copy.attributes.retain(|name, _| name == NAME);
                row.copy.is_disclosed = false;
            });
        }
    }

    /// Drops the copied attributes, because the session has another customer.
    pub(crate) fn forget_customer(&mut self) {
        if self.identity.copy().is_some() {
            self.identity.change(|row| row.copy = CopiedAttributes::default());
        }
    }

    /// Drops the copied and linked values of an attribute that was just set or removed, so that readers see the change.
    pub(in crate::session) fn forget_copied(&mut self, name: &str) {
        self.forget_linked_details(
            |linked| matches!(&linked.name, DetailName::Attribute(known) | DetailName::Fact(known) if known == name),
        );
        if self.identity.copy().is_some_and(|copy| copy.attributes.contains_key(name)) {
            self.identity.change(|row| drop(row.copy.attributes.remove(name)));
        }
    }
}
