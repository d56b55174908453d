//! Groups the lines of a run by session, so that each check reads only what it needs. It also reports lines that
//! contradict each other.
//! Invariant: within a session, everything is in file order.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::fmt;

use crate::checkers::acts::Activity;
use crate::checkers::bots::BotRead;
use crate::checkers::findings::Findings;
use crate::checkers::ownership::Ownership;
use crate::checkers::timeline::Timeline;
use crate::checkers::{Limits, form};
use crate::history::{
    Act, Actor, Body, ClientId, DeviceId, Event, EventKind, NodeId, OpId, Party, Record, Reply, Request, Seq,
    SessionId, Socket,
};

/// A close's `seen` only counts while it is at most this many events behind the head (docs/PROTOCOL.md, `close`).
const SEEN_LAG_MAX: u64 = 1000;

/// A line number, starting at 1. It orders records more precisely than the clock does.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Line(pub usize);

impl Line {
    pub const BEFORE_ALL: Line = Line(0);
    pub const NEVER: Line = Line(usize::MAX);

    /// Whether this is the number of an actual line.
    pub fn is_real(self) -> bool {
        self != Line::BEFORE_ALL && self != Line::NEVER
    }
}

impl fmt::Display for Line {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

/// The first line of the file.
#[derive(Debug, Clone, Copy)]
pub struct Run<'a> {
    pub seed: u64,
    pub nodes: &'a [NodeId],
    pub shards: u32,
    pub sessions: u64,
}

/// A whole run, grouped by session.
pub struct Index<'a> {
    pub records: &'a [Record],
    pub limits: Limits,
    pub run: Option<Run<'a>>,
    pub clients: BTreeMap<ClientId, Client<'a>>,
    pub sessions: BTreeMap<&'a SessionId, Session<'a>>,
    /// Sessions that were erased, or may have been. Only `taken-back` checks them.
    pub erased: BTreeSet<&'a SessionId>,
    /// The acts and erasures, as they were requested and observed.
    pub(super) activity: Activity<'a>,
    /// Lines that contradict each other.
    pub form: Findings,
    /// For each operation, its session and its index there.
    begun: HashMap<OpId, (&'a SessionId, usize)>,
}

pub struct Client<'a> {
    pub who: &'a Actor,
    /// The socket that is open at the end of the history.
    pub connected: Option<Socket>,
}

/// Everything about one session.
pub struct Session<'a> {
    pub id: &'a SessionId,
    /// The session's lines, in ascending order.
    pub lines: Vec<Line>,
    pub ops: Vec<Op<'a>>,
    pub delivered: Vec<Delivered<'a>>,
    pub cursors: Vec<DeliveredCursor<'a>>,
    pub finals: Vec<Final<'a>>,
    pub bot: Option<BotRead<'a>>,
    /// The sent messages. All attempts to send a message are grouped together.
    pub messages: Vec<Message<'a>>,
    by_text: HashMap<&'a str, usize>,
    /// The longest final history, with which everything else is compared. `finals` checks whether the others agree.
    pub events: &'a [Event],
    pub final_line: Line,
    /// The visitor's edits, which `events` shows as `Other`.
    visitor_edits: BTreeSet<Seq>,
    /// The seqs in `events` at which each text occurs.
    seqs_of: HashMap<&'a str, Vec<Seq>>,
    pub ownership: Ownership<'a>,
    pub timeline: Timeline,
}

#[derive(Debug, Clone)]
pub struct Op<'a> {
    pub id: OpId,
    pub client: ClientId,
    pub by: Party,
    pub what: &'a Request,
    pub invoked: Line,
    pub end: End<'a>,
}

#[derive(Debug, Clone, Copy)]
pub enum End<'a> {
    Ok { line: Line, reply: Option<&'a Reply> },
    Failed { line: Line, code: &'a str },
    Unknown { line: Line },
}

/// An event that was delivered to a client.
#[derive(Debug, Clone, Copy)]
pub struct Delivered<'a> {
    pub line: Line,
    pub client: ClientId,
    pub socket: Socket,
    pub event: &'a Event,
}

#[derive(Debug, Clone, Copy)]
pub struct DeliveredCursor<'a> {
    pub line: Line,
    pub client: ClientId,
    pub by: &'a Party,
    pub received: u64,
    pub read: u64,
}

