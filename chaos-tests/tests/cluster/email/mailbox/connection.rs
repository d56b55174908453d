//! Tests of the connections to mail servers: OAuth, `IDLE`, the connection test, and changes of the leader.

use super::provider::{Provider, wait_until_received};
use super::*;
use base64ct::Base64;
use proto::ids::SiteId;
use std::sync::Arc;
use tokio::io::AsyncWriteExt;

async fn send_test_email(mail: &MailSite) -> anyhow::Result<Value> {
    let body = json!({ "send_email": true });
    mail.call_ok("POST", &format!("{ACCOUNT}/test"), Some(body)).await
}

/// Whether the server has seen a login with an access token.
fn has_token_login(server: &SmtpServer) -> bool {
    let expected = format!("user={MAILBOX}\x01auth=Bearer access-");
    let commands = server.plaintext_commands();
    let mut logins = commands.iter().filter_map(|line| Base64::decode_vec(line.strip_prefix("AUTH XOAUTH2 ")?).ok());
    logins.any(|login| login.starts_with(expected.as_bytes()))
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn oauth_mailbox_works_with_rotating_tokens_across_a_failover() -> anyhow::Result<()> {
    let mailbox = format!("{SITE}/support");
    let flags = [LOOPBACK[0], LOOPBACK[1], "--smtp-oauth-mailbox", mailbox.as_str()];
    let mut mail = MailSite::with_flags(3, &flags).await?;
    let (provider, smtp) = (Provider::start(None).await?, SmtpServer::start().await?);
    let imap = Arc::new(ImapServer::start().await?);
    imap.state().has_idle = true;
    let inbox = imap.clone();
    smtp.decide(move |email, _| match inbox.receive(&[String::from_utf8_lossy(&email.text).into_owned()]) {
        Ok(()) => Verdict::Accept,
        Err(_) => Verdict::Reset,
    });
    let fields =
        json!({ "address": MAILBOX, "imap_server": imap.address.to_string(), "smtp_server": smtp.address.to_string() });
    provider.connect(&mail.cluster, &mail.owner, fields).await?;
    wait::until("the mailbox idles", EMAIL_TIMEOUT, async || (imap.state().idles > 0).then_some(())).await?;

    let passes = async || send_test_email(&mail).await.ok().filter(|result| result["ok"] == true);
    let result = wait::until("the test passes", EMAIL_TIMEOUT, passes).await?;
    ensure!(result["receiving"]["state"] == "works" && result["sending"]["state"] == "works", "{result}");
    ensure!(has_token_login(&smtp) && provider.issued() >= 4);
    let saved = mail.call_ok("PUT", ACCOUNT, Some(json!({}))).await?;
    ensure!(saved["secrets"] == json!(["client_secret", "refresh_token"]), "{saved}");
    ensure!(!saved.to_string().contains("refresh-"), "{saved}");

    // Only a site without a mailbox sends through the built-in account.
    admin_call(&mail.cluster, "POST", "/admin/v1/sites", &json!({ "name": "other" })).await?;
    let (_, other_owner) = add_account(&mail.cluster, "other", "otto", "owner").await?;
    let bearer = add_mailbox(&mail.cluster, &mail.owner, json!({})).await?;
    let session = session_of(&mail, &bearer, &email("ada@example.org", 9, "Hello")).await?;
    let overview = mail.cluster.overview().await?;
    let desk = u64::from(Target::Desk(SiteId(1)).shard(overview.data_shards().count() as u32).0);
    mail.cluster.kill((1..=3).find(|node| overview.led_by(*node).contains(&desk)).unwrap_or(1));
    imap.receive(&[follow_up(9, &email("ada@example.org", 1, "after the failover"))])?;
    let is_stored = async || {
        history(&mail.cluster, &mail.owner, session).await.ok().filter(|events| events.contains("the failover"))
    };
    wait::until("the email is stored", EMAIL_TIMEOUT, is_stored).await?;
    for (what, owner) in [("the mailbox sends", &mail.owner), ("the built-in account sends", &other_owner)] {
        let is_sent = async || {
            let body = json!({ "to": "bea@example.org" });
            let result = call_ok(&mail.cluster, owner, "POST", "/v1/mail/test", Some(body)).await.ok()?;
            (result["sent"] == true).then_some(())
        };
        wait::until(what, EMAIL_TIMEOUT, is_sent).await?;
    }
    ensure!(has_token_login(&mail.server));

    let moved = json!({ "fields": { "smtp_server": mail.server.address.to_string(), "client_secret": "sesame" } });
    let saved = mail.call_ok("PUT", ACCOUNT, Some(moved)).await?;
    ensure!(saved["secrets"] == json!(["client_secret"]), "a token must not reach another server: {saved}");
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn connection_test_reports_both_directions_and_imap_uses_one_connection() -> anyhow::Result<()> {
    let (mail, imap) = (MailSite::with_flags(1, &LOOPBACK).await?, ImapServer::start().await?);
    add_mailbox(&mail.cluster, &mail.owner, json!({ "address": MAILBOX })).await?;
    mail.server.refuse(Some(("EHLO", "554 no service")));
    let result = test_connection(&mail.cluster, &mail.owner).await?;
    let states = [&result["receiving"]["state"], &result["sending"]["state"]];
    ensure!(result["ok"] == false && states == [&json!("not_tested"), &json!("failed")], "{result}");

    imap.state().has_idle = true;
    let fields = json!({ "imap_server": imap.address.to_string(), "password": "sesame" });
    mail.call_ok("PUT", ACCOUNT, Some(json!({ "fields": fields }))).await?;
    wait::until("the mailbox idles", EMAIL_TIMEOUT, async || (imap.state().idles > 0).then_some(())).await?;
    let connections = imap.state().connections;
    imap.receive(&[email("ada@example.org", 1, "Hello")])?;
    wait_until_received(&mail.cluster, &mail.owner, Duration::from_secs(50)).await?;
    ensure!(imap.state().connections == connections, "the mailbox has signed in again");

    let result = send_test_email(&mail).await?;
    ensure!(result["receiving"]["state"] == "signed_in" && result["sending"]["state"] == "failed", "{result}");
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn new_leaders_do_not_repeat_an_email_in_flight() -> anyhow::Result<()> {
    let mail = MailSite::start().await?;
    let (session, _, _visitor) = mail.visitor("slow@example.com").await?;
    mail.server.decide(|_, _| Verdict::AcceptLate(Duration::from_secs(6)));
    mail.call_ok("POST", &format!("/v1/conversations/{session}/transcript/mail"), Some(json!({}))).await?;
    let has_body = async || (!mail.server.received().is_empty()).then_some(());
    wait::until("the server has the body", EMAIL_TIMEOUT, has_body).await?;
    let shard = Target::Session(session).shard(mail.cluster.overview().await?.data_shards().count() as u32).to_string();
    let to = format!("n{}", mail.leader(session).await? % 3 + 1);
    let is_moved = async || mail.cluster.command(&["admin", "shards", "lead", &shard, "--to", &to], "").await.ok();
    wait::until("the shard has a new leader", DEFAULT_TIMEOUT, is_moved).await?;
    let is_sent = async || (mail.call_ok("GET", "/v1/mail/queue", None).await.ok()?["total"] == 0).then_some(());
    wait::until("the email is marked as sent", EMAIL_TIMEOUT, is_sent).await?;
    let count = mail.server.received().len();
    ensure!(count == 1, "the email was sent {count} times");
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn endless_smtp_response_is_not_read_to_its_end() -> anyhow::Result<()> {
    let mail = MailSite::with_flags(1, &LOOPBACK).await?;
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await?;
    let fields = json!({ "address": MAILBOX, "smtp_server": listener.local_addr()?.to_string(), "password": "sesame" });
    add_mailbox(&mail.cluster, &mail.owner, fields).await?;
    for start in ["220 ", "220 ready\r\n250 "] {
        let serve = async {
            let (mut stream, _) = tokio::time::timeout(DEFAULT_TIMEOUT, listener.accept()).await??;
            let response = [start.as_bytes(), &vec![b'x'; 64 << 20]].concat();
            anyhow::Ok(stream.write_all(&response).await.is_ok())
        };
        let (was_read, result) = tokio::try_join!(serve, test_connection(&mail.cluster, &mail.owner))?;
        ensure!(!was_read && result.to_string().contains("more than 256 KiB"), "{result}");
    }
    Ok(())
}
