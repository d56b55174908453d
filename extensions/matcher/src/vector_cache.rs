//! Keeps the vectors of phrasings on disk, so that training after an edit encodes only the new texts.
//!
//! The file has an XXH3 checksum seeded by the encoder's hash, the number of dimensions, and then each text's hash and
//! vector. Vectors are stored unrounded, so a model is the same with and without the cache.

use std::cell::RefCell;
use std::collections::{BTreeMap, HashMap};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use parking_lot::Mutex;
use xxhash_rust::xxh3::{xxh3_64, xxh3_64_with_seed, xxh3_128};

use crate::{Embedder, Error};

/// A larger file is ignored. This is room for 500,000 vectors of 1,024 dimensions.
const FILE_BYTES_MAX: u64 = 2 << 30;

/// Use it for training only: it keeps the vector of every text until it is dropped.
pub struct VectorCache {
    file: PathBuf,
    encoder: Arc<dyn Embedder + Send + Sync>,
    vectors: Mutex<BTreeMap<u128, Cached>>,
}

struct Cached {
    vector: Vec<f32>,
    is_used: bool,
}

impl VectorCache {
    /// Starts empty if the file is missing, damaged or from another encoder.
    pub fn open(file: &Path, encoder: Arc<dyn Embedder + Send + Sync>) -> Self {
        let vectors = read(file, encoder.hash()).unwrap_or_default();
        Self { file: file.to_owned(), encoder, vectors: Mutex::new(vectors) }
    }

    /// Replaces the file atomically with the vectors that were used since `open`, creating its directory if needed.
    pub fn save(&self) -> io::Result<()> {
        let mut body = Vec::new();
        for (hash, cached) in self.vectors.lock().iter().filter(|(_, cached)| cached.is_used) {
            if body.is_empty() {
                body.extend((cached.vector.len() as u32).to_le_bytes());
            }
            body.extend(hash.to_le_bytes());
            body.extend(cached.vector.iter().flat_map(|value| value.to_le_bytes()));
        }
        let directory = self.file.parent().filter(|parent| parent != &Path::new("")).unwrap_or(Path::new("."));
        std::fs::create_dir_all(directory)?;
        body.splice(..0, checksum(&body, self.encoder.hash()));
        at_rest::write(&self.file, &body)
    }
}

impl Embedder for VectorCache {
    fn hash(&self) -> &str {
        self.encoder.hash()
    }

    fn encode(&self, text: &str) -> Result<Vec<f32>, Error> {
        let hash = xxh3_128(text.as_bytes());
        if let Some(cached) = self.vectors.lock().get_mut(&hash) {
            cached.is_used = true;
            return Ok(cached.vector.clone());
        }
        let vector = self.encoder.encode(text)?;
        self.vectors.lock().insert(hash, Cached { vector: vector.clone(), is_used: true });
        Ok(vector)
    }
}

/// Encodes each text once, and keeps its vector only in memory.
pub(crate) struct CachingEmbedder<'a> {
    embed: &'a dyn Embedder,
    vectors: RefCell<HashMap<String, Vec<f32>>>,
}

impl<'a> CachingEmbedder<'a> {
    pub fn new(embed: &'a dyn Embedder) -> Self {
        Self { embed, vectors: RefCell::default() }
    }
}

impl Embedder for CachingEmbedder<'_> {
    fn hash(&self) -> &str {
        self.embed.hash()
    }

    fn encode(&self, text: &str) -> Result<Vec<f32>, Error> {
        if let Some(vector) = self.vectors.borrow().get(text) {
            return Ok(vector.clone());
        }
        let vector = self.embed.encode(text)?;
        self.vectors.borrow_mut().insert(text.to_owned(), vector.clone());
        Ok(vector)
    }
}

fn read(file: &Path, encoder_hash: &str) -> Option<BTreeMap<u128, Cached>> {
    if file.metadata().ok()?.len() > FILE_BYTES_MAX {
        return None;
    }
    let bytes = at_rest::read(file).ok()?;
    let (stored, body) = bytes.split_first_chunk()?;
    if *stored != checksum(body, encoder_hash) {
        return None;
    }
    let (dimensions, records) = body.split_first_chunk()?;
    let records = records.chunks_exact(16 + 4 * u32::from_le_bytes(*dimensions) as usize);
    records
        .map(|record| {
            let (hash, values) = record.split_first_chunk()?;
            let vector = values.as_chunks().0.iter().copied().map(f32::from_le_bytes).collect();
            Some((u128::from_le_bytes(*hash), Cached { vector, is_used: false }))
        })
        .collect()
}

fn checksum(body: &[u8], encoder_hash: &str) -> [u8; 8] {
    xxh3_64_with_seed(body, xxh3_64(encoder_hash.as_bytes())).to_le_bytes()
}
