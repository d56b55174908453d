//! The routes for signing in and its settings. Invariant: API keys can use none of them.

use super::{operator, own, reset, second_step, site, sso};
use crate::LoggedIn;
use actix_web::web;
use node_services::auth::access::{Access, Scope};
use node_services::http::route::{Content, Open, Route};
use proto::log::command::{AgentRole, Role};

const REFUSALS: &[u16] = &[400, 401, 403, 404, 413, 415, 422, 429, 503];

pub fn open_routes() -> Vec<Route<Open>> {
    let post = |path, words, about, handler| Route::post(path, Open::Anyone, words, about, handler);
    let get = |path, words, about, handler| Route::get(path, Open::Anyone, words, about, handler);
    let mut callback =
        get("/v1/sites/{site}/sso/callback", "sites sso-callback", "Return from the single sign-on provider", || {
            web::get().to(sso::callback)
        });
    callback.success = (303, Content::Nothing);
    vec![
        post("/v1/agents/login/options", "agents login-options", "List the second factors for a ticket", || {
            web::post().to(second_step::options)
        })
        .takes::<second_step::TicketBody>()
        .answers::<second_step::SecondStep>(200)
        .refuses(&[400, 413, 415, 422, 503]),
        post(second_step::CODE_PATH, "agents login-code", "Complete a sign-in with a code", || {
            web::post().to(second_step::code)
        })
        .takes::<second_step::CodeBody>()
        .answers::<second_step::CodeAccepted>(200)
        .refuses(&[400, 413, 415, 422, 429, 503]),
        post("/v1/agents/login/challenge", "agents login-challenge", "Create a challenge for a passkey", || {
            web::post().to(second_step::challenge)
        })
        .answers::<second_step::PasskeyChallenge>(200)
        .refuses(&[422, 503]),
        post(second_step::PASSKEY_PATH, "agents login-passkey", "Sign in with a passkey", || {
            web::post().to(second_step::passkey)
        })
        .takes::<second_step::PasskeyBody>()
        .answers::<LoggedIn>(200)
        .refuses(&[400, 403, 413, 415, 422, 429, 503]),
        get("/v1/sites/{site}/sign-in", "sites sign-in", "Check whether a site offers single sign-on", || {
            web::get().to(site::offer)
        })
        .answers::<site::SignInOptions>(200)
        .refuses(&[503]),
        post("/v1/sites/{site}/sso", "sites start-sso", "Start single sign-on", || web::post().to(sso::start))
            .answers::<sso::SsoStarted>(200)
            .refuses(&[404, 422, 503]),
        callback.refuses(&[400]),
        post(sso::FINISH_PATH, "agents login-sso", "Complete single sign-on", || web::post().to(sso::finish))
            .takes::<sso::SsoResult>()
            .answers::<LoggedIn>(200)
            .refuses(REFUSALS),
    ]
}

