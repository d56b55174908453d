//! Keeps a connection to every other node: dials peers with a higher ID, accepts those with a lower ID, and runs a
//! reader and a writer per link.
//! Invariant: between two nodes at most one link is current, and its end is reported at once.

use super::frame::{Message, MessageKind, messages, next_frame};
use super::hello::{HandshakeError, read_message, write_message};
use super::peer::{Caller, OtherProcess, Peer};
use super::socket::{Listener, Socket};
use crate::tls::{PeerCipher, Pin, TlsIdentities, joiner_config};
use bytes::BytesMut;
use parking_lot::Mutex;
use proto::ids::{ClusterId, NodeId, ShardId};
use proto::peer::{Hello, HelloReply};
use proto::version::{VERSION_MAX, version_text};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};
use tokio::io::{AsyncReadExt, AsyncWriteExt, BufReader, ReadHalf, WriteHalf};
use tokio::sync::watch;
use tokio_rustls::TlsStream;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

/// A connection that has not completed its handshake after this time is closed.
const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(5);
/// Pause between attempts to dial a peer that is down.
const REDIAL_INTERVAL: Duration = Duration::from_millis(100);
/// Pause before the next attempt after a peer has refused the link.
const REFUSED_PAUSE: Duration = Duration::from_secs(1);
/// A link that received nothing for this long is closed: a machine that lost its power does not close its sockets.
const SILENCE_TIMEOUT: Duration = Duration::from_secs(5);
/// Maximum number of concurrent handshakes.
const HANDSHAKES_MAX: usize = 64;
/// How much a link reads from its socket at once. rustls alone reads 4 KiB at a time, so an append of a megabyte would
/// need 250 reads.
const READ_BYTES: usize = 64 << 10;

/// The refusal for a second process with a node's identity. Nodes match on this text, so it must never change.
pub const DUPLICATE_TEXT: &str = "the node runs from a copy of its data directory";
pub const NOT_MEMBER_TEXT: &str = "not a member of this cluster";
const CONNECTED_TEXT: &str = "this node is still connected over another link";

type Stream = TlsStream<BufReader<Socket>>;

/// The identity that this node presents to its peers, and the settings of its links.
#[derive(Clone)]
pub struct TransportConfig {
    pub cluster: ClusterId,
    pub node: NodeId,
    /// Identifies this process, so that peers notice two copies of one data directory.
    pub incarnation: u64,
    /// An idle link sends an empty frame at this interval.
    pub keepalive: Duration,
    pub tls: Arc<TlsIdentities>,
}

/// The callbacks from the transport into the node. They run on the link's reader task and must not block.
pub trait Inbound: Send + Sync + 'static {
    /// The messages of one frame, in order, without answers to calls of this node.
    fn messages(&self, caller: &Caller, messages: Vec<Message>);
    /// A link came up (`true`) or broke.
    fn link(&self, peer: &Arc<Peer>, link: u64, up: bool);
    /// A machine asks to join the cluster.
    fn join(&self, hello: Hello) -> futures_util::future::BoxFuture<'static, HelloReply>;
    /// Why a node may not link to this one; `None` if it may.
    fn refusal(&self, node: NodeId) -> Option<&'static str>;
    /// Whether a peer runs from an outdated copy of its data directory.
    fn is_older_copy(&self, peer: NodeId, incarnation: u64) -> bool;
    /// The active version, as far as this node knows.
    fn version(&self) -> u16;
    /// A handshake showed the newest version that this build and the peer's both support.
    fn negotiated(&self, _peer: NodeId, _version: u16) {}
    /// A peer uses a version that this build does not support, because this node was not upgraded in time.
    fn outdated(&self, version: u16);
    /// A peer refuses to link to this node. `reason` is the text of its `refusal`.
    fn refused(&self, reason: &str);
}

/// The links from this node to all others.
pub struct Transport {
    config: TransportConfig,
    /// The incarnation that handshakes currently send. Its lower 32 bits never change.
    incarnation: AtomicU64,
    inbound: Arc<dyn Inbound>,
    peers: Mutex<BTreeMap<NodeId, KnownPeer>>,
    next_link: AtomicU64,
    /// For fault drills: groups for which this node sends nothing until the given time.
    muted: Mutex<BTreeMap<ShardId, Instant>>,
    tasks: TaskTracker,
    stop: CancellationToken,
}

