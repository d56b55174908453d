//! OpenAI's chat completions format, with the variations of compatible services.

use serde_json::{Value, json};

use super::{Update, string};
use crate::prompt::Prompt;
use crate::sse::Event;
use crate::{Endpoint, Error};

/// Sets no temperature, because reasoning models reject every value but their default.
pub(super) fn body(endpoint: &Endpoint, prompt: &Prompt) -> Value {
    let system = (!prompt.system.is_empty()).then(|| json!({"role": "system", "content": prompt.system}));
    let turns = prompt.turns.iter().map(|turn| {
        if turn.from_visitor {
            json!({"role": "user", "content": turn.text})
        } else {
            // A model that sees its earlier replies as prose tends to continue in prose.
            json!({"role": "assistant", "content": json!({"text": turn.text}).to_string()})
        }
    });
    let messages: Vec<_> = system.into_iter().chain(turns).collect();
    let mut body = json!({"model": endpoint.model.trim(), "messages": messages, "stream": true});
    if endpoint.plain {
        body["max_tokens"] = prompt.tokens_max.into();
        return body;
    }
    // OpenAI's newer models reject `max_tokens`.
    body["max_completion_tokens"] = prompt.tokens_max.into();
    body["stream_options"] = json!({"include_usage": true});
    body["user"] = prompt.user.as_str().into();
    if let Some(schema) = &prompt.schema {
        body["response_format"] =
            json!({"type": "json_schema", "json_schema": {"name": "reply", "strict": true, "schema": schema}});
    }
    body
}

pub(super) fn decode(event: &Event, data: &Value) -> Vec<Update> {
    if !data["error"].is_null() || data["object"] == "error" {
        return vec![Update::Failed(Error::reported(&event.data))];
    }
    let mut updates = Vec::from_iter(data["usage"]["total_tokens"].as_u64().map(Update::Tokens));
    let prompt_tokens = data["usage"]["prompt_tokens"].as_u64();
    // A count that is below the cached tokens leaves them out.
    let cached_tokens = data["usage"]["prompt_tokens_details"]["cached_tokens"].as_u64();
    updates.extend(prompt_tokens.filter(|_| prompt_tokens >= cached_tokens).map(Update::PromptTokens));
    let choice = &data["choices"][0];
    if choice.is_null() {
        return updates;
    }
    let message = if choice["delta"].is_object() { &choice["delta"] } else { &choice["message"] };
    let reasoning = string(&message["reasoning_content"]).len().max(string(&message["reasoning"]).len());
    updates.push(Update::Reasoning(reasoning));
    updates.push(Update::Text(match &message["content"] {
        Value::Array(parts) => parts.iter().map(|part| string(&part["text"])).collect(),
        content => string(content).to_owned(),
    }));
    if !string(&message["refusal"]).is_empty() {
        updates.push(Update::Failed(Error::Refused));
    }
    updates.extend(match string(&choice["finish_reason"]) {
        "" | "null" => None,
        "length" | "model_length" => Some(Update::Truncated),
        "content_filter" | "sensitive" => Some(Update::Failed(Error::Refused)),
        "error" | "abort" | "network_error" | "insufficient_system_resource" => Some(Update::Failed(Error::Incomplete)),
        _ => Some(Update::Stop),
    });
    updates
}
