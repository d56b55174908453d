//! The files of an index in an encrypted data directory.

use at_rest::{Encryptor, PAGE_BYTES, PagedFile};
use node_base::util::byte_cache::Cache;
use parking_lot::Mutex;
use std::fmt;
use std::fs::File;
use std::io::{self, ErrorKind, Write};
use std::ops::Range;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, LazyLock};
use tantivy::HasLen;
use tantivy::directory::{AntiCallToken, FileHandle, OwnedBytes, TerminatingWrite};

const CACHE_BYTES_MAX: usize = 64 << 20;

/// The ID of an open file, and a range of whole pages in it.
type Pages = (u64, Range<usize>);

/// Caches decrypted pages, because each search reads the same columns and a merge reads many small ranges from one
/// page.
static CACHE: LazyLock<Mutex<Cache<Pages, OwnedBytes>>> = LazyLock::new(|| Mutex::new(Cache::new(CACHE_BYTES_MAX)));

pub struct DecryptedFile {
    number: u64,
    file: Arc<PagedFile>,
}

impl DecryptedFile {
    pub fn new(file: Arc<PagedFile>) -> DecryptedFile {
        static OPENED: AtomicU64 = AtomicU64::new(0);
        DecryptedFile { number: OPENED.fetch_add(1, Ordering::Relaxed), file }
    }
}

impl fmt::Debug for DecryptedFile {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "Decrypted({})", self.number)
    }
}

impl HasLen for DecryptedFile {
    fn len(&self) -> usize {
        self.file.size() as usize
    }
}

impl FileHandle for DecryptedFile {
    fn read_bytes(&self, range: Range<usize>) -> io::Result<OwnedBytes> {
        let (start, end) = (range.start / PAGE_BYTES * PAGE_BYTES, range.end.next_multiple_of(PAGE_BYTES));
        let (key, within) = ((self.number, start..end), range.start - start..range.end - start);
        if let Some(pages) = CACHE.lock().get(&key) {
            return Ok(pages.slice(within));
        }
        let pages = OwnedBytes::new(self.file.read(start as u64..end as u64)?);
        if (1..=CACHE_BYTES_MAX / 2).contains(&(end - start)) {
            CACHE.lock().put(key, end - start, pages.clone());
        }
        Ok(pages.slice(within))
    }
}

pub struct EncryptingWriter {
    file: File,
    /// `None` once the file is complete.
    encryptor: Option<Encryptor>,
}

impl EncryptingWriter {
    pub fn new(file: File, encryptor: Encryptor) -> EncryptingWriter {
        EncryptingWriter { file, encryptor: Some(encryptor) }
    }
}

impl Write for EncryptingWriter {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let mut stored = Vec::with_capacity(bytes.len() + PAGE_BYTES);
        self.encryptor.as_mut().ok_or(ErrorKind::WriteZero)?.push(bytes, &mut stored);
        self.file.write_all(&stored).map(|()| bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

impl TerminatingWrite for EncryptingWriter {
    fn terminate_ref(&mut self, _: AntiCallToken) -> io::Result<()> {
        let mut stored = Vec::new();
        self.encryptor.take().ok_or(ErrorKind::WriteZero)?.finish(&mut stored);
        self.file.write_all(&stored)
    }
}
