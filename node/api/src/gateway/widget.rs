//! Returns what a site's widget shows before the visitor writes: its appearance, whether the site is open, and who is
//! available.
//! Invariant: the response is public, so it contains no usernames, rules or allowed origins.

use crate::median_response_ms;
use actix_web::http::header;
use actix_web::web::{Bytes, Data, Path, Query};
use actix_web::{HttpRequest, HttpResponse, ResponseError};
use node_base::http::problem::Problem;
use node_base::http::refusal::{refuse, refuse_with};
use node_bots::Bots;
use node_channels::mailer::{Transport, settings};
use node_helpdesk::routing::desk;
use node_helpdesk::tenant::Tenant;
use node_services::app::App;
use node_services::appearance::widget_view::{ProfileView, WidgetAgent, WidgetTeam, WidgetView};
use node_services::appearance::{etag_of, last_known, matches_etag};
use node_services::attachments::file_bytes_max;
use node_services::resources::all as all_resources;
use node_sockets::calls::meta::{find_site_by_name, read_meta};
use node_sockets::connection::page_url::without_secrets;
use node_sockets::site::desk::{DeskView, SeatView, State, TeamView};
use node_sockets::triggers::Rule;
use proto::client::ErrorCode;
use proto::ids::{AgentId, SiteId, TeamId};
use proto::log::command::Party;
use proto::model::bot::{BotCandidate, BotDesk};
use proto::model::connector::ConnectorKind;
use proto::model::desk::{Channel, RoutingRequest};
use proto::model::resources::ItemKind;
use proto::version::Feature;
use serde::Deserialize;
use std::collections::BTreeSet;
use std::sync::Arc;
use utoipa::IntoParams;

/// How long browsers and proxies can cache the response.
const CACHE: &str = "public, max-age=60";
/// Maximum number of agents in the response. Online agents come first.
const AGENTS_MAX: usize = 50;
const MINUTE_MS: u64 = 60_000;
/// Longer query values are ignored.
const FACT_CHARS_MAX: usize = 1024;

/// Unknown and invalid parameters are ignored, because pages may add their own to bypass a cache.
#[derive(Debug, Deserialize, IntoParams)]
pub struct WidgetQuery {
    /// The URL of the visitor's page. With it, `bot` is true only if the visitor meets a bot's conditions.
    #[param(max_length = 1024, nullable = false)]
    page: Option<String>,
    /// The visitor's language, for the same conditions.
    #[param(max_length = 1024, nullable = false)]
    language: Option<String>,
}

