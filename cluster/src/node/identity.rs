//! Stores the identity of a data directory: its cluster, its node, and the addresses of the other nodes.
//! Invariant: the file is synced before the node uses it. It is separate from the database, so that a node whose
//! write-ahead log was lost is still the same node and never founds another cluster.

use crate::atomic_file::{self, FileError};
use bincode::{Decode, Encode};
use proto::ids::{NodeId, ReplicaId};
use proto::log::command::NodeAddress;
use std::fs::File;
use std::path::Path;

const FILE: &str = "identity";

/// The error that a removed node gets from its own data directory and from its peers. Nodes match on this text, so it
/// must never change.
pub const REMOVED_TEXT: &str = "this node was removed from the cluster; with an empty data directory it can join anew";
/// The meta group's first replica, with which a cluster is founded.
pub const FOUNDING_REPLICA: ReplicaId = ReplicaId(1);

/// This file exists once the node was removed from its cluster.
const REMOVED: &str = "removed";

/// Whether this directory belongs to a node that was removed.
pub fn was_removed(data_dir: &Path) -> bool {
    data_dir.join(REMOVED).exists()
}

/// Marks the directory as that of a removed node. The mark is on the disk once this returns. Idempotent.
/// # Errors
/// The directory cannot be written.
pub fn mark_removed(data_dir: &Path) -> std::io::Result<()> {
    File::create(data_dir.join(REMOVED))?.sync_all()?;
    File::open(data_dir)?.sync_all()
}

/// This file exists while a restore or a recovery fills the directory.
pub const UNFINISHED: &str = "unfinished";

/// Whether a restore or a recovery into this directory did not finish.
pub fn is_unfinished(data_dir: &Path) -> bool {
    data_dir.join(UNFINISHED).exists()
}

/// Prevents nodes from starting in this directory. The mark is on the disk once this returns. Idempotent.
/// # Errors
/// The directory cannot be written.
pub fn mark_unfinished(data_dir: &Path) -> std::io::Result<()> {
    File::create(data_dir.join(UNFINISHED))?.sync_all()?;
    File::open(data_dir)?.sync_all()
}

/// Allows a node to start in this directory.
/// # Errors
/// The directory cannot be written.
pub fn mark_finished(data_dir: &Path) -> std::io::Result<()> {
    std::fs::remove_file(data_dir.join(UNFINISHED))?;
    File::open(data_dir)?.sync_all()
}

/// The content of the file `identity`.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct Identity {
    pub cluster: u128,
    pub node: NodeId,
    pub shards: u32,
    /// This node's replica of the meta group, once that exists on the disk.
    pub meta_replica: Option<ReplicaId>,
    /// Whether this node founded the cluster.
    pub founder: bool,
    /// How many times this node has started.
    pub incarnation: u64,
    /// The addresses of all other nodes, as last known.
    pub peers: Vec<(NodeId, NodeAddress)>,
}

proto::frozen!(Identity = 70);

/// Why the file cannot be read or written.
pub type IdentityError = FileError;

impl Identity {
    /// Returns `None` for a new directory.
    /// # Errors
    /// The file cannot be read, or is damaged.
    pub fn load(data_dir: &Path) -> Result<Option<Identity>, IdentityError> {
        atomic_file::load(data_dir, FILE)
    }

    /// Whether this start founds the cluster, or completes a founding that a crash interrupted. A node that lost its
    /// first replica or knows other nodes must not found a second cluster, which it would lead alone.
    pub fn is_founding(&self) -> bool {
        self.founder && self.peers.is_empty() && self.meta_replica.is_none_or(|replica| replica == FOUNDING_REPLICA)
    }

    /// Replaces the file in one step. It is on the disk once this returns.
    /// # Errors
    /// The directory cannot be written.
    pub fn save(&self, data_dir: &Path) -> Result<(), IdentityError> {
        atomic_file::save(data_dir, FILE, self)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn identity() -> Identity {
        let address = NodeAddress { peer: "10.0.0.2:7080".into(), client: "c".into(), admin: "a".into() };
        Identity {
            cluster: 7,
            node: NodeId(2),
            shards: 6,
            meta_replica: Some(ReplicaId(9)),
            founder: false,
            incarnation: 3,
            peers: vec![(NodeId(1), address)],
        }
    }

    #[test]
    fn identity_round_trips_and_is_replaced_atomically() {
        let dir = tempfile::tempdir().unwrap();
        assert_eq!(Identity::load(dir.path()).unwrap(), None);
        identity().save(dir.path()).unwrap();
        let next = Identity { incarnation: 4, ..identity() };
        next.save(dir.path()).unwrap();
        assert_eq!(Identity::load(dir.path()).unwrap(), Some(next));
        assert!(!dir.path().join("identity.new").exists());
    }

    #[test]
    fn cluster_is_bootstrapped_only_once() {
        let (meta_replica, peers) = (Some(FOUNDING_REPLICA), Vec::new());
        let founder = Identity { founder: true, meta_replica, peers, ..identity() };
        assert!(founder.is_founding());
        assert!(!Identity { peers: identity().peers, ..founder.clone() }.is_founding());
        // The first replica lost its log, and another one replaced it.
        assert!(!Identity { meta_replica: Some(ReplicaId(10)), ..founder.clone() }.is_founding());
        assert!(!Identity { founder: false, ..founder }.is_founding());
    }

    #[test]
    fn damaged_identity_is_an_error_and_not_a_new_directory() {
        let dir = tempfile::tempdir().unwrap();
        identity().save(dir.path()).unwrap();
        let path = dir.path().join(FILE);
        let whole = std::fs::read(&path).unwrap();
        for damaged in [&whole[..whole.len() - 1], &whole[..3], &[][..]] {
            std::fs::write(&path, damaged).unwrap();
            assert!(matches!(Identity::load(dir.path()), Err(FileError::Damaged { .. })), "{} bytes", damaged.len());
        }
        let mut flipped = whole.clone();
        flipped[5] ^= 1;
        std::fs::write(&path, flipped).unwrap();
        assert!(matches!(Identity::load(dir.path()), Err(FileError::Damaged { .. })));
    }
}
