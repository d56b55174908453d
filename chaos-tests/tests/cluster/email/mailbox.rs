//! Tests of the email channel, in which an email starts a conversation.

mod automatic;
mod connection;
mod dovecot_oauth;
mod folders;
mod outages;
mod provider;
mod rotation;
mod sending;

use super::replies::deliver;
use super::*;
use crate::bots::shop::Shop;
use crate::email::imap::ImapServer;
use crate::email::inbound_mail::{self, ACCOUNT, MAILBOX, add_mailbox};
use harness::lab::clock::NodeClock;
use std::path::Path;

const LOOPBACK: [&str; 2] = ["--webhook-allow", "127.0.0.1/32"];

fn email(from: &str, id: u32, text: &str) -> String {
    format!(
        "From: Ada <{from}>\r\nTo: {MAILBOX}\r\nSubject: Order 7\r\nMessage-ID: <{id}@example.org>\r\n\r\n{text}\r\n"
    )
}

/// A later email in the thread that begins with email `first`.
fn follow_up(first: u32, email: &str) -> String {
    format!("In-Reply-To: <{first}@example.org>\r\n{email}")
}

async fn session_of(mail: &MailSite, bearer: &str, email: &str) -> anyhow::Result<SessionId> {
    let response = deliver(mail, bearer, email).await?;
    ensure!(response.status == 200, "{}", response.text());
    Ok(json_of(&response)?["session"].as_str().context("no session")?.parse()?)
}

async fn history(cluster: &Cluster, owner: &str, session: impl std::fmt::Display) -> anyhow::Result<String> {
    Ok(call_ok(cluster, owner, "GET", &format!("/v1/conversations/{session}/events"), None).await?.to_string())
}

async fn test_connection(cluster: &Cluster, owner: &str) -> anyhow::Result<Value> {
    let body = json!({ "public_url": "https://chat.shop.example" });
    call_ok(cluster, owner, "POST", &format!("{ACCOUNT}/test"), Some(body)).await
}

