//! Finds out whether a visitor has a page open, on any node.
//! Invariant: a node that does not answer counts as having no open page, because it has most likely failed.

use cluster::node::ClusterNode;
use node_base::peer_request::PeerRequest;
use node_sockets::calls::ask::ask_every_node;
use node_sockets::push::Hub;
use proto::ids::SessionId;
use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// Whether the visitor has a socket open on this node.
pub fn on_this_node(hub: &Hub, session: SessionId) -> bool {
    hub.has_visitor(session)
}

/// Whether the visitor has a socket open on any node.
pub async fn anywhere(hub: &Hub, node: &Arc<ClusterNode>, session: SessionId) -> bool {
    if on_this_node(hub, session) {
        return true;
    }
    ask_every_node(node, &PresenceRequest { session }).await.contains(&true)
}

/// Asks whether a visitor has a page open on a node.
#[derive(Debug, Serialize, Deserialize)]
pub struct PresenceRequest {
    pub session: SessionId,
}

impl PeerRequest for PresenceRequest {
    const NAME: &str = "present";
    type Response = bool;
}
