//! Measures what stored sessions cost: the CPU time of a message, and a node's startup time and memory, as the number
//! of sessions grows.

use std::time::{Duration, Instant};

use anyhow::Context;
use harness::cluster::NodeProcess;

use crate::Load;
use crate::everdesk::measure_level;
use crate::idle::create_idle_visitors;
use crate::target::{Target, TargetArgs};

#[derive(Debug, Clone, clap::Args)]
pub struct GrowthArgs {
    /// Numbers of stored sessions, in ascending order. The cluster is filled to each number, then measured at every
    /// load level.
    #[arg(long, value_delimiter = ',', value_name = "N,...")]
    stored: Vec<usize>,
}

impl GrowthArgs {
    pub fn is_requested(&self) -> bool {
        !self.stored.is_empty()
    }
}

/// Time for flushes and indexes to catch up with new sessions.
const SETTLE_TIME: Duration = Duration::from_secs(10);

/// Runs the measurement and prints the results for each number of stored sessions.
/// # Errors
/// The cluster does not start, or violated the protocol.
pub async fn run(args: &GrowthArgs, target: &TargetArgs, load: &Load) -> anyhow::Result<()> {
    load.validate()?;
    let mut target = Target::Local(Box::new(Target::start_cluster(target).await?));
    let mut stored = 0;
    for &wanted in &args.stored {
        let addr = target.clients().into_iter().next().context("no node")?;
        create_idle_visitors(&addr, wanted.saturating_sub(stored)).await?;
        stored = stored.max(wanted);
        tokio::time::sleep(SETTLE_TIME).await;
        for in_flight in load.levels() {
            println!("{stored:>9} sessions {}", measure_level(&target, load, in_flight).await?);
        }
        let Target::Local(cluster) = &mut target else { continue };
        cluster.kill(1);
        let began = Instant::now();
        cluster.run(1).await?;
        let startup_s = began.elapsed().as_secs_f64();
        let memory_mib = cluster.process(1).map_or(0, |process| NodeProcess::rss_bytes(process)) >> 20;
        println!("{stored:>9} sessions: a killed node restarts in {startup_s:.1} s and uses {memory_mib} MiB");
        cluster.wait_settled().await?;
    }
    Ok(())
}
