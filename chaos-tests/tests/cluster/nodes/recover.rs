//! Tests of `everdesk recover`: all nodes are killed, and the remaining data directories become a cluster again.
//!
//! An ack needs only a majority of replicas, so the surviving directories may lack the newest messages.
//! Each test therefore checks:
//! - Messages that were acked before every replica had caught up are stored once, at their seqs.
//! - Later messages may be missing only from the end of their session, so that histories have no gaps.
//! - The recovered cluster has no message that the old one did not have.

use std::path::PathBuf;
use std::time::Duration;

use anyhow::{Context, ensure};
use harness::cluster::{Cluster, Status};
use harness::history::Record;
use harness::workload::{Acked, PASSWORD, Shape, Visitor, Workload};
use harness::{oracle, restored, wait};
use proto::ids::AgentId;
use proto::log::command::Target;

const LOAD_TIMEOUT: Duration = Duration::from_secs(60);
const REPLICATION_TIMEOUT: Duration = Duration::from_secs(90);
const REFUSAL_TIMEOUT: Duration = Duration::from_secs(30);

/// A cluster whose nodes were all killed, with the last known state.
struct DeadCluster {
    cluster: Cluster,
    name: String,
    visitors: Vec<Visitor>,
    agents: Vec<AgentId>,
    /// The recorded requests and responses of the clients.
    records: Vec<Record>,
    /// Messages that were acked and are on every replica.
    safe: Vec<Acked>,
    /// Every acked message, including those in `safe`.
    all: Vec<Acked>,
    /// The cluster status just before the nodes were killed.
    last: Status,
}

/// Waits until every replica of every group has applied everything that was acked before the call.
async fn wait_caught_up(cluster: &Cluster) -> anyhow::Result<()> {
    let mut target_indexes = Vec::new();
    for node in cluster.members() {
        let status = cluster.status(node.number).await?;
        target_indexes.extend(status.shards.iter().filter_map(|shard| Some((shard.shard, shard.applied?))));
    }
    let caught_up = wait::until("every replica has caught up", LOAD_TIMEOUT, async || {
        for node in cluster.members() {
            let status = cluster.status(node.number).await.ok()?;
            let behind = |(shard, index): &(u64, u64)| {
                status
                    .shards
                    .iter()
                    .any(|one| one.shard == *shard && one.applied.is_some_and(|applied| applied < *index))
            };
            if target_indexes.iter().any(behind) {
                return None;
            }
        }
        Some(())
    });
    caught_up.await
}

async fn kill_under_load(nodes: usize) -> anyhow::Result<DeadCluster> {
    let mut cluster = Cluster::start(nodes.min(3)).await?;
    for _ in 3..nodes {
        let number = cluster.add_node(None)?;
        cluster.run(number).await?;
    }
    restored::wait_for_voters(&cluster, REPLICATION_TIMEOUT).await?;
    let shape = Shape { visitors: 40, agents: 4, answer_every: 3, close_after: 25, ..Shape::default() };
    let load = Workload::start(&cluster, &shape).await?;
    load.wait_for_acks(2_000, LOAD_TIMEOUT).await?;
    let safe = load.acked();
    wait_caught_up(&cluster).await?;
    load.wait_for_acks(300, LOAD_TIMEOUT).await?;
    let last = cluster.overview().await?;
    let name = last.raw["name"].as_str().context("the status names no cluster")?.to_owned();
    cluster.kill_all();
    let (all, records) = (load.acked(), load.recorder.lines());
    let (visitors, agents) = (load.visitors.clone(), load.agents.clone());
    Ok(DeadCluster { cluster, name, visitors, agents, records, safe, all, last })
}

fn dir_of(dead: &DeadCluster, number: u64) -> String {
    dead.cluster.node(number).data_dir.display().to_string()
}

/// Returns every file of a directory with its bytes.
fn read_files(dir: &std::path::Path) -> anyhow::Result<std::collections::BTreeMap<PathBuf, Vec<u8>>> {
    let mut files = std::collections::BTreeMap::new();
    for entry in std::fs::read_dir(dir)? {
        let path = entry?.path();
        if path.is_dir() {
            files.extend(read_files(&path)?);
        } else {
            files.insert(path.clone(), std::fs::read(&path)?);
        }
    }
    Ok(files)
}

