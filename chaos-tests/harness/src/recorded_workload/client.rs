//! A participant's client, which records its operations and everything that it receives.
//! Invariant: every operation is recorded as ok, failed or unknown when it ends, or remains open.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use everdesk_client::{ChatClient, ClientError, Config, Item, PendingAck, ResumePoint};
use parking_lot::Mutex;
use proto::client::{Act, Content, Event, HistoryFrom, Offered, Party, Seat, SeatState, TransferTo};
use proto::ids::SessionId;
use tokio::sync::mpsc;
use tokio::task::JoinSet;

use super::SharedState;
use super::access::{ClusterAccess, addresses};
use super::recording::{ClientRecorder, act_of, name, page_of, record_result};
use crate::history::{Actor, Body, ClientId, DeviceId, NodeId, OpId, Reply, Request, Seq, Socket};

/// The maximum number of events queued for the participant. On overflow, the participant replies to fewer messages.
const EVENT_QUEUE_LEN_MAX: usize = 1024;

/// An action other than sending a message. Messages are identified by their seq.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Action {
    Edit(u64),
    Recall(u64),
    React(u64),
    Note,
    /// Adds or removes one of a few labels.
    Label(usize, bool),
}

/// A connected client.
pub(crate) struct Client<W> {
    shared: Arc<SharedState<W>>,
    pub id: ClientId,
    chat: ChatClient,
    device: DeviceId,
    /// For each session, the number of its last send.
    sent: BTreeMap<SessionId, u64>,
    /// The events that the participant has not processed yet.
    pub unseen: mpsc::Receiver<Event<'static>>,
    /// The latest seq that this client has received for each session.
    heads: Arc<Mutex<BTreeMap<SessionId, u64>>>,
    /// The agent's most recently received state and offers.
    seat: Arc<Mutex<Option<Seat>>>,
    in_flight: JoinSet<()>,
    /// Returns the socket that was open at the end.
    reader: JoinSet<Option<(Socket, NodeId)>>,
}

impl<W: ClusterAccess> Client<W> {
    /// Starts a client as a new device. A visitor's client follows its session from the beginning.
    pub fn start(
        shared: Arc<SharedState<W>>,
        turn: usize,
        who: Actor,
        me: Party,
        token: String,
        follows: Option<SessionId>,
    ) -> Self {
        let id = ClientId(shared.clients.fetch_add(1, Ordering::Relaxed) + 1);
        let device = format!("device-{id}");
        shared.recorder.record(Body::Client { client: id, who });
        shared.follows.lock().extend(follows.map(|session| (id, session)));
        let resume = follows.map(|session| ResumePoint { session, seq: 0, last_n: 0 }).into_iter().collect();
        let nodes = addresses(&shared.access, turn);
        let config = Config { device: Some(device.clone()), resume, ..Config::new(nodes, token, me) };
        let (chat, items) = shared.access.connect(config);
        let (unseen_sender, unseen) = mpsc::channel(EVENT_QUEUE_LEN_MAX);
        let heads: Arc<Mutex<BTreeMap<SessionId, u64>>> = Arc::default();
        let mut reader = JoinSet::new();
        let seat: Arc<Mutex<Option<Seat>>> = Arc::default();
        reader.spawn(read(shared.clone(), id, items, unseen_sender, heads.clone(), seat.clone()));
        let device = DeviceId::from(device.as_str());
        let (sent, in_flight) = (BTreeMap::new(), JoinSet::new());
        Client { shared, id, chat, device, sent, unseen, heads, seat, in_flight, reader }
    }

    /// Returns the latest seq that this client has received for a session.
    pub fn head(&self, session: SessionId) -> u64 {
        self.heads.lock().get(&session).copied().unwrap_or(0)
    }

    /// Returns the number of pending operations.
    pub fn in_flight(&mut self) -> usize {
        while self.in_flight.try_join_next().is_some() {}
        self.in_flight.len()
    }

