//! Measures how many waiting conversations a desk assigns per second, with a short and with a long queue.
//! Invariant: both queues are measured in one run, on the same nodes and with the same agents.

use std::cell::Cell;
use std::rc::Rc;
use std::time::{Duration, Instant};

use anyhow::Context;
use everdesk_client::{ChatClient, Config, Item, http};
use harness::cluster::{Cluster, SITE};
use harness::wait;
use proto::client::{EventKind, Party, SeatState};
use serde_json::{Value, json};
use tokio::task::JoinSet;

use crate::bots::{add_administrator, request};
use crate::everdesk::{EverdeskWire, connect, create_visitors};
use crate::results::round;
use crate::target::{Target, TargetArgs};
use crate::texts::{TextKind, Texts};
use crate::wire::Wire;

#[derive(Debug, Clone, clap::Args)]
pub struct DeskArgs {
    /// Queue this many visitors, and compare the assignment rate with the rate for a queue of 6000.
    #[arg(long, value_name = "VISITORS")]
    desk_queue: Option<usize>,
    /// Queue this many visitors, and measure how fast a time-based automation rule resolves their conversations.
    #[arg(long, value_name = "VISITORS", conflicts_with = "desk_queue")]
    desk_rule_scan: Option<usize>,
    /// Number of agents. Each closes a conversation as soon as it is assigned.
    #[arg(long, default_value_t = 20)]
    desk_agents: usize,
    /// Conversations that an agent can have at once.
    #[arg(long, default_value_t = 8)]
    desk_capacity: u32,
}

impl DeskArgs {
    pub fn is_requested(&self) -> bool {
        self.desk_queue.is_some() || self.desk_rule_scan.is_some()
    }
}

pub const PASSWORD: &str = "correct horse battery staple";
/// The length of the short queue.
const SHORT_QUEUE_LEN: usize = 6_000;
/// The number of assignments that each measurement counts.
const MEASURED: u64 = 4_000;
/// Conversations assigned before the measurement begins, while agents come online.
const WARMUP: u64 = 500;
/// Visitors who arrive in parallel.
const ARRIVAL_CONCURRENCY: usize = 64;
/// Visitors who are created between two checks of a rule's progress.
const SCAN_PROBES: usize = 50;
const SCAN_PROBE_PAUSE: Duration = Duration::from_millis(10);
const TIMEOUT: Duration = Duration::from_secs(300);

/// Runs the measurement and prints the result.
/// # Errors
/// The cluster does not start, or the desk assigns nothing.
pub async fn run(args: &DeskArgs, target: &TargetArgs, as_json: bool) -> anyhow::Result<()> {
    let cluster = Target::start_cluster(target).await?;
    if let Some(open) = args.desk_rule_scan {
        return rule_scan(&cluster, open, as_json).await;
    }
    let long_queue_len = args.desk_queue.unwrap_or_default().max(SHORT_QUEUE_LEN);
    let assigned = Rc::new(Cell::new(0));
    let (agents, _readers) = agents(&cluster, args.desk_agents, args.desk_capacity, &assigned).await?;
    let mut rates = Vec::new();
    for waiting in [SHORT_QUEUE_LEN, long_queue_len, SHORT_QUEUE_LEN] {
        let queued = desk(&cluster).await?["queued"].as_u64().context("no queue")? as usize;
        let began = Instant::now();
        enqueue_visitors(&cluster, waiting.saturating_sub(queued)).await?;
        let arrival_time = began.elapsed();
        let queued = desk(&cluster).await?["queued"].as_u64().context("no queue")?;
        let per_s = drain(&agents, &assigned).await?;
        wait_until_idle(&cluster).await?;
        eprintln!(
            "{queued} queued (arrived in {arrival_time:.0?}): {per_s:.0} conversations assigned and closed per second"
        );
        rates.push((queued, per_s));
        // Conversations left over from a long queue would distort the next measurement.
        if queued as usize > 2 * SHORT_QUEUE_LEN {
            empty(&cluster, &agents).await?;
        }
    }
    let mean = (rates[0].1 + rates[2].1) / 2.0;
    let ratio = round(rates[1].1 / mean, 3);
    if as_json {
        let lines = rates.iter().map(|(queued, per_s)| json!({ "waiting": queued, "given_per_s": round(*per_s, 1) }));
        println!("{}", json!({ "queues": lines.collect::<Vec<_>>(), "long_to_short": ratio }));
    } else {
        println!("assignment rate with {} queued, relative to {} queued: {ratio}", rates[1].0, rates[0].0);
    }
    Ok(())
}

