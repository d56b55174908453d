//! Packs rows into compressed chunks, which backups share.
//! Invariant: where a chunk ends depends only on its own rows. So a changed row changes only the chunk that it is in.
//!
//! Each row is encoded as key length (u32), key, value length (u32) and value, little-endian and in key order. The
//! chunk's name is the SHA-256 of these bytes, which are stored as one zstd frame. In an encrypted backup, the name is
//! an HMAC, so that it cannot confirm a guess of the content.

use super::BackupError;
use at_rest::{Header, Key};
use sha2::{Digest, Sha256};
use xxhash_rust::xxh3::xxh3_64;

/// The mean number of bytes that a chunk has beyond `BYTES_MIN`. Chunks have 640 KiB on average.
const TARGET_BYTES: usize = 512 << 10;
/// The minimum size of a chunk, in bytes. Only the last one of a group may be smaller.
const BYTES_MIN: usize = 128 << 10;
/// A chunk always ends at this size in bytes, although its last row may exceed it.
const BYTES_MAX: usize = 2 << 20;
/// The maximum size of a chunk that is read, in bytes: a full chunk plus the largest possible row.
pub const UNPACKED_BYTES_MAX: u64 = (BYTES_MAX + storage::ROW_VALUE_BYTES_MAX + storage::ROW_KEY_BYTES_MAX + 8) as u64;
/// The fastest zstd level, because a backup uses the same processors as the clients' requests.
const LEVEL: i32 = 1;

/// A callback that receives the key and the value of each row.
pub type RowSink<'a, E> = &'a mut dyn FnMut(&[u8], &[u8]) -> Result<(), E>;

/// Consecutive rows of a group.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Chunk {
    pub rows: u64,
    pub bytes: Vec<u8>,
}

impl Chunk {
    /// Adds a row. Returns true if the chunk ends with it.
    pub fn push(&mut self, key: &[u8], value: &[u8]) -> bool {
        let before = self.bytes.len();
        for part in [key, value] {
            let len = u32::try_from(part.len()).expect("a key or value is far smaller than 4 GiB");
            self.bytes.extend_from_slice(&len.to_le_bytes());
            self.bytes.extend_from_slice(part);
        }
        self.rows += 1;
        let len = self.bytes.len();
        // Longer rows are more likely to end a chunk, so that chunks have similar sizes whatever the rows are.
        let row = (len - before) as u128;
        let is_boundary = u128::from(xxh3_64(key)) * (TARGET_BYTES as u128) < row << 64;
        len >= BYTES_MIN && (is_boundary || len >= BYTES_MAX)
    }

    pub fn name(&self) -> String {
        hex::encode(Sha256::digest(&self.bytes))
    }

    /// The name in a backup with this master key.
    pub fn name_with_key(&self, master: Option<&Key>) -> String {
        master.map_or_else(|| self.name(), |master| master.mac("everdesk chunk name", &self.bytes))
    }

    /// The chunk in the compressed form in which it is stored.
    pub fn pack(&self) -> Vec<u8> {
        let mut packed = vec![0; zstd_safe::compress_bound(self.bytes.len())];
        let len = zstd_safe::compress(&mut packed[..], &self.bytes, LEVEL).expect("the buffer is large enough");
        packed.truncate(len);
        packed
    }

    /// Reads the stored form of the chunk `name`, and checks it.
    /// # Errors
    /// The bytes are corrupt. The message describes how.
    pub fn unpack(name: &str, packed: &[u8]) -> Result<Chunk, String> {
        Chunk::unpack_with_key(None, name, packed)
    }

    /// Like [`Chunk::unpack`], for a backup with this master key.
    /// # Errors
    /// The bytes are corrupt. The message describes how.
    pub fn open(master: Option<&Key>, name: &str, stored: Vec<u8>) -> Result<Chunk, String> {
        let Some(key) = master else { return Chunk::unpack(name, &stored) };
        let header = Header::parse(&stored, &path(name)).ok_or("it has no valid encryption header")?;
        Chunk::unpack_with_key(master, name, &header.decryptor(key).whole(stored).map_err(|error| error.to_string())?)
    }

    fn unpack_with_key(master: Option<&Key>, name: &str, packed: &[u8]) -> Result<Chunk, String> {
        let len = zstd_safe::get_frame_content_size(packed).ok().flatten().ok_or("the data is not compressed")?;
        if len > UNPACKED_BYTES_MAX {
            return Err(format!("invalid uncompressed size of {len} bytes"));
        }
        let mut bytes = vec![0; usize::try_from(len).map_err(|_| "the uncompressed size is too large")?];
        let got = zstd_safe::decompress(&mut bytes[..], packed).map_err(|_| "the data cannot be decompressed")?;
        bytes.truncate(got);
        let mut chunk = Chunk { rows: 0, bytes };
        if chunk.name_with_key(master) != name {
            return Err("its SHA-256 does not match its name".into());
        }
        let mut rows = 0;
        chunk.each(&mut |_, _| {
            rows += 1;
            Ok::<(), String>(())
        })?;
        chunk.rows = rows;
        Ok(chunk)
    }

