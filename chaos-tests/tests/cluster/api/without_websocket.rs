//! Tests of clients without a WebSocket. Server-sent events and long polling also lose nothing when nodes are killed or
//! responses are lost.

use std::time::Duration;

use anyhow::{Context, ensure};
use everdesk_client::{Via, http};
use harness::cluster::{Cluster, SITE};
use harness::http::{Answer, Connection, header};
use harness::oracle;
use harness::workload::{Shape, Workload};
use serde_json::{Value, json};

use crate::requests::json_of;

const LOAD_TIMEOUT: Duration = Duration::from_secs(60);

async fn survives_a_kill(via: Via) -> anyhow::Result<()> {
    let mut cluster = Cluster::start(3).await?;
    let shape = Shape { visitors: 40, agents: 4, via, ..Shape::default() };
    let mut load = Workload::start(&cluster, &shape).await?;
    load.wait_for_acks(400, LOAD_TIMEOUT).await?;
    let (victim, _) = cluster.busiest_leader().await?;
    cluster.kill(victim);
    load.wait_for_acks(400, LOAD_TIMEOUT).await?;
    cluster.restart(&[victim]).await?;
    load.wait_for_acks(400, LOAD_TIMEOUT).await?;
    load.stop().await?;
    let tally = oracle::check(&cluster, &load).await?;
    println!("{via:?}: {tally:?}");
    ensure!(tally.reconnects > 0, "no client reconnected, so failover was not tested");
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn server_sent_events_survive_a_killed_leader() -> anyhow::Result<()> {
    survives_a_kill(Via::Sse).await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn long_polling_survives_a_killed_leader() -> anyhow::Result<()> {
    survives_a_kill(Via::Poll).await
}

async fn call(addr: &str, method: &str, path: &str, body: &str) -> anyhow::Result<Answer> {
    Connection::open(addr).await?.request(method, path, &[("Connection", "close")], body.as_bytes()).await
}

/// Polls until a frame satisfies `is_match`. Returns the `after` value for the next poll, and the frame.
async fn poll_for(
    addr: &str,
    poll_path: &str,
    mut after: u64,
    is_match: impl Fn(&Value) -> bool,
) -> anyhow::Result<(u64, Value)> {
    for _ in 0..20 {
        let response = json_of(&call(addr, "GET", &format!("{poll_path}?after={after}"), "").await?)?;
        after = response["next"].as_u64().context("no next")?;
        if let Some(frame) = response["frames"].as_array().context("no frames")?.iter().find(|frame| is_match(frame)) {
            return Ok((after, frame.clone()));
        }
    }
    anyhow::bail!("the frame did not arrive")
}

#[tokio::test]
async fn poll_response_repeats_on_any_node_until_the_next_poll() -> anyhow::Result<()> {
    let cluster = Cluster::start(3).await?;
    let (first, other) = (cluster.node(1).client.clone(), cluster.node(2).client.clone());
    let created = http::create_visitor(&first, SITE).await?;
    let hello = json!({ "id": 1, "hello": { "token": created.token, "device": "d" } }).to_string();
    let opened = json_of(&call(&first, "POST", "/v1/poll", &hello).await?)?;
    let poll_path = format!("/v1/poll/{}", opened["connection"].as_str().context("no connection")?);
    let (after, _) = poll_for(&first, &poll_path, 0, |frame| frame["welcome"].is_object()).await?;
    // A load balancer may send the requests of one client to different nodes.
    let send = |id: u64, text: &str| {
        let send =
            json!({ "session": created.session.to_string(), "cid": format!("c{id}"), "text": text, "n": id - 1 });
        json!({ "id": id, "send": send }).to_string()
    };
    let two_sends = format!("{}\n{}", send(2, "one"), send(3, "two"));
    for _ in 0..2 {
        // The second request is a duplicate and is not executed.
        ensure!(call(&other, "POST", &format!("{poll_path}?n=1"), &two_sends).await?.status == 204);
    }
    let gap = call(&other, "POST", &format!("{poll_path}?n=3"), &send(4, "three")).await?;
    ensure!(gap.status == 409 && json_of(&gap)?["error"]["expected_n"] == 2, "{}", gap.text());
    let (next, ack) = poll_for(&other, &poll_path, after, |frame| frame["ack"]["cid"] == "c3").await?;
    ensure!(ack["ack"]["seq"] == 2, "{ack}");
    // A lost response is repeated unchanged.
    let repeated: Vec<String> = {
        let mut texts = Vec::new();
        for addr in [&first, &other] {
            texts.push(call(addr, "GET", &format!("{poll_path}?after={}", next - 1), "").await?.text());
        }
        texts
    };
    ensure!(repeated[0] == repeated[1] && repeated[0].contains("\"c3\""), "{repeated:?}");
    let unknown = call(&first, "GET", "/v1/poll/n1-00000000000000000000000000000000?after=0", "").await?;
    ensure!(unknown.status == 404 && json_of(&unknown)?["error"]["code"] == "not_found", "{}", unknown.text());
    Ok(())
}

#[tokio::test]
async fn any_origin_may_connect_and_times_out_without_hello() -> anyhow::Result<()> {
    let cluster = Cluster::start(1).await?;
    let addr = cluster.node(1).client.clone();
    let headers = [("Origin", "https://shop.example"), ("Connection", "close")];
    let opened = Connection::open(&addr).await?.request("POST", "/v1/poll", &headers, b"").await?;
    ensure!(header(&opened.head, "access-control-allow-origin") == Some("https://shop.example"), "{}", opened.head);
    let poll_path = format!("/v1/poll/{}", json_of(&opened)?["connection"].as_str().context("no connection")?);
    let polled = json_of(&call(&addr, "GET", &format!("{poll_path}?after=0"), "").await?)?;
    ensure!(polled["frames"][0]["error"]["code"] == "hello_timeout", "{polled}");
    // The close may arrive with the error or after it.
    let end = match polled["closed"].is_null() {
        true => json_of(&call(&addr, "GET", &format!("{poll_path}?after=1"), "").await?)?,
        false => polled,
    };
    ensure!(end["closed"] == 1008, "{end}");
    ensure!(call(&addr, "GET", &format!("{poll_path}?after=1"), "").await?.status == 404);
    // A stream ends the same way, with a complete response.
    let stream = Connection::open(&addr).await?.request("GET", "/v1/sse", &headers, b"").await?;
    let text = stream.text();
    ensure!(
        text.contains("event: connection\ndata: {\"connection\":\"n1-") && text.contains("hello_timeout"),
        "{text}"
    );
    ensure!(text.ends_with("event: closed\ndata: {\"code\":1008}\n\n"), "{text}");
    Ok(())
}
