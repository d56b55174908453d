//! The routes that promote a restored cluster, and show the queued deliveries that a promotion would send.
//! Invariant: a count is never reported as complete while a shard is missing from it.

use actix_web::web::{Data, Json};
use cluster::meta::MetaState;
use cluster::node::ClusterNode;
use cluster::shard::{Shard, now_ms};
use node_base::http::problem::Problem;
use node_base::peer_request::PeerRequest;
use node_base::telemetry::warnings::Warning;
use node_services::app::App;
use node_services::http::extractors::Answer;
use node_services::http::route::Route;
use node_sockets::calls::ask::ask_all;
use node_sockets::calls::meta::{catch_up, propose, read_meta};
use proto::ids::ShardId;
use proto::log::command::Role::{Admin, Monitor};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use utoipa::ToSchema;

/// The maximum number of missing secrets that a warning names.
const NAMES_MAX: usize = 10;

pub(super) fn routes() -> Vec<Route> {
    let path = "/admin/v1/promotion";
    vec![
        Route::get(path, Monitor, "backups promotion", "Get a restored cluster's queues and missing secrets", show),
        Route::post(path, Admin, "backups promote", "Make a restored cluster live, and take over the archive", promote)
            .audited(),
    ]
}

#[derive(Debug, Serialize, ToSchema)]
struct PromotionView {
    /// True if the cluster was restored or recovered.
    is_restored: bool,
    /// True while the cluster contacts no other system.
    is_copy: bool,
    /// When the cluster was promoted, in milliseconds since 1970.
    promoted_ms: Option<u64>,
    queued: QueuedDeliveries,
    /// Shards that have no leader, so that `queued` does not include them.
    #[schema(value_type = Vec<String>, example = json!([]))]
    shards_not_counted: Vec<ShardId>,
    /// The secrets that the backup did not contain, and that were not set again.
    missing_secrets: Vec<String>,
}

/// What is waiting to be sent.
#[derive(Debug, Default, Serialize, Deserialize, ToSchema)]
pub struct QueuedDeliveries {
    channel_messages: u64,
    emails: u64,
    /// Events for webhooks and plug-ins. This is an upper bound, because receivers skip other sites and kinds.
    events: u64,
}

#[derive(Debug, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
struct PromotionBody {
    /// Stop warning about the secrets that are missing now.
    #[serde(default)]
    ignore_missing_secrets: bool,
}

async fn show(app: Data<App>) -> Answer<PromotionView> {
    let counts = ask_all(&app, &QueuedRequest).await;
    let counts: BTreeMap<ShardId, QueuedDeliveries> = counts.into_iter().flat_map(|(_, shards)| shards).collect();
    let sum = |field: fn(&QueuedDeliveries) -> u64| counts.values().map(field).sum::<u64>();
    let view = read_meta(&app, |state| PromotionView {
        is_restored: state.lineage.is_some(),
        is_copy: state.is_copy(),
        promoted_ms: state.promoted_ms(),
        queued: QueuedDeliveries {
            channel_messages: sum(|shard| shard.channel_messages),
            emails: sum(|shard| shard.emails),
            events: sum(|shard| shard.events),
        },
        shards_not_counted: state.data_shards().filter(|shard| !counts.contains_key(shard)).collect(),
        missing_secrets: state.missing_secrets(),
    })?;
    Ok(Json(view))
}

async fn promote(app: Data<App>, body: Json<PromotionBody>) -> Answer<PromotionView> {
    catch_up(&app).await;
    let (is_restored, promoted_ms) = read_meta(&app, |state| (state.lineage.is_some(), state.promoted_ms()))?;
    if !is_restored {
        return Err(Problem::conflict("this cluster was not restored, so it needs no promotion"));
    }
    if promoted_ms.is_none() {
        propose(&app, MetaState::promotion(now_ms())).await?;
    }
    if body.ignore_missing_secrets {
        propose(&app, MetaState::ignore_missing_secrets()).await?;
    }
    show(app).await
}

/// Returns warnings about the steps that remain after a restore.
pub(super) fn warnings(app: &App) -> Vec<Warning> {
    let read = |state: &MetaState| {
        let (mut warnings, mut names) = (Vec::new(), state.missing_secrets());
        if state.is_copy() {
            warnings.push(Warning::RestoredCopy);
        } else if app.archive.is_configured() && state.has_foreign_archive() {
            warnings.push(Warning::ForeignArchive);
        }
        let count = names.len();
        names.truncate(NAMES_MAX);
        warnings.extend((count > 0).then_some(Warning::MissingSecrets { count, names }));
        warnings
    };
    app.cluster.with_meta(read).unwrap_or_default()
}

/// Requests the queues of the shards that a node leads.
#[derive(Debug, Serialize, Deserialize)]
pub struct QueuedRequest;

impl PeerRequest for QueuedRequest {
    const NAME: &str = "queued_deliveries";
    type Response = Vec<(ShardId, QueuedDeliveries)>;
}

/// Answers a [`QueuedRequest`]. It reads rows, and leaves out the shards that cannot be read.
pub fn local_queues(node: &ClusterNode) -> Vec<(ShardId, QueuedDeliveries)> {
    let serving = node.router.led().filter(|shard| shard.serving().is_some());
    serving.filter_map(|shard| Some((shard.id, count_queued(&shard)?))).collect()
}

fn count_queued(shard: &Shard) -> Option<QueuedDeliveries> {
    let (emails, _) = shard.peek(|state, rows| state.emails_count(rows)).ok()?;
    let mut queued = QueuedDeliveries { emails: emails as u64, ..QueuedDeliveries::default() };
    let mut sessions: Vec<_> = shard.peek(|state, _| state.channel_tasks()).iter().map(|task| task.0).collect();
    sessions.dedup();
    for session in sessions {
        let work = shard.peek(|state, rows| state.channel_work(rows, session)).ok()?;
        queued.channel_messages += work.map_or(0, |work| work.link.queue.len() as u64);
    }
    for id in shard.peek(|state, rows| state.webhooks(rows)).ok()? {
        let (Some(progress), head) = shard.peek(|state, rows| state.webhook(rows, id)).ok()? else { continue };
        let delayed: u64 = progress.lags.iter().map(|lag| (lag.upto + 1).saturating_sub(lag.next)).sum();
        queued.events += head.saturating_sub(progress.after) + delayed;
    }
    Some(queued)
}
