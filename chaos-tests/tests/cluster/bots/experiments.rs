//! Tests of experiments: who gets which variant, and what the report counts.

use super::*;
use std::collections::BTreeSet;

const EXPERIMENT: &str = "/v1/experiments/welcome";

/// A control, and the variant `new` with these fields.
fn variants(percent: u8, mut new: Value) -> Value {
    (new["name"], new["percent"]) = (json!("new"), json!(percent));
    json!([{ "name": "old", "percent": 100 - percent }, new])
}

async fn post(shop: &Shop, node: u64, visitor: &Visitor, path: &str, body: Value) -> anyhow::Result<Value> {
    let response = call(&shop.cluster.node(node).client, &visitor.created.token, "POST", path, Some(&body)).await?;
    ensure!(response.status < 300, "{path}: {}", response.text());
    Ok(json_of(&response).unwrap_or_default())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn all_nodes_pick_the_same_variant() -> anyhow::Result<()> {
    let shop = Shop::start(3).await?;
    shop.put(EXPERIMENT, json!({ "variants": variants(50, json!({ "greeting": { "en": "Hi!" } })) })).await?;
    for node in shop.cluster.members() {
        // This waits until the node has the experiment.
        call(&node.client, &shop.owner.token, "GET", "/v1/experiments", None).await?;
    }
    let mut counts = [0, 0];
    for _ in 0..24 {
        let (visitor, mut is_new) = (shop.visitor().await?, BTreeSet::new());
        for node in 1..=3 {
            is_new.insert(
                post(&shop, node, &visitor, "/v1/visitors/experiments", json!({})).await?["greeting"]["en"] == "Hi!",
            );
        }
        visitor.send("Hello").await?;
        is_new.insert(shop.get(&visitor.path("")).await?["labels"] == json!(["welcome:new"]));
        ensure!(is_new.len() == 1, "the nodes and the label disagree");
        counts[usize::from(is_new.contains(&true))] += 1;
    }
    let report = shop.get(&format!("{EXPERIMENT}/report")).await?;
    ensure!((0..2).all(|at| counts[at] > 0 && report["variants"][at]["visitors"] == counts[at]), "{counts:?} {report}");
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn stopped_experiment_uses_the_control() -> anyhow::Result<()> {
    let shop = Shop::start(1).await?;
    shop.put("/v1/teams/t2", json!({ "name": "Sales" })).await?;
    shop.set_bot("helper", json!({})).await?;
    let when = json!([{ "fact": "page", "contains": "/cart" }]);
    shop.put(
        EXPERIMENT,
        json!({ "when": when, "variants": variants(100, json!({ "bot": "Helper", "team": "Sales" })) }),
    )
    .await?;
    let inside = shop.visitor_with(&[("page", "/cart")]).await?;
    shop.ask(&inside, HOURS_QUESTION).await?.expect_answer("knowledge", HOURS_ANSWER)?;
    inside.request_person().await?;
    shop.wait_for("/v1/queue", |queue| queue.to_string().contains("\"t2\"")).await?;
    let unlabel = json!({ "label": { "label": "welcome:new", "on": false } });
    ensure!(shop.request(&shop.owner.token, "POST", &inside.path("/events"), unlabel).await?.status >= 400);

    for (on, page) in [(true, "/home"), (false, "/cart")] {
        shop.put(EXPERIMENT, json!({ "on": on })).await?;
        let outside = shop.visitor_with(&[("page", page)]).await?;
        outside.send(HOURS_QUESTION).await?;
        let found = shop.get(&outside.path("")).await?;
        ensure!(found["state"] == "waiting" && found["labels"] == json!([]), "{found}");
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn report_counts_each_visitor_once_with_their_first_conversation() -> anyhow::Result<()> {
    let shop = Shop::start(1).await?;
    shop.set_bot("helper", json!({})).await?;
    shop.put(EXPERIMENT, json!({ "goal": "purchase", "variants": variants(100, json!({ "bot": "helper" })) })).await?;
    let (buyer, other, silent) = (shop.visitor().await?, shop.visitor().await?, shop.visitor().await?);
    for (conversation, score) in [(1, 4), (2, 1)] {
        shop.ask(&buyer, HOURS_QUESTION).await?;
        buyer.close().await?;
        let rating = proto::model::action::Act::Rate { conversation, score, comment: String::new() };
        buyer.person.client.act(buyer.session, rating).await?;
    }
    shop.ask(&other, "I want to talk to a person").await?.expect_handoff("requested")?;
    other.catch_up(&shop).await?;
    other.close().await?;
    for (visitor, goal) in [(&buyer, "Purchase"), (&buyer, "purchase"), (&other, "signup"), (&silent, "purchase")] {
        post(&shop, 1, visitor, "/v1/visitors/conversions", json!({ "goal": goal })).await?;
    }
    let report = shop.get(&format!("{EXPERIMENT}/report")).await?;
    let new = &report["variants"][1];
    ensure!(new["visitors"] == 2 && report["summary"] == "No clear difference yet", "{report}");
    for (metric, value) in
        [("converted", 0.5), ("chatted", 1.0), ("resolved_by_bot", 0.5), ("handed_off", 0.5), ("rating", 4.0)]
    {
        let estimate = &new["metrics"][metric];
        ensure!(estimate["value"] == value && estimate["low"].as_f64() < Some(value), "{metric}: {estimate}");
    }
    for (query, visitors) in [
        ("Welcome:new&metric=enrolled", vec![&buyer, &other]),
        ("welcome:new&metric=opened", vec![&buyer, &other]),
        ("welcome:new&metric=converted", vec![&buyer]),
        ("welcome:new&metric=bot_resolved", vec![&buyer]),
        ("welcome:new&metric=bot_handed_off", vec![&other]),
        ("welcome:new&metric=rated", vec![&buyer]),
        ("welcome:old&metric=enrolled", vec![]),
    ] {
        let list = shop.get(&format!("/v1/reports/drilldown?variant={query}")).await?;
        let is_listed = |visitor: &&Visitor| {
            items(&list["entries"]).iter().any(|entry| entry["line"]["session"] == visitor.session.to_string())
        };
        ensure!(items(&list["entries"]).len() == visitors.len() && visitors.iter().all(is_listed), "{query}: {list}");
    }
    for query in [
        "variant=welcome:other",
        "variant=welcome:new&from=1",
        "variant=welcome:new&label=vip",
        "variant=welcome:new&metric=bot_resolved&bot=b1",
        "variant=welcome:new&metric=requeued",
        "metric=converted",
    ] {
        let path = format!("/v1/reports/drilldown?{query}");
        let response = call(&shop.cluster.node(1).client, &shop.owner.token, "GET", &path, None).await?;
        ensure!(response.status == 400, "{query}: {}", response.text());
    }

    // A greeting enrolls a visitor who has no events.
    shop.put(EXPERIMENT, json!({ "variants": variants(100, json!({ "greeting": { "en": "Hi!" } })) })).await?;
    post(&shop, 1, &silent, "/v1/visitors/experiments", json!({})).await?;
    let (enrolled, session) = ("/v1/reports/drilldown?variant=welcome:new&metric=enrolled", silent.session.to_string());
    shop.wait_for(enrolled, |list| list.to_string().contains(&session)).await?;
    shop.delete(&format!("/v1/customers/{session}")).await?;
    let list = shop.get(enrolled).await?;
    ensure!(items(&list["entries"]).len() == 2 && !list.to_string().contains(&session), "{list}");
    Ok(())
}
