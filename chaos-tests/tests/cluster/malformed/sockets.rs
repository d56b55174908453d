//! Tests malformed input over the WebSocket: errors that leave the socket open, and those that close it.

use std::time::Duration;

use anyhow::ensure;
use harness::cluster::Cluster;
use harness::socket::{Incoming, Socket};
use proto::client::limits::{CONSECUTIVE_ERRORS_MAX, FRAME_BYTES_MAX, HEADS_MAX, TEXT_BYTES_MAX};
use proto::ids::SessionId;
use serde_json::{Value, json};
use tokio_tungstenite::tungstenite::protocol::Message;

use super::{Report, TIMEOUT, check_growth, check_still_serves, connect_visitor, describe, peaks, send_valid_message};

/// The malformed frames in the protocol's golden files, each with its exact error.
const REFUSED: &str = include_str!("../../../../proto/golden/client/refused.json");
/// A secret that is well-formed but was never issued.
const SECRET: &str = "AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA";
const TOO_LARGE: &str = "- frame_too_large: the frame is larger than 65536 bytes; closed 1009";
const BROKEN: &str = "closed 1002";
/// A node closes a silent socket after 5 s.
const IDLE_TIMEOUT: Duration = Duration::from_secs(10);

#[tokio::test]
async fn malformed_frames_get_an_error_and_the_socket_stays_open() -> anyhow::Result<()> {
    let cluster = Cluster::start(1).await?;
    let mut report = Report::new("WebSocket, stays open");
    let (mut socket, visitor) = connect_visitor(&cluster).await?;
    let own = visitor.session.to_string();
    for (name, frame, expected) in OPEN {
        let frame = frame.replace("OWN", &own).replace("OTHER", "00000000000000000000000000000abc");
        report.expect_eq(name, expected, send_then_ping(&mut socket, frame).await);
    }
    for (name, frame, expected) in long_cases(&own) {
        report.expect_eq(name, expected, send_then_ping(&mut socket, frame).await);
    }
    let refused: Vec<Value> = serde_json::from_str(REFUSED)?;
    for case in &refused {
        let text = |key: &str| case[key].as_str().unwrap_or_default().to_owned();
        let id = if case["id"].is_null() { "-".to_owned() } else { case["id"].to_string() };
        let expected = format!("{id} {}: {}", text("code"), text("message"));
        let got = send_then_ping(&mut socket, text("frame")).await;
        report.expect_eq(&text("name"), &expected, got);
    }
    let response = send_valid_message(&mut socket, &visitor, 2).await?;
    ensure!(response["ack"]["seq"] == 1, "after {} errors, a valid send got {response}", report.cases);
    check_still_serves(&cluster).await?;
    report.finish(16 + refused.len())
}

