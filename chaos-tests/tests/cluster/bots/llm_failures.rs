//! Tests LLMs that fail or misbehave, the token budget, and that a key stays secret.

use super::*;

/// The start of a valid answer, up to the first word of its text.
fn opening() -> Part {
    let start = format!(r#"{{"action": "answer", "sources": ["{HANDBOOK}"], "upset": false, "text": "Unfinished "#);
    Part::Bytes(testing::openai_chunk(&start))
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn llm_outage_hands_off_at_once() -> anyhow::Result<()> {
    const PINGS: usize = 30;
    let (shop, mock) = Shop::with_llm().await?;
    mock.respond([Part::Status(503)]);
    // The bot's deadline is longer than this test waits.
    shop.ask_first(UNKNOWN[0]).await?.expect_handoff("llm")?;
    for _ in 0..PINGS {
        let result = shop.post("/v1/connectors/main/test", Value::Null).await?;
        ensure!(result["ok"] == false && result["error"].is_string(), "{result}");
    }
    ensure!(mock.requests().len() < PINGS, "the circuit breaker did not open");
    shop.ask_first(UNKNOWN[1]).await?.expect_handoff("llm")?;
    shop.ask_first(HOURS_QUESTION).await?.expect_answer("knowledge", HOURS_ANSWER)?;

    mock.answer(&[HANDBOOK], LLM_ANSWER);
    let works = async || (shop.post("/v1/connectors/main/test", Value::Null).await.ok()?["ok"] == true).then_some(());
    wait::until("the circuit breaker closes", DEFAULT_TIMEOUT, works).await?;
    shop.ask_first(UNKNOWN[0]).await?.expect_answer("llm", LLM_ANSWER)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn broken_llm_responses_hand_off_and_store_nothing() -> anyhow::Result<()> {
    let (shop, mock) = Shop::with_llm().await?;
    // The first byte is then due after 10 s.
    shop.set_bot("helper", json!({ "answer_s": 20 })).await?;
    let repeated = Part::Endless(|_| testing::openai_chunk("Unfinished and "));
    let endless = Part::Endless(|number| testing::openai_chunk(&format!("Unfinished {number} ")));
    let cases = [
        // This case is first, so that its timeout elapses during the other cases.
        ("stalls", vec![Part::Stall]),
        ("breaks off", vec![Part::Status(200), opening()]),
        ("repeats", vec![Part::Status(200), opening(), repeated]),
        ("never ends", vec![Part::Status(200), opening(), endless]),
        ("has one endless line", vec![Part::Status(200), Part::Endless(|_| vec![b'x'; 4_096])]),
        ("is a web page", vec![Part::Status(200), Part::Bytes(b"<html>Unfinished</html>".to_vec())]),
    ];
    let mut pending = Vec::new();
    for (case, script) in cases {
        mock.respond(script);
        let (visitor, question) = (shop.visitor().await?, format!("Is a kettle that {case} dishwasher safe?"));
        let seq = visitor.send(&question).await?;
        mock.wait_for_request(&question).await?;
        pending.push((case, visitor, seq));
    }
    for (case, visitor, seq) in pending {
        shop.outcome(&visitor, seq).await.and_then(|outcome| outcome.expect_handoff("llm")).context(case)?;
        let events = json!(shop.events(&visitor).await?).to_string();
        ensure!(!events.contains("Unfinished"), "{case}: {events}");
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn model_with_a_small_context_gets_fewer_entries() -> anyhow::Result<()> {
    let (shop, mock) = Shop::with_llm().await?;
    for number in 0..20 {
        let entry = json!({ "questions": [format!("Part {number}")], "answer": "Made of steel. ".repeat(80) });
        shop.put(&format!("/v1/knowledge/part-{number}"), entry).await?;
    }
    mock.limit_context(14_000);
    mock.answer(&["S1"], LLM_ANSWER);
    let result = shop.post("/v1/bots/helper/test", json!({ "text": UNKNOWN[0] })).await?;
    ensure!(result["step"] == "llm" && result["handoff"].is_null(), "{result}");
    ensure!(mock.requests().len() > 1 && mock.last_request()?.body["response_format"].is_object());
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn token_budget_stops_llm_calls() -> anyhow::Result<()> {
    let (shop, mock) = Shop::with_llm().await?;
    avoid_midnight(15).await?;
    let used = |list: &Value| list["connectors"][0]["tokens_today"].as_u64().unwrap_or_default();
    shop.put("/v1/connectors/main", json!({ "daily_tokens": 2 * testing::TOKENS })).await?;
    mock.answer(&[HANDBOOK], LLM_ANSWER);
    let visitor = shop.visitor().await?;
    for (calls, question) in (1..).zip(&UNKNOWN[..2]) {
        shop.ask(&visitor, question).await?.expect_answer("llm", LLM_ANSWER)?;
        shop.wait_for("/v1/connectors", |list| used(list) == calls * testing::TOKENS).await?;
    }
    shop.ask(&visitor, UNKNOWN[2]).await?.expect_suggestions()?;
    shop.ask(&visitor, HOURS_QUESTION).await?.expect_answer("knowledge", HOURS_ANSWER)?;
    ensure!(mock.requests().len() == 2);

    // The service bills a prompt even if the call is cancelled before its first byte.
    shop.put("/v1/connectors/main", json!({ "daily_tokens": 0 })).await?;
    mock.respond([Part::Stall]);
    let impatient = shop.visitor().await?;
    impatient.send(UNKNOWN[2]).await?;
    mock.wait_for_request(UNKNOWN[2]).await?;
    impatient.request_person().await?;
    shop.wait_for("/v1/connectors", |list| used(list) > 2 * testing::TOKENS).await.map(drop)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn llm_key_is_never_returned() -> anyhow::Result<()> {
    const KEY: &str = "test-key-5f1d0c";
    let (shop, mock) = Shop::with_llm().await?;
    let stored = shop.put("/v1/connectors/main", json!({ "key": KEY })).await?;
    let kept = shop.put("/v1/connectors/main", json!({ "model": "large" })).await?;
    ensure!(stored["has_key"] == true && kept["has_key"] == true, "{stored} {kept}");
    let echo = json!({ "error": { "message": format!("Incorrect API key provided: {KEY}") } });
    mock.respond([Part::Status(401), Part::Bytes(echo.to_string().into_bytes())]);
    let tested = shop.post("/v1/connectors/main/test", Value::Null).await?;
    ensure!(tested["ok"] == false && tested["error"].to_string().contains("API key"), "{tested}");
    ensure!(tested["error"].to_string().contains("Incorrect API key provided: [hidden]"), "{tested}");
    ensure!(mock.last_request()?.head.contains(&format!("Bearer {KEY}")));
    let visitor = shop.visitor().await?;
    shop.ask(&visitor, UNKNOWN[0]).await?.expect_handoff("llm")?;

    // Otherwise an admin could read the key by pointing the connector at a server of their own.
    let other = MockLlm::start().await?;
    let moved = shop.request(&shop.owner.token, "PUT", "/v1/connectors/main", json!({ "url": other.url() })).await?;
    ensure!(moved.status == 422, "{} {}", moved.status, moved.text());
    let mut responses = vec![stored, kept, tested, json_of(&moved)?];
    for path in ["/v1/connectors", "/v1/bots", "/v1/audit", &visitor.path("/events")] {
        responses.push(shop.get(path).await?);
    }
    ensure!(!json!(responses).to_string().contains(KEY), "{responses:?}");
    ensure!(shop.cluster.log_lines_with(1, KEY) == 0, "the key is in the log");

    let removed = shop.put("/v1/connectors/main", json!({ "url": other.url(), "key": "" })).await?;
    shop.post("/v1/connectors/main/test", Value::Null).await?;
    ensure!(removed["has_key"] == false && !other.last_request()?.head.contains(KEY), "{removed}");
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn connector_shows_last_error_and_sends_extra_fields() -> anyhow::Result<()> {
    let (shop, mock) = Shop::with_llm().await?;
    mock.respond([Part::Status(402)]);
    shop.ask_first(UNKNOWN[0]).await?.expect_handoff("llm")?;
    let has_error = |list: &Value| list["connectors"][0]["last_error"]["detail"].to_string().contains("no credit");
    shop.wait_for("/v1/connectors", has_error).await?;

    shop.put("/v1/connectors/main", json!({ "extra": { "thinking": { "type": "disabled" } } })).await?;
    shop.put("/v1/connectors/main", json!({ "extra": { "reasoning_effort": "low" } })).await?;
    shop.put("/v1/connectors/main", json!({ "model": "large" })).await?;
    ensure!(!has_error(&shop.get("/v1/connectors").await?), "saving clears the error");
    mock.answer(&[HANDBOOK], LLM_ANSWER);
    let tested = shop.post("/v1/connectors/main/test", Value::Null).await?;
    let body = mock.last_request()?.body;
    ensure!(tested["ok"] == true && body["response_format"].is_object(), "{tested} {body}");
    ensure!(body["reasoning_effort"] == "low" && body["thinking"].is_null(), "{body}");
    Ok(())
}
