//! Reads a customer at the leader of their shard.

use super::inbox::peek;
use crate::calls::sessions::SessionState;
use crate::calls::shards::{local_shard, read_as_leader, unreadable};
use crate::site::desk::ChannelName;
use cluster::node::ClusterNode;
use node_base::http::problem::Problem;
use node_base::peer_request::PeerRequest;
use proto::ids::{SessionId, ShardId, SiteId, VisitorId};
use proto::log::command::Target;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::sync::Arc;
use utoipa::ToSchema;

/// The visitor attributes that every site has.
pub const DETAILS: [&str; 3] = ["name", "email", "phone"];
/// How many customers are read while a shard's state is locked.
pub const BATCH_MAX: usize = 32;
/// How many sessions per shard a search by prefix reads. IDs are hashes, so this is enough for eight million.
const PREFIX_SCAN_MAX: usize = 256;

/// A visitor with their contact details. A detail that agents or the site have set takes precedence over one that the
/// visitor entered.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct Customer {
    #[schema(value_type = String)]
    pub session: SessionId,
    #[schema(value_type = String)]
    pub visitor: VisitorId,
    /// The customer's user ID on your site.
    pub user: Option<String>,
    pub name: Option<String>,
    pub email: Option<String>,
    pub phone: Option<String>,
    /// Whether the customer's identity is verified.
    pub identified: bool,
    /// The other visitor attributes.
    pub attributes: BTreeMap<String, String>,
    pub channel: ChannelName,
    pub state: SessionState,
    /// The number of conversations so far.
    pub conversations: u64,
    /// The time of the last activity, in milliseconds since 1970.
    pub at_ms: u64,
    /// When the customer's block ends, in milliseconds since 1970.
    pub blocked_until_ms: Option<u64>,
}

impl Customer {
    pub fn of(session: SessionId, mut customer: chat::Customer) -> Customer {
        let user = customer.attributes.remove("user");
        customer.attributes.retain(|name, _| !DETAILS.contains(&name.as_str()));
        Customer {
            session,
            visitor: customer.visitor,
            user,
            name: customer.name,
            email: customer.email,
            phone: customer.phone,
            identified: customer.is_identified,
            attributes: customer.attributes,
            channel: ChannelName::of(customer.channel),
            state: customer.standing.into(),
            conversations: customer.conversations,
            at_ms: customer.last_ms,
            blocked_until_ms: customer.blocked_ms,
        }
    }
}

/// Reads a customer at the leader of their shard, with the session that they were merged into.
/// # Errors
/// This node does not lead the shard, or there is no such customer.
pub async fn inspect(
    node: &Arc<ClusterNode>,
    site: SiteId,
    session: SessionId,
) -> Result<(Customer, Option<SessionId>), Problem> {
    let shard = local_shard(node, Target::Session(session), "session")?;
    let customer = read_as_leader(&shard, "session", |state, rows| state.customer(rows, site, session)).await?;
    let customer = customer.ok_or_else(|| Problem::not_found("no such session"))?;
    let merged_into = customer.merged_into;
    Ok((Customer::of(session, customer), merged_into))
}

/// Requests a customer, and the session that they were merged into.
#[derive(Debug, Serialize, Deserialize)]
pub struct CustomerRequest {
    pub site: SiteId,
    pub session: SessionId,
}

impl PeerRequest for CustomerRequest {
    const NAME: &str = "customer";
    type Response = (Customer, Option<SessionId>);
}

/// Requests up to [`BATCH_MAX`] customers of one shard, each with the session that they were merged into. Version 7.
#[derive(Debug, Serialize, Deserialize)]
pub struct CustomerBatchRequest {
    pub site: SiteId,
    pub sessions: Vec<SessionId>,
}

impl PeerRequest for CustomerBatchRequest {
    const NAME: &str = "customer_batch";
    type Response = Vec<(Customer, Option<SessionId>)>;
}

/// Like [`inspect`], with one confirmation of leadership for all sessions. Those that do not exist are left out.
/// # Errors
/// This node does not lead the shard.
pub async fn inspect_batch(
    node: &ClusterNode,
    request: CustomerBatchRequest,
) -> Result<Vec<(Customer, Option<SessionId>)>, Problem> {
    let Some(&first) = request.sessions.first() else { return Ok(Vec::new()) };
    let shard = local_shard(node, Target::Session(first), "session")?;
    let read = read_as_leader(&shard, "session", |state, rows| {
        let mut found = Vec::new();
        for &session in request.sessions.iter().take(BATCH_MAX) {
            if let Some(customer) = state.customer(rows, request.site, session)? {
                let merged_into = customer.merged_into;
                found.push((Customer::of(session, customer), merged_into));
            }
        }
        Ok(found)
    });
    read.await
}

