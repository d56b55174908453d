//! Destroys data on one machine by damaging or deleting files or wiping the disk, and then replaces the machine as an
//! operator would.
//! Invariant: at most one machine lacks data that it once acknowledged. The cluster settles before another machine
//! loses data.

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use anyhow::Context;

use crate::chaos::fault_kinds::Kind;
use crate::chaos::supervisor::Exit;
use crate::chaos::testbed::{SETTLE_TIMEOUT, Testbed};
use crate::lab::corrupt::{self, DamageKind};

/// A node with damaged files must serve again within this time, or it is replaced.
const RECOVERY_TIMEOUT: Duration = Duration::from_secs(60);
/// It must also keep serving for this long, because damage may only show after the start.
const STABLE_FOR: Duration = Duration::from_secs(3);
/// The node is replaced after this many consecutive exits.
const EXITS_MAX: usize = 3;
/// A node whose last exit was longer ago than this has recovered.
const FAILURE_TIMEOUT: Duration = Duration::from_secs(10);
/// The cluster must remove a lost node within this time.
const REMOVAL_TIMEOUT: Duration = Duration::from_secs(120);
/// The parts of a data directory. A node must refuse to start without any of the last `REQUIRED_PARTS`.
const PARTS: [&str; 6] = ["db", "version", "search", "watermarks", "identity", "tls"];
const REQUIRED_PARTS: usize = 3;

/// Picks the machine that may lose data now: the one with damaged files, or a random one.
fn victim(testbed: &mut Testbed) -> u64 {
    let any = testbed.any();
    testbed.machines.iter().find(|machine| machine.is_damaged).map_or(any, |machine| machine.number)
}

/// Damages a file of a killed machine and starts it. If the node does not recover, the machine is replaced.
pub fn corrupt(testbed: &mut Testbed) -> anyhow::Result<()> {
    let numbers = testbed.numbers();
    testbed.wait_settled(&numbers, SETTLE_TIMEOUT).context("before files are damaged")?;
    let victim = victim(testbed);
    let seed = testbed.rng.next();
    testbed.supervisor.kill(&[victim]);
    let kinds = [
        corrupt::Kind::Wal,
        corrupt::Kind::Sst,
        corrupt::Kind::Manifest,
        corrupt::Kind::Current,
        corrupt::Kind::Watermarks,
    ];
    let first = testbed.rng.below(kinds.len());
    let damage_kinds = [DamageKind::FlipBit, DamageKind::Truncate, DamageKind::Delete, DamageKind::RecordType];
    let damage_kind = damage_kinds[testbed.rng.below(damage_kinds.len())];
    let data_dir = testbed.machine(victim).data_dir.clone();
    // A new node has no SST files yet, so another kind of file is damaged.
    let damage = (0..kinds.len()).find_map(|step| {
        let kind = kinds[(first + step) % kinds.len()];
        corrupt::corrupt(&data_dir, kind, damage_kind, seed).ok()
    });
    let damage = damage.context("a node has no files to damage")?;
    let file = damage.file.strip_prefix(&data_dir).unwrap_or(&damage.file).display().to_string();
    let note = format!("{file}: {damage_kind:?} at {} of {} bytes", damage.offset, damage.length);
    let id = testbed.begin_fault(Kind::Corrupt.name(), &[victim], note.clone());
    testbed.machine(victim).is_damaged = true;
    // Exits are allowed until the machine is wiped, because some damage shows late.
    testbed.allow_exit(victim);
    let recovered = restart(testbed, victim);
    testbed.stop.check()?;
    match recovered {
        Ok(true) => testbed.remark(format!("#{} {note}: machine {victim} came back by itself", id.0)),
        Ok(false) => {
            let last_error = testbed.machine(victim).last_error();
            testbed.remark(format!(
                "#{} {note}: machine {victim} does not start and is replaced; last error: {last_error}",
                id.0
            ));
            replace(testbed, victim)?;
        }
        Err(_) => {
            let reason = testbed.observer.unsettled_reason(&numbers).unwrap_or_default();
            let last_error = testbed.machine(victim).last_error();
            testbed.add_violation(format!(
                "#{} {note}: machine {victim} neither serves nor exits within {RECOVERY_TIMEOUT:?}: {reason}; last error: {last_error}", id.0
            ));
            replace(testbed, victim)?;
        }
    }
    testbed.end_fault(id);
    Ok(())
}

