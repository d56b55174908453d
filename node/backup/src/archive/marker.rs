//! Checks that the configured place is really the archive, by a marker object in it.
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
    is_open: OnceCell<()>,
}

impl<'a> MarkerCheck<'a> {
    pub fn new(archive: &'a Archive, node: &'a ClusterNode) -> MarkerCheck<'a> {
        MarkerCheck { archive, node, is_open: OnceCell::new() }
    }

    /// Succeeds if the place is the archive. A store without a marker gets one, unless a shard here has archived something already. That
    /// happens in the first round in which a site's settings let something be archived, even if nothing is old enough yet.
    /// A directory never gets one, because it may be the empty directory below a disk that is not mounted.
    pub async fn pass(&self) -> Result<(), ArchiveError> {
        self.is_open.get_or_try_init(|| self.ask()).await.copied()
    }

    async fn ask(&self) -> Result<(), ArchiveError> {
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
