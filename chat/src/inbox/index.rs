//! The index that serves the inbox lists. It has one row for each session that had a conversation or has contact
//! details. A checkpoint writes that row together with the session, so a message causes no extra write.
//! Invariant: from version 2 on, a checkpoint leaves exactly one row for each session that belongs in a list.

use crate::apply::Shard;
use crate::earlier::OldFeature;
use crate::limits::INBOX_SEARCH_BYTES_MAX;
use crate::outcome::ApplyError;
use crate::session::Session;
use crate::state::checkpointed::{Checkpoint, Checkpointed, Size};
use crate::state::keys::{self, Dated};
use crate::state::rows::{Changes, InboxRow, Rows, SessionRow};
use proto::ids::{SessionId, SiteId};
use proto::model::desk::Channel;
use proto::peer::search::Standing;

/// Facts that the widget reports automatically. They do not identify a visitor.
pub(crate) const AUTOMATIC_FACTS: [&str; 2] = ["language", "page"];
/// These details identify a visitor best, so they come first in the searchable text, whose length is limited.
const CONTACT_DETAILS: [&str; 3] = ["name", "email", "phone"];

/// The state of the index in this shard.
#[derive(Default)]
pub(crate) enum Index {
    /// An older version is active.
    #[default]
    None,
    /// The next checkpoint must add the rows of the sessions that were stored before the index existed, except for
    /// these. They are in ascending order, and were in memory, so the checkpoint writes their rows in any case.
    Missing(Vec<SessionId>),
    /// The current checkpoint adds them.
    Writing(Vec<SessionId>),
    Complete,
}

impl Checkpointed for Index {
    fn save(&mut self, _: &mut Checkpoint) {
        if let Index::Missing(skipped) = self {
            *self = Index::Writing(std::mem::take(skipped));
        }
    }

    fn saved(&mut self, written: bool) {
        if let Index::Writing(skipped) = self {
            *self = if written { Index::Complete } else { Index::Missing(std::mem::take(skipped)) };
        }
    }

    fn size(&self, _: Size) -> usize {
        0
    }
}

impl Index {
    /// The state of the index after the shard was opened.
    pub(crate) fn load(exists: bool) -> Index {
        if exists { Index::Complete } else { Index::None }
    }

    pub(crate) fn is_complete(&self) -> bool {
        matches!(self, Index::Complete)
    }

    pub(crate) fn is_writing(&self) -> bool {
        matches!(self, Index::Writing(_))
    }
}

/// The scans for index rows that a checkpoint must add after a version became active. They read only stored rows, which
/// nothing but a checkpoint changes, so the shard can apply commands in the meantime.
pub struct IndexBackfill {
    /// The version that adds the rows, and the sessions to skip.
    scans: Vec<(u16, Vec<SessionId>)>,
}

impl IndexBackfill {
    /// Puts the missing rows before a checkpoint's changes, which may replace or delete them.
    /// # Errors
    /// `ApplyError` when rows cannot be read. End the checkpoint as not written.
    pub fn prepend_to(self, rows: &dyn Rows, changes: Changes) -> Result<Changes, ApplyError> {
        if self.scans.is_empty() {
            return Ok(changes);
        }
        let mut all = Changes::new();
        for (version, skipped) in self.scans {
            let mut stored = Vec::new();
            rows.scan(keys::SESSIONS, None, false, &mut |key, value| {
                // A damaged row is reported when it is loaded below.
                if Session::decode_row(value).ok().is_none_or(|row| is_added_by(version, &row)) {
                    stored.extend(keys::last_session(key).filter(|id| skipped.binary_search(id).is_err()));
                }
                true
            })?;
            for id in stored {
                if let Some(mut session) = Session::load(rows, id)? {
                    session.save_index(id, version, &mut all);
                }
            }
        }
        all.extend(changes);
        Ok(all)
    }
}

/// Whether activating this version can add an index row for the session.
fn is_added_by(version: u16, session: &SessionRow) -> bool {
    !OldFeature::ListedContacts.is_in(version) || session.is_listed_contact(version)
}

/// The index section that holds a session's row.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum IndexSection {
    Open,
    Dated { section: Dated, last_ms: u64 },
    Spam { last_ms: u64 },
}

