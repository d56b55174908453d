//! The table of all routes of a site's API. The guard, the OpenAPI document, the access tests and
//! docs/reference/routes.md are built from it.
//! Invariant: a route that is not in the table does not exist.

pub(crate) mod accounts;
pub(crate) mod appearance;
mod articles;
pub(crate) mod bots;
pub(crate) mod channels;
mod customers;
mod experiments;
pub(crate) mod labels;
mod plugins;
pub(crate) mod reports;
pub(crate) mod seats;
pub(crate) mod visitors;
pub(crate) mod webhooks;

use crate::integrations::keys;
use crate::members::people;
use crate::settings::audit;
use actix_web::web;
use node_helpdesk::content::{canned, macros};
use node_helpdesk::conversations::transcript::{self, TranscriptQuery};
use node_helpdesk::conversations::{counts, events, export, inbox, reads, search, views, writes};
use node_helpdesk::routing::{desk, desk_changes, dry_run, rules};
use node_services::auth::access::{Access, Scope};
use node_services::http::route::Route;
use node_sockets::site::desk::{DeskView, Seat, TeamView};
use node_sockets::site::routing::Rules;
use proto::log::command::AgentRole::{Admin, Agent, Supervisor, Viewer};

/// Returns every route. If two paths overlap, the one with literal segments must come first.
pub fn table() -> Vec<Route<Access>> {
    let mut table = list_routes();
    table.extend(conversation_routes());
    table.extend(seats::own_seat_routes());
    table.extend(seats::notification_routes());
    table.extend(file_routes());
    table.extend(search_routes());
    table.extend(desk_routes());
    table.extend(people_routes());
    table.extend(accounts::account_routes());
    table.extend(crate::sign_in::site_routes());
    table.extend(resource_routes());
    table.extend(labels::label_routes());
    table.extend(visitors::visitor_routes());
    table.extend(customers::customer_routes());
    table.extend(visitors::outreach_routes());
    table.extend(visitors::site_routes());
    table.extend(visitors::settings_routes());
    table.extend(visitors::mail_routes());
    table.extend(visitors::mail_reply_routes());
    table.extend(webhooks::webhook_routes());
    table.extend(reports::report_routes());
    table.extend(appearance::appearance_routes());
    table.extend(bots::bot_routes());
    table.extend(bots::knowledge_routes());
    table.extend(articles::article_routes());
    table.extend(bots::source_routes());
    table.extend(bots::action_routes());
    table.extend(bots::connector_routes());
    table.extend(bots::assist_routes());
    table.extend(channels::channel_routes());
    table.extend(channels::channel_setup_routes());
    table.extend(channels::template_routes());
    table.extend(node_helpdesk::conversations::emails::routes());
    table.extend(plugins::plugin_routes());
    table.extend(experiments::experiment_routes());
    table.extend(node_helpdesk::conversations::end_to_end::routes());
    table.extend(node_helpdesk::conversations::tickets::routes());
    table.extend(node_helpdesk::content::automations::routes());
    table.extend(crate::settings::imports::routes());
    table
}

fn list_routes() -> Vec<Route<Access>> {
    let read = Access::new(Viewer, Scope::ReadConversations);
    vec![
        Route::get("/v1/conversations", read, "conversations list", "List conversations", || {
            web::get().to(reads::list)
        })
        .query::<reads::ConversationsQuery>()
        .answers::<reads::Conversations>(200),
        Route::get("/v1/inbox", read, "inbox list", "List inbox entries, sorted and filtered", || {
            web::get().to(inbox::list)
        })
        .query::<inbox::InboxQuery>()
        .answers::<inbox::InboxView>(200),
        Route::get("/v1/inbox/counts", read, "inbox counts", "Count waiting, open and snoozed conversations", || {
            web::get().to(counts::show)
        })
        .query::<counts::CountsQuery>()
        .answers::<counts::InboxCounts>(200),
        Route::get(
            "/v1/inbox/lines",
            read,
            "inbox lines",
            "Get inbox entries by session, including visitors with no messages",
            || web::get().to(inbox::lines),
        )
        .query::<inbox::LinesQuery>()
        .answers::<inbox::LinesView>(200),
        Route::get(
            "/v1/export/sessions",
            read,
            "conversations export",
            "Get sessions with their events, tickets and customers",
            || web::get().to(export::sessions),
        )
        .query::<inbox::LinesQuery>()
        .answers::<export::ExportedSessions>(200),
    ]
}

