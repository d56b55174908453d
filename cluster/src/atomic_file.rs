//! Reads and replaces small files that hold one row and its checksum.
//! Invariant: a file is replaced completely or not at all. Once `save` returns, it is on the disk, readable by its
//! owner only.

use proto::codec::{self, Frozen};
use sha2::{Digest, Sha256};
use std::fs::{File, OpenOptions};
use std::io::{ErrorKind, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::path::Path;

/// Length of the checksum: the first bytes of the row's SHA-256.
const CHECK_LEN: usize = 8;
/// The only file with a private key. The others stay unencrypted, even in an encrypted directory.
pub const ENCRYPTED_FILE: &str = "tls";

/// Why a file of the data directory cannot be read or written.
#[derive(Debug, thiserror::Error)]
pub enum FileError {
    #[error("{what} the file `{file}` in the data directory: {cause}")]
    Io { what: &'static str, file: &'static str, cause: std::io::Error },
    #[error("the file `{file}` in the data directory is damaged: {reason}")]
    Damaged { file: &'static str, reason: String },
}

impl FileError {
    pub fn damaged(file: &'static str, reason: impl ToString) -> FileError {
        FileError::Damaged { file, reason: reason.to_string() }
    }
}

/// Reads the row of a file; `None` when the file does not exist.
/// # Errors
/// `Damaged` when the content is not what was written.
pub fn load<T: Frozen>(dir: &Path, file: &'static str) -> Result<Option<T>, FileError> {
    read(dir, file)?.map(|row| codec::decode(&row).map_err(|error| FileError::damaged(file, error))).transpose()
}

/// Like `load`, for a row that is not encoded.
pub(crate) fn read(dir: &Path, file: &'static str) -> Result<Option<Vec<u8>>, FileError> {
    let path = dir.join(file);
    match if file == ENCRYPTED_FILE { at_rest::read(&path) } else { std::fs::read(path) } {
        Ok(bytes) => checked(file, bytes).map(Some),
        Err(cause) if cause.kind() == ErrorKind::NotFound => Ok(None),
        Err(cause) => Err(FileError::Io { what: "cannot read", file, cause }),
    }
}

/// Verifies the checksum, and returns the row without it.
pub(crate) fn checked(file: &'static str, mut bytes: Vec<u8>) -> Result<Vec<u8>, FileError> {
    let row_len = bytes.len().checked_sub(CHECK_LEN).ok_or_else(|| FileError::damaged(file, "too short"))?;
    if check(&bytes[..row_len]) != bytes[row_len..] {
        return Err(FileError::damaged(file, "checksum mismatch"));
    }
    bytes.truncate(row_len);
    Ok(bytes)
}

/// # Errors
/// The directory cannot be written.
pub fn save<T: Frozen>(dir: &Path, file: &'static str, row: &T) -> Result<(), FileError> {
    save_bytes(dir, file, &codec::encode(row))
}

/// Like `save`, for a row that is not encoded.
pub(crate) fn save_bytes(dir: &Path, file: &'static str, row: &[u8]) -> Result<(), FileError> {
    let bytes = [row, &check(row)].concat();
    let store = |bytes: &[u8]| replace(dir, file, &[bytes]);
    if file == ENCRYPTED_FILE { at_rest::replace(&dir.join(file), &bytes, store) } else { store(&bytes) }
}

/// Replaces a file with the concatenated `parts`, which include the checksum if there is one. The file is on the disk
/// once this returns.
/// # Errors
/// The directory cannot be written.
pub fn replace(dir: &Path, file: &'static str, parts: &[&[u8]]) -> Result<(), FileError> {
    write(dir, file, parts).map_err(|cause| FileError::Io { what: "cannot write", file, cause })
}

/// Removes a file if it exists. The removal is on the disk once this returns.
pub(crate) fn remove(dir: &Path, file: &'static str) -> Result<(), FileError> {
    let removed = match std::fs::remove_file(dir.join(file)) {
        Err(cause) if cause.kind() == ErrorKind::NotFound => return Ok(()),
        removed => removed.and_then(|()| File::open(dir)?.sync_all()),
    };
    removed.map_err(|cause| FileError::Io { what: "cannot remove", file, cause })
}

fn write(dir: &Path, file: &str, parts: &[&[u8]]) -> std::io::Result<()> {
    let temporary = dir.join(format!("{file}.new"));
    let mut output = OpenOptions::new().write(true).create(true).truncate(true).mode(0o600).open(&temporary)?;
    for part in parts {
        output.write_all(part)?;
    }
    output.sync_all()?;
    std::fs::rename(temporary, dir.join(file))?;
    File::open(dir)?.sync_all()
}

pub(crate) fn check(row: &[u8]) -> [u8; CHECK_LEN] {
    let mut sum = [0; CHECK_LEN];
    sum.copy_from_slice(&Sha256::digest(row)[..CHECK_LEN]);
    sum
}
