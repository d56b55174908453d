//! Predicts who would get a conversation, without creating one.
//! Invariant: the prediction uses the same functions as real assignment, so the two always agree.

use super::ranking::requirements_for;
use super::{ALL_AGENTS, Desk, Seat};
use crate::apply::Shard;
use crate::outcome::ApplyError;
use crate::state::rows::{RequirementsRow, Rows};
use proto::ids::{AgentId, SiteId, TeamId};
use proto::model::desk::RoutingRequest;

/// What would happen to a conversation that started now.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DryRun {
    /// The index of the matching route, or `None` if no route matches.
    pub route: Option<usize>,
    /// The teams that could get the conversation. If there are several, the choice depends on the visitor.
    pub teams: Vec<TeamDryRun>,
    /// `None` while the site is open. Otherwise the time when it opens in milliseconds since 1970, or 0 if that is
    /// unknown.
    pub closed: Option<u64>,
}

/// What would happen to a conversation in one team.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TeamDryRun {
    /// `None` means all agents of the site.
    pub team: Option<TeamId>,
    /// The agent who would get it, or `None` if it would be queued.
    pub agent: Option<AgentId>,
    /// False if no agent has the required team and skills, so it would wait even if everyone were online and free.
    pub is_possible: bool,
}

impl Shard {
    /// Predicts who would get a new conversation of this site now.
    /// # Errors
    /// `ApplyError` when rows cannot be read.
    pub fn dry_run(&self, rows: &dyn Rows, site: SiteId, routing: &RoutingRequest) -> Result<DryRun, ApplyError> {
        self.read_desk(rows, site, |desk| Ok(desk.dry_run(routing, self.work.version)))
    }
}

impl Desk {
    fn dry_run(&self, routing: &RoutingRequest, version: u16) -> DryRun {
        let found = self.route(routing, version);
        let route = found.map(|(_, route)| route);
        let mut teams: Vec<TeamId> = match self.team_for(routing, route) {
            Some(team) => vec![team],
            None => self.hashed_teams().collect(),
        };
        if teams.is_empty() {
            teams.push(ALL_AGENTS);
        }
        let in_team = |team: TeamId| {
            let need = requirements_for(team, routing, route);
            TeamDryRun {
                team: (team != ALL_AGENTS).then_some(team),
                agent: self.choose(&need, None, None),
                is_possible: self.has_eligible_agent(&need),
            }
        };
        DryRun { route: found.map(|(at, _)| at), teams: teams.into_iter().map(in_team).collect(), closed: self.closed }
    }

    /// True if some agent could take such a conversation once they are free. An agent who has not logged in yet has no
    /// team and no skills.
    fn has_eligible_agent(&self, need: &RequirementsRow) -> bool {
        let could_take = |seat: &Seat| {
            let mut free = seat.clone();
            free.clear();
            self.can_take(&free, need)
        };
        could_take(&Seat::new(self.seat_default.clone())) || self.seats.values().any(could_take)
    }
}
