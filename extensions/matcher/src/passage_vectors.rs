//! The encoder's vectors of a knowledge base's passages, with 8 bits per value.
//! Invariant: a vector is found by its passage's text, so vectors of an older revision never describe a changed passage.

use std::collections::HashMap;

use crate::document::{Document, passage_hash};
use crate::{Embedder, EntryIndex, Error, svm};

/// Limits the memory and the time for encoding. The last passages of long answers are then matched only by words.
const ENCODED_PASSAGES_MAX: usize = 20_000;

pub struct PassageVectors {
    encoder_hash: String,
    /// By [`passage_hash`]: the factor of the values, and the values.
    vectors: HashMap<u64, (f32, Box<[i8]>)>,
}

impl PassageVectors {
    /// The texts to encode: each document's first passage, then each one's second, and so on.
    pub fn texts<'a>(documents: impl IntoIterator<Item = Document<'a>>) -> Vec<String> {
        let documents: Vec<Document<'_>> = documents.into_iter().collect();
        let mut passages = Vec::new();
        for document in &documents {
            passages
                .extend(document.passages().into_iter().enumerate().map(|(number, range)| (number, document, range)));
        }
        passages.sort_by_key(|(number, _, _)| *number);
        passages.into_iter().take(ENCODED_PASSAGES_MAX).map(|(_, document, range)| document.titled(range)).collect()
    }

    /// Pass a [`crate::VectorCache`] to reuse vectors.
    pub fn encode(texts: &[String], embed: &dyn Embedder) -> Result<Self, Error> {
        let mut vectors = HashMap::with_capacity(texts.len());
        for text in texts {
            let vector = embed.encode(text)?;
            let scale = vector.iter().fold(f32::MIN_POSITIVE, |largest, value| largest.max(value.abs())) / 127.0;
            let values = vector.iter().map(|value| (value / scale).round() as i8);
            vectors.insert(passage_hash(text), (scale, values.collect()));
        }
        Ok(Self { encoder_hash: embed.hash().to_owned(), vectors })
    }

    pub fn encoder_hash(&self) -> &str {
        &self.encoder_hash
    }

    /// Each passage's cosine with the question, or 0 if it is not selected or has no vector.
    pub(crate) fn similarities(&self, index: &EntryIndex, selected: &[bool], question: &[f32]) -> Vec<f32> {
        let vectors = index.passages.iter().map(|it| self.vectors.get(&it.hash).filter(|_| selected[it.entry]));
        vectors.map(|found| found.map_or(0.0, |(scale, values)| svm::dot(values, question) * scale)).collect()
    }
}
