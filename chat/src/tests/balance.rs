//! Simulates how evenly work is distributed. 200 agents with uneven shifts and capacities receive 100,000
//! conversations, once from the desk and once from each of three simpler strategies.
//! Invariant: the whole simulation is determined by one seed.

use super::world::*;
use crate::desk::SEAT_DEFAULT;
use crate::limits::ASSIGN_PER_COMMAND_MAX;
use fastrand::Rng;
use proto::ids::{AgentId, SessionId, ShardId};
use proto::log::command::{Command, Mail};
use proto::model::desk::{RoutingRequest, SeatRules, SeatState};
use std::cmp::Reverse;
use std::collections::{BTreeSet, BinaryHeap, VecDeque};

const AGENTS: usize = 200;
const CHATS: usize = 100_000;
const HOUR: u64 = 3_600;
/// The conversations arrive within this time, in seconds.
const DAY: u64 = 24 * HOUR;

struct Worker {
    capacity: u32,
    /// When the shift begins and ends, in seconds of the day.
    shift: (u64, u64),
}

struct Chat {
    at: u64,
    duration: u64,
}

/// The agents and conversations of a day, which are the same for every strategy.
struct Day {
    workers: Vec<Worker>,
    chats: Vec<Chat>,
}

impl Day {
    fn new() -> Day {
        let mut rng = Rng::with_seed(0x5eed_0dd5);
        let worker = |rng: &mut Rng| {
            let (from, len) = (rng.u64(..DAY - 4 * HOUR), 4 * HOUR + rng.u64(..6 * HOUR));
            Worker { capacity: 2 + rng.u64(..7) as u32, shift: (from, (from + len).min(DAY)) }
        };
        // Some agents are always online.
        let mut workers: Vec<Worker> = (0..AGENTS).map(|_| worker(&mut rng)).collect();
        workers.iter_mut().take(20).for_each(|worker| worker.shift = (0, DAY));
        // Most visitors write around noon and in the evening. A few conversations take a long time.
        let chat = |rng: &mut Rng| {
            let at = match rng.u64(..10) {
                0..4 => 9 * HOUR + rng.u64(..5 * HOUR),
                4..7 => 17 * HOUR + rng.u64(..5 * HOUR),
                _ => rng.u64(..DAY),
            };
            let duration = if rng.u64(..20) == 0 { HOUR / 4 } else { 30 + rng.u64(..120) };
            Chat { at, duration }
        };
        let mut chats: Vec<Chat> = (0..CHATS).map(|_| chat(&mut rng)).collect();
        chats.sort_by_key(|chat| chat.at);
        Day { workers, chats }
    }
}

/// A strategy for assigning conversations to agents.
trait Balancer {
    fn agent_online(&mut self, agent: usize, now: u64);
    fn agent_offline(&mut self, agent: usize, now: u64);
    fn chat_opened(&mut self, chat: usize, now: u64);
    fn chat_closed(&mut self, chat: usize, agent: usize, now: u64);
    /// The assignments since the last call.
    fn assignments(&mut self) -> Vec<(usize, usize)>;
}

/// The real desk.
struct Desk {
    world: World,
    read: u64,
}

impl Desk {
    fn new(day: &Day) -> Desk {
        let mut world = World::single_shard();
        for (agent, worker) in day.workers.iter().enumerate() {
            let rules = SeatRules { capacity: worker.capacity, ..SEAT_DEFAULT };
            world.apply(Command::PutSeat { site: SITE, agent: AgentId(agent as u64), rules });
        }
        Desk { world, read: 0 }
    }

    fn send_mail(&mut self, now: u64, message: Mail) {
        const OTHER_SHARD: ShardId = ShardId(77);
        self.world.now_ms = now * 1_000;
        let seq = self.world.shard.last_applied_mail_seq(OTHER_SHARD) + 1;
        self.world.apply(Command::DeliverMail { from: OTHER_SHARD, seq, message });
    }

    fn state(&mut self, agent: usize, now: u64, state: SeatState) {
        self.send_mail(now, Mail::AgentState { site: SITE, agent: AgentId(agent as u64), state });
    }
}

impl Balancer for Desk {
    fn agent_online(&mut self, agent: usize, now: u64) {
        self.state(agent, now, SeatState::Online);
    }

    fn agent_offline(&mut self, agent: usize, now: u64) {
        self.state(agent, now, SeatState::Offline);
    }