async fn first_email(server: &SmtpServer) -> anyhow::Result<Incoming> {
    wait::until("the reply is sent", EMAIL_TIMEOUT, async || server.accepted().into_iter().next()).await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn new_email_starts_a_conversation() -> anyhow::Result<()> {
    let mut mail = MailSite::start().await?;
    let bearer = add_mailbox(&mail.cluster, &mail.owner, json!({ "address": MAILBOX })).await?;
    let saved = mail.call_ok("PUT", ACCOUNT, Some(json!({ "fields": { "quoting": "off" } }))).await?;
    let fields = json!({ "address": MAILBOX, "folders": "on", "quoting": "off", "acknowledgment": "on" });
    ensure!(saved["fields"] == fields, "{saved}");
    let old = mail.call(&mail.owner, "PUT", ACCOUNT, Some(json!({ "fields": { "threading": "sender" } }))).await?;
    ensure!(old.status == 400 && old.text().contains("threading was removed"), "{}", old.text());
    let first = email("ada@example.org", 1, "Where is my parcel?");
    let session = session_of(&mail, &bearer, &first).await?;
    mail.ann.wait("ann is assigned", |received| received.assignee(session)).await?;
    let view = mail.call_ok("GET", &format!("/v1/conversations/{session}"), None).await?;
    ensure!(view["channel"] == "email" && view["attributes"]["conversation"]["subject"] == "Order 7", "{view}");
    for text in ["It has left.", "It arrives on Monday."] {
        mail.ann.client.send(session, text).await?;
    }
    let victim = mail.leader(session).await?;
    mail.cluster.kill(victim);
    ensure!(json_of(&deliver(&mail, &bearer, &first).await?)?["dup"] == true);

    let delivery = first_email(&mail.server).await?;
    let raw = String::from_utf8(delivery.text)?;
    for part in ["It has left.", "on Monday.", "In-Reply-To: <1@example.org>", "Reply-To: support@shop.example"] {
        ensure!(delivery.to == ["ada@example.org"] && raw.contains(part), "{part}: {raw}");
    }
    let is_logged =
        async || history(&mail.cluster, &mail.owner, session).await.ok()?.contains("platform_id").then_some(());
    wait::until("the reply is marked as sent", DEFAULT_TIMEOUT, is_logged).await?;
    mail.call_ok("POST", &format!("/v1/conversations/{session}/close"), Some(json!({}))).await?;
    let bounce = format!(
        "From: mailer-daemon@example.org\r\nTo: {}\r\nX-Failed-Recipients: ada@example.org\r\n\r\n{raw}",
        delivery.from
    );
    ensure!(deliver(&mail, &bearer, &bounce).await?.status == 200);
    let events = history(&mail.cluster, &mail.owner, session).await?;
    ensure!(events.matches("the email bounced").count() == 2 && events.matches("my parcel").count() == 1, "{events}");
    ensure!(events.matches("\"reopened\"").count() == 1, "{events}");
    let view = mail.call_ok("GET", &format!("/v1/conversations/{session}"), None).await?;
    ensure!(view["attributes"]["conversation"]["$undelivered"] == "ada@example.org", "{view}");
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn reply_to_an_outbound_email_joins_its_session() -> anyhow::Result<()> {
    let mail = MailSite::with_nodes(1).await?;
    let bearer = add_mailbox(&mail.cluster, &mail.owner, json!({ "address": MAILBOX })).await?;
    ensure!(mail.call_ok("GET", "/v1/mailboxes", None).await?["mailboxes"][0]["address"] == MAILBOX);
    let open = async |subject: &str| -> anyhow::Result<SessionId> {
        let body = json!({ "to": " Ada@Example.org ", "subject": subject });
        Ok(serde_json::from_value(
            mail.call_ok("POST", "/v1/mailboxes/support/sessions", Some(body)).await?["session"].take(),
        )?)
    };
    let session = open("Your refund\r\nBcc: eve@example.org").await?;
    let events = format!("/v1/conversations/{session}/events");
    let too_early = mail.call(&mail.owner, "POST", &events, Some(json!({ "text": "Hello" }))).await?;
    ensure!(too_early.status == 422, "an agent must send `reopen` first: {}", too_early.text());
    mail.call_ok("POST", &events, Some(json!({ "reopen": { "conversation": 0 } }))).await?;
    ensure!(open("Another subject").await? != session);
    let key = create_key(&mail.cluster.node(1).client, &mail.owner, "replies", &["conversations:write"]).await?;
    call_ok(&mail.cluster, &key, "POST", &events, Some(json!({ "text": "We have refunded you." }))).await?;

    let delivery = first_email(&mail.server).await?;
    let raw = String::from_utf8(delivery.text)?;
    ensure!(delivery.to == ["ada@example.org"] && raw.contains("Subject: Your refund Bcc: eve@example.org"), "{raw}");
    ensure!(raw.contains("We have refunded you.") && !raw.contains("In-Reply-To"), "{raw}");
    let sent = MessageParser::default().parse(&raw).context("not a valid email")?;
    let id = sent.message_id().context("no Message-ID")?;
    let answer = format!("In-Reply-To: <{id}>\r\n{}", email("ada@example.org", 1, "Thank you"));
    ensure!(session_of(&mail, &bearer, &answer).await? == session);
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn forged_sender_cannot_join_a_web_session() -> anyhow::Result<()> {
    let mail = MailSite::with_nodes(1).await?;
    let bearer = add_mailbox(&mail.cluster, &mail.owner, json!({ "address": MAILBOX })).await?;
    let (web, _, visitor) = mail.visitor("ada@example.org").await?;
    let forged = email("ada@example.org", 1, "Send it to my new address");
    let session = session_of(&mail, &bearer, &forged).await?;
    ensure!(session != web && !history(&mail.cluster, &mail.owner, web).await?.contains("new address"));
    let view = mail.call_ok("GET", &format!("/v1/conversations/{session}"), None).await?;
    ensure!(view["identified"] == false, "{view}");
    mail.ann.client.send(web, "Anything else?").await?;
    let with_reply = |events: String| events.contains("Anything else?").then_some(events);
    let seen = visitor.wait("the reply arrives", |received| with_reply(format!("{:?}", received.events))).await?;
    ensure!(!seen.contains("new address"), "{seen}");
    ensure!(deliver(&mail, &bearer, &forged.replace(MAILBOX, "other@shop.example")).await?.status == 400);
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn reply_is_sent_through_the_smtp_server_of_the_account() -> anyhow::Result<()> {
    let (mail, own) = (MailSite::with_flags(1, &LOOPBACK).await?, SmtpServer::start().await?);
    let fields = json!({ "address": MAILBOX, "smtp_server": own.address.to_string(), "password": "open sesame" });
    let bearer = add_mailbox(&mail.cluster, &mail.owner, fields).await?;
    own.refuse(Some(("AUTH", "535 open sesame is wrong")));
    let refused = test_connection(&mail.cluster, &mail.owner).await?.to_string();
    ensure!(refused.contains("535") && !refused.contains("sesame"), "{refused}");
    own.refuse(None);
    let session = session_of(&mail, &bearer, &email("ada@example.org", 1, "Hello")).await?;
    mail.ann.wait("ann is assigned", |received| received.assignee(session)).await?;
    mail.ann.client.send(session, "Hello Ada").await?;
    let delivery = first_email(&own).await?;
    ensure!(
        delivery.from == MAILBOX && delivery.to == ["ada@example.org"] && mail.server.received().is_empty(),
        "{delivery:?}"
    );
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn private_mail_server_is_contacted_only_if_allowed() -> anyhow::Result<()> {
    let (mail, own) = (MailSite::with_nodes(1).await?, SmtpServer::start().await?);
    let server = own.address.to_string();
    for (imap, smtp) in [(server.as_str(), ""), ("", server.as_str())] {
        let fields = json!({ "address": MAILBOX, "imap_server": imap, "smtp_server": smtp, "password": "open sesame" });
        mail.call_ok("PUT", ACCOUNT, Some(json!({ "platform": "email", "fields": fields }))).await?;
        let result = test_connection(&mail.cluster, &mail.owner).await?.to_string();
        ensure!(result.contains("--webhook-allow") && own.plaintext_commands().is_empty(), "{result}");
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn deferred_imap_email_is_reported_and_blocks_no_other() -> anyhow::Result<()> {
    let mail = MailSite::with_flags(1, &LOOPBACK).await?;
    let imap = ImapServer::start().await?;
    let fields = json!({ "address": MAILBOX, "imap_server": imap.address.to_string(), "password": "sesame" });
    let bearer = add_mailbox(&mail.cluster, &mail.owner, fields).await?;
    imap.state().refused = Some(1);
    let session = session_of(&mail, &bearer, &email("ada@example.org", 9, "Hello")).await?;
    let emails = [email("ada@example.org", 1, "the first email"), email("ada@example.org", 2, "the second email")];
    imap.receive(&emails.map(|email| follow_up(9, &email)))?;
    let is_done = async || {
        let accounts = mail.call_ok("GET", "/v1/channel-accounts", None).await.ok()?.to_string();
        let events = history(&mail.cluster, &mail.owner, session).await.ok()?;
        (accounts.contains("try later") && events.contains("the second email")).then_some(())
    };
    wait::until("the first email is deferred and the second is stored", EMAIL_TIMEOUT, is_done).await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn email_with_an_empty_fetch_is_retried_and_then_filtered() -> anyhow::Result<()> {
    let dir = tempfile::tempdir()?;
    let clock = NodeClock::new(dir.path(), "n1", 0)?;
    let prefix = clock.vars().prefix();
    let prefix: Vec<&str> = prefix.iter().map(String::as_str).collect();
    let mut shop = Shop::on(Cluster::start_one_with_prefix(&prefix, &LOOPBACK).await?, SITE).await?;
    let imap = ImapServer::start().await?;
    imap.state().has_idle = true;
    imap.state().empty = [(1, "* 1 FETCH (UID 1 BODY[] NIL)\r\n"), (2, "* 2 FETCH (BODY[] \"\")\r\n"), (3, "")].into();
    let fields = json!({ "address": MAILBOX, "imap_server": imap.address.to_string(), "password": "sesame" });
    add_mailbox(&shop.cluster, &shop.owner.token, fields).await?;
    imap.receive(&[1, 2, 3, 4].map(|id| email(&format!("{id}@example.org"), id, &format!("question {id}"))))?;
    let has = |text: &'static str| move |found: &Value| found.to_string().contains(text);
    shop.wait_for("/v1/inbox", has("question 4")).await?;
    shop.wait_for("/v1/channel-accounts", has("does not return its content")).await?;

    shop.cluster.kill(1);
    imap.state().empty.retain(|uid, _| *uid == 3);
    clock.set(2 * 3_600_000)?;
    shop.cluster.restart(&[1]).await?;
    shop.wait_for("/v1/inbox", has("question 1")).await?;
    shop.wait_for("/v1/inbox", has("question 2")).await?;
    let filtered = shop.wait_for("/v1/filtered-emails", has("does not return its content")).await?;
    ensure!(filtered["emails"][1].is_null(), "{filtered}");
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn imap_emails_from_groups_and_forms_and_forwards_reach_their_customer() -> anyhow::Result<()> {
    let mail = MailSite::with_flags(1, &LOOPBACK).await?;
    let imap = ImapServer::start().await?;
    let fields = json!({ "address": MAILBOX, "imap_server": imap.address.to_string(), "password": "sesame" });
    let bearer = add_mailbox(&mail.cluster, &mail.owner, fields).await?;
    let group = "Precedence: list\r\nX-Original-Sender: ada@example.org\r\n";
    let form = "Auto-Submitted: auto-generated\r\nReply-To: ada@example.org\r\n";
    let forward = "FYI\r\n\r\n---------- Forwarded message ---------\r\nFrom: <ada@example.org>\r\n\r\nby forward";
    // An unreadable email comes first, and must not block the others.
    let parts = email("bob@example.org", 4, &"--b\r\n\r\nx\r\n".repeat(300));
    let session = session_of(&mail, &bearer, &email("ada@example.org", 9, "Hello")).await?;
    imap.receive(&[
        format!("Content-Type: multipart/mixed; boundary=b\r\n{parts}"),
        follow_up(9, &format!("{group}{}", email("help@shop.example", 1, "by group"))),
        follow_up(9, &format!("{form}{}", email("forms@shop.example", 2, "by form"))),
        email(MAILBOX, 3, forward),
    ])?;
    let emails = mail.call_ok("GET", &format!("/v1/conversations/{session}/emails"), None).await?;
    let customer = emails["thread"]["parent"].as_str().context("no customer")?;
    let is_done = async || {
        let accounts = mail.call_ok("GET", "/v1/channel-accounts", None).await.ok()?.to_string();
        let filtered = mail.call_ok("GET", "/v1/filtered-emails", None).await.ok()?.to_string();
        (accounts.contains(customer) && filtered.contains("by forward")).then_some(filtered)
    };
    let filtered = wait::until("the forward is listed for the customer", EMAIL_TIMEOUT, is_done).await?;
    ensure!(filtered.contains("256 parts"), "{filtered}");
    let events = history(&mail.cluster, &mail.owner, session).await?;
    ensure!(events.contains("by group") && events.contains("by form"), "{events}");
    Ok(())
}

/// Puts an email into Dovecot's Maildir, which takes the time of arrival from the file. Emails after the second
/// continue its thread.
fn put(maildir: &Path, id: u32, text: &str, age: Duration) -> anyhow::Result<()> {
    let draft = maildir.join(format!("tmp/{id}"));
    let raw = email("ada@example.org", id, text);
    std::fs::write(&draft, if id > 2 { follow_up(2, &raw) } else { raw })?;
    std::fs::File::options().write(true).open(&draft)?.set_modified(std::time::SystemTime::now() - age)?;
    Ok(std::fs::rename(draft, maildir.join(format!("new/{id}.test")))?)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs Dovecot: make imap-test"]
async fn dovecot_emails_are_stored_once_across_restart_and_renumbering() -> anyhow::Result<()> {
    let dir = std::env::var("EVERDESK_TEST_DOVECOT")?;
    let maildir = Path::new(&dir).join("mail");
    let mut cluster = Cluster::start_one_with_env(&format!("SSL_CERT_FILE={dir}/ca.pem"), &LOOPBACK).await?;
    let (_, owner) = add_account(&cluster, SITE, "olga", "owner").await?;
    put(&maildir, 1, "an old email", Duration::from_secs(3_600))?;
    let smtp = SmtpServer::start().await?;
    let (starttls, tls) = (std::env::var("EVERDESK_TEST_IMAP")?, std::env::var("EVERDESK_TEST_IMAPS")?);
    let other_name = starttls.replace("127.0.0.1", "localhost");
    for (imap, password, expected) in [
        (&other_name, "open\"sesame", "certificate"),
        (&starttls, "wrong", "check username and password"),
        (&starttls, "open\"sesame", "\"ok\":true"),
        (&tls, "open\"sesame", "\"ok\":true"),
    ] {
        let fields = json!({ "address": MAILBOX, "imap_server": imap, "smtp_server": smtp.address.to_string(), "password": password });
        call_ok(&cluster, &owner, "PUT", ACCOUNT, Some(json!({ "platform": "email", "fields": fields }))).await?;
        let result = test_connection(&cluster, &owner).await?.to_string();
        ensure!(result.contains(expected), "{imap}: {result}");
    }
    // Post an email that will also arrive in the mailbox. The response names the session.
    let key = format!("Bearer {}", create_key(&cluster.node(1).client, &owner, "mail", &["mail:receive"]).await?);
    let twice = email("ada@example.org", 2, "the first email");
    let response = inbound_mail::deliver(&cluster, &key, &twice).await?;
    let session = json_of(&response)?["session"].as_str().context("no session")?.to_owned();
    let until = async |cluster: &Cluster, text: &str| {
        let find = async || history(cluster, &owner, &session).await.ok().filter(|events| events.contains(text));
        wait::until("the email is stored", EMAIL_TIMEOUT, find).await.with_context(|| cluster.log_tail(1))
    };
    put(&maildir, 2, "the first email", Duration::ZERO)?;
    put(&maildir, 3, &format!("{}\r\n", "x".repeat(998)).repeat(38_000), Duration::ZERO)?;
    put(&maildir, 4, "the second email", Duration::ZERO)?;
    until(&cluster, "the second email").await?;

    cluster.kill(1);
    for entry in std::fs::read_dir(&maildir)? {
        let entry = entry?;
        let name = entry.file_name().to_string_lossy().into_owned();
        if name.starts_with("dovecot") && !name.starts_with("dovecot-uidvalidity") {
            std::fs::remove_file(entry.path())?;
        }
    }
    // Without this, the new UIDs would equal the old ones.
    for entry in std::fs::read_dir(maildir.join("new"))?.chain(std::fs::read_dir(maildir.join("cur"))?) {
        let entry = entry?;
        if entry.file_name().to_string_lossy().starts_with("3.") {
            std::fs::remove_file(entry.path())?;
        }
    }
    put(&maildir, 5, "the third email", Duration::ZERO)?;
    cluster.restart(&[1]).await?;
    let events = until(&cluster, "the third email").await?;
    let texts = ["an old email", "the first email", "the second email", "the third email"];
    ensure!(texts.map(|text| events.matches(text).count()) == [0, 1, 1, 1], "{events}");
    ensure!(texts.map(|text| events.find(text)).is_sorted(), "{events}");
    let filtered = call_ok(&cluster, &owner, "GET", "/v1/filtered-emails", None).await?;
    ensure!(filtered.to_string().matches("larger than 36 MiB\"").count() == 1, "{filtered}");
    Ok(())
}
