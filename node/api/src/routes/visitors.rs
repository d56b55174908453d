//! The routes for visitors, and for the settings of the whole site.

use crate::integrations::{mail, mail_replies};
use crate::settings::site;
use crate::settings::storage_quota::{self, StorageView};
use actix_web::web;
use node_helpdesk::content::triggers;
use node_helpdesk::conversations::writes;
use node_helpdesk::customers::{attributes, blocklist, invitations, online, visitors};
use node_services::auth::access::{Access, Scope};
use node_services::http::route::Route;
use proto::log::command::AgentRole::{Admin, Agent, Supervisor, Viewer};

pub fn visitor_routes() -> Vec<Route<Access>> {
    let write = Access::new(Agent, Scope::WriteConversations);
    let mut routes = vec![
        Route::put(
            "/v1/conversations/{session}/attributes",
            write,
            "conversations set-attributes",
            "Set visitor or conversation attributes",
            || web::put().to(attributes::set_values),
        )
        .takes::<attributes::ValuesBody>()
        .answers::<node_sockets::calls::sessions::Conversation>(200)
        .unaudited(),
        Route::put(
            "/v1/conversations/{session}/block",
            Access::new(Supervisor, Scope::WriteConversations),
            "conversations block",
            "Block a visitor temporarily or permanently",
            || web::put().to(visitors::block),
        )
        .takes::<visitors::BlockBody>()
        .answers::<node_sockets::calls::sessions::Conversation>(200)
        .audited(),
        Route::delete(
            "/v1/conversations/{session}/block",
            Access::new(Supervisor, Scope::WriteConversations),
            "conversations unblock",
            "Unblock a visitor",
            || web::delete().to(visitors::unblock),
        )
        .answers::<node_sockets::calls::sessions::Conversation>(200)
        .audited(),
        Route::get(
            "/v1/visitors/online",
            Access::new(Viewer, Scope::ReadConversations),
            "visitors online",
            "List online visitors and the pages they viewed",
            || web::get().to(online::list),
        )
        .query::<online::OnlineQuery>()
        .answers::<online::OnlineView>(200),
    ];
    routes.extend(visitor_data_routes());
    routes
}

/// The routes for visitors' stored data and logins.
fn visitor_data_routes() -> Vec<Route<Access>> {
    let erase = Access::new(Admin, Scope::ErasePeople);
    vec![
        Route::get(
            "/v1/visitors/{visitor}/export",
            Access::new(Admin, Scope::ReadConversations),
            "visitors export",
            "Export a visitor's data",
            || web::get().to(visitors::export),
        )
        .query::<visitors::ExportQuery>()
        .answers::<visitors::Export>(200),
        Route::delete(
            "/v1/visitors/{visitor}/logins",
            Access::new(Supervisor, Scope::WriteConversations),
            "visitors log-out",
            "Sign a visitor out on all devices",
            || web::delete().to(visitors::end_logins),
        )
        .audited(),
        Route::post("/v1/visitors/erase", erase, "visitors erase-many", "Erase the data of several visitors", || {
            web::post().to(visitors::erase_many)
        })
        .takes::<visitors::EraseBody>()
        .answers::<visitors::Erased>(200)
        .audited(),
        Route::delete("/v1/visitors/{visitor}", erase, "visitors erase", "Erase a visitor's data", || {
            web::delete().to(visitors::erase)
        })
        .answers::<visitors::Erased>(200)
        .audited(),
    ]
}

/// The routes for proactive messages: invitations and triggers.
pub fn outreach_routes() -> Vec<Route<Access>> {
    let write = Access::new(Agent, Scope::WriteConversations);
    vec![
        Route::post(
            "/v1/conversations/{session}/invite",
            write,
            "conversations invite",
            "Invite an online visitor to chat with you",
            || web::post().to(invitations::invite),
        )
        .takes::<invitations::InviteBody>()
        .answers::<writes::SentView>(200)
        .unaudited()
        .once(),
        Route::get(
            "/v1/triggers",
            Access::new(Agent, Scope::ReadDesk),
            "triggers list",
            "List triggers and their statistics",
            || web::get().to(triggers::list),
        )
        .answers::<triggers::TriggersView>(200),
        Route::put(
            "/v1/triggers/{name}",
            Access::new(Supervisor, Scope::WriteDesk),
            "triggers set",
            "Create or update a trigger",
            || web::put().to(triggers::set),
        )
        .takes::<node_sockets::triggers::Rule>()
        .answers::<triggers::TriggerView>(200)
        .audited(),
        Route::delete(
            "/v1/triggers/{name}",
            Access::new(Supervisor, Scope::WriteDesk),
            "triggers remove",
            "Remove a trigger and its statistics",
            || web::delete().to(triggers::remove),
        )
        .audited(),
    ]
}

