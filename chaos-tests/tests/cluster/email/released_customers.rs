//! Records and tests release 0.5.0's customers, with every origin of an address, every kind of link and merge, and
//! emails in every state. The node was killed, so its last commands are only in its log.
//! Invariant: the node's clock continues from the kill, so that no link, login or email has expired.

use super::chat_bounces::{answer_and_resolve, wait_until_returned};
use super::inbound_mail::{MAILBOX, add_mailbox, deliver};
use super::reply_limits::last_reply_to;
use super::sign_ins::{link_in, merge, sign_in};
use super::*;
use crate::desk::visitors::signed_token;
use crate::released::{self, Recorded, Request, record};
use harness::lab::clock::NodeClock;
use serde::{Deserialize, Serialize};
use std::path::Path;

const FOLDER: &str = "customers";
const REPLY: &str = "your order has left";
/// The time between the kill and the next start.
const DOWNTIME_MS: i64 = 120_000;
/// The recipients whose reply was sealed, queued, and not yet found in the feed when the node was killed.
const WAITING: [&str; 3] = ["sealed@example.org", "queued@example.org", "unscanned@example.org"];
const UNCONFIRMED: &str = "unconfirmed@example.org";
const CONFIRMED: &str = "confirmed@example.org";
const FAILED: &str = "failed@example.org";
const UNSUBSCRIBED: &str = "unsubscribed@example.org";

