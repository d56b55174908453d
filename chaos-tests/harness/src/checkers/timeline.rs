//! Computes the window in which each event of a session can have been committed.
//! Invariant: the window opens once every event up to this one has a possible cause that has started.
//! It closes when a client first observes this event or a later one.

use std::collections::HashMap;

use crate::checkers::index::{Line, Op, Session};
use crate::history::{EventKind, Party, Request, Seq};

/// For each position of the final history, the lines between which the event was committed.
#[derive(Default)]
pub struct Timeline {
    /// The lower bounds, which never decrease from one event to the next.
    pub earliest: Vec<Line>,
    /// The upper bounds, which never decrease from one event to the next.
    pub latest: Vec<Line>,
    /// The first line that shows the event itself, or `NEVER` if only the final history does.
    pub shown: Vec<Line>,
}

impl Timeline {
    pub(super) fn of(session: &Session<'_>) -> Timeline {
        let mut earliest = causes(session);
        for at in 1..earliest.len() {
            earliest[at] = earliest[at].max(earliest[at - 1]);
        }
        let shown = shown(session);
        let mut latest = shown.clone();
        for at in (1..latest.len()).rev() {
            latest[at - 1] = latest[at - 1].min(latest[at]);
        }
        Timeline { earliest, latest, shown }
    }

    /// Returns the number of events that were known to some client before this line.
    pub fn known_before(&self, line: Line) -> usize {
        self.latest.partition_point(|latest| *latest < line)
    }
}

/// Returns for each event the start of the earliest operation that can have caused it.
fn causes(session: &Session<'_>) -> Vec<Line> {
    let may_close = |op: &Op<'_>| matches!(op.what, Request::Close { .. }) && !session.close_is_noop(op);
    let mut closes = OpStarts::of(session, |op| may_close(op).then_some(op.by.clone()));
    let mut moves = OpStarts::of(session, |op| match op.what {
        Request::Move { agent, .. } => Some(agent.clone()),
        _ => None,
    });
    let mut earliest = vec![Line::BEFORE_ALL; session.events.len()];
    for (event, at) in session.events.iter().zip(&mut earliest) {
        match &event.kind {
            EventKind::Message { text, .. } => {
                let attempts = session.message(text).map_or(&[] as &[usize], |message| &message.attempts);
                let first = attempts.iter().map(|at| &session.ops[*at]).find(|op| !op.is_failed());
                *at = first.map_or(Line::BEFORE_ALL, |op| op.invoked);
            }
            EventKind::Closed { by: by @ (Party::Visitor | Party::Agent(_)) } => *at = closes.next(by),
            _ => {}
        }
    }
    for span in session.ownership.moves() {
        earliest[span.from] = moves.next(span.agent);
    }
    earliest
}

/// The starts of operations that may have had an effect, grouped by target.
/// For each target, the k-th effect cannot happen before the k-th operation has started.
struct OpStarts<K>(HashMap<K, std::vec::IntoIter<Line>>);

impl<K: std::hash::Hash + Eq> OpStarts<K> {
    fn of(session: &Session<'_>, key: impl Fn(&Op<'_>) -> Option<K>) -> OpStarts<K> {
        let mut starts = HashMap::<K, Vec<Line>>::new();
        for op in session.ops.iter().filter(|op| !op.is_failed()) {
            if let Some(key) = key(op) {
                starts.entry(key).or_default().push(op.invoked);
            }
        }
        OpStarts(starts.into_iter().map(|(key, lines)| (key, lines.into_iter())).collect())
    }

    fn next(&mut self, key: &K) -> Line {
        self.0.get_mut(key).and_then(Iterator::next).unwrap_or(Line::BEFORE_ALL)
    }
}

/// Returns for each event the first line that shows it: an ack, a delivery, a history page or its head.
fn shown(session: &Session<'_>) -> Vec<Line> {
    let mut shown = vec![Line::NEVER; session.events.len()];
    let mut show = |seq, line: Line| {
        if let Some(at) = session.position(seq) {
            shown[at] = shown[at].min(line);
        }
    };
    for delivered in &session.delivered {
        show(delivered.event.seq, delivered.line);
    }
    for op in &session.ops {
        if let Some((seq, _, line)) = op.acked() {
            show(seq, line);
        }
        if let Some((events, head, line)) = op.page() {
            show(Seq(head), line);
            for event in events {
                show(event.seq, line);
            }
        }
    }
    shown
}
