//! Serves the configuration service over gRPC, on a dedicated thread.
//! Invariant: without TLS, it listens only on a loopback address.

mod config;
mod guard;
mod service;

use actix_web::web::Data;
use grpc::config_service_server::ConfigServiceServer;
use guard::{Guard, Peer};
use hyper::body::Incoming;
use hyper::server::conn::http2::Builder;
use hyper_util::rt::{TokioIo, TokioTimer};
use node_listeners::https::http2::ThisThread;
use node_services::app::App;
use node_services::http::listener::bind;
use node_services::http::request_budget::{HEADERS_MAX, OpenRequest, RequestBudget};
use service::Service;
use std::convert::Infallible;
use std::io;
use std::net::{SocketAddr, TcpListener};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;
use tokio::net::TcpStream;
use tokio::sync::Semaphore;
use tokio::time::{sleep, timeout};
use tokio_util::either::Either;
use tonic::Status;
use tonic::codegen::Service as _;

const CONNECTIONS_MAX: usize = 128;
/// The maximum number of concurrent calls on one connection.
const STREAMS_MAX: u32 = 16;
/// The maximum size of a gRPC message. All settings together take less than a tenth of this.
const MESSAGE_BYTES_MAX: usize = 64 << 10;
const HEADER_BYTES_MAX: u32 = 16 << 10;
/// A connection is closed unless it has made an authorized call within this time.
const AUTHORIZATION_TIMEOUT: Duration = Duration::from_secs(30);
/// The time limit for reading a request and starting its response.
const CALL_TIMEOUT: Duration = Duration::from_secs(30);
const PING_INTERVAL: Duration = Duration::from_secs(20);
const ACCEPT_RETRY: Duration = Duration::from_millis(100);

/// Opens the port and starts the server. With `has_tls`, the server uses the node's HTTPS certificate.
/// # Errors
/// The port cannot be opened.
pub fn start(app: Data<App>, address: SocketAddr, has_tls: bool) -> anyhow::Result<()> {
    let listener = bind(address)?;
    listener.set_nonblocking(true)?;
    println!("gRPC on {}", listener.local_addr()?);
    std::thread::Builder::new().name("grpc".into()).spawn(move || {
        let Err(error) = actix_web::rt::System::new().block_on(serve(app, listener, has_tls));
        tracing::error!("the gRPC server has stopped: {error:#}");
    })?;
    Ok(())
}

async fn serve(app: Data<App>, listener: TcpListener, has_tls: bool) -> anyhow::Result<Infallible> {
    let listener = tokio::net::TcpListener::from_std(listener)?;
    let services = (
        ConfigServiceServer::new(Service::new(app.clone(), Guard::start(&app).await?))
            .max_decoding_message_size(MESSAGE_BYTES_MAX),
        grpc::reflection().build_v1()?.max_decoding_message_size(MESSAGE_BYTES_MAX),
        grpc::reflection().build_v1alpha()?.max_decoding_message_size(MESSAGE_BYTES_MAX),
    );
    let connections = Arc::new(Semaphore::new(CONNECTIONS_MAX));
    let budget = Arc::new(RequestBudget::new(&[], 0));
    loop {
        let permit = connections.clone().acquire_owned().await?;
        let Ok((client, address)) = listener.accept().await else {
            sleep(ACCEPT_RETRY).await;
            continue;
        };
        let (services, peer) = (services.clone(), Peer { address, is_authorized: Arc::default() });
        let (is_authorized, budget) = (peer.is_authorized.clone(), budget.clone());
        let route = hyper::service::service_fn(move |mut request: http::Request<Incoming>| {
            request.extensions_mut().insert(peer.clone());
            let (mut config, mut reflection, mut old_reflection) = services.clone();
            let call = admit(&budget, &request, address).map(|open| {
                let call = match request.uri().path() {
                    path if path.starts_with("/grpc.reflection.v1.") => reflection.call(request),
                    path if path.starts_with("/grpc.reflection.v1alpha.") => old_reflection.call(request),
                    _ => config.call(request),
                };
                (open, call)
            });
            async move {
                let Some((_open, call)) = call else {
                    let refusal = "too many calls are in progress, or the call has more than 96 headers";
                    return Ok(Status::resource_exhausted(refusal).into_http());
                };
                timeout(CALL_TIMEOUT, call)
                    .await
                    .unwrap_or_else(|_| Ok(Status::unavailable("the call timed out").into_http()))
            }
        });
        let connection = async move {
            let client = TokioIo::new(secure(client, has_tls).await?);
            let mut server = Builder::new(ThisThread);
            server.timer(TokioTimer::new()).keep_alive_interval(PING_INTERVAL);
            server.max_concurrent_streams(STREAMS_MAX).max_header_list_size(HEADER_BYTES_MAX);
            server.serve_connection(client, route).await.map_err(io::Error::other)
        };
        actix_web::rt::spawn(async move {
            let (mut connection, _permit) = (Box::pin(connection), permit);
            if timeout(AUTHORIZATION_TIMEOUT, &mut connection).await.is_err() && is_authorized.load(Ordering::Relaxed) {
                // An error means that the client has disconnected.
                let _ = connection.await;
            }
        });
    }
}

/// Counts a call against the memory budget. Returns `None` if it has too many headers or exceeds the budget.
fn admit<B>(budget: &Arc<RequestBudget>, request: &http::Request<B>, address: SocketAddr) -> Option<OpenRequest> {
    if request.headers().len() > HEADERS_MAX {
        return None;
    }
    let path_bytes = request.uri().path_and_query().map_or(0, |path| path.as_str().len());
    let header_bytes = request.headers().iter().map(|(name, value)| name.as_str().len() + value.len());
    budget.open(Some(address.ip()), header_bytes.chain([path_bytes]))
}

async fn secure(
    client: TcpStream,
    has_tls: bool,
) -> io::Result<Either<TcpStream, tokio_rustls::server::TlsStream<TcpStream>>> {
    node_listeners::clients::configure(&client);
    if !has_tls {
        return Ok(Either::Left(client));
    }
    let hello = tokio_rustls::LazyConfigAcceptor::new(Default::default(), client).await?;
    let config = node_listeners::https::tls_config(&hello.client_hello()).ok_or(io::ErrorKind::NotFound)?;
    hello.into_stream(config).await.map(Either::Right)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn open_calls_and_their_headers_are_limited_per_address() {
        let budget = Arc::new(RequestBudget::new(&[], 0));
        let request = http::Request::post("/").header("x", "a".repeat(16_000)).body(()).unwrap();
        let call = |address: &str| admit(&budget, &request, address.parse().unwrap());
        let open: Vec<OpenRequest> = std::iter::from_fn(|| call("203.0.113.7:1")).collect();
        assert!((1_100..1_200).contains(&open.len()), "{}", open.len());
        assert!(call("203.0.113.8:1").is_some());
        drop(open);
        assert!(call("203.0.113.7:1").is_some());
    }
}
