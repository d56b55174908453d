//! Lets a node ask another one what only that node knows, and answers such questions. They go over the link between the nodes, as JSON.
//! Invariant: an answer has a limited size, and a node that does not know a question says so.

use super::session_list::SessionsRequest;
use crate::admin::drills::Fault;
use crate::api::{DryRunBody, OnlineRequest};
use crate::app::App;
use crate::http::problem::Problem;
use crate::shard_calls::inbox::{ChangesRequest, InboxRequest};
use cluster::node::ClusterNode;
use proto::ids::{AgentId, NodeId, SessionId, ShardId, SiteId, WebhookId};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use std::time::Duration;

/// Longest wait for another node's answer.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(5);

/// A question to one node. It is JSON, so that a node of another version can say that it does not know the question.
#[derive(Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Ask {
    /// The state of the node's own replicas.
    Held,
    /// The fields of a `ReplicaReport`, for the node's replica of a group.
    Replica {
        shard: ShardId,
    },
    /// The warnings for the node's operator, as sentences. Nodes of earlier versions know only this.
    Warnings,
    /// The same with their causes.
    WarningCauses,
    /// Which encoder the node has loaded.
    Encoder,
    /// Which HTTPS certificate the node serves.
    Https,
    Encryption(crate::encryption::Request),
    /// The nodes that it does not hear.
    Unheard,
    /// The node's time, in milliseconds since 1970.
    Clock,
    /// The node's figures of the last ten minutes.
    Figures,
    /// The node's load and diagnostics.
    Load,
    /// The node's problems that cause alerts.
    AlertReport,
    /// Who led each shard, as that node saw it.
    Leaders,
    /// Hand over a shard that the node leads to another node.
    Lead {
        shard: ShardId,
        to: NodeId,
    },
    Sessions(SessionsRequest),
    Session {
        session: SessionId,
    },
    /// Whether an agent is online, and how many conversations they have.
    Seat {
        agent: AgentId,
    },
    /// The agent's own seat: state, conversations, offers and mentions.
    Mine {
        agent: AgentId,
    },
    /// An agent's logins.
    Logins {
        agent: AgentId,
    },
    /// A site's desk: its teams, seats and rules.
    Desk {
        site: SiteId,
        /// Leaves out the other seats. Nodes of earlier versions ignore this.
        only_seat: Option<AgentId>,
    },
    /// Who would get a conversation of a site.
    DryRun {
        site: SiteId,
        body: DryRunBody,
    },
    /// An agent's picture, as text.
    Picture {
        site: SiteId,
        agent: AgentId,
    },
    /// Frames from a client whose HTTP connection is at that node.
    Frames {
        connection: String,
        n: Option<u64>,
        frames: String,
    },
    /// The frames that wait for that client.
    Poll {
        connection: String,
        after: u64,
    },
    Trace {
        session: SessionId,
        seq: u64,
    },
    Sockets {
        after: u64,
        limit: usize,
    },
    /// A part of a site's lists of conversations.
    Inbox(InboxRequest),
    InboxCounts {
        site: SiteId,
    },
    /// The lines of these sessions, whether a list has them or not.
    InboxLines {
        site: SiteId,
        sessions: Vec<SessionId>,
    },
    InboxChanges(ChangesRequest),
    /// A part of a site's list of customers.
    Customers(InboxRequest),
    Customer {
        site: SiteId,
        session: SessionId,
    },
    /// The visitors of a site who have a page open.
    Online(OnlineRequest),
    /// Those of these sessions whose visitor is blocked, in the shards that the node leads.
    Blocked {
        sessions: Vec<SessionId>,
    },
    /// What sites with a quota store in the shards that the node leads.
    StorageUsage,
    /// The pages that loaded a site's widget from this node.
    EmbeddingPages {
        site: SiteId,
    },
    /// The last deliveries of a webhook from this node.
    Deliveries {
        webhook: WebhookId,
    },
    /// A plug-in's runs and errors on this node.
    PluginActivity {
        site: SiteId,
        name: String,
    },
    /// Whether a visitor has a page open at this node.
    Present {
        session: SessionId,
    },
    /// Those of these sessions whose visitor has a page open at this node.
    PresentAmong {
        sessions: Vec<SessionId>,
    },
    /// The times of these sessions' last conversations, in the shards that the node leads.
    ConversationTimes {
        site: SiteId,
        sessions: Vec<SessionId>,
    },
    /// The agents who allow notices, at the desks that the node leads.
    NoticesWanted,
    /// An agent allows notices from now on.
    WantNotices {
        agent: AgentId,
    },
    /// Whether an agent has a page in front.
    AtWork {
        agent: AgentId,
    },
    LogFilter,
    /// `None` restores the filter of the node's start.
    SetLogFilter {
        filter: Option<String>,
    },
    Fault(Fault),
}

pub type PeerResponse = Result<serde_json::Value, Problem>;

/// Asks one node.
/// # Errors
/// The node refuses, or does not answer.
pub async fn ask<T: DeserializeOwned>(app: &App, to: NodeId, ask: &Ask) -> Result<T, Problem> {
    ask_within(app, to, ask, RESPONSE_TIMEOUT).await
}

