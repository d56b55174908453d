//! Serves an HTTP/2 connection with hyper, and translates its requests for the routes that HTTP/1 uses.
//! Invariant: a request counts toward its connection's limit until its handler has ended, even if the client resets the
//! stream.

use super::server::TlsStream;
use actix_http::body::{BodySize, BoxBody, MessageBody};
use actix_http::header::{self, HeaderName, HeaderValue};
use actix_http::{BoxedPayloadStream, HttpMessage, Method, Payload, Request, Response, StatusCode, Version};
use actix_server::GracefulShutdownSignal;
use actix_web::dev::Service;
use actix_web::error::PayloadError;
use bytes::Bytes;
use futures_util::TryStreamExt;
use futures_util::future::Abortable;
use http_body_util::BodyExt;
use hyper::body::{Body, Frame, Incoming};
use hyper::server::conn::http2::Builder;
use hyper_util::rt::TokioIo;
use node_base::http::refusal::refuse;
use node_services::http::connection_budget::{OpenConnection, TLS_BYTES};
use node_services::http::listener::KEEP_ALIVE;
use node_services::http::request_budget::{HEADERS_MAX, OpenRequest, RequestBudget, SHORT_TIMEOUT, overloaded};
use proto::client::ErrorCode;
use proto::client::limits::WRITE_STALL_TIMEOUT;
use std::cell::Cell;
use std::future::poll_fn;
use std::io;
use std::net::SocketAddr;
use std::pin::{Pin, pin};
use std::rc::Rc;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;
use tokio::sync::{Notify, Semaphore, mpsc, oneshot};
use tokio::time::timeout;

/// The maximum number of concurrent requests on one connection.
const STREAMS_MAX: u32 = 100;
const HEADER_BYTES_MAX: u32 = 16 << 10;
/// Bytes of request bodies that a client may send before a route has read them: for one stream, and for the connection.
const STREAM_WINDOW_BYTES: u32 = 256 << 10;
const CONNECTION_WINDOW_BYTES: u32 = 512 << 10;
/// Response bodies are passed on in parts of this size, so a stream that is not read holds only a few of them.
const PART_BYTES_MAX: usize = 16 << 10;

/// Serves requests until the client leaves, the connection is idle, or the node stops.
pub async fn serve<R>(
    routes: Rc<R>,
    budget: &Arc<RequestBudget>,
    client: TlsStream,
    peer: SocketAddr,
    stops: GracefulShutdownSignal,
) where
    R: Service<Request, Response = Response<BoxBody>, Error = Response<BoxBody>> + 'static,
{
    let (streams, was_used) = (Arc::new(Semaphore::new(STREAMS_MAX as usize)), Cell::new(false));
    let stalled = Rc::new(Notify::new());
    let (charge, abort_registration) = budget.open_connection(Some(peer.ip()), TLS_BYTES);
    let service = hyper::service::service_fn(|request| {
        was_used.set(true);
        respond(routes.clone(), streams.clone(), stalled.clone(), admit(budget, &charge, request, peer))
    });
    let connection = Builder::new(ThisThread)
        .max_concurrent_streams(STREAMS_MAX)
        .max_header_list_size(HEADER_BYTES_MAX)
        .initial_stream_window_size(STREAM_WINDOW_BYTES)
        .initial_connection_window_size(CONNECTION_WINDOW_BYTES)
        .max_send_buf_size(2 * PART_BYTES_MAX)
        .serve_connection(TokioIo::new(client), service);
    let mut connection = pin!(connection);
    let idle = async {
        loop {
            tokio::time::sleep(KEEP_ALIVE).await;
            if !was_used.replace(false) && streams.available_permits() == STREAMS_MAX as usize {
                return;
            }
        }
    };
    tokio::select! {
        // An error means that the client has disconnected or violated the protocol, or that the connection was evicted
        // to free memory.
        _ = Abortable::new(connection.as_mut(), abort_registration) => return,
        () = stalled.notified() => return,
        () = idle => {}
        () = stops.notified() => {}
    }
    connection.as_mut().graceful_shutdown();
    let _ = timeout(WRITE_STALL_TIMEOUT, connection).await;
}

