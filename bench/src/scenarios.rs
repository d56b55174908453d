//! Measures real work: thousands of connected visitors who chat with agents, send images, or ask a bot.
//! Invariant: all visitors stay connected during the measurement, and errors of the warm-up count too.

use std::rc::Rc;
use std::time::Duration;

use anyhow::ensure;
use chaos_tests::cluster::{Cluster, cpu_of};
use futures_util::{StreamExt, TryStreamExt, stream};
use serde_json::{Value, json};
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep_until};

use crate::crowd::visitor::{BOT_ENTRIES, QUESTIONS_PER_CONVERSATION, Script, Visitor, think_time};
use crate::crowd::{Outcomes, agents};
use crate::resources::Resources;
use crate::results::round;
use crate::target::{Counters, Target, TargetArgs};
use crate::{bots, channels};

const REFERENCE_CORES: usize = 4;
/// Open files that are kept for agents, uploads and downloads.
const SPARE_FILES: u64 = 1_000;
const CONNECT_CONCURRENCY: usize = 32;

#[derive(Debug, clap::Args)]
pub struct ScenariosArgs {
    /// The scenarios to run, each on a new cluster.
    #[arg(value_enum, default_values = ["text", "images", "bot"])]
    scenarios: Vec<Scenario>,
    /// Connect this many visitors, and do not scale the load to the machine.
    #[arg(long, value_parser = clap::value_parser!(u32).range(1..))]
    visitors: Option<u32>,
    /// Mean seconds between an answer and the user's next question.
    #[arg(long, default_value_t = 30, value_parser = clap::value_parser!(u64).range(1..=3_600))]
    think_secs: u64,
    /// Measured seconds per scenario, after a warm-up of one think time.
    #[arg(long, default_value_t = 60, value_parser = clap::value_parser!(u64).range(1..))]
    secs: u64,
    #[command(flatten)]
    target: TargetArgs,
}

#[derive(Debug, Clone, Copy, clap::ValueEnum, serde::Serialize)]
#[serde(rename_all = "snake_case")]
enum Scenario {
    Text,
    Images,
    Bot,
}

/// Prints one line of JSON per scenario.
/// # Errors
/// The cluster does not start, or a scenario had errors.
pub async fn run(args: &ScenariosArgs) -> anyhow::Result<()> {
    let mut errors = 0;
    for &scenario in &args.scenarios {
        errors += measure(args, scenario).await?;
    }
    ensure!(errors == 0, "the scenarios had {errors} errors");
    Ok(())
}

/// Returns the number of errors.
async fn measure(args: &ScenariosArgs, scenario: Scenario) -> anyhow::Result<u64> {
    let (script, reference_users, reference_ms) = match scenario {
        Scenario::Text => (Script::text(), 50_000, 28),
        Scenario::Images => (Script::images(), 20_000, 142),
        Scenario::Bot => (Script::bot(), 30_000, 67),
    };
    let (count, users) = match args.visitors {
        Some(count) => (count as usize, count as usize),
        None => scale(reference_users)?,
    };
    let think = Duration::from_secs(args.think_secs).mul_f64(count as f64 / users as f64);
    let mut target = args.target.with_shedding();
    target.node_args.push("--trusted-proxy=127.0.0.0/8".to_owned());
    let mut cluster = Target::own(&target).await?;
    let (script, outcomes) = (Rc::new(script), Rc::new(Outcomes::default()));
    let agents = if matches!(scenario, Scenario::Bot) {
        bots::add_bot(&cluster, BOT_ENTRIES).await?;
        JoinSet::new()
    } else {
        agents::start(&cluster, &bots::add_site(&cluster, channels::SITE).await?, count, outcomes.clone()).await?
    };
    let connect = async |nth| Visitor::connect(&cluster.clients_from(nth), script.clone(), outcomes.clone()).await;
    let connecting = stream::iter(0..count).map(|nth| Box::pin(connect(nth)));
    let visitors: Vec<Visitor> = connecting.buffer_unordered(CONNECT_CONCURRENCY).try_collect().await?;
    eprintln!("{count} visitors and {} agents are connected", agents.len());

    let (from, mut chats) = (Instant::now() + think, JoinSet::new());
    let until = from + Duration::from_secs(args.secs);
    for visitor in visitors {
        chats.spawn_local(chat(visitor, think, from, until));
    }
    let cpu = cpu_percent(&cluster, from, until).await;
    let nodes = Resources::sample_nodes(&mut cluster).await?;
    chats.join_all().await;
    let (answered, errors) = (outcomes.answered(), outcomes.errors.get());
    let result = json!({
        "scenario": scenario, "visitors": count, "agents": agents.len(), "load_of_users": users,
        "think_secs": round(think.as_secs_f64(), 1), "answers_per_s": round(answered as f64 / args.secs as f64, 1),
        "response": outcomes.response_times(), "reference_mean_ms": reference_ms,
        "errors": errors, "disconnects": outcomes.disconnects.get(), "cpu_percent": cpu, "nodes": nodes,
    });
    println!("{result}");
    Ok(errors)
}

/// Returns how many visitors connect, and the number of users whose load they create.
fn scale(reference_users: usize) -> anyhow::Result<(usize, usize)> {
    let users = reference_users * std::thread::available_parallelism()?.get() / REFERENCE_CORES;
    let (files, _) = rlimit::getrlimit(rlimit::Resource::NOFILE)?;
    ensure!(files >= 2 * SPARE_FILES, "the limit of {files} open files is too low: raise it, or pass --visitors");
    Ok((users.max(reference_users).min((files - SPARE_FILES) as usize), users))
}

/// Returns the visitor, so that its connection stays open.
async fn chat(mut visitor: Visitor, think: Duration, from: Instant, until: Instant) -> Visitor {
    let mut due = from - think.mul_f64(fastrand::f64());
    // First conversations differ in length, so that they do not all close together.
    let mut question_count = fastrand::usize(..QUESTIONS_PER_CONVERSATION);
    while due < until {
        visitor.ask_at(due, due >= from).await;
        question_count += 1;
        if question_count.is_multiple_of(QUESTIONS_PER_CONVERSATION) {
            visitor.close().await;
        }
        due = Instant::now() + think_time(think);
    }
    visitor
}

/// Measures CPU use between two times, in percent of one core.
async fn cpu_percent(cluster: &Cluster, from: Instant, until: Instant) -> Value {
    let read = || {
        let machine = Counters::read_local();
        [cluster.pids().into_iter().map(cpu_of).sum(), machine.client_cpu, machine.steal]
    };
    sleep_until(from).await;
    let before = read();
    sleep_until(until).await;
    let after = read();
    let percent = |at: usize| (after[at].saturating_sub(before[at]).div_duration_f64(until - from) * 100.0).round();
    json!({ "nodes": percent(0), "clients": percent(1), "steal": percent(2) })
}
