//! The public interface of the client: its configuration, its handle, and the items it delivers.
//! Invariant: dropping the last handle ends every task.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use proto::client::limits::RESPONSE_TIMEOUT;
use proto::client::{
    About, Ack, Act, Close, Content, Cursor, CursorState, Dismiss, ErrorInfo, Event, History, HistoryFrom, HistoryPage,
    Inbox, InboxWatch, Mention, Offer, Offered, Party, Place, Presence, Queue, QueueQuery, Seat, SeatState,
    SetSeatState, Take, Transfer, TransferTo, Trigger, Triggers, Typing, TypingNotice, Verb, Visit, Watch,
};
use proto::ids::{AttachmentId, SessionId};
use tokio::sync::{mpsc, oneshot};
use tokio::task::JoinSet;

use super::command::Command;
use super::connector::Connector;
use super::cursors::Violation;
use super::driver::Driver;
use super::requests::Response;

/// The capacity of the driver's command queue. While the queue is full, callers wait.
const COMMANDS_LEN_MAX: usize = 1024;

/// How frames are exchanged with a node. All transports carry the same frames.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
#[cfg_attr(feature = "clap", derive(clap::ValueEnum))]
#[non_exhaustive]
pub enum Via {
    /// One WebSocket.
    #[default]
    Ws,
    /// Server-Sent Events for receiving, and POST for sending.
    Sse,
    /// Long-polling.
    Poll,
    /// One WebSocket with Protobuf frames and compressed history.
    Protobuf,
}

/// The connection settings and the identity of a client.
#[derive(Clone)]
pub struct Config {
    /// The nodes, as URLs such as `https://chat.example`, or as `host:port` for plain HTTP. If one uses HTTPS, all must.
    /// The first is tried first; after a failure the next one is used.
    pub nodes: Vec<String>,
    /// The transport. Use HTTP in networks that block WebSockets.
    pub via: Via,
    /// The token from [`super::http::create_visitor`] or [`super::http::login`].
    pub token: String,
    /// The owner of the token. Our own messages are delivered with this author.
    pub me: Party,
    /// The id of this device; `None` creates a new one.
    /// For a device that was used before, set its `last_n` in `resume`.
    pub device: Option<String>,
    /// The sessions and events that an earlier run has already received.
    pub resume: Vec<ResumePoint>,
    /// Whether to number messages (`n`). This allows up to 64 unacked messages per session; otherwise one at a time.
    pub numbered: bool,
    /// Sends every message twice and checks that both get the same seq. For tests.
    pub send_twice: bool,
    /// Also delivers each received frame unchanged, before the item that is parsed from it.
    pub raw: bool,
    /// If the node sends nothing for this long while an answer is due, the next node is tried. Default 3 s.
    pub answer_within: Duration,
    /// The maximum number of unread items. At the limit the client stops reading from the node. Default 1024.
    pub items_len_max: usize,
}

/// Where an earlier run stopped in one session.
#[derive(Debug, Clone, Copy)]
pub struct ResumePoint {
    /// The session.
    pub session: SessionId,
    /// All events up to this seq were delivered.
    pub seq: u64,
    /// The last number (`n`) that this device used; 0 for a new device.
    pub last_n: u64,
}

impl Config {
    /// The default settings: a new device, numbered messages, and no sessions to resume.
    pub fn new(nodes: Vec<String>, token: String, me: Party) -> Self {
        Config {
            nodes,
            via: Via::default(),
            token,
            me,
            device: None,
            resume: Vec::new(),
            numbered: true,
            send_twice: false,
            raw: false,
            answer_within: RESPONSE_TIMEOUT,
            items_len_max: 1024,
        }
    }
}

