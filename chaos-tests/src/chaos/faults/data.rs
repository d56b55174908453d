//! Destroys data on one machine: damages or deletes files, or wipes the disk, and then replaces the machine like an operator.
//! Invariant: at most one machine lacks data that it once acknowledged. The cluster is whole again before another one loses data.

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use anyhow::Context;

use crate::chaos::fault_kinds::Kind;
use crate::chaos::stage::{Stage, WHOLE_WITHIN};
use crate::chaos::supervisor::End;
use crate::lab::corrupt::{self, DamageKind};

/// A node with damaged files must serve again within this time, or it is replaced.
const COMES_BACK_WITHIN: Duration = Duration::from_secs(60);
/// It must also serve for this long, because damage may show only after the start.
const BACK_FOR: Duration = Duration::from_secs(3);
/// After this many ends in a row the node is replaced.
const ENDS_MAX: usize = 3;
/// A node that ended longer ago than this has recovered.
const FAILED_WITHIN: Duration = Duration::from_secs(10);
/// The cluster must remove a lost node within this time.
const REMOVED_WITHIN: Duration = Duration::from_secs(120);
/// The parts of a data directory. A node must refuse to start without any of the last `VITAL_PARTS`.
const PARTS: [&str; 6] = ["db", "version", "search", "watermarks", "identity", "tls"];
const VITAL_PARTS: usize = 3;

/// The machine that may lose data now: the one with damaged files, or a random one.
fn victim(stage: &mut Stage) -> u64 {
    let any = stage.any();
    stage.machines.iter().find(|machine| machine.is_damaged).map_or(any, |machine| machine.number)
}

/// Damages a file of a killed machine and starts it. If the node does not recover, the machine is replaced.
pub fn corrupt(stage: &mut Stage) -> anyhow::Result<()> {
    let numbers = stage.numbers();
    stage.wait_whole(&numbers, WHOLE_WITHIN).context("before files are damaged")?;
    let victim = victim(stage);
    let seed = stage.dice.next();
    stage.supervisor.kill(&[victim]);
    let kinds = [
        corrupt::Kind::Wal,
        corrupt::Kind::Sst,
        corrupt::Kind::Manifest,
        corrupt::Kind::Current,
        corrupt::Kind::Watermarks,
    ];
    let first = stage.dice.below(kinds.len());
    let harms = [DamageKind::FlipBit, DamageKind::Truncate, DamageKind::Delete, DamageKind::RecordType];
    let harm = harms[stage.dice.below(harms.len())];
    let data_dir = stage.machine(victim).data_dir.clone();
    // A new node has no SST files yet, so another kind of file is damaged.
    let damage = (0..kinds.len()).find_map(|step| {
        let kind = kinds[(first + step) % kinds.len()];
        corrupt::corrupt(&data_dir, kind, harm, seed).ok()
    });
    let damage = damage.context("a node has no files to damage")?;
    let file = damage.file.strip_prefix(&data_dir).unwrap_or(&damage.file).display().to_string();
    let note = format!("{file}: {harm:?} at {} of {} bytes", damage.offset, damage.length);
    let id = stage.begins(Kind::Corrupt.name(), &[victim], note.clone());
    stage.machine(victim).is_damaged = true;
    // Excused until it is wiped, because some damage shows late.
    stage.excuse(victim);
    let back = restart(stage, victim);
    stage.stop.check()?;
    match back {
        Ok(true) => stage.remark(format!("#{} {note}: machine {victim} came back by itself", id.0)),
        Ok(false) => {
            let words = stage.machine(victim).last_words();
            stage
                .remark(format!("#{} {note}: machine {victim} does not start and is replaced; it says: {words}", id.0));
            replace(stage, victim)?;
        }
        Err(_) => {
            let lacks = stage.observer.lacks(&numbers).unwrap_or_default();
            let words = stage.machine(victim).last_words();
            stage.breach(format!(
                "#{} {note}: machine {victim} neither serves nor ends within {COMES_BACK_WITHIN:?}: {lacks}; its last words: {words}", id.0
            ));
            replace(stage, victim)?;
        }
    }
    stage.ends(id);
    Ok(())
}

