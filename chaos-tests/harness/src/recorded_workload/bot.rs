//! The workload's bot: its settings and entries, the visitors' questions, and the final read of its records.
//! Invariant: a workload without a bot uses none of this, and generates no random numbers for it.

use std::time::Duration;

use anyhow::{Context, bail};
use proto::ids::SessionId;
use serde_json::{Value, json};

use super::access::{Answer, ClusterAccess, node};
use super::recording::name;
use super::{Rng, SharedState, read_session};
use crate::history::{Body, EventKind};

pub const NAME: &str = "workload";
/// The deadline for answering a question. It is the minimum that a bot allows.
pub const ANSWER_TIMEOUT: Duration = Duration::from_secs(5);

/// The name, question and answer of each entry without an action.
const COMMON_ENTRIES: [(&str, &str, &str); 3] = [
    ("tracking", "Where can I track my parcel?", "Open **Account > Orders**."),
    ("returns", "How do I return a pair of shoes?", "Send them back within 30 days."),
    ("hours", "What are your opening hours on Sunday?", "We are open from 10 to 16."),
];
/// The question of the entry that also has an action.
const RARE_QUESTION: &str = "Please delete every saved payment card";
/// A question that matches no entry. It needs its question mark, or the bot would wait for more text.
pub(super) const UNKNOWN_QUESTION: &str = "Does linen shrink?";
const RARE_ONCE_IN: u64 = 12;
const READ_ATTEMPTS: usize = 20;
const RETRY_AFTER: Duration = Duration::from_millis(300);

/// Returns the bot's settings. The bot gets every new conversation. It never closes one during a run, even if a clock
/// jumps ahead.
pub fn settings() -> Value {
    json!({ "answer_s": ANSWER_TIMEOUT.as_secs(), "idle_s": 86_400, "cooldown_s": 0 })
}

/// Returns the entries by name. The rarely requested entry gets `action`.
pub fn entries(action: &Value) -> Vec<(&'static str, Value)> {
    let plain =
        COMMON_ENTRIES.map(|(name, question, answer)| (name, json!({ "questions": [question], "answer": answer })));
    let rare =
        ("cards", json!({ "questions": [RARE_QUESTION], "answer": "Our team will do that.", "actions": [action] }));
    plain.into_iter().chain([rare]).collect()
}

/// Returns a question that matches an entry.
pub(super) fn known_question(rng: &mut Rng) -> &'static str {
    if rng.once_in(RARE_ONCE_IN) { RARE_QUESTION } else { COMMON_ENTRIES[rng.below(COMMON_ENTRIES.len())].1 }
}

/// Adds a session's bot records, which only agents can read, to the history. It also records whether the bot still has
/// the conversation.
pub(super) async fn read_records<W: ClusterAccess>(
    shared: &SharedState<W>,
    session: SessionId,
    token: String,
) -> anyhow::Result<()> {
    let (_, address) = shared.access.nodes().into_iter().next().context("there is no node")?;
    let mut records = read_session(|config| shared.access.connect(config), &address, session, token).await?;
    records.retain(|event| matches!(event.kind, EventKind::BotRecord { .. }));
    for turn in 0..READ_ATTEMPTS {
        if let Answer::Ok(is_with_bot) = shared.access.is_with_bot(node(&shared.access, turn), session).await {
            shared.recorder.record(Body::Bot { session: name(session), is_with_bot, records });
            return Ok(());
        }
        tokio::time::sleep(RETRY_AFTER).await;
    }
    bail!("no node returns the state of {session}")
}
