//! Keeps an email that was filtered out in a session of its own, and lists such sessions and spam.
//! Invariant: a filtered session has no conversation, and no message of its sender.

use crate::access::Guarded;
use crate::apply::Shard;
use crate::outcome::{ApplyError, Rejection, Reply};
use crate::session::{self, Session};
use crate::state::keys::{self, Dated};
use crate::state::rows::Rows;
use proto::ids::{SessionId, SiteId};
use proto::log::command::{EventBody, Mail, Party};
use proto::model::reader::Reader;
use proto::model::thread::{EmailState, Filtered, FilteredEmail, FilteredLine, HeadersEvent};
use proto::model::ticket::SPAM;
use std::cmp::Reverse;
use std::collections::BTreeSet;

impl Shard {
    pub(in crate::session) fn filter_email(
        &mut self,
        rows: &dyn Rows,
        id: SessionId,
        FilteredEmail { code, reason, headers, preview, original, allows_download }: FilteredEmail,
    ) -> Result<Reply, ApplyError> {
        let check = |session: &Session| match session.link.thread() {
            Some(thread) if thread.filtered.is_some() => Some(Reply::Done),
            Some(_) if session.conversations == 0 => None,
            _ => Some(Reply::Rejected(Rejection::Changed)),
        };
        if let Some(reply) = self.with_session(rows, id, check)?.flatten() {
            return Ok(reply);
        }
        let Some(files) = self.attachments.resolve(rows, id, Party::Visitor, &original)? else {
            return Ok(Reply::Rejected(Rejection::AttachmentInvalid));
        };
        let (at_ms, original_bytes) = (self.work.clock_ms, files.iter().map(|file| file.bytes).sum());
        let seq = self.append_headers_event(
            rows,
            id,
            HeadersEvent { from: Party::Visitor, of: 0, last: 0, headers, files, preview },
        )?;
        if let Some(mut session) = session::hold(&mut self.sessions, rows, id, self.work.tick)?
            && let Some(thread) = &mut session.change().link.change_email().thread
        {
            thread.filtered = Some(Filtered {
                at_ms,
                code,
                reason,
                seq,
                original,
                original_bytes,
                was_dropped: false,
                allows_download,
            });
        }
        Ok(Reply::Done)
    }

    pub(in crate::session) fn drop_original(&mut self, rows: &dyn Rows, id: SessionId) -> Result<Reply, ApplyError> {
        let mut files = Vec::new();
        if let Some(mut session) = session::hold(&mut self.sessions, rows, id, self.work.tick)?
            && let Some(thread) = &mut session.change().link.change_email().thread
            && let Some(filtered) = &mut thread.filtered
        {
            files = std::mem::take(&mut filtered.original);
            filtered.was_dropped |= !files.is_empty();
            filtered.original_bytes = 0;
        }
        for file in files {
            self.attachments.remove(rows, &mut self.work, &mut self.timers, &mut self.objects, (id, file))?;
        }
        Ok(Reply::Done)
    }

    pub(in crate::session) fn discard_filtered(
        &mut self,
        rows: &dyn Rows,
        (id, site): (SessionId, SiteId),
    ) -> Result<Reply, ApplyError> {
        if self.with_session(rows, id, |session| session.link.filtered().is_some())? != Some(true) {
            return Ok(Reply::Rejected(Rejection::UnknownSession));
        }
        let reply = self.erase_content(rows, id, u64::MAX, true)?;
        if matches!(reply, Reply::Sent { .. }) {
            self.work.mail(Mail::Identifiers { site, session: id, identifiers: None });
        }
        Ok(reply)
    }

    /// At most `limit` of a site's filtered emails, newest first. `after` is the time and the session of the last one
    /// on the previous page.
    /// # Errors
    /// `ApplyError` when rows cannot be read.
    pub fn filtered_emails(
        &self,
        rows: &dyn Rows,
        reader: impl Into<Reader>,
        after: Option<(u64, SessionId)>,
        limit: usize,
    ) -> Result<Vec<FilteredLine>, ApplyError> {
        self.dated_lines(rows, (reader.into(), Dated::Filtered), after, limit)
    }

