//! Tests of what a node's listeners do with many connections, idle ones, and browsers.

use std::time::Duration;

use anyhow::{Context, bail, ensure};
use chaos_tests::cluster::{Cluster, SITE};
use chaos_tests::http::{self as plain, Connection};
use chaos_tests::socket::{Came, Socket};
use everdesk_client::http;
use serde_json::{Value, json};

const SOON: Duration = Duration::from_secs(20);
/// Limit of open files, so low that the node is soon full.
const FILES: usize = 768;
/// Sockets per visitor while a node is filled, as it accepts only a few from each.
const TABS: usize = 8;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_full_node_says_so_and_passes_its_liveness_probe() -> anyhow::Result<()> {
    let limit = format!("--nofile={FILES}:{FILES}");
    let cluster = Cluster::start_one_behind(&["/usr/bin/prlimit", &limit], &[]).await?;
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
        ensure!(open.len() < FILES, "a node of {FILES} files has {} sockets", open.len());
    };
    ensure!(open.len() > FILES / 2, "full with {} sockets: {refused}", open.len());
    ensure!(refused.contains("503"), "{refused}");
    // The client port has no room left for the probe, which uses the admin port instead.
    let mut idle = Vec::new();
    for _ in 0..FILES / 8 {
        idle.push(Connection::open(&node.client).await?);
    }
    for path in ["/health/live", "/health/ready"] {
        let answer = plain::get(&node.admin, path, &[]).await.context("the probe of a full node")?;
        ensure!(answer.status == 200, "{path}: {}", answer.status);
    }
    Ok(())
}

#[tokio::test]
async fn an_idle_connection_outlives_the_patience_of_proxies() -> anyhow::Result<()> {
    /// How long nginx and the load balancers of clouds keep an idle connection to use it again.
    const PROXY_KEEPS: Duration = Duration::from_secs(60);
    let cluster = Cluster::start(1).await?;
    let node = cluster.node(1);
    let mut idle = [Connection::open(&node.client).await?, Connection::open(&node.admin).await?];
    for round in 0..2 {
        for connection in &mut idle {
            let answer = connection.request("GET", "/health/live", &[], b"").await.context("the node hung up first")?;
            ensure!(answer.status == 200, "round {round}: {}", answer.status);
        }
        if round == 0 {
            tokio::time::sleep(PROXY_KEEPS).await;
        }
    }
    Ok(())
}

#[tokio::test]
async fn the_oldest_of_too_many_tabs_gives_way_and_the_next_one_waits() -> anyhow::Result<()> {
    /// Maximum of sockets with one token at one node.
    const TABS_MAX: usize = 16;
    let cluster = Cluster::start(1).await?;
    let addr = &cluster.node(1).client;
    let new = http::create_visitor(addr, SITE).await?;
    let mut tabs = Vec::new();
    for _ in 0..=TABS_MAX {
        tabs.push(Socket::hello(addr, &new.token, None).await?);
    }
    let mut came = Vec::new();
    loop {
        match tabs[0].next(SOON).await? {
            Came::Frame(frame) => came.push(frame["error"]["code"].clone()),
            Came::Closed(code) => {
                ensure!(code == Some(1013), "{code:?}");
                break;
            }
            Came::Nothing => bail!("the oldest tab is still there"),
        }
    }
    ensure!(came.last() == Some(&json!("rate_limited")), "{came:?}");
    let refused = Socket::hello(addr, &new.token, None).await.err().context("an eighteenth tab is welcome")?;
    ensure!(refused.to_string().contains("rate_limited"), "{refused:#}");
    for tab in &mut tabs[1..] {
        tab.send(&json!({"id": 9, "ping": {}})).await?;
        ensure!(matches!(tab.next(SOON).await?, Came::Frame(_)), "a tab that was there has gone");
    }
    Ok(())
}

/// Paths that the OpenAPI documents do not list.
pub const OTHER_PATHS: [&str; 12] = [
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
    "/v1/unsubscribe/00000000000000000000000000000001?key=00",
    "/no/such/path",
];

#[tokio::test]
async fn every_answer_keeps_out_of_foreign_frames_and_of_caches() -> anyhow::Result<()> {
    let cluster = Cluster::start(1).await?;
    let node = cluster.node(1);
    for (addr, document) in [(&node.client, "/v1/openapi.json"), (&node.admin, "/openapi.json")] {
        let document: Value = serde_json::from_str(&plain::get(addr, document, &[]).await?.text())?;
        let listed = document["paths"].as_object().context("no paths")?.keys().map(String::as_str);
        let mut asked = 0;
        for path in listed.chain(OTHER_PATHS) {
            for method in ["GET", "POST"] {
                let answer = Connection::open(addr).await?.request(method, &filled(path), &[], b"").await?;
                let head = answer.head.to_ascii_lowercase();
                let told = |name: &str| {
                    let line = head.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(": "));
                    line.unwrap_or_default().to_owned()
                };
                let (policy, cached) = (told("content-security-policy"), told("cache-control"));
                ensure!(policy.contains("frame-ancestors"), "{method} {path}: {}", answer.head);
                ensure!(cached == "no-store", "{method} {path}: {}", answer.head);
                ensure!(told("x-content-type-options") == "nosniff", "{method} {path}: {}", answer.head);
                asked += 1;
            }
        }
        ensure!(asked > 60, "{asked}");
    }
    Ok(())
}

/// Puts a value in place of each parameter of a path.
pub fn filled(path: &str) -> String {
    path.split('/').map(|part| if part.starts_with('{') { "1" } else { part }).collect::<Vec<_>>().join("/")
}
