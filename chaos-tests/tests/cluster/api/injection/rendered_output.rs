//! Tests that pages, emails, webhook requests and tables have the same structure with hostile texts as with a harmless
//! one.

use super::client::{CheckedClient, Request};
use super::fields::contains_text;
use super::*;
use base64ct::{Base64UrlUnpadded, Encoding};
use harness::receiver::Receiver;
use harness::smtp::SmtpServer;
use harness::socket::Socket;
use mail_parser::{MessageParser, MimeHeaders};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

const HARMLESS: &str = "good day";
/// The longest wait for all emails and webhooks.
const SEND_TIMEOUT: Duration = Duration::from_secs(90);
/// The recipients of transcripts, and of messages that visitors leave while the site is closed.
const TRANSCRIPT_RECIPIENT: &str = "boss@shop.example";
const DESK: &str = "desk@shop.example";

struct Shop {
    cluster: Cluster,
    server: SmtpServer,
    receiver: Receiver,
    client: CheckedClient,
    owner: String,
    ann_token: String,
    key: Vec<u8>,
    _console: Person,
    ann: AgentId,
}

/// The structure of each kind of output, and how often it was seen. All outputs of one kind must have the same
/// structure.
#[derive(Default)]
struct Shapes(BTreeMap<String, (Vec<String>, usize)>);

impl Shapes {
    fn add(&mut self, what: &str, mut shape: Vec<String>, input: &str) -> anyhow::Result<()> {
        // An agent's message may add the tags of the Markdown subset, and no others.
        let mut is_markdown = false;
        shape.retain(|tag| {
            is_markdown = tag == "div dir" || is_markdown && tag != "/div";
            let name = if tag == "a href" { "a" } else { tag.trim_start_matches('/') };
            !(is_markdown && super::api_fields::MARKDOWN_TAGS.contains(&name))
        });
        let (usual, count) = self.0.entry(what.to_owned()).or_insert_with(|| (shape.clone(), 0));
        *count += 1;
        ensure!(*usual == shape, "{what} for {input:.60?}: got {shape:#?}, expected {usual:#?}");
        Ok(())
    }
}

impl Shop {
    async fn start() -> anyhow::Result<Shop> {
        let (server, receiver) = (SmtpServer::start().await?, Receiver::start("127.0.0.1").await?);
        let url = server.url();
        let args = ["--smtp-url", &url, "--mail-from", "chat@everdesk.example", "--webhook-allow", "127.0.0.0/8"];
        let cluster = Cluster::start_with(1, &args).await?;
        let (_, owner) = add_account(&cluster, SITE, "olga", "owner").await?;
        let (ann, ann_token) = add_account(&cluster, SITE, "ann", "agent").await?;
        let (_, console) = Person::agent(&cluster, "ann", PASSWORD, 1).await?;
        let (client, key) = (CheckedClient::new(&cluster.node(1).client), Vec::new());
        let mut shop = Shop { cluster, server, receiver, client, owner, ann_token, key, _console: console, ann };
        let mail = json!({ "on": true, "missed_after_s": 2, "form_after_s": 2, "forms_to": DESK,
            "base_url": "https://chat.shop.example" });
        let hook = json!({ "url": shop.receiver.url(), "kinds": proto::client::EVENT_KINDS });
        for (path, body) in [
            (format!("/v1/seats/{ann}"), json!({ "capacity": 10_000 })),
            ("/v1/attributes/visitor/plan".to_owned(), json!({ "type": "text" })),
            ("/v1/mail".to_owned(), mail),
            ("/v1/webhooks/crm".to_owned(), hook),
        ] {
            shop.call_ok("PUT", &path, Some(body)).await?;
        }
        let created = shop.call_ok("PUT", "/v1/identity-keys/one", None).await?;
        shop.key = Base64UrlUnpadded::decode_vec(created["secret"].as_str().context("no secret")?)?;
        Ok(shop)
    }

    async fn call(&mut self, token: &str, method: &str, path: &str, body: Option<Value>) -> anyhow::Result<Answer> {
        let (method, path, token) = (method.to_owned(), path.to_owned(), token.to_owned());
        self.client.call(&Request { method, path, token, body, ..Request::default() }).await
    }

