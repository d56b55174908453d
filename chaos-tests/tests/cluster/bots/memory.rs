//! Tests that a site which fills the limits of bots and knowledge leaves room for the rest of the node.

use super::*;
use crate::support::admin_call;
use fastrand::Rng;
use futures_util::future::try_join_all;
use harness::http::{Answer, Connection};
use harness::lab::memory_limit::MemoryLimit;
use harness::person::Person;
use std::ops::RangeInclusive;
use std::time::{Duration, Instant};

const BOTS: usize = 50;
/// This many bots have a model of their own, which is more than a site can keep in memory. The others share one.
const OWN_MODELS: usize = 8;
const TRAINING_TIMEOUT: Duration = Duration::from_secs(3_000);
/// The scripts with the largest word index, and with the most features to train on.
const HAN: RangeInclusive<char> = '\u{4e00}'..='\u{9fa5}';
const HANGUL: RangeInclusive<char> = '\u{ac00}'..='\u{d7a3}';

/// Sends a request that can take minutes.
async fn send(shop: &Shop, method: &str, path: &str, body: &[u8]) -> anyhow::Result<Answer> {
    let mut connection = Connection::open(&shop.cluster.node(1).client).await?;
    connection.timeout = TRAINING_TIMEOUT;
    let bearer = format!("Bearer {}", shop.owner.token);
    connection.request(method, path, &[("Authorization", &bearer), ("Content-Type", "application/json")], body).await
}

async fn send_ok(shop: &Shop, method: &str, path: &str, body: Value) -> anyhow::Result<Value> {
    let body = if body.is_null() { Vec::new() } else { serde_json::to_vec(&body)? };
    let response = send(shop, method, path, &body).await?;
    ensure!(response.status == 200, "{path}: {}", response.text());
    json_of(&response)
}

/// Adds a bot whose patterns compile to 60 MiB.
async fn add_bot(shop: &Shop, number: usize) -> anyhow::Result<()> {
    let patterns = vec![json!({ "attribute": "code", "regex": r"\w{70}" }); 16];
    send_ok(shop, "PUT", &format!("/v1/bots/b{number}"), json!({ "patterns": patterns })).await.map(drop)
}

async fn test_bot(shop: &Shop, number: usize, text: &str) -> anyhow::Result<Value> {
    send_ok(shop, "POST", &format!("/v1/bots/b{number}/test"), json!({ "text": text })).await
}

