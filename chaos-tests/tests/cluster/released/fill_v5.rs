//! Fills a release with the features of format version 5, in the site `store`.
//! Invariant: no remaining timer changes a recorded response later, and nothing is waiting to be sent.

use super::fill_v4::wait_for_text;
use super::*;
use crate::bots::identity::verified_visitor;
use crate::bots::shop::Shop;
use crate::channels::callbacks::{Content, Kind, SECRET};
use crate::channels::mock::Mock;
use crate::email::inbound_mail::{MAILBOX, add_mailbox, deliver};
use harness::receiver::{Answer, Receiver};

pub const SITE: &str = "store";
/// The first email of the recorded thread.
pub const EMAIL: &str = "From: Mia <mia@home.example>\r\nTo: support@shop.example\r\nCc: noa@home.example\r\n\
    Subject: Lamp\r\nMessage-ID: <lamp@home.example>\r\nContent-Type: text/html\r\n\r\n<p>My <b>parcel</b> is late</p>\r\n";

/// Returns the requests that show the site's data.
pub async fn all(shop: &Shop) -> anyhow::Result<Vec<Request>> {
    let server = Mock::start(Kind::Api).await?;
    let key = create_key(
        &shop.cluster.node(1).client,
        &shop.owner.token,
        "replies",
        &["conversations:read", "conversations:write"],
    )
    .await?;
    settings(shop).await?;
    knowledge(shop, &server).await?;
    Box::pin(dialog(shop, &server)).await?;
    Box::pin(email_thread(shop, &key)).await?;
    oauth_mailbox(shop).await?;
    Box::pin(whatsapp(shop, &key)).await?;
    import(shop).await?;
    close_and_list(shop).await
}

fn conversation_path(of: &Value) -> anyhow::Result<String> {
    Ok(format!("/v1/conversations/{}", of["session"].as_str().with_context(|| format!("no session: {of}"))?))
}

/// Targets per channel, an automation rule, the help center, expiry without a period, and an LLM's extra fields.
async fn settings(shop: &Shop) -> anyhow::Result<()> {
    let when = json!([{ "fact": "text", "contains": "parcel" }]);
    for (path, body) in [
        ("/v1/sla", json!({ "channels": [{ "channel": "email", "first_response_seconds": 7_200 }] })),
        (
            "/v1/automations/mark",
            json!({ "trigger": "visitor_message", "when": when, "actions": [{ "label": "post" }] }),
        ),
        ("/v1/appearance", json!({ "help_center": true })),
        ("/v1/settings", json!({ "expire_inactive_customers": true, "expire_form_answers": true })),
        ("/v1/attributes/visitor/plan", json!({ "type": "text" })),
        ("/v1/mail", json!({ "on": true, "sender": "Store", "base_url": "https://chat.shop.example" })),
    ] {
        shop.put(path, body).await?;
    }
    shop.add_llm(json!({ "on": false, "extra": { "reasoning_effort": "low" } })).await.map(drop)
}

/// An article, and a source with a deleted entry.
async fn knowledge(shop: &Shop, server: &Mock) -> anyhow::Result<()> {
    shop.post("/v1/knowledge", json!({ "names": ["Returns"], "public": true, "category": "Orders" })).await?;
    let entries =
        ["Gifts", "Pets"].map(|name| json!({ "name": name, "questions": [name], "answer": "Ask at the desk." }));
    server.state().pages.insert("/faq.json", (200, json!(entries)));
    shop.put("/v1/knowledge-sources/faq", json!({ "url": format!("{}/faq.json", server.url) })).await?;
    shop.wait_for("/v1/knowledge-sources", |list| list["sources"][0]["run"]["added"] == 2).await?;
    shop.delete("/v1/knowledge/Pets").await?;
    shop.put("/v1/knowledge-sources/faq", json!({ "on": false })).await.map(drop)
}

