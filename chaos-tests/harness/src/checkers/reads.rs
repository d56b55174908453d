//! `monotonic-reads`: a client's reads never go back in time.
//! The head of a read is at least the client's highest seq from earlier reads, acks and received events. `fresh`
//! compares different clients.

use std::collections::BTreeMap;

use crate::checkers::findings::Findings;
use crate::checkers::index::{Index, Line, Session};
use crate::history::{ClientId, Seq};

pub const NAME: &str = "monotonic-reads";

pub fn check(index: &Index<'_>) -> Findings {
    let mut findings = Findings::of(NAME);
    for session in index.sessions.values() {
        check_session(session, &mut findings);
    }
    findings
}

fn check_session(session: &Session<'_>, findings: &mut Findings) {
    let mut seen = BTreeMap::<ClientId, Vec<(Line, u64, &str)>>::new();
    for op in &session.ops {
        if let Some((seq, _, line)) = op.acked() {
            seen.entry(op.client).or_default().push((line, seq.0, "its own send was acked at"));
        }
        if let Some((_, head, line)) = op.page() {
            seen.entry(op.client).or_default().push((line, head, "it had read head"));
        }
    }
    for delivered in &session.delivered {
        seen.entry(delivered.client).or_default().push((delivered.line, delivered.event.seq.0, "it received seq"));
    }
    for seen in seen.values_mut() {
        seen.sort_unstable();
        // Replace each value with the running maximum, so that one binary search finds a read's lower bound.
        for at in 1..seen.len() {
            if seen[at].1 < seen[at - 1].1 {
                seen[at].1 = seen[at - 1].1;
                seen[at].2 = seen[at - 1].2;
            }
        }
    }
    for op in &session.ops {
        let Some((_, head, line)) = op.page() else { continue };
        findings.count();
        let Some(seen) = seen.get(&op.client) else { continue };
        let before = seen.partition_point(|(line, ..)| *line < op.invoked);
        let Some((_, floor, evidence)) = before.checked_sub(1).map(|at| seen[at]) else { continue };
        if head < floor {
            let source = seen.partition_point(|(_, seq, _)| *seq < floor);
            let text = format!("client {} read head {head} after {evidence} {floor}", op.client);
            let lines = [seen[source].0, op.invoked, line];
            findings.add_violation(session, Some(Seq(floor)), text, &lines);
        }
    }
}
