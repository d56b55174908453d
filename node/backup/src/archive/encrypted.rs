//! Encrypts the archive's objects with the data key of the node that writes them.
//! Invariant: that key is in the archive, under the master key, before any object uses it. So the archive and the
//! master key suffice for reading.
//!
//! The log has the checksums of the plaintext, so an object can be encrypted in place, and older backups still find it.

use super::mover::CHECK_INTERVAL;
use super::{Archive, ArchiveError, cleanup};
use crate::backup::Listing;
use crate::encryption::Encryption;
use at_rest::{DataKey, HEADER_BYTES, Header, KeyId, Keyring};
use cluster::node::ClusterNode;
use parking_lot::Mutex;
use proto::ids::{SessionId, ShardId};
use proto::log::command::Command;
use proto::model::archive::{ArchiveChange, FileObject};
use proto::peer::{Refused, ShardCall, ShardReply};
use std::collections::{HashMap, HashSet};
use std::ops::Range;

const KEY_BYTES_MAX: u64 = 4 << 10;
/// This limit exceeds the largest attachment.
pub(super) const OBJECT_BYTES_MAX: u64 = 256 << 20;

/// The data keys that are known to be in the archive. Each node adds about one a week.
#[derive(Default)]
pub(super) struct Keys {
    fetched: Mutex<HashMap<KeyId, DataKey>>,
    /// The names of the keys that this process stored. A rotation waits for this lock, so that it misses none.
    stored: tokio::sync::Mutex<HashSet<String>>,
}

/// A key's name starts with the ID of the cluster that wrote the object.
fn key_name(object: &str, key: KeyId) -> String {
    format!("{}-{key}", object.split('/').next().unwrap_or_default())
}

fn damaged(error: impl ToString) -> ArchiveError {
    ArchiveError::Damaged(error.to_string())
}

impl Archive {
    /// Writes an object, encrypted if this node has a key.
    pub(super) async fn put(&self, name: &str, plain: Vec<u8>) -> Result<(), ArchiveError> {
        let stored = self.encrypt(name, plain).await?;
        Ok(self.place()?.put(name, stored).await?)
    }

    async fn encrypt(&self, name: &str, plain: Vec<u8>) -> Result<Vec<u8>, ArchiveError> {
        self.encrypt_with(Encryption::get().map(|on| &*on.keyring), name, plain).await
    }

    pub(super) async fn encrypt_with(
        &self,
        keyring: Option<&Keyring>,
        name: &str,
        plain: Vec<u8>,
    ) -> Result<Vec<u8>, ArchiveError> {
        let Some(keyring) = keyring else { return Ok(plain) };
        let key = keyring.current();
        let (key_name, name) = (key_name(name, key.key.id()), name.to_owned());
        let mut stored = self.keys.stored.lock().await;
        if !stored.contains(&key_name) {
            self.put_key(keyring, &key_name, &key).await?;
            stored.insert(key_name);
        }
        drop(stored);
        cluster::blocking(move || key.encrypt(&name, &plain)).await.map_err(damaged)
    }

    /// The plaintext of an object. The caller verifies its checksum, because a plain object is not authenticated.
    pub(super) async fn get(&self, name: &str, bytes_max: u64) -> Result<Vec<u8>, ArchiveError> {
        let stored = self.place()?.get(name, bytes_max).await?.ok_or(ArchiveError::Missing)?;
        self.decrypt(name, stored).await
    }

    pub(super) async fn decrypt(&self, name: &str, stored: Vec<u8>) -> Result<Vec<u8>, ArchiveError> {
        let Some(header) = Header::parse(&stored, name) else { return Ok(stored) };
        let key = header.decryptor(&self.key(name, header.key).await?.key);
        cluster::blocking(move || key.whole(stored)).await.map_err(damaged)?.map_err(damaged)
    }

