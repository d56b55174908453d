//! Tests that a restored copy contacts nobody, and that a promoted one neither repeats nor loses replies.

use super::*;
use harness::receiver::Receiver;
use std::collections::BTreeSet;

pub(super) async fn causes(shop: &Shop) -> anyhow::Result<String> {
    Ok(admin_call(&shop.cluster, "GET", "/admin/v1/cluster", &json!({})).await?["health"]["causes"].to_string())
}

/// Waits until the webhook has received this reply to all three users, and returns the IDs of those events.
async fn webhook_ids(webhook: &Receiver, text: &str) -> anyhow::Result<BTreeSet<String>> {
    let received = async || {
        let replies = webhook.deliveries().into_iter().filter(|one| one.text.contains(&format!("\"{text}\"")));
        Some(replies.map(|one| one.id).collect::<BTreeSet<_>>()).filter(|ids| ids.len() >= 3)
    };
    wait::until("the webhook has the replies", DEFAULT_TIMEOUT, received).await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_new_cluster_does_not_reuse_the_message_ids_of_another() -> anyhow::Result<()> {
    // Both have the same site number, user and seq, as in a move from a trial to production.
    let (trial, production) = tokio::try_join!(Box::pin(Inbox::start(1)), Box::pin(Inbox::start(1)))?;
    for (kind, field) in [(Kind::Wecom, "\"msgid\":\""), (Kind::Feishu, "\"uuid\":\"")] {
        let mut prefixes = BTreeSet::new();
        for user in [trial.user(kind, 1), production.user(kind, 1)] {
            user.write(1, "hello").await?;
            user.has_written(&["hello"]).await?;
            user.reply("welcome").await?;
            user.mock.shows(&["welcome"]).await?;
            let requests = user.mock.state().requests.concat();
            let (_, id) = requests.split_once(field).context("no message ID")?;
            prefixes.insert(id.split('_').next().map(str::to_owned));
        }
        ensure!(trial.user(kind, 1).session() == production.user(kind, 1).session() && prefixes.len() == 2);
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_copy_sends_nothing_and_new_replies_get_new_ids() -> anyhow::Result<()> {
    // These platforms drop a message whose ID they know.
    let kinds = [Kind::Wecom, Kind::Feishu, Kind::Api];
    let (mut inbox, webhook) = (Inbox::start(1).await?, Receiver::start("127.0.0.1").await?);
    inbox.shop.put("/v1/webhooks/crm", json!({ "url": webhook.url() })).await?;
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

    let old_ids = webhook_ids(&webhook, "after the backup").await?;
    let printed = inbox.shop.restore_copy().await?;
    ensure!(printed.contains("shop: secrets of the channel feishu"), "{printed}");
    ensure!(printed.contains("Reset every webhook receiver"), "{printed}");
    ensure!(causes(&inbox.shop).await?.contains("shop: secrets of the channel feishu"));
    let connections = webhook.connections();
    inbox.shop.cluster.command(&["admin", "webhooks", "rotate", inbox.shop.site, "crm"], "").await?;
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
    ensure!(inbox.mocks.iter().all(|mock| mock.state().requests.is_empty()) && webhook.connections() == connections);

    let printed = shop.cluster.command(&["backup", "promote"], "yes\n").await?;
    ensure!(printed.contains("6 channel messages"), "{printed}");
    for user in kinds.map(|kind| inbox.user(kind, 1)) {
        user.mock.shows(&["queued", "after the backup", "new"]).await?;
    }
    ensure!(webhook_ids(&webhook, "new").await?.is_disjoint(&old_ids));
    ensure!(!causes(shop).await?.contains("restored_copy"));
    Ok(())
}
