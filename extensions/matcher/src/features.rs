//! Turns normalized text into a sparse TF-IDF vector of units, pairs of units and runs of letters.
//!
//! Model files store features by hash, so any change to the features needs a new file version.

use std::collections::HashMap;

use xxhash_rust::xxh3::xxh3_64_with_seed;

use crate::sort;
use crate::text::{self, Role, Unit};

/// The most features in a model. Beyond it, the rarest are dropped.
const FEATURES_MAX: usize = 1_000_000;
/// A Han character has two features and an English word about fifteen, which would dominate mixed text.
const HAN_WEIGHT: f32 = 2.0;
/// The weight of a whole unit, compared with a pair or a run of letters.
const UNIT_WEIGHT: f32 = 2.0;
const COURTESY_WEIGHT: f32 = 0.15;
/// A small knowledge base has too few phrasings for IDF to find the function words, so they start with a lower weight.
/// It rises with the number of texts.
const FUNCTION_WEIGHT_MIN: f32 = 0.5;
const FUNCTION_WEIGHT_PER_TEXT: f32 = 0.0007;
const FUNCTION_WEIGHT_MAX: f32 = 0.9;
/// Lengths of the words in which a typo is corrected. Shorter words are too often one letter away from another word.
const TYPO_LETTERS: std::ops::RangeInclusive<usize> = 5..=20;

/// Feature indexes in ascending order, with their values.
pub(crate) type Sparse = Vec<(u32, f32)>;

#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Vocabulary {
    /// In ascending order. A feature's index is its position here.
    pub hashes: Vec<u32>,
    pub idf: Vec<f32>,
    pub unknown_idf: f32,
    pub function_weight: f32,
}

impl Vocabulary {
    pub fn build<'a>(normalized: impl Iterator<Item = &'a str>) -> Self {
        let mut counts = HashMap::<u32, u32>::new();
        let mut texts = 0;
        for text in normalized {
            texts += 1;
            for (hash, _) in extract(&text::units(text), 1.0) {
                *counts.entry(hash).or_default() += 1;
            }
        }
        let mut counts: Vec<_> = counts.into_iter().collect();
        sort::unstable(&mut counts, |a, b| b.1.cmp(&a.1).then(a.0.cmp(&b.0)));
        counts.truncate(FEATURES_MAX);
        sort::unstable(&mut counts, Ord::cmp);
        let idf = |count: u32| one_plus_ln(f64::from(1 + texts) / f64::from(1 + count));
        Self {
            hashes: counts.iter().map(|&(hash, _)| hash).collect(),
            idf: counts.iter().map(|&(_, count)| idf(count)).collect(),
            unknown_idf: idf(0),
            function_weight: (FUNCTION_WEIGHT_MIN + FUNCTION_WEIGHT_PER_TEXT * texts as f32).min(FUNCTION_WEIGHT_MAX),
        }
    }

    /// Unknown features count when the vector is scaled to length 1, so a mostly unknown text gets low scores.
    pub fn vectorize(&self, normalized: &str) -> Sparse {
        let mut units = text::units(normalized);
        let corrections: Vec<_> = units.iter().map(|unit| self.correct_typo(unit)).collect();
        for (unit, correction) in units.iter_mut().zip(&corrections) {
            if let Some(word) = correction {
                *unit = Unit { text: word, role: text::units(word)[0].role };
            }
        }
        let mut vector = Sparse::new();
        let mut squares = 0.0;
        for (hash, weight) in extract(&units, self.function_weight) {
            let index = self.hashes.binary_search(&hash).ok();
            let value = weight * index.map_or(self.unknown_idf, |index| self.idf[index]);
            squares += value * value;
            vector.extend(index.map(|index| (index as u32, value)));
        }
        let length = f32::sqrt(squares);
        vector.iter_mut().for_each(|(_, value)| *value /= length);
        vector.shrink_to_fit();
        vector
    }

    /// For an unknown word, returns the most common known word that is one edit away and starts with the same letter.
    fn correct_typo(&self, unit: &Unit<'_>) -> Option<String> {
        let word = unit.text.as_bytes();
        let find = |word: &[u8]| self.hashes.binary_search(&hash(Kind::Unit, word)).ok();
        let is_plain = TYPO_LETTERS.contains(&word.len()) && word.iter().all(u8::is_ascii_lowercase);
        if !is_plain || unit.role != Role::Content || find(word).is_some() {
            return None;
        }
        let mut best: Option<(f32, Vec<u8>)> = None;
        let mut candidate = Vec::new();
        let mut consider = |at: usize, removed: usize, inserted: &[u8]| {
            let Some(rest) = word.get(at + removed..) else { return };
            candidate.clear();
            candidate.extend(word[..at].iter().chain(inserted).chain(rest));
            if let Some(index) = find(&candidate)
                && best.as_ref().is_none_or(|(idf, _)| self.idf[index] < *idf)
            {
                best = Some((self.idf[index], candidate.clone()));
            }
        };
        for at in 1..=word.len() {
            consider(at, 1, &[]);
            if let Some(&[first, second]) = word.get(at..at + 2) {
                consider(at, 2, &[second, first]);
            }
            for letter in b'a'..=b'z' {
                consider(at, 0, &[letter]);
                consider(at, 1, &[letter]);
            }
        }
        String::from_utf8(best?.1).ok()
    }
}

