//! Tests of plug-ins, with modules in the WebAssembly text format.

use super::*;
use harness::http::Connection;
use harness::receiver::{Answer, Receiver};
use harness::socket::Socket;
use std::time::Duration;

const ENDLESS: &str = "(loop br 0) i64.const 0";
const GREEDY: &str = "(loop (drop (memory.grow (i32.const 16))) br 0) i64.const 0";

/// A module whose `handle` has this body. In it, `global.get N` is the return value that points to `outputs[N]`.
pub fn module(handle: &str, outputs: &[Value]) -> anyhow::Result<Vec<u8>> {
    let mut items = String::new();
    for (at, output) in (0_u64..).step_by(4_096).zip(outputs.iter().map(Value::to_string)) {
        items +=
            &format!("(data (i32.const {at}) {output:?}) (global i64 (i64.const {}))", at << 32 | output.len() as u64);
    }
    Ok(wat::parse_str(format!(
        r#"(module (memory (export "memory") 16) {items}
             (func (export "alloc") (param i32) (result i32) i32.const 65536)
             (func (export "handle") (param i32 i32) (result i64) {handle}))"#
    ))?)
}

fn module_with_actions(actions: Value) -> anyhow::Result<Vec<u8>> {
    module("global.get 0", &[json!({ "actions": actions })])
}

/// A module that makes a request and then returns the actions. It detects its first call by the trailing `null}`.
pub fn module_with_request(url: &str, actions: Value) -> anyhow::Result<Vec<u8>> {
    let handle =
        "(select (global.get 0) (global.get 1) (i32.eq (i32.load8_u offset=65534 (local.get 1)) (i32.const 108)))";
    module(
        handle,
        &[
            json!({ "requests": [{ "url": url, "method": "POST", "body": "{}" }], "state": 1 }),
            json!({ "actions": actions }),
        ],
    )
}

pub async fn upload(node: &str, token: &str, name: &str, module: &[u8]) -> anyhow::Result<()> {
    let (path, bearer) = (format!("/v1/plugins/{name}/module"), format!("Bearer {token}"));
    let response = Connection::open(node).await?.request("PUT", &path, &[("Authorization", &bearer)], module).await?;
    ensure!(response.status == 200, "{} {}", response.status, response.text());
    Ok(())
}

impl Shop {
    async fn add_plugin(&self, name: &str, module: Vec<u8>, settings: Value) -> anyhow::Result<()> {
        upload(&self.cluster.node(1).client, &self.owner.token, name, &module).await?;
        self.put(&format!("/v1/plugins/{name}"), settings).await.map(drop)
    }

    async fn wait_for_text(&self, path: &str, text: &str) -> anyhow::Result<Value> {
        self.wait_for(path, |found| found.to_string().contains(text)).await
    }

