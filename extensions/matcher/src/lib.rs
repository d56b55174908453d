//! Finds the knowledge base entry that answers a question.
//!
//! A [`Model`] has one linear classifier over words and, if it was trained with an encoder, a second one over the
//! encoder's vectors. The same classes and vectors always produce the same model. Everything runs on the calling thread.

#[cfg(not(target_arch = "wasm32"))]
mod unicode;

mod sort;
mod text;

mod features;

#[cfg(not(target_arch = "wasm32"))]
mod budget;
mod negatives;
mod svm;
mod train;

mod vector_head;
mod word_head;

mod model;
mod suggest;

#[cfg(not(target_arch = "wasm32"))]
mod document;
#[cfg(not(target_arch = "wasm32"))]
mod entry_index;
#[cfg(not(target_arch = "wasm32"))]
mod passage_vectors;
#[cfg(not(target_arch = "wasm32"))]
mod ranker;
#[cfg(not(target_arch = "wasm32"))]
mod sections;
#[cfg(not(target_arch = "wasm32"))]
mod subject;
#[cfg(not(target_arch = "wasm32"))]
mod terms;

mod file;
#[cfg(not(target_arch = "wasm32"))]
mod vector_cache;

#[cfg(not(target_arch = "wasm32"))]
mod evaluation;

#[cfg(not(target_arch = "wasm32"))]
pub mod cli;

// Clippy checks this module on every target.
#[cfg(any(target_arch = "wasm32", clippy))]
#[cfg_attr(clippy, allow(dead_code))]
mod browser;
#[cfg(target_arch = "wasm32")]
use browser as unicode;

#[cfg(not(target_arch = "wasm32"))]
pub use budget::{first_phrasings, training_chars};
#[cfg(not(target_arch = "wasm32"))]
pub use document::Document;
#[cfg(not(target_arch = "wasm32"))]
pub use entry_index::EntryIndex;
#[cfg(not(target_arch = "wasm32"))]
pub use evaluation::{Confusion, Question, Report, ThresholdRow, cross_validate, evaluate};
pub use file::MODEL_BYTES_MAX;
pub use model::{DEFAULT_THRESHOLD, Match, Model, Passage, Ranking};
#[cfg(not(target_arch = "wasm32"))]
pub use passage_vectors::PassageVectors;
#[cfg(not(target_arch = "wasm32"))]
pub use ranker::{Ranked, Ranker, Scope};
pub use suggest::{Suggester, Suggestion};
pub use text::normalize;
#[cfg(not(target_arch = "wasm32"))]
pub use vector_cache::VectorCache;

/// An entry and the ways to ask for it. A class without phrasings never matches.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Class {
    pub name: String,
    pub phrasings: Vec<String>,
}

/// A source of sentence vectors.
pub trait Embedder {
    /// Identifies the encoder. Vectors are comparable only if their encoders have the same hash.
    fn hash(&self) -> &str;

    /// Returns the text's vector, scaled to length 1.
    fn encode(&self, text: &str) -> Result<Vec<f32>, Error>;
}

#[cfg(not(target_arch = "wasm32"))]
impl Embedder for encoder::Encoder {
    fn hash(&self) -> &str {
        self.hash()
    }

    fn encode(&self, text: &str) -> Result<Vec<f32>, Error> {
        self.encode(text).map_err(|error| Error::Encoder(error.to_string()))
    }
}

#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error("too many {what}: the limit is {limit}; split the knowledge base between several bots")]
    TooMany { what: &'static str, limit: usize },
    #[error("the encoder failed: {0}")]
    Encoder(String),
    #[error("the model is larger than {} MiB; train it with fewer entries or phrasings", MODEL_BYTES_MAX >> 20)]
    ModelTooLarge,
    #[error("this is not a model file; create one with `everdesk knowledge train`")]
    NotAModel,
    #[error("the model file has format version {0}, which this release cannot read; train it again with this release")]
    Version(u32),
    #[error("the model file is damaged ({0}); copy it again or train a new one")]
    Damaged(&'static str),
}
