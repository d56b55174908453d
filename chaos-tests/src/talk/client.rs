//! One client of a person, which records its operations and everything that it is told.
//! Invariant: every operation that begins is recorded as ok, fail or unknown at its end, or stays open.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use everdesk_client::{ChatClient, ClientError, Config, Item, PendingAck, ResumePoint};
use parking_lot::Mutex;
use proto::client::{Act, Content, Event, HistoryFrom, Offered, Party, Seat, SeatState, TransferTo};
use proto::ids::SessionId;
use tokio::sync::mpsc;
use tokio::task::JoinSet;

use super::Room;
use super::recording::{Told, act_of, ended, name, page_of};
use super::ways::{Ways, addresses};
use crate::history::{Body, ClientId, DeviceId, NodeId, OpId, Reply, Seq, Socket, What, Who};

/// Most events that wait for the person. Without room for more, the person only answers fewer messages.
const UNSEEN_LEN_MAX: usize = 1024;

/// An act of a person. Messages are named by their seq.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Deed {
    Edit(u64),
    Recall(u64),
    React(u64),
    Note,
    /// Adds or removes one of a few labels.
    Label(usize, bool),
}

/// A connected client.
pub(crate) struct Client<W> {
    room: Arc<Room<W>>,
    pub id: ClientId,
    chat: ChatClient,
    device: DeviceId,
    /// For each session, the number of its last send.
    sent: BTreeMap<SessionId, u64>,
    /// Events that the person has not looked at yet.
    pub unseen: mpsc::Receiver<Event<'static>>,
    /// For each session, the newest seq that this client was told.
    heads: Arc<Mutex<BTreeMap<SessionId, u64>>>,
    /// The agent's state and offers, as last told.
    seat: Arc<Mutex<Option<Seat>>>,
    under_way: JoinSet<()>,
    /// Returns the socket that was open at the end.
    reader: JoinSet<Option<(Socket, NodeId)>>,
}

impl<W: Ways> Client<W> {
    /// Starts a client as a new device. A visitor's client follows its session from the beginning.
    pub fn start(
        room: Arc<Room<W>>,
        turn: usize,
        who: Who,
        me: Party,
        token: String,
        follows: Option<SessionId>,
    ) -> Self {
        let id = ClientId(room.clients.fetch_add(1, Ordering::Relaxed) + 1);
        let device = format!("device-{id}");
        room.book.record(Body::Client { client: id, who });
        room.follows.lock().extend(follows.map(|session| (id, session)));
        let resume = follows.map(|session| ResumePoint { session, seq: 0, last_n: 0 }).into_iter().collect();
        let nodes = addresses(&room.ways, turn);
        let config = Config { device: Some(device.clone()), resume, ..Config::new(nodes, token, me) };
        let (chat, items) = room.ways.connect(config);
        let (tell, unseen) = mpsc::channel(UNSEEN_LEN_MAX);
        let heads: Arc<Mutex<BTreeMap<SessionId, u64>>> = Arc::default();
        let mut reader = JoinSet::new();
        let seat: Arc<Mutex<Option<Seat>>> = Arc::default();
        reader.spawn(read(room.clone(), id, items, tell, heads.clone(), seat.clone()));
        let device = DeviceId::from(device.as_str());
        let (sent, under_way) = (BTreeMap::new(), JoinSet::new());
        Client { room, id, chat, device, sent, unseen, heads, seat, under_way, reader }
    }

    /// The newest seq of a session that this client was told.
    pub fn head(&self, session: SessionId) -> u64 {
        self.heads.lock().get(&session).copied().unwrap_or(0)
    }

    /// The number of operations without an answer.
    pub fn under_way(&mut self) -> usize {
        while self.under_way.try_join_next().is_some() {}
        self.under_way.len()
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
        let op = self.invoke(What::Send { session: name(session), device, n, text: text.clone() });
        let pending = self.chat.enqueue(session, text.to_string()).await;
        self.await_ack(op, pending);
    }

    /// Waits for the ack in the background and records it.
    fn await_ack(&mut self, op: OpId, pending: Result<PendingAck, ClientError>) {
        let room = self.room.clone();
        self.under_way.spawn(async move {
            let acked = match pending {
                Ok(pending) => pending.acked().await,
                Err(error) => Err(error),
            };
            if acked.is_ok() {
                room.acked();
            }
            let reply = acked.map(|ack| Some(Reply::Sent { seq: Seq(ack.seq), ts: ack.ts, dup: ack.dup }));
            ended(&room.book, op, reply);
        });
    }

    /// Carries out an act without waiting for the ack, with a text made here if it needs one.
    pub async fn act(&mut self, session: SessionId, act: Deed) {
        let n = self.sent.entry(session).or_default();
        *n += 1;
        let (device, n) = (self.device.clone(), *n);
        let text = || format!("{n} of {device} to {session}, beside");
        let act = match act {
            Deed::Edit(seq) => Act::Edit { seq, text: text() },
            Deed::Recall(seq) => Act::Recall { seq },
            Deed::React(seq) => Act::React { seq, emoji: "👍".to_owned(), on: true },
            Deed::Note => Act::Note { text: text(), mentions: Vec::new() },
            Deed::Label(label, on) => Act::Label { label: format!("label-{label}"), on },
        };
        let Some(noted) = act_of(&act) else { return };
        let op = self.invoke(What::Act { session: name(session), device, n, act: noted });
        let pending = self.chat.enqueue_content(session, Content::Act(act)).await;
        self.await_ack(op, pending);
    }

