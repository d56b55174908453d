//! The sockets below the links: TCP, or a simulated network when the code runs in a simulation.

use std::io;
use std::net::SocketAddr;
use std::pin::Pin;
use std::task::{Context, Poll};
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::net::{TcpListener, TcpStream};

/// Maximum number of unsent bytes in the kernel. The default is megabytes, so on a slow network, heartbeats and votes
/// would wait behind seconds of log entries, whatever their lane.
#[cfg(target_os = "linux")]
const UNSENT_MAX: u32 = 64 << 10;

/// Maximum number of connections that wait in the kernel to be accepted. After a node fails, thousands of clients
/// connect to the others at once, and those that overflow the backlog retry after 1, 3 and 7 s.
const BACKLOG: i32 = 4_096;

/// One connection.
#[derive(Debug)]
pub enum Socket {
    Tcp(TcpStream),
    #[cfg(feature = "sim")]
    Simulated(turmoil::net::TcpStream),
}

/// A socket that accepts connections.
pub enum Listener {
    Tcp(TcpListener),
    #[cfg(feature = "sim")]
    Simulated(turmoil::net::TcpListener),
}

impl Listener {
    /// Accepts the next connection.
    /// # Errors
    /// Errors of the system, e.g. too many open files. The listener can still be used.
    pub async fn accept(&self) -> io::Result<Socket> {
        match self {
            Listener::Tcp(listener) => Ok(Socket::Tcp(listener.accept().await?.0)),
            #[cfg(feature = "sim")]
            Listener::Simulated(listener) => Ok(Socket::Simulated(listener.accept().await?.0)),
        }
    }
}

/// Listens on an address with a large backlog. Port 0 picks a free port.
/// # Errors
/// The address is in use, or does not belong to this machine.
pub fn listen(address: SocketAddr) -> io::Result<std::net::TcpListener> {
    let socket = socket2::Socket::new(socket2::Domain::for_address(address), socket2::Type::STREAM, None)?;
    // A restarted node gets its port back although old connections are still closing.
    socket.set_reuse_address(true)?;
    socket.bind(&address.into())?;
    // The kernel may lower this to `net.core.somaxconn`.
    socket.listen(BACKLOG)?;
    Ok(socket.into())
}

impl From<TcpListener> for Listener {
    fn from(listener: TcpListener) -> Listener {
        Listener::Tcp(listener)
    }
}

impl Socket {
    /// Connects to `host:port`, without Nagle's delay.
    /// # Errors
    /// The connection was refused, or the host is unreachable.
    pub async fn connect(address: &str) -> io::Result<Socket> {
        #[cfg(feature = "sim")]
        if turmoil::in_simulation() {
            return turmoil::net::TcpStream::connect(address).await.map(Socket::Simulated);
        }
        let socket = Socket::Tcp(TcpStream::connect(address).await?);
        socket.configure_low_latency()?;
        Ok(socket)
    }

    /// The local and remote addresses, or `None` when the connection was closed.
    pub fn ends(&self) -> Option<(SocketAddr, SocketAddr)> {
        match self {
            Socket::Tcp(socket) => Some((socket.local_addr().ok()?, socket.peer_addr().ok()?)),
            #[cfg(feature = "sim")]
            Socket::Simulated(_) => None,
        }
    }

    /// Disables Nagle's delay, and limits the unsent bytes in the kernel, where urgent messages could not overtake
    /// them.
    /// # Errors
    /// The connection was closed.
    pub fn configure_low_latency(&self) -> io::Result<()> {
        match self {
            Socket::Tcp(socket) => {
                #[cfg(target_os = "linux")]
                socket2::SockRef::from(socket).set_tcp_notsent_lowat(UNSENT_MAX)?;
                socket.set_nodelay(true)
            }
            #[cfg(feature = "sim")]
            Socket::Simulated(_) => Ok(()),
        }
    }
}

/// Closes a connection when the other side has not accepted any sent data for this long. By default, the kernel keeps
/// trying for 15 minutes when packets are lost, and forever when they are acknowledged but never read.
/// # Errors
/// The connection was closed.
/// Source: tcp(7), `TCP_USER_TIMEOUT`.
#[cfg_attr(not(target_os = "linux"), allow(unused_variables, reason = "other systems keep their default timeout"))]
pub fn set_send_timeout(socket: &TcpStream, timeout: Duration) -> io::Result<()> {
    #[cfg(target_os = "linux")]
    socket2::SockRef::from(socket).set_tcp_user_timeout(Some(timeout))?;
    Ok(())
}

macro_rules! either {
    ($self:expr, $socket:ident => $call:expr) => {
        match $self.get_mut() {
            Socket::Tcp($socket) => $call,
            #[cfg(feature = "sim")]
            Socket::Simulated($socket) => $call,
        }
    };
}

impl AsyncRead for Socket {
    fn poll_read(self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        either!(self, socket => Pin::new(socket).poll_read(cx, buf))
    }
}

impl AsyncWrite for Socket {
    fn poll_write(self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &[u8]) -> Poll<io::Result<usize>> {
        either!(self, socket => Pin::new(socket).poll_write(cx, buf))
    }

    fn poll_flush(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        either!(self, socket => Pin::new(socket).poll_flush(cx))
    }

    fn poll_shutdown(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        either!(self, socket => Pin::new(socket).poll_shutdown(cx))
    }

    fn poll_write_vectored(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bufs: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        either!(self, socket => Pin::new(socket).poll_write_vectored(cx, bufs))
    }

    fn is_write_vectored(&self) -> bool {
        match self {
            Socket::Tcp(socket) => socket.is_write_vectored(),
            #[cfg(feature = "sim")]
            Socket::Simulated(socket) => socket.is_write_vectored(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// More than the backlog of 128 that the standard library uses.
    const CONNECTIONS: usize = 500;

    #[test]
    fn backlog_holds_500_connections_before_any_is_accepted() {
        let somaxconn = std::fs::read_to_string("/proc/sys/net/core/somaxconn").ok();
        let count = somaxconn.and_then(|text| text.trim().parse().ok()).unwrap_or(CONNECTIONS).min(CONNECTIONS);
        let listener = listen("127.0.0.1:0".parse().unwrap()).unwrap();
        let address = listener.local_addr().unwrap();
        let connect = |number| {
            std::net::TcpStream::connect_timeout(&address, Duration::from_millis(900))
                .unwrap_or_else(|error| panic!("connection {number} of {count}: {error}"))
        };
        let open: Vec<_> = (0..count).map(connect).collect();
        assert_eq!(open.len(), count);
    }
}