    /// Like [`Archive::get`], for a range of a file.
    pub(super) async fn get_range(&self, object: &FileObject, range: Range<u64>) -> Result<Vec<u8>, ArchiveError> {
        let (place, name) = (self.place()?, &object.name);
        let header = if Encryption::get().is_some() { self.header(name).await? } else { None };
        let Some(header) = header else { return place.get_part(name, range).await?.ok_or(ArchiveError::Missing) };
        let key = header.decryptor(&self.key(name, header.key).await?.key);
        let pages = at_rest::page_range(&range, object.bytes.into());
        let stored = place.get_part(name, pages).await?.ok_or(ArchiveError::Missing)?;
        cluster::blocking(move || key.range(range, stored)).await.map_err(damaged)?.map_err(damaged)
    }

    async fn header(&self, name: &str) -> Result<Option<Header>, ArchiveError> {
        let start = self.place()?.get_start(name, HEADER_BYTES as u64).await?.ok_or(ArchiveError::Missing)?;
        Ok(Header::parse(&start, name))
    }

    async fn key(&self, object: &str, id: KeyId) -> Result<DataKey, ArchiveError> {
        if let Some(known) = self.keys.fetched.lock().get(&id) {
            return Ok(known.clone());
        }
        let encryption = Encryption::get().ok_or(ArchiveError::NoKey(id))?;
        // Oldest first, because a rotation stores the new copy before it deletes the old one.
        for master in encryption.masters().0.iter().rev() {
            if let Some(key) = self.get_key(encryption, master.id(), &key_name(object, id)).await? {
                self.keys.fetched.lock().insert(id, key.clone());
                return Ok(key);
            }
        }
        Err(ArchiveError::NoKey(id))
    }

    async fn get_key(
        &self,
        encryption: &Encryption,
        master: KeyId,
        name: &str,
    ) -> Result<Option<DataKey>, ArchiveError> {
        let path = format!("keys/{master}/{name}");
        let Some(stored) = self.place()?.get(&path, KEY_BYTES_MAX).await? else { return Ok(None) };
        let opened = encryption.masters().decrypt(&path, stored, "it").map(|(_, plain)| plain);
        let plain = opened.map_err(|error| ArchiveError::Key(format!("{path}: {error}")))?;
        serde_json::from_slice(&plain).map(Some).map_err(|_| ArchiveError::Key(path))
    }

    async fn put_key(&self, keyring: &Keyring, name: &str, key: &DataKey) -> Result<(), ArchiveError> {
        let master = keyring.master();
        let path = format!("keys/{}/{name}", master.id());
        let plain = serde_json::to_vec(key).expect("a key has only plain fields");
        Ok(self.place()?.put(&path, at_rest::encrypt(&master, key.cipher, &path, &plain)).await?)
    }

    /// Re-encrypts the data keys that an old master key protects with the current one.
    /// # Errors
    /// The archive is unavailable, or the old master key is not loaded.
    pub async fn rewrap_keys(
        &self,
        encryption: &Encryption,
        node: &ClusterNode,
        old: KeyId,
    ) -> Result<(), ArchiveError> {
        let _stored = self.keys.stored.lock().await;
        if !self.is_in_use(node).await? {
            return Ok(());
        }
        let folders = cleanup::folders(node);
        for name in self.place()?.list(&format!("keys/{old}/")).await? {
            let Some(key) = self.get_key(encryption, old, &name).await? else { continue };
            self.put_key(&encryption.keyring, &name, &key).await?;
            // A restored copy must not lock the original cluster out of its objects.
            let is_own = folders.iter().any(|folder| key_name(folder, key.key.id()) == name);
            if is_own && encryption.keyring.master().id() != old {
                self.delete(&format!("keys/{old}/{name}")).await?;
            }
        }
        Ok(())
    }

    /// The folders with the objects that this cluster wrote, ordered by shard.
    /// # Errors
    /// The archive is unavailable.
    pub async fn own_folders(&self, node: &ClusterNode) -> Result<Vec<(ShardId, String)>, ArchiveError> {
        let mut own = Vec::new();
        if self.is_in_use(node).await? {
            let folders = cleanup::folders(node);
            for shard in (1..=node.shards).map(ShardId) {
                own.extend(folders.iter().map(|folder| (shard, format!("{folder}{}/", shard.0))));
            }
        }
        Ok(own)
    }

