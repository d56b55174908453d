//! The part of the route table for agent accounts.

use super::accounts;
use actix_web::web;
use node_api::members::agents::{Agents, CreatedAgent, RoleBody};
use node_services::http::route::Route;
use proto::log::command::Role::{Admin, Viewer};

pub fn agent_account_routes() -> Vec<Route> {
    vec![
        Route::get("/admin/v1/agents", Viewer, "agents list", "List agents", || web::get().to(accounts::agents))
            .query::<accounts::AgentsQuery>()
            .answers::<Agents>(200)
            .also(&[404]),
        Route::post("/admin/v1/agents", Admin, "agents add", "Add an agent or reset their password", || {
            web::post().to(accounts::add_agent)
        })
        .audited()
        .takes::<accounts::NewAgent>()
        .answers::<CreatedAgent>(200),
        Route::put(
            "/admin/v1/agents/{agent}/suspended",
            Admin,
            "agents suspend",
            "Suspend or reactivate an agent",
            || web::put().to(accounts::suspend),
        )
        .audited()
        .takes::<node_api::SuspendBody>()
        .answers::<node_api::SuspendBody>(200),
        Route::delete(
            "/admin/v1/agents/{agent}",
            Admin,
            "agents remove",
            "Remove an agent. Their name stays in past conversations",
            || web::delete().to(accounts::remove),
        )
        .audited(),
        Route::delete(
            "/admin/v1/agents/{agent}/logins",
            Admin,
            "agents log-out",
            "Sign an agent out everywhere",
            || web::delete().to(accounts::end_logins),
        )
        .audited(),
        Route::post(
            "/admin/v1/agents/{agent}/link",
            Admin,
            "agents link",
            "Create a password reset link for an agent",
            || web::post().to(accounts::create_password_link),
        )
        .audited()
        .answers::<node_api::CreatedPasswordLink>(200)
        .secret(),
        Route::put("/admin/v1/agents/{agent}/role", Admin, "agents set-role", "Set an agent's role", || {
            web::put().to(accounts::set_role)
        })
        .audited()
        .takes::<RoleBody>()
        .answers::<RoleBody>(200),
    ]
}
