//! Executes one simulated run: bootstraps the cluster, starts the clients, injects and heals faults, and reads all
//! sessions.
//! Invariant: only the seed and the settings decide what happens.

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicU8, Ordering};
use std::time::Duration;

use anyhow::{Context, bail};
use parking_lot::Mutex;
use proto::ids::{AgentId, SessionId};
use storage::RETIRED_TEXT;
use turmoil::{Builder, Sim};

use super::access::SimAccess;
use super::faults::{Faults, Plan};
use super::health::HealthChecker;
use super::machine;
use super::node::{Machine, ZONES, host};
use harness::history::{Applied, Body, Epoch, NodeId, Record, Recorder, RunKind, ShardId};
use harness::recorded_workload::{RecordedWorkload, WorkloadConfig};

/// A step of the simulation. It is the minimum latency between two machines.
const TICK: Duration = Duration::from_millis(1);
/// The nodes must form a cluster within this time.
const FORMATION_TIMEOUT: Duration = Duration::from_secs(30);
/// The last faults, and what the operator does about them, must end within this time after the period of faults.
const HEALING_TIMEOUT: Duration = Duration::from_secs(60);
/// Everything must serve again within this time after the last fault.
const RECOVERY_TIMEOUT: Duration = Duration::from_secs(30);
/// Stopping the clients and reading all sessions must each end within this time.
const PHASE_TIMEOUT: Duration = Duration::from_secs(150);
/// Every group must have a leader again this soon after a zone is lost.
const ZONE_FAILOVER_TIMEOUT: Duration = Duration::from_secs(4);
/// How often leaders are recorded.
const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// What to simulate.
#[derive(Debug, Clone)]
pub struct Settings {
    pub seed: u64,
    /// The length of the period in which faults start.
    pub faults_for: Duration,
    pub nodes: u64,
    pub shards: u32,
    pub visitors: usize,
    pub agents: usize,
    /// Whether a bot gets the new conversations.
    pub has_bot: bool,
    /// The directory for the machines' small files. The caller removes it.
    pub dir: PathBuf,
}

/// The result of a simulation.
pub struct Outcome {
    pub records: Vec<Record>,
    /// The total simulated time.
    pub took: Duration,
    pub acks: u64,
}

/// The phases of the clients' machine.
const WORK: u8 = 1;
const STOP: u8 = 2;
const READ: u8 = 3;
const DONE: u8 = 4;

/// State that the clients' machine and the simulation share.
#[derive(Default)]
struct ClientState {
    phase: AtomicU8,
    reached: AtomicU8,
    error: Mutex<Option<String>>,
    acks: std::sync::atomic::AtomicU64,
    /// The sessions and agents that took part.
    people: Mutex<(Vec<SessionId>, Vec<AgentId>)>,
}

/// Runs a simulation.
/// # Errors
/// The nodes do not form a cluster, do not serve again after the faults, or never answer an operation.
pub fn run(settings: &Settings) -> (anyhow::Result<()>, Outcome) {
    machine::begin(settings.seed);
    let began = std::time::Instant::now();
    let recorder = Recorder::in_memory(move || began.elapsed().as_micros() as u64);
    let mut world = World::new(settings, recorder.clone());
    let result = world.simulate(settings);
    let took = world.sim.elapsed();
    let acks = world.client_state.acks.load(Ordering::Relaxed);
    (result, Outcome { records: recorder.lines(), took, acks })
}

/// The machines and their network.
pub(super) struct World {
    pub sim: Sim<'static>,
    pub machines: Vec<Arc<Machine>>,
    pub recorder: Recorder,
    client_state: Arc<ClientState>,
    leaders: Vec<(Option<u64>, u64)>,
    /// Node, shard and epoch of every leadership so far.
    served: BTreeSet<(u64, usize, u64)>,
    polled_at: Duration,
    health: HealthChecker,
}

