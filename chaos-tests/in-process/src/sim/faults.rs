//! Plans the faults of a simulation from its seed, and carries them out.
//! Invariant: a machine loses confirmed data only while the cluster is fully replicated, and every fault ends.

use std::sync::atomic::Ordering;
use std::time::Duration;

use proto::log::command::NodeState;
use proto::testing::failpoints::FailPoint;
use std::sync::Arc;
use storage::MemEngine;

use super::crash_at::ArmedFailPoint;
use super::kinds::Kind;
use super::machine::{self, set_skew};
use super::members::DesiredStates;
use super::node::{PARTS, host};
use super::repairs::Repair;
use super::run::{Settings, World};
use harness::history::{Body, FaultId, NodeId};
use harness::recorded_workload::Rng;

/// Time without new faults at the beginning and at the end.
const FAULT_FREE_PERIOD: Duration = Duration::from_secs(3);

/// A planned fault.
#[derive(Debug, Clone)]
struct PlannedFault {
    at: Duration,
    duration: Duration,
    kind: Kind,
}

/// All planned faults.
pub(super) struct Plan {
    faults: Vec<PlannedFault>,
    ends: Duration,
    rng: Rng,
}

impl Plan {
    pub fn generate(settings: &Settings, now: Duration) -> Plan {
        let mut rng = Rng::new(settings.seed, 7);
        let mut faults = Vec::new();
        let mut at = now + FAULT_FREE_PERIOD;
        let ends = now + settings.faults_for;
        while at + FAULT_FREE_PERIOD < ends {
            // Indexes past the end of the list select extra crashes, because there are many fail points.
            let kind = Kind::ALL.get(rng.below(Kind::ALL.len() + 6)).copied().unwrap_or(Kind::CrashAt);
            let duration = Duration::from_millis(100 + rng.next() % 4_000);
            faults.push(PlannedFault { at, duration, kind });
            // Sometimes the next fault comes during this one, or before the cluster is fully replicated again.
            at += Duration::from_millis(rng.next() % 3_000) + if rng.once_in(3) { Duration::ZERO } else { duration };
        }
        // Data loss is injected only into a fully replicated cluster, which is rare later in a run. So it often goes
        // first.
        if let Some(first) = faults.first_mut().filter(|_| rng.once_in(3)) {
            first.kind = Kind::PartsLost;
        }
        Plan { faults, ends, rng }
    }

    pub fn zone_lost(settings: &Settings, at: Duration, duration: Duration) -> Plan {
        Plan {
            faults: vec![PlannedFault { at, duration, kind: Kind::ZoneLost }],
            ends: at,
            rng: Rng::new(settings.seed, 9),
        }
    }

    /// Plans a crash during the cluster's bootstrap in one of three runs.
    pub fn during_bootstrap(settings: &Settings) -> Plan {
        let mut rng = Rng::new(settings.seed, 8);
        let at = Duration::from_millis(1);
        let crash = PlannedFault { at, duration: Duration::from_millis(4_000), kind: Kind::CrashAt };
        let faults = if rng.once_in(3) { vec![crash] } else { Vec::new() };
        Plan { faults, ends: at, rng }
    }
}

/// An active fault.
struct ActiveFault {
    id: FaultId,
    until: Duration,
    kind: Kind,
    nodes: Vec<u64>,
    armed: Option<ArmedFailPoint>,
    /// For flapping: when the links change next.
    flaps_at: Duration,
    is_cut: bool,
}

/// Carries out the plan.
pub(super) struct Faults {
    plan: Plan,
    active: Vec<ActiveFault>,
    last: u64,
    /// Machines that are down.
    down: Vec<u64>,
    /// Machines whose node is draining.
    drained: Vec<(u64, proto::ids::NodeId)>,
    desired: DesiredStates,
    repair: Option<Repair>,
}

