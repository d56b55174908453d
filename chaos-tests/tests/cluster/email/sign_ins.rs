//! Tests the emails of a visitor who then signs in, or whom an agent merges into another customer.

use super::chat_bounces::{answer_and_resolve, wait_until_returned};
use super::replies::deliver;
use super::reply_limits::last_reply_to;
use super::*;
use crate::desk::visitors::signed_token;
use harness::http::Connection;

const REPLY: &str = "your order has left";

/// Signs the visitor with this token in, and returns their verified session and its open page.
pub(super) async fn sign_in(
    mail: &MailSite,
    token: &str,
    user: &str,
    email: Option<&str>,
) -> anyhow::Result<(SessionId, Person)> {
    let mut claims = json!({ "sub": user, "jti": user });
    if let Some(email) = email {
        claims["email"] = email.into();
    }
    let body = json!({ "identity": { "token": signed_token(&mail.key, claims) }, "was": token });
    let new = call_ok(&mail.cluster, "", "POST", &format!("/v1/sites/{SITE}/visitors"), Some(body)).await?;
    let text = |name: &str| new[name].as_str().context("a field is missing");
    let me = Party::Visitor(text("visitor")?.parse()?);
    let page = Person::start(Config::new(mail.cluster.clients_from(0), text("token")?.to_owned(), me));
    Ok((text("session")?.parse()?, page))
}

pub(super) fn link_in<'a>(text: &'a str, route: &str) -> anyhow::Result<&'a str> {
    let at = text.find(route).with_context(|| format!("no link to {route} in {text}"))?;
    text[at..].split_whitespace().next().context("no URL")
}

/// Answers the last email that the site sent.
async fn answer_by_email(mail: &MailSite, from: &str, text: &str) -> anyhow::Result<Answer> {
    let key = create_key(&mail.cluster.node(1).client, &mail.owner, text, &["mail:receive"]).await?;
    let reply_to = last_reply_to(mail).context("no reply address")?;
    let answer = format!("From: {from}\r\nTo: {reply_to}\r\nMessage-ID: <{text}@example.org>\r\n\r\n{text}\r\n");
    deliver(mail, &format!("Bearer {key}"), &answer).await
}

