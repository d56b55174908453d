//! Moves conversations through a desk as they are requested, assigned, queued and closed. `ranking` chooses the agent.
//! Invariant: when a command ends and no `ContinueMatching` mail is in flight, no queued conversation could go to an
//! agent with spare capacity.

use super::ownership::Attendance;
use super::{Desk, Lane, Part, Seat};
use crate::apply::{Shard, Work};
use crate::desk::queue::{Queue, Waiting};
use crate::desk::queue_position::TicketCounts;
use crate::earlier::OldFeature;
use crate::limits::LANES_PER_SITE_MAX;
use crate::outcome::{ApplyError, Rejection, Reply};
use crate::reports::rollup::{Scope, Tally};
use crate::state::cache::{EntryGuard, MemorySize, Table};
use crate::state::keys;
use crate::state::rows::{self, QueuedRow, RequestRow, RequestStateRow, RequirementsRow, Rows, corrupt};
use crate::state::state_hash::Note;
use crate::state::timers::{TimerKey, TimerQueue};
use proto::ids::{AgentId, SessionId, SiteId};
use proto::log::command::Mail;
use proto::model::desk::{RoutingRequest, SeatState};
use proto::model::ticket_move::{Continuation, TicketMessage};
use proto::version::Feature;
use std::cmp::Reverse;

pub(crate) type Requests = Table<(SiteId, SessionId), Option<RequestRow>>;

impl RequestRow {
    /// Creates the request for a conversation that the desk has not placed yet.
    fn new(conversation: u64, part: u64, need: RequirementsRow, ticket: u64) -> RequestRow {
        RequestRow { conversation, need, ticket, since_ms: 0, part, place: RequestStateRow::Queued { lane: 0 } }
    }
}

impl MemorySize for RequestRow {
    fn bytes(&self) -> usize {
        size_of::<RequestRow>() + self.need.skills.len() * 32
    }
}

/// A desk that a command is using, together with everything else that the command may change.
pub(super) struct DeskContext<'a> {
    pub site: SiteId,
    pub desk: EntryGuard<'a, SiteId, Desk>,
    pub queue: &'a mut Queue,
    pub requests: &'a mut Requests,
    pub timers: &'a mut TimerQueue,
    pub work: &'a mut Work,
    pub rows: &'a dyn Rows,
}