impl Faults {
    /// `last` is the number of the most recent fault before this plan.
    pub fn new(mut plan: Plan, last: u64) -> Faults {
        plan.faults.reverse();
        let (active, down, drained) = (Vec::new(), Vec::new(), Vec::new());
        Faults { plan, active, last, down, drained, desired: DesiredStates::default(), repair: None }
    }

    pub fn last(&self) -> u64 {
        self.last
    }

    /// Whether all faults are over and healed.
    pub fn all_healed(&self, now: Duration) -> bool {
        let is_all_done = self.plan.faults.is_empty() && self.active.is_empty() && self.plan.ends.is_zero();
        is_all_done && self.repair.is_none() && self.desired.is_settled(now)
    }

    /// Carries out everything that is due.
    pub fn act(&mut self, world: &mut World) {
        let now = world.sim.elapsed();
        self.crash_at_fail_points(world);
        self.restart_failed(world);
        self.desired.reconcile(world);
        self.flap(world, now);
        self.follow_repair(world);
        for number in (0..self.active.len()).rev() {
            if self.active[number].until <= now {
                let finished = self.active.remove(number);
                self.heal(world, finished);
            }
        }
        while self.plan.faults.last().is_some_and(|next| next.at <= now) {
            let Some(next) = self.plan.faults.pop() else { break };
            self.begin(world, &next);
        }
        if self.plan.faults.is_empty() && self.active.is_empty() && now >= self.plan.ends {
            self.plan.ends = Duration::ZERO;
        }
    }

    fn begin(&mut self, world: &mut World, next: &PlannedFault) {
        let now = world.sim.elapsed();
        if next.kind == Kind::CrashAt {
            // Fail points that are rarely reached get more time.
            return self.arm(world, now + next.duration * 3);
        }
        let Some(nodes) = self.choose(world, next.kind) else { return };
        let id = self.record_fault(world, next.kind, &nodes, String::new());
        for &node in &nodes {
            self.inject(world, next.kind, node, &nodes);
        }
        let until = now + next.duration;
        self.active.push(ActiveFault { id, until, kind: next.kind, nodes, armed: None, flaps_at: now, is_cut: true });
    }

    fn record_fault(&mut self, world: &World, kind: Kind, nodes: &[u64], note: String) -> FaultId {
        self.last += 1;
        let fault = FaultId(self.last);
        tracing::info!(kind = kind.name(), ?nodes, note, "fault");
        let nodes = nodes.iter().copied().map(NodeId).collect();
        world.recorder.record(Body::Fault { fault, kind: kind.name().to_owned(), nodes, note });
        fault
    }

    /// Arms a crash at a random fail point. It stays armed until `until`.
    fn arm(&mut self, world: &World, until: Duration) {
        let point = FailPoint::ALL[self.plan.rng.below(FailPoint::ALL.len())];
        let times = [1, 1, 2, 5, 40][self.plan.rng.below(5)];
        let armed = Some(ArmedFailPoint::at(point, times, &world.machines, world.machines.len() as u64));
        let (id, nodes) = (FaultId(0), Vec::new());
        self.active.push(ActiveFault { id, until, kind: Kind::CrashAt, nodes, armed, flaps_at: until, is_cut: false });
    }

    /// Handles machines that reached an armed fail point. From now on they count as crashed for a while.
    fn crash_at_fail_points(&mut self, world: &mut World) {
        for at in 0..self.active.len() {
            let Some((point, node)) =
                self.active[at].armed.as_ref().and_then(|armed| Some((armed.point, armed.hit()?)))
            else {
                continue;
            };
            self.active[at].armed = None;
            let id = self.record_fault(world, Kind::CrashAt, &[node], point.name().to_owned());
            let duration = Duration::from_millis(50 + machine::random() % 3_000);
            let fault = &mut self.active[at];
            (fault.id, fault.nodes, fault.until) = (id, vec![node], world.sim.elapsed() + duration);
            let mode = if machine::random().is_multiple_of(2) { Crash::Kill } else { Crash::Power };
            self.crash(world, node, mode);
            each_link(world, &[node], |world, a, b| world.sim.repair(a, b));
            world.sim.repair("clients", host(node));
        }
    }

