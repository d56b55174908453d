//! Adds, restarts and replaces the nodes of one large shard under load, and checks that the cluster heals.
//! Invariant: a missed target fails the run only after all phases have printed their results.
//! The data is deleted at the end.

pub mod files;
pub mod load;
mod phase;

use std::time::{Duration, Instant};

use anyhow::{Context, ensure};
use harness::cluster::{Cluster, Status};
use harness::{http, replicas, wait};

use crate::target::counter;
use files::Files;
use load::Load;
use phase::{Copies, Phase, Table};

const SAMPLE_INTERVAL: Duration = Duration::from_secs(1);
const SETTLE_TIMEOUT: Duration = Duration::from_secs(120);
const STOP_TIMEOUT: Duration = Duration::from_secs(30);
/// During the warm-up, the nodes purge the uploads from their logs. A later purge would raise the baseline p99.
const WARM_UP: Duration = Duration::from_secs(90);

#[derive(Debug, clap::Args)]
pub struct HealArgs {
    /// Megabytes of incompressible files in the shard.
    #[arg(long, default_value_t = 6_000, value_parser = clap::value_parser!(u64).range(10..=64_000))]
    files_mb: u64,
    /// Messages per second.
    #[arg(long, default_value_t = 500, value_parser = clap::value_parser!(u32).range(1..=10_000))]
    rate: u32,
    /// Seconds that each node stays down before its restart.
    #[arg(long, default_value_t = 90)]
    downtime_secs: u64,
    /// Duration of the baseline phase without faults, in seconds.
    #[arg(long, default_value_t = 30, value_parser = clap::value_parser!(u64).range(1..))]
    quiet_secs: u64,
    /// The longest wait for a healthy cluster in each phase, in seconds.
    #[arg(long, default_value_t = 900)]
    heal_secs: u64,
    /// The cluster setting `copy_mib_per_s`. Lower it for a small shard, so that a copy lasts at least 10 seconds.
    #[arg(long)]
    copy_mib_per_s: Option<u32>,
    /// Additional argument for `everdesk start`. Can be repeated.
    #[arg(long = "node-arg", allow_hyphen_values = true)]
    node_args: Vec<String>,
}

/// Prints a table with one row per phase.
/// # Errors
/// A target was missed, a node exited, or the cluster did not heal in time.
pub async fn run(args: &HealArgs) -> anyhow::Result<()> {
    let node_args: Vec<&str> = args.node_args.iter().map(String::as_str).chain(["--shards=1"]).collect();
    let mut cluster = Cluster::start_with(3, &node_args).await?;
    if let Some(rate) = args.copy_mib_per_s {
        cluster.command(&["admin", "settings", "set", "copy_mib_per_s", "--value", &rate.to_string()], "").await?;
    }
    let files = Files::upload(&cluster.node(1).client, args.files_mb).await?;
    wait_for_compactions(&cluster).await;
    // Reserve the addresses of the nodes that join later, so that clients can fail over to them.
    let (joining, replacement) = (cluster.add_node(None)?, cluster.add_node(None)?);
    let load = Load::start(&cluster, args.rate).await?;
    wait::pause(WARM_UP).await;

    let mut run = Run { args, cluster, load, serving: vec![1, 2, 3], table: Table::start() };
    run.quiet().await?;
    run.replace(Phase::new("join n4"), 3, joining).await?;
    for number in run.serving.clone() {
        run.restart(number).await?;
    }
    let phase = Phase::new("replace n2");
    run.cluster.kill(2);
    run.replace(phase, 2, replacement).await?;
    run.read_back(&files, replacement).await?;
    run.table.finish()
}

/// Waits for the compactions that the uploads cause. They would raise the baseline p99 of the quiet phase, and make the
/// later phases' latency target too easy.
async fn wait_for_compactions(cluster: &Cluster) {
    let started = Instant::now();
    for node in cluster.nodes() {
        let debt = async || cluster.metric(node.number, "chat_storage_compaction_debt_bytes").await.ok();
        while debt().await != Some(0.0) && started.elapsed() < SETTLE_TIMEOUT {
            wait::pause(SAMPLE_INTERVAL).await;
        }
    }
    eprintln!("Waited {:.0?} for compactions (limit: {SETTLE_TIMEOUT:?}).", started.elapsed());
}

struct Run<'a> {
    args: &'a HealArgs,
    cluster: Cluster,
    load: Load,
    /// The nodes that must be running now.
    serving: Vec<u64>,
    table: Table,
}

