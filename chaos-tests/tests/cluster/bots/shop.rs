//! A site with an owner and a small knowledge base, and its visitors.

use super::*;
use crate::data::restores::backup_dir;
use crate::support::{add_account, admin_call, call_ok};
use everdesk_client::{Config, http};
use harness::http::{Answer, Connection};
use harness::person::Person;
use proto::client::http::VisitorCreated;
use proto::client::{About, Party};
use proto::ids::{AgentId, SessionId};
use proto::model::desk::Channel;
use std::time::Duration;

pub const NODE_ARGS: [&str; 4] = ["--webhook-allow", "127.0.0.0/8", "--shards", "3"];
/// Not the demo site, which has a bot and entries of its own.
const SITE: &str = "shop";
/// Longer than the minute for which a node waits for its parser.
const UPLOAD_TIMEOUT: Duration = Duration::from_secs(90);

pub struct Shop {
    pub cluster: Cluster,
    pub site: &'static str,
    pub owner: Agent,
}

pub struct Agent {
    pub id: AgentId,
    pub token: String,
}

pub struct Visitor {
    pub session: SessionId,
    pub created: VisitorCreated,
    pub person: Person,
}

/// The result of asking a bot a question.
#[derive(Debug)]
pub struct Outcome {
    /// The bot's message. Null if it handed off without one.
    pub message: Value,
    pub record: Value,
}

impl Shop {
    /// Starts a cluster with the site and its entries, but no bot.
    pub async fn start(nodes: usize) -> anyhow::Result<Shop> {
        Shop::with_flags(nodes, &[]).await
    }

    pub async fn with_flags(nodes: usize, flags: &[&str]) -> anyhow::Result<Shop> {
        let cluster = Cluster::start_with(nodes, &[&NODE_ARGS[..], flags].concat()).await?;
        admin_call(&cluster, "POST", "/admin/v1/sites", &json!({ "name": SITE })).await?;
        let shop = Shop::on(cluster, SITE).await?;
        shop.add_entries().await?;
        Ok(shop)
    }

    /// Starts one node with the bot `helper`, which uses a mock as its LLM.
    pub async fn with_llm() -> anyhow::Result<(Shop, MockLlm)> {
        let shop = Shop::start(1).await?;
        let mock = shop.add_llm(json!({})).await?;
        shop.set_bot("helper", json!({ "llm": "main" })).await?;
        Ok((shop, mock))
    }

    /// Adds an owner to an existing site.
    pub async fn on(cluster: Cluster, site: &'static str) -> anyhow::Result<Shop> {
        let (id, token) = add_account(&cluster, site, "olga", "owner").await?;
        Ok(Shop { cluster, site, owner: Agent { id, token } })
    }

    /// Replaces the cluster with a live one that is restored from a new backup.
    pub async fn restore(&mut self) -> anyhow::Result<()> {
        self.back_up().await?;
        self.restore_copy().await?;
        harness::restored::promote(&self.cluster).await
    }

    pub async fn back_up(&self) -> anyhow::Result<String> {
        self.cluster.command(&["backup", "create", &backup_dir(&self.cluster)], "").await
    }

    /// Replaces the cluster with a copy that is restored from its newest backup. Returns what the command printed.
    pub async fn restore_copy(&mut self) -> anyhow::Result<String> {
        let backups = backup_dir(&self.cluster);
        let mut restored = Cluster::empty(&NODE_ARGS[..2])?;
        let dir = restored.dir().join("restored");
        let restore = ["backup", "restore", &backups, "--data-dir", &dir.display().to_string(), "--keep-credentials"];
        let printed = restored.offline(&restore, "").await?;
        let number = restored.add_node(Some(dir.clone()))?;
        restored.run(number).await?;
        harness::restored::wait_for_voters(&restored, DEFAULT_TIMEOUT).await?;
        self.cluster = restored;
        Ok(printed)
    }

    pub async fn add_entries(&self) -> anyhow::Result<()> {
        let hours = [HOURS_QUESTION, "What are your opening hours?", "Are you open on Sunday?"];
        let returns = [RETURNS_QUESTION, "How do I send something back?", "What is your return policy?"];
        self.put("/v1/knowledge/Hours", json!({ "questions": hours, "answer": HOURS_ANSWER })).await?;
        self.put("/v1/knowledge/Returns", json!({ "questions": returns, "answer": RETURNS_ANSWER })).await?;
        let passage = json!({ "answer": "Everything that we sell is dishwasher safe. Our spoons are made of beech." });
        self.put(&format!("/v1/knowledge/{HANDBOOK}"), passage).await.map(drop)
    }