    async fn texts(&self, visitor: &Visitor) -> anyhow::Result<Vec<Value>> {
        Ok(self.events(visitor).await?.iter().filter_map(|event| event.get("text").cloned()).collect())
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn new_module_handles_the_next_event() -> anyhow::Result<()> {
    let shop = Shop::start(3).await?;
    let visitor = shop.visitor().await?;
    for reply in ["from the old module", "from the new module"] {
        shop.add_plugin("reply", module_with_actions(json!([{ "say": reply }]))?, json!({ "events": ["message"] }))
            .await?;
        visitor.send("Hello").await?;
        shop.wait_for_text(&visitor.path("/events"), reply).await?;
    }
    ensure!(shop.texts(&visitor).await? == ["Hello", "from the old module", "Hello", "from the new module"]);
    let status = shop.get("/v1/plugins/reply").await?;
    ensure!(status["state"] == "running" && status["failures"] == 0, "{status}");
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn retried_event_applies_actions_once() -> anyhow::Result<()> {
    let (mut shop, service) = (Shop::start(3).await?, Receiver::start("127.0.0.1").await?);
    // The second event stalls, so the leader dies before it logs that the first one is done.
    service.answer(|_, before| if before == 1 { Answer::Stall(Duration::from_secs(60)) } else { Answer::Accept });
    let settings = json!({ "on": false, "events": ["message"], "hosts": [service.address] });
    shop.add_plugin("crm", module_with_request(&service.url(), json!([{ "note": "synced" }]))?, settings).await?;
    let visitor = shop.visitor().await?;
    visitor.send("one").await?;
    visitor.send("two").await?;
    shop.put("/v1/plugins/crm", json!({ "on": true })).await?;
    wait::until("two requests", DEFAULT_TIMEOUT, async || (service.deliveries().len() >= 2).then_some(())).await?;
    let leader = shop.cluster.leader_of(visitor.session).await?;
    shop.cluster.process(leader).context("no leader")?.kill();
    wait::until("both events are retried", DEFAULT_TIMEOUT, async || (service.deliveries().len() >= 4).then_some(()))
        .await?;
    shop.wait_for(&visitor.path("/events"), |page| items(&page["events"]).len() >= 4).await?;
    let events = shop.events(&visitor).await?;
    ensure!(events[2..].iter().map(|note| &note["cid"]).eq(["1-1", "2-1"].iter()), "{events:?}");
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn plugin_cannot_call_unlisted_hosts() -> anyhow::Result<()> {
    let shop = Shop::start(1).await?;
    let (listed, unlisted) = (Receiver::start("127.0.0.1").await?, Receiver::start("127.0.0.1").await?);
    let location = format!("Location: {}\r\n", unlisted.url());
    listed.answer(move |_, _| Answer::Status(307, location.clone()));
    let settings =
        json!({ "events": ["message"], "hosts": [listed.address], "give_up_s": 1, "secrets": { "KEY": "s3cret" } });
    shop.add_plugin("crm", module_with_request(&unlisted.url(), json!([]))?, settings).await?;
    let visitor = shop.visitor().await?;
    visitor.send("Hello").await?;
    let dead = shop.wait_for_text("/v1/plugins/crm/dead", "see its errors").await?;
    ensure!(!dead.to_string().contains("was blocked"), "{dead}");
    shop.wait_for_text("/v1/plugins/crm", "was blocked").await?;

    shop.add_plugin("crm", module_with_request(&listed.url(), json!([{ "note": "redirected" }]))?, json!({})).await?;
    shop.post("/v1/plugins/crm/replay", json!({})).await?;
    shop.wait_for_text(&visitor.path("/events"), "redirected").await?;
    ensure!(listed.deliveries().len() == 1 && unlisted.connections() == 0);
    let widened =
        shop.request(&shop.owner.token, "PUT", "/v1/plugins/crm", json!({ "hosts": [unlisted.address] })).await?;
    ensure!(widened.status == 422 && !shop.get("/v1/plugins/crm").await?.to_string().contains("s3cret"));

    // An error can quote its visitor.
    shop.delete(&format!("/v1/customers/{}", visitor.session)).await?;
    let status = shop.get("/v1/plugins/crm").await?;
    ensure!(status["errors"] == json!([]) && status["failures"] != 0, "{status}");
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn endless_plugin_blocks_no_other_work() -> anyhow::Result<()> {
    let shop = Shop::start(1).await?;
    let broken =
        [("endless", ENDLESS, "out of fuel"), ("greedy", GREEDY, "16 MiB"), ("crashing", "unreachable", "crashed")];
    for (name, handle, _) in broken {
        let settings = json!({ "events": ["message"], "filter": true, "on_filter_error": "pass" });
        shop.add_plugin(name, module(handle, &[])?, settings).await?;
    }
    for _ in 0..3 {
        shop.visitor().await?.send("Hello").await?;
    }
    let Shop { cluster, site, owner } = shop;
    let other = Shop::on(cluster, harness::cluster::SITE).await?;
    other
        .add_plugin("reply", module_with_actions(json!([{ "say": "still here" }]))?, json!({ "events": ["message"] }))
        .await?;
    let visitor = other.visitor().await?;
    visitor.send("Hello").await?;
    other.wait_for_text(&visitor.path("/events"), "still here").await?;
    let shop = Shop { cluster: other.cluster, site, owner };
    for (name, _, cause) in broken {
        let status = shop.wait_for(&format!("/v1/plugins/{name}"), |status| status["state"] == "paused").await?;
        ensure!(status["errors"].to_string().contains(cause), "{status}");
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn retried_send_gets_the_first_result_of_the_filter() -> anyhow::Result<()> {
    let shop = Shop::start(1).await?;
    let visitor = shop.visitor().await?;
    let mut socket = Socket::hello(&shop.cluster.node(1).client, &visitor.created.token, None).await?;
    let mut send = async |cid: &str| {
        let frame = json!({ "id": 2, "send": { "session": visitor.session, "cid": cid, "text": "4111" } });
        socket.ask(&frame, DEFAULT_TIMEOUT, &mut Vec::new()).await
    };
    shop.add_plugin("risk", module_with_actions(json!([{ "replace": "****" }]))?, json!({ "filter": true })).await?;
    ensure!(send("masked").await?["ack"]["text"] == "****");
    ensure!(visitor.catch_up(&shop).await?[0]["text"] == "****", "another socket got the original text");
    ensure!(shop.post(&visitor.path("/events"), json!({ "note": { "text": "4111" } })).await?["text"] == "****");

    shop.add_plugin("risk", module_with_actions(json!([{ "reject": "spam" }]))?, json!({})).await?;
    ensure!(send("rejected").await?["error"]["code"] == "forbidden");
    let retry = send("masked").await?;
    ensure!(retry["ack"]["dup"] == true && retry["ack"]["text"] == "****", "{retry}");

    shop.add_plugin("risk", module(ENDLESS, &[])?, json!({})).await?;
    ensure!(send("failed").await?["error"]["code"] == "forbidden");
    ensure!(send("masked").await?["ack"]["dup"] == true);
    shop.put("/v1/plugins/risk", json!({ "on_filter_error": "pass" })).await?;
    ensure!(send("rejected").await?["error"]["code"] == "forbidden");
    ensure!(send("passed").await?["ack"]["seq"] == 3);
    ensure!(shop.texts(&visitor).await? == ["****", "****", "4111"]);
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn bot_continues_after_a_plugin_that_fails_or_does_not_answer() -> anyhow::Result<()> {
    let shop = Shop::start(1).await?;
    shop.add_plugin("broken", module("unreachable", &[])?, json!({})).await?;
    shop.add_plugin("lookup", module_with_actions(json!([{ "label": "seen" }]))?, json!({})).await?;
    shop.set_bot("helper", json!({ "plugins": ["broken", "lookup"] })).await?;
    let visitor = shop.visitor().await?;
    shop.ask(&visitor, HOURS_QUESTION).await?.expect_answer("knowledge", HOURS_ANSWER)?;
    ensure!(shop.get(&visitor.path("")).await?["labels"] == json!(["seen"]));
    shop.add_plugin("lookup", module_with_actions(json!([{ "answer": "Always." }]))?, json!({})).await?;
    shop.ask_first(HOURS_QUESTION).await?.expect_answer("plugin", "Always.")?;
    shop.add_plugin("lookup", module_with_actions(json!([{ "handoff": {} }]))?, json!({})).await?;
    shop.ask_first(HOURS_QUESTION).await?.expect_handoff("llm")
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn plugin_transfers_snoozes_and_closes() -> anyhow::Result<()> {
    let shop = Shop::start(1).await?;
    let (_ann, visitor) = (shop.online_agent("ann").await?, shop.visitor().await?);
    visitor.send("Hello").await?;
    shop.wait_for(&visitor.path(""), |found| found["agent"].is_string()).await?;
    let (bob, _online) = shop.online_agent("bob").await?;
    for (action, field, expected) in [
        (json!({ "transfer": { "agent": bob.id } }), "agent", json!(bob.id)),
        (json!({ "snooze": 600 }), "state", json!("snoozed")),
        (json!({ "close": "done" }), "state", json!("closed")),
    ] {
        shop.add_plugin("flow", module_with_actions(json!([action]))?, json!({ "events": ["note"] })).await?;
        shop.post(&visitor.path("/events"), json!({ "note": { "text": "go" } })).await?;
        shop.wait_for(&visitor.path(""), |found| found[field] == expected).await?;
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn largest_module_survives_a_restore_without_its_secrets() -> anyhow::Result<()> {
    let mut shop = Shop::start(1).await?;
    let mut largest = module_with_actions(json!([{ "replace": "****" }]))?;
    // A custom section fills the file.
    let rest = (1 << 20) - largest.len() - 4;
    largest.extend([0, rest as u8 | 0x80, (rest >> 7) as u8 | 0x80, (rest >> 14) as u8]);
    largest.resize(1 << 20, 0);
    shop.add_plugin("mask", largest, json!({ "filter": true, "secrets": { "KEY": "s3cret" } })).await?;
    shop.restore().await?;
    let visitor = shop.visitor().await?;
    visitor.send("4111").await?;
    ensure!(shop.texts(&visitor).await? == ["****"] && shop.get("/v1/plugins/mask").await?["secrets"] == json!([]));
    Ok(())
}