impl Shard {
    pub(super) fn desk_context<'a>(
        &'a mut self,
        rows: &'a dyn Rows,
        site: SiteId,
    ) -> Result<DeskContext<'a>, ApplyError> {
        let desk = self.desks.hold(site, self.work.tick, || Desk::load(rows, site, self.work.version).map(Some))?;
        let desk = desk.expect("a desk without a row is an empty desk");
        let Shard { queue, requests, timers, work, .. } = self;
        Ok(DeskContext { site, desk, queue, requests, timers, work, rows })
    }

    /// Handles a new conversation's request for an agent.
    pub(crate) fn desk_request_assignment(
        &mut self,
        rows: &dyn Rows,
        site: SiteId,
        session: SessionId,
        conversation: u64,
        routing: &RoutingRequest,
    ) -> Result<(), ApplyError> {
        let mut ctx = self.desk_context(rows, site)?;
        let before = ctx.find(session)?;
        match &before {
            Some(request) if request.conversation >= conversation => return Ok(()),
            Some(request) => ctx.forget(session, request)?,
            None => {}
        }
        let ticket = ctx.desk.change().allocate_ticket();
        let need = ctx.desk.need(routing, session, ctx.work.version);
        if !ctx.work.has(Feature::ReportCorrections) {
            ctx.work.tally(Scope::of_team(site, session, need.team), Tally::Opened);
        }
        ctx.work.report_route(session, conversation, routing, need.team);
        ctx.begin(session, RequestRow::new(conversation, 0, need, ticket), routing);
        before.map_or(Ok(()), |request| ctx.fill_freed_seat(&request))?;
        drop(ctx);
        if self.work.has(OldFeature::BotNumbers) {
            self.ensure_number(rows, site, session, conversation)
        } else {
            self.issue_number(rows, site, session, conversation)
        }
    }

    /// Returns a conversation to the queue. It keeps its ticket, and therefore its position.
    pub(crate) fn desk_requeued(
        &mut self,
        rows: &dyn Rows,
        site: SiteId,
        session: SessionId,
        (conversation, part): (u64, u64),
        routing: &RoutingRequest,
    ) -> Result<(), ApplyError> {
        let mut ctx = self.desk_context(rows, site)?;
        let before = ctx.find(session)?;
        let requested_need = ctx.desk.need(routing, session, ctx.work.version);
        let (ticket, need) = match &before {
            Some(request) if request.conversation > conversation => return Ok(()),
            Some(request) => {
                ctx.forget(session, request)?;
                // The conversation moves to another team only if the request names one.
                let names_team = routing.team.is_some_and(|team| ctx.desk.teams.contains_key(&team));
                (request.ticket, if names_team { requested_need } else { request.need.clone() })
            }
            None => (ctx.desk.change().allocate_ticket(), requested_need),
        };
        ctx.begin(session, RequestRow::new(conversation, part, need, ticket), routing);
        before.map_or(Ok(()), |request| ctx.fill_freed_seat(&request))?;
        drop(ctx);
        self.ensure_number(rows, site, session, conversation)
    }

    /// Applies `Mail::Continued`.
    pub(crate) fn desk_continued(
        &mut self,
        rows: &dyn Rows,
        site: SiteId,
        new: &Continuation,
    ) -> Result<(), ApplyError> {
        if new.has_bot {
            return self.move_number(rows, site, new);
        }
        let Continuation { from, from_conversation, session, conversation, part, agent, .. } = *new;
        let mut ctx = self.desk_context(rows, site)?;
        let before = ctx.find(from)?.filter(|request| request.conversation == from_conversation);
        let request = match &before {
            Some(request) => {
                ctx.forget(from, request)?;
                let need = RequirementsRow { channel: new.request.channel, ..request.need.clone() };
                RequestRow { conversation, part, need, ..request.clone() }
            }
            None => {
                let need = ctx.desk.need(&new.request, session, ctx.work.version);
                let ticket = ctx.desk.change().allocate_ticket();
                RequestRow { since_ms: ctx.work.clock_ms, ..RequestRow::new(conversation, part, need, ticket) }
            }
        };
        let outdated = ctx.find(session)?;
        if let Some(outdated) = &outdated {
            ctx.forget(session, outdated)?;
        }
        if let Some(agent) = agent {
            ctx.seat(
                session,
                RequestRow { place: RequestStateRow::Assigned { agent, offer: 0, turn: 0 }, ..request },
                agent,
            );
            ctx.schedule_offline_timeout(agent);
        } else {
            ctx.place(session, request, &new.request);
        }
        before.iter().chain(&outdated).try_for_each(|request| ctx.fill_freed_seat(request))?;
        // The earlier session's own mails may arrive after this one. Its answer removes what they add.
        let message = Box::new(TicketMessage::Continued { conversation: from_conversation });
        ctx.work.mail(Mail::Ticket { session: from, site, from: session, message });
        drop(ctx);
        self.move_number(rows, site, new)
    }

    /// Transfers a conversation from its current agent to another one.
    pub(crate) fn desk_transfer(
        &mut self,
        rows: &dyn Rows,
        site: SiteId,
        from: AgentId,
        session: SessionId,
        (conversation, part): (u64, u64),
        to: AgentId,
    ) -> Result<Reply, ApplyError> {
        let mut ctx = self.desk_context(rows, site)?;
        let request = ctx.find(session)?.filter(|request| request.conversation == conversation);
        let Some(request) = request else { return Ok(Reply::Rejected(Rejection::OfferGone)) };
        match request.place {
            RequestStateRow::Assigned { agent, .. } if agent == to && (from == to || request.part == part + 1) => {
                return Ok(Reply::Done);
            }
            RequestStateRow::Assigned { agent, .. } if agent == from && request.part == part => {}
            _ => return Ok(Reply::Rejected(Rejection::OfferGone)),
        }
        if let Some(refusal) = ctx.desk.assignment_rejection(to, session, request.need.channel) {
            return Ok(Reply::Rejected(refusal));
        }
        ctx.leave(session, &request, false)?;
        let (turn, part) = (ctx.desk.turn + 1, part + 1);
        ctx.seat(
            session,
            RequestRow { part, place: RequestStateRow::Assigned { agent: to, offer: 0, turn }, ..request },
            to,
        );
        ctx.work.mail(Mail::Transferred { session, conversation, part, from, agent: to, turn });
        ctx.serve(from)?;
        Ok(Reply::Done)
    }

    /// Frees the seat after an assignment reached its session too late.
    pub(crate) fn desk_assignment_rejected(
        &mut self,
        rows: &dyn Rows,
        site: SiteId,
        session: SessionId,
        rejected_turn: u64,
    ) -> Result<(), ApplyError> {
        let mut ctx = self.desk_context(rows, site)?;
        let is_match = |request: &RequestRow| matches!(request.place, RequestStateRow::Assigned { turn, .. } if turn == rejected_turn);
        let Some(request) = ctx.find(session)?.filter(is_match) else { return Ok(()) };
        ctx.forget(session, &request)?;
        ctx.fill_freed_seat(&request)
    }

    /// Frees the seat of a closed conversation.
    pub(crate) fn desk_conversation_closed(
        &mut self,
        rows: &dyn Rows,
        site: SiteId,
        session: SessionId,
        conversation: u64,
        assignee: Option<AgentId>,
    ) -> Result<(), ApplyError> {
        let mut ctx = self.desk_context(rows, site)?;
        let Some(request) = ctx.find(session)?.filter(|request| request.conversation == conversation) else {
            return Ok(());
        };
        if assignee.is_none() && request.part == 0 {
            let (scope, waited_ms) =
                (Scope::of_team(site, session, request.need.team), ctx.work.clock_ms.saturating_sub(request.since_ms));
            ctx.work.tally(scope, Tally::Closed);
            ctx.work.tally(scope, Tally::Abandoned(waited_ms));
        }
        // If an assignment is still in flight, the session will reject it, and the desk will ignore the rejection.
        ctx.forget(session, &request)?;
        ctx.fill_freed_seat(&request)
    }

    /// Handles an operator's assignment to `agent`. The conversation leaves the queue and counts toward that agent's
    /// seat.
    pub(crate) fn desk_reassigned(
        &mut self,
        rows: &dyn Rows,
        site: SiteId,
        session: SessionId,
        (conversation, part): (u64, u64),
        agent: AgentId,
    ) -> Result<(), ApplyError> {
        let mut ctx = self.desk_context(rows, site)?;
        let Some(request) = ctx.find(session)?.filter(|request| request.conversation == conversation) else {
            return Ok(());
        };
        ctx.forget(session, &request)?;
        ctx.seat(
            session,
            RequestRow { part, place: RequestStateRow::Assigned { agent, offer: 0, turn: 0 }, ..request.clone() },
            agent,
        );
        ctx.schedule_offline_timeout(agent);
        ctx.fill_freed_seat(&request)
    }

    /// Updates an agent's state. An agent who goes offline keeps their conversations, but loses their offers.
    pub(crate) fn desk_agent_state(
        &mut self,
        rows: &dyn Rows,
        site: SiteId,
        agent: AgentId,
        state: SeatState,
    ) -> Result<(), ApplyError> {
        let mut ctx = self.desk_context(rows, site)?;
        if !ctx.desk.seats.contains_key(&agent) && !ctx.desk.change().make_room() {
            return Ok(());
        }
        if ctx.work.has(Feature::DeskDefaults) {
            // Losing the connection must not make an away agent look present.
            let is_away = ctx.desk.seats.get(&agent).is_some_and(|seat| seat.state == SeatState::Away);
            if is_away && state == SeatState::Unreachable {
                return Ok(());
            }
            if state == SeatState::Away {
                ctx.schedule_owner_check();
            }
        }
        let now_ms = ctx.work.clock_ms;
        let previous_ms = ctx.desk.change().change_seat(agent, |seat| {
            let previous_ms = seat.offline_since_ms;
            seat.state = state;
            if state != SeatState::Offline {
                seat.attendance =
                    Attendance { is_out_of_office: seat.attendance.is_out_of_office, ..Attendance::default() };
            }
            seat.offline_since_ms = match state {
                SeatState::Offline if previous_ms > 0 => previous_ms,
                SeatState::Offline => now_ms,
                _ => 0,
            };
            previous_ms
        });
        ctx.work.journal.note(Note::Roster, &[u64::from(site.0), agent.0, state as u64]);
        if state == SeatState::Offline && previous_ms == 0 {
            ctx.start_absence_timer(agent);
        }
        match state {
            SeatState::Online => {
                ctx.schedule_owner_check();
                ctx.serve(agent)
            }
            // The agent usually reconnects within moments, so keep their offers.
            SeatState::Unreachable => Ok(()),
            SeatState::Offline | SeatState::Busy | SeatState::Away => ctx.withdraw_all(agent),
        }
    }

    /// Resumes matching at the lane where an earlier command had to stop.
    pub(crate) fn desk_continue_matching(
        &mut self,
        rows: &dyn Rows,
        site: SiteId,
        urgency: u8,
        lane: u32,
    ) -> Result<(), ApplyError> {
        let mut ctx = self.desk_context(rows, site)?;
        ctx.desk.change().scan_pending = false;
        ctx.serve_from((Reverse(urgency), lane))?;
        ctx.restart_scan();
        Ok(())
    }
}

