//! Dify's chat messages format. Dify stores the conversation, so a request contains only the latest question.

use serde_json::{Value, json};

use super::{Update, string};
use crate::Error;
use crate::prompt::Prompt;
use crate::sse::Event;

/// Dify's IDs are UUIDs. The caller stores the ID, so a longer one is ignored.
const CONVERSATION_ID_BYTES_MAX: usize = 128;

pub(super) fn body(prompt: &Prompt) -> Value {
    json!({
        "query": prompt.last_message(),
        "inputs": {},
        "user": prompt.user,
        "response_mode": "streaming",
        "conversation_id": prompt.conversation_id.as_deref().unwrap_or_default(),
        // A title would cost another model call.
        "auto_generate_name": false,
    })
}

pub(super) fn decode(event: &Event, data: &Value) -> Vec<Update> {
    let mut updates = Vec::from_iter(data["metadata"]["usage"]["total_tokens"].as_u64().map(Update::Tokens));
    let id = string(&data["conversation_id"]);
    if (1..=CONVERSATION_ID_BYTES_MAX).contains(&id.len()) {
        updates.push(Update::ConversationId(id.to_owned()));
    }
    let answer = data["answer"].as_str().map(str::to_owned);
    updates.extend(match string(&data["event"]) {
        "" | "message" | "agent_message" => answer.map(Update::Text),
        "message_replace" => answer.map(Update::Replace),
        "message_end" => Some(Update::Done),
        "error" => Some(Update::Failed(Error::reported(&event.data))),
        "workflow_finished" if data["data"]["status"] == "failed" => {
            Some(Update::Failed(Error::reported(string(&data["data"]["error"]).as_bytes())))
        }
        _ => None,
    });
    updates
}
