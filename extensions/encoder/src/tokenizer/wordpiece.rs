//! BERT's tokenizer: splits a word at punctuation, then repeatedly takes the longest known piece.

use std::collections::HashMap;

use icu_properties::props::GeneralCategoryGroup;

use super::normalizer::category;

/// A longer word becomes the unknown token.
const WORD_CHARS_MAX: usize = 100;

pub struct WordPiece {
    pieces: HashMap<Box<str>, i32>,
    /// The pieces that continue a word, without their marker.
    continuations: HashMap<Box<str>, i32>,
    unknown: i32,
}

impl WordPiece {
    pub fn new(pieces: HashMap<Box<str>, i32>, unknown: i32, continuation_marker: &str) -> WordPiece {
        let continuations =
            pieces.iter().filter_map(|(piece, id)| Some((piece.strip_prefix(continuation_marker)?.into(), *id)));
        WordPiece { continuations: continuations.collect(), pieces, unknown }
    }

    pub fn highest_id(&self) -> i32 {
        self.pieces.values().copied().fold(0, i32::max)
    }

    /// Appends the ids of a text without whitespace.
    pub fn encode(&self, text: &str, ids: &mut Vec<i32>) {
        for part in text.split_inclusive(is_punctuation) {
            let (word, punctuation) = part.split_at(part.trim_end_matches(is_punctuation).len());
            for word in [word, punctuation] {
                ids.extend(self.split(word).unwrap_or_else(|| vec![self.unknown]));
            }
        }
    }

    fn split(&self, mut word: &str) -> Option<Vec<i32>> {
        if word.chars().count() > WORD_CHARS_MAX {
            return None;
        }
        let mut ids = Vec::new();
        while !word.is_empty() {
            let pieces = if ids.is_empty() { &self.pieces } else { &self.continuations };
            let (end, id) = (1..=word.len()).rev().find_map(|end| Some((end, *pieces.get(word.get(..end)?)?)))?;
            ids.push(id);
            word = &word[end..];
        }
        Some(ids)
    }
}

fn is_punctuation(c: char) -> bool {
    c.is_ascii_punctuation() || GeneralCategoryGroup::Punctuation.contains(category(c))
}
