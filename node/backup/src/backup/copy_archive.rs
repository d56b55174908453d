//! Copies the archive objects that a backup's rows refer to. This runs after all groups were read, so a slow archive
//! keeps no snapshot open.
//! Invariant: an object that cannot be copied stays in its list, so that `verify` reports it.

use super::create::BackupWriter;
use super::objects::{self, ArchiveCopy, DeletedObject, Successor};
use super::verify::fetch;
use super::work::Progress;
use super::{BackupError, chunk};
use crate::archive::{Archive, ArchiveError, Lookup, range_in};
use chat::ObjectReference;
use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use proto::ids::ShardId;
use std::collections::{BTreeSet, HashSet};

/// The maximum number of objects that are copied concurrently.
pub const COPIES_MAX: usize = 8;
/// After this many failed requests, the archive counts as unavailable and is not read again.
const OUTAGES_MAX: u64 = 16;

/// The result of copying the archive.
#[derive(Default)]
pub(super) struct Copied {
    pub archive: ArchiveCopy,
    /// The number of objects that the backup lacks.
    pub lacking: u64,
    /// Why the first of them was not copied.
    pub first_error: Option<String>,
    outages: u64,
    /// The copies that the location has.
    stored: HashSet<u128>,
    /// The list of the current chunk.
    list: BTreeSet<String>,
}

enum Outcome {
    Stored { copy: String },
    Deleted(DeletedObject),
    Failed { copy: String, name: String, error: ArchiveError },
}

impl Copied {
    fn record(&mut self, outcome: Outcome) {
        match outcome {
            Outcome::Stored { copy } => {
                self.stored.extend(objects::short(&copy));
                self.list.insert(copy);
            }
            Outcome::Deleted(deleted) => {
                self.list.extend(deleted.successor.as_ref().map(|successor| successor.copy.clone()));
                self.archive.deleted.push(deleted);
            }
            Outcome::Failed { copy, name, error } => {
                let is_about_object =
                    matches!(error, ArchiveError::Missing | ArchiveError::Damaged(_) | ArchiveError::NoKey(_));
                self.outages += u64::from(!is_about_object);
                self.lacking += 1;
                self.first_error.get_or_insert_with(|| format!("{name}: {error}"));
                self.list.insert(copy);
            }
        }
    }
}

/// The objects that the rows in a chunk of a data shard refer to.
/// # Errors
/// `Damaged`: a row cannot be decoded.
pub(super) fn objects_in(chunk: &chunk::Chunk) -> Result<Vec<ObjectReference>, BackupError> {
    let mut found = Vec::new();
    chunk.each::<BackupError>(&mut |key, value| {
        found.extend(chat::objects_of_row(key, value).map_err(|error| BackupError::Damaged(error.to_string()))?);
        Ok(())
    })?;
    Ok(found)
}

impl BackupWriter {
    /// Copies the objects that the rows in these stored chunks refer to.
    pub(super) async fn copy_archive(
        &self,
        archive: &Archive,
        chunks: Vec<(ShardId, String)>,
    ) -> Result<Copied, BackupError> {
        let (mut copied, master) = (Copied::default(), self.master());
        if !self.options.full {
            // A copy is checked before it is written, so those of an interrupted backup can be used too.
            let mut listing = self.place.listing(objects::COPIES).await?;
            while let Some(path) = listing.next_path().await? {
                copied.stored.extend(objects::short_of_path(&path));
            }
        }
        for (shard, name) in chunks {
            let references = objects_in(&Box::pin(fetch(&self.place, master, &name)).await?)?;
            let mut running = FuturesUnordered::new();
            for object in references {
                let copy = objects::copy_name(master, &object.content);
                if objects::short(&copy).is_some_and(|short| copied.stored.contains(&short)) {
                    copied.list.insert(copy);
                } else if copied.outages >= OUTAGES_MAX {
                    copied.record(Outcome::Failed { copy, name: object.name, error: ArchiveError::CircuitOpen });
                } else {
                    running.push(Box::pin(self.copy(archive, shard, object, copy)));
                }
                if running.len() >= COPIES_MAX
                    && let Some(outcome) = running.next().await
                {
                    copied.record(outcome?);
                }
            }
            while let Some(outcome) = running.next().await {
                copied.record(outcome?);
            }
            let list = std::mem::take(&mut copied.list);
            copied.archive.lists.push(Box::pin(objects::write_list(&self.place, &list)).await?);
        }
        Ok(copied)
    }

    /// Fails only if the backup location does.
    async fn copy(
        &self,
        archive: &Archive,
        shard: ShardId,
        object: ObjectReference,
        copy: String,
    ) -> Result<Outcome, BackupError> {
        let found = Box::pin(archive.look_up(&self.node, shard, &object)).await;
        let ObjectReference { session, name, .. } = object;
        let error = match found {
            Ok(Lookup::Found(bytes)) => {
                if self.store(&copy, bytes).await? {
                    return Ok(Outcome::Stored { copy });
                }
                ArchiveError::Damaged("SHA-256 checksum mismatch".into())
            }
            Ok(Lookup::Deleted) => return Ok(Outcome::Deleted(DeletedObject { session, name, successor: None })),
            Ok(Lookup::Truncated { name: next, bytes }) => match range_in(&next, &bytes) {
                Ok(_) => {
                    let successor = Successor { name: next, copy: objects::events_copy_name(self.master(), &bytes) };
                    self.store(&successor.copy, bytes).await?;
                    return Ok(Outcome::Deleted(DeletedObject { session, name, successor: Some(successor) }));
                }
                Err(reason) => ArchiveError::Damaged(reason),
            },
            Err(error) => error,
        };
        if self.options.full && Box::pin(objects::read_copy(&self.place, self.master(), &copy)).await.is_ok() {
            return Ok(Outcome::Stored { copy });
        }
        Ok(Outcome::Failed { copy, name, error })
    }

    /// Returns false if the bytes do not match the name.
    async fn store(&self, copy: &str, bytes: Vec<u8>) -> Result<bool, BackupError> {
        let written = Box::pin(objects::write_copy(&self.place, self.key.clone(), copy, bytes)).await?;
        let Some(bytes) = written else { return Ok(false) };
        let progress = &self.job.progress;
        Progress::add(&progress.objects_new, 1);
        Progress::add(&progress.object_bytes, bytes);
        Progress::add(&progress.bytes_stored, bytes);
        self.pace().await;
        Ok(true)
    }
}
