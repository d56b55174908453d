//! The bytes of an encrypted file: a header, and then pages or records.
//! Invariant: the header and the file's name determine the file's key, and the nonce is the number of the page or
//! record.

use crate::keys::{Cipher, Key, KeyId, random};
use aeads::{NONCE_BYTES, TAG_BYTES};
use ring::digest::{SHA256, digest};
use std::fs::File;
use std::io::{self, ErrorKind};
use std::ops::Range;
use std::os::unix::fs::FileExt;

const MAGIC: &[u8; 6] = b"EVENC1";
/// Magic (6 bytes), layout (1), cipher (1), key fingerprint (8), salt (24) and checksum (8).
pub const HEADER_BYTES: usize = 48;
const CHECKSUM_AT: usize = 40;
/// Plaintext in each page but the last, which is always shorter and may be empty.
pub const PAGE_BYTES: usize = 4096;
const STORED_PAGE_BYTES: usize = PAGE_BYTES + TAG_BYTES;

/// The numbers are stored in file headers.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Layout {
    /// For files that are complete before they are read, at any offset.
    Pages = b'P' as isize,
    /// For logs, which must be readable after each write.
    Records = b'R' as isize,
}

/// The beginning of an encrypted file.
#[derive(Debug, Clone)]
pub struct Header {
    pub key: KeyId,
    pub layout: Layout,
    cipher: Cipher,
    /// The header's bytes, followed by the file's name.
    context: Vec<u8>,
}

impl Header {
    fn new(key: KeyId, cipher: Cipher, layout: Layout, name: &str) -> Header {
        let fields = [&MAGIC[..], &[layout as u8, cipher as u8], &key.0, &random::<24>()].concat();
        Header { key, layout, cipher, context: [&fields, &checksum(&fields, name)[..], name.as_bytes()].concat() }
    }

    /// `None` unless `bytes` begin with an intact header for this name.
    /// The name distinguishes an encrypted object from a plain attachment that contains an encrypted file.
    pub fn parse(bytes: &[u8], name: &str) -> Option<Header> {
        let bytes = bytes.get(..HEADER_BYTES)?;
        let (fields, stored) = bytes.split_at(CHECKSUM_AT);
        let [layout, cipher, rest @ ..] = fields.strip_prefix(MAGIC)? else { return None };
        let header = Header {
            key: KeyId(*rest.first_chunk()?),
            layout: [Layout::Pages, Layout::Records].into_iter().find(|known| *known as u8 == *layout)?,
            cipher: [Cipher::Aes, Cipher::Sm4].into_iter().find(|known| *known as u8 == *cipher)?,
            context: [bytes, name.as_bytes()].concat(),
        };
        (stored == checksum(fields, name)).then_some(header)
    }

    /// Like [`Header::parse`], for an open file.
    /// # Errors
    /// The file cannot be read.
    pub fn read(file: &File, name: &str) -> io::Result<Option<Header>> {
        let mut bytes = [0; HEADER_BYTES];
        match file.read_exact_at(&mut bytes, 0) {
            Err(error) if error.kind() == ErrorKind::UnexpectedEof => Ok(None),
            read => read.map(|()| Header::parse(&bytes, name)),
        }
    }

    /// `key` must be the key whose fingerprint is in the header.
    pub fn decryptor(&self, key: &Key) -> Decryptor {
        Decryptor(self.file_key(key))
    }

    fn file_key(&self, key: &Key) -> aeads::Key {
        let derived = key.derive(&self.context, "everdesk file");
        match self.cipher {
            Cipher::Aes => aeads::Key::aes(&derived),
            Cipher::Sm4 => aeads::Key::sm4(derived.first_chunk().expect("32 bytes were derived")),
        }
    }
}

fn checksum(fields: &[u8], name: &str) -> [u8; 8] {
    *digest(&SHA256, &[fields, name.as_bytes()].concat()).as_ref().first_chunk().expect("SHA-256 has 32 bytes")
}

fn nonce(number: u64) -> [u8; NONCE_BYTES] {
    let mut nonce = [0; NONCE_BYTES];
    nonce[4..].copy_from_slice(&number.to_be_bytes());
    nonce
}

pub(crate) fn damaged() -> io::Error {
    io::Error::new(ErrorKind::InvalidData, "the encrypted data is damaged or incomplete")
}

/// Turns the plaintext of one new file into the bytes to append to it.
pub struct Encryptor {
    key: aeads::Key,
    layout: Layout,
    next: u64,
    /// Empty once it has been written to the output.
    header: Vec<u8>,
    /// Plaintext that does not fill a page yet.
    pending: Vec<u8>,
}

impl Encryptor {
    pub fn new(key: &Key, cipher: Cipher, layout: Layout, name: &str) -> Encryptor {
        let header = Header::new(key.id(), cipher, layout, name);
        let bytes = header.context[..HEADER_BYTES].to_vec();
        Encryptor { key: header.file_key(key), layout, next: 0, header: bytes, pending: Vec::new() }
    }

