//! The table of all routes. The guard, the OpenAPI document, the commands, the test of every role and the table in docs/ADMIN.md are made from it.
//! Invariant: a route that is not in the table does not exist.

use super::{
    accounts, backups, credentials, drills, erase_site, log, message_trace, move_session, profile, sessions, settings,
    sockets, tokens, upgrade,
};
use crate::admin::{agent_routes, cluster_routes};
use crate::api::{audit, desk, events, rules, webhooks};
use crate::calls::session_list::Sessions;
use crate::calls::sessions::SessionView;
use crate::http::route::Route;
use crate::site::storage_quota::{self, QuotaBody, StorageView};
use crate::webhooks::delivery_log;
use actix_web::web;
use proto::log::command::Role::{Admin, Monitor, Operator, Viewer};

/// Every route. Of two paths that match, the one with fixed words must come first.
pub fn table() -> Vec<Route> {
    let mut table = cluster_routes::of_nodes();
    table.extend(cluster_routes::of_shards());
    table.extend(cluster_routes::of_newcomers());
    table.extend(of_accounts());
    table.extend(of_quotas());
    table.extend(agent_routes::of_agents());
    table.extend(of_sessions());
    table.extend(of_desks());
    table.extend(of_webhooks());
    table.extend(of_deliveries());
    table.extend(of_one_node());
    table.extend(of_settings_and_drills());
    table.extend(of_backups_and_builds());
    table.extend(of_the_audit_log());
    table
}

fn of_quotas() -> Vec<Route> {
    let path = "/admin/v1/sites/{site}/quota";
    vec![
        Route::get(path, Monitor, "sites quota", "Get a site's storage use and quota", || {
            web::get().to(storage_quota::show)
        })
        .answers::<StorageView>(200),
        Route::put(path, Admin, "sites set-quota", "Set a site's storage quota", || web::put().to(storage_quota::set))
            .audited()
            .takes::<QuotaBody>()
            .answers::<StorageView>(200),
    ]
}

fn of_accounts() -> Vec<Route> {
    vec![
        Route::get(
            "/admin/v1/api-tokens",
            Admin,
            "api-tokens list",
            "List the tokens for this API, without their secrets",
            || web::get().to(tokens::list),
        )
        .answers::<tokens::Tokens>(200),
        Route::post("/admin/v1/api-tokens", Admin, "api-tokens create", "Create a token for this API", || {
            web::post().to(tokens::create)
        })
        .audited()
        .takes::<tokens::NewToken>()
        .answers::<tokens::MadeToken>(201)
        .secret(),
        Route::delete("/admin/v1/api-tokens/{name}", Admin, "api-tokens revoke", "Revoke an API token", || {
            web::delete().to(tokens::revoke)
        })
        .audited(),
        Route::post(
            "/admin/v1/credentials/{name}",
            Admin,
            "credentials renew",
            "Replace the admin `password` or the `founder-token` at every node",
            || web::post().to(credentials::renew),
        )
        .audited()
        .takes::<credentials::NewCredential>()
        .answers::<credentials::RenewedCredential>(200)
        .secret(),
        Route::get("/admin/v1/sites", Monitor, "sites list", "List the sites", || web::get().to(accounts::sites))
            .query::<accounts::SitesQuery>()
            .answers::<accounts::Sites>(200),
        Route::post("/admin/v1/sites", Admin, "sites add", "Add a site. If the name exists, nothing changes", || {
            web::post().to(accounts::add_site)
        })
        .audited()
        .takes::<accounts::NewSite>()
        .answers::<accounts::MadeSite>(200),
        Route::put("/admin/v1/sites/{site}/closed", Admin, "sites close", "Close a site, or open it again", || {
            web::put().to(accounts::close_site)
        })
        .audited()
        .takes::<accounts::CloseBody>()
        .answers::<accounts::CloseBody>(200),
        Route::delete(
            "/admin/v1/sites/{site}",
            Admin,
            "sites erase",
            "Close a site and erase its conversations, people, keys and settings",
            || web::delete().to(erase_site::erase),
        )
        .audited()
        .query::<erase_site::EraseQuery>()
        .answers::<erase_site::SiteErased>(200),
    ]
}

