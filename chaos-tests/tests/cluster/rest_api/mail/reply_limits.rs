//! Tests of the limits of inbound e-mail, and of when reply addresses and links work.

use super::replies::deliver;
use super::*;
use chaos_tests::http::Connection;

/// One node, and a visitor who has left and received an e-mail with a file.
struct Mailbox {
    post: Post,
    session: SessionId,
    token: String,
    /// The text of the e-mail, and its reply address.
    text: String,
    reply_to: String,
}

impl Mailbox {
    async fn start() -> anyhow::Result<Mailbox> {
        Mailbox::of(Post::with_nodes(1).await?).await
    }

    async fn of(post: Post) -> anyhow::Result<Mailbox> {
        let (session, token, _) = post.visitor("noa+shop@home.example").await?;
        let ann = http::login(&post.cluster.node(1).client, SITE, "ann", PASSWORD).await?.token;
        let (path, bearer) = (format!("/v1/conversations/{session}"), format!("Bearer {ann}"));
        let mut connection = Connection::open(&post.cluster.node(1).client).await?;
        let upload = format!("{path}/attachments?name=label.pdf");
        let file = json_of(&connection.request("POST", &upload, &[("Authorization", &bearer)], b"%PDF label").await?)?;
        let message = json!({ "text": "Which colour?", "attachments": [file["id"]] });
        done_by_any(&post.cluster, &ann, "POST", &format!("{path}/events"), Some(message)).await?;
        let text = post.until_taken("noa+shop@home.example", 1).await?.remove(0).text;
        let reply_to = last_reply_to(&post).context("no reply address")?;
        Ok(Mailbox { post, session, token, text, reply_to })
    }

    async fn reply(&self, from: &str, to: &str, rest: &str) -> anyhow::Result<Answer> {
        deliver(&self.post, &format!("Bearer {}", self.post.owner), &format!("From: {from}\r\nTo: {to}\r\n{rest}"))
            .await
    }

    async fn events(&self, session: SessionId) -> anyhow::Result<String> {
        Ok(self.post.done("GET", &format!("/v1/conversations/{session}/events"), None).await?.to_string())
    }

    async fn download(&self, url: &str) -> anyhow::Result<Answer> {
        self.post.ask("", "GET", url, None).await
    }
}

