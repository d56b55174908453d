//! Seeded random numbers for file damage, delays and samples.
//! `recorded_workload` has its own generator, so that its seeds keep producing the same runs.

/// A seeded random number generator.
#[derive(Debug, Clone)]
pub struct Rng(fastrand::Rng);

impl Rng {
    pub fn new(seed: u64) -> Rng {
        Rng(fastrand::Rng::with_seed(seed))
    }

    /// Returns a number from 0 to `limit` - 1, or 0 if `limit` is 0.
    pub fn below(&mut self, limit: u64) -> u64 {
        self.0.u64(..limit.max(1))
    }

    /// Returns a number from `low` to `high` - 1.
    pub fn between(&mut self, low: u64, high: u64) -> u64 {
        low + self.below(high - low)
    }

    /// Returns an index into a list with `len` entries.
    pub fn roll(&mut self, len: usize) -> usize {
        self.0.usize(..len.max(1))
    }
}
