//! The table of all routes of a site's API. The guard, the OpenAPI document, the access tests and
//! docs/reference/routes.md are built from it.
//! Invariant: a route that is not in the table does not exist.

use crate::{integrations, members, settings};
use node_services::auth::access::Access;
use node_services::http::route::Route;

/// Collects the routes, which are declared beside their handlers.
pub fn table() -> Vec<Route<Access>> {
    let subjects = [
        settings::audit::routes(),
        node_helpdesk::routes(),
        node_services::attachments::agent_routes(),
        members::people::routes(),
        members::accounts::routes(),
        members::password_links::routes(),
        members::password_links::emails::routes(),
        members::password_links::addresses::routes(),
        members::profile::routes(),
        members::notices::routes(),
        crate::sign_in::site_routes(),
        settings::site::routes(),
        settings::appearance::routes(),
        settings::logo::routes(),
        settings::embedding_pages::routes(),
        settings::wechat_files::routes(),
        settings::storage_quota::routes(),
        settings::imports::routes(),
        integrations::keys::routes(),
        integrations::webhooks::routes(),
        integrations::webhook_deliveries::routes(),
        integrations::mail::routes(),
        integrations::mail_queue::routes(),
        integrations::mail_replies::routes(),
        integrations::channel_accounts::routes(),
        integrations::mailbox_oauth::routes(),
        integrations::channel_outreach::routes(),
        integrations::channel_setup::routes(),
        integrations::channel_templates::routes(),
        integrations::plugins::routes(),
    ];
    subjects.into_iter().flatten().collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use node_services::auth::access::Scope;
    use node_services::http::route::{assert_routes_documented, assert_unique_schema_names};
    use proto::log::command::AgentRole::{Admin, Viewer};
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
        let passwords: BTreeSet<&str> =
            table().iter().filter(|route| route.has_password).map(|route| route.path).collect();
        assert_eq!(
            passwords,
            BTreeSet::from([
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
            ]),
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
        let document = super::super::document();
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
        let document = super::super::document();
        let schemas = document["components"]["schemas"].as_object().unwrap();
        let all = schemas.values().filter_map(|schema| schema["allOf"].as_array());
        let parts: Vec<&serde_json::Value> = all.flatten().collect();
        assert!(parts.len() > 4, "{parts:?}");
        for part in parts {
            let named = part["$ref"].as_str().and_then(|path| document.pointer(path.trim_start_matches('#')));
            assert_ne!(named.unwrap_or(part)["additionalProperties"], false, "{part}");
        }
    }

    #[test]
    fn responses_that_are_stored_for_retries_hold_no_visitor_data() {
        let about_visitors = ["/v1/conversations", "/v1/customers", "/v1/visitors", "/v1/mailboxes"];
        // These have only IDs, numbers and the names of fields.
        let harmless = ["CursorBody", "MacroDone", "Erased", "ImportedCustomers", "NewEmail", "MovedTicket"];
        for route in
            super::table().iter().filter(|route| about_visitors.iter().any(|path| route.path.starts_with(path)))
        {
            let stored = node_services::http::idempotency::stored_response(route);
            assert!(stored.is_none_or(|name| harmless.contains(&name)), "{}: add {stored:?} to `View`", route.path);
        }
    }
}
