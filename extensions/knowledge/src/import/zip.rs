//! Unpacks parts of a ZIP archive in memory.
//! Invariant: all reads together unpack at most `EXPANDED_BYTES_MAX`, whatever sizes the archive declares.
//!
//! The `zip` crate (9.10) is not used, because it cannot limit the entries or extra fields that it loads on opening.
//! It keeps 40 bytes for each empty extra field of 4 bytes, so a hostile file of 16 MiB takes 160 MiB before any check.

use super::{EXPANDED_BYTES_MAX, ImportError, Result, too_large};
use flate2::bufread::DeflateDecoder;
use std::collections::HashMap;
use std::io::Read;

/// Maximum size of the record at the end of an archive, including its comment, in bytes.
const END_BYTES_MAX: usize = 22 + 0xffff;
/// A size or offset with this value is in the ZIP64 field.
const IN_ZIP64: usize = 0xffff_ffff;

pub struct Archive<'a> {
    /// Parts by their name in lower case.
    parts: HashMap<String, Part<'a>>,
    bytes_left: usize,
}

struct Part<'a> {
    compressed: &'a [u8],
    is_deflated: bool,
    size: usize,
    crc: usize,
}

impl<'a> Archive<'a> {
    pub fn open(bytes: &'a [u8]) -> Result<Self> {
        Ok(Self { parts: directory(bytes).ok_or_else(damaged)?, bytes_left: EXPANDED_BYTES_MAX })
    }

    pub fn contains(&self, name: &str) -> bool {
        self.parts.contains_key(&name.to_lowercase())
    }

    /// Returns the text of a part, which is empty if the part does not exist.
    pub fn read(&mut self, name: &str) -> Result<String> {
        let Some(part) = self.parts.get(&name.to_lowercase()) else { return Ok(String::new()) };
        let left = self.bytes_left.checked_sub(part.size.max(part.compressed.len()));
        self.bytes_left = left.ok_or_else(|| too_large(EXPANDED_BYTES_MAX >> 20, "MiB when unpacked"))?;
        let mut bytes = Vec::new();
        if part.is_deflated {
            DeflateDecoder::new(part.compressed)
                .take(part.size as u64)
                .read_to_end(&mut bytes)
                .map_err(|_| damaged())?;
        } else {
            bytes.extend(part.compressed);
        }
        if crc32fast::hash(&bytes) as usize != part.crc {
            return Err(damaged());
        }
        String::from_utf8(bytes).map_err(|_| damaged())
    }
}

pub fn damaged() -> ImportError {
    ImportError::Invalid("the file is damaged or incomplete; open it and save it again as .xlsx, .docx or CSV".into())
}

/// Reads the central directory. The offsets are those of PKWARE's APPNOTE, section 4.3.
fn directory(bytes: &[u8]) -> Option<HashMap<String, Part<'_>>> {
    let number = |at: usize, length: usize| {
        let digits = bytes.get(at..)?.get(..length)?;
        usize::try_from(digits.iter().rev().fold(0, |number, byte| number << 8 | u64::from(*byte))).ok()
    };
    let is_at = |at: usize, signature: &[u8]| bytes.get(at..).is_some_and(|rest| rest.starts_with(signature));
    let end = (0..bytes.len()).rev().take(END_BYTES_MAX).find(|at| is_at(*at, b"PK\x05\x06"))?;
    let mut at = match number(end + 16, 4)? {
        IN_ZIP64 => number(number(end.checked_sub(12)?, 8)?.checked_add(48)?, 8)?,
        start => start,
    };
    let mut parts = HashMap::new();
    while is_at(at, b"PK\x01\x02") && parts.len() <= usize::from(u16::MAX) {
        let name_end = at + 46 + number(at + 28, 2)?;
        let extra_end = name_end + number(at + 30, 2)?;
        let mut values = [number(at + 24, 4)?, number(at + 20, 4)?, number(at + 42, 4)?];
        let mut field = name_end;
        while field < extra_end && number(field, 2)? != 1 {
            field += 4 + number(field + 2, 2)?;
        }
        for (index, value) in values.iter_mut().filter(|value| **value == IN_ZIP64).enumerate() {
            *value = number(field + 4 + 8 * index, 8)?;
        }
        let [size, packed_size, header] = values;
        let header = Some(header).filter(|header| is_at(*header, b"PK\x03\x04"))?;
        let start = header + 30 + number(header + 26, 2)? + number(header + 28, 2)?;
        let compressed = bytes.get(start..)?.get(..packed_size)?;
        let name = String::from_utf8_lossy(bytes.get(at + 46..name_end)?).replace('\\', "/").to_lowercase();
        parts.insert(name, Part { compressed, is_deflated: number(at + 10, 2)? != 0, size, crc: number(at + 16, 4)? });
        at = extra_end + number(at + 32, 2)?;
    }
    Some(parts).filter(|parts| !parts.is_empty())
}
