//! Recognizes a data directory that was copied, or whose volume was cloned. Its replicas then start as they do with
//! `--from-snapshot`, because a recent copy can lack what its original has confirmed.
//! Invariant: the file `origin` describes the old location until every replica has stored what it may have forgotten,
//! so the checks continue after a restart.

use super::ClusterNode;
use crate::atomic_file::{self, FileError};
use crate::meta::replicas_on;
use std::collections::BTreeMap;
use std::path::Path;
use std::sync::atomic::Ordering;

/// This file has a line with the name and the value of each entry of [`storage::origin_of`].
const FILE: &str = "origin";

type Origin = BTreeMap<&'static str, String>;

/// Returns whether the directory is a copy. Otherwise, it records the values that were unknown so far.
pub(super) fn detect_copy(data_dir: &Path) -> Result<bool, FileError> {
    compare(data_dir, &storage::origin_of(data_dir))
}

/// A value that is unknown on either side counts as unchanged, so that a crashed node never waits because of it.
fn compare(data_dir: &Path, current: &Origin) -> Result<bool, FileError> {
    let bytes = atomic_file::read(data_dir, FILE)?.unwrap_or_default();
    let text = String::from_utf8_lossy(&bytes);
    let stored: BTreeMap<&str, &str> = text.lines().filter_map(|line| line.split_once(' ')).collect();
    for (name, value) in current {
        if stored.get(name).is_some_and(|old| *old != value.as_str()) {
            tracing::warn!(changed = *name, "the data directory is a copy, so its replicas wait for the other nodes");
            return Ok(true);
        }
    }
    if current.keys().any(|name| !stored.contains_key(name)) {
        save(data_dir, current)?;
    }
    Ok(false)
}

fn save(data_dir: &Path, origin: &Origin) -> Result<(), FileError> {
    let text: String = origin.iter().map(|(name, value)| format!("{name} {value}\n")).collect();
    atomic_file::save_bytes(data_dir, FILE, text.as_bytes())
}

impl ClusterNode {
    /// Whether this node runs from a copy of its data directory, and may still lack entries that it had confirmed.
    pub fn is_unverified_copy(&self) -> bool {
        self.is_unverified_copy.load(Ordering::Acquire)
    }

    /// Records the new location of a copy once all its replicas have caught up.
    pub(super) async fn adopt_copy(&self) {
        if !self.is_unverified_copy() || !self.has_reached_all_floors() {
            return;
        }
        let dir = self.data_dir.clone();
        match super::on_disk(move || save(&dir, &storage::origin_of(&dir))).await {
            Ok(()) => self.is_unverified_copy.store(false, Ordering::Release),
            Err(error) => tracing::warn!(%error, "failed to save the origin of the data directory"),
        }
    }

    fn has_reached_all_floors(&self) -> bool {
        // Only a current meta state lists the replicas that were created after the copy was made.
        if !self.meta_group().is_some_and(|meta| meta.has_reached_floor() && meta.core.catch_up.was_current()) {
            return false;
        }
        let assigned = self.with_meta(|state| replicas_on(state, self.me)).unwrap_or_default();
        let running = self.running();
        assigned.iter().all(|(replica, _, _)| running.iter().any(|each| each.group.replica == *replica))
            && running.iter().all(|each| each.group.has_reached_floor())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::node::test_cluster::TestCluster;
    use crate::node::test_node::until;

    #[test]
    fn copy_is_detected_only_if_a_recorded_value_differs() {
        let dir = tempfile::tempdir().unwrap();
        let is_copy = |values: &[(&'static str, &str)]| {
            let current: Origin = values.iter().map(|(name, value)| (*name, value.to_string())).collect();
            compare(dir.path(), &current).unwrap()
        };
        assert!(!is_copy(&[("inode", "1")]), "the directory of a released build has no origin");
        assert!(!is_copy(&[("inode", "1"), ("wwid", "disk a")]));
        assert!(!is_copy(&[("inode", "1")]) && !is_copy(&[]));
        for _ in 0..2 {
            assert!(is_copy(&[("inode", "1"), ("wwid", "disk b")]));
            assert!(is_copy(&[("inode", "2"), ("birth", "5")]));
        }
        assert!(!is_copy(&[("inode", "1"), ("wwid", "disk a")]));
    }

    async fn stop_all(cluster: &mut TestCluster) {
        for number in 1..=cluster.machines.len() {
            cluster.stop(number).await;
        }
    }

    /// Starts a stopped cluster of three without node 1, and commits entries.
    async fn recover_without_node_1(cluster: &mut TestCluster) {
        for number in [2, 3] {
            cluster.run(number).await.unwrap();
            assert!(!cluster.node(number).is_unverified_copy());
        }
        cluster.write(20).await;
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn nodes_that_restart_in_place_recover_with_one_node_down() {
        let mut cluster = TestCluster::start(3).await;
        cluster.write(20).await;
        // A node does not record a clean stop, so its files look the same after a crash.
        stop_all(&mut cluster).await;
        recover_without_node_1(&mut cluster).await;
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn a_cluster_whose_nodes_were_all_moved_adopts_the_copies() {
        for count in [1, 3] {
            let mut cluster = TestCluster::start(count).await;
            cluster.write(20).await;
            stop_all(&mut cluster).await;
            for number in 1..=count {
                cluster.replace_with_copy(number);
                cluster.run(number).await.unwrap();
            }
            let are_adopted = || cluster.nodes().all(|node| !node.is_unverified_copy()).then_some(());
            until("the copies are adopted", are_adopted).await;
            cluster.write(20).await;
            stop_all(&mut cluster).await;
            assert!(cluster.machines.iter().all(|machine| !detect_copy(machine.dir.path()).unwrap()));
        }
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn deleting_the_origin_lets_a_copy_continue_without_a_lost_node() {
        let mut cluster = TestCluster::start(3).await;
        cluster.write(20).await;
        stop_all(&mut cluster).await;
        cluster.replace_with_copy(3);
        assert!(detect_copy(cluster.machines[2].dir.path()).unwrap());
        std::fs::remove_file(cluster.machines[2].dir.path().join(FILE)).unwrap();
        recover_without_node_1(&mut cluster).await;
    }
}
