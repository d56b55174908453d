//! Trains a model from classes.
//!
//! Each class is also trained against built-in small talk, so that a knowledge base with one entry still has examples
//! of what that entry does not answer.

use std::collections::HashSet;
use std::ops::Range;

use crate::features::{self, Sparse, Vocabulary};
use crate::model::{DEFAULT_THRESHOLD, Model, exact_hash};
use crate::negatives::NegativeSampler;
use crate::svm::{self, Example};
use crate::vector_head::VectorHead;
use crate::word_head::{self, WordHead};
use crate::{Class, Embedder, Error, MODEL_BYTES_MAX, sort, text};

pub(crate) const CLASSES_MAX: usize = 20_000;
const PHRASINGS_MAX: usize = 500_000;
/// The most word weights in a model, at 4 bytes each.
const WEIGHTS_MAX: usize = 5_000_000;

/// A class with fewer phrasings than this gives each of them more weight, so that larger classes do not outweigh it.
const CLASS_COST_MIN: f32 = 5.0;

const OFF_TOPIC: &str = include_str!("../data/off-topic.txt");
/// An off-topic text that is this similar to a phrasing is on topic for that class, as "hello" is for a greeting.
const ON_TOPIC_WORD_SIMILARITY: f32 = 0.5;
const ON_TOPIC_VECTOR_SIMILARITY: f32 = 0.6;

impl Model {
    /// Trains a model. With `embed`, every phrasing is encoded once; pass a [`crate::VectorCache`] to reuse vectors.
    pub fn train(classes: &[Class], embed: Option<&dyn Embedder>) -> Result<Self, Error> {
        let model = Training::new(classes, embed)?.finish();
        if model.to_bytes().len() > MODEL_BYTES_MAX {
            return Err(Error::ModelTooLarge);
        }
        Ok(model)
    }
}

/// Trains one class at a time, so that a browser can handle input in between.
pub(crate) struct Training<'a> {
    pub classes: &'a [Class],
    texts: Texts<'a>,
    vocabulary: Vocabulary,
    rows: Vec<Sparse>,
    vectors: Option<(VectorHead, Vec<Vec<f32>>)>,
    negatives: NegativeSampler,
    scratch: Vec<f32>,
    /// One item for each class that is trained.
    word_weights: Vec<Vec<(u32, i16)>>,
}

impl<'a> Training<'a> {
    pub fn new(classes: &'a [Class], embed: Option<&dyn Embedder>) -> Result<Self, Error> {
        let texts = Texts::collect(classes)?;
        let vocabulary = Vocabulary::build(texts.keys.iter().map(String::as_str));
        let rows: Vec<Sparse> = texts.keys.iter().map(|key| vocabulary.vectorize(key)).collect();
        let vectors = embed.map(|embed| VectorHead::prepare(embed, &texts.originals, texts.phrasings)).transpose()?;
        let negatives = NegativeSampler::new(&rows[..texts.phrasings], vocabulary.hashes.len(), classes.len());
        let scratch = vec![0.0; vocabulary.hashes.len()];
        Ok(Self { classes, texts, vocabulary, rows, vectors, negatives, scratch, word_weights: Vec::new() })
    }

    /// Trains the next class. Returns `false` if none is left.
    pub fn step(&mut self) -> bool {
        let Self { classes, texts, rows, vectors, negatives, scratch, word_weights, .. } = self;
        let Some(own) = texts.ranges.get(word_weights.len()) else { return false };
        let others = if own.is_empty() { Vec::new() } else { negatives.choose(&rows[..texts.phrasings], own) };
        let examples =
            texts.examples(rows, own, &others, |a, b| features::similarity(a, b) >= ON_TOPIC_WORD_SIMILARITY);
        svm::fit(&examples, scratch);
        // Half of the weights are shared equally, and half by the number of phrasings.
        let limit = WEIGHTS_MAX / 2 / classes.len() + WEIGHTS_MAX / 2 * own.len() / texts.phrasings.max(1);
        word_weights.push(word_head::take_weights(scratch, &examples, limit));

        if let Some((head, rows)) = vectors {
            let examples = texts.examples(rows, own, &others, |a, b| svm::dot(a, b) >= ON_TOPIC_VECTOR_SIMILARITY);
            let mut weights = vec![0.0; head.center.len()];
            svm::fit(&examples, &mut weights);
            head.push(&weights);
        }
        true
    }

