//! Planned maintenance during faults: drains, leader transfers, restarts, joins, removals and upgrades.

use std::time::Duration;

use anyhow::Context;

use super::{FaultState, Started};
use crate::chaos::fault_kinds::Kind;
use crate::chaos::testbed::{SETTLE_TIMEOUT, Testbed};

const STATE_CHANGE_TIMEOUT: Duration = Duration::from_secs(60);
/// This is slightly longer than a service manager waits before killing a process, because all nodes share two cores.
const EXIT_TIMEOUT: Duration = Duration::from_secs(20);
const REMOVAL_TIMEOUT: Duration = Duration::from_secs(150);

pub fn drain(testbed: &mut Testbed, duration: Duration) -> anyhow::Result<Started> {
    let victim = if testbed.rng.once_in(2) { testbed.any() } else { testbed.leader() };
    let Some(node) = testbed.observer.id(victim) else { return Ok(None) };
    let id = testbed.begin_fault(Kind::Drain.name(), &[victim], format!("drained for {} ms", duration.as_millis()));
    testbed.request_state(node, "draining", STATE_CHANGE_TIMEOUT)?;
    Ok(Some((id, FaultState::Drained(node))))
}

pub fn undrain(testbed: &mut Testbed, node: u64) -> anyhow::Result<Option<String>> {
    testbed.request_state(node, "active", STATE_CHANGE_TIMEOUT)?;
    Ok(None)
}

/// Moves the leadership of a shard to another of its voters. A refusal is fine, because that voter may not have caught
/// up.
pub fn transfer(testbed: &mut Testbed) -> anyhow::Result<Started> {
    let led = testbed.observer.led();
    let shards: Vec<u64> = led.keys().copied().collect();
    if shards.is_empty() {
        return Ok(None);
    }
    let shard = shards[testbed.rng.below(shards.len())];
    let from = led[&shard].machine;
    let leader = testbed.observer.id(from);
    let others: Vec<u64> =
        led[&shard].view.replicas.iter().map(|one| one.node).filter(|one| Some(*one) != leader).collect();
    if others.is_empty() {
        return Ok(None);
    }
    let to = others[testbed.rng.below(others.len())];
    let id = testbed.begin_fault(Kind::Transfer.name(), &[from], format!("g{shard} to n{to}"));
    let (admin, addr) = (testbed.admin.clone(), testbed.machine(from).admin.clone());
    if let Err(error) = testbed.await_polling(async move { admin.lead(&addr, shard, to).await })? {
        testbed.log(&format!("g{shard} keeps its leader: {error:#}"));
    }
    Ok(Some((id, FaultState::Nothing)))
}

/// Restarts a node with SIGTERM, like a service manager.
pub fn restart(testbed: &mut Testbed) -> anyhow::Result<Started> {
    let victim = testbed.any();
    if !testbed.supervisor.is_running(victim) {
        return Ok(None);
    }
    let starts = testbed.supervisor.starts(victim);
    let id = testbed.begin_fault(Kind::Restart.name(), &[victim], "SIGTERM".to_owned());
    testbed.supervisor.signal(victim, "TERM")?;
    Ok(Some((id, FaultState::Terminating(victim, starts))))
}

pub fn restarted(testbed: &mut Testbed, machine: u64, starts: u64) -> Option<String> {
    let exited = testbed.until("the node exits after SIGTERM", EXIT_TIMEOUT, |testbed| {
        (testbed.supervisor.starts(machine) > starts).then_some(())
    });
    if exited.is_err() && !testbed.stop.is_requested() {
        testbed.add_violation(format!("machine {machine} is still running {EXIT_TIMEOUT:?} after SIGTERM"));
        testbed.supervisor.kill(&[machine]);
        testbed.supervisor.release(&[machine]);
    }
    None
}

/// Lets the spare join, stay for some seconds, and leave again.
pub fn join(testbed: &mut Testbed) -> anyhow::Result<()> {
    let (numbers, spare) = (testbed.numbers(), testbed.spare());
    testbed.wait_settled(&numbers, SETTLE_TIMEOUT).context("before the spare joins")?;
    let id = testbed.begin_fault(Kind::Join.name(), &[spare], "the spare joins, and is removed again".to_owned());
    let node = testbed.join(spare)?;
    testbed.log(&format!("the spare has joined as n{node}"));
    let time = Duration::from_millis(3_000 + testbed.rng.below(5_000) as u64);
    testbed.pause(time)?;
    let exits = testbed.supervisor.exits().len();
    testbed.supervisor.disable_restart(spare);
    testbed.request_state(node, "leaving", STATE_CHANGE_TIMEOUT)?;
    let left = testbed.until("the spare hands over its replicas and exits", REMOVAL_TIMEOUT, |testbed| {
        testbed.supervisor.exits()[exits..].iter().find(|exit| exit.machine == spare).map(|exit| exit.status)
    });
    match left {
        Ok(status) if status.code() == Some(0) => {}
        Ok(status) => testbed.add_violation(format!("the spare was removed and exited with {status}")),
        Err(error) => {
            testbed.stop.check()?;
            testbed.add_violation(format!(
                "{error:#}: {}",
                testbed.observer.unsettled_reason(&numbers).unwrap_or_default()
            ));
        }
    }
    testbed.supervisor.kill(&[spare]);
    testbed.wait_settled(&numbers, SETTLE_TIMEOUT).context("after the spare was removed")?;
    testbed.end_fault(id);
    Ok(())
}

/// Restarts the machines one after the other with the next build.
pub fn upgrade(testbed: &mut Testbed) -> anyhow::Result<()> {
    let numbers = testbed.numbers();
    let next = testbed.capabilities.next.clone().context("upgrades need another build")?;
    testbed.wait_settled(&numbers, SETTLE_TIMEOUT).context("before an upgrade")?;
    let id = testbed.begin_fault(Kind::Upgrade.name(), &numbers, "each restarts with the next build".to_owned());
    for number in numbers.clone() {
        next.clone_into(&mut testbed.machine(number).binary);
        let line = testbed.machine(number).command_line();
        let starts = testbed.supervisor.starts(number);
        testbed.supervisor.signal(number, "TERM")?;
        testbed.supervisor.run(number, line);
        restarted(testbed, number, starts);
        testbed
            .wait_settled(&numbers, SETTLE_TIMEOUT)
            .with_context(|| format!("after machine {number} was upgraded"))?;
    }
    let spare = testbed.spare();
    next.clone_into(&mut testbed.machine(spare).binary);
    testbed.end_fault(id);
    Ok(())
}
