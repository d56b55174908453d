//! Exposes the parsers of the admin API to the fuzz targets.
//! Invariant: the input is parsed into the same types that the routes use.

use super::accounts::{AgentsQuery, NewAgent, NewSite, SitesQuery};
use super::backups::NewBackup;
use super::drills::DrillBody;
use super::log::LogBody;
use super::move_session::MoveSession;
use super::nodes::{MoveBody, NodeStateBody};
use super::profile::{CpuQuery, HeapQuery};
use super::replicas::ReplicaState;
use super::sessions::SessionsQuery;
use super::settings::SettingBody;
use super::shards::LeaderBody;
use super::sockets::{Sockets, SocketsQuery};
use super::tokens::NewToken;
use actix_web::web::Query;
use node_base::http::paging::id_of;
use node_base::http::problem::Problem;
use node_base::settings::check;
use node_sockets::calls::agents::Seat;
use node_sockets::calls::session_list::SessionsResponse;
use node_sockets::calls::sessions::{SessionView, parse_session_id};
use proto::ids::{AgentId, NodeId, ReplicaId, SessionId, ShardId, SiteId, VisitorId};
use serde::de::DeserializeOwned;

/// Parses text as a query string, as path segments and as a password header, in the same way as the routes.
pub fn text(text: &str) {
    let _ = Query::<SessionsQuery>::from_query(text);
    let _ = Query::<SitesQuery>::from_query(text);
    let _ = Query::<AgentsQuery>::from_query(text);
    let _ = Query::<SocketsQuery>::from_query(text);
    let _ = Query::<CpuQuery>::from_query(text);
    let _ = Query::<HeapQuery>::from_query(text);
    let _ = parse_session_id(text);
    ids(text);
    let _ = super::guard::password_of(text);
    if let Some((name, value)) = text.split_once('=') {
        let _ = check(name, value);
    }
}

/// Checks that each ID has one spelling: an ID that parses must format back to the same text.
fn ids(text: &str) {
    fn one<T: std::str::FromStr + std::fmt::Display>(text: &str) {
        if let Ok(Some(id)) = id_of::<T>("after", Some(text)) {
            assert_eq!(id.to_string(), text);
        }
    }
    one::<AgentId>(text);
    one::<NodeId>(text);
    one::<ReplicaId>(text);
    one::<SessionId>(text);
    one::<ShardId>(text);
    one::<SiteId>(text);
    one::<VisitorId>(text);
}

/// Parses bytes as the body of every route, and as responses of other nodes.
pub fn json(bytes: &[u8]) {
    fn read<T: DeserializeOwned>(bytes: &[u8]) {
        let _ = serde_json::from_slice::<T>(bytes);
    }
    read::<NewSite>(bytes);
    read::<NewAgent>(bytes);
    read::<NewBackup>(bytes);
    read::<DrillBody>(bytes);
    read::<LogBody>(bytes);
    read::<MoveSession>(bytes);
    read::<NodeStateBody>(bytes);
    read::<MoveBody>(bytes);
    read::<SettingBody>(bytes);
    read::<LeaderBody>(bytes);
    read::<NewToken>(bytes);
    read::<Result<serde_json::Value, Problem>>(bytes);
    read::<SessionsResponse>(bytes);
    read::<SessionView>(bytes);
    read::<Vec<ReplicaState>>(bytes);
    read::<Seat>(bytes);
    read::<Sockets>(bytes);
}
