//! The transport under a client's WebSocket: TCP with or without TLS, or a simulated network in a simulation.

use std::io;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;

use super::address::Address;
use super::connector::Connector;

pub(crate) trait Socket: AsyncRead + AsyncWrite + Send + Unpin {}

impl<S: AsyncRead + AsyncWrite + Send + Unpin> Socket for S {}

/// Connects to a node, and completes the TLS handshake if its address is an `https` URL.
pub(crate) async fn connect(connector: &Connector, address: &Address) -> io::Result<Box<dyn Socket>> {
    let socket = connect_tcp(&address.host_and_port).await?;
    let Some(name) = address.tls_name.clone() else { return Ok(socket) };
    let tls = TlsConnector::from(connector.rustls_config().await?);
    // The handshake is boxed, so that it does not enlarge the task of every client.
    Ok(Box::new(Box::pin(tls.connect(name, socket)).await?))
}

/// Connects to `host:port`, without Nagle's delay.
async fn connect_tcp(address: &str) -> io::Result<Box<dyn Socket>> {
    #[cfg(feature = "sim")]
    if turmoil::in_simulation() {
        return Ok(Box::new(turmoil::net::TcpStream::connect(address).await?));
    }
    let socket = TcpStream::connect(address).await?;
    socket.set_nodelay(true)?;
    Ok(Box::new(socket))
}
