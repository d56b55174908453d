//! Carries out one chaos run: founds the cluster, starts the clients, causes faults, heals them, and reads all sessions.
//! Invariant: whatever goes wrong on the way, the recorded history is judged and the report is written.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use anyhow::Context;
use parking_lot::Mutex;
use tokio::runtime::{Builder, Runtime};
use tokio::task::JoinSet;

use super::faults;
use super::health::is_healthy_on_busy_machine;
use super::plan::Plan;
use super::settings::{Ended, Settings};
use super::stage::{Stage, WHOLE_WITHIN};
use super::stop::Stop;
use super::ways::HttpWays;
use super::{summary, verdict};
use crate::history::{Applied, Body, NodeId, Recorder, RunKind, ShardId};
use crate::talk::{Shape, Talk};

/// Data shards of a cluster that `everdesk start` founds.
pub const SHARDS: u32 = 6;
const LOOK_EVERY: Duration = Duration::from_millis(20);
/// All nodes must serve again within this time after the last fault. The checkers allow less.
const SERVES_WITHIN: Duration = Duration::from_secs(180);
const LAST_ANSWERS_WITHIN: Duration = Duration::from_secs(150);
const FINALS_WITHIN: Duration = Duration::from_secs(400);
const SAME_INDEX_WITHIN: Duration = Duration::from_secs(60);
const COME_WITHIN: Duration = Duration::from_secs(60);

/// Runs, judges the history, writes the report, and prints the summary.
/// # Errors
/// The lab cannot be set up or the files cannot be written. This says nothing about the cluster.
pub fn run(settings: Settings) -> anyhow::Result<Ended> {
    std::fs::create_dir_all(&settings.out)?;
    let runtime = Builder::new_multi_thread().worker_threads(2).enable_all().build()?;
    let began = Instant::now();
    let book = Recorder::create(&settings.out.join("history.jsonl"), move || began.elapsed().as_micros() as u64)?;
    let stop = Stop::default();
    let mut tasks = JoinSet::new();
    let watched = stop.clone();
    // If signals cannot be watched, Ctrl-C kills the run and the next run cleans up.
    tasks.spawn_on(async move { watched.watch().await.unwrap_or_default() }, runtime.handle());
    let mut stage = Stage::new(settings, runtime.handle().clone(), book, stop, began)?;
    let watching = stage.observer.clone().watch(stage.addresses(), stage.admin.clone(), stage.book.clone());
    let played = play(&mut stage, &runtime, || drop(tasks.spawn_on(watching, runtime.handle())));
    if let Err(error) = played
        && !stage.stop.is_wanted()
    {
        stage.breach(format!("the run ended early: {error:#}"));
    }
    tasks.abort_all();
    stage.book.flush()?;
    let judged = verdict::judge(&mut stage)?;
    let text = summary::text(&stage, &judged);
    // Ends the processes and removes the lab before the summary is printed.
    drop(stage);
    runtime.shutdown_timeout(Duration::from_secs(2));
    println!("{text}");
    Ok(judged.ended)
}

