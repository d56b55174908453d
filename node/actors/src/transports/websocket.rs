//! The actor that reads and writes one WebSocket. Only this file uses actix-web-actors, which is deprecated upstream
//! (ADR 0001).
//! Invariant: no frame is handed to the HTTP layer while `CREDIT_BYTES` or more are waiting there.

use crate::transports::heartbeat::{Heartbeat, Step};
use crate::transports::negotiation;
use actix::{Actor, ActorContext, ActorFuture, AsyncContext, StreamHandler};
use actix_http::ws::Codec;
use actix_web::http::header::{self, HeaderValue};
use actix_web::web::{Bytes, Data, Payload};
use actix_web::{HttpMessage, HttpRequest, HttpResponse};
use actix_web_actors::ws::{self, CloseReason, Message, ProtocolError, WebsocketContext};
use futures_util::Stream;
use node_base::http::refusal::{refuse, refuse_with};
use node_base::util::tcp_connection::SocketAddrPair;
use node_services::app::App;
use node_services::health::tcp_watch;
use node_sockets::connection::frame_limit::FrameLimitStream;
use node_sockets::connection::socket::Socket;
use node_sockets::connection::{Who, requests};
use proto::client::limits::{FRAME_BYTES_MAX, HELLO_TIMEOUT, MISSED_PINGS_MAX, PING_INTERVAL};
use proto::client::{CloseCode, Encoded, ErrorCode, ErrorInfo, Format};
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::task::{Context, Poll};
use std::time::{Duration, Instant};

/// Bytes per socket that may wait in the HTTP layer. Further frames wait in the socket's own bounded queue.
const CREDIT_BYTES: usize = 128 << 10;

/// A client that has been silent for this long gets a ping. Browsers answer pings automatically, even for a tab whose
/// timers are suspended.
const IDLE_BEFORE_PING: Duration = Duration::from_secs(10);

/// The payload of a heartbeat's ping. It tells the answer apart from the answers to other pings.
const HEARTBEAT_PAYLOAD: &[u8] = b"h";

/// The maximum number of characters kept from the `User-Agent` header. A header that is not ASCII is ignored.
const USER_AGENT_CHARS_MAX: usize = 256;

/// Upgrades a request to a WebSocket of protocol v1.
/// # Errors
/// 400 without the subprotocol or a proper handshake, 503 when the node is full or is shutting down.
pub async fn upgrade(request: HttpRequest, payload: Payload, app: Data<App>) -> Result<HttpResponse, actix_web::Error> {
    let Some((subprotocol, format)) = negotiation::subprotocol(&request) else {
        return Ok(refuse(ErrorCode::BadRequest, "the client must request the WebSocket subprotocol everdesk.v1.json"));
    };
    let mut response = match ws::handshake_with_protocols(&request, &[subprotocol]) {
        Ok(response) => response,
        Err(error) => {
            let message = format!("invalid WebSocket handshake: {error}");
            let mut refusal = refuse_with(ErrorInfo::new(ErrorCode::BadRequest, message));
            // Source: RFC 6455, section 4.4.
            refusal.headers_mut().insert(header::SEC_WEBSOCKET_VERSION, HeaderValue::from_static("13"));
            return Ok(refusal);
        }
    };
    let socket = match admit(&request, &app, format) {
        Ok(socket) => socket,
        Err(refused) => return Ok(refuse_with(refused)),
    };
    let compression = negotiation::compression(&request);
    socket.with(|state| state.compression = compression);
    if let Some(ends) = request.extensions().get::<SocketAddrPair>() {
        tcp_watch::opened(*ends, &socket);
    }
    let credit = Arc::new(AtomicUsize::new(0));
    let actor = Connection {
        socket: socket.clone(),
        credit: credit.clone(),
        fragments: None,
        last_received: Instant::now(),
        heartbeat: negotiation::heartbeat(&request).map(Box::new),
        hello: negotiation::hello(request.headers()),
    };
    let codec = Codec::new().max_size(FRAME_BYTES_MAX);
    let inner = WebsocketContext::with_codec(actor, FrameLimitStream::new(payload, socket.clone()), codec);
    Ok(response.streaming(Counted { inner: Box::pin(inner), socket, credit }))
}

/// Creates a socket for the client of this request and registers it with the hub.
/// # Errors
/// 503 when the node is full or is shutting down.
pub(super) fn admit(
    request: &HttpRequest,
    app: &Data<App>,
    format: Option<Format>,
) -> Result<Arc<Socket>, ErrorInfo<'static>> {
    if app.draining.load(Ordering::Acquire) {
        return Err(ErrorInfo::new(ErrorCode::Unavailable, "this node is draining: connect to another node"));
    }
    let header = request.headers().get(header::USER_AGENT).and_then(|value| value.to_str().ok());
    let user_agent = header.map(|text| text.chars().take(USER_AGENT_CHARS_MAX).collect());
    let address = node_base::util::client_address::of(request, &app.trusted_proxies);
    let socket = Socket::new(app.hub.clone(), address, user_agent, app.geo.place(address));
    if let Some(format) = format {
        socket.choose_format(format);
    }
    let page = node_services::http::cors::ForeignPage::of(app, request);
    socket.with(|state| state.page = page);
    if !app.hub.opened(&socket) {
        return Err(ErrorInfo::new(ErrorCode::Overloaded, "this node has reached its connection limit"));
    }
    Ok(socket)
}

