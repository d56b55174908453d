//! An HTTP server that receives webhooks and notifications in tests, and can simulate failures.
//! Invariant: a delivery is marked as accepted only after the success response was written completely.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, ensure};
use parking_lot::Mutex;
use serde_json::Value;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinSet;

/// The maximum size of a request, in bytes.
const REQUEST_BYTES_MAX: usize = 1 << 20;

/// How the server responds to a delivery.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Answer {
    Accept,
    /// Accepts with status 200 and this body.
    Json(Value),
    /// Responds after this time with this status and body.
    LateJson(Duration, u16, Value),
    /// Responds with this status and these header lines.
    Status(u16, String),
    /// Resets the connection after reading the request.
    Reset,
    /// Sends nothing for this long, then closes the connection.
    Stall(Duration),
}

/// A request as it was received.
#[derive(Debug, Clone)]
pub struct Delivery {
    /// The path of the request.
    pub path: String,
    pub id: String,
    pub timestamp: String,
    pub signature: String,
    /// The names of the request's headers, in their order.
    pub headers: Vec<String>,
    /// The value of the `Authorization` header; may be empty.
    pub authorization: String,
    pub bytes: Vec<u8>,
    /// The body as it was sent, which the signature covers. It is empty if the body is not UTF-8.
    pub text: String,
    /// The parsed body, or null if it is not JSON.
    pub body: Value,
    pub accepted: bool,
}

#[derive(Default)]
struct Shared {
    /// In the order in which they were read.
    deliveries: Vec<Delivery>,
    connections: usize,
}

type ResponsePolicy = dyn Fn(&Delivery, usize) -> Answer + Send + Sync;

/// The server. It stops when this is dropped.
pub struct Receiver {
    pub address: SocketAddr,
    shared: Arc<Mutex<Shared>>,
    decide: Arc<Mutex<Arc<ResponsePolicy>>>,
    _tasks: JoinSet<()>,
}

impl Receiver {
    /// Listens on a free port of `host` and accepts every delivery.
    /// # Errors
    /// The port cannot be bound.
    pub async fn start(host: &str) -> anyhow::Result<Receiver> {
        let listener = TcpListener::bind((host, 0)).await?;
        let address = listener.local_addr()?;
        let shared = Arc::new(Mutex::new(Shared::default()));
        let decide: Arc<Mutex<Arc<ResponsePolicy>>> = Arc::new(Mutex::new(Arc::new(|_, _| Answer::Accept)));
        let mut tasks = JoinSet::new();
        tasks.spawn(serve(listener, shared.clone(), decide.clone()));
        Ok(Receiver { address, shared, decide, _tasks: tasks })
    }

    pub fn url(&self) -> String {
        format!("http://{}/hook", self.address)
    }

    /// Sets the response to future deliveries. `decide` receives the delivery and the number of earlier deliveries.
    pub fn answer(&self, decide: impl Fn(&Delivery, usize) -> Answer + Send + Sync + 'static) {
        *self.decide.lock() = Arc::new(decide);
    }

    pub fn deliveries(&self) -> Vec<Delivery> {
        self.shared.lock().deliveries.clone()
    }

    /// How many connections were opened.
    pub fn connections(&self) -> usize {
        self.shared.lock().connections
    }
}

async fn serve(listener: TcpListener, shared: Arc<Mutex<Shared>>, decide: Arc<Mutex<Arc<ResponsePolicy>>>) {
    let mut open = JoinSet::new();
    loop {
        let Ok((socket, _)) = listener.accept().await else { return };
        shared.lock().connections += 1;
        let (shared, decide) = (shared.clone(), decide.clone());
        open.spawn(async move {
            // An error here only means that the client disconnected.
            let _ = connection(socket, &shared, &decide).await;
        });
        while open.try_join_next().is_some() {}
    }
}

async fn connection(
    mut socket: TcpStream,
    shared: &Mutex<Shared>,
    decide: &Mutex<Arc<ResponsePolicy>>,
) -> anyhow::Result<()> {
    let mut buffer = Vec::new();
    loop {
        let delivery = read(&mut socket, &mut buffer).await?;
        let (at, answer) = {
            let decide = decide.lock().clone();
            let mut shared = shared.lock();
            let at = shared.deliveries.len();
            let answer = decide(&delivery, at);
            shared.deliveries.push(delivery);
            (at, answer)
        };
        match answer {
            Answer::Accept => {
                socket.write_all(b"HTTP/1.1 204 No Content\r\n\r\n").await?;
                shared.lock().deliveries[at].accepted = true;
            }
            Answer::Json(body) => {
                let body = body.to_string();
                let response = format!("HTTP/1.1 200 OK\r\ncontent-length: {}\r\n\r\n{body}", body.len());
                socket.write_all(response.as_bytes()).await?;
                shared.lock().deliveries[at].accepted = true;
            }
            Answer::LateJson(time, status, body) => {
                tokio::time::sleep(time).await;
                let body = body.to_string();
                let response = format!("HTTP/1.1 {status} Late\r\ncontent-length: {}\r\n\r\n{body}", body.len());
                socket.write_all(response.as_bytes()).await?;
                shared.lock().deliveries[at].accepted = status == 200;
            }
            Answer::Status(status, lines) => {
                let head = format!("HTTP/1.1 {status} No\r\ncontent-length: 0\r\n{lines}\r\n");
                socket.write_all(head.as_bytes()).await?;
            }
            Answer::Reset => {
                socket.set_zero_linger()?;
                return Ok(());
            }
            Answer::Stall(time) => {
                tokio::time::sleep(time).await;
                return Ok(());
            }
        }
    }
}

/// Reads one request. Bytes after it stay in the buffer.
async fn read(socket: &mut TcpStream, buffer: &mut Vec<u8>) -> anyhow::Result<Delivery> {
    loop {
        if let Some(end) = buffer.windows(4).position(|window| window == b"\r\n\r\n") {
            let head = String::from_utf8(buffer[..end].to_vec())?;
            let field = |name: &str| {
                let lines = head.lines().filter_map(|line| line.split_once(':'));
                let mut found = lines.filter(|(key, _)| key.eq_ignore_ascii_case(name)).map(|(_, value)| value.trim());
                found.next().unwrap_or_default().to_owned()
            };
            let len: usize = field("content-length").parse().context("missing Content-Length")?;
            ensure!(len <= REQUEST_BYTES_MAX, "the request is too large");
            if buffer.len() >= end + 4 + len {
                let bytes = buffer[end + 4..end + 4 + len].to_vec();
                buffer.drain(..end + 4 + len);
                let text = String::from_utf8(bytes.clone()).unwrap_or_default();
                let body = serde_json::from_str(&text).unwrap_or_default();
                let path = head.split(' ').nth(1).unwrap_or_default().to_owned();
                let authorization = field("authorization");
                let lines = head.lines().skip(1).map(|line| line.split_once(':').map_or(line, |(name, _)| name));
                let headers = lines.map(str::to_ascii_lowercase).collect();
                let (id, timestamp, signature) =
                    (field("webhook-id"), field("webhook-timestamp"), field("webhook-signature"));
                let accepted = false;
                return Ok(Delivery {
                    path,
                    id,
                    timestamp,
                    signature,
                    headers,
                    authorization,
                    bytes,
                    text,
                    body,
                    accepted,
                });
            }
        }
        ensure!(buffer.len() <= REQUEST_BYTES_MAX, "the request is too large");
        ensure!(socket.read_buf(buffer).await? > 0, "the client disconnected");
    }
}
