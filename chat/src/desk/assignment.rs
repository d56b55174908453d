//! Moves conversations through a desk: requested, assigned, queued, closed. `ranking` chooses the agent.
//! Invariant: when a command ends and no mail `Onward` is under way, no conversation waits that a seat with room could take.

use super::{Desk, Lane, Part, Seat};
use crate::apply::{Shard, Work};
use crate::desk::queue::{Queue, Waiting};
use crate::desk::queue_position::TicketCounts;
use crate::limits::LANES_PER_SITE_MAX;
use crate::outcome::{ApplyError, Rejection, Reply};
use crate::reports::rollup::{Scope, Tally};
use crate::state::cache::{Hold, Table, Weight};
use crate::state::keys;
use crate::state::rows::{self, NeedRow, PlaceRow, QueuedRow, Rows, WantRow, corrupt};
use crate::state::state_hash::Note;
use crate::state::timers::{Due, TimerQueue};
use proto::ids::{AgentId, SessionId, SiteId};
use proto::log::command::Mail;
use proto::model::desk::{Ask, SeatState};
use std::cmp::Reverse;

pub(crate) type Wants = Table<(SiteId, SessionId), Option<WantRow>>;

impl WantRow {
    /// A conversation that has no place at the desk yet.
    fn new(conversation: u64, part: u64, need: NeedRow, ticket: u64) -> WantRow {
        WantRow { conversation, need, ticket, since_ms: 0, part, place: PlaceRow::Queued { lane: 0 } }
    }
}

impl Weight for WantRow {
    fn bytes(&self) -> usize {
        size_of::<WantRow>() + self.need.skills.len() * 32
    }
}

/// A desk that a command uses, with everything that the command may change.
pub(super) struct At<'a> {
    pub site: SiteId,
    pub desk: Hold<'a, SiteId, Desk>,
    pub queue: &'a mut Queue,
    pub wants: &'a mut Wants,
    pub dues: &'a mut TimerQueue,
    pub work: &'a mut Work,
    pub rows: &'a dyn Rows,
}

impl Shard {
    pub(super) fn at_desk<'a>(&'a mut self, rows: &'a dyn Rows, site: SiteId) -> Result<At<'a>, ApplyError> {
        let desk = self.desks.hold(site, self.work.tick, || Desk::load(rows, site).map(Some))?;
        let desk = desk.expect("a desk without a row is an empty desk");
        let Shard { queue, wants, dues, work, .. } = self;
        Ok(At { site, desk, queue, wants, dues, work, rows })
    }

    /// A new conversation needs an agent.
    pub(crate) fn desk_want(
        &mut self,
        rows: &dyn Rows,
        site: SiteId,
        session: SessionId,
        conversation: u64,
        ask: &Ask,
    ) -> Result<(), ApplyError> {
        let mut at = self.at_desk(rows, site)?;
        let before = at.find(session)?;
        match &before {
            Some(want) if want.conversation >= conversation => return Ok(()),
            Some(want) => at.forget(session, want)?,
            None => {}
        }
        let ticket = at.desk.change().allocate_ticket();
        let need = at.desk.need(ask, session, at.work.version);
        at.work.tally(Scope::of_team(site, need.team), Tally::Opened);
        at.work.report_route(session, conversation, ask, need.team);
        at.begin(session, WantRow::new(conversation, 0, need, ticket), ask);
        before.map_or(Ok(()), |want| at.serve_freed(&want))
    }

    /// A conversation returns to the queue. It keeps its age, and so its place.
    pub(crate) fn desk_requeued(
        &mut self,
        rows: &dyn Rows,
        site: SiteId,
        session: SessionId,
        (conversation, part): (u64, u64),
        ask: &Ask,
    ) -> Result<(), ApplyError> {
        let mut at = self.at_desk(rows, site)?;
        let before = at.find(session)?;
        let asked = at.desk.need(ask, session, at.work.version);
        let (ticket, need) = match &before {
            Some(want) if want.conversation > conversation => return Ok(()),
            Some(want) => {
                at.forget(session, want)?;
                // The conversation only changes to another team if one was named.
                let is_named = ask.team.is_some_and(|team| at.desk.teams.contains_key(&team));
                (want.ticket, if is_named { asked } else { want.need.clone() })
            }
            None => (at.desk.change().allocate_ticket(), asked),
        };
        at.begin(session, WantRow::new(conversation, part, need, ticket), ask);
        before.map_or(Ok(()), |want| at.serve_freed(&want))
    }

