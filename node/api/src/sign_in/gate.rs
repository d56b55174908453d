//! Issues agents' tokens, or a ticket if the sign-in needs a second step.
//! Invariant: an account with a second factor gets no token without it, and a password link changes nothing until that
//! factor is verified.

use super::audit::{SIGNED_IN, Step};
use super::expired;
use crate::LoggedIn;
use crate::members::password_links::{LinkUse, NewMethod, check as check_link, fill_base_url};
use actix_web::http::{StatusCode, header};
use actix_web::{HttpRequest, HttpResponse, ResponseError};
use cluster::meta::AgentRow;
use cluster::shard::now_ms;
use node_base::http::problem::Problem;
use node_base::http::refusal::{refuse_with, refuse_with_ticket};
use node_base::sign_in::Login;
use node_base::util::client_address;
use node_base::util::secrets::{self, Proof};
use node_services::app::App;
use node_services::audit::address_text;
use node_services::auth::sign_in_store;
use node_sockets::calls::meta::read_meta;
use node_sockets::connection::error_of;
use proto::client::{ErrorCode, ErrorInfo};
use proto::ids::{AgentId, SiteId};
use proto::log::command::{AgentRole, Command, Target};
use proto::model::agent::AgentChange;
use proto::peer::{ShardCall, ShardReply};
use serde::{Deserialize, Serialize};
use signin::signer::Signed;

/// Proves that the first step succeeded. Revoking the account's logins invalidates it.
#[derive(Serialize, Deserialize)]
pub(super) struct Ticket {
    pub agent: u64,
    pub generation: u32,
    /// The link that takes effect when the second step passes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub link: Option<LinkUse>,
}

impl Signed for Ticket {
    const PURPOSE: &'static str = "ticket";
    const VALID_MINUTES: u64 = 5;
}

