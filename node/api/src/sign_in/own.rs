//! The routes with which agents manage their own second factors.
//! Invariant: a stolen token and the password are not enough to change them. Confirming a change also requires an
//! existing second factor, if there is one.

use super::factors;
use super::gate::account_row;
use super::second_step::totp_setup;
use crate::members::password_links::base_url;
use crate::{check_password, logins_of, signed_in_agent};
use actix_web::web::{Data, Json, ReqData};
use actix_web::{HttpRequest, HttpResponse};
use cluster::meta::AgentRow;
use cluster::shard::now_ms;
use node_base::http::problem::Problem;
use node_channels::mailer::site_email_settings;
use node_services::app::App;
use node_services::auth::access::Caller;
use node_services::auth::sign_in_store::{self, Account, Stored};
use node_services::http::cors::is_own_page;
use node_services::http::extractors::Answer;
use node_sockets::calls::meta::{catch_up, read_meta};
use proto::ids::{AgentId, SiteId};
use proto::model::agent::login_name;
use serde::{Deserialize, Serialize};
use signin::factors::TotpSetup;
use signin::passkey::{Invalid, PasskeyAssertion, PasskeyRegistration};
use signin::signer::{Signed, Signer};
use utoipa::ToSchema;

/// An agent without a password must have signed in this recently to confirm a change.
const FRESH_LOGIN_MS: u64 = 10 * 60_000;

/// Proves that the holder of this login has just confirmed who they are.
#[derive(Debug, PartialEq, Serialize, Deserialize)]
struct Confirmed {
    agent: u64,
    login: u64,
}

impl Signed for Confirmed {
    const PURPOSE: &'static str = "confirmation";
    const VALID_MINUTES: u64 = 10;
}

impl Confirmed {
    fn of(caller: &Caller) -> Result<Confirmed, Problem> {
        Ok(Confirmed { agent: signed_in_agent(caller)?.0, login: login_name(&caller.hash) })
    }
}

/// How you can sign in.
#[derive(Debug, Serialize, ToSchema)]
pub struct SignInMethods {
    has_password: bool,
    /// Whether you have an authenticator app.
    totp: bool,
    recovery_codes_left: usize,
    passkeys: Vec<PasskeyView>,
    /// The name of the site's single sign-on provider. Null if it has none.
    sso_label: Option<String>,
    /// Whether your account is linked to that provider.
    sso_linked: bool,
    /// Whether the site requires a second factor.
    second_factor_required: bool,
}

#[derive(Debug, Serialize, ToSchema)]
pub struct PasskeyView {
    id: String,
    name: String,
    /// The only origin on which the passkey works.
    origin: String,
    created_ms: u64,
    used_ms: Option<u64>,
}

fn own_account_row(app: &App, caller: &Caller) -> Result<(AgentId, AgentRow), Problem> {
    let agent = signed_in_agent(caller)?;
    Ok((agent, account_row(app, agent, read_meta(app, |state| state.generation(agent))?)?))
}

pub async fn show(app: Data<App>, caller: ReqData<Caller>) -> Answer<SignInMethods> {
    let (agent, row) = own_account_row(&app, &caller)?;
    let (factors, policy) = (sign_in_store::account(&app, agent)?.factors, sign_in_store::policy(&app, caller.site)?);
    let passkeys = factors.passkeys.iter().cloned().map(|key| PasskeyView {
        id: key.id,
        name: key.name,
        origin: key.origin,
        created_ms: key.created_ms,
        used_ms: key.used_ms,
    });
    Ok(Json(SignInMethods {
        has_password: !row.password.is_empty(),
        totp: factors.has_totp(),
        recovery_codes_left: factors.recovery_codes_left(),
        passkeys: passkeys.collect(),
        sso_label: policy.sso.map(|sso| sso.label),
        sso_linked: read_meta(&app, |state| sign_in_store::is_linked(state, caller.site, agent))?,
        second_factor_required: policy.require_second_factor,
    }))
}

