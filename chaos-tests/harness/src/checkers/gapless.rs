//! `gapless-finals`: the seqs of a final history are 1, 2, 3, ... and its timestamps never decrease. `finals` compares
//! the nodes.

use crate::checkers::findings::Findings;
use crate::checkers::index::Index;
use crate::history::Seq;

pub const NAME: &str = "gapless-finals";

pub fn check(index: &Index<'_>) -> Findings {
    let mut findings = Findings::of(NAME);
    for session in index.sessions.values() {
        for read in &session.finals {
            findings.count();
            let node = read.node;
            if let Some((expected, event)) =
                (1..).map(Seq).zip(read.events).find(|(expected, event)| event.seq != *expected)
            {
                let text = format!("node {node} has seq {} instead of {expected}", event.seq);
                findings.add_violation(session, Some(expected), text, &[read.line]);
            }
            if let Some(pair) = read.events.windows(2).find(|pair| pair[1].ts < pair[0].ts) {
                let text = format!("on node {node}, the ts decreases at seq {}", pair[1].seq);
                findings.add_violation(session, Some(pair[1].seq), text, &[read.line]);
            }
        }
    }
    findings
}