pub(crate) fn similarity(a: &Sparse, b: &Sparse) -> f32 {
    let (mut i, mut j, mut sum) = (0, 0, 0.0);
    while let (Some(&(left, x)), Some(&(right, y))) = (a.get(i), b.get(j)) {
        if left == right {
            sum += x * y;
        }
        i += usize::from(left <= right);
        j += usize::from(right <= left);
    }
    sum
}

enum Kind {
    Unit,
    Pair,
    Letters,
}

fn hash(kind: Kind, bytes: &[u8]) -> u32 {
    xxh3_64_with_seed(bytes, kind as u64) as u32
}

/// Returns each feature's hash, in ascending order, and its weight in the text.
fn extract(units: &[Unit<'_>], function_weight: f32) -> Vec<(u32, f32)> {
    let mut found = Vec::new();
    let mut previous: Option<(&str, f32)> = None;
    for unit in units {
        let weight = match unit.role {
            Role::Content => 1.0,
            Role::Function => function_weight,
            Role::Courtesy => COURTESY_WEIGHT,
        };
        let weight = if unit.text.starts_with(text::is_han_or_kana) { weight * HAN_WEIGHT } else { weight };
        found.push((hash(Kind::Unit, unit.text.as_bytes()), weight * UNIT_WEIGHT));
        if let Some((text, other)) = previous.replace((unit.text, weight)) {
            found.push((hash(Kind::Pair, [text, unit.text].join(" ").as_bytes()), (weight * other).sqrt()));
        }
        // The digits of an order number would outweigh the rest of the question.
        if unit.text.starts_with(text::is_single_char_unit) || unit.text.bytes().filter(u8::is_ascii_digit).count() > 3
        {
            continue;
        }
        let padded = format!(" {} ", unit.text);
        let bounds: Vec<_> = padded.char_indices().map(|(at, _)| at).chain([padded.len()]).collect();
        // A long word has more runs, so each weighs less.
        let weight = weight * (8.0 / bounds.len() as f32).sqrt();
        for letters in 2..=4 {
            let runs = bounds.windows(letters + 1).map(|run| &padded.as_bytes()[run[0]..run[letters]]);
            found.extend(runs.map(|run| (hash(Kind::Letters, run), weight)));
        }
    }
    sort::unstable(&mut found, |a, b| a.0.cmp(&b.0).then(b.1.total_cmp(&a.1)));
    let merge = |same: &[(u32, f32)]| {
        let (hash, heaviest) = same[0];
        let count = same.iter().map(|(_, weight)| weight / heaviest).sum::<f32>();
        (hash, heaviest * one_plus_ln(count.into()))
    };
    found.chunk_by(|a, b| a.0 == b.0).map(merge).collect()
}

/// Computed in `f64`, so that the last-digit differences between math libraries are rounded away.
fn one_plus_ln(value: f64) -> f32 {
    (1.0 + value.ln()) as f32
}
