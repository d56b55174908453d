//! Tests of visitors who answer e-mails, with a mail server that delivers each answer until a node takes it.

use super::*;
use chaos_tests::http::Connection;

const PATH: &str = "/v1/mail/inbound/mime";

/// Delivers an e-mail to one node after the other, until one takes or refuses it.
pub(super) async fn deliver(post: &Post, authorization: &str, email: &str) -> anyhow::Result<Answer> {
    let headers = [("Connection", "close"), ("Authorization", authorization), ("Content-Type", "message/rfc822")];
    let delivered = wait::until("the e-mail is answered", MAIL_WITHIN, async || {
        for node in post.cluster.members() {
            let Ok(mut connection) = Connection::open(&node.client).await else { continue };
            let answered = connection.request("POST", PATH, &headers, email.as_bytes()).await;
            if let Ok(answer) = answered
                && answer.status != 503
            {
                return Some(answer);
            }
        }
        None
    });
    delivered.await
}

/// An answer with a file, as Gmail writes it.
fn answer(from: &str, to: &str, id: u32) -> String {
    let head = format!("From: Ada <{from}>\r\nTo: The shop <{to}>\r\nMessage-ID: <{id}@example.com>\r\n");
    let rest = [
        "Content-Type: multipart/mixed; boundary=\"x\"",
        "",
        "--x",
        "Content-Type: text/plain; charset=\"utf-8\"",
        "",
        "Thank you!",
        "",
        "On Mon, Nov 3, 2025 at 9:04 AM The shop <chat@everdesk.example> wrote:",
        "",
        "> your order has left",
        "--x",
        "Content-Type: text/plain; name=\"address.txt\"",
        "Content-Disposition: attachment; filename=\"address.txt\"",
        "",
        "12 Main Street",
        "--x--",
        "",
    ];
    head + &rest.join("\r\n")
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_answer_by_e_mail_is_one_message_while_a_leader_dies() -> anyhow::Result<()> {
    let mut post = Post::start().await?;
    let key = key(&post.cluster.node(1).client, &post.owner, "mail", &["mail:receive"]).await?;
    let bearer = format!("Bearer {key}");
    let (session, _, visitor) = post.visitor("ada@example.com").await?;
    drop(visitor);
    post.ann.client.send(session, "your order has left").await?;
    post.until_taken("ada@example.com", 1).await?;
    let came = post.server.taken().into_iter().find(|came| came.to == ["ada@example.com"]).context("no e-mail")?;
    let parsed = MessageParser::default().parse(&came.text).context("it is no e-mail")?;
    let to = parsed.reply_to().and_then(|to| to.first()?.address()).context("nobody can answer")?;

    let email = answer("Ada@example.com", to, 1);
    let victim = post.leader(session).await?;
    post.cluster.kill(victim);
    let first = deliver(&post, &bearer, &email).await?;
    ensure!(first.status == 200, "{}", first.text());
    post.cluster.restart(&[victim]).await?;
    // A mail server that did not hear the answer delivers the e-mail again.
    let again = json_of(&deliver(&post, &bearer, &email).await?)?;
    ensure!(again["dup"] == true && again["seq"] == json_of(&first)?["seq"], "{again}");

    let history = post.done("GET", &format!("/v1/conversations/{session}/events"), None).await?;
    let events = history["events"].as_array().context("no events")?;
    let answers: Vec<String> = events.iter().map(Value::to_string).filter(|text| text.contains("Thank you")).collect();
    ensure!(answers.len() == 1, "{answers:?}");
    ensure!(answers[0].contains("\"Thank you!\"") && answers[0].contains("address.txt"), "{answers:?}");

    let machine =
        answer("ada@example.com", to, 2).replacen("Content-Type", "Auto-Submitted: auto-replied\r\nContent-Type", 1);
    let ignored = json_of(&deliver(&post, &bearer, &machine).await?)?;
    ensure!(ignored["seq"].is_null() && ignored["ignored"].is_string(), "{ignored}");
    let forged = deliver(&post, &bearer, &answer("eve@example.com", to, 3)).await?;
    ensure!(forged.status == 403 && forged.text().contains("was not given to this sender"), "{}", forged.text());
    post.done("PUT", &format!("/v1/conversations/{session}/block"), Some(json!({}))).await?;
    let blocked = deliver(&post, &bearer, &answer("ada@example.com", to, 4)).await?;
    ensure!(blocked.status == 403 && blocked.text().contains("blocked"), "{}", blocked.text());
    post.ann.check()
}
