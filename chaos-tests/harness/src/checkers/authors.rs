//! `authors`: every stored message was sent in this session by its author. `acked` and `unknown` check for duplicates.

use crate::checkers::findings::Findings;
use crate::checkers::index::Index;
use crate::history::EventKind;

pub const NAME: &str = "authors";

pub fn check(index: &Index<'_>) -> Findings {
    let mut findings = Findings::of(NAME);
    for session in index.sessions.values() {
        for event in session.events {
            let EventKind::Message { from, text } = &event.kind else { continue };
            findings.count();
            let (why, mut lines) = match session.message(text) {
                None => (format!("no client sent `{text}`, which is stored at {}", event.seq), Vec::new()),
                Some(message) if message.by != *from => {
                    let text = format!("`{text}` at {} has the author {from}, but {} sent it", event.seq, message.by);
                    (text, message.lines(session))
                }
                Some(_) => continue,
            };
            lines.push(session.final_line);
            findings.add_violation(session, Some(event.seq), why, &lines);
        }
    }
    findings
}
