//! Reports an import's progress and its rejected lines on standard error.

use crate::batch::{CAUSE_BYTES_MAX, Progress, REJECTED_KEPT_MAX, Rejected};
use crate::check::one_line;
use std::collections::HashSet;
use std::time::{Duration, Instant};

const PROGRESS_INTERVAL: Duration = Duration::from_secs(2);

#[derive(Default)]
pub struct Report {
    pub progress: Progress,
    /// A line is reported once, even if it is part of several batches.
    rejected: HashSet<u64>,
}

impl Report {
    /// The name is printed but not stored, because an ID can be an email address.
    pub fn reject(&mut self, line: u64, name: &str, cause: &str) {
        if !self.rejected.insert(line) {
            return;
        }
        let cause = one_line(cause, CAUSE_BYTES_MAX);
        let name = if name.is_empty() { String::new() } else { format!(" ({name})") };
        eprintln!("line {line}: {cause}{name}");
        self.progress.rejected_count += 1;
        if self.progress.rejected.len() < REJECTED_KEPT_MAX {
            self.progress.rejected.push(Rejected { line, cause });
        }
    }

    pub fn is_rejected(&self, line: u64) -> bool {
        self.rejected.contains(&line)
    }
}

/// Limits how often progress is shown.
pub struct Ticker(Instant);

impl Ticker {
    pub fn start() -> Ticker {
        Ticker(Instant::now())
    }

    pub fn is_due(&mut self) -> bool {
        let is_due = self.0.elapsed() >= PROGRESS_INTERVAL;
        if is_due {
            self.0 = Instant::now();
        }
        is_due
    }
}
