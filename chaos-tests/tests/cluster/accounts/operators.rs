//! Tests of problems that operators run into: a lost majority, a forgotten `--join`, a node that restarts after its
//! removal, and leaked credentials.

use crate::requests::{call, json_of};
use std::time::Duration;

use anyhow::{Context, ensure};
use base64ct::{Base64, Encoding};
use harness::cluster::Cluster;
use harness::{http as plain, wait};
use serde_json::{Value, json};

const TIMEOUT: Duration = Duration::from_secs(20);
/// The time allowed for moving all replicas off a node.
const MOVE_TIMEOUT: Duration = Duration::from_secs(90);

async fn health(cluster: &Cluster, number: u64) -> anyhow::Result<Value> {
    Ok(cluster.status(number).await?.raw)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn status_shows_lag_when_healthy_and_a_lost_majority_first() -> anyhow::Result<()> {
    let mut cluster = Cluster::start(3).await?;
    for number in 1..=3 {
        let mut last = Value::Null;
        let known = wait::until("every lag is known", TIMEOUT, async || {
            last = health(&cluster, number).await.ok()?;
            let replicas = last["shards"].as_array()?.iter().flat_map(|shard| shard["replicas"].as_array());
            let all = replicas.flatten().all(|replica| replica["lag"].is_u64());
            // The disk and the network may be slow while other tests run.
            let is_slow = |warning: &Value| warning.as_str().is_some_and(|text| text.contains("is slow"));
            let is_healthy = last["health"]["state"] != "failing" && last["health"]["nodes_down"] == json!([]);
            (all && is_healthy && last["health"]["warnings"].as_array()?.iter().all(is_slow)).then_some(())
        });
        known.await.with_context(|| format!("n{number}: {last}"))?;
    }
    cluster.kill(1);
    cluster.kill(2);
    let mut last = Value::Null;
    let reported = wait::until("the lost majority is reported", TIMEOUT, async || {
        last = health(&cluster, 3).await.ok()?;
        let lost = last["health"]["shards_without_majority"].as_array()?.len();
        (lost == last["shards"].as_array()?.len()).then_some(())
    });
    reported.await.with_context(|| last.to_string())?;
    ensure!(last["health"]["nodes_down"] == json!(["n1", "n2"]), "{last}");
    let shards = last["shards"].as_array().context("no shards")?;
    ensure!(shards.iter().all(|shard| shard["leader"].is_null()), "a dead node is shown as leader: {last}");
    let (admin, dir) = (format!("http://{}", cluster.node(3).admin), cluster.node(3).data_dir.display().to_string());
    let shown = cluster.offline(&["status", "--admin", &admin, "--data-dir", &dir], "").await?;
    let first = shown.lines().next().unwrap_or_default();
    ensure!(first.starts_with("FAILING: n1 and n2 are down.") && first.contains("Restart n1 or n2"), "{shown}");
    // Commands that change the cluster fail at once with the same advice. The node's log filter can still be changed.
    let at = ["--admin", &admin, "--data-dir", &dir];
    let agent = ["agent", "add", "--site", "demo", "--name", "ann", "--password-stdin"];
    for command in [&["token", "create"][..], &agent] {
        let refused = cluster.offline(&[command, &at].concat(), "long enough").await.expect_err("no majority");
        let refused = format!("{refused:#}");
        ensure!(refused.contains("lost quorum because n1 and n2 are down: restart n1 or n2"), "{refused}");
    }
    let set_log = ["admin", "nodes", "set-log", "n3", "--filter", "node=debug,info"];
    let shown = cluster.offline(&[&set_log[..], &at].concat(), "").await?;
    ensure!(shown.contains("node=debug,info"), "{shown}");
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn missing_or_late_join_flag_creates_no_second_cluster() -> anyhow::Result<()> {
    let mut cluster = Cluster::start(1).await?;
    let number = cluster.add_node(None)?;
    let token = cluster.join_token().await?;
    let node = cluster.node(number);
    let dir = node.data_dir.display().to_string();
    let listen = ["--listen", &node.client, "--peer-listen", &node.peer, "--admin-listen", &node.admin];
    let start = [&["start", "--data-dir", &dir], &listen[..]].concat();
    let join = ["--join", cluster.node(1).peer.as_str()];
    let refused = cluster.offline(&[&start[..], &["--token", &token]].concat(), "").await.expect_err("no --join");
    ensure!(format!("{refused:#}").contains("add --join HOST:PEERPORT"), "{refused:#}");
    ensure!(!cluster.node(number).data_dir.join("identity").exists(), "the node founded a new cluster");

    // A new cluster is founded in that directory, and later `--join` names the first cluster.
    let mut other = Cluster::empty(&[])?;
    other.add_node(Some(dir.clone().into()))?;
    other.run(1).await?;
    ensure!(other.log_tail(1).contains("founded cluster") || other.log_lines_with(1, "founded cluster") == 1);
    other.kill(1);
    let late = [&start[..], &join[..], &["--token", &token]].concat();
    let refused = cluster.offline(&late, "").await.expect_err("the directory belongs to another cluster");
    ensure!(format!("{refused:#}").contains("belong to different clusters"), "{refused:#}");
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn node_removed_while_down_exits_with_the_reason() -> anyhow::Result<()> {
    let mut cluster = Cluster::start_with(3, &["--dead-after-s", "3"]).await?;
    for _ in 0..2 {
        let number = cluster.add_node(None)?;
        cluster.run(number).await?;
    }
    // All other nodes dial the node with the highest ID, and none does once it is removed. Node 2 dials some nodes
    // itself.
    for victim in [5, 2] {
        // Without this wait, node 1 could reject the removal because it does not know the node yet.
        let is_known = wait::until("node 1 knows the node", TIMEOUT, async || {
            let health = health(&cluster, 1).await.ok()?;
            let name = json!(format!("n{victim}"));
            health["nodes"].as_array()?.iter().any(|node| node["node"] == name).then_some(())
        });
        is_known.await?;
        cluster.kill(victim);
        cluster.command(&["admin", "remove", &format!("n{victim}")], "").await?;
        let mut last = Value::Null;
        let removed = wait::until("the dead node is removed", MOVE_TIMEOUT, async || {
            last = health(&cluster, 1).await.ok()?;
            let name = json!(format!("n{victim}"));
            last["nodes"].as_array()?.iter().all(|node| node["node"] != name).then_some(())
        });
        removed.await.with_context(|| last.to_string())?;
        cluster.spawn(victim).await?;
        let status = cluster.process(victim).context("not running")?.wait(TIMEOUT).await;
        let status = status.with_context(|| cluster.log_tail(victim))?;
        ensure!(status.code() == Some(1), "{status}");
        ensure!(
            cluster.log_tail(victim).contains("this node was removed from the cluster"),
            "{}",
            cluster.log_tail(victim)
        );
        cluster.mark_removed(victim);
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn renewed_credential_replaces_the_old_one_on_every_node() -> anyhow::Result<()> {
    let cluster = Cluster::start(3).await?;
    let path = "/admin/v1/cluster";
    let with_password = async |number: u64, password: &str| {
        let basic = format!("Basic {}", Base64::encode_string(format!("admin:{password}").as_bytes()));
        let headers = [("Authorization", basic.as_str()), ("Connection", "close")];
        anyhow::Ok(plain::get(&cluster.node(number).admin, path, &headers).await?.status)
    };
    let log = std::fs::read_to_string(&cluster.node(1).log)?;
    let file =
        log.lines().find_map(|line| line.strip_prefix("admin password: ")).context("the log names no password file")?;
    let first = std::fs::read_to_string(file)?.trim().to_owned();
    ensure!(!log.contains(&first), "the log contains the password");
    for number in 1..=3 {
        ensure!(with_password(number, &first).await? == 200, "n{number} does not know the first password");
    }
    let renew = async |name: &str, token: &str| {
        let path = format!("/admin/v1/credentials/{name}");
        let response = json_of(&call(&cluster.node(2).admin, token, "POST", &path, Some(&json!({}))).await?)?;
        response["secret"].as_str().map(str::to_owned).with_context(|| response.to_string())
    };
    let founder = cluster.admin_token()?;
    let second = renew("password", &founder).await?;
    let token = renew("founder-token", &founder).await?;
    for number in 1..=3 {
        wait::until("the new password and token work on every node", TIMEOUT, async || {
            let response = call(&cluster.node(number).admin, &token, "GET", path, None).await.ok()?.status;
            (response == 200 && with_password(number, &second).await.ok()? == 200).then_some(())
        })
        .await?;
        ensure!(with_password(number, &first).await? == 401, "n{number} still accepts the first password");
        let response = call(&cluster.node(number).admin, &founder, "GET", path, None).await?;
        ensure!(response.status == 401, "n{number} still accepts the first token: {}", response.status);
    }
    // Commands on the founder's machine still work, because its data directory has a credential of its own.
    wait::until("the founder has a new credential", TIMEOUT, async || {
        cluster.command(&["admin", "nodes", "list"], "").await.ok()
    })
    .await?;
    Ok(())
}