fn last_reply_to(post: &Post) -> Option<String> {
    let came = post.server.taken().pop()?;
    Some(MessageParser::default().parse(&came.text)?.reply_to()?.first()?.address()?.to_owned())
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
    let post = Post::with_nodes(1).await?;
    let email = format!("From: eve@example.com\r\n{}", "Content-Type: message/rfc822\r\n\r\n".repeat(40_000));
    let form = format!("--x\r\nContent-Disposition: form-data; name=\"email\"\r\n\r\n{email}\r\n--x--\r\n");
    let fields = "--x\r\nContent-Disposition: form-data; name=\"a\"\r\n\r\nb\r\n".repeat(40_000);
    let (bearer, multipart) = (format!("Bearer {}", post.owner), "multipart/form-data; boundary=x");
    for (kind, body, status) in [("message/rfc822", email, 400), (multipart, form, 400), (multipart, fields, 422)] {
        let mut connection = Connection::open(&post.cluster.node(1).client).await?;
        let headers = [("Authorization", bearer.as_str()), ("Content-Type", kind)];
        let answer = connection.request("POST", "/v1/mail/inbound/mime", &headers, body.as_bytes()).await?;
        ensure!(answer.status == status, "{} {}", answer.status, answer.text());
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_email_of_line_breaks_takes_little_memory() -> anyhow::Result<()> {
    let mut mailbox = Mailbox::start().await?;
    let peak =
        |mailbox: &mut Mailbox| mailbox.post.cluster.process(1).map(|node| node.rss_peak_bytes()).context("no node");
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
async fn a_reply_is_stored_as_far_as_it_fits_and_erased_with_its_original() -> anyhow::Result<()> {
    let mailbox = Mailbox::start().await?;
    let label = mailbox.download(url_in(&mailbox.text, "/v1/files/")?).await?;
    ensure!(label.status == 200 && label.body == b"%PDF label", "the visitor gets the agent's file");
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

    let view = mailbox.post.done("GET", &format!("/v1/conversations/{}", mailbox.session), None).await?;
    mailbox
        .post
        .done("DELETE", &format!("/v1/visitors/{}", view["visitor"].as_str().context("no visitor")?), None)
        .await?;
    ensure!(mailbox.download(original).await?.status == 401, "the original outlives the erasure");
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn refused_and_automatic_replies_are_counted_and_not_stored() -> anyhow::Result<()> {
    let mailbox = Mailbox::start().await?;
    let cluster = &mailbox.post.cluster;
    for (from, header, status, result) in [
        ("noa@home.example", "X-QQ-AUTO-REPLY: true", 200, "ignored"),
        ("noa@work.example", "Subject: Re", 403, "refused"),
    ] {
        let answer = mailbox.reply(from, &mailbox.reply_to, &format!("{header}\r\n\r\nI am on holiday")).await?;
        let count = cluster.figure(1, &format!(r#"chat_email_received_total{{result="{result}"}}"#)).await?;
        ensure!(answer.status == status && count > 0.0, "{result}: {count}, {}", answer.text());
    }
    let events = mailbox.events(mailbox.session).await?;
    ensure!(events.contains("reply from noa@work.example was refused") && !events.contains("holiday"), "{events}");
    ensure!(std::fs::read_to_string(&cluster.node(1).log)?.contains("refused an inbound email"));
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn retention_deletes_the_original_of_a_reply() -> anyhow::Result<()> {
    let mailbox = Mailbox::of(Post::with_flags(1, &["--retention-day-s", "3"]).await?).await?;
    json_of(&mailbox.reply("noa@home.example", &mailbox.reply_to, "\r\nYes\r\n-- \r\nNoa").await?)?;
    let events = mailbox.events(mailbox.session).await?;
    let original = url_in(&events, "/v1/files/")?;
    ensure!(mailbox.download(original).await?.text().contains("From: noa@home.example"));
    mailbox.post.ann.client.close(mailbox.session).await?;
    mailbox.post.done("PUT", "/v1/settings", Some(json!({ "retention_days": 1 }))).await?;
    let deleted = wait::until("the original is deleted", 3 * SOON, async || {
        mailbox.download(original).await.ok().filter(|answer| answer.status == 401)
    });
    deleted.await.map(drop)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn only_the_visitor_can_reply_to_a_transcript_until_a_merge_or_a_closed_site() -> anyhow::Result<()> {
    let post = Post::with_nodes(1).await?;
    let (session, token, _visitor) = post.stranger("first@example.com").await?;
    let order = format!("/v1/conversations/{session}/transcript/mail");
    post.done("POST", &order, Some(json!({ "to": "boss@example.com" }))).await?;
    post.until_taken("boss@example.com", 1).await?;
    ensure!(last_reply_to(&post).is_none(), "somebody else can write as the visitor");
    post.done("POST", &order, Some(json!({}))).await?;
    let text = post.until_taken("first@example.com", 1).await?.remove(0).text;
    let reply_to = last_reply_to(&post).context("no reply address")?;
    let mailbox = Mailbox { post, session, token, text, reply_to };
    let reply = async |from: &str, text: &str| mailbox.reply(from, &mailbox.reply_to, &format!("\r\n{text}")).await;
    ensure!(reply("first@example.com", "one").await?.status == 200);
    ensure!(reply("alias@example.com", "two").await?.status == 403);
    ensure!(mailbox.events(session).await?.contains("reply from alias@example.com was refused"));

    let proof = super::super::visitors::token_of(&mailbox.post.key, ("u2", "Bo", "bo@example.com"), "one");
    let login = json!({ "identity": { "token": proof }, "was": mailbox.token });
    let own =
        done_by_any(&mailbox.post.cluster, "", "POST", &format!("/v1/sites/{SITE}/visitors"), Some(login)).await?;
    let refused = reply("first@example.com", "three").await?;
    ensure!(own["merged"] == true && refused.status == 403, "{own} {}", refused.text());

    mailbox.post.cluster.command(&["admin", "sites", "close", SITE, "--closed", "true"], "").await?;
    let token = own["token"].as_str().context("no token")?;
    for (method, path, body) in
        [("POST", "/v1/visitors/transcript/mail", Some(json!({}))), ("GET", "/v1/visitors/transcript", None)]
    {
        let refused = mailbox.post.ask(token, method, path, body).await?;
        ensure!(refused.status == 403, "{path}: {} {}", refused.status, refused.text());
    }
    Ok(())
}
