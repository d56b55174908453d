//! Measures `everdesk import`: its rate, its memory, and how its time grows with the size of the history.

use std::io::{BufWriter, Write};
use std::path::Path;
use std::time::{Duration, Instant};

use anyhow::ensure;
use harness::cluster::Cluster;
use harness::wait;
use serde_json::json;

use crate::bots::add_site;
use crate::target::{Target, TargetArgs};

const RATE_MIN: f64 = 5_000.0;
const MEMORY_MIB_MAX: u64 = 256;
/// The maximum ratio between the durations of the large import and the small one, which has a tenth of the messages.
const GROWTH_MAX: f64 = 12.0;
const MESSAGES_PER_CONVERSATION: u64 = 10;
const CONVERSATIONS_PER_CUSTOMER: u64 = 2;
/// This many conversations are interleaved, as in a file that is sorted by time.
const INTERLEAVED: u64 = 100;

#[derive(Debug, clap::Args)]
pub struct ImportArgs {
    /// Number of messages in the large import. The small import has a tenth as many.
    #[arg(long, default_value_t = 1_000_000, value_parser = clap::value_parser!(u64).range(10_000..))]
    messages: u64,
    #[command(flatten)]
    target: TargetArgs,
}

/// # Errors
/// The cluster does not start, an import fails, or a target is missed.
pub async fn run(args: &ImportArgs) -> anyhow::Result<()> {
    let (small_s, _) = measure(&args.target, args.messages / 10).await?;
    let (large_s, memory_mib) = measure(&args.target, args.messages).await?;
    let (rate, growth) = (args.messages as f64 / large_s, large_s / small_s);
    println!("ten times the data takes {growth:.1} times as long");
    ensure!(rate >= RATE_MIN, "the import stored fewer than {RATE_MIN} messages a second");
    ensure!(memory_mib < MEMORY_MIB_MAX, "the importer used {MEMORY_MIB_MAX} MiB or more");
    ensure!(growth <= GROWTH_MAX, "ten times the data took more than {GROWTH_MAX} times as long");
    Ok(())
}

/// Imports into a new cluster. Returns the seconds, and the importer's peak memory in MiB.
async fn measure(target: &TargetArgs, messages: u64) -> anyhow::Result<(f64, u64)> {
    let (cluster, dir) = (Target::start_cluster(target).await?, tempfile::tempdir()?);
    let token = add_site(&cluster, "shop").await?;
    write_history(&dir.path().join("history.jsonl"), messages)?;
    let started = Instant::now();
    let memory_mib = import(&cluster, &token, dir.path()).await?;
    let seconds = started.elapsed().as_secs_f64();
    println!("{messages} messages: {seconds:.1} s, {:.0} a second, {memory_mib} MiB", messages as f64 / seconds);
    Ok((seconds, memory_mib))
}

async fn import(cluster: &Cluster, token: &str, dir: &Path) -> anyhow::Result<u64> {
    let mut command = tokio::process::Command::new(cluster.binary());
    command.arg("import").arg(dir).arg(format!("--url=http://{}", cluster.node(1).client));
    let mut child = command.env("EVERDESK_API_KEY", token).kill_on_drop(true).spawn()?;
    let (status_file, mut peak_kib) = (format!("/proc/{}/status", child.id().unwrap_or(0)), 0_u64);
    loop {
        let text = std::fs::read_to_string(&status_file).unwrap_or_default();
        let kib =
            text.lines().find_map(|line| line.strip_prefix("VmHWM:")?.split_whitespace().next()?.parse::<u64>().ok());
        peak_kib = peak_kib.max(kib.unwrap_or(0));
        if let Some(status) = child.try_wait()? {
            ensure!(status.success(), "the import failed");
            ensure!(peak_kib > 0, "the importer's memory cannot be read");
            return Ok(peak_kib >> 10);
        }
        wait::pause(Duration::from_millis(20)).await;
    }
}

fn write_history(path: &Path, messages: u64) -> anyhow::Result<()> {
    let (mut out, mut random) = (BufWriter::new(std::fs::File::create(path)?), fastrand::Rng::with_seed(1));
    writeln!(out, "{}", json!({ "type": "header", "format": 1, "source": "bench" }))?;
    writeln!(out, "{}", json!({ "type": "agent", "id": "1", "name": "Owner", "username": "owner" }))?;
    let block = INTERLEAVED * MESSAGES_PER_CONVERSATION;
    for id in 0..messages {
        let conversation = id / block * INTERLEAVED + id % INTERLEAVED;
        let (customer, turn) = ((conversation / CONVERSATIONS_PER_CUSTOMER).to_string(), id % block / INTERLEAVED);
        if turn == 0 {
            if conversation.is_multiple_of(CONVERSATIONS_PER_CUSTOMER) {
                let email = format!("c{customer}@home.example");
                writeln!(out, "{}", json!({ "type": "customer", "id": customer, "name": "Mia", "emails": [email] }))?;
            }
            let line = json!({ "type": "conversation", "id": conversation.to_string(), "customer": customer, "number": conversation + 1 });
            writeln!(out, "{line}")?;
        }
        let words: Vec<String> = (0..25).map(|_| format!("w{}", random.u32(..20_000))).collect();
        let from = if turn.is_multiple_of(2) { "customer" } else { "agent:1" };
        let line = json!({
            "type": "message", "id": id.to_string(), "conversation": conversation.to_string(),
            "at_ms": 1_700_000_000_000 + id * 1_000, "from": from, "text": words.join(" "),
        });
        writeln!(out, "{line}")?;
    }
    Ok(out.flush()?)
}
