//! The routes for macros, which run several actions at once. Each action follows the same rules as when an agent
//! performs it.
//! Invariant: a retry with the same `Idempotency-Key` runs only the actions that have not run yet.

use super::canned;
use crate::conversations::emails::send::EmailRecipients;
use crate::conversations::writes::{SessionWriter, WriteKind, check_agent_available, check_team};
use crate::names::Named;
use crate::tenant::Tenant;
use actix_web::web::{Data, Json, Path, Query, ReqData};
use actix_web::{HttpRequest, HttpResponse};
use chat::text;
use cluster::shard::now_ms;
use node_base::http::paging::id_of;
use node_base::http::problem::Problem;
use node_services::app::App;
use node_services::auth::access::{Access, Caller, Scope};
use node_services::http::extractors::Answer;
use node_services::http::route::Route;
use node_services::resources;
use node_sockets::calls::meta::read_meta;
use node_sockets::calls::sessions::SessionView;
use proto::ids::{AgentId, TeamId};
use proto::log::command::{AgentRole, Party};
use proto::model::action::Act;
use proto::model::resources::ItemKind;
use proto::variables;
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

/// Maximum number of actions in a macro.
const ACTIONS_MAX: usize = 16;
/// Maximum length of the text of an action, in bytes.
const TEXT_BYTES_MAX: usize = 4 << 10;

pub fn routes() -> Vec<Route<Access>> {
    let read = Access::new(AgentRole::Agent, Scope::ReadDesk);
    let shared = Access::new(AgentRole::Supervisor, Scope::WriteDesk);
    vec![
        Route::get("/v1/macros", read, "macros list", "List macros", list),
        Route::put("/v1/macros/{name}", shared, "macros set", "Create or update a macro", set)
            .audited()
            .replaces_list(),
        Route::delete("/v1/macros/{name}", shared, "macros remove", "Remove a macro", remove).audited(),
        Route::post(
            "/v1/conversations/{session}/macros/{name}",
            Access::new(AgentRole::Agent, Scope::WriteConversations),
            "macros run",
            "Run a macro in a session",
            run,
        )
        .unaudited(),
    ]
}

/// An action: exactly one of these.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
pub enum Action {
    /// Sends this text to the visitor. It can contain the variables of canned replies.
    Say(String),
    /// Adds this text as a private note. It can contain variables.
    Note(String),
    Label(String),
    Unlabel(String),
    /// Snoozes the conversation for this many seconds.
    Snooze(u32),
    Transfer(TransferTarget),
    /// Closes the conversation, with this reason.
    Close(String),
}

/// The agent or team to transfer to. If both are omitted, any available agent gets the conversation.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
#[schema(as = To)]
pub struct TransferTarget {
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(example = "a17")]
    pub agent: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(example = "t2")]
    pub team: Option<String>,
}

#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct MacroBody {
    /// The actions, in the order they run. An action that snoozes, transfers or closes the conversation must be last.
    #[schema(min_items = 1, max_items = 16)]
    pub actions: Vec<Action>,
}

#[derive(Debug, Serialize, ToSchema)]
pub struct MacroView {
    pub name: String,
    pub actions: Vec<Action>,
}

#[derive(Debug, Serialize, ToSchema)]
pub struct Macros {
    pub macros: Vec<MacroView>,
}

/// The path parameter that identifies a macro.
#[derive(Debug, Deserialize)]
pub struct MacroPath {
    name: String,
}

/// The path parameters that identify a session and a macro.
#[derive(Debug, Deserialize)]
pub struct SessionMacroPath {
    session: String,
    name: String,
}

#[derive(Debug, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
pub struct RunQuery {
    /// The `seq` of the latest event that you have seen. If the customer has written since, a macro that closes runs no
    /// action, and the response is 409. Default: the latest event before the macro.
    #[param(nullable = false)]
    seen: Option<u64>,
}

impl MacroBody {
    fn texts(&self) -> Vec<&str> {
        let texts = self.actions.iter().filter_map(|action| match action {
            Action::Say(text) | Action::Note(text) => Some(text.as_str()),
            _ => None,
        });
        texts.collect()
    }
}

impl Action {
    fn validation_error(&self) -> Option<&'static str> {
        let is_text = |text: &String, max: usize| !text.trim().is_empty() && text.len() <= max;
        match self {
            Action::Say(text) | Action::Note(text) if !is_text(text, TEXT_BYTES_MAX) => {
                Some("text must be 1 to 4096 bytes")
            }
            Action::Label(label) | Action::Unlabel(label) if !is_text(label, chat::limits::LABEL_BYTES_MAX) => {
                Some("the label is empty or too long")
            }
            Action::Snooze(0) => Some("snooze must be at least 1 second"),
            Action::Transfer(TransferTarget { agent: Some(_), team: Some(_) }) => {
                Some("a transfer can specify an agent or a team, but not both")
            }
            Action::Transfer(TransferTarget { agent: Some(agent), .. }) if agent.parse::<AgentId>().is_err() => {
                Some("the agent of a transfer must be an ID, e.g. a17")
            }
            Action::Transfer(TransferTarget { team: Some(team), .. }) if team.parse::<TeamId>().is_err() => {
                Some("the team of a transfer must be an ID, e.g. t2")
            }
            Action::Close(reason) if reason.len() > chat::limits::REASON_BYTES_MAX => Some("the reason is too long"),
            _ => None,
        }
    }

    /// After this action, the conversation no longer belongs to the caller.
    fn is_last(&self) -> bool {
        matches!(self, Action::Snooze(_) | Action::Transfer(_) | Action::Close(_))
    }

    fn name(&self) -> &'static str {
        match self {
            Action::Say(_) => "say",
            Action::Note(_) => "note",
            Action::Label(_) => "label",
            Action::Unlabel(_) => "unlabel",
            Action::Snooze(_) => "snooze",
            Action::Transfer(_) => "transfer",
            Action::Close(_) => "close",
        }
    }
}

