//! Tests that the settings for expiry reach the shards, the lists and the sockets.

use crate::bots::shop::Shop;
use crate::email::inbound_mail::{MAILBOX, add_mailbox, deliver};
use crate::support::*;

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

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn customer_keeps_their_details_until_all_their_threads_are_idle() -> anyhow::Result<()> {
    let shop = Shop::on(Cluster::start_with(3, &["--retention-day-s", "1", "--shards", "3"]).await?, SITE).await?;
    let fields = json!({ "address": MAILBOX });
    let bearer = add_mailbox(&shop.cluster, &shop.owner.token, fields).await?;
    let path = |kind: &str, of: &Value| format!("/v1/{kind}/{}", of["session"].as_str().unwrap_or_default());
    let mia = shop.post("/v1/customers", json!({ "email": "mia@home.example", "phone": "+12025550147" })).await?;
    let has_phone = |customer: &Value| customer.to_string().contains("2025550147");
    let write = async |subject: &str| {
        let headers = format!("From: mia@home.example\r\nTo: {MAILBOX}\r\nMessage-ID: <{subject}@home.example>");
        json_of(&deliver(&shop.cluster, &bearer, &format!("{headers}\r\nSubject: {subject}\r\n\r\nHello\r\n")).await?)
    };
    let open = write("Lamp").await?;
    let resolved = path("conversations", &write("Chair").await?);
    shop.wait_for(&path("customers", &open), has_phone).await?;
    shop.post(&format!("{resolved}/close"), json!({})).await?;

    shop.put("/v1/settings", json!({ "retention_days": 1 })).await?;
    shop.wait_for(&resolved, |view| !view.to_string().contains("Chair")).await?;
    // A customer who is added now expires a whole period after Mia's details were due.
    let idle = shop.post("/v1/customers", json!({ "email": "imogen@home.example" })).await?;
    shop.wait_for(&path("conversations", &idle), |view| !view.to_string().contains("imogen")).await?;
    let customer = shop.get(&path("customers", &open)).await?;
    ensure!(has_phone(&customer), "{customer}");

    shop.post(&format!("{}/close", path("conversations", &open)), json!({})).await?;
    shop.wait_for(&path("conversations", &mia), |view| !has_phone(view)).await.map(drop)
}
