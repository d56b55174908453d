//! The trait of a protocol that the closed loop can drive, and a buffered socket.
//! Invariant: bytes are parsed in place, so that a message costs no allocation.

use std::time::Duration;

use anyhow::{bail, ensure};
use futures_util::FutureExt;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::net::TcpStream;

use crate::tls;

/// The server's answer to a send.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Answer {
    Acked {
        n: u64,
    },
    /// The message must be sent again after this time.
    Refused {
        n: u64,
        after: Duration,
    },
}

/// A protocol with numbered sends and one answer to each.
pub trait Wire {
    /// Appends the request that sends message `n` to `out`.
    fn put(&mut self, n: u64, out: &mut Vec<u8>);

    /// Reads one frame or protocol line from the front of `input`.
    /// Returns its length in bytes, with an `Answer` if it responds to a send. Returns `None` if it is incomplete.
    /// Answers to control frames, such as pings, are appended to `out`.
    /// # Errors
    /// The server violated the protocol, or closed the connection.
    fn take(&mut self, input: &[u8], out: &mut Vec<u8>) -> anyhow::Result<Option<(usize, Option<Answer>)>>;
}

/// A connection with or without TLS.
trait Stream: AsyncRead + AsyncWrite + Unpin + Send + Sync {}
impl<T: AsyncRead + AsyncWrite + Unpin + Send + Sync> Stream for T {}

/// A socket with its buffers.
pub struct BufferedSocket {
    stream: Box<dyn Stream>,
    pub out: Vec<u8>,
    input: Vec<u8>,
    /// `input[start..end]` was received and is not parsed yet.
    start: usize,
    end: usize,
}

const INPUT_LEN: usize = 32 << 10;

impl BufferedSocket {
    /// # Errors
    /// Nothing listens at the address.
    pub async fn connect(addr: &str) -> anyhow::Result<BufferedSocket> {
        let secure = addr.strip_prefix(tls::SCHEME);
        let tcp = TcpStream::connect(secure.unwrap_or(addr)).await?;
        tcp.set_nodelay(true)?;
        let stream: Box<dyn Stream> = if secure.is_some() { Box::new(tls::connect(tcp).await?) } else { Box::new(tcp) };
        Ok(BufferedSocket { stream, out: Vec::with_capacity(4096), input: Vec::new(), start: 0, end: 0 })
    }

    /// Returns the bytes that were received and are not parsed yet.
    pub fn unread(&self) -> &[u8] {
        &self.input[self.start..self.end]
    }

    /// Returns the unparsed bytes, and the buffer for answers to them.
    pub fn parts(&mut self) -> (&[u8], &mut Vec<u8>) {
        (&self.input[self.start..self.end], &mut self.out)
    }

    pub fn advance(&mut self, len: usize) {
        self.start += len;
        if self.start == self.end {
            (self.start, self.end) = (0, 0);
        }
    }

    /// Waits for more bytes.
    /// # Errors
    /// The socket is closed.
    pub async fn read(&mut self) -> anyhow::Result<()> {
        self.make_room()?;
        match self.stream.read(&mut self.input[self.end..]).await? {
            0 => bail!("the node closed the socket"),
            len => self.end += len,
        }
        Ok(())
    }

    /// Reads the bytes that have arrived. Returns false if there are none.
    /// # Errors
    /// The socket is closed.
    pub fn read_now(&mut self) -> anyhow::Result<bool> {
        Ok(tokio::task::unconstrained(self.read()).now_or_never().transpose()?.is_some())
    }

    fn make_room(&mut self) -> anyhow::Result<()> {
        if self.input.is_empty() {
            self.input = vec![0; INPUT_LEN];
        }
        if self.end == self.input.len() {
            self.input.copy_within(self.start..self.end, 0);
            (self.start, self.end) = (0, self.end - self.start);
            if self.end == self.input.len() {
                ensure!(self.input.len() < (1 << 20), "a frame exceeds 1 MiB");
                self.input.resize(self.input.len() * 2, 0);
            }
        }
        Ok(())
    }

    /// Frees the buffers, which an idle socket does not need.
    pub fn shrink(&mut self) {
        if self.start == self.end {
            self.input = Vec::new();
            (self.start, self.end) = (0, 0);
        }
        self.out.shrink_to(0);
    }

    /// Writes all of `out`.
    /// # Errors
    /// The socket is broken.
    pub async fn flush(&mut self) -> anyhow::Result<()> {
        self.stream.write_all(&self.out).await?;
        self.stream.flush().await?;
        self.out.clear();
        Ok(())
    }
}

/// Appends a number in decimal.
pub fn put_number(mut number: u64, out: &mut Vec<u8>) {
    let mut digits = [0; 20];
    let mut at = digits.len();
    loop {
        at -= 1;
        digits[at] = b'0' + (number % 10) as u8;
        number /= 10;
        if number == 0 {
            break;
        }
    }
    out.extend_from_slice(&digits[at..]);
}

/// Reads decimal digits from the front. Returns the number and the count of digits.
pub fn take_number(bytes: &[u8]) -> Option<(u64, usize)> {
    let len = bytes.iter().take_while(|byte| byte.is_ascii_digit()).count();
    let number =
        bytes[..len].iter().try_fold(0u64, |sum, byte| sum.checked_mul(10)?.checked_add(u64::from(byte - b'0')));
    number.filter(|_| len > 0).map(|number| (number, len))
}

/// Returns where `what` begins in `bytes`.
pub fn find(bytes: &[u8], what: &[u8]) -> Option<usize> {
    bytes.windows(what.len()).position(|window| window == what)
}