/// Deletes some parts of a killed machine's data directory and restarts it.
/// The node must heal, or refuse to start if it cannot know what it lost.
pub fn lose_parts(testbed: &mut Testbed) -> anyhow::Result<()> {
    let numbers = testbed.numbers();
    testbed.wait_settled(&numbers, SETTLE_TIMEOUT).context("before parts are deleted")?;
    let victim = victim(testbed);
    // Most subsets contain a required part, so half of the faults choose among the others.
    let count = if testbed.rng.once_in(2) { PARTS.len() } else { PARTS.len() - REQUIRED_PARTS };
    let subset = 1 + testbed.rng.below((1 << count) - 1);
    let lost: Vec<&str> = (0..count).filter(|bit| subset >> bit & 1 == 1).map(|bit| PARTS[bit]).collect();
    let id = testbed.begin_fault(Kind::PartsLost.name(), &[victim], format!("deletes {}", lost.join(", ")));
    let replicas = replicas_on(testbed, victim);
    testbed.supervisor.kill(&[victim]);
    let dir = testbed.machine(victim).data_dir.clone();
    for path in lost.iter().map(|part| dir.join(part)).filter(|path| path.exists()) {
        if path.is_dir() { std::fs::remove_dir_all(path) } else { std::fs::remove_file(path) }?;
    }
    let what = format!("#{} machine {victim} without {}", id.0, lost.join(", "));
    // An empty directory looks like a new node, so the founder would create a second cluster in it.
    if PARTS.iter().all(|part| !dir.join(part).exists()) {
        testbed.remark(format!("{what} is wiped"));
        replace(testbed, victim)?;
    } else if !restart_without(testbed, victim, &lost, &what)? {
        replace(testbed, victim)?;
    } else if lost.contains(&"db") && !replicas_on(testbed, victim).is_disjoint(&replicas) {
        testbed.add_violation(format!("{what} votes under the ID of a replica whose log it has lost"));
    }
    testbed.end_fault(id);
    Ok(())
}

/// Starts a machine that has lost these parts, and checks how its node reacts. Returns whether it has healed.
fn restart_without(testbed: &mut Testbed, victim: u64, lost: &[&str], what: &str) -> anyhow::Result<bool> {
    let must_refuse = lost.iter().any(|part| PARTS[PARTS.len() - REQUIRED_PARTS..].contains(part));
    if must_refuse {
        testbed.allow_exit(victim);
    }
    let log = testbed.machine(victim).log.clone();
    let log_bytes = std::fs::metadata(&log)?.len() as usize;
    let is_back = restart(testbed, victim).ok();
    testbed.stop.check()?;
    let refusals = String::from_utf8_lossy(&std::fs::read(&log)?[log_bytes..]).matches("empty directory").count();
    let last_error = testbed.machine(victim).last_error();
    match (is_back, must_refuse) {
        (Some(true), false) => testbed.remark(format!("{what} healed")),
        (Some(false), true) if refusals >= EXITS_MAX => {
            testbed.remark(format!("{what} refused to start: {last_error}"))
        }
        (Some(false), _) if testbed.machine(victim).is_damaged => {
            testbed.remark(format!("{what} is damaged: {last_error}"))
        }
        (_, true) => testbed.add_violation(format!("{what} did not refuse to start; its log ends with: {last_error}")),
        (_, false) => testbed.add_violation(format!("{what} did not heal; its log ends with: {last_error}")),
    }
    Ok(is_back == Some(true) && !must_refuse)
}

/// The IDs of a machine's replicas, according to their leaders.
fn replicas_on(testbed: &Testbed, machine: u64) -> BTreeSet<u64> {
    let node = testbed.observer.id(machine);
    let replicas = testbed.observer.led().into_values().flat_map(|led| led.view.replicas);
    replicas.filter(|one| Some(one.node) == node).map(|one| one.replica).collect()
}

/// Starts a killed machine. Returns true once the cluster has settled, and false if the node keeps exiting.
fn restart(testbed: &mut Testbed, victim: u64) -> anyhow::Result<bool> {
    let numbers = testbed.numbers();
    let exits_before = testbed.supervisor.exits().len();
    testbed.observer.clear_views();
    testbed.supervisor.release(&[victim]);
    let exits = |testbed: &Testbed| {
        testbed.supervisor.exits()[exits_before..].iter().filter(|exit| exit.machine == victim).count()
    };
    let mut since = Instant::now();
    testbed.until("the damaged node recovers or keeps exiting", RECOVERY_TIMEOUT, |testbed| {
        if exits(testbed) >= EXITS_MAX {
            return Some(false);
        }
        if !testbed.is_ready(victim) || testbed.observer.unsettled_reason(&numbers).is_some() {
            since = Instant::now();
        }
        (since.elapsed() >= STABLE_FOR).then_some(true)
    })
}

