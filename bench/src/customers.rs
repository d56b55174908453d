//! Measures how the number of imported customers affects their list, searches and an export.
//! Invariant: a request is timed as the console makes it, with all the pages that it needs to fill the screen.

use std::io::{BufWriter, Write};
use std::ops::Range;
use std::path::Path;
use std::time::{Duration, Instant};

use anyhow::ensure;
use harness::cluster::{Cluster, cpu_of};
use harness::http::Connection;
use serde_json::{Value, json};

use crate::bots::{add_site, request};
use crate::directory::{cpu_in_period, median, settle};
use crate::target::{Target, TargetArgs};

const RATIO_MAX: f64 = 2.0;
const EXPORT_RATIO_MAX: f64 = 3.0;
const MESSAGES_PER_CUSTOMER: u64 = 4;
const PAGE: usize = 50;
const SAMPLES: u64 = 41;
/// The first 20 of the oldest conversations have this label.
const RARE_LABEL: &str = "recall";
const GIVEN_NAMES: [&str; 8] = ["Mia", "Noah", "Wei", "Sofia", "Arjun", "Fatima", "Lukas", "Yuki"];
const SYLLABLES: [&str; 20] = [
    "an", "ber", "cho", "dal", "en", "fer", "gar", "hol", "ing", "jo", "kow", "lin", "mar", "ner", "os", "pat", "ri",
    "son", "tan", "wu",
];

#[derive(Debug, clap::Args)]
pub struct CustomersArgs {
    /// Customers at the second measurement, each with one conversation. The first has a tenth of them.
    #[arg(long, default_value_t = 1_000_000, value_parser = clap::value_parser!(u64).range(1_000..=3_000_000))]
    customers: u64,
    #[command(flatten)]
    target: TargetArgs,
}

/// # Errors
/// The cluster does not start, a request finds too little, or a ratio misses its target.
pub async fn run(args: &CustomersArgs) -> anyhow::Result<()> {
    let mut cluster = Target::start_cluster(&args.target).await?;
    let dir = tempfile::tempdir()?;
    let token = add_site(&cluster, "shop").await?;
    let idle_cpu = cpu_in_period(&cluster).await;
    let small = args.customers / 10;
    let large = args.customers;

    write_history(dir.path(), 0..small)?;
    let import_s = run_command(&cluster, &token, "import", dir.path()).await?;
    settle(&cluster, idle_cpu).await?;
    let export_s = run_command(&cluster, &token, "export", &dir.path().join("export")).await?;
    let export_ratio = export_s / import_s;
    println!(
        "nodes' CPU for {small} customers: import {import_s:.1} s, export {export_s:.1} s, ratio {export_ratio:.2}"
    );
    restart(&mut cluster, &token, idle_cpu).await?;
    let before = measure(&cluster, &token, small).await?;

    write_history(dir.path(), small..large)?;
    run_command(&cluster, &token, "import", dir.path()).await?;
    settle(&cluster, idle_cpu).await?;
    restart(&mut cluster, &token, idle_cpu).await?;
    let after = measure(&cluster, &token, small).await?;
    let mut is_flat = true;
    for ((what, _, small_ms), (_, first_ms, large_ms)) in before.into_iter().zip(after) {
        let ratio = large_ms / small_ms;
        println!("{what}: p50 {small_ms:.1} ms among {small}, {large_ms:.1} ms among {large}, ratio {ratio:.2}");
        println!("  the first request among {large} took {first_ms:.0} ms");
        is_flat &= ratio <= RATIO_MAX;
    }
    ensure!(is_flat, "each ratio of requests must be at most {RATIO_MAX}");
    ensure!(export_ratio <= EXPORT_RATIO_MAX, "the export ratio must be at most {EXPORT_RATIO_MAX}");
    Ok(())
}

/// Empties the caches, which the export has filled with the smaller site, and waits until searches are warmed up.
async fn restart(cluster: &mut Cluster, token: &str, idle_cpu: Duration) -> anyhow::Result<()> {
    let numbers: Vec<u64> = cluster.nodes().iter().map(|node| node.number).collect();
    for number in &numbers {
        cluster.kill(*number);
    }
    cluster.restart(&numbers).await?;
    cluster.wait_settled().await?;
    // The counts of an open console start the warm-up.
    request(&cluster.node(1).client, token, "GET", "/v1/inbox/counts", &Value::Null).await?;
    settle(cluster, idle_cpu).await
}