    /// Sends a message without waiting for the ack.
    pub async fn send(&mut self, session: SessionId) {
        self.send_text(session, None).await;
    }

    /// Like `send`. If there is a question, the text is that question and a short number, which keeps it unique.
    pub async fn send_text(&mut self, session: SessionId, question: Option<&str>) {
        let n = self.sent.entry(session).or_default();
        *n += 1;
        let text: Arc<str> = match question {
            Some(question) => format!("{question} {}.{n}", self.id).into(),
            None => format!("{} of {} to {session}", *n, self.device).into(),
        };
        let (device, n) = (self.device.clone(), *n);
        let op = self.invoke(Request::Send { session: name(session), device, n, text: text.clone() });
        let pending = self.chat.enqueue(session, text.to_string()).await;
        self.await_ack(op, pending);
    }

    /// Waits for the ack in the background and records it.
    fn await_ack(&mut self, op: OpId, pending: Result<PendingAck, ClientError>) {
        let shared = self.shared.clone();
        self.in_flight.spawn(async move {
            let acked = match pending {
                Ok(pending) => pending.acked().await,
                Err(error) => Err(error),
            };
            if acked.is_ok() {
                shared.acked();
            }
            let reply = acked.map(|ack| Some(Reply::Sent { seq: Seq(ack.seq), ts: ack.ts, dup: ack.dup }));
            record_result(&shared.recorder, op, reply);
        });
    }

    /// Performs an action without waiting for the ack, and generates its text if it needs one.
    pub async fn act(&mut self, session: SessionId, act: Action) {
        let n = self.sent.entry(session).or_default();
        *n += 1;
        let (device, n) = (self.device.clone(), *n);
        let text = || format!("{n} of {device} to {session}, beside");
        let act = match act {
            Action::Edit(seq) => Act::Edit { seq, text: text() },
            Action::Recall(seq) => Act::Recall { seq },
            Action::React(seq) => Act::React { seq, emoji: "👍".to_owned(), on: true },
            Action::Note => Act::Note { text: text(), mentions: Vec::new() },
            Action::Label(label, on) => Act::Label { label: format!("label-{label}"), on },
        };
        let Some(recorded) = act_of(&act) else { return };
        let op = self.invoke(Request::Act { session: name(session), device, n, act: recorded });
        let pending = self.chat.enqueue_content(session, Content::Act(act)).await;
        self.await_ack(op, pending);
    }

    /// Closes the conversation without waiting for the answer.
    pub fn close(&mut self, session: SessionId) {
        let seen = self.head(session);
        let op = self.invoke(Request::Close { session: name(session), seen: Some(seen) });
        self.spawn_request(op, move |chat| async move { chat.close_seen(session, seen).await.map(|()| None) });
    }

    /// Sets the cursor without waiting for the answer.
    pub fn cursor(&mut self, session: SessionId, received: Option<u64>, read: Option<u64>) {
        let op = self.invoke(Request::Cursor { session: name(session), received, read });
        self.spawn_request(op, move |chat| async move {
            let state = chat.cursor(session, received, read).await?;
            Ok(state.map(|state| Reply::Cursor { received: state.received, read: state.read }))
        });
    }

    /// Reads a page of history without waiting for the answer.
    pub fn history(&mut self, session: SessionId, after: u64, limit: u64) {
        let op = self.invoke(Request::History { session: name(session), after, limit });
        self.spawn_request(op, move |chat| async move {
            let page = chat.history(session, HistoryFrom::After(after), Some(limit)).await?;
            Ok(Some(page_of(&page)))
        });
    }

    /// Returns the agent's most recently received state and offers.
    pub fn seat(&self) -> Option<Seat> {
        self.seat.lock().clone()
    }

    /// Accepts or declines an offer without waiting. The session's events show who gets the conversation.
    pub fn answer(&mut self, offer: Offered, accepts: bool) {
        let chat = self.chat.clone();
        self.in_flight.spawn(async move {
            // An error may mean that the offer has expired, which is fine.
            let _ = if accepts { chat.accept(offer).await } else { chat.decline(offer).await };
        });
    }

