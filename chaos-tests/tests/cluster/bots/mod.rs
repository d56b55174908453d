//! Tests of bots, the knowledge base, LLMs and agent assist.
//! Invariant: every LLM and webhook is a server on loopback that the test or `make llm-test` has started.

mod expanding_files;
pub mod mock_llm;
pub mod shop;

/// Articles with headings, tables and images.
mod articles;
/// Agent assist, with and without an LLM.
mod assist;
/// Menus, feedback and held misses.
mod dialog;
/// Experiments with bots, teams and greetings.
mod experiments;
/// Failover, restore and upgrade.
mod faults;
/// Guided flows and HTTP actions.
mod flows;
/// When a bot takes a conversation, and when it hands it off.
mod handoffs;
/// Public articles, and changes to many entries.
mod help_center;
/// The verified identity that plug-ins and custom bots receive.
pub mod identity;
/// Files that need too much memory to parse.
mod import_limits;
/// Imports, transcripts, reports and the review queue.
mod knowledge_base;
/// Answers from an LLM, and what the LLM gets to read.
mod llm_answers;
/// LLMs that fail, and the limits on calls.
mod llm_failures;
/// The memory that one site can use.
mod memory;
/// Model files and the encoder.
mod models;
pub mod plugin_samples;
/// Plug-ins: events, questions and the message filter.
pub mod plugins;
/// Replaying recent questions against a bot.
mod replay;
/// Dify, Coze, custom bots and llama.cpp.
mod services;
/// Bots under load shedding.
mod shedding;
/// Websites that the knowledge base follows, and merging imports.
mod sources;

use crate::requests::{call, json_of};
use anyhow::{Context, ensure};
use harness::cluster::Cluster;
use harness::person::DEFAULT_TIMEOUT;
use harness::wait;
use llm::testing;
use mock_llm::{MockLlm, Part};
use serde_json::{Value, json};
use shop::{Shop, Visitor};

/// A phrasing of an entry that every [`Shop`] has, and its answer.
const HOURS_QUESTION: &str = "When are you open?";
const HOURS_ANSWER: &str = "We are open from 9 to 5.";
const RETURNS_QUESTION: &str = "Can I return an item?";
const RETURNS_ANSWER: &str = "Returns are free for 30 days.";
/// The name of a passage that every [`Shop`] has.
const HANDBOOK: &str = "Handbook";
/// Questions that no entry answers.
const UNKNOWN: [&str; 3] = ["Is the kettle dishwasher safe?", "Which wood is used for spoons?", "Does linen shrink?"];
const LLM_ANSWER: &str = "Yes, everything that we sell is **dishwasher safe**, 可以放进洗碗机。 Use a gentle program.";

/// The messages that a bot wrote.
fn bot_messages(events: &[Value]) -> Vec<&Value> {
    events.iter().filter(|event| event["kind"] == "message" && event["bot"].is_object()).collect()
}

fn items(list: &Value) -> &[Value] {
    list.as_array().map_or(&[], Vec::as_slice)
}

fn has_item(list: &Value, item: &str) -> bool {
    items(list).iter().any(|known| known == item)
}

/// Waits for the next day if less than `needed_s` of this one is left. Token counts restart at midnight UTC.
async fn avoid_midnight(needed_s: u64) -> anyhow::Result<()> {
    const DAY_S: u64 = 86_400;
    let has_time = async || (cluster::shard::now_ms() / 1000 % DAY_S + needed_s < DAY_S).then_some(());
    wait::until("midnight has passed", DEFAULT_TIMEOUT + std::time::Duration::from_secs(needed_s), has_time).await
}