    /// The nodes that a fault hits, or `None` if it cannot happen now.
    fn choose(&mut self, world: &World, kind: Kind) -> Option<Vec<u64>> {
        let all: Vec<u64> = world.machines.iter().map(|machine| machine.number).collect();
        let up: Vec<u64> = all.iter().copied().filter(|node| !self.down.contains(node)).collect();
        let majority = all.len() / 2 + 1;
        let rng = &mut self.plan.rng;
        let shard = rng.below(3) as u32;
        let one = *up.get(rng.below(up.len()))?;
        let leader = world.leader(shard).filter(|node| up.contains(node)).unwrap_or(one);
        let mut rotated = up.clone();
        rotated.rotate_left(rng.below(up.len().max(1)));
        Some(match kind {
            Kind::KillOne | Kind::PowerOne | Kind::TornWrite | Kind::FsyncFails | Kind::DiskFull => {
                vec![if rng.once_in(2) { one } else { leader }]
            }
            Kind::KillLeader | Kind::IsolateLeader | Kind::Transfer => vec![leader],
            Kind::KillMajority | Kind::PowerMajority => rotated.into_iter().take(majority).collect(),
            Kind::KillAll | Kind::PowerAll | Kind::Ring => up,
            // Only a minority may lack confirmed data, so the machine that lost data last must have been replaced
            // everywhere.
            Kind::WalLost | Kind::Wipe | Kind::SlowCopy | Kind::PartsLost
                if self.down.is_empty()
                    && self.repair.is_none()
                    && self.active.is_empty()
                    && self.desired.is_settled(world.sim.elapsed())
                    && world.is_settled(all.len() as u64) =>
            {
                vec![one]
            }
            Kind::WalLost | Kind::Wipe | Kind::SlowCopy | Kind::PartsLost | Kind::CrashAt => return None,
            Kind::ZoneLost => {
                let zone_of = |node: u64| world.machines[node as usize - 1].zone();
                all.into_iter().filter(|node| zone_of(*node) == zone_of(one)).collect()
            }
            Kind::Halves => rotated.into_iter().take(all.len() / 2).collect(),
            Kind::Isolate
            | Kind::OneWay
            | Kind::Flapping
            | Kind::Stall
            | Kind::ClientsCut
            | Kind::ClockJump
            | Kind::Drain => {
                vec![one]
            }
            Kind::Loss | Kind::Slow => all,
        })
    }

    fn inject(&mut self, world: &mut World, kind: Kind, node: u64, nodes: &[u64]) {
        let machine = world.machines[node as usize - 1].clone();
        match kind {
            Kind::KillOne | Kind::KillLeader | Kind::KillMajority | Kind::KillAll | Kind::ZoneLost => {
                self.crash(world, node, Crash::Kill)
            }
            Kind::PowerOne | Kind::PowerMajority | Kind::PowerAll => self.crash(world, node, Crash::Power),
            Kind::WalLost | Kind::Wipe | Kind::SlowCopy | Kind::PartsLost => self.lose_data(world, kind, node),
            Kind::Drain => {
                if let Some(cluster) = machine.node() {
                    self.drained.push((node, cluster.me));
                    self.desired.set_desired(cluster.me, NodeState::Draining);
                }
            }
            Kind::CrashAt => {}
            Kind::TornWrite => machine.engine().tear_after(machine::random() % 4),
            Kind::FsyncFails => machine.engine().fail_next_sync(),
            Kind::DiskFull => {
                let bytes = machine.engine().bytes();
                machine.engine().set_capacity(bytes + 2_000);
            }
            Kind::ClockJump => {
                let ms = (machine::random() % 7_200_000) as i64 - 3_600_000;
                if let Some(runtime) = machine.runtime() {
                    set_skew(runtime.id(), ms);
                }
            }
            Kind::Loss if node == 1 => world.sim.set_fail_rate(0.01),
            Kind::Slow if node == 1 => world.sim.set_max_message_latency(Duration::from_millis(150)),
            Kind::Loss | Kind::Slow => {}
            Kind::ClientsCut => world.sim.partition("clients", host(node)),
            Kind::Transfer => {
                if let (Some(cluster), Some(runtime)) = (machine.node(), machine.runtime()) {
                    let _entered = runtime.enter();
                    let others = world.machines.iter().filter(|one| one.number != node).filter_map(|one| one.node());
                    let to = others.map(|other| other.me).max().unwrap_or(cluster.me);
                    let shard = proto::ids::ShardId(1 + (machine::random() % 2) as u32);
                    let requester = cluster.clone();
                    cluster.spawn(async move {
                        // A refused transfer has no effect.
                        let _ = requester.transfer(shard, to).await;
                    });
                }
            }
            Kind::Ring => {
                // Each node loses its link to the next one. With five nodes, each still reaches a majority.
                // With three, only one link is cut.
                let count = world.machines.len() as u64;
                let to = node % count + 1;
                if count > 3 || node == 1 {
                    world.sim.partition(host(node), host(to));
                }
            }
            Kind::Isolate | Kind::IsolateLeader | Kind::Halves | Kind::Flapping => cut(world, node, nodes, Cut::Both),
            Kind::OneWay => cut(world, node, nodes, Cut::From),
            Kind::Stall => cut(world, node, nodes, Cut::Hold),
        }
    }

