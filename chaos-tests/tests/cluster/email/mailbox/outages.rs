//! Tests that agents and operators learn of a mailbox that does not work.

use super::*;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn rejected_password_is_shown_to_agents_until_it_is_fixed() -> anyhow::Result<()> {
    let mail = MailSite::with_flags(1, &LOOPBACK).await?;
    let smtp = SmtpServer::start().await?;
    smtp.refuse(Some(("AUTH", "535 5.7.8 wrong password")));
    let fields = json!({ "address": MAILBOX, "smtp_server": smtp.address.to_string(),
        "password": "open sesame" });
    let bearer = add_mailbox(&mail.cluster, &mail.owner, fields).await?;
    let (_, agent) = add_account(&mail.cluster, SITE, "bob", "agent").await?;
    let scopes = ["conversations:read", "conversations:write"];
    let key = create_key(&mail.cluster.node(1).client, &mail.owner, "replies", &scopes).await?;
    let session = session_of(&mail, &bearer, &email("ada@example.org", 1, "Hello")).await?;
    let post = async |end: &str, body: Value| {
        call_ok(&mail.cluster, &key, "POST", &format!("/v1/conversations/{session}/{end}"), Some(body)).await
    };
    let mistake = post("emails", json!({ "text": "A mistake" })).await?;
    post("emails", json!({ "text": "It has left." })).await?;

    let sending = async || {
        let list = call_ok(&mail.cluster, &agent, "GET", "/v1/mailboxes", None).await.ok()?;
        list["mailboxes"][0]["outages"].get("sending").cloned()
    };
    let is_broken = async || sending().await.filter(|outage| outage["cause"] == "password");
    wait::until("an agent sees the outage", EMAIL_TIMEOUT, is_broken).await?;
    let is_named = async || {
        let status = mail.cluster.command(&["status"], "").await.ok()?;
        (status.starts_with("HEALTHY") && status.contains("cannot send")).then_some(status)
    };
    let status = wait::until("a healthy cluster names the mailbox", EMAIL_TIMEOUT, is_named).await?;
    ensure!(status.contains(&format!("{SITE}/support")), "{status}");
    post("events", json!({ "recall": { "of": mistake["seq"] } })).await?;

    smtp.refuse(None);
    mail.call_ok("PUT", ACCOUNT, Some(json!({ "fields": { "password": "new sesame" } }))).await?;
    let raw = String::from_utf8(first_email(&smtp).await?.text)?;
    ensure!(raw.contains("It has left.") && !raw.contains("A mistake"), "{raw}");
    wait::until("the outage ends", EMAIL_TIMEOUT, async || sending().await.filter(Value::is_null)).await?;
    Ok(())
}