pub fn site_routes() -> Vec<Route<Access>> {
    let write = Access::new(Admin, Scope::WriteDesk);
    vec![
        Route::get(
            "/v1/attributes",
            Access::new(Viewer, Scope::ReadDesk),
            "attributes list",
            "List attribute definitions",
            || web::get().to(attributes::list),
        )
        .answers::<attributes::Attributes>(200),
        Route::put(
            "/v1/attributes/{whose}/{name}",
            write,
            "attributes set",
            "Create or update an attribute definition",
            || web::put().to(attributes::set),
        )
        .takes::<attributes::AttributeBody>()
        .answers::<attributes::AttributeView>(200)
        .audited(),
        Route::delete("/v1/attributes/{whose}/{name}", write, "attributes remove", "Remove an attribute", || {
            web::delete().to(attributes::remove)
        })
        .audited(),
        Route::get(
            "/v1/blocklist",
            Access::new(Supervisor, Scope::ReadDesk),
            "blocklist list",
            "List blocked networks and words",
            || web::get().to(blocklist::list),
        )
        .answers::<blocklist::BlocklistView>(200),
        Route::put(
            "/v1/blocklist/{name}",
            Access::new(Supervisor, Scope::WriteDesk),
            "blocklist set",
            "Add a blocklist entry",
            || web::put().to(blocklist::set),
        )
        .takes::<node_sockets::site::blocklist::Blocked>()
        .answers::<blocklist::BlockedView>(200)
        .audited(),
        Route::delete(
            "/v1/blocklist/{name}",
            Access::new(Supervisor, Scope::WriteDesk),
            "blocklist remove",
            "Remove a blocklist entry",
            || web::delete().to(blocklist::remove),
        )
        .audited(),
    ]
}

pub fn settings_routes() -> Vec<Route<Access>> {
    let write = Access::new(Admin, Scope::WriteSettings);
    vec![
        Route::get(
            "/v1/settings",
            Access::new(Admin, Scope::ReadDesk),
            "settings show",
            "Get the site settings",
            || web::get().to(site::show),
        )
        .answers::<site::SettingsView>(200),
        Route::get(
            "/v1/storage",
            Access::new(Admin, Scope::ReadDesk),
            "storage show",
            "Get storage usage and quota",
            || web::get().to(storage_quota::show),
        )
        .answers::<StorageView>(200),
        Route::put("/v1/settings", write, "settings set", "Update the site settings", || web::put().to(site::set))
            .takes::<site::SettingsBody>()
            .answers::<site::SettingsView>(200)
            .audited(),
        Route::put(
            "/v1/identity-keys/{name}",
            Access::new(Admin, Scope::Nothing),
            "identity-keys set",
            "Generate a key for identity verification",
            || web::put().to(site::create_identity_key),
        )
        .answers::<site::CreatedIdentityKey>(200)
        .secret()
        .audited(),
        Route::delete(
            "/v1/identity-keys/{name}",
            Access::new(Admin, Scope::Nothing),
            "identity-keys remove",
            "Remove an identity key",
            || web::delete().to(site::remove_key),
        )
        .audited(),
    ]
}

pub fn mail_routes() -> Vec<Route<Access>> {
    let read = Access::new(Admin, Scope::ReadDesk);
    let write = Access::new(Admin, Scope::WriteSettings);
    vec![
        Route::post(
            "/v1/conversations/{session}/transcript/mail",
            Access::new(Agent, Scope::WriteConversations),
            "conversations mail-transcript",
            "Email a transcript",
            || web::post().to(mail::transcript),
        )
        .takes::<mail::TranscriptBody>()
        .also(&[429])
        .unaudited(),
        Route::get("/v1/mail", read, "mail show", "Get the email settings", || web::get().to(mail::show))
            .answers::<mail::MailView>(200),
        Route::put("/v1/mail", write, "mail set", "Update the email settings", || web::put().to(mail::set))
            .takes::<mail::MailBody>()
            .answers::<mail::MailView>(200)
            .also(&[412])
            .audited(),
        Route::post("/v1/mail/test", write, "mail test", "Send a test email", || web::post().to(mail::test))
            .takes::<mail::TestBody>()
            .also(&[429])
            .answers::<mail::MailTestResult>(200)
            .audited(),
        Route::get("/v1/mail/queue", read, "mail queue", "List pending and undeliverable emails", || {
            web::get().to(mail::queue)
        })
        .answers::<mail::Queue>(200),
        Route::post(
            "/v1/mail/queue/{session}/{number}/retry",
            write,
            "mail retry",
            "Retry an undeliverable email",
            || web::post().to(mail::retry),
        )
        .audited(),
        Route::delete(
            "/v1/mail/queue/{session}/{number}",
            write,
            "mail forget",
            "Discard an undeliverable email",
            || web::delete().to(mail::forget),
        )
        .audited(),
    ]
}

pub fn mail_reply_routes() -> Vec<Route<Access>> {
    vec![
        Route::post(
            mail_replies::PATH,
            Access::new(Supervisor, Scope::ReceiveMail),
            "mail receive",
            "Receive a visitor's email reply (send the raw email as the body)",
            || web::post().to(mail_replies::receive),
        )
        .takes_file()
        .also(&[404])
        .answers::<mail_replies::ReceivedView>(200)
        .once()
        .unaudited(),
    ]
}
