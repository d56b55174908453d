//! The routes for canned replies: texts with a shortcut, for the whole site, a team or one agent.
//! Invariant: nobody else can see or change an agent's own replies.

use crate::customers::directory::panel::known_or_session;
use crate::names::{Named, team_filter};
use crate::routing::desk::desk_of;
use actix_web::HttpResponse;
use actix_web::web::{Data, Json, Path, Query, ReqData};
use chat::text::is_same;
use node_base::http::problem::Problem;
use node_services::app::App;
use node_services::auth::access::{Access, Caller, Scope, Who};
use node_services::http::extractors::Answer;
use node_services::http::route::Route;
use node_services::resources;
use node_sockets::calls::meta::read_meta;
use node_sockets::calls::sessions::{SessionView, read_site_session};
use node_sockets::calls::ticket_numbers;
use node_sockets::site::public_name::public_name;
use proto::ids::{AgentId, TeamId};
use proto::log::command::AgentRole;
use proto::model::resources::ItemKind;
use proto::variables;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use unicode_segmentation::UnicodeSegmentation;
use utoipa::{IntoParams, ToSchema};

/// Maximum text length, in bytes.
const TEXT_BYTES_MAX: usize = 8 << 10;

/// Maximum shortcut length, in bytes.
const SHORTCUT_BYTES_MAX: usize = 64;

pub fn routes() -> Vec<Route<Access>> {
    let read = Access::new(AgentRole::Agent, Scope::ReadDesk);
    let write = Access::new(AgentRole::Agent, Scope::WriteDesk);
    vec![
        Route::get("/v1/canned", read, "canned list", "List personal, team and shared canned replies", list),
        Route::put(
            "/v1/canned/{shortcut}",
            write,
            "canned set",
            "Create or update a canned reply (shared replies require the supervisor role)",
            set,
        )
        .audited(),
        Route::delete("/v1/canned/{shortcut}", write, "canned remove", "Remove a canned reply", remove).audited(),
        Route::get(
            "/v1/conversations/{session}/canned/{shortcut}",
            Access::new(AgentRole::Agent, Scope::ReadConversations),
            "canned fill",
            "Get a canned reply with its variables filled in",
            filled,
        )
        .also(&[422]),
    ]
}

/// The stored form.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
struct StoredReply {
    text: String,
    team: Option<TeamId>,
    agent: Option<AgentId>,
}

#[derive(Debug, Serialize, ToSchema)]
pub struct CannedView {
    /// The shortcut, which agents type after a slash.
    pub shortcut: String,
    pub text: String,
    /// The team that can use the reply, or null if it is personal or shared with everyone.
    #[schema(value_type = Option<String>)]
    pub team: Option<TeamId>,
    /// Whether this is a personal reply that only you can see and use.
    pub mine: bool,
}

#[derive(Debug, Serialize, ToSchema)]
pub struct CannedReplies {
    /// The replies, sorted by shortcut. For the same shortcut, personal replies come first, then team replies, then
    /// shared replies.
    pub canned: Vec<CannedView>,
}

#[derive(Debug, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct CannedBody {
    /// The text of the reply. It can contain the variables `{{visitor.NAME}}`, `{{agent.name}}` and `{{site}}`. Add a
    /// fallback for unknown values after a vertical bar: `{{visitor.name|you}}`.
    #[schema(min_length = 1, max_length = 8192)]
    pub text: String,
    /// Restricts the reply to this team.
    #[serde(default)]
    #[schema(value_type = Option<String>, example = "t2")]
    pub team: Option<TeamId>,
    /// Whether the reply is personal. Default: true if you have a personal reply with this shortcut and give no `team`.
    #[serde(default)]
    #[schema(nullable = false)]
    pub mine: Option<bool>,
}

#[derive(Debug, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
pub struct OwnerQuery {
    /// Remove the reply of this team.
    #[param(min_length = 1, max_length = 256, nullable = false)]
    team: Option<String>,
    /// Set to true to remove your personal reply.
    #[param(nullable = false)]
    mine: Option<bool>,
}