    /// Transfers a conversation from the agent who has it to another one.
    pub(crate) fn desk_hand(
        &mut self,
        rows: &dyn Rows,
        site: SiteId,
        from: AgentId,
        session: SessionId,
        (conversation, part): (u64, u64),
        to: AgentId,
    ) -> Result<Reply, ApplyError> {
        let mut at = self.at_desk(rows, site)?;
        let want = at.find(session)?.filter(|want| want.conversation == conversation);
        let Some(want) = want else { return Ok(Reply::Rejected(Rejection::OfferGone)) };
        match want.place {
            PlaceRow::Assigned { agent, .. } if agent == to && (from == to || want.part == part + 1) => {
                return Ok(Reply::Done);
            }
            PlaceRow::Assigned { agent, .. } if agent == from && want.part == part => {}
            _ => return Ok(Reply::Rejected(Rejection::OfferGone)),
        }
        if let Some(refusal) = at.desk.take_refusal(to, want.need.channel) {
            return Ok(Reply::Rejected(refusal));
        }
        at.leave(session, &want, false)?;
        let (turn, part) = (at.desk.turn + 1, part + 1);
        at.seat(session, WantRow { part, place: PlaceRow::Assigned { agent: to, offer: 0, turn }, ..want }, to);
        at.work.mail(Mail::Handed { session, conversation, part, from, agent: to, turn });
        at.serve(from)?;
        Ok(Reply::Done)
    }

    /// An assignment came too late: frees the seat.
    pub(crate) fn desk_returned(
        &mut self,
        rows: &dyn Rows,
        site: SiteId,
        session: SessionId,
        returned: u64,
    ) -> Result<(), ApplyError> {
        let mut at = self.at_desk(rows, site)?;
        let is_it = |want: &WantRow| matches!(want.place, PlaceRow::Assigned { turn, .. } if turn == returned);
        let Some(want) = at.find(session)?.filter(is_it) else { return Ok(()) };
        at.forget(session, &want)?;
        at.serve_freed(&want)
    }

    /// A conversation was closed: frees its seat.
    pub(crate) fn desk_done(
        &mut self,
        rows: &dyn Rows,
        site: SiteId,
        session: SessionId,
        conversation: u64,
        was_with: Option<AgentId>,
    ) -> Result<(), ApplyError> {
        let mut at = self.at_desk(rows, site)?;
        let Some(want) = at.find(session)?.filter(|want| want.conversation == conversation) else { return Ok(()) };
        if was_with.is_none() && want.part == 0 {
            let (scope, waited_ms) =
                (Scope::of_team(site, want.need.team), at.work.clock_ms.saturating_sub(want.since_ms));
            at.work.tally(scope, Tally::Closed);
            at.work.tally(scope, Tally::Abandoned(waited_ms));
        }
        // If an assignment is on its way to the session, the session returns it, and the desk ignores that.
        at.forget(session, &want)?;
        at.serve_freed(&want)
    }

    /// An operator assigned a conversation to `agent`: it now counts for that seat, and leaves the queue.
    pub(crate) fn desk_reassigned(
        &mut self,
        rows: &dyn Rows,
        site: SiteId,
        session: SessionId,
        (conversation, part): (u64, u64),
        agent: AgentId,
    ) -> Result<(), ApplyError> {
        let mut at = self.at_desk(rows, site)?;
        let Some(want) = at.find(session)?.filter(|want| want.conversation == conversation) else { return Ok(()) };
        at.forget(session, &want)?;
        at.seat(
            session,
            WantRow { part, place: PlaceRow::Assigned { agent, offer: 0, turn: 0 }, ..want.clone() },
            agent,
        );
        at.schedule_offline_timeout(agent);
        at.serve_freed(&want)
    }

    /// The state of an agent has changed. An agent who goes offline keeps their conversations, but loses their offers.
    pub(crate) fn desk_agent_state(
        &mut self,
        rows: &dyn Rows,
        site: SiteId,
        agent: AgentId,
        state: SeatState,
    ) -> Result<(), ApplyError> {
        let mut at = self.at_desk(rows, site)?;
        if !at.desk.seats.contains_key(&agent) && !at.desk.change().make_room() {
            return Ok(());
        }
        let now_ms = at.work.clock_ms;
        let was_gone = at.desk.change().change_seat(agent, |seat| {
            let was_gone = seat.gone_ms;
            seat.state = state;
            seat.gone_ms = match state {
                SeatState::Offline if was_gone > 0 => was_gone,
                SeatState::Offline => now_ms,
                _ => 0,
            };
            was_gone
        });
        at.work.journal.note(Note::Roster, &[u64::from(site.0), agent.0, state as u64]);
        if state == SeatState::Offline && was_gone == 0 {
            at.watch_absence(agent);
        }
        match state {
            SeatState::Online => at.serve(agent),
            // The agent usually comes back in a moment, so the offers can wait.
            SeatState::Unreachable => Ok(()),
            SeatState::Offline | SeatState::Busy | SeatState::Away => at.withdraw_all(agent),
        }
    }

