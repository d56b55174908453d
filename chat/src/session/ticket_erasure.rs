//! Removes an erased customer from the thread into which theirs was merged.
//! Invariant: it removes only people whom the merge added, the emails that they wrote, and those sent to them alone.

use crate::apply::{Shard, Work};
use crate::archive::files_of;
use crate::limits::ERASE_EVENTS_MAX;
use crate::outcome::ApplyError;
use crate::session::audience::addresses;
use crate::session::history::{self, HistoryRange};
use crate::session::ticket::DEVICE;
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
    pub(super) fn forget_source(
        &mut self,
        rows: &dyn Rows,
        id: SessionId,
        source: SessionId,
    ) -> Result<(), ApplyError> {
        let work = &mut self.work;
        let timers = &mut self.timers;
        let Some(mut guard) = session::hold(&mut self.sessions, rows, id, work.tick)? else { return Ok(()) };
        let Some(at) = guard.merge_sources().iter().position(|known| known.session == source) else { return Ok(()) };
        let session = guard.change();
        let Some(ticket) = session.change_ticket(work) else { return Ok(()) };
        let people = ticket.merge_sources.remove(at).people;
        ticket.third_parties.retain(|address| !people.contains(address));
        if let Some(wait) = &mut ticket.last_wait {
            wait.askers.retain(|asker| !asker.is_among(&people));
        }
        session.drop_askers(work, &people);
        if let Some(thread) = &mut session.link.change_email().thread {
            thread.participants.retain(|address| !people.contains(address));
            thread.cc.retain(|address| !people.contains(address));
        }
        let files = session.erase_emails_of(rows, work, timers, &people)?;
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

    /// The header events of the emails that belong to these people.
    fn emails_of(&self, rows: &dyn Rows, people: &[String]) -> Result<Vec<Arc<Event>>, ApplyError> {
        let mut after = self.log.archived.last();
        let mut emails = Vec::new();
        loop {
            let range = HistoryRange::After(after);
            let page = history::read(rows, self.id, &self.log, range, ERASE_EVENTS_MAX, usize::MAX)?;
            let Some(last) = page.events.last() else { return Ok(emails) };
            after = last.seq;
            let is_theirs = |body: &EventBody| matches!(body, EventBody::Headers(email) if belongs_to(email, people));
            emails.extend(page.events.into_iter().filter(|event| is_theirs(&event.body)));
        }
    }

    /// Recalls the emails of these people, and clears their headers. Returns their files, which must be deleted too.
    fn erase_emails_of(
        &mut self,
        rows: &dyn Rows,
        work: &mut Work,
        timers: &mut TimerQueue,
        people: &[String],
    ) -> Result<Vec<AttachmentId>, ApplyError> {
        let id = self.id;
        let oldest = self.log.archived.last();
        let mut files = Vec::new();
        for event in self.emails_of(rows, people)? {
            let EventBody::Headers(email) = &event.body else { continue };
            files.extend(files_of(&event.body));
            let cleared = HeadersEvent { headers: EmailHeaders::default(), files: Vec::new(), ..*email.clone() };
            self.log.amend(rows, id, BTreeMap::from([(event.seq, EventBody::Headers(Box::new(cleared)))]))?;
            for seq in email.of.max(oldest + 1)..=email.last {
                self.dequeue(id, work, timers, seq);
                files.extend(self.recall(rows, id, seq, work.version)?);
                // This event tells open pages and the search index.
                let device = DEVICE.into();
                let cid = "".into();
                let act = Act::Recall { seq };
                let event = self.log.append(work.clock_ms, EventBody::Act { from: email.from, device, n: 0, cid, act });
                work.event(self.site, id, event);
            }
        }
        Ok(files)
    }
}

/// Whether one of these people wrote the email, or it was sent to nobody else.
fn belongs_to(email: &HeadersEvent, people: &[String]) -> bool {
    let EmailHeaders { author, to, cc, .. } = &email.headers;
    match email.from {
        Party::Visitor => people.contains(author),
        _ => !to.is_empty() && addresses(to).chain(addresses(cc)).all(|address| people.contains(address)),
    }
}