/// The path parameter that identifies a shortcut.
#[derive(Debug, Deserialize)]
pub struct ShortcutPath {
    shortcut: String,
}

fn agent_of(caller: &Caller) -> Option<AgentId> {
    match caller.who {
        Who::Agent { agent, .. } => Some(agent),
        Who::Key { .. } => None,
    }
}

/// Validates a shortcut. Letters can have combining marks, which Hindi, Thai and decomposed accents need.
fn checked_shortcut(shortcut: &str) -> Result<&str, Problem> {
    let is_allowed = |letter: &str| letter.starts_with(|c: char| c.is_alphanumeric() || matches!(c, '-' | '_' | '.'));
    // A few letters form one grapheme with whatever follows them, even a slash.
    let is_separator = |c: char| c.is_whitespace() || c.is_ascii() && !is_allowed(c.encode_utf8(&mut [0; 4]));
    let is_valid = shortcut.len() <= SHORTCUT_BYTES_MAX
        && shortcut.graphemes(true).all(is_allowed)
        && !shortcut.contains(is_separator)
        && !shortcut.chars().all(|c| c == '.');
    let detail = "the shortcut must be 1 to 64 bytes of letters, digits or -_. and cannot consist only of dots";
    if is_valid { Ok(shortcut) } else { Err(Problem::refused(detail).of_kind("invalid-shortcut")) }
}

/// The name under which a reply is stored, if the caller may change it.
fn name_for(caller: &Caller, shortcut: &str, team: Option<TeamId>, mine: bool) -> Result<String, Problem> {
    let shortcut = checked_shortcut(shortcut)?;
    match (mine, team, agent_of(caller)) {
        (true, Some(_), _) => Err(Problem::bad_request("specify either team or mine, not both")),
        (true, None, None) => Err(Problem::refused("API keys cannot have personal canned replies")),
        (true, None, Some(agent)) => Ok(format!("{agent}/{shortcut}")),
        _ if caller.role() < AgentRole::Supervisor => {
            let detail = "only supervisors can change shared canned replies: set mine to true for a personal one";
            Err(Problem::new(actix_web::http::StatusCode::FORBIDDEN, detail))
        }
        (false, Some(team), _) => Ok(format!("{team}/{shortcut}")),
        (false, None, _) => Ok(format!("/{shortcut}")),
    }
}

/// The replies that the caller may see, with their shortcuts. Their own come first.
async fn visible_replies(app: &App, caller: &Caller) -> Result<Vec<(String, StoredReply)>, Problem> {
    let me = agent_of(caller);
    let all: Vec<(String, StoredReply)> = resources::all_for(app, caller.site, ItemKind::Canned, me).await?;
    let is_visible = |reply: &StoredReply| reply.agent.is_none() || reply.agent == me;
    let mut visible_replies: Vec<(String, StoredReply)> = all
        .into_iter()
        .filter(|(_, reply)| is_visible(reply))
        .map(|(name, reply)| (resources::unprefixed_name(&name), reply))
        .collect();
    visible_replies.sort_by_key(|(shortcut, reply)| (shortcut.clone(), reply.agent.is_none(), reply.team.is_none()));
    Ok(visible_replies)
}

async fn list(app: Data<App>, caller: ReqData<Caller>) -> Answer<CannedReplies> {
    let view = |(shortcut, StoredReply { text, team, agent }): (String, StoredReply)| CannedView {
        shortcut,
        text,
        team,
        mine: agent.is_some(),
    };
    Ok(Json(CannedReplies { canned: visible_replies(&app, &caller).await?.into_iter().map(view).collect() }))
}

