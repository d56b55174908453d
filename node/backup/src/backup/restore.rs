//! Restores a backup into a new data directory, which `cluster::offline` writes.
//! Invariant: every chunk is checked against its name before it is used.

use super::amendments::Amendments;
use super::erasures::{BackupPoint, erasure_of, lineage_ms, since};
use super::manifest::{self, Group, Manifest};
use super::reapply::Revocations;
use super::restore_archive::{ArchiveRestore, ArchiveTarget, RestoredObjects};
use super::verify::{READS_MAX, fetch};
use super::{BackupError, BackupLocation};
use at_rest::{Key, MasterKeys};
use cluster::meta::{MetaState, NewClusterParams};
use cluster::offline::{ClusterBuilder, ErasureOutcome, OfflineError, RestoreSummary};
use futures_util::StreamExt;
use node_base::setup_link;
use proto::ids::{ClusterId, META_SHARD, SessionId};
use proto::log::command::Target;
use proto::peer::LogPoint;
use std::collections::BTreeMap;
use std::path::Path;

/// The result of a restore.
pub struct Restored {
    pub manifest: Manifest,
    pub restore_summary: RestoreSummary,
    /// Sessions in the backup that had been erased after it was made. They were erased again.
    pub erased: u64,
    /// Sessions that keep events from after an erasure whose time is not recorded. They may have been erased again
    /// after the backup.
    pub maybe_erased: Vec<SessionId>,
    /// The names of agents who were removed or suspended after the backup was made. The restore reapplied this.
    pub agents_deactivated: Vec<String>,
    /// The names of agents whose role was lowered after the backup was made. The restore reapplied this.
    pub agents_demoted: Vec<String>,
    /// Names of agents whose password link was revoked.
    pub links_revoked: Vec<String>,
    /// Lines for the operator about the erasure list, and about the other changes from after the backup.
    pub later_changes: Vec<String>,
    pub objects: RestoredObjects,
}

/// Reads the manifest of the backup to restore. `id` names a backup, or the cluster whose newest backup is wanted.
/// # Errors
/// `Invalid`: there is no `id`, and the location has backups of several clusters. `Damaged`, `Location`.
pub async fn find(place: &BackupLocation, id: Option<&str>) -> Result<Manifest, BackupError> {
    let cluster = match id.map(|id| (id, id.parse::<ClusterId>())) {
        Some((_, Ok(cluster))) => Some(cluster),
        Some((id, Err(_))) => return Manifest::read(place, id).await,
        None => only_cluster(place).await?,
    };
    for id in manifest::ids(place).await?.iter().rev() {
        // A damaged manifest is an error, because skipping it could silently restore older data.
        let manifest = Manifest::read(place, id).await?;
        if cluster.is_none_or(|name| name == manifest.name) {
            return Ok(manifest);
        }
    }
    let of_cluster = cluster.map(|name| format!(" of cluster {name}")).unwrap_or_default();
    Err(BackupError::Damaged(format!("there is no backup{of_cluster} at {}", place.text())))
}

/// The cluster that made the backups at the location, or `None` if none of them is readable.
async fn only_cluster(place: &BackupLocation) -> Result<Option<ClusterId>, BackupError> {
    let names = manifest::cluster_names(place).await?;
    if names.len() > 1 {
        let names: Vec<String> = names.iter().map(ToString::to_string).collect();
        return Err(BackupError::Invalid(format!(
            "this location has backups of several clusters ({}): add the ID of a cluster or of a backup from \
             `everdesk backup list`",
            names.join(", ")
        )));
    }
    Ok(names.first().copied())
}

