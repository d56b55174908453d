//! Tests every text field of a client's frames with every hostile text, on one node.

use super::client::{CheckedClient, Request};
use super::fields::{contains_text, with_text};
use super::frames::{Field, ReadBack, bodies, is_sent_by_agent, read_back, text_fields};
use super::*;
use futures_util::StreamExt;
use harness::socket::{Incoming, Socket};
use std::time::Duration;

const CONCURRENCY: usize = 6;
/// How long to wait for a draft, which may be lost, before it is typed again.
const PUSH_TIMEOUT: Duration = Duration::from_millis(500);

struct Site {
    cluster: Cluster,
    key: String,
    ann: AgentId,
    ann_token: String,
}

/// A visitor and ann, each with a plain socket.
struct Chat {
    session: String,
    token: String,
    visitor: Socket,
    ann: Socket,
    /// The id of the newest frame.
    next: u64,
    pushes: Vec<Value>,
}

impl Site {
    async fn start() -> anyhow::Result<Site> {
        let cluster = Cluster::start(1).await?;
        let addr = cluster.node(1).client.clone();
        let (_, owner) = add_account(&cluster, SITE, "olga", "owner").await?;
        let (ann, ann_token) = add_account(&cluster, SITE, "ann", "supervisor").await?;
        let names: Vec<&str> = node_services::auth::access::SCOPES.iter().map(|(_, name)| *name).collect();
        let key = create_key(&addr, &owner, "all", &names).await?;
        let seat = json!({ "capacity": 10_000 });
        call_ok(&cluster, &owner, "PUT", &format!("/v1/seats/{ann}"), Some(seat)).await?;
        call_ok(&cluster, &owner, "PUT", "/v1/appearance", Some(json!({ "typing_preview": true }))).await?;
        Ok(Site { cluster, key, ann, ann_token })
    }

    fn addr(&self) -> &str {
        &self.cluster.node(1).client
    }

    fn get(&self, path: String) -> Request {
        Request { method: "GET".into(), path, token: self.key.clone(), ..Request::default() }
    }

    /// Creates a visitor whose conversation is assigned to ann.
    async fn start_chat(&self, client: &mut CheckedClient) -> anyhow::Result<Chat> {
        let new = http::create_visitor(self.addr(), SITE).await?;
        let ann = Socket::hello(self.addr(), &self.ann_token, None).await?;
        let visitor = Socket::hello(self.addr(), &new.token, None).await?;
        let (session, token) = (new.session.to_string(), new.token);
        let mut chat = Chat { session, token, visitor, ann, next: 2, pushes: Vec::new() };
        let visit = &bodies("visit", &chat.session, "")[0];
        ensure!(is_accepted(&chat.call(false, "visit", visit).await?)?, "the visit frame was refused");
        self.open(&mut chat, client).await?;
        Ok(chat)
    }

    /// The visitor writes, and ann gets the conversation.
    async fn open(&self, chat: &mut Chat, client: &mut CheckedClient) -> anyhow::Result<()> {
        let cid = format!("open-{}", chat.next);
        let message = json!({ "session": chat.session, "cid": cid, "text": "hello" });
        let response = chat.call(false, "send", &message).await?;
        ensure!(!response["ack"].is_null(), "{response}");
        let request = self.get(format!("/v1/conversations/{}", chat.session));
        let assigned = wait::until("ann is assigned", DEFAULT_TIMEOUT, async || {
            let view = client.json(&request).await.ok()?;
            (view["agent"] == self.ann.to_string()).then_some(())
        });
        assigned.await
    }

    async fn try_field(&self, field: &Field) -> anyhow::Result<Tally> {
        let (mut tally, mut client) = (Tally::default(), CheckedClient::new(self.addr()));
        let mut chat = self.start_chat(&mut client).await?;
        for text in corpus::texts() {
            let result = match field.verb.as_str() {
                "hello" => self.try_hello(field, &chat, &text).await,
                _ => self.try_text(field, &mut chat, &text, &mut client).await,
            };
            match result.with_context(|| format!("{} {text:.80?}", field.name())) {
                Ok(true) => tally.accepted += 1,
                Ok(false) => tally.refused += 1,
                Err(error) => tally.failures.push(format!("{error:#}")),
            }
        }
        Ok(tally)
    }

    /// Tries each hello on a new socket.
    async fn try_hello(&self, field: &Field, chat: &Chat, text: &str) -> anyhow::Result<bool> {
        let body = bodies("hello", &chat.session, &chat.token);
        let body = with_text(&body[0], &field.at, text).context("no sample body has the field")?;
        let mut socket = Socket::open(self.addr()).await?;
        socket.send(&json!({ "id": 1, "hello": body })).await?;
        let Incoming::Frame(response) = socket.next(DEFAULT_TIMEOUT).await? else { anyhow::bail!("no response") };
        let accepted = is_accepted(&response)?;
        ensure!(!accepted || read_back(field) == Some(Some(ReadBack::Nowhere)), "unexpectedly accepted: {response}");
        Ok(accepted)
    }

