//! Erases a session's events when they expire, and all data about a visitor when someone requests it. Blocking a
//! visitor is also handled here.
//! Invariant: an erasure keeps the sequence numbers (seqs) and the records that detect duplicate sends. So a retried
//! message is not stored again, and no seq is reused.

use crate::apply::Shard;
use crate::archive::files_of;
use crate::directory::store::{DirectoryRow, Key};
use crate::earlier::OldFeature;
use crate::limits::ERASE_EVENTS_MAX;
use crate::outcome::{ApplyError, Effect, Rejection, Reply};
use crate::session;
use crate::session::log::history::{self, HistoryRange};
use crate::state::rows::Rows;
use crate::state::state_hash::Note;
use proto::ids::{SessionId, ShardId, SiteId};
use proto::log::command::{Command, EventBody, Mail, Party};
use proto::model::channel::ChannelChange;
use proto::model::customer::CustomerChange;
use proto::model::desk::About;
use proto::model::email::EmailChange;
use std::collections::BTreeMap;

/// Whether a command puts a visitor's data into the log.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Content {
    /// It has only IDs, hashes and numbers, so it needs no scrub. Anyone can log out or unsubscribe a made-up session.
    Absent,
    Possible,
    /// `Reply::Done` can also mean that nothing was stored.
    MayBeIgnored,
}

impl Content {
    pub(crate) fn of(command: &Command) -> Content {
        match command {
            Command::OpenSession { .. }
            | Command::Identify { .. }
            | Command::Logout { .. }
            | Command::Email { change: EmailChange::Unsubscribe { .. } }
            | Command::Merge { .. }
            | Command::EndVisitorLogins { .. }
            | Command::RecordUse { .. }
            | Command::VisitorLeft { .. }
            | Command::LeftChat { .. }
            | Command::MergeTicket { .. }
            | Command::LinkTicket { .. }
            | Command::Cursor { .. }
            | Command::Close { .. }
            | Command::Reassign { .. }
            | Command::ReassignIfUnchanged { .. }
            | Command::Release { .. }
            | Command::Block { .. }
            | Command::Erase { .. }
            | Command::Expire { .. } => Content::Absent,
            Command::Customer { change, .. } if **change == CustomerChange::ListLast => Content::Absent,
            Command::Customer { change, .. } if matches!(**change, CustomerChange::EraseParticipant { .. }) => {
                Content::Absent
            }
            Command::Channel { change, .. } if matches!(**change, ChannelChange::Receipt { .. }) => Content::Absent,
            Command::Channel { .. } | Command::BotAnswer { .. } | Command::BotTurn { .. } => Content::MayBeIgnored,
            _ => Content::Possible,
        }
    }
}

impl session::Session {
    /// Whether the session has no data that identifies its visitor, as after an erasure until the visitor returns.
    pub(crate) fn is_forgotten(&self) -> bool {
        let has_details = !self.attributes.is_empty() || !self.about.facts.is_empty() || self.link.get().is_some();
        (self.erased > 0 || self.log.head() == 0)
            && self.tokens.is_empty()
            && !has_details
            && self.origins.linked_details().is_empty()
    }
}

impl Shard {
    /// Applies `Command::Erase`. `forget` is set for a requested erasure, as opposed to an expiry. It also erases the
    /// visitor's details, and makes removing the data from disk urgent.
    pub(crate) fn erase(
        &mut self,
        rows: &dyn Rows,
        id: SessionId,
        upto: u64,
        forget: bool,
    ) -> Result<Reply, ApplyError> {
        let mail = match forget && self.work.has(OldFeature::InheritedDetails) {
            true => self.with_session(rows, id, |session| session.erasure_mail(id))?.flatten(),
            false => None,
        };
        if forget
            && let Some(mut session) = session::hold(&mut self.sessions, rows, id, self.work.tick)?
            && session.open.is_none()
            && session.link.ticket().is_some()
        {
            session.change().leave_merges(&mut self.work, true);
        }
        let reply = self.erase_content(rows, id, upto, forget)?;
        if forget && matches!(reply, Reply::Sent { .. }) {
            // `inherited` records which values a merge copied. Only a requested erasure deletes it; expiry does not.
            if let Some(mut session) = session::hold(&mut self.sessions, rows, id, self.work.tick)? {
                session.change().inherited.forget();
            }
            if let Some(mail) = mail {
                self.work.mail(mail);
            }
            self.mark_details_erased(rows, id, true)?;
        }
        Ok(reply)
    }

