//! Links a thread to the conversation from which it arose: a forward, or an answer from an unknown address.
//! Invariant: a link changes no audience. It only shows agents both threads, and brings the original back to them.

use crate::apply::{Shard, Work};
use crate::outcome::{ApplyError, Reply};
use crate::session::ticket_state::push_newest;
use crate::session::{self, Session};
use crate::state::rows::Rows;
use proto::ids::{SessionId, SiteId};
use proto::log::command::{Mail, Party};
use proto::model::action::Act;
use proto::model::thread::ThreadOrigin;
use proto::model::ticket::SPAM;

/// How many linked threads a conversation lists.
const LINKED_MAX: usize = 50;

impl Shard {
    /// Applies `ThreadChange::Link`.
    pub(super) fn link_thread(
        &mut self,
        rows: &dyn Rows,
        id: SessionId,
        origin: ThreadOrigin,
    ) -> Result<Reply, ApplyError> {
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
        let Some(mut guard) = guard.filter(|session| session.site == site && session.conversations > 0) else {
            return Ok(());
        };
        let session = guard.change();
        let Some(ticket) = session.change_ticket(work) else { return Ok(()) };
        ticket.linked.retain(|known| *known != from);
        push_newest(&mut ticket.linked, from, LINKED_MAX);
        let text =
            if has_email { "A linked conversation has a new email." } else { "A side conversation was started." };
        session.log_act(id, work, Party::System, Act::Note { text: text.to_owned(), mentions: Vec::new() });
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

impl Session {
    pub(crate) fn is_side(&self) -> bool {
        self.link.ticket().is_some_and(|ticket| ticket.is_side)
    }

    /// The original, if there is one, and the threads that arose from this conversation.
    pub(super) fn linked_sessions(&self) -> Vec<SessionId> {
        self.link
            .ticket()
            .into_iter()
            .flat_map(|ticket| ticket.original.iter().chain(&ticket.linked))
            .copied()
            .collect()
    }

    pub(super) fn notify_original(&self, work: &mut Work, has_email: bool) {
        if let Some(session) = self.link.ticket().and_then(|ticket| ticket.original) {
            work.mail(Mail::Linked { session, site: self.site, from: self.id, has_email });
        }
    }
}
