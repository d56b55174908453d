//! Uses a marker object to verify that the configured location is the archive.
//! Invariant: without the marker nothing is written, and no object counts as deleted.

use super::{Archive, ArchiveError};
use cluster::node::ClusterNode;
use cluster::shard::Shard;
use std::sync::Arc;
use tokio::sync::OnceCell;

/// Checks the marker at most once per round, when the archive is first needed.
pub(super) struct MarkerCheck<'a> {
    archive: &'a Archive,
    node: &'a ClusterNode,
    verified: OnceCell<()>,
}

impl<'a> MarkerCheck<'a> {
    pub fn new(archive: &'a Archive, node: &'a ClusterNode) -> MarkerCheck<'a> {
        MarkerCheck { archive, node, verified: OnceCell::new() }
    }

    /// Succeeds if the location is the archive. An object store without a marker gets one, unless a shard on this node
    /// has already archived something. The marker is created in the first round in which a site's settings enable
    /// archiving, even if nothing is old enough yet.
    /// A directory never gets one, because it may be the empty mount point of an unmounted disk.
    pub async fn pass(&self) -> Result<(), ArchiveError> {
        self.verified.get_or_try_init(|| self.check()).await.copied()
    }

    async fn check(&self) -> Result<(), ArchiveError> {
        if self.archive.has_marker().await? {
            return Ok(());
        }
        let has_any = |shard: &Arc<Shard>| shard.peek(|state, rows| state.has_archived(rows)).unwrap_or(true);
        if self.node.router.locals().iter().any(has_any) {
            return Err(ArchiveError::WrongLocation);
        }
        self.archive.create_marker().await
    }
}