async fn list(app: Data<App>, Tenant(site): Tenant) -> Answer<Macros> {
    let all: Vec<(String, MacroBody)> = resources::all(&app, site, ItemKind::Macro).await?;
    let view = |(name, body): (String, MacroBody)| MacroView { name, actions: body.actions };
    Ok(Json(Macros { macros: all.into_iter().map(view).collect() }))
}

async fn set(
    app: Data<App>,
    Tenant(site): Tenant,
    path: Path<MacroPath>,
    Named(body): Named<MacroBody>,
) -> Answer<MacroView> {
    let name = resources::checked_title(&path.name)?.to_owned();
    if !(1..=ACTIONS_MAX).contains(&body.actions.len()) {
        return Err(Problem::refused("a macro must have 1 to 16 actions"));
    }
    if let Some(validation_error) = body.actions.iter().find_map(Action::validation_error) {
        return Err(Problem::refused(validation_error));
    }
    if body.actions.iter().rev().skip(1).any(Action::is_last) {
        return Err(Problem::refused(
            "snooze, transfer and close must come last, because they unassign you from the conversation",
        ));
    }
    if variables::check(&body.texts(), &[]).is_err() {
        let all: Vec<(String, MacroBody)> = resources::all(&app, site, ItemKind::Macro).await?;
        let before = all.iter().find(|(known, _)| text::is_same(known, &name));
        let stored_texts = before.map(|(_, stored)| stored.texts()).unwrap_or_default();
        variables::check(&body.texts(), &stored_texts).map_err(Problem::refused)?;
    }
    let name = resources::put(&app, site, ItemKind::Macro, name, Some(&body)).await?;
    Ok(Json(MacroView { name, actions: body.actions }))
}

/// Succeeds even if there is no such macro.
async fn remove(app: Data<App>, Tenant(site): Tenant, path: Path<MacroPath>) -> Result<HttpResponse, Problem> {
    let name = resources::checked_title(&path.name)?.to_owned();
    resources::put::<MacroBody>(&app, site, ItemKind::Macro, name, None).await?;
    Ok(HttpResponse::NoContent().finish())
}

#[derive(Debug, Serialize, ToSchema)]
#[schema(as = MacroDone)]
pub struct MacroResult {
    /// The number of actions that ran.
    pub done: usize,
}

async fn run(
    app: Data<App>,
    caller: ReqData<Caller>,
    path: Path<SessionMacroPath>,
    query: Query<RunQuery>,
    request: HttpRequest,
) -> Answer<MacroResult> {
    run_actions(&app, &caller, &path, query.seen, &request, None).await
}

pub async fn run_with_recipients(
    app: Data<App>,
    caller: ReqData<Caller>,
    path: Path<SessionMacroPath>,
    query: Query<RunQuery>,
    request: HttpRequest,
    Json(recipients): Json<EmailRecipients>,
) -> Answer<MacroResult> {
    run_actions(&app, &caller, &path, query.seen, &request, Some(&recipients)).await
}

async fn run_actions(
    app: &Data<App>,
    caller: &Caller,
    path: &SessionMacroPath,
    seen: Option<u64>,
    request: &HttpRequest,
    recipients: Option<&EmailRecipients>,
) -> Answer<MacroResult> {
    let all: Vec<(String, MacroBody)> = resources::all(app, caller.site, ItemKind::Macro).await?;
    let known = text::find_name(all.iter().map(|(name, _)| name.as_str()), path.name.trim());
    let found = all.iter().find(|(name, _)| known == Some(name));
    let (_, body) = found.ok_or_else(|| Problem::not_found("no such macro"))?;
    let mut writer = SessionWriter::begin(app, caller, &path.session, request).await?;
    let read = seen.unwrap_or(writer.view.head);
    // The customer must not get a closing reply that ignores their latest message.
    if read < writer.view.head && matches!(body.actions.last(), Some(Action::Close(_))) {
        writer.check_read(read).await?;
    }
    // No action runs if a reply cannot be filled in.
    for action in &body.actions {
        if let Action::Say(text) = action {
            canned::fill_reply(app, caller, &writer.view, text).await?;
        }
    }
    if let Some(Action::Transfer(to)) = body.actions.last() {
        Box::pin(check_target(app, caller, &writer.view, to)).await.map_err(|problem| {
            let detail = format!("action {} (transfer): {}. No action ran", body.actions.len(), problem.detail);
            Problem { detail, ..problem }.of_kind("transfer-unavailable")
        })?;
    }
    if body.actions.iter().any(|action| action.is_last() || matches!(action, Action::Say(_))) {
        writer.take_if_queued(None).await?;
    }
    for (index, action) in body.actions.iter().enumerate() {
        let done = run_action(app, caller, &mut writer, &format!("m{index}."), action, recipients, read).await;
        done.map_err(|problem| Problem {
            detail: format!("action {} ({}): {}", index + 1, action.name(), problem.detail),
            ..problem
        })?;
    }
    Ok(Json(MacroResult { done: body.actions.len() }))
}

