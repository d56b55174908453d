//! Trains one class against the rest: a linear SVM with squared hinge loss, by dual coordinate descent.
//!
//! The class's own phrasings should score at least 1 and all others at most 0. There is no bias, so a question that
//! shares nothing with a class scores 0, however few classes there are.

use crate::features::Sparse;

const PASSES: usize = 10;

/// A feature vector with a length of at most 1.
pub(crate) trait Row {
    fn dot(&self, weights: &[f32]) -> f32;
    fn add_to(&self, weights: &mut [f32], factor: f32);
}

pub(crate) struct Example<'a, R> {
    pub row: &'a R,
    pub is_positive: bool,
    /// The SVM's C: the weight of an error on this example.
    pub cost: f32,
}

/// Adds the solution to `weights`, which must be all zeros.
pub(crate) fn fit<R: Row>(examples: &[Example<'_, R>], weights: &mut [f32]) {
    let mut alphas = vec![0.0f32; examples.len()];
    let mut order: Vec<usize> = (0..examples.len()).collect();
    let mut random = fastrand::Rng::with_seed(0);
    for _ in 0..PASSES {
        // `Rng::shuffle` gives another order on 32-bit targets, such as the browser.
        for last in 1..order.len() {
            order.swap(last, random.u64(..=last as u64) as usize);
        }
        for &index in &order {
            let Example { row, is_positive, cost } = examples[index];
            let (sign, target) = if is_positive { (1.0, 1.0) } else { (-1.0, 0.0) };
            let ridge = 0.5 / cost;
            let gradient = sign * row.dot(weights) - target + ridge * alphas[index];
            let alpha = (alphas[index] - gradient / (1.0 + ridge)).max(0.0);
            if alpha != alphas[index] {
                row.add_to(weights, sign * (alpha - alphas[index]));
                alphas[index] = alpha;
            }
        }
    }
}

impl Row for Sparse {
    fn dot(&self, weights: &[f32]) -> f32 {
        self.iter().map(|&(index, value)| weights[index as usize] * value).sum()
    }

    fn add_to(&self, weights: &mut [f32], factor: f32) {
        for &(index, value) in self {
            weights[index as usize] += factor * value;
        }
    }
}

impl Row for Vec<f32> {
    fn dot(&self, weights: &[f32]) -> f32 {
        dot(self, weights)
    }

    fn add_to(&self, weights: &mut [f32], factor: f32) {
        for (weight, value) in weights.iter_mut().zip(self) {
            *weight += factor * value;
        }
    }
}

/// Sums in 16 fixed lanes, which the compiler vectorizes without changing the result.
pub(crate) fn dot<T: Copy + Into<f32>>(a: &[T], b: &[f32]) -> f32 {
    let ((a_chunks, a_rest), (b_chunks, b_rest)) = (a.as_chunks::<16>(), b.as_chunks::<16>());
    let mut lanes = [0.0f32; 16];
    for (a, b) in a_chunks.iter().zip(b_chunks) {
        for lane in 0..16 {
            lanes[lane] += a[lane].into() * b[lane];
        }
    }
    lanes.iter().sum::<f32>() + a_rest.iter().zip(b_rest).map(|(&a, b)| a.into() * b).sum::<f32>()
}
