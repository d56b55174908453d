//! Destroys data on one machine: damages files or wipes the disk, and then replaces the machine like an operator.
//! Invariant: at most one machine lacks data that it once acknowledged. The cluster is whole again before another one loses data.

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
    let ended_before = stage.supervisor.ends().len();
    stage.observer.blink();
    stage.supervisor.release(&[victim]);
    let ends =
        |stage: &Stage| stage.supervisor.ends()[ended_before..].iter().filter(|end| end.machine == victim).count();
    let mut since = Instant::now();
    let back = stage.until("a damaged node is back, or gives up", COMES_BACK_WITHIN, |stage| {
        if ends(stage) >= ENDS_MAX {
            return Some(false);
        }
        if !stage.is_ready(victim) || stage.observer.lacks(&numbers).is_some() {
            since = Instant::now();
        }
        (since.elapsed() >= BACK_FOR).then_some(true)
    });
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