/// `GET /v1/sites/{site}/widget`
pub async fn widget(app: Data<App>, bots: Data<Bots>, request: HttpRequest, site: Path<String>) -> HttpResponse {
    let site = match find_site_by_name(&app, site.into_inner()).await {
        Ok(site) => site,
        Err(error) => return refuse_with(error),
    };
    let mut view = match app.public_sites.widget(site, Box::pin(load_view(&app, &bots, site))).await {
        Ok(view) => view,
        Err(problem) if problem.status == 503 => {
            return refuse(ErrorCode::Unavailable, "the site's shard currently has no leader: try again");
        }
        Err(problem) => return problem.error_response(),
    };
    if view.bot_has_conditions && has_bot_for(&app, &bots, site, view.open, request.query_string()) == Some(false) {
        Arc::make_mut(&mut view).bot = false;
    }
    let body = serde_json::to_vec(&*view).unwrap_or_default();
    let tag = etag_of(&body);
    if matches_etag(request.headers(), header::IF_NONE_MATCH, &tag) {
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

/// `GET /v1/sites/{site}/suggestions`
pub async fn suggestions(app: Data<App>, bots: Data<Bots>, site: Path<String>) -> Result<HttpResponse, Problem> {
    let site = match find_site_by_name(&app, site.into_inner()).await {
        Ok(site) => site,
        Err(error) => return Ok(refuse_with(error)),
    };
    if !app.public_sites.appearance(&app, site).await?.suggestions {
        return Err(Problem::not_found("suggestions are turned off for this site"));
    }
    let load = Box::pin(crate::gateway::public_questions::load(&app, &bots, site));
    let body = Bytes::clone(&*app.public_sites.questions(site, load).await?);
    Ok(HttpResponse::Ok().insert_header((header::CACHE_CONTROL, CACHE)).content_type("application/json").body(body))
}

/// `GET /v1/sites/{site}/end-to-end`
pub async fn site_key(app: Data<App>, site: Path<String>) -> Result<HttpResponse, Problem> {
    let site = match find_site_by_name(&app, site.into_inner()).await {
        Ok(site) => site,
        Err(error) => return Ok(refuse_with(error)),
    };
    let key = read_meta(&app, |state| state.keyring(site)?.published())?;
    let key = key.ok_or_else(|| Problem::not_found("end-to-end encryption is turned off for this site"))?;
    Ok(HttpResponse::Ok().insert_header((header::CACHE_CONTROL, "no-store")).json(key))
}

async fn load_view(app: &Data<App>, bots: &Bots, site: SiteId) -> Result<WidgetView, Problem> {
    let mut appearance = last_known::of_site(app, site, None).await?;
    let Staffing { closed_until_ms, seats, teams, has_triggers, reply_minutes } = load_staffing(app, site).await?;
    let offered: BTreeSet<TeamId> = std::mem::take(&mut appearance.teams).into_iter().collect();
    // The list of allowed pages stays secret: a page only learns from response headers whether it is allowed.
    appearance.origins.clear();
    let open = closed_until_ms.is_none();
    // An agent who has just disconnected is listed as online, even if they were busy, but gets no new conversations.
    let online_seats = || seats.iter().filter(|seat| seat.reachable && matches!(seat.state, State::Online));
    let available_seats = || online_seats().filter(|seat| open && seat.rules.capacity > 0);
    let staffed: BTreeSet<TeamId> = available_seats().flat_map(|seat| seat.rules.teams.iter().copied()).collect();
    // A page can name its team, so the widget needs the names even if it offers no choice.
    let teams = teams.iter().filter(|team| offered.is_empty() || offered.contains(&team.team));
    let teams: Vec<WidgetTeam> = teams
        .map(|team| WidgetTeam {
            team: team.team,
            name: team.rules.name.clone(),
            available: staffed.contains(&team.team),
        })
        .collect();
    let online: BTreeSet<AgentId> = online_seats().map(|seat| seat.agent).collect();
    let mut agents = read_meta(app, |state| {
        let view = |agent: AgentId| {
            let row = state.active_agent(agent).and(state.profile(agent)).filter(|row| row.name.is_some())?;
            Some(WidgetAgent { profile: ProfileView::of(agent, Some(row)), online: online.contains(&agent) })
        };
        state.agents_of(site).filter(|agent| !state.is_invited(*agent)).filter_map(view).collect::<Vec<_>>()
    })?;
    agents.sort_by_key(|agent| (!agent.online, agent.profile.agent));
    agents.truncate(AGENTS_MAX);
    let can_email = Transport::exists(app, site);
    let experiments = node_bots::experiments::of_site(&app.cluster, site);
    let end_to_end = read_meta(app, |state| state.keyring(site).is_some_and(|keyring| keyring.enabled))?;
    let on_duty = if end_to_end { Vec::new() } else { bots_on_duty(app, bots, site, open)? };
    Ok(WidgetView {
        end_to_end,
        open,
        opens: closed_until_ms.filter(|opens| *opens > 0),
        available: available_seats().next().is_some(),
        bot: !on_duty.is_empty(),
        bot_has_conditions: !on_duty.is_empty() && on_duty.iter().all(|bot| !bot.when.is_empty()),
        email_replies: !end_to_end && can_email && settings::emails_missed_replies(app, site),
        email_transcripts: !end_to_end && can_email,
        triggers: has_triggers,
        choose_team: !offered.is_empty() && teams.len() > 1,
        greeting_experiments: experiments.iter().any(|experiment| experiment.has_greeting()),
        keeps_facts: app.cluster.has(Feature::PartialFacts),
        file_bytes_max: file_bytes_max(app, site, Party::Visitor),
        appearance,
        teams,
        agents,
        reply_minutes,
    })
}

/// What the widget shows from a site's desk.
#[derive(Default)]
struct Staffing {
    closed_until_ms: Option<u64>,
    seats: Vec<SeatView>,
    teams: Vec<TeamView>,
    has_triggers: bool,
    reply_minutes: Option<u64>,
}

/// While the desk is down, no agent can be assigned, so the site appears open with nobody online.
async fn load_staffing(app: &Data<App>, site: SiteId) -> Result<Staffing, Problem> {
    if app.cluster.is_desk_down(site) {
        return Ok(Staffing::default());
    }
    let DeskView { closed_until_ms, seats, teams, .. } = desk::show(app.clone(), Tenant(site)).await?.into_inner();
    let reply_time = app.public_sites.reply_time(site, async {
        let median_ms = median_response_ms(app, site).await?;
        Ok(median_ms.map(|ms| ms.div_ceil(MINUTE_MS).max(1)))
    });
    let triggers: Vec<(String, Rule)> = all_resources(app, site, ItemKind::Trigger).await?;
    let has_triggers = triggers.iter().any(|(_, rule)| rule.enabled);
    Ok(Staffing { closed_until_ms, seats, teams, has_triggers, reply_minutes: reply_time.await })
}

fn bots_on_duty(app: &App, bots: &Bots, site: SiteId, open: bool) -> Result<Vec<BotCandidate>, Problem> {
    // `Bots::site` would start to track a site that has no bots.
    if !read_meta(app, |state| state.connectors_of(site, ConnectorKind::Bot).next().is_some())? {
        return Ok(Vec::new());
    }
    let desk = BotDesk { is_closed: !open, ..BotDesk::default() };
    Ok(bots.bots_of(&bots.site(site)).iter().filter_map(|bot| bot.candidate(Some(&desk))).collect())
}

/// Whether a bot would answer a visitor, if the request names their page. Other facts count as missing.
fn has_bot_for(app: &App, bots: &Bots, site: SiteId, open: bool, query: &str) -> Option<bool> {
    let WidgetQuery { page, language } = Query::<WidgetQuery>::from_query(query).ok()?.into_inner();
    let mut facts = vec![("page".to_owned(), without_secrets(&page?))];
    facts.extend(language.map(|language| ("language".to_owned(), language)));
    facts.retain(|(_, value)| value.chars().count() <= FACT_CHARS_MAX);
    let visitor = RoutingRequest { facts, channel: Channel::WEB, ..RoutingRequest::default() };
    let on_duty = bots_on_duty(app, bots, site, open).ok()?;
    Some(on_duty.iter().any(|bot| chat::matches_all(&bot.when, &visitor, app.cluster.version())))
}
