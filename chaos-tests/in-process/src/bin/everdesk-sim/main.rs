//! The program `everdesk-sim`: simulates one seed, or many of them, each in a process of its own.
//! See docs/internals/testing.md.

mod many;
mod one;
mod system;

use std::path::PathBuf;

use clap::Parser;

/// Simulates a cluster with faults and checks the responses that clients received.
#[derive(Debug, Clone, Parser)]
#[command(name = "everdesk-sim")]
pub struct Args {
    /// Simulate only this seed, in this process.
    #[arg(long)]
    seed: Option<u64>,
    /// Number of seeds to simulate.
    #[arg(long, default_value_t = 100)]
    seeds: u64,
    /// First seed.
    #[arg(long, default_value_t = 1)]
    from: u64,
    /// Simulated seconds of faults per seed. Bootstrapping and recovery take extra time.
    #[arg(long, default_value_t = 60)]
    seconds: u64,
    /// Number of nodes. With 0, most seeds use 3, every fourth uses 5, and every tenth uses 7 in three zones.
    #[arg(long, default_value_t = 0)]
    nodes: u64,
    /// Seeds to simulate at the same time. 0: one for each core.
    #[arg(long, default_value_t = 0)]
    jobs: usize,
    /// Percentage of seeds to run twice; both runs must give the same trace.
    #[arg(long, default_value_t = 20)]
    twice: u64,
    /// Directory for the reports and histories of failed runs.
    #[arg(long, default_value = "target/sim")]
    out: PathBuf,
    /// Keep the report and history of every run, not only of failed ones.
    #[arg(long)]
    keep: bool,
    /// Write the nodes' logs to stderr.
    #[arg(long)]
    log: bool,
    /// Most detailed level to log: error, warn, info, debug or trace.
    #[arg(long, default_value_t = tracing::Level::INFO)]
    log_level: tracing::Level,
    /// Enable this deliberate bug, to test whether the checks detect it.
    #[arg(long)]
    mutant: Option<String>,
}

fn main() -> anyhow::Result<()> {
    let args = Args::parse();
    match args.seed {
        Some(seed) => one::run(&args, seed),
        None => many::run(&args),
    }
}
