//! Offers conversations to agents, who accept, decline or miss them.
//! Invariant: a conversation is offered to one agent at a time. If several agents try to take it, the log order
//! decides.

use super::{Desk, Seat};
use crate::apply::Shard;
use crate::desk::assignment::DeskContext;
use crate::limits::REOFFER_DELAY_MS_MAX;
use crate::outcome::{ApplyError, Rejection, Reply};
use crate::state::rows::{RequestRow, RequestStateRow, Rows, TimerRow};
use crate::state::timers::TimerKey;
use proto::ids::{AgentId, SessionId, SiteId};
use proto::log::command::Mail;
use proto::model::desk::SeatState;
use proto::model::ownership::OwnerRequest;

impl Shard {
    pub(crate) fn desk_accept(
        &mut self,
        rows: &dyn Rows,
        site: SiteId,
        agent: AgentId,
        session: SessionId,
        offer: u64,
    ) -> Result<Reply, ApplyError> {
        let mut ctx = self.desk_context(rows, site)?;
        match ctx.find(session)? {
            Some(request) if request.is_accepted_by(agent, offer) => Ok(Reply::Done),
            Some(request) if request.is_offered_to(agent, offer) => {
                ctx.leave(session, &request, false)?;
                ctx.assign(session, request, agent, offer);
                // The agent has room for one more offer.
                ctx.serve(agent)?;
                Ok(Reply::Done)
            }
            _ => Ok(Reply::Rejected(Rejection::OfferGone)),
        }
    }

    pub(crate) fn desk_decline(
        &mut self,
        rows: &dyn Rows,
        site: SiteId,
        agent: AgentId,
        session: SessionId,
        offer: u64,
    ) -> Result<Reply, ApplyError> {
        let mut ctx = self.desk_context(rows, site)?;
        let request = ctx.find(session)?.filter(|request| request.is_offered_to(agent, offer));
        if let Some(request) = request {
            ctx.offer_to_next(session, request, agent, false)?;
            ctx.serve(agent)?;
        }
        Ok(Reply::Done)
    }

    pub(crate) fn desk_take(
        &mut self,
        rows: &dyn Rows,
        site: SiteId,
        agent: AgentId,
        session: SessionId,
        conversation: u64,
    ) -> Result<Reply, ApplyError> {
        let mut ctx = self.desk_context(rows, site)?;
        let request = ctx.find(session)?.filter(|request| request.conversation == conversation);
        let Some(request) = request else { return Ok(Reply::Rejected(Rejection::OfferGone)) };
        let offer = match request.place {
            RequestStateRow::Assigned { agent: assignee, .. } if assignee == agent => return Ok(Reply::Done),
            RequestStateRow::Offered { agent: offered_to, offer, .. } if offered_to == agent => offer,
            RequestStateRow::Assigned { .. } | RequestStateRow::Offered { .. } => {
                return Ok(Reply::Rejected(Rejection::OfferGone));
            }
            RequestStateRow::Queued { .. } | RequestStateRow::Deferred { .. } => {
                match ctx.desk.assignment_rejection(agent, session, request.need.channel) {
                    Some(refusal) => return Ok(Reply::Rejected(refusal)),
                    None => 0,
                }
            }
        };
        ctx.leave(session, &request, false)?;
        ctx.assign(session, request, agent, offer);
        ctx.serve(agent)?;
        Ok(Reply::Done)
    }

