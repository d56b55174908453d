//! Prints the HTTPS certificates in `everdesk status`.

use crate::https::{HttpsStatus, format_time};
use serde::Deserialize;
use serde_json::Value;
use std::collections::BTreeMap;

/// Prints one line for each certificate, with the nodes that serve it.
pub fn print_certificates(statuses: &Value) {
    let mut nodes: BTreeMap<String, Vec<&str>> = BTreeMap::new();
    for entry in statuses.as_array().into_iter().flatten() {
        if let Ok(status) = HttpsStatus::deserialize(entry) {
            nodes.entry(describe(&status)).or_default().extend(entry["node"].as_str());
        }
    }
    nodes.into_iter().for_each(|(text, nodes)| println!("HTTPS on {}: {text}", nodes.join(", ")));
}

fn describe(status: &HttpsStatus) -> String {
    let Some(expires_ms) = status.expires_ms else { return "waiting for the first certificate".to_owned() };
    let domains = if status.domains.is_empty() { String::new() } else { format!(" for {}", status.domains.join(", ")) };
    let expires = if expires_ms < cluster::shard::now_ms() { "expired" } else { "expires" };
    let source = if status.acme { "renewed automatically" } else { "from --tls-cert" };
    format!("the certificate{domains} {expires} on {} ({source})", format_time(expires_ms))
}