impl World {
    fn new(settings: &Settings, recorder: Recorder) -> World {
        let mut sim = Builder::new()
            .tick_duration(TICK)
            .simulation_duration(Duration::from_secs(3_600))
            .min_message_latency(Duration::from_micros(200))
            .max_message_latency(Duration::from_millis(6))
            .tcp_capacity(4_096)
            .rng_seed(settings.seed)
            .enable_random_order()
            .build();
        let machines: Vec<_> = (1..=settings.nodes).map(|number| Machine::new(number, settings)).collect();
        recorder.record(Body::Run {
            seed: settings.seed,
            nodes: (1..=settings.nodes).map(NodeId).collect(),
            shards: settings.shards,
            sessions: settings.visitors as u64,
            kind: RunKind::Sim,
        });
        for machine in &machines {
            let machine = machine.clone();
            sim.host(host(machine.number), move || machine.clone().run());
        }
        let client_state = Arc::new(ClientState::default());
        sim.client(
            "clients",
            run_clients(
                settings.clone(),
                SimAccess { machines: machines.clone() },
                recorder.clone(),
                client_state.clone(),
            ),
        );
        let leaders = vec![(None, 0); settings.shards as usize + 1];
        World {
            sim,
            machines,
            recorder,
            client_state,
            leaders,
            served: BTreeSet::new(),
            polled_at: Duration::ZERO,
            health: HealthChecker::default(),
        }
    }

    fn simulate(&mut self, settings: &Settings) -> anyhow::Result<()> {
        let mut during_bootstrap = Faults::new(Plan::during_bootstrap(settings), 0);
        self.until("the nodes form a cluster", FORMATION_TIMEOUT, |world| {
            during_bootstrap.act(world);
            during_bootstrap.all_healed(world.sim.elapsed()) && world.is_settled(settings.nodes)
        })?;
        self.client_state.phase.store(WORK, Ordering::Relaxed);
        let mut last_fault = during_bootstrap.last();
        if self.machines.len() == ZONES.len() {
            last_fault = self.lose_zone(settings, last_fault)?;
        }
        if settings.nodes >= 3 && settings.seed % 3 == 1 {
            last_fault = self.replace_disks(last_fault)?;
        }
        let mut faults = Faults::new(Plan::generate(settings, self.sim.elapsed()), last_fault);
        let deadline = self.sim.elapsed() + settings.faults_for + HEALING_TIMEOUT;
        while !faults.all_healed(self.sim.elapsed()) {
            faults.act(self);
            self.step()?;
            if self.sim.elapsed() > deadline {
                bail!(
                    "not within {HEALING_TIMEOUT:?}: the faults end, and the nodes reach their desired states; {}",
                    self.state()
                );
            }
        }
        let healed = self.sim.elapsed();
        self.until("every group serves again", RECOVERY_TIMEOUT, |world| world.is_settled(settings.nodes))?;
        self.recorder.record(Body::Ready { since: (self.sim.elapsed() - healed).as_micros() as u64 });
        self.wait_healthy(settings)?;
        self.run_phase(STOP, "every operation is answered")?;
        // On a timeout, report the difference that lasted longest. It is more useful than the one seen at the deadline.
        let mut differences = Vec::<(String, usize)>::new();
        let (sessions, agents) = self.client_state.people.lock().clone();
        self.until("sessions, agents and the desk agree", RECOVERY_TIMEOUT, |world| {
            let now = world.inconsistency(&sessions, &agents);
            match differences.last_mut() {
                Some((before, times)) if *before == now => *times += 1,
                _ => differences.push((now.clone(), 1)),
            }
            now.is_empty()
        })
        .with_context(|| {
            differences.iter().max_by_key(|(_, times)| *times).map(|(text, _)| text.clone()).unwrap_or_default()
        })?;
        self.run_phase(READ, "every session is read")?;
        self.until("replicas reach the same index", RECOVERY_TIMEOUT, World::record_hashes)
    }

    fn wait_healthy(&mut self, settings: &Settings) -> anyhow::Result<()> {
        let since = self.sim.elapsed();
        let is_healthy = |world: &mut World| world.is_settled(settings.nodes) && world.health.healthy_at > since;
        self.until("the cluster reports HEALTHY", RECOVERY_TIMEOUT, is_healthy)
    }