    /// Applies `CustomerChange::Erase`, which erases one session of a customer. The customer stays locked (sealed)
    /// until all their sessions are erased, and `sealed_ms` identifies that erasure. Once it has finished for this
    /// session, a delayed duplicate is ignored, so the new data of a returning visitor is safe.
    pub(in crate::session) fn erase_under_seal(
        &mut self,
        rows: &dyn Rows,
        (id, site): (SessionId, SiteId),
        sealed_ms: u64,
        reason: String,
    ) -> Result<Reply, ApplyError> {
        let key = Key::erased_under(site, id);
        if self.directory.last_seal(rows, key)? >= sealed_ms {
            return Ok(Reply::Done);
        }
        let Some(view) = self.session(rows, id)?.filter(|view| view.site == site) else {
            return Ok(Reply::Rejected(Rejection::UnknownSession));
        };
        let head = match self.close(rows, id, Party::System, reason)? {
            Reply::Closed { seq } => seq.unwrap_or(view.head),
            refused => return Ok(refused),
        };
        let reply = self.erase(rows, id, head, true)?;
        if !matches!(reply, Reply::Sent { seq, .. } if seq >= head) {
            return Ok(reply);
        }
        self.directory.put(key, Some(DirectoryRow::LastSeal(sealed_ms)));
        Ok(Reply::Done)
    }

    /// Whether the session does not exist, or its events at the time `at_ms` have been erased. The session may have
    /// newer events.
    /// # Errors
    /// `ApplyError` when rows cannot be read.
    pub fn is_erased_at(&self, rows: &dyn Rows, id: SessionId, at_ms: u64) -> Result<bool, ApplyError> {
        let read = |session: &session::Session| -> Result<bool, ApplyError> {
            if session.erased == 0 {
                return Ok(false);
            }
            let range = HistoryRange::After(session.erased.max(session.log.archived.last()));
            let page = history::read(rows, id, &session.log, range, 1, usize::MAX)?;
            Ok(match page.events.first() {
                Some(next) if matches!(next.body, EventBody::Erased { .. }) => at_ms <= next.ts_ms,
                Some(next) => at_ms < next.ts_ms,
                // Archived events cannot be read here, so all but the last count as erased.
                None => at_ms < session.log.last_ms() || session.erased + 1 >= session.log.head(),
            })
        };
        self.with_session(rows, id, read)?.unwrap_or(Ok(true))
    }

    /// Schedules a scrub, which removes old copies of the visitor's details from the files on disk. The desk's shard is
    /// scrubbed too, because routing requests contain those details.
    pub(crate) fn mark_details_erased(
        &mut self,
        rows: &dyn Rows,
        id: SessionId,
        is_urgent: bool,
    ) -> Result<(), ApplyError> {
        self.work.erased.add_session(id, is_urgent);
        let routed_by = self.with_session(rows, id, |session| (session.conversations > 0).then_some(session.site))?;
        if let Some(site) = routed_by.flatten().filter(|_| self.work.has(OldFeature::ErasureMail)) {
            self.work.mail(Mail::Erased { site, session: id, is_urgent });
        }
        Ok(())
    }

    /// Schedules another scrub if a command that stored nothing has put erased data into the log again. A quiet shard
    /// would keep that entry indefinitely.
    pub(crate) fn mark_late_command(
        &mut self,
        rows: &dyn Rows,
        id: SessionId,
        reply: &Reply,
        content: Content,
    ) -> Result<(), ApplyError> {
        let is_late = match reply {
            _ if content == Content::Absent => return Ok(()),
            Reply::Sent { seq, dup: true, .. } => self.with_session(rows, id, |one| *seq <= one.erased)?,
            Reply::Rejected(Rejection::UnknownSession) => {
                self.with_session(rows, id, |one| one.erased > 0 || one.is_forgotten())?
            }
            Reply::Rejected(_) => self.with_session(rows, id, session::Session::is_forgotten)?,
            Reply::Done if content == Content::MayBeIgnored => {
                self.with_session(rows, id, session::Session::is_forgotten)?
            }
            _ => return Ok(()),
        };
        match is_late {
            Some(true) => self.work.erased.add_session(id, true),
            Some(false) => {}
            // An erased session without events may be deleted, and then looks like one that never existed. It has no
            // rows to scrub, so all such commands share one mark.
            None => self.work.erased.add_log(),
        }
        Ok(())
    }

    /// Schedules a second scrub once another shard has acknowledged an erasure. Until then, messages to that shard stay
    /// in the outbox, so the first scrub may have missed the visitor's details in them. This applies to routing
    /// requests for the desk, and to messages for the session that the visitor was merged into.
    pub(crate) fn mark_delivered_erasures(
        &mut self,
        rows: &dyn Rows,
        to: ShardId,
        upto: u64,
    ) -> Result<(), ApplyError> {
        for (_, mail) in self.work.outbox.stored(rows, to, upto)? {
            if let Mail::Erased { session, is_urgent, .. } = mail {
                self.work.erased.add_session(session, is_urgent);
            } else if let Mail::MergeErased { from, .. } = mail {
                self.work.erased.add_session(from, true);
            }
        }
        Ok(())
    }

