//! Measures how evenly a desk on real nodes spreads conversations.
//! Agents have different shifts and capacities, and visitors arrive in waves.
//! An agent's share is their utilization divided by the overall utilization of the agents online at the same time.
//! The simulation in the `chat` crate uses the same definition.

use std::cell::RefCell;
use std::rc::Rc;
use std::time::{Duration, Instant};

use anyhow::Context;
use everdesk_client::{ChatClient, Config, Item, http};
use fastrand::Rng;
use harness::cluster::{Cluster, SITE};
use proto::client::{EventKind, Party, SeatState};
use serde_json::json;
use tokio::task::JoinSet;

use crate::desk::{PASSWORD, enqueue_visitors};
use crate::results::round;
use crate::target::{Target, TargetArgs};

#[derive(Debug, Clone, clap::Args)]
pub struct BalanceArgs {
    /// Let this many visitors arrive while agents come and go, and print how evenly the conversations were spread (Jain's index).
    #[arg(long, value_name = "VISITORS")]
    desk_balance: Option<usize>,
    /// With `--desk-balance`: number of agents.
    #[arg(long, default_value_t = 40)]
    balance_agents: usize,
}

impl BalanceArgs {
    pub fn is_requested(&self) -> bool {
        self.desk_balance.is_some()
    }
}

/// How often the load of all agents is sampled.
const POLL_INTERVAL: Duration = Duration::from_millis(10);
/// How long to wait for the conversations that are still open at the end of the simulated day.
const CLOSING_TIME: Duration = Duration::from_secs(10);

/// An agent's shift and load statistics.
struct Worker {
    capacity: u32,
    /// Start and end of the shift, as fractions of the day from 0 to 1.
    shift: (f64, f64),
    is_online: bool,
    open: u32,
    open_max: u32,
    /// The number of conversations assigned to this agent.
    given: u64,
    /// This agent's utilization (open conversations divided by capacity), integrated over their time online.
    own: f64,
    /// The utilization of all online agents together, integrated over the same time.
    fair: f64,
}

type Workers = Rc<RefCell<Vec<Worker>>>;

/// Returns a random number of at least `from` and below `to`.
fn random_between(rng: &mut Rng, from: f64, to: f64) -> f64 {
    from + (to - from) * rng.f64()
}

fn workers(count: usize, rng: &mut Rng) -> Vec<Worker> {
    let worker = |number: usize, rng: &mut Rng| {
        let from = random_between(rng, 0.0, 20.0 / 24.0);
        let shift = (from, from + random_between(rng, 4.0, 10.0) / 24.0);
        // One in ten agents is online all day, so that the desk is never empty.
        let shift = if number < count.div_ceil(10) { (0.0, 1.0) } else { shift };
        let capacity = 2 + rng.u64(..7) as u32;
        Worker { capacity, shift, is_online: false, open: 0, open_max: 0, given: 0, own: 0.0, fair: 0.0 }
    };
    (0..count).map(|number| worker(number, rng)).collect()
}

/// Runs the measurement and prints the result.
/// # Errors
/// The cluster does not start, or an agent had more conversations than their capacity.
pub async fn run(args: &BalanceArgs, target: &TargetArgs, as_json: bool) -> anyhow::Result<()> {
    let (visitors, agents) = (args.desk_balance.unwrap_or_default().max(100), args.balance_agents.max(2));
    let cluster = Target::start_cluster(target).await?;
    let mut rng = Rng::with_seed(0x5eed_0dd5);
    let workers: Workers = Rc::new(RefCell::new(workers(agents, &mut rng)));
    let mut tasks = JoinSet::new();
    let mut clients = Vec::new();
    for number in 0..agents {
        clients.push(agent(&cluster, number, &workers, &mut tasks).await?);
    }
    // On average, one visitor per agent arrives each second.
    // That fills about two fifths of the capacity that is online, and nearly all of it during the waves.
    let day = Duration::from_secs_f64(visitors as f64 / agents as f64);
    let began = Instant::now();
    let arrivals = waves(&cluster, visitors, day, &mut rng);
    let shifts = shifts(&clients, &workers, day, began);
    let (arrived, worked) = tokio::join!(arrivals, shifts);
    arrived.context("visitors")?;
    worked.context("shifts")?;
    tokio::time::sleep(CLOSING_TIME).await;
    report(&workers.borrow(), visitors, day, as_json)
}

fn report(workers: &[Worker], visitors: usize, day: Duration, as_json: bool) -> anyhow::Result<()> {
    for (number, worker) in workers.iter().enumerate() {
        anyhow::ensure!(
            worker.open_max <= worker.capacity,
            "agent {number} had {} open conversations with a capacity of {}",
            worker.open_max,
            worker.capacity
        );
    }
    let given: u64 = workers.iter().map(|worker| worker.given).sum();
    let shares: Vec<f64> =
        workers.iter().filter(|worker| worker.fair > 0.0).map(|worker| worker.own / worker.fair).collect();
    let index = round(jain_fairness_index(&shares), 4);
    if as_json {
        println!("{}", json!({ "agents": workers.len(), "visitors": visitors, "given": given, "jain": index }));
    } else {
        println!("{given} of {visitors} conversations to {} agents in {day:.0?}: Jain index {index}", workers.len());
    }
    Ok(())
}

