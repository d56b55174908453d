//! Checks the properties of a run's history, with one file per property.
//! Invariant: each check is a pure function, takes O(n log n) time for n lines, and counts what it checked.

pub mod index;

mod plain;

mod ownership;

mod timeline;

pub mod findings;

mod form;

mod acked;

mod failed;

mod unknown;

mod authors;

mod payload;

mod gapless;

mod order;

mod fresh;

mod reads;

mod cursors;

mod stream;

mod caught_up;

mod assignment;

mod refusals;

pub mod wgl;

pub mod holder;

mod acts;

mod taken_back;

pub mod bots;

pub mod inbound;

mod finals;

mod hashes;

mod epochs;

mod ready;

mod noticed;

pub mod faults;

pub mod excerpt;

pub mod verdict;

#[cfg(test)]
mod tests;

use crate::checkers::findings::Findings;
use crate::checkers::index::Index;
use crate::checkers::verdict::Verdict;
use crate::history::Record;

/// The limits that the checks apply.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Limits {
    /// The cluster must serve again within this many microseconds after the last fault is healed.
    pub ready_within_us: u64,
    /// How many steps the linearizability search takes per session before it gives up.
    pub search_steps_max: u64,
}

impl Default for Limits {
    fn default() -> Self {
        Limits { ready_within_us: 60_000_000, search_steps_max: 5_000_000 }
    }
}

/// Checks a history for every property, with the default limits.
pub fn check_all(records: &[Record]) -> Verdict {
    check_all_within(records, Limits::default())
}

/// Checks a history for every property.
pub fn check_all_within(records: &[Record], limits: Limits) -> Verdict {
    let plain = plain::without_acts(records);
    let index = Index::of_run(records, &plain, limits);
    let properties = PROPERTIES.iter().map(|check| check(&index)).chain(bots::check(&index)).collect();
    Verdict::of(&index, properties)
}

const PROPERTIES: &[fn(&Index<'_>) -> Findings] = &[
    form::check,
    acked::check,
    failed::check,
    unknown::check,
    authors::check,
    payload::check,
    gapless::check,
    order::check,
    fresh::check,
    reads::check,
    cursors::check,
    stream::check,
    caught_up::check,
    assignment::check,
    refusals::check,
    holder::check,
    acts::check,
    acts::check_order,
    acts::check_between_agents,
    taken_back::check,
    finals::check,
    hashes::check,
    epochs::check,
    ready::check,
    noticed::check,
];