struct Connection {
    socket: Arc<Socket>,
    /// Bytes handed to the HTTP layer that it has not taken yet.
    credit: Arc<AtomicUsize>,
    /// The fragments of a message that have arrived so far.
    fragments: Option<Vec<u8>>,
    last_received: Instant,
    /// Set if the client has declared its type.
    heartbeat: Option<Box<Heartbeat>>,
    /// The hello from the handshake, until the actor starts.
    hello: Option<String>,
}

impl Actor for Connection {
    type Context = WebsocketContext<Self>;

    fn started(&mut self, ctx: &mut Self::Context) {
        ctx.run_later(HELLO_TIMEOUT, |actor, _| {
            if !actor.socket.with(|state| state.hello_received) {
                actor.socket.error(
                    None,
                    ErrorInfo::new(ErrorCode::HelloTimeout, "no hello frame was received within 5 seconds"),
                );
            }
        });
        if self.heartbeat.is_some() {
            self.run_heartbeat(ctx);
        } else {
            ctx.run_interval(PING_INTERVAL, |actor, ctx| {
                let silence = actor.last_received.elapsed();
                if silence > PING_INTERVAL * MISSED_PINGS_MAX {
                    actor.close_silent();
                } else if silence >= IDLE_BEFORE_PING {
                    actor.ping(b"", ctx);
                }
            });
        }
        if let Some(hello) = self.hello.take() {
            requests::take_from_handshake(&self.socket, hello.as_bytes());
        }
        ctx.spawn(Pump);
    }

    fn stopped(&mut self, _: &mut Self::Context) {
        self.socket.hub.closed(&self.socket);
    }
}

/// Moves frames from the socket's queue to the HTTP layer while credit is left.
struct Pump;

impl ActorFuture<Connection> for Pump {
    type Output = ();

    fn poll(
        self: Pin<&mut Self>,
        actor: &mut Connection,
        ctx: &mut WebsocketContext<Connection>,
        task: &mut Context<'_>,
    ) -> Poll<()> {
        actor.socket.waker.register(task.waker());
        while actor.credit.load(Ordering::Relaxed) < CREDIT_BYTES {
            let Some(frame) = actor.socket.with(|state| state.frames.pop_encoded()) else { break };
            actor.credit.fetch_add(bytes_of_frame(frame.len()), Ordering::Relaxed);
            match frame {
                Encoded::Text(text) => ctx.text(text),
                Encoded::Binary(bytes) => ctx.binary(bytes),
            }
        }
        let (closing, ping) = actor.socket.with(|state| {
            let emptied = state.frames.is_empty() || state.close == Some(CloseCode::TryAgain);
            (state.close.filter(|_| emptied && !state.closed), std::mem::take(&mut state.ping))
        });
        if ping {
            actor.ping(b"", ctx);
        }
        if let Some(code) = closing {
            actor.socket.with(|state| state.closed = true);
            ctx.close(Some(CloseReason { code: code.number().into(), description: None }));
            ctx.stop();
            return Poll::Ready(());
        }
        Poll::Pending
    }
}

impl Connection {
    fn message(&self, format: Format, bytes: &[u8]) {
        if self.accepts(format) {
            requests::take(&self.socket, bytes, self.last_received);
        }
    }

    /// The first message chooses the format, unless the handshake did. A message in another format closes the socket.
    fn accepts(&self, format: Format) -> bool {
        let matches = self.socket.choose_format(format);
        if !matches {
            self.socket.close(CloseCode::Unsupported);
        }
        matches
    }

    fn fragment(&mut self, item: actix_http::ws::Item) {
        use actix_http::ws::Item;
        match item {
            Item::FirstText(bytes) => self.fragments = self.accepts(Format::Json).then(|| bytes.to_vec()),
            Item::FirstBinary(bytes) => self.fragments = self.accepts(Format::Protobuf).then(|| bytes.to_vec()),
            Item::Continue(bytes) | Item::Last(bytes) if self.fragments.is_none() => drop(bytes),
            Item::Continue(bytes) => self.gather(&bytes),
            Item::Last(bytes) => {
                self.gather(&bytes);
                if let Some(whole) = self.fragments.take() {
                    self.reassembled(&whole);
                }
            }
        }
    }

    fn gather(&mut self, bytes: &Bytes) {
        let Some(whole) = &mut self.fragments else { return };
        if whole.len() + bytes.len() > FRAME_BYTES_MAX {
            self.fragments = None;
            self.socket.frame_too_large();
        } else {
            whole.extend_from_slice(bytes);
        }
    }

    fn reassembled(&mut self, whole: &[u8]) {
        if self.socket.format() == Format::Json && std::str::from_utf8(whole).is_err() {
            self.socket.close(CloseCode::NotUtf8);
        } else {
            requests::take(&self.socket, whole, self.last_received);
        }
    }

