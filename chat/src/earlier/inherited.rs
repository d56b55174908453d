//! Tracks the attributes and facts that merges before version 7 copied into a session, and removes them in the
//! migration or when their source is erased.
//! Invariant: a value that is known to have been set in the session itself, before or after the merge, is kept.
//!
//! Merges from before version 5 have no record. Their values are found by comparison with the erased session's.
//! There, an equal value whose origin cannot be known counts as copied.

use crate::apply::Shard;
use crate::limits::{ERASE_EVENTS_MAX, MERGED_MAX};
use crate::outcome::ApplyError;
use crate::session::identity::claims::ClaimsRow;
use crate::session::identity::merge::EMAIL;
use crate::session::identity::sign_in::is_linkable;
use crate::session::log::history::{self, HistoryRange};
use crate::session::{self, Session};
use crate::state::cache::DirtyState;
use crate::state::keys;
use crate::state::kinds::Kind;
use crate::state::rows::{self, Changes, Rows};
use crate::state::state_hash::Note;
use bincode::{Decode, Encode};
use proto::ids::SessionId;
use proto::log::command::{CopiedDetails, DetailName, ErasedDetails, EventBody, Mail, Party};
use proto::model::action::{Act, Whose};
use proto::model::desk::About;
use proto::version::Feature;
use std::collections::BTreeSet;
use xxhash_rust::xxh3::xxh3_64;

/// Added in version 5. It holds names, and no values.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub(crate) struct InheritedRow {
    /// The sessions that were merged into this one before version 5.
    pub unrecorded: Vec<SessionId>,
    /// At most one for each name, so a mail cannot circle among sessions that were merged into each other.
    pub details: Vec<InheritedDetail>,
}

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub(crate) struct InheritedDetail {
    pub name: DetailName,
    pub from: SessionId,
    /// False if the value was replaced or removed here after a further merge had passed it on.
    pub is_current: bool,
}

proto::frozen!(InheritedRow = 186,);

/// The sources of a session's copied details, in a separate row.
#[derive(Default)]
pub(crate) struct Inherited {
    /// Boxed and optional, because most sessions have none.
    row: Option<Box<InheritedRow>>,
    dirty_state: DirtyState,
}

impl Inherited {
    pub(crate) fn load(rows: &dyn Rows, id: SessionId) -> Result<Inherited, ApplyError> {
        let row: Option<InheritedRow> = rows::read(rows, "inherited details", &keys::inherited(id))?;
        Ok(Inherited { row: row.map(Box::new), dirty_state: DirtyState::Clean })
    }

    pub(crate) fn save(&mut self, id: SessionId, out: &mut Changes) {
        if self.dirty_state.begin() {
            out.push((keys::inherited(id), self.row.as_deref().map(proto::codec::encode)));
        }
    }

    pub(crate) fn saved(&mut self, written: bool) {
        self.dirty_state.end(written);
    }

    pub(crate) fn bytes(&self) -> usize {
        self.row.as_ref().map_or(0, |row| 48 + 16 * row.unrecorded.len() + 96 * row.details.len())
    }

    pub(crate) fn forget(&mut self) {
        if self.row.take().is_some() {
            self.dirty_state.touch();
        }
    }

    /// Whether a merge supplied the current value of a matching detail.
    pub(crate) fn contains(&self, matches: impl Fn(&DetailName) -> bool) -> bool {
        self.details().any(|detail| detail.is_current && matches(&detail.name))
    }

    fn details(&self) -> impl Iterator<Item = &InheritedDetail> {
        self.row.iter().flat_map(|row| &row.details)
    }
}