/// An event or notification that the client delivers to the application.
#[derive(Debug, Clone)]
#[non_exhaustive]
pub enum Item {
    /// The next event of a session. Our own messages are included, once they are acked.
    Event(Event<'static>),
    /// How far another party has received and read a session.
    Cursor(CursorState),
    /// Somebody started or stopped typing.
    Typing(TypingNotice),
    /// Somebody connected or disconnected.
    Presence(Presence),
    /// The state of our agent, and the conversations that are offered to them.
    Seat(Seat),
    /// Our visitor's position in the queue.
    Place(Place),
    /// The proactive messages for our visitor on this page, and when to show them.
    Triggers(Triggers),
    /// Conversations of our agent's site have changed.
    Inbox(Inbox),
    /// A connection is ready: the node has answered with a welcome.
    Connected { node: String, addr: String },
    /// The connection was lost. The client keeps trying to reconnect.
    Disconnected { reason: String },
    /// The node broke a rule of the protocol.
    ProtocolViolation(Violation),
    /// A received frame, unchanged, or as JSON if it came as Protobuf. Only with `Config::raw`.
    Raw(String),
    /// The client has stopped. The code is `Unauthorized` if the token is invalid, and `BadRequest` if `Config::nodes`
    /// is invalid or no node has a valid certificate.
    Stopped(ErrorInfo<'static>),
}

/// Counters since the client was started.
#[derive(Debug, Default)]
#[non_exhaustive]
pub struct Stats {
    /// Successful connections after the first one.
    pub reconnects: AtomicU64,
    /// Connections that resumed every requested session.
    pub resumed_ok: AtomicU64,
    /// Sessions that were not resumed, or that stopped receiving events although the node has newer ones.
    pub reloads_needed: AtomicU64,
    /// Protocol violations by nodes.
    pub violations: AtomicU64,
    /// Messages that were acked.
    pub acked: AtomicU64,
    /// Messages whose ack marked them as duplicates (`dup`).
    pub dups: AtomicU64,
}

impl Stats {
    pub(super) fn add(counter: &AtomicU64) {
        counter.fetch_add(1, Ordering::Relaxed);
    }
}

/// Why a call failed. Temporary errors were already retried.
#[derive(Debug, Clone, thiserror::Error)]
pub enum ClientError {
    /// The node refuses this permanently: show the error and do not retry.
    #[error("{}: {}", .0.code, .0.message)]
    Refused(ErrorInfo<'static>),
    /// The client has stopped: create a new one.
    #[error("the client has stopped")]
    Stopped,
}

/// A message in flight. Its ack can arrive after reconnects and failovers.
#[derive(Debug)]
pub struct PendingAck(oneshot::Receiver<Result<Ack<'static>, ClientError>>);

impl PendingAck {
    /// Waits for the ack.
    /// # Cancel safety
    /// Dropping it does not cancel the message.
    /// # Errors
    /// `Refused` if the node rejects the request permanently, or `Stopped`.
    pub async fn acked(self) -> Result<Ack<'static>, ClientError> {
        self.0.await.unwrap_or(Err(ClientError::Stopped))
    }
}

/// The handle of a running client. It is cheap to clone, and dropping the last one stops the client.
#[derive(Clone)]
pub struct ChatClient {
    commands: mpsc::Sender<Command>,
    stats: Arc<Stats>,
    _tasks: Arc<JoinSet<()>>,
}

impl Connector {
    /// Like [`ChatClient::start`], with this connector's root certificates.
    pub fn start(&self, config: Config) -> (ChatClient, mpsc::Receiver<Item>) {
        let (commands, commands_in) = mpsc::channel(COMMANDS_LEN_MAX);
        let (items, items_out) = mpsc::channel(config.items_len_max.max(1));
        let stats = Arc::new(Stats::default());
        let mut tasks = JoinSet::new();
        tasks.spawn(Driver::new(config, commands_in, items, stats.clone()).run(self.clone()));
        (ChatClient { commands, stats, _tasks: Arc::new(tasks) }, items_out)
    }
}

impl ChatClient {
    /// Starts the client in the current tokio runtime. It connects by itself and runs until the last handle is dropped.
    /// Keep reading the items: when `items_len_max` are unread, the client stops reading from the node.
    /// After the receiver is dropped, items are discarded.
    pub fn start(config: Config) -> (ChatClient, mpsc::Receiver<Item>) {
        Connector::default().start(config)
    }

    /// Queues a message. The messages of a session are sent in the order of these calls.
    /// # Errors
    /// `Stopped`.
    pub async fn enqueue(&self, session: SessionId, text: impl Into<String>) -> Result<PendingAck, ClientError> {
        self.enqueue_content(session, Content::text(text)).await
    }

    /// Like [`ChatClient::enqueue`], for any kind of content.
    /// # Errors
    /// `Stopped`.
    pub async fn enqueue_content(
        &self,
        session: SessionId,
        content: Content<'static>,
    ) -> Result<PendingAck, ClientError> {
        let (reply, answer) = oneshot::channel();
        self.command(Command::Send { session, content, reply }).await?;
        Ok(PendingAck(answer))
    }

    /// Sends any content, such as an [encrypted](crate::encryption) message, and waits for its ack.
    /// # Errors
    /// `Refused` if the node rejects the request permanently, or `Stopped`.
    pub async fn send_content(
        &self,
        session: SessionId,
        content: Content<'static>,
    ) -> Result<Ack<'static>, ClientError> {
        self.enqueue_content(session, content).await?.acked().await
    }

    /// Sends an action that is stored with the messages, for example a reaction or a label, and waits for its ack.
    /// # Errors
    /// `Refused` if the node rejects the request permanently, or `Stopped`.
    pub async fn act(&self, session: SessionId, act: Act) -> Result<Ack<'static>, ClientError> {
        self.enqueue_content(session, Content::Act(act)).await?.acked().await
    }

    /// Replies to the message at `reply_to`, and waits for the ack.
    /// # Errors
    /// `Refused` if the node rejects the request permanently, or `Stopped`.
    pub async fn reply(
        &self,
        session: SessionId,
        reply_to: u64,
        text: impl Into<String>,
    ) -> Result<Ack<'static>, ClientError> {
        let content = Content::Text { text: text.into().into(), reply_to: Some(reply_to), attachments: Vec::new() };
        self.enqueue_content(session, content).await?.acked().await
    }

