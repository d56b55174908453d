//! Tests the cluster page for operators: leader history, node metrics, and access to the page itself.

use crate::requests::{call, json_of};
use std::time::Duration;

use anyhow::{Context, ensure};
use base64ct::{Base64, Encoding};
use harness::cluster::Cluster;
use harness::person::Person;
use harness::{http as plain, wait};
use serde_json::{Value, json};

const TIMEOUT: Duration = Duration::from_secs(20);

/// Fetches recent cluster statistics from a node's admin API.
async fn read(cluster: &Cluster, node: u64, path: &str) -> anyhow::Result<Value> {
    let response = call(&cluster.node(node).admin, &cluster.admin_token()?, "GET", path, None).await?;
    ensure!(response.status == 200, "{}", response.text());
    json_of(&response)
}

/// Returns the leader changes of one shard, oldest first.
fn changes_of(history: &Value, shard: &str) -> Vec<Value> {
    let all = history["changes"].as_array().into_iter().flatten();
    all.filter(|change| change["shard"] == shard).cloned().collect()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn history_shows_a_killed_leader_and_the_gap_after_it() -> anyhow::Result<()> {
    const PATH: &str = "/admin/v1/history/leaders";
    let mut cluster = Cluster::start(3).await?;
    let (victim, shards) = cluster.busiest_leader().await?;
    let (name, witness) = (format!("n{victim}"), victim % 3 + 1);
    let shard = format!("g{}", shards.first().context("the node leads no shard")?);
    cluster.kill(victim);
    let found = wait::until("another node leads the shard", TIMEOUT, async || {
        let changes = changes_of(&read(&cluster, witness, PATH).await.ok()?, &shard);
        let last = changes.iter().rposition(|change| change["node"] == name.as_str())?;
        Some((changes[last].clone(), changes.get(last + 1)?.clone()))
    });
    let (before, after) = found.await?;
    println!("{before} then {after}");
    ensure!(after["node"] != before["node"] && after["epoch"].as_u64() > before["epoch"].as_u64(), "{after}");
    ensure!(after["gap_ms"].as_u64().is_some_and(|gap| (1..10_000).contains(&gap)), "{after}");

    cluster.restart(&[victim]).await?;
    let found = wait::until("the restarted node responds", TIMEOUT, async || {
        let history = read(&cluster, victim, PATH).await.ok()?;
        let nodes = history["nodes"].as_array()?;
        let since_ms = nodes.iter().find(|node| node["node"] == name.as_str())?["since_ms"].as_u64()?;
        (nodes.len() == 3 && nodes.iter().all(|node| node["since_ms"].is_u64())).then_some((history.clone(), since_ms))
    });
    let (history, since_ms) = found.await?;
    let known = changes_of(&history, &shard).into_iter().find(|change| change["epoch"] == before["epoch"]);
    let known = known.context("the other nodes must keep the killed node's history")?;
    ensure!(known["node"] == before["node"] && known["until_ms"].as_u64() < Some(since_ms), "{known}, {since_ms}");
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn node_statistics_show_sockets_and_acks() -> anyhow::Result<()> {
    let cluster = Cluster::start(3).await?;
    let (new, visitor) = Person::visitor(&cluster, 1).await?;
    let sample = wait::until("a sample of node 2 shows an ack", TIMEOUT, async || {
        visitor.client.send(new.session, "hello").await.ok()?;
        let statistics = read(&cluster, 3, "/admin/v1/nodes/n2/figures").await.ok()?;
        statistics["figures"].as_array()?.iter().find(|sample| sample["acks_per_s"].as_f64() > Some(0.0)).cloned()
    });
    let sample = sample.await?;
    println!("{sample}");
    ensure!(sample["sockets"] == 1 && sample["ack_p99_ms"].as_f64() > Some(0.0), "{sample}");
    ensure!(sample["memory_bytes"].as_u64() > Some(1 << 20), "{sample}");
    ensure!(sample["disk_free_bytes"].as_u64() <= sample["disk_bytes"].as_u64(), "{sample}");
    Ok(())
}

#[tokio::test]
async fn cluster_pages_are_not_served_to_clients() -> anyhow::Result<()> {
    let cluster = Cluster::start(3).await?;
    let node = cluster.node(1);
    for path in ["/cluster", "/cluster/", "/cluster/index.html"] {
        let response = plain::get(&node.client, path, &[]).await?;
        ensure!(response.status == 404, "{path} is served to clients: {}", response.status);
        let response = plain::get(&node.admin, path, &[]).await?;
        ensure!(response.status != 401, "{path} requires a token, so it cannot show its login form");
    }
    // The page logs in with the admin password, as curl does.
    let password = std::fs::read_to_string(node.data_dir.join("admin-password"))?;
    let basic = format!("Basic {}", Base64::encode_string(format!("admin:{}", password.trim()).as_bytes()));
    let me = plain::get(&node.admin, "/admin/v1/me", &[("Authorization", &basic)]).await?;
    ensure!(json_of(&me)? == json!({ "role": "admin", "node": "n1" }), "{}", me.text());
    // Pages on the admin listeners of other members may call this listener. Pages on client listeners may not.
    let other = cluster.node(2);
    for (origin, is_allowed) in [(&other.admin, true), (&other.client, false)] {
        let headers = [("Authorization", basic.as_str()), ("Origin", &format!("http://{origin}"))];
        let response = plain::get(&node.admin, "/admin/v1/me", &headers).await?;
        let allowed = plain::header(&response.head, "access-control-allow-origin").is_some();
        ensure!(response.status == 200 && allowed == is_allowed, "{origin}: {}", response.head);
    }
    Ok(())
}
