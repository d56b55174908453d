//! Accepts HTTPS connections: does the TLS handshake, and passes each connection to the server for its HTTP version.
//! Invariant: a client that stalls its handshake does not keep other clients out.

use super::acme::challenge;
use super::certificate::ALPN_HTTP2;
use super::{http2, proxy_protocol, tls_config};
use crate::clients::upgraded::Connection;
use crate::clients::{self, Accepted, Listener};
use actix_http::{Protocol, Request, Response};
use actix_server::{GracefulShutdownSignal, ServerBuilder};
use actix_web::body::BoxBody;
use actix_web::dev::{Service, ServiceFactory, fn_factory, fn_service};
use actix_web::rt::net::TcpStream;
use actix_web::web::Data;
use futures_util::future::Abortable;
use node_services::app::App;
use node_services::http::connection_budget::TLS_BYTES;
use node_services::http::request_budget::RequestBudget;
use rustls::server::Acceptor;
use std::convert::Infallible;
use std::io;
use std::net::{SocketAddr, TcpListener};
use std::pin::pin;
use std::rc::Rc;
use std::time::Duration;
use tokio::sync::Semaphore;
use tokio::time::timeout;
use tokio_rustls::LazyConfigAcceptor;

const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(10);
/// The maximum number of concurrent handshakes per thread, so that a wave of reconnects leaves time for open
/// connections.
const HANDSHAKES_MAX: usize = 256;
/// After this time, a handshake is assumed to be waiting for its client, and no longer counts toward `HANDSHAKES_MAX`.
const HANDSHAKE_SLOT_TIMEOUT: Duration = Duration::from_millis(250);

/// Boxed, because otherwise every future that holds it would be 1 KiB larger for as long as the connection is open.
pub type TlsStream = Box<tokio_rustls::server::TlsStream<TcpStream>>;

impl Connection for TlsStream {
    fn tcp(&self) -> &TcpStream {
        self.get_ref().0
    }
}

/// What the connections of one thread share.
struct Worker<H, R> {
    app: Data<App>,
    http1: H,
    routes: Rc<R>,
    requests: Data<RequestBudget>,
    stops: GracefulShutdownSignal,
    handshakes: Semaphore,
    proxy_protocol: bool,
}

/// Adds the HTTPS listener to the server.
/// # Errors
/// The socket cannot be used.
pub fn listen(
    builder: ServerBuilder,
    socket: TcpListener,
    listener: Listener,
    proxy_protocol: bool,
) -> io::Result<ServerBuilder> {
    builder.listen("https", socket, move || {
        let listener = listener.clone();
        fn_factory(move || {
            let http1 = clients::http1::<TlsStream>(listener.clone()).new_service(());
            let routes = clients::routes(listener.clone()).new_service(());
            let (app, requests, stops) = (listener.app.clone(), listener.requests.clone(), listener.stops.clone());
            async move {
                let (http1, routes) = (http1.await?, Rc::new(routes.await?));
                let handshakes = Semaphore::new(HANDSHAKES_MAX);
                let worker = Rc::new(Worker { app, http1, routes, requests, stops, handshakes, proxy_protocol });
                Ok::<_, ()>(fn_service(move |client: TcpStream| serve(worker.clone(), client)))
            }
        })
    })
}

async fn serve<H, R>(worker: Rc<Worker<H, R>>, client: TcpStream) -> Result<(), Infallible>
where
    H: Service<Accepted<TlsStream>>,
    R: Service<Request, Response = Response<BoxBody>, Error = Response<BoxBody>> + 'static,
{
    clients::configure(&client);
    // The handshake and HTTP/2 are boxed, so that an idle WebSocket does not reserve memory for their state.
    let (client, peer) = match Box::pin(timeout(HANDSHAKE_TIMEOUT, accept(client, &worker))).await {
        Ok(Ok(accepted)) => accepted,
        failed => {
            let error = failed.unwrap_or_else(|elapsed| Err(elapsed.into())).err();
            tracing::debug!(?error, "a TLS handshake failed");
            return Ok(());
        }
    };
    match client.get_ref().1.alpn_protocol() {
        Some(ALPN_HTTP2) => {
            Box::pin(http2::serve(worker.routes.clone(), &worker.requests, client, peer, worker.stops.clone())).await
        }
        // The handshake itself answered the challenge.
        Some(challenge::ALPN) => {}
        // An error means that the client has disconnected, or already got a response with a status of 400 or above.
        _ => drop(worker.http1.call((client, Protocol::Http1, Some(peer))).await),
    }
    Ok(())
}

/// Returns the connection after its handshake, and the client's address.
async fn accept<H, R>(mut client: TcpStream, worker: &Worker<H, R>) -> io::Result<(TlsStream, SocketAddr)> {
    let mut peer = client.peer_addr()?;
    if worker.proxy_protocol && worker.app.trusted_proxies.iter().any(|net| net.contains(&peer.ip().to_canonical())) {
        peer = proxy_protocol::read_header(&mut client).await?.unwrap_or(peer);
    }
    Ok((handshake(client, peer, worker).await?, peer))
}

/// Counts a handshake against the memory budget while `step` waits for the client. Handshakes that are waiting for this
/// thread are not counted, so that a wave of reconnects does not evict them.
async fn charged<T>(
    budget: &RequestBudget,
    peer: SocketAddr,
    step: impl Future<Output = io::Result<T>>,
) -> io::Result<T> {
    let (_charge, abort_registration) = budget.open_connection(Some(peer.ip()), TLS_BYTES);
    Abortable::new(step, abort_registration).await.map_err(io::Error::other)?
}

async fn handshake<H, R>(client: TcpStream, peer: SocketAddr, worker: &Worker<H, R>) -> io::Result<TlsStream> {
    let Worker { app, requests, handshakes, .. } = worker;
    let hello = charged(requests, peer, pin!(LazyConfigAcceptor::new(Acceptor::default(), client))).await?;
    let is_challenge = hello.client_hello().alpn().is_some_and(|mut names| names.any(|name| name == challenge::ALPN));
    let config = if is_challenge {
        let domain = hello.client_hello().server_name().unwrap_or_default().to_owned();
        challenge::tls_config(app, &domain).await.ok_or("there is no ACME challenge for this name")
    } else {
        tls_config(&hello.client_hello()).ok_or("this node has no certificate yet")
    };
    let config = config.map_err(io::Error::other)?;
    let permit = handshakes.acquire().await;
    let mut accept = hello.into_stream(config);
    let quick = timeout(HANDSHAKE_SLOT_TIMEOUT, &mut accept).await;
    drop(permit);
    match quick {
        Ok(done) => done.map(Box::new),
        Err(_) => charged(requests, peer, &mut accept).await.map(Box::new),
    }
}
