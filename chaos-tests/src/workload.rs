//! Runs the load of the cluster tests: visitors send without pause, and agents answer some messages. `oracle` checks the outcome.
//! `talk` is the load of longer runs, in which people use every feature. Invariant: an operation is recorded before its request is sent.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::{Duration, Instant};

use anyhow::Context;
use everdesk_client::{ChatClient, ClientError, Config, Item, PendingAck, ResumePoint, Stats, Via, http};
use parking_lot::Mutex;
use proto::client::{Event, EventKind, Party};
use proto::ids::{AgentId, SessionId};
use tokio::sync::mpsc;
use tokio::task::JoinSet;

use crate::cluster::{Cluster, SITE};
use crate::history::{self, Body, ClientId, DeviceId, OpId, Recorder, Reply, Seq, What, Who};
use crate::talk::number_of;
use crate::talk::recording::{Told, ended, name};
use crate::wait;

/// The password of every agent.
pub const PASSWORD: &str = "a password of the tests";
/// Most sends of one visitor that may be without an ack.
const UNDER_WAY_MAX: usize = 4;
/// After the load has stopped, all sends must be acked within this time.
const LAST_ACKS_WITHIN: Duration = Duration::from_secs(60);

/// Settings of the load.
#[derive(Debug, Clone)]
pub struct Shape {
    pub visitors: usize,
    pub agents: usize,
    /// Write every frame twice.
    pub send_twice: bool,
    /// Move every client to another node this often.
    pub hop_every: Option<Duration>,
    /// Agents answer every n-th message of a visitor. 0: never.
    pub answer_every: u64,
    /// An agent closes a conversation after so many messages of its visitor. 0: never.
    pub close_after: u64,
    /// Pause between two messages of all visitors together. It is not 0, because three nodes and their clients share few cores.
    pub send_every: Duration,
    /// The transport that every client uses.
    pub via: Via,
    /// `host:port` of a proxy through which every client connects. `None`: clients connect to the nodes.
    pub proxy: Option<String>,
}

impl Shape {
    fn addresses(&self, cluster: &Cluster, client: usize) -> Vec<String> {
        self.proxy.clone().map_or_else(|| cluster.clients_from(client), |proxy| vec![proxy])
    }
}

impl Default for Shape {
    fn default() -> Self {
        Shape {
            visitors: 200,
            agents: 8,
            send_twice: false,
            hop_every: None,
            answer_every: 5,
            close_after: 0,
            send_every: Duration::from_millis(2),
            via: Via::Ws,
            proxy: None,
        }
    }
}

/// One acked message.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Acked {
    pub session: SessionId,
    pub seq: u64,
    pub text: String,
    /// From the send to its ack, reconnects included.
    pub took: Duration,
}

/// A visitor's session and token.
#[derive(Debug, Clone)]
pub struct Visitor {
    pub session: SessionId,
    pub token: String,
    pub party: Party,
}

/// The running load.
pub struct Workload {
    pub visitors: Vec<Visitor>,
    pub agents: Vec<AgentId>,
    /// What every client did and was told.
    pub book: Recorder,
    clients: Vec<ChatClient>,
    stop: Arc<AtomicBool>,
    acked: Arc<Mutex<Vec<Acked>>>,
    senders: JoinSet<anyhow::Result<()>>,
    readers: JoinSet<()>,
    hops: JoinSet<()>,
}

impl Workload {
    /// Creates agents and visitors and starts their clients.
    /// # Errors
    /// A login or a new visitor is refused.
    pub async fn start(cluster: &Cluster, shape: &Shape) -> anyhow::Result<Workload> {
        let since = Instant::now();
        let mut load = Workload {
            visitors: Vec::new(),
            agents: Vec::new(),
            book: Recorder::in_memory(move || since.elapsed().as_micros() as u64),
            clients: Vec::new(),
            stop: Arc::default(),
            acked: Arc::default(),
            senders: JoinSet::new(),
            readers: JoinSet::new(),
            hops: JoinSet::new(),
        };
        for number in 0..shape.agents {
            let name = format!("agent-{number}");
            cluster.add_agent(&name, PASSWORD).await?;
            load.add_agent(cluster, shape, number, &name).await?;
        }
        for number in 0..shape.visitors {
            load.add_visitor(cluster, shape, number).await?;
        }
        if let Some(every) = shape.hop_every {
            for client in &load.clients {
                let (client, stop) = (client.clone(), load.stop.clone());
                load.hops.spawn(async move {
                    while !stop.load(Ordering::Relaxed) && client.hop().await.is_ok() {
                        wait::pause(every).await;
                    }
                });
            }
        }
        Ok(load)
    }

