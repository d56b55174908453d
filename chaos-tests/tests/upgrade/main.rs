//! Tests rolling upgrades, in which nodes switch between two builds while visitors write. `make upgrade-test` and `make
//! upgrade-release-test` run them.
//! Invariant: the build that simulates the next release is never shipped.

#[allow(dead_code, reason = "only the cluster tests read the server's counters")]
#[path = "../cluster/email/imap.rs"]
mod imap;
mod migration;
mod shop;

use std::path::{Path, PathBuf};
use std::rc::Rc;
use std::time::Duration;

use anyhow::Context;
use everdesk_client::Via;
use harness::cluster::{Cluster, ShardStatus, binary, directory};
use harness::workload::{Shape, Workload};
use harness::{oracle, restored, wait};
use proto::version::{SERVED_MIN, VERSION_MAX, VERSION_MIN};

use crate::shop::Shop;

/// The version of the build that simulates the next release.
const NEXT: u16 = VERSION_MAX + 1;
const KEY_FILE: &str = "--encryption-key-file";
const LOAD_TIMEOUT: Duration = Duration::from_secs(120);
/// The number of acknowledged messages after each step.
const STEP_ACKS: u64 = 3_000;
const STOP_TIMEOUT: Duration = Duration::from_secs(30);
const TIMEOUT: Duration = Duration::from_secs(60);
/// The value of the setting `finalize_after_s`. It is longer than the load that follows each change of binary.
const FINALIZE_AFTER: Duration = Duration::from_secs(20);
/// With more entries than this, a new replica needs a snapshot. A leader keeps 2,000 entries for followers that were
/// briefly offline.
const SNAPSHOT_ENTRIES: u64 = 3_500;
/// A long log is purged within this time, because purging runs every 30 s.
const PURGE_DELAY: Duration = Duration::from_secs(35);
const LONG_LOG_TIMEOUT: Duration = Duration::from_secs(180);

/// Few messages are in flight at once. This produces many small log entries, so logs are purged soon.
const LOAD: Shape = Shape {
    visitors: 24,
    agents: 4,
    send_twice: false,
    hop_every: None,
    answer_every: 5,
    close_after: 0,
    send_every: Duration::from_micros(80),
    via: Via::Ws,
    proxy: None,
};

struct Upgrade {
    cluster: Cluster,
    load: Workload,
    shop: Option<Rc<Shop>>,
    old: PathBuf,
    new: PathBuf,
}

impl Upgrade {
    async fn start() -> anyhow::Result<Upgrade> {
        let new = std::env::var_os("EVERDESK_NEXT_BIN").map(PathBuf::from);
        let new = new.context("EVERDESK_NEXT_BIN names no binary: run `make upgrade-test`")?;
        Self::new(Cluster::start_as_shipped(3, &[]).await?, new, None).await
    }

    async fn new(cluster: Cluster, new: PathBuf, shop: Option<Rc<Shop>>) -> anyhow::Result<Upgrade> {
        let load = Workload::start(&cluster, &LOAD).await?;
        load.wait_for_acks(STEP_ACKS, LOAD_TIMEOUT).await?;
        let old = cluster.binary().to_path_buf();
        Ok(Upgrade { cluster, load, shop, old, new })
    }

    async fn send_load(&self) -> anyhow::Result<()> {
        self.load.wait_for_acks(STEP_ACKS, LOAD_TIMEOUT).await?;
        if let Some(shop) = &self.shop {
            shop.wait_for_round().await?;
        }
        Ok(())
    }

    /// Changes a node's binary as an operator does: stops the node, replaces the binary, and starts the node again.
    async fn switch_binary(&mut self, node: u64, to: &Path) -> anyhow::Result<()> {
        let process = self.cluster.process(node).context("not running")?;
        let status = process.terminate(STOP_TIMEOUT).await?;
        assert_eq!(status.code(), Some(0), "{}", self.cluster.log_tail(node));
        self.cluster.use_binary(node, to);
        self.cluster.run(node).await?;
        self.send_load().await
    }

    /// Adds a node with this binary.
    async fn join(&mut self, binary: &Path) -> anyhow::Result<u64> {
        let node = self.cluster.add_node(None)?;
        self.cluster.use_binary(node, binary);
        self.cluster.run(node).await?;
        Ok(node)
    }

