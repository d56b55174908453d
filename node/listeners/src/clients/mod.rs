//! The HTTP server for clients: visitors, agents and their pages. `upgraded` takes over connections that become
//! WebSockets.

mod paced;
pub(crate) mod upgraded;

use crate::https::Https;
use actix_codec::Framed;
use actix_http::error::DispatchError;
use actix_http::h1::Codec;
use actix_http::{Extensions, HttpService, Protocol, Request, Response};
use actix_server::GracefulShutdownSignal;
use actix_service::{ServiceFactoryExt, map_config};
use actix_web::body::BoxBody;
use actix_web::dev::{AppConfig, Server, Service, ServiceFactory, ServiceResponse, fn_factory, fn_service};
use actix_web::middleware::from_fn;
use actix_web::rt::net::TcpStream;
use actix_web::web::Data;
use actix_web::{App as HttpApp, Error};
use futures_util::FutureExt;
use futures_util::future::Abortable;
use node_base::http::scheme::Scheme;
use node_base::shedding::worker_wait;
use node_bots::Bots;
use node_services::app::App;
use node_services::http::body_budget::limit_body;
use node_services::http::connection_budget::HTTP1_BYTES;
use node_services::http::listener::{KEEP_ALIVE, security_headers};
use node_services::http::request_budget::RequestBudget;
use paced::Throttled;
use proto::client::limits::WRITE_STALL_TIMEOUT;
use std::net::{SocketAddr, TcpListener};
use std::rc::Rc;
use std::time::Duration;
use tokio::task::JoinSet;
use upgraded::Connection;

/// How long the last response may take to reach a client whose connection is closing.
pub const DISCONNECT_TIMEOUT: Duration = Duration::from_secs(1);

/// A connection that is ready for HTTP, with the client's address.
pub type Accepted<C> = (C, Protocol, Option<SocketAddr>);

/// What a listener needs to serve the routes for clients.
#[derive(Clone)]
pub struct Listener {
    pub app: Data<App>,
    pub bots: Data<Bots>,
    pub requests: Data<RequestBudget>,
    pub stops: GracefulShutdownSignal,
    pub scheme: Scheme,
}

/// Starts the server. `connections` is the limit per thread, across all listeners.
/// # Errors
/// A listener cannot be used.
pub fn start(
    app: &Data<App>,
    bots: &Data<Bots>,
    requests: Data<RequestBudget>,
    (plain, https): (TcpListener, Option<Https>),
    (workers, connections): (usize, usize),
) -> std::io::Result<Server> {
    let mut server =
        Server::build().workers(workers).max_concurrent_connections(connections).disable_signals().shutdown_timeout(2);
    let stops = server.graceful_shutdown_signal();
    let listener = Listener { app: app.clone(), bots: bots.clone(), requests, stops, scheme: Scheme::Http };
    if let Some(https) = https {
        server = https.start(server, Listener { scheme: Scheme::Https, ..listener.clone() })?;
    }
    let server = server.listen("clients", plain, move || {
        // Each worker calls this once, and its service owns the probe.
        let mut probe = JoinSet::new();
        probe.spawn(worker_wait::probe());
        let probe = Rc::new(probe);
        let accept = fn_service(move |client: TcpStream| {
            let _owned = &probe;
            configure(&client);
            let peer = client.peer_addr().ok();
            std::future::ready(Ok::<_, DispatchError>((client, Protocol::Http1, peer)))
        });
        accept.and_then(http1::<TcpStream>(listener.clone()))
    })?;
    Ok(server.run())
}

/// Serves HTTP/1 and WebSockets, for one thread.
pub fn http1<C: Connection>(
    listener: Listener,
) -> impl ServiceFactory<Accepted<C>, Config = (), Response = (), Error = DispatchError, InitError = ()> {
    let (stops, requests, for_sockets) = (listener.stops.clone(), listener.requests.clone(), listener.clone());
    let sockets = fn_factory(move || {
        let routes = routes(for_sockets.clone()).new_service(());
        async move {
            let routes = Rc::new(routes.await?);
            Ok::<_, ()>(fn_service(move |(request, framed): (Request, Framed<Throttled<C>, Codec>)| {
                upgraded::serve(routes.clone(), request, framed.into_map_io(Throttled::into_inner))
            }))
        }
    });
    let http = HttpService::build()
        .graceful_shutdown_signal(move || {
            let stops = stops.clone();
            async move { stops.notified().await }
        })
        .keep_alive(KEEP_ALIVE)
        .client_disconnect_timeout(DISCONNECT_TIMEOUT)
        .on_connect_ext(|client: &Throttled<C>, data: &mut Extensions| {
            if let Some(charge) = &client.charge {
                data.insert(charge.clone());
            }
        })
        .upgrade(sockets)
        .finish(routes(listener));
    fn_factory(move || {
        let (http, requests) = (http.new_service(()), requests.clone());
        async move {
            let http = Rc::new(http.await?);
            Ok::<_, ()>(fn_service(move |(client, protocol, peer): Accepted<C>| {
                let (charge, closes) = requests.open_connection(peer.map(|peer| peer.ip()), HTTP1_BYTES);
                let mut client = Throttled::new(client);
                client.charge = Some(charge);
                Abortable::new(http.call((client, protocol, peer)), closes).map(|served| served.unwrap_or(Ok(())))
            }))
        }
    })
}

/// Configures a new connection so that it closes soon after the client vanishes, even if the network does not report
/// it.
pub fn configure(client: &TcpStream) {
    // With Nagle's algorithm, a frame would wait until the client's kernel acknowledges the previous one, which it
    // delays by 40 ms or more.
    let set = client.set_nodelay(true).and_then(|()| cluster::transport::set_send_timeout(client, WRITE_STALL_TIMEOUT));
    if let Err(error) = set {
        tracing::debug!(%error, "a client connection was already closed");
    }
}

/// All routes for clients, for one thread.
pub fn routes(
    Listener { app, bots, requests, scheme, .. }: Listener,
) -> impl ServiceFactory<Request, Config = (), Response = Response<BoxBody>, Error = Response<BoxBody>, InitError = ()>
{
    let routes = HttpApp::new().app_data(app).app_data(bots).app_data(requests).app_data(scheme);
    let routes = routes.wrap(from_fn(limit_body)).wrap(from_fn(security_headers)).configure(node_api::gateway::routes);
    let routes = map_config(routes, |()| AppConfig::default());
    routes
        .map(|response: ServiceResponse<_>| Response::from(response).map_into_boxed_body())
        .map_err(|error: Error| Response::from(error.error_response()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn frames_to_a_client_do_not_wait_for_earlier_ones() {
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let _client = TcpStream::connect(listener.local_addr().unwrap()).await.unwrap();
        let (accepted, _) = listener.accept().await.unwrap();
        configure(&accepted);
        assert!(accepted.nodelay().unwrap());
    }
}
