//! Tests email delivery on real nodes while leaders are killed. The mock mail server returns temporary and permanent
//! errors, stalls, and drops connections.

/// Single sign-on, account resets, and notifications of account changes.
mod account_access;
mod chat_bounces;
mod exports;
pub mod imap;
pub mod inbound_mail;
/// Emails that start a conversation.
mod mailbox;
mod participants;
/// Invitations and password resets.
mod password_resets;
mod presentation;
mod released_customers;
/// Replies from visitors.
mod replies;
/// Limits on inbound email, and how email over a limit is handled.
mod reply_limits;
mod reported_day;
mod sign_ins;
mod site_isolation;
mod submitted_tickets;
mod threads;
mod ticket_moves;
mod tickets;
pub mod tls;
mod write_only_keys;

use crate::support::*;
use base64ct::{Base64UrlUnpadded, Encoding};
use everdesk_client::Config;
use harness::smtp::{Incoming, SmtpServer, Verdict};
use mail_parser::MessageParser;
use proto::client::{About, Party};
use proto::ids::SessionId;
use proto::log::command::Target;
use proto::model::desk::Channel;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// The time after which an unread message counts as missed in these tests.
const MISSED_AFTER: Duration = Duration::from_secs(4);
/// The longest wait for an email, which allows for a failover and one or two failed attempts.
const EMAIL_TIMEOUT: Duration = Duration::from_secs(90);

/// A site that sends emails, and the server that receives them.
struct MailSite {
    cluster: Cluster,
    server: SmtpServer,
    owner: String,
    ann: Person,
    /// The key with which the site signs its visitors' identities.
    key: Vec<u8>,
}

/// An email as its recipient reads it.
#[derive(Debug, Clone, PartialEq, Eq)]
struct Email {
    id: String,
    to: Vec<String>,
    subject: String,
    text: String,
}

fn parse_email(delivery: &Incoming) -> anyhow::Result<Email> {
    let parsed = MessageParser::default().parse(&delivery.text).context("not a valid email")?;
    let id = parsed.message_id().context("no Message-ID")?.to_owned();
    let text = parsed.body_text(0).context("no text")?.into_owned();
    ensure!(parsed.header("Auto-Submitted").is_some(), "the Auto-Submitted header is missing");
    ensure!(
        parsed.header_raw("X-Auto-Response-Suppress").map(str::trim) == Some("All"),
        "Exchange would send an auto-reply"
    );
    Ok(Email { id, to: delivery.to.clone(), subject: parsed.subject().unwrap_or_default().to_owned(), text })
}

/// The flags with which a node sends through this server.
pub fn mail_flags(server: &SmtpServer) -> [String; 6] {
    let url = server.url();
    ["--smtp-url", &url, "--mail-from", "chat@everdesk.example", "--mail-replies-to", "reply@everdesk.example"]
        .map(str::to_owned)
}

impl MailSite {
    async fn start() -> anyhow::Result<MailSite> {
        MailSite::with_nodes(3).await
    }

    async fn with_nodes(nodes: usize) -> anyhow::Result<MailSite> {
        MailSite::with_flags(nodes, &[]).await
    }

    async fn with_flags(nodes: usize, flags: &[&str]) -> anyhow::Result<MailSite> {
        let server = SmtpServer::start().await?;
        let mail_flags = mail_flags(&server);
        let args: Vec<&str> = mail_flags.iter().map(String::as_str).chain(flags.iter().copied()).collect();
        let cluster = Cluster::start_with(nodes, &args).await?;
        let (_, owner) = add_account(&cluster, SITE, "olga", "owner").await?;
        add_account(&cluster, SITE, "ann", "agent").await?;
        let (_, ann) = Person::agent(&cluster, "ann", PASSWORD, 1).await?;
        let mut mail = MailSite { cluster, server, owner, ann, key: Vec::new() };
        let created = mail.call_ok("PUT", "/v1/identity-keys/one", None).await?;
        mail.key = Base64UrlUnpadded::decode_vec(created["secret"].as_str().context("no secret")?)?;
        let missed_after_s = MISSED_AFTER.as_secs();
        let rules = json!({ "on": true, "missed_after_s": missed_after_s, "forms_to": "desk@shop.example",
            "form_after_s": 3, "sender": "The shop", "base_url": "https://chat.shop.example" });
        let shown = mail.call_ok("PUT", "/v1/mail", Some(rules)).await?;
        ensure!(shown["on"] == true && shown["can_send"] == true, "{shown}");
        Ok(mail)
    }

