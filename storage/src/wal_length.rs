//! Preallocates RocksDB's write-ahead log, so that a sync does not also have to store a new file length (ADR 0037).
//! Invariant: no byte of the file changes and the file never shrinks, so RocksDB may write to it concurrently.

use std::fs::File;
use std::io;
use std::path::{Path, PathBuf};

use crate::error::StorageError;

/// Enough for about 80,000 entries of one message each. RocksDB has already reserved twice as much on the disk.
/// Recovery after a crash reads all of it.
const WAL_BYTES: u64 = 32 << 20;

/// Extends the newest write-ahead log in `db_dir` with zeros, which RocksDB overwrites when it writes and skips when it
/// reads. Does nothing where that is not possible.
/// # Errors
/// The new length cannot be synced.
pub(crate) fn extend(db_dir: &Path) -> Result<(), StorageError> {
    match allocate(db_dir) {
        Ok(Some(file)) => file.sync_all().map_err(|error| StorageError::io("sync of the write-ahead log", &error)),
        Ok(None) => Ok(()),
        Err(error) => {
            tracing::debug!(%error, "failed to extend the write-ahead log");
            Ok(())
        }
    }
}

/// Returns the file if it became longer.
fn allocate(db_dir: &Path) -> io::Result<Option<File>> {
    let Some(path) = newest_wal(db_dir)? else { return Ok(None) };
    // RocksDB reserves no space for a file before its first write, and a node that writes nothing gains nothing.
    // ZFS reads the length and then sets it, which would truncate a concurrent write that goes beyond `WAL_BYTES`. A
    // file that is already half that long is therefore not extended.
    if !(1..WAL_BYTES / 2).contains(&path.metadata()?.len()) {
        return Ok(None);
    }
    let file = File::options().write(true).open(path)?;
    fallocate(&file)?;
    Ok(Some(file))
}

/// The file `NUMBER.log` with the highest number.
fn newest_wal(db_dir: &Path) -> io::Result<Option<PathBuf>> {
    let numbered = std::fs::read_dir(db_dir)?.flatten().filter_map(|file| {
        let number: u64 = file.file_name().to_str()?.strip_suffix(".log")?.parse().ok()?;
        Some((number, file.path()))
    });
    Ok(numbered.max().map(|(_, path)| path))
}

/// Uses the system call directly. `posix_fallocate` may write zeros and `ftruncate` may shorten the file, and either
/// could undo a write by RocksDB.
#[cfg(target_os = "linux")]
fn fallocate(file: &File) -> io::Result<()> {
    Ok(rustix::fs::fallocate(file, rustix::fs::FallocateFlags::empty(), 0, WAL_BYTES)?)
}

#[cfg(not(target_os = "linux"))]
fn fallocate(_: &File) -> io::Result<()> {
    Err(io::ErrorKind::Unsupported.into())
}