    /// Calls `row` for every row.
    /// # Errors
    /// The error of `row`, or a text if the bytes are not valid rows or the rows are out of order.
    pub fn each<E: From<String>>(&self, row: RowSink<'_, E>) -> Result<(), E> {
        let truncated = || E::from("its rows are truncated".to_owned());
        let mut rest = &self.bytes[..];
        let mut before: &[u8] = &[];
        while !rest.is_empty() {
            let key = part(&mut rest).ok_or_else(truncated)?;
            let value = part(&mut rest).ok_or_else(truncated)?;
            if key <= before {
                return Err("its rows are out of order".to_owned().into());
            }
            before = key;
            row(key, value)?;
        }
        Ok(())
    }
}

fn part<'a>(rest: &mut &'a [u8]) -> Option<&'a [u8]> {
    let (len, tail) = rest.split_first_chunk::<4>()?;
    let (part, tail) = tail.split_at_checked(u32::from_le_bytes(*len) as usize)?;
    *rest = tail;
    Some(part)
}

/// The path of a chunk within the backup location.
pub fn path(name: &str) -> String {
    format!("chunks/{}/{name}.zst", name.get(..2).unwrap_or_default())
}

/// Extracts the chunk's name from its object name. Returns `None` if the object is not a chunk.
pub fn name_of(object: &str) -> Option<&str> {
    object.strip_suffix(".zst").filter(|name| is_name(name))
}

/// Whether a text is the name of a chunk.
pub fn is_name(name: &str) -> bool {
    name.len() == 64 && name.bytes().all(|byte| matches!(byte, b'0'..=b'9' | b'a'..=b'f'))
}

/// The hash of a group's rows: SHA-256 over the names of its chunks, in order.
pub fn hash_of<'a>(names: impl Iterator<Item = &'a str>) -> String {
    let mut hash = Sha256::new();
    names.for_each(|name| hash.update(name.as_bytes()));
    hex::encode(hash.finalize())
}

impl From<String> for BackupError {
    fn from(text: String) -> BackupError {
        BackupError::Damaged(text)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeMap;

    /// Rows whose lengths are like those of real sessions and blocks.
    fn rows(count: u64) -> BTreeMap<Vec<u8>, Vec<u8>> {
        let row = |n: u64| {
            let key = xxh3_64(&n.to_le_bytes()).to_be_bytes().to_vec();
            (key, n.to_le_bytes().repeat((xxh3_64(&[n as u8]) % 300) as usize))
        };
        (0..count).map(row).collect()
    }

    fn chunks(rows: &BTreeMap<Vec<u8>, Vec<u8>>) -> Vec<Chunk> {
        let mut found = vec![Chunk::default()];
        for (key, value) in rows {
            if found.last_mut().unwrap().push(key, value) {
                found.push(Chunk::default());
            }
        }
        found.retain(|chunk| chunk.rows > 0);
        found
    }

    #[test]
    fn changing_or_adding_a_row_changes_only_nearby_chunks() {
        let mut rows = rows(20_000);
        let before = chunks(&rows);
        assert!(before.len() > 20, "{} chunks", before.len());
        let key = rows.keys().nth(9_000).unwrap().clone();
        rows.insert(key, b"changed".to_vec());
        rows.insert(vec![0x70], b"new".to_vec());
        let after = chunks(&rows);
        let known: Vec<String> = before.iter().map(Chunk::name).collect();
        let new = after.iter().filter(|chunk| !known.contains(&chunk.name())).count();
        assert!((1..=4).contains(&new), "{new} of {} chunks are new", after.len());
        assert!(after.iter().all(|chunk| chunk.bytes.len() < BYTES_MAX + 4096));
    }

    #[test]
    fn packed_chunk_round_trips_and_damage_is_detected() {
        let chunk = chunks(&rows(2_000)).remove(0);
        let packed = chunk.pack();
        assert!(packed.len() < chunk.bytes.len());
        assert_eq!(Chunk::unpack(&chunk.name(), &packed), Ok(chunk.clone()));
        for at in [0, 5, packed.len() / 2, packed.len() - 1] {
            let mut damaged = packed.clone();
            damaged[at] ^= 1;
            let read = Chunk::unpack(&chunk.name(), &damaged);
            assert!(read.is_err() || read == Ok(chunk.clone()), "byte {at}");
        }
        assert!(Chunk::unpack(&chunk.name(), &packed[..packed.len() / 2]).is_err());
        assert!(Chunk::unpack(&"0".repeat(64), &packed).is_err());
        assert!(Chunk::unpack(&chunk.name(), &[]).is_err());
    }
}
