//! Makes a backup: takes a snapshot of every group, packs its rows into chunks, stores the new ones, copies the
//! archive, and writes a manifest.
//! Invariant: the manifest is written last.

use super::audit_tail::AuditTail;
use super::chunk::{self, Chunk};
use super::copy_archive::Copied;
use super::manifest::{self, ChunkRef, FORMAT, FORMAT_ARCHIVE, Group, Manifest};
use super::work::{Job, JobKind, Progress, keep_marked, mark, remove_marker};
use super::{BackupError, BackupLocation};
use crate::archive::Archive;
use crate::encryption::Encryption;
use at_rest::{Cipher, Key};
use cluster::meta::{MetaState, is_backed_up};
use cluster::node::{BackupSnapshot, BackupSnapshotError, ClusterNode};
use cluster::shard::now_ms;
use futures_util::future::{BoxFuture, join_all};
use futures_util::stream::FuturesUnordered;
use futures_util::{FutureExt, StreamExt};
use parking_lot::Mutex;
use proto::ids::{META_SHARD, ShardId};
use std::collections::{BTreeMap, HashSet};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;
use tokio::time::Instant;

/// The maximum number of concurrent chunk uploads.
const UPLOADS_MAX: usize = 4;
/// The maximum number of attempts to read a group. It is read again from the start when its leader is lost.
const ATTEMPTS_MAX: u32 = 5;
/// The delay before each retry.
const RETRY_AFTER: Duration = Duration::from_secs(1);
/// The maximum number of data shards that are read concurrently.
const SHARDS_MAX: usize = 3;

/// The options of a backup.
#[derive(Debug, Clone, Copy, Default)]
pub struct BackupOptions {
    /// Stores every chunk, including those that seem to exist. This repairs a damaged backup location.
    pub full: bool,
    /// Leaves out the archive's objects.
    pub without_archive: bool,
    /// The rate limit for reading rows and objects, in bytes per second.
    pub bytes_per_s_max: Option<u64>,
}

/// Backs up the whole cluster.
/// # Errors
/// `Snapshot`: a group has no leader. `Location`. `Busy`: chunks are being deleted there. `Damaged`: the backup was
/// written, but lacks archive objects.
pub async fn create(
    node: Arc<ClusterNode>,
    archive: Arc<Archive>,
    place: BackupLocation,
    options: BackupOptions,
    job: Arc<Job>,
) -> Result<Manifest, BackupError> {
    let started_ms = now_ms();
    mark(&place, JobKind::Backup, &job.id, started_ms).await?;
    // The list exists before the backup does, so a restore that finds none knows that it was lost.
    Box::pin(super::recorder::remember(&node, place.text())).await;
    let done = tokio::select! {
        done = Box::pin(run(&node, &archive, &place, options, &job, started_ms)) => done,
        error = keep_marked(&place, &job.id, started_ms) => Err(error),
    };
    let unmarked = remove_marker(&place, JobKind::Backup, &job.id).await;
    let manifest = done?;
    unmarked.map(|()| manifest)
}

