//! Tells everybody what a site's widget shows before the visitor writes: how it looks, whether the site is open, whom one can write to.
//! Invariant: the answer holds only what visitors may see: no login names, no rules, no list of allowed pages.

use super::visitors::find_site;
use super::{refuse, refuse_with};
use crate::api::desk::{self, State};
use crate::api::{Appearance, ProfileView, appearance_of, has_tag, median_response_ms, tag_of};
use crate::app::App;
use crate::calls::meta::read_meta;
use crate::http::problem::Problem;
use crate::http::tenant::Tenant;
use actix_web::http::header;
use actix_web::web::{Data, Path};
use actix_web::{HttpRequest, HttpResponse, ResponseError};
use proto::client::ErrorCode;
use proto::ids::{AgentId, SiteId, TeamId};
use serde::Serialize;
use std::collections::BTreeSet;
use utoipa::ToSchema;

/// How long browsers and proxies may keep the answer.
const CACHE: &str = "public, max-age=60";
/// Most agents in the answer. Those who are online come first.
const AGENTS_MAX: usize = 50;
const MINUTE_MS: u64 = 60_000;

/// The configuration and status that a site's widget displays.
#[derive(Debug, Serialize, ToSchema)]
pub struct WidgetView {
    open: bool,
    /// When the site next opens, as a Unix timestamp in milliseconds. Omitted if it is open or the time is unknown.
    #[serde(skip_serializing_if = "Option::is_none")]
    opens: Option<u64>,
    appearance: Appearance,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    teams: Vec<TeamOfWidget>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    agents: Vec<AgentOfWidget>,
    /// The median first response time over the last seven days, in minutes.
    #[serde(skip_serializing_if = "Option::is_none")]
    reply_minutes: Option<u64>,
}

#[derive(Debug, Serialize, ToSchema)]
struct TeamOfWidget {
    #[schema(value_type = String, example = "t2")]
    team: TeamId,
    name: String,
}

#[derive(Debug, Serialize, ToSchema)]
struct AgentOfWidget {
    #[serde(flatten)]
    profile: ProfileView,
    /// Whether the agent is currently accepting conversations.
    online: bool,
}

/// `GET /v1/sites/{site}/widget`
pub async fn widget(app: Data<App>, request: HttpRequest, site: Path<String>) -> HttpResponse {
    let (cluster, name) = (app.cluster.clone(), site.into_inner());
    let site = match app.on_raft(async move { find_site(&cluster, &name).await }).await {
        Some(Ok(site)) => site,
        Some(Err(error)) => return refuse_with(error),
        None => return refuse(ErrorCode::Unavailable, "the node is stopping"),
    };
    let view = match app.hub.public_sites.widget(site, load_view(&app, site)).await {
        Ok(view) => view,
        Err(problem) if problem.status == 503 => {
            return refuse(ErrorCode::Unavailable, "the site's shard currently has no leader: try again");
        }
        Err(problem) => return problem.error_response(),
    };
    let body = serde_json::to_vec(&*view).unwrap_or_default();
    let tag = tag_of(&body);
    if has_tag(request.headers(), header::IF_NONE_MATCH, &tag) {
        return HttpResponse::NotModified()
            .insert_header((header::ETAG, tag))
            .insert_header((header::CACHE_CONTROL, CACHE))
            .finish();
    }
    HttpResponse::Ok()
        .insert_header((header::ETAG, tag))
        .insert_header((header::CACHE_CONTROL, CACHE))
        .content_type("application/json")
        .body(body)
}

async fn load_view(app: &Data<App>, site: SiteId) -> Result<WidgetView, Problem> {
    let mut appearance = appearance_of(app, site).await?;
    let desk = desk::show(app.clone(), Tenant(site)).await?.into_inner();
    let offered: BTreeSet<TeamId> = std::mem::take(&mut appearance.teams).into_iter().collect();
    // The list of allowed pages stays secret: a page only learns from response headers whether it is allowed.
    appearance.origins.clear();
    let teams = desk.teams.into_iter().filter(|team| offered.is_empty() || offered.contains(&team.team));
    let online: BTreeSet<AgentId> =
        desk.seats.iter().filter(|seat| matches!(seat.state, State::Online)).map(|seat| seat.agent).collect();
    let mut agents = read_meta(app, |state| {
        let view = |agent: AgentId| {
            let row = state.active_agent(agent).and(state.profile(agent)).filter(|row| row.name.is_some())?;
            Some(AgentOfWidget { profile: ProfileView::of(agent, Some(row)), online: online.contains(&agent) })
        };
        state.agents_of(site).filter_map(view).collect::<Vec<_>>()
    })?;
    agents.sort_by_key(|agent| (!agent.online, agent.profile.agent));
    agents.truncate(AGENTS_MAX);
    let pace = app.hub.public_sites.pace(site, async {
        let median_ms = median_response_ms(app, site).await?;
        Ok(median_ms.map(|ms| ms.div_ceil(MINUTE_MS).max(1)))
    });
    Ok(WidgetView {
        open: desk.closed_until_ms.is_none(),
        opens: desk.closed_until_ms.filter(|opens| *opens > 0),
        appearance,
        teams: teams.map(|team| TeamOfWidget { team: team.team, name: team.rules.name }).collect(),
        agents,
        reply_minutes: pace.await,
    })
}
