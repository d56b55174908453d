//! Moves the bytes of attachments to archive objects of their own, and reads them back.
//! Invariant: one object at a time is in memory here, and every part that is read is checked against its SHA-256.

use super::mover::{ArchivePass, CHECK_INTERVAL, MoveError, Rules, attempt, discard_objects, log, rules};
use super::{Archive, ArchiveError};
use crate::encryption::member_keys;
use actix_web::web::Bytes;
use chat::LocalFile;
#[expect(clippy::disallowed_types, reason = "backups and retention")]
use chat::UnguardedReads;
use cluster::shard::{Shard, now_ms};
use node_base::isolation;
use node_base::node_handle::NodeHandle;
use proto::ids::{AttachmentId, SessionId, ShardId, SiteId};
use proto::model::archive::{ArchiveChange, FILE_PART_BYTES, FileObject};
use proto::model::attachment::{AttachmentState, CHUNK_BYTES_MAX, Variant};
use sha2::{Digest, Sha256};
use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::ops::Range;
use std::sync::{Arc, Weak};
use std::time::Duration;

/// How many files of one site and shard are moved before the next site is handled.
const FILES_MAX: usize = 16;
/// How many sites are scanned for files while the shard is locked.
const SITES_MAX: usize = 200;
/// How many damaged files of a shard are remembered and skipped. Further ones are retried and reported in every round.
const DAMAGED_MAX: usize = 200;

/// The progress of moving files in one shard while this node leads it.
#[derive(Default)]
pub(super) struct FileMoves {
    /// The last site that was handled, or `None` to start with the first.
    after: Option<SiteId>,
    /// Files whose stored pieces do not match what was uploaded.
    pub stuck: BTreeSet<(SessionId, AttachmentId)>,
    /// When the oldest waiting file of each site became due, in milliseconds since 1970.
    pub due_ms: BTreeMap<SiteId, u64>,
}

impl FileMoves {
    /// Returns the next batch of sites.
    pub fn sites<T>(&mut self, all: impl Iterator<Item = (SiteId, T)>) -> Vec<(SiteId, T)> {
        let from = self.after;
        let mut next = all.filter(|(site, _)| from.is_none_or(|from| *site > from));
        let slice: Vec<_> = next.by_ref().take(SITES_MAX).collect();
        self.after = next.next().and(slice.last()).map(|(site, _)| *site);
        slice
    }

    /// Skips a damaged file until this or another node becomes leader of the shard.
    fn skip_damaged(&mut self, file: &LocalFile) {
        if self.stuck.len() < DAMAGED_MAX {
            self.stuck.insert((file.session, file.file));
        }
    }
}

/// Moves files that are old enough to the archive, in the shards that this node leads, until the node stops. `day` is
/// the length of a day, which tests shorten.
pub async fn watch(handle: Weak<NodeHandle>, archive: Arc<Archive>, day: Duration) {
    if archive.place.is_none() {
        return;
    }
    let mut progress: HashMap<ShardId, FileMoves> = HashMap::new();
    let mut is_done = true;
    loop {
        if std::mem::replace(&mut is_done, true) {
            tokio::time::sleep(CHECK_INTERVAL).await;
        }
        let Some(handle) = handle.upgrade() else { return };
        let Some(node) = handle.node().filter(|node| !isolation::is_active() && member_keys::can_all_read(node)) else {
            continue;
        };
        let rules = rules(&node, day);
        let led: Vec<_> = node.router.led().collect();
        progress.retain(|id, _| led.iter().any(|shard| shard.id == *id));
        let pass = ArchivePass::new(&archive, &node, day);
        for shard in led {
            match pass.files(&shard, &rules, progress.entry(shard.id).or_default()).await {
                Ok(is_complete) => is_done &= is_complete,
                Err(error) => {
                    tracing::warn!(shard = %shard.id, %error, "failed to move files to the archive");
                    is_done = true;
                    break;
                }
            }
        }
        let oldest_ms = progress.values().flat_map(|moves| moves.due_ms.values()).min();
        let waited_ms = oldest_ms.map_or(0, |due_ms| now_ms().saturating_sub(*due_ms));
        metrics::gauge!("chat_archive_file_wait_seconds").set(waited_ms as f64 / 1_000.0);
    }
}

