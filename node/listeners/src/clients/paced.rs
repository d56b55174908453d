//! Limits how fast a thread reads large HTTP/1 requests, so that the chat messages of its other connections do not wait
//! behind them.
//! The limit applies below the HTTP layer, because that layer also reads the bodies of refused requests.
//! Invariant: a small request never waits here, and large ones take turns.

use node_services::http::connection_budget::OpenConnection;
use std::io;
use std::pin::Pin;
use std::rc::Rc;
use std::task::{Context, Poll, ready};
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, ReadBuf, Take};
use tokio::sync::Mutex;
use tokio::time::{Instant, sleep_until};
use tokio_util::task::AbortOnDropHandle;

/// Bytes that a connection reads before it needs another permit.
const PERMIT_BYTES: u64 = 16 << 10;
/// The time between two permits, which limits each thread to 1 Gbit/s.
const PERMIT_INTERVAL: Duration = Duration::from_nanos(8 * PERMIT_BYTES);
/// Unused permits are kept for this long, because timers fire up to a millisecond late.
const BURST: Duration = Duration::from_millis(1);

thread_local! {
    /// When the next permit is due. Connections queue on this lock: it is fair, and a closed connection stops waiting
    /// for it.
    static NEXT_PERMIT_AT: Rc<Mutex<Instant>> = Rc::new(Mutex::new(Instant::now()));
}

/// A connection whose reads share the rate of their thread.
pub struct Throttled<C> {
    connection: Take<C>,
    waiting: Option<AbortOnDropHandle<()>>,
    /// Counts the bytes that are read against the memory budget, because the HTTP layer buffers them before any route
    /// sees a request.
    pub charge: Option<Rc<OpenConnection>>,
}

impl<C: AsyncRead> Throttled<C> {
    pub fn new(connection: C) -> Throttled<C> {
        Throttled { connection: connection.take(PERMIT_BYTES), waiting: None, charge: None }
    }

    /// Returns the connection for a WebSocket, which has its own limits.
    pub fn into_inner(self) -> C {
        if let Some(charge) = &self.charge {
            charge.end_charge();
        }
        self.connection.into_inner()
    }
}

impl<C: AsyncRead + Unpin> AsyncRead for Throttled<C> {
    fn poll_read(mut self: Pin<&mut Self>, task: &mut Context<'_>, buffer: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        if self.connection.limit() == 0 {
            let _ = ready!(Pin::new(self.waiting.get_or_insert_with(request_permit)).poll(task));
            self.waiting = None;
            self.connection.set_limit(PERMIT_BYTES);
        }
        let before = buffer.filled().len();
        let read = Pin::new(&mut self.connection).poll_read(task, buffer);
        if let Some(charge) = &self.charge {
            charge.receive(buffer.filled().len() - before);
        }
        read
    }
}

impl<C: AsyncRead + AsyncWrite + Unpin> AsyncWrite for Throttled<C> {
    fn poll_write(mut self: Pin<&mut Self>, task: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        // After a response, the next request starts with a full permit.
        if self.waiting.is_none() {
            self.connection.set_limit(PERMIT_BYTES);
        }
        Pin::new(self.connection.get_mut()).poll_write(task, bytes)
    }

    fn poll_flush(mut self: Pin<&mut Self>, task: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(self.connection.get_mut()).poll_flush(task)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, task: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(self.connection.get_mut()).poll_shutdown(task)
    }
}

/// Waits in a separate task, so that a connection that stops reading does not block the queue.
fn request_permit() -> AbortOnDropHandle<()> {
    AbortOnDropHandle::new(actix_web::rt::spawn(async {
        let queue = NEXT_PERMIT_AT.with(Rc::clone);
        let mut due = queue.lock().await;
        if *due > Instant::now() {
            sleep_until(*due).await;
        }
        *due = (*due).max(Instant::now() - BURST) + PERMIT_INTERVAL;
    }))
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures_util::FutureExt;
    use futures_util::future::join_all;
    use tokio::io::{AsyncWriteExt, join, repeat, sink};

    #[actix_web::test]
    async fn large_requests_share_one_rate_even_if_one_stops_reading() {
        let mut stalled = Throttled::new(repeat(0));
        assert!(stalled.read_exact(&mut vec![0; 1 << 20]).now_or_never().is_none());
        let (sent, started) = ((0..=250).cycle().take(1 << 20).collect::<Vec<u8>>(), Instant::now());
        let reads = (0..4).map(async |_| {
            let mut received = Vec::new();
            Throttled::new(sent.as_slice()).read_to_end(&mut received).await.unwrap();
            received == sent
        });
        assert_eq!(join_all(reads).await, [true; 4]);
        assert!(started.elapsed() > Duration::from_millis(30), "{:?}", started.elapsed());
    }

    #[actix_web::test]
    async fn small_requests_on_one_connection_never_wait() {
        let mut connection = Throttled::new(join(repeat(0), sink()));
        for _ in 0..20 {
            assert!(connection.read_exact(&mut [0; 8 << 10]).now_or_never().is_some());
            connection.write_all(b"response").await.unwrap();
        }
    }
}
