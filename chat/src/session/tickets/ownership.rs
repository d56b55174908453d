//! A session's part in ticket ownership: it reports its load to the desk, and returns to the queue on request.
//! `desk::ownership` makes the decisions.
//! Invariant: a request that arrives after the owner or the turn has changed is ignored. A chat reports nothing while
//! its visitor is there.

use crate::apply::{Shard, Work};
use crate::archive::is_message;
use crate::earlier::OldFeature;
use crate::limits::PRECONDITION_SCAN_MAX;
use crate::outcome::{ApplyError, Reply};
use crate::session::tickets::turn::Turn;
use crate::session::{self, Session};
use crate::state::rows::{OpenRow, Rows};
use crate::state::state_hash::Note;
use proto::ids::{AgentId, SessionId};
use proto::log::command::{EventBody, Mail, Party};
use proto::model::ownership::{Load, OwnerRequest};
use proto::model::ticket::{LEFT, UNREAD};
use proto::testing::mutants::Mutant;
use proto::version::Feature;

impl Session {
    pub(crate) fn is_ticket(&self, work: &Work) -> bool {
        (self.about.channel.has_tickets() || self.has_left()) && work.has(OldFeature::Ownership)
    }

    /// Whether this is a live chat whose visitor is gone.
    pub(crate) fn has_left(&self) -> bool {
        self.mark_value(LEFT).is_some()
    }

    /// Makes a chat live again, if its visitor had left.
    pub(in crate::session) fn end_absence(&mut self, work: &mut Work) {
        if self.has_left() {
            self.clear_mark(LEFT);
            self.send_load(work, Load::Live);
        }
    }

    /// Call this after the turn or the owner has changed, and the desk was notified of that owner.
    pub(in crate::session) fn report_load(&self, work: &mut Work) {
        if self.assignee().is_none() || !self.is_ticket(work) {
            return;
        }
        let load = match self.turn() {
            Turn::Theirs => Load::Idle,
            Turn::Owed { .. } | Turn::Review { .. } => {
                Load::Active { warn_ms: self.sla_clock(work).map(|clock| clock.warn_ms) }
            }
        };
        self.send_load(work, load);
    }

    /// Whether the agent has sent no message from the event `first_seq` on, or has recalled them all. False if that is
    /// too far back to check.
    fn lacks_message_from(&self, rows: &dyn Rows, agent: AgentId, first_seq: u64) -> Result<bool, ApplyError> {
        let head = self.log.head();
        if first_seq <= self.log.archived.last() || head.saturating_sub(first_seq) > PRECONDITION_SCAN_MAX {
            return Ok(false);
        }
        for seq in first_seq..=head {
            let event = self.log.find(rows, self.id, seq)?.filter(|event| is_message(&event.body));
            if event.is_some_and(|event| event.body.message_author() == Some(Party::Agent(agent))) {
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// Whether the visitor has waited since `since_ms` or longer, and the agent has had the conversation for as long.
    fn has_waited_since(&self, rows: &dyn Rows, since_ms: u64) -> Result<bool, ApplyError> {
        if !matches!(self.turn(), Turn::Owed { since_ms: asked_ms } if asked_ms <= since_ms) {
            return Ok(false);
        }
        let last = self.find_last(rows, self.id, self.log.head(), |event| {
            event.ts_ms <= since_ms || matches!(event.body, EventBody::Assigned { .. })
        })?;
        Ok(last.is_none_or(|event| event.ts_ms <= since_ms))
    }

    fn send_load(&self, work: &mut Work, load: Load) {
        if let Some(OpenRow { number: conversation, part, agent: Some(_), .. }) = self.open {
            work.mail(Mail::Load { site: self.site, session: self.id, conversation, part, load });
        }
    }
}

impl Shard {
    /// Applies `Command::LeftChat`.
    pub(crate) fn left_chat(&mut self, rows: &dyn Rows, id: SessionId, has_left: bool) -> Result<Reply, ApplyError> {
        let work = &mut self.work;
        let Some(mut guard) = session::hold(&mut self.sessions, rows, id, work.tick)? else { return Ok(Reply::Done) };
        if guard.open.is_none() || guard.about.channel.has_tickets() || guard.has_left() == has_left {
            return Ok(Reply::Done);
        }
        work.journal.note_session(Note::Departure, id, &[2 + u64::from(has_left)]);
        let session = guard.change();
        if has_left {
            session.set_mark(LEFT, Some("true".to_owned()));
            session.report_load(work);
        } else {
            session.end_absence(work);
        }
        Ok(Reply::Done)
    }

    /// Applies `Mail::ToOwned`.
    pub(crate) fn owner_request(
        &mut self,
        rows: &dyn Rows,
        id: SessionId,
        conversation: u64,
        agent: AgentId,
        request: OwnerRequest,
    ) -> Result<(), ApplyError> {
        let work = &mut self.work;
        let Some(mut session) = session::hold(&mut self.sessions, rows, id, work.tick)? else { return Ok(()) };
        let Some(open) = session.open.filter(|open| (open.number, open.agent) == (conversation, Some(agent))) else {
            return Ok(());
        };
        let is_requeued = match request {
            OwnerRequest::ReportLoad => {
                session.report_load(work);
                false
            }
            // The desk forgets which visitors have left after a restore, and while ticket ownership is off.
            OwnerRequest::RequeueChat if session.has_left() => {
                session.report_load(work);
                false
            }
            OwnerRequest::RequeueChat => !session.is_ticket(work) || Mutant::TicketsLikeChats.is_on(),
            OwnerRequest::RequeueTicket => session.is_ticket(work),
            OwnerRequest::RequeueUnanswered { part } => open.part == part && session.turn() != Turn::Theirs,
            OwnerRequest::RequeueUnansweredChat => {
                !session.is_ticket(work) && session.lacks_message_from(rows, agent, open.first_seq)?
            }
            OwnerRequest::RequeueWaitingChat { since_ms } => {
                !session.is_ticket(work) && session.has_waited_since(rows, since_ms)?
            }
        };
        // Agents share one read cursor, and the next agent has not seen what this one has read.
        if is_requeued && work.has(Feature::DeskDefaults) && session.turn() != Turn::Theirs {
            session.change().set_mark(UNREAD, Some("true".to_owned()));
        }
        drop(session);
        if is_requeued {
            self.release(rows, id, Party::System, None)?;
        }
        Ok(())
    }
}
