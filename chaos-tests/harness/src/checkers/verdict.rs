//! The result of all checks of a run.
//! Invariant: a run passes only if every property holds, no check gave up, and the file is a valid history.

use std::fmt;

use crate::checkers::excerpt::{Shown, excerpt};
use crate::checkers::faults::TooFewFaults;
use crate::checkers::findings::{Findings, Violation};
use crate::checkers::index::Index;

/// The maximum number of violations that are printed per property.
const SHOWN_MAX: usize = 3;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Outcome {
    Passed,
    Failed,
    /// No violation was found, but a search gave up.
    Undecided,
    /// The required faults did not happen, so the run proves nothing.
    Invalid,
}

/// The results of all properties. Its `Display` is the report of the run.
#[derive(Debug, Clone)]
pub struct Verdict {
    pub seed: Option<u64>,
    pub properties: Vec<Findings>,
    invalid: Option<TooFewFaults>,
    /// The first violations of each property with their lines.
    shown: Vec<(Violation, Vec<Shown>)>,
}

impl Verdict {
    pub(super) fn of(index: &Index<'_>, properties: Vec<Findings>) -> Verdict {
        let first = properties.iter().flat_map(|result| result.violations.iter().take(SHOWN_MAX));
        let shown = first.map(|violation| (violation.clone(), excerpt(index, violation))).collect();
        Verdict { seed: index.run.map(|run| run.seed), properties, invalid: None, shown }
    }

    /// Adds the result of the check for required faults.
    #[must_use]
    pub fn with_faults<T>(self, faults: Result<T, TooFewFaults>) -> Verdict {
        Verdict { invalid: faults.err(), ..self }
    }

    /// A violation makes the run fail even if there were too few faults.
    pub fn outcome(&self) -> Outcome {
        if self.properties.iter().any(|result| result.broken > 0) {
            Outcome::Failed
        } else if self.invalid.is_some() {
            Outcome::Invalid
        } else if self.properties.iter().any(|result| result.gave_up > 0) {
            Outcome::Undecided
        } else {
            Outcome::Passed
        }
    }

    pub fn violations(&self) -> impl Iterator<Item = &Violation> {
        self.properties.iter().flat_map(|result| &result.violations)
    }

    /// The first violations of each property, with the lines that show them.
    pub fn shown(&self) -> impl Iterator<Item = (&Violation, &[Shown])> {
        self.shown.iter().map(|(violation, lines)| (violation, lines.as_slice()))
    }

    /// The properties that had nothing to check.
    pub fn idle(&self) -> impl Iterator<Item = &'static str> {
        self.properties.iter().filter(|result| result.checked == 0).map(|result| result.property)
    }

    /// The names of the properties that are broken.
    pub fn broken(&self) -> Vec<&'static str> {
        self.properties.iter().filter(|result| result.broken > 0).map(|result| result.property).collect()
    }
}

impl fmt::Display for Verdict {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let seed = self.seed.map_or_else(|| "unknown".to_owned(), |seed| seed.to_string());
        writeln!(f, "{:?}, seed {seed}", self.outcome())?;
        if let Some(invalid) = &self.invalid {
            writeln!(f, "{invalid}")?;
        }
        for result in &self.properties {
            let note = match (result.checked, result.gave_up) {
                (0, 0) => ", nothing to check".to_owned(),
                (_, 0) => String::new(),
                (_, gave_up) => format!(", gave up {gave_up}"),
            };
            writeln!(f, "  {:<22} checked {:>8}, broken {}{note}", result.property, result.checked, result.broken)?;
        }
        for (violation, lines) in &self.shown {
            let session = violation.session.as_ref().map_or(String::new(), |id| format!(", session {id}"));
            writeln!(f, "\n{}, seed {seed}{session}: {}", violation.property, violation.text)?;
            for line in lines {
                writeln!(f, "{line}")?;
            }
        }
        Ok(())
    }
}
