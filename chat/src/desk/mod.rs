//! A site's desk in memory: seats, teams, lanes, and which agents are idle.
//! Invariant: the count of a seat is the number of conversations that are offered and assigned to it.

/// Compares the addresses of pages with the conditions of routes.
mod address;
/// Moves conversations through the desk.
mod assignment;
/// Tells who would get a conversation.
mod dry_run;
/// Gives waiting conversations to agents who have room.
mod matching;
/// Offers conversations, and waits until an agent accepts.
mod offers;
pub(crate) mod queue;
/// The position of a conversation in the queue.
mod queue_position;
/// Chooses the agent for a conversation, and the conversation for an agent.
mod ranking;
/// Loads and saves a desk's rows.
mod rows;

/// Checks and sets the rules of teams, seats and sites.
mod rules;

pub(crate) use assignment::Wants;
pub use dry_run::{DryRun, TeamDryRun};
pub(crate) use ranking::matches_all;
pub(crate) use rules::SEAT_DEFAULT;
pub use rules::{invalid_seat_field, invalid_site_field, invalid_team_field, rules_hash};

use crate::limits::{AGENTS_PER_SITE_MAX, OFFERS_PER_SEAT_MAX};
use crate::state::cache::{Mark, Weight};
use crate::state::rows::NeedRow;
use proto::ids::{AgentId, SessionId, TeamId};
use proto::model::desk::{Channel, SeatRules, SeatState, SiteRules, TeamRules};
use queue::Waiting;
use queue_position::{Pace, TicketCounts};
use std::collections::{BTreeMap, BTreeSet};

/// The team of all agents of a site, whatever the rules say.
pub(crate) const ALL_AGENTS: TeamId = TeamId(0);

/// A team of all agents whose teams help out. No real team has this number.
const OVERFLOW_AGENTS: TeamId = TeamId(u32::MAX);

/// A site's desk. Its seats, teams, lanes and conversations have rows of their own.
pub(crate) struct Desk {
    pub seats: BTreeMap<AgentId, Seat>,
    pub teams: BTreeMap<TeamId, TeamRules>,
    pub rules: SiteRules,
    /// Lanes with waiting conversations.
    pub lanes: BTreeMap<u32, Lane>,
    lane_of: BTreeMap<NeedRow, u32>,
    /// Seats that take more conversations, by team. The least loaded comes first, then the one without a new conversation for longest, then the
    /// lowest id.
    idle: BTreeMap<TeamId, BTreeSet<Turn>>,
    /// Conversations in all lanes.
    pub queued: u64,
    /// Conversations that were declined and are set aside for a while.
    pub aside: u64,
    turn: u64,
    next_ticket: u64,
    /// A mail `Onward` of the desk to itself is under way.
    nudged: bool,
    /// Something changed while `nudged` was set: after the last lane, the desk starts again with the first one.
    again: bool,
    /// How fast each team takes conversations, for teams that had a queue.
    paces: BTreeMap<TeamId, Pace>,
    /// `None`: the site is open. Otherwise when it opens, in milliseconds since 1970; 0: unknown.
    pub closed: Option<u64>,
    /// Parts with rows of their own that the next checkpoint must write, or that the current one is writing.
    changed: BTreeMap<Part, Mark>,
}

/// A part of the desk that has a row of its own.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Part {
    Seat(AgentId),
    Team(TeamId),
    Lane(u32),
}

/// The load in millionths of the capacity, the turn of the last conversation, and the agent.
type Turn = (u64, u64, AgentId);

/// An agent at the desk.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Seat {
    pub state: SeatState,
    pub open: u32,
    channels: BTreeMap<Channel, u32>,
    /// The turn in which this agent last got a conversation; 0: never.
    last_turn: u64,
    pub rules: SeatRules,
    pub offers: BTreeSet<SessionId>,
    /// When the agent went offline, in milliseconds since 1970; 0: they are not offline.
    gone_ms: u64,
}

/// Waiting conversations with the same need: a seat that can take one of them can take them all.
pub(crate) struct Lane {
    pub need: NeedRow,
    pub waiting: Waiting,
    spread: TicketCounts,
}

impl Seat {
    fn new() -> Seat {
        Seat {
            state: SeatState::Offline,
            open: 0,
            channels: BTreeMap::new(),
            last_turn: 0,
            rules: SEAT_DEFAULT,
            offers: BTreeSet::new(),
            gone_ms: 0,
        }
    }

    /// Sets the agent offline, without conversations and offers.
    fn clear(&mut self) {
        (self.state, self.open) = (SeatState::Offline, 0);
        self.channels.clear();
        self.offers.clear();
    }

