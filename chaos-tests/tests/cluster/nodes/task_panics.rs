//! Tests that background tasks resume their work after a panic, and that the status names them.

use crate::bots::shop::Shop;
use crate::email::imap::ImapServer;
use crate::email::inbound_mail::{MAILBOX, add_mailbox};
use crate::support::{admin_call, call_ok, create_key};
use anyhow::{Context, ensure};
use harness::cluster::Cluster;
use harness::receiver::Receiver;
use harness::smtp::SmtpServer;
use harness::wait;
use proto::testing::failpoints::PANIC_TASKS;
use serde_json::json;
use std::time::Duration;

/// A reply by email waits 30 s.
const TIMEOUT: Duration = Duration::from_secs(90);

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn work_resumes_after_every_background_task_has_panicked() -> anyhow::Result<()> {
    let dir = tempfile::tempdir()?;
    let trigger = dir.path().join("panic");
    let smtp = SmtpServer::start().await?;
    let imap = ImapServer::start().await?;
    let webhook = Receiver::start("127.0.0.1").await?;
    let flags = ["--webhook-allow", "127.0.0.1/32", "--smtp-url", &smtp.url(), "--mail-from", "chat@shop.example"];
    let cluster = Cluster::start_one_with_env(&format!("{PANIC_TASKS}={}", trigger.display()), &flags).await?;
    admin_call(&cluster, "POST", "/admin/v1/sites", &json!({ "name": "shop" })).await?;
    let shop = Shop::on(cluster, "shop").await?;
    shop.add_entries().await?;
    shop.set_bot("helper", json!({})).await?;
    shop.put("/v1/mail", json!({ "on": true, "base_url": "https://chat.shop.example" })).await?;
    shop.put("/v1/webhooks/crm", json!({ "url": webhook.url(), "kinds": ["message"] })).await?;
    shop.put("/v1/automations/mark", json!({ "trigger": "visitor_message", "actions": [{ "label": "seen" }] })).await?;
    imap.state().has_idle = true;
    let fields = json!({ "address": MAILBOX, "imap_server": imap.address.to_string(), "password": "sesame" });
    add_mailbox(&shop.cluster, &shop.owner.token, fields).await?;
    let visitor = shop.visitor().await?;
    shop.ask(&visitor, "Can I return an item?").await?;
    wait::until("the webhook works", TIMEOUT, async || webhook.deliveries().pop()).await?;

    std::fs::write(&trigger, "")?;
    imap.receive(&[format!(
        "From: ada@example.org\r\nTo: {MAILBOX}\r\nMessage-ID: <1@example.org>\r\n\r\nMy parcel\r\n"
    )])?;
    shop.ask(&visitor, "When are you open?").await?.expect_answer("knowledge", "We are open from 9 to 5.")?;
    shop.post(&visitor.path("/transcript/mail"), json!({ "to": "bea@example.org" })).await?;
    let inbox = shop.wait_for("/v1/inbox?channel=email&label=seen", |inbox| inbox["lines"][0].is_object()).await?;
    let events = format!("/v1/conversations/{}/events", inbox["lines"][0]["session"].as_str().context("no session")?);
    let key = create_key(&shop.cluster.node(1).client, &shop.owner.token, "replies", &["messages:write"]).await?;
    call_ok(&shop.cluster, &key, "POST", &events, Some(json!({ "text": "It has left." }))).await?;

    let emails_to = |to: &str| smtp.accepted().iter().filter(|email| email.to == [to]).count();
    let sent = || ["ada@example.org", "bea@example.org"].map(emails_to);
    wait::until("both emails are sent", TIMEOUT, async || (!sent().contains(&0)).then_some(())).await?;
    ensure!(sent() == [1, 1], "{:?}", sent());
    ensure!(shop.get(&events).await?.to_string().matches("My parcel").count() == 1);
    ensure!(webhook.deliveries().iter().any(|delivery| delivery.text.contains("My parcel")));
    shop.wait_for("/v1/search?q=parcel", |found| found["hits"][0].is_object()).await?;

    let status = shop.cluster.command(&["status"], "").await?;
    for task in ["intake", "channel-delivery", "bot-answer", "rules", "retention-scan", "search"] {
        ensure!(status.starts_with("DEGRADED") && status.contains(task), "{task}: {status}");
    }
    ensure!(shop.cluster.metric(1, "chat_task_panics_total").await? >= 30.0, "{status}");
    Ok(())
}
