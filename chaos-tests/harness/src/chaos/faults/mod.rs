//! Begins, advances and ends each kind of fault. `plan` decides when.
//! Invariant: every fault that begins also ends, and a fault that had no effect is reported.

mod clocks;
mod data;
mod disks;
mod links;
mod planned;
mod processes;
mod slow_copy;
mod zones;

pub use data::{crash_looping, replace_damaged};

use std::time::{Duration, Instant};

use super::fault_kinds::{FaultOverlap, Kind};
use super::health::Outages;
use super::testbed::Testbed;
use crate::history::FaultId;
use crate::lab::clock::StrobeGuard;
use crate::lab::cuts::Flapping;
use crate::lab::delay::{BandwidthGuard, DelayGuard};
use crate::lab::net::Endpoint;
use crate::lab::shapes::Pair;

/// An active fault.
pub struct ActiveFault {
    pub id: FaultId,
    pub kind: Kind,
    pub until: Instant,
    began: Instant,
    state: FaultState,
}

/// The state that is needed to undo or verify a fault when it ends.
enum FaultState {
    /// Machines that were killed.
    Down(Vec<u64>),
    /// Machines whose processes are stopped.
    Frozen(Vec<u64>),
    /// Links that are cut, and the number of packets that cuts had dropped before.
    Cut(Vec<Pair>, u64),
    Flapping(Flapping, u64),
    /// Links that lose packets, and the number of packets lost before.
    Loss(Vec<Pair>, u64),
    Delay(DelayGuard),
    Bandwidth(BandwidthGuard),
    Clock(u64),
    Strobe(StrobeGuard),
    /// A machine whose disk is full.
    Full(u64, disks::Full),
    /// A machine whose next sync fails, and the number of syncs that had failed before.
    Eio(u64, u64),
    Slow(u64),
    /// Machines without power.
    PoweredOff(Vec<u64>),
    /// A node that is draining.
    Drained(u64),
    /// A machine whose node was sent SIGTERM, and its start count before that.
    Terminating(u64, u64),
    Nothing,
}

/// Begins a fault that stays active, or executes one that ends on its own. Returns `None` if the fault is already over.
/// # Errors
/// The lab failed, or the cluster did not settle in time.
pub fn begin(testbed: &mut Testbed, kind: Kind) -> anyhow::Result<Option<ActiveFault>> {
    let duration = pick_duration(testbed, kind);
    let started = match kind {
        Kind::Kill | Kind::KillLeader | Kind::KillMinority | Kind::KillMajority | Kind::KillAll => {
            processes::kill(testbed, kind, duration)
        }
        Kind::Stop | Kind::StopLeader => processes::stop(testbed, kind, duration)?,
        Kind::Halves | Kind::IsolateLeader | Kind::OneWay | Kind::Ring | Kind::Bridge | Kind::ClientsCut => {
            links::cut(testbed, kind, duration)?
        }
        Kind::Flapping => links::flap(testbed, duration)?,
        Kind::Loss => links::lose(testbed, duration)?,
        Kind::Delay => links::delay(testbed, duration)?,
        Kind::Bandwidth => links::limit(testbed, duration)?,
        Kind::ClockJump => clocks::jump(testbed, duration)?,
        Kind::ClockStrobe => clocks::strobe(testbed, duration)?,
        Kind::DiskFull => disks::fill(testbed, duration)?,
        Kind::FsyncEio => disks::fail_sync(testbed)?,
        Kind::FsyncSlow => disks::slow(testbed, duration)?,
        Kind::PowerLoss | Kind::PowerLossMajority | Kind::PowerLossAll => disks::power_off(testbed, kind, duration)?,
        Kind::Drain => planned::drain(testbed, duration)?,
        Kind::Transfer => planned::transfer(testbed)?,
        Kind::Restart => planned::restart(testbed)?,
        Kind::Corrupt => return data::corrupt(testbed).map(|()| None),
        Kind::Wipe => return data::wipe(testbed).map(|()| None),
        Kind::PartsLost => return data::lose_parts(testbed).map(|()| None),
        Kind::SlowCopy => return slow_copy::slow_copy(testbed).map(|()| None),
        Kind::ZoneLost => return zones::lose_each(testbed, duration).map(|()| None),
        Kind::Join => return planned::join(testbed).map(|()| None),
        Kind::Upgrade => return planned::upgrade(testbed).map(|()| None),
    };
    let Some((id, state)) = started else { return Ok(None) };
    let began = Instant::now();
    Ok(Some(ActiveFault { id, kind, until: began + duration, began, state }))
}

