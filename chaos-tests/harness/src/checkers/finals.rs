//! `finals-agree`: every node returns the same final history of every session.

use crate::checkers::findings::Findings;
use crate::checkers::index::{Index, Line, Session};
use crate::checkers::payload::describe;

pub const NAME: &str = "finals-agree";

pub fn check(index: &Index<'_>) -> Findings {
    let mut findings = Findings::of(NAME);
    let Some(run) = index.run else { return findings };
    let mut count = 0;
    for session in index.sessions.values().filter(|session| needs_final(session)) {
        count += 1;
        for node in run.nodes {
            if !session.finals.iter().any(|read| read.node == *node) {
                findings.add_violation(session, None, format!("there is no final history of node {node}"), &[]);
            }
        }
        check_agree(session, &mut findings);
    }
    count += index.erased.len() as u64;
    if count != run.sessions {
        findings
            .add_run_violation(format!("the run has {} sessions, but the file has {count}", run.sessions), &[Line(1)]);
    }
    findings
}

/// Whether there must be a final history. A session whose operations all failed may never have existed.
fn needs_final(session: &Session<'_>) -> bool {
    session.has_final() || session.ops.is_empty() || session.ops.iter().any(|op| !op.is_failed())
}

fn check_agree(session: &Session<'_>, findings: &mut Findings) {
    for read in &session.finals {
        findings.count();
        if read.events == session.events {
            continue;
        }
        let common_len = read.events.iter().zip(session.events).take_while(|(a, b)| a == b).count();
        let on_this_node = read.events.get(common_len).map_or_else(|| "ends".to_owned(), describe);
        let on_other_node = session.events.get(common_len).map_or_else(|| "ends".to_owned(), describe);
        let text = format!(
            "event {} differs: {on_this_node} on node {}, {on_other_node} on another",
            common_len + 1,
            read.node
        );
        let seq = session.events.get(common_len).map(|event| event.seq);
        findings.add_violation(session, seq, text, &[read.line, session.final_line]);
    }
}