/// Creates a cluster of one node in `dir` from a backup. This uses blocking calls, so do not run it on a node's own
/// runtime.
/// # Errors
/// `Damaged`: names the first damaged chunk. The incomplete directory cannot be used by a node. `Location`, `Offline`.
pub async fn restore(
    place: &BackupLocation,
    manifest: Manifest,
    masters: &MasterKeys,
    dir: &Path,
    fresh: &NewClusterParams,
    target: Option<&ArchiveTarget>,
) -> Result<Restored, BackupError> {
    let id = manifest.id.clone();
    let master = manifest.key(masters)?;
    let meta_group = manifest.groups.iter().find(|group| group.shard == META_SHARD);
    let meta_group = meta_group.ok_or_else(|| BackupError::Damaged(format!("{id} is missing the meta group")))?;
    let mut state = Box::pin(load_meta(place, master.as_ref(), meta_group, &id)).await?;
    let (name, started_ms) = (manifest.name, manifest.started_ms);
    let point = BackupPoint { name, started_ms, lineage_ms: lineage_ms(&state), index: meta_group.index };
    let mut since = since(place, &point).await?;
    // The shards may lack an erasure from while the backup ran, even if the list was lost.
    for (session, row) in state.erasures.iter().filter(|(_, row)| row.at_ms >= started_ms) {
        since.erased.entry(*session).or_insert(Some(row.at_ms));
    }
    let (mut agents_deactivated, mut agents_demoted) = (Vec::new(), Vec::new());
    for agents in &since.agents {
        agents_deactivated.extend(state.reapply_suspensions(&agents.removed, &agents.suspended));
        agents_demoted
            .extend(state.lower_roles(&agents.roles.iter().map(|(id, role)| (*id, (*role).into())).collect()));
    }
    // Password links are single-use and may have been used since the backup, so they are always revoked.
    let links_revoked = state.revoke_links(fresh.at_ms);
    state.apply(fresh.at_ms, setup_link::revoke());
    let mut revocations = Revocations::apply_to_meta(&mut state, &since, &point, fresh)?;
    let mut amendments = Amendments::find(&state, &since, started_ms);
    let erasures = since.erased.iter().map(|(id, at_ms)| (*id, erasure_of(*id, *at_ms, &manifest, &state)));
    let erasures: BTreeMap<_, _> = erasures.collect();
    state.import_erasures(since.erased.iter().filter_map(|(id, at_ms)| Some((*id, (*at_ms)?))));
    let (mut erased, mut maybe_erased) = (0, Vec::new());
    let mut builder = ClusterBuilder::begin(dir, state, at(meta_group), fresh)?;
    let shards: Vec<_> = builder.data_shards().collect();
    if shards.len() as u32 != manifest.shards {
        return Err(OfflineError::Refused(format!("the shards in {id} do not match its meta group")).into());
    }
    let archive = ArchiveRestore { place, manifest: &manifest, master: master.as_ref(), target };
    let mut objects = RestoredObjects::default();
    for shard in shards {
        let group = manifest.groups.iter().find(|group| group.shard == shard);
        let group = group.ok_or_else(|| BackupError::Damaged(format!("{id} is missing {shard}")))?;
        let mut shard_builder = builder.shard(shard)?;
        rows(place, master.as_ref(), group, |key, value| Ok(shard_builder.put(key, value)?)).await?;
        for (session, erasure) in
            erasures.iter().filter(|(id, _)| Target::Session(**id).shard(manifest.shards) == shard)
        {
            match shard_builder.erase(*session, *erasure, fresh.at_ms)? {
                ErasureOutcome::Erased => erased += 1,
                ErasureOutcome::Kept if since.erased[session].is_none() => maybe_erased.push(*session),
                ErasureOutcome::Kept | ErasureOutcome::Unchanged => {}
            }
        }
        erased += shard_builder.erase_participants(&erasures, fresh.at_ms)?;
        revocations.apply_to_shard(&mut shard_builder, manifest.shards, fresh.at_ms)?;
        amendments.apply_to_shard(&mut shard_builder, manifest.shards, fresh.at_ms)?;
        Box::pin(archive.shard(&mut shard_builder, fresh.at_ms, &mut objects)).await?;
        builder.filled(shard_builder, Some(at(group)))?;
    }
    let later_changes = [amendments.finish(&mut builder)?, revocations.report()].concat();
    let restore_summary = builder.finish()?;
    Ok(Restored {
        manifest,
        restore_summary,
        erased,
        maybe_erased,
        agents_deactivated,
        agents_demoted,
        links_revoked,
        later_changes,
        objects,
    })
}

async fn load_meta(
    place: &BackupLocation,
    master: Option<&Key>,
    group: &Group,
    id: &str,
) -> Result<MetaState, BackupError> {
    let mut state = MetaState::default();
    let load = |key: &[u8], value: &[u8]| {
        state.load(key, value).map_err(|error| BackupError::Damaged(format!("the meta group of {id}: {error}")))
    };
    rows(place, master, group, load).await?;
    Ok(state)
}

fn at(group: &Group) -> LogPoint {
    LogPoint { term: group.term, index: group.index }
}

/// Calls `row` for every row of a group, in order.
async fn rows(
    place: &BackupLocation,
    master: Option<&Key>,
    group: &Group,
    mut row: impl FnMut(&[u8], &[u8]) -> Result<(), BackupError>,
) -> Result<(), BackupError> {
    let reads = group.chunks.iter().map(|chunk| async move { (chunk, fetch(place, master, &chunk.name).await) });
    let mut reads = futures_util::stream::iter(reads).buffered(READS_MAX);
    let mut count = 0;
    while let Some((known, chunk)) = reads.next().await {
        let chunk = chunk?;
        if chunk.rows != known.rows {
            return Err(BackupError::Damaged(format!(
                "chunk {} has an unexpected number of rows: {}",
                known.name, chunk.rows
            )));
        }
        chunk.each::<BackupError>(&mut |key, value| row(key, value))?;
        count += chunk.rows;
    }
    if count == group.rows {
        Ok(())
    } else {
        Err(BackupError::Damaged(format!("{} has {count} rows, expected {}", group.shard, group.rows)))
    }
}
