//! Sends hostile input to one site of a node with 1 GiB of memory, and measures the latency of another site's visitor
//! meanwhile.
//! The node enforces its default rate limits. The benchmark needs root to set the memory limit.

mod inputs;

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use anyhow::{Context, ensure};
use everdesk_client::http;
use harness::cluster::{Cluster, SITE};
use harness::lab::memory_limit::MemoryLimit;
use harness::socket::Socket;
use harness::wait;
use inputs::{Answers, Attacker, INPUTS, Input, PASSWORD};
use serde_json::json;

/// How long each latency is measured, and the pause between two messages.
const MEASURED: Duration = Duration::from_secs(3);
const PAUSE: Duration = Duration::from_millis(2);
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(10);
const ROUNDS: usize = 3;

/// Sends the inputs whose name contains `only` to one node, each after a quiet period, and prints the round with the
/// median ratio.
/// # Errors
/// The node ends, or does not acknowledge a message of the other site.
pub async fn run(only: &str) -> anyhow::Result<()> {
    let limit = MemoryLimit::create(1 << 30)?;
    let args = ["--rate-limits", "enforce", "--trusted-proxy", "127.0.0.1"];
    let mut cluster = Cluster::start_one_with_prefix(&["/bin/sh", "-c", &limit.script()], &args).await?;
    let addr = cluster.node(1).client.clone();
    cluster.command(&["admin", "sites", "add", "--name", "other"], "").await?;
    println!("| input | responses | p99 baseline, ms | p99 under flood, ms | ratio | range | peak MiB |");
    let mut number = 0;
    for (name, input) in INPUTS.into_iter().filter(|(name, _)| name.contains(only)) {
        let mut rounds = Vec::new();
        for _ in 0..ROUNDS {
            // Each round has its own agent, visitor and address, so that it starts with unused rate limits.
            number += 1;
            let agent = format!("admin{number}");
            cluster.add_agent(&agent, PASSWORD).await?;
            cluster.command(&["admin", "agents", "set-role", &agent, "--role", "admin"], "").await?;
            let agent = http::login(&addr, SITE, &agent, PASSWORD).await?.token;
            let visitor = http::create_visitor(&addr, SITE).await?;
            let (session, visitor) = (visitor.session.to_string(), visitor.token);
            let round = measure(&addr, input(&Attacker { number, agent, visitor, session })?).await;
            rounds.push(round.with_context(|| format!("{name}: {}", cluster.log_tail(1)))?);
        }
        rounds.sort_by(|one, other| one.ratio().total_cmp(&other.ratio()));
        let [least, ratio, most] = [0, ROUNDS / 2, ROUNDS - 1].map(|at| rounds[at].ratio());
        let Round { answers, quiet_ms, under_flood_ms } = &rounds[ROUNDS / 2];
        let peak_mib = cluster.process(1).context("the node has ended")?.rss_peak_bytes() >> 20;
        println!(
            "| {name} | {answers:?} | {quiet_ms:.1} | {under_flood_ms:.1} | {ratio:.1} | {least:.1} to {most:.1} | {peak_mib} |"
        );
    }
    Ok(())
}

struct Round {
    /// How often each status or error code was returned.
    answers: BTreeMap<String, usize>,
    quiet_ms: f64,
    under_flood_ms: f64,
}

impl Round {
    fn ratio(&self) -> f64 {
        self.under_flood_ms / self.quiet_ms
    }
}

async fn measure(addr: &str, input: Input) -> anyhow::Result<Round> {
    let quiet_ms = p99_ms(addr).await?;
    let (to, (done, result)) = (addr.to_owned(), tokio::sync::oneshot::channel::<anyhow::Result<Answers>>());
    // A real attacker does not share the node's cores, so this thread runs at the lowest priority.
    std::thread::spawn(move || {
        let send = || {
            rustix::process::nice(19)?;
            tokio::runtime::Builder::new_current_thread().enable_all().build()?.block_on(input.send(to))
        };
        drop(done.send(send()));
    });
    let under_flood_ms = p99_ms(addr).await?;
    let mut answers = BTreeMap::new();
    for answer in result.await?? {
        *answers.entry(answer).or_default() += 1;
    }
    Ok(Round { answers, quiet_ms, under_flood_ms })
}

/// The 99th percentile of the time to an ack at the other site.
/// Visitors take turns, so that each stays within its rate limit.
async fn p99_ms(addr: &str) -> anyhow::Result<f64> {
    let (started, mut times) = (Instant::now(), Vec::new());
    while started.elapsed() < MEASURED {
        let visitor = http::create_visitor(addr, "other").await?;
        let mut socket = Socket::hello(addr, &visitor.token, None).await?;
        for number in 2..52 {
            let send = json!({ "session": visitor.session.to_string(), "cid": number.to_string(), "text": "hello" });
            let sent = Instant::now();
            let answer = socket.ask(&json!({ "id": number, "send": send }), RESPONSE_TIMEOUT, &mut Vec::new()).await?;
            ensure!(!answer["ack"].is_null(), "{answer}");
            times.push(sent.elapsed());
            wait::pause(PAUSE).await;
        }
    }
    times.sort();
    Ok(times[times.len() * 99 / 100].as_secs_f64() * 1e3)
}