/// Refuses a transfer that cannot succeed, before a reply has announced it to the customer.
async fn check_target(
    app: &Data<App>,
    caller: &Caller,
    view: &SessionView,
    to: &TransferTarget,
) -> Result<(), Problem> {
    let site = caller.site;
    check_team(app, site, id_of::<TeamId>("team", to.team.as_deref())?).await?;
    let agent = id_of::<AgentId>("agent", to.agent.as_deref())?;
    let Some(agent) = agent.filter(|agent| view.agent != Some(*agent) && caller.party() != Party::Agent(*agent)) else {
        return Ok(());
    };
    let is_assignable = read_meta(app, |state| {
        state.is_assignable(agent) && state.active_agent(agent).is_some_and(|row| row.site == site)
    })?;
    if !is_assignable {
        return Err(Problem::not_found("no such agent: they may be removed, suspended or a viewer"));
    }
    check_agent_available(app, view.session, agent).await
}

/// Runs one action. `part` distinguishes it from the other actions with the same idempotency key. `read` is the latest
/// event that the caller has read.
async fn run_action(
    app: &Data<App>,
    caller: &Caller,
    writer: &mut SessionWriter<'_>,
    part: &str,
    action: &Action,
    recipients: Option<&EmailRecipients>,
    read: u64,
) -> Result<(), Problem> {
    let label = |label: &String, on: bool| WriteKind::Act(Act::Label { label: label.clone(), on });
    match action {
        Action::Say(text) => {
            let text = canned::fill_reply(app, caller, &writer.view, text).await?;
            let message = match recipients {
                Some(recipients) => {
                    Box::pin(recipients.clone().compose(app, caller, writer.view.session, text)).await?
                }
                None => WriteKind::Text { text, reply_to: None, attachments: Vec::new() },
            };
            writer.write_event(part, message).await.map(drop)
        }
        Action::Note(text) => {
            let text = canned::fill_note(app, caller, &writer.view, text).await?;
            writer.write_event(part, WriteKind::Act(Act::Note { text, mentions: Vec::new() })).await.map(drop)
        }
        Action::Label(text) => writer.write_event(part, label(text, true)).await.map(drop),
        Action::Unlabel(text) => writer.write_event(part, label(text, false)).await.map(drop),
        Action::Snooze(seconds) => {
            let Some(conversation) = writer.view.conversation else {
                return Err(node_sockets::calls::sessions::closed());
            };
            let until_ms = now_ms() + u64::from(*seconds) * 1_000;
            writer.write_event(part, WriteKind::Act(Act::Snooze { conversation, until_ms })).await.map(drop)
        }
        Action::Transfer(to) => {
            let agent = id_of("agent", to.agent.as_deref())?;
            let team = id_of("team", to.team.as_deref())?;
            writer.transfer_to(agent, team, None).await
        }
        // Close only the conversation that has the macro's own messages, so that a retry cannot close a later one,
        // or close over a message that followed the first attempt.
        Action::Close(reason) => writer.close(reason.clone(), writer.seen(), read.min(writer.seen())).await,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn actions_are_parsed_and_validated() {
        let read = |text: &str| serde_json::from_str::<Action>(text);
        let say = read(r#"{"say":"Hello {{visitor.name}}"}"#).unwrap();
        assert_eq!((say.validation_error(), say.is_last(), say.name()), (None, false, "say"));
        let to = read(r#"{"transfer":{"team":"t2"}}"#).unwrap();
        assert!(to.validation_error().is_none() && to.is_last());
        for wrong in [r#"{"shout":"x"}"#, r#"{"say":1}"#, r#"{"transfer":{"to":"t2"}}"#, r#""say""#] {
            assert!(read(wrong).is_err(), "{wrong}");
        }
        for invalid in [
            r#"{"say":" "}"#,
            r#"{"snooze":0}"#,
            r#"{"label":""}"#,
            r#"{"transfer":{"team":"t2","agent":"a1"}}"#,
            r#"{"transfer":{"team":"a1"}}"#,
            r#"{"transfer":{"agent":"ann"}}"#,
        ] {
            assert!(read(invalid).unwrap().validation_error().is_some(), "{invalid}");
        }
        let long = Action::Close("x".repeat(chat::limits::REASON_BYTES_MAX + 1));
        assert!(long.validation_error().is_some());
    }
}
