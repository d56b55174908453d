//! Tests of planned operations: nodes are stopped, drained, removed, added and replaced while visitors write.

use std::process::Stdio;
use std::time::Duration;

use anyhow::Context;
use harness::cluster::{Cluster, ShardStatus, binary, start_args};
use harness::workload::{Shape, Workload};
use harness::{http, oracle, wait};
use rustix::process::{Pid, Signal, kill_process};
use tokio::io::{AsyncBufReadExt, BufReader};
use tokio::process::Command;

const LOAD_TIMEOUT: Duration = Duration::from_secs(60);
/// How long the systemd unit and the Compose file wait before they kill the process.
const STOP_TIMEOUT: Duration = Duration::from_secs(30);

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn graceful_shutdown_transfers_leadership_and_exits_with_0() -> anyhow::Result<()> {
    let mut cluster = Cluster::start(3).await?;
    let mut load = Workload::start(&cluster, &Shape::light()).await?;
    load.wait_for_acks(300, LOAD_TIMEOUT).await?;
    let (leaving, shards) = cluster.busiest_leader().await?;
    let process = cluster.process(leaving).context("not running")?;
    let status = process.terminate(STOP_TIMEOUT).await.with_context(|| cluster.log_tail(leaving))?;
    assert_eq!(status.code(), Some(0), "{}", cluster.log_tail(leaving));
    let log = cluster.log_tail(leaving);
    assert!(log.contains("transferred shard leadership") && log.contains("kept=0"), "{log}");
    let others = cluster.status(if leaving == 1 { 2 } else { 1 }).await?;
    assert_eq!(others.led_by(leaving), [] as [u64; 0], "other nodes must already lead {shards:?}");
    load.wait_for_acks(300, LOAD_TIMEOUT).await?;
    cluster.restart(&[leaving]).await?;
    load.wait_for_acks(300, LOAD_TIMEOUT).await?;
    load.stop().await?;
    let tally = oracle::check(&cluster, &load).await?;
    println!("stopped n{leaving}, leader of {shards:?}: {tally:?}");
    assert!(tally.reconnects > 0, "no client reconnected: the stop proved nothing");
    Ok(())
}

#[tokio::test]
async fn sigterm_right_after_startup_exits_with_0() -> anyhow::Result<()> {
    let dir = tempfile::tempdir()?;
    let mut node = Command::new(binary()?)
        .args(start_args(dir.path())?)
        .stdin(Stdio::null())
        .stdout(Stdio::piped())
        .stderr(Stdio::null())
        .kill_on_drop(true)
        .spawn()?;
    let pid = node.id().and_then(|pid| Pid::from_raw(pid.cast_signed())).context("not running")?;
    let mut lines = BufReader::new(node.stdout.take().context("stdout is not piped")?).lines();
    let stopped = async {
        while !lines.next_line().await?.context("the node never printed its addresses")?.contains("clients http://") {}
        kill_process(pid, Signal::TERM)?;
        anyhow::Ok(node.wait().await?)
    };
    assert_eq!(tokio::time::timeout(LOAD_TIMEOUT, stopped).await??.code(), Some(0));
    Ok(())
}

/// The time allowed for moving all replicas off a node.
const MOVE_TIMEOUT: Duration = Duration::from_secs(90);