    fn lose_data(&mut self, world: &mut World, kind: Kind, node: u64) {
        let machine = world.machines[node as usize - 1].clone();
        let Some(id) = machine.node().map(|node| node.me) else { return };
        match kind {
            Kind::Wipe => self.replace(world, node, id),
            Kind::PartsLost => {
                self.crash(world, node, Crash::Kill);
                // Delete one part of the data directory, or a random subset. Deleting all parts would be a wipe.
                let rng = &mut self.plan.rng;
                let (one, any) = (1 << rng.below(PARTS.len()), 1 + rng.below((1 << PARTS.len()) - 2));
                let lost = machine.lose_parts(if rng.once_in(2) { one } else { any });
                self.repair = Some(Repair::Start { machine: node, id, lost });
            }
            _ => {
                self.repair = (kind == Kind::SlowCopy).then(|| Repair::slow_copy(world));
                self.crash(world, node, Crash::Log);
            }
        }
    }

    /// Empties a machine, and removes its node from the cluster.
    fn replace(&mut self, world: &mut World, machine: u64, id: proto::ids::NodeId) {
        self.crash(world, machine, Crash::All);
        self.desired.set_desired(id, NodeState::Leaving);
    }

    fn follow_repair(&mut self, world: &mut World) {
        match self.repair.take() {
            Some(Repair::Start { machine, id, .. })
                if !self.down.contains(&machine) && Repair::is_refused(world, machine) =>
            {
                self.replace(world, machine, id);
                self.restart(world, machine);
            }
            repair => self.repair = repair.and_then(|mut repair| (!repair.advance(world)).then_some(repair)),
        }
    }

    fn heal(&mut self, world: &mut World, finished: ActiveFault) {
        for &node in &finished.nodes {
            let machine = world.machines[node as usize - 1].clone();
            match finished.kind {
                Kind::Loss => world.sim.set_fail_rate(0.0),
                Kind::Slow => world.sim.set_max_message_latency(Duration::from_millis(6)),
                Kind::ClientsCut => world.sim.repair("clients", host(node)),
                Kind::DiskFull => machine.engine().set_capacity(None),
                Kind::Drain => {
                    for (_, drained) in self.drained.extract_if(.., |(number, _)| *number == node) {
                        self.desired.set_desired(drained, NodeState::Active);
                    }
                }
                _ => {}
            }
        }
        match finished.kind {
            Kind::Stall => each_link(world, &finished.nodes, |world, a, b| world.sim.release(a, b)),
            Kind::Isolate
            | Kind::IsolateLeader
            | Kind::Halves
            | Kind::Flapping
            | Kind::OneWay
            | Kind::Ring
            | Kind::Loss => each_link(world, &finished.nodes, |world, a, b| world.sim.repair(a, b)),
            _ => {}
        }
        for &node in &finished.nodes {
            if self.down.contains(&node) {
                self.restart(world, node);
            }
        }
        if finished.id != FaultId(0) {
            world.recorder.record(Body::Healed { fault: finished.id });
        }
    }

