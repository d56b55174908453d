//! The peer requests that collect the cluster status from each node.

use cluster::node::ClusterNode;
use node_base::peer_request::PeerRequest;
use node_base::telemetry::warnings::{self, Warning};
use node_bots::encoder::EncoderStatus;
use node_listeners::https::HttpsStatus;
use proto::ids::NodeId;
use proto::version::Feature;
use serde::{Deserialize, Serialize};

/// Requests a node's warnings with their causes.
#[derive(Debug, Serialize, Deserialize)]
pub struct WarningsRequest;

impl WarningsRequest {
    /// Omits the warnings that a node of the previous release could not decode.
    pub fn answer(&self, node: &ClusterNode) -> Vec<Warning> {
        let mut all = warnings::all();
        all.retain(|warning| !matches!(warning, Warning::ArchiveLost { .. }) || node.has(Feature::LostObjectWarning));
        all
    }
}

impl PeerRequest for WarningsRequest {
    const NAME: &str = "warning_causes";
    type Response = Vec<Warning>;
}

/// Requests a sentence about each broken mailbox that a node polls.
#[derive(Debug, Serialize, Deserialize)]
pub struct BrokenMailboxesRequest;

impl PeerRequest for BrokenMailboxesRequest {
    const NAME: &str = "broken_mailboxes";
    type Response = Vec<String>;
}

/// Requests the encoder that a node has loaded.
#[derive(Debug, Serialize, Deserialize)]
pub struct EncoderRequest;

impl PeerRequest for EncoderRequest {
    const NAME: &str = "encoder";
    type Response = EncoderStatus;
}

/// Requests the HTTPS certificate that a node serves.
#[derive(Debug, Serialize, Deserialize)]
pub struct HttpsRequest;

impl PeerRequest for HttpsRequest {
    const NAME: &str = "https";
    type Response = Option<HttpsStatus>;
}

/// Requests the peers that a node cannot reach.
#[derive(Debug, Serialize, Deserialize)]
pub struct UnreachablePeersRequest;

impl PeerRequest for UnreachablePeersRequest {
    const NAME: &str = "unheard";
    type Response = Vec<NodeId>;
}
