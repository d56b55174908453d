//! Tests bots that answer through Dify, Coze, a webhook and llama.cpp.

use super::assist::run_task;
use super::*;
use crate::support::create_key;
use harness::receiver::{Answer, Receiver};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn dify_and_coze_answer_and_hand_off() -> anyhow::Result<()> {
    let (shop, mock) = Shop::with_llm().await?;
    shop.put("/v1/connectors/main", json!({ "format": "dify" })).await?;
    mock.stream(testing::dify(&testing::split(LLM_ANSWER, 7)));
    let visitor = shop.visitor().await?;
    for (question, conversation_id) in UNKNOWN.into_iter().zip(["", testing::CONVERSATION_ID]) {
        shop.ask(&visitor, question).await?.expect_answer("llm", LLM_ANSWER)?;
        let request = mock.last_request()?;
        ensure!(request.head.starts_with("POST /v1/chat-messages "), "{request:?}");
        ensure!(request.body["query"] == question && request.body["conversation_id"] == conversation_id, "{request:?}");
    }
    let first_user = mock.last_request()?.body["user"].take();
    mock.stream(testing::dify(&["[hand", "off] Needs a refund."]));
    let other = shop.visitor().await?;
    shop.ask(&other, UNKNOWN[0]).await?.expect_handoff("llm")?;
    let request = mock.last_request()?;
    ensure!(request.body["conversation_id"] == "" && request.body["user"] != first_user, "{request:?}");
    let received = format!("{} {}", json!(other.catch_up(&shop).await?), other.streamed());
    ensure!(!received.contains("[hand") && !received.contains("Needs a refund"), "{received}");

    shop.put("/v1/connectors/main", json!({ "format": "coze", "model": "7301", "assist": true })).await?;
    mock.stream(testing::coze(&testing::split(LLM_ANSWER, 7)));
    shop.ask(&visitor, UNKNOWN[2]).await?.expect_answer("llm", LLM_ANSWER)?;
    let request = mock.last_request()?;
    ensure!(request.head.starts_with("POST /v3/chat ") && request.body["bot_id"] == "7301", "{request:?}");
    ensure!(items(&request.body["additional_messages"]).len() == 5, "Coze gets the history: {request:?}");
    // Coze keeps memory for each user, and a summary contains private notes.
    run_task(&shop, &shop.owner.token, &visitor, json!({ "task": "summary" })).await?;
    ensure!(mock.last_request()?.body["user_id"] != request.body["user_id"], "assist used the visitor's user ID");
    mock.stream(testing::coze(&["[handoff]"]));
    shop.ask_first(UNKNOWN[0]).await?.expect_handoff("llm")
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn custom_bot_answers_each_question_once() -> anyhow::Result<()> {
    let shop = Shop::start(1).await?;
    let receiver = Receiver::start("127.0.0.1").await?;
    shop.put("/v1/webhooks/custom", json!({ "url": receiver.url(), "kinds": ["question"] })).await?;
    shop.set_bot("helper", json!({ "webhook": true })).await?;
    let key = create_key(&shop.cluster.node(1).client, &shop.owner.token, "custom", &["conversations:write"]).await?;
    let visitor = shop.visitor().await?;
    let respond =
        async |body: Value| anyhow::Ok(shop.request(&key, "POST", &visitor.path("/answers"), body).await?.status);

    let seq = visitor.send(HOURS_QUESTION).await?;
    let delivery = wait::until("the question", DEFAULT_TIMEOUT, async || receiver.deliveries().pop()).await?;
    let question = &delivery.body["question"];
    ensure!(delivery.body["type"] == "question" && delivery.signature.starts_with("v1,"), "{delivery:?}");
    ensure!(question["session"] == visitor.session.to_string(), "{question}");
    ensure!(question["question_seq"] == seq && question["text"] == HOURS_QUESTION, "{question}");
    ensure!(respond(json!({ "question_seq": seq + 1, "text": "Too early" })).await? >= 400);
    for text in ["Which shop?", "A second answer"] {
        ensure!(respond(json!({ "question_seq": seq, "text": text, "choices": ["Oslo", "Bergen"] })).await? == 204);
    }
    let outcome = shop.outcome(&visitor, seq).await?;
    outcome.expect_answer("webhook", "Which shop?")?;
    ensure!(outcome.message["choices"] == json!(["Oslo", "Bergen"]), "{outcome:?}");

    let seq = visitor.send("Oslo").await?;
    shop.post(&visitor.path("/takeover"), Value::Null).await?;
    ensure!(respond(json!({ "question_seq": seq, "text": "Too late" })).await? == 409);
    let events = shop.events(&visitor).await?;
    ensure!(bot_messages(&events).len() == 1, "{events:?}");

    let other = shop.visitor().await?;
    let seq = other.send(UNKNOWN[0]).await?;
    let handoff =
        shop.request(&key, "POST", &other.path("/answers"), json!({ "question_seq": seq, "handoff": true })).await?;
    ensure!(handoff.status == 204 && shop.state(&other).await? == "waiting", "{}", handoff.text());
    receiver.answer(|_, _| Answer::Status(500, String::new()));
    shop.ask_first(UNKNOWN[1]).await?.expect_handoff("llm")
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs llama.cpp: make llm-test"]
async fn real_llm_answers_visitors_and_assists_agents() -> anyhow::Result<()> {
    const ATTEMPTS_MAX: usize = 10;
    let url = std::env::var("EVERDESK_TEST_LLM").context("`make llm-test` sets EVERDESK_TEST_LLM")?;
    let shop = Shop::start(1).await?;
    shop.put("/v1/connectors/main", json!({ "url": url, "model": "small", "assist": true })).await?;
    shop.set_bot("helper", json!({ "llm": "main", "allow_unsourced": true, "steps": { "sentiment": false } })).await?;
    // A model this small often hands off or loops, so it gets several attempts.
    for attempt in 1.. {
        let tested = shop.post("/v1/connectors/main/test", Value::Null).await?;
        if tested["ok"] == true {
            break;
        }
        ensure!(attempt < ATTEMPTS_MAX, "{tested}");
    }
    let mut failures = Vec::new();
    let (visitor, outcome) = loop {
        avoid_midnight(120).await?;
        let visitor = shop.visitor().await?;
        match shop.ask(&visitor, UNKNOWN[failures.len() % UNKNOWN.len()]).await {
            Ok(outcome) if outcome.record["step"] == "llm" => break (visitor, outcome),
            failure => failures.push(failure),
        }
        ensure!(failures.len() < ATTEMPTS_MAX, "{failures:?}");
        visitor.close().await?;
    };
    visitor.catch_up(&shop).await?;
    let text = outcome.message["text"].as_str().context("no text")?;
    ensure!(!text.contains(r#""action""#) && text.starts_with(&visitor.streamed()), "{text} {}", visitor.streamed());
    shop.wait_for("/v1/connectors", |list| list["connectors"][0]["tokens_today"].as_u64() > Some(100)).await?;

    let task = json!({ "task": "rewrite", "text": "your parcel arrive tomorrow", "style": "grammar" });
    let rewritten = run_task(&shop, &shop.owner.token, &visitor, task).await?;
    ensure!(!rewritten.text.is_empty() && rewritten.last["done"] == true, "{} {}", rewritten.text, rewritten.last);
    Ok(())
}