    async fn call_ok(&mut self, method: &str, path: &str, body: Option<Value>) -> anyhow::Result<Value> {
        let owner = self.owner.clone();
        let response = self.call(&owner, method, path, body).await?;
        ensure!(response.status < 300, "{method} {path}: {} {}", response.status, response.text());
        if response.body.is_empty() { Ok(Value::Null) } else { json_of(&response) }
    }

    /// Creates a visitor with a verified name and a socket. The name is Bea if `name` is refused.
    async fn visitor(&mut self, at: usize, name: &str) -> anyhow::Result<(String, String, Socket)> {
        let (user, email) = (format!("u{at}"), format!("v{at}@example.com"));
        let mut created = None;
        for name in [name, "Bea"] {
            let proof =
                crate::desk::visitors::token_of(&self.key, (&user, name, &email), &format!("j{at}-{}", name.len()));
            let body = json!({ "identity": { "token": proof } });
            let response = self.call("", "POST", &format!("/v1/sites/{SITE}/visitors"), Some(body)).await?;
            if response.status == 200 {
                created = Some(json_of(&response)?);
                break;
            }
        }
        let created = created.context("no visitor was created")?;
        let text = |name: &str| created[name].as_str().map(str::to_owned).context("a field is missing");
        let (session, token) = (text("session")?, text("token")?);
        let socket = Socket::hello(&self.cluster.node(1).client, &token, None).await?;
        Ok((session, token, socket))
    }

    /// Writes the text wherever visitors and agents can write. Returns false if it cannot be sent as a message.
    async fn write_everywhere(&mut self, at: usize, text: &str, shapes: &mut Shapes) -> anyhow::Result<bool> {
        let (session, token, mut socket) = self.visitor(at, text).await?;
        let (mut pushes, path) = (Vec::new(), format!("/v1/conversations/{session}"));
        let mut frame = async |id: u64, verb: &str, mut body: Value| {
            body["session"] = session.clone().into();
            socket.ask(&json!({ "id": id, verb: body }), DEFAULT_TIMEOUT, &mut pushes).await
        };
        // Some of these fields may refuse the text. The pages then contain the others.
        frame(2, "about", json!({ "facts": { "page": text } })).await?;
        let (page, from) = (format!("https://shop.example/{text}"), format!("https://search.example/?q={text}"));
        let visit = json!({ "trail": [{ "url": page, "title": text, "at": 1 }], "referrer": from });
        // A longer text does not fit into a frame.
        if text.len() < 5_000 {
            frame(3, "visit", visit).await?;
        }
        let (owner, ann_token) = (self.owner.clone(), self.ann_token.clone());
        let invited = self.call(&ann_token, "POST", &format!("{path}/invite"), Some(json!({ "text": text }))).await?;
        if invited.status != 200 {
            ensure!((400..500).contains(&invited.status), "{}", invited.text());
            return Ok(false);
        }
        let name = if text.len() < 5_000 { super::client::encoded(text) } else { "x".to_owned() };
        let (method, upload) = ("POST".to_owned(), format!("/v1/attachments?name={name}"));
        let file =
            Request { method, path: upload, token: token.clone(), file: Some(text.into()), ..Request::default() };
        let id = self.client.json(&file).await?["id"].clone();
        let sent = frame(4, "send", json!({ "cid": "a", "text": text, "attachments": [id] })).await?;
        ensure!(!sent["ack"].is_null(), "{sent}");
        let (client, ann) = (&mut self.client, self.ann.to_string());
        let view = Request { method: "GET".into(), path: path.clone(), token: owner.clone(), ..Request::default() };
        let assigned = wait::until("ann is assigned", DEFAULT_TIMEOUT, async || {
            let view = client.json(&view).await.ok()?;
            (view["agent"] == ann).then_some(())
        });
        assigned.await?;
        for body in
            [json!({ "text": text }), json!({ "note": { "text": text } }), json!({ "label": { "label": text } })]
        {
            self.call(&ann_token, "POST", &format!("{path}/events"), Some(body)).await?;
        }
        self.call(&ann_token, "PUT", &format!("{path}/attributes"), Some(json!({ "visitor": { "plan": text } })))
            .await?;
        // Use the text as the site's sender name in emails, if that field accepts it.
        self.call(&owner, "PUT", "/v1/mail", Some(json!({ "sender": text }))).await?;
        for (what, token, path) in [
            ("an agent's transcript", &owner, format!("{path}/transcript?notes=true")),
            ("a visitor's transcript", &token, "/v1/visitors/transcript".to_owned()),
        ] {
            let page = self.call(token, "GET", &path, None).await?;
            ensure!(page.status == 200, "{what}: {} {}", page.status, page.text());
            shapes.add(what, shape::tags_of(&page.text())?, text)?;
            let join = if path.contains('?') { '&' } else { '?' };
            let json = self.call(token, "GET", &format!("{path}{join}format=json"), None).await?;
            ensure!(contains_text(&json_of(&json)?, text), "{what} lacks the message: {}", json.text());
        }
        self.call_ok("POST", "/v1/mail/test", Some(json!({ "to": format!("test{at}@shop.example") }))).await?;
        self.call_ok("POST", &format!("{path}/transcript/mail"), Some(json!({ "to": TRANSCRIPT_RECIPIENT }))).await?;
        Ok(true)
    }

