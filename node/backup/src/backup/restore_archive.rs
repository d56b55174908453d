//! Puts the objects that a restored shard needs back into the archive.
//! Invariant: only objects that the shard refers to after all erasures were repeated are written.

use super::copy_archive::COPIES_MAX;
use super::objects;
use super::{BackupError, BackupLocation, Manifest};
use crate::archive::{Archive, ArchiveError, range_in};
use at_rest::{Key, Keyring};
use chat::{ObjectReference, ObjectScan};
use cluster::offline::ShardBuilder;
use futures_util::StreamExt;
use proto::log::command::Target;
use std::sync::Arc;

/// The maximum number of unavailable objects that are named.
const NAMES_MAX: usize = 20;

/// The archive that a restore writes to.
pub struct ArchiveTarget {
    pub archive: Arc<Archive>,
    /// The keys of the new data directory, if it is encrypted.
    pub keyring: Option<Arc<Keyring>>,
}

/// What a restore did with the archive's objects.
#[derive(Debug, Default)]
pub struct RestoredObjects {
    /// The number of objects that the restored cluster refers to.
    pub needed: u64,
    pub put_back: u64,
    /// The number of objects that the archive lacks, and of which the backup has no intact copy.
    pub unavailable: u64,
    /// The first of their names.
    pub unavailable_names: Vec<String>,
}

pub(super) struct ArchiveRestore<'a> {
    pub place: &'a BackupLocation,
    pub manifest: &'a Manifest,
    pub master: Option<&'a Key>,
    pub target: Option<&'a ArchiveTarget>,
}

enum Outcome {
    Present,
    PutBack,
    Unavailable(String),
}

impl ArchiveRestore<'_> {
    /// Call this after the shard's erasures were repeated.
    pub async fn shard(
        &self,
        builder: &mut ShardBuilder,
        now_ms: u64,
        result: &mut RestoredObjects,
    ) -> Result<(), BackupError> {
        Box::pin(self.repeat_deletions(builder, now_ms)).await?;
        let mut scan = ObjectScan::default();
        while let Some(page) = builder.next_objects(&mut scan)? {
            result.needed += page.len() as u64;
            let Some(target) = self.target else { continue };
            let writes = page.into_iter().map(|object| Box::pin(self.put_back(target, object)));
            let mut writes = futures_util::stream::iter(writes).buffer_unordered(COPIES_MAX);
            while let Some(outcome) = writes.next().await {
                match outcome? {
                    Outcome::Present => {}
                    Outcome::PutBack => result.put_back += 1,
                    Outcome::Unavailable(name) => {
                        result.unavailable += 1;
                        result.unavailable_names.push(name);
                        result.unavailable_names.truncate(NAMES_MAX);
                    }
                }
            }
        }
        Ok(())
    }

    async fn repeat_deletions(&self, builder: &mut ShardBuilder, now_ms: u64) -> Result<(), BackupError> {
        for deleted in self.manifest.archive.iter().flat_map(|archive| &archive.deleted) {
            if Target::Session(deleted.session).shard(self.manifest.shards) != builder.id {
                continue;
            }
            let successor = match &deleted.successor {
                Some(next) => {
                    let bytes = Box::pin(objects::read_copy(self.place, self.master, &next.copy)).await?;
                    Some(range_in(&next.name, &bytes).map_err(BackupError::Damaged)?)
                }
                None => None,
            };
            builder.repeat_object_deletion(deleted.session, &deleted.name, successor, now_ms)?;
        }
        Ok(())
    }

    async fn put_back(&self, target: &ArchiveTarget, object: ObjectReference) -> Result<Outcome, BackupError> {
        let failed = |error: ArchiveError| BackupError::Invalid(format!("cannot restore the archive: {error}"));
        if Box::pin(target.archive.contains(&object.name)).await.map_err(failed)? {
            return Ok(Outcome::Present);
        }
        let copy = objects::copy_name(self.master, &object.content);
        let plain = match Box::pin(objects::read_copy(self.place, self.master, &copy)).await {
            // One lost file must not prevent the restore of everything else.
            Err(BackupError::Damaged(_)) => return Ok(Outcome::Unavailable(object.name)),
            read => read?,
        };
        Box::pin(target.archive.put_back(target.keyring.as_deref(), &object.name, plain)).await.map_err(failed)?;
        Ok(Outcome::PutBack)
    }
}
