//! The classifier over words. Weights are stored by feature, so a question reads only those of its own features.

use crate::features::{Sparse, Vocabulary};
use crate::sort;
use crate::svm::Example;

/// Weights are stored as multiples of this.
const WEIGHT_STEP: f32 = 1.0 / 4096.0;
/// Smaller weights are dropped.
const WEIGHT_MIN: f32 = 0.005;

#[derive(Clone, Debug, PartialEq)]
pub(crate) struct WordHead {
    pub vocabulary: Vocabulary,
    /// The weights of feature `i` are `weights[starts[i]..starts[i + 1]]`.
    pub starts: Vec<u32>,
    /// A class and its weight.
    pub weights: Vec<(u16, i16)>,
}

impl WordHead {
    /// `by_class` has each class's features and weights.
    pub fn new(vocabulary: Vocabulary, by_class: &[Vec<(u32, i16)>]) -> Self {
        let mut starts = vec![0; vocabulary.hashes.len() + 1];
        for &(feature, _) in by_class.iter().flatten() {
            starts[feature as usize + 1] += 1;
        }
        for feature in 1..starts.len() {
            starts[feature] += starts[feature - 1];
        }
        let mut next = starts.clone();
        let mut weights = vec![(0, 0); by_class.iter().map(Vec::len).sum()];
        for (class, own) in by_class.iter().enumerate() {
            for &(feature, weight) in own {
                weights[next[feature as usize] as usize] = (class as u16, weight);
                next[feature as usize] += 1;
            }
        }
        Self { vocabulary, starts, weights }
    }

    pub fn scores(&self, normalized: &str, classes: usize) -> Vec<f32> {
        let mut scores = vec![0.0; classes];
        for (feature, value) in self.vocabulary.vectorize(normalized) {
            let (start, end) = (self.starts[feature as usize], self.starts[feature as usize + 1]);
            for &(class, weight) in &self.weights[start as usize..end as usize] {
                scores[usize::from(class)] += value * WEIGHT_STEP * f32::from(weight);
            }
        }
        scores
    }
}

/// Returns up to `limit` of the largest weights that training on `examples` left in `scratch`, and zeroes it.
pub(crate) fn take_weights(scratch: &mut [f32], examples: &[Example<'_, Sparse>], limit: usize) -> Vec<(u32, i16)> {
    let mut weights = Vec::new();
    for &(feature, _) in examples.iter().flat_map(|example| example.row) {
        let weight = std::mem::take(&mut scratch[feature as usize]);
        if weight.abs() >= WEIGHT_MIN {
            weights.push((feature, (weight / WEIGHT_STEP).round() as i16));
        }
    }
    sort::unstable(&mut weights, |a, b| b.1.unsigned_abs().cmp(&a.1.unsigned_abs()).then(a.0.cmp(&b.0)));
    weights.truncate(limit);
    weights.shrink_to_fit();
    weights
}
