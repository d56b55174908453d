//! Uses the configuration service with grpcurl, by reflection and over TLS. Run it with `make grpc-test`.

use super::*;
use anyhow::ensure;
use serde_json::{Value, json};
use std::process::Stdio;
use tokio::io::{AsyncBufReadExt, BufReader};
use tokio::process::Command;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs grpcurl"]
async fn grpcurl_reads_writes_and_watches_across_a_failover() -> anyhow::Result<()> {
    let authority = Authority::new()?;
    authority.issue(2200)?;
    let [root, chain, key] =
        ["root.pem", "chain.pem", "key.pem"].map(|name| authority.file(name).display().to_string());
    std::fs::write(&root, &authority.root)?;
    let flags =
        [&LISTEN_FLAGS[..], &["--tls-cert", &chain, "--tls-key", &key, "--grpc-listen", "127.0.0.1:0"]].concat();
    let mut cluster = Cluster::start_with(3, &flags).await?;
    let status = cluster.overview().await?;
    let leader =
        status.shards.iter().find(|shard| shard.shard == 0).and_then(|meta| meta.leader).context("no leader")?;
    let address = printed_after(&cluster, leader % 3 + 1, "gRPC on ")?;
    let token = format!("authorization: Bearer {}", cluster.admin_token()?);
    let grpcurl = |method: &str, body: Value| {
        let mut command = Command::new("grpcurl");
        command.args(["-cacert", &root, "-H", &token, "-d", &body.to_string(), &address]);
        command.arg(format!("everdesk.config.v1.ConfigService/{method}")).stdout(Stdio::piped()).kill_on_drop(true);
        command
    };
    let mut watch = grpcurl("Watch", json!({})).spawn().context("grpcurl is not installed")?;
    let mut lines = BufReader::new(watch.stdout.take().context("no output")?).lines();
    for value in ["598", "599"] {
        wait::until("a put succeeds", TIMEOUT, async || {
            let seen: Value = serde_json::from_slice(&grpcurl("Get", json!({})).output().await.ok()?.stdout).ok()?;
            let put = json!({ "expected_revision": seen["revision"], "values": { "drain_over_s": value } });
            grpcurl("Put", put).output().await.ok().filter(|output| output.status.success())
        })
        .await?;
        let expected = format!(r#""drain_over_s": "{value}""#);
        while !tokio::time::timeout(TIMEOUT, lines.next_line()).await??.context("the watch ended")?.contains(&expected)
        {
        }
        cluster.process(leader).into_iter().for_each(|process| process.kill());
    }
    ensure!(watch.try_wait()?.is_none(), "the watch ended");
    Ok(watch.kill().await?)
}
