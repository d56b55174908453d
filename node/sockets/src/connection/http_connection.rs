//! Carries the frames of a socket over plain HTTP requests, for networks and browsers in which WebSockets fail.
//! Requests are handled as on a WebSocket; only the transport differs.
//! Invariant: while a connection lives, every frame reaches the client once and in order, however often a request is
//! repeated.

use super::socket::Socket;
use crate::connection::requests;
use cluster::node::ClusterNode;
use node_base::supervisor::next_turn;
use parking_lot::Mutex;
use proto::client::limits::{FRAME_BYTES_MAX, HELLO_TIMEOUT, MISSED_PINGS_MAX, PING_INTERVAL};
use proto::client::{CloseCode, ErrorCode, ErrorInfo};
use proto::ids::NodeId;
use serde::{Deserialize, Serialize};
use std::collections::HashMap;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Weak};
use std::task::Poll;
use std::time::{Duration, Instant};

/// Frames are sent in parts of about this many bytes.
const PART_BYTES: usize = 32 << 10;

/// How long a client that sent no hello has to fetch the timeout error.
const LAST_POLL_TIMEOUT: Duration = Duration::from_millis(500);

/// How frames reach the client.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Transport {
    /// In one streaming response. The client counts as connected while it reads.
    Stream,
    /// In responses to polls. The client counts as connected while it polls.
    Polls,
}

/// The last poll response, kept until the client confirms it.
#[derive(Default)]
struct LastPoll {
    number: u64,
    frames: Vec<String>,
    closed: Option<CloseCode>,
}

/// A socket whose frames are sent over HTTP.
pub struct HttpConnection {
    pub socket: Arc<Socket>,
    transport: Transport,
    last_poll: Mutex<LastPoll>,
    /// Counts the polls: a new poll ends the previous one.
    turn: AtomicU64,
    polling: tokio::sync::Mutex<()>,
    last_seen: Mutex<Instant>,
    /// The number of the client's last request with frames, if the client numbers them.
    taken: Mutex<u64>,
}

/// What happened to the frames of a client's request.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum ReceiveOutcome {
    Done,
    /// An earlier request is missing.
    Gap {
        expected: u64,
    },
    /// The connection has ended or never existed here.
    Unknown,
}

/// The HTTP connections of this node, by name.
#[derive(Default)]
pub struct HttpConnections(Mutex<HashMap<String, Arc<HttpConnection>>>);

/// Generates an unguessable name. It starts with the ID of the node that holds the connection.
/// # Errors
/// The system cannot generate random bytes.
pub fn new_name(node: &ClusterNode) -> Result<String, getrandom::Error> {
    let mut bytes = [0; 16];
    getrandom::fill(&mut bytes)?;
    Ok(format!("{}-{}", node.me, hex::encode(bytes)))
}

/// The node that holds the connection of this name.
pub fn node_of(name: &str) -> Option<NodeId> {
    name.split_once('-')?.0.parse().ok()
}

impl HttpConnections {
    /// Opens a connection on a socket that the hub has admitted. It closes automatically when its client goes silent.
    pub fn open(&self, name: String, socket: Arc<Socket>, transport: Transport) -> Arc<HttpConnection> {
        let connection = Arc::new(HttpConnection {
            socket: socket.clone(),
            transport,
            last_poll: Mutex::default(),
            turn: AtomicU64::new(0),
            polling: tokio::sync::Mutex::default(),
            last_seen: Mutex::new(Instant::now()),
            taken: Mutex::default(),
        });
        self.0.lock().insert(name.clone(), connection.clone());
        socket.hub.spawn(supervise(name, Arc::downgrade(&connection)));
        connection
    }

    /// Closes a connection; does nothing if it is closed already.
    pub fn close(&self, name: &str) {
        let removed = self.0.lock().remove(name);
        if let Some(connection) = removed {
            connection.socket.hub.closed(&connection.socket);
        }
    }

    fn get(&self, name: &str) -> Option<Arc<HttpConnection>> {
        self.0.lock().get(name).cloned()
    }

