//! Refuses a copy of a data directory that runs beside its original, or that is older than the original's last start.
//! Either would vote without the entries that the original has acknowledged.
//! Invariant: the check ends before any replica starts. If no peer is reachable then, one later refuses the link, and
//! the node stops. A refused directory stays refused, so that an automatic restart cannot take the original's place.

use super::{ClusterNode, StartError};
use crate::transport::DUPLICATE_TEXT;
use futures_util::future::join_all;
use proto::ids::NodeId;
use proto::log::command::NodeAddress;
use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

/// A peer that hangs delays the start by this time.
const CHECK_TIMEOUT: Duration = Duration::from_secs(2);

/// This file exists in a data directory whose node was refused as a duplicate.
const MARKER: &str = "duplicate";

/// Has a line for each peer, with its ID and the incarnation that it last connected with.
const INCARNATIONS: &str = "peer-incarnations";

/// The last incarnation of each peer.
pub(super) type Incarnations = BTreeMap<NodeId, u64>;

/// Identifies a process: the upper half counts the node's starts, and the lower half is random. Release 0.3.0 and
/// earlier leave the upper half at zero.
pub(super) fn new_incarnation(starts: u64) -> Result<u64, StartError> {
    Ok(starts << 32 | u64::from(super::start::random_u128()? as u32))
}

/// A missing or damaged file only disables the check until each peer has connected again.
pub(super) fn load_incarnations(data_dir: &Path) -> Incarnations {
    let text = std::fs::read_to_string(data_dir.join(INCARNATIONS)).unwrap_or_default();
    let fields = text.lines().filter_map(|line| line.split_once(' '));
    fields.filter_map(|(node, incarnation)| Some((NodeId(node.parse().ok()?), incarnation.parse().ok()?))).collect()
}

pub(super) fn check_not_marked(data_dir: &Path) -> Result<(), StartError> {
    if data_dir.join(MARKER).exists() { Err(StartError::Duplicate) } else { Ok(()) }
}

impl ClusterNode {
    /// Asks all peers whether they know another process with this node's identity and the same or a later start.
    pub(super) async fn check_not_running(&self, peers: &[(NodeId, NodeAddress)]) -> Result<(), StartError> {
        let requests = peers.iter().map(|(node, address)| self.transport.fetch_refusal_reason(*node, &address.peer));
        let refusals = join_all(requests.map(|request| tokio::time::timeout(CHECK_TIMEOUT, request))).await;
        if refusals.into_iter().flatten().flatten().any(|reason| reason == DUPLICATE_TEXT) {
            self.stop_as_duplicate();
            self.stop().await;
            return Err(StartError::Duplicate);
        }
        Ok(())
    }

    /// Whether a peer has already connected from the same or a later start of its data directory.
    pub(super) fn is_older_copy(&self, node: NodeId, incarnation: u64) -> bool {
        let is_newer = |last: &u64| *last != incarnation && (1..=last >> 32).contains(&(incarnation >> 32));
        self.peer_incarnations.lock().get(&node).is_some_and(is_newer)
    }

    pub(super) fn record_incarnation(&self, node: NodeId, incarnation: u64) {
        self.peer_incarnations.lock().insert(node, incarnation);
        self.incarnations_changed.notify_one();
    }

    pub(super) async fn save_incarnations_loop(self: Arc<Self>) {
        let mut saved = load_incarnations(&self.data_dir);
        while self.stop.run_until_cancelled(self.incarnations_changed.notified()).await.is_some() {
            let (dir, current) = (self.data_dir.clone(), self.peer_incarnations.lock().clone());
            if current == saved {
                continue;
            }
            let text: String =
                current.iter().map(|(node, incarnation)| format!("{} {incarnation}\n", node.0)).collect();
            match super::on_disk(move || crate::atomic_file::replace(&dir, INCARNATIONS, &[text.as_bytes()])).await {
                Ok(()) => saved = current,
                Err(error) => tracing::error!(%error, "failed to save the incarnations of peers"),
            }
        }
    }

    pub(super) fn stop_as_duplicate(&self) {
        if let Err(error) = crate::atomic_file::replace(&self.data_dir, MARKER, &[]) {
            tracing::error!(%error, "failed to mark the data directory as a duplicate");
        }
        self.request_shutdown(&StartError::Duplicate.to_string());
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::node::test_cluster::{SHARD, TestCluster};
    use crate::node::test_node::until;

    /// Returns three running nodes, and the number of a machine with a copy of node `number`.
    async fn with_copy_of(number: usize) -> (TestCluster, usize) {
        let mut cluster = TestCluster::start(3).await;
        cluster.stop(number).await;
        let copy = cluster.copy_machine(number);
        cluster.run(number).await.unwrap();
        let is_connected = || cluster.nodes().all(|node| node.unreachable_nodes().is_empty()).then_some(());
        until("all nodes are connected", is_connected).await;
        (cluster, copy)
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn a_copy_of_a_running_node_does_not_start() {
        for number in 1..=3 {
            let (mut cluster, copy) = with_copy_of(number).await;
            assert!(matches!(cluster.run(copy).await, Err(StartError::Duplicate)), "a copy of node {number}");
            cluster.write(20).await;
            assert!(cluster.nodes().all(|node| node.watch_shutdown().borrow().is_none()));
            cluster.stop(number).await;
            assert!(matches!(cluster.run(copy).await, Err(StartError::Duplicate)), "the copy replaced node {number}");
        }
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn an_older_copy_cannot_form_a_majority_with_a_node_that_is_behind() {
        for number in [1, 3] {
            let (mut cluster, copy) = with_copy_of(number).await;
            cluster.write(20).await;
            cluster.stop(2).await;
            cluster.write(20).await;
            cluster.stop(1).await;
            cluster.stop(3).await;
            cluster.run(copy).await.unwrap();
            cluster.run(2).await.unwrap();
            until("the copy stops", || cluster.node(copy).watch_shutdown().borrow().clone()).await;
            assert!(cluster.leader(SHARD).is_none(), "a copy of node {number} took part in an election");
        }
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn a_follower_whose_disk_was_rolled_back_catches_up() {
        let mut cluster = TestCluster::start(3).await;
        let number = (1..=3).rfind(|number| Some(*number) != cluster.leader(SHARD).map(|(leader, _)| leader)).unwrap();
        cluster.stop(number).await;
        let copy = cluster.copy_machine(number);
        cluster.run(number).await.unwrap();
        cluster.write(50).await;
        cluster.stop(number).await;
        // Like a snapshot of a running machine, this keeps the count of starts.
        cluster.machines[number - 1].engine = cluster.machines[copy - 1].engine.clone();
        cluster.run(number).await.unwrap();
        until("the follower has caught up", || cluster.node(number).has_caught_up().then_some(())).await;
        cluster.write(20).await;
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn a_copy_stops_when_its_silent_original_responds_again() {
        for number in [1, 3] {
            let (mut cluster, copy) = with_copy_of(number).await;
            cluster.node(number).transport.peers().iter().for_each(|peer| peer.pause(CHECK_TIMEOUT));
            // On a slow machine, the pause ends before the check.
            if cluster.run(copy).await.is_ok() {
                until("the copy stops", || cluster.node(copy).watch_shutdown().borrow().clone()).await;
            }
            assert!(check_not_marked(cluster.machines[copy - 1].dir.path()).is_err());
            assert_eq!(*cluster.node(number).watch_shutdown().borrow(), None);
        }
    }
}
