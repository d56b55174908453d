//! Tests malformed input on the peer port: before the handshake, during it, and on a member's link.
//! Invariant: the node does not allocate bytes that are announced but never sent.

use std::time::Duration;

use anyhow::{Context, bail, ensure};
use cluster::tls::{Credentials, Pin, TlsIdentities, joiner_config, new_key, request};
use harness::cluster::{Cluster, free_port};
use harness::wait;
use proto::codec;
use proto::ids::{ClusterId, NodeId};
use proto::log::command::NodeAddress;
use proto::peer::{FRAME_BYTES_MAX, HELLO_BYTES_MAX, Hello, HelloReply, MAGIC};
use proto::version::{VERSION_MAX, VERSION_MIN};
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;
use tokio_rustls::rustls::pki_types::ServerName;

use super::{Report, TIMEOUT, check_growth, check_still_serves, peaks};

/// A node closes a silent connection after 5 s.
const IDLE_TIMEOUT: Duration = Duration::from_secs(10);
/// The number of connections that announce an oversized message at the same time.
const OVERSIZED_CONNECTIONS: usize = 32;

/// A connection, with TLS or without.
trait Duplex: AsyncRead + AsyncWrite + Unpin + Send {}
impl<T: AsyncRead + AsyncWrite + Unpin + Send> Duplex for T {}
type Stream = Box<dyn Duplex>;

/// How to open a connection.
#[derive(Clone)]
enum Transport {
    Plain,
    /// TLS, either as a joining node or as a member.
    Tls(TlsConnector, ServerName<'static>),
}

impl Transport {
    async fn open_and_write(&self, addr: &str, bytes: &[u8]) -> anyhow::Result<Stream> {
        let stream = TcpStream::connect(addr).await?;
        let mut stream: Stream = match self {
            Transport::Plain => Box::new(stream),
            Transport::Tls(connector, name) => Box::new(connector.connect(name.clone(), stream).await?),
        };
        // The node may close the connection before it has read everything.
        let _ = stream.write_all(bytes).await;
        let _ = stream.flush().await;
        Ok(stream)
    }
}

/// The lines that a node logs about its peers.
struct Log<'a> {
    cluster: &'a Cluster,
}

impl Log<'_> {
    fn lines_with(&self, part: &str) -> usize {
        let text = std::fs::read(&self.cluster.node(1).log).unwrap_or_default();
        String::from_utf8_lossy(&text).lines().filter(|line| line.contains(part)).count()
    }

    /// Waits until there are more than `before` such lines.
    async fn line_after(&self, before: usize, part: &str) -> anyhow::Result<()> {
        let what = format!("a log line with `{part}`");
        wait::until(&what, TIMEOUT, async || (self.lines_with(part) > before).then_some(())).await
    }
}