impl DeskContext<'_> {
    pub(super) fn find(&mut self, session: SessionId) -> Result<Option<RequestRow>, ApplyError> {
        let (site, rows) = (self.site, self.rows);
        let load = || rows::read(rows, "want", &keys::request(site, session)).map(Some);
        let request = self.requests.hold((site, session), self.work.tick, load)?.and_then(|request| request.clone());
        request.iter().try_for_each(|request| rows::check_counters("want", &[request.ticket, request.conversation]))?;
        Ok(request)
    }

    /// Removes a conversation from the desk, whether it is queued or assigned.
    pub(super) fn forget(&mut self, session: SessionId, request: &RequestRow) -> Result<(), ApplyError> {
        self.requests.put((self.site, session), self.work.tick, None);
        self.leave(session, request, false)?;
        self.note(session, 0, request.ticket);
        Ok(())
    }

    /// Removes a conversation from its current place at the desk. The caller must put it in a new one.
    pub(super) fn leave(&mut self, session: SessionId, request: &RequestRow, missed: bool) -> Result<(), ApplyError> {
        let (site, tick) = (self.site, self.work.tick);
        let desk = self.desk.change();
        desk.put_ticket(session, None);
        match request.place {
            RequestStateRow::Queued { lane } => {
                desk.take_from(lane, request.ticket)?;
                self.queue.put((site, lane, request.ticket), tick, None);
            }
            RequestStateRow::Deferred { until_ms } => {
                desk.aside = desk.aside.saturating_sub(1);
                self.timers.remove(TimerKey { due_ms: until_ms, site, session }, tick);
            }
            RequestStateRow::Offered { agent, offer, until_ms } => {
                desk.change_seat(agent, |seat| {
                    seat.count(request.need.channel, -1);
                    seat.offers.remove(&session);
                });
                self.timers.remove(TimerKey { due_ms: until_ms, site, session }, tick);
                self.work.mail(Mail::OfferWithdrawn { agent, session, offer, missed });
            }
            RequestStateRow::Assigned { agent, .. } => {
                desk.change_seat(agent, |seat| seat.count(request.need.channel, -1))
            }
        }
        Ok(())
    }

    /// Adds a conversation to the lane for its requirements, in ticket order.
    pub(super) fn enqueue(&mut self, session: SessionId, request: RequestRow) {
        let desk = self.desk.change();
        desk.start_drain_clock(request.need.team, self.work.clock_ms);
        let (lane, need) = desk.put_into_lane(request.need, request.ticket);
        let queued =
            QueuedRow { session, conversation: request.conversation, since_ms: request.since_ms, part: request.part };
        self.queue.put((self.site, lane, request.ticket), self.work.tick, Some(queued));
        self.note(session, request.conversation, request.ticket);
        self.work.journal.note_bytes(Note::Lane, u64::from(lane), &proto::codec::encode_bare(&need));
        let request = RequestRow { need, place: RequestStateRow::Queued { lane }, ..request };
        self.requests.put((self.site, session), self.work.tick, Some(request));
    }

    /// Offers a conversation to the agent if the team's rules require it, and otherwise assigns it immediately.
    pub(super) fn offer_or_assign(&mut self, session: SessionId, request: RequestRow, agent: AgentId) {
        match self.desk.accept_ms(&request.need) {
            0 => self.assign(session, request, agent, 0),
            accept_ms => self.offer(session, request, agent, accept_ms),
        }
    }

    /// Assigns a conversation and notifies its session. `offer` is the number of the accepted offer, or 0.
    pub(super) fn assign(&mut self, session: SessionId, request: RequestRow, agent: AgentId, offer: u64) {
        let (conversation, part, team) = (request.conversation, request.part, request.need.team);
        let turn = self.desk.turn + 1;
        self.seat(session, RequestRow { place: RequestStateRow::Assigned { agent, offer, turn }, ..request }, agent);
        self.work.mail(Mail::Assign { session, conversation, part, agent, turn, team });
    }

    /// Routes an unassigned conversation to the agent that the desk chooses, or queues it.
    fn begin(&mut self, session: SessionId, request: RequestRow, routing: &RoutingRequest) {
        self.place(session, RequestRow { since_ms: self.work.clock_ms, ..request }, routing);
    }

    fn place(&mut self, session: SessionId, request: RequestRow, routing: &RoutingRequest) {
        if let Some(owner) = self.desk.returning_owner(routing, self.work.clock_ms) {
            return self.assign(session, request, owner, 0);
        }
        let sticky_agent = self.desk.sticky_agent(routing, self.work.clock_ms);
        // While the desk is draining its queue in batches, new conversations must join the end of the queue.
        if self.desk.scan_pending {
            self.desk.change().needs_rescan = true;
            return self.enqueue(session, request);
        }
        match self.desk.choose(&request.need, sticky_agent, routing.avoid_agent) {
            Some(agent) => self.offer_or_assign(session, request, agent),
            None if routing.avoid_agent.is_some() => self.enqueue_or_defer(session, request),
            None => self.enqueue(session, request),
        }
    }

    /// Counts a conversation toward the agent's seat.
    pub(super) fn seat(&mut self, session: SessionId, request: RequestRow, agent: AgentId) {
        let desk = self.desk.change();
        desk.turn += 1;
        let turn = desk.turn;
        desk.change_seat(agent, |seat| {
            seat.count(request.need.channel, 1);
            seat.last_turn = turn;
        });
        desk.track(session, &request, agent);
        self.note(session, request.conversation, agent.0);
        self.requests.put((self.site, session), self.work.tick, Some(request));
    }

    pub(super) fn note(&mut self, session: SessionId, conversation: u64, place: u64) {
        self.work.journal.note_session(Note::Queue, session, &[u64::from(self.site.0), conversation, place]);
    }
}

