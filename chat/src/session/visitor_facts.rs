//! Stores the facts that a page reports about its visitor: names and values such as the URL or language.
//! Invariant: the values have a limited length and are sorted by name. From version 6, none is named like an attribute.

use crate::apply::Shard;
use crate::earlier::{OldFeature, has_channel};
use crate::known_customer::names_attribute;
use crate::limits::{CHANNEL_MAX, FACT_BYTES_MAX, FACT_NAME_BYTES_MAX, FACTS_MAX};
use crate::outcome::{ApplyError, Rejection, Reply};
use crate::session;
use crate::state::rows::Rows;
use crate::state::state_hash::Note;
use proto::ids::SessionId;
use proto::log::command::{DetailName, Party};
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
        if session.about != about {
            work.journal.note_session(Note::About, id, &[about.facts.len() as u64]);
            work.journal.note_bytes(Note::About, u64::from(session.site.0), &proto::codec::encode_bare(&about));
            session.change().about = about;
        }
        Ok(Reply::Done)
    }
}
