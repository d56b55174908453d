//! The HTTP API of a site, for its agents, visitors and integrations: the route table and its handlers.
//! The routes for conversations, customers, routing, content, bots and reports are in `node/helpdesk`.
//! Invariant: the site is always that of the credential, and a route runs only if the credential allows it.

// The route table and its access check.
mod guard;
mod routes;

// Limits that several handlers use.
mod quota;

// The routes that need no agent's token or API key.
pub mod gateway;
pub mod sign_in;

// The handlers, by subject.
pub mod integrations;
pub mod members;
pub mod settings;

pub use gateway::openapi::document;
pub use guard::SiteGuard;
pub use members::accounts::{LoggedIn, SuspendBody, change as change_account, remove_agent, remove_profile};
pub(crate) use members::accounts::{
    changed_by, check_password, logins_of, me as signed_in_agent, of_site as agent_of_site, too_many,
};
pub(crate) use members::password_links::emails as link_emails;
pub use members::password_links::{
    CreatedPasswordLink, LINK_PATH, LinkBody, check as agent_of_link, new_link, revoke_before as revoke_link_before,
    use_link,
};
pub(crate) use members::people::AgentPath;
pub use members::profile::number_of as picture_number;
pub(crate) use members::setup::{SETUP_PATH, set_up};
pub(crate) use node_helpdesk::bots::reports::entry_stats as entry_usage;
pub(crate) use node_helpdesk::bots::{cached_base, current_base};
pub use node_helpdesk::conversations::writes::{ExpectedAssignee, wait_for_assignment};
pub use node_helpdesk::customers::online::{OnlineRequest, OnlineResponse, local_blocked, on_this_node};
pub use node_helpdesk::customers::visitors::erase_all_sessions as erase_visitor;
pub use node_helpdesk::reports::median_response_ms;
pub use node_helpdesk::routing::dry_run::{DryRunBody, local_dry_run};
pub use node_helpdesk::routing::seat::{OwnSeat, local_seat};
pub use routes::table;
pub use settings::logo::LOGO_OWNER;

use actix_web::HttpResponse;
use actix_web::middleware::from_fn;
use actix_web::web::{self, ServiceConfig};
use node_services::auth::access::Access;
use node_services::http::extractors::limits;
use node_services::http::registry::{register, register_public};
use node_services::http::route::Route;
use std::sync::LazyLock;

/// Built on first use.
static DOCUMENT: LazyLock<String> = LazyLock::new(|| document().to_string());

/// The paths that consoles request most. The router tries all paths in order, and each one with a parameter costs a
/// regular expression match, so these come first, in this order. They must not take requests from another route.
const FREQUENT_PATHS: [&str; 16] = [
    "/v1/inbox",
    "/v1/inbox/counts",
    "/v1/me/seat",
    "/v1/desk",
    "/v1/tickets",
    "/v1/inbox/lines",
    "/v1/visitors/online",
    "/v1/conversations/{session}/pane",
    "/v1/conversations/{session}/events",
    "/v1/conversations/{session}",
    "/v1/agents",
    "/v1/attributes",
    "/v1/end-to-end",
    "/v1/labels",
    "/v1/me",
    "/v1/sla",
];

type Table = Vec<Route<Access>>;

/// The routes of the table that have one of the `FREQUENT_PATHS`, and the others.
static TABLES: LazyLock<(Table, Table)> = LazyLock::new(|| {
    let (mut frequent, others): (Table, Table) =
        table().into_iter().partition(|route| FREQUENT_PATHS.contains(&route.path));
    frequent.sort_by_key(|route| FREQUENT_PATHS.iter().position(|path| *path == route.path));
    (frequent, others)
});

/// Registers the most requested routes of the table on the clients' listener.
fn configure_frequent(config: &mut ServiceConfig) {
    register_guarded(config, &TABLES.0);
}

/// Registers the other routes of the table and the OpenAPI document on the clients' listener.
fn configure(config: &mut ServiceConfig) {
    register_guarded(config, &TABLES.1);
    let document = || async { HttpResponse::Ok().content_type("application/json").body(DOCUMENT.as_str()) };
    register_public(config, web::resource("/v1/openapi.json").get(document));
}

fn register_guarded(config: &mut ServiceConfig, routes: &'static [Route<Access>]) {
    register::<SiteGuard, _>(config, routes, |resource| {
        let (json, payload, query, path) = limits();
        let resource = resource.app_data(json).app_data(payload).app_data(query).app_data(path);
        resource.wrap(from_fn(node_services::http::cors::allow_members))
    });
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::gateway::open_routes;
    use actix_web::dev::ResourceDef;

    #[test]
    fn frequent_paths_exist_and_overlap_no_other_route() {
        let others: Vec<&str> =
            TABLES.1.iter().map(|route| route.path).chain(open_routes().iter().map(|route| route.path)).collect();
        for path in FREQUENT_PATHS {
            assert!(TABLES.0.iter().any(|route| route.path == path), "{path}");
            for other in &others {
                // A fixed path must come before a pattern that matches it in any order of the table.
                let overlaps = ResourceDef::new(path).is_match(other)
                    || path.contains('{') && ResourceDef::new(*other).is_match(path);
                assert!(!overlaps, "{path} and {other}");
            }
        }
    }
}
