//! Runs the reference system with clients, faults and a slow, lossy network, and records the history.
//! Invariant: the same configuration produces the same history, which is always valid.

use std::collections::{BTreeMap, BTreeSet};

use super::acts::seen_by;
use super::desk::{Chat, Holder, agent_id, agent_number};
use crate::history::*;

pub use crate::rng::Rng;

/// The maximum number of requests in flight. With few sessions, `IN_FLIGHT_MAX_PER_SESSION` applies instead.
const IN_FLIGHT_MAX: usize = 60;
const IN_FLIGHT_MAX_PER_SESSION: usize = 20;

#[derive(Debug, Clone, Copy)]
pub struct HistoryConfig {
    pub seed: u64,
    pub sessions: usize,
    pub agents: usize,
    pub ops: u64,
}

/// A client's position in a session's event stream.
#[derive(Clone, Copy)]
enum Subscription {
    Next(u64),
    /// The seq at which the agent's access to the stream ended.
    Ended(u64),
}

pub(super) struct Person {
    pub who: Actor,
    connected: Option<u64>,
    sockets: u64,
    subs: BTreeMap<usize, Subscription>,
    /// For each session, what the person is sending.
    drafts: BTreeMap<usize, Draft>,
}

/// A client's current send into a session.
struct Draft {
    device: u64,
    /// The number of the next send.
    n: u64,
    /// The text that has no final answer yet.
    text: Option<String>,
    /// Whether an attempt was lost, so that it is unknown whether the number is in use.
    is_uncertain: bool,
}

impl Draft {
    fn on_device(device: u64) -> Draft {
        Draft { device, n: 1, text: None, is_uncertain: false }
    }

    fn answered(&mut self, is_ok: bool) {
        match (is_ok, self.is_uncertain) {
            (true, _) => *self = Draft { n: self.n + 1, ..Draft::on_device(self.device) },
            // A late copy of the refused send may still arrive, so its number is not used again.
            (false, true) => *self = Draft::on_device(self.device + 1),
            (false, false) => self.text = None,
        }
    }
}

struct InFlightOp {
    op: OpId,
    person: usize,
    chat: usize,
    what: Request,
    answer: Option<Result<Option<Reply>, &'static str>>,
    /// Whether the client still waits for the answer.
    is_awaited: bool,
}

pub struct World {
    pub(super) rng: Rng,
    config: HistoryConfig,
    lines: Vec<Record>,
    now: u64,
    pub(super) chats: Vec<Chat>,
    pub(super) people: Vec<Person>,
    in_flight: Vec<InFlightOp>,
    ops: u64,
    pub(super) texts: u64,
    /// The messages that each party has recalled (false) or reacted to (true).
    pub(super) done: BTreeSet<(Party, usize, Seq, bool)>,
    pub(super) delivered: BTreeSet<(usize, Seq)>,
}

/// Records the history of a run.
pub fn history(config: HistoryConfig) -> Vec<Record> {
    let mut world = World::new(config);
    world.fault(true);
    while world.ops < config.ops {
        world.step();
    }
    world.finish();
    world.lines
}

impl World {
    fn new(config: HistoryConfig) -> World {
        let chats = (0..config.sessions).map(Chat::new).collect();
        let (lines, people, in_flight) = (Vec::new(), Vec::new(), Vec::new());
        let mut world = World {
            rng: Rng::new(config.seed),
            config,
            lines,
            now: 0,
            chats,
            people,
            in_flight,
            ops: 0,
            texts: 0,
            done: BTreeSet::new(),
            delivered: BTreeSet::new(),
        };
        let nodes = (1..=3).map(NodeId).collect();
        let sessions = config.sessions as u64;
        world.record(Body::Run { seed: config.seed, nodes, shards: 2, sessions, kind: RunKind::Sim });
        for session in 0..config.sessions {
            let who = Actor::Visitor(world.chats[session].id.clone());
            for _ in 0..1 + world.rng.roll(2) {
                world.add_person(who.clone());
            }
        }
        for agent in 0..config.agents {
            for _ in 0..1 + world.rng.roll(2) {
                world.add_person(Actor::Agent(agent_id(agent)));
            }
        }
        world.add_person(Actor::Operator);
        world
    }

    fn record(&mut self, body: Body) {
        self.now += 1 + self.rng.roll(50) as u64;
        self.lines.push(Record { t: self.now, body });
    }

    fn add_person(&mut self, who: Actor) {
        let client = ClientId(self.people.len() as u64 + 1);
        self.record(Body::Client { client, who: who.clone() });
        let (subs, drafts) = (BTreeMap::new(), BTreeMap::new());
        self.people.push(Person { who, connected: None, sockets: 0, subs, drafts });
        self.connect(self.people.len() - 1);
    }