    async fn call(&self, token: &str, method: &str, path: &str, body: Option<Value>) -> anyhow::Result<Answer> {
        call_any(&self.cluster, token, method, path, body).await
    }

    async fn call_ok(&self, method: &str, path: &str, body: Option<Value>) -> anyhow::Result<Value> {
        call_ok(&self.cluster, &self.owner, method, path, body).await
    }

    /// Creates a visitor with a verified email address, who has a conversation with ann.
    async fn visitor(&self, email: &str) -> anyhow::Result<(SessionId, String, Person)> {
        self.verified((email, "", email)).await
    }

    /// Like `visitor`, but the address is only reported by the page.
    async fn unverified_visitor(&self, email: &str) -> anyhow::Result<(SessionId, String, Person)> {
        let (new, visitor) = Person::visitor(&self.cluster, 2).await?;
        self.report_facts(&visitor, new.session, &[("email", email)]).await?;
        visitor.client.send(new.session, "hello").await?;
        self.ann.wait("ann is assigned", |received| received.assignee(new.session)).await?;
        Ok((new.session, new.token, visitor))
    }

    /// Like `visitor`, for Zoë with zoe@example.org.
    async fn verified_visitor(&self) -> anyhow::Result<(SessionId, String, Person)> {
        self.verified(("u17", "Zoë", "zoe@example.org")).await
    }

    async fn verified(&self, user: (&str, &str, &str)) -> anyhow::Result<(SessionId, String, Person)> {
        let identity = json!({ "identity": { "token": crate::desk::visitors::token_of(&self.key, user, user.0) } });
        let new = call_ok(&self.cluster, "", "POST", &format!("/v1/sites/{SITE}/visitors"), Some(identity)).await?;
        let text = |name: &str| new[name].as_str().map(str::to_owned).context("a field is missing");
        let (session, token) = (text("session")?.parse()?, text("token")?);
        let me = Party::Visitor(text("visitor")?.parse()?);
        let visitor = Person::start(Config::new(self.cluster.clients_from(2), token.clone(), me));
        visitor.client.send(session, "hello").await?;
        self.ann.wait("ann is assigned", |received| received.assignee(session)).await?;
        Ok((session, token, visitor))
    }

    /// Sets business hours that exclude the present.
    async fn close_for_the_day(&self) -> anyhow::Result<()> {
        let hours = r#"{"zone":"Asia/Shanghai","days":[{"date":"2099-01-01","open":[{"from":"09:00","to":"18:00"}]}]}"#;
        self.cluster.command(&["admin", "desks", "set-rules", SITE, "--hours", hours, "--json"], "").await?;
        wait::until("the site is closed", DEFAULT_TIMEOUT, async || {
            let state = self.call("", "GET", &format!("/v1/sites/{SITE}"), None).await.ok()?;
            json_of(&state).ok().filter(|state| state["open"] == false)
        })
        .await?;
        Ok(())
    }

    async fn report_facts(&self, visitor: &Person, session: SessionId, facts: &[(&str, &str)]) -> anyhow::Result<()> {
        let facts = facts.iter().map(|(name, value)| ((*name).to_owned().into(), (*value).to_owned().into()));
        visitor
            .client
            .about(About { session, team: None, facts: facts.collect(), channel: Channel::WEB, form: false })
            .await?;
        Ok(())
    }

