//! Tests that a chat returns to its agent when the email with their reply is rejected or bounces.

use super::replies::deliver;
use super::*;
use crate::email::inbound_mail::add_mailbox;

const SENDER: &str = "chat@everdesk.example";

/// Ann answers a visitor who has left, and resolves the chat. Returns the session and the visitor's token.
pub(super) async fn answer_and_resolve(mail: &MailSite, address: &str) -> anyhow::Result<(SessionId, String)> {
    let (session, token, page) = mail.unverified_visitor(address).await?;
    drop(page);
    mail.ann.client.send(session, "your order has left").await?;
    mail.call_ok("POST", &format!("/v1/conversations/{session}/close"), Some(json!({}))).await?;
    Ok((session, token))
}

pub(super) async fn wait_until_returned(mail: &MailSite, session: SessionId, address: &str) -> anyhow::Result<()> {
    wait::until("the chat is marked and owed an answer", EMAIL_TIMEOUT, async || {
        let page = mail.call_ok("GET", &format!("/v1/tickets?sessions={session}"), None).await.ok()?;
        (page["tickets"][0]["undelivered"] == address && page["tickets"][0]["turn"] == "owed").then_some(())
    })
    .await
}

fn bounce_of(email: &Email) -> String {
    format!(
        "From: MAILER-DAEMON@mx.example\r\nTo: {SENDER}\r\nSubject: failure notice\r\n\r\n\
         <{}>: 550 5.1.1 User unknown\r\n\r\nMessage-ID: <{}>\r\nTo: {0}\r\n",
        email.to[0], email.id
    )
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn rejected_email_returns_its_chat_and_goes_to_the_corrected_address() -> anyhow::Result<()> {
    let mail = MailSite::with_nodes(1).await?;
    mail.server.decide(|_, _| Verdict::Reply("550 5.1.1 no such mailbox"));
    let (session, token) = answer_and_resolve(&mail, "mia@hmoe.example").await?;
    wait_until_returned(&mail, session, "mia@hmoe.example").await?;
    let events = mail.call_ok("GET", &format!("/v1/conversations/{session}/events"), None).await?.to_string();
    ensure!(events.contains("no such mailbox"), "{events}");
    let transcript = mail.call(&token, "GET", "/v1/visitors/transcript", None).await?.text();
    ensure!(!transcript.contains("no such mailbox"), "{transcript}");

    mail.server.decide(|_, _| Verdict::Accept);
    mail.call_ok("PUT", &format!("/v1/customers/{session}"), Some(json!({ "email": "mia@home.example" }))).await?;
    let emails = mail.wait_for_emails("mia@home.example", 1).await?;
    ensure!(emails[0].text.contains("your order has left"), "{emails:?}");
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn bounce_returns_its_chat_with_and_without_a_mailbox() -> anyhow::Result<()> {
    let mail = MailSite::with_nodes(1).await?;
    let key = create_key(&mail.cluster.node(1).client, &mail.owner, "bounces", &["mail:receive"]).await?;
    for address in ["mia@hmoe.example", "noa@wrok.example"] {
        let (session, _) = answer_and_resolve(&mail, address).await?;
        let sent = mail.wait_for_emails(address, 1).await?;
        let answer = json_of(&deliver(&mail, &format!("Bearer {key}"), &bounce_of(&sent[0])).await?)?;
        ensure!(answer["ignored"] == "this email is a bounce", "{answer}");
        wait_until_returned(&mail, session, address).await?;
        if address.starts_with("mia") {
            add_mailbox(&mail.cluster, &mail.owner, json!({ "address": SENDER })).await?;
        }
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn address_that_an_agent_adds_later_gets_the_unread_reply() -> anyhow::Result<()> {
    let mail = MailSite::with_nodes(1).await?;
    let (session, _) = answer_and_resolve(&mail, "").await?;
    let (marker, _) = answer_and_resolve(&mail, "marker@home.example").await?;
    mail.wait_for_emails("marker@home.example", 1).await?;
    // The first visitor has no address, and the second has only been asked to confirm theirs.
    for (session, address) in [(session, "mia@home.example"), (marker, "noa@home.example")] {
        mail.call_ok("PUT", &format!("/v1/customers/{session}"), Some(json!({ "email": address }))).await?;
        let emails = mail.wait_for_emails(address, 1).await?;
        ensure!(emails[0].text.contains("your order has left"), "{emails:?}");
    }
    Ok(())
}