#[tokio::test]
async fn peer_port_closes_invalid_connections_with_bounded_memory() -> anyhow::Result<()> {
    let mut cluster = Cluster::start(1).await?;
    let mut report = Report::new("peer port");
    let addr = cluster.node(1).peer.clone();
    let mut silent = TcpStream::connect(&addr).await?;
    let before = peaks(&mut cluster)?;
    for (name, bytes, reason) in plain_cases() {
        report.expect_eq(name, reason, expect_close(&cluster, &Transport::Plain, &bytes, reason).await);
    }
    let token = cluster.command(&["token", "create"], "").await?.trim().to_owned();
    let joiner = joiner(&token)?;
    for (name, bytes, reason) in tls_cases() {
        report.expect_eq(name, reason, expect_close(&cluster, &joiner, &bytes, reason).await);
    }
    let oversized = message_with_length(u32::MAX, b"");
    let connections = (0..OVERSIZED_CONNECTIONS).map(|_| joiner.open_and_write(&addr, &oversized));
    let connections = futures_util::future::try_join_all(connections).await?;
    for mut connection in connections {
        until_closed(&mut connection, TIMEOUT).await?;
    }
    let member = Member::join(&cluster, token, joiner).await?;
    for (name, hello, expected) in member.hellos() {
        report.expect_contains(name, expected, member.reason(&member.transport, &hello).await);
    }
    let hello = link_hello(member.cluster, member.node, NodeId(1));
    let (name, expected) = ("a member's link without its certificate", "the certificate does not belong to this node");
    report.expect_eq(name, expected, member.reason(&member.joiner, &hello).await);
    let refused = format!("WrongVersion {{ version: {VERSION_MAX} }}");
    let both_refused = format!("{refused} {refused}");
    report.expect_eq("builds that are too old or too new", &both_refused, member.incompatible_build_replies().await);
    for (name, bytes, reason) in link_cases() {
        report.expect_eq(name, reason, member.expect_close(&cluster, &bytes, reason).await);
    }
    let name = "the longest frame, announced and not sent";
    report.expect_eq(name, "closed by this side", member.announce_frame(FRAME_BYTES_MAX as u32).await);
    let name = "an undecodable call, which leaves the link open";
    report.expect_eq(name, "failed to decode a request", member.garbage_call(&cluster).await);
    check_growth(&mut cluster, before)?;
    let closed = until_closed(&mut silent, IDLE_TIMEOUT).await;
    // The node closes the socket before it writes the log line.
    let log = Log { cluster: &cluster };
    log.line_after(0, "handshake timed out").await?;
    let logged = log.lines_with("handshake timed out");
    report.expect_eq("silence", "1 line", closed.map(|()| format!("{logged} line")));
    check_still_serves(&cluster).await?;
    report.finish(8)
}

fn message_with_length(length: u32, body: &[u8]) -> Vec<u8> {
    [&MAGIC[..], &length.to_le_bytes(), body].concat()
}

fn message_of(body: &[u8]) -> Vec<u8> {
    message_with_length(body.len() as u32, body)
}

/// Connects as a joining machine does. It needs only the pins, which are in every join token.
fn joiner(token: &str) -> anyhow::Result<Transport> {
    let pins = token.split('.').skip(2).map(|pin| pin.parse::<Pin>().map_err(anyhow::Error::msg));
    let connector = joiner_config(pins.collect::<Result<_, _>>()?)?;
    Ok(Transport::Tls(connector, ServerName::try_from("any.internal")?))
}

/// Returns the cases without TLS: name, bytes, and the reason that the node logs when it closes.
fn plain_cases() -> Vec<(&'static str, Vec<u8>, &'static str)> {
    let hello = message_of(&codec::encode(&link_hello(1, NodeId(2), NodeId(1))));
    let garbage: Vec<u8> = (0..4_000u32).map(|at| (at.wrapping_mul(2_654_435_761) >> 24) as u8).collect();
    vec![
        ("garbage", garbage, "TLS: received corrupt message"),
        ("HTTP", b"GET /v1/ws HTTP/1.1\r\nHost: x\r\n\r\n".to_vec(), "TLS: received corrupt message"),
        ("a handshake without TLS", hello, "TLS: received corrupt message"),
        (
            "a truncated TLS handshake",
            b"\x16\x03\x01\x02\x00\x01\x00\x01\xfc\x03\x03".to_vec(),
            "connection lost: tls handshake eof",
        ),
    ]
}

