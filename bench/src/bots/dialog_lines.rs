//! Measures how a bot with the demo shop's entries treats real openers, acknowledgments and questions.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::time::Duration;

use anyhow::{Context, ensure};
use chaos_tests::wait;
use serde_json::{Map, Value, json};

use super::answers::Visitor;
use super::{SITE, add_site, request, wait_for_models};
use crate::target::{Target, TargetArgs};

const DEMO_ENTRIES: &str = include_str!("../../../extensions/knowledge/demo.json");
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(60);

#[derive(Debug, clap::Args)]
pub struct DialogLinesArgs {
    /// A JSON Lines file with `text`, `language` and `label` (opener, yes, thanks, goodbye or question).
    file: PathBuf,
    #[command(flatten)]
    target: TargetArgs,
}

/// # Errors
/// The file cannot be read, the bot does not respond, or a goal is missed.
pub async fn run(args: &DialogLinesArgs) -> anyhow::Result<()> {
    let file = std::fs::read_to_string(&args.file).with_context(|| format!("read {}", args.file.display()))?;
    let cluster = Target::own(&args.target).await?;
    let (token, addr) = (add_site(&cluster, SITE).await?, cluster.node(1).client.clone());
    let mut entries = Vec::new();
    for (name, mut entry) in serde_json::from_str::<Map<String, Value>>(DEMO_ENTRIES)? {
        entry["name"] = name.into();
        entries.push(entry);
    }
    request(&addr, &token, "PUT", "/v1/knowledge?file=entries.json", &Value::Array(entries)).await?;
    request(&addr, &token, "PUT", "/v1/bots/bench", &json!({})).await?;
    wait_for_models(&cluster, &token, &json!({ "state": "ready" })).await?;

    // The goal, the lines that were treated correctly, and all lines of each measure.
    let mut measures: BTreeMap<String, (u32, u32, u32)> = BTreeMap::new();
    for line in file.lines().filter(|line| !line.trim().is_empty()) {
        let line: Value = serde_json::from_str(line)?;
        let [text, label, language] = ["text", "label", "language"].map(|name| line[name].as_str().unwrap_or_default());
        let (name, goal, is_correct) = match label {
            "opener" => ("openers".to_owned(), 90, !is_question(&addr, &token, text).await?),
            "question" => ("questions".to_owned(), 98, is_question(&addr, &token, text).await?),
            "yes" | "thanks" | "goodbye" => {
                (format!("acknowledgments, {language}"), 90, is_acknowledged(&addr, &token, language, text).await?)
            }
            _ => continue,
        };
        let (_, correct, all) = measures.entry(name).or_insert((goal, 0, 0));
        *correct += u32::from(is_correct);
        *all += 1;
    }
    for (name, (goal, correct, all)) in &measures {
        println!("{name:20} {:5.1} % of {all} (goal: {goal})", 100.0 * f64::from(*correct) / f64::from(*all));
    }
    ensure!(!measures.is_empty(), "the file has no labelled lines");
    ensure!(measures.values().all(|(goal, correct, all)| correct * 100 >= goal * all), "a goal was missed");
    Ok(())
}

/// Whether the bot matches a first message with its entries, or hands it off.
async fn is_question(addr: &str, token: &str, text: &str) -> anyhow::Result<bool> {
    let result = request(addr, token, "POST", "/v1/bots/bench/test", &json!({ "text": text })).await?;
    Ok(!result["confidence"].is_null() || !result["handoff"].is_null())
}

/// Whether the line gets no entry, miss or handoff when it follows an answer.
async fn is_acknowledged(addr: &str, token: &str, language: &str, text: &str) -> anyhow::Result<bool> {
    let (visitor, mut record) = (Visitor::create(addr).await?, Value::Null);
    for line in [if language == "zh" { "怎么付款" } else { "How can I pay?" }, text] {
        let seq = visitor.chat.send(visitor.session, line).await?.seq;
        let path = format!("/v1/conversations/{}/events?after={seq}", visitor.session);
        let find = async || {
            let page = request(addr, token, "GET", &path, &Value::Null).await.ok()?;
            page["events"].as_array()?.iter().map(|event| event["bot"]["record"].clone()).find(Value::is_object)
        };
        record = wait::until("the bot's response", RESPONSE_TIMEOUT, find).await?;
    }
    Ok(record["step"].is_null() && record["handoff"].is_null())
}
