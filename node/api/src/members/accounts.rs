//! The routes for agents' accounts: passwords, logins, suspension and removal. The meta group checks permissions when
//! it applies a change.
//! Invariant: nobody learns or chooses the password of an agent who has joined, unless their role is higher.

use super::agents::{AgentView, CreatedAgent};
use super::change_notice::ChangeNotice;
use super::handover::hand_over_snoozed;
use super::password_links;
use super::people::{AgentPath, higher_role_error};
use crate::sign_in::{Denied, admit_after_password_change, admit_with_password, check_passwords_allowed};
use actix_web::http::StatusCode;
use actix_web::web::{Data, Json, Path, ReqData};
use actix_web::{HttpRequest, HttpResponse};
use cluster::meta::MetaState;
use node_base::http::problem::Problem;
use node_base::roles::Role;
use node_base::sign_in::Login;
use node_base::util::secrets;
use node_channels::mailer::Changed;
use node_helpdesk::names::agent_of;
use node_helpdesk::routing::seat::call_agent;
use node_services::app::App;
use node_services::auth::access::{Access, Caller, Scope, Who};
use node_services::auth::credentials::Credential;
use node_services::auth::login_limit::{Account, Queue};
use node_services::http::changes;
use node_services::http::extractors::Answer;
use node_services::http::route::Route;
use node_services::passwords::{self, busy};
use node_services::resources;
use node_sockets::calls::agents::{Logins, LoginsRequest, name_of};
use node_sockets::calls::ask::{ask, leader_of};
use node_sockets::calls::confirmed_logins::forget_everywhere;
use node_sockets::calls::meta::{propose, read_meta, unexpected};
use proto::ids::{AgentId, SiteId};
use proto::log::command::{AccountChange, AgentRole, ChangedBy, Command, MetaCommand, SiteChange, Target};
use proto::model::agent::{AgentChange, login_name};
use proto::peer::MetaReply;
use serde::{Deserialize, Serialize};
use serde_json::json;
use std::time::{Duration, Instant};
use utoipa::ToSchema;

pub(crate) fn routes() -> Vec<Route<Access>> {
    let own = Access::new(AgentRole::Viewer, Scope::Nothing);
    let people = Access::new(AgentRole::Admin, Scope::WritePeople);
    vec![
        Route::put(
            "/v1/me/password",
            own,
            "me set-password",
            "Change your password and revoke all earlier logins",
            set_password,
        )
        .audited()
        .also(&[429])
        .secret(),
        Route::get("/v1/me/logins", own, "me logins", "List your logins", logins),
        Route::delete("/v1/me/logins", own, "me log-out-everywhere", "Sign out everywhere", end_own_logins).unaudited(),
        Route::delete(
            "/v1/me/logins/{login}",
            own,
            "me log-out",
            "Revoke one of your logins (use `current` for the login that makes the request)",
            end_login,
        )
        .unaudited(),
        Route::put("/v1/agents/{agent}/suspended", people, "agents suspend", "Suspend or reactivate an agent", suspend)
            .works_without_desk()
            .audited(),
        Route::delete(
            "/v1/agents/{agent}",
            people,
            "agents remove",
            "Remove an agent (past conversations still show the agent's name)",
            remove,
        )
        .audited(),
        Route::delete(
            "/v1/agents/{agent}/logins",
            people,
            "agents log-out",
            "Sign an agent out everywhere",
            end_logins,
        )
        .works_without_desk()
        .audited(),
    ]
}

/// Who is recorded as having changed the account.
pub fn changed_by(caller: &Caller) -> ChangedBy {
    match caller.who {
        Who::Agent { agent, .. } => ChangedBy::Agent(agent),
        Who::Key { .. } => ChangedBy::Key,
    }
}

pub fn me(caller: &Caller) -> Result<AgentId, Problem> {
    login_of(caller).map(|login| login.agent)
}

pub fn login_of(caller: &Caller) -> Result<Login, Problem> {
    match caller.credential {
        Credential::Login(login) => Ok(login),
        Credential::Key(_) | Credential::Operator(_) | Credential::Password(_) => {
            Err(Problem::new(StatusCode::FORBIDDEN, "API keys have no password or logins: sign in as an agent"))
        }
    }
}

/// Returns the agent in the path, if they belong to the caller's site and their role is not above the caller's. The
/// meta group checks this again when it applies the change.
pub fn of_site(app: &App, caller: &Caller, path: &AgentPath) -> Result<AgentId, Problem> {
    let no_agent = || Problem::not_found("no such agent");
    let agent = agent_of(app, Some(caller.site), &path.agent)?;
    let known = read_meta(app, |state| state.agents.get(&agent).map(|row| (row.site, row.role)))?;
    let (_, role) = known.filter(|(site, _)| *site == caller.site).ok_or_else(no_agent)?;
    if role > caller.role() { Err(higher_role_error()) } else { Ok(agent) }
}

