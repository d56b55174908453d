//! Links an anonymous chat to the user who signs in from it, and undoes that.
//! Invariant: the user's session gets no attribute or fact. What its chats lend is cached apart from those, for readers,
//! and ends with the link. An email address or a user ID is never lent.

use crate::apply::Shard;
use crate::directory::identifier_kind;
use crate::inbox::index::AUTOMATIC_FACTS;
use crate::limits::LENT_DETAILS_MAX;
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
pub(crate) struct LentDetail {
    pub from: SessionId,
    pub name: DetailName,
    pub value: String,
}

impl Shard {
    /// The session's facts, without those that its chats lend. A change of page data starts from these.
    /// # Errors
    /// `ApplyError` when rows cannot be read.
    pub fn own_facts(&self, rows: &dyn Rows, id: SessionId) -> Result<Vec<(String, String)>, ApplyError> {
        Ok(self.with_session(rows, id, |session| session.about.facts.clone())?.unwrap_or_default())
    }

    /// Applies `CustomerChange::Unmerge`.
    pub(super) fn unmerge(&mut self, rows: &dyn Rows, id: SessionId, site: SiteId) -> Result<Reply, ApplyError> {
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
        // This removes what the chat lends, and the copies of a merge from before version 7.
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
        let lent = self.origins.lent().iter().filter_map(|lent| match &lent.name {
            DetailName::Attribute(name) => Some((name, &lent.value)),
            DetailName::Fact(_) => None,
        });
        completed(own.map(|row| (&row.name, &row.value)).collect(), lent)
    }

    /// The session's facts, followed by those that only its chats have.
    pub(crate) fn known_facts(&self) -> Vec<(&String, &String)> {
        let lent = self.origins.lent().iter().filter_map(|lent| match &lent.name {
            DetailName::Fact(name) => Some((name, &lent.value)),
            DetailName::Attribute(_) => None,
        });
        completed(self.about.facts.iter().map(|(name, value)| (name, value)).collect(), lent)
    }

    /// The value of this detail in the newest chat that has it.
    pub(crate) fn lent(&self, name: &DetailName) -> Option<&String> {
        self.origins.lent().iter().find(|lent| lent.name == *name).map(|lent| &lent.value)
    }

    /// Lets the conversation keep its team, its channel and the visitor's details after a sign-in.
    pub(super) fn link_chat(&mut self, from: SessionId, chat: MergedData) {
        let MergedData { attributes, about, .. } = chat;
        if self.about == About::default() {
            self.about = About { team: about.team, facts: Vec::new(), channel: about.channel };
        }
        let attributes = attributes.into_iter().map(|(name, value)| (DetailName::Attribute(name), value));
        let facts = about.facts.into_iter().map(|(name, value)| (DetailName::Fact(name), value));
        self.borrow_details(from, attributes.chain(facts).collect());
    }

    /// Puts a chat's details before those of earlier chats.
    pub(crate) fn borrow_details(&mut self, from: SessionId, details: Vec<(DetailName, String)>) {
        let details = details.into_iter().filter(|(name, value)| is_lendable(name) && !value.is_empty());
        let mut lent: Vec<LentDetail> = details.map(|(name, value)| LentDetail { from, name, value }).collect();
        let mut row = self.origins.get();
        row.lent.retain(|old| lent.iter().all(|new| new.name != old.name || new.value != old.value));
        lent.append(&mut row.lent);
        lent.truncate(LENT_DETAILS_MAX);
        row.lent = lent;
        self.origins.set(row);
    }

    /// Removes the matching lent details, and returns their names.
    pub(crate) fn forget_lent(&mut self, matches: impl Fn(&LentDetail) -> bool) -> Vec<DetailName> {
        let found = self.origins.lent().iter().filter(|lent| matches(lent));
        let names: Vec<DetailName> = found.map(|lent| lent.name.clone()).collect();
        if !names.is_empty() {
            let mut row = self.origins.get();
            row.lent.retain(|lent| !matches(lent));
            self.origins.set(row);
        }
        names
    }
}

/// On a shared computer, an address may be the previous user's. Automatic facts describe a page, and not its visitor.
pub(crate) fn is_lendable(name: &DetailName) -> bool {
    let (DetailName::Attribute(text) | DetailName::Fact(text)) = name;
    let is_automatic = matches!(name, DetailName::Fact(_)) && AUTOMATIC_FACTS.contains(&text.as_str());
    !is_automatic && matches!(identifier_kind(text), None | Some(IdentifierKind::Phone))
}

fn completed<'a>(
    mut all: Vec<(&'a String, &'a String)>,
    lent: impl Iterator<Item = (&'a String, &'a String)>,
) -> Vec<(&'a String, &'a String)> {
    for (name, value) in lent {
        if all.iter().all(|(known, _)| *known != name) {
            all.push((name, value));
        }
    }
    all
}
