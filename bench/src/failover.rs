//! Measures how long a failover interrupts clients. Sessions in every shard send continuously while the node that leads
//! the most shards fails.
//! A gap is the time between two consecutive acks from one shard, to any of its sessions.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::rc::Rc;
use std::time::{Duration, Instant};

use anyhow::{Context, bail};
use everdesk_client::{ChatClient, Config, http};
use harness::cluster::{Cluster, SITE};
use harness::wait;
use proto::client::Party;
use proto::log::command::Target as Actor;
use serde_json::json;
use tokio::task::JoinSet;

use crate::results::round;
use crate::target::{Target, TargetArgs};

#[derive(Debug, Clone, clap::Args)]
pub struct FailoverArgs {
    /// Repeatedly kill the node that leads the most shards with SIGKILL, and print how long each shard went without an
    /// ack.
    #[arg(long)]
    kill_leader: bool,
    /// Like `--kill-leader`, but stop the node with SIGSTOP for 10 s, then continue it with SIGCONT.
    #[arg(long, conflicts_with = "kill_leader")]
    stop_leader: bool,
    /// Like `--kill-leader`, but drain the node: its leaders and clients move away. The drain is cancelled afterwards.
    #[arg(long, conflicts_with_all = ["kill_leader", "stop_leader"])]
    drain_leader: bool,
    /// Like `--kill-leader`, but only transfer the leadership of one shard, with `everdesk admin shards lead`.
    #[arg(long, conflicts_with_all = ["kill_leader", "stop_leader", "drain_leader"])]
    transfer_leader: bool,
    /// Number of faults.
    #[arg(long, default_value_t = 20)]
    kills: usize,
    /// Sending sessions per shard.
    #[arg(long, default_value_t = 6)]
    talkers: usize,
    /// Milliseconds that a session waits after an ack before it sends again. Gaps are measured to within this time divided by `--talkers`.
    #[arg(long, default_value_t = 20)]
    pace_ms: u64,
    /// Milliseconds that a session waits for an answer before it tries the next node.
    #[arg(long, default_value_t = 500)]
    answer_within_ms: u64,
}

impl FailoverArgs {
    pub fn is_requested(&self) -> bool {
        self.kill_leader || self.stop_leader || self.drain_leader || self.transfer_leader
    }

