//! Tests the limits of inbound email, and when reply addresses and links are valid.

use super::replies::deliver;
use super::*;
use harness::http::Connection;

/// One node, and a visitor who has left and received an email with a file.
struct Mailbox {
    mail: MailSite,
    session: SessionId,
    token: String,
    /// The text of the email, and its reply address.
    text: String,
    reply_to: String,
}

impl Mailbox {
    async fn start() -> anyhow::Result<Mailbox> {
        Mailbox::of(MailSite::with_nodes(1).await?).await
    }

    async fn of(mail: MailSite) -> anyhow::Result<Mailbox> {
        let (session, token, _) = mail.visitor("noa+shop@home.example").await?;
        let ann = http::login(&mail.cluster.node(1).client, SITE, "ann", PASSWORD).await?.token;
        let (path, bearer) = (format!("/v1/conversations/{session}"), format!("Bearer {ann}"));
        let mut connection = Connection::open(&mail.cluster.node(1).client).await?;
        let upload = format!("{path}/attachments?name=label.pdf");
        let file = json_of(&connection.request("POST", &upload, &[("Authorization", &bearer)], b"%PDF label").await?)?;
        let message = json!({ "text": "Which colour?", "attachments": [file["id"]] });
        call_ok(&mail.cluster, &ann, "POST", &format!("{path}/events"), Some(message)).await?;
        let text = mail.wait_for_emails("noa+shop@home.example", 1).await?.remove(0).text;
        let reply_to = last_reply_to(&mail).context("no reply address")?;
        Ok(Mailbox { mail, session, token, text, reply_to })
    }

    async fn reply(&self, from: &str, to: &str, rest: &str) -> anyhow::Result<Answer> {
        deliver(&self.mail, &format!("Bearer {}", self.mail.owner), &format!("From: {from}\r\nTo: {to}\r\n{rest}"))
            .await
    }

    async fn events(&self, session: SessionId) -> anyhow::Result<String> {
        Ok(self.mail.call_ok("GET", &format!("/v1/conversations/{session}/events"), None).await?.to_string())
    }

    async fn download(&self, url: &str) -> anyhow::Result<Answer> {
        self.mail.call("", "GET", url, None).await
    }
}

pub(super) fn last_reply_to(mail: &MailSite) -> Option<String> {
    let delivery = mail.server.accepted().pop()?;
    Some(MessageParser::default().parse(&delivery.text)?.reply_to()?.first()?.address()?.to_owned())
}

