//! Reads a file of records.
//! Invariant: the result is a prefix of what was written, and damage is never mistaken for the end.

use crate::format::{Decryptor, damaged};
use aeads::TAG_BYTES;
use std::io::{self, BufRead, Cursor, Read};

/// The plaintext of a log. It ends where only zeros follow. An incomplete record gives `UnexpectedEof`.
pub struct RecordReader<R> {
    /// `None` after the end.
    stored: Option<R>,
    key: Decryptor,
    next: u64,
    record: Cursor<Vec<u8>>,
}

impl<R: BufRead> RecordReader<R> {
    /// `stored` must be positioned just after the header.
    pub fn new(stored: R, key: Decryptor) -> RecordReader<R> {
        RecordReader { stored: Some(stored), key, next: 0, record: Cursor::default() }
    }

    fn next_record(&mut self, mut stored: R) -> io::Result<()> {
        let mut lengths = [[0; 2]; 2];
        let read = io::copy(&mut stored.by_ref().take(4), &mut lengths.as_flattened_mut())?;
        let len = match lengths.map(u16::from_be_bytes) {
            [0, 0] => return expect_zeros(stored),
            _ if read < 4 => return Err(io::ErrorKind::UnexpectedEof.into()),
            [len, inverted] if len == !inverted => usize::from(len),
            _ => return Err(damaged()),
        };
        let mut record = vec![0; len + TAG_BYTES];
        stored.read_exact(&mut record)?;
        self.key.open(self.next, &mut record)?;
        record.truncate(len);
        (self.stored, self.next, self.record) = (Some(stored), self.next + 1, Cursor::new(record));
        Ok(())
    }
}

impl<R: BufRead> Read for RecordReader<R> {
    fn read(&mut self, out: &mut [u8]) -> io::Result<usize> {
        if self.record.fill_buf()?.is_empty()
            && let Some(stored) = self.stored.take()
        {
            self.next_record(stored)?;
        }
        self.record.read(out)
    }
}

/// A preallocated log ends with zeros. Data after them means that something before it was lost.
pub(crate) fn expect_zeros(mut stored: impl BufRead) -> io::Result<()> {
    loop {
        let len = match stored.fill_buf()? {
            [] => return Ok(()),
            bytes if bytes.iter().all(|byte| *byte == 0) => bytes.len(),
            _ => return Err(damaged()),
        };
        stored.consume(len);
    }
}
