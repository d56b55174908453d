//! Tests which bot takes a conversation, why it hands off, and that it stays silent afterward.

use super::*;
use harness::cluster::SITE;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn bot_is_silent_after_handoff() -> anyhow::Result<()> {
    let (shop, mock) = Shop::with_llm().await?;
    let (ann, _socket) = shop.online_agent("ann").await?;
    mock.answer_slowly()?;
    for (reason, question, agent) in [("requested", UNKNOWN[0], &ann), ("taken_over", UNKNOWN[1], &shop.owner)] {
        let visitor = shop.visitor().await?;
        let seq = visitor.send(question).await?;
        visitor.wait_for_stream().await?;
        let view = shop.get(&visitor.path("")).await?;
        ensure!(view["state"] == "bot" && view["agent"].is_null(), "{view}");
        if reason == "requested" {
            visitor.request_person().await?;
        } else {
            shop.post(&visitor.path("/takeover"), Value::Null).await?;
            let second = shop.request(&ann.token, "POST", &visitor.path("/takeover"), Value::Null).await?;
            ensure!(second.status == 409, "{} {}", second.status, second.text());
        }
        shop.outcome(&visitor, seq).await?.expect_handoff(reason)?;
        mock.wait_for_cancellation(question).await?;
        shop.wait_for(&visitor.path(""), |view| view["agent"] == agent.id.to_string()).await?;

        visitor.send(HOURS_QUESTION).await?;
        visitor.request_person().await?;
        // Once the bot has answered a later question from another visitor, it has had time to answer here too.
        shop.ask_first(HOURS_QUESTION).await?.expect_answer("knowledge", HOURS_ANSWER)?;
        let reply = shop.request(&agent.token, "POST", &visitor.path("/events"), json!({ "text": "Hello" })).await?;
        ensure!(reply.status == 200, "{}", reply.text());
        let events = visitor.catch_up(&shop).await?;
        let kinds: Vec<&Value> = events.iter().map(|event| &event["kind"]).filter(|kind| *kind != "hidden").collect();
        ensure!(json!(kinds) == json!(["message", "queued", "assigned", "message", "message"]), "{events:?}");
        ensure!(bot_messages(&events).is_empty(), "{events:?}");
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn missed_deadline_hands_off() -> anyhow::Result<()> {
    let (shop, mock) = Shop::with_llm().await?;
    shop.set_bot("helper", json!({ "answer_s": 5 })).await?;
    mock.answer_slowly()?;
    let (answered, visitor) = (shop.visitor().await?, shop.visitor().await?);
    shop.ask(&answered, HOURS_QUESTION).await?.expect_answer("knowledge", HOURS_ANSWER)?;
    shop.ask(&visitor, UNKNOWN[0]).await?.expect_handoff("timeout")?;
    mock.wait_for_cancellation(UNKNOWN[0]).await?;
    visitor.person.wait("the queue position", |received| received.places.first().map(drop)).await?;
    ensure!(shop.state(&visitor).await? == "waiting");
    ensure!(bot_messages(&shop.events(&visitor).await?).is_empty());
    ensure!(shop.state(&answered).await? == "bot", "an answered question has no deadline");
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn two_unanswered_questions_hand_off() -> anyhow::Result<()> {
    let shop = Shop::start(1).await?;
    let bot = shop.set_bot("helper", json!({ "display_name": "Shop assistant" })).await?;
    let visitor = shop.visitor().await?;
    let greeting = shop.ask(&visitor, "Hello").await?;
    ensure!(greeting.record["step"].is_null() && greeting.record["handoff"].is_null(), "{greeting:?}");
    ensure!(greeting.message["bot"] == json!({ "id": bot["id"], "name": "Shop assistant" }), "{greeting:?}");
    shop.ask(&visitor, UNKNOWN[0]).await?.expect_suggestions()?;
    // Only consecutive unanswered questions count.
    shop.ask(&visitor, HOURS_QUESTION).await?.expect_answer("knowledge", HOURS_ANSWER)?;
    shop.ask(&visitor, UNKNOWN[1]).await?.expect_suggestions()?;
    let queue = shop.get("/v1/queue").await?.to_string();
    ensure!(!queue.contains(&visitor.session.to_string()), "{queue}");

    shop.ask(&visitor, "Does linen shrink? My order number is 88112233.").await?.expect_handoff("low_confidence")?;
    shop.wait_for("/v1/queue", |queue| queue.to_string().contains(&visitor.session.to_string())).await?;
    let events = shop.events(&visitor).await?;
    ensure!(events.iter().any(|event| event["name"] == "order_number" && event["value"] == "88112233"), "{events:?}");
    let received = visitor.catch_up(&shop).await?;
    ensure!(bot_messages(&received).len() == 5, "{received:?}");
    let is_internal = |event: &Value| event["kind"] == "note" || event["bot"]["record"].is_object();
    ensure!(!received.iter().any(is_internal), "{received:?}");
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn handoff_can_be_caused_by_a_visitor_an_entry_or_an_admin() -> anyhow::Result<()> {
    let shop = Shop::start(1).await?;
    shop.put("/v1/teams/t2", json!({ "name": "Billing" })).await?;
    let actions = json!([{ "label": "billing" }, { "handoff": { "team": "t2" } }]);
    let entry = json!({ "questions": ["My invoice is wrong"], "answer": "Billing will check it.", "actions": actions });
    shop.put("/v1/knowledge/Invoice", entry).await?;
    shop.set_bot("helper", json!({})).await?;
    for request in ["Talk to a person", "转人工"] {
        shop.ask_first(request).await?.expect_handoff("requested")?;
    }
    let billed = shop.visitor().await?;
    shop.ask(&billed, "My invoice is wrong").await?.expect_handoff("entry")?;
    let view = shop.get(&billed.path("")).await?;
    ensure!(view["state"] == "waiting" && view["team"] == "t2" && has_item(&view["labels"], "billing"), "{view}");

    for is_deleted in [false, true] {
        shop.set_bot("helper", json!({ "on": true })).await?;
        let visitor = shop.visitor().await?;
        shop.ask(&visitor, HOURS_QUESTION).await?.expect_answer("knowledge", HOURS_ANSWER)?;
        if is_deleted {
            shop.delete("/v1/bots/helper").await?;
        } else {
            shop.put("/v1/bots/helper", json!({ "on": false })).await?;
        }
        ensure!(shop.handoff_reason(&visitor).await? == "disabled" && shop.state(&visitor).await? == "waiting");
        let next = shop.visitor().await?;
        next.send(HOURS_QUESTION).await?;
        ensure!(shop.state(&next).await? == "waiting");
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn conditions_priority_and_cooldown_choose_the_bot() -> anyhow::Result<()> {
    let shop = Shop::start(1).await?;
    let entry = json!({ "questions": ["Do you sell socks?"], "answer": "Yes, in all sizes.", "bots": ["shoes"] });
    let (on_shoes, is_vip) =
        (json!({ "fact": "page", "contains": "/shoes/" }), json!({ "fact": "plan", "is": ["vip"] }));
    shop.set_bot("general", json!({ "cooldown_s": 3600 })).await?;
    shop.set_bot("shoes", json!({ "priority": 1, "when": [on_shoes] })).await?;
    shop.set_bot("vip", json!({ "priority": 2, "when": [is_vip] })).await?;
    shop.set_bot("night", json!({ "priority": 3, "hours": "closed" })).await?;
    shop.put("/v1/knowledge/Socks", entry).await?;
    shop.wait_for_training().await?;
    let page = ("page", "https://shop.example/shoes/17");
    for (facts, name) in [(vec![], "general"), (vec![page], "shoes"), (vec![page, ("plan", "vip")], "vip")] {
        let outcome = shop.ask(&shop.visitor_with(&facts).await?, "Do you sell socks?").await?;
        ensure!(outcome.message["bot"]["name"] == name, "{outcome:?}");
        ensure!((outcome.record["step"] == "knowledge") == (name == "shoes"), "{outcome:?}");
    }

    let visitor = shop.visitor().await?;
    shop.ask(&visitor, HOURS_QUESTION).await?;
    visitor.close().await?;
    // The cooldown starts only after a conversation that an agent handled.
    shop.ask(&visitor, RETURNS_QUESTION).await?.expect_answer("knowledge", RETURNS_ANSWER)?;
    shop.post(&visitor.path("/takeover"), Value::Null).await?;
    shop.post(&visitor.path("/close"), json!({})).await?;
    visitor.send(HOURS_QUESTION).await?;
    ensure!(shop.state(&visitor).await? == "waiting");
    shop.set_bot("general", json!({ "cooldown_s": 0 })).await?;
    visitor.close().await?;
    shop.ask(&visitor, HOURS_QUESTION).await?.expect_answer("knowledge", HOURS_ANSWER)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn demo_bot_answers_only_on_demo_pages() -> anyhow::Result<()> {
    const DEMO_SHOP: &str = "http://localhost:8080/demo/?shop=everdesk-demo";
    let shop = Shop::on(Cluster::start(1).await?, SITE).await?;
    shop.wait_for("/v1/bots", |list| list["bots"][0]["model"]["state"] == "ready").await?;
    for (question, part) in [("how long does shipping take", "business day"), ("请问运费是多少", "运费")] {
        let visitor = shop.visitor_with(&[("page", DEMO_SHOP)]).await?;
        let outcome = shop.ask(&visitor, question).await?;
        ensure!(outcome.record["step"] == "knowledge", "{outcome:?}");
        ensure!(outcome.message["text"].to_string().contains(part), "{outcome:?}");
    }
    let greeted = shop.visitor_with(&[("page", DEMO_SHOP)]).await?;
    let menu = shop.ask(&greeted, "hi").await?;
    ensure!(items(&menu.message["choices"]).len() == 3, "{menu:?}");
    let prompt = shop.ask(&greeted, "3").await?;
    ensure!(
        prompt.record["entries"] == json!(["Gear rental"]) && prompt.message["choices"][0].is_string(),
        "{prompt:?}"
    );
    for facts in [&[][..], &[("page", "https://shop.example/demo/")]] {
        let visitor = shop.visitor_with(facts).await?;
        visitor.send("How long does shipping take?").await?;
        ensure!(shop.state(&visitor).await? == "waiting");
    }
    let (inside, outside) = (shop.visitor_with(&[("page", DEMO_SHOP)]).await?, shop.visitor().await?);
    let question = json!({ "text": "How long does shipping take?" });
    // The model for all entries may still be in training.
    let suggestion = wait::until("a suggestion", DEFAULT_TIMEOUT, async || {
        let response = shop.post(&inside.path("/suggestions"), question.clone()).await.ok()?;
        response["suggestions"][0].is_object().then_some(())
    });
    suggestion.await?;
    ensure!(shop.post(&outside.path("/suggestions"), question).await?["suggestions"] == json!([]));
    for (page, has_bot) in [(DEMO_SHOP, true), ("https://shop.example/demo/", false)] {
        let path = format!("/v1/sites/{SITE}/widget?page={page}");
        shop.wait_for(&path, |view| view["bot"] == has_bot && view["bot_has_conditions"] == true).await?;
    }
    Ok(())
}
