//! Tests that the settings for expiry reach the shards, the lists and the sockets.

use super::*;
use crate::bots::shop::Shop;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn opted_in_site_loses_inactive_customers_and_keeps_connected_ones() -> anyhow::Result<()> {
    let shop = Shop::on(Cluster::start_with(1, &["--retention-day-s", "1"]).await?, SITE).await?;
    shop.put("/v1/attributes/conversation/order", json!({ "type": "text" })).await?;
    let imported = shop.post("/v1/customers", json!({ "name": "Imogen", "email": "imogen@home.example" })).await?;
    let connected = shop.visitor_with(&[("name", "Connie")]).await?;
    connected.send("Hello").await?;
    shop.put(&connected.path("/attributes"), json!({ "conversation": { "order": "48213" } })).await?;
    connected.close().await?;
    shop.wait_for("/v1/customers", |list| list.to_string().contains("Imogen")).await?;

    let key = create_key(&shop.cluster.node(1).client, &shop.owner.token, "settings", &["settings:write"]).await?;
    let refused = shop.request(&key, "PUT", "/v1/settings", json!({ "expire_form_answers": true })).await?;
    ensure!(refused.status == 403 && refused.text().contains("visitors:erase"), "{}", refused.text());
    let settings = json!({
        "retention_days": 1, "expire_conversation_attributes": true, "expire_form_answers": true,
        "expire_inactive_customers": true, "expire_empty_sessions": true,
    });
    let saved = shop.put("/v1/settings", settings.clone()).await?;
    ensure!(settings.as_object().into_iter().flatten().all(|(name, value)| saved[name] == *value), "{saved}");

    shop.wait_for("/v1/customers", |list| !list.to_string().contains("Imogen")).await?;
    let session = imported["session"].as_str().context("no session")?;
    let expired = shop.get(&format!("/v1/conversations/{session}")).await?;
    ensure!(!expired.to_string().contains("imogen"), "{expired}");
    let view = shop.wait_for(&connected.path(""), |view| view["attributes"]["conversation"] == json!({})).await?;
    ensure!(view["facts"].to_string().contains("Connie"), "{view}");
    connected.send("I am still here").await.map(drop)
}
