//! Reads and writes the files of an index without syncing them, so that they do not compete with the Raft log for disk
//! syncs.
//! Invariant: an index that a power loss has damaged is detected by its checksums and rebuilt.

mod encrypted;

use at_rest::{Keyring, Layout};
use encrypted::{DecryptedFile, EncryptingWriter};
use std::collections::HashSet;
use std::fs::{File, OpenOptions};
use std::io::{self, BufWriter, ErrorKind, Write};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use tantivy::directory::error::{DeleteError, LockError, OpenDirectoryError, OpenReadError, OpenWriteError};
use tantivy::directory::{
    AntiCallToken, Directory, DirectoryLock, FileHandle, Lock, MmapDirectory, TerminatingWrite, WatchCallback,
    WatchHandle, WritePtr,
};

/// A directory whose files are mapped into memory for reading unless they are encrypted, and written without a sync.
#[derive(Debug, Clone)]
pub struct UnsyncedDirectory {
    mapped: MmapDirectory,
    path: PathBuf,
}

impl UnsyncedDirectory {
    /// # Errors
    /// There is no such directory.
    pub fn open(path: &Path) -> Result<UnsyncedDirectory, OpenDirectoryError> {
        Ok(UnsyncedDirectory { mapped: MmapDirectory::open(path)?, path: path.to_owned() })
    }
}

/// The files of the index in `dir` that differ from what was written.
/// # Errors
/// A file is missing or cannot be read.
pub fn damaged_files(index: &tantivy::Index, dir: &Path) -> tantivy::Result<HashSet<PathBuf>> {
    // Tantivy's own check would decrypt each file into memory at once. It is needed only if unencrypted files may
    // exist.
    let Some(keyring) = Keyring::of(dir).filter(|keyring| !keyring.progress().allows_plain) else {
        return index.validate_checksum();
    };
    let verify = |file: &Path| keyring.open_pages(&dir.join(file))?.pieces().try_for_each(|piece| piece.map(drop));
    let segments: Vec<String> = index.searchable_segment_ids()?.iter().map(|id| id.uuid_string()).collect();
    // This skips deletion lists, whose file stem is longer. They are read in full when a segment opens anyway.
    let is_used = |file: &Path| segments.iter().any(|id| file.file_stem() == Some(id.as_ref()));
    Ok(index
        .directory()
        .list_managed_files()
        .into_iter()
        .filter(|file| is_used(file) && verify(file).is_err_and(|error| !is_out_of_resources(&error)))
        .collect())
}

/// Whether the system lacks memory or file descriptors, so that the error does not indicate a damaged file.
pub fn is_out_of_resources(error: &io::Error) -> bool {
    // `ErrorKind` has no variants for these.
    const ENFILE: i32 = 23;
    const EMFILE: i32 = 24;
    error.kind() == ErrorKind::OutOfMemory || matches!(error.raw_os_error(), Some(ENFILE | EMFILE))
}

fn read_error(error: io::Error, path: &Path) -> OpenReadError {
    match error.kind() {
        ErrorKind::NotFound => OpenReadError::FileDoesNotExist(path.to_owned()),
        _ => OpenReadError::wrap_io_error(error, path.to_owned()),
    }
}

struct PlainWriter(File);

impl Write for PlainWriter {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0.write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.0.flush()
    }
}

impl TerminatingWrite for PlainWriter {
    fn terminate_ref(&mut self, _: AntiCallToken) -> io::Result<()> {
        self.0.flush()
    }
}

impl Directory for UnsyncedDirectory {
    fn get_file_handle(&self, path: &Path) -> Result<Arc<dyn FileHandle>, OpenReadError> {
        let Some(keyring) = Keyring::of(&self.path) else { return self.mapped.get_file_handle(path) };
        let file = keyring.open_pages(&self.path.join(path)).map_err(|error| read_error(error, path))?;
        Ok(Arc::new(DecryptedFile::new(file)))
    }

    fn delete(&self, path: &Path) -> Result<(), DeleteError> {
        at_rest::remove(&self.path, || self.mapped.delete(path))
    }

    fn exists(&self, path: &Path) -> Result<bool, OpenReadError> {
        self.mapped.exists(path)
    }

    fn open_write(&self, path: &Path) -> Result<WritePtr, OpenWriteError> {
        match OpenOptions::new().write(true).create_new(true).open(self.path.join(path)) {
            Ok(file) => Ok(BufWriter::new(match Keyring::of(&self.path) {
                Some(keyring) => Box::new(EncryptingWriter::new(file, keyring.encryptor(path, Layout::Pages))),
                None => Box::new(PlainWriter(file)),
            })),
            Err(error) if error.kind() == ErrorKind::AlreadyExists => {
                Err(OpenWriteError::FileAlreadyExists(path.to_owned()))
            }
            Err(error) => Err(OpenWriteError::wrap_io_error(error, path.to_owned())),
        }
    }

    fn atomic_read(&self, path: &Path) -> Result<Vec<u8>, OpenReadError> {
        at_rest::read(&self.path.join(path)).map_err(|error| read_error(error, path))
    }

    fn atomic_write(&self, path: &Path, data: &[u8]) -> io::Result<()> {
        at_rest::write(&self.path.join(path), data)
    }

    fn sync_directory(&self) -> io::Result<()> {
        Ok(())
    }

    fn acquire_lock(&self, lock: &Lock) -> Result<DirectoryLock, LockError> {
        self.mapped.acquire_lock(lock)
    }

    fn watch(&self, callback: WatchCallback) -> tantivy::Result<WatchHandle> {
        self.mapped.watch(callback)
    }
}
