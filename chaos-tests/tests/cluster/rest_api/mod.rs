//! Tests of a site's API: access to every route for each role, for each key scope and from another site, and the
//! workflows of users and integrations.

/// Access control for each route.
mod access;
/// Limits on passwords, logins, keys and personal entries.
mod account_limits;
/// Revocation of access when an account changes.
mod accounts;
/// Archived conversations.
mod archive;
mod archive_backups;
mod archived_files;
mod automations;

/// How a site and its agents appear to visitors.
mod appearance;
/// Messaging platforms.
pub mod channels;
/// Common variations of valid input.
mod common_inputs;
/// Merging of one person's sessions into one customer.
mod customer_links;
/// Customers, notes, and supervisors' actions on other agents' conversations.
mod customers;
mod desk;
/// Encryption at rest.
mod encryption;
/// End-to-end encrypted conversations.
mod end_to_end;
/// Expiry of contact details, attributes and form answers.
mod expiry;
/// Search filters.
mod filters;
/// The examples in the guides.
mod guides;
/// The commands that export and import a site's history.
mod history;
/// A mock IMAP server.
pub mod imap;
/// Shared setup for tests that receive email.
pub mod inbound_mail;
/// Lists of conversations.
mod inbox;
/// Injection payloads in every text field.
mod injection;
/// The effect of erasure, retention, restores and other operations on each kind of data.
mod lifecycle;
/// Invalidation of password links.
mod password_links;
/// The example plug-ins, built with both SDKs.
mod plugin_samples;
/// Reports.
mod reports;
mod reports_sla;
/// Changes that a restore replays, and data that it keeps.
pub mod restores;
/// Limits of API key scopes.
mod scopes;
mod search;
/// An agent's actions on their own seat.
mod seat;
/// Two-factor authentication.
mod sign_in;
/// The event stream for integrations.
mod stream;
/// Triggers and invitations.
mod triggers;
/// Attributes, blocks, identity, retention and erasure of visitors.
mod visitors;
/// The widget's configuration, logo and playable files.
mod widget;

/// Files that are attached to messages.
mod attachments;
/// Files that are streamed, and archived in several objects.
mod large_files;
mod macros;
mod mail;
mod mail_tls;
mod tickets;
mod workflows;

use crate::requests::{call, call_with_key, json_of};
use anyhow::{Context, ensure};
use chaos_tests::cluster::{Cluster, SITE};
use chaos_tests::http::Answer;
use chaos_tests::person::{DEFAULT_TIMEOUT, Person};
use chaos_tests::wait;
use everdesk_client::http;
use proto::ids::AgentId;
use serde_json::{Value, json};

pub const PASSWORD: &str = "correct horse battery staple";

pub async fn admin_call(cluster: &Cluster, method: &str, path: &str, body: &Value) -> anyhow::Result<Value> {
    let response = call(&cluster.node(1).admin, &cluster.admin_token()?, method, path, Some(body)).await?;
    ensure!(response.status < 300, "{method} {path}: {}", response.text());
    if response.body.is_empty() { Ok(Value::Null) } else { json_of(&response) }
}

/// Sends a request to each node in turn, until one returns a status other than 503.
async fn call_any(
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
    if response.body.is_empty() { Ok(Value::Null) } else { json_of(&response) }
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
async fn wait_for_bots(cluster: &Cluster, owner: &str) -> anyhow::Result<()> {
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
