//! The open routes that complete a sign-in with a code or a passkey.
//! Invariant: the outcome of a code is revealed only after its use or failure is committed, so parallel guesses all
//! count.

use super::audit::Step;
use super::expired;
use super::factors::{self, Challenge};
use super::gate::{Denied, Ticket, account_row, admit, check_passwords_allowed, redeem};
use crate::{LoggedIn, agent_of_link};
use actix_web::HttpRequest;
use actix_web::web::{Data, Json};
use cluster::meta::AgentRow;
use cluster::shard::now_ms;
use node_base::http::problem::Problem;
use node_base::util::secrets::Proof;
use node_services::app::App;
use node_services::auth::sign_in_store::{self, Account, Stored};
use node_services::http::extractors::Answer;
use node_sockets::calls::meta::{catch_up, read_meta};
use proto::ids::AgentId;
use proto::model::audit::AuditPhase;
use serde::{Deserialize, Serialize};
use signin::factors::{Rejected, TotpSetup};
use signin::passkey::{Invalid, PasskeyAssertion};
use signin::signer::Signer;
use utoipa::ToSchema;

pub const CODE_PATH: &str = "/v1/agents/login/code";
pub const PASSKEY_PATH: &str = "/v1/agents/login/passkey";
/// How the audit log shows that an authenticator app was added during a sign-in.
const ENROLLMENT_TARGET: &str = "/v1/agents/login/code?setup=totp";

#[derive(Debug, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct TicketBody {
    /// The field `ticket` of the 401 response to the first step. It is valid for 5 minutes.
    ticket: String,
}

/// How an agent can complete the sign-in. Recovery codes work unless `setup` is present.
#[derive(Debug, Serialize, ToSchema)]
pub struct SecondStep {
    /// Whether the account has an authenticator app.
    totp: bool,
    /// The IDs of the account's passkeys, as base64url.
    passkeys: Vec<String>,
    /// Present if the site requires a second factor and the account has none. The first code from the app turns it on.
    setup: Option<TotpSetup>,
}

async fn verify_ticket(app: &App, token: &str) -> Result<(Signer, Ticket, AgentRow), Problem> {
    let signer = sign_in_store::signer(app).await?;
    let ticket: Ticket = signer.verify(token, now_ms()).ok_or_else(expired)?;
    catch_up(app).await;
    let row = account_row(app, AgentId(ticket.agent), ticket.generation)?;
    if let Some(used) = &ticket.link {
        agent_of_link(app, &used.link).await?;
    }
    Ok((signer, ticket, row))
}

/// Completes a sign-in whose second step has passed.
async fn finish(app: &App, request: &HttpRequest, ticket: Ticket, path: &'static str) -> Result<LoggedIn, Denied> {
    let agent = AgentId(ticket.agent);
    let generation = match &ticket.link {
        Some(link) => redeem(app, request, agent, link).await?,
        None => ticket.generation,
    };
    admit(app, request, (agent, generation), Proof::Factor, Some(path)).await
}

/// Builds the account name that the authenticator app shows, and the secret that is derived from `token`.
pub(super) fn totp_setup(app: &App, signer: &Signer, token: &str, row: &AgentRow) -> Result<TotpSetup, Problem> {
    let site = read_meta(app, |state| state.sites.get(&row.site).map(|site| site.name.clone()))?.unwrap_or_default();
    Ok(TotpSetup::new(&signer.derive("totp", token), &format!("{}@{site}", row.name)))
}

pub async fn options(app: Data<App>, body: Json<TicketBody>) -> Answer<SecondStep> {
    let (signer, ticket, row) = verify_ticket(&app, &body.ticket).await?;
    let factors = sign_in_store::account(&app, AgentId(ticket.agent))?.factors;
    let setup = (!factors.any()).then(|| totp_setup(&app, &signer, &body.ticket, &row)).transpose()?;
    let passkeys = factors.passkeys.iter().map(|passkey| passkey.id.clone()).collect();
    Ok(Json(SecondStep { totp: factors.has_totp(), passkeys, setup }))
}

#[derive(Debug, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct CodeBody {
    ticket: String,
    /// The six digits from the authenticator app, or a recovery code.
    code: String,
}

/// A new login.
#[derive(Debug, Serialize, ToSchema)]
pub struct CodeAccepted {
    agent: String,
    token: String,
    /// Empty unless the code turned on an authenticator app. They are returned only once.
    recovery_codes: Vec<String>,
}

