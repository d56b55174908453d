//! Tests that `--outbound-proxy` carries a node's requests.

use super::*;

async fn start(proxy: &str) -> anyhow::Result<Inbox> {
    let cluster = Cluster::start_with(1, &["--webhook-allow", "127.0.0.0/8", "--outbound-proxy", proxy]).await?;
    admin_call(&cluster, "POST", "/admin/v1/sites", &json!({ "name": "shop" })).await?;
    Inbox::of(Shop::on(cluster, "shop").await?).await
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
        user.send(1, Content::Image).await?;
        user.has_written(&["image/png"]).await?;
        user.reply("Hi").await?;
        user.mock.shows(&["Hi"]).await?;
        let is_proxied = user.mock.state().requests.iter().all(|request| request.contains("tinyproxy"));
        ensure!(is_proxied, "{:?} got a request without the proxy's Via header", user.mock.kind);
    }
    Ok(())
}