/// Waits until every data shard has three voters, none of them on `old_node`.
async fn wait_replaced(cluster: &Cluster, old_node: u64) -> anyhow::Result<()> {
    let mut last_status = String::new();
    let replaced = wait::until("every replica has been replaced", MOVE_TIMEOUT, async || {
        let status = cluster.overview().await.ok()?;
        last_status = status.raw.to_string();
        let is_replaced = |shard: &ShardStatus| {
            shard.replicas.iter().filter(|replica| replica.voter).count() == 3
                && shard.replicas.iter().all(|replica| replica.node != old_node)
        };
        status.data_shards().all(is_replaced).then_some(())
    });
    replaced.await.with_context(|| last_status)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn removed_node_moves_its_replicas_exits_and_cannot_rejoin() -> anyhow::Result<()> {
    let mut cluster = Cluster::start(4).await?;
    let leaving = 2;
    let mut load = Workload::start(&cluster, &Shape::light()).await?;
    load.wait_for_acks(300, LOAD_TIMEOUT).await?;
    cluster.command(&["admin", "remove", "n2"], "").await?;
    let status = cluster.process(leaving).context("not running")?.wait(MOVE_TIMEOUT).await;
    let status = status.with_context(|| cluster.log_tail(leaving))?;
    assert_eq!(status.code(), Some(0), "{}", cluster.log_tail(leaving));
    wait_replaced(&cluster, leaving).await?;
    load.wait_for_acks(300, LOAD_TIMEOUT).await?;
    load.stop().await?;

    cluster.spawn(leaving).await?;
    let status = cluster.process(leaving).context("not running")?.wait(STOP_TIMEOUT).await?;
    let log = cluster.log_tail(leaving);
    assert!(!status.success() && log.contains("this node was removed from the cluster"), "{log}");
    cluster.mark_removed(leaving);
    let refused = cluster.command(&["admin", "remove", "n3"], "").await.expect_err("three nodes are the minimum");
    assert!(format!("{refused:#}").contains("fewer than three active nodes"), "{refused:#}");
    let tally = oracle::check(&cluster, &load).await?;
    println!("removed n{leaving}: {tally:?}");
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn replicas_of_a_dead_node_are_replaced_and_it_can_rejoin() -> anyhow::Result<()> {
    let mut cluster = Cluster::start_with(4, &["--dead-after-s", "3"]).await?;
    let dead = 3;
    let mut load = Workload::start(&cluster, &Shape::light()).await?;
    load.wait_for_acks(300, LOAD_TIMEOUT).await?;
    cluster.kill(dead);
    wait_replaced(&cluster, dead).await?;
    load.wait_for_acks(300, LOAD_TIMEOUT).await?;
    cluster.restart(&[dead]).await?;
    load.wait_for_acks(300, LOAD_TIMEOUT).await?;
    load.stop().await?;
    let tally = oracle::check(&cluster, &load).await?;
    println!("n{dead} was dead: {tally:?}");
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn drained_node_has_no_leaders_or_clients_until_reactivated() -> anyhow::Result<()> {
    let cluster = Cluster::start(3).await?;
    let mut load = Workload::start(&cluster, &Shape::light()).await?;
    load.wait_for_acks(300, LOAD_TIMEOUT).await?;
    cluster.command(&["admin", "drain", "n2"], "").await?;
    let drained = async || {
        let led = cluster.status(1).await.ok()?.led_by(2).len();
        let response = http::get(&cluster.node(2).client, "/health/ready", &[]).await.ok()?;
        (led == 0 && response.status == 503).then_some(())
    };
    wait::until("node 2 is drained", MOVE_TIMEOUT, drained).await?;
    load.wait_for_acks(300, LOAD_TIMEOUT).await?;
    cluster.command(&["admin", "drain", "--cancel", "n2"], "").await?;
    cluster.wait_settled().await?;
    let ready =
        async || (http::get(&cluster.node(2).client, "/health/ready", &[]).await.ok()?.status == 200).then_some(());
    wait::until("node 2 serves again", MOVE_TIMEOUT, ready).await?;
    load.wait_for_acks(300, LOAD_TIMEOUT).await?;
    load.stop().await?;
    let tally = oracle::check(&cluster, &load).await?;
    assert!(tally.reconnects > 0, "no client reconnected: the drain proved nothing");
    println!("{tally:?}");
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn shards_rebalance_to_added_nodes_under_load() -> anyhow::Result<()> {
    let mut cluster = Cluster::start_as_shipped(3, &[]).await?;
    let mut load = Workload::start(&cluster, &Shape::light()).await?;
    load.wait_for_acks(300, LOAD_TIMEOUT).await?;
    for _ in 0..2 {
        let added = cluster.add_node(None)?;
        cluster.run(added).await?;
        load.wait_for_acks(150, LOAD_TIMEOUT).await?;
    }
    let mut last_status = String::new();
    let rebalanced = wait::until("five nodes share the replicas", MOVE_TIMEOUT, async || {
        let status = cluster.overview().await.ok()?;
        let replica_counts: Vec<usize> = (1..=5).map(|node| status.held_by(node)).collect();
        last_status = format!("{replica_counts:?}");
        (status.has_voters(5) && replica_counts.iter().all(|count| (3..=4).contains(count))).then_some(())
    });
    rebalanced.await.with_context(|| last_status)?;
    load.wait_for_acks(300, LOAD_TIMEOUT).await?;
    load.stop().await?;
    let tally = oracle::check(&cluster, &load).await?;
    println!("5 nodes: {tally:?}");
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn cluster_shrinks_to_three_loses_a_zone_and_grows_to_five() -> anyhow::Result<()> {
    let mut cluster = Cluster::empty(&[])?;
    for zone in ["a", "b", "c", "b"] {
        cluster.run_in(zone).await?;
    }
    cluster.wait_settled().await?;
    let mut load = Workload::start(&cluster, &Shape::light()).await?;
    load.wait_for_acks(300, LOAD_TIMEOUT).await?;
    cluster.command(&["admin", "remove", "n4"], "").await?;
    cluster.process(4).context("not running")?.wait(MOVE_TIMEOUT).await?;
    cluster.mark_removed(4);
    wait_replaced(&cluster, 4).await?;
    load.wait_for_acks(300, LOAD_TIMEOUT).await?;

    // Node 3 is the only node in zone c.
    cluster.kill(3);
    load.wait_for_acks(300, LOAD_TIMEOUT).await?;
    for zone in ["b", "c"] {
        cluster.run_in(zone).await?;
        load.wait_for_acks(150, LOAD_TIMEOUT).await?;
    }
    cluster.restart(&[3]).await?;
    let mut last_status = String::new();
    let spread = wait::until("every shard is in three zones", MOVE_TIMEOUT, async || {
        let status = cluster.overview().await.ok()?;
        last_status = status.raw.to_string();
        let zone = |node: u64| cluster.node(node).zone();
        let is_in_all_zones = |shard: &ShardStatus| {
            let zones: std::collections::BTreeSet<&str> = shard.replicas.iter().map(|one| zone(one.node)).collect();
            zones.len() == 3
        };
        (status.has_voters(5) && status.data_shards().all(is_in_all_zones)).then_some(())
    });
    spread.await.with_context(|| last_status)?;
    load.wait_for_acks(300, LOAD_TIMEOUT).await?;
    load.stop().await?;
    let tally = oracle::check(&cluster, &load).await?;
    println!("4, 3, a zone lost, 5 nodes: {tally:?}");
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn wiped_node_rejoins_with_a_new_id_and_new_replicas() -> anyhow::Result<()> {
    let mut cluster = Cluster::start_with(3, &["--dead-after-s", "3"]).await?;
    let mut load = Workload::start(&cluster, &Shape::light()).await?;
    load.wait_for_acks(300, LOAD_TIMEOUT).await?;
    let wiped = 3;
    cluster.kill(wiped);
    std::fs::remove_dir_all(&cluster.node(wiped).data_dir)?;
    // The node restarts at the same addresses, but joins the cluster as n4.
    cluster.run(wiped).await?;
    wait_replaced(&cluster, wiped).await?;
    load.wait_for_acks(300, LOAD_TIMEOUT).await?;
    load.stop().await?;
    let tally = oracle::check(&cluster, &load).await?;
    println!("n{wiped} was wiped: {tally:?}");
    Ok(())
}
