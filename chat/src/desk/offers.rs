//! Offers conversations to agents, who accept, decline or miss them.
//! Invariant: a conversation is offered to one agent at a time. If several agents want it, the order in the log decides.

use super::{Desk, Seat};
use crate::apply::Shard;
use crate::desk::assignment::At;
use crate::limits::ASIDE_MS_MAX;
use crate::outcome::{ApplyError, Rejection, Reply};
use crate::state::rows::{DueRow, PlaceRow, Rows, WantRow};
use crate::state::timers::Due;
use proto::ids::{AgentId, SessionId, SiteId};
use proto::log::command::Mail;
use proto::model::desk::SeatState;

impl Shard {
    pub(crate) fn desk_accept(
        &mut self,
        rows: &dyn Rows,
        site: SiteId,
        agent: AgentId,
        session: SessionId,
        offer: u64,
    ) -> Result<Reply, ApplyError> {
        let mut at = self.at_desk(rows, site)?;
        match at.find(session)? {
            Some(want) if want.is_accepted_by(agent, offer) => Ok(Reply::Done),
            Some(want) if want.is_offered_to(agent, offer) => {
                at.leave(session, &want, false)?;
                at.assign(session, want, agent, offer);
                // The agent has room for one more offer.
                at.serve(agent)?;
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
        let mut at = self.at_desk(rows, site)?;
        let want = at.find(session)?.filter(|want| want.is_offered_to(agent, offer));
        if let Some(want) = want {
            at.offer_to_next(session, want, agent, false)?;
            at.serve(agent)?;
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
        let mut at = self.at_desk(rows, site)?;
        let want = at.find(session)?.filter(|want| want.conversation == conversation);
        let Some(want) = want else { return Ok(Reply::Rejected(Rejection::OfferGone)) };
        let offer = match want.place {
            PlaceRow::Assigned { agent: holder, .. } if holder == agent => return Ok(Reply::Done),
            PlaceRow::Offered { agent: asked, offer, .. } if asked == agent => offer,
            PlaceRow::Assigned { .. } | PlaceRow::Offered { .. } => return Ok(Reply::Rejected(Rejection::OfferGone)),
            PlaceRow::Queued { .. } | PlaceRow::Aside { .. } => match at.desk.take_refusal(agent, want.need.channel) {
                Some(refusal) => return Ok(Reply::Rejected(refusal)),
                None => 0,
            },
        };
        at.leave(session, &want, false)?;
        at.assign(session, want, agent, offer);
        at.serve(agent)?;
        Ok(Reply::Done)
    }

    /// Handles a timer of the desk. It does nothing if the conversation has changed since.
    pub(crate) fn desk_due(
        &mut self,
        rows: &dyn Rows,
        Due { due_ms, site, session }: Due,
        what: DueRow,
    ) -> Result<(), ApplyError> {
        let mut at = self.at_desk(rows, site)?;
        if let DueRow::Absent { since_ms } = what {
            at.absent(AgentId(session.0 as u64), since_ms);
            return Ok(());
        }
        let Some(want) = at.find(session)? else { return Ok(()) };
        match (what, want.place) {
            (DueRow::Missed { offer: missed }, PlaceRow::Offered { agent, offer, .. }) if missed == offer => {
                // The agent is set to away first. Otherwise they would miss the next offers too.
                at.desk.change().change_seat(agent, |seat| seat.state = SeatState::Away);
                at.offer_to_next(session, want, agent, true)?;
                at.withdraw_all(agent)
            }
            (DueRow::Again, PlaceRow::Aside { until_ms }) if until_ms == due_ms => {
                at.leave(session, &want, false)?;
                match at.desk.choose(&want.need, None, None) {
                    Some(agent) => at.give(session, want, agent),
                    None => at.enqueue(session, want),
                }
                Ok(())
            }
            _ => Ok(()),
        }
    }
}

impl Desk {
    /// After a restore, marks every agent with open conversations as offline since now. Returns the timers that check their absence: time, agent and
    /// row.
    pub(crate) fn mark_all_offline(&mut self, now_ms: u64) -> Vec<(u64, AgentId, DueRow)> {
        let busy: Vec<AgentId> = self.seats.iter().filter(|(_, seat)| seat.open > 0).map(|(agent, _)| *agent).collect();
        let since_ms = now_ms.max(1);
        for agent in &busy {
            self.change_seat(*agent, |seat| seat.gone_ms = since_ms);
        }
        let requeue_ms = self.rules.requeue_ms;
        let due = |agent| (since_ms.saturating_add(requeue_ms), agent, DueRow::Absent { since_ms });
        busy.into_iter().filter(|_| requeue_ms > 0).map(due).collect()
    }
}

impl WantRow {
    fn is_accepted_by(&self, agent: AgentId, offer: u64) -> bool {
        offer > 0 && matches!(self.place, PlaceRow::Assigned { agent: by, offer: of, .. } if (by, of) == (agent, offer))
    }

    fn is_offered_to(&self, agent: AgentId, offer: u64) -> bool {
        matches!(self.place, PlaceRow::Offered { agent: asked, offer: of, .. } if (asked, of) == (agent, offer))
    }
}

impl At<'_> {
    /// Offers a conversation to the agent for this time.
    pub(super) fn offer(&mut self, session: SessionId, want: WantRow, agent: AgentId, accept_ms: u64) {
        let (offer, until_ms) = (self.desk.turn + 1, self.work.clock_ms.saturating_add(accept_ms));
        self.seat(session, WantRow { place: PlaceRow::Offered { agent, offer, until_ms }, ..want }, agent);
        self.desk.change().change_seat(agent, |seat| seat.offers.insert(session));
        self.dues.put(Due { due_ms: until_ms, site: self.site, session }, self.work.tick, DueRow::Missed { offer });
        self.work.mail(Mail::Offered { agent, session, offer, until_ms });
    }

    /// Offers a conversation to another agent. If nobody else has room, sets it aside for a while, so that those behind it are served. If not even
    /// the agent who declined could take it, it is queued as usual.
    fn offer_to_next(
        &mut self,
        session: SessionId,
        want: WantRow,
        by: AgentId,
        missed: bool,
    ) -> Result<(), ApplyError> {
        self.leave(session, &want, missed)?;
        if let Some(agent) = self.desk.choose(&want.need, None, Some(by)) {
            self.give(session, want, agent);
            return Ok(());
        }
        self.enqueue_or_defer(session, want);
        Ok(())
    }

    /// Queues a conversation that nobody else has room for. If only the agent who just declined it could take it, it is set aside for a while
    /// instead.
    pub(super) fn enqueue_or_defer(&mut self, session: SessionId, want: WantRow) {
        if self.desk.choose(&want.need, None, None).is_none() {
            return self.enqueue(session, want);
        }
        let aside_ms = match self.desk.accept_ms(&want.need) {
            0 => ASIDE_MS_MAX,
            accept_ms => accept_ms.min(ASIDE_MS_MAX),
        };
        let until_ms = self.work.clock_ms.saturating_add(aside_ms);
        self.desk.change().aside += 1;
        self.dues.put(Due { due_ms: until_ms, site: self.site, session }, self.work.tick, DueRow::Again);
        self.note(session, want.conversation, until_ms);
        let want = WantRow { place: PlaceRow::Aside { until_ms }, ..want };
        self.wants.put((self.site, session), self.work.tick, Some(want));
    }

    /// Sets a timer for when the agent has been offline for as long as the site's rules allow. Later calls repeat it after each such time.
    pub(super) fn watch_absence(&mut self, agent: AgentId) {
        let (requeue_ms, now_ms) = (self.desk.rules.requeue_ms, self.work.clock_ms);
        let Some(since_ms) = self.desk.seats.get(&agent).map(|seat| seat.gone_ms).filter(|_| requeue_ms > 0) else {
            return;
        };
        // The times are multiples since `since_ms`. So repeated calls set the same timer, not several ones.
        let times = now_ms.saturating_sub(since_ms) / requeue_ms + 1;
        let due_ms = since_ms.saturating_add(requeue_ms.saturating_mul(times));
        let session = SessionId(agent.0.into());
        self.dues.put(Due { due_ms, site: self.site, session }, self.work.tick, DueRow::Absent { since_ms });
    }

    /// An agent who got a conversation while offline also loses it, unless they come online in time.
    pub(super) fn schedule_offline_timeout(&mut self, agent: AgentId) {
        let is_gone = self.desk.seats.get(&agent).is_some_and(|seat| seat.state == SeatState::Offline);
        if is_gone {
            let now_ms = self.work.clock_ms;
            self.desk.change().change_seat(agent, |seat| {
                if seat.gone_ms == 0 {
                    seat.gone_ms = now_ms;
                }
            });
            self.watch_absence(agent);
        }
    }

    /// Takes the conversations from an agent who has been offline for too long. The check is repeated as long as the seat has any, because
    /// assignments that were under way arrive later.
    fn absent(&mut self, agent: AgentId, since_ms: u64) {
        let requeue_ms = self.desk.rules.requeue_ms;
        let is_away = |seat: &Seat| seat.state == SeatState::Offline && seat.gone_ms == since_ms && seat.open > 0;
        if requeue_ms == 0 || !self.desk.seats.get(&agent).is_some_and(is_away) {
            return;
        }
        // The site's rules may have changed since the timer was set.
        if self.work.clock_ms.saturating_sub(since_ms) >= requeue_ms {
            self.work.mail(Mail::Absent { agent });
        }
        self.watch_absence(agent);
    }

    /// Passes on all offers of an agent who takes no conversations now.
    pub(super) fn withdraw_all(&mut self, agent: AgentId) -> Result<(), ApplyError> {
        let offers = self.desk.seats.get(&agent).map(|seat| seat.offers.clone()).unwrap_or_default();
        for session in offers {
            let want = self.find(session)?;
            if let Some(want) =
                want.filter(|want| matches!(want.place, PlaceRow::Offered { agent: asked, .. } if asked == agent))
            {
                self.offer_to_next(session, want, agent, false)?;
            }
        }
        Ok(())
    }
}
