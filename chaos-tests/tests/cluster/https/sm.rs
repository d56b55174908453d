//! Tests of `--sm-cert`, `--sm-key` and `--sm-only`, with certificates that OpenSSL has issued.

use anyhow::{Context, ensure};
use base64ct::{Base64, Encoding};
use harness::cluster::{Cluster, directory};
use harness::wait;
use sm_tls::{TLS_SM4_CCM_SM3, TLS_SM4_GCM_SM3};
use tokio_rustls::rustls::pki_types::CertificateDer;
use tokio_rustls::rustls::pki_types::pem::PemObject;
use tokio_rustls::rustls::version::{TLS12, TLS13};

use super::client::Server;
use super::{Authority, LISTEN_FLAGS, TIMEOUT, https_address, start_node, wait_for_warning};

pub fn fixture(name: &str) -> String {
    format!(
        "{}/../crypto/sm-tls/testdata/{name}",
        std::env::current_dir().expect("the package directory exists").display()
    )
}

/// Starts a node with both certificates. The returned client has only the standard ciphers.
pub async fn start_with_both(more: &[&str]) -> anyhow::Result<(Authority, Cluster, Server)> {
    start_node(&[&["--sm-cert", &fixture("first.crt"), "--sm-key", &fixture("first.key")], more].concat()).await
}

fn sm_client(cluster: &Cluster) -> anyhow::Result<Server> {
    let mut client = Server::new(https_address(cluster, 1)?, &std::fs::read_to_string(fixture("root.crt"))?)?;
    (client.provider, client.versions) = (sm_tls::provider(), vec![&TLS13]);
    Ok(client)
}

fn der(name: &str) -> anyhow::Result<Vec<u8>> {
    Ok(CertificateDer::from_pem_file(fixture(name))?.to_vec())
}

/// Returns the first certificate with a different expiry year. That breaks its signature, which only clients check.
fn expiring_in(year: u64) -> anyhow::Result<String> {
    let mut der = der("first.crt")?;
    let at = der.windows(8).position(|date| date == b"22000101").context("no expiry date")?;
    der[at..at + 4].copy_from_slice(year.to_string().as_bytes());
    Ok(format!("-----BEGIN CERTIFICATE-----\n{}\n-----END CERTIFICATE-----\n", Base64::encode_string(&der)))
}

#[tokio::test]
async fn a_browser_and_an_sm_client_share_a_port() -> anyhow::Result<()> {
    let (_authority, cluster, mut browser) = start_with_both(&[]).await?;
    browser.visitor().await?.send_text("hello").await?;
    let (mut client, text) = (sm_client(&cluster)?, "你好".repeat(1_000));
    for suite in [TLS_SM4_GCM_SM3, TLS_SM4_CCM_SM3] {
        client.provider.cipher_suites = vec![suite];
        ensure!(client.http2().await?.get("/health/live").await?.status() == 200);
        let mut visitor = client.visitor().await?;
        // Together, these messages need more than one TLS record.
        for _ in 0..3 {
            visitor.send_text(&text).await?;
        }
        ensure!(visitor.history().await?.to_string().matches(&text).count() == 3);
    }
    // This client prefers the standard algorithms, so it needs a second hello.
    client.provider.cipher_suites.insert(0, browser.provider.cipher_suites[0]);
    client.provider.kx_groups.insert(0, browser.provider.kx_groups[0]);
    ensure!(client.certificate().await? == der("first.crt")?);
    // This client offers the suite and the group, but cannot verify SM2 signatures.
    browser.provider.cipher_suites.insert(0, TLS_SM4_GCM_SM3);
    browser.provider.kx_groups.extend(sm_tls::provider().kx_groups);
    ensure!(browser.certificate().await? != der("first.crt")?);
    Ok(())
}

#[tokio::test]
async fn sm_only_refuses_aes() -> anyhow::Result<()> {
    let (_authority, cluster, mut browser) = start_with_both(&["--sm-only"]).await?;
    for version in [&TLS12, &TLS13] {
        browser.versions = vec![version];
        let error = browser.certificate().await.err().context("the node accepted AES")?;
        ensure!(error.to_string().contains("received fatal alert"), "{error}");
    }
    sm_client(&cluster)?.visitor().await?.send_text("hello").await
}

#[tokio::test]
async fn an_sm_certificate_is_checked_reloaded_and_reported() -> anyhow::Result<()> {
    let dir = directory()?;
    let [chain, key] = ["sm.crt", "sm.key"].map(|name| dir.path().join(name).display().to_string());
    let flags = [&LISTEN_FLAGS[..], &["--sm-cert", &chain, "--sm-key", &key]].concat();
    std::fs::copy(fixture("first.key"), &key)?;
    std::fs::write(&chain, expiring_in(2021)?)?;
    let error = Cluster::start_with(1, &flags).await.err().context("the node started")?.to_string();
    ensure!(error.contains(&format!("--sm-cert {chain} expired on 2021-01-01")), "{error}");

    std::fs::copy(fixture("first.crt"), &chain)?;
    let cluster = Cluster::start_with(1, &flags).await?;
    let (client, status) = (sm_client(&cluster)?, cluster.command(&["status"], "").await?);
    let line = "the SM2 certificate for chat.example expires on 2200-01-01 00:00 UTC (from --sm-cert; SM clients only)";
    ensure!(status.contains(line) && status.matches("HTTPS on").count() == 1, "{status}");
    let mut visitor = client.visitor().await?;

    std::fs::copy(fixture("renewed.crt"), &chain)?;
    wait_for_warning(&cluster, &format!("SM2 certificate stays in use, because --sm-key {key} does not match"), true)
        .await?;
    ensure!(client.certificate().await? == der("first.crt")?);

    let year = 1972 + cluster::shard::now_ms() / 31_556_952_000;
    std::fs::write(&chain, expiring_in(year)?)?;
    wait_for_warning(&cluster, &format!("n1: the SM2 certificate expires on {year}-01-01"), true).await?;

    std::fs::copy(fixture("renewed.crt"), &chain)?;
    std::fs::copy(fixture("renewed.key"), &key)?;
    let renewed = der("renewed.crt")?;
    wait::until("the renewed certificate is served", TIMEOUT, async || {
        (client.certificate().await.ok()? == renewed).then_some(())
    })
    .await?;
    wait_for_warning(&cluster, "certificate", false).await?;
    visitor.send_text("still connected").await
}
