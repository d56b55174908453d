//! Declares all metrics, with units and buckets.
//! Invariant: every name that the workspace emits is declared here, and every label has few values.

use super::metric_recorder::{Buckets, Recorder};
use metrics::Unit;
use proto::client::ErrorCode;
use std::sync::Arc;

/// Upper bounds of the buckets of histograms in seconds: 50 us to 10 s.
const SECONDS: [f64; 18] = [
    0.00005, 0.0001, 0.0002, 0.0005, 0.001, 0.002, 0.003, 0.005, 0.0075, 0.01, 0.02, 0.05, 0.1, 0.2, 0.5, 1.0, 2.0,
    10.0,
];
/// Upper bounds of the buckets of histograms of counts.
const COUNTS: [f64; 10] = [1.0, 2.0, 4.0, 8.0, 16.0, 32.0, 64.0, 128.0, 256.0, 512.0];
/// The histograms of counts.
const WITH_COUNTS: [&str; 2] = ["chat_proposer_entry_commands", "chat_storage_sync_appends"];

enum Kind {
    Counter,
    Gauge,
    Histogram,
}
use Kind::{Counter, Gauge, Histogram};

/// Kind, name, unit and meaning of each metric, in the order in which a message passes.
const METRICS: &[(Kind, &str, Unit, &str)] = &[
    (Gauge, "chat_active_connections", Unit::Count, "Open client sockets of this node"),
    (Counter, "chat_connections_opened_total", Unit::Count, "Client sockets that said hello"),
    (Counter, "chat_connections_dropped_total", Unit::Count, "Client sockets closed because they read too slowly"),
    (Counter, "chat_errors_sent_total", Unit::Count, "Error frames sent to clients, by code"),
    (Counter, "chat_rate_limited_total", Unit::Count, "Requests above a rate limit, by limit and mode"),
    (Counter, "chat_http_bodies_refused_total", Unit::Count, "Request bodies that were late or exceeded the budget"),
    (Histogram, "chat_message_process_seconds", Unit::Seconds, "From a send's last byte to its ack, at the gateway"),
    (Histogram, "chat_stage_decode_seconds", Unit::Seconds, "Stage 1: reading a client frame"),
    (
        Histogram,
        "chat_stage_route_seconds",
        Unit::Seconds,
        "Stage 2: from the frame to the session's actor at the leader",
    ),
    (Histogram, "chat_stage_propose_seconds", Unit::Seconds, "Stage 3: waiting for the shard's next entry"),
    (Histogram, "chat_stage_fsync_seconds", Unit::Seconds, "Stage 4: writing and syncing the log on this node"),
    (Histogram, "chat_stage_commit_seconds", Unit::Seconds, "Stage 5: from the entry's proposal to its commit"),
    (Histogram, "chat_stage_apply_seconds", Unit::Seconds, "Stage 6: applying a round of entries"),
    (Histogram, "chat_stage_push_seconds", Unit::Seconds, "Stage 7: from apply to the subscribers' sockets"),
    (Histogram, "chat_router_call_seconds", Unit::Seconds, "A call to a shard's leader, repeats included"),
    (Histogram, "chat_proposer_entry_commands", Unit::Count, "Commands per log entry"),
    (Counter, "chat_storage_fsyncs_total", Unit::Count, "Synced writes of the log"),
    (Histogram, "chat_storage_sync_appends", Unit::Count, "Appends of all shards per synced write"),
    (Gauge, "chat_session_actors", Unit::Count, "Session actors at the shards that this node leads"),
    (Gauge, "chat_agent_actors", Unit::Count, "Agent actors at the shards that this node leads"),
    (
        Counter,
        "chat_session_panics_total",
        Unit::Count,
        "Session actors and their reads that ended by a fault of this program; nothing stored is lost by it",
    ),
    (
        Counter,
        "chat_push_dropped_total",
        Unit::Count,
        "Pushes to another node that were dropped; subscribers repair by cursor",
    ),
    (Counter, "chat_gateway_visitors_total", Unit::Count, "Visitors created here"),
    (Counter, "chat_attachments_kept_total", Unit::Count, "Files that were uploaded here and are whole in their shard"),
    (Counter, "chat_attachments_read_total", Unit::Count, "Files and thumbnails that were read here"),
    (Counter, "chat_attachments_refused_total", Unit::Count, "Uploads that were sent away because there were too many"),
    (Histogram, "chat_attachment_keep_seconds", Unit::Seconds, "From an upload's last byte to its answer"),
    (Counter, "chat_gateway_logins_total", Unit::Count, "Agent logins here, by outcome"),
    (Gauge, "chat_desk_waiting", Unit::Count, "Conversations that wait for an agent, at the desks led here"),
    (Gauge, "chat_desk_assigned", Unit::Count, "Conversations that have an agent, at the desks led here"),
    (Gauge, "chat_desk_agents_online", Unit::Count, "Agents that are online, at the desks led here"),
    (Counter, "chat_webhook_deliveries_total", Unit::Count, "Deliveries to webhooks that were tried, by result"),
    (Histogram, "chat_webhook_delivery_seconds", Unit::Seconds, "From a delivery's beginning to the receiver's answer"),
    (Counter, "chat_webhook_given_up_total", Unit::Count, "Events that became dead letters"),
    (
        Counter,
        "chat_webhook_missed_total",
        Unit::Count,
        "Events that were not kept for as long as a webhook was behind",
    ),
    (
        Counter,
        "chat_archive_moved_total",
        Unit::Count,
        "Sessions whose old events went to the archive, or were cut there",
    ),
    (Counter, "chat_archive_plain_bytes_total", Unit::Bytes, "Events that were moved, before they were compressed"),
    (Counter, "chat_archive_object_bytes_total", Unit::Bytes, "The same as they were written"),
    (Counter, "chat_archive_files_moved_total", Unit::Count, "Files whose bytes went to the archive"),
    (Counter, "chat_archive_file_bytes_total", Unit::Bytes, "Their bytes"),
    (
        Counter,
        "chat_archive_fetched_total",
        Unit::Count,
        "Objects, and parts of files, that were fetched from the archive, by result",
    ),
    (Histogram, "chat_archive_fetch_seconds", Unit::Seconds, "How long it took to fetch one"),
    (Counter, "chat_archive_lost_total", Unit::Count, "Objects that the archive should have and does not"),
    (Counter, "chat_archive_deleted_total", Unit::Count, "Objects that were deleted from the archive"),
    (Counter, "chat_email_sent_total", Unit::Count, "E-mails that were tried, by result"),
    (Histogram, "chat_email_send_seconds", Unit::Seconds, "From an e-mail's beginning to the server's answer"),
    (Counter, "chat_push_notices_total", Unit::Count, "Notices to browsers of agents without an open page, by result"),
    (
        Gauge,
        "chat_clock_ahead_seconds",
        Unit::Seconds,
        "How far this clock is ahead of the other nodes'; below 0: behind",
    ),
    (Gauge, "chat_email_account_refused", Unit::Count, "1 while the SMTP server does not take this node's account"),
    (Gauge, "chat_email_waiting", Unit::Count, "E-mails that wait, in the shards led here"),
    (Gauge, "chat_email_dead", Unit::Count, "E-mails that could not be delivered, in the shards led here"),
    (Counter, "chat_email_received_total", Unit::Count, "Inbound e-mails, by result"),
    (Counter, "chat_email_given_up_total", Unit::Count, "E-mails that were given up"),
    (
        Counter,
        "chat_email_missed_total",
        Unit::Count,
        "Events that were not kept for as long as nobody looked what is to be e-mailed",
    ),
    (Counter, "chat_retention_erased_total", Unit::Count, "Times that what was too old was erased from a session"),
    (
        Counter,
        "chat_audit_untold_total",
        Unit::Count,
        "Outcomes and refusals of administrative acts that the audit log does not hear of",
    ),
    (
        Counter,
        "chat_audit_refusals_passed_over_total",
        Unit::Count,
        "Requests without rights that the audit log is not told of, because there were too many",
    ),
    (Histogram, "chat_search_seconds", Unit::Seconds, "A search of one shard, at its leader"),
    (Gauge, "chat_search_behind", Unit::Count, "Events that the search index furthest behind here does not know yet"),
    (Counter, "chat_search_errors_total", Unit::Count, "Failures of search indexes here; each is tried again"),
    (Counter, "chat_search_rebuilds_total", Unit::Count, "Search indexes that were thrown away here and built anew"),
    (Gauge, "chat_cluster_shards", Unit::Count, "Shards of the cluster, with the meta group"),
    (Gauge, "chat_cluster_shards_led", Unit::Count, "Shards that this node leads and serves, with the meta group"),
    (
        Gauge,
        "chat_cluster_shards_leaderless",
        Unit::Count,
        "Shards, with the meta group, of which this node knows no leader",
    ),
    (
        Gauge,
        "chat_cluster_lag_max",
        Unit::Count,
        "Log entries that the slowest replica of the shards led here is behind",
    ),
    (Gauge, "chat_cluster_nodes_up", Unit::Count, "Nodes of the cluster that this node has a link to, and itself"),
    (Gauge, "chat_cluster_nodes_down", Unit::Count, "Nodes of the cluster that this node has no link to"),
    (Gauge, "chat_cluster_nodes_dead", Unit::Count, "Nodes that counted as dead when this node last heard of it"),
    (Gauge, "chat_cluster_ready", Unit::Count, "1 when this node is ready, 0 when not"),
];

