//! Tests how a node catches up after a restart or data loss: from the Raft log, or from a snapshot.
//! The main test runs on data from an earlier release, before the upgrade is finalized.

use std::time::{Duration, Instant};

use anyhow::{Context, ensure};
use harness::cluster::Cluster;
use harness::http::{self, Connection};
use harness::person::Person;
use harness::wait;
use serde_json::{Value, json};

use crate::released;
use crate::support::admin_call;

const WAIT_TIMEOUT: Duration = Duration::from_secs(60);
/// How long the node stays down. It exceeds the flush interval, because the Raft log is purged after each flush.
const DOWNTIME: Duration = Duration::from_secs(35);
/// The number of log entries that the stopped node misses. A log keeps this many only if a member still needs them.
const ENTRIES_MISSED: u64 = 3_000;
/// The increase in `PURGED` that indicates a purge of the busy shard. Idle Raft groups receive fewer entries than this.
const PURGED_MIN: f64 = 500.0;
const PURGED: &str = "chat_log_purged_index";

async fn health(cluster: &Cluster) -> Option<Value> {
    Some(cluster.status(1).await.ok()?.raw["health"].clone())
}

async fn wait_healthy(cluster: &Cluster) -> anyhow::Result<()> {
    let mut last = Value::Null;
    let healthy = wait::until("the cluster is healthy", WAIT_TIMEOUT, async || {
        last = health(cluster).await?;
        (last["state"] == "healthy").then_some(())
    });
    healthy.await.with_context(|| last.to_string())
}

/// Stores 10 MB in the visitor's shard.
async fn upload(cluster: &Cluster, token: &str) -> anyhow::Result<()> {
    let mut random = fastrand::Rng::with_seed(1);
    let text: String = std::iter::repeat_with(|| random.alphanumeric()).take(10_000_000).collect();
    let bearer = format!("Bearer {token}");
    let headers = [("Authorization", bearer.as_str()), ("Content-Type", "text/plain")];
    let mut connection = Connection::open(&cluster.node(1).client).await?;
    let answer = connection.request("POST", "/v1/attachments?name=a.txt", &headers, text.as_bytes()).await?;
    ensure!(answer.status == 200, "{}", answer.text());
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn restart_needs_no_snapshot_and_snapshot_transfer_is_unhealthy() -> anyhow::Result<()> {
    let mut cluster = released::start(3).await?;
    admin_call(&cluster, "PUT", "/admin/v1/settings/rate_limits", &json!({ "value": "off" })).await?;
    admin_call(&cluster, "PUT", "/admin/v1/settings/copy_mib_per_s", &json!({ "value": "1" })).await?;
    for _ in 0..2 {
        cluster.run_in("").await?;
    }
    cluster.wait_settled().await?;
    let (created, visitor) = Person::visitor(&cluster, 0).await?;
    upload(&cluster, &created.token).await?;
    let snapshots = |cluster: &Cluster| [1, 2].map(|node| cluster.log_lines_with(node, "sending snapshot"));
    let before = snapshots(&cluster);
    // Record a baseline: the metric sums all Raft groups, which may have purged their logs during initial replication.
    let purged_before = [cluster.metric(1, PURGED).await?, cluster.metric(2, PURGED).await?];

    cluster.kill(3);
    for number in 0..ENTRIES_MISSED {
        visitor.client.send(created.session, format!("message {number}")).await?;
    }
    let since = Instant::now();
    while since.elapsed() < DOWNTIME {
        visitor.client.send(created.session, "still here").await?;
        wait::pause(Duration::from_millis(200)).await;
    }
    cluster.restart(&[3]).await?;
    wait_healthy(&cluster).await?;
    ensure!(snapshots(&cluster) == before, "node 3 got a snapshot:\n{}", cluster.log_tail(3));

    // Once the others have purged their logs, a node that loses its database needs a snapshot.
    for (node, purged_earlier) in [1, 2].into_iter().zip(purged_before) {
        let is_purged = async || (cluster.metric(node, PURGED).await.ok()? > purged_earlier + PURGED_MIN).then_some(());
        wait::until("the node has purged its log", WAIT_TIMEOUT, is_purged).await?;
    }
    cluster.kill(3);
    std::fs::remove_dir_all(cluster.node(3).data_dir.join("db"))?;
    cluster.spawn(3).await?;
    let copying = wait::until("the status shows the copy", WAIT_TIMEOUT, async || {
        let ready = http::get(&cluster.node(3).client, "/health/ready", &[]).await.ok()?.status;
        let printed = cluster.command(&["status"], "").await.ok()?;
        printed.contains(" s left").then_some((ready, printed))
    });
    let (ready, printed) = copying.await?;
    ensure!(ready == 503, "node 3 was ready during its copy");
    ensure!(printed.starts_with("DEGRADED") && printed.contains("Do not stop n1 or n2"), "{printed}");
    ensure!(printed.contains("2 of 3 nodes are serving"), "{printed}");
    cluster.command(&["admin", "drain", "n2"], "").await?;
    let refused = cluster.command(&["admin", "drain", "n1"], "").await.err().context("no node was left to serve")?;
    ensure!(refused.to_string().contains("wait until n3 is ready"), "{refused}");
    cluster.command(&["admin", "drain", "n2", "--cancel"], "").await?;
    cluster.wait_ready(3).await?;
    wait_healthy(&cluster).await?;
    let status = cluster.command(&["status"], "").await?;
    ensure!(status.contains("The upgrade is unfinished"), "a healthy cluster must report it too: {status}");
    ensure!(cluster.status(1).await?.raw["health"]["upgrade_unfinished"] == true);
    visitor.client.send(created.session, "after the copy").await?;
    visitor.check()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_released_directory_without_database_and_watermarks_is_refused() -> anyhow::Result<()> {
    let mut cluster = Cluster::empty(&[])?;
    released::unpack(3, cluster.dir())?;
    let data_dir = cluster.dir().join("data");
    std::fs::remove_dir_all(data_dir.join("db"))?;
    std::fs::remove_file(data_dir.join("watermarks"))?;
    let number = cluster.add_node(Some(data_dir))?;
    cluster.spawn(number).await?;
    let status = cluster.process(number).context("the node has no process")?.wait(WAIT_TIMEOUT).await?;
    let log = cluster.log_tail(number);
    ensure!(!status.success() && log.contains("`watermarks` file is missing"), "{status}: {log}");
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn status_names_the_nodes_when_a_majority_has_lost_its_data() -> anyhow::Result<()> {
    let mut cluster = Cluster::start_with(3, &["--shards", "1"]).await?;
    wait_healthy(&cluster).await?;
    for node in [2, 3] {
        cluster.kill(node);
    }
    // A node with a partly deleted database refuses to start, and its error explains how to fix that.
    std::fs::remove_file(cluster.node(3).data_dir.join("db/CURRENT"))?;
    cluster.spawn(3).await?;
    cluster.process(3).context("the node has no process")?.wait(WAIT_TIMEOUT).await?;
    ensure!(cluster.log_tail(3).contains("move the `db` directory away"), "{}", cluster.log_tail(3));
    for node in [2, 3] {
        std::fs::remove_dir_all(cluster.node(node).data_dir.join("db"))?;
        cluster.spawn(node).await?;
    }
    let mut last = String::new();
    let named = wait::until("the status names the lost replicas", WAIT_TIMEOUT, async || {
        last = health(&cluster).await?["summary"].to_string();
        last.contains("Replicas are missing on n2 and n3").then_some(())
    });
    named.await.with_context(|| last.clone())?;
    ensure!(!last.contains("preserved"), "{last}");
    Ok(())
}
