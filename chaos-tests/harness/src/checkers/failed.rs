//! `failed-never`: a refused send never takes effect. `refusals` checks whether the refusal was justified.

use std::collections::HashSet;

use crate::checkers::findings::Findings;
use crate::checkers::index::{Index, Session};
use crate::history::EventKind;

pub const NAME: &str = "failed-never";

pub fn check(index: &Index<'_>) -> Findings {
    let mut findings = Findings::of(NAME);
    for session in index.sessions.values() {
        check_session(session, &mut findings);
    }
    findings
}

fn check_session(session: &Session<'_>, findings: &mut Findings) {
    let mut refused = HashSet::new();
    for message in session.messages.iter().filter(|message| message.is_failed(session)) {
        findings.count();
        refused.insert(message.text);
    }
    if refused.is_empty() {
        return;
    }
    let finals = session.finals.iter().flat_map(|read| read.events.iter().map(move |event| (event, read.line)));
    let delivered = session.delivered.iter().map(|delivered| (delivered.event, delivered.line));
    for (event, line) in finals.chain(delivered) {
        let EventKind::Message { text, .. } = &event.kind else { continue };
        // The text is removed from the set, so that each violation is reported once.
        if refused.remove(&**text) {
            let mut lines = session.message(text).map(|message| message.lines(session)).unwrap_or_default();
            lines.push(line);
            let text = format!("`{text}` was refused but appears at {}", event.seq);
            findings.add_violation(session, Some(event.seq), text, &lines);
        }
    }
}
