//! Measures realistic workloads: thousands of connected visitors who chat with agents, send images, or ask a bot.
//! Invariant: all visitors stay connected during the measurement, and errors during the warm-up also count.

mod attribution;
mod capacity;
mod consoles;
mod idle_consoles;
mod requests;
mod rules;
pub mod site;
mod tickets;

use std::path::{Path, PathBuf};
use std::rc::Rc;
use std::time::Duration;

use anyhow::ensure;
use futures_util::{StreamExt, TryStreamExt, stream};
use harness::cluster::{Cluster, binary, cpu_of};
use serde_json::{Value, json};
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep_until};

use crate::crowd::visitor::{BOT_ENTRIES, QUESTIONS_PER_CONVERSATION, Script, Visitor, think_time};
use crate::crowd::{Outcomes, console};
use crate::resources::Resources;
use crate::results::round;
use crate::target::{Counters, TargetArgs};
use crate::{bots, channels};

/// The number of cores that each scenario's `reference_users` applies to.
const REFERENCE_CORES: usize = 4;
/// Open files that are kept for agents, uploads and downloads.
const SPARE_FILES: u64 = 2_000;
/// The share of a node's open files that visitors may use. A node accepts sockets for about 70% of them.
const VISITOR_FILES_PERCENT: u64 = 63;
const CONNECT_CONCURRENCY: usize = 32;
/// First conversations that open at once. Each waits for its answer, so no machine starts with a backlog.
const OPEN_CONCURRENCY: usize = 16;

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
    /// Measured seconds per scenario. Default: 60, or 30 with `--consoles` and `--idle-consoles`, 30 per load with
    /// `--against`, and 20 per step with `--attribute`.
    #[arg(long, value_parser = clap::value_parser!(u64).range(1..))]
    secs: Option<u64>,
    /// Instead of the scenarios, compare the median acknowledgment with 100 and with 1,000 consoles.
    #[arg(long, conflicts_with_all = ["against", "visitors"])]
    consoles: bool,
    /// Instead of the scenarios, switch off one activity after the other, and print the CPU time that each one took.
    #[arg(long, conflicts_with_all = ["against", "visitors", "consoles", "compare_with"])]
    attribute: bool,
    /// Instead of the scenarios, find the highest load with a mean response under 50 ms, for this build and for the
    /// `everdesk` at this path.
    #[arg(long, value_name = "PATH", conflicts_with = "visitors")]
    against: Option<PathBuf>,
    /// Run each scenario also with the `everdesk` at this path, and print the ratios of the responses and CPU time.
    #[arg(long, value_name = "PATH", conflicts_with_all = ["against", "consoles"])]
    compare_with: Option<PathBuf>,
    /// Instead of the scenarios, compare the CPU time for 1,000 idle consoles with that of `--compare-with`.
    #[arg(long, requires = "compare_with", conflicts_with = "visitors")]
    idle_consoles: bool,
    /// Instead of the scenarios, count the requests of one console during one conversation.
    #[arg(long, conflicts_with_all = ["against", "visitors", "consoles", "attribute", "compare_with"])]
    requests: bool,
    #[command(flatten)]
    target: TargetArgs,
}

#[derive(Debug, Clone, Copy, clap::ValueEnum, serde::Serialize)]
#[serde(rename_all = "snake_case")]
enum Scenario {
    Text,
    Images,
    Bot,
    /// Like `text`, beside a backlog of 10,000 tickets, automation rules and an SLA.
    Tickets,
}

/// The result of one scenario with one build.
struct Run {
    outcomes: Rc<Outcomes>,
    cpu_us_per_answer: f64,
    /// The memory of the largest node.
    memory_mib: u64,
}

/// Prints one line of JSON per scenario.
/// # Errors
/// The cluster does not start, or a scenario had errors.
pub async fn run(args: &ScenariosArgs) -> anyhow::Result<()> {
    let duration = |default_secs: u64| Duration::from_secs(args.secs.unwrap_or(default_secs));
    let target = args.target.with_shedding();
    if args.consoles {
        return Box::pin(consoles::run(&target, duration(30))).await;
    }
    if args.attribute {
        return Box::pin(attribution::run(&target, duration(20))).await;
    }
    if let Some(other) = &args.against {
        return Box::pin(capacity::run(&target, other, duration(30))).await;
    }
    if let Some(other) = args.compare_with.as_ref().filter(|_| args.idle_consoles) {
        return Box::pin(idle_consoles::run(&target, other, duration(30))).await;
    }
    if args.requests {
        return Box::pin(requests::run(&target)).await;
    }
    let mut errors = 0;
    for &scenario in &args.scenarios {
        let ours = Box::pin(measure(args, &binary()?, scenario, duration(60))).await?;
        errors += ours.outcomes.errors.get();
        if let Some(other) = &args.compare_with {
            let theirs = Box::pin(measure(args, other, scenario, duration(60))).await?;
            let ratios = json!({
                "scenario": scenario, "mean_ratio": ours.outcomes.mean_ratios(&theirs.outcomes),
                "cpu_ratio": round(ours.cpu_us_per_answer / theirs.cpu_us_per_answer, 2),
                "memory_ratio": round(ours.memory_mib as f64 / theirs.memory_mib as f64, 2),
                "errors_of_other": theirs.outcomes.errors.get(),
            });
            println!("{ratios}");
        }
    }
    ensure!(errors == 0, "the scenarios had {errors} errors");
    Ok(())
}

