//! Runs the committed example plug-ins, which both SDKs built, in a real node. Every service is a mock on loopback.

use crate::bots::shop::{Shop, Visitor};
use crate::channels::callbacks::{APP, Kind, SECRET};
use crate::channels::mock::{Fault, Mock};
use crate::support::*;
use harness::http::Connection;
use proto::client::limits::TEXT_BYTES_MAX;

#[tokio::test(flavor = "multi_thread")]
async fn order_lookup_answers_from_the_shops_api() -> anyhow::Result<()> {
    let (shop, api) = (Shop::start(1).await?, Mock::start(Kind::Api).await?);
    api.state().pages.extend([
        ("/orders/48213", (200, json!({ "items": [{ "price": 1.5 }], "status": "shipped \"today\" 📦" }))),
        ("/orders/40404", (404, Value::Null)),
        ("/orders/50000", (500, Value::Null)),
    ]);
    let config = json!({ "url": format!("{}/orders", api.url) });
    let settings = json!({ "on": true, "hosts": [host(&api)], "config": config, "secrets": { "api_key": SECRET } });
    install(&shop, "order-lookup", settings).await?;
    shop.set_bot("helper", json!({ "plugins": ["order-lookup"] })).await?;

    let found = shop.ask_first("Where is Order #48213?").await?;
    found.expect_answer("plugin", "Status of order 48213: shipped \"today\" 📦")?;
    shop.ask_first("订单40404到哪了").await?.expect_answer("plugin", "没有找到订单 40404。")?;
    for question in ["Can I order 2 spoons?", "Where is order 50000?"] {
        let outcome = shop.ask_first(question).await?;
        ensure!(outcome.record["step"] != "plugin", "{outcome:?}");
    }
    let requests = api.state().requests.clone();
    ensure!(requests.len() == 3 && requests[0].contains(&format!("Bearer {SECRET}\r\n")), "{requests:?}");
    shop.wait_for("/v1/plugins/order-lookup", |it| it["errors"].to_string().contains("HTTP 500")).await.map(drop)
}