    /// Handles a timer of the desk. It does nothing if the conversation has changed since.
    pub(crate) fn desk_due(
        &mut self,
        rows: &dyn Rows,
        TimerKey { due_ms, site, session }: TimerKey,
        timer: TimerRow,
    ) -> Result<(), ApplyError> {
        let mut ctx = self.desk_context(rows, site)?;
        if let TimerRow::OfflineTimeout { since_ms } = timer {
            ctx.check_absence(AgentId(session.0 as u64), since_ms);
            return Ok(());
        }
        let Some(request) = ctx.find(session)? else { return Ok(()) };
        match (timer, request.place) {
            (TimerRow::OfferExpired { offer: missed }, RequestStateRow::Offered { agent, offer, .. })
                if missed == offer =>
            {
                // Set the agent to away first, or they would miss the next offers too.
                ctx.desk.change().change_seat(agent, |seat| seat.state = SeatState::Away);
                ctx.offer_to_next(session, request, agent, true)?;
                ctx.withdraw_all(agent)
            }
            (TimerRow::RetryOffer, RequestStateRow::Deferred { until_ms }) if until_ms == due_ms => {
                ctx.leave(session, &request, false)?;
                match ctx.desk.choose(&request.need, None, None) {
                    Some(agent) => ctx.offer_or_assign(session, request, agent),
                    None => ctx.enqueue(session, request),
                }
                Ok(())
            }
            _ => Ok(()),
        }
    }
}

impl Desk {
    /// After a restore, marks every agent with open conversations as offline from now on. Returns the time, agent and
    /// row of each absence timer.
    pub(crate) fn mark_all_offline(&mut self, now_ms: u64) -> Vec<(u64, AgentId, TimerRow)> {
        let busy: Vec<AgentId> = self.seats.iter().filter(|(_, seat)| seat.open > 0).map(|(agent, _)| *agent).collect();
        let since_ms = now_ms.max(1);
        for agent in &busy {
            self.change_seat(*agent, |seat| seat.offline_since_ms = since_ms);
        }
        let requeue_ms = self.rules.requeue_ms;
        let due = |agent| (since_ms.saturating_add(requeue_ms), agent, TimerRow::OfflineTimeout { since_ms });
        busy.into_iter().filter(|_| requeue_ms > 0).map(due).collect()
    }
}

impl RequestRow {
    fn is_accepted_by(&self, agent: AgentId, offer: u64) -> bool {
        offer > 0
            && matches!(self.place, RequestStateRow::Assigned { agent: by, offer: number, .. } if (by, number) == (agent, offer))
    }

    fn is_offered_to(&self, agent: AgentId, offer: u64) -> bool {
        matches!(self.place, RequestStateRow::Offered { agent: offered_to, offer: number, .. } if (offered_to, number) == (agent, offer))
    }
}

