//! Disk faults: full, failing or slow disks, and power failures. `data` damages files.

use std::path::PathBuf;
use std::time::{Duration, Instant};

use anyhow::Context;

use super::{FaultState, Started};
use crate::chaos::fault_kinds::Kind;
use crate::chaos::testbed::Testbed;
use crate::lab::disk::PowerDisk;
use crate::lab::preload::{DiskFaults, FOREVER, WriteError};

/// The state of a full disk.
pub struct Full {
    filler: Option<PathBuf>,
    /// The numbers of rejected writes and of process exits before the fault.
    refused: u64,
    exits: usize,
    rejects_writes: bool,
}

fn faults(testbed: &mut Testbed, machine: u64) -> anyhow::Result<&DiskFaults> {
    testbed.machine(machine).faults.as_ref().context("disk faults need their library")
}

/// Fills a machine's disk.
pub fn fill(testbed: &mut Testbed, duration: Duration) -> anyhow::Result<Started> {
    let victim = testbed.any();
    let disk = testbed.machine(victim).disk.as_ref().filter(|disk| disk.can_be_filled());
    let filler = disk.map(|disk| disk.path().join("filler"));
    let refused = faults(testbed, victim)?.counts()?.writes_failed;
    let exits = exit_count(testbed, victim);
    let note = format!("disk full for {} ms", duration.as_millis());
    let id = testbed.begin_fault(Kind::DiskFull.name(), &[victim], note);
    testbed.allow_exit(victim);
    if let Some(filler) = &filler {
        allocate_free_space(filler).context("fill a disk")?;
    }
    Ok(Some((id, FaultState::Full(victim, Full { filler, refused, exits, rejects_writes: false }))))
}

/// Allocates all free blocks without writing to them, in progressively smaller pieces.
fn allocate_free_space(filler: &PathBuf) -> anyhow::Result<()> {
    let file = std::fs::File::create(filler)?;
    let mut end = 0_u64;
    for power in (12..32).rev() {
        let piece = 1_u64 << power;
        let range = |from: u64| ["--offset".to_owned(), from.to_string(), "--length".to_owned(), piece.to_string()];
        loop {
            let taken = std::process::Command::new("fallocate").args(range(end)).arg(filler).output()?;
            if !taken.status.success() {
                break;
            }
            end += piece;
        }
    }
    file.sync_all()?;
    Ok(())
}

fn exit_count(testbed: &Testbed, machine: u64) -> usize {
    testbed.supervisor.exits().iter().filter(|end| end.machine == machine).count()
}

/// Rejects all writes once half of the fault's time has passed. RocksDB preallocates its logs, so a node may otherwise
/// keep running on a full disk for a long time.
pub fn reject_writes_when_due(
    testbed: &mut Testbed,
    machine: u64,
    full: &mut Full,
    began: Instant,
    until: Instant,
) -> anyhow::Result<()> {
    let is_time = began.elapsed() > until.duration_since(began) / 2;
    if is_time && !full.rejects_writes && exit_count(testbed, machine) == full.exits {
        faults(testbed, machine)?.fail_writes(FOREVER, WriteError::Full)?;
        full.rejects_writes = true;
    }
    Ok(())
}

pub fn remove_filler(testbed: &mut Testbed, machine: u64, full: Full) -> anyhow::Result<Option<String>> {
    if let Some(filler) = &full.filler {
        std::fs::remove_file(filler).context("make room on a disk")?;
        // Otherwise a power failure right afterwards would restore the file, and the disk would stay full forever.
        let dir = filler.parent().context("the filler file has no parent directory")?;
        std::fs::File::open(dir).and_then(|dir| dir.sync_all()).context("sync the removal of the filler file")?;
    }
    let refused = faults(testbed, machine)?.counts()?.writes_failed - full.refused;
    faults(testbed, machine)?.heal()?;
    testbed.forbid_exit(machine);
    let exited = exit_count(testbed, machine) - full.exits;
    testbed.log(&format!(
        "machine {machine} has free space again: it exited {exited} times, and {refused} writes were rejected"
    ));
    Ok((exited == 0 && refused == 0).then(|| "no write was refused".to_owned()))
}

/// Makes the next sync of a machine fail.
pub fn fail_sync(testbed: &mut Testbed) -> anyhow::Result<Started> {
    let victim = if testbed.rng.once_in(2) { testbed.any() } else { testbed.leader() };
    let before = faults(testbed, victim)?.counts()?.syncs_failed;
    let id = testbed.begin_fault(Kind::FsyncEio.name(), &[victim], "the next sync fails with EIO".to_owned());
    testbed.allow_exit(victim);
    faults(testbed, victim)?.fail_syncs(1)?;
    Ok(Some((id, FaultState::Eio(victim, before))))
}

pub fn heal(testbed: &mut Testbed, machine: u64, before: u64) -> anyhow::Result<Option<String>> {
    faults(testbed, machine)?.heal()?;
    testbed.forbid_exit(machine);
    let failed = faults(testbed, machine)?.counts()?.syncs_failed - before;
    Ok((failed == 0).then(|| "no sync failed".to_owned()))
}

pub fn slow(testbed: &mut Testbed, duration: Duration) -> anyhow::Result<Started> {
    let victim = if testbed.rng.once_in(2) { testbed.any() } else { testbed.leader() };
    let slow_ms = [10, 50, 200, 500, 1_000][testbed.rng.below(5)];
    let note = format!("each sync takes {slow_ms} ms longer, for {} ms", duration.as_millis());
    let id = testbed.begin_fault(Kind::FsyncSlow.name(), &[victim], note);
    faults(testbed, victim)?.delay_syncs(Duration::from_millis(slow_ms))?;
    Ok(Some((id, FaultState::Slow(victim))))
}

pub fn speed_up(testbed: &mut Testbed, machine: u64) -> anyhow::Result<Option<String>> {
    faults(testbed, machine)?.delay_syncs(Duration::ZERO)?;
    Ok(None)
}

/// Cuts the power of one machine, a majority, or all.
pub fn power_off(testbed: &mut Testbed, kind: Kind, duration: Duration) -> anyhow::Result<Started> {
    let victims = match kind {
        Kind::PowerLossMajority => testbed.shuffled()[..testbed.settings.nodes as usize / 2 + 1].to_vec(),
        Kind::PowerLossAll => testbed.numbers(),
        _ => vec![testbed.any()],
    };
    let id = testbed.begin_fault(kind.name(), &victims, format!("power off for {} ms", duration.as_millis()));
    for victim in &victims {
        testbed.allow_exit(*victim);
        testbed.machine(*victim).disk.as_mut().context("power losses need disks")?.power_off()?;
    }
    testbed.supervisor.kill(&victims);
    Ok(Some((id, FaultState::PoweredOff(victims))))
}

pub fn power_on(testbed: &mut Testbed, machines: &[u64]) -> anyhow::Result<Option<String>> {
    for machine in machines {
        testbed.machine(*machine).disk.as_mut().map_or(Ok(()), PowerDisk::power_on)?;
        testbed.forbid_exit(*machine);
    }
    testbed.supervisor.release(machines);
    Ok(None)
}
