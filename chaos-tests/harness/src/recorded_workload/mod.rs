//! The recorded workload: visitors, agents and an operator use all features and record everything that they receive. It
//! runs on real and simulated clusters.
//! Invariant: an operation is recorded before its request is sent.

mod access;
mod actions;
mod agent;
pub mod bot;
mod client;
mod finals;
mod operator;
pub(crate) mod recording;
mod visitor;

pub(crate) use access::node_number;
pub use access::{Answer, ClusterAccess};
pub use finals::read_finals;
pub(crate) use finals::read_session;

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
const POLL_INTERVAL: Duration = Duration::from_millis(20);
/// If no client receives anything for this long, everything has been delivered.
const QUIET_FOR: Duration = Duration::from_millis(1_500);

/// The settings of the workload.
#[derive(Debug, Clone)]
pub struct WorkloadConfig {
    pub seed: u64,
    pub visitors: usize,
    pub agents: usize,
    /// The mean interval between a participant's actions.
    pub pace: Duration,
    /// The mean interval between the operator's moves of sessions.
    pub move_every: Duration,
    /// How long agents have to accept an offer. With `None`, conversations are assigned without offers.
    pub accept_within: Option<Duration>,
    /// Whether the site has the bot that `bot` describes.
    pub has_bot: bool,
    /// When the workload stops, open operations must be answered within this time.
    pub drain_timeout: Duration,
}

/// The state that all participants share.
pub(crate) struct SharedState<W> {
    pub access: W,
    pub config: WorkloadConfig,
    pub recorder: Recorder,
    stop: AtomicBool,
    /// The number of participants that have no pending operation and are waiting for the others.
    waiting: AtomicUsize,
    /// Whether all participants may exit.
    is_done: AtomicBool,
    clients: AtomicU64,
    acks: AtomicU64,
    /// Sessions that the operator may move.
    sessions: Mutex<Vec<SessionId>>,
    agents: Mutex<Vec<AgentId>>,
    /// The visitors' tokens, with which the final histories are read.
    tokens: Mutex<BTreeMap<SessionId, String>>,
    /// The agents' logins. The first one is used to read the bot's records and the final histories of erased visitors.
    logins: Mutex<Vec<LoggedIn>>,
    /// The session in which a visitor last saw the bot answer.
    last_bot_session: Mutex<Option<SessionId>>,
    visitors: Mutex<BTreeMap<SessionId, VisitorId>>,
    /// The sessions that the operator has started to erase. Their visitors exit.
    erased: Mutex<BTreeSet<SessionId>>,
    /// The session that each visitor's client follows.
    follows: Mutex<BTreeMap<ClientId, SessionId>>,
}

impl<W> SharedState<W> {
    pub fn is_stopping(&self) -> bool {
        self.stop.load(Ordering::Relaxed)
    }

    /// Waits for the other participants, because a client that exits early would miss their remaining events.
    pub async fn wait_for_others(&self) {
        self.waiting.fetch_add(1, Ordering::Relaxed);
        while !self.is_done.load(Ordering::Relaxed) {
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    }

    /// Whether the operator has begun to erase this visitor.
    pub fn is_erased(&self, session: SessionId) -> bool {
        self.erased.lock().contains(&session)
    }

    /// Like `is_erased`, for a visitor's client.
    pub fn is_client_erased(&self, client: ClientId) -> bool {
        let session = self.follows.lock().get(&client).copied();
        session.is_some_and(|session| self.is_erased(session))
    }

    pub fn acked(&self) {
        self.acks.fetch_add(1, Ordering::Relaxed);
    }
}

/// The running workload.
pub struct RecordedWorkload<W> {
    shared: Arc<SharedState<W>>,
    people: JoinSet<anyhow::Result<()>>,
}

impl<W: ClusterAccess> RecordedWorkload<W> {
    /// Starts all participants. Each begins as soon as a node accepts it.
    pub fn start(access: W, config: WorkloadConfig, recorder: Recorder) -> RecordedWorkload<W> {
        let shared = Arc::new(SharedState {
            access,
            config,
            recorder,
            stop: AtomicBool::new(false),
            waiting: AtomicUsize::new(0),
            is_done: AtomicBool::new(false),
            clients: AtomicU64::new(0),
            acks: AtomicU64::new(0),
            sessions: Mutex::default(),
            agents: Mutex::default(),
            tokens: Mutex::default(),
            logins: Mutex::default(),
            last_bot_session: Mutex::default(),
            visitors: Mutex::default(),
            erased: Mutex::default(),
            follows: Mutex::default(),
        });
        let mut people = JoinSet::new();
        for number in 0..shared.config.agents {
            people.spawn(agent::run(shared.clone(), number));
        }
        for number in 0..shared.config.visitors {
            people.spawn(visitor::run(shared.clone(), number));
        }
        people.spawn(operator::run(shared.clone()));
        RecordedWorkload { shared, people }
    }