/// What the recipients of the release's emails have.
#[derive(Default, Serialize, Deserialize)]
struct Sent {
    killed_ms: i64,
    mail_key: String,
    /// The link that `UNCONFIRMED` has not opened yet.
    confirm_link: String,
    /// The session of `CONFIRMED`, and the link and reply address in their email.
    session: String,
    unsubscribe_link: String,
    reply_to: String,
    /// The Message-ID of the sealed email, which the mail server had deferred.
    sealed_id: String,
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn fifth_release_customers_and_waiting_emails_survive_a_kill() -> anyhow::Result<()> {
    let folder = released::released(6).join(FOLDER);
    let sent: Sent = released::read(&folder, "sent.json")?;
    let mut answers: Vec<Recorded> = released::read(&folder, "answers.json")?;
    released::links::add_merged_chats(&mut answers)?;
    let (cluster, server) = open(&folder, &sent).await?;
    released::compare(&cluster, &answers).await?;
    released::finalize(&cluster).await?;
    let separated = released::links::after_finalization(&answers);
    released::compare(&cluster, &separated).await.context("after the upgrade was finalized")?;

    ensure!(call_any(&cluster, "", "POST", &sent.confirm_link, None).await?.status == 200);
    let owner = http::login(&cluster.node(1).client, SITE, "olga", PASSWORD).await?.token;
    retry_failed_email(&cluster, &owner).await?;
    Box::pin(reply_to_unsubscribed(&cluster, &owner)).await?;
    let mut expected = [&WAITING[..], &[UNCONFIRMED, FAILED]].concat();
    expected.sort_unstable();
    let have_arrived = async || Some(server.accepted()).filter(|all| all.len() >= expected.len());
    wait::until("the waiting emails arrive", EMAIL_TIMEOUT, have_arrived).await?;
    let answer = format!("From: {CONFIRMED}\r\nTo: {}\r\n\r\nThank you\r\n", sent.reply_to);
    let stored = json_of(&deliver(&cluster, &sent.mail_key, &answer).await?)?;
    ensure!(stored["session"] == sent.session, "{stored}");
    ensure!(call_any(&cluster, "", "POST", &sent.unsubscribe_link, None).await?.status == 200);

    let mut emails = server.accepted().iter().map(parse_email).collect::<anyhow::Result<Vec<_>>>()?;
    emails.sort_by_key(|email| email.to.clone());
    ensure!(emails.iter().flat_map(|email| &email.to).eq(&expected), "{emails:?}");
    // The failed email was a confirmation request.
    ensure!(emails.iter().all(|email| email.text.contains(REPLY) == (email.to != [FAILED])), "{emails:?}");
    ensure!(emails.iter().any(|email| email.id == sent.sealed_id), "{emails:?}");
    let schedule = admin_call(&cluster, "GET", "/admin/v1/backups/schedule", &Value::Null).await?;
    ensure!(schedule["schedule"]["keep"] == 2, "{schedule}");
    Ok(())
}

async fn retry_failed_email(cluster: &Cluster, owner: &str) -> anyhow::Result<()> {
    let queue = call_ok(cluster, owner, "GET", "/v1/mail/queue", None).await?;
    let failed = queue["emails"].as_array().into_iter().flatten().find(|email| email["state"] == "dead");
    let failed = failed.with_context(|| format!("the failed email is not listed: {queue}"))?;
    let path = format!("/v1/mail/queue/{}/{}/retry", session_of(failed)?, failed["number"]);
    call_ok(cluster, owner, "POST", &path, None).await.map(drop)
}

/// Replies in a new chat with the address that has unsubscribed, and waits until the reply shows that.
async fn reply_to_unsubscribed(cluster: &Cluster, owner: &str) -> anyhow::Result<()> {
    call_ok(cluster, owner, "PUT", "/v1/mail", Some(json!({ "missed_after_s": 2 }))).await?;
    let key = create_key(&cluster.node(1).client, owner, "replies", &["conversations:write"]).await?;
    let (new, visitor) = Person::visitor(cluster, 0).await?;
    let session = new.session;
    visitor.client.send(session, "hello").await?;
    drop(visitor);
    call_ok(cluster, &key, "PUT", &format!("/v1/customers/{session}"), Some(json!({ "email": UNSUBSCRIBED }))).await?;
    let events = format!("/v1/conversations/{session}/events");
    let olga = http::login(&cluster.node(1).client, SITE, "olga", PASSWORD).await?.agent;
    let to_olga = json!({ "agent": olga.to_string(), "force": true });
    let transfer = format!("/v1/conversations/{session}/transfer");
    // The desk may assign the chat at the same time.
    let mut refusal = String::new();
    let is_moved = async || {
        let moved = call_ok(cluster, owner, "POST", &transfer, Some(to_olga.clone())).await;
        moved.inspect_err(|error| refusal = error.to_string()).ok()
    };
    let moved = wait::until("the owner has the chat", DEFAULT_TIMEOUT, is_moved).await;
    moved.context(refusal)?;
    call_ok(cluster, owner, "POST", &events, Some(json!({ "text": REPLY }))).await?;
    let is_withheld = async || {
        let page = call_ok(cluster, owner, "GET", &events, None).await.ok()?;
        page.to_string().contains(r#""reason":"unsubscribed""#).then_some(())
    };
    wait::until("the reply is withheld", EMAIL_TIMEOUT, is_withheld).await?;
    Ok(())
}

/// Starts a node on the recorded data, with a new mail server.
async fn open(folder: &Path, sent: &Sent) -> anyhow::Result<(Cluster, SmtpServer)> {
    let server = SmtpServer::start().await?;
    let mut cluster = released::unpack_cluster(folder)?;
    cluster.args.extend(mail_flags(&server));
    let offset_ms = sent.killed_ms + DOWNTIME_MS - now_ms()?;
    cluster.prefix = NodeClock::new(cluster.dir(), "1", offset_ms)?.vars().prefix();
    Ok((released::run(cluster).await?, server))
}

fn now_ms() -> anyhow::Result<i64> {
    Ok(cluster::shard::now_ms().try_into()?)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "records a release with its own binary"]
async fn record_release_customers() -> anyhow::Result<()> {
    let out = record::out_directory()?.join(FOLDER);
    let mut mail = MailSite::with_flags(1, &["--shards", "2"]).await?;
    let fields = json!({ "address": MAILBOX });
    let mut sent = Sent { mail_key: add_mailbox(&mail.cluster, &mail.owner, fields).await?, ..Sent::default() };
    let mut sessions = Box::pin(addresses(&mail)).await?;
    sessions.extend(Box::pin(links(&mail, &sent.mail_key)).await?);
    sessions.extend(Box::pin(merges(&mail)).await?);
    let unsubscribed = Box::pin(earlier_emails(&mail, &mut sent)).await?;
    Box::pin(site_without_missed_replies(&mail)).await?;
    let backups = mail.cluster.dir().join("schedule").display().to_string();
    mail.cluster.command(&["backup", "schedule", &backups, "--every", "24h", "--keep", "2"], "").await?;

    // The restart writes the rows of everything above.
    mail.cluster.process(1).context("not running")?.terminate(DEFAULT_TIMEOUT).await?;
    mail.cluster.run(1).await?;
    Box::pin(waiting_emails(&mail, unsubscribed, &mut sent)).await?;
    mail.cluster.kill(1);
    sent.killed_ms = now_ms()?;
    record::pack(&mail.cluster, &out, &[])?;
    std::fs::write(out.join("sent.json"), serde_json::to_string_pretty(&sent)? + "\n")?;

    let (opened, _server) = open(&out, &sent).await?;
    let mut answers = Vec::new();
    for session in sessions {
        let paths = format!("customers/{session} customers/{session}/profile conversations/{session}/events");
        for request in Request::each(&mail.owner, "/v1/", &paths) {
            let answer = record::complete_response(&opened, &request).await?;
            answers.push(Recorded { request, answer, restored: None, until_ms: None });
        }
    }
    record::write_answers(&out, &answers)
}

async fn close(mail: &MailSite, session: SessionId) -> anyhow::Result<SessionId> {
    mail.call_ok("POST", &format!("/v1/conversations/{session}/close"), Some(json!({}))).await?;
    Ok(session)
}

/// A closed chat whose visitor has typed these facts. Also returns their token.
async fn chat(mail: &MailSite, facts: &[(&str, &str)]) -> anyhow::Result<(SessionId, String)> {
    let (new, visitor) = Person::visitor(&mail.cluster, 0).await?;
    mail.report_facts(&visitor, new.session, facts).await?;
    visitor.client.send(new.session, "hello").await?;
    Ok((close(mail, new.session).await?, new.token))
}

/// A user whose token has these claims.
async fn user(mail: &MailSite, claims: Value) -> anyhow::Result<SessionId> {
    let body = json!({ "identity": { "token": signed_token(&mail.key, claims) } });
    session_of(&call_ok(&mail.cluster, "", "POST", &format!("/v1/sites/{SITE}/visitors"), Some(body)).await?)
}

/// A closed chat whose customer gets these details from the owner of `token`.
async fn edited(mail: &MailSite, token: &str, details: Value) -> anyhow::Result<SessionId> {
    let (session, _) = chat(mail, &[]).await?;
    call_ok(&mail.cluster, token, "PUT", &format!("/v1/customers/{session}"), Some(details)).await?;
    Ok(session)
}

fn session_of(response: &Value) -> anyhow::Result<SessionId> {
    Ok(response["session"].as_str().with_context(|| format!("no session: {response}"))?.parse()?)
}

/// Addresses that were typed, signed with and without `email_verified`, and entered by an agent and through the API.
async fn addresses(mail: &MailSite) -> anyhow::Result<Vec<SessionId>> {
    let key = create_key(&mail.cluster.node(1).client, &mail.owner, "crm", &["conversations:write"]).await?;
    let mut sessions = vec![
        chat(mail, &[("name", "Fay"), ("email", "typed@example.org")]).await?.0,
        user(mail, json!({ "sub": "u1", "jti": "1", "email": "verified@example.org", "email_verified": true })).await?,
        user(mail, json!({ "sub": "u2", "jti": "2", "email": "signed@example.org" })).await?,
        edited(mail, &mail.owner, json!({ "email": "agent@example.org" })).await?,
        edited(mail, &key, json!({ "email": "api@example.org" })).await?,
    ];
    // These two match by their phone number alone.
    for address in ["mary@corp.example", "tom@corp.example"] {
        let customer = json!({ "email": address, "phone": "+14155550100" });
        sessions.push(session_of(&call_ok(&mail.cluster, &key, "POST", "/v1/customers", Some(customer)).await?)?);
    }
    Ok(sessions)
}

/// Senders who match a verified and an unverified token, a stranger's linked ticket, and a supervisor's link.
async fn links(mail: &MailSite, mail_key: &str) -> anyhow::Result<Vec<SessionId>> {
    let mut sessions = Vec::new();
    for headers in [
        "From: verified@example.org\r\nMessage-ID: <1@example.org>",
        "From: signed@example.org\r\nMessage-ID: <2@example.org>",
        "From: stranger@example.org\r\nMessage-ID: <3@example.org>\r\nIn-Reply-To: <1@example.org>",
    ] {
        let email = format!("To: {MAILBOX}\r\nSubject: Door\r\n{headers}\r\n\r\nIt is broken\r\n");
        sessions.push(session_of(&json_of(&deliver(&mail.cluster, mail_key, &email).await?)?)?);
    }
    for session in sessions.iter().rev() {
        close(mail, *session).await?;
    }
    let (child, _) = chat(mail, &[("name", "Lin")]).await?;
    let parent = edited(mail, &mail.owner, json!({ "name": "Lin Wei" })).await?;
    mail.call_ok("PUT", &format!("/v1/customers/{child}/parent"), Some(json!({ "parent": parent }))).await?;
    sessions.extend([child, parent]);
    Ok(sessions)
}

/// A merge by signing in, and two by a supervisor. Of the copied details, one is replaced between those two.
async fn merges(mail: &MailSite) -> anyhow::Result<Vec<SessionId>> {
    let (anonymous, token) = chat(mail, &[("name", "Zoë"), ("email", "zoe@example.org")]).await?;
    let (user, _) = sign_in(mail, &token, "zoe", None).await?;
    let source = edited(mail, &mail.owner, json!({ "name": "Ada", "phone": "+12025550147" })).await?;
    let (middle, _) = chat(mail, &[("email", "ada@example.org")]).await?;
    let (target, _) = chat(mail, &[]).await?;
    let wait_for = async |session: SessionId, text: &str| {
        let path = format!("/v1/customers/{session}");
        let has_text = async || mail.call_ok("GET", &path, None).await.ok()?.to_string().contains(text).then_some(());
        wait::until("the details are copied", DEFAULT_TIMEOUT, has_text).await
    };
    merge(mail, source, middle).await?;
    wait_for(middle, "2025550147").await?;
    mail.call_ok("PUT", &format!("/v1/customers/{middle}"), Some(json!({ "phone": "+12025550148" }))).await?;
    merge(mail, middle, target).await?;
    wait_for(target, "2025550148").await?;
    Ok(vec![anonymous, user, source, middle, target])
}

/// Answers a visitor who has left, and confirms their address. Returns their session and the unsubscribe link.
async fn confirm(mail: &MailSite, address: &str) -> anyhow::Result<(SessionId, String)> {
    let (session, _) = answer_and_resolve(mail, address).await?;
    let request = mail.wait_for_emails(address, 1).await?.remove(0).text;
    mail.call("", "POST", link_in(&request, "/v1/confirm/")?, None).await?;
    let emails = mail.wait_for_emails(address, 2).await?;
    let email = emails.iter().find(|email| email.text.contains(REPLY)).context("the reply was not sent")?;
    Ok((session, link_in(&email.text, "/v1/unsubscribe/")?.to_owned()))
}

/// A confirmed address, an unconfirmed one, a failed email and an unsubscription, whose session is returned.
async fn earlier_emails(mail: &MailSite, sent: &mut Sent) -> anyhow::Result<SessionId> {
    let (session, link) = confirm(mail, CONFIRMED).await?;
    sent.session = session.to_string();
    sent.unsubscribe_link = link;
    sent.reply_to = last_reply_to(mail).context("no reply address")?;
    let (unsubscribed, link) = confirm(mail, UNSUBSCRIBED).await?;
    ensure!(mail.call("", "POST", &link, None).await?.status == 200);
    answer_and_resolve(mail, UNCONFIRMED).await?;
    link_in(&mail.wait_for_emails(UNCONFIRMED, 1).await?[0].text, "/v1/confirm/")?.clone_into(&mut sent.confirm_link);
    mail.server.decide(|_, _| Verdict::Reply("550 5.1.1 no such mailbox"));
    let (failed, _) = answer_and_resolve(mail, FAILED).await?;
    wait_until_returned(mail, failed, FAILED).await?;
    Ok(unsubscribed)
}

/// A site that never set up missed replies, and a reply that its visitor has not read.
async fn site_without_missed_replies(mail: &MailSite) -> anyhow::Result<()> {
    admin_call(&mail.cluster, "POST", "/admin/v1/sites", &json!({ "name": "plain" })).await?;
    let (_, owner) = add_account(&mail.cluster, "plain", "olga", "owner").await?;
    let address = &mail.cluster.node(1).client;
    let key = create_key(address, &owner, "replies", &["conversations:write"]).await?;
    let new = http::create_visitor(address, "plain").await?;
    let visitor = Person::start(Config::new(mail.cluster.clients_from(0), new.token, Party::Visitor(new.visitor)));
    visitor.client.send(new.session, "hello").await?;
    drop(visitor);
    let session = new.session;
    let details = json!({ "email": "plain@example.org" });
    call_ok(&mail.cluster, &key, "PUT", &format!("/v1/customers/{session}"), Some(details)).await?;
    let events = format!("/v1/conversations/{session}/events");
    call_ok(&mail.cluster, &key, "POST", &events, Some(json!({ "text": REPLY }))).await.map(drop)
}

/// Replies to the visitors of `WAITING`, and to the one who has unsubscribed.
async fn waiting_emails(mail: &MailSite, unsubscribed: SessionId, sent: &mut Sent) -> anyhow::Result<()> {
    let mut sessions = Vec::new();
    for address in WAITING {
        sessions.push(mail.visitor(address).await?.0);
    }
    let events = format!("/v1/conversations/{unsubscribed}/events");
    mail.call_ok("POST", &events, Some(json!({ "reopen": { "conversation": 1 } }))).await?;
    let is_answered = async || mail.ann.client.send(unsubscribed, REPLY).await.ok();
    wait::until("ann has the chat again", DEFAULT_TIMEOUT, is_answered).await?;

    mail.server.decide(|_, _| Verdict::Reply("451 later"));
    mail.ann.client.send(sessions[0], REPLY).await?;
    let is_deferred = async || mail.server.received().into_iter().find(|email| email.to == [WAITING[0]]);
    sent.sealed_id = parse_email(&wait::until("the email is deferred", EMAIL_TIMEOUT, is_deferred).await?)?.id;
    let mut settings = json!({ "on": true, "sender": "The shop", "base_url": "https://chat.shop.example" });
    settings["missed_after_s"] = 60.into();
    mail.call_ok("PUT", "/v1/mail", Some(settings)).await?;
    mail.ann.client.send(sessions[1], REPLY).await?;
    let is_queued = async || {
        let queue = mail.call_ok("GET", "/v1/mail/queue", None).await.ok()?;
        queue.to_string().contains(&sessions[1].to_string()).then_some(())
    };
    wait::until("the email is queued", DEFAULT_TIMEOUT, is_queued).await?;
    mail.ann.client.send(sessions[2], REPLY).await?;
    Ok(())
}
