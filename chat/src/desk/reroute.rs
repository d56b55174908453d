//! Applies a conversation's new priority at the desk, and removes spam from it.
//! Invariant: a new priority changes neither a conversation's age nor its agent.

use crate::apply::Shard;
use crate::outcome::ApplyError;
use crate::reports::rollup::{Scope, Tally};
use crate::state::rows::{RequestRow, RequestStateRow, RequirementsRow, Rows};
use proto::ids::{SessionId, SiteId};
use proto::model::desk::RoutingRequest;

impl Shard {
    /// Sets the priority to that of the request or of its route, whichever is higher.
    pub(crate) fn reroute(
        &mut self,
        rows: &dyn Rows,
        site: SiteId,
        session: SessionId,
        conversation: u64,
        routing: &RoutingRequest,
    ) -> Result<(), ApplyError> {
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

    /// Removes a conversation that is spam. `desk_conversation_closed` would count it as abandoned.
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
        if request.part == 0 && !matches!(request.place, RequestStateRow::Assigned { .. }) {
            ctx.work.tally(Scope::of_team(site, request.need.team), Tally::Closed);
        }
        ctx.forget(session, &request)?;
        ctx.fill_freed_seat(&request)
    }
}
