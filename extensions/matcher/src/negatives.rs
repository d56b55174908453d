//! Chooses the phrasings of other classes that a class is trained against.
//!
//! A small knowledge base uses all of them. A large one uses the nearest and as many random ones, which keeps the
//! training time proportional to the number of phrasings.

use std::ops::Range;

use crate::features::Sparse;
use crate::sort;

/// Up to this product of classes and phrasings, every class is trained against everything.
const EXHAUSTIVE_MAX: usize = 1_000_000;
const NEAREST_PER_PHRASING: usize = 20;
const NEAREST_MIN: usize = 200;
/// How many index entries the search may read for each phrasing that it returns.
const POSTINGS_PER_RESULT: usize = 100;

pub(crate) struct NegativeSampler {
    /// For each feature, the rows that have it and its value there. Empty for a small knowledge base.
    postings: Vec<Sparse>,
    /// Scratch space, all zeros between calls.
    scores: Vec<f32>,
}

impl NegativeSampler {
    pub fn new(rows: &[Sparse], features: usize, classes: usize) -> Self {
        let mut postings = Vec::new();
        if rows.len() * classes > EXHAUSTIVE_MAX {
            let mut counts = vec![0; features];
            rows.iter().flatten().for_each(|&(feature, _)| counts[feature as usize] += 1);
            postings.extend(counts.into_iter().map(Sparse::with_capacity));
            for (row, vector) in rows.iter().enumerate() {
                for &(feature, value) in vector {
                    postings[feature as usize].push((row as u32, value));
                }
            }
        }
        Self { postings, scores: vec![0.0; rows.len()] }
    }

    /// Returns rows outside `own`, in ascending order. `rows` must be those that were passed to `new`.
    pub fn choose(&mut self, rows: &[Sparse], own: &Range<usize>) -> Vec<usize> {
        let count = NEAREST_MIN.max(NEAREST_PER_PHRASING * own.len());
        if self.postings.is_empty() || 2 * count + own.len() >= rows.len() {
            return (0..own.start).chain(own.end..rows.len()).collect();
        }
        let mut chosen = self.nearest(rows, own, count);
        let mut random = fastrand::Rng::with_seed(own.start as u64);
        chosen.extend((0..count).map(|_| random.u64(..rows.len() as u64) as usize).filter(|row| !own.contains(row)));
        sort::unstable(&mut chosen, Ord::cmp);
        chosen.dedup();
        chosen
    }

    /// Searches by the rarest features first, because they are the most informative and the cheapest to look up.
    fn nearest(&mut self, rows: &[Sparse], own: &Range<usize>, count: usize) -> Vec<usize> {
        let mut features = rows[own.clone()].concat();
        let rarity = |feature: u32| (self.postings[feature as usize].len(), feature);
        sort::stable(&mut features, |a, b| rarity(a.0).cmp(&rarity(b.0)));
        let mut budget = count * POSTINGS_PER_RESULT;
        let mut found = Vec::new();
        for same in features.chunk_by(|a, b| a.0 == b.0) {
            let postings = &self.postings[same[0].0 as usize];
            let weight: f32 = same.iter().map(|(_, value)| value).sum();
            for &(row, value) in postings.iter().take(budget) {
                let score = &mut self.scores[row as usize];
                if *score == 0.0 {
                    found.push(row as usize);
                }
                *score += weight * value;
            }
            budget = budget.saturating_sub(postings.len());
        }
        let mut scored: Vec<_> = found.into_iter().map(|row| (std::mem::take(&mut self.scores[row]), row)).collect();
        scored.retain(|(_, row)| !own.contains(row));
        sort::keep_top_n(&mut scored, count, |a, b| b.0.total_cmp(&a.0).then(a.1.cmp(&b.1)));
        scored.into_iter().map(|(_, row)| row).collect()
    }
}