    /// Takes the first conversation of the queue, without waiting.
    pub fn take(&mut self) {
        let chat = self.chat.clone();
        self.in_flight.spawn(async move {
            if let Some(first) = chat.queue(Some(1)).await.ok().and_then(|queue| queue.waiting.first().copied()) {
                // An error may mean that another agent took it first.
                let _ = chat.take(first.session, first.conversation).await;
            }
        });
    }

    /// Returns a conversation to the queue, without waiting. The session's events show whether this succeeded.
    pub fn return_to_queue(&mut self, session: SessionId) {
        let chat = self.chat.clone();
        self.in_flight.spawn(async move {
            // A refusal means that another agent has it.
            let _ = chat.transfer(session, TransferTo::Queue).await;
        });
    }

    /// Sets the agent's state, without waiting.
    pub fn set_state(&mut self, state: SeatState) {
        let chat = self.chat.clone();
        self.in_flight.spawn(async move {
            // If this fails, the agent retries later.
            let _ = chat.seat(state).await;
        });
    }

    /// Connects to another node, even during operations.
    pub async fn hop(&self) {
        // If the client has stopped, its operations report that.
        let _ = self.chat.hop().await;
    }

    /// Waits until all operations of this client and of all others have ended.
    pub async fn finish(mut self) {
        while self.in_flight.join_next().await.is_some() {}
        // A socket to a machine that lost power looks open until it is used, so send a request. A refusal is fine.
        let any = self.shared.sessions.lock().first().copied();
        if let Some(session) = any {
            let _ = self.chat.history(session, HistoryFrom::After(0), Some(1)).await;
        }
        self.shared.wait_for_others().await;
        drop(self.chat);
        while self.reader.join_next().await.is_some() {}
    }

    /// Stops the client in the middle of its operations. They are recorded as unknown or stay open.
    pub async fn abort(self) {
        drop(self.chat);
        let (mut in_flight, mut reader) = (self.in_flight, self.reader);
        // These tasks hold the last handles to the client.
        while in_flight.join_next().await.is_some() {}
        while let Some(left) = reader.join_next().await {
            if let Ok(Some((socket, node))) = left {
                self.shared.recorder.record(Body::Disconnected { client: self.id, socket, node });
            }
        }
    }

    fn invoke(&self, what: Request) -> OpId {
        self.shared.recorder.invoke(self.id, what)
    }

    fn spawn_request<F>(&mut self, op: OpId, work: impl FnOnce(ChatClient) -> F)
    where
        F: Future<Output = Result<Option<Reply>, ClientError>> + Send + 'static,
    {
        let (recorder, work) = (self.shared.recorder.clone(), work(self.chat.clone()));
        self.in_flight.spawn(async move { record_result(&recorder, op, work.await) });
    }
}

/// Records everything that a client receives.
async fn read<W: ClusterAccess>(
    shared: Arc<SharedState<W>>,
    client: ClientId,
    mut items: mpsc::Receiver<Item>,
    unseen_sender: mpsc::Sender<Event<'static>>,
    heads: Arc<Mutex<BTreeMap<SessionId, u64>>>,
    known_seat: Arc<Mutex<Option<Seat>>>,
) -> Option<(Socket, NodeId)> {
    let mut client_recorder = ClientRecorder::new(shared.recorder.clone(), client);
    while let Some(item) = items.recv().await {
        // An erased visitor's token is invalid, so its client is expected to stop.
        if matches!(item, Item::Stopped(_)) && shared.is_client_erased(client) {
            continue;
        }
        client_recorder.record(&item, |name| shared.access.node_number(name));
        match item {
            Item::Event(event) => {
                heads.lock().insert(event.session, event.seq);
                // If the queue is full, the participant just replies to fewer messages.
                let _ = unseen_sender.try_send(event);
            }
            Item::Seat(seat) => *known_seat.lock() = Some(seat),
            _ => {}
        }
    }
    client_recorder.connection()
}