    fn step(&mut self) {
        if self.in_flight.len() > IN_FLIGHT_MAX.min(self.chats.len() * IN_FLIGHT_MAX_PER_SESSION) {
            self.apply();
            return self.answer();
        }
        match self.rng.roll(100) {
            0..18 => self.begin_send(),
            18..22 => self.begin_act(),
            22..25 => self.begin_close(),
            25..27 => self.begin_move(),
            27..30 => self.begin_read(),
            30..32 => self.begin_cursor(),
            32..58 => self.apply(),
            58..82 => self.answer(),
            82..83 => self.lose(),
            83..88 => self.assign(),
            88..96 => {
                let person = self.rng.roll(self.people.len());
                self.deliver(person, 4);
            }
            96..98 => self.deliver_cursor(),
            98 => self.reconnect(),
            _ if self.rng.roll(50) == 0 => self.fault(false),
            _ if self.rng.roll(2) == 0 => self.requeue(),
            _ => self.close_by_system(),
        }
    }

    /// Picks a random person and a session to write in. An agent usually gets a session that it holds.
    pub(super) fn choose(&mut self) -> (usize, usize) {
        loop {
            let person = self.rng.roll(self.people.len() - 1);
            let chat = self.rng.roll(self.chats.len());
            match &self.people[person].who {
                Actor::Visitor(session) => return (person, session.0[1..].parse().expect("the ID is `s<number>`")),
                Actor::Agent(agent) => {
                    let held = Holder::Agent(agent_number(agent));
                    let near = (0..self.chats.len().min(50)).map(|step| (chat + step) % self.chats.len());
                    let own = { near }.find(|chat| self.chats[*chat].holder == held);
                    match own {
                        Some(chat) if self.rng.roll(16) > 0 => return (person, chat),
                        _ if self.rng.roll(16) == 0 => return (person, chat),
                        _ => {}
                    }
                }
                Actor::Operator => unreachable!("the operator is never picked"),
            }
        }
    }

    pub(super) fn begin(&mut self, person: usize, chat: usize, what: Request) {
        self.ops += 1;
        let op = OpId(self.ops);
        self.record(Body::Invoke { op, client: ClientId(person as u64 + 1), what: what.clone() });
        self.in_flight.push(InFlightOp { op, person, chat, what, answer: None, is_awaited: true });
    }

    fn begin_send(&mut self) {
        let (person, chat) = self.choose();
        if self.in_flight.iter().any(|pending| {
            pending.is_awaited
                && (pending.person, pending.chat) == (person, chat)
                && matches!(pending.what, Request::Send { .. })
        }) {
            return;
        }
        let gives_up = self.rng.roll(6) == 0;
        let draft = self.people[person].drafts.entry(chat).or_insert(Draft::on_device(1));
        if draft.text.is_some() && gives_up {
            *draft = Draft::on_device(draft.device + 1);
        }
        let text = draft.text.get_or_insert_with(|| {
            self.texts += 1;
            format!("text {}", self.texts)
        });
        let device = DeviceId::from(format!("c{person}-d{}", draft.device).as_str());
        let (n, text) = (draft.n, text.as_str().into());
        let session = self.chats[chat].id.clone();
        self.begin(person, chat, Request::Send { session, device, n, text });
    }

    fn begin_close(&mut self) {
        let (person, chat) = self.choose();
        let session = self.chats[chat].id.clone();
        self.begin(person, chat, Request::Close { session, seen: None });
    }

    fn begin_move(&mut self) {
        let chat = self.rng.roll(self.chats.len());
        let agent = agent_id(self.rng.roll(self.config.agents));
        let session = self.chats[chat].id.clone();
        self.begin(self.people.len() - 1, chat, Request::Move { session, agent });
    }

    fn begin_read(&mut self) {
        let (person, chat) = self.choose();
        let head = self.chats[chat].head();
        let after = head.saturating_sub(self.rng.roll(12) as u64);
        let limit = 1 + self.rng.roll(15) as u64;
        let session = self.chats[chat].id.clone();
        self.begin(person, chat, Request::History { session, after, limit });
    }

    fn begin_cursor(&mut self) {
        let (person, chat) = self.choose();
        let head = self.chats[chat].head() as usize + 1;
        let received = (self.rng.roll(3) > 0).then(|| self.rng.roll(head) as u64);
        let read = (self.rng.roll(2) > 0).then(|| self.rng.roll(head) as u64);
        let session = self.chats[chat].id.clone();
        self.begin(person, chat, Request::Cursor { session, received, read });
    }