    /// Restarts machines whose process ended because the disk failed, like a service manager.
    fn restart_failed(&mut self, world: &mut World) {
        for machine in world.machines.clone() {
            if machine.has_failed.load(Ordering::Relaxed) && !self.down.contains(&machine.number) {
                self.crash(world, machine.number, Crash::Power);
                let is_still_faulted = self
                    .active
                    .iter()
                    .any(|fault| fault.nodes.contains(&machine.number) && fault.kind != Kind::Transfer);
                if !is_still_faulted {
                    self.restart(world, machine.number);
                }
            }
        }
    }

    fn crash(&mut self, world: &mut World, node: u64, mode: Crash) {
        if self.down.contains(&node) {
            return;
        }
        let machine = world.machines[node as usize - 1].clone();
        let before = machine.engine();
        let mut choose = |count: usize| (machine::random() % (count as u64 + 1)) as usize;
        let after: Arc<MemEngine> = match mode {
            Crash::Kill => before.restart_killed(&mut choose),
            Crash::Power => before.restart_with(&mut choose),
            Crash::Log => {
                let after = before.restart_with(&mut choose);
                after.wipe_rows();
                machine.has_lost_rows.store(true, Ordering::Relaxed);
                after
            }
            Crash::All => MemEngine::new(),
        };
        world.sim.crash(host(node));
        machine.set_engine(after);
        if matches!(mode, Crash::All) {
            machine.wipe();
        }
        self.down.push(node);
    }

    fn restart(&mut self, world: &mut World, node: u64) {
        // The machine may be down because of another fault too.
        self.down.retain(|one| *one != node);
        world.sim.bounce(host(node));
    }

    fn flap(&mut self, world: &mut World, now: Duration) {
        for fault in &mut self.active {
            if fault.kind == Kind::Flapping && fault.flaps_at <= now {
                fault.flaps_at = now + Duration::from_millis(100 + machine::random() % 500);
                fault.is_cut = !fault.is_cut;
                let cut = fault.is_cut;
                each_link(
                    world,
                    &fault.nodes,
                    |world, a, b| {
                        if cut { world.sim.partition(a, b) } else { world.sim.repair(a, b) }
                    },
                );
            }
        }
    }
}

enum Crash {
    /// `kill -9`: the operating system keeps everything that was written.
    Kill,
    /// A power cut: what was not synced may be lost.
    Power,
    /// A power cut after which the write-ahead log is gone too.
    Log,
    /// The disk is empty afterwards.
    All,
}

#[derive(Clone, Copy)]
enum Cut {
    Both,
    From,
    Hold,
}

fn cut(world: &mut World, node: u64, nodes: &[u64], mode: Cut) {
    let others: Vec<u64> = world.machines.iter().map(|one| one.number).filter(|one| !nodes.contains(one)).collect();
    for other in others {
        let (a, b) = (host(node), host(other));
        match mode {
            Cut::Both => world.sim.partition(a, b),
            Cut::From => world.sim.partition_oneway(a, b),
            Cut::Hold => world.sim.hold(a, b),
        }
    }
}

/// Calls `act` for every link of these nodes.
fn each_link(world: &mut World, nodes: &[u64], mut act: impl FnMut(&mut World, String, String)) {
    let all: Vec<u64> = world.machines.iter().map(|one| one.number).collect();
    for &node in nodes {
        for &other in &all {
            if node != other {
                act(world, host(node), host(other));
            }
        }
    }
}
