//! Deletes archive objects that no event refers to: those of erased events, and abandoned uploads.
//! Invariant: the log keeps its record of an object until a deletion succeeds that no delayed write can undo.

use super::mover::{ArchivePass, log};
use chat::OrphanObject;
use cluster::node::ClusterNode;
use cluster::shard::{Shard, now_ms};
use proto::model::archive::ArchiveChange;
use std::collections::HashMap;
use std::hash::BuildHasher;
use std::sync::Arc;
use std::time::Instant;

/// The maximum number of a shard's objects that are handled per round.
const OBJECTS_MAX: usize = 200;
/// The maximum number of a shard's objects that wait for their second deletion. Others are deleted in every scan until
/// there is room.
const WAITING_MAX: usize = 100_000;

/// The progress of deleting a shard's objects. A new leader starts over, which only repeats deletions.
#[derive(Default)]
pub(super) struct Deletions {
    /// Where the last round ended.
    next: Option<OrphanObject>,
    /// When each object was first deleted. The key is a hash of the object's name and the time when it was dropped.
    deleted_at: HashMap<u64, Instant>,
}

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
    /// Deletes a shard's unused objects, and marks abandoned uploads for deletion.
    ///
    /// A write can arrive after the deletion, and its sender may never return. So each object is deleted again after
    /// half an hour. By then the sender has given up, and S3 refuses the request's signature.
    pub(super) async fn clear(&self, shard: &Arc<Shard>, progress: &mut Deletions) {
        let Deletions { next: from, deleted_at } = progress;
        let orphans = match shard.peek(|state, rows| state.orphan_objects_from(rows, from.as_ref(), OBJECTS_MAX)) {
            Ok(orphans) => orphans,
            Err(error) => return tracing::error!(shard = %shard.id, %error, "failed to read the shard for archiving"),
        };
        if from.is_none() && orphans.is_empty() {
            *deleted_at = HashMap::new();
        }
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
            let key = deleted_at.hasher().hash_one((&object.name, object.since_ms));
            let waited = deleted_at.get(&key).map(Instant::elapsed);
            if waited.is_some_and(|waited| waited < self.orphan_after * 2) {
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
            if waited.is_some() {
                deleted_at.remove(&key);
                log(shard, object.session, ArchiveChange::Deleted { object: object.name }).await;
            } else if deleted_at.len() < WAITING_MAX {
                deleted_at.insert(key, Instant::now());
                metrics::counter!("chat_archive_deleted_total").increment(1);
            }
        }
    }
}
