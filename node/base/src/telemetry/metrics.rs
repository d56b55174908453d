//! Declares all metrics, with units and buckets.
//! Invariant: every name that the workspace emits is declared here, and every label has few values.

use super::metric_recorder::{Buckets, Recorder};
use Kind::{Counter, Gauge, Histogram};
use metrics::Unit;
use proto::client::ErrorCode;
use proto::model::bot::{HandoffReason, Step};
use std::sync::Arc;

/// Upper bounds of the buckets of histograms in seconds: 50 us to 10 s.
const SECONDS: [f64; 18] = [
    0.00005, 0.0001, 0.0002, 0.0005, 0.001, 0.002, 0.003, 0.005, 0.0075, 0.01, 0.02, 0.05, 0.1, 0.2, 0.5, 1.0, 2.0,
    10.0,
];
/// Upper bounds of the buckets of histograms of counts.
const COUNTS: [f64; 10] = [1.0, 2.0, 4.0, 8.0, 16.0, 32.0, 64.0, 128.0, 256.0, 512.0];
/// The histograms of counts.
const COUNT_HISTOGRAMS: [&str; 2] = ["chat_proposer_entry_commands", "chat_storage_sync_appends"];

/// The histogram whose label values are registered at startup.
const BOT_ANSWER_SECONDS: &str = "chat_bot_answer_seconds";

enum Kind {
    Counter,
    Gauge,
    Histogram,
}