/// Changes an account, and returns once this node has applied the change. If the agent can no longer have
/// conversations, a teammate gets their snoozed ones.
/// # Errors
/// The caller does not have, or has lost, permission for this change.
pub async fn change(app: &App, agent: AgentId, by: ChangedBy, change: AccountChange) -> Result<(), Problem> {
    check_not_removed(app, agent)?;
    let may_lose_ownership = match &change {
        AccountChange::Role(role) => *role < AgentRole::Owner,
        AccountChange::Suspended(suspended) => *suspended,
        AccountChange::Removed => true,
        _ => false,
    };
    // Without an owner, nobody on the site could appoint a new one.
    if may_lose_ownership && read_meta(app, |state| is_last_owner(state, agent))? {
        return Err(Problem::refused("the site must have an owner: make someone who has joined an owner first"));
    }
    if read_meta(app, |state| state.demotes_peer(agent, by, &change))? {
        return Err(Problem::new(StatusCode::FORBIDDEN, "you can demote only someone with a lower role than yours"));
    }
    password_links::revoke_before(app, agent, &change).await?;
    let access = |state: &MetaState| {
        AgentView::of(state, agent).map(|view| json!({ "role": view.role, "suspended": view.suspended }))
    };
    let before = read_meta(app, access)?;
    let keys = read_meta(app, |state| names_of_keys(state, agent))?;
    propose(app, MetaCommand::ChangeAccount { agent, by, change }).await?;
    changes::record(&before, &read_meta(app, access)?);
    if read_meta(app, |state| names_of_keys(state, agent))?.is_empty() {
        changes::record(&(), &json!({ "revoked": keys.join(", ") }));
    }
    // The change must not depend on other shards. `leftovers` tries again.
    if may_lose_ownership && let Err(problem) = Box::pin(hand_over_snoozed(app, agent, by)).await {
        tracing::warn!(%agent, reason = problem.detail, "failed to hand over an agent's snoozed conversations");
    }
    Ok(())
}

/// The names of the API keys that an agent has created.
fn names_of_keys(state: &MetaState, agent: AgentId) -> Vec<String> {
    state.api_keys.values().filter(|row| row.creator() == Some(agent)).map(|row| row.name.clone()).collect()
}

pub(super) fn check_not_removed(app: &App, agent: AgentId) -> Result<(), Problem> {
    if read_meta(app, |state| state.is_removed(agent))? { Err(Problem::not_found("no such agent")) } else { Ok(()) }
}

fn is_last_owner(state: &MetaState, agent: AgentId) -> bool {
    let owner = |agent| state.active_agent(agent).filter(|row| row.role == AgentRole::Owner);
    let Some(site) = owner(agent).map(|row| row.site) else { return false };
    // An invited owner may never join.
    let can_replace = |other| owner(other).is_some() && (!state.is_invited(other) || state.is_invited(agent));
    !state.agents_of(site).any(|other| other != agent && can_replace(other))
}

#[derive(Debug, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct PasswordBody {
    /// Your current password.
    #[schema(max_length = 1024, format = "password", write_only)]
    pub old: String,
    /// Your new password: at least 8 characters, and not a common one.
    #[schema(max_length = 1024, format = "password", write_only)]
    pub new: String,
}

/// A new login.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct LoggedIn {
    #[schema(example = "a17")]
    pub agent: String,
    /// The token for the `Authorization` header and the WebSocket `hello` frame. It is returned only once.
    pub token: String,
}

/// Sets the caller's own password. This revokes all earlier logins, including the current one, so the response contains
/// a new token, or a ticket if the current login has not passed a second factor that a sign-in would need.
async fn set_password(
    app: Data<App>,
    caller: ReqData<Caller>,
    request: HttpRequest,
    body: Json<PasswordBody>,
) -> Result<Json<LoggedIn>, Denied> {
    let login = login_of(&caller)?;
    let agent = login.agent;
    check_passwords_allowed(&app, agent)?;
    let PasswordBody { old, new } = body.into_inner();
    if !check_password(&app, agent, &request, old).await? {
        return Err(Problem::refused("old: the current password is incorrect").into());
    }
    let name = read_meta(&app, |state| state.agents.get(&agent).map(|row| row.name.clone()))?.unwrap_or_default();
    let new = passwords::hash_new(&app, Queue::Site(caller.site), &name, new).await?;
    let notice = ChangeNotice::prepare(&app, agent).await;
    change(&app, agent, ChangedBy::Agent(agent), AccountChange::Password(new)).await?;
    notice.send(&app, Changed::Password);
    admit_after_password_change(&app, &request, login).await.map(Json).map_err(explain_password_was_set)
}