    fn chat_opened(&mut self, chat: usize, now: u64) {
        let (session, request) = (SessionId(chat as u128), Box::new(RoutingRequest::default()));
        self.send_mail(now, Mail::RequestAssignment { site: SITE, session, conversation: 1, request });
    }

    fn chat_closed(&mut self, chat: usize, _: usize, now: u64) {
        self.send_mail(
            now,
            Mail::ConversationClosed { site: SITE, session: SessionId(chat as u128), conversation: 1, agent: None },
        );
    }

    fn assignments(&mut self) -> Vec<(usize, usize)> {
        let mails = self.world.shard.outbox(&self.world.rows, ONE, self.read, usize::MAX).unwrap();
        self.read += mails.len() as u64;
        self.world.apply(Command::OutboxAcked { to: ONE, upto: self.read });
        assert!(mails.len() < ASSIGN_PER_COMMAND_MAX, "the queue must fit in one command");
        let parse = |mail| match mail {
            Mail::Assign { session, agent, .. } => Some((session.0 as usize, agent.0 as usize)),
            _ => None,
        };
        mails.into_iter().filter_map(|(_, mail)| parse(mail)).collect()
    }
}

#[derive(Clone, Copy)]
enum Policy {
    /// Any agent who is online and has room.
    Random,
    /// The next agent in turn who is online and has room.
    RoundRobin,
    /// The online agent selected by hashing the conversation's number, even if they are at capacity.
    Hash,
}

/// A simple strategy to compare the desk with.
struct Baseline<'a> {
    day: &'a Day,
    policy: Policy,
    rng: Rng,
    online: BTreeSet<usize>,
    open: Vec<u32>,
    /// The queued conversations. With `Hash`, each has its agent.
    queue: VecDeque<(usize, Option<usize>)>,
    last: usize,
    assignments: Vec<(usize, usize)>,
}

impl<'a> Baseline<'a> {
    fn new(day: &'a Day, policy: Policy) -> Baseline<'a> {
        let (online, open, queue) = (BTreeSet::new(), vec![0; AGENTS], VecDeque::new());
        Baseline { day, policy, rng: Rng::with_seed(7), online, open, queue, last: 0, assignments: Vec::new() }
    }

    fn has_room(&self, agent: usize) -> bool {
        self.online.contains(&agent) && self.open[agent] < self.day.workers[agent].capacity
    }

    fn choose(&mut self, hashed: Option<usize>) -> Option<usize> {
        if let Some(agent) = hashed {
            return self.has_room(agent).then_some(agent);
        }
        let free: Vec<usize> = self.online.iter().copied().filter(|agent| self.has_room(*agent)).collect();
        let last = self.last;
        let agent = match self.policy {
            _ if free.is_empty() => return None,
            Policy::Random | Policy::Hash => free[self.rng.u64(..free.len() as u64) as usize],
            Policy::RoundRobin => free.iter().copied().find(|agent| *agent > last).unwrap_or(free[0]),
        };
        self.last = agent;
        Some(agent)
    }

    fn serve(&mut self) {
        let mut remaining = VecDeque::new();
        while let Some((chat, hashed)) = self.queue.pop_front() {
            let hashed = hashed.map(|agent| if self.online.contains(&agent) { agent } else { self.hashed_agent(chat) });
            match self.choose(hashed) {
                Some(agent) => {
                    self.open[agent] += 1;
                    self.assignments.push((chat, agent));
                }
                None => remaining.push_back((chat, hashed)),
            }
            if matches!(self.policy, Policy::Random | Policy::RoundRobin) && !remaining.is_empty() {
                remaining.append(&mut self.queue);
            }
        }
        self.queue = remaining;
    }

    fn hashed_agent(&self, chat: usize) -> usize {
        let hash = (chat as u64 + 1).wrapping_mul(0x9e37_79b9_7f4a_7c15) >> 20;
        *self.online.iter().nth(hash as usize % self.online.len()).unwrap()
    }
}

impl Balancer for Baseline<'_> {
    fn agent_online(&mut self, agent: usize, _: u64) {
        self.online.insert(agent);
        self.serve();
    }

    fn agent_offline(&mut self, agent: usize, _: u64) {
        self.online.remove(&agent);
    }

    fn chat_opened(&mut self, chat: usize, _: u64) {
        let hashed = matches!(self.policy, Policy::Hash).then(|| self.hashed_agent(chat));
        self.queue.push_back((chat, hashed));
        self.serve();
    }

    fn chat_closed(&mut self, _: usize, agent: usize, _: u64) {
        self.open[agent] -= 1;
        self.serve();
    }

