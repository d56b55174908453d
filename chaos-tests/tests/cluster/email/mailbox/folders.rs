//! Tests the Sent and Junk folders, and the import of earlier emails.

use super::*;
use std::time::{SystemTime, UNIX_EPOCH};

const DAY: Duration = Duration::from_secs(86_400);

fn answer(to: &str, question: u32, text: &str) -> String {
    let ids = format!("Message-ID: <answer{question}@shop.example>\r\nIn-Reply-To: <{question}@example.org>");
    format!("From: {MAILBOX}\r\nTo: {to}\r\nSubject: Re: Order 7\r\n{ids}\r\n\r\n{text}\r\n")
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn mailbox_imports_its_backlog_and_reads_sent_and_junk() -> anyhow::Result<()> {
    let mail = MailSite::with_flags(1, &LOOPBACK).await?;
    let imap = ImapServer::start().await?;
    let question = email("ada@example.org", 1, "Where is my parcel?");
    imap.add("INBOX", DAY * 3, question.clone())?;
    imap.add("INBOX", DAY * 3, email("bea@example.org", 2, "Where is my invoice?"))?;
    imap.add("Sent", DAY * 2, answer("bea@example.org", 2, "Here it is."))?;
    // The import counts and stores none of these.
    for (number, folder) in [(11, "Junk"), (12, "Spam"), (13, "Trash")] {
        imap.add(folder, DAY * 2, email("eve@example.org", number, "Thrown away"))?;
    }
    let fields = json!({
        "address": MAILBOX, "imap_server": imap.address.to_string(), "password": "sesame",
    });
    let bearer = add_mailbox(&mail.cluster, &mail.owner, fields).await?;

    let since_ms = u64::try_from((SystemTime::now() - DAY * 7).duration_since(UNIX_EPOCH)?.as_millis())?;
    let body = json!({ "public_url": "https://chat.shop.example", "backlog_since_ms": since_ms });
    let preview = mail.call_ok("POST", &format!("{ACCOUNT}/test"), Some(body)).await?;
    ensure!(preview["backlog"] == json!({ "emails": 2, "threads": 1 }), "{preview}");
    mail.call_ok("PUT", ACCOUNT, Some(json!({ "backlog_since_ms": since_ms }))).await?;
    let is_imported = async || {
        let list = mail.call_ok("GET", "/v1/channel-accounts", None).await.ok()?;
        Some(list["accounts"][0].clone()).filter(|account| account["backlog"]["remaining"] == 0)
    };
    let account = wait::until("the import ends", EMAIL_TIMEOUT, is_imported).await?;
    ensure!(account["backlog"]["imported"] == 1, "{account}");
    ensure!(account["folders"] == json!({ "sent": true, "junk": true }), "{account}");

    let session = session_of(&mail, &bearer, &question).await?;
    let reply = json!({ "text": "It has left." });
    let key = create_key(&mail.cluster.node(1).client, &mail.owner, "writer", &["conversations:write"]).await?;
    call_ok(&mail.cluster, &key, "POST", &format!("/v1/conversations/{session}/events"), Some(reply)).await?;
    imap.add("Sent", Duration::ZERO, answer("ada@example.org", 1, "It arrives on Monday."))?;
    imap.add("Junk", Duration::ZERO, email("eve@example.org", 3, "You have won"))?;
    let has_echo =
        async || history(&mail.cluster, &mail.owner, session).await.ok().filter(|events| events.contains("on Monday"));
    wait::until("the answer joins its thread", EMAIL_TIMEOUT, has_echo).await?;
    let is_listed = async || {
        let list = mail.call_ok("GET", "/v1/filtered-emails", None).await.ok()?;
        (list["emails"][0]["code"] == "junk").then_some(list)
    };
    let filtered = wait::until("the junk is listed", EMAIL_TIMEOUT, is_listed).await?;
    let inbox = mail.call_ok("GET", "/v1/inbox", None).await?;
    ensure!(filtered["emails"][1].is_null() && inbox["lines"][1].is_null(), "{filtered} {inbox}");
    first_email(&mail.server).await?;
    let is_copied =
        async || imap.state().folders["Sent"].iter().any(|(_, raw)| raw.contains("It has left.")).then_some(());
    wait::until("the reply is copied to Sent", EMAIL_TIMEOUT, is_copied).await?;
    let sent = mail.server.accepted();
    ensure!(sent.len() == 1 && !String::from_utf8_lossy(&sent[0].text).contains("on Monday"));
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn late_mailbox_without_folders_reads_its_weekend_and_only_new_junk() -> anyhow::Result<()> {
    let dir = tempfile::tempdir()?;
    let clock = NodeClock::new(dir.path(), "n1", -3 * 86_400_000)?;
    let prefix = clock.vars().prefix();
    let prefix: Vec<&str> = prefix.iter().map(String::as_str).collect();
    let flags = [LOOPBACK[0], LOOPBACK[1], "--shards", "1"];
    let mut shop = Shop::on(Cluster::start_one_with_prefix(&prefix, &flags).await?, SITE).await?;
    let imap = ImapServer::start().await?;
    imap.add("INBOX", DAY * 4, email("ada@example.org", 1, "on Thursday"))?;
    imap.add("INBOX", DAY * 2, email("bea@example.org", 2, "on Saturday"))?;
    imap.add("INBOX", DAY * 5, email("cat@example.org", 3, "moved here"))?;
    imap.add("Junk", DAY / 24, email("eve@example.org", 4, "old junk"))?;
    imap.add("Sent", DAY, answer("bea@example.org", 2, "from a mail program"))?;
    let fields =
        json!({ "address": MAILBOX, "imap_server": imap.address.to_string(), "password": "sesame", "folders": "" });
    shop.put(ACCOUNT, json!({ "platform": "email", "on": false, "fields": fields })).await?;
    let rule =
        json!({ "trigger": "visitor_message", "actions": [{ "say": "We have your email" }, { "label": "seen" }] });
    shop.put("/v1/automations/thanks", rule).await?;
    let visitor = shop.visitor().await?;
    wait::until("the rule runs", DEFAULT_TIMEOUT, async || {
        visitor.send("Hello").await.ok()?;
        shop.get("/v1/inbox?label=seen").await.ok()?["lines"][0].is_object().then_some(())
    })
    .await?;
    shop.cluster.kill(1);
    clock.set(0)?;
    shop.cluster.restart(&[1]).await?;

    shop.put(ACCOUNT, json!({ "on": true })).await?;
    let inbox = shop.wait_for("/v1/inbox?channel=email&label=seen", |inbox| inbox["lines"][0].is_object()).await?;
    let session = inbox["lines"][0]["session"].as_str().context("no session")?;
    imap.add("Junk", Duration::ZERO, follow_up(2, &email("bea@example.org", 5, "any news?")))?;
    imap.add("Junk", Duration::ZERO, email("eve@example.org", 6, "new junk"))?;
    // A change of the account starts a poll.
    shop.put(ACCOUNT, json!({ "display_name": "Support" })).await?;
    let filtered = shop.wait_for("/v1/filtered-emails", |list| list.to_string().contains("new junk")).await?;
    ensure!(filtered["emails"][1].is_null(), "{filtered}");
    let events = history(&shop.cluster, &shop.owner.token, session).await?;
    let texts = ["on Saturday", "any news?", "from a mail program", "We have your email"];
    ensure!(texts.map(|text| events.contains(text)) == [true, true, false, false], "{events}");
    let inbox = shop.get("/v1/inbox?channel=email").await?;
    ensure!(inbox["lines"][1].is_null(), "{inbox}");
    Ok(())
}
