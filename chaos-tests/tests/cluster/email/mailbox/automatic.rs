//! Tests the wiring of automatic emails and ticket numbers, on a node without `--smtp-url`.

use super::*;
use harness::receiver::Receiver;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn mailbox_sends_acknowledgments_and_a_limited_number_of_confirmations() -> anyhow::Result<()> {
    let cluster = Cluster::start_with(1, &LOOPBACK).await?;
    let (_, owner) = add_account(&cluster, SITE, "olga", "owner").await?;
    let (ann_id, _) = add_account(&cluster, SITE, "ann", "agent").await?;
    let (_, ann) = Person::agent(&cluster, "ann", PASSWORD, 1).await?;
    let mail = MailSite { cluster, server: SmtpServer::start().await?, owner, ann, key: Vec::new() };
    let put = async |path: &str, body: Value| mail.call_ok("PUT", path, Some(body)).await;
    let webhook = Receiver::start("127.0.0.1").await?;
    let fields = json!({ "address": MAILBOX,
        "smtp_server": mail.server.address.to_string(), "password": "open sesame" });
    let bearer = add_mailbox(&mail.cluster, &mail.owner, fields).await?;
    let text = "Hello {{visitor.name|there}}, this is #{{ticket.number}}.";
    let rule = json!({ "trigger": "visitor_opened", "actions": [{ "say": text }] });
    put("/v1/automations/acknowledge", rule).await?;
    put("/v1/canned/number", json!({ "text": text })).await?;
    put("/v1/webhooks/crm", json!({ "url": webhook.url(), "kinds": ["message"] })).await?;
    put(&format!("/v1/seats/{ann_id}"), json!({ "capacity": 10 })).await?;
    put("/v1/mail", json!({ "on": true, "missed_after_s": 2, "base_url": "https://chat.shop.example" })).await?;
    ensure!(mail.call_ok("GET", "/v1/mailboxes", None).await?["emails_missed_replies"] == false);
    ensure!(mail.call(&mail.owner, "PUT", "/v1/mail", Some(json!({ "mailbox": "sales" }))).await?.status == 422);
    put("/v1/mail", json!({ "mailbox": "support" })).await?;
    put(ACCOUNT, json!({ "display_name": "Support" })).await?;
    ensure!(put("/v1/mail", json!({ "sender": "The shop" })).await?["mailbox"] == "support");
    ensure!(mail.call_ok("GET", "/v1/mailboxes", None).await?["emails_missed_replies"] == true);
    let tested = mail.call_ok("POST", "/v1/mail/test", Some(json!({ "to": "olga@example.org" }))).await?;
    ensure!(tested["sent"] == true, "{tested}");

    let session = session_of(&mail, &bearer, &email("ada@example.org", 1, "Where is my parcel?")).await?;
    let canned = async || {
        let filled = mail.call_ok("GET", &format!("/v1/conversations/{session}/canned/number"), None).await.ok()?;
        (filled["text"] == "Hello Ada, this is #1.").then_some(())
    };
    wait::until("the canned reply has the number", DEFAULT_TIMEOUT, canned).await?;
    let first = wait::until("the webhook gets the email", DEFAULT_TIMEOUT, async || webhook.deliveries().pop()).await?;
    ensure!(first.body["ticket_number"] == 1, "{}", first.text);

    for _ in 0..4 {
        let (chat, _, visitor) = mail.unverified_visitor("bea@example.org").await?;
        drop(visitor);
        mail.ann.client.send(chat, "Your order has left").await?;
    }
    let emails_to = |to: &str| Vec::from_iter(mail.server.accepted().into_iter().filter(|email| email.to == [to]));
    let is_limited = async || {
        let queue = mail.call_ok("GET", "/v1/mail/queue", None).await.ok()?.to_string();
        (queue.contains("too many automatic emails") && emails_to("bea@example.org").len() == 3).then_some(())
    };
    wait::until("three confirmations are sent, and one is refused", EMAIL_TIMEOUT, is_limited).await?;
    ensure!(emails_to("bea@example.org").iter().all(|email| email.from == MAILBOX));

    let sent = wait::until("the email is acknowledged", EMAIL_TIMEOUT, async || emails_to("ada@example.org").pop());
    let sent = parse_email(&sent.await?)?;
    ensure!(sent.text.contains("Hello there, this is #1.") && sent.subject == "The shop", "{sent:?}");
    Ok(())
}
