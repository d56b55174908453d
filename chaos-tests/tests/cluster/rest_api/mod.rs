//! Tests of a site's API: every route with every role, scope and foreign tenant, and what people and systems do with it.

/// Who may use which route.
mod access;
/// Limits on passwords, logins, keys and personal entries.
mod account_limits;
/// Access that ends when an account changes.
mod accounts;
/// Archived conversations.
mod archive;
mod archived_files;

/// What visitors see of a site and its agents.
mod appearance;
/// Messaging platforms.
pub mod channels;
/// Customers, notes, and what supervisors do with the conversations of others.
mod customers;
mod desk;
/// Encryption at rest.
mod encryption;
/// End-to-end encrypted conversations.
mod end_to_end;
/// Filters of the search.
mod filters;
/// The examples of the guides.
mod guides;
/// Lists of conversations.
mod inbox;
/// Hostile texts in every field.
mod injection;
/// What people and programs ordinarily send.
mod ordinary;
/// When password links end.
mod password_links;
/// The example plug-ins, built with both SDKs.
mod plugin_samples;
/// Reports.
mod reports;
mod reports_sla;
/// What a restore repeats, and what it keeps.
mod restores;
mod search;
/// What agents do with their own seat.
mod seat;
/// Second factors.
mod sign_in;
/// The stream of events for other systems.
mod stream;
/// Triggers and invitations.
mod triggers;
/// Attributes, blocks, identity, retention and erasure of visitors.
mod visitors;
/// The widget's configuration, logo and playable files.
mod widget;

/// Files that go with messages.
mod attachments;
mod macros;
mod mail;
mod mail_tls;
mod work;

use crate::asks::{ask, ask_with_key, json_of};
use anyhow::{Context, ensure};
use chaos_tests::cluster::{Cluster, SITE};
use chaos_tests::http::Answer;
use chaos_tests::person::{Person, SOON};
use chaos_tests::wait;
use everdesk_client::http;
use proto::ids::AgentId;
use serde_json::{Value, json};

pub const PASSWORD: &str = "correct horse battery staple";

pub async fn operate(cluster: &Cluster, method: &str, path: &str, body: &Value) -> anyhow::Result<Value> {
    let answer = ask(&cluster.node(1).admin, &cluster.admin_token()?, method, path, Some(body)).await?;
    ensure!(answer.status < 300, "{method} {path}: {}", answer.text());
    if answer.body.is_empty() { Ok(Value::Null) } else { json_of(&answer) }
}

/// Sends a request to one node after the other, until one answers.
async fn ask_any(
    cluster: &Cluster,
    token: &str,
    method: &str,
    path: &str,
    body: Option<Value>,
) -> anyhow::Result<Answer> {
    let answered = wait::until("an answer", SOON, async || {
        for node in cluster.members() {
            let asked = ask(&node.client, token, method, path, body.as_ref()).await;
            if let Ok(answer) = asked
                && answer.status != 503
            {
                return Some(answer);
            }
        }
        None
    });
    answered.await.with_context(|| path.to_owned())
}

/// Like `ask_any`, for a request that must succeed. Returns its JSON.
pub async fn done_by_any(
    cluster: &Cluster,
    token: &str,
    method: &str,
    path: &str,
    body: Option<Value>,
) -> anyhow::Result<Value> {
    let answer = ask_any(cluster, token, method, path, body).await?;
    ensure!(answer.status < 300, "{method} {path}: {} {}", answer.status, answer.text());
    if answer.body.is_empty() { Ok(Value::Null) } else { json_of(&answer) }
}

/// Creates an agent with this role. Returns their id and the token of their login.
pub async fn person(cluster: &Cluster, site: &str, name: &str, role: &str) -> anyhow::Result<(AgentId, String)> {
    let body = json!({ "site": site, "name": name, "password": PASSWORD });
    operate(cluster, "POST", "/admin/v1/agents", &body).await?;
    let login = http::login(&cluster.node(1).client, site, name, PASSWORD).await?;
    let path = format!("/admin/v1/agents/{}/role", login.agent);
    operate(cluster, "PUT", &path, &json!({ "role": role })).await?;
    Ok((login.agent, login.token))
}

/// Waits until a new cluster has stored its demo bot, and node 1 has trained the models of all bots.
async fn wait_for_bots(cluster: &Cluster, owner: &str) -> anyhow::Result<()> {
    wait::until("the bots are ready", SOON, async || {
        let list = json_of(&ask(&cluster.node(1).client, owner, "GET", "/v1/bots", None).await.ok()?).ok()?;
        let bots = list["bots"].as_array()?;
        let is_ready = bots.iter().all(|bot| bot["model"]["state"] != "training");
        (is_ready && bots.iter().any(|bot| bot["name"] == "demo-shop")).then_some(())
    })
    .await
}

pub async fn key(addr: &str, owner: &str, name: &str, scopes: &[&str]) -> anyhow::Result<String> {
    let body = json!({ "name": name, "scopes": scopes });
    let made = ask(addr, owner, "POST", "/v1/keys", Some(&body)).await?;
    ensure!(made.status == 201, "{}", made.text());
    Ok(json_of(&made)?["key"].as_str().context("no key")?.to_owned())
}
