//! The routes for nodes and for the cluster as a whole.
//! Invariant: unknown values are null, never guessed.

use super::redundancy::serving_nodes;
use super::replicas::gather;
use super::shards::ShardView;
use super::verdict::{HealthAssessment, WarningView, assess};
use crate::api::node_requests::{
    BrokenMailboxesRequest, EncoderRequest, HttpsRequest, UnreachablePeersRequest, WarningsRequest,
};
use actix_web::HttpResponse;
use actix_web::web::{Data, Json, Path};
use cluster::meta::LEADER_ZONE;
use cluster::node::{ClusterNode, NodeStatus};
use node_base::http::problem::Problem;
use node_base::telemetry::warnings::Warning;
use node_bots::encoder::EncoderStatus;
use node_listeners::https::HttpsStatus;
use node_services::app::App;
use node_services::http::extractors::Answer;
use node_services::http::route::Route;
use node_sockets::calls::ask::{ask_reachable, ask_responsive};
use node_sockets::calls::meta::{propose, unexpected};
use node_sockets::calls::quorum::one_of;
use proto::ids::{NodeId, ReplicaId};
use proto::log::command::{MetaCommand, NodeState, Role};
use proto::peer::MetaReply;
use serde::{Deserialize, Serialize};
use std::time::Duration;
use utoipa::ToSchema;

/// The timeout for another node's warnings.
const WARNINGS_TIMEOUT: Duration = Duration::from_millis(500);

pub(crate) fn routes() -> Vec<Route> {
    vec![
        Route::get(
            "/admin/v1/cluster",
            Role::Monitor,
            "cluster show",
            "Get the cluster status as seen by this node",
            cluster,
        ),
        Route::get("/admin/v1/nodes", Role::Monitor, "nodes list", "List nodes", list),
        Route::get("/admin/v1/nodes/{node}", Role::Monitor, "nodes show", "Get a node", get_node),
        Route::put(
            "/admin/v1/nodes/{node}/state",
            Role::Operator,
            "nodes set-state",
            "Drain a node, remove it, or return it to service",
            set_state,
        )
        .audited(),
        Route::post(
            "/admin/v1/replicas/{replica}/move",
            Role::Operator,
            "replicas move",
            "Move a replica to another node",
            move_replica,
        )
        .audited()
        .answers::<MovedReplica>(202),
    ]
}

/// The desired state of a node.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, ToSchema)]
#[serde(rename_all = "lowercase")]
pub enum State {
    Active,
    /// Serves no clients and leads no shards, but keeps its replicas.
    Draining,
    /// Its clients and replicas move to other nodes; then it is removed.
    Leaving,
    Removed,
}

impl From<NodeState> for State {
    fn from(state: NodeState) -> State {
        match state {
            NodeState::Active => State::Active,
            NodeState::Draining => State::Draining,
            NodeState::Leaving => State::Leaving,
            NodeState::Removed => State::Removed,
        }
    }
}

/// One node.
#[derive(Debug, Serialize, ToSchema)]
pub struct NodeView {
    #[schema(value_type = String, example = "n1")]
    pub node: NodeId,
    /// Address for the other nodes, `host:port`.
    pub peer: String,
    /// Address for clients, `host:port`.
    pub client: String,
    /// Address of this API, `host:port`.
    pub admin: String,
    /// True if this is the responding node, or if the responding node can reach it.
    pub up: bool,
    pub state: State,
    /// True if the meta group's leader has been unable to reach the node for longer than `dead_after_s`, or if another node is replacing it.
    pub dead: bool,
    pub zone: String,
    /// Whether the node has reported that it is catching up after its start.
    #[serde(skip)]
    pub is_starting: bool,
}

impl NodeView {
    /// Whether the node accepts clients.
    pub fn is_serving(&self) -> bool {
        self.up && self.state == State::Active && !self.is_starting
    }
}

#[derive(Debug, Serialize, ToSchema)]
pub struct Nodes {
    pub nodes: Vec<NodeView>,
}

