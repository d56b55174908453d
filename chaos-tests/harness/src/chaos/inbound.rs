//! Simulates a messaging platform and a mail server during a run. They write to a separate site, so that their
//! conversations do not use up the capacity of the workload's agents.
//! Invariant: a message is recorded before its first attempt, and is retried until it gets a final response.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, SystemTime};

use anyhow::{Context, ensure};
use base64ct::{Base64, Encoding};
use parking_lot::Mutex;
use ring::hmac;
use serde_json::{Value, json};
use tokio::task::JoinSet;

use super::access::Address;
use super::admin::Admin;
use super::testbed::Testbed;
use crate::checkers::inbound::{Delivery, check};
use crate::http::{Answer, Connection};
use crate::lab::net::Endpoint;
use crate::receiver::Receiver;
use crate::recorded_workload::Rng;
use crate::wait;
use crate::workload::PASSWORD;

const SITE: &str = "inbound";
const MAILBOX: &str = "support@shop.example";
const SIGNING_KEY: [u8; 32] = [7; 32];
/// How each sender task delivers its messages.
const WAYS: [Way; 4] = [Way::Channel, Way::Channel, Way::Mailbox, Way::Mailbox];
/// Each task writes as this many users in turn, which keeps every user far below the limit per sender.
const USERS_PER_TASK: u64 = 12;
/// A user starts a new thread after this many emails.
const EMAILS_PER_THREAD: u64 = 8;
/// One in this many new messages is preceded by a redelivery of an earlier message.
const REDELIVERS_ONCE_IN: u64 = 4;
const ATTEMPT_TIMEOUT: Duration = Duration::from_secs(5);
const RETRY_AFTER: Duration = Duration::from_millis(250);
/// The longest time for the setup, and for each final read.
const TIMEOUT: Duration = Duration::from_secs(60);
/// The maximum number of violations that are printed. The rest are only counted.
const VIOLATIONS_SHOWN_MAX: usize = 10;

#[derive(Debug, Clone, Copy)]
enum Way {
    Channel,
    Mailbox,
}

/// The running senders.
pub struct Inbound {
    shared: Arc<Shared>,
    senders: JoinSet<()>,
    /// The channel's server. The site has no agent online and no bot, so it gets no replies.
    _platform: Receiver,
}

struct Shared {
    /// The nodes' addresses for clients.
    nodes: Vec<String>,
    /// An API key that may deliver emails and read conversations.
    key: String,
    sent: Mutex<BTreeMap<String, Delivery>>,
}

impl Inbound {
    /// Creates the site with its channel and its mailbox, and starts sending.
    /// # Errors
    /// The setup fails.
    pub fn start(testbed: &mut Testbed) -> anyhow::Result<Inbound> {
        let (runtime, admin, mut machines) = (testbed.runtime.clone(), testbed.admin.clone(), testbed.addresses());
        machines.truncate(testbed.settings.nodes as usize);
        let host = testbed.network.as_ref().map(|network| network.address(Endpoint::Harness).to_string());
        let platform = runtime.block_on(Receiver::start(host.as_deref().unwrap_or("127.0.0.1")))?;
        let mut last_error = String::new();
        let key = testbed.until("the site has a channel and a mailbox", TIMEOUT, |_| {
            let key = runtime.block_on(set_up(&admin, &machines, &platform.url()));
            key.inspect_err(|error| last_error = format!("{error:#}")).ok()
        });
        let nodes = machines.into_iter().map(|machine| machine.client).collect();
        let shared = Arc::new(Shared { nodes, key: key.context(last_error)?, sent: Mutex::default() });
        let mut senders = JoinSet::new();
        for (task, way) in (0..).zip(WAYS) {
            let rng = Rng::new(testbed.settings.seed, 950_000 + task);
            senders.spawn_on(shared.clone().send(way, task, rng, testbed.settings.pace), &runtime);
        }
        Ok(Inbound { shared, senders, _platform: platform })
    }

