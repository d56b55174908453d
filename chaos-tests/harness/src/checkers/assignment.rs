//! `assignment`: a session never has two agents, and only its holder (the assigned agent) acts in it.
//! This check follows the seq order, while the `holder` checker searches for a valid order of the operations.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BinaryHeap};

use crate::checkers::findings::Findings;
use crate::checkers::index::{Index, Line, Op, Session};
use crate::checkers::ownership::Holder;
use crate::history::{AgentId, Event, EventKind, Party, Request};

pub const NAME: &str = "assignment";

pub fn check(index: &Index<'_>) -> Findings {
    let mut findings = Findings::of(NAME);
    for session in index.sessions.values().filter(|session| session.has_final()) {
        for (at, (event, before)) in session.events.iter().zip(&session.ownership.before).enumerate() {
            findings.count();
            if let Some(text) = illegal(event, *before).filter(|_| !session.is_handoff(at)) {
                findings.add_violation(session, Some(event.seq), text, &evidence(session, at));
            }
        }
        check_causes(session, &mut findings);
    }
    findings
}

/// Returns why the event is not allowed, given the session's previous holder, or `None` if it is allowed.
fn illegal(event: &Event, before: Holder<'_>) -> Option<String> {
    let seq = event.seq;
    match (&event.kind, before) {
        (EventKind::Message { from: Party::Visitor, .. }, _) => None,
        (EventKind::Message { from: Party::Agent(agent), .. }, Holder::Held(holder)) if agent == holder => None,
        (EventKind::Message { from, .. }, _) => Some(format!("{from} wrote seq {seq}; {} had it", name(before))),
        (EventKind::Assigned { agent }, Holder::Idle) => {
            Some(format!("seq {seq} assigns the session to {agent}, but no conversation is open"))
        }
        (EventKind::Assigned { agent }, Holder::Held(holder)) if agent == holder => {
            Some(format!("seq {seq} assigns the session to {agent}, who already held it"))
        }
        (EventKind::Assigned { .. }, _) => None,
        (EventKind::Queued { by: Party::Agent(agent) }, Holder::Held(holder)) if agent == holder => None,
        (EventKind::Queued { by: Party::System }, Holder::Held(_)) => None,
        (EventKind::Queued { by }, _) => Some(format!("{by} requeued at seq {seq}, but {} held it", name(before))),
        (EventKind::Closed { by }, Holder::Idle) => Some(format!("{by} closed at seq {seq}, but nothing was open")),
        (EventKind::Closed { by: Party::Agent(agent) }, holder) if holder != Holder::Held(agent) => {
            Some(format!("agent {agent} closed at seq {seq}; {} had it", name(holder)))
        }
        (EventKind::Closed { .. }, _) => None,
        // Acts, such as notes and labels, do not change the holder. The `acts` checker verifies them.
        _ => None,
    }
}

fn name(holder: Holder<'_>) -> String {
    match holder {
        Holder::Held(agent) => format!("agent {agent}"),
        Holder::Idle | Holder::Waiting => "nobody".to_owned(),
    }
}

/// Collects the lines that show the event, its operation, and the last change of the holder.
fn evidence(session: &Session<'_>, at: usize) -> Vec<Line> {
    let event = &session.events[at];
    let mut lines = vec![line_of(session, event), session.final_line];
    if let EventKind::Message { text, .. } = &event.kind
        && let Some(message) = session.message(text)
    {
        lines.extend(message.lines(session));
    }
    let changes = |event: &&Event| !matches!(event.kind, EventKind::Message { .. });
    lines.extend(session.events[..at].iter().rev().find(changes).map(|event| line_of(session, event)));
    lines
}

fn line_of(session: &Session<'_>, event: &Event) -> Line {
    session.position(event.seq).map_or(Line::NEVER, |at| session.timeline.shown[at])
}

/// Checks that every close and every reassignment has its own operation that may have caused it.
fn check_causes(session: &Session<'_>, findings: &mut Findings) {
    let mut closes = BTreeMap::<&Party, Vec<usize>>::new();
    for (at, event) in session.events.iter().enumerate() {
        if let EventKind::Closed { by: by @ (Party::Visitor | Party::Agent(_)) } = &event.kind {
            closes.entry(by).or_default().push(at);
        }
    }
    for (by, events) in closes {
        let is_match =
            |op: &Op<'_>| matches!(op.what, Request::Close { .. }) && op.by == *by && !session.close_is_noop(op);
        let ops = effective(session, is_match);
        findings.checked += events.len() as u64;
        for at in without_cause(session, &events, &ops) {
            report_missing_cause(session, at, format!("no operation of {by} explains the close"), &ops, findings);
        }
    }
    let mut moves = BTreeMap::<&AgentId, Vec<usize>>::new();
    for span in session.ownership.moves() {
        moves.entry(span.agent).or_default().push(span.from);
    }
    for (agent, events) in moves {
        let ops = effective(session, |op| matches!(op.what, Request::Move { agent: to, .. } if to == agent));
        findings.checked += events.len() as u64;
        for at in without_cause(session, &events, &ops) {
            let text = format!(
                "{} held it, and no move explains the assignment to agent {agent}",
                name(session.ownership.before[at])
            );
            report_missing_cause(session, at, text, &ops, findings);
        }
    }
}

fn report_missing_cause(session: &Session<'_>, at: usize, text: String, ops: &[&Op<'_>], findings: &mut Findings) {
    let event = &session.events[at];
    let mut lines = vec![line_of(session, event), session.final_line];
    let shown = session.timeline.shown[at];
    // Show the operations closest to the event.
    let near = ops.partition_point(|op| op.invoked < shown);
    lines.extend(ops[near.saturating_sub(2)..].iter().take(3).flat_map(|op| op.lines()));
    findings.add_violation(session, Some(event.seq), format!("{text} at seq {}", event.seq), &lines);
}

/// Returns the operations that may have had an effect, ordered by start.
fn effective<'s, 'a>(session: &'s Session<'a>, is_match: impl Fn(&Op<'a>) -> bool) -> Vec<&'s Op<'a>> {
    session.ops.iter().filter(|op| !op.is_failed() && is_match(op)).collect()
}

/// Returns the events that no operation explains. An event's window is the period in which it can have happened.
/// Each operation can cause one event, and must overlap that event's window.
///
/// Windows are monotonic, so the events that match an operation are adjacent.
/// Each event takes the operation that matches the fewest later events. This minimizes the number of events without a
/// cause (Glover 1967, convex matching).
fn without_cause(session: &Session<'_>, events: &[usize], ops: &[&Op<'_>]) -> Vec<usize> {
    let (earliest, latest) = (&session.timeline.earliest, &session.timeline.latest);
    let mut event_ranges: Vec<(usize, usize)> = ops
        .iter()
        .map(|op| {
            let first = events.partition_point(|at| latest[*at] < op.invoked);
            let after = events.partition_point(|at| earliest[*at] <= op.ended());
            (first, after)
        })
        .filter(|(first, after)| first < after)
        .collect();
    event_ranges.sort_unstable();
    let mut upcoming_ranges = event_ranges.into_iter().peekable();
    let mut available_ops = BinaryHeap::new();
    let mut unexplained = Vec::new();
    for (number, at) in events.iter().enumerate() {
        while let Some((_, after)) = upcoming_ranges.next_if(|(first, _)| *first <= number) {
            available_ops.push(Reverse(after));
        }
        while available_ops.peek().is_some_and(|Reverse(after)| *after <= number) {
            available_ops.pop();
        }
        if available_ops.pop().is_none() {
            unexplained.push(*at);
        }
    }
    unexplained
}
