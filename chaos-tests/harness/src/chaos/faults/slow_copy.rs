//! Slows down the copy of a shard to a new replica, so that the leader purges its log several times during the copy. A
//! visitor keeps writing to that shard.
//! Invariant: the new replica must catch up, with at most one completed copy per leader.

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

use anyhow::{Context, ensure};
use everdesk_client::{ChatClient, Config};
use proto::client::Party;
use proto::client::http::VisitorCreated;
use proto::log::command::Target;
use serde_json::{Value, json};
use tokio::task::JoinSet;

use crate::chaos::fault_kinds::Kind;
use crate::chaos::run::SHARDS;
use crate::chaos::testbed::{SETTLE_TIMEOUT, Testbed};
use crate::http::{self, Connection};
use crate::wait;

/// A separate site keeps the writer's conversation away from the agents and out of the history.
const SITE: &str = "slow-copy";
const COPY_RATE: &str = "/admin/v1/settings/copy_mib_per_s";
/// At 1 MiB per second, these files take more than three purge rounds to copy.
const FILES: u64 = 20;
const FILE_BYTES: usize = 5 << 20;
/// A node flushes its state and purges its log this often.
const PURGE_INTERVAL: Duration = Duration::from_secs(30);
/// A purge always keeps some recent entries. Writing this many guarantees that it deletes older ones.
const ENTRIES_MIN: u64 = 2_600;
const WRITE_INTERVAL: Duration = Duration::from_millis(5);
const CONVERGENCE_TIMEOUT: Duration = Duration::from_secs(300);

/// A moment at which the leader reported a copy.
struct Sample {
    at: Instant,
    epoch: u64,
    applied: u64,
}

pub fn slow_copy(testbed: &mut Testbed) -> anyhow::Result<()> {
    let numbers = testbed.numbers();
    testbed
        .until("the other faults are over", SETTLE_TIMEOUT, |testbed| testbed.active_faults.is_empty().then_some(()))?;
    testbed.wait_settled(&numbers, SETTLE_TIMEOUT).context("before a slow copy")?;
    // No other machine may lose data while one has damaged files.
    if testbed.machines.iter().any(|machine| machine.is_damaged) {
        super::data::wipe(testbed)?;
    }
    let mut writer = JoinSet::new();
    let shard = fill_shard(testbed, &mut writer)?;
    admin_request(testbed, "PUT", COPY_RATE, Some(json!({ "value": "1" })))?;
    let victim = choose_follower(testbed, shard)?;
    let id = testbed.begin_fault(
        Kind::SlowCopy.name(),
        &[victim],
        format!("loses its database; g{shard} is copied at 1 MiB/s"),
    );
    testbed.supervisor.kill(&[victim]);
    std::fs::remove_dir_all(testbed.machine(victim).data_dir.join("db"))?;
    let before = installed(testbed, shard)?;
    testbed.supervisor.release(&[victim]);
    let samples = watch_copy(testbed, shard)?;
    if let Some(ended) = writer.try_join_next() {
        ended?.context("write during a slow copy")?;
    }
    drop(writer);
    let after = installed(testbed, shard)?;
    let copies = after.iter().map(|(machine, count)| count.saturating_sub(*before.get(machine).unwrap_or(&0)));
    let copies = copies.max().unwrap_or(0);
    let leaders = samples.iter().map(|sample| sample.epoch).collect::<BTreeSet<_>>().len() as u64;
    let (first, last) = (&samples[0], &samples[samples.len() - 1]);
    let (took, entries) = (last.at - first.at, last.applied.saturating_sub(first.applied));
    let text = format!(
        "g{shard} was copied for {took:.0?} and {entries} entries; completed copies: {copies}, leaders: {leaders}"
    );
    if !(1..=leaders).contains(&copies) {
        testbed.add_violation(format!("#{} {text}", id.0));
    } else if took < 2 * PURGE_INTERVAL || entries < ENTRIES_MIN {
        testbed.ineffective.push((id, format!("{}: too short to outlast a purge: {text}", Kind::SlowCopy.name())));
    } else {
        testbed.remark(format!("#{} {text}", id.0));
    }
    admin_request(testbed, "DELETE", COPY_RATE, None)?;
    testbed.end_fault(id);
    testbed.wait_settled(&numbers, SETTLE_TIMEOUT).context("after a slow copy")
}

