//! Simulated people for the scenarios and the soak test: visitors who ask, and agents who answer.
//! Invariant: every question results in either a response time or an error.

pub mod agents;
pub mod console;
pub mod visitor;

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::time::Duration;

use hdrhistogram::Histogram;
use serde_json::{Value, json};

use crate::results::{quantile_ms, round};

/// Errors beyond this number are counted, but not printed.
const PRINTED_ERRORS_MAX: u64 = 20;

/// The work besides questions and answers, which a measurement can switch off.
#[derive(Debug, Clone, Copy, PartialEq, Eq, serde::Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Activity {
    Searches,
    /// The reloads of lists, people and settings.
    Reloads,
    DeskPolls,
    CountPolls,
    LiveInbox,
    Typing,
    ReadMarks,
    /// Closing conversations, assigning new ones, and loading them in the console.
    Assignment,
}

impl Activity {
    pub const ALL: [Activity; 8] = [
        Activity::Searches,
        Activity::Reloads,
        Activity::DeskPolls,
        Activity::CountPolls,
        Activity::LiveInbox,
        Activity::Typing,
        Activity::ReadMarks,
        Activity::Assignment,
    ];
}

/// Response times by kind of question, and errors.
#[derive(Default)]
pub struct Outcomes {
    times_us: RefCell<BTreeMap<&'static str, Histogram<u64>>>,
    /// How long visitors waited for the acknowledgment of a question.
    acks_us: RefCell<Vec<u64>>,
    /// Whether `acks_us` is filled. This is off by default, because a long run would collect too many samples.
    keeps_acks: bool,
    pub errors: Cell<u64>,
    pub disconnects: Cell<u64>,
}

impl Outcomes {
    pub fn with_acks() -> Outcomes {
        Outcomes { keeps_acks: true, ..Outcomes::default() }
    }

    pub fn record(&self, kind: &'static str, took: Duration) {
        let mut times_us = self.times_us.borrow_mut();
        for kind in [kind, "all"] {
            let times = times_us.entry(kind).or_insert_with(|| Histogram::new(3).expect("3 digits are valid"));
            *times += took.as_micros() as u64;
        }
    }

    pub fn record_error(&self, error: &anyhow::Error) {
        if self.errors.replace(self.errors.get() + 1) < PRINTED_ERRORS_MAX {
            eprintln!("error: {error:#}");
        }
    }

    pub fn record_ack(&self, took: Duration) {
        self.acks_us.borrow_mut().push(took.as_micros() as u64);
    }

    /// Returns the mean response time and the median time to an ack, in milliseconds, and clears all samples.
    /// Each value is `None` if it has no samples.
    pub fn take_times_ms(&self) -> (Option<f64>, Option<f64>) {
        let mut acks_us = self.acks_us.take();
        acks_us.sort_unstable();
        let mean_ms = self.times_us.take().get("all").map(|times| round(times.mean() / 1e3, 1));
        (mean_ms, acks_us.get(acks_us.len() / 2).map(|us| round(*us as f64 / 1e3, 2)))
    }

    pub fn answered(&self) -> u64 {
        self.times_us.borrow().get("all").map_or(0, Histogram::len)
    }

    /// Returns the mean response times divided by those of `other`, for each kind of question that both have.
    pub fn mean_ratios(&self, other: &Outcomes) -> BTreeMap<&'static str, f64> {
        let (ours, theirs) = (self.times_us.borrow(), other.times_us.borrow());
        ours.iter()
            .filter_map(|(kind, times)| Some((*kind, round(times.mean() / theirs.get(kind)?.mean(), 2))))
            .collect()
    }

    pub fn response_times(&self) -> Value {
        let summarize = |times: &Histogram<u64>| json!({ "count": times.len(), "mean_ms": round(times.mean() / 1e3, 1), "p99_ms": quantile_ms(times, 0.99) });
        self.times_us.borrow().iter().map(|(kind, times)| (*kind, summarize(times))).collect()
    }
}