/// Returns the CPU seconds that the nodes use while the command runs.
async fn run_command(cluster: &Cluster, token: &str, name: &str, dir: &Path) -> anyhow::Result<f64> {
    let cpu = || cluster.pids().into_iter().map(cpu_of).sum::<Duration>();
    let before = cpu();
    let mut command = tokio::process::Command::new(cluster.binary());
    command.arg(name).arg(dir).arg(format!("--url=http://{}", cluster.node(1).client));
    ensure!(command.env("EVERDESK_API_KEY", token).kill_on_drop(true).status().await?.success(), "the {name} failed");
    Ok(cpu().saturating_sub(before).as_secs_f64())
}

/// The milliseconds of the first request of each kind, and their median. Searches are for the first `count` customers,
/// who are the oldest.
async fn measure(cluster: &Cluster, token: &str, count: u64) -> anyhow::Result<Vec<(&'static str, f64, f64)>> {
    let mut connection = Connection::open(&cluster.node(1).client).await?;
    let mut results = Vec::new();
    for (what, path, wanted) in [
        ("first page of customers", "/v1/customers?q=".to_owned(), PAGE),
        ("customers by name", "/v1/customers?q=NAME".to_owned(), 1),
        ("conversations by name", "/v1/inbox?who=NAME".to_owned(), 1),
        ("conversations by label", format!("/v1/inbox?label={RARE_LABEL}"), 20),
    ] {
        let mut times = Vec::new();
        for sample in 0..SAMPLES {
            let path = path.replace("NAME", &surname(sample * count / SAMPLES));
            let began = Instant::now();
            let found = fill_screen(&mut connection, token, &path).await?;
            times.push(began.elapsed().as_secs_f64() * 1e3);
            ensure!(found >= wanted, "{path} found only {found}");
        }
        results.push((what, times[0], median(times)));
    }
    Ok(results)
}

/// Follows the pages until they hold `PAGE` results, or end. Returns the number of results.
async fn fill_screen(connection: &mut Connection, token: &str, path: &str) -> anyhow::Result<usize> {
    let bearer = format!("Bearer {token}");
    let mut found = 0;
    let mut after = String::new();
    loop {
        let path = format!("{path}&limit={PAGE}{after}");
        let answer = connection.request("GET", &path, &[("Authorization", bearer.as_str())], b"").await?;
        ensure!(answer.status == 200, "{path}: {}", answer.text());
        let page: Value = serde_json::from_slice(&answer.body)?;
        found += page["customers"].as_array().or(page["lines"].as_array()).map_or(0, Vec::len);
        match page["next"].as_str() {
            Some(next) if found < PAGE => after = format!("&after={next}"),
            _ => return Ok(found),
        }
    }
}

/// Each customer has another surname, but all consist of the same few syllables, so that many look alike.
fn surname(customer: u64) -> String {
    let base = SYLLABLES.len() as u64;
    // The factor is a prime, so it shuffles the numbers without repeating one.
    let number = customer * 1_000_003 % base.pow(5);
    (0..5).map(|digit| SYLLABLES[(number / base.pow(digit) % base) as usize]).collect()
}

fn write_history(dir: &Path, customers: Range<u64>) -> anyhow::Result<()> {
    let mut out = BufWriter::new(std::fs::File::create(dir.join("history.jsonl"))?);
    writeln!(out, "{}", json!({ "type": "header", "format": 1, "source": "bench" }))?;
    writeln!(out, "{}", json!({ "type": "agent", "id": "1", "name": "Owner", "username": "owner" }))?;
    for number in customers {
        let id = number.to_string();
        let given = GIVEN_NAMES[number as usize % 8];
        let surname = surname(number);
        let name = format!("{given} {surname}");
        let email = format!("{surname}@home.example");
        writeln!(out, "{}", json!({ "type": "customer", "id": id, "name": name, "emails": [email] }))?;
        let label = if number < 20 { RARE_LABEL } else { "order" };
        writeln!(out, "{}", json!({ "type": "conversation", "id": id, "customer": id, "labels": [label] }))?;
        for turn in 0..MESSAGES_PER_CUSTOMER {
            let from = if turn.is_multiple_of(2) { "customer" } else { "agent:1" };
            let line = json!({
                "type": "message", "id": turn.to_string(), "conversation": id, "from": from,
                "at_ms": 1_700_000_000_000 + number * 10_000 + turn, "text": format!("About the parcel {number}"),
            });
            writeln!(out, "{line}")?;
        }
    }
    Ok(out.flush()?)
}
