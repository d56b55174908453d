//! The routes for the emails of a conversation, and for the Filtered list.

mod audience;
mod filtered;
pub mod headers;
pub mod send;

use super::event_writer::SentView;
use crate::content::macros;
use actix_web::web;
use node_services::auth::access::{Access, Scope};
use node_services::http::route::Route;
use proto::log::command::AgentRole::{Agent, Viewer};

pub fn routes() -> Vec<Route<Access>> {
    let (read, write) = (Access::new(Viewer, Scope::ReadConversations), Access::new(Agent, Scope::WriteConversations));
    let (emails, release) = ("/v1/conversations/{session}/emails", "/v1/filtered-emails/{session}/release");
    let allowed = "/v1/conversations/{session}/always-allow";
    let email_macro = "/v1/conversations/{session}/emails/macros/{name}";
    vec![
        Route::get(emails, read, "conversations emails", "List the headers of a session's emails", || {
            web::get().to(headers::list)
        })
        .query::<headers::EmailsQuery>()
        .answers::<headers::ConversationEmails>(200),
        Route::post(emails, write, "conversations email", "Send an email with its recipients and subject", || {
            web::post().to(send::send)
        })
        .unaudited()
        .takes::<send::SendEmailBody>()
        .answers::<SentView>(200)
        .once(),
        Route::post(email_macro, write, "macros email", "Run a macro with its emails' recipients", || {
            web::post().to(macros::run_with_recipients)
        })
        .unaudited()
        .takes::<send::EmailRecipients>()
        .answers::<macros::MacroResult>(200),
        Route::get("/v1/filtered-emails", read, "filtered list", "List filtered emails", || {
            web::get().to(filtered::list)
        })
        .query::<filtered::FilteredQuery>()
        .answers::<filtered::FilteredEmails>(200),
        Route::post(release, write, "filtered release", "Move a filtered email into a conversation", || {
            web::post().to(filtered::release)
        })
        .audited()
        .takes::<filtered::ReleaseEmailBody>()
        .answers::<filtered::ReleasedEmail>(200),
        Route::delete(allowed, write, "filtered disallow", "Filter a sender's automatic emails again", || {
            web::delete().to(filtered::disallow)
        })
        .audited(),
    ]
}
