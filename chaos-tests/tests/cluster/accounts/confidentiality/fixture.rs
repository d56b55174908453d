//! Creates hidden conversations with a marker in every text and file, a member who may see them, and outsiders.
//! Invariant: markers have the form `zq...x`, and only the hidden conversations contain them.

use crate::bots::mock_llm::MockLlm;
use crate::bots::plugins;
use crate::support::*;
use harness::http::Connection;
use harness::receiver::{self, Receiver};
use harness::smtp::{SmtpServer, Verdict};
use harness::socket::Socket;
use node_services::auth::access::SCOPES;
use proto::client::http::VisitorCreated;
use regex::Regex;

const OTHER_SITE: &str = "shop";

const HIDDEN_EMAIL: &str = "From: zqsenderx <zqaddressx@example.org>\r\nTo: support@shop.example\r\n\
    Cc: zqccx@example.org\r\nSubject: parcel zqsubjectx\r\nMessage-ID: <1@example.org>\r\n\r\nparcel zqemailx\r\n";
const FILTERED_EMAIL: &str = "From: zqaddressx@example.org\r\nTo: support@shop.example\r\n\
    Auto-Submitted: auto-replied\r\nSubject: zqfilteredx\r\nMessage-ID: <2@example.org>\r\n\r\nAway\r\n";
const OWN_EMAIL: &str = "From: noa@example.org\r\nTo: support@shop.example\r\nSubject: Lamp\r\n\
    Message-ID: <3@example.org>\r\n\r\nHello\r\n";
const LLM_STREAM: &str = "data: {\"choices\":[{\"delta\":{\"content\":\"zqassistx\"},\"finish_reason\":\"stop\"}]}\n\n\
    data: [DONE]\n\n";
/// A PNG file with one pixel.
const IMAGE_HEX: &str = "89504e470d0a1a0a0000000d49484452000000010000000108000000003a7e9b55\
    0000000a49444154789c636000000002000148afa4710000000049454e44ae426082";

/// One node with hidden conversations, and the people on both sides of the boundary.
pub struct Fixture {
    cluster: Cluster,
    pub member: Account,
    pub outsiders: Outsiders,
    hidden: Hidden,
    /// A ticket of the member that has no marker.
    members_ticket: String,
    marker: Regex,
    _mocks: (SmtpServer, Receiver, MockLlm),
}

/// An owner, and a key with every scope.
pub struct Account {
    addr: String,
    pub id: AgentId,
    pub token: String,
    key: String,
}

/// The callers who must not see the hidden conversations.
pub struct Outsiders {
    pub callers: Vec<Outsider>,
    /// Their webhook and LLM.
    pub receiver: Receiver,
    site: &'static str,
    /// A ticket that they may see.
    ticket: String,
}

pub struct Outsider {
    pub name: &'static str,
    pub token: String,
    /// Keys and viewers cannot open a socket.
    pub has_socket: bool,
}

struct Hidden {
    /// The IDs of sessions, visitors and files, each with its name in the declarations.
    ids: Vec<(&'static str, String)>,
    /// The visitor who waits in the queue, and the client that keeps them there.
    waiting: (Visitor, Person),
}

struct Visitor {
    created: VisitorCreated,
    socket: Socket,
}

impl Fixture {
    /// The outsiders are another site's agents of each role, and its key.
    pub async fn with_another_site() -> anyhow::Result<Fixture> {
        let smtp = SmtpServer::start().await?;
        let url = smtp.url();
        let mail = ["--smtp-url", url.as_str(), "--mail-from", "chat@shop.example"];
        let args = ["--shards", "1", "--webhook-allow", "127.0.0.0/8"];
        let cluster = Cluster::start_with(1, &[args, mail].concat()).await?;
        // Failed deliveries are listed with their sessions.
        smtp.decide(|email, _| match email.to == ["zqbouncex@example.org"] {
            true => Verdict::Reply("550 no such mailbox"),
            false => Verdict::Accept,
        });
        let webhook = Receiver::start("127.0.0.1").await?;
        webhook.answer(|_, _| receiver::Answer::Status(422, String::new()));
        let llm = MockLlm::start().await?;
        llm.stream(LLM_STREAM.as_bytes().to_vec());

        let outsiders = Box::pin(Outsiders::of_another_site(&cluster)).await?;
        let member = Account::create(&cluster, SITE).await?;
        member.configure(&webhook.url(), &llm.url()).await?;
        let hidden = Box::pin(Hidden::create(&cluster, &member)).await?;
        let members_ticket = text(&member.receive(OWN_EMAIL).await?["session"])?;
        // Random tokens can have a marker's letters, but hardly as a word.
        let marker = Regex::new(r"(\b|\\n)zq[a-z]+x\b")?;
        Ok(Fixture { cluster, member, outsiders, hidden, members_ticket, marker, _mocks: (smtp, webhook, llm) })
    }

