//! Erases attributes, form answers and contact details that have expired, and deletes empty sessions.
//! Invariant: `Expire` checks its conditions when it is applied, so any use that was logged before it keeps the data.
//!
//! Only sessions with data that can expire record their last use. The leader starts that with `RecordUse`.

use crate::apply::Shard;
use crate::limits::{ERASE_EVENTS_MAX, USE_PRECISION_MS};
use crate::outcome::{ApplyError, Rejection, Reply};
use crate::session::log::history::{self, HistoryRange};
use crate::session::{self, Session};
use crate::state::cache::DirtyState;
use crate::state::keys;
use crate::state::rows::{self, Changes, EmailKeyRow, Rows};
use crate::state::state_hash::Note;
use bincode::{Decode, Encode};
use proto::ids::SessionId;
use proto::log::command::{Command, EventBody, TokenHash};
use proto::model::action::{Act, Whose};
use proto::model::channel::ChannelChange;
use proto::model::expiry::ExpiryKind;

/// How many of a session's newest events are read to find its last activity.
const ACTIVITY_EVENTS_MAX: usize = 100;

/// What the leader knows when it checks a session. All times are in milliseconds.
#[derive(Debug, Clone, Copy)]
pub struct ExpiryCheck<'a> {
    /// The kinds that the site lets expire, each with the time before which the last activity must be.
    pub cutoffs: &'a [(ExpiryKind, u64)],
    /// Whether a visitor or an agent has the session open.
    pub is_connected: bool,
    pub now_ms: u64,
    /// The length of a day.
    pub day_ms: u64,
}

/// When a session was last used, in milliseconds since 1970. Added in version 5.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
pub(crate) struct LastUseRow {
    pub at_ms: u64,
}

proto::frozen!(LastUseRow = 183,);

/// A session's last use, in a separate row. The row is read on demand, so that messages never wait for it.
#[derive(Default)]
pub(crate) struct LastUse {
    /// Set once the row was changed. The inner `None` deletes it.
    changed: Option<Option<LastUseRow>>,
    dirty_state: DirtyState,
}

impl LastUse {
    fn get(&self, rows: &dyn Rows, id: SessionId) -> Result<Option<u64>, ApplyError> {
        let row = match self.changed {
            Some(row) => row,
            None => rows::read::<LastUseRow>(rows, "last use", &keys::last_use(id))?,
        };
        Ok(row.map(|row| row.at_ms))
    }

    pub(crate) fn set(&mut self, at_ms: Option<u64>) {
        self.changed = Some(at_ms.map(|at_ms| LastUseRow { at_ms }));
        self.dirty_state.touch();
    }

    pub(crate) fn save(&mut self, id: SessionId, out: &mut Changes) {
        if self.dirty_state.begin() {
            out.push((keys::last_use(id), self.changed.flatten().as_ref().map(proto::codec::encode)));
        }
    }

    pub(crate) fn saved(&mut self, written: bool) {
        self.dirty_state.end(written);
    }
}

impl Shard {
    /// Returns the commands that the leader must propose for a session.
    /// # Errors
    /// `ApplyError` when rows cannot be read.
    pub fn expiry_commands(
        &self,
        rows: &dyn Rows,
        id: SessionId,
        check: ExpiryCheck<'_>,
    ) -> Result<Vec<Command>, ApplyError> {
        let plan = |session: &Session| -> Result<Vec<Command>, ApplyError> {
            let used_ms = session.use_to_record(session.last_use.get(rows, id)?, check);
            let mut commands = Vec::from_iter(used_ms.map(|at_ms| Command::RecordUse { session: id, at_ms }));
            for &(kind, before_ms) in check.cutoffs {
                let is_in_use = used_ms.is_some() && session.must_be_idle(kind);
                if !is_in_use && self.is_expired(rows, (id, session), kind, before_ms)? {
                    commands.push(Command::Expire { session: id, kind, before_ms });
                }
            }
            Ok(commands)
        };
        self.with_session(rows, id, plan)?.unwrap_or(Ok(Vec::new()))
    }

    /// When a session was last active, in milliseconds since 1970: `now_ms` while it is open, and 0 if it does not
    /// exist. The events that an erasure adds do not count.
    /// # Errors
    /// `ApplyError` when rows cannot be read.
    pub fn last_activity_ms(&self, rows: &dyn Rows, id: SessionId, now_ms: u64) -> Result<u64, ApplyError> {
        let read = |session: &Session| {
            if session.open.is_some() {
                return Ok(now_ms);
            }
            let uses = session.proofs.iter().map(|proof| proof.used_ms).chain(session.last_use.get(rows, id)?);
            Ok(uses.fold(session.last_content_ms(rows, id)?, u64::max))
        };
        self.with_session(rows, id, read)?.unwrap_or(Ok(0))
    }