pub(super) async fn merge(mail: &MailSite, session: SessionId, into: SessionId) -> anyhow::Result<()> {
    let body = json!({ "into": into.to_string() });
    mail.call_ok("POST", &format!("/v1/customers/{session}/merge"), Some(body)).await.map(drop)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn unread_reply_goes_to_the_address_that_was_given_before_a_sign_in() -> anyhow::Result<()> {
    let mail = MailSite::with_nodes(1).await?;
    // The site vouches for Zoë's address, and signs none for Noa. Ben signs in on the computer on which Mia has asked.
    for (given, user, signed) in [
        ("Zoe@example.org", "zoe", Some("zoe@example.org")),
        ("noa@example.org", "noa", None),
        ("mia@example.org", "ben", Some("ben@example.org")),
    ] {
        let (_, token) = answer_and_resolve(&mail, given).await?;
        sign_in(&mail, &token, user, signed).await?;
    }
    let emails = mail.wait_for_emails("zoe@example.org", 1).await?;
    ensure!(emails[0].text.contains(REPLY), "{emails:?}");
    for address in ["noa@example.org", "mia@example.org"] {
        let text = mail.wait_for_emails(address, 1).await?.remove(0).text;
        let path = link_in(&text, "/v1/confirm/")?;
        ensure!(!text.contains(REPLY) && mail.call("", "POST", path, None).await?.status == 200, "{text}");
        let emails = mail.wait_for_emails(address, 2).await?;
        ensure!(emails.iter().any(|email| email.text.contains(REPLY)), "{emails:?}");
    }
    ensure!(mail.accepted_for("ben@example.org")?.is_empty());
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn sign_in_with_the_same_address_confirms_it_and_continues_by_email() -> anyhow::Result<()> {
    let mail = MailSite::with_nodes(1).await?;
    let (_, token) = answer_and_resolve(&mail, "zoe@example.org").await?;
    mail.wait_for_emails("zoe@example.org", 1).await?;
    let (session, _) = sign_in(&mail, &token, "zoe", Some("zoe@example.org")).await?;
    let emails = mail.wait_for_emails("zoe@example.org", 2).await?;
    ensure!(emails.iter().any(|email| email.text.contains(REPLY)), "{emails:?}");

    let stored = json_of(&answer_by_email(&mail, "zoe@example.org", "when").await?)?;
    ensure!(stored["session"] == session.to_string(), "{stored}");
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn reply_that_is_read_after_a_sign_in_is_not_emailed_and_a_rejected_one_returns() -> anyhow::Result<()> {
    let mail = MailSite::with_nodes(1).await?;
    let (anonymous, token, _page) = mail.unverified_visitor("zoe@example.org").await?;
    mail.ann.client.send(anonymous, REPLY).await?;
    let (session, page) = sign_in(&mail, &token, "zoe", Some("zoe@example.org")).await?;
    mail.ann.wait("the chat continues", |received| received.assignee(session)).await?;
    page.client.cursor(session, Some(1_000), Some(1_000)).await?;
    drop(page);

    mail.server.decide(|_, _| Verdict::Reply("550 5.1.1 no such mailbox"));
    let (_, token) = answer_and_resolve(&mail, "mia@hmoe.example").await?;
    let (session, _) = sign_in(&mail, &token, "mia", None).await?;
    wait_until_returned(&mail, session, "mia@hmoe.example").await?;
    let queue = mail.call_ok("GET", "/v1/mail/queue", None).await?.to_string();
    ensure!(!queue.contains(&anonymous.to_string()) && mail.accepted_for("zoe@example.org")?.is_empty(), "{queue}");
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn offline_message_is_emailed_after_a_sign_in() -> anyhow::Result<()> {
    let mail = MailSite::with_nodes(1).await?;
    mail.close_for_the_day().await?;
    let (new, visitor) = Person::visitor(&mail.cluster, 0).await?;
    visitor.client.send(new.session, "are you there?").await?;
    sign_in(&mail, &new.token, "zoe", None).await?;
    let emails = mail.wait_for_emails("desk@shop.example", 1).await?;
    ensure!(emails[0].text.contains("are you there?"), "{emails:?}");
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn links_and_answers_work_after_a_merge() -> anyhow::Result<()> {
    let mail = MailSite::with_nodes(1).await?;
    let (session, _) = answer_and_resolve(&mail, "mia@example.org").await?;
    let text = mail.wait_for_emails("mia@example.org", 1).await?.remove(0).text;
    // This page cannot show the merged chat, so it does not delay the email.
    let (other, token, _page) = mail.unverified_visitor("mia@work.example").await?;
    merge(&mail, session, other).await?;
    mail.call("", "POST", link_in(&text, "/v1/confirm/")?, None).await?;
    let emails = mail.wait_for_emails("mia@example.org", 2).await?;
    let email = emails.iter().find(|email| email.text.contains(REPLY)).context("the reply was not sent")?;
    ensure!(mail.call("", "POST", link_in(&email.text, "/v1/unsubscribe/")?, None).await?.status == 200);

    // A merge only links, so the answer continues the chat that it is about.
    sign_in(&mail, &token, "mia", Some("mia@work.example")).await?;
    let stored = json_of(&answer_by_email(&mail, "mia@example.org", "when").await?)?;
    ensure!(stored["session"] == session.to_string(), "{stored}");
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn answer_from_a_replaced_address_reaches_agents_as_unread() -> anyhow::Result<()> {
    let mail = MailSite::with_nodes(1).await?;
    let (session, _, page) = mail.verified_visitor().await?;
    drop(page);
    mail.call_ok("POST", &format!("/v1/conversations/{session}/transcript/mail"), Some(json!({}))).await?;
    mail.wait_for_emails("zoe@example.org", 1).await?;
    mail.call_ok("PUT", &format!("/v1/customers/{session}"), Some(json!({ "email": "zoe@new.example" }))).await?;
    ensure!(answer_by_email(&mail, "zoe@example.org", "late-answer").await?.status == 403);
    let inbox = mail.call_ok("GET", "/v1/inbox", None).await?.to_string();
    ensure!(inbox.contains(r#""text":"late-answer""#), "{inbox}");
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn only_the_corrected_address_can_be_confirmed_after_a_typing_mistake() -> anyhow::Result<()> {
    let mail = MailSite::with_nodes(1).await?;
    let (session, token, page) = mail.unverified_visitor("mia@hmoe.example").await?;
    drop(page);
    mail.ann.client.send(session, REPLY).await?;
    let text = mail.wait_for_emails("mia@hmoe.example", 1).await?.remove(0).text;
    let customer = mail.call_ok("GET", &format!("/v1/customers/{session}"), None).await?;
    let me = Party::Visitor(customer["visitor"].as_str().context("no visitor")?.parse()?);
    let page = Person::start(Config::new(mail.cluster.clients_from(0), token, me));
    mail.report_facts(&page, session, &[("email", "mia@home.example")]).await?;
    let link = link_in(&text, "/v1/confirm/")?;
    ensure!(mail.call("", "POST", link, None).await?.status == 404);
    let headers = [("accept", "text/html"), ("accept-language", "zh-CN")];
    let shown = Connection::open(&mail.cluster.node(1).client).await?.request("POST", link, &headers, &[]).await?;
    ensure!(shown.status == 404 && shown.text().contains("<p>此链接已失效"), "{}", shown.text());

    // The request needs neither another reply nor a closed page.
    link_in(&mail.wait_for_emails("mia@home.example", 1).await?[0].text, "/v1/confirm/").map(drop)
}
