//! Tests that files which need gigabytes to parse are refused without harming the node.

use super::expanding_files::expanding_files;
use super::*;
use node_bots::document_parser::CHILD_ARGUMENT;
use std::process::Stdio;
use std::time::Duration;

const NODE_GROWTH_BYTES_MAX: u64 = 256 << 20;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn files_that_expand_are_refused_and_the_largest_valid_file_is_read() -> anyhow::Result<()> {
    let mut shop = Shop::start(1).await?;
    shop.set_bot("helper", json!({})).await?;
    let before = shop.cluster.process(1).context("no node")?.rss_peak_bytes();
    for (name, bytes, reason) in expanding_files() {
        let path = format!("/v1/knowledge?file={name}");
        let (refused, reply) = tokio::join!(shop.upload(&path, &bytes), shop.ask_first(HOURS_QUESTION));
        let (refused, _) = (refused?, reply?);
        ensure!(refused.status == 422 && refused.text().contains(reason), "{name}: {}", refused.text());
    }
    let after = shop.cluster.process(1).context("no node")?.rss_peak_bytes();
    ensure!(after < before + NODE_GROWTH_BYTES_MAX, "the node grew from {before} to {after} bytes");

    let answer = "Some words. ".repeat(120);
    let entries: String =
        (0..9_900).map(|number| format!("<h2>Where is shop {number}?</h2><p>{number}. {answer}")).collect();
    let read = shop.upload("/v1/knowledge?file=a.html&dry_run=true", format!("<html>{entries}").as_bytes()).await?;
    ensure!(json_of(&read)?["entries"] == 9_900, "{}", read.text());
    Ok(())
}

#[tokio::test]
async fn the_parser_closes_inherited_files_and_can_open_none() -> anyhow::Result<()> {
    let mut shell = tokio::process::Command::new("/bin/sh");
    shell.args(["-c", "exec \"$0\" \"$1\" 7</dev/null"]).arg(harness::cluster::binary()?).arg(CHILD_ARGUMENT);
    let child = shell.stdin(Stdio::piped()).kill_on_drop(true).spawn()?;
    let process = format!("/proc/{}", child.id().context("the parser has exited")?);
    let is_limited = |line: &str| line.split_whitespace().eq(["Max", "open", "files", "0", "0", "files"]);
    let limited = harness::wait::until("the limits are set", Duration::from_secs(30), async || {
        std::fs::read_to_string(format!("{process}/limits")).ok()?.lines().any(is_limited).then_some(())
    });
    limited.await?;
    let limits = std::fs::read_to_string(format!("{process}/limits"))?;
    let is_cpu_limit = |line: &str| line.split_whitespace().eq(["Max", "cpu", "time", "8", "8", "seconds"]);
    ensure!(limits.lines().any(is_cpu_limit), "{limits}");
    // Only root may list the descriptors of a process that is not dumpable.
    if let Ok(descriptors) = std::fs::read_dir(format!("{process}/fd")) {
        ensure!(descriptors.count() == 3, "more than the standard streams are open");
    }
    Ok(())
}
