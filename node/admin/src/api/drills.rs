//! Injects faults, and reports how the cluster handled them.
//! Invariant: drills require `--allow-drills`. A node runs one drill at a time, and every fault expires.

use super::Shared;
use super::nodes::parse_node_id;
use actix_web::http::StatusCode;
use actix_web::web::{Data, Json};
use cluster::node::ClusterNode;
use cluster::shard::now_ms;
use node_base::http::problem::Problem;
use node_base::peer_request::PeerRequest;
use node_services::app::App;
use node_services::http::extractors::Answer;
use node_services::http::route::Route;
use node_sockets::calls::ask::{ask, leader_of};
use node_sockets::calls::shards::read_shard;
use parking_lot::Mutex;
use proto::ids::{META_SHARD, NodeId, SessionId, ShardId};
use proto::log::command::{Role, Target};
use proto::model::reader::Reader;
use proto::peer::{ConversationRead, Page, Refused, ShardReply};
use serde::{Deserialize, Serialize};
use std::collections::VecDeque;
use std::sync::Arc;
use std::time::{Duration, Instant};
use utoipa::ToSchema;

const DURATION_RANGE_MS: std::ops::RangeInclusive<u64> = 100..=20_000;
const DELAY_MS: std::ops::RangeInclusive<u64> = 1..=2_000;
/// The maximum number of reports that a node keeps.
const REPORTS_MAX: usize = 20;
/// Pause between two test reads of a shard.
const PROBE_INTERVAL: Duration = Duration::from_millis(20);
/// How long the shards are watched after the fault has ended.
const OBSERVE_AFTER_FAULT: Duration = Duration::from_secs(1);

pub(crate) fn routes() -> Vec<Route> {
    vec![
        Route::get("/admin/v1/drills", Role::Monitor, "drills list", "List this node's recent drills", list),
        Route::post(
            "/admin/v1/drills",
            Role::Admin,
            "drills run",
            "Inject a temporary fault and report on the failover",
            run,
        )
        .audited(),
    ]
}

/// A fault on one node.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Fault {
    /// The node's replica of the shard sends nothing.
    Mute { shard: ShardId, for_ms: u64 },
    /// All traffic between the node and the peer is blocked.
    Pause { peer: NodeId, for_ms: u64 },
    /// Each sync of the node's log takes longer.
    SlowDisk { delay_ms: u64, for_ms: u64 },
}

/// The drills that one node runs, and their reports.
#[derive(Default)]
pub struct Drills {
    running: tokio::sync::Mutex<()>,
    reports: Mutex<VecDeque<DrillReport>>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "lowercase")]
pub enum DrillKind {
    /// Silences the leader of `shard`, so that the other replicas elect a new one.
    Leader,
    /// Blocks all traffic between `node` and `peer`.
    Link,
    /// Delays each log sync on `node` by `delay_ms`.
    Disk,
}

#[derive(Debug, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct DrillBody {
    pub kind: DrillKind,
    /// How long the fault lasts, in milliseconds.
    #[schema(minimum = 100, maximum = 20_000)]
    pub for_ms: u64,
    #[serde(default)]
    #[schema(value_type = Option<String>, pattern = "^g[1-9][0-9]{0,8}$")]
    pub shard: Option<ShardId>,
    #[serde(default)]
    #[schema(value_type = Option<String>, pattern = "^n[1-9][0-9]{0,8}$")]
    pub node: Option<NodeId>,
    #[serde(default)]
    #[schema(value_type = Option<String>, pattern = "^n[1-9][0-9]{0,8}$")]
    pub peer: Option<NodeId>,
    #[serde(default)]
    #[schema(minimum = 1, maximum = 2_000)]
    pub delay_ms: Option<u64>,
}

/// The effect on one shard, measured with linearizable reads from the node that runs the drill.
#[derive(Debug, Clone, Serialize, ToSchema)]
#[schema(as = ShardSeen)]
pub struct ShardImpact {
    #[schema(value_type = String, example = "g1")]
    pub shard: ShardId,
    #[schema(value_type = Option<String>)]
    pub leader_before: Option<NodeId>,
    #[schema(value_type = Option<String>)]
    pub leader_after: Option<NodeId>,
    pub epoch_before: u64,
    pub epoch_after: u64,
    /// Number of test reads that succeeded.
    pub answered: u64,
    pub unanswered: u64,
    /// The longest time without a successful read, in milliseconds.
    pub gap_ms: u64,
}

/// The report of a drill.
#[derive(Debug, Clone, Serialize, ToSchema)]
pub struct DrillReport {
    pub kind: DrillKind,
    /// The node where the fault was injected.
    #[schema(value_type = String, example = "n1")]
    pub node: NodeId,
    /// When it started, in milliseconds since 1970.
    pub started_ms: u64,
    pub for_ms: u64,
    pub shards: Vec<ShardImpact>,
}

#[derive(Debug, Serialize, ToSchema)]
pub struct Reports {
    /// The reports stored on this node, oldest first.
    pub drills: Vec<DrillReport>,
}

fn not_allowed() -> Problem {
    let detail = "drills are not allowed: start the nodes with --allow-drills";
    Problem::new(StatusCode::FORBIDDEN, detail).of_kind("drills-not-allowed")
}

