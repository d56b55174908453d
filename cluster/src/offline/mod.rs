//! Works on clusters that are not running: reads the remaining data directories, and writes the data directory of a new
//! single-node cluster.
//! Invariant: existing data directories are never written to.
//!
//! Restoring a backup and recovering without a quorum use the same steps: the rows are read from their source, a
//! [`ClusterBuilder`] builds a single-node cluster from them, and the cluster grows again through ordinary joins.

mod archive_objects;
mod best_replicas;
mod merged_erasures;
mod new_cluster;
mod revocations;
mod shard_builder;

pub use best_replicas::{AcceptedLosses, ChosenReplica, Survivors};
pub use new_cluster::{ClusterBuilder, LOST_AND_FOUND, RestoreSummary};
pub use revocations::MergeOutcome;
pub use shard_builder::{Erasure, ErasureOutcome, ShardBuilder};

use proto::ids::ShardId;
use storage::StorageError;

/// Why no cluster was created. A partly written directory has no `identity` file, so no node starts from it.
#[derive(Debug, thiserror::Error)]
pub enum OfflineError {
    #[error("{0}")]
    Storage(#[from] StorageError),
    #[error("{0}")]
    Identity(#[from] crate::node::IdentityError),
    #[error("{shard}: {reason}")]
    Shard { shard: ShardId, reason: String },
    /// Retry with other directories or flags.
    #[error("{0}")]
    Refused(String),
}

impl OfflineError {
    fn of(shard: ShardId, reason: impl ToString) -> OfflineError {
        OfflineError::Shard { shard, reason: reason.to_string() }
    }
}
