//! Measures how the number of customers affects the search for an exact address, and the rate of assignments.
//! Invariant: both sides of a ratio are measured in one run, on the same nodes and with the same agents.

use std::ops::Range;
use std::rc::Rc;
use std::time::{Duration, Instant};

use anyhow::ensure;
use chaos_tests::cluster::{Cluster, SITE};
use chaos_tests::http::Connection;
use chaos_tests::wait;
use futures_util::{StreamExt, TryStreamExt, stream};
use serde_json::{Value, json};

use crate::bots::{add_administrator, request};
use crate::desk;
use crate::target::{Target, TargetArgs};

/// The most customers that one import request takes.
const BATCH_CUSTOMERS: usize = 500;
const IMPORT_TIMEOUT: Duration = Duration::from_secs(300);
const LOOKUPS: usize = 2_000;
/// Measurements of the assignment rate on each side, of which the median counts.
const ROUNDS: usize = 3;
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
    let cluster = Target::own(&args.target).await?;
    let token = add_administrator(&cluster, SITE).await?;
    let assigned = Rc::default();
    let (agents, _reading) = desk::agents(&cluster, AGENTS, AGENT_CAPACITY, &assigned).await?;
    let assignments_per_s = async || {
        let mut rates = Vec::new();
        for _ in 0..ROUNDS {
            rates.push(desk::short_queue_rate(&cluster, &agents, &assigned).await?);
        }
        eprintln!("assignments per second: {rates:.0?}");
        anyhow::Ok(median(rates))
    };
    let without = assignments_per_s().await?;
    let (small, large) = (args.customers as usize / 10, args.customers as usize);
    fill(&cluster, &token, 0..small, args.imports as usize).await?;
    let small_ms = lookup_ms(&cluster, &token, small).await?;
    fill(&cluster, &token, small..large, args.imports as usize).await?;
    let large_ms = lookup_ms(&cluster, &token, large).await?;
    let with = assignments_per_s().await?;

    let (lookups, assignments) = (large_ms / small_ms, with / without);
    println!("lookup p50: {small_ms:.3} ms among {small}, {large_ms:.3} ms among {large}, ratio {lookups:.2}");
    println!("assignments: {without:.0}/s without customers, {with:.0}/s with {large}, ratio {assignments:.2}");
    ensure!(lookups <= LOOKUP_RATIO_MAX, "the lookup ratio must be at most {LOOKUP_RATIO_MAX}");
    ensure!(assignments >= ASSIGNMENT_RATIO_MIN, "the assignment ratio must be at least {ASSIGNMENT_RATIO_MIN}");
    Ok(())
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

fn median(mut values: Vec<f64>) -> f64 {
    values.sort_unstable_by(f64::total_cmp);
    values[values.len() / 2]
}
