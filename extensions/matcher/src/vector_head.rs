//! The classifier over an encoder's vectors, with 8-bit weights.

use crate::svm::{self, Row};
use crate::{Embedder, Error};

pub(crate) const DIMENSIONS_MAX: usize = 4096;
/// An encoder is crowded if unrelated texts have this similarity on average, as with the E5 models.
const CROWDED_SIMILARITY: f32 = 0.5;

#[derive(Clone, Debug, PartialEq)]
pub(crate) struct VectorHead {
    pub encoder_hash: String,
    /// Subtracted from every vector: the mean of the off-topic texts for a crowded encoder, and otherwise zeros.
    pub center: Vec<f32>,
    /// For each class, the factor of its weights.
    pub scales: Vec<f32>,
    /// One row per class.
    pub weights: Vec<i8>,
}

impl VectorHead {
    /// Returns an empty head and the centered vectors of `texts`. Texts from index `phrasings` on are off topic.
    pub fn prepare(embed: &dyn Embedder, texts: &[&str], phrasings: usize) -> Result<(Self, Vec<Vec<f32>>), Error> {
        let vectors = texts.iter().map(|text| embed.encode(text)).collect::<Result<Vec<_>, _>>()?;
        let off_topic = &vectors[phrasings..];
        let mut center = vec![0.0; off_topic[0].len()];
        if !(1..=DIMENSIONS_MAX).contains(&center.len()) {
            return Err(Error::Encoder(format!("its vectors must have 1 to {DIMENSIONS_MAX} dimensions")));
        }
        for vector in off_topic {
            vector.add_to(&mut center, 1.0 / off_topic.len() as f32);
        }
        if svm::dot(&center, &center) < CROWDED_SIMILARITY {
            center.fill(0.0);
        }
        let head = Self { encoder_hash: embed.hash().to_owned(), center, scales: Vec::new(), weights: Vec::new() };
        let rows = vectors.into_iter().map(|vector| head.centered(vector)).collect::<Result<_, _>>()?;
        Ok((head, rows))
    }

    /// Adds the next class.
    pub fn push(&mut self, weights: &[f32]) {
        let scale = weights.iter().fold(f32::MIN_POSITIVE, |largest, weight| largest.max(weight.abs())) / 127.0;
        self.scales.push(scale);
        self.weights.extend(weights.iter().map(|weight| (weight / scale).round() as i8));
    }

    /// Returns `None` if `embed` fails or is not the encoder that was used for training.
    pub fn scores(&self, text: &str, embed: &dyn Embedder) -> Option<Vec<f32>> {
        if embed.hash() != self.encoder_hash {
            return None;
        }
        let vector = self.centered(embed.encode(text).ok()?).ok()?;
        let rows = self.weights.chunks_exact(self.center.len());
        Some(rows.zip(&self.scales).map(|(row, scale)| svm::dot(row, &vector) * scale).collect())
    }

    fn centered(&self, mut vector: Vec<f32>) -> Result<Vec<f32>, Error> {
        if vector.len() != self.center.len() || !svm::dot(&vector, &vector).is_finite() {
            return Err(Error::Encoder("it returned an invalid vector".to_owned()));
        }
        self.center.add_to(&mut vector, -1.0);
        let length = svm::dot(&vector, &vector).sqrt().max(1e-6);
        vector.iter_mut().for_each(|value| *value /= length);
        Ok(vector)
    }
}
