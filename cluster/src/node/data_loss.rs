//! Refuses to start from a data directory that has lost its identity or its watermarks.
//! Invariant: `identity` names a meta replica only after that replica has a watermark, and it is written before any
//! replica exists. If only one of the two files is lost, the other one therefore reveals the loss. This holds for the
//! directories of every release.

use super::{Identity, StartError};
use crate::atomic_file::{self, FileError};
use crate::tls::{Credentials, NODE_NAME_SUFFIX};
use crate::transport::Listener;
use proto::testing::mutants::Mutant;
use std::ops::ControlFlow;
use std::path::Path;
use std::time::Duration;
use storage::{Engine, Family, Watermarks};
use tokio_rustls::LazyConfigAcceptor;

/// This file exists while a first start writes the files that come before `identity`.
const CREATING_FILE: &str = "creating";
/// The nodes of a running cluster dial a missing member at least once within this time.
const DIAL_WAIT: Duration = Duration::from_secs(5);
const CLIENT_HELLO_TIMEOUT: Duration = Duration::from_millis(500);

/// Without its watermarks, a node cannot distinguish a lost replica from a new one, and would vote with an empty log.
pub(super) fn check_watermarks(identity: Option<&Identity>, watermarks: &Watermarks) -> Result<(), StartError> {
    match identity.and_then(|identity| identity.meta_replica) {
        Some(replica) if !watermarks.contains(replica) && !Mutant::StartsWithoutWatermarks.is_on() => {
            Err(StartError::NoWatermarks)
        }
        _ => Ok(()),
    }
}

/// Checks that a directory without an identity was never used by a node. Otherwise this start would create a second
/// cluster, or join under the old ID.
pub(super) fn check_unused(dir: &Path, engine: &dyn Engine, watermarks: &Watermarks) -> Result<(), StartError> {
    let mut has_rows = false;
    engine.scan(Family::Meta, &[], &[u8::MAX], &mut |_, _| {
        has_rows = true;
        ControlFlow::Break(())
    })?;
    let has_certificate = Credentials::load(dir)?.is_some_and(|known| !known.certificate.is_empty());
    let has_files = has_certificate || dir.join("version").exists() || dir.join("search").exists();
    if has_rows || !watermarks.is_empty() || has_files && !dir.join(CREATING_FILE).exists() {
        return Err(StartError::NoIdentity);
    }
    atomic_file::replace(dir, CREATING_FILE, &[]).map_err(Into::into)
}

/// Checks that no cluster expects a member at this address. A first node that has lost its whole directory would
/// otherwise create a second cluster, and take clients from the first. A node on a loopback address skips the check, so
/// that a first local start is immediate.
pub(super) async fn check_address_unused(listener: &Listener) -> Result<(), StartError> {
    let is_shared =
        matches!(listener, Listener::Tcp(tcp) if tcp.local_addr().is_ok_and(|address| !address.ip().is_loopback()));
    if is_shared && is_dialed_by_peer(listener).await { Err(StartError::ExpectedByCluster) } else { Ok(()) }
}

/// Whether a peer connects with a node name in its TLS hello. A joining machine sends no such name, so its connection
/// is closed and it retries.
async fn is_dialed_by_peer(listener: &Listener) -> bool {
    let dialled = async {
        while let Ok(socket) = listener.accept().await {
            let start = LazyConfigAcceptor::new(Default::default(), socket);
            let Ok(Ok(start)) = tokio::time::timeout(CLIENT_HELLO_TIMEOUT, start).await else { continue };
            if start.client_hello().server_name().is_some_and(|name| name.ends_with(NODE_NAME_SUFFIX)) {
                return true;
            }
        }
        false
    };
    tokio::time::timeout(DIAL_WAIT, dialled).await.unwrap_or(false)
}

/// Call this once the identity is on the disk.
pub(super) fn finish_creating(dir: &Path) -> Result<(), FileError> {
    atomic_file::remove(dir, CREATING_FILE)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::node::test_cluster::TestCluster;
    use crate::node::test_node::until;
    use proto::version::VERSION_MAX;
    use std::sync::atomic::Ordering;

    const PARTS: [&str; 5] = ["db", "watermarks", "identity", "tls", "version"];

    #[tokio::test(flavor = "multi_thread")]
    async fn a_single_node_never_starts_without_its_data_whichever_parts_are_missing() {
        // A directory that lacks all parts is simply a new one.
        for subset in 1..(1 << PARTS.len()) - 1 {
            let missing: Vec<&str> =
                (0..PARTS.len()).filter(|bit| subset >> bit & 1 == 1).map(|bit| PARTS[bit]).collect();
            let mut cluster = TestCluster::start(1).await;
            // The version is the last file that a new node writes. In one process, that write could outlive `stop`.
            let is_marked = || cluster.node(1).marked.load(Ordering::Acquire) == VERSION_MAX;
            until("the directory has the newest version", || is_marked().then_some(())).await;
            cluster.stop(1).await;
            let machine = &cluster.machines[0];
            for part in &missing {
                match *part {
                    "db" => machine.engine.wipe_rows(),
                    "watermarks" => machine.engine.wipe_watermarks(),
                    file => std::fs::remove_file(machine.dir.path().join(file)).unwrap(),
                }
            }
            let can_start = missing.iter().all(|part| ["tls", "version"].contains(part));
            // A refused start must not make the next one succeed.
            for _ in 0..if can_start { 1 } else { 2 } {
                let started = cluster.run(1).await;
                assert_eq!(started.is_ok(), can_start, "without {missing:?}: {started:?}");
            }
        }
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn wiped_first_node_detects_its_running_cluster() {
        let mut cluster = TestCluster::start(3).await;
        cluster.stop(1).await;
        assert!(is_dialed_by_peer(&cluster.listener(1)).await);
        let unused = Listener::from(tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap());
        assert!(!is_dialed_by_peer(&unused).await);
    }

    #[test]
    fn an_interrupted_first_start_can_be_repeated() {
        let (dir, engine) = (tempfile::tempdir().unwrap(), storage::MemEngine::new());
        let check = || check_unused(dir.path(), &*engine, &Watermarks::in_memory(&engine));
        check().unwrap();
        crate::node::versions::write_version_marker(dir.path(), 1).unwrap();
        check().unwrap();
        finish_creating(dir.path()).unwrap();
        assert!(matches!(check(), Err(StartError::NoIdentity)));
    }
}