    /// A visitor leaves the text as a message while the site is closed.
    async fn leave_message(&mut self, at: usize, text: &str) -> anyhow::Result<()> {
        let (session, _, mut socket) = self.visitor(at, text).await?;
        for (id, verb, body) in [
            (2, "about", json!({ "session": session, "facts": { "page": text } })),
            (3, "send", json!({ "session": session, "cid": "a", "text": text })),
        ] {
            let response = socket.ask(&json!({ "id": id, verb: body }), DEFAULT_TIMEOUT, &mut Vec::new()).await?;
            ensure!(verb == "about" || !response["ack"].is_null(), "{response}");
        }
        Ok(())
    }

    /// Waits until this many emails have arrived for the recipients that `is_recipient` accepts.
    async fn wait_for_emails(&mut self, count: usize, is_recipient: impl Fn(&str) -> bool) -> anyhow::Result<()> {
        let arrived = wait::until("the emails arrive", SEND_TIMEOUT, async || {
            let ids = self.server.accepted().into_iter().filter(|delivery| is_recipient(&delivery.to[0]));
            let ids: BTreeSet<String> = ids.filter_map(|delivery| id_of(&delivery.text)).collect();
            (ids.len() >= count).then_some(())
        });
        if let Err(error) = arrived.await {
            let queue = self.call_ok("GET", "/v1/mail/queue", None).await?;
            let tried: BTreeSet<String> = self
                .server
                .received()
                .into_iter()
                .map(|delivery| delivery.to[0].clone())
                .filter(|to| is_recipient(to))
                .collect();
            anyhow::bail!("{error:#}: {} of {count} recipients were tried, {tried:?}; queue: {queue}", tried.len());
        }
        Ok(())
    }
}

fn id_of(text: &[u8]) -> Option<String> {
    MessageParser::default().parse(text)?.message_id().map(str::to_owned)
}