/// Returns the machine whose damage showed late: its node recovered at first, but keeps exiting with an error.
pub fn crash_looping(testbed: &Testbed) -> Option<u64> {
    let damaged = testbed.machines.iter().find(|machine| machine.is_damaged)?.number;
    keeps_failing(&testbed.supervisor.exits(), damaged, Instant::now()).then_some(damaged)
}

fn keeps_failing(exits: &[Exit], machine: u64, now: Instant) -> bool {
    let latest_first = exits.iter().rev().filter(|exit| exit.machine == machine);
    let failed: Vec<_> = latest_first.take_while(|exit| exit.status.code().is_some_and(|code| code != 0)).collect();
    failed.len() >= EXITS_MAX && now.duration_since(failed[0].at) < FAILURE_TIMEOUT
}

/// Replaces a machine that [`crash_looping`] has found. No other fault may be active.
pub fn replace_damaged(testbed: &mut Testbed, machine: u64) -> anyhow::Result<()> {
    let last_error = testbed.machine(machine).last_error();
    let id = testbed.begin_fault(Kind::Wipe.name(), &[machine], "delayed damage; rejoins as a new node".to_owned());
    testbed.remark(format!("#{} machine {machine} keeps exiting and is replaced; last error: {last_error}", id.0));
    replace(testbed, machine)?;
    testbed.end_fault(id);
    Ok(())
}

/// Wipes a machine and lets it join as a new node.
pub fn wipe(testbed: &mut Testbed) -> anyhow::Result<()> {
    let numbers = testbed.numbers();
    testbed.wait_settled(&numbers, SETTLE_TIMEOUT).context("before a disk is wiped")?;
    let victim = victim(testbed);
    let id = testbed.begin_fault(Kind::Wipe.name(), &[victim], "empty disk; rejoins as a new node".to_owned());
    replace(testbed, victim)?;
    testbed.end_fault(id);
    Ok(())
}

/// Kills a machine's node, lets an empty one join in its place, and removes the old one from the cluster.
fn replace(testbed: &mut Testbed, machine: u64) -> anyhow::Result<()> {
    testbed.supervisor.kill(&[machine]);
    let id = testbed.join(machine)?;
    testbed.log(&format!("machine {machine} has joined as n{id}"));
    remove_others(testbed, machine, id)?;
    let numbers = testbed.numbers();
    testbed.wait_settled(&numbers, SETTLE_TIMEOUT).with_context(|| format!("after machine {machine} was replaced"))
}

/// Removes a machine's previous node IDs from the cluster.
fn remove_others(testbed: &mut Testbed, machine: u64, id: u64) -> anyhow::Result<()> {
    let client = testbed.machine(machine).client.clone();
    let old = testbed.until("the node list includes the new node", REMOVAL_TIMEOUT, |testbed| {
        let views = testbed.observer.views();
        let nodes = views.get(&machine)?.raw["nodes"].as_array()?.clone();
        let on_machine = nodes.iter().filter(|node| node["client"] == client.as_str() && node["state"] != "removed");
        let ids: Vec<u64> =
            on_machine.filter_map(|node| node["node"].as_str()?.trim_start_matches('n').parse().ok()).collect();
        ids.contains(&id).then(|| ids.into_iter().filter(|other| *other != id).collect::<Vec<u64>>())
    })?;
    for old_id in old {
        testbed.request_state(old_id, "leaving", REMOVAL_TIMEOUT)?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use std::os::unix::process::ExitStatusExt;
    use std::process::ExitStatus;

    use super::*;

    #[test]
    fn only_recent_errors_in_a_row_are_a_crash_loop() {
        let at = Instant::now();
        // The exit code is the second byte of a wait status.
        let exited = |(machine, code): (u64, i32)| Exit { machine, at, status: ExitStatus::from_raw(code << 8) };
        let looping = [(1, 0), (1, 75), (2, 0), (1, 1), (1, 1)].map(exited);
        assert!(keeps_failing(&looping, 1, at));
        assert!(!keeps_failing(&looping, 1, at + FAILURE_TIMEOUT), "the node has recovered since");
        assert!(!keeps_failing(&looping, 2, at), "another machine");
        assert!(!keeps_failing(&[(1, 1), (1, 1), (1, 0), (1, 1)].map(exited), 1, at), "it exited cleanly in between");
    }
}
