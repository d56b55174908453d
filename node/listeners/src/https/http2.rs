//! Serves an HTTP/2 connection with hyper, and translates its requests for the routes that HTTP/1 uses.
//! Invariant: a request counts toward its connection's limit until its handler has ended, even if the client resets the
//! stream.

use super::server::TlsStream;
use actix_http::body::{BodySize, BoxBody, MessageBody};
use actix_http::header::{self, HeaderName, HeaderValue};
use actix_http::{BoxedPayloadStream, Method, Payload, Request, Response, Version};
use actix_server::GracefulShutdownSignal;
use actix_web::dev::Service;
use actix_web::error::PayloadError;
use bytes::Bytes;
use futures_util::TryStreamExt;
use http_body_util::BodyExt;
use hyper::body::{Body, Frame, Incoming};
use hyper::server::conn::http2::Builder;
use hyper_util::rt::TokioIo;
use node_base::http::refusal::refuse;
use node_services::http::listener::KEEP_ALIVE;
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
use tokio::sync::{Semaphore, mpsc, oneshot};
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
pub async fn serve<R>(routes: Rc<R>, client: TlsStream, peer: SocketAddr, stops: GracefulShutdownSignal)
where
    R: Service<Request, Response = Response<BoxBody>, Error = Response<BoxBody>> + 'static,
{
    let (streams, was_used) = (Arc::new(Semaphore::new(STREAMS_MAX as usize)), Cell::new(false));
    let service = hyper::service::service_fn(|request| {
        was_used.set(true);
        respond(routes.clone(), streams.clone(), translate_request(request, peer))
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
        // An error means that the client has disconnected or violated the protocol.
        _ = connection.as_mut() => return,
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

/// Calls the route in a separate task: hyper drops this future when the stream is reset, and that must not interrupt a
/// handler halfway.
async fn respond<R>(
    routes: Rc<R>,
    streams: Arc<Semaphore>,
    request: Option<Request>,
) -> io::Result<http::Response<Parts>>
where
    R: Service<Request, Response = Response<BoxBody>, Error = Response<BoxBody>> + 'static,
{
    let permit = streams.acquire_owned().await.map_err(io::Error::other)?;
    let (head_sender, head) = oneshot::channel();
    actix_web::rt::spawn(async move {
        let _permit = permit;
        let wants_body = request.as_ref().is_none_or(|request| request.method() != Method::HEAD);
        let response = match request {
            Some(request) => routes.call(request).await.unwrap_or_else(|refusal| refusal),
            None => refuse(ErrorCode::BadRequest, "the request's path or a header is not valid").into(),
        };
        let (response, body) = response.into_parts();
        let (parts, receiver) = mpsc::channel(1);
        if head_sender.send(translate_response(&response, body.size(), Parts(receiver))).is_ok() {
            send_body(if wants_body { body } else { BoxBody::new(()) }, &parts).await;
        }
    });
    head.await.map_err(io::Error::other)?.map_err(io::Error::other)
}

/// actix uses an older version of the `http` crate than hyper. Returns `None` if that version rejects the request.
fn translate_request(request: http::Request<Incoming>, peer: SocketAddr) -> Option<Request> {
    let (from, body) = request.into_parts();
    let body = body.into_data_stream().map_err(|error| PayloadError::Incomplete(Some(io::Error::other(error))));
    let payload: BoxedPayloadStream = Box::pin(body);
    let mut request = Request::with_payload(Payload::Stream { payload });
    let head = request.head_mut();
    head.method = Method::from_bytes(from.method.as_str().as_bytes()).ok()?;
    head.uri = from.uri.path_and_query()?.as_str().parse().ok()?;
    (head.version, head.peer_addr) = (Version::HTTP_2, Some(peer));
    for (name, value) in &from.headers {
        let name = HeaderName::from_bytes(name.as_str().as_bytes()).ok()?;
        head.headers.append(name, HeaderValue::from_bytes(value.as_bytes()).ok()?);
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
/// `WRITE_STALL_TIMEOUT`.
async fn send_body(mut body: BoxBody, parts: &mpsc::Sender<Option<Bytes>>) -> Option<()> {
    loop {
        let next = tokio::select! {
            next = poll_fn(|task| Pin::new(&mut body).poll_next(task)) => next,
            () = parts.closed() => return None,
        };
        let Some(bytes) = next.transpose().ok()? else {
            return parts.send_timeout(None, WRITE_STALL_TIMEOUT).await.ok();
        };
        for part in bytes.chunks(PART_BYTES_MAX) {
            // A copy, because a slice would keep the whole body in memory.
            parts.send_timeout(Some(Bytes::copy_from_slice(part)), WRITE_STALL_TIMEOUT).await.ok()?;
        }
    }
}

/// A response body. `None` marks its end; without that mark the stream is reset, so that the client sees that it is
/// incomplete.
struct Parts(mpsc::Receiver<Option<Bytes>>);

impl Body for Parts {
    type Data = Bytes;
    type Error = io::Error;

    fn poll_frame(mut self: Pin<&mut Self>, task: &mut Context<'_>) -> Poll<Option<io::Result<Frame<Bytes>>>> {
        self.0.poll_recv(task).map(|received| match received {
            Some(part) => part.map(|bytes| Ok(Frame::data(bytes))),
            None => Some(Err(io::ErrorKind::UnexpectedEof.into())),
        })
    }
}