    pub fn addr(&self) -> &str {
        &self.cluster.node(1).client
    }

    pub fn names_hidden_id(&self, template: &str) -> bool {
        self.hidden.ids.iter().any(|(name, _)| template.contains(name))
    }

    /// Replaces the names in braces with IDs.
    pub fn for_member(&self, template: &str) -> String {
        self.with_ids(template, &self.members_ticket)
    }

    /// Like `for_member`, with the outsiders' own ticket.
    pub fn for_outsider(&self, template: &str) -> String {
        self.with_ids(template, &self.outsiders.ticket).replace("{offer}", "1")
    }

    fn with_ids(&self, template: &str, own: &str) -> String {
        self.hidden.ids.iter().fold(template.replace("{own}", own), |text, (name, id)| text.replace(name, id))
    }

    /// Replaces each hidden ID that `request` contains with one that does not exist.
    pub fn with_unknown_ids(&self, text: &str, request: &str) -> String {
        let sent = self.hidden.ids.iter().map(|(_, id)| id.as_str()).filter(|id| request.contains(id));
        sent.fold(text.to_owned(), |text, id| text.replace(id, &id.chars().rev().collect::<String>()))
    }

    /// Sockets refuse another site's session as `forbidden`, and an unknown one as `not_found`. This hides that
    /// difference, but only for outsiders of another site.
    pub fn comparable_frame(&self, frame: &str) -> String {
        if self.outsiders.site == SITE {
            return frame.to_owned();
        }
        frame.replace(
            r#""forbidden","message":"this session is not yours""#,
            r#""not_found","message":"no such session""#,
        )
    }

    pub fn check_no_leak(&self, text: &str) -> anyhow::Result<()> {
        ensure!(!self.marker.is_match(text), "a marker is in {text}");
        for (name, id) in &self.hidden.ids {
            ensure!(!text.contains(id.as_str()), "the ID {name} is in {text}");
        }
        Ok(())
    }

    /// Waits until the member has an offer, and returns its number.
    pub async fn wait_for_offer(&self) -> anyhow::Result<u64> {
        wait::until("the member has an offer", DEFAULT_TIMEOUT, async || {
            self.member.call("GET", "/v1/me/seat", Value::Null).await.ok()?["offers"][0]["offer"].as_u64()
        })
        .await
    }

    /// Sends the marker `zqlivex` in the waiting chat.
    pub async fn send_hidden_message(&self, cid: &str) -> anyhow::Result<()> {
        let mut visitor = Visitor::connect(self.addr(), self.hidden.waiting.0.created.clone()).await?;
        visitor.ask("send", json!({ "cid": cid, "text": "zqlivex" })).await
    }