    /// Like [`Shard::filtered_emails`], for the conversations that are marked as spam. They never expire from this list,
    /// because their sessions may also hold real conversations.
    /// # Errors
    /// `ApplyError` when rows cannot be read.
    pub fn spam_lines(
        &self,
        rows: &dyn Rows,
        reader: impl Into<Reader>,
        after: Option<(u64, SessionId)>,
        limit: usize,
    ) -> Result<Vec<FilteredLine>, ApplyError> {
        let mut lines = self.dated_lines(rows, (reader.into(), Dated::Spam), after, limit)?;
        for line in &mut lines {
            line.preview = self.inbox_summary(rows, line.session)?.map(|summary| summary.text).unwrap_or_default();
        }
        Ok(lines)
    }

    fn dated_lines(
        &self,
        rows: &dyn Rows,
        (reader, section): (Reader, Dated),
        after: Option<(u64, SessionId)>,
        limit: usize,
    ) -> Result<Vec<FilteredLine>, ApplyError> {
        let site = reader.site();
        let line_of = |session: &Session, id: SessionId| match Guarded::of_session(id, session, session).open(&reader) {
            Some(session) if matches!(section, Dated::Spam) => Ok(session.spam_line(id)),
            Some(session) => session.filtered_line(rows, id),
            None => Ok(None),
        };
        let (mut unwritten, mut lines) = (BTreeSet::new(), Vec::<FilteredLine>::new());
        for (id, session) in self.sessions.unwritten().filter(|(_, session)| session.site == site) {
            unwritten.insert(*id);
            lines.extend(line_of(session, *id)?);
        }
        let from = after.map(|(at_ms, session)| keys::inbox_dated(site, section, at_ms, session));
        let mut stored = Vec::new();
        // A session that cannot be read is kept, so that reading its line reports the error.
        let is_hidden = |id: &SessionId| self.seen_by(reader).is_hidden(rows, *id).unwrap_or(false);
        rows.scan(&keys::inbox_dated_all(site, section), from.as_deref(), false, &mut |key, _| {
            stored.extend(keys::last_session(key).filter(|id| !unwritten.contains(id) && !is_hidden(id)));
            // The first row may be that of `after`.
            stored.len() <= limit
        })?;
        for id in stored {
            lines.extend(self.with_session(rows, id, |session| line_of(session, id))?.transpose()?.flatten());
        }
        let position = |line: &FilteredLine| (Reverse(line.filtered.at_ms), line.session);
        lines.retain(|line| after.is_none_or(|(at_ms, session)| position(line) > (Reverse(at_ms), session)));
        lines.sort_by_key(position);
        lines.truncate(limit);
        Ok(lines)
    }
}

impl Session {
    fn spam_line(&self, session: SessionId) -> Option<FilteredLine> {
        if !self.is_listed_as_spam() {
            return None;
        }
        let email = self.email_state().unwrap_or_else(|| EmailState {
            verification: Default::default(),
            is_side: false,
            merge_target: None,
            awaits_score: false,
            former_addresses: Vec::new(),
            open: Default::default(),
            owner: None,
            site: self.site,
            visitor: self.visitor,
            account: String::new(),
            contact: self.detail("email").or_else(|| self.detail("name")).unwrap_or_default(),
            subject: String::new(),
            thread: None,
            is_always_allowed: false,
        });
        let (code, reason) = (SPAM.to_owned(), "the conversation was marked as spam".to_owned());
        let filtered = Filtered { at_ms: self.log.last_ms(), code, reason, ..Filtered::default() };
        Some(FilteredLine { session, email, filtered, preview: String::new() })
    }

    fn filtered_line(&self, rows: &dyn Rows, id: SessionId) -> Result<Option<FilteredLine>, ApplyError> {
        let Some(mut filtered) = self.link.filtered().cloned() else { return Ok(None) };
        if filtered.seq <= self.erased {
            (filtered.original, filtered.original_bytes) = (Vec::new(), 0);
        }
        let is_archived = filtered.seq <= self.log.archived.last();
        let event = if is_archived { None } else { self.log.find(rows, id, filtered.seq)? };
        let preview = match event.as_deref().map(|event| &event.body) {
            Some(EventBody::Headers(headers)) => headers.preview.clone(),
            _ => String::new(),
        };
        Ok(self.email_state().map(|email| FilteredLine { session: id, email, filtered, preview }))
    }
}