fn of_the_audit_log() -> Vec<Route> {
    vec![
        Route::get(
            "/admin/v1/audit",
            Viewer,
            "audit operators",
            "List what operators did, with a hash for each entry",
            || web::get().to(audit::of_operators),
        )
        .query::<audit::AuditQuery>()
        .answers::<audit::AuditView>(200),
        Route::get(
            "/admin/v1/sites/{site}/audit",
            Viewer,
            "audit site",
            "List what a site's administrators did, with a hash for each entry",
            || web::get().to(audit::of_site),
        )
        .query::<audit::AuditQuery>()
        .answers::<audit::AuditView>(200),
    ]
}

fn of_sessions() -> Vec<Route> {
    vec![
        Route::get("/admin/v1/sessions", Viewer, "sessions find", "Find sessions", || web::get().to(sessions::list))
            .query::<sessions::SessionsQuery>()
            .answers::<Sessions>(200)
            .also(&[404]),
        Route::get("/admin/v1/sessions/{session}", Viewer, "sessions show", "Show one session", || {
            web::get().to(sessions::one)
        })
        .answers::<SessionView>(200),
        Route::post(
            "/admin/v1/sessions/{session}/close",
            Operator,
            "sessions close",
            "Close the open conversation of a session",
            || web::post().to(sessions::close),
        )
        .audited()
        .answers::<SessionView>(200),
        Route::post(
            "/admin/v1/sessions/{session}/move",
            Operator,
            "sessions move",
            "Give the open conversation of a session to another agent",
            || web::post().to(move_session::move_session),
        )
        .audited()
        .takes::<move_session::MoveSession>()
        .answers::<SessionView>(200),
        Route::get(
            "/admin/v1/sessions/{session}/messages/{seq}/trace",
            Viewer,
            "sessions trace",
            "Show when a message was accepted, committed, routed, delivered and read",
            || web::get().to(message_trace::trace),
        )
        .answers::<message_trace::MessageTrace>(200),
    ]
}

fn of_desks() -> Vec<Route> {
    vec![
        Route::get(
            "/admin/v1/sites/{site}/desk",
            Viewer,
            "desks show",
            "Show a site's teams, seats and rules, and how many visitors wait",
            || web::get().to(desk::show),
        )
        .answers::<desk::DeskView>(200),
        Route::get(
            "/admin/v1/sites/{site}/events",
            Viewer,
            "events list",
            "Read the events of a site, from a cursor on",
            || web::get().to(events::list),
        )
        .query::<events::EventsQuery>()
        .answers::<events::Events>(200)
        .also(&[410]),
        Route::get(
            "/admin/v1/sites/{site}/queue",
            Viewer,
            "desks queue",
            "List the visitors who wait at a site",
            || web::get().to(desk::queue),
        )
        .query::<desk::QueueQuery>()
        .answers::<desk::QueueView>(200),
        Route::put(
            "/admin/v1/sites/{site}/rules",
            Operator,
            "desks set-rules",
            "Set how a site routes conversations",
            || web::put().to(rules::set_rules),
        )
        .audited()
        .takes::<rules::RulesBody>()
        .answers::<rules::Rules>(200)
        .also(&[412]),
        Route::put("/admin/v1/sites/{site}/teams/{team}", Operator, "teams set", "Create or change a team", || {
            web::put().to(desk::set_team)
        })
        .audited()
        .takes::<desk::Team>()
        .answers::<desk::TeamView>(200),
        Route::delete(
            "/admin/v1/sites/{site}/teams/{team}",
            Operator,
            "teams remove",
            "Remove a team. Visitors who wait for it then wait for any agent",
            || web::delete().to(desk::remove_team),
        )
        .audited(),
        Route::put(
            "/admin/v1/sites/{site}/seats/{agent}",
            Operator,
            "seats set",
            "Set an agent's capacity, teams and skills",
            || web::put().to(desk::set_seat),
        )
        .audited()
        .takes::<desk::Seat>()
        .answers::<desk::Seat>(200),
    ]
}

