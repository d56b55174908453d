//! Tests how a node's listeners handle many connections, idle connections and browsers.

use std::time::Duration;

use anyhow::{Context, bail, ensure};
use everdesk_client::http;
use harness::cluster::{Cluster, SITE};
use harness::http::{self as plain, Connection};
use harness::socket::{Incoming, Socket};
use serde_json::{Value, json};

const TIMEOUT: Duration = Duration::from_secs(20);
/// The open file limit, which is low enough that the node soon runs out.
const FILES: usize = 768;
/// Sockets per visitor while a node is being filled. A node accepts only a few from each visitor.
const TABS: usize = 8;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn full_node_returns_503_but_passes_its_liveness_probe() -> anyhow::Result<()> {
    let limit = format!("--nofile={FILES}:{FILES}");
    let cluster = Cluster::start_one_with_prefix(&["/usr/bin/prlimit", &limit], &[]).await?;
    let node = cluster.node(1);
    let mut new = http::create_visitor(&node.client, SITE).await?;
    let mut open = Vec::new();
    let refused = loop {
        if open.len() % TABS == TABS - 1 {
            new = http::create_visitor(&node.client, SITE).await?;
        }
        match Socket::hello(&node.client, &new.token, None).await {
            Ok(socket) => open.push(socket),
            Err(error) => break error.to_string(),
        }
        ensure!(open.len() < FILES, "a node limited to {FILES} files has {} sockets", open.len());
    };
    ensure!(open.len() > FILES / 2, "full with {} sockets: {refused}", open.len());
    ensure!(refused.contains("503"), "{refused}");
    // The client port has no room left for the probe, which uses the admin port instead.
    let mut idle = Vec::new();
    for _ in 0..FILES / 8 {
        idle.push(Connection::open(&node.client).await?);
    }
    for path in ["/health/live", "/health/ready"] {
        let response = plain::get(&node.admin, path, &[]).await.context("the probe of a full node")?;
        ensure!(response.status == 200, "{path}: {}", response.status);
    }
    Ok(())
}

#[tokio::test]
async fn an_idle_connection_outlives_proxy_idle_timeouts() -> anyhow::Result<()> {
    /// How long nginx and cloud load balancers keep an idle connection for reuse.
    const PROXY_IDLE_TIMEOUT: Duration = Duration::from_secs(60);
    let cluster = Cluster::start(1).await?;
    let node = cluster.node(1);
    let mut idle = [Connection::open(&node.client).await?, Connection::open(&node.admin).await?];
    for round in 0..2 {
        for connection in &mut idle {
            let response = connection
                .request("GET", "/health/live", &[], b"")
                .await
                .context("the node closed the connection first")?;
            ensure!(response.status == 200, "round {round}: {}", response.status);
        }
        if round == 0 {
            tokio::time::sleep(PROXY_IDLE_TIMEOUT).await;
        }
    }
    Ok(())
}

#[tokio::test]
async fn too_many_tabs_close_the_oldest_and_reject_the_next() -> anyhow::Result<()> {
    /// The maximum number of sockets per token on one node.
    const TABS_MAX: usize = 16;
    let cluster = Cluster::start(1).await?;
    let addr = &cluster.node(1).client;
    let new = http::create_visitor(addr, SITE).await?;
    let mut tabs = Vec::new();
    for _ in 0..=TABS_MAX {
        tabs.push(Socket::hello(addr, &new.token, None).await?);
    }
    let mut codes = Vec::new();
    loop {
        match tabs[0].next(TIMEOUT).await? {
            Incoming::Frame(frame) => codes.push(frame["error"]["code"].clone()),
            Incoming::Closed(code) => {
                ensure!(code == Some(1013), "{code:?}");
                break;
            }
            Incoming::Nothing => bail!("the oldest tab is still connected"),
        }
    }
    ensure!(codes.last() == Some(&json!("rate_limited")), "{codes:?}");
    let refused = Socket::hello(addr, &new.token, None).await.err().context("an eighteenth tab was accepted")?;
    ensure!(refused.to_string().contains("rate_limited"), "{refused:#}");
    for tab in &mut tabs[1..] {
        tab.send(&json!({"id": 9, "ping": {}})).await?;
        ensure!(matches!(tab.next(TIMEOUT).await?, Incoming::Frame(_)), "a remaining tab was disconnected");
    }
    Ok(())
}

/// Paths that the OpenAPI documents do not list.
pub const OTHER_PATHS: [&str; 13] = [
    "/",
    "/demo",
    "/demo/link.js",
    "/health/live",
    "/health/ready",
    "/metrics",
    "/v1/ws",
    "/v1/openapi.json",
    "/openapi.json",
    "/docs",
    "/manual",
    "/v1/unsubscribe/00000000000000000000000000000001?key=00",
    "/no/such/path",
];

#[tokio::test]
async fn every_response_restricts_framing_and_forbids_caching() -> anyhow::Result<()> {
    let cluster = Cluster::start(1).await?;
    let node = cluster.node(1);
    for (addr, document) in [(&node.client, "/v1/openapi.json"), (&node.admin, "/openapi.json")] {
        let document: Value = serde_json::from_str(&plain::get(addr, document, &[]).await?.text())?;
        let listed = document["paths"].as_object().context("no paths")?.keys().map(String::as_str);
        let mut checked = 0;
        for path in listed.chain(OTHER_PATHS) {
            for method in ["GET", "POST"] {
                let response = Connection::open(addr).await?.request(method, &filled(path), &[], b"").await?;
                let head = response.head.to_ascii_lowercase();
                let header_value = |name: &str| {
                    let line = head.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(": "));
                    line.unwrap_or_default().to_owned()
                };
                let (policy, cache_control) = (header_value("content-security-policy"), header_value("cache-control"));
                ensure!(policy.contains("frame-ancestors"), "{method} {path}: {}", response.head);
                ensure!(cache_control == "no-store", "{method} {path}: {}", response.head);
                ensure!(header_value("x-content-type-options") == "nosniff", "{method} {path}: {}", response.head);
                checked += 1;
            }
        }
        ensure!(checked > 60, "only {checked} responses were checked");
    }
    Ok(())
}

/// Replaces each parameter of a path with a value.
pub fn filled(path: &str) -> String {
    path.split('/').map(|part| if part.starts_with('{') { "1" } else { part }).collect::<Vec<_>>().join("/")
}

#[tokio::test]
async fn only_a_large_anonymous_request_ends_its_connection() -> anyhow::Result<()> {
    let cluster = Cluster::start(1).await?;
    let (_, token) = crate::support::add_account(&cluster, SITE, "ann", "agent").await?;
    let bearer = format!("Bearer {token}");
    for (authorization, bytes, status, is_closed) in
        [("none", 1 << 10, 401, false), ("none", 60 << 10, 401, true), (bearer.as_str(), 60 << 10, 200, false)]
    {
        let (mut connection, padding) = (Connection::open(&cluster.node(1).client).await?, "x".repeat(bytes));
        let headers = [("Authorization", authorization), ("X-Padding", padding.as_str())];
        // The client reconnects only after `Connection: close`, so the second request fails after any other close.
        for _ in 0..2 {
            let answer = connection.request("GET", "/v1/me", &headers, b"").await?;
            let has_close = answer.head.to_lowercase().contains("connection: close");
            ensure!(answer.status == status && has_close == is_closed, "{}", answer.head);
        }
    }
    Ok(())
}
