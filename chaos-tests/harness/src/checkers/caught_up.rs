//! `caught-up`: every client that is connected at the end has received all its events.
//! The `stream` checker verifies their order.

use std::collections::BTreeMap;

use crate::checkers::findings::Findings;
use crate::checkers::index::{Client, Delivered, Index, Line, Session};
use crate::checkers::ownership::Holder;
use crate::checkers::stream::{by_client, ends_subscription};
use crate::history::{Actor, AgentId, ClientId, Seq, Socket};

pub const NAME: &str = "caught-up";

pub fn check(index: &Index<'_>) -> Findings {
    let mut findings = Findings::of(NAME);
    let mut connected = BTreeMap::<&Actor, Vec<(ClientId, Socket)>>::new();
    for (id, client) in &index.clients {
        if let Some(socket) = client.connected {
            connected.entry(client.who).or_default().push((*id, socket));
        }
    }
    for session in index.sessions.values().filter(|session| session.has_final()) {
        let delivered = by_client(session);
        let mut expected: Vec<(ClientId, usize)> = Vec::new();
        let holder =
            if let Holder::Held(agent) = session.ownership.last { Some(Actor::Agent(agent.clone())) } else { None };
        for who in [Some(Actor::Visitor(session.id.clone())), holder].iter().flatten() {
            expected.extend(connected.get(who).into_iter().flatten().map(|(id, _)| (*id, session.events.len())));
        }
        for (id, delivered) in &delivered {
            let Some(Client { who: Actor::Agent(agent), connected: Some(socket) }) = index.clients.get(id) else {
                continue;
            };
            if session.ownership.last != Holder::Held(agent) {
                expected.extend(end_of_part(session, agent, *socket, delivered).map(|end| (*id, end)));
            }
        }
        for (client, expected) in expected {
            findings.count();
            check_reached(
                session,
                client,
                delivered.get(&client).and_then(|delivered| delivered.last()),
                expected,
                &mut findings,
            );
        }
    }
    findings
}

/// Returns the position up to which an agent that no longer holds the session must have received events.
/// This applies only if the agent received some of them on the socket that is still open. After a reconnect, an agent
/// does not receive events that it may no longer read.
fn end_of_part(session: &Session<'_>, agent: &AgentId, socket: Socket, delivered: &[&Delivered<'_>]) -> Option<usize> {
    let last = delivered.last().filter(|last| last.socket == socket)?;
    let at = session.position(last.event.seq)?;
    if ends_subscription(session, agent, at) {
        return None;
    }
    (at + 1..session.events.len()).find(|at| ends_subscription(session, agent, *at)).map(|end| end + 1)
}

/// Checks that a client received the event before position `expected`.
fn check_reached(
    session: &Session<'_>,
    client: ClientId,
    last: Option<&&Delivered<'_>>,
    expected: usize,
    findings: &mut Findings,
) {
    let Some(event) = expected.checked_sub(1).map(|at| &session.events[at]) else { return };
    let reached = last.map_or(Seq(0), |delivered| delivered.event.seq);
    if reached < event.seq {
        let text = format!("client {client} is connected, but only received up to seq {reached} of {}", event.seq);
        let shown = session.timeline.shown[expected - 1];
        let lines = [last.map_or(Line::NEVER, |delivered| delivered.line), shown, session.final_line];
        findings.add_violation(session, Some(event.seq), text, &lines);
    }
}