/// Deletes some parts of a killed machine's data directory and starts it. The node must heal, or refuse to start if it cannot know what it lost.
pub fn lose_parts(stage: &mut Stage) -> anyhow::Result<()> {
    let numbers = stage.numbers();
    stage.wait_whole(&numbers, WHOLE_WITHIN).context("before parts are deleted")?;
    let victim = victim(stage);
    // Most subsets contain a vital part, so half of the faults choose among the others.
    let count = if stage.dice.once_in(2) { PARTS.len() } else { PARTS.len() - VITAL_PARTS };
    let subset = 1 + stage.dice.below((1 << count) - 1);
    let lost: Vec<&str> = (0..count).filter(|bit| subset >> bit & 1 == 1).map(|bit| PARTS[bit]).collect();
    let id = stage.begins(Kind::PartsLost.name(), &[victim], format!("deletes {}", lost.join(", ")));
    let replicas = replicas_on(stage, victim);
    stage.supervisor.kill(&[victim]);
    let dir = stage.machine(victim).data_dir.clone();
    for path in lost.iter().map(|part| dir.join(part)).filter(|path| path.exists()) {
        if path.is_dir() { std::fs::remove_dir_all(path) } else { std::fs::remove_file(path) }?;
    }
    let what = format!("#{} machine {victim} without {}", id.0, lost.join(", "));
    // An empty directory is a new node's. The founder would create a second cluster in it.
    if PARTS.iter().all(|part| !dir.join(part).exists()) {
        stage.remark(format!("{what} is wiped"));
        replace(stage, victim)?;
    } else if !restart_without(stage, victim, &lost, &what)? {
        replace(stage, victim)?;
    } else if lost.contains(&"db") && !replicas_on(stage, victim).is_disjoint(&replicas) {
        stage.breach(format!("{what} votes under the ID of a replica whose log it has lost"));
    }
    stage.ends(id);
    Ok(())
}

/// Starts a machine that has lost these parts, and judges what its node does. Returns whether it has healed.
fn restart_without(stage: &mut Stage, victim: u64, lost: &[&str], what: &str) -> anyhow::Result<bool> {
    let must_refuse = lost.iter().any(|part| PARTS[PARTS.len() - VITAL_PARTS..].contains(part));
    if must_refuse {
        stage.excuse(victim);
    }
    let log = stage.machine(victim).log.clone();
    let log_bytes = std::fs::metadata(&log)?.len() as usize;
    let is_back = restart(stage, victim).ok();
    stage.stop.check()?;
    let refusals = String::from_utf8_lossy(&std::fs::read(&log)?[log_bytes..]).matches("empty directory").count();
    let words = stage.machine(victim).last_words();
    match (is_back, must_refuse) {
        (Some(true), false) => stage.remark(format!("{what} healed")),
        (Some(false), true) if refusals >= ENDS_MAX => stage.remark(format!("{what} refused to start: {words}")),
        (Some(false), _) if stage.machine(victim).is_damaged => stage.remark(format!("{what} is damaged: {words}")),
        (_, true) => stage.breach(format!("{what} did not refuse to start; its log ends with: {words}")),
        (_, false) => stage.breach(format!("{what} did not heal; its log ends with: {words}")),
    }
    Ok(is_back == Some(true) && !must_refuse)
}

/// The IDs of a machine's replicas, according to their leaders.
fn replicas_on(stage: &Stage, machine: u64) -> BTreeSet<u64> {
    let node = stage.observer.id(machine);
    let replicas = stage.observer.led().into_values().flat_map(|led| led.view.replicas);
    replicas.filter(|one| Some(one.node) == node).map(|one| one.replica).collect()
}

/// Starts a killed machine. Returns true once the cluster is whole again, and false if the node keeps exiting.
fn restart(stage: &mut Stage, victim: u64) -> anyhow::Result<bool> {
    let numbers = stage.numbers();
    let ended_before = stage.supervisor.ends().len();
    stage.observer.blink();
    stage.supervisor.release(&[victim]);
    let ends =
        |stage: &Stage| stage.supervisor.ends()[ended_before..].iter().filter(|end| end.machine == victim).count();
    let mut since = Instant::now();
    stage.until("a damaged node is back, or gives up", COMES_BACK_WITHIN, |stage| {
        if ends(stage) >= ENDS_MAX {
            return Some(false);
        }
        if !stage.is_ready(victim) || stage.observer.lacks(&numbers).is_some() {
            since = Instant::now();
        }
        (since.elapsed() >= BACK_FOR).then_some(true)
    })
}