/// The result of trying to move a file.
enum MoveResult {
    Moved,
    /// The file was deleted, moved already, or must wait for the next round.
    RetryLater,
    /// Its stored pieces do not match what was uploaded.
    Damaged,
}

impl ArchivePass<'_> {
    /// Moves some files of some sites of a shard. Returns whether these sites have no more files to move.
    pub async fn files(
        &self,
        shard: &Arc<Shard>,
        rules: &BTreeMap<SiteId, Rules>,
        progress: &mut FileMoves,
    ) -> Result<bool, MoveError> {
        let Some(folder) = self.folder(shard) else { return Ok(true) };
        let sites = progress.sites(rules.iter().filter_map(|(site, rules)| Some((*site, rules.files?))));
        let stuck = progress.stuck.len();
        let scan = |state: &mut chat::Shard, rows: &dyn chat::Rows| {
            let site_files = |(site, after): &(SiteId, Duration)| {
                let upto_ms = now_ms().saturating_sub(u64::try_from(after.as_millis()).unwrap_or(u64::MAX));
                state.local_files(rows, *site, upto_ms, FILES_MAX + stuck)
            };
            sites.iter().map(site_files).collect::<Result<Vec<_>, _>>()
        };
        let found = if sites.is_empty() { Vec::new() } else { shard.peek(scan)? };
        progress.due_ms.retain(|site, _| rules.get(site).is_some_and(|rules| rules.files.is_some()));
        for ((site, after), site_files) in sites.iter().zip(&found) {
            progress.due_ms.remove(site);
            progress.due_ms.extend(site_files.first().map(|oldest| (*site, oldest.sent_ms + after.as_millis() as u64)));
        }
        let mut is_complete = true;
        for site_files in found {
            let mut moved = 0;
            let is_known = |local: &LocalFile| progress.stuck.contains(&(local.session, local.file));
            let to_move: Vec<_> = site_files.into_iter().filter(|local| !is_known(local)).take(FILES_MAX).collect();
            for local in to_move {
                match self.file(shard, &folder, local).await? {
                    MoveResult::Moved => moved += 1,
                    MoveResult::RetryLater => {}
                    MoveResult::Damaged => {
                        let LocalFile { session, file, .. } = local;
                        tracing::error!(%session, %file, "cannot archive a file because its chunks are damaged");
                        progress.skip_damaged(&local);
                    }
                }
            }
            is_complete &= moved < FILES_MAX;
        }
        Ok(is_complete)
    }

    async fn file(&self, shard: &Arc<Shard>, folder: &str, local: LocalFile) -> Result<MoveResult, MoveError> {
        let LocalFile { session, file, .. } = local;
        let Some(known) = shard.peek(|state, rows| state.attachment(rows, session, file))? else {
            return Ok(MoveResult::RetryLater);
        };
        self.gate.pass().await?;
        let mut announced = Vec::new();
        let result = Box::pin(self.write_objects(shard, folder, local, &known, &mut announced)).await;
        if matches!(result, Ok(MoveResult::Moved)) {
            metrics::counter!("chat_archive_files_moved_total").increment(1);
            metrics::counter!("chat_archive_file_bytes_total").increment(local.bytes);
        } else {
            // If the move was logged after all, dropping the objects is refused.
            discard_objects(shard, session, announced).await;
        }
        result
    }

    /// Writes a file's objects one by one, and logs the move. Adds each object's name to `announced` once it is
    /// recorded in the log.
    async fn write_objects(
        &self,
        shard: &Arc<Shard>,
        folder: &str,
        local: LocalFile,
        known: &AttachmentState,
        announced: &mut Vec<String>,
    ) -> Result<MoveResult, MoveError> {
        let LocalFile { session, file, .. } = local;
        let (mut objects, mut hasher) = (Vec::new(), Sha256::new());
        for (variant, range) in known.attachment.object_ranges() {
            let Some(attempt) = attempt() else { return Ok(MoveResult::RetryLater) };
            let name = format!("{folder}{session}/file-{file}-{}-{attempt:016x}", variant as u8);
            let sha256 = (variant == Variant::Whole && range.end == known.attachment.bytes).then_some(known.sha256);
            let bytes = read_chunks(shard, local, variant, range)?;
            let Ok(packed) = cluster::blocking(move || pack(name, bytes?, hasher, sha256)).await else {
                return Ok(MoveResult::RetryLater);
            };
            let Some((object, bytes, continued)) = packed else {
                // The file may have been recalled or erased in the meantime.
                let now = shard.peek(|state, rows| state.attachment(rows, session, file))?;
                let is_local = now.is_some_and(|now| now.objects.is_empty());
                return Ok(if is_local { MoveResult::Damaged } else { MoveResult::RetryLater });
            };
            hasher = continued;
            // An object is announced just before it is written, so that the cleanup does not treat it as abandoned.
            if !log(shard, session, ArchiveChange::BeginFile { file, objects: vec![object.name.clone()] }).await {
                return Ok(MoveResult::RetryLater);
            }
            announced.push(object.name.clone());
            self.archive.store_file(&object, bytes).await?;
            objects.push(object);
        }
        let is_moved = log(shard, session, ArchiveChange::FileMoved { file, objects }).await;
        Ok(if is_moved { MoveResult::Moved } else { MoveResult::RetryLater })
    }
}