struct KnownPeer {
    peer: Arc<Peer>,
    address: Arc<Mutex<String>>,
}

impl Transport {
    pub fn new(config: TransportConfig, inbound: Arc<dyn Inbound>, stop: CancellationToken) -> Arc<Self> {
        Arc::new(Transport {
            incarnation: config.incarnation.into(),
            config,
            inbound,
            peers: Mutex::default(),
            next_link: AtomicU64::new(1),
            muted: Mutex::default(),
            tasks: TaskTracker::new(),
            stop,
        })
    }

    pub fn set_incarnation(&self, incarnation: u64) {
        self.incarnation.store(incarnation, Ordering::SeqCst);
    }

    /// For fault drills: this node's replica of the group sends nothing for this long.
    pub fn mute(&self, shard: ShardId, duration: Duration) {
        self.muted.lock().insert(shard, Instant::now() + duration);
    }

    pub fn is_muted(&self, shard: ShardId) -> bool {
        let mut muted = self.muted.lock();
        match muted.get(&shard) {
            None => false,
            Some(until) if Instant::now() < *until => true,
            Some(_) => {
                muted.remove(&shard);
                false
            }
        }
    }

    /// The peer, if it is known.
    pub fn peer(&self, node: NodeId) -> Option<Arc<Peer>> {
        self.peers.lock().get(&node).map(|known| known.peer.clone())
    }

    pub fn peers(&self) -> Vec<Arc<Peer>> {
        self.peers.lock().values().map(|known| known.peer.clone()).collect()
    }

    /// Adds a node, and keeps dialling it if its ID is higher than ours. Idempotent; a new address is used from the
    /// next dial on.
    pub fn add_peer(self: &Arc<Self>, node: NodeId, address: &str) -> Arc<Peer> {
        let mut peers = self.peers.lock();
        if let Some(known) = peers.get(&node) {
            *known.address.lock() = address.to_string();
            return known.peer.clone();
        }
        let peer = Arc::new(Peer::new(node));
        let address = Arc::new(Mutex::new(address.to_string()));
        peers.insert(node, KnownPeer { peer: peer.clone(), address: address.clone() });
        if node > self.config.node {
            let transport = self.clone();
            let dialled = peer.clone();
            self.tasks.spawn(async move { transport.dial_loop(dialled, address).await });
        }
        peer
    }

    /// Removes a node: ends its link, and no longer dials it or sends to it.
    pub fn forget_peer(&self, node: NodeId) {
        let known = self.peers.lock().remove(&node);
        if let Some(known) = known {
            known.peer.removed.cancel();
        }
    }

    /// Accepts links until the stop token fires.
    pub fn serve(self: &Arc<Self>, listener: Arc<Listener>) {
        let transport = self.clone();
        let permits = Arc::new(tokio::sync::Semaphore::new(HANDSHAKES_MAX));
        self.tasks.spawn(async move {
            loop {
                let accepted = tokio::select! {
                    accepted = listener.accept() => accepted,
                    () = transport.stop.cancelled() => return,
                };
                match accepted {
                    Ok(socket) => {
                        // Over the limit the connection is dropped. A peer dials again.
                        let Ok(permit) = permits.clone().try_acquire_owned() else { continue };
                        let handler = transport.clone();
                        transport.tasks.spawn(async move { handler.accept(socket, permit).await });
                    }
                    Err(error) => {
                        tracing::warn!(%error, "peer accept failed");
                        tokio::time::sleep(Duration::from_millis(50)).await;
                    }
                }
            }
        });
    }

    async fn dial_loop(self: Arc<Self>, peer: Arc<Peer>, address: Arc<Mutex<String>>) {
        while !self.stop.is_cancelled() && !peer.removed.is_cancelled() {
            let target = address.lock().clone();
            let mut pause = REDIAL_INTERVAL;
            let preferred = self.config.tls.watch_cipher();
            match tokio::time::timeout(HANDSHAKE_TIMEOUT, self.dial(&peer, &target)).await {
                Ok(Ok((socket, incarnation))) => self.run_link(&peer, incarnation, socket, preferred).await,
                Ok(Err(HandshakeError::Io(_))) | Err(_) => {}
                Ok(Err(HandshakeError::Tls(error))) => {
                    let text = "a different node or cluster responded at this peer's address: \
                     the peer was replaced and should be removed, or the cluster was recreated without this node";
                    tracing::warn!(peer = %peer.node, %error, "{text}");
                    pause = REFUSED_PAUSE;
                }
                Ok(Err(error)) => {
                    tracing::warn!(peer = %peer.node, %error, "peer refused the link");
                    pause = REFUSED_PAUSE;
                }
            }
            tokio::select! {
                () = tokio::time::sleep(pause) => {}
                () = self.stop.cancelled() => return,
            }
        }
    }