    async fn add_agent(&mut self, cluster: &Cluster, shape: &Shape, number: usize, name: &str) -> anyhow::Result<()> {
        let nodes = shape.addresses(cluster, number);
        let login = http::login(&nodes[0], SITE, name, PASSWORD).await.context("login")?;
        let me = Party::Agent(login.agent);
        let config = Config { send_twice: shape.send_twice, via: shape.via, ..Config::new(nodes, login.token, me) };
        let (answers, answers_in) = mpsc::channel(4096);
        let who = Who::Agent(history::AgentId::from(login.agent.to_string().as_str()));
        let person = self.join(who, config, Some(answers));
        self.senders.spawn(Desk { person, stop: self.stop.clone(), shape: shape.clone() }.answer(answers_in));
        self.agents.push(login.agent);
        Ok(())
    }

    async fn add_visitor(&mut self, cluster: &Cluster, shape: &Shape, number: usize) -> anyhow::Result<()> {
        let nodes = shape.addresses(cluster, number);
        let new = http::create_visitor(&nodes[0], SITE).await.context("create a visitor")?;
        let (session, party) = (new.session, Party::Visitor(new.visitor));
        self.visitors.push(Visitor { session, token: new.token.clone(), party });
        let resume = vec![ResumePoint { session, seq: 0, last_n: 0 }];
        let (send_twice, via) = (shape.send_twice, shape.via);
        let config = Config { resume, send_twice, via, ..Config::new(nodes, new.token, party) };
        let person = self.join(Who::Visitor(name(session)), config, None);
        let (stop, pace) = (self.stop.clone(), shape.send_every * shape.visitors as u32);
        self.senders.spawn(async move {
            let mut waiting = JoinSet::new();
            for count in 1u64.. {
                let stopped = stop.load(Ordering::Relaxed);
                if !stopped {
                    let text = format!("v{number} m{count} {}", "x".repeat(150));
                    waiting.spawn(person.send(session, count, text).await.acked());
                    wait::pause(pace).await;
                }
                while waiting.len() >= UNDER_WAY_MAX || stopped {
                    let Some(done) = waiting.join_next().await else { return Ok(()) };
                    done?.with_context(|| format!("a message of visitor {number} in {session}"))?;
                }
            }
            Ok(())
        });
        Ok(())
    }

    /// Starts a client. An agent's new messages also go to `answers`.
    fn join(&mut self, who: Who, config: Config, answers: Option<mpsc::Sender<Event<'static>>>) -> Person {
        let id = ClientId(self.clients.len() as u64 + 1);
        self.book.record(Body::Client { client: id, who });
        let (client, mut items) = ChatClient::start(config);
        self.clients.push(client.clone());
        let mut told = Told::new(self.book.clone(), id);
        self.readers.spawn(async move {
            while let Some(item) = items.recv().await {
                told.record(&item, number_of);
                if let (Item::Event(event), Some(answers)) = (item, &answers) {
                    // When the queue is full, the agent only answers fewer messages.
                    let _ = answers.try_send(event);
                }
            }
        });
        Person { client, id, book: self.book.clone(), acked: self.acked.clone() }
    }

    /// Acks so far.
    pub fn acks(&self) -> u64 {
        self.acked.lock().len() as u64
    }

    /// The messages that were acked so far.
    pub fn acked(&self) -> Vec<Acked> {
        self.acked.lock().clone()
    }

    /// Waits until `more` further acks have come.
    /// # Errors
    /// They do not come in time: the load is stuck.
    pub async fn talk(&self, more: u64, within: Duration) -> anyhow::Result<()> {
        let goal = self.acks() + more;
        let what = format!("{more} further acks");
        wait::until(&what, within, async || (self.acks() >= goal).then_some(())).await
    }

    /// Stops the load: no new message is sent, and every open send gets its ack.
    /// # Errors
    /// A send was refused for good, or is not acked in time.
    pub async fn stop(&mut self) -> anyhow::Result<()> {
        self.stop.store(true, Ordering::Relaxed);
        let ended = async {
            while let Some(done) = self.senders.join_next().await {
                done??;
            }
            while self.hops.join_next().await.is_some() {}
            Ok(())
        };
        tokio::time::timeout(LAST_ACKS_WITHIN, ended).await.context("sends without an ack")?
    }

