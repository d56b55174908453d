//! Tests `XOAUTH2` and `IDLE` against Dovecot.

use super::provider::{Provider, wait_until_received};
use super::*;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs Dovecot: make imap-test"]
async fn idle_receives_and_expired_tokens_are_replaced() -> anyhow::Result<()> {
    let dir = std::env::var("EVERDESK_TEST_DOVECOT")?;
    let tokens = Path::new(&dir).join("tokens");
    let mut cluster = Cluster::start_one_with_env(&format!("SSL_CERT_FILE={dir}/ca.pem"), &LOOPBACK).await?;
    let (_, owner) = add_account(&cluster, SITE, "olga", "owner").await?;
    let (provider, smtp) = (Provider::start(Some(tokens.clone())).await?, SmtpServer::start().await?);
    let fields = json!({ "address": MAILBOX, "username": "oauth@shop.example",
        "imap_server": std::env::var("EVERDESK_TEST_IMAPS")?, "smtp_server": smtp.address.to_string() });
    provider.connect(&cluster, &owner, fields).await?;
    let log = Path::new(&dir).join("log");
    let logins = || {
        let log = std::fs::read_to_string(&log).unwrap_or_default();
        log.matches("Login: user=<oauth@shop.example>, method=XOAUTH2").count()
    };
    wait::until("the mailbox signs in", EMAIL_TIMEOUT, async || (logins() == 1).then_some(())).await?;
    put(&Path::new(&dir).join("oauth"), 1, "by IDLE", Duration::ZERO)?;
    // Without `IDLE`, the next check would come after 15 s.
    wait_until_received(&cluster, &owner, Duration::from_secs(10)).await?;
    ensure!(logins() == 1, "the mailbox has signed in again");

    cluster.kill(1);
    for token in std::fs::read_dir(&tokens)? {
        std::fs::remove_file(token?.path())?;
    }
    cluster.restart(&[1]).await?;
    wait::until("the mailbox signs in with a new token", EMAIL_TIMEOUT, async || (logins() > 1).then_some(())).await
}
