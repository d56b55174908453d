//! Checks that the required faults happened.
//! Invariant: a run without them is invalid, which is neither passed nor failed.

use std::collections::BTreeMap;
use std::fmt;

use crate::history::{Body, FaultId, Record};

/// The required faults that a run lacks.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TooFewFaults {
    /// For each kind: its name, how many faults there were, and how many were required.
    pub shortfalls: Vec<(String, usize, usize)>,
}

impl fmt::Display for TooFewFaults {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let shortfalls: Vec<String> = self
            .shortfalls
            .iter()
            .map(|(kind, actual, minimum)| format!("{actual} of at least {minimum} `{kind}`"))
            .collect();
        write!(f, "too few faults: {}", shortfalls.join(", "))
    }
}

impl std::error::Error for TooFewFaults {}

/// Counts the faults of each kind. `required` lists the minimum counts for some kinds.
/// # Errors
/// There were too few faults, so the run proves nothing. Make it longer, or find out why the faults did not happen.
pub fn check_faults(records: &[Record], required: &[(&str, usize)]) -> Result<BTreeMap<String, usize>, TooFewFaults> {
    let counts = count_faults(records, |_| true);
    require(required.iter().copied(), |kind| counts.get(kind).copied().unwrap_or(0))?;
    Ok(counts)
}

/// Counts the faults of each kind for which `include` is true.
pub fn count_faults(records: &[Record], include: impl Fn(FaultId) -> bool) -> BTreeMap<String, usize> {
    let mut counts = BTreeMap::new();
    for record in records {
        if let Body::Fault { fault, kind, .. } = &record.body
            && include(*fault)
        {
            *counts.entry(kind.clone()).or_default() += 1;
        }
    }
    counts
}

/// Checks the required fault counts against those that `actual` returns.
/// # Errors
/// Same as [`check_faults`].
pub fn require<'a>(
    required: impl Iterator<Item = (&'a str, usize)>,
    actual: impl Fn(&str) -> usize,
) -> Result<(), TooFewFaults> {
    let found = required.map(|(kind, minimum)| (kind.to_owned(), actual(kind), minimum));
    let shortfalls: Vec<_> = found.filter(|(_, actual, minimum)| actual < minimum).collect();
    if shortfalls.is_empty() { Ok(()) } else { Err(TooFewFaults { shortfalls }) }
}