fn conversation_routes() -> Vec<Route<Access>> {
    let read = Access::new(Viewer, Scope::ReadConversations);
    let write = Access::new(Agent, Scope::WriteConversations);
    vec![
        Route::get(
            "/v1/conversations/{session}",
            read,
            "conversations show",
            "Get a session and its conversation",
            || web::get().to(reads::get_conversation),
        )
        .answers::<node_sockets::calls::sessions::Conversation>(200),
        Route::get(
            "/v1/conversations/{session}/events",
            read,
            "conversations history",
            "List a session's events",
            || web::get().to(reads::events),
        )
        .query::<reads::HistoryQuery>()
        .answers::<reads::HistoryView>(200),
        Route::post(
            "/v1/conversations/{session}/events",
            Access::new(Agent, Scope::WriteMessages),
            "conversations send",
            "Send a message, note or other action",
            || web::post().to(writes::send),
        )
        .unaudited()
        .takes::<writes::SendBody>()
        .answers::<writes::SentView>(200)
        .once(),
        Route::get(
            "/v1/conversations/{session}/transcript",
            read,
            "conversations transcript",
            "Get a transcript",
            || web::get().to(transcript::transcript),
        )
        .query::<TranscriptQuery>()
        .sends(&["text/html", "application/json"]),
        Route::post(
            "/v1/conversations/{session}/close",
            write,
            "conversations close",
            "Close the open conversation",
            || web::post().to(writes::close),
        )
        .unaudited()
        .takes::<writes::CloseBody>()
        .answers::<node_sockets::calls::sessions::Conversation>(200),
        Route::post(
            "/v1/conversations/{session}/transfer",
            write,
            "conversations transfer",
            "Transfer the open conversation",
            || web::post().to(writes::transfer),
        )
        .unaudited()
        .takes::<writes::TransferBody>()
        .answers::<node_sockets::calls::sessions::Conversation>(200),
    ]
}

fn file_routes() -> Vec<Route<Access>> {
    let write = Access::new(Agent, Scope::WriteMessages);
    vec![
        Route::post(
            "/v1/conversations/{session}/attachments",
            write,
            "conversations upload",
            "Upload an attachment (send the file as the body)",
            || web::post().to(node_services::attachments::from_agent),
        )
        .query::<node_services::attachments::UploadQuery>()
        .takes_file()
        .unaudited()
        .answers::<node_services::attachments::Uploaded>(200)
        .once(),
    ]
}

fn search_routes() -> Vec<Route<Access>> {
    let read = Access::new(Viewer, Scope::ReadConversations);
    let write = Access::new(Agent, Scope::WriteDesk);
    vec![
        Route::get("/v1/search", read, "search", "Search messages and notes, newest first", || {
            web::get().to(search::search)
        })
        .query::<search::SearchQuery>()
        .answers::<search::SearchView>(200),
        Route::get("/v1/views", read, "views list", "List personal and shared views", || web::get().to(views::list))
            .answers::<views::Views>(200),
        Route::put(
            "/v1/views/{name}",
            write,
            "views set",
            "Create or update a saved view (shared views require the supervisor role)",
            || web::put().to(views::set),
        )
        .audited()
        .takes::<views::ViewBody>()
        .answers::<views::SavedView>(200),
        Route::delete("/v1/views/{name}", write, "views remove", "Remove a saved view", || {
            web::delete().to(views::remove)
        })
        .audited()
        .query::<views::OwnerQuery>(),
    ]
}

fn desk_routes() -> Vec<Route<Access>> {
    let read = Access::new(Viewer, Scope::ReadDesk);
    let write = Access::new(Admin, Scope::WriteDesk);
    vec![
        Route::get(
            "/v1/events",
            Access::new(Supervisor, Scope::ReadEvents),
            "events list",
            "List the site's events from a cursor",
            || web::get().to(events::list),
        )
        .query::<events::EventsQuery>()
        .answers::<events::Events>(200)
        .also(&[410]),
        Route::get("/v1/desk", read, "desk show", "Get teams, seats, routing rules and queue length", || {
            web::get().to(desk::poll)
        })
        .query::<desk::DeskQuery>()
        .answers::<DeskView>(200),
        Route::get("/v1/queue", read, "desk queue", "List queued conversations", || web::get().to(desk::queue))
            .query::<desk::QueueQuery>()
            .answers::<desk::QueueView>(200),
        Route::get("/v1/rules", read, "desk rules", "Get the routing rules", || web::get().to(rules::show))
            .answers::<Rules>(200),
        Route::put("/v1/rules", write, "desk set-rules", "Update the routing rules", || {
            web::put().to(rules::set_rules)
        })
        .audited()
        .takes::<rules::RulesBody>()
        .answers::<Rules>(200)
        .also(&[412]),
        Route::post(
            "/v1/rules/dry-run",
            Access::new(Agent, Scope::ReadDesk),
            "desk dry-run",
            "Preview how a conversation would be routed",
            || web::post().to(dry_run::dry_run),
        )
        .unaudited()
        .takes::<dry_run::DryRunBody>()
        .answers::<dry_run::DryRunView>(200),
        Route::put("/v1/teams/{team}", write, "teams set", "Create or update a team", || {
            web::put().to(desk_changes::set_team)
        })
        .audited()
        .takes::<desk_changes::TeamChange>()
        .answers::<TeamView>(200),
        Route::delete("/v1/teams/{team}", write, "teams remove", "Remove a team", || {
            web::delete().to(desk::remove_team)
        })
        .audited(),
        Route::put("/v1/seats/{agent}", write, "seats set", "Update an agent's capacity, teams and skills", || {
            web::put().to(desk_changes::set_seat)
        })
        .audited()
        .takes::<desk_changes::SeatChange>()
        .answers::<Seat>(200),
    ]
}

