//! TOTP for the admin password. A code works once, so a browser exchanges the password and a code for a temporary
//! token.
//! Invariant: API tokens never need a code, so they work when the meta group cannot record one. A session token
//! obtained with an API token is valid only while that API token is.

use super::expired;
use actix_web::http::StatusCode;
use actix_web::web::{Data, Json, ReqData};
use actix_web::{HttpMessage, HttpRequest, HttpResponse};
use cluster::shard::now_ms;
use node_base::http::problem::Problem;
use node_base::util::secrets::hash_token;
use node_services::app::App;
use node_services::auth::credentials::{Credential, Permit};
use node_services::auth::sign_in_store::{self, Account};
use node_services::http::extractors::Answer;
use node_sockets::calls::meta::read_meta;
use proto::log::command::TokenHash;
use proto::model::sign_in::SignInOwner;
use serde::{Deserialize, Serialize};
use signin::factors::TotpSetup;
use signin::signer::{Signed, Signer};
use utoipa::ToSchema;

const CODE_HEADER: &str = "everdesk-code";

/// A hash of the admin password and the TOTP secret, so that changing either invalidates the token.
#[derive(Debug, PartialEq, Serialize, Deserialize)]
struct Session(String);

impl Signed for Session {
    const PURPOSE: &'static str = "operator";
    const VALID_MINUTES: u64 = 12 * 60;
}

impl Session {
    fn current(app: &App) -> Result<Session, Problem> {
        let secret = sign_in_store::read::<Account>(app, SignInOwner::Operator)?.secret;
        let password = read_meta(app, |state| state.cluster.as_ref().map(|row| row.admin_password.clone()))?;
        Ok(Session(signin::encode(hash_token(&format!("{}\n{}", password.unwrap_or_default(), hex::encode(secret))))))
    }
}

/// A session that an API token obtained by turning TOTP on. It acts as that token.
#[derive(Debug, Serialize, Deserialize)]
struct TokenSession {
    session: Session,
    parent: TokenHash,
}

impl Signed for TokenSession {
    const PURPOSE: &'static str = "operator-token";
    const VALID_MINUTES: u64 = Session::VALID_MINUTES;
}

/// Marks a request that has passed both the admin password and a code.
struct CodePassed;

#[derive(Debug, Serialize, Deserialize)]
struct Setup;

impl Signed for Setup {
    const PURPOSE: &'static str = "setup";
    const VALID_MINUTES: u64 = 10;
}

/// The credential with which a session token was obtained.
pub enum Parent {
    Password,
    Token(TokenHash),
}

/// Returns `None` unless this is a valid token from `POST /admin/v1/totp/sign-in` or `PUT /admin/v1/totp`.
pub fn session_parent(app: &App, token: &str) -> Option<Parent> {
    let key = sign_in_store::read::<()>(app, SignInOwner::Cluster).ok().filter(|stored| !stored.secret.is_empty())?;
    let signer = Signer::new(&key.secret);
    let (session, parent) = match signer.verify::<TokenSession>(token, now_ms()) {
        Some(TokenSession { session, parent }) => (session, Parent::Token(parent)),
        None => (signer.verify::<Session>(token, now_ms())?, Parent::Password),
    };
    (session == Session::current(app).ok()?).then_some(parent)
}

/// Checks the code of a request that has the right admin password.
/// # Errors
/// TOTP is on, and the request has no valid code.
pub async fn check_code(app: &App, request: &HttpRequest) -> Result<(), Problem> {
    if !sign_in_store::read::<Account>(app, SignInOwner::Operator)?.record.factors.any() {
        return Ok(());
    }
    let unauthorized = |detail: String| Problem::new(StatusCode::UNAUTHORIZED, detail);
    let Some(code) = request.headers().get(CODE_HEADER).and_then(|code| code.to_str().ok()) else {
        let detail = "the admin password requires a code from the authenticator app in the Everdesk-Code header";
        return Err(unauthorized(detail.into()).of_kind("code-required"));
    };
    let checked = sign_in_store::update::<Account, _>(app, SignInOwner::Operator, |stored| {
        Ok(stored.record.factors.use_code(&stored.secret, code, now_ms()))
    });
    checked.await?.map_err(Problem::from).map_err(|Problem { kind, detail, retry_after_ms, .. }| Problem {
        kind,
        retry_after_ms,
        ..unauthorized(detail)
    })?;
    request.extensions_mut().insert(CodePassed);
    Ok(())
}

