//! `acked-once`: every acknowledged send is stored exactly once, unchanged and at its seq. `finals` compares the nodes.

use crate::checkers::findings::Findings;
use crate::checkers::index::{Index, Line, Message, Session};
use crate::history::{Event, EventKind, Seq};

pub const NAME: &str = "acked-once";

pub fn check(index: &Index<'_>) -> Findings {
    let mut findings = Findings::of(NAME);
    for session in index.sessions.values().filter(|session| session.has_final()) {
        for message in session.messages.iter().filter(|message| message.is_acked(session)) {
            findings.count();
            check_message(session, message, &mut findings);
        }
    }
    findings
}

fn check_message(session: &Session<'_>, message: &Message<'_>, findings: &mut Findings) {
    let text = message.text;
    for (seq, ts, line) in message.attempts.iter().filter_map(|at| session.ops[*at].acked()) {
        let invoke_line = session.ops[message.attempts[0]].invoked;
        let lines = [invoke_line, line, session.final_line];
        match session.seqs_of(text) {
            [] => findings.add_violation(session, Some(seq), format!("`{text}`, acked at {seq}, is lost"), &lines),
            [stored_seq] if *stored_seq != seq => {
                findings.add_violation(
                    session,
                    Some(seq),
                    format!("`{text}` was acked at {seq} but is stored at {stored_seq}"),
                    &lines,
                );
            }
            [_] => check_event(session, message, (seq, ts, line), findings),
            [first, second, ..] => {
                let text = format!("`{text}`, acked at {seq}, is stored at both {first} and {second}");
                findings.add_violation(session, Some(seq), text, &lines);
            }
        }
    }
}

fn check_event(
    session: &Session<'_>,
    message: &Message<'_>,
    (seq, ts, line): (Seq, u64, Line),
    findings: &mut Findings,
) {
    let Some(event) = session.position(seq).map(|at| &session.events[at]) else { return };
    let Event { kind: EventKind::Message { from, .. }, ts: stored_ts, .. } = event else { return };
    let lines = [line, session.final_line];
    if *from != message.by {
        let text = format!("`{}` from {} is stored at {seq} with the author {from}", message.text, message.by);
        findings.add_violation(session, Some(seq), text, &lines);
    }
    if *stored_ts != ts {
        findings.add_violation(
            session,
            Some(seq),
            format!("seq {seq} was acked with ts {ts} but has ts {stored_ts}"),
            &lines,
        );
    }
}