    /// # Errors
    /// The archive is unavailable.
    pub async fn listing(&self, folder: &str) -> Result<Listing<'_>, ArchiveError> {
        Ok(self.place()?.listing(folder).await?)
    }

    /// Checks the marker, so that an unmounted disk does not count as an archive with nothing left to do.
    async fn is_in_use(&self, node: &ClusterNode) -> Result<bool, ArchiveError> {
        if self.place.is_some() {
            super::marker::MarkerCheck::new(self, node).pass().await?;
        }
        Ok(self.place.is_some())
    }

    /// Whether an object is unencrypted, or uses a data key that was created before `before_ms`.
    /// # Errors
    /// The archive is unavailable.
    pub async fn is_outdated(&self, name: &str, before_ms: u64) -> Result<bool, ArchiveError> {
        match self.header(name).await {
            Ok(Some(header)) => Ok(self.key(name, header.key).await?.created_ms < before_ms),
            Ok(None) => Ok(true),
            Err(ArchiveError::Missing) => Ok(false),
            Err(error) => Err(error),
        }
    }

    /// Encrypts an object with the current key, and returns its size. Returns `None` if another node leads the shard.
    /// Only the leader deletes a shard's objects, so only the leader can avoid writing a deleted one back.
    /// # Errors
    /// The archive is unavailable, or the object is damaged.
    pub async fn rewrite(&self, node: &ClusterNode, shard: ShardId, name: &str) -> Result<Option<usize>, ArchiveError> {
        let deleting = self.deleting.lock().await;
        let Some(led) = node.router.led().find(|led| led.id == shard) else { return Ok(None) };
        let Some(epoch) = led.serving() else { return Ok(None) };
        let stored = match self.get(name, OBJECT_BYTES_MAX).await {
            Err(ArchiveError::Missing) => return Ok(Some(0)),
            Err(ArchiveError::Damaged(reason)) => return Err(damaged(format!("{name}: {reason}"))),
            plain => self.encrypt(name, plain?).await?,
        };
        if led.serving() != Some(epoch) {
            return Ok(None);
        }
        let bytes = stored.len();
        let written = self.place()?.put(name, stored).await;
        drop(deleting);
        // Another leader may have deleted the object before this write arrived. A write that failed may have arrived too.
        if led.group.read_barrier().await.is_err() || led.serving() != Some(epoch) {
            self.delete_if_unused(node, shard, name).await;
        }
        written?;
        Ok(Some(bytes))
    }

    /// Deletes an object that a rewrite may have written back just before this node stopped, unless it is still used.
    /// # Errors
    /// The archive is unavailable.
    pub async fn check_interrupted_rewrite(&self, node: &ClusterNode, name: &str) -> Result<(), ArchiveError> {
        let is_own = cleanup::folders(node).iter().any(|folder| name.starts_with(folder));
        let shard = name.split('/').nth(1).and_then(|number| number.parse().ok()).map(ShardId);
        if let Some(shard) = shard.filter(|_| is_own)
            && self.is_in_use(node).await?
        {
            self.delete_if_unused(node, shard, name).await;
        }
        Ok(())
    }

    /// Asks the shard's leader whether the object is still used, and deletes it if not. Retries until both have worked.
    pub(super) async fn delete_if_unused(&self, node: &ClusterNode, shard: ShardId, name: &str) {
        let session = name.split('/').nth(2).and_then(|id| id.parse::<SessionId>().ok());
        let Some(session) = session else {
            tracing::warn!(
                object = name,
                "a rewrite was interrupted: if this session was just erased, delete the object"
            );
            return;
        };
        loop {
            let change = Box::new(ArchiveChange::ConfirmUsed { object: name.to_owned() });
            match node.router.call(shard, ShardCall::Propose(Command::Archive { session, change })).await {
                ShardReply::Refused(Refused::Changed) => match self.delete(name).await {
                    Ok(()) => return,
                    Err(error) => tracing::warn!(%shard, %error, "failed to delete an archive object"),
                },
                ShardReply::Done | ShardReply::Refused(Refused::UnknownSession) => return,
                _ => {}
            }
            tokio::time::sleep(CHECK_INTERVAL).await;
        }
    }
}
