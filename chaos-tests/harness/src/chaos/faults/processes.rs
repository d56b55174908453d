//! Kills and stops processes. The supervisor restarts killed ones.

use std::time::Duration;

use super::{FaultState, Started};
use crate::chaos::fault_kinds::Kind;
use crate::chaos::testbed::Testbed;

pub fn kill(testbed: &mut Testbed, kind: Kind, duration: Duration) -> Started {
    let count = testbed.settings.nodes as usize;
    let victims = match kind {
        Kind::KillLeader => vec![testbed.leader()],
        Kind::KillMinority => testbed.shuffled()[..(count - 1) / 2].to_vec(),
        Kind::KillMajority => testbed.shuffled()[..count / 2 + 1].to_vec(),
        Kind::KillAll => testbed.numbers(),
        _ => vec![testbed.any()],
    };
    let id = testbed.begin_fault(kind.name(), &victims, format!("down for {} ms", duration.as_millis()));
    testbed.supervisor.kill(&victims);
    Some((id, FaultState::Down(victims)))
}

pub fn stop(testbed: &mut Testbed, kind: Kind, duration: Duration) -> anyhow::Result<Started> {
    let victim = if kind == Kind::StopLeader { testbed.leader() } else { testbed.any() };
    if !testbed.supervisor.is_running(victim) {
        return Ok(None);
    }
    let id = testbed.begin_fault(kind.name(), &[victim], format!("frozen for {} ms", duration.as_millis()));
    testbed.supervisor.signal(victim, "STOP")?;
    Ok(Some((id, FaultState::Frozen(vec![victim]))))
}
