//! Tests of certificates from `--tls-cert` and `--tls-key`.

use anyhow::{Context, ensure};
use harness::wait;

use super::{Authority, TIMEOUT, start_node, wait_for_log, wait_for_warning};

#[tokio::test]
async fn a_renewal_closes_no_socket() -> anyhow::Result<()> {
    let (authority, _cluster, server) = start_node(&[]).await?;
    let (mut visitor, mut http1, mut http2) = (server.visitor().await?, server.http1().await?, server.http2().await?);
    visitor.send_text("before").await?;
    // An HTTP/1 connection without any request is closed after 5 s.
    http1.get("/health/live").await?;
    let renewed = authority.issue(2201)?;
    wait::until("the new certificate is served", TIMEOUT, async || {
        (server.certificate().await.ok()? == renewed).then_some(())
    })
    .await?;
    visitor.send_text("after").await?;
    ensure!(http1.get("/health/live").await?.status() == 200 && http2.get("/health/live").await?.status() == 200);
    Ok(())
}

#[tokio::test]
async fn a_running_node_keeps_its_certificate_when_files_are_bad() -> anyhow::Result<()> {
    let (authority, cluster, server) = start_node(&[]).await?;
    let (first, chain) = (server.certificate().await?, authority.file("chain.pem"));
    let first_chain = std::fs::read(&chain)?;
    authority.issue(2021)?;
    wait_for_log(&cluster, 1, "chain.pem expired on 2021-01-01").await?;
    std::fs::write(&chain, first_chain)?;
    wait_for_log(&cluster, 1, "key.pem does not match the certificate").await?;
    std::fs::write(&chain, &first)?;
    wait_for_log(&cluster, 1, "chain.pem is in DER or PKCS#12 format").await?;
    ensure!(server.certificate().await? == first);
    let status = cluster.command(&["status"], "").await?;
    ensure!(
        status.starts_with("DEGRADED") && status.contains("n1: the previous HTTPS certificate stays in use"),
        "{status}"
    );
    ensure!(
        status.contains(
            "HTTPS on n1: the certificate for chat.example expires on 2200-01-01 00:00 UTC (from --tls-cert)"
        ),
        "{status}"
    );
    let repaired = authority.issue(2200)?;
    wait::until("the repaired certificate is served", TIMEOUT, async || {
        (server.certificate().await.ok()? == repaired).then_some(())
    })
    .await?;
    wait_for_warning(&cluster, "HTTPS", false).await
}

#[tokio::test]
async fn the_setup_link_uses_the_name_of_the_certificate() -> anyhow::Result<()> {
    let (_authority, cluster, _server) = start_node(&[]).await?;
    let link = std::fs::read_to_string(cluster.node(1).data_dir.join("setup-link"))?;
    ensure!(link.starts_with("https://chat.example:"), "the setup link does not use the domain");
    Ok(())
}

#[tokio::test]
async fn a_node_does_not_start_with_an_expired_certificate() -> anyhow::Result<()> {
    let authority = Authority::new()?;
    authority.issue(2021)?;
    let error = authority.start_node(&[]).await.err().context("the node started")?.to_string();
    ensure!(error.contains("--tls-cert") && error.contains("expired on 2021-01-01 00:00 UTC: renew it"), "{error}");
    Ok(())
}

#[tokio::test]
async fn status_warns_when_a_sixth_of_the_validity_is_left() -> anyhow::Result<()> {
    let (authority, cluster, _server) = start_node(&[]).await?;
    let year = 1970 + (cluster::shard::now_ms() / 31_556_952_000) as i32;
    authority.issue(year + 2)?;
    wait_for_warning(&cluster, &format!("n1: the HTTPS certificate expires on {}-01-01", year + 2), true).await?;
    authority.issue(2200)?;
    wait_for_warning(&cluster, "HTTPS", false).await
}
