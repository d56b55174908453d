//! Refuses an upload when the disk of any node that would store it is almost full.
//! Invariant: files never take the disk space that messages need, in any mode of the rate limits.

use super::storage_quota::disk_full;
use crate::calls::ask::ask_reachable;
use crate::push::Hub;
use cluster::meta::MetaState;
use cluster::node::ClusterNode;
use node_base::http::problem::Problem;
use node_base::peer_request::PeerRequest;
use node_base::telemetry::warnings::is_disk_almost_full;
use proto::ids::{NodeId, SessionId, ShardId};
use proto::log::command::Target;
use serde::{Deserialize, Serialize};
use std::sync::Weak;
use std::time::Duration;

/// Time between two rounds of requests, and the timeout of each.
const INTERVAL: Duration = Duration::from_secs(2);

/// Checks that the replicas of the session's shard have room for a file.
/// # Errors
/// 507: a disk is almost full.
pub fn check(hub: &Hub, node: &ClusterNode, session: SessionId) -> Result<(), Problem> {
    let mut full = hub.storage_quotas.full_peers.lock().clone();
    full.extend(is_disk_almost_full().then_some(node.me));
    let shard = node.router.shard_of(Target::Session(session));
    if !full.is_empty() && node.with_meta(|state| has_replica_on(state, shard, &full)) != Some(false) {
        return Err(disk_full());
    }
    Ok(())
}

fn has_replica_on(state: &MetaState, shard: ShardId, nodes: &[NodeId]) -> bool {
    state.replicas.values().any(|row| row.shard == shard && !row.retired && nodes.contains(&row.node))
}

/// Asks the other nodes about their disks, until the node stops. A node that is down stores nothing, so it does not
/// count. For a node that is only slow, its last response still applies.
pub async fn watch(hub: Weak<Hub>) {
    loop {
        tokio::time::sleep(INTERVAL).await;
        let Some((hub, node)) = hub.upgrade().and_then(|hub| hub.node().map(|node| (hub, node))) else { return };
        let responses = ask_reachable(&node, &DiskFullRequest, INTERVAL).await;
        let mut full = hub.storage_quotas.full_peers.lock().clone();
        full.retain(|peer| node.is_reachable(*peer) && responses.iter().all(|(from, _)| from != peer));
        full.extend(responses.iter().filter(|(from, is_full)| *is_full && *from != node.me).map(|(from, _)| *from));
        *hub.storage_quotas.full_peers.lock() = full;
    }
}

/// Requests whether a node's disk is almost full.
#[derive(Debug, Serialize, Deserialize)]
pub struct DiskFullRequest;

impl PeerRequest for DiskFullRequest {
    const NAME: &str = "disk_full";
    type Response = bool;
}

#[cfg(test)]
mod tests {
    use super::*;
    use cluster::meta::ReplicaRow;
    use proto::ids::ReplicaId;

    #[test]
    fn only_the_disks_of_a_shards_current_replicas_count() {
        let mut state = MetaState::default();
        for (id, shard, node, retired) in [(1, 1, 1, false), (2, 1, 2, true), (3, 2, 3, false)] {
            let row = ReplicaRow { shard: ShardId(shard), node: NodeId(node), founder: false, retired, leaving: false };
            state.replicas.insert(ReplicaId(id), row);
        }
        let is_refused = |node| has_replica_on(&state, ShardId(1), &[NodeId(node)]);
        assert_eq!([1, 2, 3, 4].map(is_refused), [true, false, false, false]);
    }
}
