//! Decides who keeps a ticket. With ticket ownership, a ticket uses no chat slot, stays with its owner while they are
//! offline, and counts toward their limit only while it waits for them.
//! Invariant: an owner's absence counts only while the site is open and a teammate who could take over is online.

use super::assignment::DeskContext;
use super::{Desk, Part, Seat, defaults};
use crate::apply::Shard;
use crate::limits::{CAPACITY_DEFAULT, OPEN_MAX_PER_AGENT};
use crate::outcome::{ApplyError, Rejection, Reply};
use crate::state::rows::{RequestRow, RequestStateRow, RequirementsRow, Rows, TimerRow};
use crate::state::timers::TimerKey;
use bincode::{Decode, Encode};
use proto::ids::{AgentId, SessionId, SiteId};
use proto::log::command::Mail;
use proto::model::desk::{Channel, RoutingRequest, SeatState};
use proto::model::ownership::{Load, OwnerRequest, OwnershipChange, OwnershipRules};
use proto::testing::mutants::Mutant;
use proto::version::Feature;
use std::collections::{BTreeMap, BTreeSet};

/// How often the desk checks for absent owners while an agent is online or away.
const CHECK_INTERVAL_S: u32 = 60;
/// An owner who reconnects within this time keeps even a ticket whose SLA is at risk.
const GRACE_S: u32 = 180;
/// An answered ticket on a messaging channel counts this much longer, because the customer usually writes again.
const FOLLOW_UP_MS: u64 = 600_000;
/// How many tickets one check returns to the queue.
const REQUEUES_PER_CHECK_MAX: usize = 200;
/// A session ID that no real session has, for the timer of the checks.
const CHECK: SessionId = SessionId(u128::MAX - 1);
const DAY_MS: u64 = 86_400_000;

/// Added in version 6.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub(crate) enum OwnershipRow {
    Rules(OwnershipRules),
    Attendance(AgentId, Attendance),
    Ticket(SessionId, OwnedTicket),
}

proto::frozen!(OwnershipRow = 215,);

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Encode, Decode)]
pub(crate) struct Attendance {
    pub is_out_of_office: bool,
    /// On how many days since the agent went offline a teammate was online.
    pub missed_days: u32,
    /// When the last of those days ends, in milliseconds since 1970.
    pub day_ends_ms: u64,
}

/// A ticket that is assigned or offered. The desk tracks these only while ticket ownership is on.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub(crate) struct OwnedTicket {
    pub agent: AgentId,
    pub conversation: u64,
    pub part: u64,
    pub need: RequirementsRow,
    pub load: Load,
    /// Until when it counts although it is idle, in milliseconds since 1970.
    pub follow_up_ms: Option<u64>,
    /// How long it has waited for its absent owner.
    pub waited_s: u32,
}

/// A seat's part of the desk's rules and tickets. It is not stored.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct SeatTickets {
    /// `None` while ticket ownership is off.
    pub(super) capacity: Option<u32>,
    tracked: u32,
    /// The tickets that count toward the limits, by channel.
    active: BTreeMap<Channel, u32>,
    /// The chats whose visitor has left, by channel.
    left: BTreeMap<Channel, u32>,
}

impl SeatTickets {
    pub(super) fn count(&mut self, ticket: &OwnedTicket, by: i32) {
        self.tracked = self.tracked.saturating_add_signed(by);
        if !ticket.need.channel.has_tickets() {
            let left = self.left.entry(ticket.need.channel).or_default();
            *left = left.saturating_add_signed(by);
        }
        if ticket.load != Load::Idle || ticket.follow_up_ms.is_some() {
            let active = self.active.entry(ticket.need.channel).or_default();
            *active = active.saturating_add_signed(by);
        }
    }

    pub(super) fn active(&self) -> u32 {
        self.active.values().sum()
    }

    /// How many chats whose visitor has left exceed the ticket limit. They keep their slots, because the desk cannot
    /// tell them from live chats while they are queued, and would assign a whole night's chats to the first agent.
    pub(super) fn excess_chats(&self) -> u32 {
        let left: u32 = self.active.iter().filter(|(channel, _)| !channel.has_tickets()).map(|(_, count)| count).sum();
        self.capacity.map_or(0, |capacity| self.active().saturating_sub(capacity).min(left))
    }

