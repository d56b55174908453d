//! Measures a shard's copy and the live lists while the nodes are far apart. Each node has its own network namespace.
//! Invariant: a missed target fails the run only after all results are printed.

use std::time::{Duration, Instant};

use anyhow::{Context, bail, ensure};
use harness::cluster::Cluster;
use harness::lab::delay::{Delay, DelayGuard};
use harness::lab::net::Network;
use harness::lab::shapes;
use harness::socket::{Incoming, Socket};
use harness::{http, wait};
use serde_json::{Value, json};
use tokio::task::JoinSet;

use crate::heal::files::Files;
use crate::heal::load::Load;
use crate::sites::{add_sites, site_name};
use crate::target::counter;

const NODES: u64 = 4;
const MESSAGES_PER_S: u32 = 100;
const QUIET_TIME: Duration = Duration::from_secs(15);
const COPY_TIMEOUT: Duration = Duration::from_secs(900);
const PUSH_TIMEOUT: Duration = Duration::from_secs(120);
const PING_INTERVAL: Duration = Duration::from_secs(10);
/// How many new conversations are timed for one figure.
const CONVERSATIONS: u32 = 10;
const COPY_RATIO_MIN: f64 = 0.7;
const P99_RATIO_MAX: f64 = 3.0;
const LIST_RATIO_MAX: f64 = 5.0;

#[derive(Debug, clap::Args)]
pub struct DistanceArgs {
    /// The round trip between two nodes, in milliseconds.
    #[arg(long, default_value_t = 80)]
    round_trip_ms: u64,
    /// Megabytes of incompressible files in the shard.
    #[arg(long, default_value_t = 500)]
    files_mb: u64,
    /// Sites with an open console.
    #[arg(long, default_value_t = 500, value_parser = clap::value_parser!(u16).range(2..=900))]
    sites: u16,
}

/// # Errors
/// Packets cannot be delayed here, the cluster fails, or a target is missed.
pub async fn run(args: &DistanceArgs) -> anyhow::Result<()> {
    Network::can_delay().map_err(anyhow::Error::msg)?;
    let cluster = Cluster::start_in_with(Network::new(NODES)?, &["--shards=1"]).await?;
    Files::upload(&cluster.node(1).client, args.files_mb).await?;
    let mut load = Load::start(&cluster, MESSAGES_PER_S).await?;
    // Both copies pass through the program that delays packets, so that only the delay differs.
    let (near_s, _) = measure_copy(&cluster, &load, 0).await?;
    let (far_s, p99_ratio) = measure_copy(&cluster, &load, args.round_trip_ms).await?;
    ensure!(load.stop().await == 0, "sends failed");
    println!("copy rate ratio {:.2}, p99 ratio {p99_ratio:.2}", near_s / far_s);

    let tokens = add_sites(&cluster, 0..args.sites).await?;
    let _delay = delay(&cluster, args.round_trip_ms)?;
    let leader = cluster.overview().await?.data_shards().find_map(|shard| shard.leader).context("no leader")?;
    let node = &cluster.node(leader % NODES + 1).client;
    let one_s = list_delay_s(node, &tokens[0]).await?;
    let mut consoles = JoinSet::new();
    for token in &tokens[1..] {
        consoles.spawn_local(keep_open(open_console(node, token).await?));
    }
    let all_s = list_delay_s(node, &tokens[0]).await?;
    ensure!(consoles.try_join_next().is_none(), "a console was disconnected");
    println!("list delay: {one_s:.2} s with one site, {all_s:.2} s with {}, ratio {:.2}", args.sites, all_s / one_s);

    ensure!(near_s / far_s >= COPY_RATIO_MIN, "the copy rate ratio must be at least {COPY_RATIO_MIN}");
    ensure!(p99_ratio <= P99_RATIO_MAX, "the p99 ratio must be at most {P99_RATIO_MAX}");
    ensure!(all_s / one_s <= LIST_RATIO_MAX, "the list delay ratio must be at most {LIST_RATIO_MAX}");
    Ok(())
}

fn delay(cluster: &Cluster, round_trip_ms: u64) -> anyhow::Result<DelayGuard> {
    let network = cluster.network()?;
    network.delay(&shapes::all_links(&network.numbers()), Delay::fixed(Duration::from_millis(round_trip_ms) / 2))
}