/// Why an agent gets no token.
#[derive(Debug, thiserror::Error)]
pub enum Denied {
    #[error("a second factor is required")]
    SecondFactor { ticket: String },
    #[error("{}", .0.message)]
    Error(ErrorInfo<'static>),
    #[error("{0}")]
    Problem(Problem),
}

impl From<Problem> for Denied {
    fn from(problem: Problem) -> Denied {
        Denied::Problem(problem)
    }
}

impl ResponseError for Denied {
    fn error_response(&self) -> HttpResponse {
        match self {
            Denied::SecondFactor { ticket } => {
                refuse_with_ticket(ErrorInfo::new(ErrorCode::Unauthorized, self.to_string()), ticket)
            }
            Denied::Error(info) => refuse_with(info.clone()),
            Denied::Problem(problem) => problem.error_response(),
        }
    }
}

/// The account, if its logins of this generation are still valid.
pub(super) fn account_row(app: &App, agent: AgentId, generation: u32) -> Result<AgentRow, Problem> {
    read_meta(app, |state| state.logged_in(agent, generation).cloned())?.ok_or_else(expired)
}

/// Signs in an agent who has entered their password. `account` is the agent's ID and the account's generation when the
/// password was checked.
/// # Errors
/// See [`Denied`].
pub async fn admit_with_password(
    app: &App,
    request: &HttpRequest,
    account: (AgentId, u32),
    path: &'static str,
) -> Result<LoggedIn, Denied> {
    admit(app, request, account, Proof::Password, Some(path)).await
}

/// Replaces a login that has ended because it changed the password.
/// # Errors
/// See [`Denied`].
pub async fn admit_after_password_change(app: &App, request: &HttpRequest, login: Login) -> Result<LoggedIn, Denied> {
    let generation = read_meta(app, |state| state.generation(login.agent))?;
    let proof = renewed_proof(app, login, Proof::Password)?;
    admit(app, request, (login.agent, generation), proof, None).await
}

/// The proof for a token that replaces `login`, whose holder has just repeated a first step.
pub(super) fn renewed_proof(app: &App, login: Login, first_step: Proof) -> Result<Proof, Problem> {
    let account = sign_in_store::account(app, login.agent)?;
    Ok(if account.factors.any() && login.has_passed_factor(&account) { Proof::Factor } else { first_step })
}

/// Uses a password link, and signs its agent in.
/// # Errors
/// See [`Denied`].
pub async fn admit_with_link(
    app: &App,
    request: &HttpRequest,
    link: LinkUse,
    path: &'static str,
) -> Result<LoggedIn, Denied> {
    let (agent, site, _) = check_link(app, &link.link).await?;
    let proof = match link.method {
        NewMethod::Password(_) => Proof::Password,
        NewMethod::Identity { has_second_factor, .. } => provider_proof(has_second_factor),
    };
    if needs_second_step(app, site, agent, proof)? {
        let generation = read_meta(app, |state| state.generation(agent))?;
        return Err(second_step(app, Ticket { agent: agent.0, generation, link: Some(link) }).await?);
    }
    let generation = redeem(app, request, agent, &link).await?;
    match admit(app, request, (agent, generation), proof, Some(path)).await {
        Err(Denied::Error(_)) => Err(Problem::unavailable("the link was used: wait a moment, then sign in").into()),
        admitted => admitted,
    }
}

pub(super) fn provider_proof(has_second_factor: bool) -> Proof {
    if has_second_factor { Proof::ProviderFactor } else { Proof::Provider }
}

/// Applies a link, and returns the account's new generation.
pub(super) async fn redeem(app: &App, request: &HttpRequest, agent: AgentId, link: &LinkUse) -> Result<u32, Denied> {
    Step::new(app, request, agent, link.method.audit_target())?.run(app, Box::pin(link.apply(app))).await?;
    Ok(read_meta(app, |state| state.generation(agent))?)
}

/// Issues a token that records `proof`. `generation` is the account's generation when the proof was checked. `path` is
/// the route for the audit log, or `None` if the route's guard audits it.
pub(super) async fn admit(
    app: &App,
    request: &HttpRequest,
    (agent, generation): (AgentId, u32),
    proof: Proof,
    path: Option<&'static str>,
) -> Result<LoggedIn, Denied> {
    let AgentRow { site, name, role, .. } = account_row(app, agent, generation)?;
    if proof == Proof::Password {
        check_passwords_allowed(app, agent)?;
    }
    if needs_second_step(app, site, agent, proof)? {
        return Err(second_step(app, Ticket { agent: agent.0, generation, link: None }).await?);
    }
    if let Some(path) = path.filter(|_| role >= AgentRole::Admin) {
        Step::new(app, request, agent, path)?.record(app, SIGNED_IN).await?;
    }
    if role == AgentRole::Owner {
        Box::pin(fill_base_url(app, site, request)).await;
    }
    let address = address_text(client_address::of(request, &app.trusted_proxies));
    tracing::info!(%site, %agent, %address, proof = proof.name(), "logged in");
    #[allow(clippy::disallowed_methods, reason = "this is the function that issues agents' tokens")]
    let minted = secrets::mint_agent_token(agent, generation, proof);
    let secret = minted.map_err(|_| internal_error())?;
    let token = secret.hash();
    let change = Box::new(AgentChange::LogIn { site, name, token, device: device_of(request) });
    let command = Command::Agent { agent, change };
    let (cluster, shard) = (app.cluster.clone(), app.cluster.router.shard_of(Target::Agent(agent)));
    match app.on_cluster_runtime(async move { cluster.router.call(shard, ShardCall::Propose(command)).await }).await {
        Some(ShardReply::Done) => Ok(LoggedIn { agent: agent.to_string(), token: secret.expose().to_owned() }),
        Some(ShardReply::Refused(_)) | None => Err(internal_error()),
        Some(no_answer) => Err(Denied::Error(error_of(&no_answer))),
    }
}

fn needs_second_step(app: &App, site: SiteId, agent: AgentId, proof: Proof) -> Result<bool, Problem> {
    if proof == Proof::Factor {
        return Ok(false);
    }
    Ok(sign_in_store::account(app, agent)?.factors.any() || !sign_in_store::policy(app, site)?.accepts(Some(proof)))
}

async fn second_step(app: &App, ticket: Ticket) -> Result<Denied, Problem> {
    Ok(Denied::SecondFactor { ticket: sign_in_store::signer(app).await?.sign(&ticket, now_ms()) })
}

/// Returns the client's `User-Agent`, for the list of logins.
fn device_of(request: &HttpRequest) -> String {
    let user_agent = request.headers().get(header::USER_AGENT).and_then(|value| value.to_str().ok());
    user_agent.unwrap_or_default().chars().filter(|c| !c.is_control()).collect()
}

pub(super) fn internal_error() -> Denied {
    Denied::Error(ErrorInfo::new(ErrorCode::Internal, "internal server error"))
}

/// # Errors
/// The agent's site requires single sign-on. Owners are exempt, so that they can sign in while the provider is down.
pub fn check_passwords_allowed(app: &App, agent: AgentId) -> Result<(), Problem> {
    let account = read_meta(app, |state| state.agents.get(&agent).map(|row| (row.site, row.role)))?;
    let (site, role) = account.ok_or_else(|| Problem::not_found("no such agent"))?;
    if role < AgentRole::Owner && sign_in_store::policy(app, site)?.sso.is_some_and(|sso| sso.required) {
        return Err(Problem::new(StatusCode::FORBIDDEN, "this site requires single sign-on").of_kind("sso-required"));
    }
    Ok(())
}