pub fn site_routes() -> Vec<Route<Access>> {
    let [own, admin, owner] =
        [AgentRole::Viewer, AgentRole::Admin, AgentRole::Owner].map(|role| Access::new(role, Scope::Nothing));
    let post = |path, words, about, handler| Route::post(path, own, words, about, handler).audited().secret();
    let put = |path, words, about, handler| Route::put(path, own, words, about, handler).audited().secret();
    let (settings, factors) = ("/v1/sign-in", "/v1/agents/{agent}/second-factors");
    vec![
        Route::get("/v1/me/sign-in", own, "me sign-in", "List how you can sign in", || web::get().to(own::show))
            .answers::<own::SignInMethods>(200),
        post("/v1/me/sign-in/confirm", "me confirm", "Confirm your password to change how you sign in", || {
            web::post().to(own::confirm)
        })
        .takes::<own::ConfirmBody>()
        .answers::<own::Confirmation>(200)
        .also(&[429]),
        post("/v1/me/sign-in/remove", "me remove-sign-in", "Remove a second factor, or unlink single sign-on", || {
            web::post().to(own::remove)
        })
        .takes::<own::RemoveMethodBody>(),
        put("/v1/me/totp", "me set-totp", "Add or replace your authenticator app", || web::put().to(own::set_totp))
            .takes::<own::TotpBody>()
            .answers::<own::RecoveryCodes>(200),
        post("/v1/me/passkeys", "me add-passkey", "Add a passkey", || web::post().to(own::add_passkey))
            .takes::<own::NewPasskey>()
            .answers::<own::RecoveryCodes>(200),
        post("/v1/me/recovery-codes", "me renew-recovery-codes", "Replace your recovery codes", || {
            web::post().to(own::renew_codes)
        })
        .takes::<own::ConfirmedBody>()
        .answers::<own::RecoveryCodes>(200),
        post(sso::LINK_PATH, "me start-sso", "Start to link your account to single sign-on", || {
            web::post().to(sso::start_link)
        })
        .takes::<own::ConfirmedBody>()
        .answers::<sso::SsoStarted>(200)
        .also(&[404]),
        put(sso::LINK_PATH, "me link-sso", "Link your account to single sign-on", || web::put().to(sso::finish_link))
            .takes::<sso::SsoResult>()
            .answers::<LoggedIn>(200)
            .also(&[404, 429]),
        Route::get(settings, admin, "sign-in show", "Get the sign-in settings", || web::get().to(site::show))
            .answers::<site::SignInSettings>(200),
        Route::put(settings, owner, "sign-in set", "Replace the sign-in settings", || web::put().to(site::set))
            .audited()
            .takes::<site::SignInSettingsBody>()
            .answers::<site::SignInSettings>(200),
        Route::delete(factors, admin, "agents reset-factors", RESET_SUMMARY, || web::delete().to(reset::factors))
            .audited(),
        Route::delete("/v1/agents/{agent}/sign-in", admin, "agents reset-sign-in", FULL_RESET_SUMMARY, || {
            web::delete().to(reset::everything)
        })
        .audited(),
    ]
}

const RESET_SUMMARY: &str = "Remove an agent's second factors and sign them out everywhere";
const FULL_RESET_SUMMARY: &str = "Remove every way in which an agent can sign in";

pub fn operator_routes() -> Vec<Route> {
    let (path, admin, factors) = ("/admin/v1/totp", Role::Admin, "/admin/v1/agents/{agent}/second-factors");
    vec![
        Route::get(path, admin, "totp show", "Check whether the admin password requires a code", || {
            web::get().to(operator::show)
        })
        .answers::<operator::TotpStatus>(200),
        Route::post("/admin/v1/totp/setup", admin, "totp setup", "Create a secret for an authenticator app", || {
            web::post().to(operator::prepare)
        })
        .audited()
        .answers::<operator::TotpPrepared>(200)
        .secret(),
        Route::put(path, admin, "totp enable", "Require a code with the admin password", || {
            web::put().to(operator::enable)
        })
        .audited()
        .takes::<operator::EnableTotp>()
        .answers::<operator::OperatorLogin>(200)
        .secret(),
        Route::delete(path, admin, "totp disable", "Stop requiring a code with the admin password", || {
            web::delete().to(operator::disable)
        })
        .audited(),
        Route::post(
            "/admin/v1/totp/sign-in",
            admin,
            "totp sign-in",
            "Create a token that is valid for 12 hours",
            || web::post().to(operator::sign_in),
        )
        .audited()
        .answers::<operator::OperatorLogin>(200)
        .secret(),
        Route::delete(factors, admin, "agents reset-factors", RESET_SUMMARY, || {
            web::delete().to(reset::factors_as_operator)
        })
        .audited(),
        Route::delete("/admin/v1/agents/{agent}/sign-in", admin, "agents reset-sign-in", FULL_RESET_SUMMARY, || {
            web::delete().to(reset::everything_as_operator)
        })
        .audited(),
    ]
}