/// Moves a follower to the node without a replica. Returns the copy's seconds, and its p99 against the quiet one.
async fn measure_copy(cluster: &Cluster, load: &Load, round_trip_ms: u64) -> anyhow::Result<(f64, f64)> {
    let _delay = delay(cluster, round_trip_ms)?;
    let quiet_from = Instant::now();
    wait::pause(QUIET_TIME).await;
    let quiet = quiet_from..Instant::now();
    let status = cluster.overview().await?;
    let shard = status.data_shards().next().context("no shard")?;
    let follower = shard.replicas.iter().find(|one| Some(one.node) != shard.leader).context("no follower")?;
    let to = (1..=NODES).find(|node| shard.replicas.iter().all(|one| one.node != *node)).context("no free node")?;
    let before = copies(cluster, to).await.context("no metrics")?;
    cluster.command(&["admin", "move", &format!("r{}", follower.replica), &format!("n{to}")], "").await?;
    let mut times = Vec::new();
    for (step, what) in ["the copy has started", "the copy is installed"].into_iter().enumerate() {
        let is_done = async || (copies(cluster, to).await?[step] > before[step]).then(Instant::now);
        times.push(wait::until(what, COPY_TIMEOUT, is_done).await?);
    }
    let is_moved = async || Some(cluster.overview().await.ok()?.data_shards().next()?.replicas.len() == 3);
    wait::until("the old replica is gone", COPY_TIMEOUT, async || is_moved().await?.then_some(())).await?;
    let seconds = (times[1] - times[0]).as_secs_f64();
    let [quiet_ms, copy_ms] = [quiet, times[0]..times[1]].map(|window| load.latencies_ms(&window).at(0.99));
    println!("{round_trip_ms} ms: copied in {seconds:.1} s, p99 {copy_ms:.0} ms against {quiet_ms:.0} ms before");
    Ok((seconds, copy_ms / quiet_ms))
}

/// How many copies of the data shard a node has begun to receive, and has installed.
async fn copies(cluster: &Cluster, node: u64) -> Option<[f64; 2]> {
    let bearer = format!("Bearer {}", cluster.admin_token().ok()?);
    let metrics = http::get(&cluster.node(node).admin, "/metrics", &[("Authorization", &bearer)]).await.ok()?.text();
    let count = |step| counter(&metrics, &format!(r#"chat_snapshots_{step}_total{{shard="g1"}}"#)).unwrap_or(0.0);
    Some(["started", "installed"].map(count))
}

async fn open_console(node: &str, token: &str) -> anyhow::Result<Socket> {
    let mut socket = Socket::hello(node, token, None).await?;
    socket.send(&json!({ "id": 2, "inbox": { "on": true, "lists": [{}] } })).await?;
    Ok(socket)
}

async fn keep_open(mut socket: Socket) -> anyhow::Result<()> {
    loop {
        match socket.next(PING_INTERVAL).await? {
            Incoming::Frame(_) => {}
            Incoming::Nothing => socket.send(&json!({ "id": 3, "ping": {} })).await?,
            Incoming::Closed(_) => return Ok(()),
        }
    }
}

/// The mean time from the acknowledgment of a first message to its line in the first site's console.
async fn list_delay_s(node: &str, token: &str) -> anyhow::Result<f64> {
    let mut console = open_console(node, token).await?;
    let mut total = Duration::ZERO;
    for number in 0..CONVERSATIONS {
        // The pauses differ, so that the messages meet different phases of the node's checks.
        wait::pause(Duration::from_secs(1) + Duration::from_millis(37) * number).await;
        console.send(&json!({ "id": 3, "ping": {} })).await?;
        let path = format!("/v1/sites/{}/visitors", site_name(0));
        let mut connection = http::Connection::open(node).await?;
        let created = connection.request("POST", &path, &[("Content-Type", "application/json")], b"{}").await?;
        let visitor: Value = serde_json::from_slice(&created.body)?;
        let (session, token) = visitor["session"].as_str().zip(visitor["token"].as_str()).context("no visitor")?;
        let send = json!({ "id": 2, "send": { "session": session, "cid": "1", "text": "Hello" } });
        Socket::hello(node, token, None).await?.ask(&send, PUSH_TIMEOUT, &mut Vec::new()).await?;
        let acknowledged = Instant::now();
        loop {
            match console.next(PUSH_TIMEOUT).await? {
                Incoming::Frame(frame) if frame["inbox"].to_string().contains(session) => break,
                Incoming::Frame(_) => {}
                other => bail!("expected a line of the list, got {other:?}"),
            }
        }
        total += acknowledged.elapsed();
    }
    Ok((total / CONVERSATIONS).as_secs_f64())
}