/// Runs hyper's tasks on the thread of their connection, because the routes are not `Send`. The tasks end with the
/// connection.
#[derive(Clone)]
pub struct ThisThread;

impl<F: Future + 'static> hyper::rt::Executor<F> for ThisThread {
    fn execute(&self, task: F) {
        actix_web::rt::spawn(task);
    }
}

/// Why a request does not reach the routes.
enum Refusal {
    TooManyHeaders,
    Invalid,
    Overloaded(Box<Response<BoxBody>>),
}

impl Refusal {
    fn response(self) -> Response<BoxBody> {
        match self {
            Refusal::TooManyHeaders => Response::new(StatusCode::REQUEST_HEADER_FIELDS_TOO_LARGE),
            Refusal::Invalid => refuse(ErrorCode::BadRequest, "the request's path or a header is not valid").into(),
            Refusal::Overloaded(response) => *response,
        }
    }
}

type Admitted = Result<(Request, Rc<OpenRequest>), Refusal>;

/// Counts a request against the memory budget as soon as it is decoded, because its task may wait behind those of many
/// other connections.
fn admit(
    budget: &Arc<RequestBudget>,
    connection: &Rc<OpenConnection>,
    request: http::Request<Incoming>,
    peer: SocketAddr,
) -> Admitted {
    // Browsers send each cookie as a header of its own. They count as one, as in HTTP/1.
    let cookies = request.headers().get_all(http::header::COOKIE).iter().count();
    if request.headers().len() - cookies.saturating_sub(1) > HEADERS_MAX {
        return Err(Refusal::TooManyHeaders);
    }
    let request = translate_request(request, peer).ok_or(Refusal::Invalid)?;
    let open = budget.open_http(request.head(), Some(connection));
    let open = open.ok_or_else(|| Refusal::Overloaded(Box::new(overloaded(request.head()).into())))?;
    request.extensions_mut().insert(open.clone());
    Ok((request, open))
}

/// Calls the route in a separate task: hyper drops this future when the stream is reset, and that must not interrupt a
/// handler halfway.
async fn respond<R>(
    routes: Rc<R>,
    streams: Arc<Semaphore>,
    stalled: Rc<Notify>,
    request: Admitted,
) -> io::Result<http::Response<Parts>>
where
    R: Service<Request, Response = Response<BoxBody>, Error = Response<BoxBody>> + 'static,
{
    let permit = streams.acquire_owned().await.map_err(io::Error::other)?;
    let (head_sender, head) = oneshot::channel();
    actix_web::rt::spawn(async move {
        let _permit = permit;
        let is_head = request.as_ref().is_ok_and(|(request, _)| request.method() == Method::HEAD);
        let (response, open) = match request {
            Ok((request, open)) => (routes.call(request).await.unwrap_or_else(|refusal| refusal), Some(open)),
            Err(refusal) => (refusal.response(), None),
        };
        let has_short_timeout = open.as_ref().is_some_and(|open| open.has_short_timeout());
        let stall_timeout = if has_short_timeout { SHORT_TIMEOUT } else { WRITE_STALL_TIMEOUT };
        let (response, body) = response.into_parts();
        let (parts, receiver) = mpsc::channel(1);
        if head_sender.send(translate_response(&response, body.size(), Parts { receiver, _open: open })).is_ok() {
            send_body(if is_head { BoxBody::new(()) } else { body }, &parts, stall_timeout).await;
        }
        // hyper keeps an unread response, and its share of the memory budget, until the connection closes.
        if has_short_timeout && timeout(SHORT_TIMEOUT, parts.closed()).await.is_err() {
            stalled.notify_one();
        }
    });
    head.await.map_err(io::Error::other)?.map_err(io::Error::other)
}

