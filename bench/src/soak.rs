//! Looks for leaks during mixed work: chats, a bot, a channel and a plug-in, while nodes are killed.
//! Invariant: only node 1 is checked for leaks, and it is never killed, because a restart would hide a leak.

use std::collections::BTreeMap;
use std::rc::Rc;
use std::time::Duration;

use anyhow::ensure;
use harness::cluster::Cluster;
use harness::http::Connection;
use harness::receiver::{Answer, Receiver};
use harness::{replicas, wait};
use serde_json::json;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, sleep_until};

use crate::bots;
use crate::channels::{self, Callbacks};
use crate::crowd::visitor::{BOT_ENTRIES, QUESTIONS_PER_CONVERSATION, Script, Visitor, think_time};
use crate::crowd::{Outcomes, agents};
use crate::resources::{Resources, Trend};
use crate::target::{Target, TargetArgs};

const PLUGIN: &[u8] = include_bytes!("../../extensions/plugins/samples/card-filter.wasm");
const CALLBACKS: Callbacks = Callbacks { account: "1", rate: 5, visitors: 50 };
const THINK_TIME: Duration = Duration::from_secs(5);
const SAMPLES: u32 = 120;
/// How long a killed node stays down.
const DOWNTIME: Duration = Duration::from_secs(3);
const DELIVERY_TIMEOUT: Duration = Duration::from_secs(60);
/// Tasks, threads and files fluctuate by about this much, depending on the requests in progress.
const COUNT_NOISE: u64 = 8;

#[derive(Debug, clap::Args)]
pub struct SoakArgs {
    /// Duration of the run, in seconds.
    #[arg(long, default_value_t = 3_600, value_parser = clap::value_parser!(u64).range(1..))]
    secs: u64,
    /// Seconds between kills.
    #[arg(long, default_value_t = 300, value_parser = clap::value_parser!(u64).range(10..))]
    kill_every_secs: u64,
    /// Number of visitors connected at a time. A third of them chat with the bot.
    #[arg(long, default_value_t = 300)]
    visitors: usize,
    #[command(flatten)]
    target: TargetArgs,
}

/// Prints each sample to standard error and the result to standard output, as lines of JSON.
/// # Errors
/// A resource keeps growing, a question has no answer, or replicas differ.
pub async fn run(mut args: SoakArgs) -> anyhow::Result<()> {
    args.target.node_args.extend(["--webhook-allow", "127.0.0.0/8"].map(String::from));
    let mut cluster = Target::start_cluster(&args.target.with_shedding()).await?;
    ensure!(cluster.nodes().len() >= 3, "--nodes must be at least 3");
    let token = bots::add_site(&cluster, channels::SITE).await?;
    let platform = Receiver::start("127.0.0.1").await?;
    platform.answer(|_, nth| Answer::Json(json!({ "messages": [{ "id": format!("wamid.reply.{nth}") }] })));
    channels::add_account(&cluster, &token, CALLBACKS.account, platform.address).await?;
    add_plugin(&cluster.node(1).client, &token).await?;
    bots::add_bot(&cluster, BOT_ENTRIES).await?;
    let outcomes = Rc::new(Outcomes::default());
    let _agents =
        agents::start(&cluster, &token, args.visitors + CALLBACKS.visitors as usize, outcomes.clone()).await?;

    let (text, bot) = (Rc::new(Script::text()), Rc::new(Script::bot()));
    let (until, mut visitors) = (Instant::now() + Duration::from_secs(args.secs), JoinSet::new());
    for nth in 0..args.visitors {
        let script = if nth < args.visitors / 3 { &bot } else { &text };
        visitors.spawn_local(visit(cluster.clients_from(nth), script.clone(), outcomes.clone(), until));
    }
    let posting = post_callbacks(cluster.clients_from(0), until);
    let ((samples, kills), callbacks) = tokio::try_join!(sample_and_kill(&mut cluster, &args, &outcomes), posting)?;
    visitors.join_all().await;
    let replies = || platform.deliveries().iter().filter(|request| request.body["type"] == "text").count();
    let has_all = async || (replies() >= callbacks as usize).then_some(());
    let delivered = wait::until("the platform has a reply for each callback", DELIVERY_TIMEOUT, has_all).await;

    let trends = BTreeMap::from([
        ("memory_mib", Trend::of(samples.iter().map(|node| node.memory_mib), 0)),
        ("tasks", Trend::of(samples.iter().filter_map(|node| node.tasks), COUNT_NOISE)),
        ("threads", Trend::of(samples.iter().map(|node| node.threads), COUNT_NOISE)),
        ("files", Trend::of(samples.iter().map(|node| node.files), COUNT_NOISE)),
    ]);
    let (errors, plugin_runs) = (outcomes.errors.get(), cluster.metric(1, "chat_plugin_seconds_count").await?);
    let result = json!({
        "kills": kills, "response": outcomes.response_times(), "errors": errors, "disconnects": outcomes.disconnects.get(),
        "callbacks": callbacks, "channel_replies": replies(), "plugin_runs": plugin_runs, "trends": trends,
    });
    println!("{result}");
    delivered?;
    ensure!(errors == 0, "the run had {errors} errors");
    ensure!(plugin_runs > 0.0, "the plug-in has not run on node 1");
    replicas::check_same_state(&cluster).await?;
    for (name, trend) in trends {
        ensure!(trend.is_some_and(|trend| trend.flat), "{name} of node 1 is growing or was not measured");
    }
    Ok(())
}

