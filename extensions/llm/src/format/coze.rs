//! Coze's chat format, version 3. Every request contains the history, and Coze is asked not to store it.

use std::mem::take;

use serde_json::{Value, json};

use super::{Update, string};
use crate::prompt::Prompt;
use crate::sse::Event;
use crate::{Endpoint, Error};

pub(super) fn body(endpoint: &Endpoint, prompt: &Prompt) -> Result<Value, Error> {
    let bot_id = endpoint.model.trim();
    if bot_id.is_empty() {
        return Err(Error::Invalid("Coze needs the bot ID; enter it as the model"));
    }
    let message = |from_visitor: bool, text: &str| {
        let (role, kind) = if from_visitor { ("user", "question") } else { ("assistant", "answer") };
        json!({"role": role, "type": kind, "content": text, "content_type": "text"})
    };
    let earlier = prompt.turns.iter().rev().skip(1).rev();
    let mut messages: Vec<_> = earlier.map(|turn| message(turn.from_visitor, &turn.text)).collect();
    messages.push(message(true, &prompt.last_message()));
    Ok(json!({
        "bot_id": bot_id,
        "user_id": prompt.user,
        "stream": true,
        "auto_save_history": false,
        "additional_messages": messages,
    }))
}

/// A bot can send several answer messages. Each ends with an event that repeats its whole text.
#[derive(Default)]
pub(crate) struct Decoder {
    has_deltas: bool,
}

impl Decoder {
    pub(super) fn decode(&mut self, event: &Event, data: &Value) -> Vec<Update> {
        let is_answer = data["type"] == "answer" && matches!(string(&data["content_type"]), "" | "text");
        let content = string(&data["content"]);
        let mut updates = Vec::from_iter(data["usage"]["token_count"].as_u64().map(Update::Tokens));
        match event.name.as_slice() {
            b"conversation.message.delta" if is_answer => {
                self.has_deltas |= !content.is_empty();
                updates.push(Update::Reasoning(string(&data["reasoning_content"]).len()));
                updates.push(Update::Text(content.to_owned()));
            }
            b"conversation.message.completed" if is_answer => {
                let unseen = if take(&mut self.has_deltas) { "" } else { content };
                updates.push(Update::Text(format!("{unseen}\n\n")));
            }
            b"conversation.chat.completed" => updates.push(Update::Done),
            b"conversation.chat.failed" => updates.push(Update::Failed(Error::reported(&event.data))),
            b"conversation.chat.requires_action" => {
                updates.push(Update::Failed(Error::Service("the bot calls a local plug-in, which is not supported")));
            }
            _ => {}
        }
        updates
    }
}