/// Reads a range of a variant chunk by chunk, so that the shard is not locked for long.
fn read_chunks(
    shard: &Arc<Shard>,
    local: LocalFile,
    variant: Variant,
    range: Range<u64>,
) -> Result<Option<Vec<u8>>, chat::ApplyError> {
    let len = (range.end - range.start) as usize;
    let mut bytes = Vec::with_capacity(len);
    for start in range.step_by(CHUNK_BYTES_MAX) {
        let number = (start / CHUNK_BYTES_MAX as u64) as u32;
        let read = |state: &mut chat::Shard, rows: &dyn chat::Rows| {
            state.read_attachment_chunk(rows, local.session, local.file, variant, number)
        };
        let Some(piece) = shard.peek(read)? else { return Ok(None) };
        bytes.extend_from_slice(&piece);
    }
    Ok((bytes.len() == len).then_some(bytes))
}

/// Builds the object's description for the log. `hasher` has seen the file's earlier objects, and `sha256` is given for
/// its last one. Returns `None` if the file does not match what was uploaded.
fn pack(
    name: String,
    bytes: Vec<u8>,
    mut hasher: Sha256,
    sha256: Option<[u8; 32]>,
) -> Option<(FileObject, Vec<u8>, Sha256)> {
    hasher.update(&bytes);
    if sha256.is_some_and(|known| <[u8; 32]>::from(hasher.clone().finalize()) != known) {
        return None;
    }
    let parts = bytes.chunks(FILE_PART_BYTES).map(|part| Sha256::digest(part).into()).collect();
    Some((FileObject { name, bytes: u32::try_from(bytes.len()).ok()?, parts }, bytes, hasher))
}

impl Archive {
    /// Writes an object and reads it back.
    async fn store_file(&self, object: &FileObject, bytes: Vec<u8>) -> Result<(), ArchiveError> {
        let timeout = super::store_timeout(bytes.len() as u64);
        let write = async {
            self.put(&object.name, bytes).await?;
            for part in 0..object.parts.len() {
                self.read_part(object, part).await?;
            }
            Ok(())
        };
        tokio::time::timeout(timeout, write).await.map_err(|_| ArchiveError::Timeout)?
    }