/// These methods run after a restore, when the desk's rows may be older or newer than those of its sessions.
impl Desk {
    /// Empties the queue, and sets all agents offline without conversations.
    pub(crate) fn clear(&mut self) {
        self.forget_tickets();
        for agent in self.seats.keys().copied().collect::<Vec<_>>() {
            self.change_seat(agent, Seat::clear);
        }
        for lane in std::mem::take(&mut self.lanes).into_keys() {
            self.touch(Part::Lane(lane));
        }
        self.lane_of.clear();
        (self.queued, self.aside, self.scan_pending) = (0, 0, false);
    }

    /// Counts a conversation toward an agent's seat, even if the seat is full.
    pub(crate) fn restore_assignment(&mut self, agent: AgentId, need: &RequirementsRow) {
        self.change_seat(agent, |seat| seat.count(need.channel, 1));
    }

    pub(crate) fn allocate_ticket(&mut self) -> u64 {
        let ticket = self.next_ticket;
        self.next_ticket += 1;
        ticket
    }

    /// Adds a conversation to the end of the queue. Returns its lane, its requirements in that lane, and its ticket.
    pub(crate) fn append_to_queue(&mut self, need: RequirementsRow) -> (u32, RequirementsRow, u64) {
        let ticket = self.allocate_ticket();
        let (lane, need) = self.put_into_lane(need, ticket);
        (lane, need, ticket)
    }
}

impl Desk {
    /// Counts a ticket in the lane for `need`, creating the lane if necessary. If the desk has too many lanes, the
    /// skills and priority are dropped, because an agent without the right skills is better than no agent.
    fn put_into_lane(&mut self, need: RequirementsRow, ticket: u64) -> (u32, RequirementsRow) {
        let is_full = self.lanes.len() >= LANES_PER_SITE_MAX && !self.lane_of.contains_key(&need);
        let need = match is_full {
            true => RequirementsRow { priority: 0, skills: Vec::new(), ..need },
            false => need,
        };
        let lane = self.lane_of.get(&need).copied().unwrap_or_else(|| {
            let free = (1..).zip(self.lanes.keys()).find(|(number, lane)| number != *lane).map(|(number, _)| number);
            let number = free.unwrap_or(self.lanes.len() as u32 + 1);
            self.lane_of.insert(need.clone(), number);
            let (waiting, buckets) = (Waiting::new(ticket), TicketCounts::default());
            self.lanes.insert(number, Lane { need: need.clone(), waiting, buckets });
            number
        });
        let known = self.lanes.get_mut(&lane).expect("the lane was found or created above");
        known.waiting.push(ticket);
        known.buckets.add(ticket);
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
        lane.buckets.remove(ticket);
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