#[derive(Debug, Clone, Copy)]
pub struct Final<'a> {
    pub line: Line,
    pub node: NodeId,
    pub events: &'a [Event],
}

/// A message with one or more send attempts.
pub struct Message<'a> {
    pub by: Party,
    pub device: &'a DeviceId,
    pub n: u64,
    pub text: &'a str,
    /// Indexes in `ops`, in the order in which the attempts began.
    pub attempts: Vec<usize>,
}

impl<'a> Op<'a> {
    /// Returns the line on which the outcome became known, or `NEVER`.
    pub fn ended(&self) -> Line {
        match self.end {
            End::Ok { line, .. } | End::Failed { line, .. } => line,
            End::Unknown { .. } => Line::NEVER,
        }
    }

    pub fn is_failed(&self) -> bool {
        matches!(self.end, End::Failed { .. })
    }

    /// The seq, time and line of an acknowledged send.
    pub fn acked(&self) -> Option<(Seq, u64, Line)> {
        match self.end {
            End::Ok { line, reply: Some(Reply::Sent { seq, ts, .. }) } => Some((*seq, *ts, line)),
            _ => None,
        }
    }

    /// The events, head and line of an answered history read.
    pub fn page(&self) -> Option<(&'a [Event], u64, Line)> {
        match self.end {
            End::Ok { line, reply: Some(Reply::History { events, head }) } => Some((events, *head, line)),
            _ => None,
        }
    }

    pub fn lines(&self) -> [Line; 2] {
        match self.end {
            End::Ok { line, .. } | End::Failed { line, .. } | End::Unknown { line } => [self.invoked, line],
        }
    }
}

impl Message<'_> {
    /// Whether every attempt was refused.
    pub fn is_failed(&self, session: &Session<'_>) -> bool {
        self.attempts.iter().all(|at| session.ops[*at].is_failed())
    }

    /// Whether an attempt was acknowledged.
    pub fn is_acked(&self, session: &Session<'_>) -> bool {
        self.attempts.iter().any(|at| session.ops[*at].acked().is_some())
    }

    pub fn lines(&self, session: &Session<'_>) -> Vec<Line> {
        self.attempts.iter().flat_map(|at| session.ops[*at].lines()).collect()
    }
}

impl Session<'_> {
    /// Whether an acknowledged close may have had no effect, because the conversation that its client saw may already
    /// have been closed.
    pub fn close_may_be_noop(&self, op: &Op<'_>) -> bool {
        let End::Ok { line, .. } = op.end else { return false };
        // If the client saw no open conversation, the close had no effect before its response.
        // Only a delayed duplicate could have one, if it arrives more than `SEEN_LAG_MAX` events later.
        self.has_unseen_event(op, line, |event| matches!(event.kind, EventKind::Closed { .. }))
            || self.saw_no_conversation(op)
    }

    /// Whether a close had no effect regardless of when it arrived, because its client saw no open conversation.
    /// This never holds for agents, whose close is refused in that case.
    pub fn close_is_noop(&self, op: &Op<'_>) -> bool {
        let Request::Close { seen: Some(seen), .. } = op.what else { return false };
        self.saw_no_conversation(op) && self.head().saturating_sub(*seen) <= SEEN_LAG_MAX
    }

    fn saw_no_conversation(&self, op: &Op<'_>) -> bool {
        let Request::Close { seen: Some(seen), .. } = op.what else { return false };
        let is_agent = matches!(op.by, Party::Agent(_));
        let Some(at) = self.position(Seq(*seen)) else { return !is_agent && *seen == 0 };
        // Acts do not show whether a conversation is open.
        let mut kinds = self.events[..=at].iter().rev().map(|event| &event.kind);
        let last = kinds.find(|kind| !matches!(kind, EventKind::Other));
        !is_agent && last.is_none_or(|kind| matches!(kind, EventKind::Closed { .. }))
    }

    /// The last seq, or 0 when there are no events.
    fn head(&self) -> u64 {
        self.events.last().map_or(0, |event| event.seq.0)
    }

    /// Whether a close may be refused even though its agent holds the session.
    /// This happens if the agent was assigned the session after the last event that it had seen, or if the visitor has
    /// written or edited a message since.
    pub fn close_may_be_stale(&self, op: &Op<'_>) -> bool {
        let (End::Failed { line, code, .. }, Party::Agent(by)) = (op.end, &op.by) else { return false };
        self.has_unseen_event(op, line, |event| match &event.kind {
            EventKind::Assigned { agent } => agent == by,
            EventKind::Message { from: Party::Visitor, .. } => code == "closed",
            _ => code == "closed" && self.visitor_edits.contains(&event.seq),
        })
    }

    /// Whether a matching event may have happened between the last event that the closing client saw and the response.
    fn has_unseen_event(&self, op: &Op<'_>, answer: Line, is_match: impl Fn(&Event) -> bool) -> bool {
        let Request::Close { seen: Some(seen), .. } = op.what else { return false };
        let mut events = self.events.iter().zip(&self.timeline.earliest);
        events.any(|(event, earliest)| event.seq.0 > *seen && is_match(event) && *earliest < answer)
    }
}

