//! Tests of the email channel, in which an email starts a conversation.

use super::replies::deliver;
use super::*;
use std::path::Path;

const MAILBOX: &str = "support@shop.example";
const ACCOUNT: &str = "/v1/channel-accounts/support";
const LOOPBACK: [&str; 2] = ["--webhook-allow", "127.0.0.1/32"];

fn email(from: &str, id: u32, text: &str) -> String {
    format!(
        "From: Ada <{from}>\r\nTo: {MAILBOX}\r\nSubject: Order 7\r\nMessage-ID: <{id}@example.org>\r\n\r\n{text}\r\n"
    )
}

/// Adds the channel, and returns the authorization of the mail server.
async fn add_channel(post: &Post, fields: Value) -> anyhow::Result<String> {
    post.done("PUT", ACCOUNT, Some(json!({ "platform": "email", "fields": fields }))).await?;
    Ok(format!("Bearer {}", key(&post.cluster.node(1).client, &post.owner, "mail", &["mail:receive"]).await?))
}

async fn session_of(post: &Post, bearer: &str, email: &str) -> anyhow::Result<SessionId> {
    let answer = deliver(post, bearer, email).await?;
    ensure!(answer.status == 200, "{}", answer.text());
    Ok(json_of(&answer)?["session"].as_str().context("no session")?.parse()?)
}

async fn history(cluster: &Cluster, owner: &str, session: impl std::fmt::Display) -> anyhow::Result<String> {
    Ok(done_by_any(cluster, owner, "GET", &format!("/v1/conversations/{session}/events"), None).await?.to_string())
}

async fn test_connection(cluster: &Cluster, owner: &str) -> anyhow::Result<Value> {
    let body = json!({ "public_url": "https://chat.shop.example" });
    done_by_any(cluster, owner, "POST", &format!("{ACCOUNT}/test"), Some(body)).await
}