    /// Appends the encrypted form of `data` to `out`. The rest of an incomplete page is held back.
    pub fn push(&mut self, mut data: &[u8], out: &mut Vec<u8>) {
        out.append(&mut self.header);
        if self.layout == Layout::Records {
            for record in data.chunks(u16::MAX.into()) {
                let len = record.len() as u16;
                out.extend([len.to_be_bytes(), (!len).to_be_bytes()].as_flattened());
                self.seal(record, out);
            }
            return;
        }
        while let Some((page, rest)) = data.split_at_checked(PAGE_BYTES - self.pending.len()) {
            self.seal(page, out);
            data = rest;
        }
        self.pending.extend_from_slice(data);
    }

    /// Appends the last page to `out`. The record layout needs no final page.
    pub fn finish(mut self, out: &mut Vec<u8>) {
        if self.layout == Layout::Pages {
            out.append(&mut self.header);
            self.seal(&[], out);
        }
    }

    fn seal(&mut self, data: &[u8], out: &mut Vec<u8>) {
        let start = out.len();
        out.append(&mut self.pending);
        out.extend_from_slice(data);
        let tag = self.key.seal(&nonce(self.next), &[], &mut out[start..]);
        out.extend(tag);
        self.next += 1;
    }
}

/// Encrypts a whole file or object as pages.
pub fn encrypt(key: &Key, cipher: Cipher, name: &str, plain: &[u8]) -> Vec<u8> {
    let mut out = Vec::with_capacity(stored_len(plain.len() as u64) as usize);
    let mut encryptor = Encryptor::new(key, cipher, Layout::Pages, name);
    encryptor.push(plain, &mut out);
    encryptor.finish(&mut out);
    out
}

/// The key of one existing file.
pub struct Decryptor(aeads::Key);

impl Decryptor {
    /// Decrypts one page or record in place, and returns the length of its plaintext.
    pub(crate) fn open(&self, number: u64, sealed: &mut [u8]) -> io::Result<usize> {
        self.0.open(&nonce(number), &[], sealed).map(|plain| plain.len()).ok_or_else(damaged)
    }

    /// Decrypts `range`. `stored` must hold the bytes at the offsets that [`page_range`] returns.
    /// # Errors
    /// The bytes are damaged.
    pub fn range(&self, range: Range<u64>, mut stored: Vec<u8>) -> io::Result<Vec<u8>> {
        let first = range.start / PAGE_BYTES as u64;
        let (mut skip, mut len) = ((range.start % PAGE_BYTES as u64) as usize, 0);
        for (start, number) in (0..stored.len()).step_by(STORED_PAGE_BYTES).zip(first..) {
            let end = stored.len().min(start + STORED_PAGE_BYTES);
            let kept = self.open(number, &mut stored[start..end])?.checked_sub(skip).ok_or_else(damaged)?;
            stored.copy_within(start + skip..start + skip + kept, len);
            (skip, len) = (0, len + kept);
        }
        let wanted = (range.end - range.start) as usize;
        stored.truncate(wanted);
        if len < wanted { Err(damaged()) } else { Ok(stored) }
    }

    /// Decrypts a whole file of pages. `stored` includes the header.
    /// # Errors
    /// The file is damaged or incomplete.
    pub fn whole(&self, mut stored: Vec<u8>) -> io::Result<Vec<u8>> {
        let len = plain_len(stored.len() as u64).ok_or_else(damaged)?;
        stored.drain(..HEADER_BYTES);
        self.range(0..len, stored)
    }
}

fn stored_len(plain_len: u64) -> u64 {
    HEADER_BYTES as u64 + plain_len + (plain_len / PAGE_BYTES as u64 + 1) * TAG_BYTES as u64
}

/// The length of the plaintext in a file of pages. `None`: the last page is missing.
pub fn plain_len(stored_len: u64) -> Option<u64> {
    let body = stored_len.checked_sub(HEADER_BYTES as u64)?;
    let last = (body % STORED_PAGE_BYTES as u64).checked_sub(TAG_BYTES as u64)?;
    Some(body / STORED_PAGE_BYTES as u64 * PAGE_BYTES as u64 + last)
}

/// Where the pages with `range` are stored in a file with `len` bytes of plaintext.
/// A range that reaches the end includes the last page, which authenticates the length.
pub fn page_range(range: &Range<u64>, len: u64) -> Range<u64> {
    let offset = |page: u64| HEADER_BYTES as u64 + page * STORED_PAGE_BYTES as u64;
    let end = if range.end < len { offset(range.end.div_ceil(PAGE_BYTES as u64)) } else { u64::MAX };
    offset(range.start / PAGE_BYTES as u64)..end.min(stored_len(len))
}
