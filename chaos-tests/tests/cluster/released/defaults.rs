//! Tests that a resource which is created with the fewest fields gets the same settings as on the last release.

use super::breaks::Breaks;
use super::*;
use crate::bots::plugins;

const FILE: &str = "defaults.json";
/// Fields that differ between two runs.
const GENERATED: [&str; 4] = ["id", "webhook", "model", "run"];

/// Returns the settings of a new site, and of one new resource of each kind.
async fn current() -> anyhow::Result<Value> {
    let shop = fill_v4::add_site(Cluster::start_with(1, &["--shards", "1"]).await?, "shop").await?;
    let mut found = json!({ "cluster": {} });
    for name in ["settings", "desk", "sla", "appearance", "mail", "sign-in"] {
        found[name] = shop.get(&format!("/v1/{name}")).await?;
    }
    shop.upload("/v1/plugins/new/module", &plugins::module("global.get 0", &[json!({})])?).await?;
    let seat = format!("seats/{}", shop.owner.id);
    let url = "https://shop.example/";
    for (name, path, body) in [
        ("seat", seat.as_str(), json!({ "skills": ["zh"] })),
        ("retention", "settings", json!({ "retention_days": 90 })),
        ("webhook", "webhooks/new", json!({ "url": url, "on": false })),
        ("mailbox", "channel-accounts/new", json!({ "platform": "email", "fields": { "address": "hi@shop.example" } })),
        ("source", "knowledge-sources/new", json!({ "url": url, "on": false })),
        ("filter", "plugins/new", json!({ "filter": true })),
        ("connector", "connectors/new", json!({ "url": url, "model": "small", "on": false })),
        ("bot", "bots/new", json!({ "on": false })),
    ] {
        found[name] = shop.put(&format!("/v1/{path}"), body).await?;
    }
    // Saving a webhook returns only its secret.
    found["webhooks"] = shop.get("/v1/webhooks").await?["webhooks"].take();
    let cluster = admin_call(&shop.cluster, "GET", "/admin/v1/settings", &Value::Null).await?;
    for setting in cluster["settings"].as_array().context("no settings")? {
        found["cluster"][setting["name"].as_str().context("no name")?] = setting["default"].clone();
    }
    record::remove_fields(&mut found, &|name| GENERATED.contains(&name) || name.ends_with("_ms"));
    Ok(found)
}

/// Writes the defaults of a release to `out`.
pub async fn keep(out: &Path) -> anyhow::Result<()> {
    Ok(std::fs::write(out.join(FILE), serde_json::to_string_pretty(&current().await?)? + "\n")?)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn defaults_of_the_last_release_change_only_as_intended() -> anyhow::Result<()> {
    let before: serde_json::Map<String, Value> = read(&released(6), FILE)?;
    let now = current().await?;
    let breaks = Breaks::of(FILE)?;
    let changed: Vec<String> = before.iter().map(|(name, was)| differences(was, &now[name], name, &breaks)).collect();
    ensure!(changed.concat().is_empty(), "defaults have changed:\n{}", changed.concat());
    Ok(())
}
