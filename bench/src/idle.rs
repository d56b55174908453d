//! Measures what idle clients cost: memory per socket and per session, and the CPU time of an idle cluster.
//! Sockets ping as the protocol requires, so that none is closed during the measurement.

use std::time::{Duration, Instant};

use anyhow::{Context, ensure};
use harness::cluster::Cluster;
use proto::client::http::VisitorCreated;
use serde_json::json;
use tokio::task::JoinSet;

use crate::everdesk::{connect, create_visitors, put_frame};
use crate::results::round;
use crate::target::{Target, TargetArgs};
use crate::wire::BufferedSocket;

#[derive(Debug, Clone, clap::Args)]
pub struct IdleArgs {
    /// Open this many idle visitor sockets on one node, and print its memory per connection.
    #[arg(long, value_name = "N")]
    idle: Option<usize>,
    /// Print the CPU use of each node of an idle cluster, measured over this many seconds.
    #[arg(long, value_name = "SECS")]
    idle_cpu: Option<u64>,
    /// With `--idle`: close the sockets, wait this many seconds for idle sessions to be unloaded, and print the
    /// remaining memory per session.
    #[arg(long, value_name = "SECS")]
    hibernate: Option<u64>,
    /// With `--idle`: open the sockets over HTTPS.
    #[arg(long, requires = "idle")]
    https: bool,
}

impl IdleArgs {
    pub fn is_requested(&self) -> bool {
        self.idle.is_some() || self.idle_cpu.is_some()
    }
}

/// Connections that create visitors in parallel, and sockets that are opened in parallel.
const PARALLEL: usize = 32;
/// The interval between two pings of one socket. The protocol asks for a ping every 15 s.
const ROUND: Duration = Duration::from_secs(12);
/// Time for allocators to return memory before it is read.
const SETTLE_TIME: Duration = Duration::from_secs(15);
/// A session's actor is passivated (unloaded) after 60 s without a call. Its memory is freed within another 10 s.
const PASSIVATION_WAIT: Duration = Duration::from_secs(90);
const SPARE_FILES: u64 = 200;

/// Runs the measurements and prints the results.
/// # Errors
/// The cluster does not start, or the limit of open files is too low.
pub async fn run(args: &IdleArgs, target: &TargetArgs, as_json: bool) -> anyhow::Result<()> {
    let mut target = target.clone();
    let _certificate = args.https.then(|| crate::tls::add_flags(&mut target.node_args)).transpose()?;
    let mut cluster = Target::start_cluster(&target).await?;
    let mut results = json!({});
    if let Some(secs) = args.idle_cpu {
        // Wait first, because a new cluster is still moving leaders and flushing data.
        tokio::time::sleep(Duration::from_secs(10)).await;
        results["idle_cpu_percent"] = json!(cpu_percent(&cluster, Duration::from_secs(secs.max(1))).await);
    }
    if let Some(count) = args.idle {
        idle_sockets(&mut cluster, count, args, &mut results).await?;
    }
    if as_json {
        println!("{results}");
    } else {
        for (key, value) in results.as_object().context("the result is not a JSON object")? {
            println!("{key:<32} {value}");
        }
    }
    Ok(())
}

async fn cpu_percent(cluster: &Cluster, time: Duration) -> Vec<f64> {
    let cpu = || cluster.pids().into_iter().map(harness::cluster::cpu_of).collect::<Vec<_>>();
    let (before, started) = (cpu(), Instant::now());
    tokio::time::sleep(time).await;
    let took = started.elapsed().as_secs_f64();
    let spent = cpu().into_iter().zip(before).map(|(after, before)| after.saturating_sub(before).as_secs_f64());
    spent.map(|spent| round(spent / took * 100.0, 2)).collect()
}

/// The memory of the node that has the sockets, in bytes.
#[derive(Clone, Copy)]
struct Memory {
    resident: u64,
    /// Used to compute differences, because evicted code pages would distort differences in resident memory.
    anonymous: u64,
}

impl Memory {
    fn of(cluster: &mut Cluster) -> anyhow::Result<Memory> {
        let process = cluster.process(1).context("node 1 is not running")?;
        let memory = Memory { resident: process.rss_bytes(), anonymous: process.anonymous_bytes() };
        ensure!(memory.anonymous > 0, "node 1 has exited");
        Ok(memory)
    }
}

