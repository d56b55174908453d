//! The route table of the admin API. The guard, the OpenAPI document, the CLI commands, the role tests and the table in
//! docs/reference/routes.md are all derived from it.
//! Invariant: a route that is not in the table does not exist.

use crate::api;
use node_services::http::route::Route;

/// Collects the routes, which are declared beside their handlers. The command line lists them in this order.
pub fn table() -> Vec<Route> {
    let subjects = [
        api::nodes::routes(),
        api::figures::routes(),
        api::shards::routes(),
        api::history::routes(),
        api::tokens::routes(),
        api::setup_links::routes(),
        api::credentials::routes(),
        api::accounts::routes(),
        api::erase_site::routes(),
        node_api::settings::storage_quota::operator_routes(),
        vec![api::load::route()],
        crate::alerts::routes(),
        node_api::sign_in::operator_routes(),
        api::sessions::routes(),
        api::move_session::routes(),
        api::message_trace::routes(),
        node_helpdesk::routing::desk::operator_routes(),
        node_helpdesk::routing::rules::operator_routes(),
        node_helpdesk::conversations::events::operator_routes(),
        node_api::integrations::webhooks::operator_routes(),
        node_api::integrations::webhook_deliveries::operator_routes(),
        api::sockets::routes(),
        api::log::routes(),
        api::profile::routes(),
        api::settings::routes(),
        api::drills::routes(),
        api::backups::routes(),
        api::upgrade::routes(),
        api::encryption::routes(),
        api::promotion::routes(),
        api::backup_schedule::routes(),
        node_api::settings::audit::operator_routes(),
    ];
    subjects.into_iter().flatten().collect()
}

#[cfg(test)]
#[path = "routes_tests.rs"]
mod tests;
