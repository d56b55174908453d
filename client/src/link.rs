//! Exchanges frames with one node, over a WebSocket or HTTP requests.
//! Invariant: a WebSocket sends frames only after the subprotocol was agreed.

use std::time::Duration;

use futures_util::stream::{SplitSink, SplitStream};
use futures_util::{SinkExt, StreamExt};
use proto::client::limits::{SUBPROTOCOL, SUBPROTOCOL_PROTOBUF};
use proto::client::{Encoded, Format};
use tokio_tungstenite::WebSocketStream;
use tokio_tungstenite::tungstenite::client::IntoClientRequest;
use tokio_tungstenite::tungstenite::http::HeaderValue;
use tokio_tungstenite::tungstenite::protocol::Message;
use tokio_tungstenite::tungstenite::{Bytes, Error};

use super::address::Address;
use super::connector::{Connector, certificate_error};
use super::handle::Via;
use super::http_link::HttpLink;
use super::socket::{self, Socket};

/// The start of a compressed frame. Source: RFC 8878, section 3.1.1.
const ZSTD_MAGIC: [u8; 4] = [0x28, 0xb5, 0x2f, 0xfd];
/// The size limit of a decompressed frame. It is far above the size of the largest history page.
const DECOMPRESSED_BYTES_MAX: u64 = 4 << 20;

pub(super) enum Link {
    WebSocket(Box<WebSocket>),
    Http(Box<HttpLink>),
}

/// Why a link could not be opened, as text for the application.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum OpenError {
    /// Try again, or use another node.
    Temporary(String),
    /// Use another node, because this one's certificate was rejected.
    Certificate(String),
}

impl OpenError {
    pub fn new(address: &Address, error: impl std::error::Error + 'static) -> OpenError {
        certificate_error(address, &error).map_or_else(|| error.to_string().into(), OpenError::Certificate)
    }
}

impl From<String> for OpenError {
    fn from(reason: String) -> OpenError {
        OpenError::Temporary(reason)
    }
}

impl Link {
    /// Connects to the node at `address`, using the transport `via`.
    pub async fn open(connector: &Connector, address: &Address, via: Via, within: Duration) -> Result<Link, OpenError> {
        let connecting = async {
            match via {
                Via::Ws | Via::Protobuf => {
                    WebSocket::open(connector, address, via).await.map(|socket| Link::WebSocket(Box::new(socket)))
                }
                Via::Sse | Via::Poll => {
                    HttpLink::open(connector, address, via).await.map(|link| Link::Http(Box::new(link)))
                }
            }
        };
        tokio::time::timeout(within, connecting)
            .await
            .unwrap_or_else(|_| Err("the connection attempt timed out".to_owned().into()))
    }

    /// The format that the node agreed to.
    pub fn format(&self) -> Format {
        match self {
            Link::WebSocket(socket) => socket.format,
            Link::Http(_) => Format::Json,
        }
    }

    /// Writes frames and flushes once.
    pub async fn write(&mut self, frames: &mut Vec<Encoded>) -> Result<(), String> {
        match self {
            Link::WebSocket(socket) => socket.write(frames).await,
            Link::Http(link) => link.write(frames).await,
        }
    }

    /// Reads the next frame.
    /// # Cancel safety
    /// Can be dropped at any time without losing a frame.
    /// # Errors
    /// The connection is closed; the text says why.
    pub async fn read(&mut self) -> Result<Bytes, String> {
        match self {
            Link::WebSocket(socket) => socket.read().await,
            Link::Http(link) => link.read().await.map(Bytes::from),
        }
    }
}

pub(super) struct WebSocket {
    format: Format,
    sink: SplitSink<WebSocketStream<Box<dyn Socket>>, Message>,
    stream: SplitStream<WebSocketStream<Box<dyn Socket>>>,
}

impl WebSocket {
    async fn open(connector: &Connector, address: &Address, via: Via) -> Result<WebSocket, OpenError> {
        let stream = socket::connect(connector, address).await.map_err(|error| OpenError::new(address, error))?;
        let (query, subprotocol, format) = match via {
            Via::Protobuf => ("?compress=zstd", SUBPROTOCOL_PROTOBUF, Format::Protobuf),
            _ => ("", SUBPROTOCOL, Format::Json),
        };
        let url = address.websocket_url() + query;
        let mut request = url.into_client_request().map_err(|error| error.to_string())?;
        request.headers_mut().insert("sec-websocket-protocol", HeaderValue::from_static(subprotocol));
        // The default of 128 KiB adds up in a program with thousands of clients.
        let config = tokio_tungstenite::tungstenite::protocol::WebSocketConfig::default().read_buffer_size(8 << 10);
        // The handshake fails unless the node agrees to the subprotocol.
        let (socket, _) = tokio_tungstenite::client_async_with_config(request, stream, Some(config))
            .await
            .map_err(|error| error.to_string())?;
        let (sink, stream) = socket.split();
        Ok(WebSocket { format, sink, stream })
    }

    async fn write(&mut self, frames: &mut Vec<Encoded>) -> Result<(), String> {
        for frame in frames.drain(..) {
            let message = match frame {
                Encoded::Text(text) => Message::text(text),
                Encoded::Binary(bytes) => Message::binary(bytes),
            };
            self.sink.feed(message).await.map_err(|error| error.to_string())?;
        }
        self.sink.flush().await.map_err(|error| error.to_string())
    }

    async fn read(&mut self) -> Result<Bytes, String> {
        loop {
            match self.stream.next().await {
                Some(Ok(Message::Text(text))) => return Ok(text.into()),
                Some(Ok(Message::Binary(bytes))) if bytes.starts_with(&ZSTD_MAGIC) => return decompress(&bytes),
                Some(Ok(Message::Binary(bytes))) => return Ok(bytes),
                Some(Ok(Message::Close(Some(close)))) => return Err(format!("closed with {}", close.code)),
                Some(Ok(Message::Close(None))) | None => return Err("closed".to_owned()),
                Some(Ok(_)) => {}
                Some(Err(Error::ConnectionClosed)) => return Err("closed".to_owned()),
                Some(Err(error)) => return Err(error.to_string()),
            }
        }
    }
}

fn decompress(compressed: &[u8]) -> Result<Bytes, String> {
    let len = zstd_safe::get_frame_content_size(compressed).ok().flatten().filter(|len| *len <= DECOMPRESSED_BYTES_MAX);
    let mut decompressed = vec![0; len.ok_or("a compressed frame has an invalid size")? as usize];
    zstd_safe::decompress(&mut decompressed[..], compressed).map_err(|_| "a compressed frame is corrupt")?;
    Ok(decompressed.into())
}
