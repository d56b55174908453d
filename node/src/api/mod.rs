//! The API of a site, for its people and for other systems: one table of routes, and what each of them does.
//! Invariant: the site is always that of the credential, and a route runs only if the credential allows it.

/// Who sends a request, and what they may do.
pub mod access;
mod accounts;
mod conversation_writes;
mod desk_changes;
pub(crate) mod dry_run;
mod guard;
pub(crate) mod resources;
mod routes;
mod send_body;

/// How the site and its agents look to visitors.
mod appearance;
mod profile;

/// Texts, actions and settings that a site stores.
mod attributes;
mod blocklist;
mod bots;
mod canned;
mod channel_accounts;
mod channel_outreach;
pub(crate) mod conversations;
pub(crate) mod customers;
mod end_to_end;
mod experiments;
mod inbox;
mod invitations;
mod keys;
mod labels;
mod macros;
mod mail;
mod mail_replies;
pub(crate) mod notices;
pub(crate) mod online;
mod password_links;
mod people;
pub(crate) mod plugins;
mod report_conversations;
mod report_export;
mod report_query;
mod report_rows;
mod report_sheet;
mod report_time;
mod reports;
mod search;
pub(crate) mod seat;
mod setup;
pub(crate) mod site;
mod sla;
pub(crate) mod transcript;
mod triggers;
pub(crate) mod variables;
mod views;
mod visitors;

/// Handlers that the admin API mounts too, for the site that its path names.
pub(crate) mod agents;
pub(crate) mod appearance_routes;
pub mod audit;
pub(crate) mod desk;
pub(crate) mod embedding_pages;
pub(crate) mod events;
pub mod hours;
pub(crate) mod rules;
pub(crate) mod storage_quota;
pub(crate) mod transcript_route;
pub(crate) mod webhook_deliveries;
pub(crate) mod webhooks;

#[cfg(test)]
mod guide_tests;

pub use access::{Access, Caller, SCOPES, Scope, Who, role_name};
pub(crate) use accounts::{LoggedIn, SuspendBody, change as change_account, remove_agent, remove_profile};
pub(crate) use accounts::{
    changed_by, check_password, logins_of, me as signed_in_agent, of_site as agent_of_site, too_many,
};
pub use appearance::logo::LOGO_OWNER;
pub use appearance::{Appearance, has_tag, of_site as appearance_of, tag_of};
pub(crate) use bots::current_base;
pub(crate) use bots::reports::of_entries as entry_usage;
pub(crate) use conversation_writes::{Holder, wait_for_assignment};
pub(crate) use dry_run::{DryRunBody, local_dry_run};
pub use guard::SiteGuard;
pub use online::{OnlineRequest, OnlineResponse, local_blocked, on_this_node};
pub(crate) use password_links::emails as link_emails;
pub(crate) use password_links::{
    LINK_PATH, LinkBody, MadeLink, check as agent_of_link, new_link, revoke as revoke_link,
    revoke_before as revoke_link_before, use_link,
};
pub(crate) use people::OfAgent;
pub use profile::number_of as picture_number;
pub use reports::median_response_ms;
pub(crate) use resources::{all as all_resources, remove_all as remove_resources};
pub use routes::table;
pub use seat::{SeatOfMine, local_seat};
pub(crate) use setup::{SETUP_PATH, SetupBody, set_up};
pub(crate) use visitors::forget_all as forget_visitor;

use crate::gateway::open_routes;
use crate::http::extractors::limits;
use crate::http::openapi::of_table;
use crate::http::registry::{register, register_public};
use crate::http::route::{Open, Route};
use actix_web::HttpResponse;
use actix_web::middleware::from_fn;
use actix_web::web::{self, ServiceConfig};
use std::sync::LazyLock;
use utoipa::openapi::OpenApi;

/// The OpenAPI document of a site's API, with the routes that are open to visitors and everybody.
pub fn document() -> OpenApi {
    let about = "Authenticate with an agent's token (POST /v1/agents/login) or an API key. The \
        credential determines the site. See docs/REST.md.";
    let mut document = of_table("Everdesk API", about, &table(), |route| route.access.description());
    let routes = open_routes();
    let mut open = of_table("Everdesk API", about, &routes, |route| format!("Available to {}.", route.access.who()));
    for route in routes.iter().filter(|route| route.access == Open::Everybody) {
        let item = open.paths.paths.get_mut(route.path);
        let operations = item.map(|item| [&mut item.get, &mut item.post]).into_iter().flatten().flatten();
        // An empty list means that no token is needed.
        operations.for_each(|operation| operation.security = Some(Vec::new()));
    }
    document.merge(open);
    document
}

/// Built when somebody asks for it first.
static DOCUMENT: LazyLock<String> = LazyLock::new(|| document().to_json().expect("the document is plain data"));

/// Registers the routes of the table and the OpenAPI document on the clients' listener.
pub fn configure(config: &mut ServiceConfig) {
    static TABLE: LazyLock<Vec<Route<Access>>> = LazyLock::new(table);
    register::<SiteGuard, _>(config, &TABLE, |resource| {
        let (json, payload, query, path) = limits();
        let resource = resource.app_data(json).app_data(payload).app_data(query).app_data(path);
        resource.wrap(from_fn(crate::gateway::allow_members))
    });
    let document = || async { HttpResponse::Ok().content_type("application/json").body(DOCUMENT.as_str()) };
    register_public(config, web::resource("/v1/openapi.json").get(document));
}
