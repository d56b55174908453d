//! The routes for accounts: passwords, logins, suspension and removal.
//! Invariant: no API key can set a password.

use crate::members::accounts;
use crate::members::password_links::{self, addresses, emails};
use actix_web::web;
use node_services::auth::access::{Access, Scope};
use node_services::http::route::Route;
use node_sockets::calls::agents::Logins;
use proto::log::command::AgentRole::{Admin, Viewer};

pub fn account_routes() -> Vec<Route<Access>> {
    let mut table = login_routes();
    table.extend(email_routes());
    table
}

fn login_routes() -> Vec<Route<Access>> {
    let own = Access::new(Viewer, Scope::Nothing);
    let people = Access::new(Admin, Scope::WritePeople);
    vec![
        Route::put(
            "/v1/me/password",
            own,
            "me set-password",
            "Change your password and revoke all earlier logins",
            || web::put().to(accounts::set_password),
        )
        .audited()
        .takes::<accounts::PasswordBody>()
        .answers::<accounts::LoggedIn>(200)
        .also(&[429])
        .secret(),
        Route::get("/v1/me/logins", own, "me logins", "List your logins", || web::get().to(accounts::logins))
            .answers::<Logins>(200),
        Route::delete("/v1/me/logins", own, "me log-out-everywhere", "Sign out everywhere", || {
            web::delete().to(accounts::end_own_logins)
        })
        .unaudited(),
        Route::delete(
            "/v1/me/logins/{login}",
            own,
            "me log-out",
            "Revoke one of your logins (use `current` for the login that makes the request)",
            || web::delete().to(accounts::end_login),
        )
        .unaudited(),
        Route::put("/v1/agents/{agent}/suspended", people, "agents suspend", "Suspend or reactivate an agent", || {
            web::put().to(accounts::suspend)
        })
        .works_without_desk()
        .audited()
        .takes::<accounts::SuspendBody>()
        .answers::<accounts::SuspendBody>(200),
        Route::delete(
            "/v1/agents/{agent}",
            people,
            "agents remove",
            "Remove an agent (past conversations still show the agent's name)",
            || web::delete().to(accounts::remove),
        )
        .audited(),
        Route::delete("/v1/agents/{agent}/logins", people, "agents log-out", "Sign an agent out everywhere", || {
            web::delete().to(accounts::end_logins)
        })
        .works_without_desk()
        .audited(),
        Route::post(
            "/v1/agents/{agent}/link",
            Access::new(Admin, Scope::Nothing),
            "agents link",
            "Create a password link for an agent",
            || web::post().to(password_links::create_password_link),
        )
        .audited()
        .answers::<password_links::CreatedPasswordLink>(200)
        .secret(),
    ]
}

fn email_routes() -> Vec<Route<Access>> {
    let own = Access::new(Viewer, Scope::Nothing);
    let admin = Access::new(Admin, Scope::Nothing);
    vec![
        Route::post(
            "/v1/agents/{agent}/link/mail",
            admin,
            "agents mail-link",
            "Email a password link to an agent",
            || web::post().to(emails::mail_link),
        )
        .audited()
        .takes::<emails::MailLinkBody>()
        .answers::<emails::MailedLink>(200)
        .also(&[429]),
        Route::put("/v1/agents/{agent}/email", admin, "agents set-email", "Set an agent's email address", || {
            web::put().to(addresses::set)
        })
        .audited()
        .takes::<addresses::AgentEmailBody>()
        .answers::<addresses::AgentEmail>(200),
        Route::get("/v1/agent-emails", admin, "agents emails", "List the agents' email addresses", || {
            web::get().to(addresses::list)
        })
        .answers::<addresses::AgentEmails>(200),
        Route::get("/v1/me/email", own, "me email", "Get your email address", || {
            web::get().to(addresses::get_own_address)
        })
        .answers::<addresses::AgentEmail>(200),
        Route::put("/v1/me/email", own, "me set-email", "Set your email address", || {
            web::put().to(addresses::set_mine)
        })
        .audited()
        .takes::<addresses::OwnEmailBody>()
        .answers::<addresses::AgentEmail>(200)
        .also(&[429]),
    ]
}
