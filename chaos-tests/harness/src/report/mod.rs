//! Creates the HTML report of a run: reads its history, summarizes it and draws charts. The caller provides the
//! verdicts.
//! Invariant: the page is self-contained, is smaller than `PAGE_BYTES_MAX`, and escapes all text from the run.

mod line;
mod run;

mod gaps;
mod leaders;
mod series;

mod html;

mod charts;
mod lanes;
mod page;
mod tables;
mod timeline;
mod verdicts;

pub mod judged;
pub mod sample;

use serde::{Deserialize, Serialize};

pub use gaps::{Gaps, Impact};
pub use run::{End, Fault, Run, RunReader, ShardOf};
pub use series::Percentiles;

/// The maximum size of a page for any run. The limits of all lists on the page add up to less.
pub const PAGE_BYTES_MAX: usize = 1 << 20;

/// The result of a run.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Outcome {
    /// All checks ran, and none found a violation.
    Pass,
    /// A check found a violation.
    Fail,
    /// The run proves nothing, because too little happened or checks could not run.
    Invalid,
}

/// The result of one check.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Verdict {
    pub name: String,
    /// The number of items that were checked. If it is 0, the check proves nothing.
    pub checked: u64,
    pub violations: Vec<Violation>,
}

/// A violation of a property.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Violation {
    /// The session in which it happened, or empty if it concerns none.
    pub session: String,
    pub text: String,
    /// Lines of the history that show it, oldest first.
    pub excerpt: Vec<String>,
}

/// Everything that the page shows.
#[derive(Debug, Clone, Copy)]
pub struct ReportInput<'a> {
    pub run: &'a Run,
    pub outcome: Outcome,
    /// The reasons why the run is invalid or failed, one sentence each. The list may be empty.
    pub reasons: &'a [String],
    pub verdicts: &'a [Verdict],
    /// The command that repeats this run, e.g. `make chaos SEED=7 MINUTES=10`.
    pub command: &'a str,
}

/// Renders the page as one HTML file.
pub fn render(input: &ReportInput<'_>) -> String {
    page::page(input)
}

#[cfg(test)]
mod tests;
