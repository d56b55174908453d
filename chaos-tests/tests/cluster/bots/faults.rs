//! Tests bots across a failover and a restore.

use super::*;
use harness::replicas::check_same_state;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn question_is_answered_once_after_failover() -> anyhow::Result<()> {
    let mut shop = Shop::start(3).await?;
    let mock = shop.add_llm(json!({})).await?;
    shop.set_bot("helper", json!({ "llm": "main" })).await?;
    let visitor = shop.visitor().await?;
    mock.answer_slowly()?;
    let first = visitor.send(UNKNOWN[0]).await?;
    visitor.wait_for_stream().await?;
    mock.answer(&[HANDBOOK], LLM_ANSWER);
    let leader = shop.cluster.leader_of(visitor.session).await?;
    shop.cluster.kill(leader);
    shop.outcome(&visitor, first).await?.expect_answer("llm", LLM_ANSWER)?;
    ensure!(mock.requests().len() >= 2, "the new leader asks the LLM again");
    shop.cluster.restart(&[leader]).await?;
    shop.cluster.wait_settled().await?;

    // A leader that inherits a question after a takeover must not answer it.
    shop.ask(&visitor, HOURS_QUESTION).await?.expect_answer("knowledge", HOURS_ANSWER)?;
    mock.answer_slowly()?;
    visitor.send(UNKNOWN[1]).await?;
    mock.wait_for_request(UNKNOWN[1]).await?;
    shop.post(&visitor.path("/takeover"), Value::Null).await?;
    mock.answer(&[HANDBOOK], LLM_ANSWER);
    let leader = shop.cluster.leader_of(visitor.session).await?;
    shop.cluster.kill(leader);
    visitor.send(RETURNS_QUESTION).await?;
    shop.cluster.restart(&[leader]).await?;
    shop.ask_first(UNKNOWN[2]).await?.expect_answer("llm", LLM_ANSWER)?;

    for events in [shop.events(&visitor).await?, visitor.catch_up(&shop).await?] {
        let texts: Vec<&Value> = bot_messages(&events).into_iter().map(|message| &message["text"]).collect();
        ensure!(json!(texts) == json!([LLM_ANSWER, HOURS_ANSWER]), "{events:?}");
    }
    check_same_state(&shop.cluster).await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn restore_hands_off_bot_conversations() -> anyhow::Result<()> {
    let (mut shop, mock) = Shop::with_llm().await?;
    shop.put("/v1/connectors/main", json!({ "key": "test-key" })).await?;
    mock.answer_slowly()?;
    let (idle, pending) = (shop.visitor().await?, shop.visitor().await?);
    shop.ask(&idle, HOURS_QUESTION).await?.expect_answer("knowledge", HOURS_ANSWER)?;
    pending.send(UNKNOWN[0]).await?;
    pending.wait_for_stream().await?;
    shop.restore().await?;

    for (visitor, answers) in [(&idle, 1), (&pending, 0)] {
        ensure!(shop.handoff_reason(visitor).await? == "disabled");
        shop.wait_for("/v1/queue", |queue| queue.to_string().contains(&visitor.session.to_string())).await?;
        let events = shop.events(visitor).await?;
        ensure!(bot_messages(&events).len() == answers, "{events:?}");
    }
    let connectors = shop.get("/v1/connectors").await?;
    ensure!(connectors["connectors"][0]["has_key"] == false, "{connectors}");
    shop.ask_first(RETURNS_QUESTION).await?.expect_answer("knowledge", RETURNS_ANSWER)
}
