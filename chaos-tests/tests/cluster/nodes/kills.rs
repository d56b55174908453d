//! Tests that acked messages survive when processes are killed.

use std::time::Duration;

use harness::cluster::Cluster;
use harness::oracle;
use harness::wait;
use harness::workload::{Shape, Workload};

const LOAD_TIMEOUT: Duration = Duration::from_secs(60);

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn acked_messages_survive_the_kill_of_the_busiest_leader() -> anyhow::Result<()> {
    let mut cluster = Cluster::start(3).await?;
    let mut load = Workload::start(&cluster, &Shape::default()).await?;
    load.wait_for_acks(600, LOAD_TIMEOUT).await?;
    let (victim, shards) = cluster.busiest_leader().await?;
    cluster.kill(victim);
    // The other nodes keep serving. The killed node then restarts while clients are still writing.
    load.wait_for_acks(600, LOAD_TIMEOUT).await?;
    cluster.restart(&[victim]).await?;
    load.wait_for_acks(600, LOAD_TIMEOUT).await?;
    load.stop().await?;
    let tally = oracle::check(&cluster, &load).await?;
    println!("killed n{victim}, leader of {shards:?}: {tally:?}");
    assert!(tally.reconnects > 0, "no client reconnected, so failover was not tested");
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn acked_messages_survive_when_all_three_are_killed_at_once() -> anyhow::Result<()> {
    let mut cluster = Cluster::start(3).await?;
    let mut load = Workload::start(&cluster, &Shape::default()).await?;
    load.wait_for_acks(600, LOAD_TIMEOUT).await?;
    cluster.kill_all();
    wait::pause(Duration::from_millis(500)).await;
    cluster.restart(&[1, 2, 3]).await?;
    load.wait_for_acks(600, LOAD_TIMEOUT).await?;
    load.stop().await?;
    let tally = oracle::check(&cluster, &load).await?;
    println!("{tally:?}");
    assert!(tally.reconnects > 0, "no client reconnected, so failover was not tested");
    Ok(())
}