/// A verified visitor who uses a menu, confirms an action and gives feedback, and a file above 10 MiB.
async fn dialog(shop: &Shop, server: &Mock) -> anyhow::Result<()> {
    server.state().pages.insert("/orders/mia", (200, json!({ "status": "canceled" })));
    let action = json!({ "method": "POST", "url": server.url.clone() + "/orders/{{identity.user}}",
        "headers": { "Authorization": SECRET }, "results": [{ "name": "status", "pointer": "/status" }] });
    shop.put("/v1/bot-actions/cancel", action).await?;
    let flow = json!({ "questions": ["Cancel my order"], "call": "cancel", "answer": "It is {{result.status}}.",
        "ask": [{ "attribute": "order", "prompt": "Which one?", "pattern": "[0-9]{5}" }],
        "buttons": [{ "text": "Returns", "entry": "Returns" }] });
    shop.put("/v1/knowledge/Cancel", flow).await?;
    let bot = json!({ "feedback": true, "menu": ["Cancel"], "phrases": [{ "class": "opener", "text": "ahoy" }],
        "texts": [{ "language": "en", "name": "greeting", "text": "Welcome" }],
        "patterns": [{ "attribute": "coupon", "regex": "SALE\\w+" }] });
    shop.set_bot("helper", bot).await?;
    let mia = verified_visitor(shop, "mia").await?;
    for line in ["ahoy", "Cancel my order", "48213"] {
        shop.ask(&mia, line).await?;
    }
    shop.ask(&mia, "Confirm").await?.expect_answer("knowledge", "It is canceled.")?;
    shop.ask(&mia, "That helped").await?;
    let file = fill::upload(&shop.cluster, &shop.owner.token, mia.session, "log.txt", &vec![b'a'; 11 << 20]).await?;
    shop.post(&mia.path("/events"), json!({ "note": { "text": "the log", "attachments": [file] } })).await?;
    mia.close().await?;
    shop.put("/v1/bots/helper", json!({ "on": false })).await.map(drop)
}

