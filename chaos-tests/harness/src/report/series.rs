//! Counts the acks, refusals, unknown outcomes and latencies of sends per time interval.
//! Invariant: there are at most `POINTS_MAX` intervals, however long the run was.

use super::run::{End, Run};

/// The maximum number of intervals in a chart. A typical screen has no more pixel columns than this.
const POINTS_MAX: u64 = 1_800;
/// Possible lengths of an interval, in seconds. If the last is too short, it is doubled until it fits.
const WIDTHS_S: [u64; 7] = [1, 2, 5, 10, 15, 30, 60];
const SECOND_US: u64 = 1_000_000;

/// Exact percentiles by nearest rank, in the unit of the values.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Percentiles {
    pub p50: u64,
    pub p99: u64,
    pub max: u64,
}

impl Percentiles {
    /// Returns `None` if there are no values.
    pub fn of(mut values: Vec<u64>) -> Option<Percentiles> {
        values.sort_unstable();
        let max = *values.last()?;
        let rank = |percent: usize| values[(values.len() * percent).div_ceil(100).max(1) - 1];
        Some(Percentiles { p50: rank(50), p99: rank(99), max })
    }
}

/// One interval.
#[derive(Debug, Clone, Copy, Default)]
pub struct Point {
    pub acked: u64,
    pub failed: u64,
    pub unknown: u64,
    pub latency_us: Option<Percentiles>,
}

/// The run in intervals of equal length, from time 0.
#[derive(Debug)]
pub struct Series {
    pub width_us: u64,
    pub points: Vec<Point>,
}

impl Series {
    /// A send counts in the interval of its response, or of its start if it has no response.
    pub fn of(run: &Run) -> Series {
        let width_us = width_us(run.end_us);
        let count = if run.ops.is_empty() { 0 } else { (run.end_us / width_us + 1) as usize };
        let mut points = vec![Point::default(); count];
        let mut latencies_us = vec![Vec::new(); count];
        for op in run.sends() {
            let index = (op.ended_us.unwrap_or(op.invoked_us) / width_us) as usize;
            let Some((point, latencies_us)) = points.get_mut(index).zip(latencies_us.get_mut(index)) else { continue };
            match (op.end, op.ended_us) {
                (End::Ok, Some(ended_us)) => {
                    point.acked += 1;
                    latencies_us.push(ended_us - op.invoked_us);
                }
                (End::Fail(_), _) => point.failed += 1,
                _ => point.unknown += 1,
            }
        }
        for (point, latencies_us) in points.iter_mut().zip(latencies_us) {
            point.latency_us = Percentiles::of(latencies_us);
        }
        Series { width_us, points }
    }

    /// Converts a count of one interval into a rate per second. The last interval counts as a whole one, even if the
    /// run ended during it.
    pub fn per_second(&self, count: u64) -> f64 {
        count as f64 * SECOND_US as f64 / self.width_us as f64
    }

    /// The highest result of `value_of` for any interval.
    pub fn max_value(&self, value_of: impl Fn(&Point) -> u64) -> u64 {
        self.points.iter().map(value_of).max().unwrap_or_default()
    }
}

fn width_us(end_us: u64) -> u64 {
    let fits = |width_s: &u64| end_us / (width_s * SECOND_US) < POINTS_MAX;
    let mut width_s = WIDTHS_S.into_iter().find(fits).unwrap_or(WIDTHS_S[WIDTHS_S.len() - 1]);
    while !fits(&width_s) {
        width_s *= 2;
    }
    width_s * SECOND_US
}
