//! Erases events that are too old, and everything that is known of a visitor who asked for that. Also blocks visitors.
//! Invariant: seqs and the answers to repeated sends stay. So no acknowledged message is stored twice, and no seq is used again.

use crate::apply::Shard;
use crate::archive::files_of;
use crate::limits::ERASE_EVENTS_MAX;
use crate::outcome::{ApplyError, Effect, Rejection, Reply};
use crate::session;
use crate::session::history::{self, HistoryRange};
use crate::state::rows::Rows;
use crate::state::state_hash::Note;
use proto::ids::SessionId;
use proto::log::command::EventBody;
use proto::model::desk::About;
use std::collections::BTreeMap;

impl Shard {
    /// Erases the events up to `upto`, at most `ERASE_EVENTS_MAX` at once: repeat it until `Reply::Sent` has the last seq that must go. `forget`: the
    /// first call also erases what is known of the visitor.
    pub(crate) fn erase(
        &mut self,
        rows: &dyn Rows,
        id: SessionId,
        upto: u64,
        forget: bool,
    ) -> Result<Reply, ApplyError> {
        let work = &mut self.work;
        let Some(mut held) = session::hold(&mut self.sessions, rows, id, work.tick)? else {
            return Ok(Reply::Rejected(Rejection::UnknownSession));
        };
        if held.open.is_some() {
            return Ok(Reply::Rejected(Rejection::Changed));
        }
        let session = held.change();
        let (objects, mut files, from) = session.erase_archived(upto, forget);
        // An archived range is erased as a whole, and alone. Events after a range that stays must stay too.
        let upto = if session.log.cold.holds_after(from) || !objects.is_empty() { from } else { upto };
        let from = from.max(session.log.cold.last().min(upto));
        let goes = if from < upto {
            let range = HistoryRange::After(from);
            history::read(rows, id, &session.log, range, ERASE_EVENTS_MAX, usize::MAX)?.events
        } else {
            Vec::new()
        };
        let old: Vec<_> = goes.iter().filter(|event| event.seq <= upto).collect();
        let is_told = |body: &EventBody| matches!(body, EventBody::Gone | EventBody::Erased { .. });
        let goes: BTreeMap<u64, EventBody> =
            old.iter().filter(|event| !is_told(&event.body)).map(|event| (event.seq, EventBody::Gone)).collect();
        files.extend(old.iter().flat_map(|event| files_of(&event.body)));
        let last = old.last().map_or(from, |event| event.seq);
        work.journal.note_session(Note::Erase, id, &[last, u64::from(forget)]);
        if forget {
            let gone = std::mem::take(&mut session.tokens);
            if !gone.is_empty() {
                work.effect(Effect::LoggedOut { session: id, gone });
            }
            session.about = About::default();
            session.labels.clear();
            session.attributes.clear();
            session.rating = None;
            session.proofs.clear();
            session.merged.clear();
            session.merged_into = None;
            session.reach.forget();
            session.experiments.forget();
            session.unlink(id, work, &mut self.dues);
        }
        session.erased = last;
        if !goes.is_empty() || !objects.is_empty() {
            session.log.amend(rows, id, goes)?;
            let event = session.log.append(work.clock_ms, EventBody::Erased { upto: last });
            work.event(session.site, id, event);
        }
        drop(held);
        for file in files {
            self.attachments.remove(rows, work, &mut self.dues, &mut self.objects, (id, file))?;
        }
        if forget {
            self.emails.forget(rows, work, id)?;
        }
        for object in objects {
            self.drop_object(id, object);
        }
        Ok(Reply::Sent { seq: last, ts_ms: self.work.clock_ms, dup: false })
    }

    /// Refuses everything from the visitor until then, in milliseconds since 1970; `None` unblocks them.
    pub(crate) fn block(&mut self, rows: &dyn Rows, id: SessionId, until_ms: Option<u64>) -> Result<Reply, ApplyError> {
        let work = &mut self.work;
        let Some(mut session) = session::hold(&mut self.sessions, rows, id, work.tick)? else {
            return Ok(Reply::Rejected(Rejection::UnknownSession));
        };
        if session.blocked_ms != until_ms {
            work.journal.note_session(Note::Block, id, &[until_ms.unwrap_or(0)]);
            session.change().blocked_ms = until_ms;
        }
        Ok(Reply::Done)
    }

    /// The last event that is older than `before_ms` and not erased yet, if no conversation is open. Looks at no more than `ERASE_EVENTS_MAX` events.
    /// # Errors
    /// `ApplyError` when rows cannot be read.
    pub fn erasable(&self, rows: &dyn Rows, id: SessionId, before_ms: u64) -> Result<Option<u64>, ApplyError> {
        match self.with_session(rows, id, |session| session.open.is_none())? {
            Some(true) => self.unerased_before(rows, id, before_ms),
            _ => Ok(None),
        }
    }

    /// Like [`Shard::erasable`], also while a conversation is open.
    /// # Errors
    /// `ApplyError` when rows cannot be read.
    pub fn unerased_before(&self, rows: &dyn Rows, id: SessionId, before_ms: u64) -> Result<Option<u64>, ApplyError> {
        let read = |session: &session::Session| {
            if session.erased == session.log.head() {
                return Ok(None);
            }
            let archived = Shard::old_archived(session, before_ms);
            if archived.is_some() || session.log.cold.holds_after(session.erased) {
                return Ok(archived);
            }
            let range = HistoryRange::After(session.erased.max(session.log.cold.last()));
            let page = history::read(rows, id, &session.log, range, ERASE_EVENTS_MAX, usize::MAX)?;
            let old = page.events.iter().take_while(|event| event.ts_ms < before_ms);
            let is_there = |body: &EventBody| !matches!(body, EventBody::Gone | EventBody::Erased { .. });
            Ok(old.filter(|event| is_there(&event.body)).map(|event| event.seq).last())
        };
        self.with_session(rows, id, read)?.unwrap_or(Ok(None))
    }

    /// The time of a session's last event, in milliseconds since 1970; 0 when it has none.
    /// # Errors
    /// `ApplyError` when rows cannot be read.
    pub fn last_event_ms(&self, rows: &dyn Rows, id: SessionId) -> Result<u64, ApplyError> {
        Ok(self.with_session(rows, id, |session| session.log.last_ms())?.unwrap_or(0))
    }
}