/// An urgent ticket of a linked customer, with a rule's label, an undone reply and a sent one, and a filtered email.
async fn email_thread(shop: &Shop, key: &str) -> anyhow::Result<()> {
    let customer = json!({ "email": "mia@home.example", "name": "Mia Park", "attributes": { "plan": "gold" } });
    shop.put("/v1/customers", json!({ "customers": [customer] })).await?;
    let fields = json!({ "address": MAILBOX, "signature": "Regards" });
    let bearer = add_mailbox(&shop.cluster, &shop.owner.token, fields).await?;
    let path = conversation_path(&json_of(&deliver(&shop.cluster, &bearer, EMAIL).await?)?)?;
    wait_for_text(shop, &path, r#""post""#).await?;
    shop.put(&format!("{path}/ticket"), json!({ "priority": "urgent" })).await?;
    let post = async |end: &str, body| call_ok(&shop.cluster, key, "POST", &format!("{path}/{end}"), Some(body)).await;
    let mistake = post("emails", json!({ "text": "A mistake" })).await?;
    post("events", json!({ "recall": { "of": mistake["seq"] } })).await?;
    post("emails", json!({ "text": "It has left.", "bcc": ["boss@shop.example"] })).await?;
    let events = format!("{path}/events");
    let is_sent = async || shop.get(&events).await.ok()?.to_string().contains("platform_id").then_some(());
    wait::until("the reply is sent", 4 * WAIT_TIMEOUT, is_sent).await?;
    let away = format!("From: bo@example.org\r\nTo: {MAILBOX}\r\nAuto-Submitted: auto-replied\r\n\r\nI am away\r\n");
    deliver(&shop.cluster, &bearer, &away).await?;
    wait_for_text(shop, "/v1/filtered-emails", "bo@example.org").await
}

async fn oauth_mailbox(shop: &Shop) -> anyhow::Result<()> {
    let provider = Receiver::start("127.0.0.1").await?;
    provider.answer(|_, _| Answer::Json(json!({ "access_token": "a", "refresh_token": "r", "expires_in": 3_600 })));
    let fields =
        json!({ "address": "sales@shop.example", "oauth": "microsoft", "client_id": "app", "client_secret": SECRET });
    let path = "/v1/channel-accounts/sales";
    shop.put(path, json!({ "platform": "email", "base_url": provider.url(), "fields": fields })).await?;
    let grant = json!({ "code": "consent", "redirect_uri": "https://chat.shop.example/admin/", "code_verifier": "v" });
    let result = shop.post(&format!("{path}/authorize"), grant).await?;
    ensure!(result["ok"] == true, "{result}");
    shop.put(path, json!({ "on": false })).await.map(drop)
}

/// A rating by message, a template, and a supervisor's link between two customers.
async fn whatsapp(shop: &Shop, key: &str) -> anyhow::Result<()> {
    let mock = Mock::start(Kind::Whatsapp).await?;
    let nodes = shop.cluster.clients_from(0);
    let account = "/v1/channel-accounts/whatsapp";
    shop.put(account, mock.account()).await?;
    shop.put(account, json!({ "rating_text": "Happy?", "fields": { "waba_id": "2002" } })).await?;
    let write = async |id, text| {
        let mut callback = mock.callback(1, id, Content::Text(text))?;
        callback.path = callback.path.replace("/shop/", &format!("/{SITE}/"));
        callback.deliver(&nodes, 0).await
    };
    write(1, "Hello").await?;
    let inbox = shop.wait_for("/v1/inbox?channel=whatsapp", |inbox| inbox["lines"][0].is_object()).await?;
    let path = conversation_path(&inbox["lines"][0])?;
    call_ok(&shop.cluster, key, "POST", &format!("{path}/events"), Some(json!({ "text": "Hello again" }))).await?;
    shop.post(&format!("{path}/close"), json!({})).await?;
    // The request leaves a minute after an answered conversation closes.
    let is_asked = async || mock.state().requests.concat().contains("Happy?").then_some(());
    wait::until("the rating request", 4 * WAIT_TIMEOUT, is_asked).await?;
    shop.wait_for(&path, |view| view["link"]["queued"] == json!([])).await?;
    write(2, "4").await?;
    shop.wait_for(&path, |view| view["rating"]["score"] == 4).await?;

    let template =
        json!({ "name": "hello", "language": "en", "components": [{ "type": "BODY", "text": "Hi {{name}}" }] });
    mock.state().pages.insert("/v26.0/2002/message_templates", (200, json!({ "data": [template] })));
    let body = json!({ "name": "hello", "language": "en", "variables": { "name": "Uma" } });
    call_ok(&shop.cluster, key, "POST", &format!("{path}/templates"), Some(body)).await?;
    mock.wait("the template", |state| state.requests.concat().contains("Uma")).await?;
    shop.wait_for(&path, |view| view["link"]["queued"] == json!([])).await?;
    let uma = shop.post("/v1/customers", json!({ "email": "uma@home.example" })).await?;
    let merge = format!("{}/merge", path.replace("conversations", "customers"));
    shop.post(&merge, json!({ "into": uma["session"] })).await?;
    shop.put(account, json!({ "on": false })).await.map(drop)
}

/// An imported conversation, and the import's report.
async fn import(shop: &Shop) -> anyhow::Result<()> {
    let message = json!({ "line": 2, "cid": "m1", "at_ms": now_ms()? - 1_000, "is_customer": true, "text": "Old" });
    let item = json!({ "line": 1, "conversation": { "id": "1" }, "messages": [message], "is_last": true });
    let stored = shop.post("/v1/imports", json!({ "source": "crm", "items": [item] })).await?;
    ensure!(stored["rejected"] == json!([]), "{stored}");
    let progress = json!({ "messages": 1, "messages_done": 1, "rejected_count": 0, "rejected": [], "finished": true });
    shop.post("/v1/imports", json!({ "source": "crm", "progress": progress })).await.map(drop)
}

/// Closes all conversations, which ends their timers. The Filtered list is left out, because its emails expire.
async fn close_and_list(shop: &Shop) -> anyhow::Result<Vec<Request>> {
    let range = format!("from={}&to={}", now_ms()? - 3_600_000, now_ms()? + 3_600_000);
    let mut paths = format!(
        "sla appearance settings automations bots bot-actions connectors knowledge knowledge-sources imports \
         channel-accounts sites/{SITE}/articles search?q=lamp reports/bots?{range} reports/summary?{range}"
    );
    for conversation in shop.get("/v1/conversations").await?["conversations"].as_array().context("no list")? {
        let path = conversation_path(conversation)?;
        if conversation["state"] == "waiting" {
            shop.post(&format!("{path}/close"), json!({})).await?;
        }
        let session = conversation["session"].as_str().context("no session")?;
        if shop.get(&path).await?["conversations"] != 0 {
            paths += &format!(
                " conversations/{session} conversations/{session}/events conversations/{session}/emails \
                 tickets?sessions={session} customers/{session}/profile"
            );
        }
    }
    Ok(Request::each(&shop.owner.token, "/v1/", &paths))
}
