//! Begins, advances and ends each kind of fault. `plan` decides when.
//! Invariant: every fault that begins also ends, and one without effect is reported as a dud.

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
use super::stage::Stage;
use crate::history::FaultId;
use crate::lab::clock::Strobing;
use crate::lab::cuts::Flapping;
use crate::lab::delay::{Delaying, Limited};
use crate::lab::net::End;
use crate::lab::shapes::Pair;

/// An active fault.
pub struct ActiveFault {
    pub id: FaultId,
    pub kind: Kind,
    pub until: Instant,
    began: Instant,
    hold: Hold,
}

/// What has to be undone or checked at the end.
enum Hold {
    /// Machines that were killed.
    Down(Vec<u64>),
    /// Machines whose processes are stopped.
    Still(Vec<u64>),
    /// Links that are cut, and the number of packets that cuts had dropped before.
    Cut(Vec<Pair>, u64),
    Flapping(Flapping, u64),
    /// Links that lose packets, and the number of packets lost before.
    Loss(Vec<Pair>, u64),
    Delay(Delaying),
    Bandwidth(Limited),
    Clock(u64),
    Strobe(Strobing),
    /// A machine whose disk is full.
    Full(u64, disks::Full),
    /// A machine whose next sync fails, and the number of syncs that had failed before.
    Eio(u64, u64),
    Slow(u64),
    /// Machines without power.
    Dark(Vec<u64>),
    /// A node that is draining.
    Drained(u64),
    /// A machine whose node was told to end, and the number of its starts before.
    Ending(u64, u64),
    Nothing,
}

/// Begins a fault that lasts, or carries out one that ends by itself. Returns `None` when the fault is already over.
/// # Errors
/// The lab failed, or the cluster was not whole in time.
pub fn begin(stage: &mut Stage, kind: Kind) -> anyhow::Result<Option<ActiveFault>> {
    let lasts = lasts(stage, kind);
    let begun = match kind {
        Kind::Kill | Kind::KillLeader | Kind::KillMinority | Kind::KillMajority | Kind::KillAll => {
            processes::kill(stage, kind, lasts)
        }
        Kind::Stop | Kind::StopLeader => processes::stop(stage, kind, lasts)?,
        Kind::Halves | Kind::IsolateLeader | Kind::OneWay | Kind::Ring | Kind::Bridge | Kind::ClientsCut => {
            links::cut(stage, kind, lasts)?
        }
        Kind::Flapping => links::flap(stage, lasts)?,
        Kind::Loss => links::lose(stage, lasts)?,
        Kind::Delay => links::delay(stage, lasts)?,
        Kind::Bandwidth => links::limit(stage, lasts)?,
        Kind::ClockJump => clocks::jump(stage, lasts)?,
        Kind::ClockStrobe => clocks::strobe(stage, lasts)?,
        Kind::DiskFull => disks::fill(stage, lasts)?,
        Kind::FsyncEio => disks::fail_sync(stage)?,
        Kind::FsyncSlow => disks::slow(stage, lasts)?,
        Kind::PowerLoss | Kind::PowerLossMajority | Kind::PowerLossAll => disks::power_off(stage, kind, lasts)?,
        Kind::Drain => planned::drain(stage, lasts)?,
        Kind::Transfer => planned::transfer(stage)?,
        Kind::Restart => planned::restart(stage)?,
        Kind::Corrupt => return data::corrupt(stage).map(|()| None),
        Kind::Wipe => return data::wipe(stage).map(|()| None),
        Kind::PartsLost => return data::lose_parts(stage).map(|()| None),
        Kind::SlowCopy => return slow_copy::slow_copy(stage).map(|()| None),
        Kind::ZoneLost => return zones::lose_each(stage, lasts).map(|()| None),
        Kind::Join => return planned::join(stage).map(|()| None),
        Kind::Upgrade => return planned::upgrade(stage).map(|()| None),
    };
    let Some((id, hold)) = begun else { return Ok(None) };
    let began = Instant::now();
    Ok(Some(ActiveFault { id, kind, until: began + lasts, began, hold }))
}