    /// Returns the connection and the peer's incarnation.
    async fn dial(&self, peer: &Peer, address: &str) -> Result<(Stream, u64), HandshakeError> {
        let (socket, reply) = self.send_hello(peer.node, address, (self.inbound.version(), VERSION_MAX)).await?;
        match reply {
            HelloReply::Linked { incarnation, .. } if self.inbound.is_older_copy(peer.node, incarnation) => {
                Err(HandshakeError::Refused(DUPLICATE_TEXT.into()))
            }
            HelloReply::Linked { incarnation, protocol } => {
                self.inbound.negotiated(peer.node, protocol);
                Ok((socket, incarnation))
            }
            HelloReply::Refused { reason } => {
                self.inbound.refused(&reason);
                Err(HandshakeError::Refused(reason))
            }
            HelloReply::WrongVersion { version } => {
                if version > VERSION_MAX {
                    self.inbound.outdated(version);
                }
                Err(HandshakeError::Refused(version_text(version)))
            }
            _ => Err(HandshakeError::Refused("unexpected response".into())),
        }
    }

    /// Asks a node why it would refuse a link to this one. Returns `None` if it has no reason or does not respond. This
    /// creates no link, because no build supports version 0, and the other node checks versions last.
    pub async fn fetch_refusal_reason(&self, node: NodeId, address: &str) -> Option<String> {
        match tokio::time::timeout(HANDSHAKE_TIMEOUT, self.send_hello(node, address, (0, 0))).await {
            Ok(Ok((_, HelloReply::Refused { reason }))) => Some(reason),
            _ => None,
        }
    }

    /// Opens a link to a node with a lower ID. That node normally dials, but it only knows this node's old address.
    /// # Errors
    /// The node could not be reached, or refused the link.
    pub async fn dial_back(self: &Arc<Self>, peer: Arc<Peer>, address: &str) -> Result<(), HandshakeError> {
        let (transport, preferred) = (self.clone(), self.config.tls.watch_cipher());
        let dialled = tokio::time::timeout(HANDSHAKE_TIMEOUT, self.dial(&peer, address)).await;
        let (socket, incarnation) = dialled.unwrap_or(Err(HandshakeError::Timeout))?;
        self.tasks.spawn(async move { transport.run_link(&peer, incarnation, socket, preferred).await });
        Ok(())
    }

    /// Connects to a node, and sends this node's identity and supported versions.
    async fn send_hello(
        &self,
        to: NodeId,
        address: &str,
        (protocol_min, protocol_max): (u16, u16),
    ) -> Result<(Stream, HelloReply), HandshakeError> {
        let (tls, name) = self.config.tls.connector(to).map_err(|error| HandshakeError::Refused(error.to_string()))?;
        let socket = BufReader::with_capacity(READ_BYTES, Socket::connect(address).await?);
        let mut socket = TlsStream::from(tls.connect(name, socket).await?);
        let (cluster, node, incarnation) =
            (self.config.cluster.0, self.config.node, self.incarnation.load(Ordering::SeqCst));
        write_message(&mut socket, &Hello::Link { cluster, node, to, incarnation, protocol_min, protocol_max }).await?;
        let reply = read_message(&mut socket).await?;
        Ok((socket, reply))
    }

    async fn accept(self: Arc<Self>, socket: Socket, permit: tokio::sync::OwnedSemaphorePermit) {
        let preferred = self.config.tls.watch_cipher();
        let received = tokio::time::timeout(HANDSHAKE_TIMEOUT, self.receive_hello(socket)).await;
        let (mut socket, hello) = match received {
            Ok(Ok(received)) => received,
            Ok(Err(error)) => {
                tracing::info!(%error, "peer connection closed");
                return;
            }
            Err(_) => {
                tracing::info!(error = %HandshakeError::Timeout, "peer connection closed");
                return;
            }
        };
        let reply = self.answer_hello(hello.clone(), &socket).await;
        let linked = matches!(reply, HelloReply::Linked { .. });
        if write_message(&mut socket, &reply).await.is_err() {
            return;
        }
        drop(permit);
        let Hello::Link { node, incarnation, .. } = hello else { return };
        if linked {
            let peer = self.peer(node).unwrap_or_else(|| self.add_peer(node, ""));
            self.run_link(&peer, incarnation, socket, preferred).await;
        }
    }

