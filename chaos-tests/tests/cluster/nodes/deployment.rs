//! Tests the features that deployments rely on: a preset admin token and `everdesk health`.
//! Unlike docker/test.sh, they need no container engine.

use anyhow::Context;
use harness::cluster::Cluster;
use harness::http as plain;

const TOKEN: &str = "0123456789abcdef0123456789abcdef";

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn preset_admin_token_works_on_every_node() -> anyhow::Result<()> {
    let dir = tempfile::tempdir()?;
    let file = dir.path().join("token");
    std::fs::write(&file, format!("{TOKEN}\n"))?;
    let file = file.to_str().context("the path is not UTF-8")?;
    let cluster = Cluster::start_with(3, &["--admin-token-file", file]).await?;
    for node in cluster.nodes() {
        let status = async |bearer: &str| {
            let header = format!("Bearer {bearer}");
            let response = plain::get(&node.admin, "/admin/v1/cluster", &[("authorization", &header)]).await?;
            anyhow::Ok(response.status)
        };
        assert_eq!(status(TOKEN).await?, 200, "node {}", node.number);
        assert_eq!(status(&TOKEN[1..]).await?, 401, "node {}", node.number);
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn health_check_passes_only_for_a_ready_node() -> anyhow::Result<()> {
    let cluster = Cluster::start(1).await?;
    let check = async |args: &[&str]| {
        let out = tokio::process::Command::new(cluster.binary()).arg("health").args(args).output().await?;
        anyhow::Ok((out.status.code(), String::from_utf8_lossy(&[out.stdout, out.stderr].concat()).trim().to_owned()))
    };
    let client = cluster.node(1).client.as_str();
    assert_eq!(check(&["--listen", client]).await?, (Some(0), "ready".to_owned()));
    assert_eq!(check(&["--listen", client, "--live"]).await?, (Some(0), "live".to_owned()));
    // The peer port is open but serves no clients, so the check must not mistake it for a ready node.
    let (code, output) = check(&["--listen", &cluster.node(1).peer, "--within-ms", "500"]).await?;
    assert_eq!(code, Some(1), "{output}");
    assert!(output.starts_with("error: ") && output.lines().count() == 1, "{output}");
    Ok(())
}
