//! Tests suggested replies and the LLM's help for agents.

use super::*;

/// The result of an assist task.
pub struct Streamed {
    pub text: String,
    /// The event that ends the stream.
    pub last: Value,
}

pub async fn run_task(shop: &Shop, token: &str, visitor: &Visitor, task: Value) -> anyhow::Result<Streamed> {
    let response = shop.request(token, "POST", &visitor.path("/assist"), task).await?;
    let body = response.text();
    ensure!(response.status == 200, "{} {body}", response.status);
    let events = body.lines().filter_map(|line| line.strip_prefix("data: ")).map(serde_json::from_str);
    let mut events: Vec<Value> = events.collect::<Result<_, _>>()?;
    let text = events.iter().filter_map(|event| event["text"].as_str()).collect();
    Ok(Streamed { text, last: events.pop().context("the stream is empty")? })
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn suggestions_work_without_llm() -> anyhow::Result<()> {
    let shop = Shop::start(1).await?;
    let (ann, _socket) = shop.online_agent("ann").await?;
    let visitor = shop.visitor().await?;
    visitor.send(HOURS_QUESTION).await?;
    visitor.send("and what is the return policy here").await?;
    let path = visitor.path("/suggestions");
    for (body, entry, answer) in [
        (json!({}), "Returns", RETURNS_ANSWER),
        (json!({ "text": "opening hours" }), "Hours", HOURS_ANSWER),
        // Only the answer has this word.
        (json!({ "text": "free?" }), "Returns", RETURNS_ANSWER),
    ] {
        // The model may still be in training.
        let suggested = wait::until(entry, DEFAULT_TIMEOUT, async || {
            let mut response = json_of(&shop.request(&ann.token, "POST", &path, body.clone()).await.ok()?).ok()?;
            (response["suggestions"][0]["entry"] == entry).then(|| response["suggestions"].take())
        });
        let suggestions = suggested.await?;
        ensure!(suggestions[0]["answer"] == answer, "{suggestions}");
        ensure!(!suggestions.to_string().contains(HANDBOOK), "a passage is never suggested: {suggestions}");
    }
    ensure!(shop.get("/v1/assist").await?["on"] == false);
    let refused = shop.request(&ann.token, "POST", &visitor.path("/assist"), json!({ "task": "draft" })).await?;
    ensure!(refused.status == 422, "{} {}", refused.status, refused.text());
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn draft_prompt_excludes_notes() -> anyhow::Result<()> {
    const DRAFT: &str = "Yes, it is dishwasher safe.";
    let shop = Shop::start(1).await?;
    let mock = shop.add_llm(json!({ "assist": true })).await?;
    let visitor = shop.visitor().await?;
    visitor.send(UNKNOWN[0]).await?;
    shop.post(&visitor.path("/events"), json!({ "note": { "text": "secret-note" } })).await?;
    let (token, events) = (&shop.owner.token, shop.events(&visitor).await?);

    mock.stream(testing::openai(&testing::split(&json!({ "sources": [HANDBOOK], "text": DRAFT }).to_string(), 7)));
    let Streamed { text, last } = run_task(&shop, token, &visitor, json!({ "task": "draft" })).await?;
    ensure!(text == DRAFT && last == json!({ "done": true, "sources": [HANDBOOK] }), "{text} {last}");
    let request = mock.last_request()?;
    ensure!(request.contains(UNKNOWN[0]) && request.contains("made of beech"), "{request:?}");
    ensure!(!request.contains("secret-note"), "{request:?}");

    mock.stream(testing::openai(&["Plain ", "text."]));
    for (task, reads_notes) in [
        (json!({ "task": "rewrite", "text": "its safe", "style": "formal" }), false),
        (json!({ "task": "translate", "text": "可以", "language": "en" }), false),
        (json!({ "task": "summary" }), true),
    ] {
        let Streamed { text, last } = run_task(&shop, token, &visitor, task.clone()).await?;
        ensure!(text == "Plain text." && last["done"] == true, "{task}: {text} {last}");
        ensure!(mock.last_request()?.contains("secret-note") == reads_notes, "{task}: {:?}", mock.last_request());
    }
    mock.respond([Part::Status(503)]);
    let Streamed { last, .. } = run_task(&shop, token, &visitor, json!({ "task": "draft" })).await?;
    ensure!(last["error"].is_string(), "{last}");
    ensure!(shop.events(&visitor).await? == events && visitor.streamed().is_empty(), "assist stores and sends nothing");
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn transfer_does_not_wait_for_summary() -> anyhow::Result<()> {
    const SUMMARY: &str = "The visitor asked about hours and returns.";
    let (shop, mock) = Shop::with_llm().await?;
    shop.put("/v1/connectors/main", json!({ "assist": true })).await?;
    let (ann, _socket) = shop.online_agent("ann").await?;
    let start = Part::Bytes(testing::openai_chunk(&SUMMARY[..4]));
    mock.respond([Part::Status(200), start, Part::Stall, Part::Bytes(testing::openai(&[&SUMMARY[4..]]))]);

    // A bot's handoff does not wait for its summary either.
    let visitor = shop.visitor().await?;
    shop.ask(&visitor, HOURS_QUESTION).await?;
    shop.ask(&visitor, RETURNS_QUESTION).await?;
    visitor.request_person().await?;
    mock.wait_for_request(RETURNS_QUESTION).await?;
    shop.wait_for(&visitor.path(""), |view| view["agent"] == ann.id.to_string()).await?;
    mock.release();
    let is_summary = |event: &Value| event["kind"] == "note" && event["text"] == SUMMARY;
    shop.wait_for(&visitor.path("/events"), |page| items(&page["events"]).iter().any(is_summary)).await?;

    let (bob, _socket) = shop.online_agent("bob").await?;
    visitor.send(UNKNOWN[0]).await?;
    let transfer = async {
        mock.wait_for_request(UNKNOWN[0]).await?;
        let moved = shop
            .request(&ann.token, "POST", &visitor.path("/transfer"), json!({ "agent": bob.id.to_string() }))
            .await?;
        ensure!(moved.status == 200, "{}", moved.text());
        shop.wait_for(&visitor.path(""), |view| view["agent"] == bob.id.to_string()).await?;
        mock.release();
        anyhow::Ok(())
    };
    let (summary, ()) =
        tokio::try_join!(run_task(&shop, &ann.token, &visitor, json!({ "task": "summary" })), transfer)?;
    ensure!(summary.text == SUMMARY && summary.last["done"] == true, "{} {}", summary.text, summary.last);
    let received = json!(visitor.catch_up(&shop).await?).to_string();
    ensure!(!received.contains(SUMMARY) && visitor.streamed().is_empty(), "{received}");
    Ok(())
}