    fn assignments(&mut self) -> Vec<(usize, usize)> {
        std::mem::take(&mut self.assignments)
    }
}

/// The results of a day.
struct Outcome {
    /// Jain's fairness index: each agent's load, compared with that of all agents who were online at the same time.
    jain: f64,
    /// Waiting times are in seconds.
    wait_mean: f64,
    wait_p99: u64,
    wait_max: u64,
}

/// Source: Jain, Chiu, Hawe, "A quantitative measure of fairness" (1984).
fn jain(shares: &[f64]) -> f64 {
    let (sum, squares) = shares.iter().fold((0.0, 0.0), |(sum, squares), share| (sum + share, squares + share * share));
    sum * sum / (shares.len() as f64 * squares)
}

fn simulate(day: &Day, balancer: &mut dyn Balancer) -> Outcome {
    #[derive(PartialEq, Eq, PartialOrd, Ord)]
    enum Event {
        Online(usize),
        Closed(usize, usize),
        Offline(usize),
        Opened(usize),
    }
    let mut events = BinaryHeap::new();
    for (agent, worker) in day.workers.iter().enumerate() {
        events.push(Reverse((worker.shift.0, Event::Online(agent))));
        events.push(Reverse((worker.shift.1, Event::Offline(agent))));
    }
    events.extend(day.chats.iter().enumerate().map(|(index, chat)| Reverse((chat.at, Event::Opened(index)))));
    let (mut online, mut open) = (BTreeSet::new(), [0_u32; AGENTS]);
    let (mut actual_load, mut fair_load) = (vec![0.0; AGENTS], vec![0.0; AGENTS]);
    let (mut waits, mut last) = (Vec::with_capacity(CHATS), 0);
    while let Some(Reverse((now, event))) = events.pop() {
        if now > DAY {
            break;
        }
        let busy: u32 = online.iter().map(|agent: &usize| open[*agent]).sum();
        let room: u32 = online.iter().map(|agent: &usize| day.workers[*agent].capacity).sum();
        for agent in &online {
            let seconds = (now - last) as f64;
            actual_load[*agent] += f64::from(open[*agent]) / f64::from(day.workers[*agent].capacity) * seconds;
            fair_load[*agent] += f64::from(busy) / f64::from(room) * seconds;
        }
        last = now;
        match event {
            Event::Online(agent) => {
                online.insert(agent);
                balancer.agent_online(agent, now);
            }
            Event::Offline(agent) => {
                online.remove(&agent);
                balancer.agent_offline(agent, now);
            }
            Event::Opened(chat) => balancer.chat_opened(chat, now),
            Event::Closed(chat, agent) => {
                open[agent] -= 1;
                balancer.chat_closed(chat, agent, now);
            }
        }
        for (chat, agent) in balancer.assignments() {
            open[agent] += 1;
            assert!(open[agent] <= day.workers[agent].capacity, "{agent} is over capacity");
            assert!(online.contains(&agent), "{agent} is offline");
            waits.push(now - day.chats[chat].at);
            events.push(Reverse((now + day.chats[chat].duration, Event::Closed(chat, agent))));
        }
    }
    waits.sort_unstable();
    let shares: Vec<f64> =
        actual_load.iter().zip(&fair_load).map(|(actual_load, fair_load)| actual_load / fair_load).collect();
    Outcome {
        jain: jain(&shares),
        wait_mean: waits.iter().sum::<u64>() as f64 / waits.len() as f64,
        wait_p99: waits[waits.len() * 99 / 100],
        wait_max: *waits.last().unwrap(),
    }
}

#[test]
fn two_hundred_agents_share_a_hundred_thousand_conversations_evenly() {
    let day = Day::new();
    println!("| rule | Jain index | wait mean s | p99 s | max s |\n|---|---|---|---|---|");
    let report = |name: &str, balancer: &mut dyn Balancer| {
        let outcome = simulate(&day, balancer);
        let Outcome { jain, wait_mean, wait_p99, wait_max } = outcome;
        println!("| {name} | {jain:.4} | {wait_mean:.1} | {wait_p99} | {wait_max} |");
        outcome
    };
    let desk = report("desk", &mut Desk::new(&day));
    let others = [("random", Policy::Random), ("round robin", Policy::RoundRobin), ("hash only", Policy::Hash)]
        .map(|(name, policy)| report(name, &mut Baseline::new(&day, policy)));
    assert!(desk.jain >= 0.98, "{}", desk.jain);
    assert!(others.iter().all(|other| other.jain < desk.jain));
}
