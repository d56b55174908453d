//! The routes for the emails of a conversation, and for the Filtered list.

mod audience;
mod filtered;
pub mod headers;
mod move_out;
pub mod send;

use crate::content::macros;
use node_services::auth::access::{Access, Scope};
use node_services::http::route::Route;
use proto::log::command::AgentRole::{Agent, Viewer};

pub fn routes() -> Vec<Route<Access>> {
    let (read, write) = (Access::new(Viewer, Scope::ReadConversations), Access::new(Agent, Scope::WriteConversations));
    let (emails, release) = ("/v1/conversations/{session}/emails", "/v1/filtered-emails/{session}/release");
    let allowed = "/v1/conversations/{session}/always-allow";
    let email_macro = "/v1/conversations/{session}/emails/macros/{name}";
    vec![
        Route::get(emails, read, "conversations emails", "List the headers of a session's emails", headers::list),
        Route::post(emails, write, "conversations email", "Send an email with its recipients and subject", send::send)
            .unaudited()
            .once(),
        Route::post(
            email_macro,
            write,
            "macros email",
            "Run a macro with its emails' recipients",
            macros::run_with_recipients,
        )
        .unaudited(),
        Route::post(
            "/v1/conversations/{session}/emails/{seq}/move",
            write,
            "conversations move-email",
            "Move a received email to a new ticket",
            move_out::move_out,
        )
        .unaudited(),
        Route::get("/v1/filtered-emails", read, "filtered list", "List filtered emails", filtered::list),
        Route::post(release, write, "filtered release", "Move a filtered email into a conversation", filtered::release)
            .audited(),
        Route::delete(
            allowed,
            write,
            "filtered disallow",
            "Filter a sender's automatic emails again",
            filtered::disallow,
        )
        .audited(),
    ]
}
