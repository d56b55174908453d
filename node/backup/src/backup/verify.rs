//! Checks that backups can be restored, by reading, hashing and counting every chunk and archive object.
//! Invariant: all damage is reported, with the backups that it affects. One damaged object does not hide another.

use super::chunk::{self, Chunk, UNPACKED_BYTES_MAX};
use super::copy_archive::{COPIES_MAX, objects_in};
use super::manifest::{self, Manifest};
use super::{BackupError, BackupLocation, objects};
use at_rest::{Key, MasterKeys};
use futures_util::StreamExt;
use proto::ids::META_SHARD;
use std::collections::{BTreeMap, HashSet};

/// The maximum number of concurrent chunk reads.
pub const READS_MAX: usize = 4;

/// The result of a check.
#[derive(Debug, Clone, Default)]
pub struct Verified {
    pub backups: usize,
    pub chunks: usize,
    /// Bytes of rows, before compression.
    pub bytes: u64,
    /// The number of intact copies of archive objects.
    pub objects: usize,
    /// The number of archive objects that the newest of the checked backups refers to, if it contains none.
    pub objects_omitted: usize,
    /// One line per damaged object.
    pub damage: Vec<String>,
    /// Whether the damage affects the newest of the checked backups.
    pub is_newest_damaged: bool,
}

/// What a chunk must contain, and which backups need it.
struct ExpectedChunk {
    rows: u64,
    bytes: u64,
    key: Option<Key>,
    by: Vec<String>,
    is_in_newest: bool,
    /// It belongs to a data shard of the newest backup, which contains no archive objects.
    omits_objects: bool,
}

/// The backups that need a list of archive objects.
#[derive(Default)]
struct ExpectedList {
    key: Option<Key>,
    by: Vec<String>,
    is_in_newest: bool,
}

/// Checks one backup, or all of them.
/// # Errors
/// `Location`: the location cannot be read. `Damaged`: there is no such backup. Damage inside a backup is part of the
/// result, not an error.
pub async fn verify(place: &BackupLocation, id: Option<&str>, masters: &MasterKeys) -> Result<Verified, BackupError> {
    Box::pin(check_backups(place, id, masters, HashSet::new())).await
}

/// Like [`verify`], but skips the archive objects of the verified backup `previous`, so that a schedule does not read
/// the whole archive each time.
/// # Errors
/// As [`verify`].
pub(super) async fn verify_since(
    place: &BackupLocation,
    id: &str,
    previous: Option<&str>,
    masters: &MasterKeys,
) -> Result<Verified, BackupError> {
    let mut intact: HashSet<u128> = HashSet::new();
    if let Some(previous) = previous
        && let Ok(manifest) = Manifest::read(place, previous).await
    {
        for list in manifest.lists() {
            let copies = Box::pin(objects::read_list(place, list)).await.unwrap_or_default();
            intact.extend(copies.iter().filter_map(|copy| objects::short(copy)));
        }
    }
    Box::pin(check_backups(place, Some(id), masters, intact)).await
}

/// `intact` are the copies of archive objects that need no check.
async fn check_backups(
    place: &BackupLocation,
    id: Option<&str>,
    masters: &MasterKeys,
    intact: HashSet<u128>,
) -> Result<Verified, BackupError> {
    let mut ids = manifest::ids(place).await?;
    if let Some(id) = id {
        ids.retain(|stored| stored == id);
        if ids.is_empty() {
            return Err(BackupError::Damaged(format!("there is no backup {id} at {}", place.text())));
        }
    }
    if ids.is_empty() {
        return Err(BackupError::Damaged(format!("there is no backup at {}", place.text())));
    }
    let mut verified = Verified { backups: ids.len(), ..Verified::default() };
    let mut needed: BTreeMap<String, ExpectedChunk> = BTreeMap::new();
    let mut lists: BTreeMap<String, ExpectedList> = BTreeMap::new();
    for (at, id) in ids.into_iter().enumerate() {
        let is_newest = at + 1 == verified.backups;
        match Manifest::read(place, &id).await.and_then(|manifest| Ok((manifest.key(masters)?, manifest))) {
            Ok((key, manifest)) => {
                for (shard, chunk) in manifest.chunks() {
                    let entry = needed.entry(chunk.name.clone());
                    let needed = entry.or_insert(ExpectedChunk {
                        rows: chunk.rows,
                        bytes: chunk.bytes,
                        key: key.clone(),
                        by: Vec::new(),
                        is_in_newest: false,
                        omits_objects: false,
                    });
                    needed.by.push(format!("{shard} of {id}"));
                    needed.is_in_newest |= is_newest;
                    needed.omits_objects |= is_newest && shard != META_SHARD && manifest.archive.is_none();
                }
                for list in manifest.lists() {
                    let needed = lists.entry(list.clone()).or_default();
                    needed.key.clone_from(&key);
                    needed.by.push(id.clone());
                    needed.is_in_newest |= is_newest;
                }
            }
            Err(error @ (BackupError::Location { .. } | BackupError::Key(_))) => return Err(error),
            Err(error) => {
                verified.damage.push(error.to_string());
                verified.is_newest_damaged |= is_newest;
            }
        }
    }
    Box::pin(check_chunks(place, needed, &mut verified)).await?;
    Box::pin(check_objects(place, lists, intact, &mut verified)).await?;
    verified.damage.sort_unstable();
    verified.damage.dedup();
    Ok(verified)
}

