//! Measures bots: the time of an answer, the hits of the answer cache, and how much encoding a knowledge base delays
//! other messages.
//! Invariant: the bot has a site of its own, so it never receives the closed loop's messages.

mod answers;
pub mod dialog_lines;
pub mod questions;
pub mod source;

use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use anyhow::{Context, ensure};
use harness::cluster::Cluster;
use harness::http::Connection;
use harness::wait;
use serde_json::{Value, json};

use crate::Load;
use crate::everdesk::measure_level;
use crate::target::{Target, TargetArgs};
use crate::texts::TextKind;

pub const SITE: &str = "faq";
const PASSWORD: &str = "a password for the benchmark";
const TRAINING_TIMEOUT: Duration = Duration::from_secs(900);
const POLL_INTERVAL: Duration = Duration::from_millis(250);
/// The numbers of messages in flight that are measured while the encoder runs.
const LEVELS: [usize; 2] = [1, 64];
/// The file whose change makes a node load its encoder.
const MANIFEST: &str = "encoder.json";

#[derive(Debug, clap::Args)]
pub struct BotsArgs {
    /// Entries to generate, each with three phrasings.
    #[arg(long, default_value_t = 10_000, value_parser = clap::value_parser!(u16).range(1..=10_000))]
    entries: u16,
    /// Questions to ask. The first half, which starts with empty caches, and the second half are reported separately.
    #[arg(long, default_value_t = 20_000, value_parser = clap::value_parser!(u32).range(2..))]
    questions: u32,
    /// Also measure the ack latency of ordinary messages while the nodes encode the entries, using the converted model
    /// in this directory.
    #[arg(long, value_name = "DIR")]
    encoder: Option<PathBuf>,
    /// With `--encoder`: measured seconds per level.
    #[arg(long, default_value_t = 8)]
    secs: u64,
    #[command(flatten)]
    target: TargetArgs,
}

/// # Errors
/// The cluster does not start, the bot does not answer, or the encoder finishes before the measurement does.
pub async fn run(args: &BotsArgs) -> anyhow::Result<()> {
    if let Some(dir) = &args.encoder {
        ensure!(dir.join(MANIFEST).is_file(), "{} has no {MANIFEST}: see docs/operate/encoder.md", dir.display());
    }
    let target = Target::Local(Box::new(Target::start_cluster(&args.target).await?));
    let Target::Local(cluster) = &target else {
        anyhow::bail!("this measurement needs a cluster that it started itself")
    };
    let entries = usize::from(args.entries);
    let token = add_bot(cluster, entries).await?;
    let mix = questions::mix(entries, args.questions as usize);
    let (repeats, half) = (questions::repeats(&mix), mix.len() / 2);
    for (title, range) in [("first half", 0..half), ("second half", half..mix.len())] {
        let repeats = repeats[range.clone()].iter().filter(|is_repeat| **is_repeat).count();
        answers::measure(cluster, title, &mix[range], repeats).await?;
    }
    let Some(encoder) = &args.encoder else { return Ok(()) };
    let (levels, text) = (LEVELS.to_vec(), TextKind::Letter);
    let load = Load {
        levels,
        in_flight: None,
        secs: args.secs,
        warmup: 1,
        sockets: None,
        size: 200,
        text,
        protobuf: false,
        json: false,
    };
    measure_with_encoder(&target, cluster, &token, encoder, &load).await
}

/// Measures each level without the encoder, and again while every node encodes the knowledge base.
async fn measure_with_encoder(
    target: &Target,
    cluster: &Cluster,
    token: &str,
    dir: &Path,
    load: &Load,
) -> anyhow::Result<()> {
    let mut without = Vec::new();
    for in_flight in load.levels() {
        without.push(measure_level(target, load, in_flight).await?);
    }
    for node in cluster.nodes() {
        install(dir, &node.data_dir.join("encoder")).context("install the encoder")?;
    }
    let encoding = json!({ "state": "training", "encoder": false });
    wait_for_models(cluster, token, &encoding).await?;
    for without in without {
        let with = measure_level(target, load, without.in_flight).await?;
        let is_valid = models_match(cluster, token, &encoding).await?;
        ensure!(is_valid, "the encoder finished during the measurement: use more --entries or fewer --secs");
        println!("without encoding: {without}\nduring encoding:  {with}");
        println!(
            "  ratio: p50 {:.2}, p99 {:.2}, acked/s {:.2}",
            with.p50_ms / without.p50_ms,
            with.p99_ms / without.p99_ms,
            with.acked_per_s / without.acked_per_s
        );
    }
    Ok(())
}

