//! The hostile inputs, and the clients that send them.

use super::RESPONSE_TIMEOUT;
use bytes::Bytes;
use harness::cluster::SITE;
use harness::http::Connection;
use harness::socket::Socket;
use serde_json::{Value, json};
use tokio::task::JoinSet;

pub const PASSWORD: &str = "correct horse battery staple";

type MakeInput = fn(&Attacker) -> anyhow::Result<Input>;

pub const INPUTS: [(&str, MakeInput); 12] = [
    ("20 emails nested 40,000 deep", |by| {
        Ok(repeated(by.email(&"Content-Type: message/rfc822\r\n\r\n".repeat(40_000)), 1, 20))
    }),
    ("4 emails of 35 MiB of line breaks", |by| Ok(repeated(by.email(&format!("\r\n{}", "\n".repeat(35 << 20))), 4, 1))),
    ("1,100 bodies that never end", |by| {
        let request = by.request("POST /v1/poll", "", "text/plain", &[b' '; 256 << 10]);
        Ok(repeated(request.slice(..request.len() - 1), 1_100, 1))
    }),
    ("7,032 polls without a hello", |by| Ok(repeated(by.request("POST /v1/poll", "", "text/plain", b""), 4, 1_758))),
    ("2,408 new visitors", |by| Ok(repeated(by.json("POST /v1/sites/demo/visitors", "", &json!({})), 1, 2_408))),
    ("13,568 messages of 16 KiB", |by| {
        Ok(Input::Messages { token: by.visitor.clone(), session: by.session.clone(), count: 13_568 })
    }),
    ("31 files of 10 MiB", |by| Ok(repeated(by.upload(&vec![b'a'; 10 << 20]), 1, 31))),
    ("12 images of 49 megapixels", |by| Ok(repeated(by.upload(&large_png()?), 12, 1))),
    ("60 profile pictures of 5 MiB", |by| {
        let mut png = large_png()?;
        png.resize(5 << 20, 0);
        Ok(repeated(by.request("PUT /v1/me/picture", &by.agent, "image/png", &png), 60, 1))
    }),
    ("300 wrong passwords under 300 names", |by| {
        let body = |n| json!({ "site": SITE, "name": format!("x{}-{n}", by.number), "password": PASSWORD });
        Ok(Input::Requests((0..300).map(|n| vec![by.json("POST /v1/agents/login", "", &body(n))]).collect()))
    }),
    ("50 new agents with a password", |by| {
        let body = |n| json!({ "name": format!("a{}-{n}", by.number), "password": PASSWORD });
        Ok(Input::Requests((0..50).map(|n| vec![by.json("POST /v1/agents", &by.agent, &body(n))]).collect()))
    }),
    ("300 messages to an endless plug-in", |by| {
        let upload = by.request(
            "PUT /v1/plugins/loop/module",
            &by.agent,
            "application/wasm",
            &wat::parse_str(INFINITE_LOOP_PLUGIN)?,
        );
        let settings = json!({ "filter": true, "on_filter_error": "pass", "events": ["note"] });
        let settings = by.json("PUT /v1/plugins/loop", &by.agent, &settings);
        let route = format!("POST /v1/conversations/{}/events", by.session);
        let note = by.json(&route, &by.agent, &json!({ "note": { "text": "hello" } }));
        let remove = by.request("DELETE /v1/plugins/loop", &by.agent, "text/plain", b"");
        Ok(Input::Requests(vec![[vec![upload, settings], vec![note; 300], vec![remove]].concat()]))
    }),
];

const INFINITE_LOOP_PLUGIN: &str = r#"(module (memory (export "memory") 1)
    (func (export "alloc") (param i32) (result i32) i32.const 0)
    (func (export "handle") (param i32 i32) (result i64) (loop br 0) i64.const 0))"#;

/// The sender of one round, with the tokens of an admin and of a visitor.
pub struct Attacker {
    pub number: u8,
    pub agent: String,
    pub visitor: String,
    pub session: String,
}

impl Attacker {
    fn request(&self, route: &str, token: &str, kind: &str, body: &[u8]) -> Bytes {
        let (number, length) = (self.number, body.len());
        let head = format!(
            "{route} HTTP/1.1\r\nHost: x\r\nX-Forwarded-For: 203.0.113.{number}\r\nContent-Type: {kind}\r\n\
             Authorization: Bearer {token}\r\nContent-Length: {length}\r\n\r\n"
        );
        [head.as_bytes(), body].concat().into()
    }

    fn json(&self, route: &str, token: &str, body: &Value) -> Bytes {
        self.request(route, token, "application/json", body.to_string().as_bytes())
    }

    fn upload(&self, file: &[u8]) -> Bytes {
        self.request("POST /v1/attachments?name=file", &self.visitor, "application/octet-stream", file)
    }

    /// An email to a reply address that does not exist.
    fn email(&self, rest: &str) -> Bytes {
        let email = format!("From: eve@example.com\r\nTo: reply+{0}.{0}@example.com\r\n{rest}", "a".repeat(26));
        self.request("POST /v1/mail/inbound/mime", &self.agent, "message/rfc822", email.as_bytes())
    }
}

pub enum Input {
    /// Clients that run at the same time, each with the requests that it sends in turn.
    Requests(Vec<Vec<Bytes>>),
    /// Messages on one visitor's socket.
    Messages { token: String, session: String, count: u64 },
}

/// The HTTP status or error code of each request.
pub type Answers = Vec<String>;

impl Input {
    pub async fn send(self, addr: String) -> anyhow::Result<Answers> {
        match self {
            Input::Requests(clients) => {
                let clients: JoinSet<_> = clients.into_iter().map(|all| send_requests(addr.clone(), all)).collect();
                Ok(clients.join_all().await.concat())
            }
            Input::Messages { token, session, count } => send_messages(&addr, &token, &session, count).await,
        }
    }
}

async fn send_requests(addr: String, requests: Vec<Bytes>) -> Answers {
    let mut answers = Vec::new();
    for request in requests {
        let answer = async { Connection::open(&addr).await?.raw(&request).await }.await;
        answers.push(answer.map_or_else(|_| "closed".to_owned(), |answer| answer.status.to_string()));
    }
    answers
}

async fn send_messages(addr: &str, token: &str, session: &str, count: u64) -> anyhow::Result<Answers> {
    let (mut socket, mut answers) = (Socket::hello(addr, token, None).await?, Vec::new());
    let text = "a".repeat(16 << 10);
    for id in 2..count + 2 {
        let frame = json!({ "id": id, "send": { "session": session, "cid": id.to_string(), "text": text } });
        let Ok(answer) = socket.ask(&frame, RESPONSE_TIMEOUT, &mut Vec::new()).await else {
            answers.push("closed".to_owned());
            break;
        };
        answers.push(answer["error"]["code"].as_str().unwrap_or("ack").to_owned());
    }
    Ok(answers)
}

fn repeated(request: Bytes, clients: usize, repeats: usize) -> Input {
    Input::Requests(vec![vec![request; repeats]; clients])
}

/// A black image of 7,000 by 7,000 pixels.
fn large_png() -> anyhow::Result<Vec<u8>> {
    let mut png = std::io::Cursor::new(Vec::new());
    image::RgbImage::new(7_000, 7_000).write_to(&mut png, image::ImageFormat::Png)?;
    Ok(png.into_inner())
}