async fn idle_sockets(
    cluster: &mut Cluster,
    count: usize,
    args: &IdleArgs,
    results: &mut serde_json::Value,
) -> anyhow::Result<()> {
    let (_, files) = rlimit::getrlimit(rlimit::Resource::NOFILE)?;
    ensure!(count as u64 + SPARE_FILES <= files, "{count} sockets need more than {files} open files: raise the limit");
    let addr = cluster.node(1).client.clone();
    tokio::time::sleep(SETTLE_TIME).await;
    let at_start = Memory::of(cluster)?;
    let visitors = create_idle_visitors(&addr, count).await?;
    tokio::time::sleep(SETTLE_TIME).await;
    let with_new_visitors = Memory::of(cluster)?;
    // New sessions release most of their memory when they are passivated.
    // With an earlier baseline, sockets would seem to cost less than they do.
    tokio::time::sleep(PASSIVATION_WAIT).await;
    let with_visitors = Memory::of(cluster)?;
    let mut sockets = open_sockets(&crate::tls::socket_address(cluster.node(1)), visitors).await?;
    keep_alive(&mut sockets, SETTLE_TIME).await?;
    let with_fresh_sockets = Memory::of(cluster)?;
    keep_alive(&mut sockets, PASSIVATION_WAIT).await?;
    let with_sockets = Memory::of(cluster)?;
    let before = cluster.process(1).context("node 1 is not running")?.cpu();
    keep_alive(&mut sockets, ROUND * 2).await?;
    let cpu = cluster.process(1).context("node 1 is not running")?.cpu().saturating_sub(before);
    let kib = |after: Memory, before: Memory| {
        round((after.anonymous as f64 - before.anonymous as f64) / 1024.0 / count as f64, 2)
    };
    results["connections"] = json!(sockets.len());
    results["rss_start_mib"] = json!(at_start.resident >> 20);
    results["rss_with_connections_mib"] = json!(with_sockets.resident >> 20);
    results["kib_per_new_visitor"] = json!(kib(with_new_visitors, at_start));
    results["kib_per_fresh_connection"] = json!(kib(with_fresh_sockets, with_visitors));
    results["kib_per_connection"] = json!(kib(with_sockets, with_visitors));
    results["kib_per_connection_and_visitor"] = json!(kib(with_sockets, at_start));
    results["cpu_percent_with_pings"] = json!(round(cpu.as_secs_f64() / (ROUND * 2).as_secs_f64() * 100.0, 2));
    drop(sockets);
    if let Some(secs) = args.hibernate {
        tokio::time::sleep(Duration::from_secs(secs)).await;
        results["kib_per_hibernated_session"] = json!(kib(Memory::of(cluster)?, at_start));
    }
    Ok(())
}

/// Creates visitors over several connections.
/// # Errors
/// The node refuses.
pub async fn create_idle_visitors(addr: &str, count: usize) -> anyhow::Result<Vec<VisitorCreated>> {
    let mut tasks = JoinSet::new();
    for number in 0..PARALLEL {
        let share = count / PARALLEL + usize::from(number < count % PARALLEL);
        let addr = addr.to_owned();
        tasks.spawn_local(async move { create_visitors(&addr, share).await });
    }
    let mut visitors = Vec::with_capacity(count);
    while let Some(created) = tasks.join_next().await {
        visitors.extend(created??);
    }
    eprintln!("created {} visitors", visitors.len());
    Ok(visitors)
}

async fn open_sockets(addr: &str, mut visitors: Vec<VisitorCreated>) -> anyhow::Result<Vec<BufferedSocket>> {
    let mut openers = JoinSet::new();
    let mut sockets = Vec::with_capacity(visitors.len());
    let mut pinged = Instant::now();
    loop {
        while openers.len() < PARALLEL
            && let Some(visitor) = visitors.pop()
        {
            let addr = addr.to_owned();
            openers.spawn_local(async move { connect(&addr, &visitor).await });
        }
        let Some(opened) = openers.join_next().await else { break };
        let mut socket = opened?.with_context(|| format!("socket {}", sockets.len() + 1))?;
        socket.shrink();
        sockets.push(socket);
        if pinged.elapsed() > ROUND {
            ping(&mut sockets).await?;
            pinged = Instant::now();
        }
    }
    eprintln!("{} sockets are open", sockets.len());
    Ok(sockets)
}

/// Pings every socket once per `ROUND` for `time`, spread evenly.
async fn keep_alive(sockets: &mut [BufferedSocket], time: Duration) -> anyhow::Result<()> {
    const SLICES: u32 = 60;
    let until = Instant::now() + time;
    let slice = sockets.len().div_ceil(SLICES as usize).max(1);
    loop {
        for part in sockets.chunks_mut(slice) {
            if Instant::now() >= until {
                return Ok(());
            }
            ping(part).await?;
            tokio::time::sleep(ROUND / SLICES).await;
        }
    }
}

async fn ping(sockets: &mut [BufferedSocket]) -> anyhow::Result<()> {
    for socket in sockets {
        put_frame(br#"{"id":2,"ping":{}}"#, &mut socket.out);
        socket.flush().await?;
        // Discards the pong of the previous round.
        if socket.read_now()? {
            let len = socket.unread().len();
            socket.advance(len);
        }
        socket.shrink();
    }
    Ok(())
}