async fn set(
    app: Data<App>,
    caller: ReqData<Caller>,
    path: Path<ShortcutPath>,
    Named(body): Named<CannedBody>,
) -> Answer<CannedView> {
    let CannedBody { text, team, mine } = body;
    let mine = match mine {
        None if team.is_none() => {
            resources::is_personal(&app, caller.site, ItemKind::Canned, agent_of(&caller), &path.shortcut).await?
        }
        mine => mine.unwrap_or(false),
    };
    let name = name_for(&caller, &path.shortcut, team, mine)?;
    if text.trim().is_empty() || text.len() > TEXT_BYTES_MAX {
        return Err(Problem::refused("text must be 1 to 8192 bytes"));
    }
    let agent = agent_of(&caller).filter(|_| mine);
    if variables::check(&outside_code(&text), &[]).is_err() {
        let all: Vec<(String, StoredReply)> = resources::all_for(&app, caller.site, ItemKind::Canned, agent).await?;
        let before = all.iter().find(|(known, _)| is_same(known, &name));
        let stored_text = before.map_or("", |(_, reply)| reply.text.as_str());
        variables::check(&outside_code(&text), &[stored_text]).map_err(Problem::refused)?;
    }
    let reply = StoredReply { text, team, agent };
    let stored = resources::put(&app, caller.site, ItemKind::Canned, name, Some(&reply)).await?;
    Ok(Json(CannedView { shortcut: resources::unprefixed_name(&stored), text: reply.text, team, mine }))
}

/// The parts of a text that are not code. The console sends a template in code as it is.
fn outside_code(text: &str) -> Vec<&str> {
    text.split('`').step_by(2).collect()
}

/// Succeeds even if there is no such reply.
async fn remove(
    app: Data<App>,
    caller: ReqData<Caller>,
    path: Path<ShortcutPath>,
    query: Query<OwnerQuery>,
) -> Result<HttpResponse, Problem> {
    let team = team_filter(&app, caller.site, query.team.as_deref()).await?;
    let name = name_for(&caller, &path.shortcut, team, query.mine.unwrap_or(false))?;
    resources::put::<StoredReply>(&app, caller.site, ItemKind::Canned, name, None).await?;
    Ok(HttpResponse::NoContent().finish())
}

#[derive(Debug, Serialize, ToSchema)]
#[schema(as = Filled)]
pub struct RenderedReply {
    /// The text with its variables filled in, ready to be sent.
    pub text: String,
}

/// The path parameters that identify a session and a shortcut.
#[derive(Debug, Deserialize)]
pub struct SessionCannedPath {
    session: String,
    shortcut: String,
}

#[derive(Debug, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
pub struct TeamQuery {
    /// The team whose reply is preferred, if it has one. Default: your own teams.
    #[param(min_length = 1, max_length = 256, nullable = false)]
    team: Option<String>,
}

/// Returns the caller's teams. An API key has none.
async fn teams_of(app: &App, caller: &Caller) -> Result<Vec<TeamId>, Problem> {
    let Some(me) = agent_of(caller) else { return Ok(Vec::new()) };
    let seats = desk_of(app, caller.site).await?.seats;
    Ok(seats.into_iter().find(|seat| seat.agent == me).map(|seat| seat.rules.teams).unwrap_or_default())
}

/// Returns the first reply that is personal, belongs to one of these teams, or is shared with everyone.
fn preferred(all: Vec<StoredReply>, teams: &[TeamId]) -> Option<StoredReply> {
    all.into_iter().find(|reply| reply.team.is_none_or(|team| teams.contains(&team)))
}

/// Fills in a shortcut's canned reply for a session. A personal reply takes precedence, then a reply of the requested
/// team or the caller's teams, then a shared reply.
async fn filled(
    app: Data<App>,
    caller: ReqData<Caller>,
    path: Path<SessionCannedPath>,
    query: Query<TeamQuery>,
) -> Answer<RenderedReply> {
    let team = team_filter(&app, caller.site, query.team.as_deref()).await?;
    let view = read_site_session(&app, caller.reader(), &path.session).await?;
    let all =
        visible_replies(&app, &caller).await?.into_iter().filter(|(shortcut, _)| is_same(shortcut, &path.shortcut));
    let all: Vec<StoredReply> = all.map(|(_, reply)| reply).collect();
    let teams = match team {
        Some(team) => vec![team],
        None if all.iter().any(|reply| reply.team.is_some()) => teams_of(&app, &caller).await?,
        None => Vec::new(),
    };
    let reply = preferred(all, &teams).ok_or_else(|| Problem::not_found("no such canned reply"))?;
    Ok(Json(RenderedReply { text: fill_reply(&app, &caller, &view, &reply.text).await? }))
}

