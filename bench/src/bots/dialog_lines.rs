//! Measures how a bot with default settings treats real openers, acknowledgments and questions, and how well it answers
//! from a real FAQ.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context, ensure};
use futures_util::{StreamExt, stream};
use harness::cluster::Cluster;
use harness::wait;
use serde_json::{Map, Value, json};

use super::answers::Visitor;
use super::{SITE, add_site, request, wait_for_models};
use crate::target::{Target, TargetArgs};

const DEMO_ENTRIES: &str = include_str!("../../../extensions/knowledge/demo.json");
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(60);
/// Lines that are measured at the same time, because a bot holds a miss for seconds.
const IN_FLIGHT: usize = 8;

#[derive(Debug, clap::Args)]
pub struct DialogLinesArgs {
    /// A JSON Lines file with `text`, `language` and `label` (opener, yes, thanks, goodbye or question).
    file: PathBuf,
    /// Also measure the FAQ in this directory: `entries.jsonl`, and `test.jsonl` with `text` and `label`.
    #[arg(long, value_name = "DIR")]
    faq: Option<PathBuf>,
    #[command(flatten)]
    target: TargetArgs,
}

/// The name of a measure, its goal in percent, and whether one line counts as correct.
type Score = (String, u32, bool);

/// # Errors
/// A file cannot be read, the bot does not respond, or a goal is missed.
pub async fn run(args: &DialogLinesArgs) -> anyhow::Result<()> {
    let mut entries = Vec::new();
    for (name, mut entry) in serde_json::from_str::<Map<String, Value>>(DEMO_ENTRIES)? {
        entry["name"] = name.into();
        entries.push(entry);
    }
    let mut is_met = Box::pin(measure(&args.target, entries, &args.file, Bot::score_line)).await?;
    if let Some(dir) = &args.faq {
        let entries = read_lines(&dir.join("entries.jsonl"))?;
        is_met &= Box::pin(measure(&args.target, entries, &dir.join("test.jsonl"), Bot::score_answer)).await?;
    }
    ensure!(is_met, "a goal was missed");
    Ok(())
}

/// Scores each line of a file on a new cluster, prints the measures, and returns whether all meet their goals.
async fn measure(
    target: &TargetArgs,
    entries: Vec<Value>,
    file: &Path,
    score: impl AsyncFn(&Bot, &Value) -> anyhow::Result<Vec<Score>>,
) -> anyhow::Result<bool> {
    let (lines, cluster) = (read_lines(file)?, Target::start_cluster(target).await?);
    let bot = Bot::create(&cluster, entries).await?;
    // The goal, the correct lines, and all lines of each measure.
    let mut measures: BTreeMap<String, (u32, u32, u32)> = BTreeMap::new();
    let mut results = stream::iter(&lines).map(|line| score(&bot, line)).buffer_unordered(IN_FLIGHT);
    while let Some(scores) = results.next().await {
        for (name, goal, is_correct) in scores? {
            let (_, correct, all) = measures.entry(name).or_insert((goal, 0, 0));
            *correct += u32::from(is_correct);
            *all += 1;
        }
    }
    ensure!(!measures.is_empty(), "{} has no labelled lines", file.display());
    for (name, (goal, correct, all)) in &measures {
        println!("{name:24} {:5.1} % of {all} (goal: {goal})", 100.0 * f64::from(*correct) / f64::from(*all));
    }
    Ok(measures.values().all(|(goal, correct, all)| correct * 100 >= goal * all))
}

fn read_lines(file: &Path) -> anyhow::Result<Vec<Value>> {
    let text = std::fs::read_to_string(file).with_context(|| format!("read {}", file.display()))?;
    let lines = text.lines().filter(|line| !line.trim().is_empty());
    Ok(lines.map(serde_json::from_str::<Value>).collect::<Result<Vec<_>, _>>()?)
}

struct Bot {
    addr: String,
    token: String,
}

impl Bot {
    async fn create(cluster: &Cluster, entries: Vec<Value>) -> anyhow::Result<Bot> {
        let (token, addr) = (add_site(cluster, SITE).await?, cluster.node(1).client.clone());
        request(&addr, &token, "PUT", "/v1/knowledge?file=entries.json", &Value::Array(entries)).await?;
        request(&addr, &token, "PUT", "/v1/bots/bench", &json!({})).await?;
        wait_for_models(cluster, &token, &json!({ "state": "ready" })).await?;
        Ok(Bot { addr, token })
    }

    async fn score_line(&self, line: &Value) -> anyhow::Result<Vec<Score>> {
        let [text, label, language] = ["text", "label", "language"].map(|name| line[name].as_str().unwrap_or_default());
        Ok(vec![match label {
            "opener" => ("openers".to_owned(), 90, !self.is_question(text).await?),
            "question" => ("questions".to_owned(), 98, self.is_question(text).await?),
            "yes" | "thanks" | "goodbye" => {
                (format!("acknowledgments, {language}"), 90, self.is_acknowledged(language, text).await?)
            }
            _ => return Ok(Vec::new()),
        }])
    }

    /// A question without a label has no entry, so any answer to it is wrong.
    async fn score_answer(&self, line: &Value) -> anyhow::Result<Vec<Score>> {
        let (visitor, label) = (Visitor::create(&self.addr).await?, &line["label"]);
        let record = self.say(&visitor, line["text"].as_str().unwrap_or_default()).await?;
        let is_offered = record["entries"].as_array().is_some_and(|entries| entries.contains(label));
        let (is_answered, mut scores) = (record["step"] == "knowledge", Vec::new());
        if is_answered {
            scores.push(("FAQ, precision".to_owned(), 90, is_offered));
        }
        if !label.is_null() {
            scores.push(("FAQ, answered correctly".to_owned(), 38, is_answered && is_offered));
            scores.push(("FAQ, sent or suggested".to_owned(), 81, is_offered));
        }
        Ok(scores)
    }

    /// Whether the bot matches a first message with its entries, or hands it off.
    async fn is_question(&self, text: &str) -> anyhow::Result<bool> {
        let result = request(&self.addr, &self.token, "POST", "/v1/bots/bench/test", &json!({ "text": text })).await?;
        Ok(!result["confidence"].is_null() || !result["handoff"].is_null())
    }

    /// Whether the line gets no entry, miss or handoff when it follows an answer.
    async fn is_acknowledged(&self, language: &str, text: &str) -> anyhow::Result<bool> {
        let visitor = Visitor::create(&self.addr).await?;
        let answer = self.say(&visitor, if language == "zh" { "怎么付款" } else { "How can I pay?" }).await?;
        ensure!(answer["step"] == "knowledge", "the first question got no answer: {answer}");
        let record = self.say(&visitor, text).await?;
        Ok(record["step"].is_null() && record["handoff"].is_null())
    }

    /// Returns the record of the bot's response.
    async fn say(&self, visitor: &Visitor, text: &str) -> anyhow::Result<Value> {
        let seq = visitor.chat.send(visitor.session, text).await?.seq;
        let path = format!("/v1/conversations/{}/events?after={seq}", visitor.session);
        let find = async || {
            let page = request(&self.addr, &self.token, "GET", &path, &Value::Null).await.ok()?;
            page["events"].as_array()?.iter().map(|event| event["bot"]["record"].clone()).find(Value::is_object)
        };
        wait::until("the bot's response", RESPONSE_TIMEOUT, find).await
    }
}