/// The cluster as one node sees it.
#[derive(Debug, Serialize, ToSchema)]
pub struct ClusterView {
    /// The responding node.
    #[schema(value_type = String, example = "n1")]
    pub node: NodeId,
    /// The cluster's ID, as 32 hexadecimal digits.
    pub cluster: String,
    /// The cluster's original ID, as 32 hexadecimal digits. Unlike `cluster`, it does not change after a recovery or restore.
    pub name: Option<String>,
    /// True when every shard has a leader that the node can reach.
    pub ready: bool,
    /// Whether the cluster is healthy, and what to do if not.
    pub health: HealthAssessment,
    pub nodes: Vec<NodeView>,
    pub shards: Vec<ShardView>,
    /// The encoder of each node that responded.
    pub encoders: Vec<NodeEncoder>,
    /// The certificate of each node that responded and has HTTPS turned on.
    pub https: Vec<NodeHttps>,
}

#[derive(Debug, Serialize, ToSchema)]
pub struct NodeHttps {
    #[schema(value_type = String, example = "n1")]
    pub node: NodeId,
    #[serde(flatten)]
    pub status: HttpsStatus,
}

#[derive(Debug, Serialize, ToSchema)]
pub struct NodeEncoder {
    #[schema(value_type = String, example = "n1")]
    pub node: NodeId,
    #[serde(flatten)]
    pub status: EncoderStatus,
}

impl From<NodeStatus> for NodeView {
    fn from(NodeStatus { node, address, up, state, dead, zone }: NodeStatus) -> NodeView {
        let (peer, client, admin) = (address.peer, address.client, address.admin);
        NodeView { node, peer, client, admin, up, state: state.into(), dead, zone, is_starting: false }
    }
}

async fn all(app: &Data<App>) -> Result<Vec<NodeView>, Problem> {
    let node = app.cluster.clone();
    let status = app.on_cluster_runtime(async move { node.status() }).await;
    let status = status.ok_or_else(|| Problem::unavailable("this node is shutting down: use another node"))?;
    Ok(status.nodes.into_iter().map(NodeView::from).collect())
}

/// The nodes, the shards, and the warnings about broken links. Call it on the cluster's runtime.
pub async fn collect_status(cluster: &ClusterNode) -> (Vec<NodeView>, Vec<ShardView>, Vec<WarningView>) {
    let unreachable_nodes = ask_reachable(cluster, &UnreachablePeersRequest, WARNINGS_TIMEOUT);
    let ((nodes, shards), unreachable_nodes) = tokio::join!(gather(cluster), unreachable_nodes);
    let links = broken_links(&unreachable_nodes)
        .into_iter()
        .map(|(node, to)| WarningView::new(Some(node), Warning::CutLink { to }));
    (nodes, shards, links.collect())
}

async fn cluster(app: Data<App>) -> Answer<ClusterView> {
    let warnings = ask_responsive(&app, &WarningsRequest, WARNINGS_TIMEOUT);
    let node = app.cluster.clone();
    let collected = app.on_cluster_runtime(Box::pin(async move { collect_status(&node).await }));
    let encoders = ask_responsive(&app, &EncoderRequest, WARNINGS_TIMEOUT);
    let https = ask_responsive(&app, &HttpsRequest, WARNINGS_TIMEOUT);
    let mailboxes = Box::pin(ask_responsive(&app, &BrokenMailboxesRequest, WARNINGS_TIMEOUT));
    let erasure_lists = Box::pin(super::backups::erasure_list_warning(&app, WARNINGS_TIMEOUT));
    let (collected, reported, encoders, https, erasure_lists, mailboxes) =
        tokio::join!(collected, warnings, encoders, https, erasure_lists, mailboxes);
    let https = https.into_iter().filter_map(|(node, status)| Some(NodeHttps { node, status: status? })).collect();
    let encoders = encoders.into_iter().map(|(node, status)| NodeEncoder { node, status }).collect();
    let (nodes, shards, link_warnings) =
        collected.ok_or_else(|| Problem::unavailable("this node is shutting down: use another node"))?;
    let node_warnings =
        reported.into_iter().flat_map(|(node, list)| list.into_iter().map(move |what| (Some(node), what)));
    let alerts = app.cluster.with_meta(crate::alerts::missing_url_warning).flatten();
    let restore = super::promotion::warnings(&app);
    let cluster_warnings =
        founder_token_warning(&app).into_iter().chain(alerts).chain(restore).map(|what| (None, what));
    let causes = node_warnings
        .chain(cluster_warnings)
        .chain(erasure_lists.map(|what| (None, what)))
        .map(|(node, what)| WarningView::new(node, what))
        .chain(link_warnings)
        .collect();
    let texts = node_sockets::site::storage_quota::warnings(&app.hub, &app.cluster);
    let mut health = assess(&nodes, &shards, causes, texts);
    health.backups_failing = super::backup_schedule::is_failing(&app);
    let upgrade = super::upgrade::advice(&app);
    health.upgrade_unfinished = upgrade.is_some();
    let archive_advice = node_api::settings::site::archive_advice(&app);
    // A site's admins fix its mailboxes, so these do not affect the state.
    let mailboxes = mailboxes.into_iter().flat_map(|(_, sentences)| sentences);
    let others = archive_advice.into_iter().chain(mailboxes);
    let layout = super::layout_advice::advice(&nodes, &shards, &node_base::settings::text(&app.cluster, LEADER_ZONE));
    for advice in upgrade.into_iter().chain(layout).chain(others).chain(super::backup_schedule::advice(&app)) {
        health.summary = format!("{} {advice}", health.summary);
        health.advice.push(advice);
    }
    let (node, cluster) = (app.cluster.me, app.cluster.cluster.to_string());
    let name = app.cluster.with_meta(|state| state.name()).flatten().map(|name| name.to_string());
    Ok(Json(ClusterView { node, cluster, name, ready: app.cluster.is_ready(), health, nodes, shards, encoders, https }))
}

