//! A fast visitor client for the closed loop: it opens a WebSocket, sends `hello`, and encodes frames directly.
//! Invariant: the seqs in a session's acks are consecutive. A gap aborts the run.

use std::time::Duration;

use anyhow::{Context, bail, ensure};
use everdesk_client::{ChatClient, Config, ResumePoint};
use harness::cluster::SITE;
use harness::http::Connection;
use proto::client::http::VisitorCreated;
use proto::client::limits::{SUBPROTOCOL, SUBPROTOCOL_PROTOBUF};
use proto::client::{ClientFrame, Content, Encoded, ErrorCode, Format, Hello, Party, Reply, Send, SessionSeq, Verb};
use proto::ids::SessionId;

use crate::Load;
use crate::closed_loop::{ClosedLoop, Lane};
use crate::results::LevelResult;
use crate::target::{Target, TargetArgs};
use crate::texts::Texts;
use crate::wire::{Answer, BufferedSocket, Wire, find, put_number, take_number};

const RETRY_AFTER: Duration = Duration::from_millis(50);

/// Measures every level on the same cluster, each with new sessions.
/// # Errors
/// The cluster does not start, or a node violated the protocol.
pub async fn measure(load: &Load, args: &TargetArgs) -> anyhow::Result<Vec<LevelResult>> {
    let target = Target::open(args).await?;
    let mut levels = Vec::new();
    for in_flight in load.levels() {
        let level = measure_level(&target, load, in_flight).await?;
        eprintln!("everdesk {level}");
        levels.push(level);
    }
    Ok(levels)
}

/// Measures one level with new sessions.
/// # Errors
/// A node violated the protocol.
pub async fn measure_level(target: &Target, load: &Load, in_flight: usize) -> anyhow::Result<LevelResult> {
    open_level(target, load, in_flight).await?.run(load, async || target.counters().await).await
}

/// Creates the sessions and sockets for one level.
/// # Errors
/// A node refuses.
pub async fn open_level(target: &Target, load: &Load, in_flight: usize) -> anyhow::Result<ClosedLoop<EverdeskWire>> {
    let (clients, addresses) = (target.clients(), target.socket_addresses());
    let sockets = load.sockets(in_flight);
    let mut lanes = Vec::with_capacity(sockets);
    let mut texts = load.texts();
    for number in 0..sockets {
        let addr = &clients[number % clients.len()];
        let visitor = create_visitors(addr, 1).await?.pop().context("no visitor")?;
        let socket = connect_with(&addresses[number % addresses.len()], &visitor, load.format(), "").await?;
        let wire = EverdeskWire { format: load.format(), ..EverdeskWire::new(visitor.session, texts.fork()) };
        lanes.push(Lane::new(socket, wire));
    }
    Ok(ClosedLoop::new(in_flight, lanes))
}

/// Creates visitors over one connection.
/// # Errors
/// The node refuses.
pub async fn create_visitors(addr: &str, count: usize) -> anyhow::Result<Vec<VisitorCreated>> {
    let mut connection = Connection::open(addr).await?;
    let mut visitors = Vec::with_capacity(count);
    let path = format!("/v1/sites/{SITE}/visitors");
    while visitors.len() < count {
        let answer = connection.request("POST", &path, &[("Content-Type", "application/json")], b"{}").await?;
        match answer.status {
            200 => visitors.push(serde_json::from_slice(&answer.body)?),
            429 | 503 => tokio::time::sleep(RETRY_AFTER).await,
            status => bail!("failed to create a visitor: status {status}: {}", answer.text()),
        }
    }
    Ok(visitors)
}

/// Starts the full client for a visitor, and discards the events that it receives.
pub fn start_client(nodes: Vec<String>, visitor: &VisitorCreated) -> ChatClient {
    let config = Config::new(nodes, visitor.token.clone(), Party::Visitor(visitor.visitor));
    let resume = vec![ResumePoint { session: visitor.session, seq: 0, last_n: 0 }];
    ChatClient::start(Config { resume, ..config }).0
}

/// Connects, upgrades to a WebSocket and sends the hello.
/// # Errors
/// The node refuses.
pub async fn connect(addr: &str, visitor: &VisitorCreated) -> anyhow::Result<BufferedSocket> {
    connect_with(addr, visitor, Format::Json, "").await
}

