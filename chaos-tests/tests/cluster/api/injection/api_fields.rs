//! Tests every text field of the site's API with every kind of hostile text, on one node.
//! Each field gets its own sample of the texts. With `EVERDESK_LONG` set, it gets all of them.

use super::client::{CheckedClient, Request, encoded};
use super::fields::{Field, Location, contains_text, text_fields, with_text};
use super::operations::{ADDRESSES, Form, OPEN, Target, bodies, file, form, needs_bots, needs_new_session};
use super::read_back::{read_back_path, stored_form};
use super::*;
use crate::channels;
use futures_util::StreamExt;
use harness::receiver::Receiver;
use harness::socket::Socket;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicU64, Ordering};

/// The number of lanes that are tested at the same time.
const CONCURRENCY: usize = 6;
/// Longer texts are not put into paths or queries.
const LINE_BYTES_MAX: usize = 5_000;

/// The tags that a bot's Markdown can produce.
pub const MARKDOWN_TAGS: [&str; 9] = ["a", "br", "code", "li", "ol", "p", "pre", "strong", "ul"];

/// A site, and the credentials for its requests.
struct Site {
    cluster: Cluster,
    owner: String,
    /// A key with every scope, which may write in any conversation.
    key: String,
    write_only_key: String,
    /// An agent who is online.
    ann: AgentId,
    ann_token: String,
    _console: Person,
    bob: AgentId,
    listener: Receiver,
    /// A stand-in for an LLM that returns nothing.
    llm: Receiver,
    counter: AtomicU64,
}

/// The resources that the requests of a field act on, and the visitor's socket.
struct Setup {
    target: Target,
    visitor: Option<Socket>,
}

impl Site {
    async fn start(args: &[&str]) -> anyhow::Result<Site> {
        let cluster = Cluster::start_with(1, args).await?;
        let addr = cluster.node(1).client.clone();
        let (_, owner) = add_account(&cluster, SITE, "olga", "owner").await?;
        let (ann, ann_token) = add_account(&cluster, SITE, "ann", "agent").await?;
        let (bob, _) = add_account(&cluster, SITE, "bob", "agent").await?;
        let (_, console) = Person::agent(&cluster, "ann", PASSWORD, 1).await?;
        let names: Vec<&str> = node_services::auth::access::SCOPES.iter().map(|(_, name)| *name).collect();
        let key = create_key(&addr, &owner, "all", &names).await?;
        let write_only_key = create_key(&addr, &owner, "writer", &["conversations:write"]).await?;
        let mut client = CheckedClient::new(&addr);
        for (path, body) in [
            (format!("/v1/seats/{ann}"), json!({ "capacity": 10_000 })),
            ("/v1/teams/t9".to_owned(), json!({ "name": "nobody" })),
            ("/v1/attributes/visitor/plan".to_owned(), json!({ "type": "text" })),
            ("/v1/attributes/conversation/order".to_owned(), json!({ "type": "text" })),
            ("/v1/mail".to_owned(), json!({ "on": true, "missed_after_s": 0 })),
        ] {
            let (method, token) = ("PUT".to_owned(), owner.clone());
            client.json(&Request { method, path, token, body: Some(body), ..Request::default() }).await?;
        }
        wait_for_bots(&cluster, &owner).await?;
        let (listener, llm) = (Receiver::start("127.0.0.1").await?, Receiver::start("127.0.0.1").await?);
        Ok(Site {
            cluster,
            owner,
            key,
            write_only_key,
            ann,
            ann_token,
            _console: console,
            bob,
            listener,
            llm,
            counter: AtomicU64::new(0),
        })
    }

    fn addr(&self) -> &str {
        &self.cluster.node(1).client
    }

    /// Returns a token that may set the field.
    fn token(&self, field: &Field) -> &str {
        match field.name().as_str() {
            // Only the agent who has the conversation can react.
            "conversations_send body react.emoji" => &self.ann_token,
            _ if matches!(field.operation.as_str(), "conversations_assist" | "conversations_take_over") => {
                &self.ann_token
            }
            _ if field.operation == "tickets_create" => &self.write_only_key,
            _ if field.operation == "conversations_invite" || !field.path.starts_with("/v1/conversations") => {
                &self.owner
            }
            _ => &self.key,
        }
    }

