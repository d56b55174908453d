//! Warns about webhooks and plug-ins that are about to miss events, because a shard keeps only its newest ones.

use super::Target;
use chat::limits::FEED_ENTRIES_RETAINED;
use cluster::node::ClusterNode;
use node_base::telemetry::warnings::{self, Warning};
use std::time::Duration;

/// Time between two checks.
pub(super) const CHECK_INTERVAL: Duration = Duration::from_secs(10);
/// The most webhooks that the warning names.
const NAMES_MAX: usize = 10;

/// Sets or clears the warning, for the shards that this node leads.
pub(super) fn check<'a>(node: &ClusterNode, targets: impl Iterator<Item = &'a Target>) {
    let lags = targets.map(|target| (format!("{}/{}", target.site, target.row.name), largest_lag(node, target)));
    let is_about = |known: &Warning| matches!(known, Warning::WebhooksBehind { .. });
    warnings::update(warning_for(lags), is_about, "no webhook is about to skip events anymore");
}

/// The number of feed entries that the target has yet to read, in the shard where it is furthest behind.
fn largest_lag(node: &ClusterNode, target: &Target) -> u64 {
    // The delivery task reports rows that cannot be read.
    let states =
        node.router.led().filter_map(|shard| shard.peek(|state, rows| state.webhook(rows, target.cursor)).ok());
    states.filter_map(|(state, head)| Some(head.saturating_sub(state?.after))).max().unwrap_or(0)
}

fn warning_for(lags: impl Iterator<Item = (String, u64)>) -> Option<Warning> {
    let behind = lags.filter(|(_, lag)| *lag > FEED_ENTRIES_RETAINED / 2);
    let names: Vec<String> = behind.map(|(name, _)| name).take(NAMES_MAX).collect();
    (!names.is_empty()).then_some(Warning::WebhooksBehind { names })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn warning_names_the_webhooks_that_used_half_of_the_feed() {
        let warning = |lags: [u64; 2]| warning_for(["shop/crm", "shop/log"].map(String::from).into_iter().zip(lags));
        assert_eq!(warning([0, 500_000]), None);
        let text = warning([500_001, 9]).unwrap().to_string();
        assert!(text.contains("over 500,000 events") && text.ends_with(": shop/crm"), "{text}");
    }
}
