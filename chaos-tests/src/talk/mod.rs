//! The recorded workload: visitors, agents and an operator who use all features and record what they are told. It runs on real and on simulated clusters.
//! Invariant: an operation is recorded before its request is sent.

mod agent;
pub mod bot;
mod client;
mod deeds;
mod finals;
mod operator;
pub(crate) mod recording;
mod visitor;
mod ways;

pub use finals::read_finals;
pub(crate) use finals::read_session;
pub(crate) use ways::number_of;
pub use ways::{Answer, Ways};

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering};
use std::time::Duration;

use anyhow::Context;
use parking_lot::Mutex;
use proto::client::http::LoggedIn;
use proto::ids::{AgentId, SessionId, VisitorId};
use tokio::task::JoinSet;

use crate::history::{ClientId, Recorder};

/// How often waiting clients check whether all have finished.
const REST_LOOK_EVERY: Duration = Duration::from_millis(20);
/// If no client is told anything for this long, everything has been delivered.
const QUIET_FOR: Duration = Duration::from_millis(1_500);

/// Settings of the workload.
#[derive(Debug, Clone)]
pub struct Shape {
    pub seed: u64,
    pub visitors: usize,
    pub agents: usize,
    /// Mean pause between two actions of a person.
    pub pace: Duration,
    /// Mean pause between two moves of a session by the operator.
    pub move_every: Duration,
    /// How long agents may take to answer an offer. `None`: they get conversations without being asked.
    pub accept_within: Option<Duration>,
    /// Whether the site has the bot that `bot` describes.
    pub has_bot: bool,
    /// When the workload stops, open operations must be answered within this time.
    pub last_answers_within: Duration,
}

/// State that all people share.
pub(crate) struct Room<W> {
    pub ways: W,
    pub shape: Shape,
    pub book: Recorder,
    stop: AtomicBool,
    /// The number of people who have no open operation and wait for the others.
    resting: AtomicUsize,
    /// Whether all people may leave.
    is_done: AtomicBool,
    clients: AtomicU64,
    acks: AtomicU64,
    /// Sessions that the operator may move.
    sessions: Mutex<Vec<SessionId>>,
    agents: Mutex<Vec<AgentId>>,
    /// The visitors' tokens, with which the final histories are read.
    tokens: Mutex<BTreeMap<SessionId, String>>,
    /// The agents' tokens. The first one reads the bot's records and the final histories of erased visitors.
    logins: Mutex<Vec<LoggedIn>>,
    /// The session in which a visitor last saw the bot answer.
    answered_last: Mutex<Option<SessionId>>,
    visitors: Mutex<BTreeMap<SessionId, VisitorId>>,
    /// Sessions whose erasure the operator has begun. Their visitors leave.
    erased: Mutex<BTreeSet<SessionId>>,
    /// The session that each visitor's client follows.
    follows: Mutex<BTreeMap<ClientId, SessionId>>,
}

impl<W> Room<W> {
    pub fn is_over(&self) -> bool {
        self.stop.load(Ordering::Relaxed)
    }

    /// Waits for the others, because a client that leaves earlier is not told what they still do.
    pub async fn rest(&self) {
        self.resting.fetch_add(1, Ordering::Relaxed);
        while !self.is_done.load(Ordering::Relaxed) {
            tokio::time::sleep(REST_LOOK_EVERY).await;
        }
    }

    /// Whether the operator has begun to erase this visitor.
    pub fn is_erased(&self, session: SessionId) -> bool {
        self.erased.lock().contains(&session)
    }

    /// Like `is_erased`, for a visitor's client.
    pub fn is_erased_of(&self, client: ClientId) -> bool {
        let session = self.follows.lock().get(&client).copied();
        session.is_some_and(|session| self.is_erased(session))
    }

    pub fn acked(&self) {
        self.acks.fetch_add(1, Ordering::Relaxed);
    }
}

/// The running workload.
pub struct Talk<W> {
    room: Arc<Room<W>>,
    people: JoinSet<anyhow::Result<()>>,
}

impl<W: Ways> Talk<W> {
    /// Starts all people. Each begins as soon as a node accepts it.
    pub fn start(ways: W, shape: Shape, book: Recorder) -> Talk<W> {
        let room = Arc::new(Room {
            ways,
            shape,
            book,
            stop: AtomicBool::new(false),
            resting: AtomicUsize::new(0),
            is_done: AtomicBool::new(false),
            clients: AtomicU64::new(0),
            acks: AtomicU64::new(0),
            sessions: Mutex::default(),
            agents: Mutex::default(),
            tokens: Mutex::default(),
            logins: Mutex::default(),
            answered_last: Mutex::default(),
            visitors: Mutex::default(),
            erased: Mutex::default(),
            follows: Mutex::default(),
        });
        let mut people = JoinSet::new();
        for number in 0..room.shape.agents {
            people.spawn(agent::run(room.clone(), number));
        }
        for number in 0..room.shape.visitors {
            people.spawn(visitor::run(room.clone(), number));
        }
        people.spawn(operator::run(room.clone()));
        Talk { room, people }
    }