/// Recovers the directories of `survivors` into a new node, which listens at the addresses of the old node `replaced`.
async fn recover(dead: &DeadCluster, survivors: &[u64], replaced: u64) -> anyhow::Result<Cluster> {
    let mut cluster = Cluster::empty(&[])?;
    let into = cluster.dir().join("recovered");
    let dirs: Vec<String> = survivors.iter().map(|number| dir_of(dead, *number)).collect();
    let into_text = into.display().to_string();
    let mut args = vec!["recover", "--into", into_text.as_str()];
    dirs.iter().for_each(|dir| args.extend(["--data-dir", dir.as_str()]));
    let before = survivors.iter().map(|number| read_files(&dead.cluster.node(*number).data_dir));
    let before = before.collect::<anyhow::Result<Vec<_>>>()?;
    let refused = cluster.offline(&args, "some other name\n").await.expect_err("the confirmation was wrong");
    ensure!(format!("{refused:#}").contains("nothing was changed") && !into.exists(), "{refused:#}");
    let text = cluster.offline(&args, &format!("{}\n", dead.name)).await?;
    println!("{}", text.trim());
    for (number, before) in survivors.iter().zip(before) {
        ensure!(
            read_files(&dead.cluster.node(*number).data_dir)? == before,
            "the directory of node {number} was changed"
        );
    }
    // Reuse the admin token of the old cluster's first node, as an operator would. It must stay valid on every node.
    std::fs::copy(dead.cluster.node(1).data_dir.join("admin.json"), into.join("admin.json"))?;
    cluster.add_replacement_node(into, &dead.cluster, replaced)?;
    cluster.run(1).await?;
    Ok(cluster)
}

