//! The open routes that complete a sign-in with a code or a passkey.
//! Invariant: the outcome of a code is revealed only after its use or failure is committed, so parallel guesses all
//! count.

use super::expired;
use super::gate::{Denied, Proof, Ticket, account_row, admit, audit_step, check_passwords_allowed};
use crate::LoggedIn;
use actix_web::HttpRequest;
use actix_web::web::{Data, Json};
use cluster::meta::AgentRow;
use cluster::shard::now_ms;
use node_base::http::problem::Problem;
use node_services::app::App;
use node_services::auth::sign_in_store::{self, Account};
use node_services::http::extractors::Answer;
use node_sockets::calls::meta::{catch_up, read_meta};
use proto::ids::AgentId;
use proto::model::audit::AuditPhase;
use proto::model::sign_in::SignInOwner;
use serde::{Deserialize, Serialize};
use signin::factors::{Rejected, TotpSetup};
use signin::passkey::{Invalid, PasskeyAssertion};
use signin::signer::{Signed, Signer};
use utoipa::ToSchema;

pub const CODE_PATH: &str = "/v1/agents/login/code";
pub const PASSKEY_PATH: &str = "/v1/agents/login/passkey";

#[derive(Debug, Serialize, Deserialize)]
struct Challenge;

impl Signed for Challenge {
    const PURPOSE: &'static str = "challenge";
    const VALID_MINUTES: u64 = 5;
}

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

async fn verify_ticket(app: &App, token: &str) -> Result<(Signer, (AgentId, u32), AgentRow), Problem> {
    let signer = sign_in_store::signer(app).await?;
    let Ticket { agent, generation } = signer.verify(token, now_ms()).ok_or_else(expired)?;
    catch_up(app).await;
    Ok((signer, (AgentId(agent), generation), account_row(app, AgentId(agent), generation)?))
}

/// Builds the account name that the authenticator app shows, and the secret that is derived from `token`.
pub(super) fn totp_setup(app: &App, signer: &Signer, token: &str, row: &AgentRow) -> Result<TotpSetup, Problem> {
    let site = read_meta(app, |state| state.sites.get(&row.site).map(|site| site.name.clone()))?.unwrap_or_default();
    Ok(TotpSetup::new(&signer.derive("totp", token), &format!("{}@{site}", row.name)))
}

pub async fn options(app: Data<App>, body: Json<TicketBody>) -> Answer<SecondStep> {
    let (signer, (agent, _), row) = verify_ticket(&app, &body.ticket).await?;
    let factors = sign_in_store::account(&app, agent)?.factors;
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
    let CodeBody { ticket, code } = body.into_inner();
    let (signer, login, row) = verify_ticket(&app, &ticket).await?;
    let checked = sign_in_store::update::<Account, _>(&app, SignInOwner::Agent(login.0), |stored| {
        let (factors, now_ms) = (&mut stored.record.factors, now_ms());
        // A used ticket must not reveal whether a code is right.
        factors.clone().consume_token(&ticket, now_ms)?;
        let recovery_codes = if factors.any() {
            if let Err(rejected) = factors.use_code(&stored.secret, &code, now_ms) {
                return Ok(Err(rejected));
            }
            Vec::new()
        } else {
            stored.secret = factors.enable_totp(&signer.derive("totp", &ticket), &code, now_ms)?;
            factors.renew_recovery_codes()
        };
        factors.consume_token(&ticket, now_ms)?;
        Ok(Ok(recovery_codes))
    });
    let recovery_codes = match checked.await? {
        Ok(recovery_codes) => recovery_codes,
        Err(rejected) => {
            tracing::warn!(agent = %login.0, "login refused: {rejected}");
            let problem = Problem::from(rejected);
            // Attempts during a block are not checked. Leaving them out limits how fast guessing fills the log.
            if !matches!(rejected, Rejected::Blocked { .. }) {
                let phase = AuditPhase::Refused { status: problem.status };
                audit_step(&app, &request, (login.0, row.site, row.role), CODE_PATH, phase).await?;
            }
            return Err(problem.into());
        }
    };
    let LoggedIn { agent, token } = admit(&app, &request, login, Proof::Complete, CODE_PATH).await?;
    Ok(Json(CodeAccepted { agent, token, recovery_codes }))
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
    let login = match &ticket {
        Some(ticket) => verify_ticket(&app, ticket).await?.1,
        None => owner_of(&app, &passkey)?,
    };
    let signer = sign_in_store::signer(&app).await?;
    sign_in_store::update::<Account, _>(&app, SignInOwner::Agent(login.0), |stored| {
        let (factors, now_ms) = (&mut stored.record.factors, now_ms());
        let challenge = passkey.verify(&mut factors.passkeys, ticket.is_none(), now_ms)?;
        signer.verify::<Challenge>(&challenge, now_ms).ok_or_else(expired)?;
        Ok(ticket.iter().chain([&challenge]).try_for_each(|token| factors.consume_token(token, now_ms))?)
    })
    .await?;
    if ticket.is_none() {
        check_passwords_allowed(&app, login.0)?;
        // An account without a password must use single sign-on, so that the provider can block a person who has left.
        if account_row(&app, login.0, login.1)?.password.is_empty() {
            return Err(Problem::refused("use single sign-on first, then your passkey").of_kind("sso-required").into());
        }
    }
    Ok(Json(admit(&app, &request, login, Proof::Complete, PASSKEY_PATH).await?))
}

/// Finds the account that owns this passkey. Anyone can send an assertion, so this contacts no other node.
fn owner_of(app: &App, passkey: &PasskeyAssertion) -> Result<(AgentId, u32), Problem> {
    let agent: AgentId = passkey.user().and_then(|user| user.parse().ok()).ok_or(Invalid::Response)?;
    passkey.verify(&mut sign_in_store::account(app, agent)?.factors.passkeys, true, now_ms())?;
    Ok((agent, read_meta(app, |state| state.generation(agent))?))
}