#[derive(Debug, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct ConfirmBody {
    /// Your password. If your account has none, you must have signed in within the last 10 minutes.
    #[serde(default)]
    #[schema(max_length = 1024, format = "password", write_only)]
    password: String,
    /// A code from your authenticator app, or a recovery code. If you have a second factor, send this or `passkey`.
    #[serde(default)]
    code: Option<String>,
    /// The response to a challenge from `POST /v1/agents/login/challenge`.
    #[serde(default)]
    passkey: Option<PasskeyAssertion>,
}

/// Allows changes to how you sign in, for 10 minutes.
#[derive(Debug, Serialize, ToSchema)]
pub struct Confirmation {
    confirmation: String,
    /// For `PUT /v1/me/totp` with this confirmation.
    totp: TotpSetup,
    /// The challenge for `navigator.credentials.create()`, as base64url.
    passkey_challenge: String,
    /// The value of `user.id` for `navigator.credentials.create()`, as base64url.
    passkey_user: String,
}

pub async fn confirm(
    app: Data<App>,
    caller: ReqData<Caller>,
    request: HttpRequest,
    body: Json<ConfirmBody>,
) -> Answer<Confirmation> {
    let ConfirmBody { password, code, passkey } = body.into_inner();
    catch_up(&app).await;
    let (agent, row) = own_account_row(&app, &caller)?;
    if row.password.is_empty() {
        let current = logins_of(&app, &caller).await?.logins.into_iter().find(|login| login.current);
        if current.and_then(|login| login.created_ms).is_none_or(|at_ms| at_ms + FRESH_LOGIN_MS < now_ms()) {
            return Err(Problem::refused("sign out and sign in again to make this change").of_kind("stale-login"));
        }
    } else if !check_password(&app, agent, &request, password).await? {
        return Err(Problem::refused("password: the password is incorrect").of_kind("wrong-password"));
    }
    if sign_in_store::account(&app, agent)?.factors.any() {
        match (passkey, code) {
            (Some(passkey), _) => factors::use_passkey(&app, agent, &passkey, None, false).await?,
            (None, Some(code)) => factors::use_code(&app, agent, &code, None).await??,
            (None, None) => return Err(factor_required("send a code or a passkey with your password")),
        }
    }
    let signer = sign_in_store::signer(&app).await?;
    let confirmation = signer.sign(&Confirmed::of(&caller)?, now_ms());
    Ok(Json(Confirmation {
        totp: totp_setup(&app, &signer, &confirmation, &row)?,
        passkey_challenge: signin::encode(signer.derive("passkey", &confirmation)),
        passkey_user: signin::encode(agent.to_string()),
        confirmation,
    }))
}

pub(super) async fn check_confirmation(app: &App, caller: &Caller, confirmation: &str) -> Result<Signer, Problem> {
    let signer = sign_in_store::signer(app).await?;
    if signer.verify(confirmation, now_ms()) != Some(Confirmed::of(caller)?) {
        return Err(Problem::refused("the confirmation has expired: confirm again").of_kind("confirmation-expired"));
    }
    Ok(signer)
}

/// Checks the second factor of a caller who has entered their password on another route.
/// # Errors
/// The account has a second factor, and the confirmation is missing or invalid.
pub async fn check_factor_confirmed(app: &App, caller: &Caller, confirmation: Option<&str>) -> Result<(), Problem> {
    catch_up(app).await;
    if !sign_in_store::account(app, signed_in_agent(caller)?)?.factors.any() {
        return Ok(());
    }
    let missing = || factor_required("send a confirmation from POST /v1/me/sign-in/confirm");
    check_confirmation(app, caller, confirmation.ok_or_else(missing)?).await.map(drop)
}

fn factor_required(advice: &str) -> Problem {
    Problem::refused(format!("this change requires your second factor: {advice}")).of_kind("code-required")
}

/// Changes the caller's record if the confirmation is theirs.
async fn change(
    app: &App,
    caller: &Caller,
    confirmation: &str,
    apply: impl Fn(&Signer, &mut Stored<Account>) -> Result<Vec<String>, Problem>,
) -> Answer<RecoveryCodes> {
    let (signer, agent) = (check_confirmation(app, caller, confirmation).await?, signed_in_agent(caller)?);
    let login = Some(login_name(&caller.hash));
    let recovery_codes = Box::pin(factors::change(app, agent, login, |stored| apply(&signer, stored))).await?;
    Ok(Json(RecoveryCodes { recovery_codes }))
}

