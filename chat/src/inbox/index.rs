//! The index behind the lists of conversations: one row for each session that had a conversation. A checkpoint writes it with the session, so a
//! message costs nothing more.
//! Invariant: from version 2 on, a checkpoint leaves exactly one row for each session that belongs in a list.

use crate::apply::Shard;
use crate::limits::INBOX_WHO_BYTES_MAX;
use crate::outcome::ApplyError;
use crate::session::Session;
use crate::state::keys;
use crate::state::rows::{self, Changes, InboxRow, Rows};
use proto::ids::{SessionId, SiteId};
use proto::model::action::Whose;
use proto::peer::search::Standing;

/// The first version that has the index.
pub(crate) const VERSION: u16 = 2;

/// The state of the index in this shard.
#[derive(Default)]
pub(crate) enum Index {
    /// An older version is in force.
    #[default]
    None,
    /// The next checkpoint must write these rows, of sessions that were stored before.
    Missing(Changes),
    /// The current checkpoint writes these rows.
    Writing(Changes),
    Whole,
}

impl Index {
    /// The state of the index after the shard was opened.
    pub(crate) fn load(version: u16) -> Index {
        if version >= VERSION { Index::Whole } else { Index::None }
    }

    pub(crate) fn is_whole(&self) -> bool {
        matches!(self, Index::Whole)
    }

    pub(crate) fn save(&mut self, out: &mut Changes) {
        if let Index::Missing(rows) = self {
            out.extend(rows.iter().cloned());
            *self = Index::Writing(std::mem::take(rows));
        }
    }

    pub(crate) fn saved(&mut self, written: bool) {
        if let Index::Writing(rows) = self {
            *self = if written { Index::Whole } else { Index::Missing(std::mem::take(rows)) };
        }
    }
}

/// The part of the index that has a session's row.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum IndexSection {
    Open,
    Closed { last_ms: u64 },
}

impl IndexSection {
    fn key(self, site: SiteId, session: SessionId) -> Vec<u8> {
        match self {
            IndexSection::Open => keys::inbox_open(site, session),
            IndexSection::Closed { last_ms } => keys::inbox_closed(site, last_ms, session),
        }
    }
}

/// Where the rows have a session.
#[derive(Debug, Default)]
pub(crate) struct Indexed {
    written: Option<IndexSection>,
    /// Where the current checkpoint puts it.
    writing: Option<IndexSection>,
}

impl Session {
    /// Where the index has the session. `None`: it has no conversation, everything is erased, or it was merged into another session.
    fn index_position(&self) -> Option<IndexSection> {
        if self.open.is_some() {
            return Some(IndexSection::Open);
        }
        let is_listed = self.conversations > 0 && self.merged_into.is_none() && self.erased < self.log.head();
        is_listed.then_some(IndexSection::Closed { last_ms: self.log.last_ms() })
    }

    /// Call this after the session was loaded from rows.
    pub(crate) fn index_loaded(&mut self) {
        self.indexed.written = self.index_position();
    }

    /// What the index has of the session; `None`: it is in no list.
    pub(crate) fn inbox_row(&self) -> Option<InboxRow> {
        self.index_position().map(|_| self.current_row())
    }

    pub(crate) fn current_row(&self) -> InboxRow {
        let standing = self.standing();
        InboxRow {
            last_ms: self.log.last_ms(),
            waits_ms: self.waits_since_ms(standing),
            standing,
            agent: self.open.map_or(self.last_agent, |open| open.current_or_snoozing_agent()),
            team: self.team(),
            labels: self.labels.clone(),
            channel: self.about.channel,
            score: self.rating.map_or(0, |rating| rating.score),
            who: self.who(),
        }
    }

    /// The texts by which a visitor is found in lists: name, e-mail address and attributes.
    fn who(&self) -> String {
        let set = self.attributes.iter().filter(|row| row.whose == Whose::Visitor).map(|row| &row.value);
        let said =
            self.about.facts.iter().filter(|(name, _)| name == "name" || name == "email").map(|(_, value)| value);
        let mut who = set.chain(said).map(|value| value.to_lowercase()).collect::<Vec<_>>().join("\n");
        who.truncate(who.floor_char_boundary(INBOX_WHO_BYTES_MAX));
        who
    }

    pub(crate) fn save_index(&mut self, id: SessionId, out: &mut Changes) {
        let index_position = self.index_position();
        if let Some(before) = self.indexed.written.filter(|before| Some(*before) != index_position) {
            out.push((before.key(self.site, id), None));
        }
        if let (Some(index_position), Some(row)) = (index_position, self.inbox_row()) {
            rows::save(out, index_position.key(self.site, id), &row);
        }
        self.indexed.writing = index_position;
    }

    pub(crate) fn index_saved(&mut self, written: bool) {
        if written {
            self.indexed.written = self.indexed.writing;
        }
    }

    /// Since when the visitor has waited for an agent or an answer, in milliseconds since 1970; 0: they do not wait.
    pub(crate) fn waits_since_ms(&self, standing: Standing) -> u64 {
        let (asked_ms, queued_ms) = self.talk.waits();
        match standing {
            Standing::Open => asked_ms,
            Standing::Waiting if asked_ms > 0 && queued_ms > 0 => asked_ms.min(queued_ms),
            Standing::Waiting => asked_ms.max(queued_ms),
            Standing::Snoozed | Standing::Closed | Standing::Bot => 0,
        }
    }
}

impl Shard {
    /// Builds the index when version 2 comes into force: every stored session gets its row.
    pub(crate) fn begin_inbox(&mut self, rows: &dyn Rows) -> Result<(), ApplyError> {
        let in_memory: Vec<SessionId> = self.sessions.range(SessionId(0)).map(|(id, _)| *id).collect();
        for id in &in_memory {
            if let Some(mut session) = self.sessions.hold(*id, self.work.tick, || Ok::<_, ApplyError>(None))? {
                session.change();
            }
        }
        let (mut stored, mut missing) = (Vec::new(), Changes::new());
        rows.scan(keys::SESSIONS, None, false, &mut |key, _| {
            stored.extend(keys::last_session(key).filter(|id| in_memory.binary_search(id).is_err()));
            true
        })?;
        for id in stored {
            if let Some(mut session) = Session::load(rows, id)? {
                session.save_index(id, &mut missing);
            }
        }
        // In a new cluster nothing is missing, and lists are there at once.
        self.inbox_index = if missing.is_empty() { Index::Whole } else { Index::Missing(missing) };
        Ok(())
    }
}
