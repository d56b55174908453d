//! Reads a file of pages at any offset. Invariant: a rewrite replaces the file without changing what readers get.

use crate::format::{Decryptor, damaged, page_range, plain_len};
use crate::keyring::Keyring;
use parking_lot::RwLock;
use std::fs::File;
use std::io;
use std::ops::Range;
use std::os::unix::fs::{FileExt, MetadataExt};
use std::path::Path;
use std::sync::Arc;

/// Bytes that are read at a time when a whole file is read.
const STEP_BYTES: u64 = 1 << 20;

/// An open file in an encrypted directory. It may still be plain.
pub struct PagedFile {
    len: u64,
    pub(crate) source: RwLock<Arc<Source>>,
}

pub(crate) struct Source {
    file: File,
    /// The inode number, with the number of its device.
    pub inode: (u64, u64),
    key: Option<Decryptor>,
}

impl Keyring {
    /// Opens a complete file.
    /// # Errors
    /// It cannot be read, is incomplete, or is plain although the whole directory is encrypted.
    pub fn open_pages(&self, path: &Path) -> io::Result<Arc<PagedFile>> {
        let mut open = self.open_files.lock();
        let file = Arc::new(PagedFile::new(self, File::open(path)?, path)?);
        open.retain(|file| file.strong_count() > 0);
        open.push(Arc::downgrade(&file));
        Ok(file)
    }
}

impl PagedFile {
    pub(crate) fn new(keyring: &Keyring, file: File, path: &Path) -> io::Result<PagedFile> {
        let (key, metadata) = (keyring.decryptor(&file, path)?, file.metadata()?);
        let len = if key.is_some() { plain_len(metadata.len()).ok_or_else(damaged)? } else { metadata.len() };
        Ok(PagedFile {
            len,
            source: RwLock::new(Arc::new(Source { file, inode: (metadata.dev(), metadata.ino()), key })),
        })
    }

    /// The length of the plaintext.
    pub fn size(&self) -> u64 {
        self.len
    }

    /// The plaintext in `range`. It is shorter only at the end of the file.
    /// # Errors
    /// The file cannot be read, or is damaged.
    pub fn read(&self, range: Range<u64>) -> io::Result<Vec<u8>> {
        let range = range.start.min(self.len)..range.end.min(self.len);
        let source = self.source.read().clone();
        let stored = if source.key.is_some() { page_range(&range, self.len) } else { range.clone() };
        let mut bytes = vec![0; (stored.end - stored.start) as usize];
        source.file.read_exact_at(&mut bytes, stored.start)?;
        match &source.key {
            Some(key) => key.range(range, bytes),
            None => Ok(bytes),
        }
    }

    /// The whole plaintext, a piece at a time.
    pub fn pieces(&self) -> impl Iterator<Item = io::Result<Vec<u8>>> {
        (0..=self.len).step_by(STEP_BYTES as usize).map(|start| self.read(start..start + STEP_BYTES))
    }
}