    /// Sends a message with files that were already uploaded, and waits for the ack. The text may be empty.
    /// # Errors
    /// `Refused` if the node rejects the request permanently, or `Stopped`.
    pub async fn send_files(
        &self,
        session: SessionId,
        text: impl Into<String>,
        attachments: Vec<AttachmentId>,
    ) -> Result<Ack<'static>, ClientError> {
        let content = Content::Text { text: text.into().into(), reply_to: None, attachments };
        self.enqueue_content(session, content).await?.acked().await
    }

    /// Sends a message and waits for its ack.
    /// # Errors
    /// `Refused` if the node rejects the request permanently, or `Stopped`.
    pub async fn send(&self, session: SessionId, text: impl Into<String>) -> Result<Ack<'static>, ClientError> {
        self.enqueue(session, text).await?.acked().await
    }

    /// Reports up to which seq we have received and read a session. Returns our cursors as the node stores them.
    /// # Errors
    /// `Refused` if the node rejects the request permanently, or `Stopped`.
    pub async fn cursor(
        &self,
        session: SessionId,
        received: Option<u64>,
        read: Option<u64>,
    ) -> Result<Option<CursorState>, ClientError> {
        match self.request(Verb::Cursor(Cursor { session, received, read })).await? {
            Response::Cursor(state) => Ok(Some(state)),
            _ => Ok(None),
        }
    }

    /// Reports that the person is typing, or has stopped. It is not resent when the connection breaks.
    /// # Errors
    /// `Refused` if the node rejects the request permanently, or `Stopped`.
    pub async fn typing(&self, session: SessionId, on: bool) -> Result<(), ClientError> {
        self.request(Verb::Typing(Typing { session, on, draft: None })).await.map(drop)
    }

    /// Shows agents what our visitor has typed so far, if the site has turned on `typing_preview`. It is not resent when
    /// the connection breaks.
    /// # Errors
    /// `Refused` if the node rejects the request permanently, or `Stopped`.
    pub async fn draft(&self, session: SessionId, draft: impl Into<String>) -> Result<(), ClientError> {
        self.request(Verb::Typing(Typing { session, on: true, draft: Some(draft.into().into()) })).await.map(drop)
    }

    /// Closes the conversation that is open after the last delivered event, or that a visitor's unacked message opens.
    /// An agent's close is refused if the visitor has written after that event.
    /// # Errors
    /// `Refused` if the node rejects the request permanently, or `Stopped`.
    pub async fn close(&self, session: SessionId) -> Result<(), ClientError> {
        self.close_current(Close { session, seen: None, reason: None }).await
    }

    /// Like [`ChatClient::close`], with a reason.
    /// # Errors
    /// `Refused` if the node rejects the request permanently, or `Stopped`.
    pub async fn close_because(&self, session: SessionId, reason: impl Into<String>) -> Result<(), ClientError> {
        self.close_current(Close { session, seen: None, reason: Some(reason.into().into()) }).await
    }

    /// Closes the conversation that was open after event `seen`. A conversation that began later stays open.
    /// An agent's close is refused if the visitor has written after that event.
    /// # Errors
    /// `Refused` if the node rejects the request permanently, or `Stopped`.
    pub async fn close_seen(&self, session: SessionId, seen: u64) -> Result<(), ClientError> {
        self.request(Verb::Close(Close { session, seen: Some(seen), reason: None })).await.map(drop)
    }

    /// Reads one page of history.
    /// # Errors
    /// `Refused` if the node rejects the request permanently, or `Stopped`.
    pub async fn history(
        &self,
        session: SessionId,
        from: HistoryFrom,
        limit: Option<u64>,
    ) -> Result<HistoryPage<'static>, ClientError> {
        match self.request(Verb::History(History { session, from, limit })).await? {
            Response::History(page) => Ok(page),
            _ => Ok(HistoryPage { session, events: Vec::new(), head: 0 }),
        }
    }

    /// Accepts a conversation that is offered to our agent.
    /// # Errors
    /// `Refused` when the offer is no longer valid, or `Stopped`.
    pub async fn accept(&self, Offered { session, offer, .. }: Offered) -> Result<(), ClientError> {
        self.request(Verb::Accept(Offer { session, offer })).await.map(drop)
    }

    /// Declines a conversation that is offered to our agent, so that it is offered to somebody else.
    /// # Errors
    /// `Refused` if the node rejects the request permanently, or `Stopped`.
    pub async fn decline(&self, Offered { session, offer, .. }: Offered) -> Result<(), ClientError> {
        self.request(Verb::Decline(Offer { session, offer })).await.map(drop)
    }

    /// Assigns a waiting conversation from the queue to our agent.
    /// # Errors
    /// `Refused` when somebody else has it, or `Stopped`.
    pub async fn take(&self, session: SessionId, conversation: u64) -> Result<(), ClientError> {
        self.request(Verb::Take(Take { session, conversation })).await.map(drop)
    }

    /// Transfers a conversation of our agent to another agent, to a team, or back to the queue.
    /// # Errors
    /// `Refused` when it is not ours, or the other agent is not available; or `Stopped`.
    pub async fn transfer(&self, session: SessionId, to: TransferTo) -> Result<(), ClientError> {
        self.request(Verb::Transfer(Transfer { session, to, seen: None })).await.map(drop)
    }

    /// Sets whether our agent takes conversations.
    /// # Errors
    /// `Refused` if the node rejects the request permanently, or `Stopped`.
    pub async fn seat(&self, state: SeatState) -> Result<(), ClientError> {
        self.request(Verb::Seat(SetSeatState { state })).await.map(drop)
    }

    /// Lists the waiting conversations, at most `limit` (1 to 200).
    /// # Errors
    /// `Refused` if the node rejects the request permanently, or `Stopped`.
    pub async fn queue(&self, limit: Option<u64>) -> Result<Queue, ClientError> {
        match self.request(Verb::Queue(QueueQuery { limit })).await? {
            Response::Queue(queue) => Ok(queue),
            _ => Ok(Queue { waiting: Vec::new(), total: 0 }),
        }
    }

    /// Updates what is known about our visitor, for the next conversation. Omitted facts stay, and an empty value
    /// deletes its fact. Set `form` for what the visitor has typed, so that page data does not replace it.
    /// # Errors
    /// `Refused` if the node rejects the request permanently, or `Stopped`.
    pub async fn about(&self, about: About<'static>) -> Result<(), ClientError> {
        self.request(Verb::About(about)).await.map(drop)
    }

    /// Reports which page our visitor is on. The client repeats this after every reconnect.
    /// # Errors
    /// `Refused` if the node rejects the request permanently, or `Stopped`.
    pub async fn visit(&self, visit: Visit<'static>) -> Result<(), ClientError> {
        self.request(Verb::Visit(visit)).await.map(drop)
    }

    /// Reports that the condition of a trigger is met. Its message then arrives as an event.
    /// # Errors
    /// `Refused` when the trigger does not apply now or on this page, or `Stopped`.
    pub async fn trigger(&self, session: SessionId, trigger: impl Into<String>) -> Result<(), ClientError> {
        self.request(Verb::Trigger(Trigger { session, trigger: trigger.into().into() })).await.map(drop)
    }

    /// Dismisses a note that mentions our agent.
    /// # Errors
    /// `Refused` if the node rejects the request permanently, or `Stopped`.
    pub async fn dismiss(&self, Mention { session, seq }: Mention) -> Result<(), ClientError> {
        self.request(Verb::Dismiss(Dismiss { session, seq })).await.map(drop)
    }

    /// Asks for a person instead of the bot that has the visitor's conversation.
    /// # Errors
    /// `Refused` if the node rejects the request permanently, or `Stopped`.
    pub async fn handoff(&self, session: SessionId) -> Result<(), ClientError> {
        self.request(Verb::Handoff(proto::client::Handoff { session })).await.map(drop)
    }

    /// Starts or stops watching another agent's conversation. Continues after a reconnect.
    /// # Errors
    /// `Refused` when our agent is not a supervisor, or `Stopped`.
    pub async fn watch(&self, session: SessionId, on: bool) -> Result<(), ClientError> {
        self.request(Verb::Watch(Watch { session, on, seq: None })).await?;
        self.command(Command::Watched { session, on }).await
    }

    /// Subscribes to or unsubscribes from changes to the site's conversations. Continues after a reconnect.
    /// # Errors
    /// `Refused` when we are a visitor, or `Stopped`.
    pub async fn follow_inbox(&self, on: bool) -> Result<(), ClientError> {
        self.request(Verb::Inbox(InboxWatch { on })).await.map(drop)
    }

    /// Closes this connection and connects to the next node.
    /// # Errors
    /// `Stopped`.
    pub async fn hop(&self) -> Result<(), ClientError> {
        self.command(Command::Hop).await
    }

    /// The counters of this client.
    pub fn stats(&self) -> &Stats {
        &self.stats
    }

    /// Closes the current conversation, including one that an unacked message is about to open.
    /// The first request assumes that this message gets the next seq. Another event can take that seq, so the request
    /// is repeated with the acked seq. The second request has no effect if the first one closed the conversation.
    async fn close_current(&self, close: Close<'static>) -> Result<(), ClientError> {
        let (session, (reply, pending_seq)) = (close.session, oneshot::channel());
        self.command(Command::PendingSeq { session, reply }).await?;
        self.request(Verb::Close(close)).await?;
        match pending_seq.await {
            Ok(seq) => self.close_seen(session, seq).await,
            Err(_) => Ok(()),
        }
    }

    async fn request(&self, verb: Verb<'static>) -> Result<Response, ClientError> {
        let (reply, answer) = oneshot::channel();
        self.command(Command::Request { verb, reply }).await?;
        answer.await.unwrap_or(Err(ClientError::Stopped))
    }

    async fn command(&self, command: Command) -> Result<(), ClientError> {
        self.commands.send(command).await.map_err(|_| ClientError::Stopped)
    }
}