    /// How long sends waited for their acks: the 99th percentile, and the longest.
    pub fn waits(&self) -> (Duration, Duration) {
        let mut took: Vec<Duration> = self.acked.lock().iter().map(|acked| acked.took).collect();
        took.sort_unstable();
        let at = |part: usize| took.get(took.len() * part / 1000).or(took.last()).copied().unwrap_or_default();
        (at(990), at(1000))
    }

    /// The sum of a counter over all clients.
    pub fn count(&self, counter: impl Fn(&Stats) -> &AtomicU64) -> u64 {
        self.clients.iter().map(|client| counter(client.stats()).load(Ordering::Relaxed)).sum()
    }
}

/// A client of the load, which records what it does.
#[derive(Clone)]
struct Person {
    client: ChatClient,
    id: ClientId,
    book: Recorder,
    acked: Arc<Mutex<Vec<Acked>>>,
}

/// A message whose ack has not come yet.
struct Sending {
    by: Person,
    op: OpId,
    session: SessionId,
    text: String,
    since: Instant,
    pending: Result<PendingAck, ClientError>,
}

impl Person {
    /// Sends the client's `n`-th message to this session. Messages arrive in the order of these calls.
    async fn send(&self, session: SessionId, n: u64, text: String) -> Sending {
        let device = DeviceId::from(format!("device-{}", self.id).as_str());
        let op =
            self.book.invoke(self.id, What::Send { session: name(session), device, n, text: text.as_str().into() });
        let since = Instant::now();
        let pending = self.client.enqueue(session, text.clone()).await;
        Sending { by: self.clone(), op, session, text, since, pending }
    }

    /// Closes the conversation that has the event `seen`.
    async fn close(&self, session: SessionId, seen: u64) -> Result<(), ClientError> {
        let op = self.book.invoke(self.id, What::Close { session: name(session), seen: Some(seen) });
        let closed = self.client.close_seen(session, seen).await;
        ended(&self.book, op, closed.clone().map(|()| None));
        closed
    }
}

impl Sending {
    async fn acked(self) -> Result<(), ClientError> {
        let Sending { by, op, session, text, since, pending } = self;
        let acked = match pending {
            Ok(pending) => pending.acked().await,
            Err(error) => Err(error),
        };
        let reply = acked.clone().map(|ack| Some(Reply::Sent { seq: Seq(ack.seq), ts: ack.ts, dup: ack.dup }));
        ended(&by.book, op, reply);
        let seq = acked?.seq;
        by.acked.lock().push(Acked { session, seq, text, took: since.elapsed() });
        Ok(())
    }
}

/// An agent that answers messages and closes conversations.
struct Desk {
    person: Person,
    stop: Arc<AtomicBool>,
    shape: Shape,
}

impl Desk {
    async fn answer(self, mut events: mpsc::Receiver<Event<'static>>) -> anyhow::Result<()> {
        let (mut heard, mut sent) = (BTreeMap::<SessionId, u64>::new(), BTreeMap::<SessionId, u64>::new());
        while !self.stop.load(Ordering::Relaxed) {
            let Ok(event) = tokio::time::timeout(Duration::from_millis(200), events.recv()).await else { continue };
            let Some(event) = event else { break };
            let EventKind::Message { from: Party::Visitor(_), .. } = event.kind else { continue };
            let session = event.session;
            let count = heard.entry(session).or_default();
            *count += 1;
            let done = if self.shape.close_after > 0 && *count >= self.shape.close_after {
                *count = 0;
                self.person.close(session, event.seq).await
            } else if self.shape.answer_every > 0 && count.is_multiple_of(self.shape.answer_every) {
                let n = sent.entry(session).or_default();
                *n += 1;
                self.person.send(session, *n, format!("answer to {session} {}", event.seq)).await.acked().await
            } else {
                continue;
            };
            match done {
                // The conversation ended meanwhile, or another agent has it now. The checkers judge whether that is so.
                Err(ClientError::Refused(_)) if self.shape.close_after > 0 => {}
                done => done.with_context(|| format!("an agent in {session}"))?,
            }
        }
        Ok(())
    }
}