/// Like [`connect`], with a format and a query that starts with `?`.
/// # Errors
/// The node refuses.
pub async fn connect_with(
    addr: &str,
    visitor: &VisitorCreated,
    format: Format,
    query: &str,
) -> anyhow::Result<BufferedSocket> {
    let subprotocol = if format == Format::Json { SUBPROTOCOL } else { SUBPROTOCOL_PROTOBUF };
    let mut socket = BufferedSocket::connect(addr).await?;
    let host = addr.trim_start_matches(crate::tls::SCHEME);
    let upgrade = format!(
        "GET /v1/ws{query} HTTP/1.1\r\nHost: {host}\r\nUpgrade: websocket\r\nConnection: Upgrade\r\nSec-WebSocket-Version: 13\r\n\
         Sec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\nSec-WebSocket-Protocol: {subprotocol}\r\n\r\n"
    );
    socket.out.extend_from_slice(upgrade.as_bytes());
    socket.flush().await?;
    let head = loop {
        socket.read().await?;
        if let Some(end) = find(socket.unread(), b"\r\n\r\n") {
            break end + 4;
        }
    };
    let status = String::from_utf8_lossy(&socket.unread()[..head]).lines().next().unwrap_or_default().to_owned();
    ensure!(status.contains(" 101 "), "the WebSocket upgrade failed: {status}");
    socket.advance(head);
    let resume = vec![SessionSeq { session: visitor.session, seq: 0, watch: false }];
    let hello = Hello { token: visitor.token.as_str().into(), device: "bench".into(), resume };
    put_request(&ClientFrame { id: 0, verb: Verb::Hello(hello) }, format, &mut socket.out);
    socket.flush().await?;
    let answer = next_message(&mut socket).await?;
    let answer = format.parse_reply(&answer).map_err(anyhow::Error::msg)?;
    ensure!(matches!(answer.body, Reply::Welcome(_)), "expected a welcome, got {}", answer.to_json());
    Ok(socket)
}

/// Waits for the next text or binary message, and answers pings meanwhile.
/// # Errors
/// The node closed the socket, or violated the protocol.
pub async fn next_message(socket: &mut BufferedSocket) -> anyhow::Result<Vec<u8>> {
    loop {
        let Some(Frame { opcode, head, end }) = frame(socket.unread())? else {
            socket.read().await?;
            continue;
        };
        let body = socket.unread()[head..end].to_vec();
        socket.advance(end);
        match opcode {
            1 | 2 => return Ok(body),
            8 => bail!("the node closed the socket: {}", String::from_utf8_lossy(body.get(2..).unwrap_or_default())),
            9 => {
                socket.out.extend_from_slice(&PONG);
                socket.flush().await?;
            }
            _ => {}
        }
    }
}

/// An empty pong, masked with zeros.
const PONG: [u8; 6] = [0x8a, 0x80, 0, 0, 0, 0];

/// One visitor's session on one socket.
pub struct EverdeskWire {
    format: Format,
    pub session: SessionId,
    /// `,"send":{"session":"...","text":"`, the same for every message.
    before_text: Vec<u8>,
    texts: Texts,
    seq_last: u64,
}

impl EverdeskWire {
    pub fn new(session: SessionId, texts: Texts) -> Self {
        let before_text = format!(r#","send":{{"session":"{session}","text":""#).into_bytes();
        EverdeskWire { format: Format::Json, session, before_text, texts, seq_last: 0 }
    }

    /// Parses a whole frame. This handles every frame that the fast path, `quick_ack`, does not recognize.
    fn parse_frame(&mut self, text: &[u8]) -> anyhow::Result<Option<Answer>> {
        let frame_text = || String::from_utf8_lossy(text).into_owned();
        let frame = self.format.parse_reply(text).map_err(anyhow::Error::msg).with_context(frame_text)?;
        match (frame.body, frame.id) {
            // After a timeout, a message can arrive as an event before its retry is acknowledged.
            (Reply::Ack(ack), Some(n)) if ack.dup && ack.seq <= self.seq_last => Ok(Some(Answer::Acked { n })),
            (Reply::Ack(ack), Some(n)) => self.acked(n, ack.seq).map(Some),
            (Reply::Event(event), _) => {
                ensure!(event.seq == self.seq_last + 1, "seq {} after {}", event.seq, self.seq_last);
                self.seq_last = event.seq;
                Ok(None)
            }
            (Reply::Error(error), Some(n)) if error.code.retryable() => {
                let gap = error.code == ErrorCode::CidGap;
                let after = error.retry_after_ms.map_or(RETRY_AFTER, Duration::from_millis);
                Ok(Some(Answer::Refused { n, after: if gap { Duration::ZERO } else { after } }))
            }
            (Reply::Error(_), _) => bail!("the send was refused permanently: {}", frame_text()),
            _ => Ok(None),
        }
    }

    fn acked(&mut self, n: u64, seq: u64) -> anyhow::Result<Answer> {
        ensure!(seq == self.seq_last + 1, "send {n} was acked at seq {seq} after {}", self.seq_last);
        self.seq_last = seq;
        Ok(Answer::Acked { n })
    }
}

impl Wire for EverdeskWire {
    fn put(&mut self, n: u64, out: &mut Vec<u8>) {
        if self.format == Format::Protobuf {
            let text = std::str::from_utf8(self.texts.next_text()).expect("texts are UTF-8").into();
            let content = Content::Text { text, reply_to: None, attachments: Vec::new() };
            let send = Send { session: self.session, cid: format!("c{n}").into(), content, n: Some(n) };
            return put_request(&ClientFrame { id: n, verb: Verb::Send(send) }, self.format, out);
        }
        // The frame header has a 16-bit length and a mask of zeros, which leaves the payload unchanged.
        let start = out.len();
        out.extend_from_slice(&[0x81, 0x80 | 126, 0, 0, 0, 0, 0, 0]);
        out.extend_from_slice(b"{\"id\":");
        put_number(n, out);
        out.extend_from_slice(&self.before_text);
        out.extend_from_slice(self.texts.next_text());
        out.extend_from_slice(b"\",\"cid\":\"c");
        put_number(n, out);
        out.extend_from_slice(b"\",\"n\":");
        put_number(n, out);
        out.extend_from_slice(b"}}");
        let length = out.len() - start - 8;
        out[start + 2..start + 4].copy_from_slice(&(length as u16).to_be_bytes());
    }