impl DeskContext<'_> {
    /// Offers a conversation to the agent for `accept_ms` milliseconds.
    pub(super) fn offer(&mut self, session: SessionId, request: RequestRow, agent: AgentId, accept_ms: u64) {
        let (offer, until_ms) = (self.desk.turn + 1, self.work.clock_ms.saturating_add(accept_ms));
        self.seat(session, RequestRow { place: RequestStateRow::Offered { agent, offer, until_ms }, ..request }, agent);
        self.desk.change().change_seat(agent, |seat| seat.offers.insert(session));
        self.timers.put(
            TimerKey { due_ms: until_ms, site: self.site, session },
            self.work.tick,
            TimerRow::OfferExpired { offer },
        );
        self.work.mail(Mail::Offered { agent, session, offer, until_ms });
    }

    /// Offers a conversation to another agent. If no other agent has capacity, sets it aside briefly so that later
    /// conversations are served. If the declining agent has no capacity either, it is queued as usual.
    fn offer_to_next(
        &mut self,
        session: SessionId,
        request: RequestRow,
        by: AgentId,
        missed: bool,
    ) -> Result<(), ApplyError> {
        self.leave(session, &request, missed)?;
        if let Some(agent) = self.desk.choose(&request.need, None, Some(by)) {
            self.offer_or_assign(session, request, agent);
            return Ok(());
        }
        self.enqueue_or_defer(session, request);
        Ok(())
    }

    /// Queues a conversation that no other agent has capacity for. If only the agent who just declined it could take
    /// it, it is set aside briefly instead.
    pub(super) fn enqueue_or_defer(&mut self, session: SessionId, request: RequestRow) {
        if self.desk.choose(&request.need, None, None).is_none() {
            return self.enqueue(session, request);
        }
        let delay_ms = match self.desk.accept_ms(&request.need) {
            0 => REOFFER_DELAY_MS_MAX,
            accept_ms => accept_ms.min(REOFFER_DELAY_MS_MAX),
        };
        let until_ms = self.work.clock_ms.saturating_add(delay_ms);
        self.desk.change().aside += 1;
        self.timers.put(TimerKey { due_ms: until_ms, site: self.site, session }, self.work.tick, TimerRow::RetryOffer);
        self.note(session, request.conversation, until_ms);
        let request = RequestRow { place: RequestStateRow::Deferred { until_ms }, ..request };
        self.requests.put((self.site, session), self.work.tick, Some(request));
    }

    /// Sets a timer for when the agent will have been offline for as long as the site's rules allow. Later calls set it
    /// for the next such interval.
    pub(super) fn start_absence_timer(&mut self, agent: AgentId) {
        let (requeue_ms, now_ms) = (self.desk.rules.requeue_ms, self.work.clock_ms);
        let Some(since_ms) = self.desk.seats.get(&agent).map(|seat| seat.offline_since_ms).filter(|_| requeue_ms > 0)
        else {
            return;
        };
        // The due time is a whole number of intervals after `since_ms`, so repeated calls set the same timer.
        let intervals = now_ms.saturating_sub(since_ms) / requeue_ms + 1;
        let due_ms = since_ms.saturating_add(requeue_ms.saturating_mul(intervals));
        let session = SessionId(agent.0.into());
        self.timers.put(
            TimerKey { due_ms, site: self.site, session },
            self.work.tick,
            TimerRow::OfflineTimeout { since_ms },
        );
    }

    /// Call this after the rules have changed.
    pub(super) fn restart_absence_timers(&mut self) {
        let offline: Vec<AgentId> = self
            .desk
            .seats
            .iter()
            .filter(|(_, seat)| seat.offline_since_ms > 0 && seat.open > 0)
            .map(|(agent, _)| *agent)
            .collect();
        offline.into_iter().for_each(|agent| self.start_absence_timer(agent));
    }

    /// Starts the absence timer for an agent who got a conversation while offline. They lose it unless they connect in
    /// time.
    pub(super) fn schedule_offline_timeout(&mut self, agent: AgentId) {
        let is_offline = self.desk.seats.get(&agent).is_some_and(|seat| seat.state == SeatState::Offline);
        if is_offline {
            let now_ms = self.work.clock_ms;
            self.desk.change().change_seat(agent, |seat| {
                if seat.offline_since_ms == 0 {
                    seat.offline_since_ms = now_ms;
                }
            });
            self.start_absence_timer(agent);
        }
    }

    /// Requeues the conversations of an agent who has been offline for too long. The check repeats while the seat has
    /// any conversations, because in-flight assignments can arrive later.
    fn check_absence(&mut self, agent: AgentId, since_ms: u64) {
        let requeue_ms = self.desk.rules.requeue_ms;
        let is_still_offline = |seat: &Seat| {
            seat.state == SeatState::Offline && seat.offline_since_ms == since_ms && seat.used_slots() > 0
        };
        if requeue_ms == 0 || !self.desk.seats.get(&agent).is_some_and(is_still_offline) {
            return;
        }
        // The site's rules may have changed since the timer was set.
        if self.work.clock_ms.saturating_sub(since_ms) >= requeue_ms {
            self.work.mail(match self.desk.ownership.is_on {
                true => Mail::ToAllOwned { agent, request: OwnerRequest::RequeueChat },
                false => Mail::OfflineTimeout { agent },
            });
        }
        self.start_absence_timer(agent);
    }

    /// Passes all offers of an unavailable agent on to other agents.
    pub(super) fn withdraw_all(&mut self, agent: AgentId) -> Result<(), ApplyError> {
        let offers = self.desk.seats.get(&agent).map(|seat| seat.offers.clone()).unwrap_or_default();
        for session in offers {
            let request = self.find(session)?;
            if let Some(request) = request
                .filter(|request| matches!(request.place, RequestStateRow::Offered { agent: offered_to, .. } if offered_to == agent))
            {
                self.offer_to_next(session, request, agent, false)?;
            }
        }
        Ok(())
    }
}