    /// Creates or changes a bot, and waits for its model. By default, only a stored phrasing matches an entry, and no
    /// deadline passes during a test.
    pub async fn set_bot(&self, name: &str, settings: Value) -> anyhow::Result<Value> {
        let bot =
            self.put(&format!("/v1/bots/{name}"), merged(json!({ "threshold": 1, "answer_s": 300 }), settings)).await?;
        self.wait_for_training().await?;
        Ok(bot)
    }

    pub async fn wait_for_training(&self) -> anyhow::Result<()> {
        let is_ready = |list: &Value| items(&list["bots"]).iter().all(|bot| bot["model"]["state"] == "ready");
        self.wait_for("/v1/bots", is_ready).await.map(drop)
    }

    /// Starts a mock, and makes it the connector `main`.
    pub async fn add_llm(&self, settings: Value) -> anyhow::Result<MockLlm> {
        let mock = MockLlm::start().await?;
        self.put("/v1/connectors/main", merged(json!({ "url": mock.url(), "model": "small" }), settings)).await?;
        Ok(mock)
    }

    pub async fn get(&self, path: &str) -> anyhow::Result<Value> {
        call_ok(&self.cluster, &self.owner.token, "GET", path, None).await
    }

    pub async fn put(&self, path: &str, body: Value) -> anyhow::Result<Value> {
        call_ok(&self.cluster, &self.owner.token, "PUT", path, Some(body)).await
    }

    pub async fn post(&self, path: &str, body: Value) -> anyhow::Result<Value> {
        call_ok(&self.cluster, &self.owner.token, "POST", path, Some(body).filter(|body| !body.is_null())).await
    }

    pub async fn delete(&self, path: &str) -> anyhow::Result<()> {
        call_ok(&self.cluster, &self.owner.token, "DELETE", path, None).await.map(drop)
    }

    /// Sends a request to node 1 and returns the response, whatever its status.
    pub async fn request(&self, token: &str, method: &str, path: &str, body: Value) -> anyhow::Result<Answer> {
        call(&self.cluster.node(1).client, token, method, path, Some(&body).filter(|body| !body.is_null())).await
    }

    pub async fn upload(&self, path: &str, file: &[u8]) -> anyhow::Result<Answer> {
        let bearer = format!("Bearer {}", self.owner.token);
        let headers =
            [("Connection", "close"), ("Authorization", bearer.as_str()), ("Content-Type", "application/octet-stream")];
        let mut connection = Connection::open(&self.cluster.node(1).client).await?;
        connection.timeout = UPLOAD_TIMEOUT;
        connection.request("PUT", path, &headers, file).await
    }

    /// Reads a resource until it passes the check. The error shows the last response.
    pub async fn wait_for(&self, path: &str, check: impl Fn(&Value) -> bool) -> anyhow::Result<Value> {
        let mut last = String::new();
        let found = wait::until(path, DEFAULT_TIMEOUT, async || {
            let response = self.get(path).await;
            last = response.as_ref().map_or_else(|error| format!("{error:#}"), Value::to_string);
            response.ok().filter(&check)
        });
        found.await.with_context(|| format!("last response: {last}"))
    }

    /// Creates an agent who is online, and so gets waiting conversations.
    pub async fn online_agent(&self, name: &str) -> anyhow::Result<(Agent, Person)> {
        let (id, token) = add_account(&self.cluster, self.site, name, "agent").await?;
        let person = Person::start(Config::new(self.cluster.clients_from(0), token.clone(), Party::Agent(id)));
        person.wait("the agent's seat", |received| received.seat.as_ref().map(drop)).await?;
        Ok((Agent { id, token }, person))
    }

    pub async fn visitor(&self) -> anyhow::Result<Visitor> {
        let nodes = self.cluster.clients_from(0);
        let created = http::create_visitor(&nodes[0], self.site).await?;
        let person = Person::start(Config::new(nodes, created.token.clone(), Party::Visitor(created.visitor)));
        Ok(Visitor { session: created.session, created, person })
    }

    /// Creates a visitor whose page reports these facts.
    pub async fn visitor_with(&self, facts: &[(&'static str, &'static str)]) -> anyhow::Result<Visitor> {
        let visitor = self.visitor().await?;
        let facts = facts.iter().map(|&(name, value)| (name.into(), value.into())).collect();
        let about = About { session: visitor.session, team: None, facts, channel: Channel::WEB, form: false };
        tokio::time::timeout(DEFAULT_TIMEOUT, visitor.person.client.about(about)).await??;
        Ok(visitor)
    }

    /// The session's events as agents see them.
    pub async fn events(&self, visitor: &Visitor) -> anyhow::Result<Vec<Value>> {
        Ok(items(&self.get(&visitor.path("/events?limit=200")).await?["events"]).to_vec())
    }