    /// Trains the remaining classes.
    pub fn finish(mut self) -> Model {
        while self.step() {}
        Model {
            classes: self.classes.iter().map(|class| class.name.clone()).collect(),
            threshold: DEFAULT_THRESHOLD,
            exact: self.texts.exact_matches(),
            words: WordHead::new(self.vocabulary, &self.word_weights),
            vectors: self.vectors.map(|(head, _)| head),
        }
    }
}

pub(crate) fn check_counts(classes: &[Class]) -> Result<(), Error> {
    if classes.len() > CLASSES_MAX {
        return Err(Error::TooMany { what: "entries", limit: CLASSES_MAX });
    }
    if classes.iter().map(|class| class.phrasings.len()).sum::<usize>() > PHRASINGS_MAX {
        return Err(Error::TooMany { what: "phrasings", limit: PHRASINGS_MAX });
    }
    Ok(())
}

/// Returns the phrasings that differ after normalization and are not empty, each with its normalized form.
pub(crate) fn distinct_phrasings(class: &Class) -> impl Iterator<Item = (&str, String)> {
    let mut seen = HashSet::new();
    let keyed = class.phrasings.iter().map(|phrasing| (text::truncate(phrasing), text::key(phrasing)));
    keyed.filter(move |(_, key)| !key.is_empty() && seen.insert(exact_hash(key)))
}

/// The phrasings of all classes, followed by the off-topic texts.
struct Texts<'a> {
    originals: Vec<&'a str>,
    keys: Vec<String>,
    /// The positions of each class's phrasings.
    ranges: Vec<Range<usize>>,
    phrasings: usize,
}

impl<'a> Texts<'a> {
    fn collect(classes: &'a [Class]) -> Result<Self, Error> {
        check_counts(classes)?;
        let (mut texts, mut ranges) = (Vec::new(), Vec::new());
        for class in classes {
            let start = texts.len();
            texts.extend(distinct_phrasings(class));
            ranges.push(start..texts.len());
        }
        let phrasings = texts.len();
        texts.extend(OFF_TOPIC.lines().map(|line| (line, text::key(line))));
        let (originals, keys) = texts.into_iter().unzip();
        Ok(Self { originals, keys, ranges, phrasings })
    }

    fn examples<'r, R>(
        &self,
        rows: &'r [R],
        own: &Range<usize>,
        others: &[usize],
        is_similar: impl Fn(&R, &R) -> bool,
    ) -> Vec<Example<'r, R>> {
        let own = &rows[own.clone()];
        let off_topic = rows[self.phrasings..].iter().filter(|row| !own.iter().any(|own| is_similar(own, row)));
        let own_cost = (CLASS_COST_MIN / own.len() as f32).max(1.0);
        let positives = own.iter().map(|row| Example { row, is_positive: true, cost: own_cost });
        let negatives = others.iter().map(|&row| &rows[row]).chain(off_topic);
        positives.chain(negatives.map(|row| Example { row, is_positive: false, cost: 1.0 })).collect()
    }

    fn exact_matches(&self) -> Vec<(u64, u16)> {
        let mut exact = Vec::with_capacity(self.phrasings);
        for (class, range) in self.ranges.iter().enumerate() {
            exact.extend(self.keys[range.clone()].iter().map(|key| (exact_hash(key), class as u16)));
        }
        sort::unstable(&mut exact, Ord::cmp);
        exact
    }
}
