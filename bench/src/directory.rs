//! Measures how the number of customers affects the search for an exact address, and the rate of assignments.
//! Invariant: both sides of a ratio are measured in one run, after the background work of the import has ended.

use std::cell::Cell;
use std::ops::Range;
use std::rc::Rc;
use std::time::{Duration, Instant};

use anyhow::ensure;
use futures_util::{StreamExt, TryStreamExt, stream};
use harness::cluster::{Cluster, SITE, cpu_of};
use harness::http::Connection;
use harness::wait;
use serde_json::{Value, json};

use crate::bots::{add_administrator, request};
use crate::desk;
use crate::target::{Target, TargetArgs, metric_sum};

/// The most customers that one import request takes.
const BATCH_CUSTOMERS: usize = 500;
const IMPORT_TIMEOUT: Duration = Duration::from_secs(300);
const LOOKUPS: usize = 2_000;
/// Rounds that measure the assignment rate on both clusters. The median of their ratios counts.
const ROUNDS: usize = 5;
const SETTLE_TIMEOUT: Duration = Duration::from_secs(600);
/// The period over which the CPU time of the nodes is measured.
const CPU_PERIOD: Duration = Duration::from_secs(2);
/// How much more CPU time than empty nodes the settled ones may use in that period.
const CPU_MARGIN: Duration = Duration::from_millis(200);
const AGENTS: usize = 20;
const AGENT_CAPACITY: u32 = 8;
const LOOKUP_RATIO_MAX: f64 = 2.0;
const ASSIGNMENT_RATIO_MIN: f64 = 0.9;

#[derive(Debug, clap::Args)]
pub struct DirectoryArgs {
    /// Customers in the large directory. The small one has a tenth of them.
    #[arg(long, default_value_t = 1_000_000, value_parser = clap::value_parser!(u32).range(1_000..))]
    customers: u32,
    /// Import requests that run at the same time.
    #[arg(long, default_value_t = 12, value_parser = clap::value_parser!(u32).range(1..=256))]
    imports: u32,
    #[command(flatten)]
    target: TargetArgs,
}

/// # Errors
/// The cluster does not start, a customer is not found, or a ratio misses its target.
pub async fn run(args: DirectoryArgs) -> anyhow::Result<()> {
    let cluster = Target::start_cluster(&args.target).await?;
    let token = add_administrator(&cluster, SITE).await?;
    let idle_cpu = cpu_in_period(&cluster).await;
    let (small, large) = (args.customers as usize / 10, args.customers as usize);
    fill(&cluster, &token, 0..small, args.imports as usize).await?;
    settle(&cluster, idle_cpu).await?;
    let small_ms = lookup_ms(&cluster, &token, small).await?;
    fill(&cluster, &token, small..large, args.imports as usize).await?;
    settle(&cluster, idle_cpu).await?;
    let large_ms = lookup_ms(&cluster, &token, large).await?;
    let lookups = large_ms / small_ms;
    println!("lookup p50: {small_ms:.3} ms among {small}, {large_ms:.3} ms among {large}, ratio {lookups:.2}");

    let fresh = Target::start_cluster(&args.target).await?;
    let rounds = assignment_rates([&fresh, &cluster]).await?;
    let [without, with] = [0, 1].map(|side| median(rounds.iter().map(|rates| rates[side]).collect()));
    let assignments = median_ratio(&rounds);
    println!("assignments: {without:.0}/s without customers, {with:.0}/s with {large}, median ratio {assignments:.2}");
    ensure!(lookups <= LOOKUP_RATIO_MAX, "the lookup ratio must be at most {LOOKUP_RATIO_MAX}");
    ensure!(assignments >= ASSIGNMENT_RATIO_MIN, "the assignment ratio must be at least {ASSIGNMENT_RATIO_MIN}");
    Ok(())
}

/// The assignments per second of both clusters in each round. They take turns to be first.
async fn assignment_rates(clusters: [&Cluster; 2]) -> anyhow::Result<Vec<[f64; 2]>> {
    let mut desks = Vec::new();
    for cluster in clusters {
        let assigned = Rc::new(Cell::new(0));
        let (agents, reading) = desk::agents(cluster, AGENTS, AGENT_CAPACITY, &assigned).await?;
        desks.push((agents, assigned, reading));
    }
    let mut rounds = Vec::new();
    for round in 0..ROUNDS {
        let mut rates = [0.0; 2];
        for side in [round % 2, 1 - round % 2] {
            let (agents, assigned, _) = &desks[side];
            rates[side] = desk::short_queue_rate(clusters[side], agents, assigned).await?;
        }
        eprintln!("assignments per second, without and with customers: {rates:.0?}");
        rounds.push(rates);
    }
    Ok(rounds)
}

