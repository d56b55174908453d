//! Tests of backups: they are created under load, verified, damaged, and restored into clusters of other sizes.

use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use crate::requests::call;
use anyhow::{Context, ensure};
use everdesk_client::{ChatClient, Config, http};
use harness::cluster::{Cluster, SITE};
use harness::replicas;
use harness::workload::{PASSWORD, Shape, Workload};
use harness::{oracle, restored, wait};
use proto::client::Party;

const LOAD_TIMEOUT: Duration = Duration::from_secs(60);
const REPLICATION_TIMEOUT: Duration = Duration::from_secs(90);
/// The number of long messages in one session. They give its shard more than one chunk, as a chunk holds at most 2 MiB.
const LONG_COUNT: usize = 300;
const LONG_BYTES: usize = 8_000;
/// A message between shards is acknowledged up to a second after delivery, so a shorter pause is inconclusive.
const QUIET_PERIOD: Duration = Duration::from_secs(2);

fn shape() -> Shape {
    Shape { visitors: 40, agents: 4, answer_every: 3, close_after: 25, ..Shape::default() }
}

/// A visitor whose device sends the same numbered messages each time.
struct ResendingVisitor {
    session: proto::ids::SessionId,
    token: String,
    party: Party,
}

impl ResendingVisitor {
    async fn new(cluster: &Cluster) -> anyhow::Result<ResendingVisitor> {
        let visitor = http::create_visitor(&cluster.node(1).client, SITE).await?;
        Ok(ResendingVisitor { session: visitor.session, token: visitor.token, party: Party::Visitor(visitor.visitor) })
    }

    /// Sends messages 1 to `count`, as if none had ever been acked. Returns their seqs and the number of duplicates.
    async fn send(&self, cluster: &Cluster, count: usize) -> anyhow::Result<(Vec<u64>, usize)> {
        let config = Config {
            device: Some("the-same-device".into()),
            ..Config::new(cluster.clients_from(0), self.token.clone(), self.party)
        };
        let (client, items) = ChatClient::start(config);
        drop(items);
        let (mut seqs, mut duplicates) = (Vec::new(), 0);
        for number in 1..=count {
            let text =
                format!("long {number} {}", char::from(b'a' + (number % 26) as u8).to_string().repeat(LONG_BYTES));
            let ack = tokio::time::timeout(LOAD_TIMEOUT, client.send(self.session, text)).await;
            let ack = ack.with_context(|| format!("message {number} is not acked"))??;
            seqs.push(ack.seq);
            duplicates += usize::from(ack.dup);
        }
        Ok((seqs, duplicates))
    }
}

impl ResendingVisitor {
    /// Closes the conversation before there are agents. The workload's agents answer only the workload's own visitors.
    async fn close(&self, cluster: &Cluster) -> anyhow::Result<()> {
        let config = Config::new(cluster.clients_from(0), self.token.clone(), self.party);
        let (client, items) = ChatClient::start(config);
        drop(items);
        tokio::time::timeout(LOAD_TIMEOUT, client.close(self.session)).await.context("not closed")??;
        Ok(())
    }
}

/// The output of `backup create`: the ID, the number of chunks, and how many of them are new.
struct Backup {
    id: String,
    chunks: usize,
    new: usize,
}

async fn create(cluster: &Cluster, location: &str, flags: &[&str]) -> anyhow::Result<Backup> {
    let args = [&["backup", "create", location], flags].concat();
    let text = cluster.command(&args, "").await?;
    println!("{}", text.trim());
    let number_before = |word: &str| -> anyhow::Result<usize> {
        let head = text.split(word).next().unwrap_or_default();
        Ok(head.trim_end().rsplit(' ').next().unwrap_or_default().parse()?)
    };
    let id = text.split(':').next().unwrap_or_default().to_owned();
    Ok(Backup { id, chunks: number_before("chunks")?, new: number_before("of them new")? })
}

/// Changes one byte of the largest chunk, and returns the chunk's name.
fn damage_a_chunk(location: &Path) -> anyhow::Result<String> {
    let mut files = Vec::new();
    for folder in std::fs::read_dir(location.join("chunks"))? {
        for file in std::fs::read_dir(folder?.path())? {
            let path = file?.path();
            files.push((path.metadata()?.len(), path));
        }
    }
    let (len, path) = files.into_iter().max().context("no chunks")?;
    let mut bytes = std::fs::read(&path)?;
    bytes[len as usize / 2] ^= 1;
    std::fs::write(&path, bytes)?;
    Ok(path.file_stem().context("no file name")?.to_string_lossy().into_owned())
}