    pub(super) async fn read_part(&self, object: &FileObject, part: usize) -> Result<Bytes, ArchiveError> {
        match self.read_part_once(object, part).await {
            // The object may have been encrypted again between the requests for its header and for the part.
            Err(ArchiveError::Damaged(_)) => self.read_part_once(object, part).await,
            read => read,
        }
    }

    async fn read_part_once(&self, object: &FileObject, part: usize) -> Result<Bytes, ArchiveError> {
        let out_of_range = || ArchiveError::Damaged("the requested part is out of range".into());
        let (sha256, from) = (object.parts.get(part).copied().ok_or_else(out_of_range)?, part * FILE_PART_BYTES);
        let upto = (object.bytes as usize).min(from + FILE_PART_BYTES);
        let bytes = self.get_range(object, from as u64..upto as u64).await?;
        let verify =
            move |bytes: Vec<u8>| (<[u8; 32]>::from(Sha256::digest(&bytes)) == sha256).then_some(Bytes::from(bytes));
        let checked = cluster::blocking(move || verify(bytes)).await.ok().flatten();
        checked.ok_or_else(|| ArchiveError::Damaged("SHA-256 checksum mismatch".into()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn file_is_read_back_in_parts_and_corruption_is_detected() {
        let home = tempfile::tempdir().unwrap();
        let archive = Archive::open(home.path().to_str()).unwrap();
        std::fs::write(home.path().join(super::super::MARKER), "").unwrap();
        for len in [1, FILE_PART_BYTES - 1, FILE_PART_BYTES, FILE_PART_BYTES + 1, 2 * FILE_PART_BYTES + 77] {
            let all: Vec<u8> = (0..len).map(|at| (at % 251) as u8).collect();
            let sha256: [u8; 32] = Sha256::digest(&all).into();
            assert!(pack("c/1/s/x".into(), all.clone(), Sha256::new(), Some([7; 32])).is_none());
            let (object, bytes, _) =
                pack(format!("c/1/s/file-{len}"), all.clone(), Sha256::new(), Some(sha256)).unwrap();
            archive.store_file(&object, bytes).await.unwrap();
            let mut read = Vec::new();
            for part in 0..object.parts.len() {
                read.extend_from_slice(&archive.fetch_part(&object, part).await.unwrap());
            }
            assert!(read == all);
            let beyond = archive.fetch_part(&object, object.parts.len()).await;
            assert!(matches!(beyond, Err(ArchiveError::Damaged(_))));
            let mut corrupted = all;
            corrupted[len - 1] ^= 1;
            std::fs::write(home.path().join(&object.name), corrupted).unwrap();
            let last = object.parts.len() - 1;
            assert!(archive.fetch_part(&object, last).await.is_ok(), "the part is cached");
            let fresh = Archive::open(home.path().to_str()).unwrap();
            assert!(matches!(fresh.fetch_part(&object, last).await, Err(ArchiveError::Damaged(_))));
            std::fs::remove_file(home.path().join(&object.name)).unwrap();
            assert!(matches!(fresh.fetch_part(&object, last).await, Err(ArchiveError::Missing)));
            assert!(
                fresh.lost.lock().is_empty(),
                "the object may have been erased, so only a caller that still refers to it reports the loss"
            );
            fresh.report_lost(&object.name);
            fresh.report_lost(&object.name);
            assert_eq!(fresh.lost.lock().len(), 1);
        }
        std::fs::remove_file(home.path().join(super::super::MARKER)).unwrap();
        let object = FileObject { name: "c/1/s/x".into(), bytes: 1, parts: vec![[0; 32]] };
        assert!(
            matches!(archive.fetch_part(&object, 0).await, Err(ArchiveError::WrongLocation)),
            "the disk is unmounted"
        );
    }
}
