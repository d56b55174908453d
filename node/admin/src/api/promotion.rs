//! The routes that promote a restored cluster, and show the queued deliveries that a promotion would send.
//! Invariant: a count is never reported as complete while a shard is missing from it.

use actix_web::web::{Data, Json, ReqData};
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
use proto::ids::{SessionId, ShardId};
use proto::log::command::Role::{self, Admin, Monitor};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use utoipa::ToSchema;

/// The maximum number of missing secrets that a warning names.
const NAMES_MAX: usize = 10;
/// The maximum number of mailbox replies that are listed.
const REPLIES_MAX: usize = 100;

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
    /// The oldest 100 mailbox replies that a copy will send. Only the role `admin` gets them.
    mailbox_replies: Vec<QueuedReply>,
    /// Shards that have no leader, so that `queued` does not include them.
    #[schema(value_type = Vec<String>, example = json!([]))]
    shards_not_counted: Vec<ShardId>,
    /// The secrets that the backup did not contain, and that were not set again.
    missing_secrets: Vec<String>,
}

/// What is waiting to be sent.
#[derive(Debug, Default, Serialize, Deserialize, ToSchema)]
pub struct QueuedDeliveries {
    /// Messages to messaging platforms.
    channel_messages: u64,
    /// Replies from mailboxes, transcripts, and emails about missed replies.
    emails: u64,
    /// Events for webhooks and plug-ins. This is an upper bound, because receivers skip other sites and kinds.
    events: u64,
}

/// A message that waits to be sent from a mailbox.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct QueuedReply {
    /// When it was queued, in milliseconds since 1970.
    queued_ms: u64,
    site: String,
    /// The name of the mailbox.
    account: String,
    #[schema(value_type = String)]
    session: SessionId,
    seq: u64,
    /// The addresses in To, Cc and Bcc. Empty if they will be taken from the email that the message answers.
    recipients: Vec<String>,
}

/// The queues of one shard.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct ShardQueues {
    #[serde(flatten)]
    counts: QueuedDeliveries,
    /// Nodes of release 0.5.0 send none.
    #[serde(default)]
    replies: Vec<QueuedReply>,
}

#[derive(Debug, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
struct PromotionBody {
    /// Stop warning about the secrets that are missing now.
    #[serde(default)]
    ignore_missing_secrets: bool,
}

async fn show(app: Data<App>, role: ReqData<Role>) -> Answer<PromotionView> {
    let responses = ask_all(&app, &QueuedRequest).await;
    let mut queues: BTreeMap<ShardId, ShardQueues> = responses.into_iter().flat_map(|(_, shards)| shards).collect();
    // The list has customers' addresses.
    let listed = queues.values_mut().filter(|_| *role == Admin);
    let mut mailbox_replies: Vec<QueuedReply> = listed.flat_map(|shard| std::mem::take(&mut shard.replies)).collect();
    keep_oldest(&mut mailbox_replies);
    let sum = |field: fn(&QueuedDeliveries) -> u64| queues.values().map(|shard| field(&shard.counts)).sum::<u64>();
    let view = read_meta(&app, |state| PromotionView {
        is_restored: state.lineage.is_some(),
        is_copy: state.is_copy(),
        promoted_ms: state.promoted_ms(),
        queued: QueuedDeliveries {
            channel_messages: sum(|shard| shard.channel_messages),
            emails: sum(|shard| shard.emails),
            events: sum(|shard| shard.events),
        },
        mailbox_replies: if state.is_copy() { mailbox_replies } else { Vec::new() },
        shards_not_counted: state.data_shards().filter(|shard| !queues.contains_key(shard)).collect(),
        missing_secrets: state.missing_secrets(),
    })?;
    Ok(Json(view))
}

async fn promote(app: Data<App>, role: ReqData<Role>, body: Json<PromotionBody>) -> Answer<PromotionView> {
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
    show(app, role).await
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
    type Response = Vec<(ShardId, ShardQueues)>;
}

/// Answers a [`QueuedRequest`]. It reads rows, and leaves out the shards that cannot be read.
pub fn local_queues(node: &ClusterNode) -> Vec<(ShardId, ShardQueues)> {
    let serving = node.router.led().filter(|shard| shard.serving().is_some());
    serving.filter_map(|shard| Some((shard.id, read_queues(node, &shard)?))).collect()
}

fn keep_oldest(replies: &mut Vec<QueuedReply>) {
    replies.sort_by_key(|reply| (reply.queued_ms, reply.session, reply.seq));
    replies.truncate(REPLIES_MAX);
}

fn read_queues(node: &ClusterNode, shard: &Shard) -> Option<ShardQueues> {
    let (emails, _) = shard.peek(|state, rows| state.emails_count(rows)).ok()?;
    let mut counts = QueuedDeliveries { emails: emails as u64, ..QueuedDeliveries::default() };
    let mut replies = Vec::new();
    let mut sessions: Vec<_> = shard.peek(|state, _| state.channel_tasks()).iter().map(|task| task.0).collect();
    sessions.dedup();
    for session in sessions {
        let Some(work) = shard.peek(|state, rows| state.channel_work(rows, session)).ok()? else { continue };
        let emails = shard.peek(|state, rows| state.queued_emails(rows, session)).ok()?;
        if emails.is_empty() {
            counts.channel_messages += work.link.queue.len() as u64;
            continue;
        }
        counts.emails += emails.len() as u64;
        let site = node.with_meta(|state| state.sites.get(&work.site).map(|row| row.name.clone()))?;
        replies.extend(emails.into_iter().map(|(queued, headers)| QueuedReply {
            queued_ms: queued.since_ms,
            site: site.clone().unwrap_or_default(),
            account: work.link.account.clone(),
            session,
            seq: queued.seq,
            recipients: [headers.to, headers.cc, headers.bcc].concat(),
        }));
        keep_oldest(&mut replies);
    }
    for id in shard.peek(|state, rows| state.webhooks(rows)).ok()? {
        let (Some(progress), head) = shard.peek(|state, rows| state.webhook(rows, id)).ok()? else { continue };
        let delayed: u64 = progress.lags.iter().map(|lag| (lag.upto + 1).saturating_sub(lag.next)).sum();
        counts.events += head.saturating_sub(progress.after) + delayed;
    }
    Some(ShardQueues { counts, replies })
}