/// Whether this is the current password of an agent who is signed in.
/// # Errors
/// Too many attempts have failed, or too many checks are waiting.
pub async fn check_password(
    app: &App,
    agent: AgentId,
    request: &HttpRequest,
    password: String,
) -> Result<bool, Problem> {
    let address = node_base::util::client_address::of(request, &app.trusted_proxies);
    let attempt = app.logins.admit(Account::LoggedIn(agent), address, Instant::now()).map_err(too_many_passwords)?;
    let Some(permit) = app.logins.turn(attempt.queue()).await else {
        app.logins.undo(&attempt);
        return Err(busy());
    };
    let stored = read_meta(app, |state| state.agents.get(&agent).map(|row| row.password.clone()))?;
    let checked = permit.run(move || secrets::verify_password(&password, stored.as_deref())).await;
    let is_correct = matches!(checked, Some(Ok(true)));
    if is_correct {
        app.logins.passed(&attempt, Instant::now());
    }
    Ok(is_correct)
}

fn too_many_passwords(wait: Duration) -> Problem {
    too_many("too many incorrect passwords", wait)
}

/// The 429 response for a client that must wait because of earlier failures.
pub fn too_many(detail: &str, wait: Duration) -> Problem {
    let wait_ms = u64::try_from(wait.as_millis()).unwrap_or(u64::MAX);
    Problem { retry_after_ms: Some(wait_ms), ..Problem::new(StatusCode::TOO_MANY_REQUESTS, detail) }
}

/// Signs in an agent whose account was just created with a password.
/// # Errors
/// A second factor is required, or the cluster is unavailable. The password stays set.
pub async fn log_in_after_password(
    app: &App,
    agent: AgentId,
    request: &HttpRequest,
    path: &'static str,
) -> Result<Json<LoggedIn>, Denied> {
    let generation = read_meta(app, |state| state.generation(agent))?;
    admit_with_password(app, request, (agent, generation), path).await.map(Json).map_err(explain_password_was_set)
}

fn explain_password_was_set(denied: Denied) -> Denied {
    match denied {
        Denied::Error(_) => Problem::unavailable("the password was set: wait a moment, then sign in with it").into(),
        other => other,
    }
}

async fn logins(app: Data<App>, caller: ReqData<Caller>) -> Answer<Logins> {
    logins_of(&app, &caller).await.map(Json)
}

pub async fn logins_of(app: &Data<App>, caller: &Caller) -> Result<Logins, Problem> {
    let agent = me(caller)?;
    let mut found = list_logins(app, agent).await?;
    let current = name_of(&caller.hash);
    found.logins.iter_mut().for_each(|login| login.current = login.login == current);
    Ok(found)
}

async fn list_logins(app: &App, agent: AgentId) -> Result<Logins, Problem> {
    let leader = leader_of(app, app.cluster.router.shard_of(Target::Agent(agent)))?;
    ask(app, leader, &LoginsRequest { agent }).await
}

/// Ends an agent's logins, except for the one with the name `kept`.
/// # Errors
/// The agent's shard has no leader.
pub async fn end_other_logins(app: &App, agent: AgentId, kept: Option<u64>) -> Result<(), Problem> {
    let logins = list_logins(app, agent).await?.logins;
    let names = logins.iter().filter_map(|view| u64::from_str_radix(&view.login, 16).ok());
    log_out(app, agent, names.filter(|login| Some(*login) != kept)).await
}

/// Ends the logins with these names. When it succeeds, every node refuses them.
async fn log_out(app: &App, agent: AgentId, logins: impl IntoIterator<Item = u64>) -> Result<(), Problem> {
    let mut result = Ok(());
    for login in logins {
        let command = Command::Agent { agent, change: Box::new(AgentChange::LogOut { login }) };
        result = call_agent(app, agent, command).await;
        if result.is_err() {
            break;
        }
    }
    // A call that failed may still have ended its login.
    Box::pin(forget_everywhere(app)).await;
    result
}

#[derive(Debug, Deserialize)]
pub struct LoginPath {
    login: String,
}

