//! The routes for clients without a WebSocket: Server-Sent Events with POST, and long polling.
//! Any node accepts the requests of any connection and forwards them to the node that holds it, so load balancers need
//! no sticky sessions.
//! Invariant: a request whose connection cannot be reached gets 404. Clients then open a new connection and resume from
//! their cursors.

use super::websocket::admit;
use actix_web::http::header;
use actix_web::middleware::from_fn;
use actix_web::web::{self, Bytes, Data, Path, Query, ServiceConfig};
use actix_web::{HttpRequest, HttpResponse};
use futures_util::Stream;
use node_base::http::refusal::{refuse, refuse_with};
use node_base::peer_request::PeerRequest;
use node_services::app::App;
use node_services::http::cors::allow as allow_origins;
use node_services::http::registry::register_public;
use node_services::http::request_budget::{Pool, remember_chat, set_pool};
use node_sockets::calls::ask::ask;
use node_sockets::connection::http_connection::{HttpConnection, ReceiveOutcome, Transport, new_name, node_of};
use proto::client::limits::{FRAME_BYTES_MAX, PING_INTERVAL};
use proto::client::{ErrorCode, ErrorInfo, Format};
use serde::{Deserialize, Serialize};
use std::convert::Infallible;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;
use tokio::time::{Instant, Interval, MissedTickBehavior, interval_at};

/// The maximum bytes of frames in one request.
const BODY_BYTES_MAX: usize = 4 * FRAME_BYTES_MAX;
/// The maximum time that a poll waits for frames. It is shorter than the timeouts of common proxies.
const POLL_TIMEOUT: Duration = Duration::from_secs(25);
/// The maximum time that a forwarded poll waits for frames. It is shorter because of the forwarding node's timeout.
const FORWARD_TIMEOUT: Duration = Duration::from_secs(4);
/// A stream starts with this much padding, because some proxies buffer a response until it reaches this size.
const PADDING_BYTES: usize = 2 << 10;

/// Adds the routes to the client listener.
pub fn configure(config: &mut ServiceConfig) {
    let only = |methods: &'static str| web::to(move || async move { node_services::attachments::only(methods) });
    let limit = || web::PayloadConfig::new(BODY_BYTES_MAX);
    let (_, _, query, _) = node_services::http::extractors::limits();
    let sse = web::resource("/v1/sse").route(web::get().to(open_stream)).default_service(only("GET"));
    let sse_send = web::resource("/v1/sse/{connection}").app_data(limit()).app_data(query.clone());
    let sse_send = sse_send.route(web::post().to(send));
    let poll = web::resource("/v1/poll").app_data(limit()).route(web::post().to(open_long_poll));
    let polls =
        web::resource("/v1/poll/{connection}").app_data(limit()).app_data(query).route(web::get().to(continue_poll));
    let polls = polls.route(web::post().to(send)).default_service(only("GET, POST"));
    for resource in [sse, sse_send.default_service(only("POST")), poll.default_service(only("POST")), polls] {
        register_public(config, resource.wrap(from_fn(allow_origins)));
    }
}

type Body = Result<Bytes, actix_web::Error>;

fn too_large() -> HttpResponse {
    refuse(
        ErrorCode::TooLarge,
        "a request can contain at most 262144 bytes of frames: send the rest in the next request",
    )
}

fn unknown() -> HttpResponse {
    refuse(ErrorCode::NotFound, "this connection no longer exists: open a new one and send hello to resume")
}

fn open_connection(
    app: &Data<App>,
    request: &HttpRequest,
    transport: Transport,
) -> Result<(String, Arc<HttpConnection>), ErrorInfo<'static>> {
    let name = new_name(&app.cluster).map_err(|_| ErrorInfo::new(ErrorCode::Internal, "internal server error"))?;
    let socket = admit(request, app, Some(Format::Json))?;
    let connection = app.hub.http_connections.open(name.clone(), socket, transport);
    Ok((name, connection))
}

/// `GET /v1/sse`: the first event has the connection's name, and each further event is a frame.
async fn open_stream(app: Data<App>, request: HttpRequest) -> HttpResponse {
    let (name, connection) = match open_connection(&app, &request, Transport::Stream) {
        Ok(opened) => opened,
        Err(refused) => return refuse_with(refused),
    };
    remember_chat(&request, &name);
    set_pool(&request, Pool::Sockets);
    let padding = " ".repeat(PADDING_BYTES);
    let first = format!(":{padding}\n\nevent: connection\ndata: {{\"connection\":\"{name}\"}}\n\n");
    let mut keepalive = interval_at(Instant::now() + PING_INTERVAL, PING_INTERVAL);
    keepalive.set_missed_tick_behavior(MissedTickBehavior::Delay);
    let events = Events { connection, name, first: Some(first.into()), keepalive, is_over: false };
    HttpResponse::Ok()
        .content_type("text/event-stream")
        .insert_header((header::CACHE_CONTROL, "no-store, no-transform"))
        // Stops nginx from buffering the response.
        .insert_header(("x-accel-buffering", "no"))
        .streaming(events)
}

/// The frames of a connection as Server-Sent Events. The connection ends with the response.
struct Events {
    connection: Arc<HttpConnection>,
    name: String,
    first: Option<Bytes>,
    /// Sends a comment when there are no frames. Networks drop idle connections, and a lost client is detected only
    /// when it stops reading.
    keepalive: Interval,
    is_over: bool,
}

