//! Decides which kind of fault comes next, and when. Invariant: every kind comes once before any comes twice.

use std::time::{Duration, Instant};

use super::fault_kinds::{FaultOverlap, Kind};
use super::faults::ActiveFault;
use crate::talk::Dice;

/// Most faults of links, disks and clocks that may be active at the same time.
const SOFT_MAX: usize = 2;

/// The order of the faults, from the seed.
pub struct Plan {
    kinds: Vec<Kind>,
    deck: Vec<Kind>,
    dice: Dice,
    next_at: Instant,
}

impl Plan {
    pub fn new(seed: u64, kinds: Vec<Kind>) -> Plan {
        Plan { kinds, deck: Vec::new(), dice: Dice::new(seed, 11), next_at: Instant::now() + Duration::from_secs(2) }
    }

    /// The kind of fault that must begin now, if any.
    pub fn due(&mut self, lasting: &[ActiveFault]) -> Option<Kind> {
        if Instant::now() < self.next_at {
            return None;
        }
        if self.deck.is_empty() {
            self.deck = self.kinds.clone();
            // It takes minutes and leaves a large shard behind, so it comes only once.
            self.kinds.retain(|kind| *kind != Kind::SlowCopy);
            for at in (1..self.deck.len()).rev() {
                self.deck.swap(at, self.dice.below(at + 1));
            }
        }
        let fits = |kind: &Kind| match kind.manner() {
            FaultOverlap::Soft => {
                let soft = || lasting.iter().filter(|one| one.manner() == FaultOverlap::Soft);
                soft().count() < SOFT_MAX && soft().all(|one| one.kind.group() != kind.group())
            }
            FaultOverlap::Hard | FaultOverlap::Whole => lasting.iter().all(|one| one.manner() == FaultOverlap::Soft),
        };
        let next = self.deck.last().copied().filter(fits)?;
        self.deck.pop();
        Some(next)
    }

    /// Decides when the next fault comes. `lasting` is the fault that has just begun, or `None` if it is already over.
    pub fn began(&mut self, lasting: Option<&ActiveFault>) {
        let now = Instant::now();
        let soon = Duration::from_millis(self.dice.below(2_500) as u64);
        self.next_at = match lasting {
            // During this fault or right after it, before the cluster is whole again.
            Some(one) if one.manner() == FaultOverlap::Soft || self.dice.once_in(3) => now + soon,
            Some(one) => one.until + soon + Duration::from_millis(self.dice.below(3_000) as u64),
            None => now + soon,
        };
    }
}