    /// The number of acked sends so far.
    pub fn acks(&self) -> u64 {
        self.shared.acks.load(Ordering::Relaxed)
    }

    /// The number of visitors who have a session so far.
    pub fn sessions(&self) -> usize {
        self.shared.sessions.lock().len()
    }

    /// The sessions and agents so far.
    pub fn people(&self) -> (Vec<SessionId>, Vec<AgentId>) {
        (self.shared.sessions.lock().clone(), self.shared.agents.lock().clone())
    }

    /// Stops starting new operations, and waits for the pending ones to finish.
    /// # Errors
    /// An operation times out, or a participant fails.
    pub async fn stop(&mut self) -> anyhow::Result<()> {
        self.shared.stop.store(true, Ordering::Relaxed);
        let within = self.shared.config.drain_timeout;
        tokio::time::timeout(within, self.wait_for_operations())
            .await
            .context("timed out waiting for pending operations")??;
        tokio::time::timeout(within, self.wait_until_quiet()).await.context("clients keep receiving events")?;
        self.shared.is_done.store(true, Ordering::Relaxed);
        let exited = async {
            while let Some(done) = self.people.join_next().await {
                done??;
            }
            Ok(())
        };
        tokio::time::timeout(within, exited).await.context("timed out waiting for clients to exit")?
    }

    /// Waits until every remaining participant has finished its operations.
    async fn wait_for_operations(&mut self) -> anyhow::Result<()> {
        loop {
            while let Some(done) = self.people.try_join_next() {
                done??;
            }
            if self.shared.waiting.load(Ordering::Relaxed) >= self.people.len() {
                return Ok(());
            }
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    }

    /// Waits until no client has received a push for a while, so that none exits too early and misses one.
    async fn wait_until_quiet(&self) {
        let mut last = self.shared.recorder.len();
        let mut since = tokio::time::Instant::now();
        // A pending question may end only at its deadline, or with an answer after it.
        let quiet_for = if self.shared.config.has_bot { bot::ANSWER_TIMEOUT + 2 * QUIET_FOR } else { QUIET_FOR };
        // Nobody answers offers any more. Each one that expires sets an agent to Away, which can requeue their chats.
        let agents = u32::try_from(self.shared.config.agents).expect("a run has few agents");
        let offers_expire_in = self.shared.config.accept_within.unwrap_or_default() * agents;
        while since.elapsed() < quiet_for + offers_expire_in {
            tokio::time::sleep(POLL_INTERVAL).await;
            let now = self.shared.recorder.len();
            if now != last {
                (last, since) = (now, tokio::time::Instant::now());
            }
        }
    }

    /// Reads every session through every node, and records the histories.
    /// # Errors
    /// A node does not answer in time.
    pub async fn read_finals(&self) -> anyhow::Result<()> {
        let (shared, recorder) = (&self.shared, &self.shared.recorder);
        let erased = shared.erased.lock().clone();
        let tokens = shared.tokens.lock().clone().into_iter().filter(|(session, _)| !erased.contains(session));
        let tokens: BTreeMap<SessionId, String> = tokens.collect();
        read_finals(&shared.access, recorder, tokens.clone()).await?;
        let agent = shared.logins.lock().first().cloned();
        // These are read last, because an agent who connects may be assigned a conversation.
        let Some(agent) = agent else { return Ok(()) };
        let erased = erased.into_iter().map(|session| (session, agent.token.clone()));
        read_finals(&shared.access, recorder, erased.collect()).await?;
        for session in tokens.into_keys().filter(|_| shared.config.has_bot) {
            bot::read_records(shared, session, agent.token.clone()).await.context("the bot's records")?;
        }
        Ok(())
    }
}

/// A random number generator for one participant. It uses no system entropy, so its output depends only on the seed.
pub struct Rng(u64);

impl Rng {
    pub fn new(seed: u64, person: u64) -> Rng {
        let mut rng = Rng((seed ^ person.wrapping_mul(0xa076_1d64_78bd_642f)).wrapping_mul(0x9e37_79b9_7f4a_7c15) | 1);
        for _ in 0..8 {
            rng.next();
        }
        rng
    }

    #[expect(clippy::should_implement_trait, reason = "the sequence is infinite and returns no Option")]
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

    /// Returns true with a probability of 1 in `times`.
    pub fn once_in(&mut self, times: u64) -> bool {
        self.next().is_multiple_of(times)
    }

    /// Returns a random duration from 0 to twice the mean.
    pub fn pause(&mut self, mean: Duration) -> Duration {
        mean * 2 / 1024 * (self.next() % 1024) as u32
    }
}