    /// Continues with the matching after a lane, where an earlier command had to stop.
    pub(crate) fn desk_onward(
        &mut self,
        rows: &dyn Rows,
        site: SiteId,
        urgency: u8,
        lane: u32,
    ) -> Result<(), ApplyError> {
        let mut at = self.at_desk(rows, site)?;
        at.desk.change().nudged = false;
        at.serve_from((Reverse(urgency), lane))?;
        at.restart_scan();
        Ok(())
    }
}

impl At<'_> {
    pub(super) fn find(&mut self, session: SessionId) -> Result<Option<WantRow>, ApplyError> {
        let (site, rows) = (self.site, self.rows);
        let load = || rows::read(rows, "want", &keys::want(site, session)).map(Some);
        let want = self.wants.hold((site, session), self.work.tick, load)?.and_then(|want| want.clone());
        want.iter().try_for_each(|want| rows::counted("want", &[want.ticket, want.conversation]))?;
        Ok(want)
    }

    /// Removes a conversation from the desk: from the queue, or from its agent's seat.
    pub(super) fn forget(&mut self, session: SessionId, want: &WantRow) -> Result<(), ApplyError> {
        self.wants.put((self.site, session), self.work.tick, None);
        self.leave(session, want, false)?;
        self.note(session, 0, want.ticket);
        Ok(())
    }

    /// Removes a conversation from its place at the desk. The caller puts it into a new one.
    pub(super) fn leave(&mut self, session: SessionId, want: &WantRow, missed: bool) -> Result<(), ApplyError> {
        let (site, tick) = (self.site, self.work.tick);
        let desk = self.desk.change();
        match want.place {
            PlaceRow::Queued { lane } => {
                desk.take_from(lane, want.ticket)?;
                self.queue.put((site, lane, want.ticket), tick, None);
            }
            PlaceRow::Aside { until_ms } => {
                desk.aside = desk.aside.saturating_sub(1);
                self.dues.remove(Due { due_ms: until_ms, site, session }, tick);
            }
            PlaceRow::Offered { agent, offer, until_ms } => {
                desk.change_seat(agent, |seat| {
                    seat.count(want.need.channel, -1);
                    seat.offers.remove(&session);
                });
                self.dues.remove(Due { due_ms: until_ms, site, session }, tick);
                self.work.mail(Mail::Withdrawn { agent, session, offer, missed });
            }
            PlaceRow::Assigned { agent, .. } => desk.change_seat(agent, |seat| seat.count(want.need.channel, -1)),
        }
        Ok(())
    }

    /// Puts a conversation into the lane for its needs, in the order of tickets.
    pub(super) fn enqueue(&mut self, session: SessionId, want: WantRow) {
        let desk = self.desk.change();
        desk.queue_begins(want.need.team, self.work.clock_ms);
        let (lane, need) = desk.put_into_lane(want.need, want.ticket);
        let queued = QueuedRow { session, conversation: want.conversation, since_ms: want.since_ms, part: want.part };
        self.queue.put((self.site, lane, want.ticket), self.work.tick, Some(queued));
        self.note(session, want.conversation, want.ticket);
        self.work.journal.note_bytes(Note::Lane, u64::from(lane), &proto::codec::encode_bare(&need));
        let want = WantRow { need, place: PlaceRow::Queued { lane }, ..want };
        self.wants.put((self.site, session), self.work.tick, Some(want));
    }

    /// Gives a conversation to the agent: as an offer if the team's rules say so, else at once.
    pub(super) fn give(&mut self, session: SessionId, want: WantRow, agent: AgentId) {
        match self.desk.accept_ms(&want.need) {
            0 => self.assign(session, want, agent, 0),
            accept_ms => self.offer(session, want, agent, accept_ms),
        }
    }

    /// Assigns a conversation, and tells its session. `offer`: the number of the accepted offer, or 0.
    pub(super) fn assign(&mut self, session: SessionId, want: WantRow, agent: AgentId, offer: u64) {
        let (conversation, part, team) = (want.conversation, want.part, want.need.team);
        let turn = self.desk.turn + 1;
        self.seat(session, WantRow { place: PlaceRow::Assigned { agent, offer, turn }, ..want }, agent);
        self.work.mail(Mail::Assign { session, conversation, part, agent, turn, team });
    }

    /// Gives a conversation that has no agent to the one that the desk chooses, or queues it.
    fn begin(&mut self, session: SessionId, want: WantRow, ask: &Ask) {
        let want = WantRow { since_ms: self.work.clock_ms, ..want };
        let sticky = self.desk.sticky(ask, self.work.clock_ms);
        // While the desk serves its queue step by step, new conversations must wait at the end.
        if self.desk.nudged {
            self.desk.change().again = true;
            return self.enqueue(session, want);
        }
        match self.desk.choose(&want.need, sticky, ask.but) {
            Some(agent) => self.give(session, want, agent),
            None if ask.but.is_some() => self.enqueue_or_defer(session, want),
            None => self.enqueue(session, want),
        }
    }

    /// Counts a conversation for the agent's seat.
    pub(super) fn seat(&mut self, session: SessionId, want: WantRow, agent: AgentId) {
        let desk = self.desk.change();
        desk.turn += 1;
        let turn = desk.turn;
        desk.change_seat(agent, |seat| {
            seat.count(want.need.channel, 1);
            seat.last_turn = turn;
        });
        self.note(session, want.conversation, agent.0);
        self.wants.put((self.site, session), self.work.tick, Some(want));
    }

    pub(super) fn note(&mut self, session: SessionId, conversation: u64, place: u64) {
        self.work.journal.note_session(Note::Queue, session, &[u64::from(self.site.0), conversation, place]);
    }
}

