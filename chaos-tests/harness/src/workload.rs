//! Runs the workload of the cluster tests: visitors send continuously, and agents reply to some messages. `oracle`
//! checks the outcome. Longer runs use `recorded_workload`, which exercises every feature.
//! Invariant: an operation is recorded before its request is sent.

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
use crate::history::{self, Actor, Body, ClientId, DeviceId, OpId, Recorder, Reply, Request, Seq};
use crate::recorded_workload::node_number;
use crate::recorded_workload::recording::{ClientRecorder, name, record_result};
use crate::wait;

/// The password of every agent.
pub const PASSWORD: &str = "a password of the tests";
/// One agent has room for all visitors.
const CAPACITY: usize = 1_000;
/// The maximum number of unacknowledged sends per visitor.
const IN_FLIGHT_MAX: usize = 4;
/// After the workload stops, all sends must be acked within this time.
const LAST_ACKS_TIMEOUT: Duration = Duration::from_secs(60);

/// The settings of the workload.
#[derive(Debug, Clone)]
pub struct Shape {
    pub visitors: usize,
    pub agents: usize,
    /// Whether clients send every frame twice.
    pub send_twice: bool,
    /// How often every client reconnects to another node.
    pub hop_every: Option<Duration>,
    /// Agents reply to every n-th message of a visitor, or never if this is 0.
    pub answer_every: u64,
    /// An agent closes a conversation after this many visitor messages, or never if this is 0.
    pub close_after: u64,
    /// The interval between messages, across all visitors. It is not 0, because three nodes and their clients share a
    /// few cores.
    pub send_every: Duration,
    /// The transport that every client uses.
    pub via: Via,
    /// The `host:port` of a proxy for all clients. With `None`, clients connect directly to the nodes.
    pub proxy: Option<String>,
}

impl Shape {
    /// 200 messages a second, for a test that writes throughout a long operation.
    pub fn light() -> Shape {
        Shape { visitors: 30, send_every: Duration::from_millis(5), ..Shape::default() }
    }

    fn addresses(&self, cluster: &Cluster, client: usize) -> Vec<String> {
        self.proxy.clone().map_or_else(|| cluster.clients_from(client), |proxy| vec![proxy])
    }
}

