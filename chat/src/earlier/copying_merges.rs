//! Before version 7, a supervisor could merge one session into another, and every merge copied the visitor's details.
//! Invariant: a copy never replaces a value of the session that remains.

use crate::apply::{Shard, Work};
use crate::earlier::OldFeature;
use crate::limits::{ATTRIBUTES_MAX, FACTS_MAX};
use crate::outcome::{ApplyError, Rejection, Reply};
use crate::session::Session;
use crate::session::identity::merge::{EMAIL, MergeInitiator};
use crate::state::rows::{AttributeRow, Rows};
use proto::ids::{SessionId, SiteId};
use proto::log::command::{DetailName, MergedData};
use proto::model::action::Whose;
use proto::model::desk::About;

impl Shard {
    /// Applies `CustomerChange::Merge`.
    pub(crate) fn merge_manually(
        &mut self,
        rows: &dyn Rows,
        id: SessionId,
        site: SiteId,
        into: SessionId,
    ) -> Result<Reply, ApplyError> {
        let reply = |session: &Session| match session.merged_into {
            _ if session.site != site => Some(Reply::Rejected(Rejection::UnknownSession)),
            Some(known) if known == into => Some(Reply::Done),
            None if id != into && session.open.is_none() && !session.has_identity() => None,
            _ => Some(Reply::Rejected(Rejection::Changed)),
        };
        match self.with_session(rows, id, reply)? {
            None => Ok(Reply::Rejected(Rejection::UnknownSession)),
            Some(Some(reply)) => Ok(reply),
            Some(None) => {
                self.revoke_keys_for_merge(rows, id)?;
                self.move_into(rows, id, into, MergeInitiator::Agent)
            }
        }
    }
}

impl Session {
    /// Whether the site has identified this visitor as one of its users.
    fn has_identity(&self) -> bool {
        !self.proofs.is_empty() || self.attribute("user").is_some() || self.link.get().is_some()
    }

    /// Returns the names of the details that it has copied.
    pub(crate) fn copy_details(&mut self, work: &Work, mut carried: MergedData) -> Vec<DetailName> {
        if work.has(OldFeature::MergedEmails) && self.detail(EMAIL).is_some() {
            // An attribute would hide the address that the remaining customer has typed or written from.
            carried.attributes.retain(|(name, value)| name != EMAIL || self.has_address(value));
        }
        let mut copied = Vec::new();
        for (name, value) in carried.attributes {
            let known = |row: &AttributeRow| (row.whose, row.name.as_str()).cmp(&(Whose::Visitor, name.as_str()));
            // Attributes of the verified identity take precedence over those of the anonymous visitor.
            if let Err(at) = self.attributes.binary_search_by(known)
                && self.attributes.iter().filter(|row| row.whose == Whose::Visitor).count() < ATTRIBUTES_MAX
            {
                copied.push(DetailName::Attribute(name.clone()));
                self.attributes.insert(at, AttributeRow { whose: Whose::Visitor, name, value });
            }
        }
        if self.about == About::default() {
            self.about = carried.about;
            copied.extend(self.fact_names());
        } else if work.has(OldFeature::MergedEmails) && self.copy_typed_address(carried.about) {
            copied.push(DetailName::Fact(EMAIL.to_owned()));
        }
        copied
    }

    /// Copies the address if this session has none. It remains a fact, so that it still needs a confirmation.
    fn copy_typed_address(&mut self, other: About) -> bool {
        let is_wanted = self.detail(EMAIL).is_none() && self.about.facts.len() < FACTS_MAX;
        let typed = other.facts.into_iter().find(|(name, _)| name == EMAIL);
        let Some(typed) = typed.filter(|_| is_wanted) else { return false };
        self.about.facts.retain(|(name, _)| name != EMAIL);
        self.about.facts.push(typed);
        self.about.facts.sort();
        true
    }
}
