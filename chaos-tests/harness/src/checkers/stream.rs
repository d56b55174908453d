//! `stream`: a subscriber receives every event exactly once, in order, and nothing else.
//! The `caught_up` checker verifies that it also received the last events.
//!
//! A visitor follows its session from seq 1 onward. An agent follows only a range of events, called its part.
//! The part begins at the conversation's first event, right after the last `queued` event, or at the agent's
//! `assigned` event.
//! It ends with `closed`, `queued`, or an `assigned` to another agent. The end of a part may be missing only if it
//! happened while no socket was open.

use std::collections::BTreeMap;

use crate::checkers::findings::Findings;
use crate::checkers::index::{Client, Delivered, Index, Line, Session};
use crate::history::{Actor, AgentId, ClientId, EventKind, Seq, Socket};

pub const NAME: &str = "stream";

pub fn check(index: &Index<'_>) -> Findings {
    let mut findings = Findings::of(NAME);
    for session in index.sessions.values().filter(|session| session.has_final()) {
        for (client, delivered) in by_client(session) {
            let Some(client) = index.clients.get(&client) else { continue };
            let mut stream = Stream { session, client, before: None };
            for next in delivered {
                findings.count();
                if let Err(text) = stream.check_next(next) {
                    let before = stream.before.map_or(Line::NEVER, |(_, line, _)| line);
                    findings.add_violation(
                        session,
                        Some(next.event.seq),
                        text,
                        &[before, next.line, session.final_line],
                    );
                }
                stream.before = Some((next.event.seq, next.line, next.socket));
            }
        }
    }
    findings
}

/// Returns the session's events that each client received, in order.
pub(super) fn by_client<'s, 'a>(session: &'s Session<'a>) -> BTreeMap<ClientId, Vec<&'s Delivered<'a>>> {
    let mut clients = BTreeMap::<ClientId, Vec<_>>::new();
    for delivered in &session.delivered {
        clients.entry(delivered.client).or_default().push(delivered);
    }
    clients
}

struct Stream<'s, 'a> {
    session: &'s Session<'a>,
    client: &'s Client<'a>,
    before: Option<(Seq, Line, Socket)>,
}

impl Stream<'_, '_> {
    fn check_next(&self, delivered: &Delivered<'_>) -> Result<(), String> {
        let event = delivered.event;
        let seq = event.seq;
        let Some(at) = self.session.position(seq) else {
            return Err(format!("client {} received seq {seq}, which is not stored", delivered.client));
        };
        if self.session.events[at] != *event {
            return Err(format!(
                "client {} received seq {seq} with different content than is stored",
                delivered.client
            ));
        }
        let Some((before, _, socket)) = self.before else {
            return match self.client.who {
                Actor::Visitor(_) if seq == Seq(1) => Ok(()),
                Actor::Agent(agent) if begins_part(self.session, agent, at) => Ok(()),
                _ => Err(format!("client {} begins at seq {seq}", delivered.client)),
            };
        };
        if delivered.socket < socket {
            return Err(format!("client {} received seq {seq} on an old socket", delivered.client));
        }
        if seq <= before {
            return Err(format!("client {} received seq {seq} after {before}", delivered.client));
        }
        match self.client.who {
            Actor::Agent(agent) => self.check_next_for_agent(agent, delivered, at, before, socket),
            _ if seq.0 == before.0 + 1 => Ok(()),
            _ => Err(format!("client {} received seq {seq} after {before}", delivered.client)),
        }
    }

    fn check_next_for_agent(
        &self,
        agent: &AgentId,
        delivered: &Delivered<'_>,
        at: usize,
        before: Seq,
        socket: Socket,
    ) -> Result<(), String> {
        let (seq, client) = (delivered.event.seq, delivered.client);
        // A delivered event that is not stored violates another property.
        let Some(last) = self.session.position(before) else { return Ok(()) };
        let has_ended = ends_subscription(self.session, agent, last);
        if !has_ended && at == last + 1 {
            return Ok(());
        }
        if !begins_part(self.session, agent, at) {
            return Err(match has_ended {
                true => format!("agent {agent}'s client {client} received seq {seq}; its part had ended with {before}"),
                false => format!("agent {agent}'s client {client} received seq {seq} after {before}"),
            });
        }
        let may_skip_end =
            delivered.socket != socket && (last + 1..at).any(|at| ends_subscription(self.session, agent, at));
        if has_ended || may_skip_end {
            return Ok(());
        }
        Err(format!("agent {agent}'s client {client} received seq {seq} after {before}, missing the end of its part"))
    }
}

/// Whether an agent's part may begin with the event at this position.
pub(super) fn begins_part(session: &Session<'_>, agent: &AgentId, at: usize) -> bool {
    let spans = &session.ownership.spans;
    // These positions are strictly ascending.
    let span_index = spans.partition_point(|span| span.follows_from < at);
    let first = spans.get(span_index).is_some_and(|span| span.follows_from == at && span.agent == agent);
    let span_index = spans.partition_point(|span| span.from < at);
    first || spans.get(span_index).is_some_and(|span| span.from == at && span.agent == agent)
}

/// Whether the event at this position ends an agent's part.
pub(super) fn ends_subscription(session: &Session<'_>, agent: &AgentId, at: usize) -> bool {
    match &session.events[at].kind {
        EventKind::Closed { .. } | EventKind::Queued { .. } => true,
        EventKind::Assigned { agent: to } => to != agent,
        _ => false,
    }
}
