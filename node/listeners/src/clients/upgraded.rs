//! Serves WebSocket upgrade requests without actix-http's dispatcher, which keeps two 8 KiB buffers for as long as the
//! connection is open. The routes and their middleware are the same as for other requests.
//! Invariant: an idle connection has no buffer, except the one that TLS keeps.

use actix_codec::{Encoder, Framed, FramedParts};
use actix_http::body::{BodySize, BoxBody, MessageBody};
use actix_http::h1::{Codec, Message};
use actix_http::{BoxedPayloadStream, ConnectionType, HttpMessage, Payload, Request, Response, StatusCode};
use actix_web::dev::Service;
use actix_web::error::PayloadError;
use actix_web::rt::net::TcpStream;
use actix_web::web::{Bytes, BytesMut};
use futures_util::Stream;
use node_base::util::tcp_connection::SocketAddrPair;
use std::cell::RefCell;
use std::convert::Infallible;
use std::future::poll_fn;
use std::io;
use std::pin::{Pin, pin};
use std::rc::Rc;
use std::task::{Context, Poll, ready};
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

/// The size of one read. All connections of a thread share the buffer.
const READ_BYTES: usize = 32 << 10;
/// While this many bytes are queued for the client, the route's body is not polled.
const WAITING_BYTES_MAX: usize = 32 << 10;
/// How long a client may take to close its side after the last byte.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(1);

thread_local! {
    static READ: RefCell<Box<[u8]>> = RefCell::new(vec![0; READ_BYTES].into_boxed_slice());
}

/// A client's connection, with or without TLS.
pub trait Connection: AsyncRead + AsyncWrite + Unpin + 'static {
    fn tcp(&self) -> &TcpStream;
}

impl Connection for TcpStream {
    fn tcp(&self) -> &TcpStream {
        self
    }
}

/// Calls the request's route, and forwards bytes between it and the client until either side closes.
/// # Errors
/// Never fails: a client that disconnects is not an error.
pub async fn serve<S, C>(routes: Rc<S>, request: Request, framed: Framed<C, Codec>) -> Result<(), Infallible>
where
    C: Connection,
    S: Service<Request>,
    S::Response: Into<Response<BoxBody>>,
    S::Error: Into<Response<BoxBody>>,
{
    let FramedParts { io, codec, read_buf, write_buf, .. } = framed.into_parts();
    let client = Rc::new(RefCell::new(io));
    let early = Bytes::copy_from_slice(&read_buf);
    drop(read_buf);
    let input: BoxedPayloadStream = Box::pin(Input { client: client.clone(), early, may_have_more: false });
    let (request, _) = request.replace_payload(Payload::Stream { payload: input });
    if let Ok(ends) = endpoints_of(&client) {
        request.extensions_mut().insert::<SocketAddrPair>(ends);
    }
    let response = match routes.call(request).await {
        Ok(response) => response.into(),
        Err(error) => error.into(),
    };
    // An error means that the client has disconnected. The route notices because its body is dropped.
    if send_response(&client, response, codec, write_buf).await.is_ok() {
        let _ = tokio::time::timeout(CLOSE_TIMEOUT, close(&client)).await;
    }
    Ok(())
}

fn endpoints_of(client: &RefCell<impl Connection>) -> io::Result<SocketAddrPair> {
    let client = client.borrow();
    Ok((client.tcp().local_addr()?, client.tcp().peer_addr()?))
}

async fn send_response(
    client: &RefCell<impl Connection>,
    response: Response<BoxBody>,
    mut codec: Codec,
    mut head: BytesMut,
) -> io::Result<()> {
    let (mut response, body) = response.into_parts();
    let (status, size) = (response.status(), body.size());
    if status != StatusCode::SWITCHING_PROTOCOLS {
        response.head_mut().set_connection_type(ConnectionType::Close);
    }
    codec.encode(Message::Item((response, size)), &mut head)?;
    let mut body = pin!(body);
    if status == StatusCode::SWITCHING_PROTOCOLS {
        drop(codec);
        let head = Bytes::copy_from_slice(&std::mem::take(&mut head));
        return send(client, head, |task| body.as_mut().poll_next(task)).await;
    }
    // The upgrade was refused, so the body is short.
    if size != BodySize::None {
        while let Some(Ok(bytes)) = poll_fn(|task| body.as_mut().poll_next(task)).await {
            codec.encode(Message::Chunk(Some(bytes)), &mut head)?;
        }
        codec.encode(Message::Chunk(None), &mut head)?;
    }
    send(client, head.freeze(), |_| Poll::Ready(None::<Result<Bytes, Infallible>>)).await
}