fn play(stage: &mut Stage, runtime: &Runtime, watch: impl FnOnce()) -> anyhow::Result<()> {
    let settings = stage.settings.clone();
    stage.say("founding");
    // Recorded before the observer starts, because it must be the first line of the history.
    stage.book.record(Body::Run {
        seed: settings.seed,
        nodes: stage.numbers().into_iter().map(NodeId).collect(),
        shards: SHARDS,
        sessions: settings.sessions as u64,
        kind: RunKind::Chaos,
    });
    watch();
    stage.found().context("found the cluster")?;
    stage.say("whole; people come");
    let ways = site_with_bot(stage, runtime)?;
    let shape = Shape {
        seed: settings.seed,
        visitors: settings.sessions,
        agents: settings.agents,
        pace: settings.pace,
        move_every: Duration::from_millis(700),
        accept_within: settings.seed.is_multiple_of(2).then_some(Duration::from_secs(3)),
        has_bot: true,
        last_answers_within: LAST_ANSWERS_WITHIN,
    };
    let mut talk = {
        let _in_runtime = runtime.enter();
        Talk::start(ways, shape, stage.book.clone())
    };
    stage.until("all visitors have come", COME_WITHIN, |_| (talk.sessions() >= settings.sessions).then_some(()))?;
    break_things(stage)?;
    stage.heal()?;
    serves_again(stage)?;
    stage.say(&format!("ends the talk after {} acks", talk.acks()));
    let stop = stage.stop.clone();
    runtime.block_on(async {
        tokio::select! {
            done = talk.stop() => done.context("end the talk"),
            () = stop.wanted() => stop.check(),
        }
    })?;
    stage.say("reads every session through every node");
    runtime.block_on(async {
        let reading = tokio::time::timeout(FINALS_WITHIN, talk.read_finals());
        tokio::select! {
            done = reading => done.context("histories are not read in time")?.context("read histories"),
            () = stop.wanted() => stop.check(),
        }
    })?;
    note_hashes(stage)?;
    wait_healthy(stage)?;
    check_encryption(stage, runtime)
}

/// If the nodes inherit a master key, no message may be readable on their disks or in a backup.
fn check_encryption(stage: &mut Stage, runtime: &Runtime) -> anyhow::Result<()> {
    if std::env::var_os("EVERDESK_ENCRYPTION_KEY_FILE").is_none() {
        return Ok(());
    }
    let (backup, admin, address) = (tempfile::tempdir()?, stage.admin.clone(), stage.machine(1).admin.clone());
    let backups = |method, body| runtime.block_on(admin.done(&address, method, "/admin/v1/backups", body));
    let order = serde_json::json!({ "to": backup.path() });
    backups("POST", Some(&order))?;
    stage.until("a backup is done", COME_WITHIN, |_| {
        backups("GET", None).ok().filter(|last| last["backup"]["state"] == "done")
    })?;
    let disks: Vec<_> = stage.numbers().into_iter().map(|number| stage.machine(number).data_dir.clone()).collect();
    for dir in disks.into_iter().chain([backup.path().to_owned()]) {
        let readable = crate::plain_text::readable_files(&dir, &["device-"])?;
        anyhow::ensure!(readable.is_empty(), "messages are readable in {readable:?}");
    }
    stage.say("no message is readable on a disk or in a backup");
    Ok(())
}

/// Sets up the bot, and returns the access to the nodes.
fn site_with_bot(stage: &mut Stage, runtime: &Runtime) -> anyhow::Result<HttpWays> {
    let mut machines = stage.addresses();
    machines.truncate(stage.settings.nodes as usize);
    let (admin, ids) = (stage.admin.clone(), stage.observer.ids.clone());
    let ways = HttpWays { machines, admin, ids, eraser: Mutex::default() };
    // A new cluster refuses bots until all of its nodes have reported their version.
    let mut added = Ok(());
    let waited = stage.until("the site has a bot", COME_WITHIN, |_| {
        added = runtime.block_on(ways.add_bot());
        added.is_ok().then_some(())
    });
    added.context("add the bot").and(waited)?;
    Ok(ways)
}

/// Causes faults until the time is over.
fn break_things(stage: &mut Stage) -> anyhow::Result<()> {
    let settings = stage.settings.clone();
    let kinds = settings.kinds.iter().copied().filter(|kind| kind.possible(&stage.abilities).is_ok()).collect();
    let mut plan = Plan::new(settings.seed, kinds);
    let ends = Instant::now() + settings.faults_for;
    loop {
        stage.stop.check()?;
        stage.tend()?;
        if let Some(machine) = faults::crash_looping(stage) {
            // No new fault begins until it is replaced.
            if stage.lasting.is_empty() {
                faults::replace_damaged(stage, machine)?;
            }
        } else if Instant::now() >= ends || settings.faults_max.is_some_and(|max| stage.faults() >= max) {
            // Active faults are not cut short, because they might not have had an effect yet.
            if stage.lasting.is_empty() {
                return Ok(());
            }
        } else if let Some(kind) = plan.due(&stage.lasting) {
            let begun = faults::begin(stage, kind).with_context(|| kind.name())?;
            plan.began(begun.as_ref());
            stage.lasting.extend(begun);
        }
        std::thread::park_timeout(LOOK_EVERY);
    }
}