/// Finds the broken links, given each node's list of unreachable peers. A node that no peer can reach is down instead.
fn broken_links(unreachable_nodes: &[(NodeId, Vec<NodeId>)]) -> Vec<(NodeId, NodeId)> {
    let is_reachable = |to: &NodeId| unreachable_nodes.iter().any(|(node, peers)| node != to && !peers.contains(to));
    let pairs = unreachable_nodes.iter().flat_map(|(node, peers)| peers.iter().map(move |to| (*node, *to)));
    // Both ends report a broken link, but one warning is enough.
    let is_duplicate = |node: &NodeId, to: &NodeId| {
        node > to && unreachable_nodes.iter().any(|(one, peers)| one == to && peers.contains(node))
    };
    pairs.filter(|(node, to)| is_reachable(to) && !is_duplicate(node, to)).collect()
}

async fn list(app: Data<App>) -> Answer<Nodes> {
    Ok(Json(Nodes { nodes: all(&app).await? }))
}

async fn get_node(app: Data<App>, node: Path<String>) -> Answer<NodeView> {
    let id = parse_node_id(&app, &node)?;
    let found = all(&app).await?.into_iter().find(|view| view.node == id);
    found.map(Json).ok_or_else(|| Problem::not_found("this node was removed"))
}

/// Parses the ID of a current or former node of the cluster.
/// # Errors
/// 404: there is no such node.
pub fn parse_node_id(app: &App, node: &str) -> Result<NodeId, Problem> {
    let known = node.parse::<NodeId>().ok().filter(|node| app.cluster.desired_state_of(*node).is_some());
    known.ok_or_else(|| Problem::not_found("no such node: run `everdesk status` to list the nodes"))
}

/// The state to set. A node that is leaving is removed automatically once its replicas have moved.
#[derive(Debug, Clone, Copy, Deserialize, ToSchema)]
#[serde(rename_all = "lowercase")]
#[schema(as = Wanted)]
pub enum TargetState {
    Active,
    Draining,
    Leaving,
}

#[derive(Debug, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct NodeStateBody {
    pub state: TargetState,
}

#[derive(Debug, Serialize, ToSchema)]
pub struct NodeStateView {
    #[schema(value_type = String, example = "n1")]
    pub node: NodeId,
    pub state: State,
    /// The recommended next step, if any.
    pub next: Option<String>,
}

/// Returns what the operator must do when this node leaves. Its files stay on the machine, and may include the founder
/// token, which every node accepts.
fn next_step(app: &App, node: NodeId, state: NodeState) -> Option<String> {
    let has_token = app.cluster.with_meta(|state| state.founder_token_at()).flatten() == Some(node);
    (has_token && state == NodeState::Leaving).then(|| {
        format!("{node} has the founder token, which is valid on every node: rotate it with `everdesk admin credentials renew founder-token`. If containers share this token, put a new one in their Secret or token file, and pass it with `--secret-stdin`")
    })
}

