//! Tests with difficult clients: they resend everything, switch nodes, reconnect, or keep one socket open for a long
//! time.

use std::time::Duration;

use anyhow::Context;
use everdesk_client::http;
use harness::cluster::{Cluster, SITE};
use harness::socket::Socket;
use harness::workload::{Shape, Workload};
use harness::{oracle, wait};
use serde_json::json;

const LOAD_TIMEOUT: Duration = Duration::from_secs(90);

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn duplicate_sends_and_node_switches_deliver_each_message_once() -> anyhow::Result<()> {
    let cluster = Cluster::start(3).await?;
    let shape =
        Shape { visitors: 60, send_twice: true, hop_every: Some(Duration::from_millis(700)), ..Shape::default() };
    let mut load = Workload::start(&cluster, &shape).await?;
    load.wait_for_acks(6_000, LOAD_TIMEOUT).await?;
    load.stop().await?;
    let tally = oracle::check(&cluster, &load).await?;
    println!("{tally:?}");
    assert!(tally.reconnects > 60, "clients switched nodes only {} times", tally.reconnects);
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn visitor_is_never_assigned_to_two_agents() -> anyhow::Result<()> {
    let mut cluster = Cluster::start(3).await?;
    let shape = Shape {
        visitors: 60,
        agents: 12,
        close_after: 6,
        answer_every: 2,
        hop_every: Some(Duration::from_millis(1_500)),
        // A close is refused if the visitor has written again, so they must not write much faster than agents read.
        ..Shape::light()
    };
    let mut load = Workload::start(&cluster, &shape).await?;
    load.wait_for_acks(1_200, LOAD_TIMEOUT).await?;
    // Kill a leader while conversations open and close. It may be the leader of the desk's shard.
    let (victim, _) = cluster.busiest_leader().await?;
    cluster.kill(victim);
    load.wait_for_acks(800, LOAD_TIMEOUT).await?;
    cluster.restart(&[victim]).await?;
    load.wait_for_acks(800, LOAD_TIMEOUT).await?;
    // On a busy machine, agents close fewer conversations per message.
    let is_enough = async || {
        let histories = oracle::histories(&cluster, 1, &load.visitors).await.ok()?;
        (oracle::assignments(&histories) > 200).then_some(())
    };
    wait::until("more than 200 assignments", LOAD_TIMEOUT, is_enough).await?;
    load.stop().await?;
    println!("{:?}", oracle::check(&cluster, &load).await?);
    Ok(())
}

#[tokio::test]
async fn socket_still_works_after_thirty_thousand_frames() -> anyhow::Result<()> {
    let cluster = Cluster::start(1).await?;
    let addr = &cluster.node(1).client;
    let visitor = http::create_visitor(addr, SITE).await?;
    let mut socket = Socket::hello(addr, &visitor.token, None).await?;
    // If the HTTP layer kept a few bytes of each frame, this many frames would overflow its buffer.
    for id in 0..=30_000 {
        let pong = socket.ask(&json!({"id": id, "ping": {}}), Duration::from_secs(10), &mut Vec::new()).await;
        pong.with_context(|| format!("ping {id}"))?;
    }
    Ok(())
}
