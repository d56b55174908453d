//! Tests of TLS between nodes: the renewal of certificates, the pin in join tokens, and the choice of cipher.

use std::time::Duration;

use anyhow::Context;
use harness::cluster::Cluster;
use harness::workload::{Shape, Workload};
use harness::{oracle, wait};

const LOAD_TIMEOUT: Duration = Duration::from_secs(60);
const TIMEOUT: Duration = Duration::from_secs(30);

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn certificates_renew_under_load_and_the_old_ca_is_retired() -> anyhow::Result<()> {
    let mut cluster = Cluster::start(3).await?;
    let mut load = Workload::start(&cluster, &Shape::light()).await?;
    load.wait_for_acks(300, LOAD_TIMEOUT).await?;
    let old_token = cluster.join_token().await?;
    cluster.command(&["admin", "certificates", "renew"], "").await?;
    let mut last_status = String::new();
    let renewed = wait::until("every node has a certificate of authority 2", TIMEOUT, async || {
        last_status = cluster.command(&["admin", "certificates", "status", "--json"], "").await.ok()?;
        let status: serde_json::Value = serde_json::from_str(&last_status).ok()?;
        let authorities = status["authorities"].as_array()?;
        let nodes = status["nodes"].as_array()?;
        (authorities.len() == 1
            && authorities[0]["authority"] == 2
            && nodes.len() == 3
            && nodes.iter().all(|node| node["authority"] == 2))
        .then_some(())
    });
    renewed.await.with_context(|| last_status)?;
    load.wait_for_acks(300, LOAD_TIMEOUT).await?;
    // New links use the new certificates.
    for node in [2, 1] {
        cluster.kill(node);
        load.wait_for_acks(150, LOAD_TIMEOUT).await?;
        cluster.restart(&[node]).await?;
    }
    let fourth = cluster.add_node(None)?;
    cluster.run(fourth).await?;
    // An older join token pins the key of a retired authority.
    let fifth = cluster.add_node(None)?;
    cluster.spawn_with(fifth, Some(&old_token))?;
    let status = cluster.process(fifth).context("not running")?.wait(TIMEOUT).await?;
    let log = cluster.log_tail(fifth);
    assert!(!status.success() && log.contains("the address belongs to another cluster"), "{status}: {log}");
    cluster.mark_removed(fifth);
    load.wait_for_acks(300, LOAD_TIMEOUT).await?;
    load.stop().await?;
    let tally = oracle::check(&cluster, &load).await?;
    println!("{tally:?}");
    Ok(())
}

#[tokio::test]
async fn join_token_is_sent_only_to_the_cluster_that_issued_it() -> anyhow::Result<()> {
    let mut cluster = Cluster::start(1).await?;
    let other = Cluster::start(1).await?;
    let (token, foreign) = (cluster.join_token().await?, other.join_token().await?);
    let (secret, _) = token.rsplit_once('.').context("no pin")?;
    let (_, pin) = foreign.rsplit_once('.').context("no pin")?;
    let joiner = cluster.add_node(None)?;
    cluster.spawn_with(joiner, Some(&format!("{secret}.{pin}")))?;
    let status = cluster.process(joiner).context("not running")?.wait(TIMEOUT).await?;
    let log = cluster.log_tail(joiner);
    assert!(!status.success() && log.contains("the address belongs to another cluster"), "{status}: {log}");
    // The token was not used up.
    cluster.spawn_with(joiner, Some(&token))?;
    cluster.wait_ready(joiner).await?;
    println!("refused a foreign pin: {}", log.lines().last().unwrap_or_default());
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn links_switch_to_sm4_and_back_under_load() -> anyhow::Result<()> {
    let mut cluster = Cluster::start(3).await?;
    let mut load = Workload::start(&cluster, &Shape { visitors: 12, agents: 2, ..Shape::default() }).await?;
    wait_for_cipher(&cluster, "aes").await?;
    cluster.command(&["admin", "settings", "set", "peer_cipher", "--value", "sm4"], "").await?;
    wait_for_cipher(&cluster, "sm4").await?;
    load.wait_for_acks(200, LOAD_TIMEOUT).await?;
    cluster.kill(2);
    cluster.restart(&[2]).await?;
    wait_for_cipher(&cluster, "sm4").await?;
    cluster.command(&["admin", "settings", "set", "peer_cipher", "--value", "aes"], "").await?;
    wait_for_cipher(&cluster, "aes").await?;
    load.wait_for_acks(200, LOAD_TIMEOUT).await?;
    load.stop().await?;
    oracle::check(&cluster, &load).await.map(drop)
}

/// Waits until each of the three nodes has exactly two links, both with this cipher.
async fn wait_for_cipher(cluster: &Cluster, cipher: &str) -> anyhow::Result<()> {
    for node in 1..=3 {
        for metric in [&format!(r#"chat_peer_links{{cipher="{cipher}"}}"#), "chat_peer_links"] {
            let is_two = async || (cluster.metric(node, metric).await.ok()? == 2.0).then_some(());
            wait::until(&format!("{metric} is 2 on node {node}"), TIMEOUT, is_two).await?;
        }
    }
    Ok(())
}
