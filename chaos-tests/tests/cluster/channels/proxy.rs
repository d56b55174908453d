//! Tests that `--outbound-proxy` carries a node's requests.

use super::*;
use crate::email::tls::{Authority, VALID_YEARS};
use tokio_rustls::TlsAcceptor;

async fn start(proxy: &str) -> anyhow::Result<Inbox> {
    let cluster = Cluster::start_with(1, &["--webhook-allow", "127.0.0.0/8", "--outbound-proxy", proxy]).await?;
    admin_call(&cluster, "POST", "/admin/v1/sites", &json!({ "name": "shop" })).await?;
    Inbox::of(Shop::on(cluster, "shop").await?).await
}

/// Makes the node download a file and send a reply.
async fn exchange(user: User<'_>) -> anyhow::Result<()> {
    user.send(1, Content::Image).await?;
    user.has_written(&["image/png"]).await?;
    user.reply("Hi").await?;
    user.mock.shows(&["Hi"]).await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_reply_goes_to_the_outbound_proxy() -> anyhow::Result<()> {
    // The mock reads a proxy's request like the platform's.
    let proxy = Mock::start(Kind::Telegram).await?;
    let inbox = start(&proxy.url).await?;
    let user = inbox.user(Kind::Telegram, 1);
    user.write(1, "Hello").await?;
    user.reply("Hi").await?;
    let line = format!("POST {}/bot", user.mock.url);
    proxy.wait("the reply", |state| state.shown == ["Hi"]).await?;
    ensure!(proxy.state().requests.iter().any(|request| request.starts_with(&line)));
    ensure!(user.mock.state().requests.is_empty(), "the node has bypassed the proxy");
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs tinyproxy: run `make proxy-test`"]
async fn files_and_replies_of_every_platform_pass_through_tinyproxy() -> anyhow::Result<()> {
    let inbox = start(&std::env::var("EVERDESK_TEST_PROXY")?).await?;
    for user in inbox.users(1) {
        exchange(user).await?;
        let is_proxied = user.mock.state().requests.iter().all(|request| request.contains("tinyproxy"));
        ensure!(is_proxied, "{:?} got a request without the proxy's Via header", user.mock.kind);
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs tinyproxy: run `make proxy-test`"]
async fn https_of_every_platform_passes_through_tinyproxy_with_connect() -> anyhow::Result<()> {
    let (proxy, log) = (std::env::var("EVERDESK_TEST_PROXY")?, std::env::var("EVERDESK_TEST_PROXY_LOG")?);
    let (authority, dir) = (Authority::new("platforms")?, harness::cluster::directory()?);
    let roots = dir.path().join("roots.pem");
    std::fs::write(&roots, authority.pem())?;
    let variable = format!("SSL_CERT_FILE={}", roots.display());
    // A node has one client for names, which it resolves and checks first, and another for addresses.
    for host in ["localhost", "127.0.0.1"] {
        let args = ["--webhook-allow", "127.0.0.0/8", "--outbound-proxy", &proxy];
        let cluster = Cluster::start_one_with_env(&variable, &args).await?;
        admin_call(&cluster, "POST", "/admin/v1/sites", &json!({ "name": "shop" })).await?;
        let tls = TlsAcceptor::from(authority.server(host, VALID_YEARS)?);
        let mocks = try_join_all(KINDS.map(|kind| Mock::start_tls(kind, host, tls.clone()))).await?;
        let inbox = Inbox::with_mocks(Shop::on(cluster, "shop").await?, mocks).await?;
        for user in inbox.users(1) {
            exchange(user).await?;
            // The mock closes each connection after one request.
            let requests = user.mock.state().requests.len();
            let port = user.mock.url.rsplit(':').next().context("no port")?;
            let tunnels = std::fs::read_to_string(&log)?.matches(&format!("CONNECT 127.0.0.1:{port} ")).count();
            ensure!(tunnels >= requests, "{}: {requests} requests, but {tunnels} tunnels", user.mock.url);
        }
    }
    Ok(())
}
