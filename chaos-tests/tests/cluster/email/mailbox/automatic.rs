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

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn mailbox_alone_sends_invitations_and_takes_answers_to_a_chat() -> anyhow::Result<()> {
    let cluster = Cluster::start_with(1, &LOOPBACK).await?;
    let (_, owner) = add_account(&cluster, SITE, "olga", "owner").await?;
    let (_, admin) = add_account(&cluster, SITE, "adam", "admin").await?;
    add_account(&cluster, SITE, "ann", "agent").await?;
    let (_, ann) = Person::agent(&cluster, "ann", PASSWORD, 1).await?;
    let mail = MailSite { cluster, server: SmtpServer::start().await?, owner, ann, key: Vec::new() };
    let fields = json!({ "address": MAILBOX,
        "smtp_server": mail.server.address.to_string(), "password": "open sesame" });
    let bearer = add_mailbox(&mail.cluster, &mail.owner, fields).await?;
    let settings = json!({ "missed_after_s": 2, "base_url": "https://chat.shop.example" });
    let shown = mail.call_ok("PUT", "/v1/mail", Some(settings)).await?;
    ensure!(shown["on"] == true && shown["mailbox"] == "support" && shown["built_in"].is_null(), "{shown}");

    mail.set_email(&mail.owner, "adam", "adam@shop.example").await?;
    let send_link = async || mail.call_ok("POST", "/v1/agents/adam/link/mail", Some(json!({}))).await;
    ensure!(send_link().await?["not_emailed"].is_null());
    let email_to = async |to: &str| {
        wait::until("the email arrives", EMAIL_TIMEOUT, async || mail.accepted_from(MAILBOX, to).ok()?.pop()).await
    };
    let sent = email_to("adam@shop.example").await?;
    ensure!(sent.subject.contains("Set a new password"), "{sent:?}");
    let link = sent.text.lines().find_map(|line| line.strip_prefix("https://chat.shop.example/console/?site=demo#"));
    let link = link.context("no link")?;
    let thanks = format!("From: adam@shop.example\r\nTo: {MAILBOX}\r\n\r\nIs {link} right?\r\n");
    let ticket = session_of(&mail, &bearer, &thanks).await?;
    let events = mail.call_ok("GET", &format!("/v1/conversations/{ticket}/events"), None).await?.to_string();
    ensure!(events.contains("right?") && !events.contains(link), "{events}");

    let (chat, _, visitor) = mail.unverified_visitor("").await?;
    drop(visitor);
    mail.call_ok("PUT", &format!("/v1/customers/{chat}"), Some(json!({ "email": "bea@example.org" }))).await?;
    mail.ann.client.send(chat, "Your order has left").await?;
    mail.call_ok("POST", &format!("/v1/conversations/{chat}/close"), Some(json!({}))).await?;
    let missed = email_to("bea@example.org").await?.id;
    let answer = async |id: u32, headers: &str| {
        let cites = format!("Message-ID: <{id}@example.org>\r\nReferences: <{missed}>{headers}");
        session_of(&mail, &bearer, &format!("From: bea@example.org\r\nTo: {MAILBOX}\r\n{cites}\r\n\r\nAnswer {id}"))
            .await
    };
    ensure!(answer(1, "").await?.to_string() == chat.to_string());
    let view = mail.call_ok("GET", &format!("/v1/conversations/{chat}"), None).await?;
    ensure!(view["conversation"] == 1, "the resolved chat did not continue: {view}");
    let ticket = answer(2, "\r\nCc: noa@example.org").await?.to_string();
    ensure!(ticket != chat.to_string() && answer(3, " <2@example.org>").await?.to_string() == ticket);
    wait::until("the chat lists the ticket", DEFAULT_TIMEOUT, async || {
        let page = mail.call_ok("GET", &format!("/v1/tickets?sessions={chat}"), None).await.ok()?;
        page.to_string().contains(&ticket).then_some(())
    })
    .await?;

    // The admin could read what the mailbox sends from now on.
    let password = json!({ "fields": { "password": "open sesame" } });
    call_ok(&mail.cluster, &admin, "PUT", ACCOUNT, Some(password)).await?;
    let refused = send_link().await?;
    ensure!(refused["not_emailed"].is_string() && refused["link"].is_string(), "{refused}");
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn silent_server_ends_an_invitation_with_its_link_and_shows_on_the_mailbox() -> anyhow::Result<()> {
    let cluster = Cluster::start_with(1, &LOOPBACK).await?;
    let (_, owner) = add_account(&cluster, SITE, "olga", "owner").await?;
    add_account(&cluster, SITE, "ann", "agent").await?;
    let (_, ann) = Person::agent(&cluster, "ann", PASSWORD, 1).await?;
    let mail = MailSite { cluster, server: SmtpServer::start().await?, owner, ann, key: Vec::new() };
    let silent = std::net::TcpListener::bind("127.0.0.1:0")?;
    let fields =
        json!({ "address": MAILBOX, "smtp_server": silent.local_addr()?.to_string(), "password": "open sesame" });
    add_mailbox(&mail.cluster, &mail.owner, fields).await?;
    mail.call_ok("PUT", "/v1/mail", Some(json!({ "base_url": "https://chat.shop.example" }))).await?;
    mail.set_email(&mail.owner, "ann", "ann@shop.example").await?;
    let late = mail.call_ok("POST", "/v1/agents/ann/link/mail", Some(json!({}))).await?;
    ensure!(late["not_emailed"].to_string().contains("within 8 seconds") && late["link"].is_string(), "{late}");
    wait::until("the mailbox shows the failure", DEFAULT_TIMEOUT, async || {
        let accounts = mail.call_ok("GET", "/v1/channel-accounts", None).await.ok()?;
        accounts.to_string().contains("within 8 seconds").then_some(())
    })
    .await?;
    Ok(())
}
