//! Clients for the HTTPS listener. Invariant: they verify the certificate, and each one uses a single connection.

use std::sync::Arc;

use anyhow::{Context, bail, ensure};
use bytes::Bytes;
use futures_util::{SinkExt, StreamExt};
use harness::cluster::SITE;
use http_body_util::{BodyExt, Full};
use hyper::body::Incoming;
use hyper::client::conn::{http1, http2};
use hyper::{Request, Response};
use hyper_util::rt::{TokioExecutor, TokioIo};
use proto::client::limits::SUBPROTOCOL;
use serde_json::{Value, json};
use tokio::net::TcpStream;
use tokio::task::JoinSet;
use tokio::time::timeout;
use tokio_rustls::TlsConnector;
use tokio_rustls::client::TlsStream;
use tokio_rustls::rustls::crypto::CryptoProvider;
use tokio_rustls::rustls::crypto::ring::default_provider;
use tokio_rustls::rustls::pki_types::CertificateDer;
use tokio_rustls::rustls::pki_types::pem::PemObject;
use tokio_rustls::rustls::{ALL_VERSIONS, ClientConfig, RootCertStore, SupportedProtocolVersion};
use tokio_tungstenite::WebSocketStream;
use tokio_tungstenite::tungstenite::Message;
use tokio_tungstenite::tungstenite::client::IntoClientRequest;

use super::{DOMAIN, TIMEOUT};

/// A node's HTTPS listener, and the root certificate to trust.
pub struct Server {
    pub address: String,
    pub versions: Vec<&'static SupportedProtocolVersion>,
    pub provider: CryptoProvider,
    roots: RootCertStore,
}

impl Server {
    pub fn new(address: String, root: &str) -> anyhow::Result<Server> {
        let mut roots = RootCertStore::empty();
        roots.add(CertificateDer::from_pem_slice(root.as_bytes())?)?;
        Ok(Server { address, versions: ALL_VERSIONS.to_vec(), provider: default_provider(), roots })
    }

    pub async fn connect(&self, protocol: &str) -> anyhow::Result<TlsStream<TcpStream>> {
        let mut config = ClientConfig::builder_with_provider(Arc::new(self.provider.clone()))
            .with_protocol_versions(&self.versions)?
            .with_root_certificates(self.roots.clone())
            .with_no_client_auth();
        config.alpn_protocols = vec![protocol.into()];
        let tcp = TcpStream::connect(&self.address).await?;
        tcp.set_nodelay(true)?;
        let stream = timeout(TIMEOUT, TlsConnector::from(Arc::new(config)).connect(DOMAIN.try_into()?, tcp)).await??;
        ensure!(stream.get_ref().1.alpn_protocol() == Some(protocol.as_bytes()), "the node did not choose {protocol}");
        Ok(stream)
    }

    /// The certificate that a new connection gets, as DER.
    pub async fn certificate(&self) -> anyhow::Result<Vec<u8>> {
        let stream = self.connect("h2").await?;
        Ok(stream.get_ref().1.peer_certificates().and_then(<[_]>::first).context("no certificate")?.to_vec())
    }

    pub async fn http1(&self) -> anyhow::Result<Client> {
        let (sender, connection) = http1::handshake(TokioIo::new(self.connect("http/1.1").await?)).await?;
        Ok(Client::new(Sender::Http1(sender), connection))
    }

    pub async fn http2(&self) -> anyhow::Result<Client> {
        let stream = TokioIo::new(self.connect("h2").await?);
        let (sender, connection) = http2::handshake(TokioExecutor::new(), stream).await?;
        Ok(Client::new(Sender::Http2(sender), connection))
    }

    /// Creates a visitor, opens a WebSocket for them and sends the hello.
    pub async fn visitor(&self) -> anyhow::Result<Visitor> {
        let created = self.http1().await?.create_visitor().await?;
        let mut request = format!("wss://{DOMAIN}/v1/ws").into_client_request()?;
        request.headers_mut().insert("sec-websocket-protocol", SUBPROTOCOL.parse()?);
        let (socket, _) = tokio_tungstenite::client_async(request, self.connect("http/1.1").await?).await?;
        let mut visitor = Visitor { socket, session: created["session"].clone(), requests: 0 };
        let welcome = visitor.ask("hello", json!({"token": created["token"], "device": "d"})).await?;
        ensure!(!welcome["welcome"].is_null(), "{welcome}");
        Ok(visitor)
    }
}

