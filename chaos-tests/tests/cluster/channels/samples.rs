//! Posts the message samples of other projects to a node, and counts those that are dropped silently and those that
//! agents can read.

use super::*;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs other projects' tests: make channel-samples"]
async fn no_sample_is_dropped_silently_and_90_percent_are_readable() -> anyhow::Result<()> {
    let samples: Vec<Value> = serde_json::from_slice(&std::fs::read(std::env::var("CHANNEL_SAMPLES")?)?)?;
    let inbox = Inbox::start(1).await?;
    let (mut readable, mut vanished) = (0, 0);
    for (id, sample) in (1..).zip(&samples) {
        let kind = KINDS.into_iter().find(|kind| sample["platform"] == kind.name()).context("unknown platform")?;
        let user = inbox.user(kind, id);
        user.write(1, "hello").await?;
        let before = user.wait_for_events(|_| true).await?.len();
        let body = sample["body"].as_str().context("no body")?;
        user.mock.sign(body, now_s()?)?.deliver(&inbox.nodes, 0).await?;
        let is_content = |event: &&Value| event["from"]["kind"] == "visitor" || event["kind"] == "note";
        let events = user.wait_for_events(|events| events.iter().skip(before).any(|event| is_content(&event))).await;
        let events = events.unwrap_or_default();
        let is_placeholder = |event: &Value| {
            event["text"].as_str().is_some_and(|text| text.starts_with("[Unsupported") || text.starts_with("[The file"))
        };
        match events.iter().skip(before).find(is_content) {
            Some(event) if is_placeholder(event) => println!("placeholder: {} {}", sample["name"], event["text"]),
            Some(_) => readable += 1,
            None => {
                vanished += 1;
                println!("vanished: {}", sample["name"]);
            }
        }
    }
    println!("{} samples: {readable} readable, {vanished} vanished", samples.len());
    ensure!(vanished == 0 && readable > 0 && readable * 10 >= samples.len() * 9, "the goal is missed");
    Ok(())
}