/// Used after a restore, when the desk's rows are older or newer than those of its sessions.
impl Desk {
    /// Empties the desk: all agents are offline without conversations, and the queue is empty.
    pub(crate) fn clear(&mut self) {
        for agent in self.seats.keys().copied().collect::<Vec<_>>() {
            self.change_seat(agent, Seat::clear);
        }
        for lane in std::mem::take(&mut self.lanes).into_keys() {
            self.touch(Part::Lane(lane));
        }
        self.lane_of.clear();
        (self.queued, self.aside, self.nudged) = (0, 0, false);
    }

    /// Counts a conversation for an agent's seat, even if the seat has no room.
    pub(crate) fn restore_assignment(&mut self, agent: AgentId, need: &NeedRow) {
        self.change_seat(agent, |seat| seat.count(need.channel, 1));
    }

    pub(crate) fn allocate_ticket(&mut self) -> u64 {
        let ticket = self.next_ticket;
        self.next_ticket += 1;
        ticket
    }

    /// Queues a conversation at the end. Returns its lane, its need in that lane, and its ticket.
    pub(crate) fn append_to_queue(&mut self, need: NeedRow) -> (u32, NeedRow, u64) {
        let ticket = self.allocate_ticket();
        let (lane, need) = self.put_into_lane(need, ticket);
        (lane, need, ticket)
    }
}

impl Desk {
    /// Counts a ticket in the lane for its need, and creates the lane if necessary. If the desk has too many lanes, the need loses its skills and
    /// priority. An agent without the right skills is better than none.
    fn put_into_lane(&mut self, need: NeedRow, ticket: u64) -> (u32, NeedRow) {
        let is_full = self.lanes.len() >= LANES_PER_SITE_MAX && !self.lane_of.contains_key(&need);
        let need = match is_full {
            true => NeedRow { priority: 0, skills: Vec::new(), ..need },
            false => need,
        };
        let lane = self.lane_of.get(&need).copied().unwrap_or_else(|| {
            let free = (1..).zip(self.lanes.keys()).find(|(number, lane)| number != *lane).map(|(number, _)| number);
            let number = free.unwrap_or(self.lanes.len() as u32 + 1);
            self.lane_of.insert(need.clone(), number);
            let (waiting, spread) = (Waiting::new(ticket), TicketCounts::default());
            self.lanes.insert(number, Lane { need: need.clone(), waiting, spread });
            number
        });
        let known = self.lanes.get_mut(&lane).expect("found or made above");
        known.waiting.push(ticket);
        known.spread.add(ticket);
        self.queued += 1;
        self.touch(Part::Lane(lane));
        (lane, need)
    }

    /// Removes a ticket from a lane, and removes the lane if it is empty.
    fn take_from(&mut self, number: u32, ticket: u64) -> Result<(), ApplyError> {
        let Some(lane) = self.lanes.get_mut(&number).filter(|lane| lane.waiting.queued > 0) else {
            return Err(corrupt("want", "it is queued in an empty lane"));
        };
        lane.waiting.queued -= 1;
        lane.spread.remove(ticket);
        self.queued = self.queued.saturating_sub(1);
        self.touch(Part::Lane(number));
        if self.lanes[&number].waiting.queued == 0
            && let Some(lane) = self.lanes.remove(&number)
        {
            self.lane_of.remove(&lane.need);
        }
        Ok(())
    }
}
