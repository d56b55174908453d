//! The routes for shards and their leaders. Invariant: a figure of one replica comes with the name of its node.

use crate::app::App;
use crate::calls::ask::{Ask, ask, ask_responsive, leader_of};
use crate::calls::meta::read_meta;
use crate::http::extractors::Answer;
use crate::http::problem::Problem;
use actix_web::web::{Data, Json, Path};
use cluster::node::{NodeStatus, ShardStatus};
use proto::ids::{NodeId, ReplicaId, ShardId};
use serde::{Deserialize, Serialize};
use std::time::Duration;
use utoipa::ToSchema;

/// Longest wait for the figures of another node. A node that hangs must not hold up those of the others.
const REPLICA_STATUS_TIMEOUT: Duration = Duration::from_millis(600);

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
}

#[derive(Debug, Serialize, ToSchema)]
pub struct Shards {
    pub shards: Vec<ShardView>,
}

/// What one node says about its replica.
#[derive(Debug, Serialize, Deserialize)]
pub struct Held {
    shard: ShardId,
    leader: Option<NodeId>,
    epoch: u64,
    applied: Option<u64>,
    state_hash: Option<u64>,
    serving: bool,
    /// Nodes of older builds do not send this.
    #[serde(default = "yes")]
    is_led: bool,
    bytes: (u64, u64),
    lags: Vec<(ReplicaId, Option<u64>, Option<bool>)>,
}

fn yes() -> bool {
    true
}

impl Held {
    pub fn of((status, bytes): (ShardStatus, (u64, u64))) -> Held {
        let ShardStatus { shard, leader, epoch, applied, state_hash, serving, is_led, replicas } = status;
        let lags = replicas.into_iter().map(|replica| (replica.replica, replica.lag, replica.voter)).collect();
        Held { shard, leader, epoch, applied, state_hash, serving, is_led, bytes, lags }
    }
}

fn hash_text(hash: u64) -> String {
    format!("{hash:016x}")
}

/// A shard as seen by this node alone.
fn view_of(status: ShardStatus) -> ShardView {
    let ShardStatus { shard, leader, epoch, applied, state_hash, serving, is_led, replicas } = status;
    let (leader, serving) = (leader.filter(|_| is_led), serving && is_led);
    let replicas = replicas.into_iter().map(|replica| ReplicaView {
        replica: replica.replica,
        node: replica.node,
        voter: replica.voter,
        lag: replica.lag,
        applied: None,
        state_hash: None,
        state_bytes: None,
        log_bytes: None,
    });
    let state_hash = state_hash.map(hash_text);
    ShardView { shard, leader, epoch, applied, state_hash, serving, replicas: replicas.collect() }
}

/// Reads every node and shard, with what each node says about its own replicas.
pub async fn gather(app: &Data<App>) -> Result<(Vec<NodeStatus>, Vec<ShardView>), Problem> {
    let node = app.cluster.clone();
    let status = app.on_raft(async move { node.status() }).await;
    let mut status = status.ok_or_else(|| Problem::unavailable("this node is shutting down: use another node"))?;
    let mut shards: Vec<ShardView> = status.shards.into_iter().map(view_of).collect();
    for (node, held) in ask_responsive::<Vec<Held>>(app, || Ask::Held, REPLICA_STATUS_TIMEOUT).await {
        for held in held {
            let Some(shard) = shards.iter_mut().find(|shard| shard.shard == held.shard) else { continue };
            if held.serving && held.is_led && held.epoch >= shard.epoch {
                // This node may have been cut off. Then it learns here that another node leads the shard now.
                shard.serving &= held.epoch == shard.epoch;
                (shard.leader, shard.epoch) = (held.leader, held.epoch);
                for (replica, lag, voter) in held.lags {
                    if let Some(known) = shard.replicas.iter_mut().find(|known| known.replica == replica) {
                        (known.lag, known.voter) = (lag, voter);
                    }
                }
            }
            if let Some(replica) = shard.replicas.iter_mut().find(|replica| replica.node == node) {
                replica.applied = held.applied;
                replica.state_hash = held.state_hash.map(hash_text);
                (replica.state_bytes, replica.log_bytes) = (Some(held.bytes.0), Some(held.bytes.1));
            }
        }
    }
    // A node that hangs has held up the answers, and by now it is known to be silent.
    status.nodes.iter_mut().for_each(|one| one.up = app.cluster.is_reachable(one.node));
    // A leader still remembers the progress of nodes that have gone down since.
    let is_down = |node: NodeId| status.nodes.iter().any(|one| one.node == node && !one.up);
    for shard in &mut shards {
        let is_led = shard.leader.is_some();
        shard.replicas.iter_mut().filter(|one| !is_led || is_down(one.node)).for_each(|one| one.lag = None);
    }
    Ok((status.nodes, shards))
}

pub async fn list(app: Data<App>) -> Answer<Shards> {
    Ok(Json(Shards { shards: gather(&app).await?.1 }))
}

pub async fn one(app: Data<App>, shard: Path<String>) -> Answer<ShardView> {
    let id = known(&app, &shard)?;
    let found = gather(&app).await?.1.into_iter().find(|view| view.shard == id);
    found.map(Json).ok_or_else(|| Problem::not_found("no such shard"))
}

fn known(app: &App, shard: &str) -> Result<ShardId, Problem> {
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

/// Answers once the new leader is known. The cluster spreads leaders by itself, so some seconds later another node may lead again.
pub async fn set_leader(app: Data<App>, shard: Path<String>, body: Json<LeaderBody>) -> Answer<LeaderView> {
    let shard = known(&app, &shard)?;
    let to = body.to;
    if !read_meta(&app, |state| state.nodes.contains_key(&to))? {
        return Err(Problem::refused("no such node: run `everdesk status` to list the nodes"));
    }
    let leader = leader_of(&app, shard)?;
    if leader != to {
        ask::<()>(&app, leader, &Ask::Lead { shard, to }).await?;
    }
    Ok(Json(LeaderView { shard, leader: to }))
}