/// Measures how long a rule takes to resolve `open` conversations, and how long other writes wait in the meantime.
async fn rule_scan(cluster: &Cluster, open: usize, as_json: bool) -> anyhow::Result<()> {
    let (node, token) = (&cluster.node(1).client, add_administrator(cluster, SITE).await?);
    enqueue_visitors(cluster, open).await?;
    let is_queued = async |count: usize| desk(cluster).await.is_ok_and(|desk| desk["queued"] == count);
    wait::until("all visitors are queued", TIMEOUT, async || is_queued(open).await.then_some(())).await?;
    let rule =
        json!({ "trigger": "agent_silent", "after_s": 1, "include_existing": true, "actions": [{ "close": "" }] });
    request(node, &token, "PUT", "/v1/automations/scan", &rule).await?;
    let (began, mut slowest) = (Instant::now(), Duration::ZERO);
    while !is_queued(0).await {
        anyhow::ensure!(began.elapsed() < TIMEOUT * 4, "the rule has not resolved all conversations");
        for _ in 0..SCAN_PROBES {
            let sent = Instant::now();
            create_visitors(node, 1).await?;
            slowest = slowest.max(sent.elapsed());
            wait::pause(SCAN_PROBE_PAUSE).await;
        }
    }
    let (seconds, slowest_ms) = (round(began.elapsed().as_secs_f64(), 1), round(slowest.as_secs_f64() * 1_000.0, 1));
    if as_json {
        println!("{}", json!({ "open": open, "resolved_after_s": seconds, "slowest_write_ms": slowest_ms }));
    } else {
        println!("a rule resolved {open} conversations in {seconds} s; the slowest other write took {slowest_ms} ms");
    }
    Ok(())
}

/// Queues visitors, and has a few agents close their conversations. Nothing is measured.
/// # Errors
/// A node refuses, or the desk assigns nothing.
pub async fn serve_visitors(cluster: &Cluster, count: usize) -> anyhow::Result<()> {
    let (agents, _readers) = agents(cluster, 4, 8, &Rc::default()).await?;
    enqueue_visitors(cluster, count).await?;
    empty(cluster, &agents).await
}

/// Fills the queue to its short length, and returns how many conversations per second the agents are assigned.
/// # Errors
/// A node refuses, or the desk assigns nothing.
pub async fn short_queue_rate(cluster: &Cluster, agents: &[ChatClient], assigned: &Cell<u64>) -> anyhow::Result<f64> {
    let queued = desk(cluster).await?["queued"].as_u64().context("no queue")? as usize;
    enqueue_visitors(cluster, SHORT_QUEUE_LEN.saturating_sub(queued)).await?;
    let per_s = drain(agents, assigned).await?;
    wait_until_idle(cluster).await?;
    Ok(per_s)
}

async fn desk(cluster: &Cluster) -> anyhow::Result<Value> {
    Ok(serde_json::from_str(&cluster.command(&["admin", "desks", "show", SITE, "--json"], "").await?)?)
}