    async fn receive_hello(&self, socket: Socket) -> Result<(Stream, Hello), HandshakeError> {
        socket.configure_low_latency()?;
        let socket = BufReader::with_capacity(READ_BYTES, socket);
        let mut socket = TlsStream::from(self.config.tls.acceptor().accept(socket).await?);
        let hello = read_message(&mut socket).await?;
        Ok((socket, hello))
    }

    async fn answer_hello(&self, hello: Hello, socket: &Stream) -> HelloReply {
        let refuse = |reason: &str| HelloReply::Refused { reason: reason.to_string() };
        match &hello {
            Hello::Link { cluster, node, to, incarnation, protocol_min, protocol_max } => {
                if *cluster != self.config.cluster.0 {
                    return refuse("this node belongs to another cluster");
                }
                if *to != self.config.node {
                    return refuse("this address belongs to another node");
                }
                if *node == self.config.node {
                    return refuse(NOT_MEMBER_TEXT);
                }
                if let Some(reason) = self.inbound.refusal(*node) {
                    return refuse(reason);
                }
                if !self.config.tls.is_certificate_of(socket.get_ref().1.peer_certificates(), *node) {
                    return refuse("the certificate does not belong to this node");
                }
                if self.inbound.is_older_copy(*node, *incarnation) {
                    return refuse(DUPLICATE_TEXT);
                }
                if let Some(peer) = self.peer(*node) {
                    match peer.find_other_process(*incarnation).await {
                        Some(OtherProcess::Running) => return refuse(DUPLICATE_TEXT),
                        Some(OtherProcess::Silent) => return refuse(CONNECTED_TEXT),
                        None => {}
                    }
                }
                // Check versions only after authentication, so that an outsider cannot make a node stop.
                if *protocol_min > VERSION_MAX {
                    self.inbound.outdated(*protocol_min);
                    return refuse("this node supports only older versions and is shutting down");
                }
                let version = self.inbound.version();
                if *protocol_max < version {
                    return HelloReply::WrongVersion { version };
                }
                // The node with the lower ID normally dials, so a connection from `dial_back` must not replace a link.
                if *node > self.config.node && self.peer(*node).is_some_and(|peer| peer.is_up()) {
                    return refuse(CONNECTED_TEXT);
                }
                let protocol = VERSION_MAX.min(*protocol_max);
                self.inbound.negotiated(*node, protocol);
                HelloReply::Linked { incarnation: self.incarnation.load(Ordering::SeqCst), protocol }
            }
            Hello::Join { .. } => refuse("this cluster requires a certificate request: join with a newer version"),
            Hello::Enroll { .. } => self.inbound.join(hello).await,
        }
    }

    /// `preferred` was subscribed before the handshake, so that a change during the handshake is not missed.
    async fn run_link(
        self: &Arc<Self>,
        peer: &Arc<Peer>,
        incarnation: u64,
        socket: Stream,
        preferred: watch::Receiver<PeerCipher>,
    ) {
        let cipher = PeerCipher::from_suite(socket.get_ref().1.negotiated_cipher_suite());
        let link = self.next_link.fetch_add(1, Ordering::Relaxed);
        peer.set_addresses(socket.get_ref().0.get_ref().ends());
        let (reader, writer) = tokio::io::split(socket);
        {
            let _transition = peer.transition.lock();
            if let Some(old) = peer.current_link()
                && peer.link_down(old)
            {
                // The peer dialled again, so it noticed earlier that the old link is dead.
                self.inbound.link(peer, old, false);
            }
            peer.incarnation.store(incarnation, Ordering::SeqCst);
            peer.link_up(link);
            tracing::info!(peer = %peer.node, cipher = cipher.name(), "link up");
            self.inbound.link(peer, link, true);
        }
        let links = metrics::gauge!("chat_peer_links", "cipher" => cipher.name());
        links.increment(1);
        let end = tokio::select! {
            end = read_loop(&self.inbound, Caller { peer: peer.clone(), link }, reader) => end,
            end = write_loop(peer, link, writer, self.config.keepalive) => end,
            end = cipher_changed(preferred, cipher) => end,
            () = peer.removed.cancelled() => Ok(()),
            () = self.stop.cancelled() => Ok(()),
        };
        links.decrement(1);
        let _transition = peer.transition.lock();
        if peer.link_down(link) {
            let error = end.err().map_or_else(|| "closed".to_string(), |error| error.to_string());
            tracing::info!(peer = %peer.node, error, "link down");
            self.inbound.link(peer, link, false);
        }
    }

