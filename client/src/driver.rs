//! The main loop of a client: connects, sends the hello, sends queued frames, handles incoming frames, and tries the
//! next node after a failure.
//! Invariant: everything unanswered when a connection breaks is sent again on the next one.

use std::borrow::Cow;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use proto::client::{
    Ack, ClientFrame, Encoded, ErrorCode, ErrorInfo, Event, EventKind, Format, Hello, InboxWatch, Party, Ping, Reply,
    Send, Verb, Visit, Watch, Welcome,
};
use tokio::sync::{mpsc, oneshot};

use super::address::Address;
use super::clamp_retry_after;
use super::command::Command;
use super::connector::Connector;
use super::cursors::{Cursors, SeqCheck, Violation};
use super::handle::{ClientError, Config, Item, Stats};
use super::link::{Link, OpenError};
use super::outbox::{AckReply, Acked, Outbox, borrowed, validation_error};
use super::own_event;
use super::requests::{PendingRequests, RequestReply};

const BACKOFF_MIN: Duration = Duration::from_millis(20);
const BACKOFF_MAX: Duration = Duration::from_secs(1);
/// The maximum number of unanswered messages and requests across all sessions. At the limit, new commands stay queued.
const WAITING_LEN_MAX: usize = 4096;
const MISSED_PINGS_MAX: u32 = 3;

/// Why a connection was closed.
enum Disconnect {
    Broken(String),
    /// The node's certificate was rejected.
    Untrusted(String),
    /// The node is draining its connections. The value is the delay before reconnecting.
    Drained(Duration),
    /// All handles were dropped, or the token is invalid.
    Finished,
}

pub(super) struct Driver {
    config: Config,
    device: String,
    commands: mpsc::Receiver<Command>,
    items: mpsc::Sender<Item>,
    stats: Arc<Stats>,
    cursors: Cursors,
    outbox: Outbox,
    requests: PendingRequests,
    /// The next frame id. It continues across connections, so that a late answer never matches a new request.
    id_next: u64,
    cid_next: u64,
    cid_prefix: String,
    /// The format of the current connection.
    format: Format,
    /// Frames that are ready to be written.
    out: Vec<Encoded>,
    /// The number of connections established so far.
    sockets: u64,
    /// The page on which our visitor was last reported.
    visit: Option<Visit<'static>>,
    follows_inbox: bool,
    /// The ping interval from the last welcome.
    ping_every: Duration,
    /// When the client started waiting for a response.
    waiting_since: Option<Instant>,
    /// The last ping was not answered yet.
    awaits_pong: bool,
}

impl Driver {
    pub fn new(
        config: Config,
        commands: mpsc::Receiver<Command>,
        items: mpsc::Sender<Item>,
        stats: Arc<Stats>,
    ) -> Self {
        let mut cursors = Cursors::new(config.me);
        let mut outbox = Outbox::new(config.numbered);
        for point in &config.resume {
            cursors.start_at(point.session, point.seq);
            outbox.start_after(point.session, point.last_n);
        }
        let device = config.device.clone().unwrap_or_else(|| format!("d-{:016x}", random()));
        Driver {
            device,
            commands,
            items,
            stats,
            cursors,
            outbox,
            requests: PendingRequests::default(),
            id_next: 1,
            cid_next: 1,
            cid_prefix: format!("{:08x}", random() as u32),
            format: Format::Json,
            out: Vec::new(),
            sockets: 0,
            visit: None,
            follows_inbox: false,
            ping_every: proto::client::limits::PING_INTERVAL,
            waiting_since: None,
            awaits_pong: false,
            config,
        }
    }

