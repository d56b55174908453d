//! Lists the client sockets of a node.
//! Invariant: a page has a limited size.

use super::nodes::parse_node_id;
use actix_web::web::{Data, Json, Path, Query};
use node_base::http::paging::{LIMIT_MAX, limit};
use node_base::http::problem::Problem;
use node_base::peer_request::PeerRequest;
use node_services::app::App;
use node_services::http::extractors::Answer;
use node_services::http::route::Route;
use node_sockets::calls::ask::ask;
use node_sockets::connection::{Socket, Who};
use node_sockets::push::Hub;
use proto::log::command::Role;
use serde::{Deserialize, Serialize};
use std::time::UNIX_EPOCH;
use utoipa::{IntoParams, ToSchema};

pub(crate) fn routes() -> Vec<Route> {
    vec![Route::get(
        "/admin/v1/nodes/{node}/sockets",
        Role::Viewer,
        "nodes sockets",
        "List a node's client connections",
        list,
    )]
}

#[derive(Debug, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
pub struct SocketsQuery {
    /// Return the connections after this one. Use `next` from the previous page.
    #[param(minimum = 0, nullable = false)]
    after: Option<u64>,
    #[param(minimum = 1, maximum = 1000, nullable = false)]
    limit: Option<u32>,
}

/// The type of client on a connection.
#[derive(Debug, Clone, Copy, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "lowercase")]
pub enum SocketKind {
    /// Unknown, because the client has not sent `hello` yet.
    New,
    Visitor,
    Agent,
}

/// A client connection.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct SocketView {
    /// The connection's number. Numbering restarts at 1 when the node starts.
    pub socket: u64,
    pub kind: SocketKind,
    /// The visitor's or agent's id.
    pub who: Option<String>,
    /// When it was opened, in milliseconds since 1970.
    pub since_ms: u64,
    /// Number of sessions that the client is subscribed to.
    pub sessions: u32,
    /// Number of pending requests.
    pub requests: u32,
    /// Bytes queued for the client.
    pub waiting_bytes: u64,
}

#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct Sockets {
    pub sockets: Vec<SocketView>,
    /// Total number of connections on the node.
    pub count: u64,
    /// Pass this as `after` to get the next page. Null on the last page.
    pub next: Option<u64>,
}

/// A page of this node's sockets.
pub fn page(hub: &Hub, after: u64, limit: usize) -> Sockets {
    let limit = limit.min(LIMIT_MAX);
    let (mut found, count) = hub.sockets(after, limit + 1);
    let more = found.len() > limit;
    found.truncate(limit);
    let sockets: Vec<SocketView> = found.iter().map(|socket| view(socket)).collect();
    let next = sockets.last().map(|socket| socket.socket).filter(|_| more);
    Sockets { sockets, count: count as u64, next }
}

fn view(socket: &Socket) -> SocketView {
    let (who, sessions, requests, waiting) =
        socket.with(|state| (state.who, state.sessions.len(), state.in_flight(), state.frames.bytes()));
    let (kind, who) = match who {
        None => (SocketKind::New, None),
        Some(Who::Visitor { visitor, .. }) => (SocketKind::Visitor, Some(visitor.to_string())),
        Some(Who::Agent { agent, .. }) => (SocketKind::Agent, Some(agent.to_string())),
    };
    SocketView {
        socket: socket.number,
        kind,
        who,
        since_ms: socket.since.duration_since(UNIX_EPOCH).map_or(0, |since| since.as_millis() as u64),
        sessions: sessions as u32,
        requests: requests as u32,
        waiting_bytes: waiting as u64,
    }
}

async fn list(app: Data<App>, node: Path<String>, query: Query<SocketsQuery>) -> Answer<Sockets> {
    let node = parse_node_id(&app, &node)?;
    let limit = limit(query.limit)?;
    let after = query.after.unwrap_or(0);
    if after > i64::MAX as u64 {
        return Err(Problem::bad_request("after must be the `next` value of a previous response"));
    }
    Ok(Json(ask(&app, node, &SocketsRequest { after, limit }).await?))
}

/// Requests a page of a node's sockets.
#[derive(Debug, Serialize, Deserialize)]
pub struct SocketsRequest {
    pub after: u64,
    pub limit: usize,
}

impl PeerRequest for SocketsRequest {
    const NAME: &str = "sockets";
    type Response = Sockets;
}
