//! The transport under a client's WebSocket: TCP, or a simulated network in a simulation.

use std::io;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;

pub(crate) trait Socket: AsyncRead + AsyncWrite + Send + Unpin {}

impl<S: AsyncRead + AsyncWrite + Send + Unpin> Socket for S {}

/// Connects to `host:port`, without Nagle's delay.
pub(crate) async fn connect(address: &str) -> io::Result<Box<dyn Socket>> {
    #[cfg(feature = "sim")]
    if turmoil::in_simulation() {
        return Ok(Box::new(turmoil::net::TcpStream::connect(address).await?));
    }
    let socket = TcpStream::connect(address).await?;
    socket.set_nodelay(true)?;
    Ok(Box::new(socket))
}
