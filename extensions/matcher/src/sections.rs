//! Ranks the sections of web pages. Their headings say little, so their best passage counts most.

use crate::entry_index::{Query, best_first};
use crate::subject::{self, Choice};
use crate::{DEFAULT_THRESHOLD, EntryIndex, Model, Passage, Ranking};

/// How many passages a ranking returns, in all and from one entry, and how many of each search are fused.
const PASSAGES_MAX: usize = 30;
const ENTRY_PASSAGES_MAX: usize = 3;
const FUSED_MAX: usize = 100;
/// The `k` of reciprocal rank fusion.
const RANK_OFFSET: f32 = 10.0;

const BY_WORDS: Weights = Weights { classifier: 0.18, cover: 0.5, words: 0.32, meaning: 0.0 };
const BY_MEANING: Weights = Weights { classifier: 0.11, cover: 0.3, words: 0.19, meaning: 0.4 };
/// A section with fewer terms is often a slogan, and loses up to this share of its score.
const SHORT_TERMS: f32 = 25.0;
const SHORT_PENALTY: f32 = 0.12;

/// A larger lead over the fourth section adds no confidence, because a small site has few sections on any subject.
const LEAD_MAX: f32 = 0.3;
const UNKNOWN_PENALTY: f32 = 0.4;
const CONFIDENCE_OFFSET: f32 = 0.7;
/// Only the classifier reaches 1, so a threshold of 1 still requires a phrasing.
pub(crate) const CONFIDENCE_MAX: f32 = 0.99;

/// The classifier's scores, and the position of each class in the index.
pub(crate) struct Classes<'a> {
    pub model: &'a Model,
    pub scores: Vec<f32>,
    pub positions: Vec<Option<usize>>,
    pub used_encoder: bool,
}

struct Weights {
    classifier: f32,
    cover: f32,
    words: f32,
    meaning: f32,
}

/// The scores of all passages of an index: BM25, and the cosine if the encoder ran.
pub(crate) struct PassageScores {
    pub by_words: Vec<f32>,
    pub by_meaning: Option<Vec<f32>>,
}

impl PassageScores {
    /// Fuses the ranks of both searches.
    pub fn best(&self, index: &EntryIndex) -> Vec<Passage> {
        let mut fused = vec![0.0; self.by_words.len()];
        for scores in [&self.by_words].into_iter().chain(&self.by_meaning) {
            for (rank, at) in best_first(scores, FUSED_MAX).into_iter().enumerate() {
                fused[at] += 1.0 / (RANK_OFFSET + rank as f32);
            }
        }
        let mut taken = vec![0; index.entries.len()];
        let best = best_first(&fused, 2 * FUSED_MAX).into_iter().map(|at| &index.passages[at]).filter(|passage| {
            taken[passage.entry] += 1;
            taken[passage.entry] <= ENTRY_PASSAGES_MAX
        });
        let best = best.take(PASSAGES_MAX);
        best.map(|it| Passage { entry: index.entries[it.entry].name.clone(), range: it.range.clone() }).collect()
    }
}

/// `pages` are those that the conversation is about, most likely first.
pub(crate) fn rank(classes: &Classes<'_>, query: &Query<'_>, passages: &PassageScores, pages: &[String]) -> Ranking {
    let entries = &query.index.entries;
    let cover = query.cover();
    let mut scores = scores(classes, query, &cover.scores, passages);
    let sendable = || classes.positions.iter().zip(&classes.scores).filter_map(|(at, score)| Some(((*at)?, *score)));
    let exact = sendable().find(|(_, score)| score.is_infinite()).map(|(at, _)| at);
    if exact.is_none() {
        subject::with_longer_name(query).into_iter().for_each(|at| scores[at] = 0.0);
    }
    let by_score = sendable().map(|(at, _)| at).min_by(|a, b| scores[*b].total_cmp(&scores[*a]));
    let Some(best) = exact.or(by_score.filter(|at| scores[*at] > 0.0)) else { return Ranking::default() };

    let Choice { chosen, tied, rejected } = subject::choose(query, best, &scores, pages);
    // The chosen section takes the place of the best one, and the other products' sections are no rivals.
    let top =
        scores.iter().enumerate().filter(|(at, _)| exact.is_some() || *at == best).fold(0.0, |top, it| it.1.max(top));
    rejected.iter().for_each(|at| scores[*at] = 0.0);
    scores[chosen] = top.next_up();

    let is_rival = |at: usize| entries[at].answer_hash != entries[chosen].answer_hash && !tied.contains(&at);
    let rivals: Vec<f32> = (0..scores.len()).map(|at| if is_rival(at) { scores[at] } else { 0.0 }).collect();
    let rivals: Vec<f32> = best_first(&rivals, 3).into_iter().map(|at| scores[at]).collect();
    let lead = |place: usize| (top - rivals.get(place).unwrap_or(&0.0)).min(LEAD_MAX);
    let strength = top + lead(0) + 2.0 * lead(2) - UNKNOWN_PENALTY * cover.unknown;
    let is_exact = exact.is_some() && tied.is_empty() && rejected.is_empty();
    let confidence = match () {
        () if is_exact => 1.0,
        () if cover.words.is_empty() || subject::names_another(query, chosen) => 0.0,
        () if exact.is_some() => CONFIDENCE_MAX,
        () => (strength - CONFIDENCE_OFFSET).clamp(0.0, CONFIDENCE_MAX),
    };

    let is_tied = !tied.is_empty() && confidence >= DEFAULT_THRESHOLD;
    let is_shown =
        |at: &usize| *at == chosen || if is_tied { tied.contains(at) } else { is_rival(*at) || tied.contains(at) };
    let by_class: Vec<f32> =
        classes.positions.iter().map(|at| at.filter(is_shown).map_or(0.0, |at| scores[at])).collect();
    let ranking = classes.model.ranking(&by_class, classes.used_encoder || passages.by_meaning.is_some());
    Ranking { confidence: if tied.is_empty() { confidence } else { 0.0 }, is_exact, is_tied, ..ranking }
}

/// Each entry's score from 0 to 1, by its position.
fn scores(classes: &Classes<'_>, query: &Query<'_>, cover: &[f32], passages: &PassageScores) -> Vec<f32> {
    let index = query.index;
    let weights = if passages.by_meaning.is_some() { BY_MEANING } else { BY_WORDS };
    let by_words = index.best_of(&passages.by_words);
    let mut scores: Vec<f32> =
        cover.iter().zip(by_words).map(|(cover, words)| weights.cover * cover + weights.words * words).collect();
    for (score, meaning) in scores.iter_mut().zip(passages.by_meaning.iter().flat_map(|it| index.best_of(it))) {
        *score += weights.meaning * meaning;
    }
    // An exact match is infinite, and is only one of the sections that have this heading.
    let finite_max = classes.scores.iter().copied().filter(|score| score.is_finite()).fold(0.0, f32::max).min(1.0);
    for (position, score) in classes.positions.iter().zip(&classes.scores) {
        position.iter().for_each(|at| scores[*at] += weights.classifier * score.clamp(0.0, finite_max));
    }
    for (score, entry) in scores.iter_mut().zip(&index.entries) {
        *score *= 1.0 - SHORT_PENALTY * (1.0 - entry.answer_terms / SHORT_TERMS).max(0.0);
    }
    scores
}