async fn run(
    node: &Arc<ClusterNode>,
    archive: &Archive,
    place: &BackupLocation,
    options: BackupOptions,
    job: &Arc<Job>,
    started_ms: u64,
) -> Result<Manifest, BackupError> {
    let identity = node.with_meta(|state| Some((state.name()?, state.cluster.as_ref()?.version))).flatten();
    let (name, cluster_version) = identity.ok_or_else(|| {
        BackupError::Busy("this node has not loaded the cluster's state yet: try again in a moment".into())
    })?;
    let mut known = HashSet::new();
    if !options.full {
        known.extend(referenced(place).await?);
    }
    let mut writer = BackupWriter {
        node: node.clone(),
        place: place.clone(),
        known: Arc::new(Mutex::new(known)),
        job: job.clone(),
        options,
        audit_tail: AuditTail::default(),
        started: Instant::now(),
        key: Encryption::get().map(|on| (on.keyring.master(), on.keyring.current().cipher)),
    };
    let (groups, with_objects) = Box::pin(writer.groups()).await?;
    let has_archive = !writer.options.without_archive && !with_objects.is_empty();
    let copied =
        if has_archive { Box::pin(writer.copy_archive(archive, with_objects)).await? } else { Copied::default() };
    let mut manifest = Manifest {
        format: if has_archive { FORMAT_ARCHIVE } else { FORMAT },
        id: job.id.clone(),
        started_ms,
        finished_ms: now_ms(),
        everdesk: env!("CARGO_PKG_VERSION").to_owned(),
        cluster_version,
        cluster: node.cluster,
        name,
        shards: node.shards,
        groups,
        archive: has_archive.then_some(copied.archive),
        encryption: None,
    };
    if let Some((master, _)) = &writer.key {
        manifest.sign(master);
    }
    manifest.write(place).await?;
    match copied.first_error {
        None => Ok(manifest),
        Some(first) => Err(BackupError::Damaged(format!(
            "backup {} has all rows, but lacks {} archive objects ({first}): repair the archive and back up again",
            manifest.id, copied.lacking
        ))),
    }
}

/// The stored chunks that the newest backup uses. Other chunks are not relied upon, because they may be left over from
/// a failed backup.
async fn referenced(place: &BackupLocation) -> Result<HashSet<String>, BackupError> {
    let names = place.list("chunks/").await?;
    let existing: HashSet<&str> = names.iter().filter_map(|name| chunk::name_of(name)).collect();
    for id in manifest::ids(place).await?.into_iter().rev() {
        // A damaged manifest must not prevent new backups.
        let Ok(manifest) = Manifest::read(place, &id).await else { continue };
        let names = manifest.chunks().map(|(_, chunk)| chunk.name.as_str());
        return Ok(names.filter(|name| existing.contains(name)).map(str::to_owned).collect());
    }
    Ok(HashSet::new())
}

/// The order in which groups are read. Those in one batch are read concurrently.
fn batches(shards: u32, options: BackupOptions) -> Vec<Vec<ShardId>> {
    let data: Vec<ShardId> = (1..=shards).map(ShardId).collect();
    // With a rate limit, concurrent reads would only keep more snapshots open.
    let at_once = if options.bytes_per_s_max.is_some() { 1 } else { SHARDS_MAX };
    let mut batches: Vec<Vec<ShardId>> = data.chunks(at_once).map(<[ShardId]>::to_vec).collect();
    // The meta group comes last, so that it has every site and account that the shards refer to.
    batches.push(vec![META_SHARD]);
    batches
}

pub(super) struct BackupWriter {
    pub node: Arc<ClusterNode>,
    pub place: BackupLocation,
    /// The names of chunks that are stored already.
    known: Arc<Mutex<HashSet<String>>>,
    pub job: Arc<Job>,
    pub options: BackupOptions,
    audit_tail: AuditTail,
    started: Instant,
    /// The master key as of the start of the backup.
    pub key: Option<(Key, Cipher)>,
}

type Upload = BoxFuture<'static, Result<(), BackupError>>;
/// The name of a chunk, with its shard.
type ShardChunk = (ShardId, String);
/// A group, and those of its chunks whose rows refer to archive objects.
type ReadGroup = (Group, Vec<String>);

impl BackupWriter {
    pub fn master(&self) -> Option<&Key> {
        self.key.as_ref().map(|(master, _)| master)
    }

    /// Stores all groups. Also returns the chunks whose rows refer to archive objects.
    async fn groups(&mut self) -> Result<(Vec<Group>, Vec<ShardChunk>), BackupError> {
        let (mut groups, mut with_objects) = (Vec::new(), Vec::new());
        for batch in batches(self.node.shards, self.options) {
            for shard in &batch {
                self.audit_tail.mark(&self.node, *shard).await?;
            }
            let reads: Vec<_> = batch.into_iter().map(|shard| self.group(shard).boxed()).collect();
            for read in join_all(reads).await {
                let (group, chunks) = read?;
                with_objects.extend(chunks.into_iter().map(|name| (group.shard, name)));
                groups.push(group);
            }
        }
        Ok((groups, with_objects))
    }