/// Source: Jain, Chiu, Hawe, "A quantitative measure of fairness" (1984).
fn jain_fairness_index(shares: &[f64]) -> f64 {
    let (sum, squares) = shares.iter().fold((0.0, 0.0), |(sum, squares), share| (sum + share, squares + share * share));
    sum * sum / (shares.len() as f64 * squares)
}

/// Starts an agent who closes each conversation after a while: 95% within 1.5 s, and 5% after 5 s.
async fn agent(
    cluster: &Cluster,
    number: usize,
    workers: &Workers,
    tasks: &mut JoinSet<()>,
) -> anyhow::Result<ChatClient> {
    let name = format!("agent-{number}");
    cluster.add_agent(&name, PASSWORD).await?;
    let nodes = cluster.clients_from(number);
    let login = http::login(&nodes[0], SITE, &name, PASSWORD).await?;
    let (agent, capacity) = (login.agent.to_string(), workers.borrow()[number].capacity.to_string());
    cluster.command(&["admin", "seats", "set", SITE, &agent, "--capacity", &capacity], "").await?;
    let (client, mut items) = ChatClient::start(Config::new(nodes, login.token, Party::Agent(login.agent)));
    client.seat(SeatState::Busy).await?;
    let (closer, workers) = (client.clone(), workers.clone());
    tasks.spawn_local(async move {
        let (mut closing, mut rng) = (JoinSet::new(), Rng::with_seed(0x5eed + number as u64));
        while let Some(item) = items.recv().await {
            let Item::Event(event) = item else { continue };
            if !matches!(event.kind, EventKind::Assigned { agent, .. } if agent == login.agent) {
                continue;
            }
            record_assignment(&mut workers.borrow_mut()[number]);
            let duration_s = if rng.u64(..20) == 0 { 5.0 } else { random_between(&mut rng, 0.3, 1.5) };
            let (client, workers) = (closer.clone(), workers.clone());
            closing.spawn_local(async move {
                tokio::time::sleep(Duration::from_secs_f64(duration_s)).await;
                // Decrement before sending the close, because the desk may assign the next conversation before the
                // response arrives.
                workers.borrow_mut()[number].open -= 1;
                drop(client.close_seen(event.session, event.seq).await);
            });
            while closing.try_join_next().is_some() {}
        }
    });
    Ok(client)
}

fn record_assignment(worker: &mut Worker) {
    worker.open += 1;
    worker.open_max = worker.open_max.max(worker.open);
    worker.given += 1;
}

/// Visitors write one message and leave. Most arrive in two waves, the others at any time.
async fn waves(cluster: &Cluster, visitors: usize, day: Duration, rng: &mut Rng) -> anyhow::Result<()> {
    let moment = |rng: &mut Rng| match rng.u64(..10) {
        0..4 => random_between(rng, 9.0, 14.0) / 24.0,
        4..7 => random_between(rng, 17.0, 22.0) / 24.0,
        _ => random_between(rng, 0.0, 1.0),
    };
    let mut moments: Vec<Duration> = (0..visitors).map(|_| day.mul_f64(moment(rng))).collect();
    moments.sort_unstable();
    let began = Instant::now();
    for chunk in moments.chunk_by(|a, b| a.as_millis() / 250 == b.as_millis() / 250) {
        tokio::time::sleep_until((began + chunk[0]).into()).await;
        enqueue_visitors(cluster, chunk.len()).await?;
    }
    Ok(())
}

/// Sets each agent online or busy according to their shift, and samples everyone's load.
async fn shifts(clients: &[ChatClient], workers: &Workers, day: Duration, began: Instant) -> anyhow::Result<()> {
    let mut last = Instant::now();
    loop {
        let now = Instant::now();
        let day_fraction = (now - began).as_secs_f64() / day.as_secs_f64();
        let mut changed = Vec::new();
        {
            let mut workers = workers.borrow_mut();
            let online = workers.iter().filter(|worker| worker.is_online);
            let (total_open, total_capacity) = online.fold((0, 0), |(total_open, total_capacity), worker| {
                (total_open + worker.open, total_capacity + worker.capacity)
            });
            for (number, worker) in workers.iter_mut().enumerate() {
                if worker.is_online {
                    let seconds = (now - last).as_secs_f64();
                    worker.own += f64::from(worker.open) / f64::from(worker.capacity) * seconds;
                    worker.fair += f64::from(total_open) / f64::from(total_capacity) * seconds;
                }
                let is_on_shift = (worker.shift.0..worker.shift.1).contains(&day_fraction);
                if is_on_shift != worker.is_online {
                    worker.is_online = is_on_shift;
                    changed.push((number, if is_on_shift { SeatState::Online } else { SeatState::Busy }));
                }
            }
        }
        for (number, state) in changed {
            clients[number].seat(state).await?;
        }
        last = now;
        if day_fraction >= 1.0 {
            return Ok(());
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}
