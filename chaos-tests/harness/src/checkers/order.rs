//! `real-time-order`: if one operation ended before another began, it has the lower seq. This holds for sends, closes,
//! moves, and every way of observing an event.
//! A device's sends are stored in the order of their numbers. The `fresh` checker verifies history pages.

use std::collections::BTreeMap;

use crate::checkers::findings::Findings;
use crate::checkers::index::{Index, Line, Message, Session};
use crate::history::{Party, Seq};

pub const NAME: &str = "real-time-order";

pub fn check(index: &Index<'_>) -> Findings {
    let mut findings = Findings::of(NAME);
    for session in index.sessions.values() {
        check_windows(session, &mut findings);
        check_devices(session, &mut findings);
    }
    findings
}

/// Reports events whose cause began only after that event, or a later one, had been observed.
fn check_windows(session: &Session<'_>, findings: &mut Findings) {
    let timeline = &session.timeline;
    let mut reported = (Line::NEVER, Line::NEVER);
    for (at, event) in session.events.iter().enumerate() {
        findings.count();
        let window = (timeline.earliest[at], timeline.latest[at]);
        // All events between the two contradicting ones have the same empty window, so it is reported once.
        if window.0 > window.1 && window != reported {
            reported = window;
            let observed_at = (at..session.events.len()).find(|later| timeline.shown[*later] == window.1).unwrap_or(at);
            let text = format!(
                "seq {} was observed (line {}) before an event at or below seq {} was requested (line {})",
                session.events[observed_at].seq, window.1, event.seq, window.0
            );
            let reply_line =
                session.ops.iter().find(|op| op.invoked == window.0).map_or(Line::NEVER, |op| op.lines()[1]);
            let start_line = session.ops.iter().find(|op| op.ended() == window.1).map_or(Line::NEVER, |op| op.invoked);
            findings.add_violation(
                session,
                Some(event.seq),
                text,
                &[window.0, window.1, reply_line, start_line, session.final_line],
            );
        }
    }
}

fn check_devices(session: &Session<'_>, findings: &mut Findings) {
    let mut devices = BTreeMap::<(&Party, &str), Vec<(u64, Seq, &Message<'_>)>>::new();
    for message in &session.messages {
        if let [seq] = session.seqs_of(message.text) {
            devices.entry((&message.by, &message.device.0)).or_default().push((message.n, *seq, message));
        }
    }
    for ((by, device), mut sends) in devices {
        sends.sort_by_key(|(n, ..)| *n);
        for pair in sends.windows(2) {
            findings.count();
            let [(n, seq, first), (next_n, next_seq, second)] = pair else { continue };
            if next_n > n && next_seq < seq {
                let text = format!("send {n} of device {device} of {by} has seq {seq}, send {next_n} has {next_seq}");
                let mut lines = first.lines(session);
                lines.extend(second.lines(session));
                findings.add_violation(session, Some(*seq), text, &lines);
            }
        }
    }
}
