//! Tests of nodes that join with an empty disk at the address of a member that is down, while visitors write.

use std::time::Duration;

use anyhow::{Context, ensure};
use harness::cluster::Cluster;
use harness::workload::{Shape, Workload};
use harness::{http, oracle, wait};

/// Far less than the default of `--dead-after-s`.
const TIMEOUT: Duration = Duration::from_secs(90);

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn three_nodes_lose_their_disks_in_turn_and_no_message() -> anyhow::Result<()> {
    // The nodes share an admin token, as pods do.
    let token_file = tempfile::NamedTempFile::new()?;
    std::fs::write(&token_file, "0123456789abcdefghijklmnopqrstuvwxyzABCDEFG")?;
    let mut cluster = Cluster::start_with(3, &["--admin-token-file", &token_file.path().to_string_lossy()]).await?;
    let tokens = [cluster.join_token().await?, cluster.join_token().await?, cluster.join_token().await?];
    let mut load = Workload::start(&cluster, &Shape::light()).await?;
    load.wait_for_acks(300, TIMEOUT).await?;

    let args = cluster.args.clone();
    for (number, token) in (1..=3).zip(tokens) {
        cluster.kill(number);
        std::fs::remove_dir_all(&cluster.node(number).data_dir)?;
        let peer = cluster.node(number % 3 + 1).peer.clone();
        cluster.args = [args.clone(), vec!["--join".into(), peer, "--token".into(), token]].concat();
        cluster.spawn_with(number, None)?;
        let ready = wait::until(&format!("the replacement of n{number} is ready"), TIMEOUT, async || {
            http::get(&cluster.node(number).client, "/health/ready", &[]).await.ok().filter(|one| one.status == 200)
        })
        .await;
        ready.with_context(|| cluster.log_tail(number))?;
    }
    expect_voters(&cluster, 3, [4, 5, 6]).await?;
    load.wait_for_acks(300, TIMEOUT).await?;
    load.stop().await?;
    println!("{:?}", oracle::check(&cluster, &load).await?);

    for old in ["n1", "n2", "n3"] {
        cluster.command(&["admin", "remove", old], "").await?;
    }
    wait::until("the old nodes are removed", TIMEOUT, async || {
        (cluster.status(1).await.ok()?.raw["nodes"].as_array()?.len() == 3).then_some(())
    })
    .await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn member_whose_address_was_recycled_returns_at_another() -> anyhow::Result<()> {
    let mut cluster = Cluster::start_as_shipped(3, &[]).await?;
    let mut load = Workload::start(&cluster, &Shape::light()).await?;
    load.wait_for_acks(300, TIMEOUT).await?;
    cluster.kill(3);
    let disk = cluster.dir().join("disk-of-n3");
    std::fs::rename(&cluster.node(3).data_dir, &disk)?;
    cluster.run(3).await?;
    expect_voters(&cluster, 3, [1, 2, 4]).await?;

    let returned = cluster.add_node(Some(disk))?;
    cluster.run(returned).await?;
    wait::until("n3 has its share of the replicas again", TIMEOUT, async || {
        let status = cluster.overview().await.ok()?;
        (status.has_voters(4) && status.held_by(3) >= 4).then_some(())
    })
    .await?;
    cluster.kill(3);
    cluster.mark_removed(3);
    load.wait_for_acks(300, TIMEOUT).await?;
    cluster.command(&["admin", "remove", "n4"], "").await?;
    load.stop().await?;
    println!("{:?}", oracle::check(&cluster, &load).await?);
    Ok(())
}

/// Checks that exactly these nodes vote in every group, according to the status of machine `number`.
async fn expect_voters(cluster: &Cluster, number: u64, nodes: [u64; 3]) -> anyhow::Result<()> {
    for shard in cluster.status(number).await?.shards {
        let mut voters: Vec<u64> = shard.replicas.iter().filter(|one| one.voter).map(|one| one.node).collect();
        voters.sort_unstable();
        ensure!(voters == nodes, "the voters of g{} are on the nodes {voters:?}", shard.shard);
    }
    Ok(())
}
