//! Prints the HTTPS certificates in `everdesk status`.

use node_base::util::time::format_time;
use node_listeners::https::HttpsStatus;
use serde::Deserialize;
use serde_json::Value;
use std::collections::BTreeMap;

/// Prints one line for each certificate, with the nodes that serve it.
pub fn print_certificates(statuses: &Value) {
    let mut nodes: BTreeMap<String, Vec<&str>> = BTreeMap::new();
    for entry in statuses.as_array().into_iter().flatten() {
        for text in HttpsStatus::deserialize(entry).iter().flat_map(describe) {
            nodes.entry(text).or_default().extend(entry["node"].as_str());
        }
    }
    nodes.into_iter().for_each(|(text, nodes)| println!("HTTPS on {}: {text}", nodes.join(", ")));
}

fn describe(status: &HttpsStatus) -> Vec<String> {
    let source = if status.acme { "renewed automatically" } else { "from --tls-cert" };
    let standard = match status.expires_ms {
        Some(expires_ms) => Some(format!("the certificate{} ({source})", validity(&status.domains, expires_ms))),
        None => status.acme.then(|| "waiting for the first certificate".to_owned()),
    };
    let sm = status.sm.as_ref().map(|sm| {
        let only = if sm.only { "; SM clients only" } else { "" };
        format!("the SM2 certificate{} (from --sm-cert{only})", validity(&sm.domains, sm.expires_ms))
    });
    standard.into_iter().chain(sm).collect()
}

fn validity(domains: &[String], expires_ms: u64) -> String {
    let domains = if domains.is_empty() { String::new() } else { format!(" for {}", domains.join(", ")) };
    let expires = if expires_ms < cluster::shard::now_ms() { "expired" } else { "expires" };
    format!("{domains} {expires} on {}", format_time(expires_ms))
}
