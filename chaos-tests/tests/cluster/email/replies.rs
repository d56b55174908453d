//! Tests of visitors who reply to emails, with a mail server that retries each reply until a node accepts it.

use super::*;
use crate::email::inbound_mail;
use everdesk_client::encryption::{KeyringApi, SigningKey, Suite, VisitorSession, site_key};

pub(super) async fn deliver(mail: &MailSite, authorization: &str, email: &str) -> anyhow::Result<Answer> {
    inbound_mail::deliver(&mail.cluster, authorization, email).await
}

/// Returns a reply with a file, as Gmail writes it.
fn reply_email(from: &str, to: &str, id: u32) -> String {
    let head = format!("From: Ada <{from}>\r\nTo: The shop <{to}>\r\nMessage-ID: <{id}@example.com>\r\n");
    let rest = [
        "Content-Type: multipart/mixed; boundary=\"x\"",
        "",
        "--x",
        "Content-Type: text/plain; charset=\"utf-8\"",
        "",
        "Thank you!",
        "",
        "On Mon, Nov 3, 2025 at 9:04 AM The shop <chat@everdesk.example> wrote:",
        "",
        "> your order has left",
        "--x",
        "Content-Type: text/plain; name=\"address.txt\"",
        "Content-Disposition: attachment; filename=\"address.txt\"",
        "",
        "12 Main Street",
        "--x--",
        "",
    ];
    head + &rest.join("\r\n")
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn email_reply_is_stored_once_despite_a_failover() -> anyhow::Result<()> {
    let mut mail = MailSite::start().await?;
    let key = create_key(&mail.cluster.node(1).client, &mail.owner, "replies", &["mail:receive"]).await?;
    let bearer = format!("Bearer {key}");
    let (session, _, visitor) = mail.visitor("ada@example.com").await?;
    drop(visitor);
    mail.ann.client.send(session, "your order has left").await?;
    mail.wait_for_emails("ada@example.com", 1).await?;
    let delivery =
        mail.server.accepted().into_iter().find(|delivery| delivery.to == ["ada@example.com"]).context("no email")?;
    let parsed = MessageParser::default().parse(&delivery.text).context("not a valid email")?;
    let to = parsed.reply_to().and_then(|to| to.first()?.address()).context("no Reply-To address")?;

    let email = reply_email("Ada@example.com", to, 1);
    let victim = mail.leader(session).await?;
    mail.cluster.kill(victim);
    let first = deliver(&mail, &bearer, &email).await?;
    ensure!(first.status == 200, "{}", first.text());
    mail.cluster.restart(&[victim]).await?;
    // A mail server that did not get the response delivers the email again.
    let again = json_of(&deliver(&mail, &bearer, &email).await?)?;
    ensure!(again["dup"] == true && again["seq"] == json_of(&first)?["seq"], "{again}");

    let history = mail.call_ok("GET", &format!("/v1/conversations/{session}/events"), None).await?;
    let events = history["events"].as_array().context("no events")?;
    let replies: Vec<String> = events.iter().map(Value::to_string).filter(|text| text.contains("Thank you")).collect();
    ensure!(replies.len() == 1, "{replies:?}");
    ensure!(replies[0].contains("\"Thank you!\"") && replies[0].contains("address.txt"), "{replies:?}");
    let cid = format!("trimmed-{}", again["seq"]);
    let trimmed: Vec<&Value> = events.iter().filter(|event| event["cid"] == cid.as_str()).collect();
    ensure!(trimmed.len() == 1 && trimmed[0].to_string().contains("On Mon, Nov 3"), "{history}");

    let auto_reply = reply_email("ada@example.com", to, 2).replacen(
        "Content-Type",
        "Auto-Submitted: auto-replied\r\nContent-Type",
        1,
    );
    let ignored = json_of(&deliver(&mail, &bearer, &auto_reply).await?)?;
    ensure!(ignored["seq"].is_null() && ignored["ignored"].is_string(), "{ignored}");
    let forged = deliver(&mail, &bearer, &reply_email("eve@example.com", to, 3)).await?;
    ensure!(forged.status == 403 && forged.text().contains("was not given to this sender"), "{}", forged.text());
    let noted = mail.call_ok("GET", &format!("/v1/conversations/{session}/events"), None).await?.to_string();
    ensure!(noted.contains("eve@example.com") && noted.contains("may be someone else"), "{noted}");
    mail.call_ok("PUT", &format!("/v1/conversations/{session}/block"), Some(json!({}))).await?;
    let blocked = deliver(&mail, &bearer, &reply_email("ada@example.com", to, 4)).await?;
    ensure!(blocked.status == 403 && blocked.text().contains("blocked"), "{}", blocked.text());

    inbound_mail::add_mailbox(&mail.cluster, &mail.owner, json!({ "address": inbound_mail::MAILBOX })).await?;
    let from_work = reply_email("ada@work.example", to, 5);
    let ticket = wait::until("the reply goes to the mailbox", Duration::from_secs(30), async || {
        let answer = deliver(&mail, &bearer, &from_work).await.ok().filter(|answer| answer.status == 200)?;
        json_of(&answer).ok()
    })
    .await?;
    ensure!(ticket["session"].as_str().is_some_and(|id| id != session.to_string()), "{ticket}");
    mail.ann.check()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn encrypted_conversation_links_to_the_chat_and_reports_a_reply() -> anyhow::Result<()> {
    let (mail, ada) = (MailSite::with_nodes(1).await?, "ada@example.com");
    let (addr, page) = (&mail.cluster.node(1).client, "https://chat.shop.example/chat/");
    let reply_addresses = || -> Vec<String> {
        let reply_to = |delivery: &Incoming| {
            let parsed = MessageParser::default().parse(&delivery.text)?;
            Some(parsed.reply_to()?.first()?.address()?.to_owned())
        };
        mail.server.accepted().iter().filter(|delivery| delivery.to == [ada]).filter_map(reply_to).collect()
    };
    let (session, token, visitor) = mail.visitor(ada).await?;
    drop(visitor);
    mail.ann.client.send(session, "your order has left").await?;
    mail.wait_for_emails(ada, 1).await?;
    let earlier = reply_addresses();

    let (keyring, signing) = (KeyringApi::new(addr, &mail.owner), SigningKey::generate(Suite::P256));
    keyring.add_key(&signing.next_site_key(&keyring.get().await?)?).await?;
    keyring.enable(true).await?;
    let mut keys = VisitorSession::new(session, &signing.fingerprint());
    keys.start_conversation(&site_key(addr, SITE).await?)?;
    let view = mail.call_ok("GET", &format!("/v1/conversations/{session}"), None).await?;
    let me = Party::Visitor(view["visitor"].as_str().context("no visitor")?.parse()?);
    let visitor = Person::start(Config::new(mail.cluster.clients_from(0), token, me));
    visitor.client.send_content(session, keys.encrypt(&"hello".into())?).await?;
    mail.report_facts(&visitor, session, &[("page", page)]).await?;
    drop(visitor);
    // A node cannot tell whose key made the ciphertext.
    mail.ann.client.send_content(session, keys.encrypt(&"reply".into())?).await?;
    let emails = mail.wait_for_emails(ada, 2).await?;
    let locked = emails.iter().find(|email| email.text.contains('🔒')).context("no email about the encrypted reply")?;
    ensure!(locked.text.contains(page) && !locked.text.contains("Reply to this email"), "{locked:?}");
    ensure!(reply_addresses() == earlier, "the email has a Reply-To address");

    let bearer = format!("Bearer {}", create_key(addr, &mail.owner, "mail", &["mail:receive"]).await?);
    let reply = reply_email(ada, earlier.first().context("no Reply-To address")?, 1);
    ensure!(deliver(&mail, &bearer, &reply).await?.status == 422);
    let stored = mail.call_ok("GET", &format!("/v1/conversations/{session}/events"), None).await?.to_string();
    ensure!(stored.contains("An email reply was refused.") && !stored.contains("Thank you"), "{stored}");
    Ok(())
}