    pub async fn run(mut self, connector: Connector) {
        let addresses = match Address::parse_all(&self.config.nodes) {
            Ok(addresses) => addresses,
            Err(error) => return self.emit(Item::Stopped(error)).await,
        };
        let mut backoff = BACKOFF_MIN;
        let mut untrusted_in_a_row = 0;
        for address in addresses.iter().cycle() {
            let sockets_before = self.sockets;
            let disconnect = match self.connect(&connector, address).await {
                Ok(mut link) => self.serve(&mut link).await,
                Err(disconnect) => disconnect,
            };
            if self.sockets > sockets_before {
                backoff = BACKOFF_MIN;
            }
            self.outbox.on_disconnect();
            self.requests.on_disconnect(Instant::now());
            self.out.clear();
            self.waiting_since = None;
            self.awaits_pong = false;
            untrusted_in_a_row =
                if matches!(disconnect, Disconnect::Untrusted(_)) { untrusted_in_a_row + 1 } else { 0 };
            let (reason, pause) = match disconnect {
                Disconnect::Finished => return,
                Disconnect::Untrusted(reason) if untrusted_in_a_row == addresses.len() => {
                    return self.emit(Item::Stopped(ErrorInfo::new(ErrorCode::BadRequest, reason))).await;
                }
                Disconnect::Drained(pause) => ("the node is draining".to_owned(), jittered(pause)),
                Disconnect::Broken(reason) | Disconnect::Untrusted(reason) => (reason, jittered(backoff)),
            };
            self.emit(Item::Disconnected { reason }).await;
            tokio::time::sleep(pause).await;
            backoff = (backoff * 2).min(BACKOFF_MAX);
        }
    }

    async fn connect(&mut self, connector: &Connector, address: &Address) -> Result<Link, Disconnect> {
        let mut link = match Link::open(connector, address, self.config.via, self.config.answer_within).await {
            Ok(link) => link,
            Err(OpenError::Temporary(reason)) => return Err(Disconnect::Broken(reason)),
            Err(OpenError::Certificate(reason)) => return Err(Disconnect::Untrusted(reason)),
        };
        self.format = link.format();
        let resume = self.cursors.resume_list();
        let hello = Hello {
            token: Cow::Borrowed(&self.config.token),
            device: Cow::Borrowed(&self.device),
            resume: resume.clone(),
        };
        let id = self.id_next;
        self.id_next += 1;
        let hello = ClientFrame { id, verb: Verb::Hello(hello) }.encode(self.format);
        link.write(&mut vec![hello]).await.map_err(Disconnect::Broken)?;
        let answer = tokio::time::timeout(self.config.answer_within, link.read()).await;
        let bytes = answer
            .map_err(|_| Disconnect::Broken("timed out waiting for welcome".to_owned()))?
            .map_err(Disconnect::Broken)?;
        self.emit_raw(&bytes).await;
        let frame = self.format.parse_reply(&bytes).map_err(Disconnect::Broken)?;
        match frame.body {
            Reply::Welcome(welcome) => self.on_welcome(welcome, &resume, &address.original).await,
            Reply::Error(error) if error.code == ErrorCode::Unauthorized => {
                self.emit(Item::Stopped(error.into_owned())).await;
                return Err(Disconnect::Finished);
            }
            Reply::Error(error) => return Err(Disconnect::Broken(format!("hello was refused: {}", error.code))),
            Reply::Drain(drain) => return Err(Disconnect::Drained(clamp_retry_after(drain.retry_ms))),
            _ => return Err(Disconnect::Broken("the first response was not a welcome".to_owned())),
        }
        Ok(link)
    }

    fn request(&mut self, verb: Verb<'static>, reply: RequestReply) {
        self.requests.push(self.id_next, verb, reply, Instant::now());
        self.id_next += 1;
    }

    /// Sends a request that no caller waits for. A refusal is ignored.
    fn resubscribe(&mut self, verb: Verb<'static>) {
        self.request(verb, oneshot::channel().0);
    }

    async fn on_welcome(&mut self, welcome: Welcome<'_>, resumed: &[proto::client::SessionSeq], addr: &str) {
        self.sockets += 1;
        if self.sockets > 1 {
            Stats::add(&self.stats.reconnects);
        }
        let (missing, violation_found) = self.cursors.on_welcome(resumed, &welcome.sessions);
        self.stats.reloads_needed.fetch_add(missing as u64, Ordering::Relaxed);
        if missing == 0 && !resumed.is_empty() {
            Stats::add(&self.stats.resumed_ok);
        }
        for session in self.cursors.watched_except(resumed) {
            let watch = Watch { session, on: true, seq: self.cursors.head(session) };
            self.resubscribe(Verb::Watch(watch));
        }
        if self.follows_inbox {
            self.resubscribe(Verb::Inbox(InboxWatch { on: true }));
        }
        // The new node does not know yet which page our visitor is on.
        if let Some(visit) = self.visit.clone().filter(|_| self.sockets > 1) {
            self.resubscribe(Verb::Visit(visit));
        }
        self.ping_every = clamp_retry_after(welcome.ping_s.max(1).saturating_mul(1_000));
        self.emit(Item::Connected { node: welcome.node.into_owned(), addr: addr.to_owned() }).await;
        if let Some(violation) = violation_found {
            self.violation(violation).await;
        }
    }

