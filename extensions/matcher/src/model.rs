//! A trained model, and how it ranks the classes for a question.

use crate::vector_head::VectorHead;
use crate::word_head::WordHead;
use crate::{Embedder, sort, text};

pub const DEFAULT_THRESHOLD: f32 = 0.3;

/// The encoder runs only if the word classifier is unsure, so its score counts a little more.
const ENCODER_SHARE: f32 = 0.6;
const MATCHES_MAX: usize = 10;
pub(crate) const SUGGESTIONS_MAX: usize = 3;
/// A suggestion needs this score, and this share of the best score.
pub(crate) const SUGGESTION_SCORE_MIN: f32 = 0.15;
const SUGGESTION_SHARE_MIN: f32 = 0.3;

#[derive(Clone, Debug, PartialEq)]
pub struct Model {
    pub(crate) classes: Vec<String>,
    pub(crate) threshold: f32,
    /// The hash of each normalized phrasing and its class, in ascending order.
    pub(crate) exact: Vec<(u64, u16)>,
    pub(crate) words: WordHead,
    pub(crate) vectors: Option<VectorHead>,
}

#[derive(Clone, Debug, Default, PartialEq)]
pub struct Ranking {
    /// Up to 10, best first. Empty if the question has nothing in common with any class.
    pub matches: Vec<Match>,
    /// From 0 to 1: how far the best match is ahead. It is not a probability.
    pub confidence: f32,
    pub used_encoder: bool,
    /// Whether the question equals a phrasing of the first match, and no other entry has a claim to it.
    pub is_exact: bool,
    /// Whether the matches are the same question on different pages, so that the visitor must choose one.
    pub is_tied: bool,
    /// The passages that are closest to the question, best first, also of entries without phrasings.
    pub passages: Vec<Passage>,
}

#[derive(Clone, Debug, PartialEq)]
pub struct Passage {
    pub entry: String,
    /// Its bytes in the entry's answer.
    pub range: std::ops::Range<usize>,
}

#[derive(Clone, Debug, PartialEq)]
pub struct Match {
    pub name: String,
    /// From 0 to 1.
    pub score: f32,
}

impl Model {
    /// Ranks the classes by the first 1,000 characters of `text`.
    ///
    /// The encoder runs only if the confidence of the word classifier is below `threshold`.
    /// If it fails, or is not the one that the model was trained with, only the word classifier is used.
    pub fn rank(&self, text: &str, threshold: f32, embed: Option<&dyn Embedder>) -> Ranking {
        let (scores, used_encoder) = self.scores(text, threshold, embed);
        self.ranking(&scores, used_encoder)
    }

    /// Each class's score, and whether the encoder was used. An exact match is infinite.
    pub(crate) fn scores(&self, text: &str, threshold: f32, embed: Option<&dyn Embedder>) -> (Vec<f32>, bool) {
        let key = text::key(text);
        if key.is_empty() {
            return (vec![0.0; self.classes.len()], false);
        }
        let mut scores = self.words.scores(&key, self.classes.len());
        if let Some(class) = self.exact_match(&key, &scores) {
            scores[class] = f32::INFINITY;
            return (scores, false);
        }
        let encoder = self.vectors.as_ref().zip(embed);
        let encoder = encoder.filter(|_| self.ranking(&scores, false).answer(threshold).is_none());
        let Some(by_vector) = encoder.and_then(|(head, embed)| head.scores(text::truncate(text), embed)) else {
            return (scores, false);
        };
        for (score, other) in scores.iter_mut().zip(by_vector) {
            *score = (1.0 - ENCODER_SHARE) * *score + ENCODER_SHARE * other;
        }
        (scores, true)
    }

    pub fn classes(&self) -> &[String] {
        &self.classes
    }

    /// The threshold that is saved in the model file.
    pub fn threshold(&self) -> f32 {
        self.threshold
    }

    /// Sets the threshold, clamped to the range from 0 to 1. NaN sets the default.
    pub fn set_threshold(&mut self, threshold: f32) {
        self.threshold = if threshold.is_nan() { DEFAULT_THRESHOLD } else { threshold.clamp(0.0, 1.0) };
    }

    /// The hash of the encoder that the model was trained with, if any.
    pub fn encoder_hash(&self) -> Option<&str> {
        self.vectors.as_ref().map(|head| head.encoder_hash.as_str())
    }

    /// If several classes have the phrasing, the one with the highest score wins.
    fn exact_match(&self, key: &str, scores: &[f32]) -> Option<usize> {
        let hash = exact_hash(key);
        let from = &self.exact[self.exact.partition_point(|&(other, _)| other < hash)..];
        let classes = from.iter().take_while(|&&(other, _)| other == hash).map(|&(_, class)| usize::from(class));
        classes.min_by(|&a, &b| scores[b].total_cmp(&scores[a]))
    }

    pub(crate) fn ranking(&self, scores: &[f32], used_encoder: bool) -> Ranking {
        let mut best: Vec<_> = scores.iter().copied().enumerate().filter(|&(_, score)| score > 0.0).collect();
        let order = |a: &(usize, f32), b: &(usize, f32)| b.1.total_cmp(&a.1).then(a.0.cmp(&b.0));
        sort::keep_top_n(&mut best, MATCHES_MAX, order);
        sort::unstable(&mut best, order);
        let score = |place: usize| best.get(place).map_or(0.0, |&(_, score)| score);
        // `best - second / 2` on an SVM's usual scale of -1 to 1.
        let confidence = (2.0 * score(0) - score(1).min(1.0) - 0.5).clamp(0.0, 1.0);
        let matches =
            best.iter().map(|&(class, score)| Match { name: self.classes[class].clone(), score: score.min(1.0) });
        Ranking {
            matches: matches.collect(),
            confidence,
            used_encoder,
            is_exact: score(0).is_infinite(),
            ..Ranking::default()
        }
    }
}

impl Ranking {
    /// The best match, if there is one and the confidence reaches `threshold`.
    pub fn answer(&self, threshold: f32) -> Option<&Match> {
        self.matches.first().filter(|_| self.confidence >= threshold)
    }

    /// Up to three matches that are worth offering as suggestions.
    pub fn plausible_matches(&self) -> &[Match] {
        let best = self.matches.first().map_or(0.0, |best| best.score);
        let floor = SUGGESTION_SCORE_MIN.max(best * SUGGESTION_SHARE_MIN);
        let count = self.matches.iter().take(SUGGESTIONS_MAX).take_while(|found| found.score >= floor).count();
        &self.matches[..count]
    }
}

pub(crate) fn exact_hash(key: &str) -> u64 {
    xxhash_rust::xxh3::xxh3_64(key.as_bytes())
}
