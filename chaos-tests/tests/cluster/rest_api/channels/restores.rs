//! Tests that a restored copy contacts nobody, and that a promoted one neither repeats nor loses replies.

use super::*;

async fn causes(shop: &Shop) -> anyhow::Result<String> {
    Ok(admin_call(&shop.cluster, "GET", "/admin/v1/cluster", &json!({})).await?["health"]["causes"].to_string())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_copy_sends_nothing_and_new_replies_get_new_ids() -> anyhow::Result<()> {
    // These platforms drop a message whose ID they know.
    let kinds = [Kind::Wecom, Kind::Feishu, Kind::Api];
    let mut inbox = Inbox::start(1).await?;
    for user in kinds.map(|kind| inbox.user(kind, 1)) {
        user.write(1, "hello").await?;
        user.has_written(&["hello"]).await?;
        user.mock.state().faults.push_back(Fault::Stall);
        user.reply("queued").await?;
        user.mock.shows(&["queued"]).await?;
    }
    inbox.shop.back_up().await?;
    for user in kinds.map(|kind| inbox.user(kind, 1)) {
        // While the first reply is stalled, this gets the same seq as the reply in the copy.
        user.reply("after the backup").await?;
        user.mock.release();
        user.mock.shows(&["queued", "after the backup"]).await?;
    }

    let printed = inbox.shop.restore_with(&["--copy"]).await?;
    ensure!(printed.contains("shop: secrets of the channel feishu"), "{printed}");
    ensure!(causes(&inbox.shop).await?.contains("shop: secrets of the channel feishu"));
    for mock in &inbox.mocks {
        mock.state().requests.clear();
        inbox.shop.put(&format!("/v1/channel-accounts/{}", mock.kind.name()), mock.account()).await?;
    }
    for user in kinds.map(|kind| inbox.user(kind, 1)) {
        user.reply("new").await?;
    }
    let shop = &inbox.shop;
    let url = json!({ "public_url": "https://chat.shop.example" });
    let tested = shop.request(&shop.owner.token, "POST", "/v1/channel-accounts/feishu/test", url).await?;
    ensure!(tested.text().contains("restored copy"), "{}", tested.text());
    ensure!(shop.back_up().await.is_err_and(|error| error.to_string().contains("restored copy")));
    wait::until("the replies are listed as queued", DEFAULT_TIMEOUT, async || {
        let view = admin_call(&shop.cluster, "GET", "/admin/v1/promotion", &json!({})).await.ok()?;
        (view["queued"]["channel_messages"] == 6).then_some(())
    })
    .await?;
    ensure!(shop.cluster.command(&["backup", "promote"], "no\n").await.is_err());
    let warnings = causes(shop).await?;
    ensure!(warnings.contains("restored_copy") && !warnings.contains("missing_secrets"), "{warnings}");
    ensure!(inbox.mocks.iter().all(|mock| mock.state().requests.is_empty()));

    let printed = shop.cluster.command(&["backup", "promote"], "yes\n").await?;
    ensure!(printed.contains("6 channel messages"), "{printed}");
    for user in kinds.map(|kind| inbox.user(kind, 1)) {
        user.mock.shows(&["queued", "after the backup", "new"]).await?;
    }
    ensure!(!causes(shop).await?.contains("restored_copy"));
    Ok(())
}
