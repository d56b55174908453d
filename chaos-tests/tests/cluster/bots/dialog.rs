//! Tests that a bot's dialog settings reach visitors, and that feedback reaches the reports and the review queue.

use super::*;
use std::time::{Duration, Instant};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn menu_feedback_and_split_lines_work_on_a_node() -> anyhow::Result<()> {
    let shop = Shop::start(1).await?;
    let texts = json!([{ "language": "en", "name": "greeting", "text": "Welcome!" }]);
    let phrases = json!([{ "class": "opener", "text": "moin" }]);
    let settings = json!({ "feedback": true, "menu": ["Returns", "Hours"], "texts": texts, "phrases": phrases });
    shop.set_bot("helper", settings).await?;

    let happy = shop.visitor().await?;
    let menu = shop.ask(&happy, "Moin!").await?.message;
    ensure!(menu["text"] == "Welcome!" && menu["choices"] == json!([RETURNS_QUESTION, HOURS_QUESTION]), "{menu}");
    let chosen = shop.ask(&happy, "2").await?;
    chosen.expect_answer("knowledge", HOURS_ANSWER)?;
    ensure!(chosen.message["choices"] == json!(["That helped", "That didn't help"]), "{chosen:?}");
    shop.ask(&happy, "That helped").await?;
    happy.close().await?;

    // The question is answered whether or not the first line is still held when the second arrives.
    let unhappy = shop.visitor().await?;
    unhappy.send("I bought a kettle last week").await?;
    shop.ask(&unhappy, RETURNS_QUESTION).await?.expect_answer("knowledge", RETURNS_ANSWER)?;
    shop.ask(&unhappy, "That didn't help").await?.expect_suggestions()?;
    let held = shop.ask(&unhappy, "It is made of copper").await?;
    held.expect_handoff("low_confidence")?;
    let events = shop.events(&unhappy).await?;
    let asked = events.iter().find(|event| event["seq"] == held.record["question_seq"]).context("no question")?;
    let held_ms = held.message["ts"].as_u64().context("no time")? - asked["ts"].as_u64().context("no time")?;
    ensure!(held_ms >= 2_000, "the miss was held for {held_ms} ms");
    unhappy.close().await?;

    let is_counted = |bot: &Value| bot["confirmed"] == 1 && bot["resolved"] == 1 && bot["not_helped"] == 1;
    let report = shop.wait_for("/v1/reports/bots", |report| is_counted(&report["bots"][0])).await?;
    let bot = report["bots"][0]["id"].as_str().context("no bot")?;
    for (bot, expected) in [(bot, vec![happy.session.to_string()]), ("b1", Vec::new())] {
        let list = shop.get(&format!("/v1/reports/drilldown?metric=bot_confirmed&bot={bot}")).await?;
        let sessions: Vec<_> = items(&list["entries"]).iter().filter_map(|entry| entry["session"].as_str()).collect();
        ensure!(sessions == expected, "{list}");
    }
    shop.wait_for("/v1/knowledge?q=Returns", |list| items(&list["entries"]).iter().any(|one| one["not_helped"] == 1))
        .await?;
    shop.wait_for("/v1/reviews", |queue| queue.to_string().contains(RETURNS_QUESTION)).await.map(drop)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn no_answer_response_is_delayed_while_the_visitor_types() -> anyhow::Result<()> {
    /// Longer than a miss is held without typing.
    const TYPING_TIME: Duration = Duration::from_secs(4);
    /// On a busy machine, the hold can end before a frame arrives. If typing had no effect, every attempt would fail.
    const ATTEMPTS: usize = 5;
    let mut attempt = 0;
    let (shop, visitor) = loop {
        attempt += 1;
        let shop = Shop::start(1).await?;
        shop.set_bot("helper", json!({})).await?;
        let visitor = shop.visitor().await?;
        visitor.send("I bought a kettle last week").await?;
        let started = Instant::now();
        while started.elapsed() < TYPING_TIME {
            tokio::time::timeout(DEFAULT_TIMEOUT, visitor.person.client.typing(visitor.session, true)).await??;
            wait::pause(Duration::from_millis(200)).await;
        }
        let answer = shop.ask(&visitor, RETURNS_QUESTION).await?;
        let events = shop.events(&visitor).await?;
        if bot_messages(&events).len() == 1 {
            answer.expect_answer("knowledge", RETURNS_ANSWER)?;
            break (shop, visitor);
        }
        ensure!(attempt < ATTEMPTS, "{events:?}");
    };

    // Neither the held line nor an acknowledgment is a miss.
    shop.ask(&visitor, "ok").await?;
    visitor.close().await?;
    shop.wait_for("/v1/reports/bots", |report| report["bots"][0]["resolved"] == 1).await?;
    let queue = shop.get("/v1/reviews").await?;
    ensure!(queue["groups"] == json!([]), "{queue}");
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn visitor_can_keep_asking_outside_business_hours() -> anyhow::Result<()> {
    let shop = Shop::start(1).await?;
    let day = json!({ "date": "2099-01-01", "open": [{ "from": "10:00", "to": "11:00" }] });
    shop.put("/v1/rules", json!({ "hours": { "zone": "UTC", "days": [day] } })).await?;
    shop.wait_for(&format!("/v1/sites/{}", shop.site), |site| site["open"] == false).await?;
    shop.set_bot("night", json!({ "hours": "closed" })).await?;
    let visitor = shop.visitor().await?;
    let away = shop.ask(&visitor, "I need a human").await?;
    ensure!(away.record["handoff"].is_null() && away.message["text"].to_string().contains("is away"), "{away:?}");
    shop.ask(&visitor, HOURS_QUESTION).await?.expect_answer("knowledge", HOURS_ANSWER)?;
    shop.ask(&visitor, "I need a human").await?;
    shop.ask(&visitor, "1").await?.expect_handoff("requested")
}
