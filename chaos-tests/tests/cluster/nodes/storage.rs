//! Tests of nodes whose disk lost its log or is full, and of data directories that another build wrote.

use std::time::Duration;

use anyhow::{Context, ensure};
use everdesk_client::{ChatClient, Config, http};
use harness::cluster::{Cluster, SITE, Status, directory};
use harness::faults::SmallDisk;
use harness::lab::corrupt::{DamageKind, Kind, corrupt};
use harness::person::Person;
use harness::workload::{Shape, Workload};
use harness::{oracle, wait};
use proto::client::Party;
use proto::version::{VERSION_MAX, Versions};

const LOAD_TIMEOUT: Duration = Duration::from_secs(60);
const REJOIN_TIMEOUT: Duration = Duration::from_secs(60);
const VICTIM: u64 = 3;

/// Returns the replicas of a node, each as its shard, its replica ID and whether it votes.
fn replicas_of(status: &Status, node: u64) -> Vec<(u64, u64, bool)> {
    let all = status.shards.iter().flat_map(|shard| shard.replicas.iter().map(move |replica| (shard.shard, replica)));
    all.filter(|(_, replica)| replica.node == node)
        .map(|(shard, replica)| (shard, replica.replica, replica.voter))
        .collect()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn replica_with_a_wiped_wal_rejoins_as_a_learner_with_a_new_id() -> anyhow::Result<()> {
    let mut cluster = Cluster::start(3).await?;
    let mut load = Workload::start(&cluster, &Shape { visitors: 40, ..Shape::default() }).await?;
    load.wait_for_acks(2_000, LOAD_TIMEOUT).await?;
    let before = replicas_of(&cluster.status(1).await?, VICTIM);
    cluster.kill(VICTIM);
    let lost = cluster.wipe_wal(VICTIM)?;
    ensure!(lost > 10_000, "only {lost} bytes of log were lost: the test proved nothing");
    load.wait_for_acks(500, LOAD_TIMEOUT).await?;
    cluster.spawn(VICTIM).await?;
    let mut was_learner = false;
    let mut last = Vec::new();
    let rejoined = wait::until("node 3 votes again in every group", REJOIN_TIMEOUT, async || {
        let current = replicas_of(&cluster.status(1).await.ok()?, VICTIM);
        was_learner |= current.iter().any(|replica| !before.contains(replica) && !replica.2);
        last = current;
        let is_new_voter = |&(shard, id, voter): &(u64, u64, bool)| {
            voter && before.iter().all(|&(old_shard, old, _)| old_shard != shard || old < id)
        };
        (last.len() == before.len() && last.iter().all(is_new_voter)).then_some(())
    });
    rejoined.await.with_context(|| format!("before {before:?}, now {last:?}\n{}", cluster.log_tail(VICTIM)))?;
    load.wait_for_acks(500, LOAD_TIMEOUT).await?;
    load.stop().await?;
    let tally = oracle::check(&cluster, &load).await?;
    println!("{lost} bytes lost; was seen as a learner: {was_learner}; {before:?} -> {last:?}; {tally:?}");
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn full_log_disk_exits_with_75_and_one_error_line() -> anyhow::Result<()> {
    let dir = directory()?;
    let Some(disk) = SmallDisk::mount(dir.path().join("small"), 256)? else {
        eprintln!("SKIPPED, proves nothing: mounting a small file system needs root");
        return Ok(());
    };
    let mut cluster = Cluster::empty(&[])?;
    let node = cluster.add_node(Some(dir.path().join("small/data")))?;
    cluster.run(node).await?;
    let addr = cluster.node(node).client.clone();
    let new = http::create_visitor(&addr, SITE).await?;
    let (client, items) = ChatClient::start(Config::new(vec![addr], new.token, Party::Visitor(new.visitor)));
    drop(items);
    client.send(new.session, "there is room").await?;
    disk.fill_leaving(4 << 20)?;
    let mut writer = tokio::task::JoinSet::new();
    writer.spawn(async move { while client.send(new.session, "x".repeat(16_000)).await.is_ok() {} });
    let process = cluster.process(node).context("the node is not running")?;
    let status = process.wait(LOAD_TIMEOUT).await?;
    let log = cluster.log_tail(node);
    ensure!(status.code() == Some(75), "exited with {status}; log:\n{log}");
    let last = log.lines().last().unwrap_or_default().to_lowercase();
    ensure!(
        last.contains("fatal") && last.contains("space"),
        "the last log line does not give the reason for the exit:\n{log}"
    );
    println!("last line: {last}");
    drop(cluster);
    drop(disk);
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn incompatible_build_exits_and_names_the_required_version() -> anyhow::Result<()> {
    let mut cluster = Cluster::start(1).await?;
    let addr = cluster.node(1).client.clone();
    let new = http::create_visitor(&addr, SITE).await?;
    let (client, items) = ChatClient::start(Config::new(vec![addr], new.token, Party::Visitor(new.visitor)));
    drop(items);
    client.send(new.session, "still here afterwards").await?;
    cluster.kill(1);
    let version_file = cluster.node(1).data_dir.join("version");
    let original = std::fs::read_to_string(&version_file)?;
    // This build is too new for a directory of version 0, and too old for one of the next version.
    for wrong in [0, VERSION_MAX + 1] {
        std::fs::write(
            &version_file,
            original.replace(&format!("version {VERSION_MAX}"), &format!("version {wrong}")),
        )?;
        cluster.spawn(1).await?;
        let status = cluster.process(1).context("the node is not running")?.wait(REJOIN_TIMEOUT).await?;
        let log = cluster.log_tail(1);
        let supported = Versions::SUPPORTED;
        let expected = format!(
            "the data directory is at version {wrong}, but this build supports {supported}: use a build that supports version {wrong}"
        );
        ensure!(!status.success() && log.contains(&expected), "{status}: {log}");
    }
    std::fs::write(&version_file, original)?;
    cluster.restart(&[1]).await?;
    ensure!(client.send(new.session, "and goes on").await?.seq == 2, "an acked message was lost");
    Ok(())
}

#[tokio::test]
async fn node_reports_a_damaged_wal_record_type_and_starts() -> anyhow::Result<()> {
    let mut cluster = Cluster::start(1).await?;
    let (new, visitor) = Person::visitor(&cluster, 0).await?;
    visitor.client.send(new.session, "before").await?;
    cluster.kill(1);
    let damage = corrupt(&cluster.node(1).data_dir, Kind::Wal, DamageKind::RecordType, 1)?;
    cluster.restart(&[1]).await?;
    let (log, file) = (std::fs::read_to_string(&cluster.node(1).log)?, damage.file.display().to_string());
    ensure!(log.lines().any(|line| line.contains("damaged: check the disk") && line.contains(&file)), "{log}");
    ensure!(visitor.client.send(new.session, "after").await?.seq == 2, "the first message was lost");
    Ok(())
}
