//! Encryption at rest: the file format, the keys, and access to the files of an encrypted directory.
//! Invariant: every file has its own key and is never appended to after it was closed, so no nonce is used twice.
//!
//! docs/internals/encrypted-files.md specifies the format.
//! Data that fails authentication gives an error of kind `InvalidData`.

#![cfg_attr(test, allow(clippy::unwrap_used))]

mod files;
mod format;
mod keyring;
mod keys;
mod paged;
mod records;
mod rewrite;
#[cfg(test)]
mod tests;

pub use files::{file_name, read, remove, replace, write};
pub use format::{Decryptor, Encryptor, HEADER_BYTES, Header, Layout, PAGE_BYTES, encrypt, page_range, plain_len};
pub use keyring::{KEYS_FILE, Keyring, Progress};
pub use keys::{Cipher, DataKey, Key, KeyError, KeyId, MasterKeys};
pub use paged::PagedFile;
pub use records::RecordReader;
pub use rewrite::StoredFile;