    /// Starts a chat that the outsiders may see, and returns its session.
    pub async fn send_visible_message(&self) -> anyhow::Result<String> {
        let created = http::create_visitor(self.addr(), self.outsiders.site).await?;
        let mut visitor = Visitor::connect(self.addr(), created).await?;
        visitor.ask("send", json!({ "cid": "first", "text": "Hello" })).await?;
        Ok(visitor.created.session.to_string())
    }
}

impl Outsiders {
    async fn of_another_site(cluster: &Cluster) -> anyhow::Result<Outsiders> {
        admin_call(cluster, "POST", "/admin/v1/sites", &json!({ "name": OTHER_SITE })).await?;
        let receiver = Receiver::start("127.0.0.1").await?;
        let owner = Account::create(cluster, OTHER_SITE).await?;
        // With the same names as the member's site, their requests reach the check of the session.
        owner.configure(&receiver.url(), &receiver.url()).await?;
        let ticket = text(&owner.receive(OWN_EMAIL).await?["session"])?;
        let mut callers = vec![
            Outsider { name: "key", token: owner.key, has_socket: false },
            Outsider { name: "owner", token: owner.token, has_socket: true },
        ];
        for name in ["admin", "supervisor", "agent", "viewer"] {
            let (_, token) = add_account(cluster, OTHER_SITE, name, name).await?;
            let has_socket = name != "viewer";
            if has_socket {
                // An assignment between two requests would make their responses differ.
                call_ok(cluster, &token, "PUT", "/v1/me/seat", Some(json!({ "state": "away" }))).await?;
            }
            callers.push(Outsider { name, token, has_socket });
        }
        Ok(Outsiders { callers, receiver, site: OTHER_SITE, ticket })
    }
}

impl Account {
    async fn create(cluster: &Cluster, site: &str) -> anyhow::Result<Account> {
        let addr = cluster.node(1).client.clone();
        let (id, token) = add_account(cluster, site, "olga", "owner").await?;
        let key = create_key(&addr, &token, "all", &SCOPES.map(|(_, name)| name)).await?;
        Ok(Account { addr, id, token, key })
    }

    /// Turns on the features that copy or list conversations.
    async fn configure(&self, webhook_url: &str, llm_url: &str) -> anyhow::Result<()> {
        let failing = plugins::module("unreachable", &[])?;
        for name in ["crm", "brief"] {
            plugins::upload(&self.addr, &self.token, name, &failing).await?;
        }
        let for_bot = json!([{ "fact": "topic", "is": ["bot"] }]);
        let for_sales = json!([{ "fact": "topic", "is": ["sales"] }]);
        let variants = json!([{ "name": "old", "percent": 0 }, { "name": "new", "percent": 100, "bot": "crm" }]);
        let seat = format!("/v1/seats/{}", self.id);
        for (path, body) in [
            ("/v1/webhooks/crm", json!({ "url": webhook_url })),
            ("/v1/webhooks/brief", json!({ "url": webhook_url, "kinds": ["message"], "give_up_s": 1 })),
            ("/v1/plugins/crm", json!({ "events": ["message"] })),
            ("/v1/plugins/brief", json!({ "events": ["message"], "give_up_s": 1 })),
            ("/v1/connectors/crm", json!({ "url": llm_url, "model": "small", "assist": true })),
            (
                "/v1/channel-accounts/crm",
                json!({ "platform": "email", "fields": { "address": "support@shop.example" } }),
            ),
            ("/v1/mail", json!({ "on": true })),
            ("/v1/attributes/visitor/crm", json!({ "type": "text" })),
            ("/v1/attributes/conversation/order", json!({ "type": "text" })),
            ("/v1/canned/hello", json!({ "text": "Hello {{visitor.name}}" })),
            ("/v1/macros/crm", json!({ "actions": [{ "note": "Checked" }] })),
            ("/v1/knowledge/crm", json!({ "questions": ["When are you open?"], "answer": "Always." })),
            ("/v1/bots/crm", json!({ "when": for_bot, "threshold": 1 })),
            ("/v1/experiments/crm", json!({ "when": for_bot, "variants": variants })),
            ("/v1/teams/t2", json!({ "name": "Sales", "accept_s": 600 })),
            ("/v1/rules", json!({ "routes": [{ "when": for_sales, "team": "t2" }] })),
            (seat.as_str(), json!({ "teams": ["t2"] })),
            // Conversations stay in the queue.
            ("/v1/me/seat", json!({ "state": "away" })),
        ] {
            self.call("PUT", path, body).await?;
        }
        Ok(())
    }

    async fn call(&self, method: &str, path: &str, body: Value) -> anyhow::Result<Value> {
        let body = if body.is_null() { String::new() } else { body.to_string() };
        send_ok(&self.addr, &self.token, method, path, body.as_bytes()).await
    }

