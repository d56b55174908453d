//! The HTTP server for clients: visitors, agents and their pages. Connections that become WebSockets go on in `upgraded`.

use super::body_budget::limit_body;
use super::listener::{KEEP_ALIVE, protect};
use super::upgraded;
use crate::app::App;
use crate::bots::Bots;
use actix_http::{HttpService, Request, Response};
use actix_service::{ServiceFactoryExt, map_config};
use actix_web::body::BoxBody;
use actix_web::dev::{AppConfig, Server, ServiceFactory, ServiceResponse, fn_factory, fn_service};
use actix_web::middleware::from_fn;
use actix_web::rt::net::TcpStream;
use actix_web::web::Data;
use actix_web::{App as HttpApp, Error};
use proto::client::limits::UNTAKEN_MAX;
use std::net::TcpListener;
use std::rc::Rc;
use std::time::Duration;

/// How long the last answer may take to reach a client whose connection ends.
const DISCONNECT_TIMEOUT: Duration = Duration::from_secs(1);

/// Starts the server. `connections`: the most that each thread accepts.
/// # Errors
/// The listener cannot be used.
pub fn start(
    app: &Data<App>,
    bots: &Data<Bots>,
    listener: TcpListener,
    (workers, connections): (usize, usize),
) -> std::io::Result<Server> {
    let server =
        Server::build().workers(workers).max_concurrent_connections(connections).disable_signals().shutdown_timeout(2);
    let (stops, address, app) = (server.graceful_shutdown_signal(), listener.local_addr()?, app.clone());
    let bots = bots.clone();
    let server = server.listen("clients", listener, move || {
        let (stops, for_sockets) = (stops.clone(), (app.clone(), bots.clone()));
        let sockets = fn_factory(move || {
            let routes = routes(for_sockets.clone()).new_service(());
            async move {
                let routes = Rc::new(routes.await?);
                Ok::<_, ()>(fn_service(move |(request, framed)| upgraded::serve(routes.clone(), request, framed)))
            }
        });
        HttpService::build()
            .graceful_shutdown_signal(move || {
                let stops = stops.clone();
                async move { stops.notified().await }
            })
            .keep_alive(KEEP_ALIVE)
            .client_disconnect_timeout(DISCONNECT_TIMEOUT)
            .local_addr(address)
            .on_connect_ext(|client: &TcpStream, _| configure(client))
            .upgrade(sockets)
            .finish(routes((app.clone(), bots.clone())))
            .tcp()
    })?;
    Ok(server.run())
}

/// Sets up a new connection. It ends soon after the client has vanished, even if the network does not report it.
fn configure(client: &TcpStream) {
    // With Nagle's algorithm a frame would wait until the client's kernel acknowledges the one before, which it delays by 40 ms or more.
    let set = client.set_nodelay(true).and_then(|()| cluster::transport::set_send_timeout(client, UNTAKEN_MAX));
    if let Err(error) = set {
        tracing::debug!(%error, "a client connection was already closed");
    }
}

/// All routes for clients, for one thread.
fn routes(
    (app, bots): (Data<App>, Data<Bots>),
) -> impl ServiceFactory<Request, Config = (), Response = Response<BoxBody>, Error = Response<BoxBody>, InitError = ()>
{
    let routes = HttpApp::new().app_data(app).app_data(bots).wrap(from_fn(limit_body)).wrap(from_fn(protect));
    let routes = routes.configure(crate::gateway::routes);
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
