//! Compares the median ack latency of a site with 100 agent consoles to that of a site with 1,000.
//! Invariant: both sites have the same visitors and messages per agent.

use std::time::Duration;

use anyhow::{Context, ensure};
use serde_json::json;

use super::site::Site;
use crate::results::round;
use crate::target::{Target, TargetArgs};

const SIZES: [usize; 2] = [100, 1_000];
const VISITORS_PER_AGENT: usize = 5;
const MESSAGES_PER_S_PER_AGENT: f64 = 0.25;
/// The target for the larger site's median, as a multiple of the smaller one's.
const RATIO_MAX: f64 = 2.0;

/// Prints one line of JSON per site, and one with the ratio.
/// # Errors
/// A cluster does not start, there were errors or load shedding, or the ratio misses its target.
pub async fn run(target: &TargetArgs, duration: Duration) -> anyhow::Result<()> {
    let (mut medians_ms, mut is_clean) = (Vec::new(), true);
    for agents in SIZES {
        let cluster = Box::pin(Target::start_cluster(target)).await?;
        let mut site = Box::pin(Site::start(cluster, agents, agents * VISITORS_PER_AGENT)).await?;
        let measured = Box::pin(site.measure(agents as f64 * MESSAGES_PER_S_PER_AGENT, duration)).await?;
        println!("{}", json!({ "consoles": agents, "measured": measured }));
        medians_ms.push(measured.waits.median_ack_ms.context("no question was acknowledged")?);
        is_clean &= site.errors() == 0 && !measured.has_shed;
    }
    let ratio = round(medians_ms[1] / medians_ms[0], 2);
    println!("{}", json!({ "median_ack_ms": medians_ms, "ratio": ratio }));
    ensure!(is_clean, "there were errors or load shedding");
    ensure!(ratio <= RATIO_MAX, "the median acknowledgment grew {ratio} times, and the target is {RATIO_MAX}");
    Ok(())
}
