//! Links a thread to the conversation from which it arose: a forward, or an answer from an unknown address.
//! Agents can also link any two conversations.
//! Invariant: a link changes no audience. It only shows agents both threads, and brings the original back to them.

use crate::apply::{Shard, Work};
use crate::outcome::{ApplyError, Rejection, Reply};
use crate::session::tickets::ticket_notes::TicketNote;
use crate::session::tickets::ticket_state::{TicketState, push_newest};
use crate::session::{self, Session};
use crate::state::rows::Rows;
use crate::state::timers::TimerQueue;
use proto::ids::{SessionId, SiteId};
use proto::log::command::Mail;
use proto::model::action::Whose;
use proto::model::thread::ThreadOrigin;
use proto::model::ticket::{LINKED, SPAM};
use proto::model::ticket_move::TicketMessage;
use proto::version::Feature;

/// How many linked threads a conversation lists.
const LINKED_MAX: usize = 50;
/// A live chat stores its links in an attribute, which has room for fewer.
const CHAT_LINKED_MAX: usize = 7;

impl Shard {
    /// Applies `ThreadChange::Link`.
    pub(in crate::session) fn link_thread(
        &mut self,
        rows: &dyn Rows,
        id: SessionId,
        origin: ThreadOrigin,
    ) -> Result<Reply, ApplyError> {
        if self.work.has(Feature::Outbox) && !origin.is_side && self.link_answer(rows, id, origin.original)? {
            // The chat's erasure finds the ticket through the directory.
            self.report_participants(rows, id)?;
        }
        if let Some(mut session) = session::hold(&mut self.sessions, rows, id, self.work.tick)?
            && session.conversations == 0
            && origin.original != id
            && let Some(ticket) = session.change().change_ticket(&self.work)
        {
            ticket.original = Some(origin.original);
            ticket.is_side = origin.is_side;
            ticket.expected_agent = origin.owner;
        }
        Ok(Reply::Done)
    }

    /// Links a ticket that already has its first email, which answers the chat `original`. Returns false if nothing
    /// changed.
    fn link_answer(&mut self, rows: &dyn Rows, id: SessionId, original: SessionId) -> Result<bool, ApplyError> {
        let work = &mut self.work;
        let guard = session::hold(&mut self.sessions, rows, id, work.tick)?;
        let is_unlinked = |one: &Session| one.link.ticket().is_none_or(|ticket| ticket.original.is_none());
        let can_link = |one: &Session| one.conversations > 0 && id != original && is_unlinked(one);
        let Some(mut guard) = guard.filter(|one| can_link(one)) else { return Ok(false) };
        let session = guard.change();
        let Some(ticket) = session.change_ticket(work) else { return Ok(false) };
        ticket.original = Some(original);
        session.notify_original(work, true);
        Ok(true)
    }

    /// Applies `Command::LinkTicket`.
    pub(crate) fn link_ticket(
        &mut self,
        rows: &dyn Rows,
        id: SessionId,
        site: SiteId,
        other: SessionId,
    ) -> Result<Reply, ApplyError> {
        if !self.add_link(rows, id, site, other)? {
            return Ok(Reply::Rejected(Rejection::TargetInvalid));
        }
        self.work.mail(Mail::Ticket { session: other, site, from: id, message: Box::new(TicketMessage::Link) });
        Ok(Reply::Done)
    }

    /// Returns false if the session has no conversation to link.
    pub(in crate::session) fn add_link(
        &mut self,
        rows: &dyn Rows,
        id: SessionId,
        site: SiteId,
        other: SessionId,
    ) -> Result<bool, ApplyError> {
        let work = &mut self.work;
        let guard = session::hold(&mut self.sessions, rows, id, work.tick)?;
        let can_link = |one: &Session| one.site == site && one.conversations > 0 && !one.is_forgotten() && id != other;
        let Some(mut guard) = guard.filter(|one| can_link(one)) else { return Ok(false) };
        if guard.linked_sessions().contains(&other) {
            return Ok(true);
        }
        let session = guard.change();
        if let Some(ticket) = session.change_ticket(work) {
            ticket.link(other);
        } else {
            session.list_in_chat(other);
        }
        if !session.is_encrypted {
            session.log_note(work, TicketNote::Linked);
        }
        Ok(true)
    }

