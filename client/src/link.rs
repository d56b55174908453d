//! Exchanges text frames with one node, over a WebSocket or plain HTTP. Invariant: a WebSocket sends frames only after the subprotocol was agreed.

use std::time::Duration;

use futures_util::stream::{SplitSink, SplitStream};
use futures_util::{SinkExt, StreamExt};
use proto::client::limits::SUBPROTOCOL;
use tokio_tungstenite::WebSocketStream;
use tokio_tungstenite::tungstenite::client::IntoClientRequest;
use tokio_tungstenite::tungstenite::http::HeaderValue;
use tokio_tungstenite::tungstenite::protocol::Message;
use tokio_tungstenite::tungstenite::{Error, Utf8Bytes};

use super::handle::Via;
use super::http_link::HttpLink;
use super::socket::{self, Socket};

pub(super) enum Link {
    WebSocket(Box<WebSocket>),
    Http(Box<HttpLink>),
}

impl Link {
    /// Connects.
    /// # Errors
    /// The reason as text for the log. The caller tries the next node in any case.
    pub async fn open(addr: &str, via: Via, within: Duration) -> Result<Link, String> {
        let connecting = async {
            match via {
                Via::Ws => WebSocket::open(addr).await.map(|socket| Link::WebSocket(Box::new(socket))),
                Via::Sse | Via::Poll => HttpLink::open(addr, via).await.map(|link| Link::Http(Box::new(link))),
            }
        };
        tokio::time::timeout(within, connecting)
            .await
            .unwrap_or_else(|_| Err("the connection attempt timed out".to_owned()))
    }

    /// Writes frames and flushes once.
    pub async fn write(&mut self, frames: &mut Vec<String>) -> Result<(), String> {
        match self {
            Link::WebSocket(socket) => socket.write(frames).await,
            Link::Http(link) => link.write(frames).await,
        }
    }

    /// Reads the next text frame.
    /// # Cancel safety
    /// Can be dropped at any time without losing a frame.
    /// # Errors
    /// The connection is closed; the text says why.
    pub async fn read(&mut self) -> Result<Utf8Bytes, String> {
        match self {
            Link::WebSocket(socket) => socket.read().await,
            Link::Http(link) => link.read().await.map(Utf8Bytes::from),
        }
    }
}

pub(super) struct WebSocket {
    sink: SplitSink<WebSocketStream<Box<dyn Socket>>, Message>,
    stream: SplitStream<WebSocketStream<Box<dyn Socket>>>,
}

impl WebSocket {
    async fn open(addr: &str) -> Result<WebSocket, String> {
        let stream = socket::connect(addr).await.map_err(|error| error.to_string())?;
        let url = format!("ws://{addr}/v1/ws");
        let mut request = url.into_client_request().map_err(|error| error.to_string())?;
        request.headers_mut().insert("sec-websocket-protocol", HeaderValue::from_static(SUBPROTOCOL));
        let (socket, _) = tokio_tungstenite::client_async(request, stream).await.map_err(|error| error.to_string())?;
        let (sink, stream) = socket.split();
        Ok(WebSocket { sink, stream })
    }

    async fn write(&mut self, frames: &mut Vec<String>) -> Result<(), String> {
        for frame in frames.drain(..) {
            self.sink.feed(Message::text(frame)).await.map_err(|error| error.to_string())?;
        }
        self.sink.flush().await.map_err(|error| error.to_string())
    }

    async fn read(&mut self) -> Result<Utf8Bytes, String> {
        loop {
            match self.stream.next().await {
                Some(Ok(Message::Text(text))) => return Ok(text),
                Some(Ok(Message::Close(Some(close)))) => return Err(format!("closed with {}", close.code)),
                Some(Ok(Message::Close(None))) | None => return Err("closed".to_owned()),
                Some(Ok(_)) => {}
                Some(Err(Error::ConnectionClosed)) => return Err("closed".to_owned()),
                Some(Err(error)) => return Err(error.to_string()),
            }
        }
    }
}
