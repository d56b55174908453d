//! The helpers and imports that tests of a site's API share.

pub mod desk;
pub mod routes;

pub use crate::requests::{call, call_with_key, json_of};
pub use anyhow::{Context, ensure};
pub use everdesk_client::http;
pub use harness::cluster::{Cluster, SITE};
pub use harness::http::Answer;
pub use harness::person::{DEFAULT_TIMEOUT, Person};
pub use harness::wait;
pub use proto::ids::AgentId;
pub use serde_json::{Value, json};

pub const PASSWORD: &str = "correct horse battery staple";

pub async fn admin_call(cluster: &Cluster, method: &str, path: &str, body: &Value) -> anyhow::Result<Value> {
    let response = call(&cluster.node(1).admin, &cluster.admin_token()?, method, path, Some(body)).await?;
    ensure!(response.status < 300, "{method} {path}: {}", response.text());
    if response.body.is_empty() { Ok(Value::Null) } else { json_of(&response) }
}

/// Reads from the admin API. Unlike `everdesk admin`, it is cheap enough to poll.
pub async fn admin_get(cluster: &Cluster, path: &str) -> anyhow::Result<Value> {
    admin_call(cluster, "GET", path, &json!({})).await
}

/// Sends a request to each node in turn, until one returns a status other than 503.
pub async fn call_any(
    cluster: &Cluster,
    token: &str,
    method: &str,
    path: &str,
    body: Option<Value>,
) -> anyhow::Result<Answer> {
    let result = wait::until("a response", DEFAULT_TIMEOUT, async || {
        for node in cluster.members() {
            let attempt = call(&node.client, token, method, path, body.as_ref()).await;
            if let Ok(response) = attempt
                && response.status != 503
            {
                return Some(response);
            }
        }
        None
    });
    result.await.with_context(|| path.to_owned())
}

/// Like `call_any`, for a request that must succeed. Returns its JSON.
pub async fn call_ok(
    cluster: &Cluster,
    token: &str,
    method: &str,
    path: &str,
    body: Option<Value>,
) -> anyhow::Result<Value> {
    let response = call_any(cluster, token, method, path, body).await?;
    ensure!(response.status < 300, "{method} {path}: {} {}", response.status, response.text());
    let result = if response.body.is_empty() { Value::Null } else { json_of(&response)? };
    // On a busy machine, even a small customer's erasure can continue after the response.
    for customer in result["erasing"].as_array().into_iter().flatten().filter_map(Value::as_str) {
        wait_for_erasure(cluster, token, customer).await?;
    }
    Ok(result)
}

async fn wait_for_erasure(cluster: &Cluster, token: &str, customer: &str) -> anyhow::Result<()> {
    let path = format!("/v1/customers/{customer}/erasure");
    wait::until("the erasure finishes", DEFAULT_TIMEOUT, async || {
        let left = json_of(&call_any(cluster, token, "GET", &path, None).await.ok()?).ok()?;
        (left["erasing"] == false).then_some(())
    })
    .await
}

/// Creates an agent with this role. Returns their ID and login token.
pub async fn add_account(cluster: &Cluster, site: &str, name: &str, role: &str) -> anyhow::Result<(AgentId, String)> {
    let body = json!({ "site": site, "name": name, "password": PASSWORD });
    admin_call(cluster, "POST", "/admin/v1/agents", &body).await?;
    let login = http::login(&cluster.node(1).client, site, name, PASSWORD).await?;
    let path = format!("/admin/v1/agents/{}/role", login.agent);
    admin_call(cluster, "PUT", &path, &json!({ "role": role })).await?;
    Ok((login.agent, login.token))
}

/// Waits until a new cluster has stored its demo bot, and node 1 has trained the models of all bots.
pub async fn wait_for_bots(cluster: &Cluster, owner: &str) -> anyhow::Result<()> {
    wait::until("the bots are ready", DEFAULT_TIMEOUT, async || {
        let list = json_of(&call(&cluster.node(1).client, owner, "GET", "/v1/bots", None).await.ok()?).ok()?;
        let bots = list["bots"].as_array()?;
        let is_ready = bots.iter().all(|bot| bot["model"]["state"] != "training");
        (is_ready && bots.iter().any(|bot| bot["name"] == "demo-shop")).then_some(())
    })
    .await
}

pub async fn create_key(addr: &str, owner: &str, name: &str, scopes: &[&str]) -> anyhow::Result<String> {
    let body = json!({ "name": name, "scopes": scopes });
    let created = call(addr, owner, "POST", "/v1/keys", Some(&body)).await?;
    ensure!(created.status == 201, "{}", created.text());
    Ok(json_of(&created)?["key"].as_str().context("no key")?.to_owned())
}
