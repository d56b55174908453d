//! Tests composed emails on real nodes. They share one cluster, because each email waits 30 s.

use super::*;
use std::time::Instant;

const SLOW: &str = "slow@example.org";
const LOST: &str = "lost@example.org";

async fn open_thread(mail: &MailSite, bearer: &str, from: &str) -> anyhow::Result<SessionId> {
    let email = format!("From: {from}\r\nTo: {MAILBOX}\r\nSubject: Order 7\r\nMessage-ID: <1.{from}>\r\n\r\nHello\r\n");
    Ok(json_of(&deliver(mail, bearer, &email).await?)?["session"].as_str().context("no session")?.parse()?)
}

fn emails_to(mail: &MailSite, to: &str) -> Vec<Incoming> {
    mail.server.received().into_iter().filter(|email| email.to[0] == to).collect()
}

async fn wait_until_sent(mail: &MailSite, session: SessionId) -> anyhow::Result<String> {
    let path = format!("/v1/conversations/{session}/events");
    let read = async || {
        let events = mail.call_ok("GET", &path, None).await.ok()?.to_string();
        events.contains("platform_id").then_some(events)
    };
    wait::until("the reply is marked as sent", EMAIL_TIMEOUT, read).await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn second_brand_replies_under_its_own_name() -> anyhow::Result<()> {
    let mail = MailSite::with_flags(1, &LOOPBACK).await?;
    let fields = json!({ "address": MAILBOX, "sender_name": "Kayaks",
        "signature": "Regards\n{{site}}", "smtp_server": mail.server.address.to_string(), "password": "open sesame" });
    let bearer = add_mailbox(&mail.cluster, &mail.owner, fields).await?;
    let key = create_key(&mail.cluster.node(1).client, &mail.owner, "replies", &["conversations:write"]).await?;
    let path = format!("/v1/conversations/{}/emails", open_thread(&mail, &bearer, SLOW).await?);
    call_ok(&mail.cluster, &key, "POST", &path, Some(json!({ "text": "It has left." }))).await?;
    let sent = wait::until("the server has the email", EMAIL_TIMEOUT, async || emails_to(&mail, SLOW).pop()).await?;
    let raw = String::from_utf8_lossy(&sent.text).replace('"', "");
    ensure!(raw.contains("From: Kayaks <") && raw.contains("Regards\r\nKayaks"), "{raw}");
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn composed_email_handles_undo_a_refused_cc_and_leader_changes() -> anyhow::Result<()> {
    let mut mail = MailSite::with_flags(3, &LOOPBACK).await?;
    let fields = json!({ "address": MAILBOX, "signature": "Regards\n{{site}}",
        "smtp_server": mail.server.address.to_string(), "password": "open sesame" });
    let bearer = add_mailbox(&mail.cluster, &mail.owner, fields).await?;
    let key = create_key(
        &mail.cluster.node(1).client,
        &mail.owner,
        "replies",
        &["conversations:read", "conversations:write"],
    )
    .await?;
    let (slow, lost) = (open_thread(&mail, &bearer, SLOW).await?, open_thread(&mail, &bearer, LOST).await?);
    mail.server.decide(|email, _| match email.to[0] == SLOW {
        true => Verdict::AcceptLate(Duration::from_secs(7)),
        // The server has the email, but no leader can log that.
        false => Verdict::AcceptAndReset,
    });
    let path = |session: SessionId, end: &str| format!("/v1/conversations/{session}/{end}");
    let post = async |path: String, body: Value| call_ok(&mail.cluster, &key, "POST", &path, Some(body)).await;
    let mistake = post(path(slow, "emails"), json!({ "text": "A mistake", "subject": "Parcel blunder" })).await?;
    post(path(slow, "events"), json!({ "recall": { "of": mistake["seq"] } })).await?;
    let (cc, bcc) = (["no-such-user@example.org", "noa@example.org"], ["boss@example.org"]);
    let (text, subject) = ("It has left. <script>evil()</script>", "Parcel\r\nBcc: eve@example.org");
    post(path(slow, "emails"), json!({ "text": text, "subject": subject, "cc": cc, "bcc": bcc, "quote": true }))
        .await?;
    let listed = mail.call_ok("GET", &path(slow, "emails"), None).await?;
    let emails = listed["emails"].as_array().cloned().unwrap_or_default();
    ensure!(emails.iter().any(|email| email["bcc"][0]["address"] == bcc[0]), "{listed}");
    ensure!(emails.iter().all(|email| email["of"] != mistake["seq"]), "an undone email is listed: {listed}");
    let export = mail
        .call_ok("GET", &format!("/v1/customers/{slow}/export?notes=true&third_parties=true"), None)
        .await?
        .to_string();
    ensure!(export.contains(bcc[0]) && !export.contains("blunder"), "an undone email is exported: {export}");
    let search = async || {
        let found = mail.call_ok("GET", "/v1/search?q=parcel", None).await.ok()?.to_string();
        found.contains("boss").then_some(found)
    };
    let found = wait::until("the search finds the email", DEFAULT_TIMEOUT, search).await?;
    ensure!(!found.contains("blunder"), "an undone email is found: {found}");
    let started = post(path(lost, "emails"), json!({ "text": "We are sorry." })).await?;

    // Only a delivery that takes longer than a second holds a lease.
    wait::until("the server has the email", EMAIL_TIMEOUT, async || emails_to(&mail, SLOW).pop()).await?;
    let since = Instant::now();
    wait::until("the delivery is slow", EMAIL_TIMEOUT, async || (since.elapsed().as_secs() >= 2).then_some(())).await?;
    let shard = Target::Session(slow).shard(mail.cluster.overview().await?.data_shards().count() as u32).to_string();
    let to = format!("n{}", mail.leader(slow).await? % 3 + 1);
    let is_moved = async || mail.cluster.command(&["admin", "shards", "lead", &shard, "--to", &to], "").await.ok();
    wait::until("the shard has a new leader", DEFAULT_TIMEOUT, is_moved).await?;
    let events = wait_until_sent(&mail, slow).await?;
    ensure!(events.contains("no-such-user@example.org: 550"), "{events}");
    let sent = emails_to(&mail, SLOW);
    ensure!(sent.len() == 1 && sent[0].to == [SLOW, cc[1], bcc[0]], "{sent:?}");
    let raw = String::from_utf8_lossy(&sent[0].text);
    ensure!(raw.contains("Subject: Re: Parcel") && raw.contains("Regards\r\nThe shop"), "{raw}");
    ensure!(raw.contains("> Hello"), "the answered email is not quoted: {raw}");
    ensure!(!raw.contains("mistake") && !raw.contains("boss@") && !raw.contains("\nBcc:"), "{raw}");
    let html = MessageParser::default().parse(&sent[0].text).and_then(|email| Some(email.body_html(0)?.into_owned()));
    ensure!(html.is_some_and(|html| html.contains("It has left.") && !html.contains("<script")), "{raw}");

    wait::until("the server has the other email", EMAIL_TIMEOUT, async || emails_to(&mail, LOST).pop()).await?;
    let undo = Some(json!({ "recall": { "of": started["seq"] } }));
    let late = mail.call(&key, "POST", &path(lost, "events"), undo).await?;
    ensure!((400..500).contains(&late.status), "{}", late.text());
    let victim = mail.leader(lost).await?;
    mail.cluster.kill(victim);
    mail.server.decide(|_, _| Verdict::Accept);
    wait_until_sent(&mail, lost).await?;
    let copies = emails_to(&mail, LOST);
    let id = |email: &Incoming| Some(MessageParser::default().parse(&email.text)?.message_id()?.to_owned());
    let ids: BTreeSet<String> = copies.iter().filter_map(id).collect();
    ensure!(copies.len() > 1 && ids.len() == 1, "{} copies have the IDs {ids:?}", copies.len());
    Ok(())
}