    async fn post(&self, session: &str, action: &str, body: Value) -> anyhow::Result<()> {
        self.call("POST", &format!("/v1/conversations/{session}/{action}"), body).await.map(drop)
    }

    async fn receive(&self, email: &str) -> anyhow::Result<Value> {
        send_ok(&self.addr, &self.key, "POST", "/v1/mail/inbound/mime", email.as_bytes()).await
    }
}

impl Hidden {
    async fn create(cluster: &Cluster, member: &Account) -> anyhow::Result<Hidden> {
        let mut ids = Box::pin(rated_chat(member)).await?;
        ids.extend(Box::pin(ticket(member)).await?);
        wait_for_bots(cluster, &member.token).await?;
        ids.extend(Box::pin(bot_chat(member)).await?);

        let (created, client) = Person::visitor(cluster, 0).await?;
        ids.extend([("{waiting}", created.session.to_string()), ("{waiting_visitor}", created.visitor.to_string())]);
        let mut visitor = Visitor::connect(&member.addr, created).await?;
        visitor.start_chat("sales", "parcel zqwaitingx: when are you open?").await?;
        let page = json!({ "url": "https://shop.example/zqpagex", "title": "zqtitlex", "at": 1 });
        visitor.ask("visit", json!({ "trail": [page] })).await?;
        Ok(Hidden { ids, waiting: (visitor, client) })
    }
}

/// A closed chat with files, attributes, a note, a label, a rating and a transcript that cannot be delivered.
async fn rated_chat(member: &Account) -> anyhow::Result<Vec<(&'static str, String)>> {
    let addr = member.addr.as_str();
    let created = http::create_visitor(addr, SITE).await?;
    let chat = created.session.to_string();
    let mut visitor = Visitor::connect(addr, created.clone()).await?;
    visitor.start_chat("other", "parcel zqmessagex").await?;
    let file = send_ok(addr, &created.token, "POST", "/v1/attachments?name=zqfilenamex.txt", b"zqbytesx").await?;
    let pixel = hex::decode(IMAGE_HEX)?;
    let image = send_ok(addr, &created.token, "POST", "/v1/attachments?name=zqimagex.png", &pixel).await?;
    visitor.ask("send", json!({ "cid": "files", "text": "", "attachments": [file["id"], image["id"]] })).await?;

    let details = json!({ "name": "Mia zqnamex", "email": "zqbouncex@example.org" });
    member.call("PUT", &format!("/v1/customers/{chat}"), details).await?;
    let attributes = json!({ "visitor": { "crm": "zqattributex" }, "conversation": { "order": "zqfieldx" } });
    member.call("PUT", &format!("/v1/conversations/{chat}/attributes"), attributes).await?;
    for event in [
        json!({ "text": "zqreplyx" }),
        json!({ "note": { "text": "zqnotex", "mentions": [member.id.to_string()] } }),
        json!({ "label": { "label": "zqlabelx" } }),
    ] {
        let path = format!("/v1/conversations/{chat}/events");
        send_ok(addr, &member.key, "POST", &path, event.to_string().as_bytes()).await?;
    }
    member.post(&chat, "close", json!({ "reason": "zqreasonx" })).await?;
    let rating = json!({ "conversation": 1, "score": 4, "comment": "zqratingx" });
    visitor.ask("send", json!({ "cid": "rating", "rate": rating })).await?;
    send_ok(addr, &created.token, "POST", "/v1/visitors/transcript/mail", b"{}").await?;
    Ok(vec![
        ("{chat}", chat),
        ("{visitor}", created.visitor.to_string()),
        ("{file}", text(&file["id"])?),
        ("{image}", text(&image["id"])?),
    ])
}

/// An email ticket with a note, a file, a side conversation, and a filtered email of its customer.
async fn ticket(member: &Account) -> anyhow::Result<Vec<(&'static str, String)>> {
    let ticket = text(&member.receive(HIDDEN_EMAIL).await?["session"])?;
    member.receive(FILTERED_EMAIL).await?;
    let path = format!("/v1/conversations/{ticket}/attachments?name=zqmemonamex.txt");
    let memo = text(&send_ok(&member.addr, &member.token, "POST", &path, b"zqmemox").await?["id"])?;
    member.post(&ticket, "events", json!({ "note": { "text": "zqticketnotex", "attachments": [memo] } })).await?;

    let forward = json!({ "to": "zqcarrierx@example.org", "subject": "zqsidesubjectx", "forward_of": ticket });
    let side = text(&member.call("POST", "/v1/mailboxes/crm/sessions", forward).await?["session"])?;
    member.post(&side, "events", json!({ "reopen": { "conversation": 0 } })).await?;
    member.post(&side, "emails", json!({ "text": "zqsidex" })).await?;
    let emails = member.call("GET", &format!("/v1/conversations/{ticket}/emails"), Value::Null).await?;
    let customer = text(&emails["thread"]["parent"])?;
    Ok(vec![("{ticket}", ticket), ("{memo}", memo), ("{side}", side), ("{customer}", customer)])
}

/// A chat in which the member answers a question that the bot could not, so that it is listed for review.
async fn bot_chat(member: &Account) -> anyhow::Result<Vec<(&'static str, String)>> {
    let created = http::create_visitor(&member.addr, SITE).await?;
    let chat = created.session.to_string();
    let mut visitor = Visitor::connect(&member.addr, created).await?;
    visitor.start_chat("bot", "Does zqreviewx shrink?").await?;
    let path = format!("/v1/conversations/{chat}/events");
    let answered = wait::until("the bot answers", DEFAULT_TIMEOUT, async || {
        member.call("GET", &path, Value::Null).await.ok()?.to_string().contains("question_seq").then_some(())
    });
    answered.await?;
    member.post(&chat, "takeover", Value::Null).await?;
    member.post(&chat, "events", json!({ "text": "zqanswerx" })).await?;
    member.post(&chat, "close", json!({})).await?;
    Ok(vec![("{bot}", chat), ("{bot_visitor}", visitor.created.visitor.to_string())])
}

impl Visitor {
    async fn connect(addr: &str, created: VisitorCreated) -> anyhow::Result<Visitor> {
        let socket = Socket::hello(addr, &created.token, None).await?;
        Ok(Visitor { created, socket })
    }

