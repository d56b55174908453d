//! Tests the limits that keep one client from exhausting a node: budgets for bodies and sockets, rate limits, and
//! storage quotas.
//! The nodes trust loopback as their proxy, so tests pass a public client address in a header.

mod alerts;
mod anonymous_work;
mod rates;
pub mod shedding;
mod storage;

use crate::requests::{call, json_of};
use crate::support::{add_account, admin_call, create_key};
use anyhow::{Context, ensure};
use everdesk_client::http;
use harness::cluster::{Cluster, SITE};
use harness::http::{Answer, Connection};
use harness::person::{DEFAULT_TIMEOUT, Person};
use harness::socket::Socket;
use harness::wait;
use serde_json::{Value, json};
use std::time::Duration;

const ADDRESS: &str = "203.0.113.7";
const VISITORS: &str = "/v1/sites/demo/visitors";

/// Starts a node with the default limits of a new cluster.
async fn start() -> anyhow::Result<Cluster> {
    let defaults = ["/usr/bin/env", "-u", "EVERDESK_RATE_LIMITS"];
    Cluster::start_one_with_prefix(&defaults, &["--shards", "1", "--trusted-proxy", "127.0.0.1"]).await
}

async fn set(cluster: &Cluster, name: &str, value: &str) -> anyhow::Result<()> {
    admin_call(cluster, "PUT", &format!("/admin/v1/settings/{name}"), &json!({ "value": value })).await.map(drop)
}

async fn new_visitor(cluster: &Cluster, address: &str, body: &Value) -> anyhow::Result<Answer> {
    let headers = [("X-Forwarded-For", address), ("Content-Type", "application/json")];
    let mut connection = Connection::open(&cluster.node(1).client).await?;
    connection.request("POST", VISITORS, &headers, body.to_string().as_bytes()).await
}

/// Repeats the request to create a visitor until it returns `status`. Returns the body of that response.
async fn new_visitor_gets(cluster: &Cluster, status: u16) -> anyhow::Result<Value> {
    let what = format!("a new visitor gets {status}");
    let response = wait::until(&what, DEFAULT_TIMEOUT, async || {
        new_visitor(cluster, ADDRESS, &json!({})).await.ok().filter(|response| response.status == status)
    });
    json_of(&response.await?)
}

async fn upload(cluster: &Cluster, token: &str, bytes: usize) -> anyhow::Result<Answer> {
    upload_at(&cluster.node(1).client, token, bytes).await
}

async fn upload_at(addr: &str, token: &str, bytes: usize) -> anyhow::Result<Answer> {
    let bearer = format!("Bearer {token}");
    let headers = [("Authorization", bearer.as_str()), ("X-Forwarded-For", ADDRESS)];
    let mut connection = Connection::open(addr).await?;
    connection.request("POST", "/v1/attachments?name=a.txt", &headers, &vec![b'a'; bytes]).await
}
