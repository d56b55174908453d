//! Removes an erased customer from another customer's thread, such as the one into which theirs was merged.
//! Invariant: of the thread's emails, it removes only those that they wrote, and those sent to them alone.

use crate::apply::{Shard, Work};
use crate::limits::ERASE_EVENTS_MAX;
use crate::outcome::ApplyError;
use crate::session::channels::audience::addresses;
use crate::session::log::history::{self, HistoryRange};
use crate::session::tickets::ticket::DEVICE;
use crate::session::{self, Session};
use crate::state::rows::Rows;
use crate::state::timers::TimerQueue;
use proto::ids::{AttachmentId, SessionId};
use proto::log::command::{Event, EventBody, Party};
use proto::model::action::Act;
use proto::model::thread::{EmailHeaders, HeadersEvent};
use std::collections::BTreeMap;
use std::sync::Arc;

impl Shard {
    /// Applies `TicketMessage::SourceErased`.
    pub(in crate::session) fn forget_source(
        &mut self,
        rows: &dyn Rows,
        id: SessionId,
        source: SessionId,
    ) -> Result<(), ApplyError> {
        let work = &mut self.work;
        let Some(mut guard) = session::hold(&mut self.sessions, rows, id, work.tick)? else { return Ok(()) };
        let Some(at) = guard.merge_sources().iter().position(|known| known.session == source) else { return Ok(()) };
        let session = guard.change();
        let site = session.site;
        let Some(ticket) = session.change_ticket(work) else { return Ok(()) };
        let people = ticket.merge_sources.remove(at).people;
        session.remove_participants(work, &people);
        drop(guard);
        self.erase_emails(rows, id, |email| belongs_to(email, &people), u64::MAX)?;
        self.withdraw_participants(rows, site, id)
    }

    /// Erases the emails that pass `filter` and were stored until `until_ms`, with their files.
    pub(in crate::session) fn erase_emails(
        &mut self,
        rows: &dyn Rows,
        id: SessionId,
        filter: impl Fn(&HeadersEvent) -> bool,
        until_ms: u64,
    ) -> Result<(), ApplyError> {
        let work = &mut self.work;
        let timers = &mut self.timers;
        let Some(mut guard) = session::hold(&mut self.sessions, rows, id, work.tick)? else { return Ok(()) };
        let mut emails = guard.emails_where(rows, filter)?;
        emails.retain(|event| event.ts_ms <= until_ms);
        let session = guard.change();
        let mut files = Vec::new();
        for event in &emails {
            if let EventBody::Headers(email) = &event.body {
                files.extend(session.recall_email(rows, work, timers, (event.seq, email.as_ref()), DEVICE)?);
            }
        }
        drop(guard);
        for file in files {
            self.attachments.remove(rows, work, timers, &mut self.objects, (id, file))?;
        }
        work.erased.add_session(id, true);
        Ok(())
    }
}

impl Session {
    /// Whether the erasure of a merged source must change events here, which is impossible once they are archived.
    pub(crate) fn has_merged_participants(&self) -> bool {
        self.merge_sources().iter().any(|source| !source.people.is_empty())
    }

    /// Removes these people from the thread's participants, its default recipients and those who wait for an answer.
    pub(in crate::session) fn remove_participants(&mut self, work: &mut Work, people: &[String]) {
        if let Some(ticket) = self.change_ticket(work) {
            ticket.third_parties.retain(|address| !people.contains(address));
            if let Some(wait) = &mut ticket.last_wait {
                wait.askers.retain(|asker| !asker.is_among(people));
            }
        }
        self.drop_askers(work, people);
        self.forget_in_open_thread(work, people);
        if let Some(thread) = &mut self.link.change_email().thread {
            thread.participants.retain(|address| !people.contains(address));
            thread.cc.retain(|address| !people.contains(address));
        }
    }

    /// The header events that pass `filter` and are not archived, oldest first.
    pub(in crate::session) fn emails_where(
        &self,
        rows: &dyn Rows,
        filter: impl Fn(&HeadersEvent) -> bool,
    ) -> Result<Vec<Arc<Event>>, ApplyError> {
        let mut after = self.log.archived.last();
        let mut emails = Vec::new();
        loop {
            let range = HistoryRange::After(after);
            let page = history::read(rows, self.id, &self.log, range, ERASE_EVENTS_MAX, usize::MAX)?;
            let Some(last) = page.events.last() else { return Ok(emails) };
            after = last.seq;
            let passes = |body: &EventBody| matches!(body, EventBody::Headers(email) if filter(email));
            emails.extend(page.events.into_iter().filter(|event| passes(&event.body)));
        }
    }

    /// Recalls the email whose headers are at the seq `at`, and clears those. Returns its files, which must be deleted too.
    pub(in crate::session) fn recall_email(
        &mut self,
        rows: &dyn Rows,
        work: &mut Work,
        timers: &mut TimerQueue,
        (at, email): (u64, &HeadersEvent),
        device: &str,
    ) -> Result<Vec<AttachmentId>, ApplyError> {
        let id = self.id;
        let mut files: Vec<AttachmentId> = email.files.iter().map(|file| file.id).collect();
        let cleared = HeadersEvent { headers: EmailHeaders::default(), files: Vec::new(), ..email.clone() };
        self.log.amend(rows, id, BTreeMap::from([(at, EventBody::Headers(Box::new(cleared)))]))?;
        for seq in email.of.max(self.log.archived.last() + 1)..=email.last {
            self.dequeue(id, work, timers, seq);
            files.extend(self.recall(rows, id, seq, work.version)?);
            // Open pages and the search index follow this event.
            let act = Act::Recall { seq };
            let body = EventBody::Act { from: email.from, device: device.into(), n: 0, cid: "".into(), act };
            let event = self.log.append(work.clock_ms, body);
            work.event(self.site, id, event);
        }
        Ok(files)
    }
}

/// Whether one of these people wrote the email, or it was sent to nobody else.
pub(in crate::session) fn belongs_to(email: &HeadersEvent, people: &[String]) -> bool {
    let EmailHeaders { author, to, cc, .. } = &email.headers;
    match email.from {
        Party::Visitor => people.contains(author),
        _ => !to.is_empty() && addresses(to).chain(addresses(cc)).all(|address| people.contains(address)),
    }
}
