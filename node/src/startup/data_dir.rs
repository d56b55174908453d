//! Locks a data directory for one process.
//! Invariant: nothing in the directory is read or written before it is locked. The kernel releases the lock when the
//! process ends.

use std::fs::{DirBuilder, File, OpenOptions, TryLockError};
use std::io::{Read, Write};
use std::os::unix::fs::DirBuilderExt;
use std::path::{Path, PathBuf};

const LOCK_NAME: &str = "everdesk.lock";

/// A locked directory. Dropping this releases the lock.
pub struct DataDir {
    _lock: File,
}

/// Why a directory cannot be used. The message names the directory.
#[derive(Debug, thiserror::Error)]
pub enum ClaimError {
    /// Stop the other process, or start with another directory.
    #[error("data directory {} is in use by another everdesk process{}", dir.display(), owner(*pid))]
    InUse { dir: PathBuf, pid: Option<u32> },
    /// Specify the path of a directory.
    #[error("data directory {} is not a directory", .0.display())]
    NotADirectory(PathBuf),
    /// The operating system returned an error.
    #[error("data directory {}: {cause}", dir.display())]
    Io { dir: PathBuf, cause: std::io::Error },
}

fn owner(pid: Option<u32>) -> String {
    pid.map(|pid| format!(" (pid {pid})")).unwrap_or_default()
}

fn in_use(dir: &Path, lock: &mut File) -> ClaimError {
    let mut pid = String::new();
    // The pid is only informational, so a failure to read it is ignored.
    let _ = lock.read_to_string(&mut pid);
    ClaimError::InUse { dir: dir.to_owned(), pid: pid.trim().parse().ok() }
}

impl DataDir {
    /// Keeps nodes from starting in a directory while it is read. Changes nothing in it.
    /// # Errors
    /// `InUse`: a node runs there. `NotADirectory`, `Io`.
    pub fn lock_for_reading(dir: &Path) -> Result<Option<DataDir>, ClaimError> {
        let io = |cause| ClaimError::Io { dir: dir.to_owned(), cause };
        if !dir.is_dir() {
            return Err(ClaimError::NotADirectory(dir.to_owned()));
        }
        let mut lock = match File::open(dir.join(LOCK_NAME)) {
            // A copied directory may lack the lock file. In that case, no process is using it.
            Err(cause) if cause.kind() == std::io::ErrorKind::NotFound => return Ok(None),
            lock => lock.map_err(io)?,
        };
        match lock.try_lock() {
            Ok(()) => Ok(Some(DataDir { _lock: lock })),
            Err(TryLockError::WouldBlock) => Err(in_use(dir, &mut lock)),
            Err(TryLockError::Error(cause)) => Err(io(cause)),
        }
    }

    /// Creates the directory if it does not exist, and locks it.
    /// # Errors
    /// Any `ClaimError`. After an error, nothing but the directory and the lock file has been created.
    pub fn claim(dir: &Path) -> Result<DataDir, ClaimError> {
        let io = |cause| ClaimError::Io { dir: dir.to_owned(), cause };
        if dir.exists() && !dir.is_dir() {
            return Err(ClaimError::NotADirectory(dir.to_owned()));
        }
        // Only the owner may read it, because it holds the key of the cluster's certificate authority.
        DirBuilder::new().recursive(true).mode(0o700).create(dir).map_err(io)?;
        let open = OpenOptions::new().read(true).write(true).create(true).truncate(false).open(dir.join(LOCK_NAME));
        let mut lock = open.map_err(io)?;
        match lock.try_lock() {
            Ok(()) => {}
            Err(TryLockError::WouldBlock) => return Err(in_use(dir, &mut lock)),
            Err(TryLockError::Error(cause)) => return Err(io(cause)),
        }
        lock.set_len(0).map_err(io)?;
        lock.write_all(format!("{}\n", std::process::id()).as_bytes()).map_err(io)?;
        Ok(DataDir { _lock: lock })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn second_claim_fails_and_names_the_owning_process() {
        let parent = tempfile::tempdir().unwrap();
        let dir = parent.path().join("new/data");
        let claim = DataDir::claim(&dir).unwrap();
        let message = DataDir::claim(&dir).err().unwrap().to_string();
        assert!(
            message.contains("is in use") && message.ends_with(&format!("(pid {})", std::process::id())),
            "{message}"
        );
        assert!(matches!(DataDir::lock_for_reading(&dir), Err(ClaimError::InUse { .. })));
        drop(claim);
        let read_lock = DataDir::lock_for_reading(&dir).unwrap();
        assert!(read_lock.is_some() && DataDir::claim(&dir).is_err());
        drop(read_lock);
        assert!(DataDir::claim(&dir).is_ok());
        let mode = std::os::unix::fs::PermissionsExt::mode(&dir.metadata().unwrap().permissions());
        assert_eq!(mode & 0o777, 0o700, "only the owner has access");
    }

    #[test]
    fn regular_file_is_rejected_as_a_data_directory() {
        let file = tempfile::NamedTempFile::new().unwrap();
        let message = DataDir::claim(file.path()).err().unwrap().to_string();
        assert!(message.ends_with("is not a directory"), "{message}");
    }
}