    pub(super) fn left_on(&self, channel: Channel) -> u32 {
        self.left.get(&channel).copied().unwrap_or(0)
    }

    pub(super) fn active_on(&self, channel: Channel) -> u32 {
        self.active.get(&channel).copied().unwrap_or(0)
    }
}

impl Seat {
    /// How many of the agent's conversations use no chat slot.
    pub(crate) fn owned(&self) -> u32 {
        if Mutant::TicketsLikeChats.is_on() {
            return 0;
        }
        let tickets = self.channels.iter().filter(|(channel, _)| channel.has_tickets());
        self.tickets.capacity.map_or(0, |_| tickets.map(|(_, count)| count).chain(self.tickets.left.values()).sum())
    }

    pub(super) fn used_slots(&self) -> u32 {
        self.open.saturating_sub(self.owned())
    }

    /// The seat's share of new conversations, relative to other seats. Weighed by its capacity, a seat without a limit
    /// would get all of them. It still is without ticket ownership, as in format versions before 6.
    pub(super) fn weight(&self) -> u32 {
        match self.rules.capacity {
            OPEN_MAX_PER_AGENT if self.tickets.capacity.is_some() => CAPACITY_DEFAULT,
            capacity => capacity.max(1),
        }
    }

    /// A chat capacity of 0 turns off all automatic assignment.
    pub(super) fn has_ticket_room(&self) -> bool {
        self.tickets.capacity.is_some_and(|capacity| self.tickets.active() < capacity)
            && self.rules.capacity > 0
            && self.open < OPEN_MAX_PER_AGENT
    }

    pub(super) fn is_working(&self) -> bool {
        self.state == SeatState::Online && !self.attendance.is_out_of_office
    }

    fn is_absent(&self) -> bool {
        matches!(self.state, SeatState::Offline | SeatState::Away) || self.attendance.is_out_of_office
    }

    /// Whether the agent can get a ticket even while offline. One who has never connected might never see it.
    fn can_own(&self) -> bool {
        let has_connected = self.state != SeatState::Offline || self.offline_since_ms > 0 || self.last_turn > 0;
        has_connected && !self.attendance.is_out_of_office
    }

    /// Whether a reopened ticket returns to the agent.
    fn takes_back(&self, rules: &OwnershipRules, now_ms: u64) -> bool {
        self.can_own() && !self.is_on_leave(rules, now_ms) && self.open < OPEN_MAX_PER_AGENT
    }

    fn is_on_leave(&self, rules: &OwnershipRules, now_ms: u64) -> bool {
        let Attendance { is_out_of_office, missed_days, day_ends_ms } = self.attendance;
        let whole_days = missed_days.saturating_sub(u32::from(now_ms < day_ends_ms));
        is_out_of_office || (1..=whole_days).contains(&rules.absence_days)
    }
}

impl Desk {
    pub(super) fn ticket_capacity(&self) -> Option<u32> {
        self.ownership.is_on.then_some(self.ownership.capacity)
    }

    fn keeps_owners(&self, channel: Channel) -> bool {
        self.ownership.is_on && channel.has_tickets()
    }

    /// Returns why a conversation cannot be assigned to this agent by hand. Busy and away agents can get one.
    pub(super) fn assignment_rejection(
        &self,
        agent: AgentId,
        session: SessionId,
        channel: Channel,
    ) -> Option<Rejection> {
        let is_ticket = self.keeps_owners(channel) || self.tickets.contains_key(&session);
        let is_available = |seat: &&Seat| seat.state != SeatState::Offline || is_ticket && seat.can_own();
        let Some(seat) = self.seats.get(&agent).filter(is_available) else { return Some(Rejection::AgentNotOnline) };
        let has_room = if self.ownership.is_on { seat.open < OPEN_MAX_PER_AGENT } else { seat.has_room(channel) };
        (!has_room).then_some(Rejection::SeatFull)
    }

    /// The owner to whom a ticket returns, even if they are offline or full.
    pub(super) fn returning_owner(&self, routing: &RoutingRequest, now_ms: u64) -> Option<AgentId> {
        let agent = routing.preferred_agent.filter(|_| self.keeps_owners(routing.channel))?;
        self.seats.get(&agent)?.takes_back(&self.ownership, now_ms).then_some(agent)
    }