    async fn start_chat(&mut self, topic: &str, text: &str) -> anyhow::Result<()> {
        self.ask("about", json!({ "facts": { "topic": topic, "order": "zqformx" } })).await?;
        self.ask("send", json!({ "cid": "first", "text": text })).await
    }

    async fn ask(&mut self, verb: &str, mut body: Value) -> anyhow::Result<()> {
        body["session"] = self.created.session.to_string().into();
        let response = self.socket.ask(&json!({ "id": 2, verb: body }), DEFAULT_TIMEOUT, &mut Vec::new()).await?;
        ensure!(response["error"].is_null(), "{verb}: {response}");
        Ok(())
    }
}

/// Sends a request whose body is JSON, an email, a file or empty.
pub async fn send(addr: &str, token: &str, method: &str, path: &str, body: &[u8]) -> anyhow::Result<Answer> {
    let bearer = format!("Bearer {token}");
    let mut headers = vec![("Connection", "close"), ("Authorization", bearer.as_str())];
    if body.starts_with(b"{") {
        headers.push(("Content-Type", "application/json"));
    } else if body.starts_with(b"From:") {
        headers.push(("Content-Type", "message/rfc822"));
    }
    Connection::open(addr).await?.request(method, path, &headers, body).await
}

async fn send_ok(addr: &str, token: &str, method: &str, path: &str, body: &[u8]) -> anyhow::Result<Value> {
    let response = send(addr, token, method, path, body).await?;
    ensure!(response.status < 300, "{method} {path}: {} {}", response.status, response.text());
    if response.body.is_empty() { Ok(Value::Null) } else { json_of(&response) }
}

fn text(value: &Value) -> anyhow::Result<String> {
    value.as_str().map(str::to_owned).with_context(|| format!("{value} is not a string"))
}
