//! Reads and writes files, which are encrypted if they are in an unlocked directory.

use crate::format::{Decryptor, Encryptor, HEADER_BYTES, Header, Layout};
use crate::keyring::{KEYS_FILE, Keyring};
use crate::records::{RecordReader, expect_zeros};
use std::fs::File;
use std::io::{self, BufReader, ErrorKind, Read};
use std::path::Path;

/// The extension of a file that is being written and will be renamed.
pub(crate) const TEMP_EXTENSION: &str = "new";

/// The name that a file's encryption is bound to.
pub fn file_name(path: &Path) -> &str {
    path.file_name().and_then(|name| name.to_str()).unwrap_or_default()
}

/// Reads a whole file.
/// # Errors
/// It cannot be read, or is damaged.
pub fn read(path: &Path) -> io::Result<Vec<u8>> {
    match Keyring::of(path) {
        Some(keyring) => keyring.open_pages(path)?.read(0..u64::MAX),
        None => std::fs::read(path),
    }
}

/// Replaces a file atomically, without a sync.
/// # Errors
/// It cannot be written.
pub fn write(path: &Path, plain: &[u8]) -> io::Result<()> {
    replace(path, plain, |stored| {
        let draft = path.with_added_extension(TEMP_EXTENSION);
        std::fs::write(&draft, stored)?;
        std::fs::rename(draft, path)
    })
}

/// Calls `store` with the bytes that it must put at `path`. No rewrite replaces the file in the meantime.
pub fn replace<T>(path: &Path, plain: &[u8], store: impl FnOnce(&[u8]) -> T) -> T {
    let Some(keyring) = Keyring::of(path) else { return store(plain) };
    let stored = keyring.current().encrypt(file_name(path), plain);
    let _replacing = keyring.replacing.lock();
    store(&stored)
}

/// Calls `delete`, and makes sure that no rewrite brings the file back.
pub fn remove<T>(path: &Path, delete: impl FnOnce() -> T) -> T {
    let keyring = Keyring::of(path);
    let _replacing = keyring.as_ref().map(|keyring| keyring.replacing.lock());
    delete()
}

impl Keyring {
    /// Begins a new file with the current data key.
    pub fn encryptor(&self, path: &Path, layout: Layout) -> Encryptor {
        let current = self.current();
        Encryptor::new(&current.key, current.cipher, layout, file_name(path))
    }

    /// Opens a log. If its first write did not reach the disk, the log is empty.
    /// # Errors
    /// It cannot be read, or has no valid header although the whole directory is encrypted.
    pub fn open_records(&self, path: &Path) -> io::Result<Box<dyn Read + Send>> {
        let mut stored = BufReader::with_capacity(64 << 10, File::open(path)?);
        let key = match self.decryptor(stored.get_ref(), path) {
            Ok(None) => return Ok(Box::new(stored)),
            Err(error) if error.kind() != ErrorKind::InvalidData => return Err(error),
            key => key.ok().flatten(),
        };
        stored.seek_relative(HEADER_BYTES as i64)?;
        match key {
            Some(key) => Ok(Box::new(RecordReader::new(stored, key))),
            None => expect_zeros(stored).map(|()| Box::new(io::empty()) as _),
        }
    }

    /// `None`: the file is unencrypted, and the directory still allows that.
    pub(crate) fn decryptor(&self, file: &File, path: &Path) -> io::Result<Option<Decryptor>> {
        match Header::read(file, file_name(path))? {
            Some(header) => {
                // This must not count as damage, which would discard an intact log.
                let unknown = || io::Error::other(format!("the data key {} is not in `{KEYS_FILE}`", header.key));
                Ok(Some(header.decryptor(&self.find(header.key).ok_or_else(unknown)?.key)))
            }
            None if self.progress().allows_plain => Ok(None),
            None => Err(io::Error::new(ErrorKind::InvalidData, "the file is not encrypted, or its header is damaged")),
        }
    }
}