    /// Closes the conversation without waiting for the answer.
    pub fn close(&mut self, session: SessionId) {
        let seen = self.head(session);
        let op = self.invoke(What::Close { session: name(session), seen: Some(seen) });
        self.ask(op, move |chat| async move { chat.close_seen(session, seen).await.map(|()| None) });
    }

    /// Sets the cursor without waiting for the answer.
    pub fn cursor(&mut self, session: SessionId, received: Option<u64>, read: Option<u64>) {
        let op = self.invoke(What::Cursor { session: name(session), received, read });
        self.ask(op, move |chat| async move {
            let state = chat.cursor(session, received, read).await?;
            Ok(state.map(|state| Reply::Cursor { received: state.received, read: state.read }))
        });
    }

    /// Reads a page of history without waiting for the answer.
    pub fn history(&mut self, session: SessionId, after: u64, limit: u64) {
        let op = self.invoke(What::History { session: name(session), after, limit });
        self.ask(op, move |chat| async move {
            let page = chat.history(session, HistoryFrom::After(after), Some(limit)).await?;
            Ok(Some(page_of(&page)))
        });
    }

    /// The agent's state and offers, as last told.
    pub fn seat(&self) -> Option<Seat> {
        self.seat.lock().clone()
    }

    /// Answers an offer without waiting. The session's events tell who gets the conversation.
    pub fn answer(&mut self, offer: Offered, accepts: bool) {
        let chat = self.chat.clone();
        self.under_way.spawn(async move {
            // An error may mean that the offer has expired, which is fine.
            let _ = if accepts { chat.accept(offer).await } else { chat.decline(offer).await };
        });
    }

    /// Takes the first conversation of the queue, without waiting.
    pub fn take(&mut self) {
        let chat = self.chat.clone();
        self.under_way.spawn(async move {
            if let Some(first) = chat.queue(Some(1)).await.ok().and_then(|queue| queue.waiting.first().copied()) {
                // An error may mean that another agent took it first.
                let _ = chat.take(first.session, first.conversation).await;
            }
        });
    }

    /// Gives a conversation back to the queue, without waiting. The session's events tell whether this worked.
    pub fn give_back(&mut self, session: SessionId) {
        let chat = self.chat.clone();
        self.under_way.spawn(async move {
            // A refusal means that another agent has it.
            let _ = chat.transfer(session, TransferTo::Queue).await;
        });
    }

    /// Sets the agent's state, without waiting.
    pub fn say_state(&mut self, state: SeatState) {
        let chat = self.chat.clone();
        self.under_way.spawn(async move {
            // If this fails, it is done again later.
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
        while self.under_way.join_next().await.is_some() {}
        // A socket to a machine without power looks open until it is used, so this sends a request. A refusal is fine.
        let any = self.room.sessions.lock().first().copied();
        if let Some(session) = any {
            let _ = self.chat.history(session, HistoryFrom::After(0), Some(1)).await;
        }
        self.room.rest().await;
        drop(self.chat);
        while self.reader.join_next().await.is_some() {}
    }

    /// Stops the client in the middle of its operations. They are recorded as unknown or stay open.
    pub async fn die(self) {
        drop(self.chat);
        let (mut under_way, mut reader) = (self.under_way, self.reader);
        // These tasks have the last handles of the client.
        while under_way.join_next().await.is_some() {}
        while let Some(left) = reader.join_next().await {
            if let Ok(Some((socket, node))) = left {
                self.room.book.record(Body::Disconnected { client: self.id, socket, node });
            }
        }
    }

    fn invoke(&self, what: What) -> OpId {
        self.room.book.invoke(self.id, what)
    }

    fn ask<F>(&mut self, op: OpId, work: impl FnOnce(ChatClient) -> F)
    where
        F: Future<Output = Result<Option<Reply>, ClientError>> + Send + 'static,
    {
        let (book, work) = (self.room.book.clone(), work(self.chat.clone()));
        self.under_way.spawn(async move { ended(&book, op, work.await) });
    }
}

/// Records what a client is told.
async fn read<W: Ways>(
    room: Arc<Room<W>>,
    client: ClientId,
    mut items: mpsc::Receiver<Item>,
    tell: mpsc::Sender<Event<'static>>,
    heads: Arc<Mutex<BTreeMap<SessionId, u64>>>,
    known_seat: Arc<Mutex<Option<Seat>>>,
) -> Option<(Socket, NodeId)> {
    let mut told = Told::new(room.book.clone(), client);
    while let Some(item) = items.recv().await {
        // The token of an erased visitor is no longer valid.
        if matches!(item, Item::Stopped(_)) && room.is_erased_of(client) {
            continue;
        }
        told.record(&item, |name| room.ways.number_of(name));
        match item {
            Item::Event(event) => {
                heads.lock().insert(event.session, event.seq);
                // When the queue is full, the person only answers fewer messages.
                let _ = tell.try_send(event);
            }
            Item::Seat(seat) => *known_seat.lock() = Some(seat),
            _ => {}
        }
    }
    told.connection()
}