impl Shard {
    /// Applies `Mail::MergeErased`, and passes it on if this session was merged too. Repeating it changes nothing.
    /// `is_unmerged`: `from` was not erased but unlinked, which also removes all its recorded copies.
    pub(crate) fn erase_inherited(
        &mut self,
        rows: &dyn Rows,
        id: SessionId,
        from: SessionId,
        erased: &ErasedDetails,
        is_unmerged: bool,
    ) -> Result<(), ApplyError> {
        let work = &mut self.work;
        let Some(mut guard) = session::hold(&mut self.sessions, rows, id, work.tick)? else { return Ok(()) };
        let is_erased = |name: &DetailName| {
            is_unmerged || erased.is_complete || erased.hashes.iter().any(|(known, _)| known == name)
        };
        let recorded = guard.inherited.details().filter(|detail| detail.from == from && is_erased(&detail.name));
        let mut copied: Vec<(DetailName, bool)> =
            recorded.map(|detail| (detail.name.clone(), detail.is_current)).collect();
        copied.extend(guard.find_unrecorded(rows, id, from, erased)?.into_iter().map(|name| (name, true)));
        copied.retain(|(name, _)| !guard.is_signed(name));
        let address = guard.detail(EMAIL);
        let mut hashes: Vec<_> = copied.iter().map(|(name, _)| (name.clone(), guard.hash_of(name))).collect();
        if work.has(Feature::Claims) {
            let session = guard.change();
            let linked = session.forget_linked_details(|linked| linked.from == from && is_erased(&linked.name));
            hashes.extend(linked.into_iter().map(|name| (name, None)));
            session.forget_customer();
        }
        for (name, _) in copied.iter().filter(|(_, is_current)| *is_current) {
            guard.change().remove_detail(name);
        }
        work.journal.note_session(Note::Erase, id, &[hashes.len() as u64]);
        if let Some(into) = guard.merged_into.filter(|_| !hashes.is_empty()) {
            let erased = Box::new(ErasedDetails { is_complete: false, hashes });
            work.mail(Mail::MergeErased { session: into, from: id, erased });
        }
        let is_address_removed = guard.detail(EMAIL) != address;
        drop(guard);
        if is_address_removed {
            self.revoke_email_keys(rows, id)?;
        }
        if erased.is_complete {
            self.check_remaining_copies(rows, id, from)?;
        }
        // The log has all the values that the merge carried, also if none of them was copied.
        self.mark_details_erased(rows, id, !is_unmerged)
    }

    /// Applies `Mail::DropCopies`: the session `from` now provides these values as linked details. A copied address
    /// stays, because emails are queued for it, and the links in those that were sent name it.
    pub(crate) fn drop_copies(
        &mut self,
        rows: &dyn Rows,
        id: SessionId,
        from: SessionId,
        mut hashes: Vec<(DetailName, Option<u64>)>,
    ) -> Result<(), ApplyError> {
        let work = &mut self.work;
        let Some(mut guard) = session::hold(&mut self.sessions, rows, id, work.tick)? else { return Ok(()) };
        hashes.retain(|(name, hash)| {
            let is_copy = guard.inherited.details().any(|one| one.from == from && one.is_current && one.name == *name);
            is_copy && is_linkable(name) && guard.hash_of(name) == *hash && !guard.is_signed(name)
        });
        if hashes.is_empty() {
            return Ok(());
        }
        let session = guard.change();
        let value = |name: &DetailName| Some((name.clone(), session.value_of(name)?.to_owned()));
        let details = hashes.iter().filter_map(|(name, _)| value(name)).collect();
        hashes.iter().for_each(|(name, _)| session.remove_detail(name));
        session.link_details(from, details);
        work.journal.note_session(Note::Merge, id, &[hashes.len() as u64]);
        if let Some(into) = session.merged_into {
            work.mail(Mail::DropCopies { session: into, from: id, hashes });
        }
        Ok(())
    }
}

/// Returns each stored session that has copied or linked details, paired with each of their sources.
/// # Errors
/// `ApplyError` when rows cannot be read.
pub fn inherited_sources(rows: &dyn Rows) -> Result<BTreeSet<(SessionId, SessionId)>, ApplyError> {
    let mut pairs = BTreeSet::new();
    rows::each(rows, "inherited details", &[Kind::Inherited as u8], usize::MAX, |key, row: InheritedRow| {
        let id = keys::last_session(key).ok_or_else(|| rows::corrupt("inherited details", "its key is too short"))?;
        pairs.extend(row.details.iter().map(|detail| (id, detail.from)));
        Ok(())
    })?;
    rows::each(rows, "claims", &[Kind::Claims as u8], usize::MAX, |key, row: ClaimsRow| {
        let id = keys::last_session(key).ok_or_else(|| rows::corrupt("claims", "its key is too short"))?;
        pairs.extend(row.linked.iter().map(|linked| (id, linked.from)));
        Ok(())
    })?;
    Ok(pairs)
}

