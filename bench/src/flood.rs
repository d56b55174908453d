//! Sends hostile input to one site of a node with 1 GiB of memory, and measures the latency of another site's visitor meanwhile.
//! The node enforces its default rate limits.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use anyhow::{Context, ensure};
use chaos_tests::cluster::{Cluster, SITE};
use chaos_tests::http::Connection;
use chaos_tests::socket::Socket;
use chaos_tests::wait;
use everdesk_client::http;
use serde_json::json;
use tokio::task::JoinSet;

const PASSWORD: &str = "correct horse battery staple";
/// How long each latency is measured, and the pause between two messages.
const MEASURED: Duration = Duration::from_secs(5);
const PAUSE: Duration = Duration::from_millis(5);
const ANSWER_WITHIN: Duration = Duration::from_secs(10);

/// A request, the number of connections that send it at once, and how often each one does.
struct Input {
    name: &'static str,
    request: Vec<u8>,
    connections: usize,
    repeats: usize,
}

/// Measures each input beside a quiet period, and prints a table.
/// # Errors
/// The node ends, or does not acknowledge a message of the other site.
pub async fn run() -> anyhow::Result<()> {
    println!("| input | answers | p99 quiet, ms | p99 meanwhile, ms | ratio | peak MiB |");
    for number in 0..inputs("", "").len() {
        measure(number).await?;
    }
    Ok(())
}

/// Each input gets a new node, because the cap counts mapped memory, also after the allocator has released it.
async fn measure(number: usize) -> anyhow::Result<()> {
    let args = ["--rate-limits", "enforce", "--trusted-proxy", "127.0.0.1"];
    let mut cluster = Cluster::start_one_behind(&["/usr/bin/prlimit", "--data=1073741824"], &args).await?;
    let addr = cluster.node(1).client.clone();
    cluster.add_agent("olga", PASSWORD).await?;
    cluster.command(&["admin", "agents", "set-role", "olga", "--role", "owner"], "").await?;
    cluster.command(&["admin", "sites", "add", "--name", "other"], "").await?;
    let owner = http::login(&addr, SITE, "olga", PASSWORD).await?.token;
    let visitor = http::create_visitor(&addr, SITE).await?.token;
    let input = inputs(&owner, &visitor).swap_remove(number);
    let (name, to) = (input.name, addr.clone());
    let quiet = p99_ms(&addr).await?;
    // On a thread of its own, so that the measuring client never waits for the hostile one.
    let flood = tokio::task::spawn_blocking(move || {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
        anyhow::Ok(runtime.block_on(send(to, input)))
    });
    let meanwhile = p99_ms(&addr).await.with_context(|| format!("{name}: {}", cluster.log_tail(1)))?;
    let answers = flood.await??;
    let peak_mib = cluster.process(1).context("the node has ended")?.rss_peak_bytes() >> 20;
    println!("| {name} | {answers:?} | {quiet:.1} | {meanwhile:.1} | {:.1} | {peak_mib} |", meanwhile / quiet);
    Ok(())
}

fn inputs(owner: &str, visitor: &str) -> Vec<Input> {
    let post = |path: &str, token: &str, kind: &str, body: &str| {
        let head = format!("POST {path} HTTP/1.1\r\nHost: x\r\nX-Forwarded-For: 203.0.113.7\r\nContent-Type: {kind}");
        format!("{head}\r\nAuthorization: Bearer {token}\r\nContent-Length: {}\r\n\r\n{body}", body.len()).into_bytes()
    };
    let email = |rest: &str| {
        let head = format!("From: eve@example.com\r\nTo: reply+{0}.{0}@example.com\r\n", "a".repeat(26));
        post("/v1/mail/inbound/mime", owner, "message/rfc822", &format!("{head}{rest}"))
    };
    let json = |path, token, body: serde_json::Value| post(path, token, "application/json", &body.to_string());
    let mut unfinished = post("/v1/poll", "", "text/plain", &" ".repeat(256 << 10));
    unfinished.pop();
    let input = |name, request, connections, repeats| Input { name, request, connections, repeats };
    let login = json!({ "site": SITE, "name": "nobody", "password": PASSWORD });
    let file = post("/v1/attachments?name=a.txt", visitor, "text/plain", &"a".repeat(10 << 20));
    vec![
        input("e-mails nested 40,000 deep", email(&"Content-Type: message/rfc822\r\n\r\n".repeat(40_000)), 1, 20),
        input("e-mails of 35 MiB of line breaks", email(&format!("\r\n{}", "\n".repeat(35 << 20))), 4, 1),
        input("bodies that never end", unfinished, 1_100, 1),
        input("polls without a hello", post("/v1/poll", "", "text/plain", ""), 4, 1_758),
        input("new visitors", json("/v1/sites/demo/visitors", "", json!({})), 1, 2_408),
        input("files of 10 MiB", file, 1, 31),
        input("wrong logins", json("/v1/agents/login", "", login), 300, 1),
        input("agents with a password", json("/v1/agents", owner, json!({ "name": "a", "password": PASSWORD })), 50, 1),
    ]
}

/// Sends an input, and counts the statuses. 0 stands for a connection that ended without an answer.
async fn send(addr: String, input: Input) -> BTreeMap<u16, usize> {
    let (request, mut clients) = (std::sync::Arc::new(input.request), JoinSet::new());
    for _ in 0..input.connections {
        let (addr, request) = (addr.clone(), request.clone());
        clients.spawn(async move {
            let mut statuses = Vec::new();
            for _ in 0..input.repeats {
                let answer = async { Connection::open(&addr).await?.raw(&request).await };
                statuses.push(answer.await.map_or(0, |answer| answer.status));
            }
            statuses
        });
    }
    let mut counts = BTreeMap::new();
    for status in clients.join_all().await.into_iter().flatten() {
        *counts.entry(status).or_default() += 1;
    }
    counts
}

/// The 99th percentile of the time to an ack at the other site. Visitors take turns, so that each stays within its rate limit.
async fn p99_ms(addr: &str) -> anyhow::Result<f64> {
    let (started, mut times) = (Instant::now(), Vec::new());
    while started.elapsed() < MEASURED {
        let visitor = http::create_visitor(addr, "other").await?;
        let mut socket = Socket::hello(addr, &visitor.token, None).await?;
        for number in 2..52 {
            let send = json!({ "session": visitor.session.to_string(), "cid": number.to_string(), "text": "hello" });
            let sent = Instant::now();
            let answer = socket.ask(&json!({ "id": number, "send": send }), ANSWER_WITHIN, &mut Vec::new()).await?;
            ensure!(!answer["ack"].is_null(), "{answer}");
            times.push(sent.elapsed());
            wait::pause(PAUSE).await;
        }
    }
    times.sort();
    Ok(times[times.len() * 99 / 100].as_secs_f64() * 1e3)
}
