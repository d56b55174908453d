//! Looks up a message from a platform or a mail server at the leader of its session, before anything is stored.
//! Invariant: the result includes everything that was acknowledged before the call.

use super::ask::{ask, leader_of};
use super::client::ClusterClient;
use super::shards::{local_shard, read_as_leader};
use cluster::node::ClusterNode;
use node_base::http::problem::Problem;
use node_base::peer_request::PeerRequest;
use proto::ids::SessionId;
use proto::log::command::Target;
use proto::model::channel::InboundState;
use serde::{Deserialize, Serialize};
use std::time::{Duration, Instant};

/// How long a lookup waits for a new leader, and the time between its attempts.
const LEADER_TIMEOUT: Duration = Duration::from_secs(5);
const PAUSE: Duration = Duration::from_millis(100);

/// Requests what a session knows about the message with this cid.
#[derive(Debug, Serialize, Deserialize)]
pub struct InboundRequest {
    pub session: SessionId,
    pub cid: String,
}

impl PeerRequest for InboundRequest {
    const NAME: &str = "inbound";
    type Response = InboundState;
}

/// Requests the pins of an email thread, which `InboundState` omits. Each is in the form of a session ID.
#[derive(Debug, Serialize, Deserialize)]
pub struct ThreadPinsRequest {
    pub session: SessionId,
}

impl PeerRequest for ThreadPinsRequest {
    const NAME: &str = "thread_pins";
    type Response = Vec<SessionId>;
}

/// Sends the request to the leader of the session's shard, wherever that is.
/// # Errors
/// The shard has no leader.
pub async fn find(client: &ClusterClient, request: &InboundRequest) -> Result<InboundState, Problem> {
    let started = Instant::now();
    loop {
        match find_once(client, request).await {
            Err(problem) if problem.status == 503 && started.elapsed() < LEADER_TIMEOUT => {
                tokio::time::sleep(PAUSE).await;
            }
            found => return found,
        }
    }
}

/// Answers the request.
/// # Errors
/// This node does not lead the session's shard.
pub async fn inspect(node: &ClusterNode, request: InboundRequest) -> Result<InboundState, Problem> {
    let shard = local_shard(node, Target::Session(request.session), "session")?;
    read_as_leader(&shard, "session", |state, rows| state.inbound_state(rows, request.session, &request.cid)).await
}

/// Returns the pins of an email thread. This never reads the archive.
/// # Errors
/// The shard has no leader.
pub async fn find_pins(client: &ClusterClient, session: SessionId) -> Result<Vec<u128>, Problem> {
    let leader = leader_of(client, client.cluster.router.shard_of(Target::Session(session)))?;
    let pins = ask(client, leader, &ThreadPinsRequest { session }).await?;
    Ok(pins.into_iter().map(|pin| pin.0).collect())
}

/// Answers a [`ThreadPinsRequest`].
/// # Errors
/// This node does not lead the session's shard.
pub async fn inspect_pins(node: &ClusterNode, session: SessionId) -> Result<Vec<SessionId>, Problem> {
    let state = inspect(node, InboundRequest { session, cid: String::new() }).await?;
    let thread = state.email.and_then(|email| email.thread);
    Ok(thread.into_iter().flat_map(|thread| thread.pins).map(SessionId).collect())
}

async fn find_once(client: &ClusterClient, request: &InboundRequest) -> Result<InboundState, Problem> {
    let leader = leader_of(client, client.cluster.router.shard_of(Target::Session(request.session)))?;
    ask(client, leader, request).await
}