fn of_webhooks() -> Vec<Route> {
    vec![
        Route::get("/admin/v1/sites/{site}/webhooks", Monitor, "webhooks list", "List the webhooks of a site", || {
            web::get().to(webhooks::list)
        })
        .answers::<webhooks::Webhooks>(200),
        Route::get(
            "/admin/v1/sites/{site}/webhooks/{name}",
            Monitor,
            "webhooks show",
            "Show one webhook and the state of its deliveries",
            || web::get().to(webhooks::show),
        )
        .answers::<webhooks::WebhookStanding>(200),
        Route::put(
            "/admin/v1/sites/{site}/webhooks/{name}",
            Admin,
            "webhooks set",
            "Create or change a webhook",
            || web::put().to(webhooks::set),
        )
        .audited()
        .takes::<webhooks::Webhook>()
        .answers::<webhooks::MadeWebhook>(200)
        .secret(),
        Route::delete(
            "/admin/v1/sites/{site}/webhooks/{name}",
            Admin,
            "webhooks remove",
            "Remove a webhook and the events that wait for it",
            || web::delete().to(webhooks::remove),
        )
        .audited(),
        Route::post(
            "/admin/v1/sites/{site}/webhooks/{name}/secret",
            Admin,
            "webhooks rotate",
            "Replace the secret. For a day, deliveries are signed with the old one, too",
            || web::post().to(webhooks::rotate),
        )
        .audited()
        .answers::<webhooks::WebhookSecret>(200)
        .secret(),
    ]
}

fn of_deliveries() -> Vec<Route> {
    vec![
        Route::get(
            "/admin/v1/sites/{site}/webhooks/{name}/dead",
            Viewer,
            "webhooks dead",
            "List the events that could not be delivered",
            || web::get().to(webhooks::dead),
        )
        .answers::<webhooks::DeadLetters>(200),
        Route::get(
            "/admin/v1/sites/{site}/webhooks/{name}/deliveries",
            Viewer,
            "webhooks deliveries",
            "List the last deliveries and how the receiver answered",
            || web::get().to(delivery_log::list),
        )
        .answers::<delivery_log::Deliveries>(200),
        Route::post(
            "/admin/v1/sites/{site}/webhooks/{name}/replay",
            Operator,
            "webhooks replay",
            "Deliver one undelivered event again, or all of them",
            || web::post().to(webhooks::replay),
        )
        .audited()
        .takes::<webhooks::ReplayBody>(),
        Route::delete(
            "/admin/v1/sites/{site}/webhooks/{name}/dead/{letter}",
            Operator,
            "webhooks forget",
            "Delete an undelivered event",
            || web::delete().to(webhooks::forget),
        )
        .audited(),
    ]
}

fn of_one_node() -> Vec<Route> {
    vec![
        Route::get(
            "/admin/v1/nodes/{node}/sockets",
            Viewer,
            "nodes sockets",
            "List the open sockets of a node",
            || web::get().to(sockets::list),
        )
        .query::<sockets::SocketsQuery>()
        .answers::<sockets::Sockets>(200),
        Route::get("/admin/v1/nodes/{node}/log", Viewer, "nodes log", "Show what a node logs", || {
            web::get().to(log::get)
        })
        .answers::<log::LogView>(200),
        Route::put(
            "/admin/v1/nodes/{node}/log",
            Operator,
            "nodes set-log",
            "Change what a node logs, until it stops",
            || web::put().to(log::set),
        )
        .audited()
        .works_alone()
        .takes::<log::LogBody>()
        .answers::<log::LogView>(200),
        Route::get(
            "/admin/v1/profiles/cpu",
            Operator,
            "profiles cpu",
            "Take a CPU profile of the node that you ask",
            || web::get().to(profile::cpu),
        )
        .query::<profile::CpuQuery>()
        .sends(profile::TYPES),
        Route::get(
            "/admin/v1/profiles/heap",
            Operator,
            "profiles heap",
            "Take a heap profile of the node that you ask",
            || web::get().to(profile::heap),
        )
        .query::<profile::HeapQuery>()
        .sends(&["application/octet-stream"])
        .also(&[501]),
    ]
}

