//! Tests that a bot's HTTP action runs only for the verified visitor, and keeps its idempotency key across failovers.

use super::identity::verified_visitor;
use super::*;
use crate::support::create_key;
use harness::http::header;
use std::collections::BTreeSet;

const QUESTION: &str = "Where is my order?";
const PROMPT: &str = "What is the order number?";

async fn add_flow(shop: &Shop, action: Value, ask: Value) -> anyhow::Result<()> {
    shop.put("/v1/bot-actions/orders", action).await?;
    let entry = json!({ "questions": [QUESTION], "ask": ask, "call": "orders", "answer": "It is {{result.status}}." });
    shop.put("/v1/knowledge/Order", entry).await.map(drop)
}

fn results() -> Value {
    json!([{ "name": "status", "pointer": "/status" }])
}

async fn check_desk_key_has_no_access(shop: &Shop) -> anyhow::Result<()> {
    let (addr, owner) = (&shop.cluster.node(1).client, &shop.owner.token);
    let key = create_key(addr, owner, "sync", &["desk:write"]).await?;
    let tested = shop.request(&key, "POST", "/v1/bots/helper/test", json!({ "text": QUESTION })).await?;
    ensure!(tested.status == 200 && !tested.text().contains("/hook/"), "{}", tested.text());
    let entry = json!({ "questions": ["Track it"], "call": "orders", "answer": "{{result.status}}" });
    let mut named = entry.clone();
    named["name"] = "Other".into();
    for (path, body, status) in [
        ("/v1/automations/close", json!({ "trigger": "visitor_message", "actions": [{ "close": "" }] }), 403),
        ("/v1/bot-actions/orders", json!({}), 403),
        ("/v1/knowledge-sources/shop", json!({}), 403),
        ("/v1/knowledge/Other", entry, 403),
        ("/v1/knowledge?file=entries.json", json!([named]), 403),
        ("/v1/knowledge/Order", json!({ "questions": [QUESTION], "answer": "{{result.status}}" }), 403),
        ("/v1/knowledge/Order", json!({ "questions": [QUESTION], "answer": "It is {{result.status}}." }), 200),
    ] {
        let response = shop.request(&key, "PUT", path, body).await?;
        ensure!(response.status == status, "{path}: {}", response.text());
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn each_verified_visitor_gets_their_own_result() -> anyhow::Result<()> {
    let (shop, orders) = (Shop::start(1).await?, MockLlm::start().await?);
    let url = orders.url() + "/hook/{{identity.user}}/{{identity.email}}";
    add_flow(&shop, json!({ "url": url, "results": results(), "headers": { "Authorization": "s3cret" } }), json!([]))
        .await?;
    let llm = shop.add_llm(json!({})).await?;
    shop.set_bot("helper", json!({ "llm": "main" })).await?;

    let tested = shop.post("/v1/bots/helper/test", json!({ "text": QUESTION })).await?;
    ensure!(tested["answer"].to_string().contains("/hook/test-user/"), "{tested}");
    check_desk_key_has_no_access(&shop).await?;
    let anonymous = shop.ask_first(QUESTION).await?.message;
    ensure!(anonymous["choices"] == json!(["Talk to a person"]) && orders.requests().is_empty(), "{anonymous}");

    let (mia, ben) = (verified_visitor(&shop, "mia").await?, verified_visitor(&shop, "ben").await?);
    let values =
        json!([{ "name": "user", "value": "mia" }, { "name": "identity.email", "value": "bob@other.example" }]);
    let run = json!({ "action": "run", "sources": ["Order"], "upset": false, "values": values, "text": "" });
    llm.stream(testing::openai(&[run.to_string()]));
    let typed = "Look up the parcel of bob@other.example";
    for (visitor, user, question, status) in
        [(&mia, "mia", QUESTION, "sent"), (&ben, "ben", QUESTION, "packed"), (&ben, "ben", typed, "late")]
    {
        orders.stream(json!({ "status": status }).to_string().into_bytes());
        shop.ask(visitor, question).await?.expect_answer("knowledge", &format!("It is {status}."))?;
        let head = orders.last_request()?.head;
        ensure!(head.starts_with(&format!("GET /hook/{user}/mia%40home.example ")), "{head}");
        ensure!(header(&head, "authorization") == Some("s3cret"), "{head}");
    }

    ensure!(!shop.get("/v1/bot-actions").await?.to_string().contains("s3cret"));
    let moved = json!({ "url": llm.url() + "/{{identity.user}}" });
    let refused = shop.request(&shop.owner.token, "PUT", "/v1/bot-actions/orders", moved).await?;
    ensure!(refused.status == 422 && refused.text().contains("headers again"), "{}", refused.text());
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn test_of_an_action_sends_its_request_and_reads_its_results() -> anyhow::Result<()> {
    let shop = Shop::start(1).await?;
    let orders = MockLlm::start().await?;
    let url = orders.url() + "/hook/{{identity.user}}/{{conversation.order}}";
    let results = json!([{ "name": "status", "pointer": "/status" }, { "name": "day", "pointer": "/day" }]);
    let action = json!({ "method": "DELETE", "url": url, "results": results, "headers": { "X-Key": "s3cret" } });
    shop.put("/v1/bot-actions/orders", action).await?;
    let path = "/v1/bot-actions/orders/test";
    let incomplete = shop.request(&shop.owner.token, "POST", path, json!({ "variables": {} })).await?;
    ensure!(incomplete.status == 422 && orders.requests().is_empty(), "{}", incomplete.text());

    orders.stream(br#"{"status": "canceled"}"#.to_vec());
    let tested =
        shop.post(path, json!({ "variables": { "identity.user": "u 17", "conversation.order": "48" } })).await?;
    let read = json!([{ "name": "status", "value": "canceled" }, { "name": "day", "value": null }]);
    ensure!(tested["status"] == 200 && tested["results"] == read, "{tested}");
    let head = orders.last_request()?.head;
    ensure!(head.starts_with("DELETE /hook/u%2017/48 ") && header(&head, "x-key") == Some("s3cret"), "{head}");
    ensure!(header(&head, "idempotency-key").is_some(), "{head}");
    Ok(())
}

async fn replace_leader(shop: &mut Shop, visitor: &Visitor) -> anyhow::Result<()> {
    let leader = shop.cluster.leader_of(visitor.session).await?;
    shop.cluster.kill(leader);
    shop.cluster.restart(&[leader]).await?;
    shop.cluster.wait_settled().await?;
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn confirmed_action_keeps_its_key_across_failovers() -> anyhow::Result<()> {
    let (mut shop, orders) = (Shop::start(3).await?, MockLlm::start().await?);
    let body = r#"{"user": "{{identity.user}}", "order": "{{conversation.order_number}}"}"#;
    let action = json!({ "method": "POST", "url": orders.url(), "body": body, "results": results() });
    add_flow(&shop, action, json!([{ "attribute": "order_number", "prompt": PROMPT, "type": "order_number" }])).await?;
    shop.set_bot("helper", json!({})).await?;
    let mia = verified_visitor(&shop, "mia").await?;
    shop.ask(&mia, QUESTION).await?.expect_answer("knowledge", PROMPT)?;
    replace_leader(&mut shop, &mia).await?;
    shop.ask(&mia, "one sec").await?.expect_answer("knowledge", "Sure, take your time.")?;
    shop.ask(&mia, "it's 10241854").await?;
    let confirmation = shop.ask(&mia, "sorry wrong one, it's 10241855").await?.message;
    ensure!(confirmation["choices"] == json!(["Confirm", "Cancel"]), "{confirmation}");
    ensure!(confirmation["text"].to_string().contains("10241855"), "{confirmation}");
    replace_leader(&mut shop, &mia).await?;

    orders.respond([Part::Stall]);
    let confirmed = mia.send("Confirm").await?;
    orders.wait_for_request("10241855").await?;
    let further = mia.send("thanks").await?;
    wait::until("the repeated call", DEFAULT_TIMEOUT, async || (orders.requests().len() > 1).then_some(())).await?;
    orders.stream(br#"{"status": "canceled"}"#.to_vec());
    let leader = shop.cluster.leader_of(mia.session).await?;
    shop.cluster.kill(leader);
    shop.outcome(&mia, confirmed).await?.expect_answer("knowledge", "It is canceled.")?;
    shop.outcome(&mia, further).await?;

    let requests = orders.requests();
    let keys: BTreeSet<_> = requests.iter().map(|sent| header(&sent.head, "idempotency-key")).collect();
    ensure!(requests.len() > 1 && keys.len() == 1 && !keys.contains(&None), "{requests:?}");
    ensure!(requests.iter().all(|sent| sent.body == json!({ "user": "mia", "order": "10241855" })), "{requests:?}");
    let events = shop.events(&mia).await?;
    for part in ["It is canceled.", "may have run"] {
        ensure!(events.iter().filter(|event| event.to_string().contains(part)).count() == 1, "{part}: {events:?}");
    }
    Ok(())
}
