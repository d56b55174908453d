//! `linearizable-holder`: searches for an order of a session's operations that explains every result, using a model of
//! who holds the session.
//! Unlike the `assignment` checker, it ignores the seq order and uses only the time window of each event.
//! Invariant: sessions for which the search gave up are counted separately.

use std::collections::HashMap;
use std::rc::Rc;

use crate::checkers::findings::Findings;
use crate::checkers::index::{End, Index, Line, Message, Op, Session};
use crate::checkers::ownership::Holder;
use crate::checkers::refusals::CODES;
use crate::checkers::wgl::{Answer, Effect, Model, TimedCall, search};
use crate::history::{AgentId, EventKind, Party, Request};

pub const NAME: &str = "linearizable-holder";

/// An agent, numbered by first appearance in the session.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub struct Seat(pub usize);

/// The model of who holds a session.
pub struct HolderModel;

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum State {
    /// No conversation is open.
    Idle,
    /// A conversation is open, and no agent has it.
    Waiting,
    Held(Seat),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Call {
    pub act: Act,
    pub outcome: Outcome,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Act {
    /// The visitor's message that opened a conversation.
    Open,
    /// The desk assigns the conversation to an agent.
    Assign(Seat),
    /// An operator moves the conversation to an agent.
    Move(Seat),
    AgentSend(Seat),
    AgentClose(Seat),
    /// A close by the visitor or the system.
    Close,
    /// The conversation goes back to the queue.
    Release,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Outcome {
    Ok,
    Refused,
    Unknown,
}

impl State {
    /// Returns the state after the act, or `None` if the act is refused.
    /// A close without an open conversation may be acknowledged or refused.
    pub fn after(self, act: Act) -> Option<State> {
        match (act, self) {
            (Act::Open, State::Idle) => Some(State::Waiting),
            (Act::Assign(seat), State::Waiting) => Some(State::Held(seat)),
            (Act::Move(seat), State::Waiting | State::Held(_)) => Some(State::Held(seat)),
            (Act::AgentSend(seat), State::Held(holder)) if seat == holder => Some(self),
            (Act::AgentClose(seat), State::Held(holder)) if seat == holder => Some(State::Idle),
            (Act::Release, State::Held(_)) => Some(State::Waiting),
            (Act::AgentClose(_), State::Idle) | (Act::Close, _) => Some(State::Idle),
            _ => None,
        }
    }

    /// Whether the act may be refused.
    pub fn refuses(self, act: Act) -> bool {
        self.after(act).is_none() || (self == State::Idle && matches!(act, Act::Close | Act::AgentClose(_)))
    }
}

impl Model for HolderModel {
    type State = State;
    type Call = Call;

    fn start(&self) -> State {
        State::Idle
    }

    fn step(&self, state: &State, call: &Call) -> Option<State> {
        match call.outcome {
            Outcome::Ok => state.after(call.act),
            Outcome::Refused => state.refuses(call.act).then_some(*state),
            Outcome::Unknown => Some(state.after(call.act).unwrap_or(*state)),
        }
    }

    fn is_read(&self, call: &Call) -> bool {
        call.outcome == Outcome::Refused || matches!(call.act, Act::AgentSend(_))
    }
}

/// A call from the history, with the lines that record it.
struct RecordedCall {
    call: Call,
    invoked: Line,
    returned: Line,
    lines: [Line; 2],
}

pub fn check(index: &Index<'_>) -> Findings {
    let mut findings = Findings::of(NAME);
    for session in index.sessions.values().filter(|session| session.has_final()) {
        check_session(session, index.limits.search_steps_max, &mut findings);
    }
    findings
}

fn check_session(session: &Session<'_>, steps_max: u64, findings: &mut Findings) {
    let mut collector = CallCollector { session, seats: Vec::new(), calls: Vec::new() };
    session.ops.iter().for_each(|op| collector.add_op(op));
    session.messages.iter().for_each(|message| collector.add_message(message));
    if collector.calls.is_empty() {
        return;
    }
    collector.add_events();
    let CallCollector { mut calls, seats, .. } = collector;
    calls.sort_by_key(|item| (item.invoked, item.returned));
    let changes = ChangeWindows::of(session, &seats);
    let timed: Vec<_> = calls
        .iter()
        .map(|item| TimedCall {
            call: item.call,
            invoked: item.invoked.0,
            returned: (item.returned != Line::NEVER).then_some(item.returned.0),
            effect: changes.effect_of(item.call.act),
        })
        .collect();
    match search(&HolderModel, &timed, steps_max) {
        Answer::Linearizable => findings.count(),
        Answer::GaveUp => findings.gave_up += 1,
        Answer::NotLinearizable { stuck } => {
            findings.count();
            let culprit = &calls[stuck];
            let mut lines = culprit.lines.to_vec();
            // Add the last calls that began before this one ended. One of them is the other half of the contradiction.
            let nearby = calls.iter().rev().filter(|item| item.invoked <= culprit.returned);
            lines.extend(nearby.flat_map(|item| item.lines).filter(|line| line.is_real()).take(8));
            let text = format!("no order of the operations explains {}", describe(&culprit.call, &seats));
            findings.add_violation(session, None, text, &lines);
        }
    }
}

/// The windows in which each act can have changed the holder. Each change is an event in the final history.
struct ChangeWindows(HashMap<Act, Rc<[(usize, usize)]>>);

impl ChangeWindows {
    fn of(session: &Session<'_>, seats: &[&AgentId]) -> ChangeWindows {
        let mut times = HashMap::<Act, Vec<(usize, usize)>>::new();
        let seat = |agent: &AgentId| seats.iter().position(|known| *known == agent).map(Seat);
        for (at, event) in session.events.iter().enumerate() {
            let act = match &event.kind {
                EventKind::Assigned { agent } => seat(agent).map(Act::Move),
                EventKind::Closed { by: Party::Agent(agent) } => seat(agent).map(Act::AgentClose),
                EventKind::Closed { .. } => Some(Act::Close),
                _ => None,
            };
            if let Some(act) = act {
                let window = (session.timeline.earliest[at].0, session.timeline.latest[at].0);
                times.entry(act).or_default().push(window);
            }
        }
        ChangeWindows(times.into_iter().map(|(act, times)| (act, times.into())).collect())
    }

    fn effect_of(&self, act: Act) -> Effect {
        match act {
            // These acts are events themselves, so the call's own times are enough.
            Act::Open | Act::Assign(_) | Act::Release => Effect::Anytime,
            _ => Effect::Within(self.0.get(&act).cloned().unwrap_or_default()),
        }
    }
}

fn describe(call: &Call, seats: &[&AgentId]) -> String {
    let outcome = match call.outcome {
        Outcome::Ok => "acknowledged",
        Outcome::Refused => "refused",
        Outcome::Unknown => "without an answer",
    };
    match call.act {
        Act::Open => format!("a new conversation, {outcome}"),
        Act::Assign(seat) => format!("an assignment to agent {}, {outcome}", seats[seat.0]),
        Act::Move(seat) => format!("a move to agent {}, {outcome}", seats[seat.0]),
        Act::AgentSend(seat) => format!("a send by agent {}, {outcome}", seats[seat.0]),
        Act::AgentClose(seat) => format!("a close by agent {}, {outcome}", seats[seat.0]),
        Act::Close => format!("a close, {outcome}"),
        Act::Release => format!("a return to the queue, {outcome}"),
    }
}

/// Collects the calls of a session. It omits calls that had no response and no effect.
struct CallCollector<'s, 'a> {
    session: &'s Session<'a>,
    seats: Vec<&'s AgentId>,
    calls: Vec<RecordedCall>,
}

impl<'s> CallCollector<'s, '_> {
    fn seat(&mut self, agent: &'s AgentId) -> Seat {
        if let Some(at) = self.seats.iter().position(|known| *known == agent) {
            return Seat(at);
        }
        self.seats.push(agent);
        Seat(self.seats.len() - 1)
    }

    /// Adds closes, moves and refused sends.
    fn add_op(&mut self, op: &'s Op<'_>) {
        if self.session.close_is_noop(op) {
            return;
        }
        // An acknowledged close may have had no effect, because its conversation may have ended before.
        let may_be_noop = self.session.close_may_be_noop(op);
        let outcome = match op.end {
            End::Ok { .. } if may_be_noop => Outcome::Unknown,
            End::Ok { .. } => Outcome::Ok,
            End::Failed { .. } if self.session.close_may_be_stale(op) => return,
            End::Failed { code, .. } if CODES.contains(&code) => Outcome::Refused,
            End::Failed { .. } => return,
            End::Unknown { .. } => Outcome::Unknown,
        };
        let act = match (op.what, &op.by) {
            (Request::Move { agent, .. }, _) => Act::Move(self.seat(agent)),
            (Request::Close { .. }, Party::Agent(agent)) => Act::AgentClose(self.seat(agent)),
            (Request::Close { .. }, _) => Act::Close,
            (Request::Send { .. }, Party::Agent(agent)) if outcome == Outcome::Refused => {
                Act::AgentSend(self.seat(agent))
            }
            _ => return,
        };
        let call = Call { act, outcome };
        let returned = if may_be_noop { Line::NEVER } else { op.ended() };
        self.calls.push(RecordedCall { call, invoked: op.invoked, returned, lines: op.lines() });
    }

    /// Adds an agent's message that took effect. It counts once, whichever attempt succeeded, and ends when a client
    /// first observed it.
    fn add_message(&mut self, message: &'s Message<'_>) {
        let Party::Agent(agent) = &message.by else { return };
        let attempts = message.attempts.iter().map(|at| &self.session.ops[*at]);
        let acked = attempts.clone().find_map(Op::acked).map_or(Line::NEVER, |(.., line)| line);
        let position = self.session.seqs_of(message.text).first().and_then(|seq| self.session.position(*seq));
        let returned = position.map_or(Line::NEVER, |at| self.session.timeline.latest[at]).min(acked);
        let Some(first) = attempts.into_iter().find(|op| !op.is_failed()) else { return };
        if returned == Line::NEVER || returned < first.invoked {
            return;
        }
        let call = Call { act: Act::AgentSend(self.seat(agent)), outcome: Outcome::Ok };
        self.calls.push(RecordedCall { call, invoked: first.invoked, returned, lines: [first.invoked, returned] });
    }

    /// Adds the system's own actions, and the visitor's messages that open a conversation.
    fn add_events(&mut self) {
        let session = self.session;
        for item in &session.ownership.conversations {
            if matches!(session.events[item.from].kind, EventKind::Message { from: Party::Visitor, .. }) {
                self.add_event(Act::Open, item.from);
            }
        }
        for span in &session.ownership.spans {
            // If another agent had the session before, an operator's move caused the assignment.
            if !matches!(session.ownership.before[span.from], Holder::Held(_)) {
                let seat = self.seat(span.agent);
                self.add_event(Act::Assign(seat), span.from);
            }
        }
        for (at, event) in session.events.iter().enumerate() {
            match event.kind {
                EventKind::Closed { by: Party::System } => self.add_event(Act::Close, at),
                // A conversation with a bot counts as waiting, so a handoff changes nothing.
                EventKind::Queued { .. } if !session.is_handoff(at) => self.add_event(Act::Release, at),
                _ => {}
            }
        }
    }

    fn add_event(&mut self, act: Act, at: usize) {
        let (earliest, returned) = (self.session.timeline.earliest[at], self.session.timeline.latest[at]);
        // An impossible window is a violation of `real-time-order`. It must not count as another one here.
        let invoked = if earliest < returned { earliest } else { Line::BEFORE_ALL };
        let call = Call { act, outcome: Outcome::Ok };
        self.calls.push(RecordedCall { call, invoked, returned, lines: [earliest, returned] });
    }
}
