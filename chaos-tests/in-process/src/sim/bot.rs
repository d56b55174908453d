//! Sets up a bot for the simulated site, and runs an extra worker on each machine. These workers also answer the bot's
//! questions, but late, twice, and from any replica.
//! Invariant: a worker keeps answering a pending question until its replica shows an answer or a handoff.

#[expect(clippy::disallowed_types, reason = "tests inspect the state")]
use chat::UnguardedReads;
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use chat::BotView;
use cluster::node::ClusterNode;
use cluster::shard::Shard;
use proto::ids::SessionId;
use proto::log::command::{Command, MetaCommand, Target};
use proto::model::bot::{BotAnswer, BotRecord, Step};
use proto::model::connector::{ConnectorKey, ConnectorKind};
use proto::model::resources::ItemKind;
use proto::peer::{ShardCall, ShardReply};
use serde_json::json;
use tokio::task::JoinSet;

use harness::cluster::SITE;
use harness::recorded_workload::{Rng, bot};

const POLL_INTERVAL: Duration = Duration::from_millis(20);
const META_TIMEOUT: Duration = Duration::from_secs(5);
const RETRY_AFTER: Duration = Duration::from_millis(200);
/// The mean delay of an answer that meets its deadline, and of its duplicate.
const DELAY: Duration = Duration::from_millis(300);

/// Runs for as long as the node does.
pub async fn run(node: Arc<ClusterNode>) {
    while set_up(&node).await.is_none() {
        tokio::time::sleep(RETRY_AFTER).await;
    }
    let (mut answers, mut answering) = (JoinSet::new(), BTreeSet::new());
    loop {
        tokio::time::sleep(POLL_INTERVAL).await;
        while let Some(Ok(question)) = answers.try_join_next() {
            answering.remove(&question);
        }
        for shard in node.running().into_iter().filter_map(|running| running.shard) {
            for (session, view) in pending(&shard) {
                if answering.insert((session, view.asked_seq)) {
                    answers.spawn(answer(node.clone(), shard.clone(), session, view));
                }
            }
        }
    }
}

/// Stores the entries and the bot. Returns `Some` once this node has the bot.
async fn set_up(node: &ClusterNode) -> Option<()> {
    let site = node.with_meta(|state| Some(state.site_by_name(SITE)?.0))??;
    let key = ConnectorKey { site, kind: ConnectorKind::Bot, name: bot::NAME.to_owned() };
    if node.with_meta(|state| state.connectors.contains_key(&key))? {
        return Some(());
    }
    // This close reason is invalid, so the node's own answer is rejected.
    // The question then waits for an extra worker or its deadline.
    let entries = bot::entries(&json!({ "close": "\n" }));
    let items = entries.into_iter().map(|(name, entry)| (name.to_owned(), Some(entry.to_string()))).collect();
    let put = ShardCall::Propose(Command::PutResources { site, kind: ItemKind::Knowledge, items });
    if node.router.call(node.router.shard_of(Target::Desk(site)), put).await == ShardReply::Done {
        let settings = json!({ "settings": bot::settings() }).to_string();
        node.meta_propose(MetaCommand::PutConnector { key, settings, secret: None }, META_TIMEOUT).await;
    }
    None
}

/// The pending questions in this replica, which may be behind or cut off.
fn pending(shard: &Shard) -> Vec<(SessionId, BotView)> {
    shard.peek(|state, rows| {
        let asking = state.bot_conversations().into_iter().flatten().filter(|(.., has_question)| *has_question);
        asking.filter_map(|(session, ..)| Some((session, state.session(rows, session).ok()??.bot?))).collect()
    })
}

/// Answers without rereading the conversation. Returns the session and the seq of the question.
async fn answer(node: Arc<ClusterNode>, shard: Arc<Shard>, session: SessionId, view: BotView) -> (SessionId, u64) {
    let (question_seq, mut rng) = (view.asked_seq, Rng::new(super::machine::random(), 0));
    let record = BotRecord { question_seq, step: Some(Step::Webhook), ..BotRecord::default() };
    let answer =
        Box::new(BotAnswer { text: format!("A late answer to {question_seq}"), record, ..BotAnswer::default() });
    let command = Command::BotAnswer { session, bot: view.bot, answer };
    // Miss half of the deadlines. The deadline seeds this choice, so that all workers miss the same ones.
    if Rng::new(view.due_ms, 0).once_in(2) {
        tokio::time::sleep(bot::ANSWER_TIMEOUT).await;
    }
    tokio::time::sleep(rng.pause(DELAY)).await;
    // The replica may be a follower, or a leader that does not know yet that it was deposed.
    drop(shard.propose_and_wait(&command));
    tokio::time::sleep(rng.pause(DELAY)).await;
    node.router.call(shard.id, ShardCall::Propose(command)).await;
    (session, question_seq)
}