async fn check_chunks(
    place: &BackupLocation,
    needed: BTreeMap<String, ExpectedChunk>,
    verified: &mut Verified,
) -> Result<(), BackupError> {
    verified.chunks = needed.len();
    let reads = needed.into_iter().map(|(name, needed)| async move {
        let found = fetch(place, needed.key.as_ref(), &name).await;
        (name, needed, found)
    });
    let mut reads = futures_util::stream::iter(reads).buffer_unordered(READS_MAX);
    while let Some((name, needed, found)) = reads.next().await {
        let reason = match found {
            Err(error @ BackupError::Location { .. }) => return Err(error),
            Err(error) => error.to_string(),
            Ok(chunk) if (chunk.rows, chunk.bytes.len() as u64) != (needed.rows, needed.bytes) => {
                format!("chunk {name} has {} rows, expected {}", chunk.rows, needed.rows)
            }
            Ok(chunk) => {
                verified.bytes += chunk.bytes.len() as u64;
                if needed.omits_objects {
                    verified.objects_omitted += objects_in(&chunk).map_or(0, |objects| objects.len());
                }
                continue;
            }
        };
        verified.damage.push(format!("{reason}; needed by {}", needed.by.join(", ")));
        verified.is_newest_damaged |= needed.is_in_newest;
    }
    Ok(())
}

async fn check_objects(
    place: &BackupLocation,
    lists: BTreeMap<String, ExpectedList>,
    mut intact: HashSet<u128>,
    verified: &mut Verified,
) -> Result<(), BackupError> {
    for (name, needed) in &lists {
        let mut errors = Vec::new();
        let mut copies = objects::read_list(place, name).await.unwrap_or_else(|error| {
            errors.push(error);
            Vec::new()
        });
        copies.retain(|copy| objects::short(copy).is_none_or(|short| !intact.contains(&short)));
        let reads = copies.into_iter().map(|copy| async move {
            Box::pin(objects::read_copy(place, needed.key.as_ref(), &copy)).await.map(|_| objects::short(&copy))
        });
        let mut reads = futures_util::stream::iter(reads).buffer_unordered(COPIES_MAX);
        while let Some(read) = reads.next().await {
            match read {
                Ok(short) => intact.extend(short),
                Err(error @ BackupError::Location { .. }) => return Err(error),
                Err(error) => errors.push(error),
            }
        }
        for error in errors {
            if matches!(error, BackupError::Location { .. }) {
                return Err(error);
            }
            verified.damage.push(format!("{error}; needed by {}", needed.by.join(", ")));
            verified.is_newest_damaged |= needed.is_in_newest;
        }
    }
    verified.objects = intact.len();
    Ok(())
}

/// Reads one chunk and checks it against its name.
/// # Errors
/// `Location`; `Damaged`: missing or changed.
pub async fn fetch(place: &BackupLocation, master: Option<&Key>, name: &str) -> Result<Chunk, BackupError> {
    // Rows that do not compress grow by less than 1%.
    let packed = place.get(&chunk::path(name), UNPACKED_BYTES_MAX * 101 / 100).await?;
    let packed = packed.ok_or_else(|| BackupError::Damaged(format!("chunk {name} is missing")))?;
    let (owned, master) = (name.to_owned(), master.cloned());
    let read = tokio::task::spawn_blocking(move || Chunk::open(master.as_ref(), &owned, packed)).await;
    let read = read.map_err(|error| BackupError::Damaged(error.to_string()))?;
    read.map_err(|reason| BackupError::Damaged(format!("chunk {name} is damaged: {reason}")))
}