/// Like `ask`, with another time limit.
pub(crate) async fn ask_within<T: DeserializeOwned>(
    app: &App,
    to: NodeId,
    ask: &Ask,
    within: Duration,
) -> Result<T, Problem> {
    let question = encode_request(ask)?;
    let cluster = app.cluster.clone();
    let answer = app.on_raft(async move { cluster.ask_node(to, question, within).await }).await;
    let Some(Ok(bytes)) = answer else {
        return Err(Problem::unavailable(format!("{to} is not responding: check that it is running, or try again")));
    };
    decode_response(to, &bytes)
}

fn encode_request(ask: &Ask) -> Result<Vec<u8>, Problem> {
    serde_json::to_vec(ask).map_err(|_| Problem::fault("failed to encode the request to the other node"))
}

fn decode_response<T: DeserializeOwned>(to: NodeId, bytes: &[u8]) -> Result<T, Problem> {
    let told: PeerResponse = serde_json::from_slice(bytes).map_err(|_| {
        Problem::unavailable(format!(
            "the response from {to} could not be decoded: it may be running a different version"
        ))
    })?;
    serde_json::from_value(told?).map_err(|_| {
        Problem::unavailable(format!(
            "the response from {to} could not be decoded: it may be running a different version"
        ))
    })
}

/// Like `ask`, for callers on the cluster's own runtime. `None` when the node does not answer or does not know the question.
pub async fn ask_node<T: DeserializeOwned>(cluster: &ClusterNode, to: NodeId, ask: &Ask) -> Option<T> {
    ask_node_within(cluster, to, ask, RESPONSE_TIMEOUT).await
}

/// Like `ask_node`, with another time limit.
pub async fn ask_node_within<T: DeserializeOwned>(
    cluster: &ClusterNode,
    to: NodeId,
    ask: &Ask,
    within: Duration,
) -> Option<T> {
    let question = serde_json::to_vec(ask).ok()?;
    let bytes = cluster.ask_node(to, question, within).await.ok()?;
    let told: PeerResponse = serde_json::from_slice(&bytes).ok()?;
    serde_json::from_value(told.ok()?).ok()
}

/// Asks the node that leads a shard, for callers on the cluster's own runtime. `None` also when the shard has no leader.
pub async fn ask_leader<T: DeserializeOwned>(cluster: &ClusterNode, shard: ShardId, ask: &Ask) -> Option<T> {
    ask_node(cluster, cluster.leader_of(shard)?, ask).await
}

/// The time at another node, in milliseconds since 1970; `None` when it does not answer.
pub async fn clock_of(cluster: &ClusterNode, node: NodeId) -> Option<u64> {
    ask_node(cluster, node, &Ask::Clock).await
}

/// Asks all nodes at the same time. Nodes that do not answer are left out.
pub async fn ask_all<T: DeserializeOwned>(app: &App, question: impl Fn() -> Ask) -> Vec<(NodeId, T)> {
    ask_nodes(app, members(&app.cluster), question, RESPONSE_TIMEOUT).await
}

/// Like `ask_all`, but it leaves out nodes that hang, and waits at most `within` for the others.
pub async fn ask_responsive<T: DeserializeOwned>(
    app: &App,
    question: impl Fn() -> Ask,
    within: Duration,
) -> Vec<(NodeId, T)> {
    let heard = members(&app.cluster).into_iter().filter(|node| app.cluster.is_reachable(*node)).collect();
    ask_nodes(app, heard, question, within).await
}

async fn ask_nodes<T: DeserializeOwned>(
    app: &App,
    nodes: Vec<NodeId>,
    question: impl Fn() -> Ask,
    within: Duration,
) -> Vec<(NodeId, T)> {
    let asked = nodes.into_iter().map(|node| {
        let question = question();
        async move { ask_within(app, node, &question, within).await.ok().map(|told| (node, told)) }
    });
    futures_util::future::join_all(asked).await.into_iter().flatten().collect()
}

/// Like `ask_all`, for callers on the cluster's own runtime.
pub async fn ask_every_node<T: DeserializeOwned>(cluster: &ClusterNode, ask: &Ask) -> Vec<T> {
    let asked = members(cluster).into_iter().map(|node| ask_node(cluster, node, ask));
    futures_util::future::join_all(asked).await.into_iter().flatten().collect()
}

/// Like `ask_responsive`, for callers on the cluster's own runtime.
pub async fn ask_reachable<T: DeserializeOwned>(
    cluster: &ClusterNode,
    ask: &Ask,
    within: Duration,
) -> Vec<(NodeId, T)> {
    let reachable = members(cluster).into_iter().filter(|node| cluster.is_reachable(*node));
    let asked = reachable.map(|node| async move { Some((node, ask_node_within(cluster, node, ask, within).await?)) });
    futures_util::future::join_all(asked).await.into_iter().flatten().collect()
}

/// The nodes of the cluster, as far as this node knows.
pub fn members(cluster: &ClusterNode) -> Vec<NodeId> {
    cluster.with_meta(|state| state.members().map(|(id, _)| id).collect()).unwrap_or_default()
}

/// The node that leads a shard, as far as this node knows.
/// # Errors
/// The shard has no leader just now.
pub fn leader_of(app: &App, shard: ShardId) -> Result<NodeId, Problem> {
    app.cluster
        .leader_of(shard)
        .ok_or_else(|| Problem::unavailable(format!("{shard} has no leader right now: try again in a moment")))
}
