//! `ready-in-time`: the whole cluster serves again within the deadline after the last fault.

use crate::checkers::findings::Findings;
use crate::checkers::index::{Index, Line};
use crate::history::Body;

pub const NAME: &str = "ready-in-time";

pub fn check(index: &Index<'_>) -> Findings {
    let mut findings = Findings::of(NAME);
    // The last line about a fault that no `ready` line has followed yet.
    let mut waiting = None;
    for (record, line) in index.records.iter().zip(1..).map(|(record, number)| (record, Line(number))) {
        match record.body {
            Body::Fault { .. } | Body::Healed { .. } => waiting = Some(line),
            Body::Ready { since } => {
                findings.count();
                waiting = None;
                let limit = index.limits.ready_within_us;
                if since > limit {
                    findings
                        .add_run_violation(format!("served again after {since} µs; the limit is {limit} µs"), &[line]);
                }
            }
            _ => {}
        }
    }
    if let Some(line) = waiting {
        findings.count();
        findings.add_run_violation("no `ready` record follows the last fault".to_owned(), &[line]);
    }
    findings
}