/// Returns the cases over TLS: name, bytes, and the reason that the node logs when it closes.
fn tls_cases() -> Vec<(&'static str, Vec<u8>, &'static str)> {
    let not_a_peer = "not an everdesk peer: wrong first bytes";
    let hello = codec::encode(&link_hello(1, NodeId(2), NodeId(1)));
    let (mut foreign_tag, mut flipped, mut longer) = (hello.clone(), hello.clone(), hello.clone());
    foreign_tag[0] += 1;
    flipped[1] = 9;
    longer.push(0);
    let lower: Vec<u8> = message_with_length(4, b"xxxx").iter().map(u8::to_ascii_lowercase).collect();
    let garbage: Vec<u8> = (0..4_000u32).map(|at| (at.wrapping_mul(2_654_435_761) >> 24) as u8).collect();
    vec![
        ("garbage", garbage, not_a_peer),
        ("HTTP", b"GET /v1/ws HTTP/1.1\r\nHost: x\r\n\r\n".to_vec(), not_a_peer),
        ("the magic in lower case", lower, not_a_peer),
        (
            "a length of 4 GiB",
            message_with_length(u32::MAX, b"x"),
            "handshake message of 4294967295 bytes is longer than the limit of 32768",
        ),
        (
            "a length just above the limit",
            message_with_length(HELLO_BYTES_MAX as u32 + 1, &[0; HELLO_BYTES_MAX + 1]),
            "handshake message of 32769 bytes is longer than the limit of 32768",
        ),
        (
            "half a handshake",
            message_with_length(hello.len() as u32, &hello[..hello.len() / 2]),
            "connection lost: early eof",
        ),
        ("half the magic", MAGIC[..4].to_vec(), "connection lost: early eof"),
        ("an empty handshake", message_of(b""), "invalid handshake message: no bytes"),
        ("a message of another kind", message_of(&foreign_tag), "tag 41 where 40 was expected"),
        ("a handshake with a byte changed", message_of(&flipped), "invalid handshake message: cannot decode"),
        ("a handshake with a byte too many", message_of(&longer), "1 trailing bytes"),
    ]
}

/// Returns the cases after a valid handshake: name, bytes, and the reason that the node logs when it closes.
fn link_cases() -> Vec<(&'static str, Vec<u8>, &'static str)> {
    let unknown_kind = message(99, b"");
    let mut too_long = message(7, b"abc");
    too_long[4] = 200;
    vec![
        (
            "a frame of 4 GiB",
            u32::MAX.to_le_bytes().to_vec(),
            "frame of 4294967295 bytes is longer than the limit of 25165824",
        ),
        ("an unknown message kind", unknown_kind, "unknown message kind 99"),
        ("a message longer than its frame", too_long, "frame is truncated"),
        ("a frame that ends in a message's head", [&3u32.to_le_bytes()[..], b"abc"].concat(), "frame is truncated"),
    ]
}

/// A frame with one message for the meta group.
fn message(kind: u8, body: &[u8]) -> Vec<u8> {
    let mut message = vec![kind];
    message.extend_from_slice(&0u32.to_le_bytes());
    message.extend_from_slice(&77u64.to_le_bytes());
    message.extend_from_slice(body);
    let length = message.len() as u32;
    [&(length + 4).to_le_bytes()[..], &length.to_le_bytes(), &message].concat()
}

fn link_hello(cluster: u128, node: NodeId, to: NodeId) -> Hello {
    Hello::Link { cluster, node, to, incarnation: 1, protocol_min: VERSION_MIN, protocol_max: VERSION_MAX }
}

/// Sends bytes and waits until the node has closed the connection and logged the reason.
async fn expect_close(cluster: &Cluster, transport: &Transport, bytes: &[u8], reason: &str) -> anyhow::Result<String> {
    let log = Log { cluster };
    let before = log.lines_with(reason);
    let mut stream = transport.open_and_write(&cluster.node(1).peer, bytes).await?;
    // Shut down the write side, so that the node does not wait for the rest of a truncated message.
    let _ = stream.shutdown().await;
    until_closed(&mut stream, TIMEOUT).await?;
    log.line_after(before, reason).await?;
    Ok(reason.to_owned())
}

/// Reads and discards everything until the connection ends.
async fn until_closed(stream: &mut (impl AsyncRead + Unpin), within: Duration) -> anyhow::Result<()> {
    let mut bytes = [0; 4096];
    let closing = async {
        // An error also counts as a close, because closing with unread bytes resets the connection.
        while stream.read(&mut bytes).await.is_ok_and(|read| read > 0) {}
    };
    tokio::time::timeout(within, closing).await.context("the connection stays open")
}

