//! Replaces the disks of three machines in turn, as an orchestrator that only checks readiness does.
//! Invariant: when a replacement is ready, no group has a voter on a lost disk.

use std::time::Duration;

use anyhow::{Context, ensure};
use proto::log::command::NodeState;

use super::machine::random;
use super::members::DesiredStates;
use super::node::{Machine, host};
use super::run::World;
use harness::history::{Body, FaultId, NodeId};

const REPLACEMENTS: u64 = 3;
/// Far less than the time after which an unreachable node is dead.
const TIMEOUT: Duration = Duration::from_secs(40);

impl World {
    /// Replaces the disks, and only then removes the old nodes. Returns the number of the last fault.
    pub fn replace_disks(&mut self, last_fault: u64) -> anyhow::Result<u64> {
        self.until("every node is ready", TIMEOUT, |world| world.machines.iter().all(|machine| is_ready(machine)))?;
        let count = self.machines.len() as u64;
        let first = random() % count;
        let mut desired = DesiredStates::default();
        for turn in 1..=REPLACEMENTS {
            let machine = self.machines[((first + turn) % count) as usize].clone();
            let old = machine.node().context("a node has stopped")?.me;
            self.replace_disk(&machine, FaultId(last_fault + turn))?;
            ensure!(!self.has_vote(old), "the replacement of {old} is ready, but {old} still has a vote");
            desired.set_desired(old, NodeState::Leaving);
        }
        self.until("the old nodes are removed", TIMEOUT, |world| {
            desired.reconcile(world);
            desired.is_settled(world.sim.elapsed()) && world.is_settled(count)
        })?;
        Ok(last_fault + REPLACEMENTS)
    }

    fn replace_disk(&mut self, machine: &Machine, fault: FaultId) -> anyhow::Result<()> {
        let nodes = vec![NodeId(machine.number)];
        self.recorder.record(Body::Fault { fault, kind: "disk-replaced".to_owned(), nodes, note: String::new() });
        self.sim.crash(host(machine.number));
        machine.wipe();
        self.sim.bounce(host(machine.number));
        if random().is_multiple_of(2) {
            self.until("the replacement joins", TIMEOUT, |_| machine.node().is_some())?;
            for _ in 0..random() % 1_000 {
                self.step()?;
            }
            let engine = machine.engine().restart();
            self.sim.crash(host(machine.number));
            machine.set_engine(engine);
            self.sim.bounce(host(machine.number));
        }
        self.until("the replacement is ready", TIMEOUT, |_| is_ready(machine))?;
        self.recorder.record(Body::Healed { fault });
        Ok(())
    }

    /// Whether the leader of any group counts on a node's vote.
    fn has_vote(&self, node: proto::ids::NodeId) -> bool {
        let replicas = self.machines.iter().filter_map(|machine| machine.node()).flat_map(|one| one.running());
        replicas.filter(|running| running.group.leadership().serving).any(|running| {
            let (voters, members) = running.group.members();
            voters.iter().any(|id| members[id] == node)
        })
    }
}

/// The conditions of `/health/ready`.
fn is_ready(machine: &Machine) -> bool {
    let Some((node, runtime)) = machine.node().zip(machine.runtime()) else { return false };
    let _entered = runtime.enter();
    node.can_reach_any_shard() && node.has_caught_up()
}