    async fn drain(&self, nodes: &[u64], cancel: bool) -> anyhow::Result<()> {
        for node in nodes {
            let name = format!("n{node}");
            let drain = ["admin", "drain", &name, "--cancel"];
            self.cluster.command(if cancel { &drain } else { &drain[..3] }, "").await?;
        }
        if cancel {
            return Ok(());
        }
        let drained = async || {
            let status = self.cluster.overview().await.ok()?;
            nodes.iter().all(|node| status.led_by(*node).is_empty()).then_some(())
        };
        wait::until("the drained nodes lead no shard", TIMEOUT, drained).await
    }

    /// Adds a node with the binary `build`, which gets its data as a snapshot. The nodes in `drained` lead no
    /// shard, so the snapshot must come from one of the other nodes, which run the other build.
    async fn add_node_by_snapshot(&mut self, build: &Path, drained: &[u64]) -> anyhow::Result<u64> {
        self.drain(drained, false).await?;
        // Sessions are spread over shards by a hash: one shard may have many, another none.
        let find_long_log = async || {
            let status = self.cluster.overview().await.ok()?;
            let is_long = |shard: &&ShardStatus| shard.applied.is_some_and(|index| index > SNAPSHOT_ENTRIES);
            let mut candidates = status.data_shards().filter(is_long);
            candidates
                .find(|shard| shard.replicas.iter().any(|replica| drained.contains(&replica.node)))
                .map(|shard| shard.shard)
        };
        let long_log_shard = wait::until("a log is long enough to be purged", LONG_LOG_TIMEOUT, find_long_log).await?;
        wait::pause(PURGE_DELAY).await;
        let senders: Vec<u64> =
            self.cluster.members().map(|node| node.number).filter(|node| !drained.contains(node)).collect();
        let sent = |cluster: &Cluster| -> usize {
            senders.iter().map(|node| cluster.log_lines_with(*node, "sending snapshot")).sum()
        };
        let before = sent(&self.cluster);
        let node = self.join(build).await?;
        // While a node is drained, the cluster moves no replicas by itself.
        let status = self.cluster.overview().await?;
        let shard = status.data_shards().find(|shard| shard.shard == long_log_shard).context("no shards")?;
        let moved =
            shard.replicas.iter().find(|replica| drained.contains(&replica.node)).context("no replica to move")?;
        let (replica, to) = (format!("r{}", moved.replica), format!("n{node}"));
        self.cluster.command(&["admin", "move", &replica, &to], "").await?;
        let is_sent = async || (sent(&self.cluster) > before).then_some(());
        wait::until("a snapshot is sent to the new node", TIMEOUT, is_sent).await?;
        let is_voter = async || {
            let status = self.cluster.overview().await.ok()?;
            let voter =
                |shard: &ShardStatus| shard.replicas.iter().any(|replica| replica.node == node && replica.voter);
            status.data_shards().any(voter).then_some(())
        };
        wait::until("the new node votes", TIMEOUT, is_voter).await?;
        self.send_load().await?;
        self.drain(drained, true).await?;
        Ok(node)
    }

    async fn metric_total(&self, name: &str) -> anyhow::Result<u64> {
        let mut sum = 0.0;
        for node in self.cluster.members() {
            sum += self.cluster.metric(node.number, name).await?;
        }
        Ok(sum as u64)
    }

    async fn expect_start_refused(&mut self, node: u64, text: &str) -> anyhow::Result<()> {
        self.cluster.spawn(node).await?;
        let status = self.cluster.process(node).context("not running")?.wait(TIMEOUT).await?;
        let log = self.cluster.log_tail(node);
        assert!(!status.success() && log.contains(text), "{status}: {log}");
        Ok(())
    }

    async fn finalize(&self, version: u16) -> anyhow::Result<()> {
        self.cluster.command(&["admin", "upgrade", "finalize"], "").await?;
        self.wait_version(version).await
    }

    /// Returns the active version of the cluster, and of each shard on node 1.
    async fn versions(&self) -> anyhow::Result<(u16, Vec<u16>)> {
        let text = self.cluster.command(&["admin", "upgrade", "status", "--json"], "").await?;
        let status: serde_json::Value = serde_json::from_str(&text)?;
        let shards = status["shards"].as_array().context("no shards")?;
        let version =
            |group: &serde_json::Value| group["version"].as_u64().and_then(|version| u16::try_from(version).ok());
        Ok((version(&status).context("no version")?, shards.iter().filter_map(version).collect()))
    }