fn resource_routes() -> Vec<Route<Access>> {
    let read = Access::new(Agent, Scope::ReadDesk);
    let write = Access::new(Agent, Scope::WriteDesk);
    let shared = Access::new(Supervisor, Scope::WriteDesk);
    let run = Access::new(Agent, Scope::WriteConversations);
    vec![
        Route::get("/v1/canned", read, "canned list", "List personal, team and shared canned replies", || {
            web::get().to(canned::list)
        })
        .answers::<canned::CannedReplies>(200),
        Route::put(
            "/v1/canned/{shortcut}",
            write,
            "canned set",
            "Create or update a canned reply (shared replies require the supervisor role)",
            || web::put().to(canned::set),
        )
        .audited()
        .takes::<canned::CannedBody>()
        .answers::<canned::CannedView>(200),
        Route::delete("/v1/canned/{shortcut}", write, "canned remove", "Remove a canned reply", || {
            web::delete().to(canned::remove)
        })
        .audited()
        .query::<canned::OwnerQuery>(),
        Route::get(
            "/v1/conversations/{session}/canned/{shortcut}",
            Access::new(Agent, Scope::ReadConversations),
            "canned fill",
            "Get a canned reply with its variables filled in",
            || web::get().to(canned::filled),
        )
        .query::<canned::TeamQuery>()
        .answers::<canned::RenderedReply>(200),
        Route::get("/v1/macros", read, "macros list", "List macros", || web::get().to(macros::list))
            .answers::<macros::Macros>(200),
        Route::put("/v1/macros/{name}", shared, "macros set", "Create or update a macro", || {
            web::put().to(macros::set)
        })
        .audited()
        .takes::<macros::MacroBody>()
        .answers::<macros::MacroView>(200),
        Route::delete("/v1/macros/{name}", shared, "macros remove", "Remove a macro", || {
            web::delete().to(macros::remove)
        })
        .audited(),
        Route::post("/v1/conversations/{session}/macros/{name}", run, "macros run", "Run a macro in a session", || {
            web::post().to(macros::run)
        })
        .unaudited()
        .answers::<macros::MacroResult>(200),
    ]
}

fn people_routes() -> Vec<Route<Access>> {
    let me = Access::new(Viewer, Scope::ReadConversations);
    vec![
        Route::get("/v1/me", me, "me show", "Get the authenticated agent or API key", || web::get().to(people::me))
            .answers::<people::Me>(200),
        Route::get("/v1/agents", Access::new(Viewer, Scope::ReadPeople), "agents list", "List agents", || {
            web::get().to(people::agents)
        })
        .query::<people::AgentsQuery>()
        .answers::<crate::members::agents::Agents>(200),
        Route::post("/v1/agents", Access::new(Admin, Scope::WritePeople), "agents add", "Add an agent", || {
            web::post().to(people::add_agent)
        })
        .audited()
        .takes::<people::NewAgent>()
        .answers::<crate::members::agents::CreatedAgent>(200),
        Route::put(
            "/v1/agents/{agent}/role",
            Access::new(Admin, Scope::Nothing),
            "agents set-role",
            "Change an agent's role",
            || web::put().to(people::set_role),
        )
        .audited()
        .takes::<crate::members::agents::RoleBody>()
        .answers::<crate::members::agents::RoleBody>(200),
        Route::get("/v1/keys", Access::new(Admin, Scope::Nothing), "keys list", "List API keys", || {
            web::get().to(keys::list)
        })
        .answers::<keys::Keys>(200),
        Route::get("/v1/audit", Access::new(Admin, Scope::ReadAudit), "audit list", "List audit log entries", || {
            web::get().to(audit::of_site)
        })
        .query::<audit::AuditQuery>()
        .answers::<audit::AuditView>(200),
        Route::post("/v1/keys", Access::new(Admin, Scope::Nothing), "keys create", "Create an API key", || {
            web::post().to(keys::create)
        })
        .audited()
        .takes::<keys::NewKey>()
        .answers::<keys::CreatedKey>(201)
        .secret(),
        Route::delete(
            "/v1/keys/{name}",
            Access::new(Admin, Scope::Nothing),
            "keys revoke",
            "Revoke an API key",
            || web::delete().to(keys::revoke),
        )
        .works_without_desk()
        .audited(),
    ]
}

