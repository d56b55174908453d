//! Measures how soon search finds a new message under load, and how fast the indexes catch up with a backlog.
//! Invariant: a message that search does not find in time fails the run.

use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use anyhow::{Context, ensure};
use harness::cluster::{Cluster, SITE, binary};
use harness::wait;
use serde_json::{Value, json};

use crate::bots::{add_administrator, request};
use crate::closed_loop::ClosedLoop;
use crate::everdesk::{EverdeskWire, create_visitors, start_client};
use crate::results::round;
use crate::sustained::{TEXT_BYTES, connect_senders};
use crate::target::{Target, TargetArgs};
use crate::texts::{TextKind, Texts};

const SENDERS: usize = 128;
/// Sessions that take turns to send a new word, so that several shards are measured.
const PROBERS: usize = 8;
const DELAY_MAX: Duration = Duration::from_secs(20);
/// The pause before each search for a new message. It keeps these searches from adding much load.
const SEARCH_INTERVAL: Duration = Duration::from_millis(100);
/// How long the senders build a backlog at full speed.
const FLOOD: Duration = Duration::from_secs(5);
/// The nodes update their lag this often.
const LAG_INTERVAL: Duration = Duration::from_millis(250);

#[derive(Debug, clap::Args)]
pub struct IndexingArgs {
    /// Messages offered per second while the delay is measured.
    #[arg(long, default_value_t = 1_600, value_parser = clap::value_parser!(u32).range(100..))]
    rate: u32,
    /// Seconds of load, or with `--against` the longest measurement of each build.
    #[arg(long, default_value_t = 30, value_parser = clap::value_parser!(u64).range(1..=3_600))]
    secs: u64,
    /// Instead of the delay, compare the catch-up rates of this build and of the `everdesk` at this path.
    #[arg(long, value_name = "PATH", conflicts_with = "rate")]
    against: Option<PathBuf>,
    #[command(flatten)]
    target: TargetArgs,
}

/// Prints lines of JSON.
/// # Errors
/// A cluster does not start, search does not find a message, or no backlog forms.
pub async fn run(args: &IndexingArgs) -> anyhow::Result<()> {
    let duration = Duration::from_secs(args.secs);
    let Some(other) = &args.against else { return Box::pin(measure_delay(args, duration)).await };
    let ours = Box::pin(measure_catch_up(&args.target, &binary()?, duration)).await?;
    let theirs = Box::pin(measure_catch_up(&args.target, other, duration)).await?;
    println!("{}", json!({ "catch_up_ratio": round(ours / theirs, 2) }));
    Ok(())
}

async fn measure_delay(args: &IndexingArgs, duration: Duration) -> anyhow::Result<()> {
    let cluster = Box::pin(Target::start_cluster(&args.target.with_shedding())).await?;
    let token = add_administrator(&cluster, SITE).await?;
    let probers = create_visitors(&cluster.node(1).client, PROBERS).await?;
    let mut load = open_load(&cluster, Some(f64::from(args.rate))).await?;
    let (started, mut delays_ms) = (Instant::now(), Vec::<u64>::new());
    let mut acked = 0;
    for prober in probers.iter().cycle().take_while(|_| started.elapsed() < duration) {
        // The load keeps running after a sample. The random pause keeps the words out of step with the commits.
        acked += load.sample(Duration::from_millis(fastrand::u64(..1_000))).await?.0.len();
        let (chat, word) = (start_client(cluster.clients_from(0), prober), new_word());
        tokio::time::timeout(DELAY_MAX, chat.send(prober.session, word.as_str())).await??;
        let delay_ms = ms_until_found(&cluster, &token, &word, DELAY_MAX).await;
        delays_ms.push(delay_ms.with_context(|| format!("search took over {DELAY_MAX:?}, after {delays_ms:?} ms"))?);
    }
    acked += load.sample(Duration::ZERO).await?.0.len();
    let mut sorted = delays_ms.clone();
    sorted.sort_unstable();
    let result = json!({
        "offered_per_s": args.rate, "acked_per_s": (acked as f64 / started.elapsed().as_secs_f64()).round(),
        "median_delay_ms": sorted.get(sorted.len() / 2), "max_delay_ms": sorted.last(), "delays_ms": delays_ms,
    });
    println!("{result}");
    load.finish().await.map(drop)
}

/// Returns the events per second that become searchable.
async fn measure_catch_up(target: &TargetArgs, build: &Path, duration: Duration) -> anyhow::Result<f64> {
    let cluster = Box::pin(target.start_build(build)).await?;
    let token = add_administrator(&cluster, SITE).await?;
    let mut load = open_load(&cluster, None).await?;
    load.turn(FLOOD, false).await?;
    let messages: u64 = load.finish().await?.iter().map(|(_, count)| count).sum();
    wait::pause(LAG_INTERVAL).await;
    let before = unsearchable_events(&cluster, &token).await?;
    let started = Instant::now();
    ensure!(before > 0.0, "{} has no backlog to catch up with", build.display());
    let mut lag = before;
    while lag > 0.0 && started.elapsed() < duration {
        wait::pause(LAG_INTERVAL).await;
        lag = unsearchable_events(&cluster, &token).await?;
    }
    let secs = started.elapsed().as_secs_f64();
    let rate = (before - lag) / secs;
    let result = json!({
        "build": build, "messages": messages, "lag_before": before, "lag": lag, "secs": round(secs, 1), "per_s": rate.round(),
    });
    println!("{result}");
    Ok(rate)
}

/// The number of events that a search reports as not searchable yet.
async fn unsearchable_events(cluster: &Cluster, token: &str) -> anyhow::Result<f64> {
    let path = format!("/v1/search?limit=1&q={}", new_word());
    wait::until("all shards answer a search", DELAY_MAX, async || {
        let page = request(&cluster.node(1).client, token, "GET", &path, &Value::Null).await.ok()?;
        page["behind"].as_f64().filter(|_| page["partial"] != true)
    })
    .await
}

async fn open_load(cluster: &Cluster, rate: Option<f64>) -> anyhow::Result<ClosedLoop<EverdeskWire>> {
    let visitors = create_visitors(&cluster.node(1).client, SENDERS).await?;
    connect_senders(cluster, &visitors, &mut Texts::new(TextKind::Words, TEXT_BYTES), rate).await
}

/// A word that no other message has.
pub fn new_word() -> String {
    std::iter::repeat_with(fastrand::lowercase).take(16).collect()
}

/// Searches for a word until it is found. Returns `None` if that takes longer than `within`.
pub async fn ms_until_found(cluster: &Cluster, token: &str, word: &str, within: Duration) -> Option<u64> {
    let (sent, path) = (Instant::now(), format!("/v1/search?limit=1&q={word}"));
    let found = wait::until("search finds the word", within, async || {
        tokio::time::sleep(SEARCH_INTERVAL).await;
        let page = request(&cluster.node(1).client, token, "GET", &path, &Value::Null).await.ok()?;
        page["hits"][0].is_object().then(|| sent.elapsed())
    });
    found.await.ok().filter(|took| *took <= within).map(|took| took.as_millis() as u64)
}
