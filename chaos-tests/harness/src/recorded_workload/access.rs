//! The interface between the workload and a cluster. It is implemented for real nodes over HTTP, and for simulated
//! nodes.
//! Invariant: a missing response is `Unknown`, never a refusal.

use std::future::Future;
use std::time::Duration;

use everdesk_client::ChatClient;
use everdesk_client::{Config, Item};
use proto::client::http::{LoggedIn, VisitorCreated};
use proto::ids::{AgentId, SessionId, VisitorId};
use tokio::sync::mpsc;

use crate::history::NodeId;

/// The result of a request.
#[derive(Debug, Clone)]
pub enum Answer<T> {
    Ok(T),
    /// The request was not executed and never will be. The value is the error code.
    Refused(String),
    /// The request may have been executed.
    Unknown(String),
}

/// Access to a cluster.
pub trait ClusterAccess: Send + Sync + 'static {
    /// Returns the number and client address (`host:port`) of every current node.
    fn nodes(&self) -> Vec<(NodeId, String)>;
    /// Creates a visitor through a node.
    fn create_visitor(&self, node: NodeId) -> impl Future<Output = Answer<VisitorCreated>> + Send;
    /// Creates an agent's account.
    fn add_agent(&self, node: NodeId, name: &str) -> impl Future<Output = Answer<()>> + Send;
    /// Logs an agent in.
    fn log_in(&self, node: NodeId, name: &str) -> impl Future<Output = Answer<LoggedIn>> + Send;
    /// Moves a conversation to an agent, as an operator.
    fn move_session(&self, node: NodeId, session: SessionId, agent: AgentId)
    -> impl Future<Output = Answer<()>> + Send;

    /// Takes a conversation over from its bot, as this agent.
    fn take_over(&self, node: NodeId, session: SessionId, agent: &LoggedIn) -> impl Future<Output = Answer<()>> + Send;
    /// Whether a bot has the session's conversation.
    fn is_with_bot(&self, node: NodeId, session: SessionId) -> impl Future<Output = Answer<bool>> + Send;

    /// Erases a session's content and all data about its visitor.
    fn erase(&self, node: NodeId, session: SessionId, visitor: VisitorId) -> impl Future<Output = Answer<()>> + Send;

    /// Creates a team whose agents get offers and must accept them within `accept_within`.
    fn set_team(&self, node: NodeId, accept_within: Duration) -> impl Future<Output = Answer<()>> + Send;
    /// Sets an agent's capacity, and adds them to that team, which need not exist.
    fn set_seat(&self, node: NodeId, agent: AgentId, capacity: u32) -> impl Future<Output = Answer<()>> + Send;

    /// Returns the number of the node that reported this name to a client.
    fn node_number(&self, name: &str) -> NodeId {
        node_number(name)
    }

    /// Starts a client.
    fn connect(&self, config: Config) -> (ChatClient, mpsc::Receiver<Item>) {
        ChatClient::start(config)
    }
}

/// The number in a node's name, such as `n3`.
pub(crate) fn node_number(name: &str) -> NodeId {
    NodeId(name.trim_start_matches(|letter: char| !letter.is_ascii_digit()).parse().unwrap_or(0))
}

/// The addresses of all nodes, rotated by `turn`.
pub(crate) fn addresses(access: &impl ClusterAccess, turn: usize) -> Vec<String> {
    let mut nodes: Vec<String> = access.nodes().into_iter().map(|(_, address)| address).collect();
    let count = nodes.len().max(1);
    nodes.rotate_left(turn % count);
    nodes
}

/// Returns the node at index `turn`, wrapping around.
pub(crate) fn node(access: &impl ClusterAccess, turn: usize) -> NodeId {
    let nodes = access.nodes();
    nodes.get(turn % nodes.len().max(1)).map_or(NodeId(1), |(node, _)| *node)
}
