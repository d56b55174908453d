//! Executes one chaos run: bootstraps the cluster, starts the clients, injects and heals faults, and reads all
//! sessions.
//! Invariant: even if a step fails, the recorded history is checked and the report is written.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use anyhow::Context;
use parking_lot::Mutex;
use tokio::runtime::{Builder, Runtime};
use tokio::task::JoinSet;

use super::access::HttpAccess;
use super::faults;
use super::health::is_healthy_on_busy_machine;
use super::inbound::Inbound;
use super::plan::Plan;
use super::settings::{RunOutcome, Settings};
use super::stop::Stop;
use super::testbed::{SETTLE_TIMEOUT, Testbed};
use super::{summary, verdict};
use crate::history::{Applied, Body, NodeId, Recorder, RunKind, ShardId};
use crate::recorded_workload::{RecordedWorkload, WorkloadConfig};

/// The number of data shards in a cluster that `everdesk start` creates.
pub const SHARDS: u32 = 6;
const POLL_INTERVAL: Duration = Duration::from_millis(20);
/// All nodes must serve again within this time after the last fault. The checkers have a stricter limit.
const SERVING_TIMEOUT: Duration = Duration::from_secs(180);
const LAST_RESPONSES_TIMEOUT: Duration = Duration::from_secs(150);
const FINAL_READS_TIMEOUT: Duration = Duration::from_secs(400);
const SAME_INDEX_TIMEOUT: Duration = Duration::from_secs(60);
const SETUP_TIMEOUT: Duration = Duration::from_secs(60);

/// Executes a run, checks the history, writes the report, and prints the summary.
/// # Errors
/// The lab cannot be set up or the files cannot be written. Neither indicates a problem in the cluster.
pub fn run(settings: Settings) -> anyhow::Result<RunOutcome> {
    std::fs::create_dir_all(&settings.out)?;
    let runtime = Builder::new_multi_thread().worker_threads(2).enable_all().build()?;
    let began = Instant::now();
    let recorder = Recorder::create(&settings.out.join("history.jsonl"), move || began.elapsed().as_micros() as u64)?;
    let stop = Stop::default();
    let mut tasks = JoinSet::new();
    let watched = stop.clone();
    // If signals cannot be watched, Ctrl-C kills the run and the next run cleans up.
    tasks.spawn_on(async move { watched.watch().await.unwrap_or_default() }, runtime.handle());
    let mut testbed = Testbed::new(settings, runtime.handle().clone(), recorder, stop, began)?;
    let watching = testbed.observer.clone().watch(testbed.addresses(), testbed.admin.clone(), testbed.recorder.clone());
    let result = run_phases(&mut testbed, &runtime, || drop(tasks.spawn_on(watching, runtime.handle())));
    if let Err(error) = result
        && !testbed.stop.is_requested()
    {
        testbed.add_violation(format!("the run ended early: {error:#}"));
    }
    tasks.abort_all();
    testbed.recorder.flush()?;
    let judged = verdict::judge(&mut testbed)?;
    let text = summary::text(&testbed, &judged);
    // This stops the processes and removes the lab before the summary is printed.
    drop(testbed);
    runtime.shutdown_timeout(Duration::from_secs(2));
    println!("{text}");
    Ok(judged.ended)
}

