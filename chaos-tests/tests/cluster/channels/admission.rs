//! Tests that the rules for accepting a message, such as blocks, filters and rate limits, apply to every source of
//! messages.

use super::*;
use crate::bots::plugin_samples::upload_sample;
use crate::bots::plugins::{module, upload};
use crate::data::lifecycle::backup_content;
use crate::desk::attachments::upload_status;
use everdesk_client::encryption::{KeyringApi, SigningKey, Suite, VisitorSession, site_key};
use everdesk_client::{ClientError, Config, Via};
use harness::http::Connection;
use harness::receiver::Receiver;
use proto::client::http::VisitorCreated;
use proto::client::{Act, Party};
use std::cell::Cell;

const MAILBOX: &str = "support@shop.example";
const CARD: &str = "4111 1111 1111 1111";
const BOT_QUESTION: &str = "Which cards do you take?";
/// The start of the bot's answer, with the blocked word.
const BOT_ANSWER: &str = "Our casino takes";

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Way {
    Socket,
    Sse,
    Poll,
    Edit,
    Rating,
    Rest,
    Note,
    Macro,
    Channel,
    ChannelEdit,
    Email,
    Subject,
    Bot,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Rule {
    SlaAndWebhooks,
    Blocklist,
    Filter,
    FailingFilter,
    Rate,
    LowDisk,
    EndToEnd,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Expected {
    Stored,
    Masked,
    /// Refused for now, and stored when it is sent again after the cause has ended.
    Later,
    Refused,
    /// Not stored, and listed on the channel's page.
    Listed,
    /// The rule stops the visitor's question before a bot can answer.
    Moot,
}

use Expected::{Later, Listed, Masked, Moot, Refused, Stored};

const RULES: [Rule; 7] = [
    Rule::SlaAndWebhooks,
    Rule::Blocklist,
    Rule::Filter,
    Rule::FailingFilter,
    Rule::Rate,
    Rule::LowDisk,
    Rule::EndToEnd,
];

/// The columns are in the order of [`RULES`].
const MATRIX: [(Way, [Expected; 7]); 13] = [
    (Way::Socket, [Stored, Refused, Masked, Refused, Later, Stored, Refused]),
    (Way::Sse, [Stored, Refused, Masked, Refused, Later, Stored, Refused]),
    (Way::Poll, [Stored, Refused, Masked, Refused, Later, Stored, Refused]),
    (Way::Edit, [Stored, Refused, Masked, Refused, Later, Stored, Refused]),
    (Way::Rating, [Stored, Refused, Masked, Refused, Later, Stored, Refused]),
    (Way::Rest, [Stored, Stored, Masked, Refused, Later, Stored, Refused]),
    (Way::Note, [Stored, Stored, Masked, Refused, Later, Stored, Refused]),
    (Way::Macro, [Stored, Stored, Masked, Refused, Later, Stored, Refused]),
    (Way::Channel, [Stored, Listed, Masked, Later, Later, Stored, Stored]),
    (Way::ChannelEdit, [Stored, Listed, Masked, Later, Later, Stored, Stored]),
    (Way::Email, [Stored, Listed, Masked, Later, Later, Stored, Stored]),
    (Way::Subject, [Stored, Listed, Masked, Later, Later, Stored, Stored]),
    (Way::Bot, [Stored, Stored, Stored, Moot, Moot, Stored, Refused]),
];

/// Somebody with a conversation, who writes in one way.
struct Writer<'a> {
    inbox: &'a Inbox,
    way: Way,
    /// The user's id on a platform or in an email address.
    id: u32,
    /// The newest conversation. Each new subject starts one.
    session: Cell<SessionId>,
    web: Option<VisitorCreated>,
}

impl<'a> Writer<'a> {
    /// With a signing key, a web visitor's conversation is encrypted.
    async fn start(inbox: &'a Inbox, way: Way, id: u32, signing: Option<&SigningKey>) -> anyhow::Result<Writer<'a>> {
        let (shop, user) = (&inbox.shop, inbox.user(Kind::Api, id));
        let (session, web) = match way {
            Way::Channel | Way::ChannelEdit => (user.write(0, "hello").await.map(|()| user.session())?, None),
            Way::Email | Way::Subject => (session_of(&post_email(inbox, &email(id, 0, "Hi", "hello")).await?)?, None),
            Way::Bot => {
                let visitor = shop.visitor_with(&[("plan", "bot")]).await?;
                (visitor.session, Some(visitor.created))
            }
            _ => {
                let visitor = shop.visitor().await?;
                if let Some(signing) = signing {
                    let mut keys = VisitorSession::new(visitor.session, &signing.fingerprint());
                    keys.start_conversation(&site_key(&inbox.nodes[0], shop.site).await?)?;
                    visitor.person.client.send_content(visitor.session, keys.encrypt(&"hello".into())?).await?;
                } else {
                    visitor.send("hello").await?;
                }
                if way == Way::Rating {
                    visitor.close().await?;
                }
                (visitor.session, Some(visitor.created))
            }
        };
        Ok(Writer { inbox, way, id, session: Cell::new(session), web })
    }

    fn path(&self, rest: &str) -> String {
        format!("/v1/conversations/{}{rest}", self.session.get())
    }

    /// The text that identifies the message with this number.
    fn marker(&self, number: u32) -> String {
        if self.way == Way::Bot { BOT_ANSWER.into() } else { format!("marker-{}-{number}-x", self.id) }
    }

    /// Returns what the sender learns: `Stored`, `Later` or `Refused`.
    async fn send(&self, number: u32, rest: &str) -> anyhow::Result<Expected> {
        let (inbox, id, text) = (self.inbox, self.id, format!("{} {rest}", self.marker(number)));
        let (mock, addr) = (inbox.user(Kind::Api, id).mock, &inbox.nodes[0]);
        let post = async |rest: &str, body: Value| inbox.shop.request(&inbox.key, "POST", &self.path(rest), body).await;
        let response = match self.way {
            Way::Socket | Way::Sse | Way::Poll | Way::Edit | Way::Rating => {
                return Box::pin(self.send_frame(text)).await;
            }
            Way::Bot => return Box::pin(self.send_frame(BOT_QUESTION.into())).await,
            Way::Rest => post("/events", json!({ "text": text })).await?,
            Way::Note => post("/events", json!({ "note": { "text": text } })).await?,
            Way::Macro => {
                inbox.shop.put("/v1/macros/say", json!({ "actions": [{ "say": text }] })).await?;
                post("/macros/say", Value::Null).await?
            }
            Way::Channel => mock.callback(id, number, Content::Text(&text))?.post(addr).await?,
            Way::ChannelEdit => {
                let edit = json!({ "type": "edit", "id": format!("edit-{number}"), "of": format!("{id}000000"),
                    "text": text, "user": { "id": id.to_string() } });
                mock.sign(&edit.to_string(), now_s()?)?.post(addr).await?
            }
            Way::Email => post_email(inbox, &email(id, number, "Hi", &text)).await?,
            Way::Subject => {
                let response =
                    post_email(inbox, &email(id, number, &text, "hello").replace(&follow_up(id), "")).await?;
                if json_of(&response).is_ok_and(|stored| stored["seq"].is_u64()) {
                    self.session.set(session_of(&response)?);
                }
                response
            }
        };
        match response.status {
            200..=299 => Ok(Stored),
            429 | 503 => Ok(Later),
            403 | 422 => Ok(Refused),
            status => anyhow::bail!("{status} {}", response.text()),
        }
    }

    /// The client retries after a temporary error, so only the node's metrics show one.
    async fn send_frame(&self, text: String) -> anyhow::Result<Expected> {
        let created = self.web.as_ref().context("not a web visitor")?;
        let config = Config::new(self.inbox.nodes.clone(), created.token.clone(), Party::Visitor(created.visitor));
        let via = match self.way {
            Way::Sse => Via::Sse,
            Way::Poll => Via::Poll,
            _ => Via::Ws,
        };
        let (before, person) = (temporary_errors(self.inbox).await, Person::start(Config { via, ..config }));
        let sent = async {
            match self.way {
                Way::Edit => person.client.act(self.session.get(), Act::Edit { seq: 1, text }).await,
                Way::Rating => {
                    person.client.act(self.session.get(), Act::Rate { conversation: 1, score: 5, comment: text }).await
                }
                _ => person.client.send(self.session.get(), text).await,
            }
        };
        let deferred = wait::until("an answer to the frame", DEFAULT_TIMEOUT, async || {
            (temporary_errors(self.inbox).await > before).then_some(Later)
        });
        tokio::select! {
            sent = Box::pin(sent) => match sent {
                Ok(_) => Ok(Stored),
                Err(ClientError::Refused(_)) => Ok(Refused),
                Err(error) => Err(error.into()),
            },
            deferred = Box::pin(deferred) => deferred,
        }
    }

    /// Checks one cell. Returns the number of the last message.
    async fn check(&self, rule: Rule, expected: Expected, webhook: &Receiver) -> anyhow::Result<u32> {
        let (shop, rest, mut number) = (&self.inbox.shop, rest_of_text(rule), 1);
        let mut answer = Box::pin(self.send(number, rest)).await?;
        while rule == Rule::Rate && answer == Stored && number < 20 {
            number += 1;
            answer = Box::pin(self.send(number, rest)).await?;
        }
        let marker = self.marker(number);
        let is_stored = |page: &Value| page.to_string().contains(&marker);
        if !matches!(expected, Stored | Masked) {
            ensure!(answer == expected || expected == Listed && answer != Later, "the sender got {answer:?}");
            ensure!(!is_stored(&shop.get(&self.path("/events")).await?), "the message was stored");
            let is_email = matches!(self.way, Way::Email | Way::Subject);
            let sender = if is_email { sender_of(self.inbox, self.session.get()).await? } else { self.session.get() };
            ensure!(is_listed(self.inbox, sender).await? == (expected == Listed), "the list is wrong");
            if rule == Rule::Rate && matches!(self.way, Way::Channel | Way::Email) {
                let other = Writer { id: self.id + 1000, session: self.session.clone(), web: None, ..*self };
                ensure!(Box::pin(other.send(1, rest)).await? == Stored, "another sender is limited too");
            }
            return Ok(number);
        }
        ensure!(answer == Stored, "the sender got {answer:?}");
        let events = shop.wait_for(&self.path("/events"), is_stored).await?;
        let session = self.session.get().to_string();
        let delivered = wait::until("the webhook gets the message", DEFAULT_TIMEOUT, async || {
            let mut texts = webhook.deliveries().into_iter().map(|delivery| delivery.text);
            texts.find(|text| text.contains(&marker) && text.contains(&session))
        });
        let all = format!("{events}{}{}", delivered.await?, shop.get(&self.path("")).await?);
        ensure!(rule != Rule::Filter || all.contains(CARD) == (expected == Stored), "{all}");
        // These ways leave a visitor who waits for a reply.
        if rule == Rule::SlaAndWebhooks && !matches!(self.way, Way::Rating | Way::Rest | Way::Macro | Way::Bot) {
            let has_clock = |line: &Value| line["session"] == session && line["sla"]["target"] == "first_response";
            shop.wait_for("/v1/inbox", |list| items(&list["lines"]).iter().any(has_clock)).await?;
        }
        Ok(number)
    }
}

fn rest_of_text(rule: Rule) -> &'static str {
    match rule {
        Rule::Blocklist => "casino",
        Rule::Filter => CARD,
        _ => "hello",
    }
}

fn follow_up(user: u32) -> String {
    format!("In-Reply-To: <{user}.0@example.org>\r\n")
}

/// Later emails of a user continue the thread of their first one, whose number is 0.
fn email(user: u32, number: u32, subject: &str, body: &str) -> String {
    let head = format!("From: u{user}@example.org\r\nTo: {MAILBOX}\r\nMessage-ID: <{user}.{number}@example.org>");
    let references = if number == 0 { String::new() } else { follow_up(user) };
    format!("{references}{head}\r\nSubject: {subject}\r\n\r\n{body}\r\n")
}

async fn post_email(inbox: &Inbox, email: &str) -> anyhow::Result<Answer> {
    let bearer = format!("Bearer {}", inbox.shop.owner.token);
    let headers = [("Authorization", bearer.as_str()), ("Content-Type", "message/rfc822")];
    Connection::open(&inbox.nodes[0]).await?.request("POST", "/v1/mail/inbound/mime", &headers, email.as_bytes()).await
}

fn session_of(response: &Answer) -> anyhow::Result<SessionId> {
    Ok(json_of(response)?["session"].as_str().with_context(|| response.text())?.parse()?)
}

async fn temporary_errors(inbox: &Inbox) -> f64 {
    let mut sum = 0.0;
    for code in ["rate_limited", "unavailable"] {
        sum +=
            inbox.shop.cluster.metric(1, &format!(r#"chat_errors_sent_total{{code="{code}"}}"#)).await.unwrap_or(0.0);
    }
    sum
}

/// The session of a thread's sender, under which their emails are listed.
async fn sender_of(inbox: &Inbox, thread: SessionId) -> anyhow::Result<SessionId> {
    let emails = inbox.shop.get(&format!("/v1/conversations/{thread}/emails")).await?;
    Ok(emails["thread"]["parent"].as_str().context("no sender")?.parse()?)
}

async fn is_listed(inbox: &Inbox, session: SessionId) -> anyhow::Result<bool> {
    let list = inbox.shop.get("/v1/channel-accounts").await?;
    let mut entries = items(&list["accounts"]).iter().flat_map(|account| items(&account["left_out"]));
    Ok(entries.any(|entry| entry["session"] == session.to_string() && entry["reason"].is_string()))
}

async fn start() -> anyhow::Result<Inbox> {
    let inbox = Inbox::start(1).await?;
    let mailbox = json!({ "platform": "email", "fields": { "address": MAILBOX } });
    inbox.shop.put("/v1/channel-accounts/support", mailbox).await?;
    inbox.shop.put("/v1/blocklist/casino", json!({ "word": "casino" })).await?;
    Ok(inbox)
}

async fn set(inbox: &Inbox, name: &str, value: &str) -> anyhow::Result<()> {
    let path = format!("/admin/v1/settings/{name}");
    admin_call(&inbox.shop.cluster, "PUT", &path, &json!({ "value": value })).await.map(drop)
}

/// Makes the disk count as almost full.
async fn fill_disk(inbox: &Inbox) -> anyhow::Result<()> {
    let visitor = inbox.shop.visitor().await?;
    set(inbox, "disk_free_percent_min", "100").await?;
    set(inbox, "rate_limits", "enforce").await?;
    let is_full = async || {
        let status = upload_status(&inbox.shop.cluster, &visitor.created.token, "a.txt").await.ok()?;
        (status == 507).then_some(())
    };
    wait::until("uploads are refused", DEFAULT_TIMEOUT, is_full).await
}

async fn free_disk(inbox: &Inbox) -> anyhow::Result<()> {
    set(inbox, "rate_limits", "off").await?;
    set(inbox, "disk_free_percent_min", "0").await?;
    let visitor = inbox.shop.visitor().await?;
    let has_room = async || {
        let status = upload_status(&inbox.shop.cluster, &visitor.created.token, "a.txt").await.ok()?;
        (status == 200).then_some(())
    };
    wait::until("uploads are accepted", DEFAULT_TIMEOUT, has_room).await
}

async fn set_send_limits(inbox: &Inbox, value: &str) -> anyhow::Result<()> {
    for name in ["visitor_sends_per_minute", "visitor_sends_burst", "key_sends_per_minute", "key_sends_burst"] {
        set(inbox, name, value).await?;
    }
    Ok(())
}

/// Turns on a rule that would keep the writers from starting.
async fn turn_on(inbox: &Inbox, rule: Rule) -> anyhow::Result<()> {
    let (addr, token) = (&inbox.nodes[0], &inbox.shop.owner.token);
    match rule {
        Rule::Filter => upload_sample(addr, token, "card-filter").await?,
        Rule::FailingFilter => upload(addr, token, "card-filter", &module("unreachable", &[])?).await?,
        Rule::Rate => {
            set_send_limits(inbox, "1").await?;
            return set(inbox, "rate_limits", "enforce").await;
        }
        Rule::LowDisk => return fill_disk(inbox).await,
        Rule::SlaAndWebhooks | Rule::Blocklist | Rule::EndToEnd => return Ok(()),
    }
    let settings = json!({ "on": true, "filter": true });
    inbox.shop.put("/v1/plugins/card-filter", settings).await.map(drop)
}

async fn turn_off(inbox: &Inbox, rule: Rule) -> anyhow::Result<()> {
    match rule {
        Rule::Filter | Rule::FailingFilter => inbox.shop.delete("/v1/plugins/card-filter").await,
        Rule::LowDisk => Box::pin(free_disk(inbox)).await,
        Rule::Rate => {
            set(inbox, "rate_limits", "off").await?;
            set_send_limits(inbox, "1000").await
        }
        Rule::SlaAndWebhooks | Rule::Blocklist | Rule::EndToEnd => Ok(()),
    }
}

async fn encrypt_site(inbox: &Inbox) -> anyhow::Result<SigningKey> {
    let (api, signing) = (KeyringApi::new(&inbox.nodes[0], &inbox.shop.owner.token), SigningKey::generate(Suite::P256));
    api.add_key(&signing.next_site_key(&api.get().await?)?).await?;
    api.enable(true).await?;
    Ok(signing)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn every_admission_rule_applies_to_every_message_source() -> anyhow::Result<()> {
    let (inbox, webhook) = (start().await?, Receiver::start("127.0.0.1").await?);
    let shop = &inbox.shop;
    shop.put(
        "/v1/webhooks/crm",
        json!({ "url": webhook.url(), "kinds": ["message", "note", "edited", "rated", "attribute"] }),
    )
    .await?;
    shop.put("/v1/sla", json!({ "first_response_seconds": 600 })).await?;
    let entry = json!({ "questions": [BOT_QUESTION], "answer": format!("{BOT_ANSWER} {CARD}") });
    shop.put("/v1/knowledge/Cards", entry).await?;
    shop.set_bot("helper", json!({ "when": [{ "fact": "plan", "is": ["bot"] }] })).await?;
    let mut id = 0;
    for (column, rule) in RULES.into_iter().enumerate() {
        let signing = if rule == Rule::EndToEnd { Some(Box::pin(encrypt_site(&inbox)).await?) } else { None };
        let (mut cells, mut deferred) = (Vec::new(), Vec::new());
        for (way, row) in MATRIX.into_iter().filter(|(_, row)| row[column] != Moot) {
            id += 1;
            cells.push((Box::pin(Writer::start(&inbox, way, id, signing.as_ref())).await?, row[column]));
        }
        Box::pin(turn_on(&inbox, rule)).await?;
        for (writer, expected) in &cells {
            let checked = Box::pin(writer.check(rule, *expected, &webhook)).await;
            let number = checked.with_context(|| format!("{rule:?} on {:?} must be {expected:?}", writer.way))?;
            deferred.extend((*expected == Later).then_some((writer, number)));
        }
        Box::pin(turn_off(&inbox, rule)).await?;
        for (writer, number) in deferred {
            let answer = Box::pin(writer.send(number, rest_of_text(rule))).await?;
            let events = shop.get(&writer.path("/events")).await?.to_string();
            ensure!(answer == Stored && events.contains(&writer.marker(number)), "{rule:?} on {:?}", writer.way);
        }
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn files_wait_for_disk_space_and_stay_erased_when_redelivered() -> anyhow::Result<()> {
    let inbox = start().await?;
    let (shop, user) = (&inbox.shop, inbox.user(Kind::Api, 1));
    let parts = "--b\r\n\r\nSee the file\r\n--b\r\nContent-Disposition: attachment; filename=a.txt\r\n\r\n42\r\n--b--";
    let with_file = format!("Content-Type: multipart/mixed; boundary=b\r\n{}", email(1, 1, "Hi", parts));
    Box::pin(fill_disk(&inbox)).await?;
    user.send(1, Content::Image).await?;
    let deferred = post_email(&inbox, &with_file).await?;
    ensure!(deferred.status == 503, "{}", deferred.text());
    inbox.wait_for_account(Kind::Api, |account| account["error"]["detail"].to_string().contains("disk")).await?;
    user.has_written(&[""; 0]).await?;

    Box::pin(free_disk(&inbox)).await?;
    user.has_written(&["image/png"]).await?;
    let thread = session_of(&post_email(&inbox, &with_file).await?)?;
    let sender = sender_of(&inbox, thread).await?;
    let away = format!("Auto-Submitted: auto-replied\r\n{}", email(1, 2, "Away", "Back on Monday"));
    ensure!(json_of(&post_email(&inbox, &away).await?)?["ignored"].is_string() && is_listed(&inbox, sender).await?);
    let events = shop.get(&format!("/v1/conversations/{thread}/events")).await?.to_string();
    let filtered = shop.get("/v1/filtered-emails").await?.to_string();
    ensure!(events.contains("a.txt") && filtered.contains("Back on Monday"), "{events} {filtered}");

    for session in [sender, user.session()] {
        let view = shop.get(&format!("/v1/conversations/{session}")).await?;
        shop.delete(&format!("/v1/visitors/{}", view["visitor"].as_str().context("no visitor")?)).await?;
    }
    user.send(1, Content::Image).await?;
    for again in [&with_file, &away] {
        ensure!(post_email(&inbox, again).await?.status == 200);
    }
    for session in [sender, thread, user.session()] {
        let view = shop.get(&format!("/v1/conversations/{session}")).await?;
        ensure!(view["link"].is_null() && view["facts"] == json!([]) && !is_listed(&inbox, session).await?, "{view}");
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn wechat_messages_wait_for_a_failing_filter_and_a_rate_limit() -> anyhow::Result<()> {
    let inbox = start().await?;
    let [waiting, erased, fast] = [1, 2, 3].map(|id| inbox.user(Kind::Wechat, id));
    Box::pin(turn_on(&inbox, Rule::FailingFilter)).await?;
    for user in [waiting, waiting, erased] {
        user.write(1, "held").await?;
    }
    inbox.wait_for_account(Kind::Wechat, |account| account["error"]["detail"].to_string().contains("filter")).await?;
    waiting.has_written(&[""; 0]).await?;
    erased.write(3, "zqheldx").await?;
    ensure!(backup_content(&inbox.shop.cluster).await?.contains("zqheldx"), "a backup lacks a held message");
    inbox.shop.delete(&format!("/v1/visitors/{}", erased.visitor())).await?;
    ensure!(!backup_content(&inbox.shop.cluster).await?.contains("zqheldx"), "a backup has an erased held message");
    Box::pin(turn_off(&inbox, Rule::FailingFilter)).await?;
    // A change of the account ends the pause between two attempts.
    inbox.shop.put("/v1/channel-accounts/wechat", json!({ "handoff_text": "Please wait" })).await?;
    waiting.has_written(&["held"]).await?;
    erased.write(1, "held").await?;
    erased.write(2, "new").await?;
    erased.has_written(&["new"]).await?;

    // A session holds 32 messages. A further one must not be acknowledged.
    Box::pin(turn_on(&inbox, Rule::Rate)).await?;
    let mut accepted = Vec::new();
    for number in 0..100 {
        let text = format!("message {number}");
        let response = fast.mock.callback(fast.id, number, Content::Text(&text))?.post(&inbox.nodes[0]).await?;
        if response.status != 200 {
            ensure!(response.status == 503 && number >= 32, "{number}: {}", response.text());
            break;
        }
        accepted.push(text);
    }
    let is_shown =
        |account: &Value| account["left_out"][0]["code"] == "not_held" && account["refused_callbacks"].is_object();
    inbox.wait_for_account(Kind::Wechat, is_shown).await?;
    Box::pin(turn_off(&inbox, Rule::Rate)).await?;
    inbox.shop.put("/v1/channel-accounts/wechat", json!({ "handoff_text": "One moment" })).await?;
    let is_in_order = |events: &[Value]| {
        let texts = events.iter().filter_map(|event| event["text"].as_str());
        texts.filter(|text| text.starts_with("message ")).eq(accepted.iter().map(String::as_str))
    };
    fast.wait_for_events(is_in_order).await.map(drop)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn each_message_that_was_not_stored_is_listed_once_with_a_reason() -> anyhow::Result<()> {
    let inbox = start().await?;
    for number in [1, 2, 1] {
        inbox.user(Kind::Api, 1).write(number, "casino").await?;
    }
    let forward = email(1, 1, "Mug", "My mug is broken").replace("u1@example.org", MAILBOX);
    ensure!(json_of(&post_email(&inbox, &forward).await?)?["ignored"].is_string());
    let list = inbox.shop.get("/v1/channel-accounts").await?;
    let entries: Vec<&Value> =
        items(&list["accounts"]).iter().flat_map(|account| items(&account["left_out"])).collect();
    let codes: Vec<&str> = entries.iter().filter_map(|entry| entry["code"].as_str()).collect();
    ensure!(codes == ["blocked", "blocked", "own_address"], "{list}");
    let filtered = inbox.shop.get("/v1/filtered-emails").await?.to_string();
    ensure!(entries[2]["session"].is_string() && filtered.contains("My mug is broken"), "{filtered}");
    Ok(())
}
