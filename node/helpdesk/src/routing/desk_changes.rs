//! The routes that update a site's teams and its agents' routing settings (seats).
//! Invariant: omitted fields stay unchanged. The admin API's routes replace all fields instead, as in the first
//! release.

use super::desk::{AgentPath, TeamPath, desk_of, put_seat, put_team, resolve_agent, resolve_team, seat_of};
use crate::names::Named;
use crate::tenant::Tenant;
use actix_web::web::{Data, Json, Path};
use chat::limits::CAPACITY_DEFAULT;
use node_base::http::problem::Problem;
use node_services::app::App;
use node_services::auth::access::{Access, Scope};
use node_services::http::extractors::Answer;
use node_services::http::route::Route;
use node_sockets::site::desk::{ChannelLimit, Seat, Team, TeamView};
use proto::ids::TeamId;
use proto::log::command::AgentRole;
use serde::Deserialize;
use utoipa::ToSchema;

pub fn routes() -> Vec<Route<Access>> {
    let write = Access::new(AgentRole::Admin, Scope::WriteDesk);
    vec![
        Route::put("/v1/teams/{team}", write, "teams set", "Create or update a team", set_team).audited(),
        Route::put("/v1/seats/{agent}", write, "seats set", "Update an agent's capacity, teams and skills", set_seat)
            .audited(),
    ]
}

/// The team settings to update. Omitted fields are unchanged. A new team requires a name.
#[derive(Debug, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct TeamChange {
    #[schema(min_length = 1, max_length = 256, example = "sales", nullable = false)]
    name: Option<String>,
    /// How many seconds an agent has to accept an offered conversation. 0 assigns conversations without an offer.
    #[schema(maximum = 3600, nullable = false)]
    accept_s: Option<u32>,
    /// Whether the team takes overflow from teams that have no available agent.
    #[schema(nullable = false)]
    helps: Option<bool>,
    /// Whether the team gets a share of the conversations that no routing rule sends to a team.
    #[schema(nullable = false)]
    shares: Option<bool>,
}

impl TeamChange {
    fn apply_to(self, current: Team) -> Team {
        Team {
            name: self.name.unwrap_or(current.name),
            accept_s: self.accept_s.unwrap_or(current.accept_s),
            helps: self.helps.unwrap_or(current.helps),
            shares: self.shares.unwrap_or(current.shares),
        }
    }
}

/// Changes to an agent's capacity, teams and skills. Omitted fields are unchanged.
#[derive(Debug, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct SeatChange {
    /// The maximum number of concurrent chats. Default: 6.
    #[schema(maximum = 10000, nullable = false)]
    capacity: Option<u32>,
    /// The maximum number of concurrent conversations per channel. Unlisted channels are limited only by `capacity`.
    #[schema(nullable = false)]
    channels: Option<Vec<ChannelLimit>>,
    /// The teams of the agent, by ID or name.
    #[schema(value_type = Option<Vec<String>>, max_items = 64, nullable = false)]
    teams: Option<Vec<TeamId>>,
    #[schema(max_items = 32, nullable = false)]
    skills: Option<Vec<String>>,
}

impl SeatChange {
    fn apply_to(self, current: Seat) -> Seat {
        Seat {
            capacity: self.capacity.unwrap_or(current.capacity),
            channels: self.channels.unwrap_or(current.channels),
            teams: self.teams.unwrap_or(current.teams),
            skills: self.skills.unwrap_or(current.skills),
        }
    }
}

async fn set_team(
    app: Data<App>,
    Tenant(site): Tenant,
    path: Path<TeamPath>,
    body: Json<TeamChange>,
) -> Answer<TeamView> {
    let team = resolve_team(&app, site, &path).await?;
    let current = desk_of(&app, site).await?.teams.into_iter().find(|view| view.team == team).map(|view| view.rules);
    if current.is_none() && body.name.is_none() {
        return Err(Problem::refused("name is required for a new team"));
    }
    let current = current.unwrap_or(Team { name: String::new(), accept_s: 0, helps: false, shares: false });
    put_team(&app, site, team, body.into_inner().apply_to(current)).await
}

async fn set_seat(
    app: Data<App>,
    Tenant(site): Tenant,
    path: Path<AgentPath>,
    Named(body): Named<SeatChange>,
) -> Answer<Seat> {
    let agent = resolve_agent(&app, site, &path)?;
    let seat = seat_of(&app, site, agent).await?;
    let unset = || Seat { capacity: CAPACITY_DEFAULT, channels: Vec::new(), teams: Vec::new(), skills: Vec::new() };
    put_seat(&app, site, agent, body.apply_to(seat.unwrap_or_else(unset))).await
}
