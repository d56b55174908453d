//! `cursors`: a read cursor never moves backward or past the session's last event.
//! This applies both to pushes to subscribers and to responses to the cursor's owner.

use std::collections::BTreeMap;

use crate::checkers::findings::Findings;
use crate::checkers::index::{End, Index, Line, Session};
use crate::history::{ClientId, Party, Reply};

pub const NAME: &str = "cursors";

pub fn check(index: &Index<'_>) -> Findings {
    let mut findings = Findings::of(NAME);
    for session in index.sessions.values() {
        check_pushes(session, &mut findings);
        check_answers(session, &mut findings);
    }
    findings
}

fn check_pushes(session: &Session<'_>, findings: &mut Findings) {
    let mut last = BTreeMap::<(ClientId, &Party), (u64, u64, Line)>::new();
    for delivered in &session.cursors {
        findings.count();
        let now = (delivered.received, delivered.read, delivered.line);
        check_head(session, now, findings);
        if let Some(before) = last.insert((delivered.client, delivered.by), now) {
            check_pair(session, delivered.by, before, now, findings);
        }
    }
}

/// Compares a response only with those that preceded its request, because an owner may move its cursor from two clients
/// at once.
fn check_answers(session: &Session<'_>, findings: &mut Findings) {
    let mut answers = BTreeMap::<&Party, Vec<(Line, (u64, u64))>>::new();
    for op in &session.ops {
        if let End::Ok { line, reply: Some(Reply::Cursor { received, read }) } = op.end {
            answers.entry(&op.by).or_default().push((line, (*received, *read)));
        }
    }
    for answers in answers.values_mut() {
        answers.sort_unstable();
        for at in 1..answers.len() {
            let (before, now) = (answers[at - 1].1, answers[at].1);
            answers[at].1 = (now.0.max(before.0), now.1.max(before.1));
        }
    }
    for op in &session.ops {
        let End::Ok { line, reply: Some(Reply::Cursor { received, read }) } = op.end else { continue };
        findings.count();
        check_head(session, (*received, *read, line), findings);
        let answers = &answers[&op.by];
        let before = answers.partition_point(|(line, _)| *line < op.invoked);
        if let Some((line_before, highest_before)) = before.checked_sub(1).map(|at| answers[at]) {
            check_pair(
                session,
                &op.by,
                (highest_before.0, highest_before.1, line_before),
                (*received, *read, line),
                findings,
            );
        }
    }
}

fn check_pair(
    session: &Session<'_>,
    by: &Party,
    before: (u64, u64, Line),
    now: (u64, u64, Line),
    findings: &mut Findings,
) {
    if now.0 < before.0 || now.1 < before.1 {
        let text = format!("the cursor of {by} moved backward from {}/{} to {}/{}", before.0, before.1, now.0, now.1);
        findings.add_violation(session, None, text, &[before.2, now.2]);
    }
}

fn check_head(session: &Session<'_>, (received, read, line): (u64, u64, Line), findings: &mut Findings) {
    let head = session.events.last().map_or(0, |event| event.seq.0);
    if session.has_final() && received.max(read) > head {
        let text = format!("a cursor is at {received}/{read}, but the head is {head}");
        findings.add_violation(session, None, text, &[line, session.final_line]);
    }
}
