//! Maps the log targets of earlier releases, so that existing filters keep working.

/// Pairs of an old target and a current target that replaces it.
const MOVED: &[(&str, &str)] = &[
    ("node::admin", "node_admin::api"),
    ("node::alerts", "node_admin::alerts"),
    ("node::api", "node_api::integrations"),
    ("node::api", "node_api::members"),
    ("node::archive", "node_backup::archive"),
    ("node::audit", "node_services::audit"),
    ("node::backup", "node_backup::backup"),
    ("node::bots", "node_bots"),
    ("node::channels", "node_channels"),
    ("node::email", "node_channels::mailer"),
    ("node::email", "node_services::smtp"),
    ("node::encryption", "node_backup::encryption"),
    ("node::gateway", "node_api::gateway"),
    ("node::grpc", "node_admin::grpc"),
    ("node::health", "node_services::health"),
    ("node::http", "node_services::http"),
    ("node::http::clients_server", "node_listeners::clients"),
    ("node::https", "node_listeners::https"),
    ("node::notices", "node_sockets::notices"),
    ("node::push", "node_sockets::push"),
    ("node::rate_limits", "node_sockets::rate_limits"),
    ("node::search", "node_search"),
    ("node::session", "node_actors::session"),
    ("node::shedding", "node_base::shedding"),
    ("node::sign_in", "node_api::sign_in"),
    ("node::telemetry", "node_base::telemetry"),
    ("node::util::actors", "node_actors::registry"),
    ("node::util", "node_base::util"),
    ("node::webhooks", "node_services::webhooks"),
    ("node_base::util::actors", "node_actors::registry"),
    ("node_bots::bots", "node_bots"),
    ("node_channels::channels", "node_channels"),
    ("node_services::email", "node_channels::mailer"),
    ("node_services::email", "node_services::smtp"),
    ("node_services::transports", "node_actors::transports"),
];

/// Returns the equivalents of `directive` for the current targets.
pub(super) fn for_current_targets(directive: &str) -> impl Iterator<Item = String> {
    let (target, rest) = directive.split_at(directive.find(['=', '[']).unwrap_or(directive.len()));
    // A filter matches every target that starts with it, so `node` needs no mapping.
    MOVED.iter().filter(move |_| target.len() > "node_".len()).filter_map(move |(old, new)| {
        let below = target.strip_prefix(old).or(old.starts_with(target).then_some(""))?;
        Some(format!("{new}{below}{rest}"))
    })
}

#[cfg(test)]
mod tests {
    #[test]
    fn old_module_filters_select_the_new_crates() {
        let filter = crate::telemetry::parse("off,node::search::indexer=debug,node::http=warn").unwrap().to_string();
        for directive in ["node_search::indexer=debug", "node_services::http=warn", "node_listeners::clients=warn"] {
            assert!(filter.contains(directive), "{filter}");
        }
        assert!(!filter.contains("node_search=") && !filter.contains("node_admin"), "{filter}");
    }

    #[test]
    fn filters_follow_modules_that_moved_between_crates() {
        let filter = crate::telemetry::parse("node_services=debug,node_bots::bots::models=warn").unwrap().to_string();
        for directive in ["node_channels::mailer=debug", "node_actors::transports=debug", "node_bots::models=warn"] {
            assert!(filter.contains(directive), "{filter}");
        }
    }
}
