//! Holds a load for minutes and samples the nodes, then optionally offers three times the rate.
//! Invariant: the load stops at the disk cap, and the data is deleted when the run ends.

mod read_back;

use std::time::{Duration, Instant};

use harness::cluster::Cluster;
use hdrhistogram::Histogram;
use proto::client::http::VisitorCreated;
use serde_json::json;

use crate::closed_loop::{ClosedLoop, Lane};
use crate::everdesk::{EverdeskWire, connect, create_visitors};
use crate::resources::{Resources, Trend, disk_bytes};
use crate::results::{quantile_ms, round};
use crate::target::{Counters, Target, TargetArgs};
use crate::texts::{TextKind, Texts};
use read_back::Acked;

/// The overload phase multiplies the rate, the sockets and the messages in flight by this factor.
const OVERLOAD: usize = 3;
const IN_FLIGHT_PER_SOCKET: usize = 32;
pub const TEXT_BYTES: usize = 200;
/// Compaction debt rises and falls by about this much with each compaction.
const DEBT_NOISE_MIB: u64 = 256;

#[derive(Debug, clap::Args)]
pub struct SustainedArgs {
    /// Messages offered per second. Default: as many as the nodes acknowledge.
    #[arg(long, value_parser = clap::value_parser!(u32).range(100..))]
    rate: Option<u32>,
    /// Sockets, each with its own session and up to 32 messages in flight.
    #[arg(long, default_value_t = 128, value_parser = clap::value_parser!(u16).range(1..=1_024))]
    sockets: u16,
    /// Seconds of load.
    #[arg(long, default_value_t = 900, value_parser = clap::value_parser!(u64).range(1..))]
    secs: u64,
    /// Afterwards, offer three times the acknowledged rate for this many seconds.
    #[arg(long, default_value_t = 0)]
    overload_secs: u64,
    /// Seconds between samples.
    #[arg(long, default_value_t = 10, value_parser = clap::value_parser!(u64).range(1..=30))]
    sample_secs: u64,
    /// Stop the load when all nodes together use this many GB, or 80% of the free disk space.
    #[arg(long, default_value_t = 40.0)]
    disk_gb: f64,
    /// The longest wait for the search indexes after the load, in seconds.
    #[arg(long, default_value_t = 120)]
    catch_up_secs: u64,
    /// Read back all messages of every Nth session, and only the newest of the others.
    #[arg(long, default_value_t = 1, value_name = "N", value_parser = clap::value_parser!(u16).range(1..))]
    verify_every: u16,
    #[command(flatten)]
    target: TargetArgs,
}

/// Prints each sample to standard error and each result to standard output, as lines of JSON.
/// # Errors
/// A node exits, violates the protocol, or has lost an acknowledged message.
pub async fn run(args: &SustainedArgs) -> anyhow::Result<()> {
    let cluster = Target::start_cluster(&args.target.with_shedding()).await?;
    let disk = rustix::fs::statvfs(cluster.dir())?;
    let cap_gb = args.disk_gb.min((disk.f_bavail * disk.f_frsize) as f64 * 0.8 / 1e9);
    // An overloaded node may reject new visitors, so all are created first.
    let sockets = usize::from(args.sockets);
    let visitors = create_visitors(&cluster.node(1).client, sockets * (1 + OVERLOAD)).await?;
    let (sustained_visitors, overload_visitors) = visitors.split_at(sockets);
    let (every, texts) = (Duration::from_secs(args.sample_secs), Texts::new(TextKind::Words, TEXT_BYTES));
    let mut run = Run { cluster, every, texts, acked: Vec::new() };

    let sustained_disk_share = args.secs as f64 / (args.secs + args.overload_secs) as f64;
    let phase = Phase {
        name: "sustained",
        rate: args.rate.map(f64::from),
        secs: args.secs,
        cap_gb: cap_gb * sustained_disk_share,
    };
    let rate = run.hold(&phase, sustained_visitors).await?;
    anyhow::ensure!(rate > 0.0, "the nodes have stopped acknowledging messages");
    if args.overload_secs > 0 {
        let phase = Phase { name: "overload", rate: Some(rate * OVERLOAD as f64), secs: args.overload_secs, cap_gb };
        let overloaded = run.hold(&phase, overload_visitors).await?;
        println!("{}", json!({ "overload_to_sustained": round(overloaded / rate, 3) }));
    }
    run.wait_for_search(args.catch_up_secs).await?;
    read_back::check(&mut run.cluster, &run.acked, args.verify_every.into()).await
}

struct Phase {
    name: &'static str,
    rate: Option<f64>,
    secs: u64,
    cap_gb: f64,
}

struct Sample {
    secs: f64,
    acked: u64,
    nodes: Vec<Resources>,
}

struct Run {
    cluster: Cluster,
    every: Duration,
    texts: Texts,
    acked: Vec<Acked>,
}