/// Warns that a removed node has the founder token, until the token is rotated.
fn founder_token_warning(app: &App) -> Option<Warning> {
    let at = app.cluster.with_meta(|state| state.founder_token_at()).flatten()?;
    (app.cluster.desired_state_of(at) == Some(NodeState::Removed)).then_some(Warning::FounderToken { at })
}

/// Refuses to take the last serving node out of service. The meta group checks this too, but it counts nodes that are
/// down or catching up.
async fn check_others_serve(app: &App, node: NodeId) -> Result<(), Problem> {
    let cluster = app.cluster.clone();
    let nodes = app.on_cluster_runtime(async move { gather(&cluster).await.0 }).await;
    let nodes = nodes.ok_or_else(|| Problem::unavailable("this node is shutting down"))?;
    let is_unready = |other: &&NodeView| other.state == State::Active && !other.is_serving();
    let unready: Vec<NodeId> = nodes.iter().filter(is_unready).map(|other| other.node).collect();
    if serving_nodes(&nodes) != [node] || unready.is_empty() {
        return Ok(());
    }
    Err(Problem::refused(format!(
        "no other node is available to serve clients: wait until {} is ready",
        one_of(&unready)
    )))
}

async fn set_state(app: Data<App>, node: Path<String>, body: Json<NodeStateBody>) -> Answer<NodeStateView> {
    let node = parse_node_id(&app, &node)?;
    let state = match body.state {
        TargetState::Active => NodeState::Active,
        TargetState::Draining => NodeState::Draining,
        TargetState::Leaving => NodeState::Leaving,
    };
    if state != NodeState::Active {
        check_others_serve(&app, node).await?;
    }
    propose(&app, MetaCommand::SetNodeState { node, state }).await?;
    Ok(Json(NodeStateView { node, state: state.into(), next: next_step(&app, node, state) }))
}

#[derive(Debug, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct MoveBody {
    /// The destination node.
    #[schema(value_type = String, pattern = "^n[1-9][0-9]{0,8}$", example = "n4")]
    pub to: NodeId,
}

#[derive(Debug, Serialize, ToSchema)]
#[schema(as = Moved)]
pub struct MovedReplica {
    /// The new replica. The old one is removed once the new one becomes a voter.
    #[schema(value_type = String, example = "r12")]
    pub replica: ReplicaId,
    #[schema(value_type = String, example = "n4")]
    pub node: NodeId,
}

async fn move_replica(app: Data<App>, replica: Path<String>, body: Json<MoveBody>) -> Result<HttpResponse, Problem> {
    let replica = replica.parse::<ReplicaId>().map_err(|_| Problem::not_found("no such replica"))?;
    let node = body.to;
    if app.cluster.desired_state_of(node).is_none_or(|state| state == NodeState::Removed) {
        return Err(Problem::refused(format!("there is no node {node}: run `everdesk status` to list the nodes")));
    }
    match propose(&app, MetaCommand::MoveReplica { replica, to: node }).await? {
        MetaReply::Replica { replica } => Ok(HttpResponse::Accepted().json(MovedReplica { replica, node })),
        _ => Err(unexpected()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn broken_link_is_reported_once_and_a_down_node_is_not() {
        let found = |unreachable_nodes: &[(u32, &[u32])]| {
            let nodes = |ids: &[u32]| ids.iter().copied().map(NodeId).collect();
            let unreachable_nodes: Vec<_> =
                unreachable_nodes.iter().map(|(node, peers)| (NodeId(*node), nodes(peers))).collect();
            broken_links(&unreachable_nodes).into_iter().map(|(node, to)| (node.0, to.0)).collect::<Vec<_>>()
        };
        assert_eq!(found(&[(1, &[]), (2, &[3]), (3, &[2])]), [(2, 3)], "both ends report it");
        assert_eq!(found(&[(1, &[3]), (2, &[])]), [(1, 3)], "the other end does not respond");
        assert_eq!(found(&[(1, &[3]), (2, &[3])]), [], "n3 is down");
        assert_eq!(found(&[(1, &[2, 3])]), [], "an isolated node cannot judge the other nodes");
    }
}
