//! Refuses a copy of a data directory that runs beside its original, or that is older than the original. Either would
//! vote without the entries that the original has acknowledged.
//!
//! While a node has a link, it regularly stores a higher generation and then announces it. A process that starts with
//! a lower generation than its peers have stored runs from a copy or a disk snapshot.
//! A snapshot that is too recent for this check is handled by `origin` and `raft::log_floor`.
//! Invariant: the check ends before any replica starts. If no peer is reachable then, one later refuses the link, and
//! the node stops. A refused directory stays refused, so that an automatic restart cannot take the original's place.

use super::{ClusterNode, StartError};
use crate::atomic_file;
use crate::transport::{DUPLICATE_TEXT, Incarnation, Lane, MessageKind};
use futures_util::future::join_all;
use proto::ids::{META_SHARD, NodeId};
use proto::log::command::NodeAddress;
use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

/// Timeout for the check at startup. An unresponsive peer delays the start by this long.
const CHECK_TIMEOUT: Duration = Duration::from_secs(2);
/// A snapshot is recognized as outdated if its node has run for twice this time afterward.
const GENERATION_INTERVAL: Duration = Duration::from_secs(5);

/// This file exists in a data directory whose node was refused as a duplicate.
const MARKER: &str = "duplicate";
/// This file has one line per node, including this one, with the node's ID and latest incarnation.
const INCARNATIONS: &str = "incarnations";

/// The latest incarnation of each node.
pub(super) type Incarnations = BTreeMap<NodeId, Incarnation>;

/// Reads the stored incarnations, and gives the node `me` a new one with its stored generation. If no generation is
/// stored, the age of the data is unknown, so the node gets the lowest generation. `process` is random, and the same
/// for all links of one start.
pub(super) fn load_incarnations(data_dir: &Path, me: NodeId, process: u32) -> Result<Incarnations, StartError> {
    let text = atomic_file::read(data_dir, INCARNATIONS)?.unwrap_or_default();
    let parse = |line: &str| {
        let (node, incarnation) = line.split_once(' ')?;
        Some((NodeId(node.parse().ok()?), Incarnation(incarnation.parse().ok()?)))
    };
    let mut all: Incarnations = String::from_utf8_lossy(&text).lines().filter_map(parse).collect();
    let generation = all.get(&me).map_or(1, |own| own.generation());
    all.insert(me, Incarnation(generation << 32 | u64::from(process)));
    Ok(all)
}

pub(super) fn check_not_marked(data_dir: &Path) -> Result<(), StartError> {
    if data_dir.join(MARKER).exists() { Err(StartError::Duplicate) } else { Ok(()) }
}

impl ClusterNode {
    /// Asks all peers whether they know another process of this node that is running or had newer data.
    pub(super) async fn check_not_duplicate(&self, peers: &[(NodeId, NodeAddress)]) -> Result<(), StartError> {
        let requests = peers.iter().map(|(node, address)| self.transport.fetch_refusal_reason(*node, &address.peer));
        let refusals = join_all(requests.map(|request| tokio::time::timeout(CHECK_TIMEOUT, request))).await;
        if refusals.into_iter().flatten().flatten().any(|reason| reason == DUPLICATE_TEXT) {
            self.stop_as_duplicate();
            self.stop().await;
            return Err(StartError::Duplicate);
        }
        Ok(())
    }

    /// Whether another process of a peer has announced a later generation than `started`.
    pub(super) fn is_older_copy(&self, node: NodeId, started: Incarnation) -> bool {
        let is_newer = |last: &Incarnation| !last.is_same_process(started) && started.generation() < last.generation();
        self.incarnations.lock().get(&node).is_some_and(is_newer)
    }

    pub(super) fn record_incarnation(&self, node: NodeId, latest: Incarnation) {
        self.incarnations.lock().insert(node, latest);
    }

    /// Stores this node's next generation together with those of its peers, and then announces it. An isolated node
    /// keeps its generation, so that a copy cannot overtake its original by running alone.
    pub(super) async fn advance_generation_loop(self: Arc<Self>) {
        let mut saved = self.incarnations.lock().clone();
        loop {
            let wait = tokio::time::timeout(GENERATION_INTERVAL, self.link_opened.notified());
            let is_stopping = self.stop.run_until_cancelled(wait).await.is_none();
            let mut all = self.incarnations.lock().clone();
            if !is_stopping && self.transport.peers().iter().any(|peer| peer.is_up()) {
                all.entry(self.me).and_modify(|own| *own = own.next_generation());
            }
            if all != saved && self.save_incarnations(&all).await {
                self.announce_incarnation(all[&self.me]);
                saved = all;
            }
            if is_stopping {
                return;
            }
        }
    }

