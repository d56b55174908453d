//! Migrates a data directory from before `SERVED_MIN`, before the node serves anything.
//!
//! The node waits until a majority of the members runs a build that supports `SERVED_MIN`. It then marks its directory
//! with that version, so that older builds refuse it and older peers are refused. Each shard's leader raises its own
//! version (`shard::migration`), and this module raises the meta group's.
//! Invariant: a node that meets an older peer before the mark exits, and has changed nothing.

use super::identity::REMOVED_TEXT;
use super::versions::{read_version_marker, write_version_marker};
use super::{ClusterNode, Identity, NodeConfig, StartError, duplicates, on_disk};
use crate::atomic_file::{self, FileError};
use crate::meta::MetaState;
use crate::tls::{Credentials, TlsIdentities};
use crate::transport::{Caller, Inbound, Listener, Message, NOT_MEMBER_TEXT, Peer, Transport, TransportConfig};
use futures_util::future::{BoxFuture, join_all};
use parking_lot::Mutex;
use proto::ids::{ClusterId, NodeId};
use proto::log::command::MetaCommand;
use proto::peer::{Hello, HelloReply};
use proto::version::{SERVED_MIN, VERSION_MIN, Versions};
use std::collections::BTreeSet;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

/// This file exists from the mark until this node's meta state has reached `SERVED_MIN`.
const MIGRATING_FILE: &str = "migrating";
const RETRY_INTERVAL: Duration = Duration::from_millis(200);
/// How often a waiting node logs what it waits for.
const LOG_INTERVAL: Duration = Duration::from_secs(10);
/// A silent peer delays the decision by at most this long.
const DIAL_TIMEOUT: Duration = Duration::from_secs(2);
const META_TIMEOUT: Duration = Duration::from_secs(2);

/// Whether a start from this directory migrates its data first.
pub fn needs_migration(data_dir: &Path) -> bool {
    let is_older = matches!(read_version_marker(data_dir), Ok(Some(version)) if version < SERVED_MIN);
    is_older || data_dir.join(MIGRATING_FILE).exists()
}

/// Marks a directory whose data is at `version`, and returns the mark. Older data is migrated at the next start.
pub(crate) fn mark_directory(data_dir: &Path, version: u16) -> Result<u16, FileError> {
    if version < SERVED_MIN {
        atomic_file::replace(data_dir, MIGRATING_FILE, &[])?;
    }
    let mark = version.max(SERVED_MIN);
    write_version_marker(data_dir, mark)?;
    Ok(mark)
}

/// Waits until a majority of the members supports `SERVED_MIN`. It only exchanges handshakes, and writes nothing.
/// `version` is the directory's. Peers would take the node for a duplicate if it started with another `process`.
/// # Errors
/// `OlderPeer`, or a peer refuses this node for good.
pub(super) async fn await_majority(
    config: &NodeConfig,
    identity: &Identity,
    version: u16,
    process: u32,
    listener: Arc<Listener>,
) -> Result<(), StartError> {
    if identity.peers.is_empty() {
        return Ok(());
    }
    let cluster = ClusterId(identity.cluster);
    let credentials = Credentials::load(&config.data_dir)?.ok_or(StartError::NoCredentials)?;
    let tls = Arc::new(TlsIdentities::new(cluster, &credentials)?);
    let incarnation = duplicates::load_incarnations(&config.data_dir, identity.node, process)?[&identity.node].0;
    let versions = Arc::new(PeerVersions::new(version, identity.peers.iter().map(|(node, _)| *node).collect()));
    let stop = CancellationToken::new();
    let _stop_links = stop.clone().drop_guard();
    let links = TransportConfig { cluster, node: identity.node, incarnation, keepalive: config.timings.heartbeat, tls };
    let transport = Transport::new(links, versions.clone(), stop);
    transport.serve(listener);
    let mut logged_at: Option<Instant> = None;
    loop {
        // Peers with a lower ID are dialled too, because they may know only an old address of this node.
        let missing = versions.missing();
        let unanswered = identity.peers.iter().filter(|(node, _)| missing.contains(node));
        let dials = unanswered.map(|(node, to)| transport.dial_back(transport.add_peer(*node, &to.peer), &to.peer));
        let _ = tokio::time::timeout(DIAL_TIMEOUT, join_all(dials)).await;
        if versions.has_majority()? {
            return Ok(());
        }
        if logged_at.is_none_or(|at| at.elapsed() >= LOG_INTERVAL) {
            logged_at = Some(Instant::now());
            let nodes: Vec<String> = versions.missing().iter().map(ToString::to_string).collect();
            tracing::warn!(version, ?nodes, "the migration waits until a majority of the nodes runs this build");
        }
        tokio::time::sleep(RETRY_INTERVAL).await;
    }
}

/// Collects what the handshakes show about the peers' builds.
struct PeerVersions {
    version: u16,
    peers: BTreeSet<NodeId>,
    upgraded: Mutex<BTreeSet<NodeId>>,
    failure: Mutex<Option<StartError>>,
}

impl PeerVersions {
    fn new(version: u16, peers: BTreeSet<NodeId>) -> PeerVersions {
        PeerVersions { version, peers, upgraded: Mutex::default(), failure: Mutex::default() }
    }

    fn missing(&self) -> BTreeSet<NodeId> {
        &self.peers - &*self.upgraded.lock()
    }

    /// Whether this node and the upgraded peers are more than half of the members.
    fn has_majority(&self) -> Result<bool, StartError> {
        match self.failure.lock().take() {
            Some(error) => Err(error),
            None => Ok(self.upgraded.lock().len() >= self.peers.len().div_ceil(2)),
        }
    }