enum Sender {
    Http1(http1::SendRequest<Full<Bytes>>),
    Http2(http2::SendRequest<Full<Bytes>>),
}

/// One HTTP connection. It closes when this is dropped.
pub struct Client {
    sender: Sender,
    _connection: JoinSet<hyper::Result<()>>,
}

impl Client {
    fn new(sender: Sender, connection: impl Future<Output = hyper::Result<()>> + Send + 'static) -> Client {
        let mut tasks = JoinSet::new();
        tasks.spawn(connection);
        Client { sender, _connection: tasks }
    }

    /// Sends a request, and returns as soon as the response has begun.
    pub async fn open(
        &mut self,
        (method, path): (&str, &str),
        headers: &[(&str, &str)],
        body: &[u8],
    ) -> anyhow::Result<Response<Incoming>> {
        let request =
            headers.iter().fold(Request::builder().method(method), |to, (name, value)| to.header(*name, *value));
        let body = Full::new(Bytes::copy_from_slice(body));
        match &mut self.sender {
            Sender::Http1(sender) => {
                sender.ready().await?;
                Ok(timeout(TIMEOUT, sender.send_request(request.uri(path).header("host", DOMAIN).body(body)?))
                    .await??)
            }
            Sender::Http2(sender) => {
                let request = request.uri(format!("https://{DOMAIN}{path}")).body(body)?;
                Ok(timeout(TIMEOUT, sender.send_request(request)).await??)
            }
        }
    }

    /// Sends a request and reads the whole response.
    pub async fn request(
        &mut self,
        target: (&str, &str),
        headers: &[(&str, &str)],
        body: &[u8],
    ) -> anyhow::Result<Response<Bytes>> {
        let (head, body) = self.open(target, headers, body).await?.into_parts();
        Ok(Response::from_parts(head, timeout(TIMEOUT, body.collect()).await??.to_bytes()))
    }

    pub async fn get(&mut self, path: &str) -> anyhow::Result<Response<Bytes>> {
        self.request(("GET", path), &[], b"").await
    }

    pub async fn create_visitor(&mut self) -> anyhow::Result<Value> {
        let response = self.request(("POST", &format!("/v1/sites/{SITE}/visitors")), &[], b"").await?;
        ensure!(response.status() == 200, "{response:?}");
        Ok(serde_json::from_slice(response.body())?)
    }
}

/// A visitor with a WebSocket that never reconnects.
pub struct Visitor {
    socket: WebSocketStream<TlsStream<TcpStream>>,
    session: Value,
    requests: u64,
}

impl Visitor {
    /// Sends a message and waits for its ack.
    pub async fn send_text(&mut self, text: &str) -> anyhow::Result<()> {
        let send = json!({"session": self.session, "cid": format!("c{}", self.requests), "text": text});
        let response = self.ask("send", send).await?;
        ensure!(response["ack"]["seq"].is_u64(), "{response}");
        Ok(())
    }

    pub async fn history(&mut self) -> anyhow::Result<Value> {
        self.ask("history", json!({"session": self.session})).await
    }

    async fn ask(&mut self, verb: &str, body: Value) -> anyhow::Result<Value> {
        self.requests += 1;
        self.socket.send(Message::text(json!({"id": self.requests, verb: body}).to_string())).await?;
        loop {
            match timeout(TIMEOUT, self.socket.next()).await?.context("the socket was closed")?? {
                Message::Text(text) => {
                    let frame: Value = serde_json::from_str(&text)?;
                    if frame["id"] == self.requests {
                        return Ok(frame);
                    }
                }
                Message::Close(close) => bail!("the socket was closed: {close:?}"),
                _ => {}
            }
        }
    }
}