impl Default for Shape {
    fn default() -> Self {
        Shape {
            visitors: 60,
            agents: 4,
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
    /// The time from the send to its ack, including reconnects.
    pub took: Duration,
}

/// A visitor's session and token.
#[derive(Debug, Clone)]
pub struct Visitor {
    pub session: SessionId,
    pub token: String,
    pub party: Party,
}

/// The running workload.
pub struct Workload {
    pub visitors: Vec<Visitor>,
    pub agents: Vec<AgentId>,
    /// The history of every client's requests and received events.
    pub recorder: Recorder,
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
            recorder: Recorder::in_memory(move || since.elapsed().as_micros() as u64),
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
        cluster.set_capacity(&login.agent.to_string(), CAPACITY).await?;
        let me = Party::Agent(login.agent);
        let config = Config { send_twice: shape.send_twice, via: shape.via, ..Config::new(nodes, login.token, me) };
        let (answers, reply_receiver) = mpsc::channel(4096);
        let who = Actor::Agent(history::AgentId::from(login.agent.to_string().as_str()));
        let person = self.join(who, config, Some(answers));
        self.senders.spawn(Responder { person, stop: self.stop.clone(), shape: shape.clone() }.answer(reply_receiver));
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
        let person = self.join(Actor::Visitor(name(session)), config, None);
        let (stop, send_interval) = (self.stop.clone(), shape.send_every * shape.visitors as u32);
        self.senders.spawn(async move {
            let mut waiting = JoinSet::new();
            for count in 1u64.. {
                let stopped = stop.load(Ordering::Relaxed);
                if !stopped {
                    let text = format!("v{number} m{count} {}", "x".repeat(150));
                    waiting.spawn(person.send(session, count, text).await.acked());
                    wait::pause(send_interval).await;
                }
                while waiting.len() >= IN_FLIGHT_MAX || stopped {
                    let Some(done) = waiting.join_next().await else { return Ok(()) };
                    done?.with_context(|| format!("a message of visitor {number} in {session}"))?;
                }
            }
            Ok(())
        });
        Ok(())
    }

    /// Starts a client. An agent's incoming events are also sent to `answers`.
    fn join(&mut self, who: Actor, config: Config, answers: Option<mpsc::Sender<Event<'static>>>) -> Person {
        let id = ClientId(self.clients.len() as u64 + 1);
        self.recorder.record(Body::Client { client: id, who });
        let (client, mut items) = ChatClient::start(config);
        self.clients.push(client.clone());
        let mut client_recorder = ClientRecorder::new(self.recorder.clone(), id);
        self.readers.spawn(async move {
            while let Some(item) = items.recv().await {
                client_recorder.record(&item, node_number);
                if let (Item::Event(event), Some(answers)) = (item, &answers) {
                    // If the queue is full, the agent just replies to fewer messages.
                    let _ = answers.try_send(event);
                }
            }
        });
        Person { client, id, recorder: self.recorder.clone(), acked: self.acked.clone() }
    }

    /// Returns the number of acks so far.
    pub fn acks(&self) -> u64 {
        self.acked.lock().len() as u64
    }

    /// The messages that were acked so far.
    pub fn acked(&self) -> Vec<Acked> {
        self.acked.lock().clone()
    }

    /// Waits for `more` additional acks.
    /// # Errors
    /// The wait times out, which means that the workload is stuck.
    pub async fn wait_for_acks(&self, more: u64, within: Duration) -> anyhow::Result<()> {
        let goal = self.acks() + more;
        let what = format!("{more} more acks");
        wait::until(&what, within, async || (self.acks() >= goal).then_some(())).await
    }

    /// Stops sending new messages, and waits for the acks of all pending sends.
    /// # Errors
    /// A send is permanently rejected, or is not acked in time.
    pub async fn stop(&mut self) -> anyhow::Result<()> {
        self.stop.store(true, Ordering::Relaxed);
        let finished = async {
            while let Some(done) = self.senders.join_next().await {
                done??;
            }
            while self.hops.join_next().await.is_some() {}
            Ok(())
        };
        tokio::time::timeout(LAST_ACKS_TIMEOUT, finished).await.context("timed out waiting for the last acks")?
    }

    /// Returns the 99th percentile and the maximum of the time from send to ack.
    pub fn ack_latencies(&self) -> (Duration, Duration) {
        let mut took: Vec<Duration> = self.acked.lock().iter().map(|acked| acked.took).collect();
        took.sort_unstable();
        let quantile =
            |per_mille: usize| took.get(took.len() * per_mille / 1000).or(took.last()).copied().unwrap_or_default();
        (quantile(990), quantile(1000))
    }

    /// The sum of a counter over all clients.
    pub fn count(&self, counter: impl Fn(&Stats) -> &AtomicU64) -> u64 {
        self.clients.iter().map(|client| counter(client.stats()).load(Ordering::Relaxed)).sum()
    }
}

/// A workload client that records its operations.
#[derive(Clone)]
struct Person {
    client: ChatClient,
    id: ClientId,
    recorder: Recorder,
    acked: Arc<Mutex<Vec<Acked>>>,
}

/// A message that is waiting for its ack.
struct PendingSend {
    by: Person,
    op: OpId,
    session: SessionId,
    text: String,
    since: Instant,
    pending: Result<PendingAck, ClientError>,
}

impl Person {
    /// Sends the client's `n`-th message to this session. Messages arrive in the order of these calls.
    async fn send(&self, session: SessionId, n: u64, text: String) -> PendingSend {
        let device = DeviceId::from(format!("device-{}", self.id).as_str());
        let op = self
            .recorder
            .invoke(self.id, Request::Send { session: name(session), device, n, text: text.as_str().into() });
        let since = Instant::now();
        let pending = self.client.enqueue(session, text.clone()).await;
        PendingSend { by: self.clone(), op, session, text, since, pending }
    }

    /// Closes the conversation that contains the event `seen`.
    async fn close(&self, session: SessionId, seen: u64) -> Result<(), ClientError> {
        let op = self.recorder.invoke(self.id, Request::Close { session: name(session), seen: Some(seen) });
        let closed = self.client.close_seen(session, seen).await;
        record_result(&self.recorder, op, closed.clone().map(|()| None));
        closed
    }
}

impl PendingSend {
    async fn acked(self) -> Result<(), ClientError> {
        let PendingSend { by, op, session, text, since, pending } = self;
        let acked = match pending {
            Ok(pending) => pending.acked().await,
            Err(error) => Err(error),
        };
        let reply = acked.clone().map(|ack| Some(Reply::Sent { seq: Seq(ack.seq), ts: ack.ts, dup: ack.dup }));
        record_result(&by.recorder, op, reply);
        let seq = acked?.seq;
        by.acked.lock().push(Acked { session, seq, text, took: since.elapsed() });
        Ok(())
    }
}

/// An agent that answers messages and closes conversations.
struct Responder {
    person: Person,
    stop: Arc<AtomicBool>,
    shape: Shape,
}

impl Responder {
    async fn answer(self, mut events: mpsc::Receiver<Event<'static>>) -> anyhow::Result<()> {
        let (mut received, mut sent) = (BTreeMap::<SessionId, u64>::new(), BTreeMap::<SessionId, u64>::new());
        while !self.stop.load(Ordering::Relaxed) {
            let Ok(event) = tokio::time::timeout(Duration::from_millis(200), events.recv()).await else { continue };
            let Some(event) = event else { break };
            let EventKind::Message { from: Party::Visitor(_), .. } = event.kind else { continue };
            let session = event.session;
            let count = received.entry(session).or_default();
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
                // The conversation was closed or reassigned in the meantime. The checkers verify that.
                Err(ClientError::Refused(_)) if self.shape.close_after > 0 => {}
                done => done.with_context(|| format!("an agent in {session}"))?,
            }
        }
        Ok(())
    }
}