    async fn serve(&mut self, link: &mut Link) -> Disconnect {
        let mut ping_at = Instant::now() + self.ping_every;
        let mut received_at = Instant::now();
        loop {
            self.collect_frames();
            if !self.out.is_empty() {
                self.waiting_since.get_or_insert_with(Instant::now);
                let mut out = std::mem::take(&mut self.out);
                let writing = tokio::time::timeout(self.config.answer_within, link.write(&mut out)).await;
                match writing {
                    Ok(Ok(())) => self.out = out,
                    Ok(Err(reason)) => return Disconnect::Broken(reason),
                    Err(_) => return Disconnect::Broken("the node is not reading from the connection".to_owned()),
                }
            }
            let has_room = self.outbox.len() + self.requests.len() < WAITING_LEN_MAX;
            let wake = self.wake_at(ping_at);
            let step = tokio::select! {
                bytes = link.read() => Step::Frame(bytes),
                command = self.commands.recv(), if has_room => Step::Command(command),
                () = tokio::time::sleep_until(wake.into()) => Step::Clock,
            };
            let disconnect = match step {
                Step::Frame(Err(reason)) => Some(Disconnect::Broken(reason)),
                Step::Frame(Ok(bytes)) => {
                    received_at = Instant::now();
                    self.emit_raw(&bytes).await;
                    self.on_frame(&bytes).await
                }
                Step::Command(None) => Some(Disconnect::Finished),
                Step::Command(Some(command)) => self.on_command(command),
                Step::Clock => self.on_clock(&mut ping_at, received_at),
            };
            if let Some(disconnect) = disconnect {
                return disconnect;
            }
        }
    }

    /// Collects all frames that may be sent now.
    fn collect_frames(&mut self) {
        let now = Instant::now();
        let (out, id_next, twice) = (&mut self.out, &mut self.id_next, self.config.send_twice);
        self.outbox.send_ready(now, |send| {
            let mut frames = Vec::with_capacity(1 + usize::from(twice));
            for _ in 0..=usize::from(twice) {
                let (cid, content) = (Cow::Borrowed(send.cid), borrowed(send.content));
                let verb = Verb::Send(Send { session: send.session, cid, content, n: send.n });
                out.push(ClientFrame { id: *id_next, verb }.encode(self.format));
                frames.push(*id_next);
                *id_next += 1;
            }
            frames
        });
        self.requests.send_ready(now, |frame| out.push(frame.encode(self.format)));
    }

    fn wake_at(&self, ping_at: Instant) -> Instant {
        let answer_due = self.waiting_since.map(|since| since + self.config.answer_within);
        [self.outbox.next_due(), self.requests.next_due(), answer_due].into_iter().flatten().fold(ping_at, Instant::min)
    }

    fn on_clock(&mut self, ping_at: &mut Instant, received_at: Instant) -> Option<Disconnect> {
        let now = Instant::now();
        if self.waiting_since.is_some_and(|since| now >= since + self.config.answer_within) {
            return Some(Disconnect::Broken("timed out waiting for a response".to_owned()));
        }
        if now < *ping_at {
            return None;
        }
        if now >= received_at + self.ping_every * MISSED_PINGS_MAX {
            return Some(Disconnect::Broken("the node stopped sending".to_owned()));
        }
        // Pushes from the node do not prove that it receives our frames.
        if std::mem::replace(&mut self.awaits_pong, true) {
            return Some(Disconnect::Broken("the node is not receiving frames".to_owned()));
        }
        *ping_at = now + self.ping_every;
        let verb = Verb::Ping(Ping { heads: self.cursors.heads() });
        self.out.push(ClientFrame { id: self.id_next, verb }.encode(self.format));
        self.id_next += 1;
        None
    }

