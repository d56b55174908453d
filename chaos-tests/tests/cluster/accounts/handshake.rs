//! Tests what a client can ask for in its WebSocket handshake: authentication and heartbeats.

use std::time::Duration;

use anyhow::bail;
use everdesk_client::http;
use harness::cluster::{Cluster, SITE};
use harness::socket::{Incoming, Socket};
use serde_json::{Value, json};

/// Covers two heartbeat intervals, because a heartbeat that is due before the `welcome` frame sends no `pong`.
const TIMEOUT: Duration = Duration::from_secs(60);

/// Returns the next frame that has this field.
async fn next_with(socket: &mut Socket, field: &str) -> anyhow::Result<Value> {
    loop {
        match socket.next(TIMEOUT).await? {
            Incoming::Frame(frame) if !frame[field].is_null() => return Ok(frame),
            Incoming::Frame(_) => {}
            other => bail!("expected a frame with {field}, got {other:?}"),
        }
    }
}

#[tokio::test]
async fn handshake_authenticates_and_turns_on_heartbeats() -> anyhow::Result<()> {
    let cluster = Cluster::start(1).await?;
    let addr = &cluster.node(1).client;
    let visitor = http::create_visitor(addr, SITE).await?;
    let bearer = format!("Bearer {}", visitor.token);
    let (token, device) = (("authorization", bearer.as_str()), ("everdesk-device", "d-1"));
    let hello = json!({"id": 1, "hello": {"token": visitor.token, "device": "d-2"}});

    let mut socket = Socket::open_with_query(addr, "?client=mobile", &[token, device]).await?;
    let welcome = next_with(&mut socket, "id").await?;
    assert_eq!(welcome["id"], 0);
    assert!(welcome["welcome"]["sessions"][0]["session"].is_string(), "{welcome}");
    let heartbeat = next_with(&mut socket, "pong").await?;
    assert!(heartbeat["id"].is_null(), "{heartbeat}");
    assert_eq!(heartbeat["pong"]["heads"][0]["session"], welcome["welcome"]["sessions"][0]["session"]);
    assert_eq!(socket.ask(&hello, TIMEOUT, &mut Vec::new()).await?["error"]["code"], "already_hello");

    let too_long_device_id = "d".repeat(65);
    for (headers, code) in [
        (vec![("authorization", "Bearer wrong"), device], "unauthorized"),
        (vec![device], "bad_request"),
        (vec![token, ("everdesk-device", too_long_device_id.as_str())], "bad_request"),
        (vec![token, device, ("everdesk-resume", "[")], "bad_request"),
    ] {
        let mut refused = Socket::open_with(addr, &headers).await?;
        assert_eq!(next_with(&mut refused, "error").await?["error"]["code"], code, "{headers:?}");
    }

    // A proxy may need an `Authorization` header of its own, so that header alone changes nothing.
    let mut plain = Socket::open_with(addr, &[("authorization", "Bearer for-the-proxy")]).await?;
    assert!(plain.ask(&hello, TIMEOUT, &mut Vec::new()).await?["welcome"].is_object());
    Ok(())
}