    async fn try_text(
        &self,
        field: &Field,
        chat: &mut Chat,
        text: &str,
        client: &mut CheckedClient,
    ) -> anyhow::Result<bool> {
        let all = bodies(&field.verb, &chat.session, &chat.token);
        let mut body =
            all.iter().find_map(|body| with_text(body, &field.at, text)).context("no sample body has the field")?;
        if field.verb == "send" && field.at != "cid" {
            body["cid"] = format!("c{}", chat.next).into();
        }
        let response = chat.call(is_sent_by_agent(field), &field.verb, &body).await?;
        let accepted = is_accepted(&response)?;
        // The ping resets the count of consecutive errors, which would otherwise close the socket.
        let pong = chat.call(is_sent_by_agent(field), "ping", &json!({})).await?;
        ensure!(!pong["pong"].is_null(), "{pong}");
        if !accepted {
            return Ok(false);
        }
        let source = read_back(field)
            .flatten()
            .with_context(|| format!("the field is restricted, but the text was accepted: {response}"))?;
        self.read(field, source, chat, text, client).await?;
        if field.name() == "close.reason" {
            self.open(chat, client).await?;
        }
        if field.name() == "send.label.label" {
            let cid = format!("off{}", chat.next);
            let off = json!({ "session": chat.session, "cid": cid, "label": { "label": text, "on": false } });
            ensure!(is_accepted(&chat.call(true, "send", &off).await?)?, "the label cannot be removed");
        }
        Ok(true)
    }

    async fn read(
        &self,
        field: &Field,
        source: ReadBack,
        chat: &mut Chat,
        text: &str,
        client: &mut CheckedClient,
    ) -> anyhow::Result<()> {
        let read = match source {
            ReadBack::Nowhere => return Ok(()),
            ReadBack::Push => return chat.wait_for_draft(text).await,
            ReadBack::OwnHistory => {
                chat.call(false, "history", &json!({ "session": chat.session, "limit": 5 })).await?
            }
            ReadBack::Events => {
                client.json(&self.get(format!("/v1/conversations/{}/events?limit=5", chat.session))).await?
            }
            ReadBack::Session => client.json(&self.get(format!("/v1/conversations/{}", chat.session))).await?,
            ReadBack::Online => client.json(&self.get("/v1/visitors/online?limit=1000".to_owned())).await?,
        };
        ensure!(contains_text(&read, text), "{} was not stored unchanged: {:.1000}", field.name(), read.to_string());
        Ok(())
    }
}

impl Chat {
    /// Sends a frame on ann's or the visitor's socket, and returns the response.
    async fn call(&mut self, by_ann: bool, verb: &str, body: &Value) -> anyhow::Result<Value> {
        self.next += 1;
        let frame = json!({ "id": self.next, verb: body });
        let socket = if by_ann { &mut self.ann } else { &mut self.visitor };
        socket.ask(&frame, DEFAULT_TIMEOUT, &mut self.pushes).await
    }

    /// Waits until ann receives the draft. It may be lost, in which case it is typed again.
    async fn wait_for_draft(&mut self, text: &str) -> anyhow::Result<()> {
        for _ in 0..20 {
            while let Incoming::Frame(push) = self.ann.next(PUSH_TIMEOUT).await? {
                if contains_text(&push["typing"], text) {
                    return Ok(());
                }
            }
            self.call(false, "typing", &json!({ "session": self.session, "draft": text })).await?;
        }
        anyhow::bail!("ann did not receive the draft")
    }
}

/// Returns whether the frame was accepted. A response that is neither a success nor a refusal is an error, and so is a
/// server error.
fn is_accepted(response: &Value) -> anyhow::Result<bool> {
    let error = &response["error"];
    if error.is_null() {
        let is_done =
            ["ack", "ok", "cursor", "history", "pong", "welcome"].iter().any(|kind| !response[kind].is_null());
        ensure!(is_done, "neither a success nor a refusal: {response}");
        return Ok(true);
    }
    let code = error["code"].as_str().context("no code")?;
    ensure!(error["message"].is_string() && !matches!(code, "internal" | "unavailable" | "overloaded"), "{response}");
    Ok(false)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn every_frame_text_is_stored_unchanged_or_refused() -> anyhow::Result<()> {
    let document = yaml::read(&std::fs::read_to_string("../docs/asyncapi.yaml")?)?;
    let fields = text_fields(&document);
    ensure!(fields.len() > 30, "the document was not read: {fields:?}");
    let has_sample =
        |field: &Field| bodies(&field.verb, "", "").iter().any(|body| with_text(body, &field.at, "x").is_some());
    let unknown = fields.iter().filter(|field| read_back(field).is_none() || !has_sample(field));
    let unknown: Vec<String> = unknown.map(Field::name).collect();
    ensure!(unknown.is_empty(), "add these fields to `frames`: {unknown:#?}");
    let site = Site::start().await?;
    let site = &site;
    let run = |field: Field| async move { (field.name(), site.try_field(&field).await) };
    let done: Vec<_> =
        futures_util::stream::iter(fields.into_iter().map(run)).buffer_unordered(CONCURRENCY).collect().await;
    summarize(done, "frames")
}