    fn fail(&self, error: StartError) {
        *self.failure.lock() = Some(error);
    }
}

impl Inbound for PeerVersions {
    fn negotiated(&self, peer: NodeId, version: u16) {
        if version < SERVED_MIN {
            self.fail(StartError::OlderPeer { peer, version: self.version });
        } else {
            self.upgraded.lock().insert(peer);
        }
    }

    fn outdated(&self, version: u16) {
        self.fail(StartError::Invalid(proto::version::version_text(version)));
    }

    fn refused(&self, reason: &str) {
        if reason == REMOVED_TEXT {
            self.fail(StartError::Removed);
        }
    }

    fn refusal(&self, node: NodeId) -> Option<&'static str> {
        (!self.peers.contains(&node)).then_some(NOT_MEMBER_TEXT)
    }

    fn version(&self) -> u16 {
        self.version
    }

    fn join(&self, _: Hello) -> BoxFuture<'static, HelloReply> {
        Box::pin(async { HelloReply::Refused { reason: "this node is migrating its data: try again".into() } })
    }

    fn is_older_copy(&self, _: NodeId, _: u64) -> bool {
        false
    }

    fn messages(&self, _: &Caller, _: Vec<Message>) {}

    fn link(&self, _: &Arc<Peer>, _: u64, _: bool) {}
}

impl ClusterNode {
    /// Raises the meta group to `SERVED_MIN` if the directory is being migrated. It waits for a quorum.
    /// # Errors
    /// The node must shut down, or the directory cannot be written.
    pub(super) async fn finish_migration(&self) -> Result<(), StartError> {
        if !needs_migration(&self.data_dir) {
            return Ok(());
        }
        tracing::info!(to = SERVED_MIN, "migrating the data to a newer format version; this needs a quorum");
        while self.with_meta(MetaState::version).is_none_or(|version| version < SERVED_MIN) {
            if let Some(reason) = self.shutdown_reason.borrow().clone() {
                return Err(StartError::Invalid(reason));
            }
            if self.meta_catch_up(META_TIMEOUT).await {
                self.raise_meta_version().await;
            }
            tokio::time::sleep(RETRY_INTERVAL).await;
        }
        tracing::info!(version = SERVED_MIN, "the migration is complete");
        let dir = self.data_dir.clone();
        on_disk(move || atomic_file::remove(&dir, MIGRATING_FILE)).await
    }

    /// Activates each version up to `SERVED_MIN`. It reports that version for the members that are down, because they
    /// can return only with a build that supports it.
    async fn raise_meta_version(&self) {
        let Some((active, lacking)) = self.with_meta(|state| (state.version(), state.lacking(SERVED_MIN))) else {
            return;
        };
        for node in lacking {
            let versions = Versions { min: VERSION_MIN, max: SERVED_MIN };
            self.submit_to_meta(MetaCommand::SetNodeVersions { node, versions }).await;
        }
        for version in active + 1..=SERVED_MIN {
            self.submit_to_meta(MetaCommand::Finalize { version }).await;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::Compaction;
    use crate::node::test_cluster::TestCluster;
    use crate::node::test_node::config;

    fn of_members(members: u32) -> PeerVersions {
        PeerVersions::new(SERVED_MIN - 1, (2..=members).map(NodeId).collect())
    }

    #[test]
    fn migration_begins_with_more_than_half_of_the_members() {
        for (members, peers_needed) in [(2, 1), (3, 1), (4, 2), (5, 2)] {
            let versions = of_members(members);
            for peer in 2..2 + peers_needed {
                assert!(!versions.has_majority().unwrap(), "{members} members, before n{peer}");
                versions.negotiated(NodeId(peer), SERVED_MIN);
                versions.negotiated(NodeId(peer), SERVED_MIN);
            }
            assert!(versions.has_majority().unwrap(), "{members} members");
        }
    }

    #[test]
    fn older_peer_stops_the_migration_with_both_ways_forward() {
        let versions = of_members(3);
        versions.negotiated(NodeId(2), SERVED_MIN);
        versions.negotiated(NodeId(3), SERVED_MIN - 1);
        let text = versions.has_majority().unwrap_err().to_string();
        assert!(text.contains("n3") && text.contains("stop all nodes") && text.contains("release 0.5.0"), "{text}");
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn two_of_three_nodes_find_each_other_and_one_alone_waits() {
        let mut cluster = TestCluster::start(3).await;
        for number in 1..=3 {
            cluster.stop(number).await;
        }
        let wait = async |number: usize| {
            let config = config(cluster.machines[number - 1].dir.path(), String::new(), Compaction::default());
            let identity = Identity::load(&config.data_dir).unwrap().unwrap();
            await_majority(&config, &identity, SERVED_MIN - 1, 7, Arc::new(cluster.listener(number))).await
        };
        let mut first = Box::pin(wait(3));
        assert!(tokio::time::timeout(RETRY_INTERVAL, &mut first).await.is_err());
        let both = futures_util::future::try_join(first, Box::pin(wait(1)));
        tokio::time::timeout(Duration::from_secs(30), both).await.unwrap().unwrap();
    }

    #[test]
    fn only_older_data_is_migrated() {
        for (version, is_migrated) in [(SERVED_MIN - 1, true), (SERVED_MIN, false)] {
            let dir = tempfile::tempdir().unwrap();
            assert_eq!(mark_directory(dir.path(), version).unwrap(), SERVED_MIN);
            assert_eq!(needs_migration(dir.path()), is_migrated);
        }
    }
}