    /// Starts to track a conversation if it is a ticket. It counts until its session reports otherwise.
    pub(super) fn track(&mut self, session: SessionId, request: &RequestRow, agent: AgentId) {
        if self.keeps_owners(request.need.channel) {
            let RequestRow { conversation, part, need, .. } = request.clone();
            let load = Load::Active { warn_ms: None };
            self.put_ticket(
                session,
                Some(OwnedTicket { agent, conversation, part, need, load, follow_up_ms: None, waited_s: 0 }),
            );
        }
    }

    pub(super) fn put_ticket(&mut self, session: SessionId, new: Option<OwnedTicket>) {
        if let Some(old) = self.tickets.remove(&session) {
            self.change_seat(old.agent, |seat| seat.tickets.count(&old, -1));
            self.touch(Part::Ticket(session));
        }
        if let Some(new) = new {
            self.change_seat(new.agent, |seat| seat.tickets.count(&new, 1));
            self.tickets.insert(session, new);
            self.touch(Part::Ticket(session));
        }
    }

    pub(super) fn forget_tickets(&mut self) {
        while let Some(session) = self.tickets.keys().next().copied() {
            self.put_ticket(session, None);
        }
    }

    /// Whether an agent who could take such a ticket is working, even if they are full.
    fn has_working_teammate(&self, need: &RequirementsRow) -> bool {
        let is_eligible = |seat: &Seat| {
            let takes_channel = seat.rules.capacity > 0 && !seat.rules.channels.contains(&(need.channel, 0));
            takes_channel && (self.is_own(seat, need) || self.helps(seat)) && seat.has_skills(need)
        };
        self.closed.is_none() && self.seats.values().any(|seat| seat.is_working() && is_eligible(seat))
    }
}

impl Shard {
    /// The agents to whom a reopened ticket would return. `None` while ticket ownership is off.
    /// # Errors
    /// `ApplyError` when rows cannot be read.
    pub fn ticket_owners(&self, rows: &dyn Rows, site: SiteId) -> Result<Option<Vec<AgentId>>, ApplyError> {
        self.read_desk(rows, site, |desk| {
            let seats = desk.seats.iter().filter(|(_, seat)| seat.takes_back(&desk.ownership, self.work.clock_ms));
            Ok(desk.ownership.is_on.then(|| seats.map(|(agent, _)| *agent).collect()))
        })
    }

    /// Applies `Command::Ownership`.
    pub(crate) fn change_ownership(
        &mut self,
        rows: &dyn Rows,
        site: SiteId,
        change: OwnershipChange,
    ) -> Result<Reply, ApplyError> {
        let mut ctx = self.desk_context(rows, site)?;
        ctx.hash_rules_change(&(6_u8, &change));
        let desk = ctx.desk.change();
        match change {
            OwnershipChange::Rules(rules) if !(1..=OPEN_MAX_PER_AGENT).contains(&rules.capacity) => {
                return Ok(Reply::Rejected(Rejection::RulesInvalid("the ticket capacity")));
            }
            OwnershipChange::Rules(rules) => {
                desk.ownership = defaults::ownership_rules(rules, ctx.work.version);
                desk.touch(Part::Ownership);
                if !desk.ownership.is_on {
                    desk.forget_tickets();
                }
                desk.rebuild_idle();
                ctx.restart_absence_timers();
                ctx.request_missing_loads();
            }
            OwnershipChange::OutOfOffice { agent, on } => {
                if !desk.seats.contains_key(&agent) && !desk.make_room() {
                    return Ok(Reply::Rejected(Rejection::LimitReached("agents per site")));
                }
                desk.change_seat(agent, |seat| seat.attendance.is_out_of_office = on);
                if on {
                    ctx.work.mail(Mail::ToAllOwned { agent, request: OwnerRequest::RequeueTicket });
                    ctx.withdraw_all(agent)?;
                }
            }
        }
        ctx.schedule_owner_check();
        ctx.serve_all().map(|()| Reply::Done)
    }

