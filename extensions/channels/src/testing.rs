//! Accounts, callbacks and responses for tests and fuzzing.

use crate::{Account, Body, Client, OutboundFile, Part, Settings, TokenCache, platforms};
use futures_util::FutureExt;
use host::{FakeHost, Request, Response};
use parking_lot::Mutex;
use proto::ids::{SessionId, SiteId};
use proto::log::command::Command;
use proto::model::channel::{ChannelChange, Download, QueuedSend};
use proto::peer::ShardCall;
use serde_json::Value;
use std::sync::Arc;

pub const SESSION: SessionId = SessionId(0xabcd_ef01_2345 << 80 | 7);

/// Replies that must reach the customer as an agent typed them.
pub const TYPED_TEXTS: [&str; 7] = [
    "1. Mai\n3. Mai\n9. Mai",
    "Password: a**9Z**b",
    "Password: k`9fQ`z",
    "2**3 and 2**4",
    "收件人张**，联系人李**。",
    "    An indented line",
    "One\n\n\n  - two\n  3. three",
];

/// An account with a fake host.
pub struct Fixture {
    pub host: FakeHost,
    pub account: Account,
    tokens: TokenCache,
}

impl Fixture {
    /// `values` are the account's settings and secrets.
    pub fn new(platform: &str, values: &[(&str, &str)]) -> Fixture {
        let settings = Settings { platform: platform.into(), on: true, ..Settings::default() };
        let platform = platforms::by_name(platform).expect("the platform exists");
        let mut account = Account { site: SiteId(1), name: "shop".into(), platform, settings, secrets: [].into() };
        for (name, value) in values {
            let is_secret = platform.spec().fields.iter().any(|field| field.name == *name && field.is_secret);
            let map = if is_secret { &mut account.secrets } else { &mut account.settings.fields };
            map.insert((*name).into(), (*value).into());
        }
        Fixture { host: FakeHost::default(), account, tokens: TokenCache::default() }
    }

    pub fn client(&self) -> Client<'_> {
        Client::new(&self.host, &self.account, &self.tokens)
    }

    /// Queues the response to the next request.
    pub fn respond(&self, status: u16, headers: &[(&str, &str)], body: impl Into<Vec<u8>>) {
        let response = headers.iter().fold(http::Response::builder(), |all, (name, value)| all.header(*name, *value));
        let response: Response = response.status(status).body(body.into()).expect("the headers are valid");
        self.host.state().responses.push_back(Ok(response));
    }

    pub fn respond_json(&self, status: u16, body: Value) {
        self.respond(status, &[("content-type", "application/json")], body.to_string());
    }

    /// Records the files and held messages that sessions queue, until the responder is replaced.
    pub fn record_downloads(&self) -> Arc<Mutex<Vec<Download>>> {
        let queue = Arc::new(Mutex::new(Vec::new()));
        let seen = queue.clone();
        self.host.state().responder = Some(Box::new(move |call| {
            if let ShardCall::Propose(Command::Channel { change, .. }) = call
                && let ChannelChange::QueueDownload(entry) = &**change
            {
                seen.lock().push(entry.clone());
            }
            None
        }));
        queue
    }

    /// The requests since the last call.
    pub fn requests(&self) -> Vec<Request> {
        std::mem::take(&mut self.host.state().requests)
    }
}

/// The result of a future that uses only a fake host.
pub fn ready<T>(future: impl Future<Output = T>) -> T {
    future.now_or_never().expect("the fake host never waits")
}

pub fn callback(method: &str, query: &str, headers: &[(&str, &str)], body: impl Into<Vec<u8>>) -> Request {
    let request = headers.iter().fold(http::Request::builder(), |all, (name, value)| all.header(*name, *value));
    request.method(method).uri(format!("/?{query}")).body(body.into()).expect("the request is valid")
}

/// The first part of the message at seq 5.
pub fn text_part(text: &str, choices: &[&str]) -> Part {
    part(Body::Text { text: text.into(), choices: choices.iter().map(|choice| (*choice).into()).collect() })
}

pub fn file_part(name: &str, media: &str, bytes: &[u8]) -> Part {
    part(Body::File(OutboundFile { name: name.into(), media: media.into(), bytes: bytes.into() }))
}

fn part(body: Body) -> Part {
    Part::new(SESSION, &QueuedSend { seq: 5, attempt: 0, parts_sent: 0, since_ms: 0 }, body)
}
