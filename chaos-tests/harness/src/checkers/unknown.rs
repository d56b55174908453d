//! `unknown-at-most-once`: a send with an unknown outcome took effect at most once, and each send number of a device
//! identifies one message.
//! `acked` checks the seqs of acknowledged sends.

use std::collections::HashMap;

use crate::checkers::findings::Findings;
use crate::checkers::index::{Index, Session};

pub const NAME: &str = "unknown-at-most-once";

pub fn check(index: &Index<'_>) -> Findings {
    let mut findings = Findings::of(NAME);
    for session in index.sessions.values() {
        check_session(session, &mut findings);
    }
    findings
}

fn check_session(session: &Session<'_>, findings: &mut Findings) {
    let mut numbers = HashMap::new();
    for message in &session.messages {
        let seqs = session.seqs_of(message.text);
        if !message.is_acked(session) && !message.is_failed(session) {
            findings.count();
            if let [first, second, ..] = seqs {
                let text = format!("`{}` (outcome unknown) is stored at both {first} and {second}", message.text);
                let mut lines = message.lines(session);
                lines.push(session.final_line);
                findings.add_violation(session, Some(*first), text, &lines);
            }
        }
        let Some(seq) = seqs.first() else { continue };
        // The number of a refused send may be used again, so only stored messages are compared.
        if let Some((text, other)) = numbers.insert((&message.by, message.device, message.n), (message.text, *seq)) {
            let text = format!(
                "send {} of device {} of {} is `{text}` at {other} and `{}` at {seq}",
                message.n, message.device, message.by, message.text
            );
            let mut lines = message.lines(session);
            lines.push(session.final_line);
            findings.add_violation(session, Some(*seq), text, &lines);
        }
    }
}