    fn on_command(&mut self, command: Command) -> Option<Disconnect> {
        match command {
            Command::Send { session, content, reply } => {
                let cid = format!("{}-{}", self.cid_prefix, self.cid_next);
                if let Some(fault) = validation_error(session, &cid, &content) {
                    // Refuse it before it gets a number (`n`). A node would not consume that number, which would leave
                    // a gap before later messages.
                    // The caller may have stopped waiting, in which case the error is discarded.
                    let _ = reply.send(Err(ClientError::Refused(fault)));
                    return None;
                }
                self.cid_next += 1;
                self.outbox.push(session, cid, content, reply);
            }
            Command::Request { mut verb, reply } => {
                match &mut verb {
                    Verb::Visit(visit) => self.visit = Some(visit.clone()),
                    Verb::Inbox(watch) => self.follows_inbox = watch.on,
                    Verb::Watch(watch) => watch.seq = watch.seq.or_else(|| self.cursors.head(watch.session)),
                    // `seen` is the last seq that this client received. It stays the same across retries, so that a
                    // retry does not take the conversation from an agent who was assigned in the meantime.
                    Verb::Transfer(transfer) => {
                        transfer.seen = transfer.seen.or_else(|| self.cursors.live_head(transfer.session));
                    }
                    _ => {}
                }
                if let Verb::Close(close) = &mut verb {
                    // `seen` stays the same across retries. The request must not close a conversation that opens later,
                    // except the one that a visitor's own pending message opens. For an agent, the next event may be a
                    // message that they have not seen.
                    let is_visitor = matches!(self.config.me, Party::Visitor(_));
                    let pending_messages = u64::from(is_visitor && self.outbox.has_any(close.session));
                    close.seen = close.seen.or_else(|| Some(self.cursors.head(close.session)? + pending_messages));
                }
                self.request(verb, reply);
            }
            Command::Watched { session, on } => self.cursors.watch(session, on),
            Command::PendingSeq { session, reply } => {
                if matches!(self.config.me, Party::Visitor(_)) {
                    self.outbox.report_last_seq(session, reply);
                }
            }
            Command::Hop => return Some(Disconnect::Broken("the application requested a reconnect".to_owned())),
        }
        None
    }

    async fn on_frame(&mut self, bytes: &[u8]) -> Option<Disconnect> {
        let frame = match self.format.parse_reply(bytes) {
            Ok(frame) => frame,
            Err(reason) => {
                self.violation(Violation::NotAFrame { reason }).await;
                return None;
            }
        };
        let mut disconnect = None;
        match (frame.body, frame.id) {
            (Reply::Event(event), _) => {
                let seq_check = self.cursors.on_event(&event);
                let event = event.into_owned();
                let settled = self.settle(&event);
                self.deliver_event(seq_check, event).await;
                if let Some((reply, ack)) = settled {
                    // The caller may have stopped waiting. The event was delivered in any case.
                    let _ = reply.send(Ok(ack));
                }
            }
            (Reply::Ack(ack), Some(id)) => self.on_ack(id, ack).await,
            (Reply::Error(error), Some(id)) => {
                let now = Instant::now();
                let error = error.into_owned();
                if !self.outbox.on_refusal(id, &error, now) {
                    self.requests.on_refusal(id, error, now);
                }
            }
            (Reply::Error(error), None) => disconnect = Some(Disconnect::Broken(format!("refused: {}", error.code))),
            (Reply::Cursor(state), None) => self.emit(Item::Cursor(state)).await,
            (Reply::Typing(notice), _) => self.emit(Item::Typing(notice)).await,
            (Reply::Presence(presence), _) => self.emit(Item::Presence(presence)).await,
            (Reply::Seat(seat), _) => self.emit(Item::Seat(seat)).await,
            (Reply::Place(place), _) => self.emit(Item::Place(place)).await,
            (Reply::Triggers(triggers), _) => self.emit(Item::Triggers(triggers)).await,
            (Reply::Inbox(inbox), _) => self.emit(Item::Inbox(inbox)).await,
            (Reply::Drain(drain), _) => disconnect = Some(Disconnect::Drained(clamp_retry_after(drain.retry_ms))),
            (Reply::Pong(pong), _) => {
                self.awaits_pong = false;
                if self.cursors.on_pong(&pong.heads) {
                    Stats::add(&self.stats.reloads_needed);
                    disconnect = Some(Disconnect::Broken("the event stream stalled before the head".to_owned()));
                }
            }
            (reply, Some(id)) => self.requests.on_reply(id, reply),
            (_, None) => self.violation(Violation::NotAFrame { reason: "a response has no id".to_owned() }).await,
        }
        let awaits_response = self.outbox.awaits_answers() || self.requests.awaits_answers();
        self.waiting_since = awaits_response.then(Instant::now);
        disconnect
    }

