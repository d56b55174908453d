//! Reads the statistics of a TCP connection from the kernel, as `ss -ti` does.

use netlink_packet_core::{NLM_F_REQUEST, NetlinkHeader, NetlinkMessage, NetlinkPayload};
use netlink_packet_sock_diag::SockDiagMessage;
use netlink_packet_sock_diag::constants::{AF_INET, AF_INET6, IPPROTO_TCP, TCP_ESTABLISHED};
use netlink_packet_sock_diag::inet::nlas::{Nla, TcpInfo};
use netlink_packet_sock_diag::inet::{ExtensionFlags, InetRequest, SocketId, StateFlags};
use netlink_sys::protocols::NETLINK_SOCK_DIAG;
use netlink_sys::{Socket, SocketAddr as KernelAddress};
use std::io;
use std::net::SocketAddr;

/// The buffer size for the kernel's response about one connection.
const ANSWER_BYTES_MAX: usize = 4 << 10;

/// The local and the remote address of a connection.
pub type SocketAddrPair = (SocketAddr, SocketAddr);

/// The kernel's statistics for a connection.
#[derive(Debug, Clone, Copy, Default)]
pub struct Connection {
    /// The number of data packets sent, including retransmissions.
    pub sent: u32,
    /// The number of retransmissions, excluding those that the peer reported as duplicates.
    pub lost: u32,
    /// Data was retransmitted, and the peer has still not acknowledged it.
    pub is_stuck: bool,
    /// The time since the peer's last acknowledgment, in milliseconds.
    pub since_last_ack_ms: u32,
    /// The number of data packets received.
    pub received: u32,
    /// The time since the last data packet arrived, in milliseconds.
    pub since_last_data_ms: u32,
}

impl From<TcpInfo> for Connection {
    fn from(info: TcpInfo) -> Connection {
        Connection {
            sent: info.data_segs_out,
            lost: info.total_retrans.saturating_sub(info.dsack_dups),
            is_stuck: info.unacked > 0 && info.retransmits > 0,
            since_last_ack_ms: info.last_ack_recv,
            received: info.data_segs_in,
            since_last_data_ms: info.last_data_recv,
        }
    }
}

/// A netlink socket for querying the kernel.
pub struct Kernel {
    socket: Socket,
}

impl Kernel {
    /// # Errors
    /// The system does not allow socket diagnostics, for example in a sandbox.
    pub fn open() -> io::Result<Kernel> {
        let mut socket = Socket::new(NETLINK_SOCK_DIAG)?;
        socket.bind_auto()?;
        socket.connect(&KernelAddress::new(0, 0))?;
        Ok(Kernel { socket })
    }

    /// Returns the connection's statistics, or `None` if it is closed.
    pub fn connection(&self, ends: SocketAddrPair) -> Option<Connection> {
        self.socket.send(&encode_request(ends), 0).ok()?;
        let mut response_bytes = Vec::with_capacity(ANSWER_BYTES_MAX);
        self.socket.recv(&mut response_bytes, 0).ok()?;
        match NetlinkMessage::<SockDiagMessage>::deserialize(&response_bytes).ok()?.payload {
            // For a closed connection, the kernel returns the listening socket on that address instead.
            NetlinkPayload::InnerMessage(SockDiagMessage::InetResponse(response))
                if response.header.state == TCP_ESTABLISHED =>
            {
                response.nlas.into_iter().find_map(|nla| match nla {
                    Nla::TcpInfo(info) => Some(Connection::from(info)),
                    _ => None,
                })
            }
            _ => None,
        }
    }
}

fn encode_request((local, remote): SocketAddrPair) -> Vec<u8> {
    let request = InetRequest {
        family: if local.is_ipv6() { AF_INET6 } else { AF_INET },
        protocol: IPPROTO_TCP,
        extensions: ExtensionFlags::INFO,
        states: StateFlags::ESTABLISHED,
        socket_id: SocketId {
            source_port: local.port(),
            destination_port: remote.port(),
            source_address: local.ip(),
            destination_address: remote.ip(),
            interface_id: 0,
            // This cookie matches any socket.
            cookie: [0xff; 8],
        },
    };
    let mut header = NetlinkHeader::default();
    header.flags = NLM_F_REQUEST;
    let mut message = NetlinkMessage::new(header, SockDiagMessage::InetRequest(request).into());
    message.finalize();
    let mut bytes = vec![0; message.buffer_len()];
    message.serialize(&mut bytes);
    bytes
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::io::{Read, Write};
    use std::net::{TcpListener, TcpStream};

    #[test]
    fn connection_has_statistics_until_it_closes() {
        let kernel = Kernel::open().unwrap();
        for address in ["127.0.0.1:0", "[::1]:0"] {
            let Ok(listener) = TcpListener::bind(address) else { continue };
            let mut client = TcpStream::connect(listener.local_addr().unwrap()).unwrap();
            let mut server = listener.accept().unwrap().0;
            client.write_all(b"hello").unwrap();
            server.read_exact(&mut [0; 5]).unwrap();
            let (server_address, client_address) = (client.peer_addr().unwrap(), client.local_addr().unwrap());
            let found = kernel.connection((client_address, server_address)).unwrap();
            assert_eq!((found.sent, found.lost, found.is_stuck, found.received), (1, 0, false, 0));
            assert_eq!(kernel.connection((server_address, client_address)).unwrap().received, 1, "the other end");
            drop(server);
            client.read_exact(&mut [0]).unwrap_err();
            drop(client);
            for ends in [(client_address, server_address), (server_address, client_address)] {
                assert!(kernel.connection(ends).is_none(), "the connection is closed: {ends:?}");
            }
        }
    }
}
