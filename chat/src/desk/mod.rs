//! The in-memory state of a site's desk, which assigns conversations to agents. It has the teams, a seat for each agent
//! (status, capacity and skills), the idle agents, and the queue, which is split into lanes by routing requirements.
//! Invariant: a seat's count equals the number of conversations that are offered or assigned to it.

/// Moves conversations through the desk.
mod assignment;
/// Applies the defaults of the shard's format version.
mod defaults;
/// Predicts who would get a conversation.
mod dry_run;
pub(crate) mod email_facts;
/// Assigns queued conversations to agents with spare capacity.
mod matching;
/// Numbers a site's conversations.
pub(crate) mod numbers;
/// Offers conversations, and waits until an agent accepts.
mod offers;
/// Decides who keeps a ticket.
pub(crate) mod ownership;
pub(crate) mod queue;
/// Computes a conversation's position in the queue.
mod queue_position;
/// Chooses the agent for a conversation, and the conversation for an agent.
mod ranking;
/// Applies a conversation's new priority, and removes spam.
mod reroute;
/// Loads and saves a desk's rows.
mod rows;

/// Validates and stores the rules of teams, seats and sites.
pub(crate) mod rules;

pub(crate) use assignment::Requests;
pub use dry_run::{DryRun, TeamDryRun};
pub(crate) use rules::SEAT_DEFAULT;
pub use rules::{invalid_seat_field, invalid_site_field, invalid_team_field, rules_hash};

use crate::limits::{AGENTS_PER_SITE_MAX, OFFERS_PER_SEAT_MAX};
use crate::state::cache::{DirtyState, MemorySize};
use crate::state::rows::RequirementsRow;
use ownership::{Attendance, OwnedTicket, SeatTickets};
use proto::ids::{AgentId, SessionId, TeamId};
use proto::model::desk::{Channel, SeatRules, SeatState, SiteRules, TeamRules};
use proto::model::ownership::OwnershipRules;
use queue::Waiting;
use queue_position::{DrainRate, TicketCounts};
use std::collections::{BTreeMap, BTreeSet};

/// The implicit team that contains every agent of a site.
pub(crate) const ALL_AGENTS: TeamId = TeamId(0);

/// The implicit team of all agents whose teams accept overflow. No real team has this ID.
const OVERFLOW_AGENTS: TeamId = TeamId(u32::MAX);

/// A site's desk. Its seats, teams, lanes and conversations are stored in separate rows.
pub(crate) struct Desk {
    pub seats: BTreeMap<AgentId, Seat>,
    pub teams: BTreeMap<TeamId, TeamRules>,
    pub rules: SiteRules,
    pub ownership: OwnershipRules,
    /// The rules of a new seat. They depend on the format version, and are not stored.
    seat_default: SeatRules,
    tickets: BTreeMap<SessionId, OwnedTicket>,
    /// Lanes with waiting conversations.
    pub lanes: BTreeMap<u32, Lane>,
    lane_of: BTreeMap<RequirementsRow, u32>,
    /// The seats with spare capacity, by team. They are sorted by load, then by the time of their last assignment
    /// (oldest first), then by ID.
    idle: BTreeMap<TeamId, BTreeSet<Turn>>,
    /// The number of conversations in all lanes.
    pub queued: u64,
    /// The number of declined conversations that are temporarily set aside.
    pub aside: u64,
    turn: u64,
    next_ticket: u64,
    /// True while the desk's `ContinueMatching` mail to itself is in flight.
    scan_pending: bool,
    /// True if something changed while `scan_pending` was set. The desk then restarts at the first lane after finishing
    /// the last one.
    needs_rescan: bool,
    /// How fast each team drains its queue, for teams that have ever had a queue.
    drain_rates: BTreeMap<TeamId, DrainRate>,
    /// `None` while the site is open. Otherwise the time when it opens in milliseconds since 1970, or 0 if that is
    /// unknown.
    pub closed: Option<u64>,
    /// The parts whose rows the next checkpoint must write, or the current checkpoint is writing.
    changed: BTreeMap<Part, DirtyState>,
}

