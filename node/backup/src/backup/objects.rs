//! Stores copies of archive objects in `objects/`, and lists of those copies in `lists/`.
//! Invariant: both are named after their content, so each is written once and can be checked against its name.
//!
//! A copy holds the object's plaintext, encrypted with the master key like a chunk. It needs none of the archive's
//! keys, and is encrypted even if the object is not. Lists hold only names and are not encrypted, so that pruning needs
//! no key.

use super::chunk::is_name;
use super::{BackupError, BackupLocation};
use at_rest::{Cipher, Header, Key};
use chat::ObjectContent;
use proto::ids::SessionId;
use proto::model::archive::FILE_PART_BYTES;
use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};
use std::collections::BTreeSet;

pub const COPIES: &str = "objects/";
pub const LISTS: &str = "lists/";
/// The maximum size of a stored copy or list, in bytes.
const BYTES_MAX: u64 = 256 << 20;

/// The part of a manifest that describes the archive's objects.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ArchiveCopy {
    /// One list for each chunk whose rows refer to objects.
    pub lists: Vec<String>,
    pub deleted: Vec<DeletedObject>,
}

/// An object that the rows refer to, but that the cluster deleted before it was copied. A restore reapplies the
/// deletion.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct DeletedObject {
    pub session: SessionId,
    pub name: String,
    pub successor: Option<Successor>,
}

/// The object with the events that retention has left of a deleted one.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Successor {
    pub name: String,
    pub copy: String,
}

impl ArchiveCopy {
    pub fn has_valid_names(&self) -> bool {
        let successors = self.deleted.iter().filter_map(|deleted| deleted.successor.as_ref());
        self.lists.iter().chain(successors.map(|successor| &successor.copy)).all(|name| is_name(name))
    }
}

/// The name of an object's copy, in a backup with this master key.
pub fn copy_name(master: Option<&Key>, content: &ObjectContent) -> String {
    match content {
        ObjectContent::Events { sha256, .. } => name_from(master, "events", &[*sha256]),
        ObjectContent::File { parts } => name_from(master, "file", parts),
    }
}

/// Like [`copy_name`], from the bytes of an object with events.
pub fn events_copy_name(master: Option<&Key>, bytes: &[u8]) -> String {
    name_from(master, "events", &[<[u8; 32]>::from(Sha256::digest(bytes))])
}

fn name_from(master: Option<&Key>, kind: &str, hashes: &[[u8; 32]]) -> String {
    let content = [kind.as_bytes(), hashes.as_flattened()].concat();
    master.map_or_else(|| hex::encode(Sha256::digest(&content)), |master| master.mac("everdesk object name", &content))
}

fn has_name(master: Option<&Key>, name: &str, bytes: &[u8]) -> bool {
    let parts: Vec<[u8; 32]> = bytes.chunks(FILE_PART_BYTES).map(|part| Sha256::digest(part).into()).collect();
    name_from(master, "file", &parts) == name || events_copy_name(master, bytes) == name
}

/// The first half of a name, so that a set of millions of names stays small. `None` if the text is not a name.
pub fn short(name: &str) -> Option<u128> {
    u128::from_str_radix(name.get(..32).filter(|_| is_name(name))?, 16).ok()
}

/// Like [`short`], for the path of a copy or a list.
pub fn short_of_path(path: &str) -> Option<u128> {
    short(path.rsplit('/').next()?)
}

fn path(folder: &str, name: &str) -> String {
    format!("{folder}{}/{name}", name.get(..2).unwrap_or_default())
}

/// Stores a copy, and returns its stored size. Returns `None` if the bytes do not match the name.
/// # Errors
/// `Location`.
pub async fn write_copy(
    place: &BackupLocation,
    key: Option<(Key, Cipher)>,
    name: &str,
    plain: Vec<u8>,
) -> Result<Option<u64>, BackupError> {
    let owned = name.to_owned();
    let seal = move || {
        has_name(key.as_ref().map(|(master, _)| master), &owned, &plain).then(|| match &key {
            Some((master, cipher)) => at_rest::encrypt(master, *cipher, &path(COPIES, &owned), &plain),
            None => plain,
        })
    };
    let stored = cluster::blocking(seal).await.map_err(|error| BackupError::Busy(error.to_string()))?;
    let Some(stored) = stored else { return Ok(None) };
    let bytes = stored.len() as u64;
    place.put(&path(COPIES, name), stored).await?;
    Ok(Some(bytes))
}

/// Reads the plaintext of a copy, and checks it against its name.
/// # Errors
/// `Location`; `Damaged`: missing or changed.
pub async fn read_copy(place: &BackupLocation, master: Option<&Key>, name: &str) -> Result<Vec<u8>, BackupError> {
    let damaged = |how: &str| BackupError::Damaged(format!("archive object {name} is {how}"));
    let (owned, at, master) = (name.to_owned(), path(COPIES, name), master.cloned());
    let stored = place.get(&at, BYTES_MAX).await?.ok_or_else(|| damaged("missing"))?;
    let open = move || {
        let plain = match &master {
            Some(key) => Header::parse(&stored, &at)?.decryptor(key).whole(stored).ok()?,
            None => stored,
        };
        has_name(master.as_ref(), &owned, &plain).then_some(plain)
    };
    cluster::blocking(open).await.ok().flatten().ok_or_else(|| damaged("damaged"))
}

/// Stores a list of copies unless it is there and intact, and returns its name.
/// # Errors
/// `Location`.
pub async fn write_list(place: &BackupLocation, copies: &BTreeSet<String>) -> Result<String, BackupError> {
    let text = copies.iter().map(String::as_str).collect::<Vec<_>>().join("\n");
    let name = hex::encode(Sha256::digest(text.as_bytes()));
    if Box::pin(read_list(place, &name)).await.is_err() {
        place.put(&path(LISTS, &name), text.into_bytes()).await?;
    }
    Ok(name)
}

/// # Errors
/// `Location`; `Damaged`: missing or changed.
pub async fn read_list(place: &BackupLocation, name: &str) -> Result<Vec<String>, BackupError> {
    let damaged = |how: &str| BackupError::Damaged(format!("object list {name} is {how}"));
    let bytes = place.get(&path(LISTS, name), BYTES_MAX).await?.ok_or_else(|| damaged("missing"))?;
    let copies: Vec<String> = String::from_utf8_lossy(&bytes).lines().map(str::to_owned).collect();
    let is_intact = hex::encode(Sha256::digest(&bytes)) == name && copies.iter().all(|copy| is_name(copy));
    is_intact.then_some(copies).ok_or_else(|| damaged("damaged"))
}