    fn take(&mut self, input: &[u8], out: &mut Vec<u8>) -> anyhow::Result<Option<(usize, Option<Answer>)>> {
        let Some(frame) = frame(input)? else { return Ok(None) };
        let body = &input[frame.head..frame.end];
        let answer = match frame.opcode {
            1 | 2 => match quick_ack(body) {
                Some((n, seq)) => Some(self.acked(n, seq)?),
                None => self.parse_frame(body)?,
            },
            9 => {
                out.extend_from_slice(&PONG);
                None
            }
            8 => bail!("the node closed the socket: {}", String::from_utf8_lossy(body.get(2..).unwrap_or_default())),
            _ => None,
        };
        Ok(Some((frame.end, answer)))
    }
}

/// Reads id and seq of an ack in the form in which a node writes it:
/// `{"id":7,"ack":{"session":"<32>","cid":"c7","seq":7,"ts":..}}`.
fn quick_ack(body: &[u8]) -> Option<(u64, u64)> {
    const ACK_SESSION_PREFIX: &[u8] = b",\"ack\":{\"session\":\"";
    const SEQ: &[u8] = b"\",\"seq\":";
    let rest = body.strip_prefix(b"{\"id\":")?;
    let (n, len) = take_number(rest)?;
    let rest = rest[len..].strip_prefix(ACK_SESSION_PREFIX)?.get(32..)?;
    let at = find(rest, SEQ)? + SEQ.len();
    let (seq, len) = take_number(&rest[at..])?;
    // An ack with `dup` confirms an earlier send and may repeat a seq, so `parse_frame` handles it.
    (rest.get(at + len) == Some(&b',') && !body.ends_with(b"true}}")).then_some((n, seq))
}

struct Frame {
    opcode: u8,
    head: usize,
    end: usize,
}

/// Returns the first frame in `input`, or `None` if it is not complete yet.
fn frame(input: &[u8]) -> anyhow::Result<Option<Frame>> {
    let [first, second, ..] = *input else { return Ok(None) };
    ensure!(first & 0x80 != 0 && second & 0x80 == 0, "received a fragmented or masked frame");
    let (head, length) = match second {
        126 if input.len() >= 4 => (4, usize::from(u16::from_be_bytes([input[2], input[3]]))),
        127 => bail!("a frame exceeds 64 KiB"),
        126 => return Ok(None),
        short => (2, usize::from(short)),
    };
    let end = head + length;
    Ok((input.len() >= end).then_some(Frame { opcode: first & 0x0f, head, end }))
}

/// Appends one text frame of a client, masked with zeros.
pub fn put_frame(body: &[u8], out: &mut Vec<u8>) {
    put_message(1, body, out);
}

/// Appends a request as a text or binary message.
pub fn put_request(request: &ClientFrame<'_>, format: Format, out: &mut Vec<u8>) {
    match request.encode(format) {
        Encoded::Text(text) => put_message(1, text.as_bytes(), out),
        Encoded::Binary(bytes) => put_message(2, &bytes, out),
    }
}

fn put_message(opcode: u8, body: &[u8], out: &mut Vec<u8>) {
    out.push(0x80 | opcode);
    match u8::try_from(body.len()) {
        Ok(short) if short < 126 => out.push(0x80 | short),
        _ => {
            out.push(0x80 | 126);
            out.extend_from_slice(&(body.len() as u16).to_be_bytes());
        }
    }
    out.extend_from_slice(&[0; 4]);
    out.extend_from_slice(body);
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::texts::TextKind;
    use proto::client::Ack;

    #[test]
    fn ack_parser_matches_the_node_encoding() {
        let session = SessionId(7);
        let mut out = Vec::new();
        let ack = Ack { session, cid: "c41".into(), seq: 42, ts: 1_763_700_000_000, dup: false, text: None };
        proto::client::encode::encode_ack(41, &ack, &mut out);
        assert_eq!(quick_ack(&out), Some((41, 42)));
        out.clear();
        proto::client::encode::encode_ack(41, &Ack { dup: true, ..ack }, &mut out);
        assert_eq!(quick_ack(&out), None);
    }

    #[test]
    fn sends_are_valid_v1_frames() {
        let mut wire = EverdeskWire::new(SessionId(7), Texts::new(TextKind::Letter, 200));
        let mut out = Vec::new();
        wire.put(12, &mut out);
        let length = usize::from(u16::from_be_bytes([out[2], out[3]]));
        assert_eq!(length, out.len() - 8);
        let text = std::str::from_utf8(&out[8..]).unwrap();
        let frame = proto::client::parse(text.as_bytes()).unwrap();
        assert_eq!(frame.id, 12);
    }
}
