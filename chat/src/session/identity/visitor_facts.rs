//! Stores the facts that a page reports about its visitor, such as the URL or language, and the visitor's form answers,
//! which page data never replaces.
//! Invariant: the values have a limited length and are sorted by name. From version 6, none is named like an attribute.

use crate::apply::Shard;
use crate::earlier::{OldFeature, has_channel};
use crate::known_customer::names_attribute;
use crate::limits::{CHANNEL_MAX, FACT_BYTES_MAX, FACT_NAME_BYTES_MAX, FACTS_MAX};
use crate::outcome::{ApplyError, Rejection, Reply};
use crate::session::identity::merge::EMAIL;
use crate::session::{self, Session};
use crate::state::rows::Rows;
use crate::state::state_hash::Note;
use proto::ids::{SessionId, SiteId};
use proto::log::command::{DetailName, Party};
use proto::model::action::{Act, Whose};
use proto::model::claim::Basis;
use proto::model::desk::About;
use proto::model::identity::IDENTITY_NAMES;

pub(crate) fn is_well_formed(about: &About) -> bool {
    let is_text = |text: &String| !text.chars().any(char::is_control);
    let is_fact = |(name, value): &(String, String)| {
        (1..=FACT_NAME_BYTES_MAX).contains(&name.len())
            && value.len() <= FACT_BYTES_MAX
            && is_text(name)
            && is_text(value)
    };
    let is_strictly_ascending = about.facts.windows(2).all(|pair| pair[0].0 < pair[1].0);
    about.channel.0 <= CHANNEL_MAX
        && about.facts.len() <= FACTS_MAX
        && is_strictly_ascending
        && about.facts.iter().all(is_fact)
}

/// Whether routing rules would mistake one of the facts for a value of the verified identity. Version 5 refuses those.
fn imitates_identity(about: &About) -> bool {
    let mut attributes = about.facts.iter().filter_map(|(name, _)| name.strip_prefix("attribute."));
    attributes.any(|name| IDENTITY_NAMES.contains(&name))
}

impl Shard {
    /// Replaces the visitor's facts. They apply from the next conversation on, so one that is already queued keeps its
    /// position.
    pub(crate) fn about(&mut self, rows: &dyn Rows, id: SessionId, mut about: About) -> Result<Reply, ApplyError> {
        let work = &mut self.work;
        let Some(mut session) = session::hold(&mut self.sessions, rows, id, work.tick)? else {
            return Ok(Reply::Rejected(Rejection::UnknownSession));
        };
        if work.has(OldFeature::BlockedFacts) && session.check_visitor(Party::Visitor, work.clock_ms).is_some() {
            return Ok(Reply::Rejected(Rejection::Blocked));
        }
        if !is_well_formed(&about) || !has_channel(work.version, about.channel) || session.link.get().is_some() {
            return Ok(Reply::Rejected(Rejection::RulesInvalid("visitor details")));
        }
        if work.has(OldFeature::KnownCustomer) {
            about.facts.retain(|(name, _)| !names_attribute(name));
        }
        if work.has(OldFeature::Identity) && imitates_identity(&about) {
            return Ok(Reply::Rejected(Rejection::RulesInvalid("visitor details")));
        }
        let is_fact = |name: &DetailName| matches!(name, DetailName::Fact(_));
        if session.inherited.contains(is_fact) {
            session.change().claim_details(is_fact);
        }
        let answers = session.about.facts.iter().filter(|(name, _)| session.origins.is_answer(name));
        about.facts = with_answers(answers.cloned().collect(), about.facts);
        if session.about != about {
            work.journal.note_session(Note::About, id, &[about.facts.len() as u64]);
            work.journal.note_bytes(Note::About, u64::from(session.site.0), &proto::codec::encode_bare(&about));
            session.change().about = about;
        }
        Ok(Reply::Done)
    }

    /// Applies `CustomerChange::Form`.
    pub(in crate::session) fn answer_form(
        &mut self,
        rows: &dyn Rows,
        id: SessionId,
        site: SiteId,
        mut answers: Vec<(String, String)>,
    ) -> Result<Reply, ApplyError> {
        let work = &mut self.work;
        let held = session::hold(&mut self.sessions, rows, id, work.tick)?;
        let Some(mut guard) = held.filter(|session| session.site == site) else {
            return Ok(Reply::Rejected(Rejection::UnknownSession));
        };
        if let Some(refusal) = guard.check_visitor(Party::Visitor, work.clock_ms) {
            return Ok(Reply::Rejected(refusal));
        }
        answers.retain(|(name, _)| !names_attribute(name));
        answers.sort();
        let form = About { facts: answers, ..About::default() };
        if !is_well_formed(&form) || guard.link.get().is_some() {
            return Ok(Reply::Rejected(Rejection::RulesInvalid("visitor details")));
        }
        work.journal.note_bytes(Note::About, u64::from(site.0), &proto::codec::encode_bare(&form));
        let session = guard.change();
        let address = form.facts.iter().find(|(name, value)| name == EMAIL && !value.is_empty());
        if address.is_some_and(|(_, address)| session.has_other_confirmed_address(address)) {
            session.set_attribute(Whose::Visitor, EMAIL.to_owned(), None);
            let act = Act::Attribute { whose: Whose::Visitor, name: EMAIL.to_owned(), value: None };
            session.log_act(id, work, Party::System, act);
        }
        let mut row = session.origins.get();
        let is_answered = |name: &String| form.facts.iter().any(|(answered, _)| answered == name);
        session.claim_details(|name| matches!(name, DetailName::Fact(name) if is_answered(name)));
        let others = std::mem::take(&mut session.about.facts).into_iter().filter(|(name, _)| !is_answered(name));
        let (earlier, page): (Vec<_>, Vec<_>) = others.partition(|(name, _)| row.answers.contains(name));
        let mut answers: Vec<_> =
            form.facts.into_iter().filter(|(_, value)| !value.is_empty()).chain(earlier).collect();
        answers.sort_by_key(|(name, _)| name != EMAIL);
        answers.truncate(FACTS_MAX);
        row.answers = answers.iter().map(|(name, _)| name.clone()).collect();
        session.about.facts = with_answers(answers, page);
        session.origins.set(row);
        Ok(Reply::Done)
    }
}

impl Session {
    /// An anonymous visitor's attribute from before version 7 counts as confirmed.
    fn has_other_confirmed_address(&self, address: &str) -> bool {
        self.claims().iter().any(|claim| {
            let is_confirmed = matches!(claim.basis, Basis::Confirmed | Basis::Sender(_))
                || (claim.basis == Basis::Unrecorded && self.is_anonymous());
            claim.attribute.as_deref() == Some(EMAIL) && is_confirmed && !claim.is_address(address)
        })
    }
}

/// The answers, and as many of the page's other facts as fit, in the order of their names.
fn with_answers(mut answers: Vec<(String, String)>, mut page: Vec<(String, String)>) -> Vec<(String, String)> {
    page.retain(|(name, _)| answers.iter().all(|(answered, _)| answered != name));
    page.sort_by_key(|(name, _)| name != EMAIL);
    answers.extend(page);
    answers.truncate(FACTS_MAX);
    answers.sort();
    answers
}
