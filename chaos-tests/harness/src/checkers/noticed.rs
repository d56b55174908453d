//! `noticed-by-clients`: no client reports a protocol violation by a node. The client filters out the offending events,
//! so they appear in no other line.

use crate::checkers::findings::Findings;
use crate::checkers::index::{Index, Line};
use crate::history::Body;

pub const NAME: &str = "noticed-by-clients";

pub fn check(index: &Index<'_>) -> Findings {
    let mut findings = Findings::of(NAME);
    for (record, number) in index.records.iter().zip(1..) {
        match &record.body {
            Body::Client { .. } => findings.count(),
            Body::Broken { client, what } => {
                findings.add_run_violation(format!("client {client} noticed: {what}"), &[Line(number)]);
            }
            _ => {}
        }
    }
    findings
}