    async fn wait_version(&self, version: u16) -> anyhow::Result<()> {
        let everywhere = async || {
            let (cluster, shards) = self.versions().await.ok()?;
            (cluster == version && shards.iter().all(|shard| *shard == version)).then_some(())
        };
        wait::until(&format!("version {version} is active"), TIMEOUT, everywhere).await
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs the binary of a release: run `make upgrade-release-test`"]
async fn released_cluster_upgrades_to_this_build_under_load() -> anyhow::Result<()> {
    let old = std::env::var_os("EVERDESK_RELEASE_BIN").context("EVERDESK_RELEASE_BIN is not set")?;
    let (old, new) = (PathBuf::from(old), binary()?);
    if migration::format_version(&old).await? < SERVED_MIN {
        let cluster = Cluster::start_build(old, 3, &[]).await?;
        return Box::pin(migration::refuse_rolling_then_migrate(&mut Upgrade::new(cluster, new, None).await?)).await;
    }
    let megabytes: usize = std::env::var("EVERDESK_MEGABYTES").context("EVERDESK_MEGABYTES is not set")?.parse()?;
    let keys = directory()?;
    let key = keys.path().join("master.key").display().to_string();
    let keygen = tokio::process::Command::new(&old).args(["encryption", "keygen", &key]).output().await?;
    assert!(keygen.status.success(), "{keygen:?}");
    let cluster = Cluster::start_build(old, 3, &[KEY_FILE, &key, "--webhook-allow", "127.0.0.1/32"]).await?;
    let shop = Rc::new(Box::pin(Shop::start(&cluster, megabytes)).await?);
    let mut upgrade = Upgrade::new(cluster, new, Some(shop.clone())).await?;
    let steps = async {
        shop.wait_for_round().await?;
        Box::pin(upgrade_release(&mut upgrade)).await
    };
    tokio::try_join!(Box::pin(shop.run()), steps)?;
    shop.check().await
}

/// Upgrades every node, rolls all of them back, upgrades them again and finalizes.
async fn upgrade_release(upgrade: &mut Upgrade) -> anyhow::Result<()> {
    let (old, new) = (upgrade.old.clone(), upgrade.new.clone());
    let (released, _) = upgrade.versions().await?;
    upgrade.switch_binary(1, &new).await?;
    upgrade.cluster.kill(3);
    upgrade.send_load().await?;
    upgrade.cluster.restart(&[3]).await?;
    upgrade.switch_binary(2, &new).await?;
    // The leaders need not be spread evenly, because a node gets none while its search index catches up.
    wait::until("both builds lead shards", TIMEOUT, async || {
        let status = upgrade.cluster.overview().await.ok()?;
        let leads = |node| !status.led_by(node).is_empty();
        (status.has_voters(3) && leads(3) && (leads(1) || leads(2))).then_some(())
    })
    .await?;
    upgrade.send_load().await?;
    upgrade.switch_binary(3, &new).await?;

    // The release must be able to read what this build has written.
    if let Some(shop) = &upgrade.shop {
        shop.set_sender_name().await?;
    }
    for build in [&old, &new] {
        for node in 1..=3 {
            upgrade.switch_binary(node, build).await?;
        }
    }
    restored::wait_for_voters(&upgrade.cluster, TIMEOUT).await?;
    assert_eq!(upgrade.versions().await?.0, released, "the version changes only when it is finalized");
    if released < VERSION_MAX {
        let status = upgrade.cluster.command(&["status"], "").await?;
        assert!(status.contains("finalized automatically on"), "{status}");
        upgrade.finalize(VERSION_MAX).await?;
    }
    upgrade.send_load().await?;
    upgrade.switch_binary(1, &new).await?;

    upgrade.load.stop().await?;
    if let Some(shop) = &upgrade.shop {
        shop.stop().await?;
    }
    let tally = oracle::check(&upgrade.cluster, &upgrade.load).await?;
    upgrade.cluster.wait_settled().await?;
    let (p99, longest) = upgrade.load.ack_latencies();
    println!("upgraded from version {released} to {VERSION_MAX}: {tally:?}; sends p99 {p99:?}, longest {longest:?}");
    assert!(tally.reconnects > 0, "no client had to reconnect");
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn rolling_upgrade_succeeds_under_load() -> anyhow::Result<()> {
    let mut upgrade = Upgrade::start().await?;
    let (old, new) = (upgrade.old.clone(), upgrade.new.clone());
    upgrade.switch_binary(1, &new).await?;
    // A node of the old build dies while both builds run.
    upgrade.cluster.kill(3);
    upgrade.send_load().await?;
    upgrade.cluster.restart(&[3]).await?;
    upgrade.switch_binary(2, &new).await?;
    upgrade.cluster.wait_settled().await?;
    let status = upgrade.cluster.overview().await?;
    assert!((1..=3).all(|node| !status.led_by(node).is_empty()), "both builds must lead shards: {}", status.raw);
    upgrade.send_load().await?;

    // Send snapshots in both directions: from leaders of the new build to a node of the old one, and then the reverse.
    let fourth = upgrade.add_node_by_snapshot(&old, &[3]).await?;
    let fifth = upgrade.add_node_by_snapshot(&new, &[1, 2]).await?;

    // One node goes back to the old build, and to the new one again.
    upgrade.switch_binary(2, &old).await?;
    upgrade.switch_binary(2, &new).await?;
    assert_eq!(
        upgrade.metric_total("chat_next_tally_total").await?,
        0,
        "new features must stay off until the version is active"
    );
    let refused =
        upgrade.cluster.command(&["admin", "upgrade", "finalize"], "").await.expect_err("two nodes run the old build");
    let refused = format!("{refused:#}");
    assert!(refused.contains("must be upgraded first: n3, n4"), "{refused}");
    upgrade.switch_binary(3, &new).await?;
    upgrade.switch_binary(fourth, &new).await?;
    restored::wait_for_voters(&upgrade.cluster, TIMEOUT).await?;

    let refused = format!(
        "at version {NEXT}, but this build supports {VERSION_MIN} to {VERSION_MAX}: use a build that supports version {NEXT}"
    );
    // One node is down while the version is activated. Its directory has no record of that, so it must learn it from
    // its peers.
    let process = upgrade.cluster.process(fifth).context("not running")?;
    process.terminate(STOP_TIMEOUT).await?;
    upgrade.finalize(NEXT).await?;
    upgrade.send_load().await?;
    upgrade.cluster.use_binary(fifth, &old);
    upgrade.expect_start_refused(fifth, &format!("the cluster is {refused}")).await?;
    upgrade.cluster.use_binary(fifth, &new);
    upgrade.cluster.run(fifth).await?;
    upgrade.send_load().await?;
    for counter in ["chat_next_tally_total", "chat_next_tallied_total"] {
        let moved = async || (upgrade.metric_total(counter).await.ok()? > 0).then_some(());
        wait::until(&format!("{counter} increases"), TIMEOUT, moved).await?;
    }

    // The old build is refused twice: by the version file in the data directory, and when it tries to join.
    let process = upgrade.cluster.process(2).context("not running")?;
    process.terminate(STOP_TIMEOUT).await?;
    upgrade.cluster.use_binary(2, &old);
    upgrade.expect_start_refused(2, &format!("the data directory is {refused}")).await?;
    upgrade.cluster.use_binary(2, &new);
    upgrade.cluster.run(2).await?;
    let joiner = upgrade.cluster.add_node(None)?;
    upgrade.cluster.use_binary(joiner, &old);
    upgrade.expect_start_refused(joiner, &format!("the cluster is {refused}")).await?;
    upgrade.cluster.mark_removed(joiner);

    upgrade.send_load().await?;
    upgrade.load.stop().await?;
    let tally = oracle::check(&upgrade.cluster, &upgrade.load).await?;
    let (p99, longest) = upgrade.load.ack_latencies();
    println!("upgraded 5 nodes: {tally:?}; sends p99 {p99:?}, longest {longest:?}");
    assert!(tally.reconnects > 0, "no client reconnected: the upgrade proved nothing");
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn version_activates_once_all_nodes_support_it_long_enough() -> anyhow::Result<()> {
    let mut upgrade = Upgrade::start().await?;
    let (old, new) = (upgrade.old.clone(), upgrade.new.clone());
    let text = upgrade
        .cluster
        .command(
            &["admin", "settings", "set", "finalize_after_s", "--value", &FINALIZE_AFTER.as_secs().to_string()],
            "",
        )
        .await?;
    assert!(text.contains("20"), "{text}");
    upgrade.switch_binary(1, &new).await?;
    upgrade.switch_binary(2, &new).await?;
    wait::pause(FINALIZE_AFTER + FINALIZE_AFTER / 4).await;
    assert_eq!(upgrade.versions().await?.0, VERSION_MAX, "one node runs the old build");
    // All nodes support the version, but not for long enough, because the timer restarts when one is rolled back.
    upgrade.switch_binary(3, &new).await?;
    upgrade.switch_binary(3, &old).await?;
    wait::pause(FINALIZE_AFTER + FINALIZE_AFTER / 4).await;
    assert_eq!(upgrade.versions().await?.0, VERSION_MAX, "one node runs the old build again");
    upgrade.switch_binary(3, &new).await?;
    upgrade.wait_version(NEXT).await?;
    upgrade.send_load().await?;
    upgrade.load.stop().await?;
    let tally = oracle::check(&upgrade.cluster, &upgrade.load).await?;
    println!("{tally:?}");
    Ok(())
}