/// The nodes that are down and the links that are cut now. A flapping link is never cut for long enough to count.
pub fn outages(testbed: &Testbed) -> Outages {
    let ids = testbed.observer.ids.lock().clone();
    let down = ids.iter().filter_map(|(node, machine)| Some((*node, testbed.supervisor.down_since(*machine)?)));
    let node_at = |end: &Endpoint| match end {
        Endpoint::Node(machine) => testbed.observer.id(*machine),
        Endpoint::Clients | Endpoint::Harness => None,
    };
    let mut outages = Outages { down: down.collect(), ..Outages::default() };
    for fault in &testbed.active_faults {
        if let FaultState::Cut(pairs, _) = &fault.state {
            let links = pairs.iter().filter_map(|(from, to)| node_at(from).zip(node_at(to)));
            outages.cuts.extend(links.map(|link| (link, fault.began)));
        }
    }
    outages
}

/// The fault that was started, or `None` if there was no target.
type Started = Option<(FaultId, FaultState)>;

/// Picks a random duration for a fault.
fn pick_duration(testbed: &mut Testbed, kind: Kind) -> Duration {
    let (min_ms, max_ms) = match kind {
        Kind::Kill | Kind::KillLeader | Kind::KillMinority => (100, 8_000),
        Kind::KillMajority | Kind::KillAll => (100, 4_000),
        Kind::Stop | Kind::StopLeader => (1_000, 60_000),
        Kind::Loss | Kind::Delay | Kind::Bandwidth | Kind::ClockJump | Kind::ClockStrobe | Kind::FsyncSlow => {
            (4_000, 20_000)
        }
        Kind::PowerLoss | Kind::PowerLossMajority | Kind::PowerLossAll => (200, 4_000),
        Kind::DiskFull => (6_000, 12_000),
        Kind::FsyncEio | Kind::Restart => (3_000, 6_000),
        Kind::Transfer => (1_000, 1_001),
        _ => (1_000, 20_000),
    };
    let max_ms = (testbed.settings.fault_duration_max.as_millis() as usize).clamp(min_ms + 1, max_ms);
    // A product of two random numbers gives more short faults than long ones.
    let part = testbed.rng.below(1_000) * testbed.rng.below(1_000);
    Duration::from_millis((min_ms + (max_ms - min_ms) * part / 1_000_000) as u64)
}

impl ActiveFault {
    pub fn overlap(&self) -> FaultOverlap {
        self.kind.overlap()
    }

    /// Advances the fault while it is active.
    /// # Errors
    /// The lab failed.
    pub fn tick(&mut self, testbed: &mut Testbed) -> anyhow::Result<()> {
        match &mut self.state {
            FaultState::Full(machine, full) => {
                disks::reject_writes_when_due(testbed, *machine, full, self.began, self.until)
            }
            _ => Ok(()),
        }
    }

    /// Undoes the fault and records its end.
    /// # Errors
    /// The lab failed.
    pub fn end(self, testbed: &mut Testbed) -> anyhow::Result<()> {
        let id = self.id;
        let no_effect = match self.state {
            FaultState::Down(machines) => {
                testbed.supervisor.release(&machines);
                None
            }
            FaultState::Frozen(machines) => {
                for machine in machines {
                    // An error means that the process has exited in the meantime.
                    let _ = testbed.supervisor.signal(machine, "CONT");
                }
                None
            }
            FaultState::Cut(pairs, before) => links::heal(testbed, &pairs, before)?,
            FaultState::Flapping(flapping, before) => {
                flapping.stop()?;
                links::heal(testbed, &[], before)?
            }
            FaultState::Loss(pairs, before) => links::end_loss(testbed, &pairs, before)?,
            FaultState::Delay(delaying) => {
                drop(delaying);
                None
            }
            FaultState::Bandwidth(limited) => {
                drop(limited);
                None
            }
            FaultState::Clock(machine) => clocks::reset(testbed, machine)?,
            FaultState::Strobe(strobing) => {
                strobing.stop()?;
                None
            }
            FaultState::Full(machine, full) => disks::remove_filler(testbed, machine, full)?,
            FaultState::Eio(machine, before) => disks::heal(testbed, machine, before)?,
            FaultState::Slow(machine) => disks::speed_up(testbed, machine)?,
            FaultState::PoweredOff(machines) => disks::power_on(testbed, &machines)?,
            FaultState::Drained(id) => planned::undrain(testbed, id)?,
            FaultState::Terminating(machine, starts) => planned::restarted(testbed, machine, starts),
            FaultState::Nothing => None,
        };
        testbed.end_fault(id);
        if let Some(why) = no_effect {
            testbed.log(&format!("#{} {} had no effect: {why}", id.0, self.kind.name()));
            testbed.ineffective.push((id, format!("{}: {why}", self.kind.name())));
        }
        Ok(())
    }
}