impl<'a> Session<'a> {
    fn new(id: &'a SessionId) -> Session<'a> {
        Session {
            id,
            lines: Vec::new(),
            ops: Vec::new(),
            delivered: Vec::new(),
            cursors: Vec::new(),
            finals: Vec::new(),
            bot: None,
            messages: Vec::new(),
            by_text: HashMap::new(),
            events: &[],
            final_line: Line::NEVER,
            visitor_edits: BTreeSet::new(),
            seqs_of: HashMap::new(),
            ownership: Ownership::default(),
            timeline: Timeline::default(),
        }
    }

    pub fn has_final(&self) -> bool {
        !self.finals.is_empty()
    }

    pub fn message(&self, text: &str) -> Option<&Message<'a>> {
        self.by_text.get(text).map(|at| &self.messages[*at])
    }

    /// The seqs at which a text occurs in the final history.
    pub fn seqs_of(&self, text: &str) -> &[Seq] {
        self.seqs_of.get(text).map_or(&[], Vec::as_slice)
    }

    /// The index of an event in `events`.
    pub fn position(&self, seq: Seq) -> Option<usize> {
        self.events.binary_search_by_key(&seq, |event| event.seq).ok()
    }

    fn derive(&mut self, form: &mut Findings) {
        self.gather_messages(form);
        if let Some(longest) = self.finals.iter().max_by_key(|read| (read.events.len(), std::cmp::Reverse(read.line))) {
            (self.events, self.final_line) = (longest.events, longest.line);
        }
        for event in self.events {
            if let EventKind::Message { text, .. } = &event.kind {
                self.seqs_of.entry(text).or_default().push(event.seq);
            }
        }
        self.ownership = Ownership::of(self.events);
        self.timeline = Timeline::of(self);
    }

    fn gather_messages(&mut self, form: &mut Findings) {
        let mut clashes = Vec::new();
        for (at, op) in self.ops.iter().enumerate() {
            let Request::Send { device, n, text, .. } = op.what else { continue };
            let number = *self.by_text.entry(text).or_insert_with(|| {
                self.messages.push(Message { by: op.by.clone(), device, n: *n, text, attempts: Vec::new() });
                self.messages.len() - 1
            });
            let message = &mut self.messages[number];
            if (&message.by, message.device, message.n) != (&op.by, device, *n) {
                clashes.push((text, self.ops[message.attempts[0]].invoked, op.invoked));
            }
            message.attempts.push(at);
        }
        for (text, first, second) in clashes {
            form.add_violation(self, None, format!("two different sends have the text `{text}`"), &[first, second]);
        }
    }
}

