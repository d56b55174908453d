//! Tests of `--domain` with three nodes against Pebble. `make acme-test` runs them.

use std::time::Duration;

use anyhow::{Context, ensure};
use harness::cluster::Cluster;
use harness::http as plain;
use harness::wait;

use super::pebble::Pebble;
use super::{TIMEOUT, https_address, redirect_address, wait_for_warning};

const NODES: [u64; 3] = [1, 2, 3];
const NINETY_DAYS_S: u64 = 90 * 86_400;
/// Includes the pause of one minute after a failed attempt.
const ISSUANCE_TIMEOUT: Duration = Duration::from_secs(120);

fn https_addresses(cluster: &Cluster, nodes: &[u64]) -> anyhow::Result<Vec<String>> {
    nodes.iter().map(|node| https_address(cluster, *node)).collect()
}

/// Waits until the nodes serve the same valid certificate, other than `old`, and returns it.
async fn shared_certificate(pebble: &Pebble, cluster: &Cluster, nodes: &[u64], old: &[u8]) -> anyhow::Result<Vec<u8>> {
    let shared = wait::until("the nodes serve one new certificate", ISSUANCE_TIMEOUT, async || {
        let mut served = Vec::new();
        for node in nodes {
            served.push(pebble.server(cluster, *node).ok()?.certificate().await.ok()?);
        }
        served.dedup();
        served.pop().filter(|certificate| served.is_empty() && certificate != old)
    });
    shared.await.with_context(|| nodes.iter().map(|node| cluster.log_tail(*node)).collect::<Vec<_>>().join("\n\n"))
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs Pebble: make acme-test"]
async fn three_nodes_order_one_certificate() -> anyhow::Result<()> {
    let pebble = Pebble::start(NINETY_DAYS_S).await?;
    let mut cluster = pebble.start_cluster().await?;
    pebble.tls.route_to(https_addresses(&cluster, &NODES)?);
    let certificate = shared_certificate(&pebble, &cluster, &NODES, &[]).await?;
    pebble.server(&cluster, 2)?.visitor().await?.send_text("hello").await?;
    let link = std::fs::read_to_string(cluster.node(1).data_dir.join("setup-link"))?;
    ensure!(link.starts_with("https://chat.example:"), "the setup link does not use the domain");

    cluster.kill_all();
    cluster.restart(&NODES).await?;
    ensure!(shared_certificate(&pebble, &cluster, &NODES, &[]).await? == certificate);
    cluster.kill(1);
    cluster.kill(2);
    ensure!(pebble.server(&cluster, 3)?.certificate().await? == certificate, "not served without a quorum");
    ensure!(pebble.counts()? == (1, 1), "orders and certificates: {:?}", pebble.counts()?);
    Ok(())
}

/// Pebble validates each challenge with three concurrent requests, which must all succeed. The balancer sends one to
/// each node.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs Pebble: make acme-test"]
async fn any_node_answers_a_challenge() -> anyhow::Result<()> {
    let pebble = Pebble::start(NINETY_DAYS_S).await?;
    let cluster = pebble.start_cluster().await?;
    pebble.tls.route_to(https_addresses(&cluster, &NODES)?);
    shared_certificate(&pebble, &cluster, &NODES, &[]).await?;
    ensure!(pebble.tls.accepted() >= 3 && pebble.http.accepted() == 0 && pebble.counts()? == (1, 1));
    let unknown = plain::get(&redirect_address(&cluster, 2)?, "/.well-known/acme-challenge/unknown", &[]).await?;
    ensure!(unknown.status == 404, "{}", unknown.head);
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs Pebble: make acme-test"]
async fn a_failed_validation_is_reported_and_retried_over_http() -> anyhow::Result<()> {
    let pebble = Pebble::start(NINETY_DAYS_S).await?;
    let cluster = pebble.start_cluster().await?;
    // Simulate a port 443 that is forwarded to a server without TLS.
    pebble.tls.route_to(vec![cluster.node(1).client.clone()]);
    pebble.http.route_to(NODES.iter().map(|node| redirect_address(&cluster, *node)).collect::<Result<_, _>>()?);
    wait_for_warning(&cluster, "with TLS-ALPN-01 on port 443: check its DNS", true).await?;
    let status = cluster.command(&["status"], "").await?;
    ensure!(status.matches("cannot get the HTTPS certificate").count() == 1, "{status}");
    ensure!(status.contains("HTTPS on n1, n2, n3: waiting for the first certificate"), "{status}");
    shared_certificate(&pebble, &cluster, &NODES, &[]).await?;
    wait_for_warning(&cluster, "HTTPS", false).await?;
    ensure!(pebble.http.accepted() >= 3 && pebble.counts()? == (2, 1), "{:?}", pebble.counts()?);
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs Pebble: make acme-test"]
async fn certificate_order_survives_a_failover() -> anyhow::Result<()> {
    let pebble = Pebble::start(NINETY_DAYS_S).await?;
    let mut cluster = pebble.start_cluster().await?;
    // The balancer has no target yet, so the order stalls during validation.
    wait::until("Pebble validates", ISSUANCE_TIMEOUT, async || (pebble.tls.accepted() > 0).then_some(())).await?;
    let leader = cluster.status(1).await?.shards[0].leader.context("the meta group has no leader")?;
    cluster.kill(leader);
    let others: Vec<u64> = NODES.into_iter().filter(|node| *node != leader).collect();
    let is_resumed = || others.iter().any(|node| cluster.log_lines_with(*node, "resuming the order") > 0);
    wait::until("the next leader resumes the order", TIMEOUT, async || is_resumed().then_some(())).await?;
    pebble.tls.route_to(https_addresses(&cluster, &others)?);
    let certificate = shared_certificate(&pebble, &cluster, &others, &[]).await?;
    cluster.restart(&[leader]).await?;
    ensure!(shared_certificate(&pebble, &cluster, &NODES, &[]).await? == certificate);
    ensure!(pebble.counts()? == (1, 1), "orders and certificates: {:?}", pebble.counts()?);
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs Pebble: make acme-test"]
async fn a_renewal_closes_no_socket() -> anyhow::Result<()> {
    let pebble = Pebble::start(30).await?;
    let cluster = pebble.start_cluster().await?;
    pebble.tls.route_to(https_addresses(&cluster, &NODES)?);
    let first = shared_certificate(&pebble, &cluster, &NODES, &[]).await?;
    let mut visitors = Vec::new();
    for node in NODES {
        visitors.push(pebble.server(&cluster, node)?.visitor().await?);
    }
    shared_certificate(&pebble, &cluster, &NODES, &first).await?;
    for visitor in &mut visitors {
        visitor.send_text("still here").await?;
    }
    ensure!(pebble.counts()? == (2, 2), "orders and certificates: {:?}", pebble.counts()?);
    Ok(())
}
