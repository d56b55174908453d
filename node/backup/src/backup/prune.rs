//! Deletes old backups.
//! Invariant: a chunk or an object is deleted only after every manifest that refers to it, and never while a backup is
//! being made.

use super::manifest::{self, Manifest};
use super::work::{JobKind, mark, remove_marker};
use super::{BackupError, BackupLocation, chunk, manifest_file, new_id, objects};
use proto::ids::ClusterId;
use std::collections::{HashMap, HashSet};

/// The maximum number of paths that are collected before they are deleted.
const DELETIONS_MAX: usize = 1_000;

/// The deleted backups and chunks, and those that are left.
#[derive(Debug, Clone, Default)]
pub struct Pruned {
    pub deleted: Vec<String>,
    pub kept: Vec<String>,
    pub chunks_deleted: usize,
    pub chunks_kept: usize,
    /// Copies of archive objects.
    pub objects_deleted: usize,
    pub objects_kept: usize,
}

/// How the backups to keep are counted at a location that several clusters use.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Counting {
    /// A restored cluster counts as the original, because it keeps its name.
    PerCluster,
    Together,
}

/// Keeps the newest `keep` backups and their chunks, and deletes all others.
/// # Errors
/// `Invalid`: no backup would be kept. `Busy`: a backup is being made. `Damaged`: the manifest or an object list of a
/// backup to keep cannot be read, so its contents are not known. `Location`.
pub async fn prune(
    place: &BackupLocation,
    keep: usize,
    counting: Counting,
    now_ms: u64,
) -> Result<Pruned, BackupError> {
    if keep == 0 {
        return Err(BackupError::Invalid("at least one backup must be kept".into()));
    }
    let id = new_id(now_ms)?;
    Box::pin(run_marked(place, Selection::AllButNewest(keep, counting), &id, now_ms)).await
}

/// Deletes the backups `ids` and the chunks that no other backup needs. `marker` is the ID of this prune.
/// # Errors
/// As [`prune`].
pub(super) async fn prune_listed(
    place: &BackupLocation,
    ids: &[String],
    marker: &str,
    now_ms: u64,
) -> Result<Pruned, BackupError> {
    Box::pin(run_marked(place, Selection::Listed(ids), marker, now_ms)).await
}

/// The backups to delete.
enum Selection<'a> {
    AllButNewest(usize, Counting),
    Listed(&'a [String]),
}

async fn run_marked(
    place: &BackupLocation,
    selection: Selection<'_>,
    id: &str,
    now_ms: u64,
) -> Result<Pruned, BackupError> {
    mark(place, JobKind::Prune, id, now_ms).await?;
    let done = Box::pin(run(place, selection)).await;
    let unmarked = remove_marker(place, JobKind::Prune, id).await;
    // If both failed, the caller gets the error of the deletion, not that of removing the marker.
    let pruned = done?;
    unmarked.map(|()| pruned)
}

async fn run(place: &BackupLocation, selection: Selection<'_>) -> Result<Pruned, BackupError> {
    let mut ids = manifest::ids(place).await?;
    let kept: Vec<String> = match selection {
        Selection::AllButNewest(keep, Counting::Together) => ids.split_off(ids.len().saturating_sub(keep)),
        Selection::AllButNewest(keep, Counting::PerCluster) => {
            let newest = Box::pin(newest_per_cluster(place, &ids, keep)).await?;
            ids.extract_if(.., |id| newest.contains(id)).collect()
        }
        Selection::Listed(listed) => ids.extract_if(.., |id| !listed.contains(id)).collect(),
    };
    let (mut needed, mut lists, mut copies) = (HashSet::new(), HashSet::new(), HashSet::new());
    for id in &kept {
        let manifest = Manifest::read(place, id).await?;
        needed.extend(manifest.chunks().map(|(_, chunk)| chunk.name.clone()));
        for list in manifest.lists() {
            if objects::short(list).is_some_and(|short| lists.insert(short)) {
                copies.extend(objects::read_list(place, list).await?.iter().filter_map(|copy| objects::short(copy)));
            }
        }
    }
    manifest_file::delete(place, &ids, &kept).await?;
    let stored = place.list("chunks/").await?;
    let stored = stored.iter().filter_map(|object| chunk::name_of(object));
    let unneeded: Vec<String> = stored.filter(|name| !needed.contains(*name)).map(chunk::path).collect();
    let chunks_deleted = unneeded.len();
    place.delete(unneeded.into_iter()).await?;
    Box::pin(delete_unneeded(place, objects::LISTS, &lists)).await?;
    let objects_deleted = Box::pin(delete_unneeded(place, objects::COPIES, &copies)).await?;
    let (chunks_kept, objects_kept) = (needed.len(), copies.len());
    Ok(Pruned { deleted: ids, kept, chunks_deleted, chunks_kept, objects_deleted, objects_kept })
}