    /// A client that pings but does not read gets no pong, because its queued pongs would grow without limit.
    fn pong(&self, bytes: &[u8], ctx: &mut WebsocketContext<Self>) {
        if self.credit.load(Ordering::Relaxed) < CREDIT_BYTES {
            self.credit.fetch_add(bytes_of_frame(bytes.len()), Ordering::Relaxed);
            ctx.pong(bytes);
        }
    }
}

impl Connection {
    /// Sends a ping, unless the client is not reading: it would not see the ping, and so would not answer.
    fn ping(&self, payload: &[u8], ctx: &mut WebsocketContext<Self>) {
        if self.credit.load(Ordering::Relaxed) < CREDIT_BYTES {
            self.credit.fetch_add(bytes_of_frame(payload.len()), Ordering::Relaxed);
            ctx.ping(payload);
        }
    }

    /// Sends a heartbeat or closes the socket if that is due, and schedules the next check.
    fn run_heartbeat(&mut self, ctx: &mut WebsocketContext<Self>) {
        let (last_received, now) = (self.last_received, Instant::now());
        if let Some(heartbeat) = &mut self.heartbeat
            && self.socket.with(|state| matches!(state.who, Some(Who::Agent { .. })))
        {
            heartbeat.use_agent_deadline();
        }
        while let Some(step) = self.heartbeat.as_mut().map(|heartbeat| heartbeat.step(last_received, now)) {
            match step {
                Step::Send => {
                    self.ping(HEARTBEAT_PAYLOAD, ctx);
                    requests::push_heads(&self.socket);
                }
                Step::Wait(wait) => {
                    ctx.run_later(wait, Self::run_heartbeat);
                    return;
                }
                Step::Close => return self.close_silent(),
            }
        }
    }

    fn close_silent(&self) {
        // The client is not reading, so it would never receive the queued frames.
        self.socket.with(|state| state.frames.clear());
        self.socket.close(CloseCode::Policy);
    }
}

impl StreamHandler<Result<Message, ProtocolError>> for Connection {
    fn handle(&mut self, message: Result<Message, ProtocolError>, ctx: &mut Self::Context) {
        self.last_received = Instant::now();
        match message {
            Ok(Message::Text(text)) => self.message(Format::Json, text.as_bytes()),
            Ok(Message::Binary(bytes)) => self.message(Format::Protobuf, &bytes),
            Ok(Message::Ping(bytes)) => self.pong(&bytes, ctx),
            Ok(Message::Pong(bytes)) if bytes == HEARTBEAT_PAYLOAD => {
                if let Some(heartbeat) = &mut self.heartbeat {
                    heartbeat.answered(self.last_received);
                }
            }
            Ok(Message::Pong(_) | Message::Nop) => {}
            Ok(Message::Continuation(item)) => self.fragment(item),
            Ok(Message::Close(_)) => {
                self.socket.with(|state| state.closed = true);
                ctx.close(Some(CloseReason { code: CloseCode::Normal.number().into(), description: None }));
                ctx.stop();
            }
            Err(ProtocolError::Overflow) => self.socket.frame_too_large(),
            // actix-web-actors reports a text that is not UTF-8 in this way; reserved bits would be `InvalidData`.
            Err(ProtocolError::Io(error)) if error.kind() == std::io::ErrorKind::Other => {
                self.socket.close(CloseCode::NotUtf8);
            }
            Err(_) => self.socket.close(CloseCode::Protocol),
        }
    }

    fn finished(&mut self, ctx: &mut Self::Context) {
        // After a framing error the stream has ended, but the socket may still have to send an error frame.
        if self.socket.with(|state| state.close.is_none() || state.closed) {
            ctx.stop();
        }
    }
}

/// The exact size of a frame on the wire. With an estimate, the difference would never be released and would use up the
/// credit.
/// Source: RFC 6455, section 5.2, frames without a mask.
const fn bytes_of_frame(payload: usize) -> usize {
    match payload {
        0..=125 => payload + 2,
        126..=0xffff => payload + 4,
        _ => payload + 10,
    }
}

/// The response body. It releases credit and wakes the pump when the HTTP layer takes bytes.
struct Counted {
    inner: Pin<Box<dyn Stream<Item = Result<Bytes, actix_web::Error>>>>,
    socket: Arc<Socket>,
    credit: Arc<AtomicUsize>,
}

impl Stream for Counted {
    type Item = Result<Bytes, actix_web::Error>;

    fn poll_next(mut self: Pin<&mut Self>, task: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        let next = self.inner.as_mut().poll_next(task);
        if let Poll::Ready(Some(Ok(bytes))) = &next {
            let before = self.credit.load(Ordering::Relaxed);
            self.credit.store(before.saturating_sub(bytes.len()), Ordering::Relaxed);
            if before >= CREDIT_BYTES {
                self.socket.waker.wake();
            }
        }
        next
    }
}

impl Drop for Counted {
    fn drop(&mut self) {
        // The HTTP layer may drop the response without stopping the actor: the hub must still forget the socket.
        self.socket.hub.closed(&self.socket);
    }
}
