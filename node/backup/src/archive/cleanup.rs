//! Deletes archive objects that no event refers to: those of erased events, and abandoned uploads.
//! Invariant: an object stays recorded in the log until the archive has confirmed its deletion.

use super::mover::{ArchivePass, log};
use chat::OrphanObject;
use cluster::node::ClusterNode;
use cluster::shard::{Shard, now_ms};
use proto::model::archive::ArchiveChange;
use std::sync::Arc;

/// The maximum number of a shard's objects that are handled per round.
const OBJECTS_MAX: usize = 200;

/// The folders of the objects that this cluster owns, newest first. A restored cluster gets the original's folders only
/// when it is promoted: it must not delete what the original still needs.
pub fn folders(node: &ClusterNode) -> Vec<String> {
    let read = |state: &cluster::meta::MetaState| {
        let own = state.cluster.as_ref().map(|row| row.cluster);
        own.into_iter().chain(state.owned_ancestors()).map(|cluster| format!("{cluster:032x}/")).collect()
    };
    node.with_meta(read).unwrap_or_default()
}

impl ArchivePass<'_> {
    /// Deletes a shard's unused objects, and marks abandoned uploads for deletion. `from` is where the last call ended.
    pub(super) async fn clear(&self, shard: &Arc<Shard>, from: &mut Option<OrphanObject>) {
        let orphans = match shard.peek(|state, rows| state.orphan_objects_from(rows, from.as_ref(), OBJECTS_MAX)) {
            Ok(orphans) => orphans,
            Err(error) => return tracing::error!(shard = %shard.id, %error, "failed to read the shard for archiving"),
        };
        *from = orphans.get(OBJECTS_MAX - 1).cloned();
        let orphan_after_ms = u64::try_from(self.orphan_after.as_millis()).unwrap_or(u64::MAX);
        for object in orphans {
            if !object.is_dropped {
                if now_ms().saturating_sub(object.since_ms) > orphan_after_ms {
                    log(shard, object.session, ArchiveChange::Dropped { object: object.name }).await;
                }
                continue;
            }
            // The original cluster's objects stay recorded, so that they are deleted after a promotion.
            if !self.folders.iter().any(|folder| object.name.starts_with(folder)) {
                continue;
            }
            if let Err(error) = self.gate.pass().await {
                tracing::warn!(shard = %shard.id, %error, "the archive is unavailable");
                return;
            }
            if let Err(error) = self.archive.delete(&object.name).await {
                tracing::warn!(shard = %shard.id, %error, "failed to delete an archive object");
                return;
            }
            metrics::counter!("chat_archive_deleted_total").increment(1);
            log(shard, object.session, ArchiveChange::Deleted { object: object.name }).await;
        }
    }
}
