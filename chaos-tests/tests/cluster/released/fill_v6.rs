//! Fills a release with the features of format version 6, in the site `outlet`.
//! Invariant: no remaining timer changes a recorded response later, and nothing is waiting to be sent.

use super::fill_v4::{LOGO_HEX, wait_for_text};
use super::*;
use crate::bots::shop::Shop;
use crate::email::inbound_mail::{MAILBOX, add_mailbox, deliver};
use harness::http::Connection;

pub const SITE: &str = "outlet";

/// Returns the requests that show the site's data.
pub async fn all(shop: &Shop) -> anyhow::Result<Vec<Request>> {
    settings(shop).await?;
    knowledge(shop).await?;
    let sessions = Box::pin(tickets(shop)).await?;
    let range = format!("from={}&to={}", now_ms()? - 3_600_000, now_ms()? + 3_600_000);
    let mut paths = format!(
        "desk automations webhooks wechat-files knowledge knowledge-sources bots channel-accounts mailboxes \
         search?q=door reports/summary?{range}"
    );
    for session in sessions {
        paths += &format!(
            " conversations/{session} conversations/{session}/events conversations/{session}/emails \
             tickets?sessions={session} customers/{session}/profile"
        );
    }
    Ok(Request::each(&shop.owner.token, "/v1/", &paths))
}

/// A rule with the new conditions, a webhook with details, and a file for WeChat.
async fn settings(shop: &Shop) -> anyhow::Result<()> {
    let when = json!([{ "fact": "text", "contains_any": ["door", "gate"] }, { "fact": "label", "is_not": ["vip"] }]);
    let rule = json!({ "trigger": "visitor_message", "when": when, "actions": [{ "label": "joinery" }] });
    let webhook = json!({ "url": "https://crm.example/events", "on": false, "kinds": ["opened"], "details": true });
    for (path, body) in [
        ("/v1/automations/mark", rule),
        ("/v1/webhooks/crm", webhook),
        ("/v1/wechat-files", json!({ "files": [{ "name": "a1B2c3D4e5.txt", "content": "0123456789abcdef" }] })),
        ("/v1/mail", json!({ "on": true, "sender": "Outlet", "base_url": "https://chat.shop.example" })),
    ] {
        shop.put(path, body).await?;
    }
    Ok(())
}

/// An article with an image, an entry for agents only, two sources, and a bot with a typed flow.
async fn knowledge(shop: &Shop) -> anyhow::Result<()> {
    let bearer = format!("Bearer {}", shop.owner.token);
    let mut connection = Connection::open(&shop.cluster.node(1).client).await?;
    let png = hex::decode(LOGO_HEX)?;
    let image = json_of(&connection.request("POST", "/v1/article-images", &[("Authorization", &bearer)], &png).await?)?;
    let answer = format!("![The menu]({})", image["url"].as_str().context("no image")?);
    let ask = json!([{ "attribute": "contact", "prompt": "Your address?", "type": "email" }]);
    let site = "https://www.shop.example/help";
    for (path, body) in [
        ("/v1/knowledge/Menu", json!({ "questions": ["Where is the menu?"], "answer": answer, "public": true })),
        ("/v1/knowledge/Margin", json!({ "answer": "Give at most 15%.", "agents_only": true })),
        ("/v1/knowledge/Callback", json!({ "questions": ["Write to me"], "ask": ask, "answer": "We will." })),
        ("/v1/knowledge-sources/plain", json!({ "url": site, "on": false })),
        ("/v1/knowledge-sources/site", json!({ "url": site, "on": false, "robots": true, "visibility": "agents" })),
        ("/v1/bots/helper", json!({ "on": false, "source_links": false })),
    ] {
        shop.put(path, body).await?;
    }
    Ok(())
}

/// Closed tickets with a third party's email, a forward, a changed customer and a merge. Returns their sessions.
async fn tickets(shop: &Shop) -> anyhow::Result<[String; 3]> {
    let fields = json!({ "address": MAILBOX, "folders": "off", "quoting": "on",
        "acknowledgment": "on", "sender_name": "The outlet" });
    let bearer = add_mailbox(&shop.cluster, &shop.owner.token, fields).await?;
    let receive = async |headers: &str, text: &str| {
        let raw = format!("To: {MAILBOX}\r\nSubject: Door\r\n{headers}\r\n\r\n{text}\r\n");
        session_of(&json_of(&deliver(&shop.cluster, &bearer, &raw).await?)?)
    };
    let post = async |session: &str, action: &str, body: Value| {
        shop.post(&format!("/v1/conversations/{session}/{action}"), body).await
    };
    let ticket =
        receive("From: mia@example.org\r\nCc: noa@example.org\r\nMessage-ID: <1@example.org>", "My door").await?;
    receive("From: noa@example.org\r\nIn-Reply-To: <1@example.org>", "My trade price?").await?;
    let forwarded = receive("From: boss@example.org\r\nMessage-ID: <2@example.org>", "Her door").await?;
    post(&forwarded, "ticket/customer", json!({ "address": "mia@example.org" })).await?;
    post(&forwarded, "ticket/merge", json!({ "into": ticket })).await?;
    post(&ticket, "emails", json!({ "text": "It has left.", "to": ["mia@example.org"], "cc": [] })).await?;

    let forward = json!({ "to": "carrier@example.org", "subject": "Fwd: Door", "forward_of": ticket });
    let side = session_of(&shop.post("/v1/mailboxes/support/sessions", forward).await?)?;
    post(&side, "events", json!({ "reopen": { "conversation": 0 } })).await?;
    post(&side, "emails", json!({ "text": "Where is it?" })).await?;
    for session in [&side, &ticket] {
        let events = format!("/v1/conversations/{session}/events");
        let is_sent = async || shop.get(&events).await.ok()?.to_string().contains("platform_id").then_some(());
        wait::until("the email is sent", 4 * WAIT_TIMEOUT, is_sent).await?;
        post(session, "close", json!({})).await?;
    }
    wait_for_text(shop, &format!("/v1/conversations/{ticket}"), "joinery").await?;
    Ok([ticket, forwarded, side])
}

fn session_of(response: &Value) -> anyhow::Result<String> {
    response["session"].as_str().map(str::to_owned).with_context(|| format!("no session: {response}"))
}