    /// Applies `Mail::Linked`.
    pub(crate) fn linked(
        &mut self,
        rows: &dyn Rows,
        id: SessionId,
        site: SiteId,
        from: SessionId,
        has_email: bool,
    ) -> Result<(), ApplyError> {
        let work = &mut self.work;
        let guard = session::hold(&mut self.sessions, rows, id, work.tick)?;
        let Some(mut guard) = guard.filter(|session| session.site == site) else { return Ok(()) };
        if work.has(Feature::Outbox) && guard.link.get().is_none() && !guard.is_forgotten() {
            guard.change().on_linked_thread(work, &mut self.timers, from, has_email);
            return Ok(());
        }
        if guard.conversations == 0 {
            return Ok(());
        }
        if let Some(target) = guard.merge_target() {
            work.mail(Mail::Linked { session: target, site, from, has_email });
            return Ok(());
        }
        let session = guard.change();
        let Some(ticket) = session.change_ticket(work) else { return Ok(()) };
        ticket.link(from);
        session.log_note(work, if has_email { TicketNote::LinkedEmail } else { TicketNote::SideStarted });
        if has_email && !session.has_status(SPAM) {
            session.return_to_agents(work, &mut self.timers);
            session.require_review(work);
            if session.is_side() {
                session.notify_original(work, true);
            }
        }
        Ok(())
    }
}

impl TicketState {
    pub(in crate::session) fn link(&mut self, session: SessionId) {
        self.linked.retain(|known| *known != session);
        push_newest(&mut self.linked, session, LINKED_MAX);
    }
}

impl Session {
    pub(crate) fn is_side(&self) -> bool {
        self.link.ticket().is_some_and(|ticket| ticket.is_side)
    }

    /// The original, if there is one, and the threads that arose from this conversation.
    pub(in crate::session) fn linked_sessions(&self) -> Vec<SessionId> {
        match self.link.ticket() {
            Some(ticket) => ticket.original.iter().chain(&ticket.linked).copied().collect(),
            None => self.mark_value(LINKED).unwrap_or_default().split(',').filter_map(|id| id.parse().ok()).collect(),
        }
    }

    fn list_in_chat(&mut self, other: SessionId) {
        let mut linked = self.linked_sessions();
        linked.retain(|known| *known != other);
        push_newest(&mut linked, other, CHAT_LINKED_MAX);
        self.set_mark(LINKED, Some(linked.iter().map(ToString::to_string).collect::<Vec<_>>().join(",")));
    }

    /// Removes the attributes of the last conversation. A chat keeps its links, as a ticket does, so that its erasure
    /// can find them.
    pub(in crate::session) fn clear_conversation_attributes(&mut self, work: &Work) {
        let linked = self.mark_value(LINKED).filter(|_| work.has(Feature::Outbox)).map(str::to_owned);
        self.attributes.retain(|row| row.whose == Whose::Visitor);
        if linked.is_some() {
            self.set_mark(LINKED, linked);
        }
    }

    /// Lists a thread that arose from this chat. An answer in a side conversation, which is listed before it has one,
    /// brings the chat back to agents. A thread that begins with a received email waits for an agent itself.
    fn on_linked_thread(&mut self, work: &mut Work, timers: &mut TimerQueue, thread: SessionId, has_email: bool) {
        if !self.is_encrypted {
            self.log_note(work, if has_email { TicketNote::LinkedEmail } else { TicketNote::SideStarted });
        }
        if has_email && self.linked_sessions().contains(&thread) {
            self.review_chat(work, timers, self.log.head());
        }
        self.list_in_chat(thread);
    }

    pub(in crate::session) fn notify_original(&self, work: &mut Work, has_email: bool) {
        if let Some(session) = self.link.ticket().and_then(|ticket| ticket.original) {
            work.mail(Mail::Linked { session, site: self.site, from: self.id, has_email });
        }
    }
}