    /// Kills every node of one zone, and checks that all groups continue. Returns the number of that fault.
    fn lose_zone(&mut self, settings: &Settings, last_fault: u64) -> anyhow::Result<u64> {
        self.wait_healthy(settings)?;
        let mut faults =
            Faults::new(Plan::zone_lost(settings, self.sim.elapsed(), 2 * ZONE_FAILOVER_TIMEOUT), last_fault);
        faults.act(self);
        self.until("the other zones serve every group", ZONE_FAILOVER_TIMEOUT, |world| {
            world.machines.iter().filter_map(|machine| machine.node()).all(|node| node.is_ready())
        })?;
        self.until("the zone is back", HEALING_TIMEOUT, |world| {
            faults.act(world);
            faults.all_healed(world.sim.elapsed())
        })?;
        Ok(faults.last())
    }

    /// Lets the clients carry out their next phase and waits for its end.
    fn run_phase(&mut self, phase: u8, what: &str) -> anyhow::Result<()> {
        self.client_state.phase.store(phase, Ordering::Relaxed);
        self.until(what, PHASE_TIMEOUT, |world| world.client_state.reached.load(Ordering::Relaxed) > phase)
    }

    /// Advances the simulation until `done` returns true.
    pub fn until(
        &mut self,
        what: &str,
        within: Duration,
        mut done: impl FnMut(&mut World) -> bool,
    ) -> anyhow::Result<()> {
        let deadline = self.sim.elapsed() + within;
        while self.sim.elapsed() < deadline {
            for _ in 0..20 {
                self.step()?;
            }
            if done(self) {
                return Ok(());
            }
        }
        bail!("not within {within:?}: {what}; {}", self.state())
    }

    /// Advances the simulation by one tick, and runs the periodic checks when they are due.
    pub fn step(&mut self) -> anyhow::Result<()> {
        machine::set_elapsed(self.sim.elapsed());
        self.sim.step().map_err(|error| anyhow::anyhow!("{error}"))?;
        if let Some(error) = self.client_state.error.lock().take() {
            bail!("the clients: {error}; {}", self.state());
        }
        if self.sim.elapsed() >= self.polled_at + POLL_INTERVAL {
            self.polled_at = self.sim.elapsed();
            self.record_leaders();
            self.check_rows()?;
            self.health.check(&self.machines, self.sim.elapsed())?;
        }
        Ok(())
    }

    /// Fails if a replica has lost rows that no fault removed.
    fn check_rows(&self) -> anyhow::Result<()> {
        for machine in self.machines.iter().filter(|machine| !machine.has_lost_rows.load(Ordering::Relaxed)) {
            let lost = machine.node().map(|node| node.lost_replicas()).unwrap_or_default();
            if let Some((replica, reason)) = lost.iter().find(|(_, reason)| reason != RETIRED_TEXT) {
                bail!("n{} lost rows of {replica} without a fault: {reason}; {}", machine.number, self.state());
            }
        }
        Ok(())
    }

    /// The node that serves a shard, if any.
    pub fn leader(&self, shard: u32) -> Option<u64> {
        self.leaders.get(shard as usize).and_then(|(node, _)| *node)
    }

    /// The number of data shards.
    pub fn shards(&self) -> u32 {
        self.leaders.len() as u32 - 1
    }

    fn record_leaders(&mut self) {
        let mut now = vec![(None, 0); self.leaders.len()];
        for machine in &self.machines {
            let Some(node) = machine.node() else { continue };
            for running in node.running() {
                let leadership = running.group.leadership();
                if !leadership.serving {
                    continue;
                }
                let (shard, epoch) = (running.group.shard.0 as usize, leadership.epoch.0);
                if self.served.insert((machine.number, shard, epoch)) {
                    let (node, shard) = (NodeId(machine.number), ShardId(shard as u64));
                    self.recorder.record(Body::Serving { node, shard, epoch: Epoch(epoch) });
                }
                if now[shard].1 < epoch {
                    now[shard] = (Some(machine.number), epoch);
                }
            }
        }
        for (shard, (before, now)) in self.leaders.iter_mut().zip(now).enumerate() {
            // A deposed leader may not know yet that it is deposed.
            let now = if now.1 < before.1 { (None, before.1) } else { now };
            if *before == now {
                continue;
            }
            *before = now;
            let (shard, node) = (ShardId(shard as u64), now.0.map(NodeId));
            self.recorder.record(Body::Leader { shard, node, epoch: Epoch(now.1) });
        }
    }