fn run_phases(testbed: &mut Testbed, runtime: &Runtime, watch: impl FnOnce()) -> anyhow::Result<()> {
    let settings = testbed.settings.clone();
    testbed.log("bootstrapping the cluster");
    // This is recorded before the observer starts, because it must be the first line of the history.
    testbed.recorder.record(Body::Run {
        seed: settings.seed,
        nodes: testbed.numbers().into_iter().map(NodeId).collect(),
        shards: SHARDS,
        sessions: settings.sessions as u64,
        kind: RunKind::Chaos,
    });
    watch();
    testbed.bootstrap().context("bootstrap the cluster")?;
    testbed.log("the cluster has settled; starting the workload");
    let access = set_up_bot(testbed, runtime)?;
    let inbound = Inbound::start(testbed).context("set up the channel and the mailbox")?;
    let config = WorkloadConfig {
        seed: settings.seed,
        visitors: settings.sessions,
        agents: settings.agents,
        pace: settings.pace,
        move_every: Duration::from_millis(700),
        accept_within: settings.seed.is_multiple_of(2).then_some(Duration::from_secs(3)),
        has_bot: true,
        drain_timeout: LAST_RESPONSES_TIMEOUT,
    };
    let mut workload = {
        let _in_runtime = runtime.enter();
        RecordedWorkload::start(access, config, testbed.recorder.clone())
    };
    testbed.until("all visitors have a session", SETUP_TIMEOUT, |_| {
        (workload.sessions() >= settings.sessions).then_some(())
    })?;
    inject_faults(testbed)?;
    testbed.heal()?;
    wait_for_recovery(testbed)?;
    inbound.check(testbed).context("check the inbound messages")?;
    testbed.log(&format!("stopping the workload after {} acks", workload.acks()));
    let stop = testbed.stop.clone();
    runtime.block_on(async {
        tokio::select! {
            done = workload.stop() => done.context("stop the workload"),
            () = stop.requested() => stop.check(),
        }
    })?;
    testbed.log("reading every session through every node");
    runtime.block_on(async {
        let reading = tokio::time::timeout(FINAL_READS_TIMEOUT, workload.read_finals());
        tokio::select! {
            done = reading => done.context("timed out reading the histories")?.context("read histories"),
            () = stop.requested() => stop.check(),
        }
    })?;
    record_hashes(testbed)?;
    wait_healthy(testbed)?;
    check_encryption(testbed, runtime)
}

/// If the nodes inherit a master key, no message may be readable on their disks or in a backup.
fn check_encryption(testbed: &mut Testbed, runtime: &Runtime) -> anyhow::Result<()> {
    if std::env::var_os("EVERDESK_ENCRYPTION_KEY_FILE").is_none() {
        return Ok(());
    }
    let (backup, admin, address) = (tempfile::tempdir()?, testbed.admin.clone(), testbed.machine(1).admin.clone());
    let backups = |method, body| runtime.block_on(admin.request_ok(&address, method, "/admin/v1/backups", body));
    let request = serde_json::json!({ "to": backup.path() });
    backups("POST", Some(&request))?;
    testbed.until("a backup is done", SETUP_TIMEOUT, |_| {
        backups("GET", None).ok().filter(|last| last["backup"]["state"] == "done")
    })?;
    let disks: Vec<_> = testbed.numbers().into_iter().map(|number| testbed.machine(number).data_dir.clone()).collect();
    for dir in disks.into_iter().chain([backup.path().to_owned()]) {
        let readable = crate::plain_text::readable_files(&dir, &["device-"])?;
        anyhow::ensure!(readable.is_empty(), "messages are readable in {readable:?}");
    }
    testbed.log("no message is readable on a disk or in a backup");
    Ok(())
}

/// Sets up the bot, and returns the workload's access to the nodes.
fn set_up_bot(testbed: &mut Testbed, runtime: &Runtime) -> anyhow::Result<HttpAccess> {
    let mut machines = testbed.addresses();
    machines.truncate(testbed.settings.nodes as usize);
    let (admin, ids) = (testbed.admin.clone(), testbed.observer.ids.clone());
    let access = HttpAccess { machines, admin, ids, site_admin_token: Mutex::default() };
    // A new cluster refuses bots until all of its nodes have reported their version.
    let mut added = Ok(());
    let waited = testbed.until("the site has a bot", SETUP_TIMEOUT, |_| {
        added = runtime.block_on(access.add_bot());
        added.is_ok().then_some(())
    });
    added.context("add the bot").and(waited)?;
    Ok(access)
}

