//! Decides whether an agent who has passed one step of a sign-in gets a token, or a ticket for the second step.
//! Invariant: an account with a second factor gets no token without it, whatever the first step was.

use super::expired;
use crate::LoggedIn;
use crate::gateway::{NewLogin, audit_login, device_of, new_token};
use actix_web::http::StatusCode;
use actix_web::{HttpRequest, HttpResponse, ResponseError};
use cluster::meta::AgentRow;
use cluster::shard::now_ms;
use node_base::http::problem::Problem;
use node_base::http::refusal::{refuse_with, refuse_with_ticket};
use node_services::app::App;
use node_services::audit;
use node_services::auth::sign_in_store;
use node_sockets::calls::meta::read_meta;
use proto::client::{ErrorCode, ErrorInfo};
use proto::ids::{AgentId, SiteId};
use proto::log::command::AgentRole;
use proto::model::audit::AuditPhase;
use serde::{Deserialize, Serialize};
use signin::signer::Signed;

pub(super) const SIGNED_IN: AuditPhase = AuditPhase::Single { status: 200 };

/// What the agent has proved so far.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Proof {
    /// A password, or a link with which one was set.
    Password,
    /// An identity at the site's provider.
    Provider,
    /// Both steps, or a passkey that verified its user.
    Complete,
}

/// Proves that the first step succeeded. Revoking the account's logins invalidates it.
#[derive(Debug, Serialize, Deserialize)]
pub struct Ticket {
    pub agent: u64,
    pub generation: u32,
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

/// Signs an agent in. `generation` is the account's generation when the proof was checked. `path` is the route, for the
/// audit log.
/// # Errors
/// See [`Denied`].
pub async fn admit(
    app: &App,
    request: &HttpRequest,
    (agent, generation): (AgentId, u32),
    proof: Proof,
    path: &'static str,
) -> Result<LoggedIn, Denied> {
    let row = account_row(app, agent, generation)?;
    if proof == Proof::Password {
        check_passwords_allowed(app, agent)?;
    }
    if proof != Proof::Complete
        && (sign_in_store::account(app, agent)?.factors.any()
            || sign_in_store::policy(app, row.site)?.require_second_factor)
    {
        let ticket = sign_in_store::signer(app).await?.sign(&Ticket { agent: agent.0, generation }, now_ms());
        return Err(Denied::SecondFactor { ticket });
    }
    let address = audit::address_text(node_base::util::client_address::of(request, &app.trusted_proxies));
    let (site, role, cluster) = (row.site, row.role, app.cluster.clone());
    let login = NewLogin { agent, site, name: row.name, generation, device: device_of(request) };
    let created = app.on_cluster_runtime(async move {
        tracing::info!(%site, %agent, %address, "logged in");
        if role >= AgentRole::Admin {
            audit_login(&cluster, (agent, site, role), address, path, SIGNED_IN).await?;
        }
        new_token(&cluster, login).await
    });
    created.await.unwrap_or_else(|| Err(internal_error())).map_err(Denied::Error)
}

/// Records a step of a sign-in in the site's audit log, whatever the agent's role.
pub(super) async fn audit_step(
    app: &App,
    request: &HttpRequest,
    account: (AgentId, SiteId, AgentRole),
    path: &'static str,
    phase: AuditPhase,
) -> Result<(), Denied> {
    let address = audit::address_text(node_base::util::client_address::of(request, &app.trusted_proxies));
    let cluster = app.cluster.clone();
    let written = app.on_cluster_runtime(async move { audit_login(&cluster, account, address, path, phase).await });
    written.await.unwrap_or_else(|| Err(internal_error())).map_err(Denied::Error)
}

fn internal_error() -> ErrorInfo<'static> {
    ErrorInfo::new(ErrorCode::Internal, "internal server error")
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