    /// Handles a client's frames, one per line. The client numbers its requests from 1, and a repeated `number` is
    /// ignored.
    pub fn take(&self, name: &str, number: Option<u64>, frames: &[u8]) -> ReceiveOutcome {
        let Some(connection) = self.get(name) else { return ReceiveOutcome::Unknown };
        *connection.last_seen.lock() = Instant::now();
        // Held until all frames are handled, so that the next request waits.
        let mut taken = connection.taken.lock();
        match number {
            Some(number) if number <= *taken => return ReceiveOutcome::Done,
            Some(number) if number > *taken + 1 => return ReceiveOutcome::Gap { expected: *taken + 1 },
            Some(number) => *taken = number,
            None => {}
        }
        for frame in frames.split(|byte| *byte == b'\n').filter(|frame| !frame.trim_ascii().is_empty()) {
            if connection.socket.with(|state| state.close.is_some()) {
                break;
            }
            if frame.len() > FRAME_BYTES_MAX {
                connection.socket.frame_too_large();
                break;
            }
            requests::take(&connection.socket, frame, Instant::now());
        }
        ReceiveOutcome::Done
    }

    /// Returns the frames after response number `after`, as JSON. If no frame arrives before the timeout `within`, the
    /// response is empty. Returns `None` if the connection does not exist on this node.
    pub async fn poll(&self, name: &str, after: u64, within: Duration) -> Option<String> {
        let connection = self.get(name).filter(|connection| connection.transport == Transport::Polls)?;
        *connection.last_seen.lock() = Instant::now();
        let turn = connection.turn.fetch_add(1, Ordering::AcqRel) + 1;
        connection.socket.waker.wake();
        let _poll_guard = connection.polling.lock().await;
        let response = std::future::poll_fn(|task| {
            connection.socket.waker.register(task.waker());
            if connection.turn.load(Ordering::Acquire) != turn {
                return Poll::Ready(None);
            }
            connection.next(after).map_or(Poll::Pending, |response| Poll::Ready(Some(response)))
        });
        let response = tokio::time::timeout(within, response).await.ok().flatten();
        *connection.last_seen.lock() = Instant::now();
        let (text, is_over) = response.unwrap_or_else(|| (empty_poll(after), false));
        if is_over {
            self.close(name);
        }
        Some(text)
    }
}

/// A poll response without frames.
fn empty_poll(after: u64) -> String {
    format!("{{\"next\":{after},\"frames\":[]}}")
}

impl HttpConnection {
    /// The next frames, about `PART_BYTES` bytes of them, and the close code if the connection ends after them.
    pub fn part(&self) -> (Vec<String>, Option<CloseCode>) {
        self.socket.with(|state| {
            let (mut frames, mut bytes) = (Vec::new(), 0);
            while bytes < PART_BYTES
                && let Some(frame) = state.frames.pop()
            {
                bytes += frame.len();
                frames.push(frame);
            }
            let code = state.close.filter(|_| state.frames.is_empty() && !state.closed);
            state.closed |= code.is_some();
            (frames, code)
        })
    }

    /// Returns the response after number `after`, and whether it ends the connection. Returns `None` if there is
    /// nothing to send yet.
    fn next(&self, after: u64) -> Option<(String, bool)> {
        let mut last_poll = self.last_poll.lock();
        if after >= last_poll.number {
            let (frames, closed) = self.part();
            if frames.is_empty() && closed.is_none() {
                return None;
            }
            *last_poll = LastPoll { number: last_poll.number + 1, frames, closed };
        }
        let (next, frames) = (last_poll.number, last_poll.frames.join(","));
        Some(match last_poll.closed {
            Some(code) => (format!("{{\"next\":{next},\"frames\":[{frames}],\"closed\":{}}}", code.number()), true),
            None => (format!("{{\"next\":{next},\"frames\":[{frames}]}}"), false),
        })
    }
}

/// Closes a connection whose client sends no hello or has gone silent.
async fn supervise(name: String, connection: Weak<HttpConnection>) {
    tokio::time::sleep(HELLO_TIMEOUT).await;
    if let Some(connection) = connection.upgrade()
        && !connection.socket.with(|state| state.hello_received)
    {
        connection
            .socket
            .error(None, ErrorInfo::new(ErrorCode::HelloTimeout, "no hello frame was received within 5 seconds"));
        tokio::time::sleep(LAST_POLL_TIMEOUT).await;
        return connection.socket.hub.http_connections.close(&name);
    }
    while let Some(connection) = next_turn(&connection, PING_INTERVAL).await {
        // A client that reads its stream is connected. One that does not read loses its TCP connection, and the stream
        // ends with it.
        let is_silent = connection.last_seen.lock().elapsed() > PING_INTERVAL * MISSED_PINGS_MAX;
        // A client that is still polling has received the close code by this point.
        let is_over = connection.socket.with(|state| state.close.is_some());
        if connection.transport == Transport::Polls && (is_silent || is_over) {
            return connection.socket.hub.http_connections.close(&name);
        }
    }
}
