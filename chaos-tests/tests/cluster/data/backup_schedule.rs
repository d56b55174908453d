//! Tests that the meta leader follows the backup schedule, and that its successor retries.

use crate::requests::{call, json_of};
use crate::support::{add_account, call_ok};
use anyhow::{Context, ensure};
use harness::cluster::{Cluster, SITE};
use harness::person::Person;
use harness::wait;
use serde_json::Value;
use std::path::Path;
use std::time::Duration;

const TIMEOUT: Duration = Duration::from_secs(90);

/// Waits until no scheduled backup is running and node `number` shows the expected results.
async fn wait_for(cluster: &Cluster, number: u64, is_expected: impl Fn(&Value) -> bool) -> anyhow::Result<Value> {
    let token = cluster.admin_token()?;
    let mut last = Value::Null;
    let found = wait::until("the expected backup result", TIMEOUT, async || {
        let response = call(&cluster.node(number).admin, &token, "GET", "/admin/v1/backups/schedule", None).await;
        last = json_of(&response.ok()?).ok()?;
        (last["running_on"].is_null() && is_expected(&last)).then_some(())
    });
    found.await.with_context(|| format!("last response: {last}"))?;
    Ok(last)
}

/// Replaces the location with an empty mount point, erases a visitor, and puts the location back.
async fn check_unmounted(cluster: &Cluster, dir: &Path, change: &[&str]) -> anyhow::Result<()> {
    let (_, owner) = add_account(cluster, SITE, "olga", "owner").await?;
    let (erased, visitor) = Person::visitor(cluster, 0).await?;
    visitor.client.send(erased.session, "hello").await?;
    let wait_for_warning = async |is_expected: bool| {
        let matches = async || {
            let health = cluster.status(1).await.ok()?.raw["health"].clone();
            (health["causes"].to_string().contains("erasure_lists") == is_expected).then_some(())
        };
        wait::until("the warning about the erasure list changes", TIMEOUT, matches).await
    };
    let volume = dir.with_file_name("volume");
    std::fs::rename(dir, &volume)?;
    wait_for_warning(true).await?;
    // A write that was already under way may have created the directory.
    drop(std::fs::remove_dir_all(dir));
    std::fs::create_dir(dir)?;
    call_ok(cluster, &owner, "DELETE", &format!("/v1/visitors/{}", erased.visitor), None).await?;
    let location = dir.display().to_string();
    for command in [change, &["backup", "create", &location][..]] {
        let refusal = cluster.command(command, "").await.err().context("an empty mount point was accepted")?;
        ensure!(format!("{refusal:#}").contains("mount it"), "{refusal:#}");
    }
    ensure!(cluster.status(1).await?.raw["health"]["state"] == "degraded");
    std::fs::remove_dir(dir).context("a node wrote into the mount point")?;

    std::fs::rename(&volume, dir)?;
    wait_for_warning(false).await?;
    let lists = std::fs::read_dir(dir.join("erasures"))?.flatten();
    let lists: String = lists.filter_map(|file| std::fs::read_to_string(file.path()).ok()).collect();
    ensure!(lists.contains(&erased.session.to_string()), "the erasure is missing: {lists}");
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn schedule_survives_its_leader_and_prunes_only_its_own_backups() -> anyhow::Result<()> {
    let mut cluster = Cluster::start_with(3, &["--shards", "1"]).await?;
    let dir = cluster.dir().join("backups");
    let location = dir.display().to_string();
    let status = cluster.command(&["status"], "").await?;
    ensure!(status.contains("No backups are scheduled"), "{status}");
    ensure!(!cluster.status(1).await?.raw["health"]["warnings"].to_string().contains("backup"), "{status}");
    cluster.command(&["backup", "create", &location], "").await?;
    let manual = wait_for(&cluster, 1, |view| view["last_success"].is_object()).await?["last_success"]["id"].clone();

    // Another process seems to be pruning, so the first attempt fails.
    let blocker = dir.join("running/prune-other");
    std::fs::create_dir_all(dir.join("running"))?;
    std::fs::write(&blocker, cluster::shard::now_ms().to_string())?;
    cluster.command(&["backup", "schedule", &location, "--every", "24h", "--keep", "2"], "").await?;
    let failed = wait_for(&cluster, 1, |view| view["has_failed"] == true).await?;
    ensure!(cluster.status(1).await?.raw["health"]["backups_failing"] == true);
    let leader = cluster.status(1).await?.shards[0].leader.context("the meta group has no leader")?;
    cluster.process(leader).context("the leader is not running")?.kill();
    // A leader that dies while it prunes leaves this marker, which its successor must remove.
    let attempt = failed["last_failure"]["id"].as_str().context("no id")?;
    std::fs::rename(&blocker, dir.join(format!("running/prune-{attempt}")))?;
    let survivor = leader % 3 + 1;
    let is_retried = |view: &Value| view["last_success"]["id"] != manual && view["has_failed"] == false;
    let first = wait_for(&cluster, survivor, is_retried).await?["last_success"]["id"].clone();

    cluster.run(leader).await?;
    // A shell completes a directory with a slash. It is still the same location.
    let completed = format!("{location}/");
    let change = ["backup", "schedule", &completed, "--keep", "1"];
    wait::until("every node finds the location", TIMEOUT, async || cluster.command(&change, "").await.ok()).await?;
    let is_second = |view: &Value| view["last_success"]["id"] != first && view["has_failed"] == false;
    let second = wait_for(&cluster, 1, is_second).await?["last_success"]["id"].clone();
    let listed = cluster.offline(&["backup", "list", &location], "").await?;
    let is_listed = [manual, first, second].map(|id| id.as_str().is_some_and(|id| listed.contains(id)));
    ensure!(is_listed == [true, false, true], "{listed}");
    cluster.offline(&["backup", "verify", &location], "").await?;
    let has_age = async || cluster.metric(1, "chat_backup_age_seconds").await.ok().filter(|age| *age > 0.0);
    wait::until("the age is exported", TIMEOUT, has_age).await?;

    Box::pin(check_unmounted(&cluster, &dir, &change)).await?;

    let removed = cluster.command(&["backup", "schedule", "--remove"], "").await?;
    ensure!(removed.starts_with("No backups are scheduled"), "{removed}");
    Ok(())
}
