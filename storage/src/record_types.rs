//! Finds damage in RocksDB's write-ahead logs and manifests that would make its recovery loop forever.
//! Invariant: only a record type that this node never writes is changed, and RocksDB still verifies that record's
//! checksum.
//!
//! In a log that is not recycled, RocksDB's reader gets stuck at a record whose type is one for recycled logs
//! (`Reader::ReadPhysicalRecord` in `db/log_reader.cc`). One flipped bit gives a record such a type.

use std::fs::File;
use std::io::{self, Read};
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};

use at_rest::{Header, Keyring, Layout, file_name};

use crate::error::StorageError;

/// From RocksDB's `db/log_format.h`. A header has a checksum (4 bytes), a length (2) and a type (1).
const BLOCK_BYTES: u64 = 32 << 10;
const HEADER_BYTES: usize = 7;
const FULL_TYPE: u8 = 1;
const RECYCLED_TYPES: [u8; 6] = [5, 6, 7, 8, 11, 131];

/// Resets such records to the usual type. If that was their original type, this repairs them. Otherwise RocksDB detects
/// a checksum mismatch.
/// # Errors
/// A file cannot be read or written.
pub(crate) fn repair(db_dir: &Path) -> Result<(), StorageError> {
    for (path, offset) in find(db_dir)? {
        tracing::error!(
            file = %path.display(),
            offset,
            "the file is damaged: check the disk. The node will read the intact part and fetch the rest from other nodes"
        );
        let written = File::options().write(true).open(&path).and_then(|file| file.write_all_at(&[FULL_TYPE], offset));
        written.map_err(|error| StorageError::io("repair of a record", &error))?;
    }
    Ok(())
}

/// Checks the files without changing them.
/// # Errors
/// `Corrupt` when a file has such a record.
pub(crate) fn check(db_dir: &Path) -> Result<(), StorageError> {
    find(db_dir)?.first().map_or(Ok(()), |(path, offset)| {
        let what = format!("record in {} at byte {offset}: start the node once, then try again", path.display());
        Err(StorageError::corrupt(what))
    })
}

/// The files and offsets of all wrong type bytes.
fn find(db_dir: &Path) -> Result<Vec<(PathBuf, u64)>, StorageError> {
    let mut found = Vec::new();
    // A new node has no directory yet.
    for entry in std::fs::read_dir(db_dir).into_iter().flatten().flatten() {
        if crate::layout_of(&entry.path()) == Some(Layout::Records) {
            let offsets = find_in(&entry.path()).map_err(|error| StorageError::io("check of the records", &error))?;
            found.extend(offsets.into_iter().map(|offset| (entry.path(), offset)));
        }
    }
    Ok(found)
}

fn find_in(path: &Path) -> io::Result<Vec<u64>> {
    let (file, mut found) = (File::open(path)?, Vec::new());
    // Damage in an encrypted file never reaches RocksDB's reader.
    let is_refused_if_plain = Keyring::of(path).is_some_and(|keyring| !keyring.progress().allows_plain);
    if is_refused_if_plain || Header::read(&file, file_name(path))?.is_some() {
        return Ok(found);
    }
    let (mut block, mut start) = (Vec::new(), 0);
    while (&file).take(BLOCK_BYTES).read_to_end(&mut block)? > 0 {
        let mut at = 0;
        while let Some(&[.., low, high, kind]) = block.get(at..at + HEADER_BYTES) {
            if RECYCLED_TYPES.contains(&kind) {
                found.push(start + (at + HEADER_BYTES - 1) as u64);
            } else if [low, high, kind] == [0; 3] {
                // RocksDB skips the rest of a block after a header of zeros.
                break;
            }
            at += HEADER_BYTES + usize::from(u16::from_le_bytes([low, high]));
        }
        start += BLOCK_BYTES;
        block.clear();
    }
    Ok(found)
}