/// Sends `first`, and then everything that `next` yields.
async fn send<E>(
    client: &RefCell<impl Connection>,
    first: Bytes,
    mut next: impl FnMut(&mut Context<'_>) -> Poll<Option<Result<Bytes, E>>>,
) -> io::Result<()> {
    let (mut waiting, mut has_ended) = (first, false);
    poll_fn(move |task| {
        loop {
            // Poll the route even while the client is not reading, because its timers run only when it is polled.
            while !has_ended && waiting.len() < WAITING_BYTES_MAX {
                match next(task) {
                    Poll::Ready(Some(Ok(bytes))) if waiting.is_empty() => waiting = bytes,
                    Poll::Ready(Some(Ok(bytes))) => waiting = [&waiting[..], &bytes].concat().into(),
                    Poll::Ready(_) => has_ended = true,
                    Poll::Pending => break,
                }
            }
            let mut client = client.borrow_mut();
            if waiting.is_empty() {
                // Flush, because TLS may have buffered bytes that did not fit in the kernel's send buffer.
                ready!(Pin::new(&mut *client).poll_flush(task))?;
                return if has_ended { Poll::Ready(Ok(())) } else { Poll::Pending };
            }
            match ready!(Pin::new(&mut *client).poll_write(task, &waiting))? {
                0 => return Poll::Ready(Err(io::ErrorKind::WriteZero.into())),
                sent if sent == waiting.len() => waiting = Bytes::new(),
                sent => drop(waiting.split_to(sent)),
            }
        }
    })
    .await
}

/// Closes the connection and drains it. Unread bytes would make the kernel reset it, and the client might lose the last
/// frame.
async fn close(client: &RefCell<impl Connection>) -> io::Result<()> {
    poll_fn(|task| Pin::new(&mut *client.borrow_mut()).poll_shutdown(task)).await?;
    while poll_fn(|task| read(client, task)).await?.is_some() {}
    Ok(())
}

/// Returns `None` if the client has closed its side.
fn read(client: &RefCell<impl Connection>, task: &mut Context<'_>) -> Poll<io::Result<Option<Bytes>>> {
    READ.with_borrow_mut(|buffer| {
        let mut buffer = ReadBuf::new(buffer);
        // After a short read, tokio knows that the socket is empty and makes no second system call.
        ready!(Pin::new(&mut *client.borrow_mut()).poll_read(task, &mut buffer))?;
        let bytes = buffer.filled();
        Poll::Ready(Ok((!bytes.is_empty()).then(|| Bytes::copy_from_slice(bytes))))
    })
}

/// The bytes from the client, exposed as the body of its request.
struct Input<C> {
    client: Rc<RefCell<C>>,
    /// The bytes that arrived together with the request.
    early: Bytes,
    /// The last read filled the buffer.
    may_have_more: bool,
}

impl<C: Connection> Stream for Input<C> {
    type Item = Result<Bytes, PayloadError>;

    fn poll_next(mut self: Pin<&mut Self>, task: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        if !self.early.is_empty() {
            return Poll::Ready(Some(Ok(std::mem::take(&mut self.early))));
        }
        if std::mem::take(&mut self.may_have_more) {
            // The reader consumes all available input before it handles any of it. Yield, so that a client that sends
            // continuously is handled one buffer at a time.
            task.waker().wake_by_ref();
            return Poll::Pending;
        }
        match ready!(read(&self.client, task)) {
            Ok(Some(bytes)) => {
                self.may_have_more = bytes.len() == READ_BYTES;
                Poll::Ready(Some(Ok(bytes)))
            }
            Ok(None) | Err(_) => Poll::Ready(None),
        }
    }
}
