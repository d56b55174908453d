//! Gives a site a backlog of email tickets, automation rules and an SLA.
//! Invariant: the simulated agents take no email, so the backlog stays in the queue, ahead of every chat.

use anyhow::{Context, ensure};
use futures_util::future::try_join_all;
use harness::cluster::Cluster;
use harness::http::Connection;
use serde_json::{Value, json};

use super::rules;
use crate::bots::request;

const BACKLOG: usize = 10_000;
const RULES: usize = 20;
const MAILBOX: &str = "support@shop.example";
/// Emails that are delivered in parallel.
const SENDERS: usize = 8;

/// # Errors
/// A node refuses a setting or an email.
pub async fn add_backlog(cluster: &Cluster, token: &str) -> anyhow::Result<()> {
    let call = async |method, path, body: Value| request(&cluster.node(1).client, token, method, path, &body).await;
    let fields = json!({ "address": MAILBOX });
    call("PUT", "/v1/channel-accounts/support", json!({ "platform": "email", "fields": fields })).await?;
    // The whole backlog is overdue when the measurement begins.
    call("PUT", "/v1/sla", json!({ "first_response_seconds": 5, "next_response_seconds": 300 })).await?;
    rules::add(cluster, token, RULES).await?;
    let key = call("POST", "/v1/keys", json!({ "name": "mail", "scopes": ["mail:receive"] })).await?;
    let bearer = format!("Bearer {}", key["key"].as_str().context("no API key")?);
    try_join_all((0..SENDERS).map(|sender| send_emails(cluster, &bearer, sender))).await?;
    let counts = call("GET", "/v1/inbox/counts", Value::Null).await?;
    ensure!(counts["waiting"] == BACKLOG, "the backlog is incomplete: {counts}");
    Ok(())
}

async fn send_emails(cluster: &Cluster, bearer: &str, sender: usize) -> anyhow::Result<()> {
    let mut connection = Connection::open(&cluster.clients_from(sender)[0]).await?;
    let headers = [("Authorization", bearer), ("Content-Type", "message/rfc822")];
    for number in (sender..BACKLOG).step_by(SENDERS) {
        let email = format!(
            "From: customer-{number}@home.example\r\nTo: {MAILBOX}\r\nSubject: Order {number}\r\n\
             Message-ID: <{number}@home.example>\r\n\r\nWhere is the parcel of order {number}?\r\n"
        );
        let answer = connection.request("POST", "/v1/mail/inbound/mime", &headers, email.as_bytes()).await?;
        ensure!(answer.status < 300, "an email was refused: {} {}", answer.status, answer.text());
    }
    Ok(())
}