    fn apply(&mut self) {
        let at = self.rng.roll(self.in_flight.len());
        let Some(pending) = self.in_flight.get_mut(at).filter(|pending| pending.answer.is_none()) else { return };
        let chat = &mut self.chats[pending.chat];
        let before = chat.holder;
        pending.answer = Some(chat.apply(&self.people[pending.person].who.party(), &pending.what));
        let (number, holder) = (pending.chat, chat.holder);
        if !self.in_flight[at].is_awaited {
            self.in_flight.swap_remove(at);
        }
        if holder != before {
            self.follow(number);
        }
    }

    fn answer(&mut self) {
        let at = self.rng.roll(self.in_flight.len());
        if self.in_flight.get(at).is_none_or(|pending| !pending.is_awaited) {
            return;
        }
        if let Some(answer) = self.in_flight[at].answer.take() {
            let pending = self.in_flight.swap_remove(at);
            self.record_result(&pending, answer);
        }
    }

    fn record_result(&mut self, pending: &InFlightOp, answer: Result<Option<Reply>, &'static str>) {
        let op = pending.op;
        if let (Request::Send { .. }, Some(draft)) =
            (&pending.what, self.people[pending.person].drafts.get_mut(&pending.chat))
        {
            draft.answered(answer.is_ok());
        }
        self.record(match answer {
            Ok(result) => Body::Ok { op, result },
            Err(code) => Body::Fail { op, code: code.to_owned() },
        });
    }

    /// Makes a client give up waiting. Its request may still arrive.
    fn lose(&mut self) {
        let at = self.rng.roll(self.in_flight.len());
        let Some(pending) = self.in_flight.get_mut(at).filter(|pending| pending.is_awaited) else { return };
        pending.is_awaited = false;
        let op = pending.op;
        if let (Request::Send { .. }, Some(draft)) =
            (&pending.what, self.people[pending.person].drafts.get_mut(&pending.chat))
        {
            draft.is_uncertain = true;
        }
        if pending.answer.is_some() {
            self.in_flight.swap_remove(at);
        }
        if self.rng.roll(4) > 0 {
            self.record(Body::Unknown { op, why: "the connection broke".to_owned() });
        }
    }

    fn assign(&mut self) {
        let chat = self.rng.roll(self.chats.len());
        if self.chats[chat].holder == Holder::Waiting {
            self.chats[chat].assign(self.rng.roll(self.config.agents));
            self.follow(chat);
        }
    }

    fn close_by_system(&mut self) {
        let chat = self.rng.roll(self.chats.len());
        if self.chats[chat].holder != Holder::Idle && self.rng.roll(3) == 0 {
            self.chats[chat].close(Party::System);
        }
    }

    fn requeue(&mut self) {
        let chat = self.rng.roll(self.chats.len());
        if let Holder::Agent(agent) = self.chats[chat].holder {
            let by = if self.rng.roll(2) == 0 { Party::System } else { Party::Agent(agent_id(agent)) };
            self.chats[chat].requeue(by);
        }
    }

    /// Subscribes the holder's connected clients to the session.
    fn follow(&mut self, chat: usize) {
        let Holder::Agent(agent) = self.chats[chat].holder else { return };
        for person in &mut self.people {
            if person.connected.is_some() && person.who == Actor::Agent(agent_id(agent)) {
                renew(person.subs.entry(chat).or_insert(Subscription::Ended(0)), &self.chats[chat]);
            }
        }
    }

    fn connect(&mut self, person: usize) {
        let node = NodeId(1 + self.rng.roll(3) as u64);
        let state = &mut self.people[person];
        state.sockets += 1;
        let socket = Socket(state.sockets);
        state.connected = Some(socket.0);
        match &state.who {
            Actor::Visitor(session) => {
                let chat = session.0[1..].parse().expect("the ID is `s<number>`");
                state.subs.entry(chat).or_insert(Subscription::Next(1));
            }
            Actor::Agent(agent) => {
                let agent = agent_number(agent);
                for (number, chat) in self.chats.iter().enumerate() {
                    let known = state.subs.contains_key(&number);
                    if !known && chat.holder != Holder::Agent(agent) {
                        continue;
                    }
                    let sub = state.subs.entry(number).or_insert(Subscription::Ended(0));
                    if let (Subscription::Next(next), false) = (*sub, chat.may_read(agent)) {
                        *sub = Subscription::Ended(next - 1);
                    }
                    if chat.holder == Holder::Agent(agent) {
                        renew(sub, chat);
                    }
                }
            }
            Actor::Operator => {}
        }
        self.record(Body::Connected { client: ClientId(person as u64 + 1), socket, node });
    }