/// actix uses an older version of the `http` crate than hyper. Returns `None` if that version rejects the request.
fn translate_request(request: http::Request<Incoming>, peer: SocketAddr) -> Option<Request> {
    let (from, body) = request.into_parts();
    let body = body.into_data_stream().map_err(|error| PayloadError::Incomplete(Some(io::Error::other(error))));
    // No route reads the body of a GET. Unless it is dropped, it stays in the connection's buffer during a long poll.
    let is_get = from.method == http::Method::GET;
    let payload: BoxedPayloadStream = if is_get { Box::pin(futures_util::stream::empty()) } else { Box::pin(body) };
    let mut request = Request::with_payload(Payload::Stream { payload });
    let head = request.head_mut();
    head.method = Method::from_bytes(from.method.as_str().as_bytes()).ok()?;
    head.uri = from.uri.path_and_query()?.as_str().parse().ok()?;
    (head.version, head.peer_addr) = (Version::HTTP_2, Some(peer));
    for (name, value) in from.headers.iter().filter(|(name, _)| **name != http::header::COOKIE) {
        let name = HeaderName::from_bytes(name.as_str().as_bytes()).ok()?;
        head.headers.append(name, HeaderValue::from_bytes(value.as_bytes()).ok()?);
    }
    // Source: RFC 9113, section 8.2.3.
    let cookies: Vec<&[u8]> = from.headers.get_all(http::header::COOKIE).iter().map(|part| part.as_bytes()).collect();
    if !cookies.is_empty() {
        head.headers.insert(header::COOKIE, HeaderValue::from_bytes(&cookies.join(b"; ".as_slice())).ok()?);
    }
    // The routes compare `Origin` with `Host`, which HTTP/2 sends as `:authority`.
    if let Some(authority) = from.uri.authority() {
        head.headers.insert(header::HOST, HeaderValue::from_str(authority.as_str()).ok()?);
    }
    Some(request)
}

fn translate_response(from: &Response<()>, size: BodySize, body: Parts) -> http::Result<http::Response<Parts>> {
    let mut response = http::Response::builder().status(from.status().as_u16());
    for (name, value) in from.headers() {
        response = response.header(name.as_str(), value.as_bytes());
    }
    let mut response = response.body(body)?;
    if let BodySize::Sized(bytes) = size
        && !matches!(from.status().as_u16(), 204 | 304)
    {
        response.headers_mut().insert(http::header::CONTENT_LENGTH, bytes.into());
    }
    Ok(response)
}

/// Passes a body to hyper. Returns `None` if the body fails, the stream is reset, or the client reads nothing for
/// `stall_timeout`.
async fn send_body(mut body: BoxBody, parts: &mpsc::Sender<Option<Bytes>>, stall_timeout: Duration) -> Option<()> {
    loop {
        let next = tokio::select! {
            next = poll_fn(|task| Pin::new(&mut body).poll_next(task)) => next,
            () = parts.closed() => return None,
        };
        let Some(bytes) = next.transpose().ok()? else {
            return parts.send_timeout(None, stall_timeout).await.ok();
        };
        for part in bytes.chunks(PART_BYTES_MAX) {
            // Copy the bytes, because a slice would keep the whole body in memory.
            parts.send_timeout(Some(Bytes::copy_from_slice(part)), stall_timeout).await.ok()?;
        }
    }
}

/// A response body. `None` marks its end; without that mark the stream is reset, so that the client sees that it is
/// incomplete.
struct Parts {
    receiver: mpsc::Receiver<Option<Bytes>>,
    /// Keeps the request counted in the memory budget for as long as hyper holds its response.
    _open: Option<Rc<OpenRequest>>,
}

impl Body for Parts {
    type Data = Bytes;
    type Error = io::Error;

    fn poll_frame(mut self: Pin<&mut Self>, task: &mut Context<'_>) -> Poll<Option<io::Result<Frame<Bytes>>>> {
        self.receiver.poll_recv(task).map(|received| match received {
            Some(part) => part.map(|bytes| Ok(Frame::data(bytes))),
            None => Some(Err(io::ErrorKind::UnexpectedEof.into())),
        })
    }
}
