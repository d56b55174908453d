//! Chooses the agent for a conversation, and the conversation for an agent. The team's own agents come first, then
//! agents of overflow teams. Within each group, the least loaded agent wins, then the one who has been idle longest.
//! Invariant: an agent who is at capacity or not online is never chosen.

use super::{ALL_AGENTS, Desk, OVERFLOW_AGENTS, Seat};
use crate::conditions::matches_all;
use crate::earlier::OldFeature;
use crate::limits::{CHANNEL_MAX, NAME_BYTES_MAX, SKILLS_MAX};
use crate::state::rows::RequirementsRow;
use proto::ids::{AgentId, SessionId, TeamId};
use proto::model::desk::{Channel, Route, RoutingRequest};
use std::cmp::Reverse;

/// The order in which an agent takes from lanes: their own teams first, then by precedence. Tickets break ties.
pub(super) type Rank = (bool, Precedence);

/// The order of lanes: by priority, and at equal priority emails last, because their senders are not waiting live.
pub(super) type Precedence = (Reverse<u8>, bool);

impl RequirementsRow {
    pub(super) fn precedence(&self, version: u16) -> Precedence {
        (Reverse(self.priority), self.channel == Channel::EMAIL && OldFeature::Tickets.is_in(version))
    }
}

impl Desk {
    /// Computes a conversation's requirements from its `RoutingRequest` and the site's routes. The shard's `version`
    /// determines how routes are evaluated.
    pub(crate) fn need(&self, routing: &RoutingRequest, session: SessionId, version: u16) -> RequirementsRow {
        let route = self.route(routing, version).map(|(_, route)| route);
        let team = self.team_for(routing, route).unwrap_or_else(|| self.hashed(session));
        requirements_for(team, routing, route)
    }

    /// Returns the team that the visitor chose, or else the route's team. `None` means that the team is chosen by
    /// hashing.
    pub(super) fn team_for(&self, routing: &RoutingRequest, route: Option<&Route>) -> Option<TeamId> {
        routing.team.filter(|team| self.teams.contains_key(team)).or_else(|| route?.team)
    }

    /// Returns the first matching route and its index in the rules.
    pub(super) fn route(&self, routing: &RoutingRequest, version: u16) -> Option<(usize, &Route)> {
        let has_valid_team = |route: &Route| route.team.is_none_or(|team| self.teams.contains_key(&team));
        let route_matches = |route: &Route| has_valid_team(route) && matches_all(&route.when, routing, version);
        self.rules.routes.iter().enumerate().find(|(_, route)| route_matches(route))
    }

    /// The teams that share the conversations for which no team was chosen.
    pub(super) fn hashed_teams(&self) -> impl Iterator<Item = TeamId> {
        self.teams.iter().filter(|(_, rules)| rules.hashed).map(|(team, _)| *team)
    }

    /// Chooses one of `hashed_teams` by hashing the session ID. A visitor always gets the same team.
    fn hashed(&self, session: SessionId) -> TeamId {
        let weight = |team: &TeamId| {
            let mut bytes = [0; 20];
            bytes[..16].copy_from_slice(&session.0.to_le_bytes());
            bytes[16..].copy_from_slice(&team.0.to_le_bytes());
            xxhash_rust::xxh3::xxh3_64(&bytes)
        };
        // Rendezvous hashing: when a team is added or removed, only the visitors of that team move.
        self.hashed_teams().max_by_key(|team| (weight(team), *team)).unwrap_or(ALL_AGENTS)
    }

    /// Returns the team that serves `need`, or all agents if that team was removed.
    fn serving_team(&self, need: &RequirementsRow) -> TeamId {
        if self.teams.contains_key(&need.team) { need.team } else { ALL_AGENTS }
    }

    /// How long an agent may take to accept a conversation, in milliseconds, or 0 if it is assigned without an offer.
    pub(super) fn accept_ms(&self, need: &RequirementsRow) -> u64 {
        self.teams.get(&need.team).map_or(0, |rules| u64::from(rules.accept_ms))
    }

    /// Chooses the agent for a conversation, never `excluded`. While the site is closed, only `sticky_agent` is
    /// eligible.
    pub(super) fn choose(
        &self,
        need: &RequirementsRow,
        sticky_agent: Option<AgentId>,
        excluded: Option<AgentId>,
    ) -> Option<AgentId> {
        let is_offer = self.accept_ms(need) > 0;
        let is_eligible = |agent: &AgentId| Some(*agent) != excluded && self.seats[agent].fits(need, is_offer);
        let sticky_agent =
            sticky_agent.filter(|agent| self.seats.get(agent).is_some_and(Seat::is_accepting) && is_eligible(agent));
        let first = |team: TeamId| {
            let idle = self.idle.get(&team)?;
            idle.iter().map(|(.., agent)| *agent).find(is_eligible)
        };
        if self.closed.is_some() {
            return sticky_agent;
        }
        sticky_agent.or_else(|| first(self.serving_team(need))).or_else(|| first(OVERFLOW_AGENTS))
    }

    /// Returns the preferred agent: the one who snoozed or reopened this conversation, or who recently had the
    /// visitor's last one.
    pub(super) fn sticky_agent(&self, routing: &RoutingRequest, now_ms: u64) -> Option<AgentId> {
        if routing.preferred_agent.is_some() || self.closed.is_some() {
            return routing.preferred_agent;
        }
        let (agent, closed_ms) = routing.last?;
        (now_ms.saturating_sub(closed_ms) < self.rules.sticky_ms).then_some(agent)
    }

    /// Returns this seat's rank for conversations with `need`, or `None` if the seat cannot take them. The caller
    /// checks whether the agent is online.
    pub(super) fn rank(&self, seat: &Seat, need: &RequirementsRow, version: u16) -> Option<Rank> {
        self.can_take(seat, need).then(|| (!self.is_own(seat, need), need.precedence(version)))
    }

    pub(super) fn can_take(&self, seat: &Seat, need: &RequirementsRow) -> bool {
        (self.is_own(seat, need) || self.helps(seat)) && seat.fits(need, self.accept_ms(need) > 0)
    }

    pub(super) fn is_own(&self, seat: &Seat, need: &RequirementsRow) -> bool {
        let team = self.serving_team(need);
        team == ALL_AGENTS || seat.rules.teams.binary_search(&team).is_ok()
    }
}

/// Computes a conversation's requirements for the given team and route.
pub(super) fn requirements_for(team: TeamId, routing: &RoutingRequest, route: Option<&Route>) -> RequirementsRow {
    let route_skills = route.map_or(&[][..], |route| &route.skills);
    // Skills with invalid names are ignored, because no seat could ever have them.
    let is_name = |skill: &&String| !skill.is_empty() && skill.len() <= NAME_BYTES_MAX;
    let mut skills: Vec<String> =
        route_skills.iter().chain(&routing.skills).filter(is_name).take(SKILLS_MAX).cloned().collect();
    skills.sort_unstable();
    skills.dedup();
    let priority = routing.priority.max(route.map_or(0, |route| route.priority));
    // As elsewhere, an unknown channel counts as the web.
    let channel = if routing.channel.0 <= CHANNEL_MAX { routing.channel } else { Channel::WEB };
    RequirementsRow { team, priority, channel, skills }
}
