//! Applies a conversation's new priority or team at the desk, and removes spam from it.
//! Invariant: a new priority changes neither a conversation's age nor its agent.

use crate::apply::Shard;
use crate::earlier::OldFeature;
use crate::outcome::ApplyError;
use crate::reports::rollup::{Scope, Tally};
use crate::state::rows::{RequestRow, RequestStateRow, RequirementsRow, Rows};
use proto::ids::{SessionId, SiteId, TeamId};
use proto::log::command::Mail;
use proto::model::desk::RoutingRequest;

impl Shard {
    /// Sets the priority to that of the request or of its route, whichever is higher. With a team, moves it there.
    pub(crate) fn reroute(
        &mut self,
        rows: &dyn Rows,
        site: SiteId,
        session: SessionId,
        conversation: u64,
        (routing, team): (&RoutingRequest, Option<TeamId>),
    ) -> Result<(), ApplyError> {
        if let Some(team) = team {
            return self.move_to_team(rows, site, (session, conversation), routing, team);
        }
        let mut ctx = self.desk_context(rows, site)?;
        let priority = ctx.desk.need(routing, session, ctx.work.version).priority;
        let is_changed =
            |request: &RequestRow| request.conversation == conversation && request.need.priority != priority;
        let Some(before) = ctx.find(session)?.filter(is_changed) else { return Ok(()) };
        let request = RequestRow { need: RequirementsRow { priority, ..before.need.clone() }, ..before };
        if matches!(before.place, RequestStateRow::Queued { .. }) {
            ctx.leave(session, &before, false)?;
            ctx.enqueue(session, request);
            // The same seats can take it as before, but a running scan may have passed its new lane.
            let desk = ctx.desk.change();
            desk.needs_rescan |= desk.scan_pending;
        } else {
            // The priority applies when the conversation returns to the queue.
            ctx.note(session, conversation, u64::from(priority));
            ctx.requests.put((site, session), ctx.work.tick, Some(request));
        }
        Ok(())
    }

    /// Moves a queued conversation to the route that its new facts match. It stays where it is if anything other than
    /// its former route has put it there.
    pub(crate) fn rematch_route(
        &mut self,
        rows: &dyn Rows,
        site: SiteId,
        session: SessionId,
        conversation: u64,
        before: &RoutingRequest,
        after: &RoutingRequest,
    ) -> Result<(), ApplyError> {
        let mut ctx = self.desk_context(rows, site)?;
        let former = ctx.desk.need(before, session, ctx.work.version);
        let need = ctx.desk.need(after, session, ctx.work.version);
        let is_waiting = |request: &RequestRow| {
            let is_queued = matches!(request.place, RequestStateRow::Queued { .. });
            is_queued && request.conversation == conversation && request.need == former && need != former
        };
        let Some(queued) = ctx.find(session)?.filter(is_waiting) else { return Ok(()) };
        ctx.work.mail(Mail::Routed { session, conversation, team: need.team });
        ctx.leave(session, &queued, false)?;
        ctx.enqueue(session, RequestRow { need, ..queued });
        ctx.serve_all()
    }

    /// Moves a conversation that had no agent when its session sent the mail.
    fn move_to_team(
        &mut self,
        rows: &dyn Rows,
        site: SiteId,
        (session, conversation): (SessionId, u64),
        routing: &RoutingRequest,
        team: TeamId,
    ) -> Result<(), ApplyError> {
        let mut ctx = self.desk_context(rows, site)?;
        let need = ctx.desk.need(routing, session, ctx.work.version);
        // The requirements name another team only if this one was removed.
        let is_changed = |request: &RequestRow| request.conversation == conversation && request.need.team != team;
        let Some(before) = ctx.find(session)?.filter(is_changed).filter(|_| need.team == team) else { return Ok(()) };
        let request = RequestRow { need, ..before.clone() };
        if let RequestStateRow::Assigned { agent, .. } = before.place {
            // The desk assigned the conversation while this mail was in flight. The session will requeue it with the
            // new team.
            ctx.note(session, conversation, u64::from(team.0));
            ctx.requests.put((site, session), ctx.work.tick, Some(request));
            ctx.work.mail(Mail::Release { session, conversation, agent });
            return Ok(());
        }
        ctx.leave(session, &before, false)?;
        ctx.enqueue(session, request);
        ctx.serve_all()
    }

    /// Removes a conversation that is spam or was merged. `desk_conversation_closed` would count it as abandoned.
    pub(crate) fn desk_discard(
        &mut self,
        rows: &dyn Rows,
        site: SiteId,
        session: SessionId,
        conversation: u64,
    ) -> Result<(), ApplyError> {
        let mut ctx = self.desk_context(rows, site)?;
        let Some(request) = ctx.find(session)?.filter(|request| request.conversation == conversation) else {
            return Ok(());
        };
        let is_new = request.part == 0 && !matches!(request.place, RequestStateRow::Assigned { .. });
        if is_new && !ctx.work.has(OldFeature::Turns) {
            ctx.work.tally(Scope::of_team(site, session, request.need.team), Tally::Closed);
        }
        ctx.forget(session, &request)?;
        ctx.fill_freed_seat(&request)
    }
}