fn peak_mib(shop: &mut Shop) -> anyhow::Result<u64> {
    Ok(shop.cluster.process(1).context("no node")?.rss_peak_bytes() >> 20)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn stored_patterns_work_without_filling_a_restarted_node() -> anyhow::Result<()> {
    let mut shop = Shop::start(1).await?;
    let before_mib = peak_mib(&mut shop)?;
    for number in 0..8 {
        add_bot(&shop, number).await?;
    }
    shop.cluster.kill(1);
    shop.cluster.restart(&[1]).await?;
    shop.wait_for_training().await?;
    for number in 0..2 {
        let tested = test_bot(&shop, number, &"x".repeat(70)).await?;
        ensure!(tested["entities"][0]["attribute"] == "code", "{tested}");
    }
    let after_mib = peak_mib(&mut shop)?;
    ensure!(after_mib < before_mib + 300, "the node grew from {before_mib} to {after_mib} MiB");
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs root and 2 GiB: make memory-test"]
async fn node_with_2_gib_keeps_chatting_while_a_site_fills_every_limit() -> anyhow::Result<()> {
    let limit = MemoryLimit::create(2 << 30)?;
    let cluster = Cluster::start_one_with_prefix(&["sh", "-c", &limit.script()], &["--rate-limits", "off"]).await?;
    admin_call(&cluster, "POST", "/admin/v1/sites", &json!({ "name": "shop" })).await?;
    let mut shop = Shop::on(cluster, "shop").await?;
    while_chatting(&shop, Box::pin(fill(&shop))).await?;
    println!("peak while filling: {} MiB", peak_mib(&mut shop)?);
    shop.cluster.kill(1);
    shop.cluster.restart(&[1]).await?;
    while_chatting(&shop, Box::pin(ask_every_bot(&shop))).await?;
    println!("peak after a restart: {} MiB", peak_mib(&mut shop)?);
    Ok(())
}

/// Runs `work` while a visitor of another site writes.
async fn while_chatting(shop: &Shop, work: impl Future<Output = anyhow::Result<()>>) -> anyhow::Result<()> {
    let (created, visitor) = Person::visitor(&shop.cluster, 0).await?;
    let mut waits = Vec::new();
    let chat = async {
        loop {
            let started = Instant::now();
            let sent = tokio::time::timeout(DEFAULT_TIMEOUT, visitor.client.send(created.session, "Hello")).await;
            if !matches!(sent, Ok(Ok(_))) {
                return anyhow::anyhow!("the chat has stopped: {sent:?}");
            }
            waits.push(started.elapsed());
            wait::pause(Duration::from_millis(200)).await;
        }
    };
    tokio::select! {
        result = work => result?,
        error = chat => return Err(error),
    }
    println!("{} messages, the slowest in {:?}", waits.len(), waits.iter().max().context("no message")?);
    visitor.check()
}

async fn fill(shop: &Shop) -> anyhow::Result<()> {
    let mut random = Rng::with_seed(1);
    for number in 0..BOTS {
        let entry = json!({ "questions": [format!("room {number}")], "answer": "Upstairs", "on": number < OWN_MODELS,
                "bots": [format!("b{number}")] });
        shop.put(&format!("/v1/knowledge/Room{number}"), entry).await?;
    }
    add_bot(shop, 0).await?;
    for script in [HANGUL, HAN] {
        import(shop, &mut random, script).await?;
        let edit = |number: usize| json!({ "questions": [format!("edit {number}")], "answer": "Yes" });
        let edits = try_join_all((0..4).map(|number| send_ok(shop, "PUT", "/v1/knowledge/e0", edit(number))));
        tokio::try_join!(edits, send_ok(shop, "GET", "/v1/bots/b0/evaluation", Value::Null))?;
    }
    for number in 1..BOTS {
        add_bot(shop, number).await?;
    }
    ask_every_bot(shop).await?;
    upload_models(shop).await
}

/// Fills the knowledge base to 10,000 entries and almost 16 MiB of random phrasings.
async fn import(shop: &Shop, random: &mut Rng, script: RangeInclusive<char>) -> anyhow::Result<()> {
    let mut phrasing = || (0..25).map(|_| random.char(script.clone())).collect::<String>();
    let entries = (0..10_000 - BOTS).map(|number| {
        let questions: Vec<String> = (0..20).map(|_| phrasing()).collect();
        json!({ "name": format!("e{number}"), "questions": questions, "answer": "Yes", "public": true })
    });
    send_ok(shop, "PUT", "/v1/knowledge?file=entries.json", entries.collect()).await.map(drop)
}

/// Uploads the node's own model files until the site has no room for another.
async fn upload_models(shop: &Shop) -> anyhow::Result<()> {
    let files = std::fs::read_dir(shop.cluster.node(1).data_dir.join("bots/site2"))?;
    let files: Vec<Vec<u8>> = files.take(10).map(|file| std::fs::read(file?.path())).collect::<Result<_, _>>()?;
    for (number, file) in files.iter().enumerate() {
        let uploaded = send(shop, "PUT", &format!("/v1/bots/b{number}/model"), file).await?;
        if uploaded.status != 200 {
            ensure!(number > 1 && uploaded.status == 422, "{}", uploaded.text());
            return Ok(());
        }
    }
    anyhow::bail!("the model files have not reached their limit")
}

async fn ask_every_bot(shop: &Shop) -> anyhow::Result<()> {
    let is_ready = async || {
        let list = shop.get("/v1/bots").await.ok()?;
        items(&list["bots"]).iter().all(|bot| bot["model"]["state"] == "ready").then_some(())
    };
    wait::until("all bots are trained", TRAINING_TIMEOUT, is_ready).await?;
    let entry = shop.get("/v1/knowledge/e1").await?;
    let last = entry["questions"][19].as_str().context("no phrasing")?;
    for first in (0..BOTS).step_by(10) {
        let tests = try_join_all((first..first + 10).map(|number| test_bot(shop, number, last))).await?;
        ensure!(tests.iter().all(|tested| tested["answer"] == "Yes"), "{tests:?}");
    }
    Ok(())
}