impl Session {
    /// Whether this session, which was merged before version 5, is known not to have been erased and merged again.
    /// Erased events cannot tell, because retention leaves the same, and the erasure list lacks the oldest erasures.
    /// But only an erasure removed page data. An anonymous visitor could not return to an erased session, so only a
    /// merge into it could bring new page data.
    pub(crate) fn was_never_erased(&self) -> bool {
        self.about != About::default() && self.merged.is_empty()
    }

    /// Records the details that a merge has copied. Call it before `from` is added to `merged`.
    pub(crate) fn inherit(&mut self, from: SessionId, names: Vec<DetailName>) {
        let row = self.inherited.row.take();
        let mut row =
            row.unwrap_or_else(|| Box::new(InheritedRow { unrecorded: self.merged.clone(), details: Vec::new() }));
        // Expired values leave their entries behind.
        let is_needed = |name: &DetailName| self.merged_into.is_some() || self.value_of(name).is_some();
        row.details.retain(|detail| !names.contains(&detail.name) && is_needed(&detail.name));
        row.details.extend(names.into_iter().map(|name| InheritedDetail { name, from, is_current: true }));
        self.inherited.row = Some(row);
        self.inherited.dirty_state.touch();
    }

    /// Records that the matching details were set or removed in this session, so they no longer belong to a merge.
    pub(crate) fn claim_details(&mut self, matches: impl Fn(&DetailName) -> bool) {
        if !self.inherited.contains(&matches) {
            return;
        }
        let is_passed_on = self.merged_into.is_some();
        let Some(row) = &mut self.inherited.row else { return };
        row.details.iter_mut().filter(|detail| matches(&detail.name)).for_each(|detail| detail.is_current = false);
        row.details.retain(|detail| detail.is_current || is_passed_on);
        self.inherited.dirty_state.touch();
    }

    /// The mail that this session must send when it is erased, if it was merged into another one.
    pub(crate) fn erasure_mail(&self, id: SessionId) -> Option<Mail> {
        let into = self.merged_into?;
        let erased = Box::new(ErasedDetails { is_complete: true, hashes: self.detail_hashes() });
        Some(Mail::MergeErased { session: into, from: id, erased })
    }

    /// The mail that removes the copies of this session's details, if it was merged into another one.
    pub(crate) fn copies_mail(&self) -> Option<Mail> {
        let into = self.merged_into?;
        let hashes = self.detail_hashes();
        (!hashes.is_empty()).then_some(Mail::DropCopies { session: into, from: self.id, hashes })
    }

    fn detail_hashes(&self) -> Vec<(DetailName, Option<u64>)> {
        let own = self.attributes.iter().filter(|row| row.whose == Whose::Visitor);
        let names = own.map(|row| DetailName::Attribute(row.name.clone())).chain(self.fact_names());
        names.map(|name| (name.clone(), self.hash_of(&name))).collect()
    }

    pub(crate) fn fact_names(&self) -> Vec<DetailName> {
        self.about.facts.iter().map(|(name, _)| DetailName::Fact(name.clone())).collect()
    }

    /// Finds the details that a merge from before version 5 has copied.
    fn find_unrecorded(
        &self,
        rows: &dyn Rows,
        id: SessionId,
        from: SessionId,
        erased: &ErasedDetails,
    ) -> Result<Vec<DetailName>, ApplyError> {
        // A full list has dropped its oldest sessions.
        if !self.unrecorded().contains(&from) && self.unrecorded().len() < MERGED_MAX {
            return Ok(Vec::new());
        }
        let equal = erased.hashes.iter().filter(|(name, hash)| hash.is_some() && self.hash_of(name) == *hash);
        let mut names: Vec<DetailName> = equal.map(|(name, _)| name.clone()).collect();
        names.retain(|name| !self.inherited.contains(|known| known == name));
        let own = self.attributes_set_here(rows, id)?;
        names.retain(|name| match name {
            DetailName::Attribute(name) => !own.contains(name),
            // A merge copies facts only into a session without any, and a channel reports its own from the start.
            DetailName::Fact(_) => self.link.get().is_none(),
        });
        Ok(names)
    }