    async fn setup(&self, field: &Field, client: &mut CheckedClient) -> anyhow::Result<Setup> {
        let number = self.counter.fetch_add(1, Ordering::Relaxed);
        let agent = if field.operation == "conversations_transfer" { self.ann } else { self.bob };
        let (name, team) = (format!("n{number}"), format!("t{}", 100 + number));
        let name = match field.operation.as_str() {
            "bots_test" => "demo-shop".to_owned(),
            // Use a separate plug-in, because `main` gets the same texts as secret names, which responses include.
            _ if field.name() == "plugins_set body secrets{value}" => "vault".to_owned(),
            // Likewise, a test's response has the names of its action's results.
            "actions_test" => "probe".to_owned(),
            "actions_set" | "experiments_set" | "plugins_set" | "sources_set" => "main".to_owned(),
            "channels_authorize" | "channels_publish_menu" | "channels_test" => "app".to_owned(),
            "mailboxes_open" => "support".to_owned(),
            _ => name,
        };
        let mut target = Target { agent: agent.to_string(), name, team, llm_url: self.llm.url(), ..Target::default() };
        if !field.path.contains("{session}") && !field.path.contains("{visitor}") {
            return Ok(Setup { target, visitor: None });
        }
        let new = http::create_visitor(self.addr(), SITE).await?;
        (target.session, target.visitor) = (new.session.to_string(), new.visitor.to_string());
        let mut socket = Socket::hello(self.addr(), &new.token, None).await?;
        if field.operation == "conversations_invite" {
            return Ok(Setup { target, visitor: Some(socket) });
        }
        let hello = json!({ "id": 2, "send": { "session": target.session, "cid": "c", "text": "hello" } });
        let response = socket.ask(&hello, DEFAULT_TIMEOUT, &mut Vec::new()).await?;
        ensure!(!response["ack"].is_null(), "{response}");
        target.seq = 1;
        if field.name() == "conversations_send body edit.text" {
            let path = format!("/v1/conversations/{}/events", target.session);
            let body = Some(json!({ "text": "a first one" }));
            let send = Request { method: "POST".into(), path, token: self.key.clone(), body, ..Request::default() };
            target.seq = client.json(&send).await?["seq"].as_u64().context("no seq")?;
        }
        if field.name() == "conversations_send body react.emoji" {
            self._console
                .wait("ann is assigned", |received| received.assignee(new.session).filter(|agent| *agent == self.ann))
                .await?;
        }
        Ok(Setup { target, visitor: None })
    }

    /// Returns the request with this text in the field, or `None` if no body has the field.
    fn request(&self, field: &Field, at: &Target, text: &str) -> Option<Request> {
        let fill = |location: &str| field.path.replace(&format!("{{{location}}}"), &encoded(text));
        let all = bodies(&field.operation, at);
        let mut request = Request {
            method: field.method.clone(),
            path: at.path(&field.path),
            token: self.token(field).to_owned(),
            body: all.first().cloned(),
            file: file(&field.operation),
            ..Request::default()
        };
        match &field.location {
            Location::Path(name) => request.path = at.path(&fill(name)),
            Location::Query(name) => request.path = format!("{}?{name}={}", request.path, encoded(text)),
            Location::Header(_) => request.key = Some(text.to_owned()),
            Location::Body(location) => {
                request.body = Some(all.iter().find_map(|body| with_text(body, location, text))?)
            }
        }
        Some(request)
    }

    /// An update keeps the other keys of an object, so the texts that are tried as keys would fill it.
    fn clearing_request(&self, field: &Field, at: &Target) -> Option<Request> {
        let Location::Body(location) = &field.location else { return None };
        let is_merged = ["actions_set", "appearance_set", "plugins_set"].contains(&&*field.operation);
        let object = location.strip_suffix("{name}").filter(|object| is_merged && !object.contains('['))?;
        let body = object.rsplit('.').fold(json!({}), |inner, name| json!({ name: inner }));
        Some(Request { body: Some(body), ..self.request(field, at, "")? })
    }