async fn read_reply(stream: &mut Stream) -> anyhow::Result<HelloReply> {
    let reading = async {
        let mut head = [0; MAGIC.len()];
        stream.read_exact(&mut head).await?;
        ensure!(head == MAGIC, "the reply starts with {head:?}");
        let mut body = vec![0; stream.read_u32_le().await? as usize];
        stream.read_exact(&mut body).await?;
        Ok(codec::decode(&body)?)
    };
    tokio::time::timeout(TIMEOUT, reading).await.context("no reply to the handshake")?
}

/// A machine that has joined the cluster, and then sends malformed input.
struct Member {
    addr: String,
    cluster: u128,
    node: NodeId,
    token: String,
    address: NodeAddress,
    certificate_request: Vec<u8>,
    joiner: Transport,
    /// Connects with the member's certificate.
    transport: Transport,
}

impl Member {
    /// Joins with a token, as a node would. Nothing listens at its addresses.
    async fn join(cluster: &Cluster, token: String, joiner: Transport) -> anyhow::Result<Member> {
        let unused_address = || Ok::<_, anyhow::Error>(format!("127.0.0.1:{}", free_port()?));
        let address = NodeAddress { peer: unused_address()?, client: unused_address()?, admin: unused_address()? };
        let addr = cluster.node(1).peer.clone();
        let transport = joiner.clone();
        let key = new_key()?;
        let certificate_request = request(&key)?;
        let (cluster, node) = (0, NodeId(0));
        let mut member = Member { addr, cluster, node, token, address, certificate_request, joiner, transport };
        match member.ask(&member.join_hello(&member.token, 1, member.certificate_request.clone())).await? {
            HelloReply::Enrolled { cluster, node, certificate, issuer, trusted, .. } => {
                (member.cluster, member.node) = (cluster, node);
                let credentials = Credentials { key, certificate, issuer, trusted, authority: None };
                let (connector, name) = TlsIdentities::new(ClusterId(cluster), &credentials)?.connector(NodeId(1))?;
                member.transport = Transport::Tls(connector, name);
            }
            other => bail!("a valid token got {other:?}"),
        }
        Ok(member)
    }

    fn join_hello(&self, token: &str, request: u128, certificate_request: Vec<u8>) -> Hello {
        let (token, address) = (token.to_owned(), self.address.clone());
        let (protocol_min, protocol_max) = (VERSION_MIN, VERSION_MAX);
        Hello::Enroll { token, request, address, certificate_request, protocol_min, protocol_max }
    }

    /// Returns the handshakes that are refused: name, handshake, and reason.
    fn hellos(&self) -> Vec<(&'static str, Hello, &'static str)> {
        let (founder, unknown) = (NodeId(1), NodeId(77));
        let link = |cluster, node, to| link_hello(cluster, node, to);
        let (token, address) = (self.token.clone(), self.address.clone());
        let (protocol_min, protocol_max) = (VERSION_MIN, VERSION_MAX);
        let old_join = Hello::Join { token, request: 1, address, protocol_min, protocol_max };
        let no_request = "invalid certificate request";
        vec![
            (
                "a foreign cluster id",
                link(self.cluster ^ 1, self.node, founder),
                "this node belongs to another cluster",
            ),
            ("a link for another node", link(self.cluster, self.node, unknown), "this address belongs to another node"),
            ("a link from a non-member", link(self.cluster, unknown, founder), "not a member of this cluster"),
            ("a link from the node itself", link(self.cluster, founder, founder), "not a member of this cluster"),
            (
                "an unknown join token",
                self.join_hello("join.x", 2, self.certificate_request.clone()),
                "unknown join token",
            ),
            (
                "a used join token",
                self.join_hello(&self.token, 2, self.certificate_request.clone()),
                "this join token was already used",
            ),
            ("a repeated join without a certificate request", self.join_hello(&self.token, 1, Vec::new()), no_request),
            ("a join without a certificate request", old_join, "this cluster requires a certificate request"),
        ]
    }