fn median_ratio(rounds: &[[f64; 2]]) -> f64 {
    median(rounds.iter().map(|[without, with]| with / without).collect())
}

/// Waits until the search indexes have caught up, and compactions and other background work use no more CPU.
pub async fn settle(cluster: &Cluster, idle_cpu: Duration) -> anyhow::Result<()> {
    let began = Instant::now();
    let settled = wait::until("the background work of the import has ended", SETTLE_TIMEOUT, async || {
        let is_quiet = cpu_in_period(cluster).await <= idle_cpu + CPU_MARGIN;
        (is_quiet && metric_sum(cluster, "chat_search_behind").await.ok()? < 1.0).then_some(())
    });
    settled.await?;
    cluster.wait_settled().await?;
    eprintln!("settled in {:.0?}", began.elapsed());
    Ok(())
}

pub async fn cpu_in_period(cluster: &Cluster) -> Duration {
    let total = || cluster.pids().into_iter().map(cpu_of).sum::<Duration>();
    let before = total();
    wait::pause(CPU_PERIOD).await;
    total().saturating_sub(before)
}

/// Imports the customers with these numbers, through all nodes.
async fn fill(cluster: &Cluster, token: &str, numbers: Range<usize>, in_flight: usize) -> anyhow::Result<()> {
    let (began, count, end) = (Instant::now(), numbers.len(), numbers.end);
    let nodes = cluster.clients_from(0);
    let batches = numbers.step_by(BATCH_CUSTOMERS).zip(nodes.iter().cycle());
    let imports = batches.map(|(first, node)| import(node, token, first..end.min(first + BATCH_CUSTOMERS)));
    stream::iter(imports).buffer_unordered(in_flight).try_collect::<Vec<()>>().await?;
    eprintln!("imported {count} customers in {:.0?}", began.elapsed());
    Ok(())
}

/// An import is idempotent, so it is repeated if a busy node fails.
async fn import(node: &str, token: &str, numbers: Range<usize>) -> anyhow::Result<()> {
    let customers: Vec<Value> = numbers.map(|number| json!({ "email": address(number) })).collect();
    let body = json!({ "customers": customers });
    let result = wait::until("an import succeeds", IMPORT_TIMEOUT, async || {
        let result = request(node, token, "PUT", "/v1/customers", &body).await;
        result.inspect_err(|error| eprintln!("retrying: {error}")).ok()
    });
    let result = result.await?;
    ensure!(result["imported"] == customers.len(), "customers were rejected: {result}");
    Ok(())
}

/// The median time to find a random one of the first `count` customers. The nodes take turns.
async fn lookup_ms(cluster: &Cluster, token: &str, count: usize) -> anyhow::Result<f64> {
    let bearer = format!("Bearer {token}");
    let nodes = cluster.clients_from(0);
    let mut times = Vec::new();
    for node in &nodes {
        let mut connection = Connection::open(node).await?;
        for _ in 0..LOOKUPS / nodes.len() {
            let email = address(fastrand::usize(..count));
            let (path, began) = (format!("/v1/customers?q={email}"), Instant::now());
            let answer = connection.request("GET", &path, &[("Authorization", bearer.as_str())], b"").await?;
            times.push(began.elapsed().as_secs_f64() * 1e3);
            let found: Value = serde_json::from_slice(&answer.body)?;
            ensure!(found["customers"][0]["email"] == email.as_str(), "{email} was not found: {found}");
        }
    }
    Ok(median(times))
}

fn address(number: usize) -> String {
    format!("buyer{number}@home.example")
}

pub fn median(mut values: Vec<f64>) -> f64 {
    values.sort_unstable_by(f64::total_cmp);
    values[values.len() / 2]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ratio_ignores_drift_and_one_disturbed_round() {
        let ratio = median_ratio(&[[2_000.0, 1_900.0], [3_000.0, 1_000.0], [1_000.0, 950.0]]);
        assert!((ratio - 0.95).abs() < 1e-9, "{ratio}");
    }
}
