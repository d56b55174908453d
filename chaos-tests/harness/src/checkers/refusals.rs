//! `refusals`: each result was correct at some moment during its operation.
//! An agent that was refused did not hold the session at that moment. For an acknowledged close or move, the session
//! was in the requested state at that moment. The `assignment` checker verifies the stored events.

use std::collections::BTreeMap;

use crate::checkers::findings::Findings;
use crate::checkers::index::{End, Index, Line, Op, Session};
use crate::history::{AgentId, Party, Request};

pub const NAME: &str = "refusals";

/// The codes that mean "not yours" or "not open". Other codes, such as overloaded or too long, imply nothing about the
/// session.
pub const CODES: &[&str] = &["forbidden", "closed", "not_found"];

pub fn check(index: &Index<'_>) -> Findings {
    let mut findings = Findings::of(NAME);
    for session in index.sessions.values().filter(|session| session.has_final()) {
        let times = HolderPeriods::of(session);
        for op in &session.ops {
            if matches!(op.what, Request::Send { .. } | Request::Close { .. } | Request::Move { .. }) {
                times.check(session, op, &mut findings);
            }
        }
    }
    findings
}

/// The first and last history line of a period. Lists of periods are sorted by both bounds.
type Period = (Line, Line);

struct HolderPeriods<'a> {
    /// When each agent certainly held the session.
    held: BTreeMap<&'a AgentId, Vec<Period>>,
    /// When each agent may have held it.
    maybe_held: BTreeMap<&'a AgentId, Vec<Period>>,
    /// When a conversation was certainly open.
    open: Vec<Period>,
}

impl<'a> HolderPeriods<'a> {
    fn of(session: &Session<'a>) -> HolderPeriods<'a> {
        let (earliest, latest) = (&session.timeline.earliest, &session.timeline.latest);
        let mut times = HolderPeriods { held: BTreeMap::new(), maybe_held: BTreeMap::new(), open: Vec::new() };
        for span in &session.ownership.spans {
            let surely = (latest[span.from], span.to.map_or(Line::NEVER, |to| earliest[to]));
            let maybe = (earliest[span.from], span.to.map_or(Line::NEVER, |to| latest[to]));
            times.held.entry(span.agent).or_default().push(surely);
            times.maybe_held.entry(span.agent).or_default().push(maybe);
        }
        let surely = |from: usize, to: Option<usize>| (latest[from], to.map_or(Line::NEVER, |to| earliest[to]));
        times.open = session.ownership.conversations.iter().map(|open| surely(open.from, open.to)).collect();
        times
    }

    fn check(&self, session: &Session<'_>, op: &Op<'_>, findings: &mut Findings) {
        let is_refused = match op.end {
            End::Ok { .. } => false,
            End::Failed { code, .. } if CODES.contains(&code) => true,
            End::Failed { .. } | End::Unknown { .. } => return,
        };
        findings.count();
        let surely_held = |agent| surrounding(self.held.get(agent).map_or(&[], Vec::as_slice), op);
        let (period, text) = match (op.what, &op.by, is_refused) {
            (Request::Send { .. }, Party::Visitor, true) => {
                return findings.add_violation(session, None, "a visitor's send was refused".to_owned(), &op.lines());
            }
            (Request::Close { .. }, _, true) if session.close_may_be_stale(op) => return,
            (Request::Send { .. } | Request::Close { .. }, Party::Agent(agent), true) => {
                (surely_held(agent), format!("agent {agent} was refused while it held the session"))
            }
            (Request::Close { .. }, _, true) => {
                (surrounding(&self.open, op), "a close was refused while a conversation was open".to_owned())
            }
            (Request::Move { agent, .. }, _, true) => {
                (surrounding(&self.open, op), format!("a move to agent {agent} was refused in an open conversation"))
            }
            // The conversation had ended before the close, or there was none.
            (Request::Close { .. }, _, false) if session.close_may_be_noop(op) => return,
            (Request::Close { .. }, by, false) => (
                surrounding(&self.open, op),
                format!("a close by {by} was acknowledged, but the conversation stayed open"),
            ),
            (Request::Move { agent, .. }, _, false) => {
                if !self.maybe_held.get(agent).is_some_and(|times| overlaps(times, op)) {
                    let text = format!("a move to agent {agent} was acknowledged, but it did not get the session");
                    findings.add_violation(session, None, text, &op.lines());
                }
                return;
            }
            _ => return,
        };
        if let Some((from, to)) = period {
            let [begin, end] = op.lines();
            findings.add_violation(session, None, text, &[begin, end, from, to]);
        }
    }
}

/// Returns the period that contains the whole operation, if any.
fn surrounding(periods: &[Period], op: &Op<'_>) -> Option<Period> {
    let after = periods.partition_point(|(from, _)| *from < op.invoked);
    let candidate = periods[..after].last()?;
    (op.ended() < candidate.1).then_some(*candidate)
}

/// Whether a period overlaps the operation.
fn overlaps(periods: &[Period], op: &Op<'_>) -> bool {
    let before = periods.partition_point(|(from, _)| *from <= op.ended());
    periods[..before].last().is_some_and(|(_, to)| *to >= op.invoked)
}