    /// Returns the emails that the server accepted for an address, one per Message-ID. Duplicates must have the same
    /// text.
    fn accepted_for(&self, to: &str) -> anyhow::Result<Vec<Email>> {
        self.accepted_from("chat@everdesk.example", to)
    }

    /// Like `accepted_for`, on a site whose emails must all come from this address.
    fn accepted_from(&self, from: &str, to: &str) -> anyhow::Result<Vec<Email>> {
        let mut found: BTreeMap<String, Email> = BTreeMap::new();
        for delivery in self.server.accepted() {
            let parsed_email = parse_email(&delivery)?;
            ensure!(delivery.from == from, "{delivery:?}");
            if parsed_email.to == [to] {
                let known = found.entry(parsed_email.id.clone()).or_insert_with(|| parsed_email.clone());
                ensure!(
                    known.text == parsed_email.text && known.subject == parsed_email.subject,
                    "{known:?} is not {parsed_email:?}"
                );
            }
        }
        Ok(found.into_values().collect())
    }

    async fn wait_for_emails(&self, to: &str, count: usize) -> anyhow::Result<Vec<Email>> {
        let arrived = wait::until("the emails arrive", EMAIL_TIMEOUT, async || {
            self.accepted_for(to).ok().filter(|emails| emails.len() >= count)
        });
        arrived.await.with_context(|| format!("{to}: {:?}", self.server.received().len()))
    }

