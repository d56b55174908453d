//! Applies SentencePiece's precompiled normalization rules, which are usually NFKC with a few exceptions.
//! The format is the trie's size in bytes, a double-array trie of 32-bit units, and NUL-terminated replacements.

use base64ct::{Base64, Encoding};
use unicode_segmentation::UnicodeSegmentation;

/// Longer graphemes are replaced character by character, as in Hugging Face's tokenizers.
const GRAPHEME_BYTES_MAX: usize = 5;
const REPLACEMENT_BYTES_MAX: usize = 256;

pub struct CharsMap {
    units: Vec<u32>,
    replacements: String,
}

impl CharsMap {
    pub fn parse(base64: &str) -> Option<CharsMap> {
        let bytes = Base64::decode_vec(base64).ok()?;
        let (trie_bytes, rest) = bytes.split_first_chunk()?;
        let (trie, replacements) = rest.split_at_checked(u32::from_le_bytes(*trie_bytes) as usize)?;
        let units = trie.as_chunks().0.iter().map(|unit| u32::from_le_bytes(*unit)).collect();
        let replacements = String::from_utf8(replacements.to_vec()).ok()?;
        let is_valid = replacements.split('\0').all(|text| text.len() <= REPLACEMENT_BYTES_MAX);
        is_valid.then_some(CharsMap { units, replacements })
    }

    pub fn apply(&self, text: &str) -> String {
        let mut normalized = String::with_capacity(text.len());
        for grapheme in text.graphemes(true) {
            match self.replacement(grapheme).filter(|_| grapheme.len() <= GRAPHEME_BYTES_MAX) {
                Some(replacement) => normalized.push_str(replacement),
                None => normalized.extend(grapheme.split_inclusive(|_| true).map(|c| self.replacement(c).unwrap_or(c))),
            }
        }
        normalized
    }

    /// Returns the replacement for the shortest prefix of `key` that has one.
    fn replacement(&self, key: &str) -> Option<&str> {
        const IS_VALUE: u32 = 1 << 31;
        const HAS_VALUE: u32 = 1 << 8;
        const HAS_LONG_OFFSET: u32 = 1 << 9;
        let unit_at = |index: u32| self.units.get(index as usize).copied();
        let offset = |unit: u32| (unit >> 10) << if unit & HAS_LONG_OFFSET == 0 { 0 } else { 8 };
        let mut index = offset(unit_at(0)?);
        for byte in key.bytes().map(u32::from).take_while(|byte| *byte != 0) {
            let unit = unit_at(index ^ byte).filter(|unit| unit & (IS_VALUE | 0xff) == byte)?;
            index ^= byte ^ offset(unit);
            if unit & HAS_VALUE != 0 {
                return self.replacements.get((unit_at(index)? & !IS_VALUE) as usize..)?.split('\0').next();
            }
        }
        None
    }
}