    /// Whether every node runs, and every group has its voters and a serving leader.
    pub fn is_settled(&self, nodes: u64) -> bool {
        let voters = if nodes >= 3 { 3 } else { 1 };
        let up = self.machines.iter().all(|machine| machine.node().is_some_and(|node| node.is_ready()));
        up && (0..self.leaders.len() as u32).all(|shard| {
            let leader = self.leader(shard).and_then(|number| self.machines[number as usize - 1].node());
            leader.is_some_and(|node| {
                let running = node.running().into_iter().find(|running| running.group.shard.0 == shard);
                running.is_some_and(|running| {
                    let replicas = running.group.members().0;
                    // A replica that lost its log stays a voter until the leader learns of the loss.
                    replicas.len() >= voters && replicas.iter().all(|replica| self.runs(*replica))
                })
            })
        })
    }

    fn runs(&self, replica: u64) -> bool {
        let has = |node: Arc<cluster::node::ClusterNode>| {
            node.running().iter().any(|running| u64::from(running.group.replica.0) == replica)
        };
        self.machines.iter().filter_map(|machine| machine.node()).any(has)
    }

    /// Records state hashes. Returns true once all replicas of every data shard are at the same index.
    fn record_hashes(&mut self) -> bool {
        let mut all = true;
        for shard in 1..self.leaders.len() as u32 {
            let mut seen = Vec::new();
            for machine in &self.machines {
                let Some(node) = machine.node() else { continue };
                let status = node.status();
                let Some(one) = status.shards.iter().find(|one| one.shard.0 == shard) else { continue };
                if let (Some(applied), Some(hash)) = (one.applied, one.state_hash) {
                    seen.push((machine.number, applied, hash));
                }
            }
            all &= seen.len() >= self.machines.len().min(3) && seen.windows(2).all(|two| two[0].1 == two[1].1);
            for (node, applied, hash) in seen {
                self.recorder.record(Body::Hash {
                    node: NodeId(node),
                    shard: ShardId(u64::from(shard)),
                    applied: Applied(applied),
                    hash: format!("{hash:016x}"),
                });
            }
        }
        all
    }

    /// The state of the cluster in one line, for error messages.
    fn state(&self) -> String {
        let nodes = self.machines.iter().map(|machine| {
            let ended = machine.ended.lock().clone().unwrap_or_default();
            match machine.node() {
                Some(node) => format!("n{} ready {} {ended}", machine.number, node.is_ready()),
                None => format!("n{} down {ended}", machine.number),
            }
        });
        format!("at {:?}: {}; leaders {:?}", self.sim.elapsed(), nodes.collect::<Vec<_>>().join(", "), self.leaders)
    }
}

/// Runs the clients, phase by phase.
async fn run_clients(
    settings: Settings,
    access: SimAccess,
    recorder: Recorder,
    client_state: Arc<ClientState>,
) -> turmoil::Result {
    let config = WorkloadConfig {
        seed: settings.seed,
        visitors: settings.visitors,
        agents: settings.agents,
        pace: Duration::from_millis(150),
        move_every: Duration::from_millis(700),
        accept_within: settings.seed.is_multiple_of(2).then_some(Duration::from_secs(2)),
        has_bot: settings.has_bot,
        drain_timeout: PHASE_TIMEOUT,
    };
    let until = async |phase: u8| {
        while client_state.phase.load(Ordering::Relaxed) < phase {
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    };
    until(WORK).await;
    let mut workload = RecordedWorkload::start(access, config, recorder);
    let done = async {
        while client_state.phase.load(Ordering::Relaxed) < STOP {
            tokio::time::sleep(Duration::from_millis(20)).await;
            client_state.acks.store(workload.acks(), Ordering::Relaxed);
        }
        workload.stop().await.context("stop")?;
        client_state.acks.store(workload.acks(), Ordering::Relaxed);
        *client_state.people.lock() = workload.people();
        client_state.reached.store(READ, Ordering::Relaxed);
        until(READ).await;
        workload.read_finals().await.context("finals")?;
        client_state.reached.store(DONE, Ordering::Relaxed);
        anyhow::Ok(())
    };
    if let Err(error) = done.await {
        *client_state.error.lock() = Some(format!("{error:#}"));
    }
    std::future::pending().await
}
