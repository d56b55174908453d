//! Sends HTTPS requests through the operator's proxy to an address that this node has checked.
//! Invariant: the proxy gets only the IP address, so it cannot resolve the name to another one. The name is used for
//! TLS and the `Host` header. reqwest cannot separate the two.

use super::{Allowed, EGRESS_TIMEOUT, IDLE_MAX, NOT_ALLOWED, NOT_RESOLVED, PROXY_CONNECT_TIMEOUT};
use super::{TIMED_OUT, USER_AGENT, innermost_reason, reason};
use crate::isolation;
use bytes::Bytes;
use futures_util::future::BoxFuture;
use hyper::Uri;
use hyper::body::{Frame, Incoming};
use hyper::header::{self, HeaderValue};
use hyper_rustls::{HttpsConnector, MaybeHttpsStream};
use hyper_util::client::legacy::Client;
use hyper_util::client::legacy::connect::HttpConnector;
use hyper_util::client::legacy::connect::proxy::Tunnel;
use hyper_util::client::proxy::matcher::Matcher;
use hyper_util::rt::{TokioExecutor, TokioIo, TokioTimer};
use reqwest::{Body, Url};
use rustls::ClientConfig;
use rustls::pki_types::ServerName;
use std::io;
use std::net::{IpAddr, SocketAddr};
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use tokio::net::TcpStream;
use tokio::time::{Instant, Sleep, sleep_until, timeout, timeout_at};
use tokio_rustls::TlsConnector;
use tower_service::Service;

/// Returns the addresses of a name, or none if it cannot be resolved.
pub(super) type Lookup = fn(String) -> BoxFuture<'static, Vec<IpAddr>>;

/// A connection to the proxy, which may use TLS itself.
type ProxyStream = MaybeHttpsStream<TokioIo<TcpStream>>;

/// An HTTPS client that keeps its tunnels open for later requests.
pub(super) struct TunnelClient(Client<Connector, Body>);

impl TunnelClient {
    pub(super) fn new(proxy: &Url, allowed: Arc<Allowed>, tls: ClientConfig, lookup: Lookup) -> Result<Self, String> {
        // The matcher turns the URL's user name and password into a header. It matches every host.
        let matcher = Matcher::builder().all(proxy.as_str()).build();
        let proxy = matcher.intercept(&Uri::from_static("https://any.invalid/")).ok_or("the proxy's URL is invalid")?;
        let (mut tcp, tls) = (HttpConnector::new(), Arc::new(tls));
        tcp.enforce_http(false);
        tcp.set_nodelay(true);
        let mut tunnel = Tunnel::new(proxy.uri().clone(), HttpsConnector::from((tcp, tls.clone())));
        if let Some(credentials) = proxy.basic_auth() {
            tunnel = tunnel.with_auth(credentials.clone());
        }
        let mut builder = Client::builder(TokioExecutor::new());
        builder.pool_timer(TokioTimer::new()).pool_max_idle_per_host(IDLE_MAX);
        Ok(TunnelClient(builder.build(Connector { tunnel, allowed, tls, lookup })))
    }

    /// Sends a request to an `https` URL with a host name. The request's timeout also covers the response's body.
    pub(super) async fn execute(&self, mut request: reqwest::Request) -> Result<reqwest::Response, String> {
        let deadline = Instant::now() + *request.timeout().unwrap_or(&EGRESS_TIMEOUT);
        request.headers_mut().entry(header::USER_AGENT).or_insert(HeaderValue::from_static(USER_AGENT));
        request.headers_mut().entry(header::ACCEPT).or_insert(HeaderValue::from_static("*/*"));
        let request = hyper::Request::<Body>::try_from(request).map_err(|error| reason(&error))?;
        let response = timeout_at(deadline, self.0.request(request)).await.map_err(|_| TIMED_OUT)?;
        let response = response.map_err(|error| innermost_reason(&error))?;
        let deadline = Box::pin(sleep_until(deadline));
        Ok(reqwest::Response::from(response.map(|body| Body::wrap(TimedBody { body, deadline }))))
    }
}

pub(super) fn system_lookup(name: String) -> BoxFuture<'static, Vec<IpAddr>> {
    Box::pin(async move {
        let found = tokio::net::lookup_host((name, 0_u16)).await;
        found.into_iter().flatten().map(|address| address.ip()).collect::<Vec<IpAddr>>()
    })
}

#[derive(Clone)]
struct Connector {
    tunnel: Tunnel<HttpsConnector<HttpConnector>>,
    allowed: Arc<Allowed>,
    tls: Arc<ClientConfig>,
    lookup: Lookup,
}

impl Connector {
    async fn connect(mut self, uri: Uri) -> Result<MaybeHttpsStream<ProxyStream>, String> {
        let host = uri.host().unwrap_or_default().to_owned();
        let name = ServerName::try_from(host.clone()).map_err(|_| "the server's name is invalid")?;
        let stream = Box::pin(self.open_tunnel(host, uri.port_u16().unwrap_or(443))).await?;
        let secured = Box::pin(TlsConnector::from(self.tls.clone()).connect(name, TokioIo::new(stream))).await;
        Ok(MaybeHttpsStream::Https(TokioIo::new(secured.map_err(|error| error.to_string())?)))
    }

    /// Tries each allowed address of the host.
    async fn open_tunnel(&mut self, host: String, port: u16) -> Result<ProxyStream, String> {
        isolation::check()?;
        let mut addresses = (self.lookup)(host).await;
        let mut why = if addresses.is_empty() { NOT_RESOLVED } else { NOT_ALLOWED }.to_owned();
        addresses.retain(|address| self.allowed.has(*address));
        // The resolver's order reflects this node's routes, and many proxies have none for IPv6.
        addresses.sort_by_key(IpAddr::is_ipv6);
        for address in addresses {
            let target = format!("https://{}/", SocketAddr::new(address, port));
            let target = target.parse::<Uri>().map_err(|error| error.to_string())?;
            let cause = match timeout(PROXY_CONNECT_TIMEOUT, self.tunnel.call(target)).await {
                Ok(Ok(stream)) => return Ok(stream),
                Ok(Err(error)) => error.to_string(),
                Err(_) => TIMED_OUT.to_owned(),
            };
            why = format!("the proxy did not connect to the server's IP address ({cause})");
        }
        Err(why)
    }
}

impl Service<Uri> for Connector {
    type Response = MaybeHttpsStream<ProxyStream>;
    type Error = String;
    type Future = BoxFuture<'static, Result<MaybeHttpsStream<ProxyStream>, String>>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), String>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, uri: Uri) -> Self::Future {
        // The pool may continue to connect after the request has ended, so this needs its own timeout.
        let connecting = timeout(EGRESS_TIMEOUT, self.clone().connect(uri));
        Box::pin(async move { connecting.await.unwrap_or_else(|_| Err(TIMED_OUT.to_owned())) })
    }
}

/// A response body that fails at a deadline.
struct TimedBody {
    body: Incoming,
    deadline: Pin<Box<Sleep>>,
}

impl hyper::body::Body for TimedBody {
    type Data = Bytes;
    type Error = io::Error;

    fn poll_frame(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Option<io::Result<Frame<Bytes>>>> {
        if self.deadline.as_mut().poll(context).is_ready() {
            return Poll::Ready(Some(Err(io::ErrorKind::TimedOut.into())));
        }
        hyper::body::Body::poll_frame(Pin::new(&mut self.body), context).map_err(io::Error::other)
    }
}
