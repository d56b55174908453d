//! Also exports renamed metrics under their old names, which existing dashboards and alerts use.
//! Invariant: an old name has the same values as the new one.

use std::fmt::Write;

/// Pairs of new and old names. Gauges and histograms must not end in `_count`, which monitoring tools mistake for the
/// count of a histogram.
const ALIASES: [(&str, &str); 18] = [
    ("chat_agent_actors", "chat_agent_actors_count"),
    ("chat_cluster_lag_max", "chat_cluster_lag_max_count"),
    ("chat_cluster_nodes_dead", "chat_cluster_nodes_dead_count"),
    ("chat_cluster_nodes_down", "chat_cluster_nodes_down_count"),
    ("chat_cluster_nodes_up", "chat_cluster_nodes_up_count"),
    ("chat_cluster_ready", "chat_cluster_ready_count"),
    ("chat_cluster_shards", "chat_cluster_shards_count"),
    ("chat_cluster_shards_leaderless", "chat_cluster_shards_leaderless_count"),
    ("chat_cluster_shards_led", "chat_cluster_shards_led_count"),
    ("chat_desk_agents_online", "chat_desk_agents_online_count"),
    ("chat_desk_assigned", "chat_desk_assigned_count"),
    ("chat_desk_waiting", "chat_desk_waiting_count"),
    ("chat_email_dead", "chat_email_dead_count"),
    ("chat_email_waiting", "chat_email_waiting_count"),
    ("chat_proposer_entry_commands", "chat_proposer_batch_messages_count"),
    ("chat_search_behind", "chat_search_behind_count"),
    ("chat_session_actors", "chat_session_actors_count"),
    ("chat_storage_sync_appends", "chat_storage_batch_appends_count"),
];

/// Adds the old names to the text of `/metrics`.
pub fn with_aliases(mut text: String) -> String {
    let mut added = String::new();
    for (name, old) in ALIASES {
        for line in text.lines() {
            let comment = ["# HELP ", "# TYPE "].into_iter().find(|start| line.starts_with(start)).unwrap_or_default();
            let Some(rest) = line[comment.len()..].strip_prefix(name).filter(|rest| is_whole_name(rest)) else {
                continue;
            };
            // The old histogram names already end in `_count`, so their count series does not repeat the suffix.
            let rest = rest.strip_prefix("_count").unwrap_or(rest);
            // Writing to a string cannot fail.
            let _ = writeln!(added, "{comment}{old}{rest}");
        }
    }
    text.push_str(&added);
    text
}

/// Returns false if the line belongs to a metric with a longer name.
fn is_whole_name(rest: &str) -> bool {
    let rest = ["_bucket", "_sum", "_count"].into_iter().find_map(|series| rest.strip_prefix(series)).unwrap_or(rest);
    rest.starts_with([' ', '{'])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn renamed_metrics_keep_their_old_names() {
        let text = "# HELP chat_cluster_shards Shards of the cluster
# TYPE chat_cluster_shards gauge
chat_cluster_shards 7

# TYPE chat_cluster_shards_led gauge
chat_cluster_shards_led 3

# TYPE chat_storage_sync_appends histogram
chat_storage_sync_appends_bucket{le=\"+Inf\"} 6
chat_storage_sync_appends_sum 9
chat_storage_sync_appends_count 6
";
        let output = with_aliases(text.to_owned());
        let added = output.strip_prefix(text).unwrap();
        let expected = "# HELP chat_cluster_shards_count Shards of the cluster
# TYPE chat_cluster_shards_count gauge
chat_cluster_shards_count 7
# TYPE chat_cluster_shards_led_count gauge
chat_cluster_shards_led_count 3
# TYPE chat_storage_batch_appends_count histogram
chat_storage_batch_appends_count_bucket{le=\"+Inf\"} 6
chat_storage_batch_appends_count_sum 9
chat_storage_batch_appends_count 6
";
        assert_eq!(added, expected);
    }
}
