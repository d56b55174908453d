//! Ratios between two systems that were measured in rounds.
//! Invariant: only results of the same round are divided, because the speed of a shared machine changes from one minute
//! to the next.

use std::fmt;

use serde::Serialize;

use crate::results::{LevelResult, round};

/// The results of one load level in one round: first this build's, then those of the system that it is compared with.
pub type Pair = (LevelResult, LevelResult);

/// This build's result divided by the other system's, as the median, minimum and maximum over all rounds.
#[derive(Debug, Clone, Copy, PartialEq, Serialize)]
pub struct Ratio {
    pub median: f64,
    pub min: f64,
    pub max: f64,
}

/// The ratios of one level.
#[derive(Debug, Serialize)]
pub struct Ratios {
    pub acked_per_s: Ratio,
    pub cpu_per_msg: Ratio,
    pub p50: Ratio,
    pub p99: Ratio,
}

impl Ratios {
    /// # Panics
    /// There are no rounds.
    pub fn of(rounds: &[Pair]) -> Ratios {
        let ratio = |figure: fn(&LevelResult) -> f64| {
            Ratio::of(rounds.iter().map(|(ours, theirs)| figure(ours) / figure(theirs)))
        };
        Ratios {
            acked_per_s: ratio(|level| level.acked_per_s),
            cpu_per_msg: ratio(|level| level.cpu_us_per_msg.unwrap_or(f64::NAN)),
            p50: ratio(|level| level.p50_ms),
            p99: ratio(|level| level.p99_ms),
        }
    }
}

impl Ratio {
    /// # Panics
    /// There are no rounds.
    pub fn of(ratios: impl Iterator<Item = f64>) -> Ratio {
        let mut sorted: Vec<f64> = ratios.collect();
        sorted.sort_by(f64::total_cmp);
        let last = sorted.len() - 1;
        let median = sorted[last / 2].midpoint(sorted[last.div_ceil(2)]);
        Ratio { median: round(median, 3), min: round(sorted[0], 3), max: round(sorted[last], 3) }
    }
}

impl fmt::Display for Ratio {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:.2} ({:.2} to {:.2})", self.median, self.min, self.max)
    }
}

impl fmt::Display for Ratios {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Ratios { acked_per_s, cpu_per_msg, p50, p99 } = self;
        write!(f, "acked/s {acked_per_s}   CPU per message {cpu_per_msg}   p50 {p50}   p99 {p99}")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn median_of_an_even_number_of_rounds_is_unbiased() {
        let of = |ratios: &[f64]| Ratio::of(ratios.iter().copied());
        assert_eq!(of(&[2.0, 1.0]), Ratio { median: 1.5, min: 1.0, max: 2.0 });
        assert_eq!(of(&[9.0, 0.5, 1.25]), Ratio { median: 1.25, min: 0.5, max: 9.0 });
        assert_eq!(of(&[0.75]), Ratio { median: 0.75, min: 0.75, max: 0.75 });
    }
}