    /// Finds the send whose message arrived as an event, because its ack was lost with an earlier connection.
    fn settle(&mut self, event: &Event<'_>) -> Option<(AckReply, Ack<'static>)> {
        let (EventKind::Message { from, cid: Some(cid), .. } | EventKind::Act { from, cid: Some(cid), .. }) =
            &event.kind
        else {
            return None;
        };
        if *from != self.config.me {
            return None;
        }
        let acked = self.outbox.on_own_event(event.session, cid, event.seq)?;
        Stats::add(&self.stats.acked);
        Stats::add(&self.stats.dups);
        Some((acked.reply, own_event::to_ack(event, acked.cid, &acked.content)))
    }

    async fn on_ack(&mut self, id: u64, ack: Ack<'_>) {
        let acked = match self.outbox.on_ack(id, &ack) {
            Ok(acked) => acked,
            Err(violation) => return self.violation(violation).await,
        };
        let seq_check = self.cursors.on_ack(ack.session, ack.seq, ack.ts);
        let Some(Acked { cid, content, reply }) = acked else {
            // The ack of a repeated send.
            // Its seq must already be known; otherwise the node gave the message a second seq.
            if seq_check != SeqCheck::Known {
                let (session, got) = (ack.session, ack.seq);
                self.violation(Violation::TwoSeqs { session, first: 0, second: got }).await;
            }
            return;
        };
        Stats::add(&self.stats.acked);
        if ack.dup {
            Stats::add(&self.stats.dups);
        }
        let Ack { session, seq, ts, dup, text, .. } = ack;
        let ack = Ack { session, cid: Cow::Owned(cid), seq, ts, dup, text };
        let event = own_event::from_ack(&ack, self.config.me, content);
        // Deliver the event before the ack, because the caller may expect the event as soon as it has the ack.
        // A caller that stopped waiting misses only the ack.
        self.deliver_event(seq_check, event).await;
        let _ = reply.send(Ok(ack));
    }

    async fn deliver_event(&mut self, seq_check: SeqCheck, event: Event<'static>) {
        match seq_check {
            SeqCheck::Next => self.emit(Item::Event(event)).await,
            SeqCheck::Known => {}
            SeqCheck::Broken(violation) => {
                let is_duplicate = matches!(violation, Violation::Double { .. });
                self.violation(violation).await;
                if !is_duplicate {
                    self.emit(Item::Event(event)).await;
                }
            }
        }
    }

    async fn violation(&mut self, violation: Violation) {
        Stats::add(&self.stats.violations);
        self.emit(Item::ProtocolViolation(violation)).await;
    }

    async fn emit_raw(&mut self, bytes: &[u8]) {
        if self.config.raw {
            let text = match self.format {
                Format::Json => String::from_utf8_lossy(bytes).into_owned(),
                Format::Protobuf => self.format.parse_reply(bytes).map(|frame| frame.to_json()).unwrap_or_default(),
            };
            self.emit(Item::Raw(text)).await;
        }
    }

    async fn emit(&mut self, item: Item) {
        // If the consumer has dropped its receiver, items are discarded and sending continues.
        let _ = self.items.send(item).await;
    }
}

enum Step {
    Frame(Result<tokio_tungstenite::tungstenite::Bytes, String>),
    Command(Option<Command>),
    Clock,
}

/// Returns a random 50% to 100% of `pause`, so that the clients of a failed node do not all reconnect at once.
fn jittered(pause: Duration) -> Duration {
    let share = random() as u32 % 1024;
    pause / 2 + pause / 2 * share / 1024
}

#[doc(hidden)]
#[path = "driver_fuzzing.rs"]
pub mod fuzzing;

fn random() -> u64 {
    getrandom::u64().unwrap_or_else(|_| u64::from(std::process::id()))
}