    /// Erases the events up to `upto`, at most `ERASE_EVENTS_MAX` per call. Repeat the call until `Reply::Sent` returns
    /// the last seq to erase. With `forget`, the first call also erases the visitor's details and unsent uploads.
    pub(in crate::session) fn erase_content(
        &mut self,
        rows: &dyn Rows,
        id: SessionId,
        upto: u64,
        forget: bool,
    ) -> Result<Reply, ApplyError> {
        let work = &mut self.work;
        let Some(mut guard) = session::hold(&mut self.sessions, rows, id, work.tick)? else {
            return Ok(Reply::Rejected(Rejection::UnknownSession));
        };
        if guard.open.is_some() {
            return Ok(Reply::Rejected(Rejection::Changed));
        }
        let session = guard.change();
        let site = session.site;
        let end = upto.min(session.log.head());
        let (objects, mut files, from) = session.erase_archived(upto, forget);
        // Events are erased oldest first. If archived events remain, or this command has just erased some, the newer
        // events are left for a later command.
        let upto = if session.log.archived.holds_after(from) || !objects.is_empty() { from } else { upto };
        let from = from.max(session.log.archived.last().min(upto));
        let events = if from < upto {
            let range = HistoryRange::After(from);
            history::read(rows, id, &session.log, range, ERASE_EVENTS_MAX, usize::MAX)?.events
        } else {
            Vec::new()
        };
        let old: Vec<_> = events.iter().filter(|event| event.seq <= upto).collect();
        let is_tombstone = |body: &EventBody| matches!(body, EventBody::Gone | EventBody::Erased { .. });
        let changes: BTreeMap<u64, EventBody> =
            old.iter().filter(|event| !is_tombstone(&event.body)).map(|event| (event.seq, EventBody::Gone)).collect();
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
            session.identity.forget();
            session.origins.forget();
            session.last_use.set(None);
            session.listed_last.set(false);
            session.merged.clear();
            session.merged_into = None;
            session.outreach.forget();
            session.experiments.forget();
            session.leave_merges(work, false);
            session.unlink(id, work, &mut self.timers);
        }
        session.erased = last;
        if !changes.is_empty() || !objects.is_empty() {
            session.log.amend(rows, id, changes)?;
            let event = session.log.append(work.clock_ms, EventBody::Erased { upto: last });
            work.event(session.site, id, event);
        }
        drop(guard);
        work.erased.add_session(id, false);
        if forget && work.has(OldFeature::UploadsErased) {
            files.extend(self.attachments.find(rows, id, |row| row.seq.is_none_or(|seq| seq <= last))?);
        }
        for file in files {
            self.attachments.remove(rows, work, &mut self.timers, &mut self.objects, (id, file))?;
        }
        if forget {
            self.emails.forget(rows, work, id)?;
            self.erase_delivery_reasons(rows, id)?;
        }
        self.erase_past_conversations(rows, id, last)?;
        // An interrupted erasure must still find a linked ticket.
        if last >= end {
            self.withdraw_participants(rows, site, id)?;
        }
        for object in objects {
            self.drop_object(id, object);
        }
        Ok(Reply::Sent { seq: last, ts_ms: self.work.clock_ms, dup: false })
    }

    /// Blocks the visitor until `until_ms`, in milliseconds since 1970. `None` unblocks them.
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

    /// Returns the seq of the newest event that is older than `before_ms` and not erased yet. Returns `None` while a
    /// conversation is open. Scans at most `ERASE_EVENTS_MAX` events.
    /// # Errors
    /// `ApplyError` when rows cannot be read.
    pub fn erasable(&self, rows: &dyn Rows, id: SessionId, before_ms: u64) -> Result<Option<u64>, ApplyError> {
        match self.with_session(rows, id, |session| session.open.is_none())? {
            Some(true) => self.unerased_before(rows, id, before_ms),
            _ => Ok(None),
        }
    }

    /// Like [`Shard::erasable`], but also works while a conversation is open.
    /// # Errors
    /// `ApplyError` when rows cannot be read.
    pub fn unerased_before(&self, rows: &dyn Rows, id: SessionId, before_ms: u64) -> Result<Option<u64>, ApplyError> {
        let read = |session: &session::Session| {
            if session.erased == session.log.head() {
                return Ok(None);
            }
            let archived = Shard::last_expired_archived_seq(session, before_ms);
            if archived.is_some() || session.log.archived.holds_after(session.erased) {
                return Ok(archived);
            }
            let range = HistoryRange::After(session.erased.max(session.log.archived.last()));
            let page = history::read(rows, id, &session.log, range, ERASE_EVENTS_MAX, usize::MAX)?;
            let old = page.events.iter().take_while(|event| event.ts_ms < before_ms);
            let has_content = |body: &EventBody| !matches!(body, EventBody::Gone | EventBody::Erased { .. });
            Ok(old.filter(|event| has_content(&event.body)).map(|event| event.seq).last())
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
