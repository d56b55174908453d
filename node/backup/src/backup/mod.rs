//! Creates, verifies, restores and deletes backups in a directory or an S3-compatible store.
//! `cluster` reads the shards and writes data directories.
//! Invariant: a manifest is written after every chunk that it refers to, and a chunk is never changed.
//!
//! A backup location holds `chunks/ab/abcd….zst`, `objects/ab/abcd…`, `lists/ab/abcd…`, `manifests/ID.json`,
//! `erasures/CLUSTER-NODE[-PART].json`, and `running/KIND-ID` while a backup or a deletion is running.
//! The location of a schedule also has the file `everdesk-schedule`.

mod amendments;
mod audit_tail;
pub mod chunk;
mod copy_archive;
mod create;
mod directory;
mod erasures;
mod grants;
mod manifest;
mod manifest_file;
mod objects;
mod place;
mod prune;
mod reapply;
mod recorder;
mod restore;
mod restore_archive;
pub mod schedule;
pub mod shared;
mod verify;
mod work;

pub use create::{BackupOptions, create};
pub use manifest::{Group, Manifest, cluster_names, ids, new_id};
pub use objects::{ArchiveCopy, DeletedObject, Successor};
pub use place::{BackupLocation, Listing};
pub use prune::{Counting, Pruned, prune};
pub use recorder::{flush, list_failures, list_unrecorded, watch};
pub use restore::{Restored, find, restore};
pub use restore_archive::{ArchiveTarget, RestoredObjects};
pub use verify::{Verified, verify};
pub use work::{Job, JobState, Jobs};

use cluster::node::BackupSnapshotError;
use cluster::offline::OfflineError;

/// Why a backup operation failed.
#[derive(Debug, thiserror::Error)]
pub enum BackupError {
    /// Correct the location or the other input.
    #[error("{0}")]
    Invalid(String),
    /// Check the directory or the store.
    #[error("cannot {what} {path}: {cause}{hint}")]
    Location { what: &'static str, path: String, cause: Box<opendal::Error>, hint: &'static str },
    /// Restore another backup, or make a new one.
    #[error("{0}")]
    Damaged(String),
    #[error(transparent)]
    Key(#[from] at_rest::KeyError),
    /// Try again later.
    #[error("{0}")]
    Busy(String),
    /// Try again when every group has a leader.
    #[error("{0}")]
    Snapshot(#[from] BackupSnapshotError),
    #[error("{0}")]
    Offline(#[from] OfflineError),
}
