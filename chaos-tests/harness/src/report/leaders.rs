//! Computes which node led each shard when, as contiguous periods.
//! Invariant: a page draws at most `PERIODS_MAX` periods.

use std::collections::BTreeMap;

use super::run::Run;

/// The maximum number of periods on a page. If there are more, the shortest are merged into their predecessors.
const PERIODS_MAX: usize = 1_200;
const MERGE_US_MIN: u64 = 50_000;

/// A period in which one node led a shard, or none did.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct LeaderPeriod {
    pub from_us: u64,
    pub to_us: u64,
    pub node: Option<u64>,
    pub epoch: Option<u64>,
}

impl LeaderPeriod {
    pub fn length_us(&self) -> u64 {
        self.to_us - self.from_us
    }
}

/// For each shard, its leaders from the first sample to the end of the run.
#[derive(Debug, Default)]
pub struct Leaders {
    pub shards: BTreeMap<u64, Vec<LeaderPeriod>>,
    /// Periods shorter than this were merged. 0 if none was.
    pub merged_below_us: u64,
}

/// Statistics about the leaders of one shard.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct LeaderStats {
    /// How often another node took over.
    pub changes: u64,
    pub without_us: u64,
    pub without_us_max: u64,
}

impl Leaders {
    /// All periods from the samples.
    pub fn of(run: &Run) -> Leaders {
        let mut shards: BTreeMap<u64, Vec<LeaderPeriod>> = BTreeMap::new();
        for seen in &run.leaders {
            let periods = shards.entry(seen.shard).or_default();
            if let Some(last) = periods.last_mut() {
                if (last.node, last.epoch) == (seen.node, seen.epoch) {
                    continue;
                }
                last.to_us = seen.at_us.max(last.from_us);
            }
            let from_us = periods.last().map_or(seen.at_us, |last| last.to_us);
            let to_us = run.end_us.max(from_us);
            periods.push(LeaderPeriod { from_us, to_us, node: seen.node, epoch: seen.epoch });
        }
        Leaders { shards, merged_below_us: 0 }
    }

    /// Merges short periods until there are few enough to draw.
    pub fn drawable(mut self) -> Leaders {
        let mut below_us = MERGE_US_MIN;
        while self.shards.values().map(Vec::len).sum::<usize>() > PERIODS_MAX.max(self.shards.len()) {
            for periods in self.shards.values_mut() {
                *periods = merge(periods, below_us);
            }
            self.merged_below_us = below_us;
            below_us *= 2;
        }
        self
    }

    /// Computes the statistics for the shard table. Call this before periods are merged.
    pub fn stats(periods: &[LeaderPeriod]) -> LeaderStats {
        let named: Vec<u64> = periods.iter().filter_map(|period| period.node).collect();
        let without = periods.chunk_by(|one, next| one.node == next.node).filter(|run| run[0].node.is_none());
        let without_us: Vec<u64> = without.map(|run| run.iter().map(LeaderPeriod::length_us).sum()).collect();
        LeaderStats {
            changes: named.windows(2).filter(|pair| pair[0] != pair[1]).count() as u64,
            without_us: without_us.iter().sum(),
            without_us_max: without_us.into_iter().max().unwrap_or_default(),
        }
    }
}

fn merge(periods: &[LeaderPeriod], below_us: u64) -> Vec<LeaderPeriod> {
    let mut merged: Vec<LeaderPeriod> = Vec::new();
    for &period in periods {
        match merged.last_mut() {
            Some(last) if period.length_us() < below_us => last.to_us = period.to_us,
            _ => merged.push(period),
        }
    }
    merged
}