pub async fn code(app: Data<App>, request: HttpRequest, body: Json<CodeBody>) -> Result<Json<CodeAccepted>, Denied> {
    let (signer, ticket, _) = verify_ticket(&app, &body.ticket).await?;
    let agent = AgentId(ticket.agent);
    let recovery_codes = if sign_in_store::account(&app, agent)?.factors.any() {
        check_code(&app, &request, agent, &body).await?;
        Vec::new()
    } else {
        enroll(&app, &request, agent, &signer, &body).await?
    };
    let LoggedIn { agent, token } = finish(&app, &request, ticket, CODE_PATH).await?;
    Ok(Json(CodeAccepted { agent, token, recovery_codes }))
}

async fn check_code(app: &App, request: &HttpRequest, agent: AgentId, body: &CodeBody) -> Result<(), Denied> {
    let Err(rejected) = factors::use_code(app, agent, &body.code, Some(body.ticket.as_str())).await? else {
        return Ok(());
    };
    tracing::warn!(%agent, "login refused: {rejected}");
    let problem = Problem::from(rejected);
    // Attempts made while the account is blocked are not audited, which limits how fast guessing can fill the log.
    if !matches!(rejected, Rejected::Blocked { .. }) {
        Step::new(app, request, agent, CODE_PATH)?.record(app, AuditPhase::Refused { status: problem.status }).await?;
    }
    Err(problem.into())
}

/// Turns on the authenticator app that was set up with the ticket, and returns the recovery codes.
async fn enroll(
    app: &App,
    request: &HttpRequest,
    agent: AgentId,
    signer: &Signer,
    body: &CodeBody,
) -> Result<Vec<String>, Denied> {
    let enable = |stored: &mut Stored<Account>| -> Result<Vec<String>, Problem> {
        let (factors, now_ms) = (&mut stored.record.factors, now_ms());
        if factors.any() {
            return Err(expired());
        }
        factors.consume_token(&body.ticket, now_ms)?;
        stored.secret = factors.enable_totp(&signer.derive("totp", &body.ticket), &body.code, now_ms)?;
        Ok(factors.renew_recovery_codes())
    };
    // A mistyped code changes nothing, so it is not audited.
    enable(&mut Stored::default())?;
    let step = Step::new(app, request, agent, ENROLLMENT_TARGET)?;
    step.run(app, Box::pin(factors::change(app, agent, None, enable))).await
}

#[derive(Debug, Serialize, ToSchema)]
pub struct PasskeyChallenge {
    /// The challenge for `navigator.credentials.get()`, as base64url. It is valid for 5 minutes and one sign-in.
    challenge: String,
}

pub async fn challenge(app: Data<App>) -> Answer<PasskeyChallenge> {
    Ok(Json(PasskeyChallenge {
        challenge: signin::encode(sign_in_store::signer(&app).await?.sign(&Challenge, now_ms())),
    }))
}

#[derive(Debug, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct PasskeyBody {
    /// Omit the ticket to sign in with the passkey alone.
    #[serde(default)]
    ticket: Option<String>,
    passkey: PasskeyAssertion,
}

pub async fn passkey(app: Data<App>, request: HttpRequest, body: Json<PasskeyBody>) -> Result<Json<LoggedIn>, Denied> {
    let PasskeyBody { ticket, passkey } = body.into_inner();
    if let Some(token) = ticket.as_deref() {
        let (_, ticket, _) = verify_ticket(&app, token).await?;
        factors::use_passkey(&app, AgentId(ticket.agent), &passkey, Some(token), false).await?;
        return finish(&app, &request, ticket, PASSKEY_PATH).await.map(Json);
    }
    let (agent, generation) = owner_of(&app, &passkey)?;
    factors::use_passkey(&app, agent, &passkey, None, true).await?;
    check_passwords_allowed(&app, agent)?;
    // An account without a password must use single sign-on, so that the provider can block a person who has left.
    if account_row(&app, agent, generation)?.password.is_empty() {
        return Err(Problem::refused("use single sign-on first, then your passkey").of_kind("sso-required").into());
    }
    admit(&app, &request, (agent, generation), Proof::Factor, Some(PASSKEY_PATH)).await.map(Json)
}

/// Finds the account that owns this passkey. Anyone can send an assertion, so this contacts no other node.
fn owner_of(app: &App, passkey: &PasskeyAssertion) -> Result<(AgentId, u32), Problem> {
    let agent: AgentId = passkey.user().and_then(|user| user.parse().ok()).ok_or(Invalid::Response)?;
    passkey.verify(&mut sign_in_store::account(app, agent)?.factors.passkeys, true, now_ms())?;
    Ok((agent, read_meta(app, |state| state.generation(agent))?))
}