    fn reconnect(&mut self) {
        let person = self.rng.roll(self.people.len());
        match self.people[person].connected.take() {
            Some(socket) => self.record(Body::Disconnected {
                client: ClientId(person as u64 + 1),
                socket: Socket(socket),
                node: NodeId(1),
            }),
            None => self.connect(person),
        }
    }

    /// Delivers up to `limit` events of each session that a client follows. Returns whether it delivered any.
    fn deliver(&mut self, person: usize, limit: usize) -> bool {
        let Some(socket) = self.people[person].connected.map(Socket) else { return false };
        let mut delivered = false;
        let followed: Vec<usize> = self.people[person].subs.keys().copied().collect();
        for chat in followed {
            for _ in 0..limit {
                let Subscription::Next(next) = self.people[person].subs[&chat] else { break };
                let Some(event) = self.chats[chat].log.get(next as usize - 1).cloned() else { break };
                let sub = self.advance(person, chat, next, &event);
                self.people[person].subs.insert(chat, sub);
                self.delivered.insert((chat, event.seq));
                let event = seen_by(&self.people[person].who.party(), &event);
                self.record(Body::Event { client: ClientId(person as u64 + 1), socket, event });
                delivered = true;
            }
        }
        delivered
    }

    fn advance(&self, person: usize, chat: usize, seq: u64, event: &Event) -> Subscription {
        let Actor::Agent(agent) = &self.people[person].who else { return Subscription::Next(seq + 1) };
        let ends = match &event.kind {
            EventKind::Assigned { agent: to } => to != agent,
            EventKind::Closed { .. } | EventKind::Queued { .. } => true,
            _ => false,
        };
        let mut sub = if ends { Subscription::Ended(seq) } else { Subscription::Next(seq + 1) };
        if ends && self.chats[chat].holder == Holder::Agent(agent_number(agent)) {
            renew(&mut sub, &self.chats[chat]);
        }
        sub
    }

    fn deliver_cursor(&mut self) {
        let (person, chat) = self.choose();
        let state = &self.people[person];
        let (Some(_), Some((received, read))) = (state.connected, self.chats[chat].cursors.get(&Party::Visitor)) else {
            return;
        };
        let (client, session) = (ClientId(person as u64 + 1), self.chats[chat].id.clone());
        let (received, read) = (*received, *read);
        self.record(Body::Cursor { client, session, by: Party::Visitor, received, read });
    }

    fn fault(&mut self, is_first: bool) {
        let fault = FaultId(self.lines.len() as u64);
        let node = NodeId(1 + self.rng.roll(3) as u64);
        let epoch = Epoch(fault.0);
        self.record(Body::Serving { node, shard: ShardId(1), epoch });
        self.record(Body::Leader { shard: ShardId(1), node: Some(node), epoch });
        let kind = if is_first { "kill" } else { "partition" };
        self.record(Body::Fault { fault, kind: kind.to_owned(), nodes: vec![node], note: String::new() });
        self.record(Body::Leader { shard: ShardId(1), node: None, epoch });
        self.record(Body::Healed { fault });
        let since = 1 + self.rng.roll(2_000_000) as u64;
        self.record(Body::Ready { since });
    }

    /// Ends the run: all requests arrive or are lost, connected clients catch up, and all nodes are read.
    fn finish(&mut self) {
        while let Some(mut pending) = self.in_flight.pop() {
            let is_lost = !pending.is_awaited && self.rng.roll(2) == 0;
            let party = self.people[pending.person].who.party();
            let chat = pending.chat;
            let answer = match pending.answer.take() {
                Some(answer) => Some(answer),
                None => (!is_lost).then(|| self.chats[chat].apply(&party, &pending.what)),
            };
            self.follow(chat);
            if let Some(answer) = answer.filter(|_| pending.is_awaited) {
                self.record_result(&pending, answer);
            }
        }
        for person in 0..self.people.len() {
            while self.deliver(person, usize::MAX) {}
        }
        for node in (1..=3).map(NodeId) {
            for chat in 0..self.chats.len() {
                let (session, events) = (self.chats[chat].id.clone(), self.chats[chat].log.iter());
                let events = events.map(|event| seen_by(&Party::Visitor, event)).collect();
                self.record(Body::Final { node, session, events });
            }
            for shard in (1..=2).map(ShardId) {
                for applied in [90 + node.0, 100] {
                    let hash = format!("{:x}", applied * 7919 + shard.0);
                    self.record(Body::Hash { node, shard, applied: Applied(applied), hash });
                }
            }
        }
    }
}

/// Resumes an ended subscription with the part that the current holder follows, if that part begins later.
fn renew(sub: &mut Subscription, chat: &Chat) {
    if let Subscription::Ended(last) = *sub
        && chat.part_from > last
    {
        *sub = Subscription::Next(chat.part_from);
    }
}
