//! Tests the console's retries of a reply between its socket and HTTP.
//! Invariant: a reply is stored once and in order, whichever path stores it first.

use crate::support::desk::Desk;
use crate::support::*;
use harness::socket::Socket;
use proto::ids::SessionId;
use ring::digest::{SHA256, digest};

/// A session, and the seq of the message that all replies quote.
#[derive(Clone, Copy)]
struct Chat {
    session: SessionId,
    question: u64,
}

/// As in `web/console/desk/reply-identity.ts`.
fn reply_cid(token: &str, key: &str, reply_to: u64, text: &str) -> String {
    let sha256 = |text: &str| hex::encode(digest(&SHA256, text.as_bytes()));
    let content = sha256(&format!("{reply_to}\n{text}"));
    sha256(&format!("say {content}\n{}\n{key}", sha256(token)))
}

/// Returns the `send` frame for a reply.
fn send_frame(desk: &Desk, Chat { session, question }: Chat, key: u64, text: &str) -> Value {
    let cid = reply_cid(&desk.ann_token, &key.to_string(), question, text);
    json!({ "id": key, "send": { "session": session.to_string(), "cid": cid, "text": text, "reply_to": question } })
}

/// Sends the same reply to node 2 over HTTP, until it has a result.
async fn post(desk: &Desk, Chat { session, question }: Chat, key: u64, text: &str) -> anyhow::Result<Value> {
    let path = format!("/v1/conversations/{session}/events");
    let body = json!({ "text": text, "reply_to": question });
    let key = key.to_string();
    let addr = &desk.cluster.node(2).client;
    let sent = wait::until("the reply has a result", DEFAULT_TIMEOUT, async || {
        let sent = call_with_key(addr, &desk.ann_token, "POST", &path, Some(&body), Some(key.as_str())).await.ok()?;
        (sent.status < 500).then_some(sent)
    });
    let sent = sent.await?;
    ensure!(sent.status < 300, "{}", sent.text());
    json_of(&sent)
}

async fn messages(desk: &Desk, session: SessionId) -> anyhow::Result<Vec<Value>> {
    let history = desk.call_ok(&desk.owner, "GET", &format!("/v1/conversations/{session}/events"), None).await?;
    let events = history["events"].as_array().context("no events")?;
    Ok(events.iter().filter(|event| event["kind"] == "message").cloned().collect())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn reply_retried_on_the_other_path_is_stored_once() -> anyhow::Result<()> {
    // `web/console/desk/sender.test.ts` has the same value.
    ensure!(reply_cid("token", "key", 7, "你好") == "0ad57ce1e60164c71e3a52af304ee0d6cbef7ceca7f0ea27cd414969047bcd2e");
    let mut desk = Desk::start(&[]).await?;
    let (session, _, _visitor) = desk.start_chat("tents").await?;
    let question = messages(&desk, session).await?[0]["seq"].as_u64().context("no seq")?;
    let chat = Chat { session, question };
    let mut socket = Socket::open(&desk.cluster.node(1).client).await?;
    let mut pushes = Vec::new();
    let hello = json!({ "id": 1, "hello": { "token": desk.ann_token, "device": "rest" } });
    let welcome = socket.ask(&hello, DEFAULT_TIMEOUT, &mut pushes).await?;
    ensure!(welcome["welcome"].is_object(), "{welcome}");

    let first = socket.ask(&send_frame(&desk, chat, 2, "你好"), DEFAULT_TIMEOUT, &mut pushes).await?;
    let retry = post(&desk, chat, 2, "你好").await?;
    ensure!(retry["dup"] == true && retry["seq"] == first["ack"]["seq"], "{first}, then {retry}");

    let first = post(&desk, chat, 3, "two").await?;
    let retry = socket.ask(&send_frame(&desk, chat, 3, "two"), DEFAULT_TIMEOUT, &mut pushes).await?;
    ensure!(retry["ack"]["dup"] == true && retry["ack"]["seq"] == first["seq"], "{first}, then {retry}");

    // The node may die before or after it has passed this reply on.
    socket.send(&send_frame(&desk, chat, 4, "three")).await?;
    desk.cluster.kill(1);
    post(&desk, chat, 4, "three").await?;
    // The same text with another key is another reply.
    post(&desk, chat, 5, "two").await?;

    let stored = messages(&desk, session).await?;
    let texts: Vec<&str> = stored.iter().filter_map(|event| event["text"].as_str()).collect();
    ensure!(texts == ["tents", "about tents?", "你好", "two", "three", "two"], "{texts:?}");
    Ok(())
}