impl Stream for Events {
    type Item = Result<Bytes, Infallible>;

    fn poll_next(mut self: Pin<&mut Self>, task: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        if self.is_over {
            return Poll::Ready(None);
        }
        if let Some(first) = self.first.take() {
            return Poll::Ready(Some(Ok(first)));
        }
        self.connection.socket.waker.register(task.waker());
        let (frames, closed) = self.connection.part();
        let mut text: String = frames.iter().map(|frame| format!("data: {frame}\n\n")).collect();
        if let Some(code) = closed {
            text.push_str(&format!("event: closed\ndata: {{\"code\":{}}}\n\n", code.number()));
            self.is_over = true;
        }
        if !text.is_empty() {
            self.keepalive.reset();
            return Poll::Ready(Some(Ok(text.into())));
        }
        self.keepalive.poll_tick(task).map(|_| Some(Ok(Bytes::from_static(b":\n\n"))))
    }
}

impl Drop for Events {
    fn drop(&mut self) {
        self.connection.socket.hub.http_connections.close(&self.name);
    }
}

/// `POST /v1/poll`: opens a connection and returns its name. The body may contain its first frames.
async fn open_long_poll(app: Data<App>, request: HttpRequest, body: Body) -> HttpResponse {
    let Ok(body) = body else { return too_large() };
    let (name, _) = match open_connection(&app, &request, Transport::Polls) {
        Ok(opened) => opened,
        Err(refused) => return refuse_with(refused),
    };
    remember_chat(&request, &name);
    if !body.is_empty() {
        app.hub.http_connections.take(&name, None, &body);
    }
    HttpResponse::Ok()
        .insert_header((header::CACHE_CONTROL, "no-store"))
        .json(serde_json::json!({ "connection": name }))
}

#[derive(Debug, Deserialize)]
struct PollQuery {
    /// The `next` of the last response that the client received, or 0 at first.
    #[serde(default)]
    after: u64,
}

/// `GET /v1/poll/{connection}?after=N`: waits for the next frames.
async fn continue_poll(
    app: Data<App>,
    request: HttpRequest,
    name: Path<String>,
    query: Query<PollQuery>,
) -> HttpResponse {
    set_pool(&request, Pool::Sockets);
    let (name, after) = (name.into_inner(), query.after);
    let answer = match node_of(&name) {
        Some(node) if node == app.cluster.me => app.hub.http_connections.poll(&name, after, POLL_TIMEOUT).await,
        Some(node) => ask(&app, node, &PollRequest { connection: name.clone(), after }).await.ok().flatten(),
        None => None,
    };
    let Some(answer) = answer else { return unknown() };
    remember_chat(&request, &name);
    HttpResponse::Ok().insert_header((header::CACHE_CONTROL, "no-store")).content_type("application/json").body(answer)
}

#[derive(Debug, Deserialize)]
struct SendQuery {
    /// Numbers the requests with frames from 1, so that a retry is detected.
    n: Option<u64>,
}

/// `POST /v1/sse/{connection}` and `POST /v1/poll/{connection}`: receives frames, one per line.
async fn send(
    app: Data<App>,
    request: HttpRequest,
    name: Path<String>,
    query: Query<SendQuery>,
    body: Body,
) -> HttpResponse {
    let Ok(body) = body else { return too_large() };
    let name = name.into_inner();
    let outcome = match node_of(&name) {
        Some(node) if node == app.cluster.me => app.hub.http_connections.take(&name, query.n, &body),
        Some(node) => {
            let frames = String::from_utf8_lossy(&body).into_owned();
            let forwarded = FramesRequest { connection: name.clone(), n: query.n, frames };
            // Without a response, it is unknown whether the frames were handled. The client sends them again over its
            // next connection.
            ask(&app, node, &forwarded).await.unwrap_or(ReceiveOutcome::Unknown)
        }
        None => ReceiveOutcome::Unknown,
    };
    match outcome {
        ReceiveOutcome::Done => {
            remember_chat(&request, &name);
            HttpResponse::NoContent().finish()
        }
        ReceiveOutcome::Gap { expected } => {
            let message = format!("n: expected {expected}; send the missing requests first");
            refuse_with(ErrorInfo { message: message.into(), ..ErrorInfo::cid_gap(expected) })
        }
        ReceiveOutcome::Unknown => unknown(),
    }
}

/// Handles a poll that another node forwarded.
pub async fn forwarded_poll(hub: &node_sockets::push::Hub, name: &str, after: u64) -> Option<String> {
    hub.http_connections.poll(name, after, FORWARD_TIMEOUT).await
}

/// Forwards a client's frames to the node that holds its HTTP connection.
#[derive(Debug, Serialize, Deserialize)]
pub struct FramesRequest {
    pub connection: String,
    pub n: Option<u64>,
    pub frames: String,
}

impl PeerRequest for FramesRequest {
    const NAME: &str = "frames";
    type Response = ReceiveOutcome;
}

/// Requests the frames that are waiting for a client whose HTTP connection another node holds.
#[derive(Debug, Serialize, Deserialize)]
pub struct PollRequest {
    pub connection: String,
    pub after: u64,
}

impl PeerRequest for PollRequest {
    const NAME: &str = "poll";
    type Response = Option<String>;
}
