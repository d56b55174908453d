//! Asks the other nodes what a shard's leader must know before it sends an email, or gives one up.
//! Invariant: a node that does not answer may have a built-in account, and an unfinished scan.

use cluster::node::ClusterNode;
use node_base::peer_request::PeerRequest;
use node_sockets::calls::ask::{ask_reachable, members};
use parking_lot::Mutex;
use proto::ids::ShardId;
use proto::version::Feature;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::time::Duration;

const RESPONSE_TIMEOUT: Duration = Duration::from_secs(2);

/// The shards whose sessions have reported their unsubscriptions from format 6 to the directories.
static SCANNED: Mutex<BTreeSet<ShardId>> = Mutex::new(BTreeSet::new());

#[derive(Debug, Serialize, Deserialize)]
pub struct SendingRequest;

#[derive(Debug, Serialize, Deserialize)]
pub struct Sending {
    /// Whether the node has `--smtp-url`.
    has_built_in: bool,
    /// The shards that it leads, if their scan for version 7 is complete.
    scanned: Vec<ShardId>,
}

impl PeerRequest for SendingRequest {
    const NAME: &str = "sending";
    type Response = Sending;
}

/// Answers a [`SendingRequest`]. It may read from the disk.
pub fn local(node: &ClusterNode, has_built_in: bool) -> Sending {
    // A shard reaches version 7 later than the cluster, and shows its earlier scan until then.
    let is_scanned = |state: &mut chat::Shard, rows: &dyn chat::Rows| {
        Feature::Outbox.is_in(state.version()) && state.is_directory_scanned(rows).unwrap_or(false)
    };
    let scanned = node.router.led().filter(|shard| shard.peek(is_scanned)).map(|shard| shard.id).collect();
    Sending { has_built_in, scanned }
}

/// Whether the directories have every unsubscription. One from format 6 may be in a session of any shard.
pub(super) fn knows_unsubscriptions(node: &ClusterNode) -> bool {
    SCANNED.lock().len() >= node.shards as usize
}

/// Does nothing once [`knows_unsubscriptions`] is true.
pub(super) async fn check_scans(node: &ClusterNode) {
    if node.has(Feature::Outbox) && !knows_unsubscriptions(node) {
        let responses = ask_reachable(node, &SendingRequest, RESPONSE_TIMEOUT).await;
        SCANNED.lock().extend(responses.into_iter().flat_map(|(_, sending)| sending.scanned));
    }
}

pub(super) async fn may_have_built_in(node: &ClusterNode) -> bool {
    let responses = ask_reachable(node, &SendingRequest, RESPONSE_TIMEOUT).await;
    responses.len() < members(node).len() || responses.iter().any(|(_, sending)| sending.has_built_in)
}