fn of_settings_and_drills() -> Vec<Route> {
    vec![
        Route::get("/admin/v1/settings", Monitor, "settings list", "List the settings of the cluster", || {
            web::get().to(settings::list)
        })
        .answers::<settings::Settings>(200),
        Route::get(
            "/admin/v1/settings/watch",
            Monitor,
            "settings watch",
            "Stream the settings: now, and after each change",
            || web::get().to(settings::watch),
        )
        .sends(&["text/event-stream"]),
        Route::get("/admin/v1/settings/{name}", Monitor, "settings show", "Show one setting", || {
            web::get().to(settings::one)
        })
        .answers::<settings::SettingView>(200),
        Route::put("/admin/v1/settings/{name}", Operator, "settings set", "Change a setting on all nodes", || {
            web::put().to(settings::set)
        })
        .audited()
        .takes::<settings::SettingBody>()
        .answers::<settings::SettingView>(200),
        Route::delete(
            "/admin/v1/settings/{name}",
            Operator,
            "settings unset",
            "Reset a setting to its default",
            || web::delete().to(settings::unset),
        )
        .audited(),
        Route::get("/admin/v1/drills", Monitor, "drills list", "List the last drills of the node that you ask", || {
            web::get().to(drills::list)
        })
        .answers::<drills::Reports>(200),
        Route::post(
            "/admin/v1/drills",
            Admin,
            "drills run",
            "Cause a fault for a limited time, and report the fail-over",
            || web::post().to(drills::run),
        )
        .audited()
        .takes::<drills::DrillBody>()
        .answers::<drills::DrillReport>(200),
    ]
}

fn of_backups_and_builds() -> Vec<Route> {
    vec![
        Route::get(
            "/admin/v1/backups",
            Monitor,
            "backups last",
            "Show the last backup of the node that you ask",
            || web::get().to(backups::last),
        )
        .answers::<backups::LastBackup>(200),
        Route::post("/admin/v1/backups", Admin, "backups create", "Start a backup", || web::post().to(backups::create))
            .audited()
            .takes::<backups::NewBackup>()
            .answers::<backups::Begun>(202),
        Route::get(
            "/admin/v1/upgrade",
            Monitor,
            "upgrade status",
            "Show the format version in use, and those that the nodes support",
            || web::get().to(upgrade::show),
        )
        .answers::<upgrade::UpgradeView>(200),
        Route::post(
            "/admin/v1/upgrade/finalize",
            Admin,
            "upgrade finalize",
            "Use the next format version from now on. This cannot be undone",
            || web::post().to(upgrade::finalize),
        )
        .audited()
        .answers::<upgrade::Finalized>(200),
        Route::get(
            "/admin/v1/certificates",
            Monitor,
            "certificates status",
            "Show the certificate authorities, and which one signed each node's certificate",
            || web::get().to(upgrade::certificates),
        )
        .answers::<upgrade::Certificates>(200),
        Route::post(
            "/admin/v1/certificates/renew",
            Admin,
            "certificates renew",
            "Create a new certificate authority, and give each node a new certificate",
            || web::post().to(upgrade::renew_certificates),
        )
        .audited()
        .answers::<upgrade::Authorities>(202),
    ]
}

#[cfg(test)]
#[path = "routes_tests.rs"]
mod tests;
