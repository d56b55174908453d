//! Reads objects for a backup, and puts them back for a restore.
//! Invariant: a missing object counts as deleted only if its shard no longer refers to it.

use super::encrypted::OBJECT_BYTES_MAX;
use super::{Archive, ArchiveError, cleanup};
use crate::backup::{BackupError, Manifest};
use crate::encryption::Encryption;
use at_rest::{Header, Keyring};
use chat::{ObjectContent, ObjectReference};
use cluster::node::ClusterNode;
use proto::ids::{SessionId, ShardId};
use proto::log::command::Command;
use proto::model::archive::ArchiveChange;
use proto::peer::{Refused, ShardCall, ShardReply};

/// The maximum number of attempts to query a shard, and to find the object that replaced a deleted one.
const ATTEMPTS_MAX: usize = 3;

/// The current state of an object that a snapshot of its shard refers to.
pub(crate) enum Lookup {
    /// The plaintext. The caller verifies its checksum.
    Found(Vec<u8>),
    /// It was erased or recalled after the snapshot.
    Deleted,
    /// Retention erased its oldest events after the snapshot. The replacement object `name` holds the remaining ones.
    Truncated { name: String, bytes: Vec<u8> },
}

impl Archive {
    /// # Errors
    /// `Missing`: the object is lost. Otherwise the archive or the shard is unavailable, or the object is damaged.
    pub(crate) async fn look_up(
        &self,
        node: &ClusterNode,
        shard: ShardId,
        object: &ObjectReference,
    ) -> Result<Lookup, ArchiveError> {
        match Box::pin(self.get(&object.name, OBJECT_BYTES_MAX)).await {
            Err(ArchiveError::Missing) => {}
            read => return read.map(Lookup::Found),
        }
        if !Box::pin(self.has_marker()).await? {
            return Err(ArchiveError::WrongLocation);
        }
        if Box::pin(is_used(node, shard, object.session, &object.name)).await? {
            self.report_lost(&object.name);
            return Err(ArchiveError::Missing);
        }
        match object.content {
            ObjectContent::File { .. } => Ok(Lookup::Deleted),
            ObjectContent::Events { first, last, .. } => {
                Box::pin(self.successor(node, shard, object.session, (first, last))).await
            }
        }
    }

    /// Looks for the object that has replaced the deleted one with the events from `first` to `last`.
    async fn successor(
        &self,
        node: &ClusterNode,
        shard: ShardId,
        session: SessionId,
        (first, last): (u64, u64),
    ) -> Result<Lookup, ArchiveError> {
        let own = cleanup::folders(node).into_iter().next().unwrap_or_default();
        let folder = format!("{own}{}/{session}/", shard.0);
        // Retention may replace the successor too, after it was listed.
        for _ in 0..ATTEMPTS_MAX {
            let mut names = self.place()?.list_paths(&folder).await?;
            names.retain(|name| seqs_in(name).is_some_and(|(from, upto)| from > first && upto == last));
            let mut is_changing = false;
            for name in names {
                let stored = Box::pin(self.place()?.get(&name, OBJECT_BYTES_MAX)).await?;
                let is_needed = Box::pin(is_used(node, shard, session, &name)).await?;
                let Some(stored) = stored.filter(|_| is_needed) else {
                    is_changing = true;
                    continue;
                };
                // The snapshot has no checksum of this object, so only its encryption authenticates it.
                if Encryption::get().is_some() && Header::parse(&stored, &name).is_none() {
                    return Err(ArchiveError::Damaged(format!("{name} is not encrypted")));
                }
                let bytes = Box::pin(self.decrypt(&name, stored)).await?;
                return Ok(Lookup::Truncated { name, bytes });
            }
            if !is_changing {
                break;
            }
        }
        Ok(Lookup::Deleted)
    }

    /// Checks that a restore may write here. An object store gets its marker.
    /// # Errors
    /// `Unmarked`, `Location`.
    pub async fn prepare_restore(&self) -> Result<(), ArchiveError> {
        if Box::pin(self.has_marker()).await? { Ok(()) } else { Box::pin(self.create_marker()).await }
    }

    /// Whether the archive has objects of the backup's cluster, or of its first ancestor.
    /// # Errors
    /// `Location`.
    pub async fn has_objects_of(&self, manifest: &Manifest) -> Result<bool, ArchiveError> {
        for cluster in [manifest.cluster, manifest.name] {
            let mut listing = self.listing(&format!("{:032x}/", cluster.0)).await?;
            if listing.next_path().await?.is_some() {
                return Ok(true);
            }
        }
        Ok(false)
    }

    pub(crate) async fn contains(&self, name: &str) -> Result<bool, ArchiveError> {
        Ok(self.place()?.size(name).await?.is_some())
    }

    /// Writes an object, encrypted if the restored directory has a `keyring`.
    pub(crate) async fn put_back(
        &self,
        keyring: Option<&Keyring>,
        name: &str,
        plain: Vec<u8>,
    ) -> Result<(), ArchiveError> {
        let stored = Box::pin(self.encrypt_with(keyring, name, plain)).await?;
        Ok(self.place()?.put(name, stored).await?)
    }
}

/// Asks the shard's leader whether the object is referenced or is being written.
async fn is_used(node: &ClusterNode, shard: ShardId, session: SessionId, name: &str) -> Result<bool, ArchiveError> {
    for _ in 0..ATTEMPTS_MAX {
        let change = Box::new(ArchiveChange::ConfirmUsed { object: name.to_owned() });
        match node.router.call(shard, ShardCall::Propose(Command::Archive { session, change })).await {
            ShardReply::Done => return Ok(true),
            ShardReply::Refused(Refused::Changed | Refused::UnknownSession) => return Ok(false),
            _ => {}
        }
    }
    Err(BackupError::Busy(format!("the object is missing, and {shard} is unavailable")).into())
}

/// The first and the last seq in the name of an object with events.
fn seqs_in(name: &str) -> Option<(u64, u64)> {
    let mut parts = name.rsplit('/').next()?.split('-');
    Some((parts.next()?.parse().ok()?, parts.next()?.parse().ok()?))
}
