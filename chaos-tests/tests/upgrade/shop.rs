//! A site with files, a mailbox and a bot. Its customers and its agent keep working during an upgrade.
//! Invariant: on the old build, it needs only requests that the release 0.3.0 supports, within that release's limits.

use std::cell::Cell;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use anyhow::{Context, ensure};
use everdesk_client::{Config, http};
use harness::cluster::Cluster;
use harness::http::Connection;
use harness::person::Person;
use harness::smtp::SmtpServer;
use harness::wait;
use harness::workload::PASSWORD;
use proto::client::http::VisitorCreated;
use proto::client::{Event, EventKind, Party};
use proto::ids::SessionId;
use ring::digest::{Digest, SHA256, digest};
use serde_json::{Value, json};
use tokio::time::timeout;

use crate::imap::ImapServer;

const SITE: &str = "shop";
const MAILBOX: &str = "support@shop.example";
const QUESTION: &str = "When are you open?";
const ANSWER: &str = "From 9 to 5.";
const REPLY: &str = "It has left.";
/// The first tickets stay open and unanswered until the upgrade is finalized.
const OPEN_TICKETS: usize = 3;
/// The release accepts files of up to 10 MiB.
const FILE_MEGABYTES: usize = 8;
/// The pause between two emails. The mock mailbox lists all its emails, and a node reads only the first 1,000.
const ROUND_INTERVAL: Duration = Duration::from_secs(2);
/// A mailbox is polled every 15 s, and a reply waits 30 s for further messages.
const TIMEOUT: Duration = Duration::from_secs(120);

pub struct Shop {
    nodes: Vec<String>,
    /// The login of the owner, who is the site's only agent.
    token: String,
    agent: Person,
    imap: ImapServer,
    smtp: SmtpServer,
    /// The path and the digest of each file.
    files: Vec<(String, Digest)>,
    /// In each round, an email arrives and the bot answers a visitor.
    rounds: Cell<usize>,
    /// The number of emails that the agent has answered or keeps open.
    handled: Cell<usize>,
    is_stopping: Cell<bool>,
}

impl Shop {
    /// Creates the site, and uploads `megabytes` of random files.
    pub async fn start(cluster: &Cluster, megabytes: usize) -> anyhow::Result<Shop> {
        let (nodes, admin, operator) =
            (cluster.clients_from(0), [cluster.node(1).admin.clone()], cluster.admin_token()?);
        call(&admin, &operator, "POST", "/admin/v1/sites", json!({ "name": SITE })).await?;
        let account = json!({ "site": SITE, "name": "olga", "password": PASSWORD });
        call(&admin, &operator, "POST", "/admin/v1/agents", account).await?;
        let login = http::login(&nodes[0], SITE, "olga", PASSWORD).await?;
        let role = format!("/admin/v1/agents/{}/role", login.agent);
        call(&admin, &operator, "PUT", &role, json!({ "role": "owner" })).await?;

        let (imap, smtp) = (ImapServer::start().await?, SmtpServer::start().await?);
        imap.state().has_idle = true;
        let fields = json!({ "address": MAILBOX, "imap_server": imap.address.to_string(),
            "smtp_server": smtp.address.to_string(), "password": "open sesame" });
        let bot = json!({ "idle_s": 86_400, "when": [{ "fact": "channel", "is": ["web"] }] });
        for (path, body) in [
            ("/v1/knowledge/Hours", json!({ "questions": [QUESTION], "answer": ANSWER })),
            ("/v1/bots/helper", bot),
            ("/v1/channel-accounts/support", json!({ "platform": "email", "fields": fields })),
        ] {
            call(&nodes, &login.token, "PUT", path, body).await?;
        }
        let mut files = Vec::new();
        for _ in 0..megabytes.div_ceil(FILE_MEGABYTES) {
            files.push(add_file(&nodes, &login.token).await?);
        }
        let agent = Person::start(Config::new(nodes.clone(), login.token.clone(), Party::Agent(login.agent)));
        let (rounds, handled, is_stopping) = (Cell::new(0), Cell::new(0), Cell::new(false));
        Ok(Shop { nodes, token: login.token, agent, imap, smtp, files, rounds, handled, is_stopping })
    }