/// Returns the structure of an email: its headers, its parts, and the tags of its HTML.
fn shape_of_email(text: &[u8]) -> anyhow::Result<Vec<String>> {
    let email = MessageParser::default().parse(text).context("not a valid email")?;
    let mut shape: Vec<String> = email.headers().iter().map(|header| header.name().to_owned()).collect();
    for part in &email.parts {
        let kind = part.content_type().map(|kind| format!("{}/{}", kind.ctype(), kind.subtype().unwrap_or_default()));
        shape.push(format!("part {} {}", kind.unwrap_or_default(), part.headers.len()));
    }
    let people = |list: Option<&mail_parser::Address<'_>>| list.map_or(0, |list| list.iter().count());
    shape.push(format!("from {} to {} cc {}", people(email.from()), people(email.to()), people(email.cc())));
    ensure!(email.html_body_count() == 1 && email.attachment_count() == 0, "the email has unexpected parts");
    shape.extend(shape::tags_of(&email.body_html(0).context("no page")?)?);
    Ok(shape)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn hostile_texts_do_not_change_the_structure_of_any_output() -> anyhow::Result<()> {
    let mut shop = Shop::start().await?;
    let (mut shapes, mut sent) = (Shapes::default(), Vec::new());
    let texts: Vec<String> = std::iter::once(HARMLESS.to_owned()).chain(corpus::texts()).collect();
    for (at, text) in texts.iter().enumerate() {
        if shop.write_everywhere(at, text, &mut shapes).await.with_context(|| format!("{text:.60?}"))? {
            sent.push((at, text));
        }
    }
    ensure!(sent.len() > texts.len() * 9 / 10, "only {} of {} texts were sent", sent.len(), texts.len());
    shop.wait_for_emails(sent.len(), |to| to.starts_with('v')).await.context("missed messages")?;
    shop.wait_for_emails(sent.len(), |to| to == TRANSCRIPT_RECIPIENT).await.context("transcripts")?;
    let hours = json!({ "hours": { "zone": "UTC", "days": [{ "date": "2099-01-01", "open": [{ "from": "10:00", "to": "11:00" }] }] } });
    shop.call_ok("PUT", "/v1/rules", Some(hours)).await?;
    let closed = wait::until("the site is closed", DEFAULT_TIMEOUT, async || {
        let state = shop.call("", "GET", &format!("/v1/sites/{SITE}"), None).await.ok()?;
        json_of(&state).ok().filter(|state| state["open"] == false)
    });
    closed.await?;
    for (at, text) in &sent {
        shop.leave_message(1_000 + at, text).await.with_context(|| format!("{text:.60?}"))?;
    }
    shop.wait_for_emails(sent.len(), |to| to == DESK).await.context("offline messages")?;
    for delivery in shop.server.accepted() {
        ensure!(delivery.from == "chat@everdesk.example" && delivery.to.len() == 1, "{delivery:?}");
        let what =
            match delivery.to[0].split('@').next().unwrap_or_default().trim_end_matches(|c: char| c.is_ascii_digit()) {
                to @ ("v" | "test" | "boss" | "desk") => format!("an e-mail to {to}"),
                _ => anyhow::bail!("unexpected recipient: {:?}", delivery.to),
            };
        let shape = shape_of_email(&delivery.text);
        let shape = shape.with_context(|| String::from_utf8_lossy(&delivery.text).into_owned())?;
        shapes.add(&what, shape, &String::from_utf8_lossy(&delivery.text))?;
    }
    check_webhook_shapes(&shop, &sent, &mut shapes).await?;
    check_no_formulas(&mut shop).await?;
    for (what, (tags, count)) in &shapes.0 {
        println!("{what}: {count}, each of {} parts", tags.len());
    }
    Ok(())
}

async fn check_webhook_shapes(shop: &Shop, sent: &[(usize, &String)], shapes: &mut Shapes) -> anyhow::Result<()> {
    let all = wait::until("every text is delivered", SEND_TIMEOUT, async || {
        let deliveries = shop.receiver.deliveries();
        let is_delivered =
            |text: &String| deliveries.iter().any(|delivery| contains_text(&delivery.body["event"], text));
        sent.iter().all(|(_, text)| is_delivered(text)).then_some(deliveries)
    });
    for delivery in all.await? {
        shapes.add("a webhook", delivery.headers, &delivery.text)?;
    }
    Ok(())
}

async fn check_no_formulas(shop: &mut Shop) -> anyhow::Result<()> {
    let owner = shop.owner.clone();
    let table = shop.call(&owner, "GET", "/v1/reports/summary?group_by=label&format=csv", None).await?;
    ensure!(table.status == 200, "{}", table.text());
    let mut reader = csv::ReaderBuilder::new().from_reader(table.body.as_slice());
    let (mut rows, mut cells) = (0, 0);
    for row in reader.records() {
        rows += 1;
        for cell in &row? {
            cells += 1;
            let is_number = cell.parse::<f64>().is_ok();
            let begins = |c: char| matches!(c, '=' | '+' | '-' | '@' | '＝' | '＋' | '－' | '＠') || c.is_control();
            ensure!(is_number || !cell.starts_with(begins), "a formula: {cell:?}");
        }
    }
    ensure!(rows > 20, "only {rows} rows");
    println!("a table: {rows} rows, {cells} cells");
    Ok(())
}
