//! TOTP for the admin password. A code works once, so a browser exchanges the password and a code for a temporary
//! token.
//! Invariant: API tokens never need a code, so they work when the meta group cannot record one.

use super::expired;
use crate::names::known_agent;
use actix_web::http::StatusCode;
use actix_web::web::{Data, Json, Path};
use actix_web::{HttpRequest, HttpResponse};
use cluster::shard::now_ms;
use node_base::http::problem::Problem;
use node_base::util::secrets::hash_token;
use node_services::app::App;
use node_services::auth::sign_in_store::{self, Account};
use node_services::http::extractors::Answer;
use node_sockets::calls::meta::read_meta;
use proto::log::command::ChangedBy;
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

#[derive(Debug, Serialize, Deserialize)]
struct Setup;

impl Signed for Setup {
    const PURPOSE: &'static str = "setup";
    const VALID_MINUTES: u64 = 10;
}

/// Whether this is a valid token from `POST /admin/v1/totp/sign-in`.
pub fn is_session(app: &App, token: &str) -> bool {
    let key = sign_in_store::read::<()>(app, SignInOwner::Cluster).ok().filter(|stored| !stored.secret.is_empty());
    let session = key.and_then(|stored| Signer::new(&stored.secret).verify::<Session>(token, now_ms()));
    session.is_some() && session == Session::current(app).ok()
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
    })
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
    /// A bearer token that replaces the admin password for 12 hours.
    token: String,
    /// Empty unless TOTP was just turned on. They are returned only once.
    recovery_codes: Vec<String>,
}

pub(super) async fn enable(app: Data<App>, body: Json<EnableTotp>) -> Answer<OperatorLogin> {
    let signer = sign_in_store::signer(&app).await?;
    signer.verify::<Setup>(&body.setup, now_ms()).ok_or_else(expired)?;
    let enabled = sign_in_store::update::<Account, _>(&app, SignInOwner::Operator, |stored| {
        let factors = &mut stored.record.factors;
        stored.secret = factors.enable_totp(&signer.derive("totp", &body.setup), &body.code, now_ms())?;
        Ok(factors.renew_recovery_codes())
    });
    let recovery_codes = enabled.await?;
    Ok(Json(OperatorLogin { token: signer.sign(&Session::current(&app)?, now_ms()), recovery_codes }))
}

pub(super) async fn disable(app: Data<App>) -> Result<HttpResponse, Problem> {
    sign_in_store::update::<Account, _>(&app, SignInOwner::Operator, |stored| {
        (stored.record, stored.secret) = Default::default();
        Ok(())
    })
    .await?;
    Ok(HttpResponse::NoContent().finish())
}

pub(super) async fn sign_in(app: Data<App>) -> Answer<OperatorLogin> {
    if !sign_in_store::read::<Account>(&app, SignInOwner::Operator)?.record.factors.any() {
        return Err(Problem::refused("TOTP is off: use the admin password"));
    }
    let token = sign_in_store::signer(&app).await?.sign(&Session::current(&app)?, now_ms());
    Ok(Json(OperatorLogin { token, recovery_codes: Vec::new() }))
}

pub(super) async fn reset_agent(app: Data<App>, agent: Path<String>) -> Result<HttpResponse, Problem> {
    super::site::reset_factors(&app, known_agent(&app, &agent)?, ChangedBy::Operator).await
}