#[tokio::test(flavor = "multi_thread")]
async fn card_filter_masks_numbers_in_messages_of_any_length() -> anyhow::Result<()> {
    let shop = Shop::start(1).await?;
    install(&shop, "card-filter", json!({ "on": true, "filter": true })).await?;
    let stored = async |text: &str| {
        let visitor = shop.visitor().await?;
        visitor.send(text).await?;
        anyhow::Ok(texts(&shop, &visitor, "message").await?.concat())
    };
    let others = "4111 1111 1111 1112, +86 138 0013 8000, 411111111111111100000";
    let cases = [
        ("4111111111111111", "************1111"),
        ("No. 7 4111 1111 1111 1111 12/28", "No. 7 **** **** **** 1111 12/28"),
        ("3782-822463-10005 or 5555 - 5555 - 5555 - 4444", "****-******-*0005 or **** - **** - **** - 4444"),
        ("卡号６２００　００００－００００　０００５。", "卡号****　****－****　０００５。"),
        (others, others),
    ];
    for (text, expected) in cases {
        assert_eq!(stored(text).await?, expected);
    }
    // Single digits give the most candidates per byte, and so use the most fuel.
    let longest = format!("{},4111111111111111", "2 ".repeat(TEXT_BYTES_MAX / 2 - 9));
    ensure!(stored(&longest).await?.ends_with(",************1111"));
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn refund_label_creates_one_approval_whose_result_is_one_note() -> anyhow::Result<()> {
    let (shop, feishu) = (Shop::start(1).await?, Mock::start(Kind::Feishu).await?);
    shop.put("/v1/channel-accounts/feishu", feishu.account()).await?;
    let settings = json!({
        "on": true, "events": ["label"], "hosts": [host(&feishu)], "secrets": { "app_secret": SECRET },
        "config": { "base_url": feishu.url, "app_id": APP, "approval_code": "A1", "open_id": "ou_1", "field_id": "f" },
    });
    install(&shop, "feishu-approval", settings).await?;
    feishu.state().faults.push_back(Fault::Refuse);
    let visitor = shop.visitor().await?;
    visitor.send("The spoon is broken").await?;
    for (label, on) in [("vip", true), ("refund", true), ("refund", false)] {
        shop.post(&visitor.path("/events"), json!({ "label": { "label": label, "on": on } })).await?;
    }
    let requested = "Requested a refund approval in Feishu.";
    shop.wait_for(&visitor.path("/events"), |page| page.to_string().contains(requested)).await?;
    let requests = feishu.state().requests.clone();
    let body = |path: &str| {
        let request = requests.iter().find(|request| request.contains(path))?;
        serde_json::from_str::<Value>(request.split_once("\r\n\r\n")?.1).ok()
    };
    assert_eq!(body("tenant_access_token"), Some(json!({ "app_id": APP, "app_secret": SECRET })));
    let approval = body("/instances").context("no approval")?;
    ensure!(approval["form"].as_str().is_some_and(|form| form.contains(&visitor.session.to_string())), "{approval}");
    let uuid = approval["uuid"].as_str().context("no uuid")?;

    let (nodes, other_owner) =
        (shop.cluster.clients_from(0), add_account(&shop.cluster, SITE, "otto", "owner").await?.1);
    call_ok(&shop.cluster, &other_owner, "PUT", "/v1/channel-accounts/feishu", Some(feishu.account())).await?;
    let results = [
        (shop.site, uuid, "PENDING"),
        (SITE, uuid, "REJECTED"),
        (shop.site, "7C468A54-8745-2245-9675-08B7C63E7A87", "REJECTED"),
        (shop.site, "4f1c2b7a90de4c31a5b6c7d8e9f00112-1", "REJECTED"),
        (shop.site, uuid, "APPROVED"),
        (shop.site, &uuid.to_uppercase(), "REVERTED"),
        (shop.site, uuid, "APPROVED"),
    ];
    visitor.close().await?;
    for (site, uuid, status) in results {
        let event = json!({ "type": "approval_instance", "instance_code": "I1", "uuid": uuid, "status": status });
        let body = json!({ "type": "event_callback", "token": SECRET, "event": event });
        let mut callback = feishu.sign(&body.to_string(), 1)?;
        callback.path = format!("/v1/channels/{site}/feishu");
        callback.deliver(&nodes, 0).await?;
    }
    let notes = texts(&shop, &visitor, "note").await?;
    assert_eq!(notes, [requested, "Feishu approval I1: approved", "Feishu approval I1: reverted"]);
    feishu.wait("one approval and one retry", |state| (state.shown.len(), state.repeats) == (1, 1)).await
}

async fn install(shop: &Shop, name: &str, settings: Value) -> anyhow::Result<()> {
    upload_sample(&shop.cluster.node(1).client, &shop.owner.token, name).await?;
    shop.put(&format!("/v1/plugins/{name}"), settings).await.map(drop)
}

pub async fn upload_sample(addr: &str, token: &str, name: &str) -> anyhow::Result<()> {
    let module = std::fs::read(format!("../extensions/plugins/samples/{name}.wasm"))?;
    let (path, bearer) = (format!("/v1/plugins/{name}/module"), format!("Bearer {token}"));
    let headers = [("Authorization", bearer.as_str()), ("Content-Type", "application/wasm")];
    let uploaded = Connection::open(addr).await?.request("PUT", &path, &headers, &module).await?;
    ensure!(uploaded.status == 200, "{}", uploaded.text());
    Ok(())
}

fn host(mock: &Mock) -> &str {
    mock.url.trim_start_matches("http://")
}

async fn texts(shop: &Shop, visitor: &Visitor, kind: &str) -> anyhow::Result<Vec<String>> {
    let events = shop.events(visitor).await?.into_iter().filter(|event| event["kind"] == kind);
    Ok(events.filter_map(|event| event["text"].as_str().map(String::from)).collect())
}
