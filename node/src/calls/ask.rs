//! Lets a node ask another one what only that node knows, and answers such questions. They go over the link between the nodes, as JSON.
//! Invariant: an answer has a limited size, and a node that does not know a question says so.

use crate::admin::drills::Fault;
use crate::admin::move_session::Seat;
use crate::admin::sessions::{SessionView, SessionsAsk, SessionsFound};
use crate::admin::shards::Held;
use crate::admin::sockets::Sockets;
use crate::api::desk::DeskView;
use crate::api::{DryRunBody, Logins, OnlineAsk, OnlineFound, SeatOfMine, dry_run_here};
use crate::connection::{Taken, poll_passed_on};
use crate::http::problem::Problem;
use crate::notices;
use crate::shard_calls::Local;
use crate::shard_calls::inbox::{
    Changes, ChangesAsk, Counts, InboxAsk, InboxFound, Lines, changes_here, counts_here, found_here, lines_here,
};
use crate::startup::App;
use cluster::node::{ClusterNode, TransferError};
use proto::ids::{AgentId, NodeId, SessionId, ShardId, SiteId, WebhookId};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use std::sync::Arc;
use std::time::Duration;

/// Longest wait for another node's answer.
const ANSWER_WITHIN: Duration = Duration::from_secs(5);

/// A question to one node. It is JSON, so that a node of another version can say that it does not know the question.
#[derive(Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Ask {
    /// The state of the node's own replicas.
    Held,
    /// The warnings for the node's operator, as sentences. Nodes of earlier versions know only this.
    Warnings,
    /// The same with their causes.
    WarningCauses,
    /// The nodes that it does not hear.
    Unheard,
    /// The node's time, in milliseconds since 1970.
    Clock,
    /// The node's figures of the last ten minutes.
    Figures,
    /// Who led each shard, as that node saw it.
    Leaders,
    /// Hand over a shard that the node leads to another node.
    Lead {
        shard: ShardId,
        to: NodeId,
    },
    Sessions(SessionsAsk),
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
    Inbox(InboxAsk),
    InboxCounts {
        site: SiteId,
    },
    /// The lines of these sessions, whether a list has them or not.
    InboxLines {
        site: SiteId,
        sessions: Vec<SessionId>,
    },
    InboxChanges(ChangesAsk),
    /// The visitors of a site who have a page open.
    Online(OnlineAsk),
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
    /// Whether a visitor has a page open at this node.
    Present {
        session: SessionId,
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

type Told = Result<serde_json::Value, Problem>;

/// Answers a question that another node has sent.
pub async fn answer(local: &Local, question: &[u8]) -> Vec<u8> {
    let told = match serde_json::from_slice::<Ask>(question) {
        Ok(ask) => match local.node.upgrade() {
            Some(node) => look(local, &node, ask).await,
            None => Err(Problem::unavailable("that node is stopping: try again in a moment")),
        },
        Err(_) => Err(Problem::unavailable("that node runs an older version that cannot do this: upgrade it")),
    };
    serde_json::to_vec(&told).expect("answers are plain data")
}

async fn look(local: &Local, node: &Arc<ClusterNode>, ask: Ask) -> Told {
    match ask {
        Ask::Held => told(&node.own_shards().into_iter().map(Held::of).collect::<Vec<_>>()),
        Ask::Clock => told(&cluster::shard::now_ms()),
        Ask::Warnings => told(&crate::telemetry::warnings::all().iter().map(ToString::to_string).collect::<Vec<_>>()),
        Ask::WarningCauses => told(&crate::telemetry::warnings::all()),
        Ask::Unheard => told(&node.unheard()),
        Ask::Figures => told(&local.hub.figures.all()),
        Ask::Leaders => told(&local.hub.leaders.remembered()),
        Ask::Lead { shard, to } => match node.transfer(shard, to).await {
            Ok(()) => told(&()),
            Err(error @ TransferError::NotTaken) => Err(Problem::unavailable(error.to_string())),
            Err(error @ TransferError::NotLeader) => Err(Problem::unavailable(error.to_string())),
            Err(error) => Err(Problem::refused(error.to_string())),
        },
        Ask::Sessions(ask) => told::<SessionsFound>(&crate::admin::sessions::find(node, &ask)?),
        Ask::Session { session } => told::<SessionView>(&crate::admin::sessions::inspect(local, node, session).await?),
        Ask::Seat { agent } => told::<Seat>(&crate::admin::move_session::seat(node, agent).await?),
        Ask::Mine { agent } => told::<SeatOfMine>(&crate::api::seat_here(node, agent).await?),
        Ask::Logins { agent } => told::<Logins>(&crate::api::logins_here(node, agent).await?),
        Ask::Desk { site } => told::<DeskView>(&crate::api::desk::inspect(node, site).await?),
        Ask::DryRun { site, body } => told(&dry_run_here(node, site, body).await?),
        Ask::Picture { site, agent } => told(&crate::gateway::kept_picture(node, site, agent).await?),
        Ask::Frames { connection, n, frames } => {
            told::<Taken>(&local.hub.http_connections.take(&connection, n, frames.as_bytes()))
        }
        Ask::Poll { connection, after } => told(&poll_passed_on(&local.hub, &connection, after).await),
        Ask::Trace { session, seq } => told(&crate::admin::message_trace::steps(local, node.me, session, seq)),
        Ask::Sockets { after, limit } => told::<Sockets>(&crate::admin::sockets::page(local, after, limit)),
        Ask::Inbox(ask) => told::<InboxFound>(&read(node, move |node| found_here(node, &ask)).await?),
        Ask::InboxCounts { site } => told::<Counts>(&read(node, move |node| counts_here(node, site)).await?),
        Ask::InboxLines { site, sessions } => {
            told::<Lines>(&read(node, move |node| lines_here(node, site, &sessions)).await?)
        }
        Ask::InboxChanges(ask) => told::<Changes>(&read(node, move |node| changes_here(node, &ask)).await?),
        Ask::Online(ask) => told::<OnlineFound>(&crate::api::on_this_node(local, &ask)),
        Ask::Blocked { sessions } => told(&read(node, move |node| Ok(crate::api::blocked_here(node, sessions))).await?),
        Ask::StorageUsage => told(&local.hub.storage_quotas.measured()),
        Ask::EmbeddingPages { site } => told(&local.hub.embedding_pages.of_site(site)),
        Ask::Deliveries { webhook } => told(&local.hub.deliveries.of(webhook)),
        Ask::Present { session } => told(&crate::email::on_this_node(&local.hub, session)),
        Ask::NoticesWanted => told(&read(node, |node| Ok(notices::agents_here(node))).await?),
        Ask::WantNotices { agent } => {
            local.hub.notices.want([agent]);
            told(&())
        }
        Ask::AtWork { agent } => told(&notices::at_work_here(&local.hub, agent)),
        Ask::LogFilter => told(&crate::telemetry::filter().unwrap_or_default()),
        Ask::SetLogFilter { filter } => {
            crate::telemetry::set_filter(filter.as_deref()).map_err(Problem::refused)?;
            told(&crate::telemetry::filter().unwrap_or_default())
        }
        Ask::Fault(fault) => {
            crate::admin::drills::cause(local, node, &fault)?;
            told(&())
        }
    }
}

/// Reads rows on a thread that may wait for the disk.
async fn read<T: Send + 'static>(
    node: &Arc<ClusterNode>,
    look: impl FnOnce(&ClusterNode) -> Result<T, Problem> + Send + 'static,
) -> Result<T, Problem> {
    let node = node.clone();
    cluster::blocking(move || look(&node))
        .await
        .map_err(|_| Problem::unavailable("that node is stopping: try again in a moment"))?
}