    async fn try_field(&self, field: &Field) -> anyhow::Result<Tally> {
        let (mut tally, mut client) = (Tally::default(), CheckedClient::new(self.addr()));
        let form = form(field).context("the field is not listed in `operations`")?;
        let is_open = form == Form::Open || form == Form::Secret && needs_bots(&field.operation);
        let is_read = is_open && matches!(field.location, Location::Body(_));
        let (mut texts, remaining) = texts_for(field);
        let is_address = ADDRESSES.contains(&field.name().as_str());
        if is_address {
            texts.extend(corpus::addresses(self.listener.address.port()));
        }
        let required = texts.len();
        texts.extend(remaining);
        let mut setup = self.setup(field, &mut client).await?;
        for (index, text) in texts.into_iter().enumerate() {
            // A field that has refused its whole sample gets more texts, until it accepts one.
            if index >= required && (!is_read || tally.accepted > 0) {
                break;
            }
            if needs_new_session(field) && tally.accepted > 0 {
                setup = self.setup(field, &mut client).await?;
            }
            if is_address {
                // Each webhook has a name of its own, so that none is replaced before it is called.
                setup.target.name = format!("h{}", tally.accepted);
            }
            let result = self.try_text(field, form, &setup, &text, &mut client).await;
            match result.with_context(|| format!("{} {text:.80?}", field.name())) {
                Ok(true) => {
                    tally.accepted += 1;
                    if let Some(request) = self.clearing_request(field, &setup.target) {
                        client.json(&request).await?;
                    }
                }
                Ok(false) => tally.refused += 1,
                Err(error) => tally.failures.push(format!("{error:#}")),
            }
        }
        ensure!(
            !is_read || tally.accepted > 0 || !tally.failures.is_empty(),
            "every text was refused: this proved nothing"
        );
        Ok(tally)
    }

    /// Returns whether the text was accepted.
    async fn try_text(
        &self,
        field: &Field,
        form: Form,
        setup: &Setup,
        text: &str,
        client: &mut CheckedClient,
    ) -> anyhow::Result<bool> {
        let _is_open = &setup.visitor;
        let request = self.request(field, &setup.target, text).context("no sample body has the field")?;
        let response = client.call(&request).await?;
        if response.status >= 300 {
            return Ok(false);
        }
        ensure!(form != Form::Closed, "the field is restricted, but the text was accepted: {}", response.text());
        if form == Form::Named {
            return Ok(true);
        }
        // These routes return a page or a CSV file. A label that is used as a filter may also appear in a cell.
        if ["conversations_transcript ", "reports_conversations ", "reports_export "]
            .iter()
            .any(|prefix| field.name().starts_with(prefix))
        {
            let page = response.text();
            ensure!(!(page.starts_with("<!doctype") && page.contains("alert(")), "the page contains the script");
            return Ok(true);
        }
        let body = body_of(&response)?;
        if form == Form::Secret {
            ensure!(!contains_text(&body, text), "the response reveals the secret");
        } else if field.name() == "conversations_upload query name" {
            check_file_name(body["name"].as_str().context("no name")?)?;
        } else if matches!(field.location, Location::Path(_) | Location::Body(_)) && field.method != "DELETE" {
            let read = match read_back_path(&field.operation, &setup.target) {
                Some(path) => {
                    let (method, token) = ("GET".to_owned(), self.owner.clone());
                    client.json(&Request { method, path, token, ..Request::default() }).await?
                }
                None => body,
            };
            ensure!(
                contains_text(&read, &stored_form(field, text)),
                "the text was not stored unchanged: {:.2000}",
                read.to_string()
            );
        }
        if field.name() == "conversations_answer body text" {
            self.check_markdown(&setup.target.session, client).await?;
        }
        Ok(true)
    }

    /// Checks that a bot's answer adds only the tags of the Markdown subset to a transcript.
    async fn check_markdown(&self, session: &str, client: &mut CheckedClient) -> anyhow::Result<()> {
        let (path, token) = (format!("/v1/conversations/{session}/transcript"), self.owner.clone());
        let page = client.call(&Request { method: "GET".into(), path, token, ..Request::default() }).await?.text();
        let tags = shape::tags_of(&page)?;
        let start = tags.iter().rposition(|tag| tag == "div dir").context("the answer is not in the transcript")?;
        for tag in tags[start + 1..].iter().take_while(|tag| *tag != "/div") {
            let name = tag.trim_start_matches('/').split(' ').next().unwrap_or_default();
            ensure!(MARKDOWN_TAGS.contains(&name), "the answer has the tag {tag}");
        }
        Ok(())
    }