    /// Returns the replies to a link from a build that is too old, and to a join from one that is too new.
    async fn incompatible_build_replies(&self) -> anyhow::Result<String> {
        let (cluster, node, to) = (self.cluster, self.node, NodeId(1));
        let link = Hello::Link { cluster, node, to, incarnation: 1, protocol_min: 0, protocol_max: 0 };
        let (token, address) = (String::from("join.x"), self.address.clone());
        let (certificate_request, protocol_min) = (self.certificate_request.clone(), VERSION_MAX + 1);
        let join =
            Hello::Enroll { token, request: 3, address, certificate_request, protocol_min, protocol_max: protocol_min };
        Ok(format!("{:?} {:?}", self.ask(&link).await?, self.ask(&join).await?))
    }

    async fn ask(&self, hello: &Hello) -> anyhow::Result<HelloReply> {
        read_reply(&mut self.transport.open_and_write(&self.addr, &message_of(&codec::encode(hello))).await?).await
    }

    /// Returns why the node refuses this handshake. The node must close the connection after its reply.
    async fn reason(&self, transport: &Transport, hello: &Hello) -> anyhow::Result<String> {
        let mut stream = transport.open_and_write(&self.addr, &message_of(&codec::encode(hello))).await?;
        let HelloReply::Refused { reason } = read_reply(&mut stream).await? else {
            bail!("the handshake was accepted")
        };
        until_closed(&mut stream, TIMEOUT).await?;
        Ok(reason)
    }

    async fn link(&self) -> anyhow::Result<Stream> {
        let hello = message_of(&codec::encode(&link_hello(self.cluster, self.node, NodeId(1))));
        // The node refuses a second link until it has noticed that the last one is closed.
        wait::until("the node accepts a member's link", TIMEOUT, async || {
            let mut stream = self.transport.open_and_write(&self.addr, &hello).await.ok()?;
            matches!(read_reply(&mut stream).await.ok()?, HelloReply::Linked { .. }).then_some(stream)
        })
        .await
    }

    /// Sends bytes on a link, and waits until the node has closed it and logged the reason.
    async fn expect_close(&self, cluster: &Cluster, bytes: &[u8], reason: &str) -> anyhow::Result<String> {
        let log = Log { cluster };
        let before = log.lines_with(reason);
        let mut stream = self.link().await?;
        stream.write_all(bytes).await?;
        stream.flush().await?;
        until_closed(&mut stream, TIMEOUT).await?;
        log.line_after(before, reason).await?;
        Ok(reason.to_owned())
    }

    /// Announces a frame of a permitted length. The node must wait for its bytes.
    async fn announce_frame(&self, length: u32) -> anyhow::Result<String> {
        let mut stream = self.link().await?;
        stream.write_all(&length.to_le_bytes()).await?;
        stream.flush().await?;
        let closed = until_closed(&mut stream, Duration::from_millis(300)).await;
        ensure!(closed.is_err(), "the node closed the link");
        Ok("closed by this side".to_owned())
    }

    /// Sends two garbage calls to a shard's leader. The second one shows that the link still carries messages.
    async fn garbage_call(&self, cluster: &Cluster) -> anyhow::Result<String> {
        let (log, part) = (Log { cluster }, "failed to decode a request");
        let before = log.lines_with(part);
        let mut stream = self.link().await?;
        for _ in 0..2 {
            stream.write_all(&message(7, b"\xff\xff garbage")).await?;
        }
        stream.flush().await?;
        log.line_after(before + 1, part).await?;
        Ok(part.to_owned())
    }
}
