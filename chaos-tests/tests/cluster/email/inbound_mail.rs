//! Adds a mailbox to the site, and posts emails as a mail server does.

use crate::support::*;
use harness::http::Connection;
use std::time::Duration;

pub const MAILBOX: &str = "support@shop.example";
pub const ACCOUNT: &str = "/v1/channel-accounts/support";
const DELIVERY_TIMEOUT: Duration = Duration::from_secs(90);

/// Adds the channel, and returns the `Authorization` header for the mail server.
pub async fn add_mailbox(cluster: &Cluster, owner: &str, fields: Value) -> anyhow::Result<String> {
    call_ok(cluster, owner, "PUT", ACCOUNT, Some(json!({ "platform": "email", "fields": fields }))).await?;
    Ok(format!("Bearer {}", create_key(&cluster.node(1).client, owner, "mail", &["mail:receive"]).await?))
}

/// Delivers an email to each node in turn, until one accepts or refuses it.
pub async fn deliver(cluster: &Cluster, authorization: &str, email: &str) -> anyhow::Result<Answer> {
    let headers = [("Connection", "close"), ("Authorization", authorization), ("Content-Type", "message/rfc822")];
    let delivered = wait::until("a node responds to the email", DELIVERY_TIMEOUT, async || {
        for node in cluster.members() {
            let Ok(mut connection) = Connection::open(&node.client).await else { continue };
            let result = connection.request("POST", "/v1/mail/inbound/mime", &headers, email.as_bytes()).await;
            if let Ok(response) = result
                && response.status != 503
            {
                return Some(response);
            }
        }
        None
    });
    delivered.await
}