/// The kind, name, unit and description of each metric, ordered along the path of a message.
const METRICS: &[(Kind, &str, Unit, &str)] = &[
    (Gauge, "chat_active_connections", Unit::Count, "Open client connections on this node"),
    (Counter, "chat_connections_opened_total", Unit::Count, "Client connections that sent hello"),
    (Counter, "chat_connections_dropped_total", Unit::Count, "Client connections closed because they read too slowly"),
    (Counter, "chat_errors_sent_total", Unit::Count, "Error frames sent to clients, by code"),
    (Counter, "chat_rate_limited_total", Unit::Count, "Requests above a rate limit, by limit and mode"),
    (Counter, "chat_http_bodies_refused_total", Unit::Count, "Requests that exceeded a budget or sent a late body"),
    (
        Histogram,
        "chat_message_process_seconds",
        Unit::Seconds,
        "Time from a send's last byte to its ack, at the gateway",
    ),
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
    (Gauge, "chat_peer_links", Unit::Count, "Open links to other nodes, by cipher"),
    (Histogram, "chat_router_call_seconds", Unit::Seconds, "Duration of calls to a shard leader, including retries"),
    (Histogram, "chat_proposer_entry_commands", Unit::Count, "Commands per log entry"),
    (Counter, "chat_storage_fsyncs_total", Unit::Count, "Synced writes of the log"),
    (Histogram, "chat_storage_sync_appends", Unit::Count, "Appends of all shards per synced write"),
    (Gauge, "chat_session_actors", Unit::Count, "Session actors in shards led by this node"),
    (Gauge, "chat_agent_actors", Unit::Count, "Agent actors in shards led by this node"),
    (
        Counter,
        "chat_session_panics_total",
        Unit::Count,
        "Panics in session actors and their reads; no stored data is lost",
    ),
    (
        Counter,
        "chat_push_dropped_total",
        Unit::Count,
        "Dropped pushes to other nodes; subscribers catch up from their cursor",
    ),
    (Counter, "chat_gateway_visitors_total", Unit::Count, "Visitors created on this node"),
    (Counter, "chat_attachments_kept_total", Unit::Count, "Files uploaded through this node and fully stored"),
    (Counter, "chat_attachments_read_total", Unit::Count, "Files and thumbnails served by this node"),
    (Counter, "chat_attachments_refused_total", Unit::Count, "Uploads rejected because too many were in progress"),
    (Gauge, "chat_attachment_buffer_bytes", Unit::Bytes, "Memory reserved for the uploads in progress"),
    (Histogram, "chat_attachment_keep_seconds", Unit::Seconds, "Time from an upload's last byte to the response"),
    (Counter, "chat_gateway_logins_total", Unit::Count, "Agent logins on this node, by outcome"),
    (Gauge, "chat_desk_waiting", Unit::Count, "Queued conversations in sites led by this node"),
    (Gauge, "chat_desk_assigned", Unit::Count, "Assigned conversations in sites led by this node"),
    (Gauge, "chat_desk_agents_online", Unit::Count, "Online agents in sites led by this node"),
    (Counter, "chat_webhook_deliveries_total", Unit::Count, "Webhook delivery attempts, by result"),
    (Histogram, "chat_webhook_delivery_seconds", Unit::Seconds, "Duration of webhook delivery attempts"),
    (Counter, "chat_webhook_given_up_total", Unit::Count, "Events moved to the dead-letter list"),
    (
        Counter,
        "chat_webhook_missed_total",
        Unit::Count,
        "Events that expired before a lagging webhook could deliver them",
    ),
    (
        Counter,
        "chat_archive_moved_total",
        Unit::Count,
        "Sessions whose old events were archived or trimmed in the archive",
    ),
    (Counter, "chat_archive_plain_bytes_total", Unit::Bytes, "Size of archived events before compression"),
    (Counter, "chat_archive_object_bytes_total", Unit::Bytes, "Size of archived events as stored"),
    (Counter, "chat_archive_files_moved_total", Unit::Count, "Files moved to the archive"),
    (Counter, "chat_archive_file_bytes_total", Unit::Bytes, "Size of the files moved to the archive"),
    (Gauge, "chat_archive_file_wait_seconds", Unit::Seconds, "How long the oldest file has been due for the archive"),
    (Counter, "chat_archive_fetched_total", Unit::Count, "Objects and file parts fetched from the archive, by result"),
    (Histogram, "chat_archive_fetch_seconds", Unit::Seconds, "Duration of fetches from the archive"),
    (Counter, "chat_archive_lost_total", Unit::Count, "Objects found to be missing from the archive"),
    (Counter, "chat_archive_slow_scans_total", Unit::Count, "Times a scan of all sessions has run for another 6 hours"),
    (
        Counter,
        "chat_archive_near_limit_total",
        Unit::Count,
        "Moves that left a session with 48 or more archived ranges",
    ),
    (Counter, "chat_archive_deleted_total", Unit::Count, "Objects deleted from the archive"),
    (Counter, "chat_email_sent_total", Unit::Count, "Email delivery attempts, by result"),
    (Histogram, "chat_email_send_seconds", Unit::Seconds, "Duration of email delivery attempts"),
    (Counter, "chat_push_notices_total", Unit::Count, "Push notifications to agents with no open page, by result"),
    (
        Gauge,
        "chat_clock_ahead_seconds",
        Unit::Seconds,
        "Clock offset from the other nodes; negative when this clock is behind",
    ),
    (Counter, "chat_task_panics_total", Unit::Count, "Panics of background tasks, by task"),
    (Gauge, "chat_email_account_refused", Unit::Count, "1 while the SMTP server rejects this node's account"),
    (Gauge, "chat_email_waiting", Unit::Count, "Queued emails in shards led by this node"),
    (Gauge, "chat_email_dead", Unit::Count, "Undeliverable emails in shards led by this node"),
    (Counter, "chat_email_received_total", Unit::Count, "Inbound emails, by result"),
    (Counter, "chat_channel_messages_total", Unit::Count, "Messages of channels, by platform, direction and result"),
    (Counter, "chat_channel_callbacks_rejected_total", Unit::Count, "Channel callbacks without a valid signature"),
    (Counter, "chat_channel_callbacks_refused_total", Unit::Count, "Authentic callbacks that were not accepted"),
    (Histogram, "chat_channel_callback_seconds", Unit::Seconds, "Time until a channel's callback is answered"),
    (Counter, "chat_email_given_up_total", Unit::Count, "Emails abandoned as undeliverable"),
    (Counter, "chat_email_missed_total", Unit::Count, "Emails dropped because they expired before any attempt"),
    (Counter, "chat_bot_answers_total", Unit::Count, "Answers of bots, by the step that gave them"),
    (Histogram, BOT_ANSWER_SECONDS, Unit::Seconds, "Time from a question's commit to its answer's commit, by step"),
    (Counter, "chat_bot_handoffs_total", Unit::Count, "Conversations that bots handed off, by reason"),
    (Histogram, "chat_plugin_seconds", Unit::Seconds, "Time of a plug-in's run, including its requests"),
    (Counter, "chat_plugin_failures_total", Unit::Count, "Failed runs and skipped actions of plug-ins"),
    (Counter, "chat_plugin_rejected_total", Unit::Count, "Messages that a message filter rejected"),
    (Counter, "chat_bot_rejected_total", Unit::Count, "Answers dropped because the bot had lost the conversation"),
    (Counter, "chat_bot_cache_hits_total", Unit::Count, "Questions answered from the answer cache"),
    (Counter, "chat_bot_tokens_total", Unit::Count, "LLM tokens used by bots and agent assist"),
    (Counter, "chat_assist_requests_total", Unit::Count, "Agent assist requests, by task"),
    (Counter, "chat_retention_erased_total", Unit::Count, "Erasures of expired data from sessions"),
    (Gauge, "chat_audit_queued_entries", Unit::Count, "Audit entries that wait in the meta group for their shard"),
    (
        Counter,
        "chat_audit_untold_total",
        Unit::Count,
        "Results and refusals of administrative actions that could not be written to the audit log",
    ),
    (
        Counter,
        "chat_audit_refusals_passed_over_total",
        Unit::Count,
        "Unauthorized requests omitted from the audit log because there were too many",
    ),
    (Histogram, "chat_search_seconds", Unit::Seconds, "Duration of a search in one shard, on its leader"),
    (Gauge, "chat_search_behind", Unit::Count, "Events not yet indexed by this node's most lagging search index"),
    (Counter, "chat_search_errors_total", Unit::Count, "Search index failures on this node; each is retried"),
    (Counter, "chat_search_rebuilds_total", Unit::Count, "Search indexes discarded and rebuilt on this node"),
    (Histogram, "chat_search_warm_up_seconds", Unit::Seconds, "Duration of a scan that prepares searches by name"),
    (Gauge, "chat_load_shedding_level", Unit::Count, "Load shedding level of this node, from 0 to 3"),
    (Counter, "chat_load_shedding_refused_total", Unit::Count, "Requests and LLM calls refused by load shedding"),
    (
        Gauge,
        "chat_load_latency_seconds",
        Unit::Seconds,
        "Commit latency (p90) plus worker wait, which sets load shedding",
    ),
    (Gauge, "chat_load_memory_ratio", Unit::Count, "Memory in use, as a share of this node's limit"),
    (Counter, "chat_alerts_total", Unit::Count, "Attempts to send an alert, by result"),
    (Gauge, "chat_storage_compaction_debt_bytes", Unit::Bytes, "Data that compactions still have to rewrite"),
    (Gauge, "chat_storage_write_pressure_ratio", Unit::Count, "How much senders are slowed for compactions, 0 to 1"),
    (Gauge, "chat_allocator_allocated_bytes", Unit::Bytes, "Memory that the program has allocated"),
    (Gauge, "chat_allocator_active_bytes", Unit::Bytes, "Memory in pages that hold at least one allocation"),
    (Gauge, "chat_allocator_resident_bytes", Unit::Bytes, "Physical memory that the allocator keeps, at most"),
    (Gauge, "chat_allocator_fragmentation_ratio", Unit::Count, "Unused share of the allocator's active pages"),
    (Gauge, "chat_runtime_tasks", Unit::Count, "Tasks on the cluster's runtime"),
    (Gauge, "chat_cluster_shards", Unit::Count, "Shards in the cluster, including the meta group"),
    (Gauge, "chat_cluster_shards_led", Unit::Count, "Shards served by this node as leader, including the meta group"),
    (
        Gauge,
        "chat_cluster_shards_leaderless",
        Unit::Count,
        "Shards with no leader known to this node, including the meta group",
    ),
    (Gauge, "chat_cluster_lag_max", Unit::Count, "Largest replication lag in shards led by this node, in log entries"),
    (Gauge, "chat_cluster_nodes_up", Unit::Count, "Nodes that this node is connected to, including itself"),
    (Gauge, "chat_cluster_nodes_down", Unit::Count, "Nodes that this node is not connected to"),
    (Gauge, "chat_cluster_nodes_dead", Unit::Count, "Nodes considered dead, as last known to this node"),
    (Gauge, "chat_cluster_ready", Unit::Count, "1 if this node is ready and reaches every shard, otherwise 0"),
    (
        Gauge,
        "chat_erasure_pending_seconds",
        Unit::Seconds,
        "Age of the oldest erasure that is still in this node's files",
    ),
    (Gauge, "chat_backup_age_seconds", Unit::Seconds, "Time since the last successful backup; 0 before the first"),
    (Gauge, "chat_backup_interval_seconds", Unit::Seconds, "Interval of the backup schedule; 0 without a schedule"),
    (Gauge, "chat_backup_failing", Unit::Count, "1 if the scheduled backup has failed or is overdue, otherwise 0"),
    (Gauge, "chat_disk_free_bytes", Unit::Bytes, "Free space on the disk of the data directory"),
    (Gauge, "chat_disk_size_bytes", Unit::Bytes, "Size of the disk of the data directory"),
    (Gauge, "chat_log_held_bytes", Unit::Bytes, "Size of the logs that this node keeps for replicas that are behind"),
    (Gauge, "chat_log_purged_index", Unit::Count, "The last log entry of a shard that this node has deleted"),
    (Counter, "chat_snapshots_started_total", Unit::Count, "Copies of a shard that this node has begun to receive"),
    (
        Counter,
        "chat_snapshots_installed_total",
        Unit::Count,
        "Copies of a shard that this node has received completely",
    ),
];