    /// Whether `RecordUse` must be logged before the visitor with this token is let in.
    /// # Errors
    /// `ApplyError` when rows cannot be read.
    pub fn is_use_outdated(
        &self,
        rows: &dyn Rows,
        id: SessionId,
        token: &TokenHash,
        now_ms: u64,
    ) -> Result<bool, ApplyError> {
        let used_ms = match self.sessions.peek(&id) {
            Some(session) => session.last_use.get(rows, id)?,
            None => LastUse::default().get(rows, id)?,
        };
        Ok(used_ms.is_some_and(|used_ms| used_ms < now_ms.saturating_sub(USE_PRECISION_MS))
            && self.with_session(rows, id, |session| session.tokens.contains(token))? == Some(true))
    }

    pub(crate) fn record_use(&mut self, rows: &dyn Rows, id: SessionId, at_ms: u64) -> Result<Reply, ApplyError> {
        if let Some(mut session) = session::hold(&mut self.sessions, rows, id, self.work.tick)?
            && session.last_use.get(rows, id)? < Some(at_ms)
        {
            self.work.journal.note_session(Note::Expiry, id, &[at_ms]);
            session.change().last_use.set(Some(at_ms));
        }
        Ok(Reply::Done)
    }

    /// Updates the last use for commands that may add no event, but often come right before a message.
    pub(crate) fn record_implied_use(&mut self, rows: &dyn Rows, command: &Command) -> Result<(), ApplyError> {
        let id = match command {
            Command::Identify { session, .. }
            | Command::SetVisitorInfo { session, .. }
            | Command::Customer { session, .. }
            | Command::Thread { session, .. }
            | Command::AttachmentChunk { session, number: 0, .. } => *session,
            Command::Channel { session, change, .. } if matches!(**change, ChannelChange::Open { .. }) => *session,
            _ => return Ok(()),
        };
        let used_ms = match session::hold(&mut self.sessions, rows, id, self.work.tick)? {
            Some(session) => session.last_use.get(rows, id)?,
            None => None,
        };
        if used_ms.is_some() {
            self.record_use(rows, id, self.work.clock_ms)?;
        }
        Ok(())
    }

    pub(crate) fn expire(
        &mut self,
        rows: &dyn Rows,
        id: SessionId,
        kind: ExpiryKind,
        before_ms: u64,
    ) -> Result<Reply, ApplyError> {
        let is_expired =
            self.with_session(rows, id, |session| self.is_expired(rows, (id, session), kind, before_ms))?;
        if is_expired.transpose()? != Some(true) {
            return Ok(Reply::Rejected(Rejection::Changed));
        }
        self.work.journal.note_session(Note::Expiry, id, &[before_ms, kind as u64]);
        self.mark_details_erased(rows, id, false)?;
        if matches!(kind, ExpiryKind::Customer | ExpiryKind::EmptySession) {
            self.forget_inactive(rows, id, kind)?;
        }
        if let Some(mut guard) = session::hold(&mut self.sessions, rows, id, self.work.tick)? {
            let session = guard.change();
            match kind {
                ExpiryKind::ConversationAttributes => {
                    session.attributes.retain(|row| row.whose == Whose::Visitor);
                    session.link.forget_thread();
                }
                ExpiryKind::FormAnswers => {
                    session.about.facts = Vec::new();
                    session.forget_linked_details(|linked| {
                        matches!(linked.name, proto::log::command::DetailName::Fact(_))
                    });
                }
                ExpiryKind::Customer => {}
                ExpiryKind::EmptySession => session.delete(),
            }
        }
        Ok(Reply::Done)
    }

    /// Erases an inactive visitor, but keeps their unsubscription and the links between their merged sessions.
    /// Otherwise the visitor would get emails again, and a later erasure would miss one of the sessions.
    fn forget_inactive(&mut self, rows: &dyn Rows, id: SessionId, kind: ExpiryKind) -> Result<(), ApplyError> {
        let links = self.with_session(rows, id, |session| (session.merged.clone(), session.merged_into))?;
        let is_unsubscribed = self.emails.settings(rows, id)?.preferences.unsubscribed;
        self.erase_content(rows, id, u64::MAX, true)?;
        if let Some(mut guard) = session::hold(&mut self.sessions, rows, id, self.work.tick)? {
            let session = guard.change();
            let (merged, merged_into) = links.unwrap_or_default();
            session.merged = merged;
            session.merged_into = merged_into;
        }
        if is_unsubscribed && kind == ExpiryKind::Customer {
            let mut row = EmailKeyRow::default();
            row.preferences.unsubscribed = true;
            self.put_preferences(id, row);
        }
        Ok(())
    }

    fn is_expired(
        &self,
        rows: &dyn Rows,
        (id, session): (SessionId, &Session),
        kind: ExpiryKind,
        before_ms: u64,
    ) -> Result<bool, ApplyError> {
        if session.open.is_some() || !session.has_data(kind) {
            return Ok(false);
        }
        if session.must_be_idle(kind) {
            let is_unused = session.last_use.get(rows, id)?.is_some_and(|used_ms| used_ms < before_ms);
            if !is_unused || session.proofs.iter().any(|proof| proof.used_ms >= before_ms) {
                return Ok(false);
            }
        }
        match kind {
            ExpiryKind::EmptySession => {
                Ok(session.blocked_ms < Some(before_ms) && !self.attachments.has_uploaded(rows, id)?)
            }
            _ => session.are_events_erased(rows, id, kind, before_ms),
        }
    }
}

