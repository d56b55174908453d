//! The functions that `file_system.cc` calls.
//! Invariant: that file is their only caller. It passes C strings, buffers of the stated length, and handles that it
//! frees once. Only a table is used by several threads at a time.

#![allow(unsafe_code)]

use super::{Log, Writer, keyring, layout_of, table_size};
use at_rest::PagedFile;
use std::ffi::{CStr, OsStr, c_char, c_void};
use std::io::{self, ErrorKind};
use std::os::unix::ffi::OsStrExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;

unsafe extern "C" {
    safe fn everdesk_encrypting_env() -> *mut librocksdb_sys::rocksdb_env_t;
    fn everdesk_set_error(status: *mut c_void, is_damage: bool, is_missing: bool, text: *const u8, len: usize);
}

/// The environment for a database in an encrypted directory.
pub(crate) fn env() -> rocksdb::Env {
    // SAFETY: each call returns a new handle, allocated as `rocksdb_env_destroy` expects.
    unsafe { rocksdb::Env::from_raw(everdesk_encrypting_env()) }
}

/// A path from the caller.
#[repr(transparent)]
struct CPath(*const c_char);

impl CPath {
    fn get(&self) -> &Path {
        // SAFETY: it is a C string that outlives the call.
        Path::new(OsStr::from_bytes(unsafe { CStr::from_ptr(self.0) }.to_bytes()))
    }
}

/// The caller's `IOStatus`.
#[repr(transparent)]
struct Status(*mut c_void);

impl Status {
    fn report<T>(self, path: &Path, result: io::Result<T>) -> Option<T> {
        let report = |error: io::Error| {
            let (text, kind) = (format!("{}: {error}", path.display()), error.kind());
            let (is_damage, is_missing) = (kind == ErrorKind::InvalidData, kind == ErrorKind::NotFound);
            // SAFETY: the status outlives the call, and copies the text.
            unsafe { everdesk_set_error(self.0, is_damage, is_missing, text.as_ptr(), text.len()) }
        };
        result.map_err(report).ok()
    }
}

/// The caller's buffer, which may be uninitialized.
#[repr(transparent)]
struct Buffer(*mut u8);

impl Buffer {
    fn fill(self, capacity: usize, bytes: Option<Vec<u8>>) -> usize {
        let Some(bytes) = bytes.filter(|bytes| !bytes.is_empty()) else { return 0 };
        assert!(bytes.len() <= capacity);
        // SAFETY: the buffer has room for `capacity` bytes.
        unsafe { self.0.copy_from_nonoverlapping(bytes.as_ptr(), bytes.len()) };
        bytes.len()
    }
}

struct Table {
    path: PathBuf,
    file: Arc<PagedFile>,
}

#[unsafe(no_mangle)]
extern "C" fn everdesk_layout(path: CPath) -> c_char {
    layout_of(path.get()).map_or(0, |layout| layout as c_char)
}

#[unsafe(no_mangle)]
extern "C" fn everdesk_table_size(path: CPath, size: &mut std::mem::MaybeUninit<u64>, status: Status) {
    size.write(status.report(path.get(), table_size(path.get())).unwrap_or(0));
}

#[unsafe(no_mangle)]
extern "C" fn everdesk_table_open(path: CPath, size: &mut u64, status: Status) -> Option<Box<Table>> {
    let path = path.get();
    let file = status.report(path, keyring(path).and_then(|keyring| keyring.open_pages(path)))?;
    *size = file.size();
    Some(Box::new(Table { path: path.to_owned(), file }))
}

#[unsafe(no_mangle)]
extern "C" fn everdesk_table_read(table: &Table, offset: u64, out: Buffer, len: usize, status: Status) -> usize {
    out.fill(len, status.report(&table.path, table.file.read(offset..offset.saturating_add(len as u64))))
}

#[unsafe(no_mangle)]
extern "C" fn everdesk_table_free(_: Box<Table>) {}

#[unsafe(no_mangle)]
extern "C" fn everdesk_log_open(path: CPath, status: Status) -> Option<Box<Log>> {
    status.report(path.get(), Log::open(path.get())).map(Box::new)
}

#[unsafe(no_mangle)]
extern "C" fn everdesk_log_read(log: &mut Log, out: Buffer, len: usize, status: Status) -> usize {
    let bytes = log.read(len);
    out.fill(len, status.report(&log.path, bytes))
}

#[unsafe(no_mangle)]
extern "C" fn everdesk_log_free(_: Box<Log>) {}

#[unsafe(no_mangle)]
extern "C" fn everdesk_writer_open(path: CPath, status: Status) -> Option<Box<Writer>> {
    status.report(path.get(), Writer::open(path.get())).map(Box::new)
}

/// Takes `len` bytes of plaintext. Returns the bytes to store, which are valid until the next call, and sets `len` to
/// their number.
#[unsafe(no_mangle)]
unsafe extern "C" fn everdesk_writer_push(
    writer: &mut Writer,
    data: *const u8,
    len: &mut usize,
    status: Status,
) -> *const u8 {
    // SAFETY: the caller passes a slice that is not empty.
    let pushed = writer.push(unsafe { std::slice::from_raw_parts(data, *len) });
    status.report(&writer.path, pushed);
    *len = writer.out.len();
    writer.out.as_ptr()
}

#[unsafe(no_mangle)]
extern "C" fn everdesk_writer_complete(writer: &mut Writer, len: &mut usize) -> *const u8 {
    writer.complete();
    *len = writer.out.len();
    writer.out.as_ptr()
}

#[unsafe(no_mangle)]
extern "C" fn everdesk_writer_free(_: Box<Writer>) {}
