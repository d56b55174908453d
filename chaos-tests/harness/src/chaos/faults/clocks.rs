//! Wall clock faults. Monotonic time is not affected.

use std::time::Duration;

use anyhow::Context;

use super::{FaultState, Started};
use crate::chaos::fault_kinds::Kind;
use crate::chaos::testbed::Testbed;

/// Returns a random offset of 100 ms to an hour, forward or backward.
fn offset_ms(testbed: &mut Testbed) -> i64 {
    let sizes_ms = [100, 500, 2_000, 10_000, 60_000, 600_000, 3_600_000];
    let size_ms = sizes_ms[testbed.rng.below(sizes_ms.len())];
    if testbed.rng.once_in(2) { size_ms } else { -size_ms }
}

/// Picks the target machine, which is usually the leader of the most shards.
fn victim(testbed: &mut Testbed) -> u64 {
    if testbed.rng.once_in(3) { testbed.any() } else { testbed.leader() }
}

pub fn jump(testbed: &mut Testbed, duration: Duration) -> anyhow::Result<Started> {
    let (victim, offset_ms) = (victim(testbed), offset_ms(testbed));
    let note = format!("{offset_ms} ms off, for {} ms", duration.as_millis());
    let id = testbed.begin_fault(Kind::ClockJump.name(), &[victim], note);
    testbed.machine(victim).clock.as_ref().context("jumps need a clock")?.set(offset_ms)?;
    Ok(Some((id, FaultState::Clock(victim))))
}

pub fn strobe(testbed: &mut Testbed, duration: Duration) -> anyhow::Result<Started> {
    let (victim, offset_ms) = (victim(testbed), offset_ms(testbed));
    let period = Duration::from_millis(50 + testbed.rng.below(500) as u64);
    let note =
        format!("{offset_ms} ms off, toggled every {} ms, {} ms in total", period.as_millis(), duration.as_millis());
    let id = testbed.begin_fault(Kind::ClockStrobe.name(), &[victim], note);
    let clock = testbed.machine(victim).clock.clone().context("strobes need a clock")?;
    Ok(Some((id, FaultState::Strobe(clock.strobe(offset_ms, period)?))))
}

pub fn reset(testbed: &mut Testbed, machine: u64) -> anyhow::Result<Option<String>> {
    testbed.machine(machine).clock.as_ref().context("jumps need a clock")?.set(0)?;
    Ok(None)
}