#[derive(Debug, Serialize, ToSchema)]
pub struct RecoveryCodes {
    /// New recovery codes, which are returned only once. Empty if your existing ones stay valid.
    recovery_codes: Vec<String>,
}

#[derive(Debug, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct ConfirmedBody {
    /// From `POST /v1/me/sign-in/confirm`.
    pub confirmation: String,
}

#[derive(Debug, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct TotpBody {
    confirmation: String,
    /// The current code of the app.
    code: String,
}

pub async fn set_totp(app: Data<App>, caller: ReqData<Caller>, body: Json<TotpBody>) -> Answer<RecoveryCodes> {
    change(&app, &caller, &body.confirmation, |signer, stored| {
        let factors = &mut stored.record.factors;
        stored.secret = factors.enable_totp(&signer.derive("totp", &body.confirmation), &body.code, now_ms())?;
        Ok(factors.ensure_recovery_codes())
    })
    .await
}

#[derive(Debug, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct NewPasskey {
    confirmation: String,
    /// A name by which you recognize the passkey, with 1 to 64 characters.
    name: String,
    passkey: PasskeyRegistration,
}

pub async fn add_passkey(
    app: Data<App>,
    caller: ReqData<Caller>,
    request: HttpRequest,
    body: Json<NewPasskey>,
) -> Answer<RecoveryCodes> {
    let public_urls = Box::pin(public_urls(&app, caller.site)).await?;
    change(&app, &caller, &body.confirmation, |signer, stored| {
        let passkey = body.passkey.verify(&signer.derive("passkey", &body.confirmation), &body.name, now_ms())?;
        if !is_own_page(&app, &passkey.origin, &public_urls, request.headers()) {
            return Err(Invalid::Origin.into());
        }
        stored.record.factors.add_passkey(passkey)?;
        Ok(stored.record.factors.ensure_recovery_codes())
    })
    .await
}

/// The addresses of Everdesk in the site's settings for email and for single sign-on. One that a sign-in has filled
/// does not count, because teammates may use another.
async fn public_urls(app: &App, site: SiteId) -> Result<Vec<String>, Problem> {
    let url = site_email_settings(app, site)?.1.base_url;
    let for_email = base_url::is_chosen(app, site, &url).await?.then_some(url);
    Ok(for_email.into_iter().chain(sign_in_store::policy(app, site)?.sso.map(|sso| sso.public_url)).collect())
}

pub async fn renew_codes(app: Data<App>, caller: ReqData<Caller>, body: Json<ConfirmedBody>) -> Answer<RecoveryCodes> {
    change(&app, &caller, &body.confirmation, |_, stored| {
        if !stored.record.factors.any() {
            return Err(Problem::refused("add an authenticator app or a passkey first"));
        }
        Ok(stored.record.factors.renew_recovery_codes())
    })
    .await
}

#[derive(Debug, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct RemoveMethodBody {
    confirmation: String,
    /// `totp`, `sso`, or the ID of a passkey.
    method: String,
}

pub async fn remove(
    app: Data<App>,
    caller: ReqData<Caller>,
    body: Json<RemoveMethodBody>,
) -> Result<HttpResponse, Problem> {
    catch_up(&app).await;
    let ((agent, row), policy) = (own_account_row(&app, &caller)?, sign_in_store::policy(&app, caller.site)?);
    let can_use_password = !row.password.is_empty() && super::check_passwords_allowed(&app, agent).is_ok();
    change(&app, &caller, &body.confirmation, |_, stored| {
        let had_factor = stored.record.factors.any();
        match body.method.as_str() {
            "sso" if can_use_password => (stored.identity, stored.record.issuer) = (None, None),
            "sso" => return Err(Problem::refused("this is your only way to sign in").of_kind("last-method")),
            "totp" => {
                stored.record.factors.remove_totp();
                stored.secret.clear();
            }
            passkey => stored.record.factors.remove_passkey(passkey),
        }
        if had_factor && !stored.record.factors.any() && policy.require_second_factor {
            return Err(
                Problem::refused("this site requires a second factor: add another first").of_kind("last-method")
            );
        }
        Ok(Vec::new())
    })
    .await?;
    Ok(HttpResponse::NoContent().finish())
}
