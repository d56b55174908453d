//! Tests the route table: names, documentation, roles and auditing.

use super::*;
use node_services::http::route::{assert_routes_documented, assert_unique_schema_names, role_name};
use proto::log::command::Role::{Monitor, Viewer};
use std::collections::BTreeSet;

#[test]
fn every_route_has_a_unique_command_and_endpoint() {
    let table = table();
    let words: BTreeSet<&str> = table.iter().map(|route| route.words).collect();
    let endpoints: BTreeSet<(&str, &str)> = table.iter().map(|route| (route.path, route.method.name())).collect();
    assert_eq!((words.len(), endpoints.len()), (table.len(), table.len()));
    assert!(table.iter().all(|route| route.words.split(' ').count() == 2 && route.path.starts_with("/admin/v1/")));
}

#[test]
fn schema_names_are_unique() {
    assert_unique_schema_names(&table());
}

#[test]
fn route_reference_matches_the_route_table() {
    assert_routes_documented("reference/routes.md", &table(), |route| {
        format!("{} | `{}`", role_name(route.access), route.words)
    });
}

#[test]
fn every_write_route_is_audited() {
    for route in table() {
        assert_eq!(route.audit.is_some(), route.method.is_write(), "{} {}", route.method.name(), route.path);
        assert!(!route.method.is_write() || route.is_audited(), "{}: every operator write must be audited", route.path);
    }
    let passwords: Vec<&str> = table().iter().filter(|route| route.has_password).map(|route| route.path).collect();
    let expected = ["/admin/v1/credentials/{name}", "/admin/v1/agents", "/admin/v1/alerts/{name}"];
    assert_eq!(passwords, expected, "routes whose bodies contain secrets and must not be hashed");
}

#[test]
fn viewers_can_only_read() {
    assert!(table().iter().all(|route| !route.method.is_write() || route.access > Viewer));
}

/// Monitoring tools must not be able to read conversations.
#[test]
fn monitors_cannot_read_user_content() {
    for route in table().iter().filter(|route| route.access == Monitor) {
        let about_people =
            ["/sessions", "/agents", "/events", "/queue", "/desk", "/audit", "/sockets", "/log", "/dead"];
        assert!(!about_people.iter().any(|part| route.path.contains(part)), "{}", route.path);
    }
}

#[test]
fn openapi_document_lists_every_route_and_status() {
    let document = serde_json::to_value(crate::api::document()).unwrap();
    for route in table() {
        let operation = &document["paths"][route.path][route.method.name().to_lowercase()];
        let mut statuses: BTreeSet<u16> = route.refusals();
        statuses.insert(route.success.0);
        let responses = operation["responses"].as_object().unwrap_or_else(|| panic!("{} {operation}", route.path));
        assert_eq!(responses.keys().map(|status| status.parse().unwrap()).collect::<BTreeSet<u16>>(), statuses);
    }
}
