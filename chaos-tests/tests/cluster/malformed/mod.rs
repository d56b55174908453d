//! Tests how a node responds to malformed input. Each interface has a table of cases with their expected errors.
//! Invariant: after each table the node still accepts a message.

mod commands;
mod peer_port;
mod requests;
mod sockets;

use std::time::Duration;

use anyhow::{Context, bail, ensure};
use everdesk_client::http;
use harness::cluster::{Cluster, SITE};
use harness::socket::{Incoming, Socket};
use proto::client::http::VisitorCreated;
use serde_json::{Value, json};

/// A response arrives at once or not at all, but the test host may be busy.
const TIMEOUT: Duration = Duration::from_secs(10);
/// How much a node's memory may grow for other reasons while a table runs. Each oversized length is far larger.
const RESIDENT_MAX: u64 = 48 << 20;
const MAPPED_MAX: u64 = 512 << 20;

/// Prints the result of each case, and collects the failures.
struct Report {
    interface: &'static str,
    cases: usize,
    failures: Vec<String>,
}

impl Report {
    fn new(interface: &'static str) -> Report {
        Report { interface, cases: 0, failures: Vec::new() }
    }

    /// Expects exactly `expected`.
    fn expect_eq(&mut self, name: &str, expected: &str, got: anyhow::Result<String>) {
        self.record(name, expected, got, |got| got == expected);
    }

    /// Expects the result to contain `expected`, because text from the system or other crates may surround it.
    fn expect_contains(&mut self, name: &str, expected: &str, got: anyhow::Result<String>) {
        self.record(name, expected, got, |got| got.contains(expected));
    }

    fn record(&mut self, name: &str, expected: &str, got: anyhow::Result<String>, is_ok: impl FnOnce(&str) -> bool) {
        self.cases += 1;
        let (is_ok, got) = match got {
            Ok(got) => (is_ok(&got), got),
            Err(error) => (false, format!("no outcome: {error:#}")),
        };
        println!("{} | {name} | {got}", self.interface);
        if !is_ok {
            self.failures.push(format!("{name}\n    expected {expected}\n    got      {got}"));
        }
    }

    /// # Errors
    /// A case failed, or there were fewer than `cases_min`.
    fn finish(self, cases_min: usize) -> anyhow::Result<()> {
        let Report { interface, cases, failures } = self;
        ensure!(cases >= cases_min, "{interface}: only {cases} cases");
        println!("{interface}: {cases} cases, {} failed", failures.len());
        if !failures.is_empty() {
            bail!("{interface}: {} of {cases} cases failed:\n{}", failures.len(), failures.join("\n"));
        }
        Ok(())
    }
}

/// Checks that a new visitor's message is still acked.
async fn check_still_serves(cluster: &Cluster) -> anyhow::Result<()> {
    let (mut socket, visitor) = connect_visitor(cluster).await.context("a valid client was rejected")?;
    let response = send_valid_message(&mut socket, &visitor, 2).await?;
    ensure!(response["ack"]["seq"] == 1, "a valid client got {response}");
    Ok(())
}

/// Returns node 1's peak resident and mapped memory, in bytes.
fn peaks(cluster: &mut Cluster) -> anyhow::Result<(u64, u64)> {
    let process = cluster.process(1).context("node 1 is not running")?;
    Ok((process.rss_peak_bytes(), process.vm_peak_bytes()))
}

/// Checks that the node did not allocate memory for the oversized messages that it rejected.
fn check_growth(cluster: &mut Cluster, before: (u64, u64)) -> anyhow::Result<()> {
    let now = peaks(cluster)?;
    let (resident, mapped) = (now.0.saturating_sub(before.0), now.1.saturating_sub(before.1));
    println!("the node grew by {resident} bytes resident, {mapped} bytes mapped");
    ensure!(resident < RESIDENT_MAX && mapped < MAPPED_MAX, "the node grew by {resident} bytes, {mapped} mapped");
    Ok(())
}

async fn connect_visitor(cluster: &Cluster) -> anyhow::Result<(Socket, VisitorCreated)> {
    let addr = &cluster.node(1).client;
    let visitor = http::create_visitor(addr, SITE).await?;
    let socket = Socket::hello(addr, &visitor.token, None).await?;
    Ok((socket, visitor))
}

async fn send_valid_message(socket: &mut Socket, visitor: &VisitorCreated, id: u64) -> anyhow::Result<Value> {
    let send = json!({"session": visitor.session.to_string(), "cid": format!("good-{id}"), "text": "all is well"});
    socket.ask(&json!({"id": id, "send": send}), TIMEOUT, &mut Vec::new()).await
}

/// Formats a frame from the node as `id code: message`, or describes what arrived instead.
fn describe(incoming: &Incoming) -> String {
    let Incoming::Frame(frame) = incoming else {
        return match incoming {
            Incoming::Closed(Some(code)) => format!("closed {code}"),
            Incoming::Closed(None) => "closed without a code".to_owned(),
            _ => "nothing".to_owned(),
        };
    };
    let error = &frame["error"];
    if error.is_null() {
        return frame.to_string();
    }
    let id = if frame["id"].is_null() { "-".to_owned() } else { frame["id"].to_string() };
    let text = |part: &Value| part.as_str().unwrap_or("?").to_owned();
    format!("{id} {}: {}", text(&error["code"]), text(&error["message"]))
}