    /// Tests the operations that need bots if `for_bots` is set, and all other operations otherwise.
    async fn try_all(&self, for_bots: bool) -> anyhow::Result<()> {
        let document = Request { method: "GET".into(), path: "/v1/openapi.json".into(), ..Request::default() };
        let document = CheckedClient::new(self.addr()).json(&document).await?;
        let is_guarded = |field: &Field| !OPEN.contains(&field.operation.as_str());
        let all: Vec<Field> = text_fields(&document).into_iter().filter(is_guarded).collect();
        ensure!(all.len() > 150, "the document was not read: {}", all.len());
        let unknown: Vec<String> = all
            .iter()
            .filter(|field| form(field).is_none() || self.request(field, &Target::default(), "x").is_none())
            .map(Field::name)
            .collect();
        ensure!(unknown.is_empty(), "add these fields to `operations`: {unknown:#?}");
        // All operations have the same header, so it is tested with one of them.
        let fields = all
            .into_iter()
            .filter(|field| needs_bots(&field.operation) == for_bots)
            .filter(|field| !matches!(field.location, Location::Header(_)) || field.operation == "conversations_send");
        let mut lanes: BTreeMap<String, Vec<Field>> = BTreeMap::new();
        for field in fields {
            lanes.entry(lane(&field.operation).to_owned()).or_default().push(field);
        }
        let run = |fields: Vec<Field>| async move {
            let mut done = Vec::new();
            for field in fields {
                let tally = self.try_field(&field).await.with_context(|| field.name());
                done.push((field.name(), tally));
            }
            done
        };
        let done: Vec<(String, anyhow::Result<Tally>)> = futures_util::stream::iter(lanes.into_values().map(run))
            .buffer_unordered(CONCURRENCY)
            .flat_map(futures_util::stream::iter)
            .collect()
            .await;
        summarize(done, "the API")
    }
}

/// Returns the texts that a field must be tested with, and the remaining ones that fit into it.
fn texts_for(field: &Field) -> (Vec<String>, Vec<String>) {
    let (mut required, mut remaining) = match field.location {
        _ if std::env::var_os("EVERDESK_LONG").is_some() => (corpus::texts(), Vec::new()),
        // The paths of a lane get the same names, so that one route finds and removes what another has created.
        Location::Path(_) => corpus::sample(lane(&field.operation)),
        _ => corpus::sample(&field.name()),
    };
    for texts in [&mut required, &mut remaining] {
        match field.location {
            Location::Body(_) => {}
            Location::Header(_) => texts.retain(|text| text.len() < 200 && !text.contains(char::is_control)),
            _ => texts.retain(|text| text.len() < LINE_BYTES_MAX),
        }
    }
    (required, remaining)
}

/// The JSON of a response, or the list of its server-sent events.
fn body_of(response: &Answer) -> anyhow::Result<Value> {
    if harness::http::header(&response.head, "content-type") != Some("text/event-stream") {
        return if response.body.is_empty() { Ok(Value::Null) } else { json_of(response) };
    }
    let event = |text: &str| -> anyhow::Result<Value> {
        Ok(serde_json::from_str(text.strip_prefix("data: ").context("an event has no data")?)?)
    };
    response.text().split_terminator("\n\n").map(event).collect()
}

/// Checks a file's name by the rules of docs/reference/attachments.md.
fn check_file_name(name: &str) -> anyhow::Result<()> {
    let is_hidden =
        |c: char| c.is_control() || matches!(c, '\u{200b}'..='\u{200f}' | '\u{2028}'..='\u{202e}' | '\u{feff}');
    ensure!(!name.is_empty() && name.len() <= 255 && name != "." && name != "..", "{name:?}");
    ensure!(!name.contains(['/', '\\']) && !name.contains(is_hidden), "{name:?}");
    Ok(())
}