async fn first_email(server: &SmtpServer) -> anyhow::Result<Came> {
    wait::until("the reply is sent", MAIL_WITHIN, async || server.taken().into_iter().next()).await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn new_email_starts_a_conversation() -> anyhow::Result<()> {
    let mut post = Post::start().await?;
    let bearer = add_channel(&post, json!({ "address": MAILBOX })).await?;
    let first = email("ada@example.org", 1, "Where is my parcel?");
    let session = session_of(&post, &bearer, &first).await?;
    post.ann.wait("it is ann's", |told| told.holder(session)).await?;
    let view = post.done("GET", &format!("/v1/conversations/{session}"), None).await?;
    ensure!(view["channel"] == "email" && view["attributes"]["conversation"]["subject"] == "Order 7", "{view}");
    for text in ["It has left.", "It arrives on Monday."] {
        post.ann.client.send(session, text).await?;
    }
    let victim = post.leader(session).await?;
    post.cluster.kill(victim);
    ensure!(json_of(&deliver(&post, &bearer, &first).await?)?["dup"] == true);

    let came = first_email(&post.server).await?;
    let ours = String::from_utf8(came.text)?;
    for part in ["It has left.", "on Monday.", "In-Reply-To: <1@example.org>", "Reply-To: support@shop.example"] {
        ensure!(came.to == ["ada@example.org"] && ours.contains(part), "{part}: {ours}");
    }
    let is_logged =
        async || history(&post.cluster, &post.owner, session).await.ok()?.contains("platform_id").then_some(());
    wait::until("the reply is marked as sent", SOON, is_logged).await?;
    let bounce = format!(
        "From: mailer-daemon@example.org\r\nTo: {}\r\nX-Failed-Recipients: ada@example.org\r\n\r\n{ours}",
        came.from
    );
    ensure!(deliver(&post, &bearer, &bounce).await?.status == 200);
    let events = history(&post.cluster, &post.owner, session).await?;
    ensure!(events.matches("the email bounced").count() == 2 && events.matches("my parcel").count() == 1, "{events}");
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn forged_sender_cannot_join_a_web_session() -> anyhow::Result<()> {
    let post = Post::with_nodes(1).await?;
    let bearer = add_channel(&post, json!({ "address": MAILBOX })).await?;
    let (web, _, _visitor) = post.visitor("ada@example.org").await?;
    let forged = email("ada@example.org", 1, "Send it to my new address");
    let session = session_of(&post, &bearer, &forged).await?;
    ensure!(session != web && !history(&post.cluster, &post.owner, web).await?.contains("new address"));
    let view = post.done("GET", &format!("/v1/conversations/{session}"), None).await?;
    ensure!(view["identified"] == false, "{view}");
    ensure!(deliver(&post, &bearer, &forged.replace(MAILBOX, "other@shop.example")).await?.status == 400);
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_reply_goes_through_the_account_s_own_smtp_server() -> anyhow::Result<()> {
    let (post, own) = (Post::with_flags(1, &LOOPBACK).await?, SmtpServer::start().await?);
    let fields = json!({ "address": MAILBOX, "smtp_server": own.address.to_string(), "password": "open sesame" });
    let bearer = add_channel(&post, fields).await?;
    own.refuse(Some(("AUTH", "535 open sesame is wrong")));
    let refused = test_connection(&post.cluster, &post.owner).await?.to_string();
    ensure!(refused.contains("535") && !refused.contains("sesame"), "{refused}");
    own.refuse(None);
    let session = session_of(&post, &bearer, &email("ada@example.org", 1, "Hello")).await?;
    post.ann.wait("it is ann's", |told| told.holder(session)).await?;
    post.ann.client.send(session, "Hello Ada").await?;
    let came = first_email(&own).await?;
    ensure!(came.from == MAILBOX && came.to == ["ada@example.org"] && post.server.came().is_empty(), "{came:?}");
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_private_mail_server_is_not_contacted_unless_the_operator_allows_it() -> anyhow::Result<()> {
    let (post, own) = (Post::with_nodes(1).await?, SmtpServer::start().await?);
    let server = own.address.to_string();
    for (imap, smtp) in [(server.as_str(), ""), ("", server.as_str())] {
        let fields = json!({ "address": MAILBOX, "imap_server": imap, "smtp_server": smtp, "password": "open sesame" });
        post.done("PUT", ACCOUNT, Some(json!({ "platform": "email", "fields": fields }))).await?;
        let result = test_connection(&post.cluster, &post.owner).await?.to_string();
        ensure!(result.contains("--webhook-allow") && own.said_openly().is_empty(), "{result}");
    }
    Ok(())
}

/// Puts an email into Dovecot's Maildir, which takes the time of arrival from the file.
fn put(maildir: &Path, id: u32, text: &str, age: Duration) -> anyhow::Result<()> {
    let draft = maildir.join(format!("tmp/{id}"));
    std::fs::write(&draft, email("ada@example.org", id, text))?;
    std::fs::File::options().write(true).open(&draft)?.set_modified(std::time::SystemTime::now() - age)?;
    Ok(std::fs::rename(draft, maildir.join(format!("new/{id}.test")))?)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs Dovecot: make imap-test"]
async fn dovecot_s_new_emails_are_stored_once_across_a_restart_and_a_renumbering() -> anyhow::Result<()> {
    let dir = std::env::var("EVERDESK_TEST_DOVECOT")?;
    let maildir = Path::new(&dir).join("mail");
    let mut cluster = Cluster::start_one_where(&format!("SSL_CERT_FILE={dir}/ca.pem"), &LOOPBACK).await?;
    let (_, owner) = person(&cluster, SITE, "olga", "owner").await?;
    put(&maildir, 1, "an old email", Duration::from_secs(3_600))?;
    let smtp = SmtpServer::start().await?;
    let (starttls, tls) = (std::env::var("EVERDESK_TEST_IMAP")?, std::env::var("EVERDESK_TEST_IMAPS")?);
    let other_name = starttls.replace("127.0.0.1", "localhost");
    for (imap, password, expected) in [
        (&other_name, "open\"sesame", "certificate"),
        (&starttls, "wrong", "check username and password"),
        (&starttls, "open\"sesame", "\"ok\":true"),
        (&tls, "open\"sesame", "\"ok\":true"),
    ] {
        let fields = json!({ "address": MAILBOX, "imap_server": imap, "smtp_server": smtp.address.to_string(), "password": password });
        done_by_any(&cluster, &owner, "PUT", ACCOUNT, Some(json!({ "platform": "email", "fields": fields }))).await?;
        let result = test_connection(&cluster, &owner).await?.to_string();
        ensure!(result.contains(expected), "{imap}: {result}");
    }
    // The inbound route names the session, and delivers an email that is also in the mailbox.
    let key = format!("Bearer {}", key(&cluster.node(1).client, &owner, "mail", &["mail:receive"]).await?);
    let mut connection = chaos_tests::http::Connection::open(&cluster.node(1).client).await?;
    let twice = email("ada@example.org", 2, "the first email");
    let answer =
        connection.request("POST", "/v1/mail/inbound/mime", &[("Authorization", &key)], twice.as_bytes()).await?;
    let session = json_of(&answer)?["session"].as_str().context("no session")?.to_owned();
    let until = async |cluster: &Cluster, text: &str| {
        let look = async || history(cluster, &owner, &session).await.ok().filter(|events| events.contains(text));
        wait::until("the email is stored", MAIL_WITHIN, look).await.with_context(|| cluster.log_tail(1))
    };
    put(&maildir, 2, "the first email", Duration::ZERO)?;
    put(&maildir, 3, &format!("{}\r\n", "x".repeat(998)).repeat(38_000), Duration::ZERO)?;
    put(&maildir, 4, "the second email", Duration::ZERO)?;
    until(&cluster, "the second email").await?;

    cluster.kill(1);
    for entry in std::fs::read_dir(&maildir)? {
        let entry = entry?;
        let name = entry.file_name().to_string_lossy().into_owned();
        if name.starts_with("dovecot") && !name.starts_with("dovecot-uidvalidity") {
            std::fs::remove_file(entry.path())?;
        }
    }
    // Without this, the new UIDs would equal the old ones.
    for entry in std::fs::read_dir(maildir.join("new"))?.chain(std::fs::read_dir(maildir.join("cur"))?) {
        let entry = entry?;
        if entry.file_name().to_string_lossy().starts_with("3.") {
            std::fs::remove_file(entry.path())?;
        }
    }
    put(&maildir, 5, "the third email", Duration::ZERO)?;
    cluster.restart(&[1]).await?;
    let events = until(&cluster, "the third email").await?;
    let texts = ["an old email", "the first email", "larger than 36 MiB", "the second email", "the third email"];
    ensure!(texts.map(|text| events.matches(text).count()) == [0, 1, 1, 1, 1], "{events}");
    ensure!(texts.map(|text| events.find(text)).is_sorted(), "{events}");
    Ok(())
}