    /// Ends every link and waits for the tasks.
    pub async fn stopped(&self) {
        self.tasks.close();
        self.tasks.wait().await;
    }
}

/// Ends a link when the setting changes to a cipher other than the one in use. A mismatch alone does not end the link,
/// because an older peer does not support SM4.
async fn cipher_changed(mut preferred: watch::Receiver<PeerCipher>, in_use: PeerCipher) -> std::io::Result<()> {
    while preferred.changed().await.is_ok() && *preferred.borrow() == in_use {}
    Err(std::io::Error::other("peer_cipher has changed"))
}

async fn read_loop(inbound: &Arc<dyn Inbound>, caller: Caller, mut reader: ReadHalf<Stream>) -> std::io::Result<()> {
    let peer = &caller.peer;
    let mut buffer = BytesMut::with_capacity(64 << 10);
    loop {
        while let Some(frame) = next_frame(&mut buffer).map_err(std::io::Error::other)? {
            peer.unpaused().await;
            let mut found = messages(frame).map_err(std::io::Error::other)?;
            found.retain(|message| {
                let is_answer = message.kind == MessageKind::Answer;
                if is_answer {
                    peer.answered(message.clone());
                }
                !is_answer
            });
            if !found.is_empty() {
                inbound.messages(&caller, found);
            }
        }
        // Space for a frame of known length is already reserved. Reserving more would copy the part that has arrived.
        if buffer.len() < 4 && buffer.capacity() < 4 << 10 {
            buffer.reserve(64 << 10);
        }
        match tokio::time::timeout(SILENCE_TIMEOUT, reader.read_buf(&mut buffer)).await {
            Ok(read) => {
                if read? == 0 {
                    return Ok(());
                }
                peer.record_received();
            }
            Err(_) => return Err(std::io::Error::new(std::io::ErrorKind::TimedOut, "silent")),
        }
    }
}

async fn write_loop(peer: &Peer, link: u64, mut writer: WriteHalf<Stream>, keepalive: Duration) -> std::io::Result<()> {
    let mut frame = Vec::with_capacity(64 << 10);
    loop {
        if !peer.take(link, &mut frame) {
            return Ok(());
        }
        let is_empty = frame.len() == 4;
        // If there is nothing to send for a while, send the empty frame as a keepalive.
        if is_empty && tokio::time::timeout(keepalive, peer.wake.notified()).await.is_ok() {
            // Other tasks may have something for the same frame, for example the heartbeats of other groups.
            tokio::task::yield_now().await;
            continue;
        }
        writer.write_all(&frame).await?;
        // TLS buffers what the socket did not accept at once.
        writer.flush().await?;
        if frame.capacity() > (2 << 20) {
            frame.shrink_to(64 << 10);
        }
        peer.unpaused().await;
    }
}

/// Sends a join request to the node at `address`, but only if its cluster has one of these pins.
/// # Errors
/// The connection failed or the other side refused. `Tls`: another cluster answers there, and it was not sent the
/// token.
pub async fn dial_join(address: &str, pins: &[Pin], hello: &Hello) -> Result<HelloReply, HandshakeError> {
    let tls = joiner_config(pins.to_vec()).map_err(|error| HandshakeError::Refused(error.to_string()))?;
    let any = rustls::pki_types::ServerName::IpAddress(std::net::Ipv4Addr::LOCALHOST.into());
    let exchange = async {
        let mut socket = tls.connect(any, Socket::connect(address).await?).await?;
        write_message(&mut socket, hello).await?;
        read_message(&mut socket).await
    };
    tokio::time::timeout(HANDSHAKE_TIMEOUT * 2, exchange).await.unwrap_or(Err(HandshakeError::Timeout))
}