/// A part of the desk that has a separate row.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Part {
    Seat(AgentId),
    Team(TeamId),
    Lane(u32),
    Ownership,
    Attendance(AgentId),
    Ticket(SessionId),
}

/// A seat's sort key: its load in millionths of its weight, the turn of its last conversation, and the agent.
type Turn = (u64, u64, AgentId);

/// An agent at the desk.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Seat {
    pub state: SeatState,
    pub open: u32,
    channels: BTreeMap<Channel, u32>,
    /// The turn in which this agent last got a conversation. 0 means never.
    last_turn: u64,
    pub rules: SeatRules,
    pub offers: BTreeSet<SessionId>,
    /// When the agent went offline in milliseconds since 1970, or 0 if they are not offline.
    offline_since_ms: u64,
    pub attendance: Attendance,
    tickets: SeatTickets,
}

/// Queued conversations with the same requirements. A seat that can take one of them can take any of them.
pub(crate) struct Lane {
    pub need: RequirementsRow,
    pub waiting: Waiting,
    buckets: TicketCounts,
}

impl Seat {
    fn new(rules: SeatRules) -> Seat {
        Seat {
            state: SeatState::Offline,
            open: 0,
            channels: BTreeMap::new(),
            last_turn: 0,
            rules,
            offers: BTreeSet::new(),
            offline_since_ms: 0,
            attendance: Attendance::default(),
            tickets: SeatTickets::default(),
        }
    }

    /// Sets the agent offline, and clears their conversations and offers.
    fn clear(&mut self) {
        (self.state, self.open) = (SeatState::Offline, 0);
        self.channels.clear();
        self.offers.clear();
    }

    /// True if the agent accepts new conversations.
    fn is_accepting(&self) -> bool {
        self.is_working() && (self.used_slots() < self.rules.capacity || self.has_ticket_room())
    }

    /// True if the seat has room for one more conversation of this channel.
    fn has_room(&self, channel: Channel) -> bool {
        let limit = self.rules.channels.binary_search_by_key(&channel, |(channel, _)| *channel);
        let (has_room, count) = if self.tickets.capacity.is_some() && channel.has_tickets() {
            (self.has_ticket_room(), self.tickets.active_on(channel))
        } else {
            let open = self.channels.get(&channel).copied().unwrap_or(0);
            let used = self.used_slots() + self.tickets.excess_chats();
            (used < self.rules.capacity, open.saturating_sub(self.tickets.left_on(channel)))
        };
        has_room && limit.map_or(true, |at| count < self.rules.channels[at].1)
    }

    /// True if the seat has the capacity and skills for `need`. The team is not checked. `is_offer` is true if the
    /// conversation would be offered instead of assigned.
    fn fits(&self, need: &RequirementsRow, is_offer: bool) -> bool {
        self.has_room(need.channel) && (!is_offer || self.offers.len() < OFFERS_PER_SEAT_MAX) && self.has_skills(need)
    }

    fn has_skills(&self, need: &RequirementsRow) -> bool {
        need.skills.iter().all(|skill| self.rules.skills.binary_search(skill).is_ok())
    }

    fn turn(&self, agent: AgentId) -> Turn {
        // Add half a conversation to the load. Without it, small seats would get more than their share, and with a
        // whole one, large seats would.
        // Source: the apportionment method of Webster and Sainte-Laguë.
        let load = (2 * u64::from(self.used_slots() + self.tickets.active()) + 1) * 500_000 / u64::from(self.weight());
        (load, self.last_turn, agent)
    }

    fn count(&mut self, channel: Channel, by: i32) {
        self.open = self.open.saturating_add_signed(by);
        let open = self.channels.entry(channel).or_insert(0);
        *open = open.saturating_add_signed(by);
        if *open == 0 {
            self.channels.remove(&channel);
        }
    }
}

impl MemorySize for Desk {
    fn bytes(&self) -> usize {
        size_of::<Desk>()
            + self.seats.len() * 512
            + self.teams.len() * 256
            + self.lanes.len() * 512
            + self.tickets.len() * 160
    }
}