    /// The number of acked sends so far.
    pub fn acks(&self) -> u64 {
        self.room.acks.load(Ordering::Relaxed)
    }

    /// The number of visitors who have a session so far.
    pub fn sessions(&self) -> usize {
        self.room.sessions.lock().len()
    }

    /// The sessions and agents so far.
    pub fn people(&self) -> (Vec<SessionId>, Vec<AgentId>) {
        (self.room.sessions.lock().clone(), self.room.agents.lock().clone())
    }

    /// Stops the workload: no new operation begins, and every open one gets its answer.
    /// # Errors
    /// An operation is not answered in time, or a person stopped with an error.
    pub async fn stop(&mut self) -> anyhow::Result<()> {
        self.room.stop.store(true, Ordering::Relaxed);
        let within = self.room.shape.last_answers_within;
        tokio::time::timeout(within, self.answered()).await.context("operations without an answer")??;
        tokio::time::timeout(within, self.quiet()).await.context("clients that are told something again and again")?;
        self.room.is_done.store(true, Ordering::Relaxed);
        let gone = async {
            while let Some(done) = self.people.join_next().await {
                done??;
            }
            Ok(())
        };
        tokio::time::timeout(within, gone).await.context("clients that do not end")?
    }

    /// Waits until everybody who has not left waits for the others.
    async fn answered(&mut self) -> anyhow::Result<()> {
        loop {
            while let Some(done) = self.people.try_join_next() {
                done??;
            }
            if self.room.resting.load(Ordering::Relaxed) >= self.people.len() {
                return Ok(());
            }
            tokio::time::sleep(REST_LOOK_EVERY).await;
        }
    }

    /// Waits until nothing is pushed to any client for a while. A client that leaves earlier would miss it.
    async fn quiet(&self) {
        let mut last = self.room.book.len();
        let mut since = tokio::time::Instant::now();
        // A pending question may end only at its deadline, or with an answer after it.
        let quiet_for = if self.room.shape.has_bot { bot::ANSWER_WITHIN + 2 * QUIET_FOR } else { QUIET_FOR };
        while since.elapsed() < quiet_for {
            tokio::time::sleep(REST_LOOK_EVERY).await;
            let now = self.room.book.len();
            if now != last {
                (last, since) = (now, tokio::time::Instant::now());
            }
        }
    }

    /// Reads every session through every node, and records the histories.
    /// # Errors
    /// A node does not answer in time.
    pub async fn read_finals(&self) -> anyhow::Result<()> {
        let (room, book) = (&self.room, &self.room.book);
        let erased = room.erased.lock().clone();
        let tokens = room.tokens.lock().clone().into_iter().filter(|(session, _)| !erased.contains(session));
        let tokens: BTreeMap<SessionId, String> = tokens.collect();
        read_finals(&room.ways, book, tokens.clone()).await?;
        let agent = room.logins.lock().first().cloned();
        // Last, because an agent who connects may get a conversation.
        let Some(agent) = agent else { return Ok(()) };
        let erased = erased.into_iter().map(|session| (session, agent.token.clone()));
        read_finals(&room.ways, book, erased.collect()).await?;
        for session in tokens.into_keys().filter(|_| room.shape.has_bot) {
            bot::read_records(room, session, agent.token.clone()).await.context("the bot's records")?;
        }
        Ok(())
    }
}

/// Random numbers for one person. They do not come from the operating system, so that they depend only on the seed.
pub struct Dice(u64);

impl Dice {
    pub fn new(seed: u64, person: u64) -> Dice {
        let mut dice =
            Dice((seed ^ person.wrapping_mul(0xa076_1d64_78bd_642f)).wrapping_mul(0x9e37_79b9_7f4a_7c15) | 1);
        for _ in 0..8 {
            dice.next();
        }
        dice
    }

    #[expect(clippy::should_implement_trait, reason = "it never ends, so it is no iterator")]
    pub fn next(&mut self) -> u64 {
        // Source: Vigna, xorshift64*.
        self.0 ^= self.0 >> 12;
        self.0 ^= self.0 << 25;
        self.0 ^= self.0 >> 27;
        self.0.wrapping_mul(0x2545_f491_4f6c_dd1d) >> 16
    }

    pub fn below(&mut self, count: usize) -> usize {
        (self.next() % count.max(1) as u64) as usize
    }

    /// True once in `times` calls on average.
    pub fn once_in(&mut self, times: u64) -> bool {
        self.next().is_multiple_of(times)
    }

    /// A random pause from 0 to twice the mean.
    pub fn pause(&mut self, mean: Duration) -> Duration {
        mean * 2 / 1024 * (self.next() % 1024) as u32
    }
}