#[cfg(test)]
mod tests {
    use super::*;
    use node_services::http::route::{assert_routes_documented, assert_unique_schema_names};
    use std::collections::BTreeSet;

    #[test]
    fn routes_are_unique_and_have_no_site_in_the_path() {
        let table = table();
        let words: BTreeSet<&str> = table.iter().map(|route| route.words).collect();
        let endpoints: BTreeSet<(&str, &str)> = table.iter().map(|route| (route.path, route.method.name())).collect();
        assert_eq!((words.len(), endpoints.len()), (table.len(), table.len()));
        assert!(table.iter().all(|route| route.path.starts_with("/v1/") && !route.path.contains("{site}")));
    }

    #[test]
    fn openapi_schema_names_are_unique() {
        assert_unique_schema_names(&table());
    }

    #[test]
    fn docs_list_all_routes() {
        assert_routes_documented("reference/routes.md", &table(), |route| {
            let scope = route.access.scope.name().map_or("-".to_owned(), |name| format!("`{name}`"));
            format!("{} | {} | {scope}", route.about, route.access.role_text())
        });
    }

    #[test]
    fn every_write_route_declares_whether_it_is_audited() {
        for route in table() {
            assert!(route.audit.is_some() || !route.method.is_write(), "{} {}", route.method.name(), route.path);
            let is_for_admins = route.access.role.map_or(!route.writes_conversation(), |role| role >= Admin);
            assert!(!route.method.is_write() || route.is_audited() || !is_for_admins, "{}", route.path);
        }
        let passwords: Vec<&str> = table().iter().filter(|route| route.has_password).map(|route| route.path).collect();
        assert_eq!(
            passwords,
            [
                "/v1/agents",
                "/v1/me/password",
                "/v1/me/email",
                "/v1/me/sign-in/confirm",
                "/v1/sign-in",
                "/v1/bot-actions/{name}",
                "/v1/connectors/{name}",
                "/v1/channel-accounts/{name}",
                "/v1/channel-accounts/{name}/test",
                "/v1/channel-accounts/{name}/authorize",
                "/v1/plugins/{name}"
            ],
            "routes whose bodies contain secrets and must not be hashed"
        );
    }

    #[test]
    fn webhooks_channels_and_llms_each_have_their_own_scopes() {
        for route in table() {
            let path = match route.access.scope {
                Scope::ReadWebhooks | Scope::WriteWebhooks => "/v1/webhooks",
                Scope::ReadChannels | Scope::WriteChannels => "/v1/channel-accounts",
                Scope::ReadLlms | Scope::WriteLlms => "/v1/connectors",
                Scope::ReadIntegrations | Scope::WriteIntegrations => panic!("{} needs a narrow scope", route.path),
                _ => continue,
            };
            assert!(route.path.starts_with(path), "{}", route.path);
        }
    }

    #[test]
    fn viewers_cannot_write_and_only_admins_manage_roles_and_keys() {
        for route in table() {
            let Some(min_role) = route.access.role else {
                assert!(route.access.scope.name().is_some(), "{} allows no role and no scope", route.path);
                continue;
            };
            let is_own = route.path.starts_with("/v1/me/") || route.path.starts_with("/v1/end-to-end/devices");
            assert!(!route.method.is_write() || min_role > Viewer || is_own, "{}", route.path);
            let manages_access = route.path.starts_with("/v1/keys") || route.path.ends_with("/role");
            assert!(!manages_access || (min_role >= Admin && route.access.scope == Scope::Nothing), "{}", route.path);
        }
    }

    #[test]
    fn openapi_lists_every_route_and_status() {
        let document = serde_json::to_value(super::super::document()).unwrap();
        for route in table() {
            let operation = &document["paths"][route.path][route.method.name().to_lowercase()];
            let mut statuses: BTreeSet<u16> = route.refusals();
            statuses.insert(route.success.0);
            let responses = operation["responses"].as_object().unwrap_or_else(|| panic!("{} {operation}", route.path));
            assert_eq!(responses.keys().map(|status| status.parse().unwrap()).collect::<BTreeSet<u16>>(), statuses);
        }
    }

    #[test]
    fn openapi_all_of_parts_allow_additional_properties() {
        let document = serde_json::to_value(super::super::document()).unwrap();
        let schemas = document["components"]["schemas"].as_object().unwrap();
        let all = schemas.values().filter_map(|schema| schema["allOf"].as_array());
        let parts: Vec<&serde_json::Value> = all.flatten().collect();
        assert!(parts.len() > 4, "{parts:?}");
        for part in parts {
            let named = part["$ref"].as_str().and_then(|path| document.pointer(path.trim_start_matches('#')));
            assert_ne!(named.unwrap_or(part)["additionalProperties"], false, "{part}");
        }
    }
}