fn told<T: Serialize>(value: &T) -> Told {
    serde_json::to_value(value).map_err(|_| Problem::fault("the answer cannot be encoded"))
}

/// Asks one node.
/// # Errors
/// The node refuses, or does not answer.
pub async fn ask<T: DeserializeOwned>(app: &App, to: NodeId, ask: &Ask) -> Result<T, Problem> {
    ask_within(app, to, ask, ANSWER_WITHIN).await
}

async fn ask_within<T: DeserializeOwned>(app: &App, to: NodeId, ask: &Ask, within: Duration) -> Result<T, Problem> {
    let question = written(ask)?;
    let cluster = app.cluster.clone();
    let answer = app.on_raft(async move { cluster.ask_node(to, question, within).await }).await;
    let Some(Ok(bytes)) = answer else {
        return Err(Problem::unavailable(format!("{to} does not answer: check that it runs, or try again")));
    };
    understood(to, &bytes)
}

fn written(ask: &Ask) -> Result<Vec<u8>, Problem> {
    serde_json::to_vec(ask).map_err(|_| Problem::fault("the request to the other node cannot be encoded"))
}

fn understood<T: DeserializeOwned>(to: NodeId, bytes: &[u8]) -> Result<T, Problem> {
    let told: Told = serde_json::from_slice(bytes)
        .map_err(|_| Problem::unavailable(format!("the answer of {to} cannot be read: it may run another version")))?;
    serde_json::from_value(told?)
        .map_err(|_| Problem::unavailable(format!("the answer of {to} cannot be read: it may run another version")))
}

/// Like `ask`, for callers on the cluster's own runtime. `None` when the node does not answer or does not know the question.
pub async fn ask_node<T: DeserializeOwned>(cluster: &ClusterNode, to: NodeId, ask: &Ask) -> Option<T> {
    let question = serde_json::to_vec(ask).ok()?;
    let bytes = cluster.ask_node(to, question, ANSWER_WITHIN).await.ok()?;
    let told: Told = serde_json::from_slice(&bytes).ok()?;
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
    ask_these(app, members(&app.cluster), question, ANSWER_WITHIN).await
}

/// Like `ask_all`, but it leaves out nodes that hang, and waits at most `within` for the others.
pub async fn ask_heard<T: DeserializeOwned>(
    app: &App,
    question: impl Fn() -> Ask,
    within: Duration,
) -> Vec<(NodeId, T)> {
    let heard = members(&app.cluster).into_iter().filter(|node| app.cluster.hears(*node)).collect();
    ask_these(app, heard, question, within).await
}

async fn ask_these<T: DeserializeOwned>(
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
        .ok_or_else(|| Problem::unavailable(format!("{shard} has no leader just now: try again in a moment")))
}
