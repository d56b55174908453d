//! Resolves agents and teams by ID or name in paths, queries and bodies.
//! Invariant: an ID always takes precedence over a name, and an ambiguous name is rejected.

use super::tenant::Tenant;
use crate::routing::desk::desk_of;
use actix_web::dev::Payload;
use actix_web::web::{Data, Json};
use actix_web::{FromRequest, HttpRequest};
use cluster::meta::MetaState;
use node_base::http::problem::Problem;
use node_services::app::App;
use node_services::http::json_errors;
use node_services::http::signature::{Input, Signature};
use node_sockets::calls::meta::read_meta;
use node_sockets::site::desk::TeamView;
use proto::ids::{AgentId, SiteId, TeamId};
use serde::de::DeserializeOwned;
use serde_json::Value;
use std::fmt::Display;
use std::pin::Pin;
use utoipa::ToSchema;

/// Maximum number of usernames in a body. Each one requires a search of all agents.
const USERNAMES_MAX: usize = 100;

/// Resolves an agent's ID or username. Without a site, searches all sites.
/// # Errors
/// 404: no agent has that username, or agents of several sites have it.
pub fn agent_of(app: &App, site: Option<SiteId>, text: &str) -> Result<AgentId, Problem> {
    match text.parse() {
        Ok(agent) => Ok(agent),
        Err(_) => read_meta(app, |state| find_agent_by_name(state, site, text))?,
    }
}

/// Resolves a team's ID or name.
/// # Errors
/// 404: the site has no such team, or several with that name. 503: the desk is unavailable.
pub async fn team_of(app: &App, site: SiteId, text: &str) -> Result<TeamId, Problem> {
    match text.parse() {
        Ok(team) => Ok(team),
        Err(_) => find_team_by_name(&desk_of(app, site).await?.teams, text),
    }
}

/// Like [`agent_of`], for a query filter.
/// # Errors
/// 400: no agent has that username.
pub fn agent_filter(app: &App, site: Option<SiteId>, text: Option<&str>) -> Result<Option<AgentId>, Problem> {
    text.map(|text| agent_of(app, site, text)).transpose().map_err(in_query)
}

/// Like [`team_of`], for a query filter.
/// # Errors
/// 400: the site has no such team.
pub async fn team_filter(app: &App, site: SiteId, text: Option<&str>) -> Result<Option<TeamId>, Problem> {
    match text {
        Some(text) => team_of(app, site, text).await.map(Some).map_err(in_query),
        None => Ok(None),
    }
}

fn in_query(problem: Problem) -> Problem {
    if problem.status == 404 { Problem::bad_request(problem.detail) } else { problem }
}

fn in_body(problem: Problem) -> Problem {
    if problem.status == 404 { Problem::refused(problem.detail) } else { problem }
}

fn find_agent_by_name(state: &MetaState, site: Option<SiteId>, name: &str) -> Result<AgentId, Problem> {
    let sites = state.sites.keys().filter(|known| site.is_none_or(|site| site == **known));
    let found: Vec<AgentId> =
        sites.filter_map(|site| state.agent_by_name(*site, name)).map(|(agent, _)| agent).collect();
    single_match(&found, "agent", name)
}

fn find_team_by_name(teams: &[TeamView], name: &str) -> Result<TeamId, Problem> {
    let folded = name.trim().to_lowercase();
    let found: Vec<TeamId> =
        teams.iter().filter(|team| team.rules.name.trim().to_lowercase() == folded).map(|team| team.team).collect();
    single_match(&found, "team", name)
}

fn single_match<T: Copy + Display>(found: &[T], kind: &str, name: &str) -> Result<T, Problem> {
    match found {
        [one] => Ok(*one),
        [] => Err(Problem::not_found(format!("no {kind} is named {name:?}"))),
        several => {
            let ids: Vec<String> = several.iter().map(T::to_string).collect();
            Err(Problem::not_found(format!("more than one {kind} is named {name:?}: use an ID, {}", ids.join(" or "))))
        }
    }
}

/// A JSON body in which `agent`, `mentions`, `team` and `teams` can contain names instead of IDs.
#[derive(Debug)]
pub struct Named<T>(pub T);

impl<T: ToSchema> Input for Named<T> {
    fn describe(signature: &mut Signature) {
        Json::<T>::describe(signature);
    }
}

impl<T: DeserializeOwned + 'static> FromRequest for Named<T> {
    type Error = actix_web::Error;
    type Future = Pin<Box<dyn Future<Output = Result<Named<T>, actix_web::Error>>>>;

    fn from_request(request: &HttpRequest, payload: &mut Payload) -> Self::Future {
        let app = request.app_data::<Data<App>>().cloned();
        let (site, body) = (Tenant::from_request(request, payload), Json::<Value>::from_request(request, payload));
        Box::pin(async move {
            let mut body = body.await?.into_inner();
            let Tenant(site) = site.await?;
            let app = app.ok_or_else(|| Problem::fault("the node is starting"))?;
            to_ids(&app, site, &mut body).await?;
            Ok(Named(json_errors::from_value(&body)?))
        })
    }
}