#[derive(Debug, Serialize, ToSchema)]
pub struct TotpStatus {
    /// Whether the admin password requires a code.
    enabled: bool,
    recovery_codes_left: usize,
}

pub(super) async fn show(app: Data<App>) -> Answer<TotpStatus> {
    let factors = sign_in_store::read::<Account>(&app, SignInOwner::Operator)?.record.factors;
    Ok(Json(TotpStatus { enabled: factors.any(), recovery_codes_left: factors.recovery_codes_left() }))
}

#[derive(Debug, Serialize, ToSchema)]
pub struct TotpPrepared {
    /// Pass this to `PUT /admin/v1/totp` within 10 minutes.
    setup: String,
    totp: TotpSetup,
}

pub(super) async fn prepare(app: Data<App>) -> Answer<TotpPrepared> {
    let signer = sign_in_store::signer(&app).await?;
    let setup = signer.sign(&Setup, now_ms());
    Ok(Json(TotpPrepared { totp: TotpSetup::new(&signer.derive("totp", &setup), "admin"), setup }))
}

#[derive(Debug, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct EnableTotp {
    /// From `POST /admin/v1/totp/setup`.
    setup: String,
    /// The current code of the authenticator app.
    code: String,
}

#[derive(Debug, Serialize, ToSchema)]
pub struct OperatorLogin {
    /// A bearer token that replaces the credential of this request for up to 12 hours.
    token: String,
    /// Empty unless TOTP was just turned on. They are returned only once.
    recovery_codes: Vec<String>,
}

pub(super) async fn enable(app: Data<App>, permit: ReqData<Permit>, body: Json<EnableTotp>) -> Answer<OperatorLogin> {
    let signer = sign_in_store::signer(&app).await?;
    signer.verify::<Setup>(&body.setup, now_ms()).ok_or_else(expired)?;
    let enabled = sign_in_store::update::<Account, _>(&app, SignInOwner::Operator, |stored| {
        let factors = &mut stored.record.factors;
        stored.secret = factors.enable_totp(&signer.derive("totp", &body.setup), &body.code, now_ms())?;
        Ok(factors.renew_recovery_codes())
    });
    let recovery_codes = enabled.await?;
    let session = Session::current(&app)?;
    let token = match permit.credential() {
        Credential::Password(_) => signer.sign(&session, now_ms()),
        Credential::Operator(parent) => signer.sign(&TokenSession { session, parent }, now_ms()),
        Credential::Login(_) | Credential::Key(_) => return Err(Problem::fault("the caller is not an operator")),
    };
    Ok(Json(OperatorLogin { token, recovery_codes }))
}

pub(super) async fn disable(app: Data<App>) -> Result<HttpResponse, Problem> {
    sign_in_store::update::<Account, _>(&app, SignInOwner::Operator, |stored| {
        (stored.record, stored.secret) = Default::default();
        Ok(())
    })
    .await?;
    Ok(HttpResponse::NoContent().finish())
}

pub(super) async fn sign_in(app: Data<App>, request: HttpRequest) -> Answer<OperatorLogin> {
    if !sign_in_store::read::<Account>(&app, SignInOwner::Operator)?.record.factors.any() {
        return Err(Problem::refused("TOTP is off: use the admin password"));
    }
    if !request.extensions().contains::<CodePassed>() {
        return Err(Problem::new(StatusCode::FORBIDDEN, "send the admin password and a code instead of a token"));
    }
    let token = sign_in_store::signer(&app).await?.sign(&Session::current(&app)?, now_ms());
    Ok(Json(OperatorLogin { token, recovery_codes: Vec::new() }))
}
