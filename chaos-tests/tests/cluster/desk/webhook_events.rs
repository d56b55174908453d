//! Tests of what a webhook gets only if it asks: `opened`, `missed`, the customer and the ticket, and a test event.

use super::webhooks::is_signed;
use super::*;
use crate::bots::identity::verified_visitor;
use crate::bots::shop::Shop;
use crate::support::{call_any, call_ok, create_key};
use harness::receiver::{Answer, Receiver};
use proto::client::Act;
use serde_json::json;

/// Creates a webhook with its own receiver.
async fn subscribe(shop: &Shop, name: &str, mut settings: Value) -> anyhow::Result<Receiver> {
    let receiver = Receiver::start("127.0.0.1").await?;
    settings["url"] = receiver.url().into();
    shop.put(&format!("/v1/webhooks/{name}"), settings).await?;
    Ok(receiver)
}

/// Waits until the receiver has accepted `count` payloads, and returns all that it has accepted.
async fn accepted(receiver: &Receiver, count: usize) -> anyhow::Result<Vec<Value>> {
    let found = wait::until("the payloads arrive", wait_timeout() * 2, async || {
        let accepted = receiver.deliveries().into_iter().filter(|delivery| delivery.accepted);
        Some(accepted.map(|delivery| delivery.body).collect::<Vec<_>>()).filter(|all| all.len() >= count)
    });
    found.await.with_context(|| format!("{:?}", receiver.deliveries()))
}