    /// The details that only a merge from before version 5 can have supplied, with the sessions of those merges.
    pub(crate) fn unrecorded_copies(&self, rows: &dyn Rows, id: SessionId) -> Result<CopiedDetails, ApplyError> {
        let (sources, mut names, mut unknown) = (self.unrecorded().to_vec(), Vec::new(), Vec::new());
        if !sources.is_empty() && !self.attributes.is_empty() {
            let own = self.attributes_set_here(rows, id)?;
            let copied = self.attributes.iter().filter(|row| row.whose == Whose::Visitor && !own.contains(&row.name));
            let has_all_events = self.erased == 0 && self.log.archived.last() == 0;
            let list = if has_all_events { &mut names } else { &mut unknown };
            list.extend(copied.map(|row| DetailName::Attribute(row.name.clone())));
        }
        // No event records who reported a fact, so facts count only if the visitor has not used this session.
        if self.link.get().is_none() {
            let is_unused = self.tokens.is_empty() && self.proofs.is_empty() && self.conversations == 0;
            let list = if is_unused { &mut names } else { &mut unknown };
            list.extend(self.fact_names());
        }
        let is_unrecorded =
            |name: &DetailName| !self.inherited.contains(|known| known == name) && !self.is_signed(name);
        names.retain(is_unrecorded);
        let hashes = names.into_iter().map(|name| (name.clone(), self.hash_of(&name))).collect();
        let has_unknown = unknown.iter().any(is_unrecorded);
        Ok(CopiedDetails { sources, erased: None, hashes, site: self.site, has_unknown })
    }

    /// The sessions that were merged into this one before version 5.
    fn unrecorded(&self) -> &[SessionId] {
        self.inherited.row.as_ref().map_or(self.merged.as_slice(), |row| row.unrecorded.as_slice())
    }

    /// The attributes whose current value an event has set. A merge adds no such event.
    fn attributes_set_here(&self, rows: &dyn Rows, id: SessionId) -> Result<BTreeSet<String>, ApplyError> {
        let mut own = BTreeSet::new();
        self.each_attribute_event(rows, id, |_, _, name, value| {
            if self.attribute(name) == value {
                own.insert(name.to_owned());
            }
        })?;
        Ok(own)
    }

    /// Visits the author, device, name and value of each event that changed a visitor's attribute, oldest first. Erased
    /// and archived events are not read.
    pub(crate) fn each_attribute_event(
        &self,
        rows: &dyn Rows,
        id: SessionId,
        mut visit: impl FnMut(Party, &str, &str, Option<&str>),
    ) -> Result<(), ApplyError> {
        let mut after = self.erased.max(self.log.archived.last());
        while after < self.log.head() {
            let page = history::read(rows, id, &self.log, HistoryRange::After(after), ERASE_EVENTS_MAX, usize::MAX)?;
            let Some(last) = page.events.last() else { break };
            after = last.seq;
            for event in &page.events {
                if let EventBody::Act {
                    from, device, act: Act::Attribute { whose: Whose::Visitor, name, value }, ..
                } = &event.body
                {
                    visit(*from, device.as_str(), name.as_str(), value.as_deref());
                }
            }
        }
        Ok(())
    }

    /// Whether the site has signed this attribute's value as a part of the visitor's identity.
    fn is_signed(&self, name: &DetailName) -> bool {
        let (DetailName::Attribute(name), Some(identity)) = (name, self.signed_identity()) else { return false };
        self.attribute(name).is_some_and(|value| identity.values().any(|(_, signed)| signed == value))
    }

    fn value_of(&self, name: &DetailName) -> Option<&str> {
        match name {
            DetailName::Attribute(name) => self.attribute(name),
            DetailName::Fact(name) => {
                self.about.facts.iter().find(|(fact, _)| fact == name).map(|(_, value)| value.as_str())
            }
        }
    }

    pub(crate) fn hash_of(&self, name: &DetailName) -> Option<u64> {
        self.value_of(name).map(|value| xxh3_64(value.as_bytes()))
    }

    fn remove_detail(&mut self, name: &DetailName) {
        match name {
            DetailName::Attribute(name) => self.set_attribute(Whose::Visitor, name.clone(), None),
            DetailName::Fact(name) => self.about.facts.retain(|(fact, _)| fact != name),
        }
        self.claim_details(|known| known == name);
    }
}
