//! Sends the JSON examples of the guides to a node, as a developer who copies them does.

use crate::desk::reports;
use crate::support::*;
use everdesk_client::Config;
use harness::guide_examples::{GUIDES, examples};
use harness::receiver::Receiver;
use harness::smtp::SmtpServer;
use proto::client::Party;
use serde_json::Deserializer;

/// Routes whose examples need something that a test node lacks: the end of the route, and the expected refusal.
const REFUSED: [(&str, &str); 3] = [
    ("/v1/visitors/transcript/mail", "has no email address on file"),
    ("/answers", "requires an API key"),
    ("/assist", "agent assist is off"),
];

#[tokio::test]
async fn node_accepts_every_example_in_the_guides() -> anyhow::Result<()> {
    let cluster = Cluster::start_with(1, &["--webhook-allow", "127.0.0.0/8"]).await?;
    let receiver = Receiver::start("127.0.0.1").await?;
    let (_, owner) = add_account(&cluster, SITE, "olga", "owner").await?;
    let (id, ann_token) = add_account(&cluster, SITE, "ann", "agent").await?;
    let (_, bob_token) = add_account(&cluster, SITE, "bob", "agent").await?;
    add_account(&cluster, SITE, "pia", "agent").await?;
    call_ok(&cluster, &owner, "PUT", "/v1/teams/t2", Some(json!({ "name": "Sales" }))).await?;
    let order = json!({ "type": "number" });
    call_ok(&cluster, &owner, "PUT", "/v1/attributes/conversation/order", Some(order)).await?;
    let smtp = SmtpServer::start().await?;
    let fields = json!({ "address": "help@shop.example", "smtp_server": smtp.address.to_string() });
    let mailbox = json!({ "platform": "email", "fields": fields });
    call_ok(&cluster, &owner, "PUT", "/v1/channel-accounts/support", Some(mailbox)).await?;

    let ann = Person::start(Config::new(vec![cluster.node(1).client.clone()], ann_token.clone(), Party::Agent(id)));
    let (new, visitor) = Person::visitor(&cluster, 0).await?;
    let (silent, _page) = Person::visitor(&cluster, 0).await?;
    let question_seq = visitor.client.send(new.session, "Where is my parcel?").await?.seq;
    ann.wait("ann is assigned", |received| received.assignee(new.session)).await?;
    let reply_seq = ann.client.send(new.session, "I look").await?.seq;
    let conversation = format!("/v1/conversations/{}", new.session);
    let file = upload(&cluster, &ann_token, &format!("{conversation}/attachments?name=a.txt")).await?;
    let in_an_hour = reports::now_ms()? + 3_600_000;
    let substitutions = [
        ("1820000000000", in_an_hour.to_string()),
        (r#""reply_to":3"#, format!(r#""reply_to":{question_seq}"#)),
        (r#""of":3"#, format!(r#""of":{question_seq}"#)),
        (r#""of":5"#, format!(r#""of":{reply_seq}"#)),
        (r#""old":"...""#, format!(r#""old":"{PASSWORD}""#)),
        (r#""...""#, format!(r#""{PASSWORD}""#)),
        ("0a1b2c3d4e5f60718293a4b5c6d7e8f9", file),
        ("https://push.example.com", receiver.url()),
        ("https://llm.example.com", receiver.url()),
    ];
    let mut sent = 0;
    for guide in GUIDES {
        let text = std::fs::read_to_string(format!("../docs/{guide}"))?;
        for (line, (method, path), json) in examples(&text) {
            let token = match path {
                "/v1/me/password" => &bob_token,
                "/v1/visitors/transcript/mail" => &new.token,
                _ if path.starts_with("/v1/me/") || path.ends_with("/events") => &ann_token,
                _ => &owner,
            };
            // These examples show a response.
            if method == "GET" || path.ends_with("/attachments") {
                continue;
            }
            let session = if path.ends_with("/invite") { silent.session } else { new.session };
            let path = path.replace("{session}", &session.to_string()).replace("{agent}", "bob");
            let path = path.replace("{name}", "mine").replace("{label}", "refund");
            let json = substitutions.iter().fold(json, |json, (from, to)| json.replace(from, to));
            for body in Deserializer::from_str(&json).into_iter::<Value>() {
                let response = call_any(&cluster, token, method, &path, Some(body?)).await?;
                let is_refused =
                    REFUSED.iter().any(|(suffix, reason)| path.ends_with(suffix) && response.text().contains(reason));
                ensure!(
                    response.status < 300 || is_refused,
                    "docs/{guide}:{line}: {method} {path}: {}",
                    response.text()
                );
                sent += 1;
            }
        }
    }
    ensure!(sent >= 30, "only {sent} examples were found");
    Ok(())
}

async fn upload(cluster: &Cluster, token: &str, path: &str) -> anyhow::Result<String> {
    let bearer = format!("Bearer {token}");
    let headers = [("Authorization", bearer.as_str()), ("Content-Type", "text/plain"), ("Connection", "close")];
    let mut connection = harness::http::Connection::open(&cluster.node(1).client).await?;
    let file = json_of(&connection.request("POST", path, &headers, b"hello").await?)?;
    Ok(file["id"].as_str().context("no id")?.to_owned())
}