    /// Receives emails, asks the bot and replies to the emails. After `stop`, returns once every email has a reply.
    pub async fn run(&self) -> anyhow::Result<()> {
        let mut answered = BTreeSet::new();
        let mut open = BTreeMap::new();
        // Release 0.3.0 has no tickets.
        let has_tickets = self.get(&self.nodes, "/v1/openapi.json").await?["paths"].get("/v1/tickets").is_some();
        while !self.is_stopping.get() || answered.len() < self.rounds.get() {
            if !self.is_stopping.get() {
                let round = self.rounds.replace(self.rounds.get() + 1);
                let header = format!("From: {}\r\nTo: {MAILBOX}\r\nSubject: Order\r\n", customer(round));
                self.imap.receive(&[format!("{header}Message-ID: <{round}@example.org>\r\n\r\nEmail {round}\r\n")])?;
                self.ask_bot().await?;
            }
            for session in self.sessions(&self.nodes, "&state=open").await? {
                if self.handled.get() < OPEN_TICKETS && !open.contains_key(&session) {
                    open.insert(session, if has_tickets { Some(self.ticket(session).await?) } else { None });
                }
                if (self.is_stopping.get() || !open.contains_key(&session)) && answered.insert(session) {
                    if let Some(before) = open.remove(&session) {
                        self.check_open_ticket(session, before).await?;
                    }
                    timeout(TIMEOUT, self.agent.client.send(session, REPLY)).await??;
                    timeout(TIMEOUT, self.agent.client.close(session)).await??;
                }
                self.handled.set(answered.len() + open.len());
            }
            wait::pause(ROUND_INTERVAL).await;
        }
        self.agent.check()
    }

    /// Waits until the open tickets exist, the bot has answered a new question, and the agent the email that came with
    /// it.
    pub async fn wait_for_round(&self) -> anyhow::Result<()> {
        self.wait_for_emails(self.rounds.get().max(OPEN_TICKETS) + 1).await
    }

    /// Stores a setting that only this build knows. The release must still use the mailbox after a rollback.
    pub async fn set_sender_name(&self) -> anyhow::Result<()> {
        let body = json!({ "fields": { "sender_name": "Shop support" } });
        call(&self.nodes, &self.token, "PUT", "/v1/channel-accounts/support", body).await
    }

    /// Starts no more rounds, and waits until the SMTP server has a reply for every email.
    pub async fn stop(&self) -> anyhow::Result<()> {
        self.is_stopping.set(true);
        self.wait_for_emails(self.rounds.get()).await?;
        let is_sent = async || (self.smtp.accepted().len() >= self.rounds.get()).then_some(());
        wait::until("every reply is sent", TIMEOUT, is_sent).await
    }

    /// Checks every file and message on every node, and that each customer got one email.
    pub async fn check(&self) -> anyhow::Result<()> {
        let rounds = self.rounds.get();
        let mut expected: BTreeMap<String, usize> = (0..rounds).map(|round| (format!("Email {round}"), 1)).collect();
        expected.extend([QUESTION, ANSWER, REPLY].map(|text| (text.to_owned(), rounds)));
        for node in self.nodes.chunks(1) {
            for (path, uploaded) in &self.files {
                let file = request(node, &self.token, "GET", path, b"").await?;
                ensure!(digest(&SHA256, &file).as_ref() == uploaded.as_ref(), "{path} differs on {node:?}");
            }
            let mut stored = BTreeMap::<String, usize>::new();
            for session in self.sessions(node, "").await? {
                let page = self.get(node, &format!("/v1/conversations/{session}/events")).await?;
                let events = page["events"].as_array().context("no events")?;
                for message in events.iter().filter(|event| event["kind"] == "message") {
                    *stored.entry(message["text"].as_str().context("no text")?.to_owned()).or_default() += 1;
                }
            }
            ensure!(stored == expected, "after {rounds} rounds, {node:?} has these messages: {stored:?}");
        }
        let sent = self.smtp.accepted();
        for to in (0..rounds).map(customer) {
            let emails = sent.iter().filter(|email| email.to.contains(&to));
            let texts: Vec<_> = emails.map(|email| String::from_utf8_lossy(&email.text)).collect();
            ensure!(texts.len() == 1 && texts[0].contains(REPLY), "{to} got {texts:?}");
        }
        let megabytes = self.files.len() * FILE_MEGABYTES;
        println!("encrypted at rest: {megabytes} MB of files, and {rounds} emails, replies and answers of the bot");
        Ok(())
    }

    async fn wait_for_emails(&self, count: usize) -> anyhow::Result<()> {
        let is_handled = async || (self.handled.get() >= count).then_some(());
        wait::until(&format!("the agent has handled {count} emails"), TIMEOUT, is_handled).await
    }

    async fn ticket(&self, session: SessionId) -> anyhow::Result<Value> {
        let is_whole = |page: &Value| page["partial"] == false;
        let path = format!("/v1/tickets?sessions={session}");
        let read =
            async || Some(self.get(&self.nodes, &path).await).filter(|page| page.as_ref().map_or(true, is_whole));
        Ok(wait::until("every shard has a leader", TIMEOUT, read).await??["tickets"][0].take())
    }

