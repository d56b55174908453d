//! The routes for signing in and its settings. Invariant: API keys can use none of them.

use super::{operator, own, reset, second_step, site, sso};
use node_services::auth::access::{Access, Scope};
use node_services::http::route::{Content, Open, Route};
use proto::log::command::{AgentRole, Role};

const REFUSALS: &[u16] = &[400, 401, 403, 404, 413, 415, 422, 429, 503];

pub fn open_routes() -> Vec<Route<Open>> {
    let mut callback = Route::get(
        "/v1/sites/{site}/sso/callback",
        Open::Anyone,
        "sites sso-callback",
        "Return from the single sign-on provider",
        sso::callback,
    );
    callback.success = (303, Content::Nothing);
    vec![
        Route::post(
            "/v1/agents/login/options",
            Open::Anyone,
            "agents login-options",
            "List the second factors for a ticket",
            second_step::options,
        )
        .refuses(&[400, 413, 415, 422, 503]),
        Route::post(
            second_step::CODE_PATH,
            Open::Anyone,
            "agents login-code",
            "Complete a sign-in with a code",
            second_step::code,
        )
        .refuses(&[400, 413, 415, 422, 429, 503]),
        Route::post(
            "/v1/agents/login/challenge",
            Open::Anyone,
            "agents login-challenge",
            "Create a challenge for a passkey",
            second_step::challenge,
        )
        .refuses(&[422, 503]),
        Route::post(
            second_step::PASSKEY_PATH,
            Open::Anyone,
            "agents login-passkey",
            "Sign in with a passkey",
            second_step::passkey,
        )
        .refuses(&[400, 403, 413, 415, 422, 429, 503]),
        Route::get(
            "/v1/sites/{site}/sign-in",
            Open::Anyone,
            "sites sign-in",
            "Check whether a site offers single sign-on",
            site::offer,
        )
        .refuses(&[503]),
        Route::post("/v1/sites/{site}/sso", Open::Anyone, "sites start-sso", "Start single sign-on", sso::start)
            .refuses(&[404, 422, 503]),
        callback.refuses(&[400]),
        Route::post(sso::FINISH_PATH, Open::Anyone, "agents login-sso", "Complete single sign-on", sso::finish)
            .refuses(REFUSALS),
    ]
}

pub fn site_routes() -> Vec<Route<Access>> {
    let [own, admin, owner] =
        [AgentRole::Viewer, AgentRole::Admin, AgentRole::Owner].map(|role| Access::new(role, Scope::Nothing));
    let (settings, factors) = ("/v1/sign-in", "/v1/agents/{agent}/second-factors");
    vec![
        Route::get("/v1/me/sign-in", own, "me sign-in", "List how you can sign in", own::show),
        Route::post(
            "/v1/me/sign-in/confirm",
            own,
            "me confirm",
            "Confirm your password to change how you sign in",
            own::confirm,
        )
        .audited()
        .secret()
        .also(&[429]),
        Route::post(
            "/v1/me/sign-in/remove",
            own,
            "me remove-sign-in",
            "Remove a second factor, or unlink single sign-on",
            own::remove,
        )
        .audited()
        .secret(),
        Route::put("/v1/me/totp", own, "me set-totp", "Add or replace your authenticator app", own::set_totp)
            .audited()
            .secret(),
        Route::post("/v1/me/passkeys", own, "me add-passkey", "Add a passkey", own::add_passkey).audited().secret(),
        Route::post(
            "/v1/me/recovery-codes",
            own,
            "me renew-recovery-codes",
            "Replace your recovery codes",
            own::renew_codes,
        )
        .audited()
        .secret(),
        Route::post(
            sso::LINK_PATH,
            own,
            "me start-sso",
            "Start to link your account to single sign-on",
            sso::start_link,
        )
        .audited()
        .secret()
        .also(&[404]),
        Route::put(sso::LINK_PATH, own, "me link-sso", "Link your account to single sign-on", sso::finish_link)
            .audited()
            .secret()
            .also(&[404, 429]),
        Route::get(settings, admin, "sign-in show", "Get the sign-in settings", site::show),
        Route::put(settings, owner, "sign-in set", "Update the sign-in settings", site::set).audited(),
        Route::delete(factors, admin, "agents reset-factors", RESET_SUMMARY, reset::factors).audited(),
        Route::delete(
            "/v1/agents/{agent}/sign-in",
            admin,
            "agents reset-sign-in",
            FULL_RESET_SUMMARY,
            reset::everything,
        )
        .audited(),
    ]
}

const RESET_SUMMARY: &str = "Remove an agent's second factors and sign them out everywhere";
const FULL_RESET_SUMMARY: &str = "Remove every way in which an agent can sign in";

pub fn operator_routes() -> Vec<Route> {
    let (path, admin, factors) = ("/admin/v1/totp", Role::Admin, "/admin/v1/agents/{agent}/second-factors");
    vec![
        Route::get(path, admin, "totp show", "Check whether the admin password requires a code", operator::show),
        Route::post(
            "/admin/v1/totp/setup",
            admin,
            "totp setup",
            "Create a secret for an authenticator app",
            operator::prepare,
        )
        .audited()
        .secret(),
        Route::put(path, admin, "totp enable", "Require a code with the admin password", operator::enable)
            .audited()
            .secret(),
        Route::delete(path, admin, "totp disable", "Stop requiring a code with the admin password", operator::disable)
            .audited(),
        Route::post(
            "/admin/v1/totp/sign-in",
            admin,
            "totp sign-in",
            "Create a token that is valid for 12 hours",
            operator::sign_in,
        )
        .audited()
        .secret(),
        Route::delete(factors, admin, "agents reset-factors", RESET_SUMMARY, reset::factors_as_operator).audited(),
        Route::delete(
            "/admin/v1/agents/{agent}/sign-in",
            admin,
            "agents reset-sign-in",
            FULL_RESET_SUMMARY,
            reset::everything_as_operator,
        )
        .audited(),
    ]
}
