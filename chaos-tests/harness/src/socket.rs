//! A plain WebSocket to one node that never reconnects.
//! Invariant: callers get exactly what the node sent, including the close code.

use std::time::Duration;

use anyhow::{Context, bail};
use futures_util::{SinkExt, StreamExt};
use proto::client::limits::SUBPROTOCOL;
use proto::ids::SessionId;
use serde_json::{Value, json};
use tokio::net::TcpStream;
use tokio_tungstenite::WebSocketStream;
use tokio_tungstenite::tungstenite::client::IntoClientRequest;
use tokio_tungstenite::tungstenite::http::HeaderValue;
use tokio_tungstenite::tungstenite::protocol::Message;

const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);

/// The result of reading from the socket.
#[derive(Debug, Clone, PartialEq)]
pub enum Incoming {
    Frame(Value),
    /// The connection was closed, with the code if there was one.
    Closed(Option<u16>),
    /// Nothing arrived before the timeout.
    Nothing,
}

/// A WebSocket connection to a node.
pub struct Socket {
    stream: WebSocketStream<TcpStream>,
}

impl Socket {
    /// Connects and upgrades to a WebSocket.
    /// # Errors
    /// The connection fails, or the node refuses the upgrade.
    pub async fn open(addr: &str) -> anyhow::Result<Socket> {
        Socket::open_for(addr, None).await
    }

    /// Like `open`, but acts as a proxy that sends the client's address in `x-forwarded-for`.
    /// # Errors
    /// Same as `open`.
    pub async fn open_for(addr: &str, client: Option<&str>) -> anyhow::Result<Socket> {
        let headers: Vec<_> = client.map(|client| ("x-forwarded-for", client)).into_iter().collect();
        Socket::open_with(addr, &headers).await
    }

    /// Like `open`, with additional headers.
    /// # Errors
    /// Same as `open`.
    pub async fn open_with(addr: &str, headers: &[(&'static str, &str)]) -> anyhow::Result<Socket> {
        Socket::open_with_query(addr, "", headers).await
    }

    /// Like `open_with`, with a query that starts with `?`.
    /// # Errors
    /// Same as `open`.
    pub async fn open_with_query(addr: &str, query: &str, headers: &[(&'static str, &str)]) -> anyhow::Result<Socket> {
        let connecting = async {
            let stream = TcpStream::connect(addr).await?;
            stream.set_nodelay(true)?;
            let mut request = format!("ws://{addr}/v1/ws{query}").into_client_request()?;
            request.headers_mut().insert("sec-websocket-protocol", HeaderValue::from_static(SUBPROTOCOL));
            for (name, value) in headers {
                request.headers_mut().insert(*name, HeaderValue::from_str(value)?);
            }
            let (stream, _) = tokio_tungstenite::client_async(request, stream).await?;
            Ok(Socket { stream })
        };
        tokio::time::timeout(CONNECT_TIMEOUT, connecting).await.context("the WebSocket upgrade timed out")?
    }

    /// Connects and sends `hello`, with at most one session to resume.
    /// # Errors
    /// Same as `open`, or the node sends no welcome.
    pub async fn hello(addr: &str, token: &str, resume: Option<(SessionId, u64)>) -> anyhow::Result<Socket> {
        let mut socket = Socket::open(addr).await?;
        let resume = resume.map(|(session, seq)| json!({"session": session.to_string(), "seq": seq}));
        let resume: Vec<Value> = resume.into_iter().collect();
        let device = format!("bare-{}", std::process::id());
        socket.send(&json!({"id": 1, "hello": {"token": token, "device": device, "resume": resume}})).await?;
        match socket.next(CONNECT_TIMEOUT).await? {
            Incoming::Frame(frame) if !frame["welcome"].is_null() => Ok(socket),
            other => bail!("expected a welcome, got {other:?}"),
        }
    }

    /// The local port.
    /// # Errors
    /// The socket is broken.
    pub fn port(&self) -> anyhow::Result<u16> {
        Ok(self.stream.get_ref().local_addr()?.port())
    }

    /// # Errors
    /// The socket is broken.
    pub async fn send(&mut self, frame: &Value) -> anyhow::Result<()> {
        self.send_text(frame.to_string()).await
    }

    /// # Errors
    /// The socket is broken.
    pub async fn send_text(&mut self, text: String) -> anyhow::Result<()> {
        self.send_message(Message::text(text)).await
    }

    /// # Errors
    /// The socket is broken.
    pub async fn send_message(&mut self, message: Message) -> anyhow::Result<()> {
        Ok(self.stream.send(message).await?)
    }

    /// Writes raw bytes to the TCP stream, bypassing WebSocket framing.
    /// # Errors
    /// The socket is broken.
    pub async fn send_bytes(&mut self, bytes: &[u8]) -> anyhow::Result<()> {
        use tokio::io::AsyncWriteExt;
        self.stream.flush().await?;
        Ok(self.stream.get_mut().write_all(bytes).await?)
    }

    /// Returns the next frame or close, or `Nothing` after `within`.
    /// # Errors
    /// A frame is not JSON.
    pub async fn next(&mut self, within: Duration) -> anyhow::Result<Incoming> {
        let deadline = tokio::time::Instant::now() + within;
        loop {
            let Ok(message) = tokio::time::timeout_at(deadline, self.stream.next()).await else {
                return Ok(Incoming::Nothing);
            };
            match message {
                Some(Ok(Message::Text(text))) => return Ok(Incoming::Frame(serde_json::from_str(&text)?)),
                Some(Ok(Message::Close(close))) => return Ok(Incoming::Closed(close.map(|close| close.code.into()))),
                Some(Ok(_)) => {}
                None | Some(Err(_)) => return Ok(Incoming::Closed(None)),
            }
        }
    }

    /// Returns the next frame without parsing it, or `None` once the socket is closed.
    pub async fn next_text(&mut self) -> Option<impl std::ops::Deref<Target = str> + use<>> {
        loop {
            match self.stream.next().await?.ok()? {
                Message::Text(text) => return Some(text),
                Message::Close(_) => return None,
                _ => {}
            }
        }
    }

    /// Sends a request and waits for the response with the same ID. Pushes that arrive first are added to `pushes`.
    /// # Errors
    /// The wait times out, or the socket is closed.
    pub async fn ask(&mut self, frame: &Value, within: Duration, pushes: &mut Vec<Value>) -> anyhow::Result<Value> {
        self.send(frame).await?;
        loop {
            match self.next(within).await? {
                Incoming::Frame(answer) if answer["id"] == frame["id"] => return Ok(answer),
                Incoming::Frame(push) => pushes.push(push),
                other => bail!("expected a response to {frame}, got {other:?}"),
            }
        }
    }
}
