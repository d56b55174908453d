//! Refuses to start a copy of a data directory while its original runs, because both would vote as one replica.
//! Invariant: the check ends before any replica starts. If a partition hides the original, a peer later refuses the
//! link of one of the two processes, which then stops. A refused directory stays refused, so that an automatic restart
//! cannot take the other's place with an outdated log.

use super::{ClusterNode, StartError};
use crate::transport::DUPLICATE_TEXT;
use futures_util::future::join_all;
use proto::ids::NodeId;
use proto::log::command::NodeAddress;
use std::path::Path;
use std::time::Duration;

/// A peer that hangs delays the start by this time.
const CHECK_TIMEOUT: Duration = Duration::from_secs(2);

/// This file exists in a data directory whose node was refused as a duplicate.
const MARKER: &str = "duplicate";

pub(super) fn check_not_marked(data_dir: &Path) -> Result<(), StartError> {
    if data_dir.join(MARKER).exists() { Err(StartError::Duplicate) } else { Ok(()) }
}

impl ClusterNode {
    /// Asks all peers whether another process is connected to them as this node.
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
    use crate::node::test_cluster::TestCluster;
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
