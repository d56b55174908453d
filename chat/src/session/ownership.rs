//! A session's part in ticket ownership: it reports its load to the desk, and returns to the queue on request.
//! `desk::ownership` makes the decisions.
//! Invariant: a request that arrives after the owner or the turn has changed is ignored. Live chats report nothing.

use crate::apply::{Shard, Work};
use crate::outcome::ApplyError;
use crate::session::turn::Turn;
use crate::session::{self, Session};
use crate::state::rows::Rows;
use proto::ids::{AgentId, SessionId};
use proto::log::command::{Mail, Party};
use proto::model::ownership::{Load, OwnerRequest};
use proto::testing::mutants::Mutant;
use proto::version::Feature;

impl Session {
    pub(crate) fn is_ticket(&self, work: &Work) -> bool {
        self.about.channel.has_tickets() && work.has(Feature::Ownership)
    }

    /// Call this after the turn or the owner has changed, and the desk was notified of that owner.
    pub(super) fn report_load(&self, work: &mut Work) {
        let Some(open) = self.open.filter(|open| open.agent.is_some() && self.is_ticket(work)) else { return };
        let load = match self.turn() {
            Turn::Theirs => Load::Idle,
            Turn::Owed { .. } | Turn::Review { .. } => {
                Load::Active { warn_ms: self.sla_clock(work).map(|clock| clock.warn_ms) }
            }
        };
        work.mail(Mail::Load { site: self.site, session: self.id, conversation: open.number, part: open.part, load });
    }
}

impl Shard {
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
        let Some(session) = session::hold(&mut self.sessions, rows, id, work.tick)? else { return Ok(()) };
        let Some(open) = session.open.filter(|open| (open.number, open.agent) == (conversation, Some(agent))) else {
            return Ok(());
        };
        let is_requeued = match request {
            OwnerRequest::ReportLoad => {
                session.report_load(work);
                false
            }
            OwnerRequest::RequeueChat => !session.is_ticket(work) || Mutant::TicketsLikeChats.is_on(),
            OwnerRequest::RequeueTicket => session.is_ticket(work),
            OwnerRequest::RequeueUnanswered { part } => open.part == part && session.turn() != Turn::Theirs,
        };
        drop(session);
        if is_requeued {
            self.release(rows, id, Party::System, None)?;
        }
        Ok(())
    }
}