fn serves_again(stage: &mut Stage) -> anyhow::Result<()> {
    let healed = Instant::now();
    let numbers = stage.numbers();
    stage.observer.blink();
    let mut lacks = String::new();
    let whole = stage.until("all serve again", SERVES_WITHIN, |stage| {
        if let Some(why) = stage.observer.lacks(&numbers) {
            lacks = why;
            return None;
        }
        let unready = numbers.iter().find(|number| !stage.is_ready(**number));
        lacks = unready.map(|number| format!("machine {number} answers 503")).unwrap_or_default();
        unready.is_none().then_some(())
    });
    whole.context(lacks)?;
    stage.book.record(Body::Ready { since: healed.elapsed().as_micros() as u64 });
    stage.say(&format!("all serve again {:.1} s after the last fault", healed.elapsed().as_secs_f64()));
    Ok(())
}

/// Waits until every node reports a healthy cluster. Otherwise a build that never does so would pass the health checker.
fn wait_healthy(stage: &mut Stage) -> anyhow::Result<()> {
    stage.observer.blink();
    let (mut waiting, mut last) = (stage.numbers(), String::new());
    let healthy = stage.until("every node reports a healthy cluster", WHOLE_WITHIN, |stage| {
        let views = stage.observer.views();
        waiting.retain(|machine| !views.get(machine).is_some_and(is_healthy_on_busy_machine));
        if let Some(view) = waiting.iter().find_map(|machine| views.get(machine)) {
            last = format!("n{} reports {}", view.node, view.raw["health"]["summary"]);
        }
        waiting.is_empty().then_some(())
    });
    healthy.with_context(|| format!("machines {waiting:?}: {last}"))
}

/// Records the state hash of every replica of each shard at one common index.
fn note_hashes(stage: &mut Stage) -> anyhow::Result<()> {
    stage.observer.blink();
    // (shard, applied) -> machine -> hash
    let mut seen = BTreeMap::<(u64, u64), BTreeMap<u64, String>>::new();
    let mut missing = String::new();
    let met = stage.until("the replicas of every shard are at one index", SAME_INDEX_WITHIN, |stage| {
        let (views, led) = (stage.observer.views(), stage.observer.led());
        for (machine, view) in &views {
            for shard in view.data_shards() {
                if let (Some(applied), Some(hash)) = (shard.applied, &shard.state_hash) {
                    seen.entry((shard.shard, applied)).or_default().insert(*machine, hash.clone());
                }
            }
        }
        let data: Vec<_> = led.iter().filter(|(shard, _)| **shard > 0).collect();
        let mut found = Vec::new();
        for (shard, led) in &data {
            let holders = led.view.replicas.len();
            let at_one = seen.iter().rev().find(|((of, _), nodes)| of == *shard && nodes.len() >= holders);
            match at_one {
                Some(((_, applied), nodes)) => found.push((**shard, *applied, nodes.clone())),
                None => missing = format!("g{shard}: its {holders} replicas were not seen at one index"),
            }
        }
        (!data.is_empty() && found.len() == data.len() && found.len() == SHARDS as usize).then_some(found)
    });
    for (shard, applied, nodes) in met.context(missing)? {
        for (machine, hash) in nodes {
            let (node, shard, applied) = (NodeId(machine), ShardId(shard), Applied(applied));
            stage.book.record(Body::Hash { node, shard, applied, hash });
        }
    }
    Ok(())
}