/// Starts agents who close each conversation that is assigned to them. Their initial state is `Busy`.
pub async fn agents(
    cluster: &Cluster,
    count: usize,
    capacity: u32,
    assigned: &Rc<Cell<u64>>,
) -> anyhow::Result<(Vec<ChatClient>, JoinSet<()>)> {
    let (mut agents, mut readers) = (Vec::new(), JoinSet::new());
    for number in 0..count.max(1) {
        let name = format!("agent-{number}");
        cluster.add_agent(&name, PASSWORD).await?;
        let nodes = cluster.clients_from(number);
        let login = http::login(&nodes[0], SITE, &name, PASSWORD).await?;
        cluster.set_capacity(&login.agent.to_string(), capacity as usize).await?;
        let (client, mut items) = ChatClient::start(Config::new(nodes, login.token, Party::Agent(login.agent)));
        client.seat(SeatState::Busy).await?;
        let (closer, assigned) = (client.clone(), assigned.clone());
        readers.spawn_local(async move {
            let mut closing = JoinSet::new();
            while let Some(item) = items.recv().await {
                let Item::Event(event) = item else { continue };
                if matches!(event.kind, EventKind::Assigned { agent, .. } if agent == login.agent) {
                    assigned.set(assigned.get() + 1);
                    let client = closer.clone();
                    // A refusal does not matter: the visitor ended the conversation first.
                    closing.spawn_local(async move { drop(client.close_seen(event.session, event.seq).await) });
                }
                while closing.try_join_next().is_some() {}
            }
        });
        agents.push(client);
    }
    Ok((agents, readers))
}

/// Queues `count` new visitors. Each sends one message and disconnects.
pub async fn enqueue_visitors(cluster: &Cluster, count: usize) -> anyhow::Result<()> {
    let mut lanes = JoinSet::new();
    for lane in 0..ARRIVAL_CONCURRENCY {
        let nodes = cluster.clients_from(lane);
        let lane_count = count / ARRIVAL_CONCURRENCY + usize::from(lane < count % ARRIVAL_CONCURRENCY);
        lanes.spawn_local(async move {
            for visitor in create_visitors(&nodes[0], lane_count).await? {
                let mut socket = connect(&nodes[0], &visitor).await?;
                let mut wire = EverdeskWire::new(visitor.session, Texts::new(TextKind::Letter, 200));
                wire.put(1, &mut socket.out);
                socket.flush().await?;
                loop {
                    socket.read().await?;
                    let (input, out) = socket.parts();
                    let Some((length, answer)) = wire.take(input, out)? else { continue };
                    socket.advance(length);
                    if answer.is_some() {
                        break;
                    }
                }
            }
            anyhow::Ok(())
        });
    }
    while let Some(done) = lanes.join_next().await {
        done??;
    }
    Ok(())
}

async fn set_state(agents: &[ChatClient], state: SeatState) -> anyhow::Result<()> {
    for agent in agents {
        agent.seat(state).await?;
    }
    Ok(())
}

/// Puts the agents online and returns how many conversations per second they are assigned.
async fn drain(agents: &[ChatClient], assigned: &Cell<u64>) -> anyhow::Result<f64> {
    let before = assigned.get();
    set_state(agents, SeatState::Online).await?;
    let wait_for_assignments = async |count: u64| {
        wait::until("the desk assigns conversations", TIMEOUT, async || {
            (assigned.get() >= before + count).then_some(())
        })
        .await
    };
    wait_for_assignments(WARMUP).await?;
    let (from, began) = (assigned.get(), Instant::now());
    wait_for_assignments(WARMUP + MEASURED).await?;
    let per_s = (assigned.get() - from) as f64 / began.elapsed().as_secs_f64();
    set_state(agents, SeatState::Busy).await?;
    Ok(per_s)
}

/// Waits until no agent has an open conversation.
async fn wait_until_idle(cluster: &Cluster) -> anyhow::Result<()> {
    let idle = wait::until("the agents have closed their conversations", TIMEOUT, async || {
        let view = desk(cluster).await.ok()?;
        view["seats"].as_array()?.iter().all(|seat| seat["open"] == 0).then_some(())
    });
    idle.await
}

async fn empty(cluster: &Cluster, agents: &[ChatClient]) -> anyhow::Result<()> {
    set_state(agents, SeatState::Online).await?;
    wait::until("the queue is empty", TIMEOUT * 4, async || (desk(cluster).await.ok()?["queued"] == 0).then_some(()))
        .await?;
    set_state(agents, SeatState::Busy).await?;
    wait_until_idle(cluster).await
}