/// Replaces the names in a body with IDs.
async fn to_ids(app: &App, site: SiteId, body: &mut Value) -> Result<(), Problem> {
    let (mut has_team_name, mut usernames) = (false, 0);
    for_each_name(body, "", &mut |kind: Kind, text: &mut String| {
        has_team_name |= kind == Kind::Team && text.parse::<TeamId>().is_err();
        usernames += usize::from(kind == Kind::Agent && text.parse::<AgentId>().is_err());
        Ok(())
    })?;
    if usernames > USERNAMES_MAX {
        return Err(Problem::refused("a request body can contain at most 100 usernames: use agent IDs instead"));
    }
    let teams = if has_team_name { desk_of(app, site).await?.teams } else { Vec::new() };
    let mut to_id = |kind: Kind, text: &mut String| -> Result<(), Problem> {
        let id = match kind {
            Kind::Agent => agent_of(app, Some(site), text)?.to_string(),
            Kind::Team if text.parse::<TeamId>().is_ok() => return Ok(()),
            Kind::Team => find_team_by_name(&teams, text)?.to_string(),
        };
        *text = id;
        Ok(())
    };
    for_each_name(body, "", &mut to_id).map_err(in_body)
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Kind {
    Agent,
    Team,
}

/// Calls `change` for each string in a body that refers to an agent or a team.
fn for_each_name(
    body: &mut Value,
    field: &str,
    change: &mut impl FnMut(Kind, &mut String) -> Result<(), Problem>,
) -> Result<(), Problem> {
    match (body, field) {
        // These objects have user-defined keys. For example, an attribute can be named `team`.
        (Value::Object(_), "attributes" | "facts" | "greeting" | "topics") => Ok(()),
        (Value::Object(fields), _) => {
            fields.iter_mut().try_for_each(|(field, value)| for_each_name(value, field, change))
        }
        (Value::Array(items), _) => items.iter_mut().try_for_each(|item| for_each_name(item, field, change)),
        (Value::String(text), "agent" | "mentions") => change(Kind::Agent, text),
        (Value::String(text), "team" | "teams") => change(Kind::Team, text),
        _ => Ok(()),
    }
}

/// The agent that a path names.
pub fn known_agent(app: &App, agent: &str) -> Result<AgentId, Problem> {
    let agent = agent_of(app, None, agent)?;
    let is_known = read_meta(app, |state| state.agents.contains_key(&agent))?;
    is_known.then_some(agent).ok_or_else(|| Problem::not_found("no such agent"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use node_sockets::site::desk::Team;
    use serde_json::json;

    fn team(team: u32, name: &str) -> TeamView {
        let rules = Team { name: name.to_owned(), accept_s: 0, helps: false, shares: false };
        TeamView { team: TeamId(team), rules }
    }

    #[test]
    fn team_lookup_ignores_case_and_rejects_ambiguous_names() {
        let teams = [team(1, "Sales"), team(2, "Kundendienst Süd"), team(3, "care"), team(4, "Care")];
        assert_eq!(find_team_by_name(&teams, "sales").unwrap(), TeamId(1));
        assert_eq!(find_team_by_name(&teams, "kundendienst süd").unwrap(), TeamId(2));
        let several = find_team_by_name(&teams, "care").unwrap_err();
        assert!(several.status == 404 && several.detail.ends_with("use an ID, t3 or t4"), "{several}");
        assert_eq!(find_team_by_name(&teams, "nobody").unwrap_err().detail, "no team is named \"nobody\"");
    }

    #[test]
    fn names_are_replaced_wherever_a_body_has_agents_and_teams() {
        let mut body = json!({"agent": "olga", "text": "team", "note": {"text": "agent", "mentions": ["ann", "a4"]},
            "routes": [{"team": "sales", "when": [{"fact": "team", "is": ["x"]}]}], "teams": ["care"], "team": null,
            "visitor": {"attributes": {"team": "gold"}}});
        let mut seen = Vec::new();
        let mut change = |kind: Kind, text: &mut String| -> Result<(), Problem> {
            seen.push((kind, text.clone()));
            *text = "id".to_owned();
            Ok(())
        };
        for_each_name(&mut body, "", &mut change).unwrap();
        let (agent, team) = (|name: &str| (Kind::Agent, name.to_owned()), |name: &str| (Kind::Team, name.to_owned()));
        assert_eq!(seen, [agent("olga"), agent("ann"), agent("a4"), team("sales"), team("care")]);
        assert_eq!(body["note"], json!({"text": "agent", "mentions": ["id", "id"]}));
    }
}
