//! Tests that today's build opens the data directory of a release, with all its data and with the credentials of that time.
//! Invariant: `chaos-tests/released/vN` is what the build of version N wrote and answered. Nobody edits it.

/// Creates the data directory of a release with the release's own build.
mod fill;
/// Compares routes, commands and metrics with those of a release.
mod surface;

use crate::asks::{ask, json_of};
use anyhow::{Context, ensure};
use chaos_tests::cluster::Cluster;
use chaos_tests::wait;
use serde_json::Value;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

const WITHIN: Duration = Duration::from_secs(30);

/// Returns the directory with the files of a release.
fn released(version: u16) -> PathBuf {
    PathBuf::from(format!("released/v{version}"))
}

/// Fields that may differ although nothing is lost: signed URLs, the node's address, values that hold only for a moment, and explanations.
const PASSING: [&str; 10] = [
    "cluster_page",
    "url",
    "thumbnail",
    "behind",
    "connected",
    "state_since_ms",
    "used_ms",
    "expired",
    "partial",
    "about",
];

/// Collects what `before` had and `now` lacks or has changed. Additions are no loss.
fn lost(before: &Value, now: &Value, at: &str, out: &mut Vec<String>) {
    match (before, now) {
        (Value::Object(before), Value::Object(now)) => {
            for (name, value) in before.iter().filter(|(name, _)| !PASSING.contains(&name.as_str())) {
                match now.get(name) {
                    Some(is) => lost(value, is, &format!("{at}.{name}"), out),
                    None => out.push(format!("{at}.{name} is gone")),
                }
            }
        }
        // Later builds append settings to the list.
        (Value::Array(before), Value::Array(now))
            if before.len() == now.len() || at == "/admin/v1/settings.settings" && before.len() < now.len() =>
        {
            for (number, (before, now)) in before.iter().zip(now).enumerate() {
                lost(before, now, &format!("{at}[{number}]"), out);
            }
        }
        _ if before == now => {}
        _ => out.push(format!("{at} was {before} and is {now}")),
    }
}

fn differences(before: &Value, now: &Value, path: &str) -> String {
    let mut out = Vec::new();
    lost(before, now, path, &mut out);
    out.join("\n")
}

pub fn unpack(version: u16, into: &Path) -> anyhow::Result<()> {
    let archive = released(version).join("data.tar.gz");
    let unpacked = Command::new("tar").arg("-xzf").arg(&archive).arg("-C").arg(into).status()?;
    ensure!(unpacked.success(), "{}", archive.display());
    Ok(())
}

/// Starts today's build on the data directory of a release.
pub async fn start(version: u16) -> anyhow::Result<Cluster> {
    let mut cluster = Cluster::empty(&[])?;
    unpack(version, cluster.dir())?;
    let number = cluster.add_node(Some(cluster.dir().join("data")))?;
    cluster.run(number).await?;
    cluster.wait_settled().await?;
    Ok(cluster)
}

/// Checks that everything that a release stored is there, and that the credentials that it issued are valid.
async fn opens_whole(version: u16) -> anyhow::Result<()> {
    let cluster = start(version).await?;
    let answers: Vec<fill::Recorded> = serde_json::from_slice(&std::fs::read(released(version).join("answers.json"))?)?;
    ensure!(answers.len() > 20, "only {} answers were kept", answers.len());
    for fill::Recorded { operators, token, path, answer } in &answers {
        let node = cluster.node(1);
        let address = if *operators { &node.admin } else { &node.client };
        let mut last = String::new();
        // The search index is rebuilt first.
        let whole = wait::until(path, WITHIN, async || {
            last = match ask(address, token, "GET", path, None).await {
                Ok(now) if now.status == 200 => differences(answer, &json_of(&now).ok()?, path),
                Ok(now) => format!("{} {}", now.status, now.text()),
                Err(error) => error.to_string(),
            };
            last.is_empty().then_some(())
        });
        whole.await.context(last)?;
    }
    fill::goes_on(&cluster, &released(version)).await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_first_release_s_data_opens_whole_with_its_credentials() -> anyhow::Result<()> {
    opens_whole(1).await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_second_release_s_data_opens_whole_with_its_credentials() -> anyhow::Result<()> {
    opens_whole(3).await
}

#[test]
fn a_lost_field_or_entry_is_noticed_and_an_added_one_is_not() {
    let found = |before: Value, now: Value| differences(&before, &now, "x").lines().count();
    let before = serde_json::json!({ "a": 1, "list": [{ "b": 2 }], "url": "/1" });
    assert_eq!(found(before.clone(), serde_json::json!({ "a": 1, "list": [{ "b": 2, "c": 3 }], "new": 4 })), 0);
    assert_eq!(found(before.clone(), serde_json::json!({ "a": 2, "list": [{ "b": 2 }] })), 1);
    assert_eq!(found(before.clone(), serde_json::json!({ "list": [{ "b": 2 }] })), 1);
    assert_eq!(found(before, serde_json::json!({ "a": 1, "list": [] })), 1);
}
