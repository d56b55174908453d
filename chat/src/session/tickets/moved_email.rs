//! Hides a received email in its thread, after a node has copied it to a ticket of its own.
//! Invariant: the thread keeps nothing of the email's content, and neither a wait nor a reopening that only this email
//! caused.

use crate::apply::{Shard, Work};
use crate::outcome::{ApplyError, Rejection, Reply};
use crate::session::channels::audience::{addresses, is_on};
use crate::session::tickets::ticket_notes::TicketNote;
use crate::session::tickets::ticket_state::push_newest;
use crate::session::tickets::turn::{Asker, Turn};
use crate::session::{self, Session};
use crate::state::rows::Rows;
use proto::ids::SessionId;
use proto::log::command::{EventBody, Party};
use proto::model::open_thread::MovedEmail;
use proto::model::thread::HeadersEvent;
use proto::model::ticket_move::TicketMessage;

/// The device name of the recalls that hide a moved email.
pub const MOVED_DEVICE: &str = "moved";
/// How many moved emails a thread lists.
const MOVED_MAX: usize = 50;

/// The headers of an email, with the seq and time of their event.
struct StoredEmail {
    seq: u64,
    at_ms: u64,
    event: HeadersEvent,
}

impl Shard {
    /// Applies `ThreadChange::MoveOut`.
    pub(in crate::session) fn move_email_out(
        &mut self,
        rows: &dyn Rows,
        id: SessionId,
        of: u64,
        to: SessionId,
    ) -> Result<Reply, ApplyError> {
        let work = &mut self.work;
        let guard = session::hold(&mut self.sessions, rows, id, work.tick)?;
        let Some(mut guard) = guard.filter(|one| one.link.thread().is_some() && id != to) else {
            return Ok(Reply::Rejected(Rejection::UnknownSession));
        };
        if guard.link.open_thread().is_some_and(|open| open.moved.iter().any(|moved| moved.of == of)) {
            return Ok(Reply::Done);
        }
        if of <= guard.log.archived.last() {
            return Ok(Reply::Rejected(Rejection::TooLate));
        }
        let mut others = guard.unarchived_emails(rows)?;
        let Some(at) = others.iter().position(|one| one.event.of == of && one.event.from == Party::Visitor) else {
            return Ok(Reply::Rejected(Rejection::TargetInvalid));
        };
        let moved = others.remove(at);
        let session = guard.change();
        let files = session.recall_email(rows, work, &mut self.timers, (moved.seq, &moved.event), MOVED_DEVICE)?;
        session.uncount_moved_messages(work, moved.at_ms, moved.event.last.saturating_sub(of) + 1);
        session.end_moved_wait(work, &moved, &others);
        session.remove_moved_people(work, &moved.event, &others);
        session.restore_default_cc(&moved, &others);
        if let Some(open) = session.change_open_thread(work) {
            push_newest(&mut open.moved, MovedEmail { of, last: moved.event.last, to }, MOVED_MAX);
        }
        if let Some(ticket) = session.change_ticket(work) {
            ticket.link(to);
        }
        session.log_note(work, TicketNote::EmailMoved);
        session.send_ticket_message(work, to, TicketMessage::Link);
        let has_only_reopened = session.open.is_some_and(|open| open.first_seq == of)
            && session.turn() == Turn::Theirs
            && others.iter().all(|other| other.seq < moved.seq);
        drop(guard);
        for file in files {
            self.attachments.remove(rows, work, &mut self.timers, &mut self.objects, (id, file))?;
        }
        if has_only_reopened {
            self.close(rows, id, Party::System, String::new())?;
        }
        self.report_participants(rows, id).map(|()| Reply::Done)
    }
}

impl Session {
    /// Oldest first, without those that were undone, erased or moved.
    fn unarchived_emails(&self, rows: &dyn Rows) -> Result<Vec<StoredEmail>, ApplyError> {
        let events = self.emails_where(rows, |email| !email.headers.is_cleared())?;
        let emails = events.iter().filter_map(|event| match &event.body {
            EventBody::Headers(email) => {
                Some(StoredEmail { seq: event.seq, at_ms: event.ts_ms, event: HeadersEvent::clone(email) })
            }
            _ => None,
        });
        Ok(emails.collect())
    }

    /// A wait or a review that the email began now begins with the next email of its kind, if there is one.
    fn end_moved_wait(&mut self, work: &mut Work, moved: &StoredEmail, others: &[StoredEmail]) {
        let asker_of = |email: &StoredEmail| self.people([&email.event.headers.author]).others.pop();
        let later = || others.iter().filter(|one| one.event.from == Party::Visitor && one.at_ms >= moved.at_ms);
        let address = asker_of(moved);
        let next_ms = later().find(|one| asker_of(one) == address).map(|one| one.at_ms);
        let third_parties = self.link.ticket().map_or(&[][..], |ticket| ticket.third_parties.as_slice());
        let needs_review = |one: &&StoredEmail| self.is_side() || third_parties.contains(&one.event.headers.author);
        let next_review_ms = later().find(needs_review).map(|one| one.at_ms);
        let follow = |asker: Asker| match asker.address == address && asker.since_ms == moved.at_ms {
            true => next_ms.map(|since_ms| Asker { since_ms, ..asker }),
            false => Some(asker),
        };
        let askers = self.askers().into_iter().filter_map(follow).collect();
        self.set_distinct_askers(work, askers);
        if let Some(ticket) = self.change_ticket(work) {
            if ticket.review_ms == Some(moved.at_ms) {
                ticket.review_ms = next_review_ms;
            }
            if let Some(wait) = &mut ticket.last_wait {
                wait.askers = std::mem::take(&mut wait.askers).into_iter().filter_map(follow).collect();
            }
        }
        self.report_load(work);
    }

    /// If the email has chosen the Cc of later replies, the one that chose it before does so again.
    fn restore_default_cc(&mut self, moved: &StoredEmail, others: &[StoredEmail]) {
        let recipients = |email: &StoredEmail| {
            let headers = &email.event.headers;
            self.people(addresses(&headers.to).chain(addresses(&headers.cc)))
        };
        let chooses_cc = |email: &StoredEmail| match email.event.from {
            Party::Visitor => self.is_from_customer(&email.event.headers),
            Party::Agent(_) | Party::System | Party::Bot(_) => recipients(email).has_customer,
        };
        let newest = others.iter().rfind(|email| chooses_cc(email));
        let cc = newest.filter(|email| chooses_cc(moved) && email.seq < moved.seq).map(recipients);
        if let Some(cc) = cc {
            self.set_default_cc(cc.others);
        }
    }

    /// Removes the people who were only on this email, and keeps later replies from citing it.
    fn remove_moved_people(&mut self, work: &mut Work, moved: &HeadersEvent, others: &[StoredEmail]) {
        self.keep_defaults();
        let stored = &mut self.link.change_or_create().to.thread;
        let is_kept = |(at, line): &(usize, &str)| *at == 0 || *line != moved.headers.message_id;
        let lines: Vec<&str> = stored.split('\n').enumerate().filter(is_kept).map(|(_, line)| line).collect();
        *stored = lines.join("\n");
        let newcomers = self.link.open_thread().into_iter().flat_map(|open| &open.newcomers);
        let leaves = |(address, seq): &&(String, u64)| {
            *seq == moved.of
                && !self.people([address]).has_customer
                && !others.iter().any(|one| is_on(&one.event.headers, address))
        };
        let people: Vec<String> = newcomers.filter(leaves).map(|(address, _)| address.clone()).collect();
        self.remove_participants(work, &people);
    }
}