/// The nodes that are down and the links that are cut now. A flapping link is never cut for long enough to count.
pub fn outages(stage: &Stage) -> Outages {
    let ids = stage.observer.ids.lock().clone();
    let down = ids.iter().filter_map(|(node, machine)| Some((*node, stage.supervisor.down_since(*machine)?)));
    let node_at = |end: &End| match end {
        End::Node(machine) => stage.observer.id(*machine),
        End::Clients | End::Harness => None,
    };
    let mut outages = Outages { down: down.collect(), ..Outages::default() };
    for fault in &stage.lasting {
        if let Hold::Cut(pairs, _) = &fault.hold {
            let links = pairs.iter().filter_map(|(from, to)| node_at(from).zip(node_at(to)));
            outages.cuts.extend(links.map(|link| (link, fault.began)));
        }
    }
    outages
}

/// The begun fault, or `None` if there was nothing to hit.
type Begun = Option<(FaultId, Hold)>;

/// Draws how long a fault lasts.
fn lasts(stage: &mut Stage, kind: Kind) -> Duration {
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
    let max_ms = (stage.settings.lasts_max.as_millis() as usize).clamp(min_ms + 1, max_ms);
    // A product of two random numbers gives more short faults than long ones.
    let part = stage.dice.below(1_000) * stage.dice.below(1_000);
    Duration::from_millis((min_ms + (max_ms - min_ms) * part / 1_000_000) as u64)
}

impl ActiveFault {
    pub fn manner(&self) -> FaultOverlap {
        self.kind.manner()
    }

    /// Advances the fault while it is active.
    /// # Errors
    /// The lab failed.
    pub fn tick(&mut self, stage: &mut Stage) -> anyhow::Result<()> {
        match &mut self.hold {
            Hold::Full(machine, full) => disks::press(stage, *machine, full, self.began, self.until),
            _ => Ok(()),
        }
    }

    /// Undoes the fault and records its end.
    /// # Errors
    /// The lab failed.
    pub fn end(self, stage: &mut Stage) -> anyhow::Result<()> {
        let id = self.id;
        let dud = match self.hold {
            Hold::Down(machines) => {
                stage.supervisor.release(&machines);
                None
            }
            Hold::Still(machines) => {
                for machine in machines {
                    // An error means that the process has ended in the meantime.
                    let _ = stage.supervisor.signal(machine, "CONT");
                }
                None
            }
            Hold::Cut(pairs, before) => links::heal(stage, &pairs, before)?,
            Hold::Flapping(flapping, before) => {
                flapping.stop()?;
                links::heal(stage, &[], before)?
            }
            Hold::Loss(pairs, before) => links::find(stage, &pairs, before)?,
            Hold::Delay(delaying) => {
                drop(delaying);
                None
            }
            Hold::Bandwidth(limited) => {
                drop(limited);
                None
            }
            Hold::Clock(machine) => clocks::set_right(stage, machine)?,
            Hold::Strobe(strobing) => {
                strobing.stop()?;
                None
            }
            Hold::Full(machine, full) => disks::make_room(stage, machine, full)?,
            Hold::Eio(machine, before) => disks::heal(stage, machine, before)?,
            Hold::Slow(machine) => disks::speed_up(stage, machine)?,
            Hold::Dark(machines) => disks::power_on(stage, &machines)?,
            Hold::Drained(id) => planned::undrain(stage, id)?,
            Hold::Ending(machine, starts) => planned::restarted(stage, machine, starts),
            Hold::Nothing => None,
        };
        stage.ends(id);
        if let Some(why) = dud {
            stage.say(&format!("#{} {} did nothing: {why}", id.0, self.kind.name()));
            stage.duds.push((id, format!("{}: {why}", self.kind.name())));
        }
        Ok(())
    }
}