/// Returns the files next to a node's data directory and at its top level.
fn files(cluster: &Cluster) -> anyhow::Result<BTreeSet<String>> {
    let mut found = BTreeSet::new();
    for dir in [cluster.dir(), &cluster.node(1).data_dir] {
        for entry in std::fs::read_dir(dir)? {
            found.insert(entry?.path().display().to_string());
        }
    }
    Ok(found)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn every_api_text_is_stored_unchanged_or_refused() -> anyhow::Result<()> {
    let site = Site::start(&[]).await?;
    let before = files(&site.cluster)?;
    site.try_all(false).await?;
    check_webhooks_blocked(&site).await?;
    let after: Vec<String> = files(&site.cluster)?.difference(&before).cloned().collect();
    ensure!(after.is_empty(), "a request created {after:?}");
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn every_bot_text_is_stored_unchanged_or_refused() -> anyhow::Result<()> {
    let site = Site::start(&["--webhook-allow", "127.0.0.0/8"]).await?;
    let module = crate::bots::plugins::module("i64.const 0", &[])?;
    for name in ["main", "vault"] {
        crate::bots::plugins::upload(site.addr(), &site.owner, name, &module).await?;
    }
    // The custom bot takes every conversation, and its questions stay pending.
    for (path, body) in [
        ("/v1/connectors/main", json!({ "url": site.llm.url(), "model": "small", "assist": true })),
        ("/v1/knowledge-sources/main", json!({ "url": site.llm.url(), "on": false })),
        ("/v1/bot-actions/main", json!({ "url": site.llm.url() + "/{{identity.user}}" })),
        ("/v1/bot-actions/probe", json!({ "url": site.llm.url() + "/{{identity.user}}" })),
        ("/v1/webhooks/custom", json!({ "url": site.listener.url(), "kinds": ["question"] })),
        ("/v1/bots/custom", json!({ "webhook": true, "answer_s": 300 })),
        ("/v1/channel-accounts/app", channels::api_account(&site.llm.url())),
        (
            "/v1/channel-accounts/support",
            json!({ "platform": "email",
                "fields": { "address": "help@shop.example", "smtp_server": site.llm.address.to_string() } }),
        ),
    ] {
        call_ok(&site.cluster, &site.owner, "PUT", path, Some(body)).await?;
    }
    let before = files(&site.cluster)?;
    site.try_all(true).await?;
    ensure!(files(&site.cluster)? == before, "a request wrote a file");
    Ok(())
}

/// Returns the lane of an operation. The operations of a lane run one after another, because one may remove what
/// another creates.
fn lane(operation: &str) -> &str {
    let (what, _) = operation.split_once('_').unwrap_or((operation, ""));
    if what == "conversations" { operation } else { what }
}

/// Checks that webhooks with an accepted local address are attempted, and never reach the listener.
async fn check_webhooks_blocked(site: &Site) -> anyhow::Result<()> {
    let mut client = CheckedClient::new(site.addr());
    let get = |path: String| Request { method: "GET".into(), path, token: site.owner.clone(), ..Request::default() };
    let hooks = client.json(&get("/v1/webhooks".into())).await?;
    let new = http::create_visitor(site.addr(), SITE).await?;
    let mut socket = Socket::hello(site.addr(), &new.token, None).await?;
    let hello = json!({ "id": 2, "send": { "session": new.session.to_string(), "cid": "c", "text": "hello" } });
    socket.ask(&hello, DEFAULT_TIMEOUT, &mut Vec::new()).await?;
    let mut attempted = 0;
    for hook in hooks["webhooks"].as_array().context("no list")? {
        let (name, url) = (hook["name"].as_str().context("no name")?, hook["url"].as_str().context("no url")?);
        if !url.contains(&site.listener.address.port().to_string()) {
            continue;
        }
        let path = format!("/v1/webhooks/{}", encoded(name));
        let failed = wait::until("the delivery is attempted and fails", DEFAULT_TIMEOUT, async || {
            let status = client.json(&get(path.clone())).await.ok()?;
            let lags = status["lags"].as_array()?.iter().any(|lag| lag["tries"].as_u64() > Some(0));
            (lags || status["dead"].as_u64() > Some(0)).then_some(())
        });
        failed.await.with_context(|| url.to_owned())?;
        attempted += 1;
    }
    println!("{attempted} webhooks with local addresses were accepted and reached nothing");
    ensure!(site.listener.connections() == 0, "a webhook reached the local listener");
    Ok(())
}
