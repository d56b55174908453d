//! The nodes under measurement and their counters. They are either started for the run or already running.
//! Invariant: a counter that cannot be read is `None`, never 0.

use std::path::Path;
use std::time::Duration;

use anyhow::Context;
use harness::cluster::{Cluster, cpu_of, steal_time};
use harness::http;

use crate::results::round;

/// Which nodes are measured.
#[derive(Debug, Clone, clap::Args)]
pub struct TargetArgs {
    /// Number of nodes to start.
    #[arg(long, default_value_t = 3)]
    pub nodes: usize,
    /// Measure nodes that already run, given by their client addresses. Their CPU time and fsyncs are not measured.
    #[arg(long, value_delimiter = ',', value_name = "HOST:PORT")]
    external: Vec<String>,
    /// Additional argument for `everdesk start`. Can be repeated.
    #[arg(long = "node-arg", allow_hyphen_values = true)]
    pub node_args: Vec<String>,
}

impl TargetArgs {
    /// Turns load shedding on, as in production, unless `--node-arg` sets it.
    pub fn with_shedding(&self) -> TargetArgs {
        let mut args = self.clone();
        if !args.node_args.iter().any(|arg| arg.starts_with("--load-shedding")) {
            args.node_args.push("--load-shedding=auto".to_owned());
        }
        args
    }

    /// Starts the nodes from this binary.
    /// # Errors
    /// A node does not start, or `--external` was given.
    pub async fn start_build(&self, binary: &Path) -> anyhow::Result<Cluster> {
        anyhow::ensure!(self.external.is_empty(), "this measurement needs processes of its own: leave out --external");
        let node_args: Vec<&str> = self.node_args.iter().map(String::as_str).collect();
        Cluster::start_build(binary.to_owned(), self.nodes, &node_args).await
    }
}

/// The nodes under load.
pub enum Target {
    Local(Box<Cluster>),
    External(Vec<String>),
}

/// The CPU time and fsyncs of all nodes, the CPU time of the load generator, and the steal time of the machine.
#[derive(Debug, Clone, Copy)]
pub struct Counters {
    pub cpu: Option<Duration>,
    pub fsyncs: Option<f64>,
    pub client_cpu: Duration,
    pub steal: Duration,
}

impl Counters {
    /// The counters that can be read without querying the nodes.
    pub fn read_local() -> Counters {
        Counters { cpu: None, fsyncs: None, client_cpu: cpu_of(std::process::id()), steal: steal_time() }
    }

    /// Returns the steal time since `before`, in percent of one core. `took` is the time between the two readings.
    pub fn steal_percent(&self, before: &Counters, took: Duration) -> f64 {
        round(self.steal.saturating_sub(before.steal).div_duration_f64(took) * 100.0, 1)
    }
}

impl Target {
    /// Starts the nodes, or takes the addresses of `--external`.
    /// # Errors
    /// A node does not start.
    pub async fn open(args: &TargetArgs) -> anyhow::Result<Target> {
        if !args.external.is_empty() {
            return Ok(Target::External(args.external.clone()));
        }
        let node_args: Vec<&str> = args.node_args.iter().map(String::as_str).collect();
        Ok(Target::Local(Box::new(Cluster::start_as_shipped(args.nodes, &node_args).await?)))
    }

    /// Starts the nodes, for measurements that must control their processes.
    /// # Errors
    /// A node does not start, or `--external` was given.
    pub async fn start_cluster(args: &TargetArgs) -> anyhow::Result<Cluster> {
        match Target::open(args).await? {
            Target::Local(cluster) => Ok(*cluster),
            Target::External(_) => anyhow::bail!("this measurement needs processes of its own: leave out --external"),
        }
    }

    pub fn clients(&self) -> Vec<String> {
        match self {
            Target::Local(cluster) => cluster.clients_from(0),
            Target::External(clients) => clients.clone(),
        }
    }

    /// Returns the addresses for WebSocket connections, in the same order as `clients`.
    pub fn socket_addresses(&self) -> Vec<String> {
        match self {
            Target::Local(cluster) => cluster.members().map(crate::tls::socket_address).collect(),
            Target::External(clients) => clients.clone(),
        }
    }

    pub async fn counters(&self) -> Counters {
        let machine = Counters::read_local();
        let Target::Local(cluster) = self else { return machine };
        let cpu = cluster.pids().into_iter().map(cpu_of).sum();
        let mut fsyncs = Some(0.0);
        for node in cluster.nodes() {
            let node_fsyncs = fsyncs_of(&[&node.admin, &node.client]).await;
            fsyncs = fsyncs.zip(node_fsyncs).map(|(sum, node_fsyncs)| sum + node_fsyncs);
        }
        Counters { cpu: Some(cpu), fsyncs, ..machine }
    }
}

async fn fsyncs_of(addrs: &[&str]) -> Option<f64> {
    for addr in addrs {
        if let Ok(answer) = http::get(addr, "/metrics", &[]).await
            && answer.status == 200
        {
            return counter(&answer.text(), "chat_storage_fsyncs_total").ok();
        }
    }
    None
}

/// A metric, summed over all nodes.
/// # Errors
/// A node does not respond.
pub async fn metric_sum(cluster: &Cluster, name: &str) -> anyhow::Result<f64> {
    let mut sum = 0.0;
    for node in cluster.nodes() {
        sum += cluster.metric(node.number, name).await?;
    }
    Ok(sum)
}

/// A metric in the text of `/metrics`, summed over its labels.
/// # Errors
/// The metric is missing.
pub fn counter(text: &str, name: &str) -> anyhow::Result<f64> {
    let lines = text.lines().filter(|line| line.strip_prefix(name).is_some_and(|rest| rest.starts_with(['{', ' '])));
    let values = lines.filter_map(|line| line.rsplit(' ').next()?.parse::<f64>().ok());
    values.reduce(|a, b| a + b).with_context(|| format!("no {name} in /metrics"))
}