    /// Stops sending, and compares what is stored with what was accepted. A difference fails the run.
    /// # Errors
    /// The conversations cannot be read, or the channel or the mailbox accepted no message.
    pub fn check(mut self, testbed: &mut Testbed) -> anyhow::Result<()> {
        testbed.runtime.block_on(self.senders.shutdown());
        let shared = self.shared.clone();
        let stored = testbed.await_polling(async move { shared.stored_texts().await })??;
        let sent = self.shared.sent.lock().clone();
        let violations = check(&sent, &stored);
        for violation in violations.iter().take(VIOLATIONS_SHOWN_MAX) {
            testbed.add_violation(format!("inbound-once, 1 of {}: {violation}", violations.len()));
        }
        for way in [Way::Channel, Way::Mailbox] {
            let prefix = format!("{way:?}");
            let sent_this_way = sent.iter().filter(|(text, _)| text.starts_with(&prefix));
            let accepted = sent_this_way.filter(|(_, delivery)| **delivery == Delivery::Accepted).count();
            testbed.remark(format!("inbound-once: checked {accepted} accepted messages of the {way:?} senders"));
            ensure!(accepted > 0, "no message of the {way:?} senders was accepted");
        }
        Ok(())
    }
}

/// Creates the site, its channel and its mailbox, and returns an API key. It is safe to retry after a failure.
async fn set_up(admin: &Admin, machines: &[Address], platform_url: &str) -> anyhow::Result<String> {
    let first = machines.first().context("there is no machine")?;
    admin.request_ok(&first.admin, "POST", "/admin/v1/sites", Some(&json!({ "name": SITE }))).await?;
    // The account exists already if an earlier attempt failed after this step.
    let account = json!({ "site": SITE, "name": "olga", "password": PASSWORD });
    admin.request(&first.admin, "POST", "/admin/v1/agents", Some(&account)).await?;
    let login = everdesk_client::http::login(&first.client, SITE, "olga", PASSWORD).await?;
    let role = format!("/admin/v1/agents/{}/role", login.agent);
    admin.request_ok(&first.admin, "PUT", &role, Some(&json!({ "role": "owner" }))).await?;
    let (owner, secret) = (Admin::new(login.token), format!("whsec_{}", Base64::encode_string(&SIGNING_KEY)));
    for (name, body) in [
        ("app", json!({ "platform": "api", "fields": { "url": platform_url, "secret": secret } })),
        ("support", json!({ "platform": "email", "fields": { "address": MAILBOX } })),
    ] {
        owner.request_ok(&first.client, "PUT", &format!("/v1/channel-accounts/{name}"), Some(&body)).await?;
    }
    for machine in machines {
        // This makes the node catch up with the meta group.
        owner.request_ok(&machine.client, "GET", "/v1/channel-accounts", None).await?;
    }
    let key = json!({ "name": "senders", "scopes": ["mail:receive", "conversations:read"] });
    let created = owner.request_ok(&first.client, "POST", "/v1/keys", Some(&key)).await?;
    Ok(created["key"].as_str().context("no key in the response")?.to_owned())
}

impl Shared {
    /// Sends messages until the task is aborted.
    async fn send(self: Arc<Self>, way: Way, task: u64, mut rng: Rng, pace: Duration) {
        for number in 0..u64::MAX {
            if number > 0 && rng.once_in(REDELIVERS_ONCE_IN) {
                let earlier = rng.next() % number;
                self.deliver(way, (task, earlier), &mut rng).await;
            }
            self.deliver(way, (task, number), &mut rng).await;
            wait::pause(rng.pause(pace)).await;
        }
    }

