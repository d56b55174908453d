//! Drains a node that holds many sockets while all sessions send, and measures how long each session waits.
//! A session's pause is its longest wait for an ack, regardless of which node sends the ack.

use std::cell::RefCell;
use std::rc::Rc;
use std::time::{Duration, Instant};

use anyhow::Context;
use everdesk_client::{ChatClient, Config, http};
use harness::cluster::{Cluster, SITE};
use harness::{http as plain, wait};
use proto::client::Party;
use serde_json::json;
use tokio::task::JoinSet;

use crate::failover::Gaps;
use crate::target::{Target, TargetArgs};

#[derive(Debug, Clone, clap::Args)]
pub struct DrainArgs {
    /// Drain a node that holds this many sockets, and print how long their sessions waited.
    #[arg(long, value_name = "SOCKETS")]
    drain_sockets: Option<usize>,
    /// Milliseconds between two sends of a session.
    #[arg(long, default_value_t = 1_000)]
    drain_pace_ms: u64,
}

impl DrainArgs {
    pub fn is_requested(&self) -> bool {
        self.drain_sockets.is_some()
    }
}

/// Number of the drained node: `n2`.
const VICTIM: u64 = 2;
/// How long the sessions send before and after the drain.
const MARGIN: Duration = Duration::from_secs(5);
const DRAIN_TIMEOUT: Duration = Duration::from_secs(60);

/// The longest wait of each session since the last reset.
type LongestWaits = Rc<RefCell<Vec<Duration>>>;

/// Runs the measurement and prints the result.
/// # Errors
/// The cluster does not start, or sockets stay on the drained node.
pub async fn run(args: &DrainArgs, target: &TargetArgs, as_json: bool) -> anyhow::Result<()> {
    let cluster = Target::start_cluster(target).await?;
    let count = args.drain_sockets.unwrap_or_default().max(1);
    let waits: LongestWaits = Rc::new(RefCell::new(vec![Duration::ZERO; count]));
    let _senders = start_senders(&cluster, count, Duration::from_millis(args.drain_pace_ms), &waits).await?;
    tokio::time::sleep(MARGIN).await;
    // Discard the waits so far, because they include the time that it took to open the sockets.
    reset(&waits);
    tokio::time::sleep(MARGIN).await;
    let baseline = Gaps::of(reset(&waits));
    let (sockets, leaders) = (connections(&cluster).await?, cluster.overview().await?.led_by(VICTIM).len());
    cluster.command(&["admin", "drain", &format!("n{VICTIM}")], "").await?;
    let since = Instant::now();
    let empty = async || (connections(&cluster).await.ok()? == 0).then_some(());
    wait::until("no socket is left on the drained node", DRAIN_TIMEOUT, empty).await?;
    let took = since.elapsed();
    tokio::time::sleep(MARGIN).await;
    let drained = Gaps::of(reset(&waits));
    if as_json {
        println!(
            "{}",
            json!({ "sockets": sockets, "leaders": leaders, "left_after_ms": took.as_millis() as u64, "pause_ms": drained.json(), "calm_ms": baseline.json() })
        );
    } else {
        println!("n{VICTIM} had {sockets} sockets and led {leaders} shards; the last socket left after {took:.1?}");
        println!("longest wait for an ack per session, before the drain: {}", baseline.text());
        println!("longest wait for an ack per session, during the drain: {}", drained.text());
    }
    Ok(())
}

/// Returns each session's longest wait in milliseconds, and resets it to zero.
fn reset(waits: &LongestWaits) -> Vec<f64> {
    waits.borrow_mut().iter_mut().map(|wait| std::mem::take(wait).as_secs_f64() * 1e3).collect()
}

/// Starts sessions that first connect to the node that will be drained. Dropping the set ends them.
async fn start_senders(
    cluster: &Cluster,
    count: usize,
    pace: Duration,
    waits: &LongestWaits,
) -> anyhow::Result<JoinSet<()>> {
    let nodes = cluster.clients_from(VICTIM as usize - 1);
    let mut senders = JoinSet::new();
    for number in 0..count {
        let new = http::create_visitor(&nodes[0], SITE).await?;
        let (client, items) = ChatClient::start(Config::new(nodes.clone(), new.token, Party::Visitor(new.visitor)));
        drop(items);
        let waits = waits.clone();
        senders.spawn_local(async move {
            // The sessions' starts are spread over one send interval, so that they do not all send at once.
            tokio::time::sleep(pace * (number as u32) / (count as u32)).await;
            loop {
                let sent = Instant::now();
                if client.send(new.session, "m".repeat(200)).await.is_err() {
                    return;
                }
                let took = sent.elapsed();
                record_wait(&waits, number, took);
                tokio::time::sleep(pace.saturating_sub(took)).await;
            }
        });
    }
    Ok(senders)
}

fn record_wait(waits: &LongestWaits, number: usize, took: Duration) {
    let longest = &mut waits.borrow_mut()[number];
    *longest = took.max(*longest);
}

/// Returns the number of open sockets on the drained node.
async fn connections(cluster: &Cluster) -> anyhow::Result<u64> {
    let text = plain::get(&cluster.node(VICTIM).client, "/metrics", &[]).await?.text();
    let line = text.lines().find_map(|line| line.strip_prefix("chat_active_connections "));
    Ok(line.context("the metric chat_active_connections is missing")?.trim().parse::<f64>()? as u64)
}