/// The last URL in a text that begins with this path.
fn url_in<'a>(text: &'a str, path: &str) -> anyhow::Result<&'a str> {
    text[text.rfind(path).with_context(|| format!("no {path} in {text}"))?..]
        .split(['"', '\r', '\n'])
        .next()
        .context("empty")
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_deeply_nested_email_does_not_crash_the_node() -> anyhow::Result<()> {
    let mail = MailSite::with_nodes(1).await?;
    let email = format!("From: eve@example.com\r\n{}", "Content-Type: message/rfc822\r\n\r\n".repeat(40_000));
    let form = format!("--x\r\nContent-Disposition: form-data; name=\"email\"\r\n\r\n{email}\r\n--x--\r\n");
    let fields = "--x\r\nContent-Disposition: form-data; name=\"a\"\r\n\r\nb\r\n".repeat(40_000);
    let (bearer, multipart) = (format!("Bearer {}", mail.owner), "multipart/form-data; boundary=x");
    for (kind, body, status) in [("message/rfc822", email, 400), (multipart, form, 400), (multipart, fields, 422)] {
        let mut connection = Connection::open(&mail.cluster.node(1).client).await?;
        let headers = [("Authorization", bearer.as_str()), ("Content-Type", kind)];
        let response = connection.request("POST", "/v1/mail/inbound/mime", &headers, body.as_bytes()).await?;
        ensure!(response.status == status, "{} {}", response.status, response.text());
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_email_full_of_line_breaks_takes_little_memory() -> anyhow::Result<()> {
    let mut mailbox = Mailbox::start().await?;
    let peak =
        |mailbox: &mut Mailbox| mailbox.mail.cluster.process(1).map(|node| node.rss_peak_bytes()).context("no node");
    let before = peak(&mut mailbox)?;
    let (session, _) = mailbox.reply_to.split_at(mailbox.reply_to.find('@').context("no address")? - 10);
    let body = format!("\r\nHello{}", "\n".repeat(10 << 20));
    let forged = mailbox.reply("noa@home.example", &format!("{session}aaaaaaaaaa@everdesk.example"), &body).await?;
    ensure!(forged.status == 403, "{}", forged.text());
    let signed = mailbox.reply("noa+shop@home.example", &mailbox.reply_to, &body).await?;
    ensure!(signed.status == 200, "{}", signed.text());
    let grown = peak(&mut mailbox)?.saturating_sub(before);
    ensure!(grown < 150 << 20, "the node grew by {} MiB", grown >> 20);
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn oversized_reply_is_truncated_and_erased_with_its_original() -> anyhow::Result<()> {
    let mailbox = Mailbox::start().await?;
    let label = mailbox.download(url_in(&mailbox.text, "/v1/files/")?).await?;
    ensure!(label.status == 200 && label.body == b"%PDF label", "the visitor must get the agent's file");
    let until_s: u64 = url_in(&mailbox.text, "?until=")?.split(['=', '&']).nth(1).context("no expiry")?.parse()?;
    let days = until_s.saturating_sub(std::time::UNIX_EPOCH.elapsed()?.as_secs()).div_ceil(86_400);
    ensure!((14..=15).contains(&days), "the link lasts {days} days");

    let quoted =
        format!("\r\nBlue.\r\n\r\nVan: The shop <chat@everdesk.example>\r\nVerzonden: maandag\r\n\r\n{}", mailbox.text);
    let stored = json_of(&mailbox.reply("noa@home.example", &mailbox.reply_to, &quoted).await?)?;
    let events = mailbox.events(mailbox.session).await?;
    ensure!(events.contains("\"Blue.\"") && !events.contains("original-email"), "{stored} {events}");

    let (text, file) = ("好".repeat(6_000), "x".repeat(11 << 20));
    let large = format!(
        "Message-ID: <2@home.example>\r\nContent-Type: multipart/mixed; boundary=x\r\n\r\n--x\r\n\r\n{text}the end\r\n\
         --x\r\nContent-Type: video/mp4; name=unboxing.mp4\r\n\r\n{file}\r\n--x--\r\n"
    );
    for is_repeated in [false, true] {
        let stored = json_of(&mailbox.reply("noa@home.example", &mailbox.reply_to, &large).await?)?;
        ensure!(stored["dup"] == is_repeated, "{stored}");
    }
    let events = mailbox.events(mailbox.session).await?;
    ensure!(events.matches("unboxing.mp4").count() == 1 && events.contains("The text was cut"), "{events}");
    let original = url_in(&events, "/v1/files/")?;
    ensure!(mailbox.download(original).await?.text().contains("好the end"));

    let view = mailbox.mail.call_ok("GET", &format!("/v1/conversations/{}", mailbox.session), None).await?;
    mailbox
        .mail
        .call_ok("DELETE", &format!("/v1/visitors/{}", view["visitor"].as_str().context("no visitor")?), None)
        .await?;
    ensure!(mailbox.download(original).await?.status == 401, "the original outlives the erasure");
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn refused_and_automatic_replies_are_counted_and_become_no_messages() -> anyhow::Result<()> {
    let mailbox = Mailbox::start().await?;
    let cluster = &mailbox.mail.cluster;
    for (from, email, status, result) in [
        ("noa@home.example", "X-QQ-AUTO-REPLY: true\r\n\r\nI am on holiday", 200, "ignored"),
        ("noa@work.example", "Subject: Re\r\n\r\nI am at the office", 403, "refused"),
    ] {
        let response = mailbox.reply(from, &mailbox.reply_to, email).await?;
        let count = cluster.metric(1, &format!(r#"chat_email_received_total{{result="{result}"}}"#)).await?;
        ensure!(response.status == status && count > 0.0, "{result}: {count}, {}", response.text());
    }
    let events = mailbox.events(mailbox.session).await?;
    ensure!(events.contains("reply from noa@work.example was refused") && !events.contains("holiday"), "{events}");
    ensure!(events.contains("reply from noa@home.example was ignored"), "{events}");
    let refused: Vec<&str> = events.split(r#"{"session""#).filter(|event| event.contains("at the office")).collect();
    ensure!(refused.len() == 1 && refused[0].contains(r#""kind":"note""#), "{events}");
    ensure!(std::fs::read_to_string(&cluster.node(1).log)?.contains("refused an inbound email"));
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn retention_deletes_the_original_of_a_reply() -> anyhow::Result<()> {
    let mailbox = Mailbox::of(MailSite::with_flags(1, &["--retention-day-s", "3"]).await?).await?;
    json_of(
        &mailbox.reply("noa@home.example", &mailbox.reply_to, "Content-Type: text/html\r\n\r\nYes<!-- Noa").await?,
    )?;
    let events = mailbox.events(mailbox.session).await?;
    let original = url_in(&events, "/v1/files/")?;
    ensure!(mailbox.download(original).await?.text().contains("From: noa@home.example"));
    mailbox.mail.ann.client.close(mailbox.session).await?;
    mailbox.mail.call_ok("PUT", "/v1/settings", Some(json!({ "retention_days": 1 }))).await?;
    let deleted = wait::until("the original is deleted", 3 * DEFAULT_TIMEOUT, async || {
        mailbox.download(original).await.ok().filter(|response| response.status == 401)
    });
    deleted.await.map(drop)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn only_the_visitor_can_reply_until_a_merge_or_site_closure() -> anyhow::Result<()> {
    let mail = MailSite::with_nodes(1).await?;
    let (session, token, _visitor) = mail.unverified_visitor("first@example.com").await?;
    let transcript_path = format!("/v1/conversations/{session}/transcript/mail");
    mail.call_ok("POST", &transcript_path, Some(json!({ "to": "boss@example.com" }))).await?;
    mail.wait_for_emails("boss@example.com", 1).await?;
    ensure!(last_reply_to(&mail).is_none(), "somebody else can write as the visitor");
    mail.call_ok("POST", &transcript_path, Some(json!({}))).await?;
    let text = mail.wait_for_emails("first@example.com", 1).await?.remove(0).text;
    let reply_to = last_reply_to(&mail).context("no reply address")?;
    let mailbox = Mailbox { mail, session, token, text, reply_to };
    let reply = async |from: &str, text: &str| mailbox.reply(from, &mailbox.reply_to, &format!("\r\n{text}")).await;
    ensure!(reply("first@example.com", "one").await?.status == 200);
    ensure!(reply("alias@example.com", "two").await?.status == 403);
    ensure!(mailbox.events(session).await?.contains("reply from alias@example.com was refused"));

    let proof = crate::desk::visitors::token_of(&mailbox.mail.key, ("u2", "Bo", "bo@example.com"), "one");
    let login = json!({ "identity": { "token": proof }, "was": mailbox.token });
    let own = call_ok(&mailbox.mail.cluster, "", "POST", &format!("/v1/sites/{SITE}/visitors"), Some(login)).await?;
    let refused = reply("first@example.com", "three").await?;
    ensure!(own["merged"] == true && refused.status == 403, "{own} {}", refused.text());

    mailbox.mail.cluster.command(&["admin", "sites", "close", SITE, "--closed", "true"], "").await?;
    let token = own["token"].as_str().context("no token")?;
    for (method, path, body) in
        [("POST", "/v1/visitors/transcript/mail", Some(json!({}))), ("GET", "/v1/visitors/transcript", None)]
    {
        let refused = mailbox.mail.call(token, method, path, body).await?;
        ensure!(refused.status == 403, "{path}: {} {}", refused.status, refused.text());
    }
    Ok(())
}
