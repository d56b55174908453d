//! A plain HTTP/1.1 keep-alive connection.
//! Invariant: callers get a complete response or an error, never a partial response.

use std::time::Duration;

use anyhow::{Context, bail};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;

/// The maximum size of a response, in bytes.
const RESPONSE_BYTES_MAX: usize = 32 << 20;
const TIMEOUT: Duration = Duration::from_secs(15);

/// An HTTP response.
#[derive(Debug, Clone)]
pub struct Answer {
    pub status: u16,
    pub head: String,
    pub body: Vec<u8>,
}

impl Answer {
    /// Returns the body as text.
    pub fn text(&self) -> String {
        String::from_utf8_lossy(&self.body).into_owned()
    }
}

/// A keep-alive connection to one server.
pub struct Connection {
    stream: TcpStream,
    addr: String,
    /// The server has closed the connection after a large request, so the next request opens a new one.
    needs_reopening: bool,
    /// How long a request waits for its response.
    pub timeout: Duration,
}

impl Connection {
    /// # Errors
    /// The connection fails.
    pub async fn open(addr: &str) -> anyhow::Result<Connection> {
        let stream = TcpStream::connect(addr).await.with_context(|| format!("connect {addr}"))?;
        stream.set_nodelay(true)?;
        Ok(Connection { stream, addr: addr.to_owned(), needs_reopening: false, timeout: TIMEOUT })
    }

    /// Sends one request and reads the response.
    /// # Errors
    /// The connection breaks, or no response arrives in time.
    pub async fn request(
        &mut self,
        method: &str,
        path: &str,
        headers: &[(&str, &str)],
        body: &[u8],
    ) -> anyhow::Result<Answer> {
        if self.needs_reopening {
            self.stream = Connection::open(&self.addr).await?.stream;
        }
        let mut head = format!("{method} {path} HTTP/1.1\r\nHost: {}\r\n", self.addr);
        for (name, value) in headers {
            head.push_str(&format!("{name}: {value}\r\n"));
        }
        head.push_str(&format!("Content-Length: {}\r\n\r\n", body.len()));
        let mut bytes = head.into_bytes();
        bytes.extend_from_slice(body);
        let answer = self.raw(&bytes).await?;
        self.needs_reopening =
            bytes.len() > 16 << 10 && header(&answer.head, "connection").is_some_and(|value| value == "close");
        Ok(answer)
    }

    /// Sends these bytes unchanged and reads one response.
    /// # Errors
    /// Same as `request`.
    pub async fn raw(&mut self, bytes: &[u8]) -> anyhow::Result<Answer> {
        // A node may reject the request and close before reading all of it, so a write error is ignored.
        let _ = self.stream.write_all(bytes).await;
        tokio::time::timeout(self.timeout, self.read_response()).await.context("timed out waiting for the response")?
    }

    async fn read_response(&mut self) -> anyhow::Result<Answer> {
        let mut bytes = Vec::with_capacity(1024);
        let head_end = loop {
            if let Some(at) = find(&bytes, b"\r\n\r\n") {
                break at;
            }
            self.read_more(&mut bytes).await?;
        };
        let head = String::from_utf8_lossy(&bytes[..head_end]).into_owned();
        let status = head.split(' ').nth(1).and_then(|status| status.parse().ok()).context("no status")?;
        let mut rest = bytes.split_off(head_end + 4);
        let body = match header(&head, "content-length") {
            Some(length) => {
                let length: usize = length.parse()?;
                while rest.len() < length {
                    self.read_more(&mut rest).await?;
                }
                rest.truncate(length);
                rest
            }
            None if header(&head, "transfer-encoding").is_some() => self.read_chunks(rest).await?,
            None => Vec::new(),
        };
        Ok(Answer { status, head, body })
    }

    async fn read_chunks(&mut self, mut rest: Vec<u8>) -> anyhow::Result<Vec<u8>> {
        let mut body = Vec::new();
        loop {
            let line_end = loop {
                if let Some(at) = find(&rest, b"\r\n") {
                    break at;
                }
                self.read_more(&mut rest).await?;
            };
            let length = usize::from_str_radix(std::str::from_utf8(&rest[..line_end])?.trim(), 16)?;
            while rest.len() < line_end + 2 + length + 2 {
                self.read_more(&mut rest).await?;
            }
            body.extend_from_slice(&rest[line_end + 2..line_end + 2 + length]);
            rest.drain(..line_end + 2 + length + 2);
            if length == 0 {
                return Ok(body);
            }
        }
    }

    async fn read_more(&mut self, bytes: &mut Vec<u8>) -> anyhow::Result<()> {
        if self.stream.read_buf(bytes).await? == 0 {
            bail!("the connection was closed after {} bytes", bytes.len());
        }
        anyhow::ensure!(bytes.len() <= RESPONSE_BYTES_MAX, "the response exceeds {RESPONSE_BYTES_MAX} bytes");
        Ok(())
    }
}

/// Sends one GET request on a new connection.
/// # Errors
/// The connection fails, or no complete response arrives.
pub async fn get(addr: &str, path: &str, headers: &[(&str, &str)]) -> anyhow::Result<Answer> {
    Connection::open(addr).await?.request("GET", path, headers, b"").await
}

/// Returns the value of a header, if present.
pub fn header<'a>(head: &'a str, name: &str) -> Option<&'a str> {
    head.lines().find_map(|line| {
        let (key, value) = line.split_once(':')?;
        key.eq_ignore_ascii_case(name).then_some(value.trim())
    })
}

fn find(bytes: &[u8], needle: &[u8]) -> Option<usize> {
    bytes.windows(needle.len()).position(|window| window == needle)
}