/// The newest `keep` backups of each cluster. `ids` are oldest first.
async fn newest_per_cluster(
    place: &BackupLocation,
    ids: &[String],
    keep: usize,
) -> Result<HashSet<String>, BackupError> {
    let mut counts: HashMap<ClusterId, usize> = HashMap::new();
    let mut newest = HashSet::new();
    for (age, id) in ids.iter().rev().enumerate() {
        let manifest = match Manifest::read(place, id).await {
            // An old backup with a damaged manifest cannot be restored, and must remain deletable.
            Err(BackupError::Damaged(_)) if age >= keep => continue,
            read => read?,
        };
        let count = counts.entry(manifest.name).or_default();
        *count += 1;
        if *count <= keep {
            newest.insert(id.clone());
        }
    }
    Ok(newest)
}

/// Deletes the copies or lists below `folder` that are not needed, and returns their number.
async fn delete_unneeded(place: &BackupLocation, folder: &str, needed: &HashSet<u128>) -> Result<usize, BackupError> {
    let (mut listing, mut unneeded, mut count) = (place.listing(folder).await?, Vec::new(), 0);
    while let Some(path) = listing.next_path().await? {
        if objects::short_of_path(&path).is_some_and(|short| !needed.contains(&short)) {
            unneeded.push(path);
            count += 1;
        }
        if unneeded.len() >= DELETIONS_MAX {
            place.delete(std::mem::take(&mut unneeded).into_iter()).await?;
        }
    }
    place.delete(unneeded.into_iter()).await?;
    Ok(count)
}

#[cfg(test)]
pub(super) mod tests {
    use super::*;
    use crate::backup::chunk::Chunk;
    use crate::backup::manifest::{ChunkRef, Group};
    use crate::backup::verify;
    use proto::ids::{NodeId, ShardId};

    pub(in crate::backup) async fn backup(place: &BackupLocation, at_ms: u64, values: &[&str]) -> Manifest {
        let mut groups = Vec::new();
        for (shard, value) in (0..).zip(values) {
            let mut chunk = Chunk::default();
            chunk.push(b"key", value.as_bytes());
            place.put(&chunk::path(&chunk.name()), chunk.pack()).await.unwrap();
            let (name, bytes) = (chunk.name(), chunk.bytes.len() as u64);
            let hash = chunk::hash_of([name.as_str()].into_iter());
            let chunks = vec![ChunkRef { name, rows: 1, bytes }];
            let (shard, node) = (ShardId(shard), NodeId(1));
            groups.push(Group { shard, node, term: 1, index: 1, state_hash: None, rows: 1, bytes, hash, chunks });
        }
        let (cluster, name, shards) = (ClusterId(1), ClusterId(1), values.len() as u32 - 1);
        let id = new_id(at_ms).unwrap();
        let everdesk = String::new();
        let (started_ms, finished_ms) = (at_ms, at_ms);
        let manifest = Manifest {
            archive: None,
            encryption: None,
            format: 1,
            id,
            started_ms,
            finished_ms,
            everdesk,
            cluster_version: 1,
            cluster,
            name,
            shards,
            groups,
        };
        manifest.write(place).await.unwrap();
        manifest
    }

    #[tokio::test]
    async fn prune_deletes_old_backups_and_keeps_shared_chunks() {
        let dir = tempfile::tempdir().unwrap();
        let place = BackupLocation::open(dir.path().to_str().unwrap(), true).unwrap();
        let old = backup(&place, 1_000, &["same", "old"]).await;
        let new = backup(&place, 9_000, &["same", "new"]).await;
        assert!(prune(&place, 0, Counting::PerCluster, 10_000).await.is_err());
        let pruned = prune(&place, 1, Counting::PerCluster, 10_000).await.unwrap();
        assert_eq!((pruned.deleted, pruned.kept), (vec![old.id], vec![new.id]));
        assert_eq!((pruned.chunks_deleted, pruned.chunks_kept), (1, 2));
        let verified = verify(&place, None, &Default::default()).await.unwrap();
        assert_eq!((verified.backups, verified.chunks, verified.damage.len()), (1, 2, 0));
    }