impl IndexSection {
    fn keys(self, site: SiteId, session: SessionId) -> impl Iterator<Item = Vec<u8>> {
        let dated = |section, last_ms| keys::inbox_dated(site, section, last_ms, session);
        let (first, second) = match self {
            IndexSection::Open => (keys::inbox_open(site, session), None),
            IndexSection::Dated { section, last_ms } => (dated(section, last_ms), None),
            IndexSection::Spam { last_ms } => (dated(Dated::Closed, last_ms), Some(dated(Dated::Spam, last_ms))),
        };
        std::iter::once(first).chain(second)
    }
}

/// Where a session's index row is stored.
#[derive(Debug, Default)]
pub(crate) struct Indexed {
    written: Option<IndexSection>,
    /// Where the current checkpoint writes it.
    writing: Option<IndexSection>,
}

impl SessionRow {
    /// Whether this is a customer who never had a conversation. They were added, imported or verified, or a platform
    /// reported their details, for example with a message that was left out.
    pub(crate) fn is_contact(&self) -> bool {
        // An email's sender is listed through their threads.
        let is_on_platform = !self.about.channel.is_visitor_selectable() && self.about.channel != Channel::EMAIL;
        let has_details = !self.attributes.is_empty() || (is_on_platform && !self.about.facts.is_empty());
        self.conversations == 0 && self.merged_into.is_none() && has_details
    }

    /// Whether this version lists the session as a contact. An older node would not delete a newer kind of index row.
    pub(crate) fn is_listed_contact(&self, version: u16) -> bool {
        self.is_contact()
            && version
                >= if self.attributes.is_empty() {
                    OldFeature::ListedSenders.since()
                } else {
                    OldFeature::ListedContacts.since()
                }
    }
}

impl Session {
    /// Returns the session's index section. Returns `None` if the session has neither a conversation nor contact
    /// details, or was merged into another session.
    /// An entirely erased session still has a section, so that a row from an earlier release is found and deleted.
    fn index_position(&self) -> Option<IndexSection> {
        if self.open.is_some() {
            return Some(IndexSection::Open);
        }
        if let Some(filtered) = self.link.filtered() {
            return Some(IndexSection::Dated { section: Dated::Filtered, last_ms: filtered.at_ms });
        }
        let is_listed = self.conversations > 0 && self.merged_into.is_none() && self.erased < self.log.head();
        if is_listed && self.has_status(proto::model::ticket::SPAM) {
            return Some(IndexSection::Spam { last_ms: self.log.last_ms() });
        }
        let section = if is_listed { Some(Dated::Closed) } else { self.is_contact().then_some(Dated::Contact) };
        section.map(|section| IndexSection::Dated { section, last_ms: self.listed_ms() })
    }

    /// The time by which lists sort the session, in milliseconds since 1970.
    fn listed_ms(&self) -> u64 {
        if self.conversations == 0 && self.listed_last.is_set() { 0 } else { self.log.last_ms() }
    }

    pub(crate) fn is_listed_as_spam(&self) -> bool {
        matches!(self.index_position(), Some(IndexSection::Spam { .. }))
    }

    /// Call this after the session was loaded from rows.
    pub(crate) fn index_loaded(&mut self) {
        self.indexed.written = self.index_position();
    }

    /// Whether nothing is left but the event that records the erasure.
    pub(crate) fn is_erased_entirely(&self) -> bool {
        self.erased > 0 && self.erased + 1 >= self.log.head() && self.open.is_none() && self.is_forgotten()
    }

    /// Returns the session's index row, or `None` if it is not in any conversation list.
    pub(super) fn listed_row(&self) -> Option<InboxRow> {
        self.inbox_row().filter(|_| !self.is_erased_entirely())
    }

    /// Returns the row of a session that had a conversation, even if lists omit it after an erasure.
    pub(crate) fn inbox_row(&self) -> Option<InboxRow> {
        self.index_position().filter(|_| self.conversations > 0).map(|_| self.current_row())
    }

    pub(crate) fn current_row(&self) -> InboxRow {
        let standing = self.standing();
        InboxRow {
            last_ms: self.listed_ms(),
            waiting_since_ms: self.waits_since_ms(standing),
            standing,
            agent: self.open.map_or(self.last_agent, |open| open.current_or_snoozing_agent()),
            team: self.team(),
            labels: self.labels.clone(),
            channel: self.about.channel,
            score: self.rating.map_or(0, |rating| rating.score),
            search_text: self.search_text(),
        }
    }