    async fn group(&self, shard: ShardId) -> Result<ReadGroup, BackupError> {
        let mut tries = 0;
        loop {
            let mut snapshot = self.node.open_backup_snapshot(shard).await?;
            let read = self.read(&mut snapshot).await;
            self.node.close_backup_snapshot(snapshot).await;
            tries += 1;
            match read {
                Err(BackupError::Snapshot(error)) if tries < ATTEMPTS_MAX => {
                    tracing::warn!(%shard, %error, "retrying with a new snapshot of the shard");
                    tokio::time::sleep(RETRY_AFTER).await;
                }
                read => return read,
            }
        }
    }

    async fn read(&self, snapshot: &mut BackupSnapshot) -> Result<ReadGroup, BackupError> {
        let shard = snapshot.shard;
        let snapshot_error = |reason: &str| BackupSnapshotError { shard, reason: reason.into() };
        let at = snapshot.applied.applied.ok_or_else(|| snapshot_error("no log entries have been applied yet"))?;
        let mut packer = Packer { shard, known: self.known.clone(), key: self.key.clone(), ..Packer::default() };
        let mut uploads = FuturesUnordered::<Upload>::new();
        loop {
            let page = self.node.next_chunk(snapshot).await?;
            let is_last = page.is_none();
            if is_last && shard == META_SHARD {
                self.audit_tail.add_to(&self.node, &mut packer.meta_rows).await?;
                packer.meta_rows.extend(self.node.with_meta(MetaState::omitted_secrets_row));
            }
            let pack = tokio::task::spawn_blocking(move || {
                let packed = match page {
                    Some(page) => packer.page(&page),
                    None => Ok(packer.finish()),
                };
                (packer, packed)
            });
            let (returned, packed) = pack.await.map_err(|error| snapshot_error(&error.to_string()))?;
            packer = returned;
            for (name, stored) in packed.map_err(|reason| snapshot_error(&reason))? {
                while uploads.len() >= UPLOADS_MAX {
                    uploads.next().await.transpose()?;
                }
                uploads.push(self.upload(name, stored));
            }
            self.report_progress(&mut packer);
            if is_last {
                break;
            }
            self.pace().await;
        }
        while uploads.next().await.transpose()?.is_some() {}
        let Packer { chunks, rows, bytes, state_hash, objects, with_objects, .. } = packer;
        let progress = &self.job.progress;
        Progress::add(
            if self.options.without_archive { &progress.objects_omitted } else { &progress.objects },
            objects,
        );
        let hash = chunk::hash_of(chunks.iter().map(|chunk| chunk.name.as_str()));
        let (node, term, index) = (snapshot.node, at.term, at.index);
        Ok((Group { shard, node, term, index, state_hash, rows, bytes, hash, chunks }, with_objects))
    }

    fn upload(&self, name: String, stored: Vec<u8>) -> Upload {
        let place = self.place.clone();
        Progress::add(&self.job.progress.chunks_new, 1);
        Progress::add(&self.job.progress.bytes_stored, stored.len() as u64);
        let known = self.known.clone();
        async move {
            place.put(&chunk::path(&name), stored).await?;
            known.lock().insert(name);
            Ok(())
        }
        .boxed()
    }

    fn report_progress(&self, packer: &mut Packer) {
        let progress = &self.job.progress;
        Progress::add(&progress.rows, std::mem::take(&mut packer.rows_new));
        Progress::add(&progress.bytes, std::mem::take(&mut packer.bytes_new));
        Progress::add(&progress.chunks, std::mem::take(&mut packer.chunks_new));
    }

    /// Waits as long as necessary to stay within the read rate limit.
    pub async fn pace(&self) {
        let Some(rate) = self.options.bytes_per_s_max else { return };
        let progress = &self.job.progress;
        let read = progress.bytes.load(Ordering::Relaxed) + progress.object_bytes.load(Ordering::Relaxed);
        let due = Duration::from_secs_f64(read as f64 / rate.max(1) as f64);
        tokio::time::sleep_until(self.started + due).await;
    }
}