/// Copies the model to a staging path first, so that the node never sees a partial copy.
fn install(from: &Path, to: &Path) -> std::io::Result<()> {
    let staging_dir = to.with_extension("new");
    std::fs::create_dir_all(&staging_dir)?;
    for file in std::fs::read_dir(from)? {
        let file = file?;
        std::fs::copy(file.path(), staging_dir.join(file.file_name()))?;
        // Otherwise the disk would write it during the measurement.
        std::fs::File::open(staging_dir.join(file.file_name()))?.sync_all()?;
    }
    std::fs::rename(staging_dir, to)
}

/// Creates the bot's site, waits until the bot is trained, and returns the token of the site's admin.
pub async fn add_bot(cluster: &Cluster, entries: usize) -> anyhow::Result<String> {
    let token = add_site(cluster, SITE).await?;
    let (addr, started) = (&cluster.node(1).client, Instant::now());
    request(addr, &token, "PUT", "/v1/knowledge?file=entries.json", &questions::knowledge_base(entries)).await?;
    request(addr, &token, "PUT", "/v1/bots/bench", &json!({ "cooldown_s": 0 })).await?;
    wait_for_models(cluster, &token, &json!({ "state": "ready", "entries": entries })).await?;
    eprintln!("{entries} entries imported and trained on every node in {:.1} s", started.elapsed().as_secs_f64());
    Ok(token)
}

/// Creates a site, and returns the token of its admin.
pub async fn add_site(cluster: &Cluster, site: &str) -> anyhow::Result<String> {
    cluster.command(&["admin", "sites", "add", "--name", site], "").await?;
    add_administrator(cluster, site).await
}

/// Adds an administrator to a site, and returns their token.
/// # Errors
/// A node refuses.
pub async fn add_administrator(cluster: &Cluster, site: &str) -> anyhow::Result<String> {
    let node = cluster.node(1);
    cluster.command(&["agent", "add", "--site", site, "--name", "owner", "--password-stdin"], PASSWORD).await?;
    let login = everdesk_client::http::login(&node.client, site, "owner", PASSWORD).await?;
    let path = format!("/admin/v1/agents/{}/role", login.agent);
    request(&node.admin, &cluster.admin_token()?, "PUT", &path, &json!({ "role": "admin" })).await?;
    Ok(login.token)
}

async fn wait_for_models(cluster: &Cluster, token: &str, wanted: &Value) -> anyhow::Result<()> {
    let started = Instant::now();
    while !models_match(cluster, token, wanted).await? {
        ensure!(started.elapsed() < TRAINING_TIMEOUT, "the models are not {wanted} after {TRAINING_TIMEOUT:?}");
        wait::pause(POLL_INTERVAL).await;
    }
    Ok(())
}

/// Whether the bot's model has the fields of `wanted` on every node.
async fn models_match(cluster: &Cluster, token: &str, wanted: &Value) -> anyhow::Result<bool> {
    for node in cluster.nodes() {
        let bots = request(&node.client, token, "GET", "/v1/bots", &Value::Null).await?;
        let model = &bots["bots"][0]["model"];
        ensure!(model["state"] != "failed", "training failed: {}", model["error"]);
        if wanted.as_object().into_iter().flatten().any(|(field, value)| model[field] != *value) {
            return Ok(false);
        }
    }
    Ok(true)
}

pub async fn request(addr: &str, token: &str, method: &str, path: &str, body: &Value) -> anyhow::Result<Value> {
    let (bearer, body) = (format!("Bearer {token}"), if body.is_null() { String::new() } else { body.to_string() });
    let headers = [("Authorization", bearer.as_str()), ("Content-Type", "application/json")];
    let answer = Connection::open(addr).await?.request(method, path, &headers, body.as_bytes()).await?;
    ensure!((200..300).contains(&answer.status), "{method} {path}: {} {}", answer.status, answer.text());
    Ok(serde_json::from_slice(&answer.body).unwrap_or(Value::Null))
}
