//! Tests the upgrade from a release whose format this build opens, but does not serve.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use anyhow::Context;
use harness::cluster::Cluster;
use harness::{http, oracle, restored, wait};
use proto::version::{SERVED_MIN, VERSION_MAX};

use crate::{STOP_TIMEOUT, TIMEOUT, Upgrade};

/// The version at which a build creates a cluster.
pub async fn format_version(binary: &Path) -> anyhow::Result<u16> {
    let cluster = Cluster::start_build(binary.to_owned(), 1, &[]).await?;
    let status = cluster.command(&["admin", "upgrade", "status", "--json"], "").await?;
    Ok(serde_json::from_value(serde_json::from_str::<serde_json::Value>(&status)?["version"].take())?)
}

/// Tries a rolling upgrade. Then stops all nodes and starts them with this build, and kills one while it migrates.
pub async fn refuse_rolling_then_migrate(upgrade: &mut Upgrade) -> anyhow::Result<()> {
    let old = upgrade.old.clone();
    let new = upgrade.new.clone();
    // The first node dials its peers, and the last is dialled.
    for node in [1, 3] {
        upgrade.cluster.process(node).context("not running")?.terminate(STOP_TIMEOUT).await?;
        let before = files(&upgrade.cluster.node(node).data_dir)?;
        upgrade.cluster.use_binary(node, &new);
        upgrade.expect_start_refused(node, "stop all nodes and start them with this build, or first upgrade").await?;
        assert!(before == files(&upgrade.cluster.node(node).data_dir)?, "the refused start changed a file");
        upgrade.cluster.use_binary(node, &old);
        upgrade.cluster.run(node).await?;
        upgrade.send_load().await?;
    }

    upgrade.cluster.kill(3);
    for node in [1, 2] {
        upgrade.cluster.process(node).context("not running")?.terminate(STOP_TIMEOUT).await?;
    }
    for node in 1..=3 {
        upgrade.cluster.use_binary(node, &new);
    }
    upgrade.cluster.spawn(1).await?;
    let admin = upgrade.cluster.node(1).admin.clone();
    let is_live = async || http::get(&admin, "/health/live", &[]).await.ok().filter(|answer| answer.status == 200);
    wait::until("the waiting node is live", TIMEOUT, is_live).await?;
    let waiting = http::get(&admin, "/admin/v1/cluster", &[]).await?;
    assert!(waiting.status == 503 && waiting.text().contains("majority"), "{}", waiting.text());

    upgrade.cluster.spawn(2).await?;
    let migrating = upgrade.cluster.node(2).data_dir.join("migrating");
    wait::until("node 2 migrates", TIMEOUT, async || migrating.exists().then_some(())).await?;
    upgrade.cluster.kill(2);
    assert!(migrating.exists(), "the node was killed too late");
    upgrade.cluster.run(3).await?;
    upgrade.cluster.wait_ready(1).await?;
    upgrade.wait_version(SERVED_MIN).await?;
    upgrade.send_load().await?;
    upgrade.cluster.run(2).await?;
    restored::wait_for_voters(&upgrade.cluster, TIMEOUT).await?;
    upgrade.finalize(VERSION_MAX).await?;
    upgrade.send_load().await?;

    upgrade.load.stop().await?;
    let tally = oracle::check(&upgrade.cluster, &upgrade.load).await?;
    println!("migrated three stopped nodes: {tally:?}");
    Ok(())
}

/// The contents of every file under `dir`, except the lock file with the process ID.
fn files(dir: &Path) -> anyhow::Result<BTreeMap<PathBuf, Vec<u8>>> {
    let mut all = BTreeMap::new();
    for entry in std::fs::read_dir(dir)? {
        let path = entry?.path();
        if path.is_dir() {
            all.extend(files(&path)?);
        } else if !path.ends_with("everdesk.lock") {
            all.insert(path.clone(), std::fs::read(path)?);
        }
    }
    Ok(all)
}