impl<'a> Index<'a> {
    pub fn of(records: &'a [Record], limits: Limits) -> Index<'a> {
        let mut index = Index {
            records,
            limits,
            run: None,
            clients: BTreeMap::new(),
            sessions: BTreeMap::new(),
            erased: BTreeSet::new(),
            activity: Activity::default(),
            form: Findings::of(form::NAME),
            begun: HashMap::new(),
        };
        for (record, number) in records.iter().zip(1..) {
            index.add(&record.body, Line(number));
        }
        form::check_file(records, &mut index.form);
        let Index { sessions, form, .. } = &mut index;
        for session in sessions.values_mut() {
            session.derive(form);
        }
        index
    }

    /// Creates the index of a whole run. `plain` is the result of `plain::without_acts` for the same records.
    pub(super) fn of_run(records: &'a [Record], plain: &'a [Record], limits: Limits) -> Index<'a> {
        let mut index = Index::of(plain, limits);
        index.records = records;
        index.activity = Activity::of(records);
        index.erased = index.activity.erased().collect();
        let erased = &index.erased;
        index.sessions.retain(|id, _| !erased.contains(id));
        let is_edit =
            |event: &&Event| matches!(event.kind, EventKind::Act { from: Party::Visitor, act: Act::Edit { .. } });
        for record in records {
            if let Body::Final { session, events, .. } = &record.body
                && let Some(session) = index.sessions.get_mut(session)
            {
                session.visitor_edits.extend(events.iter().filter(is_edit).map(|event| event.seq));
            }
        }
        index
    }

    fn add(&mut self, body: &'a Body, line: Line) {
        match body {
            Body::Run { seed, nodes, shards, sessions, .. } => {
                self.run = Some(Run { seed: *seed, nodes, shards: *shards, sessions: *sessions });
            }
            Body::Client { client, who } => {
                if let Actor::Visitor(session) = who {
                    self.session(session, line);
                }
                self.clients.insert(*client, Client { who, connected: None });
            }
            Body::Invoke { op, client, what } => {
                let Some(by) = self.clients.get(client).map(|client| client.who.party()) else { return };
                let session = self.session(what.session(), line);
                let position = (session.id, session.ops.len());
                let end = End::Unknown { line: Line::NEVER };
                session.ops.push(Op { id: *op, client: *client, by, what, invoked: line, end });
                self.begun.insert(*op, position);
            }
            Body::Ok { op, result } => self.end(*op, line, End::Ok { line, reply: result.as_ref() }),
            Body::Fail { op, code } => self.end(*op, line, End::Failed { line, code }),
            Body::Unknown { op, .. } => self.end(*op, line, End::Unknown { line }),
            Body::Event { client, socket, event } => {
                let delivered = Delivered { line, client: *client, socket: *socket, event };
                self.session(&event.session, line).delivered.push(delivered);
            }
            Body::Cursor { client, session, by, received, read } => {
                let delivered = DeliveredCursor { line, client: *client, by, received: *received, read: *read };
                self.session(session, line).cursors.push(delivered);
            }
            Body::Connected { client, socket, .. } => self.connection(*client, Some(*socket), line),
            Body::Disconnected { client, .. } => self.connection(*client, None, line),
            Body::Final { node, session, events } => {
                self.session(session, line).finals.push(Final { line, node: *node, events });
            }
            Body::Bot { session, is_with_bot, records } => {
                self.session(session, line).bot = Some(BotRead { line, is_with_bot: *is_with_bot, records });
            }
            // These few lines are about the cluster. The checks that need them scan the records themselves.
            Body::Hash { .. }
            | Body::Leader { .. }
            | Body::Serving { .. }
            | Body::Fault { .. }
            | Body::Healed { .. }
            | Body::Ready { .. }
            | Body::Broken { .. } => {}
        }
    }

    fn session(&mut self, id: &'a SessionId, line: Line) -> &mut Session<'a> {
        let session = self.sessions.entry(id).or_insert_with(|| Session::new(id));
        session.lines.push(line);
        session
    }

    fn end(&mut self, op: OpId, line: Line, end: End<'a>) {
        let Some((session, at)) = self.begun.get(&op).copied() else { return };
        self.session(session, line).ops[at].end = end;
    }

    pub fn op(&self, op: OpId) -> Option<&Op<'a>> {
        let (session, at) = self.begun.get(&op)?;
        Some(&self.sessions.get(session)?.ops[*at])
    }

    fn connection(&mut self, client: ClientId, socket: Option<Socket>, line: Line) {
        let Some(known) = self.clients.get_mut(&client) else { return };
        known.connected = socket;
        if let Actor::Visitor(session) = known.who {
            self.session(session, line);
        }
    }
}
