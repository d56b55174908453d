//! Creates, updates and reads customers, which are visitors with contact details.
//! Invariant: a change is applied completely or not at all. A new email address invalidates the links that were sent to
//! the old one.

use crate::apply::Shard;
use crate::earlier::OldFeature;
use crate::limits::ATTRIBUTES_MAX;
use crate::outcome::{ApplyError, Rejection, Reply};
use crate::session::identity::merge::EMAIL;
use crate::session::{self, Session};
use crate::state::rows::Rows;
use proto::ids::{SessionId, SiteId, VisitorId};
use proto::log::command::{DetailName, EventBody, Party};
use proto::model::action::{Act, Whose};
use proto::model::customer::CustomerChange;
use proto::model::desk::Channel;
use proto::peer::search::Standing;
use proto::version::Feature;
use std::collections::BTreeMap;

/// The device name of the events that record a change.
pub(crate) const DEVICE: &str = "customer";

/// A visitor with their contact details.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Customer {
    pub visitor: VisitorId,
    pub name: Option<String>,
    pub email: Option<String>,
    pub phone: Option<String>,
    /// All attributes of the visitor.
    pub attributes: BTreeMap<String, String>,
    pub is_identified: bool,
    pub channel: Channel,
    pub standing: Standing,
    pub conversations: u64,
    /// The time of the last event, in milliseconds since 1970.
    pub last_ms: u64,
    pub blocked_ms: Option<u64>,
    pub merged_into: Option<SessionId>,
    /// Whether the visitor was erased and no data about them remains.
    pub is_erased: bool,
}

/// The fields of `CustomerChange::Set` or `CustomerChange::SetShared`.
struct DetailsEdit {
    by: Party,
    create: Option<VisitorId>,
    values: Vec<(String, Option<String>)>,
    is_shared: bool,
}

impl Shard {
    /// A customer of the site.
    /// # Errors
    /// `ApplyError` when rows cannot be read.
    pub fn customer(&self, rows: &dyn Rows, site: SiteId, id: SessionId) -> Result<Option<Customer>, ApplyError> {
        Ok(self.with_session(rows, id, |session| (session.site == site).then(|| session.customer()))?.flatten())
    }

    /// The `last_ms` of [`Shard::customer`], if the session has had a conversation and is not completely erased.
    /// # Errors
    /// `ApplyError` when rows cannot be read.
    pub fn customer_last_ms(&self, rows: &dyn Rows, site: SiteId, id: SessionId) -> Result<Option<u64>, ApplyError> {
        let time_of = |session: &Session| {
            (session.conversations > 0 && !session.is_erased_entirely()).then(|| (session.site, session.log.last_ms()))
        };
        let read = || self.with_session(rows, id, time_of).map(Option::flatten);
        let time = if self.sessions.peek(&id).is_some() { read() } else { self.read_cache.times.get(id, read) }?;
        Ok(time.filter(|(own, _)| *own == site).map(|(_, last_ms)| last_ms))
    }

    pub(crate) fn change_customer(
        &mut self,
        rows: &dyn Rows,
        id: SessionId,
        site: SiteId,
        change: CustomerChange,
    ) -> Result<Reply, ApplyError> {
        match change {
            CustomerChange::Set { by, create, values } => {
                self.set_details(rows, id, site, DetailsEdit { by, create, values, is_shared: false })
            }
            CustomerChange::SetShared { by, values } => {
                self.set_details(rows, id, site, DetailsEdit { by, create: None, values, is_shared: true })
            }
            CustomerChange::Merge { .. } if self.work.has(Feature::Claims) => Ok(Reply::Rejected(Rejection::Changed)),
            CustomerChange::Merge { into } => self.merge_manually(rows, id, site, into),
            CustomerChange::Erase { sealed_ms, reason } => self.erase_under_seal(rows, (id, site), sealed_ms, reason),
            CustomerChange::Copy(copy) => self.copy_attributes(rows, id, site, copy),
            CustomerChange::VerifyEmail(email) => self.verify_email(rows, id, site, email),
            CustomerChange::ListLast => self.list_last(rows, id, site),
            CustomerChange::Form(answers) => self.answer_form(rows, id, site, answers),
            CustomerChange::Unmerge => self.unmerge(rows, id, site),
            CustomerChange::AnsweredFrom(address) => self.record_answer_from(rows, id, site, &address),
            CustomerChange::EraseParticipant { addresses, until_ms } => {
                self.erase_participant(rows, (id, site), &addresses, until_ms)
            }
            CustomerChange::Tombstone => {
                if self.with_session(rows, id, |_| ())?.is_none() {
                    let owner = Some((site, VisitorId(0)));
                    if let Some(mut new) = session::hold_or_create(&mut self.sessions, rows, id, self.work.tick, owner)?
                    {
                        new.change();
                    }
                }
                Ok(Reply::Done)
            }
        }
    }

