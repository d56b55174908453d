//! Builds histories for tests. A history has two nodes, one session `s`, its visitor (clients 1 and 2), the agents `a`
//! (client 3) and `b` (client 4), and an operator (client 5).

use crate::checkers::check_all;
use crate::checkers::verdict::Verdict;
use crate::history::*;

pub const VISITOR: u64 = 1;
pub const TAB: u64 = 2;
pub const A: u64 = 3;
pub const B: u64 = 4;
pub const OPERATOR: u64 = 5;

#[derive(Clone)]
pub struct HistoryBuilder {
    pub lines: Vec<Record>,
    ops: u64,
}

pub fn session() -> SessionId {
    SessionId::from("s")
}

fn event(seq: u64, kind: EventKind) -> Event {
    Event { session: session(), seq: Seq(seq), ts: seq, kind }
}

pub fn visitor(seq: u64, text: &str) -> Event {
    event(seq, EventKind::Message { from: Party::Visitor, text: text.into() })
}

pub fn agent(seq: u64, from: &str, text: &str) -> Event {
    event(seq, EventKind::Message { from: Party::Agent(AgentId::from(from)), text: text.into() })
}

pub fn assigned(seq: u64, agent: &str) -> Event {
    event(seq, EventKind::Assigned { agent: AgentId::from(agent) })
}

pub fn closed(seq: u64, by: &str) -> Event {
    event(seq, EventKind::Closed { by: Party::from(std::sync::Arc::from(by)) })
}

pub fn close() -> Request {
    Request::Close { session: session(), seen: None }
}

pub fn close_seen(seen: u64) -> Request {
    Request::Close { session: session(), seen: Some(seen) }
}

pub fn history(after: u64, limit: u64) -> Request {
    Request::History { session: session(), after, limit }
}

pub fn to_agent(agent: &str) -> Request {
    Request::Move { session: session(), agent: AgentId::from(agent) }
}

pub fn send(n: u64, text: &str) -> Request {
    Request::Send { session: session(), device: DeviceId::from("d"), n, text: text.into() }
}

pub fn page(events: &[Event], head: u64) -> Option<Reply> {
    Some(Reply::History { events: events.to_vec(), head })
}

impl HistoryBuilder {
    pub fn new() -> HistoryBuilder {
        let mut builder = HistoryBuilder { lines: Vec::new(), ops: 0 };
        let nodes = vec![NodeId(1), NodeId(2)];
        builder.record(Body::Run { seed: 7, nodes, shards: 1, sessions: 1, kind: RunKind::Sim });
        let agent = |name| Actor::Agent(AgentId::from(name));
        let all = [Actor::Visitor(session()), Actor::Visitor(session()), agent("a"), agent("b"), Actor::Operator];
        for (client, who) in (1..).map(ClientId).zip(all) {
            builder.record(Body::Client { client, who });
        }
        builder
    }

    pub fn record(&mut self, body: Body) -> &mut HistoryBuilder {
        self.lines.push(Record { t: self.lines.len() as u64, body });
        self
    }

    pub fn invoke(&mut self, client: u64, what: Request) -> u64 {
        self.ops += 1;
        self.record(Body::Invoke { op: OpId(self.ops), client: ClientId(client), what });
        self.ops
    }

    pub fn ok(&mut self, op: u64, result: Option<Reply>) -> &mut HistoryBuilder {
        self.record(Body::Ok { op: OpId(op), result })
    }

    pub fn acked(&mut self, op: u64, seq: u64) -> &mut HistoryBuilder {
        self.ok(op, Some(Reply::Sent { seq: Seq(seq), ts: seq, dup: false }))
    }

    pub fn fail(&mut self, op: u64, code: &str) -> &mut HistoryBuilder {
        self.record(Body::Fail { op: OpId(op), code: code.to_owned() })
    }

    pub fn unknown(&mut self, op: u64) -> &mut HistoryBuilder {
        self.record(Body::Unknown { op: OpId(op), why: "time out".to_owned() })
    }

    /// Adds a send and its ack.
    pub fn sent(&mut self, client: u64, n: u64, text: &str, seq: u64) -> &mut HistoryBuilder {
        let op = self.invoke(client, send(n, text));
        self.acked(op, seq)
    }

    /// Adds an operation that is acknowledged immediately.
    pub fn completed_op(&mut self, client: u64, what: Request, result: Option<Reply>) -> &mut HistoryBuilder {
        let op = self.invoke(client, what);
        self.ok(op, result)
    }

    /// Adds an operation that is refused immediately.
    pub fn refused(&mut self, client: u64, what: Request, code: &str) -> &mut HistoryBuilder {
        let op = self.invoke(client, what);
        self.fail(op, code)
    }

    pub fn delivered(&mut self, client: u64, socket: u64, events: &[Event]) -> &mut HistoryBuilder {
        for event in events {
            self.record(Body::Event { client: ClientId(client), socket: Socket(socket), event: event.clone() });
        }
        self
    }

    pub fn connected(&mut self, client: u64, socket: u64) -> &mut HistoryBuilder {
        self.record(Body::Connected { client: ClientId(client), socket: Socket(socket), node: NodeId(1) })
    }

    pub fn disconnected(&mut self, client: u64, socket: u64) -> &mut HistoryBuilder {
        self.record(Body::Disconnected { client: ClientId(client), socket: Socket(socket), node: NodeId(1) })
    }

    pub fn final_of(&mut self, node: u64, events: &[Event]) -> &mut HistoryBuilder {
        self.record(Body::Final { node: NodeId(node), session: session(), events: events.to_vec() })
    }

    /// Adds the same final history for both nodes.
    pub fn finals(&mut self, events: &[Event]) -> &mut HistoryBuilder {
        self.final_of(1, events).final_of(2, events)
    }

    pub fn verdict(&self) -> Verdict {
        check_all(&self.lines)
    }

    pub fn assert_passes(&self) {
        let verdict = self.verdict();
        assert_eq!(verdict.broken(), Vec::<&str>::new(), "{verdict}");
    }

    /// Asserts that this property is violated.
    pub fn assert_violates(&self, property: &str) {
        let verdict = self.verdict();
        assert!(verdict.broken().contains(&property), "expected a violation of {property}:\n{verdict}");
    }
}