/// Injects a fault on this node.
/// # Errors
/// 403 unless the node was started with `--allow-drills`.
pub fn cause(allow_drills: bool, node: &Arc<ClusterNode>, fault: &Fault) -> Result<(), Problem> {
    if !allow_drills {
        return Err(not_allowed());
    }
    let duration = |for_ms: u64| Duration::from_millis(for_ms.min(*DURATION_RANGE_MS.end()));
    tracing::warn!(?fault, "injecting a fault for a drill");
    match *fault {
        Fault::Mute { shard, for_ms } => node.transport.mute(shard, duration(for_ms)),
        Fault::Pause { peer, for_ms } => {
            let peer = node.transport.peer(peer).ok_or_else(|| Problem::refused("these nodes are not connected"))?;
            peer.pause(duration(for_ms));
        }
        Fault::SlowDisk { delay_ms, for_ms } => {
            node.slow_disk(Duration::from_millis(delay_ms.min(*DELAY_MS.end())), duration(for_ms));
        }
    }
    Ok(())
}

/// Plans a drill: the node that gets the fault, the fault, and the shards to watch.
fn plan(app: &App, body: &DrillBody) -> Result<(NodeId, Fault, Vec<ShardId>), Problem> {
    let for_ms = body.for_ms;
    if !DURATION_RANGE_MS.contains(&for_ms) {
        return Err(Problem::refused("for_ms must be 100 to 20000"));
    }
    let node = |id: Option<NodeId>, field: &str| {
        let id = id.ok_or_else(|| Problem::refused(format!("this kind of drill requires `{field}`")))?;
        parse_node_id(app, &id.to_string()).map_err(|_| Problem::refused(format!("`{field}`: no such node")))
    };
    let all = (1..=app.cluster.shards).map(ShardId).collect();
    match body.kind {
        DrillKind::Leader => {
            let shard = body.shard.filter(|shard| *shard != META_SHARD && shard.0 <= app.cluster.shards);
            let shard = shard
                .ok_or_else(|| Problem::refused("this kind of drill requires `shard`, which must be a data shard"))?;
            Ok((leader_of(app, shard)?, Fault::Mute { shard, for_ms }, vec![shard]))
        }
        DrillKind::Link => {
            let (node, peer) = (node(body.node, "node")?, node(body.peer, "peer")?);
            if node == peer {
                return Err(Problem::refused("`node` and `peer` must be different nodes"));
            }
            Ok((node, Fault::Pause { peer, for_ms }, all))
        }
        DrillKind::Disk => {
            let delay_ms = body.delay_ms.filter(|delay| DELAY_MS.contains(delay));
            let delay_ms =
                delay_ms.ok_or_else(|| Problem::refused("this kind of drill requires `delay_ms`, from 1 to 2000"))?;
            Ok((node(body.node, "node")?, Fault::SlowDisk { delay_ms, for_ms }, all))
        }
    }
}

/// Injects the fault, watches the shards until one second after it ends, and returns the report.
async fn run(app: Data<App>, shared: Data<Shared>, body: Json<DrillBody>) -> Answer<DrillReport> {
    if !shared.allow_drills {
        return Err(not_allowed());
    }
    let _guard = shared
        .drills
        .running
        .try_lock()
        .map_err(|_| Problem::unavailable("a drill is already running: wait for it to finish"))?;
    let (node, fault, shards) = plan(&app, &body)?;
    let started_ms = now_ms();
    let until = Instant::now() + Duration::from_millis(body.for_ms) + OBSERVE_AFTER_FAULT;
    let impacts =
        async { futures_util::future::join_all(shards.into_iter().map(|shard| watch(&app, shard, until))).await };
    let (injected, shards) = futures_util::future::join(ask(&app, node, &fault), impacts).await;
    injected?;
    let report = DrillReport { kind: body.kind, node, started_ms, for_ms: body.for_ms, shards };
    let mut reports = shared.drills.reports.lock();
    if reports.len() >= REPORTS_MAX {
        reports.pop_front();
    }
    reports.push_back(report.clone());
    Ok(Json(report))
}

#[expect(clippy::disallowed_methods, reason = "the operator's admin API")]
async fn watch(app: &App, shard: ShardId, until: Instant) -> ShardImpact {
    let current_leader = || app.cluster.router.notified_leader(shard);
    let before = current_leader();
    let session = probe_session(app, shard);
    let (mut answered, mut unanswered, mut gap, mut last) = (0, 0, Duration::ZERO, Instant::now());
    while Instant::now() < until {
        let probe = ConversationRead::History { session, page: Page::Latest, limit: 1 };
        match read_shard(&app.cluster, shard, Reader::system(None), probe).await {
            // The leader confirmed its leadership with a quorum, so "not found" counts as a successful read.
            ShardReply::Refused(Refused::UnknownSession) | ShardReply::History { .. } => {
                answered += 1;
                gap = gap.max(last.elapsed());
                last = Instant::now();
            }
            _ => unanswered += 1,
        }
        tokio::time::sleep(PROBE_INTERVAL).await;
    }
    let after = current_leader();
    ShardImpact {
        shard,
        leader_before: before.map(|(node, _)| node),
        leader_after: after.map(|(node, _)| node),
        epoch_before: before.map_or(0, |(_, epoch)| epoch.0),
        epoch_after: after.map_or(0, |(_, epoch)| epoch.0),
        answered,
        unanswered,
        gap_ms: gap.max(last.elapsed()).as_millis() as u64,
    }
}

/// Returns an ID that maps to the shard but belongs to no real session.
fn probe_session(app: &App, shard: ShardId) -> SessionId {
    let ids = (0..u128::MAX).map(SessionId);
    ids.into_iter().find(|id| app.cluster.router.shard_of(Target::Session(*id)) == shard).unwrap_or_default()
}

async fn list(shared: Data<Shared>) -> Answer<Reports> {
    Ok(Json(Reports { drills: shared.drills.reports.lock().iter().cloned().collect() }))
}

impl PeerRequest for Fault {
    const NAME: &str = "fault";
    type Response = ();
}