/// Injects faults until the time is up.
fn inject_faults(testbed: &mut Testbed) -> anyhow::Result<()> {
    let settings = testbed.settings.clone();
    let kinds = settings.kinds.iter().copied().filter(|kind| kind.possible(&testbed.capabilities).is_ok()).collect();
    let mut plan = Plan::new(settings.seed, kinds);
    let deadline = Instant::now() + settings.faults_for;
    loop {
        testbed.stop.check()?;
        testbed.poll()?;
        if let Some(machine) = faults::crash_looping(testbed) {
            // No new fault begins until the crashing machine is replaced.
            if testbed.active_faults.is_empty() {
                faults::replace_damaged(testbed, machine)?;
            }
        } else if Instant::now() >= deadline || settings.faults_max.is_some_and(|max| testbed.faults() >= max) {
            // Active faults are not cut short, because they might not have had an effect yet.
            if testbed.active_faults.is_empty() {
                return Ok(());
            }
        } else if let Some(kind) = plan.due(&testbed.active_faults) {
            let started = faults::begin(testbed, kind).with_context(|| kind.name())?;
            plan.began(started.as_ref());
            testbed.active_faults.extend(started);
        }
        std::thread::park_timeout(POLL_INTERVAL);
    }
}

fn wait_for_recovery(testbed: &mut Testbed) -> anyhow::Result<()> {
    let healed = Instant::now();
    let numbers = testbed.numbers();
    testbed.observer.clear_views();
    let mut reason = String::new();
    let settled = testbed.until("all serve again", SERVING_TIMEOUT, |testbed| {
        if let Some(why) = testbed.observer.unsettled_reason(&numbers) {
            reason = why;
            return None;
        }
        let unready = numbers.iter().find(|number| !testbed.is_ready(**number));
        reason = unready.map(|number| format!("machine {number} answers 503")).unwrap_or_default();
        unready.is_none().then_some(())
    });
    settled.context(reason)?;
    testbed.recorder.record(Body::Ready { since: healed.elapsed().as_micros() as u64 });
    testbed.log(&format!("all serve again {:.1} s after the last fault", healed.elapsed().as_secs_f64()));
    Ok(())
}

/// Waits until every node reports a healthy cluster. Otherwise a build that never reports healthy would pass the health
/// checker.
fn wait_healthy(testbed: &mut Testbed) -> anyhow::Result<()> {
    testbed.observer.clear_views();
    let (mut waiting, mut last) = (testbed.numbers(), String::new());
    let healthy = testbed.until("every node reports a healthy cluster", SETTLE_TIMEOUT, |testbed| {
        let views = testbed.observer.views();
        waiting.retain(|machine| !views.get(machine).is_some_and(is_healthy_on_busy_machine));
        if let Some(view) = waiting.iter().find_map(|machine| views.get(machine)) {
            last = format!("n{} reports {}", view.node, view.raw["health"]["summary"]);
        }
        waiting.is_empty().then_some(())
    });
    healthy.with_context(|| format!("machines {waiting:?}: {last}"))
}

/// Records the state hash of every replica of each shard at one common index.
fn record_hashes(testbed: &mut Testbed) -> anyhow::Result<()> {
    testbed.observer.clear_views();
    // (shard, applied) -> machine -> hash
    let mut seen = BTreeMap::<(u64, u64), BTreeMap<u64, String>>::new();
    let mut missing = String::new();
    let matched = testbed.until("the replicas of every shard are at one index", SAME_INDEX_TIMEOUT, |testbed| {
        let (views, led) = (testbed.observer.views(), testbed.observer.led());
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
            let common = seen.iter().rev().find(|((id, _), nodes)| id == *shard && nodes.len() >= holders);
            match common {
                Some(((_, applied), nodes)) => found.push((**shard, *applied, nodes.clone())),
                None => missing = format!("g{shard}: its {holders} replicas were not seen at one index"),
            }
        }
        (!data.is_empty() && found.len() == data.len() && found.len() == SHARDS as usize).then_some(found)
    });
    for (shard, applied, nodes) in matched.context(missing)? {
        for (machine, hash) in nodes {
            let (node, shard, applied) = (NodeId(machine), ShardId(shard), Applied(applied));
            testbed.recorder.record(Body::Hash { node, shard, applied, hash });
        }
    }
    Ok(())
}
