//! The result of checking one property: how many items were checked, and the violations.
//! Invariant: `checked` is 0 if there was nothing to check, and a check that gave up never counts as passed.

use crate::checkers::index::{Line, Session};
use crate::history::{Seq, SessionId};

/// The maximum number of violations that are kept per property. The rest are only counted.
pub const STORED_VIOLATIONS_MAX: usize = 50;
/// The maximum number of lines that are kept per violation.
pub const INVOLVED_MAX: usize = 16;

/// A violation of a property.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Violation {
    pub property: &'static str,
    pub session: Option<SessionId>,
    /// Long event lists in the excerpt are trimmed to the events around this seq.
    pub seq: Option<Seq>,
    pub text: String,
    /// The lines that contradict each other, in ascending order.
    pub excerpt: Vec<Line>,
}

/// The result of one property.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Findings {
    pub property: &'static str,
    /// The number of items that were checked.
    pub checked: u64,
    /// The number of items that could not be decided within the limits.
    pub gave_up: u64,
    /// The total number of violations, including those that were not kept.
    pub broken: u64,
    pub violations: Vec<Violation>,
}

impl Findings {
    pub fn of(property: &'static str) -> Findings {
        Findings { property, checked: 0, gave_up: 0, broken: 0, violations: Vec::new() }
    }

    /// Counts one checked item.
    pub fn count(&mut self) {
        self.checked += 1;
    }

    /// Adds a violation in a session, around one event.
    pub fn add_violation(&mut self, session: &Session<'_>, seq: Option<Seq>, text: String, lines: &[Line]) {
        self.keep(Some(session.id.clone()), seq, text, lines);
    }

    /// Adds a violation that concerns the whole cluster or the file.
    pub fn add_run_violation(&mut self, text: String, lines: &[Line]) {
        self.keep(None, None, text, lines);
    }

    fn keep(&mut self, session: Option<SessionId>, seq: Option<Seq>, text: String, lines: &[Line]) {
        self.broken += 1;
        if self.violations.len() >= STORED_VIOLATIONS_MAX {
            return;
        }
        let mut excerpt: Vec<Line> = lines.iter().copied().filter(|line| line.is_real()).collect();
        excerpt.sort_unstable();
        excerpt.dedup();
        excerpt.truncate(INVOLVED_MAX);
        self.violations.push(Violation { property: self.property, session, seq, text, excerpt });
    }
}