    /// Applies `Mail::Load`.
    pub(crate) fn desk_load(
        &mut self,
        rows: &dyn Rows,
        site: SiteId,
        session: SessionId,
        conversation: u64,
        part: u64,
        load: Load,
    ) -> Result<(), ApplyError> {
        let mut ctx = self.desk_context(rows, site)?;
        if !ctx.desk.ownership.is_on {
            return Ok(());
        }
        let request = ctx.find(session)?.filter(|request| (request.conversation, request.part) == (conversation, part));
        let Some(RequestRow { place: RequestStateRow::Assigned { agent, .. }, need, .. }) = request else {
            return Ok(());
        };
        if load == Load::Live {
            ctx.return_to_slot(session, conversation, agent);
            return ctx.serve(agent);
        }
        let before = ctx.desk.tickets.get(&session);
        let waited_s = before.filter(|_| load != Load::Idle).map_or(0, |ticket| ticket.waited_s);
        let has_follow_up = before.is_some() && load == Load::Idle && is_messaging(need.channel);
        let follow_up_ms = has_follow_up.then_some(ctx.work.clock_ms + FOLLOW_UP_MS);
        ctx.desk
            .change()
            .put_ticket(session, Some(OwnedTicket { agent, conversation, part, need, load, follow_up_ms, waited_s }));
        ctx.note(session, conversation, u64::from(load == Load::Idle));
        ctx.serve(agent)
    }

    /// Runs the periodic check of a site's owners.
    pub(crate) fn check_owners(&mut self, rows: &dyn Rows, site: SiteId) -> Result<(), ApplyError> {
        let mut ctx = self.desk_context(rows, site)?;
        if ctx.desk.ownership.is_on && ctx.work.has(Feature::DeskDefaults) {
            ctx.requeue_waiting_chats();
        }
        if !ctx.desk.ownership.is_on || !ctx.desk.seats.values().any(Seat::is_working) {
            return Ok(());
        }
        ctx.schedule_owner_check();
        ctx.request_missing_loads();
        ctx.count_missed_days();
        ctx.requeue_unattended();
        ctx.end_follow_ups()
    }
}