async fn measure(args: &ScenariosArgs, build: &Path, scenario: Scenario, duration: Duration) -> anyhow::Result<Run> {
    let (script, reference_users, reference_ms) = match scenario {
        Scenario::Text | Scenario::Tickets => (Script::text(), 50_000, 28),
        Scenario::Images => (Script::images(), 20_000, 142),
        Scenario::Bot => (Script::bot(), 30_000, 67),
    };
    let (count, users) = match args.visitors {
        Some(count) => (count as usize, count as usize),
        None => scale(reference_users, args.target.nodes)?,
    };
    let think = Duration::from_secs(args.think_secs).mul_f64(count as f64 / users as f64);
    let mut target = args.target.with_shedding();
    target.node_args.push("--trusted-proxy=127.0.0.0/8".to_owned());
    let mut cluster = Box::pin(target.start_build(build)).await?;
    let (script, outcomes) = (Rc::new(script), Rc::new(Outcomes::with_acks()));
    let consoles = if matches!(scenario, Scenario::Bot) {
        bots::add_bot(&cluster, BOT_ENTRIES).await?;
        None
    } else {
        let token = bots::add_site(&cluster, channels::SITE).await?;
        if matches!(scenario, Scenario::Tickets) {
            Box::pin(tickets::add_backlog(&cluster, &token)).await?;
        }
        let size = count.div_ceil(console::CAPACITY) + 1;
        Some(Box::pin(console::start(&cluster, &token, size, outcomes.clone())).await?)
    };
    let agents = consoles.as_ref().map_or(0, console::Consoles::count);
    let visitors = connect_visitors(&cluster, count, &script, &outcomes).await?;
    eprintln!("{count} visitors and {agents} agents are connected");
    let visitors = Box::pin(open_conversations(visitors)).await;

    let (from, mut chats) = (Instant::now() + think, JoinSet::new());
    let until = from + duration;
    outcomes.restart(Some(from..until));
    for visitor in visitors {
        chats.spawn_local(chat(visitor, think, from, until));
    }
    sleep_until(from).await;
    consoles.iter().for_each(console::Consoles::end_warm_up);
    outcomes.take_waits();
    let cpu = cpu_percent(&cluster, from, until).await;
    let nodes = Resources::sample_nodes(&mut cluster).await?;
    chats.join_all().await;
    let (answered, errors) = (outcomes.answered(), outcomes.errors.get());
    let cpu_us = cpu["nodes"].as_f64().unwrap_or(0.0) / 100.0 * duration.as_secs_f64() * 1e6 / answered as f64;
    let result = json!({
        "scenario": scenario, "build": build, "visitors": count, "agents": agents, "load_of_users": users,
        "think_secs": round(think.as_secs_f64(), 1), "answers_per_s": round(answered as f64 / duration.as_secs_f64(), 1),
        "response": outcomes.response_times(), "waits": outcomes.take_waits(), "reference_mean_ms": reference_ms,
        "errors": errors, "disconnects": outcomes.disconnects.get(), "cpu_percent": cpu, "nodes": nodes,
        "cpu_us_per_answer": round(cpu_us, 0),
    });
    println!("{result}");
    let memory_mib = nodes.iter().map(|node| node.memory_mib).max().unwrap_or(0);
    Ok(Run { outcomes, cpu_us_per_answer: cpu_us, memory_mib })
}

async fn connect_visitors(
    cluster: &Cluster,
    count: usize,
    script: &Rc<Script>,
    outcomes: &Rc<Outcomes>,
) -> anyhow::Result<Vec<Visitor>> {
    let connect = async |nth| Visitor::connect(&cluster.clients_from(nth), script.clone(), outcomes.clone()).await;
    let connecting = stream::iter(0..count).map(|nth| Box::pin(connect(nth)));
    connecting.buffer_unordered(CONNECT_CONCURRENCY).try_collect().await
}

/// Lets each visitor ask a first question. Opening costs more than answering, and is rare in steady state.
async fn open_conversations(visitors: Vec<Visitor>) -> Vec<Visitor> {
    let opening = stream::iter(visitors).map(|mut visitor| {
        Box::pin(async move {
            visitor.ask_at(Instant::now()).await;
            visitor
        })
    });
    opening.buffer_unordered(OPEN_CONCURRENCY).collect().await
}

/// Scales a scenario to this machine's cores and open file limit.
/// Returns the number of visitors to connect, and the number of users whose load they generate.
fn scale(reference_users: usize, nodes: usize) -> anyhow::Result<(usize, usize)> {
    let users = reference_users * std::thread::available_parallelism()?.get() / REFERENCE_CORES;
    let (files, _) = rlimit::getrlimit(rlimit::Resource::NOFILE)?;
    ensure!(files >= 2 * SPARE_FILES, "the limit of {files} open files is too low: raise it, or pass --visitors");
    let visitors_max = (files - SPARE_FILES).min(files * VISITOR_FILES_PERCENT / 100 * nodes as u64);
    Ok((users.max(reference_users).min(visitors_max as usize), users))
}

/// Asks questions from one think time before `from` until `until`. Returns the visitor to keep its connection open.
async fn chat(mut visitor: Visitor, think: Duration, from: Instant, until: Instant) -> Visitor {
    let mut due = from - think.mul_f64(fastrand::f64());
    // First conversations differ in length, so that they do not all close together.
    let mut question_count = fastrand::usize(..QUESTIONS_PER_CONVERSATION);
    while due < until {
        visitor.ask_at(due).await;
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