    async fn leader(&self, session: SessionId) -> anyhow::Result<u64> {
        let overview = self.cluster.overview().await?;
        let shard = Target::Session(session).shard(overview.data_shards().count() as u32).to_string();
        let found = wait::until("the shard has a leader", DEFAULT_TIMEOUT, async || {
            let text = self.cluster.command(&["admin", "shards", "show", &shard, "--json"], "").await.ok()?;
            let view: Value = serde_json::from_str(&text).ok()?;
            view["leader"].as_str()?.trim_start_matches('n').parse::<u64>().ok()
        });
        found.await
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn missed_messages_are_emailed_once_despite_failovers_and_smtp_errors() -> anyhow::Result<()> {
    let mut mail = MailSite::start().await?;
    let attempts = parking_lot::Mutex::new(BTreeMap::<_, u32>::new());
    mail.server.decide(move |delivery, at| {
        let id = parse_email(delivery).ok().map(|parsed_email| parsed_email.id);
        let attempt = *attempts.lock().entry(id).and_modify(|count| *count += 1).or_insert(1);
        match at % 6 {
            // The backoff doubles, so an email that fails more often would arrive after `EMAIL_TIMEOUT`.
            _ if attempt > 2 => Verdict::Accept,
            0 => Verdict::Reply("451 later"),
            1 => Verdict::AcceptAndReset,
            2 => Verdict::Reset,
            // This is longer than the node's timeout.
            5 if at < 6 => Verdict::Stall(Duration::from_secs(60)),
            _ => Verdict::Accept,
        }
    });
    let mut sessions = Vec::new();
    for at in 0..4 {
        let email = format!("visitor{at}@example.com");
        let (session, _, visitor) = mail.visitor(&email).await?;
        // The visitor closes the page.
        drop(visitor);
        sessions.push((session, email));
    }
    let rounds = 3;
    for round in 0..rounds {
        for (session, _) in &sessions {
            for part in ["first", "second"] {
                mail.ann.client.send(*session, format!("round {round}, {part} part")).await?;
            }
        }
        let victim = mail.leader(sessions[round].0).await?;
        mail.cluster.kill(victim);
        wait::pause(MISSED_AFTER * 2).await;
        mail.cluster.restart(&[victim]).await?;
    }
    for (session, email) in &sessions {
        let all = wait::until("every message is emailed", EMAIL_TIMEOUT, async || {
            let emails = mail.accepted_for(email).ok()?;
            let is_included = |text: &str| emails.iter().any(|parsed_email| parsed_email.text.contains(text));
            let all = (0..rounds).all(|round| {
                ["first", "second"].iter().all(|part| is_included(&format!("round {round}, {part} part")))
            });
            all.then_some(emails)
        });
        let emails = all.await.with_context(|| format!("{session}: {:?}", mail.accepted_for(email)))?;
        for round in 0..rounds {
            for part in ["first", "second"] {
                let text = format!("round {round}, {part} part");
                let copies = emails.iter().filter(|parsed_email| parsed_email.text.contains(&text)).count();
                ensure!(copies == 1, "{text} is in {copies} emails: {emails:#?}");
            }
        }
        ensure!(emails.iter().all(|parsed_email| parsed_email.subject == "New messages from The shop"), "{emails:?}");
    }
    // Emails that the server accepted without replying are sent again. Their backoff may be long by now.
    mail.server.decide(|_, _| Verdict::Accept);
    let empty = wait::until("the queue is empty", EMAIL_TIMEOUT * 3, async || {
        let queue = mail.call_ok("GET", "/v1/mail/queue", None).await.ok()?;
        (queue["total"] == 0 && queue["partial"] == false).then_some(())
    });
    empty.await?;
    let ids: BTreeSet<String> =
        mail.server.received().iter().filter_map(|delivery| Some(parse_email(delivery).ok()?.id)).collect();
    ensure!(ids.len() < mail.server.received().len(), "no email was retried: the test proved nothing");
    mail.ann.check()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn no_email_if_read_answered_online_or_unsubscribed() -> anyhow::Result<()> {
    let mail = MailSite::start().await?;
    let (read_session, _, read_page) = mail.visitor("reads@example.com").await?;
    let (open_session, _, open_page) = mail.visitor("stays@example.com").await?;
    let (left_session, _, left_page) = mail.visitor("goes@example.com").await?;
    let (replied_session, _, replied_page) = mail.visitor("answers@example.com").await?;
    for session in [read_session, open_session, left_session, replied_session] {
        mail.ann.client.send(session, "did you see this?").await?;
    }
    // A visitor who replies has read the message, whatever cursor their page reports before it closes.
    replied_page.client.send(replied_session, "yes, thank you").await?;
    drop(replied_page);
    let last_seq = |received: &harness::person::Received| received.events.last().map(|event| event.seq);
    let head = read_page.wait("the message arrives", |received| last_seq(received).filter(|seq| *seq >= 4)).await?;
    read_page.client.cursor(read_session, Some(head), Some(head)).await?;
    drop((read_page, left_page));
    let notices = mail.wait_for_emails("goes@example.com", 1).await?;
    ensure!(notices.len() == 1 && notices[0].text.contains("did you see this?"), "{notices:?}");
    // No email is sent while a page is open, even if the visitor is not looking at it.
    wait::pause(MISSED_AFTER).await;
    ensure!(mail.accepted_for("stays@example.com")?.is_empty(), "an email was sent while the page was open");
    drop(open_page);
    mail.wait_for_emails("stays@example.com", 1).await?;
    ensure!(mail.accepted_for("reads@example.com")?.is_empty(), "a read message was emailed");
    ensure!(mail.accepted_for("answers@example.com")?.is_empty(), "an answered message was emailed");
    // The visitor unsubscribes. A GET of the link, or a POST with a wrong key, must not unsubscribe them.
    let at = notices[0].text.find("/v1/unsubscribe/").context("no unsubscribe link")?;
    let path = notices[0].text[at..].split_whitespace().next().context("no URL")?.to_owned();
    let page = mail.call("", "GET", &path, None).await?;
    ensure!(page.status == 200 && page.text().contains("goes@example.com"), "{}", page.text());
    let forged = format!("{}0", &path[..path.len() - 1]);
    if forged != path {
        ensure!(mail.call("", "POST", &forged, None).await?.status == 404);
        ensure!(!mail.call("", "GET", &forged, None).await?.text().contains("<h1>"));
    }
    mail.ann.client.send(left_session, "and this?").await?;
    mail.wait_for_emails("goes@example.com", 2).await?;
    let unsubscribed = mail.call("", "POST", &path, None).await?;
    ensure!(unsubscribed.status == 200, "{} {}", unsubscribed.status, unsubscribed.text());
    mail.ann.client.send(left_session, "nobody hears this").await?;
    let (marker, _, marker_page) = mail.visitor("marker@example.com").await?;
    drop(marker_page);
    mail.ann.client.send(marker, "a later one").await?;
    mail.wait_for_emails("marker@example.com", 1).await?;
    ensure!(mail.accepted_for("goes@example.com")?.len() == 2, "an email was sent after unsubscribing");
    let page = mail.call_ok("GET", &format!("/v1/tickets?sessions={left_session}"), None).await?;
    ensure!(page["tickets"][0]["unsubscribed"] == true, "{page}");
    // The page can undo it.
    ensure!(unsubscribed.text().contains(r#"name="undo""#), "{}", unsubscribed.text());
    let form = [("content-type", "application/x-www-form-urlencoded")];
    let mut connection = harness::http::Connection::open(&mail.cluster.node(1).client).await?;
    ensure!(connection.request("POST", &path, &form, b"undo=1").await?.status == 200);
    mail.ann.client.send(left_session, "welcome back").await?;
    mail.wait_for_emails("goes@example.com", 3).await?;
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn offline_message_is_emailed_once_with_fixed_headers() -> anyhow::Result<()> {
    let mail = MailSite::start().await?;
    mail.close_for_the_day().await?;
    let names =
        ["Bea", "=?utf-8?q?Bea=0D=0ABcc:_victim@example.com?=", "\u{202e}aeB, <mallory@example.com>", "访客 🙂"];
    let mut first_headers = None;
    for (at, name) in names.into_iter().enumerate() {
        let (new, visitor) = Person::visitor(&mail.cluster, at).await?;
        mail.report_facts(&visitor, new.session, &[("email", "bea@example.com"), ("name", name)]).await?;
        visitor.client.send(new.session, format!("{at}: are you there?")).await?;
        visitor.client.send(new.session, "Bcc: victim@example.com\r\n\r\n.\r\nQUIT").await?;
        let emails = mail.wait_for_emails("desk@shop.example", at + 1).await?;
        let sent: Vec<&Email> =
            emails.iter().filter(|parsed_email| parsed_email.id.contains(&new.session.to_string())).collect();
        ensure!(sent.len() == 1, "{emails:#?}");
        ensure!(sent[0].text.contains(&format!("{at}: are you there?")) && sent[0].text.contains("QUIT"), "{sent:?}");
        let delivery = mail.server.accepted().pop().context("no email")?;
        ensure!(delivery.to == ["desk@shop.example"], "{:?}", delivery.to);
        let parsed = MessageParser::default().parse(&delivery.text).context("not a valid email")?;
        ensure!(parsed.reply_to().and_then(|to| to.first()?.address()) == Some("bea@example.com"));
        let headers: Vec<String> = parsed.headers().iter().map(|header| header.name().to_owned()).collect();
        ensure!(first_headers.get_or_insert_with(|| headers.clone()) == &headers, "{name}: {headers:?}");
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn transcript_is_shown_and_emailed_and_a_dead_email_is_retried() -> anyhow::Result<()> {
    let mail = MailSite::start().await?;
    let (session, token, visitor) = mail.verified_visitor().await?;
    mail.ann.client.send(session, "<b>good day</b>").await?;
    let note = json!({ "note": { "text": "between us" } });
    mail.call_ok("POST", &format!("/v1/conversations/{session}/events"), Some(note)).await?;
    // Only the visitor's own token opens the transcript.
    let page = mail.call(&token, "GET", "/v1/visitors/transcript", None).await?;
    ensure!(page.status == 200 && page.text().contains("&lt;b&gt;good day&lt;/b&gt;"), "{}", page.text());
    ensure!(page.text().contains("@media print") && !page.text().contains("between us"), "{}", page.text());
    let json = json_of(&mail.call(&token, "GET", "/v1/visitors/transcript?format=json", None).await?)?;
    ensure!(json["lines"].as_array().map(Vec::len) == Some(2) && json["lines"][1]["from"] == "The shop", "{json}");
    let last_char = if token.ends_with('x') { "y" } else { "x" };
    for invalid_token in ["", mail.owner.as_str(), &format!("{}{last_char}", &token[..token.len() - 1])] {
        let refused = mail.call(invalid_token, "GET", "/v1/visitors/transcript", None).await?;
        ensure!(refused.status == 401, "{} {}", refused.status, refused.text());
    }
    // The mail server returns a permanent error.
    mail.server.decide(|_, _| Verdict::Reply("550 no such mailbox"));
    let requested = mail.call(&token, "POST", "/v1/visitors/transcript/mail", Some(json!({}))).await?;
    ensure!(requested.status == 202, "{} {}", requested.status, requested.text());
    let dead = wait::until("the email has failed permanently", EMAIL_TIMEOUT, async || {
        let queue = mail.call_ok("GET", "/v1/mail/queue", None).await.ok()?;
        queue["emails"].as_array()?.iter().find(|email| email["state"] == "dead").cloned()
    });
    let dead = dead.await?;
    ensure!(
        dead["why"].as_str().is_some_and(|reason| reason.contains("550")) && dead["kind"] == "transcript",
        "{dead}"
    );
    mail.server.decide(|_, _| Verdict::Accept);
    mail.call_ok("POST", &format!("/v1/mail/queue/{session}/{}/retry", dead["number"]), None).await?;
    ensure!(mail.call(&mail.owner, "DELETE", &format!("/v1/mail/queue/{session}/999"), None).await?.status == 404);
    let emails = mail.wait_for_emails("zoe@example.org", 1).await?;
    ensure!(emails[0].text.contains("<b>good day</b>") && !emails[0].text.contains("between us"), "{emails:?}");
    // The owner can send it to somebody else.
    let to = json!({ "to": "boss@example.com" });
    mail.call_ok("POST", &format!("/v1/conversations/{session}/transcript/mail"), Some(to)).await?;
    mail.wait_for_emails("boss@example.com", 1).await?;
    // A visitor cannot send it to another address. If the address is unverified, the visitor cannot have it sent at
    // all.
    for to in ["boss@example.com", "a@b.example\r\nBcc: c@d.example"] {
        let body = json!({ "to": to });
        let refused = mail.call(&token, "POST", "/v1/visitors/transcript/mail", Some(body)).await?;
        ensure!(refused.status == 400, "{}", refused.text());
    }
    let (_, stranger_token, _stranger) = mail.unverified_visitor("victim@example.com").await?;
    let refused = mail.call(&stranger_token, "POST", "/v1/visitors/transcript/mail", Some(json!({}))).await?;
    ensure!(refused.status == 409, "{}", refused.text());
    // Transcript requests are rate-limited.
    let mut statuses = Vec::new();
    for _ in 0..3 {
        statuses.push(mail.call(&token, "POST", "/v1/visitors/transcript/mail", Some(json!({}))).await?.status);
    }
    ensure!(statuses.last() == Some(&429), "{statuses:?}");
    let tested = mail.call_ok("POST", "/v1/mail/test", Some(json!({ "to": "olga@example.com" }))).await?;
    ensure!(tested["sent"] == true && mail.accepted_for("olga@example.com")?.len() == 1, "{tested}");
    visitor.check()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn smtp_auth_failure_loses_no_email_and_is_the_first_warning() -> anyhow::Result<()> {
    let mail = MailSite::start().await?;
    let (session, _, _visitor) = mail.visitor("bea@example.com").await?;
    // This is the reply of Postfix and Microsoft 365 to an account that may not send.
    mail.server.refuse(Some(("MAIL", "550 5.7.60 client does not have permissions to send as this sender")));
    let path = format!("/v1/conversations/{session}/transcript/mail");
    mail.call_ok("POST", &path, Some(json!({}))).await?;
    let warning = wait::until("the status shows the refusal", DEFAULT_TIMEOUT, async || {
        let text = mail.cluster.command(&["status"], "").await.ok()?;
        text.lines().next().filter(|line| line.starts_with("DEGRADED") && line.contains("5.7.60")).map(str::to_owned)
    });
    println!("{}", warning.await?);
    let leader = mail.leader(session).await?;
    ensure!(
        mail.cluster.metric(leader, "chat_email_account_refused").await? > 0.0,
        "the metric for the alert is not set"
    );
    let queue = mail.call_ok("GET", "/v1/mail/queue", None).await?;
    ensure!(queue["total"] == 1 && queue["emails"][0]["state"] == "waits", "{queue}");
    let is_shown = async || {
        let queue = mail.call_ok("GET", "/v1/mail/queue", None).await.ok()?;
        let email = &queue["emails"][0];
        (email["tries"].as_u64()? > 0 && email["why"].as_str()?.contains("5.7.60")).then_some(())
    };
    wait::until("the queue shows the attempt", DEFAULT_TIMEOUT, is_shown).await?;
    mail.server.refuse(None);
    mail.wait_for_emails("bea@example.com", 1).await?;
    let cleared = wait::until("the warning is cleared", DEFAULT_TIMEOUT, async || {
        let text = mail.cluster.command(&["status"], "").await.ok()?;
        (!text.contains("5.7.60")).then_some(())
    });
    cleared.await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn slow_smtp_reply_neither_blocks_nor_duplicates_emails() -> anyhow::Result<()> {
    /// A node tolerates such a long delay only for the reply to an email's body.
    const SLOW_REPLY_DELAY: Duration = Duration::from_secs(65);
    let mail = MailSite::start().await?;
    let (session, _, _visitor) = mail.visitor("slow@example.com").await?;
    mail.server.decide(|delivery, _| match delivery.to == ["slow@example.com"] {
        true => Verdict::AcceptLate(SLOW_REPLY_DELAY),
        false => Verdict::Reply("554 5.7.1 this looks like spam"),
    });
    let path = format!("/v1/conversations/{session}/transcript/mail");
    mail.call_ok("POST", &path, Some(json!({}))).await?;
    wait::until("the server has the body", DEFAULT_TIMEOUT, async || (mail.server.received().len() == 1).then_some(()))
        .await?;
    // Send another email from the same shard. Its refusal must not be mistaken for the reply to the first one.
    mail.call_ok("POST", &path, Some(json!({ "to": "other@example.com" }))).await?;
    let refused = wait::until("the other email has failed permanently", DEFAULT_TIMEOUT, async || {
        let queue = mail.call_ok("GET", "/v1/mail/queue", None).await.ok()?;
        queue["emails"].as_array()?.iter().any(|email| email["state"] == "dead").then_some(())
    });
    refused.await?;
    let sent = wait::until("the slow email is marked as sent", SLOW_REPLY_DELAY * 2, async || {
        let queue = mail.call_ok("GET", "/v1/mail/queue", None).await.ok()?;
        (queue["total"] == 1).then_some(())
    });
    sent.await?;
    let count = mail.server.received().iter().filter(|delivery| delivery.to == ["slow@example.com"]).count();
    ensure!(count == 1, "the email was sent {count} times");
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn only_a_supervisor_can_email_a_transcript_to_another_address() -> anyhow::Result<()> {
    let mail = MailSite::start().await?;
    let (session, _, visitor) = mail.visitor("bea@example.com").await?;
    mail.ann.client.send(session, "about your first order").await?;
    mail.ann.client.close(session).await?;
    visitor.client.send(session, "now something else").await?;
    mail.ann.wait("ann is assigned again", |received| received.assignee(session)).await?;
    let path = format!("/v1/conversations/{session}/transcript/mail");
    mail.call_ok("POST", &path, Some(json!({}))).await?;
    let last = mail.wait_for_emails("bea@example.com", 1).await?.remove(0);
    ensure!(last.text.contains("something else") && !last.text.contains("first order"), "{last:?}");
    mail.call_ok("POST", &path, Some(json!({ "conversation": 1 }))).await?;
    let both = mail.wait_for_emails("bea@example.com", 2).await?;
    ensure!(
        both.iter()
            .any(|parsed_email| parsed_email.text.contains("first order")
                && !parsed_email.text.contains("something else"))
    );

    let login = http::login(&mail.cluster.node(1).client, SITE, "ann", PASSWORD).await?;
    let external = Some(json!({ "to": "ann@private.example" }));
    let refused = mail.call(&login.token, "POST", &path, external.clone()).await?;
    ensure!(refused.status == 403 && refused.text().contains("supervisor"), "{}", refused.text());
    ensure!(mail.call(&login.token, "POST", &path, Some(json!({}))).await?.status == 204);
    mail.call_ok("POST", &path, external).await?;
    let audit = mail.call_ok("GET", "/v1/audit", None).await?.to_string();
    ensure!(audit.contains("to a***@private.example") && audit.contains("to b***@example.com"), "{audit}");
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn unverified_address_is_confirmed_before_messages_are_sent() -> anyhow::Result<()> {
    let mail = MailSite::start().await?;
    let (session, token, visitor) = mail.unverified_visitor("bea@example.com").await?;
    // Another device knows only its own language.
    mail.report_facts(&visitor, session, &[("language", "en")]).await?;
    let status = json_of(&mail.call(&token, "GET", "/v1/visitors/transcript/status", None).await?)?;
    ensure!(status["email"] == "bea@example.com", "{status}");
    drop(visitor);
    mail.ann.client.send(session, "your order has left").await?;
    let confirmation = mail.wait_for_emails("bea@example.com", 1).await?.remove(0);
    ensure!(!confirmation.text.contains("order"), "the confirmation must not contain messages: {confirmation:?}");
    ensure!(confirmation.text.contains("replying to this email does not confirm"), "{confirmation:?}");
    mail.ann.client.send(session, "and it has arrived").await?;
    wait::pause(MISSED_AFTER * 2).await;
    ensure!(mail.accepted_for("bea@example.com")?.len() == 1, "the confirmation must be sent only once");
    let at = confirmation.text.find("/v1/confirm/").context("no confirmation link")?;
    let path = confirmation.text[at..].split_whitespace().next().context("no URL")?;
    ensure!(mail.call("", "POST", &path.replace("bea", "eve"), None).await?.status == 404, "another address");
    ensure!(mail.call("", "POST", &path.replace("until=", "until=9"), None).await?.status == 404, "out of range");
    let page = mail.call("", "GET", path, None).await?;
    ensure!(page.status == 200 && page.text().contains("<h1>") && page.text().contains("bea@example.com"));
    ensure!(!mail.call("", "GET", &path.replace("bea", "eve"), None).await?.text().contains("<h1>"));
    ensure!(mail.call("", "POST", path, None).await?.status == 200);
    let emails = mail.wait_for_emails("bea@example.com", 2).await?;
    let has_both =
        |parsed_email: &Email| parsed_email.text.contains("has left") && parsed_email.text.contains("has arrived");
    ensure!(emails.iter().any(has_both), "{emails:?}");
    Ok(())
}
