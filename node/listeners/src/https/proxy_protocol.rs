//! Reads the client's address from the PROXY protocol header (version 1 or 2) of a TCP load balancer.
//! Invariant: only the header is consumed, so the TLS handshake starts at the next byte.

use actix_web::rt::net::TcpStream;
use ppp::{HeaderResult, PartialResult, v1, v2};
use std::io;
use std::net::SocketAddr;
use std::time::Duration;
use tokio::io::AsyncReadExt;

const HEADER_BYTES_MAX: usize = 2 << 10;
/// The delay before peeking again at a header that arrives in parts.
const PART_INTERVAL: Duration = Duration::from_millis(20);

/// Returns `None` for the load balancer's own connections, such as health checks. The caller applies the timeout.
/// # Errors
/// The connection does not start with a valid header.
pub async fn read_header(client: &mut TcpStream) -> io::Result<Option<SocketAddr>> {
    let mut buffer = vec![0; HEADER_BYTES_MAX];
    loop {
        let received = client.peek(&mut buffer).await?;
        let (length, source) = match HeaderResult::parse(&buffer[..received]) {
            HeaderResult::V1(Ok(header)) => (header.header.len(), source_v1(header.addresses)),
            HeaderResult::V2(Ok(header)) => (header.len(), source_v2(header.addresses)),
            partial if partial.is_incomplete() && (1..HEADER_BYTES_MAX).contains(&received) => {
                tokio::time::sleep(PART_INTERVAL).await;
                continue;
            }
            _ => return Err(io::Error::other("a trusted proxy sent no valid PROXY protocol header")),
        };
        client.read_exact(&mut buffer[..length]).await?;
        return Ok(source);
    }
}

fn source_v1(addresses: v1::Addresses) -> Option<SocketAddr> {
    match addresses {
        v1::Addresses::Tcp4(endpoints) => Some((endpoints.source_address, endpoints.source_port).into()),
        v1::Addresses::Tcp6(endpoints) => Some((endpoints.source_address, endpoints.source_port).into()),
        v1::Addresses::Unknown => None,
    }
}

fn source_v2(addresses: v2::Addresses) -> Option<SocketAddr> {
    match addresses {
        v2::Addresses::IPv4(endpoints) => Some((endpoints.source_address, endpoints.source_port).into()),
        v2::Addresses::IPv6(endpoints) => Some((endpoints.source_address, endpoints.source_port).into()),
        v2::Addresses::Unspecified | v2::Addresses::Unix(_) => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::io::AsyncWriteExt;

    const V2: &[u8] = b"\r\n\r\n\0\r\nQUIT\n\x21\x11\0\x0c\xc0\0\x02\x07\x0a\0\0\x01\0\x50\x01\xbb";
    const TLS: &[u8] = b"\x16\x03\x01\xff";

    async fn read_after(header: &[u8]) -> io::Result<Option<String>> {
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await?;
        let mut balancer = TcpStream::connect(listener.local_addr()?).await?;
        balancer.write_all(&[header, TLS].concat()).await?;
        let (mut accepted, mut next) = (listener.accept().await?.0, [0; 4]);
        let source = tokio::time::timeout(Duration::from_secs(1), read_header(&mut accepted)).await??;
        accepted.read_exact(&mut next).await?;
        assert_eq!(next, TLS);
        Ok(source.map(|source| source.to_string()))
    }

    #[tokio::test]
    async fn both_versions_return_the_client_and_keep_the_handshake() {
        for header in [b"PROXY TCP4 192.0.2.7 10.0.0.1 80 443\r\n", V2] {
            assert_eq!(read_after(header).await.unwrap().as_deref(), Some("192.0.2.7:80"));
        }
        assert_eq!(read_after(b"PROXY UNKNOWN\r\n").await.unwrap(), None);
        assert!(read_after(b"").await.is_err());
    }
}