/// Requests the time of the last activity of each of these sessions, which are in one shard. It is `None` for a session
/// that has no conversation or is completely erased. Version 7.
#[derive(Debug, Serialize, Deserialize)]
pub struct SessionTimesRequest {
    pub site: SiteId,
    pub sessions: Vec<SessionId>,
}

impl PeerRequest for SessionTimesRequest {
    const NAME: &str = "session_times";
    type Response = Vec<Option<u64>>;
}

/// Confirms leadership once, and unlocks the shard's state after each [`BATCH_MAX`] sessions.
/// # Errors
/// This node does not lead the shard.
pub async fn inspect_times(node: &ClusterNode, request: SessionTimesRequest) -> Result<Vec<Option<u64>>, Problem> {
    let Some(&first) = request.sessions.first() else { return Ok(Vec::new()) };
    let shard = local_shard(node, Target::Session(first), "session")?;
    read_as_leader(&shard, "session", |_, _| Ok(())).await?;
    let mut times = Vec::new();
    for batch in request.sessions.chunks(BATCH_MAX) {
        let read = shard.peek(|state, rows| {
            let last_ms = |session: &SessionId| state.customer_last_ms(rows, request.site, *session);
            batch.iter().map(last_ms).collect::<Result<Vec<_>, _>>()
        });
        times.extend(read.map_err(|error| unreadable(&shard, &error))?);
    }
    Ok(times)
}

/// Asks which of these sessions match the words of a search.
#[derive(Debug, Serialize, Deserialize)]
pub struct MatchesRequest {
    pub site: SiteId,
    pub words: Vec<String>,
    pub sessions: Vec<SessionId>,
}

impl PeerRequest for MatchesRequest {
    const NAME: &str = "customer_matches";
    type Response = Vec<SessionId>;
}

/// The matching sessions in the shards that this node leads.
/// # Errors
/// Rows cannot be read.
pub fn local_matches(node: &ClusterNode, request: &MatchesRequest) -> Result<Vec<SessionId>, Problem> {
    let mut found = Vec::new();
    for shard in node.router.led() {
        for &session in &request.sessions {
            if node.router.shard_of(Target::Session(session)) == shard.id
                && peek(&shard, |state, rows| state.matches_search(rows, request.site, session, &request.words))?
            {
                found.push(session);
            }
        }
    }
    Ok(found)
}

/// Asks for the site's sessions whose IDs start with these four hexadecimal digits.
#[derive(Debug, Serialize, Deserialize)]
pub struct SessionPrefixRequest {
    pub site: SiteId,
    pub prefix: u16,
}

impl PeerRequest for SessionPrefixRequest {
    const NAME: &str = "sessions_by_prefix";
    type Response = Vec<SessionId>;
}

/// The sessions with the prefix that had a conversation, in the shards that this node leads.
/// # Errors
/// Rows cannot be read.
pub fn local_with_prefix(node: &ClusterNode, request: &SessionPrefixRequest) -> Result<Vec<SessionId>, Problem> {
    let shift = u128::BITS - u16::BITS;
    let prefix = u128::from(request.prefix);
    let after = (prefix << shift).checked_sub(1).map(SessionId);
    let is_wanted = |one: &chat::SessionSummary| one.session.0 >> shift == prefix;
    let mut found = Vec::new();
    for shard in node.router.led() {
        let page = peek(&shard, |state, rows| state.find_sessions(rows, after, PREFIX_SCAN_MAX, is_wanted))?;
        for session in page.sessions.iter().map(|one| one.session) {
            let customer = peek(&shard, |state, rows| state.customer(rows, request.site, session))?;
            if customer.is_some_and(|customer| customer.conversations > 0 && !customer.is_erased) {
                found.push(session);
            }
        }
    }
    Ok(found)
}

/// Asks which shards have entered their older sessions into the directories.
#[derive(Debug, Serialize, Deserialize)]
pub struct DirectoryScanRequest;

impl PeerRequest for DirectoryScanRequest {
    const NAME: &str = "directory_scan";
    type Response = Vec<(ShardId, bool)>;
}

/// The shards that this node leads, each with whether its scan is complete.
/// # Errors
/// Rows cannot be read.
pub fn local_scans(node: &ClusterNode) -> Result<Vec<(ShardId, bool)>, Problem> {
    let mut found = Vec::new();
    for shard in node.router.led() {
        // A shard reaches a new version later than the cluster, and shows its earlier scan until then.
        let is_current = shard.version() >= node.version();
        found.push((shard.id, is_current && peek(&shard, |state, rows| state.is_directory_scanned(rows))?));
    }
    Ok(found)
}