    /// Tries random nodes until one accepts the message or rejects it permanently.
    async fn deliver(&self, way: Way, (task, number): (u64, u64), rng: &mut Rng) {
        let (user, text) = (format!("u{task}x{}", number % USERS_PER_TASK), format!("{way:?}x{task}x{number}"));
        let replies_to =
            (!(number / USERS_PER_TASK).is_multiple_of(EMAILS_PER_THREAD)).then(|| number - USERS_PER_TASK);
        let reply_header = replies_to.map(|earlier| format!("In-Reply-To: <{way:?}x{task}x{earlier}@example.org>\r\n"));
        self.sent.lock().entry(text.clone()).or_insert(Delivery::Unknown);
        let delivery = loop {
            let node = &self.nodes[rng.below(self.nodes.len())];
            let attempt = self.post(way, node, &user, &text, reply_header.as_deref().unwrap_or_default());
            if let Ok(Ok(answer)) = tokio::time::timeout(ATTEMPT_TIMEOUT, attempt).await {
                match (answer.status, way) {
                    (200, _) => break Delivery::Accepted,
                    // A node whose clock has jumped refuses the signature's timestamp.
                    (408 | 429 | 500.., _) | (401, Way::Channel) => {}
                    (status, _) => break Delivery::Refused(format!("{status} {}", answer.text())),
                }
            }
            wait::pause(RETRY_AFTER).await;
        };
        let mut sent = self.sent.lock();
        if !matches!(sent.get(&text), Some(Delivery::Refused(_))) {
            sent.insert(text, delivery);
        }
    }

    /// Makes one delivery attempt. `text` is also the message's ID, and `extra` contains additional email headers.
    async fn post(&self, way: Way, node: &str, user: &str, text: &str, extra: &str) -> anyhow::Result<Answer> {
        let mut connection = Connection::open(node).await?;
        match way {
            Way::Channel => {
                let body = json!({ "id": text, "user": { "id": user }, "text": text }).to_string();
                let time = SystemTime::UNIX_EPOCH.elapsed()?.as_secs().to_string();
                let signed = format!("{text}.{time}.{body}");
                let tag = hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, &SIGNING_KEY), signed.as_bytes());
                let signature = format!("v1,{}", Base64::encode_string(tag.as_ref()));
                let headers = [
                    ("webhook-id", text),
                    ("webhook-timestamp", time.as_str()),
                    ("webhook-signature", signature.as_str()),
                ];
                connection.request("POST", &format!("/v1/channels/{SITE}/app"), &headers, body.as_bytes()).await
            }
            Way::Mailbox => {
                let head = format!("From: {user}@example.org\r\nTo: {MAILBOX}\r\nMessage-ID: <{text}@example.org>");
                let (email, bearer) =
                    (format!("{head}\r\n{extra}Subject: Order\r\n\r\n{text}\r\n"), format!("Bearer {}", self.key));
                let headers = [("Authorization", bearer.as_str()), ("Content-Type", "message/rfc822")];
                connection.request("POST", "/v1/mail/inbound/mime", &headers, email.as_bytes()).await
            }
        }
    }

    /// The texts of the visitors' messages in all conversations of the site.
    async fn stored_texts(&self) -> anyhow::Result<Vec<String>> {
        let (mut texts, mut cursor) = (Vec::new(), String::new());
        loop {
            let list = self.read(&format!("/v1/conversations?limit=1000{cursor}")).await?;
            for line in list["conversations"].as_array().context("no conversations")? {
                let (session, mut after) = (line["session"].as_str().context("no session")?, 0);
                loop {
                    let page =
                        self.read(&format!("/v1/conversations/{session}/events?limit=200&after={after}")).await?;
                    let events = page["events"].as_array().context("no events")?;
                    let Some(last) = events.last() else { break };
                    after = last["seq"].as_u64().context("no seq")?;
                    let own = events.iter().filter(|it| it["kind"] == "message" && it["from"]["kind"] == "visitor");
                    texts.extend(own.map(|event| event["text"].as_str().unwrap_or_default().trim().to_owned()));
                }
            }
            let Some(next) = list["next"].as_str() else { return Ok(texts) };
            cursor = format!("&after={next}");
        }
    }

    /// Retries until the response is complete.
    async fn read(&self, path: &str) -> anyhow::Result<Value> {
        let (reader, deadline) = (Admin::new(self.key.clone()), tokio::time::Instant::now() + TIMEOUT);
        loop {
            match reader.request_ok(&self.nodes[0], "GET", path, None).await {
                Ok(page) if page["partial"] != true => return Ok(page),
                other => ensure!(tokio::time::Instant::now() < deadline, "{path} cannot be read: {:?}", other.err()),
            }
            wait::pause(RETRY_AFTER).await;
        }
    }
}
