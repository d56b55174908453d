//! Splits each compaction among several threads while a scrub is late. One thread with a lower priority gets only a
//! quarter of a busy core, and a process without privileges cannot raise a priority again.

#![allow(unsafe_code)]

use std::ffi::{CStr, CString, c_char};
use std::num::NonZero;

use rocksdb::{AsRawPtr, DB};

use crate::error::StorageError;

/// This many threads at [`crate::BACKGROUND_NICE`] get the CPU share of one normal thread.
const THREADS_PER_CORE: usize = 3;

/// Applies to the compactions that start later. RocksDB gives each thread at least one output file.
pub(super) fn enable(db: &DB, is_on: bool) -> Result<(), StorageError> {
    let cores = std::thread::available_parallelism().map_or(1, NonZero::get);
    let threads = if is_on { cores * THREADS_PER_CORE } else { 1 };
    let value = CString::new(threads.to_string()).expect("a number has no NUL");
    let (names, values) = ([c"max_subcompactions".as_ptr()], [value.as_ptr()]);
    let mut error: *mut c_char = std::ptr::null_mut();
    // SAFETY: the database and both C strings outlive the call. The `rocksdb` crate does not wrap this function.
    unsafe {
        librocksdb_sys::rocksdb_set_db_options(db.as_raw_ptr(), 1, names.as_ptr(), values.as_ptr(), &raw mut error)
    };
    if error.is_null() {
        return Ok(());
    }
    // SAFETY: RocksDB has allocated this C string, and its caller must free it.
    let cause = unsafe {
        let cause = CStr::from_ptr(error).to_string_lossy().into_owned();
        librocksdb_sys::rocksdb_free(error.cast());
        cause
    };
    Err(StorageError::Io { what: "change options", cause })
}