/// Packs the rows of one group into chunks.
#[derive(Default)]
struct Packer {
    shard: ShardId,
    known: Arc<Mutex<HashSet<String>>>,
    /// Chunks that this attempt stores. If it fails, some may be missing, so the next attempt stores them again.
    fresh: HashSet<String>,
    key: Option<(Key, Cipher)>,
    open: Chunk,
    /// The rows of the meta group, which are packed at the end so that audit entries can be added.
    meta_rows: BTreeMap<Vec<u8>, Vec<u8>>,
    chunks: Vec<ChunkRef>,
    rows: u64,
    bytes: u64,
    state_hash: Option<String>,
    /// The number of archive objects that the rows refer to, and the chunks with those rows.
    objects: u64,
    with_objects: Vec<String>,
    open_has_objects: bool,
    /// The counts since the progress was last updated.
    rows_new: u64,
    bytes_new: u64,
    chunks_new: u64,
}

impl Packer {
    /// Takes the next page of rows, and returns the chunks to store. This takes some milliseconds of CPU time.
    fn page(&mut self, page: &[u8]) -> Result<Vec<(String, Vec<u8>)>, String> {
        let mut out = Vec::new();
        let mut failed = None;
        let read = storage::decode_chunk(page, &mut |key, value| {
            if self.shard == META_SHARD {
                if is_backed_up(key) {
                    self.meta_rows.insert(key.to_vec(), value.to_vec());
                }
                return Ok(());
            }
            if self.state_hash.is_none() {
                match chat::read_header(key, value) {
                    Ok(header) => self.state_hash = header.map(|(_, hash)| format!("{hash:016x}")),
                    Err(error) => failed = Some(error.to_string()),
                }
            }
            match chat::objects_of_row(key, value) {
                Ok(objects) => {
                    self.objects += objects.len() as u64;
                    self.open_has_objects |= !objects.is_empty();
                }
                Err(error) => failed = Some(error.to_string()),
            }
            if chat::is_backed_up(key) && self.open.push(key, value) {
                self.seal(&mut out);
            }
            Ok(())
        });
        read.map_err(|error| error.to_string())?;
        failed.map_or(Ok(out), Err)
    }

    /// Returns the remaining chunks to store.
    fn finish(&mut self) -> Vec<(String, Vec<u8>)> {
        let mut out = Vec::new();
        for (key, value) in std::mem::take(&mut self.meta_rows) {
            if self.open.push(&key, &value) {
                self.seal(&mut out);
            }
        }
        if self.open.rows > 0 {
            self.seal(&mut out);
        }
        out
    }

    fn seal(&mut self, out: &mut Vec<(String, Vec<u8>)>) {
        let chunk = std::mem::take(&mut self.open);
        let name = chunk.name_with_key(self.key.as_ref().map(|(master, _)| master));
        let (rows, bytes) = (chunk.rows, chunk.bytes.len() as u64);
        self.rows += rows;
        self.bytes += bytes;
        self.rows_new += rows;
        self.bytes_new += bytes;
        self.chunks_new += 1;
        let is_stored = self.known.lock().contains(&name);
        if !is_stored && self.fresh.insert(name.clone()) {
            let stored = match &self.key {
                Some((master, cipher)) => at_rest::encrypt(master, *cipher, &chunk::path(&name), &chunk.pack()),
                None => chunk.pack(),
            };
            out.push((name.clone(), stored));
        }
        if std::mem::take(&mut self.open_has_objects) {
            self.with_objects.push(name.clone());
        }
        self.chunks.push(ChunkRef { name, rows, bytes });
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn shards_are_read_three_at_a_time_and_the_meta_group_last() {
        let ([a, b, c, d], meta) = ([1, 2, 3, 4].map(ShardId), vec![META_SHARD]);
        assert_eq!(batches(4, BackupOptions::default()), [vec![a, b, c], vec![d], meta.clone()]);
        let limited = BackupOptions { bytes_per_s_max: Some(1), ..BackupOptions::default() };
        assert_eq!(batches(2, limited), [vec![a], vec![b], meta]);
    }
}