    /// Checks that a ticket still waits for its reply, and is what the release reported `before` the upgrade.
    async fn check_open_ticket(&self, session: SessionId, before: Option<Value>) -> anyhow::Result<()> {
        let ticket = self.ticket(session).await?;
        ensure!(ticket["turn"] == "owed" && ticket["subject"] == "Order", "{ticket}");
        if let Some(before) = before {
            ensure!(before["number"].is_u64() && ticket["number"] == before["number"], "{before} became {ticket}");
        }
        println!("ticket {} stayed open through the upgrade", ticket["number"]);
        Ok(())
    }

    async fn ask_bot(&self) -> anyhow::Result<()> {
        let new = create_visitor(&self.nodes).await?;
        let mut nodes = self.nodes.clone();
        nodes.rotate_left(self.rounds.get() % self.nodes.len());
        let visitor = Person::start(Config::new(nodes, new.token, Party::Visitor(new.visitor)));
        timeout(TIMEOUT, visitor.client.send(new.session, QUESTION)).await??;
        let is_answer = |event: &Event<'_>| matches!(&event.kind, EventKind::Message { text, .. } if text == ANSWER);
        visitor
            .wait_for("the bot's answer", TIMEOUT, |received| received.events.iter().any(is_answer).then_some(()))
            .await
    }

    /// Lists the site's sessions. `filter` is appended to the query.
    async fn sessions(&self, nodes: &[String], filter: &str) -> anyhow::Result<Vec<SessionId>> {
        let (mut sessions, mut after) = (Vec::new(), String::new());
        loop {
            let page = self.get(nodes, &format!("/v1/conversations?limit=100{filter}{after}")).await?;
            for conversation in page["conversations"].as_array().context("no conversations")? {
                sessions.push(conversation["session"].as_str().context("no session")?.parse::<SessionId>()?);
            }
            let Some(next) = page["next"].as_str() else { return Ok(sessions) };
            after = format!("&after={next}");
        }
    }

    async fn get(&self, nodes: &[String], path: &str) -> anyhow::Result<Value> {
        Ok(serde_json::from_slice(&request(nodes, &self.token, "GET", path, b"").await?)?)
    }
}

fn customer(round: usize) -> String {
    format!("c{round}@example.org")
}

/// Attaches a random file to a note. Each file has its own session, because a session accepts only 200 MiB a day.
async fn add_file(nodes: &[String], token: &str) -> anyhow::Result<(String, Digest)> {
    let session = create_visitor(nodes).await?.session;
    let (path, mut file) = (format!("/v1/conversations/{session}"), vec![0; FILE_MEGABYTES * 1_000_000]);
    // The leading zeros keep a node from taking the file for an image.
    fastrand::fill(&mut file[16..]);
    let uploaded = request(nodes, token, "POST", &format!("{path}/attachments?name=scan.bin"), &file).await?;
    let uploaded: Value = serde_json::from_slice(&uploaded)?;
    let id = uploaded["id"].as_str().context("no ID")?;
    let note = json!({ "note": { "text": "A scan", "attachments": [id] } });
    call(nodes, token, "POST", &format!("{path}/events"), note).await?;
    Ok((format!("/v1/files/{session}/{id}"), digest(&SHA256, &file)))
}

async fn create_visitor(nodes: &[String]) -> anyhow::Result<VisitorCreated> {
    let create = async || http::create_visitor(&nodes[fastrand::usize(..nodes.len())], SITE).await.ok();
    wait::until("a visitor is created", TIMEOUT, create).await
}

async fn call(nodes: &[String], token: &str, method: &str, path: &str, body: Value) -> anyhow::Result<()> {
    request(nodes, token, method, path, body.to_string().as_bytes()).await.map(drop)
}

/// Sends a request to random nodes until it succeeds, and returns the response's body.
async fn request(nodes: &[String], token: &str, method: &str, path: &str, body: &[u8]) -> anyhow::Result<Vec<u8>> {
    let (bearer, key) = (format!("Bearer {token}"), fastrand::u64(..).to_string());
    let headers =
        [("Authorization", bearer.as_str()), ("Content-Type", "application/json"), ("Idempotency-Key", key.as_str())];
    let mut last = String::new();
    let response = wait::until(path, TIMEOUT, async || {
        let mut connection = Connection::open(&nodes[fastrand::usize(..nodes.len())]).await.ok()?;
        let response = connection.request(method, path, &headers, body).await.ok()?;
        if matches!(response.status, 409 | 429 | 503) {
            last = response.text();
            return None;
        }
        Some(response)
    });
    let response = response.await.with_context(|| format!("last response: {last}"))?;
    ensure!(response.status < 300, "{method} {path}: {}", response.text());
    Ok(response.body)
}