/// Starts the writer, uploads its files, and waits until the log of its shard was purged. Until then, a new replica
/// needs no copy.
fn fill_shard(testbed: &mut Testbed, writer: &mut JoinSet<anyhow::Result<()>>) -> anyhow::Result<u64> {
    admin_request(testbed, "POST", "/admin/v1/sites", Some(json!({ "name": SITE })))?;
    let clients: Vec<String> =
        testbed.numbers().into_iter().map(|number| testbed.machine(number).client.clone()).collect();
    let visitor = testbed.until("the new site has a visitor", SETTLE_TIMEOUT, |testbed| {
        testbed.runtime.block_on(everdesk_client::http::create_visitor(&clients[0], SITE)).ok()
    })?;
    let shard = u64::from(Target::Session(visitor.session).shard(SHARDS).0);
    testbed.log(&format!("filling g{shard} for a slow copy"));
    let uploads = upload(clients[0].clone(), visitor.token.clone());
    writer.spawn_on(write(clients, visitor), &testbed.runtime);
    testbed.await_polling(uploads)?.context("upload files")?;
    testbed.until("the log is long enough to be purged", CONVERGENCE_TIMEOUT, |testbed| {
        testbed.observer.led().get(&shard)?.view.applied.filter(|applied| *applied > ENTRIES_MIN)
    })?;
    // No API reports a purge. The next flush comes within one round, and the purge follows it.
    testbed.pause(PURGE_INTERVAL + Duration::from_secs(10))?;
    Ok(shard)
}

fn choose_follower(testbed: &mut Testbed, shard: u64) -> anyhow::Result<u64> {
    testbed.until("the shard has a follower", SETTLE_TIMEOUT, |testbed| {
        let led = testbed.observer.led().remove(&shard)?;
        let ids = testbed.observer.ids.lock();
        led.view
            .replicas
            .iter()
            .filter_map(|replica| ids.get(&replica.node).copied())
            .find(|machine| *machine != led.machine)
    })
}

/// Waits until a copy of the shard has begun and the cluster has settled again. Returns at least one sample.
fn watch_copy(testbed: &mut Testbed, shard: u64) -> anyhow::Result<Vec<Sample>> {
    let (numbers, mut samples) = (testbed.numbers(), Vec::new());
    let converged = testbed.until("the new replica has caught up", CONVERGENCE_TIMEOUT, |testbed| {
        let view = testbed.observer.led().remove(&shard)?.view;
        if view.replicas.iter().any(|replica| replica.is_being_copied) {
            samples.push(Sample { at: Instant::now(), epoch: view.epoch, applied: view.applied? });
            return None;
        }
        (!samples.is_empty() && testbed.observer.unsettled_reason(&numbers).is_none()).then_some(())
    });
    converged.with_context(|| format!("g{shard}; was a copy reported: {}", !samples.is_empty()))?;
    Ok(samples)
}

/// The number of copies of the shard that each running machine has completed since its start.
fn installed(testbed: &mut Testbed, shard: u64) -> anyhow::Result<BTreeMap<u64, u64>> {
    let series = format!("chat_snapshots_installed_total{{shard=\"g{shard}\"}} ");
    let mut counts = BTreeMap::new();
    for number in testbed.numbers().into_iter().filter(|number| testbed.supervisor.is_running(*number)) {
        let client = &testbed.machines[number as usize - 1].client;
        let text = testbed.runtime.block_on(http::get(client, "/metrics", &[("Connection", "close")]))?.text();
        counts
            .insert(number, text.lines().find_map(|line| line.strip_prefix(&series)).map_or(Ok(0), str::parse::<u64>)?);
    }
    Ok(counts)
}

fn admin_request(testbed: &mut Testbed, method: &str, path: &str, body: Option<Value>) -> anyhow::Result<()> {
    testbed
        .runtime
        .block_on(testbed.admin.request_ok(&testbed.machines[0].admin, method, path, body.as_ref()))
        .map(drop)
}

async fn upload(client: String, token: String) -> anyhow::Result<()> {
    let bearer = format!("Bearer {token}");
    let headers = [("Authorization", bearer.as_str()), ("Content-Type", "text/plain")];
    let mut random = fastrand::Rng::with_seed(1);
    let text: String = std::iter::repeat_with(|| random.alphanumeric()).take(FILE_BYTES).collect();
    for number in 0..FILES {
        let path = format!("/v1/attachments?name={number}.txt");
        let answer = Connection::open(&client).await?.request("POST", &path, &headers, text.as_bytes()).await?;
        ensure!(answer.status == 200, "{}", answer.text());
    }
    Ok(())
}

/// Sends messages until it is dropped or a send fails.
async fn write(clients: Vec<String>, visitor: VisitorCreated) -> anyhow::Result<()> {
    let (client, mut items) = ChatClient::start(Config::new(clients, visitor.token, Party::Visitor(visitor.visitor)));
    loop {
        client.send(visitor.session, "still writing").await?;
        while items.try_recv().is_ok() {}
        wait::pause(WRITE_INTERVAL).await;
    }
}
