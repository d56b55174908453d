//! Reads an agent's state and logins at the leader of the agent's shard.

use crate::calls::shards::{local_shard, read_as_leader};
use cluster::node::ClusterNode;
use node_base::http::problem::Problem;
use node_base::peer_request::PeerRequest;
use node_base::util::secrets::same_hash;
use proto::ids::AgentId;
use proto::log::command::{Target, TokenHash};
use proto::model::agent::login_name;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// An agent's state, as stored in the agent's shard.
#[derive(Debug, Serialize, Deserialize)]
pub struct Seat {
    pub online: bool,
    /// Number of open conversations.
    pub open: usize,
    /// Whether the agent has ever logged in. Releases before 0.4.0 do not send it.
    #[serde(default)]
    pub has_logged_in: bool,
}

/// Reads an agent at the leader of the agent's shard. An agent who never logged in is offline and has no conversations.
/// # Errors
/// This node does not lead that shard.
pub async fn seat(node: &ClusterNode, agent: AgentId) -> Result<Seat, Problem> {
    let shard = local_shard(node, Target::Agent(agent), "agent")?;
    let view = read_as_leader(&shard, "agent", |state, rows| state.agent(rows, agent)).await?;
    let has_logged_in = view.is_some();
    let (online, open) = view.map_or((false, 0), |view| (view.online, view.open.len()));
    Ok(Seat { online, open, has_logged_in })
}

/// One of your own logins.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct LoginView {
    /// The ID of the login. Use it to revoke the login.
    #[schema(example = "5f0c9a3be1d24c77")]
    pub login: String,
    /// The browser or client that signed in, as reported by the client. May be empty.
    pub device: String,
    /// When the login was created, in milliseconds since 1970; null for logins from older versions.
    pub created_ms: Option<u64>,
    /// When the login was last used, in milliseconds since 1970, precise to the hour.
    pub used_ms: Option<u64>,
    /// True for the login that sent this request.
    #[serde(default)]
    pub current: bool,
}

#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct Logins {
    /// Your logins, oldest first.
    pub logins: Vec<LoginView>,
}

pub fn name_of(token: &TokenHash) -> String {
    format!("{:016x}", login_name(token))
}

/// Reads an agent's logins at the leader of the agent's shard.
/// # Errors
/// This node does not lead that shard.
pub async fn local_logins(node: &ClusterNode, agent: AgentId) -> Result<Logins, Problem> {
    let shard = local_shard(node, Target::Agent(agent), "agent")?;
    let view = read_as_leader(&shard, "agent", |state, rows| state.agent(rows, agent)).await?;
    let Some(view) = view else { return Ok(Logins { logins: Vec::new() }) };
    let login = |token: &TokenHash| {
        let known = view.logins.iter().find(|login| same_hash(&login.token, token));
        LoginView {
            login: name_of(token),
            device: known.map(|login| login.device.clone()).unwrap_or_default(),
            created_ms: known.map(|login| login.created_at_ms),
            used_ms: known.map(|login| login.seen_ms),
            current: false,
        }
    };
    Ok(Logins { logins: view.tokens.iter().map(login).collect() })
}

/// Asks whether an agent is online, and how many conversations they have.
#[derive(Debug, Serialize, Deserialize)]
pub struct SeatRequest {
    pub agent: AgentId,
}

impl PeerRequest for SeatRequest {
    const NAME: &str = "seat";
    type Response = Seat;
}

/// Requests an agent's logins.
#[derive(Debug, Serialize, Deserialize)]
pub struct LoginsRequest {
    pub agent: AgentId,
}

impl PeerRequest for LoginsRequest {
    const NAME: &str = "logins";
    type Response = Logins;
}