/// Restores a backup into a new cluster and grows it to `nodes` nodes.
async fn restore(location: &str, id: &str, nodes: usize) -> anyhow::Result<Cluster> {
    let mut cluster = Cluster::empty(&[])?;
    let dir: PathBuf = cluster.dir().join("restored");
    let text =
        cluster.offline(&["backup", "restore", location, id, "--data-dir", &dir.display().to_string()], "").await?;
    println!("{}", text.trim());
    cluster.add_node(Some(dir))?;
    cluster.run(1).await?;
    for _ in 1..nodes {
        let number = cluster.add_node(None)?;
        cluster.run(number).await?;
    }
    restored::wait_for_voters(&cluster, REPLICATION_TIMEOUT).await?;
    restored::promote(&cluster).await?;
    Ok(cluster)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn backup_under_load_restores_each_acked_message_exactly_once() -> anyhow::Result<()> {
    let cluster = Cluster::start(3).await?;
    let location = cluster.dir().join("backups").display().to_string();
    let resender = ResendingVisitor::new(&cluster).await?;
    let (seqs, duplicates) = resender.send(&cluster, LONG_COUNT).await?;
    ensure!(duplicates == 0, "a new device got duplicate acks");
    resender.close(&cluster).await?;
    let mut load = Workload::start(&cluster, &shape()).await?;
    load.wait_for_acks(2_000, LOAD_TIMEOUT).await?;
    let before = load.acked();
    let (backup, sent) = tokio::join!(create(&cluster, &location, &[]), load.wait_for_acks(500, LOAD_TIMEOUT));
    let (backup, ()) = (backup?, sent?);
    load.wait_for_acks(500, LOAD_TIMEOUT).await?;
    load.stop().await?;
    let tally = oracle::check(&cluster, &load).await?;
    let records = load.recorder.lines();

    for nodes in [1, 5] {
        let new_cluster = restore(&location, &backup.id, nodes).await?;
        let found = oracle::histories(&new_cluster, 1, &load.visitors).await?;
        let lost = restored::check_history(&found, &records, &before)?;
        ensure!(lost.is_empty(), "{} acks from before the backup are lost, e.g. {:?}", lost.len(), lost[0].seq);
        for number in 2..=nodes as u64 {
            let node_histories = oracle::histories(&new_cluster, number, &load.visitors).await?;
            ensure!(node_histories == found, "the histories on node {number} differ from those on node 1");
        }
        let (again, duplicates) = resender.send(&new_cluster, LONG_COUNT).await?;
        ensure!(again == seqs && duplicates == LONG_COUNT, "{duplicates} of {LONG_COUNT} duplicates were detected");
        restored::check_conversations_continue(&new_cluster, &found, &load.visitors, &load.agents, PASSWORD).await?;
        let mut new_load = Workload::start(&new_cluster, &Shape { agents: 0, visitors: 20, ..shape() }).await?;
        new_load.wait_for_acks(500, LOAD_TIMEOUT).await?;
        new_load.stop().await?;
        oracle::check(&new_cluster, &new_load).await?;
        replicas::check_same_state(&new_cluster).await?;
        let events: usize = found.values().map(Vec::len).sum();
        println!("{nodes} nodes: {events} of {} events, {} acks from before the backup", tally.events, before.len());
    }
    Ok(())
}

/// Waits until no data shard has applied an entry for `QUIET_PERIOD`.
async fn wait_until_quiet(cluster: &Cluster) -> anyhow::Result<()> {
    let (mut last, mut since) = (Vec::new(), Instant::now());
    let is_quiet = async || {
        let status = cluster.status(1).await.ok()?;
        let applied: Vec<Option<u64>> = status.data_shards().map(|shard| shard.applied).collect();
        if applied != last {
            (last, since) = (applied, Instant::now());
        }
        (since.elapsed() >= QUIET_PERIOD).then_some(())
    };
    wait::until("the shards stop changing", LOAD_TIMEOUT, is_quiet).await
}

/// `location` has the cluster's `newest` backup, and a newer one of another cluster.
async fn check_cluster_must_be_named(cluster: &Cluster, location: &str, newest: &str) -> anyhow::Result<()> {
    let target = cluster.dir().join("chosen").display().to_string();
    let status = cluster.status(1).await?;
    let name = status.raw["name"].as_str().context("no name")?;
    let refusal = cluster.offline(&["backup", "restore", location, "--data-dir", &target], "").await;
    let refusal = format!("{:#}", refusal.err().context("the restore chose a cluster")?);
    ensure!(refusal.contains("several clusters") && refusal.contains(name), "{refusal}");
    let printed = cluster.offline(&["backup", "restore", location, name, "--data-dir", &target], "").await?;
    ensure!(printed.contains(&format!("restored {newest} ")), "{printed}");
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn backups_are_incremental_and_damaged_chunks_are_detected() -> anyhow::Result<()> {
    let cluster = Cluster::start(3).await?;
    let (dir, location) = (cluster.dir().join("backups"), cluster.dir().join("backups").display().to_string());
    let resender = ResendingVisitor::new(&cluster).await?;
    resender.send(&cluster, LONG_COUNT).await?;
    // The workload has no agents, because their shards would change half a minute after they disconnect.
    let mut load = Workload::start(&cluster, &Shape { agents: 0, ..shape() }).await?;
    load.wait_for_acks(1_000, LOAD_TIMEOUT).await?;
    load.stop().await?;
    wait_until_quiet(&cluster).await?;
    let first = create(&cluster, &location, &[]).await?;
    // Each group has at least one chunk, and the resending visitor's shard has two.
    let groups = cluster.status(1).await?.shards.len();
    ensure!(first.chunks > groups && first.new == first.chunks, "{} of {} chunks are new", first.new, first.chunks);
    // Send one more message in one session.
    resender.send(&cluster, LONG_COUNT + 1).await?;
    let second = create(&cluster, &location, &[]).await?;
    // Chunk boundaries depend on random IDs. If the conversation was closed meanwhile, the message opens another one,
    // which also changes the shards of the desk and of an agent. The chunks of all other shards stay the same.
    let new_max = second.chunks - (groups - 3);
    ensure!((1..=new_max).contains(&second.new), "one message made {} of {} chunks new", second.new, second.chunks);
    let output = cluster.offline(&["backup", "verify", &location], "").await?;
    ensure!(output.contains("2 backups") && output.contains("no damage"), "{output}");

    let chunk = damage_a_chunk(&dir)?;
    let error = cluster.offline(&["backup", "verify", &location], "").await.expect_err("a chunk is damaged");
    let error = format!("{error:#}");
    ensure!(error.contains(&chunk), "{error}");
    let damaged_id = [&first.id, &second.id]
        .into_iter()
        .find(|id| error.contains(id.as_str()))
        .context("the error names no backup")?;
    let target = cluster.dir().join("never").display().to_string();
    let restoring = cluster.offline(&["backup", "restore", &location, damaged_id, "--data-dir", &target], "").await;
    let error = format!("{:#}", restoring.expect_err("a damaged chunk was restored"));
    ensure!(error.contains(&chunk), "{error}");
    ensure!(!Path::new(&target).join("identity").exists(), "a failed restore left an identity file");
    let listen = ["--listen", "127.0.0.1:0", "--peer-listen", "127.0.0.1:0", "--admin-listen", "127.0.0.1:0"];
    let start = [&["start", "--data-dir", &target], &listen[..]].concat();
    let error = cluster.offline(&start, "").await.expect_err("a node founded an empty cluster after a failed restore");
    ensure!(format!("{error:#}").contains("into this data directory did not finish"), "{error:#}");

    let third = create(&cluster, &location, &["--full"]).await?;
    cluster
        .offline(&["backup", "verify", &location, &third.id], "")
        .await
        .context("--full did not repair the backup location")?;
    // The damaged chunk remains if only an older backup needs it.
    if let Err(error) = cluster.offline(&["backup", "verify", &location], "").await {
        ensure!(format!("{error:#}").contains("the newest backup is intact"), "{error:#}");
    }
    let again = cluster.offline(&["backup", "restore", &location, &third.id, "--data-dir", &target], "").await?;
    ensure!(again.contains("restored"), "the directory of a failed restore must be reusable: {again}");
    let listed = cluster.offline(&["backup", "list", &location], "").await?;
    ensure!([&first.id, &second.id, &third.id].iter().all(|id| listed.contains(id.as_str())), "{listed}");
    let mistyped = format!("{location}x");
    let error = cluster.offline(&["backup", "prune", &mistyped, "--keep", "1"], "").await.expect_err("a wrong path");
    ensure!(format!("{error:#}").contains("there is no directory"), "{error:#}");
    let error = cluster.offline(&["backup", "verify", &location, "2027"], "").await.expect_err("a wrong ID");
    ensure!(format!("{error:#}").contains("there is no backup 2027 at"), "{error:#}");
    let other = Cluster::start(1).await?;
    create(&other, &location, &[]).await?;
    check_cluster_must_be_named(&cluster, &location, &third.id).await?;
    let pruned = cluster.offline(&["backup", "prune", &location, "--keep", "1"], "").await?;
    ensure!(pruned.contains("backups of several clusters"), "{pruned}");
    let listed = cluster.offline(&["backup", "list", &location], "").await?;
    ensure!(listed.contains(&third.id) && !listed.contains(&second.id), "{listed}");
    let verify_output = cluster.offline(&["backup", "verify", &location], "").await?;
    ensure!(verify_output.contains("2 backups"), "{verify_output}");
    cluster.offline(&["backup", "prune", &location, "--keep", "1", "--across-clusters"], "").await?;
    let verify_output = cluster.offline(&["backup", "verify", &location], "").await?;
    ensure!(verify_output.contains("1 backups"), "{verify_output}");
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn backup_and_restore_work_with_an_s3_compatible_store() -> anyhow::Result<()> {
    let Ok(location) = std::env::var("EVERDESK_TEST_S3") else {
        eprintln!("SKIPPED, proves nothing: `make s3` starts a store and runs this test");
        return Ok(());
    };
    let cluster = Cluster::start(1).await?;
    let resender = ResendingVisitor::new(&cluster).await?;
    let (seqs, _) = resender.send(&cluster, LONG_COUNT).await?;
    let first = create(&cluster, &location, &[]).await?;
    resender.send(&cluster, LONG_COUNT + 1).await?;
    let second = create(&cluster, &location, &[]).await?;
    ensure!(first.new == first.chunks && second.new < second.chunks, "{} of {} are new", second.new, second.chunks);
    let output = cluster.offline(&["backup", "verify", &location], "").await?;
    ensure!(output.contains("2 backups"), "{output}");
    let new_cluster = restore(&location, &first.id, 1).await?;
    let (again, duplicates) = resender.send(&new_cluster, LONG_COUNT).await?;
    ensure!(again == seqs && duplicates == LONG_COUNT, "{duplicates} of {LONG_COUNT} duplicates were detected");
    cluster.offline(&["backup", "prune", &location, "--keep", "1"], "").await?;
    let verify_output = cluster.offline(&["backup", "verify", &location], "").await?;
    ensure!(verify_output.contains("1 backups"), "{verify_output}");
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn restore_revokes_credentials_and_keeps_removed_people_out() -> anyhow::Result<()> {
    let cluster = Cluster::start(1).await?;
    cluster.add_agent("ann", PASSWORD).await?;
    cluster.add_agent("bob", PASSWORD).await?;
    cluster.command(&["admin", "agents", "set-role", "a1", "--role", "owner"], "").await?;
    let client = cluster.node(1).client.clone();
    let login = http::login(&client, SITE, "ann", PASSWORD).await?;
    let created =
        cluster.command(&["admin", "api-tokens", "create", "--name", "ci", "--role", "admin", "--json"], "").await?;
    let token = serde_json::from_str::<serde_json::Value>(&created)?["token"].as_str().context("no token")?.to_owned();
    let resender = ResendingVisitor::new(&cluster).await?;
    resender.send(&cluster, 3).await?;
    let location = cluster.dir().join("backups").display().to_string();
    let backup = create(&cluster, &location, &[]).await?;

    // These changes are made after the backup.
    cluster.command(&["admin", "api-tokens", "revoke", "ci"], "").await?;
    let removed = call(&client, &login.token, "DELETE", "/v1/agents/a2", None).await?;
    ensure!(removed.status == 204, "{}", removed.text());
    let Party::Visitor(visitor) = resender.party else { anyhow::bail!("not a visitor") };
    let erased = call(&client, &login.token, "DELETE", &format!("/v1/visitors/{visitor}"), None).await?;
    ensure!(erased.status == 200, "{}", erased.text());
    let recorded = wait::until("the erasure is recorded next to the backup", LOAD_TIMEOUT, async || {
        let files = std::fs::read_dir(Path::new(&location).join("erasures")).ok()?.flatten();
        let mentions_session = |path: PathBuf| {
            std::fs::read_to_string(path).is_ok_and(|text| text.contains(&resender.session.to_string()))
        };
        files.map(|file| file.path()).any(mentions_session).then_some(())
    });
    recorded.await?;

    let new_cluster = restore(&location, &backup.id, 1).await?;
    let (client, admin) = (&new_cluster.node(1).client, &new_cluster.node(1).admin);
    ensure!(
        call(admin, &token, "GET", "/admin/v1/cluster", None).await?.status == 401,
        "a revoked token is valid again"
    );
    let old = call(client, &login.token, "GET", "/v1/conversations", None).await?;
    ensure!(old.status == 401, "a login from before the restore is still valid: {}", old.status);
    ensure!(http::login(client, SITE, "bob", PASSWORD).await.is_err(), "a removed agent can log in again");
    let login = http::login(client, SITE, "ann", PASSWORD).await?;
    let found =
        call(client, &login.token, "GET", &format!("/v1/conversations/{}/events", resender.session), None).await?;
    ensure!(found.status == 200 && !found.text().contains("long 1"), "{}", found.text());
    Ok(())
}