    /// Builds the text that inbox searches match: the customer's name, contact details, attributes and form fields.
    fn search_text(&self) -> String {
        let attributes = self.known_attributes().into_iter();
        let reported = self.known_facts().into_iter();
        let mut values: Vec<_> =
            attributes.chain(reported.filter(|(name, _)| !AUTOMATIC_FACTS.contains(&name.as_str()))).collect();
        values.sort_by_key(|(name, _)| !CONTACT_DETAILS.contains(&name.as_str()));
        let values = self.customer_name().into_iter().chain(values.into_iter().map(|(_, value)| value));
        let mut search_text = values.map(|value| value.to_lowercase()).collect::<Vec<_>>().join("\n");
        search_text.truncate(search_text.floor_char_boundary(INBOX_SEARCH_BYTES_MAX));
        search_text
    }

    pub(crate) fn save_index(&mut self, id: SessionId, version: u16, out: &mut Changes) {
        let index_position = self.index_position().filter(|_| !self.is_contact() || self.is_listed_contact(version));
        let index_position = index_position.filter(|_| !self.is_erased_entirely());
        if let Some(before) = self.indexed.written.filter(|before| Some(*before) != index_position) {
            out.extend(before.keys(self.site, id).map(|key| (key, None)));
        }
        if let Some(index_position) = index_position {
            for key in index_position.keys(self.site, id) {
                out.push((key, Some(self.entry_of(self.current_row()).encode_for(version))));
            }
        }
        self.indexed.writing = index_position;
    }

    pub(crate) fn index_saved(&mut self, written: bool) {
        if written {
            self.indexed.written = self.indexed.writing;
        }
    }

    /// Returns the time (in milliseconds since 1970) when the visitor started waiting for an agent or a reply, or 0 if
    /// they are not waiting.
    pub(crate) fn waits_since_ms(&self, standing: Standing) -> u64 {
        let unanswered_since_ms = self.turn().ours_since_ms().unwrap_or(0);
        let queued_ms = self.stats.row().waiting_since_ms;
        match standing {
            Standing::Open => unanswered_since_ms,
            // A ticket's customer waits for an answer, and not for an agent to take it.
            Standing::Waiting if self.about.channel.has_tickets() => unanswered_since_ms,
            Standing::Waiting if unanswered_since_ms > 0 && queued_ms > 0 => unanswered_since_ms.min(queued_ms),
            Standing::Waiting => unanswered_since_ms.max(queued_ms),
            Standing::Snoozed | Standing::Closed | Standing::Bot => 0,
        }
    }
}

impl Shard {
    /// Starts the index when version 2 becomes active.
    pub(crate) fn begin_inbox(&mut self, rows: &dyn Rows) -> Result<(), ApplyError> {
        self.inbox_index = self.begin_index(rows, OldFeature::InboxIndex.since())?;
        Ok(())
    }

    /// Starts to list the customers who never had a conversation when version 4 or 5 becomes active.
    pub(crate) fn begin_contacts(&mut self, rows: &dyn Rows, version: u16) -> Result<(), ApplyError> {
        self.contact_index = self.begin_index(rows, version)?;
        Ok(())
    }

    /// Returns the scans that the current checkpoint needs. Call it after [`Shard::begin_checkpoint`].
    pub fn index_backfill(&self) -> IndexBackfill {
        let mut scans = Vec::new();
        for (version, index) in
            [(OldFeature::InboxIndex.since(), &self.inbox_index), (self.work.version, &self.contact_index)]
        {
            if let Index::Writing(skipped) = index {
                scans.push((version, skipped.clone()));
            }
        }
        IndexBackfill { scans }
    }

    /// Marks the cached sessions as changed, so that the next checkpoint writes their rows. All others are left to an
    /// [`IndexBackfill`]. A new cluster has none, so its lists are available immediately.
    fn begin_index(&mut self, rows: &dyn Rows, version: u16) -> Result<Index, ApplyError> {
        let in_memory: Vec<SessionId> = self.sessions.range(SessionId(0)).map(|(id, _)| *id).collect();
        for id in &in_memory {
            if let Some(mut session) = self.sessions.hold(*id, self.work.tick, || Ok::<_, ApplyError>(None))?
                && is_added_by(version, &session)
            {
                session.change();
            }
        }
        let mut has_others = false;
        rows.scan(keys::SESSIONS, None, false, &mut |key, _| {
            has_others = keys::last_session(key).is_some_and(|id| in_memory.binary_search(&id).is_err());
            !has_others
        })?;
        Ok(if has_others { Index::Missing(in_memory) } else { Index::Complete })
    }
}
