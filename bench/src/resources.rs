//! Samples a node's resource usage during a long run, and detects whether it keeps growing.
//! Invariant: a metric that cannot be read is `None`, never 0.

use std::os::unix::fs::MetadataExt;
use std::path::Path;

use anyhow::{Context, ensure};
use harness::cluster::Cluster;
use harness::http;
use serde::Serialize;

use crate::target::counter;

/// The growth that still counts as flat.
const GROWTH_PERCENT_MAX: u64 = 10;

/// One sample of one node.
#[derive(Debug, Serialize)]
pub struct Resources {
    /// Anonymous memory, which excludes mapped files.
    pub memory_mib: u64,
    pub files: u64,
    pub threads: u64,
    pub tasks: Option<u64>,
    pub compaction_debt_mib: Option<u64>,
    pub write_pressure: Option<f64>,
    pub search_lag: Option<u64>,
    pub shedding_level: Option<u64>,
}

impl Resources {
    /// Samples every node, in the order of their numbers.
    /// # Errors
    /// A node has exited.
    pub async fn sample_nodes(cluster: &mut Cluster) -> anyhow::Result<Vec<Resources>> {
        let mut nodes = Vec::new();
        for number in 1..=cluster.nodes().len() as u64 {
            let process = cluster.process(number).context("a node was not started")?;
            let (pid, memory) = (process.pid(), process.anonymous_bytes());
            ensure!(process.ended().is_none(), "node {number} has exited:\n{}", cluster.log_tail(number));
            let count = |dir| std::fs::read_dir(format!("/proc/{pid}/{dir}")).map(|entries| entries.count() as u64);
            let text = http::get(&cluster.node(number).client, "/metrics", &[]).await.map(|answer| answer.text());
            let ratio = |name| counter(text.as_ref().ok()?, name).ok();
            let gauge = |name| Some(ratio(name)? as u64);
            nodes.push(Resources {
                memory_mib: memory >> 20,
                files: count("fd")?,
                threads: count("task")?,
                tasks: gauge("chat_runtime_tasks"),
                compaction_debt_mib: gauge("chat_storage_compaction_debt_bytes").map(|bytes| bytes >> 20),
                write_pressure: ratio("chat_storage_write_pressure_ratio"),
                search_lag: gauge("chat_search_behind"),
                shedding_level: gauge("chat_load_shedding_level"),
            });
        }
        Ok(nodes)
    }
}

/// The allocated bytes of all files below `dir`. Files that are deleted meanwhile count as empty.
pub fn disk_bytes(dir: &Path) -> u64 {
    let size = |entry: std::fs::DirEntry| match entry.metadata() {
        Ok(file) if file.is_dir() => disk_bytes(&entry.path()),
        file => file.map_or(0, |file| file.blocks() * 512),
    };
    std::fs::read_dir(dir).into_iter().flatten().flatten().map(size).sum()
}

/// The medians of the last two quarters of a series. The first half is ignored, because caches are still filling.
#[derive(Debug, Serialize)]
pub struct Trend {
    third_quarter: u64,
    last_quarter: u64,
    pub flat: bool,
}

impl Trend {
    /// `noise` is allowed on top of `GROWTH_PERCENT_MAX`. Returns `None` for fewer than four values.
    pub fn of(series: impl Iterator<Item = u64>, noise: u64) -> Option<Trend> {
        let mut series: Vec<u64> = series.collect();
        let quarter = Some(series.len() / 4).filter(|len| *len > 0)?;
        let mut medians = series.rchunks_exact_mut(quarter).map(|part| *part.select_nth_unstable(quarter / 2).1);
        let (last_quarter, third_quarter) = (medians.next()?, medians.next()?);
        let flat = last_quarter <= third_quarter + third_quarter * GROWTH_PERCENT_MAX / 100 + noise;
        Some(Trend { third_quarter, last_quarter, flat })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn trend_finds_a_leak_but_ignores_warm_up_and_spikes() {
        let is_flat = |value: fn(u64) -> u64| Trend::of((0..100).map(value), 0).unwrap().flat;
        assert!(!is_flat(|at| 100 + at));
        assert!(is_flat(|at| at.min(50)));
        assert!(is_flat(|at| if at > 95 { 900 } else { 100 }));
        assert!(Trend::of(0..3, 0).is_none());
    }
}