/// Fills in a text for the customer.
/// # Errors
/// 422: a variable has neither a value nor a fallback. 503: a value cannot be read now.
pub async fn fill_reply(app: &Data<App>, caller: &Caller, view: &SessionView, text: &str) -> Result<String, Problem> {
    let values = read_values(app, caller, view, text).await?;
    variables::fill_reply(text, |name| values.get(name).cloned()).map_err(|name| {
        Problem::refused(format!("the variable {name} has no value: set it, or add a fallback to the text"))
    })
}

/// Fills in a private note, which can have gaps.
/// # Errors
/// 503: a value cannot be read now.
pub async fn fill_note(app: &Data<App>, caller: &Caller, view: &SessionView, text: &str) -> Result<String, Problem> {
    let values = read_values(app, caller, view, text).await?;
    let default = |name: &str| values.get("site").filter(|_| name == "agent.name").cloned();
    Ok(variables::fill_or(text, |name| values.get(name).cloned(), default))
}

/// Reads the values of a text's variables from the customer and the caller.
async fn read_values(
    app: &Data<App>,
    caller: &Caller,
    view: &SessionView,
    text: &str,
) -> Result<BTreeMap<String, String>, Problem> {
    // A key that cannot read could otherwise forward a ticket to itself, and send the customer's details there.
    let customer = match text.contains("visitor.") && caller.can_read_conversations() {
        true => Some(Box::pin(known_or_session(app, caller.site, view.session)).await?.0.internal),
        false => None,
    };
    let mut number = None;
    if text.contains(variables::TICKET_NUMBER) {
        let numbers = Box::pin(ticket_numbers::read_for_route(app, caller.site, vec![view.session])).await?;
        number = numbers.get(&(view.session, view.conversations)).copied();
    }
    let mut site = None;
    // An agent without a display name writes as the site.
    if variables::names(text).any(|name| matches!(name, "site" | "agent.name")) {
        let node = app.cluster.clone();
        let id = caller.site;
        let name = app.on_cluster_runtime(async move { public_name(&node, id).await }).await.flatten();
        site = Some(name.ok_or_else(|| Problem::unavailable("the site's name cannot be read now: try again"))?);
    }
    let display_name =
        read_meta(app, |state| agent_of(caller).and_then(|agent| state.display_name(agent)).map(str::to_owned))?;
    let value = |name: &str| match name {
        "site" => site.clone(),
        "agent.name" => display_name.clone(),
        variables::TICKET_NUMBER => number.map(|number| number.to_string()),
        _ => {
            let name = name.strip_prefix("visitor.")?;
            customer.as_ref().map_or_else(|| view.visitor_value(name), |known| known.value(name).map(str::to_owned))
        }
    };
    Ok(variables::names(text).chain(["site"]).filter_map(|name| Some((name.to_owned(), value(name)?))).collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn shortcuts_accept_any_script_and_combining_marks() {
        for valid in ["退货", "नमस्ते", "ไม่", "cafe\u{301}", "a.b-c_1"] {
            assert_eq!(checked_shortcut(valid).ok(), Some(valid));
        }
        for invalid in ["", "..", "a b", "a/b", "\u{d4e}/", "🙂", &"退".repeat(22)] {
            assert!(
                checked_shortcut(invalid).is_err_and(|problem| problem.kind.ends_with("invalid-shortcut")),
                "{invalid}"
            );
        }
    }

    #[test]
    fn team_reply_takes_precedence_over_shared_reply() {
        let reply =
            |text: &str, team: Option<u32>| StoredReply { text: text.to_owned(), team: team.map(TeamId), agent: None };
        let all = || vec![reply("sales", Some(1)), reply("support", Some(2)), reply("shared", None)];
        let text = |teams: &[TeamId]| preferred(all(), teams).unwrap().text;
        assert_eq!((text(&[TeamId(2)]), text(&[])), ("support".to_owned(), "shared".to_owned()));
        assert!(preferred(vec![reply("sales", Some(1))], &[TeamId(2)]).is_none());
    }
}
