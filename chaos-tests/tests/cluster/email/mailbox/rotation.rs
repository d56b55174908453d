//! Tests the rotation of single-use refresh tokens while nodes compete for them or are killed.

use super::provider::Provider;
use super::*;
use std::time::Instant;
use tokio::task::JoinSet;

/// Starts a connection test on each of these nodes, which makes it refresh the token. Each returns whether it passed.
fn start_refreshes(mail: &MailSite, nodes: &[u64]) -> JoinSet<bool> {
    let mut tests = JoinSet::new();
    for node in nodes {
        let (address, owner) = (mail.cluster.node(*node).client.clone(), mail.owner.clone());
        tests.spawn(async move {
            let (path, body) = (format!("{ACCOUNT}/test"), json!({ "public_url": "https://chat.shop.example" }));
            let response = call(&address, &owner, "POST", &path, Some(&body)).await;
            response.and_then(|response| json_of(&response)).is_ok_and(|result| result["ok"] == true)
        });
    }
    tests
}

/// Kills these nodes after the provider has rotated the token for node 1, and before it responds.
async fn kill_during_rotation(mail: &mut MailSite, provider: &Provider, nodes: &[u64]) -> anyhow::Result<()> {
    let before = provider.issued();
    provider.delay(Duration::from_secs(5));
    start_refreshes(mail, &[1]).detach_all();
    wait::until("the token is rotated", DEFAULT_TIMEOUT, async || (provider.issued() > before).then_some(())).await?;
    for node in nodes {
        mail.cluster.kill(*node);
    }
    provider.delay(Duration::ZERO);
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn refresh_token_is_used_once_despite_competing_nodes_and_a_failed_store() -> anyhow::Result<()> {
    let mut mail = MailSite::with_flags(3, &LOOPBACK).await?;
    let (provider, smtp) = (Provider::start(None).await?, SmtpServer::start().await?);
    // A mailbox that is off is not polled, so only this test causes refreshes.
    let account = json!({ "platform": "email", "on": false, "fields": { "address": MAILBOX } });
    mail.call_ok("PUT", ACCOUNT, Some(account)).await?;
    provider.connect(&mail.cluster, &mail.owner, json!({ "smtp_server": smtp.address.to_string() })).await?;
    for node in mail.cluster.members() {
        // This makes the node catch up with the meta group.
        call(&node.client, &mail.owner, "GET", "/v1/channel-accounts", None).await?;
    }
    provider.delay(Duration::from_millis(300));
    let passed = start_refreshes(&mail, &[1, 2, 3]).join_all().await;
    ensure!(passed == [true; 3] && provider.refused() == 0, "{passed:?}, {} refused", provider.refused());

    let (issued, commands) = (provider.issued(), smtp.plaintext_commands().len());
    kill_during_rotation(&mut mail, &provider, &[2, 3]).await?;
    let log = || std::fs::read_to_string(&mail.cluster.node(1).log).unwrap_or_default();
    let has_failed = async || log().contains("failed to store a refresh token").then_some(());
    wait::until("the new token cannot be stored", EMAIL_TIMEOUT, has_failed).await?;
    let has_login = smtp.plaintext_commands()[commands..].iter().any(|line| line.starts_with("AUTH"));
    ensure!(!has_login, "an access token was used before its refresh token was stored");
    ensure!(provider.issued() == issued + 1);
    mail.cluster.restart(&[2, 3]).await?;
    let passes = async || (start_refreshes(&mail, &[2]).join_all().await == [true]).then_some(());
    wait::until("another node uses the new token", EMAIL_TIMEOUT, passes).await?;
    ensure!(provider.refused() == 0);
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn lost_refresh_token_asks_for_a_sign_in_and_emails_wait_for_it() -> anyhow::Result<()> {
    let mut mail = MailSite::with_flags(1, &LOOPBACK).await?;
    let (provider, smtp, imap) = (Provider::start(None).await?, SmtpServer::start().await?, ImapServer::start().await?);
    imap.state().has_idle = true;
    let fields = json!({ "imap_server": imap.address.to_string(), "smtp_server": smtp.address.to_string() });
    let bearer = add_mailbox(&mail.cluster, &mail.owner, json!({ "address": MAILBOX })).await?;
    let session = session_of(&mail, &bearer, &email("ada@example.org", 1, "Hello")).await?;
    provider.connect(&mail.cluster, &mail.owner, fields).await?;
    wait::until("the mailbox idles", EMAIL_TIMEOUT, async || (imap.state().idles > 0).then_some(())).await?;
    let key = create_key(&mail.cluster.node(1).client, &mail.owner, "replies", &["conversations:write"]).await?;
    let path = format!("/v1/conversations/{session}/events");
    call_ok(&mail.cluster, &key, "POST", &path, Some(json!({ "text": "It has left." }))).await?;
    let written = Instant::now();

    kill_during_rotation(&mut mail, &provider, &[1]).await?;
    imap.receive(&[follow_up(1, &email("ada@example.org", 2, "while signed out"))])?;
    mail.cluster.restart(&[1]).await?;
    let is_signed_out = async || {
        let list = mail.call_ok("GET", "/v1/channel-accounts", None).await.ok()?;
        let account = &list["accounts"][0];
        let has_warning = account["error"]["detail"].as_str()?.contains("sign in again");
        // The reply's first attempt comes after 30 s.
        (has_warning && account["secrets"] == json!(["client_secret"]) && written.elapsed().as_secs() >= 33)
            .then_some(())
    };
    wait::until("the admin is asked to sign in again", EMAIL_TIMEOUT, is_signed_out).await?;
    ensure!(smtp.received().is_empty() && provider.refused() == 1, "{} refused", provider.refused());

    Provider::sign_in(&mail.cluster, &mail.owner).await?;
    ensure!(String::from_utf8(first_email(&smtp).await?.text)?.contains("It has left."));
    let is_done = async || {
        let events = history(&mail.cluster, &mail.owner, session).await.ok()?;
        (events.contains("platform_id") && events.contains("while signed out")).then_some(events)
    };
    let events = wait::until("both emails have arrived", EMAIL_TIMEOUT, is_done).await?;
    ensure!(events.matches("while signed out").count() == 1 && smtp.received().len() == 1, "{events}");
    Ok(())
}