    /// Saves the incarnations, and returns whether the write succeeded.
    async fn save_incarnations(&self, all: &Incarnations) -> bool {
        let text: String = all.iter().map(|(node, incarnation)| format!("{} {}\n", node.0, incarnation.0)).collect();
        let dir = self.data_dir.clone();
        let saved = super::on_disk(move || atomic_file::save_bytes(&dir, INCARNATIONS, text.as_bytes())).await;
        saved.inspect_err(|error| tracing::warn!(%error, "failed to save the incarnations of the nodes")).is_ok()
    }

    fn announce_incarnation(&self, own: Incarnation) {
        self.record_incarnation(self.me, own);
        self.transport.set_incarnation(own.0);
        for peer in self.transport.peers() {
            // If the link is down, the next generation is announced when it is up again.
            let _ = peer.send(Lane::Control, MessageKind::Incarnation, META_SHARD.0, own.0, |_| {});
        }
    }

    pub(super) fn stop_as_duplicate(&self) {
        if let Err(error) = atomic_file::replace(&self.data_dir, MARKER, &[]) {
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

    /// Like `with_copy_of`, but the copy's generation does not reveal it.
    async fn with_current_copy_of(number: usize) -> (TestCluster, usize) {
        let (cluster, copy) = with_copy_of(number).await;
        let line = format!("{number} {}", 1_u64 << 60);
        atomic_file::save_bytes(cluster.machines[copy - 1].dir.path(), INCARNATIONS, line.as_bytes()).unwrap();
        (cluster, copy)
    }

    /// Waits until all nodes know a later generation of node `number` than the machine `copy` has.
    async fn wait_until_outdated(cluster: &TestCluster, number: usize, copy: usize) {
        let id = NodeId(number as u32);
        let started = load_incarnations(cluster.machines[copy - 1].dir.path(), id, 0).unwrap()[&id];
        until("the copy is outdated", || cluster.nodes().all(|node| node.is_older_copy(id, started)).then_some(()))
            .await;
    }

    /// Stops all nodes, so that node 2 lacks entries that only nodes 1 and 3 have.
    async fn stop_with_node_2_behind(cluster: &mut TestCluster) {
        cluster.write(20).await;
        cluster.stop(2).await;
        cluster.write(20).await;
        cluster.stop(1).await;
        cluster.stop(3).await;
    }

    async fn assert_refused_by_node_2(cluster: &mut TestCluster, copy: usize) {
        cluster.run(copy).await.unwrap();
        cluster.run(2).await.unwrap();
        until("the copy stops", || cluster.node(copy).watch_shutdown().borrow().clone()).await;
        assert!(cluster.leader(SHARD).is_none(), "the copy took part in an election");
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn a_copy_of_a_running_node_does_not_start() {
        for number in 1..=3 {
            let (mut cluster, copy) = with_current_copy_of(number).await;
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
            wait_until_outdated(&cluster, number, copy).await;
            stop_with_node_2_behind(&mut cluster).await;
            // The copy now starts more often than its original has.
            for _ in 0..3 {
                cluster.run(copy).await.unwrap();
                cluster.stop(copy).await;
            }
            assert_refused_by_node_2(&mut cluster, copy).await;
        }
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn a_snapshot_of_a_running_node_cannot_form_a_majority_with_a_node_that_is_behind() {
        let (mut cluster, copy) = with_copy_of(3).await;
        for file in ["identity", INCARNATIONS] {
            let [from, to] = [3, copy].map(|number| cluster.machines[number - 1].dir.path().join(file));
            std::fs::copy(from, to).unwrap();
        }
        wait_until_outdated(&cluster, 3, copy).await;
        // The snapshot is newer than the original's start, but the original must still count as the newer one.
        let snapshot = load_incarnations(cluster.machines[copy - 1].dir.path(), NodeId(3), 0).unwrap()[&NodeId(3)];
        cluster.node(1).record_incarnation(NodeId(3), snapshot);
        assert_ne!(
            cluster.node(3).transport.fetch_refusal_reason(NodeId(1), &cluster.address(1)).await.as_deref(),
            Some(DUPLICATE_TEXT)
        );
        stop_with_node_2_behind(&mut cluster).await;
        assert_refused_by_node_2(&mut cluster, copy).await;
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
        // Like a snapshot from the node's last seconds, this keeps the generation.
        cluster.machines[number - 1].engine = cluster.machines[copy - 1].engine.clone();
        cluster.run(number).await.unwrap();
        until("the follower has caught up", || cluster.node(number).has_caught_up().then_some(())).await;
        cluster.write(20).await;
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn a_copy_stops_when_its_silent_original_responds_again() {
        for number in [1, 3] {
            let (mut cluster, copy) = with_current_copy_of(number).await;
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
