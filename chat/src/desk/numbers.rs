//! Numbers a site's conversations when they first reach the desk or a rule needs it, so that people can refer to one
//! as #42.
//! Invariant: two conversations never share a number. Numbering adds no event, and knowing a number grants no access.

use crate::apply::Shard;
use crate::earlier::OldFeature;
use crate::outcome::ApplyError;
use crate::state::cache::{MemorySize, Table};
use crate::state::keys;
use crate::state::rows::{self, Changes, RequestRow, Rows};
use crate::state::state_hash::Note;
use bincode::{Decode, Encode};
use proto::ids::{SessionId, SiteId};
use proto::model::import::IMPORT_NUMBER_MAX;
use proto::model::ticket_move::Continuation;
use proto::version::Feature;

/// By default, a restore skips this many numbers, because customers may know some that were issued after the backup.
pub const SKIPPED_NUMBERS_DEFAULT: u32 = 100_000;

pub(crate) type Numbers = Table<(SiteId, NumberKey), NumberRow>;

/// The keys under which a number is stored.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum NumberKey {
    /// The site's highest number.
    Last,
    /// The session's newest number.
    Session(SessionId),
    Number(u64),
    /// A conversation of the session, after a later one got a number. Added in version 7.
    Earlier(SessionId, u64),
}

/// A conversation and its number. Added in version 5.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
pub struct NumberRow {
    pub number: u64,
    pub session: SessionId,
    pub conversation: u64,
}

proto::frozen!(NumberRow = 205,);

impl MemorySize for NumberRow {
    fn bytes(&self) -> usize {
        size_of::<NumberRow>()
    }
}

impl NumberRow {
    fn keys(self) -> [NumberKey; 3] {
        [NumberKey::Last, NumberKey::Session(self.session), NumberKey::Number(self.number)]
    }
}

impl Shard {
    /// Looks up a number in the shard of the site's desk.
    /// # Errors
    /// `ApplyError` when rows cannot be read.
    pub fn find_number(&self, rows: &dyn Rows, site: SiteId, key: NumberKey) -> Result<Option<NumberRow>, ApplyError> {
        match self.numbers.peek(&(site, key)) {
            Some(row) => Ok(Some(*row)),
            None => load(rows, site, key),
        }
    }

    /// The number of any conversation of a session.
    /// # Errors
    /// `ApplyError` when rows cannot be read.
    pub fn number_of(
        &self,
        rows: &dyn Rows,
        site: SiteId,
        session: SessionId,
        conversation: u64,
    ) -> Result<Option<u64>, ApplyError> {
        let row = match self.find_number(rows, site, NumberKey::Earlier(session, conversation))? {
            None => self.find_number(rows, site, NumberKey::Session(session))?,
            earlier => earlier,
        };
        Ok(row.filter(|row| row.conversation == conversation).map(|row| row.number))
    }

    /// Keeps the session's newest number before that of `conversation` replaces it.
    fn keep_earlier_number(
        &mut self,
        rows: &dyn Rows,
        site: SiteId,
        session: SessionId,
        conversation: u64,
    ) -> Result<(), ApplyError> {
        if conversation > 1
            && self.work.has(Feature::PastConversations)
            && let Some(known) = self.find_number(rows, site, NumberKey::Session(session))?
            && known.conversation < conversation
        {
            self.numbers.put((site, NumberKey::Earlier(session, known.conversation)), self.work.tick, known);
        }
        Ok(())
    }

    /// Gives a new conversation the next number. While the counter is cached, a session's first one reads no row.
    pub(super) fn issue_number(
        &mut self,
        rows: &dyn Rows,
        site: SiteId,
        session: SessionId,
        conversation: u64,
    ) -> Result<(), ApplyError> {
        if !self.work.has(OldFeature::Tickets) {
            return Ok(());
        }
        self.keep_earlier_number(rows, site, session, conversation)?;
        let number = self.find_number(rows, site, NumberKey::Last)?.map_or(0, |last| last.number) + 1;
        let row = NumberRow { number, session, conversation };
        for key in row.keys() {
            self.numbers.put((site, key), self.work.tick, row);
        }
        self.work.journal.note_session(Note::Number, session, &[number]);
        Ok(())
    }

    /// Applies `DirectoryChange::IssueNumber`. A late command must not replace the number of a later conversation.
    pub(crate) fn number_early(
        &mut self,
        rows: &dyn Rows,
        site: SiteId,
        session: SessionId,
        conversation: u64,
    ) -> Result<(), ApplyError> {
        match self.find_number(rows, site, NumberKey::Session(session))? {
            Some(known) if known.conversation >= conversation => Ok(()),
            _ => self.issue_number(rows, site, session, conversation),
        }
    }

