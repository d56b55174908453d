//! The interface between the workload and a cluster. There are two implementations: real nodes over HTTP, and simulated ones.
//! Invariant: a missing answer is `Unknown`, never a refusal.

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
    /// It was not carried out and never will be. Contains the error code.
    Refused(String),
    /// It may have been carried out.
    Unknown(String),
}

/// Access to a cluster.
pub trait Ways: Send + Sync + 'static {
    /// The number of every present node, and its address for clients as `host:port`.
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

    /// Erases everything that was said in a session and is known of its visitor.
    fn erase(&self, node: NodeId, session: SessionId, visitor: VisitorId) -> impl Future<Output = Answer<()>> + Send;

    /// Creates a team for all agents, who are asked before they get a conversation and must answer within this time.
    fn set_team(&self, node: NodeId, accept_within: Duration) -> impl Future<Output = Answer<()>> + Send;
    /// Adds an agent to that team.
    fn set_seat(&self, node: NodeId, agent: AgentId, capacity: u32) -> impl Future<Output = Answer<()>> + Send;

    /// The number of the node that told a client this name.
    fn number_of(&self, name: &str) -> NodeId {
        number_of(name)
    }

    /// Starts a client.
    fn connect(&self, config: Config) -> (ChatClient, mpsc::Receiver<Item>) {
        ChatClient::start(config)
    }
}

/// The number in a node's name, such as `n3`.
pub(crate) fn number_of(name: &str) -> NodeId {
    NodeId(name.trim_start_matches(|letter: char| !letter.is_ascii_digit()).parse().unwrap_or(0))
}

/// The addresses of all nodes, rotated by `turn`.
pub(crate) fn addresses(ways: &impl Ways, turn: usize) -> Vec<String> {
    let mut nodes: Vec<String> = ways.nodes().into_iter().map(|(_, address)| address).collect();
    let count = nodes.len().max(1);
    nodes.rotate_left(turn % count);
    nodes
}

/// The node at index `turn`, counted round and round.
pub(crate) fn node(ways: &impl Ways, turn: usize) -> NodeId {
    let nodes = ways.nodes();
    nodes.get(turn % nodes.len().max(1)).map_or(NodeId(1), |(node, _)| *node)
}