impl Run {
    /// Runs a phase, and returns the acknowledged messages per second of its second half.
    async fn hold(&mut self, phase: &Phase, visitors: &[VisitorCreated]) -> anyhow::Result<f64> {
        let mut load = connect_senders(&self.cluster, visitors, &mut self.texts, phase.rate).await?;
        let (mut samples, mut all_us) = (Vec::new(), Histogram::<u64>::new(3)?);
        let (before, started) = (Counters::read_local(), Instant::now());
        let (mut elapsed, mut disk_gb) = (Duration::ZERO, 0.0);
        while elapsed.as_secs() < phase.secs && disk_gb < phase.cap_gb {
            let (latency_us, refused) = load.sample(self.every).await?;
            let previous = std::mem::replace(&mut elapsed, started.elapsed());
            let (secs, acked) = ((elapsed - previous).as_secs_f64(), latency_us.len());
            let nodes = Resources::sample_nodes(&mut self.cluster).await?;
            disk_gb = disk_bytes(self.cluster.dir()) as f64 / 1e9;
            let line = json!({
                "phase": phase.name, "secs": elapsed.as_secs(), "acked_per_s": (acked as f64 / secs).round(),
                "p99_ms": quantile_ms(&latency_us, 0.99), "refused": refused, "disk_gb": round(disk_gb, 2), "nodes": nodes,
            });
            eprintln!("{line}");
            all_us.add(latency_us)?;
            samples.push(Sample { secs, acked, nodes });
        }
        let rate = acked_per_s(&samples[samples.len() / 2..]);
        let trend = |value: fn(&Resources) -> Option<u64>, noise| {
            Trend::of(samples.iter().filter_map(|sample| sample.nodes.iter().filter_map(value).max()), noise)
        };
        let result = json!({
            "phase": phase.name, "secs": elapsed.as_secs(), "offered_per_s": phase.rate,
            "acked_per_s": acked_per_s(&samples), "acked_per_s_second_half": rate,
            "p50_ms": quantile_ms(&all_us, 0.5), "p99_ms": quantile_ms(&all_us, 0.99),
            "disk_gb": round(disk_gb, 2), "stopped_at_disk_cap": disk_gb >= phase.cap_gb,
            "memory_mib": trend(|node| Some(node.memory_mib), 0),
            "compaction_debt_mib": trend(|node| node.compaction_debt_mib, DEBT_NOISE_MIB),
            "steal_percent": Counters::read_local().steal_percent(&before, elapsed),
        });
        println!("{result}");
        for (wire, count) in load.finish().await? {
            let visitor = visitors.iter().find(|visitor| visitor.session == wire.session);
            self.acked.push(Acked { visitor: visitor.expect("each lane has a visitor").clone(), count });
        }
        Ok(rate)
    }

    async fn wait_for_search(&mut self, secs_max: u64) -> anyhow::Result<()> {
        let (started, before) = (Instant::now(), self.search_lag().await?);
        let mut lag = before;
        while lag != Some(0) && started.elapsed().as_secs() < secs_max {
            tokio::time::sleep(self.every).await;
            lag = self.search_lag().await?;
        }
        let mut rebuilds = 0.0;
        for node in self.cluster.nodes() {
            rebuilds += self.cluster.metric(node.number, "chat_search_rebuilds_total").await?;
        }
        let secs = started.elapsed().as_secs();
        println!(
            "{}",
            json!({ "phase": "search", "secs": secs, "lag_before": before, "lag": lag, "rebuilds": rebuilds })
        );
        Ok(())
    }

    async fn search_lag(&mut self) -> anyhow::Result<Option<u64>> {
        let nodes = Resources::sample_nodes(&mut self.cluster).await?;
        eprintln!("{}", json!({ "phase": "search", "nodes": nodes }));
        Ok(nodes.iter().try_fold(0, |lag, node| Some(node.search_lag?.max(lag))))
    }
}

/// Connects a socket for each visitor. Together they offer `rate` messages per second, or as many as are acknowledged.
/// # Errors
/// A node refuses a socket.
pub async fn connect_senders(
    cluster: &Cluster,
    visitors: &[VisitorCreated],
    texts: &mut Texts,
    rate: Option<f64>,
) -> anyhow::Result<ClosedLoop<EverdeskWire>> {
    let mut lanes = Vec::new();
    for (visitor, addr) in visitors.iter().zip(cluster.clients_from(0).iter().cycle()) {
        let lane = Lane::new(connect(addr, visitor).await?, EverdeskWire::new(visitor.session, texts.fork()));
        lanes.push(lane.with_rate(rate.map(|rate| rate / visitors.len() as f64)));
    }
    Ok(ClosedLoop::new(lanes.len() * IN_FLIGHT_PER_SOCKET, lanes))
}

fn acked_per_s(samples: &[Sample]) -> f64 {
    let acked: u64 = samples.iter().map(|sample| sample.acked).sum();
    (acked as f64 / samples.iter().map(|sample| sample.secs).sum::<f64>()).round()
}