impl Session {
    /// The last use that the leader must log, if the stored one (`used_ms`) is missing or outdated.
    fn use_to_record(&self, used_ms: Option<u64>, check: ExpiryCheck<'_>) -> Option<u64> {
        let ExpiryCheck { cutoffs, is_connected, now_ms, day_ms } = check;
        let cutoffs = cutoffs.iter().filter(|(kind, _)| self.has_data(*kind) && self.must_be_idle(*kind));
        let before_ms = cutoffs.map(|(_, before_ms)| *before_ms).max()?;
        let outdated_ms = before_ms.max(now_ms.saturating_sub(USE_PRECISION_MS));
        match used_ms {
            None if is_connected || self.log.head() == 0 => Some(now_ms),
            // Earlier visits were not recorded, so expiry depends on the event times. A visitor who has just arrived
            // still gets a grace period of one day.
            None => Some(now_ms.min(before_ms.saturating_add(day_ms))),
            Some(used_ms) => (is_connected && used_ms < outdated_ms).then_some(now_ms),
        }
    }

    /// The time of the newest event that is not erased, or a later time if that event is too far back to read.
    fn last_content_ms(&self, rows: &dyn Rows, id: SessionId) -> Result<u64, ApplyError> {
        let log = &self.log;
        let first = self.erased.max(log.archived.last());
        let from = first.max(log.head().saturating_sub(ACTIVITY_EVENTS_MAX as u64));
        let events = match from < log.head() {
            true => history::read(rows, id, log, HistoryRange::After(from), ACTIVITY_EVENTS_MAX, usize::MAX)?.events,
            false => Vec::new(),
        };
        let newest = events.iter().rfind(|event| !matches!(event.body, EventBody::Gone | EventBody::Erased { .. }));
        let archived_ms = if log.archived.holds_after(self.erased) { log.archived.last_ms() } else { 0 };
        Ok(newest.or(events.first().filter(|_| from > first)).map_or(archived_ms, |event| event.ts_ms))
    }

    fn has_data(&self, kind: ExpiryKind) -> bool {
        let (link, has_facts) = (self.link.get(), !self.known_facts().is_empty());
        let is_known = link.is_some()
            || !self.attributes.is_empty()
            || !self.proofs.is_empty()
            || !self.known_attributes().is_empty();
        match kind {
            ExpiryKind::ConversationAttributes => {
                self.attributes.iter().any(|row| row.whose == Whose::Conversation)
                    || link.is_some_and(|link| !link.to.thread.is_empty())
            }
            // The facts of a linked session are the contact details that the platform sent.
            ExpiryKind::FormAnswers => has_facts && link.is_none(),
            ExpiryKind::Customer => is_known || has_facts || (self.log.head() > 0 && !self.tokens.is_empty()),
            // A refused send has a stored reply, which must stay.
            ExpiryKind::EmptySession => {
                !is_known && self.log.head() == 0 && self.devices.total == 0 && self.merged_into.is_none()
            }
        }
    }

    /// A visit does not keep the attributes of an old conversation. An email does, because it sets the subject before
    /// its message is stored.
    fn must_be_idle(&self, kind: ExpiryKind) -> bool {
        kind != ExpiryKind::ConversationAttributes || self.link.get().is_some()
    }

    /// Whether the events that this kind of data belongs to are erased, and happened before `before_ms`.
    fn are_events_erased(
        &self,
        rows: &dyn Rows,
        id: SessionId,
        kind: ExpiryKind,
        before_ms: u64,
    ) -> Result<bool, ApplyError> {
        let (log, erased) = (&self.log, self.erased);
        let remaining = log.head().saturating_sub(erased);
        if (erased == 0 && remaining > 0) || remaining > ERASE_EVENTS_MAX as u64 || log.archived.holds_after(erased) {
            return Ok(false);
        }
        let erased_ms = match log.archived.time_of(erased) {
            Some(ts_ms) => ts_ms,
            None => log.find(rows, id, erased)?.map_or(0, |event| event.ts_ms),
        };
        let keeps_data = |body: &EventBody| match body {
            EventBody::Gone | EventBody::Erased { .. } => false,
            EventBody::Closed { .. } => true,
            EventBody::Act { act: Act::Attribute { whose: Whose::Conversation, .. }, .. } => true,
            _ => kind != ExpiryKind::ConversationAttributes,
        };
        let from = erased.max(log.archived.last());
        let events = match from < log.head() {
            true => history::read(rows, id, log, HistoryRange::After(from), ERASE_EVENTS_MAX, usize::MAX)?.events,
            false => Vec::new(),
        };
        Ok(erased_ms < before_ms && !events.iter().any(|event| keeps_data(&event.body)))
    }
}
