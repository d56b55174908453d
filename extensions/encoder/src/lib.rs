//! Turns a text into a vector with a BERT model, so that bots can match questions by meaning.
//! Invariant: converting the same source files produces the same bytes, and so the same hash, on every node.

pub mod cli;
mod convert;
mod error;
mod files;
mod folder;
mod onnx_check;
mod progress;
mod runtime;
pub mod testing;
#[cfg(test)]
mod tests;
mod tokenizer;

use std::path::Path;

pub use error::Error;
pub use folder::{MANIFEST, installed_hash};

use folder::Package;
use progress::Progress;
use runtime::Runtime;
use tokenizer::Tokenizer;

/// A text is cut after this many tokens, including the model's start and end tokens.
pub const TOKENS_MAX: usize = 128;
const TEST_SENTENCE: &str = "Where is my order? 我的订单在哪里？";

/// A loaded model with its tokenizer. Several threads can encode at the same time.
pub struct Encoder {
    name: String,
    hash: String,
    dimensions: usize,
    tokenizer: Tokenizer,
    runtime: Runtime,
}

impl Encoder {
    /// Loads a folder that [`cli::install`] wrote, verifies its checksum and encodes a test sentence.
    ///
    /// The first load in a process starts the runtime's loader threads, which inherit the caller's priority.
    /// # Errors
    /// `NotInstalled` if the folder has no manifest. Otherwise the error names the file that cannot be used.
    pub fn load(dir: &Path) -> Result<Encoder, Error> {
        Encoder::from_package(folder::read(dir)?)
    }

    /// Like [`Encoder::load`], but also converts a Hugging Face or ONNX folder in memory. Writes nothing.
    /// # Errors
    /// The folder contains no model, or one that is damaged or unsupported.
    pub fn open(dir: &Path) -> Result<Encoder, Error> {
        Encoder::from_package(convert::from_folder(dir, convert::Precision::Int8, Progress::Hidden)?)
    }

    fn from_package(package: Package) -> Result<Encoder, Error> {
        let tokenizer = Tokenizer::parse(&package.tokenizer)?;
        let runtime = Runtime::load(package.model)?;
        // The longest input and the highest id reveal a model that does not fit its tokenizer.
        let mut ids = tokenizer.encode(&TEST_SENTENCE.repeat(TOKENS_MAX), runtime.tokens_max());
        ids.pop();
        ids.push(tokenizer.highest_id());
        let dimensions = runtime.run(&ids).map_err(|error| Error::TestFailed(Box::new(error)))?.len();
        Ok(Encoder { name: package.name, hash: package.hash, dimensions, tokenizer, runtime })
    }

    /// Returns the mean of the text's token vectors, scaled to length 1.
    ///
    /// Uses one core. Each calling thread starts one worker thread on its first call to `encode`, `load` or `open`, and
    /// blocks while it works. The worker inherits the priority that the caller has then, and ends with the caller.
    /// # Errors
    /// `Run` if the model fails on this text.
    pub fn encode(&self, text: &str) -> Result<Vec<f32>, Error> {
        let vector = self.runtime.run(&self.token_ids(text))?;
        if vector.len() != self.dimensions {
            return Err(Error::Run("the size of its output depends on the text".to_owned()));
        }
        Ok(vector)
    }

    /// Returns the ids that the model receives for a text.
    pub fn token_ids(&self, text: &str) -> Vec<i32> {
        self.tokenizer.encode(text, self.runtime.tokens_max())
    }

    /// Identifies the weights and the tokenizer, as 16 hex digits. Vectors are comparable only if their hashes match.
    pub fn hash(&self) -> &str {
        &self.hash
    }

    /// The model's name on the hub, or the name of the folder that it came from.
    pub fn name(&self) -> &str {
        &self.name
    }

    /// The number of values in a vector.
    pub fn dimensions(&self) -> usize {
        self.dimensions
    }
}

impl std::fmt::Debug for Encoder {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Encoder").field("name", &self.name).field("hash", &self.hash).finish_non_exhaustive()
    }
}
