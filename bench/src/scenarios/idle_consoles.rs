//! Compares the CPU time that two builds need for 1,000 consoles on a site where nothing happens.
//! Invariant: both builds are measured at the same time, each with the console of its own version.

use std::path::Path;
use std::rc::Rc;
use std::time::Duration;

use anyhow::ensure;
use harness::cluster::{Cluster, binary};
use serde_json::json;
use tokio::time::Instant;

use super::cpu_percent;
use crate::bots::add_site;
use crate::channels::SITE;
use crate::crowd::Outcomes;
use crate::crowd::console::{self, Consoles};
use crate::results::round;
use crate::target::TargetArgs;

const CONSOLES: usize = 1_000;
/// Long enough for a new cluster to become quiet, and for the last console to get its first pushes.
const LEAD_IN: Duration = Duration::from_secs(10);

/// Prints one line of JSON.
/// # Errors
/// A cluster does not start, or there were errors.
pub async fn run(target: &TargetArgs, other: &Path, duration: Duration) -> anyhow::Result<()> {
    let ours = Box::pin(target.start_build(&binary()?)).await?;
    let theirs = Box::pin(target.start_build(other)).await?;
    let without = cpu_of_both(&ours, &theirs, duration / 2).await;
    let outcomes = Rc::new(Outcomes::default());
    let _our_consoles = Box::pin(connect(&ours, &outcomes)).await?;
    let _their_consoles = Box::pin(connect(&theirs, &outcomes)).await?;
    let with = cpu_of_both(&ours, &theirs, duration).await;
    let result = json!({
        "consoles": CONSOLES, "cpu_percent_without": without, "cpu_percent": with,
        "cpu_ratio": round(with[0] / with[1], 2),
        "added_cpu_ratio": round((with[0] - without[0]) / (with[1] - without[1]), 2),
    });
    println!("{result}");
    ensure!(outcomes.errors.get() == 0, "the consoles had {} errors", outcomes.errors.get());
    Ok(())
}

async fn connect(cluster: &Cluster, outcomes: &Rc<Outcomes>) -> anyhow::Result<Consoles> {
    let token = add_site(cluster, SITE).await?;
    Box::pin(console::start(cluster, &token, CONSOLES, outcomes.clone())).await
}

/// The CPU use of each cluster's nodes, in percent of one core.
async fn cpu_of_both(ours: &Cluster, theirs: &Cluster, duration: Duration) -> [f64; 2] {
    let from = Instant::now() + LEAD_IN;
    let until = from + duration;
    let (ours, theirs) = tokio::join!(cpu_percent(ours, from, until), cpu_percent(theirs, from, until));
    [ours, theirs].map(|cpu| cpu["nodes"].as_f64().unwrap_or(f64::NAN))
}