fn types(payloads: &[Value]) -> Vec<&str> {
    payloads.iter().filter_map(|payload| payload["type"].as_str()).collect()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn only_a_webhook_that_asks_gets_opened_and_details() -> anyhow::Result<()> {
    let shop = Shop::start(1).await?;
    let mia = verified_visitor(&shop, "u17").await?;
    let plain = subscribe(&shop, "plain", json!({})).await?;
    let crm = subscribe(&shop, "crm", json!({ "kinds": ["opened", "message"], "details": true })).await?;
    // The retry of a message must not repeat its `opened`.
    crm.answer(|_, at| if at == 1 { Answer::Status(500, String::new()) } else { Answer::Accept });
    mia.send("Hello").await?;
    mia.send("Anybody there?").await?;
    let chat = accepted(&crm, 3).await?;
    ensure!(types(&chat) == ["opened", "message", "message"], "{chat:?}");
    ensure!(chat[0]["id"] == format!("{}-opened", chat[1]["id"].as_str().context("no ID")?), "{chat:?}");
    for payload in &chat {
        let customer = &payload["customer"];
        let ticket = &payload["ticket"];
        ensure!(customer["user"] == "u17" && customer["email"] == "mia@home.example", "{payload}");
        ensure!(ticket["number"] == 1 && ticket["channel"] == "web" && ticket["state"] == "waiting", "{payload}");
    }
    for payload in accepted(&plain, 2).await? {
        let fields = payload.as_object().context("no object")?;
        let released = ["event", "id", "site", "ticket_number", "timestamp", "type", "visitor"];
        ensure!(fields.keys().all(|name| released.contains(&name.as_str())), "{payload}");
        ensure!(payload["type"] == payload["event"]["kind"], "{payload}");
    }

    // No reply is sent, so nothing connects to this mail server.
    let fields = json!({ "address": "help@shop.example", "smtp_server": plain.address.to_string() });
    shop.put("/v1/channel-accounts/support", json!({ "platform": "email", "fields": fields })).await?;
    let customer = json!({ "email": "noah@example.org", "user": "u18", "name": "Noah" });
    let created =
        shop.post("/v1/tickets", json!({ "customer": customer, "subject": "Zipper", "text": "Broken" })).await?;
    let opened = accepted(&crm, 5).await?.swap_remove(3);
    let customer = &opened["customer"];
    let ticket = &opened["ticket"];
    ensure!(opened["type"] == "opened" && opened["event"]["text"] == "Broken", "{opened}");
    ensure!(
        customer["id"] == created["customer"] && customer["user"] == "u18" && customer["name"] == "Noah",
        "{opened}"
    );
    ensure!(ticket["number"] == created["number"] && ticket["subject"] == "Zipper", "{opened}");
    ensure!(ticket["channel"] == "email" && ticket["mailbox"] == "support", "{opened}");
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn replayed_dead_letter_has_no_erased_details() -> anyhow::Result<()> {
    let shop = Shop::start(1).await?;
    let mia = verified_visitor(&shop, "u17").await?;
    let crm = subscribe(&shop, "crm", json!({ "kinds": ["opened"], "details": true, "give_up_s": 1 })).await?;
    crm.answer(|_, _| Answer::Status(422, String::new()));
    mia.send("Hello").await?;
    shop.wait_for("/v1/webhooks/crm", |status| status["dead"] == 1).await?;
    ensure!(crm.deliveries()[0].text.contains("mia@home.example"), "{:?}", crm.deliveries());
    shop.delete(&format!("/v1/customers/{}", mia.session)).await?;
    crm.answer(|_, _| Answer::Accept);
    shop.post("/v1/webhooks/crm/replay", json!({})).await?;
    let replayed = accepted(&crm, 1).await?.remove(0);
    ensure!(replayed["type"] == "gone" && replayed.get("customer").or(replayed.get("ticket")).is_none(), "{replayed}");
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn unread_replies_cause_one_missed_event_after_a_failover() -> anyhow::Result<()> {
    let mut shop = Shop::start(3).await?;
    let push = subscribe(&shop, "push", json!({ "kinds": ["missed"] })).await?;
    let broken = subscribe(&shop, "broken", json!({ "kinds": ["missed"], "give_up_s": 1 })).await?;
    broken.answer(|_, _| Answer::Status(422, String::new()));
    let (_, ann) = shop.online_agent("ann").await?;
    let mia = verified_visitor(&shop, "u17").await?;
    let reader = shop.visitor().await?;
    for visitor in [&reader, &mia] {
        visitor.send("Hello").await?;
        shop.wait_for(&visitor.path(""), |view| view["state"] == "open").await?;
    }
    let read = ann.client.send(reader.session, "You read this").await?.seq;
    reader.person.client.cursor(reader.session, Some(read), Some(read)).await?;
    ann.client.act(reader.session, Act::Note { text: "private".into(), mentions: Vec::new() }).await?;
    for text in ["One", "Two", "Three"] {
        ann.client.send(mia.session, text).await?;
    }
    let victim = leader(&shop.cluster, Target::Session(mia.session)).await?;
    ensure!(push.deliveries().is_empty(), "the visitor had no time to read");
    shop.cluster.kill(victim);

    let missed = accepted(&push, 1).await?.remove(0);
    ensure!(missed["type"] == "missed" && missed["event"]["text"] == "Three", "{missed}");
    ensure!(missed["missed"] == json!({ "user": "u17", "unread": 3 }) && missed.get("customer").is_none(), "{missed}");
    shop.wait_for("/v1/webhooks/broken", |status| status["dead"] == 1).await?;
    let dead = shop.get("/v1/webhooks/broken/dead").await?;
    broken.answer(|_, _| Answer::Accept);
    shop.post("/v1/webhooks/broken/replay", json!({ "letter": dead["letters"][0]["letter"] })).await?;
    ensure!(accepted(&broken, 1).await?[0]["id"] == missed["id"], "{dead}");
    let all = push.deliveries();
    ensure!(all.iter().all(|delivery| missed["id"] == delivery.id.as_str()), "{all:?}");
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn key_for_webhooks_can_test_them_but_gets_no_customers() -> anyhow::Result<()> {
    let shop = Shop::start(1).await?;
    let receiver = Receiver::start("127.0.0.1").await?;
    let addr = &shop.cluster.node(1).client;
    let narrow = create_key(addr, &shop.owner.token, "narrow", &["webhook-endpoints:write"]).await?;
    let wide = create_key(addr, &shop.owner.token, "wide", &["webhook-endpoints:write", "conversations:read"]).await?;
    let created = shop.put("/v1/webhooks/crm", json!({ "url": receiver.url() })).await?;
    for (key, kinds, details, expected) in [
        (&narrow, "opened", false, 200),
        (&narrow, "missed", false, 403),
        (&narrow, "message", true, 403),
        (&narrow, "+details", false, 422),
        (&wide, "missed", true, 200),
    ] {
        let body = json!({ "url": receiver.url(), "kinds": [kinds], "details": details });
        let status = call_any(&shop.cluster, key, "PUT", "/v1/webhooks/crm", Some(body)).await?.status;
        ensure!(status == expected, "{kinds}, {details}: {status}");
    }
    // The kept options need the same scopes, so this key cannot redirect the customers' details.
    for (key, on, expected) in [(&narrow, false, 403), (&wide, false, 200), (&narrow, true, 403), (&wide, true, 200)] {
        let body = json!({ "url": receiver.url(), "on": on });
        let answer = call_any(&shop.cluster, key, "PUT", "/v1/webhooks/crm", Some(body)).await?;
        ensure!(answer.status == expected, "{}", answer.text());
    }
    for (answer, status) in [(Answer::Status(410, String::new()), 410), (Answer::Accept, 204)] {
        receiver.answer(move |_, _| answer.clone());
        let result = call_ok(&shop.cluster, &narrow, "POST", "/v1/webhooks/crm/test", None).await?;
        ensure!(result["status"] == status && result["delivered"] == (status == 204), "{result}");
    }
    let sent = receiver.deliveries().pop().context("no delivery")?;
    ensure!(is_signed(&sent, created["secret"].as_str().context("no secret")?)?, "{sent:?}");
    ensure!(sent.body["type"] == "test" && sent.body["customer"]["name"] == "Test customer", "{sent:?}");
    let shown = shop.get("/v1/webhooks/crm").await?;
    ensure!(shown["on"] == true && shown["details"] == true && shown["kinds"] == json!(["missed"]), "{shown}");
    shop.put("/v1/webhooks/crm", json!({ "details": false })).await?;
    let shown = shop.get("/v1/webhooks/crm").await?;
    ensure!(shown["details"].is_null() && shown["kinds"] == json!(["missed"]), "{shown}");
    let is_limited = async || {
        let answer = call_any(&shop.cluster, &narrow, "POST", "/v1/webhooks/crm/test", None).await.ok()?;
        (answer.status == 429).then_some(())
    };
    wait::until("test deliveries are limited", wait_timeout(), is_limited).await?;
    Ok(())
}