/// Counters with a label. Each value of the label exists from the start. Otherwise a rate misses the first fault, and an alert that compares two
/// series does not fire while one of them is missing.
fn labelled() -> Vec<(&'static str, &'static str, Vec<&'static str>)> {
    let codes = ErrorCode::ALL.iter().map(|code| code.as_str());
    vec![
        ("chat_errors_sent_total", "code", codes.collect()),
        ("chat_gateway_logins_total", "outcome", vec!["ok", "unauthorized", "unavailable", "overloaded", "internal"]),
        ("chat_webhook_deliveries_total", "result", vec!["delivered", "failed"]),
        ("chat_archive_fetched_total", "result", vec!["ok", "failed"]),
        ("chat_email_received_total", "result", vec!["stored", "duplicate", "ignored", "deferred", "refused"]),
        ("chat_email_sent_total", "result", vec!["sent", "refused", "failed"]),
        ("chat_push_notices_total", "result", vec!["sent", "gone", "refused", "failed", "dropped"]),
    ]
}

/// Handles for each message's metrics: looking up a name each time would cost more than recording the value.
pub struct StageMetrics {
    pub decode: metrics::Histogram,
    pub route: metrics::Histogram,
    pub process: metrics::Histogram,
}

impl StageMetrics {
    pub fn new() -> Self {
        StageMetrics {
            decode: metrics::histogram!("chat_stage_decode_seconds"),
            route: metrics::histogram!("chat_stage_route_seconds"),
            process: metrics::histogram!("chat_message_process_seconds"),
        }
    }
}