/// Name, frame and error of each case after the welcome. `OWN` is replaced by the visitor's session, and `OTHER` by
/// another visitor's.
const OPEN: &[(&str, &str, &str)] = &[
    (
        "a send into a stranger's session",
        r#"{"id":2,"send":{"session":"OTHER","cid":"c","text":"x"}}"#,
        "2 forbidden: this session is not yours",
    ),
    (
        "the history of a stranger's session",
        r#"{"id":3,"history":{"session":"OTHER"}}"#,
        "3 forbidden: this session is not yours",
    ),
    (
        "a cursor in a stranger's session",
        r#"{"id":4,"cursor":{"session":"OTHER","read":1}}"#,
        "4 forbidden: this session is not yours",
    ),
    (
        "typing in a stranger's session",
        r#"{"id":5,"typing":{"session":"OTHER"}}"#,
        "5 forbidden: this session is not yours",
    ),
    (
        "the close of a stranger's session",
        r#"{"id":6,"close":{"session":"OTHER"}}"#,
        "6 forbidden: this session is not yours",
    ),
    (
        "a second hello",
        r#"{"id":7,"hello":{"token":"t","device":"d"}}"#,
        "7 already_hello: hello was already sent on this connection",
    ),
    (
        "a send that skips numbers",
        r#"{"id":8,"send":{"session":"OWN","cid":"c","text":"x","n":5}}"#,
        "8 cid_gap: send.n: expected 1",
    ),
    (
        "the largest id and an unknown verb",
        r#"{"id":18446744073709551615,"shout":{}}"#,
        r#"18446744073709551615 unknown_verb: unknown verb "shout""#,
    ),
    ("a verb that only the node sends", r#"{"id":9,"welcome":{}}"#, r#"9 unknown_verb: unknown verb "welcome""#),
    (
        "history with a non-numeric cursor",
        r#"{"id":10,"history":{"session":"OWN","after":"1"}}"#,
        "10 bad_request: history.after: expected a whole number",
    ),
    ("an id that is true", r#"{"id":true,"ping":{}}"#, "- bad_request: id: expected a whole number"),
];

/// Returns more such cases, whose frames are too long for literals.
fn long_cases(own: &str) -> [(&'static str, String, &'static str); 5] {
    let send = |id: u64, text: &str| json!({"id": id, "send": {"session": own, "cid": "c", "text": text}}).to_string();
    let hello = |id: u64, token: &str, device: &str| json!({"id": id, "hello": {"token": token, "device": device}});
    let heads = vec![json!({"session": own, "seq": 1}); HEADS_MAX + 1];
    let too_large = "11 too_large: send.text: is larger than 16384 bytes";
    let bad_device = "14 bad_request: hello.device: must have 1 to 64 bytes and no control characters";
    [
        ("a text of 16 KiB and one byte", send(11, &"x".repeat(TEXT_BYTES_MAX + 1)), too_large),
        ("a text of few characters and many bytes", send(11, &"你".repeat(5_462)), too_large),
        (
            "a ping with 501 heads",
            json!({"id": 12, "ping": {"heads": heads}}).to_string(),
            "12 bad_request: ping.heads: has more than 500 entries",
        ),
        (
            "a token of 257 bytes",
            hello(13, &"t".repeat(257), "d").to_string(),
            "13 bad_request: hello.token: must have 1 to 256 bytes",
        ),
        ("a device of 65 bytes", hello(14, "t", &"d".repeat(65)).to_string(), bad_device),
    ]
}

/// Returns the response to a frame, and checks that the same socket still answers a ping.
async fn send_then_ping(socket: &mut Socket, frame: String) -> anyhow::Result<String> {
    socket.send_text(frame).await?;
    let incoming = socket.next(TIMEOUT).await?;
    let pong = socket.ask(&json!({"id": 1_000_000, "ping": {}}), TIMEOUT, &mut Vec::new()).await?;
    ensure!(!pong["pong"].is_null(), "instead of a pong: {pong}");
    Ok(describe(&incoming))
}

enum Input {
    Text(String),
    Binary(&'static [u8]),
    /// Raw bytes that bypass WebSocket framing.
    Bytes(Vec<u8>),
    /// The length that a frame header announces, and the number of bytes that follow it.
    Flood(u64, usize),
    /// A frame, and how often it is sent.
    Repeated(&'static str, u32),
}

#[tokio::test]
async fn protocol_violations_close_the_socket_with_a_reason() -> anyhow::Result<()> {
    let mut cluster = Cluster::start(1).await?;
    let addr = cluster.node(1).client.clone();
    let mut report = Report::new("WebSocket, closed");
    // This socket stays silent. It is opened first, so that its 5 s pass during the other cases.
    let mut silent = Socket::open(&addr).await?;
    let before = peaks(&mut cluster)?;
    for (name, input, expected) in closed_cases() {
        report.expect_eq(name, expected, until_closed(Socket::open(&addr).await?, input).await);
    }
    for (name, input, expected) in closed_after_welcome() {
        report.expect_eq(name, &expected, until_closed(connect_visitor(&cluster).await?.0, input).await);
    }
    check_growth(&mut cluster, before)?;
    let name = "a first frame that is not JSON is an error, and hello may follow";
    report.expect_eq(name, "- malformed: the frame is not JSON", malformed_frame_then_hello(&cluster).await);
    let error = describe(&silent.next(IDLE_TIMEOUT).await?);
    let closed = describe(&silent.next(TIMEOUT).await?);
    report.expect_eq(
        "silence",
        "- hello_timeout: no hello frame was received within 5 seconds; closed 1008",
        Ok(format!("{error}; {closed}")),
    );
    check_still_serves(&cluster).await?;
    report.finish(16)
}

/// Returns the name, input and complete expected output of each case before the hello.
fn closed_cases() -> Vec<(&'static str, Input, &'static str)> {
    let hello = |token: String| Input::Text(json!({"id": 1, "hello": {"token": token, "device": "d"}}).to_string());
    let not_hello = "1 hello_expected: the first frame must be hello; closed 1008";
    let unauthorized = "1 unauthorized: the token is not valid; closed 1008";
    let twice = [frame(0x01, b"{\"id\":1,"), frame(0x01, b"\"ping\":{}}")].concat();
    vec![
        ("a first frame that is not hello", Input::Text(r#"{"id":1,"ping":{}}"#.to_owned()), not_hello),
        ("a malformed token", hello("let me in".to_owned()), unauthorized),
        ("a token with another secret", hello(format!("v1.{}.{SECRET}", SessionId(7))), unauthorized),
        ("a token of an unknown agent", hello(format!("a1.a99.{SECRET}")), unauthorized),
        ("a frame that announces 2^63 - 1 bytes", Input::Flood(u64::MAX >> 1, 0), TOO_LARGE),
        ("a frame of 1 GiB, of which 128 MiB are sent", Input::Flood(1 << 30, 128 << 20), TOO_LARGE),
        ("a frame without a mask", Input::Bytes(b"\x81\x02{}".to_vec()), BROKEN),
        ("an opcode that is reserved", Input::Bytes(head(0x83, 0)), BROKEN),
        ("a ping above 125 bytes", Input::Bytes(frame(0x89, &[b'x'; 126])), BROKEN),
        ("a continuation without a first fragment", Input::Bytes(frame(0x80, b"{}")), BROKEN),
        ("a new text inside a fragmented one", Input::Bytes(twice), BROKEN),
        ("HTTP after the upgrade", Input::Bytes(b"GET / HTTP/1.1\r\nHost: x\r\n\r\n".to_vec()), BROKEN),
    ]
}

/// Like `closed_cases`, but for a socket that has received its welcome.
fn closed_after_welcome() -> Vec<(&'static str, Input, String)> {
    let pieces = [frame(0x01, &[b'x'; 40_000]), frame(0x80, &[b'x'; 40_000])].concat();
    let whole = frame(0x81, b"{\"id\":1,\"p\xffng\":{}}");
    let halves = [frame(0x01, b"{\"id\":1,"), frame(0x80, b"\"p\xffng\":{}}")].concat();
    let ten_errors = "- malformed: the frame is not JSON; ".repeat(CONSECUTIVE_ERRORS_MAX as usize) + "closed 1008";
    let text = str::to_owned;
    vec![
        ("a frame of 64 KiB and one byte", Input::Text("x".repeat(FRAME_BYTES_MAX + 1)), text(TOO_LARGE)),
        ("two fragments that are too large together", Input::Bytes(pieces), text(TOO_LARGE)),
        ("a binary frame", Input::Binary(b"{\"id\":1,\"ping\":{}}"), text("closed 1003")),
        ("a text that is not UTF-8", Input::Bytes(whole), text("closed 1007")),
        ("a fragmented text that is not UTF-8", Input::Bytes(halves), text("closed 1007")),
        ("ten malformed frames in a row", Input::Repeated("?", CONSECUTIVE_ERRORS_MAX), ten_errors),
    ]
}

/// The header of a masked frame. The mask is zero, which leaves the payload unchanged.
fn head(first: u8, length: u64) -> Vec<u8> {
    let mut bytes = vec![first];
    match length {
        0..=125 => bytes.push(0x80 | length as u8),
        126..=0xffff => {
            bytes.push(0x80 | 126);
            bytes.extend_from_slice(&(length as u16).to_be_bytes());
        }
        _ => {
            bytes.push(0x80 | 127);
            bytes.extend_from_slice(&length.to_be_bytes());
        }
    }
    bytes.extend_from_slice(&[0; 4]);
    bytes
}

fn frame(first: u8, payload: &[u8]) -> Vec<u8> {
    let mut bytes = head(first, payload.len() as u64);
    bytes.extend_from_slice(payload);
    bytes
}

/// Sends the input, and returns everything that arrives until the socket is closed.
async fn until_closed(mut socket: Socket, input: Input) -> anyhow::Result<String> {
    match input {
        Input::Text(text) => socket.send_text(text).await?,
        Input::Binary(bytes) => socket.send_message(Message::binary(bytes)).await?,
        Input::Bytes(bytes) => socket.send_bytes(&bytes).await?,
        Input::Flood(announced, sent) => {
            socket.send_bytes(&head(0x81, announced)).await?;
            // The node closes the socket before it has read everything.
            let _ = socket.send_bytes(&vec![b' '; sent]).await;
        }
        Input::Repeated(text, times) => {
            for _ in 0..times {
                socket.send_text(text.to_owned()).await?;
            }
        }
    }
    let mut lines = Vec::new();
    loop {
        let incoming = socket.next(TIMEOUT).await?;
        lines.push(describe(&incoming));
        if !matches!(incoming, Incoming::Frame(_)) {
            return Ok(lines.join("; "));
        }
    }
}

async fn malformed_frame_then_hello(cluster: &Cluster) -> anyhow::Result<String> {
    let visitor = everdesk_client::http::create_visitor(&cluster.node(1).client, harness::cluster::SITE).await?;
    let mut socket = Socket::open(&cluster.node(1).client).await?;
    socket.send_text("hello there".to_owned()).await?;
    let error = describe(&socket.next(TIMEOUT).await?);
    let hello = json!({"id": 1, "hello": {"token": visitor.token, "device": "d"}});
    let response = socket.ask(&hello, TIMEOUT, &mut Vec::new()).await?;
    ensure!(!response["welcome"].is_null(), "after {error}, instead of a welcome: {response}");
    Ok(error)
}