    pub async fn state(&self, visitor: &Visitor) -> anyhow::Result<Value> {
        Ok(self.get(&visitor.path("")).await?["state"].take())
    }

    /// Sends a question and waits for the bot's answer or handoff.
    pub async fn ask(&self, visitor: &Visitor, question: &str) -> anyhow::Result<Outcome> {
        self.outcome(visitor, visitor.send(question).await?).await
    }

    /// Like `ask`, for a new visitor.
    pub async fn ask_first(&self, question: &str) -> anyhow::Result<Outcome> {
        self.ask(&self.visitor().await?, question).await
    }

    /// Waits for the bot's first record about the question at `seq`.
    pub async fn outcome(&self, visitor: &Visitor, seq: u64) -> anyhow::Result<Outcome> {
        let find = |page: &Value| {
            items(&page["events"]).iter().position(|event| event["bot"]["record"]["question_seq"] == seq)
        };
        let page = self.wait_for(&visitor.path(&format!("/events?after={seq}")), |page| find(page).is_some()).await?;
        let (events, at) = (items(&page["events"]), find(&page).context("no record")?);
        let message = bot_messages(&events[..at]).pop().cloned().unwrap_or_default();
        Ok(Outcome { message, record: events[at]["bot"]["record"].clone() })
    }

    /// Waits for the session's first handoff, and returns its reason.
    pub async fn handoff_reason(&self, visitor: &Visitor) -> anyhow::Result<Value> {
        let find = |page: &Value| {
            items(&page["events"]).iter().map(|event| event["bot"]["record"]["handoff"].clone()).find(Value::is_string)
        };
        find(&self.wait_for(&visitor.path("/events"), |page| find(page).is_some()).await?).context("no handoff")
    }
}

impl Visitor {
    /// The path of the visitor's conversation, followed by `rest`.
    pub fn path(&self, rest: &str) -> String {
        format!("/v1/conversations/{}{rest}", self.session)
    }

    /// Returns the message's seq.
    pub async fn send(&self, text: &str) -> anyhow::Result<u64> {
        Ok(tokio::time::timeout(DEFAULT_TIMEOUT, self.person.client.send(self.session, text)).await??.seq)
    }

    /// Presses "Talk to a person".
    pub async fn request_person(&self) -> anyhow::Result<()> {
        Ok(tokio::time::timeout(DEFAULT_TIMEOUT, self.person.client.handoff(self.session)).await??)
    }

    pub async fn close(&self) -> anyhow::Result<()> {
        Ok(tokio::time::timeout(DEFAULT_TIMEOUT, self.person.client.close(self.session)).await??)
    }

    /// The events that the visitor has received.
    pub fn events(&self) -> Vec<Value> {
        self.person.received.lock().events.iter().map(|event| json!(event)).collect()
    }

    /// The streamed text that the visitor has received.
    pub fn streamed(&self) -> String {
        self.person.received.lock().drafts.concat()
    }

    pub async fn wait_for_stream(&self) -> anyhow::Result<()> {
        wait::until("the start of an answer", DEFAULT_TIMEOUT, async || (!self.streamed().is_empty()).then_some(()))
            .await
    }

    /// Waits until the visitor has received all events that the session has now, and returns them.
    pub async fn catch_up(&self, shop: &Shop) -> anyhow::Result<Vec<Value>> {
        let head = shop.events(self).await?.len();
        self.person.wait("all events", |received| (received.events.len() >= head).then_some(())).await?;
        Ok(self.events())
    }
}

impl Outcome {
    pub fn expect_answer(&self, step: &str, text: &str) -> anyhow::Result<()> {
        let is_answer = self.record["step"] == step && self.record["handoff"].is_null() && self.message["text"] == text;
        ensure!(is_answer, "expected {text:?} from the step {step}: {self:?}");
        Ok(())
    }

    pub fn expect_suggestions(&self) -> anyhow::Result<()> {
        let offers_person = items(&self.message["choices"]).last().is_some_and(|last| last == "Talk to a person");
        ensure!(self.record["step"] == "suggestions" && offers_person, "expected suggestions: {self:?}");
        Ok(())
    }

    pub fn expect_handoff(&self, reason: &str) -> anyhow::Result<()> {
        ensure!(self.record["handoff"] == reason, "expected a handoff with the reason {reason}: {self:?}");
        Ok(())
    }
}

fn merged(mut defaults: Value, fields: Value) -> Value {
    fields.as_object().into_iter().flatten().for_each(|(name, value)| defaults[name] = value.clone());
    defaults
}
