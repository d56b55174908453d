//! Simulated people for the scenarios and the soak test: visitors who ask, and agents who answer.
//! Invariant: every question results in either a response time or an error.

pub mod agents;
pub mod console;
pub mod visitor;

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::ops::Range;
use std::time::Duration;

use hdrhistogram::Histogram;
use serde_json::{Value, json};
use tokio::time::Instant;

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
    /// The counts and the desk, whether they are pushed or polled.
    Overview,
    LiveInbox,
    Typing,
    ReadMarks,
    /// What the console shows beside the messages: the customer, their presence, the ticket and the deadline.
    Details,
    /// Closing conversations, assigning new ones, and loading them in the console.
    Assignment,
}

impl Activity {
    pub const ALL: [Activity; 8] = [
        Activity::Searches,
        Activity::Reloads,
        Activity::Overview,
        Activity::LiveInbox,
        Activity::Typing,
        Activity::ReadMarks,
        Activity::Details,
        Activity::Assignment,
    ];
}

/// Parts of a response time. Each is `None` if it has no samples.
#[derive(Debug, Clone, serde::Serialize)]
pub struct Waits {
    /// Until a visitor's question is acknowledged.
    pub median_ack_ms: Option<f64>,
    /// Until one of a console's connections is free for a request.
    pub mean_connection_wait_ms: Option<f64>,
}

/// Response times by kind of question, and errors.
#[derive(Default)]
pub struct Outcomes {
    /// The measured period. Without one, everything is measured.
    window: RefCell<Option<Range<Instant>>>,
    /// The answers that arrived in the window, whenever their questions were due.
    answered: Cell<u64>,
    /// The response times of the questions that were due in the window, whenever their answers arrived.
    times_us: RefCell<BTreeMap<&'static str, Histogram<u64>>>,
    /// How long visitors waited for the acknowledgment of a question.
    acks_us: RefCell<Vec<u64>>,
    /// Whether `acks_us` is filled. This is off by default, because a long run would collect too many samples.
    keeps_acks: bool,
    /// How long the consoles' requests have waited for a free connection, and their number.
    connection_waits: Cell<(Duration, u32)>,
    /// The consoles' requests by route and their frames by verb. They are counted only once this is set.
    pub requests: RefCell<Option<BTreeMap<String, u64>>>,
    pub errors: Cell<u64>,
    pub disconnects: Cell<u64>,
}

impl Outcomes {
    pub fn with_acks() -> Outcomes {
        Outcomes { keeps_acks: true, ..Outcomes::default() }
    }

    /// Starts a measurement, and forgets the earlier answers and response times.
    pub fn restart(&self, window: Option<Range<Instant>>) {
        self.window.replace(window);
        self.answered.set(0);
        self.times_us.borrow_mut().clear();
    }

    fn is_measured(&self, at: Instant) -> bool {
        self.window.borrow().as_ref().is_none_or(|window| window.contains(&at))
    }

    pub fn record_answer(&self, kind: &'static str, due: Instant, arrived: Instant) {
        if self.is_measured(arrived) {
            self.answered.update(|count| count + 1);
        }
        if !self.is_measured(due) {
            return;
        }
        let mut times_us = self.times_us.borrow_mut();
        for kind in [kind, "all"] {
            let times = times_us.entry(kind).or_insert_with(|| Histogram::new(3).expect("3 digits are valid"));
            *times += (arrived - due).as_micros() as u64;
        }
    }

    pub fn record_error(&self, error: &anyhow::Error) {
        if self.errors.replace(self.errors.get() + 1) < PRINTED_ERRORS_MAX {
            eprintln!("error: {error:#}");
        }
    }

    pub fn record_ack(&self, due: Instant, took: Duration) {
        if self.keeps_acks && self.is_measured(due) {
            self.acks_us.borrow_mut().push(took.as_micros() as u64);
        }
    }

    pub fn record_request(&self, name: impl FnOnce() -> String) {
        if let Some(requests) = self.requests.borrow_mut().as_mut() {
            *requests.entry(name()).or_default() += 1;
        }
    }

    pub fn record_connection_wait(&self, waited: Duration) {
        self.connection_waits.update(|(total, count)| (total + waited, count + 1));
    }

    /// Returns where the time has gone since the last call, and clears those samples.
    pub fn take_waits(&self) -> Waits {
        let mut acks_us = self.acks_us.take();
        acks_us.sort_unstable();
        let (total, count) = self.connection_waits.take();
        Waits {
            median_ack_ms: acks_us.get(acks_us.len() / 2).map(|us| round(*us as f64 / 1e3, 2)),
            mean_connection_wait_ms: total.checked_div(count).map(|mean| round(mean.as_secs_f64() * 1e3, 1)),
        }
    }

    /// Returns the mean and the p99 of the response times in milliseconds, if there are any, and clears them.
    pub fn take_times_ms(&self) -> Option<(f64, f64)> {
        self.times_us.take().get("all").map(|times| (round(times.mean() / 1e3, 1), quantile_ms(times, 0.99)))
    }

    pub fn answered(&self) -> u64 {
        self.answered.get()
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn answers_count_on_arrival_and_response_times_when_due() {
        let start = Instant::now();
        let at = |secs: u64| start + Duration::from_secs(secs);
        let outcomes = Outcomes::default();
        outcomes.record_answer("text", at(0), at(1));
        assert_eq!(outcomes.answered(), 1);

        outcomes.restart(Some(at(10)..at(20)));
        // The warm-up's backlog is answered partly before the window, and partly in it.
        for arrived in [9, 10, 15] {
            outcomes.record_answer("text", at(5), at(arrived));
        }
        assert_eq!(outcomes.answered(), 2);
        assert_eq!(outcomes.response_times(), json!({}));

        // An overloaded cluster answers only one of these questions before the window ends.
        for (due, arrived) in [(12, 14), (18, 20), (19, 27)] {
            outcomes.record_answer("text", at(due), at(arrived));
        }
        assert_eq!(outcomes.answered(), 3);
        assert_eq!(outcomes.response_times()["all"]["count"], 3);
        let (mean_ms, _) = outcomes.take_times_ms().unwrap();
        assert!((mean_ms - 4_000.0).abs() < 10.0, "{mean_ms}");
    }
}