    /// True if the agent takes new conversations.
    fn takes(&self) -> bool {
        self.state == SeatState::Online && self.open < self.rules.capacity
    }

    /// True if the seat has room for one more conversation of this channel.
    fn has_room(&self, channel: Channel) -> bool {
        let limit = self.rules.channels.binary_search_by_key(&channel, |(channel, _)| *channel);
        let open = self.channels.get(&channel).copied().unwrap_or(0);
        self.open < self.rules.capacity && limit.map_or(true, |at| open < self.rules.channels[at].1)
    }

    /// True if the seat has the room and the skills for this need. The team is not checked. `is_asked`: the conversation would be an offer.
    fn fits(&self, need: &NeedRow, is_asked: bool) -> bool {
        self.has_room(need.channel)
            && (!is_asked || self.offers.len() < OFFERS_PER_SEAT_MAX)
            && need.skills.iter().all(|skill| self.rules.skills.binary_search(skill).is_ok())
    }

    fn turn(&self, agent: AgentId) -> Turn {
        // Half a conversation is added to the load. Without it small seats would get more than their share, with a whole one large seats would.
        // Source: the apportionment method of Webster and Sainte-Laguë.
        let load = (2 * u64::from(self.open) + 1) * 500_000 / u64::from(self.rules.capacity.max(1));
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

impl Weight for Desk {
    fn bytes(&self) -> usize {
        size_of::<Desk>() + self.seats.len() * 512 + self.teams.len() * 256 + self.lanes.len() * 512
    }
}

impl Desk {
    fn touch(&mut self, part: Part) {
        self.changed.entry(part).or_default().touch();
    }

    /// Changes a seat, which is created if necessary, and updates `idle`.
    fn change_seat<R>(&mut self, agent: AgentId, change: impl FnOnce(&mut Seat) -> R) -> R {
        let mut seat = self.seats.remove(&agent).unwrap_or_else(Seat::new);
        self.list(agent, &seat, false);
        let changed = change(&mut seat);
        self.list(agent, &seat, true);
        self.seats.insert(agent, seat);
        self.touch(Part::Seat(agent));
        changed
    }

    fn helps(&self, seat: &Seat) -> bool {
        seat.rules.teams.iter().any(|team| self.teams.get(team).is_some_and(|rules| rules.helps))
    }

    /// Adds a seat that takes more conversations to the lists of its teams, or removes it from them.
    fn list(&mut self, agent: AgentId, seat: &Seat, on: bool) {
        if !seat.takes() {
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

    /// Rebuilds the lists of idle seats after the rules of teams have changed.
    fn list_all(&mut self) {
        self.idle.clear();
        for (agent, seat) in std::mem::take(&mut self.seats) {
            self.list(agent, &seat, true);
            self.seats.insert(agent, seat);
        }
    }

    /// If the desk is full, removes the seat that has been unused for longest. It must be offline, without conversations and without rules. Returns
    /// false if there is none.
    fn make_room(&mut self) -> bool {
        if self.seats.len() < AGENTS_PER_SITE_MAX {
            return true;
        }
        let is_free = |seat: &Seat| seat.state == SeatState::Offline && seat.open == 0 && seat.rules == SEAT_DEFAULT;
        let free = self.seats.iter().filter(|(_, seat)| is_free(seat));
        let Some((agent, _)) = free.min_by_key(|(agent, seat)| (seat.last_turn, **agent)) else { return false };
        let agent = *agent;
        self.seats.remove(&agent);
        self.touch(Part::Seat(agent));
        true
    }
}

#[cfg(test)]
impl crate::Shard {
    /// Checks that no conversation waits that a seat with room could take, and that only seats in `lowered` exceed their capacity.
    pub(crate) fn check_desk(&self, site: proto::ids::SiteId, lowered: &BTreeSet<AgentId>) {
        let Some(desk) = self.desks.peek(&site) else { return };
        assert_eq!(desk.queued, desk.lanes.values().map(|lane| lane.waiting.queued).sum::<u64>());
        for (agent, seat) in &desk.seats {
            let is_within = seat.open <= seat.rules.capacity || lowered.contains(agent);
            assert!(is_within, "{agent} has {} of {}", seat.open, seat.rules.capacity);
            assert!(seat.offers.len() <= OFFERS_PER_SEAT_MAX);
            for lane in desk.lanes.values() {
                assert_eq!(lane.spread.total(), lane.waiting.queued);
                assert_ne!(lane.waiting.queued, 0, "an empty lane stays");
                let could = seat.takes() && desk.rank(seat, &lane.need).is_some();
                assert!(
                    !could || desk.nudged || desk.closed.is_some(),
                    "{agent} has room, and somebody waits for {:?}",
                    lane.need
                );
            }
        }
    }
}