/// Counters with a label. Every label value is registered at startup. Otherwise a rate misses the first failure, and an
/// alert that compares two series does not fire while one of them is missing.
fn labeled_counters() -> Vec<(&'static str, &'static str, Vec<&'static str>)> {
    let codes = ErrorCode::ALL.iter().map(|code| code.as_str());
    vec![
        ("chat_bot_answers_total", "step", vec!["knowledge", "llm", "suggestions", "webhook"]),
        ("chat_bot_handoffs_total", "reason", HandoffReason::ALL.iter().map(|reason| reason.name()).collect()),
        ("chat_assist_requests_total", "task", vec!["draft", "rewrite", "summary", "translate"]),
        // The supervisor registers each task when it starts.
        ("chat_task_panics_total", "task", Vec::new()),
        ("chat_alerts_total", "result", vec!["sent", "failed"]),
        ("chat_errors_sent_total", "code", codes.collect()),
        ("chat_gateway_logins_total", "outcome", vec!["ok", "unauthorized", "unavailable", "overloaded", "internal"]),
        ("chat_webhook_deliveries_total", "result", vec!["delivered", "failed"]),
        ("chat_archive_fetched_total", "result", vec!["ok", "failed"]),
        ("chat_email_received_total", "result", vec!["stored", "duplicate", "ignored", "deferred", "refused"]),
        ("chat_email_sent_total", "result", vec!["sent", "refused", "failed"]),
        ("chat_push_notices_total", "result", vec!["sent", "gone", "refused", "failed", "dropped"]),
    ]
}

/// Cached handles for the per-message metrics, because a lookup by name costs more than recording the value.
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
    Recorder::new(histograms.flat_map(|(_, name, _, help)| {
        let new = || Buckets::new(name, help, if COUNT_HISTOGRAMS.contains(name) { &COUNTS } else { &SECONDS });
        match *name {
            BOT_ANSWER_SECONDS => Step::ALL.iter().map(|step| new().labeled("step", step.name())).collect(),
            _ => vec![new()],
        }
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
            // The recorder is created with all histograms.
            Histogram => {}
        }
    }
    for (name, label, values) in labeled_counters() {
        for value in values {
            metrics::counter!(name, label => value).absolute(0);
        }
    }
}

#[cfg(test)]
#[path = "metrics_tests.rs"]
mod tests;