    #[tokio::test]
    async fn prune_keeps_each_clusters_newest_unless_counted_together() {
        let dir = tempfile::tempdir().unwrap();
        let place = BackupLocation::open(dir.path().to_str().unwrap(), true).unwrap();
        let damaged = new_id(0).unwrap();
        place.put(&format!("manifests/{damaged}.json"), b"{".to_vec()).await.unwrap();
        let mut ids = Vec::new();
        // Cluster 3 was restored from a backup of cluster 1.
        for (at_ms, cluster, name) in [(1_000, 2, 2), (2_000, 1, 1), (3_000, 3, 1)] {
            let manifest = backup(&place, at_ms, &["same", &at_ms.to_string()]).await;
            ids.push(manifest.id.clone());
            Manifest { cluster: ClusterId(cluster), name: ClusterId(name), ..manifest }.write(&place).await.unwrap();
        }
        let pruned = prune(&place, 1, Counting::PerCluster, 10_000).await.unwrap();
        assert_eq!(pruned.deleted, [damaged, ids[1].clone()]);
        let verified = verify(&place, None, &Default::default()).await.unwrap();
        assert_eq!((verified.backups, verified.damage.len()), (2, 0));
        let pruned = prune(&place, 1, Counting::Together, 10_000).await.unwrap();
        assert_eq!(pruned.kept, [ids[2].clone()]);
    }

    #[tokio::test]
    async fn prune_deletes_nothing_if_a_new_manifest_is_damaged() {
        let dir = tempfile::tempdir().unwrap();
        let place = BackupLocation::open(dir.path().to_str().unwrap(), true).unwrap();
        backup(&place, 1_000, &["same", "old"]).await;
        backup(&place, 2_000, &["same", "new"]).await;
        place.put(&format!("manifests/{}.json", new_id(3_000).unwrap()), b"{".to_vec()).await.unwrap();
        assert!(matches!(prune(&place, 1, Counting::PerCluster, 10_000).await, Err(BackupError::Damaged(_))));
        assert_eq!(manifest::ids(&place).await.unwrap().len(), 3);
    }

    #[tokio::test]
    async fn pruning_listed_backups_keeps_all_others_intact() {
        let dir = tempfile::tempdir().unwrap();
        let place = BackupLocation::open(dir.path().to_str().unwrap(), true).unwrap();
        let manual = backup(&place, 1_000, &["same", "manual"]).await;
        let old = backup(&place, 5_000, &["same", "old"]).await;
        let new = backup(&place, 9_000, &["other", "new"]).await;
        let pruned = prune_listed(&place, &[old.id], &new.id, 10_000).await.unwrap();
        assert_eq!((pruned.kept, pruned.chunks_deleted), (vec![manual.id, new.id], 1));
        assert!(verify(&place, None, &Default::default()).await.unwrap().damage.is_empty());
    }

    #[tokio::test]
    async fn verify_reports_each_damaged_chunk_with_its_backups() {
        let dir = tempfile::tempdir().unwrap();
        let place = BackupLocation::open(dir.path().to_str().unwrap(), true).unwrap();
        let first = backup(&place, 1_000, &["same", "old"]).await;
        let second = backup(&place, 9_000, &["same", "new"]).await;
        let name = |manifest: &Manifest, group: usize| manifest.groups[group].chunks[0].name.clone();
        let (shared, lost) = (name(&first, 0), name(&second, 1));
        let file = dir.path().join(chunk::path(&shared));
        let mut bytes = std::fs::read(&file).unwrap();
        *bytes.last_mut().unwrap() ^= 1;
        std::fs::write(&file, bytes).unwrap();
        std::fs::remove_file(dir.path().join(chunk::path(&lost))).unwrap();
        let damage = verify(&place, None, &Default::default()).await.unwrap().damage;
        assert_eq!(damage.len(), 2, "{damage:?}");
        let of = |name: &str| damage.iter().find(|line| line.contains(name)).unwrap();
        assert!(of(&shared).contains(&first.id) && of(&shared).contains(&second.id));
        assert!(of(&lost).contains("missing") && !of(&lost).contains(&first.id));
        assert_eq!(verify(&place, Some(&first.id), &Default::default()).await.unwrap().damage.len(), 1);
    }
}
