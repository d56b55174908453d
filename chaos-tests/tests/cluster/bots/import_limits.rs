//! Tests that files which need gigabytes to parse are refused without harming the node.

use super::*;
use knowledge::fuzzing::zip;
use node_services::bots::document_parser::CHILD_ARGUMENT;
use std::process::Stdio;
use std::time::Duration;

const NODE_GROWTH_BYTES_MAX: u64 = 256 << 20;

/// A workbook with a header, the given rows, and a number format that repeats a cell's text 255 times.
fn workbook(rows: &str) -> Vec<u8> {
    let header = "<row><c t='str'><v>Question</v></c><c t='str'><v>Answer</v></c></row>";
    let format = format!("<s><numFmt numFmtId='164' formatCode='{}'/>", "@".repeat(255));
    zip(&[
        ("xl/workbook.xml", "<workbook><sheets><sheet name='FAQ' r:id='a'/></sheets></workbook>"),
        ("xl/_rels/workbook.xml.rels", "<R><Relationship Id='a' Target='a.xml'/></R>"),
        ("xl/styles.xml", &(format + "<cellXfs><xf numFmtId='164'/></cellXfs></s>")),
        ("xl/a.xml", &format!("<worksheet><sheetData>{header}{rows}</sheetData></worksheet>")),
    ])
}

fn expanding_files() -> [(&'static str, Vec<u8>); 5] {
    let question = format!("<row><c t='str'><v>{}</v></c><c t='str'><v>b</v></c></row>", "a|".repeat(63_000_000));
    let (base, links) = ("(".repeat(2_000), "<a href=a>x</a> ".repeat(66_000));
    [
        ("numbers.xlsx", workbook(&"<row><c><v>1e-300</v></c></row>".repeat(60_000))),
        ("question.xlsx", workbook(&question)),
        ("links.html", format!("<html><base href='https://a.example/{base}/'><h2>Why?</h2>{links}").into()),
        ("tag.html", format!("<html><a {}>", "\"".repeat(15 << 20)).into()),
        ("heading.md", format!("# {}", "*a".repeat(7 << 20)).into()),
    ]
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn files_that_expand_are_refused_and_the_largest_valid_file_is_read() -> anyhow::Result<()> {
    let mut shop = Shop::start(1).await?;
    shop.set_bot("helper", json!({})).await?;
    let before = shop.cluster.process(1).context("no node")?.rss_peak_bytes();
    for (name, bytes) in expanding_files() {
        let path = format!("/v1/knowledge?file={name}");
        let (refused, reply) = tokio::join!(shop.upload(&path, &bytes), shop.ask_first(HOURS_QUESTION));
        let (refused, _) = (refused?, reply?);
        ensure!(refused.status == 422 && refused.text().contains("split it"), "{name}: {}", refused.text());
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
    shell.args(["-c", "exec \"$0\" \"$1\" 7</dev/null"]).arg(chaos_tests::cluster::binary()?).arg(CHILD_ARGUMENT);
    let child = shell.stdin(Stdio::piped()).kill_on_drop(true).spawn()?;
    let process = format!("/proc/{}", child.id().context("the parser has exited")?);
    let is_limited = |line: &str| line.split_whitespace().eq(["Max", "open", "files", "0", "0", "files"]);
    let limited = chaos_tests::wait::until("the limits are set", Duration::from_secs(30), async || {
        std::fs::read_to_string(format!("{process}/limits")).ok()?.lines().any(is_limited).then_some(())
    });
    limited.await?;
    // Only root may list the descriptors of a process that is not dumpable.
    if let Ok(descriptors) = std::fs::read_dir(format!("{process}/fd")) {
        ensure!(descriptors.count() == 3, "more than the standard streams are open");
    }
    Ok(())
}
