//! Limits how much an SMTP server can send, because `lettre` checks a line's length only after reading all of it.

use lettre::transport::smtp::client::AsyncTokioStream;
use std::fmt::Debug;
use std::io;
use std::net::SocketAddr;
use std::pin::Pin;
use std::task::{Context, Poll};
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, ReadBuf, Take};

/// The limit for a whole connection, which carries one email. It includes the handshake of `STARTTLS`.
const RECEIVED_BYTES_MAX: u64 = 256 << 10;

#[derive(Debug)]
pub(super) struct LimitedStream<S> {
    stream: Take<S>,
    peer: SocketAddr,
}

impl<S: AsyncRead> LimitedStream<S> {
    pub fn new(stream: S, peer: SocketAddr) -> Self {
        Self { stream: stream.take(RECEIVED_BYTES_MAX), peer }
    }
}

impl<S: AsyncRead + AsyncWrite + Send + Sync + Unpin + Debug> AsyncTokioStream for LimitedStream<S> {
    fn peer_addr(&self) -> io::Result<SocketAddr> {
        Ok(self.peer)
    }
}

impl<S: AsyncRead + Unpin> AsyncRead for LimitedStream<S> {
    fn poll_read(mut self: Pin<&mut Self>, context: &mut Context<'_>, out: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        if self.stream.limit() == 0 {
            let reason = format!("the server sent more than {} KiB of responses", RECEIVED_BYTES_MAX >> 10);
            return Poll::Ready(Err(io::Error::other(reason)));
        }
        Pin::new(&mut self.stream).poll_read(context, out)
    }
}

impl<S: AsyncRead + AsyncWrite + Unpin> AsyncWrite for LimitedStream<S> {
    fn poll_write(mut self: Pin<&mut Self>, context: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        Pin::new(self.stream.get_mut()).poll_write(context, bytes)
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(self.stream.get_mut()).poll_flush(context)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(self.stream.get_mut()).poll_shutdown(context)
    }
}
