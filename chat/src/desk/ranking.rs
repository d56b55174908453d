//! Chooses the agent for a conversation, and the conversation for an agent. Agents of the team come first, then those of teams that help out; among
//! them the least loaded, then the one idle for longest.
//! Invariant: nobody is chosen who has no room or is not online.

use super::{ALL_AGENTS, Desk, OVERFLOW_AGENTS, Seat, address};
use crate::limits::{CHANNEL_MAX, FACTS_MAX, NAME_BYTES_MAX, SKILLS_MAX};
use crate::outcome::Rejection;
use crate::state::rows::NeedRow;
use proto::ids::{AgentId, SessionId, TeamId};
use proto::model::desk::{Ask, Channel, Condition, Route, SeatState, Test};
use std::cmp::Reverse;

/// The order in which an agent takes from lanes: those of their own teams first, then by priority. Tickets decide between lanes of the same rank.
pub(super) type Rank = (bool, Reverse<u8>);

impl Desk {
    /// Computes what a conversation needs, from its `Ask` and the site's routes. `version`: that of the shard, which decides how routes are read.
    pub(crate) fn need(&self, ask: &Ask, session: SessionId, version: u16) -> NeedRow {
        let route = self.route(ask, version).map(|(_, route)| route);
        let team = self.team_for(ask, route).unwrap_or_else(|| self.hashed(session));
        need_in(team, ask, route)
    }

    /// The team that the visitor chose, or else that of the route. `None`: teams share the conversation.
    pub(super) fn team_for(&self, ask: &Ask, route: Option<&Route>) -> Option<TeamId> {
        ask.team.filter(|team| self.teams.contains_key(team)).or_else(|| route?.team)
    }

    /// The route that is used for a conversation, with its position in the rules.
    pub(super) fn route(&self, ask: &Ask, version: u16) -> Option<(usize, &Route)> {
        let is_there = |route: &Route| route.team.is_none_or(|team| self.teams.contains_key(&team));
        let holds = |route: &Route| is_there(route) && matches_all(&route.when, ask, version);
        self.rules.routes.iter().enumerate().find(|(_, route)| holds(route))
    }

    /// The teams that share the conversations without a route.
    pub(super) fn sharing(&self) -> impl Iterator<Item = TeamId> {
        self.teams.iter().filter(|(_, rules)| rules.hashed).map(|(team, _)| *team)
    }

    /// Chooses one of the teams that share the conversations without a route. A visitor always gets the same team.
    fn hashed(&self, session: SessionId) -> TeamId {
        let weight = |team: &TeamId| {
            let mut bytes = [0; 20];
            bytes[..16].copy_from_slice(&session.0.to_le_bytes());
            bytes[16..].copy_from_slice(&team.0.to_le_bytes());
            xxhash_rust::xxh3::xxh3_64(&bytes)
        };
        // Rendezvous hashing: when a team is added or removed, only the visitors of that team move.
        self.sharing().max_by_key(|team| (weight(team), *team)).unwrap_or(ALL_AGENTS)
    }

    /// The team that serves a need; everybody if the team was removed.
    fn serving(&self, need: &NeedRow) -> TeamId {
        if self.teams.contains_key(&need.team) { need.team } else { ALL_AGENTS }
    }

    /// How long an agent may take to accept a conversation, in milliseconds; 0: it is assigned without an offer.
    pub(super) fn accept_ms(&self, need: &NeedRow) -> u64 {
        self.teams.get(&need.team).map_or(0, |rules| u64::from(rules.accept_ms))
    }

    /// The agent who gets a conversation with this need; never `but`. While the site is closed, only the `sticky` agent.
    pub(super) fn choose(&self, need: &NeedRow, sticky: Option<AgentId>, but: Option<AgentId>) -> Option<AgentId> {
        let is_asked = self.accept_ms(need) > 0;
        let can = |agent: &AgentId| Some(*agent) != but && self.seats[agent].fits(need, is_asked);
        let sticky = sticky.filter(|agent| self.seats.get(agent).is_some_and(Seat::takes) && can(agent));
        let first = |team: TeamId| {
            let idle = self.idle.get(&team)?;
            idle.iter().map(|(.., agent)| *agent).find(can)
        };
        if self.closed.is_some() {
            return sticky;
        }
        sticky.or_else(|| first(self.serving(need))).or_else(|| first(OVERFLOW_AGENTS))
    }

    /// Why an agent cannot take one more conversation of this channel on their own request. Busy and away agents can.
    pub(super) fn take_refusal(&self, agent: AgentId, channel: Channel) -> Option<Rejection> {
        match self.seats.get(&agent).filter(|seat| seat.state != SeatState::Offline) {
            None => Some(Rejection::NotThere),
            Some(seat) => (!seat.has_room(channel)).then_some(Rejection::SeatFull),
        }
    }

    /// The agent who comes first: who snoozed or reopened this conversation, or had the visitor's last one recently.
    pub(super) fn sticky(&self, ask: &Ask, now_ms: u64) -> Option<AgentId> {
        if ask.back.is_some() || self.closed.is_some() {
            return ask.back;
        }
        let (agent, closed_ms) = ask.last?;
        (now_ms.saturating_sub(closed_ms) < self.rules.sticky_ms).then_some(agent)
    }

    /// The rank of conversations with this need for this seat; `None`: the seat cannot take them. The caller checks whether the agent is online.
    pub(super) fn rank(&self, seat: &Seat, need: &NeedRow) -> Option<Rank> {
        let team = self.serving(need);
        let own = team == ALL_AGENTS || seat.rules.teams.binary_search(&team).is_ok();
        let takes = (own || self.helps(seat)) && seat.fits(need, self.accept_ms(need) > 0);
        takes.then_some((!own, Reverse(need.priority)))
    }
}

/// What a conversation needs for which this team and this route are used.
pub(super) fn need_in(team: TeamId, ask: &Ask, route: Option<&Route>) -> NeedRow {
    let of_route = route.map_or(&[][..], |route| &route.skills);
    // Skills with invalid names are ignored, because no seat could ever have them.
    let is_name = |skill: &&String| !skill.is_empty() && skill.len() <= NAME_BYTES_MAX;
    let mut skills: Vec<String> =
        of_route.iter().chain(&ask.skills).filter(is_name).take(SKILLS_MAX).cloned().collect();
    skills.sort_unstable();
    skills.dedup();
    let priority = ask.priority.max(route.map_or(0, |route| route.priority));
    // An unknown channel counts as the web, as everywhere.
    let channel = if ask.channel.0 <= CHANNEL_MAX { ask.channel } else { Channel::WEB };
    NeedRow { team, priority, channel, skills }
}

pub(crate) fn matches_all(conditions: &[Condition], ask: &Ask, version: u16) -> bool {
    conditions.iter().all(|when| holds(when, ask, version))
}

fn holds(when: &Condition, ask: &Ask, version: u16) -> bool {
    let facts = ask.facts.iter().take(FACTS_MAX);
    let holds = |value: &str| match &when.test {
        Test::Is(any) => any.binary_search_by(|one| one.as_str().cmp(value)).is_ok(),
        Test::StartsWith(start) => value.starts_with(start.as_str()),
        Test::Contains(part) => value.contains(part.as_str()),
    };
    // A fact with the name `channel` that a page reports does not count.
    if when.fact == "channel" {
        return holds(ask.channel.name());
    }
    let mut values = facts.filter(|(name, _)| *name == when.fact);
    let knows_addresses = version >= address::VERSION;
    values.any(|(_, value)| holds(value) || (knows_addresses && address::passes(value, &when.test)))
}