impl DeskContext<'_> {
    /// Repeated calls set the same timer.
    pub(super) fn schedule_owner_check(&mut self) {
        if self.desk.ownership.is_on {
            let due_ms = (self.work.clock_ms + 1).next_multiple_of(u64::from(CHECK_INTERVAL_S) * 1_000);
            self.timers.put(
                TimerKey { due_ms, site: self.site, session: CHECK },
                self.work.tick,
                TimerRow::CheckOwners,
            );
        }
    }

    /// Treats a chat as live again. If its agent has been offline for too long, it returns to the queue at once.
    /// So does an unanswered one whose agent is away.
    fn return_to_slot(&mut self, session: SessionId, conversation: u64, agent: AgentId) {
        self.desk.change().put_ticket(session, None);
        self.note(session, conversation, 2);
        self.schedule_offline_timeout(agent);
        let offline = self.desk.seats.get(&agent).filter(|seat| seat.state == SeatState::Offline);
        let offline_ms = offline.map_or(0, |seat| self.work.clock_ms.saturating_sub(seat.offline_since_ms));
        if (1..=offline_ms).contains(&self.desk.rules.requeue_ms) {
            self.work.mail(Mail::ToOwned { session, conversation, agent, request: OwnerRequest::RequeueChat });
        }
        let is_away = self.desk.seats.get(&agent).is_some_and(|seat| seat.state == SeatState::Away);
        if is_away && self.work.has(Feature::DeskDefaults) {
            let request = OwnerRequest::RequeueUnansweredChat;
            self.work.mail(Mail::ToOwned { session, conversation, agent, request });
        }
    }

    /// Requeues the live chats of absent agents before their visitors have waited for `requeue_ms`.
    /// The desk polls, so that a chat message does not have to notify it.
    fn requeue_waiting_chats(&mut self) {
        let requeue_ms = self.desk.rules.requeue_ms;
        // The next check would be too late for these visitors.
        let wait_ms = requeue_ms.saturating_sub(u64::from(CHECK_INTERVAL_S) * 1_000);
        let request = OwnerRequest::RequeueWaitingChat { since_ms: self.work.clock_ms.saturating_sub(wait_ms) };
        for (&agent, seat) in &self.desk.seats {
            if requeue_ms > 0 && seat.is_absent() && seat.used_slots() > 0 {
                self.work.mail(Mail::ToAllOwned { agent, request });
            }
        }
        if self.desk.seats.values().any(|seat| seat.state == SeatState::Away) {
            self.schedule_owner_check();
        }
    }

    /// Tickets are not tracked yet after a restore, and after ticket ownership was turned on.
    fn request_missing_loads(&mut self) {
        for (agent, _) in self.desk.seats.iter().filter(|(_, seat)| seat.tickets.tracked < seat.owned()) {
            self.work.mail(Mail::ToAllOwned { agent: *agent, request: OwnerRequest::ReportLoad });
        }
    }

    /// An agent's days begin at the time at which they went offline.
    fn count_missed_days(&mut self) {
        let now_ms = self.work.clock_ms;
        let is_due = |seat: &Seat| seat.state == SeatState::Offline && seat.attendance.day_ends_ms <= now_ms;
        let due: Vec<AgentId> =
            self.desk.seats.iter().filter(|(_, seat)| is_due(seat)).map(|(agent, _)| *agent).collect();
        for agent in due {
            self.desk.change().change_seat(agent, |seat| {
                seat.attendance.missed_days += 1;
                seat.attendance.day_ends_ms = now_ms + DAY_MS - now_ms.saturating_sub(seat.offline_since_ms) % DAY_MS;
            });
        }
    }

    fn requeue_unattended(&mut self) {
        let desk = &*self.desk;
        let rules = desk.ownership;
        let now_ms = self.work.clock_ms;
        let mut teammates = BTreeMap::new();
        let mut requests = Vec::new();
        let mut changed = Vec::new();
        for (&session, ticket) in &desk.tickets {
            let Some(seat) = desk.seats.get(&ticket.agent).filter(|seat| seat.is_absent()) else {
                changed.extend((ticket.waited_s > 0).then(|| (session, OwnedTicket { waited_s: 0, ..ticket.clone() })));
                continue;
            };
            if !*teammates.entry(&ticket.need).or_insert_with(|| desk.has_working_teammate(&ticket.need)) {
                continue;
            }
            let limit_s =
                if is_messaging(ticket.need.channel) { rules.messaging_requeue_s } else { rules.email_requeue_s };
            let request = match ticket.load {
                _ if seat.is_on_leave(&rules, now_ms) => OwnerRequest::RequeueTicket,
                Load::Active { warn_ms } if limit_s > 0 => {
                    let is_at_risk = warn_ms.is_some_and(|warn_ms| warn_ms <= now_ms);
                    if ticket.waited_s < if is_at_risk { GRACE_S.min(limit_s) } else { limit_s } {
                        changed.push((
                            session,
                            OwnedTicket { waited_s: ticket.waited_s + CHECK_INTERVAL_S, ..ticket.clone() },
                        ));
                        continue;
                    }
                    OwnerRequest::RequeueUnanswered { part: ticket.part }
                }
                Load::Active { .. } | Load::Idle | Load::Live => continue,
            };
            requests.push(Mail::ToOwned { session, conversation: ticket.conversation, agent: ticket.agent, request });
        }
        requests.into_iter().take(REQUEUES_PER_CHECK_MAX).for_each(|mail| self.work.mail(mail));
        for (session, ticket) in changed {
            self.desk.change().put_ticket(session, Some(ticket));
        }
    }

    fn end_follow_ups(&mut self) -> Result<(), ApplyError> {
        let has_ended =
            |ticket: &OwnedTicket| ticket.follow_up_ms.is_some_and(|until_ms| until_ms <= self.work.clock_ms);
        let ended = self.desk.tickets.iter().filter(|(_, ticket)| has_ended(ticket));
        let ended: Vec<_> = ended.map(|(session, ticket)| (*session, ticket.clone())).collect();
        let mut agents = BTreeSet::new();
        for (session, ticket) in ended {
            agents.insert(ticket.agent);
            self.desk.change().put_ticket(session, Some(OwnedTicket { follow_up_ms: None, ..ticket }));
        }
        agents.into_iter().try_for_each(|agent| self.serve(agent))
    }
}

fn is_messaging(channel: Channel) -> bool {
    channel.has_tickets() && channel != Channel::EMAIL
}