    fn set_details(
        &mut self,
        rows: &dyn Rows,
        id: SessionId,
        site: SiteId,
        edit: DetailsEdit,
    ) -> Result<Reply, ApplyError> {
        let DetailsEdit { by, create, values, is_shared } = edit;
        let new = || create.map(|visitor| Session::new(id, site, visitor));
        let has_claims = self.work.has(Feature::Claims);
        // Validate before creating the session, so that a rejection leaves nothing behind.
        let refusal = self.with_session(rows, id, |session| session.check_details(site, &values))?;
        match refusal.or_else(|| new().map(|session| session.check_details(site, &values))) {
            None => return Ok(Reply::Rejected(Rejection::UnknownSession)),
            Some(Some(refusal)) => return Ok(Reply::Rejected(refusal)),
            Some(None) => {}
        }
        let work = &mut self.work;
        let owner = create.map(|visitor| (site, visitor));
        let Some(mut guard) = session::hold_or_create(&mut self.sessions, rows, id, work.tick, owner)? else {
            return Ok(Reply::Rejected(Rejection::UnknownSession));
        };
        // From version 7 on, `Shard::on_address_changed` revokes the links.
        let address = guard.detail(EMAIL).filter(|_| !has_claims);
        for (name, value) in values {
            let is_set = guard.attribute(&name) == value.as_deref();
            // A sender's own address is no page fact. It applies again once an entered one is removed.
            let keeps_fact = value.is_some() || (has_claims && name == EMAIL && guard.has_mailbox());
            if is_set && (keeps_fact || guard.detail(&name).is_none()) {
                if !is_shared && guard.identity.shared_with(&name).is_some() {
                    guard.change().identity.set_shared(&name, false);
                }
                let attribute = DetailName::Attribute(name);
                if guard.inherited.contains(|known| *known == attribute) {
                    guard.change().claim_details(|known| *known == attribute);
                }
                continue;
            }
            let session = guard.change();
            // Otherwise the page fact would reappear once the attribute is removed.
            session.about.facts.retain(|(fact, _)| keeps_fact || *fact != name);
            session.set_attribute(Whose::Visitor, name.clone(), value.clone());
            session.identity.set_shared(&name, is_shared && value.is_some());
            let act = Act::Attribute { whose: Whose::Visitor, name, value };
            let body = EventBody::Act { from: by, device: DEVICE.into(), n: 0, cid: "".into(), act };
            let event = session.log.append(work.clock_ms, body);
            work.event(site, id, event);
        }
        let is_replaced = address.is_some_and(|before| match work.has(OldFeature::FormerEmailKey) {
            true => !guard.has_address(&before),
            false => guard.detail(EMAIL) != Some(before),
        });
        drop(guard);
        if is_replaced {
            self.rotate_email_key(rows, id)?;
        }
        Ok(Reply::Done)
    }
}

impl Session {
    pub(crate) fn attribute(&self, name: &str) -> Option<&str> {
        let row = self.attributes.iter().find(|row| row.whose == Whose::Visitor && row.name == name);
        row.map(|row| row.value.as_str())
    }

    fn check_details(&self, site: SiteId, values: &[(String, Option<String>)]) -> Option<Rejection> {
        let known = self.attributes.iter().filter(|row| row.whose == Whose::Visitor).count();
        let added = values.iter().filter(|(name, value)| value.is_some() && self.attribute(name).is_none()).count();
        match () {
            () if self.site != site => Some(Rejection::UnknownSession),
            () if self.merged_into.is_some() => Some(Rejection::Changed),
            () if known + added > ATTRIBUTES_MAX => Some(Rejection::ActInvalid),
            () => values.iter().find_map(|(name, value)| self.check_attribute(Whose::Visitor, name, value.as_deref())),
        }
    }

    fn customer(&self) -> Customer {
        let attributes = self.known_attributes().into_iter();
        let has_facts = !self.about.facts.is_empty();
        Customer {
            visitor: self.visitor,
            name: self.detail("name"),
            email: self.detail(EMAIL),
            phone: self.detail("phone"),
            attributes: attributes.map(|(name, value)| (name.clone(), value.clone())).collect(),
            is_identified: self.is_identified(),
            channel: self.about.channel,
            standing: self.standing(),
            conversations: self.conversations,
            last_ms: self.log.last_ms(),
            blocked_ms: self.blocked_ms,
            merged_into: self.merged_into,
            is_erased: self.erased > 0 && self.tokens.is_empty() && self.attributes.is_empty() && !has_facts,
        }
    }
}