impl Desk {
    fn touch(&mut self, part: Part) {
        self.changed.entry(part).or_default().touch();
    }

    /// Changes a seat, creating it if necessary, and updates `idle`.
    fn change_seat<R>(&mut self, agent: AgentId, change: impl FnOnce(&mut Seat) -> R) -> R {
        let mut seat = self.seats.remove(&agent).unwrap_or_else(|| Seat::new(self.seat_default.clone()));
        self.set_idle(agent, &seat, false);
        seat.tickets.capacity = self.ticket_capacity();
        let attendance = seat.attendance;
        let changed = change(&mut seat);
        if seat.attendance != attendance {
            self.touch(Part::Attendance(agent));
        }
        self.set_idle(agent, &seat, true);
        self.seats.insert(agent, seat);
        self.touch(Part::Seat(agent));
        changed
    }

    fn helps(&self, seat: &Seat) -> bool {
        seat.rules.teams.iter().any(|team| self.teams.get(team).is_some_and(|rules| rules.helps))
    }

    /// Adds a seat with spare capacity to its teams' idle lists, or removes it from them.
    fn set_idle(&mut self, agent: AgentId, seat: &Seat, on: bool) {
        if !seat.is_accepting() {
            return;
        }
        let helpers = self.helps(seat).then_some(OVERFLOW_AGENTS);
        for team in seat.rules.teams.iter().copied().chain([ALL_AGENTS]).chain(helpers) {
            let idle = self.idle.entry(team).or_default();
            if on {
                idle.insert(seat.turn(agent));
            } else {
                idle.remove(&seat.turn(agent));
            }
        }
    }

    /// Rebuilds the idle lists after the rules have changed.
    fn rebuild_idle(&mut self) {
        self.idle.clear();
        for (agent, mut seat) in std::mem::take(&mut self.seats) {
            seat.tickets.capacity = self.ticket_capacity();
            self.set_idle(agent, &seat, true);
            self.seats.insert(agent, seat);
        }
    }

    /// If the desk is full, removes the least recently used seat that is offline and has no conversations or rules.
    /// Returns false if there is no such seat.
    fn make_room(&mut self) -> bool {
        if self.seats.len() < AGENTS_PER_SITE_MAX {
            return true;
        }
        let is_free =
            |seat: &Seat| seat.state == SeatState::Offline && seat.open == 0 && seat.rules == self.seat_default;
        let free = self.seats.iter().filter(|(_, seat)| is_free(seat));
        let Some((agent, _)) = free.min_by_key(|(agent, seat)| (seat.last_turn, **agent)) else { return false };
        let agent = *agent;
        self.change_seat(agent, |seat| seat.attendance = Attendance::default());
        self.seats.remove(&agent);
        self.touch(Part::Seat(agent));
        true
    }
}

#[cfg(test)]
impl crate::Shard {
    /// Asserts that no queued conversation could go to a seat with spare capacity, and that only seats in `lowered`
    /// exceed their capacity.
    pub(crate) fn check_desk(&self, site: proto::ids::SiteId, lowered: &BTreeSet<AgentId>) {
        let Some(desk) = self.desks.peek(&site) else { return };
        assert_eq!(desk.queued, desk.lanes.values().map(|lane| lane.waiting.queued).sum::<u64>());
        for (agent, seat) in &desk.seats {
            let is_within = seat.used_slots() <= seat.rules.capacity || lowered.contains(agent);
            assert!(is_within, "{agent} has {} of {}", seat.open, seat.rules.capacity);
            assert!(seat.offers.len() <= OFFERS_PER_SEAT_MAX);
            for lane in desk.lanes.values() {
                assert_eq!(lane.buckets.total(), lane.waiting.queued);
                assert_ne!(lane.waiting.queued, 0, "an empty lane must be removed");
                let could_take = seat.is_accepting() && desk.can_take(seat, &lane.need);
                assert!(
                    !could_take || desk.scan_pending || desk.closed.is_some(),
                    "{agent} has spare capacity, but a conversation is queued for {:?}",
                    lane.need
                );
            }
        }
    }
}