    fn fault(&self) -> Fault {
        match self {
            FailoverArgs { kill_leader: true, .. } => Fault::Kill,
            FailoverArgs { stop_leader: true, .. } => Fault::Stop,
            FailoverArgs { drain_leader: true, .. } => Fault::Drain,
            _ => Fault::Transfer,
        }
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Fault {
    Kill,
    Stop,
    Drain,
    Transfer,
}

impl Fault {
    fn name(self) -> &'static str {
        match self {
            Fault::Kill => "kill_leader",
            Fault::Stop => "stop_leader",
            Fault::Drain => "drain_leader",
            Fault::Transfer => "transfer_leader",
        }
    }
}

/// Gaps are measured starting this long before the fault.
const PRE_FAULT_WINDOW: Duration = Duration::from_millis(300);
/// A killed node restarts only after this time, so that its return does not end the gap.
const DOWNTIME: Duration = Duration::from_secs(3);
const STOP: Duration = Duration::from_secs(10);
/// How long to wait after a drain. The node's clients move away over 5 s.
const DRAINED: Duration = Duration::from_secs(7);
const RECOVERY_TIMEOUT: Duration = Duration::from_secs(30);
/// The gap that is reported for a shard that never recovers.
const UNRECOVERED_GAP: Duration = Duration::from_secs(60);

/// The times of the acks of each shard.
type Acks = Rc<RefCell<BTreeMap<u64, Vec<Instant>>>>;

/// Runs the measurement and prints the result.
/// # Errors
/// The cluster does not start or does not recover.
pub async fn run(args: &FailoverArgs, target: &TargetArgs, as_json: bool) -> anyhow::Result<()> {
    let mut cluster = Target::start_cluster(target).await?;
    let acks = Acks::default();
    let _senders = start_senders(&cluster, args, &acks).await?;
    let (mut affected, mut others) = (Vec::new(), Vec::new());
    for count in 1..=args.kills.max(1) {
        tokio::time::sleep(Duration::from_secs(1)).await;
        acks.borrow_mut().clear();
        tokio::time::sleep(PRE_FAULT_WINDOW).await;
        let (victim, mut shards) = victim(&cluster, count).await?;
        if args.fault() == Fault::Transfer {
            shards.truncate(1);
        }
        let fault_at = Instant::now();
        inject(&mut cluster, args.fault(), victim, &shards).await?;
        let gaps = gaps(&acks, fault_at).await;
        let mut line = Vec::new();
        for (shard, gap) in &gaps {
            let ms = round(gap.as_secs_f64() * 1e3, 1);
            if shards.contains(shard) { &mut affected } else { &mut others }.push(ms);
            line.push(format!("{}{shard} {ms:.0}", if shards.contains(shard) { "*g" } else { "g" }));
        }
        eprintln!("{count:>3}: fault on n{victim}, largest gap per shard in ms (* = affected): {}", line.join("  "));
        recover(&mut cluster, args.fault(), victim).await?;
    }
    if affected.is_empty() {
        bail!("no shard was affected");
    }
    let (affected, others) = (Gaps::of(affected), Gaps::of(others));
    let fault_name = args.fault().name();
    if as_json {
        println!(
            "{}",
            json!({ "fault": fault_name, "kills": args.kills, "gap_ms": affected.json(), "other_shards_gap_ms": others.json() })
        );
    } else {
        println!("{fault_name}: gap of shards that lost their leader: {}", affected.text());
        println!("{fault_name}: gap of the other shards:             {}", others.text());
    }
    Ok(())
}

/// Starts `--talkers` sessions in every shard, spread over the nodes. Their clients retry. Dropping the set ends them.
async fn start_senders(cluster: &Cluster, args: &FailoverArgs, acks: &Acks) -> anyhow::Result<JoinSet<()>> {
    let shards = cluster.status(1).await?.data_shards().count() as u32;
    let mut wanted: BTreeMap<u64, usize> = (1..=u64::from(shards)).map(|shard| (shard, args.talkers)).collect();
    let mut senders = JoinSet::new();
    for number in 0usize.. {
        if wanted.values().all(|&count| count == 0) {
            break;
        }
        let nodes = cluster.clients_from(number);
        let new = http::create_visitor(&nodes[0], SITE).await?;
        let shard = u64::from(Actor::Session(new.session).shard(shards).0);
        let Some(count) = wanted.get_mut(&shard).filter(|count| **count > 0) else { continue };
        *count -= 1;
        let config = Config {
            answer_within: Duration::from_millis(args.answer_within_ms),
            ..Config::new(nodes, new.token, Party::Visitor(new.visitor))
        };
        let (client, items) = ChatClient::start(config);
        drop(items);
        let (acks, pace) = (acks.clone(), Duration::from_millis(args.pace_ms));
        senders.spawn_local(async move {
            while client.send(new.session, "m".repeat(200)).await.is_ok() {
                acks.borrow_mut().entry(shard).or_default().push(Instant::now());
                tokio::time::sleep(pace).await;
            }
        });
    }
    Ok(senders)
}

/// Returns a node that leads the most shards, and those shards. If nodes are tied, `turn` rotates among them.
async fn victim(cluster: &Cluster, turn: usize) -> anyhow::Result<(u64, Vec<u64>)> {
    let status = cluster.status(1).await?;
    let led: Vec<(u64, Vec<u64>)> =
        cluster.nodes().iter().map(|node| (node.number, status.led_by(node.number))).collect();
    let most = led.iter().map(|(_, shards)| shards.len()).max().unwrap_or(0);
    let busiest: Vec<_> = led.into_iter().filter(|(_, shards)| shards.len() == most).collect();
    busiest.get(turn % busiest.len().max(1)).cloned().context("no nodes")
}

async fn inject(cluster: &mut Cluster, fault: Fault, victim: u64, shards: &[u64]) -> anyhow::Result<()> {
    match fault {
        Fault::Kill => {
            cluster.kill(victim);
            tokio::time::sleep(DOWNTIME).await;
        }
        Fault::Stop => cluster.freeze(victim, STOP).await?,
        Fault::Drain => {
            cluster.command(&["admin", "drain", &format!("n{victim}")], "").await?;
            tokio::time::sleep(DRAINED).await;
        }
        Fault::Transfer => {
            let (shard, to) =
                (shards.first().context("the node leads no shard")?, victim % cluster.nodes().len() as u64 + 1);
            cluster.command(&["admin", "shards", "lead", &format!("g{shard}"), "--to", &format!("n{to}")], "").await?;
            tokio::time::sleep(DOWNTIME).await;
        }
    }
    Ok(())
}

/// Returns the longest time between two acks of each shard since shortly before the fault.
/// Waits for shards that are still silent.
async fn gaps(acks: &Acks, fault_at: Instant) -> BTreeMap<u64, Duration> {
    // A timeout is not an error here: a shard that never acks again is reported with `UNRECOVERED_GAP`.
    let _ = wait::until("every shard acks again", RECOVERY_TIMEOUT, async || {
        let acks = acks.borrow();
        acks.values()
            .all(|times| times.last().is_some_and(|&last| last > fault_at + Duration::from_secs(1)))
            .then_some(())
    })
    .await;
    let from = fault_at.checked_sub(PRE_FAULT_WINDOW).unwrap_or(fault_at);
    let acks = acks.borrow();
    let largest = |times: &Vec<Instant>| {
        let healed = times.last().is_some_and(|&last| last > fault_at + Duration::from_secs(1));
        let pairs = times.windows(2).filter(|pair| pair[1] >= from).map(|pair| pair[1] - pair[0]);
        if healed { pairs.max().unwrap_or(UNRECOVERED_GAP) } else { UNRECOVERED_GAP }
    };
    acks.iter().map(|(shard, times)| (*shard, largest(times))).collect()
}

async fn recover(cluster: &mut Cluster, fault: Fault, victim: u64) -> anyhow::Result<()> {
    match fault {
        Fault::Kill => cluster.restart(&[victim]).await?,
        Fault::Stop => {}
        // The cluster balances the leaders by itself. The next round need not wait for it.
        Fault::Transfer => return Ok(()),
        Fault::Drain => drop(cluster.command(&["admin", "drain", "--cancel", &format!("n{victim}")], "").await?),
    }
    cluster.wait_settled().await.context("the cluster did not settle after the fault")
}

/// Gaps in milliseconds, in ascending order.
pub struct Gaps(Vec<f64>);

impl Gaps {
    pub fn of(mut gaps: Vec<f64>) -> Gaps {
        gaps.sort_by(f64::total_cmp);
        Gaps(gaps)
    }

    pub fn at(&self, quantile: f64) -> f64 {
        let rank = (self.0.len() as f64 * quantile).ceil() as usize;
        self.0.get(rank.saturating_sub(1)).copied().unwrap_or(f64::NAN)
    }

    pub fn json(&self) -> serde_json::Value {
        json!({ "p50": self.at(0.5), "p99": self.at(0.99), "max": self.at(1.0), "count": self.0.len() })
    }

    pub fn text(&self) -> String {
        format!("p50 {:.0}  p99 {:.0}  max {:.0} ms over {}", self.at(0.5), self.at(0.99), self.at(1.0), self.0.len())
    }
}
