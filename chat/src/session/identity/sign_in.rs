//! Links an anonymous chat to the user who signs in from it, and undoes that.
//! Invariant: the user's session gets no attribute or fact. Its chats' details are cached apart from those, for
//! readers, and end with the link. An email address or a user ID is never a linked detail.

use crate::apply::Shard;
use crate::directory::identifier_kind;
use crate::inbox::index::AUTOMATIC_FACTS;
use crate::limits::LINKED_DETAILS_MAX;
use crate::outcome::{ApplyError, Rejection, Reply};
use crate::session::{self, Session};
use crate::state::rows::Rows;
use crate::state::state_hash::Note;
use bincode::{Decode, Encode};
use proto::ids::{SessionId, SiteId};
use proto::log::command::{DetailName, ErasedDetails, Mail, MergedData};
use proto::model::action::Whose;
use proto::model::desk::About;
use proto::model::directory::IdentifierKind;

/// A value of a chat that was merged into this session. Version 7.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub(crate) struct LinkedDetail {
    pub from: SessionId,
    pub name: DetailName,
    pub value: String,
}

impl Shard {
    /// The session's facts, without its linked details. A change of page data starts from these.
    /// # Errors
    /// `ApplyError` when rows cannot be read.
    pub fn own_facts(&self, rows: &dyn Rows, id: SessionId) -> Result<Vec<(String, String)>, ApplyError> {
        Ok(self.with_session(rows, id, |session| session.about.facts.clone())?.unwrap_or_default())
    }

    /// Applies `CustomerChange::Unmerge`.
    pub(in crate::session) fn unmerge(
        &mut self,
        rows: &dyn Rows,
        id: SessionId,
        site: SiteId,
    ) -> Result<Reply, ApplyError> {
        let work = &mut self.work;
        let held = session::hold(&mut self.sessions, rows, id, work.tick)?;
        let Some(mut guard) = held.filter(|session| session.site == site) else {
            return Ok(Reply::Rejected(Rejection::UnknownSession));
        };
        let Some(into) = guard.merged_into else { return Ok(Reply::Done) };
        let session = guard.change();
        session.merged_into = None;
        session.forget_customer();
        work.journal.note_session(Note::Merge, id, &[0]);
        work.mail(Mail::Unmerged { session: into, from: id });
        Ok(Reply::Done)
    }

    /// Applies `Mail::Unmerged`.
    pub(crate) fn unmerged(&mut self, rows: &dyn Rows, id: SessionId, from: SessionId) -> Result<(), ApplyError> {
        // This removes the chat's linked details, and the copies of a merge from before version 7.
        self.erase_inherited(rows, id, from, &ErasedDetails { is_complete: false, hashes: Vec::new() }, true)?;
        if let Some(mut guard) = session::hold(&mut self.sessions, rows, id, self.work.tick)? {
            let session = guard.change();
            session.merged.retain(|chat| *chat != from);
            if session.merged.is_empty() {
                // A session without merges does not load this row.
                session.inherited.forget();
            }
            self.work.journal.note_session(Note::Merge, id, &[0]);
        }
        Ok(())
    }
}

impl Session {
    /// The visitor's attributes, followed by those that only their chats have.
    pub(crate) fn known_attributes(&self) -> Vec<(&String, &String)> {
        let own = self.attributes.iter().filter(|row| row.whose == Whose::Visitor);
        let linked = self.origins.linked_details().iter().filter_map(|linked| match &linked.name {
            DetailName::Attribute(name) => Some((name, &linked.value)),
            DetailName::Fact(_) => None,
        });
        completed(own.map(|row| (&row.name, &row.value)).collect(), linked)
    }

    /// The session's facts, followed by those that only its chats have.
    pub(crate) fn known_facts(&self) -> Vec<(&String, &String)> {
        let linked = self.origins.linked_details().iter().filter_map(|linked| match &linked.name {
            DetailName::Fact(name) => Some((name, &linked.value)),
            DetailName::Attribute(_) => None,
        });
        completed(self.about.facts.iter().map(|(name, value)| (name, value)).collect(), linked)
    }

    /// The value of this detail in the newest chat that has it.
    pub(crate) fn linked_detail(&self, name: &DetailName) -> Option<&String> {
        self.origins.linked_details().iter().find(|linked| linked.name == *name).map(|linked| &linked.value)
    }

    /// Lets the conversation keep its team, its channel and the visitor's details after a sign-in.
    pub(in crate::session) fn link_chat(&mut self, from: SessionId, chat: MergedData) {
        let MergedData { attributes, about, .. } = chat;
        if self.about == About::default() {
            self.about = About { team: about.team, facts: Vec::new(), channel: about.channel };
        }
        let attributes = attributes.into_iter().map(|(name, value)| (DetailName::Attribute(name), value));
        let facts = about.facts.into_iter().map(|(name, value)| (DetailName::Fact(name), value));
        self.link_details(from, attributes.chain(facts).collect());
    }

    /// Puts a chat's details before those of earlier chats.
    pub(crate) fn link_details(&mut self, from: SessionId, details: Vec<(DetailName, String)>) {
        let details = details.into_iter().filter(|(name, value)| is_linkable(name) && !value.is_empty());
        let mut linked: Vec<LinkedDetail> = details.map(|(name, value)| LinkedDetail { from, name, value }).collect();
        let mut row = self.origins.get();
        row.linked.retain(|old| linked.iter().all(|new| new.name != old.name || new.value != old.value));
        linked.append(&mut row.linked);
        linked.truncate(LINKED_DETAILS_MAX);
        row.linked = linked;
        self.origins.set(row);
    }

    /// Removes the matching linked details, and returns their names.
    pub(crate) fn forget_linked_details(&mut self, matches: impl Fn(&LinkedDetail) -> bool) -> Vec<DetailName> {
        let found = self.origins.linked_details().iter().filter(|linked| matches(linked));
        let names: Vec<DetailName> = found.map(|linked| linked.name.clone()).collect();
        if !names.is_empty() {
            let mut row = self.origins.get();
            row.linked.retain(|linked| !matches(linked));
            self.origins.set(row);
        }
        names
    }
}

/// On a shared computer, an address may be the previous user's. Automatic facts describe a page, and not its visitor.
pub(crate) fn is_linkable(name: &DetailName) -> bool {
    let (DetailName::Attribute(text) | DetailName::Fact(text)) = name;
    let is_automatic = matches!(name, DetailName::Fact(_)) && AUTOMATIC_FACTS.contains(&text.as_str());
    !is_automatic && matches!(identifier_kind(text), None | Some(IdentifierKind::Phone))
}

fn completed<'a>(
    mut all: Vec<(&'a String, &'a String)>,
    linked: impl Iterator<Item = (&'a String, &'a String)>,
) -> Vec<(&'a String, &'a String)> {
    for (name, value) in linked {
        if all.iter().all(|(known, _)| *known != name) {
            all.push((name, value));
        }
    }
    all
}