/// The machine whose damage has shown late: its node came back at first, and now ends with an error again and again.
pub fn crash_looping(stage: &Stage) -> Option<u64> {
    let damaged = stage.machines.iter().find(|machine| machine.is_damaged)?.number;
    keeps_failing(&stage.supervisor.ends(), damaged, Instant::now()).then_some(damaged)
}

fn keeps_failing(ends: &[End], machine: u64, now: Instant) -> bool {
    let latest_first = ends.iter().rev().filter(|end| end.machine == machine);
    let failed: Vec<_> = latest_first.take_while(|end| end.status.code().is_some_and(|code| code != 0)).collect();
    failed.len() >= ENDS_MAX && now.duration_since(failed[0].at) < FAILED_WITHIN
}

/// Replaces a machine that [`crash_looping`] has found. No other fault may be active.
pub fn replace_damaged(stage: &mut Stage, machine: u64) -> anyhow::Result<()> {
    let words = stage.machine(machine).last_words();
    let id = stage.begins(Kind::Wipe.name(), &[machine], "its damage has shown late; it joins anew".to_owned());
    stage.remark(format!("#{} machine {machine} does not run any more and is replaced; it says: {words}", id.0));
    replace(stage, machine)?;
    stage.ends(id);
    Ok(())
}

/// Wipes a machine and lets it join as a new node.
pub fn wipe(stage: &mut Stage) -> anyhow::Result<()> {
    let numbers = stage.numbers();
    stage.wait_whole(&numbers, WHOLE_WITHIN).context("before a disk is wiped")?;
    let victim = victim(stage);
    let id = stage.begins(Kind::Wipe.name(), &[victim], "an empty disk; it joins anew".to_owned());
    replace(stage, victim)?;
    stage.ends(id);
    Ok(())
}

/// Kills a machine's node, lets an empty one join in its place, and removes the old one from the cluster.
fn replace(stage: &mut Stage, machine: u64) -> anyhow::Result<()> {
    stage.supervisor.kill(&[machine]);
    let id = stage.join(machine)?;
    stage.say(&format!("machine {machine} has joined as n{id}"));
    remove_others(stage, machine, id)?;
    let numbers = stage.numbers();
    stage.wait_whole(&numbers, WHOLE_WITHIN).with_context(|| format!("after machine {machine} was replaced"))
}

/// Removes the node ids that a machine had before.
fn remove_others(stage: &mut Stage, machine: u64, id: u64) -> anyhow::Result<()> {
    let client = stage.machine(machine).client.clone();
    let old = stage.until("the node list is told", REMOVED_WITHIN, |stage| {
        let views = stage.observer.views();
        let nodes = views.get(&machine)?.raw["nodes"].as_array()?.clone();
        let here = nodes.iter().filter(|node| node["client"] == client.as_str() && node["state"] != "removed");
        let ids: Vec<u64> =
            here.filter_map(|node| node["node"].as_str()?.trim_start_matches('n').parse().ok()).collect();
        ids.contains(&id).then(|| ids.into_iter().filter(|other| *other != id).collect::<Vec<u64>>())
    })?;
    for gone in old {
        stage.want(gone, "leaving", REMOVED_WITHIN)?;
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
        let ended = |(machine, code): (u64, i32)| End { machine, at, status: ExitStatus::from_raw(code << 8) };
        let looping = [(1, 0), (1, 75), (2, 0), (1, 1), (1, 1)].map(ended);
        assert!(keeps_failing(&looping, 1, at));
        assert!(!keeps_failing(&looping, 1, at + FAILED_WITHIN), "it has run since");
        assert!(!keeps_failing(&looping, 2, at), "another machine");
        assert!(!keeps_failing(&[(1, 1), (1, 1), (1, 0), (1, 1)].map(ended), 1, at), "it stopped well in between");
    }
}