/// Ends one of the caller's own logins; `current` is the one that sends the request. Succeeds even if it had already
/// ended.
async fn end_login(app: Data<App>, caller: ReqData<Caller>, path: Path<LoginPath>) -> Result<HttpResponse, Problem> {
    let agent = me(&caller)?;
    let login = match path.login.as_str() {
        "current" => login_name(&caller.hash),
        name => u64::from_str_radix(name, 16).map_err(|_| Problem::not_found("no such login"))?,
    };
    log_out(&app, agent, [login]).await?;
    Ok(HttpResponse::NoContent().finish())
}

/// Ends all of the caller's own logins, including the one that sends the request.
async fn end_own_logins(app: Data<App>, caller: ReqData<Caller>) -> Result<HttpResponse, Problem> {
    let agent = me(&caller)?;
    change(&app, agent, ChangedBy::Agent(agent), AccountChange::EndLogins).await?;
    Ok(HttpResponse::NoContent().finish())
}

/// Ends all logins of another agent.
async fn end_logins(app: Data<App>, caller: ReqData<Caller>, path: Path<AgentPath>) -> Result<HttpResponse, Problem> {
    let agent = of_site(&app, &caller, &path)?;
    change(&app, agent, changed_by(&caller), AccountChange::EndLogins).await?;
    Ok(HttpResponse::NoContent().finish())
}

#[derive(Debug, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct SuspendBody {
    /// Set to true to suspend the agent. They are signed out everywhere and cannot sign in, and their open
    /// conversations return to the queue. A teammate gets their snoozed ones.
    pub suspended: bool,
}

async fn suspend(
    app: Data<App>,
    caller: ReqData<Caller>,
    path: Path<AgentPath>,
    body: Json<SuspendBody>,
) -> Answer<SuspendBody> {
    let agent = of_site(&app, &caller, &path)?;
    change(&app, agent, changed_by(&caller), AccountChange::Suspended(body.suspended)).await?;
    Ok(body)
}

/// Removes an agent permanently. Conversations keep the agent's name.
async fn remove(app: Data<App>, caller: ReqData<Caller>, path: Path<AgentPath>) -> Result<HttpResponse, Problem> {
    let agent = of_site(&app, &caller, &path)?;
    remove_agent(&app, agent, changed_by(&caller)).await?;
    Ok(HttpResponse::NoContent().finish())
}

/// Removes an agent, with their display name, picture, email address, API keys, and personal canned replies and views.
/// # Errors
/// The caller may not do this.
pub async fn remove_agent(app: &App, agent: AgentId, by: ChangedBy) -> Result<(), Problem> {
    change(app, agent, by, AccountChange::Removed).await?;
    let site = read_meta(app, |state| state.agents.get(&agent).map(|row| row.site))?.ok_or_else(unexpected)?;
    let deleted = async {
        remove_profile(app, site, agent).await?;
        password_links::addresses::remove(app, site, agent).await?;
        resources::remove_agent_resources(app, site, agent).await
    };
    // The removal must not depend on the desk's shard. Leftover data is never shown, and `leftovers` deletes it.
    if let Err(problem) = deleted.await {
        tracing::warn!(%agent, reason = problem.detail, "failed to delete the data of a removed agent");
    }
    Ok(())
}

/// Deletes an agent's display name and picture URL.
/// # Errors
/// The meta group has no leader.
pub async fn remove_profile(app: &App, site: SiteId, agent: AgentId) -> Result<(), Problem> {
    let profile = read_meta(app, |state| state.profiles.get(&agent).cloned())?.unwrap_or_default();
    let name = profile.name.map(|_| SiteChange::AgentName { agent, name: None });
    let picture = profile.picture.map(|_| SiteChange::AgentPicture { agent, picture: None });
    for change in name.into_iter().chain(picture) {
        propose(app, MetaCommand::ConfigureSite { site, change }).await?;
    }
    Ok(())
}

/// Adds an agent to the caller's site. Without a password, the agent must first set one with a link.
/// # Errors
/// The name is taken, or the role is above the caller's.
pub async fn add(
    app: &App,
    caller: &Caller,
    name: String,
    password: Option<String>,
    role: AgentRole,
) -> Answer<CreatedAgent> {
    let password = match password {
        Some(password) => passwords::hash_new(app, Queue::Site(caller.site), &name, password).await?,
        None => String::new(),
    };
    let by = changed_by(caller);
    match propose(app, MetaCommand::CreateAgent { site: caller.site, name, password, role, by }).await? {
        MetaReply::Agent { agent } => {
            changes::record(&(), &json!({ "agent": agent, "role": Role::from(role) }));
            Ok(Json(CreatedAgent { agent }))
        }
        _ => Err(unexpected()),
    }
}