/// Checks the recovered cluster, first alone and then with three nodes. Returns how many acked messages were lost.
async fn check_recovered(dead: &DeadCluster, cluster: &mut Cluster) -> anyhow::Result<usize> {
    let status = cluster.status(1).await?;
    ensure!(status.raw["name"] == dead.name.as_str(), "the cluster name changed: {}", status.raw["name"]);
    ensure!(status.raw["cluster"] != dead.last.raw["cluster"], "the cluster kept its old ID");
    let recovered = oracle::histories(cluster, 1, &dead.visitors).await?;
    let missing_acks = restored::check_history(&recovered, &dead.records, &dead.safe)?;
    ensure!(missing_acks.is_empty(), "{} acks that every replica had are lost", missing_acks.len());
    let lost = restored::check_history(&recovered, &dead.records, &dead.all)?.len();
    restored::check_conversations_continue(cluster, &recovered, &dead.visitors, &dead.agents, PASSWORD).await?;
    for _ in 0..2 {
        let number = cluster.add_node(None)?;
        cluster.run(number).await?;
    }
    restored::wait_for_voters(cluster, REPLICATION_TIMEOUT).await?;
    let shape = Shape { agents: 0, visitors: 20, ..Shape::default() };
    let mut load = Workload::start(cluster, &shape).await?;
    load.wait_for_acks(500, LOAD_TIMEOUT).await?;
    load.stop().await?;
    oracle::check(cluster, &load).await?;
    Ok(lost)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn recovery_from_one_of_three_directories_refuses_old_nodes() -> anyhow::Result<()> {
    let mut dead = kill_under_load(3).await?;
    // All other nodes dial the node with the highest ID. The recovered node takes over its addresses, so that the old
    // nodes log its refusal.
    let mut cluster = recover(&dead, &[3], 3).await?;
    // Restart an old node. It is not a majority on its own, and the recovered node must not help it form one.
    dead.cluster.spawn(1).await?;
    let refused = wait::until("the old node is refused", REFUSAL_TIMEOUT, async || {
        dead.cluster.log_tail(1).contains("recreated without this node").then_some(())
    });
    refused.await.with_context(|| dead.cluster.log_tail(1))?;
    let lost = check_recovered(&dead, &mut cluster).await?;
    let ready = harness::http::get(&dead.cluster.node(1).client, "/health/ready", &[]).await?;
    ensure!(ready.status == 503, "the old node serves clients again: {}", ready.status);
    println!("{} acks, {} of them on all replicas; {lost} lost", dead.all.len(), dead.safe.len());
    Ok(())
}

/// Recovers without `lost_shards`, and checks that they start empty and that all other conversations survive.
async fn check_emptied(dead: &DeadCluster, args: &[&str], into: &str, lost_shards: &[u64]) -> anyhow::Result<()> {
    let flags: Vec<String> = lost_shards.iter().map(|shard| format!("--accept-empty=g{shard}")).collect();
    let args: Vec<&str> = args.iter().copied().chain(flags.iter().map(String::as_str)).collect();
    dead.cluster.offline(&args, "").await?;
    std::fs::copy(dead.cluster.node(1).data_dir.join("admin.json"), PathBuf::from(into).join("admin.json"))?;
    let mut cluster = Cluster::empty(&[])?;
    cluster.add_node(Some(into.into()))?;
    cluster.run(1).await?;
    let shards = dead.last.data_shards().count() as u32;
    let is_emptied = |session| lost_shards.contains(&u64::from(Target::Session(session).shard(shards).0));
    let (lost, kept): (Vec<Visitor>, Vec<Visitor>) =
        dead.visitors.iter().cloned().partition(|visitor| is_emptied(visitor.session));
    ensure!(!lost.is_empty() && !kept.is_empty(), "{} sessions lost, {} kept", lost.len(), kept.len());
    let recovered = oracle::histories(&cluster, 1, &kept).await?;
    let safe: Vec<Acked> = dead.safe.iter().filter(|acked| !is_emptied(acked.session)).cloned().collect();
    let missing_acks = restored::check_history(&recovered, &dead.records, &safe)?;
    ensure!(missing_acks.is_empty(), "{} acks of the surviving shards are lost", missing_acks.len());
    let result = oracle::histories(&cluster, 1, &lost[..1]).await;
    ensure!(result.is_err(), "an emptied shard still has a conversation: {result:?}");
    let mut load = Workload::start(&cluster, &Shape { agents: 0, visitors: 20, ..Shape::default() }).await?;
    load.wait_for_acks(500, LOAD_TIMEOUT).await?;
    load.stop().await?;
    oracle::check(&cluster, &load).await?;
    println!("{lost_shards:?} began empty: {} sessions lost, {} kept", lost.len(), kept.len());
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn recovery_from_two_of_five_directories_reports_a_missing_shard() -> anyhow::Result<()> {
    let dead = kill_under_load(5).await?;
    let has_replica = |number: u64, shard: &harness::cluster::ShardStatus| {
        shard.shard == 0 || shard.replicas.iter().any(|replica| replica.node == number)
    };
    let pairs = (1..=5_u64).flat_map(|a| (a + 1..=5).map(move |b| (a, b)));
    let missing = |(a, b): (u64, u64)| {
        dead.last.shards.iter().find(|shard| !has_replica(a, shard) && !has_replica(b, shard)).map(|shard| shard.shard)
    };
    let (complete, incomplete): (Vec<_>, Vec<_>) = pairs.partition(|pair| missing(*pair).is_none());
    let (a, b) = *complete.first().context("no two nodes hold every shard")?;
    if let Some(pair) = incomplete.first() {
        let into = dead.cluster.dir().join("never").display().to_string();
        let (first_dir, second_dir) = (dir_of(&dead, pair.0), dir_of(&dead, pair.1));
        let args =
            ["recover", "--data-dir", &first_dir, "--data-dir", &second_dir, "--into", &into, "--confirm", &dead.name];
        let result = dead.cluster.offline(&args, "").await.expect_err("a shard is missing");
        let flag = format!("--accept-empty g{}", missing(*pair).context("a missing shard")?);
        ensure!(format!("{result:#}").contains(&flag), "{result:#}");
        let lost_shards =
            dead.last.data_shards().filter(|shard| !has_replica(pair.0, shard) && !has_replica(pair.1, shard));
        check_emptied(&dead, &args, &into, &lost_shards.map(|shard| shard.shard).collect::<Vec<_>>()).await?;
    }
    let mut cluster = recover(&dead, &[a, b], b).await?;
    let lost = check_recovered(&dead, &mut cluster).await?;
    println!("n{a} and n{b} of 5: {} acks, {} of them on all replicas; {lost} lost", dead.all.len(), dead.safe.len());
    Ok(())
}
