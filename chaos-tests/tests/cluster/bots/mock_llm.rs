//! An LLM service that follows a script and records its requests.

use super::*;
use parking_lot::Mutex;
use std::net::SocketAddr;
use std::sync::Arc;
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::watch;
use tokio::task::JoinSet;

/// One part of a response. The connection is closed after the last part.
#[derive(Clone)]
pub enum Part {
    /// Sends the status line and the headers.
    Status(u16),
    Bytes(Vec<u8>),
    /// Sends nothing until [`MockLlm::release`] is called or the node disconnects.
    Stall,
    /// Sends the bytes for 0, 1, 2 and so on, until the node disconnects.
    Endless(fn(usize) -> Vec<u8>),
}

#[derive(Debug, Clone)]
pub struct Request {
    /// The request line and the headers.
    pub head: String,
    pub body: Value,
    /// Whether the node disconnected while the response was stalled.
    pub is_cancelled: bool,
}

#[derive(Default)]
struct Shared {
    script: Mutex<Vec<Part>>,
    /// Longer requests are refused as too large for the model's context.
    request_bytes_max: Mutex<Option<usize>>,
    requests: Mutex<Vec<Request>>,
    releases: watch::Sender<()>,
}

/// The server. It stops when it is dropped.
pub struct MockLlm {
    address: SocketAddr,
    shared: Arc<Shared>,
    _tasks: JoinSet<()>,
}

impl MockLlm {
    pub async fn start() -> anyhow::Result<MockLlm> {
        let listener = TcpListener::bind("127.0.0.1:0").await?;
        let (address, shared, mut tasks) = (listener.local_addr()?, Arc::<Shared>::default(), JoinSet::new());
        tasks.spawn(serve(listener, shared.clone()));
        Ok(MockLlm { address, shared, _tasks: tasks })
    }

    pub fn url(&self) -> String {
        format!("http://{}", self.address)
    }

    /// Sets the response to all further requests.
    pub fn respond(&self, script: impl Into<Vec<Part>>) {
        *self.shared.script.lock() = script.into();
    }

    pub fn limit_context(&self, request_bytes_max: usize) {
        *self.shared.request_bytes_max.lock() = Some(request_bytes_max);
    }

    /// Responds with a complete stream.
    pub fn stream(&self, body: Vec<u8>) {
        self.respond([Part::Status(200), Part::Bytes(body)]);
    }

    /// Responds with an answer in the OpenAI format.
    pub fn answer(&self, sources: &[&str], text: &str) {
        self.stream(testing::openai(&testing::split(&testing::answer_json("answer", sources, text), 7)));
    }

    /// Responds with [`LLM_ANSWER`], and stalls after each of its first two parts.
    pub fn answer_slowly(&self) -> anyhow::Result<()> {
        let output = testing::answer_json("answer", &[HANDBOOK], LLM_ANSWER);
        let (start, rest) = output.split_at(output.find("**").context("no bold text")?);
        let (middle, end) = rest.split_at(rest.find("gentle").context("no last sentence")?);
        let [start, middle] = [start, middle].map(|text| Part::Bytes(testing::openai_chunk(text)));
        self.respond([
            Part::Status(200),
            start,
            Part::Stall,
            middle,
            Part::Stall,
            Part::Bytes(testing::openai(&[end])),
        ]);
        Ok(())
    }

    /// Lets the responses that have begun continue past their current or next stall.
    pub fn release(&self) {
        self.shared.releases.send_replace(());
    }

    pub fn requests(&self) -> Vec<Request> {
        self.shared.requests.lock().clone()
    }

    pub fn last_request(&self) -> anyhow::Result<Request> {
        self.requests().pop().context("the LLM has received no request")
    }

    /// Waits for a request that contains `text`.
    pub async fn wait_for_request(&self, text: &str) -> anyhow::Result<Request> {
        wait::until(&format!("an LLM request with {text:?}"), DEFAULT_TIMEOUT, async || self.find(text)).await
    }

    /// Waits until the node has cancelled the first request that contains `text`.
    pub async fn wait_for_cancellation(&self, text: &str) -> anyhow::Result<()> {
        let what = format!("the LLM request with {text:?} is cancelled");
        wait::until(&what, DEFAULT_TIMEOUT, async || self.find(text)?.is_cancelled.then_some(())).await
    }

    fn find(&self, text: &str) -> Option<Request> {
        self.requests().into_iter().find(|request| request.contains(text))
    }
}

impl Request {
    pub fn contains(&self, text: &str) -> bool {
        self.body.to_string().contains(text)
    }
}

async fn serve(listener: TcpListener, shared: Arc<Shared>) {
    let mut connections = JoinSet::new();
    while let Ok((socket, _)) = listener.accept().await {
        let shared = shared.clone();
        // An error means that the node has disconnected.
        connections.spawn(async move { drop(respond(BufReader::new(socket), &shared).await) });
    }
}

async fn respond(mut socket: BufReader<TcpStream>, shared: &Shared) -> anyhow::Result<()> {
    let mut head = String::new();
    while !head.ends_with("\r\n\r\n") {
        ensure!(socket.read_line(&mut head).await? > 0, "the request is incomplete");
    }
    let mut body = vec![0; harness::http::header(&head, "content-length").unwrap_or("0").parse()?];
    socket.read_exact(&mut body).await?;
    let mut script = shared.script.lock().clone();
    if shared.request_bytes_max.lock().is_some_and(|max| body.len() > max) {
        script = vec![Part::Status(400), Part::Bytes(br#"{"error": {"code": "context_length_exceeded"}}"#.to_vec())];
    }
    let mut releases = shared.releases.subscribe();
    let index = {
        let mut requests = shared.requests.lock();
        requests.push(Request { head, body: serde_json::from_slice(&body).unwrap_or_default(), is_cancelled: false });
        requests.len() - 1
    };
    for part in script {
        match part {
            Part::Status(status) => {
                let head =
                    format!("HTTP/1.1 {status} Mock\r\ncontent-type: text/event-stream\r\nconnection: close\r\n\r\n");
                socket.write_all(head.as_bytes()).await?;
            }
            Part::Bytes(bytes) => socket.write_all(&bytes).await?,
            Part::Stall => tokio::select! {
                _ = releases.changed() => {}
                _ = socket.read_u8() => {
                    shared.requests.lock()[index].is_cancelled = true;
                    return Ok(());
                }
            },
            Part::Endless(bytes) => {
                for number in 0..usize::MAX {
                    socket.write_all(&bytes(number)).await?;
                }
            }
        }
    }
    Ok(())
}
