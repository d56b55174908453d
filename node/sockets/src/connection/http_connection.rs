//! Carries the frames of a socket over plain HTTP requests, for networks and browsers in which WebSockets fail.
//! Requests are handled as on a WebSocket; only the transport differs.
//! Invariant: while a connection lives, every frame reaches the client once and in order, however often a request is repeated.

use super::socket::Socket;
use crate::connection::requests;
use cluster::node::ClusterNode;
use parking_lot::Mutex;
use proto::client::limits::{FRAME_BYTES_MAX, HELLO_WITHIN, PING_EVERY, SILENT_PINGS_MAX};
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

/// How long a client without a hello has to fetch the error that says so.
const LAST_POLL_WITHIN: Duration = Duration::from_millis(500);

/// How frames reach the client.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Transport {
    /// In one response that does not end. The client counts as connected while it reads.
    Stream,
    /// In answers to polls. The client counts as connected while it polls.
    Polls,
}

/// The last answer to a poll, kept until the client confirms it.
#[derive(Default)]
struct LastPoll {
    number: u64,
    frames: Vec<String>,
    closed: Option<CloseCode>,
}

/// A socket whose frames go over HTTP.
pub struct HttpConnection {
    pub socket: Arc<Socket>,
    way: Transport,
    told: Mutex<LastPoll>,
    /// Counts the polls: a newer poll ends the one before it.
    turn: AtomicU64,
    polling: tokio::sync::Mutex<()>,
    heard: Mutex<Instant>,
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

/// A random name that nobody can guess. It starts with the id of the node that holds the connection.
/// # Errors
/// The system gives no random bytes.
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
    /// Opens a connection on a socket that the hub has admitted. It ends by itself when its client is silent.
    pub fn open(&self, name: String, socket: Arc<Socket>, way: Transport) -> Arc<HttpConnection> {
        let connection = Arc::new(HttpConnection {
            socket: socket.clone(),
            way,
            told: Mutex::default(),
            turn: AtomicU64::new(0),
            polling: tokio::sync::Mutex::default(),
            heard: Mutex::new(Instant::now()),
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

    /// Handles frames of a client, one per line. The client counts its requests from 1 in `number`; a repeated request is ignored.
    pub fn take(&self, name: &str, number: Option<u64>, frames: &[u8]) -> ReceiveOutcome {
        let Some(connection) = self.get(name) else { return ReceiveOutcome::Unknown };
        *connection.heard.lock() = Instant::now();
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

    /// The frames after answer `after`, as JSON. Waits up to `within` for the first frame, and then answers without any.
    /// `None`: the connection does not exist here.
    pub async fn poll(&self, name: &str, after: u64, within: Duration) -> Option<String> {
        let connection = self.get(name).filter(|connection| connection.way == Transport::Polls)?;
        *connection.heard.lock() = Instant::now();
        let turn = connection.turn.fetch_add(1, Ordering::AcqRel) + 1;
        connection.socket.waker.wake();
        let _only = connection.polling.lock().await;
        let answer = std::future::poll_fn(|task| {
            connection.socket.waker.register(task.waker());
            if connection.turn.load(Ordering::Acquire) != turn {
                return Poll::Ready(None);
            }
            connection.next(after).map_or(Poll::Pending, |answer| Poll::Ready(Some(answer)))
        });
        let answer = tokio::time::timeout(within, answer).await.ok().flatten();
        *connection.heard.lock() = Instant::now();
        let (text, is_over) = answer.unwrap_or_else(|| (empty_poll(after), false));
        if is_over {
            self.close(name);
        }
        Some(text)
    }
}

/// An answer to a poll without frames.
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

    /// The answer after `after`, and whether the connection ends with it. `None`: there is nothing to send yet.
    fn next(&self, after: u64) -> Option<(String, bool)> {
        let mut told = self.told.lock();
        if after >= told.number {
            let (frames, closed) = self.part();
            if frames.is_empty() && closed.is_none() {
                return None;
            }
            *told = LastPoll { number: told.number + 1, frames, closed };
        }
        let (next, frames) = (told.number, told.frames.join(","));
        Some(match told.closed {
            Some(code) => (format!("{{\"next\":{next},\"frames\":[{frames}],\"closed\":{}}}", code.number()), true),
            None => (format!("{{\"next\":{next},\"frames\":[{frames}]}}"), false),
        })
    }
}

/// Ends a connection whose client says no hello or has gone silent.
async fn supervise(name: String, connection: Weak<HttpConnection>) {
    tokio::time::sleep(HELLO_WITHIN).await;
    if let Some(connection) = connection.upgrade()
        && !connection.socket.with(|state| state.hello_said)
    {
        connection
            .socket
            .error(None, ErrorInfo::new(ErrorCode::HelloTimeout, "no hello frame was received within 5 seconds"));
        tokio::time::sleep(LAST_POLL_WITHIN).await;
        return connection.socket.hub.http_connections.close(&name);
    }
    loop {
        tokio::time::sleep(PING_EVERY).await;
        let Some(connection) = connection.upgrade() else { return };
        // A client that reads its stream is connected. One that does not read loses its TCP connection, and the stream ends with it.
        let is_silent = connection.heard.lock().elapsed() > PING_EVERY * SILENT_PINGS_MAX;
        // A client that still polls has got the close code by now.
        let is_over = connection.socket.with(|state| state.close.is_some());
        if connection.way == Transport::Polls && (is_silent || is_over) {
            return connection.socket.hub.http_connections.close(&name);
        }
    }
}