impl Run<'_> {
    async fn quiet(&mut self) -> anyhow::Result<()> {
        let mut phase = Phase::new("quiet");
        phase.copies_before = self.copies().await?;
        let outcome = self.watch_for(&mut phase, self.args.quiet_secs).await;
        self.table.add(&phase, &self.load);
        outcome
    }

    /// Starts the node `new`, and removes the node `old`, so that its replica is recreated on `new`.
    async fn replace(&mut self, mut phase: Phase, old: u64, new: u64) -> anyhow::Result<()> {
        phase.copies_expected = 1;
        self.serving.retain(|number| *number != old);
        let outcome = async {
            phase.copies_before = self.copies().await?;
            self.cluster.run(new).await?;
            self.serving.push(new);
            self.cluster.command(&["admin", "remove", &format!("n{old}")], "").await?;
            self.watch_until_healed(&mut phase).await?;
            self.cluster.process(old).context("the node never ran")?.wait(STOP_TIMEOUT).await
        };
        let outcome = outcome.await;
        self.table.add(&phase, &self.load);
        outcome?;
        self.cluster.mark_removed(old);
        Ok(tokio::fs::remove_dir_all(&self.cluster.node(old).data_dir).await?)
    }

    async fn restart(&mut self, number: u64) -> anyhow::Result<()> {
        let mut phase = Phase::new(&format!("restart n{number}"));
        self.serving.retain(|other| *other != number);
        let outcome = async {
            phase.copies_before = self.copies().await?;
            self.cluster.process(number).context("the node never ran")?.terminate(STOP_TIMEOUT).await?;
            self.watch_for(&mut phase, self.args.downtime_secs).await?;
            self.cluster.spawn(number).await?;
            self.serving.push(number);
            self.watch_until_healed(&mut phase).await
        };
        let outcome = outcome.await;
        self.table.add(&phase, &self.load);
        outcome
    }

    /// Stops the load, and reads all messages and files through the node `number`.
    async fn read_back(&mut self, files: &Files, number: u64) -> anyhow::Result<()> {
        let failed = self.load.stop().await;
        let mut phase = Phase::new("read back");
        let outcome = async {
            replicas::check_same_state(&self.cluster).await?;
            // Node 1 is the last original node. After it is killed, the data can come only from the two new replicas.
            self.cluster.kill(1);
            let messages = self.load.verify(&self.cluster, number).await?;
            anyhow::Ok((messages, files.verify(&self.cluster.node(number).client).await?))
        };
        let outcome = outcome.await;
        phase.record_memory(&mut self.cluster);
        self.table.add(&phase, &self.load);
        let (messages, files) = outcome?;
        println!("All {messages} acknowledged messages and all {files} files were read back.");
        // This includes the sends that failed between phases, or after their phase's row was printed.
        ensure!(failed == 0, "{failed} sends failed");
        Ok(())
    }

    async fn watch_for(&mut self, phase: &mut Phase, secs: u64) -> anyhow::Result<()> {
        let started = Instant::now();
        while started.elapsed().as_secs() < secs {
            self.sample(phase).await?;
        }
        Ok(())
    }

    /// Waits until the cluster is healthy, and the shard's voters are exactly the serving nodes.
    async fn watch_until_healed(&mut self, phase: &mut Phase) -> anyhow::Result<()> {
        let (started, mut last) = (Instant::now(), "no response".to_owned());
        while started.elapsed().as_secs() < self.args.heal_secs {
            let Some(status) = self.sample(phase).await? else { continue };
            let is_moved = self.serving.iter().all(|number| status.held_by(*number) == 1) && status.has_voters(3);
            if is_moved && status.raw["health"]["state"] == "healthy" {
                return Ok(());
            }
            last = status.raw.to_string();
        }
        anyhow::bail!("the cluster did not heal within {} s; last status: {last}", self.args.heal_secs)
    }

    /// Waits for the next sample and records it. Returns `None` if a node does not respond, as during its start.
    async fn sample(&mut self, phase: &mut Phase) -> anyhow::Result<Option<Status>> {
        wait::pause(SAMPLE_INTERVAL).await;
        phase.record_memory(&mut self.cluster);
        for &number in &self.serving {
            let has_exited = self.cluster.process(number).is_none_or(|process| process.ended().is_some());
            ensure!(!has_exited, "node {number} has exited:\n{}", self.cluster.log_tail(number));
        }
        let requested_at = Instant::now();
        // Read the counters after the status. If they show an unfinished copy, it had not finished when the status was
        // read either.
        let (Ok(status), Ok(copies)) = (self.cluster.status(self.serving[0]).await, self.copies().await) else {
            return Ok(None);
        };
        phase.record(requested_at, &status, copies);
        Ok(Some(status))
    }

    /// The copies of the data shard that the serving nodes have received since they started.
    async fn copies(&self) -> anyhow::Result<Copies> {
        let mut copies = Copies::default();
        for &number in &self.serving {
            let metrics = http::get(&self.cluster.node(number).client, "/metrics", &[]).await?.text();
            let count = |name| counter(&metrics, name).unwrap_or(0.0) as u64;
            copies.started += count(r#"chat_snapshots_started_total{shard="g1"}"#);
            copies.installed += count(r#"chat_snapshots_installed_total{shard="g1"}"#);
        }
        Ok(copies)
    }
}
