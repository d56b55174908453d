//! Decides which kind of fault comes next, and when. Invariant: every kind occurs once before any occurs twice.

use std::time::{Duration, Instant};

use super::fault_kinds::{FaultOverlap, Kind};
use super::faults::ActiveFault;
use crate::recorded_workload::Rng;

/// The maximum number of soft faults (links, disks and clocks) that are active at the same time.
const SOFT_FAULTS_MAX: usize = 2;

/// The seeded schedule of faults.
pub struct Plan {
    kinds: Vec<Kind>,
    remaining_kinds: Vec<Kind>,
    rng: Rng,
    next_at: Instant,
}

impl Plan {
    pub fn new(seed: u64, kinds: Vec<Kind>) -> Plan {
        Plan {
            kinds,
            remaining_kinds: Vec::new(),
            rng: Rng::new(seed, 11),
            next_at: Instant::now() + Duration::from_secs(2),
        }
    }

    /// The kind of fault that must begin now, if any.
    pub fn due(&mut self, active: &[ActiveFault]) -> Option<Kind> {
        if Instant::now() < self.next_at {
            return None;
        }
        if self.remaining_kinds.is_empty() {
            self.remaining_kinds = self.kinds.clone();
            // A slow copy takes minutes and leaves a large shard behind, so it occurs only once.
            self.kinds.retain(|kind| *kind != Kind::SlowCopy);
            for at in (1..self.remaining_kinds.len()).rev() {
                self.remaining_kinds.swap(at, self.rng.below(at + 1));
            }
        }
        let can_start_now = |kind: &Kind| match kind.overlap() {
            FaultOverlap::Soft => {
                let soft = || active.iter().filter(|fault| fault.overlap() == FaultOverlap::Soft);
                soft().count() < SOFT_FAULTS_MAX && soft().all(|fault| fault.kind.group() != kind.group())
            }
            FaultOverlap::Hard | FaultOverlap::Structural => {
                active.iter().all(|fault| fault.overlap() == FaultOverlap::Soft)
            }
        };
        let next = self.remaining_kinds.last().copied().filter(can_start_now)?;
        self.remaining_kinds.pop();
        Some(next)
    }

    /// Schedules the next fault. `active` is the fault that has just begun, or `None` if it is already over.
    pub fn began(&mut self, active: Option<&ActiveFault>) {
        let now = Instant::now();
        let short_delay = Duration::from_millis(self.rng.below(2_500) as u64);
        self.next_at = match active {
            // The next fault begins during this one or right after it, before the cluster has settled.
            Some(fault) if fault.overlap() == FaultOverlap::Soft || self.rng.once_in(3) => now + short_delay,
            Some(fault) => fault.until + short_delay + Duration::from_millis(self.rng.below(3_000) as u64),
            None => now + short_delay,
        };
    }
}