impl Default for StageMetrics {
    fn default() -> Self {
        Self::new()
    }
}

/// Installs the recorder for the whole process.
/// # Errors
/// A recorder is installed already.
pub fn install() -> anyhow::Result<Arc<Recorder>> {
    let recorder = Arc::new(recorder());
    metrics::set_global_recorder(recorder.clone())?;
    register();
    Ok(recorder)
}

fn recorder() -> Recorder {
    let histograms = METRICS.iter().filter(|(kind, ..)| matches!(kind, Histogram));
    Recorder::new(histograms.map(|(_, name, _, help)| {
        Buckets::new(name, help, if WITH_COUNTS.contains(name) { &COUNTS } else { &SECONDS })
    }))
}

/// Describes every metric, and sets it to zero so that it is shown.
fn register() {
    for (kind, name, unit, help) in METRICS {
        match kind {
            Counter => {
                metrics::describe_counter!(*name, *unit, *help);
                metrics::counter!(*name).absolute(0);
            }
            Gauge => {
                metrics::describe_gauge!(*name, *unit, *help);
                metrics::gauge!(*name).set(0.0);
            }
            // The recorder has them from the start.
            Histogram => {}
        }
    }
    crate::rate_limits::register_metrics();
    for (name, label, values) in labelled() {
        for value in values {
            metrics::counter!(name, label => value).absolute(0);
        }
    }
}

#[cfg(test)]
#[path = "metrics_tests.rs"]
mod tests;
