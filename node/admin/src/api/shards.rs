//! The routes for shards and their leaders.
//! Invariant: per-replica values are always returned with the replica's node.

use super::replicas::gather;
use actix_web::web::{Data, Json, Path};
use node_base::http::problem::Problem;
use node_base::peer_request::PeerRequest;
use node_base::telemetry::copy_progress::CopyView;
use node_services::app::App;
use node_services::http::extractors::Answer;
use node_services::http::route::Route;
use node_sockets::calls::ask::{ask, leader_of};
use node_sockets::calls::meta::read_meta;
use proto::ids::{NodeId, ReplicaId, ShardId};
use proto::log::command::Role;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use utoipa::ToSchema;

pub(crate) fn routes() -> Vec<Route> {
    vec![
        Route::get(
            "/admin/v1/shards",
            Role::Monitor,
            "shards list",
            "List shards and the state of their replicas",
            list,
        ),
        Route::get("/admin/v1/shards/{shard}", Role::Monitor, "shards show", "Get a shard", get_shard),
        Route::post(
            "/admin/v1/shards/{shard}/leader",
            Role::Operator,
            "shards lead",
            "Transfer a shard's leadership to another node",
            set_leader,
        )
        .audited(),
    ]
}

/// One replica of a shard.
#[derive(Debug, Serialize, ToSchema)]
pub struct ReplicaView {
    #[schema(value_type = String, example = "r3")]
    pub replica: ReplicaId,
    #[schema(value_type = String, example = "n1")]
    pub node: NodeId,
    /// True if the replica is a voter. Null if no node with a replica of the shard was queried.
    pub voter: Option<bool>,
    /// Replication lag, in log entries. Null if the shard has no leader or the replica's node is down.
    pub lag: Option<u64>,
    /// Index of the last log entry that the replica has applied.
    pub applied: Option<u64>,
    /// Hash of everything that the replica has applied, 16 hexadecimal digits. Replicas at the same index have the same hash.
    pub state_hash: Option<String>,
    /// Approximate size of the replica's rows on disk, in bytes. Rows that are still in memory are not counted.
    pub state_bytes: Option<u64>,
    /// Approximate size of the replica's log on disk, in bytes.
    pub log_bytes: Option<u64>,
    /// True if the replica responds, and has the entries that were committed three seconds ago. False if that is not known.
    pub caught_up: bool,
    /// The copy of the shard that the leader is sending to the replica, if any.
    pub copy: Option<CopyView>,
    /// The replica's node responds but does not run it, because it is starting or has lost the data.
    #[serde(skip)]
    pub is_missing: bool,
}

/// A shard and its replicas. `g0` is the meta group.
#[derive(Debug, Serialize, ToSchema)]
pub struct ShardView {
    #[schema(value_type = String, example = "g1")]
    pub shard: ShardId,
    #[schema(value_type = Option<String>, example = "n1")]
    pub leader: Option<NodeId>,
    /// The Raft term of the leader.
    pub epoch: u64,
    /// Index of the last log entry that the responding node has applied.
    pub applied: Option<u64>,
    /// State hash of that node's replica, 16 hexadecimal digits.
    pub state_hash: Option<String>,
    /// True if the responding node leads the shard and can serve it.
    pub serving: bool,
    pub replicas: Vec<ReplicaView>,
    /// The sets of voters that each need a majority: two while the voters change.
    #[serde(skip)]
    pub voter_sets: Vec<BTreeSet<u64>>,
}

#[derive(Debug, Serialize, ToSchema)]
pub struct Shards {
    pub shards: Vec<ShardView>,
}

async fn all(app: &App) -> Result<Vec<ShardView>, Problem> {
    let node = app.cluster.clone();
    let shards = app.on_cluster_runtime(async move { gather(&node).await.1 }).await;
    shards.ok_or_else(|| Problem::unavailable("this node is shutting down: use another node"))
}

async fn list(app: Data<App>) -> Answer<Shards> {
    Ok(Json(Shards { shards: all(&app).await? }))
}

async fn get_shard(app: Data<App>, shard: Path<String>) -> Answer<ShardView> {
    let id = parse_shard_id(&app, &shard)?;
    let found = all(&app).await?.into_iter().find(|view| view.shard == id);
    found.map(Json).ok_or_else(|| Problem::not_found("no such shard"))
}

fn parse_shard_id(app: &App, shard: &str) -> Result<ShardId, Problem> {
    let known = shard.parse::<ShardId>().ok().filter(|shard| shard.0 <= app.cluster.shards);
    known.ok_or_else(|| Problem::not_found("no such shard"))
}

#[derive(Debug, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct LeaderBody {
    /// The new leader. It must have a voting replica that has caught up.
    #[schema(value_type = String, pattern = "^n[1-9][0-9]{0,8}$", example = "n2")]
    pub to: NodeId,
}

#[derive(Debug, Serialize, ToSchema)]
pub struct LeaderView {
    #[schema(value_type = String, example = "g1")]
    pub shard: ShardId,
    #[schema(value_type = String, example = "n2")]
    pub leader: NodeId,
}

/// Responds once the new leader is known. The cluster balances leaders automatically, so leadership may move again a
/// few seconds later.
async fn set_leader(app: Data<App>, shard: Path<String>, body: Json<LeaderBody>) -> Answer<LeaderView> {
    let shard = parse_shard_id(&app, &shard)?;
    let to = body.to;
    if !read_meta(&app, |state| state.nodes.contains_key(&to))? {
        return Err(Problem::refused("no such node: run `everdesk status` to list the nodes"));
    }
    let leader = leader_of(&app, shard)?;
    if leader != to {
        ask(&app, leader, &TransferLeaderRequest { shard, to }).await?;
    }
    Ok(Json(LeaderView { shard, leader: to }))
}

/// Requests that a node transfers the leadership of a shard.
#[derive(Debug, Serialize, Deserialize)]
pub struct TransferLeaderRequest {
    pub shard: ShardId,
    pub to: NodeId,
}

impl PeerRequest for TransferLeaderRequest {
    const NAME: &str = "lead";
    type Response = ();
}
