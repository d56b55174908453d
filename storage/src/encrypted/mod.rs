//! Encrypts RocksDB's files after RocksDB has compressed their contents (ADR 0045).
//! Invariant: RocksDB sees damage in an encrypted log as corruption, never as the end of the log.

mod ffi;

pub(crate) use ffi::env;

use at_rest::{Encryptor, Header, Keyring, Layout, file_name};
use std::fs::File;
use std::io::{self, ErrorKind, Read};
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// Returns how a RocksDB file is encrypted, or `None` if it contains no rows or row keys and stays unencrypted.
pub fn layout_of(path: &Path) -> Option<Layout> {
    match file_name(path).rsplit_once('.') {
        Some((_, "sst" | "blob")) => Some(Layout::Pages),
        Some((_, "log")) => Some(Layout::Records),
        _ => file_name(path).starts_with("MANIFEST-").then_some(Layout::Records),
    }
}

fn keyring(path: &Path) -> io::Result<Arc<Keyring>> {
    Keyring::of(path).ok_or_else(|| io::Error::other("the file is outside the encrypted directory"))
}

/// The size that RocksDB compares with its manifest. RocksDB also requests it for incomplete tables that a crash left
/// behind.
fn table_size(path: &Path) -> io::Result<u64> {
    let file = File::open(path)?;
    let stored = file.metadata()?.len();
    Ok(Header::read(&file, file_name(path))?.map_or(stored, |_| at_rest::plain_len(stored).unwrap_or(0)))
}

/// A write-ahead log or manifest that is being read.
struct Log {
    path: PathBuf,
    /// `None` once damage was found.
    records: Option<Box<dyn Read + Send>>,
}

impl Log {
    fn open(path: &Path) -> io::Result<Log> {
        let records = match keyring(path)?.open_records(path) {
            Err(error) if error.kind() == ErrorKind::InvalidData => None,
            records => Some(records?),
        };
        Ok(Log { path: path.to_owned(), records })
    }

    /// RocksDB discards the bytes of a failed read and treats a short read as the end of the file. The intact bytes
    /// before the damage are therefore padded with zeros, which RocksDB skips, and the next read fails.
    fn read(&mut self, len: usize) -> io::Result<Vec<u8>> {
        let damaged = || io::Error::new(ErrorKind::InvalidData, "an encrypted record is damaged or incomplete");
        let mut bytes = Vec::with_capacity(len);
        match self.records.as_mut().ok_or_else(damaged)?.take(len as u64).read_to_end(&mut bytes) {
            // A manifest may end in an incomplete record. In a write-ahead log, such a record stops recovery.
            // Unencrypted files behave the same way.
            Err(error) if error.kind() == ErrorKind::UnexpectedEof && self.path.extension().is_none() => Ok(bytes),
            Err(error) if matches!(error.kind(), ErrorKind::InvalidData | ErrorKind::UnexpectedEof) => {
                self.records = None;
                bytes.resize(len, 0);
                Ok(bytes)
            }
            read => read.map(|_| bytes),
        }
    }
}

/// A new file.
struct Writer {
    path: PathBuf,
    keyring: Arc<Keyring>,
    layout: Layout,
    /// Created at the first write, so that a log that stays empty for a long time gets the newest key.
    encryptor: Option<Encryptor>,
    is_complete: bool,
    /// The bytes that the last call produced.
    out: Vec<u8>,
}

impl Writer {
    fn open(path: &Path) -> io::Result<Writer> {
        let (keyring, layout) = (keyring(path)?, layout_of(path).ok_or(ErrorKind::Unsupported)?);
        Ok(Writer { path: path.to_owned(), keyring, layout, encryptor: None, is_complete: false, out: Vec::new() })
    }

    fn push(&mut self, data: &[u8]) -> io::Result<()> {
        self.out.clear();
        if self.is_complete {
            return Err(io::Error::other("cannot append to an encrypted table after a sync"));
        }
        self.encryptor.get_or_insert_with(|| self.keyring.encryptor(&self.path, self.layout)).push(data, &mut self.out);
        Ok(())
    }

    fn complete(&mut self) {
        self.out.clear();
        self.is_complete = true;
        if let Some(encryptor) = self.encryptor.take() {
            encryptor.finish(&mut self.out);
        }
    }
}