    /// Numbers the session's queued or assigned conversation if it began before version 5.
    pub(crate) fn number_request(
        &mut self,
        rows: &dyn Rows,
        site: SiteId,
        session: SessionId,
    ) -> Result<(), ApplyError> {
        let conversation = match self.requests.peek(&(site, session)) {
            Some(cached) => cached.as_ref().map(|request| request.conversation),
            None => rows::read::<RequestRow>(rows, "want", &keys::request(site, session))?.map(|row| row.conversation),
        };
        conversation.map_or(Ok(()), |conversation| self.ensure_number(rows, site, session, conversation))
    }

    /// Raises the counter to `number_max`, and gives an imported conversation the number that it had, if that is free.
    pub(crate) fn keep_number(
        &mut self,
        rows: &dyn Rows,
        (site, session): (SiteId, SessionId),
        number: Option<u64>,
        number_max: u64,
    ) -> Result<(), ApplyError> {
        if self.find_number(rows, site, NumberKey::Session(session))?.is_some() {
            return Ok(());
        }
        let number_max = number_max.min(IMPORT_NUMBER_MAX);
        if self.find_number(rows, site, NumberKey::Last)?.map_or(0, |last| last.number) < number_max {
            let last = NumberRow { number: number_max, session: SessionId(0), conversation: 0 };
            self.numbers.put((site, NumberKey::Last), self.work.tick, last);
        }
        match number.filter(|number| (1..=number_max).contains(number)) {
            Some(number) if self.find_number(rows, site, NumberKey::Number(number))?.is_none() => {
                for key in [NumberKey::Session(session), NumberKey::Number(number)] {
                    self.numbers.put((site, key), self.work.tick, NumberRow { number, session, conversation: 1 });
                }
                self.work.journal.note_session(Note::Number, session, &[number]);
                Ok(())
            }
            _ => self.issue_number(rows, site, session, 1),
        }
    }

    /// Lets a conversation keep its number in the session where it continues. The earlier session still shows it.
    pub(super) fn move_number(&mut self, rows: &dyn Rows, site: SiteId, new: &Continuation) -> Result<(), ApplyError> {
        let Continuation { session, conversation, .. } = *new;
        let known = self.find_number(rows, site, NumberKey::Session(new.from))?;
        let Some(NumberRow { number, .. }) = known.filter(|known| known.conversation == new.from_conversation) else {
            return if new.has_bot { Ok(()) } else { self.issue_number(rows, site, session, conversation) };
        };
        self.keep_earlier_number(rows, site, session, conversation)?;
        for key in [NumberKey::Session(session), NumberKey::Number(number)] {
            self.numbers.put((site, key), self.work.tick, NumberRow { number, session, conversation });
        }
        self.work.journal.note_session(Note::Number, session, &[number]);
        Ok(())
    }

    /// Numbers a conversation unless it has a number.
    pub(super) fn ensure_number(
        &mut self,
        rows: &dyn Rows,
        site: SiteId,
        session: SessionId,
        conversation: u64,
    ) -> Result<(), ApplyError> {
        if !self.work.has(OldFeature::Tickets) {
            return Ok(());
        }
        match self.find_number(rows, site, NumberKey::Session(session))? {
            Some(known) if known.conversation == conversation => Ok(()),
            _ => self.issue_number(rows, site, session, conversation),
        }
    }
}

/// Returns the rows that skip numbers after a restore, and that number the open conversations which the desk's backup
/// does not have.
pub(crate) fn restored(
    rows: &dyn Rows,
    site: SiteId,
    skipped: u32,
    open: impl Iterator<Item = (SessionId, u64)>,
) -> Result<Changes, ApplyError> {
    let mut out = Changes::new();
    let mut number = load(rows, site, NumberKey::Last)?.map_or(0, |last| last.number) + u64::from(skipped);
    for (session, conversation) in open {
        if load(rows, site, NumberKey::Session(session))?.is_none_or(|known| known.conversation != conversation) {
            number += 1;
            let row = NumberRow { number, session, conversation };
            for key in [NumberKey::Session(session), NumberKey::Number(number)] {
                rows::save(&mut out, keys::number((site, key)), &row);
            }
        }
    }
    let last = NumberRow { number, session: SessionId(0), conversation: 0 };
    rows::save(&mut out, keys::number((site, NumberKey::Last)), &last);
    Ok(out)
}

fn load(rows: &dyn Rows, site: SiteId, key: NumberKey) -> Result<Option<NumberRow>, ApplyError> {
    let row: Option<NumberRow> = rows::read(rows, "number", &keys::number((site, key)))?;
    row.iter().try_for_each(|row| rows::check_counters("number", &[row.number]))?;
    Ok(row)
}