async fn add_plugin(addr: &str, token: &str) -> anyhow::Result<()> {
    let bearer = format!("Bearer {token}");
    let headers = [("Authorization", bearer.as_str()), ("Content-Type", "application/wasm")];
    let answer = Connection::open(addr).await?.request("PUT", "/v1/plugins/cards/module", &headers, PLUGIN).await?;
    ensure!(answer.status == 200, "uploading the plug-in returned {}: {}", answer.status, answer.text());
    bots::request(addr, token, "PUT", "/v1/plugins/cards", &json!({ "filter": true })).await.map(drop)
}

/// Connects one new visitor after another, each for one conversation.
async fn visit(nodes: Vec<String>, script: Rc<Script>, outcomes: Rc<Outcomes>, until: Instant) {
    while Instant::now() < until {
        let mut visitor = match Visitor::connect(&nodes, script.clone(), outcomes.clone()).await {
            Ok(visitor) => visitor,
            Err(error) => return outcomes.record_error(&error),
        };
        for _ in 0..QUESTIONS_PER_CONVERSATION {
            visitor.ask_at(Instant::now() + think_time(THINK_TIME)).await;
            if Instant::now() >= until {
                break;
            }
        }
        visitor.close().await;
    }
}

/// Posts callbacks until `until`, and returns their number. A failed callback is retried on the next node.
async fn post_callbacks(nodes: Vec<String>, until: Instant) -> anyhow::Result<u32> {
    let (mut addrs, mut count) = (nodes.iter().cycle(), 0);
    while Instant::now() < until {
        let body = CALLBACKS.body("soak", count);
        let post = async || CALLBACKS.post(addrs.next()?, None, &body).await.ok();
        wait::until("a node accepts a callback", DELIVERY_TIMEOUT, post).await?;
        count += 1;
        sleep(Duration::from_secs(1) / CALLBACKS.rate).await;
    }
    Ok(count)
}

/// Returns the samples of node 1, and the number of kills.
async fn sample_and_kill(
    cluster: &mut Cluster,
    args: &SoakArgs,
    outcomes: &Outcomes,
) -> anyhow::Result<(Vec<Resources>, u64)> {
    let (started, mut samples, mut kills) = (Instant::now(), Vec::new(), 0);
    for nth in 1..=SAMPLES {
        let at = Duration::from_secs(args.secs) * nth / SAMPLES;
        sleep_until(started + at).await;
        let mut nodes = Resources::sample_nodes(cluster).await?;
        let (secs, answered) = (started.elapsed().as_secs(), outcomes.answered());
        eprintln!("{}", json!({ "secs": secs, "answered": answered, "kills": kills, "nodes": nodes }));
        // Each kill happens in the middle of its interval, so that all nodes are running when the run ends.
        if at.as_secs() >= kills * args.kill_every_secs + args.kill_every_secs / 2 {
            let victim = 2 + kills % (nodes.len() as u64 - 1);
            cluster.kill(victim);
            sleep(DOWNTIME).await;
            cluster.run(victim).await?;
            kills += 1;
        }
        samples.push(nodes.swap_remove(0));
    }
    Ok((samples, kills))
}
